# SPDX-License-Identifier: Apache-2.0
"""Types the commands of the guides in the state in which a reader has the cluster: after the quick start, which has no registry."""

import re
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

import pytest

from test.cluster.churn import wait_rollout
from test.cluster.cluster import DEFAULT_TOLERATIONS, Cluster
from test.cluster.test_release_upgrade import create_services, install_release, release, rollout_under_traffic  # noqa: F401 - a fixture
from test.cluster.traffic import traffic
from test.lab.doc_commands import DOCS, PLACEHOLDERS, commands, text_to_follow, unchained
from test.lab.lab import NAMESPACE
from test.lab.sandbox import ROOT
from test.release.layers import LayerCache
from test.release.test_bare_deploy import REPOSITORY, TOOLS, builder, deploy, pod_uids, running_tag, user  # noqa: F401 - fixtures
from test.release.workstation import TRUSTED, VERSION, Workstation, only_error, running_images

NO_GUIDES = {*(ROOT / "docs/development").iterdir(), ROOT / "docs/figures.md", ROOT / "docs/flags.md"}
GUIDES = [*(path for path in DOCS if path not in NO_GUIDES), ROOT / "charts/metallb/README.md"]
CODE = re.compile(r"^```(?P<kind>\w*)\n(?P<block>.*?)^```$|`(?P<span>(?:helm|make) [^`]+)`", re.M | re.S)
EXAMPLE_REGISTRY = "registry.example"
PLACEHOLDER = re.compile(rf"\b({'|'.join(PLACEHOLDERS)}|{EXAMPLE_REGISTRY})\b")
# These commands are for a cluster in another state. They must say so, and change nothing.
REFUSED = {"make migrate-back": "MetalLB",
           "helm install metallb charts/metallb -n metallb-system --create-namespace -f values.yaml": "still in use"}
# These do not use the reader's cluster, or are only the start of a command.
NOT_TYPED = re.compile(r"make (demo|dist|install|manifests|plugin|publish|site|test|uninstall)\b"
                       r"|helm (\w+|install --wait|upgrade --install --take-ownership)$")
WITH_VALUES = ("install.md", "migrate-by-hand.md")  # only a reader who changes a value or comes from MetalLB has a values.yaml
UNINSTALL = ["helm uninstall metallb -n metallb-system", "make unload-images"]


class Code(NamedTuple):
    page: str
    text: str  # a span, or the commands of a block


def code_of_guides() -> Iterator[Code]:
    for path in GUIDES:
        for found in CODE.finditer(text_to_follow(path)):
            if found["span"]:
                yield Code(path.name, " ".join(found["span"].split()))
            elif found["kind"] == "console":
                yield Code(path.name, "\n".join(re.findall(r"(?m)^\$ (.*)$", found["block"])))
            elif found["kind"] in ("", "sh"):
                yield Code(path.name, found["block"])


def helm_and_make_commands() -> list[Code]:
    """Leaves out repetitions. The commands that need a registry or remove the release come last, because they leave the reader's state."""
    unique: dict[tuple[str, bool], Code] = {}
    for code in code_of_guides():
        for line in re.findall(r"(?m)^(?:\w+=\$\()?(?:helm|make) .*$", unchained(code.text)):
            text = re.sub(r" +# [a-z ]+$", "", line)
            unique.setdefault((text, "values.yaml" in text and code.page in WITH_VALUES), Code(code.page, text))
    found = [code for code in unique.values() if not NOT_TYPED.match(code.text)]
    return sorted(found, key=lambda code: (code.text in UNINSTALL, EXAMPLE_REGISTRY in code.text))


def type_in(workstation: Workstation, text: str) -> subprocess.CompletedProcess[str]:
    path = f"{workstation.path_with(*TOOLS)}:{workstation.cluster.build}"
    return workstation.run("-C", str(workstation.checkout), path, "bash", "-c", text, check=False, input="")


def state_of(cluster: Cluster) -> dict[str, Any]:
    """Returns what a command that does not apply must leave alone."""
    objects = cluster.kubectl("get", "ipaddresspools,l2advertisements,deployments,daemonsets,secrets,services", "-A", "-o", "name")
    return {"objects": objects, "pods": pod_uids(cluster), "ip": cluster.addresses("hello"),
            "nodes": [node["metadata"]["labels"] for node in cluster.api.items("/api/v1/nodes")]}


