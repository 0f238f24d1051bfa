# SPDX-License-Identifier: Apache-2.0
"""Checks the speaker's ARP and NDP against independent implementations: a client's kernel, arping, ndisc6 and tshark.

One packet capture spans all tests of this file. The last test has tshark dissect every frame that the speakers sent."""

import ipaddress
from collections.abc import Iterator
from typing import Any

import pytest

from test.lab.capture import Capture, DissectedFrame
from test.lab.frames import RawSocket, Request, mac_text, parse_claim, parse_request, reported_groups, solicited_group
from test.lab.lab import Lab, Node

SPEAKER_ARGS = ["--failback-delay=0"]  # the elected node announces immediately
POOL4, POOL6 = "10.4.12.0/27", "fd00:10:4:0:b::77:0/120"
CYCLES = 3  # reachability cycles to observe


def in_pool4(ip: str) -> bool:
    return ip.startswith("10.4.12.")


def in_pool6(ip: str) -> bool:
    return ip.startswith("fd00:10:4:0:b")


def sent_by_speaker(f: DissectedFrame) -> bool:
    """Matches frames from a node about a pool IP, which no kernel owns. Excludes the ICMPv6 redirects and errors that a kernel sends for a
    unicast solicitation, which quote that solicitation, and a kernel's own ARP requests, which it sends to reset a forwarding check."""
    if f.kind == "request" and f.arp_spa.startswith("10.4.0."):
        return False
    return bool(f.kind) and f.eth_src.startswith("02:00:0a:04:00:0") and (
        in_pool4(f.arp_spa) or in_pool4(f.arp_tpa) or in_pool6(f.target))


@pytest.fixture(scope="module")
def capture(shared_lab: Lab) -> Iterator[Capture]:
    c = Capture(shared_lab)
    yield c
    c.stop()


class Web:
    """An announced dual-stack Service."""

    def __init__(self, lab: Lab, name: str = "web") -> None:
        self.lab = lab
        lab.service(name, lab.web, ipFamilyPolicy="RequireDualStack", ipFamilies=["IPv4", "IPv6"])
        ips = lab.wait_for("two addresses", lambda: len(a := lab.addresses(name)) == 2 and a)
        self.ip4, self.ip6 = sorted(ips, key=lambda ip: ":" in ip)
        self.node: Node = lab.node_of_mac(lab.client.wait_owner(self.ip4, tails=lab.tails))
        lab.wait_for("IPv6 is answered", lambda: lab.client.solicit(self.ip6) == [self.node.mac])

    @property
    def both(self) -> tuple[str, str]:
        return self.ip4, self.ip6


@pytest.fixture
def web(lab: Lab, capture: Capture) -> Web:
    lab.pool("pool", POOL4, POOL6)
    lab.advertisement("pool")
    return Web(lab)


def test_arping_and_ndisc6(lab: Lab, web: Web) -> None:
    output = lab.client.arping(web.ip4)
    assert output.lower().count(f"[{web.node.mac}]") == 3, output
    assert "Received 3 response(s)" in output
    taken = lab.client.run("/usr/bin/arping", "-D", "-c", "2", "-w", "2", "-I", "eth0", web.ip4, check=False)
    assert taken.returncode == 1 and web.node.mac in taken.stdout.lower(), "RFC 5227: a probe must get a reply"
    for extra in ([], ["-m"]):  # -m keeps listening, so ndisc6 would report a second owner; it also receives announcements
        r = lab.client.run("ndisc6", *extra, "-q", "-r", "2", "-w", "500", web.ip6, "eth0", check=False)
        assert r.returncode == 0 and set(r.stdout.lower().split()) == {web.node.mac}, r.stdout + r.stderr


def sysctl(lab: Lab, **values: Any) -> None:
    for family in ("ipv4", "ipv6"):
        for name, value in values.items():
            lab.client.run("sysctl", "-q", "-w", f"net.{family}.neigh.eth0.{name}={value}")


@pytest.fixture
def short_neighbour_timers(lab: Lab) -> Iterator[None]:
    """Makes the client's neighbour entries go stale within half a second and be probed immediately."""
    sysctl(lab, base_reachable_time_ms=300, delay_first_probe_time=0, retrans_time_ms=200)
    yield
    sysctl(lab, base_reachable_time_ms=30000, delay_first_probe_time=5, retrans_time_ms=1000)


def test_neighbour_unreachability_probes_are_answered(lab: Lab, web: Web, capture: Capture, short_neighbour_timers: None) -> None:
    """The speaker must answer every unicast probe of neighbour unreachability detection (RFC 4861 7.3, and the ARP equivalent). After three
    unanswered probes the kernel would fall back to multicast or broadcast."""
    for ip in web.both:
        lab.client.flush_neighbour(ip)
    first_frame = len(capture.frames())

    def requests_for(ip: str) -> list[Request]:
        found = (parse_request(f) for f in capture.frames(first_frame))
        return [q for q in found if q and q.source == lab.client.host.mac and q.ip == ip]

    def used() -> bool:
        for ip in web.both:
            assert lab.client.udp(ip, 80), "the IP must stay reachable"
            state = lab.client.run("ip", "neigh", "show", "to", ip, "dev", "eth0").stdout
            assert web.node.mac in state, state
        return all(sum(q.dst == web.node.mac for q in requests_for(ip)) >= CYCLES for ip in web.both)

    lab.wait_for(f"{CYCLES} cycles", used, 60, pause=0.2)
    for ip in web.both:
        assert sum(q.dst != web.node.mac for q in requests_for(ip)) == 1, "resolved once, then confirmed by unicast"


