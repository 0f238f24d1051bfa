# SPDX-License-Identifier: Apache-2.0
"""Applies the diffs of docs/migrate.md to a user's HelmRelease or Application, as a reader would."""

import re
from typing import Any

import yaml

from test.lab.doc_commands import blocks

HEADINGS = {"HelmRelease": "In a HelmRelease of Flux", "Application": "In an Application of Argo CD"}
# The fields that decide which release a tool manages.
IDENTITY = {"HelmRelease": ("metadata.name", "metadata.namespace", "releaseName", "targetNamespace", "storageNamespace"),
            "Application": ("metadata.name", "metadata.namespace", "destination", "helm.releaseName")}


def chart_source(spec: dict[str, Any]) -> dict[str, Any]:
    """If an Application has several sources, the chart is the first."""
    return spec.get("source") or spec["sources"][0]


def patch(target: dict[str, Any], old: dict[str, Any], new: dict[str, Any]) -> None:
    for key in old.keys() - new.keys():
        target.pop(key, None)
    for key, value in new.items():
        if isinstance(old.get(key), dict):
            patch(chart_source(target) if key == "source" else target[key], old[key], value)
        else:
            target[key] = value


def apply_diff(document: dict[str, Any]) -> None:
    (diff,) = blocks("migrate.md", HEADINGS[document["kind"]], "diff")
    old, new = (yaml.safe_load("\n".join(re.findall(rf"(?m)^[{sign} ](.*)", diff))) for sign in "-+")
    patch(document, old, new)


def states_rule(text: str, kind: str) -> bool:
    """Returns True if the text names the kind of object, and every field that must not change."""
    return {kind, *IDENTITY[kind]} <= set(re.findall(r"\w+(?:\.\w+)?", text))
