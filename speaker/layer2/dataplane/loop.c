/* SPDX-License-Identifier: Apache-2.0 */
/* Connects the parts of loop.h, and passes them the commands of the control loop and the changes of the links. */
#include "speaker/layer2/dataplane/loop.h"

#include <stdlib.h>

#include "common/base/alloc.h"

constexpr int HOUSEKEEPING_MS = 10000;
constexpr int DEFAULT_REFRESH_MS = 30000;
constexpr int DEFAULT_FRAMES_PER_S = 500;
constexpr int DEFAULT_SENDER_REPLIES_PER_S = 10000;

static bool on_own_thread(const struct dataplane_loop *l)
{
        uv_thread_t self = uv_thread_self();

        return uv_thread_equal(&self, &l->thread);
}

static bool accepts_commands(const struct dataplane_loop *l)
{
        return on_own_thread(l) && !l->closer.closing;
}

/* ---- interfaces ---- */

/* Tells failover and the clients that other interfaces may now be preferred. */
static void on_routes_changed(struct dataplane_loop *l)
{
        announcer_sync_ifaces(&l->announcer);
        failover_io_on_links(&l->failover_io);
        announcer_send_soon(&l->announcer);
}

static void report_links_if_changed(struct dataplane_loop *l)
{
        struct dataplane_link_list *now = link_list_new(&l->ifaces);

        if (l->reported_links && link_list_equal(l->reported_links, now)) {
                free(now);
                return;
        }
        free(l->reported_links);
        l->reported_links = now;
        if (ifaces_add_routes(&l->ifaces))
                on_routes_changed(l);
        failover_io_on_links(&l->failover_io);
        if (l->membership)
                membership_set_links(l->membership, now->v, now->n_all);
        events_emit(&l->events, (struct dataplane_event){ .type = DATAPLANE_LINKS });
}

/* Acts on the interfaces that have become usable or unusable. */
static void announce_on_ifaces(struct dataplane_loop *l)
{
        announcer_sync_ifaces(&l->announcer);
        report_links_if_changed(l);
        failover_io_check_stall(&l->failover_io);
        announcer_send(&l->announcer);
}

/* Brings the interfaces, and all that depends on them, in line with the link table and the desired set. */
static void sync_ifaces(struct dataplane_loop *l)
{
        if (!ifaces_match(&l->ifaces))
                return; /* on_links() runs when the link table is complete. */
        announcer_remove_gone_ifaces(&l->announcer);
        ifaces_update(&l->ifaces, l->filters.current);
        checks_sync_sockets(&l->checks, &l->closer);
        filters_on_sockets_changed(&l->filters);
        filters_attach(&l->filters);
        groups_sync(&l->groups);
        ifaces_warn_if_idle(&l->ifaces);
        announce_on_ifaces(l);
}

static void on_links(void *ctx)
{
        sync_ifaces(ctx);
}

static void on_socket(void *ctx)
{
        announce_on_ifaces(ctx);
}

static void on_frame(
        void *ctx, struct dataplane_iface_family *fam, const uint8_t *frame, size_t len, uint64_t at_ns)
{
        struct dataplane_loop *l = ctx;

        responder_on_frame(&l->responder, fam, frame, len, at_ns);
}

/* ---- periodic work ---- */

static void on_housekeeping_timer(uv_timer_t *t)
{
        struct dataplane_loop *l = container_of(t, struct dataplane_loop, housekeeping_timer);

        ifaces_count_lost_frames(&l->ifaces);
        groups_retry_failed(&l->groups);
        filters_prune(&l->filters, l->failover_io.n_owned);
        if (ifaces_refresh_routes(&l->ifaces))
                on_routes_changed(l);
}

/* Records how long the loop has been busy. libuv updates uv_now() when the loop wakes up and when timers run,
 * so any time since then was spent in callbacks. */
static void record_busy_time(struct dataplane_loop *l)
{
        uint64_t now = uv_hrtime() / 1000000;

        if (now > uv_now(l->uv))
                dataplane_metrics_stall(&l->metrics, (double)(now - uv_now(l->uv)) / 1000);
}

