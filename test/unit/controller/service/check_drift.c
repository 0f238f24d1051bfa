/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the content hashes and the detection of write conflicts. */
#include "controller/service/drift.h"

#include "test/lib/kube/objects.h"
#include "test/lib/unit.h"

static uint64_t inputs_hash(const char *meta, const char *spec, const char *status)
{
        struct object *o =
                object_make(service_decode, &(struct object_text){ "d", "x", 1, meta, spec, status });
        uint64_t h = drift_hash_inputs(service_of(o));

        object_free(o);
        return h;
}

/* The controller's own writes must not look like an edit by the user. */
TEST(inputs_hash_ignores_controller_writes)
{
        const char *lb = "'type':'LoadBalancer','clusterIPs':['10.96.0.1'],'ports':[{'port':80}]";
        uint64_t h = inputs_hash("'annotations':{'metallb.io/x':'b'}", lb, nullptr);

        ck_assert(h ==
                inputs_hash("'annotations':{'metallb.io/x':'b','metallb.io/ip-allocated-from-pool':'p'}", lb,
                        "'loadBalancer':{'ingress':[{'ip':'10.0.0.1'}]}"));
        ck_assert(h != inputs_hash("'annotations':{'metallb.io/x':'c'}", lb, nullptr));
        ck_assert(h != inputs_hash("'annotations':{'metallb.io/x':'b'},'labels':{'a':'b'}", lb, nullptr));
        ck_assert(h != inputs_hash("'annotations':{'metallb.io/x':'b'}", "'type':'ClusterIP'", nullptr));
}

#define HAS(ip) "'loadBalancer':{'ingress':[{'ip':'" ip "','ipMode':'VIP'}]}"
#define POOL    "'annotations':{'" PLAN_POOL_ANNOTATION "':'p'}"

struct attempt {
        const char *meta, *status; /* The stored Service. */
        const char *ip; /* The IP to write, or nullptr. */
        bool writes_pool;
};

/* Checks the write at *@now_ms, advances the time by its delay, and records it. */
static struct drift_verdict attempt_write(struct drift_tracker *f, struct attempt at, uint64_t *now_ms)
{
        const struct patch_announced keep = { .action = PATCH_KEEP };
        const struct service_ingress in = { .ip = at.ip, .hostname = "", .ip_mode = "" };
        const struct plan p = { .ingress = &in,
                .n_ingress = 1,
                .ingress_differs = at.ip != nullptr,
                .pool = "p",
                .pool_differs = at.writes_pool };
        struct object *o = object_make(
                service_decode, &(struct object_text){ "d", "x", 1, at.meta, nullptr, at.status });
        struct drift_write w = drift_describe_write(service_of(o), &p, &keep);
        struct drift_verdict verdict = drift_check_write(f, service_of(o), &w, *now_ms), again;

        again = drift_check_write(f, service_of(o), &w, *now_ms);
        ck_assert_uint_eq(again.wait_ms, verdict.wait_ms);
        ck_assert_int_eq(again.new_conflict, DRIFT_CONFLICT_NONE);
        *now_ms += verdict.wait_ms;
        ck_assert_uint_eq(drift_check_write(f, service_of(o), &w, *now_ms).wait_ms, 0);
        drift_record_write(f, &w, *now_ms);
        object_free(o);
        return verdict;
}

static const struct attempt restore_ip = { POOL, HAS("10.0.0.9"), "10.0.0.1", false },
                            restore_pool = { nullptr, HAS("10.0.0.1"), nullptr, true };

/* Repeats a write that is always reverted, and checks its backoff from the start. */
static void assert_backs_off(
        struct drift_tracker *f, struct attempt at, enum drift_conflict conflict, uint64_t *now_ms)
{
        static const uint64_t delays_s[] = { 0, 0, 0, 0, 1, 2, 4, 8, 16, 32, 60, 60 };

