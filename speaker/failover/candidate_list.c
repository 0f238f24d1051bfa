/* SPDX-License-Identifier: Apache-2.0 */
/* A table has a reference to each of its lines. One that nobody else has is let go when the table has grown by a quarter:
 * only its own thread can make more references to such a line, so that none can come meanwhile. */
#include "speaker/failover/candidate_list.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/fnv.h"
#include "common/base/table.h"

struct kept_line {
        UT_hash_handle hh; /* the table's thread alone looks at it */
        atomic_uint refs;
        size_t key_len; /* of all names with their terminators, an empty one behind each place: they follow the places */
        struct line pub; /* last */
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

/* With one reference, not in any table. */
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
                (void)line_ref(&fresh->pub); /* not in the table, it is as good */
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
