/* SPDX-License-Identifier: Apache-2.0 */
/* Implements fake_cluster.h on top of fake_http.h, with objects and watch history kept in plain arrays. */
#include "test/lib/kube/fake_cluster.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/buf.h"
#include "common/base/json.h"
#include "controller/status/patch.h"
#include "test/lib/kube/fake_http.h"

constexpr int SEG_MAX = 16;

struct entry { /* One stored object. */
        char resource[64];
        cJSON *json;
};

struct event {
        unsigned rv;
        char resource[64], ns[64];
        char *line;
};

struct watch {
        struct fake_conn *c;
        char resource[64], ns[64];
};

struct delayed_response {
        struct fake_conn *c;
        int status;
        char *body;
};

struct delayed_request { /* Owns all its strings. */
        struct fake_conn *c;
        char *method, *target, *headers, *body;
};

struct request_counter {
        char method[8], what[96];
        unsigned n;
};

struct fake_cluster {
        struct fake_http *http;
        unsigned rv, n_uids;
        struct entry *objects;
        size_t n_objects;
        struct event *events;
        size_t n_events;
        struct watch *watches;
        size_t n_watches;
        struct delayed_response *delayed_responses;
        size_t n_delayed_responses;
        struct delayed_request *delayed_requests;
        size_t n_delayed_requests;
        struct request_counter counters[64];
        size_t n_counters;
        int (*fault)(void *ctx, const struct fake_cluster_request *req);
        void *fault_ctx;
        void (*mutate)(void *ctx, const char *resource, cJSON *object);
        void *mutate_ctx;
};

static void *grow(void *v, size_t n, size_t size)
{
        void *p = realloc(v, (n + 1) * size);

        ck_assert_ptr_nonnull(p);
        return p;
}

static void put_text(char *out, size_t cap, const char *text)
{
        (void)snprintf(out, cap, "%s", text);
}

/* ---- object store ---- */

static struct entry *find(
        const struct fake_cluster *f, const char *resource, const char *ns, const char *name)
{
        for (size_t i = 0; i < f->n_objects; i++) {
                struct entry *e = &f->objects[i];

                if (strcmp(e->resource, resource) == 0 &&
                        strcmp(json_str_at(e->json, "metadata.name", ""), name) == 0 &&
                        strcmp(json_str_at(e->json, "metadata.namespace", ""), ns) == 0)
                        return e;
        }
        return nullptr;
}

static void set_str(cJSON *obj, const char *key, const char *text)
{
        cJSON_DeleteItemFromObjectCaseSensitive(obj, key);
        cJSON_AddStringToObject(obj, key, text);
}

static void publish(struct fake_cluster *f, const char *type, const char *resource, const cJSON *json)
{
        CLEANUP(freep) char *text = cJSON_PrintUnformatted(json);
        struct event *e;
        char *line;

        f->events = grow(f->events, f->n_events, sizeof(*f->events));
        e = &f->events[f->n_events++];
        e->rv = f->rv;
        put_text(e->resource, sizeof(e->resource), resource);
        put_text(e->ns, sizeof(e->ns), json_str_at(json, "metadata.namespace", ""));
        line = malloc(strlen(text) + 64);
        ck_assert_ptr_nonnull(line);
        (void)snprintf(line, strlen(text) + 64, "{\"type\":\"%s\",\"object\":%s}\n", type, text);
        e->line = line;
        for (size_t i = 0; i < f->n_watches; i++) {
                const struct watch *w = &f->watches[i];

                if (strcmp(w->resource, resource) == 0 && (w->ns[0] == '\0' || strcmp(w->ns, e->ns) == 0))
                        fake_chunk(w->c, line);
        }
}

static void bump_rv(struct fake_cluster *f, cJSON *json)
{
        char rv[16];

        (void)snprintf(rv, sizeof(rv), "%u", ++f->rv);
        set_str(cJSON_GetObjectItem(json, "metadata"), "resourceVersion", rv);
}

