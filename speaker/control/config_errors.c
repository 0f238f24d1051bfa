/* SPDX-License-Identifier: Apache-2.0 */
/* Implements config_errors.h. */
#include "speaker/control/config_errors.h"

#include <string.h>

#include "common/api/order.h"
#include "common/api/pool.h"
#include "common/runtime/log.h"

constexpr int LISTED_MAX = 64;

struct invalid_objects {
        const struct object *v[LISTED_MAX];
        size_t n, total;
        const struct config_errors_kind *kind;
};

static const char *pool_error(const struct object *o)
{
        return pool_of(o)->error;
}

static void log_pool_error(const struct object *o, const char *error)
{
        log_warn("an IPAddressPool is invalid, so only its valid parts apply", F_STR("pool", o->name),
                F_STR("error", error));
}

const struct config_errors_kind config_errors_pools = { "IPAddressPool", pool_error, log_pool_error };

static int collect(void *ctx, const struct object *o)
{
        struct invalid_objects *invalid = ctx;

        if (!invalid->kind->error_of(o))
                return 0;
        invalid->total++;
        if (invalid->n < LISTED_MAX)
                invalid->v[invalid->n++] = o;
        return 0;
}

void config_errors_format(struct buf *out, const struct config_errors_kind *kind, const struct informer *inf)
{
        struct invalid_objects invalid = { .kind = kind };

        (void)informer_each(inf, collect, &invalid); /* collect() never aborts the iteration. */
        object_sort_by_name(invalid.v, invalid.n);
        for (size_t i = 0; i < invalid.n; i++)
                buf_addf(out, "%s%s \"%s\": %s", out->len > 0 ? "\n" : "", kind->name, invalid.v[i]->name,
                        kind->error_of(invalid.v[i]));
        if (invalid.total > invalid.n)
                buf_addf(out, "\nand %zu more of kind %s", invalid.total - invalid.n, kind->name);
}

void config_errors_log_change(
        const struct config_errors_kind *kind, const struct object *old, const struct object *now)
{
        const char *old_error = old ? kind->error_of(old) : nullptr,
                   *new_error = now ? kind->error_of(now) : nullptr;

        if (new_error && (!old_error || strcmp(old_error, new_error) != 0)) {
                kind->log_invalid(now, new_error);
        } else if (old_error && now && !new_error) {
                log_info("a configuration error has been fixed", F_STR("kind", kind->name),
                        F_STR("name", now->name));
        }
}
