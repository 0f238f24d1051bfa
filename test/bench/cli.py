# SPDX-License-Identifier: Apache-2.0
"""Measures the run time of `kubectl metallb why` and `plan` with 10,000 Services. Each Service has an EndpointSlice and a ServiceL2Status,
and is announced by one of three speakers."""

import json
import time
from collections.abc import Iterator

from test.bench.many_services import (
    RANGES,
    announce_from_all_nodes,
    make_services_parallel,
    single_announcer_lab,
    wait_announced,
    wait_writes_done,
)
from test.bench.row import Row
from test.lab.lab import API_PORT, NAMESPACE, Lab
from test.lab.sandbox import ROOT

# The list requests that cli/input/fetch.c sends.
LISTS = ("/api/v1/services", "/apis/discovery.k8s.io/v1/endpointslices?resourceVersion=0",
         "/apis/metallb.io/v1beta1/servicel2statuses?resourceVersion=0")


def best_of_five(lab: Lab, argv: list[str], input: str | None = None, code: int = 0) -> float:
    best = 1e9
    for _ in range(5):
        started = time.monotonic()
        r = lab.sandbox.run(argv, netns=lab.cp.name, input=input, check=False, env={"KUBECONFIG": str(lab.kubeconfig)})
        best = min(best, time.monotonic() - started)
        assert r.returncode == code, r.stdout[-500:] + r.stderr
    return best


def seconds(lab: Lab, *args: str, input: str | None = None, code: int = 0) -> float:
    return best_of_five(lab, [str(ROOT / "build/kubectl-metallb"), *args], input, code)


def curl_seconds(lab: Lab, *paths: str) -> float:
    """Returns the time that curl needs to fetch these lists in parallel without parsing them."""
    return best_of_five(lab, ["curl", "-fsSk", "--parallel", "-H", f"Authorization: Bearer {lab.tokens['admin']}",
                              *(arg for path in paths for arg in ("-o", "/dev/null", f"https://127.0.0.1:{API_PORT}{path}"))])


def rows(lab: Lab) -> Iterator[Row]:
    lab.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}})
    lab.service("web", [lab.pod("web")], namespace="shop")
    lab.wait_address("web", "shop")
    wait_writes_done(lab)
    name = next(s["metadata"]["name"] for s in lab.api.items("/api/v1/namespaces/default/services") if s["status"]["loadBalancer"])
    change = json.dumps({"apiVersion": "metallb.io/v1beta1", "kind": "IPAddressPool",
                         "metadata": {"name": "pool", "namespace": NAMESPACE},
                         "spec": {"addresses": ["172.17.0.0/16"]}})
    why, plan = seconds(lab, "why", name), seconds(lab, "plan", "-f", "-", input=change, code=2)
    events = f"/api/v1/namespaces/default/events?resourceVersion=0&fieldSelector=involvedObject.kind%3DService,involvedObject.name%3D{name}"
    yield Row("kubectl metallb why, 10,000 Services", 1000 * why, 300, " ms")
    yield Row("the same against fetching the events of the Service with curl", why / curl_seconds(lab, events), None, "x")
    yield Row("kubectl metallb why, of a Service in another namespace than those", 1000 * seconds(lab, "why", "shop/web"), 300, " ms")
    yield Row("kubectl metallb plan that renumbers 10,000 Services", plan, 2, " s")
    yield Row("the same against fetching Services, EndpointSlices and statuses with curl", plan / curl_seconds(lab, *LISTS), None, "x")
    yield Row("kubectl metallb status, 10,000 Services", seconds(lab, "status"), None, " s")


def bench() -> Iterator[Row]:
    with single_announcer_lab(*RANGES) as lab:
        announce_from_all_nodes(lab, True)
        make_services_parallel(lab, 10000, "a")
        wait_announced(lab, 10000)
        yield from rows(lab)
