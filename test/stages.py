# SPDX-License-Identifier: Apache-2.0
"""Runs each kind of test. A stage yields one Result for each test that ran, and a failed Result if its build fails."""

import os
import random
import re
import subprocess
import sys
import tempfile
import threading
import time
import xml.etree.ElementTree as ET
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from test import lint, progress, record
from test.background import Part, run_side_by_side
from test.image_builds import NO_CONTAINER_TOOL
from test.lab import root
from test.platforms import platforms
from test.record import Step, say
from test.results import FAIL, LATE, PASS, SKIP, Env, Result
from test.schedule import Needs, split

ROOT = lint.ROOT
MAKE_LOCK = threading.Lock()  # concurrent parts share build/
# These need a cluster of their own, because reflectors back off for up to a minute after them.
ALONE = ["test/cluster/test_soak.py"]
PROGRESS_POLL_S = 1
CLUSTERS = 2  # of a part whose files are split
# Rough times, which only balance the clusters of a part. Any other file counts as one minute.
MINUTES = {f"test/{folder}/test_{name}.py": minutes for folder, files in {
    "migrate": {"migrate": 42, "dead_ends": 18, "argo": 18, "failed_requests": 9, "going_back": 5, "argo_removal": 4, "bitnami": 4,
                "flux": 4, "install_examples": 4},
    "release": {"bare_deploy": 16, "guides": 14, "deploy": 8, "tools": 8, "dist": 7, "newest_builders": 7, "publish": 6, "rootless": 3},
}.items() for name, minutes in files.items()}
RUN_UNITS = ROOT / "test/unit/run"
UNIT_TIMEOUT_S = 1800  # only catches a hang: the longest program takes 120 s under TSan
LATE_MESSAGE = re.compile(r"\bLate: not within ")  # the message of a timed-out wait in test/lab/process.py
# These unit tests depend on the real clock or on threads, so they do not run beside CPU-heavy tests.
TIMED = re.compile(r"check_(dataplane.*|key_rotation|relist|memtrim|base)$")
# These unit tests start first, so that no long test runs alone at the end.
LONGEST = ("check_webhook", "check_l2control", "check_informer", "check_manager_nodes", "check_reconciler", "check_memberlist_transport",
           "check_reach", "check_dataplane_links", "check_failover_legacy", "check_failover_moves", "check_ipam_model")
# A program that calls none of these functions only computes, so load can delay it but cannot change its result.
WAITING_CALLS = re.compile(r" (uv_run|pthread_create|posix_spawnp?|u?sleep|nanosleep)\b")
# These unit tests use a second thread or libuv's thread pool. The gate runs them under TSan.
THREADS = ("base", "bgp_thread", "candidate_list", "curl_uv", "dataplane", "dataplane_join", "dataplane_links", "dataplane_ndp",
           "dataplane_nodes", "dataplane_probe", "http_server_tls", "key_rotation", "kube", "metrics", "relist", "telemetry", "warm_start",
           "webhook")
# Rare schedules from longer runs of the simulator, with what each shows.
RARE_SCHEDULES = {
    "a handover behind a partition, in which MetalLB does better": ["--event-seed", "9200514"],
    "a conflict that is decided by name, in which MetalLB does better": ["--event-seed", "9203526"],
    "a used IP for which a kernel answers": ["--failover-seed", "32420"],
    "a recovered node without a witness": ["--failover-seed", "30126"],
    "a recovered node that has never reached the owner": ["--failover-seed", "29433"],
    "a leave among members that fast-ping each other": ["--seed", "16018"],
}


def make(*args: str) -> subprocess.CompletedProcess:
    with MAKE_LOCK:
        return subprocess.run(["make", "-s", "-j2", *args], cwd=ROOT, capture_output=True, text=True)


