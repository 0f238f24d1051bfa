/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that publishing partial desired sets has the same result as publishing full sets. */
#include <stdio.h>

#include "common/base/buf.h"
#include "common/base/rng.h"
#include "speaker/layer2/view/internal.h"
#include "test/lib/speaker/desired_sets.h"
#include "test/lib/speaker/failover_fixture.h"
#include "test/lib/speaker/view_script.h"
#include "test/lib/unit.h"

constexpr int SERVICES = 150;
constexpr int VIPS = 12;

static const struct {
        /* In `published`, W is a full set and p is a partial set. `waiting` lists the indexes of the sets
         * that stay queued. */
        const char *published, *waiting;
} queues[] = { { "W", "0" }, { "WW", "1" }, { "Wpp", "012" }, { "pp", "01" }, { "WpWp", "23" } };

TEST(full_set_replaces_queued_sets, .rows = ARRAY_LEN(queues))
{
        CLEANUP(desired_freep) struct desired *first = nullptr;
        CLEANUP(buf_fini) struct buf got = {};

        for (uint8_t i = 0; queues[_i].published[i]; i++) {
                struct desired *d = nullptr;

                d = desired_new(1);
                desired_add(d, &(struct ip){ IP_V4, { i } }, nullptr, 0);
                d->is_partial = queues[_i].published[i] == 'p';
                first = desired_queue(first, d);
        }
        for (const struct desired *d = first; d; d = d->next)
                buf_addf(&got, "%u", d->vips[0].ip.b[0]);
        ck_assert_str_eq(buf_str(&got), queues[_i].waiting);
}

static void put_service(struct view_script *w, struct rng *rng, unsigned i)
{
        static const char *const how[] = { "", "", " local", " l:lan=b", " type=ClusterIP" };
        char line[128];

        (void)snprintf(line, sizeof(line), "svc s%u %s%u%s port=%u", i,
                i % 4 ? "10.4.11." : "2001:db8::", (unsigned)rng_below(rng, 250) + 1,
                how[rng_below(rng, ARRAY_LEN(how))], (unsigned)rng_below(rng, 3));
        view_script_exec(w, line, "");
        (void)snprintf(line, sizeof(line), "slice s%u s%u n%u=%s", i, i, (unsigned)rng_below(rng, 2) + 1,
                i % 5 ? "ready" : "no");
        view_script_exec(w, line, "");
}

/* Runs both without and with candidate lists. */
TEST(partial_sets_add_up_to_full_set, .rows = 2)
{
        static const struct members all_alive;
        static struct view_script w;
        CLEANUP(desired_freep) struct desired *have = nullptr;
        const struct view_script_conf conf = { .node = "n1",
                .lb_class = "",
                .members = &all_alive,
                .use_candidate_lists = _i > 0,
                .probe_new_vips = true };
        struct rng rng = { 5 };
        unsigned n_partial = 0, n_full = 0;

        w = (struct view_script){ .manual_activation = true };
        view_script_init(&w, &conf);
        view_script_exec(&w, "basic", "");
        view_script_exec(&w, "node- n3", "");
        view_script_exec(&w, "ad a {\"interfaces\":[\"eth0\"]}", "");
        view_script_exec(&w,
                "ad b {\"interfaces\":[\"eth1\"],\"serviceSelectors\":[{\"matchLabels\":{\"lan\":\"b\"}}]}",
                "");
        for (unsigned step = 0; step < 3000; step++) {
                CLEANUP(desired_freep) struct desired *full = nullptr, *diff = nullptr;
                struct desired *d = nullptr;

                put_service(&w, &rng, step % SERVICES);
                view_script_run(&w);
                if (l2view_desired_changed(w.view) || !have) {
                        d = l2view_next_desired(w.view);
                        /* At most the Service's old VIP and its new VIP. */
                        ck_assert(!d->is_partial || d->n <= 2);
                        n_partial += d->is_partial;
                        n_full += !d->is_partial;
                        desired_sets_apply(&have, d, nullptr, 0);
                }
                full = l2view_desired(w.view);
                diff = desired_sets_diff(have, full);
                ck_assert_msg(diff->n == 0 && have->n == full->n, "step %u", step);
        }
        ck_assert_uint_gt(n_partial, 300);
        ck_assert_uint_gt(n_full, 300);
        view_script_fini(&w);
}

