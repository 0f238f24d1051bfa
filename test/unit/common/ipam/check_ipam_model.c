/* SPDX-License-Identifier: Apache-2.0 */
/* Applies random operations to pools, Services, nodes and leadership. After each operation, a naive model
 * (test/lib/ipam/model.h) checks these properties:
 * - No two Services have the same address, unless they may share it, whatever their type, class or size.
 * - Every address comes from a pool that may allocate it.
 * - No Service loses a valid address unless it requested a change.
 * - A Service is written only if it was edited, was affected by a pool change, or was not satisfied.
 * - No Service lacks an address that is available to it, and of equal Services the oldest is served first.
 * - A PreferDualStack Service with one address gains a family that it never had only from the same pool.
 * - After a restore, every Service has its old addresses if it could have got them anyway.
 * - An address that another client writes is accepted if the Service could request it.
 * - The pool counters are exact.
 * - A new Service without special requests gets exactly the first free address. Within a rank, former addresses of
 *   others come last.
 * - A Service remembers the last addresses that it has lost, and gets the most recent one that is free and of the same rank.
 * - An allocator without any memory makes each choice at the same rank and with the same sharing (forgetful.h).
 *
 * Set MODEL_SEED to replay a run and MODEL_OPS to lengthen it. A failure prints both values and the last
 * operations. `make test-all PART=model` runs 10^6 operations with a new seed each time. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/rng.h"
#include "test/lib/ipam/audit.h"
#include "test/lib/ipam/fixture.h"
#include "test/lib/ipam/forgetful.h"
#include "test/lib/ipam/model.h"
#include "test/lib/unit.h"

constexpr int LOG_LINES = 24;

struct run {
        struct ipam_fixture w;
        struct ipam *standby; /* The allocator of another replica, which was the leader before. */
        struct model m;
        struct rng rng;
        uint64_t seed;
        unsigned op, n_ops;
        char log[LOG_LINES][240];
        unsigned n_log;
        bool lossy; /* Some writes are lost. */
        bool pools_changed;
        /* The operation was a restart or a leader change, so Services are planned in random order. */
        bool is_start;
        bool may_collide[MODEL_SVCS]; /* A lost write left the same address in two statuses. */
        int injected_ip[MODEL_SVCS]; /* An address that another client wrote into the Service's status. */
        bool must_accept[MODEL_SVCS]; /* That address must replace the one of its family. */
        unsigned written[MODEL_SVCS];
        int edited_pool; /* The pool whose ranges were edited last, and its state before that. */
        struct model_pool before_edit;
        /* A new Service without special requests, and the address that it must get. */
        int expect_svc, expect_ip;
        /* Counters that show that the run exercised the allocator. */
        size_t n_assigned, n_moved, n_returned, n_chosen_by_memory;
};

[[noreturn]] static void PRINTF_LIKE(2, 3) fail_run(struct run *r, const char *fmt, ...)
{
        va_list ap;

        fprintf(stderr, "\nMODEL_SEED=%llu, operation %u:\n", (unsigned long long)r->seed, r->op);
        for (unsigned i = r->n_log > LOG_LINES ? r->n_log - LOG_LINES : 0; i < r->n_log; i++)
                fprintf(stderr, "    %s\n", r->log[i % LOG_LINES]);
        va_start(ap, fmt);
        vfprintf(stderr, fmt, ap);
        va_end(ap);
        fputc('\n', stderr);
        ck_abort_msg("MODEL_SEED=%llu fails at operation %u", (unsigned long long)r->seed, r->op);
}

static int below(struct run *r, int n)
{
        return (int)rng_below(&r->rng, (uint64_t)n);
}

static bool chance(struct run *r, int percent)
{
        return below(r, 100) < percent;
}

static void PRINTF_LIKE(2, 3) run_command(struct run *r, const char *fmt, ...)
{
        char *text = r->log[r->n_log++ % LOG_LINES];
        va_list ap;

        va_start(ap, fmt);
        (void)vsnprintf(text, sizeof(r->log[0]), fmt, ap);
        va_end(ap);
        if (strncmp(text, "--", 2) != 0)
                MUST_MSG(ipam_fixture_exec(&r->w, text), "unknown command: %s", text);
}

/* ---- converting model objects to fixture commands ---- */

static void add_range(struct buf *b, const struct model_range *r)
{
        char text[32];

        buf_adds(b, model_ip_text(r->first, text));
        buf_addf(b, "-%s", model_ip_text(r->last, text));
}

static void send_pool(struct run *r, int i)
{
        CLEANUP(buf_fini) struct buf b = {};
        const struct model_pool *p = &r->m.pools[i];

        for (int j = 0; j < p->n; j++) {
                if (p->broken && j == 1)
                        buf_adds(&b, " broken");
                buf_addc(&b, ' ');
                add_range(&b, &p->r[j]);
        }
        buf_addf(&b, "%s%s%s%s age=%d", p->broken && p->n < 2 ? " broken" : "", p->noauto ? " noauto" : "",
                p->buggy ? " buggy" : "", p->pinned ? " pin" : "", p->age);
        if (p->pinned && p->prio != MODEL_NONE)
                buf_addf(&b, " prio=%d", p->prio);
        if (p->pinned && p->ns != MODEL_NONE)
                buf_addf(&b, " ns=n%d", p->ns);
        if (p->pinned && p->ns_label != MODEL_NONE)
                buf_addf(&b, " nssel=e:%d", p->ns_label);
        if (p->pinned && p->svc_label != MODEL_NONE)
                buf_addf(&b, " svcsel=l:%d", p->svc_label);
        if (p->has_reserved) {
                buf_adds(&b, " reserve=");
                add_range(&b, &p->reserved);
        }
        run_command(r, "pool p%d%s", i, buf_str(&b));
        ipam_fixture_confirm_owners(&r->w);
}

