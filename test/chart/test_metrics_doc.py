# SPDX-License-Identifier: Apache-2.0
"""Checks that docs/metrics.md lists exactly the metrics in the sources and the alerts in the chart, and that the dashboard picture shows
the current panels. test/e2e/docs/test_metrics.py checks what the running programs export."""
from __future__ import annotations

import json
import re

from test.chart.chart import CHART, ROOT, render
from test.lab.dashboard_svg import heading, visible_panels

DOC = ROOT / "docs/metrics.md"
NAME = re.compile(r'"((?:metallb|process|certwatcher|controller_runtime|workqueue|rest_client)_[a-z0-9_]+)"')


def documented() -> dict[str, tuple[str, list[str]]]:
    """Returns the type and labels of each documented metric, by name."""
    rows = re.findall(r"^\| `(\w+)` \| (counter|gauge|histogram) \|(.*?)\| (?:C S|C|S) \|", DOC.read_text(), re.M)
    return {name: (kind, re.findall(r"`(\w+)`", labels)) for name, kind, labels in rows}


def test_every_metric_is_documented() -> None:
    programs = [p for top in ("cli", "common", "controller", "speaker") for p in (ROOT / top).rglob("*.c")]
    in_source = {name for p in programs for name in NAME.findall(p.read_text())}
    assert len(in_source) > 70
    assert documented().keys() == in_source


def test_every_alert_is_documented() -> None:
    rules = render({"prometheus": {"prometheusRule": {"enabled": True}}}).get("PrometheusRule")["spec"]["groups"][0]["rules"]
    rows = re.findall(r"^\| `(MetalLB\w+)` \| `\w+` \| (\w+) \| (\w*)", DOC.read_text(), re.M)
    assert {a: (s, w) for a, s, w in rows} == {r["alert"]: (r["labels"]["severity"], r.get("for", "")) for r in rules}


def test_picture_matches_the_dashboard() -> None:
    """If this test fails, run `make picture`."""
    picture = (ROOT / "docs/dashboard.svg").read_text()
    panels = visible_panels(json.loads((CHART / "dashboards/metallb.json").read_text()))
    assert len(panels) > 10 and all(line in picture for p in panels if p["type"] != "row" for line in heading(p))
