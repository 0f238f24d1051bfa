# SPDX-License-Identifier: Apache-2.0
"""Faults of links, switches and routers. Tests that need the same lab are adjacent, so that they share it."""

import time
from collections.abc import Callable

import pytest

from test.lab import failover, lan, network, situations
from test.lab.lab import API_PORT, Node
from test.lab.process import NotYet
from test.lab.scenario import Labs, Outcome, Scenario
from test.lab.scenario_checks import assert_move_reported, assert_moved_once, assert_no_move_reported, assert_stayed

pytest_plugins = ["test.lab.scenario_checks"]


@pytest.mark.parametrize("fault", [lan.drop_carrier, lan.drop_addresses], ids=["carrier", "addresses"])
def test_owner_reconfigures_its_link(labs: Labs, fault: Callable[[Scenario, Node, float], None]) -> None:
    """As in `netplan apply` or a NIC reset. Gossip uses another link, so the owner could hand over at once. The policy is Local, because
    the kernel forgets masqueraded connections when it loses their address."""
    s = labs.scenario(gossip_on_mgmt=True)
    s.use_local_pods(s.owner, s.standby)
    s.serve()
    outcome = s.measure(lambda: fault(s, s.owner, 0.3), 3, patience=3)
    assert_stayed(outcome)
    assert outcome.worst("failed") or outcome.worst("silence") > 0.2, f"the fault had no effect: {outcome}"
    assert_no_move_reported(outcome)


def hypervisor_outage(labs: Labs, seconds: float) -> Outcome:
    """The standbys reach each other, but neither the owner nor the gateway. The owner runs the Pod, and serves throughout."""
    s = labs.scenario()
    uplink = lan.put_on_hypervisor(s, s.standby, s.backend)
    s.pods = [s.start_pod(s.owner)]
    s.serve(settle=3)
    return s.measure(lambda: lan.block_ports(s, [uplink], seconds), 8, interval=0.05, patience=3)


def test_hypervisor_with_both_standbys_loses_its_uplink(labs: Labs) -> None:
    outcome = hypervisor_outage(labs, 4)
    assert_stayed(outcome)
    assert outcome.worst("failed") == 0, outcome
    assert_no_move_reported(outcome)


def test_side_without_the_gateway_loses_after_a_long_partition(labs: Labs) -> None:
    """By then that side answers too, as with MetalLB. A client that asks just as the uplink returns may follow it for a moment."""
    outcome = hypervisor_outage(labs, 9)
    print(outcome)
    for m in outcome.ips.values():
        assert m.moves == 0 and m.split_brain < 1.5 and m.final == [outcome.scenario.owner.name], outcome


def test_gateway_is_not_awaited_after_its_route_has_gone(labs: Labs) -> None:
    """A standby that still awaited it would announce the IPs, but reply to no client for 5 s."""
    s = labs.scenario()
    s.serve(settle=3)

    def default_routes(via: str, via6: str) -> str:
        return f"ip route replace default {via} dev eth0; ip -6 route del default; ip -6 route add default {via6} dev eth0"
    for node in s.lab.nodes:
        s.shell(node.name, default_routes("", ""), undo=default_routes(f"via {s.lab.cp.ip}", f"via {s.lab.cp.ip6}"))
    time.sleep(1.5)  # The speakers cache the routes for a second.
    outcome = s.measure(lambda: s.power_off(s.owner), 3)
    assert_moved_once(outcome, 1.5)
    assert outcome.worst("silence") < 1.5, outcome


def on_owner(command: str) -> Callable[[Scenario], None]:
    return lambda s: s.shell(s.owner.name, command)


@pytest.mark.parametrize(("change", "is_fast"), [
    (on_owner("ip link delete card0; ip link add card0 type veth peer name card1; ip link set card0 up; ip link set card1 up"), True),
    (on_owner(f"ip -n {network.CLIENT.name} link set card1 down"), True),
    (on_owner("ip addr add 192.168.77.1/24 dev card0"), True),
    (lambda s: situations.set_in_advertisement(s, "interfaces", ["eth0"]), True),
    (on_owner("ip link set card0 address 02:00:00:00:77:01"), False)], ids=["replaced", "no-carrier", "address", "not-advertised", "stays"])
def test_client_on_a_second_card_delays_a_takeover_only_while_it_can_be_there(labs: Labs, change: Callable[[Scenario], None],
                                                                              is_fast: bool) -> None:
    """No standby can ping a card without an address, so the silence of its node proves nothing."""
    s = labs.scenario()
    client = network.CLIENT.name
    s.shell(s.owner.name, f"ip link add card0 type veth peer name card1 netns {client}; ip link set card0 up", undo="ip link delete card0")
    s.shell(client, "ip addr add 192.168.77.2/24 dev card1; ip link set card1 up")
    s.serve(settle=3)
    s.shell(client, f"arping -f -w 5 -I card1 -s 192.168.77.2 {s.ips[0]}")
    change(s)
    time.sleep(1)
    outcome = s.measure(lambda: s.power_off(s.owner), 3 if is_fast else 7, interval=0.05)
    assert_moved_once(outcome, 1.5 if is_fast else 7)
    assert is_fast or outcome.ips[s.ips[0]].outage > 4, outcome


