# SPDX-License-Identifier: Apache-2.0
"""Failover, hand-over and return, as the LAN sees them: an independent observer asks for the address every few milliseconds
while nodes lose power or a link, speakers are killed, stopped, ended and drained, the LAN is split and gossip cut, and a user
opens connections, streams datagrams and holds a conversation, in IPv4 and IPv6. What is asserted here is who answers in the end,
that nobody else did, and wide limits; the figures are make bench's."""
from __future__ import annotations

import os
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from test.lab import failover
from test.lab.api import METALLB
from test.lab.failover import Account, answering, fail_and_return, members, owner, wait_moved, wait_owner, watched
from test.lab.lab import NAMESPACE, Lab, Node
from test.lab.process import Not

ROUNDS = int(os.environ.get("RING_ROUNDS", "3"))
WORST_MS = 3000  # for what takes a third of a second where the machine is not busy
DOUBLE_MS = 1500
TOLD_MS = 10000  # a question that is lost is sent again after 0.2, 0.4, 0.8 ... seconds
LAB: dict[str, Any] = {"apart": True}
PROGRAMS = False
HAND_OVERS = (failover.ended, failover.drained)


@pytest.fixture(scope="module", autouse=True)
def speakers(shared_lab: Lab) -> None:
    failover.begin(shared_lab)


@pytest.fixture
def service(lab: Lab, block: str) -> tuple[Node, list[str]]:
    """Of both families: who has its addresses, and they."""
    block4 = block.split("-")[0]
    block6 = f"fd00:10:4:0:fa{int(block4.rsplit('.', 1)[1]):02x}::"
    lab.pool("pool", block)
    lab.pool("pool6", f"{block6}/124")
    lab.advertisement("ad", interfaces=["eth0"])
    return failover.service(lab, "web", lab.web[:2], block4, block6)


def taken(lab: Lab, cause: str) -> float:
    name = f'metallb_layer2_taken_total{{cause="{cause}"}}'
    return sum(lab.metrics(s).get(name, 0) for s in lab.speakers.values() if s.alive)


def fails_and_returns(lab: Lab, service: tuple[Node, list[str]], fault: Any) -> None:
    """One round, and what must hold for each."""
    failing, returning = fail_and_return(lab, service[1], service[0], fault)
    print(f"{fault.__name__} fails: {failing}\n{fault.__name__} returns: {returning}")
    for account in (failing, returning):
        assert account.worst("longest_silence_ms") < WORST_MS, account
        assert account.worst("longest_double_ms") < DOUBLE_MS, account
        assert account.macs <= {n.mac for n in lab.nodes}, account
        assert account.felt("outage") < WORST_MS and account.felt("stream_outage") < WORST_MS, account
        for felt in account.user.values():
            assert felt.cut <= 2, account
            assert not felt.hung and felt.reset_after and felt.reset_after < TOLD_MS, account
    for account in (failing, returning) if fault in HAND_OVERS else (returning,):
        assert account.felt("lost") == 0 and account.felt("refused") == 0, account


@pytest.mark.parametrize("fault", [
    pytest.param(f, id=f.__name__, marks=[pytest.mark.gate] if f in (failover.power_off, failover.ended) else [])
    for f in failover.FAULTS if f is not failover.link_pulled])
def test_another_node_takes_over_and_gives_back(lab: Lab, service: tuple[Node, list[str]], fault: Any) -> None:
    for _ in range(ROUNDS):
        fails_and_returns(lab, service, fault)


def test_a_node_that_lost_its_link_hands_over(lab: Lab, service: tuple[Node, list[str]]) -> None:
    """It lives and says so: nobody has to find out that it is gone. One round: a link that flaps is trusted later each time."""
    died, handed = taken(lab, "died"), taken(lab, "handed")
    fails_and_returns(lab, service, failover.link_pulled)
    first, ips = service
    assert lab.speakers[first.name].lines(event="serviceWithdrawn", ip=[ips[0]]), "it must not go on as soon as the link is back"
    assert taken(lab, "died") == died
    assert taken(lab, "handed") > handed


def test_a_speaker_that_is_started_again_and_again_waits_longer(lab: Lab, service: tuple[Node, list[str]]) -> None:
    """It remembers nothing, and its Pod's folder does: 2, 2, 4, 8 seconds."""
    first, ips = service
    speaker = lab.speakers[first.name]
    speaker.kill()
    file = speaker.file("/var/lib/metallb/announced.starts")
    file.unlink(missing_ok=True)
    speaker.flaps = True
    try:
        for n in range(1, 5):
            begun = time.monotonic()
            speaker.start()
            lab.wait_for("the start is counted", lambda n=n: file.exists() and f" 1 {n} " in file.read_text(), 30)
            if n < 4:
                speaker.kill()
        wait_owner(lab, ips[0], first)
        assert time.monotonic() - begun > 4 * failover.FAILBACK_S
        assert speaker.lines(event="failbackDelayed", starts=4, seconds=4 * failover.FAILBACK_S)
    finally:
        speaker.flaps = False


