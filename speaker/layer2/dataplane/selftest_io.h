/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* selftest_io - runs the self-test (failover/selftest.h) on this node's interfaces. IPv4 uses ARP probes, which change
 * no host's ARP cache (RFC 5227 section 2.1.1). IPv6 uses ordinary neighbor solicitations from the interface's
 * link-local address. The VIP's owner replies as it would to any client. */
#include "speaker/layer2/dataplane/failover_io.h"
#include "speaker/layer2/net/frame.h"

struct selftest_io {
        uv_loop_t *loop;
        struct dataplane_metrics *metrics;
        const struct dataplane_vips *vips;
        struct dataplane_announcer *announcer;
        struct dataplane_checks *checks;
        struct node_status *node_status;
        struct failover_io *failover_io;
        struct selftest *selftest; /* Owned. nullptr if the self-test is disabled. */
        uv_timer_t timer; /* Fires at the self-test's next deadline. */
};

/* Borrows @rng. Returns 0 or -EINVAL. Close the object even if this fails. */
int selftest_io_init(struct selftest_io *s, const struct dataplane_conf *conf, struct rng *rng) MUST_CHECK;
void selftest_io_close(struct selftest_io *s, struct closer *closer);
void selftest_io_fini(struct selftest_io *s);
void selftest_io_on_desired(struct selftest_io *s); /* Call after desired sets have been applied. */
void selftest_io_on_claim(struct selftest_io *s, const struct dataplane_iface *iface, size_t vip,
        const struct frame_info *info);
