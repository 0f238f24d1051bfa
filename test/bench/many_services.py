# SPDX-License-Identifier: Apache-2.0
"""Sets up a lab with thousands of Services and EndpointSlices for the scale benchmarks."""

import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass

from test.bench import image_binaries
from test.bench.arp import make_services
from test.bench.row import Row
from test.lab.api import METALLB
from test.lab.lab import NAMESPACE, Lab
from test.lab.process import NotYet, Process

RANGES = ("10.4.8.0 - 10.4.15.254", "172.16.0.0/16")  # the first range is on the client's LAN
QUIET_S, QUIET_WRITES = 5, 25  # more writes than Lease renewals cause, far fewer than thousands of Services do
MAX_COST_GROWTH = 1.2
STEADY_RATE = 10  # Services a second, which the API server must sustain with 10,000 Services
IDLE_S = 30


@dataclass(frozen=True)
class Cost:
    """A program's CPU time for each Service of a batch."""
    change_ms: float  # without idle_ms
    idle_ms: float  # what the program would have used anyway, such as for refreshing announcements
    rate: float  # Services created a second

    def __str__(self) -> str:
        return f"{self.change_ms:.2f} ms and {self.idle_ms:.2f} ms idle at {self.rate:.1f} a second"


def steady_cost(programs: dict[str, Process], n: int, create: Callable[[int], None], wait: Callable[[], None]) -> dict[str, Cost]:
    """Calls create() `n` times at STEADY_RATE, and then wait(). The rate is fixed because the API server slows down as Services are added,
    and a slower arrival alone raises the cost of a Service: the programs batch less."""
    def sample() -> tuple[float, dict[str, float]]:
        return time.monotonic(), {name: p.cpu_seconds() for name, p in programs.items()}

    def create_on_time(i: int) -> None:
        time.sleep(max(0, started + i / STEADY_RATE - time.monotonic()))
        create(i)

    started, before = sample()
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(create_on_time, range(n)))
    rate = n / (time.monotonic() - started)
    wait()
    ended, after = sample()
    time.sleep(IDLE_S)
    rested, later = sample()
    idle = {name: (later[name] - after[name]) / (rested - ended) * (ended - started) for name in programs}
    return {name: Cost((after[name] - before[name] - idle[name]) / n * 1000, idle[name] / n * 1000, rate) for name in programs}


def cost_growth(program: str, first: Cost, last: Cost, batch: int, total: int) -> Row:
    return Row(f"{program}'s CPU time for a new Service, the last {batch:,} of {total:,} against the first {batch:,}",
               last.change_ms / first.change_ms, MAX_COST_GROWTH, "x", f"last: {last}; first: {first}")


def make_service(lab: Lab, name: str) -> None:
    """Creates one Service and its EndpointSlice, like those of make_services()."""
    lab.api.create("/api/v1/namespaces/default/services",
                   lab.service_object(name, allocateLoadBalancerNodePorts=False, ipFamilies=["IPv4"]))
    lab.api.create("/apis/discovery.k8s.io/v1/namespaces/default/endpointslices", {
        "addressType": "IPv4", "metadata": {"name": name, "labels": {"kubernetes.io/service-name": name}},
        "ports": [{"name": "main-tcp", "port": 8080, "protocol": "TCP"}],
        "endpoints": [{"addresses": ["10.244.1.10"], "nodeName": lab.nodes[0].name, "conditions": {"ready": True}}]})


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
