/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of the informer against a model of one API collection (informer_model.h). The model keeps a change
 * log, serves paginated lists and watches from any resourceVersion, and can fail each request in a chosen
 * way. Every change that the informer reports is checked. */
#include "common/api/misc.h"
#include "common/base/rng.h"
#include "common/kube/denied.h"
#include "common/kube/informer.h"
#include "test/lib/kube/fake_http.h"
#include "test/lib/kube/informer_model.h"
#include "test/lib/unit.h"
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* ---- tests ---- */

static void start_watching_all_objects(struct model *m)
{
        open_client(m);
        create_all_objects(m);
        start(m);
        wait_for(m, is_watching);
}

TEST(lists_in_pages_then_watches)
{
        struct model m = { .rng = { 1 } };

        start_watching_all_objects(&m);
        ck_assert_uint_eq(m.n_changes, NAMES);
        ck_assert_uint_eq(count_in_targets(&m, "limit=3"), 4);
        ck_assert_uint_eq(count_in_targets(&m, "&fieldSelector=metadata.name%21%3Dx\n"), 5);
        ck_assert_ptr_nonnull(strstr(buf_str(&m.targets), "&continue=3.112&"));
        ck_assert_ptr_null(strstr(buf_str(&m.targets), "limit=3&resourceVersion"));
        ck_assert_ptr_nonnull(strstr(buf_str(&m.targets), "&resourceVersion=112&"));
        change_object(&m, 3, false);
        change_object(&m, 4, true);
        change_object(&m, 4, false);
        change_object(&m, 5, true);
        wait_for(&m, cache_matches_server);
        ck_assert_uint_eq(m.n_changes, NAMES + 4);
        ck_assert_uint_eq(m.n_synced, 1);
        ck_assert_uint_eq(m.n_states, 0); /* No failure was reported. */
        finish(&m);
}

TEST(an_empty_collection_is_synced)
{
        struct model m = { .rng = { 1 } };

        open_client(&m);
        start(&m);
        wait_for(&m, is_watching);
        ck_assert_uint_eq(m.n_synced, 1);
        ck_assert_uint_eq(informer_count(m.inf), 0);
        change_object(&m, 1, false);
        wait_for(&m, cache_matches_server);
        finish(&m);
}

/* The request for the second page fails in each possible way, and all later requests succeed. */
TEST(recovers_from_any_list_failure, .rows = N_FAULTS)
{
        struct model m = { .rng = { 1 }, .script = { NO_FAULT, (enum fault)_i }, .script_len = 2 };

        start_watching_all_objects(&m);
        ck_assert_uint_eq(m.n_changes, NAMES);
        ck_assert_uint_eq(m.n_synced, 1);
        ck_assert(m.state_ok);
        finish(&m);
}

static bool is_watching_again(void *ctx)
{
        struct model *m = ctx;

        return m->script_at == m->script_len && m->n_watches > 0 && cache_matches_server(m);
}

TEST(recovers_from_any_watch_failure, .rows = N_FAULTS)
{
        struct model m = { .rng = { 1 },
                .script = { NO_FAULT, NO_FAULT, NO_FAULT, NO_FAULT, NO_FAULT, (enum fault)_i },
                .script_len = 6 };
        bool relists = _i == STATUS_410 || _i == ERROR_410 || _i == STATUS_400;

        start_watching_all_objects(&m);
        change_object(&m, 2, false);
        wait_for(&m, cache_matches_server);
        end_watches(&m, _i % 2);
        change_object(&m, 2, false); /* These changes happen while no watch is open. */
        change_object(&m, 7, true);
        wait_for(&m, is_watching_again);
        ck_assert_uint_eq(count_lists(&m), relists ? 2 : 1);
        ck_assert_uint_eq(m.n_synced, 1);
        finish(&m);
}

TEST(stalled_list_is_retried)
{
        struct model m = { .rng = { 1 }, .script = { NO_FAULT, STALL }, .script_len = 2 };

        start_watching_all_objects(&m);
        ck_assert_uint_eq(m.n_changes, NAMES);
        ck_assert_uint_eq(count_in_targets(&m, "continue=3.112"), 2); /* The same page was requested twice. */
        ck_assert_uint_eq(m.n_states, 2);
        ck_assert_int_eq(m.state_code, 0);
        finish(&m);
}

