# SPDX-License-Identifier: Apache-2.0
"""Upgrades the previous release and rolls it back, while clients use a Service of each protocol. Both Services have a former IP that is
free and allowed, so a controller that misread the other release's condition could move them. The release is built from Git history, so this
test needs a full clone."""

import ipaddress
from pathlib import Path

import pytest

from test.e2e.migration.test_previous_release import release  # noqa: F401 - a fixture
from test.lab import bgp
from test.lab.api import METALLB
from test.lab.bgp_scenario import CONNECTIONS, BgpScenario
from test.lab.client_traffic import EstablishedConnections
from test.lab.lab import Lab
from test.lab.process import NotYet

ROUTERS = ["frr", "bird"]
PROGRAMS = False
POOLS = {"web": "pool", "lan": "lan"}  # of each Service. BGP announces "web", and layer 2 "lan".


@pytest.fixture
def previous(lab: Lab, release: Path) -> Path:  # noqa: F811
    """Starts the programs of the previous release, and returns their directory."""
    lab.prepare_programs()
    for program in lab.programs():
        program.binary = release / "build" / program.binary.name
    lab.start_programs()
    return release / "build"


def state(lab: Lab) -> dict[str, tuple[list[str], str]]:
    """Returns the IPs of each Service, and the message that lists its former IPs."""
    def former_ips(name: str) -> str:
        conditions = lab.api.get(f"/api/v1/namespaces/default/services/{name}")["status"]["conditions"]
        return "".join(c["message"] for c in conditions if c["type"] == "metallb.io/FormerIPs")
    return {name: (lab.addresses(name), former_ips(name)) for name in POOLS}


def lose_ips(s: BgpScenario, ranges: dict[str, list[str]]) -> None:
    """Shrinks each pool until its Service has moved, and reverts that."""
    def set_ranges(service: str, *addresses: str) -> None:
        lab.api.patch(f"{METALLB}/namespaces/{lab.namespace}/ipaddresspools/{POOLS[service]}", {"spec": {"addresses": addresses}})

    lab, lost = s.lab, {name: s.lab.addresses(name)[0] for name in POOLS}
    for name, ip in lost.items():
        first = ipaddress.ip_address(ip) + 1
        set_ranges(name, f"{first}-{first + 3}", *ranges[name][1:])
    lab.wait_for("the Services have moved", lambda: all(
        ips and lost[name] not in ips and lost[name] in message for name, (ips, message) in state(lab).items()) or NotYet(state(lab)))
    for name in POOLS:
        set_ranges(name, *ranges[name])
    s.ips = lab.addresses("web")[:1]
    s.wait_healthy()
    lab.wait_for("the client reaches the new IP", lambda: lab.client.tcp(lab.addresses("lan")[0]))


def assert_replacement_changes_nothing(s: BgpScenario, build: Path) -> None:
    def replace() -> None:
        assert lab.controller
        for program in lab.programs():
            program.binary = build / program.binary.name
        lab.controller.restart()
        s.rolling_update()
        # This proves that the new controller has seen every Service. The request keeps the former IPs free.
        lab.service("new", annotations={"metallb.io/loadBalancerIPs": "10.4.15.15"})
        lab.wait_address("new", timeout=60)
        lab.delete_service("new")

    lab, before = s.lab, state(s.lab)
    (ip,) = lab.addresses("lan")
    owner, connections = lab.client.wait_owner(ip), EstablishedConnections(lab.sandbox, ip, CONNECTIONS)
    try:
        assert s.disruption(replace) == {}
    finally:
        broken = connections.stop(5) + connections.resets
    assert broken == 0 and lab.client.wait_owner(ip) == owner
    after = state(lab)
    for name, (ips, message) in before.items():
        assert after[name][0] == ips
        assert listed_ips(after[name][1]) == listed_ips(message) != []


def listed_ips(message: str) -> list[str]:
    return [word.rstrip(",") for word in message.split() if word.startswith("10.")]


def test_upgrade_and_rollback_keep_services_that_have_former_ips(previous: Path, s: BgpScenario, bgp_pool: list[str]) -> None:
    lab, ranges = s.lab, {"web": bgp_pool, "lan": ["10.4.15.0-10.4.15.15"]}
    s.serve()
    bgp.patch(lab, "BGPAdvertisement", "all", ipAddressPools=["pool"])
    lab.pool("lan", *ranges["lan"], autoAssign=False)
    lab.advertisement("lan", ipAddressPools=["lan"])
    lab.service("lan", lab.web, annotations={"metallb.io/address-pool": "lan"})
    lab.wait_address("lan")

    lose_ips(s, ranges)
    assert_replacement_changes_nothing(s, lab.build)
    lose_ips(s, ranges)
    assert all("taken away by the configuration at" in message for _, message in state(lab).values())
    assert_replacement_changes_nothing(s, previous)
