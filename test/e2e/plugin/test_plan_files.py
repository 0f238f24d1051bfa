# SPDX-License-Identifier: Apache-2.0
"""Compares `plan` with `kubectl apply --dry-run=server`, on valid objects and on copies with one mistake of indentation or spelling."""

import itertools
import re
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest

from test.lab.lab import NAMESPACE, Lab, tool

VARIANT = "asan"
LAB = {"nodes": 1, "webhooks": True, "api_args": ["--enable-aggregator-routing=true"]}
METADATA = f"""\
metadata:
  name: lan
  namespace: {NAMESPACE}
  labels:
    team: network
    site: home
  annotations:
    note: two words
  finalizers:
    - example.com/keep
"""
SPECS = {
    "IPAddressPool": """\
  addresses:
    - 10.4.8.70-10.4.8.79
  autoAssign: false
  serviceAllocation:
    priority: 5
    namespaces:
      - default
    serviceSelectors:
      - matchLabels:
          app: web
""",
    "L2Advertisement": """\
  ipAddressPools:
    - other
  nodeSelectors:
    - matchLabels:
        role: edge
      matchExpressions:
        - key: zone
          operator: In
          values:
            - east
  interfaces:
    - eth0
""",
    "BGPPeer": """\
  myASN: 64500
  peerASN: 64501
  peerAddress: 192.0.2.1
  holdTime: 90s
  nodeSelectors:
    - matchLabels:
        rack: one
""",
    "BGPAdvertisement": """\
  ipAddressPools:
    - other
  aggregationLength: 32
  communities:
    - 64512:100
  localPref: 100
""",
    "BFDProfile": """\
  receiveInterval: 300
  detectMultiplier: 3
  passiveMode: true
""",
    "Community": """\
  communities:
    - name: local
      value: 65535:65281
"""}


@pytest.fixture(scope="module", autouse=True)
def reachable(shared_lab: Lab) -> None:
    shared_lab.connect_webhooks()


def valid(kind: str, metadata: str = METADATA) -> str:
    return f"apiVersion: metallb.io/{'v1beta2' if kind == 'BGPPeer' else 'v1beta1'}\nkind: {kind}\n{metadata}spec:\n{SPECS[kind]}"


def depth(line: str) -> int:
    return len(line) - len(line.lstrip())


def mistakes(text: str) -> Iterator[str]:
    """Indents and outdents each line, alone and with the lines that belong to it, and drops the second letter of its first word."""
    lines = text.splitlines(keepends=True)
    for n, line in enumerate(lines):
        block = [line, *itertools.takewhile(lambda below: depth(below) > depth(line), lines[n + 1:])]
        changes = [[re.sub(r"(\w)\w", r"\1", line, count=1)]]
        for moved in ([line], block):
            changes += [["  " + one for one in moved], [one.removeprefix("  ") for one in moved] if depth(line) else [line]]
        for changed in changes:
            yield "".join([*lines[:n], *changed, *lines[n + len(changed):]])


def run(lab: Lab, text: str, *argv: str) -> subprocess.CompletedProcess[str]:
    return lab.sandbox.run([*argv, "-f", "-"], netns=lab.cp.name, check=False, input=text, env={"KUBECONFIG": str(lab.kubeconfig)})


def plan(lab: Lab, text: str) -> subprocess.CompletedProcess[str]:
    r = run(lab, text, str(lab.build / "kubectl-metallb"), "plan")
    assert r.returncode in (0, 1, 2) and "Sanitizer" not in r.stderr and "runtime error" not in r.stderr, text + r.stderr
    return r


def dry_run(lab: Lab, text: str) -> subprocess.CompletedProcess[str]:
    return run(lab, text, tool("kubectl"), "apply", "--dry-run=server", "-n", NAMESPACE, "-o", "json")


