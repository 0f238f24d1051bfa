/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* read_file - reads a file up to a size limit. The functions block, and read until end of file instead of
 * trusting the size that fstat() reports. */
#include <sys/types.h>

#include "common/base/buf.h"

/* Reads the rest of @fd into the empty buffer @out. Returns 0, -errno, or ERR_TOO_BIG if there are more than
 * @max bytes. The caller must free @out even after a failure. */
int read_file_fd(struct buf *out, int fd, size_t max) MUST_CHECK;
/* Like read_file_fd(), for the file at @path. @flags are added to the flags of open(2). */
int read_file(struct buf *out, const char *path, int flags, size_t max) MUST_CHECK;
/* Reads at most @size - 1 bytes and appends a NUL, without allocating. Returns the length or -errno. */
ssize_t read_file_head(char *out, size_t size, const char *path) MUST_CHECK;
