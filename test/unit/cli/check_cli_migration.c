/* SPDX-License-Identifier: Apache-2.0 */
/* Tests what `check` reports about BGP before and after a migration from MetalLB. */
#include "cli/commands/check_metallb.h"
#include "cli/commands/check_migration.h"
#include "test/unit/cli/fixture.h"

#define V14 "quay.io/metallb/speaker:v0.14.9"
#define V16 "quay.io/metallb/speaker:v0.16.1"
#define OWN "metallb-c/speaker:v1.1.0"

#define CONTAINER(image, env, args) \
        "containers: [{name: speaker, image: '" image "', env: [" env "], args: [" args "]}]"
#define MODE(mode) "{name: METALLB_BGP_TYPE, value: '" mode "'}"
#define POD(name, image, mode, args) \
        "---\napiVersion: v1\nkind: Pod\nmetadata: {name: " name \
        ", namespace: metallb-system, labels: {component: speaker}}\nspec: {" CONTAINER( \
                image, MODE(mode), args) "}\n"
#define RUNS(image, mode) POD("s1", image, mode, "")
#define READY             "status: {conditions: [{type: Ready, status: 'True'}]}\n"
#define ON_NODE(node, image) \
        "---\napiVersion: v1\nkind: Pod\nmetadata: {name: s1, namespace: metallb-system, labels: {component: speaker}}\n" \
        "spec: {nodeName: " node ", " CONTAINER(image, "", "") "}\n"
#define EXTERNAL  POD("s1", V16, "frr-k8s", "--frrk8s-namespace=frr")
#define DAEMONSET "---\napiVersion: apps/v1\nkind: DaemonSet\n"
#define SPEAKERS(spec) \
        DAEMONSET \
        "metadata: {name: speaker, namespace: metallb-system, labels: {component: speaker}}\nspec: {" spec \
        "}\n"
#define TEMPLATE(image, env) SPEAKERS("template: {spec: {" CONTAINER(image, env, "") "}}")
#define STRATEGY(type, limit, nodes) \
        SPEAKERS("updateStrategy: {type: " type ", rollingUpdate: {maxUnavailable: " limit "}}") \
        "status: {desiredNumberScheduled: " nodes "}\n"
#define FRRK8S_SPEAKER(node, image, args) \
        "---\napiVersion: v1\nkind: Pod\nmetadata: {name: " node \
        ", namespace: metallb-system, labels: {component: speaker}}\nspec: {nodeName: " node \
        ", " CONTAINER(image, MODE("frr-k8s"), args) "}\n"
#define PEER_AT(address, more) \
        "---\napiVersion: metallb.io/v1beta2\nkind: BGPPeer\n" INSTALL_META( \
                "tor") "spec: {myASN: 1, peerASN: 2, peerAddress: '" address "', " more "}\n"
#define PEER_WITH(more) PEER_AT("10.0.0.1", more)
#define TOR             PEER_WITH("")
#define ADV(spec) \
        "---\napiVersion: metallb.io/v1beta1\nkind: BGPAdvertisement\n" INSTALL_META("a") "spec: {" spec "}\n"
#define POOL6 POOL("six", "addresses: ['fd00::/120']")
#define EXTRAS(text) \
        "---\napiVersion: v1\nkind: ConfigMap\n" INSTALL_META("bgpextras") "data: {extras: '" text "'}\n"
#define FRR_CONFIG(name) \
        "---\napiVersion: frrk8s.metallb.io/v1beta1\nkind: FRRConfiguration\n" INSTALL_META(name)