def disagreement(lab: Lab, text: str) -> str:
    """Returns both answers if only one command refuses the text. `plan` may also refuse a label that kubectl would drop."""
    ours, theirs = plan(lab, text), dry_run(lab, text)
    agrees = (ours.returncode == 1) == (theirs.returncode != 0) or "has no value" in ours.stderr
    return "" if agrees else f"{text}plan: {ours.stdout}{ours.stderr}kubectl: {theirs.stderr or 'accepted'}\n"


@pytest.mark.parametrize("kind", SPECS)
def test_plan_refuses_the_same_mistakes_as_the_api_server(lab: Lab, kind: str) -> None:
    text = valid(kind)
    assert dry_run(lab, text).returncode == 0 and plan(lab, text).returncode == 0
    wrong = sorted(set(mistakes(text)) - {text})
    assert len(wrong) > 2 * text.count("\n")
    with ThreadPoolExecutor(2) as pool:
        found = [one for one in pool.map(lambda one: disagreement(lab, one), wrong) if one]
    assert not found, f"{len(found)} of {len(wrong)}:\n" + "\n".join(found)


@pytest.mark.parametrize("line", [
    "labels: {team: two words}", "labels: {a/b/c: d}", "labels: {team: ''}", "annotations: {two words: a}",
    "annotations: {Example.com/Note: a}", "finalizers: keep", "finalizers: [null]", "generation: one", "uid: 1", "generateName: lan-",
    "creationTimestamp: null", "creationTimestamp: 2024-01-01T00:00:00Z", "clusterName: a",
    "ownerReferences: [{apiVersion: v1, kind: ConfigMap, name: a}]",
    "ownerReferences: [{apiVersion: v1, kind: ConfigMap, name: a, uid: b, controler: true}]",
    "ownerReferences: [{apiVersion: v1, kind: ConfigMap, name: a, uid: b, controller: true, blockOwnerDeletion: true}]"])
def test_plan_judges_metadata_as_the_api_server_does(lab: Lab, line: str) -> None:
    assert not disagreement(lab, valid("L2Advertisement", f"metadata:\n  name: lan\n  {line}\n"))


def test_plan_reads_all_metadata_that_the_api_server_adds(lab: Lab) -> None:
    """The objects are being deleted, which adds two more fields."""
    kinds = ",".join(f"{kind}.metallb.io" for kind in SPECS)
    lab.apply("---\n".join(valid(kind) for kind in SPECS))
    lab.kubectl("delete", "-n", NAMESPACE, kinds, "lan", "--wait=false")
    try:
        saved = lab.kubectl("get", "-n", NAMESPACE, kinds, "-o", "yaml", "--show-managed-fields")
        assert saved.count("managedFields:") == saved.count("deletionTimestamp:") == len(SPECS)
        r = plan(lab, saved)
        assert r.returncode == 0, r.stdout + r.stderr
    finally:
        lab.kubectl("patch", "-n", NAMESPACE, *(f"{kind}.metallb.io/lan" for kind in SPECS), "--type=merge",
                    "-p", '{"metadata": {"finalizers": null}}')


def test_label_without_a_value_is_refused_because_kubectl_drops_it(lab: Lab) -> None:
    text = valid("L2Advertisement").replace("role: edge", "role:")
    assert '"matchLabels": {}' in dry_run(lab, text).stdout
    r = plan(lab, text)
    assert r.returncode == 1 and "matchLabels.role has no value" in r.stderr and '""' in r.stderr and "rejected" not in r.stderr, r.stderr
    advised = text.replace("role:", 'role: ""')
    assert plan(lab, advised).returncode == 0 and '"role": ""' in dry_run(lab, advised).stdout


def test_annotation_without_a_value_is_not_said_to_be_dropped(lab: Lab) -> None:
    text = valid("L2Advertisement").replace("note: two words", "note:")
    assert '"note": ""' in dry_run(lab, text).stdout
    r = plan(lab, text)
    assert r.returncode == 1 and "annotations.note has no value" in r.stderr and "drops" not in r.stderr, r.stderr