static void on_prepare(uv_prepare_t *p)
{
        struct dataplane_loop *l = container_of(p, struct dataplane_loop, prepare);

        record_busy_time(l);
        failover_io_check_stall(&l->failover_io);
        stall_on_sleep(&l->stall);
}

static void on_check(uv_check_t *c)
{
        record_busy_time(container_of(c, struct dataplane_loop, check));
}

/* ---- commands ---- */

void dataplane_loop_set_desired(struct dataplane_loop *l, struct desired *d)
{
        assert(accepts_commands(l));
        for (struct desired *next; d; d = next) {
                next = TAKE(d->next);
                dataplane_loop_apply_set(l, d);
        }
        dataplane_loop_join(l); /* Even a set that was restored from the state file starts the join. */
        l->ifaces.opening_ms = uv_now(l->uv);
        failover_io_on_desired(&l->failover_io);
        selftest_io_on_desired(&l->selftest_io);
        sync_ifaces(l);
}

void dataplane_loop_set_exclude(struct dataplane_loop *l, struct exclude *x)
{
        assert(accepts_commands(l));
        ifaces_set_exclude(&l->ifaces, x);
        sync_ifaces(l);
}

void dataplane_loop_set_nodes(struct dataplane_loop *l, struct node_macs_table *table)
{
        assert(accepts_commands(l));
        checks_set_nodes(&l->checks, table);
}

void dataplane_loop_join(struct dataplane_loop *l)
{
        assert(accepts_commands(l));
        if (l->membership)
                membership_join(l->membership);
}

void dataplane_loop_set_peers(struct dataplane_loop *l, const struct ip *peers, size_t n, size_t n_starting)
{
        assert(accepts_commands(l));
        if (l->membership)
                membership_set_peers(l->membership, peers, n, n_starting);
}

void dataplane_loop_set_keys(struct dataplane_loop *l, const struct keyring *keys)
{
        assert(accepts_commands(l));
        if (l->membership)
                membership_set_keys(l->membership, keys);
}

void dataplane_loop_report_api(struct dataplane_loop *l, bool reachable)
{
        assert(accepts_commands(l));
        failover_on_api_result(l->failover_io.failover, reachable, uv_now(l->uv));
        failover_io_tick_soon(&l->failover_io);
}

void dataplane_loop_report_pod(struct dataplane_loop *l, const char *node, const struct failover_pod *pod)
{
        assert(accepts_commands(l));
        failover_on_pod(l->failover_io.failover, node, pod, uv_now(l->uv));
        failover_io_tick_soon(&l->failover_io);
}

void dataplane_loop_leave(struct dataplane_loop *l, bool has_successor)
{
        assert(accepts_commands(l));
        failover_io_leave(&l->failover_io, has_successor);
}

struct dataplane_link_list *dataplane_loop_get_links(const struct dataplane_loop *l)
{
        assert(accepts_commands(l));
        return link_list_new(&l->ifaces);
}

struct dataplane_node_status *dataplane_loop_get_node_status(const struct dataplane_loop *l)
{
        assert(accepts_commands(l));
        return node_status_snapshot(&l->node_status);
}

struct dataplane_member *dataplane_loop_get_members(const struct dataplane_loop *l, size_t *ret_n)
{
        assert(accepts_commands(l));
        return membership_get_members(l->membership, ret_n);
}

/* ---- lifecycle ---- */

struct dataplane_seeds {
        uint64_t rng, rate_limit, failover[3];
};

static struct dataplane_conf with_defaults(struct dataplane_conf conf)
{
        conf.refresh_ms = conf.refresh_ms ? conf.refresh_ms : DEFAULT_REFRESH_MS;
        conf.max_frames_s = conf.max_frames_s ? conf.max_frames_s : DEFAULT_FRAMES_PER_S;
        conf.max_sender_s = conf.max_sender_s ? conf.max_sender_s : DEFAULT_SENDER_REPLIES_PER_S;
        conf.failover_ms = conf.failover_ms ? conf.failover_ms : FAILOVER_TIME_MS;
        return conf;
}

