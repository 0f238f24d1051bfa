/* SPDX-License-Identifier: Apache-2.0 */
/* The clients of a VIP. They follow the last reply or announcement that they received. The speakers and the model of
 * MetalLB each have their own clients, which share this code. */
#include "test/sim/failover.h"

struct replies {
        unsigned last; /* SIM_NOBODY if there is no reply. */
        bool confirm; /* One names the node that the client has cached. */
        bool mislead; /* One names a node that does not serve. */
};

void sim_client_follow(struct sim_client *c, unsigned k)
{
        c->moves += c->at != SIM_NOBODY && c->at != k;
        c->at = k;
        c->stale_ms = 0;
}

static struct replies ask(const struct sim_client *c, const struct sim_failover *cluster, unsigned vip,
        sim_reply_fn reply, const void *ctx)
{
        struct replies r = { .last = SIM_NOBODY };

        for (unsigned k = 0; k < cluster->n; k++) {
                const unsigned named = reply(ctx, k, vip);
                const bool arrives = named != SIM_NOBODY && sim_lan_connects(cluster, k, cluster->n);

                if (!arrives)
                        continue;
                r.last = named;
                r.confirm |= named == c->at;
                r.mislead |= !sim_serves(cluster, named, vip % SIM_FAILOVER_VIPS);
        }
        return r;
}

static void refresh_cache(struct sim_client *c, const struct replies *r, uint64_t now_ms)
{
        const bool stale = r->last != SIM_NOBODY && !r->confirm;
        bool expired;

        if (!stale) {
                c->stale_ms = 0;
                return;
        }
        if (c->stale_ms == 0)
                c->stale_ms = now_ms;
        expired = c->at == SIM_NOBODY || now_ms - c->stale_ms >= SIM_CLIENT_CACHE_MS;
        if (expired)
                sim_client_follow(c, r->last);
}

void sim_client_update(struct sim_client *c, const struct sim_failover *cluster, unsigned vip,
        sim_reply_fn reply, const void *ctx)
{
        const struct replies r = ask(c, cluster, vip, reply, ctx);

        refresh_cache(c, &r, cluster->s->now_ms);
        c->served = sim_serves(cluster, c->at, vip % SIM_FAILOVER_VIPS);
        c->answered = r.last != SIM_NOBODY;
        /* A LAN with a proxy repeats the last announcement. */
        c->new_served = c->answered ? !r.mislead : cluster->proxy && c->served;
}
