/* SPDX-License-Identifier: Apache-2.0 */
/* Runs the self-test (failover/selftest.h) on this node's interfaces. IPv4 uses ARP probes, which change no
 * host's ARP cache (RFC 5227 section 2.1.1). IPv6 uses ordinary neighbor solicitations from the interface's
 * link-local address. The VIP's owner replies as it would to any client. */
#include <string.h>

#include "speaker/layer2/dataplane/internal.h"

static void on_selftest_timer(uv_timer_t *t);

static void arm_timer(struct engine *e)
{
        uint64_t due = selftest_deadline(e->selftest);

        if (due == UINT64_MAX)
                (void)uv_timer_stop(&e->selftest_timer);
        else
                timer_at(&e->selftest_timer, on_selftest_timer, due);
}

static void on_selftest_timer(uv_timer_t *t)
{
        struct engine *e = container_of(t, struct engine, selftest_timer);

        if (e->closer.closing)
                return;
        selftest_tick(e->selftest, uv_now(e->loop));
        if (selftest_changed(e->selftest)) {
                e->selftest_changed = true;
                engine_failover_tick_soon(e);
        }
        arm_timer(e);
}

static bool should_test(void *ctx, size_t vip, const char **ret_node)
{
        struct engine *e = ctx;

        return failover_should_selftest(e->failover, vip, ret_node);
}

static unsigned on_probe(void *ctx, size_t vip)
{
        struct engine *e = ctx;

        return engine_send_probe(e, &e->desired->vips[vip], NULL, ENGINE_PROBE_CHECK);
}

static void on_result(void *ctx, enum selftest_result r)
{
        struct engine *e = ctx;

        series_add(metrics_with(e->metrics.selftests, selftest_result_name(r)), 1);
}

int engine_selftest_new(struct engine *e)
{
        const struct selftest_conf conf = { .interval_ms = e->conf.selftest_ms,
                .rng = &e->rng,
                .should_test = should_test,
                .probe = on_probe,
                .result = on_result,
                .ctx = e };

        return e->conf.selftest_ms > 0 && e->conf.gossip ? selftest_new(&e->selftest, &conf) : 0;
}

void engine_selftest_on_applied(struct engine *e)
{
        if (!e->selftest)
                return;
        selftest_set_desired(e->selftest, e->desired, uv_now(e->loop));
        arm_timer(e);
}

void engine_selftest_on_reply(struct engine_iface *iface, size_t vip, const struct frame_info *info)
{
        struct engine *e = iface->engine;
        const char *owner;
        bool from_owner, is_suspect;

        if (!e->selftest)
                return;
        from_owner = failover_is_owner_mac(e->failover, vip, info->sender_mac);
        is_suspect = !from_owner && failover_should_selftest(e->failover, vip, &owner);
        if (is_suspect && engine_may_be_node(e, vip, info->sender_mac))
                return; /* The failover state machine reports a Node that answers. */
        selftest_on_reply(e->selftest, &info->claimed, info->sender_mac, iface->name, from_owner);
}
