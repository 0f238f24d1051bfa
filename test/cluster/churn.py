# SPDX-License-Identifier: Apache-2.0
"""A cluster that never rests, from one seed: Services come and go, pods are scaled and killed, nodes are excluded, cut off and
switched off, the API server dies, the programs are killed, rolled and upgraded. For the soak of the tests and of the bench.

It has a rough part, in which programs end too, and a calm one, over which their memory and descriptors are compared."""
from __future__ import annotations

import collections
import json
import random
import re
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, fields
from datetime import datetime
from typing import Any

from test.chart.chart import CHART
from test.cluster.cluster import CORE, PATIENT, Cluster
from test.cluster.test_install import KINDS, status_of
from test.lab.api import ApiError
from test.lab.failover import EXCLUDE, Observer
from test.lab.lab import NAMESPACE
from test.lab.process import Not

STEADY = {"steady0": {}, "steady1": {}, "steady2": {"ipFamilyPolicy": "RequireDualStack"},
          "steady3": {"ipFamilyPolicy": "RequireDualStack"}}
ONE = f"{CORE}/default/services"
PAUSE_S = 0.5
CUT_S = 3.0
# No node may be given up. A stopped API server takes 15 s to end, and whoever watches it waits up to a minute before they ask a
# new one (client-go's reflectors; restarts in a row make it so): to kube-controller-manager all nodes are silent so long. It
# would call every pod unready, and addresses without a ready endpoint are silent by right.
GRACE_S = 300
LIMIT_S = 240  # for what Kubernetes does after it
READY = "http://127.0.0.1:17472/readyz"  # of a speaker, on its node
PATIENCE = ["--set-json", f"controller.tolerations={json.dumps(PATIENT)}"]  # no program may end because a machine is slow
WARM_S = 20  # after the rough part, before memory is measured


@dataclass(frozen=True)
class Bounds:
    """What a soak must keep to. Beside these: no address is ever in two Services, and none that is in use ever changes."""

    silent_ms: float  # the longest time in which nobody answers for an address
    double_ms: float  # ... in which two nodes do
    memory: float  # percent of what a program had when the calm part began by which its own memory may have grown at the end
    descriptors: int  # more than then
    writes: float  # to the API server, for each thing that is done


MEASURED = Bounds(silent_ms=1000, double_ms=1000, memory=5, descriptors=2, writes=8)  # by make bench
TESTED = Bounds(silent_ms=10000, double_ms=5000, memory=10, descriptors=4, writes=8)  # wide, for busy machines and minutes


def is_ready(pod: dict[str, Any]) -> bool:
    return any(c["type"] == "Ready" and c["status"] == "True" for c in pod["status"].get("conditions", []))


def settled(cluster: Cluster) -> None:
    for name in ("daemonset/metallb-speaker", "deployment/metallb-controller"):
        cluster.kubectl("rollout", "status", name, "-n", NAMESPACE, f"--timeout={LIMIT_S}s", timeout=LIMIT_S + 10)