static void send_svc(struct run *r, int i)
{
        static const char *const families[] = { "4", "6", "46", "64", "none", "0" };
        static const char *const policies[] = { "", " prefer", " require" };
        CLEANUP(buf_fini) struct buf b = {};
        const struct model_svc *s = &r->m.svcs[i];
        char key[16], ip[2][32];

        buf_addf(&b, "svc %s %s%s age=%d label=l:%d", model_key_text(i, key), families[s->families],
                policies[s->policy], s->age, s->label);
        if (s->bad_ips)
                buf_adds(&b, " ip=junk");
        else if (s->n_ips == 1)
                buf_addf(&b, " ip=%s", model_ip_text(s->ips[0], ip[0]));
        else if (s->n_ips == 2)
                buf_addf(&b, " ip=%s,%s", model_ip_text(s->ips[0], ip[0]), model_ip_text(s->ips[1], ip[1]));
        if (s->pool != MODEL_NONE)
                buf_addf(&b, " pool=p%d", s->pool);
        if (s->key)
                buf_addf(&b, " key=k%d", s->key);
        if (s->local)
                buf_addf(&b, " local");
        if (s->selector)
                buf_addf(&b, " sel=a:%d", s->selector);
        for (int p = 0, n = 0; p < 4; p++)
                if (s->ports >> p & 1)
                        buf_addf(&b, "%s%d", n++ ? "," : " ports=", 80 + p);
        if (s->external != MODEL_NONE)
                buf_addf(&b, " ext=%s", model_ip_text(s->external, ip[0]));
        if (!s->is_lb)
                buf_adds(&b, " type=ClusterIP");
        if (s->is_other_class)
                buf_adds(&b, " class=z");
        if (s->is_oversized)
                buf_adds(&b, " oversized");
        run_command(r, "%s", buf_str(&b));
}

static void send_nodes(struct run *r)
{
        char a[32], b[32];

        run_command(r, "nodes %s %s", model_ip_text(r->m.nodes[0], a), model_ip_text(r->m.nodes[1], b));
}

/* ---- reading the fixture's state, and planning ---- */

static void read_former(struct run *r, struct model_svc *s, const char *message)
{
        s->former[0].n = s->former[1].n = 0;
        for (const char *p = message; (p = strpbrk(p, " ")); p++) {
                const int ip = model_ip_number(p + 1);
                struct model_former *l = &s->former[ip >= MODEL_V6];

                if (ip == MODEL_NONE)
                        continue;
                if (l->n == MODEL_REMEMBERS)
                        fail_run(r, "too many former addresses: %s", message);
                l->v[l->n++] = ip;
        }
}

static void read_status(struct run *r)
{
        char key[16];

        for (int i = 0; i < MODEL_SVCS; i++) {
                struct model_svc *s = &r->m.svcs[i];
                const struct ipam_fixture_svc *stored =
                        s->exists ? ipam_fixture_find_svc(&r->w, model_key_text(i, key)) : nullptr;
                const char *p = stored && stored->ingress ? stored->ingress : "";

                read_former(r, s, stored && stored->former_ips ? stored->former_ips : "");
                s->n_now = 0;
                s->pool_annotation = stored && stored->pool ? stored->pool[1] - '0' : MODEL_NONE;
                while ((p = strstr(p, "'ip':'"))) {
                        p += strlen("'ip':'");
                        if (s->n_now == 2)
                                fail_run(r, "%s has three addresses", key);
                        s->now[s->n_now++] = model_ip_number(p);
                }
        }
}

static void snapshot(struct run *r)
{
        for (int i = 0; i < MODEL_SVCS; i++) {
                struct model_svc *s = &r->m.svcs[i];

                memcpy(s->was, s->now, sizeof(s->was));
                memcpy(s->was_former, s->former, sizeof(s->former));
                s->n_was = s->n_now;
                s->was_pool_annotation = s->pool_annotation;
                s->was_satisfied = s->exists && model_satisfied(&r->m, s);
                s->was_edited = false;
                s->ever_had_ip |= s->n_now > 0;
                for (int j = 0; j < s->n_now; j++) {
                        s->was_pool[j] = model_pool_of(&r->m, s->now[j]);
                        s->ever_had_family[s->now[j] >= MODEL_V6] = true;
                }
                r->injected_ip[i] = MODEL_NONE;
                r->written[i] = 0;
                r->may_collide[i] = r->must_accept[i] = false;
        }
        r->is_start = r->pools_changed = false;
        r->expect_svc = MODEL_NONE;
}

static int index_of(const char *key)
{
        return (int)strtol(strchr(key, '/') + 2, nullptr, 10);
}

static void plan_and_compare(struct run *r, const char *key)
{
        CLEANUP(forgetful_fini) struct forgetful twin;

        forgetful_init(&twin, &r->w, key);
        ipam_fixture_plan(&r->w, key);
        switch (forgetful_compare(&twin, &r->m)) {
        case FORGETFUL_OVERRULED:
                fail_run(r, "the memory overrules the configuration: %s", buf_str(&r->w.out));
        case FORGETFUL_TIE_BROKEN: r->n_chosen_by_memory++; break;
        case FORGETFUL_NO_DIFFERENCE: break;
        }
}

static void plan(struct run *r, int i)
{
        size_t before = r->w.n_writes;
        bool was_stale = r->w.stale;
        char key[16];

        buf_reset(&r->w.out);
        r->w.stale |= r->lossy && chance(r, 30);
        plan_and_compare(r, model_key_text(i, key));
        if (r->w.n_writes > before) {
                r->written[i]++;
                r->m.svcs[i].was_edited |= r->w.stale;
        }
        r->w.stale = was_stale;
        if (r->w.n_writes > before)
                run_command(r, "-- written: %.200s", buf_str(&r->w.out));
        if (r->written[i] > 4 && !r->lossy)
                fail_run(r, "%s is written in an endless loop", key);
}

static void drain(struct run *r)
{
        const char *key;

        for (int n = 0; (key = ipam_next_runnable(r->w.m)); n++) {
                if (n > 20 * MODEL_SVCS)
                        fail_run(r, "Services become runnable in an endless loop");
                plan(r, index_of(key));
        }
}

static bool any_waits_for_restore(struct run *r)
{
        char key[16];

        for (int i = 0; i < MODEL_SVCS; i++) {
                const struct ipam_fixture_svc *s = ipam_fixture_find_svc(&r->w, model_key_text(i, key));
                const bool waits = s && s->condition && strstr(s->condition, "WaitingForRestore");

                if (waits)
                        return true;
        }
        return false;
}

static void pass_grace_period(struct run *r)
{
        ipam_tick(r->w.m, r->w.now_ms += r->w.ipam_conf.orphan_grace_ms);
        drain(r);
}

/* Plans all runnable Services, lets the orphan grace period expire, and plans again. No orphaned address may
 * remain afterwards. */
static void run_until_stable(struct run *r)
{
        drain(r);
        if (r->w.ipam_conf.orphan_grace_ms > 0)
                ipam_audit(r->w.m);
        pass_grace_period(r);
        pass_grace_period(r); /* The end of a grace period may begin a restore. */
        if (r->lossy) /* A condition may be outdated. */
                return;
        for (int i = 0; any_waits_for_restore(r); i++) {
                if (i == IPAM_RESTORE_WAITS_MAX)
                        fail_run(r, "a Service waits for a restore beyond the limit");
                pass_grace_period(r);
        }
}

/* ---- operations ---- */

