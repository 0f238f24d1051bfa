# SPDX-License-Identifier: Apache-2.0
"""Checks what the speaker reports about BGP, when it is Ready, and that it takes no more than it needs."""

import base64
import json
import time
from pathlib import Path
from typing import Any

import pytest

from test.lab import bgp
from test.lab.api import METALLB
from test.lab.lab import NAMESPACE, Lab
from test.lab.process import NotYet
from test.lab.programs import Program
from test.lab.routers import Router

VARIANT = "asan"
ROUTERS = ("frr", "bird3")
LAB = {"nodes": 2}
SPEAKER_ARGS = ["--metrics-plain-http", "--port=9120", "--log-level=debug"]
STATUSES = f"{METALLB}/namespaces/{NAMESPACE}/servicebgpstatuses"
STATE = f"{METALLB}/namespaces/{NAMESPACE}/configurationstates/speaker-node1"
EVENTS = f"/api/v1/namespaces/{NAMESPACE}/events"
ROLE = f"/apis/rbac.authorization.k8s.io/v1/namespaces/{NAMESPACE}/roles/pod-lister"
READINESS_WAIT_S = 20


@pytest.fixture
def speaker(lab: Lab) -> Program:
    return lab.speakers["node1"]


def announce(lab: Lab, *routers: Router) -> str:
    for router in routers:
        router.configure()
        bgp.peer(lab, router)
    bgp.advertisement(lab)
    lab.service("web", lab.web)
    ip = lab.wait_address("web")
    for router in routers:
        router.wait_paths(ip)
    return ip


def wait_ready(lab: Lab, speaker: Program) -> None:
    lab.wait_for("the speaker is ready", lambda: lab.program_ready(speaker), 60)


def wait_statuses(lab: Lab, **peers_by_node: list[str]) -> None:
    def match() -> bool | NotYet:
        found = [o.get("status", {}) for o in lab.api.items(STATUSES)]
        return sorted((s.get("node", ""), s.get("peers", [])) for s in found) == sorted(peers_by_node.items()) or NotYet(found)
    lab.wait_for(f"the ServiceBGPStatuses show {peers_by_node}", match)


def report(lab: Lab) -> dict[str, Any]:
    return json.loads(lab.api.get(STATE)["metadata"].get("annotations", {}).get("metallb.io/node-report", "{}")).get("bgp", {})


def wait_session(lab: Lab, name: str, **fields: Any) -> dict[str, Any]:
    def find() -> dict[str, Any] | NotYet:
        found = report(lab)
        return next((s for s in found.get("sessions", []) if s["n"] == name and fields.items() <= s.items()), NotYet(found))
    return lab.wait_for(f"the node report shows {name} with {fields}", find, 40)


def peer_events(lab: Lab, name: str, reason: str) -> list[dict[str, Any]]:
    uid = lab.api.get(bgp.path(lab, "BGPPeer", name))["metadata"]["uid"]
    return [e for e in lab.api.items(EVENTS, fields=f"involvedObject.uid={uid},reason={reason}") if '"node1"' in e["message"]]


def has_bgp_thread(speaker: Program) -> bool:
    return any("bgp" in comm.read_text() for comm in Path(f"/proc/{speaker.pid}/task").glob("*/comm"))


def listening_ports(lab: Lab) -> set[str]:
    return {line.split()[3] for line in lab.nodes[0].exec("ss", "-Hltnp").splitlines() if "speaker" in line}


def remove_from_role(lab: Lab, *resources: str) -> list[dict[str, Any]]:
    """Takes permissions from the speakers until the test ends. Returns the full rules."""
    rules = lab.api.get(ROLE)["rules"]
    lab.after_test.append(lambda: lab.api.patch(ROLE, {"rules": rules}))
    narrowed = [rule | {"resources": [r for r in rule["resources"] if r.split("/")[0] not in resources]} for rule in rules]
    lab.api.patch(ROLE, {"rules": [rule for rule in narrowed if rule["resources"]]})
    return rules


def test_thread_and_sockets_exist_only_with_a_peer(lab: Lab, speaker: Program, router: Router, bgp_pool: list[str]) -> None:
    speaker.restart()
    wait_ready(lab, speaker)
    ports = listening_ports(lab)
    assert ports and not has_bgp_thread(speaker)
    assert not [name for name in lab.metrics(speaker) if "secrets" in name or "_bgp_" in name]

    announce(lab, router)
    assert has_bgp_thread(speaker) and listening_ports(lab) == ports

    bgp.delete(lab, "BGPPeer", router.name)
    wait_statuses(lab)
    lab.wait_for("the thread has ended", lambda: not has_bgp_thread(speaker))
    assert "speaker" not in lab.nodes[0].exec("ss", "-Htanp", "dport", "179")
    assert not [name for name in lab.metrics(speaker) if "_bgp_" in name or "speaker_announced" in name]


