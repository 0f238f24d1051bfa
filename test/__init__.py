# SPDX-License-Identifier: Apache-2.0
"""The tests and benchmarks of metallb-c. run.py lists the test parts."""
