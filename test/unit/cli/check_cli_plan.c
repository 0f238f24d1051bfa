/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for `kubectl metallb plan`: what a set of files would change in the fixture cluster, and which files
 * would be rejected. */
#include <errno.h>
#include <time.h>

#include "cli/commands/commands.h"
#include "cli/commands/plan_apply.h"
#include "common/diagnose/namespace.h"
#include "test/unit/cli/fixture.h"

#define MISPLACED_POOL(name) \
        "---\napiVersion: metallb.io/v1beta1\nkind: IPAddressPool\nmetadata: {name: " name \
        ", namespace: other}\nspec: {addresses: [10.1.0.0/24]}\n"
#define OFF_SUBNET_NOTE(pool) "warning: IPAddressPool " pool ": 10.0.0.0/24 " OFF_SUBNET "\n"
#define NO_IPV6_NOTE(pool, range) \
        "warning: IPAddressPool " pool ": " range \
        " is outside every node's subnet (no node has an IPv6 subnet), so clients need a route to it. Remove the range, or annotate a routed pool with metallb.io/routed=true\n"
#define NEWER_POOL(name, range) \
        "---\napiVersion: metallb.io/v1beta1\nkind: IPAddressPool\nmetadata: {name: " name \
        ", namespace: metallb-system, creationTimestamp: '2026-02-01T00:00:00Z'}\nspec: {addresses: [" range \
        "]}\n"

