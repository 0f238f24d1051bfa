# SPDX-License-Identifier: Apache-2.0
"""Checks that parts which run at the same time cannot be omitted, fail unnoticed or outlive the run, and that a resumed run skips only
what has passed."""

import itertools
import os
import re
import shutil
import signal
import subprocess
import sys
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest

from test import image_builds, lint, run, stages
from test.background import NICE, Part, run_beside, run_side_by_side
from test.lab.process import Late, expect_within
from test.platforms import platforms
from test.record import Record, Step
from test.results import FAIL, PASS, Result
from test.run import CPU_BOUND, IMAGES_OF, LONG, LONGEST, SPLIT, TIMING_SENSITIVE, long_needs
from test.schedule import Needs, next_part, split
from test.stages import ROOT, lint_stage, run_pytest
from test.tree import Tree, git

WAITS, TIMED, COMPUTES, TWO_CLUSTERS = Needs(), Needs(is_timed=True), Needs(computes=True), Needs(processes=2)


def priority() -> Iterator[Result]:
    yield Result("nice", PASS, str(os.nice(0)))


def outcomes(**parts: Part) -> dict[str, list[str]]:
    return {name: [r.outcome for r in results] for name, results, _ in run_beside("lab", priority, parts)}


def test_only_the_background_has_low_priority() -> None:
    before = os.nice(0)
    found = {name: int(results[0].message) for name, results, _ in run_beside("lab", priority, {"other": priority})}
    assert found == {"lab": before, "other": NICE}


def test_an_exception_fails_its_part() -> None:
    def broken() -> Iterator[Result]:
        yield from priority()
        raise RuntimeError("broken")

    assert outcomes(broken=broken, good=priority) == {"lab": [PASS], "broken": [PASS, FAIL], "good": [PASS]}


def test_a_part_fails_if_the_background_process_exits() -> None:
    assert outcomes(lost=lambda: os._exit(0)) == {"lab": [PASS], "lost": [FAIL]}


def test_background_commands_end_with_the_runner() -> None:
    script = """if True:
        import subprocess
        from test.background import run_beside
        list(run_beside("lab", list, {"slow": lambda: subprocess.run(["sh", "-c", "echo started; exec sleep 60"])}))"""
    with subprocess.Popen([sys.executable, "-c", script], cwd=ROOT, stdout=subprocess.PIPE, text=True) as runner:
        assert runner.stdout and runner.stdout.readline() == "started\n"
        runner.kill()
        runner.communicate(timeout=30)  # returns when the last process has closed the pipe


def test_a_result_has_the_name_by_which_pytest_finds_the_test(tmp_path: Path) -> None:
    xml = tmp_path / "junit.xml"
    xml.write_text('<r><testcase classname="test.a.test_b" name="test_c"/>'
                   '<testcase classname="test.a.test_b.TestD" name="test_e[f.G]"/></r>')
    assert [r.name for r in stages.read_junit(xml, ())] == ["test/a/test_b.py::test_c", "test/a/test_b.py::TestD::test_e[f.G]"]


def test_an_interrupted_test_does_not_pass(tmp_path: Path) -> None:
    tests = tmp_path / "test_interrupted.py"
    tests.write_text("def test_good(): pass\ndef test_interrupted(): raise KeyboardInterrupt\n")
    assert [r.outcome for r in run_pytest(str(tests), as_root=False)] == [PASS, FAIL]


@pytest.mark.parametrize("running,waiting,expected", [
    ([WAITS] * 3, [WAITS], "0"),
    ([WAITS] * 4, [WAITS], None),
    ([COMPUTES], [COMPUTES], "0"),
    ([COMPUTES, COMPUTES], [WAITS], None),
    ([TIMED], [TIMED], "0"),
    ([TIMED, WAITS], [WAITS], None),
    ([WAITS, WAITS], [TIMED, WAITS], None),
    ([COMPUTES], [TIMED], None),
    ([TIMED], [COMPUTES, WAITS], "1"),
    ([TWO_CLUSTERS], [TWO_CLUSTERS], "0"),
    ([TWO_CLUSTERS, WAITS], [TWO_CLUSTERS, WAITS], "1"),
    ([TWO_CLUSTERS, COMPUTES], [WAITS], None),
    ([TWO_CLUSTERS], [TIMED], None),
    ([TIMED], [TWO_CLUSTERS, WAITS], "1"),
    ([], [Needs(is_timed=True, computes=True)], "0"),
])
def test_which_part_starts_next(running: list[Needs], waiting: list[Needs], expected: str | None) -> None:
    assert next_part({str(i): needs for i, needs in enumerate(waiting)}, running) == expected


