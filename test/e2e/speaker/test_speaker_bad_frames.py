# SPDX-License-Identifier: Apache-2.0
"""Tests malformed frames, request floods and the pacing of many announcements. A single node announces all IPs, and refreshes them every
second so that the refreshes can be observed."""

import json
import os
import struct
import subprocess
import time
from collections import Counter
from collections.abc import Iterator

import pytest

from test.lab.capture import Capture
from test.lab.frames import BROADCAST, RawSocket, advertisement, arp, ip, ipv6, mac, parse_claim, solicitation, tagged
from test.lab.lab import Lab
from test.lab.network import CONTROL_PLANE
from test.lab.process import NotYet

LAB = {"nodes": 1}
PROGRAMS = False
VIP4, VIP6 = "10.4.12.7", "fd00:10:4::12:7"
OTHER4, OTHER6 = "10.4.12.8", "fd00:10:4::12:8"  # unassigned
CLIENT4, CLIENT6, CLIENT = "10.4.0.100", "fd00:10:4::100", "02:00:0a:04:00:64"
NODE4, NODE6, NODE = "10.4.0.11", "fd00:10:4::11", "02:00:0a:04:00:0b"
OTHER_MAC = "02:00:0a:04:00:77"
MANY = int(os.environ.get("SPK_MANY", "150"))  # dual-stack Services in the pacing test
RATE, BURST_FACTOR = 500, 10  # frames a second; multiplier while some IPs have never been announced


@pytest.fixture(scope="module")
def speaker(shared_lab: Lab) -> Lab:
    shared_lab.start_programs(args=["--metrics-plain-http"])
    only = shared_lab.speakers["node1"]
    # Without conflict probes, all IPs of one update become active, and can be announced, at the same moment.
    only.restart(args=["--metrics-plain-http", "--refresh-interval=1", "--conflict-probe=off"])
    return shared_lab


@pytest.fixture
def lab(speaker: Lab) -> Lab:
    return speaker


@pytest.fixture(scope="module")
def web(speaker: Lab) -> Iterator[Lab]:
    """A lab with one dual-stack Service."""
    lab = speaker
    lab.pool("pool", "10.4.12.0/27", "fd00:10:4::12:0/120", autoAssign=False)
    lab.advertisement("pool", ipAddressPools=["pool"])
    lab.service("web", [lab.pod("pod", 1)], ipFamilyPolicy="RequireDualStack", ipFamilies=["IPv4", "IPv6"],
                annotations={"metallb.io/loadBalancerIPs": f"{VIP4},{VIP6}"})
    lab.client.wait_owner(VIP4, tails=lab.tails)
    with RawSocket(lab.sandbox) as s:
        lab.wait_for("IPv6 is answered", lambda: replies_to(s, solicitation(CLIENT, CLIENT6, VIP6)))
    yield lab
    lab.delete_service("web")
    lab.remove("ipaddresspools", "pool")
    lab.client.wait_silence(VIP4, tails=lab.tails)


def replies_to(s: RawSocket, *sent: bytes, window: float = 0.25) -> list[tuple[str, str]]:
    """Sends the frames and returns (IP, MAC) of each reply. Ignores the periodic announcements."""
    s.drain()
    for frame in sent:
        s.send(frame)
    return [(a.ip, a.mac) for a in s.claims(window, lambda a: not a.unsolicited)]


ARP_OK, ND_OK = arp(CLIENT, CLIENT4, VIP4), solicitation(CLIENT, CLIENT6, VIP6)
SLLA = b"\1\1" + mac(CLIENT)
FRAGMENT = struct.pack("!BBHI", 58, 0, 0, 1)  # an atomic fragment
HOP_BY_HOP = struct.pack("!BB", 58, 0) + b"\1\4\0\0\0\0"

