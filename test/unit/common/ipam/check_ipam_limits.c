/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the allocator at large scale. The time limits are generous; they only catch a worse complexity class. */
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/buf.h"
#include "test/lib/ipam/audit.h"
#include "test/lib/ipam/fixture.h"
#include "test/lib/kube/objects.h"
#include "test/lib/unit.h"

static void fill_request(struct request *q, char key[static 32], size_t i)
{
        static const struct kv_list none = {};

        (void)snprintf(key, 32, "ns/svc-%05zu", i);
        *q = (struct request){ .key = key,
                .former_message = "",
                .allocated_message = "",
                .ns = "ns",
                .name = key + 3,
                .labels = &none,
                .want4 = true,
                .primary = IP_V4,
                .pool = "",
                .share_key = "",
                .backend_key = "",
                .current_pool = "",
                .error_message = "" };
}

static int allocate_plain(struct ipam *m, size_t i)
{
        struct request q;
        char key[32];

        fill_request(&q, key, i);
        return ipam_allocate(m, &q, 0, nullptr);
}

static void add_changed(void *names, const struct ipam_pool_info *info)
{
        buf_addf(names, "%s ", info->name);
}

TEST(only_a_changed_pool_is_read_again)
{
        CLEANUP(freep) struct ipam_fixture *w = calloc(1, sizeof(*w));
        CLEANUP(buf_fini) struct buf names = {};
        uint64_t version;

        ipam_fixture_init(w, 0);
        ck_assert(ipam_fixture_exec(w, "pool a 10.0.0.0/24"));
        ck_assert(ipam_fixture_exec(w, "pool b 10.0.1.0/24"));
        version = ipam_each_changed_pool(w->m, 0, add_changed, &names);
        ck_assert_uint_eq(ipam_each_changed_pool(w->m, version, add_changed, &names), version);
        ck_assert_str_eq(buf_str(&names), "a b ");
        ck_assert_int_eq(allocate_plain(w->m, 0), 0);
        ck_assert_uint_gt(ipam_each_changed_pool(w->m, version, add_changed, &names), version);
        ck_assert_str_eq(buf_str(&names), "a b a ");
        ipam_fixture_fini(w);
}

TEST(fills_a_slash_16_pool)
{
        enum { N = 65536 };
        struct ipam_fixture *w = calloc(1, sizeof(*w));
        char (*keys)[32] = calloc(N, sizeof(*keys));
        struct ipam_pool_info info;
        struct request q;
        double start;
        int r = 0;

        ipam_fixture_init(w, 0);
        ck_assert(ipam_fixture_exec(w, "pool a 10.0.0.0/16"));
        for (size_t i = 0; i < N; i++)
                fill_request(&q, keys[i], i);
        start = unit_cpu_s();
        for (size_t i = 0; i < N; i++) {
                /* No assertions in the loop, because they would cost more than the code being measured. */
                q.key = keys[i];
                q.name = keys[i] + 3;
                r |= ipam_allocate(w->m, &q, 0, nullptr);
        }
        start = unit_cpu_s() - start;
        ck_assert_int_eq(r, 0);
        MUST(allocate_plain(w->m, 65536) == (ERR_FULL));
        ck_assert(ipam_pool_get(w->m, "a", &info));
        ck_assert_int_eq(info.counts.assigned[0], 65536);
        ck_assert_msg(start < 10, "took %.2f s", start);
        if (getenv("SHOW_TIMES"))
                printf("a /16 in %.1f ms\n", start * 1e3);
        free(keys);
        ipam_fixture_fini(w);
        free(w);
}

