# SPDX-License-Identifier: Apache-2.0
"""Checks that values from every upstream version either render with their original meaning or are rejected with a clear message."""

import json
import re
import runpy
import shutil
import subprocess
import tarfile
from collections.abc import Iterator
from functools import reduce
from pathlib import Path
from typing import Any

import pytest
import yaml

from test.chart.chart import (
    CHART,
    CHART_TESTS,
    ROOT,
    UPSTREAM_VERSIONS,
    VERSION,
    Objects,
    chart_with_reused_values,
    helm,
    pack,
    render,
    render_error,
    render_notes,
    umbrella,
)


def args(found: Objects, kind: str) -> list[str]:
    return found.container(kind)["args"]


def ports(found: Objects, kind: str) -> dict[str, int]:
    return {p["name"]: p["containerPort"] for p in found.container(kind)["ports"]}


def leaves(values: dict[str, Any], path: str = "") -> set[str]:
    return {leaf for k, v in values.items() for leaf in (leaves(v, f"{path}{k}.") if isinstance(v, dict) and v else [f"{path}{k}"])}


def test_readme_describes_every_value() -> None:
    """Each value has a row with its default, or is part of the default of a parent key."""
    text = (CHART / "README.md").read_text()
    assert runpy.run_path(str(ROOT / "manifests/chart-readme"))["generate"]() == text, "run `make manifests`"
    documented = {key: json.loads(default) for key, default in re.findall(r"^\| `([\w.]+)` \| `(.*?)` \| \S", text, re.M)}
    assert leaves(documented) == leaves(yaml.safe_load((CHART / "values.yaml").read_text()))


def test_schema_has_a_type_for_every_value() -> None:
    schema = json.loads((CHART / "values.schema.json").read_text())

    def untyped(values: dict[str, Any], node: dict[str, Any], path: str) -> Iterator[str]:
        for key, value in values.items():
            child = node["properties"].get(key, {})
            child = schema["definitions"][child["$ref"].rpartition("/")[2]] if "$ref" in child else child
            if not {"type", "enum"} & child.keys():
                yield path + key
            elif isinstance(value, dict) and "properties" in child:
                yield from untyped(value, child, f"{path}{key}.")

    assert not list(untyped(yaml.safe_load((CHART / "values.yaml").read_text()), schema, ""))


def test_artifact_hub_annotations_name_real_crds() -> None:
    metadata = yaml.safe_load((CHART / "Chart.yaml").read_text())
    assert list(metadata)[-1] == "annotations", "publishing appends to this key"
    real = {(o["metadata"]["name"], o["spec"]["names"]["kind"], o["spec"]["versions"][-1]["name"])
            for o in render().of("CustomResourceDefinition")}
    listed = {(c["name"], c["kind"], c["version"]) for c in yaml.safe_load(metadata["annotations"]["artifacthub.io/crds"])}
    assert listed and listed <= real


@pytest.mark.parametrize("given,rendered", [
    ({"rollingUpdate": {"maxSurge": 0}}, {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 0, "maxUnavailable": "25%"}}),
    ({"type": "Recreate"}, {"type": "Recreate"})])
def test_controller_strategy(given: dict[str, Any], rendered: dict[str, Any]) -> None:
    assert render({"controller": {"strategy": given}}).get("Deployment")["spec"]["strategy"] == rendered


def test_helm_lint_finds_nothing() -> None:
    assert "0 chart(s) failed" in helm("lint", "--strict", str(CHART)).stdout


def test_packed_chart_matches_the_directory(tmp_path: Path) -> None:
    tgz = pack(tmp_path)
    assert render(chart=tgz) == render()
    shutil.copytree(ROOT / "charts", tmp_path / "charts", copy_function=shutil.copyfile)  # the copy has different mtimes and modes
    (tmp_path / "charts/metallb/values.yaml~").touch()
    again = subprocess.run(["bash", tmp_path / "charts/pack", tmp_path / "again"], capture_output=True, text=True, check=True)
    assert Path(again.stdout.strip()).read_bytes() == tgz.read_bytes()


def test_a_chart_of_another_version(tmp_path: Path) -> None:
    tgz = pack(tmp_path, "VERSION=1.2.3-rc.1")
    assert tgz == tmp_path / "metallb-1.2.3-rc.1.tgz"
    with tarfile.open(tgz) as t:
        found = [yaml.safe_load(t.extractfile(f"metallb/{directory}Chart.yaml") or b"") for directory in ("", "charts/crds/")]
    assert {(c["version"], c["appVersion"]) for c in found} == {("1.2.3-rc.1", "v1.2.3-rc.1")}
    assert found[0]["dependencies"][0]["version"] == "1.2.3-rc.1"
    assert render(chart=tgz).container("DaemonSet")["image"] == "metallb-c/speaker:v1.2.3-rc.1"
    for wrong in ("main", "1.2", "01.2.3"):
        with pytest.raises(AssertionError, match="VERSION"):
            pack(tmp_path, f"VERSION={wrong}")


@pytest.mark.parametrize("image,policy", [
    ({}, "Never"), ({"tag": "mine"}, "Never"), ({"repository": "quay.io/metallb/speaker", "pullPolicy": "Always"}, "Never"),
    ({"pullPolicy": "IfNotPresent"}, "IfNotPresent"), ({"registry": "r.example"}, None), ({"repository": "r.example/speaker"}, None)])
def test_the_unpublished_default_image_is_never_pulled(image: dict[str, str], policy: str | None) -> None:
    assert render({"speaker": {"image": image}}).container("DaemonSet").get("imagePullPolicy") == policy


@pytest.mark.parametrize("version", UPSTREAM_VERSIONS)
def test_default_values_of_an_upstream_version(version: str) -> None:
    found = render(CHART_TESTS / f"values/{version}.yaml")
    for kind, component in (("Deployment", "controller"), ("DaemonSet", "speaker")):
        container = found.container(kind)
        assert container["name"] == component
        assert container["image"] == f"metallb-c/{component}:v{VERSION}", "upstream's default image maps to the metallb-c image"
        plain = version.startswith("0.14")
        assert ("--metrics-plain-http" in container["args"]) == plain
        assert ("--port=7472" in container["args"]) == plain
        assert ("monitoring" in ports(found, kind)) == plain
        assert ("metricshttps" in ports(found, kind)) != plain
    assert not found.of("PodMonitor") and not found.of("NetworkPolicy")


@pytest.mark.parametrize("version", UPSTREAM_VERSIONS)
def test_upgrade_with_the_values_of_an_old_release(version: str, tmp_path: Path) -> None:
    """With --reuse-values, keys that the old release lacked are absent rather than set to this chart's defaults."""
    found = render(chart=chart_with_reused_values(version, tmp_path))
    assert found.names("Deployment") == {"metallb-controller"} and found.names("DaemonSet") == {"metallb-speaker"}
    assert found.names("ConfigMap") == {"metallb-excludel2"}
    assert len(found.of("CustomResourceDefinition")) == 9
    assert found.get("Deployment")["spec"]["replicas"] == 1
    monitored = render({"prometheus": {"podMonitor": {"enabled": True}, "rbacPrometheus": False},
                        "controller": {"replicas": 2}}, chart=tmp_path / "metallb")
    assert len(monitored.of("PodMonitor")) == 2 and len(monitored.of("PodDisruptionBudget")) == 1


@pytest.mark.parametrize("is_reused", [False, True], ids=["-f", "--reuse-values"])
def test_the_new_keys_of_0_16_2(is_reused: bool, tmp_path: Path) -> None:
    """The keys of the FRR container have no effect, because there is none."""
    values = [] if is_reused else [CHART_TESTS / "values/0.16.2.yaml"]
    chart = chart_with_reused_values("0.16.2", tmp_path) if is_reused else CHART
    found = render([*values, "prometheus.podMonitor.enabled=true", "prometheus.rbacPrometheus=false"], chart=chart)
    assert [found.get(kind)["spec"]["revisionHistoryLimit"] for kind in ("Deployment", "DaemonSet")] == [4, 0]
    assert "--gratuitous-arp-interval=30" in args(found, "DaemonSet")
    assert [o["spec"]["podMetricsEndpoints"][0]["tlsConfig"] for o in found.of("PodMonitor")] == [
        {"insecureSkipVerify": False, "serverName": "metrics.example"}] * 2
    assert found.container("DaemonSet")["securityContext"] == render().container("DaemonSet")["securityContext"]
    assert "* frrk8s.secretPassthrough: ignored" in render_notes(values, chart)


def test_upgrade_with_the_values_of_0_13(tmp_path: Path) -> None:
    """The 0.13 values have fewer keys than those of 0.14.3, and null where a map held only a comment. The 0.12 values also lack `crds`."""
    chart = chart_with_reused_values("0.14.3", tmp_path)
    expected = render(chart=chart)
    values = yaml.safe_load((chart / "values.yaml").read_text())
    for path in ("controller.labels", "controller.extraContainers", "prometheus.serviceMonitor", "prometheus.rbacProxy",
                 "speaker.memberlist.mlBindAddrOverride", "speaker.memberlist.mlSecretKeyPath", "speaker.excludeInterfaces",
                 "speaker.labels", "speaker.securityContext", "speaker.startupProbe", "speaker.extraContainers", "frrk8s",
                 "crds", "loadBalancerClass"):
        *parents, key = path.split(".")
        del reduce(lambda of, name: of[name], parents, values)[key]
    values["controller"]["resources"] = values["speaker"]["resources"] = None
    (chart / "values.yaml").write_text(yaml.safe_dump(values))
    assert render(chart=chart) == expected
    monitored = render({"prometheus": {"podMonitor": {"enabled": True}, "serviceAccount": "p", "namespace": "m"}}, chart=chart)
    assert len(monitored.of("PodMonitor")) == 2 and "metallb-prometheus" in monitored.names("Role")