/* Half of an event arrives and then nothing, although the connection is alive. The informer reports a failure
 * and reopens the watch. */
TEST(watch_stalled_mid_event_is_reopened)
{
        struct model m = { .rng = { 1 },
                .script = { NO_FAULT, NO_FAULT, NO_FAULT, NO_FAULT, NO_FAULT, STALL },
                .script_len = 6 };

        start_watching_all_objects(&m);
        end_watches(&m, false);
        change_object(&m, 2, false);
        wait_for(&m, is_watching_again);
        ck_assert_uint_eq(count_lists(&m), 1);
        ck_assert_uint_eq(m.n_states, 2); /* One failure and one recovery. */
        finish(&m);
}

/* The watch delivers nothing although objects change. The informer recovers without reporting a failure. */
TEST(silent_watch_is_reopened)
{
        struct model m = { .rng = { 1 },
                .idle_timeout_ms = 300,
                .script = { NO_FAULT, NO_FAULT, NO_FAULT, NO_FAULT, NO_FAULT, SILENT, SILENT },
                .script_len = 7 };

        start_watching_all_objects(&m);
        end_watches(&m, false);
        change_object(&m, 2, false);
        change_object(&m, 7, true);
        wait_for(&m, is_watching_again);
        ck_assert_uint_eq(count_lists(&m), 1);
        ck_assert_uint_eq(m.n_states, 0);
        finish(&m);
}

/* Without bookmarks or changes, the informer reopens the watch less and less often. */
TEST(idle_timeout_grows_for_silent_watches)
{
        struct model m = { .rng = { 1 }, .idle_timeout_ms = 20 };
        unsigned n;

        start_watching_all_objects(&m);
        fake_run_for(&m.loop, 1000);
        n = count_in_targets(&m, "watch=1");
        ck_assert_uint_ge(n, 2);
        ck_assert_uint_le(n, 8); /* Reopened after about 20, 60, 140, 300 and 620 ms, plus jitter. */
        change_object(&m, 3, false);
        wait_for(&m, cache_matches_server);
        finish(&m);
}

static void ignore_response(void *ctx, const struct kube_response *res)
{
        *(bool *)ctx = kube_response_code(res) == 0;
}

static int ignore_data(void *, const char *, size_t)
{
        return 0;
}

static bool is_denied(void *ctx)
{
        return ((struct model *)ctx)->state_code == ERR_DENIED;
}

/* Owners continue without resources that they may not read, so they must be told of a denial even if it
 * follows an outage. */
TEST(denial_after_outage_is_reported)
{
        struct model m = {
                .rng = { 1 }, .script = { STATUS_500, STATUS_403, STATUS_500, STATUS_403 }, .script_len = 4
        };

        open_client(&m);
        start(&m);
        wait_for(&m, is_denied);
        wait_for(&m, is_watching);
        ck_assert_uint_eq(m.n_states, 3); /* Outage, denial, recovery. */
        finish(&m);
}

static bool has_failed(void *ctx)
{
        return ((struct model *)ctx)->n_states > 0;
}

/* The server comes back from an outage and has not loaded the roles yet. A synced informer reports that as a
 * single outage. */
TEST(denial_after_outage_is_not_reported_once_synced)
{
        struct model m = { .rng = { 1 }, .script = { NO_FAULT, STATUS_500, STATUS_403 }, .script_len = 3 };

        open_client(&m);
        start(&m);
        wait_for(&m, has_failed);
        wait_for(&m, is_watching);
        ck_assert_uint_eq(m.n_states, 2); /* Outage, recovery. */
        finish(&m);
}

/* Opens another watch that the server accepts, as evidence that the roles are loaded. */
static void open_other_watch(struct model *m, bool *answered)
{
        const struct kube_call call = { .method = "GET",
                .path = "/api/v1/others?watch=1&allowWatchBookmarks=true&timeoutSeconds=300&resourceVersion=100",
                .stream = true,
                .on_data = ignore_data,
                .on_done = ignore_response,
                .ctx = answered };

        m->watch_fault = SILENT;
        ck_assert_int_eq(kube_send(m->k, nullptr, &call), 0);
        fake_run_for(&m->loop, 100);
        m->watch_fault = NO_FAULT;
        buf_reset(&m->targets); /* Otherwise is_watching() takes this watch for the informer's. */
}

