/* SPDX-License-Identifier: Apache-2.0 */
/* Runs one random fault schedule on a SWIM cluster and checks these invariants:
 *
 * - No member sees another's incarnation decrease (unless that member was reaped) or exceed its real value.
 * - A running, reachable member is not declared dead once the network has been stable for a while.
 * - A member that goes silent is not declared dead before the minimum suspicion timeout.
 * - A fast ping target that goes silent is missed within a bound, and three times in a row soon after.
 * - A fast ping target that is considered dead and comes back is a member again within a bound.
 * - A partitioned cluster merges soon after the network heals, however long the partition lasted.
 * - A member that leaves is seen as left, not as dead, unless it crashes or pauses meanwhile.
 * - At the end, all members have the same, correct view, and their pings have been acknowledged. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "speaker/layer2/memberlist/swim/swim_suspicion.h"
#include "test/sim/internal.h"

enum fault { CRASH, LEAVE, PAUSE, CUT, ISOLATE, LOSS, META, ACCUSE, N_FAULTS };

struct action {
        uint64_t at_ms;
        enum fault fault;
        unsigned k;
        bool ends;
        /* A fault's begin and end actions share an id. pair is the index of the begin action. */
        size_t id, pair;
        int cut;
};

enum expectation_kind { MISSED, MISSED_THRICE, HEALED, SEEN_AS_LEFT, MERGED };

struct expectation { /* Something that must have happened by due_ms, unless another fault intervenes. */
        enum expectation_kind kind;
        uint64_t since_ms, due_ms;
        unsigned observer, subject, slot;
};

constexpr int ACTIONS_MAX = 32;
constexpr int EXPECTATIONS_MAX = 1024;

struct view { /* One member's view of another, according to its events. */
        uint32_t incarnation;
        uint64_t down_ms;
};

struct schedule {
        struct sim *s;
        struct rng rng;
        uint64_t seed, began_ms, last_fault_ms;
        struct action actions[ACTIONS_MAX];
        size_t n_actions, n_expectations;
        struct expectation expectations[EXPECTATIONS_MAX];
        struct view *views; /* indexed by observer * n + subject */
        unsigned base_loss, base_late;
        bool failed;
};

static void PRINTF_LIKE(2, 3) report_failure(struct schedule *r, const char *fmt, ...)
{
        va_list ap;

        if (r->failed) /* Report only the first failure, which is the most informative. */
                return;
        r->failed = true;
        printf("FAILED: seed %" PRIu64 ", %u members, at %.3f s: ", r->seed, r->s->conf.n,
                (double)r->s->now_ms / 1000);
        va_start(ap, fmt);
        vprintf(fmt, ap);
        va_end(ap);
        printf("\n  replay: sim --seed %" PRIu64 " --trace\n", r->seed);
}

/* ---- Invariants checked at every event ---- */

constexpr int LEAVE_EXIT_MS = 4000; /* how long a member may keep running after it starts to leave */
constexpr int MERGE_MS = 2500; /* time for a small cluster to merge after a partition heals */
constexpr int GRACE_MS = 15000; /* after a fault ends, it may cause a death for this long */

static uint32_t highest_incarnation(struct sim *s, unsigned x)
{
        struct swim_member m;

        if (s->nodes[x].swim && swim_find_member(s->nodes[x].swim, s->nodes[x].name, &m))
                s->nodes[x].incarnation = MAX(s->nodes[x].incarnation, m.incarnation);
        return s->nodes[x].incarnation;
}

/* A member that has left may still be running, but it no longer receives gossip. */
static bool is_participating(const struct sim *s, unsigned k)
{
        struct swim_member self;

        return sim_is_running(s, k) && swim_find_member(s->nodes[k].swim, s->nodes[k].name, &self) &&
                self.status != SWIM_LEFT;
}

static bool is_cut(const struct sim *s)
{
        for (size_t i = 0; i < SIM_CUTS; i++)
                if (s->cuts[i].on)
                        return true;
        return false;
}

