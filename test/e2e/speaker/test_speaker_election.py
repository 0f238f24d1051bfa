# SPDX-License-Identifier: Apache-2.0
"""Tests every rule that decides which node announces an IP, and the resulting ServiceL2Status objects, events and log lines."""

import ipaddress
import json
import time
from collections.abc import Callable, Iterable
from typing import Any

import pytest

from test.lab.api import METALLB, STRATEGIC
from test.lab.election import winner
from test.lab.lab import NAMESPACE, Lab, Pod
from test.lab.process import NotYet

EXCLUDE = "node.kubernetes.io/exclude-from-external-load-balancers"
STATUSES = f"{METALLB}/namespaces/{NAMESPACE}/servicel2statuses"
VARIANT = "tsan"
SPEAKER_ARGS = ["--failback-delay=0"]  # the elected node announces immediately
ALL = ["node1", "node2", "node3"]


def owner(lab: Lab, ip: str) -> str:
    return lab.node_of_mac(lab.client.wait_owner(ip, tails=lab.tails)).name


def wait_sole_owner(lab: Lab, ip: str, name: str | None) -> None:
    """Waits until only this node replies for the IP. With None, waits until no node replies."""
    want = [n.mac for n in lab.nodes if n.name == name]
    lab.wait_for(f"{name} answers for {ip}", lambda: (macs := lab.client.who_has(ip, 0.2)) == want or NotYet(macs))


def wait_elected(lab: Lab, ip: str, nodes: Iterable[str], scores: dict[str, int] | None = None) -> str:
    name = winner(nodes, ip, scores)
    wait_sole_owner(lab, ip, name)
    return name


def label(lab: Lab, node: str, **labels: str | None) -> None:
    lab.api.patch(f"/api/v1/nodes/{node}", {"metadata": {"labels": labels}})


@pytest.fixture(autouse=True)
def reset_node_labels(lab: Lab) -> Any:
    yield
    for node in ALL:
        label(lab, node, **{EXCLUDE: None, "zone": None, "disk": None})


def set_endpoints(lab: Lab, service: str, *pods: tuple[Pod, dict[str, bool | None]]) -> None:
    """Replaces the Service's endpoints with these (Pod, conditions) pairs."""
    made = lab.endpoint_slice_object(service, [p for p, _ in pods])
    for endpoint, (_, conditions) in zip(made["endpoints"], pods):
        endpoint["conditions"] = conditions
    path = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices"
    if lab.api.find(f"{path}/{service}-v4"):
        lab.api.patch(f"{path}/{service}-v4", {"endpoints": made["endpoints"]})
    else:
        lab.api.create(path, made)


READY = {"ready": True, "serving": True, "terminating": False}
TERMINATED = {"ready": False, "serving": False, "terminating": True}
DRAINING = {"ready": False, "serving": True, "terminating": True}


def test_policy_local_follows_the_endpoints(lab: Lab, pool: str) -> None:
    web = {p.node.name: p for p in lab.web}
    lab.service("web", lab.web, externalTrafficPolicy="Local")
    ip = lab.wait_address("web")
    wait_elected(lab, ip, ALL)
    for nodes in (["node1"], ["node2"], ["node3"], ["node1", "node3"], ["node2", "node3"]):
        set_endpoints(lab, "web", *((web[n], READY) for n in nodes))
        wait_elected(lab, ip, nodes)
        lab.wait_for("the Service is reachable", lambda: lab.client.tcp(ip))


@pytest.mark.parametrize(("conditions", "usable"), [
    ({"ready": True, "serving": True, "terminating": False}, True),
    ({}, True),  # ready unset means ready
    ({"ready": False, "serving": True, "terminating": True}, True),  # terminating but still serving
    ({"ready": False, "serving": False, "terminating": True}, False),
    ({"ready": False}, False),
    ({"ready": True, "serving": True, "terminating": True}, True),  # with publishNotReadyAddresses every endpoint is ready
], ids=["ready", "unset", "draining", "terminated", "not-ready", "published"])
def test_which_endpoints_count(lab: Lab, pool: str, conditions: dict[str, bool | None], usable: bool) -> None:
    lab.service("web", [])
    ip = lab.wait_address("web")
    set_endpoints(lab, "web", (lab.web[0], conditions))
    if usable:
        wait_elected(lab, ip, ALL)
        set_endpoints(lab, "web", (lab.web[0], TERMINATED))
        wait_sole_owner(lab, ip, None)
    else:
        lab.service("other", lab.web)
        owner(lab, lab.wait_address("other"))  # proves that the speakers have seen both Services
        assert not lab.client.who_has(ip)


