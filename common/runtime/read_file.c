/* SPDX-License-Identifier: Apache-2.0 */
/* Implements read_file.h. */
#include "common/runtime/read_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/err.h"

/* Reads until @size bytes have arrived or the file ends. Returns the length or -errno. */
static ssize_t read_full(int fd, char *out, size_t size)
{
        size_t len = 0;

        while (len < size) {
                ssize_t n = read(fd, out + len, size - len);

                if (n == 0)
                        break;
                if (n > 0)
                        len += (size_t)n;
                else if (errno != EINTR)
                        return -errno;
        }
        return (ssize_t)len;
}

int read_file_fd(struct buf *out, int fd, size_t max)
{
        struct stat st;

        assert(!out->p);
        if (fstat(fd, &st) < 0)
                return -errno;
        if (S_ISDIR(st.st_mode))
                return -EISDIR;
        if ((uint64_t)st.st_size > max)
                return ERR_TOO_BIG;
        /* Ask for one byte more than expected, so that a regular file needs only one allocation. */
        for (size_t want = (size_t)st.st_size + 1;; want = MIN(2 * want + 4096, max + 1)) {
                ssize_t n;

                out->p = xrealloc(out->p, want + 1);
                out->cap = want + 1;
                n = read_full(fd, out->p + out->len, want - out->len);
                out->len += n > 0 ? (size_t)n : 0;
                out->p[out->len] = '\0';
                if (n < 0)
                        return (int)n;
                if (out->len > max)
                        return ERR_TOO_BIG;
                if (out->len < want)
                        return 0;
        }
}

int read_file(struct buf *out, const char *path, int flags, size_t max)
{
        int fd = open(path, O_RDONLY | O_CLOEXEC | flags), r;

        if (fd < 0)
                return -errno;
        r = read_file_fd(out, fd, max);
        (void)close(fd); /* The file was only read, so a failed close loses nothing. */
        return r;
}

ssize_t read_file_head(char *out, size_t size, const char *path)
{
        int fd = open(path, O_RDONLY | O_CLOEXEC);
        ssize_t n;

        if (fd < 0)
                return -errno;
        n = read_full(fd, out, size - 1);
        (void)close(fd);
        if (n >= 0)
                out[n] = '\0';
        return n;
}
