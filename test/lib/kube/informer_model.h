/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* informer_model - a model API server with fault injection, and an informer owner that checks every callback
 * from the informer (common/kube/informer.h). */
#include "common/api/misc.h"
#include "common/base/rng.h"
#include "common/kube/informer.h"
#include "test/lib/kube/fake_http.h"
#include "test/lib/unit.h"
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

constexpr int NAMES = 12; /* The objects are named n0 to n11. */
constexpr int LOG = 4096;
constexpr int CONNS = 256;
constexpr int SCRIPT = 32;

struct change {
        unsigned rv;
        int name;
        bool deleted, created; /* `created` distinguishes an ADDED from a MODIFIED event. */
};

enum fault {
        NO_FAULT,
        STATUS_500,
        STATUS_429, /* With the header Retry-After: 1. */
        STATUS_410,
        STATUS_400,
        STATUS_403,
        STATUS_504, /* As when the server's watch cache is older than the requested resourceVersion. */
        RESET_NOW,
        RESET_IN_MIDDLE, /* Reset the connection after half of the response. */
        END_IN_MIDDLE, /* End the response cleanly after half of the data. */
        GARBAGE,
        ERROR_410, /* For a watch: send an ERROR event. */
        ERROR_500,
        END_AT_ONCE, /* For a watch: end normally right away, as when timeoutSeconds expires. */
        N_FAULTS,
        STALL = N_FAULTS, /* Send half of the response, then nothing more. */
        SILENT, /* For a watch: send the headers, but never an event. */
};

struct model {
        uv_loop_t loop;
        struct fake_http *f;
        struct kube *k;
        struct informer *inf;
        struct rng rng;

        /* State of the API server. */
        unsigned rv, oldest_rv; /* resourceVersions before @oldest_rv have been compacted. */
        /* resourceVersion that the server's watch cache has reached; 0 means that the cache is up to date. */
        unsigned watch_cache_rv;
        /* Current resourceVersion of each object; 0 if the object does not exist. */
        unsigned current_rv[NAMES];
        struct change log[LOG];
        unsigned n_log;
        struct {
                struct fake_conn *c;
                unsigned sent; /* Number of log entries that this watch has received. */
        } watches[CONNS];
        unsigned n_watches;
        /* Name of an object that cannot be decoded, in lists and watches; nullptr if none. */
        const char *broken_name;
        size_t padding; /* Number of bytes added to the object named @broken_name. */
        /* Put the padding first, so that the size limit is reached before the object's name. */
        bool padding_first;
        enum fault script[SCRIPT]; /* Faults for the next requests, in order. Later requests get NO_FAULT. */
        unsigned script_len, script_at;
        enum fault watch_fault; /* Fault for every watch that has no other fault. */
        bool random_faults, bookmarks;
        unsigned retry_cap_ms, idle_timeout_ms;
        bool debounce_denials;
        unsigned n_refusals; /* Calls of on_refusal(). */
        struct buf targets; /* Path and query of every request, one per line. */
        unsigned last_list_limit;

        /* State of the informer's owner. */
        /* Last resourceVersion that on_change() reported for each object; "" if the object is absent. */
        char reported_rv[NAMES][16];
        unsigned n_synced, n_changes, n_bad, n_states, n_closed, n_kube_closed;
        bool state_ok;
        int state_code;
        char bad_name[64];
        enum { CLOSE_NEVER, CLOSE_IN_CHANGE, CLOSE_IN_SYNCED, CLOSE_IN_STATE, CLOSE_IN_BAD } close_when;
        bool closing;
};

/* ---- API server ---- */

static inline void add_padding(const struct model *m, struct buf *b)
{
        buf_adds(b, "\"pad\":\"");
        for (size_t i = 0; i < m->padding; i++)
                buf_addc(b, 'x');
        buf_addc(b, '"');
}

static inline void add_object(const struct model *m, struct buf *b, int name, unsigned rv)
{
        bool broken;
        char text[16];

        (void)snprintf(text, sizeof(text), "n%d", name);
        broken = m->broken_name && strcmp(m->broken_name, text) == 0;
        buf_addc(b, '{');
        if (broken && m->padding_first) {
                add_padding(m, b);
                buf_addc(b, ',');
        }
        buf_addf(b,
                "\"metadata\":{\"name\":\"%s\",\"namespace\":\"ns\",\"resourceVersion\":\"%u\",\"labels\":{\"}\":\"\\\"\"}}",
                text, rv);
        if (broken && !m->padding_first) {
                buf_addc(b, ',');
                add_padding(m, b);
        }
        buf_addc(b, '}');
}

