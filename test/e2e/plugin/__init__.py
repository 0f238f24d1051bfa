# SPDX-License-Identifier: Apache-2.0
"""End-to-end tests of the kubectl plugin."""
