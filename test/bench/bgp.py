# SPDX-License-Identifier: Apache-2.0
"""Measures the delay, start time, CPU time and memory of a speaker that announces to FRR. The baseline is BIRD, which announces the same
prefixes from the same node. Delays between two packets come from a capture on the node."""

import ipaddress
import statistics
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from test.bench import arp, bgp_failover, image_binaries
from test.bench.many_services import MAX_COST_GROWTH, make_service, wait_writes_done
from test.bench.row import MEMORY_TRIM_S, Row
from test.lab import bgp
from test.lab.capture import Capture
from test.lab.lab import API_PORT, Lab
from test.lab.process import Process
from test.lab.routers import NODE_ASN, new_router

MAX_UPDATE_DELAY_MS = 10
MAX_START_S, MAX_START_GROWTH = 0.6, 12
MAX_MEMORY_MIB, MAX_UNUSED_MEMORY_KIB = 11, 200

POOL = ipaddress.ip_network("10.32.0.0/16")
FEW, MANY, MOST = 10, 1000, 10000  # Services
SAMPLES, STARTS = 20, 3
PAUSE_S = 0.2  # between two changes, so that the writes for one do not delay the next
ROUTER_START_S = 2  # FRR refuses connections until it knows its interfaces
PRINT_START_TIME = ["sh", "-c", 'date +%s.%N; exec "$@"', "sh"]
MARKER, UPDATE = b"\xff" * 16, b"\x02"


def cpu_ms(process: Process) -> float:
    """Process.cpu_seconds() counts in steps of 10 ms, which is more than a change costs."""
    return sum(int(path.read_text().split()[0]) for path in Path(f"/proc/{process.pid}/task").glob("*/schedstat")) / 1e6


def is_update(frame: bytes) -> bool:
    return any(message[2:3] == UPDATE for message in frame.split(MARKER)[1:])


class Bench:
    def __init__(self, lab: Lab) -> None:
        self.lab, self.node, self.speaker = lab, lab.nodes[0], lab.speakers["node1"]
        self.router, self.bird = new_router(lab, "frr"), new_router(lab, "bird")
        self.services = 0
        self.speaker.launcher = PRINT_START_TIME
        self.reset_router()
        lab.pool("routed", str(POOL))
        bgp.peer(lab, self.router)
        bgp.advertisement(lab, ipAddressPools=["routed"])
        self.router.wait_established([self.node.name])

    def reset_router(self) -> None:
        self.router.configure(families=(4,))
        time.sleep(ROUTER_START_S)

    def set_ip(self, number: int, assigned: bool = True) -> None:
        """Writes a Service's status in place of the controller, whose further writes would disturb the measurement."""
        ingress = [{"ip": str(POOL[number])}] if assigned else None
        self.lab.api.patch(f"/api/v1/namespaces/default/services/s{number}/status", {"status": {"loadBalancer": {"ingress": ingress}}})

    def grow_to(self, services: int) -> None:
        def create(number: int) -> None:
            make_service(self.lab, f"s{number}")
            self.set_ip(number)

        with ThreadPoolExecutor(8) as pool:
            list(pool.map(create, range(self.services, services)))
        self.services = services
        self.router.wait(f"it has {services} routes", lambda: len(self.router.kernel_routes()) == services)
        wait_writes_done(self.lab)

    def seconds_to_routes(self, action: Callable[[], object], changes: int = 1) -> float:
        """Returns the time from the start of an action to the last of the changes that it causes in the router's kernel."""
        with self.router.watch_routes() as watch:
            started = time.perf_counter()
            action()
            self.router.wait(f"{changes} routes have changed", lambda: len(watch.changes) >= changes)
        return watch.changes[-1].at - started

    def median_route_ms(self, add: Callable[[], object], remove: Callable[[], object]) -> float:
        samples = []
        for _ in range(SAMPLES):
            samples.append(self.seconds_to_routes(add))
            self.seconds_to_routes(remove)
        return statistics.median(samples) * 1000

    # ---- the baseline ----

    def start_bird(self) -> None:
        routes = "".join(f"route {POOL[number]}/32 blackhole;\n" for number in range(self.services))
        self.bird.configure([], on=self.node, text=f"""
            router id {self.node.ip};
            protocol device {{}}
            protocol static {{ ipv4; {routes} }}
            protocol static extra {{ disabled; ipv4; route {POOL[-2]}/32 blackhole; }}
            protocol bgp {{
                local as {NODE_ASN}; neighbor {self.router.ip} as {self.router.asn}; connect delay time 1;
                ipv4 {{ import none; export all; }};
            }}""")
        self.bird.wait("it is connected", self.bird.established)

    def stop_announcing(self) -> None:
        self.speaker.stop()
        self.bird.kill()
        self.reset_router()

    # ---- measurements ----

    def new_service(self) -> Row:
        ours = self.median_route_ms(partial(make_service, self.lab, "new"), partial(self.lab.delete_service, "new"))
        self.stop_announcing()
        self.start_bird()
        bird = self.median_route_ms(partial(self.bird.command, "enable extra"), partial(self.bird.command, "disable extra"))
        self.stop_announcing()
        self.speaker.start()
        return Row("from creating a Service to its route in FRR's kernel, median", ours, None, " ms", f"BIRD, on command: {bird:.0f} ms")

    def change(self) -> tuple[Row, float]:
        """Removes and restores the IP of one Service. Returns the row for the delay, and the speaker's CPU milliseconds for each change."""
        has_data = "tcp[tcpflags] & tcp-push != 0"
        capture = Capture(self.lab, self.node.host, bpf_filter=f"(src port {API_PORT} or dst port 179) and {has_data}")
        starts, cpu_before = [], cpu_ms(self.speaker)
        for assigned in (False, True) * SAMPLES:
            starts.append(time.time())
            self.set_ip(0, assigned)
            time.sleep(PAUSE_S)
        cpu = (cpu_ms(self.speaker) - cpu_before) / len(starts)
        capture.stop()
        frames = capture.timed_frames()
        # The watch is encrypted. No event can be earlier than the first packet from the API server, so the delay is an upper bound.
        events = [next(at for at, frame in frames if at > start and MARKER not in frame) for start in starts[1::2]]
        delays = [next((at for at, frame in frames if at > event and is_update(frame)), float("inf")) - event for event in events]
        return Row(f"from the watch event to the UPDATE with {self.services:,} Services, median", statistics.median(delays) * 1000,
                   MAX_UPDATE_DELAY_MS, " ms", f"at most {max(delays) * 1000:.1f} ms"), cpu

    def bird_start_seconds(self) -> float:
        self.stop_announcing()
        return self.seconds_to_routes(self.start_bird, self.services)

    def speaker_start_seconds(self) -> float:
        """Excludes the time in which the lab prepares the speaker's volumes."""
        self.stop_announcing()
        called = time.time()
        seconds = self.seconds_to_routes(self.speaker.start, self.services)
        return seconds - (float(self.speaker.log().split()[0]) - called)

    def start(self, goal: float | None) -> tuple[Row, float]:
        """Returns the row for the start time, and BIRD's memory in MiB."""
        bird = self.bird_start_seconds()
        bird_mib = self.bird.daemons[0].memory_kib() / 1024
        ours = statistics.median(self.speaker_start_seconds() for _ in range(STARTS))
        return Row(f"from the start to {self.services:,} routes in FRR's kernel, median", ours, goal, " s",
                   f"BIRD: {bird:.2f} s, with its shortest delay before connecting, about 1 s"), bird_mib

    def arp_replies(self) -> Iterator[Row]:
        """Announces one IP by both protocols."""
        lab = self.lab
        lab.pool("lan", "10.4.11.0/24", serviceAllocation={"priority": 1, "namespaces": ["default"]})
        lab.advertisement("lan", ipAddressPools=["lan"])
        bgp.advertisement(lab, "lan", ipAddressPools=["lan"])
        lab.pod("web")
        addresses = arp.create_responders(lab, "IPv4")
        self.router.wait_paths(addresses[0], [self.node.name])
        yield from arp.idle_rows(lab, "with BGP active, ARP", addresses)
        lab.delete_service("ipv4")
        lab.remove("l2advertisements", "lan")


