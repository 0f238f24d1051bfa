# SPDX-License-Identifier: Apache-2.0
"""Migrates each mode and installation method there and back, and with each fault, while clients open connections."""

import re
import shutil
import subprocess

import pytest

from test.chart.chart import CHART_TESTS
from test.lab import bgp, history
from test.lab.lab import NAMESPACE
from test.migrate import stand_in
from test.migrate.command import Command, printed_values
from test.migrate.site import ALL_NODES, ON_LINK, REGISTRY, Site
from test.migrate.sources import Umbrella, git
from test.release.workstation import PLAIN, Workstation, clone, only_error


@pytest.mark.usefixtures("kuberc")
@pytest.mark.parametrize("method,mode,registry,bfd,awk,helm", [
    ("helm", "frr-k8s", "REGISTRY=", False, "original-awk", "helm4"), ("helm", "frr", REGISTRY, False, "mawk", "helm"),
    ("helm", "native", REGISTRY, False, "gawk", "helm4"), ("manifests", "frr-k8s", REGISTRY, True, "gawk", "helm"),
    ("manifests", "frr", REGISTRY, False, "original-awk", "helm"), ("manifests", "native", "REGISTRY=", False, "mawk", "helm")],
    ids=lambda value: value.partition("=")[0] if isinstance(value, str) else None)
def test_there_and_back(site: Site, monkeypatch: pytest.MonkeyPatch, method: str, mode: str, registry: str, bfd: bool, awk: str,
                        helm: str) -> None:
    monkeypatch.setattr(site.user, "programs", {"awk": awk, "helm": helm})
    site.start(method, mode, bfd=bfd)
    names, template = site.names(), site.daemonset()["spec"]["template"]
    with site.serving():
        output = site.make("migrate", registry, "YES=1").stdout
        assert output.index(f"BGP mode: {mode}") < output.index("Open connections are reset") < output.index("Building")
        assert output.count(f"BGP sessions with {site.router.ip}") == 6 and "make migrate-back" in output.splitlines()[-1]
        assert ("MetalLB is revision 1 " in output) == ("Terraform" in output) == (method == "helm") and "IPs: 0" not in output
        site.assert_migrated()
        assert "kind: BGPPeer" in (site.backup / "configuration-before-metallb-c.yaml").read_text()
        assert "--log-level=debug" in str(site.daemonset()) or "--failback-delay=0" in str(site.daemonset()), "the user's settings stay"
        if bfd:
            site.router.wait_bfd()
        assert "nothing to migrate" in site.make("migrate").stdout

        site.make("migrate-back", "YES=1")
        assert site.nodes_with_metallb() == ALL_NODES and site.daemonset()["spec"]["template"] == template
        assert names <= site.names() and not any("migration" in name for name in site.names())
        site.assert_settled()
        if bfd:
            site.router.wait_bfd()


@pytest.mark.parametrize("helm", ["helm", "helm4"])
def test_crds_that_stay_after_going_back_do_not_block_a_migration(site: Site, monkeypatch: pytest.MonkeyPatch, helm: str) -> None:
    """MetalLB 0.14.5 lacks two of the CRDs."""
    monkeypatch.setitem(site.user.programs, "helm", helm)
    site.start("helm", "native", version="0.14.5")
    with site.serving():
        site.make("migrate", REGISTRY, "YES=1")
        site.make("migrate-back", "YES=1")
        assert site.nodes_with_metallb() == ALL_NODES
        assert len([name for name in site.names() if name.endswith(".metallb.io")]) == 9
        site.make("migrate", REGISTRY, "YES=1")
        site.assert_migrated()


