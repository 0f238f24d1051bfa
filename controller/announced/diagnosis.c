/* SPDX-License-Identifier: Apache-2.0 */
/* Finds out why Services are not announced. When the grace period of one ends, the EndpointSlices of all of them are loaded,
 * and they are diagnosed in batches, over as many iterations of the event loop as needed. That is a "round".
 *
 * A rate limit keeps the next round from starting for ten times the duration of the last one. A "resync" repeats the round, at
 * an interval that doubles while the results stay the same. */
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/base/alloc.h"
#include "common/base/fnv.h"
#include "controller/announced/internal.h"

/* Replaces ANNOUNCED_GRACE_MS if a node is elected and may be about to announce. */
constexpr int ELECTED_GRACE_MS = 2000;
/* The speakers' default restart time, which applies until one has reported its own. */
constexpr int DEFAULT_RESTART_MS = 15000;
/* More status objects are expected for this long after one has arrived. A node that takes over thousands of Services needs a
 * while to write them all. */
constexpr int BURST_GAP_MS = 1000;
/* Upper limit of the grace period while status objects keep arriving. */
constexpr int BURST_GRACE_MAX_MS = 2 * 60 * 1000;
/* Time allowed for a speaker DaemonSet that was installed together with this controller to create its Pods. */
constexpr int POD_CREATION_GRACE_MS = 5000;
constexpr int SPEAKER_START_GRACE_MS = 60000; /* Grace period while no speaker has reported yet. */
constexpr int RESYNC_MIN_MS = 5000; /* Also the longest time that the rate limit imposes. */
constexpr int RESYNC_MAX_MS = 5 * 60 * 1000;
constexpr int RATE_LIMIT_MIN_MS = 200;
/* CPU time of one batch of diagnoses, after which the event loop gets to run. Each batch builds a model first, so it lasts
 * BATCH_MODELS times as long as that if this is longer. */
constexpr int BATCH_CPU_MS = 50;
constexpr int BATCH_MODELS = 3;

static void run_job(struct announced_status *a, struct announced_job *job);

/* ---- When a round is due ---- */

/* Returns the time at which the Service has been unannounced for long enough to report it. */
static uint64_t grace_deadline(const struct announced_status *a, const struct announced_entry *entry)
{
        const struct announced_speakers *summary = announced_summary(a);
        const bool is_transient = entry->is_transient || entry->may_recover;
        const bool is_startup = !entry->diagnosis && summary && !summary->any_reported && a->l2.inf &&
                informer_count(a->l2.inf) == 0 && !a->rounds.had_bgp_session;
        const bool speakers_are_starting = is_startup && !summary->no_pods;
        const uint64_t since_ms = MAX(entry->unannounced_since_ms, a->l2.synced_ms);
        const uint64_t transient_due_ms =
                MAX(since_ms + (entry->may_recover ? a->rounds.restart_ms : ELECTED_GRACE_MS),
                        MIN(a->last_status_ms + BURST_GAP_MS, since_ms + BURST_GRACE_MAX_MS));

        if (speakers_are_starting)
                return since_ms + SPEAKER_START_GRACE_MS;
        return MAX(is_transient ? transient_due_ms : since_ms + ANNOUNCED_GRACE_MS,
                is_startup ? a->l2.synced_ms + POD_CREATION_GRACE_MS : 0);
}

static uint64_t next_round_ms(const struct announced_status *a)
{
        const struct announced_rounds *r = &a->rounds;
        const bool may_start = !TAILQ_EMPTY(&r->unannounced) && !r->is_running && a->liveness_known;

        return may_start ? MAX(MIN(r->resync_due_ms, r->stale_due_ms), r->not_before_ms) : UINT64_MAX;
}

static void schedule_round(struct announced_status *a)
{
        announced_schedule(a, &a->rounds.job, next_round_ms(a), run_job);
}

static void mark_stale(struct announced_status *a, struct announced_entry *entry)
{
        entry->is_stale = true;
        a->rounds.stale_due_ms = MIN(a->rounds.stale_due_ms, grace_deadline(a, entry));
        schedule_round(a);
}

static void update_stale_deadline(struct announced_status *a)
{
        struct announced_entry *entry;

        a->rounds.stale_due_ms = UINT64_MAX;
        TAILQ_FOREACH (entry, &a->rounds.unannounced, unannounced_link)
                if (entry->is_stale)
                        a->rounds.stale_due_ms = MIN(a->rounds.stale_due_ms, grace_deadline(a, entry));
}

