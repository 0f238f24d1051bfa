/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* node_probe - tests whether the kernel of a node answers, with rounds of TCP connection attempts.
 *
 * An accepted and a refused connection both count as an answer, so the result depends on no process of that
 * node. The first port is the discard port, which is normally closed. Because a firewall may drop it, the
 * memberlist port and the kubelet's port follow. While the node answers, a round goes only as far as the first
 * port that answered. No data is sent.
 *
 * The caller sets the pace. The kernel keeps the result of each attempt until the next round reads it, so a
 * stall of this process never looks like silence. */
#include "common/base/ip.h"

constexpr int NODE_PROBE_PORTS = 3;
constexpr int NODE_PROBE_WINDOW = 4; /* An attempt stays open for this many rounds. */

struct node_probe { /* Callers may read the fields but must not change them. */
        struct ip ip;
        uint16_t ports[NODE_PROBE_PORTS];
        int fds[NODE_PROBE_WINDOW][NODE_PROBE_PORTS]; /* -1 where no attempt is open. */
        unsigned n_rounds;
        /* Consecutive rounds without an answer. A round that this host failed to send resets the count. */
        unsigned n_unanswered;
        bool was_sent; /* The last round was sent completely. */
        bool has_answered; /* The node has answered at least once. */
};

/* A @memberlist_port of 0 means the default port. */
void node_probe_init(struct node_probe *p, const struct ip *ip, uint16_t memberlist_port);
/* Reads the answers to earlier rounds, and sends the next round. Never blocks. */
void node_probe_step(struct node_probe *p);
/* Aborts the open attempts. */
void node_probe_fini(struct node_probe *p);
