/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the planner with the scripts in test/unit/golden/plan. Commands in addition to those of
 * test/lib/ipam/fixture.h:
 *   plan KEY...       plan the Services in order and store their writes
 *   do KEY...         the same without output
 *   drain             plan all Services that the allocator reports as runnable
 *   step              plan only the first of them
 *   restart [N]       create a new allocator, claim, and plan all Services in an order that depends
 *                     on N; Services without a write or an event are not printed
 *   status KEY JSON   another client writes the ingress list
 *   wipe KEY          another client clears the status and the pool annotation
 *   replace KEY       another client replaces the object, which drops the pool annotation
 *   refused KEY TEXT  store a False condition with the message TEXT, as an earlier version did
 *   settle            like drain, but print only each Service's IPs, and its former ones in brackets
 *   losses KEY        print the message of the condition with the former IPs
 *   remembers KEY TEXT  another client replaces that message, or removes the condition if TEXT is missing
 *   reclaim KEY IP...  the plugin requests these IPs for the Service
 *   moves [KEY...]    print what `kubectl metallb reclaim` would do for these Services, or for all
 *   reclaim-all       make its requests, in a random order, and then like settle
 *   at S, new         make those two undo only the change at that time, or only what was lost since the last reclaim
 *   changes           print the changes of the last day
 *   unadvertised POOL  no advertisement selects this pool
 *   overdue           set plan_conf.is_reclaim_overdue
 *   skips             set plan_conf.skip_conflicts, with which the condition names the IPs that may be replaced
 *   no-records        set plan_conf.omits_records
 *   clock S           set the wall clock
 *   early KEY         allocate without a plan, as for a Service whose write is in flight
 *   stale, fresh      stop or resume storing writes in the cache
 *   follow            set plan_conf.follows_status
 *   logs              also print log entries
 *   fixes             also print the advice of each event
 *   class C           set --lb-class
 *   pools             print the pool counters */
#include "common/ipam/plan.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/rng.h"
#include "common/ipam/reclaim/changes.h"
#include "test/lib/ipam/audit.h"
#include "test/lib/ipam/fixture.h"
#include "test/lib/ipam/transcript.h"
#include "test/lib/kube/objects.h"
#include "test/lib/unit.h"

static const char *full_key(char out[static 128], const char *name)
{
        (void)snprintf(out, 128, "%s%s", strchr(name, '/') ? "" : "d/", name);
        return out;
}

static void do_plans(struct ipam_fixture *w, char *args)
{
        const char *word, *sep = "";
        char key[128];

        while ((word = strsep(&args, " "))) {
                buf_adds(&w->out, sep);
                ipam_fixture_plan(w, full_key(key, word));
                sep = "\n";
        }
}

static void do_drain(struct ipam_fixture *w)
{
        const char *key;
        char copy[128];

        for (int i = 0; (key = ipam_next_runnable(w->m)); i++) {
                ck_assert_int_lt(i, 100);
                (void)snprintf(copy, sizeof(copy), "%s", key);
                buf_adds(&w->out, i ? "\n" : "");
                ipam_fixture_plan(w, copy);
        }
        if (w->out.len == 0)
                buf_adds(&w->out, "nobody");
}

static void do_step(struct ipam_fixture *w)
{
        CLEANUP(freep) char *key = strdup(ipam_next_runnable(w->m));

        ipam_fixture_plan(w, key);
}

static void do_settle(struct ipam_fixture *w)
{
        do_drain(w);
        buf_reset(&w->out);
        for (size_t i = 0; i < w->n_svcs; i++) {
                const struct service *s = ipam_fixture_service(&w->svcs[i]);
                const struct former_ips former = former_ips_parse(former_ips_message(s));
                char ip[IP_TEXT_MAX];

                buf_addf(&w->out, "%s%s", i ? "\n" : "", s->meta.name);
                for (size_t k = 0; k < s->n_ingress; k++)
                        buf_addf(&w->out, " %s", s->ingress[k].ip);
                for (size_t k = 0; k < former.n; k++)
                        buf_addf(&w->out, "%s%s%s", k ? ", " : " (", ip_format(&former.v[k].ip, ip),
                                k + 1 == former.n ? ")" : "");
        }
}

static void do_losses(struct ipam_fixture *w, const char *key)
{
        const char *message = ipam_fixture_find_svc(w, key)->former_ips;

        buf_adds(&w->out, message ? message : "none");
}

