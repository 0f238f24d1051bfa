/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for `kubectl metallb plan`: what a set of files would change in the fixture cluster, and which files
 * would be rejected. */
#include <errno.h>
#include <time.h>

#include "cli/commands/commands.h"
#include "cli/commands/plan_apply.h"
#include "common/diagnose/namespace.h"
#include "test/lib/files.h"
#include "test/unit/cli/fixture.h"

#define MISPLACED_POOL(name) \
        "---\napiVersion: metallb.io/v1beta1\nkind: IPAddressPool\nmetadata: {name: " name \
        ", namespace: other}\nspec: {addresses: [10.1.0.0/24]}\n"
#define NEWER_POOL(name, range) \
        "---\napiVersion: metallb.io/v1beta1\nkind: IPAddressPool\nmetadata: {name: " name \
        ", namespace: metallb-system, creationTimestamp: '2026-02-01T00:00:00Z'}\nspec: {addresses: [" range \
        "]}\n"

static const struct {
        const char *name, *current, *files;
        bool prune;
} plans[] = {
        { "an unchanged pool", "", POOL("lan", "addresses: [192.168.1.240-192.168.1.241]"), false },
        { "a new pool", "", POOL("more", "addresses: [10.0.0.0/24]"), false },
        { "a routed pool", "", ROUTED_POOL("more", "10.0.0.0/24"), false },
        { "host bits", "", POOL("lan", "addresses: [192.168.1.240/24]"), false },
        { "renumbered", "", POOL("lan", "addresses: [192.168.1.250/32]"), false },
        { "released", "", POOL("lan", "addresses: ['fd00::/120']"), false },
        { "no longer announced", "", L2ADV("ad", "ipAddressPools: [x]"), false },
        { "announced", L2ADV("ad", "ipAddressPools: [x]"), L2ADV("ad", ""), false },
        { "a Service that was exported with its managed fields", "",
                POOL("lan",
                        "addresses: [192.168.1.240-192.168.1.241]") "---\napiVersion: v1\nkind: Service\n"
                                                                    "metadata: {namespace: shop, name: web, managedFields: [{manager: kubectl}]}\n",
                false },
        { "moved", "",
                L2ADV("ad",
                        "preferredNodeSelectors: [{weight: 5, preference: {matchLabels: {a: b}}}]") "---\napiVersion: v1\nkind: Node\nmetadata: {name: n2, labels: {a: b}}\n",
                false },
        { "moved, preferred", NODE("metadata: {name: n2, labels: {a: b}}\n"),
                L2ADV("ad", "preferredNodeSelectors: [{weight: 5, preference: {matchLabels: {a: b}}}]"),
                false },
        { "the IP moves to a pool without an advertisement", L2ADV("ad", "ipAddressPools: [lan]"),
                POOL("lan", "addresses: [192.168.1.250/32], autoAssign: false")
                        POOL("more", "addresses: [192.168.1.240/32]"),
                false },
        { "renumbered into a pool without an advertisement", L2ADV("ad", "ipAddressPools: [lan]"),
                POOL("lan", "addresses: [192.168.1.250/32], autoAssign: false")
                        POOL("more", "addresses: [192.168.1.251/32]"),
                false },
        { "an interface that no node has", "", L2ADV("ad", "interfaces: [eth7]"), false },
        { "an interface that one node has", SPEAKER("n2", TWO_LINKS), L2ADV("ad", "interfaces: [eth1]"),
                false },
        { "an interface that only the owner has", SPEAKER("n2", TWO_LINKS) L2STATUS("n2"),
                L2ADV("ad", "interfaces: [eth1]"), false },
        { "an unknown interface is removed", L2ADV("ad", "interfaces: [eth7]") L2STATUS("''"),
                L2ADV("ad", ""), false },
        { "a move starts at the actual owner",
                L2STATUS("n2") NODE("metadata: {name: n3, labels: {a: b}}\n")
                        SPEAKER("n3", HEALTHY_REPORT("02:00:00:00:00:03")),
                L2ADV("ad", "nodeSelectors: [{matchLabels: {a: b}}]"), false },
        { "an owner that does not rank first keeps the IP", L2STATUS("n2"), L2ADV("ad", ""), false },
        { "assigned", SERVICE("late", "", ", loadBalancerIP: 10.0.0.1"),
                POOL("more", "addresses: [10.0.0.0/24]"), false },
        { "assigned without renumbering", SERVICE("late", "", ""),
                POOL("lan", "addresses: [192.168.1.240/32, 192.168.1.250/32]"), false },
        { "a second IP is assigned",
                SERVICE("two", INGRESS_IP("192.168.1.241"),
                        ", clusterIPs: [10.96.0.5, 'fd00::5'], ipFamilyPolicy: RequireDualStack"),
                POOL("six", "addresses: ['fd00::/127']"), false },
        { "a pending assignment is not a change", SERVICE("late", "", ""), L2ADV("ad", ""), false },
        { "pruned", "", L2ADV("ad", ""), true },
        { "a pool in another namespace", "", POOL("lan", "addresses: [10.0.0.0/24]") MISPLACED_POOL("x"),
                false },
        { "an advertisement in another namespace", "",
                "---\napiVersion: metallb.io/v1beta1\nkind: L2Advertisement\nmetadata: {name: x, namespace: other}\n",
                false },
        { "a bad range", "", POOL("lan", "addresses: [10.0.0.0/33]"), false },
        { "a pool twice", "", L2ADV("ad", "ipAddressPools: [lan, lan]"), false },
        { "an overlap", "", POOL("more", "addresses: [192.168.1.0/24]"), false },
        { "overlap with a newer pool", NEWER_POOL("lab", "192.168.1.250/32"),
                POOL("lan", "addresses: [192.168.1.240-192.168.1.250]"), false },
        { "overlap with a pool that shrinks later", "",
                POOL("more", "addresses: [192.168.1.240-192.168.1.242]")
                        POOL("lan", "addresses: [192.168.1.250/32]"),
                false },
        { "an IP moves to a new pool, added first", "",
                POOL("more", "addresses: [192.168.1.240/32]") POOL("lan", "addresses: [192.168.1.241/32]"),
                false },
        { "an IP moves to a new pool, removed first", "",
                POOL("lan", "addresses: [192.168.1.241/32]") POOL("more", "addresses: [192.168.1.240/32]"),
                false },
        { "a new pool contains an IP of another pool", "", POOL("more", "addresses: [192.168.1.240/32]"),
                false },
        { "a renamed pool", "", POOL("home", "addresses: [192.168.1.240-192.168.1.241]") L2ADV("ad", ""),
                true },
        { "a range that another pool gave up", "",
                POOL("lan", "addresses: [192.168.1.240/32]") POOL("more", "addresses: [192.168.1.241/32]"),
                false },
        { "two new pools overlap", "",
                POOL("b", "addresses: [10.0.0.0/24]") POOL("a", "addresses: [10.0.0.0/25]"), false },
        { "an existing overlap is unchanged", NEWER_POOL("lab", "192.168.1.240/32"),
                NEWER_POOL("lab", "192.168.1.240/32"), false },
        { "no MetalLB objects", "", NODE(META("n7")), false },
};