static const struct {
        const char *name;
        bool others; /* Other requests are granted. */
        /* Number of denials. The first five take two seconds; after that, there is one every three
         * seconds. */
        unsigned times;
        unsigned states;
        int code; /* The last code passed to on_state() after the denials. */
} debounce_cases[] = {
        { "for a moment", true, 5, 1, -EAGAIN },
        { "for 30 s and more", true, 20, 2, ERR_DENIED },
        { "like all else", false, 20, 1, -EAGAIN },
};

TEST(debounce_reports_only_missing_permission, .rows = ARRAY_LEN(debounce_cases))
{
        struct model m = { .rng = { 1 }, .debounce_denials = true };
        const bool is_refused = debounce_cases[_i].code == ERR_DENIED;
        bool answered;

        open_client(&m);
        if (debounce_cases[_i].others)
                open_other_watch(&m, &answered);
        for (unsigned i = 0; i < debounce_cases[_i].times; i++)
                m.script[m.script_len++] = STATUS_403;
        start(&m);
        while (m.script_at < m.script_len)
                fake_run_for(&m.loop, 10);
        fake_run_for(&m.loop, 10);
        ck_assert_msg(m.n_states == debounce_cases[_i].states && m.state_code == debounce_cases[_i].code,
                "%s: %u states, the last %d", debounce_cases[_i].name, m.n_states, m.state_code);
        ck_assert_uint_eq(m.n_refusals, is_refused);
        ck_assert_int_eq(informer_is_refused(m.inf), is_refused);
        ck_assert_int_eq(informer_is_loading(m.inf), !is_refused);
        ck_assert_ptr_null(informer_if_usable(m.inf));
        wait_for(&m, is_watching);
        ck_assert_uint_eq(m.n_states, debounce_cases[_i].states + 1);
        ck_assert_uint_eq(m.n_refusals, is_refused ? 2 : 0);
        ck_assert(!informer_is_loading(m.inf));
        ck_assert_ptr_eq(informer_if_usable(m.inf), m.inf);
        finish(&m);
}

/* Time during which all other requests were denied too does not count towards a missing permission. */
TEST(blanket_denial_does_not_count_as_missing)
{
        struct model m = { .rng = { 1 } };
        struct permission_state permission = {};
        bool answered;

        open_client(&m);
        ck_assert_int_eq(denied_classify(m.k, &permission, ERR_DENIED), -EAGAIN);
        fake_run_for(&m.loop, 40000);
        open_other_watch(&m, &answered);
        ck_assert_int_eq(denied_classify(m.k, &permission, ERR_DENIED), -EAGAIN);
        fake_run_for(&m.loop, 29000);
        ck_assert_int_eq(denied_classify(m.k, &permission, ERR_DENIED), -EAGAIN);
        fake_run_for(&m.loop, 2000);
        ck_assert_int_eq(denied_classify(m.k, &permission, ERR_DENIED), ERR_DENIED);
        finish(&m);
}

/* If no role is bound to the client, no granted request is available for comparison. After 10 minutes, the
 * server must have loaded its roles, so the denial is reported. */
TEST(lasting_blanket_denial_is_reported)
{
        struct model m = { .rng = { 1 } };
        struct permission_state permission = {};

        open_client(&m);
        ck_assert_int_eq(denied_classify(m.k, &permission, ERR_DENIED), -EAGAIN);
        fake_run_for(&m.loop, 500000);
        ck_assert_int_eq(denied_classify(m.k, &permission, ERR_DENIED), -EAGAIN);
        fake_run_for(&m.loop, 101000);
        ck_assert_int_eq(denied_classify(m.k, &permission, ERR_DENIED), ERR_DENIED);
        /* A 401 is no evidence about permissions and restarts the timer. */
        ck_assert_int_eq(denied_classify(m.k, &permission, ERR_UNAUTHENTICATED), ERR_UNAUTHENTICATED);
        ck_assert_int_eq(denied_classify(m.k, &permission, ERR_DENIED), -EAGAIN);
        finish(&m);
}

/* The watch works, then there is an outage, then every watch is denied. A permission that worked before takes
 * longer to be reported as missing. */
