# SPDX-License-Identifier: Apache-2.0
"""Sets up a lab with thousands of Services and EndpointSlices for the scale benchmarks."""
from __future__ import annotations

import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

from test.bench import image_binaries
from test.bench.arp import make_services
from test.bench.row import Row
from test.lab.api import METALLB
from test.lab.lab import NAMESPACE, Lab
from test.lab.process import NotYet

RANGES = ("10.4.8.0 - 10.4.15.254", "172.16.0.0/16")  # the first range is on the client's LAN
QUIET_S, QUIET_WRITES = 5, 25  # more writes than Lease renewals cause, far fewer than thousands of Services do
MAX_COST_GROWTH = 1.2


def cost_growth(program: str, first_s: float, last_s: float, batch: int, total: int) -> Row:
    """Compares a program's CPU time for the last `batch` of `total` new Services with its CPU time for the first `batch`."""
    return Row(f"{program}'s CPU time for a new Service, the last {batch:,} of {total:,} against the first {batch:,}",
               last_s / first_s, MAX_COST_GROWTH, "x", f"{last_s / batch * 1000:.2f} to {first_s / batch * 1000:.2f} ms")


def announced(lab: Lab) -> dict[str, int]:
    """Returns the number of IPs that each speaker currently announces, according to its log."""
    return {n: sum(len(line["ips"]) for line in s.lines(event="serviceAnnounced")) - len(s.lines(event="serviceWithdrawn"))
            for n, s in lab.speakers.items()}


def wait_speakers_idle(lab: Lab) -> None:
    """Waits until the speakers use almost no CPU, which means that they have processed and logged everything. Announcement refreshes and
    self-test probes continue, at 3% of a CPU with thousands of IPs."""
    before = {n: s.cpu_seconds() for n, s in lab.speakers.items()}

    def quiet() -> bool:
        nonlocal before
        time.sleep(2)
        now = {n: s.cpu_seconds() for n, s in lab.speakers.items()}
        calm = all(now[n] - before[n] <= 0.1 for n in now)
        before = now
        return calm

    lab.wait_for("the speakers are at rest", quiet, 600)


def revision(lab: Lab) -> int:
    """Returns the API server's revision, which every write increments."""
    return int(lab.api.get("/api/v1/namespaces?limit=1")["metadata"]["resourceVersion"])


def wait_writes_done(lab: Lab) -> None:
    """Waits until all statuses, conditions and events are written; Lease renewals continue. wait_speakers_idle() is not enough, because a
    process that waits for the API server uses no CPU."""
    def quiet() -> bool:
        before = revision(lab)
        time.sleep(QUIET_S)
        return revision(lab) - before <= QUIET_WRITES

    lab.wait_for("next to nothing is written", quiet, 900)


def wait_announced(lab: Lab, n: int) -> None:
    lab.wait_for(f"{n} addresses are announced", lambda: sum((a := announced(lab)).values()) >= n or NotYet(a), 600, pause=2)
    wait_speakers_idle(lab)


def announce_from_all_nodes(lab: Lab, enabled: bool) -> None:
    """Lets every node announce, or only node1."""
    only = [] if enabled else [{"matchLabels": {"kubernetes.io/hostname": "node1"}}]
    lab.api.patch(f"{METALLB}/namespaces/{NAMESPACE}/l2advertisements/ad", {"spec": {"nodeSelectors": only}})


def make_services_parallel(lab: Lab, n: int, prefix: str, family: str = "IPv4") -> None:
    """Runs make_services() in four threads."""
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda i: make_services(lab, n // 4, f"{prefix}{i}", family), range(4)))


@contextmanager
def single_announcer_lab(*ranges: str) -> Iterator[Lab]:
    with image_binaries.programs() as build, Lab(build=build) as lab:
        for node in lab.nodes:
            node.kube_proxy.stop()  # kube-proxy would use most of the CPU, and no traffic is sent
        lab.pool("pool", *ranges)
        lab.advertisement("ad")
        announce_from_all_nodes(lab, False)
        lab.start_programs()
        yield lab
