# SPDX-License-Identifier: Apache-2.0
"""Audits the chart's RBAC roles. The programs exercise every feature once while the API server logs each request. Every request must be
permitted, and every permission must be needed by some request.

The programs run under the chart's seccomp profiles, changed so that a forbidden system call kills the process. The controller's listening
and outgoing ports must match the network policies."""

import itertools
import platform
import re
import subprocess
import time
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

import pytest

from test.chart.chart import render
from test.chart.test_seccomp import profile_of
from test.lab import bgp
from test.lab.api import METALLB
from test.lab.audit import Entry
from test.lab.lab import NAMESPACE, Lab
from test.lab.process import NotYet
from test.lab.routers import Router, new_router

LAB = {"nodes": 2, "webhooks": True, "api_args": ["--enable-aggregator-routing=true"]}
PROGRAMS = REVIVE = False
RBAC = "/apis/rbac.authorization.k8s.io/v1"
ACCOUNTS = ("controller", "speaker")
WANTED = "metallb.io/loadBalancerIPs"
SECRETS = f"/api/v1/namespaces/{NAMESPACE}/secrets"
PASSWORD_SECRET = "router-password"


@dataclass(frozen=True)
class Permission:
    """One verb on one resource, optionally limited to one name, either cluster-wide or in the install namespace."""

    account: str
    group: str
    resource: str
    verb: str
    name: str
    cluster_wide: bool

    def grants(self, e: Entry) -> bool:
        """Mirrors the API server's authorization, which takes the name of a list or watch from the field selector."""
        return (self.account, self.group, self.resource, self.verb) == (e.user, e.group, e.resource, e.verb) and (
            self.cluster_wide or e.namespace == NAMESPACE) and self.name in ("", e.name)


def granted_permissions(lab: Lab) -> set[Permission]:
    found = set()
    for scope in ("Cluster", ""):
        where = RBAC if scope else f"{RBAC}/namespaces/{NAMESPACE}"
        kind = f"{scope}role".lower()
        for binding in lab.api.items(f"{where}/{kind}bindings"):
            accounts = [s["name"] for s in binding.get("subjects", [])
                        if s["kind"] == "ServiceAccount" and s["name"] in ACCOUNTS]
            if not accounts:
                continue
            for rule in lab.api.get(f"{where}/{kind}s/{binding['roleRef']['name']}")["rules"]:
                for a, g, r, v, n in itertools.product(accounts, rule["apiGroups"], rule["resources"], rule["verbs"],
                                                       rule.get("resourceNames") or [""]):
                    found.add(Permission(a, g, r, v, n, bool(scope)))
    return found


def requests(lab: Lab) -> list[Entry]:
    return [e for e in lab.audit.entries(user=lambda u: u in ACCOUNTS) if not e.resource.startswith("/")]


def confine(lab: Lab, component: str) -> list[str]:
    """Returns a launcher command (test/lab/confine.c) that applies the chart's seccomp profile."""
    profile = profile_of(component)
    assert "SCMP_ARCH_X86_64" in profile["architectures"]
    header = {"x86_64": "unistd_64.h", "aarch64": "../asm-generic/unistd.h"}[platform.machine()]
    out = subprocess.run(["gcc", "-E", "-dM", "-include", f"asm/{header}", "-x", "c", "/dev/null"], capture_output=True, text=True,
                         check=True).stdout
    numbers = dict(re.findall(r"#define __NR_(\w+) (\d+)", out))

    def condition(rule: dict[str, Any]) -> str:
        if "errnoRet" in rule:
            return f"!{rule['errnoRet']}"
        return "".join({"SCMP_CMP_EQ": "=", "SCMP_CMP_MASKED_EQ": "&"}[a["op"]] + str(a["value"]) for a in rule.get("args", []))
    return [str(lab.build / "lab/confine"), ",".join(
        numbers[call] + condition(rule) for rule in profile["syscalls"] for call in rule["names"] if call in numbers)]


def controller_ports(lab: Lab) -> tuple[set[int], set[int]]:
    """Returns the ports that the controller listens on, and the remote ports that it is connected to."""
    listening = lab.sandbox.run(["ss", "-Hltnp"], netns=lab.cp.name).stdout.splitlines()
    connected = lab.sandbox.run(["ss", "-Htnp", "state", "established"], netns=lab.cp.name).stdout.splitlines()
    listen_ports = {int(line.split()[3].rsplit(":", 1)[1]) for line in listening if '"controller"' in line}
    dialled = [line.split() for line in connected if '"controller"' in line]
    return listen_ports, {int(w[3].rsplit(":", 1)[1]) for w in dialled if int(w[2].rsplit(":", 1)[1]) not in listen_ports}


def scrape(lab: Lab, node: Any) -> str:
    return lab.sandbox.run(["curl", "-sSk", "-o", "/dev/null", "-w", "%{http_code}", "-H",
                            f"Authorization: Bearer {lab.tokens['admin']}", "https://127.0.0.1:9120/metrics"],
                           netns=node.name).stdout


