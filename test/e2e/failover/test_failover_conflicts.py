# SPDX-License-Identifier: Apache-2.0
"""Exactly one host must answer for an IP: at its first use, when something else on the network answers too, and when the speakers cannot
hear each other. test/lab/situations.py and test/lab/lan.py describe each network. The controller skips a new IP that another host uses."""

import itertools
import json
import time
from collections.abc import Callable
from typing import Any

import pytest

from test.lab import frames, lan, network, situations
from test.lab.process import NotYet
from test.lab.scenario import Labs, Outcome, Scenario
from test.lab.scenario_checks import assert_move_reported, assert_moved_once

pytest_plugins = ["test.lab.scenario_checks"]


def nodes_seen(outcome: Outcome) -> set[str]:
    return {*m.responders for m in outcome.ips.values()} & set(outcome.scenario.lab.speakers)


def warnings(outcome: Outcome) -> list[str]:
    """Returns the reasons of the Services' Warning events."""
    s = outcome.scenario
    return [e["reason"] for name in s.services for e in s.lab.events(name) if e["type"] == "Warning"]


def assert_announced(outcome: Outcome, within: float) -> None:
    print(outcome)
    owner = outcome.scenario.owner.name
    assert nodes_seen(outcome) == {owner}, outcome
    for m in outcome.ips.values():
        assert owner in m.final and m.responders[owner].announcements and m.responders[owner].first < within, outcome


def test_stale_entry_does_not_block_first_use(labs: Labs) -> None:
    outcome = situations.first_use(labs, situations.stale_entry, 3)
    assert_announced(outcome, 2)
    assert "addressConflict" not in warnings(outcome)
    for ip in outcome.ips:
        assert outcome.scenario.lab.client.tcp(ip)


@pytest.mark.parametrize("router", [situations.proxy_arp_gateway, situations.proxy_arp_host], ids=["default-gateway", "other-router"])
def test_proxy_arp_does_not_block_first_use(labs: Labs, router: Callable[[Scenario], None]) -> None:
    outcome = situations.first_use(labs, router, 5)
    assert_announced(outcome, 5)
    assert set(warnings(outcome)) == {"proxyARP"}
    for ip in outcome.ips:
        events = outcome.scenario.events("proxyARP", ip)
        assert len(events) == 1 and "proxy" in events[0]["message"].lower(), events


def test_probe_from_a_switch_does_not_delay_first_use(labs: Labs) -> None:
    outcome = situations.first_use(labs, lan.device_tracking_switch, 3)
    assert_announced(outcome, 1)
    assert not warnings(outcome)


@pytest.mark.parametrize("host", [situations.real_host, situations.firewalled_host], ids=["open", "firewalled"])
def test_real_host_blocks_first_use(labs: Labs, host: Callable[[Scenario], Any]) -> None:
    outcome = situations.first_use(labs, host, 6)
    print(outcome)
    assert not nodes_seen(outcome) and all(m.final for m in outcome.ips.values()), outcome
    assert set(warnings(outcome)) == {"addressConflict"}


def test_yielded_ip_stays_yielded(labs: Labs) -> None:
    outcome = situations.changes_after_yielding(labs)
    print(outcome)
    assert not nodes_seen(outcome) and all(m.final for m in outcome.ips.values()), outcome


@pytest.mark.parametrize("drop_probes", [False, True], ids=["probes-pass", "probes-dropped"])
def test_one_owner_without_gossip(labs: Labs, drop_probes: bool) -> None:
    """From 5 s after the power loss, one node answers for each IP and no other node claims it."""
    outcome = situations.power_loss_without_gossip(labs, drop_probes)
    print(outcome)
    for m in outcome.ips.values():
        late = [name for name, r in m.responders.items() if r.last >= 5]
        assert len(late) == 1 and m.final == late, outcome
        assert m.responders[late[0]].first < 5 and m.silence < 5, outcome


def test_handover_on_isolated_ports(labs: Labs) -> None:
    outcome = situations.handover_on_isolated_ports(labs)
    print(outcome)
    assert outcome.worst("split_brain") < 1, outcome
    assert_moved_once(outcome, 1)
    assert all(m.responders[outcome.scenario.owner.name].last < 1 for m in outcome.ips.values()), outcome
    assert_move_reported(outcome, "ineligible")


# ---- the controller skips a new IP that another host uses (docs/conflicts.md) ----

BLOCKS = itertools.count(1)  # a skipped address stays set aside after its test, so each test needs a new range
SERVICES = "/api/v1/namespaces/default/services"
REACTION_S = 3  # more than the controller needs to replace an IP once the speaker has recorded its event
FINAL_S = 5  # an IP that has been in the status for this long is never replaced


