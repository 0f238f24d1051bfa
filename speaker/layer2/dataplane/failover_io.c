/* SPDX-License-Identifier: Apache-2.0 */
/* Drives the failover state machine (failover/failover.h): passes it desired sets and received frames, runs
 * its timer, and applies its decisions. */
#include <string.h>

#include "speaker/layer2/dataplane/internal.h"

#define SOCKET_WAIT_MS 1000

/* ---- callbacks from the failover state machine ---- */

/* Adds a VIP to the announcement schedule. Each VIP is added when this node starts to answer for it, so that
 * the cost for one VIP is independent of the number of VIPs. */
static void start_announcing(struct engine *e, size_t vip)
{
        const struct ip *ip = &e->desired->vips[vip].ip;
        struct engine_vip *v = &e->vips[vip];

        if (!v->counters)
                v->counters = dataplane_metrics_vip(&e->metrics, ip);
        announce_add(e->announce, ip);
}

static void on_set_answering(void *ctx, size_t vip, bool answers)
{
        struct engine *e = ctx;
        struct engine_vip *v = &e->vips[vip];

        assert(vip < e->desired->n);
        assert(answers ? e->n_owned < e->desired->n : e->n_owned > 0);
        e->n_owned += answers ? 1 : (size_t)-1;
        e->owned_changed = true;
        if (answers && !v->requests_pass)
                engine_add_to_ranges(e, vip);
        /* Only the top two candidates join an IPv6 VIP's multicast group in advance. Any other node must
         * update its groups when it starts or stops answering. */
        e->groups_dirty |= e->desired->vips[vip].ip.family == IP_V6 && !engine_is_in_top(e, vip, 2);
        if (answers)
                start_announcing(e, vip);
        else
                announce_remove(e->announce, &e->desired->vips[vip].ip);
}

static void on_set_proxying(void *ctx, size_t vip, bool proxies)
{
        struct engine *e = ctx;
        struct engine_vip *v = &e->vips[vip];

        e->owned_changed = true;
        if (proxies && !v->requests_pass)
                engine_add_to_ranges(e, vip);
        e->groups_dirty |= e->desired->vips[vip].ip.family == IP_V6 && !engine_is_in_top(e, vip, 2);
}

static void on_check_api(void *ctx)
{
        struct engine *e = ctx;

        engine_emit(e, (struct dataplane_event){ .type = DATAPLANE_CHECK_API });
}

static void on_read_pod(void *ctx, const char *node)
{
        engine_emit(ctx, (struct dataplane_event){ DATAPLANE_READ_POD, .node = node });
}

static void on_announce(void *ctx, size_t vip)
{
        struct engine *e = ctx;

        announce_restart(e->announce, &e->desired->vips[vip].ip);
        engine_send_announcements_soon(e);
}

static unsigned on_probe(void *ctx, size_t vip, const uint8_t *mac)
{
        struct engine *e = ctx;
        bool checks_owner = mac && failover_get_state(e->failover, vip) != FAILOVER_VERIFYING;

        if (uv_now(e->loop) - e->opening_ms < SOCKET_WAIT_MS && engine_any_socket_opening(e))
                return 0;
        return engine_send_probe(
                e, &e->desired->vips[vip], mac, checks_owner ? ENGINE_PROBE_CHECK : ENGINE_PROBE_CONFLICT);
}

static bool ends_probing(const struct failover_event *ev)
{
        switch (ev->type) {
        case FAILOVER_EVENT_ACQUIRED:
        case FAILOVER_EVENT_BLOCKED:
        case FAILOVER_EVENT_CONFLICT: return true;
        case FAILOVER_EVENT_REASSIGNED: return ev->node != NULL;
        default: return false;
        }
}

/* Reports whether another host answered the probes for a VIP that has desired_vip.probe_first set. */
static void notify_probe_result(struct engine *e, const struct failover_event *ev)
{
        const struct desired_vip *v = desired_find(e->desired, &ev->ip);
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
        engine_emit(e,
                (struct dataplane_event){
                        .type = DATAPLANE_PROBE_RESULTS, .probe_results = &result, .n_probe_results = 1 });
}

static void on_event(void *ctx, const struct failover_event *ev)
{
        struct failover_event copy = *ev;
        struct engine *e = ctx;
        struct engine_vip *vip = NULL;
        const struct engine_iface *iface =
                engine_find_vip(e, &ev->ip, &vip) ? engine_find_iface(e, vip->claim_ifindex) : NULL;

        notify_probe_result(e, ev);
        if (iface)
                memcpy(copy.link, iface->name, sizeof(copy.link));
        engine_emit(e, (struct dataplane_event){ .type = DATAPLANE_FAILOVER, .failover = &copy });
}

/* Updates the packet filters and multicast groups, and sends the announcements that are due. One call covers
 * all ownership changes since the previous call. */
static void apply_ownership_changes(struct engine *e)
{
        if (e->ranges_changed) {
                engine_compile_filters(e);
                engine_attach_filters(e);
        }
        e->owned_changed = false;
        series_set(e->metrics.owned, (double)e->n_owned);
        engine_sync_groups(e);
        engine_send_announcements(e);
}

static void on_failover_timer(uv_timer_t *t);

static void arm_timer(struct engine *e)
{
        timer_at(&e->failover_timer, on_failover_timer,
                MIN(failover_deadline(e->failover), uv_now(e->loop) + e->stall_ms * 2 / 5));
}