static void do_remembers(struct ipam_fixture *w, char *args)
{
        char key[128];
        struct ipam_fixture_svc *s = ipam_fixture_find_svc(w, full_key(key, strsep(&args, " ")));

        free(s->former_ips);
        s->former_ips = args ? strdup(args) : nullptr;
        s->o = object_free(s->o);
}

static void do_reclaim(struct ipam_fixture *w, char *args)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(256);
        char key[128];
        struct ipam_fixture_svc *s = ipam_fixture_find_svc(w, full_key(key, strsep(&args, " ")));
        struct ip ips[2];
        size_t n = 0;

        while (args)
                ck_assert_int_eq(ip_parse(&ips[n++], strsep(&args, " ")), 0);
        free(s->reclaim);
        s->reclaim = strdup(reclaim_request_format(a, ips, n));
        s->reclaim_s = w->conf.wall_s;
        s->o = object_free(s->o);
}

static bool is_advertised(const void *ctx, const struct service *, const char *pool)
{
        return strcmp(pool, ((const struct ipam_fixture *)ctx)->unadvertised_pool) != 0;
}

static struct reclaim_query query_of(struct ipam_fixture *w, struct arena *a, const char *names)
{
        struct reclaim_period period = w->reclaim_period;
        struct reclaim_input *v = arena_calloc(a, w->n_svcs, sizeof(*v));

        for (size_t i = 0; i < w->n_svcs; i++) {
                const struct service *s = ipam_fixture_service(&w->svcs[i]);
                const bool is_named = names && strstr(names, s->meta.name);

                v[i] = (struct reclaim_input){ { s, ipam_fixture_ns_labels(w, s->meta.ns) },
                        is_named || !names, is_named };
        }
        if (period.scope != RECLAIM_AT)
                period.time_s = reclaim_recent_period(w->conf.wall_s).time_s;
        return (struct reclaim_query){ w->m, v, w->n_svcs, period, is_advertised, w };
}

static struct reclaim_moves find_moves(struct ipam_fixture *w, struct arena *a, const char *names)
{
        const struct reclaim_query query = query_of(w, a, names);

        return reclaim_find_moves(a, &query);
}

static void do_changes(struct ipam_fixture *w)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(1024);
        const struct reclaim_query query = query_of(w, a, nullptr);
        const struct reclaim_changes l = reclaim_find_changes(a, &query, RECLAIM_ALL_LOSSES);
        char ip[IP_TEXT_MAX];

        for (const struct reclaim_change *c = l.v; c < l.v + l.n; c++) {
                buf_addf(&w->out, "at %d, %zu Services:", (int)c->at_s, c->n_services);
                for (const struct reclaim_loss *x = c->losses; x < c->losses + c->n_losses; x++)
                        buf_addf(&w->out, " %s %s%s%s%s", x->service->meta.name, ip_format(&x->former.ip, ip),
                                x->is_reverted ? " reverted" : "", x->holder ? " held by " : "",
                                x->holder ? x->holder : "");
                buf_addc(&w->out, '\n');
        }
        buf_addf(&w->out, "%zu changes", l.n);
}

static void do_moves(struct ipam_fixture *w, const char *names)
{
        static const char *const obstacles[] = { "", " holder stays ", " holder not selected ",
                " lost later than ", " sharer stays ", " not reverted", " not advertised",
                " not allowed, with ", " needs other family" };
        CLEANUP(arena_freep) struct arena *a = arena_new(1024);
        const struct reclaim_moves l = find_moves(w, a, names);
        char ip[IP_TEXT_MAX];

        for (const struct reclaim_move *x = l.v; x < l.v + l.n; x++)
                buf_addf(&w->out, "%s -> %s%s%s\n", x->key, ip_format(&x->to, ip), obstacles[x->obstacle],
                        x->other);
        buf_addf(&w->out, "%zu moves, %zu not selected", l.n, l.n_unselected);
}

/* Returns the number of moves that were not blocked. Each of them must succeed. */
static size_t do_reclaim_all(struct ipam_fixture *w, struct rng *rng)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(1024);
        struct reclaim_moves l = find_moves(w, a, nullptr);
        size_t n = 0;

        for (size_t i = 0; i < l.n; i++) {
                const struct reclaim_move x = l.v[i];
                size_t j;

                if (x.obstacle != RECLAIM_NONE)
                        continue;
                j = rng_below(rng, n + 1);
                l.v[n++] = l.v[j];
                l.v[j] = x;
        }
        for (const struct reclaim_move *x = l.v; x < l.v + n; x++) {
                struct ipam_fixture_svc *s = ipam_fixture_find_svc(w, x->key);

                free(s->reclaim);
                s->reclaim = strdup(reclaim_request_format(
                        a, (struct ip[]){ x->to, x->other_family }, x->other_family.family ? 2 : 1));
                s->reclaim_s = w->conf.wall_s;
                s->o = object_free(s->o);
                ipam_fixture_plan(w, x->key);
                do_drain(w);
        }
        for (const struct reclaim_move *x = l.v; x < l.v + n; x++)
                ck_assert_msg(ipam_is_assigned(w->m, x->key, &x->to), "%s has not moved", x->key);
        do_settle(w);
        return n;
}

