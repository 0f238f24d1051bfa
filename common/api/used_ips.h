/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* used_ips - writes and reads the message of the Service condition metallb.io/UsedIPs, which records the IPs that speakers have
 * announced since the Service got them. Pure: no I/O, clock or logging.
 *
 *   layer2=192.0.2.1,2001:db8::1 bgp=192.0.2.1 uid=6f1c... installation=metallb-system
 *
 * This is a stored format. An empty list is left out, and unknown keys are ignored.
 *
 * The protocols are kept apart because only layer 2 probes an IP, so a route does not show who had it first on the LAN. The UID
 * is needed because a Service that is restored with its status has another, and the old cluster may still serve its IPs. */
#include "common/base/buf.h"
#include "common/base/ip_pair.h"

#define USED_IPS_TYPE   "metallb.io/UsedIPs"
#define USED_IPS_REASON "Recorded"

struct used_ips {
        bool is_valid; /* The record is about this Service. Otherwise it has no IPs. */
        struct ip_pair layer2, bgp;
};

/* @uid is the Service's, and @installation is the namespace of the controller that also writes its Announced condition. */
void used_ips_format(
        struct buf *out, const struct used_ips *record, const char *uid, const char *installation);
struct used_ips used_ips_parse(const char *message, const char *uid);
bool used_ips_is_written_by(const char *message, const char *installation);