def test_rolling_update_moves_no_ip(lab: Lab, pool: str) -> None:
    """The last endpoint disappears just before the next one appears."""
    lab.service("web", lab.web[:1])
    ip = lab.wait_address("web")
    name = wait_elected(lab, ip, ALL)
    logged = len(lab.speakers[name].lines(event="serviceWithdrawn"))
    for pod in (lab.web[1], lab.web[2], lab.web[0]):
        set_endpoints(lab, "web")
        set_endpoints(lab, "web", (pod, READY))
    wait_sole_owner(lab, ip, name)
    assert len(lab.speakers[name].lines(event="serviceWithdrawn")) == logged


def test_the_exclude_label_and_the_network_condition(lab: Lab, pool: str) -> None:
    lab.service("web", lab.web)
    ip = lab.wait_address("web")
    first = wait_elected(lab, ip, ALL)
    label(lab, first, **{EXCLUDE: "false"})  # the label applies whatever its value
    second = wait_elected(lab, ip, set(ALL) - {first})
    condition = {"type": "NetworkUnavailable", "status": "True", "reason": "NoRoute"}
    lab.api.patch(f"/api/v1/nodes/{second}/status", {"status": {"conditions": [condition]}}, STRATEGIC)
    wait_elected(lab, ip, set(ALL) - {first, second})
    condition["status"] = "False"
    lab.api.patch(f"/api/v1/nodes/{second}/status", {"status": {"conditions": [condition]}}, STRATEGIC)
    wait_sole_owner(lab, ip, second)
    label(lab, first, **{EXCLUDE: None})
    wait_sole_owner(lab, ip, first)


def test_deleted_node_is_not_a_candidate(lab: Lab, pool: str) -> None:
    lab.service("web", lab.web)
    ip = lab.wait_address("web")
    first = wait_elected(lab, ip, ALL)
    node = next(n for n in lab.nodes if n.name == first)
    kept = lab.api.get(node.path())
    lab.api.delete(node.path())
    try:
        wait_elected(lab, ip, set(ALL) - {first})
    finally:
        lab.api.create("/api/v1/nodes", lab._node_object(node))
    assert kept["metadata"]["name"] == first
    wait_sole_owner(lab, ip, first)


def test_node_selectors_and_several_advertisements(lab: Lab, block: str) -> None:
    lab.pool("pool", block)
    lab.service("web", lab.web)
    ip = lab.wait_address("web")
    lab.advertisement("one", nodeSelectors=[{"matchLabels": {"zone": "a"}}])
    wait_sole_owner(lab, ip, None)
    label(lab, "node1", zone="a")
    wait_elected(lab, ip, ["node1"])
    lab.advertisement("two", nodeSelectors=[
        {"matchExpressions": [{"key": "zone", "operator": "In", "values": ["b", "c"]}]},
        {"matchExpressions": [{"key": "disk", "operator": "Exists"}]}])
    label(lab, "node2", zone="c")
    wait_elected(lab, ip, ["node1", "node2"])
    label(lab, "node3", disk="")
    wait_elected(lab, ip, ALL)
    label(lab, "node1", zone="z")
    wait_elected(lab, ip, ["node2", "node3"])
    lab.remove("l2advertisements", "two")
    wait_sole_owner(lab, ip, None)


