# SPDX-License-Identifier: Apache-2.0
"""Measures a speaker's memory and CPU with 1,000 and 10,000 Services (one EndpointSlice each), and while one node answers 5,000 requests a
second for 1,000 IPs. Creating 10,000 Services takes minutes, so the scrape and CLI benchmarks reuse this cluster."""

import os
import time
from collections.abc import Iterator
from pathlib import Path

from test.bench import cli, scrape
from test.bench.arp import probe
from test.bench.many_services import (
    RANGES,
    Cost,
    announce_from_all_nodes,
    announced,
    cost_growth,
    make_service,
    make_services_parallel,
    single_announcer_lab,
    steady_cost,
    wait_announced,
    wait_speakers_idle,
    wait_writes_done,
)
from test.bench.row import MEMORY_TRIM_S, Row
from test.lab.lab import Lab
from test.lab.process import NotYet

LOAD_MS, RATE = 10000, 5000


def memory(lab: Lab) -> float:
    """Returns the largest speaker's resident MiB after unused memory has been returned to the kernel (common/runtime/memtrim.h)."""
    time.sleep(MEMORY_TRIM_S)
    return max(s.memory_kib() for s in lab.speakers.values()) / 1024


def steal_seconds() -> float:
    """Returns how long the hypervisor has withheld the CPUs. A capture buffer can overflow during such a pause."""
    return int(Path("/proc/stat").read_text().split()[8]) / os.sysconf("SC_CLK_TCK")


def load(lab: Lab, what: str) -> Iterator[Row]:
    """Sends requests for all IPs, which node1 announces, and measures lost replies and CPU."""
    speaker = lab.speakers["node1"]
    addresses = [i["ip"] for s in lab.api.items("/api/v1/services")
                 for i in s.get("status", {}).get("loadBalancer", {}).get("ingress", [])]
    before, at, stolen = speaker.cpu_seconds(), time.monotonic(), steal_seconds()
    seen = probe(lab, "load", "eth0", str(LOAD_MS), str(RATE), *addresses, timeout=LOAD_MS / 1000 + 60)
    used = speaker.cpu_seconds() - before
    took = time.monotonic() - at
    lost = seen["asked"] - seen["answered"]
    yield Row(f"{RATE} {what} a second for {len(addresses)} IPs: unanswered", lost, 0, "",
              f"of {seen['asked']}, {seen['silent_addresses']} addresses silent, steal time {steal_seconds() - stolen:.2f} s")
    yield Row(f"CPU for {RATE} {what} a second", used / (LOAD_MS / 1000) * 100, 15, " %", f"{took:.0f} s in all")


def solicitations() -> Iterator[Row]:
    with single_announcer_lab("fd00:10:4:0:cafe::/112") as lab:
        make_services_parallel(lab, 1000, "a", "IPv6")
        wait_announced(lab, 1000)
        yield from load(lab, "solicitations")


def add_steadily(lab: Lab, n: int, prefix: str, total: int) -> dict[str, Cost]:
    """Creates `n` more Services, so that there are `total`. Returns their cost for the announcing speaker and the controller, until all are
    announced and all statuses, conditions and events are written."""
    def wait() -> None:
        wait_announced(lab, total)
        wait_writes_done(lab)

    assert lab.controller
    return steady_cost({"speaker": lab.speakers["node1"], "controller": lab.controller}, n,
                       lambda i: make_service(lab, f"{prefix}{i:06d}"), wait)


def first_thousand() -> Row:
    """Has a lab of its own, because the other rows need the first 1,000 Services at a steady rate."""
    with single_announcer_lab(*RANGES) as lab:
        wait_speakers_idle(lab)
        speaker = lab.speakers["node1"]
        started = speaker.cpu_seconds()
        make_services_parallel(lab, 1000, "a")
        wait_announced(lab, 1000)
        return Row("CPU time to load 1,000 Services and slices, all announced by one speaker", speaker.cpu_seconds() - started, None, " s")


def bench() -> Iterator[Row]:
    yield first_thousand()
    with single_announcer_lab(*RANGES) as lab:
        first = add_steadily(lab, 1000, "a", 1000)
        yield Row("memory of a speaker that announces 1,000 Services", memory(lab), None, " MiB")
        assert lab.controller
        yield Row("memory of the controller with 1,000 announced Services", lab.controller.memory_kib() / 1024, None, " MiB")
        yield from load(lab, "requests")
        announce_from_all_nodes(lab, True)
        wait_speakers_idle(lab)
        yield Row("speaker's memory with 1,000 Services and slices, the largest of three", memory(lab), 9, " MiB")

        announce_from_all_nodes(lab, False)
        lab.wait_for("one node announces all", lambda: (a := announced(lab)) and a["node1"] == 1000 or NotYet(a), 120)
        wait_speakers_idle(lab)
        speaker = lab.speakers["node1"]
        started = speaker.cpu_seconds()
        make_services_parallel(lab, 8000, "b")
        wait_announced(lab, 9000)
        yield Row("CPU time to load 10,000 Services and slices, all announced by one speaker",
                  (speaker.cpu_seconds() - started) * 10000 / 8000, 12, " s", "scaled from the 1,001st to the 9,000th")
        wait_writes_done(lab)
        last = add_steadily(lab, 1000, "c", 10000)
        for program in first:
            yield cost_growth(program, first[program], last[program], 1000, 10000)
        yield Row("memory of a speaker that announces 10,000 Services", memory(lab), None, " MiB")
        yield Row("memory of the controller with 10,000 announced Services", lab.controller.memory_kib() / 1024, None, " MiB")
        yield from scrape.rows(lab, 10000)
        announce_from_all_nodes(lab, True)
        wait_speakers_idle(lab)
        yield Row("speaker's memory with 10,000 Services and slices, the largest of three", memory(lab), 24, " MiB")
        yield from cli.rows(lab)
