/* SPDX-License-Identifier: Apache-2.0 */
/* Implements l2report.h. Each type of dataplane event replaces one whole section of the report. Each
 * section has its own arena, so that it can be freed independently of the others. */
#include "speaker/layer2/status/l2report.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/base/alloc.h"
#include "common/runtime/closer.h"
#include "common/runtime/wall_clock.h"
#include "speaker/layer2/status/bind_address.h"
#include "speaker/layer2/status/kernel_arp.h"

/* Delay for a conflict at the first use of a VIP, because the Service is down until the controller reads it. */
constexpr int FIRST_USE_DEBOUNCE_MS = 200;
/* arp_ignore is polled, because the kernel sends no notification when it changes. */
constexpr int KERNEL_CHECK_MS = 30000;
constexpr int SUBNETS_MAX = 16;

enum l2report_section {
        SECTION_IFACES,
        SECTION_MEMBERS,
        SECTION_SELF,
        SECTION_KERNEL,
        SECTION_MOVES,
        SECTION_WATCHED,
        SECTION_SPEAKER_NODES,
        N_SECTIONS
};

struct l2report {
        struct l2report_conf conf;
        struct nodereport *report; /* The reporter's. */
        struct arena *arenas[N_SECTIONS];
        /* The addresses that failed the self-test (speaker/layer2/failover/selftest.h). */
        struct nodereport_address *selftest_failures;
        size_t n_selftest_failures;
        /* The addresses that the kernel wrongly replies for. Together with selftest_failures, they form the
         * report's "wrong" list. */
        struct strictarp kernel;
        struct nodereport_address *anomalies;
        struct series *kernel_replies;
        struct ip bind_address; /* Of memberlist; family IP_NONE if it is unknown. */
        uv_timer_t kernel_timer;
        struct closer closer;
};

static void update_anomalies(struct l2report *nr)
{
        size_t n = nr->n_selftest_failures;
        struct nodereport_address *v = xreallocarray(nr->anomalies, n + nr->kernel.n + 1, sizeof(*v));

        if (n > 0)
                memcpy(v, nr->selftest_failures, n * sizeof(*v));
        for (size_t i = 0; i < nr->kernel.n; i++)
                v[n++] = (struct nodereport_address){ .ip = nr->kernel.v[i].ip,
                        .reason = NODEREPORT_KERNEL,
                        .iface = nr->kernel.v[i].iface,
                        .node = "" };
        nr->report->anomalies = nr->anomalies = v;
        nr->report->n_anomalies = n;
}

/* Takes ownership of @a, which holds the new data of the section, and schedules a report. */
static void section_changed(struct l2report *nr, enum l2report_section section, struct arena *a)
{
        /* All nodes see a change of the members or of the kernel's ARP replies at the same time. */
        bool is_cluster_wide =
                section == SECTION_MEMBERS || section == SECTION_KERNEL || section == SECTION_SPEAKER_NODES;

        (void)arena_free(nr->arenas[section]);
        nr->arenas[section] = a;
        if (is_cluster_wide)
                node_reporter_schedule_spread(nr->conf.reporter, nr->report->n_members);
        else
                node_reporter_schedule(nr->conf.reporter);
}

/* An address can change without a change of the interfaces' subnets, but the members are then lost soon. */
static void check_bind_address(struct l2report *nr)
{
        const bool can_check = nr->conf.is_address_gone && nr->bind_address.family != IP_NONE;
        const bool is_gone = can_check && nr->conf.is_address_gone(&nr->bind_address);
        struct ip *lost = &nr->report->lost_address;

        if (is_gone == (lost->family != IP_NONE))
                return;
        *lost = is_gone ? nr->bind_address : (struct ip){ .family = IP_NONE };
        bind_address_log_change(lost);
        node_reporter_schedule(nr->conf.reporter);
}

static void copy_iface(struct nodereport_link *to, struct arena *a, const struct link_state_iface *l)
{
        to->name = arena_dup(a, l->name);
        memcpy(to->mac, l->mac, sizeof(to->mac));
        to->up = l->up;
        to->n_subnets = MIN(l->n_subnets, (size_t)SUBNETS_MAX);
        to->subnets = arena_calloc(a, to->n_subnets, sizeof(*to->subnets));
        if (to->subnets)
                memcpy(to->subnets, l->subnets, to->n_subnets * sizeof(*to->subnets));
}

