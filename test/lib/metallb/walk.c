/* SPDX-License-Identifier: Apache-2.0 */
/* Implements walk.h. In the texts, ' stands for ". */
#include "test/lib/metallb/walk.h"

#include <check.h>
#include <stdio.h>
#include <string.h>

#include "common/base/buf.h"

constexpr int N_POOLS = 3;
constexpr int N_ADVS = 3;
constexpr int N_PEERS = 2;
constexpr int N_SERVICES = 4;

#define MATCH(field, key, value) "'" field "Selectors':[{'matchLabels':{'" key "':'" value "'}}],"
#define BAD_SELECTOR(field) "'" field "Selectors':[{'matchExpressions':[{'key':'zone','operator':'In'}]}],"
#define PICK(w, ...)        pick(w, (const char *const[]){ __VA_ARGS__, nullptr })

struct draft { /* The members of an object's parts, each followed by a comma. */
        struct buf metadata, spec, rest;
};

static unsigned draw(struct walk *w, unsigned n)
{
        return (unsigned)rng_below(&w->rng, n);
}

static const char *pick(struct walk *w, const char *const *choices)
{
        unsigned n = 0;

        while (choices[n])
                n++;
        return choices[draw(w, n)];
}

/* ---- Drafts of each kind of object. @i is its index within the kind, which a rename does not change. ---- */

static void draft_pool(struct walk *w, struct draft *d, unsigned i, bool is_mistake)
{
        static const char *const cidrs[N_POOLS] = { "10.0.0.0/24", "10.0.1.0/26", "10.9.0.0/24" };

        buf_addf(&d->metadata, "'labels':{'tier':'%s'},", PICK(w, "x", "y"));
        buf_addf(&d->spec, "'addresses':['%s'%s],", cidrs[i], is_mistake ? ",'typo'" : "");
}

static void draft_community(struct walk *w, struct draft *d, unsigned, bool is_mistake)
{
        buf_addf(&d->spec, "'communities':[{'name':'inner','value':'%s'}],",
                is_mistake ? "typo" : PICK(w, "65000:1", "65000:2"));
}

/* Of two members with one key, the first counts. */
static void draft_adv(struct walk *w, struct draft *d, unsigned, bool is_mistake)
{
        const char *mistake = PICK(w, "'communities':['no-export'],", "'communities':['65000:10','1:x'],",
                "'aggregationLength':8,", "'peers':['r0','r0'],", BAD_SELECTOR("node"),
                BAD_SELECTOR("service"), "'aggregationLength':28," MATCH("service", "tier", "x"));

        buf_adds(&d->spec, is_mistake ? mistake : "");
        buf_adds(&d->spec,
                PICK(w, "", "", "'ipAddressPools':['p0'],", "'ipAddressPools':['p1','p2'],",
                        MATCH("ipAddressPool", "tier", "x")));
        buf_adds(&d->spec, PICK(w, "", "", "", "", MATCH("node", "zone", "a"), MATCH("node", "zone", "b")));
        buf_adds(&d->spec,
                PICK(w, "", "", "", "'peers':['r0'],", "'peers':['r1x'],", "'peers':['r1','r1x'],"));
        buf_adds(&d->spec, PICK(w, "", "", "", "", MATCH("service", "tier", "x"), "'aggregationLength':26,"));
        buf_adds(&d->spec,
                PICK(w, "", "", "'communities':['65535:65281'],", "'communities':['inner','65000:10'],"));
        buf_adds(&d->spec, PICK(w, "", "", "", "", "", "", "'localPref':5,", "'asPathPrepend':2,"));
        buf_addf(&d->metadata, "'annotations':{%s},",
                PICK(w, "", "'metallb.io/avoid-taints':'node.kubernetes.io/unschedulable'",
                        "'metallb.io/link-bandwidth':'true'"));
}

