# SPDX-License-Identifier: Apache-2.0
"""Runs Debian's keepalived (VRRPv3) on the nodes of a scenario, as the baseline for failover time and needless moves."""

import random
import time
from collections.abc import Iterator

from test.lab.lab import tool
from test.lab.process import Process
from test.lab.scenario import Outcome, Scenario

INTERVALS_MS = (1000, 100, 10)  # advertisement intervals; 1000 is the default, and 10 is the shortest that VRRPv3 allows
INSTANCE = """
vrrp_instance ipv{family} {{
    state BACKUP
    interface eth0
    virtual_router_id {router}
    priority {priority}
    advert_int {interval:g}
    virtual_ipaddress {{
        {ip}
    }}
}}
"""


def label(interval_ms: int) -> str:
    return f"keepalived at {interval_ms} ms" if interval_ms < 1000 else f"keepalived at {interval_ms // 1000} s"


class Keepalived:
    """One daemon on each node, with one virtual router for each IP. The scenario's owner is the master, and its standby takes over. Both
    have the highest priorities, which give the shortest takeover time."""

    def __init__(self, s: Scenario, interval_ms: int, ips: list[str]) -> None:
        self.scenario, self.ips = s, ips
        self.daemons: dict[str, Process] = {}
        for node in s.lab.nodes:
            name = f"keepalived-{interval_ms}-{node.name}"
            files = s.lab.dir / name
            priority = 254 if node is s.owner else 253 if node is s.standby else 100
            files.with_suffix(".conf").write_text("global_defs {\n    vrrp_version 3\n}\n" + "".join(
                INSTANCE.format(family=6 if ":" in ip else 4, router=1 + INTERVALS_MS.index(interval_ms), priority=priority,
                                interval=interval_ms / 1000, ip=ip) for ip in ips))
            daemon = Process(s.lab.sandbox, name, [
                tool("keepalived"), "--dont-fork", "--vrrp", "--log-console", "--no-syslog", f"--use-file={files}.conf",
                f"--pid={files}.pid", f"--vrrp_pid={files}-vrrp.pid"], netns=node.name)
            daemon.start()
            s.undo.callback(daemon.stop)
            self.daemons[node.name] = daemon
        s.wait_owner(s.owner, ips)

    def takeovers(self) -> int:
        """Returns how often a node other than the owner has become the master of an IP."""
        return sum(d.log().count("Entering MASTER STATE") for node, d in self.daemons.items() if node != self.scenario.owner.name)


def power_loss(s: Scenario, interval_ms: int, rounds: int) -> Iterator[Outcome]:
    """The counterpart of situations.power_loss(), with the same Service, kube-proxy and client, but with no speakers. The owner's daemon is
    not killed: without a link, it is as silent as on a node without power."""
    s.create(s.reserve())
    Keepalived(s, interval_ms, s.ips)
    for node in s.lab.nodes:
        s.wait_rules(node)

    def lose_power() -> None:
        s.power_off(s.owner)
        s.wait_owner(s.standby)
    for n in range(rounds):
        if n:
            s.owner.plug()
            s.wait_owner(s.owner)
        for node in (s.owner, s.standby):
            node.exec("conntrack", "-F")
        time.sleep(0.5 + random.random() * interval_ms / 1000)  # vary the phase between the fault and the advertisements
        yield s.measure(lose_power, 0.3, interval=0.005, patience=0)
