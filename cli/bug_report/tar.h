/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* tar - writes and reads uncompressed POSIX ustar archives in memory. Only regular files are supported, and
 * nothing is ever extracted to disk. Pure: no I/O, clock or logging. */
#include "common/base/buf.h"
#include "common/base/err.h"

constexpr int TAR_BLOCK = 512;
constexpr int TAR_NAME_MAX = 100; /* Longest file name, without the directory. */
constexpr int TAR_DIR_MAX = 155;
constexpr int TAR_ENTRIES_MAX = 20000; /* The reader rejects an archive with more entries. */

/* Appends the file @dir/@name with mode 0600. Both parts must be within their limits, and @len below 8 GiB. */
void tar_add(
        struct buf *out, const char *dir, const char *name, const char *data, size_t len, int64_t mtime_s);
void tar_end(struct buf *out);

bool tar_is_archive(const char *bytes, size_t len);

struct tar_reader { /* Set bytes and len, and zero the rest. */
        const char *bytes;
        size_t len, offset, n_entries;
};

struct tar_entry {
        char path[TAR_DIR_MAX + TAR_NAME_MAX + 2];
        const char *data; /* Points into the archive. Not NUL-terminated. */
        size_t len;
};

/* Reads the next regular file. Returns 1, 0 at the end marker, or ERR_MALFORMED or ERR_TOO_BIG with a message. */
int tar_next(struct tar_reader *r, struct tar_entry *ret, struct err *e) MUST_CHECK;
