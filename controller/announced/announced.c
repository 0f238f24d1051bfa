/* SPDX-License-Identifier: Apache-2.0 */
/* Implements announced.h. There is one entry for each Service that has an address or is named by a
 * ServiceL2Status. Entries that have an address but no alive announcing speaker are kept in the "unannounced"
 * list. When the grace period of one of these entries ends, a one-shot list fetches the EndpointSlices, which
 * are usually not cached. All unannounced entries are then diagnosed, in batches spread over as many loop iterations
 * as needed. One such list and its diagnoses are a "round"; a "resync" is a round that repeats periodically.
 *
 * The "speaker summary" (speaker_health.h) says which speakers are alive and what they observe on the LAN. */
#include "controller/announced/announced.h"

#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>
#include <time.h>

#include "common/api/endpointslice.h"
#include "common/api/misc.h"
#include "common/base/alloc.h"
#include "common/base/buf.h"
#include "common/base/fnv.h"
#include "common/base/tree.h"
#include "common/kube/denied.h"
#include "common/kube/list_once.h"
#include "common/runtime/closer.h"
#include "common/runtime/log.h"
#include "common/runtime/timer.h"
#include "controller/announced/delivery.h"
#include "controller/announced/event.h"
#include "controller/announced/other_class.h"
#include "controller/announced/speaker_health.h"
#include "controller/announced/spread.h"

/* How long a Service must be unannounced before the cause is diagnosed. */
#define UNANNOUNCED_GRACE_MS 1500
/* Replaces UNANNOUNCED_GRACE_MS if a node is elected and may be about to announce. */
#define ELECTED_GRACE_MS 2000
/* The speakers' default restart time, which applies until one has reported its own. */
#define DEFAULT_RESTART_MS 15000
/* More status objects are expected for this long after one has arrived. A node that takes over
 * thousands of Services needs a while to write them all. */
#define BURST_GAP_MS 1000
/* Upper limit of the grace period while status objects keep arriving. */
#define BURST_GRACE_MAX_MS (2 * 60 * 1000)
/* Time allowed for a speaker DaemonSet that was installed together with this controller to create its
 * Pods. */
#define POD_CREATION_GRACE_MS  5000
#define SPEAKER_START_GRACE_MS 60000 /* Grace period while no speaker has reported yet. */
#define RESYNC_MIN_MS          5000 /* Shortest resync interval. */
#define RESYNC_MAX_MS          (5 * 60 * 1000)
#define RATE_LIMIT_MIN_MS      200 /* Rate limit: shortest time between two rounds. */
/* Delay before reporting a second announcing node. Usually this is a handover, and the first node is about to
 * withdraw. */
#define HANDOVER_GRACE_MS 3000
#define LIST_TIMEOUT_MS   15000
#define DENIED_RETRY_MS   (60 * 1000)
/* Retry interval after a 403, until the permission is confirmed to be missing. */
#define UNCONFIRMED_RETRY_MS 4000
/* CPU time of one batch of diagnoses, after which the event loop gets to run. Each batch builds a model first, so it lasts
 * BATCH_MODELS times as long as that if this is longer. */
#define BATCH_CPU_MS 50
#define BATCH_MODELS 3
#define NODES_MAX    16 /* Maximum number of nodes named in a condition. */

struct announced_ref { /* A reference to one ServiceL2Status of a Service. */
        struct announced_ref *next;
        const struct object *o; /* Owned by the informer's store. */
        bool is_dead; /* Last result of speaker_is_dead() for the object's node. */
};

/* The announcement state of one Service. */
struct announced_entry {
        struct tree_node node;
        TAILQ_ENTRY(announced_entry) unannounced_link, handover_link;
        struct announced_ref *refs;
        /* Sets of ANNOUNCED_FAMILY(): the families of the Service's IPs, those of them that BGP may announce, and those
         * that it does announce. */
        uint8_t families, bgp_allowed, bgp_families;
        bool may_recover; /* From the last diagnosis; see struct announced_result. */
        bool has_multiple_ips; /* The Service has more than one address. */
        bool has_address;
        bool is_unannounced; /* The Service has an address, but neither layer 2 nor BGP announces it. */
        /* A second ServiceL2Status appeared, or one of several disappeared, less than HANDOVER_GRACE_MS ago.
         * The condition keeps naming the previous nodes meanwhile. */
        bool in_handover;
        bool is_stale; /* The Service has never been diagnosed, or has changed since its last diagnosis. */
        bool is_transient; /* The last diagnosis found an elected node that may be about to announce. */
        /* announced_check_network() found a problem on the LAN when the condition was last computed. */
        bool has_lan_mismatch;
        uint64_t unannounced_since_ms; /* When the Service became unannounced. */
        uint64_t diagnosed_list_ms; /* list_started_ms of the last round that evaluated this entry. */
        uint64_t handover_due_ms; /* While in_handover is set: when to call on_service_changed(). */
        uint64_t service_hash; /* Hash of the Service fields that a diagnosis depends on. */
        struct announced_result *diagnosis; /* The last diagnosis; NULL if there is none yet. */
        struct announced_event event;
        const char *ns, *name; /* ns points to a NUL-terminated copy stored after the key. */
        char key[]; /* "namespace/name" */
};

TAILQ_HEAD(announced_entry_list, announced_entry);

struct announced_status {
        struct announced_status_conf conf;
        /* ServiceL2Status informer; NULL while the resource is not served or listing is denied. */
        struct informer *inf;
        uv_timer_t timer;
        struct tree entries;
        struct announced_entry_list unannounced, handovers; /* Both lists are ordered oldest first. */
        struct announced_event_queue events;
        struct announced_spread spread;
        struct delivery_watch *delivery;
        struct other_class *other_class;
        struct log_limit too_big_log;
        /* When to call on_service_changed() for all Services with several addresses; UINT64_MAX if not
         * scheduled. */
        uint64_t multi_ip_due_ms;
        struct speaker_health *speakers; /* Tracks the speakers' health; NULL until first needed. */
        bool speakers_needed; /* A caller has requested a result that depends on the speakers' health. */
        uint64_t ifaces_hash; /* Hash of the nodes' interfaces in the previous speaker summary. */
        uint64_t bgp_hash; /* Likewise, of the established BGP sessions. */
        /* Replaces UNANNOUNCED_GRACE_MS if a BGP speaker may only be restarting, because routers keep its routes for this
         * long. The value outlives the node reports, which are deleted with their Pods. */
        uint32_t restart_ms;
        bool had_bgp_session; /* Some summary has had one, so the speakers are past their first start. */
        bool waited_for_bgp; /* A condition was left as it is because the BGP objects were still loading. */
        bool liveness_known; /* The first speaker summary has arrived. No condition is set before that. */
        /* is_unavailable: RBAC denies listing ServiceL2Status objects, their CRD is not installed, or the
         * speakers are disabled. */
        bool synced, is_unavailable, logged_eps_denied;
        /* Permissions to list ServiceL2Status objects and EndpointSlices. */
        struct permission_state l2status_permission, eps_permission;
        uint64_t reopen_ms; /* While @inf is NULL: when to open the informer again. */
        uint64_t synced_ms;
        uint64_t last_status_ms; /* When the most recent status object arrived. */
        /* Earliest grace deadline of the entries whose diagnosis is missing or stale; UINT64_MAX if there are
         * none. */
        uint64_t stale_due_ms;
        /* When the next resync diagnoses all unannounced entries again, and the current resync interval. */
        uint64_t resync_due_ms, resync_interval_ms;
        uint64_t not_before_ms; /* Rate limit: no EndpointSlice list starts before this time. */
        /* When the EndpointSlice list started. The list may not cover Services that became unannounced
         * later. */
        uint64_t list_started_ms;
        struct list_once *eps_list;
        bool is_diagnosing; /* The list is complete and batches of diagnoses are still running. */
        bool diagnosis_changed; /* At least one diagnosis changed in the current round. */
        /* Storage for the strings that announced_status_desired() returns. */
        struct announced_result last_condition;
        bool stopped;
        struct closer closer;
};