static void connect_parts(struct dataplane_loop *l, const struct dataplane_conf *conf)
{
        l->events = (struct dataplane_events){ .loop = l->uv, .on_event = conf->on_event, .ctx = conf->ctx };
        l->stall = (struct dataplane_stall){ .loop = l->uv };
        l->vips = (struct dataplane_vips){ .node = conf->node };
        l->ifaces = (struct dataplane_ifaces){ .on_frame = on_frame,
                .on_socket = on_socket,
                .on_links = on_links,
                .ctx = l,
                .loop = l->uv,
                .closer = &l->closer,
                .events = &l->events,
                .metrics = &l->metrics,
                .vips = &l->vips };
        l->filters = (struct dataplane_filters){ .vips = &l->vips, .ifaces = &l->ifaces };
        l->groups = (struct dataplane_groups){
                .loop = l->uv, .events = &l->events, .vips = &l->vips, .ifaces = &l->ifaces
        };
        l->announcer = (struct dataplane_announcer){ .loop = l->uv,
                .stall = &l->stall,
                .metrics = &l->metrics,
                .vips = &l->vips,
                .ifaces = &l->ifaces,
                .filters = &l->filters };
        l->checks = (struct dataplane_checks){ .on_reply = failover_io_on_check_reply,
                .on_message = failover_io_on_lan_message,
                .ctx = &l->failover_io,
                .loop = l->uv,
                .events = &l->events,
                .vips = &l->vips,
                .ifaces = &l->ifaces,
                .announcer = &l->announcer,
                .witness_query_ms = FAILOVER_WITNESS_QUERY_MS(conf->failover_ms) };
        l->node_status = (struct node_status){ .events = &l->events };
        l->failover_io = (struct failover_io){ .stall = &l->stall,
                .loop = l->uv,
                .events = &l->events,
                .metrics = &l->metrics,
                .vips = &l->vips,
                .ifaces = &l->ifaces,
                .filters = &l->filters,
                .groups = &l->groups,
                .announcer = &l->announcer,
                .checks = &l->checks,
                .node_status = &l->node_status };
        l->selftest_io = (struct selftest_io){ .loop = l->uv,
                .metrics = &l->metrics,
                .vips = &l->vips,
                .announcer = &l->announcer,
                .checks = &l->checks,
                .node_status = &l->node_status,
                .failover_io = &l->failover_io };
        l->responder = (struct responder){ .loop = l->uv,
                .stall = &l->stall,
                .vips = &l->vips,
                .failover_io = &l->failover_io,
                .metrics = &l->metrics,
                .ifaces = &l->ifaces,
                .announcer = &l->announcer,
                .checks = &l->checks,
                .selftest_io = &l->selftest_io };
}

/* Initializes the parts that open no socket. All of them can be closed afterwards, even if one has failed. */
static int init_parts(
        struct dataplane_loop *l, const struct dataplane_conf *conf, const struct dataplane_seeds *seeds)
{
        int announcer_result, selftest_result, responder_result;

        dataplane_metrics_init(&l->metrics, conf->reg);
        vips_init(&l->vips);
        filters_init(&l->filters, l->uv);
        groups_init(&l->groups);
        announcer_result = announcer_init(&l->announcer, conf, &l->rng);
        checks_init(&l->checks);
        failover_io_init(&l->failover_io, conf, seeds->failover);
        selftest_result = selftest_io_init(&l->selftest_io, conf, &l->rng);
        responder_result = responder_init(&l->responder, conf->max_sender_s, seeds->rate_limit);

        l->vips.failover = l->failover_io.failover;
        l->node_status.failover = l->failover_io.failover;
        l->responder.failover = l->failover_io.failover;
        l->node_status.selftest = l->selftest_io.selftest;
        l->stall.limit_ms = failover_stall_ms(l->failover_io.failover);
        if (announcer_result < 0)
                return announcer_result;
        return selftest_result < 0 ? selftest_result : responder_result;
}

