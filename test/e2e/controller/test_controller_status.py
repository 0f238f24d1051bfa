# SPDX-License-Identifier: Apache-2.0
"""Tests which IPs the controller does not allocate, and what it reports in conditions, printer columns and metrics."""

import base64
import ipaddress
import socket
import subprocess
import time
from collections.abc import Iterator
from typing import Any

import pytest

from test.lab.api import METALLB, STRATEGIC, ApiError
from test.lab.lab import NAMESPACE, Lab, tool
from test.lab.process import NotYet

VARIANT = "asan"
LAB = {"nodes": 2}
METALLB_NS = f"{METALLB}/namespaces/{NAMESPACE}"
IPS, POOL, KEY = "metallb.io/loadBalancerIPs", "metallb.io/address-pool", "metallb.io/allow-shared-ip"


def service_path(name: str) -> str:
    return f"/api/v1/namespaces/default/services/{name}"


def condition_at(lab: Lab, path: str, kind: str) -> dict[str, Any]:
    found = [c for c in lab.api.get(path).get("status", {}).get("conditions", []) if c["type"] == kind]
    return found[0] if found else {}


def wait_service_condition(lab: Lab, name: str, expected: str, status: str = "False") -> str:
    """Waits until the Service's IPAllocated condition has this status and contains `expected`. Returns the message."""
    def matches() -> str | NotYet:
        c = condition_at(lab, service_path(name), "metallb.io/IPAllocated")
        return c["message"] if c.get("status") == status and expected in c["message"] else NotYet(c)
    return lab.wait_for(f"the condition of {name} contains {expected}", matches)


def wait_pool_condition(lab: Lab, name: str, kind: str, reason: str) -> dict[str, Any]:
    def matches() -> dict[str, Any] | NotYet:
        c = condition_at(lab, f"{METALLB_NS}/ipaddresspools/{name}", f"metallb.io/{kind}")
        return c if c.get("reason") == reason else NotYet(c)
    return lab.wait_for(f"pool {name} is {reason}", matches)


def wait_l2adv_condition(lab: Lab, name: str, reason: str) -> dict[str, Any]:
    def matches() -> dict[str, Any] | NotYet:
        c = condition_at(lab, f"{METALLB_NS}/l2advertisements/{name}", "metallb.io/Effective")
        return c if c.get("reason") == reason else NotYet(c)
    return lab.wait_for(f"advertisement {name} is {reason}", matches)


def wait_config_state(lab: Lab, result: str, expected: str) -> None:
    """Waits until the controller's ConfigurationState has this result and its error summary contains `expected`."""
    def matches() -> bool | NotYet:
        status = (lab.api.find(f"{METALLB_NS}/configurationstates/controller") or {}).get("status", {})
        return status.get("result") == result and expected in status.get("errorSummary", "") or NotYet(status)
    lab.wait_for(f"the ConfigurationState is {result}", matches)


def wait_counters(lab: Lab, name: str, **want: int) -> None:
    def matches() -> bool | NotYet:
        status = lab.pool_status(name)
        return all(status.get(k) == v for k, v in want.items()) or NotYet(status)
    lab.wait_for(f"the counters of {name}", matches)


def restart_controller(lab: Lab, *args: str) -> None:
    assert lab.controller
    lab.controller.restart(args=list(args))
    lab.wait_for("the controller is ready", lambda: lab.program_ready(lab.controller), 30)


def test_configuration_without_pools_is_valid(lab: Lab) -> None:
    wait_config_state(lab, "Valid", "")
    lab.api.delete(f"{METALLB_NS}/configurationstates/controller")
    restart_controller(lab)
    wait_config_state(lab, "Valid", "")
    assert "errorSummary" not in lab.api.get(f"{METALLB_NS}/configurationstates/controller")["status"]


# ---- IPs that are never allocated ----

