# SPDX-License-Identifier: Apache-2.0
"""Seeded random churn for the soak test and the soak benchmark. Services are created and deleted; Pods are scaled and killed; nodes are
excluded, disconnected and powered off; the API server is restarted; the programs are killed, rolled and upgraded. Every IP is
announced with layer 2, and with BGP to a router. Lingering clients (test/lab/lingering.py) use one more Service throughout.

A soak has a disruptive phase, in which the programs also restart, and a calm phase, over which their memory and file descriptors are
compared."""

import collections
import json
import random
import re
import sys
import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field, fields
from datetime import datetime
from typing import Any

from test.chart.chart import CHART
from test.cluster.cluster import CORE, DEFAULT_TOLERATIONS, Cluster
from test.cluster.test_install import POOL_YAML, proc_status
from test.lab import bgp, lingering
from test.lab.api import ApiError
from test.lab.failover import EXCLUDE, Observer
from test.lab.lab import NAMESPACE
from test.lab.process import NotYet
from test.lab.routers import Router, new_router
from test.lab.routers.fib import RouteChange
from test.lab.routers.model import as_prefix
from test.lab.sandbox import ROOT

STABLE_SERVICES = {"steady0": {}, "steady1": {}, "steady2": {"ipFamilyPolicy": "RequireDualStack"},
                   "steady3": {"ipFamilyPolicy": "RequireDualStack"}}
SERVICES_PATH = f"{CORE}/default/services"
PAUSE_S = 0.5
CUT_S = 3.0
# Node monitor grace period, long enough that no node becomes NotReady. A stopped API server takes 15 s to exit, and after repeated restarts
# client-go's reflectors wait up to a minute before they reconnect. kube-controller-manager sees no heartbeats for that long. With a shorter
# period it would mark every Pod unready, and IPs without a ready endpoint are correctly not announced.
GRACE_S = 300
LIMIT_S = 240  # timeout for Kubernetes to recover from such a restart
READY = "http://127.0.0.1:17472/readyz"  # the speaker's readiness endpoint, on its node
# Keeps a slow machine from causing the eviction of the controller.
TOLERATION_ARGS = ["--set-json", f"controller.tolerations={json.dumps(DEFAULT_TOLERATIONS)}"]
WARM_S = 20  # time between the disruptive phase and the first memory sample


@dataclass(frozen=True)
class Bounds:
    """Limits for a soak. In addition, no IP may belong to two Services, and no IP in use may change."""

    silent_ms: float  # longest time without a reply or a route for an IP
    double_ms: float  # longest time with replies from two nodes
    memory: float  # growth of anonymous memory, in percent of the resident size at the start of the calm phase
    descriptors: int  # growth of the number of open file descriptors over the calm phase
    writes: float  # API writes per churn action


MEASURED = Bounds(silent_ms=1000, double_ms=1000, memory=5, descriptors=2, writes=8)  # for `make bench`
TESTED = Bounds(silent_ms=10000, double_ms=5000, memory=10, descriptors=4, writes=8)  # wider, for short runs on busy machines


def is_ready(pod: dict[str, Any]) -> bool:
    return any(c["type"] == "Ready" and c["status"] == "True" for c in pod["status"].get("conditions", []))


def wait_rollout(cluster: Cluster) -> None:
    for name in ("daemonset/metallb-speaker", "deployment/metallb-controller"):
        cluster.kubectl("rollout", "status", name, "-n", NAMESPACE, f"--timeout={LIMIT_S}s", timeout=LIMIT_S + 10)


