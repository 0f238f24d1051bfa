# SPDX-License-Identifier: Apache-2.0
"""Upgrades a release that `make deploy` has installed with plain Helm, on a real API server."""

import re

import pytest

from test.chart import test_install
from test.chart.chart import CHART, VERSION, render
from test.chart.test_bgp_upgrade import install, refusal, upgrade
from test.lab.lab import NAMESPACE, Lab

shared, lab = test_install.shared, test_install.lab
DEPLOYED = f"v{VERSION}-0123abcd"


def deployed_release(lab: Lab, repository: str, tag: str = DEPLOYED) -> None:
    install(lab, CHART, *(f"--set={c}.image.repository={repository}/{c},{c}.image.tag={tag},{c}.image.pullPolicy=Never"
                          for c in ("controller", "speaker")))


def controller_pod(lab: Lab) -> dict:
    return lab.api.get(f"/apis/apps/v1/namespaces/{NAMESPACE}/deployments/metallb-controller")["spec"]["template"]["spec"]


@pytest.mark.parametrize("value,image", [
    ("logLevel=debug", f"registry.example/controller:{DEPLOYED}"),
    ("image.repository=registry.example/controller", f"registry.example/controller:{DEPLOYED}"),
    ("image.repository=quay.io/metallb/controller,controller.image.tag=v0.16.1", f"registry.example/controller:{DEPLOYED}"),
    ("image.repository=other.example/controller", f"other.example/controller:v{VERSION}"),
    ("image.tag=mine", "metallb-c/controller:mine")])
def test_values_without_an_image_keep_that_of_make_deploy(lab: Lab, value: str, image: str) -> None:
    deployed_release(lab, "registry.example")
    upgrade(lab, f"--set=controller.{value}")
    assert controller_pod(lab)["containers"][0]["image"] == image


def test_an_image_of_make_deploy_that_is_too_old_is_refused(lab: Lab) -> None:
    deployed_release(lab, "registry.example", "v1.1.0-0123abcd")
    assert re.search("too old .* `make deploy`", refusal(lab, "speaker.logLevel=debug"))


@pytest.mark.parametrize("tag,is_older", [("v1.1.0-0123abcd", True), (DEPLOYED, False)])
def test_an_upgrade_that_keeps_the_values_names_an_old_image(lab: Lab, tag: str, is_older: bool) -> None:
    deployed_release(lab, "registry.example", tag)
    assert ("the program is not upgraded" in upgrade(lab)) == is_older


def test_the_controller_requires_the_label_of_its_loaded_image_once_a_node_has_it(lab: Lab) -> None:
    label = f"images.metallb.io/{DEPLOYED}"
    deployed_release(lab, "local.invalid/metallb-c")
    assert label not in controller_pod(lab)["nodeSelector"]
    lab.api.create("/api/v1/nodes", {"metadata": {"name": "loaded", "labels": {label: "loaded"}}})
    try:
        upgrade(lab, "--set=controller.image.pullPolicy=Always")
    finally:
        lab.api.delete("/api/v1/nodes/loaded")
    assert controller_pod(lab)["nodeSelector"][label] == "loaded" and controller_pod(lab)["containers"][0]["imagePullPolicy"] == "Never"


@pytest.mark.parametrize("repository,tag,labels", [("local.invalid/metallb-c", DEPLOYED, [f"images.metallb.io/{DEPLOYED}"]),
                                                   ("registry.example", DEPLOYED, [])])
def test_without_a_cluster_the_label_follows_the_tag(repository: str, tag: str, labels: list[str]) -> None:
    """The values have the label of an earlier tag."""
    found = render({"controller": {"image": {"repository": f"{repository}/controller", "tag": tag},
                                   "nodeSelector": {"images.metallb.io/v1.3.0-00000000": "loaded", "rack": "a"}}})
    assert sorted(found.get("Deployment")["spec"]["template"]["spec"]["nodeSelector"]) == [*labels, "kubernetes.io/os", "rack"]
