# SPDX-License-Identifier: Apache-2.0
"""Compares what the plugin and the Announced condition say about BGP with what a real router has."""
from __future__ import annotations

import json
import time
from typing import Any

import pytest

from test.lab import bgp
from test.lab.api import METALLB
from test.lab.lab import Lab
from test.lab.process import NotYet
from test.lab.routers import NODE_ASN, Router

VARIANT = "asan"
ROUTERS = ("frr",)
SERVICES = "/api/v1/namespaces/default/services"
PASSWORD = "correct-horse"


def plugin(lab: Lab, *args: str, code: int = 0, input: str | None = None) -> str:
    r = lab.sandbox.run([str(lab.build / "kubectl-metallb"), *args], netns=lab.cp.name, check=False, input=input,
                        env={"KUBECONFIG": str(lab.kubeconfig)})
    assert r.returncode == code, f"{args}: exit code {r.returncode}\n{r.stdout}{r.stderr}"
    return r.stdout + r.stderr


def wait_why(lab: Lab, text: str) -> None:
    def matches() -> bool | NotYet:
        output = plugin(lab, "why", "web")
        return text in output.splitlines()[0] or NotYet(output)
    lab.wait_for(f"`why` says {text!r}", matches, 40, 0.5)


def wait_sessions(lab: Lab, **expected: Any) -> list[dict[str, Any]]:
    def matches() -> list[dict[str, Any]] | NotYet:
        sessions = json.loads(plugin(lab, "bgp", "-o", "json"))["sessions"]
        alike = [session for session in sessions if expected.items() <= session.items()]
        return sessions if len(alike) == len(lab.nodes) else NotYet(sessions)
    return lab.wait_for(f"every session has {expected}", matches, 40, 0.5)


def wait_condition(lab: Lab, reason: str, text: str = "", name: str = "web", timeout: float = 25) -> str:
    """The default timeout is shorter than the time for which the controller waits for a restart."""
    def matches() -> str | NotYet:
        conditions = lab.api.get(f"{SERVICES}/{name}")["status"].get("conditions", [])
        return next((c["message"] for c in conditions if c["reason"] == reason and text in c["message"]), NotYet(conditions))
    return lab.wait_for(f"{name} has the reason {reason} with {text!r}", matches, timeout, 0.2)


def manifest(lab: Lab, kind: str, name: str, **spec: Any) -> str:
    return json.dumps({"apiVersion": "metallb.io/v1beta2" if kind == "BGPPeer" else "metallb.io/v1beta1", "kind": kind,
                       "metadata": {"name": name, "namespace": lab.namespace}, "spec": spec})


@pytest.fixture
def ip(lab: Lab, router: Router, bgp_pool: list[str]) -> str:
    router.configure()
    bgp.peer(lab, router)
    bgp.advertisement(lab)
    lab.service("web", lab.web)
    address = lab.wait_address("web")
    router.wait_paths(address)
    wait_why(lab, f"{address} is announced by BGP from node1, node2, node3")
    assert wait_condition(lab, "Announced") == "announced by BGP"
    return address


@pytest.fixture
def local_ip(lab: Lab, router: Router, ip: str) -> str:
    """The IP of the Service "local", which only node1 announces."""
    lab.service("local", lab.web[:1], externalTrafficPolicy="Local")
    wait_condition(lab, "Announced", name="local")
    return lab.wait_address("local")


def test_healthy_cluster_gets_no_warning(lab: Lab, router: Router, ip: str) -> None:
    bgp.patch(lab, "BGPPeer", router.name, dualStackAddressFamily=True)
    wait_sessions(lab, peer=router.name, state="Established", prefixesSent=1, families=["ipv4", "ipv6"])
    assert "import policy" in plugin(lab, "bgp")
    assert plugin(lab, "status").startswith("no problems")
    assert plugin(lab, "who", ip).count(f"announces it to {router.name}") == 3
    assert "all(BGP)" in plugin(lab, "pools")
    check = plugin(lab, "check")
    assert "3 of 3 established" in check and "subnet" not in check
    assert {c["status"] for c in lab.pool_status("pool")["conditions"]} == {"True"}


def test_router_that_is_down_is_the_cause(lab: Lab, router: Router, ip: str) -> None:
    router.kill()
    message = wait_condition(lab, "NoSession", "refused")
    wait_why(lab, message)
    assert all(session["lastError"] for session in wait_sessions(lab, state="Down"))
    assert "the session is not established on node1" in plugin(lab, "check", code=2)
    lab.wait_for("the event is recorded", lambda: any(e["reason"] == "NotAnnounced" for e in lab.events("web")), 45, 1)
    router.start()
    wait_condition(lab, "Announced")