class Overlap:
    """A pool of six addresses per family, and the hosts and Services of one test."""

    def __init__(self, labs: Labs, *speaker_args: str) -> None:
        self.s = labs.scenario(*speaker_args)
        self.lab, n = self.s.lab, next(BLOCKS)
        # New names, because restarted speakers keep the ServiceL2Status objects of the previous test for a while.
        self.pool, self.web, self.second = f"overlap{n}", f"web{n}", f"second{n}"
        self.v4, self.v6 = [f"10.4.4.{8 * n + i}" for i in range(6)], [f"fd00:10:4:0:fb::{n:x}{i}" for i in range(6)]
        self.hosts: list[network.Host] = []
        self.lab.pool(self.pool, f"{self.v4[0]}-{self.v4[-1]}", f"{self.v6[0]}-{self.v6[-1]}", autoAssign=False)
        self.s.undo.callback(self.lab.remove, "ipaddresspools", self.pool)
        self.s.start_speakers()
        time.sleep(REACTION_S)  # the speakers publish their first reports

    def host(self, *ips: str) -> network.Host:
        self.hosts.append(lan.add_host(self.s, index=len(self.hosts)))
        lan.add_addresses(self.s, self.hosts[-1], *ips)
        return self.hosts[-1]

    def service(self, name: str, annotations: dict[str, str] | None = None, **spec: Any) -> None:
        self.s.services[name] = []
        self.lab.service(name, self.s.pods, annotations={"metallb.io/address-pool": self.pool, **(annotations or {})}, **spec)
        self.s.undo.callback(self.lab.delete_service, name)

    def wait_ips(self, name: str, *ips: str) -> None:
        self.lab.wait_for(f"{name} has {ips}", lambda: (found := self.lab.addresses(name)) == list(ips) or NotYet(found))

    def wait_serves(self, name: str, *ips: str) -> None:
        self.wait_ips(name, *ips)
        for ip in ips:
            self.lab.wait_for(f"{name} answers on {ip}", lambda ip=ip: self.lab.client.tcp(ip))

    def messages(self, name: str, reason: str) -> list[str]:
        return sorted(e["message"] for e in self.lab.events(name) if e["reason"] == reason for _ in range(e.get("count") or 1))

    def wait_events(self, name: str, reason: str, n: int) -> list[str]:
        return self.lab.wait_for(f"{n} {reason} events", lambda: m if len(m := self.messages(name, reason)) == n else NotYet(m))

    def assert_keeps(self, ip: str, *names: str) -> None:
        """Waits until a speaker has found the conflict, and checks that the controller leaves the Services alone."""
        self.lab.wait_for("a speaker finds the conflict", lambda: any(self.messages(name, "addressConflict") for name in names))
        time.sleep(REACTION_S)
        for name in names:
            assert self.lab.addresses(name) == [ip] and not self.messages(name, "AddressInUse")

    def restart_controller(self, *args: str) -> None:
        assert self.lab.controller
        self.lab.controller.kill()
        self.lab.controller.start(args=list(args) or None)

    def plugin(self, *args: str) -> str:
        return self.lab.sandbox.run([str(self.lab.build / "kubectl-metallb"), *args], netns=self.lab.cp.name, check=False,
                                    env={"KUBECONFIG": str(self.lab.kubeconfig)}).stdout


@pytest.mark.parametrize("kill", [False, True], ids=["running", "controller-killed"])
def test_service_answers_on_the_fourth_address(labs: Labs, kill: bool) -> None:
    o = Overlap(labs)
    hosts = [o.host(ip) for ip in o.v4[:3]]
    started = time.monotonic()
    o.service(o.web)
    if kill:
        o.lab.wait_for("the first address is skipped", lambda: o.lab.addresses(o.web) not in ([], o.v4[:1]), pause=0.01)
        o.restart_controller()
    o.wait_serves(o.web, o.v4[3])
    seconds = time.monotonic() - started
    print(f"the Service answers after {seconds:.1f} s")
    assert seconds < 10
    for ip, host in zip(o.v4, hosts):
        assert set(o.lab.client.who_has(ip)) == {host.mac}
    if not kill:  # a killed controller loses the events that it has not sent yet
        events = o.wait_events(o.web, "AddressInUse", 3)
        assert all(any(m.startswith(f"{ip} was skipped") and host.mac in m for m in events) for ip, host in zip(o.v4, hosts)), events

    counts = {"assignedIPv4": 1, "availableIPv4": 2, "withheldIPv4": 3}
    o.lab.wait_for("the pool counts them", lambda: counts.items() <= (status := o.lab.pool_status(o.pool)).items() or NotYet(status))
    pool = next(p for p in json.loads(o.plugin("pools", "-o", "json"))["pools"] if p["name"] == o.pool)
    assert pool["ipv4"]["withheld"] == 3 and pool["setAside"] == [{"ip": ip, "mac": host.mac} for ip, host in zip(o.v4, hosts)]
    assert f"pool {o.pool}: {o.v4[0]} is set aside, because another host (MAC {hosts[0].mac}) uses it" in o.plugin("pools")
    assert f"the controller skipped IPs that other hosts use: {o.v4[0]} (MAC {hosts[0].mac}), " in o.plugin("why", o.web)
    o.service(o.second)
    o.wait_serves(o.second, o.v4[4])
    assert not o.messages(o.second, "AddressInUse")


