# SPDX-License-Identifier: Apache-2.0
"""Gets the privileges that the lab needs to create namespaces. The script test/privileged explains the ways."""

import os
import sys
from pathlib import Path

PRIVILEGED = str(Path(__file__).resolve().parents[1] / "privileged")
RESTARTED = "LAB_RESTARTED"


def is_only_user() -> bool:
    """Returns True in the user namespace of an ordinary user, which has no user ID but root's."""
    return Path("/proc/self/uid_map").read_text().split()[2] == "1"


def require(what: str) -> None:
    if os.geteuid() != 0 or is_only_user():
        raise RuntimeError(f"{what} needs root itself. Run this command with sudo.")


def ensure(module: str) -> None:
    """Restarts `python3 -m module` through test/privileged, once."""
    if os.environ.pop(RESTARTED, ""):
        return
    sys.stdout.flush()
    os.execve(PRIVILEGED, [PRIVILEGED, sys.executable, "-m", module, *sys.argv[1:]], os.environ | {RESTARTED: "1"})
