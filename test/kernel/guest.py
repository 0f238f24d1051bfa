# SPDX-License-Identifier: Apache-2.0
"""Boots User-Mode Linux inside a lab's sandbox, and runs commands in it.

The guest sees the sandbox's files read-only, and may write to the run's directory. It is a process of the sandbox, so it ends with it."""

import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import threading
from typing import Any

from test.lab import network
from test.lab.lab import tools_dir
from test.lab.process import Process, wait_until
from test.lab.sandbox import ROOT, Sandbox

AGENT_IP, AGENT_PEER_IP, AGENT_PORT = "172.31.0.2", "172.31.0.1", 7000
SLOW_S = 120  # the timeout of a step that takes seconds in a quiet guest
# These are loaded at boot, because a module that is loaded on demand can make kube-proxy's iptables call fail with EINTR.
MODULES = """ipv6 bridge veth dummy 8021q bonding vrf ipvlan sch_netem sch_prio cls_u32 nf_conntrack_netlink
    iptable_filter iptable_nat iptable_mangle ip6table_filter ip6table_nat ip6table_mangle ipt_REJECT ip6t_REJECT
    xt_addrtype xt_comment xt_conntrack xt_mark xt_MASQUERADE xt_nat xt_nfacct xt_set xt_statistic xt_tcpudp
    ip_vs ip_vs_rr ip_set_bitmap_port ip_set_hash_ip ip_set_hash_ipport ip_set_hash_ipportip ip_set_hash_ipportnet"""
# The guest has no nftables for IPv4 and IPv6.
IPTABLES = [f"{name}{suffix}" for name in ("iptables", "ip6tables") for suffix in ("", "-save", "-restore")]

# The sandbox's /etc consists of links into /run/etc, so that directory must stay visible.
INIT = """#!/bin/sh -e
export PATH={path}
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t hostfs -o {dir} none {dir}
mount -t tmpfs tmpfs /var/lib
mkdir /var/lib/metallb /var/lib/run /var/lib/run/etc
mount --bind /run/etc /var/lib/run/etc
mount --rbind /var/lib/run /run
mkdir -p /run/netns /run/secrets/kubernetes.io/serviceaccount
echo {bin}/modprobe >/proc/sys/kernel/modprobe
modprobe -a {modules}
ip addr add {ip}/30 dev {device}
ip link set {device} up
exec {python} -S {agent} {ip} {port}
"""


class GuestChild:
    """A process in the guest, with the methods of subprocess.Popen that the lab uses."""

    def __init__(self, guest: Guest, argv: list[str], env: dict[str, str], log: str = "", input: str = "") -> None:
        self._guest, self.args = guest, argv
        self.returncode: int | None = None
        self.out = self.err = ""
        replies = guest.request(argv=argv, env=env, log=log, input=input)
        self.pid: int = json.loads(replies.readline())["pid"]
        self._reader = threading.Thread(target=self._read_result, args=(replies,), daemon=True)
        self._reader.start()

    def _read_result(self, replies: Any) -> None:
        with replies:
            try:
                result = json.loads(replies.readline())
            except (OSError, ValueError):
                result = {"code": -signal.SIGKILL, "out": "", "err": "the guest has ended"}
        self.out, self.err, self.returncode = result["out"], result["err"], result["code"]

    def poll(self) -> int | None:
        return self.returncode

    def wait(self, timeout: float | None = None) -> int:
        self._reader.join(timeout or SLOW_S)
        if self.returncode is None:
            raise subprocess.TimeoutExpired(self.args, timeout or SLOW_S)
        return self.returncode

    def send_signal(self, number: int) -> None:
        with self._guest.request(signal=number, pid=self.pid) as replies:
            replies.readline()