def lint_stage() -> Iterator[Result]:
    for check in lint.CHECKS:
        name, findings = f"lint {check.__name__.removeprefix('check_')}", "".join(f"{line}\n" for line in check()[:40])
        only_warns = check in lint.UNPINNED and os.environ.get("WERROR") != "1"
        if findings and only_warns:
            print(f"WARNING: {name} has findings, which are errors only with WERROR=1\n{findings}", flush=True)
        else:
            yield Result(name, FAIL if findings else PASS, findings)


# ---- unit tests ----


def run_unit(path: Path, command: list[str] | None = None, timeout_s: int = UNIT_TIMEOUT_S, fork: bool = True,
             judge_speed: bool = False) -> list[Result]:
    """Runs one check_X binary and returns a Result for each test in its TAP log."""
    with tempfile.TemporaryDirectory() as d:
        tap = Path(d) / "tap"
        env = dict(os.environ, CK_TAP_LOG_FILE_NAME=str(tap), CK_VERBOSITY="silent", CK_TIMEOUT_MULTIPLIER="4",
                   CK_DEFAULT_TIMEOUT="30", CK_FORK="yes" if fork else "no", ASAN_OPTIONS="detect_stack_use_after_return=1",
                   TSAN_OPTIONS="halt_on_error=1", JUDGE_SPEED=str(int(judge_speed)))
        try:
            r = subprocess.run(command or [RUN_UNITS, path], cwd=ROOT, env=env, capture_output=True, text=True, timeout=timeout_s,
                               errors="replace")
        except subprocess.TimeoutExpired:
            return [Result(str(path), FAIL, f"still running after {timeout_s} s")]
        rows = []
        lines = tap.read_text(errors="replace").split("\n") if tap.exists() else []
        for line in lines:
            if line.startswith(("ok ", "not ok ")):
                bad = line.startswith("not ok")
                rows.append(Result(f"{path.name}: {line.split(' - ', 1)[-1]}", FAIL if bad else PASS,
                                   (r.stdout + r.stderr)[-3000:] if bad else ""))
        complete = f"1..{len(rows)}" in lines  # this last line is missing if a test called exit(0) and so skipped the rest
        if not rows or not complete or (r.returncode != 0 and all(row.outcome == PASS for row in rows)):
            rows.append(Result(str(path), FAIL, f"exit code {r.returncode} after {len(rows)} tests\n{(r.stdout + r.stderr)[-3000:]}"))
        return rows


def run_together(path: Path, command: list[str] | None = None, judge_speed: bool = False) -> list[Result]:
    """Runs all tests of a binary in one process, because under a sanitizer or qemu a fork costs more than most tests.

    After a failure the tests run again in separate processes, which gives a clearer report. The failure counts even if that run passes.
    The programs in TIMED always fork.
    """
    if TIMED.match(path.name):
        return run_unit(path, command, judge_speed=judge_speed)
    rows = run_unit(path, command, judge_speed=judge_speed, fork=False)
    if all(r.outcome == PASS for r in rows):
        return rows
    alone = run_unit(path, command, judge_speed=judge_speed)
    return alone if any(r.outcome == FAIL for r in alone) else [r for r in rows if r.outcome == FAIL]


def waits(program: Path) -> bool:
    """Returns True if a dynamically linked test program has an event loop, threads or child processes, or sleeps."""
    imports = subprocess.run(["nm", "--dynamic", "--undefined-only", program], capture_output=True, text=True, check=True).stdout
    return bool(WAITING_CALLS.search(imports))


def unit_programs(variant: str, cc: str, only: tuple[str, ...]) -> list[Path]:
    tests = sorted(p.stem for p in (ROOT / "test/unit").rglob("check_*.c") if not only or p.stem.removeprefix("check_") in only)
    where = ROOT / "build" / ("" if variant == "release" else variant) / ("clang/unit" if "clang" in cc else "unit")
    return [where / t for t in sorted(tests, key=lambda t: t not in LONGEST)]


