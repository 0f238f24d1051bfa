/* SPDX-License-Identifier: Apache-2.0 */
/* Implements l2adv.h. Pure: no I/O, clock or logging. */
#include "common/diagnose/layer2/l2adv.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/diagnose/describe.h"
#include "common/diagnose/layer2/spare_pool.h"

/* Maximum number of names in one list. The list must be limited because a Kubernetes name can have 253
 * bytes. */
constexpr int NAMES_MAX = 8;
constexpr int NAME_LEN_MAX = 63;

static const struct diagnose_l2adv_result not_checked = { .ok = true,
        .reason = PODS_SPEAKERS_DISABLED_REASON,
        .message = "not checked, because " PODS_SPEAKERS_DISABLED };

struct diagnose_l2adv_input diagnose_l2adv_input_of(
        const struct snapshot *s, const struct announced_speakers *speakers)
{
        const struct snapshot_list *l = s->lists;

        return (struct diagnose_l2adv_input){ .pools = l[SNAP_POOL].v,
                .n_pools = l[SNAP_POOL].n,
                .l2advs = l[SNAP_L2ADV].v,
                .n_l2advs = l[SNAP_L2ADV].n,
                .bgpadvs = l[SNAP_BGPADV].v,
                .n_bgpadvs = l[SNAP_BGPADV].n,
                .has_bgp_peers = l[SNAP_BGPPEER].n > 0,
                .nodes = l[SNAP_NODE].v,
                .n_nodes = l[SNAP_NODE].n,
                .nodes_known = snapshot_knows(s, SNAP_NODE),
                .speakers = speakers,
                .speakers_disabled = pods_speakers_disabled(s) };
}

/* ---- Building messages ---- */

static void PRINTF_LIKE(2, 3) append_message(struct diagnose_l2adv_result *result, const char *fmt, ...)
{
        size_t len = strlen(result->message);
        va_list ap;

        va_start(ap, fmt);
        /* A message that is too long is truncated. */
        (void)vsnprintf(result->message + len, sizeof(result->message) - len, fmt, ap);
        va_end(ap);
}

/* Replaces unprintable characters. A condition that differs when it is read back would be rewritten
 * forever. */
static void sanitize_message(struct diagnose_l2adv_result *result)
{
        for (char *c = result->message; *c; c++)
                if (*c < ' ' || *c > '~')
                        *c = '?';
}

/* A list that is being appended to a message. The first NAMES_MAX names are shown and the others are only
 * counted. */
struct l2adv_name_list {
        struct diagnose_l2adv_result *result;
        size_t n;
};

static void add_name(struct l2adv_name_list *l, const char *prefix, const char *name)
{
        if (l->n < NAMES_MAX)
                append_message(l->result, "%s\"%.*s\"", l->n == 0 ? prefix : ", ", NAME_LEN_MAX, name);
        l->n++;
}

static void end_names(struct l2adv_name_list *l)
{
        if (l->n > NAMES_MAX)
                append_message(l->result, " and %zu more", l->n - NAMES_MAX);
}

/* Starts the description of a problem. The first problem determines the condition's reason. */
static void begin_problem(struct diagnose_l2adv_result *result, const char *reason)
{
        if (!result->ok)
                append_message(result, "; ");
        else
                result->reason = reason;
        result->ok = false;
}

/* ---- Evaluating an L2Advertisement ---- */

static bool selects_some_node(const struct diagnose_l2adv_input *in, const struct selector_list *selectors)
{
        for (size_t i = 0; i < in->n_nodes; i++)
                if (selector_list_matches(selectors, &in->nodes[i]->labels))
                        return true;
        return !in->nodes_known;
}

static bool pool_exists(const struct diagnose_l2adv_input *in, const char *name)
{
        size_t lo = 0, hi = in->n_pools;

        while (lo < hi) {
                size_t mid = lo + (hi - lo) / 2;
                int c = strcmp(name, in->pools[mid]->name);

                if (c == 0)
                        return true;
                if (c < 0)
                        hi = mid;
                else
                        lo = mid + 1;
        }
        return false;
}

static void report_unknown_pools(struct diagnose_l2adv_result *result, const struct diagnose_l2adv_input *in,
        const struct l2adv *l2adv)
{
        struct l2adv_name_list l = { .result = result };

        for (size_t i = 0; i < l2adv->pools.n; i++) {
                if (pool_exists(in, l2adv->pools.v[i]))
                        continue;
                if (l.n == 0)
                        begin_problem(result, "UnknownPools");
                add_name(&l, "IPAddressPool not found: ", l2adv->pools.v[i]);
        }
        end_names(&l);
}

/* Returns true if the speakers of all selected nodes have reported their interfaces and none of them has
 * @interface. */