static void on_failover_timer(uv_timer_t *t)
{
        struct engine *e = container_of(t, struct engine, failover_timer);

        if (e->closer.closing)
                return;
        if (engine_check_stall(e)) {
                engine_failover_tick_soon(e);
                return;
        }
        failover_tick(e->failover, uv_now(e->loop));
        e->links_changed = false;
        if (e->owned_changed)
                apply_ownership_changes(e);
        if (e->membership)
                membership_after_tick(e->membership);
        engine_notify_node_status(e);
        engine_check_left(e);
        arm_timer(e);
}

void engine_failover_tick_soon(struct engine *e)
{
        /* Restarting a timer that is about to fire would let a stream of inputs postpone it. */
        if (!uv_is_active((uv_handle_t *)&e->failover_timer) || uv_timer_get_due_in(&e->failover_timer) > 1)
                timer_soon(&e->failover_timer, on_failover_timer);
}

void engine_failover_on_input(struct engine *e)
{
        if (e->owned_changed || e->links_changed || e->leaving ||
                failover_deadline(e->failover) < uv_now(e->loop) + uv_timer_get_due_in(&e->failover_timer))
                engine_failover_tick_soon(e);
}

/* ---- inputs to the failover state machine ---- */

int engine_failover_new(struct engine *e)
{
        struct failover_conf conf = {
                .node = e->conf.node ? e->conf.node : "",
                .use_memberlist = e->conf.gossip != NULL,
                .require_subnet = e->conf.require_subnet,
                .policy = e->conf.policy,
                .probes = e->conf.probes,
                .probe_gap_ms = e->conf.probe_gap_ms ? e->conf.probe_gap_ms : FAILOVER_PROBE_GAP_MS,
                .failover_ms = e->conf.failover_ms,
                .restart_grace_ms = e->conf.restart_grace_ms,
                .forwarding = e->conf.forwarding,
                .failback_ms = e->conf.failback_ms,
                .initial_failback_ms = e->conf.initial_failback_ms,
                .set_answering = on_set_answering,
                .announce = on_announce,
                .set_proxying = on_set_proxying,
                .get_link = engine_get_link,
                .probe = on_probe,
                .check = engine_send_check,
                .is_gateway = engine_is_gateway,
                .find_node = engine_find_node,
                .send = engine_send_message,
                .check_api = on_check_api,
                .read_pod = on_read_pod,
                .event = on_event,
                .ctx = e,
        };
        int r = uv_random(NULL, NULL, conf.seed, sizeof(conf.seed), 0, NULL);

        return r < 0 ? r : failover_new(&e->failover, &conf, uv_now(e->loop));
}

void engine_report_api(struct engine *e, bool reachable)
{
        assert(engine_on_own_thread(e));
        if (e->closer.closing)
                return;
        failover_on_api_result(e->failover, reachable, uv_now(e->loop));
        engine_failover_tick_soon(e);
}

void engine_report_pod(struct engine *e, const char *node, const struct failover_pod *pod)
{
        assert(engine_on_own_thread(e));
        if (e->closer.closing)
                return;
        failover_on_pod(e->failover, node, pod, uv_now(e->loop));
        engine_failover_tick_soon(e);
}

void engine_failover_set_desired(struct engine *e, const struct desired *d)
{
        (void)!failover_set_desired(e->failover, d, uv_now(e->loop));
        /* Join the memberlist cluster on the first desired set, even if that set was restored from the state file. */
        engine_join(e);
}

void engine_failover_on_applied(struct engine *e)
{
        e->opening_ms = uv_now(e->loop);
        e->owned_changed = true;
        engine_failover_tick_soon(e);
        engine_selftest_on_applied(e);
}

static bool is_conflict(struct engine *e, size_t vip, const uint8_t mac[static 6])
{
        return failover_is_foreign_host(e->failover, vip, mac, uv_now(e->loop)) &&
                !engine_may_be_node(e, vip, mac);
}

void engine_failover_on_announcement(struct engine_iface *iface, size_t vip, const struct frame_info *info)
{
        struct engine *e = iface->engine;

        if (!engine_is_client_facing(e, &e->desired->vips[vip], iface)) {
                dataplane_metrics_drop(&e->metrics, info->claimed.family == IP_V6, DATAPLANE_DROP_IRRELEVANT);
                return;
        }
        e->vips[vip].claim_ifindex = iface->index;
        engine_selftest_on_reply(iface, vip, info);
        if (is_conflict(e, vip, info->sender_mac)) {
                dataplane_metrics_drop(&e->metrics, info->claimed.family == IP_V6, DATAPLANE_DROP_CONFLICT);
                series_count(e->vips[vip].counters, DATAPLANE_VIP_CONFLICTS);
        }
        failover_on_claim(e->failover, vip, info->sender_mac, info->eth_src, uv_now(e->loop));
        engine_failover_on_input(e);
}

void engine_failover_on_probe(struct engine_iface *iface, size_t vip, const struct frame_info *info)
{
        struct engine *e = iface->engine;

        if (linktab_by_mac(netlink_monitor_table(e->links), info->sender_mac) ||
                !engine_is_client_facing(e, &e->desired->vips[vip], iface))
                return;
        failover_on_probe(e->failover, vip, info->sender_mac, uv_now(e->loop));
        engine_failover_on_input(e);
}
