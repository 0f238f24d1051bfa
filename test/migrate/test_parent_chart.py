# SPDX-License-Identifier: Apache-2.0
"""Follows the manual's steps for a parent chart in each kind of repository, and renders a fresh clone as Argo CD does."""

import shutil
import subprocess
import tempfile
from pathlib import Path

import pytest

from test.chart import upstream_bgp
from test.chart.chart import CHART, KUBE_VERSION, VERSION, Objects, helm, render
from test.lab.doc_commands import blocks
from test.migrate.sources import GITIGNORE, PARENT_STEPS, Umbrella, git


def commit_and_render(repository: Path) -> Objects:
    git(repository, "commit", "-m", "change")
    with tempfile.TemporaryDirectory() as clone:
        git(repository, "clone", "-q", ".", clone)
        parent = Path(clone) / "parent"
        lacks_dependency = helm("template", str(parent), f"--kube-version={KUBE_VERSION}", check=False).returncode != 0
        found = None if lacks_dependency else render(chart=parent)
        helm("dependency", "build", str(parent))
        assert found in (None, render(chart=parent))
        return render(chart=parent)


@pytest.mark.parametrize("ignored,alias", [(GITIGNORE, ""), ("*.tgz", "lb"), ("", "")], ids=["ignored", "lock", "archive"])
def test_migrate_upgrade_and_go_back(tmp_path: Path, ignored: str, alias: str) -> None:
    repository = tmp_path / "my repository"
    old, new = upstream_bgp.chart(repository / "upstream", "native"), shutil.copytree(CHART, tmp_path / "clone/charts/metallb")
    parent = Umbrella(repository / "parent", "metallb-system", alias)
    (repository / ".gitignore").write_text(ignored)
    git(repository, "init")
    parent.use(old)
    git(repository, "add", "-A")
    metallb = commit_and_render(repository)

    parent.use(new)
    migrated = commit_and_render(repository)
    assert len(migrated.of("CustomResourceDefinition")) == 9 and migrated.container("DaemonSet")["image"].endswith(VERSION)

    (new / "templates/service-accounts.yaml").unlink()
    (new / "Chart.yaml").write_text((CHART / "Chart.yaml").read_text().replace(f"\nversion: {VERSION}", "\nversion: 2.0.0-rc.1"))
    parent.use(new)
    assert not commit_and_render(repository).of("ServiceAccount")
    git(repository, "revert", "--no-commit", "HEAD")
    assert commit_and_render(repository) == migrated

    parent.use(old)
    assert commit_and_render(repository) == metallb


def test_a_wrong_directory_loses_nothing(tmp_path: Path) -> None:
    chart = shutil.copytree(CHART, tmp_path / "charts/metallb")
    with pytest.raises(subprocess.CalledProcessError):
        Umbrella(tmp_path, "").type_in(blocks(*PARENT_STEPS, "sh")[0], tmp_path)
    assert (chart / "Chart.yaml").exists()