TEST(revoked_permission_is_reported)
{
        struct model m = { .rng = { 1 }, .debounce_denials = true };
        bool answered;

        open_client(&m);
        open_other_watch(&m, &answered);
        start(&m);
        wait_for(&m, is_watching);
        fake_run_for(&m.loop, 100); /* The informer reads the response headers. */
        m.script[m.script_len++] = STATUS_500;
        m.watch_fault = STATUS_403;
        end_watches(&m, true);
        fake_run_for(&m.loop, 9 * 60000);
        ck_assert_uint_eq(m.n_states, 1); /* Only the outage has been reported. */
        ck_assert_ptr_eq(informer_if_usable(m.inf), m.inf);
        fake_run_for(&m.loop, 2 * 60000);
        ck_assert_uint_eq(m.n_states, 2);
        ck_assert_int_eq(m.state_code, ERR_DENIED);
        ck_assert_ptr_null(informer_if_usable(m.inf));
        finish(&m);
}

static bool has_failed_often(void *ctx)
{
        struct model *m = ctx;

        return m->script_at >= 6;
}

static bool is_set(void *ctx)
{
        return *(bool *)ctx;
}

/* The backoff during an outage ends as soon as any request of the same client gets a response. */
TEST(any_response_ends_outage_backoff)
{
        struct model m = { .rng = { 1 },
                .retry_cap_ms = 1000 * 3600,
                .script = { RESET_NOW, RESET_NOW, RESET_NOW, RESET_NOW, RESET_NOW, RESET_NOW },
                .script_len = 6 };
        bool answered = false;
        const struct kube_call call = {
                .method = "GET", .path = "/livez", .on_done = ignore_response, .ctx = &answered
        };

        open_client(&m);
        create_all_objects(&m);
        start(&m);
        ck_assert(fake_run_until(&m.loop, has_failed_often, &m));
        /* Let the last failure be processed. The next retry is more than a second away. */
        fake_run_for(&m.loop, 100);
        ck_assert_uint_eq(m.script_at, 6);
        ck_assert_int_eq(kube_send(m.k, nullptr, &call), 0);
        ck_assert(fake_run_until(&m.loop, is_set, &answered));
        fake_run_for(&m.loop, 300);
        ck_assert_uint_gt(count_in_targets(&m, "limit="), 6);
        wait_for(&m, is_watching);
        finish(&m);
}

TEST(retry_after_is_honoured)
{
        struct model m = { .rng = { 1 }, .script = { STATUS_429 }, .script_len = 1 };
        uint64_t begun = uv_hrtime();

        open_client(&m);
        start(&m);
        wait_for(&m, is_watching);
        ck_assert_uint_ge(uv_hrtime() - begun, 1000000000u);
        ck_assert_uint_eq(m.n_states, 2);
        finish(&m);
}

/* Helper for the next test: a 410 between pages restarts the list without pagination, and objects deleted in
 * the meantime are detected. */
static bool has_one_page(void *ctx)
{
        return ((struct model *)ctx)->n_changes >= 3;
}

TEST(expired_continue_token_restarts_list)
{
        struct model m = { .rng = { 1 }, .script = { NO_FAULT, STATUS_500 }, .script_len = 2 };

        open_client(&m);
        create_all_objects(&m);
        start(&m);
        wait_for(&m, has_one_page);
        change_object(&m, 0, true); /* This object was on the first page. */
        change_object(&m, 11, true); /* This object would have been on the last page. */
        change_object(&m, 1, false);
        m.oldest_rv = m.rv;
        wait_for(&m, is_watching);
        ck_assert_uint_eq(m.last_list_limit, 0);
        ck_assert_uint_eq(m.n_synced, 1);
        ck_assert_uint_eq(informer_count(m.inf), NAMES - 2);
        finish(&m);
}

static bool has_an_object(void *ctx)
{
        return ((struct model *)ctx)->n_changes > 0;
}

/* An object that appeared only in a truncated list must be deleted if the next complete list lacks it. */
TEST(truncated_list_restarts)
{
        struct model m = { .rng = { 1 }, .script = { END_IN_MIDDLE }, .script_len = 1 };

        open_client(&m);
        create_all_objects(&m);
        start(&m);
        wait_for(&m, has_an_object);
        ck_assert_str_ne(m.reported_rv[0], "");
        change_object(&m, 0, true);
        wait_for(&m, is_watching);
        ck_assert_uint_eq(count_lists(&m), 1);
        finish(&m);
}

