# SPDX-License-Identifier: Apache-2.0
"""Checks the GitHub Actions workflows without running them: actionlint accepts them, and their commands are only make targets."""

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
# The oldest major version of each action that the workflows may use. Older ones are outdated, and some need Node 20, which is retired.
OLDEST_ACTIONS = {"actions/checkout": 7, "actions/cache": 6, "actions/cache/restore": 6, "actions/configure-pages": 6,
                  "actions/upload-pages-artifact": 5, "actions/deploy-pages": 5, "docker/login-action": 4, "sigstore/cosign-installer": 4,
                  "actions/setup-python": 7, "actions/setup-node": 7}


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


@pytest.mark.parametrize("path", WORKFLOWS, ids=lambda p: p.stem)
def test_no_action_is_outdated(path: Path) -> None:
    used = re.findall(r"uses: (\S+)@v(\d+)", path.read_text())
    assert used and [name for name, major in used if int(major) < OLDEST_ACTIONS[name]] == []


def test_the_cosign_installer_is_named_with_its_full_version() -> None:
    """It has no tag v4, and actionlint does not notice a tag that does not exist."""
    assert re.search(r"uses: sigstore/cosign-installer@v\d+\.\d+\.\d+\s", (ROOT / ".github/workflows/release.yml").read_text())


@pytest.mark.parametrize("workflow,text,variable", [
    ("site", "configure-pages", "PUBLISH_SITE"), ("site", "deploy-pages", "PUBLISH_SITE"), ("scan", "make scan", "SCAN_IMAGES"),
    ("nightly", "make test-all", "DEBIAN_MIRROR")])
def test_a_step_waits_for_its_documented_setup(workflow: str, text: str, variable: str) -> None:
    jobs = yaml.safe_load((ROOT / f".github/workflows/{workflow}.yml").read_text())["jobs"]
    ((job, step),) = ((job, step) for job in jobs.values() for step in job["steps"] if text in str(step))
    assert any(f"vars.{variable}" in part.get("if", "") for part in (step, job, jobs.get(job.get("needs"), {})))
    assert f"`{variable}`" in (ROOT / "docs/development/releasing.md").read_text()


def test_the_nightly_matrix_has_every_long_part() -> None:
    out = subprocess.run(["make", "-s", "list-parts"], cwd=ROOT, capture_output=True, text=True, check=True).stdout
    name, _, value = out.partition("=")
    assert name == "parts" and json.loads(value) == list(run.LONG)


def test_the_bug_template_requires_a_bug_report() -> None:
    forms = {p.stem: yaml.safe_load(p.read_text()) for p in (ROOT / ".github/ISSUE_TEMPLATE").iterdir()}
    assert all(form.keys() >= {"name", "description", "body"} for form in forms.values())
    required = [field["attributes"] for field in forms["bug"]["body"] if field.get("validations", {}).get("required")]
    assert any("`kubectl metallb bug-report`" in field.get("description", "") for field in required)
