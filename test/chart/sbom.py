# SPDX-License-Identifier: Apache-2.0
"""Checks an image's SPDX SBOM (valid, and consistent with the binary), its licence files, and that its build is reproducible."""

import hashlib
import json
import os
import re
import shutil
import subprocess
import sys
from datetime import datetime
from pathlib import Path
from typing import Any

from test.chart.image import Image
from test.platforms.platforms import ROOT

SBOM_FILE = "sbom.spdx.json"
IMAGES = Path(os.environ.get("IMAGES") or ROOT / "build/images")
COMMON_LIBRARIES = {"curl", "openssl", "glibc", "libuv1", "libyaml", "cjson", "nghttp2", "uthash", "zlib", "libzstd"}
LINKED = {"controller": COMMON_LIBRARIES, "speaker": COMMON_LIBRARIES | {"libpcap", "msgpack-c", "pcre2"}}


def validation_errors(sbom: bytes, directory: Path) -> str:
    """Returns the SPDX validator's errors, or "" if the SBOM is valid."""
    path = directory / SBOM_FILE
    path.write_bytes(sbom)
    r = subprocess.run([str(Path(sys.executable).with_name("pyspdxtools")), "-i", str(path)], capture_output=True, text=True)
    return r.stdout + r.stderr if r.returncode else ""


def check(image: Image, name: str, directory: Path) -> None:
    raw = image.bytes[SBOM_FILE]
    assert not validation_errors(raw, directory), validation_errors(raw, directory)
    sbom: dict[str, Any] = json.loads(raw)
    program = image.bytes[name]
    packages = {p["name"]: p for p in sbom["packages"]}
    linked = {r["relatedSpdxElement"].removeprefix("SPDXRef-") for r in sbom["relationships"]
              if r["relationshipType"] == "STATIC_LINK"}
    assert {p for p in linked if not p.startswith("gcc-")} == LINKED[name]
    assert packages[name]["checksums"][0]["checksumValue"] == hashlib.sha256(program).hexdigest()
    assert packages[name]["licenseDeclared"] == "Apache-2.0"
    for package, pattern in (("openssl", rb"OpenSSL (\d+\.\d+\.\d+) "), ("glibc", rb"GNU C Library \(Debian GLIBC ([^)-]+)-")):
        (found,) = set(re.findall(pattern, program))
        assert packages[package]["versionInfo"].startswith(found.decode() + "-"), "the linked version differs from the SBOM"
    for package in linked | {"ca-certificates"}:
        assert packages[package]["externalRefs"][0]["referenceLocator"].startswith(f"pkg:deb/debian/{package}@")
        assert image.bytes[f"licenses/{package}/copyright"], package
    assert b"Apache License" in image.bytes["licenses/LICENSE"]
    assert {"licenses/common/Apache-2.0", "licenses/common/LGPL-2.1"} <= set(image.files)


def rebuild(directory: Path, reference: Path, *args: str, **env: str) -> None:
    """Rebuilds the images without the cache, using the timestamp and version of the reference image."""
    config = Image(reference).config
    labels = config["config"]["Labels"]
    epoch = int(datetime.fromisoformat(config["created"][:19] + "+00:00").timestamp())
    subprocess.run([ROOT / "packaging/images", *args, str(directory)], check=True, capture_output=True, env={
        **os.environ, "FRESH": os.urandom(8).hex(), "SOURCE_DATE_EPOCH": str(epoch), "REPRODUCIBLE": "1",
        "VERSION": labels["org.opencontainers.image.version"].removeprefix("v"), **env})


def check_same(old: Path, new: Path) -> None:
    a, b = ({n: (f.mode, f.uid, f.gid, i.capability(n), hashlib.sha256(i.bytes[n]).hexdigest()) for n, f in i.files.items()}
            for i in map(Image, (old, new)))
    assert a == b
    docker = shutil.which("docker") and subprocess.run(["docker", "version"], capture_output=True).returncode == 0
    assert docker or old.read_bytes() == new.read_bytes(), "the files are equal, but the archives differ"
