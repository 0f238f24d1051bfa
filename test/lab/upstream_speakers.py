# SPDX-License-Identifier: Apache-2.0
"""Simulated upstream MetalLB speakers and related helpers, for the migration tests. A simulated speaker (test/interop/peer) is Go
memberlist plus MetalLB's election and an ARP responder."""

import base64
import hashlib
import itertools

from test.interop.memberlist import Member
from test.lab.election import winner
from test.lab.failover import responders
from test.lab.lab import Lab, Node, tool
from test.lab.process import NotYet

SERVICE_NAMES = [f"s{n}" for n in range(6)]  # enough Services that each of three nodes announces some


class UpstreamSpeakers:
    """Starts simulated upstream speakers on the lab's nodes, using the memberlist key from the Secret."""

    def __init__(self, lab: Lab, secret: str, ips: list[str]) -> None:
        self.lab, self.sandbox, self.serial, self.ips = lab, lab.sandbox, itertools.count(), ips
        self.go_binary = tool("memberlist-peer")
        found = lab.api.get(f"/api/v1/namespaces/{lab.namespace}/secrets/{secret}")["data"]["secretkey"]
        self.secret = base64.b64decode(found)
        self.started: list[Member] = []

    def speaker(self, node: Node, peers: list[Node], legacy_key: bool = False) -> Member:
        """Starts a speaker on a node. The speaker announces after it has joined `peers`. `legacy_key` selects the key derivation of
        releases up to 0.16.1."""
        key = (legacy_key_of if legacy_key else key_of)(self.secret)
        m = Member(self, "go", node.name, node.ip, netns=node.name, key=key, **{"usual-timing": "true"})
        self.started.append(m)
        if peers:
            reply = m.command("join", *(f"{n.ip}:7946" for n in peers))
            assert "error" not in reply, reply
        reply = m.command("speak", "eth0", *self.ips)
        assert "error" not in reply, reply
        return m

    @staticmethod
    def stop(m: Member) -> None:
        """Stops a speaker as SIGTERM would: the speaker leaves the cluster, replies until the leave is done, and exits."""
        m.command("leave")
        m.kill()

    def clear(self) -> None:
        """Kills all speakers that this object started, to free their ports even after a failed test."""
        for m in self.started:
            m.kill()


def key_of(secret: bytes) -> str:
    return hashlib.sha256(secret).hexdigest()


def legacy_key_of(secret: bytes) -> str:
    """Derives the key as MetalLB did up to 0.16.1, which appended the hash of an empty string instead of hashing the secret."""
    return (secret + hashlib.sha256(b"").digest())[:32].hex()


def create_services(lab: Lab) -> list[str]:
    """Starts the controller, creates the Services and returns their IPs. Starts no speaker."""
    lab.prepare_programs()
    for speaker in lab.speakers.values():
        speaker.extra_args = ["--failback-delay=2", "--metrics-plain-http", "--port=9120", "--ml-key-delay=8"]
    assert lab.controller
    lab.controller.start()
    lab.wait_for("the controller is ready", lambda: lab.program_ready(lab.controller), 30)
    lab.pool("pool", "10.4.15.0-10.4.15.15")
    lab.advertisement("all")
    for name in SERVICE_NAMES:
        lab.service(name, lab.web)
    return [lab.wait_address(name) for name in SERVICE_NAMES]


def elected_node(lab: Lab, ip: str) -> Node:
    return next(n for n in lab.nodes if n.name == winner([n.name for n in lab.nodes], ip))


def wait_elected_owners(lab: Lab, ips: list[str]) -> None:
    """Waits until, for each IP, only the elected node replies."""
    def all_elected() -> bool | NotYet:
        wrong = {ip: (macs, elected_node(lab, ip).mac) for ip in ips if (macs := responders(lab, ip)) != [elected_node(lab, ip).mac]}
        return not wrong or NotYet(wrong)

    lab.wait_for("only the elected node replies for each IP", all_elected, 60)


def start_c_speaker(lab: Lab, node: Node) -> None:
    speaker = lab.speakers[node.name]
    speaker.start()
    lab.wait_for(f"the metallb-c speaker on {node.name} is ready", lambda: lab.program_ready(speaker), 30)


def stop_c_speaker(lab: Lab, node: Node) -> int:
    """Deletes the speaker's Pod as a rollback does, and creates the Pod for the upstream speaker. Returns the exit code."""
    speaker = lab.speakers[node.name]
    code = speaker.terminate_pod()
    speaker.create_pod()
    return code