static void on_timer(uv_timer_t *t);
static uint64_t hash_service(const struct service *s);
static int open_informer(struct announced_status *a);
static void record_due_events(struct announced_status *a);
static void start_speaker_health(struct announced_status *a);

static uint64_t now(const struct announced_status *a)
{
        return uv_now(kube_loop(a->conf.kube));
}

/* ---- entries ---- */

struct announced_key {
        const char *ns, *name;
};

/* Compares like strcmp() on "namespace/name", without building that string. */
static int compare_key(const void *key, struct tree_node *n)
{
        const struct announced_key *k = key;
        const char *text = container_of(n, struct announced_entry, node)->key;
        size_t ns_len = strlen(k->ns);
        int c = strncmp(k->ns, text, ns_len);

        if (c == 0)
                c = '/' - (unsigned char)text[ns_len];
        return c != 0 ? c : strcmp(k->name, text + ns_len + 1);
}

static int compare_entries(struct tree_node *x, struct tree_node *y)
{
        return strcmp(container_of(x, struct announced_entry, node)->key,
                container_of(y, struct announced_entry, node)->key);
}

static struct announced_entry *entry_find(struct announced_status *a, const char *ns, const char *name)
{
        const struct announced_key key = { ns, name };
        struct tree_node *n = tree_find(&a->entries, &key, compare_key);

        return n ? container_of(n, struct announced_entry, node) : NULL;
}

static struct announced_entry *entry_get_or_create(
        struct announced_status *a, const char *ns, const char *name)
{
        struct announced_entry *entry = entry_find(a, ns, name);
        size_t n_ns = strlen(ns) + 1, n_name = strlen(name) + 1;
        char *copy;

        if (entry)
                return entry;
        entry = xcalloc(1, sizeof(*entry) + 2 * n_ns + n_name);
        memcpy(entry->key, ns, n_ns);
        entry->key[n_ns - 1] = '/';
        entry->name = memcpy(entry->key + n_ns, name, n_name);
        copy = entry->key + n_ns + n_name;
        entry->ns = memcpy(copy, ns, n_ns);
        /* Cannot fail: the key is not in the tree. */
        (void)tree_insert(&a->entries, &entry->node, compare_entries);
        return entry;
}

static const struct announced_speakers *speaker_summary(const struct announced_status *a)
{
        return a->speakers ? speaker_health_summary(a->speakers) : NULL;
}

/* Returns the time at which the Service has been unannounced for long enough to report it. */
static uint64_t grace_deadline(const struct announced_status *a, const struct announced_entry *entry)
{
        bool is_transient = entry->is_transient || entry->may_recover;
        uint64_t transient_due_ms;
        const struct announced_speakers *summary = speaker_summary(a);
        bool is_startup = !entry->diagnosis && summary && !summary->any_reported && a->inf &&
                informer_count(a->inf) == 0 && !a->had_bgp_session;
        uint64_t since_ms = MAX(entry->unannounced_since_ms, a->synced_ms);

        if (is_startup && !summary->no_pods)
                return since_ms + SPEAKER_START_GRACE_MS;
        transient_due_ms = MAX(since_ms + (entry->may_recover ? a->restart_ms : ELECTED_GRACE_MS),
                MIN(a->last_status_ms + BURST_GAP_MS, since_ms + BURST_GRACE_MAX_MS));
        return MAX(is_transient ? transient_due_ms : since_ms + UNANNOUNCED_GRACE_MS,
                is_startup ? a->synced_ms + POD_CREATION_GRACE_MS : 0);
}

static void mark_stale(struct announced_status *a, struct announced_entry *entry)
{
        entry->is_stale = true;
        a->stale_due_ms = MIN(a->stale_due_ms, grace_deadline(a, entry));
}

static void update_stale_deadline(struct announced_status *a)
{
        struct announced_entry *entry;

        a->stale_due_ms = UINT64_MAX;
        TAILQ_FOREACH (entry, &a->unannounced, unannounced_link)
                if (entry->is_stale)
                        mark_stale(a, entry);
}

static void set_unannounced(struct announced_status *a, struct announced_entry *entry, bool is_unannounced)
{
        if (entry->is_unannounced == is_unannounced)
                return;
        entry->is_unannounced = is_unannounced;
        entry->is_transient = entry->may_recover = false;
        if (is_unannounced) {
                assert(!entry->diagnosis); /* Only unannounced entries have a diagnosis. */
                entry->unannounced_since_ms = now(a);
                mark_stale(a, entry);
                TAILQ_INSERT_TAIL(&a->unannounced, entry, unannounced_link);
                return;
        }
        TAILQ_REMOVE(&a->unannounced, entry, unannounced_link);
        free(entry->diagnosis);
        entry->diagnosis = NULL;
        if (TAILQ_EMPTY(&a->unannounced))
                a->stale_due_ms = a->resync_due_ms = UINT64_MAX;
}

static void set_handover(struct announced_status *a, struct announced_entry *entry, bool in_handover)
{
        if (entry->in_handover == in_handover)
                return;
        entry->in_handover = in_handover;
        entry->handover_due_ms = now(a) + HANDOVER_GRACE_MS;
        if (in_handover)
                TAILQ_INSERT_TAIL(&a->handovers, entry, handover_link);
        else
                TAILQ_REMOVE(&a->handovers, entry, handover_link);
}

/* Frees an entry. The caller must have removed the entry from the tree. */
static void entry_free(struct announced_status *a, struct announced_entry *entry)
{
        set_unannounced(a, entry, false);
        set_handover(a, entry, false);
        announced_event_reset(&a->events, &entry->event);
        for (struct announced_ref *ref; (ref = entry->refs); free(ref))
                entry->refs = ref->next;
        free(entry);
}

/* True if the speaker on @node is known not to be alive. The check is needed because the ServiceL2Status
 * objects of a dead node stay in the API. */
