# SPDX-License-Identifier: Apache-2.0
"""Measures how the CPU time of the programs and the plugin grows from 100 to 1,000 tenants, with layer 2 and with BGP. A tenant is a
namespace, a pool that selects it, an advertisement and a Service. One speaker runs. With BGP, there is one node for five tenants, and the
other nodes' speakers are imitated by their Pods and node reports. BENCH_TENANTS sets the larger size."""

import ipaddress
import json
import os
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from test.bench import plugin_growth
from test.bench.bgp import ROUTER_START_S, cpu_ms
from test.bench.growth import Goal, compare
from test.bench.many_services import wait_writes_done
from test.bench.row import Row
from test.lab import bgp
from test.lab.api import METALLB
from test.lab.lab import NAMESPACE, Lab
from test.lab.programs import Program
from test.lab.routers import new_router

MANY = int(os.environ.get("BENCH_TENANTS", "1000"))
TENANTS_PER_NODE = 5
NEW_SERVICES = 50
WINDOW_S = 30  # A speaker refreshes its announcements once in this time.
OUTAGE_S = 20
ADDRESSES = ipaddress.ip_network("10.32.0.0/12")
STATES = f"{METALLB}/namespaces/{NAMESPACE}/configurationstates"
REPORT = "metallb.io/node-report"

SPEAKER_START = Goal("CPU time of a speaker's start", 1, " s")
CONTROLLER_START = Goal("CPU time of the controller's start", 1, " s")
FIRST_SPEAKER = Goal("CPU time of a speaker while all tenants get their IPs", 1, " s")
FIRST_CONTROLLER = Goal("CPU time of the controller while all tenants get their IPs", 1, " s")
NEW_SERVICE = Goal("speaker's CPU time for a new Service", 2, " ms")
OUTAGE = Goal(f"controller's CPU time while the router is down for {OUTAGE_S} s", 0.5, " s")
COMMANDS = {Goal(f"CPU time of {' '.join(words)}", 0.5, " s"): words for words in (("status",), ("plan",), ("plan", "--prune"))}


def in_parallel(action: Callable[[int], object], numbers: range) -> None:
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(action, numbers))