def test_the_umbrella_chart(tmp_path: Path) -> None:
    found = render(release="metallb", chart=umbrella(tmp_path))
    for kind in ("Deployment", "DaemonSet"):
        container = found.container(kind)
        assert container["resources"] == {"requests": {"cpu": "25m", "memory": "32Mi"}, "limits": {"memory": "64Mi"}}
        probe = container["livenessProbe"]
        assert (probe["periodSeconds"], probe["timeoutSeconds"], probe["failureThreshold"]) == (30, 5, 3)
        assert "metallb-config" not in str(found.get(kind)), "the ConfigMap of old is not mounted"
    assert found.get("IPAddressPool")["spec"]["addresses"] == ["192.168.1.240-192.168.1.244"]


def test_a_copy_without_its_crds_does_not_render(tmp_path: Path) -> None:
    parent = umbrella(tmp_path)
    shutil.rmtree(parent / "charts/metallb/charts")
    assert "lacks its directory charts/crds" in render_error({}, parent)
    assert not render({"metallb": {"crds": {"enabled": False}}}, chart=parent).of("CustomResourceDefinition")


def test_documented_umbrella_dependency_matches() -> None:
    output = re.findall(r"^```yaml\n(dependencies:.*?)^```$", (ROOT / "docs/migrate.md").read_text(), re.M | re.S)
    chart = yaml.safe_load((CHART_TESTS / "users/umbrella/Chart.yaml").read_text())
    assert [yaml.safe_load(block)["dependencies"] for block in output] == [chart["dependencies"]]


def test_without_frr() -> None:
    found = render(CHART_TESTS / "users/gitops/values.yaml", namespace="metallb")
    assert found.get("DaemonSet", "metallb-speaker")["metadata"]["namespace"] == "metallb"
    assert {o["metadata"].get("namespace", "metallb") for o in found} == {"metallb"}


def image_values(component: str, *, repository: str | None = None, tag: str | None = None,
                 policy: str | None = None) -> dict[str, Any]:
    image = {"repository": repository, "tag": tag, "pullPolicy": policy}
    return {component: {"image": {k: v for k, v in image.items() if v}}}


RSA, ECDSA = (f"TLS_ECDHE_{key}_WITH_AES_128_GCM_SHA256" for key in ("RSA", "ECDSA"))
DIGEST = "sha256:" + "5e" * 32
# Values that are accepted and do not change the rendered objects.
NO_EFFECT: list[dict[str, Any]] = [
    {"speaker": {"frr": {"image": {"tag": "10.5.3"}}}}, {"speaker": {"bgp": None}},
    {"frrk8s": {"enabled": True}}, {"frrk8s": {"namespace": "x"}}, {"frr-k8s": {"enabled": False}},
    {"speaker": {"bgpDebounceTimeout": 3}}, {"speaker": {"startupProbe": {"enabled": True, "periodSeconds": 5}}},
    {"controller": {"tlsMinVersion": "", "tlsCipherSuites": ""}}, {"controller": {"tlsMinVersion": None, "tlsCipherSuites": None}},
    {"prometheus": {"rbacProxy": {"repository": "r", "tag": "v0.12.0"}}}, {"prometheus": {"secureMetricsPort": 9120}},
    {"prometheus": {"metricsPort": 9120, "secureMetricsPort": 9122}},
    {"existingConfigMap": "metallb-config"}, {"protocol": "layer2"}, {"protocol": "Layer2"}, {"configInline": {}},
    {"psp": {"create": True}}, {"global": {"storageClass": "s", "imageRegistry": "r"}}, {"namespaceOverride": "metallb-system"},
    {"commonLabels": None}, {"global": {"imagePullSecrets": False}},
    {"crds": None}, {"controller": {"webhookMode": "", "image": {"pullPolicy": ""}, "command": []}, "speaker": {"command": []}},
    {"prometheus": {"speakerMetricsTLSSecret": None, "secureMetricsPort": 9120}},
    {"installCRDs": True}, {"speaker": {"initContainers": {"cpFrrFiles": {"resources": {}}}}}, {"ignore-exclude-lb": True},
    {"speaker": {"secretName": ""}}, image_values("controller", tag="v0.14.5"), image_values("speaker", tag="0.15.2-debian-12-r3"),
    image_values("speaker", repository="metallb/speaker", tag="v0.9.3"),
    image_values("controller", repository="docker.io/metallb/controller"),
    image_values("controller", repository="bitnami/metallb-controller", tag="0.14.8-debian-12-r0"),
    image_values("speaker", repository="quay.io/metallb/speaker", tag="main"),
    image_values("controller", repository="quay.io/metallb/controller", policy="Always"),
    image_values("speaker", tag="v0.14.5", policy="Always"),
    image_values("controller", tag="v0.16.2"), image_values("speaker", tag="v0.16.1@sha256:" + "5e" * 32),
    image_values("speaker", tag="v0.14"), image_values("speaker", tag="v0.16.1"), image_values("speaker", tag="v0.17.0"),
    image_values("speaker", repository="quay.io/metallb/speaker@sha256", tag="5e" * 32)]


@pytest.mark.parametrize("repository,tag,image", [
    ("registry.example/metallb-c/speaker", "v0.16.2", "registry.example/metallb-c/speaker:v0.16.2"),
    ("registry.example/metallb-c/speaker", "v0.16.1@sha256:5e", "registry.example/metallb-c/speaker:v0.16.1@sha256:5e"),
    ("registry.example/metallb-c/speaker@sha256", "5e" * 32, "registry.example/metallb-c/speaker@sha256:" + "5e" * 32),
    ("registry.example/metallb/speaker", None, f"registry.example/metallb/speaker:v{VERSION}"),
    ("registry.example/metallb/speaker", "v1.7.0", "registry.example/metallb/speaker:v1.7.0"),
    (None, "v1.7.0", "metallb-c/speaker:v1.7.0"), (None, f"v1.0.0@{DIGEST}", f"metallb-c/speaker:v1.0.0@{DIGEST}"),
    (None, "v1.0.0-fixed", "metallb-c/speaker:v1.0.0-fixed"), (None, "mine", "metallb-c/speaker:mine")])
def test_custom_images(repository: str | None, tag: str | None, image: str) -> None:
    container = render(image_values("speaker", repository=repository, tag=tag, policy="Always")).container("DaemonSet")
    assert (container["image"], container["imagePullPolicy"]) == (image, "Always")


@pytest.mark.parametrize("image,used", [
    ({"registry": "r.example"}, f"r.example/metallb-c/speaker:v{VERSION}"),
    ({"registry": "r.example", "tag": "0.14.8-debian-12-r0"}, f"r.example/metallb-c/speaker:v{VERSION}"),
    ({"registry": "r.example", "repository": "own.example/lb/speaker"}, f"own.example/lb/speaker:v{VERSION}"),
    ({"registry": "r.example", "repository": "localhost/lb/speaker"}, f"localhost/lb/speaker:v{VERSION}"),
    ({"registry": "r.example:5000/x", "repository": "lb/speaker"}, f"r.example:5000/x/lb/speaker:v{VERSION}"),
    ({"digest": DIGEST}, f"metallb-c/speaker@{DIGEST}"),
    ({"registry": "r.example", "tag": "v1", "digest": DIGEST}, f"r.example/metallb-c/speaker@{DIGEST}"),
    ({"registry": "", "digest": "", "tag": "v1"}, "metallb-c/speaker:v1"),
    *(({"registry": f"{r}docker.io", "repository": "bitnami/metallb-speaker", "tag": "0.15.2-debian-12-r3", "digest": DIGEST},
       f"metallb-c/speaker:v{VERSION}") for r in ("", "registry-1."))])
def test_images_named_as_in_other_charts(image: dict[str, str], used: str) -> None:
    """Other charts have a separate `registry` key. Upstream MetalLB's chart has none, so its users put the registry in `repository`."""
    assert render({"speaker": {"image": image}}).container("DaemonSet")["image"] == used


@pytest.mark.parametrize("image,used", [
    ({"repository": "r.example/lb/speaker", "tag": "v0.16.1"}, "r.example/lb/speaker:v0.16.1"),
    ({"repository": "r.example/lb/speaker", "tag": "v0.16.1", "digest": DIGEST}, f"r.example/lb/speaker@{DIGEST}")])
def test_an_old_tag_in_an_own_repository_is_kept_with_a_note(image: dict[str, str], used: str) -> None:
    """The user's registry has that image and may have no other."""
    assert render({"speaker": {"image": image}}).container("DaemonSet")["image"] == used
    assert f"* speaker.image: {used} is older than this chart" in render_notes({"speaker": {"image": image}})