#ifdef __GLIBC__
TEST(memory_per_service_is_bounded)
{
        enum { N = 10000 };
        struct ipam_fixture *w = calloc(1, sizeof(*w));
        size_t before;

        ipam_fixture_init(w, 0);
        ck_assert(ipam_fixture_exec(w, "pool a 10.0.0.0/16"));
        before = mallinfo2().uordblks;
        for (size_t i = 0; i < N; i++)
                MUST(allocate_plain(w->m, i) == (0));
        before = (mallinfo2().uordblks - before) / N;
        if (getenv("SHOW_TIMES"))
                printf("%zu bytes a Service\n", before);
        ck_assert_uint_le(before, 400); /* The measured size is 0 under a sanitizer. */
        ipam_fixture_fini(w);
        free(w);
}
#endif

/* The first addresses of the pool are free, but remembered. No new Service may have to step over them. */
TEST(many_former_ips_cost_new_services_no_time)
{
        enum { N = 30000 };
        struct ipam_fixture *w = calloc(1, sizeof(*w));
        const double start = unit_cpu_s();
        struct ipam_assignment assigned;

        ipam_fixture_init(w, 0);
        ck_assert(ipam_fixture_exec(w, "pool a 10.0.0.0/16"));
        for (size_t i = 0; i < N; i++)
                MUST(allocate_plain(w->m, i) == 0);
        ck_assert(ipam_fixture_exec(w, "nopool a"));
        ck_assert(ipam_fixture_exec(w, "pool a 10.0.0.0/16"));
        for (size_t i = 2 * N; i-- > 0;)
                MUST(allocate_plain(w->m, i) == 0);
        ck_assert(ipam_get_assignment(w->m, "ns/svc-00001", &assigned));
        ck_assert_uint_eq(ip_to_u128(&assigned.ips[0]).lo & 0xffff, 1);
        ck_assert_msg(unit_cpu_s() - start < 10, "took %.2f s", unit_cpu_s() - start);
        ipam_fixture_fini(w);
        free(w);
}

/* 10,000 Services wait for a full pool. Each released address must reach the next Service without a scan of
 * all waiters. */
static struct ip nth_ip(size_t i)
{
        return (struct ip){ .family = IP_V4, .b = { 10, 0, (uint8_t)(i >> 8), (uint8_t)i } };
}

/* Each Service reclaims the IP of the one before it, and the first that of the last. The requests arrive in ascending order,
 * in descending order, or for every second Service first. */
TEST(a_long_reclaim_cycle_is_found_quickly_in_any_order, .rows = 3)
{
        constexpr size_t N = 40000;
        CLEANUP(freep) struct ipam_fixture *w = calloc(1, sizeof(*w));
        const struct ip last = nth_ip(N - 1);
        const double start = unit_cpu_s();
        struct request q;
        char key[32];

        ipam_fixture_init(w, 0);
        ck_assert(ipam_fixture_exec(w, "pool a 10.0.0.0/16"));
        for (size_t i = 0; i < N; i++)
                MUST(allocate_plain(w->m, i) == 0);
        for (size_t k = 0; k < N; k++) {
                const size_t i = (size_t[]){ k, N - 1 - k, 2 * k % N + 2 * k / N }[_i];

                fill_request(&q, key, i);
                q.ips[q.n_ips++] = nth_ip((i + N - 1) % N);
                q.loss_causes[0] = FORMER_RECLAIM;
                MUST(ipam_allocate(w->m, &q, 0, nullptr) == (k == N - 1 ? 0 : ERR_CONFLICT));
        }
        ck_assert(ipam_is_assigned(w->m, "ns/svc-00000", &last));
        ck_assert_msg(unit_cpu_s() - start < 10, "took %.2f s", unit_cpu_s() - start);
        ipam_fixture_fini(w);
}

