# SPDX-License-Identifier: Apache-2.0
"""Measures webhook latency with 1,000 stored pools, on one persistent connection like the API server's. The baseline is a round trip to a
path that validates nothing."""

import http.client
import json
import socket
import ssl
import statistics
import time
from collections.abc import Iterator
from typing import Any

from test.bench.row import Row
from test.lab.lab import NAMESPACE, Lab

POOLS, COUNT = 1000, 2000
PATH = "/validate-metallb-io-v1beta1-ipaddresspool"


def pool(name: str, *addresses: str) -> dict[str, Any]:
    return {"apiVersion": "metallb.io/v1beta1", "kind": "IPAddressPool",
            "metadata": {"name": name, "namespace": NAMESPACE}, "spec": {"addresses": list(addresses)}}


def review(n: int) -> bytes:
    """Returns an AdmissionReview for a new pool. Every tenth pool overlaps a stored one; the others fit between the stored pools."""
    address = f"10.{100 + n // 250 % 4}.{n % 250}.{'0/26' if n % 10 == 0 else '128/26'}"
    return json.dumps({
        "kind": "AdmissionReview", "apiVersion": "admission.k8s.io/v1", "request": {
            "uid": "u", "kind": {"group": "metallb.io", "version": "v1beta1", "kind": "IPAddressPool"}, "name": "new",
            "namespace": NAMESPACE, "operation": "CREATE", "dryRun": True, "object": pool("new", address)}}).encode()


def timed_post(c: http.client.HTTPSConnection, path: str, body: bytes) -> tuple[float, bytes]:
    started = time.perf_counter()
    c.request("POST", path, body, {"Content-Type": "application/json"})
    text = c.getresponse().read()
    return time.perf_counter() - started, text


def bench() -> Iterator[Row]:
    with Lab(nodes=1) as lab:
        lab.prepare_programs()
        lab.controller.start()
        lab.wait_for("the controller is ready", lambda: lab.program_ready(lab.controller), 60)
        before = lab.controller.memory_kib()
        items = [pool(f"p{i:04d}", f"10.{100 + i // 250}.{i % 250}.0/25") for i in range(POOLS)]
        for first in range(0, POOLS, 100):
            lab.kubectl("create", "-f", "-", timeout=300, input=json.dumps(
                {"apiVersion": "v1", "kind": "List", "items": items[first:first + 100]}))
        lab.wait_for("the last pool has a status", lambda: lab.pool_status("p0999").get("availableIPv4") == 128, 120, pause=0.5)
        context = ssl.create_default_context()
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        c = http.client.HTTPSConnection("127.0.0.1", 9443, timeout=30, context=context)
        with lab.sandbox.in_netns(lab.cp.name):
            raw = socket.create_connection(("127.0.0.1", 9443), 10)
        raw.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        c.sock = context.wrap_socket(raw, server_hostname="x")
        bodies = [review(n) for n in range(POOLS)]
        took, decisions = [], {b'"allowed":true': 0, b'"allowed":false': 0}
        for n in range(COUNT):
            seconds, text = timed_post(c, PATH, bodies[n % POOLS])
            took.append(seconds * 1000)
            for k in decisions:
                decisions[k] += k in text
        bare = [timed_post(c, "/nothing", b"{}")[0] * 1000 for _ in range(COUNT // 4)]
        p99 = statistics.quantiles(took, n=100)[98]
        assert decisions[b'"allowed":false'] == COUNT // 10, decisions
        yield Row("webhook answer with 1,000 stored pools, p99", p99, 10, " ms",
                  f"p50 {statistics.median(took):.2f}; bare round trip p50 {statistics.median(bare):.2f}, "
                  f"p99 {statistics.quantiles(bare, n=100)[98]:.2f}")
        yield Row("controller's resident memory with 1,000 pools", lab.controller.memory_kib() / 1024, None, " MiB",
                  f"{before / 1024:.1f} with none")
