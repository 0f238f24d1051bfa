/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for the diagnosis of BGP, and for what the commands print about it. */
#include <stdlib.h>

#include "cli/bug_report/redact.h"
#include "test/unit/cli/bgp_fixture.h"

#define ANNOUNCED     "10.9.0.1 is announced by BGP from "
#define NOT_ANNOUNCED "10.9.0.1 is not announced by BGP: "
#define LOCAL         SERVICE("web", INGRESS_IP("10.9.0.1"), ", externalTrafficPolicy: Local")
#define N1_NOT_READY  ALL_PODS("True", "") COMPONENT_POD("s1", "speaker", "n1", "False", "")
#define PAUSED        BGP_REPORT("\"paused\":true,\"problems\":[\"it pauses\"]")
#define N1_UNREADY_IN(state) \
        ALL_PODS("True", "") \
        "---\napiVersion: v1\nkind: Pod\n" \
        "metadata: {name: s1, namespace: metallb-system, labels: {app: metallb, component: speaker}}\n" \
        "spec: {nodeName: n1, containers: [{name: speaker}]}\n" \
        "status: {phase: Running, containerStatuses: [{name: speaker, state: {" state ": {}}}]}\n"
#define UNREADY(node) NODE(META(node) "status: {conditions: [{type: Ready, status: Unknown}]}\n")
#define HAS_SERVICE_IP(node) \
        NODE(META(node) "status: {addresses: [{type: InternalIP, address: 10.9.0.1}]}\n") \
        "---\napiVersion: v1\nkind: Service\nmetadata: {name: web, namespace: shop, annotations: " \
        "{metallb.io/ip-allocated-from-pool: lan}}\nspec: {type: LoadBalancer, clusterIP: 10.96.0.5}\n" INGRESS_IP( \
                "10.9.0.1")
#define DUAL_STACK \
        ALL_PODS("True", "") \
        L2STATUS("n1") \
        POOL("far", "addresses: [10.9.0.0/24, 'fd00::/120']") \
        "---\napiVersion: v1\nkind: Service\n" SHOP_META( \
                "web") "spec: {type: LoadBalancer, ipFamilyPolicy: RequireDualStack, clusterIPs: [10.96.0.5, 'fd96::5'], ports: [{port: 80}]}\n" \
                       "status: {loadBalancer: {ingress: [{ip: 10.9.0.1}, {ip: 'fd00::1'}]}}\n" \
                       "---\napiVersion: discovery.k8s.io/v1\nkind: EndpointSlice\naddressType: IPv6\n" \
                       "metadata: {name: web-6, namespace: shop, labels: {kubernetes.io/service-name: web}}\nendpoints: [{nodeName: n1}]\n"
#define OTHER_SERVICES "serviceSelectors: [{matchLabels: {a: b}}]"

