/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of common/kube/confstate.h against a fake API server: which writes are sent, and how failures are
 * handled. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/json.h"
#include "common/kube/confstate.h"
#include "common/runtime/log.h"
#include "test/lib/kube/connect.h"
#include "test/lib/kube/fake_http.h"
#include "test/lib/kube/fake_kube.h"
#include "test/lib/unit.h"

#define STATES "/apis/metallb.io/v1beta1/namespaces/lb/configurationstates"

struct fixture {
        uv_loop_t loop;
        struct fake_kube *api;
        struct kube *kube;
        struct confstate *state;
        unsigned n_closed;
        const char *want; /* The writes that the test is waiting for. */
};

static void on_closed(void *ctx)
{
        struct fixture *r = ctx;

        r->n_closed++;
}

static void fixture_init_with(struct fixture *r, const struct confstate_conf *with)
{
        struct confstate_conf state = *with;

        *r = (struct fixture){};
        log_set_fd(open("/dev/null", O_WRONLY));
        ck_assert_int_eq(uv_loop_init(&r->loop), 0);
        r->api = fake_kube_new(&r->loop);
        r->kube = connect_kube(&r->loop, fake_kube_url(r->api), nullptr, nullptr);
        state.kube = r->kube;
        state.ns = "lb";
        ck_assert_int_eq(confstate_new(&r->state, &r->loop, &state), 0);
}

static void fixture_init(struct fixture *r, const char *node)
{
        fixture_init_with(r, &(struct confstate_conf){ .node = node });
}

static bool state_closed(void *ctx)
{
        return ((struct fixture *)ctx)->n_closed == 1;
}

static void fixture_fini(struct fixture *r)
{
        confstate_close(r->state, on_closed, r);
        ck_assert(fake_run_until(&r->loop, state_closed, r));
        kube_close(r->kube, on_closed, r);
        fake_kube_close(r->api);
        fake_finish_loop(&r->loop);
        ck_assert_uint_eq(r->n_closed, 2);
}

static bool has_written(void *ctx)
{
        struct fixture *r = ctx;

        return strcmp(fake_kube_writes(r->api), r->want) == 0;
}

static void expect_writes(struct fixture *r, const char *want)
{
        r->want = want;
        ck_assert_msg(fake_run_until(&r->loop, has_written, r), "wrote \"%s\", not \"%s\"",
                fake_kube_writes(r->api), want);
        fake_run_for(&r->loop, 100); /* Check that no further write follows. */
        ck_assert_str_eq(fake_kube_writes(r->api), want);
        fake_kube_reset_writes(r->api);
}

static const char *field(struct fixture *r, const char *name, const char *path)
{
        return json_str_at(fake_kube_get(r->api, STATES, name), path, "(none)");
}

static const cJSON *condition(struct fixture *r, const char *name)
{
        return cJSON_GetArrayItem(json_at(fake_kube_get(r->api, STATES, name), "status.conditions"), 0);
}