# Each frame with the `reason` label of the drop metric. "" means that the BPF filter or the kernel drops the frame before the speaker.
BAD_ARP = {
    "30 bytes": (ARP_OK[:30], ""),
    "41 bytes": (ARP_OK[:41], ""),
    "hardware type 2": (arp(CLIENT, CLIENT4, VIP4, header=b"\0\2\x08\0\6\4"), "malformed"),
    "protocol type IPv6": (arp(CLIENT, CLIENT4, VIP4, header=b"\0\1\x86\xdd\6\4"), "malformed"),
    "hardware length 8": (arp(CLIENT, CLIENT4, VIP4, header=b"\0\1\x08\0\x08\4"), "malformed"),
    "protocol length 16": (arp(CLIENT, CLIENT4, VIP4, header=b"\0\1\x08\0\6\x10"), "malformed"),
    "operation 3": (arp(CLIENT, CLIENT4, VIP4, op=3), ""),
    "operation 0": (arp(CLIENT, CLIENT4, VIP4, op=0), ""),
    "a reply": (arp(CLIENT, CLIENT4, VIP4, op=2), ""),
    "for nobody's address": (arp(CLIENT, CLIENT4, OTHER4), ""),
    "for 0.0.0.0": (arp(CLIENT, CLIENT4, "0.0.0.0"), ""),
    "for the broadcast address": (arp(CLIENT, CLIENT4, "255.255.255.255"), ""),
    "for the subnet's": (arp(CLIENT, CLIENT4, "10.4.15.255"), ""),
    "for a group": (arp(CLIENT, CLIENT4, "224.0.0.1"), ""),
    "for loopback": (arp(CLIENT, CLIENT4, "127.0.0.1"), ""),
    "from a group": (arp(CLIENT, "224.0.0.1", VIP4), "malformed"),
    "from everybody": (arp(CLIENT, "255.255.255.255", VIP4), "malformed"),
    "from loopback": (arp(CLIENT, "127.0.0.1", VIP4), "malformed"),
    "from no MAC": (arp(CLIENT, CLIENT4, VIP4, sha="00:00:00:00:00:00"), "sender"),
    "from the broadcast MAC": (arp(CLIENT, CLIENT4, VIP4, sha=BROADCAST), "sender"),
    "from a group's MAC": (arp(CLIENT, CLIENT4, VIP4, sha="01:00:5e:00:00:01"), "sender"),
    "from the node's own MAC": (arp(CLIENT, CLIENT4, VIP4, sha=NODE), "sender"),
    "claiming it in a request": (arp(CLIENT, VIP4, VIP4), "conflict"),
    "claiming it in a reply": (arp(CLIENT, VIP4, CLIENT4, op=2), "conflict"),
    "claiming it and asking for it": (arp(CLIENT, VIP4, VIP4, tha=NODE), "conflict"),
    "to another host": (arp(CLIENT, CLIENT4, VIP4, dst=OTHER_MAC), ""),
    "to a group": (arp(CLIENT, CLIENT4, VIP4, dst="01:00:5e:00:00:01"), "destination"),
    "of a VLAN": (tagged(ARP_OK, 5), ""),
    "of a VLAN in a VLAN": (tagged(tagged(ARP_OK, 5), 7), ""),
    "as IPv4": (arp(CLIENT, CLIENT4, VIP4, kind=0x0800), ""),
}
BAD_ND = {
    "60 bytes": (ND_OK[:60], ""),
    "77 bytes": (ND_OK[:77], ""),
    "hop limit 254": (solicitation(CLIENT, CLIENT6, VIP6, hops=254), ""),
    "wrong checksum": (solicitation(CLIENT, CLIENT6, VIP6, bad_checksum=True), "malformed"),
    "code 1": (solicitation(CLIENT, CLIENT6, VIP6, code=1), "malformed"),
    "an option of no length": (solicitation(CLIENT, CLIENT6, VIP6, options=b"\1\0" + bytes(6)), "malformed"),
    "an option past the end": (solicitation(CLIENT, CLIENT6, VIP6, options=b"\1\2" + bytes(6)), "malformed"),
    "half an option": (solicitation(CLIENT, CLIENT6, VIP6, options=SLLA + b"\1"), "malformed"),
    "a MAC of 14 bytes": (solicitation(CLIENT, CLIENT6, VIP6, options=b"\1\2" + bytes(14)), "malformed"),
    "a group's MAC": (solicitation(CLIENT, CLIENT6, VIP6, options=b"\1\1\x33\x33\0\0\0\1"), "sender"),
    "the node's own MAC": (solicitation(CLIENT, CLIENT6, VIP6, options=b"\1\1" + mac(NODE)), "sender"),
    "from a group": (solicitation(CLIENT, "ff02::1", VIP6), "malformed"),
    "a probe that names a MAC": (solicitation(CLIENT, "::", VIP6, options=SLLA), "malformed"),
    "a probe to the address": (solicitation(CLIENT, "::", VIP6, dst=VIP6, eth_dst=NODE), "malformed"),
    "a fragment": (solicitation(CLIENT, CLIENT6, VIP6, before=FRAGMENT, next_header=44), ""),
    "a hop-by-hop header": (solicitation(CLIENT, CLIENT6, VIP6, before=HOP_BY_HOP, next_header=0), ""),
    "for nobody's address": (solicitation(CLIENT, CLIENT6, OTHER6), ""),
    "for a group": (solicitation(CLIENT, CLIENT6, "ff02::1:ff12:7"), ""),
    "to another host": (solicitation(CLIENT, CLIENT6, VIP6, eth_dst=OTHER_MAC), ""),
    "claiming it": (advertisement(CLIENT, CLIENT6, VIP6), "conflict"),
    "claiming it as sender": (solicitation(CLIENT, VIP6, VIP6), "conflict"),
    "claiming it, answered and to all": (advertisement(CLIENT, CLIENT6, VIP6, flags=0x60), "malformed"),
    "of a VLAN": (tagged(ND_OK, 5), ""),
    "an echo request": (ipv6(CLIENT, "33:33:00:00:00:01", CLIENT6, "ff02::1:ff12:7", b"\x80\0\0\0" + ip(VIP6) * 3), ""),
}