def test_nothing_changes_without_consent_or_images_or_if_something_would_be_lost(site: Site) -> None:
    site.start("helm", "frr-k8s")
    pods, names = site.pod_uids(), site.names()

    def refusal(*args: str) -> str:
        r = site.make(*args, check=False)
        assert "Building" not in r.stdout
        return only_error(r)

    check = site.check()
    assert check.returncode == 0 and len(re.findall(r"^\w+ +RBAC", check.stdout, re.M)) == 1, check.stdout
    assert re.search(r"already runs MetalLB.*make migrate.*REGISTRY=none.*use-context", refusal("deploy"))
    assert "add YES=1" in refusal("migrate", REGISTRY)
    assert "no speakers of MetalLB" in refusal("migrate", "NAMESPACE=other")
    assert "the chart rejects the values" in refusal("migrate", "YES=1", "HELM_ARGS=--set speaker.announceRate=1")
    assert "would now create objects (Community)" in refusal("migrate", "YES=1", "HELM_ARGS=--set communities[0].name=a")
    site.cluster.apply(stand_in.frr_configuration("metallb-mine", "192.0.2.1"))
    assert f"FRRConfiguration {NAMESPACE}/metallb-mine needs FRR-K8s" in refusal("migrate", "YES=1")
    assert f"delete FRRConfiguration {NAMESPACE}/metallb-mine together" in refusal("deploy", REGISTRY)
    site.cluster.api.delete(f"{stand_in.FRR_CONFIGURATIONS}/metallb-mine")
    bgp.patch(site.cluster, "BGPPeer", site.router.name, sourceAddress="10.4.0.11")
    assert "ignores sourceAddress" in refusal("migrate", "YES=1")
    bgp.patch(site.cluster, "BGPPeer", site.router.name, sourceAddress=None)

    error = only_error(site.make("migrate", f"REGISTRY={PLAIN}", "INSECURE=1", "YES=1", check=False))
    assert re.search(r"no Pod was replaced, because node node\d cannot pull", error)
    assert (site.pod_uids(), site.names()) == (pods, names)


@pytest.mark.parametrize("method,mode,bfd", [("helm", "frr", False), ("manifests", "frr-k8s", True)])
def test_a_node_with_a_wrong_password_is_given_back(site: Site, method: str, mode: str, bfd: bool) -> None:
    site.start(method, mode, password="right", bfd=bfd)
    with site.serving():
        error = only_error(site.make("migrate", REGISTRY, "YES=1", "TIMEOUT=45", check=False))
        assert f"node node1 did not work with metallb-c, and runs MetalLB again: no BGP session with {site.router.ip} (" in error
        assert len(error) < 600
        assert site.nodes_with_metallb() == ALL_NODES and site.router.established() == ALL_NODES
        assert not stand_in.is_metallb(site.daemonset()["spec"]["template"]["spec"]), "the template still agrees with its source"

        bgp.patch(site.cluster, "BGPPeer", site.router.name, password="right")
        assert "is continued" in site.make("migrate", REGISTRY, "YES=1").stdout
        site.assert_migrated()


def test_going_back_names_the_lost_settings_and_works_without_the_controller(site: Site) -> None:
    site.start("manifests", "native")
    site.make("migrate", REGISTRY, "YES=1")
    site.cluster.kubectl("annotate", "-n", NAMESPACE, "l2advertisement/on-link", "metallb.io/avoid-taints=maintenance")
    bgp.create(site.cluster, "BFDProfile", "unused")
    assert "announces nothing while there is BFDProfile unused" in only_error(site.make("migrate-back", check=False))
    site.cluster.kubectl("delete", "-n", NAMESPACE, "bfdprofile/unused")
    site.cluster.kubectl("annotate", "--overwrite", "service/on-link", "metallb.io/loadBalancerIPs=192.0.2.1")
    plan = site.make("migrate-back", check=False).stdout
    assert re.findall(r"Service (\S+) LOSES", plan) == ["default/on-link"]
    assert re.search(r"^  - L2Advertisement \S*on-link\S* MetalLB ignores avoid-taints", plan, re.M) and "did not say" not in plan

    # The old ReplicaSet would keep a working controller, because the Pod with the missing image never becomes ready.
    site.cluster.kubectl("set", "image", "-n", NAMESPACE, "deployment/controller", f"controller={PLAIN}/missing")
    site.cluster.kubectl("delete", "-n", NAMESPACE, "replicasets", "-l", "component=controller", "--cascade=foreground")
    plan = site.make("migrate-back", "YES=1").stdout
    assert "The controller did not say which of your settings MetalLB ignores" in plan
    assert site.nodes_with_metallb() == ALL_NODES
    site.assert_settled()


