# SPDX-License-Identifier: Apache-2.0
"""Follows a new user after `helm install`: pastes the example from the notes into a shell, and runs `helm test`.

There is no kubelet, so the test runs the container of the test Pod and writes the Pod's status."""

import re
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest

from test.chart.chart import CHART, helm_in, objects
from test.lab.doc_commands import run_doc_command
from test.lab.lab import NAMESPACE, Lab
from test.lab.process import NotYet
from test.lab.programs import Program

TEST_POD = f"/api/v1/namespaces/{NAMESPACE}/pods/metallb-test"


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    with Lab(2, manifests=None, prefix="metallb-", api_args=["--enable-aggregator-routing=true"]) as lab:
        helm_in(lab, "install", "metallb", str(CHART), "-n", NAMESPACE, "--create-namespace")
        lab.webhook_endpoints()
        lab.start_programs()
        yield lab


def example(lab: Lab) -> str:
    notes = helm_in(lab, "get", "notes", "metallb", "-n", NAMESPACE).stdout
    (command,) = re.findall(r"^kubectl apply .*?^EOF$", notes, re.M | re.S)
    return command


def paste_example(lab: Lab) -> str:
    """Runs the example, and returns its output. The API server reaches the webhooks only after a short delay."""
    command = example(lab)

    def applied() -> str | NotYet:
        r = run_doc_command(lab, command, lab.dir)
        return r.stdout + r.stderr if r.returncode == 0 else NotYet(r.stderr)

    return lab.wait_for("the example is applied", applied, 30, 0.5)


def test_example_in_the_notes_works_without_a_warning(lab: Lab) -> None:
    assert paste_example(lab) == "ipaddresspool.metallb.io/default created\nl2advertisement.metallb.io/default created\n"
    lab.service("web", [lab.pod("web", 1)])
    ip = lab.wait_address("web")
    assert ip == lab.nodes[0].ip.rpartition(".")[0] + ".240"
    lab.wait_for("a client reaches the Service", lambda: lab.client.tcp(ip, 80) is not None)


def run_helm_test(lab: Lab, run: str) -> tuple[bool, str]:
    """Returns whether `helm test` passed, and the log of its Pod."""
    with ThreadPoolExecutor(1) as pool:
        result = pool.submit(helm_in, lab, "test", "metallb", "-n", NAMESPACE, "--timeout=60s", check=False)
        pod = lab.wait_for("Helm creates the Pod", lambda: (p := lab.api.find(TEST_POD)) and p["status"]["phase"] == "Pending" and p, 60)
        (hook,) = objects(helm_in(lab, "get", "hooks", "metallb", "-n", NAMESPACE).stdout)  # without what admission added to the Pod
        account = pod["spec"]["serviceAccountName"].removeprefix("metallb-")
        workload = {"metadata": {**hook["metadata"], "name": run}, "spec": {"template": hook}}
        container = Program(lab.sandbox, lab.api, lab.build / "controller", lab.tokens[account], lab.ca, lab.server_for(lab.cp),
                            workload, run, lab.cp)
        container.start(env={"HOME": "/"})  # as a container runtime sets it
        lab.wait_for("the container exits", lambda: not container.alive, 40)
        assert container.child
        lab.api.patch(f"{TEST_POD}/status", {"status": {"phase": "Failed" if container.child.returncode else "Succeeded"}})
        return result.result().returncode == 0, container.log()


def test_helm_test_passes_and_fails(lab: Lab) -> None:
    paste_example(lab)
    passed, log = run_helm_test(lab, "healthy")
    assert passed and "2 of 2" in log, log
    for speaker in lab.speakers.values():
        speaker.stop()
        speaker.delete_pod()
    passed, log = run_helm_test(lab, "no-speakers")
    assert not passed and "speaker" in log, log


def test_pod_is_restricted_and_optional(lab: Lab) -> None:
    def rendered(*args: str) -> str:
        # Helm 4 checks ownership in a server-side dry run, and the lab already has a release in another namespace.
        return helm_in(lab, "template", "metallb", str(CHART), "-n", "restricted", "--kube-version=1.25", "--take-ownership",
                       *args).stdout

    assert "metallb-test" not in rendered() + rendered("--dry-run=server", "--set=tests.enabled=false", "--set=crds.enabled=false")
    lab.apply([{"apiVersion": "v1", "kind": "Namespace",
                "metadata": {"name": "restricted", "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}},
               {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "metallb-speaker", "namespace": "restricted"}}])
    found = objects(rendered("--dry-run=server", "--set=networkpolicies.enabled=true,networkpolicies.defaultDeny=true"))
    pod = found.get("Pod")
    lab.api.create("/api/v1/namespaces/restricted/pods?dryRun=All", pod)
    assert found.get("NetworkPolicy", "metallb-test")["spec"]["podSelector"]["matchLabels"].items() <= pod["metadata"]["labels"].items()
