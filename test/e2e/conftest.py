# SPDX-License-Identifier: Apache-2.0
"""Fixtures for the end-to-end tests. The tests of one file share a lab, because a lab takes six seconds to start.

A test file configures its lab with module variables:
    LAB           arguments for Lab
    PROGRAMS      False: the file starts the programs itself
    SPEAKER_ARGS  extra speaker arguments
    REVIVE        False: a program that a test stopped is not restarted
    VARIANT       asan or tsan: the build to run, unless LAB_BUILD names a build directory

A build in this checkout that is older than its sources is rebuilt first.
Each test gets its own addresses (`block`), and its objects are deleted afterwards.
With LAB_KEEP=1 in the environment, the run stops at the first failure and leaves the lab up for inspection."""

import fcntl
import functools
import os
import re
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from test.lab.api import METALLB
from test.lab.lab import NAMESPACE, Lab
from test.lab.sandbox import ROOT

pytest.register_assert_rewrite("test.lab.scenario_checks")  # test files import it before pytest reads their `pytest_plugins`

FAILED_LOGS = ROOT / "build/lab-logs"  # receives the logs of a lab in which a test failed
# Reports from builds such as LAB_BUILD=build/asan.
SANITIZERS = re.compile(r"(Address|Leak|Thread|UndefinedBehavior)Sanitizer|runtime error:")
METALLB_NS = f"{METALLB}/namespaces/{NAMESPACE}"


def clean_up(lab: Lab, revive: bool) -> None:
    """Undoes what a test may leave behind: objects, injected faults and stopped programs."""
    for node in lab.nodes:
        node.plug()
    if lab.faults:
        lab.faults.clear()
    if not lab.apiserver.alive:
        lab.apiserver.start()
    lab.apiserver.resume()
    lab.wait_api()
    while lab.after_test:
        lab.after_test.pop(0)()
    for namespace in {s["metadata"]["namespace"] for s in lab.api.items("/api/v1/services")} - {NAMESPACE}:
        lab.api.delete(f"/api/v1/namespaces/{namespace}/services?fieldSelector=metadata.name!%3Dkubernetes")
        lab.api.delete(f"/apis/discovery.k8s.io/v1/namespaces/{namespace}/endpointslices")
    for kind in ("ipaddresspools", "l2advertisements"):
        for o in lab.api.items(f"{METALLB_NS}/{kind}"):
            lab.remove(kind, o["metadata"]["name"])
    lab.api.delete("/api/v1/namespaces/default/events")
    revived = []
    for p in lab.programs() if lab.controller else []:
        if p.alive:
            p.resume()
        elif p.child and revive:
            p.start()
            revived.append(p)
    for p in revived:  # a program that is not ready would make the next test time out
        lab.wait_for(f"{p.name} is ready again", lambda p=p: lab.program_ready(p), 60)


@functools.cache
def rebuild_if_stale(build: Path) -> None:
    """Brings the programs in `build` up to date, unless that directory is not one of this checkout's."""
    variant = {ROOT / "build": "release", ROOT / "build/asan": "asan", ROOT / "build/tsan": "tsan"}.get(build.resolve())
    if not variant:
        return
    make = ["make", "-s", f"VARIANT={variant}", "all", "labtools"]
    # make remakes these targets on every run, so --question would always find work.
    always_checked = ["--assume-old=check-deps", "--assume-old=FORCE"]
    env = {k: v for k, v in os.environ.items() if k not in ("MAKEFLAGS", "MFLAGS")}
    (ROOT / "build").mkdir(exist_ok=True)
    with (ROOT / "build/e2e.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # test files run in parallel
        if subprocess.run([*make, "--question", *always_checked], cwd=ROOT, env=env, capture_output=True).returncode != 0:
            subprocess.run(make, cwd=ROOT, env=env, check=True)


@pytest.fixture(scope="module", autouse=True)
def build_dir(request: pytest.FixtureRequest) -> Path:
    """The directory of the programs that this test file runs."""
    build = Path(os.environ.get("LAB_BUILD") or ROOT / "build" / getattr(request.module, "VARIANT", ""))
    rebuild_if_stale(build)
    return build


@pytest.fixture(scope="module")
def shared_lab(request: pytest.FixtureRequest, build_dir: Path) -> Iterator[Lab]:
    with Lab(build=build_dir, **getattr(request.module, "LAB", {})) as lab:
        if getattr(request.module, "PROGRAMS", True):
            lab.start_programs(speaker_args=getattr(request.module, "SPEAKER_ARGS", None))
        lab.web = [lab.pod(f"web{n}", n) for n in range(1, len(lab.nodes) + 1)]
        yield lab
        programs = lab.programs() if lab.controller else []
        for p in programs if not lab.sandbox.kept else []:
            p.stop()
        if request.session.testsfailed and (lab.dir / "logs").is_dir():
            name = Path(request.module.__file__ or "lab").stem
            shutil.copytree(lab.dir / "logs", FAILED_LOGS / name, dirs_exist_ok=True)
        for p in programs:
            assert not SANITIZERS.search(p.log(all_runs=True)), p.tail(60)


@pytest.fixture
def lab(shared_lab: Lab, request: pytest.FixtureRequest) -> Iterator[Lab]:
    yield shared_lab
    if os.environ.get("LAB_KEEP") and getattr(request.node, "failed", False):
        pytest.exit("LAB_KEEP: the lab stays as the failed test left it\n" + shared_lab.keep(), 1)
    clean_up(shared_lab, getattr(request.module, "REVIVE", True))


@pytest.fixture
def controller_only(lab: Lab) -> None:
    """Runs the controller without speakers, in a file that sets PROGRAMS to False."""
    if not lab.controller:
        lab.prepare_programs()
    assert lab.controller
    if not lab.controller.alive:
        lab.controller.start()
    lab.wait_for("the controller is ready", lambda: lab.program_ready(lab.controller), 30)


@pytest.fixture
def block(lab: Lab) -> str:
    """A range of 16 addresses that no other test in this lab uses, such as "10.4.11.16-10.4.11.31"."""
    third, n = divmod(next(lab.blocks), 16)
    assert third < 5, "the LAN ends at 10.4.15.255: move some tests to a file of their own"
    return f"10.4.{11 + third}.{n * 16}-10.4.{11 + third}.{n * 16 + 15}"


@pytest.fixture
def pool(lab: Lab, block: str) -> str:
    """Creates a pool of 16 addresses, advertised on all nodes, and returns its name. Waits until a running controller has seen the pool,
    and so the deletion of the previous test's pool. Otherwise a Service could get an address from the old pool."""
    lab.pool("pool", block)
    lab.advertisement("pool")
    if lab.controller and lab.controller.alive and lab.program_ready(lab.controller):
        lab.wait_for("the controller counts the pool", lambda: lab.pool_status("pool").get("availableIPv4") == 16)
    return "pool"


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item: pytest.Item, call: Any) -> Iterator[None]:
    """Adds the log tails to a failure report, unless a failed wait has already included them."""
    outcome = yield
    report = outcome.get_result()
    item.failed = getattr(item, "failed", False) or report.failed  # type: ignore[attr-defined]
    lab = getattr(item, "funcargs", {}).get("lab")
    if report.failed and isinstance(lab, Lab) and "last lines of its log" not in str(report.longrepr):
        report.sections.append(("the lab", "\n".join(lab.tails())))