TEST(relist_reports_only_changes)
{
        struct model m = { .rng = { 1 },
                .script = { NO_FAULT, NO_FAULT, NO_FAULT, NO_FAULT, NO_FAULT, ERROR_410 },
                .script_len = 6 };

        start_watching_all_objects(&m);
        end_watches(&m, false);
        change_object(&m, 0, true);
        change_object(&m, 1, false);
        change_object(&m, 2, true);
        change_object(&m, 2, false);
        m.oldest_rv = m.rv;
        wait_for(&m, is_watching_again);
        ck_assert_uint_eq(m.n_changes, NAMES + 3);
        ck_assert_uint_eq(count_lists(&m), 2);
        ck_assert_uint_eq(m.n_states, 0); /* A 410 is normal and is not reported as a failure. */
        finish(&m);
}

/* Failures of the relist that every client performs after an API server restart. `again` is true if the same
 * NotOlderThan request is repeated, which is only done where it can help. */
static const struct {
        enum fault how;
        bool again;
} relists[] = {
        { NO_FAULT, false },
        { STATUS_500, true },
        { STATUS_429, true }, /* The server is still filling its watch cache. */
        { STATUS_403, true },
        { RESET_NOW, true },
        { STATUS_410, false },
        { STATUS_400, false },
        { STATUS_504, false },
        /* The objects already received may be newer than another server's watch cache. */
        { END_IN_MIDDLE, false },
        { GARBAGE, false },
        { STALL, false },
};

TEST(relist_prefers_watch_cache, .rows = ARRAY_LEN(relists))
{
        enum fault how = relists[_i].how;
        struct model m = { .rng = { 1 },
                .script = { NO_FAULT, NO_FAULT, NO_FAULT, NO_FAULT, NO_FAULT, ERROR_410, how },
                .script_len = 7 };

        start_watching_all_objects(&m);
        /* The first list has no resourceVersion to compare with. */
        ck_assert_uint_eq(count_in_targets(&m, "NotOlderThan"), 0);
        ck_assert_uint_eq(count_in_targets(&m, "limit="), 4);
        end_watches(&m, false);
        change_object(&m, 0, true);
        change_object(&m, 1, false);
        wait_for(&m, is_watching_again);
        ck_assert_uint_eq(count_in_targets(&m, "?resourceVersionMatch=NotOlderThan&resourceVersion=112&"),
                relists[_i].again ? 2 : 1);
        ck_assert_uint_eq(count_in_targets(&m, "limit="), relists[_i].again || how == NO_FAULT ? 4 : 8);
        ck_assert_uint_eq(count_lists(&m), 2);
        finish(&m);
}

static bool has_changed(void *ctx)
{
        return strcmp(((struct model *)ctx)->reported_rv[0], "113") == 0;
}

/* A truncated list delivered objects newer than the watch cache of the server that responds next. on_change()
 * fails the test if any object goes back to an older version. */
TEST(relist_never_goes_back_in_time)
{
        struct model m = { .rng = { 1 },
                .script = { NO_FAULT, NO_FAULT, NO_FAULT, NO_FAULT, NO_FAULT, ERROR_410, END_IN_MIDDLE },
                .script_len = 7 };

        start_watching_all_objects(&m);
        end_watches(&m, false);
        change_object(&m, 0, false);
        wait_for(&m, has_changed);
        m.watch_cache_rv = 112;
        wait_for(&m, is_watching_again);
        ck_assert_uint_eq(m.n_changes, NAMES + 1);
        finish(&m);
}

/* Each restart discards the watch history. */
TEST(repeated_server_restarts_need_few_requests)
{
        struct model m = { .rng = { 1 } };

        start_watching_all_objects(&m);
        for (int i = 0; i < 20; i++) {
                end_watches(&m, true);
                change_object(&m, i % NAMES, i % 3 == 0);
                m.oldest_rv = m.rv;
                fake_run_for(&m.loop, 3000);
                ck_assert(cache_matches_server(&m));
        }
        /* Only the four pages of the first list were paginated. */
        ck_assert_uint_eq(count_in_targets(&m, "limit="), 4);
        ck_assert_uint_le(count_in_targets(&m, "\n"), 5 + 20 * 5);
        finish(&m);
}

