# SPDX-License-Identifier: Apache-2.0
"""Mutation testing of the decisions of failover and BGP: forces each condition to true and to false, and expects a test to fail.

subjects.py names the code and its tests, conditions.py finds and instruments the conditions, and cases.py builds and runs the tests.
survivors-*.txt list the mutants that change nothing. `python3 -m test.mutation --help` shows how to run a subset."""