        for (size_t i = 0; i < ARRAY_LEN(delays_s); i++) {
                struct drift_verdict verdict = attempt_write(f, at, now_ms);

                ck_assert_uint_le(verdict.wait_ms, delays_s[i] * 1000);
                ck_assert_uint_ge(verdict.wait_ms, delays_s[i] * 800);
                ck_assert_int_eq(verdict.new_conflict, i == 4 ? conflict : DRIFT_CONFLICT_NONE);
        }
}

TEST(own_changes_are_not_reverts)
{
        const struct attempt there = { nullptr, HAS("10.0.0.1"), "10.0.0.2", false },
                             back = { nullptr, HAS("10.0.0.2"), "10.0.0.1", false };
        struct drift_tracker f = {};
        uint64_t now_ms = 1000;

        for (int i = 0; i < 40; i++) {
                struct drift_verdict verdict = attempt_write(&f, i % 2 ? back : there, &now_ms);

                ck_assert_uint_eq(verdict.wait_ms, i < 30 ? 0 : 2000);
                ck_assert_int_eq(verdict.new_conflict, DRIFT_CONFLICT_NONE);
        }
}

TEST(each_part_has_its_own_backoff)
{
        struct drift_tracker f = {};
        uint64_t now_ms = UINT32_MAX - 5000; /* The stored times wrap around. */

        assert_backs_off(&f, restore_pool, DRIFT_CONFLICT_ANNOTATION, &now_ms);
        ck_assert_uint_eq(
                attempt_write(&f, (struct attempt){ nullptr, nullptr, "10.0.0.2", true }, &now_ms).wait_ms,
                0);
        ck_assert_uint_gt(attempt_write(&f, restore_pool, &now_ms).wait_ms, 40000);
        assert_backs_off(&f, restore_ip, DRIFT_CONFLICT_INGRESS, &now_ms);
}

/* The controller alternates between two contents, and both are reverted. */
TEST(alternating_content_backs_off)
{
        struct drift_tracker f = {};
        uint64_t now_ms = 1000;

        for (int i = 0; i < 10; i++) {
                const struct attempt at = { nullptr, nullptr, i % 2 ? "10.0.0.1" : "10.0.0.2", false };

                ck_assert_int_eq(attempt_write(&f, at, &now_ms).wait_ms > 0, i >= 5);
        }
}

/* The backoff ends if a write lasts for a minute, whatever is written next, or if the owner edits the Service. */
TEST(backoff_ends, .rows = 3)
{
        struct attempt at = restore_ip;
        struct drift_tracker f = {};
        uint64_t now_ms = 1000;

        assert_backs_off(&f, at, DRIFT_CONFLICT_INGRESS, &now_ms);
        if (_i == 0)
                at.meta = "'labels':{'a':'b'}";
        else
                now_ms += 60001;
        if (_i == 2)
                at.ip = "10.0.0.2";
        for (int i = 0; i < 3; i++)
                ck_assert_uint_eq(attempt_write(&f, at, &now_ms).wait_ms, 0);
}

/* Of 40 writes in each of two minutes, the first five or six follow an edit. */
TEST(six_edits_in_one_minute_are_frequent, .first_row = 5, .rows = 7)
{
        static const char *const labels[] = { "'labels':{'a':'0'}", "'labels':{'a':'1'}" };
        struct drift_tracker f = {};
        uint64_t now_ms = 100000;
        unsigned n_reports = 0, n_edits = 0;

        for (int i = 0; i < 80; i++) {
                char ip[IP_TEXT_MAX];

                now_ms += i == 40 ? 60000 : 0;
                n_edits += i % 40 < _i;
                (void)snprintf(ip, sizeof(ip), "10.0.0.%d", i);
                n_reports += attempt_write(
                                     &f, (struct attempt){ labels[n_edits % 2], nullptr, ip, false }, &now_ms)
                                     .new_conflict == DRIFT_CONFLICT_REQUEST;
        }
        ck_assert_uint_eq(n_reports, _i == 6 ? 2 : 0);
}

UNIT_MAIN();