def test_each_family_needs_a_session(lab: Lab, router: Router, ip: str) -> None:
    _, ip6 = bgp.dual_stack_service(lab, "both", lab.web)
    wait_condition(lab, "NoPeer", "dualStackAddressFamily", "both")
    router.configure(families=(4,))
    bgp.patch(lab, "BGPPeer", router.name, dualStackAddressFamily=True)
    wait_condition(lab, "NoSession", "does not carry IPv6", "both")
    router.configure()
    router.wait_paths(ip6)
    wait_condition(lab, "Announced", name="both")


def test_layer2_and_bgp_together(lab: Lab, router: Router, ip: str) -> None:
    lab.advertisement("l2")
    wait_condition(lab, "Announced", '" and by BGP')
    router.kill()
    lab.wait_for("the condition names only layer 2", lambda: "BGP" not in wait_condition(lab, "Announced"))
    wait_why(lab, "is not announced by BGP")


def test_last_valid_version_is_pointed_out(lab: Lab, router: Router, ip: str) -> None:
    bgp.patch(lab, "BGPAdvertisement", "all", communities=["missing"])
    wait_why(lab, "only until the speakers restart: BGPAdvertisement all is invalid")
    assert len(router.paths(ip)) == 3
    wait_condition(lab, "Announced")


def test_plan_predicts_the_routers_table(lab: Lab, router: Router, ip: str, bgp_pool: list[str]) -> None:
    assert plugin(lab, "plan", "-f", "-", input=manifest(lab, "BGPAdvertisement", "all")) == "no Service would change\n"
    assert "(localPref?)" in plugin(lab, "plan", "-f", "-", input=manifest(lab, "BGPAdvertisement", "all", localpref=1), code=1)
    change = manifest(lab, "BGPAdvertisement", "all", aggregationLength=24, nodeSelectors=bgp.on_nodes("node2"))
    assert f"-> {bgp_pool[0]} from node2 to {router.name}\n" in plugin(lab, "plan", "-f", "-", input=change, code=2)
    lab.apply(change)
    router.wait_paths(bgp_pool[0], ["node2"])


def test_bug_report_has_sessions_but_no_password(lab: Lab, router: Router) -> None:
    router.configure(password=PASSWORD)
    lab.kubectl("apply", "-f", "-", input=manifest(lab, "BGPPeer", "r", myASN=NODE_ASN, peerASN=router.asn, peerAddress=router.ip,
                                                   password=PASSWORD))
    assert PASSWORD in str(lab.api.get(bgp.path(lab, "BGPPeer", "r"))["metadata"]["annotations"])
    sessions = wait_sessions(lab, peer="r", state="Established")
    archive = lab.dir / "bgp-report.tar"
    plugin(lab, "bug-report", str(archive), "--timeout", "3")
    assert b'"password":"REDACTED"' in archive.read_bytes() and PASSWORD.encode() not in archive.read_bytes()
    assert json.loads(plugin(lab, "bgp", "-o", "json", "--from", str(archive)))["sessions"] == sessions


def collect_garbage(lab: Lab, node: str) -> None:
    """Deletes what the speaker's old Pod owned, as the garbage collector would."""
    base = f"{METALLB}/namespaces/{lab.namespace}"
    lab.api.delete(f"{base}/servicebgpstatuses?labelSelector=metallb.io/node%3D{node}")
    lab.api.delete(f"{base}/configurationstates?labelSelector=metallb.io/node-name%3D{node}")


def test_rollout_writes_no_service(lab: Lab, local_ip: str) -> None:
    def versions() -> list[tuple[str, Any]]:
        return [(s["metadata"]["resourceVersion"], s["status"]) for s in lab.api.items(SERVICES)]
    before = versions()
    for node, speaker in lab.speakers.items():
        speaker.begin_replacement()
        collect_garbage(lab, node)
        time.sleep(3)  # longer than the controller waits before it diagnoses a Service
        speaker.start()
        lab.wait_for(f"{speaker.name} is ready", lambda s=speaker: lab.program_ready(s), 60)
    wait_sessions(lab, state="Established")
    assert versions() == before
    assert lab.controller
    lab.controller.restart()
    lab.service("later", lab.web)
    wait_condition(lab, "Announced", name="later", timeout=60)
    assert all(version in versions() for version in before)


def test_report_of_a_dead_node_does_not_count(lab: Lab, local_ip: str) -> None:
    lab.nodes[0].power_off()
    try:
        wait_condition(lab, "NoSpeaker", "node1", "local")
        wait_why(lab, "is announced by BGP from node2, node3")
        assert [s["state"] for s in json.loads(plugin(lab, "bgp", "-o", "json"))["sessions"]] == ["Unknown", "Established", "Established"]
    finally:
        lab.nodes[0].power_on()
    wait_condition(lab, "Announced", name="local", timeout=60)