static const struct {
        const char *objects;
        enum check_level worst; /* CHECK_OK means that there is no row. */
        const char *text;
} cases[] = {
        /* Which speakers are MetalLB's. */
        { RUNS(V16, "") TOR, CHECK_NOTE,
                "mode native. `make migrate` keeps its defaults. By hand, use the chart value frrk8s.enabled=false" },
        { RUNS("mirror:5000/speaker:0.15.2@sha256:5e", "frr") TOR, CHECK_NOTE, "speaker.frr.enabled=true" },
        { RUNS("quay.io/metallb/speaker:main", "other") TOR, CHECK_NOTE, "mode native" },
        { RUNS(V16, "frr") POD("s2", OWN, "native", "") TEMPLATE(OWN, "") TOR, CHECK_NOTE, "mode frr." },
        { TEMPLATE("mirror/speaker:v0.16.1", MODE("frr")) TOR, CHECK_NOTE, "mode frr." },
        { ON_NODE("n3", "mirror/lb-speaker:stable") READY TOR, CHECK_NOTE, "mode native" },
        { ON_NODE("n3", "mirror/lb-speaker:stable") TOR, CHECK_OK, "" },
        { ON_NODE("n1", "mirror/lb-speaker:stable") READY TOR, CHECK_OK, "" }, /* n1 has a node report. */
        { ON_NODE("n3", OWN) READY TOR, CHECK_OK, "" },
        { RUNS(OWN, "frr") TOR EXTRAS("router bgp 1"), CHECK_OK, "" },
        { POD("s1", "mine/speaker:v0.16.1", "", "--metrics-plain-http=false") TOR, CHECK_OK, "" },
        { RUNS(V16, "frr-k8s") STRATEGY("RollingUpdate", "100%", "3"), CHECK_OK, "" },

        /* FRR's own configuration. */
        { RUNS(V16, "frr") EXTRAS("router bgp 1"), CHECK_FAIL, "bgpextras has raw FRR configuration" },
        { RUNS(V16, "frr") EXTRAS(" ") FRR_CONFIG("mine"), CHECK_OK, "" },
        { RUNS(V16, "frr-k8s") EXTRAS("router bgp 1") FRR_CONFIG("metallb-n1"), CHECK_OK, "" },
        { RUNS(V16, "frr-k8s") FRR_CONFIG("imports-n1"), CHECK_FAIL,
                "metallb-system/imports-n1 needs FRR-K8s" },
        { RUNS(V16, "frr-k8s") FRR_CONFIG("metallb-extra"), CHECK_FAIL, "metallb-extra needs FRR-K8s" },
        { EXTERNAL FRR_CONFIG("mine"), CHECK_OK, "" },
        { EXTERNAL FRR_CONFIG("mine") TOR, CHECK_FAIL, "mine needs FRR-K8s" },
        { EXTERNAL TOR, CHECK_WARN, "external FRR-K8s in namespace frr," },
        { RUNS(V16, "frr-k8s") TEMPLATE(V16, "{name: FRRK8S_NAMESPACE, value: frr}") TOR, CHECK_WARN,
                "in namespace frr," },
        { RUNS(V16, "frr-k8s") TEMPLATE(V16, "{name: FRRK8S_NAMESPACE, value: metallb-system}") TOR,
                CHECK_NOTE, "" },
        { RUNS(V16, "frr-k8s") TEMPLATE(V16, "") TOR, CHECK_NOTE, "" },

        /* Fields that FRR-K8s treats differently. */
        { RUNS(V16, "frr-k8s") PEER_WITH("sourceAddress: 10.0.0.2"), CHECK_FAIL,
                "tor: FRR-K8s ignores sourceAddress" },
        { RUNS(V16, "frr-k8s") PEER_WITH("localASN: 3"), CHECK_FAIL, "tor: FRR-K8s ignores localASN" },
        { RUNS(V16, "frr") PEER_WITH("sourceAddress: 10.0.0.2, localASN: 3"), CHECK_NOTE, "" },
        { POD("s1", V16, "frr-k8s", "--frrk8s-secret-passthrough") PEER_WITH("passwordSecret: {name: key}"),
                CHECK_FAIL, "Secret key is read in the namespace of FRR-K8s" },
        { POD("s1", V16, "frr-k8s", "--frrk8s-secret-passthrough") TOR, CHECK_NOTE, "" },
        { POD("s1", V16, "frr-k8s", "--frrk8s-secret-passthrough=false")
                        PEER_WITH("passwordSecret: {name: key}"),
                CHECK_NOTE, "" },

        /* Version 0.14. */
        { RUNS(V14, "") PEER_WITH("holdTime: 0s"), CHECK_FAIL, "holdTime: 0s means 90 s" },
        { RUNS(V14, "") PEER_WITH("holdTime: 90s"), CHECK_NOTE, "" },
        { RUNS(V16, "frr") PEER_WITH("holdTime: 0s") POOL6 ADV(""), CHECK_NOTE, "" },
        { RUNS(V14, "frr") TOR POOL6 ADV(""), CHECK_WARN, "also sends IPv6 routes" },
        { RUNS(V14, "frr-k8s") PEER_AT("fd00:1::1", "") ADV(""), CHECK_WARN, "also sends IPv4 routes" },
        { RUNS(V14, "") TOR POOL6 ADV(""), CHECK_NOTE, "" },
        { RUNS(V14, "frr") TOR POOL6 ADV("ipAddressPools: [lan]"), CHECK_NOTE, "" },
        { RUNS(V14, "frr") TOR POOL6 ADV("peers: [other]"), CHECK_NOTE, "" },
        { RUNS(V14, "frr") PEER_WITH("disableMP: true") POOL6 ADV(""), CHECK_NOTE, "" },
        { RUNS(V14, "frr") PEER_WITH("dualStackAddressFamily: true") POOL6 ADV(""), CHECK_NOTE, "" },

        /* The order. */
        { TOR STRATEGY("RollingUpdate", "100%", "3"), CHECK_FAIL, "maxUnavailable 100%" },
        { TOR STRATEGY("RollingUpdate", "51%", "2"), CHECK_FAIL, "Set it to 1" },
        { TOR STRATEGY("RollingUpdate", "3", "3"), CHECK_FAIL, "maxUnavailable 3" },
        { TOR STRATEGY("RollingUpdate", "50%", "2"), CHECK_OK, "" },
        { TOR STRATEGY("RollingUpdate", "2", "3"), CHECK_OK, "" },
        { TOR STRATEGY("RollingUpdate", "1", "1"), CHECK_OK, "" },
        { ALL_PODS("True", "--bgp=false") TOR STRATEGY("RollingUpdate", "100%", "3"), CHECK_OK, "" },
        { TOR STRATEGY("OnDelete", "100%", "3"), CHECK_OK, "" },
        { FRRK8S_SPEAKER("n1", V16, "") TOR FRR_CONFIG("metallb-n1"), CHECK_NOTE, "Run `make migrate`" },
        { FRRK8S_SPEAKER("n1", V16, "") TOR, CHECK_FAIL, "speaker on n1 has no FRRConfiguration" },
        { FRRK8S_SPEAKER("n1", V16, "") FRRK8S_SPEAKER("n2", V16, "") TOR FRR_CONFIG("metallb-n1"),
                CHECK_FAIL, "speaker on n2 has no FRRConfiguration" },
        { FRRK8S_SPEAKER("n1", V16, "") FRRK8S_SPEAKER("n2", OWN, "--metrics-plain-http")
                        TOR FRR_CONFIG("metallb-n1"),
                CHECK_NOTE, "" },
        { FRRK8S_SPEAKER("n1", V16, ""), CHECK_OK, "" },
        { RUNS(OWN, "frr-k8s") TOR FRR_CONFIG("metallb-n2"), CHECK_WARN, "metallb-n2 still exists" },
        { RUNS(OWN, "frr-k8s") TOR FRR_CONFIG("mine"), CHECK_OK, "" },
};

