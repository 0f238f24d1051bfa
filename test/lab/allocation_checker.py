# SPDX-License-Identifier: Apache-2.0
"""An independent check of the controller's allocations. The checker watches Services and pools, keeps every version, and reports IPs that
were allocated twice or taken away without a reason.

The checker shares no code or design with the allocator and works on plain sets of addresses. It orders all versions of Services and pools
by resourceVersion, which is etcd's cluster-wide revision."""

import bisect
import contextlib
import ipaddress
import json
import socket
import threading
import time
from dataclasses import dataclass
from typing import Any

from test.lab.api import METALLB
from test.lab.lab import NAMESPACE, Lab
from test.lab.process import NotYet

POOLS = f"{METALLB}/namespaces/{NAMESPACE}/ipaddresspools"
SERVICES = "/api/v1/services"
METALLB_PREFIXES = ("metallb.io/", "metallb.universe.tf/")
POOL_ANNOTATION = "metallb.io/ip-allocated-from-pool"
WRITTEN_ANNOTATIONS = (POOL_ANNOTATION, "metallb.io/assigned-ips")
LAG_S = 5.0  # how stale the controller's view may be; generous, for a busy machine


@dataclass(frozen=True)
class Version:
    rv: int
    at: float  # time.monotonic() at receipt
    deleted: bool
    object: dict[str, Any]


def ips_of(service: dict[str, Any]) -> list[str]:
    return [i["ip"] for i in service.get("status", {}).get("loadBalancer", {}).get("ingress") or [] if i.get("ip")]


def inputs_of(service: dict[str, Any]) -> str:
    """Serializes the user-set fields of a Service that can affect its IP."""
    annotations = service["metadata"].get("annotations") or {}
    return json.dumps([service["spec"], service["metadata"].get("labels"),
                       {k: v for k, v in annotations.items() if k.startswith(METALLB_PREFIXES) and k not in WRITTEN_ANNOTATIONS}],
                      sort_keys=True)


def sharing_key(service: dict[str, Any]) -> str:
    return (service["metadata"].get("annotations") or {}).get("metallb.io/allow-shared-ip", "")


def ports_of(service: dict[str, Any]) -> set[tuple[str, int]]:
    return {(p.get("protocol", "TCP"), p["port"]) for p in service["spec"]["ports"]}


def pool_covers(pool: dict[str, Any], ip: str) -> bool:
    a = ipaddress.ip_address(ip)
    for entry in pool["spec"]["addresses"]:
        first, _, last = (x.strip() for x in entry.partition("-"))
        if last:
            if ipaddress.ip_address(first) <= a <= ipaddress.ip_address(last):
                return True
        elif a in ipaddress.ip_network(first, strict=False):
            return True
    return False


def pool_addresses(pool: dict[str, Any]) -> set[str]:
    found: set[str] = set()
    for entry in pool["spec"]["addresses"]:
        first, _, last = (x.strip() for x in entry.partition("-"))
        if last:
            a, b = int(ipaddress.ip_address(first)), int(ipaddress.ip_address(last))
            found.update(str(ipaddress.ip_address(i)) for i in range(a, b + 1))
        else:
            found.update(map(str, ipaddress.ip_network(first, strict=False)))
    return found


class Watch(threading.Thread):
    """Records every version of a collection's objects from now on."""

    def __init__(self, lab: Lab, path: str) -> None:
        super().__init__(name=f"watch {path}", daemon=True)
        self._api, self._path, self._stopped, self._socket = lab.api, path, False, None
        self.versions: list[Version] = []
        self.failure: str = ""
        listed = lab.api.get(path)
        self._rv = int(listed["metadata"]["resourceVersion"])
        now = time.monotonic()
        for o in sorted(listed["items"], key=lambda o: int(o["metadata"]["resourceVersion"])):
            self._record(Version(int(o["metadata"]["resourceVersion"]), now, False, o))
        self.start()

    def _record(self, v: Version) -> None:
        v.object["metadata"].pop("managedFields", None)  # half of the object's size, and tens of thousands of versions are kept
        self.versions.append(v)

    def between(self, from_s: float, to_rv: int) -> tuple[int, int]:
        """Returns the index range of the versions received since `from_s` up to `to_rv`. The list is sorted by both time and version."""
        return (bisect.bisect_left(self.versions, from_s, key=lambda v: v.at),
                bisect.bisect_right(self.versions, to_rv, key=lambda v: v.rv))

    def run(self) -> None:
        while not self._stopped:
            try:
                self._watch()
            except (OSError, ValueError) as e:
                if not self._stopped:
                    self.failure = repr(e)
                    time.sleep(0.1)  # the test may have killed the API server

    def _watch(self) -> None:
        c = self._api.connection(timeout=600)
        c.close()
        c.request("GET", f"{self._path}?watch=1&allowWatchBookmarks=true&resourceVersion={self._rv}",
                  headers=self._api.headers())
        self._socket = c.sock
        response = c.getresponse()
        if response.status != 200:
            raise OSError(f"watch of {self._path}: {response.status} {response.read()!r}")
        while not self._stopped and (line := response.readline()):
            event = json.loads(line)
            if event["type"] == "ERROR":
                raise AssertionError(f"the checker's watch failed: {event}")
            self._rv = int(event["object"]["metadata"]["resourceVersion"])
            if event["type"] != "BOOKMARK":
                self._record(Version(self._rv, time.monotonic(), event["type"] == "DELETED", event["object"]))

    def stop(self) -> None:
        self._stopped = True
        if self._socket:
            with contextlib.suppress(OSError):
                self._socket.shutdown(socket.SHUT_RDWR)
        self.join(10)


