/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses the Service with which the forwarding of a VIP is checked. Pure: no I/O, clock or logging. */
#include "common/api/comparable.h"
#include "speaker/layer2/view/internal.h"

/* Every candidate forwards the ports of a Service with the policy Cluster, so it is better than one with Local. */
enum l2view_check_quality { CHECK_NONE, CHECK_LOCAL, CHECK_CLUSTER, CHECK_COMPARABLE };

struct l2view_check_target {
        enum l2view_check_quality quality;
        uint16_t port, digest;
};

static struct l2view_check_target target_of(const struct view_service *s)
{
        const uint16_t port = s->o->tcp_port;
        bool has_hints = false;
        uint16_t digest = 0;

        if (port == 0)
                return (struct l2view_check_target){ CHECK_NONE, 0, 0 };
        for (const struct view_endpointslice_ref *ref = s->endpointslices; ref; ref = ref->next) {
                has_hints |= ref->o->has_hints;
                digest = (uint16_t)(digest + ref->o->digest);
        }
        if (comparable_service(s->o, has_hints))
                return (struct l2view_check_target){ CHECK_COMPARABLE, port, digest };
        return (struct l2view_check_target){ s->o->local_policy ? CHECK_LOCAL : CHECK_CLUSTER, port, 0 };
}

/* The order is total, so that the choice does not depend on the order of the claims. */
static bool is_better(const struct l2view_check_target *a, const struct l2view_check_target *b)
{
        if (a->quality != b->quality)
                return a->quality > b->quality;
        if (a->port != b->port)
                return a->port < b->port;
        return a->digest < b->digest;
}

static void store(struct l2view *v, struct l2view_vip *vip, const struct l2view_check_target *t)
{
        const bool comparable = t->quality == CHECK_COMPARABLE;
        const bool same = t->port == vip->tcp_port && comparable == vip->comparable &&
                t->digest == vip->endpoints_digest;

        if (same)
                return;
        vip->tcp_port = t->port;
        vip->comparable = comparable;
        vip->endpoints_digest = t->digest;
        if (l2view_is_published(v, vip))
                l2view_mark_changed(v, vip);
}

void l2view_update_forwarding_check(struct l2view *v, struct l2view_vip *vip, const struct elect_input *in)
{
        struct l2view_check_target best = { CHECK_NONE, 0, 0 };
        const struct l2view_claim *c = vip->claims;

        for (size_t i = 0; i < in->n_claims; i++, c = c->next_in_vip) {
                const struct l2view_check_target t = target_of(c->s);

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
