# SPDX-License-Identifier: Apache-2.0
"""Measures failover and failback for IPv4 and IPv6 together, $RING_ROUNDS rounds per fault.

An observer sends ARP/NDP requests every 5 ms. A client opens a TCP connection every 20 ms and sends 200 datagrams a second."""
from __future__ import annotations

import os
import statistics
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

from test.bench.row import Row
from test.lab import failover
from test.lab.client import ArpSocket
from test.lab.failover import Observation, members, owner
from test.lab.lab import Lab, Node
from test.lab.process import NotYet

ROUNDS = int(os.environ.get("RING_ROUNDS", "20"))
BLOCK4, BLOCK6 = "10.4.11.0", "fd00:10:4:0:fa00::"


def named(fault: Callable) -> str:
    return fault.__name__.replace("_", " ")


def set_up(lab: Lab) -> tuple[Node, list[str]]:
    lab.pool("pool", "10.4.11.0 - 10.4.11.255", "fd00:10:4:0:fa00::/120")
    lab.advertisement("ad", interfaces=["eth0"])
    failover.start_programs(lab)
    return failover.create_service(lab, "web", [lab.pod("web1", 1), lab.pod("web2", 2)], BLOCK4, BLOCK6)


def rows(what: str, observations: list[Observation], *, outage: tuple[float, float] | None = None, lost: int | None = None,
         silence: float | None = None, double: float | None = None) -> Iterator[Row]:
    """Yields the result rows for one fault. Each keyword argument is the goal of one figure; None means no goal."""
    n = len(observations)
    outages = sorted(a.worst_impact("outage") for a in observations)
    yield Row(f"{what}: a client's outage, p50 of {n}", statistics.median(outages), outage[0] if outage else None, " ms")
    yield Row(f"{what}: a client's outage, the worst of {n}", outages[-1], outage[1] if outage else None, " ms")
    losses = [sum(f.lost for f in a.clients.values()) for a in observations]
    yield Row(f"{what}: datagrams lost of 200 a second", max(losses), lost, "", f"{sum(losses)} in all, "
              f"{sum(f.refused for a in observations for f in a.clients.values())} connections")
    silent = [a.worst("longest_silence_ms") for a in observations]
    yield Row(f"{what}: nobody answers, the longest of {n}", max(silent), silence, " ms", f"median {statistics.median(silent):.0f} ms")
    double_ms = [a.worst("longest_double_ms") for a in observations]
    yield Row(f"{what}: two answer, the longest of {n}", max(double_ms), double, " ms", f"median {statistics.median(double_ms):.0f} ms")
    resets = [f.reset_after for a in observations for f in a.clients.values() if f.reset_after is not None]
    hung = sum(f.hung for a in observations for f in a.clients.values())
    yield Row(f"{what}: old connections that hang", hung, 0, "", f"told after {max(resets, default=0):.0f} ms at most")


GOALS: dict[Callable, tuple[dict[str, Any], dict[str, Any]]] = {  # goals for failover, goals for failback
    failover.power_off: ({"outage": (350, 600)}, {"lost": 0}),
    failover.power_off_without_api: ({}, {"lost": 0}),
    failover.link_pulled: ({}, {"lost": 0}),
    failover.killed: ({"silence": 600}, {"lost": 0}),
    failover.stopped: ({"silence": 600}, {"lost": 0}),
    failover.ended: ({"lost": 0, "silence": 20, "double": 20}, {"lost": 0}),
    failover.drained: ({"lost": 0, "silence": 20, "double": 20}, {"lost": 0}),
}


def faults(*some: Callable) -> Iterator[Row]:
    with Lab(gossip_on_mgmt=True) as lab:
        primary, ips = set_up(lab)
        for fault in some:
            rounds = []
            for _ in range(ROUNDS):
                rounds.append(failover.fail_and_return(lab, ips, primary, fault))
                # Repeated failures raise the failback delay; a restart resets the delay.
                if fault in (failover.link_pulled, failover.stopped):
                    lab.speakers[primary.name].restart()
                    for ip in ips:
                        failover.wait_owner(lab, ip, primary)
            for when, observations, goals in zip(("", ", mended"), zip(*rounds), GOALS[fault]):
                yield from rows(named(fault) + when, list(observations), **goals)


def bench() -> Iterator[Row]:
    yield from faults(*GOALS)


def split() -> Iterator[Row]:
    """Partitions the LAN so that each half has an owner, and measures how long the split brain lasts after the partition heals."""
    with Lab(gossip_on_mgmt=True) as lab:
        primary, ips = set_up(lab)
        rounds = [failover.fail_and_return(lab, ips, primary, failover.split) for _ in range(ROUNDS)]
        healed = [back.worst("longest_double_ms") for _, back in rounds]
        yield Row(f"LAN split and healed: two answer after the heal, the longest of {ROUNDS}", max(healed), 500, " ms",
                  f"median {statistics.median(healed):.0f} ms")


def cut(lab: Lab, primary: Node, ips: list[str]) -> Observation:
    """Cuts the owner's gossip until the other speakers declare the owner dead, then restores the gossip."""
    others = [lab.speakers[n.name] for n in lab.nodes if n is not primary]

    def during(_: Any) -> None:
        restore = failover.cut_gossip(primary, "in", "out")
        try:
            lab.wait_for("memberlist has declared the owner dead",
                         lambda: all(members(lab, s) == 2 for s in others) or NotYet([members(lab, s) for s in others]), 60)
            time.sleep(1)
        finally:
            restore()
        lab.wait_for("all members are alive again", lambda: all(members(lab, s) == 3 for s in lab.speakers.values()), 60)
    return failover.observe(lab, ips, during)


def gossip() -> Iterator[Row]:
    with Lab(gossip_on_mgmt=True) as lab:
        primary, ips = set_up(lab)
        observations = [cut(lab, primary, ips) for _ in range(ROUNDS)]
        yield Row(f"gossip cut on the owner: two answer, in all of {ROUNDS}", sum(a.worst("double_ms") for a in observations), 0, " ms")
        yield Row("gossip cut on the owner: others that answered", len(set().union(*(a.macs for a in observations)) - {primary.mac}), 0)
        yield Row("gossip cut on the owner: datagrams lost", sum(f.lost for a in observations for f in a.clients.values()), 0)


def first_answer(lab: Lab, name: str, ip: str) -> float:
    """Returns the seconds from creating a Service to the first ARP reply, with one request every 5 ms."""
    created = [0.0]

    def create() -> None:
        created[0] = time.perf_counter()
        lab.service(name, lab.pods, annotations={"metallb.io/loadBalancerIPs": ip})

    maker = threading.Thread(target=create)
    with ArpSocket(lab.sandbox) as s:
        maker.start()
        until = time.perf_counter() + 20
        while not s.replies(ip, 0.005, first_only=True):
            assert time.perf_counter() < until, f"nobody answers for {ip}"
        answered = time.perf_counter()
    maker.join()
    return answered - created[0]


def new_service() -> Iterator[Row]:
    with Lab() as lab:
        lab.pool("pool", "10.4.11.0 - 10.4.11.254")
        lab.advertisement("ad")
        failover.start_programs(lab)
        lab.pod("web")
        first_answer(lab, "warm", "10.4.11.200")
        took = []
        for n in range(ROUNDS):
            took.append(first_answer(lab, f"web{n}", f"10.4.11.{n}") * 1000)
            owner(lab, f"10.4.11.{n}")
        yield Row(f"new Service: from its creation to the first answer, the worst of {ROUNDS}", max(took), 400, " ms",
                  f"median {statistics.median(took):.0f} ms")
