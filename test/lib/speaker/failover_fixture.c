/* SPDX-License-Identifier: Apache-2.0 */
#include "test/lib/speaker/failover_fixture.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "test/lib/speaker/desired_sets.h"

#define PING_MS  100
#define DEATH_MS 5000
#define META_MS  200
#define BYE_MS   50

struct at { /* what a callback belongs to */
        struct dw *w;
        int i;
};
static struct at ats[DW_NODES];

static const char *name_of(size_t i)
{
        static const char *const names[DW_NODES] = { "n0", "n1", "n2", "n3", "n4", "n5", "n6", "n7" };

        return names[i];
}

static void post(struct dw *w, int to, int from, const struct ip *ip, int what, uint64_t in_ms)
{
        if (w->n_queue == w->cap_queue) {
                w->cap_queue = w->cap_queue ? w->cap_queue * 2 : 256;
                w->queue = realloc(w->queue, w->cap_queue * sizeof(*w->queue));
                ck_assert_ptr_nonnull(w->queue);
        }
        w->queue[w->n_queue++] = (struct dw_message){ w->now_ms + in_ms, to, from, *ip, what };
}

static bool on_lan(const struct dw *w, int i, int lan)
{
        return w->nodes[i].duty && !w->nodes[i].linkless && w->nodes[i].lan == lan;
}

static void tell_lan(struct dw *w, int from, const struct ip *ip, int what)
{
        for (int k = 0; k < (int)w->n; k++)
                if (k != from && !w->nodes[from].linkless && on_lan(w, k, w->nodes[from].lan))
                        post(w, k, from, ip, what, 1);
}

static const struct ip *vip_ip(const struct at *at, size_t vip)
{
        return &at->w->nodes[at->i].set->vips[vip].ip;
}

static void on_own(void *ctx, size_t vip, bool answers)
{
        struct at *at = ctx;

        if (answers)
                tell_lan(at->w, at->i, vip_ip(at, vip), DW_CLAIM);
}

static void on_announce(void *ctx, size_t vip)
{
        struct at *at = ctx;

        at->w->nodes[at->i].again++;
        on_own(ctx, vip, true);
}

static unsigned on_ask(void *ctx, size_t vip, const uint8_t *mac)
{
        struct at *at = ctx;
        struct dw *w = at->w;
        const struct ip *ip = vip_ip(at, vip);
        char text[IP_TEXT_MAX];

        w->asked++;
        for (int k = 0; k < (int)w->n && !w->nodes[at->i].linkless; k++)
                if (k != at->i && on_lan(w, k, w->nodes[at->i].lan) &&
                        (!mac || memcmp(mac, w->nodes[k].mac, 6) == 0))
                        post(w, k, at->i, ip, DW_QUESTION, 1);
        if (w->stranger && strcmp(ip_format(ip, text), w->stranger) == 0 && !mac &&
                w->stranger_lan == w->nodes[at->i].lan)
                post(w, at->i, -1, ip, DW_CLAIM, 2);
        if (w->proxy && !mac)
                post(w, at->i, 0, ip, DW_CLAIM, 2);
        return !w->nodes[at->i].linkless;
}

static void on_event(void *ctx, const struct failover_event *ev)
{
        struct at *at = ctx;
        struct dw_node *n = &at->w->nodes[at->i];

        if (getenv("DW_TRACE")) {
                char text[IP_TEXT_MAX];

                (void)fprintf(stderr, "%8llu n%d type %d %s %s %s\n", (unsigned long long)at->w->now_ms,
                        at->i, ev->type, ip_format(&ev->ip, text), failover_cause_name(ev->cause),
                        ev->node ? ev->node : "-");
        }
        switch (ev->type) {
        case FAILOVER_EVENT_ACQUIRED:
                n->taken[ev->cause]++;
                n->detected_ms = ev->detected_ms;
                n->asked_ms = ev->probed_ms;
                break;
        case FAILOVER_EVENT_LOST:
                n->lost[ev->cause]++;
                n->handed_ms = ev->handover_ms;
                break;
        case FAILOVER_EVENT_BLOCKED: n->held++; break;
        case FAILOVER_EVENT_HANDOVER_DELAYED: n->kept++; break;
        case FAILOVER_EVENT_CONFLICT:
                n->conflicts++;
                n->defied += failover_state_answers(ev->state);
                break;
        case FAILOVER_EVENT_REASSIGNED: n->passed++; break;
        }
}

