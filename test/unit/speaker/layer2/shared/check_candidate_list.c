/* SPDX-License-Identifier: Apache-2.0 */
/* Tests interning and reference counting of candidate lists. */
#include <errno.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uv.h>

#include "speaker/layer2/shared/candidate_list.h"
#include "test/lib/unit.h"

/* Builds a list from text such as "n1 n2:eth0,eth1". Interns the list in @table unless that is nullptr. */
static struct candidate_list *list_of(struct candidate_list_table *table, const char *text)
{
        struct candidate_list_entry entries[8] = {};
        const char *names[8][4];
        char *copy = strdup(text), *save, *more;
        struct candidate_list *l;
        size_t n = 0;

        for (char *one = strtok_r(copy, " ", &save); one; one = strtok_r(nullptr, " ", &save), n++) {
                char *interfaces = strchr(one, ':');

                entries[n] = (struct candidate_list_entry){ .node = one, .interfaces = names[n] };
                if (!interfaces)
                        continue;
                *interfaces++ = '\0';
                for (char *i = strtok_r(interfaces, ",", &more); i; i = strtok_r(nullptr, ",", &more))
                        names[n][entries[n].n_interfaces++] = i;
        }
        l = candidate_list_get(table, entries, n);
        free(copy);
        return l;
}

static const struct {
        const char *one, *other;
} differences[] = {
        { "n1", "n2" },
        { "n1 n2", "n2 n1" },
        { "n1 n2", "n1" },
        { "n1", "n1:eth0" },
        { "n1:eth0", "n1:eth1" },
        { "n1:eth0,eth1", "n1:eth0" },
        { "n1 n2", "n1:n2" },
        { "n1:eth0 n2", "n1 n2:eth0" },
};

TEST(equal_lists_are_interned, .rows = ARRAY_LEN(differences))
{
        struct candidate_list_table table = {};
        struct candidate_list *a = list_of(&table, differences[_i].one),
                              *b = list_of(&table, differences[_i].other);
        struct candidate_list *again = list_of(&table, differences[_i].one),
                              *apart = list_of(nullptr, differences[_i].one);

        ck_assert_ptr_eq(a, again);
        ck_assert_ptr_ne(a, b);
        ck_assert_ptr_ne(a, apart);
        ck_assert_uint_ne(a->digest, b->digest);
        ck_assert_uint_eq(a->digest, apart->digest);
        candidate_list_unref(a);
        candidate_list_table_fini(&table); /* Lists that are still referenced outlive the table. */
        ck_assert_str_eq(again->entries[0].node, "n1");
        candidate_list_unref(again);
        candidate_list_unref(b);
        candidate_list_unref(apart);
}

TEST(empty_list_is_null)
{
        struct candidate_list *l = candidate_list_get(nullptr, nullptr, 0);

        ck_assert_ptr_null(l);
        ck_assert_uint_eq(candidate_list_count(l), 0);
        ck_assert_ptr_null(candidate_list_ref(l));
        candidate_list_unref(l);
}

TEST(unreferenced_lists_are_freed)
{
        struct candidate_list_table table = {};
        struct candidate_list *kept = list_of(&table, "kept");
        char name[16];

        for (unsigned i = 0; i < 1000; i++) {
                (void)snprintf(name, sizeof(name), "n%u", i);
                candidate_list_unref(list_of(&table, name));
                ck_assert_uint_le(table.n_after_sweep, 2);
        }
        ck_assert_ptr_eq(list_of(&table, "kept"), kept);
        candidate_list_unref(kept);
        candidate_list_unref(kept);
        candidate_list_table_fini(&table);
}

/* This thread reads and releases lists while the main thread creates lists and frees unreferenced lists. The
 * mailbox orders memory accesses in one direction only, so the reference counts must provide the ordering in
 * the other direction. */
static void consumer_thread(void *arg)
{
        _Atomic(struct candidate_list *) *box = arg;

        for (unsigned n = 0; n < 2000;) {
                struct candidate_list *l = atomic_exchange_explicit(box, nullptr, memory_order_acquire);

                if (!l) {
                        (void)sched_yield();
                        continue;
                }
                n++;
                if (strcmp(l->entries[1].node, "n2") != 0)
                        abort();
                candidate_list_unref(l);
        }
}

TEST(lists_are_shared_between_threads)
{
        _Atomic(struct candidate_list *) box = nullptr;
        struct candidate_list_table table = {};
        uv_thread_t thread;
        char name[16];

        ck_assert_int_eq(uv_thread_create(&thread, consumer_thread, &box), 0);
        for (unsigned i = 0; i < 2000; i++) {
                struct candidate_list *l, *none = nullptr;

                (void)snprintf(name, sizeof(name), "n%u n2", i % 50);
                l = list_of(&table, name);
                while (!atomic_compare_exchange_weak_explicit(
                        &box, &none, l, memory_order_release, memory_order_relaxed)) {
                        none = nullptr;
                        (void)sched_yield();
                }
        }
        ck_assert_int_eq(uv_thread_join(&thread), 0);
        candidate_list_table_fini(&table);
}

UNIT_MAIN();
