# SPDX-License-Identifier: Apache-2.0
"""Measures what restarts and failures of a node cost with BGP, and whether load makes BFD fail. FRR and BIRD run at once."""

import functools
import os
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from test.bench.many_services import make_services_parallel
from test.bench.row import Row
from test.lab import bgp
from test.lab.bgp_scenario import BFD_GOAL_S, CONNECTIONS, FAST, HOLD_TIMER_GOAL_S, BgpScenario
from test.lab.lab import Lab
from test.lab.routers import new_router

ROUTERS = ("frr", "bird")
AT_ONCE_GOAL_S = 1
NATIVE_HOLD_TIME_S = 90


@contextmanager
def scenario() -> Iterator[BgpScenario]:
    with Lab() as lab:
        lab.pool("pool", "10.32.0.0/16", avoidBuggyIPs=True)
        lab.start_programs(speaker_args=["--metrics-plain-http", "--port=9120"])
        lab.web = [lab.pod(f"web{n}", n) for n in (1, 2, 3)]
        with BgpScenario(lab, [new_router(lab, kind) for kind in ROUTERS]) as s:
            yield s


def disruption_rows(s: BgpScenario, what: str, action: Callable[[], None]) -> Iterator[Row]:
    seen = s.disruption(action)
    yield Row(f"BGP, {what}: route changes", sum(d.route_changes for d in seen.values()), 0, detail=", ".join(seen))
    yield Row(f"BGP, {what}: broken connections", sum(d.broken_connections for d in seen.values()), 0,
              detail=f"of {CONNECTIONS * len(s.routers)}")


def withdrawal_row(s: BgpScenario, what: str, fault: Callable[[], None], goal: float = AT_ONCE_GOAL_S) -> Row:
    times = s.withdrawal_times(fault, 60 + goal)
    return Row(f"BGP, {what}: time until the route is gone", max(times.values()), goal, " s",
               ", ".join(f"{name} {seconds:.2f}" for name, seconds in times.items()))


def start_over(s: BgpScenario) -> None:
    s.undo.close()
    bgp.delete_all(s.lab)
    s.lab.delete_service("web")


def bench() -> Iterator[Row]:
    with scenario() as s:
        s.serve()
        yield from disruption_rows(s, "rolling update", s.rolling_update)
        yield from disruption_rows(s, "a speaker crashes and restarts", s.crash_and_restart)
        for what, fault in (("shutdown", s.shut_down), ("shutdown after a drain", s.shut_down_after_drain),
                            ("the peer no longer selects the node", s.deselect_in_peers)):
            yield withdrawal_row(s, what, fault)
            s.recover()
        yield withdrawal_row(s, "the peer is deleted", s.delete_peers, bgp.DELETION_DELAY_S + AT_ONCE_GOAL_S)
        for timers, peer, loss_s, goal in (("default timers", {}, 6, NATIVE_HOLD_TIME_S + 1),
                                           ("holdTime: 9s", FAST, 2.5, HOLD_TIMER_GOAL_S)):
            start_over(s)
            s.serve(peer=peer)
            yield from disruption_rows(s, f"{timers}, {loss_s} s of packet loss", functools.partial(s.lose_packets, loss_s))
            yield withdrawal_row(s, f"{timers}, power loss", s.power_off, goal)
        start_over(s)
        s.serve(bfd={})
        yield from disruption_rows(s, "rolling update with BFD", s.rolling_update)
        yield withdrawal_row(s, "power loss with BFD", s.power_off, BFD_GOAL_S)


def bfd_failures(lab: Lab) -> float:
    counters = [value for speaker in lab.speakers.values() for key, value in lab.metrics(speaker).items()
                if key.startswith("metallb_bfd_session_down_events{")]
    assert len(counters) == len(lab.speakers) * len(ROUTERS)
    return sum(counters)


def under_load() -> Iterator[Row]:
    """BFD_LOAD_SERVICES (a multiple of 4) and BFD_LOAD_SECONDS make a shorter run."""
    services, seconds = int(os.environ.get("BFD_LOAD_SERVICES", 10_000)), int(os.environ.get("BFD_LOAD_SECONDS", 600))
    with scenario() as s:
        for node in s.lab.nodes:
            node.kube_proxy.stop()  # kube-proxy would use most of the CPU, and no traffic is sent
        s.serve(bfd={})
        failures, resets = bfd_failures(s.lab), sum(router.resets() for router in s.routers)
        started = time.monotonic()
        make_services_parallel(s.lab, services, "s")
        for router in s.routers:
            s.lab.wait_for(f"{router} has all routes", lambda r=router: len(r.kernel_routes()) > services, 900, 5)
        time.sleep(max(0, started + seconds - time.monotonic()))
        detail = f"{len(s.routers) * len(s.lab.nodes)} sessions for {time.monotonic() - started:.0f} s"
        yield Row(f"BFD failures while {services:,} Services are created", bfd_failures(s.lab) - failures, 0, detail=detail)
        yield Row("BGP sessions lost meanwhile", sum(router.resets() for router in s.routers) - resets, 0)