/* ---- the set ---- */

static struct desired *parse(struct dw *w, const char *lines)
{
        char *copy = strdup(lines), *save = NULL;
        struct desired *d = NULL;

        ck_assert_int_eq(desired_new(&d, 4), 0);
        for (char *one = strtok_r(copy, " ", &save); one; one = strtok_r(NULL, " ", &save)) {
                struct candidate_list_entry places[CANDIDATE_LIST_MAX] = { 0 };
                char *names = strchr(one, '='), *save2 = NULL;
                struct candidate_list *line;
                size_t n = 0;
                struct ip ip;

                *names++ = '\0';
                ck_assert_int_eq(ip_parse(&ip, one), 0);
                ck_assert_int_eq(desired_add(d, &ip, NULL, 0), 0);
                for (char *name = strtok_r(names, ",", &save2); name && n < CANDIDATE_LIST_MAX;
                        name = strtok_r(NULL, ",", &save2))
                        places[n++].node = name;
                ck_assert_int_eq(candidate_list_get(&line, &w->known, places, n), 0);
                desired_set_candidates(d, &ip, line);
        }
        desired_seal(d);
        free(copy);
        return d;
}

/* What a foreign node has is known by positions. */
static void carry_over(struct dw_node *n, const struct desired *next)
{
        bool has[DW_VIPS] = { false };

        for (size_t v = 0; n->set && v < next->n && v < DW_VIPS; v++) {
                const struct desired_vip *old = desired_find(n->set, &next->vips[v].ip);

                has[v] = old && n->has[old - n->set->vips];
        }
        memcpy(n->has, has, sizeof(has));
        memset(n->elected_ms, 0, sizeof(n->elected_ms));
}

void dw_lines(struct dw *w, size_t i, const char *lines)
{
        struct dw_node *n = &w->nodes[i];
        CLEANUP(desired_freep) struct desired *next = parse(w, lines);

        carry_over(n, next);
        sets_adopt(&n->set, w->partial ? sets_between(n->set, next) : TAKE(next), n->duty, w->now_ms);
        n->set->node_ineligible = n->out;
}

/* ---- the ring ---- */

static struct node_meta *meta_of(const struct dw_node *n)
{
        const struct ip_prefix subnet = { { IP_V4, { n->elsewhere ? 172 : 10 } }, 8 };
        struct node_meta_link link = { "eth0", { 0 }, !n->linkless && !n->shaky, !n->linkless && n->shaky, &subnet,
                1 };
        struct node_meta m = { true, n->told.in_failback_delay, n->told.leaving, n->told.ineligible, false, &link, 1 };
        uint8_t bytes[NODE_META_MAX];

        memcpy(link.mac, n->mac, 6);
        return node_meta_decode(bytes, n->foreign ? 0 : node_meta_encode(bytes, &m));
}

static bool reaches(const struct dw *w, size_t a, size_t b)
{
        return w->nodes[a].duty && w->nodes[b].duty && !w->nodes[a].stopped && !w->nodes[b].stopped &&
                w->nodes[a].ring == w->nodes[b].ring;
}

static void tell(struct dw *w, size_t to, size_t about, enum failover_peer_status status)
{
        ck_assert_int_eq(failover_update_peer(w->nodes[to].duty, name_of(about), status,
                                 status == FAILOVER_PEER_ALIVE ? meta_of(&w->nodes[about]) : NULL, w->now_ms),
                0);
}