static int some_ip(struct run *r, bool v6)
{
        static const int last[] = { 0, 1, 2, 3, 4, 5, 252, 253, 254, 255 };

        return (v6 ? MODEL_V6 : 0) + below(r, 3) * 256 + last[below(r, (int)ARRAY_LEN(last))];
}

static int some_svc(struct run *r)
{
        for (int n = 0; n < 50; n++) {
                int i = below(r, MODEL_SVCS);

                if (r->m.svcs[i].exists)
                        return i;
        }
        return MODEL_NONE;
}

static void pick_request(struct run *r, struct model_svc *s)
{
        bool dual = s->families == MODEL_46 || s->families == MODEL_64;

        s->n_ips = 0;
        s->bad_ips = chance(r, 4);
        s->pool = chance(r, 20) ? below(r, MODEL_POOLS + 1) : MODEL_NONE;
        if (s->bad_ips || !chance(r, 25))
                return;
        s->ips[s->n_ips++] = some_ip(r, s->families == MODEL_6 || s->families == MODEL_64);
        if (dual && chance(r, 85))
                s->ips[s->n_ips++] = some_ip(r, s->families == MODEL_46);
}

static void pick_families(struct run *r, struct model_svc *s)
{
        s->families = chance(r, 50) ? MODEL_4
                : chance(r, 90)     ? (enum model_families)below(r, 4)
                                    : MODEL_UNKNOWN + (unsigned)below(r, 2);
        s->policy = (enum model_policy)below(r, 3);
        if (s->policy == MODEL_REQUIRE && (s->families == MODEL_4 || s->families == MODEL_6) && chance(r, 90))
                s->policy = MODEL_SINGLE;
}

static void pick_sharing(struct run *r, struct model_svc *s)
{
        s->key = chance(r, 40) ? 1 + below(r, 2) : 0;
        s->local = chance(r, 25);
        s->selector = below(r, 3);
        s->ports = (unsigned)below(r, 16);
}

static void op_create(struct run *r)
{
        int i = below(r, MODEL_SVCS);
        struct model_svc *s = &r->m.svcs[i];

        if (s->exists)
                return;
        *s = (struct model_svc){ .exists = true,
                .is_lb = !chance(r, 5),
                .is_other_class = chance(r, 8),
                .is_oversized = chance(r, 4),
                .age = 1 + below(r, 9),
                .ns = i % MODEL_NS,
                .label = below(r, 2),
                .external = chance(r, 8) ? some_ip(r, chance(r, 30)) : MODEL_NONE,
                .pool_annotation = MODEL_NONE,
                .was_pool_annotation = MODEL_NONE,
                .was_edited = true };
        pick_families(r, s);
        pick_request(r, s);
        pick_sharing(r, s);
        send_svc(r, i);
        if (model_is_plain(s) && s->families <= MODEL_6 && s->pool == MODEL_NONE) {
                r->expect_svc = i;
                r->expect_ip = model_first_fit(&r->m, s, s->families == MODEL_6);
        }
        plan(r, i);
}

static void delete_svc(struct run *r, int i)
{
        char key[16];

        if (i == MODEL_NONE)
                return;
        r->m.svcs[i] = (struct model_svc){
                .was_edited = true, .pool_annotation = MODEL_NONE, .was_pool_annotation = MODEL_NONE
        };
        run_command(r, "nosvc %s", model_key_text(i, key));
        plan(r, i);
}

static void op_delete(struct run *r)
{
        delete_svc(r, some_svc(r));
}

static void op_edit(struct run *r)
{
        int i = some_svc(r);
        struct model_svc *s = &r->m.svcs[i == MODEL_NONE ? 0 : i];

        if (i == MODEL_NONE)
                return;
        s->was_edited = true;
        switch (below(r, 6)) {
        case 0:
                pick_families(r, s);
                if (chance(r, 50))
                        s->n_ips = 0;
                break;
        case 1: pick_request(r, s); break;
        case 2: pick_sharing(r, s); break;
        case 3: s->ports = (unsigned)below(r, 16); break;
        case 4:
                s->label = below(r, 2);
                s->external = chance(r, 20) ? some_ip(r, false) : MODEL_NONE;
                break;
        case 5: s->is_lb = !s->is_lb || chance(r, 60); break;
        }
        send_svc(r, i);
        plan(r, i);
}

/* True if the status of Service @i has an address that the allocator no longer assigns to it. */
static bool gave_up(struct run *r, int i)
{
        const struct model_svc *s = &r->m.svcs[i];
        char key[16], text[32];
        struct ip ip;

        for (int a = 0; a < s->n_now; a++)
                if (ip_parse(&ip, model_ip_text(s->now[a], text)) == 0 &&
                        !ipam_is_assigned(r->w.m, model_key_text(i, key), &ip))
                        return true;
        return false;
}

/* Makes two Services request each other's addresses. */
static void op_swap(struct run *r)
{
        int v[2] = { some_svc(r), some_svc(r) };

        for (int i = 0; i < 2 && v[0] != v[1] && MIN(v[0], v[1]) >= 0; i++) {
                struct model_svc *s = &r->m.svcs[v[i]];
                const struct model_svc *t = &r->m.svcs[v[!i]];

                s->was_edited = true;
                memcpy(s->ips, t->now, sizeof(s->ips));
                s->n_ips = t->n_now;
                send_svc(r, v[i]);
                plan(r, v[i]);
                /* The other Service lost an address in a swap, because of a request that it is about to
                 * withdraw. */
                r->may_collide[v[!i]] |= gave_up(r, v[!i]);
        }
}

static void pick_ranges(struct run *r, struct model_pool *p)
{
        p->n = 1 + below(r, 3);
        for (int i = 0; i < p->n; i++) {
                p->r[i].first = some_ip(r, chance(r, 35));
                p->r[i].last = p->r[i].first + below(r, 6);
        }
        if (!chance(r, 10))
                return;
        p->n = 1 + below(r, MODEL_NODES);
        for (int i = 0; i < p->n; i++)
                p->r[i].first = p->r[i].last = r->m.nodes[i];
}

static void pick_rules(struct run *r, struct model_pool *p)
{
        p->noauto = chance(r, 15);
        p->buggy = chance(r, 25);
        p->pinned = chance(r, 40);
        p->prio = p->pinned ? below(r, 5) - 1 : MODEL_NONE;
        p->ns = p->pinned && chance(r, 40) ? below(r, MODEL_NS) : MODEL_NONE;
        p->ns_label = p->pinned && chance(r, 30) ? below(r, 3) : MODEL_NONE;
        p->svc_label = p->pinned && chance(r, 25) ? below(r, 2) : MODEL_NONE;
        p->has_reserved = chance(r, 20);
        p->reserved.first = some_ip(r, false);
        p->reserved.last = p->reserved.first + below(r, 3);
}

