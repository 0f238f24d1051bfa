/* SPDX-License-Identifier: Apache-2.0 */
/* Tests which VIPs the view publishes as used. The local node is n1. */
#include "test/lib/speaker/view_script.h"
#include "test/lib/unit.h"

#define VIP       "192.168.1.200"
#define SERVICE   "svc a " VIP " local"
#define POD_HERE  "slice a a n1=ready"
#define POD_THERE "slice a a n2=ready"
#define NO_POD    "slice a a"

static struct view_script w;

static void run_lines(const char *const *lines)
{
        for (; *lines; lines++) {
                view_script_exec(&w, *lines, "");
                view_script_run(&w);
        }
}

static void setup(void)
{
        static const struct members all_alive;

        w = (struct view_script){ .manual_activation = true };
        view_script_init(&w,
                &(struct view_script_conf){
                        .node = "n1", .lb_class = "", .members = &all_alive, .use_candidate_lists = true });
        view_script_exec(&w, "basic", "");
}

static void teardown(void)
{
        view_script_fini(&w);
}

static bool is_published_as_used(void)
{
        CLEANUP(desired_freep) struct desired *d = l2view_desired(w.view);
        const struct desired_vip *v = desired_find(d, &(struct ip){ IP_V4, { 192, 168, 1, 200 } });

        ck_assert_ptr_nonnull(v);
        return v->was_used;
}

static const struct {
        const char *name, *lines[8];
        bool was_used;
} histories[] = {
        { "new", { SERVICE }, false },
        { "announced here", { SERVICE, POD_HERE, "take " VIP, NO_POD, "lose " VIP }, true },
        { "announced by a peer", { SERVICE, POD_HERE, "lose " VIP " n2", NO_POD }, true },
        { "no known owner", { SERVICE, POD_HERE, "lose " VIP, NO_POD }, false },
        { "given to a new Service", { SERVICE, POD_HERE, "lose " VIP " n2", "svc- a", SERVICE }, false },
        { "recorded", { SERVICE " layer2=" VIP }, true },
        { "recorded later", { SERVICE, POD_THERE, SERVICE " layer2=" VIP, NO_POD }, true },
        { "recorded for a sharer", { SERVICE, "svc b " VIP " layer2=" VIP }, true },
        { "another IP is recorded", { SERVICE " layer2=192.168.1.201" }, false },
        { "only BGP", { SERVICE " bgp=" VIP }, false },
        { "restored with its status", { SERVICE " layer2=" VIP " restored" }, false },
        { "both IPs", { "svc a fd00::1," VIP " local layer2=" VIP ",fd00::1" }, true },
        { "only the first IP", { "svc a fd00::1," VIP " local layer2=fd00::1" }, false },
        { "only the second IP", { "svc a " VIP ",fd00::1 local layer2=fd00::1" }, false },
};

TEST(vip_is_used_once_a_speaker_has_announced_it, .rows = ARRAY_LEN(histories))
{
        run_lines(histories[_i].lines);
        run_lines((const char *[]){ POD_HERE, nullptr });
        ck_assert_msg(is_published_as_used() == histories[_i].was_used, "%s", histories[_i].name);
}

TEST(host_that_blocks_a_vip_does_not_make_it_used)
{
        run_lines((const char *[]){ SERVICE, POD_HERE, nullptr });
        l2view_set_inactive(w.view, &(struct ip){ IP_V4, { 192, 168, 1, 200 } }, "n2", true);
        ck_assert(!is_published_as_used());
}

TEST(saved_vip_is_used_only_by_the_same_service, .rows = 2)
{
        run_lines((const char *[]){ SERVICE, POD_HERE, nullptr });
        (void)l2view_desired_changed(w.view);
        l2view_set_used(w.view, "default", _i ? "a" : "b", &(struct ip){ IP_V4, { 192, 168, 1, 200 } });
        ck_assert_int_eq(l2view_desired_changed(w.view), _i);
        ck_assert_int_eq(is_published_as_used(), _i);
        l2view_set_used(w.view, "default", "a", &(struct ip){ IP_V4, { 192, 168, 1, 200 } });
        ck_assert_int_eq(l2view_desired_changed(w.view), !_i);
}

UNIT_MAIN(.setup = setup, .teardown = teardown);