static void check_death(struct schedule *r, const struct sim_node *y, unsigned x)
{
        const struct sim *s = r->s;
        uint64_t stable_since = MAX(r->last_fault_ms, s->nodes[x].disturbed_ms);

        stable_since = MAX(stable_since, y->disturbed_ms);
        if (is_cut(s))
                return;
        if (!sim_is_running(s, x) && s->loss + s->late == 0 &&
                (r->last_fault_ms == r->began_ms || s->nodes[x].disturbed_ms > r->last_fault_ms + GRACE_MS) &&
                s->now_ms - s->nodes[x].silent_ms < s->tuning.suspicion_mult * s->tuning.probe_interval)
                report_failure(r, "%s declares n%u dead, silent since %.3f s only", y->name, x,
                        (double)s->nodes[x].silent_ms / 1000);
        if (is_participating(s, y->k) && is_participating(s, x) && s->loss <= 50 &&
                s->now_ms - stable_since > GRACE_MS)
                report_failure(r, "%s declares n%u dead, which runs and is reachable since %.3f s", y->name,
                        x, (double)stable_since / 1000);
}

static void on_event(void *ctx, struct sim *s, struct sim_node *y, const struct swim_event *ev)
{
        struct schedule *r = ctx;
        unsigned x = sim_member_index(ev->member->name);
        struct view *v = &r->views[y->k * s->conf.n + x];
        bool forgotten = v->down_ms && s->now_ms - v->down_ms > s->tuning.gossip_to_dead;

        if (x == y->k)
                return;
        if (ev->member->incarnation > highest_incarnation(s, x))
                report_failure(r, "%s believes in incarnation %u of n%u, which never had it", y->name,
                        ev->member->incarnation, x);
        if (ev->member->incarnation < v->incarnation && !forgotten)
                report_failure(r, "%s goes back from incarnation %u of n%u to %u", y->name, v->incarnation, x,
                        ev->member->incarnation);
        v->incarnation = ev->member->incarnation;
        if (ev->type == SWIM_JOIN)
                v->down_ms = 0;
        else if (ev->type == SWIM_LEAVE)
                v->down_ms = s->now_ms;
        if (ev->type == SWIM_LEAVE && ev->member->status == SWIM_DEAD)
                check_death(r, y, x);
        if (ev->type == SWIM_CONFLICT)
                report_failure(r, "%s sees a conflict about n%u", y->name, x);
}

/* ---- Expectations with a deadline ---- */

static void expect(struct schedule *r, enum expectation_kind kind, unsigned y, unsigned x, unsigned slot,
        uint64_t within_ms)
{
        uint64_t now = r->s->now_ms;

        if (r->n_expectations < EXPECTATIONS_MAX)
                r->expectations[r->n_expectations++] =
                        (struct expectation){ kind, now, now + within_ms, y, x, slot };
}

static bool still_applies(const struct schedule *r, const struct expectation *p)
{
        const struct sim *s = r->s;

        return is_participating(s, p->observer) && s->nodes[p->observer].disturbed_ms <= p->since_ms &&
                r->last_fault_ms <= p->since_ms && s->nodes[p->subject].disturbed_ms <= p->since_ms;
}

static enum swim_status status_of(const struct sim *s, unsigned y, unsigned x, bool *known)
{
        struct swim_member m = { .status = SWIM_DEAD };

        *known = swim_find_member(s->nodes[y].swim, s->nodes[x].name, &m);
        return m.status;
}

static void check_left(struct schedule *r, const struct expectation *p)
{
        const struct sim *s = r->s;
        unsigned others = 0;

        for (unsigned y = 0; y < s->conf.n; y++) {
                bool known;

                if (y != p->subject && is_participating(s, y) && s->nodes[y].disturbed_ms <= p->since_ms &&
                        status_of(s, y, p->subject, &known) != SWIM_LEFT && known)
                        others++;
        }
        /* In a larger cluster, gossip may miss a few members. */
        if (others > (s->conf.n <= 4 ? 0 : MAX(1u, s->conf.n / 50)))
                report_failure(r, "n%u said good-bye %.3f s ago, and %u do not know", p->subject,
                        (double)(s->now_ms - p->since_ms) / 1000, others);
}

