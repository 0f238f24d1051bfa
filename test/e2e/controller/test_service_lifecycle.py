# SPDX-License-Identifier: Apache-2.0
"""Tests the main path end to end: a Service gets an IP, one node announces the IP, clients connect, and the Service is deleted."""

import ipaddress
import json

import pytest

from test.lab.election import winner
from test.lab.lab import NAMESPACE, Lab

pytestmark = pytest.mark.gate


def owner(lab: Lab, ip: str) -> str:
    return lab.node_of_mac(lab.client.wait_owner(ip, tails=lab.tails)).name


def test_service_is_allocated_announced_and_released(lab: Lab, block: str) -> None:
    lab.service("web", lab.web)
    lab.wait_for("the controller has seen the Service", lambda: lab.kubectl("get", "service", "web"))
    assert "<pending>" in lab.kubectl("get", "service", "web")
    lab.pool("pool", block)
    ip = lab.wait_address("web")
    assert ip == block.split("-")[0], "the lowest free address comes first"
    assert not lab.client.who_has(ip), "no node may reply without an L2Advertisement"

    lab.advertisement("all")
    name = owner(lab, ip)
    assert name == winner([n.name for n in lab.nodes], ip)
    lab.wait_for("TCP reaches a pod", lambda: lab.client.tcp(ip))
    assert (lab.client.curl(ip) or "").startswith("web")
    lab.wait_for("UDP reaches a pod", lambda: (lab.client.udp(ip, 80) or b"").endswith(b"hello"))
    lab.wait_for("the owner logs the announcement", lambda: lab.speakers[name].lines(
        msg=lambda m: "announcing" in m, ips=lambda ips: ip in ips))
    others = [s for n, s in lab.speakers.items() if n != name]
    assert not any(s.lines(msg="service has IP, announcing", ips=lambda ips: ip in ips) for s in others)

    lab.delete_service("web")
    lab.client.wait_silence(ip, tails=lab.tails)
    lab.wait_for("the IP is released", lambda: lab.pool_status("pool").get("assignedIPv4") == 0)


def test_allocation_shows_in_annotation_event_and_pool_status(lab: Lab, pool: str) -> None:
    """Checks the annotation, the event, the status and the columns of `kubectl get`."""
    lab.service("web", lab.web)
    ip = lab.wait_address("web")
    service = lab.api.get("/api/v1/namespaces/default/services/web")
    assert service["metadata"]["annotations"]["metallb.io/ip-allocated-from-pool"] == pool
    assert service["status"]["loadBalancer"]["ingress"][0]["ip"] == ip
    events = lab.wait_for("an event on the Service", lambda: [
        e for e in lab.events("web") if e["reason"] == "IPAllocated"])
    assert len(events) == 1 and ip in events[0]["message"] and events[0]["type"] == "Normal"
    assert events[0]["source"]["component"] == "metallb-controller"
    lab.wait_for("the pool's counters", lambda: lab.pool_status(pool).get("assignedIPv4") == 1)
    row = lab.kubectl("get", "ipaddresspools", "-n", NAMESPACE, "--no-headers").split()
    assert row[0] == pool and row[-4:-2] == ["1", "15"], "assigned and available"


def test_range_with_spaces_counts_1279_addresses(lab: Lab) -> None:
    lab.pool("primary", "10.4.11.0 - 10.4.15.254")
    lab.wait_for("the pool's counters", lambda: lab.pool_status("primary").get("availableIPv4") == 1279)


def test_each_ip_is_announced_by_the_elected_node(lab: Lab, pool: str) -> None:
    """Twelve Services, enough that every node is elected for at least one."""
    names = [f"web{i}" for i in range(12)]
    for name in names:
        lab.service(name, lab.web)
    ips = [lab.wait_address(name) for name in names]
    assert len(set(ips)) == len(ips)
    owners = {ip: owner(lab, ip) for ip in ips}
    assert owners == {ip: winner([n.name for n in lab.nodes], ip) for ip in ips}
    assert len(set(owners.values())) == 3


def test_service_without_endpoints_is_not_announced(lab: Lab, pool: str) -> None:
    lab.service("web", [])
    lab.service("other", lab.web)
    ip = lab.wait_address("web")
    lab.client.wait_owner(lab.wait_address("other"), tails=lab.tails)  # proves that the speakers have seen both Services
    assert not lab.client.who_has(ip)
    where = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/web-v4"
    lab.api.patch(where, lab.endpoint_slice_object("web", lab.web))
    lab.client.wait_owner(ip, tails=lab.tails)
    lab.api.patch(where, lab.endpoint_slice_object("web", lab.web, ready=False))
    lab.client.wait_silence(ip, tails=lab.tails)


