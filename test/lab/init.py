# SPDX-License-Identifier: Apache-2.0
"""PID 1 of a lab. Every process of the lab runs in this process's PID and mount namespaces.

When PID 1 exits, the kernel kills all lab processes and frees all network namespaces, whatever state the test was in. PID 1 exits with its
owner: the owner holds the other end of stdin, so a crash or kill -9 of pytest shows up as end of file. The line "keep" on stdin makes PID 1
stay until it is terminated (`demo --keep`).

Run as `python3 -m test.lab.init RUN_DIR HOSTNAME`. Prints its PID in the owner's namespace, then "ready"."""

import contextlib
import os
import shutil
import signal
import socket
import subprocess
import sys
from pathlib import Path

from test.lab import linux


def mount(*args: str) -> None:
    subprocess.run(["mount", *args], check=True)


def overlay_etc() -> None:
    """Replaces /etc with symlinks to the real one, plus the directories where Pods mount their ConfigMaps and Secrets."""
    real = Path("/run/etc")
    real.mkdir()
    mount("--rbind", "/etc", str(real))
    mount("-t", "tmpfs", "-o", "mode=755", "tmpfs", "/etc")
    for entry in real.iterdir():
        os.symlink(entry, Path("/etc", entry.name))
    for directory in ("metallb", "ml_secret_key"):
        if not Path("/etc", directory).exists():
            Path("/etc", directory).mkdir()


def become_init(run_dir: Path, hostname: str) -> None:
    """Sets up private mounts: the lab's own /proc, an empty /run (network namespace names, locks, service account files), and a tmpfs for
    etcd's data."""
    os.setsid()
    mount("--make-rprivate", "/")
    mount("-t", "proc", "proc", "/proc")
    mount("-t", "tmpfs", "-o", "mode=755", "tmpfs", "/run")
    for directory in ("netns", "lock", "secrets/kubernetes.io/serviceaccount"):
        Path("/run", directory).mkdir(parents=True)
    overlay_etc()
    (run_dir / "etcd").mkdir()
    mount("-t", "tmpfs", "-o", "mode=700", "tmpfs", str(run_dir / "etcd"))
    socket.sethostname(hostname)
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)


def reap(*_: object) -> None:
    """Reaps orphaned lab processes, which become children of PID 1."""
    try:
        while os.waitpid(-1, os.WNOHANG)[0] > 0:
            pass
    except ChildProcessError:
        pass


def terminate(*_: object) -> None:
    raise SystemExit


def wait_for_owner() -> None:
    signal.signal(signal.SIGTERM, terminate)
    signal.signal(signal.SIGCHLD, reap)
    if sys.stdin.readline().strip() == "keep":
        while True:
            signal.pause()


def clean_up(run_dir: Path) -> None:
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    with contextlib.suppress(ProcessLookupError):
        os.kill(-1, signal.SIGKILL)
    linux.remove_cgroups(run_dir.name)
    subprocess.run(["umount", "--lazy", str(run_dir / "etcd")], check=False)
    shutil.rmtree(run_dir, ignore_errors=True)
    shutil.rmtree(run_dir, ignore_errors=True)  # twice, because a dying process may just have written a file


def main() -> None:
    run_dir, hostname = Path(sys.argv[1]), sys.argv[2]
    os.setresuid(0, 0, os.getuid())  # mount(8) wants root, and the saved ID lets the user end a kept lab
    os.unshare(os.CLONE_NEWPID | os.CLONE_NEWNS | os.CLONE_NEWNET | os.CLONE_NEWUTS | os.CLONE_NEWIPC)
    pid = os.fork()
    if pid:
        os.write(1, b"%d\n" % pid)
        return
    try:
        become_init(run_dir, hostname)
        os.write(1, b"ready\n")
        os.close(1)
        wait_for_owner()
    finally:
        clean_up(run_dir)


if __name__ == "__main__":
    main()
