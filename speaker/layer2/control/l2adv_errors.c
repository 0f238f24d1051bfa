/* SPDX-License-Identifier: Apache-2.0 */
/* Implements l2adv_errors.h. */
#include "speaker/layer2/control/l2adv_errors.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/diagnose/layer2/l2adv.h"
#include "common/runtime/log.h"

/* Maximum number of L2Advertisements that are checked against the pools. */
constexpr int CHECKED_L2ADVS_MAX = 1024;

static const char *error_of(const struct object *o)
{
        return l2adv_config_error(l2adv_of(o));
}

static void log_invalid(const struct object *o, const char *error)
{
        if (l2adv_of(o)->error || l2adv_of(o)->has_invalid_selector)
                log_warn(
                        "an L2Advertisement is invalid, so its last valid version applies, or else its valid "
                        "parts",
                        F_STR("advertisement", o->name), F_STR("error", error));
        else
                log_warn("an L2Advertisement has an error that does not affect announcements",
                        F_STR("advertisement", o->name), F_STR("error", error));
}

const struct config_errors_kind l2adv_errors_kind = { "L2Advertisement", error_of, log_invalid };

/* ---- L2Advertisements that have no effect ---- */

/* One entry of a linked list: an L2Advertisement for which a warning has been logged. */
struct l2adv_errors_logged {
        struct l2adv_errors_logged *next;
        char *name, *message;
};

static bool was_logged(const struct l2adv_errors_logged *s, const char *name, const char *message)
{
        for (; s; s = s->next)
                if (strcmp(s->name, name) == 0 && strcmp(s->message, message) == 0)
                        return true;
        return false;
}

void l2adv_errors_logged_free(struct l2adv_errors_logged **state)
{
        for (struct l2adv_errors_logged *s = *state, *next; s; s = next) {
                next = s->next;
                free(s->name);
                free(s->message);
                free(s);
        }
        *state = nullptr;
}

static void remember(struct l2adv_errors_logged **state, const char *name, const char *message)
{
        struct l2adv_errors_logged *s = xcalloc(1, sizeof(*s));

        *s = (struct l2adv_errors_logged){
                .next = *state, .name = xstrdup(name), .message = xstrdup(message)
        };
        *state = s;
}

void l2adv_errors_check(
        struct l2adv_errors_logged **state, const struct informer *pools, const struct informer *l2advs)
{
        size_t n_pools, n_l2advs;
        const struct object **p = informer_by_name(pools, &n_pools);
        const struct object **a = informer_by_name(l2advs, &n_l2advs);
        const struct diagnose_l2adv_input cluster = {
                .pools = p, .n_pools = n_pools, .l2advs = a, .n_l2advs = n_l2advs, .nodes_known = false
        };
        struct l2adv_errors_logged *now = nullptr;
        struct diagnose_l2adv_result result;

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
        l2adv_errors_logged_free(state);
        *state = now;
}
