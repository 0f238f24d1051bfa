# SPDX-License-Identifier: Apache-2.0
"""Follows the manual's steps for Bitnami's chart with a stand-in. Like that chart, it has a directory for each component, other names
for the containers, a webhook that fails without the controller, a memberlist Secret from a hook, a Role outside those directories,
speaker.args and extraDeploy."""

import json
import re
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from test.chart import upstream
from test.chart.chart import objects
from test.lab.doc_commands import BITNAMI_STEPS, blocks, section
from test.lab.lab import NAMESPACE
from test.lab.process import NotYet
from test.migrate.site import ALL_NODES, ON_LINK, REGISTRY, Site
from test.migrate.sources import merge
from test.migrate.stand_in import StandIn
from test.migrate.test_install_examples import provide_images
from test.release.test_guides import type_in
from test.release.workstation import only_error

KEY = {"apiVersion": "v1", "kind": "Secret", "stringData": {"secretkey": "k" * 256},
       "metadata": {"name": "metallb-memberlist", "annotations": {"helm.sh/hook": "pre-install"}}}
SECRETS = [{"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "mine", **where}} for where in ({}, {"namespace": "default"})]
CONFIGURATION = "ipaddresspools,l2advertisements,bgpadvertisements,bgppeers"
EXCLUDE = "node.kubernetes.io/exclude-from-external-load-balancers"


def write_chart(old: StandIn, directory: Path) -> str:
    found = objects(old.manifest())
    for kind in ("Deployment", "DaemonSet"):
        found.container(kind)["name"] = f"metallb-{found.container(kind)['name']}"
    for hook in found.get("ValidatingWebhookConfiguration")["webhooks"]:
        hook["failurePolicy"] = "Fail"
        hook.pop("matchConditions", None)
    found.container("DaemonSet")["args"] += ["MORE"]
    for n, o in enumerate([*found, KEY]):
        folder = directory / "templates" / {"CustomResourceDefinition": "crds", "DaemonSet": "speaker"}.get(o["kind"], "controller")
        folder.mkdir(parents=True, exist_ok=True)
        (folder / f"{n}.yaml").write_text(re.sub(r"(\n +- )MORE", r"{{ range (.Values.speaker).args }}\1{{ . }}{{ end }}",
                                                 yaml.safe_dump(o)))
    (directory / "templates/rbac.yaml").write_text(yaml.safe_dump_all(upstream.binding("", "metallb-config-watcher", "metallb-speaker")))
    (directory / "templates/extra-list.yaml").write_text("{{ range .Values.extraDeploy }}\n---\n{{ toYaml . }}\n{{ end }}")
    (directory / "Chart.yaml").write_text("apiVersion: v2\nname: metallb\nversion: 6.4.0\n")
    return str(directory)


def own_objects(site: Site) -> list[dict]:
    found = json.loads(site.cluster.kubectl("get", f"{CONFIGURATION},secrets", "-A", "-o", "json"))["items"]
    return [o for o in found if o["kind"] != "Secret" or o["metadata"]["name"] == "mine"]


@pytest.fixture
def chart(site: Site, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """Installs the stand-in, and checks afterwards that the user's kubeconfig is unchanged."""
    cluster, directory = site.cluster, site.cluster.dir / "bitnami"
    kubeconfig = shutil.copy(cluster.kubeconfig, cluster.dir / "kubeconfig-of-user")
    monkeypatch.setitem(site.user.env, "KUBECONFIG", str(kubeconfig))
    site.start("helm", "native", version="0.14.5",
               install=lambda old: cluster.helm("install", "metallb", write_chart(old, directory), "-n", NAMESPACE))
    yield directory
    cluster.kubectl("label", "nodes", "--all", f"{EXCLUDE}-")
    assert kubeconfig.read_text() == cluster.kubeconfig.read_text()


def follow(site: Site, text: str) -> None:
    r = type_in(site.user, text)
    assert r.returncode == 0, r.stdout + r.stderr


def edit_values(site: Site) -> None:
    replacements = dict(re.findall(r"(?m)^\| `(\S+)`.* \| `(.+)` \|$", section(*BITNAMI_STEPS)))
    path = site.user.checkout / "values.yaml"
    values = yaml.safe_load(path.read_text()) or {}
    values.pop("extraDeploy", None)
    merge(values, {"frrk8s": {"enabled": False}, **provide_images(site)})
    for flag in values["speaker"].pop("args", []):
        merge(values, yaml.safe_load(replacements[flag]))
    path.write_text(yaml.safe_dump(values))


def assert_serving(site: Site, nodes_with_metallb: set[str]) -> None:
    site.wait_rollout()
    assert site.nodes_with_metallb() == nodes_with_metallb
    site.wait_routes()
    site.cluster.client.wait_owner(ON_LINK)
    site.cluster.wait_response(ON_LINK, 80, 60)


def go_back(site: Site, chart: Path) -> None:
    follow(site, blocks(*BITNAMI_STEPS, "sh")[-1].replace("CHART", str(chart)).replace("VERSION", "6.4.0"))
    assert_serving(site, ALL_NODES)
    site.cluster.wait_for("a pool can be edited", lambda: "patched" in site.cluster.kubectl(
        "patch", "-n", NAMESPACE, "ipaddresspool/on-link", "--type=merge", "-p", '{"spec":{"avoidBuggyIPs":true}}', check=False), 60, 1)


def test_objects_values_and_ips_stay_there_and_back(site: Site, chart: Path) -> None:
    cluster = site.cluster
    extra = [{**{key: o[key] for key in ("apiVersion", "kind", "spec")}, "metadata": {"name": o["metadata"]["name"]}}
             for o in own_objects(site)]
    cluster.helm("upgrade", "metallb", str(chart), "-n", NAMESPACE, "--take-ownership", "--set=speaker.logLevel=debug",
                 "--set=speaker.args={--ignore-exclude-lb}", f"--set-json=extraDeploy={json.dumps(extra + SECRETS)}")
    site.wait_rollout()
    cluster.kubectl("label", "nodes", "--all", f"{EXCLUDE}=")
    uids, pods = [o["metadata"]["uid"] for o in own_objects(site)], site.pod_uids()
    assert len(uids) == 7 and BITNAMI_STEPS[1] in only_error(site.make("migrate", REGISTRY, check=False))

    save, replace, check, _ = blocks(*BITNAMI_STEPS, "sh")
    follow(site, save)
    assert "extraDeploy" in type_in(site.user, replace).stderr and site.pod_uids() == pods, "the values are checked first"
    edit_values(site)
    follow(site, replace)
    assert_serving(site, set())
    cluster.wait_for("check passes", lambda: (r := type_in(site.user, check)).returncode == 0 or NotYet(r.stdout), 60, 1)
    assert [o["metadata"]["uid"] for o in own_objects(site)] == uids
    (speaker,) = site.daemonset()["spec"]["template"]["spec"]["containers"]
    assert "--log-level=debug" in speaker["args"] and {"name": "METALLB_BGP_TYPE", "value": "native"} in speaker["env"]

    error = only_error(site.make("migrate-back", check=False))
    assert re.search(f"helm upgrade --take-ownership.*not helm rollback.*{BITNAMI_STEPS[1]}", error)
    go_back(site, chart)
    assert [o["metadata"]["uid"] for o in own_objects(site)] == uids


def test_a_release_without_values_goes_back_without_values(site: Site, chart: Path) -> None:
    """If a values file is empty, Helm reuses the values of the last revision, which name the images of metallb-c."""
    save, replace, *_ = blocks(*BITNAMI_STEPS, "sh")
    follow(site, save)
    edit_values(site)
    follow(site, replace)
    assert_serving(site, set())
    go_back(site, chart)
    assert not yaml.safe_load(site.cluster.helm("get", "values", "metallb", "-n", NAMESPACE, "-o", "yaml"))
