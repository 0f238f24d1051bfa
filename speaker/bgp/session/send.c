/* SPDX-License-Identifier: Apache-2.0 */
/* Produces a session's messages at the moment when the connection can take them. Pure: no I/O, clock or logging. */
#include "speaker/bgp/session/internal.h"

/* Limits the work of one call, and what a KEEPALIVE or a Cease has to wait for. */
constexpr int OUTPUT_BATCH = 32768;

void bgp_message_counts_add(struct bgp_message_counts *counts, enum bgp_message_type type)
{
        counts->total++;
        switch (type) {
        case BGP_OPEN: counts->opens++; break;
        case BGP_UPDATE: counts->updates++; break;
        case BGP_NOTIFICATION: counts->notifications++; break;
        case BGP_KEEPALIVE: counts->keepalives++; break;
        case BGP_ROUTE_REFRESH: counts->route_refreshes++; break;
        }
}

void bgp_session_send_keepalive(struct bgp_session *s, uint64_t now)
{
        uint64_t interval = bgp_policy_keepalive_ms(&s->settings, &s->conn.negotiated);

        s->conn.keepalive_due = true;
        if (interval == 0)
                return;
        interval -= rng_below(&s->rng, interval / 4); /* RFC 4271 section 10 */
        s->keepalive_timer = now + MAX(interval, BGP_KEEPALIVE_MIN_MS);
}

static void choose_next_hop(struct bgp_session *s, enum bgp_afi afi)
{
        struct bgp_next_hop *current = &s->conn.next_hops[afi];
        struct bgp_next_hop next = bgp_policy_next_hop(&s->conn.link, &s->conn.negotiated, afi);
        bool is_same = ip_equal(&next.address, &current->address) &&
                ip_equal(&next.link_local, &current->link_local);

        if (is_same)
                return;
        *current = next;
        bgp_rib_advertise(&s->rib, afi, next.address.family != IP_NONE);
}

void bgp_session_choose_next_hops(struct bgp_session *s)
{
        for (unsigned afi = BGP_AFI_IPV4; afi <= BGP_AFI_IPV6; afi++)
                if (s->conn.negotiated.families & afi)
                        choose_next_hop(s, afi);
}

/* Removes one family from a set that is not empty. */
static enum bgp_afi take_family(unsigned *families)
{
        enum bgp_afi afi = *families & BGP_AFI_IPV4 ? BGP_AFI_IPV4 : BGP_AFI_IPV6;

        *families &= ~afi;
        return afi;
}

static bool put_routes(struct bgp_session *s, struct buf *out)
{
        unsigned afi = bgp_rib_next_family(&s->rib);
        struct bgp_path path;

        if (afi == 0)
                return false;
        path = bgp_policy_path(&s->settings, &s->conn.negotiated, &s->conn.next_hops[afi]);
        bgp_rib_encode_next(&s->rib, &path, out);
        bgp_message_counts_add(&s->sent, BGP_UPDATE);
        return true;
}

static bool put_end_of_rib(struct bgp_session *s, struct buf *out)
{
        struct bgp_update update;

        if (!s->is_complete)
                return false;
        if (s->conn.end_of_rib_due == 0)
                return false;
        bgp_update_begin(&update, take_family(&s->conn.end_of_rib_due), nullptr, nullptr);
        bgp_update_end(&update, out);
        bgp_message_counts_add(&s->sent, BGP_UPDATE);
        return true;
}

static bool begin_refresh(struct bgp_session *s)
{
        s->conn.refresh_due &= s->rib.families;
        if (s->conn.refresh_due == 0)
                return false;
        bgp_rib_advertise(&s->rib, take_family(&s->conn.refresh_due), true);
        return true;
}

/* A refresh begins only when nothing else is left, so a flood of requests causes no more work than the router reads. */
static void put_updates(struct bgp_session *s, struct buf *out)
{
        size_t limit = out->len + OUTPUT_BATCH;
        bool has_more = true;

        s->conn.end_of_rib_sent = s->conn.end_of_rib_due == 0;
        while (has_more && out->len < limit)
                has_more = put_routes(s, out) || put_end_of_rib(s, out) || begin_refresh(s);
}

void bgp_session_output(struct bgp_session *s, struct buf *out, uint64_t now)
{
        size_t start = out->len;

        if (s->notification.code != 0) {
                bgp_notification_encode(out, &s->notification);
                bgp_message_counts_add(&s->sent, BGP_NOTIFICATION);
                s->notification.code = 0;
        }
        if (s->state < BGP_FSM_OPEN_SENT)
                return;
        if (s->conn.open_due) {
                bgp_open_encode(out, &s->conn.open);
                bgp_message_counts_add(&s->sent, BGP_OPEN);
                s->conn.open_due = false;
        }
        if (s->conn.keepalive_due) {
                bgp_keepalive_encode(out);
                bgp_message_counts_add(&s->sent, BGP_KEEPALIVE);
                s->conn.keepalive_due = false;
        }
        if (s->state == BGP_FSM_ESTABLISHED)
                put_updates(s, out);
        s->send_hold_timer = BGP_SESSION_NEVER;
        if (out->len > start)
                s->send_hold_timer =
                        bgp_timer_after(now, bgp_policy_send_hold_ms(&s->settings, &s->conn.negotiated));
}
