/* SPDX-License-Identifier: Apache-2.0 */
/* Runs the lookups of net/node_macs.h on this node's interfaces. */
#include "speaker/layer2/dataplane/internal.h"
#include "speaker/layer2/net/neigh.h"

#define SEND_INTERVAL_MS 10
#define NEIGH_MS         1000 /* Shortest interval between reads of the kernel's neighbor table. */

static const struct linktab_link *get_link(void *ctx, unsigned ifindex)
{
        return engine_reach_link(ctx, ifindex);
}

static bool ask(void *ctx, const struct linktab_link *l, const struct ip *ip)
{
        struct engine *e = ctx;

        return reach_ask_all(e->reach, l, ip);
}

/* A sweep is slow in a large cluster and under --announce-rate, but the kernel may already know the Node. */
static void read_neighbor_table(struct engine *e)
{
        if (uv_now(e->loop) < e->next_neigh_ms)
                return;
        e->next_neigh_ms = uv_now(e->loop) + NEIGH_MS;
        if (neigh_read(engine_on_neighbor, e) < 0)
                engine_warn(e, "cannot read the kernel's neighbor table");
}

static void on_timer(uv_timer_t *t)
{
        struct engine *e = container_of(t, struct engine, node_macs_timer);

        read_neighbor_table(e);
        node_macs_send(e->node_macs, &(struct node_macs_io){ get_link, ask, e }, uv_now(e->loop));
        if (!node_macs_is_sweeping(e->node_macs))
                (void)uv_timer_stop(t);
}

/* The first requests go out at once. The neighbor table is read later, when a proxy has had time to reply. */
static void start_sending(struct engine *e)
{
        if (!node_macs_is_sweeping(e->node_macs))
                return;
        if (uv_is_active((uv_handle_t *)&e->node_macs_timer))
                return;
        node_macs_send(e->node_macs, &(struct node_macs_io){ get_link, ask, e }, uv_now(e->loop));
        (void)uv_timer_start(&e->node_macs_timer, on_timer, SEND_INTERVAL_MS, SEND_INTERVAL_MS);
}

static struct node_macs_result look_up(struct engine *e, size_t vip, const uint8_t mac[static 6])
{
        const struct node_macs_result none = { .address = NULL };
        const struct linktab_link *l = engine_reach_link(e, e->vips[vip].claim_ifindex);
        struct node_macs_result r;

        if (!l)
                return none;
        r = node_macs_find(e->node_macs, mac, l->index, uv_now(e->loop));
        start_sending(e);
        if (!r.address)
                return r;
        /* If the VIP is the Node's own address, the conflict is real. */
        if (node_macs_has_address(e->node_macs, r.address->node, &e->desired->vips[vip].ip))
                return none;
        /* A gateway answers for Nodes behind it. It is that Node only if it has the Node's address as a gateway. */
        return reach_is_gateway(e->reach, l, mac, &r.address->ip) ? none : r;
}

const char *engine_find_node(void *engine, size_t vip, const uint8_t mac[static 6])
{
        const struct node_macs_result r = look_up(engine, vip, mac);

        return r.address ? r.address->node : NULL;
}

bool engine_may_be_node(struct engine *e, size_t vip, const uint8_t mac[static 6])
{
        const struct node_macs_result r = look_up(e, vip, mac);

        return r.address || r.pending;
}

void engine_set_nodes(struct engine *e, struct node_macs_table *table)
{
        assert(engine_on_own_thread(e));
        node_macs_set_table(e->node_macs, table);
}
