# SPDX-License-Identifier: Apache-2.0
"""Adds, removes and changes a node's interfaces, including several on one segment. For IPv4 and IPv6, exactly one interface must reply, and
a change must be announced immediately. The lab has one node, which reaches the API server over a separate LAN."""

import contextlib
import ipaddress
import os
import socket
import time
from collections.abc import Callable, Iterator

import pytest

from test.lab import frames, linux
from test.lab.frames import Claim, RawSocket
from test.lab.lab import Lab, Node
from test.lab.network import CLIENT
from test.lab.process import NotYet

LAB = {"nodes": 1, "mgmt": True}
PROGRAMS = False
LIMIT_S = 10  # margin for a busy machine; the speaker normally reacts within milliseconds
POOL4, POOL6 = "10.4.13.0/27", "fd00:10:4::13:0/120"


class Web:
    """A dual-stack Service on the only node, and a sniffer on the client's link."""

    def __init__(self, lab: Lab, sniffer: RawSocket) -> None:
        self.lab, self.sniffer = lab, sniffer
        self.node: Node = lab.nodes[0]
        self.speaker = lab.speakers[self.node.name]
        ips = lab.wait_for("two addresses", lambda: len(a := lab.addresses("web")) == 2 and a)
        self.ip4, self.ip6 = sorted(ips, key=lambda ip: ":" in ip)

    def answers(self) -> tuple[set[str], set[str]]:
        """Returns the MACs that reply to an ARP request and to a multicast neighbour solicitation."""
        with RawSocket(self.lab.sandbox) as s:
            s.send(frames.arp(s.mac, s.ip, self.ip4))
            s.send(frames.solicitation(s.mac, s.ip6, self.ip6))
            claims = s.claims(0.3, lambda a: not a.unsolicited and a.ip in (self.ip4, self.ip6))
        return {a.mac for a in claims if a.ip == self.ip4}, {a.mac for a in claims if a.ip == self.ip6}

    def wait_answers(self, *macs: str, timeout: float = 30) -> None:
        """Waits until exactly these MACs reply in both families. With no MACs, waits for silence."""
        self.lab.wait_for(f"exactly {macs} reply", lambda: (a := self.answers()) == (set(macs), set(macs)) or
                          NotYet(a), timeout)

    def wait_bursts_over(self) -> None:
        """Waits until the announcement burst is over. The next announcement is then either caused by an event or a refresh 30 s later."""
        self.lab.wait_for("bursts are over", lambda: not self.sniffer.claims(1.5, self._is_announcement, enough=1), 30)

    def _is_announcement(self, s: Claim) -> bool:
        return s.unsolicited and s.ip in (self.ip4, self.ip6)

    def announced(self, event: Callable[[], None], mac: str) -> float:
        """Runs `event` and waits for announcements of both families from `mac`. Returns the seconds from the end of the event to the
        first."""
        self.sniffer.drain()
        event()
        started = time.perf_counter()
        claims: list[Claim] = []
        while {s.ip for s in claims} != {self.ip4, self.ip6}:
            more = self.sniffer.claims(LIMIT_S, lambda s: self._is_announcement(s) and s.mac == mac == s.source, enough=1)
            assert more, f"not announced from {mac} within {LIMIT_S} s: {claims}"
            claims += more
        assert claims[0].at - started < LIMIT_S
        return max(0.0, claims[0].at - started)

    def joined_group(self, device: str = "eth0") -> bool:
        group = ipaddress.ip_address(frames.solicited_group(self.ip6)).packed.hex()
        return any(device in line.split() and group in line
                   for line in self.node.exec("cat", "/proc/net/igmp6").split("\n"))


@pytest.fixture(scope="module")
def web(shared_lab: Lab) -> Iterator[Web]:
    shared_lab.start_programs(args=["--metrics-plain-http"])
    pods = [shared_lab.pod("pod", 1)]
    shared_lab.pool("pool", POOL4, POOL6)
    shared_lab.advertisement("pool")
    shared_lab.service("web", pods, ipFamilyPolicy="RequireDualStack", ipFamilies=["IPv4", "IPv6"])
    with RawSocket(shared_lab.sandbox) as sniffer:
        yield Web(shared_lab, sniffer)


@pytest.fixture(autouse=True)
def reset_interfaces(web: Web) -> Iterator[None]:
    """Restores the lab's default eth0 and removes extra interfaces after each test. Asserts that the speaker did not restart."""
    web.wait_answers(web.node.mac)
    pid = web.speaker.pid
    yield
    web.node.exec("sh", "-c", "for i in eth0 lan9 eth2 br9 mv0 vx0 lan0; do ip link del $i; done 2>/dev/null; true")
    web.node.add_link()
    assert web.speaker.alive and web.speaker.pid == pid, "no crash, no restart\n" + web.speaker.tail(30)


