/* SPDX-License-Identifier: Apache-2.0 */
/* Implements announced.h. There is one entry for each Service that has an address or is named by a
 * ServiceL2Status. Entries that have an address but no alive announcing speaker are kept in the "unannounced"
 * list. When the grace period of one of these entries ends, a one-shot list fetches the EndpointSlices, which
 * are not cached. All unannounced entries are then diagnosed, in batches spread over as many loop iterations
 * as needed. */
#include "controller/status/announced.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>
#include <time.h>

#include "common/api/endpointslice.h"
#include "common/api/misc.h"
#include "common/base/buf.h"
#include "common/base/fnv.h"
#include "common/base/tree.h"
#include "common/kube/denied.h"
#include "common/kube/list_once.h"
#include "common/runtime/log.h"
#include "common/runtime/timer.h"
#include "controller/status/speaker_health.h"

/* How long a Service must be unannounced before the cause is diagnosed. */
#define SILENCE_MS 1500
#define PASSING_MS 2000 /* Replaces UNANNOUNCED_GRACE_MS if a node is elected and may be about to announce. */
/* More ServiceL2Status objects are expected for this long after one has arrived. A node that takes over
 * thousands of Services needs a while to write them all. */
#define ARRIVING_MS 1000
/* Upper limit of the grace period while ServiceL2Status objects keep arriving. */
#define PATIENCE_MS (2 * 60 * 1000)
/* A speaker DaemonSet that was installed together with this controller has its Pods after this time. */
#define NO_POD_MS     5000
#define NO_SPEAKER_MS 60000
#define AGAIN_MS      5000
#define AGAIN_MAX     (5 * 60 * 1000)
#define HOLD_MIN      200
/* Delay before reporting a second announcing node. Usually this is a handover, and the first node is about to
 * withdraw. */
#define MOVE_MS   3000
#define LOOK_MS   15000
#define DENIED_MS (60 * 1000)
#define SOON_MS   4000 /* Retry interval after a 403, until the permission is confirmed to be missing. */
#define TURN_MS   50 /* CPU time of one batch of diagnoses, after which the event loop gets to run. */
#define NODES_MAX 16 /* Maximum number of nodes named in a condition. */

struct ref { /* A reference to one ServiceL2Status of a Service. */
        struct ref *next;
        const struct object *o; /* Owned by the informer's store. */
        bool is_dead; /* Last result of speaker_is_dead() for the object's node. */
};

/* The announcement state of one Service. */
struct record {
        struct tree_node node;
        TAILQ_ENTRY(record) silent_link, moving_link;
        struct ref *refs;
        bool has_several; /* The Service has more than one address. */
        /* is_unannounced: the Service has an address, but no ServiceL2Status from an alive speaker. */
        bool has_address, is_silent, is_moving;
        bool is_stale; /* The Service has never been diagnosed, or has changed since its last diagnosis. */
        bool is_passing; /* The last diagnosis found an elected node that may be about to announce. */
        /* The speakers' reports contradicted the ServiceL2Status objects when the condition was last
         * computed. */
        bool is_misheard;
        uint64_t since_ms; /* When the Service became unannounced. */
        uint64_t judged_ms; /* list_started_ms of the last round that evaluated this entry. */
        uint64_t move_ms; /* While in_handover is set: when to call on_service_changed(). */
        uint64_t object; /* Hash of the Service fields that a diagnosis depends on. */
        struct announced_result *why; /* The last diagnosis; NULL if there is none yet. */
        const char *ns, *name; /* ns points to a NUL-terminated copy stored after the key. */
        char key[]; /* "namespace/name" */
};

TAILQ_HEAD(records, record);

