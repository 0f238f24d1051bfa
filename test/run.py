# SPDX-License-Identifier: Apache-2.0
"""`make test` and `make test-all`: runs the test parts and prints one summary line.

GATE holds the parts that a change must pass to merge. They must not be flaky and must finish in minutes. Long and timing-sensitive tests
are in LONG. With CI=true a skipped test is a failure, so that CI cannot omit a test silently.

A test that only timed out (LATE) is retried once, on its own, after all others, and is printed either way. If more than MAX_RETRIED tests
time out, all of them fail. No other failure is retried.

Except in `make test` and in CI, a run skips what has already passed on this tree (test/record.py). AGAIN=1 runs everything."""

import argparse
import itertools
import json
import os
import subprocess
import sys
import time
from collections.abc import Iterable, Iterator
from functools import partial

from test import image_builds, record, stages
from test.background import Part, run_beside, run_side_by_side
from test.image_builds import ALL_PLATFORMS, NATIVE, PREVIOUS_RELEASE
from test.lab.sandbox import ROOT
from test.record import Record, Step, say
from test.results import EARLIER, FAIL, LATE, PASS, SKIP, Result
from test.schedule import Needs
from test.tree import Tree

MAX_RETRIED = 2
SLOWEST_SHOWN = 10
LAB_GOGC = "300"  # Kubernetes and Helm take most of the CPU time of the long parts, and need less if they collect garbage less often


def e2e(folder: str, *names: str) -> Part:
    return lambda: stages.files_stage(*(f"test/e2e/{folder}/test_{name}.py" for name in names))


def after_setup(option: str, part: Part) -> Iterator[Result]:
    """Runs `test/deps` with an option, and then the part that needs it."""
    if subprocess.run([ROOT / "test/deps", option]).returncode != 0:
        yield Result(f"test/deps {option}", FAIL, "the setup failed; the lines above give the reason")
        return
    yield from part()


def whole_folder(folder: str) -> Part:
    return e2e(folder, *sorted(path.stem.removeprefix("test_") for path in (ROOT / "test/e2e" / folder).glob("test_*.py")))


GATE: dict[str, Part] = {
    "lint": stages.lint_stage,
    "asan": lambda: stages.unit_stage("asan"),
    "threads": lambda: stages.unit_stage("tsan", only=stages.THREADS),
    "corpus": stages.corpus_stage,
    "sim-quick": lambda: itertools.chain(stages.sim_stage(250, 250), stages.sim_asan_stage()),
    "values": lambda: stages.templates_stage("alerts", "gitops_edit", "invariants", "metrics_doc", "seccomp", "value_forms", "values"),
    "scripts": lambda: iter(stages.run_pytest(*(f"test/make/test_{n}.py" for n in ("awk", "c23", "portability", "bench")), as_root=False)),
    "gate-lab": stages.gate_lab_stage,
}
LONG: dict[str, Part] = {
    "release": lambda: stages.unit_stage("release", judge_speed=True),
    "clang": lambda: stages.unit_stage("release", "clang"),
    "clang-asan": lambda: stages.unit_stage("asan", "clang", judge_speed=True),
    "tsan": lambda: stages.unit_stage("tsan"),
    "model": stages.model_stage,
    "sim": lambda: stages.sim_stage(1000, 20000),
    "mutation": lambda: (r for subject in ("failover", "bgp") for r in stages.mutation_stage(subject)),
    "interop": lambda: stages.files_stage("test/interop/test_memberlist.py"),
    "controller": e2e("controller", "service_lifecycle", "controller_kill", "controller_leader_election", "controller_writes",
                      "invalid_config", "controller_status", "flags", "webhook", "pool_edits", "other_load_balancers", "tenants",
                      "restore", "former_ips", "former_ip_in_use", "unreachable"),
    "rbac": e2e("access", "rbac_upstream", "rbac_leader_lock", "rbac_audit", "network_policies"),
    "speaker": e2e("speaker", "link_recovery", "speaker_churn", "speaker_bad_frames", "speaker_interfaces", "speaker_node_report",
                   "speaker_election", "speaker_arp_ndp", "transient_changes", "speaker_warm_start", "speaker_floating_ip"),
    "failover": e2e("failover", "failover", "failover_stay", "failover_move", "failover_forwarding", "failover_conflicts",
                    "failover_eligibility", "failover_pod_network", "failover_aftermath", "restarts", "pods", "links", "two_interfaces",
                    "used_ips", "unusual_networks", "pauses", "self_test", "slow_handover"),
    "bgp": lambda: after_setup("--bgp", whole_folder("bgp")),
    "kernel": lambda: stages.kernel_stage("test/kernel/test_networks.py", "test/kernel/test_failover.py", "test/kernel/test_bgp_vrf.py"),
    "faults": e2e("access", "api_faults", "api_access", "etcd_restore", "slow_cpu"),
    "migration": e2e("migration", "migrate_speakers", "migrate_helm", "third_party", "gitops"),
    "upgrade": e2e("migration", "previous_release"),
    "docs": e2e("docs", "lab_sandbox", "lab_outage", "demo", "metrics", "docs", "docs_live", "docs_static", "docs_failures",
                "docs_gitops", "docs_restore", "monitored_states"),
    "plugin": e2e("plugin", "cli", "plan_files", "connection", "advice", "reclaim", "reclaim_changes"),
    "site": lambda: after_setup("--site", lambda: stages.files_stage("test/site/test_site.py", variants=())),
    "chart": lambda: stages.files_stage("test/chart/test_install.py", "test/chart/test_users.py", "test/chart/test_first_steps.py",
                                        "test/chart/test_programs.py", "test/chart/test_bgp_upgrade.py",
                                        "test/chart/test_deployed_images.py", "test/chart/test_uninstall.py"),
    "helm4": lambda: stages.files_stage(*(f"test/chart/test_{n}.py" for n in ("values", "invariants", "install", "first_steps")),
                                        "test/chart/test_value_forms.py", "test/e2e/migration/test_migrate_helm.py",
                                        "test/chart/test_bgp_upgrade.py", "test/chart/test_uninstall.py", env=(("TEST_HELM", "helm4"),)),
    "versions": lambda: stages.files_stage("test/versions/test_kubernetes.py", variants=("release",)),
    "makefile": lambda: stages.files_stage("test/make/test_makefile.py", "test/make/test_workflows.py", "test/make/test_runner.py",
                                           "test/make/test_deps.py", variants=("release",)),
    "user": lambda: stages.files_stage("test/make/test_ordinary_user.py", variants=()),
    "compilers": lambda: stages.files_stage("test/make/test_compilers.py", variants=()),
    "images": stages.images_stage,
    "cluster": stages.cluster_stage,
    "release-pipeline": lambda: after_setup("--containerd", stages.release_pipeline_stage),
    "make-migrate": lambda: after_setup("--containerd", stages.migrate_stage),
    "soak": stages.soak_stage,
    "platforms": stages.platforms_stage,
}
PARTS = {**GATE, **LONG}
# The order of the whole gate. The lab tests mostly wait, so all work that only computes runs beside them. The unit tests
# that have an event loop or threads run afterwards, because load could delay their timers.
LAB = "gate-lab"
AFTER_LAB: dict[str, Part] = {
    "asan, with an event loop": lambda: stages.unit_stage("asan", select=stages.waits),
    "threads": GATE["threads"],
}
BESIDE_LAB: dict[str, Part] = {
    "asan, without an event loop": lambda: stages.unit_stage("asan", select=lambda path: not stages.waits(path)),
    **{name: part for name, part in GATE.items() if name not in (LAB, "asan", "threads")},
    "build of threads": lambda: stages.build_units("tsan", only=stages.THREADS),
}
# What the long parts need; test/schedule.py says which may then run together. A part that is named in none of these mostly waits.
TIMING_SENSITIVE = ("failover", "cluster", "bgp", "controller", "kernel", "docs", "speaker", "migration", "soak", "interop", "release",
                    "clang-asan")