def test_node_ips_are_allocated_only_on_request(lab: Lab) -> None:
    one, two = (ipaddress.ip_address(n.ip) for n in lab.nodes)
    lab.pool("lan", f"{one - 1}-{two + 1}", f"{lab.nodes[0].ip6}/128", "2001:db8::1/128")
    lab.advertisement("all")
    for name in ("a", "b"):
        lab.service(name)
    assert {lab.wait_address(n) for n in ("a", "b")} == {str(one - 1), str(two + 1)}
    lab.service("waits")
    wait_service_condition(lab, "waits", "the rest is reserved")
    wait_counters(lab, "lan", assignedIPv4=2, availableIPv4=0, withheldIPv4=2, withheldIPv6=1, availableIPv6=1)
    wide = lab.kubectl("get", "ipaddresspools", "-n", NAMESPACE, "-o", "wide").split("\n")
    assert "RESERVED" in wide[0] and wide[1].split()[-2:] == ["2", "1"], wide

    addresses = lab.api.get(lab.nodes[1].path())["status"]["addresses"]
    kept = [a for a in addresses if a["address"] != lab.nodes[1].ip]
    lab.api.patch(lab.nodes[1].path() + "/status", {"status": {"addresses": kept}})
    try:
        assert lab.wait_address("waits") == str(two), "an IP that a node gave up goes to a pending Service"
        wait_counters(lab, "lan", assignedIPv4=3, withheldIPv4=1)
    finally:
        lab.api.patch(lab.nodes[1].path() + "/status", {"status": {"addresses": addresses}})
    wait_counters(lab, "lan", assignedIPv4=3, withheldIPv4=1)
    assert lab.addresses("waits") == [str(two)], "an allocated IP is kept"
    lab.service("asks", annotations={IPS: str(one)})
    assert lab.wait_address("asks") == str(one)


def test_reserved_addresses(lab: Lab, block: str) -> None:
    first = ipaddress.ip_address(block.split("-")[0])
    lab.pool("pool", block)
    wait_counters(lab, "pool", availableIPv4=16, withheldIPv4=0)
    where = f"{METALLB_NS}/ipaddresspools/pool"
    annotation = {"metallb.io/reserved-addresses": f"{first}, {first + 2}-{first + 14}"}
    lab.api.patch(where, {"metadata": {"annotations": annotation}})
    wait_counters(lab, "pool", availableIPv4=2, withheldIPv4=14)
    for name in ("a", "b"):
        lab.service(name)
    assert {lab.wait_address(n) for n in ("a", "b")} == {str(first + 1), str(first + 15)}
    lab.service("asks", annotations={IPS: str(first)})
    wait_service_condition(lab, "asks", f'{first} is reserved in pool "pool"')
    lab.api.patch(where, {"metadata": {"annotations": {"metallb.io/reserved-addresses": "printer"}}})
    wait_pool_condition(lab, "pool", "Valid", "InvalidSpec")
    assert lab.addresses("a"), "an allocated IP is kept"
    lab.api.patch(where, {"metadata": {"annotations": {"metallb.io/reserved-addresses": None}}})
    assert lab.wait_address("asks") == str(first)
    wait_counters(lab, "pool", assignedIPv4=3, availableIPv4=13, withheldIPv4=0)


def test_reuse_delay(lab: Lab, block: str) -> None:
    restart_controller(lab, "--reuse-delay=6s")
    first = block.split("-")[0]
    lab.pool("pool", f"{first}/32")
    lab.service("a")
    assert lab.wait_address("a") == first
    lab.delete_service("a")
    lab.service("b")
    wait_service_condition(lab, "b", "the rest is reserved")
    wait_counters(lab, "pool", assignedIPv4=0, availableIPv4=0, withheldIPv4=1)
    assert lab.wait_address("b") == first, "the IP is allocated after the reuse delay"
    wait_counters(lab, "pool", assignedIPv4=1, withheldIPv4=0)
    restart_controller(lab)


# ---- pools and advertisements ----

