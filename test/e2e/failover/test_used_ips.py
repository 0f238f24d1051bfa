# SPDX-License-Identifier: Apache-2.0
"""Whoever had an IP first keeps it. The speakers defend an IP that the cluster has used, even after a pause, and never take one that
another host had before."""
from __future__ import annotations

import time
from collections.abc import Callable

import pytest

from test.lab import lan, network, situations
from test.lab.process import NotYet
from test.lab.scenario import SETTLE_S, Labs, Scenario

pytest_plugins = ["test.lab.scenario_checks"]

SERVICES = "/api/v1/namespaces/default/services"
DEVICE_DELAY_S = 0.04  # in each direction
STATE_FILE_S = 2  # a speaker saves its IPs within this time
CONFIRMED_S = 11  # the condition Announced counts when it has been True for this long
FIRST_USE_S = 5  # more than a speaker needs to probe an IP, and to probe it again


def announcers(s: Scenario, ip: str) -> set[str]:
    macs = s.lab.client.who_has(ip, 0.2)
    return {node.name for node in s.lab.nodes if node.mac in macs}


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


def roll_out_and_replace_pod(s: Scenario) -> None:
    for node in s.lab.nodes:
        s.lab.speakers[node.name].replace_pod(gap=0.5)
        s.wait_ready(node)
        time.sleep(SETTLE_S)
    replace_pod(s)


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


@pytest.mark.parametrize("pause", [replace_pod, cut_power, roll_out_and_replace_pod])
def test_used_ip_is_defended_after_a_pause(labs: Labs, pause: Callable[[Scenario], None]) -> None:
    s = labs.scenario()
    s.serve()
    device = add_slow_device(s)
    pause(s)
    assert_defended(s, device, s.owner.name)


def serve_one_ip(s: Scenario) -> str:
    name = s.reserve()
    del s.services[name][1]
    s.create(name)
    s.wait_owner(s.owner)
    s.lab.wait_announced()
    time.sleep(CONFIRMED_S)
    return name


def test_node_that_was_no_candidate_defends_a_used_ip(labs: Labs) -> None:
    """With the policy Local, only the node with the Pod exchanges messages about the IP."""
    s = labs.scenario()
    s.use_local_pods(s.owner)
    s.start_speakers()
    serve_one_ip(s)
    device = add_slow_device(s)
    remove_endpoints(s)
    s.set_endpoints([s.start_pod(s.standby)])
    assert_defended(s, device, s.standby.name)


def new_service(s: Scenario) -> list[str]:
    s.start_speakers()
    name = s.reserve()
    situations.real_host(s)
    s.create(name)
    return s.ips


def changed_request(s: Scenario) -> list[str]:
    """The condition Announced is still True when the new IP appears."""
    s.start_speakers()
    name = serve_one_ip(s)
    s.services = {name: s.services[s.reserve()][:1]}
    situations.real_host(s)
    s.lab.api.patch(f"{SERVICES}/{name}", {"metadata": {"annotations": {"metallb.io/loadBalancerIPs": ",".join(s.ips)}}})
    return s.ips


def one_of_two_ips(s: Scenario) -> list[str]:
    """A node announces the Service's other IP."""
    s.start_speakers()
    name = s.reserve()
    lan.add_addresses(s, lan.add_host(s), s.ips[0])
    s.create(name)
    return s.ips[:1]


@pytest.mark.parametrize("request_ips", [new_service, changed_request, one_of_two_ips])
def test_printer_keeps_its_address(labs: Labs, request_ips: Callable[[Scenario], list[str]]) -> None:
    s = labs.scenario()
    occupied = request_ips(s)
    for ip in occupied:
        s.lab.wait_for(f"a speaker finds the conflict about {ip}", lambda ip=ip: s.events("addressConflict", ip))
    time.sleep(CONFIRMED_S)
    for pause in (replace_pod, cut_power, roll_out_and_replace_pod):
        outcome = s.measure(lambda pause=pause: pause(s), FIRST_USE_S, connect=False, interval=0.05)
        for ip in occupied:
            assert not set(outcome.ips[ip].responders) & set(s.lab.speakers), f"after {pause.__name__}: {outcome}"
