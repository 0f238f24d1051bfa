/* SPDX-License-Identifier: Apache-2.0 */
/* Implements conflict.h. Pure: no I/O, clock or logging. */
#include "common/ipam/conflict.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* A host that answers for this many addresses in a row probably answers for all. */
constexpr int SAME_MAC_MAX = 3;
/* The speakers probe both IPs of a Service within this time of each other. */
constexpr int SAME_PROBE_S = 3;
constexpr int NEW_WALL_S = 6; /* CONFLICT_NEW_MS, by a clock that counts whole seconds. */
#define TOO_LATE ", too late"

static const char *const step_names[] = { "assigned", "skipped", "kept" };

/* ---- the stored history ---- */

/* Reads what version 2 of the format has added to an entry. */
static void parse_suffix(struct conflict_entry *e, const char *text)
{
        char boot[9], ms[20];

        e->is_too_late = strncmp(text, TOO_LATE, strlen(TOO_LATE)) == 0;
        if (*e->mac)
                return;
        if (sscanf(text, " (boot %8[0-9a-f], %19[0-9] ms)", boot, ms) != 2)
                return;
        e->at.boot_id = (uint32_t)strtoul(boot, nullptr, 16);
        e->at.monotonic_ms = strtoull(ms, nullptr, 10);
}

static bool parse_entry(struct conflict_entry *e, const char *text)
{
        char ip[46], step[9], at[21];
        int end = 0;

        *e = (struct conflict_entry){ .step = CONFLICT_ASSIGNED };
        if (sscanf(text, "; %45s %8s at %20s%n (MAC %17[0-9a-f:]%n", ip, step, at, &end, e->mac, &end) < 3 ||
                ip_parse(&e->ip, ip) < 0 || json_time(at, &e->at.wall_s) < 0)
                return false;
        parse_suffix(e, text + end);
        while (e->step < CONFLICT_KEPT && strcmp(step, step_names[e->step]) != 0)
                e->step++;
        return strcmp(step, step_names[e->step]) == 0 && (e->step == CONFLICT_ASSIGNED) == (*e->mac == '\0');
}

void conflict_history_parse(struct conflict_history *ret, const char *message)
{
        ret->n = 0;
        ret->write_by_ms = 0;
        for (const char *p = strchr(message, ';'); p && ret->n < ARRAY_LEN(ret->v); p = strchr(p + 1, ';'))
                ret->n += parse_entry(&ret->v[ret->n], p);
}

void conflict_history_format(struct buf *out, const struct conflict_history *h)
{
        char ip[IP_TEXT_MAX], at[32];

        for (const struct conflict_entry *e = h->v; e < h->v + h->n; e++) {
                buf_addf(out, "; %s %s at %s", ip_format(&e->ip, ip), step_names[e->step],
                        json_time_format(e->at.wall_s, at));
                if (*e->mac)
                        buf_addf(out, " (MAC %s%s)", e->mac, e->is_too_late ? TOO_LATE : "");
                else if (e->at.boot_id != 0)
                        buf_addf(out, " (boot %08" PRIx32 ", %" PRIu64 " ms)", e->at.boot_id,
                                e->at.monotonic_ms);
        }
}

/* A time far in the future is not recent, so that a wrong clock cannot extend a limit. */
static bool is_recent(const struct conflict_entry *e, int64_t limit_s, int64_t wall_s)
{
        return e->at.wall_s <= wall_s + CONFLICT_SKEW_S && wall_s - e->at.wall_s < limit_s;
}

bool conflict_is_set_aside(const struct conflict_entry *e, int64_t wall_s)
{
        return e->step == CONFLICT_SKIPPED && is_recent(e, CONFLICT_SET_ASIDE_S, wall_s);
}

void conflict_restore(struct ipam *m, const struct conflict_history *h, uint64_t now_ms, int64_t wall_s)
{
        for (const struct conflict_entry *e = h->v; e < h->v + h->n; e++)
                if (conflict_is_set_aside(e, wall_s))
                        ipam_set_aside(m, &e->ip, e->mac,
                                now_ms + (uint64_t)(e->at.wall_s + CONFLICT_SET_ASIDE_S - wall_s) * 1000);
}

/* ---- the rules ---- */

/* True if there is proof that the IP of the "assigned" entry @e may still be replaced. The wall clock must
 * agree, because the monotonic clock stops while a machine is suspended. */
static bool is_new(const struct conflict_entry *e, const struct conflict_time *now)
{
        bool is_same_clock = now->boot_id != 0 && e->at.boot_id == now->boot_id;

        return is_same_clock && now->monotonic_ms - e->at.monotonic_ms < CONFLICT_NEW_MS &&
                is_recent(e, NEW_WALL_S, now->wall_s);
}

