# SPDX-License-Identifier: Apache-2.0
"""A shell goes on after a failed command, and a pipe hides a failure. These tests paste each block of the manual in which a command that
deletes or replaces something follows another. Each earlier call of helm, kubectl and git fails in turn, and nothing may be lost."""

import contextlib
import json
import re
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from test.chart import test_install, upstream, upstream_bgp
from test.chart.chart import CHART, helm_in, render
from test.chart.test_bgp_upgrade import add_peer, install, upgrade
from test.e2e.docs.test_docs_static import PAGES
from test.lab.doc_commands import BITNAMI_STEPS, MARKDOWN_PART, blocks, run_doc_command, section
from test.lab.lab import NAMESPACE, Lab
from test.migrate.sources import GITIGNORE, PARENT_STEPS, Umbrella, git
from test.migrate.test_parent_chart import commit_and_render

CALL = re.compile(r"(?<![\w/-])(helm|kubectl|git) ")
# Restored pools count too, because they let a new Service take the IP of one that has not been restored.
REPLACES = re.compile(r"helm (upgrade|rollback|uninstall|dependency)|kubectl (delete|apply|replace|patch|drain|rollout restart)"
                      r"|kubectl create -f backup|git (-C \S+ )?(add|rm|reset|checkout|clean)|\b(rm|mv|cp|cat) "
                      r"|make (deploy|migrate|unload-images)")
ERROR = "injected failure"
FAILING = """{tool}() {{
        echo >>{calls}
        [ "$(wc -l <{calls})" != {number} ] || {{ echo {error} >&2; return 1; }}
        command {tool} "$@"
}}
"""
POOL = {"apiVersion": "metallb.io/v1beta1", "kind": "IPAddressPool", "metadata": {"name": "mine"}, "spec": {"addresses": ["10.4.8.0/28"]}}
KINDS = "crds,ipaddresspools,bgppeers,deployments,daemonsets,pods,services,secrets,clusterroles"

lab = test_install.lab


@pytest.fixture(scope="module")
def shared() -> Iterator[Lab]:
    """No garbage collector runs, so `--cascade=orphan` must not wait for one."""
    with Lab(nodes=1, manifests=None, api_args=["--enable-garbage-collector=false"]) as made:
        yield made


@pytest.fixture
def clone(lab: Lab, tmp_path: Path) -> Path:
    directory = lab.dir / tmp_path.name
    directory.mkdir()
    (directory / "charts").symlink_to(CHART.parent)
    (directory / "values.yaml").write_text("speaker: {logLevel: debug}\n")
    return directory


def earlier_calls(block: str) -> list[str]:
    """Returns the tool of each call before the last command that deletes or replaces something."""
    return CALL.findall(block[:max((found.start() for found in REPLACES.finditer(block)), default=0)])


def with_each_failure(block: str, directory: Path) -> Iterator[str]:
    tools, calls = earlier_calls(block), directory / "calls"
    for n, tool in enumerate(tools, 1):
        calls.write_text("")
        yield FAILING.format(tool=tool, number=tools[:n].count(tool), calls=calls, error=ERROR) + block


def state_of(lab: Lab, kinds: str = KINDS) -> dict:
    found = json.loads(lab.kubectl("get", kinds, "-A", "-o", "json"))["items"]
    return {(o["kind"], o["metadata"]["name"]): (o["metadata"]["uid"], o.get("spec")) for o in found}


# ---- the states in which the blocks are pasted ----

def bitnami(lab: Lab, clone: Path) -> None:
    """The release has Bitnami's directories, and a pool as from extraDeploy."""
    chart = clone / "bitnami"
    for name, found in (("crds", render().of("CustomResourceDefinition")), ("speaker", [upstream.workload("DaemonSet", "speaker")]),
                        ("controller", [upstream.workload("Deployment", "controller")])):
        (chart / "templates" / name).mkdir(parents=True)
        (chart / "templates" / name / "all.yaml").write_text(yaml.safe_dump_all(found))
    (chart / "Chart.yaml").write_text("apiVersion: v2\nname: metallb\nversion: 6.4.0\n")
    install(lab, chart)
    (chart / "templates/extra-list.yaml").write_text(yaml.safe_dump(POOL))
    helm_in(lab, "upgrade", "metallb", str(chart), "-n", NAMESPACE)


def frrk8s(lab: Lab, clone: Path) -> None:
    """Without a BGPPeer the chart refuses nothing, so only the block protects FRR-K8s."""
    install(lab, upstream_bgp.chart(clone / "old", "frr-k8s"))


