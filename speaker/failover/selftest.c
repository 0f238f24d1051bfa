/* SPDX-License-Identifier: Apache-2.0 */
/* Schedules the self-test's probes and evaluates the replies; see selftest.h. Pure: no I/O, clock or
 * logging. */
#include "speaker/failover/selftest.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define NEVER     UINT64_MAX
#define ASKS      3
#define GAP_MS    400 /* Interval between probes, and the time to wait for replies to the last probe. */
#define STEP_MS   100 /* Minimum interval between steps. With many VIPs, each step starts several tests. */
#define AGAIN_MS  3000 /* Delay before the test that confirms a first failure. */
#define REPEAT_MS 15000 /* Delay between further tests of a failing VIP. */

struct test { /* One test in progress. */
        struct ip ip;
        unsigned asked; /* Number of probes sent; 0 if the slot is free. */
        bool owner;
        bool other;
        uint8_t mac[6]; /* MAC address of the other host that replied. */
        char link[16];
        char node[254];
        uint64_t next_ms;
};

struct fault { /* One VIP whose last test failed. */
        struct selftest_wrong w;
        bool used;
        bool sure; /* A second test had the same result. */
        uint64_t next_ms;
};

struct selftest {
        struct selftest_conf conf;
        const struct desired *set; /* NULL until the first set arrives. */
        size_t at; /* Index of the next VIP to test. */
        uint64_t step_ms; /* Time of the next step. */
        struct test tests[SELFTEST_ACTIVE];
        struct fault faults[SELFTEST_WRONG];
        size_t n_tests, n_faults;
        bool changed;
};

static const char *const results[SELFTEST_RESULTS] = { "ok", "silent", "other", "more" };

const char *selftest_result_name(enum selftest_result r)
{
        return results[r];
}

/* Returns the index of @ip in the set if this node should test the VIP, otherwise SIZE_MAX. */
static size_t find_mine(const struct selftest *t, const struct ip *ip, const char **ret_node)
{
        const struct desired_vip *v = t->set ? desired_find(t->set, ip) : NULL;
        size_t vip = v ? (size_t)(v - t->set->vips) : SIZE_MAX;

        return v && t->conf.mine(t->conf.ctx, vip, ret_node) ? vip : SIZE_MAX;
}

/* ---- test results ---- */

static struct fault *fault_of(struct selftest *t, const struct ip *ip)
{
        for (size_t i = 0; i < SELFTEST_WRONG && t->n_faults > 0; i++)
                if (t->faults[i].used && ip_equal(&t->faults[i].w.ip, ip))
                        return &t->faults[i];
        return NULL;
}

static void fault_drop(struct selftest *t, struct fault *f)
{
        if (!f)
                return;
        t->changed |= f->sure;
        f->used = false;
        t->n_faults--;
}

static struct fault *fault_new(struct selftest *t)
{
        for (size_t i = 0; i < SELFTEST_WRONG; i++)
                if (!t->faults[i].used) {
                        t->faults[i] = (struct fault){ .used = true };
                        t->n_faults++;
                        return &t->faults[i];
                }
        return NULL;
}

static void wrong(struct selftest *t, const struct test *q, enum selftest_result what, uint64_t now_ms)
{
        struct fault *f = fault_of(t, &q->ip);
        bool same = f && f->w.what == what && strcmp(f->w.node, q->node) == 0 &&
                memcmp(f->w.mac, q->mac, sizeof(q->mac)) == 0;

        if (same) {
                t->changed |= !f->sure;
                f->sure = true;
                f->next_ms = now_ms + REPEAT_MS;
                return;
        }
        fault_drop(t, f);
        f = fault_new(t);
        if (!f)
                return;
        f->w = (struct selftest_wrong){ .ip = q->ip, .what = what, .since_ms = now_ms };
        memcpy(f->w.mac, q->mac, sizeof(f->w.mac));
        memcpy(f->w.link, q->link, sizeof(f->w.link));
        memcpy(f->w.node, q->node, sizeof(f->w.node));
        f->next_ms = now_ms + AGAIN_MS;
}

static void conclude(struct selftest *t, struct test *q, uint64_t now_ms)
{
        enum selftest_result what = !q->other ? q->owner ? SELFTEST_OK : SELFTEST_SILENT
                : q->owner                    ? SELFTEST_MORE
                                              : SELFTEST_OTHER;

        t->conf.result(t->conf.ctx, what);
        if (what == SELFTEST_OK)
                fault_drop(t, fault_of(t, &q->ip));
        else
                wrong(t, q, what, now_ms);
}

/* ---- probing ---- */

static void test_end(struct selftest *t, struct test *q)
{
        q->asked = 0;
        t->n_tests--;
}

static bool is_tested(const struct selftest *t, const struct ip *ip)
{
        for (size_t i = 0; i < SELFTEST_ACTIVE && t->n_tests > 0; i++)
                if (t->tests[i].asked > 0 && ip_equal(&t->tests[i].ip, ip))
                        return true;
        return false;
}

static void test_begin(struct selftest *t, const struct ip *ip, uint64_t now_ms)
{
        const char *node = NULL;
        size_t vip = find_mine(t, ip, &node);

        if (vip == SIZE_MAX || is_tested(t, ip))
                return;
        for (size_t i = 0; i < SELFTEST_ACTIVE; i++) {
                struct test *q = &t->tests[i];

                if (q->asked > 0)
                        continue;
                if (t->conf.ask(t->conf.ctx, vip) == 0)
                        return; /* No socket is available right now. */
                *q = (struct test){ .ip = *ip, .asked = 1, .next_ms = now_ms + GAP_MS };
                (void)snprintf(q->node, sizeof(q->node), "%s", node); /* Any valid Node name fits. */
                t->n_tests++;
                return;
        }
}

