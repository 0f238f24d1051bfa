/* SPDX-License-Identifier: Apache-2.0 */
/* What follows from a peer's settings. Pure: no I/O, clock or logging. */
#include "speaker/bgp/session/policy.h"

constexpr int FRR_LOCAL_PREF = 100;
/* MetalLB's hold times. A shorter one is no safe default: after it has expired, BIRD refuses the node for a minute. */
constexpr int NATIVE_HOLD_TIME_S = 90;
constexpr int FRR_HOLD_TIME_S = 180;
constexpr unsigned RTO_MAX_LOWEST_MS = 1000; /* The range that Linux accepts. */
constexpr unsigned RTO_MAX_HIGHEST_MS = 120000;
constexpr int RTOS_PER_HOLD_TIME = 9;
constexpr unsigned LOSS_TO_SURVIVE_MS = 5000;

bool bgp_policy_is_unnumbered(const struct bgp_settings *s)
{
        return s->interface[0] != '\0';
}

const char *bgp_policy_device(const struct bgp_settings *s)
{
        return bgp_policy_is_unnumbered(s) ? s->interface : s->vrf;
}

uint32_t bgp_policy_asn(const struct bgp_settings *s)
{
        return s->local_asn != 0 ? s->local_asn : s->my_asn;
}

unsigned bgp_policy_families(const struct bgp_settings *s)
{
        bool has_both = s->dual_stack || bgp_policy_is_unnumbered(s);

        return has_both ? BGP_AFI_IPV4 | BGP_AFI_IPV6 : bgp_afi_of(&s->address);
}

static bool expects_internal(const struct bgp_settings *s)
{
        if (s->remote_as == BGP_REMOTE_AS_FIXED)
                return s->peer_asn == s->my_asn || s->peer_asn == s->local_asn;
        return s->remote_as == BGP_REMOTE_AS_INTERNAL;
}

int bgp_policy_ttl(const struct bgp_settings *s)
{
        if (!s->frr_defaults)
                return -1;
        return s->ebgp_multihop || expects_internal(s) ? 255 : 1;
}

bool bgp_policy_is_bfd_multihop(const struct bgp_settings *s, bool is_connected)
{
        if (bgp_policy_is_unnumbered(s))
                return false;
        if (bgp_policy_ttl(s) == 1)
                return false;
        if (!is_connected)
                return true;
        return s->ebgp_multihop && !expects_internal(s);
}

/* Without the C bit, a router that checks it keeps a dead node's routes under graceful restart. A user who has not
 * asked for graceful restart must not pay that price. */
struct bfd_settings bgp_policy_bfd(const struct bgp_settings *s)
{
        struct bfd_settings bfd = s->bfd;

        bfd.control_plane_independent = s->restart == BGP_RESTART_DEFAULT;
        return bfd;
}

bool bgp_policy_accepts_asn(const struct bgp_settings *s, uint32_t remote_asn)
{
        switch (s->remote_as) {
        case BGP_REMOTE_AS_INTERNAL: return remote_asn == s->my_asn;
        case BGP_REMOTE_AS_EXTERNAL: return remote_asn != s->my_asn;
        default: return remote_asn == s->peer_asn;
        }
}

/* True if a router that has accepted the node with @a needs no other configuration for @b. */
static bool same_neighbor(const struct bgp_settings *a, const struct bgp_settings *b)
{
        return bgp_settings_same_ends(a, b) && bgp_settings_same_password(a, b) &&
                bgp_policy_asn(a) == bgp_policy_asn(b);
}

static uint16_t offered_hold_time_s(const struct bgp_settings *s)
{
        if (s->has_hold_time)
                return s->hold_time_s;
        return s->frr_defaults ? FRR_HOLD_TIME_S : NATIVE_HOLD_TIME_S;
}

static bool same_open(const struct bgp_settings *a, const struct bgp_settings *b)
{
        bool same_hold_time = offered_hold_time_s(a) == offered_hold_time_s(b);
        bool same_capabilities = bgp_policy_families(a) == bgp_policy_families(b) && a->restart == b->restart;

        return ip_equal(&a->router_id, &b->router_id) && same_hold_time && same_capabilities;
}

bool bgp_policy_needs_reset(const struct bgp_settings *a, const struct bgp_settings *b)
{
        return !same_neighbor(a, b) || bgp_policy_ttl(a) != bgp_policy_ttl(b) || !same_open(a, b);
}

bool bgp_policy_resets_gracefully(const struct bgp_settings *a, const struct bgp_settings *b)
{
        return same_neighbor(a, b) && b->restart != BGP_RESTART_OFF;
}

bool bgp_policy_keeps_routes(const struct bgp_settings *s, enum bgp_stop why)
{
        switch (why) {
        case BGP_STOP_REMOVED: return false;
        case BGP_STOP_SHUTDOWN: return s->restart == BGP_RESTART_ALWAYS;
        default: return s->restart != BGP_RESTART_OFF;
        }
}

/* ---- the OPEN ---- */

static uint32_t router_id(const struct bgp_settings *s, const struct bgp_link *link)
{
        uint32_t configured = s->router_id.family == IP_V4 ? (uint32_t)ip_to_u128(&s->router_id).lo : 0;

        return configured != 0 ? configured : link->default_router_id;
}

static struct ip address_of(const struct bgp_link *link, enum bgp_afi afi)
{
        return bgp_afi_of(&link->local) == afi ? link->local : link->other_family;
}

static bool needs_extended_next_hop(const struct bgp_settings *s, const struct bgp_link *link)
{
        if (bgp_policy_is_unnumbered(s))
                return link->local.family == IP_V6;
        return s->dual_stack && address_of(link, BGP_AFI_IPV4).family == IP_NONE;
}

