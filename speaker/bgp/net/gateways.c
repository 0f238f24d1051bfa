/* SPDX-License-Identifier: Apache-2.0 */
/* Implements gateways.h. */
#include "speaker/bgp/net/gateways.h"

#include <string.h>
#include <uv.h>

#include "common/runtime/log.h"

/* The pause after a read is at least this many times as long as the read, so that a node with a full BGP table spends
 * little time on it. */
constexpr int PAUSE_FACTOR = 50;
constexpr int REPLACE_INTERVAL_MS = 250; /* Between the reads that confirm a new gateway. */

static bool has_hop(const struct default_route *route, const struct bgpconf_gateway *gateway)
{
        for (size_t i = 0; i < route->n; i++) {
                const bool is_same = ip_equal(&route->hops[i].ip, &gateway->ip) &&
                        strcmp(route->hops[i].interface, gateway->interface) == 0;

                if (is_same)
                        return true;
        }
        return false;
}

static bool has_same_hops(const struct default_route *a, const struct default_route *b)
{
        for (size_t i = 0; i < a->n; i++)
                if (!has_hop(b, &a->hops[i]))
                        return false;
        return a->n == b->n;
}

/* Returns true if @route takes effect and differs from the last one that did. */
static bool follow(struct gateways_family *f, struct bgpconf_gateway *chosen,
        const struct default_route *route, uint64_t now_ms)
{
        const bool is_replaced = route->n > 0 && !has_hop(route, chosen);
        const uint64_t replace_ms = f->replace_ms != 0 ? f->replace_ms : now_ms + GATEWAYS_REPLACE_MS;
        const bool must_wait = is_replaced && chosen->ip.family != IP_NONE && now_ms < replace_ms;
        const bool takes_effect = route->n > 0 && !must_wait && !has_same_hops(route, &f->route);

        f->replace_ms = must_wait ? replace_ms : 0;
        if (!takes_effect)
                return false;
        if (is_replaced)
                *chosen = route->hops[0];
        f->route = *route;
        return true;
}

static bool is_used(const struct bgpconf *conf, enum ip_family family)
{
        const struct bgpconf_entries *peers = &conf->lists[BGPCONF_PEERS];

        for (size_t i = 0; i < peers->n; i++) {
                const struct bgppeer *peer = bgppeer_of(peers->v[i].active);
                const bool uses_it = peer && bgppeer_gateway_family(peer) == family;

                if (uses_it)
                        return true;
        }
        return false;
}

static bool poll_family(struct gateways_family *f, struct bgpconf_gateway *chosen, enum ip_family family,
        const struct bgpconf *conf, uint64_t now_ms)
{
        const uint64_t start_ns = uv_hrtime();
        struct default_route route;
        uint64_t took_ms, interval_ms;
        bool has_changed, is_new_failure;
        int r;

        if (!is_used(conf, family)) {
                *f = (struct gateways_family){};
                *chosen = (struct bgpconf_gateway){ .ip.family = IP_NONE };
                return false;
        }
        f->is_used = true;
        if (now_ms < f->due_ms)
                return false;
        r = default_route_read(&route, family);
        took_ms = (uv_hrtime() - start_ns) / 1000000;
        has_changed = r == 0 && follow(f, chosen, &route, now_ms);
        interval_ms = f->replace_ms != 0 ? REPLACE_INTERVAL_MS : GATEWAYS_INTERVAL_MS;
        f->due_ms = now_ms + MAX(interval_ms, PAUSE_FACTOR * took_ms);
        is_new_failure = r < 0 && !f->has_failed;
        f->has_failed = r < 0;
        if (is_new_failure)
                log_warn("cannot read the routing table; keeping the last default gateway and retrying",
                        F_UINT("family", family), F_ERR(r));
        return has_changed;
}

bool gateways_poll(struct gateways *g, const struct bgpconf *conf, uint64_t now_ms)
{
        const bool v4_has_changed = poll_family(&g->v4, &g->chosen.v4, IP_V4, conf, now_ms);

        return poll_family(&g->v6, &g->chosen.v6, IP_V6, conf, now_ms) || v4_has_changed;
}

uint64_t gateways_deadline(const struct gateways *g)
{
        const uint64_t v4_ms = g->v4.is_used ? g->v4.due_ms : UINT64_MAX;

        return g->v6.is_used ? MIN(v4_ms, g->v6.due_ms) : v4_ms;
}

/* An unnumbered peer has no address, and is for whichever router it finds on its link. */
static bool has_peer(const struct bgpconf_gateway *hop, const struct bgpconf_entry *const *peers, size_t n)
{
        for (size_t i = 0; i < n; i++) {
                const struct bgppeer *p = bgppeer_of(peers[i]->active);
                const bool has_address = p->address.family == IP_NONE || ip_equal(&p->address, &hop->ip);
                const bool is_for_hop = has_address && strcmp(p->interface, hop->interface) == 0;

                if (is_for_hop)
                        return true;
        }
        return false;
}

void gateways_check_hops(const struct gateways *g, const struct bgppeer *peer,
        const struct bgpconf_entry *const *peers, size_t n_peers, struct err *warning)
{
        const enum ip_family family = bgppeer_gateway_family(peer);
        const struct default_route *route = family == IP_V4 ? &g->v4.route : &g->v6.route;
        char text[IP_TEXT_MAX];

        warning->text[0] = '\0';
        if (family == IP_NONE)
                return;
        for (const struct bgpconf_gateway *hop = route->hops; hop < route->hops + route->n; hop++) {
                if (has_peer(hop, peers, n_peers))
                        continue;
                (void)err_set(warning, ERR_MISSING,
                        "the default route also has the next hop %s, which gets no session; add a BGPPeer with %s%s",
                        ip_format(&hop->ip, text),
                        hop->interface[0] != '\0' ? "the interface " : "that peerAddress", hop->interface);
                return;
        }
}
