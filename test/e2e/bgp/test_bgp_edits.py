# SPDX-License-Identifier: Apache-2.0
"""Tests that editing or renaming a BGPPeer changes no route in the kernel of its router."""

import time
from typing import Any

import pytest

from test.lab import bgp
from test.lab.bgp_scenario import BgpScenario

pytestmark = pytest.mark.parametrize("bfd", [None, {}], ids=["without-bfd", "with-bfd"])


def edit(s: BgpScenario, hold_time: int, **spec: Any) -> None:
    s.patch_peers(**spec)
    for router in s.routers:
        router.wait("the new hold time applies",
                    lambda r=router: {(x.established, x.hold_time) for x in r.sessions().values()} == {(True, hold_time)})


def test_new_timers_and_a_new_router_id_change_no_route(s: BgpScenario, bfd: dict[str, Any] | None) -> None:
    s.serve(bfd=bfd)
    assert s.disruption(lambda: edit(s, 30, keepaliveTime="10s")) == {}
    assert s.disruption(lambda: edit(s, 21, holdTime="21s", keepaliveTime=None, routerID="192.0.2.1")) == {}


def rename(s: BgpScenario, old: str, new: str, *, deletes_first: bool) -> None:
    """The arguments are the suffixes after the routers' names. The advertisement names the new peers a second after their creation."""
    specs = {router.name: s.lab.api.get(bgp.path(s.lab, "BGPPeer", router.name + old))["spec"] for router in s.routers}

    def delete() -> None:
        for name in specs:
            bgp.delete(s.lab, "BGPPeer", name + old)

    if deletes_first:
        delete()
    for name, spec in specs.items():
        bgp.create(s.lab, "BGPPeer", name + new, **spec)
    time.sleep(1)
    bgp.patch(s.lab, "BGPAdvertisement", "all", peers=[name + new for name in specs])
    time.sleep(1)
    if not deletes_first:
        delete()
    time.sleep(bgp.DELETION_DELAY_S)


def test_a_renamed_peer_keeps_its_sessions(s: BgpScenario, bfd: dict[str, Any] | None) -> None:
    s.serve(bfd=bfd)
    resets = [router.resets() for router in s.routers]
    assert s.disruption(lambda: rename(s, "", "-b", deletes_first=False)) == {}
    assert s.disruption(lambda: rename(s, "-b", "-a", deletes_first=True)) == {}
    assert [router.resets() for router in s.routers] == resets