def test_pools_by_name_and_by_selector(lab: Lab, block: str) -> None:
    first, last = block.split("-")
    lab.pool("gold", f"{first}/32")
    lab.pool("iron", f"{last}/32")
    lab.api.patch(f"{METALLB}/namespaces/{NAMESPACE}/ipaddresspools/gold", {"metadata": {"labels": {"tier": "gold"}}})
    for name in ("gold", "iron"):
        lab.service(name, lab.web, annotations={"metallb.io/address-pool": name})
    assert [lab.wait_address(n) for n in ("gold", "iron")] == [first, last]
    lab.advertisement("some", ipAddressPoolSelectors=[{"matchLabels": {"tier": "gold"}}])
    wait_elected(lab, first, ALL)
    assert not lab.client.who_has(last)
    lab.advertisement("named", ipAddressPools=["iron", "no-such-pool"])
    wait_elected(lab, last, ALL)
    lab.remove("l2advertisements", "some")
    wait_sole_owner(lab, first, None)
    wait_elected(lab, last, ALL)


def test_service_selectors(lab: Lab, block: str) -> None:
    lab.pool("pool", block)
    lab.advertisement("picky", serviceSelectors=[{"matchLabels": {"public": "yes"}}])
    lab.service("in", lab.web, labels={"public": "yes"})
    lab.service("out", lab.web)
    wait_elected(lab, lab.wait_address("in"), ALL)
    out = lab.wait_address("out")
    assert not lab.client.who_has(out)
    lab.api.patch("/api/v1/namespaces/default/services/out", {"metadata": {"labels": {"public": "yes"}}})
    wait_elected(lab, out, ALL)


def test_shared_ip_with_service_selectors(lab: Lab, block: str) -> None:
    """One node announces the IP: a node that the L2Advertisements of all its Services allow, if there is one."""
    ip = block.split("-")[1]
    first = winner(ALL, ip)
    second = winner(set(ALL) - {first}, ip)
    third = next(n for n in ALL if n not in (first, second))

    def allow(name: str, *nodes: str) -> None:
        lab.advertisement(name, serviceSelectors=[{"matchLabels": {"app": name}}],
                          nodeSelectors=[{"matchLabels": {"kubernetes.io/hostname": n}} for n in nodes])
    lab.pool("pool", block)
    for port, (name, node) in enumerate((("a", first), ("b", second)), 80):
        allow(name, node, third)
        lab.service(name, lab.web, port=port, labels={"app": name}, loadBalancerIP=ip, annotations={"metallb.io/allow-shared-ip": "x"})
    wait_sole_owner(lab, ip, third)
    for name in ("a", "b"):
        wait_status(lab, name, third)
        wait_why(lab, name, f"{ip} is announced by {third}\n")
    lab.remove("l2advertisements", "b")
    allow("b", second)
    wait_sole_owner(lab, ip, first)
    wait_why(lab, "b", f"no node is eligible for all Services that share {ip}")


def test_interfaces(lab: Lab, block: str) -> None:
    """An interface that no node has causes an announceFailed event. A second L2Advertisement adds its interfaces to the set."""
    lab.pool("pool", block)
    lab.advertisement("wrong", interfaces=["eth7", "bond0"])
    lab.service("web", lab.web)
    ip = lab.wait_address("web")
    event = lab.wait_for("an event", lambda: [e for e in lab.events("web") if e["reason"] == "announceFailed"])[0]
    assert event["type"] == "Warning" and ip in event["message"]
    assert not lab.client.who_has(ip)
    lab.advertisement("right", interfaces=["eth0"])
    name = wait_elected(lab, ip, ALL)
    lab.wait_for("the status lists the interfaces in order", lambda: [
        [i["name"] for i in s.get("status", {}).get("interfaces", [])] for s in statuses(lab, "web")] == [["bond0", "eth0", "eth7"]])
    lab.remove("l2advertisements", "right")
    wait_sole_owner(lab, ip, None)
    assert lab.speakers[name].alive


