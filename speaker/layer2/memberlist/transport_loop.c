/* SPDX-License-Identifier: Apache-2.0 */
/* The work that a member does from the libuv loop: delivering events, running its timer, dialing the peers to
 * join, and freeing the member after its last handle has closed.
 *
 * Events that the state machine emits during a call are queued and delivered later from the loop, so the
 * event callback may call any function. Every libuv callback ends with memberlist_finish_callback(). */
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/runtime/timer.h"
#include "speaker/layer2/memberlist/transport_internal.h"

constexpr int EVENTS_PER_BATCH = 256; /* events delivered before the loop polls the sockets again */
constexpr int EVENTS_MAX = 4096; /* Queue limit. On overflow, the caller is told to re-read all members. */

struct memberlist_queued_event {
        struct memberlist_queued_event *next;
        struct swim_event ev;
        struct swim_member member;
        char bytes[]; /* storage for the member name, the message and the metadata */
};

/* ---- Events ---- */

void memberlist_queue_event(void *ctx, const struct swim_event *ev)
{
        struct memberlist *ml = ctx;
        size_t n_name = ev->member ? strlen(ev->member->name) + 1 : 0;
        size_t n_message = ev->message ? strlen(ev->message) + 1 : 0;
        size_t n_meta = ev->member ? ev->member->n_meta : 0;
        struct memberlist_queued_event *q;

        if (ml->n_events >= EVENTS_MAX) {
                ml->events_lost = true;
                return;
        }
        q = xmalloc(sizeof(*q) + n_name + n_message + n_meta);
        q->next = nullptr;
        q->ev = *ev;
        if (n_message > 0)
                q->ev.message = memcpy(q->bytes + n_name, ev->message, n_message);
        if (ev->member) {
                q->member = *ev->member;
                q->member.name = memcpy(q->bytes, ev->member->name, n_name);
                q->member.meta = (uint8_t *)q->bytes + n_name + n_message;
                if (n_meta > 0)
                        memcpy(q->bytes + n_name + n_message, ev->member->meta, n_meta);
                q->ev.member = &q->member;
        }
        *ml->events_end = q;
        ml->events_end = &q->next;
        ml->n_events++;
}

static struct memberlist_queued_event *pop_event(struct memberlist *ml)
{
        struct memberlist_queued_event *q = ml->events;

        if (!q)
                return nullptr;
        assert(ml->n_events > 0);
        ml->events = q->next;
        ml->n_events--;
        if (!ml->events)
                ml->events_end = &ml->events;
        return q;
}

static void dispatch_events(struct memberlist *ml)
{
        for (unsigned n = 0; n < EVENTS_PER_BATCH && !ml->closer.closing; n++) {
                struct memberlist_queued_event *q = pop_event(ml);

                if (!q)
                        break;
                if (q->ev.type == SWIM_CONFLICT && q->ev.message)
                        memberlist_warn(ml, MEMBERLIST_WARN_CONFLICT,
                                "memberlist: two members are named %s: %s", q->ev.member->name,
                                q->ev.message);
                if (ml->conf.event)
                        /* The callback may close the member; q stays valid. */
                        ml->conf.event(ml->conf.ctx, &q->ev);
                free(q);
        }
        if (ml->events_lost && !ml->closer.closing) {
                ml->events_lost = false;
                if (ml->conf.event)
                        ml->conf.event(ml->conf.ctx, &(struct swim_event){ .type = SWIM_UPDATE });
        }
}

/* ---- Timer ---- */

static void on_timer(uv_timer_t *t);

void memberlist_arm_timer(struct memberlist *ml)
{
        uint64_t now = uv_now(ml->loop), due = swim_deadline(ml->swim);

        assert(!ml->closer.closing);
        if (!ml->leaving && !ml->conf.paused)
                due = MIN(due, join_deadline(&ml->joins));
        if (ml->leaving && !ml->leave_finished)
                due = swim_leave_done(ml->swim) ? now : MIN(due, ml->leave_due_ms);
        if (ml->metrics.reg)
                due = MIN(due, ml->metrics.next_sync_ms);
        if (ml->events || ml->events_lost || ml->metrics.pending_warning[0])
                due = now;
        if (due == UINT64_MAX)
                (void)uv_timer_stop(&ml->timer);
        else
                timer_at(&ml->timer, on_timer, due);
}