void announced_rounds_init(struct announced_rounds *r)
{
        *r = (struct announced_rounds){ .stale_due_ms = UINT64_MAX,
                .resync_due_ms = UINT64_MAX,
                .resync_interval_ms = RESYNC_MIN_MS,
                .restart_ms = DEFAULT_RESTART_MS };
        TAILQ_INIT(&r->unannounced);
}

void announced_set_unannounced(struct announced_status *a, struct announced_entry *entry, bool is_unannounced)
{
        struct announced_rounds *r = &a->rounds;

        if (entry->is_unannounced == is_unannounced)
                return;
        entry->is_unannounced = is_unannounced;
        entry->is_transient = entry->may_recover = false;
        if (is_unannounced) {
                entry->unannounced_since_ms = announced_now(a);
                TAILQ_INSERT_TAIL(&r->unannounced, entry, unannounced_link);
                mark_stale(a, entry);
                return;
        }
        TAILQ_REMOVE(&r->unannounced, entry, unannounced_link);
        announced_slices_need(a, entry, ANNOUNCED_FOR_DIAGNOSIS, false);
        free(TAKE(entry->diagnosis));
        if (TAILQ_EMPTY(&r->unannounced))
                r->stale_due_ms = r->resync_due_ms = UINT64_MAX;
}

static uint64_t hash_service(const struct service *s)
{
        uint64_t h = fnv_text(FNV_BASIS, s->local_policy ? "1" : "0");

        for (size_t i = 0; i < s->n_ingress; i++)
                h = fnv_text(h, s->ingress[i].ip);
        for (size_t i = 0; i < s->meta.labels.n; i++)
                h = fnv_text(fnv_text(h, s->meta.labels.v[i].key), s->meta.labels.v[i].value);
        return h;
}

void announced_rounds_note_service(
        struct announced_status *a, struct announced_entry *entry, const struct service *s)
{
        const uint64_t hash = s ? hash_service(s) : 0;
        const bool is_outdated = entry->is_unannounced && entry->service_hash != hash;

        if (is_outdated)
                mark_stale(a, entry);
        entry->service_hash = hash;
}

void announced_rounds_resync(struct announced_status *a, bool is_urgent)
{
        struct announced_rounds *r = &a->rounds;

        r->resync_interval_ms = RESYNC_MIN_MS;
        if (r->resync_due_ms != UINT64_MAX)
                r->resync_due_ms = MIN(r->resync_due_ms,
                        announced_now(a) + (is_urgent ? ANNOUNCED_GRACE_MS : RESYNC_MIN_MS));
        schedule_round(a);
}

void announced_rounds_note_speakers(struct announced_status *a, const struct announced_speakers *summary)
{
        a->rounds.had_bgp_session |= summary->bgp_hash != 0;
        if (summary->restart_time_s > 0)
                a->rounds.restart_ms = MAX(1000 * summary->restart_time_s, (uint32_t)ELECTED_GRACE_MS);
        update_stale_deadline(a);
        announced_rounds_resync(a, false);
}

/* ---- One Service ---- */

void announced_collect_config(
        const struct announced_status *a, struct announced_lists *l, struct arena *arena)
{
        speaker_health_collect_informer(&l->pools, arena, a->conf.pools);
        speaker_health_collect_informer(&l->l2advs, arena, a->conf.l2advs(a->conf.ctx));
        for (enum bgpconf_kind kind = 0; kind < BGPCONF_N_KINDS; kind++)
                speaker_health_collect_informer(&l->bgp[kind], arena, bgp_cache_informer(a->conf.bgp, kind));
}

bool announced_is_uncovered(
        const struct announced_status *a, const struct service *s, struct announced_result *ret)
{
        CLEANUP(arena_freep) struct arena *arena = arena_new(4096);
        struct announced_lists l;

        if (bgp_cache_is_loading(a->conf.bgp))
                return false;
        announced_collect_config(a, &l, arena);
        return announced_check_uncovered(ret, s, &l);
}

static void warn_too_big(struct announced_status *a)
{
        if (log_limit_ok(&a->rounds.too_big_log, announced_now(a), RESYNC_MAX_MS, nullptr))
                log_warn(
                        "the cluster's objects are too large to diagnose, so the Announced condition may not say why a Service is not announced");
}

