/* SPDX-License-Identifier: Apache-2.0 */
/* Implements periodic memory trimming. dl_iterate_phdr() finds the read-only segments of the program and its
 * libraries. */
#include "common/runtime/memtrim.h"

#include <link.h>
#include <malloc.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/runtime/procstat.h"

static int drop(struct dl_phdr_info *info, size_t size UNUSED, void *ctx UNUSED)
{
        uintptr_t page = (uintptr_t)sysconf(_SC_PAGESIZE);

        for (unsigned i = 0; i < info->dlpi_phnum; i++) {
                const ElfW(Phdr) *h = &info->dlpi_phdr[i];
                uintptr_t begin = info->dlpi_addr + h->p_vaddr, end = begin + h->p_memsz;

                if (h->p_type != PT_LOAD || h->p_flags & PF_W)
                        continue;
                begin &= ~(page - 1);
                /* On failure the pages simply stay resident. */
                (void)madvise((void *)begin, end - begin, MADV_DONTNEED);
        }
        return 0;
}

void trim_now(void)
{
        (void)malloc_trim(0);
        (void)dl_iterate_phdr(drop, NULL);
}

bool trim_is_due(struct trim *t, uint64_t resident)
{
        bool quiet = t->seen > 0 && resident < t->seen + TRIM_QUIET;

        if (resident == 0)
                return false;
        if (t->given)
                t->needed = resident;
        t->seen = resident;
        t->given = quiet && resident >= t->needed + TRIM_GROWN;
        return t->given;
}

static void on_timer(uv_timer_t *timer)
{
        struct trim *t = timer->data;

        if (t->before)
                t->before(t->ctx);
        if (trim_is_due(t, procstat_resident()))
                trim_now();
        /* Always trim the heap. Short-lived allocations gradually touch one free page after another, which
         * added 700 KiB in an hour of churn. */
        else
                (void)malloc_trim(0);
}

void trim_start(struct trim *t, uv_loop_t *loop, void (*before)(void *ctx), void *ctx)
{
        *t = (struct trim){ .before = before, .ctx = ctx };
        (void)uv_timer_init(loop, &t->timer); /* Cannot fail. */
        t->timer.data = t;
        (void)uv_timer_start(&t->timer, on_timer, TRIM_EVERY_MS, TRIM_EVERY_MS);
        uv_unref((uv_handle_t *)&t->timer);
}

void trim_close(struct trim *t)
{
        uv_close((uv_handle_t *)&t->timer, NULL);
}