def test_preferred_nodes(lab: Lab, block: str) -> None:
    """Weights add up across selectors and L2Advertisements, but only for nodes that the L2Advertisement selects."""
    lab.pool("pool", block)
    lab.service("web", lab.web)
    ip = lab.wait_address("web")
    for n, node in enumerate(ALL):
        label(lab, node, zone="abc"[n])

    def weight(value: int, zone: str) -> dict[str, Any]:
        return {"weight": value, "preference": {"matchLabels": {"zone": zone}}}
    last, middle = (n for n in ALL if n != winner(ALL, ip))
    zone = {node: "abc"[n] for n, node in enumerate(ALL)}
    lab.advertisement("a", preferredNodeSelectors=[weight(10, zone[last]), weight(5, zone[middle])])
    wait_elected(lab, ip, ALL, {last: 10, middle: 5})
    lab.advertisement("b", preferredNodeSelectors=[weight(6, zone[middle])])
    wait_elected(lab, ip, ALL, {last: 10, middle: 11})
    lab.advertisement("c", nodeSelectors=[{"matchLabels": {"zone": zone[middle]}}],
                      preferredNodeSelectors=[weight(100, zone[last]), weight(1, zone[middle])])
    wait_elected(lab, ip, ALL, {last: 10, middle: 12})
    label(lab, middle, **{EXCLUDE: ""})
    wait_elected(lab, ip, set(ALL) - {middle}, {last: 10})


def test_services_that_share_an_address(lab: Lab, pool: str, block: str) -> None:
    """Services that share an IP have one owner, and the IP stays announced until the last Service is deleted."""
    ip = block.split("-")[1]
    for n, name in enumerate(("a", "b")):
        lab.service(name, lab.web, port=80 + n, loadBalancerIP=ip, annotations={"metallb.io/allow-shared-ip": "x"})
    assert lab.wait_address("a") == lab.wait_address("b") == ip
    name = wait_elected(lab, ip, ALL)
    lab.wait_for("one status each", lambda: [len(statuses(lab, s)) for s in ("a", "b")] == [1, 1])
    lab.delete_service("a")
    lab.wait_for("the deleted Service's status is removed", lambda: not statuses(lab, "a"))
    wait_sole_owner(lab, ip, name)
    lab.delete_service("b")
    wait_sole_owner(lab, ip, None)


# ---- statuses, events and logs ----


def statuses(lab: Lab, service: str | None = None) -> list[dict[str, Any]]:
    return lab.api.items(STATUSES, labels=f"metallb.io/service-name={service}" if service else "")


def wait_status(lab: Lab, service: str, node: str) -> dict[str, Any]:
    def only() -> dict[str, Any] | NotYet:
        found = statuses(lab, service)
        return found[0] if [s.get("status", {}).get("node") for s in found] == [node] else NotYet(found)
    return lab.wait_for(f"one status of {service}, of {node}", only)


def assigned(lab: Lab, service: str) -> list[str]:
    """Returns the messages of the nodeAssigned events, each repeated by its count."""
    return sorted(e["message"] for e in lab.events(service) if e["reason"] == "nodeAssigned"
                  for _ in range(e.get("count") or 1))


