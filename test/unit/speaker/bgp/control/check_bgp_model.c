/* SPDX-License-Identifier: Apache-2.0 */
/* Compares the speaker's pure code with the model of MetalLB on seeded random walks, with restarts. If the model gives a
 * router a route to an IP, so does the speaker, and none of its routes lacks a community that the model gives it. This is
 * checked for a single node, so it holds whichever nodes a router accepts. While all objects are valid, the speaker sends
 * nothing else either.
 *
 * WALK=N runs only the walk with that seed, and prints it. WALKS=N runs that many. */
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/buf.h"
#include "test/lib/literal.h"
#include "test/lib/metallb/subject.h"
#include "test/lib/metallb/walk.h"
#include "test/lib/unit.h"

#define NODE "n1"
constexpr int N_WALKS = 2000;
/* A step has up to three changes. Every 16th walk is a long one. */
constexpr int SHORT_WALK_STEPS = 3;
constexpr int LONG_WALK_STEPS = 40;

static struct fixture {
        unsigned seed;
        bool is_running, is_printed;
        bool has_deleted_invalid_adv; /* In the current step. */
        struct walk walk;
        struct reference_speaker model;
        struct subject subject;
        const cJSON *last_valid_peers[4]; /* For each name, while it has a peer or an invalid successor. */
        /* What has happened since the model's configuration was last valid: */
        struct history {
                bool has_other_change; /* One that was no mistake. */
                /* Parallel to the model's pools: such a change was due while no invalid advertisement selected it. */
                bool is_pool_changed[REFERENCE_OBJECTS_MAX];
                bool is_router_removed[REFERENCE_OBJECTS_MAX]; /* Parallel to the model's peers. */
                bool lacked_router_label;
                bool was_deletion_pending; /* When it was last valid, that was due to a recent deletion. */
        } since;
} f;

static const cJSON *own_node(void)
{
        return reference_find(&f.walk.store.now, REFERENCE_NODES, NODE);
}

/* ---- the exceptions ---- */

static bool is_marked(const bool *marks, enum reference_kind kind, const cJSON *object)
{
        for (size_t i = 0; i < REFERENCE_OBJECTS_MAX; i++)
                if (f.model.config.v[kind][i] == object)
                        return marks[i];
        return false;
}

static bool has_pool_changed(const struct reference_route *route)
{
        return is_marked(f.since.is_pool_changed, REFERENCE_POOLS, route->pool);
}

static bool was_router_removed(const struct reference_route *route)
{
        return is_marked(f.since.is_router_removed, REFERENCE_PEERS, route->peer);
}

static bool is_other_nodes_ip(const struct reference_route *route)
{
        const struct ip address = literal_ip(WALK_N2_ADDRESS);

        return ip_equal(&route->ip, &address);
}

static bool lacks_router_label(const struct reference_route *route)
{
        return f.since.lacked_router_label && route->router.b[3] == 1;
}

static bool was_deletion_pending(const struct reference_route *)
{
        return f.model.is_stale && f.since.was_deletion_pending;
}

static struct exception {
        const char *line; /* A part of a line of docs/differences.md. */
        bool (*applies)(const struct reference_route *route);
        unsigned n_uses;
} exceptions[] = {
        { "only that node announces it", is_other_nodes_ip, 0 },
        { "A peer can take its address and AS numbers [from the node]", lacks_router_label, 0 },
        { "Changes to other pools take effect", has_pool_changed, 0 },
        { "A peer that is deleted or no longer selects the node loses its session", was_router_removed, 0 },
        { "A deletion takes effect after 3 s", was_deletion_pending, 0 },
};

/* ---- following the walk ---- */

/* An invalid pool makes no advertisement invalid. */
static bool is_pool_affected(const cJSON *old_pool)
{
        const struct reference_objects *now = &f.walk.store.now;
        bool is_affected = true;

        REFERENCE_FOREACH (pool, now, REFERENCE_POOLS) {
                if (cJSON_Compare(json_at(pool, "spec.addresses")->child,
                            json_at(old_pool, "spec.addresses")->child, true))
                        is_affected &= cJSON_GetArraySize(json_at(pool, "spec.addresses")) == 1 &&
                                reference_has_invalid_adv(now, own_node(), pool);
        }
        return is_affected;
}

static bool is_same(const cJSON *a, const cJSON *b, const char *path)
{
        return (!json_at(a, path) && !json_at(b, path)) ||
                cJSON_Compare(json_at(a, path), json_at(b, path), true);
}

/* True if an invalid peer is an edit of @last_valid, or is meant to replace it on this node. */
static bool has_invalid_successor(const cJSON *last_valid)
{
        REFERENCE_FOREACH (peer, &f.walk.store.now, REFERENCE_PEERS) {
                const bool is_twin = is_same(peer, last_valid, "spec.peerAddress") &&
                        is_same(peer, last_valid, "metadata.annotations") &&
                        reference_selects_node(peer, own_node());

                if (is_twin || is_same(peer, last_valid, "metadata.name"))
                        return true;
        }
        return false;
}