static void op_pool(struct run *r)
{
        int i = below(r, MODEL_POOLS);
        struct model_pool *p = &r->m.pools[i];

        if (!p->exists) {
                *p = (struct model_pool){ .exists = true, .age = 1 + below(r, 9) };
                pick_ranges(r, p);
                pick_rules(r, p);
        } else if (chance(r, 45)) {
                r->edited_pool = i;
                r->before_edit = *p;
                pick_ranges(r, p);
        } else {
                pick_rules(r, p);
        }
        model_validate_pools(&r->m);
        r->pools_changed = true;
        send_pool(r, i);
}

static void op_revert(struct run *r)
{
        struct model_pool *p = &r->m.pools[r->edited_pool];

        r->before_edit.age = p->exists ? p->age : r->before_edit.age;
        *p = r->before_edit;
        r->before_edit.exists = false;
        model_validate_pools(&r->m);
        r->pools_changed = true;
        send_pool(r, r->edited_pool);
}

static void op_toggle_broken(struct run *r)
{
        int i = below(r, MODEL_POOLS);
        struct model_pool *p = &r->m.pools[i];

        if (!p->exists)
                return;
        p->broken = !p->broken;
        if (chance(r, 20))
                pick_ranges(r, p);
        model_validate_pools(&r->m);
        r->pools_changed = true;
        send_pool(r, i);
}

static void op_delete_pool(struct run *r)
{
        int i = below(r, MODEL_POOLS);

        if (!r->m.pools[i].exists)
                return;
        r->m.pools[i] = (struct model_pool){};
        model_validate_pools(&r->m);
        r->pools_changed = true;
        run_command(r, "nopool p%d", i);
        ipam_fixture_confirm_owners(&r->w);
}

static void op_ns(struct run *r)
{
        int ns = below(r, MODEL_NS);

        r->m.ns_label[ns] = below(r, 3);
        run_command(r, "ns n%d e:%d", ns, r->m.ns_label[ns]);
        run_command(r, "confirm n%d", ns);
        drain(r);
        for (int i = 0; i < MODEL_SVCS; i++) {
                if (!r->m.svcs[i].exists || r->m.svcs[i].ns != ns)
                        continue;
                r->m.svcs[i].was_edited = true;
                plan(r, i);
        }
}

static void op_nodes(struct run *r)
{
        r->m.nodes[below(r, MODEL_NODES)] = some_ip(r, chance(r, 20));
        send_nodes(r);
}

static void start(struct run *r)
{
        int first = below(r, MODEL_SVCS);

        r->is_start = true;
        send_nodes(r);
        ipam_fixture_claim_all(&r->w, rng_next(&r->rng));
        for (int i = 0; i < MODEL_SVCS; i++)
                if (r->m.svcs[(first + i * 7) % MODEL_SVCS].exists)
                        plan(r, (first + i * 7) % MODEL_SVCS);
}

static void op_restart(struct run *r)
{
        run_command(r, "-- restart");
        ipam_fixture_restart(&r->w);
        start(r);
}

static void op_takeover(struct run *r)
{
        struct ipam *previous = r->w.m;

        run_command(r, "-- takeover");
        r->w.m = r->standby;
        r->standby = previous;
        ipam_reset(r->w.m);
        ipam_fixture_set_pools(&r->w);
        start(r);
}

static void find_collisions(struct run *r)
{
        for (int i = 0; i < MODEL_SVCS; i++)
                for (int j = 0; j < MODEL_SVCS; j++) {
                        const struct model_svc *s = &r->m.svcs[i], *t = &r->m.svcs[j];

                        for (int a = 0; i != j && a < s->n_now; a++)
                                for (int b = 0; b < t->n_now; b++)
                                        if (s->now[a] == t->now[b] && !model_may_share(s, t))
                                                r->may_collide[i] = r->may_collide[j] = true;
                }
}

static void op_crash(struct run *r)
{
        bool lost[MODEL_SVCS];

        run_command(r, "-- some writes get lost");
        r->lossy = true;
        if (chance(r, 50))
                op_edit(r);
        else
                op_pool(r);
        run_until_stable(r);
        r->lossy = false;
        for (int i = 0; i < MODEL_SVCS; i++)
                lost[i] = r->m.svcs[i].was_edited;
        read_status(r);
        snapshot(r);
        for (int i = 0; i < MODEL_SVCS; i++)
                r->m.svcs[i].was_edited = lost[i];
        find_collisions(r);
        op_restart(r);
}

/* True if the Service has an address of the family of @ip, and could request @ip in its place. */
static bool must_accept(const struct run *r, const struct model_svc *s, int ip)
{
        bool has_family = false;

        for (int a = 0; a < s->n_now; a++)
                has_family |= (s->now[a] >= MODEL_V6) == (ip >= MODEL_V6);
        return has_family && model_is_managed(s) && !model_request_is_invalid(s) && s->n_ips == 0 &&
                ip != r->m.nodes[0] && ip != r->m.nodes[1] && model_can_have(&r->m, s, ip, true) &&
                (s->pool == MODEL_NONE || s->pool == model_pool_of(&r->m, ip));
}

static void op_status(struct run *r)
{
        int i = some_svc(r);
        char key[16], ip[32], text[64];

        if (i == MODEL_NONE)
                return;
        r->m.svcs[i].was_edited = true;
        r->injected_ip[i] = some_ip(r, chance(r, 30));
        if (chance(r, 50) || model_looks_foreign(&r->m, &r->m.svcs[i], r->injected_ip[i])) {
                r->injected_ip[i] = MODEL_NONE;
                run_command(r, "-- %s: status is wiped", model_key_text(i, key));
                ipam_fixture_set_status(&r->w, key, nullptr);
        } else {
                (void)snprintf(text, sizeof(text), "[{'ip':'%s'}]", model_ip_text(r->injected_ip[i], ip));
                run_command(r, "-- %s: another client writes %s", model_key_text(i, key), text);
                ipam_fixture_set_status(&r->w, key, text);
                r->must_accept[i] = must_accept(r, &r->m.svcs[i], r->injected_ip[i]);
        }
        r->w.conf.follows_status = true;
        plan(r, i);
        r->w.conf.follows_status = false;
}

struct backup {
        char *record, *ingress, *condition;
        bool must_return; /* The Service could get its addresses anyway. */
};

static bool could_get_again(const struct run *r, const struct model_svc *s)
{
        /* A SingleStack Service of both families keeps two addresses, but gets them only on request. */
        bool could = s->n_now < 2 || s->policy != MODEL_SINGLE || s->n_ips > 0;

        for (int a = 0; a < s->n_now; a++)
                could &= model_can_have(&r->m, s, s->now[a], s->n_ips > 0 || s->pool != MODEL_NONE) &&
                        (s->pool == MODEL_NONE || s->pool == model_pool_of(&r->m, s->now[a]));
        return could;
}

