/* SPDX-License-Identifier: Apache-2.0 */
/* Implements file.h.  */
#include "common/kube/config/file.h"

#include <errno.h>
#include <string.h>

#include "common/runtime/read_file.h"

static struct file_stamp stamp_of(const struct stat *st)
{
        return (struct file_stamp){ .mtime_s = st->st_mtim.tv_sec,
                .mtime_ns = st->st_mtim.tv_nsec,
                .size = st->st_size,
                .inode = st->st_ino };
}

int file_stat(struct file_stamp *ret, const char *path)
{
        struct stat st;

        if (stat(path, &st) < 0)
                return -errno;
        *ret = stamp_of(&st);
        return 0;
}

bool file_stamp_equal(const struct file_stamp *a, const struct file_stamp *b)
{
        return a->mtime_s == b->mtime_s && a->mtime_ns == b->mtime_ns && a->size == b->size &&
                a->inode == b->inode;
}

int file_read(char **ret, const char *path, struct file_stamp *ret_stamp, struct err *e)
{
        CLEANUP(buf_fini) struct buf text = {};
        struct file_stamp stamp = {};
        int r = file_stat(&stamp, path);

        if (r == 0)
                r = read_file(&text, path, 0, FILE_TEXT_MAX);
        if (r == 0 && memchr(text.p, '\0', text.len))
                r = ERR_MALFORMED;
        if (r < 0)
                return err_set(e, r, "cannot read %s: %s", path, err_name(r));
        while (text.len > 0 && (text.p[text.len - 1] == '\n' || text.p[text.len - 1] == '\r'))
                text.p[--text.len] = '\0';
        *ret_stamp = stamp;
        *ret = TAKE(text.p);
        return 0;
}