class Churn:
    """step() does one thing. What is chosen depends on the seed alone, and on nothing that is found."""

    def __init__(self, cluster: Cluster, seed: int) -> None:
        self.cluster, self.rng = cluster, random.Random(seed)
        self.done: list[tuple[str, float, float]] = []  # begun and ended when
        self.level = "info"
        self.calm: dict[Callable[[], None], int] = {
            self.create: 12, self.delete: 9, self.change: 8, self.scale: 4, self.kill_pod: 4, self.exclude: 4, self.cut_off: 1,
            self.restart_api: 1}
        self.rough: dict[Callable[[], None], int] = {
            **self.calm, self.kill_program: 3, self.roll: 2, self.upgrade: 1, self.power_cycle: 1}

    def step(self, rough: bool) -> None:
        of = self.rough if rough else self.calm
        (what,) = self.rng.choices(list(of), list(of.values()))
        begun = time.monotonic()
        try:
            what()
        except ApiError as e:  # of somebody who takes what is not there, or is there already
            if e.status not in (404, 409, 422):
                raise
        self.done.append((what.__name__, begun, time.monotonic()))
        time.sleep(self.rng.uniform(0, PAUSE_S))

    def pick(self, some: Sequence[Any]) -> Any:
        return some[int(self.rng.random() * len(some))]

    # ---- users ----

    def create(self) -> None:
        name = f"churn{self.pick(range(16))}"
        policy = self.pick([{}, {"ipFamilyPolicy": "RequireDualStack"}, {"externalTrafficPolicy": "Local"}])
        self.cluster.api.create(ONE, self.cluster.service_object(name, selector={"app": "web"}, **policy))

    def delete(self) -> None:
        self.cluster.api.delete(f"{ONE}/churn{self.pick(range(16))}")

    def change(self) -> None:
        name, policy = f"churn{self.pick(range(16))}", self.pick(["Local", "Cluster"])
        self.cluster.api.patch(f"{ONE}/{name}", {"spec": {"externalTrafficPolicy": policy}})

    def scale(self) -> None:
        self.cluster.api.patch("/apis/apps/v1/namespaces/default/deployments/web", {"spec": {"replicas": self.pick([3, 4, 5])}})

    def kill_pod(self) -> None:
        """Two are left: a Service of which nobody is ready is silent by right."""
        pods = self.cluster.api.items(f"{CORE}/default/pods", labels="app=web")
        ready = [p for p in pods if "deletionTimestamp" not in p["metadata"] and is_ready(p)]
        one = self.pick(sorted(p["metadata"]["name"] for p in pods))
        if len(ready) > 2:
            self.cluster.api.delete(f"{CORE}/default/pods/{one}")

    # ---- machines ----

    def exclude(self) -> None:
        """Marks a node, or takes back all that was."""
        node, mark = self.pick(self.cluster.nodes), self.pick(["", None])
        for n in self.cluster.nodes:
            self.cluster.api.patch(n.path(), {"metadata": {"labels": {EXCLUDE: mark if n is node else None}}})

    def cut_off(self) -> None:
        """The link of a node is down for a moment."""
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
            said := machine.run("curl", "-s", "-o", "/dev/null", "-w", "%{http_code}", READY, check=False)) == "200" or Not(said),
                              LIMIT_S, 0.5)

    def restart_api(self) -> None:
        (self.cluster.apiserver.stop if self.pick([True, False]) else self.cluster.apiserver.kill)()
        self.cluster.apiserver.start()
        self.cluster.wait_api()

    # ---- operators ----

    def kill_program(self) -> None:
        """Another one is ready before the next thing is done: kube-controller-manager may be late to hear of it, and until then
        `kubectl rollout status` is content. Where all speakers end one after another, nobody is left to answer."""
        component, at = self.pick(["controller", "speaker"]), self.rng.random()
        pods = sorted(p["metadata"]["name"] for p in self.cluster.program_pods(component))
        ended = pods[int(at * len(pods))]
        self.cluster.api.delete(f"{CORE}/{NAMESPACE}/pods/{ended}")

        def replaced() -> bool | Not:
            ready = [p["metadata"]["name"] for p in self.cluster.program_pods(component) if is_ready(p)]
            return len(set(ready) - {ended}) >= len(pods) or Not(ready)
        self.cluster.wait_for(f"{ended} has been replaced", replaced, LIMIT_S, 0.2)

    def roll(self) -> None:
        self.cluster.kubectl("rollout", "restart", "daemonset/metallb-speaker", "-n", NAMESPACE)
        settled(self.cluster)

    def upgrade(self) -> None:
        self.level = "debug" if self.level == "info" else "info"
        self.cluster.helm("upgrade", "metallb", str(CHART), "-n", NAMESPACE, "--wait", "--set",
                          f"speaker.logLevel={self.level},controller.logLevel={self.level}", *PATIENCE)
        settled(self.cluster)


@dataclass(frozen=True)
class Used:
    """By one program: KiB in memory, of that its own (what can be read again from its file comes and goes: common/trim.h), and
    descriptors."""

    resident: int
    own: int
    descriptors: int


