/* SPDX-License-Identifier: Apache-2.0 */
/* Implements neigh.h. */
#include "speaker/layer2/net/neigh.h"

#include <linux/neighbour.h>

#include "speaker/net/rtnl_dump.h"

constexpr int USABLE_STATES = NUD_REACHABLE | NUD_STALE | NUD_DELAY | NUD_PROBE | NUD_PERMANENT;

struct neigh_reader {
        neigh_cb on_entry;
        void *ctx;
};

bool neigh_parse_entry(struct neigh_entry *ret, const struct rtnl_message *m)
{
        struct rtnl_span s = m->body, mac, times;
        struct nda_cacheinfo ages;
        struct ndmsg head;

        if (m->header.nlmsg_type != RTM_NEWNEIGH)
                return false;
        if (!rtnl_take(&head, sizeof(head), &s))
                return false;
        mac = rtnl_find(s, NDA_LLADDR);
        times = rtnl_find(s, NDA_CACHEINFO);
        *ret = (struct neigh_entry){ .ip = rtnl_ip(rtnl_find(s, NDA_DST)),
                .mac = mac.p,
                .ifindex = (unsigned)head.ndm_ifindex,
                .age = rtnl_take(&ages, sizeof(ages), &times) ? ages.ndm_confirmed : UINT32_MAX };
        return head.ndm_state & USABLE_STATES && mac.len == 6 && ret->ip.family != IP_NONE;
}

static void on_message(void *ctx, const struct rtnl_message *m)
{
        const struct neigh_reader *r = ctx;
        struct neigh_entry entry;

        if (neigh_parse_entry(&entry, m))
                r->on_entry(r->ctx, &entry.ip, entry.mac);
}

int neigh_parse(const void *bytes, size_t len, neigh_cb on_entry, void *ctx)
{
        struct neigh_reader reader = { on_entry, ctx };

        return rtnl_dump_apply(&(struct rtnl_dump){ .on_message = on_message, .ctx = &reader }, bytes, len);
}

int neigh_read(neigh_cb on_entry, void *ctx)
{
        struct neigh_reader reader = { on_entry, ctx };

        return rtnl_dump(
                &(struct rtnl_dump){ .type = RTM_GETNEIGH, .on_message = on_message, .ctx = &reader });
}
