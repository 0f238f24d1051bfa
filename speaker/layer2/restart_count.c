/* SPDX-License-Identifier: Apache-2.0 */
/* Reads and writes the file that counts restarts; see restart_count.h. */
#include "speaker/layer2/restart_count.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/base/buf.h"
#include "common/runtime/read_file.h"

#define FORMAT    "metallb-speaker-starts 1 %u %" PRIu64 "\n"
#define FORMAT_IN "metallb-speaker-starts 1 %9u %" SCNu64 "%c"
constexpr int TEXT_MAX = 80;
constexpr int STARTS_MAX = 1000;

unsigned restart_count_next(const char *text, uint64_t now_s)
{
        uint64_t last_s;
        unsigned starts;
        char end;

        if (!text || sscanf(text, FORMAT_IN, &starts, &last_s, &end) != 3 || end != '\n' || starts == 0)
                return 1;
        /* A clock that was set back has the same effect as RESTART_COUNT_RESET_S without a restart. */
        if (now_s < last_s || now_s - last_s >= RESTART_COUNT_RESET_S)
                return 2;
        return MIN(starts, STARTS_MAX - 1u) + 1;
}

uint32_t restart_count_delay(unsigned starts, uint32_t failback_ms)
{
        uint32_t ms = failback_ms;

        for (unsigned i = 2; i < starts && ms < RESTART_COUNT_MAX_DELAY_MS; i++)
                ms *= 2;
        return failback_ms == 0 ? 0 : MIN(ms, MAX(failback_ms, RESTART_COUNT_MAX_DELAY_MS));
}

/* Overwrites the file in place. No atomic rename is needed, because the reader rejects an incomplete line. */
static void write_text(const char *path, const char *text)
{
        int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
        ssize_t n;

        if (fd < 0)
                return;
        n = write(fd, text, strlen(text));
        (void)n; /* A failed write only means that the next start uses the configured failback delay. */
        (void)close(fd);
}

unsigned restart_count_record(const char *state_file_path, uint64_t now_s)
{
        CLEANUP(buf_fini) struct buf path = {};
        char text[TEXT_MAX];
        unsigned starts;

        if (state_file_path[0] == '\0')
                return 1;
        buf_addf(&path, "%s.starts", state_file_path);
        starts = restart_count_next(
                read_file_head(text, sizeof(text), buf_str(&path)) < 0 ? nullptr : text, now_s);
        (void)snprintf(text, sizeof(text), FORMAT, starts, now_s);
        write_text(buf_str(&path), text);
        return starts;
}