TEST(release_wakes_one_of_many_waiters)
{
        enum { N = 10000, N_ALLOCATED = 256 };
        struct ipam_fixture *w = calloc(1, sizeof(*w));
        double start = unit_cpu_s();
        char key[32];

        ipam_fixture_init(w, 0);
        ck_assert(ipam_fixture_exec(w, "pool a 10.0.0.0/24"));
        for (size_t i = 0; i < N; i++)
                MUST(allocate_plain(w->m, i) == (i < N_ALLOCATED ? 0 : ERR_FULL));
        for (size_t i = 0; i < N - N_ALLOCATED; i++) {
                const char *runnable;

                (void)snprintf(key, sizeof(key), "ns/svc-%05zu", i);
                MUST(ipam_release(w->m, key, 0));
                runnable = ipam_next_runnable(w->m);
                (void)snprintf(key, sizeof(key), "ns/svc-%05zu", i + N_ALLOCATED);
                MUST(runnable && strcmp(runnable, key) == 0);
                MUST(allocate_plain(w->m, i + N_ALLOCATED) == (0));
                MUST(ipam_next_runnable(w->m) == nullptr);
        }
        ck_assert_msg(unit_cpu_s() - start < 10, "took %.2f s", unit_cpu_s() - start);
        if (getenv("SHOW_TIMES"))
                printf("10,000 waiting served in %.1f ms\n", (unit_cpu_s() - start) * 1e3);
        ipam_fixture_fini(w);
        free(w);
}

/* All Services have the same sharing key, and half of them also have the same port. */
TEST(thousands_of_services_share_one_key)
{
        enum { N = 3000 };
        struct ipam_fixture *w = calloc(1, sizeof(*w));
        double start = unit_cpu_s();
        struct ipam_stats stats;

        ipam_fixture_init(w, 0);
        ck_assert(ipam_fixture_exec(w, "pool a 10.0.0.0/16"));
        for (size_t i = 0; i < N; i++) {
                uint32_t port = request_port("TCP", i % 2 ? 80 : (uint16_t)(1000 + i));
                struct request q;
                char key[32];

                fill_request(&q, key, i);
                q.share_key = "k";
                q.ports = &port;
                q.n_ports = 1;
                MUST(ipam_allocate(w->m, &q, 0, nullptr) == 0);
        }
        ipam_get_stats(w->m, &stats);
        ck_assert_uint_eq(stats.n_allocated, N / 2);
        ck_assert_msg(unit_cpu_s() - start < 10, "took %.2f s", unit_cpu_s() - start);
        if (getenv("SHOW_TIMES"))
                printf("%d with one key in %.1f ms\n", N, (unit_cpu_s() - start) * 1e3);
        ipam_fixture_fini(w);
        free(w);
}

static int allocate_shared(struct ipam *m, size_t i)
{
        static const uint32_t port = 1 << 16 | 80;
        struct request q;
        char key[32];

        fill_request(&q, key, i);
        q.share_key = "k";
        q.ports = &port;
        q.n_ports = 1;
        return ipam_allocate(m, &q, 0, nullptr);
}

/* 10,000 Services have the same sharing key and port, so no waiter can share with any owner. The rejection
 * messages of all waiters name the lowest address. */
TEST(release_wakes_few_waiters_with_same_key)
{
        enum { N = 10000, N_ALLOCATED = 256, FREED = 100 };
        struct ipam_fixture *w = calloc(1, sizeof(*w));
        struct ipam_assignment assigned;
        size_t n_runnable = 0;
        const char *runnable;
        double took;
        char key[32];

        ipam_fixture_init(w, 0);
        ck_assert(ipam_fixture_exec(w, "pool a 10.0.0.0/24"));
        for (size_t i = 0; i < N; i++)
                MUST(allocate_shared(w->m, i) == (i < N_ALLOCATED ? 0 : ERR_FULL));
        took = unit_cpu_s();
        for (size_t i = 0; i < FREED; i++) {
                (void)snprintf(key, sizeof(key), "ns/svc-%05zu", i);
                MUST(ipam_release(w->m, key, 0));
                for (; (runnable = ipam_next_runnable(w->m)); n_runnable++)
                        (void)allocate_shared(w->m, strtoul(strchr(runnable, '-') + 1, nullptr, 10));
                (void)snprintf(key, sizeof(key), "ns/svc-%05zu", i + N_ALLOCATED);
                MUST(ipam_get_assignment(w->m, key, &assigned) && assigned.n == 1);
        }
        took = (unit_cpu_s() - took) / FREED;
        /* A few Services are planned only to name the new owner. */
        ck_assert_uint_lt(n_runnable, 20 * FREED);
        if (unit_judges_speed())
                ck_assert_msg(took < 0.01, "took %.2f ms", took * 1e3);
        if (getenv("SHOW_TIMES"))
                printf("one of 10,000 with one key freed in %.3f ms\n", took * 1e3);
        ipam_fixture_fini(w);
        free(w);
}