static void look(struct dw *w, size_t i, size_t k)
{
        struct dw_node *n = &w->nodes[i];

        if (w->nodes[k].left_ms != 0) {
                if (!n->dead[k] && w->now_ms >= w->nodes[k].left_ms)
                        tell(w, i, k, FAILOVER_PEER_LEFT);
                n->dead[k] |= w->now_ms >= w->nodes[k].left_ms;
                return;
        }
        if (reaches(w, i, k)) {
                n->lost_ms[k] = 0;
                if (n->missed[k] && n->watched[k])
                        failover_on_ping_answered(n->duty, name_of(k), w->now_ms);
                n->missed[k] = 0;
                if (n->dead[k])
                        tell(w, i, k, FAILOVER_PEER_ALIVE);
                n->dead[k] = false;
                return;
        }
        if (n->lost_ms[k] == 0)
                n->lost_ms[k] = w->now_ms;
        if (!n->dead[k] && w->now_ms - n->lost_ms[k] >= DEATH_MS) {
                n->dead[k] = true;
                tell(w, i, k, FAILOVER_PEER_DEAD);
        }
}

static void ping(struct dw *w, size_t i)
{
        const char *names[DW_NODES];
        struct dw_node *n = &w->nodes[i];
        size_t count;

        if (failover_get_fast_ping_peers(n->duty, names, DW_NODES, &count)) {
                memset(n->watched, 0, sizeof(n->watched));
                for (size_t c = 0; c < count; c++)
                        n->watched[names[c][1] - '0'] = true;
        }
        for (size_t k = 0; k < w->n; k++)
                if (n->watched[k] && !reaches(w, i, k) && !n->dead[k])
                        failover_on_ping_missed(n->duty, name_of(k), ++n->missed[k], w->now_ms);
}

/* Both hear what the other has to say of itself. */
static void sync_with(struct dw *w, size_t i, size_t k)
{
        if (!reaches(w, i, k))
                return;
        tell(w, i, k, FAILOVER_PEER_ALIVE);
        tell(w, k, i, FAILOVER_PEER_ALIVE);
}

static void spread(struct dw *w, size_t i)
{
        struct dw_node *n = &w->nodes[i];
        const char *disputed = failover_take_conflicting_peer(n->duty);

        if (disputed)
                sync_with(w, i, (size_t)(disputed[1] - '0'));
        if (failover_get_flags(n->duty, &n->told))
                n->flags_ms = w->now_ms + META_MS;
        if (n->flags_ms == 0 || w->now_ms < n->flags_ms)
                return;
        n->flags_ms = 0;
        for (size_t k = 0; k < w->n; k++)
                if (k != i && reaches(w, i, k) && !w->nodes[k].dead[i])
                        tell(w, k, i, FAILOVER_PEER_ALIVE);
}

void dw_link(struct dw *w, size_t i, bool up)
{
        w->nodes[i].linkless = !up;
        failover_set_local_meta(w->nodes[i].duty, meta_of(&w->nodes[i]), w->now_ms);
        w->nodes[i].flags_ms = w->now_ms + META_MS;
}

/* ---- foreign nodes ---- */

static bool is_foreigns(const struct dw *w, size_t i, size_t vip)
{
        const struct desired_vip *v = &w->nodes[i].set->vips[vip];
        size_t k = 0;

        while (k < candidate_list_count(v->candidates) && w->nodes[i].dead[v->candidates->entries[k].node[1] - '0'])
                k++;
        return k < candidate_list_count(v->candidates) && (size_t)(v->candidates->entries[k].node[1] - '0') == i;
}

static void elect(struct dw *w, size_t i)
{
        struct dw_node *n = &w->nodes[i];

        for (size_t v = 0; v < n->set->n && v < DW_VIPS && n->left_ms == 0; v++) {
                if (n->has[v] == is_foreigns(w, i, v)) {
                        n->elected_ms[v] = 0;
                } else if (n->elected_ms[v] == 0) {
                        n->elected_ms[v] = w->now_ms + w->foreign_ms;
                } else if (w->now_ms >= n->elected_ms[v]) {
                        n->has[v] = !n->has[v];
                        n->announced_ms[v] = w->now_ms;
                }
                if (n->has[v] && w->now_ms - n->announced_ms[v] < 5000 &&
                        (w->now_ms - n->announced_ms[v]) % 1100 == 0)
                        tell_lan(w, (int)i, &n->set->vips[v].ip, DW_CLAIM);
        }
}

/* ---- processes ---- */

