# SPDX-License-Identifier: Apache-2.0
"""The calculation of an outage, on which the failover tests and benchmarks rely."""
import math

import pytest

from test.lab.client_traffic import longest_failure


@pytest.mark.parametrize(("failed", "good", "outage"), [
    pytest.param([], [], 0, id="no attempt"),
    pytest.param([], [(0, 1), (500, 900)], 0, id="no failure"),
    pytest.param([10], [(0, 1)], math.inf, id="the last attempt fails"),
    pytest.param([10, 20], [(0, 1), (30, 31)], 21, id="from the first failure"),
    pytest.param([10], [(400, 850)], 840, id="the SYN waits for an ARP reply"),
    pytest.param([10], [(20, 900), (30, 31)], 21, id="a later attempt is faster"),
    pytest.param([10], [(9, 11), (800, 801)], 791, id="an earlier attempt ends no outage"),
    pytest.param([10, 100, 500], [(20, 21), (400, 401), (510, 511)], 301, id="the longest of three"),
])
def test_longest_failure(failed, good, outage):
    assert longest_failure(failed, good) == outage