@pytest.fixture
def lab(shared_lab: Lab) -> Lab:
    """Overrides the conftest.py fixture so that the Service survives between tests."""
    return shared_lab


def add_nic(web: Web, device: str, mac: str, up: bool = True) -> None:
    commands = [f"ip link add {device}s netns switch type veth peer name {device} netns {web.node.name} address {mac}",
                f"ip -n switch link set {device}s master br0 up"]
    if up:
        commands.append(f"ip -n {web.node.name} link set {device} up")
    web.lab.sandbox.run(["sh", "-s"], input="set -e\n" + "\n".join(commands) + "\n")


def ip(web: Web, *args: str) -> Callable[[], None]:
    return lambda: void(web.node.exec("ip", *args))


def void(_: object) -> None:
    return None


def test_announces_when_the_carrier_returns(web: Web) -> None:
    """The speaker announces immediately rather than at the next refresh, and still receives solicitations afterwards."""
    web.wait_bursts_over()
    web.node.unplug()
    web.lab.wait_for("the metric shows the interface down", lambda: web.lab.metrics(web.speaker)[
        'metallb_layer2_interface_up{interface="eth0"}'] == 0)
    web.announced(web.node.plug, web.node.mac)
    web.wait_answers(web.node.mac)
    assert web.joined_group()


def test_rejoins_multicast_groups_after_link_down_and_up(web: Web) -> None:
    """Tests an instant flap and a one-second outage. The kernel drops the multicast memberships each time."""
    web.node.exec("sh", "-c", "ip link set eth0 down; ip link set eth0 up")
    web.wait_answers(web.node.mac)
    web.lab.wait_for("the solicited-node group is joined again", web.joined_group)
    web.wait_bursts_over()
    web.node.exec("ip", "link", "set", "eth0", "down")
    time.sleep(1)
    web.announced(ip(web, "link", "set", "eth0", "up"), web.node.mac)
    web.wait_answers(web.node.mac)
    web.lab.wait_for("the solicited-node group is joined again", web.joined_group)


def test_announces_after_a_mac_change(web: Web) -> None:
    new = "02:00:0a:04:00:ee"
    web.wait_bursts_over()
    web.announced(ip(web, "link", "set", "eth0", "address", new), new)
    web.wait_answers(new)


def test_announces_after_an_interface_rename(web: Web) -> None:
    """Older kernels rename only a link that is down. On newer kernels the speaker keeps replying during the rename."""
    web.node.exec("sh", "-c", "ip link set eth0 name lan9 || { ip link set eth0 down; ip link set eth0 name lan9; }")
    web.announced(ip(web, "link", "set", "lan9", "up"), web.node.mac)
    web.wait_answers(web.node.mac)
    names = [k for k in web.lab.metrics(web.speaker) if k.startswith("metallb_layer2_interface_up")]
    assert any('"lan9"' in k for k in names) and not any('"eth0"' in k for k in names)


def test_replies_after_an_mtu_change(web: Web) -> None:
    for mtu in (9000, 576):
        web.node.exec("ip", "link", "set", "eth0", "mtu", str(mtu))
        assert web.answers()[0] == {web.node.mac}
    # With an MTU below 1280 the kernel disables IPv6 on the link and drops the multicast memberships.
    web.node.exec("ip", "link", "set", "eth0", "mtu", "1500")
    web.lab.wait_for("the solicited-node group is joined again", web.joined_group)
    web.wait_answers(web.node.mac)


def test_announces_on_a_new_interface(web: Web) -> None:
    """After the only interface is removed, the speaker announces on a new one as soon as that interface is up."""
    web.node.remove_link()
    web.wait_answers()
    mac = "02:00:0a:04:00:e9"
    add_nic(web, "lan9", mac, up=False)
    web.announced(ip(web, "link", "set", "lan9", "up"), mac)
    web.wait_answers(mac)
    assert web.joined_group("lan9")


def test_only_one_of_two_nics_on_a_segment_replies(web: Web) -> None:
    """The NIC whose subnet contains the IP replies, and the other NIC takes over when the first fails. One announcement is enough for the
    speaker to detect the shared segment; after that there are no duplicate replies."""
    mac = "02:00:0a:04:00:e2"
    add_nic(web, "eth2", mac)
    shared = lambda: web.lab.metrics(web.speaker)["metallb_layer2_shared_interfaces"] == 2  # noqa: E731
    web.lab.wait_for("the speaker detects the shared segment", shared)
    web.wait_answers(web.node.mac)
    for _ in range(20):
        assert web.answers() == ({web.node.mac}, {web.node.mac}), "one answer, always the same"
    assert web.lab.client.run("/usr/bin/arping", "-c", "3", "-w", "4", "-I", "eth0", web.ip4).stdout.count("reply") == 3
    web.announced(web.node.unplug, mac)
    web.wait_answers(mac)
    web.node.plug()
    web.wait_answers(web.node.mac)
    dropped = web.lab.metrics(web.speaker)
    assert dropped['metallb_layer2_dropped_total{protocol="arp",reason="segment"}'] > 0
    assert not [k for k, v in dropped.items() if k.startswith("metallb_layer2_conflicts_total") and v], "no conflict with itself"


