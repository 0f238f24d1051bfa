# SPDX-License-Identifier: Apache-2.0
"""Tests the images that `make images-multiarch` writes to build/images. Each image is small, has a binary for its platform, licences and
a valid SBOM. test/release/test_dist.py shows that a cross-compiled image is reproducible."""

import hashlib
import json
import subprocess
import tarfile
from pathlib import Path
from typing import Any

import pytest

from test.chart import hardening, sbom
from test.chart.image import Image
from test.chart.sbom import IMAGES, LINKED
from test.platforms.platforms import PLATFORMS, Platform

each_image = pytest.mark.parametrize("name,platform", [(n, b) for n in LINKED for b in PLATFORMS], ids=lambda v: getattr(v, "name", v))


def image_of(name: str, platform: Platform) -> Image:
    return Image(IMAGES / f"{name}-{platform.name}.tar")


@each_image
def test_image_matches_its_platform_and_is_small(name: str, platform: Platform, tmp_path: Path) -> None:
    image = image_of(name, platform)
    assert (image.config["architecture"], image.config.get("variant", "")) in (platform.oci, (platform.oci[0], ""))
    assert sum(f.size for f in image.files.values()) < 12 << 20
    elf = image.bytes[name]
    assert (elf[4], int.from_bytes(elf[18:20], "little")) == platform.elf
    assert bool(image.capability(name)) == (name == "speaker")
    program = image.extract(name, tmp_path)
    assert "INTERP" not in subprocess.run(["readelf", "-lW", str(program)], capture_output=True, text=True, check=True).stdout
    hardening.check(program, platform.oci[0])
    r = subprocess.run(platform.run(str(program), "--help"), capture_output=True, text=True, timeout=60)
    assert "--health-probe-port" in r.stdout + r.stderr, r


@each_image
def test_sbom_matches_the_program(name: str, platform: Platform, tmp_path: Path) -> None:
    image = image_of(name, platform)
    sbom.check(image, name, tmp_path)
    assert (IMAGES / f"{name}-{platform.name}.spdx.json").read_bytes() == image.bytes[sbom.SBOM_FILE]


@pytest.mark.parametrize("name", list(LINKED))
def test_multi_platform_index(name: str, tmp_path: Path) -> None:
    with tarfile.open(IMAGES / f"{name}.oci.tar") as tar:
        files = {m.name: tar.extractfile(m).read() for m in tar}  # type: ignore[union-attr]

    def blob(d: dict[str, Any]) -> bytes:
        data = files["blobs/sha256/" + d["digest"].removeprefix("sha256:")]
        assert (hashlib.sha256(data).hexdigest(), len(data)) == (d["digest"].removeprefix("sha256:"), d["size"])
        return data

    (top,) = json.loads(files["index.json"])["manifests"]
    assert top["annotations"]["io.containerd.image.name"].startswith(f"docker.io/metallb-c/{name}:v")
    manifests = json.loads(blob(top))["manifests"]
    assert [(m["platform"]["os"], m["platform"]["architecture"]) for m in manifests] == [("linux", b.oci[0]) for b in PLATFORMS]
    for m in manifests:
        manifest = json.loads(blob(m))
        blob(manifest["config"])
        assert sum(len(blob(layer)) for layer in manifest["layers"]) < 12 << 20
    store = ["buildah", "--root", str(tmp_path / "root"), "--runroot", str(tmp_path / "run"), "--storage-driver", "vfs"]
    for platform in PLATFORMS:
        subprocess.run([*store, "pull", "-q", "--platform", "/".join(["linux", *filter(None, platform.oci)]),
                        f"oci-archive:{IMAGES / name}.oci.tar"], check=True, capture_output=True)
    found = json.loads(subprocess.run([*store, "images", "-a", "--json"], check=True, capture_output=True, text=True).stdout)
    assert len({i["id"] for i in found}) == len(PLATFORMS), found
