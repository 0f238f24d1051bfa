/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the simulated nodes, LAN and membership of failover_fixture.h. */
#include "test/lib/speaker/failover_fixture.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "test/lib/speaker/desired_sets.h"

#define PING_MS  100
#define DEATH_MS 5000
#define META_MS  200
#define LEAVE_MS 50

struct callback_ctx { /* The context of one node's callbacks. */
        struct failover_fixture *w;
        int i;
};
static struct callback_ctx callback_ctxs[FAILOVER_FIXTURE_NODES];

static const char *name_of(size_t i)
{
        static const char *const names[FAILOVER_FIXTURE_NODES] = { "n0", "n1", "n2", "n3", "n4", "n5", "n6",
                "n7" };

        return names[i];
}

static void enqueue_frame(
        struct failover_fixture *w, int to, int from, const struct ip *ip, int type, uint64_t in_ms)
{
        if (w->n_queue == w->cap_queue) {
                w->cap_queue = w->cap_queue ? w->cap_queue * 2 : 256;
                w->queue = realloc(w->queue, w->cap_queue * sizeof(*w->queue));
                ck_assert_ptr_nonnull(w->queue);
        }
        w->queue[w->n_queue++] = (struct failover_fixture_message){ w->now_ms + in_ms, to, from, *ip, type };
}

static bool on_lan(const struct failover_fixture *w, int i, int lan)
{
        return w->nodes[i].failover && !w->nodes[i].no_carrier && w->nodes[i].lan == lan;
}

static void broadcast_frame(struct failover_fixture *w, int from, const struct ip *ip, int type)
{
        for (int k = 0; k < (int)w->n; k++)
                if (k != from && !w->nodes[from].no_carrier && on_lan(w, k, w->nodes[from].lan))
                        enqueue_frame(w, k, from, ip, type, 1);
}

static const struct ip *vip_ip(const struct callback_ctx *cb, size_t vip)
{
        return &cb->w->nodes[cb->i].set->vips[vip].ip;
}

static void on_set_answering(void *ctx, size_t vip, bool answers)
{
        struct callback_ctx *cb = ctx;

        if (answers)
                broadcast_frame(cb->w, cb->i, vip_ip(cb, vip), FAILOVER_FIXTURE_CLAIM);
}

static void on_announce(void *ctx, size_t vip)
{
        struct callback_ctx *cb = ctx;

        cb->w->nodes[cb->i].reannounced++;
        on_set_answering(ctx, vip, true);
}

static unsigned on_probe(void *ctx, size_t vip, const uint8_t *mac)
{
        struct callback_ctx *cb = ctx;
        struct failover_fixture *w = cb->w;
        const struct ip *ip = vip_ip(cb, vip);
        char text[IP_TEXT_MAX];

        w->n_probes++;
        for (int k = 0; k < (int)w->n && !w->nodes[cb->i].no_carrier; k++)
                if (k != cb->i && on_lan(w, k, w->nodes[cb->i].lan) &&
                        (!mac || memcmp(mac, w->nodes[k].mac, 6) == 0))
                        enqueue_frame(w, k, cb->i, ip, FAILOVER_FIXTURE_PROBE, 1);
        if (w->foreign_ip && strcmp(ip_format(ip, text), w->foreign_ip) == 0 && !mac &&
                w->foreign_lan == w->nodes[cb->i].lan)
                enqueue_frame(w, cb->i, -1, ip, FAILOVER_FIXTURE_CLAIM, 2);
        if (w->proxy && !mac)
                enqueue_frame(w, cb->i, 0, ip, FAILOVER_FIXTURE_CLAIM, 2);
        return !w->nodes[cb->i].no_carrier;
}

static void on_event(void *ctx, const struct failover_event *ev)
{
        struct callback_ctx *cb = ctx;
        struct failover_fixture_node *n = &cb->w->nodes[cb->i];

        if (getenv("DW_TRACE")) {
                char text[IP_TEXT_MAX];

                (void)fprintf(stderr, "%8llu n%d type %d %s %s %s\n", (unsigned long long)cb->w->now_ms,
                        cb->i, ev->type, ip_format(&ev->ip, text), failover_cause_name(ev->cause),
                        ev->node ? ev->node : "-");
        }
        switch (ev->type) {
        case FAILOVER_EVENT_ACQUIRED:
                n->acquired[ev->cause]++;
                n->detected_ms = ev->detected_ms;
                n->probed_ms = ev->probed_ms;
                break;
        case FAILOVER_EVENT_LOST:
                n->lost[ev->cause]++;
                n->handover_ms = ev->handover_ms;
                break;
        case FAILOVER_EVENT_BLOCKED: n->blocked++; break;
        case FAILOVER_EVENT_HANDOVER_DELAYED: n->handovers_delayed++; break;
        case FAILOVER_EVENT_CONFLICT:
                n->conflicts++;
                n->conflicts_while_active += failover_state_answers(ev->state);
                break;
        case FAILOVER_EVENT_PROXY_ARP:
        case FAILOVER_EVENT_NOT_FORWARDING: break;
        case FAILOVER_EVENT_REASSIGNED: n->reassigned++; break;
        }
}

