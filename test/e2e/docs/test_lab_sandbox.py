# SPDX-License-Identifier: Apache-2.0
"""Tests the lab itself: a run leaves nothing behind however it ends, and concurrent runs are isolated."""

import contextlib
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest

from test.lab import sandbox
from test.lab.capture import Capture
from test.lab.frames import RawSocket, arp
from test.lab.lab import Lab
from test.lab.process import wait_until
from test.lab.sandbox import ROOT

CHILD = """
import time
from test.lab.lab import Lab
with Lab(nodes=1, manifests=None) as lab:
    print(lab.run_id, flush=True)
    time.sleep(600)
"""
EMPTY_CHILD = """
import contextlib, time
from test.lab.sandbox import Sandbox
with contextlib.closing(Sandbox()) as sandbox:
    sandbox.run(["ip", "netns", "add", "node1"])
    sleepers = [sandbox.popen(["sleep", "600"], netns="node1") for _ in range(4)]
    print(sandbox.run_id, flush=True)
    time.sleep(600)
"""


def processes_of(run_id: str) -> list[int]:
    """Returns the running processes, in any namespace, whose environment has this run ID."""
    found = []
    for entry in Path("/proc").iterdir():
        if entry.name.isdigit():
            try:
                if f"LAB_RUN={run_id}".encode() in (entry / "environ").read_bytes().split(b"\0"):
                    found.append(int(entry.name))
            except OSError:
                continue
    return found


def start_child(program: str = CHILD) -> tuple[subprocess.Popen, str]:
    # A test run in the background may have SIGINT ignored, and children would inherit that.
    child = subprocess.Popen([sys.executable, "-c", program], cwd=ROOT, stdout=subprocess.PIPE, text=True,
                             preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL))
    assert child.stdout
    run_id = child.stdout.readline().strip()
    try:
        assert run_id
        wait_until(lambda: len(processes_of(run_id)) >= 4, "the run's processes have started", 10)
    except BaseException:
        child.kill()
        raise
    return child, run_id


@pytest.mark.parametrize("program, number", [
    (CHILD, signal.SIGKILL), (EMPTY_CHILD, signal.SIGKILL), (EMPTY_CHILD, signal.SIGTERM), (EMPTY_CHILD, signal.SIGINT),
], ids=["kill -9 of a whole lab", "kill -9", "SIGTERM", "Ctrl-C"])
def test_killed_run_leaves_nothing_behind(program: str, number: signal.Signals) -> None:
    links = subprocess.run(["ip", "-o", "link"], capture_output=True, text=True).stdout
    child, run_id = start_child(program)
    child.send_signal(number)
    child.wait(20)
    wait_until(lambda: not processes_of(run_id), "all processes of the run are gone", 20)
    wait_until(lambda: not (sandbox.runs_dir() / (sandbox.PREFIX + run_id)).exists(), "the run's directory is removed", 20)
    assert subprocess.run(["ip", "-o", "link"], capture_output=True, text=True).stdout == links
    assert run_id not in Path("/proc/mounts").read_text()


def test_next_run_cleans_up_after_init_was_killed() -> None:
    """Kills both the test process and the lab's PID 1. The kernel kills the other processes, and the next run removes the directory."""
    child, run_id = start_child(EMPTY_CHILD)
    run_dir = sandbox.runs_dir() / (sandbox.PREFIX + run_id)
    init = sandbox.init_pid_of(run_dir)
    assert init
    os.kill(child.pid, signal.SIGSTOP)
    os.kill(init, signal.SIGKILL)
    os.kill(child.pid, signal.SIGKILL)
    child.wait(20)
    wait_until(lambda: not processes_of(run_id), "all processes of the run are gone", 20)
    assert run_dir.exists()
    os.utime(run_dir, (time.time() - 60,) * 2)
    wait_until(lambda: [sandbox.remove_stale_runs(), not run_dir.exists()][1], "the next run removes the directory", 20)


def test_concurrent_runs_are_isolated() -> None:
    child, run_id = start_child()
    try:
        with Lab(nodes=2, manifests=None) as lab:  # removes stale runs at startup, and uses the same IPs
            assert (sandbox.runs_dir() / (sandbox.PREFIX + run_id)).exists()
            assert len(processes_of(run_id)) >= 4
            assert lab.client.who_has("10.4.0.12") == [lab.nodes[1].mac]
            assert not lab.client.who_has("10.4.0.13")
            assert len(lab.api.items("/api/v1/nodes")) == 2
            second_run = lab.run_id
        assert not processes_of(second_run)
        assert len(processes_of(run_id)) >= 4, "ending one run must not affect the other"
    finally:
        child.kill()
        child.wait()


def test_lab_gogc_reaches_the_processes_of_a_lab(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("LAB_GOGC", "250")
    with contextlib.closing(sandbox.Sandbox()) as box:
        assert box.run(["printenv", "GOGC"]).stdout == "250\n"


def test_capture_keeps_a_burst_while_its_recorder_does_not_run() -> None:
    """On a busy machine, the recorder may get no CPU while a speaker announces all of its IPs."""
    burst = 1000
    with Lab(nodes=1, manifests=None) as lab, RawSocket(lab.sandbox) as client:
        capture = Capture(lab, lab.nodes[0].host, bpf_filter="arp host 10.4.12.1")
        capture.recorder.signal(signal.SIGSTOP)
        for _ in range(burst):
            client.send(arp(client.mac, client.ip, "10.4.12.1"))
        capture.recorder.signal(signal.SIGCONT)
        lab.wait_for("all frames are recorded", lambda: len(capture.frames()) == burst, 10)


def test_lab_starts_within_a_minute() -> None:
    """Startup takes six seconds on an idle machine. The limit allows for another lab running at the same time."""
    started = time.monotonic()
    with Lab() as lab:
        assert lab.api_ready()
        assert time.monotonic() - started < 60


def test_failed_wait_shows_its_description_and_logs() -> None:
    with Lab(nodes=1, manifests=None) as lab:
        with pytest.raises(AssertionError) as e:
            lab.wait_for("the moon is made of cheese", lambda: [], 0.2)
        assert "the moon is made of cheese" in str(e.value) and "kube-apiserver (runs)" in str(e.value)


def test_audit_log_is_readable_after_a_kill_in_the_middle_of_an_event() -> None:
    with Lab(nodes=1, manifests=None) as lab:
        since, log = lab.audit.mark(), lab.dir / "audit.log"
        lab.apiserver.kill()
        with log.open("ab") as f:
            f.write(log.read_bytes()[:200])
        lab.apiserver.start()
        lab.wait_api()
        lab.api.create("/api/v1/namespaces/default/configmaps", {"metadata": {"name": "after"}})
        lab.wait_for("the write is in the audit log", lambda: lab.audit.writes(since, resource="configmaps", name="after"))
