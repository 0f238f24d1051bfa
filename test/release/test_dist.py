# SPDX-License-Identifier: Apache-2.0
"""Checks the files that `make dist` leaves, and that a second build gives the same checksums."""

import hashlib
import json
import os
import re
import subprocess
from pathlib import Path

import pytest
import yaml

from test.chart import sbom
from test.lab.sandbox import ROOT
from test.platforms.platforms import PLATFORMS, Platform
from test.release.workstation import VERSION, clone, make_dist, only_error

OTHER_ZONE = "Pacific/Auckland"
RECOMPILED = "armv7"


def test_the_files_are_those_of_the_documentation(dist: Path) -> None:
    documented = re.findall(r"^\| `(\S+)` \|", (ROOT / "docs/development/releasing.md").read_text(), re.M)
    expected = {name.replace("VERSION", VERSION).replace("PROGRAM", program).replace("ARCH", platform.name)
                for name in documented for program in ("controller", "speaker") for platform in PLATFORMS}
    assert {p.name for p in dist.iterdir()} == expected
    sums = {name: value for value, name in map(str.split, (dist / "SHA256SUMS").read_text().splitlines())}
    assert sums == {name: hashlib.sha256((dist / name).read_bytes()).hexdigest() for name in expected - {"SHA256SUMS"}}


@pytest.mark.parametrize("platform", PLATFORMS, ids=lambda p: p.name)
def test_krew_manifest_leads_to_a_plugin_that_runs(dist: Path, platform: Platform, tmp_path: Path) -> None:
    spec = yaml.safe_load((dist / "krew-metallb.yaml").read_text())["spec"]
    (entry,) = [p for p in spec["platforms"] if p["selector"]["matchLabels"] == {"os": "linux", "arch": platform.oci[0]}]
    archive = dist / entry["uri"].rpartition("/")[2]
    assert (spec["version"], entry["sha256"]) == (f"v{VERSION}", hashlib.sha256(archive.read_bytes()).hexdigest())
    subprocess.run(["tar", "-xzf", archive, "-C", tmp_path], check=True)
    program = tmp_path / entry["bin"]
    elf = program.read_bytes()
    assert (elf[4], int.from_bytes(elf[18:20], "little")) == platform.elf
    assert VERSION in subprocess.run(platform.run(str(program), "version"), capture_output=True, text=True, check=True).stdout

    raw = (dist / archive.name.replace(".tar.gz", ".spdx.json")).read_bytes()
    assert not sbom.validation_errors(raw, tmp_path)
    packages = {p["name"]: p for p in json.loads(raw)["packages"]}
    assert packages["kubectl-metallb"]["checksums"][0]["checksumValue"] == hashlib.sha256(elf).hexdigest()
    assert {"curl", "openssl", "glibc"} <= packages.keys() and not {"libpcap", "msgpack-c"} & packages.keys()
    assert (tmp_path / "LICENSE").exists() and (tmp_path / "licenses/glibc/copyright").exists()
    assert f"metallb-c {VERSION}" in (tmp_path / "kubectl-metallb.1").read_text()


def test_a_directory_with_other_files_is_not_replaced(tmp_path: Path) -> None:
    (tmp_path / "notes").touch()
    assert "choose an empty directory" in only_error(subprocess.run([ROOT / "packaging/dist", tmp_path], capture_output=True, text=True))
    assert (tmp_path / "notes").exists()


def checksums(dist: Path) -> str:
    return (dist / "SHA256SUMS").read_text()


def test_a_second_build_has_the_same_checksums(dist: Path, tmp_path: Path) -> None:
    """Makes all files again, in another clone and time zone. Then it also compiles the programs again, for one platform."""
    elsewhere = clone(tmp_path / "elsewhere")
    assert checksums(make_dist(elsewhere, TZ=OTHER_ZONE)) == checksums(dist)
    cached = checksums(make_dist(elsewhere, PLATFORMS=RECOMPILED))
    assert checksums(make_dist(elsewhere, PLATFORMS=RECOMPILED, FRESH=os.urandom(8).hex(), TZ=OTHER_ZONE)) == cached
