# SPDX-License-Identifier: Apache-2.0
"""Client traffic that measures the impact of a failover: new TCP connections, a UDP stream and long-lived connections."""

import contextlib
import errno
import itertools
import math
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


def longest_failure(failed: list[float], good: list[tuple[float, float]]) -> float:
    """Returns the longest time from the start of a failed attempt until a later attempt is established.

    `failed` holds start times, and `good` holds pairs of start time and time of establishment. The start of a successful attempt does not
    end an outage, because its SYN can wait in the client for an ARP reply."""
    longest, recovery = 0.0, math.inf
    for started, established in sorted(good + [(t, math.inf) for t in failed], reverse=True):
        recovery = min(recovery, established)
        if established == math.inf:
            longest = max(longest, recovery - started)
    return longest


# Connection tracking remembers a closed connection for two minutes and drops a new one from the same source port, so ports are not reused
# that soon. This range is below the kernel's ephemeral ports.
PORTS = itertools.cycle(range(1024, 32768))


def bind_unused_port(s: socket.socket) -> None:
    while True:
        with contextlib.suppress(OSError):  # in use, or not released yet
            return s.bind(("", next(PORTS)))


class TcpProber:
    """Opens a new TCP connection every `interval` seconds until stop()."""

    INTERVAL, TIMEOUT = 0.02, 0.95  # seconds; the timeout is shorter than the kernel's SYN retransmission delay

    def __init__(self, sandbox: Sandbox, ip: str, port: int = 80, host: network.Host = network.CLIENT, interval: float = INTERVAL) -> None:
        self._interval = interval
        self._sandbox, self._host, self._to, self._ended = sandbox, host, (ip, port), threading.Event()
        self.good: list[float] = []  # start times of the established connections
        self._established: list[float] = []  # when each of them was established, in the same order
        self.failed: list[float] = []
        self.errors: list[str] = []  # for each failed attempt, in the same order
        self.cut = 0  # established connections that were reset immediately
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def _run(self) -> None:
        with self._sandbox.in_netns(self._host.name), selectors.DefaultSelector() as waiting:
            due = time.perf_counter()
            while waiting.get_map() or not self._ended.is_set():
                if not self._ended.is_set() and time.perf_counter() >= due:
                    self._begin(waiting)
                    due = max(due + self._interval, time.perf_counter())
                now = time.perf_counter()
                left = due - now if not self._ended.is_set() else self._interval
                for key, _ in waiting.select(max(left, 0)):
                    self._finish(waiting, key, True)
                # The map is in order of registration, so the expired attempts come first.
                for key in list(itertools.takewhile(lambda k, now=now: now - k.data > self.TIMEOUT,  # type: ignore[misc]
                                                    waiting.get_map().values())):
                    self._finish(waiting, key, False)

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
        # ECONNRESET means established and then reset: the SYN went to the old owner and the ACK to the new owner, which has no state for
        # the connection. A connection that cannot be established is refused, not reset.
        self.cut += error == errno.ECONNRESET
        if error in (0, errno.ECONNRESET):
            self.good.append(key.data)
            self._established.append(time.perf_counter())
        else:
            self.failed.append(key.data)
            self.errors.append(errno.errorcode[error])
        s.close()

    def outage(self, since: float = 0, until: float = float("inf")) -> float:
        """Returns the longest time between two established connections, in seconds."""
        return longest_gap(self._established, since, until)

    def first_failure(self, since: float) -> str:
        """Describes the earliest failed attempt, with its start time relative to `since`. Returns "" if none failed."""
        return next((f"{error} at {at - since:.3f} s" for at, error in sorted(zip(self.failed, self.errors))), "")

    def longest_failure(self) -> float:
        """Returns seconds. Unlike outage(), this is 0 if no attempt failed, and infinite if the last attempt failed."""
        return longest_failure(self.failed, list(zip(self.good, self._established)))

    def stop(self, wait: bool = True) -> None:
        """Makes no further attempts. With `wait`, also waits for the pending ones."""
        self._ended.set()
        if not wait:
            return
        self._thread.join()