def test_notes_name_the_images() -> None:
    """Without a tag, the image follows the chart's version, which the user's registry may not have yet."""
    assert f"\n  r.example/lb/speaker:v{VERSION}\n" in render_notes(image_values("speaker", repository="r.example/lb/speaker"))
    assert f"so metallb-c/speaker:v{VERSION} is used instead" in render_notes(image_values("speaker", tag="v0.17.0"))


def test_published_chart_replaces_upstream_images_with_its_own(tmp_path: Path) -> None:
    chart, published = tmp_path / "metallb", f"r.example:5000/metallb/speaker:v{VERSION}@{DIGEST}"
    shutil.copytree(CHART, chart)
    metadata = yaml.safe_load((chart / "Chart.yaml").read_text())
    metadata.setdefault("annotations", {})["artifacthub.io/images"] = yaml.safe_dump([{"name": "speaker", "image": published}])
    (chart / "Chart.yaml").write_text(yaml.safe_dump(metadata))
    for image, used in (({}, published), ({"tag": "v0.14.5"}, published), ({"repository": "quay.io/metallb/speaker"}, published),
                        ({"tag": "v1.7.0"}, "r.example:5000/metallb/speaker:v1.7.0"),
                        ({"repository": "own.example/speaker"}, f"own.example/speaker:v{VERSION}")):
        assert render({"speaker": {"image": image}}, chart=chart).container("DaemonSet")["image"] == used
    assert "speaker.image" not in render_notes(chart=chart)


def test_image_pull_secrets_are_merged() -> None:
    found = render({"imagePullSecrets": [{"name": "a"}], "global": {"imagePullSecrets": ["a", "b"]},
                    "speaker": {"image": {"pullSecrets": ["c", {"name": "b"}]}}})
    for kind, names in (("Deployment", "ab"), ("DaemonSet", "abc")):
        assert found.get(kind)["spec"]["template"]["spec"]["imagePullSecrets"] == [{"name": n} for n in names]
    found = render({"global": {"imagePullSecrets": "a"}})  # a plain string, as another chart in the release may require
    assert found.get("DaemonSet")["spec"]["template"]["spec"]["imagePullSecrets"] == [{"name": "a"}]


def test_labels_for_all_objects() -> None:
    """The chart's own labels and per-object labels take precedence over commonLabels."""
    common = {"team": "net", "cost": 42, "inject": True, "app.kubernetes.io/name": "x", "app.kubernetes.io/component": "x", "name": "x"}
    monitored = {"serviceMonitor": {"enabled": True}, "prometheusRule": {"enabled": True}, "rbacPrometheus": False}
    found = render({"commonLabels": common, "speaker": {"labels": {"cost": "1", "inject": False}}, "prometheus": monitored})
    plain = render({"prometheus": monitored})
    for o, before in zip(found, plain, strict=True):
        if o["kind"] != "CustomResourceDefinition":
            labels = o["metadata"]["labels"]
            assert before["metadata"]["labels"].items() <= labels.items() and labels["team"] == "net", o["metadata"]["name"]
            assert (labels["cost"], labels["inject"]) == (("1", "false") if o["kind"] == "DaemonSet" else ("42", "true"))
    for kind in ("Deployment", "DaemonSet"):
        spec, before = found.get(kind)["spec"], plain.get(kind)["spec"]
        assert spec["selector"] == before["selector"], "the selector is immutable"
        assert before["template"]["metadata"]["labels"].items() <= spec["template"]["metadata"]["labels"].items()
        assert spec["template"]["metadata"]["labels"]["team"] == "net"


def test_mirrored_upstream_image_fails_to_start() -> None:
    """A mirror of the upstream image can have the same name and tag as the metallb-c image. The chart passes one flag that makes upstream
    MetalLB exit; all other flags also exist in 0.16."""
    for values in ({}, {"prometheus": {"metricsPort": 7472}}, {"prometheus": {"metricsPort": 0}}):
        found = render(values)
        for kind in ("Deployment", "DaemonSet"):
            assert any(a.startswith("--metrics-plain-http") for a in args(found, kind)), values


@pytest.mark.parametrize("values", NO_EFFECT, ids=str)
def test_values_without_effect(values: dict[str, Any]) -> None:
    assert render(values) == render()


REJECTED: list[tuple[dict[str, Any], str, str]] = [  # values, the key that the error names, text in the error
    ({"protocol": "bgp"}, "protocol", "Create a BGPPeer"), ({"protocol": "ospf"}, "protocol", "Remove this key"),
    ({"frrk8s": {"external": True}, "speaker": {"frr": {"enabled": True}}}, "frrk8s.external", "Set one of them to false"),
    ({"speaker": {"bgp": {"passwordSecrets": [""]}}}, "/speaker/bgp/passwordSecrets", "pattern"),
    ({"frrk8s": {"enabled": True}, "speaker": {"frr": {"enabled": True}}}, "speaker.frr.enabled", "Set one of them to false"),
    ({"configInline": {"address-pools": []}}, "configInline", "IPAddressPool"),
    ({"speaker": {"memberlist": {"enabled": False}, "nodeSelector": {"a": "b"}}}, "speaker.nodeSelector", "Enable memberlist"),
    ({"prometheus": {"podMonitor": {"enabled": True}}}, "prometheus.serviceAccount", "ServiceAccount"),
    ({"prometheus": {"podMonitor": {"enabled": True}, "serviceAccount": "p"}}, "prometheus.namespace", "namespace"),
    ({"prometheus": {"podMonitor": {"enabled": True}, "serviceMonitor": {"enabled": True}}},
     "prometheus.podMonitor.enabled", "twice"),
    ({"prometheus": {"serviceMonitor": {"enabled": True}, "rbacPrometheus": False}, "fullnameOverride": "m" * 37},
     "prometheus.serviceMonitor.enabled", "fullnameOverride"),
    ({"prometheus": {"serviceMonitor": {"enabled": True}, "metricsPort": 0}}, "prometheus.metricsPort",
     "turns metrics off"),
    ({"controller": {"livenessProbe": {"port": 1}, "readinessProbe": {"port": 2}}}, "controller.readinessProbe.port",
     "one port"),
    ({"prometheus": {"metricsPort": 7946}}, "speaker.memberlist.mlBindPort", "both 7946"),
    ({"prometheus": {"metricsPort": 17472}}, "controller.livenessProbe.port", "both 17472"),
    ({"controller": {"livenessProbe": {"port": 9443}}}, "controller.livenessProbe.port", "both 9443"),
    ({"speaker": {"readinessProbe": {"port": 9120}}}, "speaker.readinessProbe.port", "both 9120"),
    (image_values("speaker", repository="harbor.internal/metallb/speaker", tag="v0.14.5"), "speaker.image", "MetalLB's"),
    (image_values("controller", repository="harbor.internal/x/metallb-controller", tag="0.15.2-debian-12-r3"), "controller.image",
     "MetalLB's"),
    (image_values("speaker", repository="localhost:5000/metallb/speaker", tag="v0.16.0@sha256:5e"), "speaker.image", "MetalLB's"),
    (image_values("speaker", repository="x/mirrored-metallb-speaker", tag="v0.13.10"), "speaker.image", "MetalLB's"),
    (image_values("speaker", repository="r.example/metallb/speaker", tag="v0.16.1"), "speaker.image", "MetalLB's"),
    (image_values("controller", repository="r/metallb-controller", tag="v0.16.2"), "controller.image", "MetalLB's"),
    (image_values("speaker", repository="r.example/metallb/speaker", tag="v0.17.0"), "speaker.image", "MetalLB's"),
    (image_values("speaker", repository="x/metallb/0.15.3/speaker", tag="v0.15.3"), "speaker.image", "MetalLB's"),
    ({"speaker": {"image": {"registry": "harbor.internal", "repository": "metallb/speaker", "tag": "v0.14.5"}}},
     "speaker.image", "MetalLB's"),
    ({"extraDeploy": [{"kind": "IPAddressPool"}]}, "extraDeploy", "ipAddressPools"),
    ({"namespaceOverride": "lb"}, "namespaceOverride", "-n lb"),
    ({"ipAddressPools": [{"name": "a"}, {"addresses": ["10.0.0.0/28"]}]}, "ipAddressPools[1].name", "missing"),
    ({"l2Advertisements": [{"name": "a"}, {"name": "b"}, {"name": "a"}]}, "l2Advertisements[2].name", "twice"),
    ({"ipAddressPools": [{"name": "a"}, {"name": "b", "spec": {"auto-assign": False}}]}, "ipAddressPools[1].spec.auto-assign",
     "autoAssign"),
    ({"speaker": {"secretKey": "gossip"}}, "speaker.secretKey", "speaker.secretName"),
    ({"controller": {"tlsCipherSuites": "A"}}, "controller.tlsCipherSuites", "IANA names"),
    # Rejected by values.schema.json.
    ({"ipAddressPools": ["10.0.0.0/28"]}, "/ipAddressPools/0", "got string"),
    ({"ipAddressPools": {"home": {"addresses": ["10.0.0.0/28"]}}}, "/ipAddressPools", "got object"),
    ({"ipAddressPools": [{"name": "a", "addresses": "10.0.0.0/28"}]}, "/ipAddressPools/0/addresses", "want array"),
    ({"ipAddressPools": [{"name": "a", "spec": {"autoAssign": "false"}}]}, "/ipAddressPools/0/spec/autoAssign", "want boolean"),
    ({"l2Advertisements": [{"name": "a", "interfaces": "eth0"}]}, "/l2Advertisements/0/interfaces", "want array"),
    ({"controller": {"logLevel": "loud"}}, "/controller/logLevel", "must be one of"),
    ({"speaker": {"image": {"tag": 1.2}}}, "/speaker/image/tag", "got number"),
    ({"speaker": {"image": {"digest": "5e" * 32}}}, "/speaker/image/digest", "sha256"),
    ({"speaker": {"image": {"pullPolicy": "Maybe"}}}, "/speaker/image/pullPolicy", "must be one of"),
    ({"speaker": {"secretName": None}}, "/speaker/secretName", "got null"),
    ({"speaker": {"bgpDebounceTimeout": 0}}, "/speaker/bgpDebounceTimeout", "minimum"),
    ({"speaker": {"tolerateMaster": "yes"}}, "/speaker/tolerateMaster", "got string"),
    ({"speaker": {"memberlist": {"mlBindPort": 70000}}}, "/speaker/memberlist/mlBindPort", "maximum"),
    ({"controller": {"livenessProbe": None}}, "/controller", "livenessProbe"),
    ({"controller": {"webhookMode": True}}, "/controller/webhookMode", "must be one of"),
    ({"controller": {"replicas": True}}, "/controller/replicas", "got boolean"),
    ({"controller": {"podDisruptionBudget": {"minAvailable": 1}}}, "/controller/podDisruptionBudget", "minAvailable"),
    ({"controller": {"tlsMinVersion": "1.2"}}, "/controller/tlsMinVersion", "must be one of"),
    ({"imagePullSecrets": ["name"]}, "/imagePullSecrets/0", "got string"),
    ({"crds": {"validationFailurePolicy": "Maybe"}}, "/crds/validationFailurePolicy", "must be one of"),
    ({"prometheus": {"podMonitor": {"interval": True}}}, "/prometheus/podMonitor/interval", "got boolean"),
    ({"prometheus": {"metricsPort": 91.2}}, "/prometheus/metricsPort", "got number")]