/* Completes a leave once the broadcast is done or the timeout has expired. */
static void finish_leave(struct memberlist *ml)
{
        void (*left)(void *ctx) = ml->on_left;

        if (!ml->leaving || ml->leave_finished ||
                (uv_now(ml->loop) < ml->leave_due_ms && !swim_leave_done(ml->swim)))
                return;
        ml->leave_finished = true;
        log_info("left memberlist cluster", F_STR("component", "Memberlist"));
        if (left)
                left(ml->on_left_ctx);
}

void memberlist_finish_callback(struct memberlist *ml)
{
        if (!ml->closer.closing)
                dispatch_events(ml);
        if (!ml->closer.closing)
                memberlist_flush_warning(ml);
        if (!ml->closer.closing)
                finish_leave(ml);
        if (!ml->closer.closing)
                memberlist_arm_timer(ml);
}

struct member_addresses {
        struct swim_addr *list;
        size_t n;
};

static int compare_by_address(const void *pa, const void *pb)
{
        const struct swim_addr *a = pa, *b = pb;
        int r = ip_cmp(&a->ip, &b->ip);

        return r != 0 ? r : (a->port > b->port) - (a->port < b->port);
}

static bool is_member(void *ctx, const struct swim_addr *at)
{
        struct member_addresses *a = ctx;

        return a->n > 0 && bsearch(at, a->list, a->n, sizeof(*at), compare_by_address) != nullptr;
}

/* Dials the peers that are not members. */
static void run_joins(struct memberlist *ml)
{
        uint64_t now = uv_now(ml->loop), timeout = MAX(ml->conf.tuning.tcp_timeout / 5, 1u);
        struct member_addresses a = {};
        struct swim_member m;
        struct swim_addr to;

        if (now < join_deadline(&ml->joins) || ml->leaving || ml->conf.paused)
                return;
        a.list = xcalloc(swim_member_count(ml->swim) + 1, sizeof(*a.list));
        for (size_t i = 0; swim_member_at(ml->swim, i, &m); i++)
                if (m.self || m.status == SWIM_ALIVE || m.status == SWIM_SUSPECT)
                        a.list[a.n++] = m.addr;
        qsort(a.list, a.n, sizeof(*a.list), compare_by_address);
        while (ml->n_outbound < MEMBERLIST_CONNS_MAX && join_next(&ml->joins, is_member, &a, now, &to))
                if (memberlist_tcp_push_pull(ml, &to, true, timeout) < 0)
                        join_done(&ml->joins, &to, JOIN_UNREACHABLE, now);
        if (ml->n_outbound >= MEMBERLIST_CONNS_MAX)
                /* Scan again soon, when some connections have finished. */
                ml->joins.next_scan_ms = now + JOIN_SCAN_INTERVAL_MS / 10;
        free(a.list);
}

static void on_timer(uv_timer_t *t)
{
        struct memberlist *ml = t->data;

        if (ml->closer.closing)
                return;
        if (uv_now(ml->loop) >= swim_deadline(ml->swim))
                swim_tick(ml->swim, uv_now(ml->loop));
        run_joins(ml);
        memberlist_metrics_sync(ml);
        memberlist_finish_callback(ml);
}

/* ---- Freeing ---- */

void memberlist_destroy(void *memberlist)
{
        struct memberlist *ml = memberlist;
        struct memberlist_queued_event *q;

        assert(!ml->conns);
        assert(ml->n_inbound == 0 && ml->n_outbound == 0 && ml->buffered == 0);
        while ((q = pop_event(ml)))
                free(q);
        ml->swim = swim_free(ml->swim);
        join_list_fini(&ml->joins);
        buf_fini(&ml->scratch);
        buf_fini(&ml->udp_out);
        buf_fini(&ml->user_out);
        buf_fini(&ml->unsealed);
        memberlist_cipher_reset(&ml->cipher);
        keyring_wipe(&ml->conf.keys);
        free(ml->udp_in);
        free(ml->tcp_in);
        free(ml->name);
        free(ml->label);
        free(ml);
}
