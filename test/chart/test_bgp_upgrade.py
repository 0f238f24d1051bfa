# SPDX-License-Identifier: Apache-2.0
"""Upgrades each BGP mode of MetalLB with Helm on a real API server. The mode stays, and the chart refuses
an order that would drop every route. test/e2e/bgp/test_bgp_migration.py shows that the accepted order keeps a route."""

import json
import re
from pathlib import Path

import pytest

from test.chart import test_install, upstream_bgp
from test.chart.chart import CHART, ROOT, helm_in
from test.lab import bgp
from test.lab.doc_commands import run_doc_command
from test.lab.lab import NAMESPACE, Lab

shared, lab = test_install.shared, test_install.lab
DAEMONSETS = f"/apis/apps/v1/namespaces/{NAMESPACE}/daemonsets"
LIMIT = "speaker.updateStrategy.rollingUpdate.maxUnavailable"
ON_DELETE = "speaker.updateStrategy.type=OnDelete"


def install(lab: Lab, chart: Path, *args: str) -> None:
    test_install.namespace(lab, NAMESPACE)
    helm_in(lab, "install", "metallb", str(chart), "-n", NAMESPACE, *args)
    lab.kubectl("wait", "--for=condition=Established", "crd", "--all", "--timeout=30s")
    set_nodes(lab, 3)


def set_nodes(lab: Lab, count: int) -> None:
    lab.api.patch(f"{DAEMONSETS}/metallb-speaker/status", {"status": {"desiredNumberScheduled": count}})


def add_peer(lab: Lab) -> None:
    bgp.create(lab, "BGPPeer", "router", myASN=64500, peerASN=64500, peerAddress="10.4.0.201")


def upgrade(lab: Lab, *args: str) -> str:
    """Returns the notes."""
    return helm_in(lab, "upgrade", "metallb", str(CHART), "-n", NAMESPACE, *args).stdout


def refusal(lab: Lab, *values: str) -> str:
    """Returns the error of a dry run, or "" if it succeeds."""
    r = helm_in(lab, "upgrade", "metallb", str(CHART), "-n", NAMESPACE, "--dry-run=server", *(f"--set={v}" for v in values), check=False)
    return r.stderr if r.returncode else ""


def mode_of(lab: Lab) -> str:
    (container,) = lab.api.get(f"{DAEMONSETS}/metallb-speaker")["spec"]["template"]["spec"]["containers"]
    return next((e["value"] for e in container.get("env", []) if e["name"] == "METALLB_BGP_TYPE"), "native")


def check_failures(lab: Lab) -> str:
    rows = json.loads(run_doc_command(lab, "kubectl metallb check -o json", lab.dir).stdout)["checks"]
    return "\n".join(row["text"] for row in rows if row["topic"] in ("migration", "rollout") and row["result"] == "fail")


@pytest.mark.parametrize("mode,turned_off,own_key", [
    ("native", "speaker.frr", "frrk8s"), ("frr", "frrk8s", "speaker.frr"), ("frr-k8s", "speaker.frr", "frrk8s")])
def test_release_keeps_its_mode_until_the_values_turn_it_off(lab: Lab, tmp_path: Path, mode: str, turned_off: str, own_key: str) -> None:
    """Without a BGPPeer, neither FRR-K8s nor the update strategy is a reason to refuse."""
    install(lab, upstream_bgp.chart(tmp_path, mode))
    for _ in range(2):
        assert "left behind" not in upgrade(lab, f"--set={turned_off}.enabled=false,{LIMIT}=100%")
        assert mode_of(lab) == mode
    upgrade(lab, f"--set={own_key}.enabled=false")
    assert mode_of(lab) == "native"
    helm_in(lab, "rollback", "metallb", "1", "-n", NAMESPACE)
    assert mode_of(lab) == mode


def test_replacing_all_speakers_at_once_is_refused(lab: Lab, tmp_path: Path) -> None:
    install(lab, upstream_bgp.chart(tmp_path, "native"))
    add_peer(lab)
    for nodes, limit in ((0, "100%"), (3, "100%"), (3, "67%"), (3, "3")):
        set_nodes(lab, nodes)
        assert "Set it to 1" in refusal(lab, f"{LIMIT}={limit}"), (nodes, limit)
    for way_out in (ON_DELETE, "speaker.bgp.enabled=false"):
        assert not refusal(lab, f"{LIMIT}=100%", way_out)
    for nodes, limit in ((0, "1"), (1, "100%"), (3, "66%"), (3, "2")):
        set_nodes(lab, nodes)
        assert not refusal(lab, f"{LIMIT}={limit}"), (nodes, limit)
    upgrade(lab)
    assert "Set it to 1" in refusal(lab, f"{LIMIT}=100%"), "a later upgrade needs the same order"


def test_deleting_frrk8s_is_refused_with_the_commands_that_keep_it(lab: Lab, tmp_path: Path) -> None:
    old = upstream_bgp.chart(tmp_path, "frr-k8s")
    install(lab, old)
    add_peer(lab)
    lab.apply(upstream_bgp.frr_configuration("metallb-node1"))
    assert not check_failures(lab), "make migrate handles it"
    assert "Set it to OnDelete" in refusal(lab, "frrk8s.external=true")
    assert not refusal(lab, "frrk8s.external=true", ON_DELETE), "a parent chart keeps its own FRR-K8s"
    (keep,) = re.findall(r"^manifest=.*\n  kubectl annotate .*", refusal(lab), re.M)
    assert run_doc_command(lab, keep, lab.dir).returncode == 0
    assert "metallb-speaker" not in (lab.dir / "frr-k8s.yaml").read_text()
    assert "Set it to OnDelete" in refusal(lab)

    (remove,) = re.findall(r"^kubectl delete .*\n  kubectl delete .*", upgrade(lab, "--set", ON_DELETE), re.M)
    manual = (ROOT / "docs/migrate-by-hand.md").read_text()
    assert f"\n{keep} &&\n" in manual and f"\n{remove}\n" in manual
    lab.kubectl("get", "-n", NAMESPACE, "daemonset/metallb-frr-k8s", "frrconfiguration/metallb-node1",
                "clusterrolebinding/metallb-frr-k8s-controller")

    helm_in(lab, "upgrade", "metallb", str(old), "-n", NAMESPACE, "--set", ON_DELETE)
    lab.apply(upstream_bgp.frr_configuration("mine"))
    assert "mine needs FRR-K8s" in check_failures(lab)


def test_check_finds_raw_frr_text(lab: Lab, tmp_path: Path) -> None:
    install(lab, upstream_bgp.chart(tmp_path, "frr"))
    add_peer(lab)
    assert not check_failures(lab) and not refusal(lab)
    lab.kubectl("create", "configmap", "bgpextras", "-n", NAMESPACE, "--from-literal=extras=router bgp 64500")
    assert "raw FRR configuration" in check_failures(lab)


def test_peer_left_behind_while_bgp_was_off_gets_a_note(lab: Lab) -> None:
    """Such speakers have no routes to lose, so any update strategy is accepted."""
    install(lab, CHART, f"--set=controller.webhookMode=disabled,speaker.bgp.enabled=false,{LIMIT}=100%")
    add_peer(lab)
    assert "left behind while BGP was off" in upgrade(lab, "--reuse-values", "--set=speaker.bgp.enabled=true")
    assert "bgppeers" in lab.kubectl("get", "role/metallb-pod-lister", "-n", NAMESPACE, "-o", "yaml")
    assert "enableGracefulRestart" not in lab.api.get(bgp.path(lab, "BGPPeer", "router"))["spec"]
