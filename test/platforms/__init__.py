# SPDX-License-Identifier: Apache-2.0
"""Tests of the images for each supported CPU architecture."""
