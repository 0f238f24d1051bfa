/* SPDX-License-Identifier: Apache-2.0 */
/* Implements candidate_list.h. A table holds one reference to each of its lists. Whenever the table has grown
 * by a quarter, lists with no other reference are freed. That is safe because only the table's own thread can
 * create a new reference to such a list. */
#include "speaker/layer2/shared/candidate_list.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/fnv.h"
#include "common/base/table.h"

struct interned_list {
        UT_hash_handle hh; /* Accessed only by the thread that owns the table. */
        atomic_uint refs;
        /* Length of the hash key, which is stored after the entries. The key consists of all names with their
         * terminators, plus an empty string, the score and the two flags after each entry. */
        size_t key_len;
        struct candidate_list pub; /* Must be last, because it ends in a flexible array. */
};

static struct interned_list *interned(struct candidate_list *l)
{
        return container_of(l, struct interned_list, pub);
}

static size_t text_len(const char *text)
{
        return strlen(text) + 1;
}

static const char *append_string(char **at, const char *text)
{
        size_t len = text_len(text);
        char *copy = memcpy(*at, text, len);

        *at += len;
        return copy;
}

/* Allocates a list that has one reference and is not in any table. */
static struct interned_list *list_new(const struct candidate_list_entry *entries, size_t n)
{
        size_t key_len = 0, n_names = 0;
        struct interned_list *l;
        const char **names;
        char *at;

        for (size_t i = 0; i < n; i++) {
                key_len += text_len(entries[i].node) + 1 + sizeof(entries[i].score) + 1;
                n_names += entries[i].n_interfaces;
                for (size_t k = 0; k < entries[i].n_interfaces; k++)
                        key_len += text_len(entries[i].interfaces[k]);
        }
        l = xcalloc(1, sizeof(*l) + n * sizeof(*entries) + n_names * sizeof(*names) + key_len);
        names = (const char **)(void *)(l->pub.entries + n);
        at = (char *)(names + n_names);
        atomic_init(&l->refs, 1);
        l->pub.n = n;
        l->key_len = key_len;
        for (size_t i = 0; i < n; i++) {
                l->pub.entries[i] = (struct candidate_list_entry){ append_string(&at, entries[i].node), names,
                        entries[i].n_interfaces, entries[i].score, entries[i].draining,
                        entries[i].is_fallback };
                for (size_t k = 0; k < entries[i].n_interfaces; k++)
                        *names++ = append_string(&at, entries[i].interfaces[k]);
                (void)append_string(&at, "");
                at = mempcpy(at, &entries[i].score, sizeof(entries[i].score));
                *at++ = (char)(entries[i].draining | entries[i].is_fallback << 1);
        }
        l->pub.digest = fnv_bytes(FNV_BASIS, at - key_len, key_len);
        return l;
}

static const char *key_of(const struct interned_list *l)
{
        return l->pub.entries[0].node;
}

static void sweep_unreferenced(struct candidate_list_table *table)
{
        struct interned_list *l, *next;

        HASH_ITER (hh, table->lists, l, next) {
                if (atomic_load_explicit(&l->refs, memory_order_acquire) > 1)
                        continue;
                HASH_DEL(table->lists, l);
                free(l);
        }
        table->n_after_sweep = HASH_COUNT(table->lists);
}

struct candidate_list *candidate_list_get(
        struct candidate_list_table *table, const struct candidate_list_entry *entries, size_t n)
{
        struct interned_list *fresh, *existing = nullptr;

        n = MIN(n, (size_t)CANDIDATE_LIST_MAX);
        if (n == 0)
                return nullptr;
        fresh = list_new(entries, n);
        if (table)
                HASH_FIND(hh, table->lists, key_of(fresh), fresh->key_len, existing);
        if (existing) {
                free(fresh);
                return candidate_list_ref(&existing->pub);
        }
        if (!table)
                return &fresh->pub;
        if (HASH_COUNT(table->lists) > table->n_after_sweep + table->n_after_sweep / 4 + 16)
                sweep_unreferenced(table);
        HASH_ADD_KEYPTR(hh, table->lists, key_of(fresh), fresh->key_len, fresh);
        (void)candidate_list_ref(&fresh->pub); /* The table's reference. */
        return &fresh->pub;
}

struct candidate_list *candidate_list_ref(struct candidate_list *l)
{
        if (l)
                atomic_fetch_add_explicit(&interned(l)->refs, 1, memory_order_relaxed);
        return l;
}

void candidate_list_unref(struct candidate_list *l)
{
        if (!l)
                return;
        if (atomic_fetch_sub_explicit(&interned(l)->refs, 1, memory_order_acq_rel) == 1)
                free(interned(l));
}

void candidate_list_table_fini(struct candidate_list_table *table)
{
        struct interned_list *l, *next;

        HASH_ITER (hh, table->lists, l, next) {
                HASH_DEL(table->lists, l);
                candidate_list_unref(&l->pub);
        }
        table->n_after_sweep = 0;
}
