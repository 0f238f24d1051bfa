# SPDX-License-Identifier: Apache-2.0
"""Tests a handover between two speakers that get the CPU only in turn, as on a busy machine."""

import signal
import time

from test.e2e.failover import test_failover
from test.lab.election import winner
from test.lab.failover import Observer
from test.lab.lab import Lab, Node

LAB, PROGRAMS = test_failover.LAB, test_failover.PROGRAMS
speakers, service = test_failover.speakers, test_failover.service


def test_late_replies_of_the_old_owner_are_no_move(lab: Lab, service: tuple[Node, list[str]]) -> None:
    """An owner answers until it reads that its offer was accepted, so it also answers the requests that have waited meanwhile."""
    owner, (ip, _) = service
    successor = next(node for node in lab.nodes if node.name == winner([n.name for n in lab.nodes if n is not owner], ip))
    old, new = lab.speakers[owner.name], lab.speakers[successor.name]
    time.sleep(3)  # the standby must have learned who the owner is
    observer = Observer(lab, ip)
    observer.wait_started()
    time.sleep(0.3)
    new.pause()
    old.signal(signal.SIGTERM)
    for seconds, step in ((0.12, old.pause), (0.02, new.resume), (0.05, new.pause), (0.015, old.resume), (0.02, new.resume)):
        time.sleep(seconds)
        step()
    time.sleep(2)
    seen = observer.stop()[ip]
    old.stop()
    assert seen["moves"] == 1 and seen["events"][-1]["mac"] == successor.mac, seen
