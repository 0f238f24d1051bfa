# SPDX-License-Identifier: Apache-2.0
"""The pytest fixture and the assertions that the failover scenario tests share. A test file loads this module with `pytest_plugins`."""

import os
import re
import shutil
from collections.abc import Iterator

import pytest

from test.lab import lingering
from test.lab.process import NotYet
from test.lab.sandbox import ROOT
from test.lab.scenario import Labs, Outcome

SANITIZERS = re.compile(r"(Address|Leak|Thread|UndefinedBehavior)Sanitizer|runtime error:")
WATCH_S = float(os.environ.get("WATCH_S", lingering.SHORT_WATCH_S))


@pytest.fixture(scope="module")
def shared_labs() -> Iterator[Labs]:
    with Labs() as shared:
        yield shared


@pytest.fixture
def labs(shared_labs: Labs, request: pytest.FixtureRequest) -> Iterator[Labs]:
    """Ends the test's scenario afterwards. The logs of a failed test go to build/lab-logs."""
    shared_labs.watch_s, shared_labs.has_remote_client, shared_labs.pod_network = WATCH_S, False, ""
    yield shared_labs
    lab = shared_labs.lab
    speakers = list(lab.speakers.values()) if lab else []
    if lab and getattr(request.node, "failed", False):
        shutil.copytree(lab.dir / "logs", ROOT / "build/lab-logs" / request.node.name, dirs_exist_ok=True)
    crashed = [s.tail(40) for s in speakers if s.exit_code not in (None, 0, -9) or SANITIZERS.search(s.log(all_runs=True))]
    shared_labs.end_scenario()
    assert not crashed, "\n".join(crashed)


def assert_stayed(outcome: Outcome) -> None:
    """Asserts that one node answered for each IP throughout, and that all established connections survived."""
    print(outcome)
    for m in outcome.ips.values():
        assert m.moves == 0 and len(m.responders) == 1, outcome
        assert m.resets == 0 and m.hung == 0, outcome
        assert m.final == list(m.responders), outcome


def assert_no_move_reported(outcome: Outcome) -> None:
    s = outcome.scenario
    assert not [e["message"] for ip in outcome.ips for e in s.events("ipMoved", ip)]
    assert not s.counted_moves()


def assert_moved_once(outcome: Outcome, outage: float) -> None:
    """Asserts that each IP moved once, with an outage of less than `outage` seconds. With 0, no connection attempt may have failed."""
    print(outcome)
    for m in outcome.ips.values():
        assert m.outage < outage or m.failed == 0, outcome
        assert m.moves == 1 and len(m.final) == 1, outcome


def assert_move_reported(outcome: Outcome, *causes: str, events: bool = True) -> None:
    """Asserts that the new owner reported the move of each IP from the scenario's owner exactly once, with one of `causes`."""
    s = outcome.scenario
    moved = {ip: m.final[0] for ip, m in outcome.ips.items() if m.moves}
    for ip, to in moved.items() if events else []:
        found = s.lab.wait_for(f"an ipMoved event for {ip}", lambda ip=ip: s.events("ipMoved", ip) or NotYet("no event"), 5)
        assert len(found) == 1 and found[0]["type"] == "Normal", found
        assert {s.owner.name, to} <= set(re.findall(r"\w+", found[0]["message"])), found
    counts = s.counted_moves()
    assert sum(counts.values()) == len(moved), counts
    for speaker, source, to, cause in counts:
        assert speaker == to and to in moved.values() and source == s.owner.name and cause in causes, counts
