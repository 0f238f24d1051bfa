# SPDX-License-Identifier: Apache-2.0
"""The manual's edit must keep a release's identity. A GitOps tool would otherwise uninstall MetalLB, with the CRDs and all pools."""

import copy

import pytest
import yaml

from test.chart.chart import CHART, CHART_TESTS, Objects, objects
from test.chart.gitops_edit import HEADINGS, apply_diff, chart_source, states_rule
from test.lab.doc_commands import blocks, section
from test.lab.lab import NAMESPACE
from test.lab.sandbox import ROOT

VALUES = {"speaker": {"ignoreExcludeLB": True}}
FROM_REPOSITORY = {"spec": {"chart": "metallb", "version": "0.16.1", "sourceRef": {"kind": "HelmRepository", "name": "metallb"}}}
LAYOUTS = {
    "the commonest": (NAMESPACE, {"chart": FROM_REPOSITORY}),
    "no release name": ("flux-system", {"chart": FROM_REPOSITORY, "targetNamespace": NAMESPACE}),
    "by reference": ("flux-system", {"chartRef": {"kind": "OCIRepository", "name": "metallb"}, "targetNamespace": NAMESPACE,
                                     "releaseName": "metallb"})}
SOURCE = yaml.safe_load((CHART_TESTS / "users/gitops/Application.yaml").read_text())["spec"]["source"]
APPLICATIONS = {
    "gitops": ("metallb", "metallb", {"source": SOURCE}),
    "homelab": ("metallb", NAMESPACE, {"sources": [SOURCE, {"repoURL": "https://git.example/home.git", "path": "config"}]}),
    "other names": ("network", "lb", {"source": {**SOURCE, "helm": {"releaseName": "lb", "valuesObject": VALUES}}})}


def flux_example() -> Objects:
    return objects("---\n".join(blocks("install.md", "Flux", "yaml")))


def edited(document: dict) -> dict:
    result = copy.deepcopy(document)
    apply_diff(result)
    return result


@pytest.mark.parametrize("namespace,spec", LAYOUTS.values(), ids=LAYOUTS)
def test_only_the_chart_of_a_helm_release_changes(namespace: str, spec: dict) -> None:
    before = {"kind": "HelmRelease", "metadata": {"name": "metallb", "namespace": namespace}, "spec": {**spec, "values": VALUES}}
    after = edited(before)
    chart = after["spec"].pop("chart")["spec"]
    del before["spec"]["chart" if "chart" in spec else "chartRef"]
    assert after == before
    assert chart == {"chart": str(CHART.relative_to(ROOT)), "reconcileStrategy": "Revision",
                     "sourceRef": {"kind": "GitRepository", **flux_example().get("GitRepository")["metadata"]}}


@pytest.mark.parametrize("name,namespace,spec", APPLICATIONS.values(), ids=APPLICATIONS)
def test_only_the_chart_of_an_application_changes(name: str, namespace: str, spec: dict) -> None:
    expected = {"kind": "Application", "metadata": {"name": name}, "spec": {**copy.deepcopy(spec), "destination": {"namespace": namespace}}}
    after = edited(expected)
    example = yaml.safe_load(blocks("install.md", "Argo CD", "yaml")[0])["spec"]["source"]
    source = chart_source(expected["spec"])
    del source["chart"]
    source.update({key: example[key] for key in ("repoURL", "path", "targetRevision")})
    assert after == expected


@pytest.mark.parametrize("kind,tool", [("HelmRelease", "Flux"), ("Application", "Argo CD")])
def test_the_manual_states_the_rule(kind: str, tool: str) -> None:
    assert "only for a new installation" in section("install.md", tool)
    assert states_rule(section("migrate.md", HEADINGS[kind]), kind)


def test_the_flux_example_passes_pod_security() -> None:
    found = flux_example()
    namespace = found.get("Namespace", found.get("HelmRelease")["spec"]["targetNamespace"])
    assert namespace["metadata"]["labels"]["pod-security.kubernetes.io/enforce"] == "privileged"


def test_the_flux_example_applies_the_pools_after_the_crds() -> None:
    assert flux_example().get("Kustomization")["spec"]["dependsOn"]
