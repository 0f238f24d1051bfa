# SPDX-License-Identifier: Apache-2.0
"""Replaces upstream speakers with metallb-c speakers one node at a time, and back, while clients use the IPs and an observer queries them
all. The upstream speakers are simulated by Go memberlist, MetalLB's election and an ARP responder.

MIGRATE_ROUNDS is the number of round trips (default 1)."""

import os
import time
from collections.abc import Iterator

import pytest

from test.interop.memberlist import Member
from test.lab import lan
from test.lab.allocation_checker import AllocationChecker
from test.lab.client_traffic import TcpProber
from test.lab.failover import Observer, cut_gossip, members, responders
from test.lab.lab import NAMESPACE, Lab
from test.lab.migration import Migration
from test.lab.process import NotYet
from test.lab.programs import Program
from test.lab.scenario import Scenario
from test.lab.scenario_checks import assert_stayed
from test.lab.upstream_speakers import (
    SERVICE_NAMES,
    UpstreamSpeakers,
    create_services,
    elected_node,
    legacy_key_of,
    start_c_speaker,
    stop_c_speaker,
    wait_elected_owners,
)

LAB = {"nodes": 3}
PROGRAMS = REVIVE = False
ROUNDS = int(os.environ.get("MIGRATE_ROUNDS", "1"))
SPLIT_BRAIN_MS, SILENT_MS = 1000, 300  # for a shared machine; an idle one needs a tenth
KEY = "/etc/ml_secret_key/secretkey"


@pytest.fixture(scope="module")
def lab_and_ips(shared_lab: Lab) -> Iterator[tuple[Lab, list[str]]]:
    yield shared_lab, create_services(shared_lab)


@pytest.fixture
def upstream(lab_and_ips: tuple[Lab, list[str]]) -> Iterator[UpstreamSpeakers]:
    """Yields the manager of the simulated upstream speakers. Stops all speakers of both kinds afterwards."""
    lab, ips = lab_and_ips
    r = UpstreamSpeakers(lab, "memberlist", ips)
    yield r
    r.clear()
    for p in lab.speakers.values():
        p.stop()


def assert_no_outage(step: str, observer: Observer) -> None:
    """Allows a brief split brain: an upstream speaker replies until it exits, even after a peer took over, and claims its IPs as soon as it
    is elected. An outage may last no longer than a busy machine's scheduling delay."""
    for t in observer.stop().values():
        assert t["longest_silence_ms"] < SILENT_MS, (step, t)
        assert t["longest_double_ms"] < SPLIT_BRAIN_MS, (step, t)


def test_rolling_migration_and_rollback_keep_ips_reachable(lab_and_ips: tuple[Lab, list[str]], upstream: UpstreamSpeakers) -> None:
    lab, ips = lab_and_ips
    assert {elected_node(lab, ip).name for ip in ips} == {n.name for n in lab.nodes}, "each has something"
    go_speakers: dict[str, Member] = {}
    with AllocationChecker(lab) as checker:
        for n, node in enumerate(lab.nodes):
            go_speakers[node.name] = upstream.speaker(node, lab.nodes[:n])
        wait_elected_owners(lab, ips)
        tcp_prober = TcpProber(lab.sandbox, ips[0])
        for _ in range(ROUNDS):
            for node in lab.nodes:
                observer = Observer(lab, *ips)
                upstream.stop(go_speakers.pop(node.name))
                start_c_speaker(lab, node)
                wait_elected_owners(lab, ips)
                assert_no_outage(f"in: {node.name}", observer)
            for node in lab.nodes:
                observer = Observer(lab, *ips)
                assert stop_c_speaker(lab, node) == 0
                go_speakers[node.name] = upstream.speaker(node, [n for n in lab.nodes if n != node])
                wait_elected_owners(lab, ips)
                assert_no_outage(f"back: {node.name}", observer)
        checker.catch_up()
        assert not checker.duplicates() and not checker.unjustified_losses()
    tcp_prober.stop()
    failed = len(tcp_prober.failed) + tcp_prober.cut
    print(f"{failed} of {len(tcp_prober.failed) + len(tcp_prober.good)} connections failed")
    assert failed < len(tcp_prober.good) / 50
    assert [lab.wait_address(name) for name in SERVICE_NAMES] == ips


def test_migration_defends_an_ip_that_a_device_also_has(lab_and_ips: tuple[Lab, list[str]], upstream: UpstreamSpeakers) -> None:
    """MetalLB does not probe, so it has been announcing these IPs."""
    lab, ips = lab_and_ips
    go_speakers = {node.name: upstream.speaker(node, lab.nodes[:n]) for n, node in enumerate(lab.nodes)}
    wait_elected_owners(lab, ips)
    device = Scenario(lab, [])
    with device.undo:
        lan.add_addresses(device, lan.add_host(device), *ips)
        for node in lab.nodes:
            upstream.stop(go_speakers[node.name])
            start_c_speaker(lab, node)
            for ip in ips:
                lab.wait_for(f"the elected node announces {ip}", lambda ip=ip: elected_node(lab, ip).mac in lab.client.who_has(ip, 0.2), 15)
        lab.wait_for("the conflict is reported", lambda: any(
            e["reason"] == "addressConflict" and "still announced" in e["message"] for name in SERVICE_NAMES for e in lab.events(name)))


@pytest.mark.parametrize("start_spread", [0, 1])
def test_replacing_all_speakers_at_once_keeps_connections(lab_and_ips: tuple[Lab, list[str]], upstream: UpstreamSpeakers,
                                                          start_spread: float) -> None:
    """No speaker replies for a while, but the nodes keep forwarding, and the new speakers elect the same nodes as the old ones."""
    outcome = Migration(lab_and_ips[0], upstream).all_at_once(start_spread=start_spread)
    assert_stayed(outcome)
    assert outcome.worst("failed") == 0 and outcome.worst("silence") < 10, outcome


