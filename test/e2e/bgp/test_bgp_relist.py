# SPDX-License-Identifier: Apache-2.0
"""Tests a session during relists of 10,000 Services. The test has its own lab, which saves deleting them."""

import os
from pathlib import Path

from test.bench.many_services import make_services_parallel
from test.e2e.bgp.faulty_router import KEEPALIVE, UPDATE, FaultyRouter, message
from test.lab import bgp
from test.lab.lab import Lab

SERVICES = int(os.environ.get("RELIST_SERVICES", 10_000))
RELISTS = 3


def test_a_relist_delays_no_keepalive_and_changes_no_route(build_dir: Path) -> None:
    with Lab(nodes=1, build=build_dir) as lab:
        lab.nodes[0].kube_proxy.stop()  # It would use most of the CPU, and no traffic is sent.
        lab.pool("pool", "10.32.0.0/16")
        bgp.advertisement(lab)
        lab.start_programs(speaker_args=["--metrics-plain-http"])
        speaker, proxy = lab.speakers["node1"], lab.fault_proxy()
        speaker.stop()
        make_services_parallel(lab, SERVICES, "s")
        lab.wait_for("all Services have an IP", lambda: lab.pool_status("pool").get("assignedIPv4") == SERVICES, 600, 1)
        proxy.rule(path="/servicebgpstatuses", status=503)  # saves as many writes as there are Services
        router = FaultyRouter(lab, holdTime="180s", keepaliveTime="1s")
        speaker.start(server=proxy.http)
        connection = router.accept().establish()

        def has_all_routes() -> bool:
            connection.send(message(KEEPALIVE))
            return router.metric("announced_prefixes_total") == SERVICES
        lab.wait_for("all routes are sent", has_all_routes, 300, 1)

        for n in range(RELISTS):
            connection.send(message(KEEPALIVE))
            seen = len(connection.received)
            expired = [proxy.rule(path=rf"/{plural}\?.*watch=", status=410, count=1) for plural in ("services", "endpointslices")]
            proxy.cut()
            lab.wait_for("both watches have expired", lambda rules=expired: all(map(proxy.hits, rules)), 60)
            lab.service(f"z{n}", [lab.pod(f"z{n}")])  # comes last in both lists
            lab.wait_for("the new route is sent", lambda n=n: router.metric("announced_prefixes_total") == SERVICES + n + 1, 120, 1)
            assert sum(len(m.body) for m in connection.received[seen:] if m.kind == UPDATE) < 32, "one UPDATE with one prefix"
        print(f"longest gap between KEEPALIVEs: {connection.longest_keepalive_gap():.3f} s")
        assert connection.longest_keepalive_gap() < 1.3
        connection.close()
