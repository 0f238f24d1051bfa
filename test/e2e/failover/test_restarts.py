# SPDX-License-Identifier: Apache-2.0
"""Speakers that stop or hang. An IP stays without its speaker only if Kubernetes is replacing that speaker."""

import signal
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from test.lab import situations
from test.lab.lab import Node
from test.lab.programs import Program
from test.lab.scenario import NEVER, Labs
from test.lab.scenario_checks import assert_move_reported, assert_moved_once, assert_no_move_reported, assert_stayed

pytest_plugins = ["test.lab.scenario_checks"]


def test_reboot_without_a_drain(labs: Labs) -> None:
    """All processes get SIGTERM, and the kernel keeps answering pings."""
    s = labs.scenario()
    s.use_local_pods(s.owner, s.standby)
    s.serve()

    def reboot() -> None:
        for process in (s.lab.speakers[s.owner.name], s.pods[0].process):
            process.signal(signal.SIGTERM)
    outcome = s.measure(reboot, 3)
    assert_moved_once(outcome, 0.5)
    assert_move_reported(outcome, "shutdown")


def test_rollout_while_the_api_server_answers_no_read(labs: Labs) -> None:
    """The watch has shown the deletion of the Pod."""
    s = labs.scenario()
    s.serve()
    speaker, proxy = s.lab.speakers[s.owner.name], s.lab.fault_proxy()
    s.undo.callback(setattr, speaker, "server", speaker.server)
    speaker.begin_replacement()
    speaker.start(server=proxy.http)
    s.wait_ready(s.owner)
    s.wait_owner(s.owner)
    rule = proxy.rule(method="GET", path=r".*/(pods\?fieldSelector|daemonsets).*", stall=0)
    s.undo.callback(proxy.clear)
    assert_stayed(s.measure(lambda: speaker.replace_pod(2), 3, interval=0.05, patience=3))
    assert proxy.hits(rule) > 0


def test_all_processes_of_the_owner_hang(labs: Labs) -> None:
    """The kernel completes handshakes for the hung Pod until its backlog is full, so the outage lasts until the IP moves."""
    s = labs.scenario()
    s.use_local_pods(s.owner, s.standby)
    s.serve()

    def hang() -> None:
        for process in (s.lab.speakers[s.owner.name], s.pods[0].process):
            process.pause()
    outcome = s.measure(hang, 8, interval=0.05)
    assert_moved_once(outcome, 7)
    for ip, m in outcome.ips.items():
        assert m.responders[s.standby.name].first < 7, outcome
        assert (s.lab.client.tcp(ip) or b"").startswith(s.pods[1].name.encode())
    assert_move_reported(outcome, "speakerDown")


def test_new_pod_object_does_not_keep_the_ips_of_a_hung_node(labs: Labs) -> None:
    """The control plane replaces the Pod of a hung speaker. No kubelet takes part in that."""
    def hang_and_replace(speaker: Program) -> None:
        speaker.kill()
        speaker.begin_replacement()
    outcome = situations.speaker_stays_down(labs, hang_and_replace, 8)
    assert_moved_once(outcome, 0)
    assert all(m.responders[m.final[0]].first < 7 for m in outcome.ips.values()), outcome


@pytest.mark.parametrize("stop", [Program.crash, Program.begin_replacement], ids=["crash", "rollout"])
def test_only_running_speaker_restarts(labs: Labs, stop: Callable[[Program], Any]) -> None:
    """The other nodes still have speaker Pods, so the new speaker has peers to wait for. It is down for one second, and must answer
    within another. The lab's own time to replace the Pod does not count."""
    s = labs.scenario()
    s.serve()
    for node in s.lab.nodes[1:]:
        s.lab.speakers[node.name].crash()
    time.sleep(situations.METALLB_DETECTION_S + 3)
    speaker = s.lab.speakers[s.owner.name]
    took = NEVER

    def restart() -> None:
        nonlocal took
        stop(speaker)
        time.sleep(1)
        speaker.start()
        started = time.monotonic()
        for ip in s.ips:
            s.lab.wait_for(f"the speaker answers for {ip}", lambda: s.lab.client.who_has(ip, 0.01), pause=0)
        took = time.monotonic() - started
    outcome = s.measure(restart, 2, patience=3)
    print(f"the speaker answered {took:.2f} s after its start")
    assert_stayed(outcome)
    assert outcome.worst("silence") > 1 and took < 1, outcome


@pytest.mark.parametrize("gaps", [(2, 2, 2), (1, 4, 4), (7, 1, 7)], ids=["together", "first-is-quick", "second-is-quick"])
def test_rolling_update_of_two_speakers_at_a_time(labs: Labs, gaps: tuple[float, ...]) -> None:
    """With `maxUnavailable: 2`, the third Pod is deleted as soon as one of the first two is ready. Each node owns a Service."""
    s = labs.scenario(default_failback=True)
    s.serve(*s.lab.nodes)

    def replace(node: Node, gap: float) -> None:
        s.lab.speakers[node.name].replace_pod(gap)
        s.wait_ready(node)

    def update() -> None:
        with ThreadPoolExecutor(2) as pool:
            list(pool.map(replace, s.lab.nodes, gaps))
    outcome = s.measure(update, 3, interval=0.05, patience=3)
    assert_stayed(outcome)
    assert outcome.worst("failed") == 0, outcome
    assert_no_move_reported(outcome)
