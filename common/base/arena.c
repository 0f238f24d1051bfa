/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the arena as a first block embedded in struct arena, plus a linked list of further blocks. */
#include "common/base/arena.h"

#include <stdarg.h>
#include <stdckdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"

constexpr size_t ALIGN = alignof(max_align_t);
constexpr int BLOCK_MIN = 512;
/* New blocks grow up to this size. A larger allocation gets a block of its own size. */
constexpr int BLOCK_MAX = 65536;
constexpr size_t TOTAL_MAX = 1 << 30; /* Size limit of one arena, in bytes. */

/* A block after the first. All allocations of an arena are numbered as one contiguous byte range, regardless
 * of their block. An "offset" in this file is a position in that range. */
struct arena_block {
        struct arena_block *next;
        uint32_t start_offset; /* Offset of data[0]. */
        uint32_t total; /* Size in bytes of the arena up to and including this block. */
        alignas(max_align_t) char data[];
};

/* Ten thousand arenas can exist at once, so this header is kept small: 16 bytes on 64-bit machines. */
struct arena {
        /* All blocks except the first, newest first. Allocations go to the newest. */
        struct arena_block *blocks;
        uint32_t used; /* Offset of the next free byte. */
        uint32_t end; /* Offset at which the current block ends. */
        alignas(max_align_t) char data[]; /* The first block. */
};

struct arena *arena_new(size_t first_size)
{
        struct arena *a;

        if (first_size > TOTAL_MAX)
                alloc_failed();
        a = xmalloc(sizeof(*a) + first_size);
        *a = (struct arena){ .end = (uint32_t)first_size };
        return a;
}

struct arena *arena_free(struct arena *a)
{
        struct arena_block *next;

        if (!a)
                return nullptr;
        for (struct arena_block *b = a->blocks; b; b = next) {
                next = b->next;
                free(b);
        }
        free(a);
        return nullptr;
}

size_t arena_size(const struct arena *a)
{
        return a->blocks ? a->blocks->total : sizeof(*a) + a->end;
}

size_t arena_used(const struct arena *a)
{
        return a->used;
}

/* Adds a block that has room for @size bytes at @offset. */
static void add_block(struct arena *a, size_t offset, size_t size)
{
        size_t total = arena_size(a), start_offset = offset - offset % ALIGN;
        size_t cap = MAX(offset - start_offset + size, MIN(MAX(total, (size_t)BLOCK_MIN), (size_t)BLOCK_MAX));
        struct arena_block *b;

        if (MAX(size, total) > TOTAL_MAX)
                alloc_failed();
        b = xmalloc(sizeof(*b) + cap);
        b->next = a->blocks;
        b->start_offset = (uint32_t)start_offset;
        b->total = (uint32_t)(total + sizeof(*b) + cap);
        a->blocks = b;
        a->end = (uint32_t)(start_offset + cap);
}

/* Allocates @size bytes. @align must be a power of two. Aligning the offset is enough, because every block
 * starts at maximum alignment. */
static void *alloc_aligned(struct arena *a, size_t size, size_t align)
{
        size_t offset = (a->used + align - 1) & -align;
        bool fits = offset <= a->end && size <= a->end - offset;

        if (!fits)
                add_block(a, offset, size);
        assert(offset + size <= a->end);
        a->used = (uint32_t)(offset + size);
        return a->blocks ? a->blocks->data + (offset - a->blocks->start_offset) : a->data + offset;
}

void *arena_calloc(struct arena *a, size_t n, size_t size)
{
        size_t align = size & -size; /* A type's size is a multiple of its alignment. */
        size_t bytes;
        void *p;

        if (n == 0)
                return nullptr;
        assert(size > 0);
        if (ckd_mul(&bytes, n, size))
                alloc_failed();
        p = alloc_aligned(a, bytes, MIN(align, ALIGN));
        memset(p, 0, bytes);
        return p;
}

const char *arena_dup_n(struct arena *a, const char *text, size_t len)
{
        char *p = alloc_aligned(a, len + 1, 1);

        if (len > 0)
                memcpy(p, text, len);
        p[len] = '\0';
        return p;
}

const char *arena_dup(struct arena *a, const char *text)
{
        return text ? arena_dup_n(a, text, strlen(text)) : nullptr;
}

const char *arena_printf(struct arena *a, const char *fmt, ...)
{
        va_list ap, ap_copy;
        char *p;
        int n;

        va_start(ap, fmt);
        va_copy(ap_copy, ap);
        n = vsnprintf(nullptr, 0, fmt, ap);
        if (n < 0) /* The text would exceed INT_MAX bytes. */
                alloc_failed();
        p = alloc_aligned(a, (size_t)n + 1, 1);
        (void)vsnprintf(p, (size_t)n + 1, fmt, ap_copy); /* Cannot truncate: the length was measured above. */
        va_end(ap_copy);
        va_end(ap);
        return p;
}

static int compare_strings(const void *a, const void *b)
{
        const char *const *x = a, *const *y = b;

        return strcmp(*x, *y);
}

const char **arena_sort(struct arena *a, const char *const *strings, size_t n)
{
        const char **sorted = arena_calloc(a, n, sizeof(*sorted));

        if (sorted) {
                memcpy(sorted, strings, n * sizeof(*sorted));
                qsort(sorted, n, sizeof(*sorted), compare_strings);
        }
        return sorted;
}