/* Takes ownership of @json. */
static cJSON *store(struct fake_cluster *f, const char *resource, cJSON *json)
{
        cJSON *meta = cJSON_GetObjectItem(json, "metadata");
        struct entry *e = find(f, resource, json_str_at(json, "metadata.namespace", ""),
                json_str_at(json, "metadata.name", ""));
        char text[32];

        ck_assert_ptr_nonnull(meta);
        if (!json_str_at(json, "metadata.uid", nullptr)) {
                (void)snprintf(text, sizeof(text), "uid-%u", ++f->n_uids);
                set_str(meta, "uid", e ? json_str_at(e->json, "metadata.uid", text) : text);
        }
        if (!json_str_at(json, "metadata.creationTimestamp", nullptr)) {
                json_time_format(1700000000 + f->n_uids, text);
                set_str(meta, "creationTimestamp", text);
        }
        bump_rv(f, json);
        publish(f, e ? "MODIFIED" : "ADDED", resource, json);
        if (!e) {
                f->objects = grow(f->objects, f->n_objects, sizeof(*f->objects));
                e = &f->objects[f->n_objects++];
                put_text(e->resource, sizeof(e->resource), resource);
                e->json = nullptr;
        }
        cJSON_Delete(e->json);
        e->json = json;
        return json;
}

void fake_cluster_put(struct fake_cluster *f, const char *resource, const char *text)
{
        cJSON *json = cJSON_Parse(text); /* An API server accepts deeper nesting than json_parse(). */

        ck_assert_msg(json != nullptr, "bad JSON: %s", text);
        (void)store(f, resource, json);
}

void fake_cluster_delete(struct fake_cluster *f, const char *resource, const char *ns, const char *name)
{
        struct entry *e = find(f, resource, ns, name);

        ck_assert_ptr_nonnull(e);
        bump_rv(f, e->json);
        publish(f, "DELETED", resource, e->json);
        cJSON_Delete(e->json);
        *e = f->objects[--f->n_objects];
}

const cJSON *fake_cluster_get(
        const struct fake_cluster *f, const char *resource, const char *ns, const char *name)
{
        const struct entry *e = find(f, resource, ns, name);

        return e ? e->json : nullptr;
}

size_t fake_cluster_count(const struct fake_cluster *f, const char *resource)
{
        size_t n = 0;

        for (size_t i = 0; i < f->n_objects; i++)
                n += strcmp(f->objects[i].resource, resource) == 0;
        return n;
}

/* ---- request handling ---- */

static void respond(struct fake_cluster *f, struct fake_conn *c, int fault, int status, const char *body)
{
        if (fault == FAKE_CLUSTER_LOSE_RESPONSE) {
                fake_reset(c);
        } else if (fault == FAKE_CLUSTER_DELAY_RESPONSE) {
                f->delayed_responses =
                        grow(f->delayed_responses, f->n_delayed_responses, sizeof(*f->delayed_responses));
                f->delayed_responses[f->n_delayed_responses++] =
                        (struct delayed_response){ c, status, strdup(body) };
        } else {
                fake_reply(c, status, "Content-Type: application/json\r\n", body);
        }
}

static void respond_status(struct fake_cluster *f, struct fake_conn *c, int fault, int status)
{
        char message[64], body[256];

        (void)snprintf(message, sizeof(message), "made-up %d", status);
        (void)snprintf(body, sizeof(body),
                "{\"kind\":\"Status\",\"status\":\"Failure\",\"code\":%d,\"message\":\"%s\"}", status,
                status == 403 ? FAKE_RBAC_DENIAL : message);
        respond(f, c, fault, status, body);
}

/* Rejects one object the way an admission webhook, an admission policy or schema validation does. */
static void respond_denied(struct fake_cluster *f, struct fake_conn *c, int fault)
{
        static const char policy[] =
                "services \\\"a\\\" is forbidden: ValidatingAdmissionPolicy 'p' with binding 'b' denied request: no";
        static const char *const messages[] = {
                [-FAKE_CLUSTER_WEBHOOK_403] =
                        "admission webhook \\\"policy.example\\\" denied the request: no",
                [-FAKE_CLUSTER_POLICY_403] = policy,
                [-FAKE_CLUSTER_POLICY_422] = policy,
                [-FAKE_CLUSTER_SCHEMA_422] =
                        "IPAddressPool.metallb.io \\\"p\\\" is invalid: spec.addresses: Required value",
        };
        int status = fault == FAKE_CLUSTER_POLICY_422 || fault == FAKE_CLUSTER_SCHEMA_422 ? 422 : 403;
        char body[256];

        (void)snprintf(body, sizeof(body),
                "{\"kind\":\"Status\",\"status\":\"Failure\",\"code\":%d,\"message\":\"%s\"}", status,
                messages[-fault]);
        respond(f, c, FAKE_CLUSTER_NONE, status, body);
}