static const struct {
        const char *command;
        bool use_candidate_lists, ineligible;
} own_nodes[] = {
        { "node n1 unavailable", true, true },
        { "node n1 l:node.kubernetes.io/exclude-from-external-load-balancers=", true, true },
        { "node- n1", true, true },
        { "node n2 unavailable", true, false },
        { "node n1 unavailable", false, false }, /* Without memberlist there are no peers to inform. */
};

static bool reports_ineligible(struct view_script *w, const char *line)
{
        CLEANUP(desired_freep) struct desired *next = nullptr, *full = nullptr;

        view_script_exec(w, line, "");
        view_script_run(w);
        next = l2view_next_desired(w->view);
        full = l2view_desired(w->view);
        ck_assert(next->node_ineligible == full->node_ineligible);
        return next->node_ineligible;
}

TEST(every_set_carries_node_eligibility, .rows = ARRAY_LEN(own_nodes))
{
        static const struct members all_alive;
        static struct view_script w;
        const struct view_script_conf conf = { .node = "n1",
                .lb_class = "",
                .members = &all_alive,
                .use_candidate_lists = own_nodes[_i].use_candidate_lists };

        w = (struct view_script){ .manual_activation = true };
        view_script_init(&w, &conf);
        ck_assert(!reports_ineligible(&w, "basic"));
        ck_assert(reports_ineligible(&w, own_nodes[_i].command) == own_nodes[_i].ineligible);
        ck_assert(reports_ineligible(&w, "svc web 10.4.11.7") == own_nodes[_i].ineligible);
        ck_assert(!reports_ineligible(&w, "node n1"));
        view_script_fini(&w);
}

static void start_view(struct view_script *w, bool use_candidate_lists)
{
        static struct members members;

        members = (struct members){ .is_alive = view_script_is_alive, .ctx = w };
        *w = (struct view_script){ .manual_activation = true };
        view_script_init(w,
                &(struct view_script_conf){ .node = "n1",
                        .lb_class = "",
                        .members = &members,
                        .use_candidate_lists = use_candidate_lists });
        view_script_exec(w, "basic", "");
}

static void put_services(struct view_script *w, unsigned n)
{
        char line[64];

        for (unsigned i = 0; i < n; i++) {
                (void)snprintf(line, sizeof(line), "svc s%u 192.168.1.%u", i, i + 1);
                view_script_exec(w, line, "");
                (void)snprintf(line, sizeof(line), "slice s%u s%u n1=ready", i, i);
                view_script_exec(w, line, "");
        }
}

/* Executes @line and returns the set that is published because of it; nullptr if there is none. */
static struct desired *published_after(struct view_script *w, const char *line)
{
        struct desired *d = nullptr;

        view_script_exec(w, line, "");
        if (view_script_is_dirty(w))
                view_script_run(w);
        if (l2view_desired_changed(w->view))
                d = l2view_next_desired(w->view);
        return d;
}

/* Runs both without and with candidate lists. n1 wins the election for the VIP. */
TEST(tcp_port_comes_from_a_service_in_the_election, .rows = 2)
{
        static const struct {
                const char *line;
                int port; /* -1 if nothing is published. */
        } steps[] = { { "slice a a n1=ready", 0 }, { "svc a 192.168.1.200 port=443", 443 },
                { "svc b 192.168.1.200 port=80", -1 }, /* This Service has no endpoint yet. */
                { "slice b b n1=ready", 80 }, { "svc b 192.168.1.200 local port=80", 443 },
                { "svc a 192.168.1.200", 80 } };
        static struct view_script w;

        start_view(&w, _i);
        (void)desired_free(published_after(&w, "svc a 192.168.1.200"));
        for (size_t i = 0; i < ARRAY_LEN(steps); i++) {
                CLEANUP(desired_freep) struct desired *d = published_after(&w, steps[i].line);

                ck_assert_msg((d ? d->vips[0].tcp_port : -1) == steps[i].port, "step %zu", i);
        }
        view_script_fini(&w);
}