@pytest.mark.parametrize("values,key,expected", REJECTED, ids=[k for _, k, _ in REJECTED])
def test_invalid_values_are_rejected_with_a_message(values: dict[str, Any], key: str, expected: str) -> None:
    output = render_error(values)
    assert key in output and expected in output, output


def test_texts_without_effect_are_not_checked() -> None:
    render({"speaker": {"memberlist": {"enabled": False, "mlBindAddrOverride": "eth0"}},
            "prometheus": {"prometheusRule": {"addressPoolUsage": {"excludePools": "*"}}}})
    assert "$(METALLB_HOST)" in str(render({"speaker": {"memberlist": {"mlBindAddrOverride": "$(METALLB_HOST)"}}}))


def test_port_of_a_disabled_listener_can_be_reused() -> None:
    render({"controller": {"webhookMode": "disabled", "livenessProbe": {"port": 9443}}})
    render({"speaker": {"memberlist": {"enabled": False}}, "prometheus": {"metricsPort": 7946}})


def test_metrics_port_of_old_and_new_values() -> None:
    scrape = {"scrapeAnnotations": True}
    monitor = {"serviceMonitor": {"enabled": True, "interval": 30}, "rbacPrometheus": False}
    for values, port, name, endpoint in (
            ({}, 9120, "metricshttps", "metricshttps"), ({"metricsPort": 7472}, 7472, "monitoring", "metrics"),
            ({"metricsPort": 7472, "secureMetricsPort": 9123}, 9123, "metricshttps", "metricshttps"),
            ({"secureMetricsPort": 9123}, 9123, "metricshttps", "metricshttps"),
            ({"secureMetricsPort": None}, 9120, "metricshttps", "metricshttps"),
            ({"metricsPort": 9121, "secureMetricsPort": 9123}, 9121, "metricshttps", "metricshttps"),
            ({"metricsPort": 8000, "plainHTTP": True}, 8000, "monitoring", "metrics"),
            ({"metricsPort": 7472, "plainHTTP": False}, 7472, "metricshttps", "metricshttps")):
        found = render({"prometheus": {**scrape, **monitor, **values}})
        https = name == "metricshttps"
        for kind in ("Deployment", "DaemonSet"):
            assert ports(found, kind)[name] == port and f"--port={port}" in args(found, kind)
            assert ("--metrics-plain-http" in args(found, kind)) != https
            annotations = found.get(kind)["spec"]["template"]["metadata"]["annotations"]
            assert annotations["prometheus.io/port"] == str(port) and ("prometheus.io/scheme" in annotations) == https
        for o in found.of("ServiceMonitor"):
            (only,) = o["spec"]["endpoints"]
            assert only["port"] == endpoint and only.get("scheme") == ("https" if https else None)
            assert only["interval"] == "30s"
            service = found.get("Service", o["spec"]["selector"]["matchLabels"]["name"])
            assert service["spec"]["ports"] == [{"name": endpoint, "port": port, "targetPort": port}]
            assert service["metadata"]["labels"]["name"] == service["metadata"]["name"]
    found = render({"prometheus": {"metricsPort": 0, **scrape}})
    assert "metricshttps" not in str(found.get("Deployment")) and "prometheus.io" not in str(found)


@pytest.mark.parametrize("interval,text", [(15, "15s"), ("1m", "1m"), ("30", "30s"), (None, None)])
def test_intervals(interval: Any, text: str | None) -> None:
    found = render({"prometheus": {"rbacPrometheus": False, "podMonitor": {"enabled": True, "interval": interval}}})
    assert {o["spec"]["podMetricsEndpoints"][0].get("interval") for o in found.of("PodMonitor")} == {text}


def test_additional_labels_override_chart_labels_on_monitoring_objects() -> None:
    own = {"app.kubernetes.io/instance": "prometheus", "app.kubernetes.io/component": "monitoring", "release": "kps"}
    more, off = {"additionalLabels": own}, {"rbacPrometheus": False}
    services = {"serviceMonitor": {"enabled": True, "speaker": more, "controller": more}}
    found = render({"prometheus": {**off, **services, "prometheusRule": {"enabled": True, **more},
                                   "grafanaDashboard": {"enabled": True, "labels": own}}})
    found += render({"prometheus": {**off, "podMonitor": {"enabled": True, **more}}}).of("PodMonitor")
    monitors = [*found.of("ServiceMonitor"), *found.of("PodMonitor")]
    assert len(monitors) == 4
    for o in [*monitors, found.get("PrometheusRule"), found.get("ConfigMap", "metallb-dashboard")]:
        assert own.items() <= o["metadata"]["labels"].items(), o["metadata"]["name"]
        assert o["metadata"]["labels"]["app.kubernetes.io/name"] == "metallb"


def test_alerts() -> None:
    found = render({"prometheus": {"prometheusRule": {
        "enabled": True, "addressPoolExhausted": {"excludePools": "lab-.*"},
        "extraAlerts": [{"alert": "Mine", "expr": "1"}]}}})
    (group,) = found.get("PrometheusRule", "metallb")["spec"]["groups"]
    assert group["name"] == "metallb.rules"
    rules = {r["alert"]: r for r in group["rules"]}
    assert {n: r.get("labels", {}).get("severity") for n, r in rules.items()} == {
        "MetalLBStaleConfig": "warning", "MetalLBConfigNotLoaded": "warning", "MetalLBAddressPoolExhausted": "critical",
        "MetalLBAddressPoolUsage75Percent": "warning", "MetalLBAddressPoolUsage85Percent": "warning",
        "MetalLBAddressPoolUsage95Percent": "critical", "MetalLBAddressPoolExhaustionPredicted": "warning",
        "MetalLBAddressNotAnnounced": "warning", "MetalLBAddressTwoMACs": "critical", "MetalLBAddressConflict": "critical",
        "MetalLBAddressAnsweredWrong": "critical",
        "MetalLBTakeoversFrequent": "warning", "MetalLBSpeakerWithoutPeers": "warning",
        "MetalLBBGPSessionDown": "critical", "MetalLBBGPSessionFlapping": "warning", "MetalLBBGPRoutesPending": "warning",
        "MetalLBBFDSessionDown": "warning",
        "MetalLBAPIWritesFailing": "warning", "MetalLBCertificateExpires": "warning",
        "MetalLBServiceLostIP": "warning", "MetalLBObjectTooLarge": "warning", "MetalLBControllerDown": "warning", "Mine": None}
    assert 'pool!~"lab-.*"' in rules["MetalLBAddressPoolExhausted"]["expr"]
    assert "{{ $labels.pool }}" in rules["MetalLBAddressPoolExhausted"]["annotations"]["summary"]


