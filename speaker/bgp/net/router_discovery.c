/* SPDX-License-Identifier: Apache-2.0 */
/* Implements router_discovery.h with a raw ICMPv6 socket, and a timer that also follows the interface. */
#include "speaker/bgp/net/router_discovery.h"

#include <errno.h>
#include <net/if.h>
#include <net/if_arp.h>
#include <netinet/icmp6.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>

#include "common/base/alloc.h"
#include "common/runtime/closer.h"
#include "common/runtime/timer.h"
#include "speaker/bgp/net/datagram_reader.h"
#include "speaker/bgp/net/router_advert.h"

constexpr int TICK_MS = 1000;
constexpr int ADVERTISE_MS = 10000; /* FRR's interval on the link of an unnumbered peer */
constexpr int PATIENCE_MS = 12000; /* Enough for a router that ignores solicitations. */
/* RFC 4861 section 10 */
constexpr int MIN_DELAY_BETWEEN_RAS_MS = 3000;
constexpr int RTR_SOLICITATION_INTERVAL_MS = 4000;
constexpr int MAX_RTR_SOLICITATIONS = 3;

struct router_discovery {
        uv_timer_t timer;
        char interface[IF_NAMESIZE];
        unsigned ifindex;
        struct datagram_reader *reader; /* nullptr while there is no socket. */
        int fd; /* Owned by the reader. */
        struct router_choice router;
        /* Why there is no router: -EINPROGRESS, -ETIMEDOUT, or the error of a system call. */
        int cause;
        uint64_t opened_ms, advertised_ms, next_advert_ms, next_solicit_ms;
        unsigned solicitations;
        struct closer closer;
};

static bool has_router(const struct router_discovery *d)
{
        return d->router.ip.family != IP_NONE;
}

static int advertise(const struct router_discovery *d)
{
        static const struct ip all_nodes = { IP_V6, { 0xff, 0x02, [15] = 1 } };
        uint8_t message[ROUTER_ADVERT_MAX];
        struct ifreq link = {};
        const uint8_t *mac = nullptr;

        memcpy(link.ifr_name, d->interface, sizeof(link.ifr_name));
        if (ioctl(d->fd, SIOCGIFHWADDR, &link) < 0)
                return -errno;
        if (link.ifr_hwaddr.sa_family == ARPHRD_ETHER)
                mac = (const uint8_t *)link.ifr_hwaddr.sa_data;
        return datagram_send(d->fd, &all_nodes, 0, message, router_advert_build(message, mac));
}

static int solicit(const struct router_discovery *d)
{
        static const struct ip all_routers = { IP_V6, { 0xff, 0x02, [15] = 2 } };
        static const uint8_t message[sizeof(struct nd_router_solicit)] = { ND_ROUTER_SOLICIT };

        return datagram_send(d->fd, &all_routers, 0, message, sizeof(message));
}

static void on_datagram(void *ctx, const struct datagram *message)
{
        struct router_discovery *d = ctx;

        if (router_advert_is_valid(message))
                router_choice_update(&d->router, message, uv_now(d->timer.loop));
}

static int open_socket(struct router_discovery *d, uint64_t now_ms)
{
        struct icmp6_filter filter;

        d->fd = datagram_open(IP_V6, IPPROTO_ICMPV6, d->interface);
        if (d->fd < 0)
                return d->fd;
        ICMP6_FILTER_SETBLOCKALL(&filter);
        ICMP6_FILTER_SETPASS(ND_ROUTER_ADVERT, &filter);
        (void)setsockopt(d->fd, IPPROTO_ICMPV6, ICMP6_FILTER, &filter, sizeof(filter)); /* Only saves work. */
        d->reader = datagram_reader_new(d->timer.loop, d->fd, on_datagram, d);
        d->opened_ms = d->next_advert_ms = d->next_solicit_ms = now_ms;
        d->solicitations = 0;
        return 0;
}

