# SPDX-License-Identifier: Apache-2.0
"""Tests of the Helm chart, the plain manifests and the container images."""
