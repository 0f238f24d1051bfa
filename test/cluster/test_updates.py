# SPDX-License-Identifier: Apache-2.0
"""What is done to a cluster in use: updates, roll-backs, drains, pods that are evicted, a node that loses power. Whatever is done
on purpose costs nobody a packet; of what happens by itself the cluster recovers without a hand."""
from __future__ import annotations

import json
from collections.abc import Iterator

import pytest

from test.chart.chart import CHART
from test.cluster.cluster import CORE, Cluster
from test.cluster.test_install import KINDS
from test.cluster.traffic import Felt, traffic
from test.lab.election import winner
from test.lab.failover import EXCLUDE, answering, owner, wait_moved
from test.lab.lab import NAMESPACE, Node
from test.lab.process import Not
from test.lab.upstream_speakers import Ring

SILENT_MS = 10000  # wide, for busy machines: the figures are make bench's
DEAD_MS = 30000
DS = f"/apis/apps/v1/namespaces/{NAMESPACE}/daemonsets/metallb-speaker"


OURS = "lab/ours"  # on nodes where our speaker is to run
# Addresses go back to their nodes while the next ones are rolled, not a minute later; kubelets here look for news every 10 s.
RELEASE = ("--set-string", "speaker.nodeSelector.lab/ours=true", "--set", "speaker.extraArgs={--failback-delay=5,--ml-key-delay=25}")


@pytest.fixture(scope="module")
def used(whole: Cluster) -> Iterator[Cluster]:
    """A release with a Service in it; the tests of this file leave it working."""
    for n in whole.nodes:
        label(whole, n, "true")
    try:
        whole.install(*RELEASE)
        whole.configure(text=KINDS)
        whole.deploy("web", [8080], replicas=3)
        whole.apply(whole.service_object("web", ipFamilyPolicy="RequireDualStack", selector={"app": "web"}))
        whole.wait_address("web")
        yield whole
    finally:
        whole.clean()


@pytest.fixture
def ip(used: Cluster) -> str:
    address = next(ip for ip in used.addresses("web") if ":" not in ip)
    used.ask(address, 80)
    owner(used, address)
    return address


def label(cluster: Cluster, node: Node, value: str | None) -> None:
    cluster.api.patch(node.path(), {"metadata": {"labels": {OURS: value}}})


def rollout(cluster: Cluster) -> None:
    for name in ("daemonset/metallb-speaker", "deployment/metallb-controller"):
        cluster.kubectl("rollout", "status", name, "-n", NAMESPACE, "--timeout=120s", timeout=130)


def one_answers(cluster: Cluster, ip: str) -> Node:
    node = owner(cluster, ip)
    assert cluster.ask(ip, 80).startswith("web-")
    return node


def elected_answers(cluster: Cluster, ip: str) -> Node:
    """The node that is first in line has the address: others may have kept it for a while, since its speaker was new."""
    def first() -> bool | Not:
        said = cluster.box.run([str(cluster.build / "kubectl-metallb"), "who", ip], netns=cluster.cp.name, check=False,
                               env={"KUBECONFIG": str(cluster.kubeconfig)})
        return "announces; first in line" in said.stdout or Not(said.stdout + said.stderr)
    cluster.wait_for("the elected node announces", first, 90, 0.5)
    return one_answers(cluster, ip)


def nothing_was_lost(felt: Felt) -> None:
    assert felt.sent > 200 and felt.lost == 0 and felt.refused == 0 and felt.cut <= len(felt.owners), felt
    assert felt.silent_ms < SILENT_MS, felt


def test_a_rolling_update_of_the_speakers(used: Cluster, ip: str) -> None:
    before = {p["metadata"]["uid"] for p in used.program_pods("speaker")}
    with traffic(used, ip) as felt:
        used.kubectl("rollout", "restart", "daemonset/metallb-speaker", "-n", NAMESPACE)
        rollout(used)
    nothing_was_lost(felt)
    assert not before & {p["metadata"]["uid"] for p in used.program_pods("speaker")}
    one_answers(used, ip)