static const struct {
        const char *name, *current, *files;
        bool prune;
        int code;
        const char *text;
} plans[] = {
        { "an unchanged pool", "", POOL("lan", "addresses: [192.168.1.240-192.168.1.241]"), false, 0,
                "no Service would change\n" },
        { "a new pool", "", POOL("more", "addresses: [10.0.0.0/24]"), false, 0,
                OFF_SUBNET_NOTE("more") "IPAddressPool more is new\n"
                                        "no Service would change\n" },
        { "a routed pool", "", ROUTED_POOL("more", "10.0.0.0/24"), false, 0,
                "IPAddressPool more is new\nno Service would change\n" },
        { "host bits", "", POOL("lan", "addresses: [192.168.1.240/24]"), false, 0,
                "warning: IPAddressPool lan: " HOST_BITS
                ". To start at that IP, write 192.168.1.240-192.168.1.254; otherwise write 192.168.1.0/24\nno Service would change\n" },
        { "renumbered", "", POOL("lan", "addresses: [192.168.1.250/32]"), false, 2,
                "shop/web   renumbered   192.168.1.240 (lan) -> 192.168.1.250 (lan)\n1 renumbered\n" },
        { "released", "", POOL("lan", "addresses: ['fd00::/120']"), false, 2,
                NO_IPV6_NOTE("lan",
                        "fd00::/120") "shop/web   released   192.168.1.240 (lan): pool \"lan\" has no IPv4 range\n"
                                      "1 released\n" },
        { "no longer announced", "", L2ADV("ad", "ipAddressPools: [x]"), false, 2,
                "L2Advertisement ad: no IPAddressPool is selected; IPAddressPool not found: \"x\". Create the pool, or correct ipAddressPools or ipAddressPoolSelectors\n"
                "shop/web   no longer announced   192.168.1.240 is not announced: no L2Advertisement covers pool "
                "\"lan\". Create an L2Advertisement for the pool in namespace metallb-system\n1 no longer announced\n" },
        { "announced", L2ADV("ad", "ipAddressPools: [x]"), L2ADV("ad", ""), false, 2,
                "shop/web   announced   192.168.1.240 by n1\n1 announced\n" },
        { "moved", "",
                L2ADV("ad",
                        "preferredNodeSelectors: [{weight: 5, preference: {matchLabels: {a: b}}}]") "---\napiVersion: v1\nkind: Node\nmetadata: {name: n2, labels: {a: b}}\n",
                false, 0, "1 object of other kinds in the files: ignored\nno Service would change\n" },
        { "moved, preferred", NODE("metadata: {name: n2, labels: {a: b}}\n"),
                L2ADV("ad", "preferredNodeSelectors: [{weight: 5, preference: {matchLabels: {a: b}}}]"),
                false, 2, "shop/web   moved   192.168.1.240: n1 -> n2\n1 moved\n" },
        { "the IP moves to a pool without an advertisement", L2ADV("ad", "ipAddressPools: [lan]"),
                POOL("lan", "addresses: [192.168.1.250/32], autoAssign: false")
                        POOL("more", "addresses: [192.168.1.240/32]"),
                false, 2,
                "IPAddressPool more is new\n"
                "IPAddressPool more: no valid L2Advertisement selects this pool, so its IPs are not announced. Create or correct an L2Advertisement in the pool's namespace\n"
                "shop/web   no longer announced   192.168.1.240 is not announced: no L2Advertisement covers pool "
                "\"more\". Create an L2Advertisement for the pool in namespace metallb-system\n1 no longer announced\n" },
        { "renumbered into a pool without an advertisement", L2ADV("ad", "ipAddressPools: [lan]"),
                POOL("lan", "addresses: [192.168.1.250/32], autoAssign: false")
                        POOL("more", "addresses: [192.168.1.251/32]"),
                false, 2,
                "IPAddressPool more is new\n"
                "IPAddressPool more: no valid L2Advertisement selects this pool, so its IPs are not announced. Create or correct an L2Advertisement in the pool's namespace\n"
                "shop/web   renumbered            192.168.1.240 (lan) -> 192.168.1.251 (more)\n"
                "shop/web   no longer announced   192.168.1.251 is not announced: no L2Advertisement covers pool "
                "\"more\". Create an L2Advertisement for the pool in namespace metallb-system\n1 renumbered, 1 no longer announced\n" },
        { "an interface that no node has", "", L2ADV("ad", "interfaces: [eth7]"), false, 2,
                "L2Advertisement ad: no selected node has a usable interface named \"eth7\". Correct spec.interfaces; `kubectl metallb speakers` lists the interfaces\n"
                "shop/web   no longer announced   192.168.1.240 is not announced: no eligible node: n1, n2 have no interface "
                "eth7. Correct spec.interfaces of the L2Advertisement\n1 no longer announced\n" },
        { "an interface that one node has", SPEAKER("n2", TWO_LINKS), L2ADV("ad", "interfaces: [eth1]"),
                false, 2, "shop/web   moved   192.168.1.240: n1 -> n2\n1 moved\n" },
        { "an interface that only the owner has", SPEAKER("n2", TWO_LINKS) L2STATUS("n2"),
                L2ADV("ad", "interfaces: [eth1]"), false, 0, "no Service would change\n" },
        { "an unknown interface is removed", L2ADV("ad", "interfaces: [eth7]") L2STATUS("''"),
                L2ADV("ad", ""), false, 2, "shop/web   announced   192.168.1.240 by n1\n1 announced\n" },
        { "a move starts at the actual owner",
                L2STATUS("n2") NODE("metadata: {name: n3, labels: {a: b}}\n")
                        SPEAKER("n3", HEALTHY_REPORT("02:00:00:00:00:03")),
                L2ADV("ad", "nodeSelectors: [{matchLabels: {a: b}}]"), false, 2,
                "shop/web   moved   192.168.1.240: n2 -> n3\n1 moved\n" },
        { "an owner that does not rank first keeps the IP", L2STATUS("n2"), L2ADV("ad", ""), false, 0,
                "no Service would change\n" },
        { "assigned", SERVICE("late", "", ", loadBalancerIP: 10.0.0.1"),
                POOL("more", "addresses: [10.0.0.0/24]"), false, 2,
                OFF_SUBNET_NOTE("more") "IPAddressPool more is new\n"
                                        "shop/late   assigned   10.0.0.1 (more)\n1 assigned\n" },
        { "assigned without renumbering", SERVICE("late", "", ""),
                POOL("lan", "addresses: [192.168.1.240/32, 192.168.1.250/32]"), false, 2,
                "shop/late   assigned   192.168.1.250 (lan)\n1 assigned\n" },
        { "a second IP is assigned",
                SERVICE("two", INGRESS_IP("192.168.1.241"),
                        ", clusterIPs: [10.96.0.5, 'fd00::5'], ipFamilyPolicy: RequireDualStack"),
                POOL("six", "addresses: ['fd00::/127']"), false, 2,
                NO_IPV6_NOTE("six", "fd00::/127") "IPAddressPool six is new\n"
                                                  "shop/two   assigned   fd00:: (six)\n1 assigned\n" },
        { "a pending assignment is not a change", SERVICE("late", "", ""), L2ADV("ad", ""), false, 0,
                "no Service would change\n" },
        { "pruned", "", L2ADV("ad", ""), true, 2,
                "IPAddressPool lan would be deleted\nL2Advertisement ad: no IPAddressPool is selected. Create the pool, or correct ipAddressPools or ipAddressPoolSelectors\nshop/web   released   192.168.1.240 (lan): there is no address pool\n1 released\n" },
        { "a pool in another namespace", "", POOL("lan", "addresses: [10.0.0.0/24]") MISPLACED_POOL("x"),
                false, -EINVAL,
                "IPAddressPool x would be rejected: it must be in namespace metallb-system, where MetalLB runs, not in "
                "other" },
        { "an advertisement in another namespace", "",
                "---\napiVersion: metallb.io/v1beta1\nkind: L2Advertisement\nmetadata: {name: x, namespace: other}\n",
                false, -EINVAL,
                "L2Advertisement x would be rejected: it must be in namespace metallb-system" },
        { "a bad range", "", POOL("lan", "addresses: [10.0.0.0/33]"), false, -EINVAL,
                "IPAddressPool lan would be rejected: invalid CIDR \"10.0.0.0/33\"" },
        { "a pool twice", "", L2ADV("ad", "ipAddressPools: [lan, lan]"), false, -EINVAL,
                "L2Advertisement ad would be rejected: duplicate definition of ipAddressPools \"lan\"" },
        { "an overlap", "", POOL("more", "addresses: [192.168.1.0/24]"), false, -EINVAL,
                "IPAddressPool more would be rejected: " },
        { "overlap with a newer pool", NEWER_POOL("lab", "192.168.1.250/32"),
                POOL("lan", "addresses: [192.168.1.240-192.168.1.250]"), false, -EINVAL,
                "IPAddressPool lan would be rejected: \"lab\" could no longer be used: " },
        { "overlap with a pool that shrinks later", "",
                POOL("more", "addresses: [192.168.1.240-192.168.1.242]")
                        POOL("lan", "addresses: [192.168.1.250/32]"),
                false, -EINVAL, "IPAddressPool more would be rejected: " },
        { "an IP moves to a new pool, added first", "",
                POOL("more", "addresses: [192.168.1.240/32]") POOL("lan", "addresses: [192.168.1.241/32]"),
                false, 0, "IPAddressPool more is new\nno Service would change\n" },
        { "an IP moves to a new pool, removed first", "",
                POOL("lan", "addresses: [192.168.1.241/32]") POOL("more", "addresses: [192.168.1.240/32]"),
                false, 0, "IPAddressPool more is new\nno Service would change\n" },
        { "a new pool contains an IP of another pool", "", POOL("more", "addresses: [192.168.1.240/32]"),
                false, 0,
                "IPAddressPool more is new\n"
                "IPAddressPool more assigns no IPs while it overlaps lan. Remove the overlap from one of them\nno Service would change\n" },
        { "a renamed pool", "", POOL("home", "addresses: [192.168.1.240-192.168.1.241]") L2ADV("ad", ""),
                true, 0,
                "IPAddressPool home is new\nIPAddressPool lan would be deleted\nno Service would change\n" },
        { "a range that another pool gave up", "",
                POOL("lan", "addresses: [192.168.1.240/32]") POOL("more", "addresses: [192.168.1.241/32]"),
                false, 0, "IPAddressPool more is new\nno Service would change\n" },
        { "two new pools overlap", "",
                POOL("b", "addresses: [10.0.0.0/24]") POOL("a", "addresses: [10.0.0.0/25]"), false, -EINVAL,
                "IPAddressPool a would be rejected: CIDR" },
        { "an existing overlap is unchanged", NEWER_POOL("lab", "192.168.1.240/32"),
                NEWER_POOL("lab", "192.168.1.240/32"), false, 0,
                "IPAddressPool lab assigns no IPs while it overlaps lan. Remove the overlap from one of them\n"
                "no Service would change\n" },
        { "no MetalLB objects", "", NODE(META("n7")), false, -EINVAL,
                "no IPAddressPool and no L2Advertisement in the files, and no BGP object" },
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

TEST(plan_reports_changes, .rows = ARRAY_LEN(plans))
{
        CLEANUP(buf_fini) struct buf out = BUF_INIT;
        struct err e = { "" };
        struct snapshot s;
        int r;

        fixture_build(&s, plans[_i].current);
        r = run_plan(&out, &s, plans[_i].files, plans[_i].prune, &e);
        ck_assert_msg(r == plans[_i].code, "%s: %d %s\n%s", plans[_i].name, r, e.text, buf_str(&out));
        if (r < 0)
                ck_assert_msg(strncmp(e.text, plans[_i].text, strlen(plans[_i].text)) == 0, "%s: %s",
                        plans[_i].name, e.text);
        else
                ck_assert_msg(
                        strcmp(buf_str(&out), plans[_i].text) == 0, "%s:\n%s", plans[_i].name, buf_str(&out));
        snapshot_fini(&s);
}

/* If a pool already exists in another namespace, files that contain the same pool are accepted with a
 * note. */
TEST(existing_misplaced_pool_is_accepted)
{
        CLEANUP(buf_fini) struct buf out = BUF_INIT;
        struct err e = { "" };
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
        CLEANUP(buf_fini) struct buf out = BUF_INIT;
        struct err e = { "" };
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
        CLEANUP(buf_fini) struct buf out = BUF_INIT;
        struct snapshot s;

        fixture_build(&s, "");
        s.lists[SNAP_NAMESPACE].state = SNAP_DENIED;
        ck_assert_int_eq(
                run_plan_as(&out, &s, L2ADV("ad", ""), false, _i ? CLI_FORMAT_YAML : CLI_FORMAT_TEXT, NULL),
                0);
        ck_assert_msg(strstr(buf_str(&out), "not allowed to read namespaces"), "%s", buf_str(&out));
        snapshot_fini(&s);
}

TEST(json_output_includes_notes)
{
        CLEANUP(buf_fini) struct buf out = BUF_INIT;
        struct snapshot s;

        fixture_build(&s, "");
        ck_assert_int_eq(run_plan_as(&out, &s, POOL("more", "addresses: [192.168.1.0/25]"), false,
                                 CLI_FORMAT_JSON, NULL),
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
        CLEANUP(buf_fini) struct buf objects = BUF_INIT, out = BUF_INIT;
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
        ck_assert_int_eq(run_plan(&out, &s, L2ADV("ad", ""), false, NULL), 0);
        ck_assert_str_eq(
                buf_str(&out), "no Service would change\n(2 objects could not be decoded and are ignored)\n");
        snapshot_fini(&s);
}

/* Plans @n new pools. Stores the CPU time in @ret_cpu. */
static int plan_many_pools(unsigned n, clock_t *ret_cpu, struct err *e)
{
        CLEANUP(buf_fini) struct buf out = BUF_INIT;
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
        struct err e = { "" };
        clock_t few, many;

        ck_assert_int_eq(plan_many_pools(PLAN_APPLY_POOLS_MAX / 20, &few, &e), CLI_EXIT_FINDINGS);
        ck_assert_int_eq(plan_many_pools(PLAN_APPLY_POOLS_MAX, &many, &e), CLI_EXIT_FINDINGS);
        ck_assert_int_lt(many, 120 * few + CLOCKS_PER_SEC / 2);
        ck_assert_int_eq(plan_many_pools(PLAN_APPLY_POOLS_MAX + 1, &many, &e), -EINVAL);
        ck_assert_msg(strstr(e.text, "at most 10000"), "%s", e.text);
}

UNIT_MAIN();
