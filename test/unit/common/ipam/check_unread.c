/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the rule for every limit of a Service: what is not read neither takes anything away nor grants anything.
 *
 * Each case is planned twice, as it is and with padding that has no effect on the outcome for a reader without
 * limits. The padded Service must keep whatever the plain one keeps, and must get nothing that the plain one does
 * not get. Padding within what is read changes nothing at all. */
#include <string.h>

#include "common/api/field_mask.h"
#include "common/api/l2adv.h"
#include "common/api/misc.h"
#include "common/ipam/plan.h"
#include "test/lib/kube/objects.h"
#include "test/lib/unit.h"

#define IP     "10.0.0.8"
#define HAS_IP "'loadBalancer':{'ingress':[{'ip':'" IP "'}]}"

enum part { LABELS, NS_LABELS, ANNOTATIONS, KEY, SELECTOR, PORTS };

static const struct padding {
        enum part part;
        int size;
        bool is_read;
} paddings[] = {
        { LABELS, 300, true },
        { LABELS, SERVICE_LABELS_MAX, false },
        { NS_LABELS, OBJECT_LABELS_MAX + 1, false },
        { ANNOTATIONS, 70, true },
        { ANNOTATIONS, 9000, true },
        { KEY, SERVICE_TEXT_MAX, true },
        { KEY, 200000, true },
        { SELECTOR, SERVICE_SELECTOR_MAX, false },
        { PORTS, SERVICE_PORTS_MAX, false },
}, none = { LABELS, 0, true };

struct scenario {
        int op, label, key, selector, port; /* Each of the last four is 0 or 1. The neighbor has 0. */
        bool has_ip, is_neighbor_first;
};

static const char *const expressions[] = { "'operator':'In','values':['0']",
        "'operator':'NotIn','values':['0']", "'operator':'Exists'", "'operator':'DoesNotExist'" };

/* Padding comes first, as it does if the API server sorts it before the keys that matter. */
static void pad_map(struct buf *b, const struct padding *p, enum part part, const char *prefix)
{
        for (int i = 0; p->part == part && i < p->size; i++)
                buf_addf(b, "'%sa%d':'',", prefix, i);
}

static void add_labels(struct buf *b, const struct scenario *c, const struct padding *p, enum part part)
{
        buf_adds(b, "'labels':{");
        pad_map(b, p, part, "");
        buf_addf(b, "'%s':'%d'}", c->op < 2 || c->label ? "z" : "y", c->label);
}

static struct object *make_service(
        const char *name, const struct scenario *c, const struct padding *p, const char *status)
{
        CLEANUP(buf_fini) struct buf meta = {}, spec = {};

        add_labels(&meta, c, p, LABELS);
        buf_adds(&meta, ",'annotations':{");
        pad_map(&meta, p, ANNOTATIONS, "metallb.io/");
        buf_addf(&meta, "'metallb.io/allow-shared-ip':'%0*d','" PLAN_POOL_ANNOTATION "':'p'}",
                p->part == KEY ? p->size + 1 : 1, c->key);
        buf_adds(&spec,
                "'type':'LoadBalancer','clusterIPs':['10.96.0.1'],'externalTrafficPolicy':'Local','selector':{");
        pad_map(&spec, p, SELECTOR, "");
        buf_addf(&spec, "'z':'%d'},'ports':[", c->selector);
        for (int i = 0; p->part == PORTS && i < p->size; i++)
                buf_addf(&spec, "{'port':%d},", 1000 + i);
        buf_addf(&spec, "{'port':%d}]", 80 + c->port);
        return object_make_listed_service(&(struct object_text){ "d", name, 0, meta.p, spec.p, status });
}

static struct object *make_namespace(const struct scenario *c, const struct padding *p)
{
        CLEANUP(buf_fini) struct buf text = {}, pruned = {};

        buf_adds(&text, "{'metadata':{'name':'d',");
        add_labels(&text, c, p, NS_LABELS);
        buf_adds(&text, "}}");
        for (char *q = text.p; (q = strchr(q, '\''));)
                *q = '"';
        json_prune(&(struct json_pruner){ .root = field_mask_of(&resource_namespaces), .out = &pruned },
                text.p, text.len);
        return object_from(metadata_decode, "%s", pruned.p);
}

static bool ends_with_ip(struct ipam *m, const struct object *service, const struct object *ns)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(1024);
        struct plan p;

        plan_service(&p, a, m, &(struct plan_conf){ .lb_class = "" },
                &(struct plan_input){ service_of(service), &ns->labels }, 0);
        return p.n_ingress > 0;
}