def test_helm_upgrade_and_rollback(used: Cluster, ip: str) -> None:
    """Of both programs at once, to other arguments and back."""
    with traffic(used, ip) as felt:
        used.helm("upgrade", "metallb", str(CHART), "-n", NAMESPACE, "--wait", *RELEASE, "--set",
                  "speaker.logLevel=debug,controller.logLevel=debug")
        assert "--log-level=debug" in json.dumps(used.api.get(DS))
        used.helm("rollback", "metallb", "-n", NAMESPACE, "--wait")
        assert "--log-level=debug" not in json.dumps(used.api.get(DS))
    nothing_was_lost(felt)
    one_answers(used, ip)


def test_one_upgrade_gives_a_pool_of_the_values_another_name(used: Cluster) -> None:
    """Helm makes the new one before it deletes the old one."""
    kept = "10.4.11.40"

    def upgrade(pools: list[str]) -> None:
        values = json.dumps([{"name": name, "addresses": ["10.4.11.32/28"], "autoAssign": False} for name in pools])
        used.helm("upgrade", "metallb", str(CHART), "-n", NAMESPACE, "--wait", *RELEASE, "--set-json", f"ipAddressPools={values}")

    def pool() -> str:
        return str(used.api.get(f"{CORE}/default/services/kept")["metadata"]["annotations"]["metallb.io/ip-allocated-from-pool"])
    upgrade(["old"])
    used.apply(used.service_object("kept", annotations={"metallb.io/loadBalancerIPs": kept}, selector={"app": "web"}))
    used.ask(kept, 80)
    with traffic(used, kept) as felt:
        upgrade(["new"])
        used.wait_for("the new pool has it", lambda: pool() == "new" or Not(pool()))
    nothing_was_lost(felt)
    assert used.addresses("kept") == [kept]
    used.delete_service("kept")
    upgrade([])


def test_kubectl_drain(used: Cluster, ip: str) -> None:
    """The speaker stays, since a DaemonSet's pods do; a drained node announces for as long as it can forward. The user's pods go
    last: they end at once, and what was under way to them is lost with them."""
    node = one_answers(used, ip)
    drain = ["drain", node.name, "--ignore-daemonsets", "--delete-emptydir-data", "--timeout=90s"]
    with traffic(used, ip) as felt:
        used.kubectl(*drain, "--pod-selector=app!=web", timeout=100)
        rollout(used)
    nothing_was_lost(felt)
    with traffic(used, ip) as felt:
        used.kubectl(*drain, timeout=100)
    assert felt.silent_ms < SILENT_MS and felt.owners, felt
    one_answers(used, ip)
    used.kubectl("uncordon", node.name)


def test_the_announcing_pod_is_deleted(used: Cluster, ip: str) -> None:
    node = one_answers(used, ip)
    (pod,) = [p for p in used.program_pods("speaker") if p["spec"]["nodeName"] == node.name]
    with traffic(used, ip) as felt:
        used.kubectl("delete", "pod", pod["metadata"]["name"], "-n", NAMESPACE)
        rollout(used)
    nothing_was_lost(felt)
    one_answers(used, ip)


