/* SPDX-License-Identifier: Apache-2.0 */
/* Tests platform-dependent properties: the width of time_t and off_t, and whether libraries use the same
 * struct layouts as this program. */
#include <check.h>
#include <string.h>
#include <sys/types.h>
#include <time.h>
#include <uv.h>

#include "common/base/buf.h"
#include "common/http/parser.h"
#include "controller/webhook/cert.h"
#include "test/lib/unit.h"

constexpr int64_t YEAR_2100 = 4102444800; /* Friday, January 1, 2100. */

TEST(time_and_offsets_have_64_bits)
{
        ck_assert_uint_eq(sizeof(time_t), 8);
        ck_assert_uint_eq(sizeof(off_t), 8);
}

/* uv_fs_t contains an off_t. If libuv was compiled with a different off_t width, libuv would write past the
 * end of this program's structs. */
TEST(libuv_struct_sizes_match)
{
#define SAME(KIND, type) ck_assert_uint_eq(uv_req_size(UV_##KIND), sizeof(uv_##type##_t));
        UV_REQ_TYPE_MAP(SAME)
#undef SAME
#define SAME(KIND, type) ck_assert_uint_eq(uv_handle_size(UV_##KIND), sizeof(uv_##type##_t));
        UV_HANDLE_TYPE_MAP(SAME)
#undef SAME
}

TEST(http_dates_after_2038)
{
        CLEANUP(buf_fini) struct buf out = {};

        http_response_head(&out, 200, nullptr, 0, true, YEAR_2100);
        ck_assert(buf_ok(&out));
        ck_assert_msg(strstr(out.p, "Date: Fri, 01 Jan 2100 00:00:00 GMT\r\n"), "%s", out.p);
}

TEST(certificates_after_2038)
{
        const struct cert_params terms = { .dns = "a.b.svc", .now_s = YEAR_2100, .lifetime_s = 1000000 };
        CLEANUP(cert_set_fini) struct cert_set s = {};
        struct cert_result v;

        ck_assert_int_eq(cert_generate(&s, &(struct cert_set){}, CERT_RENEW_ALL, &terms, 1), 0);
        cert_validate(&v, &s, &terms);
        ck_assert_int_eq(v.renewal, CERT_RENEW_NONE);
        ck_assert_int_eq(v.not_after_s, YEAR_2100 + 1000000);
        ck_assert(cert_is_trusted(s.ca_crt, s.tls_crt, YEAR_2100) &&
                !cert_is_trusted(s.ca_crt, s.tls_crt, INT32_MAX));
}

UNIT_MAIN(.timeout_s = 60);
