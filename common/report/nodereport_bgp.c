/* SPDX-License-Identifier: Apache-2.0 */
/* Implements nodereport_bgp.h. Pure: no I/O, clock or logging. */
#include "common/report/nodereport_bgp.h"

#include <stdlib.h>
#include <string.h>

#include "common/api/object.h"

constexpr int TAIL_RESERVE = 40; /* Bytes reserved for the closing brackets and "omitted". */

static const char *const state_names[NODEREPORT_N_SESSION_STATES] = { "Established", "Connecting", "Down",
        "Ignored" };
static const char *const bfd_names[] = { "", "Down", "Up" };

const char *nodereport_session_state_name(enum nodereport_session_state state)
{
        return state_names[state];
}

const char *nodereport_bfd_name(enum nodereport_bfd state)
{
        return bfd_names[state];
}

const struct nodereport_session *nodereport_find_session(const struct nodereport_bgp *bgp, const char *peer)
{
        for (size_t i = 0; i < bgp->n_sessions; i++)
                if (strcmp(bgp->sessions[i].peer, peer) == 0)
                        return &bgp->sessions[i];
        return nullptr;
}

bool nodereport_session_carries(const struct nodereport_session *s, enum ip_family family)
{
        bool is_established = s && s->state == NODEREPORT_SESSION_ESTABLISHED;

        return is_established && (family == IP_V4 ? s->has_ipv4 : s->has_ipv6);
}

const struct nodereport_bgp *nodereport_bgp_copy_states(struct arena *a, const struct nodereport_bgp *report)
{
        struct nodereport_bgp *copy = arena_calloc(a, 1, sizeof(*copy));

        copy->expects_session = report->expects_session;
        copy->sessions = arena_calloc(a, report->n_sessions + 1, sizeof(*copy->sessions));
        for (const struct nodereport_session *s = report->sessions; copy->n_sessions < report->n_sessions;
                s++)
                copy->sessions[copy->n_sessions++] =
                        (struct nodereport_session){ .peer = arena_dup(a, s->peer),
                                .state = s->state,
                                .since_s = s->since_s,
                                .n_prefixes = s->n_prefixes };
        return copy;
}

/* ---- Encoding ---- */

/* Appends at most @max bytes of @text as a JSON string, and "..." if it is longer. Control characters and invalid
 * UTF-8 become "?", so escaping at most doubles the length. */
static void put_shortened(struct buf *b, const char *text, size_t max)
{
        CLEANUP(buf_fini) struct buf clean = {};
        size_t len = strlen(text);

        while (clean.len < len) {
                const unsigned char *at = (const unsigned char *)text + clean.len;
                size_t n = *at < ' ' ? 0 : buf_utf8_len(at, len - clean.len);

                if (clean.len + MAX(n, (size_t)1) > max) {
                        buf_adds(&clean, "...");
                        break;
                }
                if (n == 0)
                        buf_addc(&clean, '?');
                else
                        buf_add(&clean, at, n);
        }
        buf_add_json(b, buf_str(&clean));
}

static void put_text(struct buf *b, const char *key, const char *text, size_t max)
{
        bool is_empty = !text || text[0] == '\0' || max == 0;

        if (is_empty)
                return;
        buf_addf(b, ",\"%s\":", key);
        put_shortened(b, text, max);
}

static void put_number(struct buf *b, const char *key, int64_t value)
{
        if (value > 0)
                buf_addf(b, ",\"%s\":%lld", key, (long long)value);
}

static void put_session(struct buf *b, const struct nodereport_session *s, size_t text_max)
{
        buf_adds(b, "{\"n\":");
        buf_add_json(b, s->peer);
        buf_addf(b, ",\"s\":\"%s\"", state_names[s->state]);
        put_text(b, "addr", s->address, NODEREPORT_TEXT_MAX);
        put_number(b, "since", s->since_s);
        buf_adds(b, s->has_ipv4 ? ",\"v4\":true" : "");
        buf_adds(b, s->has_ipv6 ? ",\"v6\":true" : "");
        put_number(b, "sent", s->n_prefixes);
        put_number(b, "restart", s->restart_time_s);
        put_number(b, "detect", s->detection_ms);
        buf_adds(b, s->has_no_detection ? ",\"nodetect\":true" : "");
        put_text(b, "bfd", bfd_names[s->bfd], NODEREPORT_TEXT_MAX);
        put_text(b, "err", s->error, text_max);
        put_text(b, "warn", s->warning, text_max);
        buf_adds(b, "}");
}

/* Replaces the content of @list with as many sessions as fit into @room bytes. Returns their number. */
static size_t fit_sessions(struct buf *list, const struct nodereport_bgp *bgp, size_t text_max, size_t room)
{
        buf_reset(list);
        for (size_t i = 0; i < bgp->n_sessions; i++) {
                CLEANUP(buf_fini) struct buf entry = {};

                buf_adds(&entry, i == 0 ? ",\"sessions\":[" : ",");
                put_session(&entry, &bgp->sessions[i], text_max);
                if (list->len + entry.len > room)
                        return i;
                buf_adds(list, buf_str(&entry));
        }
        return bgp->n_sessions;
}

static int compare_sessions(const void *a, const void *b)
{
        const struct nodereport_session *x = a, *y = b;

        return x->state != y->state ? (int)x->state - (int)y->state : strcmp(x->peer, y->peer);
}

