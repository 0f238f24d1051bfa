# SPDX-License-Identifier: Apache-2.0
"""A sandbox: the PID, mount, UTS and IPC namespaces of one run, with any number of network namespaces inside.

The kernel guarantees that runs are isolated and leave nothing behind. Network namespace names are in a private /run, so they cannot
collide. Every process dies with the sandbox's PID 1 (init.py), which exits with the test process, so there is no list of PIDs to kill. A
kill -9 can leave only the run's directory: PID 1 removes it, or the next run does if PID 1 was killed too.

One thread joins the sandbox's PID namespace and starts all children. They run inside the sandbox but remain ordinary subprocess.Popen
children that the test can signal and wait for."""

import contextlib
import os
import queue
import secrets
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from pathlib import Path
from typing import Any

from test.lab import linux

ROOT = Path(__file__).resolve().parents[2]
PREFIX = "metallb-lab-"


class SandboxError(RuntimeError):
    """The machine does not allow creating a sandbox."""


def runs_dir() -> Path:
    return Path(tempfile.gettempdir())


def init_pid_of(run_dir: Path) -> int | None:
    """Returns the PID of the run's init process, or None if that process is not running."""
    try:
        pid, start_ticks = (int(field) for field in (run_dir / "init").read_text().split())
    except (OSError, ValueError):
        return None
    return pid if linux.start_time(pid) == start_ticks else None


def owner_is_alive(run_dir: Path) -> bool:
    """Returns True if the process that created the run is alive. Protects a run that has no init process yet."""
    try:
        pid, start_ticks = (int(field) for field in (run_dir / "owner").read_text().split())
    except (OSError, ValueError):
        return False
    return linux.start_time(pid) == start_ticks


def remove_stale_runs() -> list[Path]:
    """Removes the directories of runs that have no live process."""
    removed = []
    for run_dir in runs_dir().glob(PREFIX + "*"):
        try:
            is_new = time.time() - run_dir.stat().st_mtime < 5  # the owner file may not exist yet
        except OSError:
            continue
        if not is_new and init_pid_of(run_dir) is None and not owner_is_alive(run_dir):
            linux.remove_cgroups(run_dir.name, 0)
            shutil.rmtree(run_dir, ignore_errors=True)
            removed.append(run_dir)
    return removed


def end_run(run_dir: Path, timeout: float = 20) -> bool:
    """Ends a run that another process started (`demo --keep`). Returns False if the run was not alive."""
    pid = init_pid_of(run_dir)
    if pid is not None:
        os.kill(pid, signal.SIGTERM)
        deadline = time.monotonic() + timeout
        while init_pid_of(run_dir) is not None and time.monotonic() < deadline:
            time.sleep(0.05)
    shutil.rmtree(run_dir, ignore_errors=True)
    return pid is not None


