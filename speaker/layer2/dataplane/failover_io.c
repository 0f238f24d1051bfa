/* SPDX-License-Identifier: Apache-2.0 */
/* Implements failover_io.h. */
#include "speaker/layer2/dataplane/failover_io.h"

#include <string.h>

#include "common/runtime/timer.h"

/* Probes wait at most this long for packet sockets that are opening, on which replies would be missed. */
constexpr int SOCKET_WAIT_MS = 1000;
constexpr int LEAVE_TIMEOUT_MS = 1200; /* Slightly longer than the one second allowed for a handover. */

/* ---- decisions of the state machine ---- */

static void on_set_replying(void *ctx, size_t vip, bool replies)
{
        struct failover_io *io = ctx;

        assert(vip < io->vips->desired->n);
        io->owned_changed = true;
        if (replies)
                filters_on_replying(io->filters, vip);
        groups_on_replying_changed(io->groups, vip);
}

static void on_set_answering(void *ctx, size_t vip, bool answers)
{
        struct failover_io *io = ctx;

        on_set_replying(io, vip, answers);
        if (answers) {
                assert(io->n_owned < io->vips->desired->n);
                io->n_owned++;
                announcer_start_vip(io->announcer, vip);
        } else {
                assert(io->n_owned > 0);
                io->n_owned--;
                announcer_stop_vip(io->announcer, vip);
        }
}

static void on_announce(void *ctx, size_t vip)
{
        struct failover_io *io = ctx;

        announcer_restart_vip(io->announcer, &io->vips->desired->vips[vip].ip);
        announcer_send_soon(io->announcer);
}

static unsigned on_probe(void *ctx, size_t vip, const uint8_t *mac)
{
        struct failover_io *io = ctx;
        const bool checks_owner = mac && failover_get_state(io->failover, vip) != FAILOVER_VERIFYING;
        const bool may_wait = uv_now(io->loop) - io->ifaces->opening_ms < SOCKET_WAIT_MS;

        if (may_wait && ifaces_any_socket_opening(io->ifaces))
                return 0;
        return announcer_send_probe(
                io->announcer, vip, mac, checks_owner ? PROBE_TYPE_CHECK : PROBE_TYPE_CONFLICT);
}

static bool on_check(void *ctx, const struct failover_check *check)
{
        struct failover_io *io = ctx;

        return checks_send(io->checks, check);
}

/* A message on the LAN is always encrypted, because any client could send one. */
static void on_send(void *ctx, const struct failover_route *to, const uint8_t *bytes, size_t n)
{
        CLEANUP(buf_fini) struct buf sealed = {};
        struct failover_io *io = ctx;
        struct memberlist *ml = io->membership ? membership_transport(io->membership) : nullptr;

        if (!ml)
                return;
        if (to->ip.family != IP_NONE)
                memberlist_send_user(ml, &(struct swim_addr){ to->ip, to->port }, bytes, n);
        else if (memberlist_seal(ml, bytes, n, &sealed) == 0)
                checks_send_message(io->checks, to, (const uint8_t *)sealed.p, sealed.len);
}

/* ---- questions of the state machine ---- */

static void get_link(void *ctx, size_t vip, struct failover_link *ret)
{
        const struct failover_io *io = ctx;

        *ret = ifaces_best_link(io->ifaces, &io->vips->desired->vips[vip], io->require_subnet);
}

static bool is_unaddressed(void *ctx, size_t vip, unsigned lan)
{
        const struct failover_io *io = ctx;
        const struct dataplane_iface *iface = ifaces_find(io->ifaces, lan);
        const bool may_have_clients =
                iface && iface->running && iface_is_allowed(&io->vips->desired->vips[vip], iface);

        return may_have_clients && !iface_address(iface);
}

static bool is_gateway(void *ctx, size_t vip, const uint8_t mac[static 6])
{
        struct failover_io *io = ctx;

        return checks_is_gateway(io->checks, vip, mac);
}

static bool lacks_default_route(void *ctx, unsigned lan)
{
        struct failover_io *io = ctx;

        return checks_lacks_default_route(io->checks, lan);
}

static const char *find_node(void *ctx, size_t vip, const uint8_t mac[static 6])
{
        struct failover_io *io = ctx;

        return checks_find_node(io->checks, vip, mac);
}

static void on_check_api(void *ctx)
{
        const struct failover_io *io = ctx;

        events_emit(io->events, (struct dataplane_event){ .type = DATAPLANE_CHECK_API });
}