static const struct {
        const char *objects, *reason;
        enum diagnose_level level;
        const char *summary; /* Its beginning. */
} diagnoses[] = {
        { "", "Announced", DIAGNOSE_OK, ANNOUNCED "n1, n2" },
        { LOCAL ENDPOINTSLICE("{nodeName: n2}"), "Announced", DIAGNOSE_OK, ANNOUNCED "n2" },
        { SPEAKER("n1", DOWN), "Announced", DIAGNOSE_NOTE,
                ANNOUNCED "n2; 1 of the sessions for 10.9.0.1 is down" },
        { ENDPOINTSLICE(""), "NoEndpoints", DIAGNOSE_ERROR,
                "10.9.0.1 is not announced: the Service has no endpoints" },
        /* Sessions */
        { BOTH(DOWN), "NoSession", DIAGNOSE_ERROR,
                NOT_ANNOUNCED "on n1, the BGP session with r is not established: refused" },
        { SPEAKER("n1", SESSION("Connecting", "")) SPEAKER("n2", DOWN), "NoSession", DIAGNOSE_ERROR,
                NOT_ANNOUNCED "on n2," },
        { BOTH(BGP_REPORT("\"problems\":[\"denied\"]")), "NoSession", DIAGNOSE_ERROR,
                NOT_ANNOUNCED "on n1, the BGP session with r is not established: denied" },
        { BOTH(SESSION("Established", ",\"v6\":true")), "NoSession", DIAGNOSE_ERROR,
                NOT_ANNOUNCED "on n1, the BGP session with r does not carry IPv4" },
        { NO_STATUSES, "NotTaken", DIAGNOSE_ERROR,
                NOT_ANNOUNCED "on n1, the speaker has not reported the route" },
        /* Speakers */
        { NO_STATUSES BOTH(BGP_REPORT(
                  "\"nostatus\":true,\"sessions\":[{\"n\":\"r\",\"s\":\"Established\",\"v4\":true}]")),
                "Announced", DIAGNOSE_OK, ANNOUNCED },
        { UNREADY("n1"), "Announced", DIAGNOSE_OK, ANNOUNCED "n2" },
        { BOTH("{\"v\":3}"), "NoSpeaker", DIAGNOSE_ERROR,
                NOT_ANNOUNCED "on n1, the speaker does not speak BGP" },
        { SPEAKER("n1", DOWN) SPEAKER("n2", ""), "Announced", DIAGNOSE_NOTE,
                "10.9.0.1 is configured for BGP on n2, but" },
        { BOTH(BGP_REPORT("\"omitted\":1")), "Announced", DIAGNOSE_NOTE,
                "10.9.0.1 is configured for BGP on n1, n2, but" },
        { LOCAL N1_NOT_READY, "NoSpeaker", DIAGNOSE_ERROR,
                NOT_ANNOUNCED "on n1, the speaker is not running" },
        { LOCAL N1_NOT_READY SPEAKER("n1", UP_WITH(",\"restart\":30")), "NoSpeaker", DIAGNOSE_ERROR,
                NOT_ANNOUNCED "on n1, the speaker is restarting" },
        { N1_NOT_READY HAS_SERVICE_IP("n1"), "NoSpeaker", DIAGNOSE_ERROR,
                NOT_ANNOUNCED
                "on n1, the speaker is not running. See `kubectl get pods -n metallb-system -o wide`. If node n1 is gone for good, run `kubectl delete node n1`" },
        { NO_PODS N1_NOT_READY COMPONENT_POD("s2", "speaker", "n2", "False", ""), "NoSpeaker", DIAGNOSE_ERROR,
                NOT_ANNOUNCED "no speaker is ready" },
        /* Configuration */
        { PEER(ON("n3")), "NoPeer", DIAGNOSE_ERROR,
                NOT_ANNOUNCED "on n1, no valid BGPPeer selects the node" },
        { BGPADV("all", "peers: [x]"), "NoPeer", DIAGNOSE_ERROR,
                NOT_ANNOUNCED "on n1, the BGPAdvertisements name none" },
        { PEER_AT("r", "fd00::1", ""), "NoPeer", DIAGNOSE_ERROR,
                NOT_ANNOUNCED "on n1, BGPPeer r is not configured for IPv4" },
        { PEER("holdTime: 1s") NO_STATUSES, "NoPeer", DIAGNOSE_ERROR,
                NOT_ANNOUNCED "BGPPeer r is invalid: " },
        { BGPADV("all", ON("n3")), "NoNode", DIAGNOSE_ERROR,
                NOT_ANNOUNCED "on n1, no BGPAdvertisement of the pool selects the node" },
        { LOCAL BGPADV("all", ON("n2")), "NoNode", DIAGNOSE_ERROR, NOT_ANNOUNCED "on n2, " },
        { EXCLUDED("n1") EXCLUDED("n2"), "NoNode", DIAGNOSE_ERROR,
                NOT_ANNOUNCED "on n1, the node has the label" },
        { EXCLUDED("n1") ALL_PODS("True", "--ignore-exclude-lb"), "Announced", DIAGNOSE_OK,
                ANNOUNCED "n1, n2" },
        { BGPADV("all", OTHER_SERVICES), "NoAdvertisement", DIAGNOSE_ERROR,
                NOT_ANNOUNCED "on n1, no BGPAdvertisement of the pool selects both" },
        { BGPADV("all", "ipAddressPools: [x]"), "NoAdvertisement", DIAGNOSE_ERROR,
                "10.9.0.1 is not announced: no L2Advertisement or BGPAdvertisement covers" },
        { BGPADV("all", "communities: [gone]") NO_STATUSES, "NoAdvertisement", DIAGNOSE_ERROR,
                NOT_ANNOUNCED "BGPAdvertisement all is invalid: " },
        { BGPADV("all", "communities: [gone]"), "Announced", DIAGNOSE_WARNING,
                "10.9.0.1 keeps its BGP route only until the speakers restart: BGPAdvertisement all" },
        { BGPADV("tag", "communities: [gone]") NO_STATUSES, "NoAdvertisement", DIAGNOSE_ERROR,
                NOT_ANNOUNCED "BGPAdvertisement tag is invalid: " },
        { BGPADV("tag", "communities: [gone]"), "Announced", DIAGNOSE_WARNING,
                "10.9.0.1 keeps its BGP route only until the speakers restart: BGPAdvertisement tag" },
        { BGPADV("tag", "communities: [gone], peers: [x]"), "Announced", DIAGNOSE_NOTE, ANNOUNCED },
        { BGPADV("tag", "localPref: -1"), "Announced", DIAGNOSE_NOTE,
                ANNOUNCED "n1, n2; BGPAdvertisement tag is invalid. Correct or delete it; until then" },
        { BGPADV("tag", "localPref: -1") NO_STATUSES, "NotTaken", DIAGNOSE_ERROR,
                NOT_ANNOUNCED
                "on n1, the speaker has not reported the route, and BGPAdvertisement tag is invalid" },
        { BGPADV("tag", "communities: [gone], ipAddressPools: [x]"), "Announced", DIAGNOSE_OK, ANNOUNCED },
        /* Both protocols */
        { L2ADV("l2", ON("n1")) L2STATUS("n1"), "Announced", DIAGNOSE_OK,
                "10.9.0.1 is announced by n1; " ANNOUNCED "n1, n2" },
        { L2ADV("l2", ON("n1")) L2STATUS("n1") BOTH(DOWN), "NoSession", DIAGNOSE_NOTE,
                "10.9.0.1 is announced by n1; " NOT_ANNOUNCED },
        { L2ADV("l2", ON("n1")) BOTH(DOWN), "NotTaken", DIAGNOSE_WARNING, "10.9.0.1: n1 is elected, but" },
        { L2ADV("l2", ON("n3")), "NoNode", DIAGNOSE_NOTE,
                ANNOUNCED "n1, n2; 10.9.0.1 is not announced by layer 2: " },
        { L2ADV("l2", ON("n3")) BOTH(BGP_REPORT("\"omitted\":1")), "NoNode", DIAGNOSE_WARNING,
                "10.9.0.1 is not announced by layer 2: " },
        /* Hosts in the nodes' subnet do not use the route. */
        { L2ADV("l2", ON("n3")) POOL("far", "addresses: [192.168.1.240/32]")
                        SERVICE("web", INGRESS_IP("192.168.1.240"), ""),
                "NoNode", DIAGNOSE_WARNING, "192.168.1.240 is not announced by layer 2: " },
        { L2ADV("l2", ON("n3")) BOTH(DOWN), "NoNode", DIAGNOSE_ERROR,
                "10.9.0.1 is not announced by layer 2: " },
        { L2ADV("l2", OTHER_SERVICES), "Announced", DIAGNOSE_OK, ANNOUNCED },
        { L2ADV("l2", ON("n1")) L2STATUS("n1") BGPADV("all", OTHER_SERVICES), "Announced", DIAGNOSE_NOTE,
                "10.9.0.1 is announced by n1" },
};

