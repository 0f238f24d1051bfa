# SPDX-License-Identifier: Apache-2.0
"""Tests each kind of network for a single reply, a restart of the owner's speaker, and an owner that is cut off."""

import time

import pytest

from test.kernel.lab import FAILOVER_S, MAX_GAP_S, SERVICE, KernelLab
from test.kernel.networks import VLAN, Network, ipvlan_pod
from test.lab.client_traffic import EstablishedConnections

NETWORKS = {
    "vlan": Network(vlan="address"),
    "vlan_link_local": Network(vlan="link-local"),
    "vlan_no_address": Network(vlan="nothing"),
    "bond_active_backup": Network(bond="active-backup"),
    "bond_lacp": Network(bond="802.3ad"),
    "bond_alb": Network(bond="balance-alb"),
    "bond_tlb": Network(bond="balance-tlb"),
    "bridge_on_vlan_on_bond": Network(bond="active-backup", vlan="address", master="bridge"),
    "vrf": Network(vlan="address", master="vrf"),
    "ipvlan": Network(ipvlan=True),
    "lossy": Network(lossy=True),
    "ipvs_without_strict_arp": Network(proxy_mode="ipvs", without_strict_arp=("node1", "node2", "node3")),
    "ipvs_strict_arp": Network(proxy_mode="ipvs"),
}


def serve(lab: KernelLab, net: Network) -> KernelLab:
    lab.prepare(net)
    lab.create_service(interfaces=[f"eth0.{VLAN}"] if net.master == "vrf" else [])  # an interface in a VRF is used only if it is named
    lab.start_speakers()
    lab.settle()
    return lab


def test_a_bond_changes_its_active_port_without_a_move(lab: KernelLab) -> None:
    serve(lab, NETWORKS["bond_active_backup"])
    active = lab.owner.exec("cat", "/sys/class/net/bond0/bonding/active_slave").strip()

    def pull_cable() -> None:
        lab.guest.shell(f"ip link set {lab.owner.name}-{active} down")
        time.sleep(2 * FAILOVER_S)

    for replies in lab.observe(pull_cable).values():
        assert replies.macs == {lab.owner.mac}
        assert replies.gap < MAX_GAP_S
    assert lab.owner.exec("cat", "/sys/class/net/bond0/bonding/active_slave").strip() != active
    lab.wait_served_by(lab.owner)
    assert lab.moves() == []


@pytest.mark.parametrize("network", ["bond_alb", "bond_tlb"])
def test_a_balancing_bond_survives_the_loss_of_each_port(lab: KernelLab, network: str) -> None:
    """The client keeps its neighbor entries, which may have the MAC address of either port."""
    serve(lab, NETWORKS[network])
    for nic in 2 * lab.network.nics():
        for ip in (*lab.ips, lab.owner.ip):  # The bond remembers only the last of its addresses that a client has asked for.
            lab.client.flush_neighbour(ip)
            lab.client.tcp(ip)
        lab.guest.shell(f"ip link set {lab.owner.name}-{nic} down")
        time.sleep(4)
        unreachable = [ip for ip in lab.ips if not lab.client.tcp(ip, timeout=3)]
        assert not unreachable, (nic, lab.client.run("ip", "neigh").stdout, lab.owner.exec("ip", "-br", "link"), lab.moves())
        lab.guest.shell(f"ip link set {lab.owner.name}-{nic} up")
        time.sleep(4)
    assert lab.moves() == []


def test_a_pod_on_an_ipvlan_reaches_the_ips_of_any_node(lab: KernelLab) -> None:
    """The Pod has the MAC address of its node, so the owner's Pod sends its requests from the owner's own MAC address."""
    serve(lab, NETWORKS["ipvlan"])

    def reaches(pod: str, ip: str) -> bool:
        url = f"http://[{ip}]/" if ":" in ip else f"http://{ip}/"
        return lab.sandbox.run(["curl", "-sS", "--max-time", "10", url], netns=pod, check=False).stdout.startswith("web")

    pods = [ipvlan_pod(node.host).name for node in (lab.standby, lab.owner)]
    assert [(pod, ip) for pod in pods for ip in lab.ips if not reaches(pod, ip)] == []
    assert [e["message"] for e in lab.events(SERVICE) if e["reason"] == "addressConflict"] == []


@pytest.fixture(scope="class", params=NETWORKS)
def served(lab: KernelLab, request: pytest.FixtureRequest) -> KernelLab:
    return serve(lab, NETWORKS[request.param])


class TestEveryNetwork:
    def test_a_request_gets_one_reply(self, served: KernelLab) -> None:
        lab = served
        for ip in lab.ips:
            answers = [lab.replies(ip) for _ in range(5)]
            if lab.kernels_reply_for(ip):
                assert {*macs for macs in answers} == {node.mac for node in lab.nodes}
                lab.wait("a standby warns about strictARP", lambda: lab.speakers[lab.standby.name].lines(event="strictARP"))
                continue
            assert [macs for macs in answers if macs not in ([], [lab.owner.mac])] == []
            assert answers.count([]) <= (3 if lab.network.lossy else 0)

    def test_a_speaker_restarts(self, served: KernelLab) -> None:
        lab = served
        connections = [EstablishedConnections(lab.sandbox, ip, 2, host=lab.client.host) for ip in lab.ips
                       if not lab.kernels_reply_for(ip)]  # if every node replies, the client changes between them at any time
        seen = lab.observe(lambda: lab.replace_speaker(lab.owner, gap=2 * FAILOVER_S))
        unanswered = [c.stop(timeout=20) for c in connections]
        lab.wait_served_by(lab.owner)
        if lab.network.vlan in ("link-local", "nothing"):
            return  # the IPs may move meanwhile, because a standby needs an address on the VLAN to find the owner there
        for ip, replies in seen.items():
            assert replies.gap < MAX_GAP_S
            assert lab.kernels_reply_for(ip) or replies.macs == {lab.owner.mac}
        assert lab.moves() == []
        assert [c.resets for c in connections] == unanswered == [0] * len(connections)

    def test_a_cut_off_owner_is_replaced(self, served: KernelLab) -> None:
        lab = served

        def cut_off() -> None:
            lab.set_forwarding(lab.owner, False)
            lab.wait_served_by(lab.standby)

        try:
            seen = lab.observe(cut_off)
        finally:
            lab.set_forwarding(lab.owner, True)
        # Without an address on the clients' VLAN, no standby can prove that the owner is down there. It waits as long as MetalLB does.
        has_proof = lab.network.vlan not in ("link-local", "nothing")
        earliest, latest, cause = (FAILOVER_S / 2, 2 * FAILOVER_S, "nodeDown") if has_proof else (4.5, 7, "speakerDown")
        for ip, replies in seen.items():
            assert lab.kernels_reply_for(ip) or earliest < replies.gap < latest
        lab.wait("the move is reported", lambda: (lab.owner.name, cause) in lab.moves())
        lab.wait_served_by(lab.owner)