static void on_read_pod(void *ctx, const char *node)
{
        const struct failover_io *io = ctx;

        events_emit(io->events, (struct dataplane_event){ DATAPLANE_READ_POD, .node = node });
}

/* ---- events of the state machine ---- */

static bool ends_probing(const struct failover_event *ev)
{
        switch (ev->type) {
        case FAILOVER_EVENT_ACQUIRED:
        case FAILOVER_EVENT_BLOCKED:
        case FAILOVER_EVENT_CONFLICT: return true;
        case FAILOVER_EVENT_REASSIGNED: return ev->node != nullptr;
        default: return false;
        }
}

/* Reports whether another host answered the probes for a VIP that has desired_vip.probe_first set. */
static void notify_probe_result(struct failover_io *io, const struct failover_event *ev)
{
        const struct desired_vip *v = desired_find(io->vips->desired, &ev->ip);
        struct dataplane_probe_result result = { .ip = ev->ip,
                .answered = ev->type != FAILOVER_EVENT_ACQUIRED };
        const bool is_saved = v && v->probe_first;

        if (!is_saved)
                return;
        if (!ends_probing(ev))
                return;
        /* This node keeps answering for the VIP despite the event, so the probe result has not changed. */
        if (ev->type != FAILOVER_EVENT_ACQUIRED && failover_state_answers(ev->state))
                return;
        memcpy(result.mac, ev->mac, sizeof(result.mac));
        events_emit(io->events,
                (struct dataplane_event){
                        .type = DATAPLANE_PROBE_RESULTS, .probe_results = &result, .n_probe_results = 1 });
}

static void on_event(void *ctx, const struct failover_event *ev)
{
        struct failover_event copy = *ev;
        struct failover_io *io = ctx;
        const struct desired_vip *v = desired_find(io->vips->desired, &ev->ip);
        const struct dataplane_iface *iface =
                v ? ifaces_find(io->ifaces, io->vips->v[vips_index(io->vips, v)].claim_ifindex) : nullptr;

        notify_probe_result(io, ev);
        if (iface)
                memcpy(copy.link, iface->name, sizeof(copy.link));
        events_emit(io->events, (struct dataplane_event){ .type = DATAPLANE_FAILOVER, .failover = &copy });
}

/* ---- the timer ---- */

/* Updates the packet filters and multicast groups, and sends the announcements that are due. One call covers
 * all ownership changes since the previous call. */
static void apply_ownership_changes(struct failover_io *io)
{
        if (filters_compile(io->filters))
                filters_attach(io->filters);
        io->owned_changed = false;
        series_set(io->metrics->owned, (double)io->n_owned);
        groups_sync(io->groups);
        failover_io_check_stall(io);
        announcer_send(io->announcer);
}

static void report_if_left(struct failover_io *io)
{
        if (!io->cluster_left)
                return;
        if (!failover_is_idle(io->failover) && uv_now(io->loop) - io->leaving_ms < LEAVE_TIMEOUT_MS)
                return;
        io->cluster_left = false;
        events_emit(io->events, (struct dataplane_event){ .type = DATAPLANE_LEFT });
}

static void on_timer(uv_timer_t *t)
{
        struct failover_io *io = container_of(t, struct failover_io, timer);

        failover_io_check_stall(io);
        if (stall_is_recent(io->stall)) {
                failover_io_tick_soon(io);
                return;
        }
        failover_tick(io->failover, uv_now(io->loop));
        io->announcer->paused = false;
        if (io->owned_changed)
                apply_ownership_changes(io);
        if (io->membership)
                membership_after_tick(io->membership);
        node_status_report(
                io->node_status, io->membership && membership_is_joined(io->membership), io->leaving);
        report_if_left(io);
        timer_at(t, on_timer,
                MIN(failover_deadline(io->failover), uv_now(io->loop) + io->stall->limit_ms * 2 / 5));
}

void failover_io_tick_soon(struct failover_io *io)
{
        /* Restarting a timer that is about to fire would let a stream of inputs postpone it. */
        if (!uv_is_active((uv_handle_t *)&io->timer) || uv_timer_get_due_in(&io->timer) > 1)
                timer_soon(&io->timer, on_timer);
}

/* ---- inputs ---- */

void failover_io_on_input(struct failover_io *io)
{
        const bool is_due_sooner =
                failover_deadline(io->failover) < uv_now(io->loop) + uv_timer_get_due_in(&io->timer);

        if (io->owned_changed || io->leaving || is_due_sooner)
                failover_io_tick_soon(io);
}