def test_ip_is_settled_before_the_pods_are_ready(labs: Labs) -> None:
    o = Overlap(labs)
    o.host(o.v4[0])
    o.lab.service(o.web, [], annotations={"metallb.io/address-pool": o.pool})
    o.s.undo.callback(o.lab.delete_service, o.web)
    o.wait_ips(o.web, o.v4[1])
    time.sleep(5)
    o.host(o.v4[1])
    o.lab.delete_endpoint_slices(o.web)
    o.lab.api.create("/apis/discovery.k8s.io/v1/namespaces/default/endpointslices", o.lab.endpoint_slice_object(o.web, o.lab.web))
    o.lab.wait_for("a speaker finds the conflict", lambda: any(o.v4[1] in m for m in o.messages(o.web, "addressConflict")), 60)
    time.sleep(REACTION_S)
    assert o.lab.addresses(o.web) == [o.v4[1]]


def test_same_mac_three_times_ends_the_search(labs: Labs) -> None:
    o = Overlap(labs)
    host = o.host(*o.v4[:4])
    o.service(o.web)
    last = next(m for m in o.wait_events(o.web, "AddressInUse", 3) if m.startswith(o.v4[2]))
    assert f"was not replaced, although another host (MAC {host.mac})" in last and "proxy ARP" in last
    assert last in o.plugin("why", o.web)
    o.restart_controller()
    time.sleep(REACTION_S)
    assert o.lab.addresses(o.web) == [o.v4[2]] and len(o.messages(o.web, "AddressInUse")) == 3


@pytest.mark.parametrize("family", [0, 1], ids=["ipv4", "ipv6"])
def test_dual_stack_service_keeps_its_other_ip(labs: Labs, family: int) -> None:
    o = Overlap(labs)
    o.host((o.v4, o.v6)[family][0])
    o.service(o.web, ipFamilyPolicy="RequireDualStack")
    o.wait_serves(o.web, o.v4[1 - family], o.v6[family])


def test_ip_is_replaced_before_the_service_has_endpoints(labs: Labs) -> None:
    """A script may read the IP long before the Pods are ready."""
    o = Overlap(labs)
    o.host(o.v4[0], o.v6[0])
    o.s.pods = []
    started = time.monotonic()
    o.service(o.web, ipFamilyPolicy="RequireDualStack")
    o.wait_ips(o.web, o.v4[1], o.v6[1])
    assert time.monotonic() - started < FINAL_S
    time.sleep(REACTION_S)
    assert not o.lab.client.who_has(o.v4[1]) and not o.lab.client.who_has(o.v6[1]), "an IP without endpoints is announced"
    o.s.set_endpoints(o.lab.web)
    o.wait_serves(o.web, o.v4[1], o.v6[1])


def test_ip_is_final_after_five_seconds(labs: Labs) -> None:
    """The other host appears after that time, and before the first endpoint."""
    o = Overlap(labs)
    o.s.pods = []
    o.service(o.web, ipFamilyPolicy="RequireDualStack")
    o.wait_ips(o.web, o.v4[0], o.v6[0])
    time.sleep(FINAL_S)
    o.host(o.v4[0], o.v6[0])
    o.s.set_endpoints(o.lab.web)
    o.lab.wait_for("a speaker finds the conflict", lambda: o.messages(o.web, "addressConflict"))
    time.sleep(REACTION_S)
    assert o.lab.addresses(o.web) == [o.v4[0], o.v6[0]]
    assert all("was not replaced" in message for message in o.messages(o.web, "AddressInUse"))


