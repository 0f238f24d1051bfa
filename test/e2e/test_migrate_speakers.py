# SPDX-License-Identifier: Apache-2.0
"""Coming from MetalLB, and going back, while clients use the addresses: its speakers are members of memberlist itself that elect
as MetalLB does and answer ARP; ours take their places one node at a time. An observer asks for every address all the time.

MIGRATE_ROUNDS is how often there and back (default 1)."""
from __future__ import annotations

import os
import time
from collections.abc import Iterator

import pytest

from test.interop.memberlist import Member
from test.lab.allocation_checker import Judge
from test.lab.client_traffic import Knocks
from test.lab.failover import Observer, answering, cut_gossip, members
from test.lab.lab import NAMESPACE, Lab
from test.lab.process import Not
from test.lab.programs import Program
from test.lab.upstream_speakers import NAMES, Ring, expected, key_before, serve, settled, start_ours

LAB = {"nodes": 3}
PROGRAMS = REVIVE = False
ROUNDS = int(os.environ.get("MIGRATE_ROUNDS", "1"))
TWO_MS, SILENT_MS = 1000, 300  # on a machine that tests share; without it a tenth of that
KEY = "/etc/ml_secret_key/secretkey"


@pytest.fixture(scope="module")
def served(shared_lab: Lab) -> Iterator[tuple[Lab, list[str]]]:
    yield shared_lab, serve(shared_lab)


@pytest.fixture
def ring(served: tuple[Lab, list[str]]) -> Iterator[Ring]:
    """Where MetalLB's speakers meet. Afterwards no speaker runs, of theirs or ours."""
    lab, ips = served
    r = Ring(lab, "memberlist", ips)
    yield r
    r.clear()
    for p in lab.speakers.values():
        p.stop()


def check(step: str, watch: Observer) -> None:
    """A speaker of MetalLB's answers until its process has ended, while others of theirs have taken over, and takes what is its own
    as soon as it knows: for moments two may answer. Nobody is silent for longer than a busy machine makes everybody."""
    for t in watch.end().values():
        assert t["longest_silence_ms"] < SILENT_MS, (step, t)
        assert t["longest_double_ms"] < TWO_MS, (step, t)


def test_speakers_are_rolled_in_and_back(served: tuple[Lab, list[str]], ring: Ring) -> None:
    lab, ips = served
    assert {expected(lab, ip).name for ip in ips} == {n.name for n in lab.nodes}, "each has something"
    theirs: dict[str, Member] = {}
    with Judge(lab) as judge:
        for n, node in enumerate(lab.nodes):
            theirs[node.name] = ring.speaker(node, lab.nodes[:n])
        settled(lab, ips)
        knocks = Knocks(lab.box, ips[0])
        for _ in range(ROUNDS):
            for node in lab.nodes:
                watch = Observer(lab, *ips)
                ring.end(theirs.pop(node.name))
                start_ours(lab, node)
                settled(lab, ips)
                check(f"in: {node.name}", watch)
            for node in lab.nodes:
                watch = Observer(lab, *ips)
                assert lab.speakers[node.name].stop() == 0
                theirs[node.name] = ring.speaker(node, [n for n in lab.nodes if n != node])
                settled(lab, ips)
                check(f"back: {node.name}", watch)
        judge.catch_up()
        assert not judge.twice() and not judge.taken()
    knocks.end()
    failed = len(knocks.failed) + knocks.cut
    print(f"{failed} of {len(knocks.failed) + len(knocks.good)} connections failed")
    assert failed < len(knocks.good) / 50
    assert [lab.wait_address(name) for name in NAMES] == ips


