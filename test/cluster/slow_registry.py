# SPDX-License-Identifier: Apache-2.0
"""A registry on the control plane's host that serves one image, and makes each pull take a given time."""

import contextlib
import hashlib
import json
import tarfile
import threading
import time
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from test.cluster.cluster import Cluster

MANIFEST = "application/vnd.oci.image.manifest.v1+json"
TAG = "slow"


def digest(data: bytes) -> str:
    return f"sha256:{hashlib.sha256(data).hexdigest()}"


def read_image(archive: Path) -> tuple[bytes, list[bytes]]:
    """Converts the output of `docker save`. Returns the OCI manifest and the blobs that it names."""
    def descriptor(kind: str, data: bytes) -> dict[str, str | int]:
        return {"mediaType": f"application/vnd.oci.image.{kind}", "digest": digest(data), "size": len(data)}

    with tarfile.open(archive) as tar:
        def read(name: str) -> bytes:
            file = tar.extractfile(name)
            assert file, f"{archive} has no file {name}"
            return file.read()
        (image,) = json.loads(read("manifest.json"))
        config, layers = read(image["Config"]), [read(name) for name in image["Layers"]]
    manifest = {"schemaVersion": 2, "mediaType": MANIFEST, "config": descriptor("config.v1+json", config),
                "layers": [descriptor("layer.v1.tar" + "+gzip" * layer.startswith(b"\x1f\x8b"), layer) for layer in layers]}
    return json.dumps(manifest).encode(), [config, *layers]


@contextlib.contextmanager
def slow_registry(cluster: Cluster, archive: Path, seconds: float) -> Iterator[str]:
    """Yields the name of the image. The delay is in resolving its tag, which a node does once for each pull."""
    manifest, blobs = read_image(archive)
    contents = {TAG: manifest, **{digest(data): data for data in (manifest, *blobs)}}

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            name = self.path.partition("?")[0].rpartition("/")[2]
            if name not in contents:
                self.send_error(404)
                return
            time.sleep(seconds if name == TAG else 0)
            self.send_response(200)
            self.send_header("Content-Type", MANIFEST if contents[name] is manifest else "application/octet-stream")
            self.send_header("Content-Length", str(len(contents[name])))
            self.send_header("Docker-Content-Digest", digest(contents[name]))
            self.end_headers()
            self.wfile.write(contents[name] if self.command == "GET" else b"")
        do_HEAD = do_GET

    with cluster.sandbox.in_netns(cluster.cp.name):
        server = ThreadingHTTPServer((cluster.cp.ip, 0), Handler, bind_and_activate=False)
    server.socket.bind(server.server_address)  # server_bind() would look the address up in the DNS
    server.server_activate()
    host = f"{cluster.cp.ip}:{server.socket.getsockname()[1]}"
    for machine in cluster.machines.values():
        machine.trust_registry(f"http://{host}", cluster.ca)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    with server:
        try:
            yield f"{host}/metallb-c/{archive.stem}:{TAG}"
        finally:
            server.shutdown()
