# SPDX-License-Identifier: Apache-2.0
"""What somebody feels who uses an address while it moves: new connections, a stream of datagrams, a conversation."""
from __future__ import annotations

import contextlib
import errno
import itertools
import select
import selectors
import socket
import threading
import time
from dataclasses import dataclass

from test.lab import network
from test.lab.sandbox import Sandbox


def longest_gap(times: list[float], since: float = 0, until: float = float("inf")) -> float:
    times = sorted(t for t in times if since <= t <= until)
    return max((b - a for a, b in zip(times, times[1:])), default=float("inf"))


# Kernels on the way remember each connection for two minutes after its end, and pass nothing of another one from the same port: no
# port is used again so soon. These are none that the kernel gives to others.
PORTS = itertools.cycle(range(1024, 32768))


def bind_unused_port(s: socket.socket) -> None:
    while True:
        with contextlib.suppress(OSError):  # taken, or not free yet
            return s.bind(("", next(PORTS)))


class TcpProber:
    """A new TCP connection every 20 ms until end(): what a user of an address feels."""

    INTERVAL, TIMEOUT = 0.02, 0.95  # seconds; less than the kernel waits before it sends a lost SYN again

    def __init__(self, sandbox: Sandbox, ip: str, port: int = 80, host: network.Host = network.CLIENT) -> None:
        self._sandbox, self._host, self._to, self._ended = sandbox, host, (ip, port), threading.Event()
        self.good: list[float] = []  # when it was begun, of each connection that was made
        self.failed: list[float] = []
        self.cut = 0  # of the good ones: a conversation that was told to end as it began
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def _run(self) -> None:
        with self._sandbox.in_netns(self._host.name), selectors.DefaultSelector() as waiting:
            due = time.perf_counter()
            while waiting.get_map() or not self._ended.is_set():
                if not self._ended.is_set() and time.perf_counter() >= due:
                    self._begin(waiting)
                    due = max(due + self.INTERVAL, time.perf_counter())
                left = due - time.perf_counter() if not self._ended.is_set() else self.INTERVAL
                ready = [key for key, _ in waiting.select(max(left, 0))]
                for key in list(waiting.get_map().values()):
                    if key in ready or time.perf_counter() - key.data > self.TIMEOUT:
                        self._finish(waiting, key, key in ready)

    def _begin(self, waiting: selectors.BaseSelector) -> None:
        s = socket.socket(socket.AF_INET6 if ":" in self._to[0] else socket.AF_INET)
        s.setblocking(False)
        bind_unused_port(s)
        started = time.perf_counter()
        s.connect_ex(self._to)
        waiting.register(s, selectors.EVENT_WRITE, started)

    def _finish(self, waiting: selectors.BaseSelector, key: selectors.SelectorKey, ready: bool) -> None:
        s = key.fileobj
        assert isinstance(s, socket.socket)
        waiting.unregister(s)
        error = s.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) if ready else errno.ETIMEDOUT
        # Made, and ended at once: what opened it went by the node that had the address, what acknowledges it by the one
        # that has it now and knows nothing of it. One that cannot be made at all is refused, not reset.
        self.cut += error == errno.ECONNRESET
        (self.good if error in (0, errno.ECONNRESET) else self.failed).append(key.data)
        s.close()

    def outage(self, since: float = 0, until: float = float("inf")) -> float:
        """Seconds: the longest time between two connections that were made."""
        return longest_gap(self.good, since, until)

    def stop(self) -> None:
        self._ended.set()
        self._thread.join()