def test_each_change_gives_one_status_event_and_log_line(lab: Lab, pool: str) -> None:
    lab.service("web", lab.web)
    ip = lab.wait_address("web")
    first = wait_elected(lab, ip, ALL)
    s = wait_status(lab, "web", first)
    assert s["status"] == {"node": first, "serviceName": "web", "serviceNamespace": "default"}
    assert s["metadata"]["labels"]["metallb.io/node"] == first
    [line] = lab.speakers[first].lines(event="serviceAnnounced", ip=ip)
    assert line["service"] == "default/web" and line["node"] == first and line["interfaces"] == ["*"]
    template = 'announcing from node "{}" with protocol "layer2"'
    lab.wait_for("the event", lambda: assigned(lab, "web") == [template.format(first)])

    # Updates that do not affect the election must cause no log line, write or announcement.
    since, lines = lab.audit.mark(), {n: len(p.log()) for n, p in lab.speakers.items()}
    for n in range(30):
        set_endpoints(lab, "web", *((p, READY) for p in lab.web[:1 + n % 3]))
        label(lab, "node1", disk=str(n))
    lab.advertisement("same", nodeSelectors=[{"matchLabels": {"zone": "none"}}])
    new_logs = {n: [x for x in p.log()[lines[n]:].strip().split("\n") if x] for n, p in lab.speakers.items()}
    assert not any(new_logs.values()), new_logs
    lab.service("clock", lab.web)  # a barrier: once its status is written, all earlier writes are done too
    wait_status(lab, "clock", wait_elected(lab, lab.wait_address("clock"), ALL))
    lab.wait_for("the audit log has that write", lambda: lab.audit.writes(since, user="speaker", resource="servicel2statuses/status"))
    written = [(e.verb, e.resource) for e in lab.audit.writes(since, user="speaker")
               if e.resource.startswith("servicel2statuses")]
    assert sorted(written) == [("create", "servicel2statuses"), ("patch", "servicel2statuses/status")]
    lab.delete_service("clock")
    lab.wait_for("the clock is gone", lambda: not statuses(lab, "clock"))
    lines = {n: len(p.log()) for n, p in lab.speakers.items()}
    label(lab, first, **{EXCLUDE: ""})
    second = wait_elected(lab, ip, set(ALL) - {first})
    third = next(n for n in ALL if n not in (first, second))
    lab.wait_for("both speakers have logged the move", lambda: lab.speakers[first].lines(event="serviceWithdrawn", ip=[ip]) and
                 lab.speakers[second].lines(event="serviceAnnounced", ip=ip))
    for n in ALL:
        # Ignore addressConflict: a node may receive the new owner's announcement before it learns of the new election result.
        logged = [x for x in lab.speakers[n].log()[lines[n]:].strip().split("\n") if x and "addressConflict" not in x]
        assert len(logged) == (n != third), logged
    [withdrawn] = lab.speakers[first].lines(event="serviceWithdrawn", ip=[ip])
    assert withdrawn["announcer"] == second and withdrawn["service"] == "default/web"
    wait_status(lab, "web", second)
    lab.wait_for("the second event", lambda: assigned(lab, "web") == sorted(map(template.format, (first, second))))
    # `kubectl logs -l component=speaker` shows ten lines of each pod.
    label(lab, first, **{EXCLUDE: None})
    wait_sole_owner(lab, ip, first)
    ten = lab.speakers[first].log().rstrip().split("\n")[-10:]
    assert [x for x in ten if "announcing" in x and "default/web" in x and ip in x and '"service has IP' in x]


def only_node1(lab: Lab, block: str) -> str:
    """Restricts announcing to node1, so that no other node takes over while its speaker is down."""
    lab.pool("pool", block)
    lab.advertisement("one", nodeSelectors=[{"matchLabels": {"kubernetes.io/hostname": "node1"}}])
    return "node1"


def test_speaker_restart_rewrites_no_status(lab: Lab, block: str) -> None:
    first = only_node1(lab, block)
    lab.service("web", lab.web)
    ip = lab.wait_address("web")
    wait_sole_owner(lab, ip, first)
    uid = wait_status(lab, "web", first)["metadata"]["uid"]
    lab.wait_for("the event", lambda: assigned(lab, "web"))
    since = lab.audit.mark()
    lab.speakers[first].kill()
    lab.speakers[first].start()
    wait_sole_owner(lab, ip, first)
    lab.wait_for("the change is reported in an event or log line", lambda: lab.speakers[first].lines(event="serviceAnnounced", ip=ip))
    lab.service("clock", lab.web)
    wait_status(lab, "clock", first)
    assert wait_status(lab, "web", first)["metadata"]["uid"] == uid
    assert len(assigned(lab, "web")) == 1
    assert len([e for e in lab.audit.writes(since, user="speaker", resource="servicel2statuses")]) == 1, "the clock's"


def test_stale_statuses_are_deleted(lab: Lab, block: str) -> None:
    """Covers statuses of a Service deleted while the speaker was down, of a Service that never existed, and duplicates."""
    name = only_node1(lab, block)
    lab.service("web", lab.web)
    stored = wait_status(lab, "web", name)
    lab.speakers[name].kill()
    lab.delete_service("web")
    assert len(statuses(lab, "web")) == 1
    for node, service in (("node1", "ghost"), ("node2", "ghost"), (name, "web")):
        lab.api.create(STATUSES, {
            "apiVersion": "metallb.io/v1beta1", "kind": "ServiceL2Status",
            "metadata": {"generateName": "l2-", "namespace": NAMESPACE, "labels": {
                **stored["metadata"]["labels"], "metallb.io/node": node, "metallb.io/service-name": service}}})
    lab.speakers[name].start()
    lab.wait_for("all statuses are deleted", lambda: not (left := statuses(lab)) or NotYet(json.dumps(left)), 30)