@dataclass
class Soaked:
    """What came of it. Times in ms; of each pod of the programs what it used, at two times of the calm part."""

    done: collections.Counter[str] = field(default_factory=collections.Counter)
    calm: int = 0  # things done in the calm part
    begun: dict[str, str] = field(default_factory=dict)  # addresses of the steady Services, then and now
    ended: dict[str, str] = field(default_factory=dict)
    lan: dict[str, Any] = field(default_factory=dict)
    early: dict[str, Used] = field(default_factory=dict)
    late: dict[str, Used] = field(default_factory=dict)
    written: collections.Counter[tuple[str, str]] = field(default_factory=collections.Counter)  # calm part, by verb and resource
    calm_s: float = 0
    stories: list[str] = field(default_factory=list)  # see story()

    def worst(self, what: str) -> float:
        return max(a[what] for a in self.lan.values())

    def __str__(self) -> str:
        return "\n".join([f"done: {dict(self.done)}", *(
            f"{ip}: silent for {a['longest_silence_ms']:.0f} ms, two for {a['longest_double_ms']:.0f} ms" for ip, a in self.lan.items()),
            *self.stories,
            *(f"{pod}: {self.early.get(pod)} -> {now}" for pod, now in self.late.items()),
            f"{sum(self.written.values())} writes for {self.calm} things done in {self.calm_s:.0f} s: {dict(self.written)}"])

    def growth(self) -> float:
        """Of the one whose own memory grew most, in percent of all that it had; below zero: it became less."""
        return max((now.own - self.early[pod].own) / self.early[pod].resident * 100 for pod, now in self.late.items())


def used(cluster: Cluster) -> dict[str, Used]:
    found = {}
    for component in ("controller", "speaker"):
        for pod in cluster.program_pods(component):
            status = status_of(cluster, pod, component)
            found[pod["metadata"]["name"]] = Used(*(int(status[k].split()[0]) for k in ("VmRSS", "RssAnon", "descriptors")))
    return found


def used_at_least(cluster: Cluster) -> dict[str, Used]:
    """The least of some looks: connections that were made just now come and go, and what leaks stays."""
    looks = [used(cluster)]
    for _ in range(4):
        time.sleep(3)
        looks.append(used(cluster))
    return {pod: Used(*(min(getattr(look[pod], f.name) for look in looks) for f in fields(Used)))
            for pod in looks[0] if all(pod in look for look in looks)}


def no_address_belongs_to_two(cluster: Cluster) -> None:
    owners = collections.Counter(i["ip"] for s in cluster.api.items(ONE)
                                 for i in s["status"].get("loadBalancer", {}).get("ingress", []))
    assert all(n == 1 for n in owners.values()), owners


def addresses(cluster: Cluster) -> dict[str, str]:
    return {name: ",".join(cluster.addresses(name)) for name in STEADY}


def steady(cluster: Cluster, name: str, more: dict[str, Any]) -> None:
    """A Service whose endpoints are ready whatever becomes of the pods: its addresses are never silent by right."""
    made = cluster.api.create(ONE, cluster.service_object(name, **more))
    pods = cluster.api.items(f"{CORE}/default/pods", labels="app=web")
    for n in [int(f[-1]) for f in made["spec"]["ipFamilies"]]:
        ips = [i["ip"] for p in pods for i in p["status"]["podIPs"] if (":" in i["ip"]) == (n == 6)]
        cluster.api.create("/apis/discovery.k8s.io/v1/namespaces/default/endpointslices", {
            **cluster.slice_object(name, [], family=n),
            "endpoints": [{"addresses": [ip], "conditions": {"ready": True}} for ip in ips]})


def prepare(cluster: Cluster) -> None:
    cluster.install(*PATIENCE)
    cluster.configure(text=KINDS.replace("10.4.11.0/28", "10.4.11.0/24").replace(
        "fd00:10:4::b:0-fd00:10:4::b:f", "fd00:10:4::b:0/120"))
    cluster.deploy("web", [8080], replicas=3, tolerations=PATIENT)
    for name, more in STEADY.items():
        steady(cluster, name, more)
    for name in STEADY:
        cluster.wait_address(name)
        for ip in cluster.addresses(name):
            cluster.ask(ip, 80)


def logged(cluster: Cluster, address: str, begin: float, seconds: float) -> list[str]:
    """What the speakers that still run said around that time, but not of other addresses."""
    at = time.time() - time.monotonic() + begin
    found = []
    for pod in cluster.program_pods("speaker"):
        for line in cluster.kubectl("logs", "-n", NAMESPACE, pod["metadata"]["name"], "--timestamps", check=False).splitlines():
            stamp, _, text = line.partition(" ")
            since = datetime.fromisoformat(re.sub(r"(\.\d{3})\d*", r"\1", stamp).replace("Z", "+00:00")).timestamp() - at
            if -15 < since < seconds + 1 and (f'"{address}"' in text or '"ip":' not in text):
                found.append((since, pod["spec"]["nodeName"], text))
    return [f"{since:.2f} s, {node}: {text}" for since, node, text in sorted(found)]


