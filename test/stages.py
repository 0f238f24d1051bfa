# SPDX-License-Identifier: Apache-2.0
"""How each kind of test is run: every function yields a Result for each test that ran, and for nothing else."""

import os
import random
import re
import subprocess
import sys
import tempfile
import threading
import time
import xml.etree.ElementTree as ET
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from test import lint
from test.boards import boards
from test.lab import root

ROOT = lint.ROOT
PASS, FAIL, SKIP, LATE = "passed", "failed", "skipped", "late"
MAKING = threading.Lock()  # parts that run side by side share build/
ALONE = [ROOT / "test/cluster/test_soak.py"]  # has a cluster of its own; after it, reflectors pause for up to a minute
UNIT_TIMEOUT_S = 300
QEMU_TIMEOUT_S = 1800
LATE_WORDS = re.compile(r"\bLate: not within ")  # test/lab/process.py
# Wait for the machine's clock and for threads: not beside others that need the processors.
TIMED = re.compile(r"check_(dataplane.*|relist|memtrim|base)$")
LONGEST = ("check_webhook", "check_control", "check_memberlist_transport", "check_failover")  # started first, so that none runs alone at the end
# Have a second thread, or give work to libuv's.
THREADS = ("base", "candidate_list", "dataplane", "dataplane_links", "dataplane_ndp", "dataplane_probe", "http_server_tls", "kube",
           "metrics", "relist", "telemetry", "warm_start", "webhook")


@dataclass(frozen=True)
class Result:
    name: str
    verdict: str
    words: str = ""
    env: tuple[tuple[str, str], ...] = ()  # with which it ran


def make(*args: str) -> subprocess.CompletedProcess:
    with MAKING:
        return subprocess.run(["make", "-s", "-j2", *args], cwd=ROOT, capture_output=True, text=True)


def lint_stage() -> Iterator[Result]:
    for check in lint.CHECKS:
        bad = check()
        yield Result(f"lint {check.__name__.removeprefix('check_')}", FAIL if bad else PASS, "\n".join(bad[:40]))


# ---- unit tests ----