def memory_without_a_peer(lab: Lab) -> Row:
    """Compares the speakers of two nodes, and then removes the second."""
    with_bgp, without = lab.speakers.values()
    with_bgp.restart()
    without.restart(args=["--bgp=false"])
    time.sleep(MEMORY_TRIM_S)
    on, off = with_bgp.memory_kib(), without.memory_kib()
    without.terminate_pod()
    return Row("memory without a BGPPeer, more than with --bgp=false", on - off, MAX_UNUSED_MEMORY_KIB, " KiB", f"{on} to {off} KiB")


def scale_rows(b: Bench) -> Iterator[Row]:
    b.grow_to(FEW)
    delay, cpu_few = b.change()
    yield delay

    b.grow_to(MANY)
    start_many, bird_mib = b.start(MAX_START_S)
    yield start_many
    time.sleep(MEMORY_TRIM_S)
    yield Row(f"memory with {MANY:,} prefixes", b.speaker.memory_kib() / 1024, MAX_MEMORY_MIB, " MiB", f"BIRD: {bird_mib:.1f} MiB")

    b.grow_to(MOST)
    delay, cpu_most = b.change()
    yield delay
    yield Row(f"CPU time for one change, with {MOST:,} Services against {FEW}", cpu_most / cpu_few, MAX_COST_GROWTH, "x",
              f"{cpu_most:.2f} to {cpu_few:.2f} ms")
    start_most, _ = b.start(None)
    yield start_most
    yield Row(f"start with {MOST:,} prefixes against {MANY:,}", start_most.value / start_many.value, MAX_START_GROWTH, "x")


def speed() -> Iterator[Row]:
    with image_binaries.programs() as build, Lab(2, build=build) as lab:
        for node in lab.nodes:
            node.kube_proxy.stop()  # kube-proxy would use most of the CPU, and no traffic is sent
        lab.start_programs()
        yield memory_without_a_peer(lab)
        b = Bench(lab)
        yield b.new_service()
        yield from b.arp_replies()
        lab.controller.stop()
        yield from scale_rows(b)


def bench() -> Iterator[Row]:
    yield from speed()
    yield from bgp_failover.bench()