/* Size of the pool and of each group of Services: owners, Services that request a specific address, and
 * Services with a unique sharing key that accept any address. */
enum { GROUP_SIZE = 5120 };

static int allocate_by_group(struct ipam *m, size_t i)
{
        struct request q;
        char key[32], text[32];

        fill_request(&q, key, i);
        if (i / GROUP_SIZE == 1) {
                (void)snprintf(text, sizeof(text), "10.0.%zu.%zu", i % GROUP_SIZE / 256, i % 256);
                MUST(ip_parse(&q.ips[q.n_ips++], text) == 0);
        } else if (i / GROUP_SIZE == 2) {
                q.share_key = strchr(key, '-');
        }
        return ipam_allocate(m, &q, 0, nullptr);
}

/* For every second released address, the Service that requested it has been deleted, so the oldest Service
 * that accepts any address gets it. */
TEST(release_checks_few_of_many_distinct_queues)
{
        enum { FREED = 200 };
        struct ipam_fixture *w = calloc(1, sizeof(*w));
        size_t n_runnable = 0, n_checked = 0;
        struct ipam_assignment assigned;
        const char *runnable;
        double took = 0;
        char key[32];

        ipam_fixture_init(w, 0);
        ck_assert(ipam_fixture_exec(w, "pool a 10.0.0.0-10.0.19.255"));
        for (size_t i = 0; i < 3 * GROUP_SIZE; i++)
                MUST(allocate_by_group(w->m, i) ==
                        (i < GROUP_SIZE ? 0
                                        : i < 2 * GROUP_SIZE ? ERR_CONFLICT
                                                             : ERR_FULL));
        for (size_t i = 0; i < FREED; i++) {
                (void)snprintf(key, sizeof(key), "ns/svc-%05zu", GROUP_SIZE + i);
                if (i % 2)
                        MUST(ipam_release(w->m, key, 0));
                (void)snprintf(key, sizeof(key), "ns/svc-%05zu", i);
                took -= unit_cpu_s();
                MUST(ipam_release(w->m, key, 0));
                for (; (runnable = ipam_next_runnable(w->m)); n_runnable++)
                        (void)allocate_by_group(w->m, strtoul(strchr(runnable, '-') + 1, nullptr, 10));
                took += unit_cpu_s();
                n_checked += ipam_audit_n_checked_queues(w->m);
                (void)snprintf(
                        key, sizeof(key), "ns/svc-%05zu", i % 2 ? 2 * GROUP_SIZE + i / 2 : GROUP_SIZE + i);
                MUST(ipam_get_assignment(w->m, key, &assigned) && assigned.n == 1);
        }
        ck_assert_uint_lt(n_runnable, 20 * FREED);
        ck_assert_uint_lt(n_checked, 20 * FREED);
        if (getenv("SHOW_TIMES"))
                printf("one of 10,000 who wait each for its own freed in %.3f ms\n", took * 1e3 / FREED);
        ipam_fixture_fini(w);
        free(w);
}