static void do_quiet_plans(struct ipam_fixture *w, char *args)
{
        do_plans(w, args);
        buf_reset(&w->out);
}

static void do_early(struct ipam_fixture *w, const char *key)
{
        const struct plan_input in = { .service = ipam_fixture_service(ipam_fixture_find_svc(w, key)) };

        plan_allocate_only(w->m, &w->conf, &in, w->now_ms);
}

static void do_restart(struct ipam_fixture *w, uint64_t seed)
{
        size_t writes = w->n_writes, events = w->n_events, len;

        ipam_fixture_restart(w);
        ipam_fixture_claim_all(w, seed);
        buf_adds(&w->out, "restart");
        for (size_t i = 0; i < w->n_svcs; i++) {
                size_t before = w->n_writes + w->n_events;

                len = w->out.len;
                buf_adds(&w->out, "\n");
                ipam_fixture_plan(w, w->svcs[(i + seed) % w->n_svcs].key);
                if (before == w->n_writes + w->n_events) {
                        w->out.len = len;
                        w->out.p[len] = '\0';
                }
        }
        if (writes == w->n_writes && events == w->n_events)
                buf_adds(&w->out, " quiet");
}

static void do_status(struct ipam_fixture *w, char *args)
{
        const char *name = strsep(&args, " ");
        char key[128];

        ipam_fixture_set_status(w, full_key(key, name), args);
}

static void do_wipe(struct ipam_fixture *w, const char *key)
{
        struct ipam_fixture_svc *s = ipam_fixture_find_svc(w, key);

        free(s->pool);
        free(s->condition);
        free(s->former_ips);
        s->pool = s->condition = s->former_ips = nullptr;
        ipam_fixture_set_status(w, key, nullptr);
}

static void do_replace(struct ipam_fixture *w, const char *key)
{
        struct ipam_fixture_svc *s = ipam_fixture_find_svc(w, key);

        free(s->pool);
        s->pool = nullptr;
        s->o = object_free(s->o);
}

static void do_refused(struct ipam_fixture *w, char *args)
{
        CLEANUP(buf_fini) struct buf b = {};
        char key[128];
        struct ipam_fixture_svc *s = ipam_fixture_find_svc(w, full_key(key, strsep(&args, " ")));

        buf_addf(&b, "[{'type':'%s','status':'False','reason':'AllocationFailed','message':'%s'}]",
                PLAN_CONDITION, args);
        free(s->condition);
        s->condition = buf_take(&b);
        s->o = object_free(s->o);
}

