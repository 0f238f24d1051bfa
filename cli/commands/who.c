/* SPDX-License-Identifier: Apache-2.0 */
/* The `who` command, which explains the state of one IP: which Services have or had it, and which node announces it.
 * Pure: no I/O, clock or logging. */
#include <errno.h>

#include "cli/commands/internal.h"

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

static bool is_ip_of_node(const struct object *o, const struct ip *ip)
{
        for (size_t i = 0; i < node_of(o)->n_addresses; i++)
                if (ip_equal(&node_of(o)->addresses[i], ip))
                        return true;
        return false;
}

static bool is_in_external_ips(const struct model_service *s, const struct ip *ip)
{
        for (const struct ip *x = s->object->external_ips; x && x->family != IP_NONE; x++)
                if (ip_equal(x, ip))
                        return true;
        return false;
}

static bool find_former_ip(struct former_ip *ret, const struct model_service *s, const struct ip *ip)
{
        const struct former_ips l = former_ips_parse(former_ips_message(s->object));
        const struct former_ip *x = former_ips_find(&l, ip);

        if (!x)
                return false;
        *ret = *x;
        /* The list is out of date if another controller has given the IP back. */
        return !service_find_ingress(s->object->ingress, s->object->n_ingress, ip);
}

static void print_former_owners(
        struct cli_output *out, struct model *m, const struct ip *ip, const char *text)
{
        for (const struct model_service *s = m->services; s; s = s->hh.next) {
                CLEANUP(buf_fini) struct buf note = {};
                struct former_ip x;

                if (!find_former_ip(&x, s, ip))
                        continue;
                former_ips_format_note(&note, &x);
                cli_print_line(
                        out, CLI_COLOR_WARN, "%s is a former IP of %s%s", text, s->key, buf_str(&note));
        }
}

static void encode_former_owners(struct encode_doc *d, const struct model *m, const struct ip *ip)
{
        struct former_ip x;
        char at[32];

        encode_open(d, "formerIPOf", '[');
        for (const struct model_service *s = m->services; s; s = s->hh.next)
                if (find_former_ip(&x, s, ip))
                        encode_string(d, nullptr, s->key);
        encode_close(d, ']');
        encode_open(d, "losses", '[');
        for (const struct model_service *s = m->services; s; s = s->hh.next) {
                const bool is_dated = find_former_ip(&x, s, ip) && x.cause != FORMER_UNKNOWN;

                if (!is_dated)
                        continue;
                encode_open(d, nullptr, '{');
                encode_string(d, "service", s->key);
                encode_string(d, "cause", former_ips_cause_name(x.cause));
                encode_string(d, "time", json_time_format(x.lost_s, at));
                encode_close(d, '}');
        }
        encode_close(d, ']');
}

static void print_unclaimed_ip(
        struct cli_output *out, struct model *m, const struct ip *ip, const char *text, bool has_other_owner)
{
        const struct cluster_pool *pool = cluster_pool_of(m->cluster, ip);

        SNAPSHOT_FOREACH (o, m->snap, SNAP_NODE)
                if (is_ip_of_node(o, ip))
                        cli_print_line(out, CLI_COLOR_WARN, "%s is the IP of node %s", text, o->name);
        for (const struct model_service *s = m->services; s; s = s->hh.next)
                if (is_in_external_ips(s, ip))
                        cli_print_line(out, CLI_COLOR_WARN, "%s is in spec.externalIPs of %s", text, s->key);
        if (!pool) {
                cli_print_line(out, CLI_COLOR_BAD, "%s is in no IPAddressPool", text);
                return;
        }
        for (size_t i = 0; i < pool_of(*pool->object)->n_reserved; i++)
                if (ip_range_has(&pool_of(*pool->object)->reserved[i], ip))
                        cli_print_line(out, CLI_COLOR_WARN, "%s is reserved in pool %s and is never assigned",
                                text, (*pool->object)->name);
        cli_print_line(out, CLI_COLOR_NONE, "%s is in pool %s (%s) and is not assigned%s", text,
                (*pool->object)->name, diagnose_format_ranges(m, pool_of(*pool->object)),
                has_other_owner ? " by this installation" : "");
}