def test_scenario_does_not_inherit_a_late_kube_proxy(labs: Labs) -> None:
    """Tests the lab. TCP retransmits after about 13 and 26 s, so the owner's kube-proxy stays behind long after this outage has ended.
    The next scenario would then begin with a move, because the owner really does not forward."""
    s = labs.scenario()
    s.serve()
    situations.filter_input(s, s.owner.name, f"tcp sport {API_PORT} drop")
    s.label(s.owner, "example.com/outage")  # gives the API server something to send
    time.sleep(14)
    s = labs.scenario()
    s.serve()
    assert not s.counted_moves()


def test_scenario_does_not_inherit_a_kube_proxy_that_retries_a_watch(labs: Labs) -> None:
    """Tests the lab. After a lost connection, kube-proxy retries each watch with a backoff of its own. It may then know the next
    scenario's Services long before their endpoints. A missing permission makes that order certain."""
    s = labs.scenario()
    s.serve()
    role, proxy = "/apis/rbac.authorization.k8s.io/v1/clusterroles/system:node-proxier", s.standby.kube_proxy
    assert proxy
    rules = s.lab.api.get(role)["rules"]
    s.lab.api.patch(role, {"rules": [rule for rule in rules if "endpointslices" not in rule["resources"]]})
    s.undo.callback(s.lab.api.patch, role, {"rules": rules})
    s.standby.exec("ss", "--kill", "dport", str(API_PORT))
    s.lab.wait_for("the backoff is more than 12 s", lambda: proxy.log().count("failed to list *v1.EndpointSlice") >= 5, 60)
    assert_moved_once(situations.shutdown(labs), 0)


def test_takeover_that_no_client_saw_is_not_reported(labs: Labs) -> None:
    """The switch forwards nothing while it reboots, so each standby takes the IPs over on its own. The client asks only afterwards."""
    s = labs.scenario()
    s.serve(settle=3)
    s.reusable = False  # the connections to the API server take long to recover
    lan.block_ports(s, [h.name for h in s.lab.hosts], 36)
    time.sleep(3)
    outcome = s.measure(lambda: None, 7, interval=0.05, patience=3)
    assert s.lab.speakers[s.standby.name].lines(event="serviceAnnounced"), "the standby did not take over"
    assert_stayed(outcome)
    assert all(m.final == [s.owner.name] for m in outcome.ips.values()), outcome
    assert_no_move_reported(outcome)


def test_one_of_two_nodes_dies_with_the_router(labs: Labs) -> None:
    """The standby is left without a witness. The router is the host of the API server."""
    s = labs.scenario(nodes=2)
    s.serve(settle=3)
    s.reusable = False

    def fail() -> None:
        s.shell(network.SWITCH, f"ip link set {s.lab.cp.name} down")
        s.power_off(s.owner)
    outcome = s.measure(fail, 9, interval=0.05)
    assert_moved_once(outcome, 7)
    assert_move_reported(outcome, "nodeDown", events=False)


def test_new_address_of_a_running_node_is_named(labs: Labs) -> None:
    """The API server is on another link, so that the speaker can report at once."""
    s = labs.scenario(mgmt=True)
    s.serve()
    s.reusable = False
    s.shell(s.owner.name, f"sysctl -w net.ipv4.conf.eth0.promote_secondaries=1; ip addr add 10.4.0.61/20 dev eth0; "
            f"ip addr delete {s.owner.ip}/20 dev eth0")
    for command in (["check"], ["status"], ["why", "-n", "default", *s.services]):
        def names_the_address(command: list[str] = command) -> bool | NotYet:
            output = s.plugin(*command)
            return f"bind address {s.owner.ip}" in output and "port 7946" not in output or NotYet(output)
        s.lab.wait_for(f"{command[0]} names the address", names_the_address, 45, 1)


def test_address_that_all_nodes_have_is_named(labs: Labs) -> None:
    """Under Vagrant, each kubelet chooses the address of its own NAT interface, so a speaker reaches only itself."""
    s, shared = labs.scenario(), "10.0.2.15"
    s.reusable = False
    for name, speaker in s.lab.speakers.items():
        s.shell(name, f"ip addr add {shared}/32 dev lo")
        s.lab.api.patch(f"/api/v1/nodes/{name}/status", {"status": {"addresses": [{"type": "InternalIP", "address": shared}]}})
        speaker.delete_pod()
        speaker.ips = [shared]
        speaker.create_pod()
    failover.restart_speakers(s.lab, s.args)
    s.create(service := s.reserve())
    advice = f"the same address {shared}. Give each kubelet its own with --node-ip"
    held = s.lab.wait_for("a speaker hears another one on the LAN",
                          lambda: [e["message"] for e in s.lab.events(service) if e["reason"] == "announceHeld"], 45, 1)
    assert all(advice in message for message in held), held
    for command in (["check"], ["status"], ["why", "-n", "default", service]):
        s.lab.wait_for(f"{command[0]} names the address",
                       lambda c=command: advice in (text := s.plugin(*c)) and "7946" not in text or NotYet(text), 45, 1)
