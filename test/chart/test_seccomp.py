# SPDX-License-Identifier: Apache-2.0
"""Checks that the chart's seccomp profiles allow no system call that a container runtime's default profile would deny the same Pod.
test/e2e/access/test_rbac_audit.py runs the programs under these profiles."""

import json
from typing import Any

import pytest

from test.chart.chart import CHART

# System calls that containerd 1.6.20, containerd 1.7.29 and moby's profiles 0.1.0 all allow, with any arguments, to a container without
# capabilities.
NAMES = """
_llseek _newselect accept accept4 access adjtimex alarm bind brk capget capset chdir chmod chown chown32 clock_adjtime
clock_adjtime64 clock_getres clock_getres_time64 clock_gettime clock_gettime64 clock_nanosleep clock_nanosleep_time64 close
close_range connect copy_file_range creat dup dup2 dup3 epoll_create epoll_create1 epoll_ctl epoll_ctl_old epoll_pwait
epoll_pwait2 epoll_wait epoll_wait_old eventfd eventfd2 execve execveat exit exit_group faccessat faccessat2 fadvise64
fadvise64_64 fallocate fanotify_mark fchdir fchmod fchmodat fchown fchown32 fchownat fcntl fcntl64 fdatasync fgetxattr flistxattr
flock fork fremovexattr fsetxattr fstat fstat64 fstatat64 fstatfs fstatfs64 fsync ftruncate ftruncate64 futex futex_time64
futex_waitv futimesat get_robust_list get_thread_area getcpu getcwd getdents getdents64 getegid getegid32 geteuid geteuid32 getgid
getgid32 getgroups getgroups32 getitimer getpeername getpgid getpgrp getpid getppid getpriority getrandom getresgid getresgid32
getresuid getresuid32 getrlimit getrusage getsid getsockname getsockopt gettid gettimeofday getuid getuid32 getxattr
inotify_add_watch inotify_init inotify_init1 inotify_rm_watch io_cancel io_destroy io_getevents io_pgetevents io_pgetevents_time64
io_setup io_submit ioctl ioprio_get ioprio_set ipc kill landlock_add_rule landlock_create_ruleset landlock_restrict_self lchown
lchown32 lgetxattr link linkat listen listxattr llistxattr lremovexattr lseek lsetxattr lstat lstat64 madvise membarrier
memfd_create memfd_secret mincore mkdir mkdirat mknod mknodat mlock mlock2 mlockall mmap mmap2 mprotect mq_getsetattr mq_notify
mq_open mq_timedreceive mq_timedreceive_time64 mq_timedsend mq_timedsend_time64 mq_unlink mremap msgctl msgget msgrcv msgsnd msync
munlock munlockall munmap nanosleep newfstatat open openat openat2 pause pidfd_open pidfd_send_signal pipe pipe2 pkey_alloc
pkey_free pkey_mprotect poll ppoll ppoll_time64 prctl pread64 preadv preadv2 prlimit64 process_mrelease pselect6 pselect6_time64
pwrite64 pwritev pwritev2 read readahead readlink readlinkat readv recv recvfrom recvmmsg recvmmsg_time64 recvmsg remap_file_pages
removexattr rename renameat renameat2 restart_syscall rmdir rseq rt_sigaction rt_sigpending rt_sigprocmask rt_sigqueueinfo
rt_sigreturn rt_sigsuspend rt_sigtimedwait rt_sigtimedwait_time64 rt_tgsigqueueinfo sched_get_priority_max sched_get_priority_min
sched_getaffinity sched_getattr sched_getparam sched_getscheduler sched_rr_get_interval sched_rr_get_interval_time64
sched_setaffinity sched_setattr sched_setparam sched_setscheduler sched_yield seccomp select semctl semget semop semtimedop
semtimedop_time64 send sendfile sendfile64 sendmmsg sendmsg sendto set_robust_list set_thread_area set_tid_address setfsgid
setfsgid32 setfsuid setfsuid32 setgid setgid32 setgroups setgroups32 setitimer setpgid setpriority setregid setregid32 setresgid
setresgid32 setresuid setresuid32 setreuid setreuid32 setrlimit setsid setsockopt setuid setuid32 setxattr shmat shmctl shmdt
shmget shutdown sigaltstack signalfd signalfd4 sigprocmask sigreturn socketcall socketpair splice stat stat64 statfs statfs64
statx symlink symlinkat sync sync_file_range syncfs sysinfo tee tgkill time timer_create timer_delete timer_getoverrun
timer_gettime timer_gettime64 timer_settime timer_settime64 timerfd_create timerfd_gettime timerfd_gettime64 timerfd_settime
timerfd_settime64 times tkill truncate truncate64 ugetrlimit umask uname unlink unlinkat utime utimensat utimensat_time64 utimes
vfork vmsplice wait4 waitid waitpid write writev
"""
DEFAULT = {*NAMES.split(), "arch_prctl", "set_tls"}  # arch_prctl is x86 only, set_tls is ARM only
NAMESPACES = 0x7E020000  # the CLONE_NEW* flags
ENOSYS = 38
UNIX, VSOCK, ALG = 1, 40, 38  # address families of Linux; not every build of Python has their names


def profile_of(component: str) -> dict[str, Any]:
    return json.loads((CHART / f"files/seccomp/{component}.json").read_text())


def allowed_by_default(call: str, args: list[dict[str, Any]] | None = None) -> bool:
    """Returns True if the default profile allows everything that this rule allows."""
    if call in DEFAULT:
        return True
    if not args or args[0]["index"] != 0:
        return False
    op, value = args[0]["op"], args[0]["value"]
    if call == "clone":
        return op == "SCMP_CMP_MASKED_EQ" and value & NAMESPACES == NAMESPACES and not args[0]["valueTwo"] & NAMESPACES
    return call == "socket" and op == "SCMP_CMP_EQ" and value not in (VSOCK, ALG)  # newer runtimes also deny AF_ALG


@pytest.mark.parametrize("component", ["controller", "speaker"])
def test_profile_is_a_subset_of_the_runtime_default(component: str) -> None:
    profile = profile_of(component)
    assert profile["defaultAction"] == "SCMP_ACT_ERRNO"
    assert {r["action"] for r in profile["syscalls"]} == {"SCMP_ACT_ALLOW", "SCMP_ACT_ERRNO"}
    wider = [(call, r.get("args")) for r in profile["syscalls"] if r["action"] == "SCMP_ACT_ALLOW" for call in r["names"]
             if not allowed_by_default(call, r.get("args"))]
    assert not wider, wider
    refused = {call: r["errnoRet"] for r in profile["syscalls"] if r["action"] == "SCMP_ACT_ERRNO" for call in r["names"]}
    assert refused == {"clone3": ENOSYS}, "libc falls back to clone() only on ENOSYS"


@pytest.mark.parametrize("call,op,value,allowed", [
    ("read", None, 0, True), ("unshare", None, 0, False), ("clone3", None, 0, False), ("clone", None, 0, False),
    ("clone", "SCMP_CMP_MASKED_EQ", NAMESPACES, True), ("clone", "SCMP_CMP_MASKED_EQ", NAMESPACES >> 1, False),
    ("socket", None, 0, False), ("socket", "SCMP_CMP_EQ", UNIX, True), ("socket", "SCMP_CMP_EQ", VSOCK, False),
    ("socket", "SCMP_CMP_NE", UNIX, False)])
def test_wider_rule_is_detected(call: str, op: str | None, value: int, allowed: bool) -> None:
    assert allowed_by_default(call, [{"index": 0, "op": op, "value": value, "valueTwo": 0}] if op else None) == allowed