def test_every_long_part_is_scheduled() -> None:
    assert sorted(long_needs(list(LONG))) == sorted(LONG)
    assert {*IMAGES_OF, *LONGEST, *SPLIT, *TIMING_SENSITIVE, *CPU_BOUND} <= set(LONG)
    assert list(long_needs(["plugin", "make-migrate", "platforms", "controller"]).items()) == [
        ("controller", TIMED), ("platforms", COMPUTES), ("make-migrate", TWO_CLUSTERS), ("plugin", WAITS)]


@pytest.mark.parametrize("minutes,expected", [
    ({"a": 1, "b": 9, "c": 4, "d": 5}, [["a", "b"], ["c", "d"]]),
    ({"a": 1, "b": 1, "c": 9}, [["c"], ["a", "b"]]),
    ({"a": 5}, [["a"]]),
    ({}, []),
])
def test_files_are_split_evenly_and_keep_their_order(minutes: dict[str, int], expected: list[list[str]]) -> None:
    assert split(minutes, 2) == expected


def test_the_minutes_name_existing_files() -> None:
    assert set(stages.MINUTES) <= {*stages.files_in("test/migrate"), *stages.files_in("test/release")}


@pytest.mark.parametrize("parts,expected", [
    (["plugin", "chart"], []),
    (["soak", "make-migrate", "images"], ["native"]),
    (["platforms", "cluster", "release-pipeline"], ["all platforms", "native", "previous release"]),
])
def test_each_set_of_images_is_built_once_before_the_parts(monkeypatch: pytest.MonkeyPatch, parts: list[str], expected: list[str]) -> None:
    events: list[str] = []

    def note(name: str) -> Iterator[Result]:
        events.append(name)
        yield Result(name, PASS)

    monkeypatch.setenv("LAB_GOGC", "100")  # otherwise run_long() sets it for all later tests
    monkeypatch.setattr(stages, "built", lambda *_: iter(()))
    monkeypatch.setattr(image_builds, "build", note)
    monkeypatch.setattr(run, "PARTS", dict.fromkeys(parts, lambda: note("part")))
    run.run_long(run.Totals(), parts)
    assert events == expected + ["part"] * len(parts)


@pytest.mark.parametrize("name,forks", [("check_ipam", "no"), ("check_memtrim", "yes"), ("check_reach", "yes")])
def test_which_programs_fork_under_qemu(tmp_path: Path, name: str, forks: str) -> None:
    program = tmp_path / name
    program.write_text('#!/bin/sh\nprintf "ok 1 - $CK_FORK\\n1..1\\n" >"$CK_TAP_LOG_FILE_NAME"\n')
    program.chmod(0o755)
    native = next(p for p in platforms.PLATFORMS if p not in platforms.foreign())
    assert stages.run_under_qemu(native, program) == [Result(f"{name}: {forks}", PASS)]


def test_a_missed_time_limit_is_recognized_as_late() -> None:
    expect_within(60, 59.9, "loading")
    with pytest.raises(Late) as late:
        expect_within(60, 60, "loading")
    assert stages.LATE_MESSAGE.search(late.exconly())


def test_four_parts_overlap_and_the_fifth_waits() -> None:
    four = threading.Barrier(4, timeout=30)
    fifth_started = threading.Event()

    def meet() -> Iterator[Result]:
        is_early = fifth_started.wait(0.2)
        four.wait()
        yield Result("meet", FAIL if is_early else PASS)

    def fifth() -> Iterator[Result]:
        fifth_started.set()
        raise RuntimeError("broken")

    parts: dict[str, Part] = {**dict.fromkeys("abcd", meet), "e": fifth, "f": priority}
    reports = run_side_by_side(parts, dict.fromkeys(parts, WAITS))
    assert {name: [r.outcome for r in results] for name, results, _ in reports} == {**dict.fromkeys("abcdf", [PASS]), "e": [FAIL]}


