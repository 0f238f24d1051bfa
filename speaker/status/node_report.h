/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* selfreport - gathers what this node is to tell others of itself (common/api/nodereport.h), and gives the text out when it
 * has changed: two seconds after a change, and not before two seconds after the last text. At rest it does nothing but look at
 * the node's kernel twice a minute.
 *
 * What is new in the ring, or in what kube-proxy does, is so to all nodes at once: each waits a random time for it that grows
 * with the ring, so that the API server gets about ten texts a second, however many nodes there are. */
#include <uv.h>

#include "speaker/dataplane/thread.h"

struct selfreport;

struct selfreport_conf { /* copied */
        uv_loop_t *loop;
        bool ring, all_nodes;
        unsigned pause_ms; /* 0: two seconds */
        void (*write)(void *ctx, const char *text); /* the next text, valid during the call */
        /* IPv4 addresses of Services that this node does not announce. Its kernel may answer for them all the same (strictarp.h):
         * that is looked for, and logged, too. NULL: it is not. */
        size_t (*others)(void *ctx, struct ip *ips, size_t max);
        struct metrics *reg; /* may be NULL */
        void *ctx;
};

int selfreport_new(struct selfreport **ret, const struct selfreport_conf *conf) MUST_CHECK; /* 0 or -ENOMEM */
void selfreport_close(struct selfreport *s, void (*closed)(void *ctx), void *ctx);

/* What the wire thread says of itself; events of other kinds are passed over. Without memory for it what was known stays. */
void selfreport_on_wire(struct selfreport *s, const struct wire_event *ev);
