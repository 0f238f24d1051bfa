# SPDX-License-Identifier: Apache-2.0
"""Checks the upgrade from the previous release and the rollback to it, and that the data of each earlier format still opens. The earlier
programs are built from Git history, so these tests need a full clone."""

import functools
import json
import os
import re
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from test.chart.chart import CHART, render
from test.lab import history
from test.lab.api import METALLB
from test.lab.doc_commands import blocks
from test.lab.lab import NAMESPACE, Lab
from test.lab.process import NotYet
from test.lab.programs import Program
from test.lab.sandbox import ROOT
from test.lab.scenario import Labs
from test.lab.scenario_checks import assert_move_reported, assert_moved_once, assert_no_move_reported, assert_stayed

pytest_plugins = ["test.lab.scenario_checks"]
RECORD = "metallb.io/assigned-ips"
WITH_CHART = [*history.EARLIER_FORMATS[1:], history.WITH_CRDS_KEEP, history.RELEASE]
LEASES = f"/apis/coordination.k8s.io/v1/namespaces/{NAMESPACE}/leases"
PLAIN = ["--metrics-plain-http"]
SHARED = {"metallb.io/allow-shared-ip": "key", "metallb.io/loadBalancerIPs": "10.4.15.7"}
SERVICES: dict[str, dict[str, Any]] = {
    "any": {}, "both": {"ipFamilyPolicy": "RequireDualStack"},
    "asks": {"annotations": {"metallb.universe.tf/loadBalancerIPs": "10.4.15.9"}},
    "shares": {"annotations": SHARED}, "shares-too": {"annotations": SHARED, "port": 81}}


