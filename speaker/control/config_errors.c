/* SPDX-License-Identifier: Apache-2.0 */
/* Formats and logs errors in IPAddressPools and L2Advertisements; see config_errors.h. */
#include "speaker/control/config_errors.h"

#include <stdlib.h>
#include <string.h>

#include "common/diagnose/l2adv.h"
#include "common/runtime/log.h"

#define LINES_MAX 64
#define SAID_MAX  1024 /* Maximum number of L2Advertisements that are checked against the pools. */

static const char *const kinds[] = { "IPAddressPool", "L2Advertisement" };

struct found {
        const struct object *v[LINES_MAX];
        size_t n, total;
        enum mistakes_kind kind;
};

static const char *error_of(enum mistakes_kind kind, const struct object *o)
{
        return kind == MISTAKES_POOLS ? pool_of(o)->error : l2adv_config_error(l2adv_of(o));
}

static int by_name(const void *a, const void *b)
{
        const struct object *x = *(const struct object *const *)a, *y = *(const struct object *const *)b;

        return strcmp(x->name, y->name);
}

static int collect(void *ctx, const struct object *o)
{
        struct found *f = ctx;

        if (!error_of(f->kind, o))
                return 0;
        f->total++;
        if (f->n < LINES_MAX)
                f->v[f->n++] = o;
        return 0;
}

void mistakes_add(struct buf *out, enum mistakes_kind kind, const struct informer *inf)
{
        struct found f = { .kind = kind };

        (void)informer_each(inf, collect, &f); /* collect() never aborts the iteration. */
        qsort(f.v, f.n, sizeof(f.v[0]), by_name);
        for (size_t i = 0; i < f.n; i++)
                buf_addf(out, "%s%s \"%s\": %s", out->len > 0 ? "\n" : "", kinds[kind], f.v[i]->name,
                        error_of(kind, f.v[i]));
        if (f.total > f.n)
                buf_addf(out, "\nand %zu more of kind %s", f.total - f.n, kinds[kind]);
}

void mistakes_say(enum mistakes_kind kind, const struct object *old, const struct object *now)
{
        const char *was = old ? error_of(kind, old) : NULL, *is = now ? error_of(kind, now) : NULL;

        if (is && (!was || strcmp(was, is) != 0)) {
                if (kind == MISTAKES_POOLS)
                        log_warn("an IPAddressPool has an error; only what could be read of it is in use",
                                F_STR("pool", now->name), F_STR("error", is));
                else if (l2adv_of(now)->error || l2adv_of(now)->has_invalid_selector)
                        log_warn(
                                "an L2Advertisement has an error; what it said before stays in use, else what can be read of it",
                                F_STR("advertisement", now->name), F_STR("error", is));
                else
                        log_warn("an L2Advertisement has an error that changes nothing",
                                F_STR("advertisement", now->name), F_STR("error", is));
        } else if (was && now && !is) {
                log_info("an error in the configuration is mended", F_STR("kind", kinds[kind]),
                        F_STR("name", now->name));
        }
}

/* ---- L2Advertisements that have no effect ---- */

struct mistakes_said { /* One list entry for each L2Advertisement that was warned about. */
        struct mistakes_said *next;
        char *name, *words;
};

struct list {
        const struct object **v;
        size_t n, cap;
};

static int add_to_list(void *ctx, const struct object *o)
{
        struct list *l = ctx;

        if (l->n < l->cap)
                l->v[l->n++] = o;
        return 0;
}

/* Returns all objects of the informer, sorted by name. The caller frees the member v, which is NULL if
 * allocation failed. */
static struct list list_of(const struct informer *inf)
{
        struct list l = { .cap = informer_count(inf) };

        l.v = calloc(l.cap + 1, sizeof(struct object *));
        if (l.v) {
                (void)informer_each(inf, add_to_list, &l); /* add_to_list() never aborts the iteration. */
                qsort(l.v, l.n, sizeof(l.v[0]), by_name);
        }
        return l;
}

static bool was_said(const struct mistakes_said *s, const char *name, const char *words)
{
        for (; s; s = s->next)
                if (strcmp(s->name, name) == 0 && strcmp(s->words, words) == 0)
                        return true;
        return false;
}

void mistakes_forget(struct mistakes_said **state)
{
        for (struct mistakes_said *s = *state, *next; s; s = next) {
                next = s->next;
                free(s->name);
                free(s->words);
                free(s);
        }
        *state = NULL;
}

/* Records a logged warning. If allocation fails, the warning is not recorded and may be logged again. */
static void remember(struct mistakes_said **state, const char *name, const char *words)
{
        struct mistakes_said *s = calloc(1, sizeof(*s));

        if (!s)
                return;
        *s = (struct mistakes_said){ .next = *state, .name = strdup(name), .words = strdup(words) };
        if (s->name && s->words) {
                *state = s;
                return;
        }
        free(s->name);
        free(s->words);
        free(s);
}

void mistakes_judge(struct mistakes_said **state, const struct informer *pools, const struct informer *ads)
{
        struct list p = list_of(pools), a = list_of(ads);
        const struct diagnose_l2adv_input world = {
                .pools = p.v, .n_pools = p.n, .l2advs = a.v, .n_l2advs = a.n, .nodes_known = false
        };
        struct mistakes_said *now = NULL;
        struct diagnose_l2adv_result verdict;

        for (size_t i = 0; p.v && a.v && i < MIN(a.n, (size_t)SAID_MAX); i++) {
                const struct l2adv *ad = l2adv_of(a.v[i]);

                diagnose_l2adv(&verdict, &world, ad);
                /* Invalid objects are logged by config_errors_log_change(). */
                if (verdict.ok || l2adv_config_error(ad))
                        continue;
                if (!was_said(*state, ad->meta.name, verdict.message))
                        log_warn("an L2Advertisement is without effect, in whole or in part",
                                F_STR("advertisement", ad->meta.name), F_STR("reason", verdict.reason),
                                F_STR("error", verdict.message));
                remember(&now, ad->meta.name, verdict.message);
        }
        if (p.v && a.v) {
                mistakes_forget(state);
                *state = now;
        }
        free(p.v);
        free(a.v);
}