/* The rows have the policies Cluster and Local. */
TEST(service_with_an_endpoint_on_no_node_has_no_tcp_port, .rows = 2)
{
        const char *const local = _i ? "local " : "";
        struct desired *d;
        static struct view_script w;
        char line[64];

        start_view(&w, true);
        view_script_exec(&w, "slice a a n1=ready", "");
        (void)snprintf(line, sizeof(line), "svc a 192.168.1.200 %sport=80", local);
        (void)desired_free(published_after(&w, line));
        view_script_put(&w, VIEW_SCRIPT_ENDPOINTSLICE,
                "{\"metadata\":{\"name\":\"h\",\"namespace\":\"default\",\"labels\":{\"kubernetes.io/service-name\":\"a\"}},"
                "\"endpoints\":[{\"nodeName\":\"n1\"},{\"addresses\":[\"192.168.1.9\"]}]}");
        d = published_after(&w, "node n1");
        ck_assert(d && d->vips[0].tcp_port == 0 && !d->vips[0].comparable);
        (void)desired_free(d);
        d = published_after(&w, "slice- h");
        ck_assert(d && d->vips[0].tcp_port == 80);
        (void)desired_free(d);
        view_script_fini(&w);
}

TEST(candidates_carry_their_scores)
{
        static struct view_script w;
        char line[160];

        start_view(&w, true);
        put_services(&w, 1);
        view_script_exec(&w, "node n2 l:a=b", "");
        for (int weight = 10; weight <= 20; weight += 10) { /* The second weight changes only the score. */
                CLEANUP(desired_freep) struct desired *d = nullptr;

                (void)snprintf(line, sizeof(line),
                        "ad a {\"preferredNodeSelectors\":[{\"weight\":%d,\"preference\":{\"matchLabels\":{\"a\":\"b\"}}}]}",
                        weight);
                d = published_after(&w, line);
                ck_assert_ptr_nonnull(d);
                ck_assert_str_eq(d->vips[0].candidates->entries[0].node, "n2");
                ck_assert_int_eq(d->vips[0].candidates->entries[0].score, weight);
                ck_assert_int_eq(d->vips[0].candidates->entries[1].score, 0);
        }
        view_script_fini(&w);
}

TEST(only_published_vips_keep_a_list_of_twelve)
{
        CLEANUP(desired_freep) struct desired *d = nullptr;
        static struct view_script w;
        char line[32];

        start_view(&w, true);
        for (unsigned i = 4; i <= 40; i++) {
                (void)snprintf(line, sizeof(line), "node n%u", i);
                view_script_exec(&w, line, "");
        }
        put_services(&w, 50);
        d = published_after(&w, "node n1");
        ck_assert(d && d->n > 0 && d->n < 50);
        for (size_t i = 0; i < w.view->n_sorted; i++)
                ck_assert_uint_eq(candidate_list_count(w.view->sorted[i]->candidates),
                        desired_find(d, &w.view->sorted[i]->ip) ? 12 : 0);
        view_script_fini(&w);
}

/* VIPs are added, removed and moved while other VIPs are being probed or handed over, and while a node is
 * down. */
TEST(failover_follows_partial_sets, .rows = 10)
{
        static const char *const orders[] = { nullptr, "n0,n1,n2", "n1,n2,n0", "n2,n0,n1", "n0,n2,n1" };
        static struct failover_fixture w;
        const char *order[VIPS] = {};
        struct rng rng = { (uint64_t)_i };
        char ip[32];

        failover_fixture_init(&w, 3, "10.0.0.99=n1,n2,n0");
        for (size_t i = 0; i < 3; i++)
                failover_fixture_start(&w, i);
        failover_fixture_run(&w, 1000);
        failover_fixture_measure(&w);
        w.partial = true;
        for (unsigned step = 1; step <= 100; step++) {
                CLEANUP(buf_fini) struct buf all = {};
                bool died = step >= 55;

                if (step == 55)
                        failover_fixture_kill(&w, 0);
                order[rng_below(&rng, VIPS)] = orders[rng_below(&rng, ARRAY_LEN(orders))];
                buf_adds(&all, w.candidates);
                for (unsigned v = 0; v < VIPS; v++)
                        if (order[v])
                                buf_addf(&all, " 10.0.0.%u=%s", v + 1, order[v]);
                for (size_t i = died; i < 3; i++)
                        failover_fixture_set_candidates(&w, i, buf_str(&all));
                failover_fixture_run(&w, step % 10 ? rng_below(&rng, 60) : 1500);
                for (unsigned v = 0; v < VIPS && step % 10 == 0; v++) {
                        int want = !order[v] ? -1 : order[v][died && order[v][1] == '0' ? 4 : 1] - '0';

                        (void)snprintf(ip, sizeof(ip), "10.0.0.%u", v + 1);
                        ck_assert_msg(failover_fixture_owner(&w, ip, 1) == want, "step %u: %s is with %d",
                                step, ip, failover_fixture_owner(&w, ip, 1));
                }
        }
        ck_assert_uint_eq(w.silent_ms[0] + w.double_ms[0], 0);
        failover_fixture_fini(&w);
}