struct announcer {
        struct announcer_conf conf;
        /* ServiceL2Status informer; NULL while the resource is not served or listing is denied. */
        struct informer *inf;
        uv_timer_t timer;
        struct tree all;
        struct records silent, moving; /* Both lists are ordered oldest first. */
        /* When to call on_service_changed() for all Services with several addresses; UINT64_MAX if not
         * scheduled. */
        uint64_t parts_ms;
        struct speakers *speakers; /* Tracks the speakers' health; NULL until first needed. */
        bool is_asked; /* A caller has requested a result that depends on the speakers' health. */
        uint64_t links; /* Hash of the interfaces in the previous speaker summary. */
        bool is_sure; /* The first speaker summary has arrived. No condition is set before that. */
        /* is_unavailable: RBAC denies listing ServiceL2Status objects, or their CRD is not installed. */
        bool synced, is_missing, told_look;
        /* Permissions to list ServiceL2Status objects and EndpointSlices. */
        struct permission_state right, slices_right;
        uint64_t open_ms; /* While @inf is NULL: when to open the informer again. */
        uint64_t began_ms;
        uint64_t heard_ms; /* When the most recent ServiceL2Status was added. */
        /* Earliest grace deadline of the entries whose diagnosis is missing or stale; UINT64_MAX if there are
         * none. */
        uint64_t stale_ms;
        /* When all unannounced entries are next diagnosed again, and the current interval between these
         * rounds. */
        uint64_t again_ms, gap_ms;
        uint64_t hold_ms; /* Rate limit: no EndpointSlice list starts before this time. */
        /* When the EndpointSlice list started. The list may not cover Services that became unannounced
         * later. */
        uint64_t look_ms;
        struct list_once *look;
        bool is_judging; /* The list is complete and batches of diagnoses are still running. */
        bool is_news; /* At least one diagnosis changed in the current round. */
        struct announced_result said; /* Storage for the strings that announced_status_desired() returns. */
        bool stopped, closing;
        unsigned n_open;
        void (*closed)(void *ctx);
        void *closed_ctx;
};

static void on_timer(uv_timer_t *t);
static uint64_t hash_of(const struct service *s);
static int source_open(struct announcer *a);
static void listen_to_speakers(struct announcer *a);

static uint64_t now(const struct announcer *a)
{
        return uv_now(kube_loop(a->conf.kube));
}

/* ---- entries ---- */

static int by_key(const void *key, struct tree_node *n)
{
        return strcmp(key, container_of(n, struct record, node)->key);
}

static int by_record(struct tree_node *x, struct tree_node *y)
{
        return by_key(container_of(x, struct record, node)->key, y);
}

static struct record *record_find(struct announcer *a, const char *ns, const char *name)
{
        CLEANUP(buf_fini) struct buf key = BUF_INIT;
        struct tree_node *n;

        buf_addf(&key, "%s/%s", ns, name);
        n = buf_ok(&key) ? tree_find(&a->all, buf_str(&key), by_key) : NULL;
        return n ? container_of(n, struct record, node) : NULL;
}

static struct record *record_get(struct announcer *a, const char *ns, const char *name)
{
        struct record *r = record_find(a, ns, name);
        size_t n_ns = strlen(ns) + 1, n_name = strlen(name) + 1;
        char *copy;

        if (r)
                return r;
        r = calloc(1, sizeof(*r) + 2 * n_ns + n_name);
        if (!r)
                return NULL;
        memcpy(r->key, ns, n_ns);
        r->key[n_ns - 1] = '/';
        r->name = memcpy(r->key + n_ns, name, n_name);
        copy = r->key + n_ns + n_name;
        r->ns = memcpy(copy, ns, n_ns);
        if (tree_insert(&a->all, &r->node, by_record)) {
                free(r); /* The key exists: entry_find() missed it because it ran out of memory. */
                return NULL;
        }
        return r;
}

static const struct announced_speakers *said_of(const struct announcer *a)
{
        return a->speakers ? speakers_said(a->speakers) : NULL;
}

/* Returns the time at which the Service has been unannounced for long enough to report it. */
static uint64_t due_of(const struct announcer *a, const struct record *r)
{
        uint64_t passed_ms;

        const struct announced_speakers *said = said_of(a);
        bool is_early = !r->why && said && !said->any_reported && a->inf && informer_count(a->inf) == 0;
        uint64_t since_ms = MAX(r->since_ms, a->began_ms);

        if (is_early && !said->no_pods)
                return since_ms + NO_SPEAKER_MS;
        passed_ms = MAX(since_ms + PASSING_MS, MIN(a->heard_ms + ARRIVING_MS, since_ms + PATIENCE_MS));
        return MAX(r->is_passing ? passed_ms : since_ms + SILENCE_MS, is_early ? a->began_ms + NO_POD_MS : 0);
}

static void set_stale(struct announcer *a, struct record *r)
{
        r->is_stale = true;
        a->stale_ms = MIN(a->stale_ms, due_of(a, r));
}

