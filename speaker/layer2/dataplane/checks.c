/* SPDX-License-Identifier: Apache-2.0 */
/* Owns the sockets of checks.h, and sends checks and messages on them. */
#include "speaker/layer2/dataplane/checks.h"

#include <string.h>

/* ---- receiving ---- */

static void on_reply(void *ctx, const uint8_t mac[static 6], uint32_t token, bool reset)
{
        const struct dataplane_checks *c = ctx;

        c->on_reply(c->ctx, mac, token, reset);
}

static void on_message(
        void *ctx, unsigned ifindex, const uint8_t mac[static 6], const uint8_t *bytes, size_t n)
{
        const struct dataplane_checks *c = ctx;
        struct failover_route from = { .lan = ifindex };

        if (!ifaces_find(c->ifaces, ifindex))
                return;
        memcpy(from.mac, mac, 6);
        c->on_message(c->ctx, &from, bytes, n);
}

void checks_on_neighbor(void *checks, const struct ip *ip, const uint8_t mac[static 6])
{
        struct dataplane_checks *c = checks;

        node_macs_on_reply(c->node_macs, ip, mac, uv_now(c->loop));
}

/* ---- sending ---- */

static bool allow_query(void *ctx, const struct ip *ip)
{
        struct dataplane_checks *c = ctx;

        return announcer_reserve_query(c->announcer, ip);
}

const struct linktab_link *checks_get_link(const struct dataplane_checks *c, unsigned ifindex)
{
        const struct dataplane_iface *iface = c->reach ? ifaces_find(c->ifaces, ifindex) : nullptr;

        return iface && iface->running ? iface->link : nullptr;
}

bool checks_send(struct dataplane_checks *c, const struct failover_check *check)
{
        const struct failover_route *to = &check->to;
        const struct linktab_link *l = checks_get_link(c, to->lan);

        if (!l)
                return false;
        switch (check->type) {
        case FAILOVER_CHECK_SYN: return reach_syn(c->reach, l, to->mac, &to->ip, to->port, check->token);
        case FAILOVER_CHECK_ECHO:
                return reach_echo(
                        c->reach, l, to->mac, to->ip.family == IP_NONE ? nullptr : &to->ip, check->token);
        case FAILOVER_CHECK_RESOLVE: return reach_resolve(c->reach, l, &to->ip, check->token);
        case FAILOVER_CHECK_WITNESSES: return reach_witnesses(c->reach, l, check->token);
        }
        return false;
}

bool checks_is_gateway(struct dataplane_checks *c, size_t vip, const uint8_t mac[static 6])
{
        const struct desired_vip *v = &c->vips->desired->vips[vip];
        const struct linktab_link *l = checks_get_link(c, ifaces_primary_index(c->ifaces, v));

        return l && reach_is_gateway(c->reach, l, mac, &v->ip);
}

bool checks_lacks_default_route(struct dataplane_checks *c, unsigned ifindex)
{
        const struct linktab_link *l = checks_get_link(c, ifindex);

        return l && reach_lacks_gateway(c->reach, l);
}

void checks_send_message(
        struct dataplane_checks *c, const struct failover_route *to, const uint8_t *bytes, size_t n)
{
        const struct linktab_link *l = checks_get_link(c, to->lan);

        if (l)
                (void)reach_send_message(c->reach, l, to->mac, bytes, n); /* A lost message is repeated. */
}

/* ---- lifecycle ---- */

static void close_sockets(struct dataplane_checks *c, struct closer *closer)
{
        if (c->reach)
                reach_close(TAKE(c->reach), closer_unref, closer_ref(closer));
}

void checks_sync_sockets(struct dataplane_checks *c, struct closer *closer)
{
        const struct reach_conf conf = {
                .on_reply = on_reply,
                .on_message = on_message,
                .on_neighbor = checks_on_neighbor,
                .allow_query = allow_query,
                .witness_query_ms = c->witness_query_ms,
                .ctx = c,
        };

        if (c->vips->desired->n == 0)
                close_sockets(c, closer);
        else if (!c->reach)
                c->reach = reach_new(c->loop, &conf);
}

void checks_init(struct dataplane_checks *c)
{
        c->node_macs = node_macs_new();
        (void)uv_timer_init(c->loop, &c->sweep_timer); /* Never fails. */
}

void checks_close(struct dataplane_checks *c, struct closer *closer)
{
        close_sockets(c, closer);
        closer_close_handle(closer, &c->sweep_timer);
}

void checks_fini(struct dataplane_checks *c)
{
        c->node_macs = node_macs_free(c->node_macs);
}
