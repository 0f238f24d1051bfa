# SPDX-License-Identifier: Apache-2.0
"""The two places in which users name a chart and keep its values: an umbrella chart, and an Application of Argo CD."""

import contextlib
import functools
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import yaml

from test.chart.chart import HELM
from test.chart.gitops_edit import apply_diff
from test.lab.doc_commands import blocks
from test.lab.lab import tool

PARENT_STEPS = ("migrate.md", "In a parent chart")
GITIGNORE = "charts\n*.tgz\nChart.lock\n"  # as the umbrella user has it


def git(directory: Path, *args: str) -> str:
    return subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@example.org", *args], cwd=directory, check=True,
                          stdout=subprocess.PIPE, text=True).stdout.strip()


@contextlib.contextmanager
def editing(path: Path) -> Iterator[dict[str, Any]]:
    document = yaml.safe_load(path.read_text()) if path.exists() else {}
    yield document
    path.parent.mkdir(exist_ok=True)
    path.write_text(yaml.safe_dump(document))


def merge(values: dict[str, Any], more: dict[str, Any]) -> None:
    for key, value in more.items():
        if isinstance(value, dict):
            merge(values.setdefault(key, {}), value)
        else:
            values[key] = value


def version_of(chart: Path) -> str:
    return yaml.safe_load((chart / "Chart.yaml").read_text())["version"]


class Source:
    heading: str  # of the printed values that apply
    prefix = ""

    def use(self, chart: Path) -> None:
        raise NotImplementedError

    def values(self) -> contextlib.AbstractContextManager[dict[str, Any]]:
        raise NotImplementedError

    def merge(self, more: dict[str, Any]) -> None:
        with self.values() as values:
            merge(values, more)

    def remove(self, *names: str) -> None:
        with self.values() as values:
            for name in names:
                *parents, key = (self.prefix + name).split(".")
                del functools.reduce(dict.__getitem__, parents, values)[key]


class Umbrella(Source):
    heading = "an umbrella chart"

    def __init__(self, directory: Path, name: str, alias: str = "") -> None:
        self.directory, self.name, self.alias, self.prefix = directory, name, alias, f"{alias or 'metallb'}."

    def use(self, chart: Path) -> None:
        """Follows the manual. `chart` is MetalLB's, or charts/metallb in a clone."""
        forward, back = blocks(*PARENT_STEPS, "sh")
        self.depend_on(chart)
        if version_of(chart).startswith("0."):
            self.type_in(back if (self.directory / "charts/metallb").exists() else 'helm dependency update "$PARENT"', chart)
        else:
            self.type_in(forward, chart.parents[1])

    def depend_on(self, chart: Path) -> None:
        version = version_of(chart)
        if version.startswith("0."):
            dependency = {"name": "metallb", "version": version, "repository": f"file://{os.path.relpath(chart, self.directory)}"}
        else:
            dependency = yaml.safe_load(blocks(*PARENT_STEPS, "yaml")[0])["dependencies"][0]
        with editing(self.directory / "Chart.yaml") as document:
            document.update(apiVersion="v2", name=self.name, version="0.1.0",
                            dependencies=[dependency | ({"alias": self.alias} if self.alias else {})])

    def type_in(self, text: str, directory: Path) -> None:
        subprocess.run(["sh", "-c", f'helm() {{ "$0" "$@"; }}\n{text}', tool(HELM)], cwd=directory, check=True,
                       env={**os.environ, "PARENT": str(self.directory), "HELM_REPOSITORY_CONFIG": os.devnull})

    def values(self) -> contextlib.AbstractContextManager[dict[str, Any]]:
        return editing(self.directory / "values.yaml")


class Application(Source):
    """The chart is its first source."""
    heading = "use the chart directly"

    def __init__(self, path: Path) -> None:
        self.path = path

    def use(self, chart: Path) -> None:
        with editing(self.path) as document:
            source = document["spec"]["sources"][0]
            if chart.match("charts/metallb"):
                location = {key: source[key] for key in ("repoURL", "targetRevision")}
                apply_diff(document)
                source.update(location)  # for the manual's placeholders
            else:
                source["path"] = str(chart.relative_to(self.path.parents[1]))

    @contextlib.contextmanager
    def values(self) -> Iterator[dict[str, Any]]:
        with editing(self.path) as document:
            yield document["spec"]["sources"][0].setdefault("helm", {}).setdefault("valuesObject", {})
