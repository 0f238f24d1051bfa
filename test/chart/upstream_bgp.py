# SPDX-License-Identifier: Apache-2.0
"""A stand-in for MetalLB's chart in each BGP mode. It has the names, labels and variables that an upgrade depends on, and runs no BGP."""

import functools
from pathlib import Path
from typing import Any

import yaml

from test.chart import upstream
from test.chart.chart import Objects, render

FRRK8S_LABELS = {"app.kubernetes.io/name": "frr-k8s", "app.kubernetes.io/instance": "metallb", "app.kubernetes.io/component": "frr-k8s"}
FRRK8S_CRD = {
    "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
    "metadata": {"name": "frrconfigurations.frrk8s.metallb.io"},
    "spec": {"group": "frrk8s.metallb.io", "scope": "Namespaced", "names": {"kind": "FRRConfiguration", "plural": "frrconfigurations"},
             "versions": [{"name": "v1beta1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object"}}}]}}
STRATEGY = '{{ dig "speaker" "updateStrategy" "type" "RollingUpdate" .Values.AsMap }}'


def frr_configuration(name: str) -> dict[str, Any]:
    return {"apiVersion": "frrk8s.metallb.io/v1beta1", "kind": "FRRConfiguration", "metadata": {"name": name, "namespace": upstream.SYSTEM}}


@functools.cache
def _crds() -> list[dict[str, Any]]:
    return render().of("CustomResourceDefinition")


def _write_chart(directory: Path, name: str, found: list[dict[str, Any]]) -> None:
    (directory / "templates").mkdir(parents=True)
    (directory / "Chart.yaml").write_text(f"apiVersion: v2\nname: {name}\nversion: 0.16.1\n")
    (directory / "templates/all.yaml").write_text(yaml.safe_dump_all(found, width=1000))


def _frrk8s(image: str) -> list[dict[str, Any]]:
    pod = {"terminationGracePeriodSeconds": 0, "containers": [{"name": "frr", "image": image}]}
    return [{"apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": {"name": "metallb-frr-k8s", "labels": FRRK8S_LABELS},
             "spec": {"selector": {"matchLabels": FRRK8S_LABELS}, "template": {"metadata": {"labels": FRRK8S_LABELS}, "spec": pod}}},
            *upstream.binding("Cluster", "metallb-frr-k8s-controller", "metallb-frr-k8s-controller")]


def chart(directory: Path, mode: str, image: str = "quay.io/metallb/speaker:v0.16.1") -> Path:
    """Writes the chart. All containers have the same image."""
    found = Objects(o for o in upstream.release(Objects(), Path()) if o["kind"] != "Deployment")
    speakers = found.get("DaemonSet")
    speakers["metadata"]["labels"] = speakers["spec"]["selector"]["matchLabels"]
    speakers["spec"]["updateStrategy"] = {"type": STRATEGY}
    found.container("DaemonSet").update(image=image, args=[], env=[] if mode == "native" else [{"name": "METALLB_BGP_TYPE", "value": mode}])
    _write_chart(directory, "metallb", [*_crds(), *found])
    if mode == "frr-k8s":
        _write_chart(directory / "charts/frr-k8s", "frr-k8s", _frrk8s(image))
        _write_chart(directory / "charts/frr-k8s/charts/crds", "crds", [FRRK8S_CRD])
    return directory
