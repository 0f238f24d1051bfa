# SPDX-License-Identifier: Apache-2.0
"""Tests failover, handover and failback as seen from the LAN, for IPv4 and IPv6.

The faults: a node loses power or a link; a speaker is killed, frozen, shut down or drained; the LAN is partitioned; gossip is cut.
Meanwhile an observer sends ARP/NDP requests every few milliseconds, and a client opens connections, streams datagrams and keeps one
connection open. The tests assert which nodes reply, and generous time limits. `make bench` measures the real figures, and
the other test_failover_*.py files assert the exact limits."""

import contextlib
import ipaddress
import os
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from test.lab import failover
from test.lab.api import METALLB
from test.lab.election import winner
from test.lab.failover import Observation, fail_and_return, members, observe, owner, responders, wait_moved, wait_owner
from test.lab.lab import NAMESPACE, Lab, Node
from test.lab.process import NotYet
from test.lab.situations import METALLB_DETECTION_S

ROUNDS = int(os.environ.get("RING_ROUNDS", "3"))
WORST_MS = 3000  # a failover takes under a second on an idle machine
JUDGE_SPEED = os.environ.get("JUDGE_SPEED") != "0"  # the gate only catches a failover that hangs
FAILING_MS = WORST_MS if JUDGE_SPEED else 10000
SILENT_SPEAKER_MS = 7000  # MetalLB's longest time to notice a speaker that falls silent
DOUBLE_MS = 1500
RESET_MS = 10000 if JUDGE_SPEED else 20000  # TCP retransmits after 0.2, 0.4, 0.8 ... seconds
LAB: dict[str, Any] = {"gossip_on_mgmt": True}
PROGRAMS = False
HANDOVERS = (failover.ended, failover.drained)


@pytest.fixture(scope="module", autouse=True)
def speakers(shared_lab: Lab) -> None:
    failover.start_programs(shared_lab)


@pytest.fixture
def no_restart_grace(lab: Lab) -> Iterator[None]:
    """Runs the speakers with --restart-grace=0, so that no standby answers on behalf of a speaker that is down."""
    def restart(*args: str) -> None:
        failover.restart_speakers(lab, [*failover.SPEAKER_ARGS, *args])
        failover.wait_members(lab)
    try:
        restart("--restart-grace=0")
        yield
    finally:
        restart()


@pytest.fixture
def service(lab: Lab, block: str) -> tuple[Node, list[str]]:
    """Creates a dual-stack Service. Returns the node that owns its IPs, and the IPs."""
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
    """Runs one round of the fault and asserts what must hold for every fault."""
    failing, returning = fail_and_return(lab, service[1], service[0], fault)
    print(f"{fault.__name__} fails: {failing}\n{fault.__name__} returns: {returning}")
    silence_ms = SILENT_SPEAKER_MS if fault in (failover.killed, failover.stopped) else FAILING_MS
    assert failing.worst("longest_silence_ms") < silence_ms, failing
    assert returning.worst("longest_silence_ms") < WORST_MS, returning
    for observation, outage_ms in ((failing, FAILING_MS), (returning, WORST_MS)):
        assert observation.worst("longest_double_ms") < DOUBLE_MS, observation
        assert observation.macs <= {n.mac for n in lab.nodes}, observation
        assert observation.worst_impact("outage") < outage_ms and observation.worst_impact("stream_outage") < outage_ms, observation
        for impact in observation.clients.values():
            assert impact.cut <= 2, observation
            assert not impact.hung and impact.reset_after and impact.reset_after < RESET_MS, observation
    for observation in (failing, returning) if fault in HANDOVERS else (returning,):
        assert observation.worst_impact("lost") == 0 and observation.worst_impact("refused") == 0, observation


@pytest.mark.parametrize("fault", [
    pytest.param(f, id=f.__name__, marks=[pytest.mark.gate] if f is failover.power_off else [])
    for f in failover.FAULTS if f not in (failover.link_pulled, *failover.SPEAKER_FAULTS)])
def test_failover_and_failback(lab: Lab, service: tuple[Node, list[str]], fault: Any) -> None:
    for _ in range(ROUNDS):
        check_failover_and_failback(lab, service, fault)


