# SPDX-License-Identifier: Apache-2.0
"""End-to-end tests of migrations, upgrades and third-party tools."""
