# SPDX-License-Identifier: Apache-2.0
"""A BGP peer that misbehaves in ways that real routers cannot be told to. It listens on the lab's client host."""

import contextlib
import itertools
import socket
import struct
import threading
import time
from dataclasses import dataclass

from test.lab import bgp, network
from test.lab.lab import Lab
from test.lab.routers.model import NODE_ASN, ROUTER_ASN

OPEN, UPDATE, NOTIFICATION, KEEPALIVE, ROUTE_REFRESH = range(1, 6)
MARKER, HEADER_LEN = b"\xff" * 16, 19
TIMEOUT_S = 60
BFD_PORT = 3784
BFD_DOWN, BFD_INIT, BFD_UP = 1, 2, 3
_ports = itertools.count(1179)


def message(kind: int, body: bytes = b"") -> bytes:
    return MARKER + struct.pack("!HB", HEADER_LEN + len(body), kind) + body


@dataclass(frozen=True)
class Received:
    kind: int
    body: bytes
    at: float


class Connection:
    """One connection from a speaker, whose OPEN has been read."""

    def __init__(self, sock: socket.socket) -> None:
        sock.settimeout(TIMEOUT_S)
        self._socket, self._stream = sock, sock.makefile("rb")
        self._reader = threading.Thread(target=self._read_all, daemon=True)
        self.received: list[Received] = []
        assert self._read() == OPEN
        self.offered_hold_time = int.from_bytes(self.received[0].body[3:5], "big")

    def _read(self) -> int | None:
        header = self._stream.read(HEADER_LEN)
        if not header:
            return None
        length, kind = struct.unpack("!HB", header.removeprefix(MARKER))
        self.received.append(Received(kind, self._stream.read(length - HEADER_LEN), time.monotonic()))
        return kind

    def _read_all(self) -> None:
        with contextlib.suppress(OSError):
            while self._read():
                pass

    def send(self, data: bytes) -> None:
        self._socket.sendall(data)

    def start_reading(self) -> None:
        self._reader.start()

    def establish(self, reading: bool = True) -> Connection:
        self.send(message(OPEN, struct.pack("!BHHIB", 4, ROUTER_ASN, 180, 1, 0)) + message(KEEPALIVE))
        assert self._read() == KEEPALIVE
        if reading:
            self.start_reading()
        return self

    @property
    def is_open(self) -> bool:
        return self._reader.is_alive()

    def wait_notification(self) -> tuple[int, ...]:
        """Waits for the end of the stream, and returns the code and subcode of its last message."""
        self._reader.join(TIMEOUT_S)
        assert not self.is_open and self.received[-1].kind == NOTIFICATION, self.received[-1]
        return tuple(self.received[-1].body[:2])

    def longest_keepalive_gap(self) -> float:
        times = [m.at for m in self.received if m.kind == KEEPALIVE] + [time.monotonic()]
        return max(b - a for a, b in itertools.pairwise(times))

    def close(self) -> None:
        with contextlib.suppress(OSError):
            self._socket.shutdown(socket.SHUT_RDWR)
        self._stream.close()
        self._socket.close()


class FaultyRouter:
    """Listens until the end of the test, and creates a BGPPeer with the fields in `spec`."""

    def __init__(self, lab: Lab, *, tiny_window: bool = False, **spec: str) -> None:
        port = next(_ports)
        self._lab, self.name, self.peer = lab, f"faulty{port}", f"{network.CLIENT.ip}:{port}"
        with lab.sandbox.in_netns(network.CLIENT.name):
            self._listener = socket.create_server((network.CLIENT.ip, port))
        lab.after_test.append(self._listener.close)
        self._listener.settimeout(TIMEOUT_S)
        if tiny_window:
            self._listener.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        bgp.create(lab, "BGPPeer", self.name, myASN=NODE_ASN, peerASN=ROUTER_ASN, peerAddress=network.CLIENT.ip, peerPort=port, **spec)

    def accept(self) -> Connection:
        connection = Connection(self._listener.accept()[0])
        self._lab.after_test.append(connection.close)
        return connection

    def metric(self, name: str) -> float:
        """Returns node1's metallb_bgp_<name> for this router."""
        series = self._lab.metrics(self._lab.speakers["node1"])
        return sum(value for key, value in series.items() if key.startswith(f"metallb_bgp_{name}{{") and self.peer in key)


class FaultyBfd:
    """The router's end of a BFD session with node1. It speaks only during run_for(), and never sends AdminDown."""

    def __init__(self, lab: Lab) -> None:
        self._node = (lab.nodes[0].ip, BFD_PORT)
        with lab.sandbox.in_netns(network.CLIENT.name):
            self._socket = socket.socket(type=socket.SOCK_DGRAM)
        lab.after_test.append(self._socket.close)
        self._socket.setsockopt(socket.IPPROTO_IP, socket.IP_TTL, 255)
        self._socket.bind((network.CLIENT.ip, BFD_PORT))
        self._socket.setblocking(False)
        self._state, self._discriminator, self._remote_discriminator = BFD_DOWN, 1, 0

    @property
    def is_up(self) -> bool:
        return self._state == BFD_UP

    def forget(self) -> None:
        """Begins a new session."""
        self._read()
        self._state, self._discriminator, self._remote_discriminator = BFD_DOWN, self._discriminator + 1, 0

    def _read(self) -> bool:
        """Returns True if the node has sent a Poll."""
        polled = False
        with contextlib.suppress(BlockingIOError):
            while True:
                _, flags, _, _, self._remote_discriminator = struct.unpack_from("!BBBBI", self._socket.recv(100))
                polled |= bool(flags & 0x20)
                if flags >> 6 != BFD_UP or self._state != BFD_DOWN:
                    self._state = BFD_INIT if flags >> 6 == BFD_DOWN else BFD_UP
        return polled

    def run_for(self, seconds: float) -> None:
        polled = False
        for _ in range(round(10 * seconds)):
            self._socket.sendto(struct.pack("!BBBBIIIII", 0x20, self._state << 6 | polled << 4, 3, 24, self._discriminator,
                                            self._remote_discriminator, 300_000, 300_000, 0), self._node)
            time.sleep(0.1)
            polled = self._read()