def run_unit(path: Path, how: list[str] | None = None, timeout_s: int = UNIT_TIMEOUT_S, fork: bool = True) -> list[Result]:
    """One check_X binary: a row for each of its tests, read from its TAP log."""
    with tempfile.TemporaryDirectory() as d:
        tap = Path(d) / "tap"
        env = dict(os.environ, CK_TAP_LOG_FILE_NAME=str(tap), CK_VERBOSITY="silent", CK_TIMEOUT_MULTIPLIER="4",
                   CK_DEFAULT_TIMEOUT="30", CK_FORK="yes" if fork else "no", ASAN_OPTIONS="detect_stack_use_after_return=1",
                   TSAN_OPTIONS="halt_on_error=1")
        try:
            r = subprocess.run(how or [str(path)], cwd=ROOT, env=env, capture_output=True, text=True, timeout=timeout_s,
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
        whole = f"1..{len(rows)}" in lines  # the log's last line: a test that calls exit(0) would end all others, too
        if not rows or not whole or (r.returncode != 0 and all(row.verdict == PASS for row in rows)):
            rows.append(Result(str(path), FAIL, f"exit code {r.returncode} after {len(rows)} tests\n{(r.stdout + r.stderr)[-3000:]}"))
        return rows


def run_together(path: Path) -> list[Result]:
    """All tests of a binary in one process: under a sanitizer a fork costs more than most tests. What is red there is run in
    processes of its own, too, which shows it best; it stays red even if it passes then."""
    rows = run_unit(path, fork=False)
    if all(r.verdict == PASS for r in rows):
        return rows
    alone = run_unit(path)
    return alone if any(r.verdict == FAIL for r in alone) else [r for r in rows if r.verdict == FAIL]


def unit_stage(variant: str, cc: str = "gcc", only: tuple[str, ...] = ()) -> Iterator[Result]:
    tests = sorted(p.stem for p in (ROOT / "test/unit").rglob("check_*.c") if not only or p.stem.removeprefix("check_") in only)
    where = ROOT / "build" / ("" if variant == "release" else variant) / ("clang/unit" if "clang" in cc else "unit")
    built = make(f"VARIANT={variant}", f"CC={cc}", "-k", *(str((where / t).relative_to(ROOT)) for t in tests))
    if built.returncode != 0:
        yield Result(f"build of unit tests, {variant} {cc}", FAIL, built.stderr[-3000:])
    there = [t for t in sorted(tests, key=lambda t: t not in LONGEST) if (where / t).exists()]
    cpus = os.cpu_count() or 2
    for some, run, n in (([t for t in there if not TIMED.match(t)], run_together if "san" in variant else run_unit, 2 * cpus),
                         ([t for t in there if TIMED.match(t)], run_unit, cpus)):
        with ThreadPoolExecutor(n) as pool:
            for rows in pool.map(run, [where / t for t in some]):
                yield from (Result(f"{variant} {cc} {r.name}", r.verdict, r.words) for r in rows)


def model_stage() -> Iterator[Result]:
    """Random operations on the allocator, checked by a naive model; MODEL_SEED does the same again."""
    path, seed = ROOT / "build/unit/check_ipam_model", os.environ.get("MODEL_SEED") or str(random.randrange(2**32))
    ops = os.environ.get("MODEL_OPS", "1000000")
    print(f"   MODEL_SEED={seed} MODEL_OPS={ops}", flush=True)
    built = make(str(path.relative_to(ROOT)))
    if built.returncode != 0:
        yield Result("build of the model", FAIL, built.stderr[-3000:])
        return
    yield from run_unit(path, ["env", f"MODEL_SEED={seed}", f"MODEL_OPS={ops}", str(path)], timeout_s=3600)


def corpus_stage() -> Iterator[Result]:
    built = make("VARIANT=asan", "fuzzers")
    if built.returncode != 0:
        yield Result("build of fuzz targets", FAIL, built.stderr[-3000:])
        return
    for src in sorted((ROOT / "test/fuzz").glob("fuzz_*.c")):
        target = ROOT / "build/asan/fuzz" / src.stem
        corpus = ROOT / "test/corpus" / src.stem.removeprefix("fuzz_")
        r = subprocess.run([str(target), str(corpus)], cwd=ROOT, capture_output=True, text=True, errors="replace",
                           timeout=UNIT_TIMEOUT_S)
        yield Result(f"corpus {corpus.name}", PASS if r.returncode == 0 else FAIL, (r.stdout + r.stderr)[-3000:])


def sim_stage(rounds: int) -> Iterator[Result]:
    """Random schedules for rings of gossip members, and half as many where they announce addresses; then each fault that can be
    planted in the cores must be noticed."""
    rounds, chunk = int(os.environ.get("SIM_ROUNDS", rounds)), 250
    built = make("sim")
    if built.returncode != 0:
        yield Result("build of the simulator", FAIL, built.stderr[-3000:])
        return

    def run(args: list[str]) -> subprocess.CompletedProcess:
        return subprocess.run([str(ROOT / "build/sim"), *args], cwd=ROOT, capture_output=True, text=True)

    faults = run(["--faults"]).stdout.split()
    with ThreadPoolExecutor(2) as pool:
        firsts = range(0, rounds, chunk)
        some = ["--rounds", "249", "--duty-rounds", "249"]
        for first, r in zip(firsts, pool.map(
                lambda f: run(["--first", str(f), "--rounds", str(min(chunk, rounds - f)),
                               "--duty-rounds", str(min(chunk, rounds - f) // 2)]), firsts)):
            yield Result(f"sim seeds from {first}", PASS if r.returncode == 0 else FAIL, (r.stdout + r.stderr)[-3000:])
        for fault, r in zip(faults, pool.map(lambda f: run(["--fault", f, *some]), faults)):
            noticed = r.returncode == 1 and "FAILED" in r.stdout
            yield Result(f"sim notices {fault}", PASS if noticed else FAIL, r.stdout[-1000:] + r.stderr[-1000:])


# ---- tests in Python ----


def verdicts(xml: Path, env: tuple[tuple[str, str], ...]) -> Iterator[Result]:
    """What pytest wrote down, by the name under which it runs a test again."""
    for c in ET.parse(xml).getroot().iter("testcase") if xml.exists() else []:
        name = f"{(c.get('classname') or '').replace('.', '/')}.py::{c.get('name')}"
        bad = [x.get("message") or "" for x in c if x.tag in ("failure", "error")]
        skipped = c.find("skipped")
        if bad:
            yield Result(name, LATE if all(LATE_WORDS.search(m) for m in bad) else FAIL, bad[0][:500], env)
        elif skipped is not None:
            yield Result(name, SKIP, skipped.get("message") or "")
        else:
            yield Result(name, PASS)


def run_pytest(*what: str, limit_s: int = 1800, env: tuple[tuple[str, str], ...] = ()) -> list[Result]:
    """pytest with these arguments, in a process of its own: two labs do not meet. limit_s is each test's."""
    with tempfile.TemporaryDirectory() as d:
        xml = Path(d) / "junit.xml"
        begun = time.monotonic()
        r = subprocess.run([*root.prefix(), sys.executable, "-m", "pytest", "-q", f"--rootdir={ROOT}", f"--junitxml={xml}",
                            f"--timeout={limit_s}", *what], cwd=ROOT, capture_output=True, text=True, errors="replace",
                           stdin=subprocess.DEVNULL, env={**os.environ, **dict(env)})
        rows = list(verdicts(xml, env))
        good = all(row.verdict in (PASS, SKIP) for row in rows)
        if not rows or (r.returncode != 0 and good):
            rows.append(Result(" ".join(what), FAIL, f"pytest ended with {r.returncode}, {len(rows)} tests"))
        if not good or r.returncode != 0:
            print((r.stdout + r.stderr)[-20000:], flush=True)
        print(f"   {' '.join(Path(w).stem for w in what if not w.startswith('-'))}: {len(rows)} in "
              f"{time.monotonic() - begun:.0f} s", flush=True)
        return rows


def built(what: str, *variants: str) -> Iterator[Result]:
    """Nothing, or what did not compile."""
    for variant in variants:
        r = make(f"VARIANT={variant}", "all", "labtools")
        if r.returncode != 0:
            yield Result(f"build for {what}, {variant}", FAIL, r.stderr[-3000:])


def gate_lab_stage() -> Iterator[Result]:
    """What test/lab and test/interop mark with `gate`, all with programs under ASan and UBSan."""
    bad = list(built("the lab", "release", "asan"))
    yield from bad or run_pytest("test/lab", "test/interop", "-m", "gate", limit_s=180,
                                 env=(("LAB_BUILD", str(ROOT / "build/asan")), ("RING_ROUNDS", "1"), ("GITOPS_SECONDS", "5")))


def files_stage(*files: str) -> Iterator[Result]:
    """Files of tests, one after the other."""
    bad = list(built(files[0], "release", "asan", "tsan"))
    if bad:
        yield from bad
        return
    for path in files:
        yield from run_pytest(path)


def images_stage() -> Iterator[Result]:
    r = subprocess.run(["make", "-s", "images"], cwd=ROOT, capture_output=True, text=True, errors="replace")
    cannot = r.returncode != 0 and "this takes a running docker" in r.stderr
    yield Result("make images", SKIP if cannot else FAIL if r.returncode else PASS, r.stderr[-3000:] if r.returncode else "")


def images_test_stage() -> Iterator[Result]:
    yield from images_stage()
    yield from files_stage("test/chart/test_images.py")


def cluster_stage() -> Iterator[Result]:
    """Files that share a cluster, which runs the images."""
    yield from images_stage()
    yield from built("the cluster", "release")
    yield from run_pytest("test/cluster", *(f"--ignore={p}" for p in ALONE))


def soak_stage() -> Iterator[Result]:
    yield from images_stage()
    yield from built("the soak", "release")
    for path in ALONE:
        yield from run_pytest(str(path.relative_to(ROOT)), limit_s=7200)


# ---- other boards ----


def board_units(board: boards.Board, tests: list[str]) -> Iterator[Result]:
    """Unit tests as they are compiled for another board than this one, run under qemu."""
    where = ROOT / "build/boards" / board.name
    r = subprocess.run([ROOT / "packaging/images", "--units", board.name, where, *tests], cwd=ROOT, capture_output=True, text=True,
                       errors="replace")
    if r.returncode != 0:
        yield Result(f"build of unit tests for {board.name}", FAIL, r.stderr[-3000:])
        return
    with ThreadPoolExecutor(os.cpu_count() or 2) as pool:  # more starve each other, and what counts time fails
        for rows in pool.map(lambda t: run_unit(where / t, ["env", "UNDER_QEMU=1", *board.run(str(where / t))], QEMU_TIMEOUT_S),
                             tests):
            yield from (Result(f"{board.name} {r.name}", r.verdict, r.words) for r in rows if not boards.cannot(r.name))


def boards_stage() -> Iterator[Result]:
    r = subprocess.run(["make", "-s", "boards"], cwd=ROOT, capture_output=True, text=True, errors="replace")
    cannot = r.returncode != 0 and "this takes" in r.stderr
    yield Result("make boards", SKIP if cannot else FAIL if r.returncode else PASS, r.stderr[-3000:] if r.returncode else "")
    if cannot:
        return
    yield from files_stage("test/boards")
    for board in boards.foreign():
        yield from board_units(board, boards.every())
