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
from test.lab.failover import Observation, fail_and_return, members, observe, owner, responders, wait_moved, wait_owner
from test.lab.lab import NAMESPACE, Lab, Node
from test.lab.process import NotYet

ROUNDS = int(os.environ.get("RING_ROUNDS", "3"))
WORST_MS = 3000  # for what takes a third of a second where the machine is not busy
DOUBLE_MS = 1500
RESET_MS = 10000  # a question that is lost is sent again after 0.2, 0.4, 0.8 ... seconds
LAB: dict[str, Any] = {"gossip_on_mgmt": True}
PROGRAMS = False
HANDOVERS = (failover.ended, failover.drained)


@pytest.fixture(scope="module", autouse=True)
def speakers(shared_lab: Lab) -> None:
    failover.start_programs(shared_lab)


@pytest.fixture
def service(lab: Lab, block: str) -> tuple[Node, list[str]]:
    """Of both families: who has its addresses, and they."""
    block4 = block.split("-")[0]
    block6 = f"fd00:10:4:0:fa{int(block4.rsplit('.', 1)[1]):02x}::"
    lab.pool("pool", block)
    lab.pool("pool6", f"{block6}/124")
    lab.advertisement("ad", interfaces=["eth0"])
    return failover.create_service(lab, "web", lab.web[:2], block4, block6)


def takeovers(lab: Lab, cause: str) -> float:
    name = f'metallb_layer2_taken_total{{cause="{cause}"}}'
    return sum(lab.metrics(s).get(name, 0) for s in lab.speakers.values() if s.alive)


def check_failover_and_failback(lab: Lab, service: tuple[Node, list[str]], fault: Any) -> None:
    """One round, and what must hold for each."""
    failing, returning = fail_and_return(lab, service[1], service[0], fault)
    print(f"{fault.__name__} fails: {failing}\n{fault.__name__} returns: {returning}")
    for observation in (failing, returning):
        assert observation.worst("longest_silence_ms") < WORST_MS, observation
        assert observation.worst("longest_double_ms") < DOUBLE_MS, observation
        assert observation.macs <= {n.mac for n in lab.nodes}, observation
        assert observation.worst_impact("outage") < WORST_MS and observation.worst_impact("stream_outage") < WORST_MS, observation
        for impact in observation.clients.values():
            assert impact.cut <= 2, observation
            assert not impact.hung and impact.reset_after and impact.reset_after < RESET_MS, observation
    for observation in (failing, returning) if fault in HANDOVERS else (returning,):
        assert observation.worst_impact("lost") == 0 and observation.worst_impact("refused") == 0, observation


@pytest.mark.parametrize("fault", [
    pytest.param(f, id=f.__name__, marks=[pytest.mark.gate] if f in (failover.power_off, failover.ended) else [])
    for f in failover.FAULTS if f is not failover.link_pulled])
def test_failover_and_failback(lab: Lab, service: tuple[Node, list[str]], fault: Any) -> None:
    for _ in range(ROUNDS):
        check_failover_and_failback(lab, service, fault)


def test_node_that_lost_its_link_hands_over(lab: Lab, service: tuple[Node, list[str]]) -> None:
    """It lives and says so: nobody has to find out that it is gone. One round: a link that flaps is trusted later each time."""
    died, handed = takeovers(lab, "died"), takeovers(lab, "handed")
    check_failover_and_failback(lab, service, failover.link_pulled)
    primary, ips = service
    assert lab.speakers[primary.name].lines(event="serviceWithdrawn", ip=[ips[0]]), "it must not go on as soon as the link is back"
    assert takeovers(lab, "died") == died
    assert takeovers(lab, "handed") > handed


def test_failback_delay_grows_with_repeated_restarts(lab: Lab, service: tuple[Node, list[str]]) -> None:
    """It remembers nothing, and its Pod's folder does: 2, 2, 4, 8 seconds."""
    primary, ips = service
    speaker = lab.speakers[primary.name]
    speaker.kill()
    file = speaker.file("/var/lib/metallb/announced.starts")
    file.unlink(missing_ok=True)
    speaker.keep_restart_count = True
    try:
        for n in range(1, 5):
            started = time.monotonic()
            speaker.start()
            lab.wait_for("the start is counted", lambda n=n: file.exists() and f" 1 {n} " in file.read_text(), 30)
            if n < 4:
                speaker.kill()
        wait_owner(lab, ips[0], primary)
        assert time.monotonic() - started > 4 * failover.FAILBACK_S
        assert speaker.lines(event="failbackDelayed", starts=4, seconds=4 * failover.FAILBACK_S)
    finally:
        speaker.keep_restart_count = False


def test_owner_keeps_the_ip_until_its_successor_is_informed(lab: Lab, service: tuple[Node, list[str]]) -> None:
    """The API server tells the owner that the address is another node's, and tells that one, and the third, only later."""
    primary, ips = service
    speaker = lab.speakers[primary.name]
    restore = [failover.block_api_responses(n) for n in lab.nodes if n is not primary]

    def select(*how: Any) -> None:
        lab.api.patch(f"{METALLB}/namespaces/{NAMESPACE}/l2advertisements/ad", {"spec": {"nodeSelectors": [{"matchExpressions": how}]}})

    def drain(_: Any) -> None:
        try:
            select({"key": "kubernetes.io/hostname", "operator": "NotIn", "values": [primary.name]})
            for ip in ips:
                lab.wait_for(f"{ip} is kept", lambda ip=ip: speaker.lines(event="announceKept", ip=ip), 30)
        finally:
            for m in restore:
                m()
        for ip in ips:
            wait_moved(lab, ip, primary)
    observation = observe(lab, ips, drain)
    print(observation)
    select()
    assert observation.worst("longest_silence_ms") < WORST_MS and observation.worst("longest_double_ms") < DOUBLE_MS, observation
    assert observation.worst_impact("outage") < WORST_MS, observation
    assert any(e["reason"] == "announceKept" for e in lab.events("web"))
    for ip in ips:
        wait_owner(lab, ip, primary)


