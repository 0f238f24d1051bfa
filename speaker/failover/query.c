/* SPDX-License-Identifier: Apache-2.0 */
/* Queries on the failover state, used by the responder, the membership module and status reporting. Pure: no
 * I/O, clock or logging. */
#include <string.h>

#include "speaker/failover/internal.h"

enum duty_state duty_state(const struct duty *d, size_t vip)
{
        return d->posts[vip].state;
}

bool duty_replies(const struct duty *d, size_t vip, const uint8_t mac[static 6])
{
        enum duty_state s = d->posts[vip].state;
        struct node *by;

        if (s != DUTY_YIELD)
                return duty_answers(s);
        by = duty_by_mac(d, mac);
        return !by || by != duty_first(d, vip, NULL) ||
                (d->posts[vip].speaks && strcmp(d->me->name, by->name) < 0);
}

/* Without a ring nobody tells whether one of MetalLB's lives. */
static bool may_be_theirs(const struct duty *d, uint64_t now_ms)
{
        if (!d->conf.gossip)
                return true;
        for (const struct node *n = d->nodes; n; n = n->hh.next)
                if (node_is_theirs(d, n) && (node_present(d, n) || now_ms - n->died_ms < MOVE_MS))
                        return true;
        return false;
}

bool duty_is_strangers(const struct duty *d, size_t vip, const uint8_t mac[static 6], uint64_t now_ms)
{
        const struct post *p = &d->posts[vip];

        if (p->state != DUTY_OWN || duty_by_mac(d, mac) || duty_may_be_members(d, now_ms))
                return false;
        return (post_is_doubted(p, now_ms) && now_ms - p->doubted_ms >= MOVE_MS) || !may_be_theirs(d, now_ms);
}

bool duty_watch(struct duty *d, const char **names, size_t max, size_t *ret_n)
{
        uint64_t sum = 0;
        bool changed;

        *ret_n = 0;
        if (!d->watch_changed)
                return false;
        d->watch_changed = false;
        for (struct node *n = d->nodes; n; n = n->hh.next) {
                if (!n->watched || n == d->me)
                        continue;
                sum += n->hh.hashv * 0x9e3779b97f4a7c15u; /* of its name; any order */
                if (*ret_n < max)
                        names[(*ret_n)++] = n->name;
        }
        changed = sum != d->watch_sum;
        d->watch_sum = sum;
        return changed;
}

size_t duty_heirs(struct duty *d, const char **names, size_t max)
{
        size_t n = 0;

        for (size_t i = 0; i < d->set->n; i++) {
                struct node *heir = duty_answers(d->posts[i].state) ? duty_first(d, i, d->me) : NULL;

                if (!heir || heir->heir || n >= max)
                        continue;
                heir->heir = true;
                names[n++] = heir->name;
        }
        for (struct node *h = d->nodes; h; h = h->hh.next)
                h->heir = false;
        return n;
}

const char *duty_disputed(struct duty *d)
{
        const struct node *n = d->disputed;

        d->disputed = NULL;
        return n ? n->name : NULL;
}

bool duty_idle(const struct duty *d)
{
        for (size_t i = 0; i < d->set->n; i++)
                if (duty_answers(d->posts[i].state))
                        return false;
        return true;
}

uint64_t duty_withheld_until(const struct duty *d)
{
        return d->withhold ? d->withhold_until_ms : 0;
}

bool duty_held_changed(struct duty *d)
{
        bool changed = d->held_changed;

        d->held_changed = false;
        return changed;
}

size_t duty_held(const struct duty *d, struct duty_held *v, size_t max)
{
        size_t n = 0;

        for (size_t i = 0; i < d->set->n; i++) {
                const struct post *p = &d->posts[i];
                bool owner = inquest_holds(d, i);

                if (p->state != DUTY_HOLD && !owner)
                        continue;
                if (n < max) {
                        v[n] = (struct duty_held){ .ip = d->set->vips[i].ip,
                                .node = p->holder && !p->stranger ? p->holder->name : NULL,
                                .stranger = !owner && p->stranger,
                                .since_ms = owner ? p->holder->started_ms : p->held_ms };
                        memcpy(v[n].mac, owner ? p->holder->mac : p->mac, sizeof(v[n].mac));
                }
                n++;
        }
        return n;
}
