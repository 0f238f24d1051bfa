# SPDX-License-Identifier: Apache-2.0
"""End-to-end tests of access to the API server: RBAC, network policies and faults."""
