/* SPDX-License-Identifier: Apache-2.0 */
/* Implements candidate_list.h. A table holds one reference to each of its lists. Whenever the table has grown
 * by a quarter, lists with no other reference are freed. That is safe because only the table's own thread can
 * create a new reference to such a list. */
#include "speaker/failover/candidate_list.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/fnv.h"
#include "common/base/table.h"

struct kept_line {
        UT_hash_handle hh; /* Accessed only by the thread that owns the table. */
        atomic_uint refs;
        /* Length of the hash key, which is stored after the entries. The key consists of all names with their
         * terminators, plus an empty string after each entry. */
        size_t key_len;
        struct line pub; /* Must be last, because it ends in a flexible array. */
};

static struct kept_line *kept(struct line *l)
{
        return container_of(l, struct kept_line, pub);
}

static size_t text_len(const char *text)
{
        return strlen(text) + 1;
}

static const char *put(char **at, const char *text)
{
        size_t len = text_len(text);
        char *copy = memcpy(*at, text, len);

        *at += len;
        return copy;
}

/* Allocates a list that has one reference and is not in any table. */
static struct kept_line *line_new(const struct line_place *places, size_t n)
{
        size_t key_len = 0, n_names = 0;
        struct kept_line *l;
        const char **names;
        char *at;

        for (size_t i = 0; i < n; i++) {
                key_len += text_len(places[i].node) + 1;
                n_names += places[i].n_interfaces;
                for (size_t k = 0; k < places[i].n_interfaces; k++)
                        key_len += text_len(places[i].interfaces[k]);
        }
        l = calloc(1, sizeof(*l) + n * sizeof(*places) + n_names * sizeof(*names) + key_len);
        if (!l)
                return NULL;
        names = (const char **)(void *)(l->pub.places + n);
        at = (char *)(names + n_names);
        atomic_init(&l->refs, 1);
        l->pub.n = n;
        l->key_len = key_len;
        for (size_t i = 0; i < n; i++) {
                l->pub.places[i] =
                        (struct line_place){ put(&at, places[i].node), names, places[i].n_interfaces };
                for (size_t k = 0; k < places[i].n_interfaces; k++)
                        *names++ = put(&at, places[i].interfaces[k]);
                (void)put(&at, "");
        }
        l->pub.digest = fnv_bytes(FNV_BASIS, at - key_len, key_len);
        return l;
}

static const char *key_of(const struct kept_line *l)
{
        return l->pub.places[0].node;
}

static void let_go(struct lines *known)
{
        struct kept_line *l, *next;

        HASH_ITER (hh, known->table, l, next) {
                if (atomic_load_explicit(&l->refs, memory_order_acquire) > 1)
                        continue;
                HASH_DEL(known->table, l);
                free(l);
        }
        known->kept = HASH_COUNT(known->table);
}

int line_get(struct line **ret, struct lines *known, const struct line_place *places, size_t n)
{
        struct kept_line *fresh, *have = NULL;

        *ret = NULL;
        n = MIN(n, (size_t)LINE_PLACES);
        if (n == 0)
                return 0;
        fresh = line_new(places, n);
        if (!fresh)
                return -ENOMEM;
        if (known)
                HASH_FIND(hh, known->table, key_of(fresh), fresh->key_len, have);
        if (have) {
                free(fresh);
                *ret = line_ref(&have->pub);
                return 0;
        }
        *ret = &fresh->pub;
        if (!known)
                return 0;
        if (HASH_COUNT(known->table) > known->kept + known->kept / 4 + 16)
                let_go(known);
        HASH_ADD_KEYPTR(hh, known->table, key_of(fresh), fresh->key_len, fresh);
        if (fresh->hh.tbl)
                /* Take the table's reference. If the insertion failed, the list is still usable. */
                (void)line_ref(&fresh->pub);
        return 0;
}

struct line *line_ref(struct line *l)
{
        if (l)
                atomic_fetch_add_explicit(&kept(l)->refs, 1, memory_order_relaxed);
        return l;
}

void line_unref(struct line *l)
{
        if (l && atomic_fetch_sub_explicit(&kept(l)->refs, 1, memory_order_acq_rel) == 1)
                free(kept(l));
}

void lines_fini(struct lines *known)
{
        struct kept_line *l, *next;

        HASH_ITER (hh, known->table, l, next) {
                HASH_DEL(known->table, l);
                line_unref(&l->pub);
        }
        known->kept = 0;
}