class AllocationChecker:
    """Use as `with AllocationChecker(lab) as checker:`. Afterwards duplicates() and unjustified_losses() list the violations."""

    def __init__(self, lab: Lab) -> None:
        self.lab = lab
        self._services, self._pools = Watch(lab, SERVICES), Watch(lab, POOLS)
        self._pools_before: list[dict[str, dict[str, Any]]] = [{}]  # all pools by name, before each pool version

    def __enter__(self) -> AllocationChecker:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def stop(self) -> None:
        self._services.stop()
        self._pools.stop()

    def catch_up(self) -> None:
        """Waits until the watches have seen the current version of every object."""
        for watch, path in ((self._services, SERVICES), (self._pools, POOLS)):
            rvs = {int(o["metadata"]["resourceVersion"]) for o in self.lab.api.get(path)["items"]}
            self.lab.wait_for(f"the checker has seen all of {path}",
                              lambda w=watch, r=rvs: r <= {v.rv for v in w.versions} or w.failure, 20)

    def history(self) -> list[Version]:
        return sorted([*self._services.versions, *self._pools.versions], key=lambda v: v.rv)

    def wait_steady_state(self) -> None:
        """Waits until steady_state_errors() is empty, then stops watching."""
        def is_steady() -> bool | NotYet:
            errors = self.steady_state_errors()
            return not errors or NotYet("; ".join(errors))

        self.lab.wait_for("no Service is needlessly pending and the pool counters are correct", is_steady, 30, pause=0.3)
        self.catch_up()
        self.stop()

    # ---- IPs allocated twice ----

    def duplicates(self) -> list[str]:
        """Reports each IP that was written to a Service while another Service that may not share it still had it in its status.

        Users can make two sharing Services incompatible, even while the second one's write is in flight. The controller corrects that case,
        and it is not reported."""
        now: dict[str, dict[str, Any]] = {}  # by uid
        versions_of: dict[str, list[Version]] = {}  # by uid
        found: list[str] = []
        for v in sorted(self._services.versions, key=lambda v: v.rv):
            uid = v.object["metadata"]["uid"]
            before = now.pop(uid, None)
            if v.deleted:
                continue
            now[uid] = v.object
            versions_of.setdefault(uid, []).append(v)
            for ip in ips_of(v.object):
                if before and ip in ips_of(before):
                    continue
                for o in conflicts_with(ip, v.object, list(now.values())):
                    seen = [x.object for x in versions_of[o["metadata"]["uid"]] if x.at >= v.at - LAG_S and ip in ips_of(x.object)]
                    if all(conflicts_with(ip, v.object, [x]) for x in seen):
                        found.append(f"rv {v.rv}: {ip} was given to {describe(v.object)} while {describe(o)} had it")
        return found

    # ---- IPs taken away ----

    def unjustified_losses(self, settled: set[str] | None = None) -> list[str]:
        """Reports each IP that an unchanged Service lost although a pool covered the IP throughout. For the Services named in `settled`,
        every loss is reported."""
        last: dict[str, dict[str, Any]] = {}
        since: dict[tuple[str, str], Version] = {}  # by (uid, ip): the version that assigned the IP
        found: list[str] = []
        for v in sorted(self._services.versions, key=lambda v: v.rv):
            uid = v.object["metadata"]["uid"]
            before, after = last.get(uid), None if v.deleted else v.object
            if after:
                last[uid] = after
                for ip in ips_of(after):
                    since.setdefault((uid, ip), v)
            if not before:
                continue
            for ip in ips_of(before):
                if after and ip in ips_of(after):
                    continue
                assigned = since.pop((uid, ip))
                if not after:
                    continue  # deleted
                name = after["metadata"]["name"]
                if (settled and name in settled) or not self._loss_is_justified(assigned, v, ip):
                    found.append(f"rv {v.rv}: {name} had {ip} since rv {assigned.rv}, now {ips_of(after)} "
                                 f"({describe(after)})\n{self._timeline(ip, uid, v)}")
        return found

    def _timeline(self, ip: str, uid: str, v: Version) -> str:
        """Lists the changes to the IP, its last owner and the pools around version `v`."""
        near = [x for x in self.history() if v.at - LAG_S <= x.at <= v.at + 1]
        lines, before = [], ""
        for x in near:
            o = x.object
            if "addresses" in o["spec"]:
                now = f"pool {o['metadata']['name']} {o['spec']}"
            elif o["metadata"]["uid"] == uid or ip in json.dumps([o.get("status"), o["spec"], o["metadata"].get("annotations")]):
                now = describe(o)
            else:
                continue
            if now != before or x.deleted:
                lines.append(f"  rv {x.rv} {x.at - v.at:+.3f} s {'GONE ' if x.deleted else ''}{now}")
            before = now
        return "\n".join(lines)

    def _loss_is_justified(self, assigned: Version, v: Version, ip: str) -> bool:
        """Returns True if the Service, or one that shared its IP, was edited, or if no pool covered the IP at some point. Considers the
        time from LAG_S before the assignment until the loss."""
        inputs_by_uid: dict[str, set[str]] = {v.object["metadata"]["uid"]: set()}
        first, end = self._services.between(assigned.at - LAG_S, v.rv)
        for x in self._services.versions[first:end]:
            if ip in ips_of(x.object):
                inputs_by_uid.setdefault(x.object["metadata"]["uid"], set())
        for x in self._services.versions[first:end]:
            uid = x.object["metadata"]["uid"]
            if uid in inputs_by_uid:
                inputs_by_uid[uid].add(inputs_of(x.object))
        return (any(len(inputs) > 1 for inputs in inputs_by_uid.values()) or
                any(not covered for covered in self._covered(ip, assigned.at - LAG_S, v.rv)))

    def _covered(self, ip: str, from_s: float, to_rv: int) -> list[bool]:
        """Returns whether any pool covered the IP, at the start of the interval and after each pool change within it."""
        first, end = self._pools.between(from_s, to_rv)
        for p in self._pools.versions[len(self._pools_before) - 1:]:
            now, name = dict(self._pools_before[-1]), p.object["metadata"]["name"]
            now.pop(name, None)
            if not p.deleted:
                now[name] = p.object
            self._pools_before.append(now)
        states = self._pools_before[first:end + 1] if first < end else []
        return [any(pool_covers(x, ip) for x in now.values()) for now in states]

    # ---- steady state ----

    def steady_state_errors(self) -> list[str]:
        """Reports IPs that two Services use, Services that are pending although a usable IP is free, and wrong pool counters. The pending
        check covers only Services without requests and pools without restrictions."""
        services = self.lab.api.get(SERVICES)["items"]
        pools = self.lab.api.get(POOLS)["items"]
        assigned_ips = {*ips_of(s) for s in services}
        free = {*pool_addresses(p) for p in pools if p["spec"].get("autoAssign", True)} - assigned_ips
        found = [f"{name_of(s)} waits although {sorted(free)[:3]} are free" for s in services
                 if s["spec"]["type"] == "LoadBalancer" and not ips_of(s) and free and is_plain(s)]
        found += [f"{ip} is {describe(s)}'s and {describe(o)}'s" for s in services for ip in ips_of(s)
                  for o in conflicts_with(ip, s, services)]
        for p in pools:
            in_use = len([ip for ip in assigned_ips if pool_covers(p, ip)])
            if p.get("status", {}).get("assignedIPv4", 0) != in_use:
                found.append(f"pool {p['metadata']['name']} reports {p.get('status')}, but {in_use} are in use")
        return found


def is_plain(service: dict[str, Any]) -> bool:
    annotations = service["metadata"].get("annotations") or {}
    return not any(k.startswith(METALLB_PREFIXES) and k not in WRITTEN_ANNOTATIONS
                   for k in annotations) and not service["spec"].get("loadBalancerIP")


def may_share(a: dict[str, Any], b: dict[str, Any]) -> bool:
    return sharing_key(a) != "" and sharing_key(a) == sharing_key(b) and not ports_of(a) & ports_of(b)


def conflicts_with(ip: str, service: dict[str, Any], services: list[dict[str, Any]]) -> list[dict[str, Any]]:
    return [o for o in services if o is not service and ip in ips_of(o) and not may_share(service, o)]


def name_of(service: dict[str, Any]) -> str:
    return service["metadata"]["name"]


def describe(s: dict[str, Any]) -> str:
    annotations = {k: v for k, v in (s["metadata"].get("annotations") or {}).items() if k.startswith(METALLB_PREFIXES)}
    ports = sorted(p for _, p in ports_of(s))
    return f"{name_of(s)} {s['spec']['type']} {s['spec'].get('loadBalancerIP', '')} {annotations} {ports} {ips_of(s)}"
