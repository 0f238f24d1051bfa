/* SPDX-License-Identifier: Apache-2.0 */
/* Tests spread groups (common/election/spread.h) as a speaker's view applies them: a table of cases, the bound
 * on the IPs per node, and the properties that hold through random changes. */
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/buf.h"
#include "common/base/rng.h"
#include "common/diagnose/model.h"
#include "speaker/layer2/view/internal.h"
#include "test/lib/speaker/view_script.h"
#include "test/lib/unit.h"

#define EXCLUDED      " l:node.kubernetes.io/exclude-from-external-load-balancers="
#define CONTROL_PLANE " l:node-role.kubernetes.io/control-plane="
#define PREFER_A \
        "{\"preferredNodeSelectors\":[{\"weight\":1,\"preference\":{\"matchLabels\":{\"a\":\"1\"}}}]}"

static struct view_script w;
static unsigned down; /* Bit i is set if the speaker on node "n<i>" is down. */

static bool is_alive(void *, const char *node)
{
        unsigned long i = strtoul(node + 1, nullptr, 10);

        return i < 32 ? !(down >> i & 1) : i < 100;
}

/* The nodes from n100 on have no speaker. */
static bool has_speaker(void *, const char *node)
{
        return strtoul(node + 1, nullptr, 10) < 100;
}

static const struct members members = { .is_alive = is_alive, .has_speaker = has_speaker };
static const struct view_script_conf conf = {
        .node = "n1", .lb_class = "", .members = &members, .use_candidate_lists = true
};

static void PRINTF_LIKE(1, 2) exec(const char *fmt, ...)
{
        char line[512];
        va_list ap;

        va_start(ap, fmt);
        (void)vsnprintf(line, sizeof(line), fmt, ap);
        va_end(ap);
        view_script_exec(&w, line, "");
}

static void start(unsigned n_nodes)
{
        w = (struct view_script){ .manual_activation = true };
        down = 0;
        view_script_init(&w, &conf);
        l2view_use_spread_groups(w.view, true);
        for (unsigned i = 1; i <= n_nodes; i++)
                exec("node n%u", i);
        exec("pool p 10.0.0.0/16,fd00::/64");
        exec("ad a");
}

static void stop(void)
{
        view_script_fini(&w);
}

struct test_service {
        unsigned id; /* The Service is called s<id>. */
        unsigned born; /* Its creation time, in years after 2000. */
        const char *group;
        unsigned ip4, ip6; /* The last part of each IP; 0 for none. */
        bool local;
        const char *ns;
};

static void put_service(struct test_service s)
{
        CLEANUP(buf_fini) struct buf b = {};

        buf_addf(&b,
                "{\"metadata\":{\"name\":\"s%02u\",\"namespace\":\"%s\",\"creationTimestamp\":\"%u-01-01T00:00:00Z\","
                "\"annotations\":{\"metallb.io/spread-group\":\"%s\"}},\"spec\":{\"type\":\"LoadBalancer\","
                "\"externalTrafficPolicy\":\"%s\"},\"status\":{\"loadBalancer\":{\"ingress\":[",
                s.id, s.ns ? s.ns : "default", 2000 + s.born, s.group, s.local ? "Local" : "Cluster");
        if (s.ip4)
                buf_addf(&b, "{\"ip\":\"10.0.%u.%u\"}%s", s.ip4 / 256, s.ip4 % 256, s.ip6 ? "," : "");
        if (s.ip6)
                buf_addf(&b, "{\"ip\":\"fd00::%x\"}", s.ip6);
        buf_adds(&b, "]}}}");
        view_script_put(&w, VIEW_SCRIPT_SERVICE, buf_str(&b));
}

/* Gives the Service an endpoint on each of n1 to n6 whose bit is set in @nodes. */
static void put_endpoints(unsigned id, unsigned nodes)
{
        CLEANUP(buf_fini) struct buf b = {};

        for (unsigned i = 1; i <= 6; i++)
                buf_addf(&b, " n%u=%s", i, nodes >> i & 1 ? "ready" : "no");
        exec("slice e%u s%02u%s", id, id, buf_str(&b));
}

static void ignore_change(void *, const struct l2view_change *)
{
}

static void settle(void)
{
        ck_assert(view_script_batch(&w, SIZE_MAX, ignore_change, nullptr));
}

static struct ip ip_of(unsigned n, bool v6)
{
        return v6 ? (struct ip){ IP_V6, { 0xfd, [14] = (uint8_t)(n / 256), (uint8_t)n } }
                  : (struct ip){ IP_V4, { 10, 0, (uint8_t)(n / 256), (uint8_t)n } };
}

