# SPDX-License-Identifier: Apache-2.0
"""Measures the controller with 1,000 and 10,000 Services (memory, CPU, idle writes, latency of one edit) and the allocator alone.
BENCH_SERVICES, MODEL_OPS and CTL_KILLS set the size of the run."""

import json
import os
import re
import resource
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

from test.bench import image_binaries
from test.bench.many_services import Cost, cost_growth, steady_cost
from test.bench.row import MEMORY_TRIM_S, Row
from test.bench.services import is_service_status, quiet, raw_entries, timestamps
from test.lab.api import STRATEGIC
from test.lab.lab import API_PORT, NAMESPACE, Lab
from test.lab.sandbox import ROOT
from test.lab.upstream_rbac import install_upstream_roles

SERVICES_PATH = "/api/v1/namespaces/default/services"
MANY = int(os.environ.get("BENCH_SERVICES", "10000"))
FEW = min(1000, MANY // 3)
EDITS = 40
IDLE_S = 60


def create_service(lab: Lab, i: int) -> None:
    lab.api.create(SERVICES_PATH, lab.service_object(f"s{i:05d}", allocateLoadBalancerNodePorts=False))


def create_services(lab: Lab, first: int, end: int) -> None:
    """Creates Services without EndpointSlices, from four threads."""
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda i: create_service(lab, i), range(first, end)))


def disable_announced_condition(lab: Lab) -> None:
    """Removes the permission that the Announced condition needs. No speaker runs here, so after five minutes the controller would write
    that condition to every Service and distort the measurement."""
    path = f"/apis/rbac.authorization.k8s.io/v1/namespaces/{NAMESPACE}/roles/controller"
    rules = [r for r in lab.api.get(path)["rules"] if "servicel2statuses" not in r["resources"]]
    lab.api.patch(path, {"rules": rules})


def wait_assigned(lab: Lab, since: int, n: int) -> None:
    lab.wait_for(f"{n} Services have their status",
                 lambda: len(lab.audit.writes(since, user="controller", resource="services/status", code=200)) >= n,
                 300, pause=1)
    lab.wait_for("the controller has stopped writing", lambda: quiet(lab), 300, pause=1)


def assign(lab: Lab, first: int, end: int) -> float:
    """Creates Services, and returns the CPU seconds that the controller used until all of them had their status."""
    assert lab.controller
    since, cpu = lab.audit.mark(), lab.controller.cpu_seconds()
    create_services(lab, first, end)
    wait_assigned(lab, since, end - first)
    return lab.controller.cpu_seconds() - cpu


def assign_steadily(lab: Lab, first: int, n: int) -> Cost:
    assert lab.controller
    since = lab.audit.mark()
    return steady_cost({"controller": lab.controller}, n, lambda i: create_service(lab, first + i),
                       lambda: wait_assigned(lab, since, n))["controller"]


def memory_mib(lab: Lab, key: str) -> float:
    assert lab.controller
    text = Path(f"/proc/{lab.controller.pid}/status").read_text()
    return next(int(line.split()[1]) for line in text.split("\n") if line.startswith(key + ":")) / 1024


def memory(lab: Lab, services: int, goal: float, when: str) -> Row:
    """Measures the controller's memory after the controller has returned unused memory to the kernel."""
    time.sleep(MEMORY_TRIM_S)
    return Row(f"controller's memory with {services:,} Services, {when}", memory_mib(lab, "VmRSS"), goal, " MiB",
               f"peak {memory_mib(lab, 'VmHWM'):.1f}")


def restart(lab: Lab) -> tuple[int, str]:
    """Restarts the controller. Returns the number of writes other than to the Lease, and a text with those writes and the time to
    readiness."""
    assert lab.controller
    lab.controller.stop()
    mark, started = lab.audit.mark(), time.monotonic()
    lab.controller.start()
    lab.wait_for("the program is ready", lambda: lab.program_ready(lab.controller), 60, pause=0.02)
    ready_s = time.monotonic() - started
    time.sleep(5)
    found = lab.audit.writes(mark, user="controller", resource=lambda r: r != "leases")
    which = sorted({f"{e.verb} {e.resource} {e.name}" for e in found})
    return len(found), "; ".join([f"ready after {ready_s:.2f} s", *which[:3]])