class Sandbox:
    def __init__(self) -> None:
        remove_stale_runs()
        self.run_id = secrets.token_hex(3)
        self.dir = runs_dir() / (PREFIX + self.run_id)
        self.dir.mkdir(mode=0o755)
        (self.dir / "owner").write_text(f"{os.getpid()} {linux.start_time(os.getpid())}\n")
        self.kept = False
        self._children: list[subprocess.Popen] = []
        self._work: queue.SimpleQueue[tuple[Callable[[], Any], Future] | None] = queue.SimpleQueue()
        self._start_init()
        self._thread = threading.Thread(target=self._spawner, name="lab-spawner", daemon=True)
        self._thread.start()

    def _start_init(self) -> None:
        starter = subprocess.Popen(
            [sys.executable, "-m", "test.lab.init", str(self.dir), f"lab-{self.run_id}"], cwd=ROOT,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, env=self.env())
        assert starter.stdin and starter.stdout and starter.stderr
        first, second = starter.stdout.readline(), starter.stdout.readline()
        if second != b"ready\n":
            starter.stdin.close()
            reason = starter.stderr.read().decode(errors="replace").strip().split("\n")[-1]
            starter.wait()
            shutil.rmtree(self.dir, ignore_errors=True)
            raise SandboxError(f"cannot create namespaces ({reason}). Put test/privileged before the command.")
        starter.wait()
        starter.stdout.close()
        starter.stderr.close()
        self.init_pid = int(first)
        self._init_stdin = starter.stdin  # init exits when this pipe closes, which includes any death of this process
        (self.dir / "init").write_text(f"{self.init_pid} {linux.start_time(self.init_pid)}\n")

    def env(self, **more: str) -> dict[str, str]:
        """Returns a minimal environment, so that the caller's environment cannot affect the lab. $LAB_GOGC sets Go's GOGC."""
        path = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
        return {"PATH": path, "LANG": "C.UTF-8", "HOME": str(self.dir / "home"), "LAB_RUN": self.run_id,
                "PYTHONDONTWRITEBYTECODE": "1", "GOGC": os.environ.get("LAB_GOGC", "100"), **more}

    # ---- processes ----

    def _spawner(self) -> None:
        fd = os.open(f"/proc/{self.init_pid}/ns/pid", os.O_RDONLY)
        os.setns(fd, os.CLONE_NEWPID)  # applies to this thread's future children
        os.close(fd)
        while (item := self._work.get()) is not None:
            work, future = item
            try:
                future.set_result(work())
            except BaseException as e:  # noqa: BLE001 - the future raises it in the caller
                future.set_exception(e)

    def enter_argv(self, netns: str | None = None) -> list[str]:
        """Returns the argv prefix that runs a command in the sandbox, optionally in one of its network namespaces."""
        nsenter = ["nsenter", f"--target={self.init_pid}", "--mount", "--uts", "--ipc", "--net", "--root", "--wd"]
        if os.geteuid() != 0:  # test/privileged has used sudo
            nsenter += ["--setuid=0", "--setgid=0"]
        return nsenter + (["ip", "netns", "exec", netns] if netns else [])

    def popen(self, argv: list[str], *, netns: str | None = None, env: dict[str, str] | None = None,
              **kw: Any) -> subprocess.Popen:
        kw.setdefault("stdin", subprocess.DEVNULL)
        full = self.enter_argv(netns) + argv
        future: Future = Future()
        self._work.put((lambda: subprocess.Popen(full, env=self.env(**(env or {})), start_new_session=True, **kw),
                        future))
        child = future.result()
        self._children = [c for c in self._children if c.poll() is None] + [child]
        return child

    def run(self, argv: list[str], *, netns: str | None = None, env: dict[str, str] | None = None, timeout: float = 30,
            check: bool = True, input: str | None = None) -> subprocess.CompletedProcess[str]:
        """Runs a command to completion. With `check`, a failure raises an error that includes the command's output."""
        child = self.popen(argv, netns=netns, env=env, text=True, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                           stdin=subprocess.DEVNULL if input is None else subprocess.PIPE)
        try:
            out, err = child.communicate(input, timeout=timeout)
        except BaseException:
            child.kill()
            child.communicate()
            raise
        if check and child.returncode != 0:
            raise RuntimeError(f"{' '.join(argv)[:300]}: exit code {child.returncode}\n{out}{err}".rstrip())
        return subprocess.CompletedProcess(argv, child.returncode, out, err)

    # ---- network namespaces ----

    @contextlib.contextmanager
    def in_netns(self, netns: str) -> Iterator[None]:
        """Switches this thread to the network namespace. Sockets opened in the block stay in that namespace afterwards."""
        with open("/proc/thread-self/ns/net", "rb") as original, open(f"/proc/{self.init_pid}/root/run/netns/{netns}", "rb") as target:
            os.setns(target.fileno(), os.CLONE_NEWNET)
            try:
                yield
            finally:
                os.setns(original.fileno(), os.CLONE_NEWNET)

    # ---- teardown ----

    def keep(self) -> None:
        """Lets the sandbox outlive this process, until end_run()."""
        self._init_stdin.write(b"keep\n")
        self._init_stdin.close()
        self._work.put(None)
        self.kept = True

    def close(self) -> None:
        """Destroys the sandbox and waits until its processes are gone, unless keep() was called."""
        if self.kept:
            return
        if not self._init_stdin.closed:
            self._init_stdin.close()
        self._work.put(None)
        deadline = time.monotonic() + 20
        while True:
            # Reap the children here: they die with init, and init cannot finish exiting until they are reaped.
            self._children = [c for c in self._children if c.poll() is None]
            if linux.start_time(self.init_pid) is None or time.monotonic() > deadline:
                break
            time.sleep(0.01)
        if linux.start_time(self.init_pid) is not None:
            os.kill(self.init_pid, signal.SIGKILL)
        shutil.rmtree(self.dir, ignore_errors=True)
