/* SPDX-License-Identifier: Apache-2.0 */
/* Implements plan_ignored.h. Pure: no I/O, clock or logging. */
#include "cli/commands/plan_ignored.h"

static bool ignores_any(const struct snapshot *files)
{
        return files->lists[SNAP_SERVICE].n + files->lists[SNAP_NODE].n > 0;
}

/* Returns a text such as "Nodes n1, n2", or "". */
static const char *describe_kind(struct model *m, const struct snapshot *files, enum snapshot_kind kind)
{
        struct diagnose_name_list names = { .model = m };

        SNAPSHOT_FOREACH (o, files, kind)
                diagnose_add_name(&names,
                        o->ns[0] != '\0' ? bounded_printf(m->arena, "%s/%s", o->ns, o->name) : o->name);
        if (names.n == 0)
                return "";
        return bounded_printf(m->arena, "%s%s %s", snapshot_types[kind].api->kind, names.n > 1 ? "s" : "",
                diagnose_names_text(&names));
}

const char *plan_ignored_describe(struct model *m, const struct plan_apply *apply)
{
        const char *services = describe_kind(m, apply->files, SNAP_SERVICE);
        const char *nodes = describe_kind(m, apply->files, SNAP_NODE);
        const bool has_both = services[0] != '\0' && nodes[0] != '\0';

        if (!ignores_any(apply->files))
                return nullptr;
        return bounded_printf(m->arena, "ignored in the files: %s%s%s%s", services,
                apply->compares_spread_groups ? " (except for the spread group)" : "", has_both ? "; " : "",
                nodes);
}

static void encode_kind(struct encode_doc *d, const struct snapshot *files, enum snapshot_kind kind)
{
        SNAPSHOT_FOREACH (o, files, kind) {
                encode_open(d, nullptr, '{');
                encode_string(d, "kind", snapshot_types[kind].api->kind);
                encode_string(d, "namespace", o->ns[0] != '\0' ? o->ns : nullptr);
                encode_string(d, "name", o->name);
                encode_close(d, '}');
        }
}

void plan_ignored_encode(struct encode_doc *d, const struct plan_apply *apply)
{
        if (!ignores_any(apply->files))
                return;
        encode_open(d, "ignored", '[');
        encode_kind(d, apply->files, SNAP_SERVICE);
        encode_kind(d, apply->files, SNAP_NODE);
        encode_close(d, ']');
}
