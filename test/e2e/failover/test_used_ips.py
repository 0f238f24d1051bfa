# SPDX-License-Identifier: Apache-2.0
"""Whoever had an IP first keeps it. The speakers defend an IP that the cluster has used, even after a pause, and never take one that
another host had before."""

import time
from collections.abc import Callable
from typing import Any

import pytest

from test.lab import failover, lan, network, situations
from test.lab.lab import Node
from test.lab.process import NotYet
from test.lab.scenario import SETTLE_S, Labs, Scenario

pytest_plugins = ["test.lab.scenario_checks"]

SERVICES = "/api/v1/namespaces/default/services"
DEVICE_DELAY_S = 0.04  # in each direction
STATE_FILE_S = 2  # a speaker saves its IPs within this time
ABSENCE_S = 12  # a condition that stays True for this long is still no proof of use
FIRST_USE_S = 5  # more than a speaker needs to probe an IP, and to probe it again


def announcers(s: Scenario, ip: str) -> set[str]:
    macs = s.lab.client.who_has(ip, 0.2)
    return {node.name for node in s.lab.nodes if node.mac in macs}


def condition(s: Scenario, name: str, kind: str = "Announced") -> dict[str, Any]:
    conditions = s.lab.api.get(f"{SERVICES}/{name}")["status"].get("conditions", [])
    return next((c for c in conditions if c["type"] == f"metallb.io/{kind}"), {})


def add_slow_device(s: Scenario) -> network.Host:
    """Its replies come after the owner's, so Linux clients keep the owner's MAC address."""
    host = lan.add_host(s)
    lan.insert_relay(s, host)(DEVICE_DELAY_S)
    lan.add_addresses(s, host, *s.ips)
    return host


def remove_endpoints(s: Scenario) -> None:
    s.set_endpoints([])
    for ip in s.ips:
        s.lab.wait_for(f"no node announces {ip}", lambda ip=ip: not announcers(s, ip))


def replace_pod(s: Scenario) -> None:
    remove_endpoints(s)
    s.set_endpoints(s.pods)


def cut_power(s: Scenario) -> None:
    time.sleep(STATE_FILE_S)
    s.power_off(*s.lab.nodes)
    for node in s.lab.nodes:
        s.power_on(node)
    for node in s.lab.nodes:
        s.wait_ready(node)


def roll_out(s: Scenario) -> None:
    for node in s.lab.nodes:
        s.lab.speakers[node.name].replace_pod(gap=0.5)
        s.wait_ready(node)
        time.sleep(SETTLE_S)


def roll_out_and_replace_pod(s: Scenario) -> None:
    roll_out(s)
    replace_pod(s)


def replace_all_speakers(s: Scenario) -> None:
    for speaker in s.lab.speakers.values():
        speaker.begin_replacement()
    for speaker in s.lab.speakers.values():
        speaker.start()
    for node in s.lab.nodes:
        s.wait_ready(node)


def roll_out_without_endpoints(s: Scenario) -> None:
    remove_endpoints(s)
    for name in s.services:
        s.lab.wait_for("the condition is False", lambda name=name: condition(s, name).get("status") == "False")
    roll_out(s)
    s.set_endpoints(s.pods)


def assert_defended(s: Scenario, device: network.Host, owner: str) -> None:
    for ip in s.ips:
        s.lab.wait_for(f"{owner} announces {ip}", lambda ip=ip: (found := announcers(s, ip)) == {owner} or NotYet(found), 15)
        s.lab.wait_for(f"an event names the device that also has {ip}", lambda ip=ip: any(
            device.mac in e["message"] and "still announced" in e["message"] for e in s.events("addressConflict", ip)))
    s.lab.wait_for("kube-proxy has the endpoint", lambda: s.lab.client.tcp(s.ips[0]))
    for _ in range(20):
        time.sleep(4 * DEVICE_DELAY_S)  # The device's last reply must not arrive after the flush.
        s.lab.client.run("ip", "neigh", "flush", "to", s.ips[0])
        assert s.lab.client.tcp(s.ips[0], timeout=3)


@pytest.mark.parametrize("pause", [replace_pod, cut_power, roll_out_and_replace_pod, replace_all_speakers, roll_out_without_endpoints])
def test_used_ip_is_defended_after_a_pause(labs: Labs, pause: Callable[[Scenario], None]) -> None:
    s = labs.scenario()
    s.serve()
    s.lab.wait_announced()
    device = add_slow_device(s)
    pause(s)
    assert_defended(s, device, s.owner.name)


def serve(s: Scenario, n_ips: int = 1) -> str:
    name = s.reserve()
    del s.services[name][n_ips:]
    s.create(name)
    s.wait_owner(s.owner)
    s.lab.wait_announced()
    return name


@pytest.mark.parametrize("n_ips", [1, 2])
def test_node_that_was_no_candidate_defends_a_used_ip(labs: Labs, n_ips: int) -> None:
    """With the policy Local, only the node with the Pod exchanges messages about the IP."""
    s = labs.scenario()
    s.use_local_pods(s.owner)
    s.start_speakers()
    serve(s, n_ips)
    device = add_slow_device(s)
    remove_endpoints(s)
    s.set_endpoints([s.start_pod(s.standby)])
    assert_defended(s, device, s.standby.name)