SPREAD = "metallb.io/spread-group"


def create_group(lab: Lab, block: str) -> list[str]:
    """Creates the Services dns0, dns1 and dns2 in one spread group. The hash alone elects the same node for all their IPs."""
    first, last = (ipaddress.ip_address(a) for a in block.split("-"))
    addresses = [str(first + i) for i in range(int(last) - int(first) + 1)]
    ips = max(([ip for ip in addresses if winner(ALL, ip) == node] for node in ALL), key=len)[:3]
    for i, ip in enumerate(ips):
        lab.service(f"dns{i}", lab.web, annotations={SPREAD: "dns", "metallb.io/loadBalancerIPs": ip})
    return ips


def wait_owners(lab: Lab, ips: list[str], accept: Callable[[list[str]], bool]) -> list[str]:
    """Waits until exactly one node replies for each IP and `accept` is true for these nodes. Returns their names."""
    def settled() -> list[str] | NotYet:
        macs = [lab.client.who_has(ip, 0.2) for ip in ips]
        nodes = [lab.node_of_mac(m[0]).name for m in macs if len(m) == 1]
        return nodes if len(nodes) == len(ips) and accept(nodes) else NotYet(macs)
    return lab.wait_for("the IPs have the expected owners", settled, 60)


def wait_why(lab: Lab, service: str, text: str) -> None:
    argv = [str(lab.build / "kubectl-metallb"), "why", service, "--kubeconfig", str(lab.kubeconfig)]
    lab.wait_for(f"why says {text}",
                 lambda: text in (out := lab.sandbox.run(argv, netns=lab.cp.name, check=False).stdout) or NotYet(out), 30, 0.5)


def withdrawals(lab: Lab, nodes: Iterable[str]) -> int:
    return sum(len(lab.speakers[n].lines(event="serviceWithdrawn")) for n in nodes)


def test_spread_group_survives_a_power_loss(lab: Lab, pool: str, block: str) -> None:
    ips = create_group(lab, block)
    placed = wait_owners(lab, ips, lambda nodes: sorted(nodes) == ALL)
    wait_why(lab, "dns2", "group dns places " + ", ".join(f"dns{i} on {node}" for i, node in enumerate(placed)))
    wait_why(lab, "dns2", f"{ips[2]} is announced by {placed[2]}\n")
    lost = next(n for n in lab.nodes if n.name == placed[0])
    before = withdrawals(lab, placed[1:])

    def leaves(node: str) -> int:
        return len(lab.speakers[node].lines(**{"node event": "NodeLeave", "node name": lost.name}))
    left = {n: leaves(n) for n in placed[1:]}
    lost.power_off()
    try:
        during = wait_owners(lab, ips, lambda nodes: lost.name not in nodes)
        lab.wait_for("memberlist declares the node dead", lambda: all(leaves(n) > left[n] for n in left), 60)
        assert wait_owners(lab, ips, bool) == during == [during[0], *placed[1:]]
        assert withdrawals(lab, placed[1:]) == before
    finally:
        lost.power_on()
    wait_owners(lab, ips, lambda nodes: nodes == placed)
    lab.wait_for("only the lost node's IP was withdrawn", lambda: withdrawals(lab, placed[1:]) == before + 1)