class Guest:
    """Stands in for the Sandbox. Commands for the network namespaces in `inside` run in the guest, and all others in the sandbox.

    Each of `taps` is a tap device in the switch's namespace. The guest sees them as vec0, vec1 and so on."""

    def __init__(self, sandbox: Sandbox, inside: list[str], taps: list[str]) -> None:
        self._sandbox, self._inside = sandbox, inside
        self._dir = sandbox.dir / "guest"
        self._bin = self._dir / "bin"
        self._path = f"{self._bin}:{sandbox.env()['PATH']}"
        uml = tools_dir() / "uml"
        if not uml.exists():
            raise RuntimeError("User-Mode Linux is missing: run `test/deps --kernel`")
        self._bin.mkdir(parents=True)
        for name in IPTABLES:
            (self._bin / name).symlink_to(self._find("xtables-legacy-multi"))
        self._write_script("bin/modprobe", f'#!/bin/sh\nexec {self._find("modprobe")} -d {uml} "$@"\n')
        self._write_script("init", INIT.format(
            path=self._path, dir=sandbox.dir, bin=self._bin, modules=" ".join(MODULES.split()), device=f"vec{len(taps)}", ip=AGENT_IP,
            port=AGENT_PORT, python=sys.executable, agent=ROOT / "test/kernel/agent.py"))
        sandbox.run(["ip", "-batch", "-"], netns=network.SWITCH,
                    input=f"tuntap add agent mode tap\naddr add {AGENT_PEER_IP}/30 dev agent\nlink set agent up\n")
        # The guest has one CPU. Each of its system calls switches between two host processes, which is faster on a single core.
        self.kernel = Process(sandbox, "guest", [
            "taskset", "--cpu-list", str(max(os.sched_getaffinity(0))), str(uml / "bin/linux.uml"), "mem=1500M", f"uml_dir={self._dir}",
            "rootfstype=hostfs", "rootflags=/", "ro", "quiet", f"init={self._dir}/init", "con=null", "con0=null,fd:1",
            *(f"vec{n}:transport=tap,ifname={tap},gro=1" for n, tap in enumerate([*taps, "agent"]))], netns=network.SWITCH)
        self.kernel.start()
        wait_until(self._has_booted, "the guest has booted", SLOW_S, 0.2, lambda: [self.kernel.tail()])

    def __getattr__(self, name: str) -> Any:
        return getattr(self._sandbox, name)

    def _find(self, program: str) -> str:
        found = shutil.which(program, path=self._sandbox.env()["PATH"])
        if not found:
            raise RuntimeError(f"{program} is missing: run `test/deps --kernel`")
        return found

    def _write_script(self, name: str, text: str) -> None:
        (self._dir / name).write_text(text)
        (self._dir / name).chmod(0o755)

    def _has_booted(self) -> bool:
        assert self.kernel.alive, self.kernel.tail(40)
        return "the agent listens" in self.kernel.log()

    def request(self, **fields: Any) -> Any:
        """Sends a request to agent.py, and returns a file from which the replies can be read."""
        with self._sandbox.in_netns(network.SWITCH):
            connection = socket.create_connection((AGENT_IP, AGENT_PORT), SLOW_S)
        with connection:
            connection.settimeout(None)
            connection.sendall(json.dumps(fields).encode() + b"\n")
            return connection.makefile()

    def _start(self, argv: list[str], netns: str | None, env: dict[str, str] | None, **kw: str) -> GuestChild:
        enter = ["ip", "netns", "exec", netns] if netns else []
        return GuestChild(self, enter + argv, self._sandbox.env(PATH=self._path, **(env or {})), **kw)

    def _finish(self, child: GuestChild, check: bool = True) -> subprocess.CompletedProcess[str]:
        code = child.wait()
        if check and code != 0:
            raise RuntimeError(f"{' '.join(child.args)[:300]}: exit code {code}\n{child.out}{child.err}".rstrip())
        return subprocess.CompletedProcess(child.args, code, child.out, child.err)

    def shell(self, script: str) -> str:
        """Runs a script in the guest's initial network namespace."""
        return self._finish(self._start(["sh", "-ec", script], None, None)).stdout

    def popen(self, argv: list[str], *, netns: str | None = None, env: dict[str, str] | None = None, **kw: Any) -> Any:
        """Like Sandbox.popen(). In the guest, `stdout` must be a file in the run's directory, and it also receives stderr."""
        if netns not in self._inside:
            return self._sandbox.popen(argv, netns=netns, env=env, **kw)
        return self._start(argv, netns, env, log=kw["stdout"].name)

    def run(self, argv: list[str], *, netns: str | None = None, **kw: Any) -> subprocess.CompletedProcess[str]:
        """Like Sandbox.run(). In the guest, the timeout is always SLOW_S."""
        if netns not in self._inside:
            return self._sandbox.run(argv, netns=netns, **kw)
        return self._finish(self._start(argv, netns, kw.get("env"), input=kw.get("input") or ""), kw.get("check", True))