static const struct {
        const char *lines[4], *nodes;
} placements[] = {
        { { "slice a a n2=ready" }, "n2" },
        { { "slice a a n1=ready n2=ready" }, nullptr },
        { { "slice a a n1=ready n2=ready n3=ready" }, nullptr },
        { { "slice a a n1=ready n2=ready", "slice a2 a n2=ready" }, "n2" },
        { { "slice a a n1=ready n1=ready n1=ready n2=ready n3=ready" }, "n1" },
        { { "slice a a n1=ready n2=ready n3=ready n3=ready" }, nullptr },
        { { "slice a a n1=ready n2=no n2=no" }, "n1" },
        { { "slice a a n1=ready n2=serving n2=serving" }, "n1" },
        { { "slice a a n1=serving n2=serving n2=serving" }, "n2" },
        { { "slice a a n1=serving n2=serving" }, nullptr },
        { { "slice a a n1=ready n2=ready", "svc a 192.168.1.200 affinity port=80" }, "n1 n2" },
        { { "slice a a n1=ready", "svc a 192.168.1.200 local port=80" }, nullptr },
        { { "slice a a n1=ready", "slice b b n1=ready n2=ready", "svc b 192.168.1.200 port=443" }, nullptr },
};

TEST(nodes_whose_local_pods_may_get_a_whole_burst_are_marked, .rows = ARRAY_LEN(placements))
{
        CLEANUP(desired_freep) struct desired *d = nullptr;
        static struct view_script w;

        start_view(&w, true);
        d = published_after(&w, "svc a 192.168.1.200 port=80");
        for (const char *const *line = placements[_i].lines; *line; line++) {
                struct desired *next = published_after(&w, *line);

                if (!next)
                        continue;
                (void)desired_free(d);
                d = next;
        }
        for (size_t i = 0; i < d->vips[0].candidates->n; i++) {
                const char *node = d->vips[0].candidates->entries[i].node;
                const bool is_marked = placements[_i].nodes && strstr(placements[_i].nodes, node);

                ck_assert_msg(
                        (d->vips[0].local_pods.percent[i] == DESIRED_ALL_LOCAL) == is_marked, "%s", node);
        }
        view_script_fini(&w);
}

TEST(share_of_local_pods_is_published)
{
        CLEANUP(desired_freep) struct desired *d = nullptr;
        static struct view_script w;

        start_view(&w, true);
        view_script_exec(&w, "slice a a n1=ready n1=ready n2=ready n9=ready", "");
        d = published_after(&w, "svc a 192.168.1.200 port=80");
        for (size_t i = 0; i < d->vips[0].candidates->n; i++) {
                const int number = d->vips[0].candidates->entries[i].node[1] - '0';

                ck_assert_int_eq(d->vips[0].local_pods.percent[i], number <= 2 ? 50 / number : 0);
        }
        view_script_fini(&w);
}