static bool iface_is_missing(
        const struct diagnose_l2adv_input *in, const struct l2adv *l2adv, const char *interface)
{
        bool any = false;

        for (size_t i = 0; i < in->n_nodes && in->speakers; i++) {
                const struct announced_node *n = announced_find_node(in->speakers, in->nodes[i]->name);

                if (!selector_list_matches(&l2adv->node_selectors, &in->nodes[i]->labels))
                        continue;
                if (!n || n->ifaces_incomplete || str_list_has(&n->ifaces, interface))
                        return false;
                any |= n->ifaces.n > 0;
        }
        return any;
}

static bool has_some_interface(const struct diagnose_l2adv_input *in, const struct l2adv *l2adv)
{
        for (size_t i = 0; i < l2adv->interfaces.n; i++)
                if (!iface_is_missing(in, l2adv, l2adv->interfaces.v[i]))
                        return true;
        return l2adv->interfaces.n == 0;
}

static void report_missing_ifaces(struct diagnose_l2adv_result *result, const struct diagnose_l2adv_input *in,
        const struct l2adv *l2adv)
{
        struct l2adv_name_list l = { .result = result };

        for (size_t i = 0; i < l2adv->interfaces.n; i++) {
                if (!iface_is_missing(in, l2adv, l2adv->interfaces.v[i]))
                        continue;
                if (l.n == 0)
                        begin_problem(result, "UnknownInterfaces");
                add_name(&l, "no selected node has a usable interface named ", l2adv->interfaces.v[i]);
        }
        end_names(&l);
}

/* Appends the advice for the first problem. The message of an invalid spec already says what is expected. */
static void append_fix(struct diagnose_l2adv_result *result)
{
        static const char *const fixes[][2] = {
                { "NoPools", "Create the pool, or correct ipAddressPools or ipAddressPoolSelectors" },
                { "NoNodes", "Label a node to match, or correct nodeSelectors" },
                { "UnknownPools", "Create the pool, or correct ipAddressPools" },
                { "UnknownInterfaces",
                        "Correct spec.interfaces; `kubectl metallb speakers` lists the interfaces" },
        };

        for (size_t i = 0; i < ARRAY_LEN(fixes); i++)
                if (strcmp(result->reason, fixes[i][0]) == 0)
                        append_message(result, ". %s", fixes[i][1]);
}

static void evaluate_l2adv(
        struct diagnose_l2adv_result *ret, const struct diagnose_l2adv_input *in, const struct l2adv *l2adv)
{
        struct l2adv_name_list l = { .result = ret };
        bool any = false;

        *ret = (struct diagnose_l2adv_result){ .ok = true, .reason = "Effective" };
        if (l2adv->error) {
                begin_problem(ret, "InvalidSpec");
                append_message(ret, "invalid and ignored: %s", l2adv->error);
                sanitize_message(ret);
                return;
        }
        if (l2adv->warning) {
                begin_problem(ret, "InvalidSpec");
                append_message(ret, "partly ignored: %s", l2adv->warning);
        }
        if (l2adv->taints_warning) {
                begin_problem(ret, "InvalidSpec");
                append_message(ret, "%s", l2adv->taints_warning);
        }
        for (size_t i = 0; i < in->n_pools && !any; i++)
                any = l2adv_selects_pool(l2adv, in->pools[i]);
        if (!any) {
                begin_problem(ret, "NoPools");
                append_message(ret, "no IPAddressPool is selected");
        }
        if (!selects_some_node(in, &l2adv->node_selectors)) {
                begin_problem(ret, "NoNodes");
                append_message(ret, "no node is selected");
        }
        report_unknown_pools(ret, in, l2adv);
        report_missing_ifaces(ret, in, l2adv);
        append_fix(ret);
        if (ret->ok && l2adv->pools.n == 0 && l2adv->pool_selectors.n == 0) {
                /* Do not list the pools, so that the message stays the same when a pool is added. */
                append_message(ret, "announces the addresses of all pools");
                return;
        }
        for (size_t i = 0; i < in->n_pools && ret->ok; i++)
                if (l2adv_selects_pool(l2adv, in->pools[i]))
                        add_name(&l, "announces the addresses of pools ", in->pools[i]->name);
        end_names(&l);
        sanitize_message(ret);
}

void diagnose_l2adv(
        struct diagnose_l2adv_result *ret, const struct diagnose_l2adv_input *in, const struct l2adv *l2adv)
{
        bool is_moot = in->speakers_disabled && !l2adv_config_error(l2adv);

        if (is_moot)
                *ret = not_checked;
        else
                evaluate_l2adv(ret, in, l2adv);
}

/* ---- Selectors that match nothing yet ---- */

void diagnose_l2adv_add_unmatched(
        struct diagnose_l2adv_result *result, const struct diagnose_l2adv_unmatched *unmatched)
{
        struct l2adv_name_list l = { .result = result };
        const char *sep = result->message[0] != '\0' ? "; " : "";

