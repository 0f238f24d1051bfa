# SPDX-License-Identifier: Apache-2.0
"""Replaces upstream speakers with metallb-c speakers one node at a time and back, $MIGRATE_ROUNDS times, and measures the impact of each
step on the LAN and on clients. Then compares that with replacing all speakers at once. The upstream speakers are simulated by Go
memberlist, MetalLB's election and an ARP responder."""

import os
import time
from collections.abc import Callable, Iterator
from typing import Any

from test.bench.row import Row
from test.interop.memberlist import Member
from test.lab.client_traffic import UdpStream
from test.lab.failover import Observer
from test.lab.lab import Lab, Node
from test.lab.migration import Migration
from test.lab.scenario import CONNECTIONS
from test.lab.upstream_speakers import (
    SERVICE_NAMES,
    UpstreamSpeakers,
    create_services,
    elected_node,
    start_c_speaker,
    stop_c_speaker,
    wait_elected_owners,
)

ROUNDS = int(os.environ.get("MIGRATE_ROUNDS", "3"))


class Steps:
    """Runs migration steps. Records for each step its label, the observer's result, and the datagrams sent and lost."""

    def __init__(self, lab: Lab, ips: list[str]) -> None:
        self.lab, self.ips = lab, ips
        self.seen: list[tuple[str, dict[str, Any], int, int]] = []

    def run(self, what: str, node: Node, do: Callable[[], None]) -> None:
        """Runs one step while clients use one IP that is elected on `node` and one that is not."""
        local = next(ip for ip in self.ips if elected_node(self.lab, ip) is node)
        other = next(ip for ip in self.ips if elected_node(self.lab, ip) is not node)
        observer, streams = Observer(self.lab, *self.ips), [UdpStream(self.lab.sandbox, ip) for ip in (local, other)]
        time.sleep(0.3)
        do()
        wait_elected_owners(self.lab, self.ips)
        time.sleep(0.5)
        for s in streams:
            s.stop()
        self.seen.append((what, observer.stop(), sum(len(s.sent) for s in streams), sum(s.lost for s in streams)))

    def worst(self, what: str, which: str) -> float:
        return max(t[which] for w, result, _, _ in self.seen if w == what for t in result.values())


def compare_methods(lab: Lab, upstream: UpstreamSpeakers) -> Iterator[Row]:
    """If the old speakers do not stop together, the last one announces the other nodes' IPs. No new speaker can prevent that."""
    for what, method, goal in (("one node at a time", Migration.one_at_a_time, None),
                               ("all at once", lambda m: m.all_at_once(start_spread=1), 0),
                               ("all at once, one old speaker stops 0.3 s late", lambda m: m.all_at_once(stop_spread=0.3), None)):
        rounds = [method(Migration(lab, upstream)) for _ in range(ROUNDS)]
        ips = [*outcome.ips.values() for outcome in rounds]
        yield Row(f"migration, {what}: resets", sum(m.resets for m in ips), goal, "", f"of {CONNECTIONS * len(ips)} connections")
        yield Row(f"migration, {what}: moves of one IP", max(m.moves for m in ips), goal)
        yield Row(f"migration, {what}: ARP silence, the longest", max(m.silence for m in ips) * 1000, None, " ms",
                  f"{sum(m.failed for m in ips)} connection attempts failed")


def bench() -> Iterator[Row]:
    with Lab() as lab:
        lab.web = [lab.pod(f"web{n}", n) for n in range(1, 4)]
        ips = create_services(lab)
        upstream, steps = UpstreamSpeakers(lab, "memberlist", ips), Steps(lab, ips)
        go_speakers: dict[str, Member] = {node.name: upstream.speaker(node, lab.nodes[:n]) for n, node in enumerate(lab.nodes)}
        wait_elected_owners(lab, ips)
        for ip in ips:
            lab.wait_for(f"{ip} leads to a pod", lambda ip=ip: lab.client.tcp(ip), 30)

        def migrate(node: Node) -> None:
            upstream.stop(go_speakers.pop(node.name))
            start_c_speaker(lab, node)

        def roll_back(node: Node) -> None:
            stop_c_speaker(lab, node)
            go_speakers[node.name] = upstream.speaker(node, [n for n in lab.nodes if n is not node])

        for _ in range(ROUNDS):
            for node in lab.nodes:
                steps.run("there", node, lambda node=node: migrate(node))
            for node in lab.nodes:
                steps.run("back", node, lambda node=node: roll_back(node))
        now = [lab.wait_address(name) for name in SERVICE_NAMES]
        for m in go_speakers.values():
            m.kill()
        yield from compare_methods(lab, upstream)
    yield Row("migration and back: IPs changed", sum(a != b for a, b in zip(ips, now)), 0, "", f"of {len(ips)}, {ROUNDS} times")
    yield Row("migration and back: datagrams lost", sum(m[3] for m in steps.seen), 0, "", f"of {sum(m[2] for m in steps.seen)}")
    for what in ("there", "back"):
        yield Row(f"migration, {what}: ARP silence, the longest", steps.worst(what, "longest_silence_ms"), 50, " ms")
        yield Row(f"migration, {what}: split brain, the longest", steps.worst(what, "longest_double_ms"), None, " ms")