/* Saves and deletes the Services. Those that could rightly take or withhold the address of another are not saved. */
static void save_and_delete_services(struct run *r, struct backup *v)
{
        char key[16];

        for (int i = 0; i < MODEL_SVCS; i++) {
                const struct model_svc *s = &r->m.svcs[i];
                const struct ipam_fixture_svc *stored = ipam_fixture_find_svc(&r->w, model_key_text(i, key));
                const bool is_plain = model_is_managed(s) && s->was_satisfied && s->external == MODEL_NONE &&
                        s->was_pool[0] != MODEL_NONE && s->was_pool[s->n_was - 1] != MODEL_NONE;

                v[i].must_return = is_plain && could_get_again(r, s);
                if (v[i].must_return || (is_plain && r->w.ipam_conf.orphan_grace_ms > 0)) {
                        v[i].record = strdup(stored->record);
                        v[i].ingress = strdup(stored->ingress);
                        v[i].condition = strdup(stored->condition);
                }
        }
        for (int i = 0; i < MODEL_SVCS; i++) {
                if (v[i].record) {
                        run_command(r, "nosvc %s", model_key_text(i, key));
                        plan(r, i);
                } else if (r->m.svcs[i].exists) {
                        delete_svc(r, i);
                }
        }
}

static void drain_uncounted(struct run *r)
{
        drain(r);
        memset(r->written, 0, sizeof(r->written));
}

static void restore_pools(struct run *r)
{
        const int first = below(r, MODEL_POOLS);

        for (int n = 0; n < MODEL_POOLS; n++) {
                if (r->m.pools[(first + n) % MODEL_POOLS].exists)
                        send_pool(r, (first + n) % MODEL_POOLS);
                if (r->w.ipam_conf.orphan_grace_ms > 0)
                        drain_uncounted(r);
        }
        drain_uncounted(r);
}

static void restore_service(struct run *r, int i, const struct backup *b, bool with_status)
{
        char key[16];

        r->m.svcs[i].was_edited = r->may_collide[i] = true;
        send_svc(r, i);
        run_command(r, "record %s %s", model_key_text(i, key), b->record);
        if (chance(r, 50))
                plan(r, i);
        if (with_status) {
                struct ipam_fixture_svc *stored = ipam_fixture_find_svc(&r->w, key);

                free(stored->condition);
                stored->condition = strdup(b->condition);
                ipam_fixture_set_status(&r->w, key, b->ingress);
        }
        r->w.conf.follows_status = true;
        plan(r, i);
        r->w.conf.follows_status = false;
        drain_uncounted(r);
}

/* Empties the cluster, and restores it in random order. Invalid pools are lost. */
static void op_restore(struct run *r)
{
        const int first = below(r, MODEL_SVCS), n_before_pools = below(r, 3) * (MODEL_SVCS - 1) / 2;
        const bool with_status = chance(r, 50);
        struct backup v[MODEL_SVCS] = {};

        run_command(r, "-- restore");
        save_and_delete_services(r, v);
        for (int i = 0; i < MODEL_POOLS; i++) {
                run_command(r, "nopool p%d", i);
                r->m.pools[i].exists &= !r->m.pools[i].is_invalid;
        }
        r->pools_changed = true;
        for (int n = 0; n < MODEL_SVCS; n++) {
                const int i = (first + n * 7) % MODEL_SVCS;

                if (n == n_before_pools)
                        restore_pools(r);
                if (v[i].record)
                        restore_service(r, i, &v[i], with_status);
        }
        run_until_stable(r);
        read_status(r);
        for (int i = 0; i < MODEL_SVCS; i++) {
                const struct model_svc *s = &r->m.svcs[i];

                for (int a = 0; v[i].must_return && a < s->n_was; a++)
                        if (!model_has(s, s->was[a]))
                                fail_run(r, "s%02d did not get %s back", i, v[i].record);
                free(v[i].record);
                free(v[i].ingress);
                free(v[i].condition);
        }
}

/* Plans a Service from a cache that has an outdated status. This must have no effect. */
static void op_stale(struct run *r)
{
        int i = some_svc(r);
        struct ipam_fixture_svc *s;
        char *now, key[16], ip[32], text[64];

        if (i == MODEL_NONE || r->m.svcs[i].is_other_class || !r->m.svcs[i].was_satisfied)
                return;
        s = ipam_fixture_find_svc(&r->w, model_key_text(i, key));
        now = TAKE(s->ingress);
        (void)snprintf(text, sizeof(text), "[{'ip':'%s'}]", model_ip_text(some_ip(r, false), ip));
        run_command(r, "-- %s: stale %s", key, text);
        ipam_fixture_set_status(&r->w, key, chance(r, 50) ? text : nullptr);
        r->w.stale = true;
        plan(r, i);
        r->w.stale = false;
        ipam_fixture_set_status(&r->w, key, now);
        free(now);
        r->written[i] = 0;
        r->m.svcs[i].was_edited = false;
        plan(r, i);
}

static void operate(struct run *r)
{
        static const struct {
                void (*run)(struct run *r);
                int weight;
        } ops[] = { { op_create, 27 }, { op_delete, 12 }, { op_restore, 1 }, { op_edit, 20 }, { op_pool, 10 },
                { op_delete_pool, 2 }, { op_toggle_broken, 5 }, { op_ns, 2 }, { op_nodes, 3 },
                { op_restart, 3 }, { op_takeover, 2 }, { op_crash, 3 }, { op_status, 4 }, { op_stale, 4 },
                { op_swap, 2 } };
        const bool reverts = r->before_edit.exists && chance(r, 20);
        int roll = below(r, 100);

        if (reverts)
                op_revert(r);
        for (size_t i = 0; !reverts && i < ARRAY_LEN(ops); i++) {
                roll -= ops[i].weight;
                if (roll < 0) {
                        ops[i].run(r);
                        break;
                }
        }
        run_until_stable(r);
        read_status(r);
}

/* ---- invariants ---- */

static void check_unique(struct run *r, int i)
{
        const struct model_svc *s = &r->m.svcs[i];
        char ip[32];

        for (int j = 0; j < i; j++)
                for (int a = 0; a < s->n_now && !r->m.svcs[j].is_other_class; a++)
                        if (model_has(&r->m.svcs[j], s->now[a]) && !model_may_share(s, &r->m.svcs[j]))
                                fail_run(r, "%s is held by s%02d and s%02d", model_ip_text(s->now[a], ip), i,
                                        j);
}

