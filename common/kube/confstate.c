/* SPDX-License-Identifier: Apache-2.0 */
/* Implements confstate.h as a level-triggered reconciler. Every trigger (a change of the ConfigurationState,
 * a call such as confstate_report(), a response, a timer) leads to reconcile(), which compares the cached
 * object with the desired state (here: the labels, annotation, owner and status that the object should have)
 * and sends at most one request. After a successful write, the reconciler waits until the watch delivers the
 * resourceVersion from the response, so that a stale cached copy does not cause a second write. The watch
 * event may arrive before the response.
 *
 * The informer retries failed watches. A failed write is retried after 1 s, doubling up to 5 minutes. Both
 * kinds of failure are logged only if they will not resolve by themselves (the CRD is missing or the request
 * is not permitted), and only once until the access works again.
 *
 * A 404 does not say whether the object or its CRD is missing, so the next request creates the object, whatever the cache
 * holds. That request fails with 404 only if the CRD is missing. If it finds the object, and the patch that follows gets a 404
 * again, the CRD lacks the status subresource.
 *
 * A write that succeeds but has no effect on the object (for example, because an admission policy reverts it)
 * is retried with the same backoff. That backoff ends early when the desired state changes. */
#include "common/kube/confstate.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/api/label.h"
#include "common/base/alloc.h"
#include "common/base/backoff.h"
#include "common/base/buf.h"
#include "common/kube/denied.h"
#include "common/kube/informer.h"
#include "common/runtime/closer.h"
#include "common/runtime/log.h"

/* How long to wait for the watch to deliver this process's own write. */
constexpr int OBSERVE_WRITE_TIMEOUT_MS = 10000;
/* Maximum size of the error text in bytes. A condition's message is limited to 32,768. */
constexpr int ERRORS_MAX = 30000;
#define ERROR_PREFIX "configuration error: "

enum confstate_phase {
        PHASE_IDLE, /* The only phase in which reconcile() acts. */
        PHASE_WRITING, /* A request is in flight. */
        /* Waits for the watch to deliver the last write. Also used with a zero delay to defer reconcile(). */
        PHASE_AWAITING_WATCH,
        PHASE_BACKOFF_FAILED, /* The last write failed. */
        PHASE_BACKOFF_REVERTED /* The last write succeeded but had no effect. */
};
enum confstate_action { ACTION_NONE, ACTION_CREATE, ACTION_PATCH_METADATA, ACTION_PATCH_STATUS };

struct confstate {
        struct kube *kube;
        struct informer *informer;
        char *ns, *name, *node; /* `node` is nullptr for the controller. */
        char *pod, *uid;
        char *node_uid; /* "" unless the Node is to be an owner. */
        void (*on_found)(void *ctx, const struct object *state);
        void *ctx;
        bool has_result, skips_validation;
        enum confstate_result result;
        const char *annotation_key; /* nullptr if no annotation is to be set. */
        char *annotation;
        char *message; /* Desired condition message and errorSummary; "" if there is no error. */
        enum confstate_phase phase;
        /* Kind of the last write, used to detect that the write had no effect. ACTION_NONE if the write
         * failed, the object is up to date, or the desired state has changed since. */
        enum confstate_action last_action;
        int last_error; /* Of the last write; 0 if that succeeded, or the object has been up to date since. */
        char written_rv[64]; /* resourceVersion of the last write, which the watch has to deliver. */
        struct kube_request *request;
        bool is_patching; /* The request is a patch. */
        uv_timer_t timer;
        struct backoff backoff;
        struct rng rng;
        struct permission_state permissions[ACTION_PATCH_STATUS + 1]; /* Indexed by enum confstate_action. */
        bool failure_logged; /* A failure has been logged; cleared when a write or the watch succeeds. */
        struct closer closer;
};

struct confstate_cached { /* A decoded ConfigurationState, as cached by the informer. */
        struct object meta;
        const char *result, *summary;
        struct condition_list conditions;
        struct str_list owner_uids;
        const char *owners; /* The ownerReferences other than a Node as JSON, each followed by a comma. */
        const char *node_uid; /* Of the Node among the owners, or "". */
};

