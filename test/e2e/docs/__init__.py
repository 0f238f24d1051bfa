# SPDX-License-Identifier: Apache-2.0
"""End-to-end tests of the manual, the demo and the metrics."""
