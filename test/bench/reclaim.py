# SPDX-License-Identifier: Apache-2.0
"""Measures `kubectl metallb reclaim` with 10 and with 10,000 Services, against the wrong change that it undoes."""

import ipaddress
import time
from collections.abc import Iterator

from test.bench.cli import curl_seconds, seconds
from test.bench.controller import assign, controller_only_lab
from test.bench.row import Row
from test.lab.api import METALLB
from test.lab.lab import NAMESPACE, Lab
from test.lab.sandbox import ROOT

FIRST = ipaddress.ip_address("172.16.0.0")
SERVICES = "/api/v1/namespaces/default/services"


def set_range(lab: Lab, first: int, n: int) -> None:
    lab.api.patch(f"{METALLB}/namespaces/{NAMESPACE}/ipaddresspools/pool", {"spec": {"addresses": [f"{FIRST + first}-{FIRST + n - 1}"]}})


def ips(lab: Lab) -> dict[str, str]:
    return {s["metadata"]["name"]: i["ip"] for s in lab.api.items(SERVICES) for i in s["status"]["loadBalancer"].get("ingress", [])}


def measure(lab: Lab, n: int) -> Iterator[Row]:
    """The range loses its first half, so every Service moves. The revert moves none."""
    before, since = ips(lab), lab.audit.mark()
    set_range(lab, n, 2 * n)
    lab.wait_for("the first Service has moved", lambda: lab.audit.writes(since, resource="services/status"), 30)
    started = time.monotonic()
    lab.wait_for("all have moved", lambda: len(lab.audit.writes(since, resource="services/status", code=200)) >= n, 900, n / 5000)
    mistake = time.monotonic() - started
    set_range(lab, 0, 2 * n)
    dry_run = seconds(lab, "reclaim", "-A", "--dry-run")
    yield Row(f"reclaim --dry-run, {n:,} Services", 1000 * dry_run, None, " ms")
    yield Row("the same against fetching the Services with curl", dry_run / curl_seconds(lab, SERVICES), None, "x")
    started = time.monotonic()
    lab.sandbox.run([str(ROOT / "build/kubectl-metallb"), "reclaim", "-A", "--yes"], netns=lab.cp.name, timeout=900,
                    env={"KUBECONFIG": str(lab.kubeconfig)})
    took = time.monotonic() - started
    assert ips(lab) == before
    yield Row(f"reclaim that moves {n:,} Services", took, None, " s")
    if n > 1000:
        yield Row("the same against the renumbering that it undoes", took / mistake, None, "x", f"{mistake:.0f} s")


def bench() -> Iterator[Row]:
    for n in (10, 10000):
        with controller_only_lab() as lab:
            set_range(lab, 0, 2 * n)
            lab.wait_for("the controller has the range", lambda: lab.pool_status("pool").get("availableIPv4") == 2 * n)
            assign(lab, 0, n)
            yield from measure(lab, n)