static void fill_owners(struct confstate_cached *cached, const cJSON *list)
{
        CLEANUP(buf_fini) struct buf owners = {};
        struct arena *a = cached->meta.arena;
        const cJSON *item;

        cached->owners = cached->node_uid = "";
        if (!cJSON_IsArray(list))
                return;
        cached->owner_uids.v =
                arena_calloc(a, (size_t)cJSON_GetArraySize(list), sizeof(*cached->owner_uids.v));
        cJSON_ArrayForEach (item, list) {
                char *text;

                if (strcmp(json_str_at(item, "kind", ""), "Node") == 0) {
                        cached->node_uid = object_text(a, item, "uid");
                        continue;
                }
                cached->owner_uids.v[cached->owner_uids.n++] = object_text(a, item, "uid");
                text = cJSON_PrintUnformatted(item);
                buf_addf(&owners, "%s,", text);
                cJSON_free(text);
        }
        cached->owners = arena_dup(a, buf_str(&owners));
}

static void fill_object(struct object *o, const cJSON *json)
{
        struct confstate_cached *cached = (struct confstate_cached *)o;
        const cJSON *status = json_at(json, "status");

        cached->result = object_text(o->arena, status, "result");
        cached->summary = object_text(o->arena, status, "errorSummary");
        cached->conditions = condition_list_from(o->arena, json_at(status, "conditions"));
        fill_owners(cached, json_at(json, "metadata.ownerReferences"));
}

static int decode(struct object **ret, const cJSON *json)
{
        static const struct object_kind kind = { .size = sizeof(struct confstate_cached),
                .fill = fill_object };

        return object_build(ret, &kind, json);
}

static const char *component(const struct confstate *c)
{
        return c->node ? "speaker" : "controller";
}

static const char *condition_type(const struct confstate *c)
{
        return c->node ? "configReconcilerValid" : "poolReconcilerValid";
}

static const char *result_text(enum confstate_result r)
{
        static const char *const texts[] = { "Unknown", "Valid", "Invalid" };

        return texts[r];
}

/* ---- desired state ---- */

static bool label_is(const struct object *o, const char *key, const char *want)
{
        const char *have = kv_get(&o->labels, key);

        return have && strcmp(have, want) == 0;
}

static bool annotation_matches(const struct confstate *c, const struct confstate_cached *cached)
{
        const char *have = c->annotation_key ? kv_get(&cached->meta.annotations, c->annotation_key) : nullptr;

        return !c->annotation_key || (have && strcmp(have, c->annotation) == 0);
}

static bool has_own_pod(const struct confstate *c, const struct confstate_cached *cached)
{
        return cached && str_list_has(&cached->owner_uids, c->uid);
}

static bool owners_match(const struct confstate *c, const struct confstate_cached *cached)
{
        if (!c->uid)
                return true;
        return has_own_pod(c, cached) && strcmp(cached->node_uid, c->node_uid) == 0;
}

static bool metadata_matches(const struct confstate *c, const struct confstate_cached *cached)
{
        char node[LABEL_VALUE_MAX];

        if (!annotation_matches(c, cached))
                return false;

        if (!label_is(&cached->meta, "metallb.io/component-type", component(c)))
                return false;
        if (c->node && !label_is(&cached->meta, "metallb.io/node-name", label_value(node, c->node)))
                return false;
        return owners_match(c, cached);
}

static bool status_matches(const struct confstate *c, const struct confstate_cached *cached)
{
        const struct condition *cond = condition_get(&cached->conditions, condition_type(c));

        if (!c->has_result)
                return !c->skips_validation || cached->result[0] != '\0';
        if (strcmp(cached->result, result_text(c->result)) != 0 || strcmp(cached->summary, c->message) != 0)
                return false;
        if (c->result == CONFSTATE_UNKNOWN)
                return cached->conditions.n == 0;
        return cached->conditions.n == 1 && cond &&
                strcmp(cond->status, c->result == CONFSTATE_VALID ? "True" : "False") == 0 &&
                strcmp(cond->reason, c->result == CONFSTATE_VALID ? "Reconciled" : "ConfigurationError") ==
                0 &&
                strcmp(cond->message, c->message) == 0;
}

