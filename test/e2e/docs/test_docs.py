# SPDX-License-Identifier: Apache-2.0
"""Checks the examples in the docs: a real API server and the webhooks accept every object without a surprising warning, the chart has every
value, and every flag exists. test/lab/doc_commands.py says which tests run the other commands."""

import re
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from test.lab.doc_commands import DOCS
from test.lab.lab import Lab
from test.lab.sandbox import ROOT

LAB = {"nodes": 1, "webhooks": True, "api_args": ["--enable-aggregator-routing=true"]}
FENCE = re.compile(r"^```(\w+)\n(.*?)^```$", re.M | re.S)
# Flags of cosign, etcdutl, helm, krew, kubectl and the kubelet.
FOREIGN_FLAGS = {"archive", "bump-revision", "force-conflicts", "help", "insecure-ignore-tlog", "manifest", "mark-compacted",
                 "node-labels", "reuse-values", "server-side", "set", "tail", "take-ownership"}
FLUX_OBJECT = re.compile(r"^apiVersion: \S+fluxcd\.io/", re.M)  # the lab lacks Flux's CRDs
HERE_DOC = re.compile(r"^kubectl apply -f - <<EOF(?: &&)?\n(.*?)^EOF$", re.M | re.S)


def objects() -> Iterator[tuple[str, str]]:
    """Yields (location, text) for each example object."""
    for path in DOCS:
        text = path.read_text()
        found = [body for kind, body in FENCE.findall(text) if kind == "yaml"] + HERE_DOC.findall(text)
        for n, body in enumerate(found, 1):
            if re.search(r"^apiVersion: (metallb\.io/|v1$)", body, re.M):
                yield f"{path.name}-{n}", "---\n".join(o for o in body.split("---\n") if not FLUX_OBJECT.search(o))


EXAMPLES = dict(objects())


@pytest.fixture(scope="module")
def lab_with_webhooks(shared_lab: Lab) -> Lab:
    shared_lab.connect_webhooks()
    return shared_lab


@pytest.mark.parametrize("where", EXAMPLES)
def test_example_is_accepted(lab_with_webhooks: Lab, where: str) -> None:
    output = lab_with_webhooks.kubectl("apply", "--dry-run=server", "-f", "-", input=EXAMPLES[where], check=False)
    assert "error" not in output.lower() and "denied" not in output and "unknown field" not in output, output
    for warning in re.findall(r"^Warning: (.*)$", output, re.M):
        # These warnings are expected, because the subnets, pools and nodes that an example refers to do not exist.
        assert re.search(r"outside every node's subnet|is not fully effective", warning), warning


def test_quick_start_applies_without_a_warning(lab_with_webhooks: Lab, lab: Lab) -> None:
    output = lab.kubectl("apply", "--warnings-as-errors", "-f", "-", input=EXAMPLES["README.md-1"].replace("192.168.1.", "10.4.8."))
    assert output.count(" created") == 2, output


def chart_has_values(values: dict, chart: dict | None = None) -> bool:
    """Returns True if every key in `values` exists in the chart's values.yaml. An empty map there, as for labels, takes any key."""
    chart = yaml.safe_load((ROOT / "charts/metallb/values.yaml").read_text()) if chart is None else chart
    return chart == {} or all(k in chart and (not isinstance(v, dict) or chart_has_values(v, chart[k])) for k, v in values.items())


def test_values_exist() -> None:
    """Checks all YAML blocks other than objects and chart dependency lists."""
    blocks = [yaml.safe_load(body) for path in DOCS for kind, body in FENCE.findall(path.read_text())
              if kind == "yaml" and not body.startswith(("apiVersion:", "dependencies:"))]
    assert len(blocks) >= 2 and all(map(chart_has_values, blocks)), blocks


def test_gitops_examples() -> None:
    """The Argo CD and Flux examples point at the chart's real path and use existing values."""
    blocks = FENCE.findall((ROOT / "docs/install.md").read_text())
    objects = [o for kind, body in blocks if kind == "yaml" for o in yaml.safe_load_all(body) if "kind" in o]
    found = {o["kind"]: o.get("spec", {}) for o in objects}
    assert (ROOT / found["Application"]["source"]["path"] / "Chart.yaml").exists()
    assert chart_has_values(found["Application"]["source"]["helm"]["valuesObject"])
    release = found["HelmRelease"]
    assert (ROOT / release["chart"]["spec"]["chart"] / "Chart.yaml").exists()
    assert chart_has_values(release["values"])
    assert release["chart"]["spec"].get("reconcileStrategy") == "Revision", "the chart's version does not change with every commit"
    assert release["chart"]["spec"]["sourceRef"]["name"] in [o["metadata"]["name"] for o in objects if o["kind"] == "GitRepository"]


@pytest.mark.parametrize("path", DOCS, ids=lambda p: p.name)
def test_flags_exist(lab_with_webhooks: Lab, path: Path) -> None:
    ran = [lab_with_webhooks.sandbox.run([str(lab_with_webhooks.build / p), "--help"], check=False)
           for p in ("controller", "speaker", "kubectl-metallb")]
    known = set(re.findall(r"-([a-z][a-z0-9-]+)", "".join(r.stdout + r.stderr for r in ran)))
    named = set(re.findall(r"(?:controller|speaker|`) ?`?--([a-z][a-z0-9-]+)", path.read_text())) - FOREIGN_FLAGS
    assert named <= known, f"{path.name} names {named - known}"
