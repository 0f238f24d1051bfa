# SPDX-License-Identifier: Apache-2.0
"""Tests updates, rollbacks, drains, evictions and power loss on a cluster that carries traffic. Planned operations must lose no packet, and
the cluster must recover from failures without intervention."""

import json
from collections.abc import Iterator

import pytest

from test.chart.chart import CHART
from test.cluster.cluster import CORE, Cluster
from test.cluster.reader import Reader
from test.cluster.test_install import POOL_YAML
from test.cluster.traffic import TrafficImpact, traffic
from test.lab.election import winner
from test.lab.failover import EXCLUDE, owner, responders, wait_moved
from test.lab.lab import NAMESPACE, Node
from test.lab.process import NotYet
from test.lab.upstream_speakers import UpstreamSpeakers

SILENT_MS = 10000  # generous, for busy machines; `make bench` measures the real figures
DEAD_MS = 30000
DS = f"/apis/apps/v1/namespaces/{NAMESPACE}/daemonsets/metallb-speaker"


SPEAKER_LABEL = "lab/ours"  # selects the nodes that run a metallb-c speaker
# The short failback delay and restart grace period shorten the waits for an IP to move. The key delay allows for these kubelets syncing
# volumes every 10 s.
RELEASE_ARGS = ("--set-string", "speaker.nodeSelector.lab/ours=true",
                "--set", "speaker.extraArgs={--failback-delay=5,--restart-grace=20,--ml-key-delay=25}")


@pytest.fixture(scope="module")
def live(shared_cluster: Cluster) -> Iterator[Cluster]:
    """A cluster with a release and a Service. Each test in this file must leave both working."""
    for n in shared_cluster.nodes:
        label(shared_cluster, n, "true")
    try:
        shared_cluster.install(*RELEASE_ARGS)
        shared_cluster.configure(text=POOL_YAML)
        shared_cluster.deploy("web", [8080], replicas=3)
        shared_cluster.apply(shared_cluster.service_object("web", ipFamilyPolicy="RequireDualStack", selector={"app": "web"}))
        shared_cluster.wait_address("web")
        yield shared_cluster
    finally:
        shared_cluster.clean()


@pytest.fixture
def ip(live: Cluster) -> str:
    address = next(ip for ip in live.addresses("web") if ":" not in ip)
    live.wait_response(address, 80)
    owner(live, address)
    return address


def label(cluster: Cluster, node: Node, value: str | None) -> None:
    cluster.api.patch(node.path(), {"metadata": {"labels": {SPEAKER_LABEL: value}}})


def rollout(cluster: Cluster) -> None:
    for name in ("daemonset/metallb-speaker", "deployment/metallb-controller"):
        cluster.kubectl("rollout", "status", name, "-n", NAMESPACE, "--timeout=120s", timeout=130)


def assert_one_owner(cluster: Cluster, ip: str) -> Node:
    node = owner(cluster, ip)
    assert cluster.wait_response(ip, 80).startswith("web-")
    return node


def wait_elected_owner(cluster: Cluster, ip: str) -> Node:
    """Waits until the elected node announces the IP. Another node may keep the IP during the failback delay of a new speaker."""
    def first() -> bool | NotYet:
        output = cluster.sandbox.run([str(cluster.build / "kubectl-metallb"), "who", ip], netns=cluster.cp.name, check=False,
                                     env={"KUBECONFIG": str(cluster.kubeconfig)})
        return "active; first choice" in output.stdout or NotYet(output.stdout + output.stderr)
    cluster.wait_for("the elected node announces", first, 90, 0.5)
    return assert_one_owner(cluster, ip)


def assert_no_loss(impact: TrafficImpact) -> None:
    assert impact.sent > 200 and impact.lost == 0 and impact.refused == 0 and impact.cut <= len(impact.owners), impact
    assert impact.silent_ms < SILENT_MS, impact


def assert_undisturbed(impact: TrafficImpact) -> None:
    """Asserts that the IP stayed on its node, so that all connections survived."""
    assert_no_loss(impact)
    assert impact.moves == impact.broken == impact.cut == 0 and len(set(impact.owners)) == 1, impact


def test_rolling_update_of_speakers_loses_no_packet(live: Cluster, ip: str) -> None:
    before = {p["metadata"]["uid"] for p in live.program_pods("speaker")}
    with traffic(live, ip) as impact:
        live.kubectl("rollout", "restart", "daemonset/metallb-speaker", "-n", NAMESPACE)
        rollout(live)
    assert_undisturbed(impact)
    assert not before & {p["metadata"]["uid"] for p in live.program_pods("speaker")}
    assert_one_owner(live, ip)


