# SPDX-License-Identifier: Apache-2.0
"""Builds and parses valid and invalid ARP and NDP frames, and provides a raw socket for them. Written from RFC 826 and RFC 4861; shares no
code with the product."""

import ctypes
import ipaddress
import select
import socket
import struct
import time
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass

from test.lab import linux, network
from test.lab.sandbox import Sandbox

ARP, IPV6, VLAN = 0x0806, 0x86DD, 0x8100
BROADCAST = "ff:ff:ff:ff:ff:ff"
ALL_NODES = "ff02::1"
SO_ATTACH_FILTER = 26  # Linux: asm-generic/socket.h, linux/if_packet.h
SOL_PACKET, PACKET_STATISTICS = 263, 6
# Classic BPF program that accepts packets whose type (SKF_AD_OFF + SKF_AD_PKTTYPE) is PACKET_HOST.
UNICAST_FILTER = [(0x20, 0, 0, 0xFFFFF004), (0x15, 0, 1, 0), (0x06, 0, 0, 0xFFFF), (0x06, 0, 0, 0)]


def mac(text: str) -> bytes:
    return bytes.fromhex(text.replace(":", ""))


def mac_text(raw: bytes) -> str:
    return ":".join(f"{b:02x}" for b in raw)


def ip(text: str) -> bytes:
    return ipaddress.ip_address(text).packed


def solicited_group(ip6: str) -> str:
    return str(ipaddress.IPv6Address(ip("ff02::1:ff00:0")[:13] + ip(ip6)[13:]))


def group_mac(ip6: str) -> str:
    return "33:33:" + mac_text(ip(ip6)[12:])


def ethernet(dst: str, src: str, kind: int, payload: bytes) -> bytes:
    return (mac(dst) + mac(src) + struct.pack("!H", kind) + payload).ljust(60, b"\0")


def arp(src: str, sender: str, target: str, *, op: int = 1, dst: str = BROADCAST, sha: str = "", tha: str = "",
        header: bytes = b"\0\1\x08\0\6\4", kind: int = ARP) -> bytes:
    """Builds an ARP frame, by default a request. `src` is the Ethernet source; `sha` overrides the sender hardware address."""
    return ethernet(dst, src, kind, header + struct.pack("!H", op) + mac(sha or src) + ip(sender) +
                    mac(tha or "00:00:00:00:00:00") + ip(target))


def checksum(src: bytes, dst: bytes, icmp: bytes, protocol: int = 58) -> int:
    data = src + dst + struct.pack("!II", len(icmp), protocol) + icmp + b"\0" * (len(icmp) % 2)
    total = sum(struct.unpack(f"!{len(data) // 2}H", data))
    while total >> 16:
        total = (total & 0xFFFF) + (total >> 16)
    return ~total & 0xFFFF


def ipv6(eth_src: str, eth_dst: str, src: str, dst: str, icmp: bytes, *, hops: int = 255, bad_checksum: bool = False,
         before: bytes = b"", next_header: int = 58) -> bytes:
    """Builds an ICMPv6 frame. `before` holds extension headers, and `next_header` is the type of the first one."""
    value = checksum(ip(src), ip(dst), icmp) ^ (0x5555 if bad_checksum else 0)
    icmp = icmp[:2] + struct.pack("!H", value) + icmp[4:]
    head = struct.pack("!IHBB", 6 << 28, len(before) + len(icmp), next_header, hops) + ip(src) + ip(dst)
    return ethernet(eth_dst, eth_src, IPV6, head + before + icmp)


def solicitation(eth_src: str, src: str, target: str, *, dst: str = "", eth_dst: str = "", code: int = 0,
                 options: bytes | None = None, **kw: object) -> bytes:
    """Builds a neighbour solicitation. By default it goes to the solicited-node group, like a kernel's."""
    dst = dst or solicited_group(target)
    if options is None:
        options = b"" if src == "::" else b"\1\1" + mac(eth_src)
    return ipv6(eth_src, eth_dst or group_mac(dst), src, dst,
                bytes([135, code, 0, 0]) + bytes(4) + ip(target) + options, **kw)  # type: ignore[arg-type]


def advertisement(eth_src: str, src: str, target: str, *, flags: int = 0x20, dst: str = ALL_NODES, eth_dst: str = "",
                  options: bytes | None = None, **kw: object) -> bytes:
    if options is None:
        options = b"\2\1" + mac(eth_src)
    return ipv6(eth_src, eth_dst or group_mac(dst), src, dst,
                bytes([136, 0, 0, 0, flags, 0, 0, 0]) + ip(target) + options, **kw)  # type: ignore[arg-type]


def transport(frame: bytes) -> tuple[int, int]:
    """Returns the IP protocol number and the offset of its header, or (0, 0) if the frame is not an IP packet."""
    if frame[12:14] == b"\x08\0":
        return frame[23], 14 + 4 * (frame[14] & 15)
    return (frame[20], 54) if frame[12:14] == b"\x86\xdd" else (0, 0)


def with_checksum(frame: bytes) -> bytes:
    """Fills in the TCP or UDP checksum. A frame captured on a veth has none, because the kernel leaves the checksum to the NIC."""
    protocol, start = transport(frame)
    if protocol not in (socket.IPPROTO_TCP, socket.IPPROTO_UDP):
        return frame
    if frame[12:14] == b"\x08\0":
        src, dst, end = frame[26:30], frame[30:34], 14 + int.from_bytes(frame[16:18], "big")
    else:
        src, dst, end = frame[22:38], frame[38:54], 54 + int.from_bytes(frame[18:20], "big")
    at = start + (16 if protocol == socket.IPPROTO_TCP else 6)
    value = checksum(src, dst, frame[start:at] + bytes(2) + frame[at + 2:end], protocol)
    return frame[:at] + struct.pack("!H", value or 0xFFFF) + frame[at + 2:]


