/* SPDX-License-Identifier: Apache-2.0 */
/* Implements desired.h as an array with a hash index. The index detects duplicates while the set is built.
 * After sealing, the dataplane thread uses the index for the lookup that every received frame needs. Pure: no
 * I/O, clock or logging. */
#include "speaker/failover/desired.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/fnv.h"
#include "speaker/failover/ifset.h"

struct set {
        struct desired pub; /* The public part. Must be first, so that both structs have the same address. */
        size_t cap; /* Capacity of pub.vips. */
        bool mixed; /* The VIPs were not added in sorted order. */
        /* Hash table with open addressing. Each slot holds an index into pub.vips plus 1, or 0 if free. */
        uint32_t *slots;
        size_t n_slots; /* A power of two, at least twice cap. */
        struct ifset_table names; /* The interned lists of interface names. */
};

static struct set *set_of(struct desired *d)
{
        return container_of(d, struct set, pub);
}

static uint32_t *slot_of(const struct set *s, const struct ip *ip)
{
        size_t at = ip_hash(ip) & (s->n_slots - 1);

        while (s->slots[at] != 0 && !ip_equal(&s->pub.vips[s->slots[at] - 1].ip, ip))
                at = (at + 1) & (s->n_slots - 1);
        return &s->slots[at];
}

static void index_all(struct set *s)
{
        memset(s->slots, 0, s->n_slots * sizeof(*s->slots));
        for (size_t i = 0; i < s->pub.n; i++)
                *slot_of(s, &s->pub.vips[i].ip) = (uint32_t)i + 1;
}

/* Grows the set to hold @cap VIPs, which may move the existing entries. On failure the content of the set is
 * unchanged. */
static int set_grow(struct set *s, size_t cap)
{
        size_t n_slots = 8;
        struct desired_vip *vips;
        uint32_t *slots;

        if (cap > INT32_MAX / sizeof(*vips))
                return -ENOMEM;
        while (n_slots < cap * 2)
                n_slots *= 2;
        vips = realloc(s->pub.vips, cap * sizeof(*vips));
        if (!vips)
                return -ENOMEM;
        s->pub.vips = vips;
        slots = realloc(s->slots, n_slots * sizeof(*slots));
        if (!slots)
                return -ENOMEM;
        s->cap = cap;
        s->slots = slots;
        s->n_slots = n_slots;
        index_all(s);
        return 0;
}

int desired_new(struct desired **ret, size_t max_vips)
{
        struct set *s = calloc(1, sizeof(*s));
        struct desired *d;

        if (!s)
                return -ENOMEM;
        d = &s->pub;
        if (set_grow(s, MAX(max_vips, (size_t)1)) < 0) {
                (void)desired_free(d);
                return -ENOMEM;
        }
        *ret = d;
        return 0;
}

struct desired *desired_free(struct desired *d)
{
        for (struct desired *next; d; d = next) {
                next = d->next;
                for (size_t i = 0; i < d->n; i++)
                        line_unref(d->vips[i].line);
                ifset_table_fini(&set_of(d)->names);
                free(set_of(d)->slots);
                free(d->vips);
                free(set_of(d));
        }
        return NULL;
}

struct desired *desired_queue(struct desired *waiting, struct desired *d)
{
        struct desired **end = &waiting;

        if (!d->is_partial)
                waiting = desired_free(waiting);
        while (*end)
                end = &(*end)->next;
        *end = d;
        return waiting;
}

/* Adds the names in @more to the interfaces of @v. The resulting list is sorted, has no duplicates, and lives
 * as long as the set. */
static int unite(struct set *s, struct desired_vip *v, const char *const *more, size_t n)
{
        size_t total = v->n_interfaces + n;
        CLEANUP(freep) const char **all = calloc(total, sizeof(*all));
        struct ifset *names;

        if (!all)
                return -ENOMEM;
        for (size_t i = 0; i < total; i++)
                all[i] = i < n ? more[i] : v->interfaces[i - n];
        if (ifset_get(&names, &s->names, all, total) < 0)
                return -ENOMEM;
        v->interfaces = ifset_names(names);
        v->n_interfaces = (uint32_t)ifset_count(names);
        return 0;
}

static bool names_same(const struct desired_vip *v, const char *const *names, size_t n)
{
        if (v->n_interfaces != n)
                return false;
        for (size_t i = 0; i < n; i++)
                if (strcmp(v->interfaces[i], names[i]) != 0)
                        return false;
        return true;
}