        if (unmatched->namespaces.n == 0 && !unmatched->ns_selectors && !unmatched->service_selectors)
                return;
        if (result->ok)
                result->reason = "Waiting";
        append_message(result, "%s", sep);
        for (size_t i = 0; i < unmatched->namespaces.n; i++)
                add_name(&l, "these namespaces do not exist yet: ", unmatched->namespaces.v[i]);
        end_names(&l);
        if (unmatched->ns_selectors)
                append_message(
                        result, "%sno namespace matches its namespaceSelectors yet", l.n > 0 ? "; " : "");
        if (unmatched->service_selectors)
                append_message(result, "%sno Service of type LoadBalancer matches its serviceSelectors yet",
                        l.n > 0 || unmatched->ns_selectors ? "; " : "");
        sanitize_message(result);
}

/* ---- Evaluating a pool ---- */

enum l2adv_usability { USABLE, INVALID, NO_NODE, NO_INTERFACE, N_USABILITIES };

static enum l2adv_usability classify_l2adv(const struct diagnose_l2adv_input *in, const struct l2adv *l2adv)
{
        if (l2adv->error || selector_list_all_invalid(&l2adv->service_selectors))
                return INVALID;
        if (!selects_some_node(in, &l2adv->node_selectors))
                return NO_NODE;
        return has_some_interface(in, l2adv) ? USABLE : NO_INTERFACE;
}

static enum l2adv_usability classify_bgpadv(const struct diagnose_l2adv_input *in, const struct bgpadv *adv)
{
        if (adv->error)
                return INVALID;
        return selects_some_node(in, &adv->node_selectors) ? USABLE : NO_NODE;
}

/* These two add the names of the pool's advertisements that have @usability. */
static void add_l2advs(struct l2adv_name_list *l, const char *prefix, const struct diagnose_l2adv_input *in,
        const struct pool *pool, enum l2adv_usability usability)
{
        for (size_t i = 0; i < in->n_l2advs; i++) {
                const struct l2adv *l2adv = l2adv_of(in->l2advs[i]);
                bool matches =
                        l2adv_selects_pool(l2adv, &pool->meta) && classify_l2adv(in, l2adv) == usability;

                if (matches)
                        add_name(l, prefix, l2adv->meta.name);
        }
}

static void add_bgpadvs(struct l2adv_name_list *l, const char *prefix, const struct diagnose_l2adv_input *in,
        const struct pool *pool, enum l2adv_usability usability)
{
        for (size_t i = 0; i < in->n_bgpadvs; i++) {
                const struct bgpadv *adv = bgpadv_of(in->bgpadvs[i]);
                bool matches = bgpadv_selects_pool(adv, &pool->meta) && classify_bgpadv(in, adv) == usability;

                if (matches)
                        add_name(l, prefix, adv->meta.name);
        }
}

/* Returns false if the pool has no usable advertisement. */
static bool list_usable(
        struct diagnose_l2adv_result *ret, const struct diagnose_l2adv_input *in, const struct pool *pool)
{
        struct l2adv_name_list l2 = { .result = ret }, bgp = { .result = ret };

        add_l2advs(&l2, "by L2Advertisements ", in, pool, USABLE);
        end_names(&l2);
        add_bgpadvs(&bgp, l2.n > 0 ? "; by BGPAdvertisements " : "by BGPAdvertisements ", in, pool, USABLE);
        end_names(&bgp);
        return l2.n + bgp.n > 0;
}

void diagnose_l2adv_pool(
        struct diagnose_l2adv_result *ret, const struct diagnose_l2adv_input *in, const struct pool *pool)
{
        static const char *const prefix[N_USABILITIES] = { [INVALID] = "; invalid: ",
                [NO_NODE] = "; selecting no node: ",
                [NO_INTERFACE] = "; naming no existing interface: " };
        const char *kinds = diagnose_advertisement_kinds(in->n_bgpadvs > 0 || in->has_bgp_peers);

        if (in->speakers_disabled) {
                *ret = not_checked;
                return;
        }
        *ret = (struct diagnose_l2adv_result){ .ok = true, .reason = "Advertised" };
        if (list_usable(ret, in, pool))
                return;
        begin_problem(ret, "NotAdvertised");
        append_message(ret, "no valid %s selects this pool, so its IPs are not announced", kinds);
        for (enum l2adv_usability usability = INVALID; usability < N_USABILITIES; usability++) {
                struct l2adv_name_list l = { .result = ret };

                add_l2advs(&l, prefix[usability], in, pool, usability);
                add_bgpadvs(&l, prefix[usability], in, pool, usability);
                end_names(&l);
        }
        append_message(ret, ". Create or correct an %s in the pool's namespace", kinds);
        if (spare_pool_is_likely(
                    pool, &(struct spare_pool_config){ in->pools, in->n_pools, in->l2advs, in->n_l2advs }))
                append_message(ret, ", or set autoAssign: false if Services should use another pool");
}
