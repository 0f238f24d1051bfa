# SPDX-License-Identifier: Apache-2.0
"""Tests the images that `make images` writes to build/images. They are small, statically linked, runnable and reproducible, and hold only
the program, CA certificates, the SBOM, licences and package data."""

import io
import json
import os
import re
import struct
import subprocess
import tarfile
from pathlib import Path
from typing import Any

import pytest

from test.chart import hardening, sbom
from test.chart.image import Image
from test.chart.sbom import IMAGES, LINKED
from test.lab.lab import tool
from test.lab.sandbox import ROOT

MAX_BYTES = 12 << 20
NET_RAW = 1 << 13


def tar_of(name: str) -> Path:
    tar = IMAGES / f"{name}.tar"
    if not tar.exists():
        pytest.skip("no images: `make images`")  # for machines that cannot build images; with CI=true a skip is a failure
    return tar


@pytest.fixture(params=["controller", "speaker"])
def image(request: pytest.FixtureRequest) -> Image:
    found = Image(tar_of(request.param))
    found.name = request.param  # type: ignore[attr-defined]
    return found


def test_image_has_only_the_program_ca_certificates_sbom_and_licenses(image: Any) -> None:
    assert {f for f in image.files if not f.startswith(("licenses/", "var/lib/dpkg/status.d/"))} == {
        image.name, "etc/ssl/certs/ca-certificates.crt", "etc/os-release", "etc/debian_version", sbom.SBOM_FILE}
    assert sum(f.size for f in image.files.values()) < MAX_BYTES
    assert image.files[image.name].mode & 0o555 == 0o555
    assert image.files["etc/ssl/certs/ca-certificates.crt"].mode & 0o444 == 0o444


def test_image_config(image: Any) -> None:
    config = image.config["config"]
    assert config["Entrypoint"] == [f"/{image.name}"] and not config.get("Cmd")
    assert config["User"] == "65534:65534", "a number, which the kubelet can check"
    labels = config["Labels"]
    assert labels["org.opencontainers.image.title"] == image.name
    version = labels["org.opencontainers.image.version"]
    assert labels["org.opencontainers.image.licenses"] == "Apache-2.0"
    assert image.tags == [t for t in image.tags if t.endswith(f"metallb-c/{image.name}:{version}")]


def test_sbom_matches_the_program(image: Any, tmp_path: Path) -> None:
    sbom.check(image, image.name, tmp_path)
    assert (IMAGES / f"{image.name}.spdx.json").read_bytes() == image.bytes[sbom.SBOM_FILE]


def scan(tmp_path: Path, program: str, *args: str | Path) -> Any:
    """The scanners neither need nor get a network."""
    r = subprocess.run(["unshare", "--map-root-user", "--net", tool(program), *args], capture_output=True, text=True,
                       env={"HOME": str(tmp_path), "SYFT_CHECK_FOR_APP_UPDATE": "false"})
    assert r.returncode == 0, r.stderr
    return json.loads(r.stdout)


def debian_packages(image: Any) -> set[tuple[str, str]]:
    packages = {(p["name"], p["versionInfo"]) for p in json.loads(image.bytes[sbom.SBOM_FILE])["packages"] if "externalRefs" in p}
    assert {name for name, _ in packages} > LINKED[image.name]
    return packages


def test_syft_finds_the_distribution_and_every_library(image: Any, tmp_path: Path) -> None:
    found = scan(tmp_path, "syft", f"docker-archive:{tar_of(image.name)}", "-o", "json")
    assert (found["distro"]["id"], found["distro"]["versionID"].split(".")[0]) == ("debian", "13")
    assert {(a["name"], a["version"]) for a in found["artifacts"] if a["type"] == "deb"} == debian_packages(image)