static void check_merged(struct schedule *r, const struct expectation *p)
{
        const struct sim *s = r->s;
        bool known;

        for (unsigned y = 0; y < s->conf.n; y++)
                for (unsigned x = 0; x < s->conf.n; x++) {
                        if (!is_participating(s, y) || !is_participating(s, x) ||
                                MAX(s->nodes[y].disturbed_ms, s->nodes[x].disturbed_ms) > p->since_ms)
                                continue;
                        if (status_of(s, y, x, &known) >= SWIM_DEAD)
                                report_failure(r, "n%u does not know n%u, which it reaches since %.3f s", y,
                                        x, (double)p->since_ms / 1000);
                }
}

static void check_expectation(struct schedule *r, const struct expectation *p)
{
        const struct sim_node *y = &r->s->nodes[p->observer];
        bool known, alive;
        enum swim_status status;

        if (!still_applies(r, p))
                return;
        status = status_of(r->s, p->observer, p->subject, &known);
        alive = status == SWIM_ALIVE || status == SWIM_SUSPECT;
        switch (p->kind) {
        case MISSED:
                if (y->first_miss_ms[p->slot] == 0 && alive)
                        report_failure(r, "%s watches n%u, silent since %.3f s, and does not miss it",
                                y->name, p->subject, (double)p->since_ms / 1000);
                break;
        case MISSED_THRICE:
                if (y->third_miss_ms[p->slot] == 0 && alive)
                        report_failure(r, "%s did not miss n%u three times since %.3f s", y->name, p->subject,
                                (double)p->since_ms / 1000);
                break;
        case HEALED:
                if (!alive)
                        report_failure(r, "%s watches n%u, which is back since %.3f s, and does not know",
                                y->name, p->subject, (double)p->since_ms / 1000);
                break;
        case SEEN_AS_LEFT: check_left(r, p); break;
        case MERGED: check_merged(r, p); break;
        }
}

static uint64_t run_and_check(struct schedule *r, uint64_t until_ms)
{
        for (;;) {
                uint64_t due = until_ms;

                for (size_t i = 0; i < r->n_expectations; i++)
                        due = MIN(due, r->expectations[i].due_ms);
                sim_run(r->s, due);
                for (size_t i = r->n_expectations; i-- > 0;)
                        if (r->expectations[i].due_ms <= due) {
                                struct expectation p = r->expectations[i];

                                r->expectations[i] = r->expectations[--r->n_expectations];
                                check_expectation(r, &p);
                        }
                if (due == until_ms || r->failed)
                        return due;
        }
}

/* Adds expectations for each member that fast-pings @x, after @x went silent (@silent) or came back. */
static void expect_from_fast_pingers(struct schedule *r, unsigned x, bool silent)
{
        struct sim *s = r->s;
        /* the fast ping timeout for a distant target */
        uint64_t slow = MAX(SIM_FAST_PING_TIMEOUT_MS, 4 * s->delay_max + 20);
        uint64_t first = SIM_FAST_PING_MS + slow + s->delay_max + 60 + (s->late || s->loss ? 400 : 0);

        for (unsigned y = 0; y < s->conf.n; y++) {
                const struct sim_node *n = &s->nodes[y];

                for (unsigned i = 0; i < n->n_targets && is_participating(s, y); i++) {
                        /* A member that started while @x was unreachable does not know @x, and so does not
                         * ping it yet. */
                        bool known = false;
                        enum swim_status status = n->targets[i] == x ? status_of(s, y, x, &known) : SWIM_LEFT;

                        if (silent && (status == SWIM_ALIVE || status == SWIM_SUSPECT)) {
                                expect(r, MISSED, y, x, i, first);
                                expect(r, MISSED_THRICE, y, x, i, first + 2 * SIM_FAST_PING_MS + 40);
                        } else if (!silent && is_participating(s, x) && sim_reaches(s, x, y, false) &&
                                sim_reaches(s, y, x, false) && known && status == SWIM_DEAD &&
                                s->loss <= 50) {
                                expect(r, HEALED, y, x, i,
                                        400 + (s->loss || s->late ? 3000 : 0) + 20 * s->delay_max);
                        }
                }
        }
}