static bool speaker_is_dead(const struct announced_status *a, const char *node)
{
        const struct announced_speakers *summary = speaker_summary(a);

        return summary && !announced_speaker_is_alive(summary, node);
}

/* Updates is_dead of the entry's refs. Returns true if it changed for any of them. */
static bool update_liveness(const struct announced_status *a, struct announced_entry *entry)
{
        const struct object *service =
                entry->refs ? informer_get(a->conf.services, entry->ns, entry->name) : NULL;
        bool changed = false;

        for (struct announced_ref *ref = entry->refs; ref; ref = ref->next) {
                const bool is_of_deleted_service =
                        service && !status_is_for(l2status_of(ref->o)->service_uid_hash, service);
                const bool is_dead = is_of_deleted_service || speaker_is_dead(a, l2status_of(ref->o)->node);

                changed |= ref->is_dead != is_dead;
                ref->is_dead = is_dead;
        }
        return changed;
}

static bool is_announced_by_l2(const struct announced_entry *entry)
{
        for (const struct announced_ref *ref = entry->refs; ref; ref = ref->next)
                if (!ref->is_dead)
                        return true;
        return false;
}

static bool is_announced_by_bgp(const struct announced_entry *entry)
{
        return entry->families != 0 && entry->bgp_families == entry->families;
}

/* Updates entry->bgp_families. Returns true if they have changed. */
static bool update_bgp(const struct announced_status *a, struct announced_entry *entry)
{
        const struct announced_speakers *summary = speaker_summary(a);
        uint8_t before = entry->bgp_families;

        if (summary)
                entry->bgp_families = (uint8_t)bgp_cache_families(
                        a->conf.bgp, summary, entry->ns, entry->name, entry->bgp_allowed);
        return entry->bgp_families != before;
}

/* Recomputes whether the Service is unannounced. Frees the entry if the Service has neither an address nor a
 * status object. */
static void entry_refresh(struct announced_status *a, struct announced_entry *entry)
{
        (void)update_liveness(a, entry);
        set_unannounced(
                a, entry, entry->has_address && !is_announced_by_l2(entry) && !is_announced_by_bgp(entry));
        if (entry->has_address || entry->refs)
                return;
        tree_remove(&a->entries, &entry->node);
        entry_free(a, entry);
}

/* ---- scheduling and notifications ---- */

/* Returns when the next EndpointSlice list for the unannounced Services is due; UINT64_MAX if none is. */
static uint64_t next_list_ms(const struct announced_status *a)
{
        uint64_t due = MIN(a->resync_due_ms, a->stale_due_ms);

        if (TAILQ_EMPTY(&a->unannounced) || !a->synced || a->eps_list || !a->liveness_known)
                return UINT64_MAX;
        return due == UINT64_MAX ? due : MAX(due, a->not_before_ms);
}

static void arm_timer(struct announced_status *a)
{
        uint64_t at = MIN(next_list_ms(a), announced_event_deadline(&a->events));

        if (a->closer.closing || a->stopped)
                return;
        if (!TAILQ_EMPTY(&a->handovers))
                at = MIN(at, TAILQ_FIRST(&a->handovers)->handover_due_ms);
        if (!a->inf)
                at = MIN(at, a->reopen_ms);
        at = a->is_diagnosing ? now(a) : MIN(at, a->multi_ip_due_ms);
        if (at != UINT64_MAX)
                timer_at(&a->timer, on_timer, at);
        else
                (void)uv_timer_stop(&a->timer);
}

static void notify_by_name(void *ctx, const char *ns, const char *name)
{
        const struct announced_status *a = ctx;

        if (!a->closer.closing && !a->stopped)
                a->conf.on_service_changed(a->conf.ctx, ns, name);
}

static void notify_changed(struct announced_status *a, const struct announced_entry *entry)
{
        notify_by_name(a, entry->ns, entry->name);
}

static int compare_strings(const void *x, const void *y)
{
        return strcmp(*(const char *const *)x, *(const char *const *)y);
}

/* Resets the resync interval after a change, and brings a scheduled resync forward to at most @in_ms from
 * now. Without a change, Services that have a diagnosis are rechecked less and less often. */
static void schedule_resync(struct announced_status *a, unsigned in_ms)
{
        a->resync_interval_ms = RESYNC_MIN_MS;
        if (a->resync_due_ms != UINT64_MAX)
                a->resync_due_ms = MIN(a->resync_due_ms, now(a) + in_ms);
        arm_timer(a);
}

/* Stores the sorted, distinct names of the alive nodes that announce the Service by layer 2 in @nodes.
 * Returns their number. */
static size_t collect_announcing_nodes(
        const struct announced_entry *entry, const char *nodes[static NODES_MAX])
{
        size_t n = 0, kept = 0;

        for (const struct announced_ref *ref = entry->refs; ref && n < NODES_MAX; ref = ref->next)
                if (!ref->is_dead)
                        nodes[n++] = l2status_of(ref->o)->node;
        qsort(nodes, n, sizeof(*nodes), compare_strings);
        for (size_t i = 0; i < n; i++)
                if (i == 0 || strcmp(nodes[i], nodes[kept - 1]) != 0)
                        nodes[kept++] = nodes[i];
        return kept;
}

static bool detect_lan_mismatch(struct announced_status *a, const struct announced_speakers *summary,
        const struct announced_entry *entry)
{
        const struct announced_ref *refs = entry->refs;
        bool may_mismatch = entry->has_address && refs && (summary->n_failures > 0 || refs->next);
        const struct object *o = may_mismatch ? informer_get(a->conf.services, entry->ns, entry->name) : NULL;
        const char *nodes[NODES_MAX];

        return o &&
                announced_check_network(&a->last_condition, service_of(o), summary, nodes,
                        collect_announcing_nodes(entry, nodes));
}

static bool has_conflict(const struct announced_status *a, const struct announced_speakers *summary,
        const struct announced_entry *entry)
{
        const struct object *o =
                summary->n_conflicts > 0 ? informer_get(a->conf.services, entry->ns, entry->name) : NULL;
        struct conflict_history h = { .n = 0 };

        if (o)
                plan_conflict_history(&h, service_of(o));
        for (size_t i = 0; i < h.n; i++)
                for (size_t k = 0; h.v[i].step == CONFLICT_ASSIGNED && k < summary->n_conflicts; k++)
                        if (ip_equal(&h.v[i].ip, &summary->conflicts[k].ip))
                                return true;
        return false;
}

static void refresh_bgp(struct announced_status *a, struct announced_entry *entry)
{
        delivery_watch_mark_dirty(a->delivery, entry->ns, entry->name);
        if (!update_bgp(a, entry))
                return;
        assert(entry->has_address); /* So the entry is not freed. */
        entry_refresh(a, entry);
        notify_changed(a, entry);
}

/* Called when the speaker summary may have changed: a speaker died or recovered, a self-test has a new
 * result, or an interface was added or removed. */
