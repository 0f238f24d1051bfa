# SPDX-License-Identifier: Apache-2.0
"""A device takes an IP while the Service that had it is not of type LoadBalancer. The speakers find that when the Service returns."""

from test.e2e.controller.pool_edits import FORMER_IPS, SERVICES, conditions
from test.e2e.failover.test_failover_conflicts import Overlap
from test.lab.scenario import Labs

pytest_plugins = ["test.lab.scenario_checks"]


def test_a_former_ip_that_a_device_has_taken_is_skipped(labs: Labs) -> None:
    o = Overlap(labs)
    o.service(o.web)
    o.wait_serves(o.web, o.v4[0])
    o.lab.api.patch(f"{SERVICES}/{o.web}", {"spec": {"type": "ClusterIP"}})
    o.lab.wait_for("only the former IP is left", lambda: list(conditions(o.lab, o.web)) == [FORMER_IPS])
    o.lab.wait_for("no node answers", lambda: not o.lab.client.who_has(o.v4[0]))
    device = o.host(o.v4[0])
    o.lab.api.patch(f"{SERVICES}/{o.web}", {"spec": {"type": "LoadBalancer"}})
    o.wait_serves(o.web, o.v4[1])
    assert set(o.lab.client.who_has(o.v4[0])) == {device.mac}
    assert FORMER_IPS not in conditions(o.lab, o.web)