@pytest.mark.usefixtures("no_restart_grace")
@pytest.mark.parametrize("fault", failover.SPEAKER_FAULTS)
def test_speaker_fault_without_restart_grace(lab: Lab, service: tuple[Node, list[str]], fault: Any) -> None:
    for _ in range(ROUNDS):
        check_failover_and_failback(lab, service, fault)


@pytest.mark.gate
def test_graceful_restart_moves_no_ip(lab: Lab, service: tuple[Node, list[str]]) -> None:
    """While the owner's speaker Pod is being replaced, the standby replies with the owner's MAC."""
    primary, ips = service
    speaker = lab.speakers[primary.name]

    def restart(_: Any) -> None:
        speaker.begin_replacement()
        time.sleep(1)  # longer than the failover time
        for ip in ips:
            assert responders(lab, ip) == [primary.mac]
        speaker.start()
        lab.wait_for("the speaker is ready", lambda: lab.program_ready(speaker), 30)
        time.sleep(1)
    time.sleep(1)  # the standby must have learned who the owner is
    observation = observe(lab, ips, restart)
    print(observation)
    assert observation.macs == {primary.mac} and observation.worst("longest_silence_ms") < WORST_MS, observation
    for impact in observation.clients.values():
        assert impact.refused == 0 and impact.reset_after is None and not impact.hung, observation


def test_node_that_lost_its_link_hands_over(lab: Lab, service: tuple[Node, list[str]]) -> None:
    """The node is alive and tells its peers, so no failure detection is needed. One round only: each flap lengthens the dampening."""
    died, handed = takeovers(lab, "died"), takeovers(lab, "handed")
    check_failover_and_failback(lab, service, failover.link_pulled)
    primary, ips = service
    assert lab.speakers[primary.name].lines(event="serviceWithdrawn",
                                            ip=[ips[0]]), "the node must withdraw the IP, or it would resume when the link returns"
    assert takeovers(lab, "died") == died
    assert takeovers(lab, "handed") > handed


@pytest.mark.usefixtures("no_restart_grace")
def test_failback_delay_grows_with_repeated_restarts(lab: Lab, service: tuple[Node, list[str]]) -> None:
    """The restart count persists in the Pod's state directory. The delays are 2, 2, 4 and 8 seconds."""
    primary, ips = service
    speaker = lab.speakers[primary.name]
    speaker.kill()
    wait_moved(lab, ips[0], primary)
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


def select_nodes(lab: Lab, *without: Node) -> None:
    """Makes the L2Advertisement select all nodes except these."""
    expressions = [{"key": "kubernetes.io/hostname", "operator": "NotIn", "values": [n.name]} for n in without]
    lab.api.patch(f"{METALLB}/namespaces/{NAMESPACE}/l2advertisements/ad", {"spec": {"nodeSelectors": [{"matchExpressions": expressions}]}})


def test_successor_with_a_late_api_view_accepts_the_ip(lab: Lab, service: tuple[Node, list[str]]) -> None:
    """The owner learns from the API server that another node is elected, while the other two nodes get no API updates."""
    primary, ips = service
    restore = [failover.block_api_responses(n) for n in lab.nodes if n is not primary]

    def drain(_: Any) -> None:
        try:
            select_nodes(lab, primary)
            for ip in ips:
                wait_moved(lab, ip, primary)
            time.sleep(1)
        finally:
            for m in restore:
                m()
    observation = observe(lab, ips, drain)
    print(observation)
    select_nodes(lab)
    assert observation.worst("longest_silence_ms") < WORST_MS and observation.worst("longest_double_ms") < DOUBLE_MS, observation
    assert observation.worst("moves") == 1 and observation.worst_impact("outage") < WORST_MS, observation
    assert not any(e["reason"] == "announceKept" for e in lab.events("web"))
    for ip in ips:
        wait_owner(lab, ip, primary)