static int run_plan_as(struct buf *out, const struct snapshot *current, const char *files, bool prune,
        enum cli_format f, struct err *e)
{
        struct snapshot change = SNAPSHOT_INIT;
        struct cli_output p = { .buf = out };
        int r;

        fixture_add_yaml(&change, files);
        r = cli_cmd_plan(&p, current, &change, prune, f, e);
        snapshot_fini(&change);
        return r;
}

static int run_plan(
        struct buf *out, const struct snapshot *current, const char *files, bool prune, struct err *e)
{
        return run_plan_as(out, current, files, prune, CLI_FORMAT_TEXT, e);
}

TEST(plan_reports_changes)
{
        CLEANUP(buf_fini) struct buf out = {};

        for (size_t i = 0; i < ARRAY_LEN(plans); i++) {
                struct err e = {};
                struct snapshot s;
                int r;

                fixture_build(&s, plans[i].current);
                buf_addf(&out, "%s== %s\n", i > 0 ? "\n" : "", plans[i].name);
                r = run_plan(&out, &s, plans[i].files, plans[i].prune, &e);
                if (r < 0)
                        buf_addf(&out, "error (%s): %s\n", err_name(r), e.text);
                else
                        buf_addf(&out, "(exit code %d)\n", r);
                snapshot_fini(&s);
        }
        files_expect_golden("test/unit/golden/plans.txt", buf_str(&out));
}

