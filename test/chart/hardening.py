# SPDX-License-Identifier: Apache-2.0
"""Reads from a program of an image how it was hardened."""

import re
import subprocess
from pathlib import Path

OPTIONS = {"-fstack-protector-strong", "-fstack-clash-protection", "-fstrict-flex-arrays=3", "-ftrivial-auto-var-init=zero"}
# By OCI architecture. The linker's note is no evidence, because it is missing if the C library lacks the protection.
CONTROL_FLOW = {"amd64": {"-fcf-protection=full"}, "arm64": {"-mbranch-protection=standard"}}


def readelf(program: Path, *options: str) -> str:
    return subprocess.run(["readelf", "--wide", *options, program], capture_output=True, text=True, check=True).stdout


def check(program: Path, architecture: str) -> None:
    command_lines = re.findall(r"GNU C23 .*", readelf(program, "--string-dump=.GCC.command.line"))
    assert command_lines, "the program does not record its compiler options"
    expected = OPTIONS | CONTROL_FLOW.get(architecture, set())
    for line in command_lines:
        assert expected <= set(line.split()), line
    segments = readelf(program, "--segments")
    assert "GNU_RELRO" in segments
    assert re.search(r"GNU_STACK .* RW +0", segments), "the stack is executable"