void failover_io_on_desired(struct failover_io *io)
{
        io->owned_changed = true;
        failover_io_tick_soon(io);
}

void failover_io_on_links(struct failover_io *io)
{
        failover_on_links(io->failover);
        io->announcer->paused = true;
        failover_io_tick_soon(io);
}

void failover_io_check_stall(struct failover_io *io)
{
        if (!stall_detect(io->stall))
                return;
        failover_on_stall(io->failover, uv_now(io->loop));
        /* A VIP that this node still answers for can have no other owner. Announce it again, because a resumed machine
 * may be attached elsewhere in the network. */
        for (size_t i = 0; i < io->vips->desired->n; i++)
                if (vips_is_answering(io->vips, i))
                        announcer_restart_vip(io->announcer, &io->vips->desired->vips[i].ip);
        failover_io_tick_soon(io);
        announcer_send_soon(io->announcer);
}

void failover_io_on_members(void *ctx)
{
        failover_io_tick_soon(ctx);
}

void failover_io_on_datagram(void *ctx, const struct failover_route *from, const uint8_t *bytes, size_t n)
{
        struct failover_io *io = ctx;

        failover_io_check_stall(io);
        failover_on_message(io->failover, from, bytes, n, uv_now(io->loop));
        failover_io_on_input(io);
}

void failover_io_on_lan_message(void *ctx, const struct failover_route *from, const uint8_t *bytes, size_t n)
{
        struct failover_io *io = ctx;
        struct memberlist_bytes plain;

        if (!io->membership)
                return;
        if (memberlist_unseal(membership_transport(io->membership), bytes, n, &plain) < 0)
                return;
        failover_on_message(io->failover, from, plain.p, plain.n, uv_now(io->loop));
        failover_io_on_input(io);
}

void failover_io_on_check_reply(void *ctx, const uint8_t mac[static 6], uint32_t token, bool reset)
{
        struct failover_io *io = ctx;

        failover_on_check_reply(io->failover, mac, token, reset, uv_now(io->loop));
        failover_io_on_input(io);
}

static void on_cluster_left(void *ctx)
{
        struct failover_io *io = ctx;

        io->cluster_left = true;
        failover_io_tick_soon(io);
}

void failover_io_leave(struct failover_io *io, bool has_successor)
{
        if (io->leaving)
                return;
        io->leaving = true;
        io->leaving_ms = uv_now(io->loop);
        failover_leave(io->failover, has_successor, io->leaving_ms);
        if (io->membership)
                membership_leave(io->membership, on_cluster_left, io);
        else
                io->cluster_left = true;
        failover_io_tick_soon(io);
}

/* ---- lifecycle ---- */

void failover_io_init(
        struct failover_io *io, const struct dataplane_conf *conf, const uint64_t seed[static 3])
{
        const struct failover_conf machine = {
                .node = conf->node ? conf->node : "",
                .use_memberlist = conf->gossip != nullptr,
                .require_subnet = conf->require_subnet,
                .policy = conf->policy,
                .probes = conf->probes,
                .probe_gap_ms = conf->probe_gap_ms ? conf->probe_gap_ms : FAILOVER_PROBE_GAP_MS,
                .failover_ms = conf->failover_ms,
                .restart_grace_ms = conf->restart_grace_ms,
                .forwarding = conf->forwarding,
                .failback_ms = conf->failback_ms,
                .initial_failback_ms = conf->initial_failback_ms,
                .seed = { seed[0], seed[1], seed[2] },
                .set_answering = on_set_answering,
                .announce = on_announce,
                .set_proxying = on_set_replying,
                .get_link = get_link,
                .is_unaddressed = is_unaddressed,
                .probe = on_probe,
                .check = on_check,
                .is_gateway = is_gateway,
                .lacks_default_route = lacks_default_route,
                .find_node = find_node,
                .send = on_send,
                .check_api = on_check_api,
                .read_pod = on_read_pod,
                .event = on_event,
                .ctx = io,
        };

        io->require_subnet = conf->require_subnet;
        io->failover = failover_new(&machine, uv_now(io->loop));
        (void)uv_timer_init(io->loop, &io->timer); /* Never fails. */
        failover_io_tick_soon(io);
}

void failover_io_close(struct failover_io *io, struct closer *closer)
{
        closer_close_handle(closer, &io->timer);
}

void failover_io_fini(struct failover_io *io)
{
        io->failover = failover_free(io->failover);
}