def test_several_controllers() -> None:
    found = render({"controller": {"replicas": 2}})
    spec = found.get("Deployment")["spec"]
    assert spec["replicas"] == 2
    (spread,) = spec["template"]["spec"]["topologySpreadConstraints"]
    assert spread["labelSelector"] == spec["selector"] and spread["whenUnsatisfiable"] == "ScheduleAnyway"
    budget = found.get("PodDisruptionBudget", "metallb-controller")["spec"]
    assert budget == {"maxUnavailable": 1, "selector": spec["selector"]}
    assert not render().of("PodDisruptionBudget"), "with one controller it would block every drain"
    strict = render({"controller": {"replicas": 3, "podDisruptionBudget": {"maxUnavailable": 0}}})
    assert strict.get("PodDisruptionBudget")["spec"]["maxUnavailable"] == 0
    assert render({"controller": {"replicas": 0}}).get("Deployment")["spec"]["replicas"] == 0


def test_values_reach_the_pods() -> None:
    both: dict[str, Any] = {"labels": {"team": "net", "app": "mine", "app.kubernetes.io/component": "x"},
                            "podAnnotations": {"a": "b"}, "nodeSelector": {"disk": "ssd"}, "priorityClassName": "high",
                            "runtimeClassName": "r", "command": "/x", "extraArgs": ["--kubeconfig=/k"],
                            "extraContainers": [{"name": "more", "image": "i"}], "affinity": {"nodeAffinity": {}},
                            "serviceAccount": {"create": False, "name": "own"}, "livenessProbe": {"port": 1234},
                            "revisionHistoryLimit": 0}
    found = render({"controller": both, "imagePullSecrets": [{"name": "s"}], "loadBalancerClass": "l/b",
                    "tls": {"minVersion": "VersionTLS12", "cipherSuites": RSA, "curvePreferences": "29",
                            "controllerMetricsTLSSecret": "c", "speakerMetricsTLSSecret": "s"},
                    "speaker": {**both, "ignoreExcludeLB": True, "wanConfig": True, "refreshInterval": 0, "gratuitousARPInterval": 60,
                                "tolerations": [{"operator": "Exists"}], "secretName": "key", "runAsRoot": True,
                                "excludeInterfaces": {"patterns": ["[a-z]+: #"]},
                                "memberlist": {"mlBindPort": 7000, "mlBindAddrOverride": "10.0.0.1"}}})
    assert not found.of("ServiceAccount")
    for kind, component in (("Deployment", "controller"), ("DaemonSet", "speaker")):
        o = found.get(kind)
        pod = o["spec"]["template"]
        assert pod["metadata"]["labels"] == {
            **o["spec"]["selector"]["matchLabels"], "component": component, "team": "net", "app": "mine"}
        assert o["metadata"]["labels"]["team"] == "net" and pod["metadata"]["annotations"] == {"a": "b"}
        assert o["spec"]["revisionHistoryLimit"] == 0
        spec = pod["spec"]
        assert spec["nodeSelector"] == {"kubernetes.io/os": "linux", "disk": "ssd"}
        assert (spec["serviceAccountName"], spec["priorityClassName"], spec["runtimeClassName"]) == ("own", "high", "r")
        assert spec["imagePullSecrets"] == [{"name": "s"}] and spec["containers"][1]["name"] == "more"
        container = spec["containers"][0]
        assert container["command"] == ["/x"]
        assert {"--lb-class=l/b", "--tls-min-version=VersionTLS12", f"--tls-cipher-suites={RSA}", "--tls-curve-preferences=29",
                "--metrics-cert-dir=/etc/metrics", "--kubeconfig=/k", "--health-probe-port=1234"} <= set(container["args"])
        assert container["readinessProbe"]["httpGet"]["port"] == 1234
        assert {"name": "metrics-certs", "secret": {"secretName": component[0], "defaultMode": 0o644}} in spec["volumes"]
    speaker = found.get("DaemonSet")["spec"]["template"]["spec"]
    assert len(speaker["tolerations"]) == 3
    assert speaker["containers"][0]["securityContext"] == {
        "allowPrivilegeEscalation": False, "readOnlyRootFilesystem": True, "runAsUser": 0,
        "capabilities": {"drop": ["ALL"], "add": ["NET_RAW"]},
        "seccompProfile": {"type": "RuntimeDefault"}}, "root, with no further privileges"
    flags = {"--ignore-exclude-lb", "--ml-wan-config", "--refresh-interval=0", "--gratuitous-arp-interval=60"}
    assert flags <= set(speaker["containers"][0]["args"])
    env = {e["name"]: e.get("value") for e in speaker["containers"][0]["env"]}
    assert env["METALLB_ML_BIND_PORT"] == "7000" and env["METALLB_ML_BIND_ADDR"] == "10.0.0.1"
    listed = yaml.safe_load(found.get("ConfigMap")["data"]["excludel2.yaml"])
    assert listed == {"announcedInterfacesToExclude": ["[a-z]+: #"]}
    assert {"name": "METALLB_ML_SECRET_NAME", "value": "key"} in found.get("Deployment")["spec"]["template"]["spec"][
        "containers"][0]["env"]


@pytest.mark.parametrize("given,pod_context", [
    ({"enabled": True, "runAsUser": 0, "allowPrivilegeEscalation": False, "readOnlyRootFilesystem": True, "privileged": False,
      "procMount": "Default", "capabilities": {"add": ["NET_ADMIN"]}}, {"runAsUser": 0}),
    ({"enabled": False, "fsGroup": 1001}, None), ({"capabilities": {"drop": ["ALL"]}}, None), ({"fsGroup": 0}, {"fsGroup": 0})])
def test_the_security_context_of_bitnamis_old_values(given: dict[str, Any], pod_context: Any) -> None:
    """Bitnami's values mix Pod and container fields. The API server rejects a Pod securityContext that has container-only fields."""
    usual = {"runAsNonRoot": True, "runAsUser": 65534, "fsGroup": 65534}
    found = render({"controller": {"securityContext": given}, "speaker": {"securityContext": given}})
    for kind, before in (("Deployment", usual), ("DaemonSet", {})):
        expected = {**before, **(pod_context or {})} if given.get("enabled") is not False else {}
        assert found.get(kind)["spec"]["template"]["spec"].get("securityContext", {}) == expected
        assert found.container(kind)["securityContext"] == render().container(kind)["securityContext"]


@pytest.mark.parametrize("tls,old,flags", [
    ({}, {"tlsMinVersion": "VersionTLS12", "tlsCipherSuites": ""}, ["min-version=VersionTLS12"]),
    ({}, {"tlsCipherSuites": f"{RSA},{ECDSA}"}, [f"cipher-suites={RSA},{ECDSA}", "min-version=VersionTLS12"]),
    ({}, {"tlsMinVersion": "VersionTLS13", "tlsCipherSuites": "A"}, ["min-version=VersionTLS13"]),
    ({"minVersion": "VersionTLS13"}, {"tlsMinVersion": "VersionTLS12", "tlsCipherSuites": "A"}, ["min-version=VersionTLS13"])])
def test_tls_of_the_controller_as_before_0_16(tls: dict[str, str], old: dict[str, str], flags: list[str]) -> None:
    """Before 0.16, cipher suites applied to TLS 1.2, the default minimum version. With TLS 1.3, whose suites are fixed, the setting has no
    effect."""
    found = render({"tls": tls, "controller": old})
    assert [a for a in args(found, "Deployment") if a.startswith("--tls")] == [f"--tls-{f}" for f in flags]
    assert args(found, "DaemonSet") == args(render({"tls": tls}), "DaemonSet")


@pytest.mark.parametrize("version", ["", "VersionTLS12", "VersionTLS13"])
def test_cipher_suites_apply_only_to_tls_1_2(version: str) -> None:
    values, is_ignored = {"tls": {"minVersion": version, "cipherSuites": RSA}}, version != "VersionTLS12"
    assert (render(values) == render({"tls": {"minVersion": version}})) == is_ignored
    assert ("* tls.cipherSuites: ignored" in render_notes(values)) == is_ignored


@pytest.mark.parametrize("given,items,made", [
    ({}, None, "metallb-memberlist"), ({"secretName": "mine"}, None, "mine"), ({"secretName": "mine", "secretKey": ""}, None, "mine"),
    ({"secretName": "mine", "secretKey": "secretkey"}, None, "mine"),
    ({"secretName": "mine", "secretKey": "gossip"}, [{"key": "gossip", "path": "secretkey"}], None)])
def test_memberlist_key_in_a_custom_secret(given: dict[str, str], items: Any, made: str | None) -> None:
    """The controller creates a missing Secret with the key `secretkey`, so creation is disabled when the values name another key."""
    found = render({"speaker": given})
    (volume,) = [v for v in found.get("DaemonSet")["spec"]["template"]["spec"]["volumes"] if v["name"] == "memberlist"]
    assert volume["secret"]["secretName"] == given.get("secretName", "metallb-memberlist") and volume["secret"].get("items") == items
    env = {e["name"]: e.get("value") for e in found.container("Deployment")["env"]}
    assert env.get("METALLB_ML_SECRET_NAME") == made and ("METALLB_DEPLOYMENT" in env) == bool(made)
    rules = [r for r in found.get("Role", "metallb-controller")["rules"] if r["resources"] == ["secrets"]]
    assert [r.get("resourceNames") for r in rules] == [*([None, [made]] if made else []), ["metallb-webhook-cert"]]


