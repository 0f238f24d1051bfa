# SPDX-License-Identifier: Apache-2.0
"""Stores many invalid objects before the controller starts. Each object must report its own error and must not affect the others."""

import copy
import time
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from test.lab.api import METALLB, ApiError
from test.lab.lab import NAMESPACE, Lab
from test.lab.process import NotYet

VARIANT = "asan"
LAB = {"nodes": 1}
PROGRAMS = REVIVE = False
METALLB_NS = f"{METALLB}/namespaces/{NAMESPACE}"
CRDS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
MAX = 9007199254740991  # the largest integer that JSON readers represent exactly
LIMITS = ("pattern", "enum", "minItems", "minimum", "maximum", "maxLength", "x-kubernetes-validations")


def condition(o: dict[str, Any], kind: str) -> dict[str, Any]:
    found = [c for c in o.get("status", {}).get("conditions", []) if c["type"] == f"metallb.io/{kind}"]
    return found[0] if found else {}


def loosened(schema: Any) -> Any:
    """Removes the constraints that older CRDs lacked."""
    if isinstance(schema, list):
        return [loosened(v) for v in schema]
    if isinstance(schema, dict):
        return {k: loosened(v) for k, v in schema.items() if k not in LIMITS}
    return schema


def replace_schema(lab: Lab, crd: str, spec: Any) -> None:
    found = lab.api.get(f"{CRDS}/{crd}.metallb.io")
    found["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"] = spec
    lab.api.call("PUT", f"{CRDS}/{crd}.metallb.io", found)