/* ---- Desired sets ---- */

static struct desired *parse_desired(struct failover_fixture *w, const char *candidates)
{
        char *copy = strdup(candidates), *save = NULL;
        struct desired *d = NULL;

        ck_assert_int_eq(desired_new(&d, 4), 0);
        for (char *one = strtok_r(copy, " ", &save); one; one = strtok_r(NULL, " ", &save)) {
                struct candidate_list_entry entries[CANDIDATE_LIST_MAX] = { 0 };
                char *names = strchr(one, '='), *save2 = NULL;
                struct candidate_list *list;
                size_t n = 0;
                struct ip ip;

                *names++ = '\0';
                ck_assert_int_eq(ip_parse(&ip, one), 0);
                ck_assert_int_eq(desired_add(d, &ip, NULL, 0), 0);
                for (char *name = strtok_r(names, ",", &save2); name && n < CANDIDATE_LIST_MAX;
                        name = strtok_r(NULL, ",", &save2))
                        entries[n++].node = name;
                ck_assert_int_eq(candidate_list_get(&list, &w->candidate_lists, entries, n), 0);
                desired_set_candidates(d, &ip, list);
        }
        desired_seal(d);
        free(copy);
        return d;
}

/* A legacy node's state is stored by VIP index, so move it to the indexes of the new set. */
static void remap_legacy_state(struct failover_fixture_node *n, const struct desired *next)
{
        bool has[FAILOVER_FIXTURE_VIPS] = { false };

        for (size_t v = 0; n->set && v < next->n && v < FAILOVER_FIXTURE_VIPS; v++) {
                const struct desired_vip *old = desired_find(n->set, &next->vips[v].ip);

                has[v] = old && n->answering[old - n->set->vips];
        }
        memcpy(n->answering, has, sizeof(has));
        memset(n->elected_ms, 0, sizeof(n->elected_ms));
}

void failover_fixture_set_candidates(struct failover_fixture *w, size_t i, const char *candidates)
{
        struct failover_fixture_node *n = &w->nodes[i];
        CLEANUP(desired_freep) struct desired *next = parse_desired(w, candidates);

        remap_legacy_state(n, next);
        desired_sets_apply(
                &n->set, w->partial ? desired_sets_diff(n->set, next) : TAKE(next), n->failover, w->now_ms);
        n->set->node_ineligible = n->ineligible;
}

/* ---- Membership ---- */

static struct node_meta *meta_of(const struct failover_fixture_node *n)
{
        const struct ip_prefix subnet = { { IP_V4, { n->other_subnet ? 172 : 10 } }, 8 };
        struct node_meta_link link = { "eth0", { 0 }, !n->no_carrier && !n->dampened,
                !n->no_carrier && n->dampened, &subnet, 1 };
        struct node_meta m = { true, n->advertised_flags.in_failback_delay, n->advertised_flags.leaving,
                n->advertised_flags.ineligible, false, &link, 1 };
        uint8_t bytes[NODE_META_MAX];

        memcpy(link.mac, n->mac, 6);
        return node_meta_decode(bytes, n->legacy ? 0 : node_meta_encode(bytes, &m));
}

static bool reaches(const struct failover_fixture *w, size_t a, size_t b)
{
        return w->nodes[a].failover && w->nodes[b].failover && !w->nodes[a].stopped && !w->nodes[b].stopped &&
                w->nodes[a].gossip_partition == w->nodes[b].gossip_partition;
}

static void update_peer(struct failover_fixture *w, size_t to, size_t about, enum failover_peer_status status)
{
        ck_assert_int_eq(failover_update_peer(w->nodes[to].failover, name_of(about), status,
                                 status == FAILOVER_PEER_ALIVE ? meta_of(&w->nodes[about]) : NULL, w->now_ms),
                0);
}

