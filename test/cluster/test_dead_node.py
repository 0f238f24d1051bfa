# SPDX-License-Identifier: Apache-2.0
"""Tests --mark-dead-pods: the Pods of a dead node leave their Services within two seconds, and those of a live node never do.

This cluster marks a node as not Ready after 8 to 10 s, so each test looks at the time before that. $DEAD_ROUNDS and $DEAD_FAULTS shorten
the two long tests."""

import contextlib
import json
import os
import time
from collections.abc import Iterator

import pytest

from test.cluster import dead_node
from test.cluster.churn import wait_rollout
from test.cluster.cluster import CORE, DEFAULT_TOLERATIONS, Cluster
from test.cluster.dead_node import REPORT, STATES, ready_condition, wait_healthy, watched
from test.cluster.node import PAUSE
from test.lab.audit import Entry
from test.lab.lab import NAMESPACE, Node
from test.lab.process import NotYet

ROUNDS = int(os.environ.get("DEAD_ROUNDS", "10"))
FAULTS = int(os.environ.get("DEAD_FAULTS", "100"))
SILENT_S = 1.5  # longer than the speakers and the controller need to mark a Pod
SLICES = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices"


@pytest.fixture(scope="module")
def ip(shared_cluster: Cluster) -> Iterator[str]:
    try:
        yield dead_node.install(shared_cluster, mark=True)
    finally:
        shared_cluster.api.delete("/apis/apps/v1/namespaces/default/daemonsets/everywhere")
        shared_cluster.clean()


@pytest.fixture
def live(shared_cluster: Cluster, ip: str) -> Cluster:
    """A healthy cluster with a new controller, and without the events of earlier tests."""
    dead_node.replace_controller(shared_cluster, ip)
    wait_healthy(shared_cluster, ip)
    shared_cluster.api.delete(f"{CORE}/default/events")
    shared_cluster.audit_start = shared_cluster.audit.mark()
    return shared_cluster


@pytest.fixture
def node(live: Cluster) -> Node:
    """A node that does not run the controller."""
    return next(n for n in live.nodes if n.name != dead_node.controller_node(live))


def marks(cluster: Cluster) -> list[Entry]:
    return cluster.audit.writes(cluster.audit_start, user="metallb-controller", resource=lambda r: r.startswith("pods"))


def messages(cluster: Cluster, reason: str) -> list[str]:
    events = cluster.api.items(f"{CORE}/default/events", fields=f"reason={reason}")
    return [f"{e['involvedObject']['name']}: {e['message']}" for e in events]


def wait_event(cluster: Cluster, reason: str, name: str, text: str) -> None:
    cluster.wait_for(f"the event {reason} on {name}", lambda: any(
        m.startswith(name) and text in m for m in messages(cluster, reason)) or NotYet(
            messages(cluster, "NodeSilent") + messages(cluster, "PodsNotMarked")), 30, 0.2)


def wait_reported(cluster: Cluster, node: Node) -> None:
    cluster.wait_for(f"two speakers report {node.name}", lambda: sum(
        w.get(node.name, False) for w in watched(cluster).values()) == 2 or NotYet(watched(cluster)), 20)


def send_signal(cluster: Cluster, node: str, program: str, name: str) -> None:
    """Signals the program's process in the PID namespace of a node."""
    assert cluster.machines[node].run("sh", "-c", f'for d in /proc/[0-9]*; do [ "$(readlink $d/exe)" != /{program} ] || '
                                                  f"{{ kill -{name} ${{d#/proc/}} && echo sent; }}; done")


@contextlib.contextmanager
def paused(cluster: Cluster, node: str, program: str) -> Iterator[None]:
    send_signal(cluster, node, program, "STOP")
    try:
        yield
    finally:
        send_signal(cluster, node, program, "CONT")


@contextlib.contextmanager
def firewall(node: Node, ports: str) -> Iterator[None]:
    """Drops the node's incoming TCP and UDP packets for these ports."""
    node.exec("nft", "add table inet closed; add chain inet closed in { type filter hook input priority 0; }; "
                     f"add rule inet closed in meta l4proto {{ tcp, udp }} th dport {{ {ports} }} drop")
    try:
        yield
    finally:
        node.exec("nft", "delete table inet closed")


@contextlib.contextmanager
def unplugged(node: Node) -> Iterator[None]:
    node.unplug()
    try:
        yield
    finally:
        node.plug()


def test_new_connections_work_from_the_third_second_after_a_power_loss(live: Cluster, ip: str) -> None:
    results = []
    for n in range(ROUNDS):
        results.append(dead_node.lose_power(live, ip, 7, prefer_owner=n % 2 == 0))
        print(f"{results[-1]}, load {os.getloadavg()[0]:.1f}")
        dead_node.replace_controller(live, ip)
        wait_healthy(live, ip)
    assert all(r.reason == "NodeSilent" and r.percent < 1 for r in results), results
    assert {r.was_owner for r in results} == {True, False}, results


