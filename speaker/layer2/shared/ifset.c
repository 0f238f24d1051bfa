/* SPDX-License-Identifier: Apache-2.0 */
/* Implements ifset.h with a hash table. Each set is a single allocation. */
#include "speaker/layer2/shared/ifset.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/table.h"

struct ifset {
        UT_hash_handle hh; /* Keyed by the concatenated names, including their terminators. */
        unsigned refs;
        size_t n;
        const char *names[]; /* Pointers into the key, which is stored after this array. */
};

static int by_text(const void *a, const void *b)
{
        return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* Allocates a set that has one reference and is not in any table. */
static struct ifset *ifset_make(const char *const *names, size_t n, size_t *ret_key_len)
{
        size_t key_len = 0;
        struct ifset *s;
        char *key;

        for (size_t i = 0; i < n; i++)
                key_len += strlen(names[i]) + 1;
        s = xcalloc(1, sizeof(*s) + n * sizeof(s->names[0]) + key_len);
        key = (char *)(s->names + n);
        s->refs = 1;
        s->n = n;
        for (size_t i = 0; i < n; i++) {
                size_t len = strlen(names[i]) + 1;

                memcpy(key, names[i], len);
                s->names[i] = key;
                key += len;
        }
        *ret_key_len = key_len;
        return s;
}

struct ifset *ifset_get(struct ifset_table *t, const char **names, size_t n)
{
        struct ifset *fresh, *existing;
        size_t unique = 0, key_len;

        if (n == 0) {
                return nullptr;
        }
        qsort(names, n, sizeof(names[0]), by_text);
        for (size_t i = 0; i < n; i++) {
                const bool is_new = i == 0 || strcmp(names[i], names[unique - 1]) != 0;

                if (is_new)
                        names[unique++] = names[i];
        }
        fresh = ifset_make(names, unique, &key_len);
        HASH_FIND(hh, t->sets, fresh->names[0], key_len, existing);
        if (existing) {
                free(fresh);
                existing->refs++;
                return existing;
        }
        HASH_ADD_KEYPTR(hh, t->sets, fresh->names[0], key_len, fresh);
        return fresh;
}

struct ifset *ifset_ref(struct ifset *s)
{
        if (s)
                s->refs++;
        return s;
}

void ifset_unref(struct ifset_table *t, struct ifset *s)
{
        assert(!s || s->refs > 0);
        if (!s)
                return;
        if (--s->refs > 0)
                return;
        HASH_DEL(t->sets, s);
        free(s);
}

void ifset_table_fini(struct ifset_table *t)
{
        struct ifset *s = t->sets;

        HASH_CLEAR(hh, t->sets);
        for (struct ifset *next; s; s = next) {
                next = s->hh.next;
                free(s);
        }
}

size_t ifset_count(const struct ifset *s)
{
        return s ? s->n : 0;
}

const char *const *ifset_names(const struct ifset *s)
{
        return s ? s->names : nullptr;
}
