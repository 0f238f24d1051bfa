# SPDX-License-Identifier: Apache-2.0
"""End-to-end tests of BGP and BFD with real routers."""