TEST(service_is_diagnosed, .rows = ARRAY_LEN(diagnoses))
{
        struct diagnose_result result;
        const char *summary;
        struct snapshot s;
        struct model m;

        bgp_fixture_build(&s, diagnoses[_i].objects);
        ck_assert_int_eq(model_init(&m, &s), 0);
        ck_assert_int_eq(diagnose_service(&result, &m, m.services), 0);
        summary = diagnose_summary(&m, &result);
        ck_assert_msg(strstr(summary, diagnoses[_i].summary) == summary, "%s", summary);
        ck_assert_msg(result.level == diagnoses[_i].level, "%d: %s", result.level, summary);
        ck_assert_str_eq(result.findings[0].reason, diagnoses[_i].reason);
        model_fini(&m);
        snapshot_fini(&s);
}

enum command { BGP, WHY, WHO, STATUS, POOLS, CHECK };

static int dispatch(struct cli_output *out, struct model *m, enum command command)
{
        switch (command) {
        case BGP: return cli_cmd_bgp(out, m);
        case WHY: return cli_cmd_why(out, m, "shop", "web", nullptr);
        case WHO: return cli_cmd_who(out, m, "10.9.0.1", nullptr);
        case STATUS: return cli_cmd_status(out, m, out->format, nullptr);
        case POOLS: return cli_cmd_pools(out, m, nullptr);
        default: return cli_cmd_check(out, m, nullptr, nullptr);
        }
}

