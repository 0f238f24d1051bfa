# SPDX-License-Identifier: Apache-2.0
"""Runs `make migrate` and `make migrate-back` on the cluster with real kubelets."""