static inline void add_event(const struct model *m, struct buf *b, const struct change *c)
{
        buf_addf(b, "{\"type\":\"%s\",\"object\":",
                c->deleted           ? "DELETED"
                        : c->created ? "ADDED"
                                     : "MODIFIED");
        add_object(m, b, c->name, c->rv);
        buf_adds(b, "}\n");
}

static inline void flush_watch(struct model *m, unsigned i)
{
        struct buf b = {};

        for (; m->watches[i].sent < m->n_log; m->watches[i].sent++)
                add_event(m, &b, &m->log[m->watches[i].sent]);
        if (b.len > 0)
                fake_chunk_n(m->watches[i].c, b.p, b.len);
        buf_fini(&b);
}

static inline void flush_watches(struct model *m)
{
        for (unsigned i = 0; i < m->n_watches; i++)
                flush_watch(m, i);
}

static inline void change_object(struct model *m, int name, bool delete)
{
        if (delete && m->current_rv[name] == 0)
                return;
        ck_assert_uint_lt(m->n_log, LOG);
        m->rv++;
        m->log[m->n_log++] = (struct change){
                .rv = m->rv, .name = name, .deleted = delete, .created = m->current_rv[name] == 0
        };
        m->current_rv[name] = delete ? 0 : m->rv;
}

static inline unsigned number_after(const char *target, const char *key)
{
        const char *at = strstr(target, key);

        return at ? (unsigned)strtoul(at + strlen(key), nullptr, 10) : 0;
}

static inline void fail_request(struct fake_conn *c, enum fault fault)
{
        switch (fault) {
        case STATUS_500: fake_reply(c, 500, "", "{\"message\":\"etcd is away\"}"); break;
        case STATUS_429: fake_reply(c, 429, "Retry-After: 1\r\n", "{\"message\":\"slow down\"}"); break;
        case STATUS_410: fake_reply(c, 410, "", "{\"message\":\"too old\"}"); break;
        case STATUS_400: fake_reply(c, 400, "", "{\"message\":\"what?\"}"); break;
        case STATUS_403: fake_reply(c, 403, "", "{\"message\":\"forbidden\"}"); break;
        case STATUS_504: fake_reply(c, 504, "", "{\"message\":\"Too large resource version\"}"); break;
        case RESET_NOW: fake_reset(c); break;
        default: fake_reply(c, 200, "", "upstream connect error"); break;
        }
}

/* Chooses the resourceVersion for the first page of a list. That is either the latest version, or that of a
 * lagging watch cache that is not older than the requested version. */
static inline unsigned list_version(struct model *m, const char *target)
{
        unsigned known = MAX(number_after(target, "resourceVersion="), m->oldest_rv);

        if (!strstr(target, "resourceVersion="))
                return m->rv;
        ck_assert_ptr_nonnull(strstr(target, "resourceVersionMatch=NotOlderThan"));
        ck_assert_ptr_null(strstr(target, "limit=")); /* A limit would make the real server read from etcd. */
        ck_assert_ptr_null(strstr(target, "continue="));
        if (m->random_faults && known < m->rv)
                return known + (unsigned)rng_below(&m->rng, m->rv - known + 1);
        return m->watch_cache_rv > 0 ? MAX(known, m->watch_cache_rv) : m->rv;
}

/* Serves one page of a list. A continue token is "<object index>.<resourceVersion of the list>", so that
 * every page shows the objects as of the first page's resourceVersion. */
