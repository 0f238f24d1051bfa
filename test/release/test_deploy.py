# SPDX-License-Identifier: Apache-2.0
"""Runs `make deploy` from a fresh clone, with buildah and with podman, and with a PATH that has no compiler, dpkg or Python."""

import ipaddress
import json
import re
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from test.chart.image import Image
from test.cluster.cluster import CORE, Cluster
from test.cluster.test_install import assert_dual_stack_service_works, assert_ready_with_least_privilege
from test.cluster.test_release_upgrade import FAILBACK_S, create_services, install_release, release  # noqa: F401 - a fixture
from test.lab import network
from test.lab.lab import NAMESPACE
from test.lab.process import expect_within
from test.release.workstation import CLOSED, PLAIN, PRIVATE, TRUSTED, VERSION, Workstation, only_error, running_images

BUILDAH = ("kubectl", "helm", "buildah")
PODMAN = ("kubectl", "helm", "podman")
WARM_LIMIT_S = 60


@pytest.mark.parametrize("args,tools,message", [
    ((f"REGISTRY=https://{TRUSTED}",), BUILDAH, "without a scheme"),
    ((f"REGISTRY={TRUSTED}", "TIMEOUT=5m"), BUILDAH, "give a number of seconds"),
    ((f"REGISTRY={TRUSTED}",), ("helm", "buildah"), "kubectl is not installed"),
    ((f"REGISTRY={TRUSTED}",), ("kubectl", "buildah"), "helm is not installed"),
    ((f"REGISTRY={TRUSTED}",), ("kubectl", "helm"), "install docker, podman or buildah"),
    ((f"REGISTRY={TRUSTED}", "KUBECONFIG=/dev/null"), BUILDAH, "kubectl has no current context"),
    ((f"REGISTRY={CLOSED}/me",), BUILDAH, f"cannot reach the registry {CLOSED}/me"),
    ((f"REGISTRY={PLAIN}/me",), PODMAN, "add INSECURE=1"),
    ((f"REGISTRY={PRIVATE}/me",), BUILDAH, f"log in with: buildah login {PRIVATE}"),
])
def test_a_mistake_gets_one_line_and_changes_nothing(user: Workstation, args: tuple[str, ...], tools: tuple[str, ...],
                                                     message: str) -> None:
    assert message in only_error(user.make("deploy", *args, tools=tools, check=False))
    assert not user.cluster.api.find(f"{CORE}/{NAMESPACE}")


def test_a_namespace_that_forbids_the_speakers_is_not_relabelled(user: Workstation) -> None:
    labels = {"pod-security.kubernetes.io/enforce": "baseline"}
    user.cluster.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "strict", "labels": labels}})
    error = only_error(user.make("deploy", f"REGISTRY={TRUSTED}", "NAMESPACE=strict", tools=BUILDAH, check=False))
    assert error.endswith("kubectl label --overwrite namespace strict pod-security.kubernetes.io/enforce=privileged")
    assert labels.items() <= user.cluster.api.get(f"{CORE}/strict")["metadata"]["labels"].items()


@pytest.mark.usefixtures("kuberc")
def test_deploy_ends_in_a_reachable_service(user: Workstation, cluster: Cluster) -> None:
    started = time.monotonic()
    r = user.make("deploy", f"REGISTRY={TRUSTED}/me", tools=BUILDAH)
    seconds = time.monotonic() - started
    print(f"make deploy took {seconds:.0f} s\n{r.stdout}")
    assert 'context "lab"' in r.stdout.splitlines()[0] and not r.stderr, r.stderr
    assert_ready_with_least_privilege(cluster)
    assert {image.partition(f":v{VERSION}-")[0] for image in running_images(cluster)} == {
        f"{TRUSTED}/me/controller", f"{TRUSTED}/me/speaker"}

    user.run(user.path_with("kubectl"), "sh", "-e", input=r.stdout[r.stdout.index("kubectl apply"):])
    cluster.deploy("web", [8080], replicas=2)
    cluster.apply(cluster.service_object("web", selector={"app": "web"}))
    ip = cluster.wait_address("web")
    assert ipaddress.ip_address(ip) in ipaddress.ip_network(network.LAN4)
    assert cluster.wait_response(ip, 80).startswith("web-")

    pods = {p["metadata"]["uid"] for p in cluster.program_pods("speaker")}
    assert "pools: kubectl get ipaddresspools.metallb.io" in user.make("deploy", f"REGISTRY={TRUSTED}/me", tools=BUILDAH).stdout
    assert pods == {p["metadata"]["uid"] for p in cluster.program_pods("speaker")}, "unchanged code must not restart the speakers"
    expect_within(WARM_LIMIT_S, seconds, "make deploy with compiled images")