class UdpStream:
    """Sends a datagram every 5 ms on one flow until stop(). The Pod behind the IP echoes each datagram."""

    INTERVAL, TIMEOUT = 0.005, 1.5  # seconds; an echo within the timeout is not lost

    def __init__(self, sandbox: Sandbox, ip: str, port: int = 80, host: network.Host = network.CLIENT) -> None:
        self._ended = threading.Event()
        self.sent: list[float] = []  # send times, by sequence number
        self._echoed: dict[int, float] = {}  # arrival time of the first echo, by sequence number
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
                with contextlib.suppress(OSError):  # a failed send counts as lost
                    self._s.send(b"%d" % (len(self.sent) - 1))
            if select.select([self._s], [], [], max(due - time.perf_counter(), 0) if not self._ended.is_set() else 0.05)[0]:
                with contextlib.suppress(OSError):
                    self._echoed.setdefault(int(self._s.recv(2048).rsplit(b" ", 1)[1]), time.perf_counter())
        self._s.close()

    def stop(self) -> None:
        self._ended.set()
        self._thread.join()

    @property
    def lost(self) -> int:
        return len(self.sent) - len(self._echoed)

    def outage(self) -> float:
        """Returns the longest time between two echoes, in seconds. Send times would hide the wait for an ARP reply."""
        return longest_gap(list(self._echoed.values()))


class LongConnection:
    """One TCP connection that sends a request every 50 ms. After a failover the new owner has no state for the connection and must reset it
    rather than let it hang.

    Only a sender gets a reset. TCP does not resend an acknowledged request whose response was lost with the node, so the next request is
    sent after one second without a response."""

    INTERVAL, RETRY, TIMEOUT, MAX_WAIT = 0.05, 1.0, 20.0, 60.0  # seconds

    def __init__(self, sandbox: Sandbox, ip: str, port: int = 80, host: network.Host = network.CLIENT) -> None:
        self._ended = threading.Event()
        self.reset_after: float | None = None  # seconds from the last response to the reset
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
        """Waits until the connection is reset or hangs. Do not call this for a connection that is expected to survive."""
        self._thread.join(self.MAX_WAIT)

    def stop(self) -> None:
        self._ended.set()
        self._thread.join()


class EstablishedConnections:
    """Keeps `count` TCP connections open until stop(), and counts those that break. The connections take turns to send a request, so that
    even a short move of the IP meets one of them."""

    INTERVAL = 0.01  # seconds between two requests, over all connections

    def __init__(self, sandbox: Sandbox, ip: str, count: int = 20, port: int = 80, host: network.Host = network.CLIENT) -> None:
        self._ended = threading.Event()
        self.resets = 0
        self._open: list[socket.socket] = []
        self._unanswered: set[socket.socket] = set()
        for _ in range(count):
            with sandbox.in_netns(host.name):
                s = socket.socket(socket.AF_INET6 if ":" in ip else socket.AF_INET)
            s.settimeout(5)
            bind_unused_port(s)
            s.connect((ip, port))
            s.setblocking(False)
            self._open.append(s)
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def _run(self) -> None:
        while self._open and not self._ended.wait(self.INTERVAL):
            self._open.append(self._open.pop(0))
            self._poll(self._open[-1], send=True)

    def _poll(self, s: socket.socket, send: bool) -> None:
        """Reads the pending response, if any. With `send`, then sends the next request."""
        try:
            with contextlib.suppress(BlockingIOError):
                if not s.recv(65536):
                    raise ConnectionResetError
                self._unanswered.discard(s)
            if send:
                s.send(b"GET / HTTP/1.1\r\nHost: lab\r\n\r\n")
                self._unanswered.add(s)
        except OSError:
            self.resets += 1
            self._open.remove(s)
            self._unanswered.discard(s)
            s.close()

    def stop(self, timeout: float = 0) -> int:
        """Closes the connections. Returns how many of them got neither a response nor a reset within `timeout` seconds."""
        self._ended.set()
        self._thread.join()
        deadline = time.monotonic() + timeout
        while True:
            for s in list(self._unanswered):
                self._poll(s, send=False)
            if not self._unanswered or time.monotonic() > deadline:
                break
            time.sleep(self.INTERVAL)
        for s in self._open:
            s.close()
        return len(self._unanswered)


@dataclass(frozen=True)
class ClientImpact:
    """The impact of a failover on the clients of one IP. Times are in milliseconds."""

    outage: float  # longest time between two established connections
    refused: int  # connections that failed
    cut: int  # connections that were established during the failover and then reset
    stream_outage: float
    lost: int  # datagrams
    reset_after: float | None  # time until the long-lived connection was reset; None: no reset
    hung: bool  # the long-lived connection got neither a response nor a reset

    def __str__(self) -> str:
        state = "told nothing" if self.hung else "went on" if self.reset_after is None else f"reset in {self.reset_after:.0f} ms"
        return (f"connections out for {self.outage:.0f} ms ({self.refused} lost, {self.cut} cut), "
                f"stream for {self.stream_outage:.0f} ms ({self.lost} lost), conversation {state}")


class ClientTraffic:
    """Runs all three kinds of traffic against each IP until stop()."""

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