static int follow_interface(struct router_discovery *d, uint64_t now_ms)
{
        const unsigned ifindex = if_nametoindex(d->interface);

        if (ifindex != d->ifindex) {
                d->ifindex = ifindex;
                d->reader = datagram_reader_free(d->reader);
                d->router = (struct router_choice){};
        }
        return d->reader ? 0 : open_socket(d, now_ms);
}

static int advertise_if_due(struct router_discovery *d, uint64_t now_ms)
{
        int r;

        if (now_ms < d->next_advert_ms)
                return 0;
        r = advertise(d);
        if (r < 0) {
                d->solicitations = 0; /* The interface is down, and may solicit again when it is back. */
                return r;
        }
        d->advertised_ms = now_ms;
        d->next_advert_ms = now_ms + ADVERTISE_MS;
        return 0;
}

static int solicit_if_due(struct router_discovery *d, uint64_t now_ms)
{
        const bool is_due = d->solicitations < MAX_RTR_SOLICITATIONS && now_ms >= d->next_solicit_ms;
        int r;

        if (has_router(d))
                return 0;
        if (!is_due)
                return 0;
        r = solicit(d);
        if (r < 0)
                return r;
        d->solicitations++;
        d->next_solicit_ms = now_ms + RTR_SOLICITATION_INTERVAL_MS;
        return 0;
}

/* Returns the new value of d->cause. */
static int step(struct router_discovery *d, uint64_t now_ms)
{
        int r = follow_interface(d, now_ms);

        if (r == 0)
                r = advertise_if_due(d, now_ms);
        if (r == 0)
                r = solicit_if_due(d, now_ms);
        if (r < 0)
                return r;
        return now_ms - d->opened_ms < PATIENCE_MS ? -EINPROGRESS : -ETIMEDOUT;
}

static void on_tick(uv_timer_t *timer)
{
        struct router_discovery *d = container_of(timer, struct router_discovery, timer);
        const uint64_t now_ms = uv_now(timer->loop);

        d->cause = step(d, now_ms);
        timer_at(timer, on_tick, now_ms + TICK_MS);
}

static void destroy(void *object)
{
        struct router_discovery *d = object;

        (void)datagram_reader_free(d->reader);
        free(d);
}

struct router_discovery *router_discovery_new(uv_loop_t *loop, const char *interface)
{
        struct router_discovery *d = xmalloc(sizeof(*d));

        *d = (struct router_discovery){ .cause = -EINPROGRESS };
        (void)snprintf(d->interface, sizeof(d->interface), "%s", interface);
        closer_init(&d->closer, destroy, d);
        (void)uv_timer_init(loop, &d->timer);
        timer_soon(&d->timer, on_tick);
        return d;
}

void router_discovery_close(struct router_discovery *d, void (*closed)(void *ctx), void *ctx)
{
        if (closer_begin(&d->closer, closed, ctx))
                closer_close_last(&d->closer, &d->timer);
}

int router_discovery_get(const struct router_discovery *d, struct ip *ret, struct err *e)
{
        if (has_router(d)) {
                *ret = d->router.ip;
                return (int)d->ifindex;
        }
        switch (d->cause) {
        case -EINPROGRESS: return -EINPROGRESS;
        case -ETIMEDOUT:
                return err_set(e, ERR_MISSING,
                        "no router advertisement has arrived on %s; enable IPv6 router advertisements on the router's port",
                        d->interface);
        case -ENODEV:
                return err_set(e, ERR_MISSING,
                        "the node has no interface %s; correct spec.interface or spec.nodeSelectors of the BGPPeer",
                        d->interface);
        default:
                return err_set(e, ERR_MISSING,
                        "cannot send a router advertisement on %s: %s; check that the interface is up and has an IPv6 "
                        "link-local address, and that the speaker has the capability NET_RAW",
                        d->interface, err_name(d->cause));
        }
}

void router_discovery_refresh(struct router_discovery *d)
{
        if (!has_router(d))
                return;
        d->next_advert_ms = d->advertised_ms + MIN_DELAY_BETWEEN_RAS_MS;
        (void)advertise_if_due(d, uv_now(d->timer.loop)); /* The next tick reports an error. */
}
