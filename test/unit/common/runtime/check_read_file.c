/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the size limits and errors of the file readers, on files and pipes. */
#include "common/runtime/read_file.h"

#include <errno.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/base/err.h"
#include "test/lib/unit.h"

constexpr int SIZE = 20000; /* A pipe's content of this size takes several allocations. */

static char content[SIZE];

/* Returns a descriptor from which @content can be read. */
static int open_content(bool is_pipe)
{
        int fd[2];

        for (size_t i = 0; i < SIZE; i++)
                content[i] = (char)(i % 251);
        if (is_pipe)
                ck_assert_int_eq(pipe(fd), 0);
        else
                fd[0] = fd[1] = memfd_create("content", 0);
        ck_assert_int_eq(write(fd[1], content, SIZE), SIZE);
        ck_assert_int_eq(is_pipe ? close(fd[1]) : lseek(fd[0], 0, SEEK_SET), 0);
        return fd[0];
}

TEST(limit_is_exact)
{
        for (unsigned i = 0; i < 4; i++) {
                CLEANUP(buf_fini) struct buf out = {};
                bool fits = i < 2;
                int fd = open_content(i % 2);

                ck_assert_int_eq(read_file_fd(&out, fd, fits ? SIZE : SIZE - 1), fits ? 0 : ERR_TOO_BIG);
                ck_assert(!fits || (out.len == SIZE && memcmp(out.p, content, SIZE) == 0 && !out.p[SIZE]));
                (void)close(fd);
        }
}

TEST(errors_are_returned)
{
        CLEANUP(buf_fini) struct buf out = {};
        char head[4];

        ck_assert_int_eq(read_file(&out, "/proc/self/missing", 0, SIZE), -ENOENT);
        ck_assert_int_eq(read_file(&out, "/", 0, SIZE), -EISDIR);
        ck_assert_int_eq(read_file(&out, "/dev/zero", 0, SIZE), ERR_TOO_BIG);
        ck_assert_int_eq(read_file_head(head, sizeof(head), "/proc/self/missing"), -ENOENT);
        ck_assert_int_eq(read_file_head(head, sizeof(head), "/"), -EISDIR);
}

TEST(head_is_truncated_and_terminated)
{
        char head[] = "xxxxx";

        ck_assert_int_eq(read_file_head(head, 5, "/proc/self/status"), 4);
        ck_assert_str_eq(head, "Name");
        ck_assert_int_eq(read_file_head(head, 5, "/dev/null"), 0);
        ck_assert_str_eq(head, "");
}

UNIT_MAIN();
