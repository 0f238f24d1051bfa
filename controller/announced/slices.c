/* SPDX-License-Identifier: Apache-2.0 */
/* Watches the EndpointSlices of the Services that need them, and keeps them in the index.
 *
 * Most clusters need none, and others only those of a few Services. So the watch is as narrow as one request allows: it selects
 * the Services by name, and names their namespace if they have only one. It ends with the last need. A watch that is denied
 * stays open, so that it finds out when the permission has been granted. */
#include <stdlib.h>
#include <string.h>

#include "common/api/endpointslice.h"
#include "common/base/alloc.h"
#include "controller/announced/internal.h"

constexpr int NAMES_MAX = 64; /* More names could exceed the 8 KiB that proxies allow for a URL. */
/* A watch of all slices narrows only at this many names, so that Services that come and go near NAMES_MAX cause no lists. */
constexpr int NARROW_AT = NAMES_MAX / 2;
constexpr int DEBOUNCE_MS = 500;

struct announced_slices_scope { /* What the entries need. */
        const char *ns; /* nullptr if they are in several namespaces. */
        const char *names[NAMES_MAX];
        size_t n; /* May exceed NAMES_MAX. */
        bool has_unwatched;
};

static struct announced_entry *find_entry(const struct announced_status *a, const struct object *slice)
{
        return slice ? announced_entry_find(&a->index, slice->ns, endpointslice_of(slice)->service) : nullptr;
}

static struct announced_entry *find_watched(const struct announced_status *a, const struct object *slice)
{
        struct announced_entry *entry = find_entry(a, slice);

        return entry && entry->is_watched ? entry : nullptr;
}

static enum announced_slices_state state_of(const struct announced_slices *s)
{
        if (s->is_denied)
                return ANNOUNCED_SLICES_DENIED;
        return s->inf && informer_is_synced(s->inf) ? ANNOUNCED_SLICES_READY : ANNOUNCED_SLICES_LOADING;
}

/* ---- The informer ---- */

static void on_change(void *ctx, const struct object *old, const struct object *o)
{
        struct announced_status *a = ctx;
        struct announced_entry *from = find_watched(a, old), *to = find_watched(a, o);

        if (from) {
                announced_objects_remove(&from->slices, old);
                a->slices.on_change(a, from);
        }
        if (to) {
                announced_objects_add(&to->slices, o);
                a->slices.on_change(a, to);
        }
}

static void run_update(struct announced_status *a, struct announced_job *)
{
        (void)announced_slices_load(a);
}

static void on_synced(void *ctx)
{
        struct announced_status *a = ctx;

        ANNOUNCED_FOREACH (entry, &a->index)
                if (entry->slice_users != 0)
                        a->slices.on_change(a, entry);
        a->slices.on_loaded(a);
        announced_schedule(a, &a->slices.update, announced_now(a) + DEBOUNCE_MS, run_update);
}

static void on_state(void *ctx, bool ok, int code, const char *message)
{
        struct announced_status *a = ctx;
        const bool is_denied = !ok && code == ERR_DENIED;

        if (a->slices.is_denied == is_denied)
                return;
        a->slices.is_denied = is_denied;
        if (is_denied)
                log_warn(
                        "cannot list EndpointSlices, so the Announced condition cannot report missing endpoints; grant list and watch on endpointslices",
                        F_STR("error", message));
        on_synced(a);
}

void announced_slices_close(struct announced_status *a)
{
        if (!a->slices.inf)
                return;
        informer_close(TAKE(a->slices.inf), closer_unref, closer_ref(&a->closer));
        free(TAKE(a->slices.ns));
        ANNOUNCED_FOREACH (entry, &a->index) {
                entry->is_watched = false;
                announced_objects_clear(&entry->slices);
        }
}