/* Returns why no further address is tried after the host e->mac has answered for e->ip, or nullptr. */
static const char *reason_to_stop(const struct conflict_history *h, const struct conflict_entry *e)
{
        unsigned n_tries = 1, n_same = 1;

        for (const struct conflict_entry *x = h->v; x < e; x++) {
                if (x->ip.family != e->ip.family || !conflict_is_set_aside(x, e->at.wall_s))
                        continue;
                n_tries++;
                n_same = strcmp(x->mac, e->mac) == 0 ? n_same + 1 : 1;
        }
        if (n_same >= SAME_MAC_MAX)
                return "that host answered for three addresses in a row, so it probably does proxy ARP or is a node of "
                       "another cluster. Turn off proxy ARP on it, or give each cluster its own range";
        return n_tries >= CONFLICT_TRIES
                ? "all 8 addresses that were tried are in use. Move the pool to a range that DHCP and other hosts do not use"
                : nullptr;
}

const char *conflict_describe(
        struct arena *a, const struct conflict_history *h, const struct conflict_entry *e)
{
        const char *reason = reason_to_stop(h, e);
        char ip[IP_TEXT_MAX];

        if (e->step == CONFLICT_SKIPPED)
                return arena_printf(a,
                        "%s was skipped and set aside for an hour, because another host (MAC %s) uses it. "
                        "List it in the pool annotation metallb.io/" POOL_RESERVED_ANNOTATION,
                        ip_format(&e->ip, ip), e->mac);
        if (e->is_too_late)
                reason =
                        "it may have been in the status for 5 s, so clients and DNS may use it. Renumber the "
                        "host, or request another IP with the annotation metallb.io/loadBalancerIPs";
        return arena_printf(a, "%s was not replaced, although another host (MAC %s) uses it: %s",
                ip_format(&e->ip, ip), e->mac,
                reason ? reason
                       : "no other address was free. Add a range to the pool, and recreate the Service");
}

/* Returns the report of a conflict about the IP of the "assigned" entry @e, or nullptr. A report from before
 * the assignment is about an earlier owner of the IP, and may be out of date. A conflict that began well
 * after the Service was announced comes from a restarted speaker, which does not know that the IP worked. */
static const struct conflict_report *find_report(
        const struct conflict_entry *e, const struct request *q, const struct conflict_evidence *evidence)
{
        int64_t latest_s = INT64_MAX;

        if (!evidence || q->n_ips > 0 || *q->share_key)
                return nullptr;
        if (evidence->is_announced)
                latest_s = MAX(evidence->announced_s, e->at.wall_s) + SAME_PROBE_S;
        for (size_t i = 0; i < evidence->n_reports; i++)
                if (ip_equal(&evidence->reports[i].ip, &e->ip) &&
                        evidence->reports[i].since_s >= e->at.wall_s - CONFLICT_SKEW_S &&
                        evidence->reports[i].since_s <= latest_s)
                        return &evidence->reports[i];
        return nullptr;
}

/* True if the IP of the "assigned" entry @e must count as having been announced. Announcements are reported
 * per Service. If the Service has two IPs, only one of them may be announced, and the speakers' reports tell
 * which. The speakers forget that when the announcement ends, so both IPs count as announced from then on. */
static bool counts_as_announced(const struct conflict_entry *e, size_t n_ips,
        const struct conflict_evidence *evidence, const struct conflict_time *now)
{
        if (!evidence)
                return false;
        if (n_ips == 1)
                return evidence->is_announced || evidence->was_announced;
        return evidence->was_announced && !evidence->is_announced && is_new(e, now);
}

static void set_step(struct conflict_entry *e, enum conflict_step step, const char *mac, int64_t wall_s)
{
        *e = (struct conflict_entry){ .ip = e->ip, .step = step, .at.wall_s = wall_s, .is_unreported = true };
        (void)snprintf(e->mac, sizeof(e->mac), "%s", mac);
}

static const struct conflict_entry *find_entry(const struct conflict_history *h, const struct ip *ip)
{
        for (const struct conflict_entry *e = h->v; e < h->v + h->n; e++)
                if (ip_equal(&e->ip, ip))
                        return e;
        return nullptr;
}

/* Appends an entry for a new IP. The status is written anyway, so expired entries are dropped now. */
static void add_assigned(struct conflict_history *h, const struct conflict_entry *e)
{
        size_t n = 0;

        for (const struct conflict_entry *x = h->v; x < h->v + h->n; x++)
                if (!ip_equal(&x->ip, &e->ip) &&
                        (x->step != CONFLICT_SKIPPED || conflict_is_set_aside(x, e->at.wall_s)))
                        h->v[n++] = *x;
        if (n < ARRAY_LEN(h->v))
                h->v[n++] = *e;
        h->n = n;
}