static void find_stale(struct announcer *a)
{
        struct record *r;

        a->stale_ms = UINT64_MAX;
        TAILQ_FOREACH(r, &a->silent, silent_link)
        if (r->is_stale)
                set_stale(a, r);
}

static void set_silent(struct announcer *a, struct record *r, bool is_silent)
{
        if (r->is_silent == is_silent)
                return;
        r->is_silent = is_silent;
        r->is_passing = false;
        if (is_silent) {
                r->since_ms = now(a);
                set_stale(a, r);
                TAILQ_INSERT_TAIL(&a->silent, r, silent_link);
                return;
        }
        TAILQ_REMOVE(&a->silent, r, silent_link);
        free(r->why);
        r->why = NULL;
        if (TAILQ_EMPTY(&a->silent))
                a->stale_ms = a->again_ms = UINT64_MAX;
}

static void set_moving(struct announcer *a, struct record *r, bool is_moving)
{
        if (r->is_moving == is_moving)
                return;
        r->is_moving = is_moving;
        r->move_ms = now(a) + MOVE_MS;
        if (is_moving)
                TAILQ_INSERT_TAIL(&a->moving, r, moving_link);
        else
                TAILQ_REMOVE(&a->moving, r, moving_link);
}

/* Frees an entry. The caller must have removed the entry from the tree. */
static void record_free(struct announcer *a, struct record *r)
{
        struct ref *ref;

        set_silent(a, r, false);
        set_moving(a, r, false);
        while ((ref = r->refs)) {
                r->refs = ref->next;
                free(ref);
        }
        free(r);
}

/* True if the speaker on @node is known not to be alive. The check is needed because the ServiceL2Status
 * objects of a dead node stay in the API. */
static bool is_dead(const struct announcer *a, const char *node)
{
        const struct announced_speakers *said = said_of(a);

        return said && !announced_speaker_is_alive(said, node);
}

static bool has_voice(const struct record *r)
{
        const struct ref *ref = r->refs;

        while (ref && ref->is_dead)
                ref = ref->next;
        return ref != NULL;
}

/* Recomputes whether the Service is unannounced. Frees the entry if the Service has neither an address nor a
 * ServiceL2Status. */
static void record_settle(struct announcer *a, struct record *r)
{
        for (struct ref *ref = r->refs; ref; ref = ref->next)
                ref->is_dead = is_dead(a, l2status_of(ref->o)->node);
        set_silent(a, r, r->has_address && !has_voice(r));
        if (r->has_address || r->refs)
                return;
        tree_remove(&a->all, &r->node);
        record_free(a, r);
}

/* ---- scheduling and notifications ---- */

/* Returns when the next EndpointSlice list for the unannounced Services is due; UINT64_MAX if none is. */
static uint64_t look_due(const struct announcer *a)
{
        uint64_t due = MIN(a->again_ms, a->stale_ms);

        if (TAILQ_EMPTY(&a->silent) || !a->synced || a->look || !a->is_sure)
                return UINT64_MAX;
        return due == UINT64_MAX ? due : MAX(due, a->hold_ms);
}

static void arm(struct announcer *a)
{
        uint64_t at = look_due(a);

        if (a->closing || a->stopped)
                return;
        if (!TAILQ_EMPTY(&a->moving))
                at = MIN(at, TAILQ_FIRST(&a->moving)->move_ms);
        if (!a->inf)
                at = MIN(at, a->open_ms);
        at = a->is_judging ? now(a) : MIN(at, a->parts_ms);
        if (at != UINT64_MAX)
                timer_at(&a->timer, on_timer, at);
        else
                (void)uv_timer_stop(&a->timer);
}

static void tell(struct announcer *a, const struct record *r)
{
        if (!a->closing && !a->stopped)
                a->conf.on_news(a->conf.ctx, r->ns, r->name);
}

static int by_text(const void *x, const void *y)
{
        return strcmp(*(const char *const *)x, *(const char *const *)y);
}

/* Resets the resync interval after a change, and brings a scheduled resync forward to at most @in_ms from
 * now. Without a change, Services that have a diagnosis are rechecked less and less often. */