/* Returns the number of the elected node, or 0. */
static unsigned owner(unsigned n, bool v6)
{
        const struct ip ip = ip_of(n, v6);
        struct l2view_vip *vip = l2view_find_vip(w.view, &ip);

        return vip && vip->chosen != SIZE_MAX
                ? (unsigned)strtoul(cluster_tables(w.view->cluster)->nodes[vip->chosen].name + 1, nullptr, 10)
                : 0;
}

/* ---- cases ---- */

/* For each of these IPs, the hash orders the nodes n1, n2, n3. */
enum { A = 3, B = 5, C = 11 };
#define MEMBER(id, ip) { id, id, "g", .ip4 = (ip) }
#define THREE          { MEMBER(1, A), MEMBER(2, B), MEMBER(3, C) }

static const struct {
        const char *name;
        struct test_service services[4];
        const char *script[4];
        unsigned down;
        const char *owners; /* The nodes of A, B and C. */
} cases[] = {
        { "no group", { { 1, 1, "", .ip4 = A }, { 2, 2, "", .ip4 = B }, { 3, 3, "", .ip4 = C } },
                .owners = "111" },
        { "the second member leaves the standby free", THREE, .owners = "132" },
        { "age comes before the name", { { 1, 2, "g", .ip4 = A }, { 2, 1, "g", .ip4 = B } },
                .owners = "310" },
        { "the name breaks ties", { { 2, 1, "g", .ip4 = A }, { 1, 1, "g", .ip4 = B } }, .owners = "310" },
        { "another group", { MEMBER(1, A), { 2, 2, "h", .ip4 = B } }, .owners = "110" },
        { "another namespace", { { 1, 1, "g", .ip4 = A, .ns = "other" }, MEMBER(2, B) }, .owners = "010" },
        { "an invalid name", { { 1, 1, "G_", .ip4 = A }, { 2, 2, "G_", .ip4 = B } }, .owners = "110" },
        { "a Service without an IP", { MEMBER(1, 0), MEMBER(2, B) }, .owners = "010" },
        { "a member without endpoints keeps its place", THREE, { "slice e1 s01" }, .owners = "032" },
        { "a deleted member frees its place", THREE, { "svc- s01" }, .owners = "013" },
        { "a shared IP is one member", { MEMBER(1, A), MEMBER(2, A), MEMBER(3, B) }, .owners = "130" },
        { "one annotation is enough for a shared IP", { MEMBER(1, A), { 2, 0, "", .ip4 = B }, MEMBER(3, B) },
                .owners = "130" },
        { "the oldest Service on an IP names the group",
                { MEMBER(1, A), { 2, 0, "h", .ip4 = B }, MEMBER(3, B) }, .owners = "110" },
        { "a lost node", { MEMBER(1, A), MEMBER(2, B) }, .down = 1 << 1, .owners = "230" },
        { "two lost nodes", THREE, .down = 1 << 1 | 1 << 2, .owners = "333" },
        { "an excluded node", THREE, { "node n1" EXCLUDED }, .owners = "232" },
        { "an excluded control plane takes no place", THREE, { "node n2" EXCLUDED CONTROL_PLANE },
                .owners = "131" },
        { "one excluded control plane node keeps its place", THREE,
                { "node n3" EXCLUDED CONTROL_PLANE, "node n2" CONTROL_PLANE }, .owners = "122" },
        { "a control plane node without a speaker does not count", THREE,
                { "node n2" EXCLUDED CONTROL_PLANE, "node n100" CONTROL_PLANE }, .owners = "131" },
        { "a preference comes first", THREE, { "node n3 l:a=1", "ad a " PREFER_A }, .owners = "333" },
        { "two preferred nodes", THREE, { "node n3 l:a=1", "node n2 l:a=1", "ad a " PREFER_A },
                .owners = "232" },
        { "policy Local needs an endpoint",
                { MEMBER(1, A), { 2, 2, "g", .ip4 = B, .local = true }, MEMBER(3, C) },
                { "slice e2 s02 n1=ready" }, .owners = "112" },
};

TEST(places_members, .rows = ARRAY_LEN(cases))
{
        char got[4] = "";

        start(3);
        for (const struct test_service *s = cases[_i].services; s->id; s++) {
                put_service(*s);
                put_endpoints(s->id, ~0u);
        }
        settle();
        for (const char *const *line = cases[_i].script; *line; line++)
                exec("%s", *line);
        if ((down = cases[_i].down))
                l2view_members_changed(w.view);
        settle();
        (void)snprintf(
                got, sizeof(got), "%u%u%u", owner(A, false) % 10, owner(B, false) % 10, owner(C, false) % 10);
        ck_assert_msg(strcmp(got, cases[_i].owners) == 0, "%s: %s", cases[_i].name, got);
}