TEST(comparable_service_is_preferred)
{
        static const struct {
                const char *line;
                int port; /* -1 if nothing is published. */
                bool comparable, new_digest;
        } steps[] = { { "svc a 192.168.1.200 affinity port=80", 80, false, false },
                { "slice a a n1=ready n2=ready", -1, false, false },
                { "svc b 192.168.1.200 port=443", 443, true, true },
                { "slice b b n1=ready n3=no", -1, false, false }, { "slice b2 b n3=ready", 443, true, true },
                { "svc a 192.168.1.200 port=80", 80, true, true },
                { "svc b 192.168.1.200 local port=21", -1, false, false } };
        static struct view_script w;
        struct desired *d = nullptr;
        uint16_t digest = 0;

        start_view(&w, true);
        view_script_exec(&w, "slice a a n1=ready n1=ready n2=ready", "");
        view_script_exec(&w, "slice b b n1=ready", "");
        for (size_t i = 0; i < ARRAY_LEN(steps); i++) {
                if (i == ARRAY_LEN(steps) - 1) /* The policy Local must not change the candidates. */
                        (void)desired_free(published_after(&w, "slice b b n1=ready n2=ready"));
                d = published_after(&w, steps[i].line);
                ck_assert_msg((d ? d->vips[0].tcp_port : -1) == steps[i].port, "step %zu", i);
                if (!d)
                        continue;
                ck_assert_int_eq(d->vips[0].comparable, steps[i].comparable);
                ck_assert_int_eq(d->vips[0].endpoints_digest != digest, steps[i].new_digest);
                digest = d->vips[0].endpoints_digest;
                (void)desired_free(d);
        }
        view_script_put(&w, VIEW_SCRIPT_ENDPOINTSLICE,
                "{\"metadata\":{\"name\":\"h\",\"namespace\":\"default\",\"labels\":{\"kubernetes.io/service-name\":\"a\"}},"
                "\"endpoints\":[{\"nodeName\":\"n1\",\"hints\":{\"forZones\":[]}}]}");
        d = published_after(&w, "node n1");
        ck_assert(!d->vips[0].comparable);
        ck_assert_uint_eq(d->vips[0].tcp_port, 80);
        (void)desired_free(d);
        view_script_fini(&w);
}

static const char *draining_candidates(const struct desired *d, struct buf *b)
{
        if (!d)
                return "unchanged";
        for (size_t i = 0; i < d->vips[0].candidates->n; i++)
                if (d->vips[0].candidates->entries[i].draining)
                        buf_adds(b, d->vips[0].candidates->entries[i].node);
        return buf_str(b);
}

TEST(candidates_tell_whether_their_node_is_draining)
{
        static const struct {
                const char *line, *draining;
        } steps[] = { { "node n1 ready", "n2" }, { "node n2 ready", "" }, { "node n2 ready cordoned", "n2" },
                { "node n2", "unchanged" }, { "node- n2", "" } };
        static struct view_script w;

        start_view(&w, true);
        put_services(&w, 1);
        view_script_exec(&w, "node n2", "");
        view_script_exec(&w, "node n3 ready", "");
        for (size_t i = 0; i < ARRAY_LEN(steps); i++) {
                CLEANUP(desired_freep) struct desired *d = published_after(&w, steps[i].line);
                CLEANUP(buf_fini) struct buf b = {};

                ck_assert_str_eq(draining_candidates(d, &b), steps[i].draining);
        }
        ck_assert_uint_eq(w.view->draining_nodes.n, 0);
        view_script_fini(&w);
}

/* Returns "probe[INTERFACE]", "announce", "none", or "unchanged" if nothing was published. */
static const char *use_of_first_vip(const struct desired *d, struct buf *b)
{
        if (!d)
                return "unchanged";
        if (d->n == 0)
                return "none";
        if (!d->vips[0].probe_only)
                return "announce";
        ck_assert_ptr_null(d->vips[0].candidates);
        buf_addf(b, "probe[%s]", d->vips[0].n_interfaces > 0 ? d->vips[0].interfaces[0] : "");
        return buf_str(b);
}

#define NEW_SERVICE "svc a 192.168.1.200" /* n1 wins the election for this VIP whenever it is eligible. */

