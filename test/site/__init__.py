# SPDX-License-Identifier: Apache-2.0
"""Tests of the manual's site, in a real browser."""