@pytest.mark.parametrize("extra,port,secret", [
    ([], 9443, "metallb-webhook-cert"), (["--webhook-port=10250", "--webhook-secret=x"], 10250, "x"),
    (["-webhook-port", "10250", "--webhook-secret=y", "--webhook-secret", "x", "--cert-life=9h"], 10250, "x")])
def test_webhooks_are_where_extra_flags_put_them(extra: list[str], port: int, secret: str) -> None:
    found = render({"controller": {"extraArgs": extra}, "networkpolicies": {"enabled": True}})
    assert ports(found, "Deployment")["webhook-server"] == port
    assert found.get("Service")["spec"]["ports"] == [{"port": 443, "targetPort": port}]
    assert "webhook-server" in [p["port"] for p in found.get("NetworkPolicy")["spec"]["ingress"][0]["ports"]]
    assert found.get("Deployment")["spec"]["template"]["spec"]["volumes"][0]["secret"]["secretName"] == secret
    assert found.names("Secret") == {secret}
    rules = found.get("Role", "metallb-controller")["rules"]
    assert {"apiGroups": [""], "resources": ["secrets"], "resourceNames": [secret], "verbs": ["list", "watch", "patch"]} in rules


POOLS: list[dict[str, Any]] = [  # the expected spec of each pool
    {"addresses": ["192.168.1.200-192.168.1.220", "fd00::1-fd00::ff", "2001:db8::/120"], "autoAssign": False, "avoidBuggyIPs": False},
    {"addresses": ["10.0.0.0/28"], "autoAssign": True, "serviceAllocation": {
        "priority": 0, "namespaces": ["1e3", "0x10", "on", "null"], "serviceSelectors": [{"matchLabels": {"a": "yes", "b": ""}}]}},
    {"addresses": ["10.0.1.0/28"], "serviceAllocation": {"priority": 10000000, "namespaceSelectors": []}}]


def test_pools_and_advertisements_of_the_values() -> None:
    """The spec fields are rendered unchanged, whether they appear next to `name` or under `spec`."""
    plain, under = [{"name": f"p{n}", **spec} for n, spec in enumerate(POOLS)], [{"name": f"p{n}", "spec": s} for n, s in enumerate(POOLS)]
    for pools in (plain, under):
        found = render({"ipAddressPools": pools, "l2Advertisements": [{"name": "p0"}, {"name": "some", "interfaces": ["12:30", "eth0"]}]},
                       namespace="lb")
        assert [(o["metadata"]["name"], o["spec"]) for o in found.of("IPAddressPool")] == [(f"p{n}", s) for n, s in enumerate(POOLS)]
        assert [o["spec"] for o in found.of("L2Advertisement")] == [{}, {"interfaces": ["12:30", "eth0"]}]
        for o in (*found.of("IPAddressPool"), *found.of("L2Advertisement")):
            assert o["apiVersion"] == "metallb.io/v1beta1" and o["metadata"]["namespace"] == "lb" and "labels" not in o["metadata"]
            assert o["metadata"]["annotations"] == {"argocd.argoproj.io/sync-options": "SkipDryRunOnMissingResource=true"}


BGP_VALUES = {
    "bgpPeers": [{"name": "a", "myASN": 4200000001, "peerASN": 64501, "peerAddress": "10.0.0.1", "enableGracefulRestart": False}],
    "bgpAdvertisements": [{"name": "a", "localPref": 0, "communities": ["64512:10"]}],
    "bfdProfiles": [{"name": "a", "receiveInterval": 100}],
    "communities": [{"name": "a", "communities": [{"name": "local", "value": "65535:65281"}]}]}


def test_bgp_objects_of_the_values() -> None:
    found = render(BGP_VALUES)
    for kind, (entry,) in zip(("BGPPeer", "BGPAdvertisement", "BFDProfile", "Community"), BGP_VALUES.values()):
        (o,) = found.of(kind)
        assert {"name": o["metadata"]["name"], **o["spec"]} == entry
        assert o["apiVersion"] == ("metallb.io/v1beta2" if kind == "BGPPeer" else "metallb.io/v1beta1")
    assert isinstance(found.of("BGPPeer")[0]["spec"]["myASN"], int)


@pytest.mark.parametrize("key", ["ipAddressPools", "l2Advertisements", *BGP_VALUES])
def test_unknown_field_of_an_object_is_rejected(key: str) -> None:
    """The API server would drop the unknown field, so a misspelt restriction would make the object apply to everything."""
    schema = render().get("CustomResourceDefinition", f"{key.lower()}.metallb.io")["spec"]["versions"][-1]["schema"]["openAPIV3Schema"]
    output = render_error({key: [{"name": "a", "protocol": "layer2"}]})
    assert f"{key}[0].protocol: " in output
    assert set(output.split("Use one of ")[1].split(".")[0].split(", ")) == set(schema["properties"]["spec"]["properties"])


def test_labels_and_annotations_of_a_pool() -> None:
    given = {"metallb.io/reserved-addresses": "10.0.0.1", "argocd.argoproj.io/sync-wave": "5", "json": '{"a": "b"}'}
    (pool,) = render({"ipAddressPools": [{"name": "a", "labels": {"stage": "test", "keep": False}, "annotations": given,
                                          "addresses": []}]}).of("IPAddressPool")
    assert pool["metadata"]["labels"] == {"stage": "test", "keep": "false"} and pool["spec"] == {"addresses": []}
    assert given.items() <= pool["metadata"]["annotations"].items() and len(pool["metadata"]["annotations"]) == 4


def test_documented_pool_values_render(tmp_path: Path) -> None:
    (documented,) = re.findall(r"^```yaml\n(ipAddressPools:.*?)^```$", (ROOT / "docs/configure.md").read_text(), re.M | re.S)
    (tmp_path / "values.yaml").write_text(documented)
    found = render(tmp_path / "values.yaml")
    assert len(found.of("IPAddressPool")) == 2 and len(found.of("L2Advertisement")) == 1


@pytest.mark.parametrize("refresh,gratuitous,flags", [
    (None, None, []), (0, None, ["--refresh-interval=0"]), (None, 60, ["--gratuitous-arp-interval=60"]),
    (None, 0, []), (10, 0, ["--refresh-interval=10"])])
def test_intervals_of_announcements(refresh: int | None, gratuitous: int | None, flags: list[str]) -> None:
    """gratuitousARPInterval=0 is the upstream chart's default and arrives with --reuse-values. Like the flag of that name, 0 means
    unset."""
    found = render({"speaker": {"refreshInterval": refresh, "gratuitousARPInterval": gratuitous}})
    assert [a for a in args(found, "DaemonSet") if "interval" in a] == flags


@pytest.mark.parametrize(("key", "value", "flag"), [
    ("failoverTimeMs", 100, "--failover-time-ms=100"),
    ("announceRate", 10, "--announce-rate=10"),
    ("restartGrace", 0, "--restart-grace=0"),
    ("restartGrace", 3600, "--restart-grace=3600"),
    ("forwardingCheck", "warn", "--forwarding-check=warn"),
    ("forwardingCheck", "off", "--forwarding-check=off"),
    ("forwardingCheck", False, "--forwarding-check=off"),  # YAML reads an unquoted off as false
    ("failbackDelay", 0, "--failback-delay=0"),
    ("failbackDelay", "never", "--failback-delay=never"),
    ("spreadGroups", False, "--spread-groups=false"),
])
def test_failover_values(key: str, value: Any, flag: str) -> None:
    """The defaults render none of these flags, because older images reject flags that they do not know."""
    default = args(render(), "DaemonSet")
    assert not [a for a in default if a.startswith(flag.split("=")[0])]
    assert [a for a in args(render({"speaker": {key: value}}), "DaemonSet") if a not in default] == [flag]


@pytest.mark.parametrize(("key", "value"), [("failoverTimeMs", 49), ("failoverTimeMs", 30001), ("restartGrace", -1),
                                            ("forwardingCheck", True), ("failbackDelay", 3601), ("failbackDelay", "always"),
                                            ("announceRate", 4), ("announceRate", 1001)])
def test_invalid_failover_values(key: str, value: Any) -> None:
    assert key in render_error({"speaker": {key: value}})


def test_types_that_other_charts_take() -> None:
    found = render(['controller.command=["/x", "y"]', "tls.curvePreferences=29", "frrk8s.namespace=null",
                    'networkpolicies={"enabled": true, "apiPort": "443"}', 'speaker.livenessProbe.port="1234"'])
    assert "--tls-curve-preferences=29" in args(found, "Deployment")
    assert found.container("Deployment")["command"] == ["/x", "y"]
    assert found.get("NetworkPolicy")["spec"]["egress"] == [{"ports": [{"protocol": "TCP", "port": 443}]}]
    assert found.container("DaemonSet")["readinessProbe"]["httpGet"]["port"] == 1234
    assert "--tls-curve-preferences=23" in args(render({"tls": {"curvePreferences": 23}}), "DaemonSet")
    assert "networkpolicies.apiPort" in render_error({"networkpolicies": {"apiPort": "https"}})