static void look_soon(struct announcer *a, unsigned in_ms)
{
        a->gap_ms = AGAIN_MS;
        if (a->again_ms != UINT64_MAX)
                a->again_ms = MIN(a->again_ms, now(a) + in_ms);
        arm(a);
}

/* Stores the sorted, distinct names of the alive nodes that announce the Service in @nodes. Returns their
 * number. */
static size_t voices_of(const struct record *r, const char *nodes[static NODES_MAX])
{
        size_t n = 0, kept = 0;

        for (const struct ref *ref = r->refs; ref && n < NODES_MAX; ref = ref->next)
                if (!ref->is_dead)
                        nodes[n++] = l2status_of(ref->o)->node;
        qsort(nodes, n, sizeof(*nodes), by_text);
        for (size_t i = 0; i < n; i++)
                if (i == 0 || strcmp(nodes[i], nodes[kept - 1]) != 0)
                        nodes[kept++] = nodes[i];
        return kept;
}

static bool is_misheard(struct announcer *a, const struct announced_speakers *said, const struct record *r)
{
        const struct object *o = r->has_address && r->refs && (said->n_failures > 0 || r->refs->next)
                ? informer_get(a->conf.services, r->ns, r->name)
                : NULL;
        const char *nodes[NODES_MAX];

        return o && announced_check_network(&a->said, service_of(o), said, nodes, voices_of(r, nodes));
}

/* Called when the speaker summary may have changed: a speaker died or recovered, a self-test has a new
 * result, or an interface was added or removed. */
static void on_speakers(void *ctx)
{
        struct announcer *a = ctx;
        const struct announced_speakers *said = said_of(a);

        if (!said)
                return;
        TREE_FOREACH (n, &a->all) {
                struct record *r = container_of(n, struct record, node);
                const struct ref *ref = r->refs;

                while (ref && ref->is_dead == is_dead(a, l2status_of(ref->o)->node))
                        ref = ref->next;
                if (ref)
                        record_settle(a, r); /* Does not free the entry, because the entry still has refs. */
                if (ref || !a->is_sure || r->is_misheard || is_misheard(a, said, r))
                        tell(a, r);
        }
        a->is_sure = true;
        find_stale(a);
        look_soon(a, AGAIN_MS);
        if (a->links != said->ifaces_hash && !a->stopped)
                a->conf.on_links(a->conf.ctx);
        a->links = said->ifaces_hash;
}

static void tell_parts(struct announcer *a)
{
        a->parts_ms = UINT64_MAX;
        TREE_FOREACH (n, &a->all)
                if (container_of(n, struct record, node)->has_several)
                        tell(a, container_of(n, struct record, node));
}

/* ---- diagnosing unannounced Services ---- */

static int gather_silent(const struct announcer *a, struct announced_list *l, struct arena *arena)
{
        const struct record *r;
        size_t n = 1;

        TAILQ_FOREACH(r, &a->silent, silent_link)
        n++;
        l->known = true;
        l->v = arena_calloc(arena, n, sizeof(const struct object *));
        if (!l->v)
                return -ENOMEM;
        TAILQ_FOREACH(r, &a->silent, silent_link)
        {
                const struct object *o = informer_get(a->conf.services, r->ns, r->name);

                if (o)
                        l->v[l->n++] = o;
        }
        return 0;
}

/* Diagnoses one unannounced Service. If the diagnosis has changed, calls on_service_changed() and returns
 * true. */
static bool judge(struct announcer *a, struct announced_context *world, struct record *r)
{
        const struct object *o = informer_get(a->conf.services, r->ns, r->name);
        struct announced_result why;

        if (o && hash_of(service_of(o)) != r->object) {
                /* The cached Service differs from the version last passed to announced_status_desired(). Skip
                 * it, because its status may be about to be corrected. */
                r->is_stale = false;
                r->object = 0; /* Makes the next announced_status_desired() call mark the entry as stale. */
                return false;
        }
        /* Too early, or out of memory. The next round tries again. */
        if (!o || r->since_ms >= a->look_ms || now(a) < due_of(a, r) ||
                announced_diagnose(world, service_of(o), &why) < 0)
                return false;
        r->is_passing = why.is_transient;
        if (now(a) < due_of(a, r))
                return false;
        r->is_stale = false;
        if (r->why && strcmp(r->why->reason, why.reason) == 0 && strcmp(r->why->message, why.message) == 0)
                return false;
        if (!r->why)
                r->why = malloc(sizeof(*r->why));
        if (!r->why)
                return false;
        *r->why = why;
        if (!why.is_unknown)
                log_info("nobody announces a service", F_STR("service", r->key), F_STR("reason", why.reason),
                        F_STR("error", why.message));
        tell(a, r);
        return true;
}

