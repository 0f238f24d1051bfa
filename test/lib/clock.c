/* SPDX-License-Identifier: Apache-2.0 */
/* Implements virtual time by overriding the libc functions that libuv, libcurl and OpenSSL use to read the
 * time and to wait. A program's own symbols take precedence over those of a library. The overrides make
 * system calls directly, because a statically linked program cannot reach the original functions. */
#include "test/lib/clock.h"

#include <dirent.h>
#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

/* A 32-bit platform with 64-bit time_t. Newer glibc defines __USE_TIME_BITS64 on 64-bit platforms too. */
#if defined(__USE_TIME_BITS64) && __SIZEOF_LONG__ == 4
#define TIME64_ON_32_BITS
#define CALL_CLOCK SYS_clock_gettime64
#define CALL_PPOLL SYS_ppoll_time64
#else
#define CALL_CLOCK SYS_clock_gettime
#define CALL_PPOLL SYS_ppoll
#endif

enum {
        QUIET_MS = 2, /* Time jumps only after this many real ms without I/O. */
        NS_PER_S = 1000000000,
        N_CLOCKS = CLOCK_TAI + 1,
};

static bool is_virtual; /* This variable and the next two are set once, before any thread starts. */
static int64_t start_ns; /* CLOCK_MONOTONIC when virtual time was enabled. */
static int64_t base_ns[N_CLOCKS]; /* Value of each clock when virtual time was enabled. */
static _Atomic int64_t skipped_ns; /* Sum of all jumps so far. */
static _Atomic int64_t suspended_ns, stepped_ns;
static _Atomic unsigned cpu_step_ms, cpu_ms;

static int64_t real_ns(clockid_t id)
{
        struct timespec t = {};

        (void)syscall(CALL_CLOCK, id, &t);
        return (int64_t)t.tv_sec * NS_PER_S + t.tv_nsec;
}

/* True if clock @id follows virtual time. Wall-clock and elapsed-time clocks do; the CPU-time clocks of the
 * process and its threads do not. */
static bool is_virtual_clock(clockid_t id)
{
        return is_virtual && id >= 0 && id < N_CLOCKS && id != CLOCK_PROCESS_CPUTIME_ID &&
                id != CLOCK_THREAD_CPUTIME_ID;
}

void clock_enable_virtual(void)
{
        for (clockid_t id = 0; id < N_CLOCKS; id++)
                base_ns[id] = real_ns(id);
        start_ns = real_ns(CLOCK_MONOTONIC);
        is_virtual = true;
}

bool clock_is_virtual(void)
{
        return is_virtual;
}

void clock_simulate_thread_cpu(unsigned ms)
{
        atomic_store(&cpu_step_ms, ms);
}

static int read_thread_cpu(struct timespec *t)
{
        unsigned step_ms = atomic_load(&cpu_step_ms), ms;

        if (step_ms == 0)
                return (int)syscall(CALL_CLOCK, CLOCK_THREAD_CPUTIME_ID, t);
        ms = atomic_fetch_add(&cpu_ms, step_ms);
        *t = (struct timespec){ .tv_sec = ms / 1000, .tv_nsec = (long)(ms % 1000) * (NS_PER_S / 1000) };
        return 0;
}

/* Reads the real clock only once per call. On a busy machine two readings can be far apart, and combining
 * them could make the virtual clock go backwards. */
int clock_gettime(clockid_t id, struct timespec *t)
{
        int64_t ns;

        if (id == CLOCK_THREAD_CPUTIME_ID)
                return read_thread_cpu(t);
        if (!is_virtual_clock(id) && id != CLOCK_BOOTTIME)
                return (int)syscall(CALL_CLOCK, id, t);
        ns = !is_virtual_clock(id) ? real_ns(id)
                                   : base_ns[id] + (real_ns(CLOCK_MONOTONIC) - start_ns) / CLOCK_SLOWDOWN +
                        atomic_load(&skipped_ns);
        ns += id == CLOCK_BOOTTIME ? atomic_load(&suspended_ns) : 0;
        ns += id == CLOCK_REALTIME ? atomic_load(&stepped_ns) : 0;
        t->tv_sec = ns / NS_PER_S;
        t->tv_nsec = ns % NS_PER_S;
        return 0;
}

void clock_simulate_suspend(int64_t ms)
{
        atomic_fetch_add(&suspended_ns, ms * (NS_PER_S / 1000));
}

void clock_simulate_step(int64_t ms)
{
        assert(is_virtual);
        atomic_fetch_add(&stepped_ns, ms * (NS_PER_S / 1000));
}

time_t time(time_t *t)
{
        struct timespec now;

        (void)clock_gettime(CLOCK_REALTIME, &now);
        if (t)
                *t = now.tv_sec;
        return now.tv_sec;
}