/* ---- Fault injection ---- */

static void cut_off(struct schedule *r, struct action *a)
{
        struct sim *s = r->s;
        bool *in_a = xcalloc(s->conf.n, sizeof(bool));
        bool alone = a->fault == ISOLATE;
        /* A cut may be one-way or block only datagrams. The open path then keeps members alive, so no
         * expectation is added. */
        bool both = alone || rng_below(&r->rng, 3) > 0, streams = alone || rng_below(&r->rng, 3) > 0;

        for (unsigned k = 0; k < s->conf.n; k++)
                in_a[k] = alone ? k == a->k : rng_below(&r->rng, 2);
        a->cut = sim_cut(s, in_a, both, true, streams);
        free(in_a);
        r->last_fault_ms = s->now_ms;
        if (alone && a->cut >= 0) {
                s->nodes[a->k].disturbed_ms = s->now_ms;
                expect_from_fast_pingers(r, a->k, true);
        }
}

static void accuse(struct schedule *r, unsigned x)
{
        CLEANUP(buf_fini) struct buf out = {};
        struct sim *s = r->s;
        struct memberlist_bytes name = { (const uint8_t *)s->nodes[x].name, strlen(s->nodes[x].name) };
        /* a forged leave message or a replayed suspicion */
        const struct memberlist_msg m = { .type = rng_below(&r->rng, 2) ? MEMBERLIST_MSG_SUSPECT
                                                                        : MEMBERLIST_MSG_DEAD,
                .incarnation = highest_incarnation(s, x),
                .node = name,
                .from = name };

        memberlist_msg_encode(&out, &m);
        sim_send_datagram(s, x, (unsigned)rng_below(&r->rng, s->conf.n), out.p, out.len);
        s->nodes[x].disturbed_ms = r->last_fault_ms = s->now_ms;
}

static void begin_fault(struct schedule *r, struct action *a)
{
        struct sim *s = r->s;
        uint8_t meta[8];

        switch (a->fault) {
        case CRASH:
                highest_incarnation(s, a->k);
                sim_crash(s, a->k);
                expect_from_fast_pingers(r, a->k, true);
                break;
        case LEAVE:
                if (!sim_is_running(s, a->k))
                        break;
                if (s->loss == 0 && s->late == 0 && s->now_ms - r->last_fault_ms > 10000 && !is_cut(s))
                        expect(r, SEEN_AS_LEFT, a->k == 0, a->k, 0, 3000 + 10 * s->delay_max);
                sim_leave(s, a->k);
                break;
        case PAUSE:
                sim_pause(s, a->k, true);
                expect_from_fast_pingers(r, a->k, true);
                break;
        case CUT:
        case ISOLATE: cut_off(r, a); break;
        case LOSS:
                s->loss = 300;
                s->late = 300;
                r->last_fault_ms = s->now_ms;
                break;
        case META:
                for (size_t i = 0; i < sizeof(meta); i++)
                        meta[i] = (uint8_t)rng_next(&r->rng);
                if (sim_is_running(s, a->k) &&
                        swim_set_meta(s->nodes[a->k].swim, meta, sizeof(meta), s->now_ms) == 0)
                        sim_wake(s, a->k);
                break;
        case ACCUSE:
                if (sim_is_running(s, a->k))
                        accuse(r, a->k);
                break;
        case N_FAULTS: break;
        }
}

