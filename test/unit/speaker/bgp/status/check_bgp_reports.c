/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the status objects, events, metrics and node report of the BGP announcer. */
#include "common/bgp/config.h"
#include "common/bgp/decide.h"
#include "speaker/layer2/control/l2control.h"
#include "test/lib/speaker/bgp_announcer_fixture.h"

/* Counts the events of a collection with their repetitions. */
static int64_t count_events(const char *collection)
{
        int64_t n = 0;

        run_for(3000);
        for (size_t i = 0; i < fake_kube_count(f.api, collection); i++)
                n += json_int_clamped(fake_kube_at(f.api, collection, i), "count", 1);
        return n;
}

/* ---- Services ---- */

static void put_earlier_status(void)
{
        put(STATUSES,
                "{'metadata':{'namespace':'lb','name':'bgp-old','labels':{'metallb.io/node':'n1',"
                "'metallb.io/service-name':'web','metallb.io/service-namespace':'default'}},"
                "'status':{'node':'n1','serviceName':'web','serviceNamespace':'default','peers':['r1']}}");
}

TEST(status_lists_the_selected_peers)
{
        put_announcement();
        put_peer(2, "");
        start();
        EXPECT_IN(stored(STATUSES), "peers:[r1,r2]");
        EXPECT_IN(stored(STATUSES), "kind:Pod,name:speaker");
        EXPECT_IN(scrape(), "protocol=\"bgp\",service=\"default/web\"} 1");
        put_config(ADVS, "all", "'peers':['r2']");
        ck_assert_int_eq(count_events(SERVICE_EVENTS), 1);
        EXPECT_IN(stored(STATUSES), "peers:[r2]");
        put_config(ADVS, "all", "'peers':['other']");
        run_for(500);
        ck_assert_str_eq(stored(STATUSES), "");
        EXPECT_NOT_IN(scrape(), "protocol=\"bgp\"");
        put_config(ADVS, "all", "");
        ck_assert_int_eq(count_events(SERVICE_EVENTS), 2);
}

TEST(earlier_status_is_adopted_even_if_the_secret_is_late)
{
        put_announcement();
        put_earlier_status();
        put_peer(1, ",'passwordSecret':{'name':'key'}");
        put(SECRETS,
                "{'metadata':{'namespace':'lb','name':'key'},'type':'kubernetes.io/basic-auth','data':{'password':'YWJj'}}");
        fake_kube_fail(f.api, "GET", "secrets", 500, 3);
        start();
        ck_assert_int_eq(count_events(SERVICE_EVENTS), 0);
        EXPECT_ROUTES("1+192.0.2.1/32 ");
        EXPECT_IN(stored(STATUSES), "bgp-old");
}

TEST(earlier_status_is_deleted_without_a_peer)
{
        put_earlier_status();
        start();
        ck_assert_str_eq(stored(STATUSES), "");
}

TEST(unwritable_status_is_in_the_report_while_it_lasts, .rows = 2)
{
        put_announcement();
        fake_kube_fail(f.api, _i ? "GET" : "POST", "servicebgpstatuses", 404, ~0u);
        start();
        ck_assert_int_eq(count_events(SERVICE_EVENTS), 1);
        EXPECT_IN(stored(STATES), "cannot write servicebgpstatuses");
        EXPECT_IN(stored(STATES), "nostatus:true");
        fake_kube_fail(f.api, "GET", "", 0, 0);
        run_for(20000);
        EXPECT_NOT_IN(stored(STATES), "cannot write");
}

TEST(conflict_is_recorded_once)
{
        put_announcement();
        put_config(ADVS, "web", "'localPref':5,'serviceSelectors':[{'matchLabels':{'app':'web'}}]");
        start();
        put_endpoints("{'nodeName':'n1'},{'nodeName':'n2'}");
        ck_assert_int_eq(count_events(SERVICE_EVENTS), 1);
        EXPECT_IN(stored(SERVICE_EVENTS), "all and web both select");
        EXPECT_ROUTES("");
}

TEST(too_many_communities_are_reported)
{
        put_announcement();
        for (unsigned adv = 0; adv < 5; adv++) {
                CLEANUP(buf_fini) struct buf list = {};

                for (unsigned i = 0; i < 60; i++)
                        buf_addf(&list, "%s'%u:%u'", i > 0 ? "," : "", adv + 1, i);
                put(ADVS, "{'metadata':{'namespace':'lb','name':'a%u'},'spec':{'communities':[%s]}}", adv,
                        buf_str(&list));
        }
        start();
        ck_assert_int_eq(count_events(SERVICE_EVENTS), 1);
        EXPECT_IN(stored(SERVICE_EVENTS), "more than 255 communities");
        EXPECT_IN(stored(STATES), "some Services are not announced");
        ck_assert_str_eq(stored(STATUSES), "");
        fake_kube_remove(f.api, SERVICES, "default", "web");
        run_for(3000);
        EXPECT_NOT_IN(stored(STATES), "some Services");
}

