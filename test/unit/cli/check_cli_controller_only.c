/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the commands on an installation whose controller runs with --speakers=false. */
#include "cli/commands/commands.h"
#include "test/unit/cli/fixture.h"

/* Everything here would keep a speaker from announcing. The fixture's speakers have left their objects behind. */
#define IPVS \
        "---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: kube-proxy, namespace: kube-system}\n" \
        "data: {config.conf: 'mode: ipvs'}\n"
#define BAD_NODES        EXCLUDED("n1") EXCLUDED("n2") NAMESPACE_ENFORCING("baseline") IPVS
#define BAD_POOLS        L2ADV("ad", "ipAddressPools: [other]") POOL("far", "addresses: [10.9.9.0/24]")
#define OBSTACLES        BAD_NODES BAD_POOLS ENDPOINTSLICE("")
#define CONTROLLER(args) COMPONENT_POD("c", "controller", "n1", "True", args)
#define LAN_IS(reason) \
        POOL("lan", "addresses: [192.168.1.240-192.168.1.241]") \
        "status: {conditions: [{type: metallb.io/Advertised, status: 'True', reason: " reason "}]}\n"
#define SPEAKER_POD COMPONENT_POD("s1", "speaker", "n1", "True", "")

static const struct {
        const char *objects;
        bool is_disabled;
} cases[] = {
        { OBSTACLES CONTROLLER("--speakers=false"), true },
        /* A user who may not list Pods sees the flag in the pools' conditions. */
        { OBSTACLES LAN_IS("SpeakersDisabled"), true },
        { OBSTACLES CONTROLLER("") LAN_IS("Advertised"), false },
        { OBSTACLES CONTROLLER("--speakers"), false },
        { OBSTACLES CONTROLLER("--speakers=perhaps"), false },
        { OBSTACLES CONTROLLER("") COMPONENT_POD("x", "other", "n1", "True", "--speakers=false"), false },
        /* Another release runs the speakers. */
        { OBSTACLES CONTROLLER("--speakers=false") SPEAKER_POD, false },
};

static struct snapshot snap;
static struct model model;
static struct buf text;
static struct cli_output out;

static void start(int i)
{
        fixture_build(&snap, cases[i].objects);
        ck_assert_int_eq(model_init(&model, &snap), 0);
        text = (struct buf){};
        out = (struct cli_output){ .buf = &text, .arena = model.arena };
}

static void stop(void)
{
        buf_fini(&text);
        model_fini(&model);
        snapshot_fini(&snap);
}

static void assert_if_disabled(int i, const char *part)
{
        ck_assert_msg(
                (strstr(buf_str(&text), part) != nullptr) == cases[i].is_disabled, "%s", buf_str(&text));
}

TEST(check_passes, .rows = ARRAY_LEN(cases))
{
        struct cli_check_probes probes = { .dry_run_status = -1 };

        start(_i);
        for (size_t i = 0; i < CHECK_RBAC_N_RULES; i++)
                if (check_rbac_rules[i].component[0] == 'c')
                        probes.permissions[i].known = probes.permissions[i].allowed = ~0u;
        ck_assert_int_eq(cli_cmd_check(&out, &model, &probes, nullptr),
                cases[_i].is_disabled ? CLI_EXIT_OK : CLI_EXIT_FINDINGS);
        assert_if_disabled(_i, "disabled (--speakers=false)");
        assert_if_disabled(_i, "the controller has all required permissions");
        ck_assert_msg(!cases[_i].is_disabled || !strstr(buf_str(&text), "warning"), "%s", buf_str(&text));
        ck_assert_msg(!cases[_i].is_disabled || !strstr(buf_str(&text), "subnets"), "%s", buf_str(&text));
}

TEST(status_has_no_problems, .rows = ARRAY_LEN(cases))
{
        start(_i);
        ck_assert_int_eq(cli_cmd_status(&out, &model, CLI_FORMAT_TEXT, nullptr), 0);
        assert_if_disabled(_i, "no problems\n");
        assert_if_disabled(_i, "SERVICES   1 of type LoadBalancer\n");
        assert_if_disabled(_i, "SPEAKERS\nthe speakers are disabled (--speakers=false)");
}

TEST(why_reports_only_the_assignment, .rows = ARRAY_LEN(cases))
{
        start(_i);
        ck_assert_int_eq(cli_cmd_why(&out, &model, "shop", "web", nullptr), 0);
        assert_if_disabled(
                _i, "shop/web: 192.168.1.240 is assigned; the speakers are disabled (--speakers=false)");
        ck_assert((strstr(buf_str(&text), "RANK") == nullptr) == cases[_i].is_disabled);
}

TEST(plan_needs_no_advertisement, .rows = ARRAY_LEN(cases))
{
        struct snapshot files = SNAPSHOT_INIT;

        start(_i);
        fixture_add_yaml(&files, POOL("new", "addresses: [192.168.1.250/32]"));
        ck_assert_int_eq(cli_cmd_plan(&out, &snap, &files, false, CLI_FORMAT_TEXT, nullptr), CLI_EXIT_OK);
        ck_assert_msg((strstr(buf_str(&text), "L2Advertisement") == nullptr) == cases[_i].is_disabled, "%s",
                buf_str(&text));
        snapshot_fini(&files);
}

UNIT_MAIN(.teardown = stop);
