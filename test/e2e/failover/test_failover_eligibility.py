# SPDX-License-Identifier: Apache-2.0
"""Situations in which the election must offer another node, or only one: shared IPs, taints, a node's own address, and no memberlist."""

import time

from test.lab import failover, frames, linux, situations
from test.lab.api import METALLB
from test.lab.client import socket_for
from test.lab.lab import NAMESPACE, Node
from test.lab.scenario import Labs, Scenario
from test.lab.scenario_checks import assert_moved_once

pytest_plugins = ["test.lab.scenario_checks"]


def cordon(s: Scenario, node: Node) -> None:
    s.lab.kubectl("cordon", node.name)
    s.undo.callback(s.lab.kubectl, "uncordon", node.name)


def avoid_cordoned_nodes(s: Scenario) -> None:
    def annotate(value: str | None) -> None:
        s.lab.api.patch(f"{METALLB}/namespaces/{NAMESPACE}/l2advertisements/ad",
                        {"metadata": {"annotations": {"metallb.io/avoid-taints": value}}})
    annotate("node.kubernetes.io/unschedulable")
    s.undo.callback(annotate, None)


def test_a_node_that_serves_one_of_two_sharers_takes_over_and_gives_back(labs: Labs) -> None:
    s = labs.scenario(default_failback=True)
    s.use_local_pods(*s.lab.nodes)
    s.start_speakers()
    name = s.reserve()
    annotations = {"metallb.io/loadBalancerIPs": ",".join(s.ips), "metallb.io/allow-shared-ip": "key"}
    for service, pods, port in ((name, s.pods, 80), ("single", s.pods[:1], 81)):
        s.lab.service(service, pods, port=port, annotations=annotations, ipFamilyPolicy="RequireDualStack", **s.spec)
        s.undo.callback(s.lab.delete_service, service)
        s.lab.wait_address(service)
    s.wait_owner(s.owner)
    time.sleep(1.5)

    outcome = s.measure(lambda: s.power_off(s.owner), 3, connect=False)
    assert all(m.silence < 2 and len(m.final) == 1 for m in outcome.ips.values()), outcome
    s.power_on(s.owner)
    s.wait_owner(s.owner, timeout=15)  # Its failback delay would leave the second Service without a node for 30 s.


def test_a_drained_node_leaves_before_it_loses_power(labs: Labs) -> None:
    s = labs.scenario()
    avoid_cordoned_nodes(s)
    s.serve()

    def drain_and_power_off() -> None:
        s.undo.callback(s.lab.kubectl, "uncordon", s.owner.name)
        s.lab.kubectl("drain", s.owner.name, "--ignore-daemonsets")
        time.sleep(2)
        s.power_off(s.owner)
    assert_moved_once(s.measure(drain_and_power_off, 2), 0)


def test_cordoning_every_node_causes_no_outage(labs: Labs) -> None:
    s = labs.scenario()
    avoid_cordoned_nodes(s)
    s.serve()
    outcome = s.measure(lambda: [cordon(s, node) for node in reversed(s.lab.nodes)], 2)
    assert all(m.failed == 0 and m.final == [s.owner.name] for m in outcome.ips.values()), outcome


def test_only_a_node_announces_its_own_address(labs: Labs) -> None:
    s = labs.scenario()
    s.start_speakers()
    s.lab.pool("nodes", f"{s.lab.nodes[0].ip}-{s.lab.nodes[-1].ip}", autoAssign=False)
    s.undo.callback(s.lab.remove, "ipaddresspools", "nodes")
    for node in s.lab.nodes:
        s.lab.service(node.name, s.pods, annotations={"metallb.io/loadBalancerIPs": node.ip})
        s.undo.callback(s.lab.delete_service, node.name)
    for node in s.lab.nodes:
        s.lab.wait_for(f"{node.name} announces its address", lambda n=node: s.lab.speakers[n.name].lines(event="serviceAnnounced", ip=n.ip))
        assert set(s.lab.client.who_has(node.ip)) == {node.mac}

    s.label(s.owner, "node.kubernetes.io/exclude-from-external-load-balancers")

    def explains() -> bool:
        conditions = s.lab.api.get(f"/api/v1/namespaces/default/services/{s.owner.name}")["status"]["conditions"]
        return any("a node's own address" in condition["message"] for condition in conditions)
    s.lab.wait_for("the condition gives the cause", explains, 40, 0.5)
    assert set(s.lab.client.who_has(s.owner.ip)) == {s.owner.mac}


def test_a_speaker_without_the_api_is_no_foreign_host_without_memberlist(labs: Labs) -> None:
    s = labs.scenario("--ml-bindaddr=")
    s.use_local_pods(s.owner)
    replacement = s.start_pod(s.standby)
    failover.restart_speakers(s.lab, s.args)
    s.add_services(s.owner)
    situations.cut_owner_from_api(s)
    s.set_endpoints([replacement])
    s.lab.wait_for("the new node answers", lambda: all(s.standby.mac in s.lab.client.who_has(ip, 0.05) for ip in s.ips), 7)
    time.sleep(3)
    assert not [e for name in s.services for e in s.lab.events(name) if e["type"] == "Warning"]


def test_owner_announces_again_after_another_node_did_without_memberlist(labs: Labs) -> None:
    """The owner's speaker is paused while the only Pod moves away and back, so it never sees a reason to withdraw the IPs. The second
    time, it already knows the other node's MAC address."""
    s = labs.scenario("--ml-bindaddr=")
    s.use_local_pods(s.owner)
    replacement, speaker = s.start_pod(s.standby), s.lab.speakers[s.owner.name]
    failover.restart_speakers(s.lab, s.args)
    s.add_services(s.owner)

    def wait_cached(node: Node, timeout: float) -> None:
        s.lab.wait_for(f"the client sends to {node.name}", lambda: all(s.lab.client.neighbour(ip) == node.mac for ip in s.ips), timeout)
    for _ in range(2):
        time.sleep(6)  # The owner repeats its announcements for 5 s.
        speaker.pause()
        s.set_endpoints([replacement])
        wait_cached(s.standby, 2)
        s.set_endpoints(s.pods)
        time.sleep(0.3)
        speaker.resume()
        wait_cached(s.owner, 1.5)
        assert all(s.lab.client.tcp(ip) for ip in s.ips)


def test_requests_that_arrive_during_a_pause_are_answered(labs: Labs) -> None:
    s = labs.scenario("--ml-bindaddr=")  # No other speaker takes over.
    failover.restart_speakers(s.lab, s.args)
    s.add_services(s.owner)
    speaker = s.lab.speakers[s.owner.name]
    for ip in s.ips:
        with socket_for(s.lab.sandbox, ip) as client:
            linux.set_receive_buffer(client._s, 8 << 20)
            speaker.pause()
            for _ in range(1000):
                client.send_request(ip)
            speaker.resume()
            assert sum(bool(client.reply_mac(frame, frames.ip(ip))) for _, frame in client.frames(time.perf_counter() + 1)) >= 1000, ip