def test_invalid_pool_edit_keeps_existing_ips_announced(lab: Lab, block: str) -> None:
    """The pool's condition names the error. Existing Services keep their IPs, even after both programs restart. New Services get no IP from
    the pool until the error is fixed."""
    lab.pool("pool", block)
    wait_counters(lab, "pool", availableIPv4=16)  # otherwise the Service could get an IP from the previous test's pool
    lab.advertisement("all")
    lab.service("web", lab.web)
    ip = lab.wait_address("web")
    lab.client.wait_owner(ip, tails=lab.tails)
    where = f"{METALLB_NS}/ipaddresspools/pool"
    backwards = "-".join(reversed(block.split("-")))
    lab.api.patch(where, {"spec": {"addresses": [backwards]}})
    assert backwards.split("-")[0] in wait_pool_condition(lab, "pool", "Valid", "InvalidSpec")["message"]
    wait_config_state(lab, "Invalid", 'pool "pool"')
    lab.service("new")
    wait_service_condition(lab, "new", "has an invalid configuration")
    lab.wait_for("the event gives the fix", lambda: any("configuration. Correct the error" in e["message"] for e in lab.events("new")))
    for p in lab.programs():
        p.restart()
    for p in lab.programs():
        lab.wait_for(f"{p.name} is ready", lambda p=p: lab.program_ready(p), 30)
    lab.client.wait_owner(ip, tails=lab.tails)
    lab.wait_for("TCP reaches a pod", lambda: lab.client.tcp(ip))
    assert lab.addresses("web") == [ip] and not lab.addresses("new")
    uid = lab.api.get(where)["metadata"]["uid"]
    events = lab.wait_for("an event on the pool", lambda: lab.api.items(
        f"/api/v1/namespaces/{NAMESPACE}/events", fields=f"involvedObject.uid={uid},reason=InvalidSpec"))
    assert len(events) == 1
    lab.api.patch(where, {"spec": {"addresses": [block]}})
    lab.wait_address("new")
    wait_pool_condition(lab, "pool", "Valid", "Valid")
    assert lab.addresses("web") == [ip]
    wait_config_state(lab, "Valid", "")


def test_describe_service_ends_with_the_cause_after_the_advertisement_is_deleted(lab: Lab, block: str) -> None:
    lab.pool("pool", block)
    lab.advertisement("all")
    lab.service("web", [lab.pod("web")])
    lab.wait_address("web")
    lab.wait_for("the speaker's event", lambda: any(e["reason"] == "nodeAssigned" for e in lab.events("web")))
    lab.api.delete(f"{METALLB_NS}/l2advertisements/all")
    event, = lab.wait_for("the warning", lambda: [e for e in lab.events("web") if e["type"] == "Warning"], 30)
    assert event["reason"] == "NotAnnounced" and "L2Advertisement" in event["message"]
    assert event["message"] in lab.kubectl("describe", "service", "web").strip().splitlines()[-1]


def test_l2advertisement_conditions_explain_why_it_has_no_effect(lab: Lab, block: str) -> None:
    lab.pool("pool", block)
    c = wait_pool_condition(lab, "pool", "Advertised", "NotAdvertised")
    assert c["status"] == "False" and "L2Advertisement" in c["message"]
    lab.advertisement("ad", ipAddressPools=["pool"], nodeSelectors=[{"matchLabels": {"rack": "7"}}])
    assert "no node" in wait_l2adv_condition(lab, "ad", "NoNodes")["message"]
    lab.wait_for("the pool's condition names the L2Advertisement", lambda: 'selecting no node: "ad"' in wait_pool_condition(
        lab, "pool", "Advertised", "NotAdvertised")["message"])
    lab.api.patch(lab.nodes[1].path(), {"metadata": {"labels": {"rack": "7"}}})
    assert wait_l2adv_condition(lab, "ad", "Effective")["status"] == "True"
    assert '"ad"' in wait_pool_condition(lab, "pool", "Advertised", "Advertised")["message"]
    lab.api.patch(lab.nodes[1].path(), {"metadata": {"labels": {"rack": None}}})
    wait_l2adv_condition(lab, "ad", "NoNodes")
    lab.api.patch(f"{METALLB_NS}/l2advertisements/ad", {"spec": {"nodeSelectors": None, "ipAddressPools": ["pool", "nine"]}})
    assert '"nine"' in wait_l2adv_condition(lab, "ad", "UnknownPools")["message"]
    wait_pool_condition(lab, "pool", "Advertised", "Advertised")
    row = lab.kubectl("get", "l2advertisements", "-n", NAMESPACE, "--no-headers").split()
    assert row[-1] == "False", row
    since = lab.audit.mark()
    lab.pool("nine", "10.9.0.0/24")
    wait_l2adv_condition(lab, "ad", "Effective")
    wait_pool_condition(lab, "nine", "Advertised", "Advertised")
    lab.api.patch(f"{METALLB_NS}/l2advertisements/ad", {"spec": {"interfaces": ["eth7"]}})
    assert 'interface named "eth7"' in wait_l2adv_condition(lab, "ad", "UnknownInterfaces")["message"]
    wait_pool_condition(lab, "pool", "Advertised", "NotAdvertised")
    lab.api.patch(f"{METALLB_NS}/l2advertisements/ad", {"spec": {"interfaces": None, "serviceSelectors": [{"matchLabels": {"a": "b"}}]}})
    assert wait_l2adv_condition(lab, "ad", "Waiting")["status"] == "True"
    writers = {e.user for e in lab.audit.writes(since, resource=lambda r: r in (
        "ipaddresspools/status", "l2advertisements/status"))}
    assert writers == {"controller"}


