# SPDX-License-Identifier: Apache-2.0
"""Gives a pytest process its own copy of buildah's layer cache. A build locks its image store, so with one store each `make deploy` would
wait for the builds of all other parts.

The tests compile in the machine's store, where the next part finds the result, and then update their copy."""

import contextlib
import fcntl
import itertools
import os
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
LAB = "metallb-c-lab"
NOT_SHARED = ("containers", "copies", "images.lock", "libraries")
# The files of a layer never change, so hard links suffice. A hard link cannot cross a mount, and the bind mount hides those of buildah.
# The indexes and their locks do change. podman's database is left out, because it holds the path of the store.
COPY_STORE = """
mount -n --bind "$1" "$1"
cd "$1/containers"
for driver in overlay vfs; do
        [ -d $driver-images ] || continue
        cp -al $driver "$2"
        cp -a $driver-images $driver-layers "$2"
done
"""


class LayerCache:
    """`directory` takes the place of XDG_CACHE_HOME. It has links to the tools of the original."""

    def __init__(self, original: Path, directory: Path) -> None:
        self.original, self.directory = original, directory

    def update(self) -> None:
        source, copy = self.original / LAB, self.directory / LAB
        self.remove()
        (copy / "containers").mkdir(parents=True)
        for path in source.iterdir():
            if path.name not in NOT_SHARED:
                (copy / path.name).symlink_to(path)
        with (source / "images.lock").open("a") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            shutil.copy(source / "libraries", copy)
            subprocess.run(["unshare", "--mount", "sh", "-ec", COPY_STORE, "sh", source, copy / "containers"], check=True)

    def remove(self) -> None:
        with contextlib.suppress(FileNotFoundError):
            shutil.rmtree(self.directory / LAB)


@contextlib.contextmanager
def layer_cache(original: Path = CACHE) -> Iterator[LayerCache]:
    """Takes the first directory that no other process has locked. The copy of a killed run is thus replaced by the next."""
    for number in itertools.count():
        directory = original / LAB / "copies" / str(number)
        directory.mkdir(parents=True, exist_ok=True)
        with (directory / "lock").open("w") as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                continue
            cache = LayerCache(original, directory)
            try:
                yield cache
            finally:
                cache.remove()
            return