/* True if the Service and its neighbor both end with the pool's only IP. One of them has it already. */
static bool share_ip(const struct scenario *c, const struct padding *p)
{
        const struct padding *common = p->part == PORTS ? &none : p;
        const bool has_ip[] = { c->has_ip || !c->is_neighbor_first, c->has_ip || c->is_neighbor_first };
        CLEANUP(object_freep)
        struct object *pool =
                object_from(pool_decode, "{'metadata':{'name':'p'},'spec':{'addresses':['" IP "/32']}}");
        CLEANUP(object_freep) struct object *s = make_service("s", c, p, has_ip[0] ? HAS_IP : "");
        CLEANUP(object_freep)
        struct object *neighbor = make_service("n", &(struct scenario){}, common, has_ip[1] ? HAS_IP : "");
        CLEANUP(ipam_freep) struct ipam *m = ipam_new(&(struct ipam_conf){});

        ipam_set_pools(m, (const struct pool *[]){ pool_of(pool) }, 1, 0);
        ck_assert(ends_with_ip(m, c->is_neighbor_first ? neighbor : s, pool));
        return ends_with_ip(m, c->is_neighbor_first ? s : neighbor, pool);
}

/* True if the Service ends with an IP of a pool that has a selector. */
static bool is_served(const struct scenario *c, const struct padding *p)
{
        CLEANUP(object_freep)
        struct object *pool = object_from(pool_decode,
                "{'metadata':{'name':'p'},'spec':{'addresses':['" IP
                "/32'],'serviceAllocation':{'namespaces':['%s'],"
                "'%sSelectors':[{'matchExpressions':[{'key':'z',%s}]}]}}}",
                p->part == NS_LABELS ? "other" : "d", p->part == NS_LABELS ? "namespace" : "service",
                expressions[c->op]);
        CLEANUP(object_freep)
        struct object *s = make_service("s", c, p, c->has_ip ? HAS_IP : ""), *ns = make_namespace(c, p);
        CLEANUP(ipam_freep) struct ipam *m = ipam_new(&(struct ipam_conf){});

        ipam_set_pools(m, (const struct pool *[]){ pool_of(pool) }, 1, 0);
        ipam_set_namespaces(m, (const struct object *[]){ ns }, 1);
        return ends_with_ip(m, s, ns);
}

/* True if an advertisement with a selector applies to the Service, as the speakers decode it. */
static bool is_advertised(const struct scenario *c, const struct padding *p)
{
        CLEANUP(buf_fini) struct buf meta = {}, status = {};
        CLEANUP(object_freep)
        struct object *
                s = nullptr,
               *adv = object_from(l2adv_decode,
                       "{'metadata':{'name':'a'},'spec':{'serviceSelectors':[{'matchExpressions':[{'key':'z',%s}]}]}}",
                       expressions[c->op]);

        add_labels(&meta, c, p, LABELS);
        buf_addf(&status, "'conditions':[{'type':'metallb.io/Announced','status':'%s'}]",
                c->has_ip ? "True" : "False");
        s = object_make(service_decode_announced,
                &(struct object_text){ "d", "s", 0, meta.p, "'type':'LoadBalancer'", status.p });
        return selector_list_matches(&l2adv_of(adv)->service_selectors, &s->labels);
}

static void check_rule(bool (*outcome)(const struct scenario *c, const struct padding *p),
        const struct scenario *c, const struct padding *p)
{
        const bool plain = outcome(c, &(struct padding){ .part = p->part }), padded = outcome(c, p);

        if (c->has_ip || p->is_read)
                ck_assert_msg(padded || !plain, "the padding takes something away");
        if (!c->has_ip || p->is_read)
                ck_assert_msg(plain || !padded, "the padding grants something");
}

TEST(padding_takes_nothing_and_grants_nothing, .rows = ARRAY_LEN(paddings))
{
        const struct padding *p = &paddings[_i];

        for (int bits = 0; bits < 16; bits++) {
                const int difference = bits >> 2;
                const struct scenario c = { .op = difference,
                        .label = bits >> 1 & 1,
                        .has_ip = bits & 1,
                        .is_neighbor_first = bits >> 1 & 1,
                        .key = difference == 1,
                        .selector = difference == 2,
                        .port = difference != 3 };

                check_rule(p->part <= NS_LABELS ? is_served : share_ip, &c, p);
                if (p->part == LABELS)
                        check_rule(is_advertised, &c, p);
        }
}

TEST(pool_annotation_is_read_among_many)
{
        CLEANUP(object_freep)
        struct object *s =
                make_service("s", &(struct scenario){}, &(struct padding){ ANNOTATIONS, 70, true }, HAS_IP);

        ck_assert_str_eq(kv_get(&s->annotations, PLAN_POOL_ANNOTATION), "p");
        ck_assert_int_eq(service_of(s)->exceeded, SERVICE_LIMIT_ANNOTATIONS);
}

UNIT_MAIN(.timeout_s = 60);