def test_excluded_node_informs_its_peers_through_memberlist(lab: Lab, service: tuple[Node, list[str]]) -> None:
    """The API server tells nobody else, neither of the label nor that it is gone."""
    restore = [failover.block_api_responses(n) for n in lab.nodes if n is not service[0]]
    try:
        check_failover_and_failback(lab, service, failover.drained)
    finally:
        for m in restore:
            m()


def test_graceful_shutdown_is_a_handover(lab: Lab, service: tuple[Node, list[str]]) -> None:
    """The next in line is told, and asks nobody whether it may."""
    primary, ips = service
    others = [lab.speakers[n.name] for n in lab.nodes if n is not primary]

    def takeovers_by_others() -> dict[str, float]:
        return {c: sum(lab.metrics(s).get(f'metallb_layer2_taken_total{{cause="{c}"}}', 0) for s in others)
                for c in ("handed", "left", "died")}
    before = takeovers_by_others()
    lab.speakers[primary.name].stop()
    for ip in ips:
        wait_moved(lab, ip, primary)
    now = takeovers_by_others()
    lab.speakers[primary.name].start()
    for ip in ips:
        wait_owner(lab, ip, primary)
    assert now["handed"] >= before["handed"] + len(ips), (before, now)
    assert now["left"] == before["left"] and now["died"] == before["died"], (before, now)


def cut_and_restore_gossip(lab: Lab, service: tuple[Node, list[str]], hooks: tuple[str, ...]) -> Observation:
    """The owner's gossip, until the others have given it up."""
    primary, ips = service
    others = [lab.speakers[n.name] for n in lab.nodes if n is not primary]
    before = blocked_count(ips[0], others)

    def cut_and_restore(_: Any) -> None:
        restore = failover.cut_gossip(primary, *hooks)
        try:
            lab.wait_for("the next in line sees that the owner answers on the LAN",
                         lambda: blocked_count(ips[0], others) > before or NotYet("nobody holds"), 30)
            lab.wait_for("the ring has given the owner up",
                         lambda: all(members(lab, s) == 2 for s in others) or NotYet([members(lab, s) for s in others]), 60)
            time.sleep(1)
        finally:
            restore()
        lab.wait_for("the ring is whole again", lambda: all(members(lab, s) == 3 for s in lab.speakers.values()), 60)
    return observe(lab, ips, cut_and_restore)


def blocked_count(ip: str, speakers: list[Any]) -> int:
    return sum(len(s.lines(event="announceHeld", ip=ip)) for s in speakers)


@pytest.mark.parametrize("hooks", [("in", "out"), ("out",), ("in",)], ids="-".join)
def test_gossip_cut_moves_no_ip(lab: Lab, service: tuple[Node, list[str]], hooks: tuple[str, ...]) -> None:
    for _ in range(max(1, ROUNDS // 3)):
        observation = cut_and_restore_gossip(lab, service, hooks)
        print(observation)
        assert observation.macs == {service[0].mac}, observation
        assert observation.worst("doubled") == 0 and observation.worst("longest_silence_ms") < WORST_MS, observation
        for impact in observation.clients.values():
            assert impact.lost == 0 and impact.refused == 0 and impact.reset_after is None and not impact.hung, observation
    assert any(e["reason"] == "announceHeld" for e in lab.events("web"))


def test_ips_return_to_their_owners_after_all_speakers_restart(lab: Lab, service: tuple[Node, list[str]]) -> None:
    """Who has the address in its memory goes on meanwhile: the nodes live."""
    ips = list(service[1])
    for n in range(3):
        lab.service(f"web{n}", lab.web)
        ips.append(lab.wait_address(f"web{n}"))
    before = [owner(lab, ip).name for ip in ips]

    def restart(_: Any) -> None:
        with ThreadPoolExecutor(len(lab.speakers)) as pool:
            list(pool.map(lambda s: s.kill(), lab.speakers.values()))
            assert not any(responders(lab, ip) for ip in ips)
            list(pool.map(lambda s: s.start(), lab.speakers.values()))
        for ip in ips:
            owner(lab, ip)
        lab.wait_for("all are where they were, once each",
                     lambda: (now := [[lab.node_of_mac(m).name for m in responders(lab, ip)] for ip in ips]) ==
                     [[name] for name in before] or NotYet(now), 40)

    for _ in range(ROUNDS):
        observation = observe(lab, service[1], restart)
        print(observation)
        assert observation.worst_impact("outage") < 3 * WORST_MS and observation.worst_impact("stream_outage") < 3 * WORST_MS, observation


def test_dampened_link_is_used_when_no_other_is_left(lab: Lab, service: tuple[Node, list[str]]) -> None:
    """As after restarts of a switch. Last in this file: these links are not trusted for a quarter of a minute."""
    primary, ips = service
    for _ in range(4):
        for restore in [failover.link_pulled(lab, n) for n in lab.nodes if n is not primary]:
            time.sleep(0.3)
            restore()
        time.sleep(0.3)
    observation = observe(lab, ips, lambda _: (primary.unplug(), [wait_moved(lab, ip, primary) for ip in ips]))
    primary.plug()
    assert observation.worst("longest_silence_ms") < WORST_MS, observation