def frrk8s_kept(lab: Lab, clone: Path) -> None:
    frrk8s(lab, clone)
    assert run_doc_command(lab, KEEP_FRRK8S, clone).returncode == 0
    lab.apply({"apiVersion": "v1", "kind": "Pod",
               "metadata": {"name": "frr-k8s", "namespace": NAMESPACE, "labels": upstream_bgp.FRRK8S_LABELS},
               "spec": {"nodeName": "node1", "serviceAccountName": "metallb-speaker", "terminationGracePeriodSeconds": 0,
                        "containers": [{"name": "frr", "image": "frr"}]}})


def native(lab: Lab, clone: Path) -> None:
    install(lab, upstream_bgp.chart(clone / "old", "native"))
    add_peer(lab)


def migrated(lab: Lab, clone: Path) -> None:
    native(lab, clone)
    upgrade(lab)


def kube_proxy(lab: Lab, clone: Path) -> None:
    native(lab, clone)
    metadata = {"name": "kube-proxy", "namespace": "kube-system"}
    lab.apply([{**upstream.workload("DaemonSet", "speaker"), "metadata": metadata},
               {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"config.conf": "strictARP: false"}}])


def backed_up(lab: Lab, clone: Path) -> None:
    native(lab, clone)
    for name in ("backup.yaml", "services.txt"):
        (clone / name).write_text("the previous backup\n")


def values_saved(lab: Lab, clone: Path) -> None:
    native(lab, clone)
    (clone / "saved-values.yaml").write_text("the previous values\n")


def second_service(lab: Lab, clone: Path) -> None:
    native(lab, clone)
    lab.apply([lab.service_object(name) for name in ("web", "web-new", "mail", "mail-new")])


SAVE_BITNAMI, REPLACE_BITNAMI, *_ = blocks(*BITNAMI_STEPS, "sh")
KEEP_FRRK8S, REPLACE_NODE, DELETE_FRRK8S = blocks("migrate-by-hand.md", "From FRR-K8s", "sh")
IN_CLUSTER = {
    "save-bitnami": (SAVE_BITNAMI, bitnami), "replace-bitnami": (REPLACE_BITNAMI, bitnami),
    "keep-frr-k8s": (KEEP_FRRK8S, frrk8s), "replace-node": (REPLACE_NODE, frrk8s_kept), "delete-frr-k8s": (DELETE_FRRK8S, frrk8s_kept),
    "roll-back": (blocks("migrate-by-hand.md", "Rolling back", "sh")[0], migrated),
    "backup": (blocks("operate.md", "Backup and restore", "sh")[0], backed_up),
    "save-values": (blocks("install.md", "Reinstall", "sh")[0], values_saved),
    "renumber": (blocks("addresses.md", "Renumber a pool", "sh")[3], second_service),
    "renumber-dual-stack": (blocks("addresses.md", "Renumber a dual-stack Service", "sh")[1], second_service),
    "renumber-shared": (blocks("addresses.md", "Renumber a shared IP", "sh")[0], second_service),
    "bfd": (blocks("bgp.md", "BFD", "sh")[0], native),
    "strict-arp": (blocks("troubleshoot.md", "Every node replies: kube-proxy in IPVS mode", "sh")[0], kube_proxy)}
IN_REPOSITORY = dict(zip(("forward", "back"), blocks(*PARENT_STEPS, "sh")))


def test_every_such_block_is_pasted() -> None:
    found = {part["body"] for page in PAGES for part in MARKDOWN_PART.finditer(page.read_text()) if part["kind"] in ("", "sh", "console")}
    assert set(filter(earlier_calls, found)) == {*(block for block, _ in IN_CLUSTER.values()), *IN_REPOSITORY.values()}


@pytest.mark.parametrize("name", IN_CLUSTER)
def test_a_failed_call_changes_nothing(lab: Lab, clone: Path, name: str) -> None:
    block, set_up = IN_CLUSTER[name]
    set_up(lab, clone)
    files = [*clone.glob("*.yaml"), *clone.glob("*.txt")]

    def state() -> dict:
        return state_of(lab) | {path: path.read_text() for path in files}
    before = state()
    for text in with_each_failure(block, clone):
        r = run_doc_command(lab, text, clone)
        assert state() == before, text
        assert r.returncode != 0 and ERROR in r.stderr, text + r.stderr
    r = run_doc_command(lab, f"export KUBE_EDITOR='sed -i s/false/true/'\n{block}", clone)
    assert r.returncode == 0 and state() != before, f"the block works when it is pasted again: {r.stderr}"