void dw_init(struct dw *w, size_t n, const char *lines)
{
        *w = (struct dw){ .n = n, .lines = lines, .now_ms = 1000000 };
        w->conf = (struct failover_conf){
                .use_memberlist = true,
                .require_subnet = true,
                .probes = FAILOVER_CONFLICT_PROBES,
                .probe_gap_ms = FAILOVER_PROBE_GAP_MS,
                .handover_ms = 1000,
                .set_answering = on_own,
                .announce = on_announce,
                .probe = on_ask,
                .event = on_event,
        };
        for (size_t i = 0; i < n; i++) {
                w->nodes[i].mac[0] = 2;
                w->nodes[i].mac[5] = (uint8_t)(i + 1);
                w->nodes[i].lan = w->nodes[i].ring = 1;
        }
        w->stranger_lan = 1;
        w->measured = parse(w, lines);
}

void dw_fini(struct dw *w)
{
        for (size_t i = 0; i < w->n; i++)
                dw_kill(w, i);
        free(w->queue);
        w->queue = NULL;
        w->measured = desired_free(w->measured);
        candidate_list_table_fini(&w->known);
}

void dw_start(struct dw *w, size_t i)
{
        struct dw_node *n = &w->nodes[i];

        ats[i] = (struct at){ w, (int)i };
        memset(n->watched, 0, sizeof(n->watched));
        memset(n->has, 0, sizeof(n->has));
        n->left_ms = 0;
        w->conf.node = name_of(i);
        w->conf.ctx = &ats[i];
        ck_assert_int_eq(failover_new(&n->duty, &w->conf, w->now_ms), 0);
        failover_set_local_meta(n->duty, meta_of(n), w->now_ms);
        failover_start_failback_delay(n->duty, w->now_ms);
        if (!w->blind)
                dw_lines(w, i, w->lines);
        (void)failover_get_flags(n->duty, &n->told);
        for (size_t k = 0; k < w->n; k++) {
                n->missed[k] = 0;
                n->lost_ms[k] = 0;
                n->dead[k] = k != i && (w->nodes[k].left_ms != 0 || !reaches(w, i, k));
                if (k == i || !reaches(w, i, k))
                        continue;
                tell(w, i, k, FAILOVER_PEER_ALIVE);
                tell(w, k, i, FAILOVER_PEER_ALIVE);
                if (w->nodes[k].missed[i])
                        failover_on_ping_answered(w->nodes[k].duty, name_of(i), w->now_ms);
                w->nodes[k].missed[i] = 0;
                w->nodes[k].lost_ms[i] = 0;
                w->nodes[k].dead[i] = false;
        }
}

void dw_kill(struct dw *w, size_t i)
{
        w->nodes[i].duty = failover_free(w->nodes[i].duty);
        w->nodes[i].set = desired_free(w->nodes[i].set);
        w->nodes[i].stopped = false;
}

void dw_stop(struct dw *w, size_t i, bool stopped)
{
        w->nodes[i].stopped = stopped;
        if (!stopped)
                failover_on_stall(w->nodes[i].duty, w->now_ms);
}

void dw_leave(struct dw *w, size_t i)
{
        failover_leave(w->nodes[i].duty, w->now_ms);
}

void dw_bye(struct dw *w, size_t i)
{
        w->nodes[i].left_ms = w->now_ms + BYE_MS;
}

/* ---- time ---- */

static void deliver(struct dw *w, const struct dw_message *m)
{
        static const uint8_t foreign[6] = { 0xde, 0xad, 0, 0, 0, 1 };
        struct dw_node *n = &w->nodes[m->to];
        const uint8_t *mac = m->from < 0 ? foreign : w->nodes[m->from].mac;
        const struct desired_vip *v;
        size_t vip;

        if (!n->duty || n->stopped || n->linkless || !n->set)
                return;
        v = desired_find(n->set, &m->ip);
        if (!v)
                return;
        vip = (size_t)(v - n->set->vips);
        if (n->foreign) {
                if (m->what == DW_QUESTION && vip < DW_VIPS && n->has[vip])
                        post(w, m->from, m->to, &m->ip, DW_CLAIM, 1);
                return;
        }
        if (m->what == DW_CLAIM) {
                n->strangers += failover_is_foreign_host(n->duty, vip, mac, w->now_ms);
                failover_on_announcement(n->duty, vip, mac, w->now_ms);
                return;
        }
        if (failover_should_reply(n->duty, vip, mac))
                post(w, m->from, m->to, &m->ip, DW_CLAIM, 1);
        failover_on_request(n->duty, vip, mac, true, n->mac, w->now_ms);
}

