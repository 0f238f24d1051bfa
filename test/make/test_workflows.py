# SPDX-License-Identifier: Apache-2.0
"""Checks the GitHub Actions workflows without running them: actionlint accepts them, and their commands are only make targets."""
from __future__ import annotations

import json
import re
import subprocess
from pathlib import Path

import pytest
import yaml

from test import run
from test.lab.lab import tool
from test.lab.sandbox import ROOT

WORKFLOWS = [ROOT / f".github/workflows/{name}.yml" for name in ("test", "nightly", "release", "site", "scan")]
MAKE_CALL = re.compile(r'(?:sudo )?make (?P<target>[a-z-]+)(?: [A-Z_]+=[\w"$./]+)*(?: >>"\$GITHUB_OUTPUT")?')


def test_actionlint_accepts_the_workflows() -> None:
    assert sorted((ROOT / ".github/workflows").iterdir()) == sorted(WORKFLOWS)
    r = subprocess.run([tool("actionlint"), *WORKFLOWS], cwd=ROOT, capture_output=True, text=True)
    assert r.returncode == 0, r.stdout + r.stderr


@pytest.mark.parametrize("path", WORKFLOWS, ids=lambda p: p.stem)
def test_every_command_is_a_make_target(path: Path) -> None:
    targets = re.findall(r"^([a-z-]+):", (ROOT / "Makefile").read_text(), re.M)
    commands = [step["run"] for job in yaml.safe_load(path.read_text())["jobs"].values() for step in job.get("steps", []) if "run" in step]
    assert commands
    for command in commands:
        call = MAKE_CALL.fullmatch(command)
        assert call and call["target"] in targets, command


def test_the_nightly_matrix_has_every_long_part() -> None:
    out = subprocess.run(["make", "-s", "list-parts"], cwd=ROOT, capture_output=True, text=True, check=True).stdout
    name, _, value = out.partition("=")
    assert name == "parts" and json.loads(value) == list(run.LONG)


def test_the_bug_template_requires_a_bug_report() -> None:
    forms = {p.stem: yaml.safe_load(p.read_text()) for p in (ROOT / ".github/ISSUE_TEMPLATE").iterdir()}
    assert all(form.keys() >= {"name", "description", "body"} for form in forms.values())
    required = [field["attributes"] for field in forms["bug"]["body"] if field.get("validations", {}).get("required")]
    assert any("`kubectl metallb bug-report`" in field.get("description", "") for field in required)
