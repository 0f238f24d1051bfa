# SPDX-License-Identifier: Apache-2.0
"""Tests a speaker with routers and networks that fail. A fault may cost only its own session, and only while it lasts."""

import itertools
import struct
import time
from collections.abc import Iterator

import pytest

from test.e2e.bgp.faulty_router import KEEPALIVE, MARKER, NOTIFICATION, ROUTE_REFRESH, UPDATE, Connection, FaultyBfd, FaultyRouter, message
from test.lab import bgp
from test.lab.capture import Capture
from test.lab.lab import Lab
from test.lab.routers import Router

LAB = {"nodes": 1, "mgmt": True}
SPEAKER_ARGS = ["--metrics-plain-http"]
REFRESH = message(ROUTE_REFRESH, bytes([0, 1, 0, 1]))
GROWTH_KIB = 1024
AT_ONCE_S = 5  # well below the hold time and the restart time


@pytest.fixture
def web(lab: Lab, bgp_pool: list[str]) -> str:
    bgp.advertisement(lab, communities=[f"1:{n}" for n in range(60)])
    lab.service("web", lab.web)
    return lab.wait_address("web")


@pytest.fixture
def bystander(lab: Lab, router: Router, web: str) -> Iterator[None]:
    """A session with a real router and BFD, which must survive the test."""
    router.configure(bfd=True)
    bgp.create(lab, "BFDProfile", "default")
    bgp.peer(lab, router, bfdProfile="default")
    router.wait_bfd()
    router.wait_paths(web)
    resets = router.resets()
    yield
    assert router.paths(web) and router.resets() == resets


@pytest.fixture
def frr_mode(lab: Lab) -> None:
    """Only in the FRR modes are the speaker's own timers shorter than 90 s."""
    lab.speakers["node1"].restart(env={"METALLB_BGP_TYPE": "frr"})
    lab.after_test.append(lab.speakers["node1"].stop)


def has_logged(lab: Lab, peer: str, cause: str) -> bool:
    return any(cause in line["error"] for line in lab.speakers["node1"].lines(event="sessionDown", name=peer))


def fill_window(connection: Connection) -> None:
    for _ in range(200):
        connection.send(REFRESH)
        time.sleep(0.01)


@pytest.mark.usefixtures("bystander")
def test_a_full_table_and_a_flood_of_refreshes_cost_no_memory(lab: Lab) -> None:
    speaker, faulty = lab.speakers["node1"], FaultyRouter(lab)
    connection = faulty.accept().establish()
    lab.wait_for("the session is up", lambda: faulty.metric("session_up"))
    before = speaker.memory_kib()
    attributes = bytes.fromhex("0000 0012 40010100 4002040201fbf5 400304c0000201")
    for first in range(0, 1_000_000, 10_000):
        routes = (struct.pack("!I", 24 << 24 | 0x200000 + n) for n in range(first, first + 10_000))
        connection.send(b"".join(message(UPDATE, attributes + route) + REFRESH for route in routes))
    lab.wait_for("the speaker has read the table", lambda: faulty.metric("updates_total_received") == 1_000_000, 60, 0.5)
    assert connection.is_open
    assert speaker.memory_kib() - before < GROWTH_KIB
    assert not lab.nodes[0].exec("ip", "route", "show", "root", "32.0.0.0/8")


@pytest.mark.usefixtures("bystander")
def test_garbage_gets_a_notification_and_a_new_connection(lab: Lab) -> None:
    faulty = FaultyRouter(lab)
    for garbage, error in [(b"HTTP/1.1 400 Bad Request\r\n" * 100_000, (1, 1)), (MARKER + b"\xff\xff\x02", (1, 2)), (message(99), (1, 3)),
                           (message(UPDATE, b"\xff" * 100), (3, 1))]:
        connection = faulty.accept().establish()
        connection.send(garbage)
        assert connection.wait_notification() == error
    faulty.accept().establish()
    lab.wait_for("the route is sent again", lambda: faulty.metric("announced_prefixes_total") == 1)


@pytest.mark.usefixtures("frr_mode", "bystander")
def test_a_router_that_stops_reading_loses_its_session(lab: Lab) -> None:
    faulty = FaultyRouter(lab, tiny_window=True, holdTime="4s")
    connection = faulty.accept().establish(reading=False)
    fill_window(connection)

    def has_given_up() -> bool:
        connection.send(message(KEEPALIVE))
        return not faulty.metric("session_up")
    lab.wait_for("the speaker gives up", has_given_up, 20, 0.5)
    connection.start_reading()
    assert connection.wait_notification() == (8, 0)
    faulty.accept().establish()


@pytest.mark.usefixtures("bystander")
def test_a_short_hold_time_binds_only_the_router_in_native_mode(lab: Lab) -> None:
    """The router may neither send nor read for longer."""
    silent = FaultyRouter(lab, holdTime="9s").accept().establish()
    busy_router = FaultyRouter(lab, tiny_window=True, holdTime="9s")
    busy = busy_router.accept().establish(reading=False)
    fill_window(busy)
    without_open = FaultyRouter(lab).accept()
    without_open.start_reading()

    assert without_open.wait_notification() == (4, 0)
    time.sleep(15)
    assert silent.is_open and silent.longest_keepalive_gap() < 4

    bgp.delete(lab, "BGPPeer", busy_router.name)
    lab.wait_for("the peer is gone", lambda: not busy_router.metric("session_up"))
    busy.send(message(KEEPALIVE))
    busy.start_reading()
    assert busy.wait_notification() == (6, 3)


