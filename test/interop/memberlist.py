# SPDX-License-Identifier: Apache-2.0
"""Runs memberlist clusters of Go members (hashicorp/memberlist) and C members in a private network namespace, with separate addresses for
each test. Both programs read commands line by line and reply in JSON lines, so tests can treat them alike."""

import base64
import contextlib
import itertools
import json
import os
import socket
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from test.lab.lab import tool
from test.lab.process import Late, NotYet, wait_until
from test.lab.sandbox import ROOT, Sandbox

BUILD = Path(os.environ.get("LAB_BUILD") or ROOT / "build")
C_MEMBER = str(BUILD / "interop/member")
PORT = 7946
NETNS = "ring"
WAIT = 30.0  # a safety limit; most waits take about a second


def until(what: str, done: Callable[[], Any], timeout: float = WAIT) -> Any:
    """Polls `done` and returns its first true value."""
    return wait_until(done, what, timeout)


class Member:
    """One member process. `kind` is "c" or "go"."""

    def __init__(self, cluster: Any, kind: str, name: str, addr: str, netns: str = NETNS, program: str = "", **flags: str) -> None:
        self.cluster, self.kind, self.name, self.addr = cluster, kind, name, addr
        argv = [program or (C_MEMBER if kind == "c" else cluster.go_binary), f"--name={name}", f"--addr={addr}",
                *(f"--{k.replace('_', '-')}={v}" for k, v in flags.items())]
        self.output: list[dict] = []
        self._lock = threading.Condition()
        self.log_path = cluster.sandbox.dir / f"{name}-{next(cluster.serial)}.log"
        with self.log_path.open("ab") as log:
            self.child = cluster.sandbox.popen(argv, netns=netns, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log)
        threading.Thread(target=self._read, daemon=True).start()
        self.wait(lambda m: m.get("ready"))

    def _read(self) -> None:
        for line in self.child.stdout:
            with self._lock:
                self.output.append(json.loads(line))
                self._lock.notify_all()
        with self._lock:
            self.output.append({"ended": True})
            self._lock.notify_all()

    def wait(self, wanted: Callable[[dict], Any], since: int = 0, timeout: float = WAIT) -> dict:
        """Returns the first output line from index `since` on that satisfies `wanted`."""
        end = time.monotonic() + timeout
        with self._lock:
            while True:
                for m in self.output[since:]:
                    if wanted(m):
                        return m
                assert not any(m.get("ended") for m in self.output), f"{self.name} ended:\n{self.log}"
                left = end - time.monotonic()
                if left <= 0:
                    raise Late(f"not within {timeout:g} s: expected output from {self.name}; got {self.output[since:][-10:]}\n{self.log}")
                self._lock.wait(left)

    @property
    def log(self) -> str:
        return self.log_path.read_text(errors="replace")[-4000:]

    @property
    def endpoint(self) -> str:
        return f"[{self.addr}]:{PORT}" if ":" in self.addr else f"{self.addr}:{PORT}"

    def command(self, *args: str) -> dict:
        since = len(self.output)
        self.child.stdin.write((" ".join(args) + "\n").encode())
        self.child.stdin.flush()
        return self.wait(lambda m: m.get("answer") == args[0], since)

    def join(self, *others: Member) -> dict:
        return self.command("join", *(o.endpoint for o in others))

    def members(self) -> dict[str, dict]:
        return {m["name"]: m for m in self.command("members")["members"]}

    def wait_members(self, *names: str, timeout: float = WAIT) -> None:
        """Waits until the member list, including this member, is exactly `names`."""
        wait_until(lambda: (now := sorted(self.members())) == sorted(names) or NotYet(now), f"{self.name} sees {names}", timeout,
                   tails=lambda: [self.log])

    def events(self, kind: str, name: str | None = None) -> list[dict]:
        return [m for m in self.output if m.get("event") == kind and name in (None, m["name"])]

    def metric(self, series: str) -> float:
        for line in self.command("metrics")["page"].split("\n"):
            if line.startswith(series + " "):
                return float(line.split()[-1])
        return 0.0

    def signal(self, number: int) -> None:
        self.child.send_signal(number)

    def kill(self) -> None:
        if self.child.poll() is None:
            self.child.kill()
        self.child.wait()

    def stop(self) -> None:
        """Shuts the process down cleanly without leaving the cluster. A C member must have freed all memory."""
        self.child.stdin.close()
        code = self.child.wait(20)
        assert code == 0 and "ERROR" not in self.log, f"{self.name} ended with {code}\n{self.log}"


