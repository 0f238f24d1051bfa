/* SPDX-License-Identifier: Apache-2.0 */
/* Implements vips.h. Pure: no I/O, clock or logging. */
#include "speaker/layer2/dataplane/vips.h"

#include <stdlib.h>
#include <string.h>

void vips_init(struct dataplane_vips *t)
{
        t->desired = desired_new(0);
        desired_seal(t->desired);
}

void vips_fini(struct dataplane_vips *t)
{
        t->desired = desired_free(t->desired);
        free(TAKE(t->v));
}

bool vips_is_answering(const struct dataplane_vips *t, size_t vip)
{
        return failover_state_answers(failover_get_state(t->failover, vip));
}

bool vips_is_replying(const struct dataplane_vips *t, size_t vip)
{
        return vips_is_answering(t, vip) || failover_get_state(t->failover, vip) == FAILOVER_PROXYING;
}

bool vips_is_in_top(const struct dataplane_vips *t, size_t vip, size_t n)
{
        const struct candidate_list *candidates = t->desired->vips[vip].candidates;

        if (!candidates)
                return true;
        for (size_t i = 0; i < MIN(candidate_list_count(candidates), n); i++)
                if (strcmp(candidates->entries[i].node, t->node) == 0)
                        return true;
        return false;
}
