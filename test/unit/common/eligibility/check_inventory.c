/* SPDX-License-Identifier: Apache-2.0 */
/* Tests when the condition NetworkUnavailable of a Node takes effect, and when two Nodes have one address. */
#include "common/election/cluster.h"
#include "common/eligibility/inventory.h"
#include "test/lib/kube/objects.h"
#include "test/lib/unit.h"

constexpr int64_t NOON_MS = 1767268800000; /* 2026-01-01T12:00:00Z */
constexpr int START_MS = 500000;
constexpr uint64_t NEVER = UINT64_MAX;
#define CONDITION(status, reason, message, time) \
        "\"status\":\"" status "\",\"reason\":\"" reason "\",\"message\":\"" message \
        "\",\"lastTransitionTime\":\"2026-01-01T" time "Z\""
#define SHUTDOWN(time) CONDITION("True", "CalicoIsDown", "Calico is shutting down on this node", time)

static struct inventory *inv;

static void setup(void)
{
        inv = inventory_new("n1", false, 0);
        inventory_set_clock(inv, NOON_MS);
}

static void teardown(void)
{
        inv = inventory_free(inv);
}

static void update(const char *condition, const char *rack, uint64_t now_ms)
{
        CLEANUP(json_deletep) cJSON *json = nullptr;
        struct object *node = nullptr;
        char text[512];

        (void)snprintf(text, sizeof(text),
                "{\"metadata\":{\"name\":\"n1\",\"labels\":{\"rack\":\"%s\"}},"
                "\"status\":{\"conditions\":[{\"type\":\"NetworkUnavailable\",%s}]}}",
                rack, condition);
        json = cJSON_Parse(text);
        ck_assert_int_eq(node_decode(&node, json), 0);
        inventory_update_node(inv, nullptr, node, now_ms);
        (void)object_free(node);
}

static bool is_unavailable_at(uint64_t now_ms)
{
        inventory_expire(inv, now_ms);
        inventory_build(inv);
        return inventory_own_node(inv)->network_unavailable;
}

static const struct {
        const char *name, *condition;
        uint64_t wait_ms;
} cases[] = {
        { "Calico has just stopped", SHUTDOWN("12:00:00"), 60000 },
        { "this speaker starts later", SHUTDOWN("11:59:15"), 15000 },
        { "it stopped long ago", SHUTDOWN("11:00:00"), 0 },
        { "the node's clock is ahead", SHUTDOWN("13:00:00"), 60000 },
        { "the time is invalid", SHUTDOWN("noon"), 0 },
        { "Calico is unhealthy",
                CONDITION("True", "CalicoIsDown", "Calico node health checks are failing on this node",
                        "12:00:00"),
                0 },
        { "another reason", CONDITION("True", "NoRouteCreated", "", "12:00:00"), 0 },
        { "the condition is false", CONDITION("False", "CalicoIsDown", "", "12:00:00"), NEVER },
};

TEST(condition_takes_effect, .rows = ARRAY_LEN(cases))
{
        const uint64_t wait_ms = cases[_i].wait_ms;
        uint64_t version;

        update(CONDITION("False", "CalicoIsUp", "", "10:00:00"), "a", 1);
        update(cases[_i].condition, "a", START_MS);
        ck_assert_msg(is_unavailable_at(START_MS) == (wait_ms == 0), "%s", cases[_i].name);
        if (wait_ms == 0 || wait_ms == NEVER) {
                ck_assert_uint_eq(inventory_deadline(inv), NEVER);
                return;
        }
        version = inventory_version(inv);
        ck_assert_uint_eq(inventory_deadline(inv), START_MS + wait_ms);
        ck_assert(!is_unavailable_at(START_MS + wait_ms - 1));
        ck_assert(is_unavailable_at(START_MS + wait_ms));
        ck_assert(is_unavailable_at(START_MS + wait_ms + 1));
        ck_assert_uint_eq(inventory_version(inv), version + 1);
        ck_assert_uint_eq(inventory_deadline(inv), NEVER);
}

#define CALICO_UP CONDITION("False", "CalicoIsUp", "", "10:00:00")

/* Another node's speaker must agree with those that have seen the update begin. */
TEST(starting_speaker_waits_only_for_other_nodes, .rows = 2)
{
        teardown();
        inv = inventory_new(_i ? "n1" : "n2", false, 0);
        inventory_set_clock(inv, NOON_MS);
        update(SHUTDOWN("11:59:30"), "a", START_MS);
        inventory_build(inv);
        ck_assert_int_eq(inventory_tables(inv)->nodes[0]->network_unavailable, _i);
}

TEST(new_time_does_not_renew_the_wait)
{
        update(CALICO_UP, "a", 1);
        update(SHUTDOWN("11:00:00"), "a", START_MS);
        update(SHUTDOWN("12:00:00"), "a", START_MS + 1);
        ck_assert(is_unavailable_at(START_MS + 1));
}

static bool is_alive(void *, const char *)
{
        return true;
}

TEST(election_waits_only_with_memberlist, .rows = 2)
{
        const struct members members = { .is_alive = _i ? is_alive : nullptr };
        struct cluster *cluster = cluster_new(inv, 0, &members);

        update(CALICO_UP, "a", 1);
        update(SHUTDOWN("12:00:00"), "a", START_MS);
        inventory_build(inv);
        cluster_build(cluster);
        ck_assert_int_eq(cluster_tables(cluster)->nodes[0].network_unavailable, !_i);
        cluster_free(cluster);
}

TEST(other_changes_of_the_node_do_not_prolong_the_wait)
{
        update(CALICO_UP, "a", 1);
        update(SHUTDOWN("13:00:00"), "a", START_MS);
        update(SHUTDOWN("13:00:00"), "b", START_MS + 30000);
        ck_assert(is_unavailable_at(START_MS + 60000));
}

TEST(wait_ends_with_another_reason_or_with_calico, .rows = 2)
{
        update(CALICO_UP, "a", 1);
        update(SHUTDOWN("12:00:00"), "a", START_MS);
        update(_i ? CONDITION("True", "NoRouteCreated", "", "12:00:00")
                  : CONDITION("False", "CalicoIsUp", "", "12:00:10"),
                "a", START_MS + 10000);
        ck_assert_int_eq(is_unavailable_at(START_MS + 10000), _i);
        ck_assert_int_eq(is_unavailable_at(START_MS + 70000), _i);
}

#define ADDRESS(type, last) "{'type':'" type "IP','address':'10.0.2." last "'}"

static const char *const address_pairs[][2] = {
        { ADDRESS("Internal", "15"), ADDRESS("Internal", "15") },
        { ADDRESS("Internal", "15"), ADDRESS("Internal", "16") },
        { ADDRESS("Internal", "15"), ADDRESS("External", "15") },
        { ADDRESS("External", "15"), ADDRESS("Internal", "15") },
};

TEST(nodes_share_only_an_equal_internal_ip, .rows = ARRAY_LEN(address_pairs))
{
        for (int i = 0; i < 2; i++) {
                struct object *node =
                        object_from(node_decode, "{'metadata':{'name':'n%d'},'status':{'addresses':[%s]}}",
                                i + 1, address_pairs[_i][i]);

                inventory_update_node(inv, nullptr, node, 0);
                (void)object_free(node);
        }
        ck_assert_int_eq(inventory_ip_shared_with(inv, "n2") != nullptr, _i == 0);
        ck_assert_ptr_null(inventory_ip_shared_with(inv, "unknown"));
}

UNIT_MAIN(.setup = setup, .teardown = teardown);
