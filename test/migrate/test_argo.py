# SPDX-License-Identifier: Apache-2.0
"""Migrates, upgrades and goes back under the real Argo CD. The users do only what the commands and the manual say."""

import re
import shutil

import pytest
import yaml

from test.chart.chart import CHART_TESTS
from test.chart.gitops_edit import states_rule
from test.cluster.cluster import DEFAULT_TOLERATIONS
from test.lab import bgp
from test.lab.lab import NAMESPACE
from test.migrate.argo import ArgoCD
from test.migrate.command import Command, printed_values
from test.migrate.site import ALL_NODES, REGISTRY, Site
from test.migrate.sources import GITIGNORE, Application, Source, Umbrella
from test.migrate.stand_in import StandIn
from test.release.test_bare_deploy import change_sources, running_tag
from test.release.workstation import only_error

USERS = CHART_TESTS / "users"
WAITING = "^Waiting for that change"


class Owner:
    """The person who commits."""

    def __init__(self, site: Site, argo: ArgoCD) -> None:
        self.site, self.argo, self.first_commit = site, argo, ""
        self.old_chart, self.new_chart = argo.repository / "upstream", argo.repository / "charts/metallb"
        self.source: Source
        shutil.copytree(site.user.checkout / "charts/metallb", self.new_chart)

    def set_up(self, user: str) -> None:
        """Creates the repository of an example user."""
        files = self.argo.repository / (f"system/{NAMESPACE}" if user == "umbrella" else "config")
        shutil.copytree(USERS / user, files, ignore=shutil.ignore_patterns("Application.yaml", "services.yaml"))
        if user == "gitops":
            self.site.namespace = "metallb"
            self.source = Application(self.argo.add("metallb", "metallb", "upstream"))
            self.source.merge(yaml.safe_load((files / "values.yaml").read_text()))
            (files / "values.yaml").unlink()
            self.argo.add("pools", "metallb", "config")
        elif user == "homelab":
            self.source = Application(self.argo.add("metallb", NAMESPACE, "upstream", "config"))
        else:
            (self.argo.repository / ".gitignore").write_text(GITIGNORE)
            self.argo.add_set()
            self.source = Umbrella(files, "metallb-system")

    def install(self, old: StandIn) -> None:
        self.source.use(old.write_chart(self.old_chart))
        self.first_commit = self.argo.commit()

    def commit_values(self, output: str) -> None:
        assert states_rule(output, "Application") and "disableWait" not in output
        self.source.merge(printed_values(output, self.source.heading))
        self.argo.commit()

    def commit_images(self, registry: str) -> None:
        pods = self.site.pod_uids()
        output = self.site.make("cluster-images", registry).stdout
        assert self.site.pod_uids() == pods
        self.source.use(self.new_chart)
        self.commit_values(output)
        self.site.wait_rollout()
        assert f'tag: "{running_tag(self.site.cluster)}"' in output

    def finish(self, command: Command, *names: str) -> None:
        assert command.finish() == 0 and "Now commit the last change" in command.output
        pods = self.site.pod_uids()
        self.source.remove("speaker.updateStrategy", *names)
        self.argo.commit()
        self.site.wait_rollout()
        assert self.site.pod_uids() == pods

    def migrate(self, registry: str) -> None:
        command = self.site.begin("migrate", registry)
        self.source.use(self.new_chart)
        self.commit_values(command.wait_for(WAITING))
        self.finish(command, "rbac.keepMetalLB")

    def migrate_back(self) -> None:
        command = self.site.begin("migrate-back")
        output = command.wait_for(WAITING)
        self.source.use(self.old_chart)
        self.source.remove(*re.findall(r"Remove the values (\S+) and (\S+),", output)[0])
        self.commit_values(output)
        self.finish(command)


@pytest.fixture
def owner(site: Site, argo: ArgoCD) -> Owner:
    return Owner(site, argo)


@pytest.mark.parametrize("name,version,registry,way", [
    ("gitops", "0.14.5", "REGISTRY=", "commit"), ("homelab", "0.16.1", REGISTRY, "commit"), ("umbrella", "0.14.3", "REGISTRY=", "command")],
    ids=["gitops", "homelab", "umbrella"])