@pytest.mark.parametrize("n_ips", [1, 2])
def test_record_costs_a_new_service_no_write(labs: Labs, n_ips: int) -> None:
    s = labs.scenario()
    s.start_speakers()
    time.sleep(SETTLE_S)
    since = s.lab.audit.mark()
    name = serve(s, n_ips)
    time.sleep(FIRST_USE_S)
    assert condition(s, name, "UsedIPs")["message"].startswith(f"layer2={','.join(s.ips)} uid=")
    writes = [(e.verb, e.resource) for e in s.lab.audit.writes(since, resource=lambda r: r.startswith(("services/", "servicel2")))]
    assert sorted(writes) == [("create", "servicel2statuses"), ("patch", "servicel2statuses/status"), *[("patch", "services/status")] * 2]


def request_printers_address(s: Scenario, name: str) -> network.Host:
    s.services = {name: s.services[s.reserve()][:1]}
    printer = situations.real_host(s)
    s.lab.api.patch(f"{SERVICES}/{name}", {"metadata": {"annotations": {"metallb.io/loadBalancerIPs": ",".join(s.ips)}}})
    s.lab.wait_for("the Service has the IP", lambda: s.lab.addresses(name) == s.ips, pause=0.01)
    return printer


def test_condition_is_not_true_until_the_new_ip_is_announced(labs: Labs) -> None:
    s = labs.scenario()
    s.start_speakers()
    name = serve(s)
    printer = request_printers_address(s, name)
    assert condition(s, name).get("status") != "True"
    s.shell(printer.name, "ip addr flush dev eth0")
    s.lab.wait_announced(30)
    assert announcers(s, s.ips[0])


def new_service(s: Scenario) -> list[str]:
    s.start_speakers()
    name = s.reserve()
    situations.real_host(s)
    s.create(name)
    return s.ips


def changed_request(s: Scenario) -> list[str]:
    """The controller is away once it has written the new IP."""
    assert s.lab.controller
    s.start_speakers()
    request_printers_address(s, serve(s))
    s.lab.controller.pause()
    s.undo.callback(s.lab.controller.resume)
    return s.ips


def restored_service(s: Scenario) -> list[str]:
    """The host stands for the cluster that still serves the original. The speakers see the status before a controller does."""
    assert s.lab.controller
    s.start_speakers()
    name = serve(s, 2)
    status = s.lab.api.get(f"{SERVICES}/{name}")["status"]
    s.lab.delete_service(name)
    for ip in s.ips:
        s.lab.wait_for(f"no node announces {ip}", lambda ip=ip: not announcers(s, ip))
    situations.real_host(s)
    s.lab.controller.pause()
    s.undo.callback(s.lab.controller.resume)
    s.lab.service(name, s.pods, annotations={"metallb.io/loadBalancerIPs": ",".join(s.ips)}, ipFamilyPolicy="RequireDualStack")
    s.lab.api.patch(f"{SERVICES}/{name}/status", {"status": status})
    return s.ips


def one_of_two_ips(s: Scenario) -> list[str]:
    """A node announces the Service's other IP."""
    s.start_speakers()
    name = s.reserve()
    lan.add_addresses(s, lan.add_host(s), s.ips[0])
    s.create(name)
    return s.ips[:1]


@pytest.mark.parametrize("request_ips", [new_service, changed_request, restored_service, one_of_two_ips])
def test_printer_keeps_its_address(labs: Labs, request_ips: Callable[[Scenario], list[str]]) -> None:
    s = labs.scenario()
    occupied = request_ips(s)
    for ip in occupied:
        s.lab.wait_for(f"a speaker finds the conflict about {ip}", lambda ip=ip: s.events("addressConflict", ip))
    time.sleep(ABSENCE_S)
    for pause in (replace_pod, cut_power, roll_out_and_replace_pod):
        outcome = s.measure(lambda pause=pause: pause(s), FIRST_USE_S, connect=False, interval=0.05)
        for ip in occupied:
            assert not set(outcome.ips[ip].responders) & set(s.lab.speakers), f"after {pause.__name__}: {outcome}"


def silence_speaker(s: Scenario, node: Node) -> None:
    """Drops the node's memberlist packets, and its ownership messages that go straight over the LAN."""
    rules = "".join(f"{port} {node.name} {match} drop; " for port in ("iifname", "oifname")
                    for match in ("ether type 0x88b5", "meta l4proto { tcp, udp } th dport 7946"))
    s.shell(network.SWITCH, f"nft 'table bridge silence {{ chain forward {{ type filter hook forward priority 0; {rules} }}; }}'",
            undo="nft delete table bridge silence")


def test_kernel_of_an_unreachable_speaker_does_not_block_a_used_ip(labs: Labs) -> None:
    """The kernel has the IPs, as with IPVS. Its own speaker is no candidate, so only the owner can announce them."""
    s = labs.scenario()
    s.use_local_pods(s.owner)
    silence_speaker(s, s.backend)
    failover.restart_speakers(s.lab, s.args)
    serve(s)
    s.shell(s.backend.name, f"ip addr add {s.ips[0]}/32 dev lo", undo=f"ip addr delete {s.ips[0]}/32 dev lo")
    s.lab.wait_for("the kernel answers too", lambda: s.backend.name in announcers(s, s.ips[0]))
    s.set_endpoints([])
    s.wait_owner(s.backend)
    s.set_endpoints(s.pods)
    s.lab.wait_for("the owner announces the IP again", lambda: s.owner.name in announcers(s, s.ips[0]), 15)
    time.sleep(FIRST_USE_S)
    assert announcers(s, s.ips[0]) == {s.owner.name, s.backend.name}
