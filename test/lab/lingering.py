# SPDX-License-Identifier: Apache-2.0
"""A client that is still there after a fault, as real ones are. It keeps idle connections across the fault and closes them later, sends
UDP from a fixed port, and may sit behind a router.

The FIN of a connection that has moved matches no NAT state, so the new owner's kernel routes it, and may send the client a Redirect. A
client that only opens new connections never sees that."""

import contextlib
import socket
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field

from test.lab import network
from test.lab.client import Client
from test.lab.client_traffic import bind_unused_port, longest_failure
from test.lab.lab import Lab

FULL_WATCH_S = 60  # longer than a neighbor entry stays reachable, than the announcements of a move, and than the default failback delay
SHORT_WATCH_S = 1  # enough to close the idle connections, and to see what that does to the neighbor cache
IDLE_CONNECTIONS = 4
PAUSE_S = 0.1  # between two attempts
RETRANSMIT_S = 0.3  # the kernel ignores a Redirect that arrives during close(), but not the one for the retransmitted FIN
OVERTIME_S = 15  # how long a watch goes on if it would end during an outage
ROUTER, REMOTE = network.Host("edge", 210), network.Host("remote", 211)
REMOTE_NETS = (("10.5.0.1", "10.5.0.2", "10.5.0.0/24"), ("fd00:10:5::1", "fd00:10:5::2", "fd00:10:5::/64"))  # router, client, subnet


def add_remote_client(lab: Lab, undo: contextlib.ExitStack) -> None:
    """Connects ROUTER to the LAN, with REMOTE behind it."""
    commands = [*network.host_commands(ROUTER, [], False), f"ip netns exec {ROUTER.name} sh -e <<'EOF'", network.FORWARD, "EOF",
                f"ip netns add {REMOTE.name}", f"ip netns exec {REMOTE.name} sh -e <<'EOF'", network.SYSCTLS, "EOF",
                f"ip link add eth1 netns {ROUTER.name} type veth peer name eth0 netns {REMOTE.name}",
                f"ip -n {ROUTER.name} link set eth1 up", f"ip -n {REMOTE.name} link set eth0 up"]
    for (gateway, client, subnet), on_lan in zip(REMOTE_NETS, (ROUTER.ip, ROUTER.ip6)):
        length = subnet.partition("/")[2]
        commands += [f"ip -n {ROUTER.name} addr add {gateway}/{length} dev eth1",
                     f"ip -n {REMOTE.name} addr add {client}/{length} dev eth0",
                     f"ip -n {REMOTE.name} route add default via {gateway}",
                     *(f"ip -n {node.name} route replace {subnet} via {on_lan}" for node in lab.nodes)]
    lab.sandbox.run(["sh", "-es"], input="\n".join(commands) + "\n")
    undo.callback(lab.sandbox.run, ["sh", "-ec", f"ip -n {ROUTER.name} link delete eth0; ip netns delete {ROUTER.name}; "
                                    f"ip netns delete {REMOTE.name}"])


@dataclass
class Aftermath:
    """What one client saw of one IP during a watch. Times are in seconds."""

    client: str
    ip: str
    tcp_outage: float = 0  # longest time in which no new connection was served; infinite if that did not end
    udp_outage: float = 0
    misled_to: list[str] = field(default_factory=list)  # MACs that do not answer for the IP, but were cached after a connection was closed

    def is_harmless(self, outage: float) -> bool:
        return max(self.tcp_outage, self.udp_outage) < outage and not self.misled_to


def longest_outage(attempt: Callable[[], object], seconds: float) -> float:
    """Repeats an attempt for `seconds`, and then until it succeeds."""
    failed: list[float] = []
    good: list[tuple[float, float]] = []
    end = time.monotonic() + seconds
    while (started := time.monotonic()) < end + OVERTIME_S:
        if not attempt():
            failed.append(started)
        else:
            good.append((started, time.monotonic()))
            if time.monotonic() + PAUSE_S > end:
                break
        time.sleep(PAUSE_S)
    return longest_failure(failed, good)


class LingeringClient:
    """Opens its connections and its UDP flow when it is created, which is before the fault. Call watch() or close() afterwards."""

    def __init__(self, lab: Lab, ip: str, host: network.Host = network.CLIENT) -> None:
        self._ip, self._client = ip, Client(lab.sandbox, host)
        self._resolver = Client(lab.sandbox, ROUTER if host == REMOTE else host)  # the host whose neighbor cache has the IP
        self._udp, self._idle = self._socket(socket.SOCK_DGRAM), []
        self._udp.connect((ip, 80))
        self._exchange_datagram()
        with contextlib.suppress(OSError):  # the IP may be out of service already
            for _ in range(IDLE_CONNECTIONS):
                self._idle.append(self._socket(socket.SOCK_STREAM))
                self._idle[-1].connect((ip, 80))

    def _socket(self, kind: int) -> socket.socket:
        with self._client.sandbox.in_netns(self._client.host.name):
            s = socket.socket(socket.AF_INET6 if ":" in self._ip else socket.AF_INET, kind)
        s.settimeout(1)
        bind_unused_port(s)
        return s

    def _exchange_datagram(self) -> bool:
        try:
            self._udp.send(b"hello")
            return bool(self._udp.recv(2048))
        except OSError:
            return False

    def is_served(self) -> bool:
        return bool(self._client.tcp(self._ip))

    def _close_one(self, seen: Aftermath) -> None:
        before = self._resolver.neighbour(self._ip)
        self._idle.pop().close()
        time.sleep(RETRANSMIT_S)
        after = self._resolver.neighbour(self._ip)
        if after and after != before and after not in self._resolver.who_has(self._ip):
            seen.misled_to.append(after)

    def watch(self, seconds: float) -> Aftermath:
        """Keeps using the IP for `seconds`, and closes the idle connections at even intervals."""
        seen, started = Aftermath(self._client.host.name, self._ip), time.monotonic()
        with ThreadPoolExecutor(2) as pool:
            tcp, udp = (pool.submit(longest_outage, attempt, seconds) for attempt in (self.is_served, self._exchange_datagram))
            for n in range(len(self._idle)):
                time.sleep(max(started + seconds * (n + 1) / (IDLE_CONNECTIONS + 1) - time.monotonic(), 0))
                self._close_one(seen)
            seen.tcp_outage, seen.udp_outage = tcp.result(), udp.result()
        self.close()
        return seen

    def close(self) -> None:
        for s in (self._udp, *self._idle):
            s.close()


def watch_all(clients: list[LingeringClient], seconds: float) -> list[Aftermath]:
    """Runs the watches at the same time, leaving out the clients whose IP is out of service at the start."""
    with ThreadPoolExecutor(max(len(clients), 1)) as pool:
        found = list(pool.map(lambda client: client.watch(seconds) if client.is_served() else None, clients))
    for client in clients:
        client.close()
    return [seen for seen in found if seen]


def watch_until(lab: Lab, ips: list[str], ended: threading.Event) -> list[Aftermath]:
    """Runs one full watch after the other, for faults that come at any time."""
    found: list[Aftermath] = []
    while not ended.wait(PAUSE_S):
        found += watch_all([LingeringClient(lab, ip) for ip in ips], FULL_WATCH_S)
    return found