TEST(switch_applies_at_once_to_both_families)
{
        start(3);
        for (unsigned i = 1; i <= 2; i++) {
                put_service((struct test_service){ i, i, "g", .ip4 = i == 1 ? A : B, i });
                put_endpoints(i, ~0u);
        }
        for (int on = 1; on >= -1; on--) {
                l2view_use_spread_groups(w.view, on);
                settle();
                ck_assert_uint_eq(owner(B, false), on ? 3 : 1);
                ck_assert_uint_eq(owner(2, true), on ? 3 : 1);
        }
}

/* ---- the bound ---- */

static void assert_bound(const struct elect_order *orders, size_t n_nodes, size_t lost)
{
        size_t loads[64] = {}, n = n_nodes - (lost < n_nodes);

        for (size_t k = 0; k < SPREAD_MEMBERS_MAX; k++)
                if (++loads[orders[k].nodes[orders[k].nodes[0] == lost]] > (k + n) / n)
                        ck_abort_msg("%zu members on %zu nodes without node %zu", k + 1, n_nodes, lost);
}

/* From 17 nodes on, members start to get standbys of their own. */
static const unsigned cluster_sizes[] = { 2, 3, 4, 5, 6, 7, 9, 16, 17, 18, 24, 33 };

/* Checks every size of the group and every single loss. Odd rounds add nodes that are less preferred. */
TEST(no_node_has_more_than_its_share, .rows = ARRAY_LEN(cluster_sizes))
{
        const unsigned n_nodes = cluster_sizes[_i];
        struct elect_order orders[SPREAD_MEMBERS_MAX];
        struct spread_group group;

        start(0);
        l2view_use_spread_groups(w.view, false); /* This test calls spread_place() itself. */
        exec("ad a " PREFER_A);
        for (unsigned i = 1; i <= n_nodes; i++)
                exec("node n%u l:a=1", i);
        for (unsigned round = 0; round < (n_nodes < 8 ? 6 : 2); round++) {
                const struct ip key = ip_of(1 + round * 16, false);

                if (round % 2)
                        exec("node z%u", round);
                for (unsigned k = 0; k < SPREAD_MEMBERS_MAX; k++)
                        put_service((struct test_service){ k, k, "g", .ip4 = 1 + round * 16 + k });
                settle();
                ck_assert(spread_groups_find(&w.view->spread_groups, &key, &group));
                spread_place(orders, group.n, &group, w.view->cluster, w.view->elect);
                for (size_t lost = 0; lost <= n_nodes; lost++)
                        assert_bound(orders, n_nodes, lost);
        }
}

/* ---- random changes ---- */

constexpr int N_IPS = 24;

struct test_owners {
        unsigned of[N_IPS + 1][2];
};

static struct test_owners owners(void)
{
        struct test_owners o;

        settle();
        for (unsigned i = 0; i <= N_IPS; i++)
                for (int v6 = 0; v6 < 2; v6++)
                        o.of[i][v6] = owner(i, v6);
        return o;
}

/* Only the IPs on @node may have moved. */
static void assert_no_bystander(const struct test_owners *before, unsigned node, const char *event)
{
        const struct test_owners after = owners();

        for (unsigned i = 0; i <= N_IPS; i++)
                for (int v6 = 0; v6 < 2; v6++)
                        if (before->of[i][v6] != node && before->of[i][v6] != after.of[i][v6])
                                ck_abort_msg("IP %u moves on %s", i, event);
}

/* Each round adds a member in whatever state the earlier faults have left, and then adds or ends a fault. */
TEST(no_bystander_moves, .rows = 4)
{
        struct rng rng = { (uint64_t)_i };

        start(3 + (unsigned)_i % 4);
        if (_i % 3 == 0)
                exec("ad a " PREFER_A);
        exec("node n9 l:a=%d", _i % 2);
        for (unsigned id = 1; id <= 18; id++) {
                unsigned node = 1 + (unsigned)rng_below(&rng, 3 + (unsigned)_i % 4);
                struct test_owners before = owners();

                put_service(
                        (struct test_service){ id, id, "g", .ip4 = id, id % 3 ? 0 : id, rng_below(&rng, 2) });
                put_endpoints(id, (unsigned)rng_below(&rng, 128) | 2);
                assert_no_bystander(&before, 0, "a new member");
                ck_assert(id % 3 || owner(id, false) == owner(id, true));
                if (rng_below(&rng, 3) == 0) {
                        down = 0;
                        for (unsigned i = 1; i <= 3 + (unsigned)_i % 4; i++)
                                exec("node n%u", i);
                        l2view_members_changed(w.view);
                }
                for (unsigned i = 1; i <= id; i++)
                        put_endpoints(i, ~0u);
                before = owners();
                switch (rng_below(&rng, 4)) {
                case 0:
                        down |= 1u << node;
                        l2view_members_changed(w.view);
                        break;
                case 1: exec("node n%u" EXCLUDED, node); break;
                case 2: exec("node n%u unavailable", node); break;
                default:
                        for (unsigned i = 1; i <= id; i++)
                                put_endpoints(i, ~(1u << node));
                }
                assert_no_bystander(&before, node, "a loss or a drain");
        }
}