@pytest.mark.usefixtures("kuberc")
@pytest.mark.parametrize("kuberc", ["force-conflicts"], indirect=True)
def test_an_unpeered_node_needs_no_session(site: Site) -> None:
    site.start("manifests", "native", peered=["node2", "node3"])
    with site.serving():
        assert re.search(r"node1 runs metallb-c after \d+ s: no BGP session", site.make("migrate", REGISTRY, "YES=1").stdout)
        site.assert_migrated()


def interrupt(site: Site, step: str, *args: str) -> None:
    """Presses Ctrl-C a moment after the line that begins the step."""
    command = site.begin(*args)
    command.wait_for(f"^{step}")
    with pytest.raises(subprocess.TimeoutExpired):
        command.process.wait(1.5 if step.startswith("Replacing") else 0.3)
    assert command.interrupt() != 0 and "clusterrole.rbac.authorization.k8s.io/metallb-system:migration-metrics" not in site.names()


def test_ctrl_c_at_every_step(site: Site) -> None:
    site.start("helm", "frr-k8s")
    nodes = [f"Replacing the speaker on node node{n}" for n in (1, 3)]
    with site.serving():
        for step in ("Reading what", "Building", "Checking that each node", "Upgrading the release", "Waiting for the controller", *nodes,
                     "Deleting what", "Restoring the update strategy"):
            interrupt(site, step, "migrate", REGISTRY)
        site.make("migrate", REGISTRY, "YES=1")
        site.assert_migrated()
        for step in ("Restoring MetalLB's objects", nodes[0], "Rolling back"):
            interrupt(site, step, "migrate-back")
        site.make("migrate-back", "YES=1")
        assert site.nodes_with_metallb() == ALL_NODES
        site.assert_settled()


