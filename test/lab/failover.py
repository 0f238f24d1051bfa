# SPDX-License-Identifier: Apache-2.0
"""Faults for the announcing node, and helpers that measure their impact on the LAN and on clients. Used by tests and benchmarks."""

import ipaddress
import json
import subprocess
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from test.lab.client_traffic import ClientImpact, ClientTraffic
from test.lab.election import winner
from test.lab.lab import API_PORT, Lab, Node, Pod
from test.lab.process import NotYet, wait_until

FAILBACK_S = 2
SPEAKER_ARGS = [f"--failback-delay={FAILBACK_S}", "--metrics-plain-http", "--port=9120"]
PROBE_INTERVAL_MS = 5
EXCLUDE = "node.kubernetes.io/exclude-from-external-load-balancers"
type Restore = Callable[[], Any]


@dataclass(frozen=True)
class Observation:
    """Measurements for a set of IPs over one period, by IP. Times are in milliseconds."""

    lan: dict[str, dict[str, Any]]  # the Observer's results
    clients: dict[str, ClientImpact]

    def worst(self, key: str) -> float:
        return max(a[key] for a in self.lan.values())

    @property
    def macs(self) -> set[str]:
        return {e["mac"] for a in self.lan.values() for e in a["events"]}

    def worst_impact(self, key: str) -> float:
        return max(getattr(f, key) for f in self.clients.values())

    def __str__(self) -> str:
        return "; ".join([f"{ip}: silent {a['longest_silence_ms']:.0f} ms, two answer {a['longest_double_ms']:.0f} ms"
                          for ip, a in self.lan.items()] + [f"{ip}: {f}" for ip, f in self.clients.items()])


class Observer:
    """Runs test/lab/probe.c on the client. stop() returns its results by IP."""

    def __init__(self, lab: Lab, *addresses: str, ms: float = 600000, interval_ms: float = PROBE_INTERVAL_MS) -> None:
        argv = [str(lab.build / "lab/probe"), "watch", "eth0", f"{ms:g}", f"{interval_ms:g}", *addresses]
        self._child = lab.sandbox.popen(argv, netns=lab.client.host.name, stdout=subprocess.PIPE, text=True)

    def wait_started(self) -> None:
        wait_until(lambda: Path(f"/proc/{self._child.pid}/comm").read_text() == "probe\n", "the observer runs", 10, 0.01)

    def stop(self, now: bool = True) -> dict[str, Any]:
        if now:
            self._child.terminate()
        out, _ = self._child.communicate(timeout=60)
        return {t["address"]: t for t in json.loads(out)["targets"]}


def start_programs(lab: Lab, *args: str) -> None:
    """Starts the programs with SPEAKER_ARGS and `args`, and waits until every speaker knows all the others."""
    lab.start_programs([*SPEAKER_ARGS, *args])
    wait_members(lab)


def restart_speakers(lab: Lab, args: list[str], nodes: list[Node] | None = None) -> None:
    """Kills all speakers, so that none remembers an earlier fault. Then starts those of `nodes` (default: all) with an empty state
    directory. `args` also apply to later starts."""
    for s in lab.speakers.values():
        s.kill()
        s.clear_state()
        s.extra_args = args
    speakers = [lab.speakers[n.name] for n in nodes or lab.nodes]
    for s in speakers:
        lab.wait_for(f"{s.name} can be mounted", s.secrets_exist, 30)
        s.report_creating()
    for s in speakers:
        s.start()
    for s in speakers:
        lab.wait_for(f"{s.name} is ready", lambda s=s: lab.program_ready(s), 30)


def wait_members(lab: Lab) -> None:
    for s in lab.speakers.values():
        lab.wait_for("all members are known", lambda s=s: members(lab, s) == len(lab.nodes) or NotYet(members(lab, s)), 30)


def members(lab: Lab, speaker: Any) -> float:
    return lab.metrics(speaker).get('metallb_memberlist_members{state="alive"}', 0)


def create_service(lab: Lab, name: str, pods: list[Pod], block4: str, block6: str) -> tuple[Node, list[str]]:
    """Creates a dual-stack Service whose elected node runs none of its Pods, so that measurements exclude traffic sent to dead Pods. The
    IPs come from the 16-address blocks that start at `block4` and `block6`. Returns the node and the IPs."""
    free = {n.name for n in lab.nodes} - {p.node.name for p in pods}
    for n in range(1, 16):
        ips = [str(ipaddress.ip_address(block) + n) for block in (block4, block6)]
        if (winner_name := winner((x.name for x in lab.nodes), ips[0])) in free:
            break
    primary = next(x for x in lab.nodes if x.name == winner_name)
    lab.service(name, pods, annotations={"metallb.io/loadBalancerIPs": ",".join(ips)}, ipFamilyPolicy="RequireDualStack")
    for ip in ips:
        wait_owner(lab, ip, primary)
        lab.wait_for(f"{ip} leads to a pod", lambda ip=ip: lab.client.tcp(ip))
    return primary, ips


def responders(lab: Lab, ip: str) -> list[str]:
    """Returns the MACs that currently reply for the IP."""
    if ":" not in ip:
        return sorted(set(lab.client.who_has(ip)))
    result = Observer(lab, ip, ms=200).stop(now=False)[ip]
    return sorted({e["mac"] for e in result["events"] if not e["unsolicited"]})


def owner(lab: Lab, ip: str) -> Node:
    macs = lab.wait_for(f"one node answers for {ip}", lambda: len(m := responders(lab, ip)) == 1 and m or NotYet(m), 30)
    return lab.node_of_mac(macs[0])