static struct l2control *layer2;

static void discard(void *, struct desired *d)
{
        desired_free(d);
}

static void teardown_with_layer2(void)
{
        teardown();
        layer2 = l2control_free(layer2);
}

TEST(layer_2_does_not_count_a_routed_ip_as_unadvertised, .teardown = teardown_with_layer2)
{
        struct control_announcer announcer;

        layer2 = l2control_new(
                &(struct l2control_conf){ .state_file_path = "", .ml_labels = "", .publish = discard });
        announcer = l2control_announcer(layer2);
        put_announcement();
        start_with(BGP_MODE_NATIVE, true, &announcer);
        EXPECT_IN(scrape(), "addresses{reason=\"notOwner\"} 1");
        report_status(1,
                (struct bgp_session_status){
                        .state = BGP_FSM_ESTABLISHED, .times_established = 1, .families = BGP_AFI_IPV4 });
        EXPECT_IN(scrape(), "addresses{reason=\"announced\"} 1");
        EXPECT_IN(scrape(), "{able_nodes=\"0\"} 0");
        put_endpoints("{'nodeName':'n2'}");
        run_for(500);
        EXPECT_IN(scrape(), "addresses{reason=\"notOwner\"} 1");
        put_endpoints("");
        run_for(500);
        EXPECT_IN(scrape(), "addresses{reason=\"noEndpoints\"} 1");
        put_endpoints("{'nodeName':'n1'}");
        fake_kube_remove(f.api, PEERS, "lb", "r1");
        run_for(BGPCONF_DELETION_DELAY_MS + 500);
        EXPECT_IN(scrape(), "addresses{reason=\"noAdvertisement\"} 1");
        EXPECT_IN(scrape(), "{able_nodes=\"0\"} 1");
}

/* ---- peers ---- */

static void report_failure(uint32_t times_established, uint32_t failures, enum bgp_failure_kind kind)
{
        struct bgp_session_status s = {
                .times_established = times_established, .failures = failures, .last_failure.kind = kind
        };

        (void)snprintf(s.last_failure.text, sizeof(s.last_failure.text), "cause %d", kind);
        report_status(1, s);
}

TEST(each_cause_is_recorded_once_until_the_session_recovers)
{
        put_peer(1, "");
        start();
        report_failure(0, 1, BGP_FAILURE_OTHER_DAEMON);
        ck_assert_int_eq(count_events(PEER_EVENTS), 1);
        for (uint32_t i = 2; i <= 6; i++)
                report_failure(0, i, i % 2 ? BGP_FAILURE_OTHER_DAEMON : BGP_FAILURE_TIMEOUT);
        ck_assert_int_eq(count_events(PEER_EVENTS), 2);
        EXPECT_IN(stored(PEER_EVENTS), "node n1 with 10.0.0.1 is down: cause");
        EXPECT_IN(stored(STATES), "s:Down");
        fake_kube_reset_writes(f.api);
        report_failure(0, 7, BGP_FAILURE_TIMEOUT);
        run_for(5000);
        ck_assert_str_eq(fake_kube_writes(f.api), "");
        establish(1);
        EXPECT_IN(stored(PEER_EVENTS), "BGPSessionEstablished");
        report_failure(1, 1, BGP_FAILURE_OTHER_DAEMON);
        ck_assert_int_eq(count_events(PEER_EVENTS), 4);
        EXPECT_IN(scrape(), "metallb_bgp_session_down_events{peer=\"10.0.0.1:179\"} 1");
}

TEST(usual_first_failures_are_not_recorded, .rows = 2)
{
        put_peer(1, "");
        start();
        report_failure(0, 1, BGP_FAILURE_CLOSED_AT_ONCE);
        report_failure(0, 2, BGP_FAILURE_NOTIFICATION);
        if (_i)
                establish(1);
        ck_assert_int_eq(count_events(PEER_EVENTS), 0);
        report_failure((uint32_t)_i, _i ? 1 : 3, BGP_FAILURE_NOTIFICATION);
        ck_assert_int_eq(count_events(PEER_EVENTS), 1);
}

TEST(problems_of_an_established_session_are_shown)
{
        const struct bgp_session_status s = { .state = BGP_FSM_ESTABLISHED,
                .times_established = 1,
                .unsent.text = "no next hop",
                .has_bfd = true,
                .bfd = { .state = BFD_DOWN, .problem = "port taken" } };

        put_peer(1, "");
        start();
        report_status(1, s);
        report_status(1, s);
        ck_assert_int_eq(count_events(PEER_EVENTS), 2);
        EXPECT_IN(stored(PEER_EVENTS), "BFDSessionFailed");
        EXPECT_IN(stored(STATES), "bfd:Down");
        EXPECT_IN(stored(STATES), "warn:no next hop; port taken");
}

