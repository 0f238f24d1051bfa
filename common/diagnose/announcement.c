/* SPDX-License-Identifier: Apache-2.0 */
/* Implements announcement.h with one table row per protocol. */
#include "common/diagnose/announcement.h"

#include <string.h>

#include "common/api/bgpstatus.h"
#include "common/api/misc.h"

static struct announcement_status read_l2status(const struct object *o)
{
        const struct l2status *s = l2status_of(o);

        return (struct announcement_status){ s->node, s->service_ns, s->service_name, s->service_uid_hash };
}

static struct announcement_status read_bgpstatus(const struct object *o)
{
        const struct bgpstatus *s = bgpstatus_of(o);

        return (struct announcement_status){ s->node, s->service_ns, s->service_name, s->service_uid_hash };
}

static const struct {
        enum snapshot_kind status_kind;
        struct announcement_status (*read)(const struct object *status);
        size_t nodes_max; /* Further nodes of one Service are ignored. */
} protocols[ANNOUNCEMENT_N_PROTOCOLS] = {
        /* One node announces an IP. The others are those of a handover, a split brain or a stale status. */
        [ANNOUNCEMENT_LAYER2] = { SNAP_L2STATUS, read_l2status, 4 },
        [ANNOUNCEMENT_BGP] = { SNAP_BGPSTATUS, read_bgpstatus, SIZE_MAX },
};

enum snapshot_kind announcement_status_kind(enum announcement_protocol protocol)
{
        return protocols[protocol].status_kind;
}

struct announcement_status announcement_read(enum announcement_protocol protocol, const struct object *status)
{
        return protocols[protocol].read(status);
}

static bool names_node_for(struct announcement_status status, const struct object *service)
{
        return status.node[0] != '\0' && strcmp(status.service_name, service->name) == 0 &&
                strcmp(status.service_ns, service->ns) == 0 &&
                status_is_for(status.service_uid_hash, service);
}

bool announcement_is_reported(const struct snapshot *s, const struct object *service)
{
        ANNOUNCEMENT_FOREACH_PROTOCOL (p) {
                const struct snapshot_list *l = &s->lists[protocols[p].status_kind];

                for (size_t i = 0; i < l->n; i++)
                        if (names_node_for(announcement_read(p, l->v[i]), service))
                                return true;
        }
        return false;
}

bool announcement_add_node(struct announcement_nodes *nodes, struct arena *a,
        enum announcement_protocol protocol, const char *node)
{
        struct str_list *l = &nodes->by[protocol];
        bool must_grow = (l->n & (l->n - 1)) == 0; /* The capacity is 0 or a power of two. */

        if (l->n == protocols[protocol].nodes_max)
                return false;
        if (must_grow) {
                const char **v = arena_calloc(a, MAX(2 * l->n, (size_t)1), sizeof(*v));

                for (size_t i = 0; i < l->n; i++)
                        v[i] = l->v[i];
                l->v = v;
        }
        l->v[l->n++] = node;
        return true;
}

const char *announcement_first_node(const struct announcement_nodes *nodes)
{
        ANNOUNCEMENT_FOREACH_PROTOCOL (p) {
                if (nodes->by[p].n > 0)
                        return nodes->by[p].v[0];
        }
        return nullptr;
}