static struct snapshot snap;
static struct model model;

static void start(const char *objects)
{
        fixture_build(&snap, objects);
        snap.lists[SNAP_WORKLOAD].state = snap.lists[SNAP_BGP_EXTRAS].state = SNAP_KNOWN;
        if (!snapshot_knows(&snap, SNAP_FRRCONFIG))
                snap.lists[SNAP_FRRCONFIG].state = SNAP_NOT_SERVED;
        ck_assert_int_eq(model_init(&model, &snap), 0);
}

static void stop(void)
{
        model_fini(&model);
        snapshot_fini(&snap);
}

static void expect_rows(const struct check_report *report, enum check_level worst, const char *text)
{
        CLEANUP(buf_fini) struct buf rows = {};

        for (const struct check_row *row = report->first; row; row = row->next)
                buf_addf(&rows, "%s\n", row->text);
        ck_assert_msg(report->worst == worst && strstr(buf_str(&rows), text), "%d: %s", (int)report->worst,
                buf_str(&rows));
}

static void expect(enum check_level worst, const char *text)
{
        struct check_report report = { .model = &model };

        check_migration(&report);
        expect_rows(&report, worst, text);
}

TEST(findings, .rows = ARRAY_LEN(cases))
{
        start(cases[_i].objects);
        expect(cases[_i].worst, cases[_i].text);
}