/* Stores the output in @text, with each run of white space replaced by one space. Frees @s. */
static int run(struct buf *text, struct snapshot *s, enum command command, enum cli_format format)
{
        CLEANUP(buf_fini) struct buf raw = {};
        struct cli_output out = { .buf = &raw, .format = format };
        struct model m;
        int r;

        ck_assert_int_eq(model_init(&m, s), 0);
        out.arena = m.arena;
        r = dispatch(&out, &m, command);
        for (const char *at = buf_str(&raw); *at; at += strspn(at, " \n")) {
                size_t n = strcspn(at, " \n");

                buf_addf(text, "%.*s ", (int)n, at);
                at += n;
        }
        model_fini(&m);
        snapshot_fini(s);
        return r;
}

static const struct {
        enum command command;
        const char *objects, *has, *lacks;
        enum cli_format format;
        int code;
} outputs[] = {
        { BGP, SPEAKER("n2", DOWN),
                .has = "n1 r 10.0.0.1 Established 10s IPv4 1 - - - n2 r 10.0.0.1 Down - - - - - refused if a session" },
        { BGP, BOTH(UP_WITH(",\"detect\":900")),
                .has = "DEAD AFTER BFD LAST ERROR n1 r 10.0.0.1 Established 10s IPv4 1 0.9s" },
        { BGP, BOTH(UP_WITH(",\"nodetect\":true")), .has = "IPv4 1 never" },
        { BGP, BOTH(UP_WITH(",\"detect\":90000")), "\"deadAfterMilliseconds\": 90000", "neverDead",
                CLI_FORMAT_JSON, 0 },
        { BGP, BOTH(UP_WITH(",\"nodetect\":true")), "\"neverDead\": true", "deadAfter", CLI_FORMAT_JSON, 0 },
        { BGP, PEER("holdTime: 0s"), .has = "BGPPeer r: holdTime is 0" },
        { BGP, N1_UNREADY_IN("running") SPEAKER("n1", PAUSED), .has = "Pod speaker: on n1: it pauses" },
        { BGP, N1_UNREADY_IN("terminated") SPEAKER("n1", PAUSED), "n1 r 10.0.0.1 Unknown",
                .lacks = "it pauses" },
        { BGP, BOTH(SESSION("Down", ",\"err\":\"a\\u001b[2J\"")), "a?[2J", .lacks = "import policy" },
        { STATUS, UNREADY("n1") UNREADY("n2"), "on n1, n2: no Node is Ready", .lacks = "Established" },
        { BGP, BOTH(BGP_REPORT("\"starting\":true")), .has = "still reading the BGP objects" },
        { BGP, N1_NOT_READY, .has = "n1 r 10.0.0.1 Unknown - - - - - the speaker is not running" },
        { BGP, NODE(META("n3")), "n2 r", .lacks = "n3" },
        { BGP, PEER("holdTime: 1s"), .has = "n2 r 10.0.0.1 Established" },
        { BGP, BOTH(UP_WITH(",\"bfd\":\"Down\"")), .has = "BGPPeer r: on n1, n2: BFD is down" },
        { BGP, BOTH(UP_WITH(",\"bfd\":\"Up\",\"warn\":\"odd\"")), .has = "BGPPeer r: on n1, n2: odd" },
        { BGP, BOTH(BGP_REPORT("\"problems\":[\"denied\"]")), .has = "Pod speaker: on n1, n2: denied" },
        { BGP, PEER(ON("n3")) BOTH("{\"v\":4}"),
                .has = "no valid BGPPeer selects a node that has a speaker BGPPeer r: no node is selected" },
        { BGP, BGPADV("all", "peers: [x]"),
                .has = "BGPPeer not found: x. Create it, or correct peers BGPPeer r: no BGPAdvertisement selects" },
        { BGP, BGPADV("all", "ipAddressPools: [x]"), .has = "IPAddressPool not found: x" },
        { BGP, BGPADV("all", "ipAddressPoolSelectors: [{matchLabels: {a: b}}]"),
                .has = "no IPAddressPool is selected" },
        { BGP, POOL("six", "addresses: ['fd00::/120']"), .has = "none of its peers gets the IPv6 addresses" },
        { STATUS, DUAL_STACK L2ADV("l2", ON("n1")), .has = "no problems" },
        { WHY, DUAL_STACK L2ADV("l2", ON("n1")),
                .has = "shop/web: 10.9.0.1 is announced by n1; " ANNOUNCED
                       "n1, n2; fd00::1 is announced by n1; fd00::1 is not announced by BGP: " },
        { WHY, DUAL_STACK, .has = "shop/web: fd00::1 is not announced by BGP: " },
        { STATUS, DUAL_STACK L2ADV("l2", ON("n1")) BOTH(DOWN),
                .has = "PROBLEMS BGPPeer r the session is not established" },
        { STATUS, DUAL_STACK L2ADV("l2", "ipAddressPools: [far]") POOL("six", "addresses: ['fd01::/120']"),
                .has = "none of its peers gets the IPv6 addresses" },
        { BGP, "",
                "\"state\": \"Established\", \"sinceUnixTime\": 1799999990, \"families\": [ \"ipv4\" ], \"prefixesSent\": 1",
                .format = CLI_FORMAT_JSON },
        { WHY, "", "NODE SELECTED BY BGP FOR 10.9.0.1 n1 all announces it to r n2 all announces it to r",
                .lacks = "RANK" },
        { WHY, "", "\"announcedBy\": \"n1\", \"reason\": \"announced\", \"bgpNodes\": [ \"n1\", \"n2\" ]",
                .format = CLI_FORMAT_JSON },
        { WHO, "", "n2 all announces it to r", .lacks = "subnet" },
        { STATUS, "", "no problems", .lacks = "L2" },
        { STATUS, "", .has = "1 announced NAME EXTERNAL-IP POOL NODE shop/web 10.9.0.1 far BGP: 2 nodes" },
        { STATUS, BOTH(DOWN), "PROBLEMS BGPPeer r the session is not established on n1, n2: refused",
                .lacks = "1 announced" },
        { STATUS, "", "\"bgpSessions\": [ { \"node\": \"n1\"", .format = CLI_FORMAT_JSON },
        { POOLS, BGPADV("bad", "aggregationLength: 8"), .has = "all(BGP),bad(BGP,invalid)" },
        { POOLS, BGPADV("bad", "aggregationLength: 8"), "\"bgpAdvertisedBy\": [ \"all\" ]",
                .format = CLI_FORMAT_JSON },
        { CHECK, "", "ok BGP sessions 2 of 2 established", .lacks = "strictARP" },
        { CHECK, L2ADV("l2", ""), "strictARP", .lacks = "outside" },
        { CHECK, BOTH(""), .has = "unknown BGP sessions the speakers do not report" },
        { CHECK, SPEAKER("n1", DOWN), "not established on n1: refused", .code = CLI_EXIT_FINDINGS },
        { CHECK, BOTH("{\"v\":3}"), "no IP is announced", .code = CLI_EXIT_FINDINGS },
        { CHECK, BOTH("{\"v\":3}") L2ADV("l2", ""), .has = "does not speak BGP" },
        { CHECK, BGPADV("bad", "aggregationLength: 8"),
                "BGP objects BGPAdvertisement bad: ", .code = CLI_EXIT_FINDINGS },
};