def test_a_cable_cut_marks_only_spare_pods_and_only_once(live: Cluster, node: Node, ip: str) -> None:
    """The Pod `primary` serves the LoadBalancer Service, and is the only endpoint of another Service. The Pod `renamed` stands for a Pod
    that has replaced another one of the same name, which an EndpointSlice still lists."""
    for name, labels in (("primary", {"app": "primary", "tier": "db"}), ("renamed", {"app": "renamed"})):
        live.api.create(f"{CORE}/default/pods", {"metadata": {"name": name, "labels": labels}, "spec": {
            "nodeName": node.name, "tolerations": DEFAULT_TOLERATIONS, "terminationGracePeriodSeconds": 1,
            "containers": [{"name": "pod", "image": PAUSE, "args": ["8080"]}]}})
    live.apply(live.service_object("primary", type="ClusterIP", selector={"app": "primary"}))
    live.apply(live.service_object("db", selector={"tier": "db"}))
    live.api.create(SLICES, {"metadata": {"name": "db-extra", "labels": {"kubernetes.io/service-name": "db"}}, "addressType": "IPv4",
                             "endpoints": [{"addresses": [live.client.host.ip]}, {
                                 "addresses": [node.host.pod_ip(250)], "nodeName": node.name,
                                 "targetRef": {"kind": "Pod", "namespace": "default", "name": "renamed", "uid": "earlier"}}]})
    try:
        live.kubectl("wait", "--for=condition=Ready", "pod/primary", "pod/renamed", "--timeout=60s", timeout=70)
        live.wait_response(live.wait_address("db"), 80)
        with unplugged(node):
            wait_event(live, "NodeSilent", node.name, "marked as not ready: 1 of 3. Pods left as the last ready endpoints of a Service: 1")
            assert [ready_condition(live, node, app)["status"] for app in ("everywhere", "primary", "renamed")] == ["False", "True", "True"]
        wait_event(live, "NodeSilent", "everywhere-", f"node {node.name} does not answer")
        assert sorted((e.name.split("-")[0], e.code == 200) for e in marks(live)) == [("everywhere", True), ("renamed", False)]
        wait_healthy(live, ip)  # the kubelet restores the Pod
        with unplugged(node):
            wait_event(live, "PodsNotMarked", node.name, "less than five minutes ago")
        assert len(marks(live)) == 2
    finally:
        live.api.delete(f"{SLICES}/db-extra")
        for path in ("services/db", "services/primary", "pods/primary", "pods/renamed"):
            live.api.delete(f"{CORE}/default/{path}")


def test_a_restarted_controller_acts_on_earlier_reports(live: Cluster, node: Node) -> None:
    host = dead_node.controller_node(live)
    send_signal(live, host, "controller", "STOP")
    with unplugged(node):
        wait_reported(live, node)
        send_signal(live, host, "controller", "KILL")
        wait_event(live, "NodeSilent", node.name, "marked as not ready: 1 of 1")


def test_no_mark_if_the_node_has_renewed_its_lease(live: Cluster, node: Node) -> None:
    lease = f"/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/{node.name}"
    with contextlib.ExitStack() as stack:
        with paused(live, dead_node.controller_node(live), "controller"):
            stack.enter_context(firewall(node, "9, 7946, 10250"))
            wait_reported(live, node)
            before = live.api.get(lease)["spec"]["renewTime"]
            live.wait_for("the kubelet renews its Lease", lambda: live.api.get(lease)["spec"]["renewTime"] != before)
        wait_event(live, "PodsNotMarked", node.name, "has renewed its Lease")
    assert not marks(live)


def test_no_mark_on_false_reports(live: Cluster, node: Node) -> None:
    """The speakers are paused, because they would correct their reports."""
    with contextlib.ExitStack() as stack:
        for other in (n.name for n in live.nodes if n is not node):
            stack.enter_context(paused(live, other, "speaker"))
            live.api.patch(f"{STATES}/speaker-{other}", {"metadata": {"annotations": {
                REPORT: json.dumps({"v": 2, "watched": [{"n": node.name, "silent": True}]})}}})
        wait_event(live, "PodsNotMarked", node.name, "the node answers the controller")
    assert not marks(live)


@pytest.mark.parametrize("ports", ["7946", "9, 7946"])
def test_no_mark_with_the_memberlist_port_closed(live: Cluster, node: Node, ports: str) -> None:
    with contextlib.ExitStack() as stack:
        for n in live.nodes:
            stack.enter_context(firewall(n, ports))
        time.sleep(15)  # memberlist declares the other members dead
        with paused(live, node.name, "speaker"):
            time.sleep(SILENT_S)
        assert [list(w.values()) for w in watched(live).values()] == [[False, False]] * 3
    assert not marks(live) and not messages(live, "PodsNotMarked")


def test_no_mark_when_speakers_are_killed_paused_and_rolled_out(live: Cluster, ip: str) -> None:
    for n in range(FAULTS):
        name = live.nodes[n % len(live.nodes)].name
        if n % 10 == 9:
            live.kubectl("rollout", "restart", "daemonset/metallb-speaker", "-n", NAMESPACE)
            wait_rollout(live)
        elif n % 2 == 0:
            with paused(live, name, "speaker"):
                time.sleep(SILENT_S)
        else:
            (pod,) = (p["metadata"]["name"] for p in live.program_pods("speaker") if p["spec"]["nodeName"] == name)
            send_signal(live, name, "speaker", "KILL")
            live.api.delete(f"{CORE}/{NAMESPACE}/pods/{pod}")  # a new Pod avoids the kubelet's restart backoff
            time.sleep(SILENT_S)
        wait_healthy(live, ip)
    assert not marks(live) and not messages(live, "PodsNotMarked")
