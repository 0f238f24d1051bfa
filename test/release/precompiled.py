# SPDX-License-Identifier: Apache-2.0
"""Lets further builders make the images without compiling the programs again. They run the real Dockerfiles, with the toolchain and the
file capability, but in a clone whose Makefile copies the programs that buildah has compiled."""

import subprocess
from pathlib import Path

from test.release.workstation import clone

PROGRAMS = ("controller", "speaker", "kubectl-metallb")
DIRECTORY = "cli/precompiled"  # the Dockerfiles copy cli/ into the build stage
EXPORT = """
. packaging/lib/container.sh
choose_tool
lock_store
ensure_base
choose_libraries
build "$(uname -m)" localhost/metallb-c-precompiled -f "$1" -o "type=local,dest=$2"
"""
# Only the build stage has this BUILD.
MAKEFILE = """ifeq ($(BUILD),/out)
/out/%:
\tmkdir -p /out && cp {directory}/$* {directory}/$*.map /out/
else
{original}
endif
"""


def export_programs(directory: Path) -> Path:
    """Takes the programs and their linker maps from the layer cache of `make images`. Returns the directory that has them."""
    checkout, dockerfile, programs = clone(directory / "clone"), directory / "Dockerfile", directory / "programs"
    files = " ".join(f"/out/{name} /out/{name}.map" for name in PROGRAMS)
    dockerfile.write_text(f"{(checkout / 'Dockerfile.controller').read_text()}FROM scratch\nCOPY --from=build {files} /\n")
    subprocess.run(["env", "CONTAINER_TOOL=buildah", "bash", "-euo", "pipefail", "-c", EXPORT, "export", dockerfile, programs],
                   cwd=checkout, check=True)
    return programs


def clone_with(programs: Path, directory: Path) -> Path:
    checkout = clone(directory)
    programs.copy(checkout / DIRECTORY, preserve_metadata=True)
    makefile = checkout / "Makefile"
    makefile.write_text(MAKEFILE.format(directory=DIRECTORY, original=makefile.read_text()))
    return checkout
