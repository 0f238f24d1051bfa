/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that informers detect an etcd restore and relist. */
#include "test/lib/kube/informer_model.h"

static unsigned n_restores;

static void on_restore(void *)
{
        n_restores++;
}

static bool matches_server(const struct model *m, const struct informer *inf)
{
        for (int i = 0; i < NAMES; i++) {
                const struct object *o;
                char name[16];

                (void)snprintf(name, sizeof(name), "n%d", i);
                o = informer_get(inf, "ns", name);
                if ((o ? informer_revision(o->resource_version) : 0) != m->current_rv[i])
                        return false;
        }
        return true;
}

/* Opens an informer without the model's on_change(), which rejects objects that go back in time. */
static struct informer *open_informer(struct model *m)
{
        struct informer_conf conf = informer_conf(m);
        struct informer *inf;

        conf.on_change = nullptr;
        conf.on_synced = nullptr;
        conf.on_state = nullptr;
        conf.on_restore = on_restore;
        ck_assert_int_eq(informer_new(&inf, m->k, &conf), 0);
        return inf;
}

enum scenario { NO_RESTORE, PLAIN, BUMPED_OLDER_OBJECT, BUMPED_DELETED_OBJECT, N_SCENARIOS };

TEST(restore_is_detected, .rows = N_SCENARIOS)
{
        static struct model m;
        unsigned saved[NAMES], saved_rv, n_closed = 0;
        struct informer *second;

        m = (struct model){ .rng = { 1 } };
        n_restores = 0;
        open_client(&m);
        create_all_objects(&m);
        memcpy(saved, m.current_rv, sizeof(saved));
        saved_rv = m.rv;
        m.inf = open_informer(&m);
        second = open_informer(&m);
        fake_run_for(&m.loop, 1500);
        change_object(&m, 3, _i == BUMPED_DELETED_OBJECT);
        flush_watches(&m);
        fake_run_for(&m.loop, 1500);
        ck_assert(matches_server(&m, m.inf) && m.n_watches == 2);

        if (_i != NO_RESTORE) {
                memcpy(m.current_rv, saved, sizeof(saved));
                m.n_log = NAMES;
                m.rv = saved_rv;
        }
        if (_i >= BUMPED_OLDER_OBJECT)
                m.oldest_rv = m.rv += 1000;
        /* Only one watch ends, so the other informer cannot detect the restore by itself. */
        m.n_watches = 1;
        end_watches(&m, true);
        fake_run_for(&m.loop, 5000);
        ck_assert_uint_eq(n_restores, _i == NO_RESTORE ? 0 : 2);
        ck_assert(matches_server(&m, m.inf) && matches_server(&m, second));
        ck_assert_uint_eq(count_lists(&m), _i == NO_RESTORE ? 1 : 2);
        informer_close(second, on_closed, &n_closed);
        finish(&m);
}

UNIT_MAIN(.virtual_clock = true, .timeout_s = 60);