static const struct {
        const char *objects;
        enum snapshot_kind denied;
        enum check_level worst;
} denials[] = {
        { RUNS(V16, "") TOR, SNAP_WORKLOAD, CHECK_UNKNOWN },
        { RUNS(V16, "frr") TOR, SNAP_BGP_EXTRAS, CHECK_UNKNOWN },
        { FRRK8S_SPEAKER("n1", V16, "") TOR, SNAP_FRRCONFIG, CHECK_UNKNOWN },
};

TEST(denied_list_is_unknown, .rows = ARRAY_LEN(denials))
{
        start(denials[_i].objects);
        snap.lists[denials[_i].denied].state = SNAP_DENIED;
        expect(denials[_i].worst, "could not be read");
}

static const struct {
        const char *objects;
        bool is_known, is_allowed;
        enum check_level worst;
        const char *text;
} permissions[] = {
        { RUNS(V16, ""), true, false, CHECK_WARN, "have lost their permissions" },
        { RUNS(V16, ""), true, true, CHECK_OK, "" },
        { RUNS(V16, ""), false, false, CHECK_OK, "" },
        { RUNS(OWN, ""), true, true, CHECK_NOTE, "its permissions can be removed" },
        { RUNS(OWN, ""), true, true, CHECK_NOTE, "`flux reconcile helmrelease NAME -n NAMESPACE --force`" },
        { RUNS(OWN, ""), true, true, CHECK_NOTE, "remove it and any key that is then empty" },
        { RUNS(OWN, "") SPEAKERS("template: {spec: {" CONTAINER(OWN, "", "--metrics-plain-http") "}}"), true,
                true, CHECK_NOTE, "its permissions can be removed" },
        { RUNS(OWN, "") TEMPLATE("mirror/speaker:stable", ""), true, true, CHECK_OK, "" }, /* The way back. */
        { RUNS(OWN, ""), true, false, CHECK_OK, "" },
        { "", true, true, CHECK_OK, "" }, /* The Pods are unknown. */
};

TEST(metallb_needs_its_permissions_while_it_runs, .rows = ARRAY_LEN(permissions))
{
        struct check_report report = { .model = &model };
        struct cli_check_probes probes = { .dry_run_status = -1 };

        start(permissions[_i].objects);
        probes.permissions[CHECK_RBAC_METALLB_PROBE].known = permissions[_i].is_known;
        probes.permissions[CHECK_RBAC_METALLB_PROBE].allowed = permissions[_i].is_allowed;
        check_metallb_permissions(&report, &probes);
        expect_rows(&report, permissions[_i].worst, permissions[_i].text);
}

#define ANNOTATED(version, kind, annotation, spec) \
        "---\napiVersion: metallb.io/" version "\nkind: " kind \
        "\nmetadata: {name: x, namespace: metallb-system, annotations: {metallb.io/" annotation \
        "}}\nspec: {" spec "}\n"

static const struct {
        const char *objects, *text;
} returns[] = {
        { TOR ADV(""), "" },
        { ANNOTATED("v1beta1", "L2Advertisement", "avoid-taints: a", ""),
                "L2Advertisement x: MetalLB ignores" },
        { ANNOTATED("v1beta1", "BGPAdvertisement", "avoid-taints: a", ""),
                "BGPAdvertisement x: MetalLB ignores" },
        { ADV("asPathPrepend: 2"), "BGPAdvertisement a: MetalLB before 0.16.2 ignores asPathPrepend" },
        { ANNOTATED("v1beta2", "BGPPeer", "my-asn-from: 'label:asn'",
                  "myASN: 1, peerASN: 2, peerAddress: 10.0.0.1"),
                "BGPPeer x: MetalLB takes no setting from a node" },
};