def test_labels_need_no_quotes() -> None:
    """YAML parses `inject: false` as a boolean. The upstream chart quotes label values, and nothing else."""
    given = {"sidecar.istio.io/inject": False, "cost-center": 1234567, "release": 1.5, "team": "net", "none": ""}
    text = {"sidecar.istio.io/inject": "false", "cost-center": "1234567", "release": "1.5", "team": "net", "none": ""}
    found = render({component: {"labels": given} for component in ("controller", "speaker")})
    for o in (found.get("Deployment"), found.get("DaemonSet")):
        for labels in (o["metadata"]["labels"], o["spec"]["template"]["metadata"]["labels"]):
            assert text.items() <= labels.items()
    assert "/speaker/labels/team" in render_error({"speaker": {"labels": {"team": {"a": "b"}}}})


def types(o: Any, path: str = "") -> set[tuple[str, str]]:
    """Returns the path and type of every leaf value."""
    if isinstance(o, (dict, list)):
        return {*types(v, f"{path}/{k}") for k, v in (o.items() if isinstance(o, dict) else enumerate(o))}
    return {(path, type(o).__name__)}


def render_with_name(name_value: str) -> list[Any]:
    """Renders all objects of the chart with `name_value` in every user-supplied string."""
    own = {"serviceAccount": {"create": True, "name": name_value, "annotations": {"a": name_value}}, "labels": {"a": name_value},
           "podAnnotations": {"a": name_value}, "nodeSelector": {"a": name_value}, "priorityClassName": name_value,
           "runtimeClassName": name_value,
           "command": name_value, "image": {"repository": name_value}}
    more = {"additionalLabels": {"a": name_value}, "annotations": {"a": name_value}}
    values = {"nameOverride": name_value, "fullnameOverride": name_value, "imagePullSecrets": [{"name": name_value}],
              "loadBalancerClass": name_value,
              "controller": {**own, "replicas": 2, "extraArgs": [f"--webhook-secret={name_value}"]},
              "speaker": {**own, "secretName": name_value},
              "tls": {"controllerMetricsTLSSecret": name_value, "speakerMetricsTLSSecret": name_value},
              "networkpolicies": {"enabled": True},
              "ipAddressPools": [{"name": name_value, "labels": {"a": name_value}, "annotations": {"a": name_value}}]}
    prometheus = {"serviceAccount": name_value, "namespace": name_value, "prometheusRule": {"enabled": True, **more},
                  "grafanaDashboard": {"enabled": True, "labels": {"a": name_value}, "annotations": {"a": name_value},
                                       "namespace": name_value}}
    return [render({**values, "prometheus": {**prometheus, **monitor}}, release=name_value, namespace=name_value)
            for monitor in ({"podMonitor": {"enabled": True, **more}}, {"serviceMonitor": {"enabled": True, "speaker": more}})]


@pytest.mark.parametrize("name_value", ["123", "1e5", "007", "0x1f", "true", "on", "null"])
def test_names_that_resemble_numbers_or_booleans_stay_strings(name_value: str) -> None:
    """Unquoted, these names would not be strings, and the API server would reject the object."""
    assert not types(render_with_name(name_value)) ^ types(render_with_name("word"))


def test_names_follow_the_release() -> None:
    assert render(release="foo").names("Deployment") == {"foo-metallb-controller"}
    assert render({"fullnameOverride": "x"}).names("DaemonSet") == {"x-speaker"}
    assert render({"nameOverride": "net"}).names("ClusterRole") == {"metallb-net:controller", "metallb-net:speaker"}


@pytest.mark.parametrize("controller,speaker,annotations", [
    ({"name": "lb"}, {"name": "lb"}, None), ({}, {"name": "metallb-controller"}, None),
    ({"create": False, "name": "lb"}, {"name": "lb"}, None),
    ({"name": "lb", "annotations": {"a": "1"}}, {"name": "lb", "annotations": {"a": "2", "b": "2"}}, {"a": "1", "b": "2"})])
def test_one_service_account_for_both(controller: dict[str, Any], speaker: dict[str, Any], annotations: Any) -> None:
    """The shared ServiceAccount is rendered once and bound to the roles of both components."""
    found = render({"controller": {"serviceAccount": controller}, "speaker": {"serviceAccount": speaker}})
    account = found.get("ServiceAccount", speaker["name"])
    assert account["metadata"].get("annotations") == annotations and len(found.of("ServiceAccount")) == 1
    subjects = [b["subjects"] for b in (*found.of("RoleBinding"), *found.of("ClusterRoleBinding"))]
    assert subjects == 4 * [[{"kind": "ServiceAccount", "name": speaker["name"], "namespace": "metallb-system"}]]


def test_parts_can_be_left_out() -> None:
    monitored = {"rbacPrometheus": False, "podMonitor": {"enabled": True}}
    assert not [o for o in render({"rbac": {"create": False}, "prometheus": monitored}) if "Role" in o["kind"]]
    assert "metallb-metrics-reader" in render({"prometheus": monitored}).names("ClusterRoleBinding")
    found = render({"speaker": {"enabled": False}})
    assert not found.of("DaemonSet") and found.names("ServiceAccount") == {"metallb-controller"}
    alone = render({"rbac": {"findOthers": False}})
    assert not [r for o in alone.of("ClusterRole") for r in o["rules"] if "pods" in r["resources"]]
    pods = [r["verbs"] for r in alone.get("Role", "metallb-controller")["rules"] if r["resources"] == ["pods"]]
    assert pods == [["get", "list", "watch"]], "needed to check that speakers are running"
    rules = found.get("Role", "metallb-controller")["rules"]
    assert {"apiGroups": [""], "resources": ["pods"], "verbs": ["get"]} in rules, "its own Pod"
    found = render({"controller": {"enabled": False}})
    assert not found.of("Deployment") and found.names("Service") == {"metallb-webhook-service"}
    assert not render({"crds": {"enabled": False}}).of("CustomResourceDefinition")
    found = render({"controller": {"webhookMode": "disabled"}})
    assert not found.of("ValidatingWebhookConfiguration") and "webhook-server" not in ports(found, "Deployment")
    assert "--log-level" not in str(render({"controller": {"logLevel": ""}}).get("Deployment"))
    found = render({"speaker": {"memberlist": {"enabled": False}, "excludeInterfaces": {"enabled": False}}})
    assert "METALLB_ML" not in str(found) and not found.of("ConfigMap")
    kept = render({"crds": {"keep": False}}).of("CustomResourceDefinition")
    assert {o["metadata"]["annotations"]["helm.sh/resource-policy"] for o in kept} == {"keep"}


def test_network_policies() -> None:
    found = render({"networkpolicies": {"enabled": True, "defaultDeny": True, "apiPort": 443}})
    policy = found.get("NetworkPolicy", "controller")["spec"]
    assert policy["egress"] == [{"ports": [{"protocol": "TCP", "port": 443}]}]
    assert [p["port"] for p in policy["ingress"][0]["ports"]] == ["metricshttps", "webhook-server", 17472]
    assert found.get("NetworkPolicy", "default-deny")["spec"]["podSelector"] == {}


def test_notes_give_next_steps_and_warnings() -> None:
    output = render_notes()
    assert "kind: IPAddressPool" in output and "kubectl get pods -n metallb-system" in output
    assert "About your values" not in output + render_notes({"prometheus": {"plainHTTP": True, "metricsPort": 0}})
    idle = {"prometheusRule": {"enabled": False}, "speaker": {
        "args": [], "nodeAffinityPreset": {"type": "", "key": "", "values": []},
        "metrics": {"enabled": False}, "securityContext": {"capabilities": {"drop": ["ALL"]}}}}
    assert render_notes(idle) == output, "Bitnami's own defaults"
    own: dict[str, Any] = {"ipAddressPools": [{"name": "a"}]}
    with_both = render_notes({**own, "l2Advertisements": [{"name": "a"}]})
    assert "kind: IPAddressPool" not in with_both and "About your values" not in with_both
    for values, name_value in ((own, "ipAddressPools"), ({"existingConfigMap": "c"}, "existingConfigMap"),
                               ({"protocol": "layer2"}, "protocol"),
                               ({"speaker": {"frr": {"enabled": True}}}, "speaker.frr.enabled"),
                               ({"frrk8s": {"enabled": True}}, "frrk8s.enabled"), ({"frrk8s": {"external": True}}, "frrk8s.external"),
                               ({"frrk8s": {"secretPassthrough": True}}, "frrk8s.secretPassthrough"),
                               ({"speaker": {"bgpDebounceTimeout": 3}}, "speaker.bgpDebounceTimeout"),
                               ({"prometheus": {"metricsPort": 7472}}, "prometheus.metricsPort"),
                               ({"prometheus": {"plainHTTP": True}}, "prometheus.plainHTTP"),
                               ({"controller": {"webhookMode": "disabled"}}, "controller.webhookMode"),
                               ({"metallb": {"speaker": {}}}, "metallb: "), ({"networkPolicy": {"enabled": True}}, "networkPolicy"),
                               ({"commonAnnotations": {"a": "b"}}, "commonAnnotations"),
                               ({"global": {"imageRegistry": "r"}}, "global.imageRegistry"),
                               ({"speaker": {"podLabels": {"a": "b"}}}, "speaker.podLabels"),
                               ({"speaker": {"metrics": {"serviceMonitor": {"enabled": True}}}}, "speaker.metrics"),
                               ({"speaker": {"securityContext": {"capabilities": {"add": ["NET_ADMIN"]}}}}, "speaker.securityContext"),
                               (image_values("speaker", repository="quay.io/metallb/speaker"), "speaker.image"),
                               (image_values("speaker", repository="harbor.internal/metallb/speaker"), "speaker.image"),
                               (image_values("controller", repository="r/metallb-controller", tag="mine"), "controller.image")):
        assert f"* {name_value}" in render_notes(values).split("About your values:")[1]