/* Limits the time for writing the replacement of the IP of the "assigned" entry @e. */
static void limit_write(struct conflict_history *h, const struct conflict_entry *e)
{
        uint64_t by_ms = e->at.monotonic_ms + CONFLICT_NEW_MS;

        h->write_by_ms = h->write_by_ms ? MIN(h->write_by_ms, by_ms) : by_ms;
}

/* Replaces the IP of the "assigned" entry @e if the rules allow it. */
static void skip_or_keep(struct conflict_history *h, struct conflict_entry *e, struct ipam *m,
        const struct request *q, const struct conflict_report *report, const struct conflict_time *now)
{
        const struct conflict_entry assigned = *e;
        uint64_t until_ms = now->monotonic_ms + CONFLICT_SET_ASIDE_S * UINT64_C(1000);

        set_step(e, CONFLICT_KEPT, report->mac, now->wall_s);
        e->is_too_late = !is_new(&assigned, now);
        if (e->is_too_late)
                return;
        if (reason_to_stop(h, e))
                return;
        if (!ipam_replace(m, q, &e->ip, e->mac, now->monotonic_ms, until_ms))
                return;
        e->step = CONFLICT_SKIPPED;
        limit_write(h, &assigned);
}

/* True if the status holds an IP that the allocator chose, but that the Service does not own now. */
static bool has_unowned_choice(
        const struct conflict_history *h, const struct ipam *m, const struct request *q)
{
        for (size_t i = 0; i < q->n_current; i++) {
                const struct conflict_entry *e = find_entry(h, &q->current[i]);
                bool is_choice = e && e->step == CONFLICT_ASSIGNED;

                if (is_choice && !ipam_is_assigned(m, q->key, &e->ip))
                        return true;
        }
        return false;
}

bool conflict_must_follow_status(const struct conflict_history *h, const struct ipam *m,
        const struct request *q, const struct conflict_time *now)
{
        if (q->n_ips > 0)
                return false;
        if (!has_unowned_choice(h, m, q))
                return false;
        for (const struct conflict_entry *e = h->v; e < h->v + h->n; e++) {
                bool is_owner = ipam_is_assigned(m, q->key, &e->ip);
                bool is_unwritten =
                        e->step == CONFLICT_ASSIGNED && !is_owner && ipam_set_aside_for(m, &e->ip);
                bool is_too_late = is_unwritten && !is_new(e, now);
                bool was_written = e->step == CONFLICT_SKIPPED && is_owner;

                if (is_too_late || was_written)
                        return true;
        }
        return false;
}

/* Adds an entry for each IP that the allocator has just chosen. An existing entry keeps its time. Such an IP is not in the
 * status yet, so an announcement of the Service is about another. */
static void add_new_ips(struct conflict_history *h, const struct ipam *m, const struct request *q,
        const struct conflict_time *now)
{
        struct ipam_assignment assigned;

        (void)ipam_get_assignment(m, q->key, &assigned); /* ipam_allocate() has registered the Service. */
        for (size_t i = 0; i < assigned.n; i++) {
                const struct conflict_entry e = { .ip = assigned.ips[i], .at = *now },
                                            *old = find_entry(h, &e.ip);
                bool is_recorded = old && old->step != CONFLICT_SKIPPED;
                bool may_be_replaced = assigned.is_new[i] && !*q->share_key;

                if (may_be_replaced && !is_recorded)
                        add_assigned(h, &e);
        }
}

void conflict_resolve(struct conflict_history *h, struct ipam *m, const struct request *q,
        const struct conflict_evidence *evidence, const struct conflict_time *now)
{
        struct ipam_assignment assigned;
        size_t n = 0;

        (void)ipam_get_assignment(m, q->key, &assigned); /* ipam_allocate() has registered the Service. */
        for (size_t i = 0; i < h->n; i++) {
                struct conflict_entry *e = memmove(&h->v[n], &h->v[i], sizeof(*e));
                bool is_owner = ipam_is_assigned(m, q->key, &e->ip);
                const struct conflict_report *report;
                const char *mac = is_owner ? nullptr : ipam_set_aside_for(m, &e->ip);

                if (e->step != CONFLICT_ASSIGNED) {
                        n += e->step == CONFLICT_SKIPPED || is_owner;
                } else if (is_owner && !counts_as_announced(e, assigned.n, evidence, now)) {
                        report = find_report(e, q, evidence);
                        if (report)
                                skip_or_keep(h, e, m, q, report, now);
                        n++;
                } else if (mac && is_new(e, now)) {
                        /* An earlier plan has replaced the IP, but its write has failed. */
                        limit_write(h, e);
                        set_step(e, CONFLICT_SKIPPED, mac, now->wall_s);
                        n++;
                }
        }
        h->n = n;
        add_new_ips(h, m, q, now);
}