def test_gossip_is_cut_from_an_owner_of_theirs(served: tuple[Lab, list[str]], ring: Ring) -> None:
    """On the LAN it goes on answering for what is its own: ours leave it that, though the ring and the lines of nodes go on without
    it, and take it for no stranger. Once it is gone from the LAN, too, they take over."""
    lab, ips = served
    first, second, third = lab.nodes
    ours = [lab.speakers[n.name] for n in (first, second)]
    for node in (first, second):
        start_ours(lab, node)
    go = ring.speaker(third, [first, second])
    settled(lab, ips)
    its = [ip for ip in ips if expected(lab, ip) is third]
    watch = Observer(lab, *its)
    mend = cut_gossip(third, "in", "out")
    try:
        lab.wait_for("ours have given it up", lambda: all(members(lab, p) == 2 for p in ours) or Not([members(lab, p) for p in ours]), 60)
        for ip in its:
            lab.wait_for(f"{ip} is left to it", lambda ip=ip: any(
                p.lines(event="announceHeld", mac=third.mac, announcer=third.name) for p in ours), 30)
        time.sleep(3)  # longer than any hold that nobody confirms
        for ip, t in watch.end().items():
            assert {e["mac"] for e in t["events"]} == {third.mac}, (ip, t)
            assert t["doubled"] == 0 and t["longest_silence_ms"] < SILENT_MS, (ip, t)
        assert not any(p.lines(event="addressConflict") for p in ours)
        go.kill()
        for ip in its:
            lab.wait_for(f"{ip} is taken over", lambda ip=ip: (m := answering(lab, ip)) and m[0] != third.mac or Not(m), 30)
    finally:
        mend()


def test_the_key_of_the_ring_is_changed(served: tuple[Lab, list[str]], ring: Ring) -> None:
    """Another Secret reaches the nodes one after the other; a member that is memberlist itself is told by hand. Nobody restarts,
    nobody is lost, and no address moves. The member is of a release before 0.16.2."""
    lab, ips = served
    new = b"another secret of 22 b"
    first, second, third = lab.nodes
    for node in (first, second):
        start_ours(lab, node)
    old_key = key_before(lab.speakers["node1"].file(KEY).read_bytes())
    go = ring.speaker(third, [first, second], before=True)
    settled(lab, ips)
    ours = [lab.speakers[n.name] for n in (first, second)]

    def keys_are(words: str, program: Program) -> None:
        lab.wait_for(f"{words} on {program.name}", lambda: program.lines(msg="the memberlist secret has changed", now=words), 30)

    watch = Observer(lab, *ips)
    ours[0].file(KEY).write_bytes(new)
    keys_are("the new key is accepted", ours[0])
    go.order("keys", f"{old_key},{key_before(new)}")
    ours[1].file(KEY).write_bytes(new)
    for p in ours:
        keys_are("the new key sends, the one before is still accepted", p)
    go.order("keys", f"{key_before(new)},{old_key}")
    go.order("keys", key_before(new))
    settled(lab, ips)
    for ip, t in watch.end().items():
        assert t["doubled"] == 0 and t["longest_silence_ms"] < SILENT_MS, (ip, t)
        assert len({e["mac"] for e in t["events"]}) == 1, "it has not moved"
    for p in ours:
        assert members(lab, p) == 3, p.tail()
    assert sorted(go.members()) == [n.name for n in lab.nodes]


def test_a_node_with_another_key(served: tuple[Lab, list[str]], ring: Ring) -> None:
    """It was started with another Secret. It is no member of the ring, which it and the others say; no address is answered for
    twice for longer than it takes to ask."""
    lab, ips = served
    for node in lab.nodes[:2]:
        start_ours(lab, node)
    a, b = (lab.speakers[n.name] for n in lab.nodes[:2])
    lab.wait_for("they have met", lambda: members(lab, a) == members(lab, b) == 2, 40)
    watch = Observer(lab, *ips)
    lab.api.patch(f"/api/v1/namespaces/{NAMESPACE}/secrets/memberlist", {"stringData": {"secretkey": "of some other cluster"}})
    b.restart()
    lab.wait_for("both say so", lambda: all(
        "No installed keys could decrypt" in p.log() or "no key fits" in p.log() for p in (a, b)), 60)
    counted = lab.metrics(a)
    assert any(counted.get(f'metallb_memberlist_dropped_total{{reason="{r}"}}', 0) > 0 for r in ("decryption", "stream"))

    def one_each() -> bool | Not:
        now = {ip: answering(lab, ip) for ip in ips}
        return all(len(macs) == 1 for macs in now.values()) or Not(now)

    lab.wait_for("each address has one owner", one_each, 40)
    assert all(t["longest_double_ms"] < 2000 and t["longest_silence_ms"] < 3000 for t in watch.end().values())
    assert [lab.wait_address(name) for name in NAMES] == ips
