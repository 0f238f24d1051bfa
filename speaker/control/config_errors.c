/* SPDX-License-Identifier: Apache-2.0 */
/* Formats and logs errors in IPAddressPools and L2Advertisements; see config_errors.h. */
#include "speaker/control/config_errors.h"

#include <stdlib.h>
#include <string.h>

#include "common/api/order.h"
#include "common/base/alloc.h"
#include "common/diagnose/l2adv.h"
#include "common/runtime/log.h"

#define LISTED_MAX         64
#define CHECKED_L2ADVS_MAX 1024 /* Maximum number of L2Advertisements that are checked against the pools. */

static const char *const kinds[] = { "IPAddressPool", "L2Advertisement" };

struct invalid_objects {
        const struct object *v[LISTED_MAX];
        size_t n, total;
        enum config_errors_kind kind;
};

static const char *error_of(enum config_errors_kind kind, const struct object *o)
{
        return kind == CONFIG_ERRORS_POOLS ? pool_of(o)->error : l2adv_config_error(l2adv_of(o));
}

static int collect(void *ctx, const struct object *o)
{
        struct invalid_objects *invalid = ctx;

        if (!error_of(invalid->kind, o))
                return 0;
        invalid->total++;
        if (invalid->n < LISTED_MAX)
                invalid->v[invalid->n++] = o;
        return 0;
}

void config_errors_format(struct buf *out, enum config_errors_kind kind, const struct informer *inf)
{
        struct invalid_objects invalid = { .kind = kind };

        (void)informer_each(inf, collect, &invalid); /* collect() never aborts the iteration. */
        object_sort_by_name(invalid.v, invalid.n);
        for (size_t i = 0; i < invalid.n; i++)
                buf_addf(out, "%s%s \"%s\": %s", out->len > 0 ? "\n" : "", kinds[kind], invalid.v[i]->name,
                        error_of(kind, invalid.v[i]));
        if (invalid.total > invalid.n)
                buf_addf(out, "\nand %zu more of kind %s", invalid.total - invalid.n, kinds[kind]);
}

void config_errors_log_change(
        enum config_errors_kind kind, const struct object *old, const struct object *now)
{
        const char *old_error = old ? error_of(kind, old) : NULL,
                   *new_error = now ? error_of(kind, now) : NULL;

        if (new_error && (!old_error || strcmp(old_error, new_error) != 0)) {
                if (kind == CONFIG_ERRORS_POOLS)
                        log_warn("an IPAddressPool is invalid, so only its valid parts apply",
                                F_STR("pool", now->name), F_STR("error", new_error));
                else if (l2adv_of(now)->error || l2adv_of(now)->has_invalid_selector)
                        log_warn(
                                "an L2Advertisement is invalid, so its last valid version applies, or else its valid "
                                "parts",
                                F_STR("advertisement", now->name), F_STR("error", new_error));
                else
                        log_warn("an L2Advertisement has an error that does not affect announcements",
                                F_STR("advertisement", now->name), F_STR("error", new_error));
        } else if (old_error && now && !new_error) {
                log_info("a configuration error has been fixed", F_STR("kind", kinds[kind]),
                        F_STR("name", now->name));
        }
}

/* ---- L2Advertisements that have no effect ---- */

/* One entry of a linked list: an L2Advertisement for which a warning has been logged. */
struct config_errors_logged {
        struct config_errors_logged *next;
        char *name, *message;
};

static bool was_logged(const struct config_errors_logged *s, const char *name, const char *message)
{
        for (; s; s = s->next)
                if (strcmp(s->name, name) == 0 && strcmp(s->message, message) == 0)
                        return true;
        return false;
}

void config_errors_logged_free(struct config_errors_logged **state)
{
        for (struct config_errors_logged *s = *state, *next; s; s = next) {
                next = s->next;
                free(s->name);
                free(s->message);
                free(s);
        }
        *state = NULL;
}

/* Records a logged warning. If allocation fails, the warning is not recorded and may be logged again. */
static void remember(struct config_errors_logged **state, const char *name, const char *message)
{
        struct config_errors_logged *s = xcalloc(1, sizeof(*s));

        if (!s)
                return;
        *s = (struct config_errors_logged){
                .next = *state, .name = xstrdup(name), .message = xstrdup(message)
        };
        if (s->name && s->message) {
                *state = s;
                return;
        }
        free(s->name);
        free(s->message);
        free(s);
}

void config_errors_check_l2advs(
        struct config_errors_logged **state, const struct informer *pools, const struct informer *l2advs)
{
        size_t n_pools, n_l2advs;
        CLEANUP(freep) const struct object **p = informer_list_by_name(pools, &n_pools);
        CLEANUP(freep) const struct object **a = informer_list_by_name(l2advs, &n_l2advs);
        const struct diagnose_l2adv_input cluster = {
                .pools = p, .n_pools = n_pools, .l2advs = a, .n_l2advs = n_l2advs, .nodes_known = false
        };
        struct config_errors_logged *now = NULL;
        struct diagnose_l2adv_result result;

        if (!p || !a)
                return;
        for (size_t i = 0; i < MIN(n_l2advs, (size_t)CHECKED_L2ADVS_MAX); i++) {
                const struct l2adv *l2adv = l2adv_of(a[i]);

                diagnose_l2adv(&result, &cluster, l2adv);
                /* Invalid objects are logged by config_errors_log_change(). */
                if (result.ok || l2adv_config_error(l2adv))
                        continue;
                if (!was_logged(*state, l2adv->meta.name, result.message))
                        log_warn("all or part of an L2Advertisement has no effect",
                                F_STR("advertisement", l2adv->meta.name), F_STR("reason", result.reason),
                                F_STR("error", result.message));
                remember(&now, l2adv->meta.name, result.message);
        }
        config_errors_logged_free(state);
        *state = now;
}