# Each row: an entry of spec.addresses, and either the (IPv4, IPv6) address counts or text from the error. Each row has its own /24.
RANGES: list[tuple[str, tuple[int, int] | str]] = [
    ("10.20.0.4/32", (1, 0)), ("10.20.1.77/24", (256, 0)), ("10.20.2.0/024", (256, 0)),
    ("10.20.3.0 - 10.20.3.7", (8, 0)), ("10.20.4.0-10.20.4.6", (7, 0)), ("10.20.5.5-10.20.5.5", (1, 0)),
    ("\t10.20.6.1-10.20.6.2\n", (2, 0)), ("fc00::1-fc00::4", (0, 4)), ("FC00:1::1/128", (0, 1)),
    ("::ffff:10.20.7.0/120", (256, 0)), ("::ffff:10.20.8.4-10.20.8.7", (4, 0)), ("2000::/3", (0, MAX)),
    ("240.0.0.0/4", (2 ** 28, 0)),
    ("10.20.9.4-fc00::1", "both be IPv4"), ("fc00::9-10.20.9.4", ""), ("10.20.9.9-10.20.9.1", ""),
    ("10.20.9.4", ""), ("", ""), (" 10.20.9.0/24", ""), ("10.20.9.0/24 ", ""), ("10.20.9.0/33", ""),
    ("10.20.9.0/255.255.255.0", ""), ("010.20.9.4/32", ""), ("10.20.9.0-7", ""), ("10.20.9.4-", ""), ("-10.20.9.4", ""),
    ("-", ""), ("a-b-c", ""), ("10.20.9.0/-1", ""), ("10.20.9.0/24,10.20.10.0/24", ""), ("fe80::1%eth0/128", ""),
    ("fe80::1%eth0-fe80::2%eth0", ""), ("é" * 300, ""), ("10.20.9.0/" + "9" * 4000, ""), ("x" * 100000, ""),
    ("0.0.0.0/0", "overlaps"), ("::/0", "overlaps"),
]
NEAR = {"matchExpressions": [{"key": "a", "operator": "Near", "values": ["b"]}]}
POOLS: dict[str, tuple[dict[str, Any], str | None]] = {  # spec, and text from the error (None: valid)
    "no-addresses": ({"addresses": []}, "empty"),
    "twice": ({"addresses": ["10.30.0.0/24", "10.30.0.0/24"]}, "overlap"),
    "mapped-twin": ({"addresses": ["10.30.1.0/24", "::ffff:10.30.1.0/120"]}, "overlap"),
    "younger": ({"addresses": ["10.20.1.128/25"]}, 'older pool "range-01"'),
    "half": ({"addresses": ["10.30.2.0/24", "nonsense"]}, "nonsense"),
    "namespaces-twice": ({"addresses": ["10.30.3.0/24"], "serviceAllocation": {"namespaces": ["a", "a"]}}, "duplicate"),
    "operator": ({"addresses": ["10.30.4.0/24"], "serviceAllocation": {"serviceSelectors": [NEAR]}}, "Near"),
    "label": ({"addresses": ["10.30.5.0/24"],
               "serviceAllocation": {"namespaceSelectors": [{"matchLabels": {"a b": "c"}}]}}, ""),
    "selector-twice": ({"addresses": ["10.30.6.0/24"], "serviceAllocation": {
        "serviceSelectors": [{"matchLabels": {"a": "b"}}, {"matchLabels": {"a": "b"}}]}}, "duplicate"),
    "in-without-values": ({"addresses": ["10.30.7.0/24"], "serviceAllocation": {
        "serviceSelectors": [{"matchExpressions": [{"key": "a", "operator": "In"}]}]}}, ""),
    "negative": ({"addresses": ["10.30.8.0/24"], "autoAssign": False, "serviceAllocation": {"priority": -5}}, None),
    "beyond": ({"addresses": ["10.30.9.0/24"], "autoAssign": False,
                "serviceAllocation": {"priority": 9223372036854775807}}, None),
    "ten-thousand": ({"addresses": [f"10.{40 + i // 4096}.{i // 16 % 256}.{i % 16 * 16}/29" for i in range(10000)],
                      "autoAssign": False}, None),
}
L2ADVS: dict[str, tuple[dict[str, Any], str]] = {  # spec, and the reason of the Effective condition
    "fine": ({"ipAddressPools": ["good"]}, "Effective"), "pool-twice": ({"ipAddressPools": ["good", "good"]}, "InvalidSpec"),
    "unknown": ({"ipAddressPools": ["good", "nine"]}, "UnknownPools"), "nothing": ({"ipAddressPools": ["nine"]}, "NoPools"),
    "no-node": ({"nodeSelectors": [{"matchLabels": {"no": "such"}}]}, "NoNodes"),
    "operator": ({"nodeSelectors": [NEAR]}, "InvalidSpec"),
    "weights": ({"preferredNodeSelectors": [{"weight": -5, "preference": {}}, {"weight": 2147483647, "preference": {}}]},
                "Effective"),
}
V6 = {"ipFamilies": ["IPv6"], "ipFamilyPolicy": "SingleStack"}
DUAL = {"ipFamilyPolicy": "RequireDualStack"}
IPS, POOL, KEY = "metallb.io/loadBalancerIPs", "metallb.io/address-pool", "metallb.io/allow-shared-ip"
OLD_IPS = "metallb.universe.tf/loadBalancerIPs"
SERVICES: dict[str, tuple[dict[str, str], dict[str, Any], str]] = {  # annotations, spec, and the IP or text from the error
    "plain": ({}, {}, "10.20.50."), "mapped": ({IPS: "::ffff:10.20.50.7"}, {}, "10.20.50.7"),
    "blanks": ({IPS: " 10.20.50.8\t"}, {}, "10.20.50.8"), "empty-texts": ({IPS: "", POOL: "", KEY: ""}, {}, "10.20.50."),
    "new-wins": ({IPS: "", OLD_IPS: "10.20.50.9"}, {}, "10.20.50."),
    "long-key": ({KEY: "k" * 200000}, {}, "10.20.50."),
    "no-ip": ({IPS: "10.20.50.300"}, {}, "not an IP address"), "name": ({IPS: "host.example"}, {}, "not an IP address"),
    "empty-entry": ({IPS: "10.20.50.1,,"}, {}, "empty entry"), "three": ({IPS: "10.20.50.1,fd00::1,10.20.50.2"}, {}, "more than two"),
    "many": ({IPS: ",".join(["10.20.50.1"] * 10000)}, {}, "more than two"),
    "zone": ({IPS: "fe80::1%eth0"}, V6, "not an IP address"), "same-family": ({IPS: "10.20.50.1,10.20.50.2"}, DUAL, "same family"),
    "other-family": ({IPS: "fd00:50::1"}, {}, "IPv6"), "half-of-two": ({IPS: "10.20.50.1"}, DUAL, "dual-stack"),
    "both-ways": ({IPS: "10.20.50.3"}, {"loadBalancerIP": "10.20.50.3"}, "both"),
    "lb-ip": ({}, {"loadBalancerIP": "10.20.50.10"}, "10.20.50.10"), "bad-lb-ip": ({}, {"loadBalancerIP": "x" * 100}, "xxx"),
    "no-such-pool": ({POOL: "nine"}, {}, "does not exist"), "pool-blank": ({POOL: " good"}, {}, "10.20.50."),
    "bad-pool": ({POOL: "half"}, {}, "invalid"), "in-bad-pool": ({IPS: "10.30.2.5"}, {}, "invalid"),
    "under-a-bad-pool": ({IPS: "10.20.51.1"}, {}, "invalid"), "nobody": ({IPS: "0.0.0.0"}, {}, "invalid"),
    "mapped-zero": ({IPS: "::ffff:0:0"}, {}, "invalid"),
    "binary": ({IPS: "\x01é\n"}, {}, "not an IP address"), "quotes": ({POOL: '"\\<nil>%s%n'}, {}, "does not exist"),
    "too-much": ({IPS: "9" * 200000}, {}, "not an IP address"),
}