static int start_membership(struct dataplane_loop *l, const struct dataplane_conf *conf, struct err *e)
{
        const struct membership_conf membership = {
                .gossip = *conf->gossip,
                .failover = l->failover_io.failover,
                .events = &l->events,
                .spread_groups = conf->spread_groups,
                .on_failover_input = failover_io_on_members,
                .on_message = failover_io_on_datagram,
                .ctx = &l->failover_io,
        };
        int r = membership_new(&l->membership, l->uv, &membership, e);

        l->failover_io.membership = l->membership;
        return r;
}

/* The loop can be closed afterwards, even if this fails. */
static int start(struct dataplane_loop *l, const struct dataplane_conf *conf,
        const struct dataplane_seeds *seeds, struct err *e)
{
        int r;

        /* Initializing these handles never fails, and starting them fails only if they are closing. */
        (void)uv_timer_init(l->uv, &l->housekeeping_timer);
        (void)uv_prepare_init(l->uv, &l->prepare);
        (void)uv_check_init(l->uv, &l->check);
        (void)uv_timer_start(&l->housekeeping_timer, on_housekeeping_timer, HOUSEKEEPING_MS, HOUSEKEEPING_MS);
        (void)uv_prepare_start(&l->prepare, on_prepare);
        (void)uv_check_start(&l->check, on_check);
        connect_parts(l, conf);
        r = init_parts(l, conf, seeds);
        if (r < 0)
                return err_set(e, r, "layer 2 cannot start: %s", err_name(r));
        r = ifaces_init(&l->ifaces, e);
        if (r < 0)
                return r;
        return conf->gossip ? start_membership(l, conf, e) : 0;
}

static void destroy(void *object)
{
        struct dataplane_loop *l = object;

        responder_fini(&l->responder);
        selftest_io_fini(&l->selftest_io);
        failover_io_fini(&l->failover_io);
        checks_fini(&l->checks);
        announcer_fini(&l->announcer);
        ifaces_fini(&l->ifaces);
        vips_fini(&l->vips);
        events_fini(&l->events);
        free(l->reported_links);
        free(l);
}

int dataplane_loop_new(struct dataplane_loop **ret, uv_loop_t *uv, const struct dataplane_conf *conf,
        struct exclude *exclude, struct err *e)
{
        const struct dataplane_conf complete = with_defaults(*conf);
        struct dataplane_seeds seeds;
        struct dataplane_loop *l;
        int r = uv_random(nullptr, nullptr, &seeds, sizeof(seeds), 0, nullptr);

        if (r < 0)
                return err_set(e, r, "layer 2 cannot start: %s", err_name(r));
        l = xcalloc(1, sizeof(*l));
        l->uv = uv;
        l->thread = uv_thread_self();
        l->rng.state = seeds.rng;
        closer_init(&l->closer, destroy, l);
        r = start(l, &complete, &seeds, e);
        if (r < 0) {
                dataplane_loop_close(l, nullptr, nullptr);
                return r;
        }
        ifaces_set_exclude(&l->ifaces, exclude);
        *ret = l;
        return 0;
}

void dataplane_loop_adopt(struct dataplane_loop *l)
{
        l->thread = uv_thread_self();
}

void dataplane_loop_close(struct dataplane_loop *l, void (*closed)(void *ctx), void *ctx)
{
        assert(on_own_thread(l));
        if (!closer_begin(&l->closer, closed, ctx))
                return;
        responder_close(&l->responder, &l->closer);
        selftest_io_close(&l->selftest_io, &l->closer);
        failover_io_close(&l->failover_io, &l->closer);
        if (l->membership)
                membership_close(TAKE(l->membership), closer_unref, closer_ref(&l->closer));
        checks_close(&l->checks, &l->closer);
        announcer_close(&l->announcer, &l->closer);
        groups_close(&l->groups, &l->closer);
        filters_close(&l->filters, &l->closer);
        ifaces_close(&l->ifaces);
        closer_close_handle(&l->closer, &l->housekeeping_timer);
        closer_close_handle(&l->closer, &l->prepare);
        closer_close_last(&l->closer, &l->check);
}