def test_spread_group_uses_only_nodes_with_a_speaker(lab: Lab, pool: str, block: str) -> None:
    """Neither new Nodes without a speaker nor a rolling update with a gap between two Pods moves an IP."""
    ips = create_group(lab, block)
    placed = wait_owners(lab, ips, lambda nodes: sorted(nodes) == ALL)
    places = "group dns places " + ", ".join(f"dns{i} on {node}" for i, node in enumerate(placed))
    before = withdrawals(lab, ALL)
    bare = [f"bare{n}" for n in range(6)]
    try:
        for name in bare:
            lab.api.create("/api/v1/nodes", {"metadata": {"name": name}})
        wait_why(lab, "dns0", "bare5")
        wait_why(lab, "dns0", places)
        time.sleep(2)  # A handover would take less than a second.
        assert wait_owners(lab, ips, bool) == placed and withdrawals(lab, ALL) == before
        for name, speaker in lab.speakers.items():
            others = [n for n in ALL if n != name]
            kept = {n: len(lab.speakers[n].lines(event="serviceWithdrawn", ip=[ips[placed.index(n)]])) for n in others}
            speaker.delete_pod()
            speaker.stop()
            time.sleep(2)
            wait_why(lab, "dns0", places)
            speaker.create_pod()
            speaker.start()
            lab.wait_for("the speaker is ready", lambda speaker=speaker: lab.program_ready(speaker), 30)
            wait_owners(lab, ips, lambda nodes: nodes == placed)
            assert kept == {n: len(lab.speakers[n].lines(event="serviceWithdrawn", ip=[ips[placed.index(n)]])) for n in others}
    finally:
        for name in bare:
            lab.api.delete(f"/api/v1/nodes/{name}")


def test_spread_groups_wait_for_every_speaker(lab: Lab, pool: str, block: str) -> None:
    """The groups stay off while the speaker without them is down, also for a speaker that starts meanwhile."""
    ips = create_group(lab, block)
    placed = wait_owners(lab, ips, lambda nodes: sorted(nodes) == ALL)
    old, other = lab.speakers[placed[1]], lab.speakers[placed[2]]
    try:
        old.restart(args=["--spread-groups=false"])
        wait_owners(lab, ips, lambda nodes: nodes == [placed[0]] * 3)
        wait_why(lab, "dns1", f"spread groups are off: the speaker on {placed[1]} does not use them")
        before = withdrawals(lab, placed[:1])
        old.stop()
        other.restart()
        lab.wait_for("the restarted speaker is ready", lambda: lab.program_ready(other), 30)
        time.sleep(3)  # A handover would take less than a second.
        assert withdrawals(lab, placed[:1]) == before
        wait_why(lab, "dns1", "spread groups are off")
    finally:
        old.restart()
    wait_owners(lab, ips, lambda nodes: nodes == placed)


def test_invalid_spread_group_gets_an_event(lab: Lab, pool: str) -> None:
    lab.service("web", lab.web, annotations={SPREAD: "dns"})
    ip = lab.wait_address("web")
    lab.api.patch("/api/v1/namespaces/default/services/web", {"metadata": {"annotations": {SPREAD: "Not a name"}}})
    wait_elected(lab, ip, ALL)
    events = lab.wait_for("the event", lambda: [e for e in lab.events("web") if e["reason"] == "SpreadGroupIgnored"])
    assert [(e["type"], "not a valid name" in e["message"]) for e in events] == [("Warning", True)]


def test_status_works_for_a_long_node_name(lab: Lab, block: str) -> None:
    """The node name exceeds the length limit of a label value. The speaker must still write its statuses and find them after a restart."""
    long = "node3." + "a-very-long-host-name." * 4 + "example"
    assert len(long) > 63
    lab.pool("pool", block)
    lab.advertisement("ad", nodeSelectors=[{"matchLabels": {"long": "yes"}}])
    lab.api.create("/api/v1/nodes", {"metadata": {"name": long, "labels": {"long": "yes"}}})
    speaker = lab.speakers["node3"]
    speaker.stop()
    speaker.start(env={"METALLB_NODE_NAME": long})
    try:
        lab.service("web", lab.web)
        ip = lab.wait_address("web")
        wait_sole_owner(lab, ip, "node3")
        uid = wait_status(lab, "web", long)["metadata"]["uid"]
        speaker.kill()
        speaker.start(env={"METALLB_NODE_NAME": long})
        wait_sole_owner(lab, ip, "node3")
        assert wait_status(lab, "web", long)["metadata"]["uid"] == uid
        lab.delete_service("web")
        lab.wait_for("the status is deleted", lambda: not statuses(lab, "web"))
    finally:
        lab.api.delete(f"/api/v1/nodes/{long}")
        speaker.restart()
