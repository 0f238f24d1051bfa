# SPDX-License-Identifier: Apache-2.0
"""Measures a metrics scrape with 10,000 Services announced by one node, and whether scrapes delay ARP replies. Like Prometheus, the scraper
fetches the whole page over a persistent HTTPS connection."""

import http.client
import os
import socket
import ssl
import statistics
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

from test.bench.arp import measure_round_robin, ratio
from test.bench.many_services import RANGES, make_services_parallel, single_announcer_lab, wait_announced
from test.bench.row import Row
from test.lab.client import ArpSocket
from test.lab.lab import Lab
from test.lab.programs import Program

SERVICES, SCRAPES = int(os.environ.get("SCRAPE_SERVICES", "10000")), 30


class Scraper:
    def __init__(self, lab: Lab, program: Program, token: str) -> None:
        tls = ssl.create_default_context()
        tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
        with lab.sandbox.in_netns(lab.cp.name):
            raw = socket.create_connection((program.ips[0], 9120), 10)
        self._c = http.client.HTTPSConnection(program.ips[0], 9120, timeout=30)
        self._c.sock = tls.wrap_socket(raw)
        self._token = token

    def page(self) -> str:
        self._c.request("GET", "/metrics", headers={"Authorization": f"Bearer {self._token}"})
        response = self._c.getresponse()
        body = response.read()
        assert response.status == 200, body
        return body.decode()

    def scrape(self) -> tuple[float, int]:
        """Returns (seconds until the last byte, size in bytes)."""
        started = time.perf_counter()
        size = len(self.page())
        return time.perf_counter() - started, size


def times(scraper: Scraper, n: int = SCRAPES) -> tuple[float, int]:
    rows = [scraper.scrape() for _ in range(n)]
    return statistics.median(t for t, _ in rows) * 1000, rows[-1][1]


def rows(lab: Lab, services: int) -> Iterator[Row]:
    speaker, token = lab.speakers["node1"], lab.tokens["admin"]
    assert lab.controller
    assert f"\nmetallb_layer2_owned_addresses {services}\n" in Scraper(lab, speaker, token).page()
    for name, program in (("the speaker that announces all", speaker), ("the controller", lab.controller)):
        took, size = times(Scraper(lab, program, token))
        yield Row(f"a scrape of {name}, {services:,} Services, p50", took, 50, " ms", f"{size / 1e6:.1f} MB")
    ip = lab.wait_address("a000000")
    assert lab.client.who_has(ip) == [lab.nodes[0].mac]
    scraper = Scraper(lab, speaker, token)
    measure_round_robin(lab, [ip], 100)  # warm-up
    idle = measure_round_robin(lab, [ip], 2000, ArpSocket.reply_latency)[0]
    busy: list[float] = []
    with ThreadPoolExecutor(1) as pool:
        scraping = pool.submit(times, scraper, 100)
        while not scraping.done():
            busy += measure_round_robin(lab, [ip], 50, ArpSocket.reply_latency)[0]
        scraping.result()
    for percent in (50, 99):
        value, detail = ratio(busy, idle, percent)
        yield Row(f"ARP answer while scraped without pause against idle, p{percent}", value, 2.0, "x", detail)


def bench() -> Iterator[Row]:
    with single_announcer_lab(*RANGES) as lab:
        make_services_parallel(lab, SERVICES, "a")
        wait_announced(lab, SERVICES)
        yield from rows(lab, SERVICES)