def test_service_is_reported_as_in_metallb(lab: Lab, speaker: Program, routers: list[Router], bgp_pool: list[str]) -> None:
    warnings = speaker.lines(level="warn")
    ip = announce(lab, *routers)
    wait_statuses(lab, node1=["bird3", "frr"], node2=["bird3", "frr"])
    status, = lab.api.items(STATUSES, labels="metallb.io/node=node1,metallb.io/service-name=web,metallb.io/service-namespace=default")
    assert status["metadata"]["generateName"] == "bgp-" and status["metadata"]["ownerReferences"][0]["name"] == speaker.pod_name
    assigned = {f'announcing from node "{node.name}" with protocol "bgp"' for node in lab.nodes}
    lab.wait_for("both events exist", lambda: {e["message"] for e in lab.events("web") if e["reason"] == "nodeAssigned"} == assigned)
    wait_session(lab, "frr", s="Established", addr=routers[0].ip, v4=True, sent=1, restart=15)

    metrics = lab.metrics(speaker)
    assert metrics[f'metallb_speaker_announced{{ip="{ip}",node="node1",protocol="bgp",service="default/web"}}'] == 1
    for name in ("session_up", "announced_prefixes_total", "pending_prefixes_total", "opens_sent"):
        assert metrics[f'metallb_bgp_{name}{{peer="{routers[0].ip}:179"}}'] == 1
    counted = {name for name, value in metrics.items() if name.startswith("metallb_speaker_addresses") and value}
    assert counted == {'metallb_speaker_addresses{reason="announced"}'}
    assert speaker.lines(level="warn") == warnings and not [e for e in lab.events("web") if e["type"] == "Warning"]

    def activity() -> tuple[Any, ...]:
        return routers[0].updates_received(), lab.api.items(STATUSES), [e for e in lab.events("web") if e["reason"] == "nodeAssigned"]
    before = activity()
    lab.api.patch(lab.nodes[1].path(), {"metadata": {"labels": {"unrelated": "label"}}})
    time.sleep(2)
    assert activity() == before

    bgp.patch(lab, "BGPAdvertisement", "all", peers=["frr"], nodeSelectors=bgp.on_nodes("node1"))
    wait_statuses(lab, node1=["frr"])
    speaker.kill()
    bgp.delete_all(lab)
    speaker.start()
    wait_statuses(lab)


def test_service_that_is_recreated_after_a_crash_gets_one_event(lab: Lab, speaker: Program, router: Router, bgp_pool: list[str]) -> None:
    def count() -> int:
        uid = lab.api.get("/api/v1/namespaces/default/services/web")["metadata"]["uid"]
        events = lab.api.items("/api/v1/namespaces/default/events", fields=f"involvedObject.uid={uid},reason=nodeAssigned")
        return sum(e.get("count") or 1 for e in events if '"node1"' in e["message"])

    def restart() -> None:
        speaker.start()
        wait_ready(lab, speaker)
        lab.wait_for("the Service has its event", count)
        time.sleep(2)
        wait_statuses(lab, node1=[router.name], node2=[router.name])
        assert count() == 1

    announce(lab, router)
    wait_statuses(lab, node1=[router.name], node2=[router.name])
    speaker.kill()
    lab.delete_service("web")
    lab.service("web", lab.web)
    lab.wait_address("web")
    restart()
    speaker.kill()
    restart()


def test_frr_k8s_metrics_keep_their_names(lab: Lab, speaker: Program, router: Router) -> None:
    lab.after_test.append(speaker.stop)
    speaker.restart(env={"METALLB_BGP_TYPE": "frr-k8s"})
    wait_ready(lab, speaker)
    router.configure(bfd=True)
    bgp.create(lab, "BFDProfile", "default")
    bgp.peer(lab, router, bfdProfile="default")
    names = [f'{prefix}_{name}{{peer="{router.ip}",vrf=""}}' for prefix in ("metallb", "frrk8s")
             for name in ("bgp_session_up", "bgp_keepalives_received", "bfd_session_up", "bfd_control_packet_input")]
    lab.wait_for("all series are above 0", lambda: all(map(lab.metrics(speaker).get, names)), 40)
    wait_session(lab, router.name, bfd="Up")


