# SPDX-License-Identifier: Apache-2.0
"""Runs test parts at the same time: as equals (run_side_by_side), or at low priority beside the lab (run_beside).

For low priority, nice(2) alone is not enough. With the scheduler's autogroups (see sched(7)) it ranks only the processes of one session,
and each process of the lab has a session of its own. A child process therefore starts a new session and lowers that session's priority."""

import contextlib
import multiprocessing
import os
import queue
import signal
import threading
import time
import traceback
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor, as_completed
from multiprocessing.connection import Connection
from pathlib import Path

from test.results import FAIL, Result
from test.schedule import Needs, next_part

NICE = 19
SESSION_NICE = 10  # a tenth of the usual share, so that commands with a timeout still progress on a busy machine
PARTS_AT_ONCE = 3  # most parts have steps that use only one core
type Part = Callable[[], Iterator[Result]]
type Report = tuple[str, list[Result], float]  # a part's name, results and duration in seconds


def run_part(name: str, part: Part) -> Report:
    """Runs a part to its end. An exception becomes a failed Result."""
    started = time.monotonic()
    results: list[Result] = []
    try:
        results.extend(part())
    except Exception:  # noqa: BLE001 - reported as a failure
        results.append(Result(name, FAIL, traceback.format_exc()))
    return name, results, time.monotonic() - started


def run_side_by_side(parts: dict[str, Part], needs: dict[str, Needs]) -> Iterator[Report]:
    """Starts the parts in the order of `needs`, as soon as test/schedule.py allows it. Yields each part when it ends."""
    waiting, running = dict(needs), {}
    reports: queue.SimpleQueue[Report] = queue.SimpleQueue()

    def work(name: str) -> None:
        reports.put(run_part(name, parts[name]))

    for _ in needs:
        while name := next_part(waiting, list(running.values())):
            running[name] = waiting.pop(name)
            threading.Thread(target=work, args=(name,), daemon=True).start()  # a ThreadPoolExecutor would go on after Ctrl-C
        report = reports.get()
        del running[report[0]]
        yield report


def set_session_nice(value: int) -> None:
    with contextlib.suppress(OSError):  # the kernel may have no autogroups
        Path("/proc/self/autogroup").write_text(str(value))


def follow_parent(parent: Connection) -> None:
    """Applies the parent's priority changes. Ends this process and its children when the parent closes the pipe or dies, because Ctrl-C
    does not reach another session."""
    with contextlib.suppress(EOFError, OSError):
        while True:
            set_session_nice(parent.recv())
    os.killpg(0, signal.SIGTERM)


def serve(parts: dict[str, Part], parent: Connection, inherited: Connection) -> None:
    inherited.close()
    os.setsid()
    os.nice(NICE)
    set_session_nice(SESSION_NICE)
    threading.Thread(target=follow_parent, args=(parent,), daemon=True).start()
    with ThreadPoolExecutor(PARTS_AT_ONCE) as pool:
        for done in as_completed([pool.submit(run_part, name, part) for name, part in parts.items()]):
            parent.send(done.result())


def run_beside(name: str, foreground: Part, parts: dict[str, Part]) -> Iterator[Report]:
    """Runs `foreground` at normal priority and `parts` at low priority. Yields each of `parts` when it ends, and `foreground` last."""
    child, parent = multiprocessing.Pipe()
    process = multiprocessing.get_context("fork").Process(target=serve, args=(parts, parent, child), daemon=True)
    process.start()
    parent.close()

    def run_foreground() -> Report:
        report = run_part(name, foreground)
        with contextlib.suppress(OSError):  # the child may have finished
            child.send(0)  # otherwise any other load on the machine would starve the remaining parts
        return report

    with ThreadPoolExecutor(1) as pool, child:
        result = pool.submit(run_foreground)
        pending = list(parts)
        with contextlib.suppress(EOFError, OSError):
            while pending:
                report = child.recv()
                pending.remove(report[0])
                yield report
        yield from ((part, [Result(part, FAIL, "the background process exited before this part ended")], 0.0) for part in pending)
        yield result.result()
    process.join()
