# SPDX-License-Identifier: Apache-2.0
"""Watches the clients for a minute after one fault of each kind, on the LAN and behind a router (test/lab/lingering.py). The other
scenario tests watch for a second, which shows no harm that needs one of the kernel's timers.

The Pod network is a tunnel. With the routed one, a node sends each translated packet back out of the same interface, and the Redirects for
those use up the kernel's rate limit for the client."""

import time
from collections.abc import Callable

import pytest

from test.lab import lingering, situations
from test.lab.programs import Program
from test.lab.scenario import Labs, Outcome

pytest_plugins = ["test.lab.scenario_checks"]


def power_loss(labs: Labs) -> Outcome:
    """The clients are idle, so the first packet without NAT state comes after the new owner's last announcement."""
    s = labs.scenario()
    s.serve(settle=3)
    return s.measure(lambda: s.power_off(s.owner), 1.5, connect=False, linger=True)


def failover_and_failback(labs: Labs) -> Outcome:
    """Each of the two nodes checks the other before it takes the IPs. The second one then loses power too."""
    s = labs.scenario()
    s.serve(settle=3)

    def move_away_and_back() -> None:
        s.power_off(s.owner)
        s.wait_owner(s.standby)
        s.power_on(s.owner)
        s.wait_owner(s.owner)
        time.sleep(3)
        s.power_off(s.standby)
    return s.measure(move_away_and_back, 1.5, connect=False, linger=True)


SITUATIONS: dict[str, Callable[[Labs], Outcome]] = {
    "power_loss": power_loss,
    "failover_and_failback": failover_and_failback,
    "shutdown": situations.shutdown,
    "exclude_label": situations.exclude_label,
    "speaker_restart": situations.speaker_restart,
    "speaker_hangs": lambda labs: situations.speaker_stays_down(labs, Program.pause, 8),
    "standby_cut_off": situations.standby_cut_off,
    "flushed_rules": lambda labs: situations.forwarding_fault(labs, situations.flush_rules),
    "carrier_loss": situations.carrier_loss,
    "rolling_update": situations.rolling_update,
    "short_link_loss": situations.short_link_loss,
    "cut_off": lambda labs: situations.cut_off_but_forwarding(labs, 8),
    "power_loss_behind_proxy": situations.power_loss_behind_proxy,
}


@pytest.mark.parametrize("name", SITUATIONS)
def test_clients_are_served_for_a_minute_after(labs: Labs, name: str) -> None:
    labs.watch_s, labs.has_remote_client, labs.pod_network = lingering.FULL_WATCH_S, True, "vxlan"
    outcome = SITUATIONS[name](labs)
    print(outcome.aftermath)
    assert len(outcome.aftermath) == 2 * len(outcome.ips), "a client was not served when the watch began"
    assert all(seen.is_harmless(1) for seen in outcome.aftermath), outcome.aftermath