static void deliver_due(struct dw *w)
{
        size_t kept = 0, n = w->n_queue;

        for (size_t i = 0; i < n; i++) {
                struct dw_message m = w->queue[i]; /* the queue may grow meanwhile */

                if (m.at_ms <= w->now_ms)
                        deliver(w, &m);
                else
                        w->queue[kept++] = m;
        }
        if (n > 0)
                memmove(w->queue + kept, w->queue + n, (w->n_queue - n) * sizeof(*w->queue));
        w->n_queue -= n - kept;
}

static bool answers(const struct dw_node *n, const struct ip *ip)
{
        const struct desired_vip *v;

        if (!n->duty || n->stopped || n->linkless || !n->set)
                return false;
        v = desired_find(n->set, ip);
        if (!v)
                return false;
        return n->foreign ? n->has[v - n->set->vips]
                          : failover_state_answers(failover_get_state(n->duty, (size_t)(v - n->set->vips)));
}

static int owner_of(const struct dw *w, const struct ip *ip, int lan)
{
        int owner = -1;

        for (size_t i = 0; i < w->n; i++)
                if (w->nodes[i].lan == lan && answers(&w->nodes[i], ip))
                        owner = owner == -1 ? (int)i : -2;
        return owner;
}

static void measure(struct dw *w)
{
        for (size_t v = 0; v < w->measured->n && v < DW_VIPS; v++) {
                const struct ip *ip = &w->measured->vips[v].ip;
                int owner = owner_of(w, ip, 1);
                bool ours = false;

                for (size_t i = 0; i < w->n && owner == -2; i++)
                        ours |= !w->nodes[i].foreign && w->nodes[i].lan == 1 && answers(&w->nodes[i], ip);
                w->silent_ms[v] += owner == -1;
                w->double_ms[v] += ours;
        }
}

void dw_run(struct dw *w, uint64_t ms)
{
        for (uint64_t end = w->now_ms + ms; w->now_ms < end;) {
                w->now_ms++;
                deliver_due(w);
                for (size_t i = 0; i < w->n; i++) {
                        if (!w->nodes[i].duty || w->nodes[i].stopped)
                                continue;
                        for (size_t k = 0; k < w->n; k++)
                                if (k != i)
                                        look(w, i, k);
                        if (w->nodes[i].foreign) {
                                elect(w, i);
                                continue;
                        }
                        if (w->now_ms % PING_MS == i * 7)
                                ping(w, i);
                        if (w->now_ms >= failover_deadline(w->nodes[i].duty))
                                failover_tick(w->nodes[i].duty, w->now_ms);
                        spread(w, i);
                }
                measure(w);
        }
}

void dw_measure(struct dw *w)
{
        memset(w->silent_ms, 0, sizeof(w->silent_ms));
        memset(w->double_ms, 0, sizeof(w->double_ms));
}

void dw_three(struct dw *w, const char *lines)
{
        dw_init(w, 3, lines);
        for (size_t i = 0; i < 3; i++)
                dw_start(w, i);
        dw_run(w, 1000);
        for (const struct desired_vip *v = w->measured->vips; v < w->measured->vips + w->measured->n; v++)
                ck_assert_int_eq(owner_of(w, &v->ip, 1), v->candidates->entries[0].node[1] - '0');
        dw_measure(w);
}

bool dw_answers(const struct dw *w, size_t i, const char *text)
{
        struct ip ip;

        ck_assert_int_eq(ip_parse(&ip, text), 0);
        return answers(&w->nodes[i], &ip);
}

int dw_owner(const struct dw *w, const char *text, int lan)
{
        struct ip ip;

        ck_assert_int_eq(ip_parse(&ip, text), 0);
        return owner_of(w, &ip, lan);
}
