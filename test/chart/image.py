# SPDX-License-Identifier: Apache-2.0
"""Reads a container image in the format of `docker save`."""

import json
import os
import tarfile
from pathlib import Path
from typing import Any

CAPABILITY = "security.capability"


class Image:
    def __init__(self, path: Path) -> None:
        with tarfile.open(path) as tar:
            (entry,) = json.load(tar.extractfile("manifest.json"))  # type: ignore[arg-type]
            self.tags: list[str] = entry["RepoTags"]
            self.config: dict[str, Any] = json.load(tar.extractfile(entry["Config"]))  # type: ignore[arg-type]
            self.files: dict[str, tarfile.TarInfo] = {}
            self.bytes: dict[str, bytes] = {}
            for layer in entry["Layers"]:
                with tarfile.open(fileobj=tar.extractfile(layer)) as content:
                    for member in content:
                        if not member.isdir():
                            self.files[member.name] = member
                            self.bytes[member.name] = content.extractfile(member).read()  # type: ignore[union-attr]

    def capability(self, name: str) -> bytes:
        """Returns the file capability in the kernel's format, or b"" if the file has none."""
        return self.files[name].pax_headers.get(f"SCHILY.xattr.{CAPABILITY}", "").encode("utf-8", "surrogateescape")

    def extract(self, name: str, directory: Path, *, capability: bool = False) -> Path:
        file = directory / name
        file.write_bytes(self.bytes[name])
        file.chmod(0o755)
        if capability and self.capability(name):
            os.setxattr(file, CAPABILITY, self.capability(name))
        return file