def test_pods_are_evicted(used: Cluster, ip: str) -> None:
    """All of them at one moment, as by `kubectl drain` of a whole cluster or a priority that is higher."""
    with traffic(used, ip) as felt:
        for p in used.program_pods("controller") + used.program_pods("speaker"):
            name = p["metadata"]["name"]
            used.api.create(f"{CORE}/{NAMESPACE}/pods/{name}/eviction", {
                "apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name, "namespace": NAMESPACE}})
        used.wait_for("new pods are there", lambda: len(used.program_pods("speaker", ending=True)) == 3 and not any(
            "deletionTimestamp" in p["metadata"] for p in used.program_pods("speaker", ending=True)), 60, 0.2)
        rollout(used)
    assert felt.silent_ms < DEAD_MS, felt
    one_answers(used, ip)


def leader(cluster: Cluster) -> str:
    """The pod that holds the Lease."""
    lease = cluster.api.get(f"/apis/coordination.k8s.io/v1/namespaces/{NAMESPACE}/leases/metallb-controller")
    return lease["spec"]["holderIdentity"]


def test_two_controllers_and_their_budget(used: Cluster, ip: str) -> None:
    """Drained of the leader the other one leads; the last one is not evicted, and so a drain of its node does not end."""
    used.helm("upgrade", "metallb", str(CHART), "-n", NAMESPACE, "--wait", *RELEASE, "--set", "controller.replicas=2")
    where = {p["metadata"]["name"]: p["spec"]["nodeName"] for p in used.program_pods("controller")}
    assert len(set(where.values())) == 2, f"on two nodes: {where}"
    first = used.wait_for("one of them leads", lambda: leader(used) in where and leader(used), 60, 0.3)
    (other,) = where.keys() - {first}
    used.kubectl("cordon", *(n.name for n in used.nodes))
    drain = ["--ignore-daemonsets", "--pod-selector=app.kubernetes.io/component=controller"]
    used.kubectl("drain", where[first], *drain, "--timeout=60s", timeout=70)
    used.wait_for("the other one leads", lambda: leader(used) == other or Not(leader(used)), 60, 0.3)
    said = used.kubectl("drain", where[other], *drain, "--timeout=3s", check=False)
    assert "would violate the pod's disruption budget" in said, said
    used.apply(used.service_object("late", selector={"app": "web"}))
    used.wait_address("late", timeout=60)
    used.kubectl("uncordon", *(n.name for n in used.nodes))
    rollout(used)
    used.kubectl("drain", where[other], *drain, "--timeout=60s", timeout=70)
    used.kubectl("uncordon", where[other])
    used.helm("upgrade", "metallb", str(CHART), "-n", NAMESPACE, "--wait", *RELEASE)
    used.delete_service("late")
    one_answers(used, ip)


def test_a_speaker_of_metallbs_is_in_the_ring(used: Cluster, ip: str) -> None:
    """As when only some nodes were migrated: on one of them, the elected one, memberlist itself stands for a speaker of MetalLB's,
    and ours takes its place again."""
    node = next(n for n in used.nodes if n.name == winner([n.name for n in used.nodes], ip))
    ring = Ring(used, "metallb-memberlist", [ip])

    def speakers(count: int) -> None:
        def there() -> bool | Not:
            pods = used.program_pods("speaker", ending=True)
            ready = [p["spec"]["nodeName"] for p in pods if "deletionTimestamp" not in p["metadata"]
                     and all(s["ready"] for s in p["status"].get("containerStatuses", [{"ready": False}]))]
            return len(pods) == len(ready) == count or Not([p["metadata"]["name"] for p in pods])
        used.wait_for(f"{count} of our speakers run", there, 60, 0.2)

    with traffic(used, ip) as felt:
        label(used, node, None)
        speakers(2)
        one_answers(used, ip)
        theirs = ring.speaker(node, [n for n in used.nodes if n is not node])
        used.wait_for("it announces", lambda: answering(used, ip) == [node.mac] or Not(answering(used, ip)), 60)
        one_answers(used, ip)
        ring.end(theirs)
        label(used, node, "true")
        speakers(3)
        used.wait_for("ours announces", lambda: answering(used, ip) == [node.mac] or Not(answering(used, ip)), 90)
    assert felt.lost == felt.refused == 0 and felt.silent_ms < SILENT_MS and felt.double_ms < SILENT_MS, felt
    assert len(felt.owners) > 2, "it moved, twice there and twice back"
    elected_answers(used, ip)


def test_a_node_dies_and_comes_back(used: Cluster, ip: str) -> None:
    node = elected_answers(used, ip)
    machine = used.machines[node.name]
    with traffic(used, ip) as felt:
        node.unplug()
        machine.kill()
        used.wait_for("another node answers", lambda: len(m := answering(used, ip)) == 1 and m != [node.mac] or Not(m), 30)

        def given_up() -> bool | Not:
            state = {c["type"]: c["status"] for c in used.api.get(node.path())["status"]["conditions"]}
            return state["Ready"] != "True" or Not(state)
        used.wait_for("the cluster sees it, too", given_up, 60, 0.5)
        used.wait_for("the pods went elsewhere", lambda: all(
            p["spec"]["nodeName"] != node.name or "deletionTimestamp" in p["metadata"]
            for p in used.program_pods("controller")), 60, 0.5)
    assert felt.silent_ms < DEAD_MS and felt.double_ms < SILENT_MS, felt
    one_answers(used, ip)
    node.plug()
    used.power_on(machine)
    used.wait_nodes()
    rollout(used)
    used.wait_for("it announces again", lambda: answering(used, ip) == [node.mac] or Not(answering(used, ip)), 90)
    one_answers(used, ip)


def test_kube_proxy_is_late_to_hear_that_the_api_server_is_back(used: Cluster, ip: str) -> None:
    """A server that is stopped takes itself out of its Service, to which connections are refused from then on."""
    node = elected_answers(used, ip)
    proxies = [m.kube_proxy for m in used.machines.values() if m.kube_proxy]
    used.apiserver.stop()
    for p in proxies:
        p.pause()
    try:
        used.apiserver.start()
        used.wait_api()
        (service,) = used.api.get(f"{CORE}/default/services/kubernetes")["spec"]["clusterIPs"]
        for m in used.machines.values():
            assert m.run("curl", "-sk", "-m5", "-o", "/dev/null", "-w", "%{exitcode}", f"https://{service}/livez", check=False) == "7"
        used.api.patch(node.path(), {"metadata": {"labels": {EXCLUDE: ""}}})
        wait_moved(used, ip, node)
        for pod in used.program_pods("speaker"):
            used.wait_for("it says so", lambda pod=pod: "the server is asked directly" in (
                said := used.kubectl("logs", "-n", NAMESPACE, pod["metadata"]["name"], check=False)) or Not(said[-1000:]), 30, 0.5)
    finally:
        for p in proxies:
            p.resume()
        used.api.patch(node.path(), {"metadata": {"labels": {EXCLUDE: None}}})
    elected_answers(used, ip)


def test_the_key_of_the_ring_is_changed(used: Cluster, ip: str) -> None:
    """In the Secret alone, as docs/operate.md says: nobody restarts, no address moves, and who comes later is in the ring, too."""
    elected_answers(used, ip)

    def running() -> dict[str, tuple[str, int]]:
        return {p["metadata"]["name"]: (p["metadata"]["uid"], p["status"]["containerStatuses"][0]["restartCount"])
                for p in used.program_pods("speaker")}

    def in_the_ring() -> bool | Not:
        found = [m.run("curl", "-sk", "-H", f"Authorization: Bearer {used.tokens['admin']}", "https://127.0.0.1:9120/metrics", check=False)
                 for m in used.machines.values()]
        lines = [line for page in found for line in page.split("\n") if line.startswith('metallb_memberlist_members{state="alive"}')]
        return [line.split()[-1] for line in lines] == ["3"] * 3 or Not(lines)

    before = running()
    with traffic(used, ip) as felt:
        used.kubectl("patch", "secret", "metallb-memberlist", "-n", NAMESPACE, "-p", '{"stringData": {"secretkey": "another one"}}')
        for name in before:
            used.wait_for(f"{name} sends under the new key", lambda name=name: "the new key sends" in (
                said := used.kubectl("logs", "-n", NAMESPACE, name, "--tail=-1")) or Not(said[-1000:]), 180, 1)
        used.wait_for("all are in the ring", in_the_ring, 30, 0.5)
    nothing_was_lost(felt)
    assert len(set(felt.owners)) == 1 and running() == before, felt
    used.kubectl("delete", "pod", next(iter(before)), "-n", NAMESPACE)
    rollout(used)
    used.wait_for("the one that knows only the new key is in the ring", in_the_ring, 60, 0.5)