def test_macvlan_is_detected_as_the_same_segment(web: Web) -> None:
    web.node.exec("ip", "link", "add", "mv0", "link", "eth0", "address", "02:00:0a:04:00:e3", "type", "macvlan", "mode", "bridge")
    web.node.exec("ip", "link", "set", "mv0", "up")
    web.lab.wait_for("the speaker detects the shared segment",
                     lambda: web.lab.metrics(web.speaker)["metallb_layer2_shared_interfaces"] == 2)
    web.wait_answers(web.node.mac)


def test_bridge_replies_instead_of_its_port(web: Web) -> None:
    """While eth0 is a bridge port, only the bridge replies. After eth0 leaves the bridge, eth0 replies again."""
    mac = "02:00:0a:04:00:eb"
    web.node.exec("sh", "-ec", f"ip link add br9 address {mac} type bridge stp_state 0 forward_delay 0 mcast_snooping 1; "
                  "ip link set br9 up")
    web.announced(ip(web, "link", "set", "eth0", "master", "br9"), mac)
    web.wait_answers(mac)
    web.announced(ip(web, "link", "set", "eth0", "nomaster"), web.node.mac)
    web.wait_answers(web.node.mac)


def snooping(web: Web, on: bool) -> None:
    web.lab.switch("ip", "link", "set", "br0", "type", "bridge", "mcast_snooping", str(int(on)), "mcast_querier",
                   str(int(on)), "mcast_startup_query_interval", "100", "mcast_query_response_interval", "100")


def test_ndp_works_through_an_mld_snooping_switch(web: Web) -> None:
    """The switch forwards a multicast group only to ports that reported membership (RFC 4541)."""
    group = frames.solicited_group(web.ip6)
    snooping(web, True)
    try:
        def listed() -> bool:
            rows = web.lab.switch("bridge", "mdb", "show", "dev", "br0").split("\n")
            return any(f"port {web.node.name} " in row and f"grp {group} " in row for row in rows)
        web.lab.wait_for("the switch knows the port as a member", listed, 30)
        unassigned_ip = "fd00:10:4::aa:bbcc"  # no host is in this IP's solicited-node group
        with RawSocket(web.lab.sandbox, web.node.host) as on_node, RawSocket(web.lab.sandbox) as s:
            def filters_multicast() -> bool:
                on_node.drain()
                s.send(frames.solicitation(s.mac, s.ip6, unassigned_ip))
                s.send(frames.solicitation(s.mac, s.ip6, web.ip6))
                received = {q.ip for _, f in on_node.frames(0.2) if (q := frames.parse_request(f)) and q.source == s.mac}
                return received == {web.ip6}
            web.lab.wait_for("the switch filters multicast", filters_multicast, 30)
        web.wait_answers(web.node.mac)
        web.node.exec("sh", "-c", "ip link set eth0 down; ip link set eth0 up")
        web.wait_answers(web.node.mac)
    finally:
        snooping(web, False)


def test_replies_on_a_vxlan_interface(web: Web) -> None:
    """The speaker treats an overlay like any other LAN, and replies on the overlay with that interface's MAC."""
    mac, peer = "02:00:0a:04:00:ec", "02:00:0a:04:00:ed"
    web.node.exec("ip", "link", "add", "vx0", "address", mac, "type", "vxlan", "id", "42", "dstport", "4789", "remote",
                  CLIENT.ip, "local", web.node.ip, "dev", "eth0")
    web.lab.client.run("ip", "link", "add", "vx0", "address", peer, "type", "vxlan", "id", "42", "dstport", "4789",
                       "remote", web.node.ip, "local", CLIENT.ip, "dev", "eth0")
    try:
        web.lab.client.run("ip", "link", "set", "vx0", "up")
        with RawSocket(web.lab.sandbox, CLIENT, "vx0") as sniffer:
            web.node.exec("ip", "link", "set", "vx0", "up")
            assert sniffer.claims(LIMIT_S, lambda s: s.ip == web.ip4 and s.mac == mac, enough=1), "not announced on the VXLAN interface"

            def answered() -> bool:
                sniffer.send(frames.arp(peer, CLIENT.ip, web.ip4))
                sniffer.send(frames.solicitation(peer, CLIENT.ip6, web.ip6))
                return {s.ip for s in sniffer.claims(0.3, lambda s: not s.unsolicited and s.mac == mac)} == {web.ip4, web.ip6}
            web.lab.wait_for("the speaker replies on the overlay", answered)
        web.wait_answers(web.node.mac)
    finally:
        web.lab.client.run("ip", "link", "del", "vx0", check=False)