static void update_peer_status(struct failover_fixture *w, size_t i, size_t k)
{
        struct failover_fixture_node *n = &w->nodes[i];

        if (w->nodes[k].left_ms != 0) {
                if (!n->dead[k] && w->now_ms >= w->nodes[k].left_ms)
                        update_peer(w, i, k, FAILOVER_PEER_LEFT);
                n->dead[k] |= w->now_ms >= w->nodes[k].left_ms;
                return;
        }
        if (reaches(w, i, k)) {
                n->lost_ms[k] = 0;
                if (n->missed[k] && n->fast_pinged[k])
                        failover_on_ping_answered(n->failover, name_of(k), w->now_ms);
                n->missed[k] = 0;
                if (n->dead[k])
                        update_peer(w, i, k, FAILOVER_PEER_ALIVE);
                n->dead[k] = false;
                return;
        }
        if (n->lost_ms[k] == 0)
                n->lost_ms[k] = w->now_ms;
        if (!n->dead[k] && w->now_ms - n->lost_ms[k] >= DEATH_MS) {
                n->dead[k] = true;
                update_peer(w, i, k, FAILOVER_PEER_DEAD);
        }
}

static void send_fast_pings(struct failover_fixture *w, size_t i)
{
        const char *names[FAILOVER_FIXTURE_NODES];
        struct failover_fixture_node *n = &w->nodes[i];
        size_t count;

        if (failover_get_fast_ping_peers(n->failover, names, FAILOVER_FIXTURE_NODES, &count)) {
                memset(n->fast_pinged, 0, sizeof(n->fast_pinged));
                for (size_t c = 0; c < count; c++)
                        n->fast_pinged[names[c][1] - '0'] = true;
        }
        for (size_t k = 0; k < w->n; k++)
                if (n->fast_pinged[k] && !reaches(w, i, k) && !n->dead[k])
                        failover_on_ping_missed(n->failover, name_of(k), ++n->missed[k], w->now_ms);
}

/* Simulates a push/pull: each of the two nodes receives the other's current metadata. */
static void push_pull(struct failover_fixture *w, size_t i, size_t k)
{
        if (!reaches(w, i, k))
                return;
        update_peer(w, i, k, FAILOVER_PEER_ALIVE);
        update_peer(w, k, i, FAILOVER_PEER_ALIVE);
}

static void gossip_flags(struct failover_fixture *w, size_t i)
{
        struct failover_fixture_node *n = &w->nodes[i];
        const char *disputed = failover_take_conflicting_peer(n->failover);

        if (disputed)
                push_pull(w, i, (size_t)(disputed[1] - '0'));
        if (failover_get_flags(n->failover, &n->advertised_flags))
                n->flags_ms = w->now_ms + META_MS;
        if (n->flags_ms == 0 || w->now_ms < n->flags_ms)
                return;
        n->flags_ms = 0;
        for (size_t k = 0; k < w->n; k++)
                if (k != i && reaches(w, i, k) && !w->nodes[k].dead[i])
                        update_peer(w, k, i, FAILOVER_PEER_ALIVE);
}

void failover_fixture_set_link(struct failover_fixture *w, size_t i, bool up)
{
        w->nodes[i].no_carrier = !up;
        failover_set_local_meta(w->nodes[i].failover, meta_of(&w->nodes[i]), w->now_ms);
        w->nodes[i].flags_ms = w->now_ms + META_MS;
}

/* ---- Legacy speakers ---- */

static bool is_first_alive_candidate(const struct failover_fixture *w, size_t i, size_t vip)
{
        const struct desired_vip *v = &w->nodes[i].set->vips[vip];
        size_t k = 0;

        while (k < candidate_list_count(v->candidates) &&
                w->nodes[i].dead[v->candidates->entries[k].node[1] - '0'])
                k++;
        return k < candidate_list_count(v->candidates) &&
                (size_t)(v->candidates->entries[k].node[1] - '0') == i;
}

static void run_legacy_speaker(struct failover_fixture *w, size_t i)
{
        struct failover_fixture_node *n = &w->nodes[i];

        for (size_t v = 0; v < n->set->n && v < FAILOVER_FIXTURE_VIPS && n->left_ms == 0; v++) {
                if (n->answering[v] == is_first_alive_candidate(w, i, v)) {
                        n->elected_ms[v] = 0;
                } else if (n->elected_ms[v] == 0) {
                        n->elected_ms[v] = w->now_ms + w->legacy_delay_ms;
                } else if (w->now_ms >= n->elected_ms[v]) {
                        n->answering[v] = !n->answering[v];
                        n->announced_ms[v] = w->now_ms;
                }
                if (n->answering[v] && w->now_ms - n->announced_ms[v] < 5000 &&
                        (w->now_ms - n->announced_ms[v]) % 1100 == 0)
                        broadcast_frame(w, (int)i, &n->set->vips[v].ip, FAILOVER_FIXTURE_CLAIM);
        }
}

