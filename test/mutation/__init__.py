# SPDX-License-Identifier: Apache-2.0
"""Mutation testing of the failover state machine: forces each condition to true and to false, and expects a test to fail.

conditions.py finds and instruments the conditions, cases.py builds and runs the tests, and survivors.txt lists the mutants that change
nothing. `python3 -m test.mutation --help` shows how to run a subset."""
