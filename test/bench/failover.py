# SPDX-License-Identifier: Apache-2.0
"""Measures failover for IPv4 and IPv6 together, as a client sees it, and compares it with keepalived. Takes about 20 minutes.

    FAILOVER_ROWS     a regular expression that selects measurements by name: "power loss rounds", "quiet period", "at rest", and the
                      names in failover_situations.py, which begin with "stay:", "move:", "move and return:", "one owner:" or "first use:"
    RING_ROUNDS       rounds of each repeated measurement (20)
    FAILOVER_QUIET_S  length of the quiet period (600)
    FAILOVER_NODES    number of nodes for the cost at rest (20)"""

import contextlib
import os
import re
import statistics
import threading
import time
from collections.abc import Iterable, Iterator
from typing import Any

from test.bench import keepalived
from test.bench.failover_situations import SITUATIONS, Situation
from test.bench.row import MEMORY_TRIM_S, Row
from test.lab import failover, situations
from test.lab.client import ArpSocket
from test.lab.failover import Observation, Observer, members, owner
from test.lab.lab import Lab, Node
from test.lab.process import Late, NotYet
from test.lab.scenario import CONNECTIONS, Labs, Outcome, Scenario

SELECTED = re.compile(os.environ.get("FAILOVER_ROWS", ""))
ROUNDS = int(os.environ.get("RING_ROUNDS", "20"))
QUIET_S = float(os.environ.get("FAILOVER_QUIET_S", "600"))
NODES = int(os.environ.get("FAILOVER_NODES", "20"))
BLOCK4, BLOCK6 = "10.4.11.0", "fd00:10:4:0:fa00::"
FAST = "--failover-time-ms=100"


def power_loss_rows(what: str, rounds: list[Outcome], goal_ms: float | None) -> Iterator[Row]:
    outages = [o.worst("outage") * 1000 for o in rounds]
    yield Row(f"power loss, {what}: outage, worst of {ROUNDS}", max(outages), goal_ms, " ms", f"median {statistics.median(outages):.0f} ms")
    yield Row(f"power loss, {what}: moves", max(o.worst("moves") for o in rounds), 1 if goal_ms else None)
    # A connection that is still retransmitting when the round ends gets its reset later.
    yield Row(f"power loss, {what}: resets", max(m.resets + m.hung for o in rounds for m in o.ips.values()), None, "", f"of {CONNECTIONS}")


def power_loss(labs: Labs) -> Iterator[Row]:
    worst = {}
    for what, args, goal_ms in (("default", [], 1000), (FAST, [FAST], 150)):
        rounds = list(situations.power_loss(labs, ROUNDS, *args))
        worst[what] = max(o.worst("outage") for o in rounds)
        yield from power_loss_rows(what, rounds, goal_ms)
    for interval_ms in keepalived.INTERVALS_MS:
        rounds = list(keepalived.power_loss(labs.scenario(), interval_ms, ROUNDS))
        yield from power_loss_rows(keepalived.label(interval_ms), rounds, None)
        baseline = max(o.worst("outage") for o in rounds)
        for what, outage in worst.items():
            must_win = interval_ms >= (100 if what == FAST else 1000)
            yield Row(f"power loss, worst outage: {what} / {keepalived.label(interval_ms)}", outage / baseline, 1 if must_win else None,
                      "x", f"{outage * 1000:.0f} / {baseline * 1000:.0f} ms")
    # The rounds leave half-open connections in the Pod, so the other measurements start in a fresh lab.
    labs.discard_lab()


class QuietPeriod:
    """Runs the speakers and keepalived at each interval side by side, each with its own IPs, and injects no fault.

    Takeovers are counted from the logs. The observer counts no move while the owner keeps answering, although a takeover's announcement
    redirects the clients."""

    def __init__(self, s: Scenario, name: str, intervals_ms: Iterable[int] = ()) -> None:
        self.scenario, self.name = s, name
        s.serve()
        self.baselines = {ms: keepalived.Keepalived(s, ms, [f"10.4.7.{n}", f"fd00:10:4:0:fb::{n}"])
                          for n, ms in enumerate(intervals_ms, 1)}
        self.ips = {name: s.ips, **{keepalived.label(ms): k.ips for ms, k in self.baselines.items()}}
        self.before = self.after = self.takeovers()
        self.observer = Observer(s.lab, *(ip for ips in self.ips.values() for ip in ips), ms=QUIET_S * 1000, interval_ms=20)
        self.timer = threading.Timer(QUIET_S, lambda: setattr(self, "after", self.takeovers()))
        self.timer.start()
        s.undo.callback(self.timer.cancel)

    def takeovers(self) -> dict[str, int]:
        s = self.scenario
        return {self.name: sum(len(p.lines(event="serviceAnnounced")) for node, p in s.lab.speakers.items() if node != s.owner.name),
                **{keepalived.label(ms): k.takeovers() for ms, k in self.baselines.items()}}

    def rows(self) -> Iterator[Row]:
        """Waits for the end of the period."""
        self.timer.join()
        seen = self.observer.stop(now=False)
        for what, ips in self.ips.items():
            others = sum(r["announcements"] for ip in ips for mac, r in seen[ip]["macs"].items() if mac != self.scenario.owner.mac)
            moves = max(self.after[what] - self.before[what], sum(seen[ip]["moves"] for ip in ips))
            yield Row(f"needless moves of two IPs in {QUIET_S:g} s, {what}", moves, 0 if what == self.name else None, "",
                      f"{others} announcements by other nodes")