@pytest.mark.parametrize("number", [1, 2])
def test_a_failed_backup_keeps_the_previous_one(lab: Lab, clone: Path, number: int) -> None:
    """Does not depend on earlier_calls(), to which a redirection replaces nothing."""
    block, set_up = IN_CLUSTER["backup"]
    set_up(lab, clone)
    files = [clone / "backup.yaml", clone / "services.txt"]
    r = run_doc_command(lab, FAILING.format(tool="kubectl", number=number, calls=clone / "calls", error=ERROR) + block, clone)
    assert r.returncode != 0 and [path.read_text() for path in files] == ["the previous backup\n"] * 2
    assert run_doc_command(lab, block, clone).returncode == 0
    assert not any("previous" in path.read_text() for path in files) and not list(clone.glob("*.new"))


@pytest.mark.parametrize("environment", [
    "export HELM_NAMESPACE=default", *(f'{tool}() {{ command {tool} --kubeconfig own "$@"; }}' for tool in ("helm", "kubectl"))],
    ids=["namespace", "helm-wrapper", "kubectl-wrapper"])
def test_bitnamis_pools_stay_in_another_environment(lab: Lab, clone: Path, environment: str) -> None:
    bitnami(lab, clone)
    shutil.copy(lab.kubeconfig, clone / "own")
    pools = state_of(lab, "ipaddresspools")
    r = run_doc_command(lab, f"{environment}\n{REPLACE_BITNAMI}", clone)
    assert pools and state_of(lab, "ipaddresspools") == pools
    assert r.returncode == 0 and "has been upgraded" in r.stdout, r.stderr
    namespace = yaml.safe_load((clone / "own").read_text())["contexts"][0]["context"].get("namespace")
    assert (namespace == NAMESPACE) == environment.startswith("kubectl"), "the manual names this effect for a wrapper of kubectl only"


def test_frrk8s_is_deleted_after_a_failed_upgrade_was_repeated(lab: Lab, clone: Path) -> None:
    """The upgrade fails after Helm has stored the new manifest, from which the block's first line would save nothing."""
    frrk8s(lab, clone)
    (clone / "values.yaml").write_text("speaker: {priorityClassName: Not_A_Name}\n")
    assert "UPGRADE FAILED" in run_doc_command(lab, KEEP_FRRK8S, clone).stderr
    (clone / "values.yaml").write_text("")
    repeats_last_line = "repeat only that line" in " ".join(section("migrate-by-hand.md", "From FRR-K8s").split())
    for block in (KEEP_FRRK8S.splitlines()[-1] if repeats_last_line else KEEP_FRRK8S, REPLACE_NODE):
        r = run_doc_command(lab, block, clone)
        assert r.returncode == 0, r.stderr
    assert "frr-k8s" in lab.kubectl("get", "clusterroles", "-o", "name")
    assert run_doc_command(lab, DELETE_FRRK8S, clone).returncode == 0
    assert "frr-k8s" not in lab.kubectl("get", "clusterroles", "-o", "name")


# ---- a parent chart ----

def parent_before(direction: str, repository: Path) -> Umbrella:
    """Returns a parent chart with a pool, in whose Chart.yaml the user has just changed the dependency."""
    old, parent = upstream_bgp.chart(repository / "upstream", "native"), Umbrella(repository / "parent", "mine")
    (parent.directory / "templates").mkdir(parents=True)
    (parent.directory / "templates/pool.yaml").write_text(yaml.safe_dump(POOL))
    (repository / ".gitignore").write_text(GITIGNORE)
    git(repository, "init")
    current, wanted = (old, CHART) if direction == "forward" else (CHART, old)
    parent.use(current)
    git(repository, "add", "-A")
    git(repository, "commit", "-m", "install")
    parent.depend_on(wanted)
    return parent


@pytest.mark.parametrize("direction", IN_REPOSITORY)
def test_a_commit_after_a_failed_call_keeps_the_pools(tmp_path: Path, capfd: pytest.CaptureFixture, direction: str) -> None:
    """The user overlooks the error. A GitOps tool applies nothing if the commit does not render."""
    for n, text in enumerate(with_each_failure(IN_REPOSITORY[direction], tmp_path)):
        repository = tmp_path / str(n)
        parent = parent_before(direction, repository)
        with pytest.raises(subprocess.CalledProcessError):
            parent.type_in(text, CHART.parents[1])
        assert ERROR in capfd.readouterr().err
        git(repository, "add", "-A")
        assert yaml.safe_load(git(repository, "show", ":parent/templates/pool.yaml")) == POOL
        found = None
        with contextlib.suppress(AssertionError):  # Helm has failed
            found = commit_and_render(repository)
        assert found is None or (len(found.of("CustomResourceDefinition")), found.of("IPAddressPool")) == (9, [POOL])