@pytest.mark.parametrize("source", ["image", "sbom"])
def test_trivy_finds_the_distribution_and_every_library(image: Any, source: str, tmp_path: Path) -> None:
    what = ["--input", tar_of(image.name)] if source == "image" else [IMAGES / f"{image.name}.spdx.json"]
    found = scan(tmp_path, "trivy", source, "--scanners=license", "--format=cyclonedx", *what)["components"]
    assert [(c["name"], c["version"].split(".")[0]) for c in found if c["type"] == "operating-system"] == [("debian", "13")]
    assert {(c["name"], c["version"]) for c in found if "distro=debian-13" in c.get("purl", "")} == debian_packages(image)


def test_every_library_is_checked_for_updates(image: Any) -> None:
    checked = (Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "metallb-c-lab/libraries").read_text().split()
    assert {line.split("=")[0] for line in checked} >= {name for name, _ in debian_packages(image)}


def test_image_is_built_on_debian_13(image: Any) -> None:
    versions = {p["name"]: p["versionInfo"] for p in json.loads(image.bytes[sbom.SBOM_FILE])["packages"]}
    assert versions["glibc"].startswith("2.41-") and versions["openssl"].startswith("3.5."), versions


def test_invalid_sbom_is_rejected(image: Any, tmp_path: Path) -> None:
    document = json.loads(image.bytes[sbom.SBOM_FILE])
    document["packages"][2]["licenseDeclared"] = "no such licence"
    assert sbom.validation_errors(json.dumps(document).encode(), tmp_path)


def test_build_is_reproducible(tmp_path: Path) -> None:
    sbom.rebuild(tmp_path, tar_of("controller"))
    for name in LINKED:
        sbom.check_same(tar_of(name), tmp_path / f"{name}.tar")


def test_only_the_speaker_carries_a_capability(image: Any) -> None:
    raw = image.capability(image.name)
    if image.name == "controller":
        assert not raw
        return
    magic, permitted, _, high, _ = struct.unpack("<5I", raw[:20])
    assert (magic & 1, permitted, high) == (1, NET_RAW, 0), "NET_RAW, permitted and effective, and nothing else"


def test_program_is_hardened(image: Any, tmp_path: Path) -> None:
    hardening.check(image.extract(image.name, tmp_path), image.config["architecture"])


def test_program_runs_in_an_empty_root(image: Any, tmp_path: Path) -> None:
    program = image.extract(image.name, tmp_path)
    headers = subprocess.run(["readelf", "-lW", str(program)], capture_output=True, text=True, check=True).stdout
    assert "INTERP" not in headers, "the binary is not statically linked"
    assert "file type is DYN" in headers
    r = subprocess.run(["chroot", str(tmp_path), f"/{image.name}", "--help"], capture_output=True, text=True, timeout=30)
    assert "--health-probe-port" in r.stdout + r.stderr, r.stderr


def test_the_speaker_gets_its_capability_as_a_plain_user(tmp_path: Path) -> None:
    """Starts the speaker as a container runtime would for the chart: non-root user, no new privileges, and only NET_RAW."""
    tar = IMAGES / "speaker.tar"
    if not tar.exists() or Path("/proc/self/uid_map").read_text().split()[2] == "1":
        pytest.skip("no image, or no other user than root to be here")
    for directory in (tmp_path, *list(tmp_path.parents)[:2]):  # pytest's directories are closed to other users
        directory.chmod(0o755)
    program = Image(tar).extract("speaker", tmp_path, capability=True)
    (tmp_path / "kubeconfig").write_text(json.dumps({
        "clusters": [{"name": "a", "cluster": {"server": "https://127.0.0.1:1"}}], "current-context": "a",
        "contexts": [{"name": "a", "context": {"cluster": "a", "user": "a"}}],
        "users": [{"name": "a", "user": {"token": "t"}}]}))
    only = "-all,+net_raw"
    child = subprocess.Popen(
        ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "--no-new-privs", f"--inh-caps={only}",
         f"--ambient-caps={only}", f"--bounding-set={only}", str(program), "--node-name=n", "--namespace=x", "--port=0",
         "--health-probe-port=0", f"--kubeconfig={tmp_path}/kubeconfig"],
        stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    try:
        assert child.stdout
        first = child.stdout.readline()
        assert "MetalLB speaker starting version" in first, first
        state = dict(line.split(":\t", 1) for line in Path(f"/proc/{child.pid}/status").read_text().splitlines())
        assert state["Uid"].split() == ["65534"] * 4 and state["NoNewPrivs"] == "1"
        assert (int(state["CapEff"], 16), int(state["CapPrm"], 16)) == (NET_RAW, NET_RAW)
    finally:
        child.kill()
        child.wait()