@pytest.fixture
def hello(user: Workstation, cluster: Cluster) -> Iterator[str]:  # noqa: F811
    """Follows the quick start, with the lab's server in place of nginx. Yields the Service's IP."""
    assert type_in(user, "make deploy").returncode == 0
    pool, _, expose, _, _ = (c.text for c in commands() if c.is_quick_start)
    assert type_in(user, pool).returncode == 0
    cluster.deploy("hello", [80], tolerations=DEFAULT_TOLERATIONS)
    assert type_in(user, expose).returncode == 0
    ip = cluster.wait_address("hello")
    cluster.wait_response(ip, 80)
    yield ip
    cluster.kubectl("delete", "deployment", "hello")
    subprocess.run(["git", "clean", "-qfd"], cwd=user.checkout, check=True)


def test_a_block_with_a_placeholder_does_no_harm(user: Workstation, cluster: Cluster, hello: str) -> None:  # noqa: F811
    blocks = [code for code in code_of_guides() if PLACEHOLDER.search(code.text)]
    assert len(blocks) >= 6
    before = state_of(cluster)
    with traffic(cluster, hello) as impact:
        for code in blocks:
            r = type_in(user, code.text)
            assert state_of(cluster) == before, f"{code}\n{r.stdout}{r.stderr}"
    assert impact.moves == impact.broken == impact.refused == 0, impact


def write_values(workstation: Workstation, page: str) -> None:
    path = workstation.checkout / "values.yaml"
    path.unlink(missing_ok=True)
    if page in WITH_VALUES:
        section = (ROOT / "docs/install.md").read_text().partition("\n## Changing a Helm value\n")[2]
        path.write_text(next(found["block"] for found in CODE.finditer(section) if found["kind"] == "yaml"))


def assert_works(workstation: Workstation, code: Code) -> None:
    cluster, before = workstation.cluster, state_of(workstation.cluster)
    write_values(workstation, code.page)
    text = code.text.replace(EXAMPLE_REGISTRY, TRUSTED).replace("REVISION", "1")
    # A helm that was built from source assumes Kubernetes 1.20.
    r = type_in(workstation, text.replace("helm template ", "helm template --kube-version=1.34.0 "))
    output = f"{code}\n{r.stdout[-2000:]}{r.stderr[-2000:]}"
    print(code.text)
    if code.text in REFUSED:
        assert r.returncode != 0 and REFUSED[code.text] in r.stderr and state_of(cluster) == before, output
    else:
        assert r.returncode == 0, output


def test_helm_and_make_commands_work(user: Workstation, cluster: Cluster, hello: str, registries: None) -> None:  # noqa: F811
    found = helm_and_make_commands()
    assert {*REFUSED, *UNINSTALL} <= {code.text for code in found} and len(found) >= 15
    for code in found[:-len(UNINSTALL)]:
        with traffic(cluster, hello) as impact:
            assert_works(user, code)
            if "OnDelete" not in code.text:
                wait_rollout(cluster)
        assert impact.broken == impact.refused == 0, (code, impact)
        assert all(image.startswith(TRUSTED if EXAMPLE_REGISTRY in code.text else REPOSITORY) for image in running_images(cluster)), code
    for command in UNINSTALL:
        r = type_in(user, command)
        assert r.returncode == 0, r.stdout + r.stderr


def test_deploy_does_not_replace_images_from_a_registry_unasked(release: Path, user: Workstation, cluster: Cluster) -> None:  # noqa: F811
    install_release(cluster, release)
    elected, before = create_services(cluster), pod_uids(cluster)
    assert "REGISTRY=none" in only_error(user.make("deploy", tools=TOOLS, check=False)) and pod_uids(cluster) == before
    with rollout_under_traffic(cluster, elected, "upgrade") as impacts:
        deploy(user, "REGISTRY=none")
    assert not any(impact.broken or impact.refused for impact in impacts.values()), impacts
    assert all(image.startswith(REPOSITORY) for image in running_images(cluster)), cluster.kubectl("get", "pods", "-n", NAMESPACE)


def test_upgrade_after_the_quick_start_of_a_release(release: Path, user: Workstation, cluster: Cluster,  # noqa: F811
                                                    layers: LayerCache) -> None:
    layers.update()  # the release's own `make deploy` needs the layers that its fixture has built
    version = (release / "VERSION").read_text().strip()
    earlier = Workstation(cluster, shutil.copytree(release, cluster.dir / f"earlier-{version}", symlinks=True), user.cache)
    earlier.programs["awk"] = "mawk"
    deploy(earlier)
    elected, old_tag = create_services(cluster), running_tag(cluster)
    for command, tag in (("make deploy", f"v{VERSION}-"), ("helm rollback metallb -n metallb-system", old_tag)):
        with rollout_under_traffic(cluster, elected, command) as impacts:
            assert_works(user, Code("upgrade.md", command))
            wait_rollout(cluster)
        assert running_tag(cluster).startswith(tag) and not any(impact.broken or impact.refused for impact in impacts.values()), impacts
    assert old_tag.startswith(f"v{version}-")