/* Prints the Services that have @ip in their status but are not handled by this installation. */
static int print_other_owners(
        struct cli_output *out, struct model *m, const struct ip *ip, const char *text, bool *any)
{
        for (struct model_service *s = m->services; s; s = s->hh.next) {
                struct diagnose_result result;
                int r;

                if (!service_find_ingress(s->object->ingress, s->object->n_ingress, ip))
                        continue;
                r = diagnose_service(&result, m, s);
                if (r < 0)
                        return r;
                *any = true;
                cli_print(out, CLI_COLOR_BOLD, "%s has %s: ", s->key, text);
                cli_print_line(out, cli_level_color(result.level), "%s", diagnose_summary(m, &result));
        }
        return 0;
}

static int print_document(struct cli_output *out, struct model *m, const struct ip *ip)
{
        const struct cluster_pool *pool = cluster_pool_of(m->cluster, ip);
        struct encode_doc d = { .first = true };
        char text[IP_TEXT_MAX];
        bool is_reserved = false;
        int r = 0;

        encode_open(&d, nullptr, '{');
        encode_string(&d, "ip", ip_format(ip, text));
        encode_string(&d, "pool", pool ? (*pool->object)->name : nullptr);
        for (size_t i = 0; pool && i < pool_of(*pool->object)->n_reserved; i++)
                is_reserved |= ip_range_has(&pool_of(*pool->object)->reserved[i], ip);
        encode_bool(&d, "reserved", is_reserved);
        encode_open(&d, "nodeIPOf", '[');
        SNAPSHOT_FOREACH (o, m->snap, SNAP_NODE)
                if (is_ip_of_node(o, ip))
                        encode_string(&d, nullptr, o->name);
        encode_close(&d, ']');
        encode_open(&d, "externalIPOf", '[');
        for (const struct model_service *s = m->services; s; s = s->hh.next)
                if (is_in_external_ips(s, ip))
                        encode_string(&d, nullptr, s->key);
        encode_close(&d, ']');
        encode_former_owners(&d, m, ip);
        encode_open(&d, "services", '[');
        for (struct model_service *s = m->services; s && r == 0; s = s->hh.next) {
                struct diagnose_result result;

                if (!service_find_ingress(s->object->ingress, s->object->n_ingress, ip))
                        continue;
                r = diagnose_service(&result, m, s);
                encode_open(&d, nullptr, '{');
                if (r == 0)
                        cli_encode_service(&d, m, &result);
                encode_close(&d, '}');
        }
        encode_close(&d, ']');
        cli_finish_document(out, &d, m);
        return r;
}

static int print_owners(struct cli_output *out, struct model *m, const struct ip *ip, const char *text)
{
        const struct model_address *at = model_find_address(m, ip);

        if (!at) {
                bool has_other_owner = false;
                int r = print_other_owners(out, m, ip, text, &has_other_owner);

                if (r == 0)
                        print_unclaimed_ip(out, m, ip, text, has_other_owner);
                return r;
        }
        for (const struct model_claim *c = at->claims; c; c = c->next) {
                struct diagnose_result result;
                int r = diagnose_service(&result, m, c->service);

                if (r < 0)
                        return r;
                print_claim_summary(out, m, &result, c);
                for (size_t i = 0; i < result.n_addresses && !c->next; i++)
                        if (result.addresses[i].claim == c) {
                                cli_print_candidates(out, m, &result.addresses[i]);
                                cli_print_bgp_nodes(out, m, &result.addresses[i]);
                        }
        }
        return 0;
}

int cli_cmd_who(struct cli_output *out, struct model *m, const char *address, struct err *e)
{
        struct ip ip;
        int r;

        if (ip_parse(&ip, address) < 0)
                return err_set(
                        e, -EINVAL, "\"%s\" is not an IP address. For a Service name, use `why`", address);
        if (cli_is_document(out))
                return print_document(out, m, &ip);
        r = print_owners(out, m, &ip, address);
        print_former_owners(out, m, &ip, address);
        return r;
}
