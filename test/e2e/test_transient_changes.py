# SPDX-License-Identifier: Apache-2.0
"""What passes in a moment moves nothing: slices that are empty for an instant, a Node object made anew, an API server
that restarts, speakers that restart. Beside each test a client asks every 5 ms and sees one MAC address throughout."""
from __future__ import annotations

import time
from typing import Any

import pytest

from test.e2e.test_speaker_warm_start import Observer, Web, killed
from test.lab.lab import Lab

HOLD = ["--api-hold-ms=20000"]  # as the default of one second, for a machine that may stand still for as long
LAB = {"mgmt": True}
PROGRAMS = False


@pytest.fixture
def web(lab: Lab) -> Web:
    if not lab.controller:
        lab.start_programs()
        for s in lab.speakers.values():
            s.restart(args=HOLD)
            lab.wait_for(f"{s.name} is ready", lambda s=s: lab.program_ready(s), 30)
    lab.pool("pool", "10.4.14.0/27", "fd00:10:4:0:d::77:0/120")
    lab.advertisement("pool")
    return Web(lab)


def changes(lab: Lab) -> list[dict[str, Any]]:
    return [line for s in lab.speakers.values()
            for event in ("serviceWithdrawn", "serviceAnnounced") for line in s.lines(event=event)]


class Still:
    """Within it nobody announces or withdraws anything, and the client always gets the same answer."""

    def __init__(self, lab: Lab, web: Web) -> None:
        self.lab, self.web = lab, web

    def __enter__(self) -> Still:
        self.before = changes(self.lab)
        self.observer = Observer(self.lab, *self.web.both)
        return self

    def __exit__(self, kind: Any, *_: object) -> None:
        seen = self.observer.end()
        if kind:
            return
        assert changes(self.lab) == self.before
        for target in seen:
            assert target["answered"] > 20 and not target["doubled"], target
            assert {e["mac"] for e in target["events"]} == {self.web.node.mac}, target
            assert target["longest_silence_ms"] < 1000, target  # a busy machine; nothing stopped


def slices(family: int) -> str:
    return f"/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/web-v{family}"


def test_slices_are_empty_for_a_moment(lab: Lab, web: Web) -> None:
    whole = {family: lab.slice_object("web", lab.web, family=family)["endpoints"] for family in (4, 6)}
    with Still(lab, web):
        for how in ("empty", "not ready", "gone"):
            for family in (4, 6):
                if how == "gone":
                    lab.api.delete(slices(family))
                else:
                    lab.api.patch(slices(family), {"endpoints": [] if how == "empty" else [
                        {**e, "conditions": {"ready": False, "serving": False}} for e in whole[family]]})
            time.sleep(0.3)  # long enough to be seen
            for family in (4, 6):
                if how == "gone":
                    lab.api.create("/apis/discovery.k8s.io/v1/namespaces/default/endpointslices",
                                   lab.slice_object("web", lab.web, family=family))
                else:
                    lab.api.patch(slices(family), {"endpoints": whole[family]})
            time.sleep(0.3)


def test_nodes_are_made_anew(lab: Lab, web: Web) -> None:
    with Still(lab, web):
        for node in lab.nodes:
            lab.api.delete(node.path())
            time.sleep(0.3)
            lab.api.create("/api/v1/nodes", lab._node_object(node))
            time.sleep(0.3)


def test_the_api_server_restarts(lab: Lab, web: Web) -> None:
    with Still(lab, web):
        lab.apiserver.kill()
        lab.apiserver.start()
        lab.wait_api()
        for s in lab.speakers.values():  # they list or watch again
            lab.wait_for("the speaker is back", lambda s=s: s.lines(msg="the API server can be used again"), 60)


def test_one_speaker_after_the_other_restarts(lab: Lab, web: Web) -> None:
    """Killed or ended, whoever had the address has it again when it has been back for a while; in between another may have
    it. Two answer only as long as a hand-over takes."""
    args = [*HOLD, "--failback-delay=2"]
    observer = Observer(lab, *web.both)
    for s in lab.speakers.values():
        killed(s, args=args)
        lab.wait_for("the speaker is ready", lambda s=s: lab.program_ready(s), 40)
    for s in lab.speakers.values():
        s.restart(args=args)
        lab.wait_for("the speaker is ready", lambda s=s: lab.program_ready(s), 40)
    lab.wait_for("who had it has it again", lambda: lab.client.wait_owner(web.ip4, tails=lab.tails) == web.node.mac, 40)
    for target in observer.end():
        assert target["answered"] and target["longest_double_ms"] < 900, target  # a busy machine; a hand-over takes one or two


def test_all_speakers_start_at_once(lab: Lab, web: Web) -> None:
    """Nothing is announced before all is known: at no time do two answer, and then the right one does."""
    observer = Observer(lab, *web.both)
    for s in lab.speakers.values():
        s.kill()
    for s in lab.speakers.values():
        s.start(args=HOLD)
    assert lab.client.wait_owner(web.ip4, timeout=40, tails=lab.tails) == web.node.mac
    lab.wait_for("IPv6 is answered", lambda: lab.client.solicit(web.ip6) == [web.node.mac], 40)
    for target in observer.end():
        assert target["answered"] and not target["doubled"], target