static void add_owner(struct buf *b, const char *kind, const char *name, const char *uid)
{
        buf_addf(b, "{\"apiVersion\":\"v1\",\"kind\":\"%s\",\"name\":", kind);
        buf_add_json(b, name);
        buf_adds(b, ",\"uid\":");
        buf_add_json(b, uid);
        buf_adds(b, "},");
}

static void add_owners(struct buf *b, const struct confstate *c, const struct confstate_cached *cached)
{
        CLEANUP(buf_fini) struct buf list = {};

        buf_adds(&list, cached ? cached->owners : "");
        if (!has_own_pod(c, cached))
                add_owner(&list, "Pod", c->pod, c->uid);
        if (c->node_uid[0] != '\0')
                add_owner(&list, "Node", c->node, c->node_uid);
        buf_addf(b, ",\"ownerReferences\":[%.*s]", (int)list.len - 1, buf_str(&list));
}

/* Appends the desired labels, annotation and owners. @cached is the existing object, or nullptr if there is
 * none yet. The ownerReferences of other Pods are kept, because those Pods may still be running and would add
 * themselves again. The garbage collector removes owners that no longer exist. */
static void add_metadata(struct buf *b, const struct confstate *c, const struct confstate_cached *cached)
{
        char node[LABEL_VALUE_MAX];

        buf_addf(b, "\"labels\":{\"metallb.io/component-type\":\"%s\"", component(c));
        if (c->node) {
                buf_adds(b, ",\"metallb.io/node-name\":");
                buf_add_json(b, label_value(node, c->node));
        }
        buf_adds(b, "}");
        if (c->annotation_key) {
                buf_addf(b, ",\"annotations\":{\"%s\":", c->annotation_key);
                buf_add_json(b, c->annotation);
                buf_adds(b, "}");
        }
        if (!owners_match(c, cached))
                add_owners(b, c, cached);
}

static void add_object(struct buf *b, const struct confstate *c)
{
        buf_adds(b, "{\"apiVersion\":\"metallb.io/v1beta1\",\"kind\":\"ConfigurationState\",\"metadata\":{");
        buf_adds(b, "\"name\":");
        buf_add_json(b, c->name);
        buf_adds(b, ",");
        add_metadata(b, c, nullptr);
        buf_adds(b, "}}");
}

/* Appends a status patch that replaces the whole list of conditions, which no other writer shares.
 * lastTransitionTime is kept if the condition's status is unchanged. */
static void add_status(struct buf *b, const struct confstate *c, const struct confstate_cached *cached)
{
        const struct condition *before = condition_get(&cached->conditions, condition_type(c));
        const char *status = c->result == CONFSTATE_VALID ? "True" : "False";
        bool same = before && strcmp(before->status, status) == 0 && before->last_transition_s > 0;
        char when[32];

        buf_addf(b, "{\"status\":{\"result\":\"%s\",\"errorSummary\":", result_text(c->result));
        if (*c->message)
                buf_add_json(b, c->message);
        else
                buf_adds(b, "null");
        buf_adds(b, ",\"conditions\":[");
        if (c->result != CONFSTATE_UNKNOWN) {
                buf_addf(b,
                        "{\"type\":\"%s\",\"status\":\"%s\",\"reason\":\"%s\",\"lastTransitionTime\":\"%s\"",
                        condition_type(c), status,
                        c->result == CONFSTATE_VALID ? "Reconciled" : "ConfigurationError",
                        json_time_format(same ? before->last_transition_s : (int64_t)time(nullptr), when));
                buf_adds(b, ",\"message\":");
                buf_add_json(b, c->message);
                buf_adds(b, "}");
        }
        buf_adds(b, "]}}");
}