def test_notes_name_the_values_for_bitnamis_flags_and_node_affinity() -> None:
    foreign = {"args": ["--lb-class=a"], "nodeAffinityPreset": {"type": "hard", "key": "edge", "values": ["yes"]}}
    notes = dict(re.findall(r"\* (\S+): (.*)", render_notes({"controller": foreign, "speaker": foreign})))
    for component in ("controller", "speaker"):
        assert "loadBalancerClass" in notes[f"{component}.args"] and f"{component}.extraArgs" in notes[f"{component}.args"]
        assert ("speaker.ignoreExcludeLB" in notes[f"{component}.args"]) == (component == "speaker")
        assert f"{component}.affinity" in notes[f"{component}.nodeAffinityPreset"]


def test_on_conflict_is_passed_only_if_it_differs_from_the_default() -> None:
    assert "--on-conflict" not in str(args(render({}), "Deployment"))
    assert "--on-conflict=keep" in args(render({"controller": {"onConflict": "keep"}}), "Deployment")
    assert "--record-ips=false" in args(render({"controller": {"recordIPs": False}}), "Deployment")


@pytest.mark.parametrize("on", [False, True])
def test_mark_dead_pods_adds_its_flags_and_permissions_only_when_on(on: bool) -> None:
    found = render({"networkpolicies": {"enabled": True}, **({"controller": {"markDeadPods": True}} if on else {})})
    assert ("--mark-dead-pods" in args(found, "Deployment")) == ("--report-dead-nodes" in args(found, "DaemonSet")) == on
    granted = {(o["metadata"]["name"], resource, *r["verbs"]) for o in found.of("ClusterRole") for r in o["rules"]
               for resource in r["resources"] if resource in ("pods/status", "leases")}
    assert granted == ({("metallb:controller", "pods/status", "patch"), ("metallb:controller", "leases", "list", "watch")} if on else set())
    (egress,) = found.get("NetworkPolicy", "controller")["spec"]["egress"]
    assert [p["port"] for p in egress["ports"]] == ([6443, 9, 7946, 10250] if on else [6443])


def test_controller_is_told_only_if_there_are_no_speakers() -> None:
    default = args(render(), "Deployment")
    assert "--speakers" not in str(default)
    assert [a for a in args(render({"speaker": {"enabled": False}}), "Deployment") if a not in default] == ["--speakers=false"]


@pytest.mark.parametrize("pools", [[], [{"name": "a"}]], ids=["no pools", "pools"])
def test_no_note_about_announcing_without_speakers(pools: list[dict[str, str]]) -> None:
    output = render_notes({"speaker": {"enabled": False, "image": {"tag": "v0.14.5"}}, "ipAddressPools": pools})
    assert not re.findall(r"(?i)announc|speaker|advertisement|l2status", output)
    assert ("kind: IPAddressPool" in output) == (not pools) and "kubectl get pods" in output


@pytest.mark.parametrize("policy,apis,names", [
    ("Fail", [], []), ("Ignore", ["admissionregistration.k8s.io/v1/ValidatingAdmissionPolicy"], []),
    ("Fail", ["admissionregistration.k8s.io/v1/ValidatingAdmissionPolicy"],
     ["bgppeers", "ipaddresspools", "bgpadvertisements", "communities", "bfdprofiles", "l2advertisements"])])
def test_webhooks_for_argo_cd_only_where_they_are_needed_and_work(policy: str, apis: list[str], names: list[str]) -> None:
    hooks = render({"crds": {"validationFailurePolicy": policy}}, apis=apis).get("ValidatingWebhookConfiguration")["webhooks"]
    assert [w["rules"][0]["resources"][0] for w in hooks if w["failurePolicy"] != policy] == names
    assert len([w for w in hooks if "matchConditions" in w]) == 2 * len(names) and len(hooks) == 7 + len(names)


@pytest.mark.parametrize("values", [{}, {"bfdProfiles": [{"name": "quick"}]}, {"crds": {"validationFailurePolicy": "Ignore"}}], ids=str)
@pytest.mark.parametrize("apis", [[], ["admissionregistration.k8s.io/v1/ValidatingAdmissionPolicy"]], ids=["1.29", "1.30"])
def test_the_first_webhooks_are_those_of_metallb(values: dict[str, Any], apis: list[str]) -> None:
    """Post-renderers patch them by their positions."""
    hooks = render(values, apis=apis).get("ValidatingWebhookConfiguration")["webhooks"]
    assert [w["name"] for w in hooks[:6]] == [f"{kind}validationwebhook.metallb.io" for kind in (
        "bgppeer", "ipaddresspool", "bgpadvertisement", "community", "bfdprofile", "l2advertisement")]


@pytest.mark.parametrize("key,label,is_kept", [
    ("ipAddressPools", "true", True), ("ipAddressPools", True, True), ("ipAddressPools", False, False), ("l2Advertisements", True, False)])
def test_helm_keeps_only_a_protected_pool(key: str, label: str | bool, is_kept: bool) -> None:
    (made,) = (o["metadata"] for o in render({key: [{"name": "home", "labels": {"metallb.io/protected": label}}]})
               if o["metadata"]["name"] == "home")
    assert made["labels"] == {"metallb.io/protected": str(label).lower()}
    assert (made["annotations"].get("helm.sh/resource-policy") == "keep") == is_kept


def bgp_modes(found: Objects) -> list[str]:
    return [e["value"] for kind in ("Deployment", "DaemonSet") for e in found.container(kind)["env"] if e["name"] == "METALLB_BGP_TYPE"]


@pytest.mark.parametrize("values,mode", [
    ([], "frr-k8s"), (["speaker.frr.enabled=false"], "native"), (["frrk8s.enabled=false"], "native"),
    (["speaker.frr.enabled=false", "frrk8s.enabled=false"], "native"), (["speaker.frr.enabled=true", "frrk8s.enabled=false"], "frr"),
    (["speaker.frr.enabled=false", "frrk8s.enabled=true"], "frr-k8s"), (["frrk8s.enabled=false", "frrk8s.external=true"], "frr-k8s")])
def test_bgp_mode_follows_metallbs_values(values: list[str], mode: str) -> None:
    assert bgp_modes(render(values)) == [mode, mode]


def role_permissions(found: Objects) -> set[tuple[str, ...]]:
    """Returns (role, resource, *resource names) for all rules."""
    return {(o["metadata"]["name"], resource, *r.get("resourceNames", [])) for o in found.of("Role") + found.of("ClusterRole")
            for r in o["rules"] for resource in r["resources"]}


@pytest.mark.parametrize("version,mode", [("0.14.5", "frr"), ("0.16.1", "frr-k8s")])
def test_bgp_is_on_with_reused_values(version: str, mode: str, tmp_path: Path) -> None:
    found = render(chart=chart_with_reused_values(version, tmp_path))
    assert bgp_modes(found) == [mode, mode] and "--bgp" not in str(args(found, "DaemonSet"))
    assert role_permissions(found) == role_permissions(render())


def test_disabling_bgp_removes_its_permissions() -> None:
    found = render("speaker.bgp.enabled=false")
    assert "--bgp=false" in args(found, "Deployment") and "--bgp=false" in args(found, "DaemonSet") and not bgp_modes(found)
    assert role_permissions(render()) - role_permissions(found) == {("metallb-controller", "servicebgpstatuses"), *(
        ("metallb-pod-lister", resource) for resource in (
            "bgppeers", "bgpadvertisements", "bfdprofiles", "communities", "servicebgpstatuses", "servicebgpstatuses/status", "secrets"))}
    assert "BGP" not in render_notes(["speaker.bgp.enabled=false", "frrk8s.enabled=true"])


@pytest.mark.parametrize("names,rules", [(None, [()]), ([], []), (["a", "1"], [("a", "1")])])
def test_password_secrets_narrow_the_role(names: list[str] | None, rules: list[tuple[str, ...]]) -> None:
    granted = role_permissions(render({"speaker": {"bgp": {"passwordSecrets": names}}}))
    assert [p[2:] for p in granted if p[:2] == ("metallb-pod-lister", "secrets")] == rules


def test_bgp_restart_time_and_rollout_protection_are_passed_only_when_set() -> None:
    flags = {"--bgp-restart-time=45", "--bgp-protect-rollout=false"}
    assert flags <= set(args(render(["speaker.bgp.restartTime=45", "speaker.bgp.protectRollout=false"]), "DaemonSet"))
    assert not [a for a in args(render(), "DaemonSet") if a.startswith(("--bgp-restart-time", "--bgp-protect-rollout"))]


def test_bgp_graceful_restart_can_be_turned_off() -> None:
    assert "--bgp-graceful-restart=false" in args(render("speaker.bgp.gracefulRestart=false"), "DaemonSet")
