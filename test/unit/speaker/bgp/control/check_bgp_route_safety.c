/* SPDX-License-Identifier: Apache-2.0 */
/* A property test of the pure code between the BGP objects and the sessions. Objects are created, broken and deleted in
 * random order, with restarts between. No route may first be sent without a community that an advertisement names for it,
 * and no broken object may withdraw one. A peer that returns while an advertisement is invalid may get the routes that
 * it had, as it would from MetalLB. Each row is a seed.
 *
 * Service i has the label is=i and the IP 10.0.0.(i % 2), so two of the three share an IP. Alias i means the community 1:i. */
#include <string.h>

#include "common/base/buf.h"
#include "common/base/rng.h"
#include "speaker/bgp/control/routes.h"
#include "test/lib/kube/objects.h"
#include "test/lib/unit.h"

constexpr int STEPS = 300;
constexpr int N = 3; /* Objects of each kind, Services and communities. */
constexpr int N_IPS = 2;
constexpr int EVERYONE = N; /* Instead of the number of a peer or a Service. */

struct adv_model {
        unsigned peer, service, length, communities; /* The last is a set of bits. */
};

struct sent_route {
        bool exists;
        unsigned communities;
};

static struct fixture {
        struct rng rng;
        uint64_t now_ms;
        int version;
        struct object *objects[BGPCONF_N_KINDS][N], *services[N], *slices[N], *pool;
        int uids[BGPCONF_N_KINDS][N];
        struct adv_model advs[N];
        struct view *view;

        /* These start anew with each restart. */
        struct bgpconf *conf;
        struct bgp_routes routes;
        struct sent_route sent[N][N_IPS + 1]; /* For each peer: the host routes, and then the aggregate. */
        bool had_session[N], is_away[N], has_returned[N]; /* The last holds for one batch. */

        bool is_breaking; /* The current step only breaks an object. */
        unsigned n_first_sent;
} f;

static unsigned draw(unsigned n)
{
        return (unsigned)rng_below(&f.rng, n);
}

/* ---- the routers ---- */

static unsigned named_communities(unsigned peer, const struct ip_prefix *prefix)
{
        unsigned named = 0;

        for (size_t i = 0; i < N; i++) {
                const struct adv_model *a = &f.advs[i];
                const bool has_peer = a->peer == EVERYONE || a->peer == peer;
                const bool has_ip = a->service == EVERYONE || a->service % N_IPS == prefix->ip.b[3];

                if (f.objects[BGPCONF_ADVS][i] && has_peer && has_ip && a->length == prefix->len)
                        named |= a->communities;
        }
        return named;
}

static void on_send(void *, size_t index, const struct ip_prefix *prefix, const struct bgp_attributes *a)
{
        const unsigned peer = (unsigned)(f.routes.node.peers[index]->active->name[0] - '0');
        struct sent_route *route = &f.sent[peer][prefix->len == 32 ? prefix->ip.b[3] : N_IPS];
        unsigned communities = 0;

        if (!a) {
                ck_assert_msg(
                        !route->exists || !f.is_breaking, "version %d has withdrawn a route", f.version);
                route->exists = false;
                return;
        }
        for (size_t i = 0; i < a->n_communities; i++)
                communities |= 1u << (a->communities[i] & 0xffff);
        if (!route->exists && !f.has_returned[peer]) {
                ck_assert_msg((named_communities(peer, prefix) & ~communities) == 0,
                        "version %d has sent a route without its community", f.version);
                f.n_first_sent++;
        }
        *route = (struct sent_route){ true, communities };
}

static void end_lost_sessions(void)
{
        bool has_session[N] = {};

        for (size_t i = 0; i < f.routes.node.n_peers; i++)
                has_session[f.routes.node.peers[i]->active->name[0] - '0'] = true;
        for (size_t peer = 0; peer < N; peer++) {
                f.has_returned[peer] = has_session[peer] && f.is_away[peer];
                f.is_away[peer] = !has_session[peer] && f.had_session[peer];
                f.had_session[peer] |= has_session[peer];
        }
        for (size_t peer = 0; peer < N; peer++)
                for (size_t i = 0; i <= N_IPS && !has_session[peer]; i++) {
                        ck_assert_msg(!f.sent[peer][i].exists || !f.is_breaking,
                                "version %d has ended a session", f.version);
                        f.sent[peer][i].exists = false;
                }
}

/* ---- the speaker ---- */

static void present(void *, const struct view_change *change)
{
        (void)bgp_routes_update(&f.routes, change->service, change->service->claims);
}

static void run_batch(void)
{
        CLEANUP(bgpconf_unrefp) struct bgpconf *previous = f.conf;
        struct bgpconf_input in = { .inventory = inventory_tables(view_inventory(f.view)),
                .delays_deletions = true,
                .now_ms = f.now_ms };
        const struct object *lists[BGPCONF_N_KINDS][N];

        for (size_t kind = 0; kind < BGPCONF_N_KINDS; kind++) {
                in.lists[kind].v = lists[kind];
                for (size_t i = 0; i < N; i++)
                        if (f.objects[kind][i])
                                lists[kind][in.lists[kind].n++] = f.objects[kind][i];
        }
        f.conf = bgpconf_new(&in, previous);
        bgp_routes_configure(&f.routes, f.conf);
        end_lost_sessions();
        view_present_all(f.view);
        view_run(f.view, f.now_ms, present, nullptr);
        (void)bgp_prefixes_flush(&f.routes.table, f.now_ms, on_send, nullptr);
}

static void restart(void)
{
        bgp_routes_fini(&f.routes);
        f.conf = bgpconf_unref(f.conf);
        bgp_routes_init(&f.routes, view_inventory(f.view), "n");
        memset(f.sent, 0, sizeof(f.sent));
        memset(f.had_session, 0, sizeof(f.had_session));
        memset(f.is_away, 0, sizeof(f.is_away));
}