static void forget_views(struct schedule *r, unsigned y)
{
        memset(&r->views[y * r->s->conf.n], 0, r->s->conf.n * sizeof(*r->views));
}

static void end_fault(struct schedule *r, const struct action *a)
{
        struct sim *s = r->s;

        switch (a->fault) {
        case CRASH:
        case LEAVE:
                if (s->nodes[a->k].swim)
                        highest_incarnation(s, a->k);
                sim_crash(s, a->k);
                forget_views(r, a->k);
                sim_start(s, a->k);
                /* The restarted member has lost its state, so old accusations may still take effect. */
                r->last_fault_ms = s->now_ms;
                expect_from_fast_pingers(r, a->k, false);
                break;
        case PAUSE:
                sim_pause(s, a->k, false);
                r->last_fault_ms = s->now_ms;
                expect_from_fast_pingers(r, a->k, false);
                break;
        case CUT:
        case ISOLATE:
                if (r->actions[a->pair].cut < 0)
                        break;
                sim_heal(s, r->actions[a->pair].cut);
                r->last_fault_ms = s->now_ms;
                if (a->fault == ISOLATE) {
                        s->nodes[a->k].disturbed_ms = s->now_ms;
                        expect_from_fast_pingers(r, a->k, false);
                }
                if (s->conf.n <= 20 && !is_cut(s) && s->loss <= 50)
                        expect(r, MERGED, 0, 0, 0,
                                MERGE_MS + (s->loss || s->late ? 3000 : 0) + 20 * s->delay_max);
                break;
        case LOSS:
                s->loss = r->base_loss;
                s->late = r->base_late;
                r->last_fault_ms = s->now_ms;
                break;
        case META:
        case ACCUSE:
        case N_FAULTS: break;
        }
}

/* ---- Schedule generation ---- */

static int by_time(const void *a, const void *b)
{
        const struct action *x = a, *y = b;

        return x->at_ms < y->at_ms ? -1 : x->at_ms > y->at_ms;
}

/* Picks a fast ping target half of the time, because fewer expectations apply to other members. */
static unsigned pick_victim(struct schedule *r)
{
        const struct sim *s = r->s;
        unsigned k = (unsigned)rng_below(&r->rng, s->conf.n);

        for (unsigned i = 0, prefer_target = (unsigned)rng_below(&r->rng, 2); prefer_target && i < s->conf.n;
                i++) {
                const struct sim_node *y = &s->nodes[(k + i) % s->conf.n];

                if (y->n_targets > 0)
                        return y->targets[0];
        }
        return k;
}

static void plan_faults(struct schedule *r, uint64_t span_ms)
{
        size_t faults = 1 + rng_below(&r->rng, 5);

        for (size_t i = 0; i < faults; i++) {
                enum fault f = (enum fault)rng_below(&r->rng, N_FAULTS);
                uint64_t at = r->s->now_ms + 3000 + rng_below(&r->rng, span_ms);
                uint64_t until = at + 200 + rng_below(&r->rng, rng_below(&r->rng, 2) ? 3000 : span_ms);
                bool permanent = (f == CRASH || f == LEAVE) && rng_below(&r->rng, 3) == 0;
                unsigned k = pick_victim(r);

                if (f == CUT && span_ms > 10000 && rng_below(&r->rng, 3) == 0) {
                        /* The cut lasts long enough for dead members to be reaped. */
                        until = at + 30000 + rng_below(&r->rng, 60000);
                        /* Turn off fast pings, so that only joins can merge the cluster. */
                        for (unsigned y = 0; y < r->s->conf.n; y++)
                                sim_set_fast_ping(r->s, y, nullptr, 0);
                }
                if (f == LEAVE && !permanent)
                        until = MAX(until, at + 2000);
                r->actions[r->n_actions++] =
                        (struct action){ .at_ms = at, .fault = f, .k = k, .id = i, .cut = -1 };
                if (f == LEAVE && permanent) /* The process exits after leaving. */
                        r->actions[r->n_actions++] = (struct action){
                                .at_ms = at + LEAVE_EXIT_MS, .fault = CRASH, .k = k, .id = i, .cut = -1
                        };
                if (f != META && f != ACCUSE && !permanent)
                        r->actions[r->n_actions++] =
                                (struct action){ .at_ms = until, .fault = f, .k = k, .id = i, .ends = true };
        }
        qsort(r->actions, r->n_actions, sizeof(r->actions[0]), by_time);
        for (size_t i = 0; i < r->n_actions; i++)
                for (size_t j = 0; r->actions[i].ends && j < i; j++)
                        if (r->actions[j].id == r->actions[i].id)
                                r->actions[i].pair = j;
}

