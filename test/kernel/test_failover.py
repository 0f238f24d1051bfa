# SPDX-License-Identifier: Apache-2.0
"""Tests failover where the nodes differ, have no address on the clients' VLAN, or use IPVS.

The tests with IPVS come first, because test_networks.py ends with it and a change of kube-proxy's mode is slow."""

import time

import pytest

from test.kernel.lab import FAILOVER_S, MAX_GAP_S, SERVICE, SERVICE_PATH, SYNC_S, KernelLab
from test.kernel.networks import VLAN, Network
from test.lab.client_traffic import TcpProber
from test.lab.process import NotYet
from test.lab.situations import NOT_FORWARDING_S

VLAN_DEVICE = f"eth0.{VLAN}"


def test_a_flushed_ipvs_table_moves_the_ip(lab: KernelLab) -> None:
    """The IP stays on kube-ipvs0, so the owner's kernel refuses connections instead of dropping them. A longer failover time than
    the default adds to the limit."""
    limit = NOT_FORWARDING_S + FAILOVER_S
    lab.prepare(Network(proxy_mode="ipvs"))
    lab.create_service()
    lab.start_speakers()
    lab.settle()
    time.sleep(5)  # only a Service whose endpoints have not changed for 5 s can show that a node does not forward
    probers = [TcpProber(lab.sandbox, ip, interval=0.2) for ip in lab.ips]
    lab.owner.kube_proxy.pause()  # or it would restore the table when the Service's status changes
    try:
        lab.owner.exec("ipvsadm", "--clear")
        time.sleep(limit + 2)
        for prober in probers:
            prober.stop()
        outages = [prober.longest_failure() for prober in probers]
        print(outages)
        assert [0 < outage < limit for outage in outages] == [True] * len(probers), outages
        lab.wait_served_by(lab.standby)
        lab.wait("the move is reported", lambda: (lab.owner.name, "notForwarding") in lab.moves())
    finally:
        for prober in probers:
            prober.stop()
        lab.owner.kube_proxy.resume()


def test_a_service_with_the_ip_of_a_node_is_named_as_the_cause(lab: KernelLab) -> None:
    """IPVS binds the address on every node, so the others can no longer reach the node that really has it."""
    def plugin(*args: str) -> str:
        return lab.sandbox.run([str(lab.build / "kubectl-metallb"), *args], netns=lab.cp.name, env={"KUBECONFIG": str(lab.kubeconfig)},
                               check=False).stdout
    lab.prepare(Network(proxy_mode="ipvs"))
    lab.start_speakers()
    lab.pool("worker", f"{lab.standby.ip}/32", autoAssign=False)
    lab.advertisement("all")
    lab.service(SERVICE, lab.web, annotations={"metallb.io/address-pool": "worker"})
    lab.wait_ips()
    lab.start_proxies()
    lab.wait("a Warning names the risk", lambda: any(e["type"] == "Warning" and "IPVS" in e["message"] for e in lab.events(SERVICE)))
    cause = f"Service default/{SERVICE} has the IP {lab.standby.ip} of node {lab.standby.name}. In IPVS mode"
    for command in (("check",), ("status",), ("why", SERVICE)):
        lab.wait(f"{command[0]} names the cause", lambda c=command: cause in (text := plugin(*c)) or NotYet(text), SYNC_S)
    lab.remove("ipaddresspools", "worker")


@pytest.mark.parametrize("first", ["service", "speakers"])
def test_a_node_without_a_speaker_or_strict_arp_is_no_foreign_host(lab: KernelLab, first: str) -> None:
    """The Service does not request its IP, so the controller would replace an IP that another host uses."""
    lab.prepare(Network(proxy_mode="ipvs", without_strict_arp=(lab.third.name,)))
    if first == "speakers":
        lab.start_speakers(lab.owner, lab.standby)
    lab.advertisement("all")
    lab.service(SERVICE)
    lab.wait_ips()
    (ip,) = lab.ips
    lab.start_proxies()
    lab.wait(f"{lab.third.name} replies for {ip}", lambda: lab.third.mac in lab.replies(ip), SYNC_S)
    # The Pod comes last, so that the speakers cannot announce the IP before kube-proxy has added it to the node.
    lab.api.patch(f"/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/{SERVICE}-v4", lab.endpoint_slice_object(SERVICE, lab.web))
    if first == "service":
        lab.start_speakers(lab.owner, lab.standby)

    def check_no_conflict() -> None:
        assert [e["message"] for e in lab.events(SERVICE) if e["reason"] == "addressConflict"] == []
        assert lab.addresses(SERVICE) == [ip]

    def is_announced() -> bool | NotYet:
        check_no_conflict()
        macs = set(lab.replies(ip))
        return len(macs & {lab.owner.mac, lab.standby.mac}) == 1 or NotYet(macs)

    def is_warned() -> bool | NotYet:
        check_no_conflict()
        conditions = lab.api.get(SERVICE_PATH)["status"].get("conditions", [])
        messages = [x["message"] for x in conditions + [e for e in lab.events(SERVICE) if e["type"] == "Warning"]]
        return any(lab.third.name in m and "strictARP" in m for m in messages) or NotYet(messages)

    lab.wait(f"a speaker replies for {ip}", is_announced, 30)
    lab.wait(f"an event or a condition names {lab.third.name} and strictARP", is_warned)
    assert is_announced()
    lab.wait(f"{ip} leads to the Pod", lambda: lab.client.tcp(ip), SYNC_S)


@pytest.mark.parametrize("missing_on", ["node", "switch"])
def test_a_restart_leaves_no_gap_if_the_first_standby_lacks_the_vlan(lab: KernelLab, missing_on: str) -> None:
    lab.prepare(Network(vlan="address"))
    lab.guest.shell({"node": f"ip -n {lab.standby.name} link delete {VLAN_DEVICE}",
                     "switch": f"bridge vlan del dev {lab.standby.name}-eth0 vid {VLAN}"}[missing_on])
    lab.create_service()
    lab.start_speakers()
    lab.settle()
    for replies in lab.observe(lambda: lab.replace_speaker(lab.owner, gap=2)).values():
        assert replies.gap < MAX_GAP_S
        assert replies.macs == {lab.owner.mac}
    lab.wait_served_by(lab.owner)
    assert lab.moves() == []


@pytest.mark.parametrize("interfaces", [[], [VLAN_DEVICE]], ids=["all_interfaces", "only_the_vlan"])
@pytest.mark.parametrize("vlan", ["link-local", "nothing"], ids=["link_local", "no_address"])
def test_an_absent_speaker_leaves_no_gap_on_a_vlan_without_addresses(lab: KernelLab, vlan: str, interfaces: list[str]) -> None:
    """The IP may move if no standby can reply on the owner's behalf, but the node is not down and must not be reported as such."""
    lab.prepare(Network(vlan=vlan))
    lab.create_service(interfaces=interfaces)
    lab.start_speakers()
    lab.settle()
    seen = lab.observe(lambda: lab.replace_speaker(lab.owner, gap=4 * FAILOVER_S))
    lab.wait_served_by(lab.owner)
    causes = {cause for node, cause in lab.moves() if node == lab.owner.name}
    assert causes <= {"shutdown", "speakerDown"}
    for replies in seen.values():
        assert replies.gap < MAX_GAP_S
        assert causes or replies.macs == {lab.owner.mac}