def run(*argv: str | Path, cwd: Path = ROOT) -> str:
    r = subprocess.run(argv, cwd=cwd, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace")
    assert r.returncode == 0, r.stdout[-3000:]
    return r.stdout


@functools.cache
def build_commit(commit: str, temporary: Path) -> Path:
    tree = history.extract(commit, temporary / commit)
    run("make", "-s", f"-j{os.cpu_count()}", "CFLAGS=-Wno-error", cwd=tree)  # newer compilers add warnings
    return tree


@pytest.fixture
def release(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Returns the built tree of the previous release, unless the test names other commits."""
    return build_commit(getattr(request, "param", history.RELEASE), tmp_path_factory.getbasetemp())


@pytest.mark.parametrize("program", ["controller", "speaker"])
def test_no_flag_or_environment_variable_was_removed(release: Path, program: str) -> None:
    then, now = (set(re.findall(r"^  --\S+(?: \w+)?$|\$METALLB_\w+", run(tree / "build" / program, "--help"), re.M))
                 for tree in (release, ROOT))
    assert len(then) > 20 and then - now == set()


def test_no_make_target_was_removed(release: Path) -> None:
    then, now = (set(re.findall(r"^([a-z-]+):(?!=)", (tree / "Makefile").read_text(), re.M)) for tree in (release, ROOT))
    assert len(then) > 10 and then - now == set()


@pytest.mark.parametrize("program", ["controller", "speaker"])
def test_no_metric_was_removed(release: Path, program: str) -> None:
    """Searches the binaries, to include metrics that appear only after a fault."""
    then, now = (set(re.findall(rb"(?<!\w)((?:metallb|process)_\w+)\0", (tree / "build" / program).read_bytes()))
                 for tree in (release, ROOT))
    # The linker may put a letter right before a string. The sources then show where the name begins.
    binary = (ROOT / "build" / program).read_bytes()
    sources = b"".join(p.read_bytes() for top in ("common", program) for p in (ROOT / top).rglob("*.c"))
    now |= {name for name in then if name + b"\0" in binary and b'"%s"' % name in sources}
    assert len(then) > 20 and then - now == set()


def test_a_benchmark_is_compared_with_the_release() -> None:
    (command,) = blocks("development/testing.md", "Benchmarks", "sh")
    output = run("env", "MODEL_OPS=1000", *command.split())
    measured = [float(ms) for ms in re.findall(r"^   filling a /16, the allocator alone: (\S+) ms", output, re.M)]
    assert len(measured) == 2 and f"| {measured[0]:g} ms | {measured[1]:g} ms | {measured[1] / measured[0]:.2f} |" in output, output
    assert (ROOT / f"build/release-{history.RELEASE}/build/unit/check_ipam_limits").exists()


@pytest.fixture
def running(release: Path) -> Iterator[Lab]:
    """Yields a lab with the previous release, installed as its README says, and announced Services."""
    with Lab(manifests=None) as lab:
        lab.kubectl("apply", "-f", str(release / "manifests"))
        lab.kubectl("delete", "validatingwebhookconfigurations", "--all")  # this lab's API server has no route to Services
        lab.kubectl("wait", "--for=condition=Established", "crd", "--all", "--timeout=30s")
        lab.prepare_programs()
        for p in lab.programs():
            p.binary = release / "build" / p.binary.name
        lab.start_programs(args=PLAIN)
        lab.web = [lab.pod("web")]
        lab.pool("pool", "10.4.15.0-10.4.15.15", "fd00:10:4:0:fa00::/124")
        lab.advertisement("all")
        for name, more in {"gone": {}, **SERVICES}.items():
            lab.service(name, lab.web, **more)
            lab.wait_address(name)
        lab.delete_service("gone")  # leaves a gap that a controller would fill if it reallocated
        wait_all_announced(lab)
        yield lab


def wait_all_announced(lab: Lab) -> None:
    for name in SERVICES:
        for ip in lab.addresses(name):
            lab.client.wait_owner(ip, tails=lab.tails)


def persistent_state(lab: Lab) -> dict[str, Any]:
    """Returns the state that an upgrade must not change."""
    services = [s for s in lab.api.items("/api/v1/namespaces/default/services") if s["metadata"]["name"] in SERVICES]
    return {"services": [({k: v for k, v in s["metadata"]["annotations"].items() if k != RECORD}, s["status"]["loadBalancer"])
                         for s in services],
            "lease": [o["metadata"]["uid"] for o in lab.api.items(LEASES)],
            "key": lab.api.get(f"/api/v1/namespaces/{NAMESPACE}/secrets/memberlist")["data"],
            **{kind: [o.get("spec") for o in lab.api.items(f"{METALLB}/{kind}")] for kind in ("ipaddresspools", "l2advertisements")}}


def conditions(lab: Lab) -> set[tuple[str, str, str]]:
    return {(o["metadata"]["name"], c["type"], c["status"])
            for path in ("/api/v1/services", f"{METALLB}/ipaddresspools") for o in lab.api.items(path)
            for c in o.get("status", {}).get("conditions", [])}


def series(lab: Lab, programs: list[Program]) -> set[tuple[str, ...]]:
    """Returns each exported metric name with its label names."""
    return {(s.split("{")[0], *re.findall(r'[{,](\w+)="', s)) for p in programs for s in lab.metrics(p)}


def replace_programs(lab: Lab, build: Path | None = None) -> None:
    for p in lab.programs():
        p.stop()
        p.binary = (build or lab.build) / p.binary.name
        p.reload()
        p.start(args=PLAIN)
        lab.wait_for(f"{p.name} is ready", lambda p=p: lab.program_ready(p), 90)  # confirming a missing permission takes up to a minute
        wait_all_announced(lab)


@pytest.mark.parametrize("release", history.EARLIER_FORMATS, indirect=True)
def test_stored_data_of_an_earlier_format_opens(running: Lab) -> None:
    """The programs are replaced one at a time, so the new ones also read the others' node reports, metadata and messages."""
    lab = running
    before, conditions_before = persistent_state(lab), conditions(lab)
    assert len(before["services"]) == len(SERVICES) and conditions_before and len(before["lease"]) == 1
    lab.kubectl("apply", "-f", str(ROOT / "manifests"))
    replace_programs(lab)
    wait_all_recorded(lab)
    assert persistent_state(lab) == before
    assert conditions_before - conditions(lab) == set()


@pytest.mark.parametrize("release", [history.FIRST_BUG_REPORT], indirect=True)
def test_bug_report_of_the_first_format_has_the_same_findings(running: Lab, release: Path) -> None:
    def plugin(tree: Path, *args: str) -> str:
        shared = shutil.copy(tree / "build/kubectl-metallb", lab.dir)  # The lab cannot see the host's temporary directory.
        return lab.sandbox.run([str(shared), *args], netns=lab.cp.name, env={"KUBECONFIG": str(lab.kubeconfig)}).stdout

    def findings(tree: Path) -> dict[str, Any]:
        status = json.loads(plugin(tree, "status", "-o", "json", "--from", report))
        return {"problems": sorted((p["level"], p["kind"], p["name"]) for p in status["problems"]),
                "services": {s["name"]: (s["level"], [(a["ip"], a["reason"], a.get("announcedBy")) for a in s.get("addresses", [])])
                             for s in status["services"]},
                "speakers": [(s["node"], s["alive"], s["links"]) for s in status["speakers"]]}

    lab, report = running, str(running.dir / "report.tar")
    lab.pool("invalid", "10.4.15.300/32")
    lab.service("pending", lab.web, annotations={"metallb.io/loadBalancerIPs": "192.0.2.1"})
    lab.service("no-pods", [])
    lab.wait_address("no-pods")
    plugin(release, "bug-report", report, "--timeout", "3")  # No kubelet serves the logs.
    then = findings(release)
    assert len(then["problems"]) >= 3 and len(then["speakers"]) == len(lab.nodes)
    assert findings(ROOT) == then


@pytest.mark.parametrize("commit", WITH_CHART)
def test_stored_helm_values_render(commit: str, tmp_path: Path) -> None:
    """With --reuse-values, Helm takes the defaults of the installed chart."""
    chart = shutil.copytree(CHART, tmp_path / "metallb")
    shutil.copy(history.extract(commit, tmp_path / "old", "charts/metallb") / "charts/metallb/values.yaml", chart)
    for kind in "Deployment", "DaemonSet":
        assert render(chart=chart).container(kind)["image"] == render().container(kind)["image"]


@pytest.mark.parametrize("how", ["images", "manifests"])
def test_upgrade_keeps_ips_conditions_and_metrics(running: Lab, how: str) -> None:
    """Upgrades one program at a time, with either the old or the current roles, CRDs and workloads."""
    lab = running
    before, conditions_before, series_before = persistent_state(lab), conditions(lab), series(lab, lab.programs())
    assert len(before["services"]) == len(SERVICES) and conditions_before and len(before["lease"]) == 1
    if how == "manifests":
        lab.kubectl("apply", "-f", str(ROOT / "manifests"))
    replace_programs(lab)
    lab.service("new", lab.web)
    lab.client.wait_owner(lab.wait_address("new"), tails=lab.tails)
    assert persistent_state(lab) == before
    assert conditions_before - conditions(lab) == set()
    lab.service("gone", lab.web)  # as before the upgrade: a counter of withdrawals appears only after the first one
    lab.client.wait_owner(lab.wait_address("gone"), tails=lab.tails)
    lab.delete_service("gone")
    lab.wait_for("all previous metrics are still exported",
                 lambda: not (lost := series_before - series(lab, lab.programs())) or NotYet(lost))
    lab.wait_for("each Service has one status", lambda: (names := sorted(
        s.get("status", {}).get("serviceName", "") for s in lab.api.items(f"{METALLB}/servicel2statuses"))) == sorted([*SERVICES, "new"])
        or NotYet(names), 40)


def wait_all_recorded(lab: Lab) -> None:
    for name in SERVICES:
        lab.wait_for(f"the IPs of {name} are recorded", lambda n=name: ",".join(lab.addresses(n)) == lab.api.get(
            f"/api/v1/namespaces/default/services/{n}")["metadata"]["annotations"].get(RECORD))


def test_upgrade_and_rollback_change_no_ip(running: Lab, release: Path) -> None:
    """A Service moves under the previous release, and the second upgrade must not undo that."""
    lab, before = running, persistent_state(running)
    replace_programs(lab)
    wait_all_recorded(lab)
    assert persistent_state(lab) == before
    replace_programs(lab, release / "build")
    assert persistent_state(lab) == before
    for request in "10.4.15.12", None:
        lab.api.patch("/api/v1/namespaces/default/services/any", {"metadata": {"annotations": {"metallb.io/loadBalancerIPs": request}}})
        lab.wait_for("the Service has moved", lambda: lab.addresses("any") == ["10.4.15.12"])
    replace_programs(lab)
    wait_all_recorded(lab)
    assert lab.addresses("any") == ["10.4.15.12"]


def test_former_ips_survive_a_rollback(running: Lab, release: Path) -> None:
    """A range is edited after the upgrade. The previous release then runs for a while, and the edit is reverted after a second upgrade."""
    def set_ranges(*ranges: str) -> None:
        lab.api.patch(f"{METALLB}/namespaces/{NAMESPACE}/ipaddresspools/pool", {"spec": {"addresses": ranges}})

    lab, before = running, persistent_state(running)
    replace_programs(lab)
    set_ranges("10.4.14.0-10.4.14.15", "10.4.15.7/32", "10.4.15.9/32", "fd00:10:4:0:fb00::/124")
    lab.wait_for("the Services have moved", lambda: all("10.4.14." in "".join(lab.addresses(name)) for name in ("any", "both")))
    moved = persistent_state(lab)
    replace_programs(lab, release / "build")
    assert persistent_state(lab) == moved
    replace_programs(lab)
    set_ranges("10.4.15.0-10.4.15.15", "fd00:10:4:0:fa00::/124")
    lab.wait_for("every Service has its IPs back", lambda: (now := persistent_state(lab)) == before or NotYet(now))


def test_the_previous_release_reads_the_former_ips_of_this_one(running: Lab, release: Path) -> None:
    """The edit is reverted after the rollback. The pool then begins with other free IPs."""
    def set_ranges(*ranges: str) -> None:
        lab.api.patch(f"{METALLB}/namespaces/{NAMESPACE}/ipaddresspools/pool", {"spec": {"addresses": ranges}})

    lab = running
    replace_programs(lab)
    before = {name: lab.addresses(name) for name in ("any", "both")}
    set_ranges("10.4.14.0-10.4.14.15", "10.4.15.7/32", "10.4.15.9/32", "fd00:10:4:0:fb00::/124")
    lab.wait_for("the Services have moved", lambda: all("10.4.14." in "".join(lab.addresses(name)) for name in before))
    assert "taken away by the configuration at" in json.dumps(lab.api.get("/api/v1/namespaces/default/services/any"))
    replace_programs(lab, release / "build")
    set_ranges("10.4.13.0-10.4.13.15", "10.4.15.0-10.4.15.15", "fd00:10:4:0:f900::/124", "fd00:10:4:0:fa00::/124")
    lab.wait_for("they have their IPs back", lambda: (now := {name: lab.addresses(name) for name in before}) == before or NotYet(now))


@pytest.mark.parametrize("gap", [1, 8], ids=["image-present", "image-pulled"])
def test_rolling_update_and_rollback_move_no_ip(labs: Labs, release: Path, gap: float) -> None:
    """Each node owns a Service, so both releases answer on behalf of each other."""
    previous = release / "build/speaker"
    s = labs.scenario(default_failback=True)
    for speaker in s.lab.speakers.values():
        speaker.binary = previous
    s.serve(*s.lab.nodes)

    def roll_out(binary: Path) -> None:
        for node in s.lab.nodes:
            s.lab.speakers[node.name].binary = binary
            s.lab.speakers[node.name].replace_pod(gap)
            s.wait_ready(node)
    for binary in (s.lab.build / "speaker", previous):
        outcome = s.measure(lambda: roll_out(binary), 7, interval=0.05, patience=3)
        assert_stayed(outcome)
        assert outcome.worst("failed") == 0 and outcome.worst("silence") < 1, outcome
        assert_no_move_reported(outcome)


@pytest.mark.parametrize("previous_on", ["owner", "standby"])
def test_cluster_that_mixes_this_version_with_the_last_release_fails_over(labs: Labs, release: Path, previous_on: str) -> None:
    previous = release / "build/speaker"
    s = labs.scenario()
    for node in s.lab.nodes:
        s.lab.speakers[node.name].binary = previous if node is getattr(s, previous_on) else s.lab.build / "speaker"
    s.serve(settle=3)
    assert_stayed(s.measure(lambda: None, 7, interval=0.05, patience=3))
    outcome = s.measure(lambda: s.power_off(s.owner), 3)
    assert_moved_once(outcome, 1.5)
    assert_move_reported(outcome, "nodeDown")