TEST(commands_show_bgp, .rows = ARRAY_LEN(outputs))
{
        CLEANUP(buf_fini) struct buf text = {};
        struct snapshot s;
        int r;

        bgp_fixture_build(&s, outputs[_i].objects);
        r = run(&text, &s, outputs[_i].command, outputs[_i].format);
        ck_assert_msg(r == outputs[_i].code, "%d: %s", r, buf_str(&text));
        ck_assert_msg(strstr(buf_str(&text), outputs[_i].has), "%s", buf_str(&text));
        ck_assert_msg(!outputs[_i].lacks || !strstr(buf_str(&text), outputs[_i].lacks), "%s", buf_str(&text));
}

TEST(check_warns_about_a_peer_beyond_the_limit)
{
        CLEANUP(buf_fini) struct buf text = {}, peers = {};
        struct snapshot s;

        for (unsigned i = 0; i < BGPCONF_NODE_PEERS_MAX; i++) /* The fixture has one more. */
                buf_addf(&peers,
                        "---\napiVersion: metallb.io/v1beta2\nkind: BGPPeer\n" INSTALL_META(
                                "s%02u") "spec: {myASN: 1, peerASN: 2, peerAddress: 10.0.1.%u}\n",
                        i, i + 1);
        bgp_fixture_build(&s, buf_str(&peers));
        (void)run(&text, &s, CHECK, CLI_FORMAT_TEXT);
        ck_assert_msg(strstr(buf_str(&text), "BGPPeer s63: on n1, n2: the node has reached its limit of 64"),
                "%s", buf_str(&text));
}

