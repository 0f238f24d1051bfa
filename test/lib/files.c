/* SPDX-License-Identifier: Apache-2.0 */
/* Implements files.h. */
#include "test/lib/files.h"

#include <limits.h>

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
        cJSON *objects = NULL;
        size_t n;

        ck_assert_ptr_nonnull(f);
        n = fread(text, 1, sizeof(text), f);
        ck_assert_int_eq(fclose(f), 0);
        ck_assert_int_eq(yaml_parse_all(&objects, text, n, NULL), 0);
        return objects;
}
