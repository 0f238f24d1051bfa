# SPDX-License-Identifier: Apache-2.0
"""Replays test/recordings. After each step, the routers' paths and the nodes that reply to ARP must be the recorded ones."""

import json
import pathlib
import time
from typing import Any

import pytest

from test.lab import network
from test.lab.api import MERGE
from test.lab.client import ArpSocket
from test.lab.lab import Lab, Node
from test.lab.process import NotYet
from test.lab.routers import Neighbor, Router, new_router
from test.lab.sandbox import ROOT

RECORDINGS = sorted((ROOT / "test/recordings").glob("*.jsonl"))
SUBNET, ASN = "192.168.77", 64512
ROUTER_HOSTS = {"r1": 1, "r2": 100}
FRR_NAMES = {"65535:65281": "no-export"}
STATE_TIMEOUT_S, STABLE_S, ARP_WINDOW_S = 10, 0.3, 0.05


class RecordedLab(Lab):
    """The nodes have the recorded names, on which the election depends, and also an address in the recorded subnet."""

    def _start(self) -> None:
        self.nodes = [Node(self, network.Host(f"n{n}", node.host.number, True)) for n, node in enumerate(self.nodes, 1)]
        super()._start()
        for node in self.nodes:
            node.exec("ip", "address", "add", f"{SUBNET}.{node.host.number}/24", "dev", "eth0")


def start_router(lab: Lab, name: str) -> Router:
    router = new_router(lab, "frr", name)
    router.exec("ip", "address", "add", f"{SUBNET}.{ROUTER_HOSTS[name]}/24", "dev", "eth0")
    router.configure([Neighbor(node.name, f"{SUBNET}.{node.host.number}", asn=ASN, families=(4,)) for node in lab.nodes], router_asn=ASN)
    return router


def read_state(lab: Lab, routers: list[Router], lan_ips: set[str]) -> dict[str, str]:
    state = {}
    for router in routers:
        for prefix, paths in router.table().items():
            for node, path in paths.items():
                communities = sorted(FRR_NAMES.get(community, community) for community in path.communities)
                state[f"{router.name} {prefix} {node}"] = " ".join([*communities, f"pref={path.local_pref or 0}"])
    with ArpSocket(lab.sandbox) as arp:
        for ip in lan_ips:
            state |= {f"arp {ip} {lab.node_of_mac(reply.mac).name}": "" for reply in arp.replies(ip, ARP_WINDOW_S)}
    return state


def replay_step(lab: Lab, routers: list[Router], lan_ips: set[str], number: int, step: dict[str, Any]) -> None:
    def matches() -> bool | NotYet:
        got, recorded = set(read_state(lab, routers, lan_ips).items()), set(step["state"].items())
        return got == recorded or NotYet({"missing": sorted(recorded - got), "not in the recording": sorted(got - recorded)})

    def stays() -> bool | NotYet:
        first = matches()
        time.sleep(STABLE_S if first is True else 0)
        return matches() if first is True else first

    for request in step["requests"]:
        lab.api.call(request["method"], request["path"], request.get("body"), MERGE if request["method"] == "PATCH" else "application/json")
    lab.wait_for(f"step {number} has the recorded state", stays, STATE_TIMEOUT_S)


@pytest.mark.timeout(1200)
@pytest.mark.parametrize("recording", RECORDINGS, ids=lambda path: path.stem)
def test_the_speakers_announce_what_metallb_did(build_dir: pathlib.Path, recording: pathlib.Path) -> None:
    steps = [json.loads(line) for line in recording.read_text().splitlines()]
    lan_ips = {key.split()[1] for step in steps for key in step["state"] if key.startswith("arp ")}
    with RecordedLab(build=build_dir) as lab:
        routers = [start_router(lab, name) for name in ROUTER_HOSTS]
        lab.start_programs(speaker_args=["--failback-delay=0"])
        for number, step in enumerate(steps):
            replay_step(lab, routers, lan_ips, number, step)
