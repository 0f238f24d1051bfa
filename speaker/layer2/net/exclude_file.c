/* SPDX-License-Identifier: Apache-2.0 */
/* Implements exclude_file.h with blocking reads, because the file is small. */
#include "speaker/layer2/net/exclude_file.h"

#include <errno.h>

#include "common/runtime/read_file.h"

constexpr int EXCLUDE_BYTES_MAX = 65536;

int exclude_file_load(struct exclude **ret, const char *path, struct err *e)
{
        CLEANUP(buf_fini) struct buf text = {};
        int r = read_file(&text, path, 0, EXCLUDE_BYTES_MAX);

        if (r == ERR_TOO_BIG)
                return err_set(e, r, "%s: larger than %d bytes", path, EXCLUDE_BYTES_MAX);
        if (r < 0 && r != -ENOENT && r != -ENOTDIR) /* A missing file is treated as empty. */
                return err_set(e, r, "%s: %s", path, err_name(r));
        r = exclude_parse(ret, buf_str(&text), text.len, e);
        return r < 0 ? err_wrap(e, r, "%s", path) : 0;
}
