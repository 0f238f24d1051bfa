/* SPDX-License-Identifier: Apache-2.0 */
/* Implements speaker_pods.h. Without --ml-labels, the speakers are the Pods of this speaker's DaemonSet. */
#include "speaker/bgp/control/speaker_pods.h"

#include <string.h>

#include "common/api/misc.h"
#include "speaker/bgp/control/rollout.h"

struct bgp_speaker_search {
        const struct inventory *inventory;
        const char *daemon_set; /* NULL if all watched Pods are speakers. */
        bool *has_speaker;
};

static bool is_serving(const struct object *o)
{
        return o && pod_of(o)->ready && !o->deleting;
}

static void notify(void *ctx)
{
        struct bgp_speaker_pods *s = ctx;

        s->has_changed = true;
        control_schedule(s->host->control);
}

static void on_change(void *ctx, const struct object *old, const struct object *now)
{
        if (is_serving(old) != is_serving(now))
                notify(ctx);
}

static int start(struct bgp_speaker_pods *s)
{
        const char *labels = s->host->pod_labels;

        return informer_new(&s->informer, s->host->kube,
                &(struct informer_conf){ .type = &resource_pods,
                        .ns = s->host->ns,
                        .query = INFORMER_BY_LABELS,
                        .query_value = labels[0] != '\0' ? labels : BGP_ROLLOUT_REVISION_LABEL,
                        .decode = pod_decode,
                        .on_change = on_change,
                        .on_synced = notify,
                        .ctx = s });
}

static int mark_node(void *ctx, const struct object *o)
{
        const struct bgp_speaker_search *search = ctx;
        const size_t node = inventory_node_index(search->inventory, pod_of(o)->node);
        const bool is_speaker = !search->daemon_set || strcmp(pod_of(o)->daemon_set, search->daemon_set) == 0;

        if (node != SIZE_MAX)
                search->has_speaker[node] |= is_speaker && is_serving(o);
        return 0;
}

void bgp_speaker_pods_mark(struct bgp_speaker_pods *s, bool *has_speaker)
{
        struct bgp_speaker_search search = { .inventory = view_inventory(s->host->view),
                .has_speaker = has_speaker };
        const struct object *own;

        if (!s->informer && start(s) < 0)
                return;
        if (s->host->pod_labels[0] == '\0') {
                own = informer_get(s->informer, s->host->ns, s->host->pod);
                if (!own)
                        return;
                search.daemon_set = pod_of(own)->daemon_set;
        }
        (void)informer_each(s->informer, mark_node, &search); /* mark_node() never fails. */
}

void bgp_speaker_pods_stop(struct bgp_speaker_pods *s)
{
        if (s->informer)
                informer_close(TAKE(s->informer), NULL, NULL);
}