/* If a pool already exists in another namespace, files that contain the same pool are accepted with a
 * note. */
TEST(existing_misplaced_pool_is_accepted)
{
        CLEANUP(buf_fini) struct buf out = {};
        struct err e = {};
        struct snapshot s;

        fixture_build(&s, MISPLACED_POOL("x"));
        namespace_filter(&s);
        ck_assert_msg(run_plan(&out, &s, MISPLACED_POOL("x"), false, &e) == 0, "%s", e.text);
        ck_assert_str_eq(buf_str(&out),
                "IPAddressPool x is in namespace other, where it is ignored\nno Service would change\n");
        snapshot_fini(&s);
}

/* If required data is unknown, `plan` must fail and not wrongly print "no Service would change". */
TEST(plan_fails_without_required_data, .rows = 3)
{
        static const char by_label[] = POOL("shop",
                "addresses: [10.0.0.0/24], serviceAllocation: {namespaceSelectors: [{matchLabels: {a: b}}]}");
        CLEANUP(buf_fini) struct buf out = {};
        struct err e = {};
        struct snapshot s;

        fixture_build(&s, _i == 0 ? by_label : "");
        s.lists[SNAP_NAMESPACE] = (struct snapshot_list){ .state = SNAP_DENIED, .error = "forbidden" };
        s.class_unknown = _i == 2;
        ck_assert_int_eq(run_plan(&out, &s, _i == 1 ? by_label : L2ADV("ad", ""), false, &e), ERR_MISSING);
        ck_assert_msg(
                strstr(e.text,
                        _i == 2 ? "--lb-class"
                                : "IPAddressPool shop has namespaceSelectors, but the Namespace labels are unknown: forbidden"),
                "%s", e.text);
        snapshot_fini(&s);
}

TEST(plan_notes_unreadable_lists, .rows = 2)
{
        CLEANUP(buf_fini) struct buf out = {};
        struct snapshot s;

        fixture_build(&s, "");
        s.lists[SNAP_NAMESPACE].state = SNAP_DENIED;
        ck_assert_int_eq(run_plan_as(&out, &s, L2ADV("ad", ""), false, _i ? CLI_FORMAT_YAML : CLI_FORMAT_TEXT,
                                 nullptr),
                0);
        ck_assert_msg(strstr(buf_str(&out), "not allowed to read namespaces"), "%s", buf_str(&out));
        snapshot_fini(&s);
}

TEST(json_output_includes_notes)
{
        CLEANUP(buf_fini) struct buf out = {};
        struct snapshot s;

        fixture_build(&s, "");
        ck_assert_int_eq(run_plan_as(&out, &s, POOL("more", "addresses: [192.168.1.0/25]"), false,
                                 CLI_FORMAT_JSON, nullptr),
                0);
        ck_assert_msg(strstr(buf_str(&out), "\"notes\": [\n        \"IPAddressPool more is new\"\n    ]"),
                "%s", buf_str(&out));
        snapshot_fini(&s);
}

#define SERVICE_FORMAT \
        "---\napiVersion: v1\nkind: Service\nmetadata: {namespace: %s, name: %s}\nspec: {type: LoadBalancer}\n" \
        "status: {loadBalancer: {ingress: [{ip: 10.0.0.%d}]}}\n"

/* A hand-edited file can contain names that the API server would reject: two Services with the same
 * "namespace/name" key, or a very long name. Such Services are left out and counted. */
