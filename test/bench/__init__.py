# SPDX-License-Identifier: Apache-2.0
"""Benchmarks. Every figure in the docs is measured here, against a baseline from the same run."""