def test_nodes_that_cannot_pull_get_one_line_and_a_second_run_succeeds(user: Workstation, cluster: Cluster) -> None:
    args = ("deploy", f"REGISTRY={PLAIN}", "INSECURE=1", "HELM_ARGS=--set speaker.logLevel=debug")
    error = only_error(user.make(*args, tools=PODMAN, check=False))
    assert re.search(rf"node node\d cannot pull from {PLAIN}\..*HTTP response to HTTPS client", error), error
    for machine in cluster.machines.values():
        machine.trust_registry(f"http://{PLAIN}", cluster.ca)
    user.make(*args[:3], tools=PODMAN)
    assert json.loads(cluster.helm("get", "values", "metallb", "-n", NAMESPACE, "-o", "json"))["speaker"]["logLevel"] == "debug"
    assert_dual_stack_service_works(cluster)


@pytest.fixture
def arm_node(cluster: Cluster) -> Iterator[None]:
    """Adds the Node object of an ARMv7 machine. The taint keeps the speaker off it."""
    cluster.api.create("/api/v1/nodes", {
        "metadata": {"name": "pi", "labels": {"kubernetes.io/os": "linux"}},
        "spec": {"taints": [{"key": "test", "effect": "NoSchedule"}]}, "status": {"nodeInfo": {"architecture": "arm"}}})
    yield
    cluster.api.delete("/api/v1/nodes/pi")


@pytest.mark.usefixtures("arm_node")
def test_upgrade_of_a_mixed_cluster_keeps_ips_and_values(release: Path, user: Workstation, cluster: Cluster) -> None:  # noqa: F811
    install_release(cluster, release)
    elected = create_services(cluster)
    before = {n.name: cluster.addresses(f"web-{n.name}") for n in cluster.nodes}
    error = only_error(user.make("deploy", f"REGISTRY={TRUSTED}/upgrade", "RELEASE=second", tools=BUILDAH, check=False))
    assert error.endswith(f"add: RELEASE=metallb NAMESPACE={NAMESPACE}")

    user.make("deploy", f"REGISTRY={TRUSTED}/upgrade", tools=BUILDAH)
    images = running_images(cluster)
    assert len(images) == 2 and all(image.startswith(f"{TRUSTED}/upgrade/") for image in images), images
    for image in images:
        platforms = [m["platform"] for m in user.manifest(image)["manifests"]]
        assert len(platforms) == 2 and {"os": "linux", "architecture": "arm", "variant": "v7"} in platforms, platforms
    assert all(f"--failback-delay={FAILBACK_S}" in p["spec"]["containers"][0]["args"] for p in cluster.program_pods("speaker"))
    assert before == {n.name: cluster.addresses(f"web-{n.name}") for n in cluster.nodes}
    for ip in elected:
        assert cluster.wait_response(ip, 80).startswith("web-")


def test_make_images_with_podman_and_basic_tools(user: Workstation) -> None:
    r = user.make("images", tools=("podman",))
    assert not r.stderr
    image = Image(user.checkout / "build/images/speaker.tar")
    assert image.tags == [f"docker.io/metallb-c/speaker:v{VERSION}"] and image.capability("speaker")
    assert (user.checkout / "build/images/speaker.spdx.json").read_bytes() == image.bytes["sbom.spdx.json"]