class Churn:
    """step() performs one action. The choice depends only on the seed, never on the cluster's state."""

    def __init__(self, cluster: Cluster, seed: int) -> None:
        self.cluster, self.rng = cluster, random.Random(seed)
        self.history: list[tuple[str, float, float]] = []  # action, start time, end time
        self.level = "info"
        self.calm_actions: dict[Callable[[], None], int] = {
            self.create: 12, self.delete: 9, self.change: 8, self.scale: 4, self.kill_pod: 4, self.exclude: 4, self.cut_off: 1,
            self.restart_api: 1}
        self.disruptive_actions: dict[Callable[[], None], int] = {
            **self.calm_actions, self.kill_program: 3, self.roll: 2, self.upgrade: 1, self.power_cycle: 1}

    def step(self, disruptive: bool) -> None:
        actions = self.disruptive_actions if disruptive else self.calm_actions
        (action,) = self.rng.choices(list(actions), list(actions.values()))
        started = time.monotonic()
        try:
            action()
        except ApiError as e:  # the object may be missing or may already exist
            if e.status not in (404, 409, 422):
                raise
        self.history.append((action.__name__, started, time.monotonic()))
        time.sleep(self.rng.uniform(0, PAUSE_S))

    def pick(self, choices: Sequence[Any]) -> Any:
        return choices[int(self.rng.random() * len(choices))]

    # ---- user actions ----

    def create(self) -> None:
        name = f"churn{self.pick(range(16))}"
        policy = self.pick([{}, {"ipFamilyPolicy": "RequireDualStack"}, {"externalTrafficPolicy": "Local"}])
        self.cluster.api.create(SERVICES_PATH, self.cluster.service_object(name, selector={"app": "web"}, **policy))

    def delete(self) -> None:
        self.cluster.api.delete(f"{SERVICES_PATH}/churn{self.pick(range(16))}")

    def change(self) -> None:
        name, policy = f"churn{self.pick(range(16))}", self.pick(["Local", "Cluster"])
        self.cluster.api.patch(f"{SERVICES_PATH}/{name}", {"spec": {"externalTrafficPolicy": policy}})

    def scale(self) -> None:
        self.cluster.api.patch("/apis/apps/v1/namespaces/default/deployments/web", {"spec": {"replicas": self.pick([3, 4, 5])}})

    def kill_pod(self) -> None:
        """Deletes a Pod but leaves two ready, because a Service without a ready endpoint is correctly not announced."""
        pods = self.cluster.api.items(f"{CORE}/default/pods", labels="app=web")
        ready = [p for p in pods if "deletionTimestamp" not in p["metadata"] and is_ready(p)]
        one = self.pick(sorted(p["metadata"]["name"] for p in pods))
        if len(ready) > 2:
            self.cluster.api.delete(f"{CORE}/default/pods/{one}")

    # ---- node and API server faults ----

    def exclude(self) -> None:
        """Sets the exclude label on one node, or removes the label from all nodes."""
        node, mark = self.pick(self.cluster.nodes), self.pick(["", None])
        for n in self.cluster.nodes:
            self.cluster.api.patch(n.path(), {"metadata": {"labels": {EXCLUDE: mark if n is node else None}}})

    def cut_off(self) -> None:
        """Takes a node's link down briefly."""
        node, seconds = self.pick(self.cluster.nodes), self.rng.uniform(0.5, CUT_S)
        node.unplug()
        time.sleep(seconds)
        node.plug()

    def power_cycle(self) -> None:
        node = self.pick(self.cluster.nodes)
        self.cluster.kubectl("rollout", "status", "deployment/web", f"--timeout={LIMIT_S}s",
                             timeout=LIMIT_S + 10)
        node.unplug()
        self.cluster.machines[node.name].kill()
        time.sleep(1)
        node.plug()
        machine = self.cluster.machines[node.name]
        self.cluster.power_on(machine)
        self.cluster.wait_for(f"the speaker of {node.name} is ready", lambda: (
            status := machine.run("curl", "-s", "-o", "/dev/null", "-w", "%{http_code}", READY, check=False)) == "200" or NotYet(status),
                              LIMIT_S, 0.5)

    def restart_api(self) -> None:
        (self.cluster.apiserver.stop if self.pick([True, False]) else self.cluster.apiserver.kill)()
        self.cluster.apiserver.start()
        self.cluster.wait_api()

    # ---- operator actions ----

    def kill_program(self) -> None:
        """Deletes a controller or speaker Pod and waits until the replacement is ready. `kubectl rollout status` is not enough: it succeeds
        until kube-controller-manager notices the deletion, so all speakers could be deleted in a row and none would be left to reply."""
        component, at = self.pick(["controller", "speaker"]), self.rng.random()
        pods = sorted(p["metadata"]["name"] for p in self.cluster.program_pods(component))
        ended = pods[int(at * len(pods))]
        self.cluster.api.delete(f"{CORE}/{NAMESPACE}/pods/{ended}")

        def replaced() -> bool | NotYet:
            ready = [p["metadata"]["name"] for p in self.cluster.program_pods(component) if is_ready(p)]
            return len(set(ready) - {ended}) >= len(pods) or NotYet(ready)
        self.cluster.wait_for(f"{ended} has been replaced", replaced, LIMIT_S, 0.2)

    def roll(self) -> None:
        self.cluster.kubectl("rollout", "restart", "daemonset/metallb-speaker", "-n", NAMESPACE)
        wait_rollout(self.cluster)

    def upgrade(self) -> None:
        self.level = "debug" if self.level == "info" else "info"
        self.cluster.helm("upgrade", "metallb", str(CHART), "-n", NAMESPACE, "--wait", "--set",
                          f"speaker.logLevel={self.level},controller.logLevel={self.level}", *TOLERATION_ARGS)
        wait_rollout(self.cluster)