static void respond_object(
        struct fake_cluster *f, struct fake_conn *c, int fault, int status, const cJSON *json)
{
        CLEANUP(freep) char *text = cJSON_PrintUnformatted(json);

        respond(f, c, fault, status, text);
}

static void list(struct fake_cluster *f, struct fake_conn *c, int fault, const struct fake_cluster_request *q)
{
        CLEANUP(buf_fini) struct buf out = {};
        bool first = true;

        buf_addf(&out, "{\"kind\":\"List\",\"metadata\":{\"resourceVersion\":\"%u\"},\"items\":[", f->rv);
        for (size_t i = 0; i < f->n_objects; i++) {
                const struct entry *e = &f->objects[i];
                CLEANUP(freep) char *text = nullptr;

                if (strcmp(e->resource, q->resource) != 0 ||
                        (q->ns[0] != '\0' &&
                                strcmp(json_str_at(e->json, "metadata.namespace", ""), q->ns) != 0))
                        continue;
                text = cJSON_PrintUnformatted(e->json);
                buf_adds(&out, first ? "" : ",");
                buf_adds(&out, text);
                first = false;
        }
        if (fault == FAKE_CLUSTER_TRUNCATE) {
                fake_begin(c, 200, "Content-Type: application/json\r\n");
                fake_chunk(c, buf_str(&out));
                fake_hang_up(c);
                return;
        }
        buf_adds(&out, "]}");
        respond(f, c, fault, 200, buf_str(&out));
}

static void watch(struct fake_cluster *f, struct fake_conn *c, const struct fake_cluster_request *q)
{
        const char *rv = strstr(q->target, "resourceVersion=");
        unsigned since = rv ? (unsigned)strtoul(rv + strlen("resourceVersion="), nullptr, 10) : 0;
        struct watch *w;

        if (f->n_events > 0 && since + 1 < f->events[0].rv && f->events[0].rv > 1 && since < f->rv) {
                fake_reply(c, 410, "", "{\"kind\":\"Status\",\"code\":410,\"message\":\"too old\"}");
                return;
        }
        fake_begin(c, 200, "Content-Type: application/json\r\n");
        f->watches = grow(f->watches, f->n_watches, sizeof(*f->watches));
        w = &f->watches[f->n_watches++];
        w->c = c;
        put_text(w->resource, sizeof(w->resource), q->resource);
        put_text(w->ns, sizeof(w->ns), q->ns);
        for (size_t i = 0; i < f->n_events; i++) {
                const struct event *e = &f->events[i];

                if (e->rv > since && strcmp(e->resource, w->resource) == 0 &&
                        (w->ns[0] == '\0' || strcmp(w->ns, e->ns) == 0))
                        fake_chunk(c, e->line);
        }
}

/* Defaults ipMode, as the real API server does for Services of type LoadBalancer. */
static void default_ip_mode(cJSON *object)
{
        const cJSON *ingress = json_at(object, "status.loadBalancer.ingress");
        cJSON *i;

        cJSON_ArrayForEach (i, ingress) {
                if (!cJSON_GetObjectItem(i, "ipMode"))
                        cJSON_AddStringToObject(i, "ipMode", "VIP");
        }
}

static void write_object(struct fake_cluster *f, struct fake_conn *c, int fault,
        const struct fake_cluster_request *q, const struct fake_request *http)
{
        struct entry *e = find(f, q->resource, q->ns, q->name);
        bool strategic = strstr(http->headers, "strategic-merge-patch") != nullptr;
        CLEANUP(json_deletep) cJSON *body = nullptr;
        cJSON *next;
        const char *rv;

        if (!e) {
                respond_status(f, c, fault, 404);
                return;
        }
        if (json_parse(&body, http->body, http->body_len) < 0) {
                respond_status(f, c, fault, 400);
                return;
        }
        rv = json_str_at(body, "metadata.resourceVersion", nullptr);
        if (rv && strcmp(rv, json_str_at(e->json, "metadata.resourceVersion", "")) != 0) {
                respond_status(f, c, fault, 409);
                return;
        }
        next = cJSON_Duplicate(e->json, true);
        if (strcmp(http->method, "PATCH") == 0) {
                ck_assert_int_eq(patch_apply(next, body, strategic), 0);
        } else {
                cJSON_Delete(next);
                next = TAKE(body);
        }
        default_ip_mode(next);
        if (f->mutate)
                f->mutate(f->mutate_ctx, q->resource, next);
        if (cJSON_Compare(next, e->json, true)) {
                cJSON_Delete(next);
                respond_object(f, c, fault, 200, e->json);
                return;
        }
        respond_object(f, c, fault, 200, store(f, q->resource, next));
}