static void randomize_network(struct schedule *r)
{
        static const unsigned delays[][2] = { { 0, 1 }, { 0, 5 }, { 5, 40 } };
        struct sim *s = r->s;
        const unsigned *d = delays[rng_below(&r->rng, ARRAY_LEN(delays))];

        s->delay_min = d[0];
        s->delay_max = d[1];
        if (rng_below(&r->rng, 2))
                s->loss = r->base_loss = (unsigned)rng_below(&r->rng, 50);
        if (rng_below(&r->rng, 2))
                s->duplicate = 20;
        if (rng_below(&r->rng, 3) == 0)
                s->late = r->base_late = 20;
}

static void set_fast_pings(struct schedule *r)
{
        unsigned n = r->s->conf.n, pingers = 1 + (unsigned)rng_below(&r->rng, 3);

        for (unsigned i = 0; i < MIN(pingers, n); i++) {
                unsigned y = (unsigned)rng_below(&r->rng, n), targets[2] = {}, n_targets = 0;

                for (unsigned j = 0; j < ARRAY_LEN(targets); j++) {
                        unsigned x = (unsigned)rng_below(&r->rng, n);

                        if (x != y && (n_targets == 0 || targets[0] != x))
                                targets[n_targets++] = x;
                }
                sim_set_fast_ping(r->s, y, targets, n_targets);
        }
}

/* ---- Final checks ---- */

/* Returns a time longer than any suspicion, after which all earlier faults are resolved. */
static uint64_t convergence_ms(const struct sim *s)
{
        struct swim_suspicion longest;

        swim_suspicion_init(&longest, &s->tuning, s->conf.n, 0, 0);
        return swim_suspicion_deadline(&longest) + MIN(2 * s->conf.n, 20u) * s->tuning.probe_interval + 20000;
}

/* Checks member @y's final view of the others. @participating marks the members that should be alive. @seen
 * is scratch space with one element per member. */
static void check_view(struct schedule *r, unsigned y, const bool *participating, bool *seen)
{
        const struct swim *swim = r->s->nodes[y].swim;
        struct swim_member m;

        memset(seen, 0, r->s->conf.n * sizeof(*seen));
        for (size_t i = 0; swim_member_at(swim, i, &m); i++) {
                unsigned x = sim_member_index(m.name);
                bool alive = m.status == SWIM_ALIVE || m.status == SWIM_SUSPECT;

                seen[x] = true;
                if (participating[x] && m.status != SWIM_ALIVE)
                        report_failure(
                                r, "in the end n%u holds n%u for %s", y, x, alive ? "suspect" : "gone");
                else if (!participating[x] && alive)
                        report_failure(r, "in the end n%u holds n%u for alive", y, x);
        }
        for (unsigned x = 0; x < r->s->conf.n; x++)
                if (participating[x] && !seen[x])
                        report_failure(r, "in the end n%u does not know n%u", y, x);
}

/* Returns whether every member has the current incarnation, and so the current metadata, of every other.
 * Push/pull delivers whatever gossip missed. Incarnations from before a restart are not checked, because they
 * may never have reached any member. */