@pytest.fixture(scope="module")
def stored(shared_lab: Lab) -> Iterator[Lab]:
    """Stores all objects, then starts the controller."""
    lab = shared_lab
    strict = {}
    for crd in ("ipaddresspools", "l2advertisements"):
        schema = lab.api.get(f"{CRDS}/{crd}.metallb.io")["spec"]["versions"][0]["schema"]["openAPIV3Schema"]
        strict[crd] = schema["properties"]["spec"]
        replace_schema(lab, crd, loosened(copy.deepcopy(strict[crd])))
    lab.wait_for("the loosened CRD is in effect", lambda: accepts_anything(lab))
    for i, (text, _) in enumerate(RANGES):
        lab.pool(f"range-{i:02}", text, autoAssign=False)
        if i == 1:
            time.sleep(1.1)  # creation timestamps have whole seconds, and the older of two overlapping pools wins
    for name, (spec, _) in POOLS.items():
        lab.pool(name, *spec["addresses"], **{k: v for k, v in spec.items() if k != "addresses"})
    lab.pool("good", "10.20.50.0/24", "fd00:50::/120")
    lab.api.patch(f"{METALLB_NS}/ipaddresspools/good/status", {"status": {
        "assignedIPv4": 9223372036854775807, "assignedIPv6": -1, "availableIPv4": 5, "availableIPv6": 5}})
    for name, (spec, _) in L2ADVS.items():
        lab.advertisement(name, **spec)
    for name, (annots, spec, _) in SERVICES.items():
        lab.service(name, annotations=annots, **spec)
    for crd, spec in strict.items():
        replace_schema(lab, crd, spec)
    lab.prepare_programs()
    assert lab.controller
    lab.controller.start()
    lab.wait_for("the controller is ready", lambda: lab.program_ready(lab.controller), 30)
    yield lab


def accepts_anything(lab: Lab) -> bool:
    try:
        lab.pool("probe", "nonsense")
        lab.advertisement("probe", nodeSelectors=[NEAR])
    except ApiError:
        return False
    finally:
        for kind in ("ipaddresspools", "l2advertisements"):
            if lab.api.find(f"{METALLB_NS}/{kind}/probe"):
                lab.remove(kind, "probe")
    return True