struct bgp_open bgp_policy_open(
        const struct bgp_settings *s, const struct bgp_link *link, const struct bgp_history *history)
{
        struct bgp_open open = {
                .asn = bgp_policy_asn(s),
                .hold_time_s = offered_hold_time_s(s),
                .identifier = router_id(s, link),
        };
        /* RFC 5492 section 3. A session without capabilities carries only IPv4. */
        bool omits_capabilities = history->capabilities_refused && s->address.family == IP_V4;

        if (omits_capabilities)
                return open;
        open.capabilities = (struct bgp_capabilities){
                .multiprotocol = true,
                .families = bgp_policy_families(s),
                .route_refresh = true,
                .extended_next_hop = needs_extended_next_hop(s, link),
                .four_octet_as = true,
                .graceful_restart = s->restart != BGP_RESTART_OFF,
                .restart_state = !history->was_established,
                .restart_time_s = s->restart_time_s,
        };
        return open;
}

static unsigned offered_families(const struct bgp_capabilities *c)
{
        return c->multiprotocol ? c->families : BGP_AFI_IPV4;
}

struct bgp_negotiated bgp_policy_negotiate(const struct bgp_open *sent, const struct bgp_open *received)
{
        const struct bgp_capabilities *local = &sent->capabilities, *remote = &received->capabilities;

        return (struct bgp_negotiated){
                .remote_asn = received->asn,
                .is_internal = received->asn == sent->asn,
                .hold_time_s = MIN(sent->hold_time_s, received->hold_time_s),
                .families = offered_families(local) & offered_families(remote),
                .four_octet_as = local->four_octet_as && remote->four_octet_as,
                .extended_next_hop = local->extended_next_hop && remote->extended_next_hop,
                .graceful_restart = local->graceful_restart && remote->graceful_restart,
        };
}

/* ---- timers ---- */

/* MetalLB's native mode has no hold timer, so its users may have a router that sends KEEPALIVEs too slowly. */
uint32_t bgp_policy_hold_ms(const struct bgp_settings *s, const struct bgp_negotiated *n)
{
        if (n->hold_time_s == 0)
                return 0;
        if (s->frr_defaults)
                return 1000u * n->hold_time_s;
        return 1000u * MAX(n->hold_time_s, (uint16_t)NATIVE_HOLD_TIME_S);
}

uint32_t bgp_policy_send_hold_ms(const struct bgp_settings *s, const struct bgp_negotiated *n)
{
        return 2 * bgp_policy_hold_ms(s, n);
}

/* The longest interval with which a session survives LOSS_TO_SURVIVE_MS of packet loss. BIRD shortens its hold timer
 * by up to a quarter at random, and the KEEPALIVE arrives up to one retransmission timeout after the loss has ended.
 * The interval is at least BGP_KEEPALIVE_MIN_MS, so a hold time of 9 s survives only 4.75 s. */
static uint32_t keepalive_ms_for_loss(uint16_t hold_time_s)
{
        const uint32_t shortest_hold_ms = 750u * hold_time_s;
        const uint32_t delay_ms = LOSS_TO_SURVIVE_MS + bgp_policy_rto_max_ms(hold_time_s);

        return MAX(shortest_hold_ms, delay_ms + BGP_KEEPALIVE_MIN_MS) - delay_ms;
}

uint32_t bgp_policy_keepalive_ms(const struct bgp_settings *s, const struct bgp_negotiated *n)
{
        const uint32_t third = 1000u * n->hold_time_s / 3;
        const uint32_t wanted =
                s->keepalive_time_s > 0 ? 1000u * s->keepalive_time_s : keepalive_ms_for_loss(n->hold_time_s);

        return MIN(third, wanted);
}

/* After packet loss, TCP's backoff can delay a KEEPALIVE for as long again as the loss has lasted. The limit grows
 * with the hold time, because Linux also ends a connection after 15 attempts to send on a link that is down. */
uint32_t bgp_policy_rto_max_ms(uint16_t hold_time_s)
{
        const uint32_t ms = MAX(1000u * hold_time_s / RTOS_PER_HOLD_TIME, RTO_MAX_LOWEST_MS);

        return hold_time_s == 0 ? 0 : MIN(ms, RTO_MAX_HIGHEST_MS);
}

/* ---- path attributes ---- */

struct bgp_next_hop bgp_policy_next_hop(
        const struct bgp_link *link, const struct bgp_negotiated *n, enum bgp_afi afi)
{
        bool uses_ipv4 = afi == BGP_AFI_IPV4 && !n->extended_next_hop;
        struct ip ipv6 = address_of(link, BGP_AFI_IPV6);

        if (uses_ipv4)
                return (struct bgp_next_hop){ .address = address_of(link, BGP_AFI_IPV4) };
        /* Without a global address, the link-local one fills both fields, as in FRR. */
        if (ipv6.family == IP_NONE)
                ipv6 = link->link_local;
        return (struct bgp_next_hop){ ipv6, link->link_local };
}

struct bgp_path bgp_policy_path(
        const struct bgp_settings *s, const struct bgp_negotiated *n, const struct bgp_next_hop *next_hop)
{
        return (struct bgp_path){
                .asn = bgp_policy_asn(s),
                .is_internal = n->is_internal,
                .four_octet_as = n->four_octet_as,
                .has_med = s->frr_defaults,
                .default_local_pref = s->frr_defaults ? FRR_LOCAL_PREF : 0,
                .next_hop = *next_hop,
        };
}