def test_node_without_a_speaker_is_no_foreign_host(labs: Labs) -> None:
    """The node has every Service IP on a local interface and answers ARP for them, as with kube-proxy in IPVS mode without strictARP."""
    o = Overlap(labs)
    host = lan.add_host(o.s)
    o.lab.api.create("/api/v1/nodes", {"metadata": {"name": "worker9"}, "status": {
        "addresses": [{"type": "InternalIP", "address": host.ip}], "conditions": [{"type": "Ready", "status": "True"}]}})
    o.s.undo.callback(o.lab.api.delete, "/api/v1/nodes/worker9")
    o.s.shell(host.name, "\n".join(f"ip addr add {ip}/32 dev lo" for ip in o.v4))
    o.service(o.web)
    speakers = {n.mac for n in o.lab.nodes}
    o.lab.wait_for("a speaker answers", lambda: speakers & set(macs := o.lab.client.who_has(o.v4[0])) or NotYet(macs), 10)
    assert host.mac in o.lab.client.who_has(o.v4[0]), "the node does not answer"

    def warned() -> bool | NotYet:
        messages = [e["message"] for e in o.lab.events(o.web) if e["type"] == "Warning"]
        return any("worker9" in m and "strictARP" in m for m in messages) or NotYet(messages)
    o.lab.wait_for("a warning names the node and strictARP", warned)
    time.sleep(REACTION_S)
    assert o.lab.addresses(o.web) == [o.v4[0]] and len(speakers & set(o.lab.client.who_has(o.v4[0]))) == 1
    assert not o.messages(o.web, "AddressInUse") and not o.messages(o.web, "addressConflict")


def test_requested_ip_never_changes(labs: Labs) -> None:
    o = Overlap(labs)
    o.host(o.v4[0])
    o.service(o.web, {"metallb.io/loadBalancerIPs": o.v4[0]})
    o.assert_keeps(o.v4[0], o.web)


def test_shared_ip_never_changes(labs: Labs) -> None:
    o = Overlap(labs)
    o.host(o.v4[0])
    for name, port in ((o.web, 80), (o.second, 81)):
        o.service(name, {"metallb.io/allow-shared-ip": "key"}, port=port)
    o.assert_keeps(o.v4[0], o.web, o.second)


@pytest.mark.parametrize("policy", ["SingleStack", "RequireDualStack"])
def test_working_ip_never_changes(labs: Labs, policy: str) -> None:
    """Seconds after the assignment, the owner yields the IP to another host. Then new speakers find that host at first use."""
    o = Overlap(labs, "--conflict-policy=yield")
    ips = [o.v4[0], o.v6[0]][:1 if policy == "SingleStack" else 2]
    o.service(o.web, ipFamilyPolicy=policy)
    o.wait_serves(o.web, *ips)
    o.lab.wait_announced()
    host = o.host(ips[0])
    with frames.RawSocket(o.lab.sandbox, host) as link:
        def yielded() -> bool:
            link.send(frames.arp(host.mac, ips[0], ips[0]))
            return set(o.lab.client.who_has(ips[0], 0.1)) == {host.mac}
        o.lab.wait_for("only the other host answers", yielded)
    time.sleep(2 * REACTION_S)
    assert o.lab.addresses(o.web) == ips
    o.s.start_speakers()
    time.sleep(2 * REACTION_S)
    assert o.lab.addresses(o.web) == ips and not o.messages(o.web, "AddressInUse")


def test_ip_from_another_controller_never_changes(labs: Labs) -> None:
    """The Service is seconds old and has never been announced, but its status was written as MetalLB writes it."""
    o = Overlap(labs)
    o.host(o.v4[0])
    assert o.lab.controller
    o.lab.controller.kill()
    o.service(o.web, {"metallb.io/ip-allocated-from-pool": o.pool})
    o.lab.api.patch(f"{SERVICES}/{o.web}/status", {"status": {"loadBalancer": {"ingress": [{"ip": o.v4[0]}]}}})
    o.lab.controller.start()
    o.lab.wait_for("the controller counts the IP", lambda: o.lab.pool_status(o.pool).get("assignedIPv4") == 1)
    o.assert_keeps(o.v4[0], o.web)


def test_on_conflict_keep(labs: Labs) -> None:
    o = Overlap(labs)
    o.host(o.v4[0])
    o.restart_controller("--on-conflict=keep")
    o.s.undo.callback(o.restart_controller)
    o.service(o.web)
    o.assert_keeps(o.v4[0], o.web)


@pytest.mark.parametrize("policy", ["SingleStack", "RequireDualStack"])
def test_ordinary_service_needs_no_extra_write(labs: Labs, policy: str) -> None:
    """One write assigns the IPs and one reports the announcement. Each further node that announces may add one."""
    o = Overlap(labs)
    version = o.lab.api.get(SERVICES)["metadata"]["resourceVersion"]
    o.service(o.web, ipFamilyPolicy=policy)
    o.lab.wait_announced()
    watch = o.lab.kubectl("get", "--raw", f"{SERVICES}?watch=1&resourceVersion={version}&timeoutSeconds={REACTION_S}")
    versions = [json.loads(line)["object"]["status"] for line in watch.splitlines()]
    announced = [str([c for c in v["conditions"] if c["type"] == "metallb.io/Announced"]) for v in versions[1:]]
    assert len(announced) >= 2 and all(a != b for a, b in zip(announced, announced[1:])), versions
    assert (" assigned at " in str(versions[-1])) == (policy != "SingleStack"), versions