def check_pool(lab: Lab, name: str, expected: str | None, counts: tuple[int, int] | None = None) -> str:
    """Describes how the pool's status differs from the expectation, or returns ""."""
    o = lab.api.get(f"{METALLB_NS}/ipaddresspools/{name}")
    c, status = condition(o, "Valid"), o.get("status", {})
    if c.get("status") != ("True" if expected is None else "False"):
        return f"{name} {o['spec']['addresses'][:1]!r:.60}: {c}"
    if expected is not None and (not c["message"] or expected not in c["message"] or "nil" in c["message"]):
        return f"{name}: {c['message']!r}, not {expected!r}"
    if counts and (status["availableIPv4"], status["availableIPv6"]) != counts:
        return f"{name}: {status}, not {counts}"
    return ""


def wait_no_mismatch(lab: Lab, mismatches: Callable[[], list[str]]) -> None:
    lab.wait_for("all objects have the expected status", lambda: NotYet(found) if (found := "; ".join(mismatches())) else True, 40, 0.5)


def test_every_range_is_validated(stored: Lab) -> None:
    def mismatches() -> list[str]:
        rows = [check_pool(stored, f"range-{i:02}", want if isinstance(want, str) else None,
                           None if isinstance(want, str) else want) for i, (_, want) in enumerate(RANGES)]
        return [r for r in rows if r]
    wait_no_mismatch(stored, mismatches)


def test_every_pool_is_validated(stored: Lab) -> None:
    def mismatches() -> list[str]:
        return [r for r in (check_pool(stored, name, expected) for name, (_, expected) in POOLS.items()) if r]
    wait_no_mismatch(stored, mismatches)
    good = stored.pool_status("good")
    assert 0 < good["assignedIPv4"] < 20 and good["assignedIPv6"] >= 0, good


def test_every_l2advertisement_is_validated(stored: Lab) -> None:
    def mismatches() -> list[str]:
        found = {name: condition(stored.api.get(f"{METALLB_NS}/l2advertisements/{name}"), "Effective") for name in L2ADVS}
        return [f"{n}: {found[n]}" for n, (_, reason) in L2ADVS.items() if found[n].get("reason") != reason]
    wait_no_mismatch(stored, mismatches)


def test_every_service_gets_an_ip_or_a_reason(stored: Lab) -> None:
    def mismatches() -> list[str]:
        rows = []
        for name, (_, _, want) in SERVICES.items():
            o = stored.api.get(f"/api/v1/namespaces/default/services/{name}")
            c, ips = condition(o, "IPAllocated"), stored.addresses(name)
            if want.startswith("10.20.50."):
                ok = c.get("status") == "True" and ips and ips[0].startswith(want)
            else:
                ok = c.get("status") == "False" and not ips and want in c["message"]
            if not ok or len(c["message"]) > 1024 or "nil>" in c["message"] and name != "quotes":
                rows.append(f"{name}: {ips} {c}")
        return rows
    wait_no_mismatch(stored, mismatches)
    for name, (_, _, want) in SERVICES.items():
        if not want.startswith("10.20.50."):
            events = stored.wait_for(f"an event on {name}", lambda name=name: [
                e for e in stored.events(name) if e["type"] == "Warning" and e["reason"] != "ServiceTooLarge"], 40)
            assert len(events) == 1 and events[0].get("count", 1) == 1, [
                (e["reason"], e["message"], e.get("count"), e["firstTimestamp"], e["lastTimestamp"]) for e in events]


def test_writes_and_warnings_are_not_repeated(stored: Lab) -> None:
    """The controller stops writing once it has processed everything, and logs each warning once."""
    assert stored.controller
    last = [stored.audit.mark(), time.monotonic()]

    def quiet() -> bool | NotYet:
        found = [e for e in stored.audit.writes(last[0], user="controller") if e.resource != "leases"]
        if found:
            last[0], last[1] = stored.audit.mark(), time.monotonic()
            return NotYet(found[-1])
        return time.monotonic() - last[1] > 6 or NotYet("waiting")
    stored.wait_for("six seconds without a write", quiet, 60, 0.5)
    warnings = [(x["msg"], str(x.get("service", x.get("pool", x.get("advertisement"))))) for x in
                stored.controller.lines(level=lambda v: v in ("warn", "error"))]
    assert len(warnings) == len(set(warnings)), [x for x in warnings if warnings.count(x) > 1]
    stored.service("late")
    assert stored.wait_address("late").startswith("10.20.50.")
