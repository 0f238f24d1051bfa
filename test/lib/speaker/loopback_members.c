/* SPDX-License-Identifier: Apache-2.0 */
/* Runs memberlist members over loopback for tests; see loopback_members.h. */
#include "test/lib/speaker/loopback_members.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "test/lib/alloc_fault.h"
#include "test/lib/kube/fake_http.h"

void loopring_init(struct loopring *r)
{
        memset(r, 0, sizeof(*r));
        ck_assert_int_eq(uv_loop_init(&r->loop), 0);
        r->tuning = tuning_lan;
        r->tuning.probe_interval = 100;
        r->tuning.probe_timeout = 50;
        r->tuning.gossip_interval = 20;
        r->tuning.push_pull_interval = 1000;
        r->tuning.tcp_timeout = 5000;
        r->tuning.gossip_to_dead = 3000;
}

struct swim_addr loopring_addr(unsigned i)
{
        unsigned pid = (unsigned)getpid();

        return (struct swim_addr){
                { IP_V4, { 127, (uint8_t)(64 + (pid >> 8) % 128), (uint8_t)pid, (uint8_t)(1 + i) } },
                LOOPRING_PORT
        };
}

static void on_event(void *ctx, const struct swim_event *ev)
{
        struct loopring_member *m = ctx;
        bool paused = alloc_fault_pause();
        unsigned n = 0;

        m->n_events[ev->type]++;
        m->n_lost += ev->member == NULL;
        for (size_t i = 0; i < ARRAY_LEN(m->n_events); i++)
                n += m->n_events[i];
        if (ev->member)
                ck_assert_uint_gt(strlen(ev->member->name), 0);
        if (n == m->close_at_event)
                loopring_close(m->ring, (unsigned)(m - m->ring->m));
        alloc_fault_resume(paused);
}

static void on_warning(void *ctx, const char *words)
{
        struct loopring_member *m = ctx;

        m->n_warnings++;
        (void)snprintf(m->last_warning, sizeof(m->last_warning), "%s", words);
}

int loopring_try_open(struct loopring *r, unsigned i)
{
        struct loopring_member *m = &r->m[i];
        struct memberlist_conf c = { .name = m->name,
                .bind = loopring_addr(i).ip,
                .port = LOOPRING_PORT,
                .label = r->label,
                .paused = r->quiet,
                .tuning = r->tuning,
                .keys = r->keys,
                .event = on_event,
                .warning = on_warning,
                .ctx = m };

        m->ring = r;
        m->at = loopring_addr(i);
        (void)snprintf(m->name, sizeof(m->name), "m%u", i);
        if (!m->reg)
                ck_assert_int_eq(metrics_new(&m->reg), 0);
        c.reg = m->reg;
        return memberlist_new(&m->g, &r->loop, &c, NULL);
}

void loopring_open(struct loopring *r, unsigned i)
{
        ck_assert_int_eq(loopring_try_open(r, i), 0);
}

static void on_closed(void *ctx)
{
        ((struct loopring_member *)ctx)->n_closed++;
}

void loopring_close(struct loopring *r, unsigned i)
{
        if (r->m[i].g)
                memberlist_close(r->m[i].g, on_closed, &r->m[i]);
        r->m[i].g = NULL;
}

void loopring_peers(struct loopring *r, unsigned i, unsigned first, unsigned n)
{
        struct swim_addr list[LOOPRING_MAX];

        for (unsigned k = 0; k < n; k++)
                list[k] = loopring_addr(first + k);
        ck_assert_int_eq(memberlist_set_peers(r->m[i].g, list, n), 0);
}

struct wanted {
        struct loopring *r;
        bool (*done)(struct loopring *r, const void *arg);
        const void *arg;
};

static bool is_done(void *ctx)
{
        const struct wanted *w = ctx;

        return w->done(w->r, w->arg);
}

void loopring_until(struct loopring *r, bool (*done)(struct loopring *r, const void *arg), const void *arg,
        const char *what)
{
        struct wanted w = { .r = r, .done = done, .arg = arg };

        ck_assert_msg(fake_run_until(&r->loop, is_done, &w), "waited too long for: %s", what);
}

void loopring_run(struct loopring *r, unsigned ms)
{
        fake_run_for(&r->loop, ms);
}

static bool all_gone(struct loopring *r, const void *arg)
{
        (void)arg;
        (void)uv_run(&r->loop, UV_RUN_NOWAIT);
        return true;
}

void loopring_fini(struct loopring *r)
{
        for (unsigned i = 0; i < LOOPRING_MAX; i++)
                loopring_close(r, i);
        loopring_until(r, all_gone, NULL, "the end");
        while (uv_run(&r->loop, UV_RUN_ONCE))
                ;
        ck_assert_int_eq(uv_loop_close(&r->loop), 0);
        for (unsigned i = 0; i < LOOPRING_MAX; i++)
                r->m[i].reg = metrics_free(r->m[i].reg);
}

int loopring_status(struct loopring *r, unsigned i, unsigned who)
{
        struct swim_member m;
        char name[16];

        (void)snprintf(name, sizeof(name), "m%u", who);
        return swim_find_member(memberlist_swim(r->m[i].g), name, &m) ? (int)m.status : -1;
}

struct status_arg {
        unsigned i, who;
        int status;
};

static bool has_status(struct loopring *r, const void *arg)
{
        const struct status_arg *a = arg;

        return loopring_status(r, a->i, a->who) == a->status;
}

void loopring_until_status(struct loopring *r, unsigned i, unsigned who, int status)
{
        char what[64];

        (void)snprintf(what, sizeof(what), "m%u sees m%u in state %d", i, who, status);
        loopring_until(r, has_status, &(struct status_arg){ i, who, status }, what);
}

double loopring_metric(struct loopring *r, unsigned i, const char *series)
{
        CLEANUP(buf_fini) struct buf page = BUF_INIT;
        size_t n = strlen(series);

        metrics_print(r->m[i].reg, &page);
        for (const char *p = buf_str(&page); p; p = strchr(p, '\n')) {
                p += *p == '\n';
                if (strncmp(p, series, n) == 0 && p[n] == ' ')
                        return strtod(p + n, NULL);
        }
        return -1;
}