/* ---- reconciling, one request at a time ---- */

static void reconcile(struct confstate *c);

static void on_timer(uv_timer_t *t)
{
        struct confstate *c = container_of(t, struct confstate, timer);

        if (c->closer.closing)
                return;
        c->phase = PHASE_IDLE;
        reconcile(c);
}

static void wait_in_phase(struct confstate *c, enum confstate_phase phase, uint64_t ms)
{
        assert(!c->request); /* The timer leads to reconcile(), which may send the next request. */
        c->phase = phase;
        /* Cannot fail, because the callback is not nullptr. */
        (void)uv_timer_start(&c->timer, on_timer, ms, 0);
}

static void log_failure_once(struct confstate *c, int code, const char *message)
{
        if (c->failure_logged || (code != ERR_DENIED && code != ERR_MISSING && code != ERR_REJECTED))
                return;
        c->failure_logged = true;
        log_warn("cannot update the ConfigurationState; IP assignment and announcements are not affected",
                F_STR("name", c->name), F_STR("reason", message), F_STR("mend", kube_error_hint(code)),
                F_ERR(code));
}

/* Stores the response's resourceVersion in c->written_rv, or "" if the response cannot be parsed. */
static void save_written_rv(struct confstate *c, const struct kube_response *res)
{
        CLEANUP(json_deletep) cJSON *tree = nullptr;

        c->written_rv[0] = '\0';
        if (json_parse(&tree, res->body, res->len) == 0)
                (void)snprintf(c->written_rv, sizeof(c->written_rv), "%s",
                        json_str_at(tree, "metadata.resourceVersion", ""));
}

static bool is_written_version(const struct confstate *c, const struct object *o)
{
        return o && strcmp(o->resource_version, c->written_rv) == 0;
}

/* True if a deletion of the object explains why the current write has failed with @code. */
static bool may_be_deleted(const struct confstate *c, int code)
{
        const bool has_just_existed = c->last_error == ERR_CONFLICT;

        return code == ERR_MISSING && c->is_patching && !has_just_existed;
}

static void on_done(void *ctx, const struct kube_response *res)
{
        struct confstate *c = ctx;
        int code = denied_classify_write(c->kube, &c->permissions[c->last_action], res);

        assert(c->phase == PHASE_WRITING);
        c->request = nullptr;
        if (!c->closer.closing && code == 0) {
                c->failure_logged = false;
                save_written_rv(c, res);
                wait_in_phase(c, PHASE_AWAITING_WATCH,
                        is_written_version(c, informer_get(c->informer, c->ns, c->name))
                                ? 0
                                : OBSERVE_WRITE_TIMEOUT_MS);
        } else if (!c->closer.closing) {
                if (!may_be_deleted(c, code))
                        log_failure_once(c, code, res->error);
                c->last_action = ACTION_NONE;
                wait_in_phase(c, PHASE_BACKOFF_FAILED,
                        backoff_next_after(&c->backoff, &c->rng, res->retry_after_s));
        }
        c->last_error = code;
        closer_unref(&c->closer);
}

static void send_write(
        struct confstate *c, const char *method, const char *name, const char *sub, const struct buf *body)
{
        CLEANUP(buf_fini) struct buf path = {};
        const struct kube_call call = {
                .method = method,
                .body = buf_str(body),
                .body_len = body->len,
                .content_type = name ? KUBE_MERGE_PATCH : nullptr,
                .on_done = on_done,
                .ctx = c,
                .verb = name ? "patch" : "create",
                .resource = resource_confstates.plural,
        };
        struct kube_call with_path = call;

        assert(!c->request);
        kube_resource_path(&path, &resource_confstates, c->ns, name, sub);
        with_path.path = buf_str(&path);
        if (kube_send(c->kube, &c->request, &with_path) < 0) {
                c->last_action = ACTION_NONE;
                wait_in_phase(c, PHASE_BACKOFF_FAILED, backoff_next(&c->backoff, &c->rng));
                return;
        }
        closer_ref(&c->closer);
        c->phase = PHASE_WRITING;
        c->is_patching = name != nullptr;
}