TEST(peers_over_a_limit_are_shown_as_ignored, .rows = 2)
{
        const char *cause = _i ? "limit of 64 BGPPeers" : "15 bytes";

        for (unsigned i = 1; i <= (_i ? BGPCONF_NODE_PEERS_MAX + 1 : 1); i++)
                put_peer(i, _i ? "" : ",'vrf':'sixteen--letters'");
        start();
        ck_assert_int_eq(count_events(PEER_EVENTS), 1);
        EXPECT_IN(stored(PEER_EVENTS), cause);
        EXPECT_IN(stored(STATES), "s:Ignored");
        EXPECT_IN(json_str_at(fake_kube_at(f.api, STATES, 0), "status.errorSummary", ""), cause);
}

static const char *const session_series[][3] = {
        [BGP_MODE_NATIVE] = { "metallb_bgp_session_up{peer=\"10.0.0.1:179\"} 1",
                "metallb_bgp_session_up{peer=\"10.0.0.1:179/red\"} 0",
                "metallb_bgp_session_up{peer=\"[fd00::1]:179\"} 0" },
        [BGP_MODE_FRR] = { "metallb_bgp_session_up{peer=\"10.0.0.1:179\",vrf=\"\"} 1",
                "metallb_bgp_session_up{peer=\"10.0.0.1:179\",vrf=\"red\"} 0",
                "metallb_bgp_session_up{peer=\"fd00::1:179\",vrf=\"\"} 0" },
        [BGP_MODE_FRR_K8S] = { "metallb_bgp_session_up{peer=\"10.0.0.1\",vrf=\"\"} 1",
                "frrk8s_bgp_session_up{peer=\"10.0.0.1\",vrf=\"\"} 1",
                "frrk8s_bfd_session_up{peer=\"10.0.0.1\",vrf=\"\"} 0" },
};

TEST(metrics_have_the_labels_of_the_mode, .rows = ARRAY_LEN(session_series))
{
        put_config(METALLB "bfdprofiles", "bfd", "");
        put_peer(1, ",'bfdProfile':'bfd'");
        put_config(PEERS, "red", "'myASN':100,'peerASN':2,'peerAddress':'10.0.0.1','vrf':'red'");
        put_config(PEERS, "six", "'myASN':100,'peerASN':3,'peerAddress':'fd00::1'");
        start_with(_i, true, nullptr);
        establish(1);
        for (size_t i = 0; i < ARRAY_LEN(session_series[0]); i++)
                EXPECT_IN(scrape(), session_series[_i][i]);
        EXPECT_IN(scrape(), "metallb_bfd_session_up{peer=\"10.0.0.1\",vrf=\"\"} 0");
        ck_assert_int_eq(strstr(scrape(), "frrk8s_") != nullptr, _i == BGP_MODE_FRR_K8S);
        fake_kube_remove(f.api, PEERS, "lb", "r1");
        run_for(BGPCONF_DELETION_DELAY_MS + 500);
        EXPECT_NOT_IN(scrape(), session_series[_i][0]);
        EXPECT_NOT_IN(scrape(), "_bfd_");
}

static const struct {
        uint16_t hold_time_s;
        uint32_t bfd_ms;
        const char *keys;
} detections[] = {
        { 90, 0, "detect:90000}" },
        { 90, 900, "detect:900}" },
        { 3, 6000, "detect:3000}" },
        { 0, 900, "detect:900}" },
        { 0, 0, "nodetect:true}" },
};

TEST(first_timer_of_the_router_detects_a_dead_node, .rows = ARRAY_LEN(detections))
{
        put_peer(1, "");
        start();
        report_status(1,
                (struct bgp_session_status){ .state = BGP_FSM_ESTABLISHED,
                        .hold_time_s = detections[_i].hold_time_s,
                        .bfd.remote_detection_ms = detections[_i].bfd_ms });
        run_for(3000);
        EXPECT_IN(stored(STATES), detections[_i].keys);
}

static void report_count(uint32_t n, unsigned then_ms)
{
        report_status(1,
                (struct bgp_session_status){ .state = BGP_FSM_ESTABLISHED,
                        .times_established = 1,
                        .hold_time_s = 90,
                        .end_of_rib_sent = true,
                        .prefixes_sent = n });
        run_for(then_ms);
}

TEST(prefix_count_is_written_when_it_has_settled)
{
        put_peer(1, "");
        start();
        report_count(0, 3000);
        report_count(1, 3000);
        for (uint32_t n = 2; n < 30; n++) {
                EXPECT_IN(stored(STATES), "sent:1,");
                report_count(n, 1900);
        }
        for (uint32_t n = 30; n < 40; n++)
                report_count(n, 1900);
        EXPECT_IN(stored(STATES), "sent:3");
        report_count(100, 5500);
        EXPECT_IN(stored(STATES), "sent:100");
        report_count(200, 7000);
        EXPECT_IN(stored(STATES), "sent:100");
        run_for(4000);
        EXPECT_IN(stored(STATES), "sent:200");
}

UNIT_MAIN(.virtual_clock = true, .timeout_s = 60, .setup = setup, .teardown = teardown);
