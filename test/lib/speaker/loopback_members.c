/* SPDX-License-Identifier: Apache-2.0 */
/* Runs memberlist members over loopback for tests; see loopback_members.h. */
#include "test/lib/speaker/loopback_members.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "test/lib/kube/fake_http.h"

void loopback_members_init(struct loopback_members *r)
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

struct swim_addr loopback_members_addr(unsigned i)
{
        unsigned pid = (unsigned)getpid();

        return (struct swim_addr){
                { IP_V4, { 127, (uint8_t)(64 + (pid >> 8) % 128), (uint8_t)pid, (uint8_t)(1 + i) } },
                LOOPBACK_MEMBERS_PORT
        };
}

static void on_event(void *ctx, const struct swim_event *ev)
{
        struct loopback_members_node *m = ctx;
        unsigned n = 0;

        m->n_events[ev->type]++;
        m->n_resyncs += ev->member == nullptr;
        for (size_t i = 0; i < ARRAY_LEN(m->n_events); i++)
                n += m->n_events[i];
        if (ev->member)
                ck_assert_uint_gt(strlen(ev->member->name), 0);
        if (n == m->close_at_event)
                loopback_members_close(m->cluster, (unsigned)(m - m->cluster->m));
}

static void on_warning(void *ctx, const char *message)
{
        struct loopback_members_node *m = ctx;

        m->n_warnings++;
        (void)snprintf(m->last_warning, sizeof(m->last_warning), "%s", message);
}

int loopback_members_try_open(struct loopback_members *r, unsigned i)
{
        struct loopback_members_node *m = &r->m[i];
        struct memberlist_conf c = { .name = m->name,
                .bind = loopback_members_addr(i).ip,
                .port = LOOPBACK_MEMBERS_PORT,
                .label = r->label,
                .paused = r->quiet,
                .tuning = r->tuning,
                .keys = r->keys,
                .event = on_event,
                .warning = on_warning,
                .ctx = m };

        m->cluster = r;
        m->at = loopback_members_addr(i);
        (void)snprintf(m->name, sizeof(m->name), "m%u", i);
        if (!m->reg)
                m->reg = metrics_new();
        c.reg = m->reg;
        return memberlist_new(&m->g, &r->loop, &c, nullptr);
}

void loopback_members_open(struct loopback_members *r, unsigned i)
{
        ck_assert_int_eq(loopback_members_try_open(r, i), 0);
}

static void on_closed(void *ctx)
{
        ((struct loopback_members_node *)ctx)->n_closed++;
}

void loopback_members_close(struct loopback_members *r, unsigned i)
{
        if (r->m[i].g)
                memberlist_close(r->m[i].g, on_closed, &r->m[i]);
        r->m[i].g = nullptr;
}

void loopback_members_peers(struct loopback_members *r, unsigned i, unsigned first, unsigned n)
{
        struct swim_addr list[LOOPBACK_MEMBERS_MAX];

        for (unsigned k = 0; k < n; k++)
                list[k] = loopback_members_addr(first + k);
        ck_assert_int_eq(memberlist_set_peers(r->m[i].g, list, n), 0);
}

struct wait_condition {
        struct loopback_members *r;
        bool (*done)(struct loopback_members *r, const void *arg);
        const void *arg;
};

static bool is_done(void *ctx)
{
        const struct wait_condition *w = ctx;

        return w->done(w->r, w->arg);
}

void loopback_members_until(struct loopback_members *r,
        bool (*done)(struct loopback_members *r, const void *arg), const void *arg, const char *what)
{
        struct wait_condition w = { .r = r, .done = done, .arg = arg };

        ck_assert_msg(fake_run_until(&r->loop, is_done, &w), "waited too long for: %s", what);
}

void loopback_members_run(struct loopback_members *r, unsigned ms)
{
        fake_run_for(&r->loop, ms);
}

static bool run_once(struct loopback_members *r, const void *)
{
        (void)uv_run(&r->loop, UV_RUN_NOWAIT);
        return true;
}

void loopback_members_fini(struct loopback_members *r)
{
        for (unsigned i = 0; i < LOOPBACK_MEMBERS_MAX; i++)
                loopback_members_close(r, i);
        loopback_members_until(r, run_once, nullptr, "the end");
        while (uv_run(&r->loop, UV_RUN_ONCE))
                ;
        ck_assert_int_eq(uv_loop_close(&r->loop), 0);
        for (unsigned i = 0; i < LOOPBACK_MEMBERS_MAX; i++)
                r->m[i].reg = metrics_free(r->m[i].reg);
}

int loopback_members_status(struct loopback_members *r, unsigned i, unsigned peer)
{
        struct swim_member m;
        char name[16];

        (void)snprintf(name, sizeof(name), "m%u", peer);
        return swim_find_member(memberlist_swim(r->m[i].g), name, &m) ? (int)m.status : -1;
}

struct status_arg {
        unsigned i, peer;
        int status;
};

static bool has_status(struct loopback_members *r, const void *arg)
{
        const struct status_arg *a = arg;

        return loopback_members_status(r, a->i, a->peer) == a->status;
}

void loopback_members_until_status(struct loopback_members *r, unsigned i, unsigned peer, int status)
{
        char what[64];

        (void)snprintf(what, sizeof(what), "m%u sees m%u in state %d", i, peer, status);
        loopback_members_until(r, has_status, &(struct status_arg){ i, peer, status }, what);
}

double loopback_members_metric(struct loopback_members *r, unsigned i, const char *series)
{
        CLEANUP(buf_fini) struct buf page = {};
        size_t n = strlen(series);

        metrics_print(r->m[i].reg, &page);
        for (const char *p = buf_str(&page); p; p = strchr(p, '\n')) {
                p += *p == '\n';
                if (strncmp(p, series, n) == 0 && p[n] == ' ')
                        return strtod(p + n, nullptr);
        }
        return -1;
}
