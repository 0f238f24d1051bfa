/* SPDX-License-Identifier: Apache-2.0 */
/* Implements report_pace.h. Pure: no I/O, clock or logging. */
#include "speaker/bgp/status/report_pace.h"

#include "common/base/alloc.h"
#include "common/base/fnv.h"

static uint64_t hash_counts(const struct nodereport_bgp *report)
{
        uint64_t h = FNV_BASIS;

        for (size_t i = 0; i < report->n_sessions; i++)
                h = fnv_bytes(h, &report->sessions[i].n_prefixes, sizeof(uint32_t));
        return h;
}

/* Hashes all but the counts. Whether a session carries any prefix at all is a fact too. */
static uint64_t hash_facts(const struct nodereport_bgp *report)
{
        CLEANUP(freep)
        struct nodereport_session *sessions = xcalloc(report->n_sessions + 1, sizeof(*sessions));
        CLEANUP(buf_fini) struct buf text = {};
        struct nodereport_bgp facts = *report;

        for (size_t i = 0; i < report->n_sessions; i++) {
                sessions[i] = report->sessions[i];
                sessions[i].n_prefixes = sessions[i].n_prefixes > 0;
        }
        facts.sessions = sessions;
        nodereport_bgp_encode(&text, &facts);
        return fnv_text(FNV_BASIS, buf_str(&text));
}

uint64_t bgp_report_pace_deadline(const struct bgp_report_pace *p)
{
        const uint64_t due_ms =
                MIN(p->last_change_ms + BGP_REPORT_SETTLE_MS, p->first_change_ms + BGP_REPORT_MAX_DELAY_MS);

        return p->is_delayed ? MAX(due_ms, p->not_before_ms) : UINT64_MAX;
}

static void note_counts(struct bgp_report_pace *p, uint64_t counts, uint64_t now_ms)
{
        if (counts == p->counts)
                return;
        if (!p->is_delayed)
                p->first_change_ms = now_ms;
        p->is_delayed = true;
        p->last_change_ms = now_ms;
        p->counts = counts;
}

bool bgp_report_pace_offer(struct bgp_report_pace *p, const struct nodereport_bgp *report, uint64_t now_ms)
{
        const uint64_t facts = hash_facts(report);

        note_counts(p, hash_counts(report), now_ms);
        if (facts == p->facts) {
                if (now_ms < bgp_report_pace_deadline(p))
                        return false;
                p->not_before_ms = now_ms + BGP_REPORT_INTERVAL_MS;
        }
        p->facts = facts;
        p->is_delayed = false;
        return true;
}