static void create(struct fake_cluster *f, struct fake_conn *c, int fault,
        const struct fake_cluster_request *q, const struct fake_request *http)
{
        cJSON *body = nullptr;

        if (json_parse(&body, http->body, http->body_len) < 0) {
                respond_status(f, c, fault, 400);
        } else if (find(f, q->resource, q->ns, json_str_at(body, "metadata.name", ""))) {
                cJSON_Delete(body);
                respond_status(f, c, fault, 409);
        } else {
                if (f->mutate)
                        f->mutate(f->mutate_ctx, q->resource, body);
                respond_object(f, c, fault, 201, store(f, q->resource, body));
        }
}

/* Parses "/api/v1[/namespaces/NS]/RES[/NAME[/SUB]]" or "/apis/GROUP/VERSION/...". @parts is a writable copy
 * of the path, and the fields of @q point into that copy. */
static bool parse_path(struct fake_cluster_request *q, char *parts)
{
        char *seg[SEG_MAX] = {}, *p = parts;
        size_t n = 0, at;

        parts[strcspn(parts, "?")] = '\0';
        while (n < SEG_MAX && *p != '\0') {
                *p++ = '\0';
                seg[n++] = p;
                p += strcspn(p, "/");
        }
        at = n > 0 && strcmp(seg[0], "api") == 0 ? 2 : 3;
        if (n <= at)
                return false;
        if (strcmp(seg[at], "namespaces") == 0 && n > at + 2) {
                q->ns = seg[at + 1];
                at += 2;
        }
        q->resource = seg[at];
        q->name = n > at + 1 ? seg[at + 1] : "";
        q->sub = n > at + 2 ? seg[at + 2] : "";
        return true;
}

static void count(struct fake_cluster *f, const struct fake_cluster_request *q)
{
        char what[96];

        (void)snprintf(what, sizeof(what), "%.40s%s%.40s", q->resource, q->sub[0] != '\0' ? "/" : "", q->sub);
        for (size_t i = 0; i < f->n_counters; i++) {
                if (strcmp(f->counters[i].method, q->method) == 0 && strcmp(f->counters[i].what, what) == 0) {
                        f->counters[i].n++;
                        return;
                }
        }
        ck_assert_uint_lt(f->n_counters, ARRAY_LEN(f->counters));
        put_text(f->counters[f->n_counters].method, sizeof(f->counters[0].method), q->method);
        put_text(f->counters[f->n_counters].what, sizeof(f->counters[0].what), what);
        f->counters[f->n_counters++].n = 1;
}

unsigned fake_cluster_requests(const struct fake_cluster *f, const char *method, const char *what)
{
        unsigned n = 0;

        for (size_t i = 0; i < f->n_counters; i++) {
                if ((!method || strcmp(f->counters[i].method, method) == 0) &&
                        (!what || strcmp(f->counters[i].what, what) == 0))
                        n += f->counters[i].n;
        }
        return n;
}

static void delay_request(struct fake_cluster *f, struct fake_conn *c, const struct fake_request *http)
{
        f->delayed_requests = grow(f->delayed_requests, f->n_delayed_requests, sizeof(*f->delayed_requests));
        f->delayed_requests[f->n_delayed_requests++] = (struct delayed_request){ c, strdup(http->method),
                strdup(http->target), strdup(http->headers), strdup(http->body) };
}

static void apply_request(struct fake_cluster *f, struct fake_conn *c, int fault,
        const struct fake_cluster_request *q, const struct fake_request *http)
{
        const cJSON *o;

        if (strcmp(q->method, "POST") == 0) {
                create(f, c, fault, q, http);
        } else if (strcmp(q->method, "GET") != 0) {
                write_object(f, c, fault, q, http);
        } else if (strstr(q->target, "watch=")) {
                watch(f, c, q);
        } else if (q->name[0] == '\0') {
                list(f, c, fault, q);
        } else if ((o = fake_cluster_get(f, q->resource, q->ns, q->name)) != nullptr) {
                respond_object(f, c, fault, 200, o);
        } else {
                respond_status(f, c, fault, 404);
        }
}

