# SPDX-License-Identifier: Apache-2.0
"""Measures where IPs end up: how evenly a spread group uses the nodes, and how soon a new Service gets past addresses that other hosts
use. Takes about two minutes."""

import math
import time
from collections import Counter
from collections.abc import Iterator

from test.bench.row import Row
from test.lab import lan
from test.lab.failover import owner, wait_moved
from test.lab.process import NotYet
from test.lab.scenario import Labs, Scenario

MEMBERS = 6
OCCUPIED = 3
REPORTS_S = 3  # the speakers publish their first node reports


def busiest(owners: dict[str, str]) -> int:
    return max(Counter(owners.values()).values())


def spread(s: Scenario) -> Iterator[Row]:
    """The hash alone elects the same node for all IPs of the group."""
    lab, lost = s.lab, s.owner
    s.start_speakers()
    names = [s.reserve(lost) for _ in range(MEMBERS)]
    ips = [s.services[name][0] for name in names]
    for name, ip in zip(names, ips):
        lab.service(name, lab.web, annotations={"metallb.io/spread-group": "bench", "metallb.io/loadBalancerIPs": ip})
        s.undo.callback(lab.delete_service, name)
        owner(lab, ip)
    before = {ip: owner(lab, ip).name for ip in ips}
    yield Row(f"spread group of {MEMBERS}: most IPs on one of {len(lab.nodes)} nodes", busiest(before), math.ceil(MEMBERS / len(lab.nodes)))
    s.reusable = False
    lost.power_off()
    for ip in ips:
        wait_moved(lab, ip, lost)
    after = {ip: owner(lab, ip).name for ip in ips}
    yield Row("the same after one node's power loss", busiest(after), math.ceil(MEMBERS / (len(lab.nodes) - 1)))
    yield Row("IPs of the other nodes that moved", sum(before[ip] not in (lost.name, after[ip]) for ip in ips), 0)


def skip(s: Scenario, block: int, *, kill: bool) -> Row:
    lab, name = s.lab, f"overlap{block}"
    ips = [f"10.4.4.{8 * block + i}" for i in range(OCCUPIED + 1)]
    assert lab.controller
    lab.pool(name, f"{ips[0]}-{ips[-1]}", autoAssign=False)
    for index, ip in enumerate(ips[:-1]):
        lan.add_addresses(s, lan.add_host(s, index=index), ip)
    s.start_speakers()
    time.sleep(REPORTS_S)
    started = time.monotonic()
    lab.service(name, lab.web, annotations={"metallb.io/address-pool": name})
    s.undo.callback(lab.delete_service, name)
    if kill:
        lab.wait_for("the first address is skipped", lambda: lab.addresses(name) not in ([], ips[:1]), pause=0.01)
        lab.controller.kill()
        lab.controller.start()
    lab.wait_for("the Service has the last address", lambda: (found := lab.addresses(name)) == ips[-1:] or NotYet(found), 60)
    lab.wait_for("the Service answers", lambda: lab.client.tcp(ips[-1]), 60)
    return Row(f"new Service behind {OCCUPIED} occupied addresses{', controller killed' if kill else ''}: first answer",
               time.monotonic() - started, 10, " s")


def bench() -> Iterator[Row]:
    with Labs() as labs:
        yield skip(labs.scenario(), 1, kill=False)
        yield skip(labs.scenario(), 2, kill=True)
        yield from spread(labs.scenario())
