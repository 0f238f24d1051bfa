# SPDX-License-Identifier: Apache-2.0
"""End-to-end tests of the controller, the speaker and the kubectl plugin in the lab (test/lab)."""