static void run_command(struct ipam_fixture *w, const char *line)
{
        CLEANUP(freep) char *copy = strdup(line);
        char *args = copy, *verb = strsep(&args, " ");
        char key[128];

        if (strcmp(verb, "plan") == 0)
                do_plans(w, args);
        else if (strcmp(verb, "drain") == 0)
                do_drain(w);
        else if (strcmp(verb, "step") == 0)
                do_step(w);
        else if (strcmp(verb, "do") == 0)
                do_quiet_plans(w, args);
        else if (strcmp(verb, "settle") == 0)
                do_settle(w);
        else if (strcmp(verb, "losses") == 0)
                do_losses(w, full_key(key, args));
        else if (strcmp(verb, "remembers") == 0)
                do_remembers(w, args);
        else if (strcmp(verb, "reclaim") == 0)
                do_reclaim(w, args);
        else if (strcmp(verb, "moves") == 0)
                do_moves(w, args);
        else if (strcmp(verb, "reclaim-all") == 0)
                (void)do_reclaim_all(w, &(struct rng){ 1 });
        else if (strcmp(verb, "at") == 0)
                w->reclaim_period =
                        (struct reclaim_period){ .scope = RECLAIM_AT, .time_s = strtoll(args, nullptr, 10) };
        else if (strcmp(verb, "new") == 0)
                w->reclaim_period.scope = RECLAIM_NEW;
        else if (strcmp(verb, "changes") == 0)
                do_changes(w);
        else if (strcmp(verb, "unadvertised") == 0)
                (void)snprintf(w->unadvertised_pool, sizeof(w->unadvertised_pool), "%s", args);
        else if (strcmp(verb, "overdue") == 0)
                w->conf.is_reclaim_overdue = true;
        else if (strcmp(verb, "skips") == 0)
                w->conf.skip_conflicts = true;
        else if (strcmp(verb, "no-records") == 0)
                w->conf.omits_records = true;
        else if (strcmp(verb, "clock") == 0)
                w->conf.wall_s = strtoll(args, nullptr, 10);
        else if (strcmp(verb, "early") == 0)
                do_early(w, full_key(key, args));
        else if (strcmp(verb, "restart") == 0)
                do_restart(w, args ? strtoull(args, nullptr, 10) : 1);
        else if (strcmp(verb, "status") == 0)
                do_status(w, args);
        else if (strcmp(verb, "wipe") == 0)
                do_wipe(w, full_key(key, args));
        else if (strcmp(verb, "replace") == 0)
                do_replace(w, full_key(key, args));
        else if (strcmp(verb, "refused") == 0)
                do_refused(w, args);
        else if (strcmp(verb, "stale") == 0)
                w->stale = true;
        else if (strcmp(verb, "fresh") == 0)
                w->stale = false;
        else if (strcmp(verb, "follow") == 0)
                w->conf.follows_status = true;
        else if (strcmp(verb, "logs") == 0)
                w->show_logs = true;
        else if (strcmp(verb, "fixes") == 0)
                w->show_fixes = true;
        else if (strcmp(verb, "class") == 0)
                w->conf.lb_class = strcmp(args, "x") == 0 ? "x" : "";
        else if (strcmp(verb, "pools") == 0)
                ipam_fixture_show_pools(w);
        else
                ck_assert_msg(ipam_fixture_exec(w, line), "unknown line: %s", line);
        ipam_audit(w->m);
}

TRANSCRIPTS(plan, orphans, run_command)
TRANSCRIPTS(plan, lifecycle, run_command)
TRANSCRIPTS(plan, requests, run_command)
TRANSCRIPTS(plan, statuses, run_command)
TRANSCRIPTS(plan, families, run_command)
TRANSCRIPTS(plan, pool_changes, run_command)
TRANSCRIPTS(plan, sharing, run_command)
TRANSCRIPTS(plan, annotations, run_command)
TRANSCRIPTS(plan, external_ips, run_command)
TRANSCRIPTS(plan, node_pools, run_command)
TRANSCRIPTS(plan, restores, run_command)
TRANSCRIPTS(plan, former_ips, run_command)
TRANSCRIPTS(plan, losses, run_command)
TRANSCRIPTS(plan, former_ties, run_command)
TRANSCRIPTS(plan, reclaim, run_command)
TRANSCRIPTS(plan, reclaim_moves, run_command)

TRANSCRIPTS(plan, reclaim_changes, run_command)

static void PRINTF_LIKE(2, 3) run_formatted(struct ipam_fixture *w, const char *fmt, ...)
{
        char line[256];
        va_list ap;

        va_start(ap, fmt);
        (void)vsnprintf(line, sizeof(line), fmt, ap);
        va_end(ap);
        run_command(w, line);
}

static void set_ranges(struct ipam_fixture *w, unsigned first, unsigned last)
{
        w->conf.wall_s += 60;
        run_formatted(w, "pool a 10.0.0.%u-10.0.0.%u fd00::%x-fd00::%x", first, last, first, last);
        run_command(w, "confirm");
        run_command(w, "settle");
}