def build_units(variant: str, cc: str = "gcc", only: tuple[str, ...] = ()) -> Iterator[Result]:
    """Yields a Result only if the build fails."""
    r = make(f"VARIANT={variant}", f"CC={cc}", "-k", *(str(p.relative_to(ROOT)) for p in unit_programs(variant, cc, only)))
    if r.returncode != 0:
        yield Result(f"build of unit tests, {variant} {cc}", FAIL, r.stderr[-3000:])


def unit_stage(variant: str, cc: str = "gcc", only: tuple[str, ...] = (), select: Callable[[Path], bool] = lambda _: True,
               judge_speed: bool = False) -> Iterator[Result]:
    """Builds the unit tests named in `only`, or all of them, and runs the programs that `select` accepts. `judge_speed` adds the
    time limits that have less than tenfold room."""
    yield from build_units(variant, cc, only)
    programs = [p for p in unit_programs(variant, cc, only) if p.exists() and select(p)]
    cpus = os.cpu_count() or 2
    run = partial(run_together if "san" in variant else run_unit, judge_speed=judge_speed)
    for timed, workers in ((False, 2 * cpus), (True, cpus)):
        with ThreadPoolExecutor(workers) as pool:
            for rows in pool.map(run, [p for p in programs if bool(TIMED.match(p.name)) == timed]):
                yield from (Result(f"{variant} {cc} {r.name}", r.outcome, r.message) for r in rows)


def model_stage() -> Iterator[Result]:
    """Checks random allocator operations against a naive model. MODEL_SEED repeats a run."""
    path, seed = ROOT / "build/unit/check_ipam_model", os.environ.get("MODEL_SEED") or str(random.randrange(2**32))
    ops = os.environ.get("MODEL_OPS", "1000000")
    print(f"   MODEL_SEED={seed} MODEL_OPS={ops}", flush=True)
    built = make(str(path.relative_to(ROOT)))
    if built.returncode != 0:
        yield Result("build of the model", FAIL, built.stderr[-3000:])
        return
    yield from run_unit(path, ["env", f"MODEL_SEED={seed}", f"MODEL_OPS={ops}", str(path)], timeout_s=3600)


def corpus_stage() -> Iterator[Result]:
    """Replays the corpora under clang's sanitizers, which `make fuzz` uses too. gcc's miss some of its findings, such as NULL + 0."""
    built = make("VARIANT=asan", "CC=clang", "fuzzers")
    if built.returncode != 0:
        yield Result("build of fuzz targets", FAIL, built.stderr[-3000:])
        return
    for src in sorted((ROOT / "test/fuzz").glob("fuzz_*.c")):
        target = ROOT / "build/asan/clang/fuzz" / src.stem
        corpus = ROOT / "test/corpus" / src.stem.removeprefix("fuzz_")
        r = subprocess.run([str(target), str(corpus)], cwd=ROOT, capture_output=True, text=True, errors="replace",
                           timeout=UNIT_TIMEOUT_S)
        yield Result(f"corpus {corpus.name}", PASS if r.returncode == 0 else FAIL, (r.stdout + r.stderr)[-3000:])


