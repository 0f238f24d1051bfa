/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for what `kubectl metallb plan` says about BGP routes and sessions. */
#include "test/unit/cli/bgp_fixture.h"

#define ROUTE        "10.9.0.1/32 from n1, n2 to r"
#define FAR          POOL("far", "addresses: [10.9.0.0/24]")
#define WITH_ALIAS   BGPADV("all", "communities: [alias]")
#define PROFILE(of)  BGP_OBJECT("v1beta1", "BFDProfile", "p", "spec: {" of "}")
#define RECONFIGURED "the BGP session with r would be reconfigured on n1, n2\nno Service would change"

static const struct {
        const char *current, *files;
        bool prune;
        int code;
        const char *text; /* A part of the output or of the error. */
} plans[] = {
        { "", FAR PEER("") BGPADV("all", ""), true, 0, "no Service would change" },
        { "", BGPADV("twin", ""), false, 0, "BGPAdvertisement twin is new\nno Service would change" },
        { "", BGPADV("all", "aggregationLength: 24"), false, 2,
                "BGP routes changed   " ROUTE " -> 10.9.0.0/24 from n1, n2 to r\n" },
        { "", BGPADV("all", ON("n2")), false, 2, "-> 10.9.0.1/32 from n2 to r\n" },
        { "", BGPADV("all", "localPref: 200"), false, 2, "-> " ROUTE " (localPref 200)" },
        { COMMUNITY("1:2") WITH_ALIAS, COMMUNITY("large:1:2:3"), false, 2,
                "(communities 1:2) -> " ROUTE " (communities large:1:2:3)" },
        { "", BGPADV("all", ON("n3")), false, 2, "no longer announced   by BGP: " ROUTE },
        { BGPADV("all", ON("n3")), BGPADV("all", ""), false, 2, "web   announced   by BGP: " ROUTE },
        { L2ADV("l2", ""), L2ADV("l2", ON("n3")), false, 2, "10.9.0.1 by layer 2; BGP announces it" },
        { "", POOL("far", "addresses: [10.8.0.0/24]"), false, 2, "\n1 renumbered\n" },
        { "", POOL("new", "addresses: [10.8.0.0/24]") PEER(""), true, 2,
                "1 renumbered, 1 no longer announced" },
        /* Running speakers keep the last valid version. */
        { "", WITH_ALIAS, false, 0, "warning: BGPAdvertisement all: " },
        { "", BGPADV("tag", "communities: [gone]") BGPADV("all", ON("n2")), false, 0,
                "no Service would change" },
        { "", PEER_AT("second", "10.0.0.2", ON("n1")), false, 2,
                "session with second would be opened on n1\n" },
        { "", PEER(ON("n1")), false, 2, "session with r would be closed on n2\nshop/web" },
        { "", FAR BGPADV("all", ""), true, 2,
                "BGPPeer r would be deleted\nthe BGP session with r would be closed on n1, n2" },
        { "", PEER("holdTime: 30s"), false, 2, RECONFIGURED },
        { PEER("password: a"), PEER("password: b"), false, 2, RECONFIGURED },
        { PEER("bfdProfile: p") PROFILE(""), PROFILE("detectMultiplier: 5"), false, 2, RECONFIGURED },
        { "", PEER("holdTime: 1s"), false, -EINVAL, "BGPPeer r would be rejected: " },
        { "", BGPADV("all", "aggregationLength: 16"), false, -EINVAL,
                "BGPAdvertisement all would be rejected: " },
        { "", BGPADV("a", "localPref: 5"), false, -EINVAL, "BGPAdvertisement a would be rejected: " },
};

/* Appends the error message, if there is one, to @text. Frees @current. */
static int run_plan(
        struct buf *text, struct snapshot *current, const char *files, bool prune, enum cli_format f)
{
        struct snapshot change = SNAPSHOT_INIT;
        struct err e = {};
        int r;

        fixture_add_yaml(&change, files);
        r = cli_cmd_plan(&(struct cli_output){ .buf = text }, current, &change, prune, f, &e);
        buf_adds(text, e.text);
        snapshot_fini(&change);
        snapshot_fini(current);
        return r;
}

TEST(plan_reports_routes_and_sessions, .rows = ARRAY_LEN(plans))
{
        CLEANUP(buf_fini) struct buf text = {};
        struct snapshot s;
        int r;

        bgp_fixture_build(&s, plans[_i].current);
        r = run_plan(&text, &s, plans[_i].files, plans[_i].prune, CLI_FORMAT_TEXT);
        ck_assert_msg(
                r == plans[_i].code && strstr(buf_str(&text), plans[_i].text), "%d: %s", r, buf_str(&text));
}

TEST(plan_warns_about_a_peer_beyond_the_limit, .rows = 2)
{
        CLEANUP(buf_fini) struct buf text = {}, peers = {};
        struct snapshot s;

        for (unsigned i = 0; i < BGPCONF_NODE_PEERS_MAX - 1 + (unsigned)_i;
                i++) /* The fixture has one more. */
                buf_addf(&peers,
                        "---\napiVersion: metallb.io/v1beta2\nkind: BGPPeer\n" INSTALL_META(
                                "s%02u") "spec: {myASN: 1, peerASN: 2, peerAddress: 10.0.1.%u}\n",
                        i, i + 1);
        bgp_fixture_build(&s, "");
        ck_assert_int_eq(run_plan(&text, &s, buf_str(&peers), false, CLI_FORMAT_TEXT), CLI_EXIT_FINDINGS);
        ck_assert_int_eq(strstr(buf_str(&text), "limit") != nullptr, _i);
        ck_assert_int_eq(
                strstr(buf_str(&text),
                        "warning: BGPPeer s63: on n1, n2: the node has reached its limit of 64") != nullptr,
                _i);
}

TEST(document_lists_sessions)
{
        CLEANUP(buf_fini) struct buf text = {};
        CLEANUP(json_deletep) cJSON *json = nullptr;
        struct snapshot s;

        bgp_fixture_build(&s, "");
        ck_assert_int_eq(run_plan(&text, &s, PEER(ON("n1")), false, CLI_FORMAT_JSON), 2);
        ck_assert_int_eq(json_parse(&json, text.p, text.len), 0);
        ck_assert_int_eq(json_int_clamped(json_at(json, "summary"), "bgpRoutesChanged", 0), 1);
        ck_assert_str_eq(json_str_at(json_at(json, "bgpSessions")->child, "change", ""), "closed");
}

TEST(redacted_password_is_no_change)
{
        CLEANUP(buf_fini) struct buf text = {};
        struct snapshot s;

        bgp_fixture_build(&s, PEER("password: REDACTED"));
        s.from_files = true;
        ck_assert_int_eq(run_plan(&text, &s, PEER("password: a"), false, CLI_FORMAT_TEXT), 0);
}

TEST(plan_fails_without_the_bgp_objects, .rows = 2)
{
        CLEANUP(buf_fini) struct buf text = {};
        struct snapshot s;

        bgp_fixture_build(&s, "");
        bgp_fixture_empty_list(&s, _i ? SNAP_BGPPEER : SNAP_BGPADV, SNAP_DENIED);
        ck_assert_int_lt(run_plan(&text, &s, PEER(""), false, CLI_FORMAT_TEXT), 0);
}

UNIT_MAIN();