# ---- Services ----

def test_service_condition_explains_a_failed_allocation(lab: Lab, block: str) -> None:
    first = ipaddress.ip_address(block.split("-")[0])
    lab.pool("one", f"{first}/32")
    lab.pool("manual", f"{first + 1}/32", autoAssign=False)
    lab.pool("six", "fd00:77::/120")
    lab.pool("team", f"{first + 2}/32", serviceAllocation={"namespaces": ["team"]})
    lab.service("a", annotations={KEY: "k"})
    assert lab.wait_address("a") == str(first)
    wait_service_condition(lab, "a", 'from pool "one"', "True")
    lab.service("b")
    message = wait_service_condition(lab, "b", "no available IPs")
    for expected in ('pool "one" has no free IPv4 address', 'pool "manual" assigns addresses only on request (autoAssign is false)',
                     'pool "six" has no IPv4 range', 'pool "team" does not allow the namespace'):
        assert expected in message
    lab.service("c", annotations={IPS: str(first)})
    wait_service_condition(lab, "c", "is used by Service default/a")
    lab.service("d", annotations={IPS: str(first), KEY: "other"})
    wait_service_condition(lab, "d", "is used by Service default/a with another sharing key")
    lab.service("e", annotations={IPS: str(first), KEY: "k"})
    wait_service_condition(lab, "e", "has port TCP 80 in use by Service default/a")
    lab.service("f", annotations={IPS: str(first - 1)})
    wait_service_condition(lab, "f", 'the nearest is pool "one"')
    lab.service("g", annotations={IPS: str(first), KEY: "k"}, port=81, externalTrafficPolicy="Local", selector={"app": "g"})
    wait_service_condition(lab, "g", "with another traffic policy or selector")
    # A freed IP goes to the oldest pending Service that requests it. That is c, although b is older and could use it too.
    lab.delete_service("a")
    assert lab.wait_address("c") == str(first)
    wait_service_condition(lab, "d", "is used by Service default/c")
    assert not lab.addresses("b")