static bool views_are_fresh(const struct sim *s, const bool *participating)
{
        for (unsigned x = 0; x < s->conf.n; x++) {
                struct swim_member self, m;

                if (!participating[x] || !swim_find_member(s->nodes[x].swim, s->nodes[x].name, &self))
                        continue;
                for (unsigned y = 0; y < s->conf.n; y++)
                        if (participating[y] && swim_find_member(s->nodes[y].swim, s->nodes[x].name, &m) &&
                                m.incarnation != self.incarnation)
                                return false;
        }
        return true;
}

/* The TCP fallback keeps members alive without any ack over UDP, so the views alone would not show that. */
static void check_acks(struct schedule *r, const bool *participating)
{
        unsigned n = 0;
        uint64_t acks = 0;

        for (unsigned x = 0; x < r->s->conf.n; x++) {
                struct swim_stats c;

                if (!participating[x])
                        continue;
                swim_get_stats(r->s->nodes[x].swim, &c);
                acks += c.acks;
                n++;
        }
        if (n > 1 && acks == 0)
                report_failure(r, "in the end no member has received an ack");
}

static void check_end(struct schedule *r)
{
        struct sim *s = r->s;
        unsigned n = s->conf.n;
        bool *participating = xcalloc(n, sizeof(bool)), *seen = xcalloc(n, sizeof(bool));

        for (unsigned x = 0; x < n; x++)
                participating[x] = is_participating(s, x);
        check_acks(r, participating);
        for (unsigned y = 0; y < n && !r->failed; y++)
                if (participating[y])
                        check_view(r, y, participating, seen);
        for (unsigned i = 0; !r->failed && !views_are_fresh(s, participating); i++) {
                if (i == 30)
                        report_failure(r, "in the end the views differ, also after many push/pulls");
                run_and_check(r, s->now_ms + s->tuning.push_pull_interval / 3);
        }
        free(participating);
        free(seen);
}

unsigned sim_schedule_members(uint64_t seed)
{
        struct rng rng = { seed * 31 + 7 };
        uint64_t roll = rng_below(&rng, 1000);

        if (seed % 500 == 499)
                return 1000;
        if (roll < 700)
                return 3 + (unsigned)rng_below(&rng, 4);
        if (roll < 950)
                return 7 + (unsigned)rng_below(&rng, 14);
        if (roll < 990)
                return 21 + (unsigned)rng_below(&rng, 40);
        return 61 + (unsigned)rng_below(&rng, 90);
}

int sim_run_schedule(uint64_t seed, unsigned members, bool trace)
{
        unsigned n = members ? members : sim_schedule_members(seed);
        struct schedule *r = xcalloc(1, sizeof(*r));
        int ret;

        r->seed = seed;
        r->rng.state = seed;
        r->views = xcalloc((size_t)n * n, sizeof(*r->views));
        r->s = sim_new(&(struct sim_conf){ .n = n,
                .seed = rng_next(&r->rng),
                .by_join = n <= 60 && rng_below(&r->rng, 3) == 0,
                .event = on_event,
                .ctx = r });
        r->s->trace = trace;
        r->last_fault_ms = r->began_ms = r->s->now_ms;
        randomize_network(r);
        set_fast_pings(r);
        plan_faults(r, n < 200 ? 25000 : 8000);
        for (size_t i = 0; i < r->n_actions && !r->failed; i++) {
                struct action *a = &r->actions[i];

                run_and_check(r, a->at_ms);
                if (r->failed)
                        break;
                if (trace)
                        printf("%8.3f -- %s %d of n%u\n", (double)r->s->now_ms / 1000,
                                a->ends ? "end" : "begin", (int)a->fault, a->k);
                if (a->ends)
                        end_fault(r, a);
                else
                        begin_fault(r, a);
        }
        if (!r->failed)
                run_and_check(r, r->s->now_ms + convergence_ms(r->s));
        check_end(r);
        ret = r->failed;
        sim_free(r->s);
        free(r->views);
        free(r);
        return ret;
}