def story(churn: Churn, watched_since: float, lan: dict[str, Any], what: str, bound_ms: float) -> list[str]:
    """Of the longest silence, or the longest double: what was done half a minute before and during it, in seconds from its begin.
    Past the bound, what was logged too."""
    of = max(lan.values(), key=lambda a: a[f"longest_{what}_ms"])
    at, seconds = watched_since + of[f"longest_{what}_at_ms"] / 1000, of[f"longest_{what}_ms"] / 1000
    done = [f"{name} from {begun - at:.1f} to {ended - at:.1f} s" for name, begun, ended in churn.done
            if ended > at - 30 and begun < at + seconds]
    return [f"around the longest {what}, of {of['address']}: {', '.join(done)}",
            *(logged(churn.cluster, of["address"], at, seconds) if seconds * 1000 > bound_ms else [])]


def soak(cluster: Cluster, seed: int, rough_s: float, calm_s: float) -> Soaked:
    """Everything that must hold at each moment is asserted here; figures are the caller's to judge."""
    prepare(cluster)
    said, churn = Soaked(begun=addresses(cluster)), Churn(cluster, seed)
    watch = Observer(cluster, *(ip for ips in said.begun.values() for ip in ips.split(",")), ms=(rough_s + calm_s) * 1000 + 900000)
    begun, since, calm_from = time.monotonic(), 0, 0.0

    def go_on(seconds: float, rough: bool) -> None:
        until = time.monotonic() + seconds
        while time.monotonic() < until:
            churn.step(rough)
            no_address_belongs_to_two(cluster)
    try:
        go_on(rough_s, True)
        if churn.level == "debug":  # a line for each answer: the kubelet would soon have dropped those that explain a silence
            churn.upgrade()
        settled(cluster)
        churn.rng.seed(f"calm {seed}")  # the same, however much a machine got done in the rough part
        go_on(WARM_S, False)
        said.early, since, calm_from, said.calm = used_at_least(cluster), cluster.audit.mark(), time.monotonic(), -len(churn.done)
        go_on(calm_s - WARM_S, False)
        said.calm += len(churn.done)
        said.late, said.calm_s = used_at_least(cluster), time.monotonic() - calm_from
        said.written = collections.Counter((e.verb, e.resource) for e in cluster.audit.writes(
            since, user=lambda u: u.startswith("metallb-"), resource=lambda r: r != "leases"))
    except BaseException:
        print(f"after {time.monotonic() - begun:.0f} s: ... {[name for name, _, _ in churn.done[-30:]]}")
        raise
    finally:
        said.lan = watch.end()
    said.stories = (story(churn, begun, said.lan, "silence", MEASURED.silent_ms)
                    + story(churn, begun, said.lan, "double", MEASURED.double_ms))
    said.done, said.ended = collections.Counter(name for name, _, _ in churn.done), addresses(cluster)
    assert said.early.keys() == said.late.keys(), f"programs ended or moved in the calm part: {said.early} {said.late}"
    at_rest(cluster)
    return said


def at_rest(cluster: Cluster) -> None:
    """Every Service has an address, and of each address one node answers."""
    for n in cluster.nodes:
        cluster.api.patch(n.path(), {"metadata": {"labels": {EXCLUDE: None}}})

    def all_have() -> bool | Not:
        return all(s["status"].get("loadBalancer", {}).get("ingress") for s in cluster.api.items(ONE)
                   if s["spec"]["type"] == "LoadBalancer") or Not(cluster.kubectl("get", "svc"))
    cluster.wait_for("every Service has its address", all_have, LIMIT_S, 0.5)
    every = [i["ip"] for s in cluster.api.items(ONE) for i in s["status"].get("loadBalancer", {}).get("ingress", [])]

    def one_each() -> bool | Not:
        found = Observer(cluster, *every, ms=500).end(now=False)
        wrong = [t for t in found.values() if t["doubled"] or not t["answered"]]
        return not wrong or Not(wrong)
    cluster.wait_for("one node answers for each", one_each, LIMIT_S, 0.5)
