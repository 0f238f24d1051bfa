/* SPDX-License-Identifier: Apache-2.0 */
/* Implements bug_report_read() of bug_report.h. The archive comes from another person and is not trusted. Pure: no
 * I/O, clock or logging. */
#include <stdio.h>
#include <string.h>

#include "cli/bug_report/bug_report.h"
#include "cli/bug_report/tar.h"
#include "common/diagnose/namespace.h"

/* The end of the year 9999. Differences of times must not overflow. */
constexpr int64_t TIME_MAX_S = 253402300799;

/* Returns the path below BUG_REPORT_DIR, or "" for a file outside it. */
static const char *path_in_report(const char *path)
{
        const char *at = strstr(path, BUG_REPORT_DIR "/");

        return at ? at + strlen(BUG_REPORT_DIR "/") : "";
}

static int parse_entry(cJSON **ret, const struct tar_entry *entry, struct err *e)
{
        int r = entry->len > BUG_REPORT_LIST_MAX ? ERR_TOO_BIG : json_parse(ret, entry->data, entry->len);

        if (r == ERR_TOO_BIG)
                return err_set(e, r, "%s is larger than %zu MiB or is nested too deeply", entry->path,
                        BUG_REPORT_LIST_MAX >> 20);
        return r == ERR_MALFORMED ? err_set(e, r, "%s is not valid JSON", entry->path) : r;
}

static void mark_missing(struct snapshot *s, const cJSON *missing)
{
        const char *part = json_str_at(missing, "part", "");
        bool denied = false;

        (void)json_bool(missing, "denied", &denied);
        if (strcmp(part, "deployments") == 0)
                part = snapshot_types[SNAP_WORKLOAD].api->plural;
        for (size_t k = 0; k < SNAP_STATUS_MANAGER; k++) {
                if (strcmp(part, snapshot_types[k].api->plural) != 0)
                        continue;
                s->lists[k].state = denied ? SNAP_DENIED : SNAP_FAILED;
                (void)snprintf(s->lists[k].error, sizeof(s->lists[k].error), "%s",
                        json_str_at(missing, "reason", ""));
        }
}

static int apply_manifest(struct snapshot *s, const cJSON *manifest, struct err *e)
{
        const cJSON *missing;
        int64_t time_s = json_int_clamped(manifest, "unixTime", 0);

        if (!manifest)
                return err_set(e, ERR_MALFORMED,
                        "the archive has no " BUG_REPORT_DIR
                        "/report.json. Create it with `kubectl metallb bug-report`");
        if (json_int_clamped(manifest, "format", 0) != BUG_REPORT_FORMAT)
                return err_set(e, ERR_MALFORMED, "the bug report has an unknown format. Upgrade this plugin");
        namespace_set(s, json_str_at(manifest, "namespace", ""));
        if (time_s > 0 && time_s <= TIME_MAX_S)
                s->now_s = time_s;
        cJSON_ArrayForEach (missing, json_at(manifest, "missing"))
                mark_missing(s, missing);
        return 0;
}

int bug_report_read(struct snapshot *s, const char *bytes, size_t len, struct err *e)
{
        CLEANUP(json_deletep) cJSON *manifest = nullptr;
        struct tar_reader reader = { .bytes = bytes, .len = len };
        struct tar_entry entry;
        int r;

        while ((r = tar_next(&reader, &entry, e)) > 0) {
                const char *path = path_in_report(entry.path);
                CLEANUP(json_deletep) cJSON *list = nullptr;

                if (strcmp(path, "report.json") == 0 && !manifest)
                        r = parse_entry(&manifest, &entry, e);
                /* The tar of macOS adds files that start with a dot. */
                else if (strncmp(path, "objects/", 8) == 0 && path[8] != '.')
                        r = parse_entry(&list, &entry, e);
                if (list)
                        r = snapshot_add_json(s, list, e);
                if (r < 0)
                        return r;
        }
        return r < 0 ? r : apply_manifest(s, manifest, e);
}