static void draft_peer(struct walk *w, struct draft *d, unsigned i, bool is_mistake)
{
        const bool reads_label = i == 0 && draw(w, 4) == 0;

        if (is_mistake)
                buf_adds(&d->spec,
                        PICK(w, "'holdTime':'1s',", "'bfdProfile':'missing',", BAD_SELECTOR("node")));
        buf_addf(&d->spec, "'myASN':1,'peerASN':1,'peerAddress':'192.0.2.%u',", i + 1);
        buf_adds(&d->spec, PICK(w, "", "", "", MATCH("node", "zone", "a")));
        buf_adds(&d->spec, PICK(w, "", "", "", "'passwordSecret':{'name':'k0'},"));
        if (reads_label)
                buf_adds(&d->metadata,
                        "'annotations':{'metallb.io/peer-address-from':'label:" WALK_ROUTER_LABEL "'},");
}

static void draft_secret(struct walk *, struct draft *d, unsigned, bool)
{
        buf_adds(&d->rest, "'type':'kubernetes.io/basic-auth','data':{'password':'b25l'},");
}

static void draft_node(struct walk *w, struct draft *d, unsigned i, bool)
{
        buf_addf(&d->metadata, "'labels':{%s", draw(w, 4) > 0 ? "'" WALK_ROUTER_LABEL "':'192.0.2.1'," : "");
        buf_adds(&d->metadata,
                draw(w, 12) > 0 ? "" : "'node.kubernetes.io/exclude-from-external-load-balancers':'',");
        buf_addf(&d->metadata, "'zone':'%s'},", PICK(w, "a", "a", "b"));
        buf_adds(&d->spec, PICK(w, "", "'unschedulable':true,"));
        buf_addf(&d->rest,
                "'status':{'addresses':[{'type':'InternalIP','address':'%s'}],"
                "'conditions':[{'type':'NetworkUnavailable','status':'%s'}]},",
                i == 1 ? WALK_N2_ADDRESS : "10.9.0.11", draw(w, 12) > 0 ? "False" : "True");
}

static void draft_service(struct walk *w, struct draft *d, unsigned, bool)
{
        buf_addf(&d->metadata, "'labels':{'tier':'%s'},", PICK(w, "x", "y"));
        buf_addf(&d->metadata,
                "'annotations':{'metallb.io/ip-allocated-from-pool':'p','metallb.io/loadBalancerIPs':'%s'},",
                PICK(w, "10.0.0.1", "10.0.0.2", "10.0.0.77", "10.0.1.1", "10.0.1.2", "10.9.0.77",
                        WALK_N2_ADDRESS));
        buf_addf(
                &d->spec, "'type':'LoadBalancer','externalTrafficPolicy':'%s',", PICK(w, "Cluster", "Local"));
}

static void draft_slice(struct walk *w, struct draft *d, unsigned i, bool)
{
        buf_addf(&d->metadata, "'labels':{'kubernetes.io/service-name':'s%u'},", i);
        buf_addf(&d->rest, "'endpoints':[{'nodeName':'%s',", PICK(w, "n1", "n1", "n2"));
        buf_addf(&d->rest, "'conditions':{%s}}],",
                PICK(w, "", "'ready':true", "'ready':false,'serving':true,'terminating':true",
                        "'ready':false"));
}

static const struct {
        const char *prefix; /* Of the names. */
        unsigned n, weight;
        bool is_deleted, is_renamed;
        void (*draft)(struct walk *w, struct draft *d, unsigned i, bool is_mistake);
} kinds[REFERENCE_N_KINDS] = {
        [REFERENCE_POOLS] = { "p", N_POOLS, 2, false, true, draft_pool },
        [REFERENCE_COMMUNITIES] = { "c", 1, 2, true, true, draft_community },
        [REFERENCE_ADVS] = { "a", N_ADVS, 9, true, true, draft_adv },
        [REFERENCE_PEERS] = { "r", N_PEERS, 3, true, true, draft_peer },
        [REFERENCE_SECRETS] = { "k", 1, 1, true, false, draft_secret },
        [REFERENCE_NODES] = { "n", 2, 2, false, false, draft_node },
        [REFERENCE_SERVICES] = { "s", N_SERVICES, 3, true, false, draft_service },
        [REFERENCE_SLICES] = { "s", N_SERVICES, 3, false, false, draft_slice },
};

/* ---- changes ---- */

static void drop_repeated_members(cJSON *object)
{
        for (cJSON *member = object->child, *next; member; member = next) {
                next = member->next;
                if (cJSON_GetObjectItemCaseSensitive(object, member->string) != member)
                        cJSON_Delete(cJSON_DetachItemViaPointer(object, member));
        }
}

