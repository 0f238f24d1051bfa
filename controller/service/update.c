/* SPDX-License-Identifier: Apache-2.0 */
/* Turns the plan for a Service into a status update, and handles the API server's response. */
#include <errno.h>

#include "common/base/fnv.h"
#include "common/kube/peek.h"
#include "common/runtime/log.h"
#include "controller/service/internal.h"

/* Time to wait for a write to come back through the watch. Afterwards the Service is planned anyway. */
#define ECHO_MS       30000
#define RIVAL_MS      2000 /* Time to wait for the newer version of the Service after a conflict. */
#define CONFLICTS_MAX 3 /* Consecutive conflicts allowed before backing off. */
#define LASTING_MS    30000 /* Writes must be rejected for this long before an event is recorded. */
#define EVENT_MS      3600000 /* The API server keeps events for an hour. */
#define FLIPS_MS      60000 /* Maximum interval between writes that another client keeps reverting. */
#define CHANGES_MS    2000 /* Interval between other writes, once there are too many. */

/* ---- handling the response ---- */

static bool is_version(const struct record *r, const char *rv)
{
        return r->version == fnv_text(FNV_BASIS, rv);
}

bool record_is_newer(const struct record *r)
{
        const struct service *now_service = record_cached(r);

        return !now_service || !is_version(r, now_service->meta.resource_version);
}

static void await_newer(struct record *r, uint64_t for_ms)
{
        if (record_is_newer(r))
                record_move(r, QUEUED);
        else
                record_wait(r, FOR_ECHO, for_ms);
}

static void slow_down(struct record *r, enum wait what, uint64_t base_ms, unsigned step, uint64_t cap_ms)
{
        uint64_t ms = base_ms << MIN(step, 16U);

        record_wait(r, what, rng_jitter(&r->s->rng, MIN(ms, cap_ms), 20));
}

/* Call when the status is up to date. Counts the success and records the pending events. */
static void come_true(struct record *r)
{
        r->tries = 0;
        tally_ended(&r->s->tally, TALLY_SUCCESS, now(r->s) - r->since_ms);
        said_say(r->said, r->s->conf.events);
        r->said = said_free(r->said);
}

static void on_conflict(struct record *r)
{
        tally_ended(&r->s->tally, TALLY_REQUEUE, 0);
        if (r->conflicts < UINT8_MAX)
                r->conflicts++;
        if (r->conflicts > CONFLICTS_MAX)
                slow_down(r, FOR_TIME, 100, r->conflicts - CONFLICTS_MAX, 10000);
        else
                await_newer(r, RIVAL_MS);
}

/* Reports the rejection as an event on the Service, where its owner will see it. */
static void say_refused(struct record *r, const struct service *now_service, const char *words)
{
        const struct event_object on = { "v1", "Service", r->ns, r->name, now_service->meta.uid };

        r->refusal_ms = now(r->s) + EVENT_MS;
        events_record(r->s->conf.events, &on, EVENT_WARNING, "StatusRefused",
                "the status is out of date, since the API server refuses a new one: %s", words);
}

static void on_refused(struct record *r, int status, const char *words)
{
        const struct service *now_service = record_cached(r);

        if (r->tries == 0)
                r->refusal_ms = now(r->s) + LASTING_MS;
        else if (now_service && now(r->s) >= r->refusal_ms)
                say_refused(r, now_service, words);
        log_warn("the API server refused the status of a service, retrying later", F_STR("service", r->key),
                F_INT("code", status), F_STR("error", words));
        tally_ended(&r->s->tally, TALLY_ERROR, 0);
        slow_down(r, FOR_CHANGE, 1000, r->tries, 300000);
        if (r->tries < UINT16_MAX)
                r->tries++;
        ipam_set_release_stuck(r->s->conf.ipam, r->key);
        services_wake_awaiting(r->s);
}

/* Handles a successful response. If the write changed nothing, the API server keeps the resourceVersion and
 * sends no watch event, so that case is treated as a rejection. */
static void on_done(struct record *r, const struct writer_answer *a)
{
        struct peek stored;

        peek_names(&stored, a->text, a->len);
        if (is_version(r, stored.rv)) {
                on_refused(r, a->status,
                        "it is accepted but not stored: a mutating webhook or policy undoes it");
                return;
        }
        r->saw = 0;
        content_fight_wrote(&r->fight, r->writing, now(r->s));
        leaving_end(r, a);
        come_true(r);
        await_newer(r, ECHO_MS);
}

static void on_written(void *ctx, const struct writer_answer *a)
{
        struct record *r = ctx;

        if (a->result != WRITER_CONFLICT && a->result != WRITER_REFUSED)
                r->conflicts = 0;
        switch (a->result) {
        case WRITER_DONE: on_done(r, a); break;
        case WRITER_CONFLICT: on_conflict(r); break;
        /* Wait until the cache shows the deletion or a recreated Service. */
        case WRITER_GONE: await_newer(r, ECHO_MS); break;
        case WRITER_REFUSED: on_refused(r, a->status, a->text); break;
        case WRITER_CANCELED: record_move(r, IDLE); break;
        }
        services_turn(r->s);
}

/* ---- sending the update ---- */

uint64_t record_owner(const struct service *now_service)
{
        return content_of_owner(now_service, &(struct patch_announced){ .wish = PATCH_KEEP });
}

/* Postpones the write and returns true if another client keeps reverting the controller's writes, or if two
 * clients keep changing the request. */
