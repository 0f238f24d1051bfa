/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* former_ips - writes and reads the message of the metallb.io/FormerIPs condition, which lists the IPs that a
 * Service had and has no longer. Pure: no I/O, clock or logging.
 *
 *   Most recent first: 192.0.2.7 (taken away by the configuration at 2027-01-02T03:04:05Z), 2001:db8::1
 *
 * This is a stored format. The order holds within each family. Format 1 has no brackets. Its reader takes every
 * word that is an IP, so an IP must stay a word of its own, and the brackets must contain none.
 *
 * The list has a condition of its own, because metallb.io/IPAllocated can quote the user's text, and is removed
 * when the Service changes its type. */
#include "common/api/service.h"
#include "common/base/buf.h"
#include "common/base/ip.h"

#define FORMER_IPS_REASON "Remembered"
constexpr int FORMER_IPS_PER_FAMILY = 4; /* One fewer while the Service has an IP of the family. */
constexpr int FORMER_IPS_RECENT_S = 24 * 3600; /* A loss counts as recent for this long. */

enum former_cause : uint8_t {
        FORMER_UNKNOWN, /* Format 1. */
        FORMER_CONFIGURATION, /* A pool has changed, or a label that a pool selects. */
        FORMER_REQUEST, /* The Service requested another IP or pool, or gave up the family. */
        FORMER_TYPE,
        FORMER_SHARING,
        FORMER_STATUS, /* Another client wrote another IP into the status. */
        FORMER_RECLAIM,
};

struct former_ip {
        struct ip ip;
        enum former_cause cause;
        bool is_temporary; /* The Service had this IP only until an earlier one came back. */
        int64_t lost_s; /* Unix time, which is the same for all losses from one edit; 0 for FORMER_UNKNOWN. */
};

struct former_ips {
        struct former_ip v[2 * FORMER_IPS_PER_FAMILY];
        size_t n;
};

/* Returns the message for @l, allocated in @a, or nullptr if @l is empty. */
const char *former_ips_format(struct arena *a, const struct former_ips *l);
/* Appends what the message says after the IP of @x, which may be nothing. */
void former_ips_format_note(struct buf *out, const struct former_ip *x);
/* Returns the IPs in @message, up to the limit for each family. All other words are ignored. */
struct former_ips former_ips_parse(const char *message);
/* Returns the stored message of @s, or "". */
const char *former_ips_message(const struct service *s);
const struct former_ip *former_ips_find(const struct former_ips *l, const struct ip *ip); /* Or nullptr. */
/* Returns the command that undoes the change at @lost_s, for the Services that @selection names, such as "-A". It is
 * allocated in @a. */
const char *former_ips_undo_command(struct arena *a, const char *selection, int64_t lost_s);
/* True if a change that was not about the Service's IP took @x from it. */
static inline bool former_ips_was_taken(const struct former_ip *x)
{
        return x->cause == FORMER_CONFIGURATION || x->cause == FORMER_SHARING;
}
/* Returns one word for programs, such as "configuration", or nullptr for FORMER_UNKNOWN. */
const char *former_ips_cause_name(enum former_cause cause);