def edits_ms(lab: Lab) -> list[float]:
    """Returns, per edit, the time from the end of the user's request to the end of the resulting status write, by the API server's
    clock."""
    found = []
    for i in range(EDITS):
        name, mark = f"s{i:05d}", lab.audit.mark()
        lab.api.patch(f"{SERVICES_PATH}/{name}", {"metadata": {"annotations": {"metallb.io/loadBalancerIPs": f"10.99.250.{i}"}}})
        lines: list[dict] = []

        def answered() -> bool:
            nonlocal lines
            lines = raw_entries(lab, mark)
            return any(is_service_status(x) for x in lines)

        lab.wait_for("the status is written", answered, 20, pause=0.02)
        edited = next(timestamps(x)[1] for x in lines if x["verb"] == "patch" and not is_service_status(x)
                      and x["objectRef"]["resource"] == "services")
        found.append(1000 * (next(timestamps(x)[1] for x in lines if is_service_status(x)) - edited))
    return found


def bare_ms(lab: Lab, n: int = EDITS) -> list[float]:
    """Returns the latencies of sequential status PATCHes by curl on one HTTP/2 connection. Omits the first, which opens the connection."""
    config = []
    for i in range(n + 1):
        name = f"s{EDITS + i % EDITS:05d}"
        body = json.dumps({"status": {"conditions": [{
            "type": "bench.example/Bare", "status": "True", "reason": "Bare", "message": f"assigned {n} of {i}",
            "lastTransitionTime": "2026-01-01T00:00:00Z"}]}})
        file = lab.dir / f"bare-{i}.json"
        file.write_text(body)
        config.append("\n".join([
            f'url = "https://127.0.0.1:{API_PORT}{SERVICES_PATH}/{name}/status"', 'request = "PATCH"', f'data = "@{file}"',
            f'cacert = "{lab.ca}"', 'output = "/dev/null"', "fail", "silent", 'write-out = "%{time_total}\\n"',
            f'header = "Authorization: Bearer {lab.tokens["admin"]}"', f'header = "Content-Type: {STRATEGIC}"']))
    (lab.dir / "bare.conf").write_text("\nnext\n".join(config))
    out = lab.sandbox.run(["curl", "--http2", "-K", str(lab.dir / "bare.conf")], netns=lab.cp.name, timeout=120).stdout
    return [1000 * float(x) for x in out.split()][1:]


def bare_cpu_us(lab: Lab) -> float:
    """Returns curl's CPU time for one status PATCH, excluding process start and TLS handshake."""
    def used(n: int) -> float:
        before = resource.getrusage(resource.RUSAGE_CHILDREN)
        bare_ms(lab, n)
        after = resource.getrusage(resource.RUSAGE_CHILDREN)
        return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime

    return (used(10 * EDITS) - used(0)) / (10 * EDITS) * 1e6


@contextmanager
def controller_only_lab(upstream_roles: bool = False) -> Iterator[Lab]:
    with image_binaries.programs() as build, Lab(1, build=build) as lab:
        for node in lab.nodes:
            node.kube_proxy.stop()  # kube-proxy would use most of the CPU, and no traffic is sent
        lab.prepare_programs()
        if upstream_roles:
            install_upstream_roles(lab)
        else:
            disable_announced_condition(lab)
        assert lab.controller
        lab.controller.start()
        lab.wait_for("the program is ready", lambda: lab.program_ready(lab.controller), 30)
        lab.pool("pool", "10.99.0.0/16")
        yield lab


def with_upstream_roles() -> Iterator[Row]:
    """Measures CPU under upstream MetalLB's roles, where the controller may not PATCH a status and sends the whole object."""
    with controller_only_lab(upstream_roles=True) as lab:
        yield Row(f"CPU time to assign IPs to {MANY:,} Services, with MetalLB's roles", assign(lab, 0, MANY), 8, " s")