static inline void serve_list(struct model *m, struct fake_conn *c, const char *target, enum fault fault)
{
        unsigned limit = number_after(target, "limit="), at = number_after(target, "continue="), n = 0;
        const char *dot = strstr(target, "continue=");
        unsigned rv = dot ? (unsigned)strtoul(strchr(dot, '.') + 1, nullptr, 10) : list_version(m, target);
        struct buf items = {}, b = {};
        const char *sep = "";

        m->last_list_limit = limit;
        if (rv < m->oldest_rv) {
                fail_request(c, STATUS_410);
                return;
        }
        for (; at < NAMES && (limit == 0 || n < limit); at++) {
                unsigned then = 0;

                /* Find the object's version as of the list's resourceVersion. */
                for (unsigned i = 0; i < m->n_log && m->log[i].rv <= rv; i++)
                        if (m->log[i].name == (int)at)
                                then = m->log[i].deleted ? 0 : m->log[i].rv;
                if (then == 0)
                        continue;
                buf_adds(&items, sep);
                add_object(m, &items, (int)at, then);
                sep = ",";
                n++;
        }
        buf_addf(&b, "{\"kind\":\"List\",\"metadata\":{\"resourceVersion\":\"%u\"", rv);
        if (at < NAMES)
                buf_addf(&b, ",\"continue\":\"%u.%u\"", at, rv);
        /* As with the real API server, the metadata comes first. */
        buf_addf(&b, "},\"items\":[%s]}\n", buf_str(&items));
        fake_begin(c, 200, "");
        if (fault == NO_FAULT) {
                for (size_t i = 0; i < b.len; i += 7)
                        fake_chunk_n(c, b.p + i, MIN((size_t)7, b.len - i));
                fake_end(c);
        } else {
                fake_chunk_n(c, b.p, b.len / 2);
                if (fault == END_IN_MIDDLE)
                        fake_end(c);
                else if (fault != STALL)
                        fake_reset(c);
        }
        buf_fini(&items);
        buf_fini(&b);
}

static inline void serve_watch(struct model *m, struct fake_conn *c, const char *target, enum fault fault)
{
        unsigned rv = number_after(target, "resourceVersion="), at = 0;
        struct buf b = {};

        ck_assert_ptr_nonnull(strstr(target, "allowWatchBookmarks=true"));
        ck_assert_uint_ge(number_after(target, "timeoutSeconds="), 300);
        ck_assert_uint_le(number_after(target, "timeoutSeconds="), 600);
        if (rv < m->oldest_rv) {
                fail_request(c, STATUS_410);
                return;
        }
        while (at < m->n_log && m->log[at].rv <= rv)
                at++;
        fake_begin(c, 200, "");
        if (fault == ERROR_410 || fault == ERROR_500) {
                buf_addf(&b,
                        "{\"type\":\"ERROR\",\"object\":{\"kind\":\"Status\",\"code\":%d,\"message\":\"no more\"}}\n",
                        fault == ERROR_410 ? 410 : 500);
                fake_chunk_n(c, b.p, b.len);
                fake_end(c);
        } else if (fault == END_AT_ONCE) {
                fake_end(c);
        } else if (fault == SILENT) {
                ; /* Send nothing after the headers. */
        } else if (fault != NO_FAULT) {
                for (unsigned i = at; i < m->n_log; i++)
                        add_event(m, &b, &m->log[i]);
                if (b.len == 0)
                        buf_adds(&b, "{\"type\":\"ADDED\",\"object\":{\"metadata\":{\"name\":\"never\"}}}\n");
                fake_chunk_n(c, b.p, b.len / 2);
                if (fault == END_IN_MIDDLE)
                        fake_end(c);
                else if (fault != STALL)
                        fake_reset(c);
        } else {
                ck_assert_uint_lt(m->n_watches, CONNS);
                m->watches[m->n_watches].c = c;
                m->watches[m->n_watches++].sent = at;
                if (m->bookmarks) {
                        buf_addf(&b,
                                "{\"type\":\"BOOKMARK\",\"object\":{\"metadata\":{\"resourceVersion\":\"%u\"}}}\n",
                                m->rv);
                        flush_watch(m, m->n_watches - 1);
                        fake_chunk_n(c, b.p, b.len);
                }
                flush_watch(m, m->n_watches - 1);
        }
        buf_fini(&b);
}