/* A bookmark advances the resourceVersion, so that a resumed watch does not request compacted history. */
TEST(bookmark_advances_resource_version)
{
        struct model m = { .rng = { 1 }, .bookmarks = true };

        start_watching_all_objects(&m);
        m.rv = m.oldest_rv = 500;
        end_watches(&m, false);
        fake_run_for(&m.loop, 20);
        m.oldest_rv = 1;
        wait_for(&m, is_watching_again); /* This watch receives a bookmark with resourceVersion 500. */
        fake_run_for(&m.loop, 50);
        m.oldest_rv = 500;
        end_watches(&m, true);
        wait_for(&m, is_watching_again);
        ck_assert_ptr_nonnull(strstr(buf_str(&m.targets), "resourceVersion=500"));
        ck_assert_uint_eq(m.n_changes, NAMES);
        finish(&m);
}

static bool has_bad(void *ctx)
{
        struct model *m = ctx;

        flush_watches(m);
        return m->n_bad > 0;
}

/* An object that is too big (the limit is 1000 bytes) or cannot be decoded keeps its previous version through
 * both watch and relist. */
TEST(bad_object_keeps_previous_version, .rows = 2)
{
        struct model m = { .rng = { 1 }, .padding = _i ? 2000 : 10 };

        start_watching_all_objects(&m);
        m.broken_name = "n4";
        change_object(&m, 4, false);
        wait_for(&m, has_bad);
        ck_assert_str_eq(m.bad_name, "n4");
        m.oldest_rv = m.rv + 1; /* Force a relist. */
        end_watches(&m, true);
        change_object(&m, 5, false);
        change_object(&m, 6, true);
        /* The cache is expected to keep the previous version. */
        m.current_rv[4] = (unsigned)strtoul(m.reported_rv[4], nullptr, 10);
        wait_for(&m, is_watching_again);
        ck_assert_ptr_nonnull(informer_get(m.inf, "ns", "n4"));
        ck_assert_uint_eq(m.n_bad, 1); /* Each bad version is reported only once. */
        change_object(&m, 4, true); /* The bad object can still be deleted. */
        wait_for(&m, cache_matches_server);
        ck_assert_ptr_null(informer_get(m.inf, "ns", "n4"));
        finish(&m);
}

static bool has_relisted(void *ctx)
{
        return count_lists(ctx) >= 2 && ((struct model *)ctx)->n_watches > 0;
}

/* A list contains an object whose name cannot be read. That could be any cached object, so none may be
 * reported as deleted. */
TEST(unnamed_bad_object_prevents_deletes)
{
        struct model m = { .rng = { 1 }, .padding = 2000, .padding_first = true };

        start_watching_all_objects(&m);
        m.broken_name = "n4";
        m.oldest_rv = m.rv + 1;
        end_watches(&m, true);
        change_object(&m, 4, false);
        change_object(&m, 5, false);
        change_object(&m, 6, true);
        m.oldest_rv = m.rv;
        wait_for(&m, has_relisted);
        ck_assert_uint_eq(m.n_bad, 1);
        ck_assert_str_eq(m.bad_name, "");
        ck_assert_ptr_nonnull(informer_get(m.inf, "ns", "n4"));
        /* The deletion of n6 is delayed, which is the price for never wrongly deleting n4. */
        ck_assert_ptr_nonnull(informer_get(m.inf, "ns", "n6"));
        m.broken_name = nullptr;
        m.oldest_rv = m.rv + 1;
        end_watches(&m, true);
        change_object(&m, 7, false);
        wait_for(&m, is_watching_again);
        ck_assert_ptr_null(informer_get(m.inf, "ns", "n6"));
        finish(&m);
}

static void send_watch_text(struct model *m, const char *line)
{
        for (unsigned i = 0; i < m->n_watches; i++)
                fake_chunk(m->watches[i].c, line);
}

