# SPDX-License-Identifier: Apache-2.0
"""Runs the commands and the router configurations of docs/bgp.md as they are written."""

import re

import pytest

from test.lab.doc_commands import COMMAND_LINE, run_doc_command, unchained
from test.lab.lab import Lab
from test.lab.routers import FRR_AND_BIRD, Frr, Neighbor, Router
from test.lab.sandbox import ROOT

GUIDE = (ROOT / "docs/bgp.md").read_text()
SUBNET, IP = "192.168.1", "192.168.32.1"


def block(heading: str) -> str:
    """Returns the first code block below a heading."""
    return re.findall(rf"^#+ {re.escape(heading)}\n.*?^```\w+\n(.*?)^```", GUIDE, re.M | re.S)[0]


def quoted(text: str) -> str:
    assert f"`{text}`" in " ".join(GUIDE.split())
    return text


def run(lab: Lab, command: str) -> str:
    result = run_doc_command(lab, command, lab.dir)
    assert result.returncode == 0, result
    return result.stdout


def run_block(lab: Lab, heading: str) -> None:
    for command in COMMAND_LINE.findall(unchained(block(heading))):
        run(lab, command)


def start_router(lab: Lab, router: Router, text: str) -> None:
    router.configure([Neighbor(node.name, f"{SUBNET}.{node.host.number}") for node in lab.nodes], text=text)


def with_bfd(router: Router, text: str) -> str:
    if isinstance(router, Frr):
        return text.replace(" address-family", f" {quoted('neighbor nodes bfd')}\n address-family")
    return text.replace("template bgp nodes {", f"{quoted('protocol bfd {}')}\ntemplate bgp nodes {{ {quoted('bfd on;')}")


def set_up(lab: Lab, router: Router, text: str) -> None:
    """Follows the three steps, with the addresses of the guide."""
    router.exec("ip", "addr", "add", f"{SUBNET}.1/24", "dev", "eth0")
    lab.after_test.append(lambda: router.exec("ip", "addr", "del", f"{SUBNET}.1/24", "dev", "eth0"))
    for node in lab.nodes:
        node.exec("sh", "-ec", f"ip addr replace {SUBNET}.{node.host.number}/24 dev eth0; ip neigh flush to {SUBNET}.1")
    lab.controller.restart()  # it would not reuse the IP of the previous test at once
    run_block(lab, "1. Configure the cluster")
    start_router(lab, router, text)
    *expose, show_sessions = COMMAND_LINE.findall(block("3. Check the route"))
    lab.after_test.append(lambda: lab.api.delete("/apis/apps/v1/namespaces/default/deployments"))
    for command in expose:
        run(lab, command)
    endpoints = lab.endpoint_slice_object("hello-bgp", lab.web) | {"ports": [{"name": "", "port": lab.web[0].port}]}
    lab.api.create("/apis/discovery.k8s.io/v1/namespaces/default/endpointslices", endpoints)  # the lab runs no Deployments
    assert lab.wait_address("hello-bgp") == IP
    router.wait_established()
    router.wait("the plugin shows the sessions", lambda: run_doc_command(lab, show_sessions, lab.dir).stdout.count("Established") == 3)


@pytest.mark.parametrize("kind", FRR_AND_BIRD)
def test_the_guide_leads_to_a_route(lab: Lab, routers: list[Router], kind: str) -> None:
    router = routers[FRR_AND_BIRD.index(kind)]
    text = block("FRR" if isinstance(router, Frr) else "BIRD")
    set_up(lab, router, text)
    router.wait_next_hops(IP)
    assert router.exec(*quoted(f"ip route show {IP}").split()).count("nexthop") == 3
    router.wait_reachable(IP)
    assert "web" in router.client.run(*quoted(f"curl http://{IP}").split()).stdout

    with router.watch_routes() as watch:
        lab.speakers["node1"].replace_pod(gap=1)
        router.wait_established()
    assert watch.changes == []

    run_block(lab, "BFD")
    start_router(lab, router, with_bfd(router, text))
    router.wait_bfd()
    router.wait_next_hops(IP)

    lab.api.patch("/api/v1/namespaces/default/services/hello-bgp", {"spec": {"externalTrafficPolicy": "Local"}})
    run_block(lab, "Weights")
    router.wait("each path has a weight", lambda: sum(bool(path.extended_communities) for path in router.paths(IP).values()) == 3)


def test_frr_discards_the_routes_without_an_import_policy(lab: Lab, router: Router) -> None:
    set_up(lab, router, re.sub(r".*prefix-list.*\n", "", block("FRR")))
    router.wait("each node has sent the route and End-of-RIB", lambda: min(router.updates_received().values()) >= 2)
    assert router.prefixes() == set()