def test_a_migration_in_the_first_format_is_undone_or_continued(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    """The scripts are those that first wrote the ConfigMaps, but they build the current sources."""
    released = Workstation(site.cluster, clone(site.cluster.dir / "released"), site.user.cache)
    released.programs["awk"] = "mawk"
    history.extract(history.FIRST_MIGRATION, released.checkout, "packaging/migrate", "packaging/migration", "packaging/*-lib", "manifests")
    site.start("manifests", "native")
    with site.serving():
        for command, nodes in ((("migrate-back",), ALL_NODES), (("migrate", REGISTRY), set())):
            with monkeypatch.context() as patch:
                patch.setattr(site, "user", released)
                interrupt(site, "Replacing the speaker on node node2", "migrate", REGISTRY)
            assert "is continued" in site.make(*command, "YES=1").stdout and site.nodes_with_metallb() == nodes
        site.assert_migrated()
        site.make("migrate-back", "YES=1")  # from the manifest that those scripts have saved
        assert site.nodes_with_metallb() == ALL_NODES


def test_a_node_that_fails_with_both_does_not_block_the_migration(site: Site) -> None:
    site.start("manifests", "native")
    site.cluster.kubectl("taint", "node", "node2", "later:NoSchedule")
    try:
        for start in ("", "nothing was changed, because "):  # Kubernetes may count the Pod only after the first run's change
            error = only_error(site.make("migrate", REGISTRY, "YES=1", "TIMEOUT=45", check=False))
            assert re.search(f"{start}a node has a NoSchedule taint.*node2:later", error) and site.nodes_with_metallb() == ALL_NODES
    finally:
        site.cluster.kubectl("taint", "node", "node2", "later-")

    site.cluster.nodes[0].exec("nft", "add table ip refuse; add chain ip refuse out { type filter hook output priority 0; }; "
                                      "add rule ip refuse out tcp dport 179 tcp flags == syn reject")
    try:
        r = site.make("migrate", REGISTRY, "YES=1", "TIMEOUT=30", check=False)
        assert "It does not work with MetalLB either" in only_error(r) and "Still waiting: no BGP session" in r.stdout
        command = site.begin("migrate", REGISTRY)
        command.wait_for("^Replacing the speaker on node node2")
        site.cluster.wait_for("node2 has lost its speaker", lambda: "node2" not in site.nodes_with_metallb(), 60)
        site.cluster.kubectl("scale", "deployment/web", "--replicas=0")
        assert command.finish() == 0 and not site.nodes_with_metallb()
    finally:
        site.cluster.nodes[0].exec("nft", "delete table ip refuse")


def test_a_service_that_loses_its_ip_is_no_success(site: Site) -> None:
    site.start("manifests", "native")
    interrupt(site, "Waiting for the controller", "migrate", REGISTRY)
    site.cluster.kubectl("rollout", "status", "-n", NAMESPACE, "deployment/controller", timeout=90)
    site.cluster.wait_for("the pool is deleted", lambda: "deleted" in site.cluster.kubectl(
        "delete", "-n", NAMESPACE, "ipaddresspool/on-link", check=False))
    site.cluster.kubectl("delete", "service/local")
    error = only_error(site.make("migrate", REGISTRY, "YES=1", "TIMEOUT=30", check=False))
    assert f"migrate: Service default/on-link no longer has the IP {ON_LINK}. " in error and "ACCEPT_LOSS=1" in error
    assert "Accepted: Service default/on-link" in site.make("migrate", REGISTRY, "YES=1", "ACCEPT_LOSS=1").stdout


def test_a_parent_chart_that_is_named_metallb(site: Site) -> None:
    """It has a pool, and calls its dependency by an alias. MetalLB 0.14.3 has no Secret metallb-webhook-cert."""
    parent = Umbrella(site.cluster.dir / "parent", "metallb", "lb")
    git(site.cluster.dir, "init", "parent")

    def upgrade(*args: str) -> None:
        git(parent.directory, "add", "-A")
        git(parent.directory, "commit", "-m", "change")
        site.cluster.helm("upgrade", "--install", "metallb", str(parent.directory), "-n", NAMESPACE, *args)

    def install(old: stand_in.StandIn) -> None:
        parent.use(old.write_chart(site.cluster.dir / "stand-in"))
        upgrade()

    def migrate() -> Command:
        command = site.begin("migrate", REGISTRY)
        parent.use(site.user.checkout / "charts/metallb")
        parent.merge(printed_values(command.wait_for("^Waiting for that change"), "Merge these values"))
        upgrade()
        return command

    site.start("helm", "native", version="0.14.3", install=install)
    shutil.copytree(CHART_TESTS / "users/umbrella/templates", parent.directory / "templates")
    upgrade()
    assert "IPAddressPool/default" in only_error(site.make("deploy", REGISTRY, check=False))
    with site.serving():
        assert migrate().finish() == 0 and not site.nodes_with_metallb()
        # Unlike MetalLB, the stand-in recreates its Secret too.
        site.cluster.kubectl("delete", "secret", "webhook-server-cert", "-n", NAMESPACE, "--ignore-not-found")
        command = site.begin("migrate-back")
        parent.use(site.cluster.dir / "stand-in")
        parent.merge(printed_values(command.wait_for("^Waiting for that change"), "Merge these values"))
        parent.remove("controller.image", "speaker.image")
        upgrade("--reset-values")
        assert command.finish() == 0 and site.nodes_with_metallb() == ALL_NODES
        # The ending controller does this only if it is quick enough.
        site.cluster.kubectl("delete", "secret", "metallb-webhook-cert", "-n", NAMESPACE, "--ignore-not-found")
        site.cluster.kubectl("create", "secret", "generic", "metallb-webhook-cert", "-n", NAMESPACE)
        migrate().wait_for("^Replacing the speaker")
    site.cluster.kubectl("get", "ipaddresspool/default", "-n", NAMESPACE)
