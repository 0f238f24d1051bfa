# SPDX-License-Identifier: Apache-2.0
"""Runs `make deploy` without a registry, from a fresh clone. It sorts first in this folder, so no registry has been started. node3 has
containerd's socket and client where k3s has them, and the other nodes where kubeadm has them."""

import os
import re
import shutil
import signal
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from test.cluster.churn import wait_rollout
from test.cluster.cluster import CORE, Cluster, write_image
from test.cluster.node import Machine
from test.cluster.test_release_upgrade import FAILBACK_S, create_services, rollout_under_traffic
from test.lab import linux
from test.lab.lab import NAMESPACE, tool
from test.lab.process import NotYet, expect_within
from test.release.layers import LayerCache
from test.release.workstation import TRUSTED, VERSION, Workstation, clone, only_error, running_images

TOOLS = ("kubectl", "helm", "buildah")
LOADER = "docker.io/library/busybox:1.37"
REPOSITORY = "local.invalid/metallb-c"
LOAD_LIMIT_S = 30


def write_loader_image(tar: Path) -> None:
    """Stands in for BusyBox, with only the programs that the manual requires of such an image."""
    programs = [Path(shutil.which(name) or name) for name in ("sh", "sleep", "chroot")]
    libraries = re.findall(r"(/\S+) \(0x", subprocess.run(["ldd", *programs], capture_output=True, text=True, check=True).stdout)
    write_image(tar, LOADER, programs[0], {f"bin/{p.name}": p for p in programs} | {path[1:]: Path(path) for path in libraries})


def provision(cluster: Cluster, machine: Machine) -> None:
    directory = "/var/lib/rancher/k3s/data/current/bin" if "k3s" in machine.runtime.socket else "/usr/local/bin"
    machine.run("sh", "-ec", f"mkdir -p {directory}; mountpoint -q {directory} || mount -t tmpfs none {directory}; "
                             f"ln -sf {tool('ctr', 'newest')} {directory}/ctr")
    machine.run("ctr", "-n", "k8s.io", "images", "import", str(cluster.dir / "loader.tar"))


@pytest.fixture(scope="module")
def builder(native_images: Path, shared_cluster: Cluster, layers: LayerCache, request: pytest.FixtureRequest) -> Workstation:
    """Each file of tests gets its own clone, because the cluster and its directory last for the whole run."""
    checkout = clone(shared_cluster.dir / request.path.stem)
    write_loader_image(shared_cluster.dir / "loader.tar")
    return Workstation(shared_cluster, checkout, layers.directory)


@pytest.fixture
def user(builder: Workstation, cluster: Cluster) -> Iterator[Workstation]:
    for machine in cluster.machines.values():
        provision(cluster, machine)
    yield builder
    subprocess.run(["git", "checkout", "-q", "."], cwd=builder.checkout, check=True)


def deploy(user: Workstation, *args: str) -> str:
    r = user.make("deploy", *args, tools=TOOLS)
    assert not r.stderr, r.stderr
    assert not user.cluster.api.items(f"{CORE}/{NAMESPACE}/pods", labels="metallb.io/image-loader")
    return r.stdout


def refusal(user: Workstation, *args: str) -> str:
    """Returns the error of a run that must stop before the build, and leave nothing behind."""
    r = user.make("deploy", *args, tools=TOOLS, check=False)
    assert "Building" not in r.stdout and not user.cluster.api.find(f"{CORE}/{NAMESPACE}")
    assert "REGISTRY=" in only_error(r)
    return only_error(r)


def change_sources(user: Workstation) -> None:
    """Changes the last step of the build, which is quick."""
    with (user.checkout / "packaging/image-root").open("a") as script:
        script.write(f'echo {time.time()} >"$tree/licenses/changed"\n')


def running_tag(cluster: Cluster) -> str:
    (tag,) = {image.rpartition(":")[2] for image in running_images(cluster)}
    return tag


def stored_tags(machine: Machine) -> list[str]:
    return sorted(re.findall(rf"^{REPOSITORY}/\w+:(\S+)$", machine.run("ctr", "-n", "k8s.io", "images", "list", "-q"), re.M))


