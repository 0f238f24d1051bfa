# SPDX-License-Identifier: Apache-2.0
"""Gets the privileges that the lab needs to create namespaces: real root, or root in a user namespace."""
from __future__ import annotations

import os
import shutil
import subprocess
import sys


def prefix() -> list[str]:
    """Returns the argv prefix that lets a command run a lab. Empty if this process is already root."""
    if os.geteuid() == 0:
        return []
    # Also unshare the network namespace, because a process can only return to a namespace that its own user namespace owns.
    unshare = ["unshare", "--user", "--map-root-user", "--net"]
    if subprocess.run([*unshare, "true"], stderr=subprocess.DEVNULL, check=False).returncode == 0:
        return unshare
    if shutil.which("sudo"):
        cache = os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache")
        return ["sudo", "env", f"XDG_CACHE_HOME={cache}"]
    return []  # Sandbox reports the missing privileges


def ensure(module: str) -> None:
    """Re-executes `python3 -m module` as root, unless this process is already root."""
    argv = prefix()
    if argv:
        sys.stdout.flush()
        os.execvp(argv[0], [*argv, sys.executable, "-m", module, *sys.argv[1:]])