TEST(pool_with_many_ranges_updates_quickly)
{
        enum { N = 20000 };
        CLEANUP(buf_fini) struct buf b = {};
        struct ipam_fixture *w = calloc(1, sizeof(*w));
        double start;

        for (int i = 0; i < N; i++)
                buf_addf(&b, "%s'10.%d.%d.%d/32'", i ? "," : "", i >> 15, i >> 7 & 255, i * 2 & 255);
        ipam_fixture_init(w, 0);
        ck_assert(ipam_fixture_exec(w, "pool a 192.0.2.0/32"));
        object_free(w->pools[0].o);
        w->pools[0].o =
                object_from(pool_decode, "{'metadata':{'name':'a'},'spec':{'addresses':[%s]}}", buf_str(&b));
        start = unit_cpu_s();
        ck_assert_int_eq(ipam_fixture_set_pools(w), 1);
        for (size_t i = 0; i < 1000; i++)
                MUST(allocate_plain(w->m, i) == (0));
        for (int i = 0; i < 20; i++)
                ck_assert_int_eq(ipam_fixture_set_pools(w), 0);
        ck_assert(ipam_fixture_exec(w, "pool b 10.0.0.1/32"));
        ck_assert_msg(unit_cpu_s() - start < 10, "took %.2f s", unit_cpu_s() - start);
        if (getenv("SHOW_TIMES"))
                printf("%d ranges, edited, in %.1f ms\n", N, (unit_cpu_s() - start) * 1e3);
        ipam_fixture_fini(w);
        free(w);
}

static void add_name(void *names, const char *name)
{
        buf_adds(names, name);
}

TEST(pool_bitmap_supports_more_than_64_pools)
{
        CLEANUP(buf_fini) struct buf awaited = {};
        struct ipam_fixture *w = calloc(1, sizeof(*w));
        char line[64];

        ipam_fixture_init(w, 0);
        for (int i = 0; i < 90; i++) {
                (void)snprintf(line, sizeof(line), "pool p%02d 10.0.%d.0/32 ns=n%d", i, i, i);
                ck_assert(ipam_fixture_exec(w, line));
        }
        ck_assert(ipam_fixture_exec(w, "svc n3/x") && ipam_fixture_exec(w, "svc n67/x") &&
                ipam_fixture_exec(w, "svc n67/w age=5"));
        ipam_fixture_plan(w, "n3/x");
        ipam_fixture_plan(w, "n67/x");
        ipam_fixture_plan(w, "n67/w");
        /* Pools p03 and p67 have the same bit position, in different words of the bitmap. */
        ipam_each_awaited_pool(w->m, add_name, &awaited);
        ck_assert_str_eq(buf_str(&awaited), "p67");
        ck_assert(ipam_release(w->m, "n3/x", 0));
        ck_assert_ptr_null(ipam_next_runnable(w->m));
        ck_assert(ipam_release(w->m, "n67/x", 0));
        ck_assert_str_eq(ipam_next_runnable(w->m), "n67/w");
        ipam_fixture_fini(w);
        free(w);
}

/* The message has a length limit, is truncated between items, and states how many items were omitted. */
TEST(long_rejection_message_is_truncated)
{
        struct ipam_rejection_list rejections = { .n_omitted = 5 };
        char text[IPAM_MESSAGE_MAX], name[400];

        memset(name, 'n', sizeof(name));
        name[sizeof(name) - 1] = '\0';
        while (rejections.n < IPAM_REJECTIONS_MAX)
                rejections.v[rejections.n++] =
                        (struct ipam_rejection){ .reason = IPAM_FULL, .pool = name, .other = "" };
        ipam_format_rejections(&rejections, text);
        ck_assert_uint_lt(strlen(text), IPAM_MESSAGE_MAX);
        ck_assert_uint_gt(strlen(text), IPAM_MESSAGE_MAX / 2);
        ck_assert_ptr_nonnull(strstr(text, "address; and 26 more"));
        rejections = (struct ipam_rejection_list){};
        ck_assert_str_eq(ipam_format_rejections(&rejections, text), "");
        ck_assert_str_eq(ipam_rejection_label(&rejections), "other");
}

UNIT_MAIN(.timeout_s = 60);
