/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that the control loop learns of every change of the awaited members. The state machine is scripted, and
 * memberlist has no other member. */
#include "speaker/layer2/dataplane/membership.h"
#include "test/lib/kube/fake_http.h"
#include "test/lib/speaker/failover_script.h"
#include "test/lib/speaker/loopback_members.h"

static struct {
        uv_loop_t loop;
        struct dataplane_events events;
        struct membership *membership;
        unsigned n_reports, n_awaited; /* n_awaited is that of the last report. */
} f;

static void read_members(void)
{
        size_t n;
        CLEANUP(freep) struct dataplane_member *members = membership_get_members(f.membership, &n);

        f.n_reports++;
        f.n_awaited = 0;
        for (size_t i = 0; i < n; i++)
                f.n_awaited += members[i].awaited;
}

static void on_dataplane_event(void *, const struct dataplane_event *ev)
{
        ck_assert_int_eq(ev->type, DATAPLANE_MEMBERS);
        read_members();
}

static void on_failover_input(void *)
{
        /* The tests decide when the state machine ticks. */
}

static bool has_reported(void *)
{
        return f.n_reports > 0;
}

static void tick(void)
{
        run(1);
        membership_after_tick(f.membership);
        (void)uv_run(&f.loop, UV_RUN_NOWAIT);
}

/* Returns when the speaker of the owner n0 has fallen silent, but is still a member. */
static void start_membership(void)
{
        struct membership_conf conf = {
                .gossip = { .name = "n1", .bind = loopback_members_addr(0).ip, .tuning = tuning_lan },
                .events = &f.events,
                .on_failover_input = on_failover_input
        };

        setup();
        start_as_standby("n0,n1");
        f = (typeof(f)){ .events = { .loop = &f.loop, .on_event = on_dataplane_event } };
        conf.failover = t.fo;
        ck_assert_int_eq(uv_loop_init(&f.loop), 0);
        ck_assert_int_eq(membership_new(&f.membership, &f.loop, &conf, nullptr), 0);
        membership_set_peers(f.membership, nullptr, 0, 0);
        membership_join(f.membership);
        ck_assert(fake_run_until(&f.loop, has_reported, nullptr));
        lose(0);
}

static void stop_membership(void)
{
        membership_close(f.membership, nullptr, nullptr);
        fake_finish_loop(&f.loop);
        events_fini(&f.events);
        teardown();
}

TEST(owner_is_reported_once_while_it_is_awaited)
{
        f.n_reports = 0;
        set_status(0, FAILOVER_PEER_DEAD);
        tick();
        tick();
        EXPECT_EQ(f.n_awaited, 1);
        EXPECT_EQ(f.n_reports, 1);
}

/* The owner's death causes a report, which may come before the tick that ends the wait. */
TEST(owner_that_dies_just_after_the_takeover_does_not_stay_awaited)
{
        (void)run_until(FAILOVER_ACTIVE, 2 * M_MS);
        membership_after_tick(f.membership);
        set_status(0, FAILOVER_PEER_DEAD);
        read_members();
        EXPECT_EQ(f.n_awaited, 1);
        tick();
        EXPECT_EQ(f.n_awaited, 0);
}

UNIT_MAIN(.setup = start_membership, .teardown = stop_membership, .virtual_clock = true);