static inline void on_request(void *ctx, struct fake_conn *c, const struct fake_request *req)
{
        struct model *m = ctx;
        bool is_watch = strstr(req->target, "watch=1") != nullptr;
        enum fault fault = NO_FAULT;

        if (strcmp(req->target, "/livez") == 0) {
                fake_reply(c, 200, "", "{}");
                return;
        }
        /* The check before a resumed watch takes no fault from the script and is not recorded in @targets. */
        if (strstr(req->target, "limit=1&timeoutSeconds=")) {
                serve_list(m, c, req->target,
                        m->random_faults && rng_below(&m->rng, 4) == 0 ? RESET_IN_MIDDLE : NO_FAULT);
                return;
        }
        buf_addf(&m->targets, "%s\n", req->target);
        if (m->script_at < m->script_len)
                fault = m->script[m->script_at++];
        else if (m->random_faults && rng_below(&m->rng, 2) == 0)
                fault = (enum fault)rng_below(&m->rng, N_FAULTS);
        if (is_watch && fault == NO_FAULT)
                fault = m->watch_fault;
        if (!is_watch && (fault == ERROR_410 || fault == ERROR_500 || fault == END_AT_ONCE))
                fault = NO_FAULT;
        if (fault != NO_FAULT && fault < RESET_IN_MIDDLE)
                fail_request(c, fault);
        else if (fault == GARBAGE)
                fail_request(c, fault);
        else if (is_watch)
                serve_watch(m, c, req->target, fault);
        else
                serve_list(m, c, req->target, fault);
}

/* ---- informer owner ---- */

static inline void on_closed(void *ctx)
{
        ++*(unsigned *)ctx;
}

static inline void close_informer(struct model *m)
{
        m->closing = true;
        informer_close(m->inf, on_closed, &m->n_closed);
}

/* Checks that each change is consistent with the previously reported state, and that a reported deletion
 * really happened. */
static inline void on_change(void *ctx, const struct object *old, const struct object *now)
{
        struct model *m = ctx;
        const struct object *o = now ? now : old;
        int name = (int)strtol(o->name + 1, nullptr, 10);

        ck_assert(!m->closing);
        ck_assert_str_eq(o->ns, "ns");
        ck_assert_int_lt(name, NAMES);
        m->n_changes++;
        if (old)
                ck_assert_str_eq(old->resource_version, m->reported_rv[name]);
        else
                ck_assert_str_eq("", m->reported_rv[name]);
        if (now) {
                ck_assert_str_ne(now->resource_version, m->reported_rv[name]);
                ck_assert(!old ||
                        strtoul(now->resource_version, nullptr, 10) >
                                strtoul(old->resource_version, nullptr, 10));
                ck_assert_ptr_eq(informer_get(m->inf, "ns", o->name), now);
        } else {
                bool deleted_since = false;

                for (unsigned i = 0; i < m->n_log; i++)
                        deleted_since |= m->log[i].name == name && m->log[i].deleted &&
                                m->log[i].rv > strtoul(old->resource_version, nullptr, 10);
                ck_assert_msg(deleted_since, "a delete of n%d was invented", name);
                ck_assert_ptr_null(informer_get(m->inf, "ns", o->name));
        }
        (void)snprintf(
                m->reported_rv[name], sizeof(m->reported_rv[name]), "%s", now ? now->resource_version : "");
        if (m->close_when == CLOSE_IN_CHANGE)
                close_informer(m);
}

static inline void on_synced(void *ctx)
{
        struct model *m = ctx;

        ck_assert(!m->closing);
        ck_assert(informer_is_synced(m->inf));
        m->n_synced++;
        if (m->close_when == CLOSE_IN_SYNCED)
                close_informer(m);
}

static inline void on_state(void *ctx, bool ok, int code, const char *message)
{
        struct model *m = ctx;

        ck_assert(!m->closing);
        /* on_state() may only be called when the state changes, except that a denial may follow a different
         * failure. */
        ck_assert(m->state_ok != ok || (code == ERR_DENIED && m->state_code != code) ||
                (code == -EAGAIN && m->n_synced == 0 && m->state_code != code &&
                        m->state_code != ERR_DENIED));
        ck_assert_int_eq(ok, code == 0);
        ck_assert_int_eq(ok, message[0] == '\0');
        m->state_ok = ok;
        m->state_code = code;
        m->n_states++;
        if (m->close_when == CLOSE_IN_STATE)
                close_informer(m);
}

static inline void on_refusal(void *ctx, int code, const char *)
{
        struct model *m = ctx;

        ck_assert_int_eq(code, m->state_code);
        m->n_refusals++;
}

static inline void on_bad(void *ctx, const char *, const char *name, const char *message)
{
        struct model *m = ctx;

        ck_assert(!m->closing);
        ck_assert_str_ne(message, "");
        (void)snprintf(m->bad_name, sizeof(m->bad_name), "%s", name);
        m->n_bad++;
        if (m->close_when == CLOSE_IN_BAD)
                close_informer(m);
}

/* The model that decode() consults, in order to reject the object named broken_name. */
static struct model *decode_model;