class Serf:
    """A Serf agent, from the Debian package."""

    def __init__(self, cluster: MemberlistCluster, name: str, addr: str, key: str) -> None:
        self.cluster, self.name, self.endpoint = cluster, name, f"{addr}:{PORT}"
        self._rpc = f"-rpc-addr={addr}:7373"
        argv = [tool("serf"), "agent", f"-node={name}", f"-bind={self.endpoint}", self._rpc]
        if key:
            argv.append("-encrypt=" + base64.b64encode(bytes.fromhex(key)).decode())
        with (cluster.sandbox.dir / f"{name}.log").open("wb") as log:
            self.child = cluster.sandbox.popen(argv, netns=NETNS, stdout=log, stderr=log)
        until("serf answers", self.members)

    def members(self) -> dict[str, str]:
        """Returns the status of each member, by name."""
        r = self.cluster.sandbox.run([tool("serf"), "members", "-format=json", self._rpc], netns=NETNS, check=False)
        return {m["name"]: m["status"] for m in json.loads(r.stdout)["members"]} if r.returncode == 0 else {}

    def kill(self) -> None:
        self.child.kill()
        self.child.wait()


class MemberlistCluster:
    """The network namespace in which members run."""

    def __init__(self) -> None:
        self.sandbox, self.serial, self.go_binary = Sandbox(), itertools.count(), tool("memberlist-peer")
        self._addr = itertools.count(1)
        self.members: list[Member | Serf] = []
        self.run("ip", "netns", "add", NETNS, netns=None)
        self.run("ip", "link", "set", "lo", "up")
        self.run("nft", "add table inet f; add chain inet f out { type filter hook output priority 0; }")

    def run(self, *argv: str, netns: str | None = NETNS) -> None:
        self.sandbox.run(list(argv), netns=netns)

    def address(self, family: int = 4) -> str:
        n = next(self._addr)
        addr = f"127.1.{n // 250}.{1 + n % 250}" if family == 4 else f"fd00::{n:x}"
        if family == 6:
            self.run("ip", "addr", "add", f"{addr}/128", "dev", "lo", "nodad")
        return addr

    def start(self, kind: str, name: str, addr: str | None = None, family: int = 4, **flags: str) -> Member:
        """Starts a member. The flag `program` overrides the binary."""
        m = Member(self, kind, name, addr or self.address(family), **flags)
        self.members.append(m)
        return m

    def serf(self, name: str, key: str) -> Serf:
        s = Serf(self, name, self.address(), key)
        self.members.append(s)
        return s

    @contextlib.contextmanager
    def sniff(self) -> Iterator[list[int]]:
        """Yields a list that collects the payload size of each UDP datagram."""
        sizes: list[int] = []
        with self.sandbox.in_netns(NETNS):
            s = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(0x0800))
        s.settimeout(0.2)
        ended = threading.Event()

        def listen() -> None:
            while not ended.is_set():
                with contextlib.suppress(TimeoutError):
                    packet, where = s.recvfrom(65536)
                    if packet[9] == socket.IPPROTO_UDP and where[2] != 4:  # 4 is PACKET_OUTGOING, a duplicate on loopback
                        sizes.append(int.from_bytes(packet[2:4], "big") - (packet[0] & 15) * 4 - 8)
        thread = threading.Thread(target=listen, daemon=True)
        thread.start()
        try:
            yield sizes
        finally:
            ended.set()
            thread.join()
            s.close()

    def cut(self, rule: str) -> None:
        self.run("nft", f"add rule inet f out {rule} drop")

    def heal(self) -> None:
        self.run("nft", "flush chain inet f out")

    def clear(self) -> None:
        self.heal()
        for m in self.members:
            m.kill()
        self.members.clear()

    def close(self) -> None:
        self.clear()
        self.sandbox.close()
