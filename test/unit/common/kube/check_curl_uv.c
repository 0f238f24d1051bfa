/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that neither a hanging DNS lookup nor continuous work blocks the event loop. This file replaces libc's resolver, so no
 * query is sent. */
#include "common/kube/curl_uv.h"

#include <netdb.h>
#include <stdatomic.h>
#include <unistd.h>

#include "test/lib/kube/fake_http.h"
#include "test/lib/unit.h"

/* Older versions always wait for the resolver; see docs/development/building.md. */
#define CAN_ABANDON_LOOKUPS CURL_AT_LEAST_VERSION(7, 87, 0)
constexpr int HANG_MS = 20000;

static atomic_bool hangs, has_timed_out;
static atomic_uint n_started, n_finished;

int getaddrinfo(const char *, const char *, const struct addrinfo *, struct addrinfo **)
{
        n_started++;
        for (unsigned ms = 0; hangs && ms < HANG_MS; ms++)
                (void)usleep(1000);
        if (hangs)
                has_timed_out = true;
        n_finished++;
        return EAI_FAIL;
}

/* In a static link, libc's function would bring a second getaddrinfo() with it. */
void freeaddrinfo(struct addrinfo *)
{
}

static bool lookup_has_started(void *)
{
        return n_started > 0;
}

static bool lookups_have_finished(void *)
{
        return n_finished == n_started;
}

static void on_done(void *, CURL *, CURLcode code)
{
        ck_assert_int_eq(code, CURLE_COULDNT_RESOLVE_HOST);
}

static CURL *start_transfer(struct curl_uv *cu)
{
        CURL *easy = curl_easy_init();

        ck_assert_int_eq(curl_easy_setopt(easy, CURLOPT_URL, "http://api.invalid/"), CURLE_OK);
        ck_assert_int_eq(curl_easy_setopt(easy, CURLOPT_PROXY, ""), CURLE_OK);
#if CAN_ABANDON_LOOKUPS
        ck_assert_int_eq(curl_easy_setopt(easy, CURLOPT_QUICK_EXIT, 1L), CURLE_OK); /* As in transport.c. */
#endif
        ck_assert(curl_uv_prepare(cu, easy));
        ck_assert_int_eq(curl_uv_add(cu, easy), 0);
        return easy;
}

TEST(reset_does_not_wait_for_a_lookup)
{
        struct curl_uv *cu;
        uv_loop_t loop;
        CURL *easy;

        hangs = CAN_ABANDON_LOOKUPS;
        ck_assert_int_eq(curl_global_init(CURL_GLOBAL_DEFAULT), CURLE_OK);
        ck_assert_int_eq(uv_loop_init(&loop), 0);
        ck_assert_int_eq(curl_uv_new(&cu, &loop, on_done, nullptr), 0);
        curl_uv_start(cu);
        easy = start_transfer(cu);
        ck_assert(fake_run_until(&loop, lookup_has_started, nullptr));
        curl_uv_remove(cu, easy);
        curl_easy_cleanup(easy);
        curl_uv_reset(cu);
        ck_assert_msg(!has_timed_out, "the event loop waited for the lookup");
        hangs = false;
        ck_assert(fake_run_until(&loop, lookups_have_finished, nullptr));
        curl_uv_close(cu, nullptr, nullptr);
        fake_finish_loop(&loop);
}

struct busy_client {
        struct curl_uv *cu;
        unsigned n_transfers;
};

static constexpr unsigned BUSY_TRANSFERS = 100;

static void start_again(void *ctx, CURL *easy, CURLcode code)
{
        struct busy_client *b = ctx;

        ck_assert_int_eq(code, CURLE_URL_MALFORMAT);
        if (++b->n_transfers < BUSY_TRANSFERS)
                ck_assert_int_eq(curl_uv_add(b->cu, easy), 0);
}

/* A transfer without a URL fails at once, and starting it again makes curl ask for a timeout of 0, as a large list does. */
TEST(continuous_work_lets_the_loop_run)
{
        struct busy_client b = {};
        uv_loop_t loop;
        CURL *easy;

        ck_assert_int_eq(curl_global_init(CURL_GLOBAL_DEFAULT), CURLE_OK);
        ck_assert_int_eq(uv_loop_init(&loop), 0);
        ck_assert_int_eq(curl_uv_new(&b.cu, &loop, start_again, &b), 0);
        curl_uv_start(b.cu);
        easy = curl_easy_init();
        ck_assert_int_eq(curl_uv_add(b.cu, easy), 0);
        while (b.n_transfers < BUSY_TRANSFERS) {
                const unsigned before = b.n_transfers;

                (void)uv_run(&loop, UV_RUN_ONCE); /* Runs the timers before and after it polls. */
                ck_assert_uint_le(b.n_transfers - before, 2);
        }
        curl_easy_cleanup(easy);
        curl_uv_close(b.cu, nullptr, nullptr);
        fake_finish_loop(&loop);
}

UNIT_MAIN(.timeout_s = 60);