TEST(unexpected_events_are_ignored)
{
        struct model m = { .rng = { 1 } };

        start_watching_all_objects(&m);
        fake_run_for(&m.loop, 20);
        send_watch_text(&m,
                "{\"type\":\"SYNC\",\"object\":{\"metadata\":{\"name\":\"n1\",\"resourceVersion\":\"999999\"}}}\n");
        send_watch_text(&m,
                "{\"type\":\"DELETED\",\"object\":{\"metadata\":{\"name\":\"unknown\",\"namespace\":\"ns\"}}}\n");
        send_watch_text(&m, "{\"type\":\"DELETED\"}\n{\"object\":{}}\n{}\n{\"type\":5,\"object\":7}\n\n \n");
        send_watch_text(&m, "{\"type\":\"BOOKMARK\",\"object\":{}}\n");
        send_watch_text(&m, "{\"type\":\"ADDED\",\"object\":{\"metadata\":{}}}\n{\"x\":}\n");
        change_object(&m, 3, false);
        wait_for(&m, cache_matches_server);
        ck_assert_uint_eq(count_lists(&m), 1);
        ck_assert_uint_eq(m.n_watches, 1);
        ck_assert_uint_eq(m.n_changes, NAMES + 1);
        /* Both bad events lack a name and a resourceVersion, so they are reported as one. */
        ck_assert_uint_eq(m.n_bad, 1);
        finish(&m);
}

/* A server that ends every watch immediately must not cause a busy loop. */
TEST(short_watches_back_off)
{
        struct model m = { .rng = { 1 } };

        open_client(&m);
        m.script_len = SCRIPT;
        for (unsigned i = 1; i < SCRIPT; i++)
                m.script[i] = END_AT_ONCE;
        start(&m);
        fake_run_for(&m.loop, 1500);
        /* The retries are 50-100, 100-200, 200-400, ... ms apart. */
        ck_assert_uint_le(count_in_targets(&m, "watch=1"), 6);
        ck_assert_uint_ge(count_in_targets(&m, "watch=1"), 3);
        ck_assert_uint_eq(m.n_states, 0);
        finish(&m);
}

/* Ways in which watches fail while lists work, caused by a role without the watch permission or by an
 * intermediary. */
static const enum fault watch_failures[] = { STATUS_403, STATUS_400, STATUS_429, STATUS_500, STATUS_504 };

TEST(polls_with_lists_when_watches_fail, .rows = ARRAY_LEN(watch_failures))
{
        struct model m = { .rng = { 1 }, .watch_fault = watch_failures[_i] };
        unsigned tries;

        open_client(&m);
        create_all_objects(&m);
        start(&m);
        fake_run_for(&m.loop, 60000);
        ck_assert_uint_eq(m.n_synced, 1);
        ck_assert_uint_le(count_lists(&m), 2);
        change_object(&m, 1, false);
        change_object(&m, 2, true);
        fake_run_for(&m.loop, 5 * 60000);
        ck_assert(cache_matches_server(&m));
        fake_run_for(&m.loop, 14 * 60000);
        tries = count_in_targets(&m, "watch=1");
        ck_assert_uint_le(count_lists(&m), 5); /* Within 20 minutes. */
        ck_assert_uint_le(tries, 20 * 60 / 2 + 10);
        ck_assert_uint_eq(m.n_states, 1); /* The failure is reported only once. */
        m.watch_fault = NO_FAULT;
        wait_for(&m, is_watching);
        ck_assert_uint_le(count_in_targets(&m, "watch=1"), tries + 1);
        ck_assert_uint_eq(m.n_states, 2);
        finish(&m);
}

/* With random faults and changes in any order, the cache ends up equal to the server, and no change is lost
 * or invented on the way. */
TEST(converges_under_random_faults, .rows = 12)
{
        struct model m = { .rng = { (uint64_t)_i }, .bookmarks = _i % 2, .retry_cap_ms = 30 };

        open_client(&m);
        m.random_faults = true;
        start(&m);
        for (unsigned i = 0; i < 60; i++) {
                change_object(&m, (int)rng_below(&m.rng, NAMES), rng_below(&m.rng, 3) == 0);
                if (rng_below(&m.rng, 8) == 0)
                        m.oldest_rv = m.rv - (unsigned)rng_below(&m.rng, 4);
                if (rng_below(&m.rng, 6) == 0)
                        end_watches(&m, rng_below(&m.rng, 2));
                flush_watches(&m);
                fake_run_for(&m.loop, (unsigned)rng_below(&m.rng, 20));
        }
        m.random_faults = false;
        wait_for(&m, cache_matches_server);
        ck_assert_uint_eq(m.n_synced, 1);
        finish(&m);
}
UNIT_MAIN(.virtual_clock = true, .timeout_s = 60);