static const cJSON **last_valid_peer(const cJSON *peer)
{
        const char *name = reference_name(peer);

        return &f.last_valid_peers[2 * (name[1] - '0') + (name[2] == 'x')];
}

/* A speaker does not read the Secret of a peer that does not select its node. */
static void remember_valid_peers(void)
{
        for (size_t i = 0; i < ARRAY_LEN(f.last_valid_peers); i++)
                if (f.last_valid_peers[i] && !has_invalid_successor(f.last_valid_peers[i]))
                        f.last_valid_peers[i] = nullptr;
        REFERENCE_FOREACH (peer, &f.walk.store.now, REFERENCE_PEERS) {
                if (reference_is_valid_peer(&f.walk.store.now, peer) ||
                        !reference_selects_node(peer, own_node()))
                        *last_valid_peer(peer) = peer;
        }
}

static bool selects_own_node(const cJSON *peer)
{
        return peer && reference_selects_node(peer, own_node());
}

/* A peer with the other name takes the place of @old_peer, unless the two have existed side by side. */
static bool has_router(const cJSON *old_peer)
{
        const cJSON **own = last_valid_peer(old_peer);
        const cJSON *other = f.last_valid_peers[(own - f.last_valid_peers) ^ 1];

        if (selects_own_node(*own))
                return true;
        return selects_own_node(other) &&
                !reference_find(&f.model.config, REFERENCE_PEERS, reference_name(other));
}

static void record_history(bool is_mistake)
{
        if (!f.model.is_stale)
                f.since = (struct history){ .was_deletion_pending = f.has_deleted_invalid_adv };
        remember_valid_peers();
        for (size_t i = 0; i < 2; i++)
                f.since.lacked_router_label |= json_at(f.last_valid_peers[i], "metadata.annotations") &&
                        !json_at(own_node(), "metadata.labels." WALK_ROUTER_LABEL);
        if (!f.model.is_stale)
                return;
        f.since.has_other_change |= !is_mistake;
        for (size_t i = 0; i < REFERENCE_OBJECTS_MAX; i++) {
                const cJSON *pool = f.model.config.v[REFERENCE_POOLS][i],
                            *peer = f.model.config.v[REFERENCE_PEERS][i];

                f.since.is_pool_changed[i] |= pool && f.since.has_other_change && !is_pool_affected(pool);
                f.since.is_router_removed[i] |= peer && !has_router(peer);
        }
}

static void print_change(struct reference_change change)
{
        const cJSON *object = f.walk.store.now.v[change.kind][change.slot];
        CLEANUP(freep) char *text = object ? cJSON_PrintUnformatted(object) : nullptr;

        if (object)
                printf("%s\n", text);
        else
                printf("delete %s\n", f.subject.objects[change.kind][change.slot]->name);
}

/* An advertisement may be valid by chance. The name and the labels of a pool are valid even if its spec is not. */
static bool has_valid_effect(struct reference_change change, const struct object *old)
{
        const struct object *now = f.subject.objects[change.kind][change.slot];

        if (change.kind == REFERENCE_ADVS)
                return reference_is_valid_adv(
                        &f.walk.store.now, f.walk.store.now.v[change.kind][change.slot]);
        return change.kind == REFERENCE_POOLS && (!old || !kv_list_equal(&old->labels, &now->labels));
}

static bool deletes_invalid_adv(struct reference_change change, const struct object *old)
{
        const bool deletes_adv =
                change.kind == REFERENCE_ADVS && !f.subject.objects[change.kind][change.slot];

        return deletes_adv && f.model.is_stale &&
                bgpconf_find(f.subject.conf, BGPCONF_ADVS, old->name)->error;
}

static void on_change(struct reference_change change, bool is_mistake)
{
        const bool is_config = change.kind < REFERENCE_SERVICES;
        const struct object *stored = f.subject.objects[change.kind][change.slot];
        CLEANUP(object_freep) struct object *old = stored ? object_ref(stored) : nullptr;

        if (f.is_printed)
                print_change(change);
        subject_update(&f.subject, &f.walk.store.now, change);
        if (!f.is_running)
                return;
        f.has_deleted_invalid_adv |= old && deletes_invalid_adv(change, old);
        subject_run(&f.subject, is_config);
        if (!is_config)
                return;
        reference_reload(&f.model, &f.walk.store.now);
        record_history(is_mistake && !has_valid_effect(change, old));
}

static void restart(void)
{
        if (f.is_printed)
                printf("restart\n");
        f.is_running = true;
        subject_restart(&f.subject);
        f.model = (struct reference_speaker){ .node = NODE };
        reference_reload(&f.model, &f.walk.store.now);
        record_history(false);
}

/* ---- judging ---- */

static struct {
        unsigned n_routes, n_stale_routes, n_exact_states;
} totals;

static bool is_same_path(const struct subject_route *sent, const struct reference_route *route)
{
        return ip_equal(&sent->router, &route->router) &&
                memcmp(&sent->prefix, &route->prefix, sizeof(route->prefix)) == 0;
}