TEST(settings_that_metallb_lacks_are_listed, .rows = ARRAY_LEN(returns))
{
        struct check_report report = { .model = &model };

        start(returns[_i].objects);
        check_metallb_return(&report);
        expect_rows(&report, returns[_i].text[0] ? CHECK_NOTE : CHECK_OK, returns[_i].text);
}

#define NAMED_ADV(name, spec) \
        "---\napiVersion: metallb.io/v1beta1\nkind: BGPAdvertisement\n" INSTALL_META(name) "spec: {" spec \
                                                                                           "}\n"
#define MAIN_AND_STANDBY(main, standby) \
        NAMED_ADV("main", main) NAMED_ADV("standby", "asPathPrepend: 2, " standby)
#define SITES \
        NODE("metadata: {name: n1, labels: {site: a}}\n") NODE("metadata: {name: n2, labels: {site: b}}\n")
#define AT_SITE(site) "nodeSelectors: [{matchLabels: {site: " site "}}]"
#define FOR_APP(app)  "serviceSelectors: [{matchLabels: {app: " app "}}]"
#define APP(app, annotations, spec, status) \
        "---\napiVersion: v1\nkind: Service\nmetadata: {name: " app ", namespace: shop, labels: {app: " app \
        "}, annotations: {" annotations \
        "}}\nspec: {type: LoadBalancer, clusterIP: 10.96.0.6, ports: [{port: 53}]" spec "}\n" status
#define DNS(annotations) APP("dns", annotations, "", INGRESS_IP("192.168.1.241"))
#define KEY              "metallb.io/allow-shared-ip: k"

static bool has_row(const struct check_report *report, enum check_level level, const char *text)
{
        for (const struct check_row *row = report->first; row; row = row->next)
                if (row->level == level && strstr(row->text, text))
                        return true;
        return false;
}

static struct check_report report_return(void)
{
        struct check_report report = { .model = &model };

        check_metallb_return(&report);
        return report;
}

TEST(a_prepended_path_needs_frr_k8s)
{
        struct check_report report;

        start(MAIN_AND_STANDBY("", ""));
        report = report_return();
        ck_assert(has_row(&report, CHECK_NOTE,
                "MetalLB 0.16.2 (mode native or frr) announces nothing while BGPAdvertisement standby has asPathPrepend"));
}

static const struct {
        const char *objects;
        bool is_rejected;
} prepended_routes[] = {
        { MAIN_AND_STANDBY("", ""), true },
        { MAIN_AND_STANDBY("asPathPrepend: 1", ""), true },
        { MAIN_AND_STANDBY("asPathPrepend: 2", ""), false },
        { SITES MAIN_AND_STANDBY("", AT_SITE("b")), true },
        { SITES MAIN_AND_STANDBY(AT_SITE("a"), AT_SITE("b")), false },
        { MAIN_AND_STANDBY("", "peers: [a]"), true },
        { MAIN_AND_STANDBY("peers: [a]", ""), true },
        { MAIN_AND_STANDBY("peers: [a, b]", "peers: [b]"), true },
        { MAIN_AND_STANDBY("peers: [a]", "peers: [b]"), false },
        { POOL6 MAIN_AND_STANDBY("ipAddressPools: [six]", ""), true },
        { POOL6 MAIN_AND_STANDBY("ipAddressPools: [six]", "ipAddressPools: [lan]"), false },
        { MAIN_AND_STANDBY("aggregationLength: 31", ""), false },
        { POOL6 MAIN_AND_STANDBY("aggregationLength: 31", ""), true },
        { DNS("") MAIN_AND_STANDBY("", FOR_APP("dns")), true },
        { DNS("") MAIN_AND_STANDBY(FOR_APP("dns"), FOR_APP("mail")), false },
        { DNS("") MAIN_AND_STANDBY(FOR_APP("mail"), ""), false },
        { DNS("") POOL6 MAIN_AND_STANDBY("ipAddressPools: [six]", FOR_APP("dns")), false },
};