def bench() -> Iterator[Row]:
    with controller_only_lab() as lab:
        assert lab.controller
        first = assign_steadily(lab, 0, FEW)
        yield memory(lab, FEW, 9, "assigned")
        writes, detail = restart(lab)
        yield Row(f"writes after a restart with {FEW:,} settled Services, excluding the Lease", writes, 0, "", detail)
        yield memory(lab, FEW, 9, "after a restart")
        mark, cpu = lab.audit.mark(), lab.controller.cpu_seconds()
        time.sleep(IDLE_S)
        idle = lab.audit.writes(mark, user="controller")
        leases = len([e for e in idle if e.resource == "leases"])
        yield Row(f"writes in {IDLE_S} idle seconds, excluding the Lease", len(idle) - leases, 0, "",
                  f"measured for {IDLE_S} s, not an hour; {leases} renewals of the Lease; "
                  f"{lab.controller.cpu_seconds() - cpu:.2f} s of CPU")

        started = time.monotonic()
        each = assign(lab, FEW, MANY - FEW) / (MANY - 2 * FEW)
        took = time.monotonic() - started
        last = assign_steadily(lab, MANY - FEW, FEW)
        bare = bare_cpu_us(lab)
        lab.wait_for("the controller has stopped writing", lambda: quiet(lab), 300, pause=1)
        yield Row(f"CPU time to assign IPs to {MANY:,} Services as they are created", each * MANY, 5, " s",
                  f"scaled from Services {FEW + 1:,} to {MANY - FEW:,}; creating them took {took:.0f} s")
        yield Row("CPU for one of them, two requests, against that of a bare PATCH by curl", each * 1e6 / bare, 3.0, "x",
                  f"{each * 1e6:.0f} to {bare:.0f} us")
        yield cost_growth("controller", first, last, FEW, MANY)
        yield memory(lab, MANY, 20, "assigned")

        lab.wait_for("the controller has stopped writing", lambda: quiet(lab), 300, pause=1)
        edit, bare = statistics.median(edits_ms(lab)), statistics.median(bare_ms(lab))
        yield Row(f"one edit among {MANY:,} Services to its status, against a bare PATCH, p50", edit / bare, 2.0, "x",
                  f"{edit:.1f} to {bare:.1f} ms")
        lab.wait_for("the controller has stopped writing", lambda: quiet(lab), 300, pause=1)
        writes, detail = restart(lab)
        yield Row(f"writes after a restart with {MANY:,} settled Services, excluding the Lease", writes, 0, "", detail)
        yield memory(lab, MANY, 20, "after a restart")


# ---- without a cluster ----


def run_unit_test(name: str, **env: str) -> str:
    """Builds and runs a C unit test, and returns its output."""
    build = Path(os.environ.get("LAB_BUILD") or "build")
    path = (ROOT / build if not build.is_absolute() else build) / "unit" / name
    subprocess.run(["make", "-s", f"BUILD={build}", str(build / "unit" / name)], cwd=ROOT, check=True)
    r = subprocess.run([str(path)], cwd=ROOT, env={**os.environ, "CK_DEFAULT_TIMEOUT": "3600", **env}, text=True,
                       stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    if r.returncode != 0:
        raise RuntimeError(r.stdout[-3000:])
    return r.stdout


def allocator() -> Iterator[Row]:
    """Measures the allocator without a cluster."""
    output = run_unit_test("check_ipam_limits", SHOW_TIMES="1")
    took, freed = re.search(r"a /16 in ([\d.]+) ms", output), re.search(r"with one key freed in ([\d.]+) ms", output)
    own = re.search(r"each for its own freed in ([\d.]+) ms", output)
    assert took and freed and own
    yield Row("filling a /16, the allocator alone", float(took[1]), 50, " ms")
    yield Row("releasing one of 10,000 Services with one sharing key, the allocator alone", float(freed[1]), 1, " ms")
    yield Row("the same with 10,000 pending Services that request distinct IPs or sharing keys", float(own[1]), 0.1, " ms")
    operations, started = os.environ.get("MODEL_OPS", "1000000"), time.monotonic()
    failed = re.search(r"Failures: (\d+), Errors: (\d+)", run_unit_test("check_ipam_model", MODEL_OPS=operations))
    assert failed
    yield Row(f"{int(operations):,} random operations against a naive model: failures", int(failed[1]) + int(failed[2]),
              0, "", f"{time.monotonic() - started:.0f} s")


def kills() -> Iterator[Row]:
    """Runs the kill -9 test with many more rounds than the test suite does."""
    rounds = os.environ.get("CTL_KILLS", "1000")
    if "LAB_BUILD" not in os.environ:  # without LAB_BUILD the test uses the ASan build
        subprocess.run(["make", "-s", "VARIANT=asan", "all", "labtools"], cwd=ROOT, check=True)
    started = time.monotonic()
    r = subprocess.run([sys.executable, "-m", "pytest", "-q", "-s", "test/e2e/controller/test_controller_kill.py"], cwd=ROOT,
                       env={**os.environ, "CTL_KILLS": rounds}, text=True, stdout=subprocess.PIPE,
                       stderr=subprocess.STDOUT)
    if r.returncode != 0:
        print(r.stdout[-6000:])
    detail = "; ".join(line for line in r.stdout.split("\n") if "operations, " in line or line.startswith("CTL_SEED="))
    yield Row(f"IPs changed or assigned twice after kill -9, {int(rounds):,} times under churn",
              0 if r.returncode == 0 else 1, 0, "", f"{detail}; {time.monotonic() - started:.0f} s")