/* True if addresses are announced on the interface, or would be if the interface were usable. */
static bool is_used(const struct link_state_iface *l)
{
        return l->arp != LINK_STATE_UNKNOWN || l->ndp != LINK_STATE_UNKNOWN;
}

/* Copies this node's interfaces into the report. Those for which is_used() is true come first, so that they
 * are kept if there are more than NODEREPORT_LINKS_MAX. */
static void update_ifaces(struct l2report *nr, const struct link_state_iface *links, size_t n)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(512);
        struct nodereport_link *v = arena_calloc(a, MIN(n, (size_t)NODEREPORT_LINKS_MAX) + 1, sizeof(*v));
        size_t n_copied = 0;

        for (int used = 1; used >= 0; used--)
                for (size_t i = 0; i < n && n_copied < NODEREPORT_LINKS_MAX; i++)
                        if (is_used(&links[i]) == used)
                                copy_iface(&v[n_copied++], a, &links[i]);
        nr->report->links = v;
        nr->report->n_links = n_copied;
        section_changed(nr, SECTION_IFACES, TAKE(a));
        check_bind_address(nr);
}

static enum nodereport_member_state member_state(const struct dataplane_member *m)
{
        if (m->alive)
                return m->suspect ? NODEREPORT_SUSPECT : NODEREPORT_ALIVE;
        return m->left ? NODEREPORT_LEFT : NODEREPORT_DEAD;
}

static void update_members(struct l2report *nr, const struct dataplane_member *members, size_t n)
{
        static const enum nodereport_spread spread[] = { [NODE_META_SPREAD_OFF] = NODEREPORT_SPREAD_OFF,
                [NODE_META_SPREAD_WAITING] = NODEREPORT_SPREAD_WAITING,
                [NODE_META_SPREAD_ON] = NODEREPORT_SPREAD_ON };
        CLEANUP(arena_freep) struct arena *a = arena_new(512);
        struct nodereport_member *v = arena_calloc(a, n + 1, sizeof(*v));

        for (size_t i = 0; i < n; i++) {
                v[i].name = arena_dup(a, members[i].name);
                v[i].state = member_state(&members[i]);
                v[i].ip = members[i].ip;
                v[i].is_native = members[i].native;
                v[i].is_awaited = members[i].awaited;
                if (members[i].self)
                        nr->bind_address = members[i].ip;
        }
        nr->report->members = v;
        nr->report->n_members = n;
        nr->report->spread = spread[dataplane_members_spread(members, n)];
        section_changed(nr, SECTION_MEMBERS, TAKE(a));
        check_bind_address(nr);
}

static enum nodereport_reason selftest_reason(const struct selftest_failure *failure)
{
        if (failure->result == SELFTEST_NO_REPLY)
                return NODEREPORT_NO_REPLY;
        return failure->result == SELFTEST_WRONG_HOST ? NODEREPORT_WRONG_REPLY : NODEREPORT_EXTRA_REPLY;
}

static struct nodereport_address convert_selftest_failure(
        struct arena *a, const struct selftest_failure *failure)
{
        struct nodereport_address to = { .ip = failure->ip,
                .reason = selftest_reason(failure),
                .iface = arena_dup(a, failure->link),
                .node = arena_dup(a, failure->node),
                .since_s = wall_clock_unix_s(failure->since_ms) };

        memcpy(to.mac, failure->mac, sizeof(to.mac));
        return to;
}

static struct nodereport_unfit *copy_unfit(struct arena *a, const struct dataplane_node_status *self)
{
        struct nodereport_unfit *v = arena_calloc(a, self->n_unfit + 1, sizeof(*v));

        for (size_t i = 0; i < self->n_unfit; i++)
                v[i] = (struct nodereport_unfit){ self->unfit[i].ip, fitness_name(self->unfit[i].fitness) };
        return v;
}

static struct ip *copy_ips(struct arena *a, const struct ip *ips, size_t n)
{
        return memcpy(arena_calloc(a, n + 1, sizeof(*ips)), ips, n * sizeof(*ips));
}

static bool is_reported(const struct nodereport *r, const struct ip *ip)
{
        for (size_t i = 0; i < r->n_blocked; i++)
                if (ip_equal(&r->blocked[i].ip, ip))
                        return true;
        return false;
}