TEST(creates_object_and_writes_only_changes)
{
        struct fixture r;
        char when[64];

        fixture_init(&r, "n1");
        confstate_set_owner(r.state, "speaker-x", "pod-uid");
        expect_writes(&r, "POST configurationstates; ");
        ck_assert_str_eq(cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(
                                 json_at(fake_kube_get(r.api, STATES, "speaker-n1"), "metadata.labels"),
                                 "metallb.io/node-name")),
                "n1");
        confstate_report(r.state, CONFSTATE_VALID, "");
        expect_writes(&r, "PATCH configurationstates/status; ");
        ck_assert_str_eq(field(&r, "speaker-n1", "status.result"), "Valid");
        ck_assert_ptr_null(json_at(fake_kube_get(r.api, STATES, "speaker-n1"), "status.errorSummary"));
        ck_assert_str_eq(json_str_at(condition(&r, "speaker-n1"), "type", ""), "configReconcilerValid");
        ck_assert_str_eq(json_str_at(condition(&r, "speaker-n1"), "status", ""), "True");
        ck_assert_str_eq(json_str_at(condition(&r, "speaker-n1"), "reason", ""), "Reconciled");
        confstate_report(r.state, CONFSTATE_VALID, "");
        expect_writes(&r, "");

        confstate_report(r.state, CONFSTATE_INVALID, "pool \"a\": bad\npool \"b\": worse");
        expect_writes(&r, "PATCH configurationstates/status; ");
        ck_assert_str_eq(field(&r, "speaker-n1", "status.result"), "Invalid");
        ck_assert_str_eq(field(&r, "speaker-n1", "status.errorSummary"),
                "configuration error: pool \"a\": bad\npool \"b\": worse");
        ck_assert_str_eq(json_str_at(condition(&r, "speaker-n1"), "reason", ""), "ConfigurationError");
        (void)snprintf(
                when, sizeof(when), "%s", json_str_at(condition(&r, "speaker-n1"), "lastTransitionTime", ""));

        /* A different error changes the message, but not lastTransitionTime. */
        fake_run_for(&r.loop, 1100);
        confstate_report(r.state, CONFSTATE_INVALID, "pool \"b\": worse");
        expect_writes(&r, "PATCH configurationstates/status; ");
        ck_assert_str_eq(json_str_at(condition(&r, "speaker-n1"), "lastTransitionTime", ""), when);
        confstate_report(r.state, CONFSTATE_UNKNOWN, "");
        expect_writes(&r, "PATCH configurationstates/status; ");
        ck_assert_str_eq(field(&r, "speaker-n1", "status.result"), "Unknown");
        ck_assert_ptr_null(condition(&r, "speaker-n1"));
        fixture_fini(&r);
}

static const char *annotation(struct fixture *r)
{
        const cJSON *all = json_at(fake_kube_get(r->api, STATES, "speaker-n1"), "metadata.annotations"), *a;

        a = cJSON_GetObjectItemCaseSensitive(all, "metallb.io/node-report");
        return a ? a->valuestring : "(none)";
}

TEST(annotation_is_written_on_change)
{
        struct fixture r;

        fixture_init(&r, "n1");
        confstate_annotate(r.state, "metallb.io/node-report", "{\"v\":1}");
        expect_writes(&r, "POST configurationstates; ");
        ck_assert_str_eq(annotation(&r), "{\"v\":1}");
        confstate_annotate(r.state, "metallb.io/node-report", "{\"v\":1}");
        expect_writes(&r, "");
        confstate_annotate(r.state, "metallb.io/node-report", "{\"v\":2}");
        expect_writes(&r, "PATCH configurationstates; ");
        ck_assert_str_eq(annotation(&r), "{\"v\":2}");
        confstate_report(r.state, CONFSTATE_VALID, "");
        expect_writes(&r, "PATCH configurationstates/status; ");
        ck_assert_str_eq(annotation(&r), "{\"v\":2}");
        fixture_fini(&r);
}

TEST(repairs_external_changes)
{
        static const char *const uids[] = { "x", "y", "u" };
        const cJSON *owners;
        struct fixture r;

        fixture_init(&r, nullptr);
        confstate_report(r.state, CONFSTATE_VALID, "");
        expect_writes(&r, "POST configurationstates; PATCH configurationstates/status; ");
        ck_assert_str_eq(json_str_at(condition(&r, "controller"), "type", ""), "poolReconcilerValid");
        fake_kube_remove(r.api, STATES, "lb", "controller");
        expect_writes(&r, "POST configurationstates; PATCH configurationstates/status; ");
        fake_kube_put(r.api, STATES, "{\"metadata\":{\"name\":\"controller\",\"namespace\":\"lb\"}}");
        expect_writes(&r, "PATCH configurationstates; PATCH configurationstates/status; ");
        confstate_set_owner(r.state, "p", "u");
        expect_writes(&r, "PATCH configurationstates; ");
        ck_assert_str_eq(json_str_at(cJSON_GetArrayItem(json_at(fake_kube_get(r.api, STATES, "controller"),
                                                                "metadata.ownerReferences"),
                                             0),
                                 "uid", ""),
                "u");
        /* Other Pods own the object too, for example a surge Pod or upstream MetalLB's Pod. Their owner
         * references must be kept. */
        fake_kube_put(r.api, STATES,
                "{\"metadata\":{\"name\":\"controller\",\"namespace\":\"lb\",\"labels\":{\"metallb.io/component-type\":"
                "\"controller\"},\"ownerReferences\":[{\"kind\":\"Pod\",\"uid\":\"x\"},{\"kind\":\"Pod\",\"uid\":\"y\"}]},"
                "\"status\":{\"result\":\"Valid\",\"errorSummary\":\"\",\"conditions\":[{\"type\":\"poolReconcilerValid\","
                "\"status\":\"True\",\"reason\":\"Reconciled\",\"message\":\"\",\"lastTransitionTime\":"
                "\"2020-01-01T00:00:00Z\"}]}}");
        expect_writes(&r, "PATCH configurationstates; ");
        owners = json_at(fake_kube_get(r.api, STATES, "controller"), "metadata.ownerReferences");
        for (int i = 0; i < 3; i++)
                ck_assert_str_eq(json_str_at(cJSON_GetArrayItem(owners, i), "uid", ""), uids[i]);
        ck_assert_int_eq(cJSON_GetArraySize(owners), 3);
        fixture_fini(&r);
}

