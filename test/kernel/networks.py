# SPDX-License-Identifier: Apache-2.0
"""The ways in which the nodes are connected to the guest's switch, as shell scripts for the guest.

    outside                     guest
    cp, client ---- vec0 ---+
                            +-- br0 == node1, node2, node3
    vlan-client --- vec1 ---+

The LAN of test/lab/network.py is untagged. It carries the nodes' own addresses, gossip and the API. VLAN 10 is tagged on the nodes' ports,
and has a client of its own. All interfaces of a node have the same MAC address."""

from dataclasses import dataclass

from test.lab import network
from test.lab.lab import API_PORT
from test.lab.network import CONTROL_PLANE, Host

VLAN = 10
VLAN4, VLAN6 = "10.5.0.0/24", "fd00:10:5::/64"


class VlanHost(Host):
    """A host with its addresses on the VLAN."""

    @property
    def ip(self) -> str:
        return f"10.5.0.{self.number}"

    @property
    def ip6(self) -> str:
        return f"fd00:10:5::{self.number}"


VLAN_CLIENT = VlanHost("vlan-client", 101)
TAPS = ["lan-tap", "vlan-tap"]


@dataclass(frozen=True)
class Network:
    """How every node is connected, and how its kube-proxy runs."""

    bond: str = ""  # the bonding mode; empty: a single NIC
    # What a node has on the VLAN: "address", "link-local" or "nothing". Empty: there is no VLAN, and the clients are on the LAN.
    vlan: str = ""
    master: str = ""  # "bridge" or "vrf": the master of the VLAN interface
    ipvlan: bool = False  # each node has a Pod on an ipvlan
    lossy: bool = False
    proxy_mode: str = "iptables"
    without_strict_arp: tuple[str, ...] = ()  # node names

    @property
    def uplink(self) -> str:
        return "bond0" if self.bond else "eth0"

    @property
    def client(self) -> Host:
        return VLAN_CLIENT if self.vlan else network.CLIENT

    @property
    def has_ipv6(self) -> bool:
        """Without a link-local address, a node cannot resolve its IPv6 clients."""
        return self.vlan != "nothing"

    def nics(self) -> list[str]:
        return ["eth0", "eth1"] if self.bond else ["eth0"]

    def ports(self, node: str) -> list[str]:
        """Returns the node's ports of br0."""
        return [f"{node}-lag"] if self.bond == "802.3ad" else [f"{node}-{nic}" for nic in self.nics()]


def batch(program: str, commands: list[str]) -> str:
    """Runs all commands in one process, because a new process is slow in the guest."""
    return "\n".join([f"{program} -batch - <<EOF", *commands, "EOF", ""]) if commands else ""


def outside() -> str:
    """Returns the script for the sandbox, which creates the taps and the VLAN's client."""
    client = VLAN_CLIENT
    return (f"ip netns add {client.name}\nip netns exec {client.name} sh -ec '{network.SYSCTLS}'\n" +
            batch(f"ip -n {network.SWITCH}", [
                "link add vlan type bridge mcast_snooping 0", "link set vlan up",
                f"link add {client.name} up master vlan type veth peer name eth0 netns {client.name} address {client.mac}",
                *(f"tuntap add {tap} mode tap\nlink set {tap} up master {bridge}" for tap, bridge in zip(TAPS, ("br0", "vlan")))]) +
            batch(f"ip -n {client.name}", ["link set lo up", "link set eth0 up", f"addr add {client.ip}/24 dev eth0",
                                           f"addr add {client.ip6}/64 dev eth0 nodad"]))


def switch() -> str:
    return ("echo 1 >/proc/sys/net/ipv6/conf/all/disable_ipv6\n" +
            batch("ip", ["link add br0 up type bridge vlan_filtering 1 mcast_snooping 0", "link set vec0 up master br0",
                         "link set vec1 up master br0"]) +
            batch("bridge", ["vlan del dev vec1 vid 1", f"vlan add dev vec1 vid {VLAN} pvid untagged"]))


def new_namespace(name: str) -> str:
    # With tcp_l3mdev_accept, a Pod on the node's loopback interface also accepts connections from a VRF.
    sysctls = network.SYSCTLS + network.FORWARD + "echo 1 >/proc/sys/net/ipv4/tcp_l3mdev_accept"
    return f"[ ! -e /run/netns/{name} ] || ip netns delete {name}\nip netns add {name}\nip netns exec {name} sh -ec '{sysctls}'\n"


def ipvlan_pod(node: Host) -> Host:
    """Returns the addresses of the node's Pod on an ipvlan."""
    return Host(f"{node.name}-pod", node.number + 20)


def _bond(name: str, mode: str, members: list[str], options: str = "") -> list[str]:
    return [f"link add {name} {options} type bond mode {mode} miimon 100" + " lacp_rate fast" * (mode == "802.3ad"),
            *(f"link set {member} master {name}" for member in members)]


