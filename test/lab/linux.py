# SPDX-License-Identifier: Apache-2.0
"""System calls that Python lacks, and helpers for /proc and cgroups."""

import contextlib
import ctypes
import os
import socket
import time
from pathlib import Path

SO_RCVBUFFORCE = 33
SYS_PIDFD_OPEN = 434
SYS_PIDFD_GETFD = 438

_libc = ctypes.CDLL(None, use_errno=True)


def _syscall(number: int, *arguments: int) -> int:
    result = _libc.syscall(number, *arguments)
    if result < 0:
        error = ctypes.get_errno()
        raise OSError(error, f"system call {number}: {os.strerror(error)}")
    return int(result)


def copy_fd(pid: int, fd: int) -> int:
    """Duplicates another process's file descriptor into this process. A Python that was built for old kernels lacks os.pidfd_open."""
    handle = _syscall(SYS_PIDFD_OPEN, pid, 0)
    try:
        return _syscall(SYS_PIDFD_GETFD, handle, fd, 0)
    finally:
        os.close(handle)


def set_receive_buffer(s: socket.socket, size: int) -> None:
    try:
        s.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, size)
    except PermissionError:  # in a user namespace, net.core.rmem_max is the limit
        s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, size)


def children(pid: int) -> list[int]:
    try:
        return [int(field) for field in Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]
    except OSError:
        return []


def pids_of(pid: int) -> list[int]:
    """Returns the process's PID in this PID namespace and in each nested one, down to its own."""
    lines = Path(f"/proc/{pid}/status").read_text().split("\n")
    return [int(field) for line in lines if line.startswith("NSpid:") for field in line.split()[1:]]


def start_time(pid: int) -> int | None:
    """Returns the process's start time in clock ticks since boot, which together with the PID identifies the process uniquely. Returns None
    if the process is gone or a zombie."""
    try:
        stat = Path(f"/proc/{pid}/stat").read_text()
    except OSError:
        return None
    fields = stat[stat.rindex(")") + 2:].split()
    return None if fields[0] in "ZX" else int(fields[19])


def cgroup_roots() -> list[Path]:
    """Returns the mount points of all cgroup v1 and v2 hierarchies."""
    found = []
    for line in Path("/proc/self/mounts").read_text().split("\n"):
        fields = line.split(" ")
        if len(fields) > 2 and fields[2] in ("cgroup", "cgroup2"):
            found.append(Path(fields[1]))
    return found


def remove_cgroups(name: str, timeout_s: float = 5) -> None:
    """Removes the cgroups with this name and their descendants, retrying until they are empty or the timeout expires."""
    deadline = time.monotonic() + timeout_s
    while left := [top / name for top in cgroup_roots() if (top / name).is_dir()]:
        for top in left:
            for directory, _, _ in os.walk(top, topdown=False):
                with contextlib.suppress(OSError):
                    os.rmdir(directory)
        if time.monotonic() > deadline:
            return
        time.sleep(0.01)