static inline int decode(struct object **ret, const cJSON *json)
{
        const char *name = json_str_at(json, "metadata.name", "");

        if (decode_model->broken_name && strcmp(decode_model->broken_name, name) == 0)
                return ERR_MALFORMED;
        return metadata_decode(ret, json);
}

static inline void open_client(struct model *m)
{
        const struct kube_limits limits = { .silence_ms = 2000 };
        struct kube_conf conf = {};

        decode_model = m;
        m->rv = 100;
        m->oldest_rv = 1;
        m->state_ok = true;
        ck_assert_int_eq(uv_loop_init(&m->loop), 0);
        m->f = fake_http_new(&m->loop, on_request, m);
        conf.server = strdup(fake_http_url(m->f));
        ck_assert_int_eq(kube_new(&m->k, &m->loop, &conf, &limits, nullptr, nullptr), 0);
        free(conf.server);
}

static inline struct informer_conf informer_conf(struct model *m)
{
        static const struct resource_type things = { "Thing", "things", "", "v1" };

        return (struct informer_conf){ .type = &things,
                .query = "fieldSelector=metadata.name%21%3Dx",
                .decode = decode,
                .page_size = 3,
                .retry_cap_ms = m->retry_cap_ms,
                .stall_timeout_ms = 500,
                .idle_timeout_ms = m->idle_timeout_ms,
                .debounce_denials = m->debounce_denials,
                .max_object = 1000,
                .on_change = on_change,
                .on_synced = on_synced,
                .on_state = on_state,
                .on_refusal = on_refusal,
                .on_bad_object = on_bad,
                .ctx = m };
}

static inline void start(struct model *m)
{
        const struct informer_conf conf = informer_conf(m);

        ck_assert_int_eq(informer_new(&m->inf, m->k, &conf), 0);
        ck_assert_uint_eq(m->n_changes, 0);
}

static inline void finish(struct model *m)
{
        if (m->inf && !m->closing) {
                close_informer(m);
                informer_close(m->inf, on_closed, &m->n_closed); /* Closing twice must be harmless. */
        }
        kube_close(m->k, on_closed, &m->n_kube_closed);
        fake_http_close(m->f);
        fake_finish_loop(&m->loop);
        ck_assert_uint_eq(m->n_closed, m->inf != nullptr);
        ck_assert_uint_eq(m->n_kube_closed, 1);
        buf_fini(&m->targets);
}

/* ---- wait conditions and helpers ---- */

static inline bool cache_matches_server(void *ctx)
{
        struct model *m = ctx;
        size_t n = 0;

        flush_watches(m);
        for (int i = 0; i < NAMES; i++) {
                char rv[16] = "";

                if (m->current_rv[i] > 0)
                        (void)snprintf(rv, sizeof(rv), "%u", m->current_rv[i]);
                if (strcmp(rv, m->reported_rv[i]) != 0)
                        return false;
                n += m->current_rv[i] > 0;
        }
        return informer_is_synced(m->inf) && informer_count(m->inf) == n;
}

static inline bool is_watching(void *ctx)
{
        struct model *m = ctx;
        struct informer_stats s;

        informer_get_stats(m->inf, &s);
        return s.ok && cache_matches_server(m) && strstr(buf_str(&m->targets), "watch=1");
}

static inline void wait_for(struct model *m, bool (*cond)(void *ctx))
{
        ck_assert_msg(
                fake_run_until(&m->loop, cond, m), "not reached; requests so far:\n%s", buf_str(&m->targets));
}

static inline unsigned count_in_targets(const struct model *m, const char *word)
{
        unsigned n = 0;

        for (const char *at = buf_str(&m->targets); (at = strstr(at, word)); at++)
                n++;
        return n;
}

static inline unsigned count_lists(const struct model *m)
{
        struct informer_stats s;

        informer_get_stats(m->inf, &s);
        return (unsigned)s.lists;
}

/* Ends every open watch. The next watch gets its own fault from the script. */
static inline void end_watches(struct model *m, bool by_reset)
{
        for (unsigned i = 0; i < m->n_watches; i++) {
                if (by_reset) {
                        fake_reset(m->watches[i].c);
                } else {
                        fake_end(m->watches[i].c);
                }
        }
        m->n_watches = 0;
}

static inline void create_all_objects(struct model *m)
{
        for (int i = 0; i < NAMES; i++)
                change_object(m, i, false);
}