def test_upstream_owner_keeps_its_ips_when_its_gossip_is_cut(lab_and_ips: tuple[Lab, list[str]], upstream: UpstreamSpeakers) -> None:
    """The upstream speaker still replies on the LAN, so the metallb-c speakers leave it its IPs although memberlist declares it dead, and
    report no IP conflict. They take over once it stops replying."""
    lab, ips = lab_and_ips
    first, second, third = lab.nodes
    c_speakers = [lab.speakers[n.name] for n in (first, second)]
    for node in (first, second):
        start_c_speaker(lab, node)
    go = upstream.speaker(third, [first, second])
    wait_elected_owners(lab, ips)
    go_ips = [ip for ip in ips if elected_node(lab, ip) is third]
    observer = Observer(lab, *go_ips)
    restore = cut_gossip(third, "in", "out")
    try:
        lab.wait_for("the metallb-c speakers have declared the upstream speaker dead",
                     lambda: all(members(lab, p) == 2 for p in c_speakers) or NotYet([members(lab, p) for p in c_speakers]), 60)
        for ip in go_ips:
            lab.wait_for(f"{ip} is left to the upstream speaker", lambda ip=ip: any(
                p.lines(event="announceHeld", mac=third.mac, announcer=third.name) for p in c_speakers), 30)
        time.sleep(3)  # longer than a block lasts without a new reply
        for ip, t in observer.stop().items():
            assert {e["mac"] for e in t["events"]} == {third.mac}, (ip, t)
            assert t["doubled"] == 0 and t["longest_silence_ms"] < SILENT_MS, (ip, t)
        assert not any(p.lines(event="addressConflict") for p in c_speakers)
        go.kill()
        for ip in go_ips:
            lab.wait_for(f"{ip} is taken over", lambda ip=ip: (m := responders(lab, ip)) and m[0] != third.mac or NotYet(m), 30)
    finally:
        restore()


def test_memberlist_key_rotation_moves_no_ip(lab_and_ips: tuple[Lab, list[str]], upstream: UpstreamSpeakers) -> None:
    """The new Secret reaches the nodes one at a time; the Go member, a release up to 0.16.1, gets its keys by command. No speaker restarts
    or leaves the cluster, and no IP moves."""
    lab, ips = lab_and_ips
    new = b"another secret of 22 b"
    first, second, third = lab.nodes
    for node in (first, second):
        start_c_speaker(lab, node)
    old_key = legacy_key_of(lab.speakers["node1"].file(KEY).read_bytes())
    go = upstream.speaker(third, [first, second], legacy_key=True)
    wait_elected_owners(lab, ips)
    c_speakers = [lab.speakers[n.name] for n in (first, second)]

    def wait_key_state(expected: str, program: Program) -> None:
        lab.wait_for(f"{expected} on {program.name}", lambda: program.lines(msg="the memberlist secret has changed", now=expected), 30)

    observer = Observer(lab, *ips)
    c_speakers[0].file(KEY).write_bytes(new)
    wait_key_state("the new key is accepted", c_speakers[0])
    go.command("keys", f"{old_key},{legacy_key_of(new)}")
    c_speakers[1].file(KEY).write_bytes(new)
    for p in c_speakers:
        wait_key_state("sending with the new key; the previous key is still accepted", p)
    go.command("keys", f"{legacy_key_of(new)},{old_key}")
    go.command("keys", legacy_key_of(new))
    wait_elected_owners(lab, ips)
    for ip, t in observer.stop().items():
        assert t["doubled"] == 0 and t["longest_silence_ms"] < SILENT_MS, (ip, t)
        assert len({e["mac"] for e in t["events"]}) == 1, "the IP must not move"
    for p in c_speakers:
        assert members(lab, p) == 3, p.tail()
    assert sorted(go.members()) == [n.name for n in lab.nodes]


def test_node_with_another_key_causes_no_lasting_split_brain(lab_and_ips: tuple[Lab, list[str]], upstream: UpstreamSpeakers) -> None:
    """A speaker started with a different Secret cannot join, and both sides log that. A split brain lasts no longer than a probe."""
    lab, ips = lab_and_ips
    for node in lab.nodes[:2]:
        start_c_speaker(lab, node)
    a, b = (lab.speakers[n.name] for n in lab.nodes[:2])
    lab.wait_for("both speakers are members", lambda: members(lab, a) == members(lab, b) == 2, 40)
    observer = Observer(lab, *ips)
    lab.api.patch(f"/api/v1/namespaces/{NAMESPACE}/secrets/memberlist", {"stringData": {"secretkey": "of some other cluster"}})
    b.restart()
    lab.wait_for("both speakers log the key mismatch", lambda: all(
        "No installed keys could decrypt" in p.log() or "cannot decrypt packets" in p.log() for p in (a, b)), 60)
    counted = lab.metrics(a)
    assert any(counted.get(f'metallb_memberlist_dropped_total{{reason="{r}"}}', 0) > 0 for r in ("decryption", "stream"))

    def one_each() -> bool | NotYet:
        now = {ip: responders(lab, ip) for ip in ips}
        return all(len(macs) == 1 for macs in now.values()) or NotYet(now)

    lab.wait_for("each address has one owner", one_each, 40)
    assert all(t["longest_double_ms"] < 2000 and t["longest_silence_ms"] < 3000 for t in observer.stop().values())
    assert [lab.wait_address(name) for name in SERVICE_NAMES] == ips