static void on_request(void *ctx, struct fake_conn *c, const struct fake_request *http)
{
        struct fake_cluster *f = ctx;
        struct fake_cluster_request q = { http->method, http->target, "", "", "", "", http->body };
        CLEANUP(freep) char *parts = strdup(http->target);
        int fault;

        if (!parse_path(&q, parts)) { /* Not a resource path; for example, "/livez". */
                fake_reply(c, 200, "Content-Type: application/json\r\n", "{\"gitVersion\":\"v1.34.2\"}");
                return;
        }
        count(f, &q);
        fault = f->fault ? f->fault(f->fault_ctx, &q) : FAKE_CLUSTER_NONE;
        if (fault > 0) {
                respond_status(f, c, FAKE_CLUSTER_NONE, fault);
        } else if (fault == FAKE_CLUSTER_WEBHOOK_403 ||
                (fault <= FAKE_CLUSTER_POLICY_403 && fault >= FAKE_CLUSTER_SCHEMA_422)) {
                respond_denied(f, c, fault);
        } else if (fault == FAKE_CLUSTER_RESET) {
                fake_reset(c);
        } else if (fault == FAKE_CLUSTER_DELAY_REQUEST) {
                delay_request(f, c, http);
        } else {
                apply_request(f, c, fault, &q, http);
        }
}

void fake_cluster_set_fault(
        struct fake_cluster *f, int (*fault)(void *ctx, const struct fake_cluster_request *req), void *ctx)
{
        f->fault = fault;
        f->fault_ctx = ctx;
}

void fake_cluster_set_mutator(
        struct fake_cluster *f, void (*mutate)(void *ctx, const char *resource, cJSON *object), void *ctx)
{
        f->mutate = mutate;
        f->mutate_ctx = ctx;
}

static void delayed_request_free(struct delayed_request *w)
{
        free(w->method);
        free(w->target);
        free(w->headers);
        free(w->body);
}

void fake_cluster_release(struct fake_cluster *f)
{
        for (size_t i = 0; i < f->n_delayed_responses; i++) {
                fake_reply(f->delayed_responses[i].c, f->delayed_responses[i].status,
                        "Content-Type: application/json\r\n", f->delayed_responses[i].body);
                free(f->delayed_responses[i].body);
        }
        f->n_delayed_responses = 0;
        for (size_t i = 0; i < f->n_delayed_requests; i++) {
                struct delayed_request *w = &f->delayed_requests[i];
                const struct fake_request http = { w->method, w->target, w->headers, w->body,
                        strlen(w->body) };
                struct fake_cluster_request q = { w->method, w->target, "", "", "", "", w->body };
                CLEANUP(freep) char *parts = strdup(w->target);

                if (parse_path(&q, parts))
                        apply_request(f, w->c, FAKE_CLUSTER_NONE, &q, &http);
                delayed_request_free(w);
        }
        f->n_delayed_requests = 0;
}

static void forget_events(struct fake_cluster *f, size_t keep)
{
        for (size_t i = 0; i + keep < f->n_events; i++)
                free(f->events[i].line);
        if (keep > 0 && f->n_events > keep)
                f->events[0] = f->events[f->n_events - 1];
        f->n_events = MIN(f->n_events, keep);
}

void fake_cluster_close_watches(struct fake_cluster *f, bool compact)
{
        for (size_t i = 0; i < f->n_watches; i++)
                fake_reset(f->watches[i].c);
        f->n_watches = 0;
        if (compact)
                forget_events(f, 1);
}

struct fake_cluster *fake_cluster_new(uv_loop_t *loop)
{
        struct fake_cluster *f = calloc(1, sizeof(*f));

        ck_assert_ptr_nonnull(f);
        f->rv = 100;
        f->http = fake_http_new(loop, on_request, f);
        return f;
}

const char *fake_cluster_url(const struct fake_cluster *f)
{
        return fake_http_url(f->http);
}

void fake_cluster_close(struct fake_cluster *f)
{
        fake_http_close(f->http);
        for (size_t i = 0; i < f->n_objects; i++)
                cJSON_Delete(f->objects[i].json);
        for (size_t i = 0; i < f->n_delayed_responses; i++)
                free(f->delayed_responses[i].body);
        for (size_t i = 0; i < f->n_delayed_requests; i++)
                delayed_request_free(&f->delayed_requests[i]);
        forget_events(f, 0);
        free(f->objects);
        free(f->events);
        free(f->watches);
        free(f->delayed_responses);
        free(f->delayed_requests);
        free(f);
}
