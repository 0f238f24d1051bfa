# SPDX-License-Identifier: Apache-2.0
"""Changes to a scenario's network: ports that drop or delay frames, other hosts, and devices that answer ARP and NDP for others. Each
change is undone when the scenario ends."""

import ipaddress
import select
import socket
import subprocess
import sys
import threading
from collections.abc import Callable

from test.lab import frames, network
from test.lab.lab import Node
from test.lab.scenario import Scenario

type Handler = Callable[[list[bytes]], list[bytes]]  # takes the frames that have arrived, and returns the frames to send


def port_state(port: str, forwarding: bool) -> str:
    """Returns the switch command that makes a port forward or drop all frames. The carrier stays up."""
    return f"bridge link set dev {port} state {3 if forwarding else 0}"


def block_port(s: Scenario, port: str) -> None:
    s.shell(network.SWITCH, port_state(port, False), undo=port_state(port, True))


def interrupt(s: Scenario, node: Node, *periods: tuple[float, float]) -> None:
    """For each (down, up) in seconds, drops all frames of the node and then forwards them. One script does this, for accurate timing."""
    s.shell(network.SWITCH, "\n".join(f"{port_state(node.name, False)}; sleep {down}; {port_state(node.name, True)}; sleep {up}"
                                      for down, up in periods))


def drop_carrier(s: Scenario, node: Node, seconds: float) -> None:
    s.shell(network.SWITCH, f"ip link set {node.name} down; sleep {seconds}; ip link set {node.name} up")


def drop_addresses(s: Scenario, node: Node, seconds: float) -> None:
    """Removes the node's addresses on the LAN and its routes, and configures them again after `seconds`."""
    configure = [c.removeprefix(f"ip -n {node.name} ").removeprefix("-6 ").replace(" add ", " replace ")
                 for c in network.lan_link(node.host, s.lab.hosts) if " addr add " in c or " route add " in c]
    s.shell(node.name, "\n".join([f"ip addr flush dev eth0 scope global; sleep {seconds}; ip -batch - <<EOF", *configure, "EOF"]))


def put_on_hypervisor(s: Scenario, *nodes: Node) -> str:
    """Connects the nodes to a bridge of their own. Returns the switch port of that bridge's uplink."""
    s.shell(network.SWITCH, "\n".join([
        "ip link add hypervisor type bridge stp_state 0 mcast_snooping 0 forward_delay 0", "ip link set hypervisor up",
        "ip link add uplink type veth peer name uplink-nic", "ip link set uplink master br0 up",
        "ip link set uplink-nic master hypervisor up", *(f"ip link set {n.name} master hypervisor" for n in nodes)]),
        undo="\n".join([*(f"ip link set {n.name} master br0" for n in nodes), "ip link delete uplink", "ip link delete hypervisor"]))
    return "uplink"


def block_ports(s: Scenario, ports: list[str], seconds: float) -> None:
    """Drops all frames on these switch ports for `seconds`. The carriers stay up."""
    def batch(forwarding: bool) -> str:
        return "\n".join(["bridge -batch - <<EOF", *(port_state(port, forwarding).removeprefix("bridge ") for port in ports), "EOF"])
    s.shell(network.SWITCH, f"{batch(False)}\nsleep {seconds}\n{batch(True)}")


