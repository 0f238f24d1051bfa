/* SPDX-License-Identifier: Apache-2.0 */
/* The `who` command, which explains the state of one IP: which Services have it and which node announces it.
 * Pure: no I/O, clock or logging. */
#include <errno.h>

#include "cli/internal.h"

/* Prints the one-line diagnosis of one IP of a Service (@c), followed by the Service's other warnings and
 * errors. If that line is itself a warning or an error, all other findings of the Service follow. */
static void print_claim_summary(struct cli_output *out, struct model *m, const struct diagnose_result *result,
        const struct model_claim *c)
{
        enum diagnose_level level;
        const char *text = diagnose_claim_summary(m, result, c, &level);

        cli_print(out, CLI_COLOR_BOLD, "%s: ", result->service->key);
        cli_print_line(out, cli_level_color(level), "%s", text);
        for (size_t i = 0; i < result->n_findings; i++)
                if (result->findings[i].text != text &&
                        (level >= DIAGNOSE_WARNING || result->findings[i].level >= DIAGNOSE_WARNING))
                        cli_print_line(out, CLI_COLOR_NONE, "  %s", result->findings[i].text);
}

static void print_unclaimed_ip(
        struct cli_output *out, struct model *m, const struct ip *ip, const char *text, bool has_other_owner)
{
        const struct cluster_pool *pool = cluster_pool_of(m->cluster, ip);

        SNAPSHOT_FOREACH(o, m->snap, SNAP_NODE)
        for (size_t i = 0; i < node_of(o)->n_addresses; i++)
                if (ip_equal(&node_of(o)->addresses[i], ip))
                        cli_print_line(out, CLI_COLOR_WARN, "%s is the address of node %s", text, o->name);
        for (const struct model_service *s = m->services; s; s = s->hh.next)
                for (const struct ip *x = s->object ? s->object->external_ips : NULL;
                        x && x->family != IP_NONE; x++)
                        if (ip_equal(x, ip))
                                cli_print_line(
                                        out, CLI_COLOR_WARN, "%s is in spec.externalIPs of %s", text, s->key);
        if (!pool) {
                cli_print_line(out, CLI_COLOR_BAD, "%s is in no IPAddressPool", text);
                return;
        }
        for (size_t i = 0; i < pool_of(*pool->object)->n_reserved; i++)
                if (ip_range_has(&pool_of(*pool->object)->reserved[i], ip))
                        cli_print_line(out, CLI_COLOR_WARN, "%s is reserved on pool %s: nobody is given it",
                                text, (*pool->object)->name);
        cli_print_line(out, CLI_COLOR_NONE, "%s is in pool %s (%s) and no Service %sholds it", text,
                (*pool->object)->name, diagnose_format_ranges(m, pool_of(*pool->object)),
                has_other_owner ? "of ours " : "");
}

/* Prints the Services that have @ip in their status but are not handled by this installation. */
static int print_other_owners(
        struct cli_output *out, struct model *m, const struct ip *ip, const char *text, bool *any)
{
        for (struct model_service *s = m->services; s; s = s->hh.next) {
                struct diagnose_result result;
                int r;

                if (!s->object || !service_find_ingress(s->object->ingress, s->object->n_ingress, ip))
                        continue;
                r = diagnose_service(&result, m, s);
                if (r < 0)
                        return r;
                *any = true;
                cli_print(out, CLI_COLOR_BOLD, "%s holds %s: ", s->key, text);
                cli_print_line(out, cli_level_color(result.level), "%s", diagnose_summary(m, &result));
        }
        return 0;
}

int cli_cmd_who(struct cli_output *out, struct model *m, const char *address, struct err *e)
{
        const struct model_address *at;
        struct ip ip;

        if (ip_parse(&ip, address) < 0)
                return err_set(e, -EINVAL, "\"%s\" is no IP address", address);
        at = model_find_address(m, &ip);
        if (!at) {
                bool has_other_owner = false;
                int r = print_other_owners(out, m, &ip, address, &has_other_owner);

                if (r == 0)
                        print_unclaimed_ip(out, m, &ip, address, has_other_owner);
                return r;
        }
        for (const struct model_claim *c = at->claims; c; c = c->next) {
                struct diagnose_result result;
                int r = diagnose_service(&result, m, c->service);

                if (r < 0)
                        return r;
                print_claim_summary(out, m, &result, c);
                for (size_t i = 0; i < result.n_addresses && r == 0 && !c->next; i++)
                        if (result.addresses[i].claim == c)
                                r = cli_print_candidates(out, m, &result.addresses[i]);
                if (r < 0)
                        return r;
        }
        return 0;
}
