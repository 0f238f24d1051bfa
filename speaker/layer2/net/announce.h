/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* announce - schedules gratuitous ARP and unsolicited neighbor advertisements: which VIP, on which interface,
 * and when. Pure: no socket, clock or logging. The caller passes in monotonic milliseconds and sends what
 * announce_pop() returns.
 *
 * Bursts. A VIP that is added (or regained) and an interface that is added (or regains carrier, or changes
 * its MAC) start a burst for all their VIP/interface pairs. A round announces each of these pairs one time.
 * The first round is sent at once, followed by ANNOUNCE_ROUNDS - 1 repeats, ANNOUNCE_GAP_MS apart. If both
 * the VIP and the interface are in a burst, the pair belongs to the later burst, so that it is not sent
 * twice.
 *
 * Spreading. Many switches drop ARP frames beyond 15 per second, and a burst in a fixed order would lose the
 * same VIPs in every round. So each repeat of a VIP's burst has a small random delay. The last round of IPv4
 * VIPs on their primary interface is sent at ANNOUNCE_SLOW_RATE_S frames per second, and waits for probes and
 * for the earlier rounds. What remains of it after ANNOUNCE_SLOW_MS is sent at the normal rate.
 *
 * Refreshes. After its burst, a VIP is announced every refresh_ms (with 10% jitter) for hosts that missed the
 * burst. The interval is stretched so that refreshes use at most a fifth of rate_s, because every host on the
 * LAN must process each frame.
 *
 * Priority. A VIP's primary interface is the one on which its clients' requests arrive. Frames are sent in
 * this order, so other interfaces never delay the primary interface:
 * - one frame for each new VIP on its primary interface;
 * - one frame for each VIP whose primary interface is new;
 * - the rest of the first round, then the repeats, on primary interfaces;
 * - first rounds, then repeats, on all other interfaces;
 * - refreshes.
 *
 * Rate limits. Switches and hosts tolerate only so many frames. Repeats and refreshes are limited to rate_s
 * per second, and to 200 ms worth of frames at once. First rounds may be ANNOUNCE_FIRST_ROUND_FACTOR times
 * faster, using tokens saved while idle. At most ANNOUNCE_BUCKET_S seconds of tokens are saved, half of them
 * reserved for primary interfaces. So at most rate_s * (t + ANNOUNCE_BUCKET_S) frames are sent in any t
 * seconds, even if VIPs or links flap. If limit_s is set, announcements and probes together never exceed it
 * (see frame_limit.h), and a third of it is reserved for probes and for first rounds on primary interfaces.
 *
 * Memory use is two small structs per VIP and two per interface; nothing is stored per pair. */
#include "common/base/ip.h"
#include "common/base/rng.h"
#include "speaker/layer2/net/frame_limit.h"

constexpr int ANNOUNCE_ROUNDS = 5;
constexpr int ANNOUNCE_GAP_MS = 1100;
constexpr int ANNOUNCE_FIRST_ROUND_FACTOR = 10;
constexpr int ANNOUNCE_BUCKET_S = 20;
constexpr int ANNOUNCE_SLOW_RATE_S = 12;
constexpr int ANNOUNCE_SLOW_MS = 5000;

struct announce;

struct announce_conf {
        uint32_t refresh_ms; /* At least 1000. UINT32_MAX: no refreshes after the burst. */
        uint32_t rate_s; /* frames per second, at least 10 */
        struct rng *rng; /* borrowed */
        /* Called before every announcement of a pair. Returns false to skip the pair, for example if the VIP
         * is not allowed on the interface, another interface on the same segment announces it, or there is no
         * socket. */
        bool (*may_announce)(void *ctx, const struct ip *ip, unsigned ifindex);
        /* Returns the ifindex on which the clients' requests for @ip arrive, or 0 if there is none. */
        unsigned (*primary_iface)(void *ctx, const struct ip *ip);
        void *ctx;
        uint32_t limit_s; /* frames in any second, FRAME_LIMIT_MIN to FRAME_LIMIT_MAX; 0: no limit */
};

/* Creates a scheduler, copying @conf. An interface is tracked separately for each IP family. Returns 0 or
 * -EINVAL. */
int announce_new(struct announce **ret, const struct announce_conf *conf) MUST_CHECK;
struct announce *announce_free(struct announce *a);
DEFINE_CLEANUP(struct announce, announce_free);

/* Adds a VIP and starts its burst. A VIP that is already present keeps its state. */
void announce_add(struct announce *a, const struct ip *ip);
void announce_remove(struct announce *a, const struct ip *ip); /* an unknown VIP is ignored */
/* Starts a new burst for the VIP. An unknown VIP is ignored. */
void announce_restart(struct announce *a, const struct ip *ip);
/* Adds an interface and starts its burst, or restarts the burst of a known interface. */
void announce_add_iface(struct announce *a, enum ip_family family, unsigned ifindex);
/* An unknown interface is ignored. */
void announce_remove_iface(struct announce *a, enum ip_family family, unsigned ifindex);

enum announce_form {
        /* An IPv4 VIP is announced both as an ARP request and as an ARP reply. IPv6 has a single form,
         * ANNOUNCE_AS_REQUEST. */
        ANNOUNCE_AS_REQUEST = 1,
        ANNOUNCE_AS_REPLY = 2
};

struct announce_item {
        struct ip ip;
        unsigned ifindex;
        unsigned forms; /* enum announce_form flags, at least one; send one frame for each */
        bool first_round; /* the item belongs to the first round of a burst */
};

/* Returns true if *ret must be announced now, or false if nothing is due until announce_deadline(). The work
 * per call is bounded. */
bool announce_pop(struct announce *a, uint64_t now_ms, struct announce_item *ret);
/* Reports that the item just returned by announce_pop() could not be sent because a queue was full. The item
 * is retried shortly, while other jobs continue. If the interface stays blocked for half a second, the VIP
 * moves on to its other interfaces. */
void announce_retry(struct announce *a, const struct announce_item *item, uint64_t now_ms);
/* True if limit_s allows @frames probes now. Probes that are not @urgent have the same share as repeats. */
bool announce_may_probe(const struct announce *a, unsigned frames, bool urgent, uint64_t now_ms);
/* Counts @frames probes for @ip, which announce_may_probe() has allowed. */
void announce_count_probes(struct announce *a, const struct ip *ip, unsigned frames, uint64_t now_ms);
/* Returns when announce_pop() should be called next, in monotonic milliseconds, or UINT64_MAX for never. */
uint64_t announce_deadline(struct announce *a);
