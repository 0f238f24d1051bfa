/* SPDX-License-Identifier: Apache-2.0 */
/* Tests what `why`, `plan` and the Announced condition say about spread groups. */
#include "cli/commands/commands.h"
#include "common/diagnose/condition.h"
#include "test/unit/cli/fixture.h"

/* The hash elects n1 for both IPs. The Service db is older than web. */
#define GROUPED(meta, group, ip) \
        "---\napiVersion: v1\nkind: Service\nmetadata: {" meta \
        ", annotations: {metallb.io/spread-group: '" group \
        "'}}\nspec: {type: LoadBalancer, clusterIP: 10.96.0.5, ports: [{port: 80}]}\n" INGRESS_IP(ip)
#define DB(group)         GROUPED("name: db, namespace: shop", group, "192.168.1.241")
#define WEB(group)        GROUPED("name: web, namespace: shop", group, "192.168.1.240")
#define STATES(n, spread) REPORT_WITH(n, spread "\"ring\":{\"joined\":true,\"alive\":2},")
#define ON(n)             STATES(n, "\"spread\":\"on\",")
#define WAITING(n)        STATES(n, "\"spread\":\"waiting\",")
#define ALL_ON            ON("1") ON("2")
#define NEW(n, keys)      STATES(n, "\"spread\":\"on\",\"speakernodes\":true," keys)
#define ALONE(n) REPORT_WITH(n, "\"spread\":\"on\",\"speakernodes\":true,\"ring\":{\"joined\":true},")
#define ALL_NEW  NEW("1", "") NEW("2", "")
/* A third Node, which the hash prefers for the IP of db. */
#define THIRD NODE(META("n3"))
#define SEES_N3(state) \
        REPORT_WITH("2", \
                "\"spread\":\"on\",\"speakernodes\":true,\"ring\":{\"joined\":true,\"members\":[{\"n\":\"n3\",\"ours\":true,\"s\":" state \
                "}]},")
#define WITHOUT_N3 "places db on n1, web on n2\n"
#define WITH_N3    "places db on n3, web on n2\n"
#define BOTH       DB("g") WEB("g")
#define OFF        "spread groups are off: "
#define N2_IS_OLD  OFF "the speaker on n2 does not use them. Upgrade it, and do not set --spread-groups=false"
#define INVALID    "the annotation metallb.io/spread-group is ignored, because its value is not a valid name"
#define COMPARED   "of the Services in the files, only the spread group is compared\n"

static const struct {
        const char *objects, *text;
        enum cli_format format;
} whys[] = {
        { .objects = BOTH ALL_ON, "\nspread      group g places db on n1, web on n2\n" },
        { .objects = BOTH ALL_ON, "is announced by n1, although n2 ranks first" },
        { .objects = BOTH ALL_ON, "\"spreadGroup\"", CLI_FORMAT_JSON },
        { .objects = BOTH THIRD ALL_NEW ALL_PODS("True", ""), WITHOUT_N3 },
        /* Version 1.0.0 places groups on all Nodes. */
        { .objects = BOTH THIRD ALL_PODS("True", "") NEW("1", "") ON("2"), WITH_N3 },
        { .objects = BOTH THIRD ALL_NEW ALL_PODS("True", "")
                        COMPONENT_POD("s3", "speaker", "n3", "False", ""),
                WITH_N3 },
        { .objects = BOTH THIRD ALL_PODS("True", "") NEW("1", "") NEW("2", "\"absent\":[\"n3\",\"n9\"],"),
                WITH_N3 },
        /* A ConfigurationState that has outlived its Pod. */
        { .objects = BOTH THIRD ALL_NEW ALL_PODS("True", "") ON("3"), WITHOUT_N3 },
        { .objects = BOTH THIRD ALONE("1") ALONE("2"), WITHOUT_N3 },
        /* Without the Pods, it is the only sign of a speaker that is down. */
        { .objects = BOTH ALONE("1") ALONE("2") ON("3")
                        NODE(META("n3") "status: {conditions: [{type: Ready, status: Unknown}]}\n"),
                WITH_N3 },
        { .objects = BOTH THIRD ALL_NEW ALL_PODS("True", "") SEES_N3("\"alive\""), WITH_N3 },
        { .objects = BOTH THIRD ALL_NEW ALL_PODS("True", "") SEES_N3("\"left\",\"awaited\":true"), WITH_N3 },
        { .objects = DB("g") WEB("G") ALL_ON, "shop/web: " INVALID },
        { .objects = BOTH WAITING("1") STATES("2", ""), "is announced by n1; " N2_IS_OLD "\n" },
        { .objects = BOTH WAITING("1") WAITING("2"),
                OFF "a speaker that does not use them ran within the last hour" },
        { .objects = BOTH, "is announced by n1; " OFF "memberlist is disabled" },
};

