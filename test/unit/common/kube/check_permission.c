/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of common/kube/permission.h: when a permission counts as missing, and which messages are RBAC
 * denials. */
#include "common/kube/permission.h"
#include "test/lib/unit.h"

/* Each character of `results` stands for one second: 'r' is a denial while other requests are granted, 'a' is
 * a denial of all requests, 'g' is a grant, 'd' is a request without a response, and a space is no request.
 * The last character must be 'r' or 'a'. */
static const struct {
        const char *name, *results;
        unsigned times; /* Number of times that the sequence is played. */
        bool is_missing; /* Expected result after the last character. */
} cases[] = {
        { "once", "r", 1, false },
        { "for 29 s", "r", 30, false },
        { "for 30 s", "r", 31, true },
        { "seldom asked for", "r                             r", 1, true },
        { "granted in between", "rrrrrrrrrrrrrrrrrrrrgrrrrrrrrrrrrrrrrrrrr", 1, false },
        { "minutes after the server was started",
                "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaar", 5, false },
        { "no right at all, for 599 s", "a", 600, false },
        { "no right at all, for 600 s", "a", 601, true },
        { "no right at all after an outage", "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaada",
                20, false },
        { "known late", "aaaaaaaaaarrrrrrrrrrrrrrrrrrrrrrrrrrrrrrr", 1, true },
        { "with a gap", "rrrrrrrrrrrrrrrrrrrrdrrrrrrrrrrrrrrrrrrrr", 1, false },
        { "worked before", "grrrrrrrrrrrrrrrrrrrrrrrrrrrrrrrrrrrrrrrrrrrrrrrrr", 1, false },
};

TEST(missing_permission_follows_from_history, .rows = ARRAY_LEN(cases))
{
        struct permission_state r = {};
        bool is_missing = false;
        uint64_t now_ms = 1000;

        for (unsigned i = 0; i < cases[_i].times; i++) {
                for (const char *p = cases[_i].results; *p != '\0'; p++, now_ms += 1000) {
                        if (*p == 'r')
                                is_missing = permission_note_denied(&r, now_ms);
                        else if (*p == 'g')
                                permission_note_granted(&r);
                        else if (*p == 'a')
                                is_missing = permission_note_all_denied(&r, now_ms);
                        else if (*p == 'd')
                                permission_note_inconclusive(&r);
                }
        }
        ck_assert_msg(is_missing == cases[_i].is_missing, "%s", cases[_i].name);
}

TEST(revoked_permission_takes_ten_minutes)
{
        struct permission_state r = {};

        permission_note_granted(&r);
        ck_assert(!permission_note_denied(&r, 5000));
        ck_assert(!permission_note_denied(&r, 604999));
        /* The gap is not counted, but the time accumulated so far is kept. */
        permission_note_inconclusive(&r);
        ck_assert(!permission_note_denied(&r, 700000));
        ck_assert(permission_note_denied(&r, 700001));
        permission_note_granted(&r);
        ck_assert(!permission_note_denied(&r, 700002));
}

TEST(denied_request_is_deferred_for_long_only_if_the_permission_is_missing)
{
        struct permission_state r = {};

        ck_assert(!permission_defer(&r, 1000));
        ck_assert_uint_eq(r.retry_ms, 6000);
        ck_assert(permission_defer(&r, 31000));
        ck_assert_uint_eq(r.retry_ms, 631000);
        permission_note_granted(&r);
        ck_assert_uint_eq(r.retry_ms, 0);
}

static const struct {
        const char *message;
        bool is_rbac;
} denials[] = {
        { "ipaddresspools.metallb.io \"p\" is forbidden: User \"system:serviceaccount:lb:controller\" cannot patch resource "
          "\"ipaddresspools/status\" in API group \"metallb.io\" in the namespace \"lb\"",
                true },
        { "nodes is forbidden: User \"u\" cannot list resource \"nodes\" in API group \"\" at the cluster scope: RBAC: "
          "clusterrole.rbac.authorization.k8s.io \"x\" not found",
                true },
        { "forbidden: User \"u\" cannot get path \"/metrics\"", true },
        { "admission webhook \"policy.example\" denied the request: no", false },
        { "admission webhook \"w\" denied the request: pods is forbidden: User \"w\" cannot list resource \"pods\"",
                false },
        { "services \"a\" is forbidden: ValidatingAdmissionPolicy 'p' with binding 'b' denied request: User \"u\" cannot",
                false },
        { "events \"e\" is forbidden: exceeded quota: q, requested: count/events=1, used: count/events=1",
                false },
        { "events \"e\" is forbidden: unable to create new content in namespace n because it is being terminated",
                false },
        { "HTTP status 403", false },
        { ": User \"", false },
        { "", false },
};

TEST(rbac_denial_is_recognized_by_message, .rows = ARRAY_LEN(denials))
{
        ck_assert_msg(permission_is_rbac_denial(denials[_i].message) == denials[_i].is_rbac, "%s",
                denials[_i].message);
}

UNIT_MAIN();