TEST(nodes_without_a_speaker_change_nothing)
{
        struct test_owners before;

        start(3);
        for (unsigned id = 1; id <= N_IPS; id++) {
                const char group[] = { (char)('a' + (id - 1) / 2), '\0' };

                put_service((struct test_service){ id, id, group, .ip4 = id });
                put_endpoints(id, ~0u);
        }
        before = owners();
        for (unsigned node = 100; node < 106; node++) {
                exec("node n%u", node);
                assert_no_bystander(&before, 0, "a new Node without a speaker");
        }
        for (unsigned id = 1; id <= N_IPS; id += 2)
                ck_assert_uint_ne(owner(id, false), owner(id + 1, false));
}

/* The plugin and the controller build a model from scratch, so this also shows that the view's result does not
 * depend on the order of its updates. */
static void assert_model_agrees(void)
{
        static const enum snapshot_kind kinds[] = { SNAP_SERVICE, SNAP_ENDPOINTSLICE, SNAP_NODE, SNAP_POOL,
                SNAP_L2ADV };
        static const struct object *borrowed[ARRAY_LEN(kinds)][VIEW_SCRIPT_OBJECTS_MAX];
        struct snapshot snap = SNAPSHOT_INIT;
        struct model m;

        settle();
        for (size_t k = 0; k < ARRAY_LEN(kinds); k++)
                snap.lists[kinds[k]] = (struct snapshot_list){ .v = borrowed[k], .state = SNAP_KNOWN };
        for (const struct view_script_object *o = w.objects; o < w.objects + w.n; o++)
                borrowed[o->kind][snap.lists[kinds[o->kind]].n++] = o->o;
        snapshot_seal(&snap);
        ck_assert(model_init(&m, &snap) == 0);
        for (const struct l2view_vip *vip = TAILQ_FIRST(&w.view->vips); vip; vip = TAILQ_NEXT(vip, link)) {
                struct model_election e;

                if (model_elect(&m, m.arena, model_find_address(&m, &vip->ip), nullptr, &e) < 0 ||
                        e.result.chosen != vip->chosen)
                        ck_abort_msg("the model elects another node");
                for (size_t i = 0; i < candidate_list_count(vip->candidates); i++)
                        if (e.node_results[inventory_node_index(
                                                   m.inventory, vip->candidates->entries[i].node)]
                                        .rank != i + 1)
                                ck_abort_msg("the model has another order");
        }
        model_fini(&m);
}

TEST(l2view_and_model_agree, .rows = 2)
{
        static const char *const groups[] = { "g", "g", "g", "g", "g", "g", "g", "h", "", "Bad" };
        const unsigned n_ips = _i % 2 ? 6 : 200; /* Many shared IPs, or a group that overflows. */
        struct rng rng = { (uint64_t)_i };

        start(4);
        for (unsigned step = 0; step < 80; step++) {
                unsigned id = step < 30 ? step : (unsigned)rng_below(&rng, 30);

                if (step >= 30 && rng_below(&rng, 2)) {
                        exec("svc- s%02u", id);
                        assert_model_agrees();
                }
                put_service((struct test_service){ id, (unsigned)rng_below(&rng, 9),
                        groups[rng_below(&rng, ARRAY_LEN(groups))], .ip4 = (unsigned)rng_below(&rng, n_ips),
                        (unsigned)rng_below(&rng, 2) * (unsigned)rng_below(&rng, n_ips),
                        rng_below(&rng, 4) == 0 });
                put_endpoints(id, (unsigned)rng_below(&rng, 32));
                if (step >= 30)
                        assert_model_agrees();
        }
}

/* ---- cost ---- */

TEST(change_reelects_a_bounded_number_of_ips)
{
        size_t n = 0;

        start(3);
        for (unsigned i = 1; i <= 300; i++)
                put_service((struct test_service){ i, i / 5, i % 3 ? "g" : "", .ip4 = i });
        settle();
        ck_assert_uint_eq(w.view->spread_groups.by_key.n, 200);
        put_service((struct test_service){ 1, 0, "g", .ip4 = 1 });
        for (const struct l2view_vip *vip = w.view->dirty_vips; vip; vip = vip->next_dirty)
                n++;
        ck_assert_uint_eq(n, SPREAD_MEMBERS_MAX + 1);
}

UNIT_MAIN(.teardown = stop);