/* True if a diagnosis must not be published, because the speaker summary or the BGP objects are about to change it. */
static bool is_premature(const struct announced_status *a, const struct announced_result *diagnosis)
{
        const bool depends_on_bgp =
                diagnosis->may_recover || strcmp(diagnosis->reason, "NoAdvertisement") == 0;

        return diagnosis->is_announced || (depends_on_bgp && bgp_cache_is_loading(a->conf.bgp));
}

static void publish(
        struct announced_status *a, struct announced_entry *entry, const struct announced_result *diagnosis)
{
        CLEANUP(buf_fini) struct buf key = {};
        const bool is_same = entry->diagnosis && strcmp(entry->diagnosis->reason, diagnosis->reason) == 0 &&
                strcmp(entry->diagnosis->message, diagnosis->message) == 0;

        if (is_same)
                return;
        if (!entry->diagnosis)
                entry->diagnosis = xmalloc(sizeof(*entry->diagnosis));
        *entry->diagnosis = *diagnosis;
        buf_addf(&key, "%s/%s", entry->ns, entry->name);
        if (!diagnosis->is_unknown)
                log_info("a Service is not announced", F_STR("service", buf_str(&key)),
                        F_STR("reason", diagnosis->reason), F_STR("error", diagnosis->message));
        a->rounds.has_changed = true;
        announced_notify(a, entry);
}

static void diagnose_entry(
        struct announced_status *a, struct announced_context *model, struct announced_entry *entry)
{
        const struct service *s = announced_service(a, entry);
        struct announced_result diagnosis;

        if (!s)
                return;
        if (hash_service(s) != entry->service_hash) {
                /* The reconciler has not seen this version, and may be about to correct its status. Without a hash, the entry
                 * becomes stale again when it has. */
                entry->is_stale = false;
                entry->service_hash = 0;
                return;
        }
        entry->may_recover = false; /* Each round checks whether that grace period still applies. */
        if (announced_now(a) < grace_deadline(a, entry))
                return;
        if (announced_diagnose(model, s, &diagnosis) < 0) {
                warn_too_big(a);
                return;
        }
        /* A missing L2Advertisement takes precedence over missing endpoints, so that the condition that was written with the
         * IP needs no second write. */
        if (strcmp(diagnosis.reason, "NoEndpoints") == 0)
                (void)announced_is_uncovered(a, s, &diagnosis);
        entry->is_transient = diagnosis.is_transient;
        entry->may_recover = diagnosis.may_recover;
        if (announced_now(a) < grace_deadline(a, entry))
                return;
        entry->is_stale = false;
        if (!is_premature(a, &diagnosis))
                publish(a, entry, &diagnosis);
}

/* ---- One round ---- */

