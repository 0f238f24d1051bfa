/* SPDX-License-Identifier: Apache-2.0 */
/* Implements speaker discovery from the speaker Pods; see peers.h. */
#include "speaker/layer2/control/peers.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/api/misc.h"
#include "common/base/alloc.h"
#include "common/runtime/closer.h"
#include "speaker/control/pod_proof.h"

constexpr int DEBOUNCE_MS = 20; /* Changes within this time are reported in one callback. */

struct peers {
        struct peers_conf conf;
        uv_timer_t timer;
        struct closer closer;
};

static const struct ip *address_of(const struct peers *p, const struct object *o)
{
        const struct pod *pod = pod_of(o);
        /* A Pod that is being deleted finishes shortly before its successor starts. */
        const bool is_over = pod_proof_is_finished(pod) && !pod->meta.deleting;

        if (is_over)
                return nullptr;
        for (size_t i = 0; i < pod->n_ips; i++)
                if (pod->ips[i].family == p->conf.family)
                        return &pod->ips[i];
        return nullptr;
}

struct peer_ip_list {
        const struct peers *p;
        struct ip *ips;
        size_t n, n_starting;
        int64_t now_s;
};

static int add_pod_ip(void *ctx, const struct object *o)
{
        struct peer_ip_list *l = ctx;
        const struct ip *ip = address_of(l->p, o);

        if (!ip)
                return 0;
        l->ips[l->n] = *ip;
        if (pod_proof_is_starting(pod_of(o), l->now_s)) {
                l->ips[l->n] = l->ips[l->n_starting];
                l->ips[l->n_starting++] = *ip;
        }
        l->n++;
        return 0;
}

static void on_timer(uv_timer_t *t)
{
        struct peers *p = container_of(t, struct peers, timer);
        struct peer_ip_list l = { .p = p, .now_s = time(nullptr) };

        if (p->closer.closing || !informer_is_synced(p->conf.pods->informer))
                return;
        l.ips = xcalloc(informer_count(p->conf.pods->informer) + 1, sizeof(*l.ips));
        (void)informer_each(p->conf.pods->informer, add_pod_ip, &l); /* add_pod_ip() never fails. */
        p->conf.on_peers(p->conf.ctx, l.ips, l.n, l.n_starting);
        free(l.ips);
}

static void schedule_notify(struct peers *p, uint64_t ms)
{
        if (!p->closer.closing && !uv_is_active((uv_handle_t *)&p->timer))
                (void)uv_timer_start(&p->timer, on_timer, ms, 0);
}

static void on_change(void *ctx, const struct object *old, const struct object *now)
{
        struct peers *p = ctx;
        const bool is_pod = old || now;
        const bool is_wanted = is_pod && p->conf.on_pod;

        if (is_wanted)
                p->conf.on_pod(p->conf.ctx, old, now);
        schedule_notify(p, is_pod ? DEBOUNCE_MS : 0);
}

const struct informer *peers_informer(const struct peers *p)
{
        return p->conf.pods->informer;
}

struct peers_search {
        const char *node, *name, *uid;
        size_t n;
};

static int count_on_node(void *ctx, const struct object *o)
{
        struct peers_search *s = ctx;
        bool has_name = s->name[0] == '\0' || strcmp(o->name, s->name) == 0;

        if (!has_name)
                return 0;
        if (strcmp(pod_of(o)->node, s->node) != 0)
                return 0;
        if (pod_proof_is_finished(pod_of(o)))
                return 0;
        s->uid = o->uid;
        s->n++;
        return 0;
}

const char *peers_find_uid(const struct peers *p, const char *node, const char *name)
{
        struct peers_search s = { .node = node, .name = name };

        (void)informer_each(p->conf.pods->informer, count_on_node, &s); /* count_on_node() never fails. */
        return s.n == 1 ? s.uid : nullptr;
}

void peers_close(struct peers *p, void (*closed)(void *ctx), void *ctx)
{
        if (!closer_begin(&p->closer, closed, ctx))
                return;
        closer_close_last(&p->closer, &p->timer);
}

int peers_new(struct peers **ret, const struct peers_conf *conf)
{
        struct peers *p = xcalloc(1, sizeof(*p));

        p->conf = *conf;
        (void)uv_timer_init(kube_loop(conf->pods->kube), &p->timer); /* Never fails. */
        closer_init(&p->closer, free, p);
        *ret = p;
        speaker_pods_listen(conf->pods, (struct speaker_pods_listener){ on_change, p });
        return speaker_pods_start(conf->pods);
}