static const struct {
        bool probes;
        struct {
                const char *line, *use;
        } steps[6];
} new_vips[] = {
        { true,
                { { NEW_SERVICE, "probe[]" }, { "slice a a n1=no", "unchanged" },
                        { "ad a {\"interfaces\":[\"eth1\"]}", "probe[eth1]" },
                        { "slice a a n1=ready", "announce" }, { "slice a a", "none" } } },
        { true,
                { { NEW_SERVICE " local", "probe[]" }, { "slice a a n2=ready", "none" },
                        { "slice a a", "unchanged" } } },
        { true,
                { { NEW_SERVICE, "probe[]" }, { "svc a -", "none" }, { NEW_SERVICE, "probe[]" },
                        { "ad- a", "none" } } },
        { true,
                { { "node n1 unavailable", nullptr }, { NEW_SERVICE, "unchanged" },
                        { "node n1", "probe[]" } } },
        { true,
                { { "node n2 unavailable", nullptr }, { "slice a a n2=ready", nullptr },
                        { NEW_SERVICE " local", "unchanged" } } },
        { true, { { "take 192.168.1.200", nullptr }, { NEW_SERVICE, "unchanged" } } },
        { true, { { "svc a 172.16.0.1", "unchanged" } } },
        { false, { { NEW_SERVICE, "unchanged" } } },
};

/* Runs each case without and with candidate lists. */
TEST(new_vip_without_endpoints_is_only_probed, .rows = 2 * ARRAY_LEN(new_vips))
{
        static const struct members all_alive;
        static struct view_script w;
        const size_t k = (size_t)_i / 2;
        struct l2view_counts counts;

        w = (struct view_script){ .manual_activation = true };
        view_script_init(&w,
                &(struct view_script_conf){ .node = "n1",
                        .lb_class = "",
                        .members = &all_alive,
                        .use_candidate_lists = _i % 2,
                        .probe_new_vips = new_vips[k].probes });
        (void)desired_free(published_after(&w, "basic"));
        for (size_t i = 0; new_vips[k].steps[i].line; i++) {
                CLEANUP(desired_freep) struct desired *d = published_after(&w, new_vips[k].steps[i].line);
                CLEANUP(buf_fini) struct buf b = {};

                if (new_vips[k].steps[i].use)
                        ck_assert_str_eq(use_of_first_vip(d, &b), new_vips[k].steps[i].use);
                l2view_count(w.view, &counts);
                ck_assert_uint_eq(counts.announced, 0);
        }
        view_script_fini(&w);
}

/* The Service b has a port and an endpoint, but no node can announce it. The test of a host that answers the probe
 * uses that port, so it must learn that the port is no longer to be tested. */
TEST(port_of_a_probed_vip_is_published, .rows = 2)
{
        static const struct members all_alive;
        static struct view_script w;
        CLEANUP(desired_freep) struct desired *before = nullptr, *after = nullptr;

        w = (struct view_script){ .manual_activation = true };
        view_script_init(&w,
                &(struct view_script_conf){ .node = "n1",
                        .lb_class = "",
                        .members = &all_alive,
                        .use_candidate_lists = _i,
                        .probe_new_vips = true });
        view_script_exec(&w, "basic", "");
        view_script_exec(&w, "slice b b n9=ready", "");
        view_script_exec(&w, "svc b 192.168.1.200 local port=80", "");
        before = published_after(&w, NEW_SERVICE);
        ck_assert(before->vips[0].probe_only);
        ck_assert_uint_eq(before->vips[0].tcp_port, 80);
        after = published_after(&w, "svc b 192.168.1.200 local port=22");
        ck_assert_ptr_nonnull(after);
        ck_assert_uint_eq(after->vips[0].tcp_port, 0);
        view_script_fini(&w);
}

TEST(conflict_of_a_probed_vip_is_forgotten_with_the_first_endpoint)
{
        static const struct members all_alive;
        static struct view_script w;
        const struct ip ip = { IP_V4, { 192, 168, 1, 200 } };
        struct l2view_counts counts;

        w = (struct view_script){ .manual_activation = true };
        view_script_init(&w,
                &(struct view_script_conf){
                        .node = "n1", .lb_class = "", .members = &all_alive, .probe_new_vips = true });
        view_script_exec(&w, "basic", "");
        (void)desired_free(published_after(&w, NEW_SERVICE));
        l2view_set_inactive(w.view, &ip, nullptr, true);
        view_script_run(&w);
        l2view_count(w.view, &counts);
        ck_assert_uint_eq(counts.reasons[REASON_NO_ENDPOINTS], 1);
        (void)desired_free(published_after(&w, "slice a a n1=ready"));
        l2view_count(w.view, &counts);
        ck_assert_uint_eq(counts.reasons[REASON_NOT_OWNER], 1);
        view_script_fini(&w);
}

UNIT_MAIN(.timeout_s = 60);
