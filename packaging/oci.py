# SPDX-License-Identifier: Apache-2.0
"""Combines single-platform images of one program into a multi-architecture image: `python3 packaging/oci.py OUT NAME TAR...`.

Each TAR is in the format of `docker save`. OUT is a tar of an OCI image layout, which containerd, podman, skopeo and buildah read.
The output is reproducible.
"""

import gzip
import hashlib
import io
import json
import sys
import tarfile
from pathlib import Path
from typing import Any

INDEX = "application/vnd.oci.image.index.v1+json"
MANIFEST = "application/vnd.oci.image.manifest.v1+json"
CONFIG = "application/vnd.oci.image.config.v1+json"
LAYER = "application/vnd.oci.image.layer.v1.tar+gzip"
SOURCE = "org.opencontainers.image.source"


def zipped(layer: bytes) -> bytes:
    return layer if layer.startswith(b"\x1f\x8b") else gzip.compress(layer, mtime=0)


class Layout:
    def __init__(self) -> None:
        self.files: dict[str, bytes] = {"oci-layout": b'{"imageLayoutVersion":"1.0.0"}'}
        self.annotations: dict[str, str] = {}  # of the index, where registries look for those of a multi-architecture image

    def blob(self, kind: str, data: bytes, **more: Any) -> dict[str, Any]:
        digest = hashlib.sha256(data).hexdigest()
        self.files[f"blobs/sha256/{digest}"] = data
        return {"mediaType": kind, "digest": f"sha256:{digest}", "size": len(data), **more}

    def document(self, kind: str, content: dict[str, Any], **more: Any) -> dict[str, Any]:
        data = json.dumps({"schemaVersion": 2, "mediaType": kind, **content}, sort_keys=True).encode()
        return self.blob(kind, data, **more)

    def image(self, path: Path) -> dict[str, Any]:
        with tarfile.open(path) as tar:
            def read(name: str) -> bytes:
                return tar.extractfile(name).read()  # type: ignore[union-attr]

            (entry,) = json.loads(read("manifest.json"))
            config = read(entry["Config"])
            layers = [self.blob(LAYER, zipped(read(name))) for name in entry["Layers"]]
        parsed = json.loads(config)
        labels = parsed.get("config", {}).get("Labels") or {}
        if SOURCE in labels:
            self.annotations[SOURCE] = labels[SOURCE]
        platform = {k: parsed[k] for k in ("architecture", "os", "variant") if parsed.get(k)}
        return self.document(MANIFEST, {"config": self.blob(CONFIG, config), "layers": layers}, platform=platform)

    def write(self, path: Path) -> None:
        with tarfile.open(path, "w", format=tarfile.USTAR_FORMAT) as tar:
            for name in sorted(self.files):
                member = tarfile.TarInfo(name)
                member.size, member.mode = len(self.files[name]), 0o644
                tar.addfile(member, io.BytesIO(self.files[name]))


def main(out: str, name: str, tars: list[str]) -> None:
    layout = Layout()
    content: dict[str, Any] = {"manifests": [layout.image(Path(t)) for t in tars]}
    if layout.annotations:
        content["annotations"] = layout.annotations
    index = layout.document(INDEX, content)
    index["annotations"] = {"io.containerd.image.name": name, "org.opencontainers.image.ref.name": name.rpartition(":")[2]}
    layout.files["index.json"] = json.dumps({"schemaVersion": 2, "mediaType": INDEX, "manifests": [index]}, sort_keys=True).encode()
    layout.write(Path(out))
    print(f"{out}: {name}, {len(tars)} platforms, {Path(out).stat().st_size} bytes, {index['digest']}")


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2], sys.argv[3:])
