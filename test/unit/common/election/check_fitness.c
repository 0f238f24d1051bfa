/* SPDX-License-Identifier: Apache-2.0 */
/* Table tests for the fitness of a node and for the failover order. */
#include <string.h>

#include "common/election/fitness.h"
#include "test/lib/unit.h"

constexpr int N_MAX = 5;
constexpr size_t NO_OWNER = SIZE_MAX;

#define NODE(f)           { .fitness = FITNESS_##f, .member = true, .reachable = true }
#define HELD(f)           { .fitness = FITNESS_##f, .held = true, .member = true, .reachable = true }
#define SILENT            { .member = true } /* Memberlist has not yet noticed that the speaker is gone. */
#define NON_MEMBER        { .reachable = true }
#define LEGACY            { .member = true, .reachable = true, .legacy = true }
#define SILENT_LEGACY     { .member = true, .legacy = true }
#define NON_MEMBER_LEGACY { .reachable = true, .legacy = true }

static const struct {
        const char *name;
        size_t n;
        struct fitness_candidate candidates[N_MAX];
        size_t owner;
        const char *order; /* One digit per index. */
} order_cases[] = {
        { "no candidates", 0, { NODE(FIT) }, NO_OWNER, "" },
        { "equal fitness keeps the election order", 3, { NODE(FIT), NODE(FIT), NODE(FIT) }, NO_OWNER, "012" },
        { "ownership alone gives no advantage", 2, { NODE(FIT), NODE(FIT) }, 1, "01" },
        { "better fitness comes first", 5,
                { NODE(NOT_FORWARDING), NODE(CUT_OFF), NODE(OFF_SUBNET), NODE(FIT), NODE(OFF_SUBNET) },
                NO_OWNER, "32410" },
        { "nodes that cannot announce are left out", 5,
                { NODE(NO_LINK), NODE(LEAVING), NODE(INELIGIBLE), NODE(UNKNOWN_VIP), NODE(NOT_FORWARDING) },
                0, "4" },
        { "no node forwards", 2, { NODE(NOT_FORWARDING), NODE(NOT_FORWARDING) }, 0, "01" },
        { "an unreachable node is left out", 2, { SILENT, NODE(FIT) }, 0, "1" },
        { "a reachable node counts without memberlist", 2, { NON_MEMBER, NODE(FIT) }, 0, "01" },

        { "a held node follows the other fit nodes", 3, { HELD(FIT), NODE(FIT), NODE(FIT) }, 1, "120" },
        { "the owner is never held", 3, { HELD(FIT), HELD(FIT), NODE(FIT) }, 1, "120" },
        { "a held node precedes an unfit owner", 2, { NODE(OFF_SUBNET), HELD(FIT) }, 0, "10" },
        { "held nodes keep the election order", 3, { HELD(FIT), HELD(FIT), NODE(NO_LINK) }, 2, "01" },

        { "a legacy winner is first", 3, { LEGACY, NODE(OFF_SUBNET), NODE(FIT) }, NO_OWNER, "021" },
        { "a legacy winner takes the IP from a fit owner", 2, { LEGACY, NODE(FIT) }, 1, "01" },
        { "a legacy speaker behind a member is left out", 3, { NODE(FIT), LEGACY, NODE(FIT) }, 0, "02" },
        { "only one legacy speaker wins", 2, { LEGACY, LEGACY }, NO_OWNER, "0" },
        { "a legacy speaker defers to a member without a link", 3, { NODE(NO_LINK), LEGACY, NODE(FIT) },
                NO_OWNER, "2" },
        { "a legacy speaker defers to a member that does not know the IP", 2, { NODE(UNKNOWN_VIP), LEGACY },
                NO_OWNER, "" },
        { "a legacy speaker defers to a silent member", 2, { SILENT, LEGACY }, 0, "" },
        { "a legacy speaker succeeds members that leave the election", 4,
                { NODE(LEAVING), NODE(INELIGIBLE), LEGACY, NODE(FIT) }, 0, "23" },
        { "a legacy speaker precedes a non-member", 3, { NON_MEMBER, LEGACY, NODE(FIT) }, 0, "102" },
        { "a silent legacy speaker is left out, and blocks the next one", 3,
                { SILENT_LEGACY, LEGACY, NODE(FIT) }, 0, "2" },
        { "a legacy non-member is left out, and blocks no one", 2, { NON_MEMBER_LEGACY, LEGACY }, 0, "1" },
        { "a legacy owner cancels the failback delay", 3, { HELD(FIT), LEGACY, NODE(FIT) }, 1, "02" },
};

TEST(orders_candidates, .rows = ARRAY_LEN(order_cases))
{
        char got[N_MAX + 1] = "";
        size_t order[N_MAX];
        size_t n = fitness_order(order_cases[_i].candidates, order_cases[_i].n, order_cases[_i].owner, order);

        ck_assert_uint_le(n, order_cases[_i].n);
        for (size_t i = 0; i < n; i++)
                got[i] = (char)('0' + order[i]);
        ck_assert_msg(strcmp(got, order_cases[_i].order) == 0, "%s: %s", order_cases[_i].name, got);
}

static const struct {
        bool any_up, on_subnet, require_subnet;
        enum fitness want;
} link_cases[] = {
        { false, false, true, FITNESS_NO_LINK },
        { false, false, false, FITNESS_NO_LINK },
        { true, false, true, FITNESS_OFF_SUBNET },
        { true, false, false, FITNESS_FIT },
        { true, true, true, FITNESS_FIT },
        { true, true, false, FITNESS_FIT },
};

TEST(rates_links, .rows = ARRAY_LEN(link_cases))
{
        ck_assert_int_eq(fitness_of_links(link_cases[_i].any_up, link_cases[_i].on_subnet,
                                 link_cases[_i].require_subnet),
                link_cases[_i].want);
}

/* The names are stored in node reports, and the values are sent in ownership messages. */
TEST(names_and_values_are_stable, .rows = FITNESS_N)
{
        static const char *const names[FITNESS_N] = { "fit", "offSubnet", "cutOff", "notForwarding", "noLink",
                "leaving", "ineligible", "unknownIP" };

        ck_assert_str_eq(fitness_name((enum fitness)_i), names[_i]);
        ck_assert_ptr_nonnull(fitness_message((enum fitness)_i));
}

TEST(devices_of_pod_networks_are_known_by_name)
{
        static const char *const pod_devices[] = { "vxlan.calico", "vxlan-v6.calico", "flannel.1",
                "flannel-v6.1", "cilium_vxlan", "cilium_geneve", "cilium_host", "kube-bridge", "antrea-gw0",
                "genev_sys_6081", "vxlan_sys_4789", "ovn-k8s-mp0", "ovn0" };
        static const char *const links[] = { "", "eth0", "br-ex", "breth0", "br-int", "vxlan100",
                "bond0.10" };

        for (size_t i = 0; i < ARRAY_LEN(pod_devices); i++)
                ck_assert_msg(fitness_is_pod_device(pod_devices[i]), "%s", pod_devices[i]);
        for (size_t i = 0; i < ARRAY_LEN(links); i++)
                ck_assert_msg(!fitness_is_pod_device(links[i]), "%s", links[i]);
}

UNIT_MAIN();