def _switch_side(net: Network, node: Host) -> list[str]:
    cables = [f"{node.name}-{nic}" for nic in net.nics()]
    commands = [f"link add {cable} type veth peer name {nic} netns {node.name}" for cable, nic in zip(cables, net.nics())]
    if net.bond == "802.3ad":
        commands += _bond(f"{node.name}-lag", net.bond, cables)
    return commands + [f"link set {port} up master br0" for port in net.ports(node.name)]


def _lan(net: Network, node: Host, nodes: list[Host]) -> list[str]:
    commands = _bond("bond0", net.bond, net.nics(), f"address {node.mac}") if net.bond else [f"link set eth0 address {node.mac}"]
    commands += ["link set lo up", f"link set {net.uplink} up", f"addr add {node.ip}/20 dev {net.uplink}",
                 f"addr add {node.ip6}/64 dev {net.uplink} nodad", f"route add default via {CONTROL_PLANE.ip}",
                 f"route add ::/0 via {CONTROL_PLANE.ip6}"]
    for other in set(nodes) - {node}:
        commands += [f"route add {other.pod_ip(0)}/24 via {other.ip}", f"route add {other.pod_ip6(0)}/64 via {other.ip6}"]
    return commands


def _vlan(net: Network, node: Host) -> list[str]:
    device, me = f"{net.uplink}.{VLAN}", VlanHost(node.name, node.number)
    commands = [f"link add {device} link {net.uplink} type vlan id {VLAN}"]
    if net.vlan == "nothing":
        commands += [f"link set {device} addrgenmode none"]
    commands += [f"link set {device} up"]
    if net.master == "bridge":
        commands += [f"link add br10 up address {node.mac} type bridge", f"link set {device} master br10"]
        device = "br10"
    if net.master == "vrf":
        commands += ["link add red up type vrf table 10", f"link set {device} master red"]
    if net.vlan == "address":
        commands += [f"addr add {me.ip}/24 dev {device}", f"addr add {me.ip6}/64 dev {device} nodad"]
    else:
        commands += [f"route add {subnet} dev {device}" for subnet in (VLAN4, VLAN6)]
    if net.master == "vrf":  # leak the routes between the clients and the Pods
        commands += [f"route add {subnet} dev {device}" for subnet in (VLAN4, VLAN6)]
        for other in set(network.nodes(3)) - {node}:
            commands += [f"route add {other.pod_ip(0)}/24 via {other.ip} dev {net.uplink} table 10",
                         f"route add {other.pod_ip6(0)}/64 via {other.ip6} dev {net.uplink} table 10"]
    return commands


def _ipvlan(node: Host) -> str:
    """The kernel passes no frames from an ipvlan's parent to its Pods, so the node reaches its Pod through an ipvlan of its own."""
    pod, own = ipvlan_pod(node), Host(node.name, node.number + 30)
    return (new_namespace(pod.name) +
            batch(f"ip -n {node.name}", [
                "link add ipvl0 link eth0 up type ipvlan mode l2", f"addr add {own.ip}/32 dev ipvl0",
                f"addr add {own.ip6}/128 dev ipvl0 nodad", f"route add {pod.ip} dev ipvl0", f"route add {pod.ip6} dev ipvl0",
                f"link add net1 link eth0 netns {pod.name} type ipvlan mode l2"]) +
            batch(f"ip -n {pod.name}", ["link set net1 up", f"addr add {pod.ip}/20 dev net1", f"addr add {pod.ip6}/64 dev net1 nodad"]))


def _loss(port: str) -> list[str]:
    """Spares the API, because a stopping speaker hands its IPs over if it cannot read its Pod at once."""
    return [f"qdisc add dev {port} root handle 1: prio bands 2 priomap {'0 ' * 16}",
            f"qdisc add dev {port} parent 1:1 netem loss 5% delay 10ms 5ms",
            *(f"filter add dev {port} parent 1: protocol ip u32 match ip {end} {API_PORT} 0xffff flowid 1:2" for end in ("sport", "dport"))]


def connect(net: Network, nodes: list[Host]) -> str:
    ports = [*net.ports(node.name) for node in nodes]
    script = batch("ip", [*_switch_side(net, node) for node in nodes])
    script += batch("bridge", [f"vlan add dev {port} vid {VLAN}" for port in ports])
    for node in nodes:
        script += batch(f"ip -n {node.name}", _lan(net, node, nodes) + (_vlan(net, node) if net.vlan else []))
        script += _ipvlan(node) if net.ipvlan else ""
    return script + batch("tc", [*_loss(port) for port in ("vec0", *ports) if net.lossy])


def disconnect(net: Network, nodes: list[Host]) -> str:
    """Deletes what connect() has created. Ignores errors, because connect() may have failed halfway. A VLAN or an ipvlan is deleted with
    its parent."""
    script = "set +e\n" + "tc qdisc delete dev vec0 root\n" * net.lossy
    for node in nodes:
        script += batch(f"ip -force -n {node.name}", [f"link delete {device}" for device in ("br10", "red", "bond0", *net.nics())])
    return script + batch("ip -force", [f"link delete {node.name}-lag" for node in nodes]) + "true"