static void check_valid(struct run *r, int i)
{
        const struct model_svc *s = &r->m.svcs[i];
        char ip[32];

        if ((!model_is_managed(s) || model_keeps_nothing(s)) &&
                (s->n_now > 0 || s->pool_annotation != MODEL_NONE))
                fail_run(r, "s%02d still has an IP or annotation", i);
        if (s->n_now == 2 && (s->now[0] >= MODEL_V6) == (s->now[1] >= MODEL_V6))
                fail_run(r, "s%02d has two addresses of one family", i);
        for (int a = 0; a < s->n_now; a++) {
                int pool_index = model_pool_of(&r->m, s->now[a]);
                bool own = s->n_now == 2 && model_pool_of(&r->m, s->now[!a]) == pool_index;
                /* The address that it had last needs no autoAssign. */
                const struct model_former *former = &s->was_former[s->now[a] >= MODEL_V6];

                own |= model_former_position(former, s->now[a]) == 0;
                model_ip_text(s->now[a], ip);
                if (!model_wants(s, s->now[a]))
                        fail_run(r, "s%02d has %s of another family", i, ip);
                if (model_had(s, s->now[a]) || r->injected_ip[i] == s->now[a]) {
                        if (!model_may_keep(&r->m, s, s->now[a], false))
                                fail_run(r, "s%02d may not keep %s", i, ip);
                } else if (!model_can_have(
                                   &r->m, s, s->now[a], s->n_ips > 0 || s->pool != MODEL_NONE || own)) {
                        fail_run(r, "s%02d may not get %s", i, ip);
                }
                if (a == 0 && s->pool_annotation != pool_index &&
                        (pool_index != MODEL_NONE || !r->m.pools[s->pool_annotation].is_invalid))
                        fail_run(r, "s%02d: annotation says p%d, %s is in p%d", i, s->pool_annotation, ip,
                                pool_index);
        }
        if (s->n_now == 0 && model_is_managed(s) && s->pool_annotation != MODEL_NONE)
                fail_run(r, "s%02d has an annotation without an address", i);
}

/* True if the Service had @ip as an orphan and has lost it. Its other requested address may have become
 * available during the grace period. */
static bool lost_as_orphan(const struct run *r, const struct model_svc *s, int ip)
{
        return r->w.ipam_conf.orphan_grace_ms > 0 && model_had(s, ip) && !model_has(s, ip) &&
                model_pool_of(&r->m, ip) == MODEL_NONE;
}

/* True if the Service lost @ip because of its own request. */
static bool moved_by_request(const struct run *r, const struct model_svc *s, int ip)
{
        bool all_there = true;
        int n_lost = 0;

        for (int j = 0; j < s->n_ips; j++) {
                if (s->ips[j] == ip)
                        return false;
                n_lost += lost_as_orphan(r, s, s->ips[j]);
                all_there &= model_has(s, s->ips[j]) || lost_as_orphan(r, s, s->ips[j]);
        }
        if (s->n_ips > 0)
                return all_there && s->n_now > 0 && s->n_now == s->n_ips - n_lost;
        for (int j = 0; s->pool != MODEL_NONE && j < s->n_now; j++)
                all_there &= model_pool_of(&r->m, s->now[j]) == s->pool ||
                        (model_pool_of(&r->m, s->now[j]) == MODEL_NONE &&
                                (model_had(s, s->now[j]) || r->injected_ip[s - r->m.svcs] == s->now[j]));
        return s->pool != MODEL_NONE && s->n_now > 0 && all_there && model_pool_of(&r->m, ip) != s->pool;
}

static bool lost_by_edit(const struct run *r, int i, int ip)
{
        for (int j = 0; j < MODEL_SVCS; j++)
                if (j != i && model_had(&r->m.svcs[j], ip) && model_is_managed(&r->m.svcs[j]) &&
                        !model_may_share(&r->m.svcs[i], &r->m.svcs[j]))
                        return r->m.svcs[i].was_edited;
        return false;
}

static void check_kept(struct run *r, int i)
{
        const struct model_svc *s = &r->m.svcs[i];
        char ip[32];
        bool sure;

        if (r->must_accept[i] && !model_has(s, r->injected_ip[i]))
                fail_run(r, "s%02d did not accept %s", i, model_ip_text(r->injected_ip[i], ip));
        if (!model_is_managed(s) || model_keeps_nothing(s) || r->may_collide[i])
                return;
        for (int a = 0; a < s->n_was; a++) {
                if (model_has(s, s->was[a]) ||
                        (r->must_accept[i] && (s->was[a] >= MODEL_V6) == (r->injected_ip[i] >= MODEL_V6)))
                        continue;
                r->n_moved++;
                /* The address belongs to an invalid pool. */
                sure = r->is_start && !s->was_edited && s->was_pool[a] == MODEL_NONE;
                if (model_wants(s, s->was[a]) && (sure || model_may_keep(&r->m, s, s->was[a], true)) &&
                        !moved_by_request(r, s, s->was[a]) && !lost_by_edit(r, i, s->was[a]))
                        fail_run(r, "s%02d lost %s", i, model_ip_text(s->was[a], ip));
        }
}

static void check_remembered(struct run *r, int i, bool v6)
{
        const struct model_svc *s = &r->m.svcs[i];
        const struct model_former expected = model_expected_former(s, v6), *l = &s->former[v6];
        /* With several writes, the Service may have had more addresses than the model has seen. */
        const unsigned n_writes = r->written[i] + (r->injected_ip[i] != MODEL_NONE && !r->must_accept[i]);
        const bool is_known = n_writes <= 1 && !r->may_collide[i] && !s->is_other_class;

        for (int a = 0; a < s->n_now; a++)
                if (model_former_position(l, s->now[a]) < MODEL_REMEMBERS)
                        fail_run(r, "s%02d remembers an address that it has", i);
        if (!is_known)
                return;
        if (l->n != expected.n || memcmp(l->v, expected.v, (size_t)l->n * sizeof(l->v[0])) != 0)
                fail_run(r, "s%02d remembers the wrong addresses of family %d", i, v6);
}

/* True if only the memory decides between the new address @ip of @s and the free address @other. */
static bool is_tie(const struct run *r, const struct model_svc *s, int ip, int other)
{
        const int pool = model_pool_of(&r->m, ip), other_pool = model_pool_of(&r->m, other);
        const bool v6 = ip >= MODEL_V6, is_single_stack = s->families <= MODEL_6;

        if (s->key != 0 || pool == MODEL_NONE || other_pool == MODEL_NONE)
                return false;
        return pool == other_pool ||
                (is_single_stack && model_rank(&r->m, pool, v6) == model_rank(&r->m, other_pool, v6));
}