static const enum snapshot_kind denied[] = { SNAP_BGPADV, SNAP_BGPPEER, SNAP_BGPSTATUS, SNAP_COMMUNITY,
        SNAP_CONFSTATE };

TEST(denied_list_causes_no_problem, .rows = ARRAY_LEN(denied))
{
        CLEANUP(buf_fini) struct buf text = {};
        struct snapshot s;

        bgp_fixture_build(&s, COMMUNITY("1:1") BGPADV("all", "communities: [alias]"));
        bgp_fixture_empty_list(&s, denied[_i], SNAP_DENIED);
        ck_assert_int_eq(run(&text, &s, STATUS, CLI_FORMAT_TEXT), 0);
        ck_assert_msg(strstr(buf_str(&text), "no problems"), "%s", buf_str(&text));
}

TEST(denied_bgp_list_is_mentioned_only_with_bgp, .rows = 2)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(256);
        struct snapshot s;

        fixture_build(&s, _i ? BGPADV("all", "") : "");
        bgp_fixture_empty_list(&s, SNAP_BGPPEER, SNAP_DENIED);
        ck_assert_int_eq(cli_missing_data_note(a, &s, ~0u, SNAP_BGPPEER) != nullptr, _i);
        snapshot_fini(&s);
}

static const struct {
        enum snapshot_kind kind;
        const char *yaml, *kept;
} secrets[] = {
        { SNAP_BGPPEER,
                "{metadata: {annotations: {kubectl.kubernetes.io/last-applied-configuration: hunter2, metallb.io/x: hunter2}}, spec: {myASN: 1, password: hunter2}}",
                "\"myASN\":1,\"password\":\"REDACTED\"" },
        { SNAP_BGPPEER, "{spec: {password: '', myASN: 1}}", "{\"myASN\":1}" },
        { SNAP_FRRCONFIG,
                "{metadata: {name: a, annotations: {x: hunter2}}, spec: {raw: {rawConfig: hunter2}}}",
                "\"name\":\"a\"" },
        { SNAP_BGP_EXTRAS, "{data: {extras: hunter2, old: hunter2}, binaryData: {a: hunter2}}",
                "\"extras\":\"REDACTED\"" },
};

TEST(bug_report_has_no_password, .rows = ARRAY_LEN(secrets))
{
        CLEANUP(json_deletep) cJSON *json = nullptr;
        CLEANUP(freep) char *text = nullptr;

        ck_assert_int_eq(yaml_parse(&json, secrets[_i].yaml, strlen(secrets[_i].yaml), nullptr), 0);
        redact_object(json, secrets[_i].kind);
        text = cJSON_PrintUnformatted(json);
        ck_assert_msg(!strstr(text, "hunter2") && strstr(text, secrets[_i].kept), "%s", text);
}

UNIT_MAIN();
