# SPDX-License-Identifier: Apache-2.0
"""End-to-end tests of failover during ordinary operations. In each of them, clients must be no worse off than with MetalLB."""