@pytest.mark.parametrize("protocol", ["arp", "ndp"])
def test_bad_frames_are_dropped_and_counted(web: Lab, protocol: str) -> None:
    """A valid request follows each bad frame. Its reply proves that the speaker has already processed the bad frame."""
    good, bad = (ARP_OK, BAD_ARP) if protocol == "arp" else (ND_OK, BAD_ND)
    expected = [(VIP4 if protocol == "arp" else VIP6, NODE)]
    wrong = []
    with RawSocket(web.sandbox) as s:
        for name, (frame, reason) in bad.items():
            before = drops(web, protocol)
            # A late reply to the first attempt may also arrive.
            answers = replies_to(s, frame, good, window=0.03) or replies_to(s, good)[-1:]
            counted = drops(web, protocol) - before
            if answers != expected or counted != Counter([reason] if reason else []):
                wrong.append((name, answers, counted))
    assert not wrong


def drops(lab: Lab, protocol: str) -> Counter[str]:
    found = lab.metrics(lab.speakers["node1"])
    head = f'metallb_layer2_dropped_total{{protocol="{protocol}",reason="'
    return Counter({k[len(head):-2]: int(v) for k, v in found.items() if k.startswith(head)})


UNUSUAL = {
    "padded to 1,500 bytes": (arp(CLIENT, CLIENT4, VIP4).ljust(1500, b"\xaa"), VIP4),
    "without padding": (ARP_OK[:42], VIP4),
    "of another subnet": (arp(CLIENT, "192.0.2.1", VIP4), VIP4),
    "a probe": (arp(CLIENT, "0.0.0.0", VIP4), VIP4),
    "to its MAC alone": (arp(CLIENT, CLIENT4, VIP4, dst=NODE), VIP4),
    "a priority, and no VLAN": (tagged(ARP_OK, 0), VIP4),
    "NS to its MAC alone": (solicitation(CLIENT, CLIENT6, VIP6, eth_dst=NODE), VIP6),
    "NS to the address": (solicitation(CLIENT, CLIENT6, VIP6, dst=VIP6, eth_dst=NODE), VIP6),
    "NS without a MAC": (solicitation(CLIENT, CLIENT6, VIP6, options=b""), VIP6),
    "NS with options nobody knows": (solicitation(CLIENT, CLIENT6, VIP6, options=SLLA + b"\x0e\1" + bytes(6)), VIP6),
    "NS from a link-local address": (solicitation(CLIENT, "fe80::aff:fe04:64", VIP6), VIP6),
}