static enum confstate_action next_action(const struct confstate *c, const struct confstate_cached *cached)
{
        const bool is_missing = !cached || c->last_error == ERR_MISSING;

        if (is_missing)
                return ACTION_CREATE;
        if (!metadata_matches(c, cached))
                return ACTION_PATCH_METADATA;
        return status_matches(c, cached) ? ACTION_NONE : ACTION_PATCH_STATUS;
}

static void reconcile(struct confstate *c)
{
        CLEANUP(buf_fini) struct buf body = {};
        const struct confstate_cached *cached;
        enum confstate_action action;

        if (c->closer.closing || c->phase != PHASE_IDLE || !informer_is_synced(c->informer))
                return;
        cached = (const struct confstate_cached *)informer_get(c->informer, c->ns, c->name);
        action = next_action(c, cached);
        if (action != ACTION_NONE && action == c->last_action) {
                c->last_action = ACTION_NONE;
                wait_in_phase(c, PHASE_BACKOFF_REVERTED, backoff_next(&c->backoff, &c->rng));
                return;
        }
        c->last_action = action;
        switch (action) {
        case ACTION_NONE:
                backoff_reset(&c->backoff);
                c->last_error = 0;
                break;
        case ACTION_CREATE:
                add_object(&body, c);
                send_write(c, "POST", nullptr, nullptr, &body);
                break;
        case ACTION_PATCH_METADATA:
                buf_adds(&body, "{\"metadata\":{");
                add_metadata(&body, c, cached);
                buf_adds(&body, "}}");
                send_write(c, "PATCH", c->name, nullptr, &body);
                break;
        case ACTION_PATCH_STATUS:
                add_status(&body, c, cached);
                send_write(c, "PATCH", c->name, "status", &body);
                break;
        }
}

static void on_change(void *ctx, const struct object *, const struct object *now)
{
        struct confstate *c = ctx;

        if (c->closer.closing || (c->phase != PHASE_IDLE && c->phase != PHASE_AWAITING_WATCH))
                return;
        /* Reconcile from the timer instead of directly, because the informer is still in the middle of its
         * update. */
        if (c->phase == PHASE_IDLE || !now || is_written_version(c, now))
                wait_in_phase(c, PHASE_AWAITING_WATCH, 0);
}

static void on_synced(void *ctx)
{
        struct confstate *c = ctx;
        const struct object *found = informer_get(c->informer, c->ns, c->name);
        const bool is_wanted = found && c->on_found && !c->closer.closing;

        if (is_wanted)
                c->on_found(c->ctx, found);
        reconcile(c);
}

static void on_state(void *ctx, bool ok, int code, const char *message)
{
        struct confstate *c = ctx;

        if (ok)
                c->failure_logged = false;
        else if (!c->closer.closing)
                log_failure_once(c, code, message);
}

/* ---- lifecycle and setters ---- */

static struct confstate *confstate_free(struct confstate *c)
{
        if (!c)
                return nullptr;
        free(c->ns);
        free(c->name);
        free(c->node);
        free(c->pod);
        free(c->uid);
        free(c->node_uid);
        free(c->annotation);
        free(c->message);
        free(c);
        return nullptr;
}
DEFINE_CLEANUP(struct confstate, confstate_free);

static void init_names(struct confstate *c, const struct confstate_conf *conf)
{
        CLEANUP(buf_fini) struct buf name = {};

        buf_adds(&name, conf->node ? "speaker-" : "controller");
        buf_adds(&name, conf->node ? conf->node : "");
        c->name = buf_take(&name);
        c->ns = xstrdup(conf->ns);
        c->message = xstrdup("");
        c->node_uid = xstrdup("");
        c->node = conf->node ? xstrdup(conf->node) : nullptr;
}

static void destroy(void *object)
{
        (void)confstate_free(object);
}

