/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that a failed allocation writes one line and ends the process.
 *
 * No limit on memory works alike under the sanitizers, under qemu and without them. This file therefore
 * compiles its own copy of alloc.c, in which the allocators of the C library fail on demand. The linker uses
 * that copy for the whole test program. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "test/lib/unit.h"

static bool is_exhausted;

#define malloc(size)             (is_exhausted ? nullptr : malloc(size))
#define calloc(n, size)          (is_exhausted ? nullptr : calloc(n, size))
#define realloc(p, size)         (is_exhausted ? nullptr : realloc(p, size))
#define reallocarray(p, n, size) (is_exhausted ? nullptr : reallocarray(p, n, size))
#define strdup(text)             (is_exhausted ? nullptr : strdup(text))
#define strndup(text, n)         (is_exhausted ? nullptr : strndup(text, n))

#include "common/base/alloc.c" /* NOLINT(bugprone-suspicious-include) */
#include "common/base/arena.h"
#include "common/base/array.h"
#include "common/base/buf.h"
#include "common/base/json.h"
#include "common/base/table.h"
#include "common/runtime/log.h"

/* The functions below run in a child process, which exits without freeing anything. */
static void *volatile result;

static void use_xmalloc(void)
{
        result = xmalloc(1);
}

static void use_xcalloc(void)
{
        result = xcalloc(1, 1);
}

static void use_xrealloc(void)
{
        result = xrealloc(nullptr, 1);
}

static void use_xreallocarray(void)
{
        result = xreallocarray(nullptr, 1, 1);
}

static void use_xstrdup(void)
{
        result = xstrdup("a");
}

static void use_xstrndup(void)
{
        result = xstrndup("ab", 1);
}

static void create_json(void)
{
        result = cJSON_CreateObject();
}

static void parse_json(void)
{
        result = cJSON_Parse("[1]");
}

static void add_to_table(void)
{
        static struct table_item {
                int key;
                UT_hash_handle hh;
        } item, *table;

        HASH_ADD_INT(table, key, &item);
}

static void create_arena(void)
{
        result = arena_new(16);
}

static void grow_arena(void)
{
        struct arena *a = arena_new(16);

        is_exhausted = true;
        result = arena_calloc(a, 1, 17);
}

static void exceed_arena_limit(void)
{
        result = arena_calloc(arena_new(16), 1, ((size_t)1 << 30) + 1);
}

static void exceed_arena_limit_at_once(void)
{
        result = arena_new(SIZE_MAX - 8);
}

static void overflow_arena(void)
{
        result = arena_calloc(arena_new(16), SIZE_MAX / 4 + 2, 4);
}

static void grow_buffer(void)
{
        struct buf b = {};

        buf_addc(&b, 'a');
}

static void overflow_buffer(void)
{
        struct buf b = {};

        buf_add(&b, "", SIZE_MAX);
}

static void grow_array(void)
{
        int *v = nullptr;
        size_t cap = 0;

        ARRAY_RESERVE(v, cap, 1);
}

static void overflow_array(void)
{
        int *v = nullptr;
        size_t cap = 0;

        ARRAY_RESERVE(v, cap, SIZE_MAX / sizeof(*v) + 2);
}

static const struct failure {
        void (*run)(void);
        bool starts_exhausted;
} failures[] = {
        { use_xmalloc, true },
        { use_xcalloc, true },
        { use_xrealloc, true },
        { use_xreallocarray, true },
        { use_xstrdup, true },
        { use_xstrndup, true },
        { create_json, true },
        { parse_json, true },
        { add_to_table, true },
        { create_arena, true },
        { grow_arena, false },
        { exceed_arena_limit, false },
        { exceed_arena_limit_at_once, false },
        { overflow_arena, false },
        { grow_buffer, true },
        { overflow_buffer, false },
        { grow_array, true },
        { overflow_array, false },
};

/* Asserts that @f ends a child process with the status 1. Appends the child's stdout and stderr to
 * @output. */
static void run_child(struct buf *output, const struct failure *f, void (*report)(const char *message))
{
        char part[256];
        int fds[2], status;
        ssize_t n;
        pid_t pid;

        ck_assert_int_eq(pipe(fds), 0);
        pid = fork();
        if (pid == 0) {
                (void)dup2(fds[1], STDOUT_FILENO);
                (void)dup2(fds[1], STDERR_FILENO);
                alloc_init(report);
                is_exhausted = f->starts_exhausted;
                f->run();
                _exit(0);
        }
        ck_assert_int_gt(pid, 0);
        (void)close(fds[1]);
        while ((n = read(fds[0], part, sizeof(part))) > 0)
                buf_add(output, part, (size_t)n);
        (void)close(fds[0]);
        ck_assert_int_eq(waitpid(pid, &status, 0), pid);
        ck_assert(WIFEXITED(status));
        ck_assert_int_eq(WEXITSTATUS(status), 1);
}

TEST(failure_writes_one_line_and_exits, .rows = ARRAY_LEN(failures))
{
        CLEANUP(buf_fini) struct buf output = {};

        run_child(&output, &failures[_i], nullptr);
        ck_assert_str_eq(buf_str(&output), "error: " MESSAGE "\n");
}

/* All allocations keep failing in the child, so this also shows that the logger needs none. */
TEST(failure_is_logged_as_one_line_of_json)
{
        CLEANUP(buf_fini) struct buf output = {};
        CLEANUP(json_deletep) cJSON *line = nullptr;

        run_child(&output, &failures[0], log_fatal);
        ck_assert_uint_eq(strcspn(buf_str(&output), "\n") + 1, output.len);
        ck_assert_int_eq(json_parse(&line, output.p, output.len), 0);
        ck_assert_str_eq(json_str_at(line, "level", ""), "error");
        ck_assert_str_eq(json_str_at(line, "msg", ""), MESSAGE);
}

TEST(size_zero_is_not_a_failure)
{
        void *blocks[] = { xmalloc(0), xcalloc(0, 1), xcalloc(1, 0), xrealloc(xmalloc(1), 0),
                xreallocarray(xmalloc(1), 0, 1), xreallocarray(xmalloc(1), 1, 0) };

        for (size_t i = 0; i < ARRAY_LEN(blocks); i++) {
                ck_assert_ptr_nonnull(blocks[i]);
                free(blocks[i]);
        }
}

TEST(buffer_with_a_limit_rejects_any_size_without_exiting)
{
        CLEANUP(buf_fini) struct buf b = { .max = 8 };

        buf_adds(&b, "abc");
        buf_add(&b, "", SIZE_MAX);
        ck_assert(!buf_ok(&b));
        ck_assert_str_eq(buf_str(&b), "abc");
}

UNIT_MAIN();
