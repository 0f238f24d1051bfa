# SPDX-License-Identifier: Apache-2.0
"""The images that `make boards` left under build/images: each board's own program, small, with its licences, a list of what is in
it that a validator takes, and the same bytes twice."""
from __future__ import annotations

import hashlib
import json
import subprocess
import tarfile
from pathlib import Path
from typing import Any

import pytest

from test.chart import sbom
from test.chart.image import Image
from test.chart.sbom import IMAGES, LINKED
from test.platforms.platforms import BOARDS, Board

each = pytest.mark.parametrize("name,board", [(n, b) for n in LINKED for b in BOARDS], ids=lambda v: getattr(v, "name", v))


def image_of(name: str, board: Board) -> Image:
    return Image(IMAGES / f"{name}-{board.name}.tar")


@each
def test_it_is_of_its_board_and_small(name: str, board: Board, tmp_path: Path) -> None:
    image = image_of(name, board)
    assert (image.config["architecture"], image.config.get("variant", "")) in (board.oci, (board.oci[0], ""))
    assert sum(f.size for f in image.files.values()) < 12 << 20
    elf = image.bytes[name]
    assert (elf[4], int.from_bytes(elf[18:20], "little")) == board.elf
    assert bool(image.capability(name)) == (name == "speaker")
    program = image.extract(name, tmp_path)
    assert "INTERP" not in subprocess.run(["readelf", "-lW", str(program)], capture_output=True, text=True, check=True).stdout
    r = subprocess.run(board.run(str(program), "--help"), capture_output=True, text=True, timeout=60)
    assert "--health-probe-port" in r.stdout + r.stderr, r


@each
def test_the_list_of_what_is_linked(name: str, board: Board, tmp_path: Path) -> None:
    image = image_of(name, board)
    sbom.check(image, name, tmp_path)
    assert (IMAGES / f"{name}-{board.name}.spdx.json").read_bytes() == image.bytes[sbom.BILL]


@pytest.mark.parametrize("name", list(LINKED))
def test_one_name_for_all_boards(name: str, tmp_path: Path) -> None:
    with tarfile.open(IMAGES / f"{name}.oci.tar") as tar:
        files = {m.name: tar.extractfile(m).read() for m in tar}  # type: ignore[union-attr]

    def blob(d: dict[str, Any]) -> bytes:
        data = files["blobs/sha256/" + d["digest"].removeprefix("sha256:")]
        assert (hashlib.sha256(data).hexdigest(), len(data)) == (d["digest"].removeprefix("sha256:"), d["size"])
        return data

    (top,) = json.loads(files["index.json"])["manifests"]
    assert top["annotations"]["io.containerd.image.name"].startswith(f"docker.io/metallb-c/{name}:v")
    manifests = json.loads(blob(top))["manifests"]
    assert [(m["platform"]["os"], m["platform"]["architecture"]) for m in manifests] == [("linux", b.oci[0]) for b in BOARDS]
    for m in manifests:
        manifest = json.loads(blob(m))
        blob(manifest["config"])
        assert sum(len(blob(layer)) for layer in manifest["layers"]) < 12 << 20
    store = ["buildah", "--root", str(tmp_path / "root"), "--runroot", str(tmp_path / "run"), "--storage-driver", "vfs"]
    for board in BOARDS:
        subprocess.run([*store, "pull", "-q", "--platform", "/".join(["linux", *filter(None, board.oci)]),
                        f"oci-archive:{IMAGES / name}.oci.tar"], check=True, capture_output=True)
    found = json.loads(subprocess.run([*store, "images", "-a", "--json"], check=True, capture_output=True, text=True).stdout)
    assert len({i["id"] for i in found}) == len(BOARDS), found


def test_compiled_twice_it_is_the_same(tmp_path: Path) -> None:
    sbom.build_anew(tmp_path, IMAGES / "controller-armv7.tar", "--boards", BOARDS="armv7")
    for name in LINKED:
        sbom.check_same(IMAGES / f"{name}-armv7.tar", tmp_path / f"{name}-armv7.tar")