int desired_add(struct desired *d, const struct ip *ip, const char *const *interfaces, size_t n)
{
        struct desired_vip fresh = { .ip = *ip };
        struct set *s = set_of(d);
        uint32_t *slot = slot_of(s, ip);
        struct desired_vip *v;

        if (*slot != 0) {
                v = &d->vips[*slot - 1];
                if (v->n_interfaces == 0)
                        return 0;
                if (n > 0)
                        return unite(s, v, interfaces, n);
                v->interfaces = NULL;
                v->n_interfaces = 0;
                return 0;
        }
        if (d->n > 0 && names_same(&d->vips[d->n - 1], interfaces, n)) {
                /* Fast path: most VIPs have the same interfaces as the previous VIP. */
                fresh.interfaces = d->vips[d->n - 1].interfaces;
                fresh.n_interfaces = d->vips[d->n - 1].n_interfaces;
        } else if (n > 0 && unite(s, &fresh, interfaces, n) < 0) {
                return -ENOMEM;
        }
        if (d->n == s->cap) {
                if (set_grow(s, s->cap + s->cap / 2 + 1) < 0)
                        return -ENOMEM;
                slot = slot_of(s, ip);
        }
        s->mixed |= d->n > 0 && ip_cmp(&d->vips[d->n - 1].ip, ip) > 0;
        d->vips[d->n++] = fresh;
        *slot = (uint32_t)d->n;
        return 0;
}

void desired_line(struct desired *d, const struct ip *ip, struct line *l)
{
        uint32_t at = *slot_of(set_of(d), ip);

        if (at == 0) {
                line_unref(l);
                return;
        }
        line_unref(d->vips[at - 1].line);
        d->vips[at - 1].line = l;
}

int desired_put(struct desired *d, const struct desired_vip *v)
{
        uint32_t slot = *slot_of(set_of(d), &v->ip);
        size_t at = slot ? slot - 1 : d->n;

        if (slot == 0 && desired_add(d, &v->ip, v->interfaces, v->n_interfaces) < 0)
                return -ENOMEM;
        if (!names_same(&d->vips[at], v->interfaces, v->n_interfaces)) {
                struct desired_vip fresh = { .ip = v->ip, .line = d->vips[at].line };

                if (v->n_interfaces > 0 && unite(set_of(d), &fresh, v->interfaces, v->n_interfaces) < 0)
                        return -ENOMEM;
                d->vips[at] = fresh;
        }
        d->vips[at].ask = v->ask;
        desired_line(d, &v->ip, line_ref(v->line));
        return (int)at;
}

void desired_drop(struct desired *d, size_t at)
{
        struct set *s = set_of(d);
        size_t i = (size_t)(slot_of(s, &d->vips[at].ip) - s->slots);

        s->slots[i] = 0;
        /* A lookup stops at a free slot, so the entries that follow the freed slot must be reinserted. */
        for (uint32_t moved; (moved = s->slots[i = (i + 1) & (s->n_slots - 1)]) != 0;) {
                s->slots[i] = 0;
                *slot_of(s, &d->vips[moved - 1].ip) = moved;
        }
        line_unref(d->vips[at].line);
        if (at == --d->n)
                return;
        *slot_of(s, &d->vips[d->n].ip) = (uint32_t)at + 1;
        d->vips[at] = d->vips[d->n];
}

static int by_ip(const void *a, const void *b)
{
        const struct desired_vip *x = a, *y = b;

        return ip_cmp(&x->ip, &y->ip);
}

void desired_seal(struct desired *d)
{
        if (!set_of(d)->mixed)
                return;
        qsort(d->vips, d->n, sizeof(*d->vips), by_ip);
        index_all(set_of(d));
}

const struct desired_vip *desired_find(const struct desired *d, const struct ip *ip)
{
        uint32_t at = *slot_of((const void *)d, ip);

        return at ? &d->vips[at - 1] : NULL;
}

bool desired_vip_allows(const struct desired_vip *v, const char *interface)
{
        if (v->n_interfaces == 0)
                return true;
        for (size_t i = 0; i < v->n_interfaces; i++)
                if (strcmp(v->interfaces[i], interface) == 0)
                        return true;
        return false;
}

static uint64_t digest_names(uint64_t h, const char *const *names, size_t n)
{
        for (size_t i = 0; i < n; i++)
                h = fnv_text(h, names[i]);
        return fnv_byte(h, (uint8_t)n);
}

uint64_t desired_digest(const struct desired *d)
{
        uint64_t h = fnv_byte(FNV_BASIS, d->is_out);

        for (size_t i = 0; i < d->n; i++) {
                const struct desired_vip *v = &d->vips[i];
                uint64_t line = v->line ? v->line->digest : 0;

                h = fnv_bytes(h, v->ip.b, sizeof(v->ip.b));
                h = fnv_byte(fnv_byte(h, (uint8_t)v->ip.family), v->ask);
                h = digest_names(h, v->interfaces, v->n_interfaces);
                h = fnv_bytes(h, &line, sizeof(line));
        }
        return h;
}
