# SPDX-License-Identifier: Apache-2.0
"""helm as the tests use it: the chart rendered to objects, or the sentence with which it refuses."""
from __future__ import annotations

import json
import re
import shutil
import subprocess
import tempfile
from pathlib import Path
from typing import Any

import yaml

from test.lab.lab import tool
from test.lab.sandbox import ROOT

CHART = ROOT / "charts/metallb"
CHART_TESTS = ROOT / "test/chart"
UPSTREAM_VERSIONS = ("0.14.3", "0.14.5", "0.16.1")
KUBE_VERSION = "1.34.2"


def helm(*args: str, check: bool = True, input: str | None = None) -> subprocess.CompletedProcess[str]:
    r = subprocess.run([tool("helm"), *args], capture_output=True, text=True, input=input, timeout=120)
    assert not check or r.returncode == 0, r.stderr
    return r


class Objects(list[dict[str, Any]]):
    def of(self, kind: str) -> list[dict[str, Any]]:
        return [o for o in self if o["kind"] == kind]

    def get(self, kind: str, name: str | None = None) -> dict[str, Any]:
        found = [o for o in self.of(kind) if name in (None, o["metadata"]["name"])]
        assert len(found) == 1, f"{len(found)} objects {kind} {name}: {self.names(kind)}"
        return found[0]

    def names(self, kind: str) -> set[str]:
        return {o["metadata"]["name"] for o in self.of(kind)}

    def container(self, kind: str) -> dict[str, Any]:
        """The only container of the Deployment or DaemonSet."""
        (only,) = self.get(kind)["spec"]["template"]["spec"]["containers"]
        return only


def _template(values: Any, release: str, namespace: str, chart: Path, check: bool) -> subprocess.CompletedProcess[str]:
    args = ["template", release, str(chart), "-n", namespace, "--kube-version", KUBE_VERSION]
    for one in values if isinstance(values, list) else [values]:
        if isinstance(one, Path):
            args += ["-f", str(one)]
        elif isinstance(one, str):
            args += ["--set-json", one]
    if isinstance(values, dict):
        return helm(*args, "-f", "-", input=json.dumps(values), check=check)
    return helm(*args, check=check)


class Loader(getattr(yaml, "CSafeLoader", yaml.SafeLoader)):
    """As helm and kubectl read: 1e5 is a number to them, and a text to Python's YAML."""


Loader.add_implicit_resolver("tag:yaml.org,2002:float", re.compile(r"[-+]?[0-9]+(\.[0-9]*)?[eE][-+]?[0-9]+$"), list("-+0123456789"))


def objects(text: str) -> Objects:
    return Objects(o for o in yaml.load_all(text, Loader) if o)


def render(values: Any = None, *, release: str = "metallb", namespace: str = "metallb-system",
           chart: Path = CHART) -> Objects:
    """values: a dict, a Path, "key=json", or a list of the latter two."""
    return objects(_template(values, release, namespace, chart, True).stdout)


def render_error(values: Any, chart: Path = CHART) -> str:
    """What helm says when it does not render; it must not."""
    r = _template(values, "metallb", "metallb-system", chart, False)
    assert r.returncode != 0, "it renders"
    return r.stderr


def render_notes(values: Any = None) -> str:
    """NOTES.txt, which `helm template` does not show: rendered as an object of a copy of the chart."""
    with tempfile.TemporaryDirectory() as d:
        copy = Path(d) / "metallb"
        shutil.copytree(CHART, copy)
        text = (copy / "templates/NOTES.txt").read_text()
        (copy / "templates/NOTES.txt").unlink()
        (copy / "templates/_notes.tpl").write_text('{{ define "notes" }}' + text + "{{ end }}")
        (copy / "templates/notes.yaml").write_text(
            'kind: Notes\nmetadata: {name: notes}\ntext: {{ include "notes" . | toJson }}\n')
        return render(values, chart=copy).get("Notes")["text"]


def chart_with_reused_values(version: str, directory: Path) -> Path:
    """What `helm upgrade --reuse-values` renders: our templates, with the values of a release of MetalLB instead of
    our defaults."""
    copy = directory / "metallb"
    shutil.copytree(CHART, copy)
    shutil.copy(CHART_TESTS / f"values/{version}.yaml", copy / "values.yaml")
    return copy


def pack(build: Path = ROOT / "build", *args: str) -> Path:
    """What `make chart` leaves there."""
    r = subprocess.run(["make", "-s", "--no-print-directory", "chart", f"BUILD={build}", *args], cwd=ROOT, capture_output=True,
                       text=True, timeout=120)
    assert r.returncode == 0, r.stderr
    return Path(r.stdout.strip())


def umbrella(directory: Path) -> Path:
    """The third user's chart, with ours beside it as the repository it depends on."""
    shutil.copytree(CHART, directory / "metallb")
    shutil.copytree(CHART_TESTS / "users/umbrella", directory / "metallb-system")
    helm("dependency", "build", str(directory / "metallb-system"))
    return directory / "metallb-system"
