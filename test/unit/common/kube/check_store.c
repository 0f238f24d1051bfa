/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of common/kube/store.h: lookup, iteration, and sweeping after a relist. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/buf.h"
#include "common/kube/store.h"
#include "test/lib/unit.h"

static struct object *make(const char *ns, const char *name, const char *rv)
{
        struct arena *a = arena_new(128);
        struct object *o = arena_calloc(a, 1, sizeof(*o));

        o->arena = a;
        o->ns = arena_dup(a, ns);
        o->name = arena_dup(a, name);
        o->resource_version = arena_dup(a, rv);
        o->uid = "";
        return o;
}

/* Adds an object and frees the object that it replaces. */
static void put(struct store *s, const char *ns, const char *name, const char *rv, bool *ret_replaced)
{
        struct object *old = store_put(s, make(ns, name, rv));

        *ret_replaced = old != nullptr;
        (void)object_free(old);
}

static void expect_order(struct store *s, const char *want)
{
        CLEANUP(buf_fini) struct buf text = {};
        const struct object **v = store_by_name(s);

        for (size_t i = 0; i < store_count(s); i++)
                buf_addf(&text, "%s%s ", v[i]->name, v[i]->resource_version);
        ck_assert_str_eq(buf_str(&text), want);
}

TEST(new_version_needs_no_sorting)
{
        CLEANUP(store_freep) struct store *s = store_new();
        const struct object **sorted;
        bool replaced;

        expect_order(s, "");
        put(s, "x", "c", "1", &replaced);
        put(s, "y", "a", "2", &replaced);
        put(s, "x", "a", "3", &replaced);
        sorted = store_by_name(s);
        put(s, "x", "a", "4", &replaced);
        ck_assert_str_eq(sorted[0]->resource_version, "4");
        expect_order(s, "a4 a2 c1 ");
        put(s, "x", "b", "5", &replaced);
        expect_order(s, "a4 a2 b5 c1 ");
        (void)object_free(store_remove(s, "y", "a"));
        expect_order(s, "a4 b5 c1 ");
}

TEST(finds_by_namespace_and_name)
{
        CLEANUP(store_freep) struct store *s = nullptr;
        struct object *taken;
        bool replaced;

        s = store_new();
        ck_assert_ptr_null(store_get(s, "a", "b"));
        ck_assert_ptr_null(store_remove(s, "a", "b"));
        put(s, "a", "b", "1", &replaced);
        ck_assert(!replaced);
        /* Looks the same when namespace and name are joined, but is a different key. */
        put(s, "", "a/b", "2", &replaced);
        put(s, "b", "a", "3", &replaced);
        put(s, "a", "b", "4", &replaced);
        ck_assert(replaced);
        ck_assert_uint_eq(store_count(s), 3);
        ck_assert_str_eq(store_get(s, "a", "b")->resource_version, "4");
        ck_assert_str_eq(store_get(s, "", "a/b")->resource_version, "2");
        taken = store_remove(s, "a", "b");
        ck_assert_str_eq(taken->resource_version, "4");
        (void)object_free(taken);
        ck_assert_ptr_null(store_get(s, "a", "b"));
        ck_assert_uint_eq(store_count(s), 2);
}

static int count_until(void *ctx, const struct object *)
{
        return --*(int *)ctx == 0 ? -EINTR : 0;
}

TEST(each_stops_on_nonzero_result)
{
        CLEANUP(store_freep) struct store *s = nullptr;
        bool replaced;
        int left = 100;

        s = store_new();
        for (int i = 0; i < 10; i++) {
                char name[16];

                (void)snprintf(name, sizeof(name), "n%d", i);
                put(s, "x", name, "1", &replaced);
        }
        ck_assert_int_eq(store_each(s, count_until, &left), 0);
        ck_assert_int_eq(left, 90);
        left = 3;
        ck_assert_int_eq(store_each(s, count_until, &left), -EINTR);
}

/* Tries every combination of what a list can do to six objects: replace the object, only mark it as seen, or
 * omit it. */
TEST(sweep_removes_unseen_objects)
{
        for (unsigned mask = 0; mask < 4096; mask++) {
                CLEANUP(store_freep) struct store *s = nullptr;
                unsigned missing = 0, swept = 0;
                struct object *o;
                bool replaced;

                s = store_new();
                for (unsigned i = 0; i < 6; i++)
                        put(s, "n", (char[]){ (char)('a' + i), 0 }, "1", &replaced);
                store_begin_list(s);
                for (unsigned i = 0; i < 6; i++) {
                        const char name[] = { (char)('a' + i), 0 };
                        unsigned what = mask >> 2 * i & 3;

                        if (what == 0)
                                missing |= 1u << i;
                        else if (what == 1)
                                ck_assert(store_mark_seen(s, "n", name));
                        else
                                put(s, "n", name, "2", &replaced);
                }
                put(s, "n", "new", "1", &replaced);
                while ((o = store_sweep(s))) {
                        swept |= 1u << (o->name[0] - 'a');
                        (void)object_free(o);
                }
                ck_assert_uint_eq(swept, missing);
                ck_assert_ptr_null(store_sweep(s));
                ck_assert(!store_mark_seen(s, "n", "unknown"));
        }
}

TEST(handles_many_objects)
{
        CLEANUP(store_freep) struct store *s = nullptr;
        char name[32];
        bool replaced;

        s = store_new();
        for (unsigned round = 0; round < 2; round++) {
                for (unsigned i = 0; i < 20000; i++) {
                        (void)snprintf(name, sizeof(name), "object-%u", i);
                        put(s, "some-namespace", name, "1", &replaced);
                        ck_assert(replaced == (round > 0));
                }
        }
        ck_assert_uint_eq(store_count(s), 20000);
        for (unsigned i = 0; i < 20000; i += 2) {
                (void)snprintf(name, sizeof(name), "object-%u", i);
                (void)object_free(store_remove(s, "some-namespace", name));
        }
        ck_assert_uint_eq(store_count(s), 10000);
        ck_assert_ptr_null(store_get(s, "some-namespace", "object-2"));
        ck_assert_ptr_nonnull(store_get(s, "some-namespace", "object-3"));
}

UNIT_MAIN(.timeout_s = 20);
