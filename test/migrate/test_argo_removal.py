# SPDX-License-Identifier: Apache-2.0
"""The real Argo CD removes metallb-c, and keeps the CRDs and the configuration. These tests need no kubelets."""

import shutil
from collections.abc import Iterator

import pytest

from test.chart.chart import CHART, ROOT
from test.chart.test_uninstall import assert_configuration_is_kept, configure
from test.lab.lab import NAMESPACE, Lab
from test.migrate.argo import APPLICATIONS, ArgoCD
from test.migrate.sources import Application, editing

DAEMONSETS = f"/apis/apps/v1/namespaces/{NAMESPACE}/daemonsets"


@pytest.fixture
def argo() -> Iterator[ArgoCD]:
    """No garbage collector runs, so a deletion in the foreground must not wait for one."""
    with Lab(1, manifests=None, api_args=["--enable-garbage-collector=false"]) as lab:
        lab.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": NAMESPACE}})
        made = ArgoCD(lab)
        made.start()
        shutil.copytree(CHART, made.repository / "chart")
        (made.repository / "manifests").mkdir()
        shutil.copy(ROOT / "manifests/metallb.yaml", made.repository / "manifests")
        yield made


def install(argo: ArgoCD, path: str) -> Application:
    """Turns self-healing off afterwards, because it would restore the webhooks, which no controller serves here."""
    application = Application(argo.add("metallb", NAMESPACE, path))
    argo.commit()
    with editing(application.path) as document:
        document["spec"]["syncPolicy"]["automated"]["selfHeal"] = False
    argo.commit()
    configure(argo.cluster)
    assert argo.cluster.api.items(DAEMONSETS)
    return application


def assert_synced_without_a_loss(argo: ArgoCD) -> None:
    assert_configuration_is_kept(argo.cluster)
    assert argo.cluster.api.get(f"{APPLICATIONS}/metallb")["status"]["sync"]["status"] == "Synced"


def test_turning_the_crds_off_prunes_none(argo: ArgoCD) -> None:
    install(argo, "chart").merge({"crds": {"enabled": False}})
    argo.commit()
    assert_synced_without_a_loss(argo)


def test_removing_the_manifest_prunes_neither_the_crds_nor_the_namespace(argo: ArgoCD) -> None:
    install(argo, "manifests")
    (argo.repository / "manifests/metallb.yaml").write_text("{apiVersion: v1, kind: ConfigMap, metadata: {name: other}}\n")
    argo.commit()
    argo.cluster.wait_for("the speakers are pruned", lambda: not argo.cluster.api.items(DAEMONSETS), 60)
    assert_synced_without_a_loss(argo)


@pytest.mark.parametrize("path", ["chart", "manifests"])
def test_a_cascading_deletion_keeps_the_configuration(argo: ArgoCD, path: str) -> None:
    lab, application = argo.cluster, f"{APPLICATIONS}/metallb"
    install(argo, path)
    lab.api.delete(f"{APPLICATIONS}/root")  # which would create the Application again
    lab.api.patch(application, {"metadata": {"finalizers": ["resources-finalizer.argocd.argoproj.io"]}})
    lab.api.delete(application)
    lab.wait_for("the speakers are deleted", lambda: not lab.api.items(DAEMONSETS), 60)
    lab.wait_for("the Application is deleted", lambda: not lab.api.find(application), 60)
    assert_configuration_is_kept(lab)
