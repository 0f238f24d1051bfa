# SPDX-License-Identifier: Apache-2.0
"""Builds the programs with the oldest and the newest supported compilers, against this machine's libraries. No warning is allowed."""
from __future__ import annotations

import os
import subprocess
from pathlib import Path

import pytest

from test.lab.lab import tools_dir
from test.lint.files import rel, sources
from test.make.test_makefile import VERSION, make, output

# Ubuntu 24.04 builds these options into its gcc 13.
UBUNTU_DEFAULTS = "-D_FORTIFY_SOURCE=3 -fstack-protector-strong -fstack-clash-protection -Wformat -Wformat-security"


def compiler(name: str) -> str:
    """Returns the command line with which a compiler from conda-forge uses this machine's C library."""
    tree, host = tools_dir() / name, output("gcc", "-print-multiarch").strip()
    assert tree.exists(), f"{tree} is missing: run `test/deps --compilers`"
    if name.endswith("clang"):
        return f"{next(tree.glob('bin/clang-[0-9]*'))} --no-default-config --target={host} --sysroot=/"
    runtime = Path(output("gcc", "-print-libgcc-file-name").strip()).parent
    return f"{next(tree.glob('bin/*-gnu-gcc'))} --sysroot=/ -idirafter /usr/include/{host} -B/usr/lib/{host} -L{runtime}"


@pytest.mark.parametrize("name", ["oldest/gcc", "newest/gcc", "newest/clang"])
def test_the_programs_build_without_warnings(name: str, tmp_path: Path) -> None:
    r = make("-s", "-k", f"-j{os.cpu_count()}", f"CC={compiler(name)}", f"BUILD={tmp_path}", f"BIN={tmp_path}", "WERROR=1")
    assert r.returncode == 0 and r.stderr == "", r.stderr
    assert VERSION in output(tmp_path / "kubectl-metallb", "version")
    for program in ("controller", "speaker"):
        r = subprocess.run([tmp_path / program, "--help"], capture_output=True, text=True)
        assert "--health-probe-port" in r.stdout + r.stderr
        assert "_chk" in output("nm", "--undefined-only", tmp_path / program).replace("__stack_chk", ""), "_FORTIFY_SOURCE is off"


@pytest.mark.parametrize("variant", ["asan", "tsan"])
def test_the_sanitized_tests_compile_with_the_defaults_of_ubuntu(variant: str, tmp_path: Path) -> None:
    """Nothing is linked, because this gcc comes without the sanitizers' libraries."""
    objects = [f"{tmp_path}/obj/{variant}/{rel(p.with_suffix('.o'))}" for p in sources(".c")]
    r = make("-s", "-k", f"-j{os.cpu_count()}", f"CC={compiler('ubuntu/gcc')} {UBUNTU_DEFAULTS}", f"VARIANT={variant}", f"BUILD={tmp_path}",
             "WERROR=1", "CFLAGS=-g0", *objects)
    assert r.returncode == 0 and r.stderr == "", r.stderr
