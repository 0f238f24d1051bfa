/* SPDX-License-Identifier: Apache-2.0 */
/* Carries the failover state machine's checks and ownership messages over the LAN (net/reach.h). A message on
 * the LAN is always encrypted, because any client could send one. */
#include <string.h>

#include "speaker/layer2/dataplane/internal.h"

static void on_reply(void *ctx, const uint8_t mac[static 6], uint32_t token, bool reset)
{
        struct engine *e = ctx;

        failover_on_check_reply(e->failover, mac, token, reset, uv_now(e->loop));
        engine_failover_on_input(e);
}

static void on_message(
        void *ctx, unsigned ifindex, const uint8_t mac[static 6], const uint8_t *bytes, size_t n)
{
        struct failover_route from = { .lan = ifindex };
        struct memberlist_bytes plain;
        struct engine *e = ctx;

        if (!e->membership || !engine_find_iface(e, ifindex) ||
                memberlist_unseal(membership_transport(e->membership), bytes, n, &plain) < 0)
                return;
        memcpy(from.mac, mac, 6);
        failover_on_message(e->failover, &from, plain.p, plain.n, uv_now(e->loop));
        engine_failover_on_input(e);
}

/* A check must leave room under --announce-rate for the announcements of the takeover that may follow. */
static bool allow_query(void *ctx, const struct ip *ip)
{
        struct engine *e = ctx;

        if (!announce_may_probe(e->announce, 1, false, uv_now(e->loop)))
                return false;
        announce_count_probes(e->announce, ip, 1, uv_now(e->loop));
        return true;
}

void engine_on_neighbor(void *engine, const struct ip *ip, const uint8_t mac[static 6])
{
        struct engine *e = engine;

        node_macs_on_reply(e->node_macs, ip, mac, uv_now(e->loop));
}

void engine_set_reach_wanted(struct engine *e, bool want)
{
        const struct reach_conf conf = { on_reply, on_message, e, allow_query,
                FAILOVER_WITNESS_QUERY_MS(e->conf.failover_ms), engine_on_neighbor };

        if (!want && e->reach)
                reach_close(TAKE(e->reach), closer_unref, closer_ref(&e->closer));
        if (!want || e->reach)
                return;
        e->reach = reach_new(e->loop, &conf);
}

const struct linktab_link *engine_reach_link(const struct engine *e, unsigned ifindex)
{
        const struct engine_iface *iface = e->reach ? engine_find_iface(e, ifindex) : NULL;

        return iface && iface->running ? iface->link : NULL;
}

bool engine_send_check(void *engine, const struct failover_check *c)
{
        struct engine *e = engine;
        const struct linktab_link *l = engine_reach_link(e, c->to.lan);

        if (!l)
                return false;
        switch (c->type) {
        case FAILOVER_CHECK_SYN: return reach_syn(e->reach, l, c->to.mac, &c->to.ip, c->to.port, c->token);
        case FAILOVER_CHECK_ECHO:
                return reach_echo(
                        e->reach, l, c->to.mac, c->to.ip.family == IP_NONE ? NULL : &c->to.ip, c->token);
        case FAILOVER_CHECK_RESOLVE: return reach_resolve(e->reach, l, &c->to.ip, c->token);
        case FAILOVER_CHECK_WITNESSES: return reach_witnesses(e->reach, l, c->token);
        }
        return false;
}

bool engine_is_gateway(void *engine, size_t vip, const uint8_t mac[static 6])
{
        struct engine *e = engine;
        const struct ip *ip = &e->desired->vips[vip].ip;
        const struct linktab_link *l = engine_reach_link(e, engine_primary_ifindex(e, ip));

        return l && reach_is_gateway(e->reach, l, mac, ip);
}

void engine_send_message(void *engine, const struct failover_route *to, const uint8_t *bytes, size_t n)
{
        CLEANUP(buf_fini) struct buf sealed = BUF_INIT;
        struct engine *e = engine;
        const struct linktab_link *l = engine_reach_link(e, to->lan);
        struct memberlist *ml = e->membership ? membership_transport(e->membership) : NULL;

        if (ml && to->ip.family != IP_NONE)
                memberlist_send_user(ml, &(struct swim_addr){ to->ip, to->port }, bytes, n);
        else if (ml && l && memberlist_seal(ml, bytes, n, &sealed) == 0)
                /* A lost message is repeated. */
                (void)reach_send_message(e->reach, l, to->mac, (const uint8_t *)sealed.p, sealed.len);
}
