# SPDX-License-Identifier: Apache-2.0
"""Checks that docs/metrics.md lists exactly the metrics in the sources and the alerts in the chart, and that the dashboard picture shows
the current panels. test/e2e/docs/test_metrics.py checks what the running programs export."""

import json
import re

import yaml

from test.chart.chart import CHART, ROOT, render
from test.lab.dashboard_svg import heading, visible_panels

DOC = ROOT / "docs/metrics.md"
NAME = re.compile(r'"((?:metallb|process|certwatcher|controller_runtime|workqueue|rest_client)_[a-z0-9_]+)"')


def documented() -> dict[str, tuple[str, list[str]]]:
    """Returns the type and labels of each documented metric, by name."""
    rows = re.findall(r"^\| (`.*?`) \| (counter|gauge|histogram) \|", DOC.read_text(), re.M)
    return {name: (kind, re.findall(r"\w+", labels)) for cell, kind in rows for name, labels in re.findall(r"`(\w+)(\{.*?\})?`", cell)}


def test_every_metric_is_documented() -> None:
    programs = [*(ROOT / top).rglob("*.c") for top in ("cli", "common", "controller", "speaker")]
    in_source = {*NAME.findall(p.read_text()) for p in programs}
    assert len(in_source) > 70
    assert documented().keys() == in_source


def test_every_alert_is_documented() -> None:
    rules = render({"prometheus": {"prometheusRule": {"enabled": True}}}).get("PrometheusRule")["spec"]["groups"][0]["rules"]
    rows = re.findall(r"^\| `(MetalLB\w+)` \| `\w+` \| (\w+) \| (\w*)", DOC.read_text(), re.M)
    assert {a: (s, w) for a, s, w in rows} == {r["alert"]: (r["labels"]["severity"], r.get("for", "")) for r in rules}


def test_every_bgp_alert_has_a_runbook_entry() -> None:
    text = DOC.read_text()
    assert re.findall(r"^### (MetalLB\w+)", text, re.M) == re.findall(r"^\| `(MetalLB(?:BGP|BFD)\w+)`", text, re.M) != []


def test_values_for_kube_prometheus_stack_label_what_it_selects() -> None:
    found = render(yaml.safe_load(re.findall(r"```yaml\n(.*?)```", DOC.read_text(), re.S)[0]))
    selected = found.of("ServiceMonitor") + found.of("PrometheusRule")
    assert [o["metadata"]["labels"]["release"] for o in selected] == ["kube-prometheus-stack"] * 3


def test_picture_matches_the_dashboard() -> None:
    """If this test fails, run `make picture`."""
    picture = (ROOT / "docs/dashboard.svg").read_text()
    panels = visible_panels(json.loads((CHART / "dashboards/metallb.json").read_text()))
    assert len(panels) > 10 and all(line in picture for p in panels if p["type"] != "row" for line in heading(p))
