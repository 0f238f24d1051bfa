# SPDX-License-Identifier: Apache-2.0
"""Runs `make cluster-images`, and then the examples of docs/install.md with their placeholders filled in."""

import shutil

import yaml

from test.chart.chart import objects, render
from test.cluster.churn import wait_rollout
from test.lab.doc_commands import blocks
from test.lab.lab import NAMESPACE
from test.migrate.argo import URL, ArgoCD
from test.migrate.command import printed_values
from test.migrate.site import REGISTRY, Site
from test.migrate.sources import Application, git
from test.release.test_bare_deploy import running_tag
from test.release.test_guides import type_in
from test.release.workstation import TRUSTED, running_images


def provide_images(site: Site) -> dict:
    return printed_values(site.make("cluster-images", REGISTRY).stdout, Application.heading)


def example(heading: str, values: dict) -> str:
    text = "---\n".join(blocks("install.md", heading, "yaml"))
    return text.replace("registry.example", TRUSTED).replace("TAG", values["speaker"]["image"]["tag"])


def test_helm_flux_and_kustomize(site: Site) -> None:
    values = provide_images(site)
    images = {"{repository}:{tag}".format(**program["image"]) for program in values.values()}
    (site.user.checkout / "kustomization.yaml").write_text(example("Manifests and kustomize", values))
    for found in (render(objects(example("Flux", values)).get("HelmRelease")["spec"]["values"]),
                  objects(type_in(site.user, "kubectl kustomize").stdout)):
        assert {found.container(kind)["image"] for kind in ("Deployment", "DaemonSet")} == images
    (site.user.checkout / "values.yaml").write_text(yaml.safe_dump(values))
    assert type_in(site.user, blocks("install.md", "Helm", "console")[0].splitlines()[0].removeprefix("$ ")).returncode == 0
    wait_rollout(site.cluster)
    assert running_images(site.cluster) == images


def test_argo_cd_installs_upgrades_and_reverts_the_chart(site: Site, argo: ArgoCD) -> None:
    values, pushed = provide_images(site), argo.home / "repository-of-chart"
    chart = shutil.copytree(site.user.checkout / "charts/metallb", pushed / "charts/metallb")
    git(pushed, "init", "--initial-branch=main")
    (argo.repository / "apps").mkdir()

    def push_and_commit() -> str:
        git(pushed, "add", "-A")
        git(pushed, "commit", "-m", "change")
        text = example("Argo CD", values).replace("https://git.example/metallb-c.git", f"{URL}-of-chart")
        (argo.repository / "apps/metallb.yaml").write_text(text.replace("COMMIT", git(pushed, "rev-parse", "HEAD")))
        return argo.commit()

    installed = push_and_commit()
    wait_rollout(site.cluster)
    assert running_tag(site.cluster) == values["speaker"]["image"]["tag"]
    (chart / "templates/new.yaml").write_text("{apiVersion: v1, kind: ConfigMap, metadata: {name: new}}")
    push_and_commit()
    site.cluster.kubectl("get", "configmap/new", "-n", NAMESPACE)
    argo.revert_to(installed)
    site.cluster.wait_for("the old chart is back", lambda: "configmap/new" not in site.names(), 60, 1)
