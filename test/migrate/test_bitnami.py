# SPDX-License-Identifier: Apache-2.0
"""Follows the manual's steps for Bitnami's chart with a stand-in. Like that chart, it has a directory for each component, other names
for the containers, a webhook that fails without the controller, a memberlist Secret from a hook, and extraDeploy."""
from __future__ import annotations

import json
import shutil
from pathlib import Path

import pytest
import yaml

from test.chart.chart import objects
from test.lab.doc_commands import BITNAMI_STEPS, blocks
from test.lab.lab import NAMESPACE
from test.migrate.site import ON_LINK, REGISTRY, Site
from test.migrate.sources import editing
from test.migrate.stand_in import StandIn
from test.migrate.test_install_examples import provide_images
from test.release.test_guides import type_in
from test.release.workstation import only_error

KEY = {"apiVersion": "v1", "kind": "Secret", "stringData": {"secretkey": "k" * 256},
       "metadata": {"name": "metallb-memberlist", "annotations": {"helm.sh/hook": "pre-install"}}}
SECRETS = [{"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "mine", **where}} for where in ({}, {"namespace": "default"})]
CONFIGURATION = "ipaddresspools,l2advertisements,bgpadvertisements,bgppeers"


def write_chart(old: StandIn, directory: Path) -> str:
    found = objects(old.manifest())
    for kind in ("Deployment", "DaemonSet"):
        found.container(kind)["name"] = f"metallb-{found.container(kind)['name']}"
    for hook in found.get("ValidatingWebhookConfiguration")["webhooks"]:
        hook["failurePolicy"] = "Fail"
        hook.pop("matchConditions", None)
    for n, o in enumerate([*found, KEY]):
        folder = directory / "templates" / {"CustomResourceDefinition": "crds", "DaemonSet": "speaker"}.get(o["kind"], "controller")
        folder.mkdir(parents=True, exist_ok=True)
        (folder / f"{n}.yaml").write_text(yaml.safe_dump(o))
    (directory / "templates/extra-list.yaml").write_text("{{ range .Values.extraDeploy }}\n---\n{{ toYaml . }}\n{{ end }}")
    (directory / "Chart.yaml").write_text("apiVersion: v2\nname: metallb\nversion: 6.4.0\n")
    return str(directory)


def own_objects(site: Site) -> list[dict]:
    found = json.loads(site.cluster.kubectl("get", f"{CONFIGURATION},secrets", "-A", "-o", "json"))["items"]
    return [o for o in found if o["kind"] != "Secret" or o["metadata"]["name"] == "mine"]


def test_objects_values_and_ips_stay(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    cluster, chart = site.cluster, site.cluster.dir / "bitnami"
    monkeypatch.setitem(site.user.env, "KUBECONFIG", str(shutil.copy(cluster.kubeconfig, cluster.dir / "kubeconfig-of-user")))
    site.start("helm", "native", version="0.14.5",
               install=lambda old: cluster.helm("install", "metallb", write_chart(old, chart), "-n", NAMESPACE))
    extra = [{**{key: o[key] for key in ("apiVersion", "kind", "spec")}, "metadata": {"name": o["metadata"]["name"]}}
             for o in own_objects(site)]
    cluster.helm("upgrade", "metallb", str(chart), "-n", NAMESPACE, "--take-ownership", "--set=speaker.logLevel=debug",
                 f"--set-json=extraDeploy={json.dumps(extra + SECRETS)}")
    uids, pods = [o["metadata"]["uid"] for o in own_objects(site)], site.pod_uids()
    assert len(uids) == 7 and BITNAMI_STEPS[1] in only_error(site.make("migrate", REGISTRY, check=False))

    images = provide_images(site)
    save, replace = blocks(*BITNAMI_STEPS, "sh")
    assert type_in(site.user, save).returncode == 0
    assert "extraDeploy" in type_in(site.user, replace).stderr and site.pod_uids() == pods, "the values are checked first"
    with editing(site.user.checkout / "values.yaml") as values:
        del values["extraDeploy"]
        values["frrk8s"] = {"enabled": False}
        for component, image in images.items():
            values.setdefault(component, {}).update(image)
    r = type_in(site.user, replace)
    assert r.returncode == 0, r.stderr

    site.wait_rollout()
    assert [o["metadata"]["uid"] for o in own_objects(site)] == uids and not site.nodes_with_metallb()
    (speaker,) = site.daemonset()["spec"]["template"]["spec"]["containers"]
    assert "--log-level=debug" in speaker["args"] and {"name": "METALLB_BGP_TYPE", "value": "native"} in speaker["env"]
    site.wait_routes()
    cluster.wait_response(ON_LINK, 80, 60)