static void put_sessions(struct buf *b, struct nodereport_bgp *bgp, size_t room)
{
        static const size_t text_limits[] = { NODEREPORT_TEXT_MAX, 128, 32, 0 };
        CLEANUP(buf_fini) struct buf list = {};
        size_t n = 0;

        if (bgp->n_sessions > 1)
                qsort(bgp->sessions, bgp->n_sessions, sizeof(*bgp->sessions), compare_sessions);
        for (size_t i = 0; i < ARRAY_LEN(text_limits) && n < bgp->n_sessions; i++)
                n = fit_sessions(&list, bgp, text_limits[i], room);
        if (n > 0)
                buf_addf(b, "%s]", buf_str(&list));
        put_number(b, "omitted", (int64_t)(bgp->n_sessions - n));
}

void nodereport_bgp_encode(struct buf *out, struct nodereport_bgp *bgp)
{
        size_t end = out->len + NODEREPORT_BGP_MAX - TAIL_RESERVE;
        size_t n_problems = MIN(bgp->n_problems, (size_t)NODEREPORT_PROBLEMS_MAX);

        if (!bgp->mode)
                return;
        buf_adds(out, ",\"bgp\":{\"mode\":");
        put_shortened(out, bgp->mode, NODEREPORT_TEXT_MAX);
        buf_adds(out, bgp->is_starting ? ",\"starting\":true" : "");
        buf_adds(out, bgp->lacks_statuses ? ",\"nostatus\":true" : "");
        buf_adds(out, bgp->expects_session ? ",\"expects\":true" : "");
        buf_adds(out, bgp->pauses_rollout ? ",\"paused\":true" : "");
        for (size_t i = 0; i < n_problems; i++) {
                buf_adds(out, i == 0 ? ",\"problems\":[" : ",");
                put_shortened(out, bgp->problems[i], NODEREPORT_TEXT_MAX);
        }
        buf_adds(out, n_problems > 0 ? "]" : "");
        assert(out->len < end);
        put_sessions(out, bgp, end - out->len);
        buf_adds(out, "}");
}

/* ---- Decoding ---- */

static int64_t get_number(const cJSON *json, const char *key, int64_t max)
{
        int64_t value = json_int_clamped(json, key, 0);

        return value < 0 ? 0 : MIN(value, max);
}

/* A state of a later version counts as down, because nothing shows that it carries routes. */
static enum nodereport_session_state parse_state(const char *text)
{
        for (enum nodereport_session_state state = 0; state < NODEREPORT_N_SESSION_STATES; state++)
                if (strcmp(text, state_names[state]) == 0)
                        return state;
        return NODEREPORT_SESSION_DOWN;
}

static enum nodereport_bfd parse_bfd(const char *text)
{
        if (text[0] == '\0')
                return NODEREPORT_BFD_OFF;
        return strcmp(text, bfd_names[NODEREPORT_BFD_UP]) == 0 ? NODEREPORT_BFD_UP : NODEREPORT_BFD_DOWN;
}

static struct nodereport_session get_session(struct arena *a, const cJSON *item)
{
        return (struct nodereport_session){ .peer = object_text(a, item, "n"),
                .address = object_text(a, item, "addr"),
                .state = parse_state(json_str_at(item, "s", "")),
                .since_s = get_number(item, "since", INT64_MAX),
                .has_ipv4 = cJSON_IsTrue(json_at(item, "v4")),
                .has_ipv6 = cJSON_IsTrue(json_at(item, "v6")),
                .n_prefixes = (uint32_t)get_number(item, "sent", UINT32_MAX),
                .restart_time_s = (uint32_t)get_number(item, "restart", UINT16_MAX),
                .detection_ms = (uint32_t)get_number(item, "detect", UINT32_MAX),
                .has_no_detection = cJSON_IsTrue(json_at(item, "nodetect")),
                .bfd = parse_bfd(json_str_at(item, "bfd", "")),
                .error = object_text(a, item, "err"),
                .warning = object_text(a, item, "warn") };
}

void nodereport_bgp_decode(struct nodereport_bgp *ret, struct arena *a, const cJSON *json)
{
        const cJSON *list = nullptr, *item;
        struct str_list problems;

        *ret = (struct nodereport_bgp){ .mode = arena_dup(a, json_str_at(json, "mode", nullptr)) };
        if (!ret->mode)
                return;
        problems = str_list_from(a, json_at(json, "problems"));
        ret->problems = problems.v;
        ret->n_problems = problems.n;
        ret->is_starting = cJSON_IsTrue(json_at(json, "starting"));
        ret->lacks_statuses = cJSON_IsTrue(json_at(json, "nostatus"));
        ret->expects_session = cJSON_IsTrue(json_at(json, "expects"));
        ret->pauses_rollout = cJSON_IsTrue(json_at(json, "paused"));
        ret->n_omitted = (size_t)get_number(json, "omitted", UINT32_MAX);
        if (json_arr(json, "sessions", &list) < 0)
                return;
        ret->sessions = arena_calloc(a, (size_t)cJSON_GetArraySize(list), sizeof(*ret->sessions));
        cJSON_ArrayForEach (item, list) {
                if (json_str_at(item, "n", "")[0] != '\0')
                        ret->sessions[ret->n_sessions++] = get_session(a, item);
        }
}