def test_a_refusal_does_not_change_the_hold_time(lab: Lab) -> None:
    faulty, offers = FaultyRouter(lab), []
    for _ in range(3):
        connection = faulty.accept()
        offers.append(connection.offered_hold_time)
        connection.send(message(NOTIFICATION, bytes([2, 6])))
        connection.close()
    assert offers == [90] * 3


def test_a_router_that_drops_bfd_with_each_session_causes_no_loop(lab: Lab) -> None:
    bgp.create(lab, "BFDProfile", "default")
    faulty, bfd = FaultyRouter(lab, bfdProfile="default"), FaultyBfd(lab)
    first = faulty.accept().establish()
    bfd.run_for(3)
    assert bfd.is_up
    first.close()
    second = faulty.accept().establish()
    bfd.forget()
    bfd.run_for(3)
    assert second.is_open and bfd.is_up
    assert second.wait_notification() == (6, 10)  # BFD is silent now, after it was Up during this session.


def test_the_speaker_backs_off_after_an_administrative_shutdown(lab: Lab) -> None:
    faulty, times = FaultyRouter(lab), []
    faulty.accept().establish().send(message(NOTIFICATION, bytes([6, 2])))
    while len(times) < 7:
        faulty.accept().close()
        times.append(time.monotonic())
    assert 7 < times[-1] - times[-2] <= 30


def test_a_link_without_a_router_gets_few_packets(lab: Lab, router: Router) -> None:
    router.configure(unnumbered=True)
    router.kill()
    capture = Capture(lab, router.host, "node1", "icmp6 and (ip6[40] = 133 or ip6[40] = 134)")
    lab.after_test.append(capture.stop)
    bgp.peer(lab, router, "unnumbered", interface=router.name)
    time.sleep(25)
    sent = [(frame[54], at) for at, frame in capture.timed_frames()]
    adverts, solicitations = ([at for kind, at in sent if kind == wanted] for wanted in (134, 133))
    assert 1 <= len(solicitations) <= 3 and len(adverts) >= 2, sent
    assert min(b - a for a, b in itertools.pairwise(adverts)) >= 3, sent


def test_routes_return_within_seconds_of_a_repaired_network(lab: Lab, routers: list[Router], web: str) -> None:
    for r in routers:
        # By default BIRD turns a neighbor away for a minute after its hold timer has expired.
        r.configure(options="error wait time 1, 5;" if r.name.startswith("bird") else "")
        bgp.peer(lab, r, holdTime="9s")
    for r in routers:
        r.wait_paths(web)
    lab.nodes[0].unplug()
    time.sleep(30)  # TCP's next retransmission is then 20 s away.
    for r in routers:
        assert not r.paths(web)
        assert has_logged(lab, r.name, "acknowledged no packet")
    lab.nodes[0].plug()
    lab.wait_for("every router has the route", lambda: all(r.paths(web) for r in routers), AT_ONCE_S)


def test_a_changed_password_and_a_deleted_peer_leave_no_stale_route(lab: Lab, routers: list[Router], web: str) -> None:
    for r in routers:
        r.configure(password="right")
        bgp.peer(lab, r, password="right")
    for r in routers:
        r.wait_paths(web)
        bgp.patch(lab, "BGPPeer", r.name, password="wrong")
        r.wait_paths(web, [], AT_ONCE_S)
        bgp.patch(lab, "BGPPeer", r.name, password="right")
    for r in routers:
        r.wait_paths(web, timeout=15)
        bgp.delete(lab, "BGPPeer", r.name)
        r.wait_paths(web, [], bgp.DELETION_DELAY_S + AT_ONCE_S)


def test_the_second_family_follows_the_addresses_of_the_interface(lab: Lab, routers: list[Router], bgp_pool: list[str]) -> None:
    node = lab.nodes[0]
    address = [f"{node.ip6}/64", "dev", "eth0"]
    restore = ["ip", "address", "replace", *address, "nodad"]
    lab.after_test.append(lambda: node.exec(*restore))
    bgp.advertisement(lab)
    _, ip6 = bgp.dual_stack_service(lab, "web", lab.web)
    node.exec("ip", "address", "del", *address)
    for r in routers:
        r.configure()
        bgp.peer(lab, r, dualStackAddressFamily=True)
    for r in routers:
        assert r.wait_paths(ip6)[node.name].next_hop != node.ip6
        r.wait_next_hops(ip6)
    node.exec(*restore)
    for r in routers:
        r.wait("the next hop is the global address", lambda r=r: r.paths(ip6)[node.name].next_hop == node.ip6, 15)
        assert r.resets() == 0


def test_a_deleted_interface_ends_its_session_before_the_hold_time(lab: Lab, router: Router, web: str) -> None:
    router.configure(unnumbered=True)
    bgp.peer(lab, router, "unnumbered", interface=router.name, holdTime="180s")
    router.wait_paths(web)
    lab.nodes[0].exec("ip", "link", "del", router.name)
    lab.wait_for("the session is down", lambda: has_logged(lab, "unnumbered", ""), AT_ONCE_S)
