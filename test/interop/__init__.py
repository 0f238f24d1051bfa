# SPDX-License-Identifier: Apache-2.0
"""Interoperability tests between the C memberlist implementation and hashicorp/memberlist."""
