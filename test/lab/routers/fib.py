# SPDX-License-Identifier: Apache-2.0
"""Reads and watches the routes that a router has installed in its kernel. rtnetlink is cheaper to poll than `ip`."""

import ipaddress
import select
import socket
import struct
import threading
import time
from collections.abc import Iterator
from dataclasses import dataclass

from test.lab import linux
from test.lab.routers.model import as_prefix
from test.lab.sandbox import Sandbox

NLMSG_ERROR, NLMSG_DONE, RTM_NEWROUTE, RTM_GETROUTE = 2, 3, 24, 26
DUMP_REQUEST = 0x301
ROUTE_GROUPS = 0x40 | 0x400  # IPv4 and IPv6
RTA_DST, RTA_GATEWAY, RTA_MULTIPATH, RTA_VIA = 1, 5, 9, 18
PROTOCOLS = (12, 186)  # RTPROT_BIRD, RTPROT_BGP
BUFFER_BYTES = 64 << 20

type NextHops = dict[str, int]  # the weight of each neighbor, by name; an unknown next hop appears as its address


def _records(data: bytes, header: str) -> Iterator[tuple[int, bytes]]:
    """Splits messages, attributes or next hops. `header` is a struct format with the length and one more field, which is yielded."""
    offset = 0
    while offset < len(data):
        length, field = struct.unpack_from(header, data, offset)
        yield field, data[offset + struct.calcsize(header):offset + length]
        offset += (length + 3) & ~3


def _messages(s: socket.socket) -> Iterator[tuple[int, bytes]]:
    return _records(s.recv(65536), "IH10x")


def _route(message: bytes, names: dict[str, str]) -> tuple[str, NextHops]:
    attributes = dict(_records(message[12:], "HH"))
    hops = [(weight + 1, dict(_records(hop, "HH"))) for weight, hop in _records(attributes.get(RTA_MULTIPATH, b""), "HxB4x")]
    next_hops = {}
    for weight, hop in hops or [(1, attributes)]:
        if gateway := hop.get(RTA_GATEWAY) or hop.get(RTA_VIA, b"")[2:]:
            address = str(ipaddress.ip_address(gateway))
            next_hops[names.get(address, address)] = weight
    destination = attributes.get(RTA_DST, bytes(4 if message[0] == socket.AF_INET else 16))
    return f"{ipaddress.ip_address(destination)}/{message[1]}", next_hops


def _is_from_bgp(message: bytes) -> bool:
    return message[5] in PROTOCOLS


def _open(sandbox: Sandbox, netns: str) -> socket.socket:
    with sandbox.in_netns(netns):
        return socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE)


def read(sandbox: Sandbox, netns: str, names: dict[str, str]) -> dict[str, NextHops]:
    """Returns the next hops of each prefix. `names` maps addresses to neighbors."""
    routes = []
    with _open(sandbox, netns) as s:
        s.send(struct.pack("IHH20x", 28, RTM_GETROUTE, DUMP_REQUEST))
        while True:
            for kind, message in _messages(s):
                assert kind != NLMSG_ERROR, message
                if kind == NLMSG_DONE:
                    return dict(routes)
                if _is_from_bgp(message):
                    routes.append(_route(message, names))


@dataclass(frozen=True)
class RouteChange:
    at: float  # time.perf_counter()
    prefix: str
    next_hops: NextHops  # empty: the route was deleted


class RouteWatch:
    """Records each change of a prefix's next hops or weights, until stop() or the end of a `with` block."""

    def __init__(self, sandbox: Sandbox, netns: str, names: dict[str, str]) -> None:
        self.changes: list[RouteChange] = []
        self._names, self._ended = names, threading.Event()
        self._complete = False
        self._socket = _open(sandbox, netns)
        linux.set_receive_buffer(self._socket, BUFFER_BYTES)
        self._socket.bind((0, ROUTE_GROUPS))
        self._routes = read(sandbox, netns, names)
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def __enter__(self) -> RouteWatch:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def _run(self) -> None:
        with self._socket as s:
            while not self._complete:
                ended = self._ended.is_set()
                while select.select([s], [], [], 0 if ended else 0.1)[0]:
                    for kind, message in _messages(s):
                        self._record(kind, message)
                self._complete = ended

    def _record(self, kind: int, message: bytes) -> None:
        if not _is_from_bgp(message):
            return
        prefix, next_hops = _route(message, self._names)
        before = self._routes.get(prefix, {})
        if kind != RTM_NEWROUTE:  # IPv6 can delete single next hops
            next_hops = {name: weight for name, weight in before.items() if next_hops and name not in next_hops}
        if next_hops != before:
            self._routes[prefix] = next_hops
            self.changes.append(RouteChange(time.perf_counter(), prefix, next_hops))

    def of(self, ip_or_prefix: str) -> list[RouteChange]:
        prefix = as_prefix(ip_or_prefix)
        return [change for change in self.changes if change.prefix == prefix]

    def stop(self) -> list[RouteChange]:
        self._ended.set()
        self._thread.join()
        assert self._complete, "the watch has missed route changes"
        return self.changes
