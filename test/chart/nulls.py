# SPDX-License-Identifier: Apache-2.0
"""Finds the Helm values that an installation may set to null, and groups them so that a few runs of Helm cover all."""

import json
from collections.abc import Iterator
from typing import Any

import yaml

from test.chart.chart import CHART

SCHEMA = json.loads((CHART / "values.schema.json").read_text())
# `crds` is a subchart, so Helm refuses `crds: null` with --reuse-values. It also keeps a null for the other two keys, so the schema rejects
# that even in a first installation.
NEVER_NULL = ("crds", "crds.enabled", "crds.validationFailurePolicy")


def defaults() -> dict[str, Any]:
    return yaml.safe_load((CHART / "values.yaml").read_text())


def resolve(node: dict[str, Any]) -> dict[str, Any]:
    return SCHEMA["definitions"][node["$ref"].rpartition("/")[2]] if "$ref" in node else node


def optional_keys(values: dict[str, Any], node: dict[str, Any], prefix: str = "") -> Iterator[tuple[str, Any]]:
    """Yields the path and the default of each key that the schema does not require. A list counts even without a default."""
    children = {name: resolve(child) for name, child in node.get("properties", {}).items()}
    lists = {name: [] for name, child in children.items() if "array" in child.get("type", [])}
    for name, default in {**lists, **values}.items():
        if name not in node.get("required", []):
            yield prefix + name, default
        if isinstance(default, dict):
            yield from optional_keys(default, children.get(name, {}), f"{prefix}{name}.")


def group_of(path: str, default: Any) -> str:
    """Separates the keys whose nulls would hide others: a null map has no entries, and a null switch turns its settings off."""
    if isinstance(default, dict) and default:
        return f"maps of level {path.count('.') + 1}"
    return "switches" if isinstance(default, bool) else "settings"


def groups() -> dict[str, list[str]]:
    found: dict[str, list[str]] = {}
    for path, default in optional_keys(defaults(), SCHEMA):
        if path not in NEVER_NULL:
            found.setdefault(group_of(path, default), []).append(path)
    return found