def pod_uids(cluster: Cluster) -> set[str]:
    return {p["metadata"]["uid"] for component in ("controller", "speaker") for p in cluster.program_pods(component)}


def test_install_upgrade_collect_garbage_and_roll_back(user: Workstation, cluster: Cluster) -> None:
    output = deploy(user, f"HELM_ARGS=--set speaker.failbackDelay={FAILBACK_S}")
    assert output.index("PRIVILEGED Pod") < output.index("Creating namespace") and "Warning" not in output
    assert all(f"{node.name} has the images now" in output for node in cluster.nodes)
    assert {p["spec"]["containers"][0]["imagePullPolicy"] for p in cluster.program_pods("speaker")} == {"Never"}
    oldest = running_tag(cluster)
    assert running_images(cluster) == {f"{REPOSITORY}/controller:{oldest}", f"{REPOSITORY}/speaker:{oldest}"} and VERSION in oldest
    elected = create_services(cluster)

    tags = [oldest]
    for _ in range(2):
        change_sources(user)
        with rollout_under_traffic(cluster, elected, "upgrade") as impacts:
            deploy(user)
        assert not any(impact.broken for impact in impacts.values()), impacts
        tags.append(running_tag(cluster))
    assert len(set(tags)) == 3

    for machine in cluster.machines.values():
        machine.restart_kubelet(imageGCHighThresholdPercent=1, imageGCLowThresholdPercent=0, imageMinimumGCAge="1ms")
    for machine in cluster.machines.values():
        # An ended container still uses its image, and the kubelet collects images only every five minutes after its start.
        cluster.wait_for("the oldest images are collected",
                         lambda m=machine: oldest not in stored_tags(m) or NotYet(stored_tags(m)), 330, 1)
        assert stored_tags(machine) == sorted(2 * tags[1:])
        machine.restart_kubelet()
    cluster.helm("rollback", "metallb", "-n", NAMESPACE, "--wait")
    cluster.kubectl("rollout", "status", "-n", NAMESPACE, "daemonset/metallb-speaker", timeout=180)
    assert running_tag(cluster) == tags[1] and cluster.wait_response(next(iter(elected)), 80).startswith("web-")


def speakers_started_before_the_upgrade(cluster: Cluster) -> set[str]:
    upgraded = cluster.kubectl("get", "secrets", "-n", NAMESPACE, "-l", "owner=helm,status=deployed",
                               "-o", "jsonpath={.items[0].metadata.creationTimestamp}")
    return {p["metadata"]["uid"] for p in cluster.program_pods("speaker")
            if p["status"]["containerStatuses"][0]["state"]["running"]["startedAt"] <= upgraded}


def test_a_node_that_is_down_or_joins_later(user: Workstation, cluster: Cluster) -> None:
    node, machine = cluster.nodes[2], cluster.machines["node3"]
    machine.kill()
    cluster.api.patch(f"{node.path()}/status", {"status": {"conditions": [{"type": "Ready", "status": "Unknown"}]}})
    assert "Node node3 is not Ready, and has not got the images. Run make deploy again" in deploy(user)
    before = pod_uids(cluster)
    change_sources(user)
    assert "node node3 is not Ready" in only_error(user.make("deploy", tools=TOOLS, check=False)) and pod_uids(cluster) == before
    subprocess.run(["git", "checkout", "-q", "."], cwd=user.checkout, check=True)

    cluster.api.delete(node.path())
    cluster.api.create("/api/v1/nodes", cluster._node_object(node))
    cluster.power_on(machine)
    provision(cluster, machine)

    def check() -> str:
        return user.run(str(cluster.build / "kubectl-metallb"), "check", check=False).stdout
    cluster.wait_for("check names the cause", lambda: re.search(r"cannot use the image for \S+ on node node3.*make deploy", check()), 90, 1)
    for name in ("node1", "node2"):
        cluster.kubectl("cordon", name)
    try:
        cluster.kubectl("delete", "pods", "-n", NAMESPACE, "-l", "component=controller")
        cluster.wait_for("the controller avoids the node without its image", lambda: "didn't match Pod's node affinity" in str(
            [p["status"] for p in cluster.program_pods("controller")]))
    finally:
        cluster.kubectl("uncordon", "node1", "node2")
    cluster.kubectl("rollout", "status", "-n", NAMESPACE, "deployment/metallb-controller", timeout=90)
    (never_started,) = (p["metadata"]["uid"] for p in cluster.program_pods("speaker") if p["spec"]["nodeName"] == "node3")
    before = pod_uids(cluster)
    output = deploy(user)
    assert "node1 already has" in output and "node3 has the images now" in output
    # The kubelet retries by itself, and can start the Pod just after the loading. A running Pod must stay.
    stuck = {never_started} - speakers_started_before_the_upgrade(cluster)
    assert before - pod_uids(cluster) == stuck and "cannot use the image" not in check()