def configure_bgp(lab: Lab) -> Router:
    """Starts a router, and creates one object of each BGP kind. The sessions use TCP MD5 and BFD."""
    advertisement = {"apiVersion": "metallb.io/v1beta1", "kind": "BGPAdvertisement", "metadata": {"name": "all"},
                     "spec": {"communities": ["alias"]}}
    lab.wait_for("the webhooks answer", lambda: lab.api.exchange(
        "POST", bgp.path(lab, "BGPAdvertisement"), advertisement)[0] == 201, 30, 0.5)
    router = new_router(lab, "bird")
    router.configure(password="secret", bfd=True)
    bgp.create(lab, "Community", "names", communities=[{"name": "alias", "value": "64500:1"}])
    bgp.create(lab, "BFDProfile", "default")
    bgp.secret(lab, PASSWORD_SECRET, "secret")
    bgp.peer(lab, router, passwordSecret={"name": PASSWORD_SECRET}, bfdProfile="default")
    router.wait_bfd()
    return router


def exercise_all_features(lab: Lab) -> None:
    """Exercises everything once: first start, two controllers, webhooks, pools, Services, BGP objects, a scrape, a leader change, repeated
    events and shutdown."""
    lab.api.create(f"/apis/discovery.k8s.io/v1/namespaces/{NAMESPACE}/endpointslices", {
        "addressType": "IPv4", "ports": [{"name": "", "port": 9443, "protocol": "TCP"}],
        "metadata": {"name": "webhook", "labels": {"kubernetes.io/service-name": "metallb-webhook-service"}},
        "endpoints": [{"addresses": [lab.cp.ip], "conditions": {"ready": True}}]})
    lab.prepare_programs()
    for p in lab.programs():
        p.launcher = confine(lab, p.binary.name)
    lab.start_programs()
    lab.ports = controller_ports(lab)  # type: ignore[attr-defined]
    router = configure_bgp(lab)
    lab.pool("pool", "10.4.15.0/30")
    lab.advertisement("all")
    lab.advertisement("vain", ipAddressPools=["nowhere"])
    for name in ("a", "b"):
        lab.service(name, lab.web)
        lab.client.wait_owner(lab.wait_address(name), tails=lab.tails)
        router.wait_paths(lab.wait_address(name))
    statuses = f"{METALLB}/servicel2statuses"
    lab.wait_for("both have a status", lambda: len(lab.api.items(statuses)) == 2 or NotYet(lab.api.items(statuses)))
    for host in (lab.cp, lab.nodes[0]):
        assert scrape(lab, host) == "200"
    # A repeated event has its count patched a minute later.
    lab.service("full", lab.web, annotations={WANTED: "10.9.9.9"})
    for other in ("10.9.9.8", "10.9.9.9", "10.9.9.8"):
        lab.wait_for("the first event", lambda: len(lab.events("full")) >= 1)
        lab.api.patch("/api/v1/namespaces/default/services/full", {"metadata": {"annotations": {WANTED: other}}})
        lab.wait_for("both events", lambda: len(lab.events("full")) == 2)
    lab.service("idle", [])
    lab.wait_for("the controller watches EndpointSlices to explain the unannounced Service", lambda: any(
        (e.user, e.verb, e.resource) == ("controller", "watch", "endpointslices") for e in requests(lab)), 90, 0.5)
    # Delete a Service, make a speaker adopt an ownerless status, and replace a speaker Pod.
    lab.delete_service("b")
    lab.wait_for("the deleted Service's status is removed", lambda: len(lab.api.items(statuses)) == 1)
    (status,) = lab.api.items(statuses)
    lab.api.patch(f"{METALLB}/namespaces/{NAMESPACE}/servicel2statuses/{status['metadata']['name']}",
                  {"metadata": {"ownerReferences": None}})
    lab.wait_for("the status has an owner reference", lambda: lab.api.items(statuses)[0]["metadata"].get("ownerReferences"))
    speaker = lab.speakers[lab.api.items(statuses)[0]["status"]["node"]]
    speaker.replace_pod(0)
    for p in lab.speakers.values():
        lab.wait_for(f"{p.name} is ready", lambda p=p: lab.program_ready(p), 30)
    # Regenerate the webhook keys, and let a second controller take over.
    lab.api.patch(f"{SECRETS}/metallb-webhook-cert", {"data": None})
    lab.wait_for("the Secret is filled", lambda: lab.api.get(f"{SECRETS}/metallb-webhook-cert").get("data"))
    second = lab.second_controller()
    second.launcher = confine(lab, "controller")
    second.start(args=["--health-probe-port=17473", "--port=9121"])
    lab.wait_for("the second is ready", lambda: lab.program_ready(second, port=17473), 30)
    assert lab.controller
    lab.controller.stop()
    lease = f"/apis/coordination.k8s.io/v1/namespaces/{NAMESPACE}/leases/metallb-controller"
    lab.wait_for("the second leads", lambda: lab.api.get(lease)["spec"]["holderIdentity"] == second.pod_name)
    lab.service("c", lab.web)
    lab.wait_address("c")
    lab.wait_for("an event is counted", lambda: any(
        (e.user, e.verb, e.resource) == ("controller", "patch", "events") for e in requests(lab)), 120, 0.5)
    # The periodic checks first run five seconds after the controller becomes leader.
    lab.wait_for("the periodic checks have run", lambda: {"communities", "configmaps"} <= {
        e.resource for e in requests(lab) if (e.user, e.verb) == ("controller", "watch")}, 90, 0.5)
    for p in (second, *lab.speakers.values()):
        p.stop()