/* A controller that only serves webhooks sets the result to Unknown if there is none, and does not overwrite
 * the result of another controller. */
TEST(skips_validation_only_sets_missing_result)
{
        struct fixture r;

        fixture_init_with(&r, &(struct confstate_conf){ .skips_validation = true });
        expect_writes(&r, "POST configurationstates; PATCH configurationstates/status; ");
        ck_assert_str_eq(field(&r, "controller", "status.result"), "Unknown");
        fake_kube_put(r.api, STATES,
                "{\"metadata\":{\"name\":\"controller\",\"namespace\":\"lb\",\"labels\":{\"metallb.io/component-type\":"
                "\"controller\"}},\"status\":{\"result\":\"Valid\"}}");
        expect_writes(&r, "");
        fixture_fini(&r);
}

TEST(restart_writes_nothing)
{
        struct fixture r;

        fixture_init(&r, "n1");
        fake_kube_put(r.api, STATES,
                "{\"metadata\":{\"name\":\"speaker-n1\",\"namespace\":\"lb\",\"labels\":{\"metallb.io/component-type\":"
                "\"speaker\",\"metallb.io/node-name\":\"n1\"},\"ownerReferences\":[{\"uid\":\"u\"}]},\"status\":{"
                "\"result\":\"Valid\",\"errorSummary\":\"\",\"conditions\":[{\"type\":\"configReconcilerValid\","
                "\"status\":\"True\",\"reason\":\"Reconciled\",\"message\":\"\",\"lastTransitionTime\":"
                "\"2020-01-01T00:00:00Z\"}]}}");
        confstate_set_owner(r.state, "p", "u");
        confstate_report(r.state, CONFSTATE_VALID, "");
        fake_run_for(&r.loop, 300);
        expect_writes(&r, "");
        fixture_fini(&r);
}

/* If the watch lags behind the responses, the stale cache must not cause duplicate writes. */
TEST(slow_watch_causes_no_duplicate_write)
{
        struct fixture r;

        fixture_init(&r, "n1");
        expect_writes(&r, "POST configurationstates; ");
        fake_kube_pause_watches(r.api, true);
        confstate_report(r.state, CONFSTATE_VALID, "");
        expect_writes(&r, "PATCH configurationstates/status; ");
        confstate_report(r.state, CONFSTATE_INVALID, "x");
        expect_writes(&r, "");
        fake_kube_pause_watches(r.api, false);
        expect_writes(&r, "PATCH configurationstates/status; ");
        fixture_fini(&r);
}

static const int failures[] = { 500, 503, 429, 409, 422, 403 };

TEST(failed_write_is_retried, .rows = ARRAY_LEN(failures))
{
        struct fixture r;

        fixture_init(&r, "n1");
        fake_kube_fail(r.api, "POST", "configurationstates", failures[_i], 1);
        confstate_report(r.state, CONFSTATE_VALID, "");
        expect_writes(
                &r, "POST configurationstates; POST configurationstates; PATCH configurationstates/status; ");
        fixture_fini(&r);
}