def quiet_periods(stack: contextlib.ExitStack) -> list[QuietPeriod]:
    default, fast = (stack.enter_context(Labs()).scenario(*args) for args in ([], [FAST]))
    return [QuietPeriod(default, "default"), QuietPeriod(fast, FAST, keepalived.INTERVALS_MS)]


def at_rest(labs: Labs) -> Iterator[Row]:
    """Measures the busiest speaker with ten IPs for each node."""
    s = labs.scenario(default_failback=True, **situations.size(NODES))
    s.reusable = False
    proxies = [node.kube_proxy for node in s.lab.nodes if node.kube_proxy]
    for proxy in proxies:  # one sync for each Service on each node would occupy the machine for minutes
        proxy.kill()
    for n in range(NODES * 5):
        s.lab.service(f"web{n}", s.lab.web, ipFamilyPolicy="RequireDualStack")
    s.services = {f"web{n}": [s.lab.wait_address(f"web{n}")] for n in range(NODES * 5)}
    for node, proxy in zip(s.lab.nodes, proxies):
        proxy.start()
        s.wait_rules(node)
    s.start_speakers()
    speakers = list(s.lab.speakers.values())
    s.lab.wait_announced(120)
    time.sleep(10)  # a new IP is announced repeatedly for 5 s
    before, started = [p.cpu_seconds() for p in speakers], time.monotonic()
    time.sleep(MEMORY_TRIM_S)
    used = [(p.cpu_seconds() - b) / (time.monotonic() - started) * 100 for p, b in zip(speakers, before)]
    memory = [p.memory_kib() / 1024 for p in speakers]
    what = f"at rest, {NODES} nodes and {NODES * 10} IPs"
    yield Row(f"{what}: CPU of the busiest speaker", max(used), 1, " %", f"mean {statistics.mean(used):.2f} %")
    yield Row(f"{what}: resident memory of the largest speaker", max(memory), None, " MiB", f"mean {statistics.mean(memory):.1f} MiB")


def measure(labs: Labs, situation: Situation) -> Iterator[Row]:
    """A wait that times out counts as a missed goal, so that the other situations are still measured."""
    try:
        yield from situation.rows(situation.run(labs))
    except Late as e:
        print(e)
        yield Row(f"{situation.name}: timeouts", 1, 0)


def bench() -> Iterator[Row]:
    """The quiet periods have their own labs and overlap with the power loss rounds, which use little CPU. No lab starts meanwhile."""
    with Labs() as labs:
        with contextlib.ExitStack() as stack:
            if SELECTED.search("power loss rounds"):
                labs.scenario()
            quiet = quiet_periods(stack) if SELECTED.search("quiet period") else []
            if SELECTED.search("power loss rounds"):
                yield from power_loss(labs)
            for period in quiet:
                yield from period.rows()
        for situation in SITUATIONS:
            if SELECTED.search(situation.name):
                yield from measure(labs, situation)
        if SELECTED.search("at rest"):
            yield from at_rest(labs)


def set_up(lab: Lab) -> tuple[Node, list[str]]:
    lab.pool("pool", "10.4.11.0 - 10.4.11.255", "fd00:10:4:0:fa00::/120")
    lab.advertisement("ad", interfaces=["eth0"])
    failover.start_programs(lab)
    return failover.create_service(lab, "web", [lab.pod("web1", 1), lab.pod("web2", 2)], BLOCK4, BLOCK6)


def split() -> Iterator[Row]:
    """Partitions the LAN so that each half has an owner, and measures how long the split brain lasts after the partition heals."""
    with Lab(gossip_on_mgmt=True) as lab:
        primary, ips = set_up(lab)
        rounds = [failover.fail_and_return(lab, ips, primary, failover.split) for _ in range(ROUNDS)]
        healed = [back.worst("longest_double_ms") for _, back in rounds]
        yield Row(f"LAN split and healed: split brain after the repair, the longest of {ROUNDS}", max(healed), 500, " ms",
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
        yield Row(f"gossip cut on the owner: split brain, in all of {ROUNDS}", sum(a.worst("double_ms") for a in observations), 0, " ms")
        yield Row("gossip cut on the owner: other nodes that replied", len({*a.macs for a in observations} - {primary.mac}), 0)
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
            assert time.perf_counter() < until, f"no node replies for {ip}"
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
