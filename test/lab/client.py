# SPDX-License-Identifier: Apache-2.0
"""The client host outside the cluster. It uses only ARP, NDP, TCP and UDP, has no route beyond its own subnet, and runs no Kubernetes
component."""

import json
import re
import select
import socket
import struct
import subprocess
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from test.lab import frames, network
from test.lab.process import NotYet, Violation, wait_until
from test.lab.sandbox import Sandbox

ETH_ARP = 0x0806
SO_TIMESTAMPNS = 35  # socket(7); missing from Python's socket module
BROADCAST = b"\xff" * 6


def mac_text(raw: bytes) -> str:
    return ":".join(f"{b:02x}" for b in raw)


@dataclass(frozen=True)
class ArpReply:
    mac: str  # sender hardware address in the reply
    source: str  # Ethernet source address
    seconds: float  # time since the request


def arp_request(my_mac: bytes, my_ip: str, ip: str) -> bytes:
    return (BROADCAST + my_mac + struct.pack("!HHHBBH", ETH_ARP, 1, 0x0800, 6, 4, 1) + my_mac +
            socket.inet_aton(my_ip) + b"\0" * 6 + socket.inet_aton(ip))


class ArpSocket:
    """A packet socket for ARP on the client's link."""
    KIND = ETH_ARP

    def __init__(self, sandbox: Sandbox, host: network.Host = network.CLIENT, device: str = "eth0") -> None:
        with sandbox.in_netns(host.name):
            self._s = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(self.KIND))
            self._s.bind((device, self.KIND))
        self.mac = bytes.fromhex(host.mac.replace(":", ""))
        self.host = host

    def __enter__(self) -> ArpSocket:
        return self

    def __exit__(self, *_: object) -> None:
        self._s.close()

    def request(self, ip: str) -> bytes:
        return arp_request(self.mac, self.host.ip, ip)

    def reply_mac(self, frame: bytes, ip: bytes) -> bytes | None:
        """Returns the MAC in the frame if the frame is a reply to this host about `ip`."""
        return frame[22:28] if frame[20:22] == b"\0\2" and frame[28:32] == ip and frame[32:38] == self.mac else None

    def announcement_mac(self, frame: bytes, ip: bytes) -> bytes | None:
        """Returns the MAC in the frame if the frame is an unsolicited announcement of `ip`."""
        return frame[22:28] if frame[28:32] == frame[38:42] == ip else None

    def send_request(self, ip: str) -> float:
        """Sends a request and returns the time just before the send call, because a kernel may reply before that call returns."""
        request = self.request(ip)
        started = time.perf_counter()
        self._s.send(request)
        return started

    def frames(self, until: float, done: Callable[[], bool] = lambda: False) -> Any:
        """Yields (time, frame) for each frame received until the perf_counter() time `until`, or until done() is true."""
        while (left := until - time.perf_counter()) > 0 and not done():
            if select.select([self._s], [], [], left)[0]:
                yield time.perf_counter(), self._s.recv(128)

    def replies(self, ip: str, window: float, first_only: bool = False) -> list[ArpReply]:
        """Sends one request and collects the replies within the window. Two replies mean two owners."""
        sent = self.send_request(ip)
        found: list[ArpReply] = []
        wanted = frames.ip(ip)
        for at, frame in self.frames(sent + window, lambda: first_only and bool(found)):
            if mac := self.reply_mac(frame, wanted):
                found.append(ArpReply(mac_text(mac), mac_text(frame[6:12]), at - sent))
        return found

    def reply_latency(self, ip: str, window: float) -> float | None:
        """Sends one request and returns the seconds until the kernel received the reply, which excludes this process's scheduling delay."""
        self._s.setsockopt(socket.SOL_SOCKET, SO_TIMESTAMPNS, 1)
        request, until = self.request(ip), time.perf_counter() + window
        started = time.time_ns()
        self._s.send(request)
        while select.select([self._s], [], [], max(until - time.perf_counter(), 0))[0]:
            frame, ancillary, _, _ = self._s.recvmsg(128, socket.CMSG_SPACE(16))
            seconds, nanos = struct.unpack("ll", ancillary[0][2])
            if self.reply_mac(frame, frames.ip(ip)) and (took := seconds * 10**9 + nanos - started) > 0:
                return took / 1e9
        return None


class NdpSocket(ArpSocket):
    """The NDP equivalent of ArpSocket."""
    KIND = frames.IPV6

    def request(self, ip: str) -> bytes:
        return frames.solicitation(self.host.mac, self.host.ip6, ip)

    @staticmethod
    def _advertised(frame: bytes, ip: bytes, solicited: bool) -> bytes | None:
        is_one = frame[62:78] == ip and (frame[20], frame[54], bool(frame[58] & 0x40)) == (58, 136, solicited)
        return frame[80:86] if is_one else None

    def reply_mac(self, frame: bytes, ip: bytes) -> bytes | None:
        return self._advertised(frame, ip, True)

    def announcement_mac(self, frame: bytes, ip: bytes) -> bytes | None:
        return self._advertised(frame, ip, False)


def socket_for(sandbox: Sandbox, ip: str, host: network.Host = network.CLIENT) -> ArpSocket:
    return (NdpSocket if ":" in ip else ArpSocket)(sandbox, host)