@dataclass(frozen=True)
class Used:
    """Resource usage of one process: resident KiB, anonymous KiB, and open file descriptors. Growth is measured on anonymous memory,
    because file-backed pages are dropped and reloaded (common/runtime/memtrim.h)."""

    resident: int
    own: int
    descriptors: int


@dataclass
class SoakResult:
    """Result of a soak. Times are in ms. `early` and `late` hold each program Pod's usage at the start and end of the calm phase."""

    done: collections.Counter[str] = field(default_factory=collections.Counter)
    calm_count: int = 0  # actions in the calm phase
    ips_before: dict[str, str] = field(default_factory=dict)  # IPs of the stable Services
    ips_after: dict[str, str] = field(default_factory=dict)
    lan: dict[str, Any] = field(default_factory=dict)
    early: dict[str, Used] = field(default_factory=dict)
    late: dict[str, Used] = field(default_factory=dict)
    # API writes in the calm phase, by verb and resource.
    written: collections.Counter[tuple[str, str]] = field(default_factory=collections.Counter)
    calm_s: float = 0
    route_changes: int = 0  # of the stable Services, in the router's kernel
    unrouted_ms: float = 0  # longest time in which the router had no route for a stable Service
    timelines: list[str] = field(default_factory=list)  # see timeline()
    aftermath: list[lingering.Aftermath] = field(default_factory=list)

    def worst(self, what: str) -> float:
        return max(a[what] for a in self.lan.values())

    def __str__(self) -> str:
        return "\n".join([f"done: {dict(self.done)}", *(
            f"{ip}: no reply for {a['longest_silence_ms']:.0f} ms, split brain for {a['longest_double_ms']:.0f} ms"
            for ip, a in self.lan.items()),
            *(str(seen) for seen in self.aftermath if not seen.is_harmless(1)),
            *self.timelines, f"{self.route_changes} changes of next hops, no route for {self.unrouted_ms:.0f} ms",
            *(f"{pod}: {self.early.get(pod)} -> {now}" for pod, now in self.late.items()),
            f"{sum(self.written.values())} writes for {self.calm_count} operations in {self.calm_s:.0f} s: {dict(self.written)}"])

    def growth(self) -> float:
        """Returns the largest growth of a program's anonymous memory, in percent of its initial resident size. Negative if all shrank."""
        return max((now.own - self.early[pod].own) / self.early[pod].resident * 100 for pod, now in self.late.items())


def usage(cluster: Cluster) -> dict[str, Used]:
    found = {}
    for component in ("controller", "speaker"):
        for pod in cluster.program_pods(component):
            status = proc_status(cluster, pod, component)
            found[pod["metadata"]["name"]] = Used(*(int(status[k].split()[0]) for k in ("VmRSS", "RssAnon", "descriptors")))
    return found


def minimum_usage(cluster: Cluster) -> dict[str, Used]:
    """Returns the minimum of five samples. Short-lived connections disappear between samples, whereas a leak remains."""
    samples = [usage(cluster)]
    for _ in range(4):
        time.sleep(3)
        samples.append(usage(cluster))
    return {pod: Used(*(min(getattr(sample[pod], f.name) for sample in samples) for f in fields(Used)))
            for pod in samples[0] if all(pod in sample for sample in samples)}


def assert_no_duplicate_ips(cluster: Cluster) -> None:
    owners = collections.Counter(i["ip"] for s in cluster.api.items(SERVICES_PATH)
                                 for i in s["status"].get("loadBalancer", {}).get("ingress", []))
    assert all(n == 1 for n in owners.values()), owners


def addresses(cluster: Cluster) -> dict[str, str]:
    return {name: ",".join(cluster.addresses(name)) for name in STABLE_SERVICES}


def create_stable_service(cluster: Cluster, name: str, more: dict[str, Any]) -> None:
    """Creates a Service whose endpoints stay ready whatever happens to the Pods, so that its IPs must always be announced."""
    made = cluster.api.create(SERVICES_PATH, cluster.service_object(name, **more))
    pods = cluster.api.items(f"{CORE}/default/pods", labels="app=web")
    for n in [int(f[-1]) for f in made["spec"]["ipFamilies"]]:
        ips = [i["ip"] for p in pods for i in p["status"]["podIPs"] if (":" in i["ip"]) == (n == 6)]
        cluster.api.create("/apis/discovery.k8s.io/v1/namespaces/default/endpointslices", {
            **cluster.endpoint_slice_object(name, [], family=n),
            "endpoints": [{"addresses": [ip], "conditions": {"ready": True}} for ip in ips]})