static void check_returned(struct run *r, int i)
{
        const struct model_svc *s = &r->m.svcs[i];
        char ip[32];

        if (s->n_ips > 0 || r->may_collide[i])
                return;
        for (int a = 0; a < s->n_now; a++) {
                const struct model_former *l = &s->was_former[s->now[a] >= MODEL_V6];
                const int position = model_former_position(l, s->now[a]);
                const int free_ip = model_first_free_former(&r->m, s, l);
                const int free_position = model_former_position(l, free_ip);

                if (model_had(s, s->now[a]) || r->injected_ip[i] == s->now[a])
                        continue;
                r->n_returned += position < MODEL_REMEMBERS;
                if (free_position < position && is_tie(r, s, s->now[a], free_ip))
                        fail_run(r, "s%02d did not get %s back", i, model_ip_text(free_ip, ip));
        }
}

static void check_second_family(struct run *r, int i)
{
        const struct model_svc *s = &r->m.svcs[i];
        bool is_automatic = s->policy == MODEL_PREFER && s->n_ips == 0 && r->injected_ip[i] == MODEL_NONE;
        bool gained = s->n_was == 1 && s->n_now == 2 && model_has(s, s->was[0]);

        if (is_automatic && gained && !s->ever_had_family[s->was[0] < MODEL_V6] &&
                model_pool_of(&r->m, s->now[0]) != model_pool_of(&r->m, s->now[1]))
                fail_run(r, "s%02d gained an address from a second pool", i);
}

static void check_write_justified(struct run *r, int i)
{
        const struct model_svc *s = &r->m.svcs[i];
        bool reason = s->was_edited || !s->was_satisfied || !model_satisfied(&r->m, s) || r->may_collide[i];

        for (int a = 0; a < s->n_was; a++)
                /* The address may have moved to another invalid pool. */
                reason |= model_pool_of(&r->m, s->was[a]) != s->was_pool[a] ||
                        !model_may_keep(&r->m, s, s->was[a], true) ||
                        (s->was_pool[a] == MODEL_NONE && (r->pools_changed || r->is_start));
        if (r->written[i] && !reason)
                fail_run(r, "s%02d was written without a reason", i);
        if (r->written[i] > 3) /* At most one write for a rejection, and two for a swap. */
                fail_run(r, "s%02d was written %u times", i, r->written[i]);
        if (s->is_other_class && s->is_lb && r->written[i])
                fail_run(r, "s%02d of another class was written", i);
}

static void check_not_starved(struct run *r, int i)
{
        const struct model_svc *s = &r->m.svcs[i], *t;
        const char *missed = model_is_managed(s) ? model_missed_allocation(&r->m, s) : nullptr;

        if (missed)
                fail_run(r, "s%02d was not offered: %s", i, missed);
        for (int j = 0; model_is_managed(s) && j < i; j++)
                if (model_is_managed(&r->m.svcs[j]) && model_could_swap(&r->m, &r->m.svcs[i], &r->m.svcs[j]))
                        fail_run(r, "s%02d and s%02d could exchange their addresses", j, i);
        if (r->is_start || !model_is_plain(s) || s->n_now > 0 || s->was_edited)
                return;
        if (s->ever_had_ip && r->w.ipam_conf.orphan_grace_ms > 0)
                return; /* It may have waited for its recorded address. */
        for (int j = 0; j < MODEL_SVCS; j++) {
                t = &r->m.svcs[j];
                if (model_is_plain(t) && !t->was_edited && !(t->ever_had_ip && r->pools_changed) &&
                        t->n_was == 0 && t->n_now > 0 && t->families == s->families &&
                        t->policy == s->policy && t->pool == s->pool && t->ns == s->ns &&
                        t->label == s->label && (t->age > s->age || (t->age == s->age && j > i)))
                        fail_run(r, "s%02d was served before the older s%02d", j, i);
        }
}

static bool is_allocated(const struct run *r, int ip)
{
        for (int i = 0; i < MODEL_SVCS; i++)
                if (model_is_managed(&r->m.svcs[i]) && model_has(&r->m.svcs[i], ip))
                        return true;
        return false;
}

static void check_counters(struct run *r)
{
        struct ipam_pool_info info;
        char name[16];

        for (int i = 0; i < MODEL_POOLS; i++) {
                const struct model_pool *p = &r->m.pools[i];
                int all[2] = {}, assigned[2] = {}, reserved[2] = {};

                (void)snprintf(name, sizeof(name), "p%d", i);
                if (ipam_pool_get(r->w.m, name, &info) != p->exists)
                        fail_run(r, "%s exists in only one of the allocator and the model", name);
                if (!p->exists)
                        continue;
                if ((info.error != nullptr) != p->is_invalid)
                        fail_run(r, "%s: is_invalid is %d: %s", name, p->is_invalid,
                                info.error ? info.error : "-");
                if (p->is_invalid)
                        continue;
                for (int k = 0; k < p->n; k++)
                        for (int ip = p->r[k].first; ip <= p->r[k].last; ip++) {
                                bool is_reserved =
                                        p->has_reserved && p->reserved.first <= ip && ip <= p->reserved.last;

                                if (p->buggy && model_is_buggy(ip))
                                        continue;
                                is_reserved |= model_is_external(&r->m, ip);
                                for (int n = 0; n < MODEL_NODES; n++)
                                        is_reserved |= r->m.nodes[n] == ip &&
                                                !model_has_only_nodes(&r->m, p, ip >= MODEL_V6);
                                all[ip >= MODEL_V6]++;
                                assigned[ip >= MODEL_V6] += is_allocated(r, ip);
                                reserved[ip >= MODEL_V6] += is_reserved && !is_allocated(r, ip);
                        }
                for (int f = 0; f < 2; f++)
                        if (info.counts.capacity[f] != all[f] || info.counts.assigned[f] != assigned[f] ||
                                info.counts.reserved[f] != reserved[f] ||
                                info.counts.available[f] != all[f] - assigned[f] - reserved[f])
                                fail_run(r, "%s family %d: %lld/%lld/%lld/%lld instead of %d/%d/%d", name, f,
                                        (long long)info.counts.capacity[f],
                                        (long long)info.counts.assigned[f],
                                        (long long)info.counts.available[f],
                                        (long long)info.counts.reserved[f], all[f], assigned[f], reserved[f]);
        }
}