@pytest.fixture(scope="module")
def audited(shared_lab: Lab) -> Iterator[tuple[set[Permission], list[Entry]]]:
    permissions = granted_permissions(shared_lab)
    exercise_all_features(shared_lab)
    # A watch appears in the audit log only after it ends.
    deadline = time.monotonic() + 20
    while time.monotonic() < deadline and not {("controller", "ipaddresspools"), ("speaker", "services")} <= {
            (e.user, e.resource) for e in requests(shared_lab) if e.verb == "watch"}:
        time.sleep(0.2)
    yield permissions, requests(shared_lab)


def test_no_request_is_forbidden(audited: tuple[set[Permission], list[Entry]]) -> None:
    permissions, api_requests = audited
    assert not [e for e in api_requests if e.code == 403]
    assert not [e for e in api_requests if not any(r.grants(e) for r in permissions)], "Permission.grants() must agree with the API server"


def test_every_permission_is_needed(audited: tuple[set[Permission], list[Entry]]) -> None:
    permissions, api_requests = audited
    # Speakers patch event counts with the same code as the controller, but rarely repeat an event within ten minutes.
    event_patch = Permission("speaker", "", "events", "patch", "", True)
    # The upstream controller uses `update`, and runs under this role during an upgrade until the new controller is ready.
    upstream_update = Permission("controller", "", "services/status", "update", "", True)
    unused = [permission for permission in permissions - {event_patch, upstream_update}
              if not any(permission.grants(e) and not any(r.grants(e) for r in permissions if r != permission) for e in api_requests)]
    assert not unused, "\n".join(sorted(map(str, unused)))


def test_audit_would_detect_an_unused_permission(audited: tuple[set[Permission], list[Entry]]) -> None:
    permissions, api_requests = audited
    more = Permission("speaker", "", "secrets", "get", "", False)
    assert more not in permissions and not any(more.grants(e) for e in api_requests)


def test_secrets_are_read_only_by_name(audited: tuple[set[Permission], list[Entry]]) -> None:
    """The speaker gets the memberlist key as a mounted file, and reads only what a BGPPeer names. The controller may read two Secrets."""
    permissions, api_requests = audited
    assert {e.name for e in api_requests if (e.user, e.resource) == ("speaker", "secrets")} == {PASSWORD_SECRET}
    secrets = {(r.verb, r.name) for r in permissions if (r.account, r.resource) == ("controller", "secrets")}
    assert all(name or verb == "create" for verb, name in secrets), secrets


def test_seccomp_profile_kills_on_a_forbidden_syscall(shared_lab: Lab) -> None:
    for component in ("controller", "speaker"):
        launcher = confine(shared_lab, component)
        assert shared_lab.sandbox.run([*launcher, "/bin/true"], check=False).returncode == 0
        killed = shared_lab.sandbox.run([*launcher, "/usr/bin/unshare", "-n", "/bin/true"], check=False).returncode
        assert killed in (-31, 159), "SIGSYS"


def test_network_policies_match_the_ports_in_use(audited: tuple[set[Permission], list[Entry]], shared_lab: Lab) -> None:
    """Ingress allows exactly the controller's listening ports, and egress exactly the API server's port."""
    found = render({"networkpolicies": {"enabled": True, "defaultDeny": True}})
    spec = found.get("NetworkPolicy", "controller")["spec"]
    assert spec["podSelector"]["matchLabels"].items() <= found.get("Deployment")["spec"]["template"]["metadata"]["labels"].items()
    named = {p["name"]: p["containerPort"] for p in found.container("Deployment")["ports"]}

    def ports(direction: str) -> set[int]:
        return {named.get(p["port"], p["port"]) for rule in spec[direction] for p in rule["ports"]}

    listens, dials = shared_lab.ports  # type: ignore[attr-defined]
    assert (ports("ingress"), ports("egress")) == (listens, dials) == ({9120, 9443, 17472}, {6443})
    assert all(p["protocol"] == "TCP" for d in ("ingress", "egress") for rule in spec[d] for p in rule["ports"])
    default = found.get("NetworkPolicy", "default-deny")["spec"]
    assert default == {"podSelector": {}, "policyTypes": ["Ingress", "Egress"]}
    assert found.get("DaemonSet")["spec"]["template"]["spec"]["hostNetwork"], "where no policy reaches"
