/* SPDX-License-Identifier: Apache-2.0 */
/* Implements fetch_from_file() of fetch.h: loads a snapshot from YAML or JSON files, directories or stdin. */
#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/bug_report/bug_report.h"
#include "cli/bug_report/tar.h"
#include "cli/input/fetch.h"
#include "cli/input/schema.h"
#include "cli/input/yaml_errors.h"
#include "common/base/buf.h"
#include "common/base/yaml.h"
#include "common/diagnose/completeness.h"
#include "common/runtime/read_file.h"

/* Appends "PATH: PROBLEM". The path is kept out of struct err, because a long one would cut off the problem. */
static int fail(struct buf *message, int code, const char *path, const char *problem)
{
        buf_addf(message, "%s%s%s", path, problem[0] ? ": " : "", problem);
        return code;
}

static int read_all(struct buf *ret, const char *path, struct err *e)
{
        int r = strcmp(path, "-") == 0 ? read_file_fd(ret, fileno(stdin), FETCH_FILE_MAX)
                                       : read_file(ret, path, 0, FETCH_FILE_MAX);

        if (r == ERR_TOO_BIG)
                return err_set(e, ERR_TOO_BIG, "larger than %zu bytes", FETCH_FILE_MAX);
        return r < 0 ? err_set(e, r, "%s", strerror(-r)) : 0;
}

/* Selects directory entries as kubectl does: files that end in .yaml, .yml or .json, and no subdirectories.
 * The caller reads them in alphabetical order. */
static int is_manifest(const struct dirent *d)
{
        const char *dot = strrchr(d->d_name, '.');

        return dot && d->d_type != DT_DIR &&
                (strcmp(dot, ".yaml") == 0 || strcmp(dot, ".yml") == 0 || strcmp(dot, ".json") == 0);
}

static int load_directory(struct snapshot *s, const char *path, bool to_apply, struct buf *message)
{
        struct dirent **found;
        int n = scandir(path, &found, is_manifest, alphasort), r = 0;

        if (n < 0)
                return fail(message, -errno, path, strerror(errno));
        for (int i = 0; i < n; i++) {
                CLEANUP(buf_fini) struct buf file = BUF_INIT;

                buf_addf(&file, "%s/%s", path, found[i]->d_name);
                if (r == 0)
                        r = fetch_from_file(s, buf_str(&file), to_apply, message);
                free(found[i]);
        }
        free(found);
        return n == 0 ? fail(message, -ENOENT, path, "the directory contains no .yaml, .yml or .json file")
                      : r;
}

/* Tries the JSON parser first, because it is faster and accepts larger files. Parses anything else as YAML. */
static int parse(cJSON **ret, const struct buf *text, struct err *e)
{
        int r = json_parse(ret, buf_str(text), text->len);

        if (r == ERR_MALFORMED)
                r = json_parse_all(ret, buf_str(text), text->len);
        if (r < 0)
                r = yaml_parse_large(ret, buf_str(text), text->len, FETCH_FILE_MAX / 10, e);
        if (r == ERR_TOO_BIG && text->len > FETCH_FILE_MAX / 10)
                (void)err_set(e, r, "not valid JSON, and too large for YAML: save it again with -o json");
        if (r == ERR_MALFORMED)
                r = yaml_errors_explain(e, buf_str(text), text->len);
        if (r == 0 && !completeness_list_is_intact(*ret))
                r = err_set(e, -ENODATA, "the file is truncated");
        return r;
}

static int check_to_apply(const cJSON *tree, const struct buf *text, const char *path, struct buf *message)
{
        CLEANUP(buf_fini) struct buf problem = BUF_INIT;
        struct err e = { "" };
        int r = schema_check(tree, &problem);
        bool is_suspect = r < 0 || yaml_errors_has_odd_key(tree);

        if (!is_suspect)
                return 0;
        if (yaml_errors_explain_pasted(&e, buf_str(text), text->len))
                return fail(message, -EINVAL, path, e.text);
        return r < 0 ? fail(message, r, path, buf_str(&problem)) : 0;
}

int fetch_from_file(struct snapshot *s, const char *path, bool to_apply, struct buf *message)
{
        CLEANUP(json_deletep) cJSON *tree = NULL;
        CLEANUP(buf_fini) struct buf text = BUF_INIT;
        struct err e = { "" };
        int r = read_all(&text, path, &e);

        if (r == -EISDIR)
                return load_directory(s, path, to_apply, message);
        if (r < 0)
                return fail(message, r, path, e.text);
        if (!to_apply && tar_is_archive(buf_str(&text), text.len)) {
                r = bug_report_read(s, buf_str(&text), text.len, &e);
                return r < 0 ? fail(message, r, path, e.text) : 0;
        }
        r = parse(&tree, &text, &e);
        if (r < 0)
                return fail(message, r, path, e.text);
        r = to_apply ? check_to_apply(tree, &text, path, message) : 0;
        if (r < 0)
                return r;
        buf_fini(&text);
        r = snapshot_add_json(s, tree, &e);
        return r < 0 ? fail(message, r, path, e.text) : 0;
}
