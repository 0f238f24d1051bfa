/* SPDX-License-Identifier: Apache-2.0 */
/* Implements worker.h. */
#include "common/runtime/worker.h"

#include <pthread.h>
#include <signal.h>
#include <sys/syscall.h>
#include <unistd.h>

constexpr int TIMESLICE_NS = 100000; /* The shortest time slice that Linux accepts. */

/* The first version of struct sched_attr from sched_setattr(2), which glibc does not declare. */
struct sched_attr_v0 {
        uint32_t size, policy;
        uint64_t flags;
        int32_t nice;
        uint32_t priority;
        uint64_t runtime, deadline, period;
};

/* Reduces latency on a busy node, where the thread must wait for a CPU. Since Linux 6.12, a thread that
 * requests short time slices is scheduled sooner (sched(7)); older kernels ignore the request. The thread's
 * CPU share stays the same, and no capability is needed. */
static void request_short_timeslice(void)
{
        struct sched_attr_v0 attr = { .size = sizeof(attr) };

        if (syscall(SYS_sched_getattr, 0, &attr, sizeof(attr), 0) != 0)
                return;
        attr.runtime = TIMESLICE_NS;
        /* A seccomp profile may deny the call, which leaves the default time slice. */
        (void)syscall(SYS_sched_setattr, 0, &attr, 0);
}

void worker_enter(const char *name)
{
        (void)pthread_setname_np(pthread_self(), name); /* The name is only for display to operators. */
        request_short_timeslice();
}

int worker_start(uv_thread_t *ret, uv_thread_cb run, void *arg)
{
        sigset_t all, before;
        int r;

        (void)sigfillset(&all);
        (void)pthread_sigmask(SIG_SETMASK, &all, &before); /* Fails only if the first argument is invalid. */
        r = uv_thread_create(ret, run, arg);
        (void)pthread_sigmask(SIG_SETMASK, &before, nullptr);
        return r;
}
