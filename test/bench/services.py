# SPDX-License-Identifier: Apache-2.0
"""Measures the time and the API writes needed to allocate IPs to 1,000 pending Services, under the chart's roles and under upstream
MetalLB's. The baseline is the same number of PATCHes sent by curl, 16 at a time, in the same run. Writes are counted from the audit log."""

import json
import statistics
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path

from test.bench.arp import make_services
from test.bench.row import Row
from test.lab.lab import API_PORT, Lab
from test.lab.upstream_rbac import install_upstream_roles

N = 1000
ROUNDS = 3  # The API server shares the CPUs, so the ratio of a single round varies widely.


def bare_patches(lab: Lab, names: list[str], directory: Path) -> float:
    """Returns the seconds that curl needs for one status PATCH per Service: HTTP/2, 16 in flight, the same content as the controller's."""
    config: list[str] = []
    for i, name in enumerate(names):
        body = directory / f"{name}.json"
        ip = f"10.99.{i // 250}.{i % 250 + 1}"
        body.write_text(json.dumps({
            "metadata": {"annotations": {"metallb.io/ip-allocated-from-pool": "pool"}},
            "status": {"loadBalancer": {"ingress": [{"ip": ip, "ipMode": "VIP"}]}, "conditions": [{
                "type": "metallb.io/IPAllocated", "status": "True", "reason": "Allocated",
                "message": f"assigned {ip} from pool pool", "lastTransitionTime": "2026-01-01T00:00:00Z"}]}}))
        config.append("\n".join([
            f'url = "https://127.0.0.1:{API_PORT}/api/v1/namespaces/default/services/{name}/status"',
            'request = "PATCH"', f'data = "@{body}"', f'cacert = "{lab.ca}"', 'output = "/dev/null"', "fail", "silent",
            f'header = "Authorization: Bearer {lab.tokens["admin"]}"',
            'header = "Content-Type: application/strategic-merge-patch+json"']))
    file = directory / "curl.conf"
    file.write_text("\nnext\n".join(config))
    mark = lab.audit.mark()
    lab.sandbox.run(["curl", "--http2", "--parallel", "--parallel-max", "16", "-K", str(file)], netns=lab.cp.name,
                    timeout=300)
    return span(lab, mark, "services/status", len(names))


def timestamps(line: dict) -> tuple[float, float]:
    return (datetime.fromisoformat(line["requestReceivedTimestamp"].replace("Z", "+00:00")).timestamp(),
            datetime.fromisoformat(line["stageTimestamp"].replace("Z", "+00:00")).timestamp())


def raw_entries(lab: Lab, since: int) -> list[dict]:
    with (lab.dir / "audit.log").open("rb") as f:
        f.seek(since)
        raw = f.read()
    return [json.loads(x) for x in raw[:raw.rfind(b"\n") + 1].split(b"\n") if x]


def is_service_status(line: dict) -> bool:
    ref = line.get("objectRef", {})
    return ref.get("resource") == "services" and ref.get("subresource") == "status" and line["verb"] in ("patch", "update")


def span(lab: Lab, since: int, what: str, n: int, start: float | None = None) -> float:
    """Returns the seconds from the first Service status write (or from `start`) to the end of the n-th."""
    lines: list[dict] = []

    def enough() -> bool:
        nonlocal lines
        lines = [x for x in raw_entries(lab, since) if is_service_status(x)]
        return len(lines) >= n

    lab.wait_for(f"{n} writes of {what}", enough, 180, pause=0.3)
    times = [timestamps(x) for x in lines]
    return max(t[1] for t in times) - (start if start is not None else min(t[0] for t in times))


def pool_created(lab: Lab, since: int) -> float:
    return next(timestamps(x)[1] for x in raw_entries(lab, since)
                if x.get("objectRef", {}).get("resource") == "ipaddresspools" and x["verb"] == "create")


@contextmanager
def waiting(upstream_roles: bool) -> Iterator[Lab]:
    """Yields a lab with the controller, N pending Services and no pool."""
    with Lab() as lab:
        lab.advertisement("ad")
        lab.prepare_programs()
        if upstream_roles:
            install_upstream_roles(lab)
        assert lab.controller
        lab.controller.start()  # no speakers: their writes would slow the controller's run but not curl's
        lab.wait_for("the controller is ready", lambda: lab.program_ready(lab.controller), 30)
        make_services(lab, N)
        lab.wait_for("the Services' events are written", lambda: quiet(lab), 60, pause=1)
        yield lab


@dataclass(frozen=True)
class Round:
    controller_s: float
    bare_s: float
    writes: Counter[str]  # the controller's, by resource


def measure(upstream_roles: bool) -> Round:
    """Creates the pool and times the last status write, and then the bare PATCHes."""
    with waiting(upstream_roles) as lab:
        directory = lab.dir / "bare"
        directory.mkdir()
        mark = lab.audit.mark()
        lab.pool("pool", "10.99.0.0/16")
        controller_s = span(lab, mark, "services/status", N, pool_created(lab, mark))
        lab.wait_for("all writes are done", lambda: quiet(lab), 60, pause=1)
        assert lab.controller
        lab.controller.stop()
        return Round(controller_s, bare_patches(lab, [f"s{i:05d}" for i in range(N)], directory),
                     Counter(e.resource for e in lab.audit.writes(mark, user="controller")))


def against_bare(what: str, rounds: list[Round], goal: float) -> Row:
    return Row(what, statistics.median(r.controller_s / r.bare_s for r in rounds), goal, "x",
               "median of " + ", ".join(f"{r.controller_s:.2f} to {r.bare_s:.2f} s" for r in rounds))


def bench() -> Iterator[Row]:
    what = "1,000 waiting Services to the last status, against bare PATCHes"
    yield against_bare(f"{what}, with MetalLB's roles", [measure(upstream_roles=True) for _ in range(ROUNDS)], 2)
    rounds = [measure(upstream_roles=False) for _ in range(ROUNDS)]
    yield against_bare(what, rounds, 1.2)
    for label, resource, goal in (("status writes for 1,000 Services", "services/status", N), ("other writes of Services", "services", 0),
                                  ("events for 1,000 Services", "events", N),
                                  ("pool status writes meanwhile", "ipaddresspools/status", 10)):
        yield Row(label, max(r.writes[resource] for r in rounds), goal)


def announced(lab: Lab) -> int:
    return sum(len(p.lines(event="serviceAnnounced")) for p in lab.speakers.values())


def quiet(lab: Lab, seconds: float = 2) -> bool:
    """Returns True if the controller writes nothing but its Lease for `seconds`."""
    mark = lab.audit.mark()
    time.sleep(seconds)
    return not [e for e in lab.audit.writes(mark, user="controller") if e.resource != "leases"]
