/* SPDX-License-Identifier: Apache-2.0 */
/* Runs the lookups of net/node_macs.h on this node's interfaces. */
#include "speaker/layer2/dataplane/checks.h"
#include "speaker/layer2/net/neigh.h"

constexpr int SEND_INTERVAL_MS = 10;
constexpr int NEIGH_MS = 1000; /* Shortest interval between reads of the kernel's neighbor table. */

static const struct linktab_link *get_link(void *ctx, unsigned ifindex)
{
        return checks_get_link(ctx, ifindex);
}

static bool ask(void *ctx, const struct linktab_link *l, const struct ip *ip)
{
        struct dataplane_checks *c = ctx;

        return reach_ask_all(c->reach, l, ip);
}

/* A sweep is slow in a large cluster and under --announce-rate, but the kernel may already know the Node. */
static void read_neighbor_table(struct dataplane_checks *c)
{
        if (uv_now(c->loop) < c->next_neigh_ms)
                return;
        c->next_neigh_ms = uv_now(c->loop) + NEIGH_MS;
        if (neigh_read(checks_on_neighbor, c) < 0)
                events_warn(c->events, "cannot read the kernel's neighbor table");
}

static void on_timer(uv_timer_t *t)
{
        struct dataplane_checks *c = container_of(t, struct dataplane_checks, sweep_timer);

        read_neighbor_table(c);
        node_macs_send(c->node_macs, &(struct node_macs_io){ get_link, ask, c }, uv_now(c->loop));
        if (!node_macs_is_sweeping(c->node_macs))
                (void)uv_timer_stop(t);
}

/* The first requests go out at once. The neighbor table is read later, when a proxy has had time to reply. */
static void start_sending(struct dataplane_checks *c)
{
        if (!node_macs_is_sweeping(c->node_macs))
                return;
        if (uv_is_active((uv_handle_t *)&c->sweep_timer))
                return;
        node_macs_send(c->node_macs, &(struct node_macs_io){ get_link, ask, c }, uv_now(c->loop));
        (void)uv_timer_start(&c->sweep_timer, on_timer, SEND_INTERVAL_MS, SEND_INTERVAL_MS);
}

static struct node_macs_result look_up(struct dataplane_checks *c, size_t vip, const uint8_t mac[static 6])
{
        const struct node_macs_result none = {};
        const struct linktab_link *l = checks_get_link(c, c->vips->v[vip].claim_ifindex);
        struct node_macs_result r;

        if (!l)
                return none;
        r = node_macs_find(c->node_macs, mac, l->index, uv_now(c->loop));
        start_sending(c);
        if (!r.address)
                return r;
        /* If the VIP is the Node's own address, the conflict is real. */
        if (node_macs_has_address(c->node_macs, r.address->node, &c->vips->desired->vips[vip].ip))
                return none;
        /* A gateway answers for Nodes behind it. It is that Node only if it has the Node's address as a gateway. */
        return reach_is_gateway(c->reach, l, mac, &r.address->ip) ? none : r;
}

const char *checks_find_node(struct dataplane_checks *c, size_t vip, const uint8_t mac[static 6])
{
        const struct node_macs_result r = look_up(c, vip, mac);

        return r.address ? r.address->node : nullptr;
}

bool checks_may_be_node(struct dataplane_checks *c, size_t vip, const uint8_t mac[static 6])
{
        const struct node_macs_result r = look_up(c, vip, mac);

        return r.address || r.pending;
}

void checks_set_nodes(struct dataplane_checks *c, struct node_macs_table *table)
{
        node_macs_set_table(c->node_macs, table);
}