static FILE *log_begin(void)
{
        FILE *log = tmpfile();

        log_set_fd(fileno(log));
        return log;
}

/* Returns what has been logged since log_begin(). */
static const char *log_end(FILE *log)
{
        static char text[4096];

        rewind(log);
        text[fread(text, 1, sizeof(text) - 1, log)] = '\0';
        log_set_fd(open("/dev/null", O_WRONLY));
        ck_assert_int_eq(fclose(log), 0);
        return text;
}

/* Cases: writes are denied temporarily (0), writes are denied permanently (1), reads are denied permanently
 * (2). */
TEST(only_missing_permission_is_logged, .rows = 3)
{
        static const char *const methods[] = { "POST", "POST", "GET" };
        const char *text, *hint;
        struct fixture r;
        FILE *log;

        fixture_init(&r, "n1");
        log = log_begin();
        fake_kube_open_authorized_watch(r.kube);
        fake_kube_fail(r.api, methods[_i], "configurationstates", 403, _i == 0 ? 3 : 1000);
        confstate_report(r.state, CONFSTATE_VALID, "");
        fake_run_for(&r.loop, 10 * 60000);
        text = log_end(log);
        hint = strstr(text, "rbac.create=true");
        ck_assert_msg((hint != nullptr) == (_i > 0) && !(hint && strstr(hint + 1, "rbac.")), "%s", text);
        fixture_fini(&r);
}

/* The object is deleted while its status (0, 2) or its annotation (1, 3) is updated. The watch shows that at once (0, 1), or
 * only after the object has been created again (2, 3). */
TEST(object_deleted_during_an_update_is_created_again_without_a_warning, .rows = 4)
{
        struct fixture r;
        FILE *log;

        fixture_init(&r, "n1");
        log = log_begin();
        expect_writes(&r, "POST configurationstates; ");
        for (int round = 0; round < 2; round++) {
                const char *text = round == 0 ? "first" : "second";

                fake_kube_pause_watches(r.api, true);
                fake_kube_remove(r.api, STATES, "lb", "speaker-n1");
                if (_i % 2 == 0)
                        confstate_report(r.state, CONFSTATE_INVALID, text);
                else
                        confstate_annotate(r.state, "metallb.io/node-report", text);
                expect_writes(&r,
                        _i % 2 == 0 ? "PATCH configurationstates/status; " : "PATCH configurationstates; ");
                fake_kube_pause_watches(r.api, _i >= 2);
                fake_run_for(&r.loop, 5000);
                ck_assert_ptr_nonnull(fake_kube_get(r.api, STATES, "speaker-n1"));
                fake_kube_pause_watches(r.api, false);
                fake_run_for(&r.loop, 5000);
                ck_assert_ptr_nonnull(strstr(
                        _i % 2 == 0 ? field(&r, "speaker-n1", "status.errorSummary") : annotation(&r), text));
                fake_kube_reset_writes(r.api);
        }
        ck_assert_str_eq(log_end(log), "");
        fixture_fini(&r);
}

/* Another process had created the object first, long before. */
TEST(earlier_conflict_does_not_turn_a_deletion_into_a_warning)
{
        struct fixture r;
        FILE *log;

        fixture_init(&r, nullptr);
        log = log_begin();
        fake_kube_fail(r.api, "POST", "configurationstates", 409, 1);
        expect_writes(&r, "POST configurationstates; ");
        fake_kube_put(r.api, STATES,
                "{\"metadata\":{\"name\":\"controller\",\"namespace\":\"lb\",\"labels\":{\"metallb.io/component-type\":"
                "\"controller\"}}}");
        fake_run_for(&r.loop, 5000);
        fake_kube_remove(r.api, STATES, "lb", "controller");
        confstate_report(r.state, CONFSTATE_VALID, "");
        expect_writes(&r,
                "PATCH configurationstates/status; POST configurationstates; PATCH configurationstates/status; ");
        ck_assert_str_eq(log_end(log), "");
        fixture_fini(&r);
}

/* The CRD is missing at startup (0), has been deleted although the watch does not show that (1), or lacks the status
 * subresource (2). */