@pytest.mark.parametrize("is_pinned,werror,expected", [(False, "", []), (False, "1", [FAIL]), (True, "", [FAIL])])
def test_a_newer_linter_only_warns(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], is_pinned: bool, werror: str,
                                   expected: list[str]) -> None:
    monkeypatch.setattr(lint, "CHECKS", [lambda: ["a new finding"]])
    monkeypatch.setattr(lint, "UNPINNED", set() if is_pinned else set(lint.CHECKS))
    monkeypatch.setenv("WERROR", werror)
    assert [r.outcome for r in lint_stage()] == expected
    assert ("a new finding" in capsys.readouterr().out) == (not expected)


# ---- resuming ----

# The real runner with invented parts, in a checkout that has only their files.
RUNNER = """if True:
    import sys
    from pathlib import Path
    from test import run, stages
    run.ROOT = stages.ROOT = Path.cwd()
    stages.built = lambda *_: iter(())
    stages.root.PRIVILEGED = "env"
    stages.PROGRESS_POLL_S = 0.05
    a, b = "test/test_a.py", "test/test_b.py"
    run.GATE = {"gate-lab": lambda: iter(stages.run_pytest(a))}
    run.BESIDE_LAB = run.AFTER_LAB = {}
    run.LONG = {"a": lambda: stages.files_stage(a), "b": lambda: stages.files_stage(b), "shared": lambda: stages.run_files(a, b),
                "split": lambda: stages.run_files(a, b, processes=2),
                "helm4": lambda: stages.files_stage(a, env=(("TEST_HELM", "helm4"),))}
    run.PARTS = {**run.GATE, **run.LONG}
    sys.exit(run.main())"""
# Each file has two tests. The second notes that it ran, and executes the next line of the file's script.
TEST_FILE = """import atexit, os, time, pytest
from pathlib import Path
ROUNDS = os.environ.get("SOME_ROUNDS")
class Late(Exception): pass
def wait_for(path):
    deadline = time.monotonic() + 60
    while not any(Path().glob(path)):
        assert time.monotonic() < deadline
        time.sleep(0.05)
def test_first(): pass
def test_second():
    with open("build/ran", "a") as ran: ran.write("NAME")
    script = Path("build/NAME")
    line, _, rest = (script.read_text() if script.exists() else "").partition("\\n")
    script.write_text(rest)
    exec(line)
"""
LATE_LINE = "raise Late('not within 1 s')"


