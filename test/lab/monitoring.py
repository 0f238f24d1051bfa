# SPDX-License-Identifier: Apache-2.0
"""A lab with a release of the chart, and a real Prometheus that scrapes it and evaluates its rules."""

import json
import re
from collections.abc import Callable
from typing import Any

from test.chart.chart import CHART, Objects
from test.lab.lab import Lab
from test.lab.programs import Program
from test.lab.prometheus import Prometheus, curl, endpoints, scrape_config, token

PROMETHEUS_ACCOUNT = {"serviceAccount": "prometheus", "namespace": "monitoring"}


def without_waiting(rule: dict[str, Any]) -> None:
    if "for" in rule:
        rule["for"] = "1s"


def dashboard() -> dict[str, Any]:
    return json.loads((CHART / "dashboards/metallb.json").read_text())


def panel(title: str) -> dict[str, Any]:
    (found,) = (p for p in dashboard()["panels"] if p["title"] == title)
    return found


def expression(target: dict[str, Any], cluster: str = ".*", rate_interval: str = "1m") -> str:
    """Returns a panel's query with the variables filled in, as Grafana sends it."""
    return target["expr"].replace("$cluster", cluster).replace("$__rate_interval", rate_interval)


def legend(target: dict[str, Any], labels: dict[str, str]) -> str:
    return re.sub(r"{{(\w+)}}", lambda m: labels.get(m[1], ""), target.get("legendFormat") or "").strip()


class MonitoredLab:
    """A lab with a release, and a Prometheus configured from the release's monitors. `shorten` changes the durations of a rule;
    test/chart tests the real ones with promtool."""

    def __init__(self, lab: Lab, found: Objects, shorten: Callable[[dict[str, Any]], None] = without_waiting) -> None:
        self.lab, self.found = lab, found
        lab.apply([{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "monitoring"}},
                   {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "prometheus", "namespace": "monitoring"}},
                   {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "nobody", "namespace": "monitoring"}}])
        self.account = token(lab, "monitoring", "prometheus")
        endpoints(lab, found)
        monitors = found.of("ServiceMonitor") + found.of("PodMonitor")
        groups = [*o["spec"]["groups"] for o in found.of("PrometheusRule")]
        for rule in (r for g in groups for r in g["rules"]):
            shorten(rule)
        self.prometheus = Prometheus(lab, [scrape_config(lab, found, m, self.account) for m in monitors], groups)
        lab.web = [lab.pod("web1", 1)]

    def grant_scrape_permission(self) -> None:
        """Grants `get` on /metrics, which every Prometheus installation has."""
        self.lab.apply([{"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole", "metadata": {"name": "scrape"},
                         "rules": [{"nonResourceURLs": ["/metrics"], "verbs": ["get"]}]},
                        {"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRoleBinding",
                         "metadata": {"name": "scrape"},
                         "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "scrape"},
                         "subjects": [{"kind": "ServiceAccount", "name": "prometheus", "namespace": "monitoring"}]}])

    def bearer(self) -> str:
        return f"Authorization: Bearer {self.account.read_text()}"

    def page(self, program: Program) -> str:
        status, body = curl(program, self.lab.cp, "-k", "-H", self.bearer())
        assert status == 200, body
        return body

    def speaker(self, n: int = 1) -> Program:
        return self.lab.speakers[f"node{n}"]

    def shown(self, title: str) -> dict[str, float]:
        """Returns the current values of a dashboard panel, by legend. The legend of a single number is empty."""
        return {legend(target, labels): value for target in panel(title)["targets"]
                for labels, value in self.prometheus.query(expression(target))}


def without_monitoring_objects(found: Objects) -> Objects:
    """Drops the Prometheus operator's objects, whose CRDs are not installed here."""
    return Objects(o for o in found if not o["apiVersion"].startswith("monitoring.coreos.com/"))
