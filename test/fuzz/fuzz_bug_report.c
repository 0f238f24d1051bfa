/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the reader of bug reports. Every entry must lie inside the archive, and every rejection must have a
 * message. The input is also read as the content of the files, because mutations rarely keep a checksum valid. */
#include <stdint.h>
#include <stdlib.h>

#include "cli/bug_report/bug_report.h"
#include "cli/bug_report/tar.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void read_archive(const char *bytes, size_t len)
{
        struct tar_reader reader = { .bytes = bytes, .len = len };
        struct snapshot s = SNAPSHOT_INIT;
        struct tar_entry entry;
        struct err e = {};
        int r = bug_report_read(&s, bytes, len, &e);

        if (r < 0 && e.text[0] == '\0')
                abort();
        snapshot_fini(&s);
        while (tar_next(&reader, &entry, nullptr) > 0)
                if (entry.data < bytes || entry.len > len - (size_t)(entry.data - bytes))
                        abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
        CLEANUP(buf_fini) struct buf archive = {};

        (void)tar_is_archive((const char *)data, size);
        read_archive((const char *)data, size);
        tar_add(&archive, BUG_REPORT_DIR "/objects", "nodes.json", (const char *)data, size, 0);
        tar_add(&archive, BUG_REPORT_DIR, "report.json", (const char *)data, size, 0);
        tar_end(&archive);
        read_archive(buf_str(&archive), archive.len);
        return 0;
}