def prepare(cluster: Cluster) -> None:
    cluster.install(*TOLERATION_ARGS)
    cluster.configure(text=POOL_YAML.replace("10.4.11.0/28", "10.4.11.0/24").replace(
        "fd00:10:4::b:0-fd00:10:4::b:f", "fd00:10:4::b:0/120"))
    cluster.deploy("web", [8080], replicas=3, tolerations=DEFAULT_TOLERATIONS)
    for name, more in STABLE_SERVICES.items():
        create_stable_service(cluster, name, more)
    for name in STABLE_SERVICES:
        cluster.wait_address(name)
        for ip in cluster.addresses(name):
            cluster.wait_response(ip, 80)


def serve_from_outside(cluster: Cluster) -> list[str]:
    """Creates a Service whose server is on the control plane's host, so that no churn stops it. Returns its IPs."""
    host = cluster.cp
    cluster.process("server", [sys.executable, "-S", str(ROOT / "test/lab/podserver.py"), "server", "8080", host.ip, host.ip6],
                    netns=host.name).start()
    cluster.api.create(SERVICES_PATH, cluster.service_object("outside", ipFamilyPolicy="RequireDualStack"))
    for family, ip in ((4, host.ip), (6, host.ip6)):
        cluster.api.create("/apis/discovery.k8s.io/v1/namespaces/default/endpointslices", {
            **cluster.endpoint_slice_object("outside", [], family=family),
            "endpoints": [{"addresses": [ip], "conditions": {"ready": True}}]})
    cluster.wait_address("outside")
    for ip in cluster.addresses("outside"):
        cluster.wait_response(ip, 80)
    return cluster.addresses("outside")


def start_bgp(cluster: Cluster, ips: list[str]) -> Router:
    router = new_router(cluster, "bird")
    router.configure()
    bgp.peer(cluster, router, dualStackAddressFamily=True)
    bgp.advertisement(cluster)
    for ip in ips:
        router.wait_next_hops(ip)
    return router


def longest_without_route(changes: list[RouteChange]) -> float:
    """Returns seconds. A router can delete an IPv6 route for a moment when it replaces it."""
    ends = [change.at for change in changes[1:]] + [time.perf_counter()]
    return max((end - change.at for change, end in zip(changes, ends, strict=False) if not change.next_hops), default=0)


def logs_around(cluster: Cluster, address: str, begin: float, seconds: float) -> list[str]:
    """Returns the running speakers' log lines around that time, except lines about other IPs."""
    at = time.time() - time.monotonic() + begin
    found = []
    for pod in cluster.program_pods("speaker"):
        for line in cluster.kubectl("logs", "-n", NAMESPACE, pod["metadata"]["name"], "--timestamps", check=False).splitlines():
            stamp, _, text = line.partition(" ")
            since = datetime.fromisoformat(re.sub(r"(\.\d{3})\d*", r"\1", stamp).replace("Z", "+00:00")).timestamp() - at
            if -15 < since < seconds + 1 and (f'"{address}"' in text or '"ip":' not in text):
                found.append((since, pod["spec"]["nodeName"], text))
    return [f"{since:.2f} s, {node}: {text}" for since, node, text in sorted(found)]


def timeline(churn: Churn, observed_since: float, lan: dict[str, Any], what: str, bound_ms: float) -> list[str]:
    """Lists the actions during, and in the 30 s before, the longest outage or split brain, in seconds from its start. Adds the speakers'
    logs if the bound was exceeded."""
    worst = max(lan.values(), key=lambda a: a[f"longest_{what}_ms"])
    at, seconds = observed_since + worst[f"longest_{what}_at_ms"] / 1000, worst[f"longest_{what}_ms"] / 1000
    done = [f"{name} from {started - at:.1f} to {ended - at:.1f} s" for name, started, ended in churn.history
            if ended > at - 30 and started < at + seconds]
    return [f"around the longest {what}, of {worst['address']}: {', '.join(done)}",
            *(logs_around(churn.cluster, worst["address"], at, seconds) if seconds * 1000 > bound_ms else [])]