class Client:
    def __init__(self, sandbox: Sandbox, host: network.Host = network.CLIENT) -> None:
        self.sandbox, self.host = sandbox, host

    def run(self, *argv: str, timeout: float = 30, check: bool = True) -> Any:
        return self.sandbox.run(list(argv), netns=self.host.name, timeout=timeout, check=check)

    # ---- finding the owner of an IP ----

    def who_has(self, ip: str, window: float = 0.3) -> list[str]:
        """Returns the MACs that reply to an ARP request or solicitation, in order. Tries three times, because a busy machine may reply
        late."""
        with socket_for(self.sandbox, ip, self.host) as s:
            for _ in range(3):
                if found := [r.mac for r in s.replies(ip, window)]:
                    return found
        return []

    def wait_owner(self, ip: str, timeout: float = 20, tails: Any = None) -> str:
        """Waits until exactly one MAC replies for `ip`, and returns that MAC."""
        return wait_until(lambda: self._only_owner(ip), f"one host answers ARP for {ip}", timeout, tails=tails)

    def _only_owner(self, ip: str) -> str | NotYet:
        macs = set(self.who_has(ip))
        return macs.pop() if len(macs) == 1 else Violation(f"several nodes reply: {macs}") if macs else NotYet("no reply")

    def wait_silence(self, ip: str, timeout: float = 20, tails: Any = None) -> None:
        wait_until(lambda: not (macs := self.who_has(ip)) or Violation(f"{macs} answer"), f"no node replies to ARP for {ip}", timeout,
                   tails=tails)

    def arping(self, ip: str, count: int = 3) -> str:
        """Returns the output of the arping command."""
        return self.run("/usr/bin/arping", "-c", str(count), "-w", str(count + 1), "-I", "eth0", ip, check=False).stdout

    def solicit(self, ip6: str, timeout: float = 1) -> list[str]:
        """Resolves the IP with the kernel's own neighbour discovery and returns the MACs. Debian's ndisc6 is not used, because it ignores
        advertisements whose source differs from the target."""
        self.run("ip", "-6", "neigh", "flush", "to", ip6, "dev", "eth0")
        with self.sandbox.in_netns(self.host.name), socket.socket(socket.AF_INET6, socket.SOCK_DGRAM) as s:
            s.sendto(b"x", (ip6, 9))
        deadline = time.monotonic() + timeout
        while time.monotonic() < deadline:
            out = self.run("ip", "-6", "neigh", "show", "to", ip6, "dev", "eth0").stdout
            if m := re.search(r"lladdr (\S+)", out):
                return [m.group(1)]
            time.sleep(0.02)
        return []

    def flush_neighbour(self, ip: str) -> None:
        """Removes the IP from the kernel's neighbour table."""
        self.run("ip", "neigh", "flush", "to", ip, "dev", "eth0")

    def neighbour(self, ip: str) -> str | None:
        """Returns the IP's MAC from the kernel's neighbour table."""
        m = re.search(r"lladdr (\S+)", self.run("ip", "neigh", "show", "to", ip, "dev", "eth0").stdout)
        return m.group(1) if m else None

    # ---- connecting to an IP ----

    def curl(self, ip: str, port: int = 80, timeout: float = 3) -> str | None:
        """Returns the response body, or None if the request fails."""
        authority = f"[{ip}]" if ":" in ip else ip
        r = self.run("curl", "-sS", "--max-time", str(timeout), f"http://{authority}:{port}/", check=False,
                     timeout=timeout + 5)
        return r.stdout if r.returncode == 0 else None

    def tcp(self, ip: str, port: int = 80, timeout: float = 1) -> bytes | None:
        """Like curl(), but in this process and ten times faster."""
        try:
            with self.sandbox.in_netns(self.host.name):
                s = socket.create_connection((ip, port), timeout)
            with s:
                s.sendall(b"GET / HTTP/1.1\r\nHost: lab\r\nConnection: close\r\n\r\n")
                data = b""
                while chunk := s.recv(4096):
                    data += chunk
        except OSError:
            return None
        return data.partition(b"\r\n\r\n")[2]

    def udp(self, ip: str, port: int, payload: bytes = b"hello", timeout: float = 1) -> bytes | None:
        """Sends a datagram and returns the Pod's reply, or None."""
        family = socket.AF_INET6 if ":" in ip else socket.AF_INET
        with self.sandbox.in_netns(self.host.name):
            s = socket.socket(family, socket.SOCK_DGRAM)
        with s:
            s.settimeout(timeout)
            try:
                s.sendto(payload, (ip, port))
                return s.recvfrom(2048)[0]
            except OSError:
                return None


class Observer:
    """Runs test/lab/probe.c on the client for a fixed time, querying each IP every 5 ms. result() waits for the probe to exit."""

    def __init__(self, lab: Any, seconds: float, addresses: list[str]) -> None:
        argv = [str(lab.build / "lab/probe"), "watch", "eth0", str(seconds * 1000), "5", *addresses]
        self._seconds = seconds
        self._child = lab.sandbox.popen(argv, netns=lab.client.host.name, stdout=subprocess.PIPE, text=True)

    def result(self) -> dict[str, Any]:
        out, _ = self._child.communicate(timeout=self._seconds + 60)
        result = json.loads(out)
        result["targets"] = {t["address"]: t for t in result["targets"]}
        print(f"asked {result['rounds']} times for each of {len(result['targets'])} addresses, longest pause "
              f"{result['longest_pause_ms']:.1f} ms")
        return result