/* ---- Starting and stopping nodes ---- */

void failover_fixture_init(struct failover_fixture *w, size_t n, const char *candidates)
{
        *w = (struct failover_fixture){ .n = n, .candidates = candidates, .now_ms = 1000000 };
        w->conf = (struct failover_conf){
                .use_memberlist = true,
                .require_subnet = true,
                .probes = FAILOVER_CONFLICT_PROBES,
                .probe_gap_ms = FAILOVER_PROBE_GAP_MS,
                .handover_ms = 1000,
                .set_answering = on_set_answering,
                .announce = on_announce,
                .probe = on_probe,
                .event = on_event,
        };
        for (size_t i = 0; i < n; i++) {
                w->nodes[i].mac[0] = 2;
                w->nodes[i].mac[5] = (uint8_t)(i + 1);
                w->nodes[i].lan = w->nodes[i].gossip_partition = 1;
        }
        w->foreign_lan = 1;
        w->measured = parse_desired(w, candidates);
}

void failover_fixture_fini(struct failover_fixture *w)
{
        for (size_t i = 0; i < w->n; i++)
                failover_fixture_kill(w, i);
        free(w->queue);
        w->queue = NULL;
        w->measured = desired_free(w->measured);
        candidate_list_table_fini(&w->candidate_lists);
}

void failover_fixture_start(struct failover_fixture *w, size_t i)
{
        struct failover_fixture_node *n = &w->nodes[i];

        callback_ctxs[i] = (struct callback_ctx){ w, (int)i };
        memset(n->fast_pinged, 0, sizeof(n->fast_pinged));
        memset(n->answering, 0, sizeof(n->answering));
        n->left_ms = 0;
        w->conf.node = name_of(i);
        w->conf.ctx = &callback_ctxs[i];
        ck_assert_int_eq(failover_new(&n->failover, &w->conf, w->now_ms), 0);
        failover_set_local_meta(n->failover, meta_of(n), w->now_ms);
        failover_start_failback_delay(n->failover, w->now_ms);
        if (!w->start_without_set)
                failover_fixture_set_candidates(w, i, w->candidates);
        (void)failover_get_flags(n->failover, &n->advertised_flags);
        for (size_t k = 0; k < w->n; k++) {
                n->missed[k] = 0;
                n->lost_ms[k] = 0;
                n->dead[k] = k != i && (w->nodes[k].left_ms != 0 || !reaches(w, i, k));
                if (k == i || !reaches(w, i, k))
                        continue;
                update_peer(w, i, k, FAILOVER_PEER_ALIVE);
                update_peer(w, k, i, FAILOVER_PEER_ALIVE);
                if (w->nodes[k].missed[i])
                        failover_on_ping_answered(w->nodes[k].failover, name_of(i), w->now_ms);
                w->nodes[k].missed[i] = 0;
                w->nodes[k].lost_ms[i] = 0;
                w->nodes[k].dead[i] = false;
        }
}

void failover_fixture_kill(struct failover_fixture *w, size_t i)
{
        w->nodes[i].failover = failover_free(w->nodes[i].failover);
        w->nodes[i].set = desired_free(w->nodes[i].set);
        w->nodes[i].stopped = false;
}

void failover_fixture_stop(struct failover_fixture *w, size_t i, bool stopped)
{
        w->nodes[i].stopped = stopped;
        if (!stopped)
                failover_on_stall(w->nodes[i].failover, w->now_ms);
}

void failover_fixture_leave(struct failover_fixture *w, size_t i)
{
        failover_leave(w->nodes[i].failover, w->now_ms);
}

void failover_fixture_send_leave(struct failover_fixture *w, size_t i)
{
        w->nodes[i].left_ms = w->now_ms + LEAVE_MS;
}

/* ---- Advancing the clock ---- */

static void deliver(struct failover_fixture *w, const struct failover_fixture_message *m)
{
        static const uint8_t foreign[6] = { 0xde, 0xad, 0, 0, 0, 1 };
        struct failover_fixture_node *n = &w->nodes[m->to];
        const uint8_t *mac = m->from < 0 ? foreign : w->nodes[m->from].mac;
        const struct desired_vip *v;
        size_t vip;

        if (!n->failover || n->stopped || n->no_carrier || !n->set)
                return;
        v = desired_find(n->set, &m->ip);
        if (!v)
                return;
        vip = (size_t)(v - n->set->vips);
        if (n->legacy) {
                if (m->type == FAILOVER_FIXTURE_PROBE && vip < FAILOVER_FIXTURE_VIPS && n->answering[vip])
                        enqueue_frame(w, m->from, m->to, &m->ip, FAILOVER_FIXTURE_CLAIM, 1);
                return;
        }
        if (m->type == FAILOVER_FIXTURE_CLAIM) {
                n->foreign_claims += failover_is_foreign_host(n->failover, vip, mac, w->now_ms);
                failover_on_announcement(n->failover, vip, mac, w->now_ms);
                return;
        }
        if (failover_should_reply(n->failover, vip, mac))
                enqueue_frame(w, m->from, m->to, &m->ip, FAILOVER_FIXTURE_CLAIM, 1);
        failover_on_request(n->failover, vip, mac, true, n->mac, w->now_ms);
}

