/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the restart counter and the failback delay that results from the count. */
#include "speaker/layer2/restart_count.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "test/lib/unit.h"

constexpr int NOW = 1735689600;
#define PREFIX "metallb-speaker-starts 1 "

static const struct {
        const char *text;
        unsigned starts;
} files[] = {
        { nullptr, 1 },
        { PREFIX "1 1735689599\n", 2 },
        { PREFIX "4 1735689001\n", 5 },
        { PREFIX "4 1735689000\n", 2 }, /* The last start was long enough ago to reset the count. */
        { PREFIX "4 1735689600\n", 5 },
        { PREFIX "4 1735689601\n", 2 }, /* The timestamp is in the future. */
        { PREFIX "999999999 1735689600\n", 1000 },
        { "", 1 },
        { PREFIX "4 1735689600", 1 }, /* The line is incomplete. */
        { PREFIX "4 17356\n", 2 },
        { PREFIX "0 1735689600\n", 1 },
        { PREFIX "x 1735689600\n", 1 },
        { "metallb-speaker-starts 2 4 1735689600\n", 1 },
        { "\x7f"
          "ELF",
                1 },
};

TEST(counts_consecutive_starts, .rows = ARRAY_LEN(files))
{
        ck_assert_msg(restart_count_next(files[_i].text, NOW) == files[_i].starts, "%s: %u",
                files[_i].text ? files[_i].text : "none", restart_count_next(files[_i].text, NOW));
}

static const struct {
        unsigned starts;
        uint32_t failback_ms, delay_ms;
} delays[] = {
        { 1, 30000, 30000 },
        { 2, 30000, 30000 },
        { 3, 30000, 60000 },
        { 4, 30000, 120000 },
        { 6, 30000, 300000 },
        { 1000, 30000, 300000 },
        { 1000, 0, 0 },
        { 1000, 1, 300000 },
        { 1, 3600000, 3600000 },
        { 9, 3600000, 3600000 }, /* Never shorter than the configured delay. */
};

TEST(delay_grows_with_restarts, .rows = ARRAY_LEN(delays))
{
        ck_assert_uint_eq(
                restart_count_delay(delays[_i].starts, delays[_i].failback_ms), delays[_i].delay_ms);
}

TEST(count_persists_in_file)
{
        char dir[] = "/tmp/ringlives-XXXXXX", path[64], file[80];

        ck_assert_ptr_nonnull(mkdtemp(dir));
        (void)snprintf(path, sizeof(path), "%s/announced", dir);
        (void)snprintf(file, sizeof(file), "%s.starts", path);
        ck_assert_uint_eq(restart_count_record(path, NOW), 1);
        ck_assert_uint_eq(restart_count_record(path, NOW + 5), 2);
        ck_assert_uint_eq(restart_count_record(path, NOW + 10), 3);
        ck_assert_uint_eq(restart_count_record(path, NOW + 10 + RESTART_COUNT_RESET_S), 2);
        ck_assert_uint_eq(restart_count_record("", NOW), 1);
        ck_assert_int_eq(unlink(file), 0);
        /* A directory in place of the file can be neither read nor written. */
        ck_assert_int_eq(mkdir(file, 0700), 0);
        ck_assert_uint_eq(restart_count_record(path, NOW), 1);
        ck_assert_int_eq(rmdir(file), 0);
        ck_assert_int_eq(rmdir(dir), 0);
        ck_assert_uint_eq(restart_count_record(path, NOW), 1);
}

UNIT_MAIN();