def test_who_is_not_told_is_waited_for(lab: Lab, service: tuple[Node, list[str]]) -> None:
    """The API server tells the owner that the address is another node's, and tells that one, and the third, only later."""
    first, ips = service
    speaker = lab.speakers[first.name]
    mend = [failover.not_told(n) for n in lab.nodes if n is not first]

    def select(*how: Any) -> None:
        lab.api.patch(f"{METALLB}/namespaces/{NAMESPACE}/l2advertisements/ad", {"spec": {"nodeSelectors": [{"matchExpressions": how}]}})

    def drain(_: Any) -> None:
        try:
            select({"key": "kubernetes.io/hostname", "operator": "NotIn", "values": [first.name]})
            for ip in ips:
                lab.wait_for(f"{ip} is kept", lambda ip=ip: speaker.lines(event="announceKept", ip=ip), 30)
        finally:
            for m in mend:
                m()
        for ip in ips:
            wait_moved(lab, ip, first)
    account = watched(lab, ips, drain)
    print(account)
    select()
    assert account.worst("longest_silence_ms") < WORST_MS and account.worst("longest_double_ms") < DOUBLE_MS, account
    assert account.felt("outage") < WORST_MS, account
    assert any(e["reason"] == "announceKept" for e in lab.events("web"))
    for ip in ips:
        wait_owner(lab, ip, first)


def test_who_is_excluded_tells_the_ring(lab: Lab, service: tuple[Node, list[str]]) -> None:
    """The API server tells nobody else, neither of the label nor that it is gone."""
    mend = [failover.not_told(n) for n in lab.nodes if n is not service[0]]
    try:
        fails_and_returns(lab, service, failover.drained)
    finally:
        for m in mend:
            m()


def test_a_good_bye_is_a_hand_over(lab: Lab, service: tuple[Node, list[str]]) -> None:
    """The next in line is told, and asks nobody whether it may."""
    first, ips = service
    others = [lab.speakers[n.name] for n in lab.nodes if n is not first]

    def taken_by_others() -> dict[str, float]:
        return {c: sum(lab.metrics(s).get(f'metallb_layer2_taken_total{{cause="{c}"}}', 0) for s in others)
                for c in ("handed", "left", "died")}
    before = taken_by_others()
    lab.speakers[first.name].stop()
    for ip in ips:
        wait_moved(lab, ip, first)
    now = taken_by_others()
    lab.speakers[first.name].start()
    for ip in ips:
        wait_owner(lab, ip, first)
    assert now["handed"] >= before["handed"] + len(ips), (before, now)
    assert now["left"] == before["left"] and now["died"] == before["died"], (before, now)


def cut_and_mended(lab: Lab, service: tuple[Node, list[str]], hooks: tuple[str, ...]) -> Account:
    """The owner's gossip, until the others have given it up."""
    first, ips = service
    others = [lab.speakers[n.name] for n in lab.nodes if n is not first]
    before = held(ips[0], others)

    def cut_and_mend(_: Any) -> None:
        mend = failover.cut_gossip(first, *hooks)
        try:
            lab.wait_for("the next in line sees that the owner answers on the LAN",
                         lambda: held(ips[0], others) > before or Not("nobody holds"), 30)
            lab.wait_for("the ring has given the owner up",
                         lambda: all(members(lab, s) == 2 for s in others) or Not([members(lab, s) for s in others]), 60)
            time.sleep(1)
        finally:
            mend()
        lab.wait_for("the ring is whole again", lambda: all(members(lab, s) == 3 for s in lab.speakers.values()), 60)
    return watched(lab, ips, cut_and_mend)


def held(ip: str, speakers: list[Any]) -> int:
    return sum(len(s.lines(event="announceHeld", ip=ip)) for s in speakers)


@pytest.mark.parametrize("hooks", [("in", "out"), ("out",), ("in",)], ids="-".join)
def test_gossip_cut_moves_nothing(lab: Lab, service: tuple[Node, list[str]], hooks: tuple[str, ...]) -> None:
    for _ in range(max(1, ROUNDS // 3)):
        account = cut_and_mended(lab, service, hooks)
        print(account)
        assert account.macs == {service[0].mac}, account
        assert account.worst("doubled") == 0 and account.worst("longest_silence_ms") < WORST_MS, account
        for felt in account.user.values():
            assert felt.lost == 0 and felt.refused == 0 and felt.reset_after is None and not felt.hung, account
    assert any(e["reason"] == "announceHeld" for e in lab.events("web"))


def test_the_whole_ring_restarts_at_once(lab: Lab, service: tuple[Node, list[str]]) -> None:
    """Who has the address in its memory goes on meanwhile: the nodes live."""
    ips = list(service[1])
    for n in range(3):
        lab.service(f"web{n}", lab.web)
        ips.append(lab.wait_address(f"web{n}"))
    before = [owner(lab, ip).name for ip in ips]

    def restart(_: Any) -> None:
        with ThreadPoolExecutor(len(lab.speakers)) as pool:
            list(pool.map(lambda s: s.kill(), lab.speakers.values()))
            assert not any(answering(lab, ip) for ip in ips)
            list(pool.map(lambda s: s.start(), lab.speakers.values()))
        for ip in ips:
            owner(lab, ip)
        lab.wait_for("all are where they were, once each",
                     lambda: (now := [[lab.node_of_mac(m).name for m in answering(lab, ip)] for ip in ips]) ==
                     [[name] for name in before] or Not(now), 40)

    for _ in range(ROUNDS):
        account = watched(lab, service[1], restart)
        print(account)
        assert account.felt("outage") < 3 * WORST_MS and account.felt("stream_outage") < 3 * WORST_MS, account


def test_a_link_that_flapped_is_better_than_none(lab: Lab, service: tuple[Node, list[str]]) -> None:
    """As after restarts of a switch. Last in this file: these links are not trusted for a quarter of a minute."""
    first, ips = service
    for _ in range(4):
        for mend in [failover.link_pulled(lab, n) for n in lab.nodes if n is not first]:
            time.sleep(0.3)
            mend()
        time.sleep(0.3)
    account = watched(lab, ips, lambda _: (first.unplug(), [wait_moved(lab, ip, first) for ip in ips]))
    first.plug()
    assert account.worst("longest_silence_ms") < WORST_MS, account
