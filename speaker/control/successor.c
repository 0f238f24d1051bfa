/* SPDX-License-Identifier: Apache-2.0 */
/* Implements successor.h. Pure: no I/O, clock or logging. */
#include "speaker/control/successor.h"

#include "speaker/control/placement.h"

/* The DaemonSet controller also deletes a Pod for such a taint, and sets no DisruptionTarget condition. */
static bool has_untolerated_taint(const struct node *node, const struct pod *pod)
{
        if (str_list_has(&pod->tolerated_taints, ""))
                return false;
        for (size_t i = 0; i < node->evicting_taints.n; i++)
                if (!str_list_has(&pod->tolerated_taints, node->evicting_taints.v[i]))
                        return true;
        return false;
}

/* The Pod has the nodeSelector of its DaemonSet, but not the node affinity. */
static bool is_deselected(const struct successor_evidence *e)
{
        const bool by_pod = e->pod && !placement_has_labels(e->node, &e->pod->node_selector);
        const bool by_daemon_set = e->template_spec && !placement_allows(e->template_spec, e->node);

        return by_pod || by_daemon_set;
}

enum successor_verdict successor_judge(const struct successor_evidence *e)
{
        static const enum successor_verdict by_pod_state[] = {
                [SUCCESSOR_POD_UNKNOWN] = SUCCESSOR_UNPROVEN,
                [SUCCESSOR_POD_STAYS] = SUCCESSOR_POD_NOT_DELETED,
                [SUCCESSOR_POD_DELETED] = SUCCESSOR_EXPECTED,
                [SUCCESSOR_POD_DENIED] = SUCCESSOR_POD_UNREADABLE,
        };
        const bool node_stays = e->node && !node_is_draining(e->node);
        bool is_evicted;

        if (!node_stays)
                return SUCCESSOR_NODE_LEAVES;
        is_evicted = e->pod && (e->pod->is_evicted || has_untolerated_taint(e->node, e->pod));
        if (is_evicted)
                return SUCCESSOR_POD_EVICTED;
        if (e->is_daemon_set_deleted)
                return SUCCESSOR_DAEMON_SET_DELETED;
        if (is_deselected(e))
                return SUCCESSOR_NODE_NOT_SELECTED;
        return by_pod_state[e->pod_state];
}

const char *successor_verdict_text(enum successor_verdict verdict)
{
        static const char *const texts[] = {
                [SUCCESSOR_EXPECTED] = "the Pod is being replaced",
                [SUCCESSOR_UNPROVEN] = "the API server did not say whether the Pod is being deleted",
                [SUCCESSOR_NODE_LEAVES] = "the node is cordoned, being removed or not Ready",
                [SUCCESSOR_POD_NOT_DELETED] = "the Pod is not being deleted",
                [SUCCESSOR_POD_UNREADABLE] = "the speaker is not allowed to read its Pod",
                [SUCCESSOR_POD_EVICTED] = "the Pod is being evicted",
                [SUCCESSOR_DAEMON_SET_DELETED] = "the DaemonSet is being deleted",
                [SUCCESSOR_NODE_NOT_SELECTED] =
                        "the DaemonSet no longer selects the node, or does not tolerate its taints",
        };

        assert(verdict < ARRAY_LEN(texts));
        return texts[verdict];
}