CPU_BOUND = ("images", "platforms", "compilers", "tsan", "clang", "sim", "mutation", "model", "release", "clang-asan")
SPLIT = ("make-migrate", "release-pipeline")  # each has stages.CLUSTERS processes
# These start right after the timed parts, so that no long part runs alone at the end.
LONGEST = ("platforms", "make-migrate", "release-pipeline", "compilers", "upgrade", "helm4", "chart")
IMAGES_OF = {"images": {NATIVE}, "soak": {NATIVE}, "make-migrate": {NATIVE}, "cluster": {NATIVE, PREVIOUS_RELEASE},
             "platforms": {ALL_PLATFORMS}, "release-pipeline": {ALL_PLATFORMS, PREVIOUS_RELEASE}}


class Totals:
    def __init__(self) -> None:
        self.counts = {PASS: 0, FAIL: 0, SKIP: 0}
        self.late: list[Result] = []
        self.earlier = 0  # how many of the passed tests did not run again
        self.strict = os.environ.get("CI") == "true"

    def add(self, r: Result) -> None:
        if r.outcome == LATE:
            self.late.append(r)
            print(f"LATE: {r.name}\n{r.message}".rstrip(), flush=True)
            return
        outcome, message = r.outcome, r.message
        if outcome == EARLIER:
            self.earlier += 1
            outcome = PASS
        if outcome == SKIP and self.strict:
            outcome, message = FAIL, f"skipped, which CI does not allow: {message}"
        self.counts[outcome] += 1
        if outcome != PASS:
            print(f"{outcome.upper()}: {r.name}\n{message}".rstrip(), flush=True)

    def retry_late(self) -> None:
        """Retries the tests that timed out, now that nothing else is running."""
        late, self.late = self.late, []
        for r in late:
            second = stages.run_pytest(r.name, env=r.env) if len(late) <= MAX_RETRIED else [r]
            if all(s.outcome == PASS for s in second):
                print(f"late: {r.name} (in time when it ran alone)", flush=True)
                self.add(Result(r.name, PASS))
                record.current.confirm(r)
            else:
                self.add(Result(r.name, FAIL, second[0].message))

    def __str__(self) -> str:
        return f"{self.counts[PASS]} passed, {self.counts[FAIL]} failed, {self.counts[SKIP]} skipped"