def soak(cluster: Cluster, seed: int, disruptive_s: float, calm_s: float) -> SoakResult:
    """Runs a soak. Asserts the invariants; the caller checks the returned figures against its bounds."""
    prepare(cluster)
    result, churn = SoakResult(ips_before=addresses(cluster)), Churn(cluster, seed)
    stable_ips = [ip for ips in result.ips_before.values() for ip in ips.split(",")]
    outside_ips, ended = serve_from_outside(cluster), threading.Event()
    router = start_bgp(cluster, stable_ips)
    routes = router.watch_routes()
    observer = Observer(cluster, *stable_ips, ms=(disruptive_s + calm_s) * 1000 + 900000)
    pool = ThreadPoolExecutor(1)
    clients = pool.submit(lingering.watch_until, cluster, outside_ips, ended)
    started, since, calm_from = time.monotonic(), 0, 0.0

    def run_churn(seconds: float, disruptive: bool) -> None:
        until = time.monotonic() + seconds
        while time.monotonic() < until:
            churn.step(disruptive)
            assert_no_duplicate_ips(cluster)
    try:
        run_churn(disruptive_s, True)
        if churn.level == "debug":  # debug logs every reply, so the kubelet would soon rotate away the lines that explain an outage
            churn.upgrade()
        wait_rollout(cluster)
        churn.rng.seed(f"calm {seed}")  # makes the calm phase independent of how many actions the disruptive phase completed
        run_churn(WARM_S, False)
        result.early, since, calm_from, result.calm_count = (
            minimum_usage(cluster), cluster.audit.mark(), time.monotonic(), -len(churn.history))
        run_churn(calm_s - WARM_S, False)
        result.calm_count += len(churn.history)
        result.late, result.calm_s = minimum_usage(cluster), time.monotonic() - calm_from
        result.written = collections.Counter((e.verb, e.resource) for e in cluster.audit.writes(
            since, user=lambda u: u.startswith("metallb-"), resource=lambda r: r != "leases"))
    except BaseException:
        print(f"after {time.monotonic() - started:.0f} s: ... {[name for name, _, _ in churn.history[-30:]]}")
        raise
    finally:
        result.lan = observer.stop()
        routes.stop()
        ended.set()
        pool.shutdown()
    result.aftermath = clients.result()
    result.route_changes = sum(len(routes.of(ip)) for ip in stable_ips)
    result.unrouted_ms = max(longest_without_route(routes.of(ip)) for ip in stable_ips) * 1000
    result.timelines = (timeline(churn, started, result.lan, "silence", MEASURED.silent_ms)
                        + timeline(churn, started, result.lan, "double", MEASURED.double_ms))
    result.done, result.ips_after = collections.Counter(name for name, _, _ in churn.history), addresses(cluster)
    assert result.early.keys() == result.late.keys(), f"programs ended or moved in the calm part: {result.early} {result.late}"
    check_final_state(cluster)
    check_final_routes(cluster, router)
    return result


def check_final_routes(cluster: Cluster, router: Router) -> None:
    """Waits until the router has exactly the routes and next hops that the Services call for."""
    def matches() -> bool | NotYet:
        with_pod = {p["spec"]["nodeName"] for p in cluster.api.items(f"{CORE}/default/pods", labels="app=web") if is_ready(p)}
        nodes = {"Local": with_pod, "Cluster": {n.name for n in cluster.nodes}}
        wanted = {as_prefix(i["ip"]): nodes[s["spec"]["externalTrafficPolicy"]] for s in cluster.api.items(SERVICES_PATH)
                  for i in s["status"].get("loadBalancer", {}).get("ingress", [])}
        found = {prefix: set(next_hops) for prefix, next_hops in router.kernel_routes().items()}
        return found == wanted or NotYet(f"{found} instead of {wanted}")
    router.wait("the routes match the Services", matches, LIMIT_S)


def check_final_state(cluster: Cluster) -> None:
    """Waits until every Service has an IP and exactly one node replies for each IP."""
    for n in cluster.nodes:
        cluster.api.patch(n.path(), {"metadata": {"labels": {EXCLUDE: None}}})

    def all_have() -> bool | NotYet:
        return all(s["status"].get("loadBalancer", {}).get("ingress") for s in cluster.api.items(SERVICES_PATH)
                   if s["spec"]["type"] == "LoadBalancer") or NotYet(cluster.kubectl("get", "svc"))
    cluster.wait_for("every Service has its address", all_have, LIMIT_S, 0.5)
    every = [i["ip"] for s in cluster.api.items(SERVICES_PATH) for i in s["status"].get("loadBalancer", {}).get("ingress", [])]

    def one_each() -> bool | NotYet:
        found = Observer(cluster, *every, ms=500).stop(now=False)
        wrong = [t for t in found.values() if t["doubled"] or not t["answered"]]
        return not wrong or NotYet(wrong)
    cluster.wait_for("one node answers for each", one_each, LIMIT_S, 0.5)