def sim_stage(rounds: int, failover_rounds: int) -> Iterator[Result]:
    """Simulates random fault schedules for memberlist and for failover, and single events for failover's judge. Then
    checks that each injectable bug is caught.

    $SIM_ROUNDS replaces both numbers of schedules."""
    rounds, failover_rounds = (int(os.environ.get("SIM_ROUNDS", n)) for n in (rounds, failover_rounds))
    built = make("sim")
    if built.returncode != 0:
        yield Result("build of the simulator", FAIL, built.stderr[-3000:])
        return

    def run(args: list[str]) -> subprocess.CompletedProcess:
        return subprocess.run([str(ROOT / "build/sim"), *args], cwd=ROOT, capture_output=True, text=True)

    faults = run(["--faults"]).stdout.split()
    chunks = [(f"sim {what}seeds from {first}", ["--first", str(first), flag, str(min(size, n - first))])
              for what, flag, n, size in (("", "--rounds", rounds, 250), ("failover ", "--failover-rounds", failover_rounds, 1000),
                                          ("single events, ", "--events", max(failover_rounds, 1000), 1000),
                                          ("lost routes, ", "--lost-routes", min(failover_rounds, 3000), 1000),
                                          ("long outages, ", "--long-outages", min(failover_rounds // 50, 100), 50),
                                          ("brief refusals, ", "--refusals", min(failover_rounds, 3000), 1000),
                                          ("outages of a standby, ", "--standby-outages", min(failover_rounds, 3000), 1000),
                                          ("freezes, ", "--freezes", min(failover_rounds, 1500), 500),
                                          ("flapping links, ", "--flaps", min(failover_rounds // 2, 3000), 500),
                                          ("reverts to a snapshot, ", "--reverts", min(failover_rounds, 3000), 1000),
                                          ("histories, ", "--histories", min(failover_rounds // 10, 500), 100))
              for first in range(0, n, size)]
    chunks += [(f"sim {what}", args) for what, args in RARE_SCHEDULES.items()]
    with ThreadPoolExecutor(2) as pool:
        for (name, _), r in zip(chunks, pool.map(lambda c: run(c[1]), chunks)):
            yield Result(name, PASS if r.returncode == 0 else FAIL, (r.stdout + r.stderr)[-3000:])
        # With a failover bug, the simulator reports only the invariant that must catch it.
        runs = {"failover": ["--failover-rounds", "249"], "event": ["--events", "1000"]}
        for fault, r in zip(faults, pool.map(lambda f: run(["--fault", f, *runs.get(f.split("-")[0], ["--rounds", "249"])]), faults)):
            noticed = r.returncode == 1 and "FAILED" in r.stdout
            yield Result(f"sim notices {fault}", PASS if noticed else FAIL, r.stdout[-1000:] + r.stderr[-1000:])


def sim_asan_stage() -> Iterator[Result]:
    """Runs a few seeds of each kind under ASan and UBSan."""
    built = make("VARIANT=asan", "sim")
    if built.returncode != 0:
        yield Result("build of the simulator, asan", FAIL, built.stderr[-3000:])
        return
    for flag, n in (("--rounds", 10), ("--failover-rounds", 20), ("--events", 50), ("--lost-routes", 10), ("--long-outages", 1),
                    ("--refusals", 5), ("--standby-outages", 5), ("--freezes", 10), ("--flaps", 3), ("--reverts", 10),
                    ("--histories", 1)):
        r = subprocess.run([str(ROOT / "build/asan/sim"), flag, str(n)], cwd=ROOT, capture_output=True, text=True, errors="replace")
        yield Result(f"asan sim {flag}", PASS if r.returncode == 0 else FAIL, (r.stdout + r.stderr)[-3000:])


def mutation_stage(name: str) -> Iterator[Result]:
    """Forces each condition of a subject to true and to false, and expects a unit test or a short simulation to fail."""
    from test.mutation import cases, hunt, subjects  # not at the top, because `make list-parts` runs without the parser's package

    subject = subjects.SUBJECTS[name]
    try:
        hunt.read_list(subject)
        mutants = cases.instrument(subject)
    except cases.SetupError as e:
        yield Result(f"mutation of {name}", FAIL, str(e))
        return
    built = make(*cases.make_arguments(subject, subject.programs))
    if built.returncode != 0:
        yield Result(f"build of the mutants of {name}", FAIL, built.stderr[-3000:])
        return
    tests = [case for program in subject.programs for case in cases.cases_of(subject, program)]
    hunt.hunt(subject, mutants, tests, jobs=2)
    for requirement, lines in hunt.findings(subject, mutants, tests).items():
        print(f"   {requirement}: {'no' if lines else 'yes'}", flush=True)
        yield Result(requirement, FAIL if lines else PASS, "\n".join(lines))


# ---- tests in Python ----


def read_junit(xml: Path, env: Env) -> Iterator[Result]:
    """Reads pytest's JUnit report. Each Result is named by its pytest node ID, so that the test can be rerun."""
    for c in ET.parse(xml).getroot().iter("testcase") if xml.exists() else []:
        if c.get("name") is None:  # pytest leaves an empty element for a test that was interrupted
            continue
        module, *classes = re.split(r"\.(?=Test)", c.get("classname") or "")
        name = "::".join((f"{module.replace('.', '/')}.py", *classes, c.attrib["name"]))
        bad = [x.get("message") or "" for x in c if x.tag in ("failure", "error")]
        skipped = c.find("skipped")
        if bad:
            yield Result(name, LATE if all(LATE_MESSAGE.search(m) for m in bad) else FAIL, bad[0][:500], env)
        elif skipped is not None:
            yield Result(name, SKIP, skipped.get("message") or "")
        else:
            yield Result(name, PASS)


def run_watched(command: list[str], env: Env, watch: Callable[[], None]) -> tuple[int, str]:
    """Calls `watch` regularly while a command runs. Returns its exit code and output."""
    with subprocess.Popen(command, cwd=ROOT, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                          errors="replace", env={**os.environ, **dict(env)}) as process:
        try:
            while True:
                try:
                    output = "".join(process.communicate(timeout=PROGRESS_POLL_S))
                    return process.returncode, output
                except subprocess.TimeoutExpired:
                    watch()
        finally:
            process.kill()  # does nothing if it has exited


def pytest_results(what: list[str], limit_s: int, env: Env, as_root: bool, watch: Callable[[], None] = lambda: None) -> list[Result]:
    """Runs pytest in a new process, so that two labs never share state. limit_s is the timeout of each test."""
    with tempfile.TemporaryDirectory() as d:
        xml = Path(d) / "junit.xml"
        prefix = [root.PRIVILEGED] if as_root else []
        code, output = run_watched([*prefix, sys.executable, "-m", "pytest", "-q", f"--rootdir={ROOT}", f"--junitxml={xml}",
                                    f"--timeout={limit_s}", *what], env, watch)
        rows = list(read_junit(xml, env))
    good = all(row.outcome in (PASS, SKIP) for row in rows)
    if not rows or (code != 0 and good):
        rows.append(Result(" ".join(w for w in what if not w.startswith("-")), FAIL, f"pytest ended with {code}, {len(rows)} tests"))
    if not good or code != 0:
        say(output[-20000:])
    return rows


def run_pytest(*what: str, limit_s: int = 1800, env: Env = (), as_root: bool = True) -> list[Result]:
    """Runs tests without the record: those of the gate, and retries."""
    begun = time.monotonic()
    rows = pytest_results(list(what), limit_s, env, as_root)
    say(f"   {' '.join(Path(w).stem for w in what if not w.startswith('-'))}: {len(rows)} in {time.monotonic() - begun:.0f} s")
    return rows


class FileWatcher:
    """Prints and records the files of one pytest process, each as it ends."""

    def __init__(self, path: Path, env: Env) -> None:
        self.path, self.env = path, env
        self.reported: set[str] = set()

    def report(self, name: str, file: progress.FileProgress) -> None:
        self.reported.add(name)
        step = Step(name, self.env)
        record.current.seconds[step] = file.seconds
        tests = file.tests if file.ended == file.tests else f"{file.ended} of {file.tests}"
        say("\n      ".join((f"   {step}: {tests} in {file.seconds:.0f} s", *file.not_passed)))

    def poll(self) -> None:
        files = progress.read(self.path)
        ended = {name: file for name, file in files.items() if file.ended == file.tests}
        if len(ended) == len(files):
            return  # pytest can still fail after its last test, so the last file waits for the exit code
        for name in [name for name in ended if name not in self.reported]:
            if not files[name].not_passed:
                record.current.store(Step(name, self.env), files[name].tests)
            self.report(name, files[name])

    def finish(self, rows: list[Result]) -> Iterator[Result]:
        """Judges the files by pytest's results. Yields a failure if tests were left out although nothing failed."""
        files = progress.read(self.path)
        general = [r for r in rows if progress.file_of(r.name) not in files or "::" not in r.name]
        general_failures = [r for r in general if r.outcome != SKIP]
        for name, file in files.items():
            own = [r for r in rows if r.name.startswith(f"{name}::")]
            is_complete = file.ended == file.tests
            is_stored = name in self.reported and not file.not_passed
            if is_complete and not is_stored:
                record.current.finish(Step(name, self.env), own + general_failures)
            if name not in self.reported:
                self.report(name, file)
        left_out = sum(file.tests - file.ended for file in files.values())
        has_failed = any(r.outcome == FAIL for r in rows)
        if left_out and not has_failed:
            yield Result(" ".join(files), FAIL, f"pytest ended before {left_out} of the tests had run")


def run_in_one_process(files: list[str], limit_s: int, env: Env) -> Iterator[Result]:
    with tempfile.TemporaryDirectory() as d:
        watcher = FileWatcher(Path(d) / "progress.json", env)
        rows = pytest_results(["-ptest.progress", f"--progress-file={watcher.path}", *files], limit_s, env, True, watcher.poll)
        yield from rows
        yield from watcher.finish(rows)


def run_files(*files: str, limit_s: int = 1800, env: Env = (), processes: int = 1) -> Iterator[Result]:
    """Runs the test files that have not yet passed on this tree, in at most this number of pytest processes."""
    earlier = {name: record.current.skip(Step(name, env)) for name in files}
    yield from (result for results in earlier.values() for result in results)
    groups = split({name: MINUTES.get(name, 1) for name in files if not earlier[name]}, processes)
    runs: dict[str, Part] = {" ".join(group): partial(run_in_one_process, group, limit_s, env) for group in groups}
    if len(runs) == 1:
        yield from runs.popitem()[1]()  # in this thread, so that Ctrl-C ends pytest
        return
    for _, results, _ in run_side_by_side(runs, dict.fromkeys(runs, Needs())):
        yield from results


def files_in(folder: str) -> list[str]:
    return sorted(str(path.relative_to(ROOT)) for path in (ROOT / folder).rglob("test_*.py"))


def built(what: str, *variants: str) -> Iterator[Result]:
    """Builds the programs and lab tools. Yields a Result only for a variant that fails to build."""
    for variant in variants:
        r = make(f"VARIANT={variant}", "all", "labtools")
        if r.returncode != 0:
            yield Result(f"build for {what}, {variant}", FAIL, r.stderr[-3000:])


def gate_lab_stage() -> Iterator[Result]:
    """Runs the tests marked `gate` in test/e2e and test/interop, with the programs under ASan and UBSan."""
    bad = list(built("the lab", "release", "asan"))
    yield from bad or run_pytest("test/e2e", "test/interop", "-m", "gate", limit_s=600,
                                 env=(("LAB_BUILD", str(ROOT / "build/asan")), ("RING_ROUNDS", "1"), ("GITOPS_SECONDS", "5"),
                                      ("JUDGE_SPEED", "0")))


def files_stage(*files: str, variants: tuple[str, ...] = ("release", "asan", "tsan"), env: Env = ()) -> Iterator[Result]:
    """Runs Python test files one after the other."""
    bad = list(built(files[0], *variants))
    if bad:
        yield from bad
        return
    for path in files:
        yield from run_files(path, env=env)


def templates_stage(*names: str) -> Iterator[Result]:
    """Runs the chart tests that only render templates. They need neither the programs nor root."""
    for name in names:
        yield from run_pytest(f"test/chart/test_{name}.py", as_root=False)


def kernel_stage(*files: str) -> Iterator[Result]:
    """Sets up User-Mode Linux and runs the files in one pytest process, so that they share one guest."""
    if os.uname().machine != "x86_64":
        yield Result("the tests on User-Mode Linux", SKIP, "User-Mode Linux runs only on x86-64")
        return
    if subprocess.run([ROOT / "test/deps", "--kernel"]).returncode != 0:
        yield Result("test/deps --kernel", FAIL, "the setup failed; the lines above give the reason")
        return
    bad = list(built("the guest", "release"))
    yield from bad or run_files(*files)


def images_stage() -> Iterator[Result]:
    """Only this part uses the native images in build/images. Each cluster takes its own from the layer cache."""
    r = subprocess.run(["make", "-s", "images"], cwd=ROOT, capture_output=True, text=True, errors="replace")
    unavailable = r.returncode != 0 and NO_CONTAINER_TOOL in r.stderr
    yield Result("make images", SKIP if unavailable else FAIL if r.returncode else PASS, r.stderr[-3000:] if r.returncode else "")
    yield from files_stage("test/chart/test_images.py")


def cluster_stage() -> Iterator[Result]:
    """Runs the tests that share one cluster with real kubelets and the container images."""
    yield from built("the cluster", "release")
    yield from run_files(*(name for name in files_in("test/cluster") if name not in ALONE))


def release_pipeline_stage() -> Iterator[Result]:
    """Runs `make deploy`, `make dist` and `make publish` against a real registry and clusters with real kubelets."""
    yield from built("the release pipeline", "release")
    yield from run_files(*files_in("test/release"), limit_s=3600, processes=CLUSTERS)


def migrate_stage() -> Iterator[Result]:
    """Runs `make migrate` and `make migrate-back` on clusters with real kubelets."""
    yield from built("the migration", "release")
    yield from run_files(*files_in("test/migrate"), limit_s=9000, processes=CLUSTERS)


def soak_stage() -> Iterator[Result]:
    yield from built("the soak", "release")
    for path in ALONE:
        yield from run_files(path, limit_s=7200)


# ---- other CPU architectures ----


def run_under_qemu(platform: platforms.Platform, program: Path) -> list[Result]:
    """A test that qemu cannot run fails, and without a fork it would end the whole program."""
    run = run_unit if platforms.has_unsupported(program.name) else run_together
    return run(program, ["env", "UNDER_QEMU=1", *platform.run(str(program))])


def platform_unit_tests(platform: platforms.Platform, tests: list[str]) -> Iterator[Result]:
    """Cross-compiles the unit tests for another platform and runs them under qemu."""
    where = ROOT / "build/platforms" / platform.name
    r = subprocess.run([ROOT / "packaging/images", "--units", platform.name, where, *tests], cwd=ROOT, capture_output=True, text=True,
                       errors="replace")
    if r.returncode != 0:
        yield Result(f"build of unit tests for {platform.name}", FAIL, r.stderr[-3000:])
        return
    with ThreadPoolExecutor(os.cpu_count() or 2) as pool:  # more workers would make timing tests fail
        for rows in pool.map(partial(run_under_qemu, platform), (where / test for test in tests)):
            yield from (Result(f"{platform.name} {r.name}", r.outcome, r.message) for r in rows if not platforms.is_unsupported(r.name))


def platforms_stage() -> Iterator[Result]:
    r = subprocess.run(["make", "-s", "images-multiarch"], cwd=ROOT, capture_output=True, text=True, errors="replace")
    unavailable = r.returncode != 0 and NO_CONTAINER_TOOL in r.stderr
    yield Result("make images-multiarch", SKIP if unavailable else FAIL if r.returncode else PASS,
                 r.stderr[-3000:] if r.returncode else "")
    if unavailable:
        return
    yield from files_stage(*files_in("test/platforms"))
    for platform in platforms.foreign():
        step = Step(f"unit tests for {platform.name}")
        yield from record.current.resume(step, partial(platform_unit_tests, platform, platforms.unit_tests()))