def add(tar: tarfile.TarFile, name: str, data: bytes) -> None:
    info = tarfile.TarInfo(name)
    info.size = len(data)
    tar.addfile(info, io.BytesIO(data))


DOCKER = """#!/bin/sh
echo "$*" >>"$CALLS"
case "$*" in *Dockerfile.libraries*) echo "#5 1.2 library:openssl=$OPENSSL" ;; esac
[ "$1" != save ] || cp "$SAVED" "$3"
"""


def test_build_with_docker(tmp_path: Path) -> None:
    """The build uses Docker if its daemon responds. A fake `docker` records the commands."""
    image, layer = tmp_path / "saved.tar", io.BytesIO()
    with tarfile.open(fileobj=layer, mode="w") as tar:
        add(tar, sbom.SBOM_FILE, b"what is linked")
    with tarfile.open(image, "w") as tar:
        add(tar, "a/layer.tar", layer.getvalue())
        add(tar, "manifest.json", b'[{"Layers":["a/layer.tar"]}]')
    (tmp_path / "docker").write_text(DOCKER)
    (tmp_path / "docker").chmod(0o755)

    def build(openssl: str, reproducible: str = "") -> tuple[str, list[str], set[str]]:
        """Returns the output, the calls, and the values of the argument that selects the cached layers."""
        (tmp_path / "log").write_text("")
        output = subprocess.run([ROOT / "packaging/images", tmp_path / "out"], check=True, stdout=subprocess.PIPE, text=True, env={
            **os.environ, "PATH": f"{tmp_path}:{os.environ['PATH']}", "XDG_CACHE_HOME": str(tmp_path), "VERSION": "1.2.3",
            "SOURCE_DATE_EPOCH": "7", "FRESH": "", "CONTAINER_TOOL": "", "PREFIX": "here/lb", "CALLS": f"{tmp_path}/log",
            "SAVED": str(image), "OPENSSL": openssl, "REPRODUCIBLE": reproducible}).stdout
        log = (tmp_path / "log").read_text()
        return output, re.sub(r"--platform linux/\S+ |(?<=LIBRARIES=)\d+", "", log).split("\n"), set(re.findall(r"LIBRARIES=(\d+)", log))

    output, calls, first = build("3.5.1-1")
    assert "Libraries: openssl 3.5.1-1" in output and len(first) == 1
    assert build("3.5.1-1")[2] == build("3.5.1-2", reproducible="1")[2] == first != build("3.5.1-2")[2]
    base, probe = "docker.io/library/debian:trixie-slim", "localhost/metallb-c-libraries"
    assert calls == ["version", "build --help", f"inspect --type image {base}",
                     f"build --network host --progress plain --no-cache -t {probe} -f packaging/Dockerfile.libraries .", f"rmi {probe}",
                     *(line for name in ("controller", "speaker") for line in (
                         "build --network host --build-arg VERSION=1.2.3 --build-arg SOURCE_DATE_EPOCH=7 --build-arg FRESH= "
                         f"--build-arg LIBRARIES= -t here/lb/{name}:v1.2.3 -f Dockerfile.{name} .",
                         f"save -o {tmp_path}/out/{name}.tar here/lb/{name}:v1.2.3")), ""]
    assert (tmp_path / "out/speaker.spdx.json").read_bytes() == b"what is linked"
