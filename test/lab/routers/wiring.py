# SPDX-License-Identifier: Apache-2.0
"""The network namespaces and links of router number N (from 1).

    nodes --- LAN --- eth0 10.4.0.(200+N)  router  eth1 10.8.N.1 --- eth0 10.8.N.100  client

IPv6 uses fd00:10:4::(200+N) and fd00:10:8:N::/64."""

import ipaddress
from dataclasses import dataclass

from test.lab import network

FIRST_HOST_NUMBER = 200
# Both policies hash addresses and ports. Policy 1 reuses the hash of the client's socket, which survives a veth and changes with each
# retransmission timeout. It is only the fallback for kernels before 5.14.
ECMP = """
for family in ipv4 ipv6; do
        cd /proc/sys/net/$family
        echo 1 >fib_multipath_hash_policy
        [ ! -e fib_multipath_hash_fields ] || { echo 55 >fib_multipath_hash_fields; echo 3 >fib_multipath_hash_policy; }
done
"""


@dataclass(frozen=True)
class ClientHost(network.Host):
    """The host behind a router. `number` is N."""

    def address(self, family: int, host: int) -> str:
        return f"10.8.{self.number}.{host}" if family == 4 else f"fd00:10:8:{self.number}::{host}"

    def cidr(self, family: int, host: int) -> str:
        return f"{self.address(family, host)}/{24 if family == 4 else 64}"

    @property
    def ip(self) -> str:
        return self.address(4, 100)

    @property
    def ip6(self) -> str:
        return self.address(6, 100)


def link_local(mac: str) -> str:
    """Returns the address that the kernel derives from a MAC address (EUI-64)."""
    raw = bytes.fromhex(mac.replace(":", ""))
    return str(ipaddress.IPv6Address(b"\xfe\x80" + bytes(6) + bytes([raw[0] ^ 2]) + raw[1:3] + b"\xff\xfe" + raw[3:]))


def _batch(netns: str, *commands: str) -> str:
    return f"ip -n {netns} -batch - <<'EOF'\n" + "\n".join(commands) + "\nEOF\n"


def _namespace(name: str, sysctls: str) -> str:
    return f"ip netns add {name}\nip netns exec {name} sh -e <<'EOF'\n{network.SYSCTLS}{sysctls}\nEOF\n"


def script(router: network.Host, client: ClientHost) -> str:
    """Returns a shell script that creates the router and its client."""
    # A router that runs on the client's host does not resolve next hops through a default route.
    routes = ((4, "0.0.0.0/0"), (6, "::/0"), (4, network.LAN4), (6, network.LAN6))
    return "".join([
        _namespace(router.name, network.FORWARD + ECMP), _namespace(client.name, ""),
        _batch(network.SWITCH, f"link add name {router.name} type veth peer name eth0 netns {router.name} address {router.mac}",
               f"link set dev {router.name} master br0 up"),
        _batch(router.name, f"link add eth1 type veth peer name eth0 netns {client.name}", "link set lo up", "link set eth0 up",
               "link set eth1 up", f"addr add {router.ip}/20 dev eth0", f"addr add {router.ip6}/64 dev eth0",
               *(f"addr add {client.cidr(family, 1)} dev eth1" for family in (4, 6))),
        _batch(client.name, "link set lo up", "link set eth0 up", *(f"addr add {client.cidr(family, 100)} dev eth0" for family in (4, 6)),
               *(f"route add {to} via {client.address(family, 1)}" for family, to in routes))])


def routes_to_client(router: network.Host, client: ClientHost) -> str:
    """Returns a node's input for `ip -batch`."""
    return f"route replace {client.cidr(4, 0)} via {router.ip}\nroute replace {client.cidr(6, 0)} via {router.ip6}\n"


def direct_link_mac(router: network.Host, node: network.Host) -> str:
    return f"02:02:0a:04:{router.number:02x}:{node.number:02x}"


def direct_link(router: network.Host, node: network.Host) -> str:
    """Returns a shell script that creates a link with only link-local addresses. Each end is named after the host at the other end."""
    peer = f"name {router.name} netns {node.name} address {direct_link_mac(router, node)}"
    return (_batch(router.name, f"link add name {node.name} type veth peer {peer}", f"link set dev {node.name} up")
            + _batch(node.name, f"link set dev {router.name} up"))