def test_replies_while_container_interfaces_come_and_go(web: Web) -> None:
    """Forty container interfaces are added and removed while eth0 keeps replying."""
    web.node.exec("sh", "-ec", "for i in $(seq 40); do ip link add lxc$i type veth peer name veth$i; "
                  "ip link set lxc$i up; ip link set veth$i up; done")
    assert web.answers() == ({web.node.mac}, {web.node.mac})
    web.node.exec("sh", "-ec", "for i in $(seq 40); do ip link del lxc$i; done")
    assert web.answers() == ({web.node.mac}, {web.node.mac})


def test_resyncs_after_a_netlink_overflow(web: Web) -> None:
    """The netlink socket overflows while the speaker is paused. The speaker must detect the loss and list the interfaces again."""
    mac = "02:00:0a:04:00:e8"
    web.node.exec("ip", "link", "add", "lan0", "type", "veth", "peer", "name", "veth0")
    web.lab.wait_for("lan0 is known, and down", lambda: "lan0" in web.node.exec("ip", "-br", "link"))
    web.speaker.pause()
    try:
        noise = "".join(f"link set lan0 mtu {1300 + n % 100}\n" for n in range(3000))
        web.lab.sandbox.run(["ip", "-n", web.node.name, "-batch", "-"], input=noise)
        web.node.remove_link()
        add_nic(web, "lan9", mac)
    finally:
        web.speaker.resume()
    web.wait_answers(mac)
    names = [k for k in web.lab.metrics(web.speaker) if k.startswith("metallb_layer2_interface_up")]
    assert any('"lan9"' in k for k in names) and not any('"eth0"' in k for k in names)


def exclude(web: Web, *patterns: str) -> None:
    """Replaces the exclusion file by a rename, as the kubelet does when the ConfigMap changes."""
    where = web.lab.dir / "pods" / web.speaker.pod_name / "metallb-excludel2"
    new = where / "..new"
    new.write_text("announcedInterfacesToExclude: [" + ", ".join(f"'{p}'" for p in patterns) + "]\n")
    new.rename(where / "excludel2.yaml")


def test_exclusion_file_is_reloaded(web: Web) -> None:
    exclude(web, "^lo$", "^eth[0-9]$")
    web.wait_answers()
    where = web.lab.dir / "pods" / web.speaker.pod_name / "metallb-excludel2/excludel2.yaml"
    where.write_text("announcedInterfacesToExclude: ['(']\n")
    web.lab.wait_for("the invalid file is logged", lambda: web.speaker.lines(
        level="warn", msg=lambda _: True) and "excludel2.yaml" in web.speaker.log())
    assert web.answers() == (set(), set())
    web.announced(lambda: exclude(web, "^lo$"), web.node.mac)
    web.wait_answers(web.node.mac)


@contextlib.contextmanager
def packet_socket(pid: int, device: str, protocol: int) -> Iterator[socket.socket]:
    """Yields a duplicate of the speaker's packet socket for this device and protocol."""
    for name in os.listdir(f"/proc/{pid}/fd"):
        try:
            if not os.readlink(f"/proc/{pid}/fd/{name}").startswith("socket:"):
                continue
            s = socket.socket(fileno=linux.copy_fd(pid, int(name)))
        except OSError:
            continue
        with s:
            if s.family == socket.AF_PACKET and s.getsockname()[:2] == (device, protocol):
                yield s
                return
    raise AssertionError(f"process {pid} has no such socket")


def test_dead_packet_socket_is_reopened(web: Web) -> None:
    """In production only a kernel bug or a driver reset kills the socket. The test rebinds the socket to an interface that it then
    deletes."""
    count = lambda: web.lab.metrics(web.speaker)["metallb_layer2_socket_reopened_total"]  # noqa: E731
    before, pid = count(), web.speaker.pid
    web.node.exec("ip", "link", "add", "lan0", "type", "veth", "peer", "name", "veth0")
    with web.lab.sandbox.in_netns(web.node.name), packet_socket(pid, "eth0", frames.ARP) as s:
        s.bind(("lan0", frames.ARP))
    web.node.exec("ip", "link", "del", "lan0")
    web.lab.wait_for("the socket is reopened and counted", lambda: count() == before + 1)
    web.wait_answers(web.node.mac)
