# SPDX-License-Identifier: Apache-2.0
"""Measures the time from the system call that brings an interface up until a client receives the first announcement.

The kernel's own announcement (net.ipv4.conf.*.arp_notify) cannot serve as a baseline: it is sent before a veth's queue works, and is
lost."""

import fcntl
import re
import socket
import statistics
import struct
import threading
import time
from collections.abc import Iterator
from itertools import product

from test.bench.controller import run_unit_test
from test.bench.row import Row
from test.lab import frames, network
from test.lab.client import socket_for
from test.lab.lab import Lab, Node

ROUNDS = 12
FAMILIES = ("IPv4", "IPv6")
SIOCGIFFLAGS, SIOCSIFFLAGS, IFF_UP = 0x8913, 0x8914, 1


def set_up(lab: Lab, node: Node, up: bool) -> float:
    """Sets the node's eth0 up or down. Returns the time at which the system call began."""
    with lab.sandbox.in_netns(node.name), socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as s:
        name = b"eth0".ljust(16, b"\0")
        flags = struct.unpack("16sH", fcntl.ioctl(s, SIOCGIFFLAGS, struct.pack("16sH14x", name, 0))[:18])[1]
        request = struct.pack("16sH14x", name, flags | IFF_UP if up else flags & ~IFF_UP)
        started = time.perf_counter()
        fcntl.ioctl(s, SIOCSIFFLAGS, request)
        return started


def time_to_first_announcement(lab: Lab, node: Node, ip: str) -> float:
    """Brings the link up and returns the seconds until the node announces the IP."""
    wanted, mac = frames.ip(ip), frames.mac(node.mac)
    started = [0.0]
    with socket_for(lab.sandbox, ip) as s:
        t = threading.Timer(0.05, lambda: started.__setitem__(0, set_up(lab, node, True)))
        t.start()
        received_at = next((at for at, f in s.frames(time.perf_counter() + 20) if s.announcement_mac(f, wanted) == mac), None)
        t.join()
    assert received_at, "not announced"
    return received_at - started[0]


def link_down(lab: Lab, node: Node) -> None:
    set_up(lab, node, False)


def link_new(lab: Lab, node: Node) -> None:
    """Replaces eth0 with a new interface that is fully configured but still down."""
    node.remove_link()
    commands = [f"ip link add {node.name} netns {network.SWITCH} mtu 1500 type veth peer name eth0 netns {node.name} address {node.mac}",
                f"ip -n {network.SWITCH} link set {node.name} master br0 up", f"ip -n {node.name} addr add {node.ip}/20 dev eth0",
                f"ip -n {node.name} addr add {node.ip6}/64 dev eth0 nodad"]
    lab.sandbox.run(["sh", "-ec", "\n".join(commands)])


def bench() -> Iterator[Row]:
    with Lab(nodes=1, mgmt=True) as lab:
        lab.pool("pool", "10.4.11.0 - 10.4.11.254", "fd00:10:4:0:cafe::/112")
        lab.advertisement("ad")
        lab.start_programs()
        pods, node = [lab.pod("web")], lab.nodes[0]
        for family in FAMILIES:
            lab.service(family.lower(), pods, ipFamilies=[family], ipFamilyPolicy="SingleStack")
        for (what, prepare), family in product((("link up", link_down), ("new interface", link_new)), FAMILIES):
            vip = lab.wait_address(family.lower())
            lab.client.wait_owner(vip, tails=lab.tails)
            took: list[float] = []
            for _ in range(ROUNDS):
                prepare(lab, node)
                time.sleep(0.3)  # lets the speaker process the change
                took.append(time_to_first_announcement(lab, node, vip) * 1000)
                lab.client.wait_owner(vip, tails=lab.tails)
            yield Row(f"{what} to first announcement, {family}, the longest of {ROUNDS}", max(took), 50, " ms",
                      f"median {statistics.median(took):.1f} ms")


def many() -> Iterator[Row]:
    """Measures, on the dataplane alone, the time until the last of many simultaneously activated IPs is first announced."""
    found = re.findall(r"(\d) cards: the last of (\d+) after (\d+) ms, (\d+) frames", run_unit_test("check_dataplane_load", SHOW_TIMES="1"))
    assert len(found) == 2, found
    for nics, n, took, sent in found:
        yield Row(f"{int(n):,} IPs taken over at once, {'one NIC' if nics == '1' else 'two NICs'}: time until all are announced",
                  int(took), 300, " ms", f"{sent} frames until then")
