# SPDX-License-Identifier: Apache-2.0
"""The lab's network: one network namespace each for the switch, the control plane, every node and the client.

    switch:  br0 = the LAN, 10.4.0.0/20 and fd00:10:4::/64      (br1 = an optional management LAN)
    cp       10.4.0.2     the API server
    node1..  10.4.0.11..  eth0 on the LAN; Pod IPs from 10.244.N.0/24 and fd00:10:244:N::/64, assigned to lo (but see vxlan.py)
    client   10.4.0.100   has a route to its own subnet only

Each MAC address ends in the last octet of the host's IPv4 address, which makes packet traces readable."""

from dataclasses import dataclass

LAN4, LAN6 = "10.4.0.0/20", "fd00:10:4::/64"
PODS4, PODS6 = "10.244.0.0/16", "fd00:10:244::/48"
SERVICES = "10.96.0.0/16,fd96::/112"
SWITCH = "switch"


@dataclass(frozen=True)
class Host:
    """A network namespace with a link to the LAN. Its bridge port has the same name."""

    name: str
    number: int
    is_node: bool = False

    @property
    def ip(self) -> str:
        return f"10.4.0.{self.number}"

    @property
    def ip6(self) -> str:
        return f"fd00:10:4::{self.number}"

    @property
    def mgmt_ip(self) -> str:
        return f"172.30.0.{self.number}"

    @property
    def mgmt_ip6(self) -> str:
        return f"fd00:172:30::{self.number}"

    @property
    def mac(self) -> str:
        return f"02:00:0a:04:00:{self.number:02x}"

    @property
    def mgmt_mac(self) -> str:
        return self.mac.replace("02:00:0a", "02:01:0a")

    def pod_ip(self, n: int) -> str:
        return f"10.244.{self.number - 10}.{n}"

    def pod_ip6(self, n: int) -> str:
        return f"fd00:10:244:{self.number - 10}::{n or ''}"


CONTROL_PLANE = Host("cp", 2)
CLIENT = Host("client", 100)


def nodes(count: int) -> list[Host]:
    return [Host(f"node{n}", 10 + n, True) for n in range(1, count + 1)]


# Set before any link exists, so that new links inherit the settings. Addresses are usable immediately (no duplicate address detection), and
# asymmetric routing is allowed, as Kubernetes requires.
SYSCTLS = """
for f in all default; do
        echo 0 >/proc/sys/net/ipv4/conf/$f/rp_filter
        echo 0 >/proc/sys/net/ipv6/conf/$f/accept_dad
        echo 0 >/proc/sys/net/ipv6/conf/$f/dad_transmits
        echo 0 >/proc/sys/net/ipv6/conf/$f/accept_ra
        echo 0 >/proc/sys/net/ipv6/conf/$f/router_solicitations
done
"""
FORWARD = """
echo 1 >/proc/sys/net/ipv4/ip_forward
echo 1 >/proc/sys/net/ipv6/conf/all/forwarding
"""


def _link(host: Host, device: str, bridge: str, port: str, mac: str) -> list[str]:
    return [
        f"ip link add {port} netns {SWITCH} mtu 1500 type veth peer name {device} netns {host.name} address {mac}",
        f"ip -n {SWITCH} link set {port} master {bridge} up",
        f"ip -n {host.name} link set {device} up",
    ]


def lan_link(host: Host, hosts: list[Host], device: str = "eth0") -> list[str]:
    """Returns the commands that create a host's LAN link, addresses and routes."""
    n = host.name
    commands = [*_link(host, device, "br0", n, host.mac), f"ip -n {n} addr add {host.ip}/20 dev {device}",
                f"ip -n {n} addr add {host.ip6}/64 dev {device} nodad"]
    if host == CLIENT:
        return commands
    # Packets to a ClusterIP need some route before kube-proxy rewrites them.
    via = f"via {CONTROL_PLANE.ip} " if host != CONTROL_PLANE else ""
    via6 = f"via {CONTROL_PLANE.ip6} " if host != CONTROL_PLANE else ""
    commands += [f"ip -n {n} route add default {via}dev {device}", f"ip -n {n} -6 route add default {via6}dev {device}"]
    for other in hosts:
        if other.is_node and other != host:
            commands += [f"ip -n {n} route add {other.pod_ip(0)}/24 via {other.ip}",
                         f"ip -n {n} -6 route add {other.pod_ip6(0)}/64 via {other.ip6}"]
    return commands


def host_commands(host: Host, hosts: list[Host], mgmt: bool) -> list[str]:
    n = host.name
    commands = [f"ip netns add {n}", f"ip netns exec {n} sh -e <<'EOF'", SYSCTLS + (FORWARD if host.is_node else ""),
                "EOF", f"ip -n {n} link set lo up", *lan_link(host, hosts)]
    if mgmt and host != CLIENT:
        commands += [*_link(host, "eth1", "br1", f"{n}-m", host.mgmt_mac),
                     f"ip -n {n} addr add {host.mgmt_ip}/24 dev eth1"]
    return commands


def script(hosts: list[Host], mgmt: bool) -> str:
    """Returns a shell script that creates the whole network. Run the script inside the sandbox."""
    commands = ["set -e", f"ip netns add {SWITCH}", f"ip netns exec {SWITCH} sh -e <<'EOF'", SYSCTLS, "EOF"]
    for bridge in ("br0", "br1") if mgmt else ("br0",):
        commands += [f"ip -n {SWITCH} link add {bridge} type bridge stp_state 0 mcast_snooping 0 forward_delay 0",
                     f"ip -n {SWITCH} link set {bridge} up"]
    for host in hosts:
        commands += host_commands(host, hosts, mgmt)
    return "\n".join(commands) + "\n"
