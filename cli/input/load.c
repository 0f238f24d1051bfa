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

static int read_all(struct buf *ret, const char *path, struct err *e)
{
        int r = strcmp(path, "-") == 0 ? read_file_fd(ret, fileno(stdin), FETCH_FILE_MAX)
                                       : read_file(ret, path, 0, FETCH_FILE_MAX);

        if (r == ERR_TOO_BIG)
                return err_set(e, ERR_TOO_BIG, "larger than %zu bytes", FETCH_FILE_MAX);
        if (r == -EISDIR) /* This is no error, so it leaves no message. */
                return r;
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

static int load_directory(struct snapshot *s, const char *path, bool to_apply, struct err *e)
{
        struct dirent **found;
        int n = scandir(path, &found, is_manifest, alphasort), r = 0;

        if (n < 0)
                return err_set(e, -errno, "%s: %s", path, strerror(errno));
        for (int i = 0; i < n; i++) {
                CLEANUP(buf_fini) struct buf file = {};

                buf_addf(&file, "%s/%s", path, found[i]->d_name);
                if (r == 0)
                        r = fetch_from_file(s, buf_str(&file), to_apply, e);
                free(found[i]);
        }
        free(found);
        return n == 0 ? err_set(e, -ENOENT, "%s: the directory contains no .yaml, .yml or .json file", path)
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

static int check_to_apply(const cJSON *tree, const struct buf *text, struct err *e)
{
        CLEANUP(buf_fini) struct buf problem = {};
        int r = schema_check(tree, &problem);
        bool is_suspect = r < 0 || yaml_errors_has_odd_key(tree);

        if (!is_suspect)
                return 0;
        if (yaml_errors_explain_pasted(e, buf_str(text), text->len))
                return -EINVAL;
        return r < 0 ? err_set(e, r, "%s", buf_str(&problem)) : 0;
}

/* Frees @text as early as possible, because a file may be large. */
static int load_text(struct snapshot *s, struct buf *text, bool to_apply, struct err *e)
{
        CLEANUP(json_deletep) cJSON *tree = nullptr;
        const bool is_bug_report = !to_apply && tar_is_archive(buf_str(text), text->len);
        int r;

        if (is_bug_report)
                return bug_report_read(s, buf_str(text), text->len, e);
        r = parse(&tree, text, e);
        if (r < 0)
                return r;
        r = to_apply ? check_to_apply(tree, text, e) : 0;
        buf_fini(text);
        return r < 0 ? r : snapshot_add_json(s, tree, e);
}

int fetch_from_file(struct snapshot *s, const char *path, bool to_apply, struct err *e)
{
        CLEANUP(buf_fini) struct buf text = {};
        int r = read_all(&text, path, e);

        if (r == -EISDIR)
                return load_directory(s, path, to_apply, e);
        if (r == 0)
                r = load_text(s, &text, to_apply, e);
        return r < 0 ? err_wrap(e, r, "%s", path) : 0;
}