def test_a_user_migrates_upgrades_twice_and_goes_back(site: Site, owner: Owner, name: str, version: str, registry: str, way: str) -> None:
    cluster = site.cluster
    owner.set_up(name)
    site.install(StandIn(cluster, site.router, "helm", "native", [], version=version), owner.install)
    cluster.deploy("web", [8080], replicas=3, tolerations=DEFAULT_TOLERATIONS)
    cluster.apply(cluster.service_object("web", selector={"app": "web"}))
    ip = cluster.wait_address("web")
    cluster.wait_response(ip, 80, 60)
    assert f"make cluster-images {REGISTRY}" in only_error(site.make("deploy", REGISTRY, check=False))

    applications = owner.argo.applications()
    with site.answering(ip):
        (owner.commit_images if way == "commit" else owner.migrate)(registry)
        assert not site.nodes_with_metallb() and owner.argo.applications() == applications
        cluster.kubectl("get", "crd", "configurationstates.metallb.io")
        for _ in range(2):
            change_sources(site.user)
            owner.commit_images(registry)
            assert re.findall(r"(?m)^\+ +(\S+):", owner.argo.git("show")) == ["tag", "tag"]
        if way == "commit":
            owner.argo.revert_to(owner.first_commit)
            site.wait_rollout()
        else:
            owner.migrate_back()
    assert site.nodes_with_metallb() == ALL_NODES and cluster.addresses("web") == [ip]


def test_a_slow_commit_a_revert_and_frr_k8s(site: Site, owner: Owner) -> None:
    owner.source = Application(owner.argo.add("metallb", NAMESPACE, "upstream"))
    site.start("helm", "frr-k8s", install=owner.install)
    clock = site.cluster.dir / "quick-clock.sh"
    clock.write_text('sleep() { if [ "$1" = 2 ]; then SECONDS=$((SECONDS + 1000)); echo "1000 s later"; fi; command sleep "$1"; }')
    spec = site.daemonset()["spec"]
    with site.serving():
        command = site.begin("migrate", REGISTRY, f"BASH_ENV={clock}")
        output = command.wait_for("Still waiting: daemonset/metallb-speaker still has MetalLB.\n1000 s later")
        assert command.interrupt() != 0 and "installed by Argo CD" in output and site.daemonset()["spec"] == spec
        error = only_error(site.make("migrate", REGISTRY, "YES=1", "TIMEOUT=200", f"BASH_ENV={clock}", check=False))
        assert "has not arrived after 200 s" in error
        owner.source.use(owner.new_chart)
        owner.commit_values(output)
        owner.argo.revert_to(owner.first_commit)
        assert "commit the last" not in site.make("migrate-back", "YES=1", "TIMEOUT=60").stdout
        assert not any("migration" in name for name in site.names())

        owner.migrate(REGISTRY)
        site.wait_routes()
    assert not site.nodes_with_metallb() and not any("frr" in name for name in site.names())


def test_mistakes_in_the_commits(site: Site, owner: Owner) -> None:
    owner.set_up("umbrella")
    site.start("helm", "native", install=owner.install)
    command = site.begin("migrate")
    output = command.wait_for(WAITING)
    owner.source.use(owner.new_chart)
    owner.source.merge(printed_values(output, Application.heading))
    owner.argo.commit()
    command.wait_for("Still waiting: .*their nesting")
    site.cluster.wait_for("a speaker cannot start", lambda: "ErrImageNeverPull" in str(site.cluster.program_pods("speaker")), 60)
    owner.commit_values(output)
    owner.finish(command, "rbac.keepMetalLB")
    site.assert_settled()

    bgp.create(site.cluster, "BFDProfile", "unused")
    command = site.begin("migrate-back")
    output = command.wait_for(WAITING)
    assert "ANNOUNCES NOTHING while there is BFDProfile unused" in output
    owner.source.use(owner.old_chart)
    owner.commit_values(output)
    command.wait_for("Still waiting: .*with the image of metallb-c")
    owner.source.remove("controller.image", "speaker.image")
    owner.argo.commit()
    assert command.finish() != 0 and "runs metallb-c again: MetalLB rejects the configuration (bfd profiles" in command.output
    assert not site.nodes_with_metallb()

    site.cluster.kubectl("delete", "-n", NAMESPACE, "bfdprofile/unused")
    owner.finish(site.begin("migrate-back"))
    assert site.nodes_with_metallb() == ALL_NODES