int confstate_new(struct confstate **ret, uv_loop_t *loop, const struct confstate_conf *conf)
{
        CLEANUP(confstate_freep) struct confstate *c = xcalloc(1, sizeof(*c));
        int r;

        init_names(c, conf);
        c->kube = conf->kube;
        c->skips_validation = conf->skips_validation;
        c->on_found = conf->on_found;
        c->ctx = conf->ctx;
        c->backoff = (struct backoff){ .base_ms = 1000, .cap_ms = 300000 };
        c->rng.state = uv_hrtime() ^ (uint64_t)getpid();
        r = informer_new(&c->informer, conf->kube,
                &(struct informer_conf){ .type = &resource_confstates,
                        .ns = c->ns,
                        .query = INFORMER_BY_NAME,
                        .query_value = c->name,
                        .decode = decode,
                        .on_change = on_change,
                        .on_synced = on_synced,
                        .on_state = on_state,
                        .debounce_denials = true,
                        .ctx = c });
        if (r < 0)
                return r;
        (void)uv_timer_init(loop, &c->timer); /* Cannot fail. */
        closer_init(&c->closer, destroy, c);

        *ret = TAKE(c);
        return 0;
}

void confstate_close(struct confstate *c, void (*closed)(void *ctx), void *ctx)
{
        if (!closer_begin(&c->closer, closed, ctx))
                return;
        if (c->request)
                kube_cancel(c->request);
        informer_close(c->informer, closer_unref, closer_ref(&c->closer));
        closer_close_last(&c->closer, &c->timer);
}

/* Reconciles after the desired state has changed. Ends the backoff for a reverted write, because that backoff
 * concerned the previous desired state. */
static void on_desired_changed(struct confstate *c)
{
        c->last_action = ACTION_NONE;
        if (c->phase == PHASE_BACKOFF_REVERTED)
                wait_in_phase(c, PHASE_AWAITING_WATCH, 0);
        reconcile(c);
}

void confstate_set_owner(struct confstate *c, const char *pod, const char *uid)
{
        char *own_pod = xstrdup(pod), *own_uid = xstrdup(uid);

        free(c->pod);
        free(c->uid);
        c->pod = own_pod;
        c->uid = own_uid;
        on_desired_changed(c);
}

void confstate_set_node_owner(struct confstate *c, const char *uid)
{
        assert(c->node);
        free(c->node_uid);
        c->node_uid = xstrdup(uid ? uid : "");
}

void confstate_apply(struct confstate *c)
{
        on_desired_changed(c);
}

void confstate_annotate(struct confstate *c, const char *key, const char *text)
{
        char *copy;

        assert(!c->annotation_key || strcmp(c->annotation_key, key) == 0); /* Only one key is supported. */
        if (c->annotation && strcmp(c->annotation, text) == 0)
                return;
        copy = xstrdup(text);
        free(c->annotation);
        c->annotation = copy;
        c->annotation_key = key;
        on_desired_changed(c);
}

/* Returns "configuration error: <errors>", truncated at a UTF-8 character boundary, or "" if the result is
 * not CONFSTATE_INVALID. */
static char *format_message(enum confstate_result result, const char *errors)
{
        CLEANUP(buf_fini) struct buf b = {};
        size_t len = strlen(errors);

        if (len > ERRORS_MAX) {
                len = ERRORS_MAX;
                while (len > 0 && ((unsigned char)errors[len] & 0xc0) == 0x80)
                        len--;
        }
        if (result == CONFSTATE_INVALID) {
                buf_adds(&b, ERROR_PREFIX);
                buf_add(&b, errors, len);
        }
        return buf_take(&b);
}

void confstate_report(struct confstate *c, enum confstate_result result, const char *errors)
{
        char *message = format_message(result, errors ? errors : "");

        if (c->has_result && c->result == result && strcmp(c->message, message) == 0) {
                free(message);
                return;
        }
        free(c->message);
        c->message = message;
        c->result = result;
        c->has_result = true;
        on_desired_changed(c);
}