TEST(services_with_impossible_names_are_left_out, .rows = 2)
{
        CLEANUP(buf_fini) struct buf objects = {}, out = {};
        char long_name[2000] = "";
        struct snapshot s;
        struct model m;

        memset(long_name, 'a', sizeof(long_name) - 1);
        buf_addf(&objects, SERVICE_FORMAT, _i ? long_name : "a/b", "c", 1);
        buf_addf(&objects, SERVICE_FORMAT, "a", _i ? long_name : "b/c", 2);
        fixture_build(&s, buf_str(&objects));
        ck_assert_int_eq(model_init(&m, &s), 0);
        for (struct model_service *service = m.services; service; service = service->hh.next) {
                struct diagnose_result result;

                ck_assert_int_eq(diagnose_service(&result, &m, service), 0);
        }
        model_fini(&m);
        ck_assert_int_eq(run_plan(&out, &s, L2ADV("ad", ""), false, nullptr), 0);
        ck_assert_str_eq(
                buf_str(&out), "no Service would change\n(2 objects could not be decoded and are ignored)\n");
        snapshot_fini(&s);
}

/* Plans @n new pools. Stores the CPU time in @ret_cpu. */
static int plan_many_pools(unsigned n, clock_t *ret_cpu, struct err *e)
{
        CLEANUP(buf_fini) struct buf out = {};
        struct snapshot s, files = SNAPSHOT_INIT;
        struct cli_output output = { .buf = &out };
        int r;

        fixture_build(&s, "");
        for (unsigned i = 0; i < n; i++) {
                char yaml[256];

                (void)snprintf(
                        yaml, sizeof(yaml), POOL("p%u", "addresses: [11.%u.%u.0/24]"), i, i / 256, i % 256);
                fixture_add_yaml(&files, yaml);
        }
        *ret_cpu = clock();
        r = cli_cmd_plan(&output, &s, &files, true, CLI_FORMAT_JSON, e);
        *ret_cpu = clock() - *ret_cpu;
        snapshot_fini(&files);
        snapshot_fini(&s);
        return r;
}

/* Twenty times the pools take about 25 times the CPU time. A quadratic plan would take 400 times as long. */
TEST(plan_is_linear_up_to_its_limit, .timeout_s = 120)
{
        struct err e = {};
        clock_t few, many;

        ck_assert_int_eq(plan_many_pools(PLAN_APPLY_POOLS_MAX / 20, &few, &e), CLI_EXIT_FINDINGS);
        ck_assert_int_eq(plan_many_pools(PLAN_APPLY_POOLS_MAX, &many, &e), CLI_EXIT_FINDINGS);
        if (unit_judges_speed())
                ck_assert_int_lt(many, 120 * few + CLOCKS_PER_SEC / 2);
        ck_assert_int_eq(plan_many_pools(PLAN_APPLY_POOLS_MAX + 1, &many, &e), -EINVAL);
        ck_assert_msg(strstr(e.text, "at most 10000"), "%s", e.text);
}

TEST(plan_has_the_crds_limit_of_addresses, .rows = 2, .timeout_s = 120)
{
        CLEANUP(buf_fini) struct buf out = {}, text = {};
        CLEANUP(json_deletep) cJSON *json = nullptr;
        struct snapshot s, files = SNAPSHOT_INIT;
        struct err e = {};

        buf_adds(&text,
                "{\"apiVersion\":\"metallb.io/v1beta1\",\"kind\":\"IPAddressPool\",\"metadata\":{\"name\":\"many\"},\"spec\":{\"addresses\":[");
        for (unsigned i = 0; i < 100000 + (unsigned)_i; i++)
                buf_addf(&text, "%s\"11.%u.%u.%u/32\"", i > 0 ? "," : "", i >> 16, i >> 8 & 255, i & 255);
        buf_adds(&text, "]}}");
        ck_assert_int_eq(json_parse(&json, text.p, text.len), 0);
        ck_assert_int_eq(snapshot_add_json(&files, json, nullptr), 0);
        fixture_build(&s, "");
        ck_assert_int_eq(
                cli_cmd_plan(&(struct cli_output){ .buf = &out }, &s, &files, false, CLI_FORMAT_TEXT, &e),
                _i ? -EINVAL : 0);
        snapshot_fini(&files);
        ck_assert_str_eq(e.text,
                _i ? "IPAddressPool many would be rejected: spec.addresses has 100001 entries, but the limit is 100000. Join them into ranges, or use several pools"
                   : "");
        snapshot_fini(&s);
}

UNIT_MAIN();