def test_helm_upgrade_and_rollback_lose_no_packet(live: Cluster, ip: str) -> None:
    """Changes the arguments of both programs in one upgrade, then rolls back."""
    with traffic(live, ip) as impact:
        live.helm("upgrade", "metallb", str(CHART), "-n", NAMESPACE, "--wait", *RELEASE_ARGS, "--set",
                  "speaker.logLevel=debug,controller.logLevel=debug")
        assert "--log-level=debug" in json.dumps(live.api.get(DS))
        live.helm("rollback", "metallb", "-n", NAMESPACE, "--wait")
        assert "--log-level=debug" not in json.dumps(live.api.get(DS))
    assert_undisturbed(impact)
    assert_one_owner(live, ip)


def test_max_unavailable_can_be_raised_for_one_upgrade(live: Cluster, ip: str) -> None:
    """docs/migrate-by-hand.md replaces all speakers at once like this, and then restores the default without restarting a Pod."""
    def upgrade(*args: str) -> tuple[str | int, set[str]]:
        live.helm("upgrade", "metallb", str(CHART), "-n", NAMESPACE, *RELEASE_ARGS, *args)
        rollout(live)
        return (live.api.get(DS)["spec"]["updateStrategy"]["rollingUpdate"]["maxUnavailable"],
                {p["metadata"]["uid"] for p in live.program_pods("speaker")})
    raised, pods = upgrade("--set", "speaker.updateStrategy.rollingUpdate.maxUnavailable=100%")
    assert raised == "100%"
    assert upgrade() == (1, pods)


def test_renaming_a_pool_in_one_upgrade_loses_no_packet(live: Cluster) -> None:
    """Helm creates the new pool before it deletes the old one."""
    kept = "10.4.11.40"

    def upgrade(pools: list[str]) -> None:
        values = json.dumps([{"name": name, "addresses": ["10.4.11.32/28"], "autoAssign": False} for name in pools])
        live.helm("upgrade", "metallb", str(CHART), "-n", NAMESPACE, "--wait", *RELEASE_ARGS, "--set-json", f"ipAddressPools={values}")

    def pool() -> str:
        return str(live.api.get(f"{CORE}/default/services/kept")["metadata"]["annotations"]["metallb.io/ip-allocated-from-pool"])
    upgrade(["old"])
    live.apply(live.service_object("kept", annotations={"metallb.io/loadBalancerIPs": kept}, selector={"app": "web"}))
    live.wait_response(kept, 80)
    with traffic(live, kept) as impact:
        upgrade(["new"])
        live.wait_for("the IP belongs to the new pool", lambda: pool() == "new" or NotYet(pool()))
    assert_no_loss(impact)
    assert live.addresses("kept") == [kept]
    live.delete_service("kept")
    upgrade([])


def test_node_drain_loses_no_packet(live: Cluster, ip: str) -> None:
    """A drain leaves DaemonSet Pods running, so the node keeps announcing as long as it can forward. The application Pods are drained in a
    second step, because they exit immediately and lose the packets in flight."""
    node = assert_one_owner(live, ip)
    drain = ["drain", node.name, "--ignore-daemonsets", "--delete-emptydir-data", "--timeout=90s"]
    with traffic(live, ip) as impact:
        live.kubectl(*drain, "--pod-selector=app!=web", timeout=100)
        rollout(live)
    assert_no_loss(impact)
    with traffic(live, ip) as impact:
        live.kubectl(*drain, timeout=100)
    assert impact.silent_ms < SILENT_MS and impact.owners, impact
    assert_one_owner(live, ip)
    live.kubectl("uncordon", node.name)


def test_deleting_the_announcing_pod_loses_no_packet(live: Cluster, ip: str) -> None:
    node = assert_one_owner(live, ip)
    (pod,) = [p for p in live.program_pods("speaker") if p["spec"]["nodeName"] == node.name]
    with traffic(live, ip) as impact:
        live.kubectl("delete", "pod", pod["metadata"]["name"], "-n", NAMESPACE)
        rollout(live)
    assert_undisturbed(impact)
    assert_one_owner(live, ip)


