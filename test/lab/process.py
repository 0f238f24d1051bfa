# SPDX-License-Identifier: Apache-2.0
"""Controls a long-running lab process (start, stop, kill, freeze, read its log), and provides the lab's polling wait."""

import json
import signal
import subprocess
import time
from pathlib import Path
from typing import Any

from test.lab.sandbox import Sandbox


class Process:
    def __init__(self, sandbox: Sandbox, name: str, argv: list[str], *, netns: str | None = None,
                 env: dict[str, str] | None = None) -> None:
        self.sandbox, self.name, self.argv, self.netns, self.env = sandbox, name, argv, netns, env or {}
        self.log_path: Path = sandbox.dir / "logs" / f"{name}.log"
        self.log_path.parent.mkdir(exist_ok=True)
        self.child: subprocess.Popen | None = None
        self._mark = 0

    # ---- lifecycle ----

    def start(self) -> None:
        assert not self.alive, f"{self.name} runs already"
        self._mark = self.log_path.stat().st_size if self.log_path.exists() else 0
        with self.log_path.open("ab") as log:
            self.child = self.sandbox.popen(self.argv, netns=self.netns, env=self.env, stdout=log, stderr=log)

    @property
    def alive(self) -> bool:
        return self.child is not None and self.child.poll() is None

    @property
    def paused(self) -> bool:
        return self.alive and "\nState:\tT" in Path(f"/proc/{self.pid}/status").read_text()

    @property
    def pid(self) -> int:
        assert self.child is not None, f"{self.name} was never started"
        return self.child.pid

    @property
    def exit_code(self) -> int | None:
        """None while the process runs. A negative value is the signal that killed the process."""
        return None if self.child is None else self.child.poll()

    def signal(self, number: int) -> None:
        assert self.child is not None and self.alive, f"{self.name} does not run"
        self.child.send_signal(number)

    def stop(self, timeout: float = 15) -> int:
        """Sends SIGTERM, as the kubelet does, and returns the exit code. After the timeout, sends SIGKILL and returns -9."""
        if self.child is None or not self.alive:
            return self.exit_code or 0
        self.signal(signal.SIGTERM)
        try:
            return self.child.wait(timeout)
        except subprocess.TimeoutExpired:
            return self.kill()

    def kill(self) -> int:
        if self.child is None:
            return 0
        if self.alive:
            self.child.send_signal(signal.SIGKILL)
        return self.child.wait()

    def pause(self) -> None:
        self.signal(signal.SIGSTOP)

    def resume(self) -> None:
        self.signal(signal.SIGCONT)

    def memory_kib(self) -> int:
        """Returns the current resident memory."""
        for line in Path(f"/proc/{self.pid}/status").read_text().split("\n"):
            if line.startswith("VmRSS:"):
                return int(line.split()[1])
        raise RuntimeError(f"{self.name} has no memory: it ended")

    def cpu_seconds(self) -> float:
        """Returns the user and system CPU time used so far."""
        stat = Path(f"/proc/{self.pid}/stat").read_text()
        fields = stat[stat.rindex(")") + 2:].split()
        return (int(fields[11]) + int(fields[12])) / 100

    # ---- log ----

    def log(self, *, all_runs: bool = False) -> str:
        """Returns the output since the last start, or of all runs."""
        if not self.log_path.exists():
            return ""
        with self.log_path.open("rb") as f:
            f.seek(0 if all_runs else self._mark)
            return f.read().decode(errors="replace")

    def lines(self, *, all_runs: bool = False, **fields: Any) -> list[dict[str, Any]]:
        """Returns the JSON log lines that have all these fields. A value may be a predicate."""
        found = []
        for text in self.log(all_runs=all_runs).split("\n"):
            try:
                line = json.loads(text)
            except ValueError:
                continue
            if isinstance(line, dict) and all(
                    k in line and (want(line[k]) if callable(want) else line[k] == want) for k, want in fields.items()):
                found.append(line)
        return found

    def tail(self, lines: int = 15) -> str:
        state = "runs" if self.alive else f"ended with {self.exit_code}" if self.child else "not started"
        text = "\n".join("    " + line[:400] for line in self.log().rstrip().split("\n")[-lines:])
        return f"--- {self.name} ({state}), last lines of its log:\n{text}"


class NotYet(str):
    """A false value that a wait condition can return instead of False. A failed wait shows its text as the reason."""

    def __bool__(self) -> bool:
        return False


class Violation(NotYet):
    """A NotYet for an incorrect state. If the state persists at the deadline, the wait fails as an error rather than as Late."""


class Late(AssertionError):
    """Something took too long, but no state was incorrect, so test/run.py may retry the test once on its own."""


def expect_within(limit_s: float, seconds: float, what: str) -> None:
    """Judges a time that the load of other tests can lengthen."""
    if seconds >= limit_s:
        raise Late(f"not within {limit_s:g} s: {what} (it took {seconds:.1f} s)")


def wait_until(condition: Any, what: str, timeout: float, pause: float = 0.05, tails: Any = None) -> Any:
    """Polls condition() and returns its first true value. All waits of the lab use this function. On a timeout, the error shows `what`, the
    last value, and the logs from tails()."""
    deadline = time.monotonic() + timeout
    value: Any = None
    while True:
        value = condition()
        if value:
            return value
        if time.monotonic() > deadline:
            logs = "\n".join(tails()) if tails else ""
            kind = AssertionError if isinstance(value, Violation) else Late
            raise kind(f"not within {timeout:g} s: {what} (last seen: {value!r:.500})\n{logs}".rstrip())
        time.sleep(pause)