/* Returns what is wrong with the speaker's counterpart of @route, or nullptr. */
static const char *find_problem(const struct reference_route *route)
{
        bool has_path = false;
        /* The peers of one router share a session, which may send the route of any. */
        unsigned communities = ~0u;

        for (const struct subject_route *sent = f.subject.sent; sent < f.subject.sent + f.subject.n_sent;
                sent++) {
                if (!is_same_path(sent, route))
                        continue;
                has_path = true;
                communities &= sent->communities;
        }
        if (!has_path)
                return "is missing";
        return (route->communities & ~communities) != 0 ? "lacks a community" : nullptr;
}

static void fail_walk(const struct ip_prefix *prefix, const char *peer, const char *problem)
{
        char text[IP_TEXT_MAX];

        (void)fflush(stdout);
        ck_abort_msg("WALK=%u: the route to %s/%u for %s %s", f.seed, ip_format(&prefix->ip, text),
                prefix->len, peer, problem);
}

static void judge_route(const struct reference_route *route)
{
        const char *problem = find_problem(route);

        if (!problem) {
                totals.n_routes++;
                totals.n_stale_routes += f.model.is_stale;
                return;
        }
        for (size_t i = 0; i < ARRAY_LEN(exceptions); i++) {
                if (!exceptions[i].applies(route))
                        continue;
                exceptions[i].n_uses++;
                return;
        }
        fail_walk(&route->prefix, reference_name(route->peer), problem);
}

static void expect_nothing_else(const struct reference_routes *routes)
{
        for (const struct subject_route *sent = f.subject.sent; sent < f.subject.sent + f.subject.n_sent;
                sent++) {
                bool has_path = false;
                unsigned communities = 0;

                for (size_t i = 0; i < routes->n; i++) {
                        if (!is_same_path(sent, &routes->v[i]))
                                continue;
                        has_path = true;
                        communities |= routes->v[i].communities;
                }
                if (!has_path || (sent->communities & ~communities) != 0)
                        fail_walk(&sent->prefix, sent->peer, "is not the model's");
        }
        totals.n_exact_states++;
}

static void judge(void)
{
        struct reference_routes routes;

        if (f.is_printed)
                printf("settle; the model's configuration is %s\n", f.model.is_stale ? "stale" : "current");
        subject_settle(&f.subject);
        f.has_deleted_invalid_adv = false;
        f.since.was_deletion_pending &= f.model.is_stale;
        reference_list_routes(&f.model, &f.walk.store.now, &routes);
        for (size_t i = 0; i < routes.n; i++)
                judge_route(&routes.v[i]);
        if (!f.model.is_stale && reference_is_valid(&f.walk.store.now, nullptr))
                expect_nothing_else(&routes);
}

static void run_walk(unsigned seed, bool is_printed)
{
        f = (struct fixture){
                .seed = seed, .is_printed = is_printed, .walk = { .rng = { seed }, .on_change = on_change }
        };
        subject_init(&f.subject, NODE);
        walk_populate(&f.walk);
        restart();
        judge();
        for (unsigned step = 0; step < (seed % 16 == 0 ? LONG_WALK_STEPS : SHORT_WALK_STEPS); step++) {
                for (uint64_t n = 1 + rng_below(&f.walk.rng, 3); n > 0; n--) {
                        walk_step(&f.walk);
                        subject_wait(&f.subject, 500);
                }
                if (rng_below(&f.walk.rng, 12) == 0)
                        restart();
                judge();
        }
        subject_fini(&f.subject);
        reference_store_fini(&f.walk.store);
}

TEST(speaker_announces_what_metallb_does)
{
        const char *only = getenv("WALK"), *count = getenv("WALKS");
        const unsigned n_walks = count ? (unsigned)strtoul(count, nullptr, 10) : N_WALKS;

        if (only) {
                run_walk((unsigned)strtoul(only, nullptr, 10), true);
                return;
        }
        for (unsigned seed = 0; seed < n_walks; seed++)
                run_walk(seed, false);
        ck_assert_uint_gt(totals.n_stale_routes, N_WALKS);
        ck_assert_uint_gt(totals.n_exact_states, N_WALKS);
        for (size_t i = 0; i < ARRAY_LEN(exceptions); i++) {
                ck_assert_msg(
                        exceptions[i].n_uses > 0, "no walk needs the exception \"%s\"", exceptions[i].line);
                ck_assert_uint_lt(exceptions[i].n_uses, totals.n_routes / 4);
        }
}

/* The page is wrapped, so each run of white space counts as one space. */
TEST(exception_is_a_documented_difference, .rows = ARRAY_LEN(exceptions))
{
        CLEANUP(buf_fini) struct buf text = {};
        FILE *page = fopen("docs/differences.md", "re");
        char word[256];

        ck_assert_ptr_nonnull(page);
        while (fscanf(page, "%255s", word) == 1)
                buf_addf(&text, "%s ", word);
        ck_assert_int_eq(fclose(page), 0);
        ck_assert_msg(
                strstr(buf_str(&text), exceptions[_i].line), "the page lacks \"%s\"", exceptions[_i].line);
}

UNIT_MAIN(.timeout_s = 300);