static void on_speakers_changed(void *ctx)
{
        struct announced_status *a = ctx;
        const struct announced_speakers *summary = speaker_summary(a);

        if (!summary)
                return;
        TREE_FOREACH (n, &a->entries) {
                struct announced_entry *entry = container_of(n, struct announced_entry, node);
                bool liveness_changed = update_liveness(a, entry);

                if (a->bgp_hash != summary->bgp_hash)
                        refresh_bgp(a, entry);
                if (liveness_changed) /* The entry has refs, so it is not freed. */
                        entry_refresh(a, entry);
                if (liveness_changed || !a->liveness_known || entry->has_lan_mismatch ||
                        detect_lan_mismatch(a, summary, entry) || has_conflict(a, summary, entry))
                        notify_changed(a, entry);
        }
        a->bgp_hash = summary->bgp_hash;
        a->had_bgp_session |= summary->bgp_hash != 0;
        if (summary->restart_time_s > 0)
                a->restart_ms = MAX(1000 * summary->restart_time_s, (uint32_t)ELECTED_GRACE_MS);
        a->liveness_known = true;
        update_stale_deadline(a);
        schedule_resync(a, RESYNC_MIN_MS);
        if (a->ifaces_hash != summary->ifaces_hash && !a->stopped)
                a->conf.on_ifaces_changed(a->conf.ctx);
        a->ifaces_hash = summary->ifaces_hash;
}

static void notify_multi_ip_services(struct announced_status *a)
{
        a->multi_ip_due_ms = UINT64_MAX;
        TREE_FOREACH (n, &a->entries)
                if (container_of(n, struct announced_entry, node)->has_multiple_ips)
                        notify_changed(a, container_of(n, struct announced_entry, node));
}

/* ---- diagnosing unannounced Services ---- */

static void collect_unannounced(
        const struct announced_status *a, struct announced_list *l, struct arena *arena)
{
        const struct announced_entry *entry;
        size_t n = 1;

        TAILQ_FOREACH (entry, &a->unannounced, unannounced_link)
                n++;
        l->known = true;
        l->v = arena_calloc(arena, n, sizeof(const struct object *));
        TAILQ_FOREACH (entry, &a->unannounced, unannounced_link) {
                const struct object *o = informer_get(a->conf.services, entry->ns, entry->name);

                if (o)
                        l->v[l->n++] = o;
        }
}

/* Fills the pools, the L2Advertisements and the BGP configuration of @l from the caches. */
static void collect_config(const struct announced_status *a, struct announced_lists *l, struct arena *arena)
{
        speaker_health_collect_informer(&l->pools, arena, a->conf.pools);
        speaker_health_collect_informer(&l->l2advs, arena, a->conf.l2advs(a->conf.ctx));
        for (enum bgpconf_kind kind = 0; kind < BGPCONF_N_KINDS; kind++)
                speaker_health_collect_informer(&l->bgp[kind], arena, bgp_cache_informer(a->conf.bgp, kind));
}

/* True if no advertisement covers the Service's pools; sets @ret in that case. */
static bool is_uncovered(
        const struct announced_status *a, const struct service *s, struct announced_result *ret)
{
        CLEANUP(arena_freep) struct arena *arena = arena_new(4096);
        struct announced_lists l;

        if (bgp_cache_is_loading(a->conf.bgp))
                return false;
        collect_config(a, &l, arena);
        return announced_check_uncovered(ret, s, &l);
}

static void warn_too_big(struct announced_status *a)
{
        if (log_limit_ok(&a->too_big_log, now(a), RESYNC_MAX_MS, NULL))
                log_warn(
                        "the cluster's objects are too large to diagnose, so the Announced condition may not say why a Service is not announced");
}

/* True if a diagnosis must not be published, because the speaker summary or the BGP objects are about to change it. */
static bool is_premature(const struct announced_status *a, const struct announced_result *diagnosis)
{
        bool depends_on_bgp = diagnosis->may_recover || strcmp(diagnosis->reason, "NoAdvertisement") == 0;

        return diagnosis->is_announced || (depends_on_bgp && bgp_cache_is_loading(a->conf.bgp));
}

/* Diagnoses one unannounced Service. If the diagnosis has changed, calls on_service_changed() and returns
 * true. */
static bool diagnose_entry(
        struct announced_status *a, struct announced_context *model, struct announced_entry *entry)
{
        const struct object *o = informer_get(a->conf.services, entry->ns, entry->name);
        struct announced_result diagnosis;

        if (o && hash_service(service_of(o)) != entry->service_hash) {
                /* The cached Service differs from the version last passed to announced_status_desired(). Skip
                 * it, because its status may be about to be corrected. */
                entry->is_stale = false;
                /* Makes the next announced_status_desired() call mark the entry as stale. */
                entry->service_hash = 0;
                return false;
        }
        entry->may_recover = false; /* Each round checks whether that grace period still applies. */
        /* The Service is not cached, became unannounced after the list started, or is still in its grace
         * period. The next round tries again. */
        if (!o || entry->unannounced_since_ms >= a->list_started_ms || now(a) < grace_deadline(a, entry))
                return false;
        if (announced_diagnose(model, service_of(o), &diagnosis) < 0) {
                warn_too_big(a);
                return false;
        }
        /* A missing L2Advertisement takes precedence over missing endpoints, so that the condition from
         * announced_status_initial() needs no second write. */
        if (strcmp(diagnosis.reason, "NoEndpoints") == 0)
                (void)is_uncovered(a, service_of(o), &diagnosis);
        entry->is_transient = diagnosis.is_transient;
        entry->may_recover = diagnosis.may_recover;
        if (now(a) < grace_deadline(a, entry))
                return false;
        entry->is_stale = false;
        if (is_premature(a, &diagnosis))
                return false;
        if (entry->diagnosis && strcmp(entry->diagnosis->reason, diagnosis.reason) == 0 &&
                strcmp(entry->diagnosis->message, diagnosis.message) == 0)
                return false;
        if (!entry->diagnosis)
                entry->diagnosis = xmalloc(sizeof(*entry->diagnosis));
        *entry->diagnosis = diagnosis;
        if (!diagnosis.is_unknown)
                log_info("a Service is not announced", F_STR("service", entry->key),
                        F_STR("reason", diagnosis.reason), F_STR("error", diagnosis.message));
        notify_changed(a, entry);
        return true;
}