static void put(struct walk *w, enum reference_kind kind, unsigned i, const char *name, bool is_mistake)
{
        CLEANUP(buf_fini) struct buf text = {};
        struct draft d = {};
        cJSON *object;

        kinds[kind].draft(w, &d, i, is_mistake);
        if (d.spec.len > 0)
                d.spec.p[d.spec.len - 1] = ' ';
        buf_addf(&text, "{%s'metadata':{%s'name':'%s'},'spec':{%s}}", buf_str(&d.rest), buf_str(&d.metadata),
                name, buf_str(&d.spec));
        buf_fini(&d.metadata);
        buf_fini(&d.spec);
        buf_fini(&d.rest);
        for (size_t at = 0; at < text.len; at++)
                if (text.p[at] == '\'')
                        text.p[at] = '"';
        object = cJSON_Parse(text.p);
        ck_assert_msg(object, "no JSON: %s", text.p);
        drop_repeated_members(cJSON_GetObjectItemCaseSensitive(object, "spec"));
        w->on_change(reference_store_put(&w->store, kind, object), is_mistake);
}

static void delete(struct walk *w, enum reference_kind kind, const char *name)
{
        w->on_change(reference_store_delete(&w->store, kind, name), false);
}

struct names { /* An object has one of two names, such as a0 and a0x. */
        char current[16], other[16];
};

static struct names names_of(const struct walk *w, enum reference_kind kind, unsigned i)
{
        const unsigned number = kind == REFERENCE_NODES ? i + 1 : i;
        struct names plain, renamed;

        (void)snprintf(plain.current, sizeof(plain.current), "%s%u", kinds[kind].prefix, number);
        (void)snprintf(plain.other, sizeof(plain.other), "%s%ux", kinds[kind].prefix, number);
        memcpy(renamed.current, plain.other, sizeof(renamed.current));
        memcpy(renamed.other, plain.current, sizeof(renamed.other));
        return reference_find(&w->store.now, kind, renamed.current) ? renamed : plain;
}

/* A pool is created first, because the controller would otherwise take the IPs away. */
static void rename_object(struct walk *w, enum reference_kind kind, unsigned i, bool is_mistake)
{
        const struct names names = names_of(w, kind, i);
        const bool deletes_first = kind != REFERENCE_POOLS && draw(w, 2) == 0;

        if (deletes_first)
                delete(w, kind, names.current);
        put(w, kind, i, names.other, is_mistake);
        if (!deletes_first)
                delete(w, kind, names.current);
}

void walk_populate(struct walk *w)
{
        for (enum reference_kind kind = 0; kind < REFERENCE_N_KINDS; kind++)
                for (unsigned i = 0; i < kinds[kind].n; i++)
                        put(w, kind, i, names_of(w, kind, i).current, false);
}

static enum reference_kind draw_kind(struct walk *w)
{
        enum reference_kind kind = 0;
        unsigned total = 0, at;

        for (size_t i = 0; i < REFERENCE_N_KINDS; i++)
                total += kinds[i].weight;
        for (at = draw(w, total); at >= kinds[kind].weight; kind++)
                at -= kinds[kind].weight;
        return kind;
}

void walk_step(struct walk *w)
{
        const enum reference_kind kind = draw_kind(w);
        const unsigned i = draw(w, kinds[kind].n), action = draw(w, 6);
        const bool is_mistake = kind <= REFERENCE_PEERS && draw(w, kind == REFERENCE_ADVS ? 3 : 6) == 0;
        const struct names names = names_of(w, kind, i);
        const bool exists = reference_find(&w->store.now, kind, names.current) != nullptr;
        const bool deletes = exists && action == 0 && kinds[kind].is_deleted;
        const bool renames = exists && action == 1 && kinds[kind].is_renamed;
        const bool adds_twin = exists && action == 2 && kind == REFERENCE_PEERS;

        if (deletes)
                delete(w, kind, names.current);
        else if (renames)
                rename_object(w, kind, i, is_mistake);
        else
                put(w, kind, i, adds_twin ? names.other : names.current, is_mistake);
}
