/* SPDX-License-Identifier: Apache-2.0 */
/* Implements store.h as a hash table with open addressing and linear probing, in which the objects hold their
 * own keys. Removal leaves no tombstone: later entries are shifted back instead (Knuth, volume 3, section
 * 6.4, algorithm R), so an unsuccessful search ends at the first free slot. Pure: no I/O, clock or
 * logging. */
#include "common/kube/store.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/table.h"

constexpr unsigned SLOTS_MIN = 16;

struct store_slot {
        struct object *o; /* nullptr if the slot is free. */
        uint32_t hash, generation;
};

struct store {
        struct store_slot *slots;
        size_t n_slots; /* A power of two, or 0. */
        size_t n; /* Number of objects; at most three quarters of n_slots. */
        size_t sweep_index; /* Slot at which store_sweep() continues. */
        uint32_t generation;
        /* The result of store_by_name(); nullptr if it must be sorted again. */
        const struct object **by_name;
};

static uint32_t hash_of(const char *ns, const char *name)
{
        return table_hash(ns, strlen(ns)) * 31 + table_hash(name, strlen(name));
}

struct store *store_new(void)
{
        return xcalloc(1, sizeof(struct store));
}

struct store *store_free(struct store *s)
{
        if (!s)
                return nullptr;
        for (size_t i = 0; i < s->n_slots; i++)
                (void)object_free(s->slots[i].o);
        free(s->slots);
        free(s->by_name);
        free(s);
        return nullptr;
}

/* Returns the slot that holds the object, or the free slot at which the search ended. Returns nullptr if no
 * slots have been allocated yet. */
static struct store_slot *probe_slot(const struct store *s, const char *ns, const char *name, uint32_t hash)
{
        size_t mask = s->n_slots - 1;

        if (s->n_slots == 0)
                return nullptr;
        assert(s->n < s->n_slots); /* The search ends only if there is a free slot. */
        for (size_t at = hash & mask;; at = (at + 1) & mask) {
                struct store_slot *e = &s->slots[at];

                if (!e->o || (e->hash == hash && strcmp(e->o->name, name) == 0 && strcmp(e->o->ns, ns) == 0))
                        return e;
        }
}

static struct store_slot *find(const struct store *s, const char *ns, const char *name)
{
        struct store_slot *e = probe_slot(s, ns, name, hash_of(ns, name));

        return e && e->o ? e : nullptr;
}

/* Grows the table if needed, so that one more object fits. */
static void make_room(struct store *s)
{
        size_t n_slots = MAX(s->n_slots, (size_t)SLOTS_MIN);
        struct store_slot *slots;

        while ((s->n + 1) * 4 > n_slots * 3)
                n_slots *= 2;
        if (n_slots == s->n_slots)
                return;
        slots = xcalloc(n_slots, sizeof(*slots));
        for (size_t i = 0; i < s->n_slots; i++) {
                size_t at = s->slots[i].hash & (n_slots - 1);

                if (!s->slots[i].o)
                        continue;
                while (slots[at].o)
                        at = (at + 1) & (n_slots - 1);
                slots[at] = s->slots[i];
        }
        free(s->slots);
        s->slots = slots;
        s->n_slots = n_slots;
}

static int compare_keys(const void *a, const void *b)
{
        const struct object *x = *(const struct object *const *)a, *y = *(const struct object *const *)b;
        const int c = strcmp(x->name, y->name);

        return c != 0 ? c : strcmp(x->ns, y->ns);
}

const struct object **store_by_name(struct store *s)
{
        size_t n = 0;

        if (s->by_name)
                return s->by_name;
        s->by_name = xcalloc(s->n + 1, sizeof(const struct object *));
        for (size_t i = 0; i < s->n_slots; i++)
                if (s->slots[i].o)
                        s->by_name[n++] = s->slots[i].o;
        qsort(s->by_name, n, sizeof(const struct object *), compare_keys);
        return s->by_name;
}

/* Most changes are new versions of an object, which leave the order as it is. */
static void replace_in_order(struct store *s, const struct object *o)
{
        const struct object **at;

        if (!s->by_name)
                return;
        at = bsearch(&o, s->by_name, s->n, sizeof(const struct object *), compare_keys);
        assert(at);
        *at = o;
}

struct object *store_put(struct store *s, struct object *o)
{
        uint32_t hash = hash_of(o->ns, o->name);
        struct store_slot *e = probe_slot(s, o->ns, o->name, hash);
        struct object *old = e ? e->o : nullptr;

        if (old) {
                replace_in_order(s, o);
        } else {
                free(TAKE(s->by_name));
                make_room(s);
                e = probe_slot(s, o->ns, o->name, hash);
                s->n++;
        }
        *e = (struct store_slot){ o, hash, s->generation };
        return old;
}

const struct object *store_get(const struct store *s, const char *ns, const char *name)
{
        const struct store_slot *e = find(s, ns, name);

        return e ? e->o : nullptr;
}

static struct object *remove_slot(struct store *s, struct store_slot *e)
{
        size_t mask = s->n_slots - 1, hole = (size_t)(e - s->slots);
        struct object *o = e->o;

        assert(o && s->n > 0);
        for (size_t at = (hole + 1) & mask; s->slots[at].o; at = (at + 1) & mask) {
                /* An entry may move into the emptied slot (the hole) only if the hole lies between the slot
                 * that the entry's hash selects and its current slot. */
                if (((at - s->slots[at].hash) & mask) < ((at - hole) & mask))
                        continue;
                s->slots[hole] = s->slots[at];
                hole = at;
        }
        s->slots[hole].o = nullptr;
        free(TAKE(s->by_name));
        s->n--;
        return o;
}

struct object *store_remove(struct store *s, const char *ns, const char *name)
{
        struct store_slot *e = find(s, ns, name);

        return e ? remove_slot(s, e) : nullptr;
}

size_t store_count(const struct store *s)
{
        return s->n;
}

int store_each(const struct store *s, int (*fn)(void *ctx, const struct object *o), void *ctx)
{
        int r = 0;

        for (size_t i = 0; i < s->n_slots && r == 0; i++)
                if (s->slots[i].o)
                        r = fn(ctx, s->slots[i].o);
        return r;
}

void store_begin_list(struct store *s)
{
        s->generation++;
        s->sweep_index = 0;
}

bool store_mark_seen(struct store *s, const char *ns, const char *name)
{
        struct store_slot *e = find(s, ns, name);

        if (e)
                e->generation = s->generation;
        return e != nullptr;
}

/* The index does not advance after a removal, because the removal may shift an unvisited entry into the same
 * slot. */
struct object *store_sweep(struct store *s)
{
        for (; s->sweep_index < s->n_slots; s->sweep_index++) {
                struct store_slot *e = &s->slots[s->sweep_index];

                if (e->o && e->generation != s->generation)
                        return remove_slot(s, e);
        }
        return nullptr;
}
