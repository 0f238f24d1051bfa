/* SPDX-License-Identifier: Apache-2.0 */
/* Implements files.h. */
#include "test/lib/files.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/yaml.h"
#include "test/lib/unit.h"

void files_write(const char *path, const char *text)
{
        FILE *f = fopen(path, "we");

        ck_assert_ptr_nonnull(f);
        ck_assert_int_ge(fputs(text, f), 0);
        ck_assert_int_eq(fclose(f), 0);
}

static const char *join(char out[static PATH_MAX], const char *first, char separator, const char *second)
{
        ck_assert_int_lt(snprintf(out, PATH_MAX, "%s%c%s", first, separator, second), PATH_MAX);
        return out;
}

void files_write_in(const char *dir, const char *name, const char *text)
{
        char path[PATH_MAX];

        files_write(join(path, dir, '/', name), text);
}

void files_replace(const char *path, const char *text)
{
        char temporary[PATH_MAX];

        files_write(join(temporary, path, '.', "new"), text);
        ck_assert_int_eq(rename(temporary, path), 0);
}

void files_replace_in(const char *dir, const char *name, const char *text)
{
        char path[PATH_MAX];

        files_replace(join(path, dir, '/', name), text);
}

cJSON *files_read_manifests(void)
{
        static char text[1 << 20];
        FILE *f = fopen("manifests/metallb.yaml", "re"); /* Tests run in the root of the source tree. */
        cJSON *objects = nullptr;
        size_t n;

        ck_assert_ptr_nonnull(f);
        n = fread(text, 1, sizeof(text), f);
        ck_assert_int_eq(fclose(f), 0);
        ck_assert_int_eq(yaml_parse_all(&objects, text, n, nullptr), 0);
        return objects;
}

void files_expect_golden(const char *path, const char *got)
{
        static char text[1 << 20];
        const char *update = getenv("UPDATE_GOLDEN"), *want = text;
        FILE *file;

        if (update && strcmp(update, "1") == 0)
                files_replace(path, got);
        file = fopen(path, "re");
        ck_assert_msg(file, "cannot read %s", path);
        text[fread(text, 1, sizeof(text) - 1, file)] = '\0';
        ck_assert_int_eq(fclose(file), 0);
        for (int number = 1; *want || *got; number++) {
                const size_t n = strcspn(want, "\n"), step = n + (want[n] == '\n');

                ck_assert_msg(strncmp(want, got, n + 1) == 0,
                        "\n%s:%d:\n-%.*s\n+%.*s\nIf the change is intended, run the test with UPDATE_GOLDEN=1 and review the diff.",
                        path, number, (int)n, want, (int)strcspn(got, "\n"), got);
                want += step;
                got += step;
        }
}
