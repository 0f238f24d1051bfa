/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* link_health - decides whether this node's announcements of a VIP can reach the LAN, based on the interface
 * states that the dataplane thread reports. Pure: no I/O, clock or logging.
 *
 * An interface failure counts only after LINK_HEALTH_DEBOUNCE_MS, so that a brief flap is not reported. If
 * some interfaces are on the VIP's subnet, only these interfaces count, because clients' requests do not
 * arrive over a working container network. A removed interface still counts, as down, for
 * LINK_HEALTH_RETAIN_MS; the interface may come back or may have been replaced. When an interface is renamed,
 * the old name counts as removed and keeps no subnets. */
#include "common/base/ip.h"
#include "speaker/layer2/shared/link_state.h"

constexpr int LINK_HEALTH_DEBOUNCE_MS = 3000;
constexpr int LINK_HEALTH_RETAIN_MS = 300000;

/* Zero-initialize before use. Until the first link_health_set(), every VIP counts as usable. */
struct link_health {
        /* The existing interfaces, followed by recently removed interfaces (most recently removed first). */
        struct link_health_entry *links;
        size_t n;
        uint64_t now_ms; /* The time for which link_health_state() answers. */
        uint64_t due_ms; /* See link_health_deadline(). */
};

/* Records the complete list of current interfaces. */
void link_health_set(
        struct link_health *health, const struct link_state_iface *links, size_t n, uint64_t now_ms);
void link_health_fini(struct link_health *health);
/* Advances the time. Returns true if the results of link_health_state() may have changed. */
bool link_health_tick(struct link_health *health, uint64_t now_ms);
/* Returns the next time at which link_health_tick() returns true, or UINT64_MAX. */
uint64_t link_health_deadline(const struct link_health *health);
/* Returns the best state among the interfaces that may announce @ip: the interfaces in @names or, if @n is 0,
 * all interfaces outside a VRF. */
enum link_state link_health_state(
        const struct link_health *health, const struct ip *ip, const char *const *names, size_t n);

/* True if a packet socket has failed to open and no packet socket is open on any interface. */
bool link_health_no_sockets(const struct link_state_iface *links, size_t n);
