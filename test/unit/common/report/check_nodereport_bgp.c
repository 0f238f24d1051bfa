/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the BGP sessions in a node report, including what is left out when they do not fit. */
#include <string.h>

#include "common/report/nodereport.h"
#include "test/lib/unit.h"

static struct nodereport round_trip(struct arena *a, struct nodereport *r)
{
        CLEANUP(buf_fini) struct buf b = {};
        struct nodereport copy;

        nodereport_encode(&b, r);
        ck_assert_uint_le(b.len, NODEREPORT_BGP_MAX + strlen("{\"v\":4}"));
        ck_assert_int_eq(nodereport_decode(&copy, a, buf_str(&b)), 0);
        return copy;
}

TEST(all_keys_round_trip)
{
        static const char text[] =
                "{\"v\":7,\"bgp\":{\"mode\":\"frr\",\"starting\":true,\"nostatus\":true,\"expects\":true,\"paused\":true,\"problems\":[\"a\",\"b\"],\"sessions\":["
                "{\"n\":\"z\",\"s\":\"Established\",\"addr\":\"eth0\",\"since\":1,\"v4\":true,\"v6\":true,\"sent\":2,\"restart\":30,\"detect\":900,\"nodetect\":true,\"bfd\":\"Up\"},"
                "{\"n\":\"a\",\"s\":\"Down\",\"bfd\":\"Down\",\"err\":\"e\",\"warn\":\"w\"},{\"n\":\"b\",\"s\":\"Ignored\"}]}}";
        CLEANUP(arena_freep) struct arena *a = arena_new(16);
        CLEANUP(buf_fini) struct buf b = {};
        struct nodereport r;

        ck_assert_int_eq(nodereport_decode(&r, a, text), 0);
        nodereport_encode(&b, &r);
        ck_assert_str_eq(buf_str(&b), text);
}

TEST(unknown_state_carries_nothing)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(16);
        struct nodereport r;

        ck_assert_int_eq(
                nodereport_decode(&r, a,
                        "{\"v\":6,\"bgp\":{\"mode\":\"x\",\"sessions\":[7,{\"n\":\"r\",\"s\":\"New\",\"v4\":true,\"sent\":-1}]}}"),
                0);
        ck_assert(r.bgp.n_sessions == 1 && r.bgp.sessions[0].n_prefixes == 0);
        ck_assert(!nodereport_session_carries(r.bgp.sessions, IP_V4));
}

TEST(text_stays_valid)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(16);
        const char *problems[] = { "a\n\xff\"", arena_printf(a, "%0*d\xc3\xa9", NODEREPORT_TEXT_MAX - 1, 0) };
        struct nodereport r = { .version = "",
                .bgp = { .mode = "native", .problems = problems, .n_problems = 2 } };

        r = round_trip(a, &r);
        ck_assert_str_eq(r.bgp.problems[0], "a??\"");
        ck_assert_str_eq(r.bgp.problems[1] + NODEREPORT_TEXT_MAX - 2, "0...");
}

static const struct {
        size_t n, error_len;
        bool omits;
} sizes[] = { { 8, 400, false }, { 64, 131, false }, { 400, 0, false }, { 1000, 0, true } };

TEST(texts_give_way_before_sessions, .rows = ARRAY_LEN(sizes))
{
        CLEANUP(arena_freep) struct arena *a = arena_new(16);
        size_t n = sizes[_i].n;
        struct nodereport_session *v = arena_calloc(a, n, sizeof(*v));
        struct nodereport r = { .version = "", .bgp = { .mode = "native", .sessions = v, .n_sessions = n } };

        for (size_t i = 0; i < n; i++)
                v[i] = (struct nodereport_session){ .peer = arena_printf(a, "p%zu", i),
                        .state = NODEREPORT_SESSION_DOWN,
                        .error = arena_printf(a, "%0400d", 0) };
        v[n - 1] = (struct nodereport_session){ .peer = "z", .state = NODEREPORT_SESSION_ESTABLISHED };
        r = round_trip(a, &r);
        ck_assert_ptr_nonnull(nodereport_find_session(&r.bgp, "z"));
        ck_assert_uint_eq(strlen(nodereport_find_session(&r.bgp, "p0")->error), sizes[_i].error_len);
        ck_assert_uint_eq(r.bgp.n_sessions + r.bgp.n_omitted, n);
        ck_assert((r.bgp.n_omitted > 0) == sizes[_i].omits && !r.truncated);
}

UNIT_MAIN();