@pytest.mark.usefixtures("kuberc")
def test_the_second_day(user: Workstation, cluster: Cluster) -> None:
    deploy(user)
    images, values = running_images(cluster), cluster.dir / "values.yaml"
    values.write_text("speaker: {logLevel: debug}")
    cluster.helm("upgrade", "metallb", str(user.checkout / "charts/metallb"), "-n", NAMESPACE, "-f", str(values))
    wait_rollout(cluster)
    assert running_images(cluster) == images and "--log-level=debug" in str(cluster.program_pods("speaker"))

    assert "is ready" in deploy(user, "HELM_ARGS=--set speaker.updateStrategy.type=OnDelete")
    output = deploy(user, "HELM_ARGS=--set speaker.logLevel=info")
    assert "metallb-c " + VERSION not in output and "kubectl delete pod" in output
    assert all(f"{p['metadata']['name']} on node {p['spec']['nodeName']}" in output for p in cluster.program_pods("speaker"))

    assert "still uses the loaded images" in only_error(user.make("unload-images", tools=TOOLS, check=False))
    cluster.uninstall()
    user.make("unload-images", tools=TOOLS)
    assert not cluster.api.find(f"{CORE}/{NAMESPACE}") and "images.metallb.io" not in str(cluster.api.items("/api/v1/nodes"))
    for machine in cluster.machines.values():
        assert len({line.split()[2] for line in machine.run("ctr", "-n", "k8s.io", "images", "list").splitlines()[1:]}) == 2


@pytest.mark.parametrize("install,advice", [
    (("helm", "install", "metallb", "charts/metallb", "-n", NAMESPACE, "--set=speaker.image.repository=registry.example/me/speaker"),
     "make deploy REGISTRY=registry.example/me; .*REGISTRY=none"),
    (("helm", "install", "other", "charts/metallb", "-n", NAMESPACE), f"add: RELEASE=other NAMESPACE={NAMESPACE}"),
    (("kubectl", "apply", "-f", "manifests/metallb.yaml"), "make cluster-images")], ids=["registry", "release", "manifests"])
def test_another_installation_is_left_alone(user: Workstation, cluster: Cluster, install: tuple[str, ...], advice: str) -> None:
    cluster.make_namespace(NAMESPACE)
    user.run("-C", str(user.checkout), tool(install[0]), *install[1:])
    r = user.make("deploy", tools=TOOLS, check=False)
    assert re.search(f"already runs metallb-c.*{advice}.*use-context", only_error(r)) and "PRIVILEGED" not in r.stdout


def test_a_kubelet_that_verifies_every_image_is_named(user: Workstation, cluster: Cluster, registries: None) -> None:
    """Such a kubelet does not use the imported loader image either, so that image comes from a registry, as it does for users."""
    machine, loader = cluster.machines["node2"], f"{TRUSTED}/busybox:1.37"
    machine.run("ctr", "-n", "k8s.io", "images", "push", f"--hosts-dir={machine.files / 'registries'}", loader, LOADER)
    machine.restart_kubelet(featureGates={"KubeletEnsureSecretPulledImages": True}, imagePullCredentialsVerificationPolicy="AlwaysVerify")
    try:
        error = only_error(user.make("deploy", f"LOADER_IMAGE={loader}", tools=TOOLS, check=False))
    finally:
        machine.restart_kubelet()
    assert re.search("node node2 cannot use the loaded images.*AlwaysVerify", error) and not cluster.api.find(f"{CORE}/{NAMESPACE}")