@pytest.mark.parametrize("hangs,expected", [(False, 'failed calling webhook "policy.example.com"'), (True, "timed out")])
def test_an_admission_webhook_that_is_down_is_reported(lab: Lab, pool: str, hangs: bool, expected: str) -> None:
    """The webhook's port refuses connections, or accepts them and never answers."""
    assert lab.controller
    hooks = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations"
    name = "hangs" if hangs else "refuses"

    def blocks_writes() -> bool:
        try:
            lab.api.patch(service_path("kubernetes") + "/status?dryRun=All", {"status": {}}, STRATEGIC)
        except ApiError as e:
            return "policy.example.com" in str(e)
        return False

    with lab.sandbox.in_netns(lab.cp.name):
        port = socket.socket()
    with port:
        port.bind(("127.0.0.1", 0))
        lab.api.create(hooks, {"metadata": {"name": "down"}, "webhooks": [{
            "name": "policy.example.com", "admissionReviewVersions": ["v1"], "sideEffects": "None",
            "clientConfig": {"url": f"https://127.0.0.1:{port.getsockname()[1]}/"},
            "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["UPDATE"], "resources": ["services/status"]}]}]})
        try:
            lab.wait_for("the API server calls the webhook", blocks_writes)
            if hangs:
                port.listen(16)
            lab.api.create(service_path("").rstrip("/"), lab.service_object(name))
            (event,) = lab.wait_for("the failure is reported", lambda: [e for e in lab.events(name) if e["reason"] == "StatusRefused"], 40)
            assert event["type"] == "Warning" and expected in event["message"], event
            (line,) = lab.controller.lines(level="warn", service=f"default/{name}")
            assert expected in line["error"], line
            assert not lab.addresses(name)
        finally:
            lab.api.delete(f"{hooks}/down")
    lab.wait_for("a retry assigns the IP", lambda: lab.addresses(name), 70)


def test_announced_condition_names_the_node_or_the_reason(lab: Lab, pool: str) -> None:
    """The condition metallb.io/Announced names the announcing node, or explains for each node why it does not announce."""
    def announced(status: str, *expected: str) -> str:
        def matches() -> str | NotYet:
            c = condition_at(lab, service_path("web"), "metallb.io/Announced")
            return c["message"] if c.get("status") == status and all(w in c["message"] for w in expected) else NotYet(c)
        return lab.wait_for(f"the condition contains {expected}", matches)

    def writes(since: int) -> int:
        return len(lab.audit.writes(since, user="controller", resource="services/status"))

    since = lab.audit.mark()
    lab.service("web", lab.web)
    owner = lab.node_of_mac(lab.client.wait_owner(lab.wait_address("web"), tails=lab.tails))
    assert announced("True", owner.name) == f'announced by node "{owner.name}"'
    assert writes(since) <= 3  # the IP, the announcing node, and possibly an earlier "not announced" reason
    lab.delete_endpoint_slices("web")
    announced("False", "the Service has no endpoint")
    lab.api.create("/apis/discovery.k8s.io/v1/namespaces/default/endpointslices", lab.endpoint_slice_object("web", lab.web))
    announced("True", "announced by")
    label = "node.kubernetes.io/exclude-from-external-load-balancers"
    for node in lab.nodes:
        lab.api.patch(node.path(), {"metadata": {"labels": {label: ""}}})
    try:
        message = announced("False", "no eligible node")
        assert f"{lab.nodes[0].name}, {lab.nodes[1].name} have the label {label}" in message
    finally:
        for node in lab.nodes:
            lab.api.patch(node.path(), {"metadata": {"labels": {label: None}}})
    announced("True", "announced by")
    lab.api.patch(service_path("web"), {"spec": {"type": "ClusterIP"}})
    lab.wait_for("the condition is removed", lambda: not condition_at(lab, service_path("web"), "metallb.io/Announced"))


def test_type_change_removes_only_metallb_conditions(lab: Lab, pool: str) -> None:
    lab.service("web")
    lab.wait_address("web")
    foreign_condition = {"type": "example.com/Mine", "status": "True", "reason": "R", "message": "m",
                         "lastTransitionTime": "2026-01-01T00:00:00Z"}
    lab.api.patch(service_path("web") + "/status", {"status": {"conditions": [foreign_condition]}}, STRATEGIC)
    lab.api.patch(service_path("web"), {"metadata": {"annotations": {POOL: "nine"}}})
    assert "keeps IP" in wait_service_condition(lab, "web", "does not exist")
    assert condition_at(lab, service_path("web"), "example.com/Mine")
    lab.api.patch(service_path("web"), {"spec": {"type": "ClusterIP"}})

    def cleared() -> bool | NotYet:
        o = lab.api.get(service_path("web"))
        types = [c["type"] for c in o["status"].get("conditions", [])]
        left = "metallb.io/ip-allocated-from-pool" in o["metadata"].get("annotations", {})
        return sorted(types) == ["example.com/Mine", "metallb.io/FormerIPs"] and not left and not o["status"]["loadBalancer"] or NotYet(o)
    lab.wait_for("only MetalLB's fields are removed", cleared)
    wait_counters(lab, pool, assignedIPv4=0)


# ---- metrics and health ----

def scrape(lab: Lab, user: str | None, *args: str, url: str = "https://127.0.0.1:9120/metrics") -> tuple[int, str]:
    token = ["-H", f"Authorization: Bearer {lab.tokens[user]}"] if user else []
    r = lab.sandbox.run(["curl", "-sk", "--max-time", "10", "-w", "\n%{http_code}", *token, *args, url], netns=lab.cp.name,
                        check=False)
    body, _, code = r.stdout.rpartition("\n")
    return int(code), body


PER_POOL = [f"metallb_allocator_{n}" for n in (
    "addresses_total", "addresses_in_use_total", "ipv4_addresses_total", "ipv6_addresses_total",
    "ipv4_addresses_in_use_total", "ipv6_addresses_in_use_total", "services_allocated_total", "addresses_withheld")]
PLAIN = ["metallb_k8s_client_updates_total", "metallb_k8s_client_update_errors_total",
         "metallb_k8s_client_config_loaded_bool", "metallb_k8s_client_config_stale_bool",
         "metallb_controller_queue_depth", "metallb_controller_leader", "process_resident_memory_bytes",
         "metallb_controller_reconcile_seconds_count", 'metallb_controller_services_pending{reason="noPool"}',
         'metallb_k8s_informer_last_contact_seconds{resource="services"}',
         'metallb_k8s_informer_retries_total{resource="services"}',
         'metallb_k8s_api_requests_total{verb="patch",resource="services",code="200"}',
         'metallb_controller_status_writes_total{resource="services",result="done"}']


def test_metrics(lab: Lab, pool: str) -> None:
    rbac = "/apis/rbac.authorization.k8s.io/v1"
    lab.api.create(f"{rbac}/clusterroles", {"metadata": {"name": "scraper"}, "rules": [
        {"nonResourceURLs": ["/metrics"], "verbs": ["get"]}]})
    lab.api.create(f"{rbac}/clusterrolebindings", {
        "metadata": {"name": "scraper"}, "roleRef": {
            "apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "scraper"},
        "subjects": [{"kind": "ServiceAccount", "name": "unprivileged", "namespace": NAMESPACE}]})
    lab.service("a", annotations={KEY: "k"})
    ip = lab.wait_address("a")
    lab.service("b", annotations={KEY: "k"}, port=81)
    assert lab.wait_address("b") == ip, "the Services should share the IP"
    lab.service("c", annotations={POOL: "nine"})
    wait_service_condition(lab, "c", "does not exist")
    assert scrape(lab, None)[0] == 401
    assert scrape(lab, "speaker")[0] == 403, "known, but not allowed"
    assert scrape(lab, "unprivileged", "--tls-max", "1.2")[0] == 0, "the default minimum is TLS 1.3"
    code, text = scrape(lab, "unprivileged")
    assert code == 200
    rows = dict(line.rsplit(" ", 1) for line in text.split("\n") if line and line[0] != "#")
    for name in PER_POOL:
        assert f'{name}{{pool="{pool}"}}' in rows, name
    assert rows[f'metallb_allocator_addresses_in_use_total{{pool="{pool}"}}'] == "1"
    assert rows[f'metallb_allocator_services_allocated_total{{pool="{pool}"}}'] == "2"
    for name in PLAIN:
        assert name in rows, (name, sorted(rows))
    assert rows["metallb_controller_leader"] == "1"
    assert rows['metallb_controller_services_pending{reason="noPool"}'] == "1"
    assert float(rows["metallb_controller_reconcile_seconds_count"]) > 0
    lint = subprocess.run([tool("promtool"), "check", "metrics"], input=text, capture_output=True, text=True)
    faults = [line for line in (lint.stdout + lint.stderr).split("\n") if line and not (
        "_total" in line and "non-counter" in line and line.split()[0] in PER_POOL)]
    assert not faults, "only MetalLB's own names may offend"


def test_plain_metrics_and_health(lab: Lab) -> None:
    assert lab.controller
    restart_controller(lab, "--metrics-plain-http", "--port=7472")
    status, body = lab.http(lab.controller.host, 7472, "/metrics")
    assert status == 200 and "metallb_k8s_client_config_loaded_bool 1" in body
    for path in ("/healthz", "/readyz", "/healthz/healthz", "/readyz/readyz"):
        assert lab.http(lab.controller.host, 17472, path) == (200, "ok"), path
    lab.apiserver.kill()
    try:
        lab.wait_for("the program is not ready", lambda: not lab.program_ready(lab.controller), 30)
        status, body = lab.http(lab.controller.host, 17472, "/readyz")
        assert status != 200 and body.strip() not in ("", "ok"), (status, body)
        assert lab.http(lab.controller.host, 17472, "/healthz")[0] == 200, "liveness must not depend on the API server"
    finally:
        lab.apiserver.start()
        lab.wait_api()
    lab.wait_for("the program is ready", lambda: lab.program_ready(lab.controller), 40)
    restart_controller(lab)


@pytest.mark.parametrize("family", ["IPv4", "IPv6"])
def test_prefer_dual_stack_with_a_single_family_pool(lab: Lab, block: str, family: str) -> None:
    """The Service gets an IP of the available family, and the condition explains the missing family."""
    lab.pool("pool", block if family == "IPv4" else "fd00:78::/120")
    lab.service("web", ipFamilyPolicy="PreferDualStack")
    assert (":" in lab.wait_address("web")) == (family == "IPv6")
    message = wait_service_condition(lab, "web", "without the second family", "True")
    assert f'has no {"IPv6" if family == "IPv4" else "IPv4"} range' in message


def test_memberlist_secret_is_created_once(lab: Lab) -> None:
    """The key is 22 base64 characters, and the Deployment owns the Secret. An existing Secret is left unchanged, whatever it holds."""
    where = f"/api/v1/namespaces/{NAMESPACE}/secrets/memberlist"
    o = lab.wait_for("the Secret is made", lambda: lab.api.find(where))
    key = base64.b64decode(o["data"]["secretkey"])
    assert len(key) == 22 and len(base64.b64decode(key + b"==")) == 16
    owner, = o["metadata"]["ownerReferences"]
    deployment = lab.api.get(f"/apis/apps/v1/namespaces/{NAMESPACE}/deployments/controller")
    assert (owner["kind"], owner["name"], owner["uid"]) == ("Deployment", "controller", deployment["metadata"]["uid"])
    lab.api.patch(where, {"data": {"secretkey": base64.b64encode(b"mine").decode()}})
    since = lab.audit.mark()
    restart_controller(lab)
    lab.wait_for("the controller has read the Secret", lambda: [e for e in lab.audit.entries(since, user="controller", resource="secrets")])
    assert base64.b64decode(lab.api.get(where)["data"]["secretkey"]) == b"mine"
    lab.api.delete(where)
    restart_controller(lab)
    again = lab.wait_for("the Secret is recreated", lambda: lab.api.find(where))
    assert again["data"]["secretkey"] != o["data"]["secretkey"]


@pytest.fixture
def upstream_crds(lab: Lab) -> Iterator[None]:
    """Installs upstream's status schemas: four counters for pools, and no fields for L2Advertisements."""
    crds = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
    before = {}
    for kind in ("ipaddresspools", "l2advertisements"):
        o = lab.api.get(f"{crds}/{kind}.metallb.io")
        properties = o["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]
        before[kind] = properties["status"]
        known = {k: v for k, v in properties["status"].get("properties", {}).items() if k[:8] in ("assigned", "availabl")}
        properties["status"] = {"type": "object", "properties": known} if known else {"type": "object"}
        lab.api.call("PUT", f"{crds}/{kind}.metallb.io", o)
    yield
    for kind, status in before.items():
        o = lab.api.get(f"{crds}/{kind}.metallb.io")
        o["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["status"] = status
        lab.api.call("PUT", f"{crds}/{kind}.metallb.io", o)


def test_controller_works_with_upstream_crds(lab: Lab, block: str, upstream_crds: None) -> None:
    """The upstream CRDs prune conditions. The controller warns once per kind, keeps the counters current, and makes no futile writes."""
    lab.pool("pool", block)
    lab.advertisement("ad")

    def pruned() -> bool | NotYet:
        o = lab.api.patch(f"{METALLB_NS}/ipaddresspools/pool/status", {"status": {
            "assignedIPv4": 0, "assignedIPv6": 0, "availableIPv4": 16, "availableIPv6": 0, "conditions": None,
            "withheldIPv4": 7}})
        return "withheldIPv4" not in o["status"] and "conditions" not in o["status"] or NotYet(o["status"])
    assert lab.controller
    lab.controller.stop()
    lab.wait_for("the upstream CRD is in effect", pruned)
    mark = lab.audit.mark()
    restart_controller(lab)
    lab.service("web")
    lab.wait_address("web")
    wait_counters(lab, "pool", assignedIPv4=1, availableIPv4=15)
    lab.wait_for("the controller detects the pruning on its first write",
                 lambda: lab.controller.lines(level="warn", resource="l2advertisements") and
                 lab.audit.writes(mark, resource="l2advertisements/status"))
    since = lab.audit.mark()
    for n in range(3):
        lab.api.patch(f"{METALLB_NS}/l2advertisements/ad", {"spec": {"interfaces": [f"eth{n}"]}})
        lab.service(f"web{n}")
        lab.wait_address(f"web{n}")
    wait_counters(lab, "pool", assignedIPv4=4, availableIPv4=12)
    assert not lab.audit.writes(since, resource="l2advertisements/status")
    warnings = [x["resource"] for x in lab.controller.lines(level="warn", resource=lambda r: r in (
        "ipaddresspools", "l2advertisements"))]
    assert sorted(warnings) == ["ipaddresspools", "l2advertisements"], warnings


def test_controller_without_speakers_is_quiet(lab: Lab, block: str) -> None:
    """With --speakers=false something else announces the IPs, so a missing speaker or L2Advertisement is no problem."""
    def plugin(*args: str) -> str:
        argv = [str(lab.build / "kubectl-metallb"), *args, "--kubeconfig", str(lab.kubeconfig)]
        r = lab.sandbox.run(argv, netns=lab.cp.name, check=False)
        assert r.returncode == 0, r.stdout + r.stderr
        return r.stdout
    assert lab.controller
    lab.pool("pool", block)
    lab.service("old", lab.web)
    lab.wait_for("the condition is False", lambda: condition_at(lab, service_path("old"), "metallb.io/Announced").get("status") == "False")
    for speaker in lab.speakers.values():
        speaker.stop()
        speaker.delete_pod()
    try:
        restart_controller(lab, "--speakers=false")
        lab.service("web", lab.web)
        ip = lab.wait_address("web")
        assert wait_pool_condition(lab, "pool", "Advertised", "SpeakersDisabled")["status"] == "True"
        time.sleep(12)  # A NotAnnounced event would take ten seconds.
        assert [e["reason"] for e in lab.events("web")] == ["IPAllocated"]
        assert [condition_at(lab, service_path(name), "metallb.io/Announced") for name in ("old", "web")] == [{}, {}]
        assert "announce" not in lab.controller.log().lower().replace("metallb.io/announced", "")
        assert "Warning" not in lab.kubectl("label", "-n", NAMESPACE, "ipaddresspool", "pool", "a=b", "--warnings-as-errors")
        assert "FAIL" not in plugin("check")
        assert plugin("status").startswith("no problems\n")
        assert plugin("why", "web").startswith(f"default/web: {ip} is assigned; the speakers are disabled")
    finally:
        for speaker in lab.speakers.values():
            speaker.create_pod()
        restart_controller(lab)
