/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* successor - decides whether another speaker is about to start on this node, as in a rolling update. Only then may
 * routes and VIPs outlive this speaker, because nothing updates them meanwhile. Pure: no I/O, clock or logging. */
#include "common/api/misc.h"
#include "common/api/node.h"

enum successor_pod_state {
        SUCCESSOR_POD_UNKNOWN,
        SUCCESSOR_POD_STAYS,
        SUCCESSOR_POD_DELETED, /* The Pod is being deleted, or is gone. */
        /* The speaker may not read its Pod, as after an uninstall has removed its role. */
        SUCCESSOR_POD_DENIED,
};

struct successor_evidence {
        const struct node *node; /* nullptr if the Node does not exist. */
        enum successor_pod_state pod_state;
        const struct pod *pod; /* The last version of this speaker's Pod that was seen, or nullptr. */
        bool is_daemon_set_deleted; /* False if the DaemonSet was not read. */
        /* The spec of the DaemonSet's Pod template, or nullptr if it was not read. */
        const cJSON *template_spec;
};

enum successor_verdict {
        SUCCESSOR_EXPECTED,
        /* The state of the Pod is unknown. No further evidence changes the verdicts below. */
        SUCCESSOR_UNPROVEN,
        SUCCESSOR_NODE_LEAVES,
        SUCCESSOR_POD_NOT_DELETED,
        SUCCESSOR_POD_UNREADABLE,
        SUCCESSOR_POD_EVICTED,
        SUCCESSOR_DAEMON_SET_DELETED,
        SUCCESSOR_NODE_NOT_SELECTED,
};

enum successor_verdict successor_judge(const struct successor_evidence *e);
const char *successor_verdict_text(enum successor_verdict verdict); /* A clause for the log. */