TEST(frr_k8s_needs_one_value_for_each_route, .rows = ARRAY_LEN(prepended_routes))
{
        struct check_report report;

        start(prepended_routes[_i].objects);
        report = report_return();
        ck_assert_int_eq(has_row(&report, CHECK_NOTE, "(mode frr-k8s)"), prepended_routes[_i].is_rejected);
        ck_assert_int_eq(has_row(&report, CHECK_NOTE, "BGPAdvertisements main and standby"),
                prepended_routes[_i].is_rejected);
}

static const struct {
        const char *objects, *lost;
} shared_ips[] = {
        { DNS(KEY) L2ADV("x", FOR_APP("dns")), "Service shop/dns by layer 2" },
        { DNS(KEY) L2ADV("x", "serviceSelectors: [{}]"), "L2Advertisement x" },
        { DNS("metallb.universe.tf/allow-shared-ip: ''") L2ADV("x", FOR_APP("dns")), "Service shop/dns by" },
        { DNS(KEY) APP("mail", KEY, "", INGRESS_IP("192.168.1.241")) L2ADV("x", "serviceSelectors: [{}]"),
                "Service shop/dns, shop/mail by" },
        { POOL("lan", "addresses: [192.168.1.240/31, 'fd00::/120']") L2ADV("x", FOR_APP("dns")) APP("dns",
                  KEY, "", "status: {loadBalancer: {ingress: [{ip: 192.168.1.241}, {ip: 'fd00::1'}]}}\n"),
                "Service shop/dns by" },
        { DNS("") L2ADV("x", FOR_APP("dns")), nullptr },
        { DNS(KEY) L2ADV("x", FOR_APP("mail")), nullptr },
        { DNS(KEY) POOL6 L2ADV("x", "ipAddressPools: [six], " FOR_APP("dns")), nullptr },
        { APP("dns", KEY, "", "") L2ADV("x", FOR_APP("dns")), nullptr },
        { APP("dns", KEY, "", INGRESS_IP("10.9.9.9")) L2ADV("x", FOR_APP("dns")), nullptr },
        { APP("dns", KEY, ", loadBalancerClass: other", INGRESS_IP("192.168.1.241"))
                        L2ADV("x", FOR_APP("dns")),
                nullptr },
};

TEST(a_selected_service_must_not_have_a_sharing_key, .rows = ARRAY_LEN(shared_ips))
{
        const char *lost = shared_ips[_i].lost;
        struct check_report report;

        start(shared_ips[_i].objects);
        report = report_return();
        expect_rows(&report, lost ? CHECK_NOTE : CHECK_OK, lost ? lost : "MetalLB 0.16.2 (any mode) accepts");
        ck_assert_ptr_eq(report.first, report.last);
}

TEST(a_sharing_key_alone_needs_no_row)
{
        start(DNS(KEY) ADV(FOR_APP("dns")));
        ck_assert_ptr_null(report_return().first);
}

static const enum snapshot_kind needed_for_return[] = { SNAP_SERVICE, SNAP_NODE, SNAP_POOL, SNAP_L2ADV,
        SNAP_BGPADV };

TEST(nothing_is_accepted_without_its_lists, .rows = ARRAY_LEN(needed_for_return))
{
        struct check_report report;

        start(ADV("asPathPrepend: 2") L2ADV("x", FOR_APP("dns")));
        snap.lists[needed_for_return[_i]].state = _i % 2 ? SNAP_DENIED : SNAP_FAILED;
        report = report_return();
        ck_assert(has_row(&report, CHECK_UNKNOWN, "could not be read"));
        ck_assert(!has_row(&report, CHECK_OK, "MetalLB 0.16.2"));
        ck_assert(!has_row(&report, CHECK_NOTE, "MetalLB 0.16.2"));
}

UNIT_MAIN(.teardown = stop);