static uint64_t busy_ms(void)
{
        struct timespec t = { 0 };

        /* Measure CPU time, not elapsed time, so that other processes on the same CPU do not cut a batch
         * short. */
        (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
        return (uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / 1000000;
}

/* Diagnoses entries for up to BATCH_CPU_MS. Returns 1 if entries remain for the next loop iteration,
 * otherwise 0. */
static int judge_some(struct announcer *a, struct announced_context *world)
{
        uint64_t end_ms = busy_ms() + TURN_MS;
        struct record *r;

        TAILQ_FOREACH(r, &a->silent, silent_link)
        {
                if (r->judged_ms == a->look_ms)
                        continue;
                if (busy_ms() > end_ms)
                        return 1;
                r->judged_ms = a->look_ms;
                a->is_news |= judge(a, world, r);
        }
        return 0;
}

/* Builds a cluster model from the informer caches and runs one batch on it. Each batch needs a new model,
 * because cached objects may be freed as soon as the event loop continues. */
static int judge_with(struct announcer *a)
{
        CLEANUP(arena_freep) struct arena *arena = arena_new(4096);
        CLEANUP(announced_freep) struct announced_context *world = NULL;
        struct announced_lists l = {
                .ns = a->conf.ns, .lb_class = a->conf.lb_class, .now_s = (int64_t)time(NULL)
        };
        int r = arena ? gather_silent(a, &l.services, arena) : -ENOMEM;

        if (r == 0)
                r = speakers_list(a->speakers, &l, arena);
        if (r == 0)
                r = speakers_list_of(&l.pools, arena, a->conf.pools);
        if (r == 0)
                r = speakers_list_of(&l.l2advs, arena, a->conf.ads(a->conf.ctx));
        if (r == 0)
                r = speakers_list_of(&l.endpointslices, arena, list_once_informer(a->look, 0));
        if (r == 0)
                r = announced_new(&world, &l);
        return r < 0 ? r : judge_some(a, world);
}

static void end_look(struct announcer *a)
{
        uint64_t took_ms;

        list_once_close(TAKE(a->look), NULL, NULL);
        uv_update_time(kube_loop(a->conf.kube));
        took_ms = now(a) - a->look_ms;
        a->again_ms = now(a) + a->gap_ms;
        a->hold_ms = now(a) + MIN(MAX(10 * took_ms, (uint64_t)HOLD_MIN), (uint64_t)AGAIN_MS);
}

static void judge_on(struct announcer *a)
{
        a->is_judging = judge_with(a) > 0; /* If out of memory, end this round. The next round tries again. */
        if (a->is_judging)
                return;
        find_stale(a);
        a->gap_ms = a->is_news ? AGAIN_MS : MIN(2 * a->gap_ms, (uint64_t)AGAIN_MAX);
        end_look(a);
}

static void on_looked(void *ctx, bool ok)
{
        struct announcer *a = ctx;
        /* These lists are rare, so an earlier success says little about the current permission. Therefore a
         * success is not recorded as a grant. */
        int code = !ok && list_once_is_unavailable(a->look, 0) ? ERR_DENIED : ERR_BUSY;
        bool is_refused = denied_classify(a->conf.kube, &a->slices_right, code) == ERR_DENIED;

        if (a->closing || a->stopped)
                return;
        if (is_refused && !a->told_look)
                log_warn(
                        "endpointslices cannot be listed: why nobody announces a service is said without them");
        a->told_look |= is_refused;
        a->is_news = false;
        if (ok || is_refused)
                judge_on(a);
        else
                /* The API server is unavailable. Keep the current conditions until the next round. */
                end_look(a);
        arm(a);
}

/* Starts the narrowest EndpointSlice list that covers all unannounced Services: for one Service, one
 * namespace, or the whole cluster. */
static int look_begin(struct announcer *a)
{
        const struct record *first = TAILQ_FIRST(&a->silent), *r = TAILQ_NEXT(first, silent_link);
        CLEANUP(buf_fini) struct buf query = BUF_INIT;
        struct list_once_spec at = { "discovery.k8s.io", "v1", first->ns, "endpointslices", endpointslice_decode, NULL };

        if (!r) {
                buf_adds(&query, "labelSelector=kubernetes.io%2Fservice-name%3D");
                buf_add_url(&query, first->name);
                if (!buf_ok(&query))
                        return -ENOMEM;
                at.query = buf_str(&query);
        }
        for (; r && at.ns; r = TAILQ_NEXT(r, silent_link))
                if (strcmp(r->ns, first->ns) != 0)
                        at.ns = NULL;
        a->look_ms = now(a);
        return list_once_new(&a->look, a->conf.kube, &at, 1, LOOK_MS, on_looked, a);
}

static void on_timer(uv_timer_t *t)
{
        struct announcer *a = container_of(t, struct announcer, timer);
        struct record *r;

        if (a->closing || a->stopped)
                return;
        if (a->parts_ms <= now(a))
                tell_parts(a);
        if (!a->inf && now(a) >= a->open_ms && source_open(a) < 0)
                a->open_ms = now(a) + DENIED_MS;
        while ((r = TAILQ_FIRST(&a->moving)) && r->move_ms <= now(a)) {
                set_moving(a, r, false);
                tell(a, r);
        }
        if (a->is_judging)
                judge_on(a);
        if (look_due(a) <= now(a))
                /* ServiceL2Status objects that arrived meanwhile may have extended the grace periods. */
                find_stale(a);
        if (look_due(a) <= now(a) && look_begin(a) < 0)
                a->hold_ms = now(a) + AGAIN_MS; /* Out of memory; retry later. */
        arm(a);
}

/* ---- ServiceL2Status informer ---- */

static void drop_ref(struct announcer *a, const struct object *o)
{
        const struct l2status *s = l2status_of(o);
        struct record *r = record_find(a, s->service_ns, s->service_name);
        struct ref **at = r ? &r->refs : NULL, *ref;

        while (at && *at && (*at)->o != o)
                at = &(*at)->next;
        if (!at || !*at)
                return;
        ref = *at;
        *at = ref->next;
        free(ref);
        if (r->refs)
                set_moving(a, r, true);
        record_settle(a, r);
}

static void add_ref(struct announcer *a, const struct object *o)
{
        const struct l2status *s = l2status_of(o);
        struct record *r;
        struct ref *ref;

        if (s->node[0] == '\0' || s->service_name[0] == '\0')
                return; /* The speaker writes the status in a second request. */
        r = record_get(a, s->service_ns, s->service_name);
        ref = r ? calloc(1, sizeof(*ref)) : NULL;
        if (!ref)
                return; /* Out of memory: the condition will not name this node. */
        ref->o = o;
        ref->next = r->refs;
        r->refs = ref;
        a->heard_ms = now(a);
        if (ref->next)
                set_moving(a, r, true);
        record_settle(a, r);
        if (!ref->next)
                tell(a, r);
}

/* Points the existing ref at the new version of a ServiceL2Status. Returns false, and does nothing, if the
 * node or the Service has changed or there is no such ref. */
static bool swap_ref(struct announcer *a, const struct object *old, const struct object *o)
{
        const struct l2status *x = l2status_of(old), *y = l2status_of(o);
        struct record *r = record_find(a, x->service_ns, x->service_name);

        if (!r || strcmp(x->node, y->node) != 0 || strcmp(x->service_ns, y->service_ns) != 0 ||
                strcmp(x->service_name, y->service_name) != 0)
                return false;
        for (struct ref *ref = r->refs; ref; ref = ref->next) {
                if (ref->o != old)
                        continue;
                ref->o = o;
                return true;
        }
        return false;
}

static void on_change(void *ctx, const struct object *old, const struct object *o)
{
        struct announcer *a = ctx;

        if (a->closing || (old && o && swap_ref(a, old, o)))
                return;
        if (o)
                /* Add before dropping, so that an update does not look like the end of the announcement. */
                add_ref(a, o);
        if (old)
                drop_ref(a, old);
        arm(a);
}

static void on_synced(void *ctx)
{
        struct announcer *a = ctx;

        if (a->closing)
                return;
        a->synced = true;
        a->began_ms = now(a);
        find_stale(a);
        if (a->is_asked)
                listen_to_speakers(a);
        TREE_FOREACH (n, &a->all)
                tell(a, container_of(n, struct record, node));
        arm(a);
}

static void part_closed(void *ctx)
{
        struct announcer *a = ctx;
        void (*closed)(void *ctx) = a->closed;
        void *closed_ctx = a->closed_ctx;
        struct tree_node *n;

        if (--a->n_open > 0)
                return;
        while ((n = tree_pop_any(&a->all)))
                record_free(a, container_of(n, struct record, node));
        free(a);
        if (closed)
                closed(closed_ctx);
}

static int drop_each_ref(void *ctx, const struct object *o)
{
        drop_ref(ctx, o);
        return 0;
}

static void on_state(void *ctx, bool ok, int code, const char *words)
{
        struct announcer *a = ctx;
        bool was_missing = a->is_missing;

        if (ok || a->closing || a->synced || (code != ERR_DENIED && code != ERR_MISSING))
                return;
        /* The same role grants access to pools. If they cannot be listed either, this 403 proves nothing. */
        if (!informer_is_synced(a->conf.pools))
                permission_note_inconclusive(&a->right);
        a->is_missing |= code == ERR_MISSING || permission_note_denied(&a->right, now(a));
        a->open_ms = now(a) + (a->is_missing ? DENIED_MS : SOON_MS);
        /* An incomplete list may have delivered objects. Drop their refs now, because closing the informer
         * frees the objects without a delete event. */
        (void)informer_each(a->inf, drop_each_ref, a);
        informer_close(TAKE(a->inf), part_closed, a);
        if (a->is_missing && !was_missing) {
                log_warn("servicel2statuses cannot be listed: services get no condition " ANNOUNCED_CONDITION,
                        F_STR("error", words), F_STR("mend", kube_error_hint(code)));
                /* No speaker summary will arrive, so callers must stop waiting for one. */
                a->conf.on_links(a->conf.ctx);
                TREE_FOREACH (n, &a->all)
                        tell(a, container_of(n, struct record, node));
        }
        arm(a);
}

static int source_open(struct announcer *a)
{
        CLEANUP(buf_fini) struct buf path = BUF_INIT;
        struct informer_conf conf = { .resource = "servicel2statuses",
                .decode = l2status_decode,
                .on_change = on_change,
                .on_synced = on_synced,
                .on_state = on_state,
                .ctx = a };
        int r;

        kube_path(&path, "metallb.io", "v1beta1", a->conf.ns, conf.resource, NULL, NULL);
        if (!buf_ok(&path))
                return -ENOMEM;
        conf.path = buf_str(&path);
        r = informer_new(&a->inf, a->conf.kube, &conf);
        a->n_open += r == 0;
        return r;
}

/* ---- desired condition ---- */

static uint64_t hash_of(const struct service *s)
{
        uint64_t h = fnv_text(FNV_BASIS, s->local_policy ? "1" : "0");

        for (size_t i = 0; i < s->n_ingress; i++)
                h = fnv_text(h, s->ingress[i].ip);
        for (size_t i = 0; i < s->meta.labels.n; i++)
                h = fnv_text(fnv_text(h, s->meta.labels.v[i].key), s->meta.labels.v[i].value);
        return h;
}

static const struct informer *nodes_of(void *ctx)
{
        const struct announcer *a = ctx;

        return a->conf.nodes(a->conf.ctx);
}

/* True if the configuration prevents announcing one of the Service's addresses. A ServiceL2Status lists no
 * addresses, so it also exists when only one of two addresses is announced. */
static bool is_in_part(struct announcer *a, const struct service *s)
{
        CLEANUP(arena_freep) struct arena *arena = arena_new(4096);
        struct announced_lists l;

        return arena && speakers_list_of(&l.pools, arena, a->conf.pools) == 0 &&
                speakers_list_of(&l.l2advs, arena, a->conf.ads(a->conf.ctx)) == 0 &&
                speakers_list_of(&l.nodes, arena, nodes_of(a)) == 0 && announced_check_partial(&a->said, s, &l);
}

static struct patch_announced announced_by_refs(
        struct announcer *a, struct record *r, const struct service *s)
{
        const char *nodes[NODES_MAX];
        size_t n = voices_of(r, nodes);
        bool holds;

        announced_format_nodes(&a->said, nodes, n);
        r->is_misheard = announced_check_network(&a->said, s, said_of(a), nodes, n);
        holds = !r->is_misheard && !(r->has_several && is_in_part(a, s));
        return (struct patch_announced){ PATCH_SET, holds, a->said.reason, a->said.message };
}

/* Starts tracking the speakers' health. This is deferred until a caller first needs a result, because the
 * Nodes are known by then. */
static void listen_to_speakers(struct announcer *a)
{
        const struct speakers_conf conf = {
                .kube = a->conf.kube, .ns = a->conf.ns, .nodes = nodes_of, .on_news = on_speakers, .ctx = a
        };

        a->is_asked = true;
        if (a->synced && !a->speakers && !a->closing && !a->stopped)
                /* On failure, the next call tries again. */
                a->n_open += speakers_new(&a->speakers, &conf) == 0;
}

struct patch_announced announcer_want(
        struct announcer *a, const char *ns, const char *name, const struct service *s)
{
        struct record *r = s ? record_get(a, ns, name) : record_find(a, ns, name);
        struct patch_announced w = { .wish = s ? PATCH_KEEP : PATCH_REMOVE };
        uint64_t hash = s ? hash_of(s) : 0;

        if (!r)
                return w;
        r->has_address = s != NULL;
        r->has_several = s && s->n_ingress > 1;
        if (r->is_silent && r->object != hash)
                set_stale(a, r);
        r->object = hash;
        record_settle(a, r); /* May free the entry if @s is NULL. */
        if (!s)
                return w;
        listen_to_speakers(a);
        if ((a->is_missing && !a->synced) || (r->why && r->why->is_unknown))
                w.wish = PATCH_REMOVE;
        else if (a->is_sure && has_voice(r) && !r->is_moving)
                w = announced_by_refs(a, r, s);
        else if (a->is_sure && !has_voice(r) && r->why)
                w = (struct patch_announced){ PATCH_SET, false, r->why->reason, r->why->message };
        arm(a);
        return w;
}

const struct announced_speakers *announcer_speakers(struct announcer *a)
{
        listen_to_speakers(a);
        return said_of(a);
}

bool announcer_is_asking(const struct announcer *a)
{
        return !said_of(a) && (a->synced || !a->is_missing);
}

void announcer_touch(struct announcer *a, bool config)
{
        a->parts_ms = MIN(a->parts_ms, now(a) + SILENCE_MS);
        if (a->speakers)
                speakers_touch(a->speakers);
        look_soon(a, config ? SILENCE_MS : AGAIN_MS);
}

/* ---- lifecycle ---- */

int announcer_new(struct announcer **ret, const struct announcer_conf *conf)
{
        struct announcer *a = calloc(1, sizeof(*a));
        int r;

        if (!a)
                return -ENOMEM;
        a->conf = *conf;
        a->gap_ms = AGAIN_MS;
        a->again_ms = a->stale_ms = a->parts_ms = UINT64_MAX;
        TAILQ_INIT(&a->silent);
        TAILQ_INIT(&a->moving);
        r = uv_timer_init(kube_loop(conf->kube), &a->timer);
        if (r < 0) {
                free(a);
                return r;
        }
        a->n_open = 1;
        r = source_open(a);
        if (r < 0) {
                announcer_close(a, NULL, NULL); /* Frees the object asynchronously. */
                return r;
        }
        *ret = a;
        return 0;
}

void announcer_stop(struct announcer *a)
{
        a->stopped = true;
}

static void on_timer_closed(uv_handle_t *h)
{
        part_closed(container_of(h, struct announcer, timer));
}

void announcer_close(struct announcer *a, void (*closed)(void *ctx), void *ctx)
{
        if (a->closing)
                return;
        a->closing = true;
        a->closed = closed;
        a->closed_ctx = ctx;
        if (a->look)
                list_once_close(TAKE(a->look), NULL, NULL);
        if (a->inf)
                informer_close(TAKE(a->inf), part_closed, a);
        if (a->speakers)
                speakers_close(TAKE(a->speakers), part_closed, a);
        uv_close((uv_handle_t *)&a->timer, on_timer_closed);
}