def tagged(frame: bytes, vlan: int) -> bytes:
    return frame[:12] + struct.pack("!HH", VLAN, vlan) + frame[12:]


@dataclass(frozen=True)
class Claim:
    """A frame that binds an IP to a MAC: the sender of an ARP frame, or the target of a neighbour advertisement."""

    at: float  # perf_counter()
    ip: str
    mac: str
    source: str  # Ethernet source
    unsolicited: bool  # a gratuitous ARP or an unsolicited advertisement, not a reply


def parse_claim(frame: bytes, at: float = 0) -> Claim | None:
    kind = struct.unpack("!H", frame[12:14])[0]
    if kind == ARP and len(frame) >= 42:
        sender, target = frame[28:32], frame[38:42]
        return Claim(at, socket.inet_ntoa(sender), mac_text(frame[22:28]), mac_text(frame[6:12]), sender == target)
    if kind == IPV6 and len(frame) >= 78 and frame[20] == 58 and frame[54] == 136:
        return Claim(at, str(ipaddress.IPv6Address(frame[62:78])), mac_text(frame[80:86]), mac_text(frame[6:12]),
                     not frame[58] & 0x40)
    return None


@dataclass(frozen=True)
class Request:
    """An ARP request or a neighbour solicitation."""

    ip: str
    source: str  # Ethernet source; dst is the Ethernet destination
    dst: str
    probe: bool  # the sender IP is unspecified


def parse_request(frame: bytes) -> Request | None:
    kind = struct.unpack("!H", frame[12:14])[0]
    if kind == ARP and frame[20:22] == b"\0\1" and frame[28:32] != frame[38:42]:
        return Request(socket.inet_ntoa(frame[38:42]), mac_text(frame[6:12]), mac_text(frame[:6]),
                       frame[28:32] == bytes(4))
    if kind == IPV6 and len(frame) >= 78 and frame[20] == 58 and frame[54] == 135:
        return Request(str(ipaddress.IPv6Address(frame[62:78])), mac_text(frame[6:12]), mac_text(frame[:6]),
                       frame[22:38] == bytes(16))
    return None


def reported_groups(frame: bytes) -> list[str]:
    """Returns the groups in an MLDv2 report (RFC 3810). Assumes an 8-byte hop-by-hop header."""
    if frame[12:14] != b"\x86\xdd" or frame[20] != 0 or len(frame) < 70 or frame[62] != 143:
        return []
    found, at = [], 70
    for _ in range(struct.unpack("!H", frame[68:70])[0]):
        if at + 20 > len(frame):
            break
        found.append(str(ipaddress.IPv6Address(frame[at + 4:at + 20])))
        at += 20 + 16 * struct.unpack("!H", frame[at + 2:at + 4])[0]
    return found


class RawSocket:
    """A packet socket on a host's link that receives incoming frames only. With `unicast_only` it receives only frames to the host's own
    MAC, so that a broadcast flood cannot fill its buffer."""

    def __init__(self, sandbox: Sandbox, host: network.Host = network.CLIENT, device: str = "eth0", unicast_only: bool = False) -> None:
        with sandbox.in_netns(host.name):
            self.s = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0)
            linux.set_receive_buffer(self.s, 8 << 20)
            if unicast_only:
                program = b"".join(struct.pack("HBBI", *i) for i in UNICAST_FILTER)
                buffer = ctypes.create_string_buffer(program)  # only needed until the kernel has copied the program
                self.s.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, struct.pack("HP", len(UNICAST_FILTER), ctypes.addressof(buffer)))
            self.s.bind((device, 3))
        self.mac, self.ip, self.ip6 = host.mac, host.ip, host.ip6

    def __enter__(self) -> RawSocket:
        return self

    def __exit__(self, *_: object) -> None:
        self.s.close()

    def send(self, frame: bytes) -> None:
        self.s.send(frame)

    def lost(self) -> int:
        """Returns the number of frames dropped for lack of buffer space since the last call."""
        _, drops = struct.unpack("II", self.s.getsockopt(SOL_PACKET, PACKET_STATISTICS, 8))
        return int(drops)

    def frames(self, seconds: float) -> Iterator[tuple[float, bytes]]:
        until = time.perf_counter() + seconds
        while (left := until - time.perf_counter()) > 0:
            if select.select([self.s], [], [], left)[0]:
                frame, address = self.s.recvfrom(65536)
                if address[2] != socket.PACKET_OUTGOING:  # type: ignore[attr-defined]
                    yield time.perf_counter(), frame

    def claims(self, seconds: float, want: Callable[[Claim], bool] = lambda _: True, enough: int = 0) -> list[Claim]:
        """Collects the claims that satisfy `want` for `seconds`, or until there are `enough`."""
        found: list[Claim] = []
        for at, frame in self.frames(seconds):
            s = parse_claim(frame, at)
            if s and want(s):
                found.append(s)
                if enough and len(found) >= enough:
                    break
        return found

    def first_claims(self, seconds: float, addresses: Iterable[str], want: Callable[[Claim], bool]) -> dict[str, Claim]:
        """Returns the first claim that satisfies `want` for each IP. Returns early once every IP has one."""
        found: dict[str, Claim] = {}
        missing = set(addresses)
        for at, frame in self.frames(seconds):
            s = parse_claim(frame, at)
            if s and s.ip in missing and want(s):
                found[s.ip] = s
                missing.remove(s.ip)
                if not missing:
                    break
        return found

    def drain(self) -> None:
        for _ in self.frames(0.001):
            pass