/* ---- the user ---- */

static void put(enum bgpconf_kind kind, unsigned i, const char *spec)
{
        static const object_decode_fn decoders[] = { community_decode, bfdprofile_decode, bgpadv_decode,
                bgppeer_decode };

        f.version++;
        if (!f.objects[kind][i])
                f.uids[kind][i] = f.version;
        object_free(f.objects[kind][i]);
        f.objects[kind][i] = object_from(decoders[kind],
                "{'metadata':{'name':'%u','uid':'%d','generation':%d},'spec':{%s}}", i, f.uids[kind][i],
                f.version, spec);
}

static void put_adv(unsigned i, bool is_broken)
{
        CLEANUP(buf_fini) struct buf spec = {};
        struct adv_model *a = &f.advs[i];
        const char *separator = "";

        *a = (struct adv_model){ draw(2) ? EVERYONE : draw(N), draw(2) ? EVERYONE : draw(N), 32,
                draw(2) * draw(1 << N) };
        if (a->service == EVERYONE)
                a->length = draw(4) ? 32 : 24;
        else
                buf_addf(&spec, "'serviceSelectors':[{'matchLabels':{'is':'%u'}}],", a->service);
        if (a->peer != EVERYONE)
                buf_addf(&spec, "'peers':['%u'],", a->peer);
        buf_addf(&spec, "'localPref':%d,'aggregationLength':%u,'communities':[", is_broken ? -1 : 0,
                a->length);
        for (unsigned c = 0; c < N; c++) {
                if (!(a->communities & 1u << c))
                        continue;
                buf_addf(&spec, "%s'%s%u'", separator, draw(2) ? "alias" : "1:", c);
                separator = ",";
        }
        buf_addc(&spec, ']');
        put(BGPCONF_ADVS, i, buf_str(&spec));
}

static void edit(enum bgpconf_kind kind, unsigned i, bool is_broken)
{
        CLEANUP(buf_fini) struct buf spec = {};

        if (kind == BGPCONF_ADVS) {
                put_adv(i, is_broken);
                return;
        }
        if (kind == BGPCONF_PEERS)
                buf_addf(&spec, "'myASN':1,'peerASN':2,'peerAddress':'192.0.2.%u','bfdProfile':'%s'", i,
                        is_broken ? "missing" : "");
        else
                buf_addf(&spec, "'communities':[{'name':'alias%u','value':'%s:%u'}]", i,
                        is_broken ? "typo" : "1", i);
        put(kind, i, buf_str(&spec));
}

static void step(void)
{
        static const enum bgpconf_kind kinds[] = { BGPCONF_ADVS, BGPCONF_ADVS, BGPCONF_COMMUNITIES,
                BGPCONF_PEERS };
        const enum bgpconf_kind kind = kinds[draw(ARRAY_LEN(kinds))];
        const unsigned i = draw(N), action = draw(10);

        f.is_breaking = false;
        if (action < 4) {
                edit(kind, i, false);
        } else if (action < 6) {
                edit(kind, i, true);
                f.is_breaking = true;
        } else if (action < 8) { /* A deletion withdraws nothing before some time has passed. */
                f.objects[kind][i] = object_free(f.objects[kind][i]);
                f.is_breaking = true;
        } else if (action < 9) {
                f.now_ms += draw(2 * BGPCONF_DELETION_DELAY_MS);
        } else {
                restart();
        }
        run_batch();
}

static void setup(void)
{
        CLEANUP(object_freep) struct object *node = object_from(node_decode, "{'metadata':{'name':'n'}}");

        f = (struct fixture){ .view = view_new(&(struct view_conf){ .node = "n", .lb_class = "" }) };
        f.pool = object_from(pool_decode, "{'metadata':{'name':'p'},'spec':{'addresses':['10.0.0.0/24']}}");
        inventory_update_node(view_inventory(f.view), nullptr, node, 0);
        inventory_update_pool(view_inventory(f.view), nullptr, f.pool, 0);
        for (unsigned i = 0; i < N; i++) {
                f.services[i] = object_from(service_decode,
                        "{'metadata':{'name':'s%u','labels':{'is':'%u'}},'spec':{'type':'LoadBalancer'},"
                        "'status':{'loadBalancer':{'ingress':[{'ip':'10.0.0.%u'}]}}}",
                        i, i, i % N_IPS);
                f.slices[i] = object_from(endpointslice_decode,
                        "{'metadata':{'name':'s%u','labels':{'kubernetes.io/service-name':'s%u'}},'endpoints':[{'nodeName':'n'}]}",
                        i, i);
                view_update_service(f.view, nullptr, f.services[i]);
                view_update_endpointslice(f.view, nullptr, f.slices[i]);
        }
        view_refresh_inventory(f.view, 0);
        bgp_routes_init(&f.routes, view_inventory(f.view), "n");
}

static void teardown(void)
{
        bgp_routes_fini(&f.routes);
        bgpconf_unref(f.conf);
        view_free(f.view);
        object_free(f.pool);
        for (size_t i = 0; i < N; i++) {
                object_free(f.services[i]);
                object_free(f.slices[i]);
                for (size_t kind = 0; kind < BGPCONF_N_KINDS; kind++)
                        object_free(f.objects[kind][i]);
        }
}

TEST(no_route_leaks_and_no_broken_object_withdraws_one, .rows = 40)
{
        f.rng.state = (uint64_t)_i;
        for (unsigned i = 0; i < STEPS; i++)
                step();
        ck_assert_uint_gt(f.n_first_sent, 0);
}

UNIT_MAIN(.setup = setup, .teardown = teardown, .timeout_s = 60);