def count_part(total: Totals, name: str, results: Iterable[Result], took: float = 0) -> list[Result]:
    started, before, earlier = time.monotonic() - took, dict(total.counts), total.earlier
    say(f"== {name}")
    counted = []
    for r in results:
        total.add(r)
        counted.append(r)
    added = {k: total.counts[k] - before[k] for k in before}
    note = f" ({total.earlier - earlier} in an earlier run)" if total.earlier > earlier else ""
    say(f"   {added[PASS]} passed{note}, {added[FAIL]} failed, {added[SKIP]} skipped in {time.monotonic() - started:.0f} s")
    return counted


def gate_reports() -> Iterator[tuple[str, Iterable[Result], float]]:
    yield "build", stages.built("the lab", "release", "asan"), 0  # before the parts that would build the same files
    for name, results, took in run_beside(LAB, GATE[LAB], BESIDE_LAB):
        yield name if name == LAB else f"{name}, beside {LAB}", results, took
    for name, part in AFTER_LAB.items():
        yield name, part(), 0


def run_gate(total: Totals) -> None:
    """The gate is one step of the record, because it takes only minutes."""
    step = Step("the gate")
    if earlier := record.current.skip(step):
        count_part(total, step.name, earlier)
        return
    record.current.finish(step, [*count_part(total, *report) for report in gate_reports()])


def resumable(name: str) -> Part:
    return partial(record.current.resume, Step(f"part {name}"), PARTS[name])


def long_needs(names: list[str]) -> dict[str, Needs]:
    """Returns the parts in the order in which they should start. The timed ones come first, because they make the best use of the
    machine in pairs."""
    timed = [name for name in TIMING_SENSITIVE if name not in CPU_BOUND]
    waiting = [name for name in LONG if name not in CPU_BOUND]
    return {name: Needs(name in TIMING_SENSITIVE, name in CPU_BOUND, stages.CLUSTERS if name in SPLIT else 1)
            for name in (*timed, *LONGEST, *waiting, *CPU_BOUND) if name in names}


def run_long(total: Totals, names: list[str]) -> None:
    os.environ.setdefault("LAB_GOGC", LAB_GOGC)
    count_part(total, "build", stages.built("the labs", "release", "asan", "tsan"))  # so that no part replaces a program that is in use
    for images in sorted({*IMAGES_OF.get(name, ()) for name in names}):
        count_part(total, f"build of the images, {images}", image_builds.build(images))  # so that no part compiles beside a timed one
    for name, results, took in run_side_by_side({name: resumable(name) for name in names}, long_needs(names)):
        count_part(total, name, results, took)


def run(total: Totals, names: list[str]) -> None:
    """Runs the parts of the gate first. Only the whole gate runs side by side, because its order splits some of them."""
    names = list(dict.fromkeys(names))
    if set(GATE) <= set(names):
        run_gate(total)
        names = [name for name in names if name not in GATE]
    long = [name for name in names if name in LONG]
    side_by_side = long if len(long) > 1 else []
    for name in sorted(names, key=lambda name: name in LONG):
        if name not in side_by_side:
            count_part(total, name, resumable(name)())
    if side_by_side:
        run_long(total, side_by_side)


def open_record(is_make_test: bool) -> Record:
    if is_make_test or os.environ.get("CI") == "true":
        return Record()
    try:
        return Record(Tree(ROOT), again=os.environ.get("AGAIN") == "1")
    except subprocess.CalledProcessError as e:
        say(f"WARNING: this run cannot be resumed, because git cannot read the checkout:\n{e.stderr.decode(errors='replace').rstrip()}")
        return Record()


def print_summary(total: Totals) -> None:
    if slowest := record.current.slowest(SLOWEST_SHOWN):
        say("== the slowest test files of this run")
        for step, seconds in slowest:
            say(f"   {seconds:5.0f} s  {step}")
    if total.earlier:
        say(f"{total.earlier} of the passed tests did not run again, because they had passed on this tree. AGAIN=1 runs them all.")
    print(total)


def main() -> int:
    ap = argparse.ArgumentParser(description="Runs the tests. Without arguments, runs the parts of `make test`.")
    ap.add_argument("parts", nargs="*", metavar="PART", help=f"all, or any of: {' '.join(PARTS)}")
    ap.add_argument("--list", action="store_true", help="print the long parts as an output of a GitHub Actions step, and exit")
    args = ap.parse_args()
    names = args.parts or list(GATE)
    if unknown := [name for name in names if name not in ("all", *PARTS)]:
        ap.error(f"there is no part {unknown[0]}. Choose all, or any of: {' '.join(PARTS)}")
    if args.list:
        print(f"parts={json.dumps(list(LONG))}")
        return 0
    record.current = open_record(is_make_test=not args.parts)
    total = Totals()
    run(total, list(PARTS) if "all" in names else names)
    total.retry_late()
    print_summary(total)
    return 1 if total.counts[FAIL] or not total.counts[PASS] else 0


if __name__ == "__main__":
    sys.exit(main())
