# SPDX-License-Identifier: Apache-2.0
"""Follows the output of the commands for a release that has Flux's labels. No Flux controller runs: Helm applies each commit."""

import re
from pathlib import Path

import yaml

from test.chart.gitops_edit import states_rule
from test.lab.lab import NAMESPACE
from test.migrate.command import printed_values
from test.migrate.site import ALL_NODES, REGISTRY, Site
from test.migrate.sources import Application, merge
from test.migrate.test_argo import WAITING

NO_WAIT = {"spec": {"upgrade": {"disableWait": True}}}


def label(site: Site, controller: str) -> None:
    site.cluster.kubectl("label", "daemonsets", "--all", "-n", NAMESPACE, f"{controller}.toolkit.fluxcd.io/name=metallb")


def commit(site: Site, chart: Path, values: dict) -> None:
    """Flux passes an emptied key to Helm as null."""
    path = site.cluster.dir / "flux-values.yaml"
    path.write_text(yaml.safe_dump({key: value or None for key, value in values.items()}))
    site.cluster.helm("upgrade", "metallb", str(chart), "-n", NAMESPACE, "-f", str(path))


def remove_values(values: dict, instruction: str) -> None:
    for parent, key in re.findall(r"\b(controller|speaker|rbac)\.(image|keepMetalLB)\b", instruction):
        del values[parent][key]
        if "key that is then empty" in instruction and not values[parent]:
            del values[parent]


def test_a_helm_release_there_and_back(site: Site) -> None:
    site.start("helm", "native")
    label(site, "helm")
    assert states_rule(site.make("cluster-images", REGISTRY).stdout, "HelmRelease")
    values: dict = {}
    for target, chart, nodes in (("migrate", site.user.checkout / "charts/metallb", set()),
                                 ("migrate-back", site.cluster.dir / "stand-in", ALL_NODES)):
        command = site.begin(target, REGISTRY)
        output = command.wait_for(WAITING)
        assert states_rule(output, "HelmRelease") and printed_values(output, "into the HelmRelease") == NO_WAIT
        remove_values(values, output.partition("in ONE commit")[2])
        merge(values, printed_values(output, Application.heading))
        commit(site, chart, values)
        assert command.finish() == 0 and site.nodes_with_metallb() == nodes
        assert re.search(r"Now commit the last change.*remove upgrade.disableWait", command.output)
        values["speaker"]["updateStrategy"]["type"] = "RollingUpdate"
        remove_values(values, command.output.partition("Now commit the last change")[2])
        commit(site, chart, values)
        site.assert_settled()


def test_manifests_have_no_helm_release(site: Site) -> None:
    site.start("manifests", "native")
    label(site, "kustomize")
    output = site.begin("migrate", REGISTRY).wait_for(WAITING)
    assert "Edit the files of your own Kustomization" in output and "HelmRelease" not in output
