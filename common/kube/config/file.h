/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* file - reads small text files that other programs rewrite at run time, such as tokens and certificates. The
 * functions block, so call them at startup or on a worker thread, never on the event loop. */
#include <sys/stat.h>

#include "common/base/base.h"
#include "common/base/err.h"

constexpr unsigned FILE_TEXT_MAX = 1 << 20;

struct file_stamp { /* File metadata that changes when the file is replaced or rewritten. */
        int64_t mtime_s, mtime_ns, size;
        uint64_t inode;
};

/* Gets the stamp of @path, following symbolic links. Returns 0 or -errno. */
int file_stat(struct file_stamp *ret, const char *path) MUST_CHECK;
bool file_stamp_equal(const struct file_stamp *a, const struct file_stamp *b);
/* Reads a whole file into a NUL-terminated string and strips trailing line breaks. The stamp is taken before
 * reading, so that a later check detects a change made during the read. Returns 0 or, with a message in @e,
 * -errno, ERR_TOO_BIG, or ERR_MALFORMED if the file contains a NUL byte. */
int file_read(char **ret, const char *path, struct file_stamp *ret_stamp, struct err *e) MUST_CHECK;