def test_invalid_pool_does_not_affect_other_pools(lab: Lab, block: str) -> None:
    lab.pool("bad-1", "10.4.300.1-10.4.300.9")
    lab.pool("bad-2", "10.4.12.9-10.4.12.1")
    lab.pool("good", block)
    lab.advertisement("all")
    lab.service("web", lab.web)
    ip = lab.wait_address("web")
    lab.client.wait_owner(ip, tails=lab.tails)
    assert lab.controller
    for name in ("bad-1", "bad-2"):
        lab.wait_for(f"the controller names {name}", lambda name=name: [
            line for line in lab.controller.lines() if line["level"] in ("warn", "error") and name in json.dumps(line)])
    fixed = ipaddress.ip_address(block.split("-")[1]) + 65536 * 0
    lab.delete_service("web")
    lab.remove("ipaddresspools", "good")
    lab.api.patch(f"/apis/metallb.io/v1beta1/namespaces/{NAMESPACE}/ipaddresspools/bad-1",
                  {"spec": {"addresses": [f"{fixed}/32"]}})
    lab.service("web", lab.web)
    assert lab.wait_address("web") == str(fixed), "a pool must work as soon as it is fixed"


def test_writes_and_events_per_service_are_bounded(lab: Lab, block: str) -> None:
    """Each of 40 Services gets one status write for its IP, one when it is announced, and one controller event. No other write follows."""
    lab.pool("pool", "10.4.14.0/24")
    lab.advertisement("all")
    lab.service("first", lab.web)
    lab.client.wait_owner(lab.wait_address("first"), tails=lab.tails)
    since = lab.audit.mark()
    names = [f"web{i}" for i in range(40)]
    for name in names:
        lab.service(name, lab.web)
    for name in names:
        lab.wait_address(name)
    lab.wait_for("forty events of the controller", lambda: len(lab.audit.writes(
        since, user="controller", resource="events")) >= 40)
    lab.wait_for("the pool's counters", lambda: lab.pool_status("pool").get("assignedIPv4") == 41)
    lab.wait_announced()
    idle_mark = lab.audit.mark()
    writes = lab.audit.writes(since, user="controller", resource=lambda r: r.startswith("services"))
    assert {(e.verb, e.resource, e.code) for e in writes} == {("patch", "services/status", 200)}
    assert all(sum(e.name == name for e in writes) <= 2 for name in names), [e.name for e in writes]
    assert {e.name for e in writes} - {"first"} == set(names)
    events = lab.audit.writes(since, user="controller", resource="events")
    assert len(events) == 40 and all(e.code == 201 for e in events)
    assert not lab.audit.writes(since, user="speaker", resource=lambda r: r.startswith("services"))

    # One more Service acts as a barrier: once its writes are done, all earlier writes are done too.
    lab.service("last", lab.web)
    lab.client.wait_owner(lab.wait_address("last"), tails=lab.tails)
    assert {e.name for e in lab.audit.writes(idle_mark, resource="services/status")} == {"last"}


def test_no_request_is_forbidden(lab: Lab, pool: str) -> None:
    """manifests/metallb.yaml must grant every request of the programs. A 403 is a bug in the roles or in the programs."""
    lab.service("web", lab.web)
    lab.client.wait_owner(lab.wait_address("web"), tails=lab.tails)
    refused = [e for e in lab.audit.entries(user=lambda u: u in ("controller", "speaker")) if e.code == 403]
    assert not refused, refused[:5]


def test_services_keep_their_ips_when_the_programs_restart(lab: Lab, pool: str) -> None:
    names = ["a", "b", "c"]
    for name in names:
        lab.service(name, lab.web)
    before = {name: lab.wait_address(name) for name in names}
    lab.delete_service("a")
    assert lab.controller
    lab.wait_for("a is released", lambda: lab.pool_status(pool).get("assignedIPv4") == 2)
    lab.wait_announced()
    lab.controller.kill()
    lab.service("d", lab.web)
    since = lab.audit.mark()
    lab.controller.start()
    lab.wait_address("d")
    assert [lab.addresses(name) for name in ("b", "c")] == [[before["b"]], [before["c"]]]
    assert {e.name for e in lab.audit.writes(since, resource="services/status")} == {"d"}
    for speaker in lab.speakers.values():
        speaker.kill()
    lab.client.wait_silence(before["b"], tails=lab.tails)
    for speaker in lab.speakers.values():
        speaker.start()
    lab.client.wait_owner(before["b"], tails=lab.tails)


def test_programs_exit_cleanly_on_sigterm(lab: Lab, pool: str) -> None:
    lab.service("web", lab.web)
    ip = lab.wait_address("web")
    lab.client.wait_owner(ip, tails=lab.tails)
    assert [p.stop() for p in lab.programs()] == [0, 0, 0, 0]
    lab.client.wait_silence(ip, tails=lab.tails)