def dad_fails(lab: Lab, web: Web, capture: Capture) -> bool:
    """Adds the IP to the client and waits for DAD to fail. Returns True if the client sent a probe and the speaker replied to all nodes.
    Returns False if an announcement made DAD fail before the probe."""
    before = len(capture.frames())
    lab.client.run("ip", "-6", "addr", "add", f"{web.ip6}/64", "dev", "eth0")
    try:
        lab.wait_for("the client gives up", lambda: "dadfailed" in lab.client.run(
            "ip", "-6", "addr", "show", "dev", "eth0", "to", web.ip6).stdout)
    finally:
        lab.client.run("ip", "-6", "addr", "del", f"{web.ip6}/64", "dev", "eth0", check=False)
    captured = capture.frames(before)
    probed = any(q.probe and q.ip == web.ip6 for q in map(parse_request, captured) if q)
    return probed and any(a.unsolicited and a.ip == web.ip6 and a.mac == web.node.mac for a in map(parse_claim, captured) if a)


def test_duplicate_address_detection_fails_on_a_client(lab: Lab, web: Web, capture: Capture) -> None:
    """Uses a real kernel's duplicate address detection (RFC 4862 5.4)."""
    for name, value in (("accept_dad", "1"), ("dad_transmits", "2")):
        lab.client.run("sysctl", "-q", "-w", f"net.ipv6.conf.eth0.{name}={value}")
    try:
        lab.wait_for("the client's DAD probe gets a reply", lambda: dad_fails(lab, web, capture), 60)
    finally:
        for name in ("accept_dad", "dad_transmits"):
            lab.client.run("sysctl", "-q", "-w", f"net.ipv6.conf.eth0.{name}=0")


def test_takeover_updates_the_client_neighbour_table(lab: Lab, web: Web) -> None:
    """The new owner's announcement updates the client's existing neighbour entry without a request from the client."""
    lab.client.tcp(web.ip4)
    path = web.node.path()
    with RawSocket(lab.sandbox) as sniffer:
        lab.api.patch(path, {"metadata": {"labels": {"node.kubernetes.io/exclude-from-external-load-balancers": ""}}})
        try:
            claims = sniffer.first_claims(20, web.both, lambda s: s.unsolicited and s.mac != web.node.mac)
            assert set(claims) == set(web.both), "both families"
            new = claims[web.ip4].mac
            for ip in web.both:
                lab.wait_for("the table follows", lambda ip=ip: lab.client.neighbour(ip) == new, 5)
        finally:
            lab.api.patch(path, {"metadata": {"labels": {"node.kubernetes.io/exclude-from-external-load-balancers": None}}})
        back = sniffer.first_claims(20, web.both, lambda s: s.unsolicited and s.mac == web.node.mac)
        assert set(back) == set(web.both)
    assert lab.client.wait_owner(web.ip4, tails=lab.tails) == web.node.mac


def test_solicited_node_group_is_joined_and_left(lab: Lab, web: Web, capture: Capture) -> None:
    """The speaker joins the solicited-node group on the interface, so that the kernel sends MLD reports and answers queries, and the NIC's
    filter accepts solicitations. The speaker leaves the group when the IP is withdrawn."""
    group = solicited_group(web.ip6)
    raw = ipaddress.ip_address(group).packed.hex()
    member = lambda: raw in web.node.exec("cat", "/proc/net/igmp6")  # noqa: E731
    lab.wait_for("the owner is a member", member)
    reports = lambda: [f for f in capture.frames() if mac_text(f[6:12]) == web.node.mac  # noqa: E731
                       and group in reported_groups(f)]
    lab.wait_for("a report went out", reports)
    lab.delete_service("web")
    lab.wait_for("the group is left", lambda: not member())


def test_zz_tshark_finds_no_malformed_frame(lab: Lab, capture: Capture) -> None:
    """Must run last: checks every frame that the speakers sent during the tests of this file."""
    sent = capture.dissect(sent_by_speaker)
    kinds = {k: [f for f in sent if f.kind == k] for k in ("request", "reply", "advert", "solicit")}
    assert all(len(v) >= 8 for k, v in kinds.items() if k != "solicit"), {k: len(v) for k, v in kinds.items()}
    for f in sent:
        assert not f.malformed, f
        assert not [w for w in f.expert.split(",") if w and "uplicate IP" not in w and "requests" not in w], f
    for f in kinds["request"]:  # announcements, and probes (RFC 5227 2.1.1), whose sender IP is 0.0.0.0
        assert f.len == "60" and f.arp_sha == f.eth_src, f
        assert (f.arp_spa, f.eth_dst) == (f.arp_tpa, "ff:ff:ff:ff:ff:ff") or f.arp_spa == "0.0.0.0", f
    for f in kinds["solicit"]:  # DAD probes (RFC 4862 5.4.2) and ordinary solicitations
        assert (f.hops, f.code, f.sum_status) == ("255", "0", "1"), f
        assert f.lladdr == ("" if f.ip6_src == "::" else f.eth_src), f
    for f in kinds["reply"]:
        assert f.arp_sha == f.eth_src and f.len == "60", f
        assert f.eth_dst in ("ff:ff:ff:ff:ff:ff", f.arp_tha), f
    requesters = [lab.client.host.mac, *(n.mac for n in lab.nodes)]
    for f in kinds["advert"]:
        solicited = f.ip6_dst != "ff02::1"
        flags = tuple(v in ("1", "True") for v in (f.r, f.s, f.o))
        assert flags == (False, solicited, True), f"router off, solicited if asked, override on: {f}"
        assert (f.hops, f.code, f.sum_status, f.lladdr) == ("255", "0", "1", f.eth_src), f
        assert f.ip6_src == f.target and f.eth_dst in (requesters if solicited else ["33:33:00:00:00:01"]), f
