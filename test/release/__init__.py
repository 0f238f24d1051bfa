# SPDX-License-Identifier: Apache-2.0
"""Runs `make deploy`, `make dist` and `make publish` from a fresh clone, with real registries and kubelets."""