/* Random Services live through one or two wrong ranges. */
TEST(a_revert_and_a_reclaim_restore_every_ip, .rows = 300)
{
        static const char *const families[] = { "4", "4", "6", "46 require", "64 prefer" };
        enum { N = 9 };
        static struct ipam_fixture w;
        struct ipam_assignment before[N];
        struct rng rng = { (uint64_t)_i + 1 };

        ipam_fixture_init(&w, 0);
        set_ranges(&w, 10, 21);
        for (int i = 0; i < N; i++) {
                const char *family = families[rng_below(&rng, ARRAY_LEN(families))];

                run_formatted(&w, "svc s%d %s age=%d ports=%d%s", i, family, i + 1, 80 + i,
                        rng_below(&rng, 3) ? "" : " key=k");
                run_formatted(&w, "do s%d", i);
                ck_assert(ipam_get_assignment(w.m, w.svcs[i].key, &before[i]));
        }
        for (uint64_t n = 1 + rng_below(&rng, 2); n > 0; n--) {
                const unsigned first = 1 + (unsigned)rng_below(&rng, 24);

                set_ranges(&w, first, first + (unsigned)rng_below(&rng, 14));
        }
        set_ranges(&w, 10, 21);
        (void)do_reclaim_all(&w, &rng);
        for (int i = 0; i < N; i++)
                for (size_t k = 0; k < before[i].n; k++)
                        ck_assert_msg(ipam_is_assigned(w.m, w.svcs[i].key, &before[i].ips[k]), "s%d in\n%s",
                                i, buf_str(&w.out));
        ck_assert_uint_eq(do_reclaim_all(&w, &rng), 0);
        ipam_fixture_fini(&w);
}

static void claim_a_second_later(void *ctx, const char *key)
{
        struct ipam_fixture *w = ctx;

        w->conf.wall_s++;
        plan_claim_only(w->m, &w->conf,
                &(struct plan_input){ .service = ipam_fixture_service(ipam_fixture_find_svc(w, key)) },
                w->now_ms);
}

/* One edit takes IPs at once, by a selector, and after the grace period. The clock runs while the controller works. */
TEST(all_losses_from_one_edit_have_its_time)
{
        constexpr int N = 90;
        static struct ipam_fixture w;

        ipam_fixture_init(&w, 0);
        run_command(&w, "orphans 3000");
        run_command(&w, "pool a 10.0.0.0/24");
        for (int i = 0; i < N; i++) {
                run_formatted(&w, "svc s%d age=%d%s", i, i + 1, i % 2 ? " label=k:v" : "");
                run_formatted(&w, "do s%d", i);
        }
        run_command(&w, "clock 1000");
        run_command(
                &w, "pool a 10.0.0.0/31 10.0.0.2/32 10.0.0.4/32 10.0.0.6/32 10.1.0.0/24 buggy svcsel=k:v");
        ipam_confirm_owners(w.m, claim_a_second_later, &w);
        run_command(&w, "tick 3000");
        for (int i = 0; i < N; i++) {
                w.conf.wall_s++;
                run_formatted(&w, "do s%d", i);
        }
        run_command(&w, "changes");
        ck_assert_msg(
                strstr(buf_str(&w.out), "at 1000, 89 Services:") && strstr(buf_str(&w.out), "\n1 changes"),
                "%s", buf_str(&w.out));
        ipam_fixture_fini(&w);
}

TEST(a_reclaim_swaps_any_number_of_services)
{
        enum { N = 3 * IPAM_SWAP_MAX };
        static struct ipam_fixture w;
        struct ip ip;

        ipam_fixture_init(&w, 0);
        run_command(&w, "pool a 10.0.0.0/24");
        for (int i = 0; i < N; i++) {
                run_formatted(&w, "svc s%d age=%d", i, i + 1);
                run_formatted(&w, "do s%d", i);
        }
        for (int i = 0; i < N; i++) {
                run_formatted(&w, "reclaim s%d 10.0.0.%d", i, (i + 1) % N);
                run_formatted(&w, "do s%d", i);
        }
        ck_assert_int_eq(ip_parse(&ip, "10.0.0.1"), 0);
        ck_assert(ipam_is_assigned(w.m, "d/s0", &ip));
        ipam_fixture_fini(&w);
}

/* Another client chooses the length of the ingress list, and an arena that grows too large ends the process. */
TEST(describing_a_long_ingress_list_takes_linear_memory)
{
        enum { N = 200, NAME_LEN = 250 };
        CLEANUP(arena_freep) struct arena *a = arena_new(512);
        CLEANUP(ipam_freep) struct ipam *m = nullptr;
        struct service_ingress ingress[N];
        const struct service s = { .ingress = ingress, .n_ingress = N };
        char name[NAME_LEN + 1] = "";

        memset(name, 'h', NAME_LEN);
        for (size_t i = 0; i < N; i++)
                ingress[i] = (struct service_ingress){ .ip = "", .hostname = name, .ip_mode = "" };
        m = ipam_new(&(struct ipam_conf){});
        ck_assert_uint_gt(strlen(plan_describe_foreign_ips(a, m, "d/x", &s)), (size_t)N * NAME_LEN);
        ck_assert_uint_lt(arena_used(a), (size_t)2 * N * NAME_LEN);
}

UNIT_MAIN();
