/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses the Service with which the forwarding of a VIP is checked. Pure: no I/O, clock or logging. */
#include "common/api/comparable.h"
#include "speaker/layer2/view/internal.h"

/* Every candidate forwards the ports of a Service with the policy Cluster, so it is better than one with Local. */
enum l2view_check_quality { CHECK_NONE, CHECK_LOCAL, CHECK_CLUSTER, CHECK_COMPARABLE };

struct l2view_check_target {
        enum l2view_check_quality quality;
        uint16_t port, digest;
        struct desired_local_pods local_pods;
};

static size_t count_all_ready(const struct view_service *s)
{
        size_t n = 0;

        for (const struct view_endpointslice_ref *ref = s->endpointslices; ref; ref = ref->next)
                for (size_t i = 0; i < ref->o->n_nodes; i++)
                        n += ref->o->nodes[i].ready;
        return n;
}

/* A proxy uses the terminating endpoints only if none is ready.
 *
 * If a node chooses the Pods at random and runs up to half of them, the chance that all 25 SYNs of a burst stay local
 * is below one in 30 million. With two thirds, that would happen several times a day. With session affinity or
 * topology hints, one local Pod may get all SYNs. */
static struct desired_local_pods find_local_pods(
        const struct view_service *s, const struct candidate_list *list, bool is_random)
{
        const size_t n_ready = count_all_ready(s);
        const size_t n_used = n_ready > 0 ? n_ready : view_count_endpoints(s, nullptr);
        const size_t limit = is_random ? n_used / 2 : 0;
        struct desired_local_pods local = {};

        for (size_t i = 0; i < candidate_list_count(list) && n_used > 0; i++) {
                const char *node = list->entries[i].node;
                const size_t n =
                        n_ready > 0 ? view_count_ready_endpoints(s, node) : view_count_endpoints(s, node);

                local.percent[i] = n > limit ? DESIRED_ALL_LOCAL : (uint8_t)(100 * n / n_used);
        }
        return local;
}

static bool is_spread(const struct l2view_check_target *t)
{
        return !memchr(t->local_pods.percent, DESIRED_ALL_LOCAL, sizeof(t->local_pods.percent));
}

/* A machine outside the cluster gets no SYNs, because it may limit connections, as `ufw limit` does. */
static uint16_t usable_port(const struct view_service *s)
{
        for (const struct view_endpointslice_ref *ref = s->endpointslices; ref; ref = ref->next)
                if (endpointslice_leaves_cluster(ref->o))
                        return 0;
        return s->o->tcp_port;
}

static struct l2view_check_target target_of(const struct view_service *s, const struct candidate_list *list)
{
        const uint16_t port = usable_port(s);
        bool has_hints = false;
        uint16_t digest = 0;

        if (port == 0)
                return (struct l2view_check_target){ .quality = CHECK_NONE };
        if (s->o->local_policy)
                return (struct l2view_check_target){ .quality = CHECK_LOCAL, .port = port };
        for (const struct view_endpointslice_ref *ref = s->endpointslices; ref; ref = ref->next) {
                has_hints |= ref->o->has_hints;
                digest = (uint16_t)(digest + ref->o->digest);
        }
        if (comparable_service(s->o, has_hints))
                return (struct l2view_check_target){ CHECK_COMPARABLE, port, digest,
                        find_local_pods(s, list, true) };
        return (struct l2view_check_target){ CHECK_CLUSTER, port, 0, find_local_pods(s, list, false) };
}

/* The order is total, so that the choice does not depend on the order of the claims. */
static bool is_better(const struct l2view_check_target *a, const struct l2view_check_target *b)
{
        if (a->quality != b->quality)
                return a->quality > b->quality;
        if (is_spread(a) != is_spread(b)) /* Pods that are spread can show the failure of any node. */
                return is_spread(a);
        if (a->port != b->port)
                return a->port < b->port;
        if (a->digest != b->digest)
                return a->digest < b->digest;
        return desired_local_pods_cmp(&a->local_pods, &b->local_pods) < 0;
}

static void store(struct l2view *v, struct l2view_vip *vip, const struct l2view_check_target *t)
{
        const bool is_desired = vip->probe_only || l2view_is_published(v, vip);
        const bool comparable = t->quality == CHECK_COMPARABLE;
        const bool same = t->port == vip->tcp_port && comparable == vip->comparable &&
                t->digest == vip->endpoints_digest &&
                desired_local_pods_cmp(&t->local_pods, &vip->local_pods) == 0;

        if (same)
                return;
        vip->tcp_port = t->port;
        vip->comparable = comparable;
        vip->endpoints_digest = t->digest;
        vip->local_pods = t->local_pods;
        if (is_desired)
                l2view_mark_changed(v, vip);
}

void l2view_update_forwarding_check(struct l2view *v, struct l2view_vip *vip, const struct elect_input *in)
{
        struct l2view_check_target best = { .quality = CHECK_NONE };
        const struct l2view_claim *c = vip->claims;

        for (size_t i = 0; i < in->n_claims; i++, c = c->next_in_vip) {
                const struct l2view_check_target t = target_of(c->s, vip->candidates);

                if (elect_claim_reason(&in->claims[i]) != REASON_ANNOUNCED)
                        continue;
                if (is_better(&t, &best))
                        best = t;
        }
        /* Without memberlist there is no check, and a change of the endpoints need not be published. */
        if (!v->use_candidate_lists)
                best.digest = 0;
        store(v, vip, &best);
}