static void update_self(struct l2report *nr, const struct dataplane_node_status *self)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(256);
        struct nodereport_address *v = arena_calloc(a, self->n_blocked + 1, sizeof(*v)), *failures;
        struct nodereport_unfit *unfit = copy_unfit(a, self);
        bool is_urgent = false;

        for (size_t i = 0; i < self->n_blocked; i++) {
                const struct failover_blocked_vip *blocked = &self->blocked[i];

                v[i] = (struct nodereport_address){ .ip = blocked->ip,
                        .reason = blocked->foreign ? NODEREPORT_CONFLICT : NODEREPORT_BLOCKED_BY_PEER,
                        .iface = "",
                        .node = arena_dup(a, blocked->node),
                        .since_s = wall_clock_unix_s(blocked->since_ms),
                        .is_first_use = blocked->first_use };
                is_urgent |= blocked->first_use && !is_reported(nr->report, &blocked->ip);
                memcpy(v[i].mac, blocked->mac, sizeof(v[i].mac));
        }
        failures = arena_calloc(a, self->n_failures + 1, sizeof(*failures));
        for (size_t i = 0; i < self->n_failures; i++)
                failures[i] = convert_selftest_failure(a, &self->failures[i]);
        nr->report->unfit = unfit;
        nr->report->n_unfit = self->n_unfit;
        nr->report->unchecked = copy_ips(a, self->unchecked, self->n_unchecked);
        nr->report->unproven = copy_ips(a, self->unproven, self->n_unproven);
        nr->report->n_unproven = self->n_unproven;
        nr->report->n_unchecked = self->n_unchecked;
        nr->report->blocked = v;
        nr->report->n_blocked = self->n_blocked;
        nr->selftest_failures = failures;
        nr->n_selftest_failures = self->n_failures;
        update_anomalies(nr);
        nr->report->joined = nr->conf.memberlist && self->joined;
        nr->report->leaving = self->leaving;
        nr->report->no_failback = self->failback_until_ms == UINT64_MAX;
        nr->report->failback_until_s =
                nr->report->no_failback ? 0 : wall_clock_unix_s(self->failback_until_ms);
        nr->report->slow_since_s = wall_clock_unix_s(self->pause.since_ms);
        nr->report->slow_until_s = wall_clock_unix_s(self->pause.until_ms);
        section_changed(nr, SECTION_SELF, TAKE(a));
        if (is_urgent)
                node_reporter_hurry(nr->conf.reporter, FIRST_USE_DEBOUNCE_MS);
}

/* If @ev is a move to this node, puts it at the head of the list of moves. A full list loses its oldest entry. */
static void record_move(struct l2report *nr, const struct failover_event *ev)
{
        size_t n = MIN(nr->report->n_moves + 1, (size_t)NODEREPORT_MOVES_MAX);
        CLEANUP(arena_freep) struct arena *a = nullptr;
        const bool may_be_move = ev->type == FAILOVER_EVENT_ACQUIRED || ev->type == FAILOVER_EVENT_MOVED;
        struct nodereport_move *v;

        if (!may_be_move)
                return;
        if (ev->move == FAILOVER_MOVE_NONE)
                return;
        a = arena_new(2048);
        v = arena_calloc(a, n, sizeof(*v));
        v[0] = (struct nodereport_move){ .ip = ev->ip,
                .from = ev->node ? ev->node : "",
                .cause = failover_move_name(ev->move),
                .at_s = (int64_t)time(nullptr) };
        for (size_t i = 1; i < n; i++)
                v[i] = nr->report->moves[i - 1];
        for (size_t i = 0; i < n; i++)
                v[i].from = arena_dup(a, v[i].from);
        nr->report->moves = v;
        nr->report->n_moves = n;
        section_changed(nr, SECTION_MOVES, TAKE(a));
}

void l2report_on_dataplane_event(struct l2report *nr, const struct dataplane_event *ev)
{
        if (nr->closer.closing)
                return;
        switch (ev->type) {
        case DATAPLANE_LINKS: update_ifaces(nr, ev->links, ev->n_links); break;
        case DATAPLANE_MEMBERS: update_members(nr, ev->members, ev->n_members); break;
        case DATAPLANE_NODE_STATUS: update_self(nr, ev->node_status); break;
        case DATAPLANE_FAILOVER: record_move(nr, ev->failover); break;
        case DATAPLANE_PROBE_RESULTS:
        case DATAPLANE_LEFT:
        case DATAPLANE_CHECK_API:
        case DATAPLANE_READ_POD:
        case DATAPLANE_WARNING: break;
        }
}