def wait_owner(lab: Lab, ip: str, node: Node, timeout: float = 90) -> None:
    lab.wait_for(f"only {node.name} replies for {ip}",
                 lambda: (m := responders(lab, ip)) == [node.mac] or NotYet(m), timeout)


def wait_moved(lab: Lab, ip: str, primary: Node) -> None:
    lab.wait_for(f"another node than {primary.name} answers",
                 lambda: len(m := responders(lab, ip)) == 1 and m[0] != primary.mac or NotYet(m), 30)


# ---- faults: each returns a function that undoes the fault ----

def power_off(lab: Lab, node: Node) -> Restore:
    node.power_off()
    return node.power_on


def power_off_without_api(lab: Lab, node: Node) -> Restore:
    lab.apiserver.pause()
    node.power_off()

    def restore() -> None:
        lab.apiserver.resume()
        lab.wait_api()
        node.power_on()
    return restore


def link_pulled(lab: Lab, node: Node) -> Restore:
    """Disconnects the node from the Service LAN. The node stays up and can inform its peers over the management LAN."""
    node.unplug()
    return node.plug


def split(lab: Lab, node: Node) -> Restore:
    """Blocks the node's switch ports on both LANs without a carrier loss. Each side of the partition then has an owner."""
    def ports(state: int) -> None:
        for port in (node.name, f"{node.name}-m"):
            lab.switch("bridge", "link", "set", "dev", port, "state", str(state))
    ports(0)
    return lambda: ports(3)


def killed(lab: Lab, node: Node) -> Restore:
    lab.speakers[node.name].kill()
    return lab.speakers[node.name].start


def stopped(lab: Lab, node: Node) -> Restore:
    lab.speakers[node.name].pause()
    return lab.speakers[node.name].resume


def ended(lab: Lab, node: Node) -> Restore:
    lab.speakers[node.name].stop()
    return lab.speakers[node.name].start


def drained(lab: Lab, node: Node) -> Restore:
    lab.api.patch(node.path(), {"metadata": {"labels": {EXCLUDE: ""}}})
    return lambda: lab.api.patch(node.path(), {"metadata": {"labels": {EXCLUDE: None}}})


FAULTS = (power_off, power_off_without_api, link_pulled, split, killed, stopped, ended, drained)
SPEAKER_FAULTS = (killed, stopped, ended)  # the node keeps forwarding


def cut_gossip(node: Node, *hooks: str) -> Restore:
    """Drops the node's memberlist traffic. `hooks` are the directions: "in", "out" or both."""
    node.exec("nft", "add", "table", "inet", "cut")
    for hook in hooks:
        node.exec("nft", "add", "chain", "inet", "cut", hook, f"{{ type filter hook {hook}put priority 0; }}")
        for proto in ("udp", "tcp"):
            for port in ("dport", "sport"):
                node.exec("nft", "add", "rule", "inet", "cut", hook, proto, port, "7946", "drop")
    return lambda: node.exec("nft", "delete", "table", "inet", "cut")


def block_api_responses(node: Node) -> Restore:
    """Drops packets from the API server to the node. TCP retransmits them with increasing delay."""
    node.exec("nft", "add", "table", "inet", "deaf")
    node.exec("nft", "add", "chain", "inet", "deaf", "in", "{ type filter hook input priority 0; }")
    node.exec("nft", "add", "rule", "inet", "deaf", "in", "tcp", "sport", str(API_PORT), "drop")
    return lambda: node.exec("nft", "delete", "table", "inet", "deaf")


def observe(lab: Lab, ips: list[str], during: Callable[[ClientTraffic], Any]) -> Observation:
    """Measures LAN replies and client traffic from 0.3 s before `during` runs until 0.5 s after."""
    observer, traffic = Observer(lab, *ips), ClientTraffic(lab.sandbox, *ips)
    time.sleep(0.3)
    during(traffic)
    time.sleep(0.5)
    return Observation(observer.stop(), traffic.stop())


def fail_and_return(lab: Lab, ips: list[str], primary: Node, fault: Callable[[Lab, Node], Restore]) -> tuple[Observation, Observation]:
    """Injects the fault, then undoes it and waits for the failback. Returns one Observation for each phase.

    Flushes conntrack first: a former owner never sees the end of a moved connection and tracks it for days, and over many rounds the same
    source port recurs.

    A node that returns from a short partition counts as paused, and would fail over more slowly in the next round. Its speaker is therefore
    replaced at the end."""
    for node in lab.nodes:
        node.exec("conntrack", "-F")
    restore: Restore = lab.wait_api

    def fail(traffic: ClientTraffic) -> None:
        nonlocal restore
        restore = fault(lab, primary)
        for ip in ips:
            wait_moved(lab, ip, primary)
        traffic.wait_reset()

    def come_back(traffic: ClientTraffic) -> None:
        restore()
        for ip in ips:
            wait_owner(lab, ip, primary)
        traffic.wait_reset()

    observations = observe(lab, ips, fail), observe(lab, ips, come_back)
    if fault is split:
        speaker = lab.speakers[primary.name]
        speaker.replace_pod(gap=0)
        lab.wait_for(f"{speaker.name} is ready", lambda: lab.program_ready(speaker), 30)
        wait_members(lab)
        for ip in ips:
            lab.wait_for(f"{speaker.name} announces {ip}", lambda ip=ip: speaker.lines(event="serviceAnnounced", ips=lambda v: ip in v), 60)
    return observations