static int open_informer(struct announced_status *a, const struct announced_slices_scope *scope)
{
        CLEANUP(buf_fini) struct buf selector = {};
        struct informer_conf conf = { .type = &resource_endpoint_slices,
                .ns = scope->ns,
                .decode = endpointslice_decode,
                .retry_cap_ms = INFORMER_OPTIONAL_RETRY_MS,
                .on_change = on_change,
                .on_synced = on_synced,
                .on_state = on_state,
                .debounce_denials = true,
                .ctx = a };
        int r;

        a->slices.is_by_name = scope->n <= NAMES_MAX;
        if (a->slices.is_by_name) {
                for (size_t i = 0; i < scope->n; i++)
                        buf_addf(&selector, "%s%s", i == 0 ? ENDPOINTSLICE_SERVICE_LABEL " in (" : ",",
                                scope->names[i]);
                buf_addc(&selector, ')');
                conf.query = INFORMER_BY_LABELS;
                conf.query_value = buf_str(&selector);
        }
        r = informer_new(&a->slices.inf, a->conf.kube, &conf);
        if (r == 0)
                a->slices.ns = scope->ns ? xstrdup(scope->ns) : nullptr;
        return r;
}

/* ---- Following the needs ---- */

static bool is_same_namespace(const char *x, const char *y)
{
        return x && y && strcmp(x, y) == 0;
}

static void find_scope(const struct announced_status *a, struct announced_slices_scope *scope)
{
        ANNOUNCED_FOREACH (entry, &a->index) {
                if (entry->slice_users == 0)
                        continue;
                scope->ns = scope->n == 0 || is_same_namespace(scope->ns, entry->ns) ? entry->ns : nullptr;
                if (scope->n < NAMES_MAX)
                        scope->names[scope->n] = entry->name;
                scope->n++;
                scope->has_unwatched |= !entry->is_watched;
        }
}

/* A name that is no longer needed costs less than a new list. */
static bool fits(const struct announced_slices *s, const struct announced_slices_scope *scope)
{
        if (!s->inf)
                return false;
        if (s->is_by_name)
                return !scope->has_unwatched;
        return scope->n > NARROW_AT && (!s->ns || is_same_namespace(s->ns, scope->ns));
}

static bool is_waiting(const struct announced_entry *entry)
{
        return entry && entry->slice_users != 0 && !entry->is_watched;
}

static int add_if_waiting(void *ctx, const struct object *slice)
{
        struct announced_entry *entry = find_entry(ctx, slice);

        if (is_waiting(entry))
                announced_objects_add(&entry->slices, slice);
        return 0;
}

static void start_watching(struct announced_status *a)
{
        (void)informer_each(a->slices.inf, add_if_waiting, a); /* The callback always returns 0. */
        ANNOUNCED_FOREACH (entry, &a->index) {
                if (!is_waiting(entry))
                        continue;
                entry->is_watched = true;
                a->slices.on_change(a, entry);
        }
}

static void adapt_watch(struct announced_status *a)
{
        struct announced_slices_scope scope = {};

        a->slices.is_outdated = false;
        find_scope(a, &scope);
        if (scope.n == 0) {
                announced_slices_close(a);
                return;
        }
        if (!fits(&a->slices, &scope)) {
                announced_slices_close(a);
                a->slices.is_outdated = open_informer(a, &scope) < 0;
        }
        if (a->slices.is_outdated)
                announced_schedule(a, &a->slices.update, announced_now(a) + DEBOUNCE_MS, run_update);
        else
                start_watching(a);
}

enum announced_slices_state announced_slices_load(struct announced_status *a)
{
        /* A list is never abandoned, or steady changes could keep every list from completing. */
        const bool is_busy = a->slices.inf && state_of(&a->slices) != ANNOUNCED_SLICES_READY;
        const bool adapts = a->slices.is_outdated && !is_busy;

        if (adapts)
                adapt_watch(a);
        return state_of(&a->slices);
}

void announced_slices_need(
        struct announced_status *a, struct announced_entry *entry, enum announced_slice_user user, bool needs)
{
        if (((entry->slice_users & user) != 0) == needs)
                return;
        entry->slice_users ^= (uint8_t)user;
        a->slices.is_outdated = true;
        announced_schedule(a, &a->slices.update, announced_now(a) + DEBOUNCE_MS, run_update);
}

enum announced_slices_state announced_slices_state(
        const struct announced_status *a, const struct announced_entry *entry)
{
        const enum announced_slices_state state = state_of(&a->slices);

        return state == ANNOUNCED_SLICES_READY && !entry->is_watched ? ANNOUNCED_SLICES_LOADING : state;
}