def test_router_that_is_down_delays_readiness_and_warns_once(lab: Lab, speaker: Program, router: Router, bgp_pool: list[str]) -> None:
    speaker.stop()
    bgp.peer(lab, router)
    ip = announce(lab)
    started = time.monotonic()
    speaker.start()
    assert "refused" in wait_session(lab, router.name, s="Down")["err"]
    session = report(lab)
    wait_statuses(lab, node1=[router.name], node2=[router.name])
    wait_ready(lab, speaker)
    assert time.monotonic() - started >= READINESS_WAIT_S
    event, = peer_events(lab, router.name, "BGPSessionFailed")
    assert (event["type"], event["count"]) == ("Warning", 1) and "refused" in event["message"]
    assert len(speaker.lines(event="sessionDown")) == 1 and report(lab) == session

    router.configure()
    router.wait_paths(ip)
    lab.wait_for("the recovery is recorded", lambda: peer_events(lab, router.name, "BGPSessionEstablished"))


def test_ready_speaker_has_sent_its_routes_and_stays_ready(lab: Lab, speaker: Program, router: Router, bgp_pool: list[str]) -> None:
    announce(lab, router)
    speaker.stop()
    router.pause()
    speaker.start()
    lab.wait_for("layer 2 is ready", lambda: speaker.lines(msg="synced with the API server"))
    lab.wait_for("the BGP objects are listed", lambda: "first list" not in lab.http(lab.nodes[0].host, 17472, "/readyz")[1])
    assert "waiting for BGP sessions" in lab.http(lab.nodes[0].host, 17472, "/readyz")[1] and not lab.program_ready(speaker)
    router.resume()
    wait_ready(lab, speaker)
    assert lab.metrics(speaker)[f'metallb_bgp_announced_prefixes_total{{peer="{router.ip}:179"}}'] == 1

    router.kill()
    wait_session(lab, router.name, s="Down")
    assert lab.program_ready(speaker) and lab.program_ready(speaker, "/healthz")


def test_replaced_pod_keeps_its_routes_without_memberlist(lab: Lab, speaker: Program, router: Router, bgp_pool: list[str]) -> None:
    speaker.restart(args=[*SPEAKER_ARGS, "--ml-bindaddr=", "--ml-labels="])
    ip = announce(lab, router)
    speaker.begin_replacement()
    router.wait_established(["node2"])
    assert router.paths(ip)["node1"].stale


def test_old_role_stops_only_bgp_until_it_is_updated(lab: Lab, speaker: Program, router: Router, pool: str) -> None:
    speaker.stop()
    rules = remove_from_role(lab, *bgp.PLURALS.values(), "secrets", "servicebgpstatuses")
    lab.api.patch(f"{METALLB}/namespaces/{NAMESPACE}/l2advertisements/{pool}", {"spec": {"nodeSelectors": bgp.on_nodes("node1")}})
    router.configure()
    bgp.peer(lab, router, nodeSelectors=bgp.on_nodes("node1"))
    ip = announce(lab)
    speaker.start()
    lab.wait_for("the speaker is ready without the wait for routers", lambda: lab.program_ready(speaker), READINESS_WAIT_S - 2)
    lab.wait_for("layer 2 works", lambda: lab.client.tcp(ip, 80))
    lab.wait_for("the report names the resource", lambda: "cannot read bgppeers" in str(report(lab)))
    warning, = speaker.lines(level="warn", resource="bgppeers")
    assert "RBAC" in warning["mend"]

    lab.api.patch(ROLE, {"rules": rules})
    router.wait_paths(ip, ["node1"])
    wait_statuses(lab, node1=[router.name])
    lab.wait_for("the report has no problem", lambda: not report(lab).get("problems"))


def test_secret_is_read_by_name_and_no_password_is_shown(lab: Lab, speaker: Program, routers: list[Router]) -> None:
    password = "correct-horse"
    frr, bird = routers
    remove_from_role(lab, "secrets")
    for router in routers:
        router.configure(password=password)
    bgp.peer(lab, frr, passwordSecret={"name": "key"})
    bgp.peer(lab, bird, password=password + "-wrong")
    assert "RBAC" in wait_session(lab, frr.name, s="Ignored")["err"]

    by_name = {"apiGroups": [""], "resources": ["secrets"], "resourceNames": ["key"], "verbs": ["list", "watch"]}
    lab.api.patch(ROLE, {"rules": [*lab.api.get(ROLE)["rules"], by_name]})
    lab.wait_for("the error is reported", lambda: "Secret key does not exist" in lab.api.get(STATE)["status"].get("errorSummary", ""))
    assert peer_events(lab, frr.name, "BGPPeerIgnored")
    bgp.secret(lab, "key", password)
    frr.wait_established()
    assert "password" in wait_session(lab, bird.name, s="Down")["err"]

    shown = str([speaker.log(), lab.metrics(speaker), lab.api.get(STATE), lab.api.items(EVENTS)])
    assert password not in shown and base64.b64encode(password.encode()).decode() not in shown
