# SPDX-License-Identifier: Apache-2.0
"""Runs the commands that need no cluster with another awk, locale or Git configuration than that of this machine."""

import os
import subprocess
from pathlib import Path

import pytest

from test.lab.lab import tool
from test.lab.sandbox import ROOT
from test.lint.awk import AWKS
from test.make.test_makefile import make, output
from test.release.workstation import german_locale


@pytest.fixture(scope="module")
def german(tmp_path_factory: pytest.TempPathFactory) -> dict[str, str]:
    return german_locale(tmp_path_factory.mktemp("locale"))


@pytest.mark.parametrize("awk", AWKS)
def test_help_lists_every_described_target(awk: str, german: dict[str, str], tmp_path: Path) -> None:
    (tmp_path / "awk").symlink_to(tool(awk))
    r = make("-s", "help", PATH=f"{tmp_path}:{os.environ['PATH']}", **german)
    described = [line.partition(":")[0] for line in (ROOT / "Makefile").read_text().splitlines() if " ## " in line]
    assert [line.split()[1] for line in r.stdout.splitlines() if line.startswith("  make ")] == described and not r.stderr


@pytest.mark.parametrize("script,variable,value", [("packaging/deploy", "REGISTRY", "localhost/größe"),
                                                   ("charts/pack", "VERSION", "1.2.3-größe")])
def test_the_locale_does_not_widen_a_check(script: str, variable: str, value: str, german: dict[str, str], tmp_path: Path) -> None:
    r = subprocess.run([ROOT / script, tmp_path], env=os.environ | german | {variable: value, "KUBECONFIG": "/dev/null"},
                       capture_output=True, text=True)
    assert f"{variable}={value} is not" in r.stderr


def test_a_clone_with_autocrlf_has_the_same_bytes(tmp_path: Path) -> None:
    for setting in ("true", "false"):
        output("git", "-c", f"core.autocrlf={setting}", "checkout-index", "--all", f"--prefix={tmp_path}/{setting}/")
    assert (tmp_path / "true/Makefile").exists()
    assert subprocess.run(["diff", "-qr", "true", "false"], cwd=tmp_path, capture_output=True, text=True).stdout[:500] == ""
