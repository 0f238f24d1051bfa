# SPDX-License-Identifier: Apache-2.0
"""Measures the speaker's ARP and NDP reply latency against the same node's kernel and against a bare libpcap loop.

Two clients send requests. A busy-waiting C client (test/lab/probe.c) sees the raw difference between a kernel, which replies inside the
interrupt, and a process, which must be woken. The other client is an ordinary program with a packet socket that sleeps until the reply
arrives, like a host's own resolver. On a busy machine that client waits milliseconds for a CPU, which a client on another machine would
not. Measurements under load therefore use the kernel's receive timestamp."""

import json
import statistics
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from test.bench.row import Row
from test.lab.client import ArpSocket, socket_for
from test.lab.lab import Lab

ROUNDS, COUNT, WINDOW_S = 6, 500, 0.2
PEERS = {"IPv4": "10.4.0.250", "IPv6": "fd00:10:4::fa"}


def probe(lab: Lab, *args: str, timeout: float = 300) -> Any:
    out = lab.client.run(str(lab.build / "lab/probe"), *args, timeout=timeout).stdout
    return json.loads(out)


def latency_until_read(s: ArpSocket, ip: str, window: float) -> float | None:
    replies = s.replies(ip, window, first_only=True)
    return replies[0].seconds if replies else None


def measure_round_robin(lab: Lab, addresses: list[str], count: int,
                        measure: Callable[[ArpSocket, str, float], float | None] = latency_until_read) -> list[list[float]]:
    """Returns reply latencies in seconds per address, querying the addresses in turn. A missing reply counts as the whole window."""
    took: list[list[float]] = [[] for _ in addresses]
    with socket_for(lab.sandbox, addresses[0]) as s:
        for _ in range(count):
            for i, ip in enumerate(addresses):
                took[i].append(measure(s, ip, WINDOW_S) or WINDOW_S)
                time.sleep(0.0003)
    return took


def percentile(values: list[float], percent: int) -> float:
    return statistics.quantiles(values, n=100, method="inclusive")[percent - 1]


def ratio(a: list[float], b: list[float], percent: int) -> tuple[float, str]:
    x, y = percentile(a, percent), percentile(b, percent)
    return x / y, f"{x * 1e6:.0f} to {y * 1e6:.0f} us"


def create_responders(lab: Lab, family: str) -> list[str]:
    """Returns three addresses on one node: a VIP of the speaker, the node's own IP, and the IP of a bare libpcap loop."""
    name, peer = family.lower(), PEERS[family]
    lab.service(name, lab.pods, ipFamilies=[family], ipFamilyPolicy="SingleStack")
    vip = lab.wait_address(name)
    owner = lab.node_of_mac(lab.client.wait_owner(vip, tails=lab.tails))
    lab.process(f"pcaploop-{name}", [str(lab.build / "lab/pcaploop"), "eth0", peer], netns=owner.name).start()
    lab.client.wait_owner(peer)
    return [vip, owner.ip if family == "IPv4" else owner.ip6, peer]


def idle_rows(lab: Lab, what: str, addresses: list[str]) -> Iterator[Row]:
    measure_round_robin(lab, addresses, COUNT // 5)  # warm-up
    speaker, kernel, loop = measure_round_robin(lab, addresses, ROUNDS * COUNT)
    for percent, goal in ((50, 1.1), (99, 1.3)):
        value, detail = ratio(speaker, loop, percent)
        yield Row(f"{what} answer against a bare libpcap loop, p{percent}", value, goal, "x", detail)
        value, detail = ratio(speaker, kernel, percent)
        yield Row(f"{what} answer against the node's kernel, p{percent}", value, None, "x", detail)
    bare, peer_bare = (probe(lab, "ratio", "eth0", "3000", ip, addresses[1]) for ip in (addresses[0], addresses[2]))
    yield Row("as a busy-waiting C client sees it, p50", bare["a"]["p50_us"] / bare["b"]["p50_us"], None, "x",
              f"{bare['a']['p50_us']:.0f} to {bare['b']['p50_us']:.0f} us; "
              f"bare libpcap loop {peer_bare['a']['p50_us'] / peer_bare['b']['p50_us']:.2f}x")


def bench() -> Iterator[Row]:
    with Lab() as lab:
        lab.pool("pool", "10.4.11.0 - 10.4.15.254", "fd00:10:4:0:cafe::/112")
        lab.advertisement("ad")
        lab.start_programs()
        lab.pod("web")
        targets = {"ARP": create_responders(lab, "IPv4"), "NDP": create_responders(lab, "IPv6")}
        for what, addresses in targets.items():
            yield from idle_rows(lab, what, addresses)

        # Under load every process waits for a CPU. The bare loop, queried at the same time, shows how long that wait is.
        busy: dict[str, list[list[float]]] = {what: [[], [], []] for what in targets}
        with ThreadPoolExecutor(1) as pool:
            making = pool.submit(make_services, lab, 1000)
            while not making.done():
                for what, addresses in targets.items():
                    for kept, new in zip(busy[what], measure_round_robin(lab, addresses, 50, ArpSocket.reply_latency)):
                        kept += new
            making.result()
        for what, (speaker, kernel, loop) in busy.items():
            yield Row(f"{what} answer while 1,000 Services are created, p99", percentile(speaker, 99) * 1000, 0.5, " ms",
                      f"{percentile(kernel, 99) * 1000:.1f} ms by the node's kernel")
            value, detail = ratio(speaker, loop, 99)
            yield Row("the same against a bare libpcap loop, p99", value, 1.3, "x", detail)


def make_services(lab: Lab, n: int, prefix: str = "s", family: str = "IPv4") -> None:
    """Creates `n` Services with one endpoint each, in batches of 100. The Services have no node ports, which would run out."""
    address = "10.244.1.10" if family == "IPv4" else "fd00:10:244:1::10"
    pod = {"addresses": [address], "nodeName": lab.nodes[0].name, "conditions": {"ready": True}}
    for first in range(0, n, 100):
        items: list[dict[str, Any]] = []
        for i in range(first, min(first + 100, n)):
            name = f"{prefix}{i:05d}"
            items.append(lab.service_object(name, allocateLoadBalancerNodePorts=False, ipFamilies=[family]))
            items.append({
                "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": family,
                "metadata": {"name": name, "namespace": "default", "labels": {"kubernetes.io/service-name": name}},
                "ports": [{"name": "main-tcp", "port": 8080, "protocol": "TCP"}], "endpoints": [pod]})
        lab.kubectl("create", "-f", "-", input=json.dumps({"apiVersion": "v1", "kind": "List", "items": items}),
                    timeout=300)