static void test_go_on(struct selftest *t, struct test *q, uint64_t now_ms)
{
        const char *node = NULL;
        size_t vip = find_mine(t, &q->ip, &node);

        if (vip == SIZE_MAX || strcmp(node, q->node) != 0) { /* The VIP has moved during the test. */
                test_end(t, q);
        } else if (!q->owner && q->asked < ASKS) {
                (void)t->conf.ask(t->conf.ctx, vip);
                q->asked++;
                q->next_ms = now_ms + GAP_MS;
        } else {
                conclude(t, q, now_ms);
                test_end(t, q);
        }
}

void selftest_heard(
        struct selftest *t, const struct ip *ip, const uint8_t mac[static 6], const char *link, bool owner)
{
        for (size_t i = 0; i < SELFTEST_ACTIVE && t->n_tests > 0; i++) {
                struct test *q = &t->tests[i];

                if (q->asked == 0 || !ip_equal(&q->ip, ip))
                        continue;
                q->owner |= owner;
                if (owner || (q->other && memcmp(q->mac, mac, sizeof(q->mac)) < 0))
                        continue; /* If several other hosts reply, always report the lowest MAC address. */
                q->other = true;
                memcpy(q->mac, mac, sizeof(q->mac));
                (void)snprintf(q->link, sizeof(q->link), "%s", link); /* Any valid interface name fits. */
        }
}

/* ---- scheduling ---- */

static uint64_t pause_ms(const struct selftest *t)
{
        return MAX(t->conf.every_ms / MAX(t->set->n, (size_t)1), (uint64_t)STEP_MS);
}

static void visit(struct selftest *t, uint64_t now_ms)
{
        uint64_t pause = pause_ms(t);
        size_t n = t->set->n * pause / t->conf.every_ms;
        size_t room = SELFTEST_PER_S * STEP_MS / 1000;

        n = MIN(MAX(n, (size_t)1), t->set->n);
        for (size_t begun = t->n_tests; n > 0 && t->n_tests < begun + room; n--) {
                if (t->at >= t->set->n)
                        t->at = 0;
                test_begin(t, &t->set->vips[t->at++].ip, now_ms);
        }
        t->step_ms = now_ms + rng_jitter(t->conf.rng, pause, 25);
}

static void look_again(struct selftest *t, struct fault *f, uint64_t now_ms)
{
        const char *node = NULL;

        if (!f->used || now_ms < f->next_ms)
                return;
        if (find_mine(t, &f->w.ip, &node) == SIZE_MAX || strcmp(node, f->w.node) != 0) {
                /* The VIP was removed, has a new owner, or is now tested by another node. */
                fault_drop(t, f);
                return;
        }
        f->next_ms = now_ms + REPEAT_MS;
        test_begin(t, &f->w.ip, now_ms);
}

void selftest_tick(struct selftest *t, uint64_t now_ms)
{
        if (!t->set)
                return;
        for (size_t i = 0; i < SELFTEST_ACTIVE && t->n_tests > 0; i++)
                if (t->tests[i].asked > 0 && now_ms >= t->tests[i].next_ms)
                        test_go_on(t, &t->tests[i], now_ms);
        for (size_t i = 0; i < SELFTEST_WRONG && t->n_faults > 0; i++)
                look_again(t, &t->faults[i], now_ms);
        if (t->set->n > 0 && now_ms >= t->step_ms)
                visit(t, now_ms);
}

uint64_t selftest_deadline(const struct selftest *t)
{
        uint64_t due = t->set && t->set->n > 0 ? t->step_ms : NEVER;

        for (size_t i = 0; i < SELFTEST_ACTIVE && t->n_tests > 0; i++)
                if (t->tests[i].asked > 0)
                        due = MIN(due, t->tests[i].next_ms);
        for (size_t i = 0; i < SELFTEST_WRONG && t->n_faults > 0; i++)
                if (t->faults[i].used)
                        due = MIN(due, t->faults[i].next_ms);
        return due;
}

/* ---- setup, teardown and accessors ---- */

int selftest_new(struct selftest **ret, const struct selftest_conf *conf)
{
        struct selftest *t;

        if (conf->every_ms < 1000)
                return -EINVAL;
        t = calloc(1, sizeof(*t));
        if (!t)
                return -ENOMEM;
        t->conf = *conf;
        t->step_ms = NEVER;
        *ret = t;
        return 0;
}

struct selftest *selftest_free(struct selftest *t)
{
        free(t);
        return NULL;
}

void selftest_set(struct selftest *t, const struct desired *set, uint64_t now_ms)
{
        uint64_t next;

        t->set = set;
        if (set->n == 0)
                return;
        next = now_ms + rng_jitter(t->conf.rng, pause_ms(t), 25);
        /* Never postpone the next step, or frequent sets would prevent testing. */
        if (t->step_ms == NEVER || t->step_ms > next)
                t->step_ms = next;
}

bool selftest_changed(struct selftest *t)
{
        bool changed = t->changed;

        t->changed = false;
        return changed;
}

size_t selftest_wrong(const struct selftest *t, struct selftest_wrong *v)
{
        size_t n = 0;

        for (size_t i = 0; i < SELFTEST_WRONG; i++)
                if (t->faults[i].used && t->faults[i].sure)
                        v[n++] = t->faults[i].w;
        return n;
}