def start_make(user: Workstation, *args: str) -> subprocess.Popen:
    argv = ["env", user.path_with(*TOOLS), "make", "-s", "-C", str(user.checkout), *args]
    return user.cluster.sandbox.popen(["setsid", "--wait", "env", "--default-signal=INT", *argv], netns=user.cluster.cp.name, env=user.env,
                                      stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def test_loading_is_quick(user: Workstation) -> None:
    process = start_make(user, "deploy")
    times = {line.split()[0]: time.monotonic() for line in process.stdout if line.strip()}
    seconds = times["Installing"] - times["Loading"]
    print(f"loading three nodes took {seconds:.1f} s")
    assert process.wait() == 0
    expect_within(LOAD_LIMIT_S, seconds, "loading the images into three nodes")


def descendants(pid: int) -> list[int]:
    return [pid, *(d for child in linux.children(pid) for d in descendants(child))]


def test_ctrl_c_leaves_nothing(user: Workstation, cluster: Cluster) -> None:
    process = start_make(user, "deploy")
    next(line for line in process.stdout if line.startswith("Loading"))
    cluster.wait_for("the Pods exist", lambda: cluster.api.items(f"{CORE}/{NAMESPACE}/pods"))
    make = next(pid for pid in descendants(process.pid) if Path(f"/proc/{pid}/comm").read_text() == "make\n")
    os.killpg(os.getpgid(make), signal.SIGINT)
    process.communicate(timeout=90)
    assert process.returncode != 0 and not cluster.api.find(f"{CORE}/{NAMESPACE}")


def test_a_node_without_a_client_is_refused(user: Workstation, cluster: Cluster) -> None:
    cluster.machines["node2"].run("rm", "/usr/local/bin/ctr")
    assert "cannot load images into node node2 (found no ctr" in refusal(user)


def test_a_loader_image_that_cannot_be_pulled_is_refused(user: Workstation) -> None:
    assert "cannot pull localhost:1/none:1; set LOADER_IMAGE" in refusal(user, "LOADER_IMAGE=localhost:1/none:1")


@pytest.mark.parametrize("info,message", [({"containerRuntimeVersion": "cri-o://1.34.0"}, "runs cri-o"),
                                          ({"containerRuntimeVersion": "docker://28.0.1"}, "runs docker"),
                                          ({"containerRuntimeVersion": "containerd://2.1.4", "osImage": "Talos (v1.11.0)"}, "runs Talos")])
def test_other_runtimes_are_refused(user: Workstation, cluster: Cluster, info: dict[str, str], message: str) -> None:
    cluster.api.create("/api/v1/nodes", {"metadata": {"name": "other", "labels": {"kubernetes.io/os": "linux"}}, "status": {
        "nodeInfo": {"architecture": "amd64", **info}, "conditions": [{"type": "Ready", "status": "True"}]}})
    try:
        assert f"node other {message}" in refusal(user)
    finally:
        cluster.api.delete("/api/v1/nodes/other")


def test_a_policy_that_forbids_the_pods_is_named(user: Workstation, cluster: Cluster) -> None:
    rule = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}
    head = {"apiVersion": "admissionregistration.k8s.io/v1", "metadata": {"name": "no-pods"}}
    cluster.apply([{**head, "kind": "ValidatingAdmissionPolicy",
                    "spec": {"matchConstraints": {"resourceRules": [rule]},
                             "validations": [{"expression": "false", "message": "not here"}]}},
                   {**head, "kind": "ValidatingAdmissionPolicyBinding", "spec": {"policyName": "no-pods", "validationActions": ["Deny"]}}])
    try:
        cluster.wait_for("the policy applies",
                         lambda: "not here" in cluster.kubectl("run", "x", "--image=x", "--dry-run=server", check=False))
        assert re.search("refuses the privileged Pods.*not here", refusal(user))
    finally:
        cluster.kubectl("delete", "validatingadmissionpolicybinding,validatingadmissionpolicy", "no-pods")
