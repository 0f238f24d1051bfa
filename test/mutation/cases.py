# SPDX-License-Identifier: Apache-2.0
"""Builds the instrumented programs, and runs one test case with or without a mutant."""

import re
import subprocess
import threading
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from test.lint.files import ROOT, rel
from test.mutation import conditions
from test.mutation.subjects import Subject

NO_MUTANT = 65536  # MUTANTS_MAX in mutant.h
CASE_MAX_S = 60
CONDITIONS_PER_FILE = 512  # Each file has its own range of numbers, so that a change recompiles only that file.
SIM_SEEDS = {"--event-seed": 300, "--failover-seed": 30}
# A mutant hangs if a case needs this much more CPU time with it than without it.
HANG_FACTOR, HANG_EXTRA_S = 10, 0.2
# glibc overwrites freed memory, so that most uses after free crash without a sanitizer.
ENV = {"CK_FORK": "no", "GLIBC_TUNABLES": "glibc.malloc.perturb=165:glibc.malloc.tcache_count=0"}


class SetupError(Exception):
    """The mutants cannot be judged."""


@dataclass(frozen=True)
class Mutant:
    number: int  # as in mutant.h
    file: str
    condition: conditions.Condition

    @property
    def place(self) -> str:
        return f"{self.file} {self.condition.function}"

    @property
    def name(self) -> str:
        return f"{self.place}: {self.condition.text} -> {'false' if self.number % 2 else 'true'}"


class Servers(threading.local):
    """The fork servers (mutant.c) of one thread. Each exits when its input is closed, at the latest with this process."""

    def __init__(self) -> None:
        self.by_program: dict[Path, subprocess.Popen] = {}

    def ask(self, program: Path, request: str) -> list[int]:
        if program not in self.by_program:
            self.by_program[program] = subprocess.Popen([program], cwd=ROOT, env={**ENV, "MUTANT_SERVER": "1"}, text=True,
                                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        server = self.by_program[program]
        assert server.stdin and server.stdout
        print(request, file=server.stdin, flush=True)
        reply = server.stdout.readline()
        if not reply.endswith("\n"):
            raise SetupError(f"The fork server of {program} has exited. Check the limits on processes and memory.")
        return list(map(int, reply.split()))


SERVERS = Servers()


@dataclass
class Case:
    program: Path
    test: str  # a unit test's row, or the simulator's arguments
    passes: bool = False  # without a mutant; otherwise the case is not used
    cpu_s: float = 0
    reached: frozenset[int] = frozenset()  # the mutants that would change the value of a condition

    @property
    def name(self) -> str:
        return f"{self.program.name} {self.test}"

    def measure(self) -> None:
        """Runs the case without a mutant."""
        *reached, status, cpu_us = SERVERS.ask(self.program, f"{NO_MUTANT} {1000 * CASE_MAX_S} {self.test}")
        self.cpu_s = max(cpu_us, 1) / 1e6
        self.passes = status == 0
        self.reached = frozenset(reached if self.passes else ())

    def catches(self, mutant: Mutant) -> bool:
        limit_ms = round(1000 * (HANG_FACTOR * self.cpu_s + HANG_EXTRA_S))
        status, _ = SERVERS.ask(self.program, f"{mutant.number} {limit_ms} {self.test}")
        return status != 0


def instrument(subject: Subject) -> list[Mutant]:
    """Writes the instrumented sources. An unchanged file keeps its time, so that make skips it."""
    copies = {path: subject.out / "src" / rel(path) for path in subject.files}
    for stale in set((subject.out / "src").rglob("*.[ch]")) - set(copies.values()):
        stale.unlink()
    mutants = []
    for i, (path, copy) in enumerate(copies.items()):
        source, first, name = path.read_bytes(), i * CONDITIONS_PER_FILE, str(path.relative_to(subject.base))
        copy.parent.mkdir(parents=True, exist_ok=True)
        try:
            found = conditions.find(source)
        except SyntaxError as e:
            raise SetupError(f"{rel(path)}: {e}") from e
        assert len(found) <= CONDITIONS_PER_FILE and 2 * (first + CONDITIONS_PER_FILE) <= NO_MUTANT
        text = conditions.instrument(source, found, first)
        if not copy.exists() or copy.read_bytes() != text:
            copy.write_bytes(text)
        mutants += [Mutant(2 * n + value, name, c) for n, c in enumerate(found, first) for value in (0, 1)]
    return mutants


def make_arguments(subject: Subject, names: Iterable[str]) -> list[str]:
    return ["-f", "Makefile", "-f", "test/mutation/rules.mk", f"M={rel(subject.out)}", *(rel(subject.out / name) for name in names)]


def cases_of(subject: Subject, name: str) -> list[Case]:
    program = subject.out / name
    if name == "sim":
        return [Case(program, f"{flag} {seed}") for flag, n in SIM_SEEDS.items() for seed in range(n)]
    listing = subprocess.run([program], env={**ENV, "CASE": "list"}, capture_output=True, text=True, check=True).stdout
    return [Case(program, test) for test in re.findall(r"^case (\S+)$", listing, re.M)]