@pytest.mark.parametrize("name", UNUSUAL)
def test_unusual_valid_requests_are_answered(web: Lab, name: str) -> None:
    frame, target = UNUSUAL[name]
    with RawSocket(web.sandbox) as s:
        web.wait_for("the one answer", lambda: replies_to(s, frame) == [(target, NODE)] or name == "a probe" and any(
            a.ip == target for a in s.claims(0.3)))


def test_only_the_kernel_replies_for_node_ips(web: Lab) -> None:
    with RawSocket(web.sandbox) as s:
        assert replies_to(s, arp(CLIENT, CLIENT4, NODE4)) == [(NODE4, NODE)], "one answer: the kernel's"
        assert replies_to(s, solicitation(CLIENT, CLIENT6, NODE6)) == [(NODE6, NODE)]


def test_conflicts_are_counted_and_logged(web: Lab) -> None:
    """Another host claims the IP. The speaker counts conflicts per IP and logs at most one line in ten seconds."""
    speaker = web.speakers["node1"]
    name = f'metallb_layer2_conflicts_total{{ip="{VIP4}"}}'
    before = web.metrics(speaker).get(name, 0)
    with RawSocket(web.sandbox) as s:
        for _ in range(50):
            s.send(arp(OTHER_MAC, VIP4, VIP4, op=2))
    web.wait_for("all are counted", lambda: web.metrics(speaker).get(name, 0) == before + 50)
    lines = web.wait_for("a line", lambda: speaker.lines(event="addressConflict", ip=VIP4))
    assert len(lines) <= 3, lines


def test_announcements_are_refreshed(web: Lab) -> None:
    """With --refresh-interval, announcements continue after the five rounds of the initial burst."""
    with RawSocket(web.sandbox) as s:
        claims = s.claims(60, lambda a: a.unsolicited and a.ip in (VIP4, VIP6), enough=6 * 3)
    count = Counter(a.ip for a in claims)
    assert count[VIP4] >= 6 and count[VIP6] >= 4 and {a.mac for a in claims} == {NODE}, count


def load(lab: Lab, seconds: float, rate: int, *addresses: str) -> subprocess.Popen[str]:
    argv = [str(lab.build / "lab/probe"), "load", "eth0", str(seconds * 1000), str(rate), *addresses]
    return lab.sandbox.popen(argv, netns="client", stdout=subprocess.PIPE, text=True)


@pytest.mark.parametrize("address", [VIP4, VIP6])
def test_flood_from_one_host_does_not_starve_another(web: Lab, address: str) -> None:
    """One host sends 100,000 requests a second and gets at most 10,000 replies a second. Another host still gets its replies."""
    seconds, started, before, timed = 3, time.monotonic(), counts(web, address), latencies(web)
    flood = load(web, seconds, 100000, address)
    sent = unanswered = 0
    request = (arp(CONTROL_PLANE.mac, CONTROL_PLANE.ip, address) if address == VIP4 else
               solicitation(CONTROL_PLANE.mac, CONTROL_PLANE.ip6, address))
    with RawSocket(web.sandbox, CONTROL_PLANE, unicast_only=True) as s:
        while flood.poll() is None:
            sent += 1
            for _ in range(5):  # retry like a real host, since the flood may displace a request or reply
                s.send(request)
                if s.claims(0.2, lambda a: not a.unsolicited and a.ip == address, enough=1):
                    break
            else:
                unanswered += 1
        lost = s.lost()
    result = json.loads(flood.communicate()[0])
    took = time.monotonic() - started
    received, answered, dropped = (x - y for x, y in zip(counts(web, address), before))
    print(f"flood: {result['asked']} asked, {received:.0f} read, {answered:.0f} answered; the other: {sent} questions")
    # The second host's socket filters out the broadcast flood, so that socket loses no reply.
    assert result["asked"] > 10000 and sent > 5 and lost == 0 and unanswered == 0
    assert answered <= 10000 * (took + 1) + 5 * sent
    assert received - answered == dropped
    assert latencies(web) - timed == answered
    assert web.speakers["node1"].alive