class UdpStream:
    """A datagram every 5 ms until end(), of one flow, which the pod behind the address sends back."""

    INTERVAL, TIMEOUT = 0.005, 1.5  # seconds; late is not lost

    def __init__(self, sandbox: Sandbox, ip: str, port: int = 80, host: network.Host = network.CLIENT) -> None:
        self._ended = threading.Event()
        self.sent: list[float] = []  # when, by number
        self._echoed: set[int] = set()
        with sandbox.in_netns(host.name):
            self._s = socket.socket(socket.AF_INET6 if ":" in ip else socket.AF_INET, socket.SOCK_DGRAM)
        self._s.setblocking(False)
        self._s.connect((ip, port))
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def _run(self) -> None:
        due = last = time.perf_counter()
        while not self._ended.is_set() or (len(self._echoed) < len(self.sent) and time.perf_counter() < last + self.TIMEOUT):
            now = time.perf_counter()
            if not self._ended.is_set() and now >= due:
                due, last = max(due + self.INTERVAL, now), now
                self.sent.append(now)
                with contextlib.suppress(OSError):  # it counts as lost
                    self._s.send(b"%d" % (len(self.sent) - 1))
            if select.select([self._s], [], [], max(due - time.perf_counter(), 0) if not self._ended.is_set() else 0.05)[0]:
                with contextlib.suppress(OSError):
                    self._echoed.add(int(self._s.recv(2048).rsplit(b" ", 1)[1]))
        self._s.close()

    def stop(self) -> None:
        self._ended.set()
        self._thread.join()

    @property
    def lost(self) -> int:
        return len(self.sent) - len(self._echoed)

    def outage(self) -> float:
        """Seconds: the longest time between two datagrams that came back."""
        return longest_gap([self.sent[i] for i in self._echoed])


class LongConnection:
    """One connection over which a question is asked every 50 ms: who takes over an address knows nothing of it, so it has to
    be told to end, by a reset, and not left to wait. Told is who sends: a question that was acknowledged, and whose answer was
    lost with the node, is never sent again, so after a second without an answer the next one is asked."""

    INTERVAL, RETRY, TIMEOUT, MAX_WAIT = 0.05, 1.0, 20.0, 60.0  # seconds

    def __init__(self, sandbox: Sandbox, ip: str, port: int = 80, host: network.Host = network.CLIENT) -> None:
        self._ended = threading.Event()
        self.reset_after: float | None = None  # seconds, since the last answer
        self.hung = False
        with sandbox.in_netns(host.name):
            self._s = socket.socket(socket.AF_INET6 if ":" in ip else socket.AF_INET)
        self._s.settimeout(5)
        bind_unused_port(self._s)
        self._s.connect((ip, port))
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def _run(self) -> None:
        self._s.settimeout(self.RETRY)
        answered = time.perf_counter()
        try:
            while not self.hung and not self._ended.wait(self.INTERVAL):
                self._s.sendall(b"GET / HTTP/1.1\r\nHost: lab\r\n\r\n")
                try:
                    if not self._s.recv(4096):
                        raise ConnectionResetError
                    answered = time.perf_counter()
                except TimeoutError:
                    self.hung = time.perf_counter() - answered > self.TIMEOUT
        except OSError:
            self.reset_after = time.perf_counter() - answered
        self._s.close()

    def wait(self) -> None:
        """Until it is told, or has waited in vain; not for one that goes on."""
        self._thread.join(self.MAX_WAIT)

    def stop(self) -> None:
        self._ended.set()
        self._thread.join()


@dataclass(frozen=True)
class ClientImpact:
    """Times in milliseconds."""

    outage: float  # between two connections that were made
    refused: int  # connections that were not
    cut: int  # that were made in the very moment of a move, and told to end
    stream_outage: float
    lost: int  # datagrams
    reset_after: float | None  # how long a conversation waited until it was told to end; None: it went on
    hung: bool  # it was not told

    def __str__(self) -> str:
        state = "told nothing" if self.hung else "went on" if self.reset_after is None else f"reset in {self.reset_after:.0f} ms"
        return (f"connections out for {self.outage:.0f} ms ({self.refused} lost, {self.cut} cut), "
                f"stream for {self.stream_outage:.0f} ms ({self.lost} lost), conversation {state}")


class ClientTraffic:
    """All of that, over some addresses at once, until end()."""

    def __init__(self, sandbox: Sandbox, *ips: str) -> None:
        self._flows = {ip: (TcpProber(sandbox, ip), UdpStream(sandbox, ip), LongConnection(sandbox, ip)) for ip in ips}

    def wait_reset(self) -> None:
        for _, _, connection in self._flows.values():
            connection.wait()

    def stop(self) -> dict[str, ClientImpact]:
        impact = {}
        for ip, flows in self._flows.items():
            for flow in flows:
                flow.stop()
            tcp_prober, stream, connection = flows
            reset = None if connection.reset_after is None else connection.reset_after * 1000
            impact[ip] = ClientImpact(tcp_prober.outage() * 1000, len(tcp_prober.failed), tcp_prober.cut, stream.outage() * 1000,
                                      stream.lost, reset,
                                      connection.hung)
        return impact
