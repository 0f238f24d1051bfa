/* SPDX-License-Identifier: Apache-2.0 */
/* Implements tar.h. The header layout is that of POSIX.1-2017, pax, "ustar Interchange Format". */
#include "cli/bug_report/tar.h"

#include <string.h>

struct tar_header {
        char name[TAR_NAME_MAX], mode[8], uid[8], gid[8], size[12], mtime[12], checksum[8], type, link[100],
                magic[6], version[2], user[32], group[32], major[8], minor[8], prefix[TAR_DIR_MAX],
                unused[12];
};
static_assert(sizeof(struct tar_header) == TAR_BLOCK, "a header is one block");

static const char zeros[TAR_BLOCK];

/* Returns the sum of the header's bytes, in which the checksum field counts as spaces. */
static uint64_t checksum(struct tar_header h)
{
        uint64_t sum = 0;

        memset(h.checksum, ' ', sizeof(h.checksum));
        for (size_t i = 0; i < sizeof(h); i++)
                sum += ((const unsigned char *)&h)[i];
        return sum;
}

static size_t padding(size_t len)
{
        return (TAR_BLOCK - len % TAR_BLOCK) % TAR_BLOCK;
}

/* Fills all but the last byte of the field, which stays NUL. */
static void write_octal(char *field, size_t size, uint64_t value)
{
        for (size_t i = size - 1; i-- > 0; value >>= 3)
                field[i] = (char)('0' + (value & 7));
}

/* Returns UINT64_MAX if the field is not an octal number. */
static uint64_t read_octal(const char *field, size_t size)
{
        uint64_t value = 0;
        size_t i = 0, start;

        while (i < size && field[i] == ' ')
                i++;
        for (start = i; i < size && field[i] >= '0' && field[i] <= '7'; i++)
                value = value << 3 | (uint64_t)(field[i] - '0');
        return i > start && (i == size || field[i] == '\0' || field[i] == ' ') ? value : UINT64_MAX;
}

void tar_add(
        struct buf *out, const char *dir, const char *name, const char *data, size_t len, int64_t mtime_s)
{
        struct tar_header h = { .type = '0', .magic = "ustar", .version = { '0', '0' } };

        assert(strlen(dir) <= TAR_DIR_MAX && strlen(name) <= TAR_NAME_MAX);
        memcpy(h.prefix, dir, strlen(dir));
        memcpy(h.name, name, strlen(name));
        write_octal(h.mode, sizeof(h.mode), 0600);
        write_octal(h.uid, sizeof(h.uid), 0);
        write_octal(h.gid, sizeof(h.gid), 0);
        write_octal(h.size, sizeof(h.size), len);
        write_octal(h.mtime, sizeof(h.mtime), (uint64_t)MAX(mtime_s, 0));
        write_octal(h.checksum, sizeof(h.checksum), checksum(h));
        buf_add(out, &h, sizeof(h));
        buf_add(out, data, len);
        buf_add(out, zeros, padding(len));
}

void tar_end(struct buf *out)
{
        buf_add(out, zeros, TAR_BLOCK);
        buf_add(out, zeros, TAR_BLOCK);
}

bool tar_is_archive(const char *bytes, size_t len)
{
        /* YAML and JSON have no NUL byte, and the name field of a header almost always has one. */
        return len >= TAR_BLOCK && memcmp(bytes + offsetof(struct tar_header, magic), "ustar", 5) == 0 &&
                memchr(bytes, '\0', TAR_BLOCK);
}

static void read_path(struct tar_entry *ret, const struct tar_header *h)
{
        size_t n = strnlen(h->prefix, sizeof(h->prefix)), name_len = strnlen(h->name, sizeof(h->name));

        memcpy(ret->path, h->prefix, n);
        if (n > 0)
                ret->path[n++] = '/';
        memcpy(ret->path + n, h->name, name_len);
        ret->path[n + name_len] = '\0';
}

int tar_next(struct tar_reader *r, struct tar_entry *ret, struct err *e)
{
        while (r->len - r->offset >= TAR_BLOCK) {
                struct tar_header h;
                uint64_t size;

                memcpy(&h, r->bytes + r->offset, sizeof(h));
                if (memcmp(&h, zeros, sizeof(h)) == 0)
                        return 0;
                size = read_octal(h.size, sizeof(h.size));
                if (size == UINT64_MAX || read_octal(h.checksum, sizeof(h.checksum)) != checksum(h))
                        return err_set(e, ERR_MALFORMED,
                                "the archive is corrupt at byte %zu. Copy it again in binary mode",
                                r->offset);
                if (++r->n_entries > TAR_ENTRIES_MAX)
                        return err_set(
                                e, ERR_TOO_BIG, "the archive has more than %d entries", TAR_ENTRIES_MAX);
                if (size + padding((size_t)size) > r->len - r->offset - TAR_BLOCK)
                        break;
                ret->data = r->bytes + r->offset + TAR_BLOCK;
                ret->len = (size_t)size;
                r->offset += TAR_BLOCK + ret->len + padding(ret->len);
                if (h.type == '0' || h.type == '\0') {
                        read_path(ret, &h);
                        return 1;
                }
        }
        return err_set(e, ERR_MALFORMED, "the archive is truncated. Copy or create it again");
}