class Checkout:
    def __init__(self, root: Path) -> None:
        self.root = root
        (root / "build").mkdir()
        (root / "test").mkdir()
        (root / ".gitignore").write_text("/build/\n__pycache__/\n.pytest_cache/\n")
        (root / "source.c").write_text("old")
        for name in "ab":
            (root / f"test/test_{name}.py").write_text(TEST_FILE.replace("NAME", name))
        git(root, "init", "-q")
        git(root, "add", ".")
        self.commit()

    def commit(self) -> None:
        git(self.root, "-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "-q", "--allow-empty", "-m", "test")

    def script(self, name: str, *lines: str) -> None:
        (self.root / "build" / name).write_text("\n".join(lines))

    def start(self, *parts: str, **env: str) -> subprocess.Popen[str]:
        (self.root / "build/ran").write_text("")
        env |= {"PATH": os.environ["PATH"], "PYTHONPATH": str(ROOT)}
        return subprocess.Popen([sys.executable, "-c", RUNNER, *parts], cwd=self.root, env=env, stdout=subprocess.PIPE, text=True,
                                start_new_session=True)

    def run(self, *parts: str, **env: str) -> str:
        """Returns the names of the files that ran."""
        runner = self.start(*parts, **env)
        self.output = runner.communicate(timeout=120)[0]
        self.summary = self.output.splitlines()[-1]
        assert (runner.returncode == 0) == (" 0 failed" in self.summary), self.output
        return (self.root / "build/ran").read_text()


@pytest.fixture
def checkout(tmp_path: Path) -> Checkout:
    return Checkout(tmp_path)


def test_a_second_run_skips_and_says_so(checkout: Checkout) -> None:
    checkout.script("b", "time.sleep(2)")
    assert checkout.run("shared") == "ab"
    assert re.search(r"^   test/test_a.py: 2 in \d+ s$", checkout.output, re.M)
    assert re.search(r"slowest.*\n +\d+ s  test/test_b.py\n +\d+ s  test/test_a.py\n4 passed, 0 failed, 0 skipped\n$", checkout.output)
    assert checkout.run("shared") == ""
    assert "part shared: not run, because its 4 tests have passed" in checkout.output
    assert "4 of the passed tests did not run again" in checkout.output
    assert checkout.summary == "4 passed, 0 failed, 0 skipped"
    assert checkout.run("a", "helm4") == "a"
    assert "test/test_a.py TEST_HELM=helm4: 2 in" in checkout.output
    assert "2 of the passed tests did not run again" in checkout.output


def test_a_killed_run_resumes_within_a_pytest_process(checkout: Checkout) -> None:
    checkout.script("b", "wait_for('never')")
    with checkout.start("shared") as runner:
        assert runner.stdout
        printed = any("test/test_a.py: 2 in" in line for line in runner.stdout)
        os.killpg(runner.pid, signal.SIGKILL)
    assert printed
    checkout.script("b")
    assert checkout.run("shared") == "b"
    assert checkout.summary == "4 passed, 0 failed, 0 skipped"


@pytest.mark.parametrize("name,lines,rerun", [
    ("a", ["assert False"], "a"),
    ("a", ["pytest.skip()"], "a"),
    ("a", [LATE_LINE, LATE_LINE], "a"),
    ("a", [LATE_LINE], ""),
    ("a", ["pytest.exit('early', 0)"], "ab"),
    ("b", ["assert False"], "b"),
    ("b", ["wait_for('build/passed/*/*'); os._exit(0)"], "b"),
    ("b", ["wait_for('build/passed/*/*'); atexit.register(lambda: (time.sleep(0.5), os._exit(3)))"], "b"),
], ids=["failure", "skip", "late twice", "late once", "early exit", "failure in the last file", "crash", "crash after the tests"])
def test_only_a_file_that_passed_is_skipped(checkout: Checkout, name: str, lines: list[str], rerun: str) -> None:
    checkout.script(name, *lines)
    checkout.run("shared")
    assert (checkout.summary == "4 passed, 0 failed, 0 skipped") == (not rerun)
    assert checkout.run("shared") == rerun
    assert checkout.summary == "4 passed, 0 failed, 0 skipped"


def test_again_runs_all_and_a_new_failure_counts(checkout: Checkout) -> None:
    checkout.run("a")
    checkout.script("a", "os.killpg(0, 9)")
    with checkout.start("a", AGAIN="1") as runner:
        assert runner.wait(120) == -signal.SIGKILL
    assert checkout.run("a") == "a"


def test_ci_and_make_test_never_skip(checkout: Checkout) -> None:
    assert checkout.run("gate-lab", "a") == "aa"
    assert checkout.run("gate-lab", "a") == ""
    assert checkout.run("gate-lab", "a", CI="true") == "aa"
    assert checkout.run() == "a"
    assert "slowest" not in checkout.output
    assert checkout.summary == "2 passed, 0 failed, 0 skipped"


def test_named_parts_run_side_by_side(checkout: Checkout) -> None:
    checkout.script("a", "Path('build/a-runs').touch(); wait_for('build/b-runs')")
    checkout.script("b", "Path('build/b-runs').touch(); wait_for('build/a-runs')")
    assert sorted(checkout.run("a", "b", "a")) == ["a", "b"]
    assert checkout.summary == "4 passed, 0 failed, 0 skipped"


def test_the_files_of_a_split_part_run_at_the_same_time(checkout: Checkout) -> None:
    checkout.script("a", "Path('build/a-runs').touch(); wait_for('build/b-runs')")
    checkout.script("b", "Path('build/b-runs').touch(); wait_for('build/a-runs')")
    assert sorted(checkout.run("split")) == ["a", "b"]
    assert checkout.summary == "4 passed, 0 failed, 0 skipped"


@pytest.mark.parametrize("name", ["a", "b"])
@pytest.mark.parametrize("line", ["assert False", "os._exit(0)"], ids=["failure", "crash"])
def test_a_split_part_resumes_with_the_file_that_failed(checkout: Checkout, name: str, line: str) -> None:
    checkout.script(name, line)
    checkout.run("split")
    assert " 1 failed" in checkout.summary
    assert checkout.run("split") == name
    assert checkout.summary == "4 passed, 0 failed, 0 skipped"


def test_a_run_without_git_says_that_it_cannot_resume(checkout: Checkout) -> None:
    shutil.rmtree(checkout.root / ".git")
    assert checkout.run("a", GIT_CEILING_DIRECTORIES=str(checkout.root.parent)) == "a"
    assert "cannot be resumed" in checkout.output


@pytest.mark.parametrize("command,variable,is_same", [
    ("echo new >source.c", "", False),
    ("touch untracked", "", False),
    ("rm source.c", "", False),
    ("mv source.c other.c", "", False),
    ("chmod +x source.c", "", False),
    ("true", "SOME_ROUNDS", False),
    ("true", "PYTEST_ADDOPTS", False),
    ("true", "UNRELATED", True),
    ("touch source.c build/ignored", "", True),
])
def test_what_makes_another_tree(checkout: Checkout, monkeypatch: pytest.MonkeyPatch, command: str, variable: str, is_same: bool) -> None:
    before = Tree(checkout.root).digest
    subprocess.run(["sh", "-ec", command], cwd=checkout.root, check=True)
    if variable:
        monkeypatch.setenv(variable, "new")
    assert (Tree(checkout.root).digest == before) == is_same


def test_a_commit_makes_another_tree(checkout: Checkout) -> None:
    before = Tree(checkout.root)
    checkout.commit()
    assert Tree(checkout.root).digest != before.digest
    assert before.changes() == ["the commit"]


def test_choosing_parts_does_not_make_another_tree(monkeypatch: pytest.MonkeyPatch) -> None:
    before = Tree(ROOT).digest
    for name in ("PART", "AGAIN", "MAKEFLAGS", "MAKELEVEL"):
        monkeypatch.setenv(name, "new")
    assert Tree(ROOT).digest == before


def test_an_edit_during_the_run_ends_the_record(checkout: Checkout, capsys: pytest.CaptureFixture[str]) -> None:
    running = Record(Tree(checkout.root))
    running.store(Step("before"), 1)
    (checkout.root / "source.c").write_text("new")
    (checkout.root / "source.c").write_text("old")
    running.store(Step("after"), 1)
    assert not running.skip(Step("before"))
    assert capsys.readouterr().out.count("source.c changed") == 1
    assert [len(Record(Tree(checkout.root)).skip(Step(name))) for name in ("before", "after")] == [1, 0]


def test_a_damaged_entry_runs_again(checkout: Checkout) -> None:
    passed = Record(Tree(checkout.root))
    passed.store(Step("a"), 1)
    passed.path(Step("a")).write_text("")
    assert not passed.skip(Step("a"))


def test_two_runs_share_the_record(checkout: Checkout) -> None:
    script = """if True:
        import sys
        from pathlib import Path
        from test.record import Record, Step, Tree
        record = Record(Tree(Path(sys.argv[1])))
        for i in range(20):
            record.store(Step(f"{sys.argv[2]} {i}"), 1)
            record.store(Step("both"), 7)
            assert record.stored_tests(Step("both")) == 7"""
    runs = [subprocess.Popen([sys.executable, "-c", script, checkout.root, name], cwd=ROOT) for name in "ab"]
    assert [run.wait(120) for run in runs] == [0, 0]
    passed = Record(Tree(checkout.root))
    assert all(passed.stored_tests(Step(f"{name} {i}")) for name, i in itertools.product("ab", range(20)))