TEST(missing_crd_is_logged_once, .rows = 3)
{
        const char *text, *hint;
        struct fixture r;
        FILE *log;

        fixture_init(&r, "n1");
        log = log_begin();
        if (_i == 0)
                fake_kube_fail(r.api, "GET", "configurationstates", 404, 1000);
        else
                expect_writes(&r, "POST configurationstates; ");
        if (_i > 0)
                fake_kube_fail(r.api, "PATCH", "/status", 404, 1000);
        confstate_report(r.state, CONFSTATE_VALID, "");
        if (_i == 1) {
                expect_writes(&r, "PATCH configurationstates/status; ");
                fake_kube_fail(r.api, "POST", "configurationstates", 404, 1000);
        }
        fake_run_for(&r.loop, 10 * 60000);
        text = log_end(log);
        hint = strstr(text, "the CRD is not installed");
        ck_assert_msg(hint && !strstr(hint + 1, "the CRD is not installed"), "%s", text);
        fixture_fini(&r);
}

static unsigned n_patches(struct fixture *r)
{
        unsigned n = 0;

        for (const char *p = fake_kube_writes(r->api); (p = strstr(p, "PATCH")); p++)
                n++;
        return n;
}

/* A policy reverts the write: the response is 200, but the object is unchanged. */
TEST(reverted_write_backs_off, .rows = 2)
{
        struct fixture r;

        fixture_init(&r, "n1");
        confstate_annotate(r.state, "metallb.io/node-report", "{\"v\":1}");
        expect_writes(&r, "POST configurationstates; ");
        fake_kube_fail(r.api, "PATCH", _i ? "status" : "speaker-n1", 200, 1000);
        if (_i)
                confstate_report(r.state, CONFSTATE_VALID, "");
        else
                confstate_annotate(r.state, "metallb.io/node-report", "{\"v\":2}");
        fake_run_for(&r.loop, 60000);
        ck_assert_uint_ge(n_patches(&r), 5);
        ck_assert_uint_le(n_patches(&r), 9);
        fake_kube_reset_writes(r.api);
        /* Reporting the same state does not end the backoff, but a new desired state does. */
        if (_i)
                confstate_report(r.state, CONFSTATE_VALID, "");
        fake_run_for(&r.loop, 100);
        ck_assert_str_eq(fake_kube_writes(r.api), "");
        fake_kube_fail(r.api, "PATCH", "", 0, 0);
        confstate_annotate(r.state, "metallb.io/node-report", "{\"v\":3}");
        expect_writes(&r,
                _i ? "PATCH configurationstates; PATCH configurationstates/status; "
                   : "PATCH configurationstates; ");
        fixture_fini(&r);
}

TEST(long_message_is_truncated_at_character_boundary)
{
        struct fixture r;
        char *text = malloc(40001);
        const char *message;

        fixture_init(&r, "n1");
        for (size_t i = 0; i < 40000; i += 2)
                memcpy(text + i, "\xc3\xa4", 2);
        memcpy(text, "x", 1); /* Shift the text so that the size limit falls inside a multi-byte character. */
        text[1] = 'x';
        text[2] = 'x';
        memmove(text + 3, text + 4, 40000 - 4);
        text[39999] = '\0';
        confstate_report(r.state, CONFSTATE_INVALID, text);
        expect_writes(&r, "POST configurationstates; PATCH configurationstates/status; ");
        message = json_str_at(condition(&r, "speaker-n1"), "message", "");
        ck_assert_uint_lt(strlen(message), 30100);
        ck_assert_uint_gt(strlen(message), 29900);
        ck_assert_ptr_null(strstr(message, "\xef\xbf\xbd"));
        free(text);
        fixture_fini(&r);
}

/* Closing after any number of loop iterations calls the callback once and leaves no handle open. */
TEST(closes_at_any_step, .rows = 30)
{
        struct fixture r;

        fixture_init(&r, "n1");
        confstate_set_owner(r.state, "p", "u");
        confstate_report(r.state, CONFSTATE_INVALID, "x");
        for (int i = 0; i < _i * 3; i++)
                (void)uv_run(&r.loop, UV_RUN_NOWAIT);
        fixture_fini(&r);
}

UNIT_MAIN(.virtual_clock = true, .timeout_s = 30);