def insert_relay(s: Scenario, node: Node | network.Host, drop_probes: bool = False) -> Callable[[float], None]:
    """Puts relay.py between the node and the switch. Returns a function that sets the delay of each direction, in seconds."""
    port = node.name
    s.shell(network.SWITCH, f"ip link add {port}-a type veth peer name {port}-b; ip link set {port}-a up; "
            f"ip link set {port}-b master br0 up; ip link set {port} nomaster",
            undo=f"ip link delete {port}-a; ip link set {port} master br0")
    relay = s.lab.sandbox.popen([sys.executable, "-S", "-m", "test.lab.relay", port, f"{port}-a", *["drop-probes"] * drop_probes],
                                netns=network.SWITCH, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    s.undo.callback(relay.communicate)
    assert relay.stdout and relay.stdout.readline() == "ready\n", "the relay did not start"
    return lambda seconds: print(seconds, file=relay.stdin, flush=True)


def route_pods_over_mgmt(s: Scenario) -> None:
    """Moves the traffic between nodes and Pods to the management LAN, so that the first LAN only carries client traffic."""
    for node in s.lab.nodes:
        def routes(mgmt: bool, node: Node = node) -> str:
            return "".join(f"ip route replace {h.pod_ip(0)}/24 via {h.mgmt_ip if mgmt else h.ip}\n"
                           f"ip route replace {h.pod_ip6(0)}/64 via {h.mgmt_ip6 if mgmt else h.ip6}\n"
                           for h in (n.host for n in s.lab.nodes if n is not node))
        address = f"{node.host.mgmt_ip6}/64 dev eth1"
        s.shell(node.name, f"ip addr add {address} nodad\n{routes(True)}", undo=f"{routes(False)}ip addr delete {address}")


def put_on_bridge(s: Scenario, node: Node) -> None:
    """Moves the node's addresses to a bridge with eth0 as its uplink. A second port keeps the bridge's carrier up, as a VM would."""
    configure = [c for c in network.lan_link(node.host, s.lab.hosts, "lan0") if " addr add " in c or " route add " in c]
    s.undo.callback(node.add_link)
    s.shell(node.name, "\n".join([
        # br_netfilter would bridge a translated packet instead of routing it, and a bridge does not send a frame back to its uplink.
        "sysctl -ew net.bridge.bridge-nf-call-iptables=0 net.bridge.bridge-nf-call-ip6tables=0",
        "ip addr flush dev eth0", "ip route flush dev eth0", "ip -6 route flush dev eth0",
        f"ip link add lan0 address {node.mac} type bridge mcast_snooping 0", "ip link add veth-vm type veth peer name veth-guest",
        "ip link set veth-guest up", "ip link set veth-vm master lan0 up", "ip link set eth0 master lan0", "ip link set lan0 up",
        *configure]), undo="ip link delete lan0; ip link delete veth-vm; ip link delete eth0")


def second_mac(node: Node) -> str:
    return node.mac.replace("02:00:0a", "02:02:0a")


def add_second_interface(s: Scenario, node: Node) -> None:
    """Connects the node to the LAN a second time, as eth2 on the switch port NODE-2. route_through() must follow."""
    s.reusable = False
    s.shell(network.SWITCH, f"ip link add {node.name}-2 type veth peer name eth2 netns {node.name} address {second_mac(node)}\n"
                            f"ip link set {node.name}-2 master br0 up")
    s.shell(node.name, f"ip link set eth2 up; ip addr add 10.4.1.{node.host.number}/20 dev eth2\n"
                       f"ip addr add fd00:10:4::1:{node.host.number}/64 dev eth2 nodad noprefixroute")


def route_through(s: Scenario, node: Node, device: str, pods: bool = True) -> None:
    """Makes the node's routes on the LAN use this interface. If the routes to `pods` change, the kernel forgets masqueraded connections."""
    routes = [network.LAN4, f"{network.LAN6} metric 256", f"default via {s.lab.cp.ip}", f"default via {s.lab.cp.ip6}"]
    for other in (n.host for n in s.lab.nodes if pods and n is not node):
        routes += [f"{other.pod_ip(0)}/24 via {other.ip}", f"{other.pod_ip6(0)}/64 via {other.ip6}"]
    s.shell(node.name, "\n".join(f"ip route replace {route} dev {device}" for route in routes))


def add_host(s: Scenario, spoofs: bool = False, index: int = 0) -> network.Host:
    """Connects a host that is not a node. If it `spoofs` other hosts' MACs, the switch does not learn MACs on its port.
    Several hosts need different values of `index`."""
    host = network.Host(f"other{index or ''}", 200 + index)
    s.lab.sandbox.run(["sh", "-es"], input="\n".join(network.host_commands(host, [], False)) + "\n")
    s.undo.callback(s.lab.sandbox.run, ["sh", "-ec", f"ip -n {host.name} link delete eth0; ip netns delete {host.name}"])
    if spoofs:
        s.lab.switch("bridge", "link", "set", "dev", host.name, "learning", "off")
    return host


def add_addresses(s: Scenario, host: network.Host, *ips: str) -> None:
    s.shell(host.name, "\n".join(f"ip addr add {ip}/64 dev eth0 nodad" if ":" in ip else f"ip addr add {ip}/20 dev eth0" for ip in ips))


def run_device(s: Scenario, host: network.Host, handler: Handler, interval: float = 0.05) -> None:
    """Runs `handler` on the host's link whenever frames arrive, and at least every `interval` seconds."""
    link = s.undo.enter_context(frames.RawSocket(s.lab.sandbox, host))
    ended = threading.Event()

    def run() -> None:
        while not ended.is_set():
            select.select([link.s], [], [], interval)
            arrived = []
            while select.select([link.s], [], [], 0)[0]:
                frame, address = link.s.recvfrom(65536)
                if address[2] != socket.PACKET_OUTGOING:  # type: ignore[attr-defined]
                    arrived.append(frame)
            for frame in handler(arrived):
                link.send(frame)
    thread = threading.Thread(target=run, daemon=True)
    thread.start()
    s.undo.callback(thread.join)
    s.undo.callback(ended.set)


def reply_to(frame: bytes, request: frames.Request, mac: str) -> bytes:
    """Builds the reply of a proxy to an ARP request or a neighbor solicitation, with `mac` in all source fields."""
    if ":" not in request.ip:
        return frames.arp(mac, request.ip, socket.inet_ntoa(frame[28:32]), op=2, dst=request.source, tha=request.source)
    if request.probe:
        return frames.advertisement(mac, request.ip, request.ip, flags=0)
    return frames.advertisement(mac, request.ip, request.ip, flags=0x40, dst=str(ipaddress.IPv6Address(frame[22:38])),
                                eth_dst=request.source)


def caching_fabric(s: Scenario, entries: dict[str, str]) -> None:
    """Adds an access point or EVPN fabric that answers from `entries` (IP to MAC), with that MAC as the Ethernet source. Like a Linux
    bridge with proxy_arp_wifi or neigh_suppress, it also answers probes, and requests to any unicast MAC. Announcements update the
    entries."""
    def handle(arrived: list[bytes]) -> list[bytes]:
        for claim in map(frames.parse_claim, arrived):
            if claim and claim.unsolicited and claim.ip in entries:
                entries[claim.ip] = claim.mac
        return [reply_to(frame, r, entries[r.ip]) for frame in arrived
                if (r := frames.parse_request(frame)) and entries.get(r.ip, r.source) != r.source]
    run_device(s, add_host(s, spoofs=True), handle)


def proxy_arp_router(s: Scenario, host: network.Host) -> None:
    """Makes the host answer with its own MAC for every address, except link-local ones and those of the lab's hosts."""
    real = {ip for h in (*s.lab.hosts, host) for ip in (h.ip, h.ip6)}

    def handle(arrived: list[bytes]) -> list[bytes]:
        return [reply_to(frame, r, host.mac) for frame in arrived if (r := frames.parse_request(frame))
                and (frame[0] & 1 or r.dst == host.mac) and r.ip not in real and not r.ip.startswith("fe80:")]
    run_device(s, host, handle)


def device_tracking_switch(s: Scenario) -> None:
    """Adds a switch that answers each ARP probe with a probe of its own. Its MAC is lower than any node's, so it wins a tie-break."""
    def handle(arrived: list[bytes]) -> list[bytes]:
        return [frames.arp("00:00:5e:00:53:01", "0.0.0.0", r.ip) for r in map(frames.parse_request, arrived)
                if r and r.probe and ":" not in r.ip]
    run_device(s, add_host(s), handle)
