# SPDX-License-Identifier: Apache-2.0
"""`make test` and `make test-all`: parts of the tests, cheapest first, and one plain line of counts at the end.

The gate (GATE) is what a change must pass to land: never red without a fault, and done in minutes. Everything long, or
measured in time, is in a part of its own. Under CI=true a skipped test is a failure: what cannot run there must be said.

What only came too late is tried once more, alone, after all others, and is printed either way. More than MAY_BE_LATE such
tests, and anything that was wrong, are failures at once.
"""

import argparse
import os
import sys
import time
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor

from test import lint, stages
from test.stages import FAIL, LATE, PASS, SKIP, Result

MAY_BE_LATE = 2
Part = Callable[[], Iterator[Result]]


def lab(*names: str) -> Part:
    return lambda: stages.files_stage(*(f"test/e2e/test_{name}.py" for name in names))


GATE: dict[str, Part] = {
    "lint": stages.lint_stage,
    "asan": lambda: stages.unit_stage("asan"),
    "threads": lambda: stages.unit_stage("tsan", only=stages.THREADS),
    "corpus": stages.corpus_stage,
    "rings": lambda: stages.sim_stage(250),
    "values": lambda: stages.files_stage(*(f"test/chart/test_{n}.py" for n in (
        "alerts", "invariants", "metrics_doc", "seccomp", "values"))),
    "gate-lab": stages.gate_lab_stage,
}
LONG: dict[str, Part] = {
    "release": lambda: stages.unit_stage("release"),
    "clang": lambda: stages.unit_stage("release", lint.tool("clang-14", "clang") or "clang"),
    "tsan": lambda: stages.unit_stage("tsan"),
    "model": stages.model_stage,
    "sim": lambda: stages.sim_stage(1000),
    "interop": lambda: stages.files_stage("test/interop/test_memberlist.py"),
    "controller": lab("service_lifecycle", "controller_kill", "controller_leader_election", "controller_writes", "invalid_config",
                      "controller_status", "flags", "webhook", "pool_edits", "other_load_balancers"),
    "rights": lab("rbac_upstream", "rbac_leader_lock", "rbac_audit", "network_policies"),
    "speaker": lab("link_recovery", "speaker_churn", "speaker_bad_frames", "speaker_interfaces", "speaker_node_report",
                   "speaker_election", "speaker_arp_ndp", "transient_changes", "speaker_warm_start"),
    "failover": lab("failover"),
    "faults": lab("api_faults"),
    "coming": lab("migrate_speakers", "migrate_helm", "third_party", "gitops"),
    "released": lab("previous_release"),
    "manual": lab("lab_sandbox", "demo", "cli", "metrics", "docs", "docs_live"),
    "chart": lambda: stages.files_stage("test/chart/test_install.py", "test/chart/test_users.py"),
    "images": stages.images_test_stage,
    "cluster": stages.cluster_stage,
    "soak": stages.soak_stage,
    "boards": stages.boards_stage,
}
PARTS = {**GATE, **LONG}
# The lab mostly waits. These only compute, and get the processor time that it leaves.
WAITS, BESIDE = "gate-lab", ("values", "rings")


class Count:
    def __init__(self) -> None:
        self.of = {PASS: 0, FAIL: 0, SKIP: 0}
        self.late: list[Result] = []
        self.strict = os.environ.get("CI") == "true"

    def take(self, r: Result) -> None:
        if r.verdict == LATE:
            self.late.append(r)
            print(f"LATE: {r.name}\n{r.words}".rstrip(), flush=True)
            return
        verdict, words = r.verdict, r.words
        if verdict == SKIP and self.strict:
            verdict, words = FAIL, f"skipped, which CI does not allow: {words}"
        self.of[verdict] += 1
        if verdict != PASS:
            print(f"{verdict.upper()}: {r.name}\n{words}".rstrip(), flush=True)

    def again(self) -> None:
        """What was late, now that nobody else runs."""
        late, self.late = self.late, []
        for r in late:
            second = stages.run_pytest(r.name, env=r.env) if len(late) <= MAY_BE_LATE else [r]
            if all(s.verdict == PASS for s in second):
                print(f"late: {r.name} (in time when it ran alone)", flush=True)
                self.take(Result(r.name, PASS))
            else:
                self.take(Result(r.name, FAIL, second[0].words))

    def __str__(self) -> str:
        return f"{self.of[PASS]} passed, {self.of[FAIL]} failed, {self.of[SKIP]} skipped"


def in_spare_time(name: str) -> tuple[float, list[Result]]:
    """For a thread of its own: on Linux the priority is the thread's, and that of what it starts."""
    os.nice(19)
    begun = time.monotonic()
    results = list(PARTS[name]())
    return time.monotonic() - begun, results


def count(total: Count, name: str, results: Iterable[Result], took: float = 0) -> None:
    begun, before = time.monotonic() - took, dict(total.of)
    print(f"== {name}", flush=True)
    for r in results:
        total.take(r)
    mine = {k: total.of[k] - before[k] for k in before}
    print(f"   {mine[PASS]} passed, {mine[FAIL]} failed, {mine[SKIP]} skipped in {time.monotonic() - begun:.0f} s", flush=True)


def run(total: Count, names: list[str]) -> None:
    beside = [name for name in BESIDE if name in names and WAITS in names]
    for name in (n for n in names if n not in beside):
        with ThreadPoolExecutor(1) as pool:
            others = {n: pool.submit(in_spare_time, n) for n in beside if name == WAITS}
            count(total, name, PARTS[name]())
            for other, future in others.items():
                took, results = future.result()
                count(total, f"{other}, beside {name}", results, took)


def main() -> int:
    ap = argparse.ArgumentParser(description="Runs the tests; without names, the gate.")
    ap.add_argument("parts", nargs="*", choices=[[], "all", *PARTS], help="parts to run; all: every one")
    names = ap.parse_args().parts or list(GATE)
    total = Count()
    run(total, list(PARTS) if "all" in names else names)
    total.again()
    print(total)
    return 1 if total.of[FAIL] or not total.of[PASS] else 0


if __name__ == "__main__":
    sys.exit(main())