def latencies(lab: Lab) -> float:
    return lab.metrics(lab.speakers["node1"])["metallb_layer2_reply_latency_seconds_count"]


def counts(lab: Lab, address: str) -> tuple[float, float, float]:
    """Returns the counters of requests, replies and dropped requests."""
    m = lab.metrics(lab.speakers["node1"])
    reason = drops(lab, "arp" if address == VIP4 else "ndp")
    return (m[f'metallb_layer2_requests_received{{ip="{address}"}}'],
            m[f'metallb_layer2_responses_sent{{ip="{address}"}}'], reason["rate"] + reason["send"])


def test_many_announcements_are_paced_and_fair(lab: Lab) -> None:
    """Many dual-stack Services become active at once. Every IP is announced once before any is announced twice, at a bounded rate."""
    lab.pool("many", "10.4.8.0/22", "fd00:10:4::9:0/112")
    items = []
    pod = {"addresses": ["10.244.1.10"], "nodeName": "node1", "conditions": {"ready": True}}
    for i in range(MANY):
        name = f"s{i:04d}"
        items.append(lab.service_object(name, allocateLoadBalancerNodePorts=False, ipFamilyPolicy="RequireDualStack",
                                        ipFamilies=["IPv4", "IPv6"]))
        items.append({"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
                      "metadata": {"name": name, "labels": {"kubernetes.io/service-name": name}},
                      "ports": [{"name": "main-tcp", "port": 8080}], "endpoints": [pod]})
    lab.kubectl("create", "-f", "-", input=json.dumps({"apiVersion": "v1", "kind": "List", "items": items}), timeout=300)
    lab.wait_for("all have addresses", lambda: lab.pool_status("many").get("assignedIPv6") == MANY, 60)
    capture = Capture(lab)
    lab.advertisement("many", ipAddressPools=["many"])
    want = MANY * 2

    def rounds() -> list[str]:
        """Returns the IPs in announcement order. ARP announcements are a request and reply pair; only the request counts."""
        claims = [(parse_claim(f), f) for f in capture.frames()]
        return [a.ip for a, f in claims if a and a.unsolicited and a.mac == NODE and f[20:22] != b"\0\2" and
                a.ip not in (VIP4, VIP6)]

    def twice() -> bool | NotYet:
        count = Counter(rounds())
        return len(count) == want and min(count.values()) >= 2 or NotYet(f"{len(count)}, {count.most_common(1)}")
    lab.wait_for(f"{want} addresses are announced twice", twice, 60, pause=0.5)
    capture.stop()
    seen: Counter[str] = Counter()
    for address in rounds():
        seen[address] += 1
        if seen[address] == 2:
            break
    assert len(seen) == want, f"an IP was announced twice while {want - len(seen)} had not been announced"
    first: dict[tuple[str, bytes], float] = {}  # time of the first announcement, by IP and ARP operation
    later = []
    for at, f in capture.timed_frames():
        if (a := parse_claim(f)) and a.unsolicited and a.mac == NODE and first.setdefault((a.ip, f[20:22]), at) != at:
            later.append(at)
    for times, rate in ((list(first.values()), RATE * BURST_FACTOR), (later, RATE)):
        for i, at in enumerate(times):
            last = next((k for k in range(i, len(times)) if times[k] > at + 1), None)
            if last is None:
                break
            assert last - i <= rate * 1.2 + rate * 0.1, "limit per second: the rate, a 20% burst and 10% clock slack"
        print(f"{len(times)} frames in {times[-1] - times[0]:.2f} s")
    assert lab.metrics(lab.speakers["node1"])["metallb_layer2_owned_addresses"] >= want