static void deliver_due(struct failover_fixture *w)
{
        size_t kept = 0, n = w->n_queue;

        for (size_t i = 0; i < n; i++) {
                struct failover_fixture_message m =
                        w->queue[i]; /* a copy, because deliver() may grow the queue */

                if (m.at_ms <= w->now_ms)
                        deliver(w, &m);
                else
                        w->queue[kept++] = m;
        }
        if (n > 0)
                memmove(w->queue + kept, w->queue + n, (w->n_queue - n) * sizeof(*w->queue));
        w->n_queue -= n - kept;
}

static bool answers(const struct failover_fixture_node *n, const struct ip *ip)
{
        const struct desired_vip *v;

        if (!n->failover || n->stopped || n->no_carrier || !n->set)
                return false;
        v = desired_find(n->set, ip);
        if (!v)
                return false;
        return n->legacy
                ? n->answering[v - n->set->vips]
                : failover_state_answers(failover_get_state(n->failover, (size_t)(v - n->set->vips)));
}

static int owner_of(const struct failover_fixture *w, const struct ip *ip, int lan)
{
        int owner = -1;

        for (size_t i = 0; i < w->n; i++)
                if (w->nodes[i].lan == lan && answers(&w->nodes[i], ip))
                        owner = owner == -1 ? (int)i : -2;
        return owner;
}

static void measure(struct failover_fixture *w)
{
        for (size_t v = 0; v < w->measured->n && v < FAILOVER_FIXTURE_VIPS; v++) {
                const struct ip *ip = &w->measured->vips[v].ip;
                int owner = owner_of(w, ip, 1);
                bool native_answers = false;

                for (size_t i = 0; i < w->n && owner == -2; i++)
                        native_answers |=
                                !w->nodes[i].legacy && w->nodes[i].lan == 1 && answers(&w->nodes[i], ip);
                w->silent_ms[v] += owner == -1;
                w->double_ms[v] += native_answers;
        }
}

void failover_fixture_run(struct failover_fixture *w, uint64_t ms)
{
        for (uint64_t end = w->now_ms + ms; w->now_ms < end;) {
                w->now_ms++;
                deliver_due(w);
                for (size_t i = 0; i < w->n; i++) {
                        if (!w->nodes[i].failover || w->nodes[i].stopped)
                                continue;
                        for (size_t k = 0; k < w->n; k++)
                                if (k != i)
                                        update_peer_status(w, i, k);
                        if (w->nodes[i].legacy) {
                                run_legacy_speaker(w, i);
                                continue;
                        }
                        if (w->now_ms % PING_MS == i * 7)
                                send_fast_pings(w, i);
                        if (w->now_ms >= failover_deadline(w->nodes[i].failover))
                                failover_tick(w->nodes[i].failover, w->now_ms);
                        gossip_flags(w, i);
                }
                measure(w);
        }
}

void failover_fixture_measure(struct failover_fixture *w)
{
        memset(w->silent_ms, 0, sizeof(w->silent_ms));
        memset(w->double_ms, 0, sizeof(w->double_ms));
}

void failover_fixture_start_three(struct failover_fixture *w, const char *candidates)
{
        failover_fixture_init(w, 3, candidates);
        for (size_t i = 0; i < 3; i++)
                failover_fixture_start(w, i);
        failover_fixture_run(w, 1000);
        for (const struct desired_vip *v = w->measured->vips; v < w->measured->vips + w->measured->n; v++)
                ck_assert_int_eq(owner_of(w, &v->ip, 1), v->candidates->entries[0].node[1] - '0');
        failover_fixture_measure(w);
}

bool failover_fixture_answers(const struct failover_fixture *w, size_t i, const char *text)
{
        struct ip ip;

        ck_assert_int_eq(ip_parse(&ip, text), 0);
        return answers(&w->nodes[i], &ip);
}

int failover_fixture_owner(const struct failover_fixture *w, const char *text, int lan)
{
        struct ip ip;

        ck_assert_int_eq(ip_parse(&ip, text), 0);
        return owner_of(w, &ip, lan);
}
