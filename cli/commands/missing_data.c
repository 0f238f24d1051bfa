/* SPDX-License-Identifier: Apache-2.0 */
/* The notes that follow a command's output and name the data that the command could not read. Pure: no I/O,
 * clock or logging. */

#include "cli/commands/internal.h"
#include "common/diagnose/completeness.h"

static bool any_service_has_ip(const struct snapshot *s)
{
        SNAPSHOT_FOREACH (o, s, SNAP_SERVICE)
                if (service_of(o)->n_ingress > 0)
                        return true;
        return false;
}

/* Users of layer 2 alone need no permissions for the BGP kinds. */
static bool matters(const struct snapshot *s, enum snapshot_kind kind)
{
        bool lacks_layer2 = snapshot_knows(s, SNAP_L2ADV) && s->lists[SNAP_L2ADV].n == 0;

        if (snapshot_kind_is_bgp(kind))
                return snapshot_uses_bgp(s) || lacks_layer2;
        return kind != SNAP_L2STATUS || !snapshot_uses_only_bgp(s);
}

static const char *note_about_list(
        struct arena *a, const struct snapshot *s, unsigned kinds, enum snapshot_kind kind)
{
        const char *plural = snapshot_types[kind].api->plural;
        bool is_missing_from_files = (kinds & (1u << kind)) && completeness_files_lack(s, kind);

        if (s->lists[kind].state == SNAP_DENIED)
                return bounded_printf(a, "not allowed to read %s, so this result may be incomplete", plural);
        if (s->lists[kind].state == SNAP_FAILED)
                return bounded_printf(a, "%s could not be read: %s", plural, s->lists[kind].error);
        if (!is_missing_from_files)
                return nullptr;
        if (kind == SNAP_ENDPOINTSLICE)
                return "the files contain no EndpointSlice: every Service is assumed to have endpoints on every node";
        if (kind == SNAP_L2STATUS && any_service_has_ip(s))
                return "the files contain no ServiceL2Status: either no node announces a Service, or these objects were not saved";
        return nullptr;
}

const char *cli_missing_data_note(struct arena *a, const struct snapshot *s, unsigned kinds, size_t i)
{
        assert(i < CLI_N_MISSING_DATA_NOTES);
        if (i < SNAP_KINDS)
                return matters(s, i) ? note_about_list(a, s, kinds, i) : nullptr;
        if (i == SNAP_KINDS && s->n_undecodable > 0)
                return bounded_printf(
                        a, "%zu objects could not be decoded and are ignored", s->n_undecodable);
        if (i == SNAP_KINDS + 1 && s->class_unknown)
                return "the loadBalancerClass of this installation is unknown. Pass it with --lb-class";
        return nullptr;
}

void cli_print_missing_data(struct cli_output *out, const struct snapshot *s, unsigned kinds)
{
        for (size_t i = 0; i < CLI_N_MISSING_DATA_NOTES; i++) {
                const char *note = cli_missing_data_note(out->arena, s, kinds, i);

                if (note)
                        cli_print_line(out, CLI_COLOR_DIM, "(%s)", note);
        }
}

void cli_finish_document(struct cli_output *out, struct encode_doc *d, const struct model *m)
{
        encode_open(d, "notes", '[');
        for (size_t i = 0; i < CLI_N_MISSING_DATA_NOTES; i++)
                encode_string(d, nullptr, cli_missing_data_note(m->arena, m->snap, 0, i));
        encode_close(d, ']');
        encode_close(d, '}');
        encode_finish(d, out->buf, out->format);
}