static int run_why(struct buf *out, const struct snapshot *s, int i)
{
        struct cli_output p = { .buf = out, .format = whys[i].format };
        struct model m;
        int r = model_init(&m, s);

        if (r < 0)
                return r;
        p.arena = m.arena;
        r = cli_cmd_why(&p, &m, "shop", "web", nullptr);
        model_fini(&m);
        return r;
}

TEST(why_explains_the_group, .rows = ARRAY_LEN(whys))
{
        CLEANUP(buf_fini) struct buf out = {};
        struct snapshot s;

        fixture_build(&s, whys[_i].objects);
        ck_assert_int_eq(run_why(&out, &s, _i), 0);
        ck_assert_msg(strstr(buf_str(&out), whys[_i].text), "%s", buf_str(&out));
        snapshot_fini(&s);
}

#define MOVED(from, to) "shop/web   moved   192.168.1.240: " from " -> " to "\n1 moved\n"

static const struct {
        const char *current, *files, *text;
} plans[] = {
        { DB("g") WEB("") ALL_ON, WEB("g"), COMPARED MOVED("n1", "n2") },
        { DB("g") WEB("") ALL_ON, GROUPED("name: web", "g", "''"), COMPARED MOVED("n1", "n2") },
        { BOTH ALL_ON L2STATUS("n2"), SERVICE("db", "", ""), COMPARED MOVED("n2", "n1") },
        { BOTH ALL_ON, BOTH, COMPARED "no Service would change\n" },
        { BOTH ALL_ON L2STATUS("n2"), POOL("lan", "addresses: [192.168.1.240/32]"),
                "192.168.1.240: n2 -> n1\n" },
        { ALL_ON,
                "apiVersion: metallb.io/v1beta1\nkind: IPAddressPool\nmetadata: {name: x, annotations: {metallb.io/Routed: 'true'}}\nspec: {addresses: [192.168.1.9/32]}\n",
                "warning: IPAddressPool x: annotation Routed is ignored" },
        { ALL_ON,
                "apiVersion: v1\nkind: Service\nmetadata: {name: web, annotations: {metallb.io/spread_group: g}}\n",
                "warning: Service web: annotation spread_group is ignored: did you mean metallb.io/spread-group?\n" },
        { WEB("g") ALL_ON, DB("g"), "Service db is new: ignored\n" },
        { DB("g") ALL_ON, WEB("G"), "warning: Service shop/web: " INVALID },
        { DB("g") WAITING("1") STATES("2", ""), WEB("g"),
                "warning: " N2_IS_OLD "\n" COMPARED "no Service would change\n" },
};

TEST(plan_shows_the_moves, .rows = ARRAY_LEN(plans))
{
        CLEANUP(buf_fini) struct buf out = {};
        struct snapshot s, files = SNAPSHOT_INIT;
        struct err e = {};

        fixture_build(&s, plans[_i].current);
        fixture_add_yaml(&files, plans[_i].files);
        ck_assert_msg(cli_cmd_plan(&(struct cli_output){ .buf = &out }, &s, &files, false, CLI_FORMAT_TEXT,
                              &e) >= 0,
                "%s", e.text);
        ck_assert_msg(strstr(buf_str(&out), plans[_i].text), "%s", buf_str(&out));
        snapshot_fini(&files);
        snapshot_fini(&s);
}

static struct announced_list borrow(const struct snapshot *s, enum snapshot_kind kind)
{
        return (struct announced_list){ .v = s->lists[kind].v, .n = s->lists[kind].n, .known = true };
}

/* The controller passes only the unannounced Service, and its own index of the groups. */
TEST(condition_names_the_same_node)
{
        struct announced_context *context;
        struct announced_result result;
        struct announced_lists l;
        struct snapshot s;
        struct model m;

        fixture_build(&s, BOTH ALL_ON);
        ck_assert_int_eq(model_init(&m, &s), 0);
        l = (struct announced_lists){ .services = { .v = s.lists[SNAP_SERVICE].v + 1, .n = 1, .known = true },
                .endpointslices = borrow(&s, SNAP_ENDPOINTSLICE),
                .nodes = borrow(&s, SNAP_NODE),
                .pools = borrow(&s, SNAP_POOL),
                .l2advs = borrow(&s, SNAP_L2ADV),
                .states = borrow(&s, SNAP_CONFSTATE),
                .ns = s.ns,
                .lb_class = "",
                .spread_groups = m.groups };
        ck_assert_int_eq(announced_new(&context, &l), 0);
        ck_assert_int_eq(announced_diagnose(context, service_of(l.services.v[0]), &result), 0);
        ck_assert_msg(strstr(result.message, "n2 is elected"), "%s", result.message);
        announced_free(context);
        model_fini(&m);
        snapshot_fini(&s);
}

UNIT_MAIN();