void l2report_set_watched(struct l2report *nr, const struct nodereport_watched *watched, size_t n)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(512);
        struct nodereport_watched *v = arena_calloc(a, n + 1, sizeof(*v));
        bool is_urgent = false;

        for (size_t i = 0; i < n; i++) {
                const struct nodereport_watched *old = nodereport_find_watched(nr->report, watched[i].name);

                v[i] = (struct nodereport_watched){ arena_dup(a, watched[i].name), watched[i].is_silent };
                is_urgent |= watched[i].is_silent != (old && old->is_silent);
        }
        nr->report->watched = v;
        nr->report->n_watched = n;
        section_changed(nr, SECTION_WATCHED, TAKE(a));
        if (is_urgent)
                node_reporter_hurry(nr->conf.reporter, 1);
}

void l2report_set_speaker_nodes(struct l2report *nr, const char *const *absent, size_t n)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(512);
        const char **v;

        v = arena_calloc(a, n + 1, sizeof(*v));
        for (size_t i = 0; i < n; i++)
                v[i] = arena_dup(a, absent[i]);
        nr->report->spreads_over_speakers = true;
        nr->report->absent = v;
        nr->report->n_absent = n;
        section_changed(nr, SECTION_SPEAKER_NODES, TAKE(a));
}

/* ---- ARP replies from the kernel ---- */

static void on_kernel_timer(uv_timer_t *t)
{
        struct l2report *nr = container_of(t, struct l2report, kernel_timer);
        struct strictarp current = {};
        struct ip ips[STRICTARP_MAX];
        size_t n;

        if (nr->closer.closing)
                return;
        check_bind_address(nr);
        n = nr->conf.unannounced_ips(nr->conf.ctx, ips, STRICTARP_MAX);
        if (kernel_arp_check(nr->report->links, nr->report->n_links, ips, n, &current) < 0)
                return; /* Wait for the next check. */
        if (nr->conf.is_selftest_off)
                current = strictarp_only_ipvs(&current);
        series_set(nr->kernel_replies, (double)current.n);
        if (strictarp_equal(&nr->kernel, &current))
                return;
        kernel_arp_log_change(&nr->kernel, &current);
        nr->kernel = current;
        update_anomalies(nr);
        section_changed(nr, SECTION_KERNEL, nullptr);
}

/* ---- lifecycle ---- */

static void destroy(void *object)
{
        struct l2report *nr = object;

        for (size_t i = 0; i < N_SECTIONS; i++)
                (void)arena_free(nr->arenas[i]);
        free(nr->anomalies);
        free(nr);
}

static void register_metrics(struct l2report *nr, struct metrics *reg)
{
        const struct metric_def defs[] = {
                { METRIC_GAUGE, "metallb_layer2_kernel_answers",
                        "Service IPs for which this node's kernel answers ARP although the speaker does not "
                        "announce them.",
                        .series = &nr->kernel_replies },
        };

        metrics_register(reg, defs, ARRAY_LEN(defs));
}

struct l2report *l2report_new(const struct l2report_conf *conf)
{
        static const enum nodereport_forwarding forwarding[] = { [FAILOVER_FORWARDING_OFF] =
                                                                         NODEREPORT_FORWARDING_OFF,
                [FAILOVER_FORWARDING_WARN] = NODEREPORT_FORWARDING_WARN,
                [FAILOVER_FORWARDING_ACT] = NODEREPORT_FORWARDING_ACT };
        struct l2report *nr = xcalloc(1, sizeof(*nr));

        nr->conf = *conf;
        nr->report = node_reporter_report(conf->reporter);
        nr->report->has_memberlist = conf->memberlist;
        nr->report->any_subnet = conf->any_subnet;
        nr->report->forwarding = forwarding[conf->forwarding];
        (void)uv_timer_init(conf->loop, &nr->kernel_timer); /* Never fails. */
        closer_init(&nr->closer, destroy, nr);
        if (conf->unannounced_ips)
                (void)uv_timer_start(&nr->kernel_timer, on_kernel_timer, KERNEL_CHECK_MS, KERNEL_CHECK_MS);
        register_metrics(nr, conf->reg);
        return nr;
}

void l2report_close(struct l2report *nr, void (*closed)(void *ctx), void *ctx)
{
        if (!closer_begin(&nr->closer, closed, ctx))
                return;
        closer_close_last(&nr->closer, &nr->kernel_timer);
}
