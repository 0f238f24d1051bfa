# SPDX-License-Identifier: Apache-2.0
"""Checks that brief disturbances move no IP: momentarily empty EndpointSlices, recreated Node objects, and restarts of the API server or of
the speakers. During each test a client queries the IPs every 5 ms and records which MACs reply."""

import time
from typing import Any

import pytest

from test.e2e.speaker.test_speaker_warm_start import Observer, Web, kill_and_restart
from test.lab.lab import Lab

GRACE_ARGS = ["--api-hold-ms=20000"]  # the default is one second; a busy machine can stall that long
LAB = {"mgmt": True}
PROGRAMS = False


@pytest.fixture
def web(lab: Lab) -> Web:
    if not lab.controller:
        lab.start_programs()
        for s in lab.speakers.values():
            s.restart(args=GRACE_ARGS)
            lab.wait_for(f"{s.name} is ready", lambda s=s: lab.program_ready(s), 30)
    lab.pool("pool", "10.4.14.0/27", "fd00:10:4:0:d::77:0/120")
    lab.advertisement("pool")
    return Web(lab)


def ownership_logs(lab: Lab) -> list[dict[str, Any]]:
    return [*s.lines(event=event) for s in lab.speakers.values() for event in ("serviceWithdrawn", "serviceAnnounced")]


class AssertNoFailover:
    """Asserts that inside the block no speaker announces or withdraws an IP, and that the same MAC always replies."""

    def __init__(self, lab: Lab, web: Web) -> None:
        self.lab, self.web = lab, web

    def __enter__(self) -> AssertNoFailover:
        self.before = ownership_logs(self.lab)
        self.observer = Observer(self.lab, *self.web.both)
        return self

    def __exit__(self, kind: Any, *_: object) -> None:
        seen = self.observer.stop()
        if kind:
            return
        assert ownership_logs(self.lab) == self.before
        for target in seen:
            assert target["answered"] > 20 and not target["doubled"], target
            assert {e["mac"] for e in target["events"]} == {self.web.node.mac}, target
            assert target["longest_silence_ms"] < 1000, target  # margin for a busy machine; no outage is expected


def endpoint_slice_path(family: int) -> str:
    return f"/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/web-v{family}"


def test_briefly_empty_endpoint_slices_move_no_ip(lab: Lab, web: Web) -> None:
    all_endpoints = {family: lab.endpoint_slice_object("web", lab.web, family=family)["endpoints"] for family in (4, 6)}
    with AssertNoFailover(lab, web):
        for how in ("empty", "not ready", "gone"):
            for family in (4, 6):
                if how == "gone":
                    lab.api.delete(endpoint_slice_path(family))
                else:
                    lab.api.patch(endpoint_slice_path(family), {"endpoints": [] if how == "empty" else [
                        {**e, "conditions": {"ready": False, "serving": False}} for e in all_endpoints[family]]})
            time.sleep(0.3)  # long enough for the speakers to see the change
            for family in (4, 6):
                if how == "gone":
                    lab.api.create("/apis/discovery.k8s.io/v1/namespaces/default/endpointslices",
                                   lab.endpoint_slice_object("web", lab.web, family=family))
                else:
                    lab.api.patch(endpoint_slice_path(family), {"endpoints": all_endpoints[family]})
            time.sleep(0.3)


def test_recreated_node_objects_move_no_ip(lab: Lab, web: Web) -> None:
    with AssertNoFailover(lab, web):
        for node in lab.nodes:
            lab.api.delete(node.path())
            time.sleep(0.3)
            lab.api.create("/api/v1/nodes", lab._node_object(node))
            time.sleep(0.3)


def test_api_server_restart_moves_no_ip(lab: Lab, web: Web) -> None:
    with AssertNoFailover(lab, web):
        lab.apiserver.kill()
        lab.apiserver.start()
        lab.wait_api()
        for s in lab.speakers.values():  # each speaker lists or watches again
            lab.wait_for("the speaker is back", lambda s=s: s.lines(msg="the API server is available again"), 60)


def test_ip_returns_to_its_owner_after_rolling_speaker_restarts(lab: Lab, web: Web) -> None:
    """After a kill or a graceful stop, another node may take the IP until the failback delay ends. Two nodes reply only during a
    handover."""
    args = [*GRACE_ARGS, "--failback-delay=2"]
    observer = Observer(lab, *web.both)
    for s in lab.speakers.values():
        kill_and_restart(s, args=args)
        lab.wait_for("the speaker is ready", lambda s=s: lab.program_ready(s), 40)
    for s in lab.speakers.values():
        s.restart(args=args)
        lab.wait_for("the speaker is ready", lambda s=s: lab.program_ready(s), 40)
    lab.wait_for("the previous owner has the IP again", lambda: lab.client.wait_owner(web.ip4, tails=lab.tails) == web.node.mac, 40)
    for target in observer.stop():
        assert target["answered"] and target["longest_double_ms"] < 900, target  # margin for a busy machine; a handover takes 1-2 ms


def test_simultaneous_speaker_start_causes_no_split_brain(lab: Lab, web: Web) -> None:
    """No speaker announces before it has the full state, so two nodes never reply, and in the end the elected node does."""
    observer = Observer(lab, *web.both)
    for s in lab.speakers.values():
        s.kill()
        s.report_creating()
    for s in lab.speakers.values():
        s.start(args=GRACE_ARGS)
    assert lab.client.wait_owner(web.ip4, timeout=40, tails=lab.tails) == web.node.mac
    lab.wait_for("IPv6 is answered", lambda: lab.client.solicit(web.ip6) == [web.node.mac], 40)
    for target in observer.stop():
        assert target["answered"] and not target["doubled"], target