def test_recovers_after_all_pods_are_evicted(live: Cluster, ip: str) -> None:
    """Evicts all Pods at once, as a cluster-wide drain or preemption would."""
    with traffic(live, ip) as impact:
        for p in live.program_pods("controller") + live.program_pods("speaker"):
            name = p["metadata"]["name"]
            live.api.create(f"{CORE}/{NAMESPACE}/pods/{name}/eviction", {
                "apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name, "namespace": NAMESPACE}})
        live.wait_for("new pods are there", lambda: len(live.program_pods("speaker", terminating=True)) == 3 and not any(
            "deletionTimestamp" in p["metadata"] for p in live.program_pods("speaker", terminating=True)), 60, 0.2)
        rollout(live)
    assert impact.silent_ms < DEAD_MS, impact
    assert_one_owner(live, ip)


def leader(cluster: Cluster) -> str:
    """Returns the name of the Pod that holds the Lease."""
    lease = cluster.api.get(f"/apis/coordination.k8s.io/v1/namespaces/{NAMESPACE}/leases/metallb-controller")
    return lease["spec"]["holderIdentity"]


def test_disruption_budget_keeps_one_controller(live: Cluster, ip: str) -> None:
    """Draining the leader's node makes the other controller lead. The last controller is not evicted, so draining its node times out."""
    live.helm("upgrade", "metallb", str(CHART), "-n", NAMESPACE, "--wait", *RELEASE_ARGS, "--set", "controller.replicas=2")
    where = {p["metadata"]["name"]: p["spec"]["nodeName"] for p in live.program_pods("controller")}
    assert len(set(where.values())) == 2, f"on two nodes: {where}"
    first = live.wait_for("a controller is leader", lambda: leader(live) in where and leader(live), 60, 0.3)
    (other,) = where.keys() - {first}
    live.kubectl("cordon", *(n.name for n in live.nodes))
    drain = ["--ignore-daemonsets", "--pod-selector=app.kubernetes.io/component=controller"]
    live.kubectl("drain", where[first], *drain, "--timeout=60s", timeout=70)
    live.wait_for("the other controller is leader", lambda: leader(live) == other or NotYet(leader(live)), 60, 0.3)
    output = live.kubectl("drain", where[other], *drain, "--timeout=3s", check=False)
    assert "would violate the pod's disruption budget" in output, output
    live.apply(live.service_object("late", selector={"app": "web"}))
    live.wait_address("late", timeout=60)
    live.kubectl("uncordon", *(n.name for n in live.nodes))
    rollout(live)
    live.kubectl("drain", where[other], *drain, "--timeout=60s", timeout=70)
    live.kubectl("uncordon", where[other])
    live.helm("upgrade", "metallb", str(CHART), "-n", NAMESPACE, "--wait", *RELEASE_ARGS)
    live.delete_service("late")
    assert_one_owner(live, ip)


def test_upstream_speaker_can_replace_one_speaker(live: Cluster, ip: str) -> None:
    """Simulates a partial migration: a simulated upstream speaker replaces the speaker on the elected node, and is then replaced again."""
    node = next(n for n in live.nodes if n.name == winner([n.name for n in live.nodes], ip))
    upstream = UpstreamSpeakers(live, "metallb-memberlist", [ip])

    def speakers(count: int) -> None:
        def there() -> bool | NotYet:
            pods = live.program_pods("speaker", terminating=True)
            ready = [p["spec"]["nodeName"] for p in pods if "deletionTimestamp" not in p["metadata"]
                     and all(s["ready"] for s in p["status"].get("containerStatuses", [{"ready": False}]))]
            return len(pods) == len(ready) == count or NotYet([p["metadata"]["name"] for p in pods])
        live.wait_for(f"{count} metallb-c speakers run", there, 60, 0.2)

    with traffic(live, ip) as impact:
        label(live, node, None)
        speakers(2)
        wait_moved(live, ip, node)  # after the restart grace period
        assert_one_owner(live, ip)
        go_speaker = upstream.speaker(node, [n for n in live.nodes if n is not node])
        live.wait_for("the upstream speaker announces", lambda: responders(live, ip) == [node.mac] or NotYet(responders(live, ip)), 60)
        assert_one_owner(live, ip)
        upstream.stop(go_speaker)
        label(live, node, "true")
        speakers(3)
        live.wait_for("the metallb-c speaker announces", lambda: responders(live, ip) == [node.mac] or NotYet(responders(live, ip)), 90)
    assert impact.lost == impact.refused == 0 and impact.silent_ms < SILENT_MS and impact.double_ms < SILENT_MS, impact
    assert len(impact.owners) > 2, "the IP should have moved away and back twice"
    wait_elected_owner(live, ip)


def test_failover_and_failback_after_a_node_power_loss(live: Cluster, ip: str) -> None:
    node = wait_elected_owner(live, ip)
    machine = live.machines[node.name]
    with traffic(live, ip) as impact:
        node.unplug()
        machine.kill()
        live.wait_for("another node answers", lambda: len(m := responders(live, ip)) == 1 and m != [node.mac] or NotYet(m), 30)

        def not_ready() -> bool | NotYet:
            state = {c["type"]: c["status"] for c in live.api.get(node.path())["status"]["conditions"]}
            return state["Ready"] != "True" or NotYet(state)
        live.wait_for("the Node is no longer Ready", not_ready, 60, 0.5)
        live.wait_for("the pods went elsewhere", lambda: all(
            p["spec"]["nodeName"] != node.name or "deletionTimestamp" in p["metadata"]
            for p in live.program_pods("controller")), 60, 0.5)
    assert impact.silent_ms < DEAD_MS and impact.double_ms < SILENT_MS, impact
    assert_one_owner(live, ip)
    node.plug()
    live.power_on(machine)
    live.wait_nodes()
    rollout(live)
    live.wait_for("the node announces again", lambda: responders(live, ip) == [node.mac] or NotYet(responders(live, ip)), 90)
    assert_one_owner(live, ip)


def test_speakers_reach_the_api_server_despite_stale_kube_proxy_rules(live: Cluster, ip: str) -> None:
    """A stopping API server removes itself from its Service, so kube-proxy rejects connections to that Service until it resyncs."""
    node = wait_elected_owner(live, ip)
    proxies = [m.kube_proxy for m in live.machines.values() if m.kube_proxy]
    live.apiserver.stop()
    for p in proxies:
        p.pause()
    try:
        live.apiserver.start()
        live.wait_api()
        (service,) = live.api.get(f"{CORE}/default/services/kubernetes")["spec"]["clusterIPs"]
        for m in live.machines.values():
            assert m.run("curl", "-sk", "-m5", "-o", "/dev/null", "-w", "%{exitcode}", f"https://{service}/livez", check=False) == "7"
        live.api.patch(node.path(), {"metadata": {"labels": {EXCLUDE: ""}}})
        wait_moved(live, ip, node)
        for pod in live.program_pods("speaker"):
            live.wait_for("the speaker logs its direct connection to the API server",
                          lambda pod=pod: "connecting to the API server directly" in (
                output := live.kubectl("logs", "-n", NAMESPACE, pod["metadata"]["name"], check=False)) or NotYet(output[-1000:]), 30, 0.5)
    finally:
        for p in proxies:
            p.resume()
        live.api.patch(node.path(), {"metadata": {"labels": {EXCLUDE: None}}})
    wait_elected_owner(live, ip)


def test_memberlist_key_rotation_moves_no_ip(live: Cluster, ip: str) -> None:
    """Changes only the Secret, as docs/operate.md describes. No Pod restarts, no IP moves, and a speaker started later joins the
    cluster."""
    wait_elected_owner(live, ip)

    def running() -> dict[str, tuple[str, int]]:
        return {p["metadata"]["name"]: (p["metadata"]["uid"], p["status"]["containerStatuses"][0]["restartCount"])
                for p in live.program_pods("speaker")}

    def all_are_members() -> bool | NotYet:
        found = [m.run("curl", "-sk", "-H", f"Authorization: Bearer {live.tokens['admin']}", "https://127.0.0.1:9120/metrics", check=False)
                 for m in live.machines.values()]
        lines = [line for page in found for line in page.split("\n") if line.startswith('metallb_memberlist_members{state="alive"}')]
        return [line.split()[-1] for line in lines] == ["3"] * 3 or NotYet(lines)

    before = running()
    with traffic(live, ip) as impact, Reader(live, "operate.md", "Rotate the memberlist key") as reader:
        reader.type("patch secret")
        reader.type_until("kubectl logs", lambda output: all(name in output for name in before))
        live.wait_for("all speakers are members", all_are_members, 30, 0.5)
    assert_no_loss(impact)
    assert len(set(impact.owners)) == 1 and running() == before, impact
    live.kubectl("delete", "pod", next(iter(before)), "-n", NAMESPACE)
    rollout(live)
    live.wait_for("the speaker that has only the new key is a member", all_are_members, 60, 0.5)