static uint64_t thread_cpu_ms(void)
{
        struct timespec t = { 0 };

        /* Measure CPU time, not elapsed time, so that other processes on the same CPU do not cut a batch
         * short. */
        (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
        return (uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / 1000000;
}

/* Diagnoses entries for up to @cpu_ms. Returns 1 if entries remain for the next loop iteration,
 * otherwise 0. */
static int diagnose_batch(struct announced_status *a, struct announced_context *model, uint64_t cpu_ms)
{
        uint64_t end_ms = thread_cpu_ms() + cpu_ms;
        struct announced_entry *entry;

        TAILQ_FOREACH (entry, &a->unannounced, unannounced_link) {
                if (entry->diagnosed_list_ms == a->list_started_ms)
                        continue;
                if (thread_cpu_ms() > end_ms)
                        return 1;
                entry->diagnosed_list_ms = a->list_started_ms;
                a->diagnosis_changed |= diagnose_entry(a, model, entry);
        }
        return 0;
}

/* Builds a cluster model from the informer caches and runs one batch on it. Each batch needs a new model,
 * because cached objects may be freed as soon as control returns to the event loop. */
static int diagnose_from_caches(struct announced_status *a)
{
        CLEANUP(arena_freep) struct arena *arena = arena_new(4096);
        CLEANUP(announced_freep) struct announced_context *model = NULL;
        struct announced_lists l = { .ns = a->conf.ns,
                .lb_class = a->conf.lb_class,
                .now_s = (int64_t)time(NULL),
                .spread_groups = &a->spread.groups };
        const uint64_t started_ms = thread_cpu_ms();
        uint64_t model_ms;
        int r;

        assert(a->speakers && a->eps_list);
        collect_unannounced(a, &l.services, arena);
        collect_config(a, &l, arena);
        bgp_cache_provide_statuses(a->conf.bgp, &l);
        speaker_health_collect(a->speakers, &l, arena);
        speaker_health_collect_informer(&l.endpointslices, arena, list_once_informer(a->eps_list, 0));
        r = announced_new(&model, &l);
        model_ms = thread_cpu_ms() - started_ms;
        return r < 0 ? r : diagnose_batch(a, model, MAX((uint64_t)BATCH_CPU_MS, BATCH_MODELS * model_ms));
}

/* Ends a round: frees the EndpointSlice list, schedules the next resync, and sets the rate limit, which grows
 * with the time this round took. */
static void finish_list(struct announced_status *a)
{
        uint64_t took_ms;

        assert(a->eps_list && !a->is_diagnosing);
        list_once_close(TAKE(a->eps_list), NULL, NULL);
        uv_update_time(kube_loop(a->conf.kube));
        took_ms = now(a) - a->list_started_ms;
        a->resync_due_ms = now(a) + a->resync_interval_ms;
        a->not_before_ms =
                now(a) + MIN(MAX(10 * took_ms, (uint64_t)RATE_LIMIT_MIN_MS), (uint64_t)RESYNC_MIN_MS);
}

static void continue_diagnosis(struct announced_status *a)
{
        int r = diagnose_from_caches(a);

        if (r < 0) /* The model is too large. This round ends, and the next round tries again. */
                warn_too_big(a);
        a->is_diagnosing = r > 0;
        if (a->is_diagnosing)
                return;
        update_stale_deadline(a);
        a->resync_interval_ms = a->diagnosis_changed
                ? RESYNC_MIN_MS
                : MIN(2 * a->resync_interval_ms, (uint64_t)RESYNC_MAX_MS);
        finish_list(a);
}

static void on_endpointslices_listed(void *ctx, bool ok)
{
        struct announced_status *a = ctx;
        /* EndpointSlice lists are rare, so an earlier success says little about the current permission.
         * Therefore a success is not recorded as a grant. */
        int code = !ok && list_once_is_unavailable(a->eps_list, 0) ? ERR_DENIED : ERR_BUSY;
        bool is_denied = denied_classify(a->conf.kube, &a->eps_permission, code) == ERR_DENIED;

        if (a->closer.closing || a->stopped)
                return;
        if (is_denied && !a->logged_eps_denied)
                log_warn(
                        "cannot list EndpointSlices, so the Announced condition cannot report missing endpoints; grant list on endpointslices");
        a->logged_eps_denied |= is_denied;
        a->diagnosis_changed = false;
        if (ok || is_denied)
                continue_diagnosis(a);
        else
                /* The API server is unavailable. Keep the current conditions until the next round. */
                finish_list(a);
        arm_timer(a);
}

/* Starts the narrowest EndpointSlice list that covers all unannounced Services: for one Service, one
 * namespace, or the whole cluster. */
static int list_endpointslices(struct announced_status *a)
{
        const struct announced_entry *first = TAILQ_FIRST(&a->unannounced),
                                     *other = TAILQ_NEXT(first, unannounced_link);
        struct list_once_spec target = { &resource_endpoint_slices, first->ns,
                .decode = endpointslice_decode };

        assert(!a->eps_list && !a->is_diagnosing); /* One round at a time. */
        if (!other) {
                target.query = INFORMER_BY_LABELS "kubernetes.io%2Fservice-name%3D";
                target.query_value = first->name;
        }
        for (; other && target.ns; other = TAILQ_NEXT(other, unannounced_link))
                if (strcmp(other->ns, first->ns) != 0)
                        target.ns = NULL;
        a->list_started_ms = now(a);
        return list_once_new(
                &a->eps_list, a->conf.kube, &target, 1, LIST_TIMEOUT_MS, on_endpointslices_listed, a);
}

static void on_timer(uv_timer_t *t)
{
        struct announced_status *a = container_of(t, struct announced_status, timer);
        struct announced_entry *entry;

        if (a->closer.closing || a->stopped)
                return;
        if (a->multi_ip_due_ms <= now(a))
                notify_multi_ip_services(a);
        if (!a->inf && now(a) >= a->reopen_ms && open_informer(a) < 0)
                a->reopen_ms = now(a) + DENIED_RETRY_MS;
        while ((entry = TAILQ_FIRST(&a->handovers)) && entry->handover_due_ms <= now(a)) {
                set_handover(a, entry, false);
                notify_changed(a, entry);
        }
        if (a->is_diagnosing)
                continue_diagnosis(a);
        record_due_events(a);
        if (next_list_ms(a) <= now(a))
                /* ServiceL2Status objects that arrived since the timer was armed may have extended the grace
                 * periods. */
                update_stale_deadline(a);
        if (next_list_ms(a) <= now(a) && list_endpointslices(a) < 0)
                a->not_before_ms = now(a) + RESYNC_MIN_MS; /* Retry later. */
        arm_timer(a);
}

/* ---- ServiceL2Status informer ---- */

static void drop_ref(struct announced_status *a, const struct object *o)
{
        const struct l2status *s = l2status_of(o);
        struct announced_entry *entry = entry_find(a, s->service_ns, s->service_name);
        struct announced_ref **at = entry ? &entry->refs : NULL, *ref;

        while (at && *at && (*at)->o != o)
                at = &(*at)->next;
        if (!at || !*at)
                return;
        ref = *at;
        *at = ref->next;
        free(ref);
        if (entry->refs || is_announced_by_bgp(entry))
                set_handover(a, entry, true);
        entry_refresh(a, entry);
}

static void add_ref(struct announced_status *a, const struct object *o)
{
        const struct l2status *s = l2status_of(o);
        struct announced_entry *entry;
        struct announced_ref *ref;

        if (s->node[0] == '\0' || s->service_name[0] == '\0')
                return; /* The speaker writes the status in a second request. */
        entry = entry_get_or_create(a, s->service_ns, s->service_name);
        ref = xcalloc(1, sizeof(*ref));
        ref->o = o;
        ref->next = entry->refs;
        entry->refs = ref;
        a->last_status_ms = now(a);
        if (ref->next)
                set_handover(a, entry, true);
        entry_refresh(a, entry);
        if (!ref->next)
                notify_changed(a, entry);
}

/* Points the existing ref at the new version of a ServiceL2Status. Returns false, and does nothing, if the
 * node or the Service has changed or there is no such ref. */
static bool replace_ref(struct announced_status *a, const struct object *old, const struct object *o)
{
        const struct l2status *x = l2status_of(old), *y = l2status_of(o);
        struct announced_entry *entry = entry_find(a, x->service_ns, x->service_name);

        if (!entry || strcmp(x->node, y->node) != 0 || strcmp(x->service_ns, y->service_ns) != 0 ||
                strcmp(x->service_name, y->service_name) != 0)
                return false;
        for (struct announced_ref *ref = entry->refs; ref; ref = ref->next) {
                if (ref->o != old)
                        continue;
                ref->o = o;
                return true;
        }
        return false;
}

static void on_change(void *ctx, const struct object *old, const struct object *o)
{
        struct announced_status *a = ctx;

        if (a->closer.closing || (old && o && replace_ref(a, old, o)))
                return;
        if (o)
                /* Add the new ref before dropping the old one, so that an update does not look like the end
                 * of the announcement. */
                add_ref(a, o);
        if (old)
                drop_ref(a, old);
        arm_timer(a);
}

static void on_synced(void *ctx)
{
        struct announced_status *a = ctx;

        if (a->closer.closing)
                return;
        a->synced = true;
        a->synced_ms = now(a);
        update_stale_deadline(a);
        if (a->speakers_needed)
                start_speaker_health(a);
        TREE_FOREACH (n, &a->entries)
                notify_changed(a, container_of(n, struct announced_entry, node));
        arm_timer(a);
}

static void destroy(void *object)
{
        struct announced_status *a = object;
        struct tree_node *n;

        while ((n = tree_pop_any(&a->entries)))
                entry_free(a, container_of(n, struct announced_entry, node));
        assert(TAILQ_EMPTY(&a->unannounced) && TAILQ_EMPTY(&a->handovers));
        announced_spread_fini(&a->spread);
        free(a);
}

static int drop_each_ref(void *ctx, const struct object *o)
{
        drop_ref(ctx, o);
        return 0;
}

/* Handles an initial list that is denied or whose CRD is missing: closes the informer, and reopens it
 * later. */
static void on_state(void *ctx, bool ok, int code, const char *message)
{
        struct announced_status *a = ctx;
        bool was_unavailable = a->is_unavailable;

        if (ok || a->closer.closing || a->synced || (code != ERR_DENIED && code != ERR_MISSING))
                return;
        /* The same role grants access to pools. If they cannot be listed either, this 403 does not show that
         * the permission is missing. */
        if (!informer_is_synced(a->conf.pools))
                permission_note_inconclusive(&a->l2status_permission);
        a->is_unavailable |= code == ERR_MISSING || permission_note_denied(&a->l2status_permission, now(a));
        a->reopen_ms = now(a) + (a->is_unavailable ? DENIED_RETRY_MS : UNCONFIRMED_RETRY_MS);
        /* An incomplete list may have delivered objects. Drop their refs now, because closing the informer
         * frees the objects without a delete event. */
        (void)informer_each(a->inf, drop_each_ref, a);
        informer_close(TAKE(a->inf), closer_unref, closer_ref(&a->closer));
        if (a->is_unavailable && !was_unavailable) {
                log_warn(
                        "cannot list ServiceL2Statuses, so Services get no NotAnnounced event and no condition " ANNOUNCED_CONDITION,
                        F_STR("error", message), F_STR("mend", kube_error_hint(code)));
                /* No speaker summary will arrive, so callers must stop waiting for one. */
                a->conf.on_ifaces_changed(a->conf.ctx);
                TREE_FOREACH (n, &a->entries)
                        notify_changed(a, container_of(n, struct announced_entry, node));
        }
        arm_timer(a);
}

static int open_informer(struct announced_status *a)
{
        const struct informer_conf conf = { .type = &resource_l2statuses,
                .ns = a->conf.ns,
                .decode = l2status_decode_brief,
                .on_change = on_change,
                .on_synced = on_synced,
                .on_state = on_state,
                .ctx = a };

        assert(!a->inf);
        return informer_new(&a->inf, a->conf.kube, &conf);
}

/* ---- callbacks of delivery.h and other_class.h ---- */

static bool are_nodes_known(void *ctx)
{
        const struct announced_status *a = ctx;

        return !bgp_cache_is_loading(a->conf.bgp);
}

static void find_l2_nodes(void *ctx, const struct object *service, struct delivery_watch_nodes *nodes)
{
        const struct announced_entry *entry = entry_find(ctx, service->ns, service->name);

        assert(entry); /* A tracked Service has an address. */
        for (const struct announced_ref *ref = entry->refs; ref; ref = ref->next)
                if (!ref->is_dead)
                        delivery_watch_add_node(nodes, l2status_of(ref->o)->node);
}

static void find_bgp_nodes(
        void *ctx, const struct object *service, enum ip_family family, struct delivery_watch_nodes *nodes)
{
        struct announced_status *a = ctx;
        const struct announced_entry *entry = entry_find(a, service->ns, service->name);

        assert(entry);
        bgp_cache_each_node(a->conf.bgp, speaker_summary(a), service,
                entry->bgp_allowed & ANNOUNCED_FAMILY(family), delivery_watch_add_node, nodes);
}

static bool may_be_announced(void *ctx, const struct object *service)
{
        struct announced_status *a = ctx;
        const struct announced_entry *entry = entry_find(a, service->ns, service->name);

        if (!a->liveness_known)
                return true;
        if (bgp_cache_is_loading(a->conf.bgp))
                return true;
        if (bgp_cache_families(a->conf.bgp, speaker_summary(a), service->ns, service->name,
                    announced_service_families(service_of(service))))
                return true;
        return entry && is_announced_by_l2(entry);
}

/* ---- desired condition ---- */

static uint64_t hash_service(const struct service *s)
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
        const struct announced_status *a = ctx;

        return a->conf.nodes(a->conf.ctx);
}

/* True if the configuration prevents announcing one of the Service's addresses. A ServiceL2Status lists no
 * addresses, so it also exists when only one of two addresses is announced. */
static bool is_partly_announced(
        struct announced_status *a, const struct announced_entry *entry, const struct service *s)
{
        CLEANUP(arena_freep) struct arena *arena = arena_new(4096);
        struct announced_lists l = { .bgp_families = entry->bgp_families };

        collect_config(a, &l, arena);
        speaker_health_collect_informer(&l.nodes, arena, nodes_of(a));
        return announced_check_partial(&a->last_condition, s, &l);
}

/* A ServiceBGPStatus lists no addresses either. With a single address, the status shows that BGP may announce it. */
static void update_families(
        const struct announced_status *a, struct announced_entry *entry, const struct service *s)
{
        entry->families = entry->bgp_allowed = s ? (uint8_t)announced_service_families(s) : 0;
        if (entry->has_multiple_ips) {
                CLEANUP(arena_freep) struct arena *arena = arena_new(4096);
                struct announced_lists l;

                collect_config(a, &l, arena);
                entry->bgp_allowed = (uint8_t)announced_bgp_covered_families(&l, s);
        }
        (void)update_bgp(a, entry);
}

/* Returns the condition of a Service whose IPs are all announced, as a->last_condition describes. */
static struct patch_announced condition_from_delivery(
        struct announced_status *a, const struct announced_entry *entry)
{
        const struct delivery_watch_result problem = delivery_watch_get(a->delivery, entry->ns, entry->name);

        if (problem.is_pending)
                return (struct patch_announced){ .action = PATCH_KEEP };
        if (!problem.reason)
                return (struct patch_announced){ PATCH_SET, true, "Announced", a->last_condition.message };
        announced_append_message(&a->last_condition, ", but %s", problem.message);
        return (struct patch_announced){ PATCH_SET, false, problem.reason, a->last_condition.message };
}

static struct patch_announced condition_from_bgp(
        struct announced_status *a, const struct announced_entry *entry)
{
        a->last_condition.message[0] = '\0';
        announced_append_message(&a->last_condition, "announced " ANNOUNCED_BY_BGP);
        return condition_from_delivery(a, entry);
}

static struct patch_announced condition_from_l2_refs(
        struct announced_status *a, struct announced_entry *entry, const struct service *s)
{
        const char *nodes[NODES_MAX];
        size_t n = collect_announcing_nodes(entry, nodes);
        bool is_announced;

        assert(n > 0);
        announced_format_nodes(&a->last_condition, nodes, n);
        if (entry->bgp_families != 0)
                announced_append_message(&a->last_condition, " and " ANNOUNCED_BY_BGP);
        entry->has_lan_mismatch =
                announced_check_network(&a->last_condition, s, speaker_summary(a), nodes, n);
        is_announced =
                !entry->has_lan_mismatch && !(entry->has_multiple_ips && is_partly_announced(a, entry, s));
        if (is_announced)
                return condition_from_delivery(a, entry);
        return (struct patch_announced){ PATCH_SET, false, a->last_condition.reason,
                a->last_condition.message };
}

/* Starts tracking the speakers' health. This is deferred until a caller first needs a result, because the
 * Nodes are known by then. */
static void start_speaker_health(struct announced_status *a)
{
        const struct speaker_health_conf conf = { .kube = a->conf.kube,
                .ns = a->conf.ns,
                .nodes = nodes_of,
                .on_summary_changed = on_speakers_changed,
                .ctx = a };

        a->speakers_needed = true;
        if (a->synced && !a->speakers && !a->closer.closing && !a->stopped)
                /* On failure, the next call tries again. */
                (void)!speaker_health_new(&a->speakers, &conf);
}

/* A controller that has just started must not replace what its predecessor wrote about BGP. */
static bool must_wait_for_bgp(const struct announced_status *a, const struct service *s)
{
        const struct condition *c = condition_get(&s->conditions, ANNOUNCED_CONDITION);

        return c && bgp_cache_is_loading(a->conf.bgp) && strstr(c->message, ANNOUNCED_BY_BGP);
}

static struct patch_announced desired_condition(
        struct announced_status *a, struct announced_entry *entry, const struct service *s)
{
        const struct patch_announced keep = { .action = PATCH_KEEP };
        bool is_unknown =
                (a->is_unavailable && !a->synced) || (entry->diagnosis && entry->diagnosis->is_unknown);

        if (is_unknown)
                return (struct patch_announced){ .action = PATCH_REMOVE };
        if (!a->liveness_known)
                return keep;
        if (entry->diagnosis)
                return (struct patch_announced){ PATCH_SET, false, entry->diagnosis->reason,
                        entry->diagnosis->message };
        if (entry->in_handover)
                return keep;
        if (must_wait_for_bgp(a, s)) {
                a->waited_for_bgp = true;
                return keep;
        }
        if (is_announced_by_l2(entry))
                return condition_from_l2_refs(a, entry, s);
        if (is_announced_by_bgp(entry))
                return condition_from_bgp(a, entry);
        return keep;
}

/* Returns the desired condition of the Service @s, which has an IP, and schedules or cancels its event. */
static struct patch_announced evaluate(
        struct announced_status *a, struct announced_entry *entry, const struct service *s)
{
        struct patch_announced desired = desired_condition(a, entry, s);

        announced_event_update(&a->events, &entry->event, s, &desired, now(a), (int64_t)time(NULL));
        return desired;
}

/* Records the Warning events that are due. Each Service is evaluated again first, because the reconciler may
 * not have processed its latest change yet. */
static void record_due_events(struct announced_status *a)
{
        struct announced_event *e;

        while ((e = announced_event_due(&a->events, now(a)))) {
                struct announced_entry *entry = container_of(e, struct announced_entry, event);
                const struct object *o = informer_get(a->conf.services, entry->ns, entry->name);
                struct patch_announced desired;

                if (!o || o->deleting) {
                        announced_event_reset(&a->events, e);
                        continue;
                }
                desired = evaluate(a, entry, service_of(o));
                if (announced_event_due(&a->events, now(a)) != e)
                        continue;
                events_record(a->conf.events,
                        &(struct event_object){ "v1", "Service", o->ns, o->name, o->uid }, EVENT_WARNING,
                        ANNOUNCED_EVENT_REASON, "%s", desired.message);
                announced_event_recorded(&a->events, e, now(a));
        }
}

static void warn_about_spread_group(void *ctx, const struct object *o, const char *message)
{
        const struct announced_status *a = ctx;

        events_record(a->conf.events, &(struct event_object){ "v1", "Service", o->ns, o->name, o->uid },
                EVENT_WARNING, ANNOUNCED_SPREAD_REASON, "%s", message);
}

/* Returns what to do with the condition of a Service if it has no IP from this controller. @s is as for
 * announced_status_desired(). */
static enum patch_action action_without_ip(
        struct announced_status *a, const char *ns, const char *name, const struct service *s)
{
        const struct service *cached = s ? s : service_of(informer_get(a->conf.services, ns, name));
        const bool is_of_other_class =
                cached && cached->is_load_balancer && !service_class_matches(cached, a->conf.lb_class);
        const enum patch_action action =
                other_class_update(a->other_class, ns, name, is_of_other_class ? cached : NULL);

        return is_of_other_class ? action : PATCH_REMOVE;
}

struct patch_announced announced_status_desired(
        struct announced_status *a, const char *ns, const char *name, const struct service *s)
{
        struct announced_entry *entry = s ? entry_get_or_create(a, ns, name) : entry_find(a, ns, name);
        struct patch_announced desired = { .action = action_without_ip(a, ns, name, s) };
        uint64_t hash = s ? hash_service(s) : 0;

        announced_spread_update(
                &a->spread, ns, name, spread_group_name(s) ? informer_get(a->conf.services, ns, name) : NULL);
        /* All Services are planned again when the first speaker summary arrives. */
        delivery_watch_update(a->delivery, ns, name, a->liveness_known ? s : NULL);
        if (!entry)
                return desired;
        entry->has_address = s != NULL;
        entry->has_multiple_ips = s && s->n_ingress > 1;
        update_families(a, entry, s);
        if (entry->is_unannounced && entry->service_hash != hash)
                mark_stale(a, entry);
        entry->service_hash = hash;
        if (!s)
                announced_event_reset(&a->events, &entry->event);
        entry_refresh(a, entry); /* May free the entry if @s is NULL. */
        if (!s)
                return desired;
        start_speaker_health(a);
        desired = evaluate(a, entry, s);
        arm_timer(a);
        return desired;
}

struct patch_announced announced_status_initial(struct announced_status *a, const struct service *s)
{
        /* Without a list of ServiceL2Status objects, Services get no condition at all. */
        if (!a->synced || !is_uncovered(a, s, &a->last_condition))
                return (struct patch_announced){ .action = PATCH_KEEP };
        return (struct patch_announced){ PATCH_SET, false, a->last_condition.reason,
                a->last_condition.message };
}

const struct announced_speakers *announced_status_speakers(struct announced_status *a)
{
        start_speaker_health(a);
        return speaker_summary(a);
}

static bool shows_announcement(const struct condition *c)
{
        return strcmp(c->status, "True") == 0 || strcmp(c->reason, ANNOUNCED_REASON_NO_REPLY) == 0 ||
                strcmp(c->reason, ANNOUNCED_REASON_OTHER_REPLY) == 0 || delivery_has_reason(c->reason);
}

bool announced_status_evidence(
        struct announced_status *a, const struct service *s, struct conflict_evidence *ret)
{
        const struct announced_speakers *summary = speaker_summary(a);
        const struct announced_entry *entry = entry_find(a, s->meta.ns, s->meta.name);
        const struct condition *c = condition_get(&s->conditions, ANNOUNCED_CONDITION);

        if (!summary)
                return false;
        *ret = (struct conflict_evidence){ .reports = summary->conflicts,
                .n_reports = summary->n_conflicts,
                .is_announced = entry && entry->refs,
                .was_announced = c && shows_announcement(c) };
        for (const struct announced_ref *ref = entry ? entry->refs : NULL; ref; ref = ref->next)
                if (ref == entry->refs || ref->o->created_s < ret->announced_s)
                        ret->announced_s = ref->o->created_s;
        return true;
}

bool announced_status_speakers_pending(const struct announced_status *a)
{
        return !speaker_summary(a) && (a->synced || !a->is_unavailable);
}

void announced_status_mark_dirty(struct announced_status *a, bool config_changed)
{
        a->multi_ip_due_ms = MIN(a->multi_ip_due_ms, now(a) + UNANNOUNCED_GRACE_MS);
        if (a->speakers)
                speaker_health_mark_dirty(a->speakers);
        schedule_resync(a, config_changed ? UNANNOUNCED_GRACE_MS : RESYNC_MIN_MS);
}

void announced_status_bgp_status_changed(struct announced_status *a, const char *ns, const char *name)
{
        struct announced_entry *entry = entry_find(a, ns, name);

        a->last_status_ms = now(a);
        if (!entry)
                return;
        refresh_bgp(a, entry);
        if (entry->is_unannounced) /* The cause may have changed, for example from missing endpoints to a session. */
                schedule_resync(a, RESYNC_MIN_MS);
        arm_timer(a);
}

void announced_status_bgp_lists_changed(struct announced_status *a)
{
        bool has_waited = a->waited_for_bgp;

        a->waited_for_bgp = false;
        TREE_FOREACH (n, &a->entries) {
                struct announced_entry *entry = container_of(n, struct announced_entry, node);

                refresh_bgp(a, entry);
                if (has_waited)
                        notify_changed(a, entry);
        }
        arm_timer(a);
}

/* ---- lifecycle ---- */

int announced_status_new(struct announced_status **ret, const struct announced_status_conf *conf)
{
        struct announced_status *a = xcalloc(1, sizeof(*a));
        const struct delivery_watch_conf delivery_conf = { .kube = conf->kube,
                .are_nodes_known = are_nodes_known,
                .find_l2_nodes = find_l2_nodes,
                .find_bgp_nodes = find_bgp_nodes,
                .on_service_changed = notify_by_name,
                .ctx = a };
        const struct other_class_conf class_conf = { .kube = conf->kube,
                .events = conf->events,
                .ns = conf->ns,
                .lb_class = conf->lb_class,
                .pools = conf->pools,
                .may_be_announced = may_be_announced,
                .on_service_changed = notify_by_name,
                .ctx = a };
        int r = 0;

        a->conf = *conf;
        a->delivery = delivery_watch_new(&delivery_conf);
        a->other_class = other_class_new(&class_conf);
        a->spread = (struct announced_spread){
                .lb_class = conf->lb_class, .warn = warn_about_spread_group, .ctx = a
        };
        a->restart_ms = DEFAULT_RESTART_MS;
        a->resync_interval_ms = RESYNC_MIN_MS;
        a->resync_due_ms = a->stale_due_ms = a->multi_ip_due_ms = UINT64_MAX;
        TAILQ_INIT(&a->unannounced);
        TAILQ_INIT(&a->handovers);
        announced_event_queue_init(&a->events);
        (void)uv_timer_init(kube_loop(conf->kube), &a->timer); /* Cannot fail. */
        closer_init(&a->closer, destroy, a);
        if (conf->speakers_disabled) {
                a->is_unavailable = true;
                a->reopen_ms = UINT64_MAX;
        } else {
                r = open_informer(a);
        }
        if (r < 0) {
                announced_status_close(a, NULL, NULL); /* Frees the object asynchronously. */
                return r;
        }
        *ret = a;
        return 0;
}

void announced_status_stop(struct announced_status *a)
{
        a->stopped = true;
}

void announced_status_close(struct announced_status *a, void (*closed)(void *ctx), void *ctx)
{
        if (!closer_begin(&a->closer, closed, ctx))
                return;
        if (a->eps_list)
                list_once_close(TAKE(a->eps_list), NULL, NULL);
        if (a->inf)
                informer_close(TAKE(a->inf), closer_unref, closer_ref(&a->closer));
        if (a->speakers)
                speaker_health_close(TAKE(a->speakers), closer_unref, closer_ref(&a->closer));
        delivery_watch_close(a->delivery, closer_unref, closer_ref(&a->closer));
        other_class_close(a->other_class, closer_unref, closer_ref(&a->closer));
        closer_close_last(&a->closer, &a->timer);
}