static uint64_t thread_cpu_ms(void)
{
        struct timespec t = {};

        /* Measure CPU time, not elapsed time, so that other processes on the same CPU do not cut a batch short. */
        (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
        return (uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / 1000000;
}

static bool is_in_round(const struct announced_entry *entry)
{
        return entry->slice_users & ANNOUNCED_FOR_DIAGNOSIS;
}

static void set_all_in_round(struct announced_status *a, bool in_round)
{
        struct announced_entry *entry;

        TAILQ_FOREACH (entry, &a->rounds.unannounced, unannounced_link)
                announced_slices_need(a, entry, ANNOUNCED_FOR_DIAGNOSIS, in_round);
}

/* Fills the Services and the EndpointSlices of @l. */
static void collect_services(const struct announced_status *a, struct announced_lists *l, struct arena *arena)
{
        const struct announced_entry *entry;
        size_t n_services = 1, n_slices = 1;

        TAILQ_FOREACH (entry, &a->rounds.unannounced, unannounced_link) {
                n_services++;
                n_slices += entry->slices.n;
        }
        l->services = (struct announced_list){ arena_calloc(arena, n_services, sizeof(const struct object *)),
                0, true };
        l->endpointslices =
                (struct announced_list){ arena_calloc(arena, n_slices, sizeof(const struct object *)), 0,
                        !a->slices.is_denied };
        TAILQ_FOREACH (entry, &a->rounds.unannounced, unannounced_link) {
                const struct service *s = announced_service(a, entry);

                if (s)
                        l->services.v[l->services.n++] = &s->meta;
                for (size_t i = 0; i < entry->slices.n; i++)
                        l->endpointslices.v[l->endpointslices.n++] = entry->slices.v[i];
        }
}

static const struct object *const *find_bgp_statuses(
        const void *index, const struct object *service, size_t *ret_n)
{
        const struct announced_entry *entry = announced_entry_find(index, service->ns, service->name);

        *ret_n = entry->bgp_statuses.n;
        return entry->bgp_statuses.v;
}

/* Returns true if entries remain for another batch. Each batch needs a new model, because cached objects may be freed as soon
 * as control returns to the event loop. */
static bool run_batch(struct announced_status *a)
{
        CLEANUP(arena_freep) struct arena *arena = arena_new(4096);
        CLEANUP(announced_freep) struct announced_context *model = nullptr;
        struct announced_lists l = { .ns = a->conf.ns,
                .lb_class = a->conf.lb_class,
                .now_s = (int64_t)time(nullptr),
                .find_bgp_statuses = bgp_cache_has_statuses(a->conf.bgp) ? find_bgp_statuses : nullptr,
                .bgp_status_index = &a->index,
                .spread_groups = &a->spread.groups };
        const uint64_t started_ms = thread_cpu_ms();
        struct announced_entry *entry;
        uint64_t built_ms, end_ms;

        collect_services(a, &l, arena);
        announced_collect_config(a, &l, arena);
        speaker_health_collect(a->speakers, &l, arena);
        if (announced_new(&model, &l) < 0) { /* The next round tries again. */
                warn_too_big(a);
                return false;
        }
        built_ms = thread_cpu_ms();
        end_ms = built_ms + MAX((uint64_t)BATCH_CPU_MS, BATCH_MODELS * (built_ms - started_ms));
        TAILQ_FOREACH (entry, &a->rounds.unannounced, unannounced_link) {
                if (!is_in_round(entry))
                        continue;
                if (thread_cpu_ms() > end_ms)
                        return true;
                /* The watch stays as it is until the round ends. */
                entry->slice_users &= (uint8_t)~ANNOUNCED_FOR_DIAGNOSIS;
                diagnose_entry(a, model, entry);
        }
        return false;
}

static void finish_round(struct announced_status *a)
{
        struct announced_rounds *r = &a->rounds;
        uint64_t took_ms;

        set_all_in_round(a, false);
        a->slices.is_outdated = true;
        (void)announced_slices_load(a);
        uv_update_time(kube_loop(a->conf.kube));
        took_ms = announced_now(a) - r->started_ms;
        r->is_running = false;
        r->resync_interval_ms =
                r->has_changed ? RESYNC_MIN_MS : MIN(2 * r->resync_interval_ms, (uint64_t)RESYNC_MAX_MS);
        r->resync_due_ms = announced_now(a) + r->resync_interval_ms;
        r->not_before_ms = announced_now(a) +
                MIN(MAX(10 * took_ms, (uint64_t)RATE_LIMIT_MIN_MS), (uint64_t)RESYNC_MIN_MS);
        update_stale_deadline(a);
        schedule_round(a);
}

static void start_round_if_due(struct announced_status *a)
{
        /* Status objects that have arrived since the job was queued may have extended the grace periods. */
        update_stale_deadline(a);
        if (next_round_ms(a) > announced_now(a)) {
                schedule_round(a);
                return;
        }
        a->rounds.is_running = true;
        a->rounds.has_changed = false;
        a->rounds.started_ms = announced_now(a);
        set_all_in_round(a, true);
}

static bool has_work(const struct announced_rounds *r)
{
        const struct announced_entry *entry;

        TAILQ_FOREACH (entry, &r->unannounced, unannounced_link)
                if (is_in_round(entry))
                        return true;
        return false;
}

/* While the API server is unavailable, the round waits for its slices, and the conditions stay as they are. */
static void run_job(struct announced_status *a, struct announced_job *job)
{
        bool has_more = false;

        if (!a->rounds.is_running)
                start_round_if_due(a);
        if (!a->rounds.is_running)
                return;
        if (has_work(&a->rounds)) {
                if (announced_slices_load(a) == ANNOUNCED_SLICES_LOADING)
                        return;
                has_more = run_batch(a);
        }
        if (has_more)
                announced_schedule(a, job, announced_now(a), run_job);
        else
                finish_round(a);
}

void announced_rounds_on_slices_loaded(struct announced_status *a)
{
        announced_schedule(a, &a->rounds.job, announced_now(a), run_job);
}
