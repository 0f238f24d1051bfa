# SPDX-License-Identifier: Apache-2.0
"""What a speaker costs: memory and processor time with 1,000 and 10,000 Services, each with a slice, and answering 5,000
requests a second for 1,000 addresses, for which they all go to one node."""
from __future__ import annotations

import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

from test.bench import shipped
from test.bench.arp import make_services, probe
from test.bench.row import GIVEN_BACK_S, Row
from test.lab.api import METALLB
from test.lab.lab import NAMESPACE, Lab
from test.lab.process import Not

LOAD_MS, RATE = 10000, 5000


def memory(lab: Lab) -> float:
    """When they have given back what only the busy time before needed (common/trim.h)."""
    time.sleep(GIVEN_BACK_S)
    return max(s.memory_kib() for s in lab.speakers.values()) / 1024


def announced(lab: Lab) -> dict[str, int]:
    """Addresses that each speaker announces now, by its log."""
    return {n: sum(len(line["ips"]) for line in s.lines(event="serviceAnnounced")) - len(s.lines(event="serviceWithdrawn"))
            for n, s in lab.speakers.items()}


def rest(lab: Lab) -> None:
    """Until the speakers use next to no time: everything is taken in, said and written. What goes on is the refresh of what is
    announced and the questions of the self-test: three hundredths of a processor with thousands of addresses."""
    before = {n: s.cpu_seconds() for n, s in lab.speakers.items()}

    def quiet() -> bool:
        nonlocal before
        time.sleep(2)
        now = {n: s.cpu_seconds() for n, s in lab.speakers.items()}
        calm = all(now[n] - before[n] <= 0.1 for n in now)
        before = now
        return calm

    lab.wait_for("the speakers are at rest", quiet, 600)


def wait_announced(lab: Lab, n: int) -> None:
    lab.wait_for(f"{n} addresses are announced", lambda: sum((a := announced(lab)).values()) >= n or Not(a), 600, pause=2)
    rest(lab)


def everywhere(lab: Lab, yes: bool) -> None:
    """Whether every node announces, or the first alone."""
    only = [] if yes else [{"matchLabels": {"kubernetes.io/hostname": "node1"}}]
    lab.api.patch(f"{METALLB}/namespaces/{NAMESPACE}/l2advertisements/ad", {"spec": {"nodeSelectors": only}})


def make(lab: Lab, n: int, prefix: str, family: str = "IPv4") -> None:
    """As make_services(), by four at once."""
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda i: make_services(lab, n // 4, f"{prefix}{i}", family), range(4)))


def load(lab: Lab, what: str) -> Iterator[Row]:
    """Questions for all addresses, which the first node announces."""
    speaker = lab.speakers["node1"]
    addresses = [i["ip"] for s in lab.api.items("/api/v1/services")
                 for i in s.get("status", {}).get("loadBalancer", {}).get("ingress", [])]
    before, at = speaker.cpu_seconds(), time.monotonic()
    seen = probe(lab, "load", "eth0", str(LOAD_MS), str(RATE), *addresses, timeout=LOAD_MS / 1000 + 60)
    used = speaker.cpu_seconds() - before
    took = time.monotonic() - at
    lost = seen["asked"] - seen["answered"]
    yield Row(f"{RATE} {what} a second for {len(addresses)} addresses: without an answer", lost, 0, "",
              f"of {seen['asked']}, {seen['silent_addresses']} addresses silent")
    yield Row(f"processor for {RATE} {what} a second", used / (LOAD_MS / 1000) * 100, 15, " %", f"{took:.0f} s in all")


@contextmanager
def one_announces(*ranges: str) -> Iterator[Lab]:
    with shipped.programs() as build, Lab(build=build) as lab:
        for node in lab.nodes:
            node.kube_proxy.stop()  # it would need most of the machine, and nobody sends anything
        lab.pool("pool", *ranges)
        lab.advertisement("ad")
        everywhere(lab, False)
        lab.start_programs()
        yield lab


def solicitations() -> Iterator[Row]:
    with one_announces("fd00:10:4:0:cafe::/112") as lab:
        make(lab, 1000, "a", "IPv6")
        wait_announced(lab, 1000)
        yield from load(lab, "solicitations")


def bench() -> Iterator[Row]:
    with one_announces("10.4.8.0 - 10.4.15.254", "172.16.0.0/16") as lab:
        speaker = lab.speakers["node1"]
        begun = speaker.cpu_seconds()
        make(lab, 1000, "a")
        wait_announced(lab, 1000)
        first = speaker.cpu_seconds() - begun
        yield Row("memory of a speaker that announces 1,000 Services", memory(lab), None, " MiB")
        yield from load(lab, "requests")
        everywhere(lab, True)
        rest(lab)
        yield Row("speaker's memory with 1,000 Services and slices, the largest of three", memory(lab), 9, " MiB")

        everywhere(lab, False)
        lab.wait_for("one node announces all", lambda: (a := announced(lab)) and a["node1"] == 1000 or Not(a), 120)
        rest(lab)
        begun = speaker.cpu_seconds()
        make(lab, 9000, "b")
        wait_announced(lab, 10000)
        yield Row("processor seconds to take in 10,000 Services and slices, all announced by one speaker",
                  first + speaker.cpu_seconds() - begun, 12, " s", f"{first:.1f} s for the first 1,000")
        yield Row("memory of a speaker that announces 10,000 Services", memory(lab), None, " MiB")
        everywhere(lab, True)
        rest(lab)
        yield Row("speaker's memory with 10,000 Services and slices, the largest of three", memory(lab), 24, " MiB")