class Tenants:
    def __init__(self, lab: Lab, n: int, kind: str) -> None:
        self.lab, self.n, self.kind = lab, n, kind
        self.imitated = range(2, n // TENANTS_PER_NODE + 1)
        lab.nodes[0].kube_proxy.stop()  # It would use most of the CPU, and no traffic is sent.
        lab.prepare_programs()
        assert lab.controller
        self.controller, self.speaker = lab.controller, lab.speakers["node1"]
        in_parallel(self.create_tenant, range(n))

    def configuration(self, i: int) -> list[dict[str, Any]]:
        name = f"tenant-{i}"
        common = {"apiVersion": "metallb.io/v1beta1", "metadata": {"name": name, "namespace": NAMESPACE}}
        return [{**common, "kind": "IPAddressPool",
                 "spec": {"addresses": [f"{ADDRESSES[16 * i]}/28"], "serviceAllocation": {"namespaces": [name]}}},
                {**common, "kind": self.kind, "spec": {"ipAddressPools": [name]}}]

    def create_tenant(self, i: int) -> None:
        self.lab.api.create("/api/v1/namespaces", {"metadata": {"name": f"tenant-{i}"}})
        for o in self.configuration(i):
            self.lab.api.create(f"{METALLB}/namespaces/{NAMESPACE}/{o['kind'].lower()}s", o)
        self.create_service("web", f"tenant-{i}")

    def create_service(self, name: str, namespace: str) -> None:
        self.lab.api.create(f"/apis/discovery.k8s.io/v1/namespaces/{namespace}/endpointslices", {
            "addressType": "IPv4", "metadata": {"name": name, "labels": {"kubernetes.io/service-name": name}},
            "endpoints": [{"addresses": ["10.244.1.10"], "nodeName": "node1", "conditions": {"ready": True}}]})
        self.lab.api.create(f"/api/v1/namespaces/{namespace}/services",
                            self.lab.service_object(name, namespace=namespace, allocateLoadBalancerNodePorts=False, ipFamilies=["IPv4"]))

    def settle(self) -> None:
        wait_writes_done(self.lab)
        self.lab.wait_announced(300)

    def first_start(self) -> dict[Goal, float]:
        self.lab.start_programs()
        self.settle()
        return {FIRST_SPEAKER: cpu_ms(self.speaker) / 1000, FIRST_CONTROLLER: cpu_ms(self.controller) / 1000}

    def restart_s(self, program: Program) -> float:
        program.stop()
        program.start()
        self.lab.wait_for("the program is ready", lambda: self.lab.program_ready(program), 60)
        self.settle()
        return cpu_ms(program) / 1000

    def new_service_ms(self) -> float:
        """Leaves out what the speaker uses in the same time at rest."""
        time.sleep(WINDOW_S / 3)  # A speaker that has just started repeats its announcements.
        end, before = time.monotonic() + WINDOW_S, cpu_ms(self.speaker)
        for i in range(NEW_SERVICES):
            self.create_service("new", f"tenant-{i}")
            time.sleep(WINDOW_S / 2 / NEW_SERVICES)
        time.sleep(max(0, end - time.monotonic()))
        after = cpu_ms(self.speaker)
        time.sleep(WINDOW_S)
        return (after - before - (cpu_ms(self.speaker) - after)) / NEW_SERVICES

    def commands(self) -> dict[Goal, float]:
        objects = [*self.configuration(i) for i in range(self.n)]
        objects[0]["spec"]["addresses"] = ["10.31.0.0/28"]
        objects += self.lab.api.items(bgp.path(self.lab, "BGPPeer"))
        file = self.lab.dir / "tenants.json"
        file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))
        return {goal: plugin_growth.measure([*words, *(["-f", str(file)] if "plan" in words else [])], self.lab).cpu_s
                for goal, words in COMMANDS.items()}

    def measure(self) -> dict[Goal, float]:
        return {**self.first_start(), SPEAKER_START: self.restart_s(self.speaker), CONTROLLER_START: self.restart_s(self.controller),
                NEW_SERVICE: self.new_service_ms()}

    # ---- imitated speakers ----

    def imitated_report(self) -> dict[str, Any]:
        """Returns the annotations for a speaker that has the same session as the real one, and writes no ServiceBGPStatus."""
        report = json.loads(self.lab.api.get(f"{STATES}/speaker-node1")["metadata"]["annotations"][REPORT])
        return {REPORT: json.dumps({"v": report["v"], "ver": report["ver"], "bgp": {**report["bgp"], "nostatus": True}})}

    def add_nodes(self) -> None:
        api, annotations = self.lab.api, self.imitated_report()
        pod, state = api.get(self.speaker.pod_path), api.get(f"{STATES}/speaker-node1")

        def add(i: int) -> None:
            node, pods = f"node{i}", f"/api/v1/namespaces/{NAMESPACE}/pods"
            api.create("/api/v1/nodes", {"metadata": {"name": node}, "status": {"conditions": [{"type": "Ready", "status": "True"}]}})
            api.create(pods, {"metadata": {"name": node, "labels": pod["metadata"]["labels"]}, "spec": {**pod["spec"], "nodeName": node}})
            api.patch(f"{pods}/{node}/status", {"status": {"phase": "Running", "conditions": pod["status"]["conditions"]}})
            api.create(STATES, {"apiVersion": state["apiVersion"], "kind": state["kind"],
                                "metadata": {"name": f"speaker-{node}", "annotations": annotations}})

        in_parallel(add, self.imitated)
        self.settle()

    def outage_s(self, stop_router: Callable[[], object]) -> float:
        before, end = cpu_ms(self.controller), time.monotonic() + OUTAGE_S
        stop_router()
        self.lab.wait_for("the speaker reports the failure", lambda: "Established" not in self.imitated_report()[REPORT])
        patch = {"metadata": {"annotations": self.imitated_report()}}
        in_parallel(lambda i: self.lab.api.patch(f"{STATES}/speaker-node{i}", patch), self.imitated)
        time.sleep(max(0, end - time.monotonic()))
        return (cpu_ms(self.controller) - before) / 1000


def with_layer2(n: int) -> dict[Goal, float]:
    with Lab(1) as lab:
        tenants = Tenants(lab, n, "L2Advertisement")
        return {**tenants.measure(), **tenants.commands()}


def with_bgp(n: int) -> dict[Goal, float]:
    with Lab(1) as lab:
        tenants, router = Tenants(lab, n, "BGPAdvertisement"), new_router(lab, "frr")
        router.configure(families=(4,))
        time.sleep(ROUTER_START_S)
        bgp.peer(lab, router)
        results = tenants.measure()
        tenants.add_nodes()
        return {**results, **tenants.commands(), OUTAGE: tenants.outage_s(router.kill)}


def bench() -> Iterator[Row]:
    yield from compare("{:,} tenants with layer 2", with_layer2, MANY)
    yield from compare("{:,} tenants with BGP", with_bgp, MANY)
    yield from plugin_growth.bench()