def test_owner_keeps_the_ip_until_a_successor_can_take_it(lab: Lab, service: tuple[Node, list[str]]) -> None:
    """The owner learns from the API server that another node is elected, while the other two nodes do not know the Service yet."""
    primary, (ip4, _) = service
    speaker = lab.speakers[primary.name]
    block = ipaddress.ip_network(f"{ip4}/28", strict=False)
    ip = next(str(a) for a in block if str(a) != ip4 and winner(lab.speakers, str(a)) == primary.name)
    with contextlib.ExitStack() as blocked:
        for n in lab.nodes:
            if n is not primary:
                blocked.callback(failover.block_api_responses(n))
        lab.service("late", lab.web[:2], annotations={"metallb.io/loadBalancerIPs": ip})
        wait_owner(lab, ip, primary)
        lab.wait_for(f"{ip} leads to a pod", lambda: lab.client.tcp(ip))

        def drain(_: Any) -> None:
            select_nodes(lab, primary)
            lab.wait_for(f"{ip} is kept", lambda: speaker.lines(event="announceKept", ip=ip), 30)
            blocked.close()
            wait_moved(lab, ip, primary)
        observation = observe(lab, [ip], drain)
    print(observation)
    select_nodes(lab)
    assert observation.worst("longest_silence_ms") < WORST_MS and observation.worst("longest_double_ms") < DOUBLE_MS, observation
    assert observation.worst_impact("outage") < WORST_MS, observation
    assert any(e["reason"] == "announceKept" for e in lab.events("late"))
    wait_owner(lab, ip, primary)


def test_excluded_node_informs_its_peers_through_memberlist(lab: Lab, service: tuple[Node, list[str]]) -> None:
    """The other nodes get no API updates, so they see neither the exclude label nor its removal."""
    restore = [failover.block_api_responses(n) for n in lab.nodes if n is not service[0]]
    try:
        check_failover_and_failback(lab, service, failover.drained)
    finally:
        for m in restore:
            m()


@pytest.mark.usefixtures("no_restart_grace")
def test_graceful_shutdown_is_a_handover(lab: Lab, service: tuple[Node, list[str]]) -> None:
    """The owner notifies its successor, which takes over without probing."""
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
    """Cuts the owner's gossip until the other speakers declare the owner dead, then restores the gossip."""
    primary, ips = service
    others = [lab.speakers[n.name] for n in lab.nodes if n is not primary]
    before = blocked_count(ips[0], others)

    def cut_and_restore(_: Any) -> None:
        restore = failover.cut_gossip(primary, *hooks)
        try:
            lab.wait_for("the standby sees the owner reply on the LAN",
                         lambda: blocked_count(ips[0], others) > before or NotYet("no standby is blocked yet"), 30)
            lab.wait_for("memberlist has declared the owner dead",
                         lambda: all(members(lab, s) == 2 for s in others) or NotYet([members(lab, s) for s in others]), 60)
            time.sleep(1)
        finally:
            restore()
        lab.wait_for("all members are alive again", lambda: all(members(lab, s) == 3 for s in lab.speakers.values()), 60)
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
    """The nodes stay up, so clients that have an IP in their neighbour cache keep working during the restart."""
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
        lab.wait_for("each IP has its previous owner and no other",
                     lambda: (now := [[lab.node_of_mac(m).name for m in responders(lab, ip)] for ip in ips]) ==
                     [[name] for name in before] or NotYet(now), 40)

    for _ in range(ROUNDS):
        observation = observe(lab, service[1], restart)
        print(observation)
        assert observation.worst_impact("outage") < 3 * WORST_MS and observation.worst_impact("stream_outage") < 3 * WORST_MS, observation


def test_dampened_link_is_used_when_no_other_is_left(lab: Lab, service: tuple[Node, list[str]]) -> None:
    """Simulates repeated switch restarts. Must be the last test in this file, because the links stay dampened for 15 s."""
    primary, ips = service
    for _ in range(4):
        for restore in [failover.link_pulled(lab, n) for n in lab.nodes if n is not primary]:
            time.sleep(1)  # a loss that is shorter than the failover time is no fault
            restore()
        time.sleep(0.3)
    time.sleep(METALLB_DETECTION_S)  # until then, a node that has recovered does not displace a running owner
    observation = observe(lab, ips, lambda _: (primary.unplug(), [wait_moved(lab, ip, primary) for ip in ips]))
    primary.plug()
    assert observation.worst("longest_silence_ms") < WORST_MS, observation