static void check_all(struct run *r)
{
        char a[32], b[32];

        for (int i = 0; i < MODEL_SVCS; i++) {
                const struct model_svc *s = &r->m.svcs[i];

                check_write_justified(r, i);
                if (s->exists && s->is_lb && s->is_other_class)
                        continue;
                check_unique(r, i);
                check_valid(r, i);
                check_kept(r, i);
                check_remembered(r, i, false);
                check_remembered(r, i, true);
                check_returned(r, i);
                check_second_family(r, i);
                check_not_starved(r, i);
                r->n_assigned += s->n_was == 0 && s->n_now > 0;
        }
        check_counters(r);
        if (r->expect_svc != MODEL_NONE) {
                const struct model_svc *s = &r->m.svcs[r->expect_svc];
                int got = s->n_now ? s->now[0] : MODEL_NONE;

                if (got != r->expect_ip)
                        fail_run(r, "s%02d got %s instead of %s", r->expect_svc,
                                got < 0 ? "nothing" : model_ip_text(got, a),
                                r->expect_ip < 0 ? "nothing" : model_ip_text(r->expect_ip, b));
        }
}

static void run_model(uint64_t seed, unsigned n_ops, uint64_t orphan_ms)
{
        struct run *r = calloc(1, sizeof(*r));

        ck_assert_ptr_nonnull(r);
        ipam_fixture_init(&r->w, 0);
        r->w.ipam_conf.orphan_grace_ms = orphan_ms;
        ipam_fixture_restart(&r->w);
        r->standby = ipam_new(&r->w.ipam_conf);
        r->seed = seed;
        r->rng.state = seed;
        for (int i = 0; i < MODEL_SVCS; i++)
                r->m.svcs[i].pool_annotation = r->m.svcs[i].was_pool_annotation = MODEL_NONE;
        for (int i = 0; i < MODEL_NS; i++)
                run_command(r, "ns n%d e:0", i);
        model_validate_pools(&r->m);
        send_nodes(r);
        for (r->op = 0; r->op < n_ops; r->op++) {
                snapshot(r);
                operate(r);
                check_all(r);
                if (r->op % 16 == 0)
                        ipam_audit(r->w.m);
        }
        if (n_ops >= 10000 &&
                (r->n_assigned < n_ops / 20 || r->n_moved < n_ops / 100 || r->n_returned < n_ops / 200 ||
                        r->n_chosen_by_memory < n_ops / 200))
                fail_run(r,
                        "too few changes: %zu assigned, %zu moved, %zu returned, %zu chosen by the memory",
                        r->n_assigned, r->n_moved, r->n_returned, r->n_chosen_by_memory);
        ipam_free(r->standby);
        ipam_fixture_fini(&r->w);
        free(r);
}

static unsigned long long env_number(const char *name, unsigned long long fallback)
{
        const char *text = getenv(name);

        return text && *text ? strtoull(text, nullptr, 10) : fallback;
}

TEST(random_operations_satisfy_model, .rows = 2)
{
        run_model(
                env_number("MODEL_SEED", 20261122), (unsigned)env_number("MODEL_OPS", 10000), _i ? 3000 : 0);
}

static int ip_of(const struct run *r, int i)
{
        struct ipam_assignment assigned;
        char key[16], text[IP_TEXT_MAX];

        (void)ipam_get_assignment(r->w.m, model_key_text(i, key), &assigned);
        return assigned.n > 0 ? model_ip_number(ip_format(&assigned.ips[0], text)) : MODEL_NONE;
}

/* Creates a Service, and waits for up to three times as long as a restore lasts. */
static void arrive(struct run *r, int i, int recorded)
{
        char key[16], text[32];

        run_command(r, "svc %s", model_key_text(i, key));
        if (recorded != MODEL_NONE)
                run_command(r, "record %s %s", key, model_ip_text(recorded, text));
        plan(r, i);
        ipam_tick(r->w.m, r->w.now_ms += (uint64_t)below(r, 9000));
        drain_uncounted(r);
}

/* Service i had the address i. New Services arrive before and during the restore. */
TEST(slow_restore_changes_only_what_new_services_have_taken, .rows = 50)
{
        enum { N_OLD = 10 };
        CLEANUP(freep) struct run *r = xcalloc(1, sizeof(*r));
        bool is_taken[256] = {};
        int next_new = N_OLD;

        ipam_fixture_init(&r->w, 0);
        r->w.ipam_conf.orphan_grace_ms = 3000;
        ipam_fixture_restart(&r->w);
        r->seed = r->rng.state = (uint64_t)_i;
        run_command(r, "pool p0 10.0.0.0/24");
        for (int i = 0; i < N_OLD; i++) {
                if (i == 0 || chance(r, 20)) {
                        arrive(r, next_new, MODEL_NONE);
                        is_taken[ip_of(r, next_new++)] = true;
                }
                arrive(r, i, i);
        }
        pass_grace_period(r);
        for (int i = 0; i < N_OLD; i++) {
                ck_assert_int_eq(ip_of(r, i) != i, is_taken[i]);
                ck_assert(ip_of(r, i) != MODEL_NONE && ip_of(r, i) != 255);
        }
        ipam_audit(r->w.m);
        ipam_fixture_fini(&r->w);
}

static const struct {
        const char *commands[4];
        enum forgetful_result result;
} second_families[] = {
        /* Only the grace period keeps the IPv4 address, which is not in the requested pool any more. */
        { { "pool p0 10.0.1.0/30 fd00::/126", "pool p1 10.0.0.0/30 broken" }, FORGETFUL_NO_DIFFERENCE },
        /* The IPv4 address stays in its pool, and the Service gets its former IPv6 address back. */
        { { "svc s0 46 require ip=10.0.0.0,fd00::2", "svc s0 4" }, FORGETFUL_TIE_BROKEN },
};

TEST(comparison_tells_the_grace_period_from_a_former_ip, .rows = ARRAY_LEN(second_families))
{
        CLEANUP(freep) struct run *r = xcalloc(1, sizeof(*r));
        struct forgetful twin;

        ipam_fixture_init(&r->w, 0);
        run_command(r, "orphans 3000");
        run_command(r, "pool p0 10.0.0.0/30 fd00::/126");
        run_command(r, "svc s0 4");
        ipam_fixture_plan(&r->w, "d/s0");
        for (const char *const *command = second_families[_i].commands; *command; command++) {
                run_command(r, "%s", *command);
                ipam_fixture_plan(&r->w, "d/s0");
        }
        run_command(r, "svc s0 46 require pool=p0");
        forgetful_init(&twin, &r->w, "d/s0");
        ipam_fixture_plan(&r->w, "d/s0");
        ck_assert_msg(
                forgetful_compare(&twin, &r->m) == second_families[_i].result, "%s", buf_str(&r->w.out));
        forgetful_fini(&twin);
        ipam_fixture_fini(&r->w);
}

int main(void)
{
        printf("MODEL_SEED=%llu MODEL_OPS=%llu\n", env_number("MODEL_SEED", 20261122),
                env_number("MODEL_OPS", 10000));
        return unit_main((struct unit_options){ .timeout_s = 3600 });
}
