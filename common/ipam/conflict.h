/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* conflict - replaces a new IP that another host already uses (docs/conflicts.md). Pure: no I/O, clock or
 * logging.
 *
 * The history of a Service is appended to the message of its metallb.io/IPAllocated condition, so it is
 * written together with the IPs and survives a restart of the controller. This is a stored format:
 *
 *   ; 192.0.2.1 skipped at 2026-01-02T03:04:05Z (MAC 02:00:00:00:00:01)
 *   ; 192.0.2.2 assigned at 2026-01-02T03:04:05Z (boot 5d41402b, 86400123 ms)
 *   ; 192.0.2.3 kept at 2026-01-02T03:04:05Z (MAC 02:00:00:00:00:01, too late)
 *
 * Version 2 of the format added "(boot ...)" and ", too late". A reader of version 1 ignores both.
 *
 * An IP that has been in the status for 5 s is never replaced, because scripts and DNS have read it. The wall
 * clocks of two nodes cannot prove an age that short, so the entry records the monotonic time and the boot that
 * it belongs to. A controller on another node, or after a reboot, has no proof and replaces nothing.
 *
 * Only an IP with an "assigned" entry is ever replaced. An IP gets this entry when the allocator chooses it or gives it
 * back, so an IP that the Service requested, or that was found in its status or backup, has none. The entry is removed by
 * the write that reports the announcement, so an ordinary Service needs no extra write. */
#include "common/base/buf.h"
#include "common/base/mac.h"
#include "common/ipam/ipam.h"

/* A replacement is sent at most this long after the assignment, which leaves half a second for the write. */
constexpr int CONFLICT_NEW_MS = 4500;
/* A skipped address is not assigned automatically for this long. */
constexpr int CONFLICT_SET_ASIDE_S = 3600;
constexpr int CONFLICT_SKEW_S = 10; /* Tolerated difference between the clocks of two nodes. */
constexpr int CONFLICT_TRIES = 8; /* Maximum number of addresses of one family that a Service tries. */

/* A speaker found that a host outside the cluster uses an IP that no node has owned. */
struct conflict_report {
        struct ip ip;
        char mac[MAC_TEXT_MAX];
        int64_t since_s; /* Unix time of the host's first reply. */
};

struct conflict_evidence { /* What the speakers say about one Service. */
        const struct conflict_report *reports; /* May include the IPs of other Services. */
        size_t n_reports;
        bool is_announced; /* A node reports that it announces at least one IP of the Service. */
        int64_t announced_s; /* If is_announced is set: the Unix time of the oldest such report. */
        bool was_announced; /* The Service's stored Announced condition says so. */
};

struct conflict_time { /* A point in time, by both clocks. */
        int64_t wall_s; /* Unix time. */
        uint64_t monotonic_ms;
        uint32_t boot_id; /* Identifies the monotonic clock; 0 if unknown. */
};

enum conflict_step {
        CONFLICT_ASSIGNED, /* The allocator chose the IP. */
        CONFLICT_SKIPPED, /* Another host uses the IP, so it was replaced. */
        CONFLICT_KEPT, /* Another host uses the IP, but it is not replaced; see conflict_describe(). */
};

struct conflict_entry {
        struct ip ip;
        enum conflict_step step;
        struct conflict_time at; /* Only wall_s is stored, except for CONFLICT_ASSIGNED. */
        char mac[MAC_TEXT_MAX]; /* The other host; "" for CONFLICT_ASSIGNED. */
        bool is_too_late; /* CONFLICT_KEPT: the IP was not known to be new any more. */
        bool is_unreported; /* conflict_resolve() has just skipped or kept the IP. Not stored. */
};

struct conflict_history {
        struct conflict_entry v[2 * CONFLICT_TRIES]; /* In the order of assignment. */
        size_t n;
        /* If conflict_resolve() has replaced an IP: the monotonic time until which that may be written.
         * Otherwise 0. Not stored. */
        uint64_t write_by_ms;
};

/* Reads the entries in @message. Other text, and entries that do not fit, are ignored. */
void conflict_history_parse(struct conflict_history *ret, const char *message);
void conflict_history_format(struct buf *out, const struct conflict_history *h);
/* True if @e is a skipped address that is still set aside. */
bool conflict_is_set_aside(const struct conflict_entry *e, int64_t wall_s);
/* Describes a skipped or kept entry of @h, with advice. The string is allocated in @a. */
const char *conflict_describe(
        struct arena *a, const struct conflict_history *h, const struct conflict_entry *e);

/* Sets the skipped addresses of @h aside again after a restart. */
void conflict_restore(struct ipam *m, const struct conflict_history *h, uint64_t now_ms, int64_t wall_s);

/* True if the allocator must give up its IPs for the Service @q and claim those in the status, because it is
 * too late to write a replacement, or because such a write was stored after it had been given up. */
bool conflict_must_follow_status(const struct conflict_history *h, const struct ipam *m,
        const struct request *q, const struct conflict_time *now);

/* Replaces the IPs of the Service @q that qualify, and brings its history @h up to date. Call it after
 * ipam_allocate() has succeeded. @evidence is nullptr while the speakers' reports are unknown. */
void conflict_resolve(struct conflict_history *h, struct ipam *m, const struct request *q,
        const struct conflict_evidence *evidence, const struct conflict_time *now);
