/* SPDX-License-Identifier: Apache-2.0 */
/* Implements periodic memory trimming. dl_iterate_phdr() finds the read-only segments of the program and its
 * libraries. */
#include "common/runtime/memtrim.h"

#include <link.h>
#include <malloc.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/runtime/procstat.h"

static int drop_readonly_pages(struct dl_phdr_info *info, size_t, void *)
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

void memtrim_now(void)
{
        (void)malloc_trim(0);
        (void)dl_iterate_phdr(drop_readonly_pages, nullptr);
}

bool memtrim_is_due(struct memtrim *t, uint64_t resident)
{
        bool quiet = t->last_resident > 0 && resident < t->last_resident + MEMTRIM_QUIET_GROWTH;

        if (resident == 0)
                return false;
        if (t->just_trimmed)
                t->baseline = resident;
        t->last_resident = resident;
        t->just_trimmed = quiet && resident >= t->baseline + MEMTRIM_MIN_GROWTH;
        return t->just_trimmed;
}

static void on_timer(uv_timer_t *timer)
{
        struct memtrim *t = timer->data;

        if (t->before_trim)
                t->before_trim(t->ctx);
        /* Trim the heap even if no full trim (of the heap and the read-only pages) is due. Short-lived
         * allocations gradually touch one free page after another, which costs about 700 KiB in an hour of
         * churn. */
        if (memtrim_is_due(t, procstat_resident()))
                memtrim_now();
        else
                (void)malloc_trim(0);
}

void memtrim_start(struct memtrim *t, uv_loop_t *loop, void (*before_trim)(void *ctx), void *ctx)
{
        *t = (struct memtrim){ .before_trim = before_trim, .ctx = ctx };
        (void)uv_timer_init(loop, &t->timer); /* Cannot fail. */
        t->timer.data = t;
        (void)uv_timer_start(&t->timer, on_timer, MEMTRIM_INTERVAL_MS, MEMTRIM_INTERVAL_MS);
        uv_unref((uv_handle_t *)&t->timer);
}

void memtrim_close(struct memtrim *t)
{
        uv_close((uv_handle_t *)&t->timer, nullptr);
}