int gettimeofday(struct timeval *restrict t, void *restrict)
{
        struct timespec now;

        (void)clock_gettime(CLOCK_REALTIME, &now);
        *t = (struct timeval){ .tv_sec = now.tv_sec, .tv_usec = now.tv_nsec / 1000 };
        return 0;
}

/* True if another thread of this process is running, is runnable or is waiting for a disk. */
static bool other_threads_busy(void)
{
        long own_tid = syscall(SYS_gettid);
        DIR *tasks = opendir("/proc/self/task");
        const struct dirent *e;
        bool found = false;

        while (tasks && !found && (e = readdir(tasks))) {
                char path[300], line[128] = "";
                const char *state;
                FILE *f;

                if (e->d_name[0] == '.' || strtol(e->d_name, nullptr, 10) == own_tid)
                        continue;
                (void)snprintf(path, sizeof(path), "/proc/self/task/%s/stat", e->d_name);
                f = fopen(path, "re");
                if (!f)
                        continue;
                /* The line has the form "12 (name) S ...". */
                state = fgets(line, sizeof(line), f) ? strrchr(line, ')') : nullptr;
                found = state && (state[2] == 'R' || state[2] == 'D');
                (void)fclose(f);
        }
        if (tasks)
                (void)closedir(tasks);
        return found;
}

/* Performs one blocking system call, with the arguments in @ctx. */
typedef int (*wait_fn)(void *ctx, int timeout_ms);

static int wait_or_jump(wait_fn wait, void *ctx, int timeout_ms)
{
        int n;

        if (timeout_ms <= 0 || !clock_is_virtual())
                return wait(ctx, timeout_ms);
        n = wait(ctx, 0);
        while (n == 0) {
                n = wait(ctx, QUIET_MS);
                if (n != 0 || other_threads_busy())
                        continue;
                /* Pick up events that other threads produced just before their state was checked. */
                n = wait(ctx, 0);
                break;
        }
        if (n == 0)
                atomic_fetch_add(&skipped_ns, (int64_t)timeout_ms * (NS_PER_S / 1000));
        return n;
}

struct epoll_args {
        int fd, max;
        struct epoll_event *events;
        const sigset_t *mask;
};

static int wait_epoll(void *ctx, int timeout_ms)
{
        const struct epoll_args *a = ctx;

        return (int)syscall(SYS_epoll_pwait, a->fd, a->events, a->max, timeout_ms, a->mask, _NSIG / 8);
}

int epoll_pwait(int fd, struct epoll_event *events, int max, int timeout_ms, const sigset_t *mask)
{
        struct epoll_args a = { .fd = fd, .max = max, .events = events, .mask = mask };

        return wait_or_jump(wait_epoll, &a, timeout_ms);
}

int epoll_wait(int fd, struct epoll_event *events, int max, int timeout_ms)
{
        return epoll_pwait(fd, events, max, timeout_ms, nullptr);
}

struct poll_args {
        struct pollfd *fds;
        nfds_t n;
};

static int wait_poll(void *ctx, int timeout_ms)
{
        const struct poll_args *a = ctx;
        struct timespec t = { .tv_sec = timeout_ms / 1000, .tv_nsec = timeout_ms % 1000 * (NS_PER_S / 1000) };

        return (int)syscall(CALL_PPOLL, a->fds, a->n, timeout_ms < 0 ? nullptr : &t, nullptr, 0);
}

int poll(struct pollfd *fds, nfds_t n, int timeout_ms)
{
        struct poll_args a = { .fds = fds, .n = n };

        return wait_or_jump(wait_poll, &a, timeout_ms);
}

#ifdef TIME64_ON_32_BITS

/* With 64-bit time_t on a 32-bit platform, the functions above get different symbol names. Libraries may have
 * been compiled against the 32-bit symbols, so override those too. */
struct time32 {
        int32_t seconds, part;
};
int clock_gettime32(clockid_t id, struct time32 *t) __asm__("clock_gettime");
int gettimeofday32(struct time32 *t, void *zone) __asm__("gettimeofday");
int32_t time32(int32_t *t) __asm__("time");

int clock_gettime32(clockid_t id, struct time32 *t)
{
        struct timespec now = {};
        int r = clock_gettime(id, &now);

        *t = (struct time32){ (int32_t)now.tv_sec, (int32_t)now.tv_nsec };
        return r;
}

int gettimeofday32(struct time32 *t, void *)
{
        int r = clock_gettime32(CLOCK_REALTIME, t);

        t->part /= 1000;
        return r;
}

int32_t time32(int32_t *t)
{
        int32_t now = (int32_t)time(nullptr);

        if (t)
                *t = now;
        return now;
}

#endif