static bool is_fought_over(
        struct record *r, const struct service *now_service, const struct patch_announced *w, uint64_t hash)
{
        const struct event_object on = { "v1", "Service", r->ns, r->name, now_service->meta.uid };
        struct services *s = r->s;
        /* If the wait ended early, the user has edited the Service. */
        bool is_due = r->waited && now(s) >= r->due_ms;
        uint64_t owner_before = r->owner;
        unsigned n;

        r->owner = record_owner(now_service);
        r->waited = false;
        if (is_due || r->tries > 0) /* Retrying a rejected write does not count as a revert. */
                return false;
        n = content_fight_next(&r->fight, now_service, w, hash, now(s));
        if (n == 0)
                return false;
        series_add(s->tally.flips, 1);
        tally_ended(&s->tally, TALLY_REQUEUE_AFTER, 0);
        if (n == 1 && (content_fight_is_on(&r->fight) || r->owner != owner_before)) {
                CLEANUP(arena_freep) struct arena *a = arena_new(256);
                /* Without a write conflict, the status may just be the controller's own earlier write. */
                bool is_theirs = a && content_fight_is_on(&r->fight);
                const char *theirs = is_theirs ? plan_describe_foreign_ips(a, s->conf.ipam, r->key, now_service) : "";

                log_warn("somebody else keeps changing a service or its status back, writing it less often",
                        F_STR("service", r->key));
                events_record(s->conf.events, &on, EVENT_WARNING, "StatusConflict",
                        "somebody keeps changing this Service or its load balancer status back; writing it less often%s%s",
                        *theirs ? ". " : "", theirs);
        }
        if (content_fight_is_on(&r->fight))
                slow_down(r, FOR_OWNER, 500, n, FLIPS_MS);
        else
                record_wait(r, FOR_TIME, CHANGES_MS);
        r->waited = true;
        return true;
}

/* Builds the patch and submits it to the writer. */
static int write_plan(struct record *r, const struct service *now_service, const struct plan *p,
        const struct patch_announced *w)
{
        CLEANUP(buf_fini) struct buf body = BUF_INIT;
        struct writer_call call = { .group = "",
                .version = "v1",
                .resource = "services",
                .ns = r->ns,
                .name = r->name,
                .rv = now_service->meta.resource_version,
                .strategic = true,
                .on_done = on_written,
                .ctx = r };
        uv_timeval64_t wall = { 0 };
        struct writer_job *job;
        int code;

        (void)uv_gettimeofday(&wall); /* Cannot fail with a valid pointer. */
        patch_service(&body, now_service, p, w, wall.tv_sec);
        if (!buf_ok(&body))
                return -ENOMEM;
        call.body = body.p;
        call.body_len = body.len;
        code = writer_send(r->s->conf.writer, &job, &call);
        if (code < 0)
                return code;
        record_move(r, WRITING);
        r->job = job;
        r->takes_out = p->ingress_differs && now_service->n_ingress > 0;
        r->n_shows = 0;
        for (size_t i = 0; i < p->n_ingress && r->n_shows < ARRAY_LEN(r->shows); i++)
                r->n_shows += ip_parse(&r->shows[r->n_shows], p->ingress[i].ip) == 0;
        r->version = fnv_text(FNV_BASIS, call.rv);
        return 0;
}

/* Returns the desired ANNOUNCED_CONDITION. The condition is left unchanged while the address is about to
 * change, and always for a Service of another class. */
static struct patch_announced announced(
        struct record *r, const struct service *now_service, const struct plan *p)
{
        struct services *s = r->s;
        struct patch_announced w = { .wish = PATCH_KEEP };
        bool is_gone =
                !now_service || p->state == PLAN_UNMANAGED || p->state == PLAN_FOREIGN || p->n_ingress == 0;

        if (s->conf.announced && (is_gone || !p->ingress_differs))
                w = s->conf.announced(s->conf.ctx, r->ns, r->name, is_gone ? NULL : now_service);
        if (now_service && now_service->is_load_balancer && p->state == PLAN_UNMANAGED)
                w.wish = PATCH_KEEP;
        return w;
}

int record_act(struct record *r, const struct service *now_service, const struct plan *p)
{
        struct patch_announced w = announced(r, now_service, p);
        struct services *s = r->s;
        struct said *said = NULL;
        uint64_t hash, gives = content_of_addresses(p->ingress, p->n_ingress);
        int code = leaving_note(r, now_service, p);

        if (code < 0)
                return code;
        tally_pending(&s->tally, &r->word, p->pending_reason);
        said_log(r->key, p);
        /* The pending events describe a write that will never happen. */
        if (p->state == PLAN_UNMANAGED || p->state == PLAN_FOREIGN || (p->n_events == 0 && r->gives != gives))
                r->said = said_free(r->said);
        r->saw = now_service && p->ingress_differs && (r->saw != 0 || r->gives != gives)
                ? content_of_addresses(now_service->ingress, now_service->n_ingress)
                : 0;
        r->gives = gives;
        if (p->n_events > 0) {
                code = said_new(&said, r->said, r->ns, r->name, now_service ? now_service->meta.uid : "", p);
                if (code < 0)
                        return code;
                r->said = said_free(r->said);
                r->said = said;
        }
        if (now_service && leaving_awaits(r, now_service, p))
                return 0;
        if (!now_service || (!p->needs_write && !patch_announced_differs(now_service, &w))) {
                come_true(r);
                record_move(r, IDLE);
                return 0;
        }
        hash = content_of_plan(p, &w);
        if (is_fought_over(r, now_service, &w, hash))
                return 0;
        code = write_plan(r, now_service, p, &w);
        if (code < 0)
                return code;
        r->writing = hash;
        return 0;
}
