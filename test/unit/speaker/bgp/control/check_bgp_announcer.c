/* SPDX-License-Identifier: Apache-2.0 */
/* Tests what the BGP announcer reads, what it gives the BGP thread, and when it is ready. */
#include "speaker/bgp/control/prefixes.h"
#include "speaker/bgp/control/readiness.h"
#include "test/lib/speaker/bgp_announcer_fixture.h"

#define WITH_SECRET ",'passwordSecret':{'name':'key'}"
#define IN_RACK     ",'nodeSelectors':[{'matchLabels':{'rack':'a'}}]"

static void put_secret(const char *base64)
{
        put(SECRETS,
                "{'metadata':{'namespace':'lb','name':'key'},'type':'kubernetes.io/basic-auth','data':{'password':'%s'}}",
                base64);
}

/* ---- routes ---- */

TEST(nothing_runs_without_a_peer)
{
        start();
        ck_assert(is_ready() && !f.thread.is_running);
        ck_assert_uint_eq(fake_kube_reads(f.api, "bgpadvertisements") + fake_kube_reads(f.api, "secrets"), 0);
        put_announcement();
        EXPECT_ROUTES("1+192.0.2.1/32 ");
        ck_assert(is_ready() && f.peers[1].is_complete);
        fake_kube_remove(f.api, PEERS, "lb", "r1");
        run_for(BGPCONF_DELETION_DELAY_MS - 500);
        ck_assert(f.peers[1].ctx);
        run_for(1000);
        ck_assert(!f.peers[1].ctx && !f.thread.is_running);
}

TEST(routes_follow_the_service)
{
        put_announcement();
        start();
        EXPECT_ROUTES("1+192.0.2.1/32 ");
        put_service("192.0.2.2", "Local");
        EXPECT_ROUTES("1+192.0.2.2/32 1-192.0.2.1/32 ");
        put_endpoints("{'nodeName':'n2'}");
        EXPECT_ROUTES("1-192.0.2.2/32 ");
        put_service("198.51.100.1", "Cluster");
        EXPECT_ROUTES("");
        put_service("192.0.2.2", "Cluster");
        EXPECT_ROUTES("1+192.0.2.2/32 ");
        fake_kube_remove(f.api, SERVICES, "default", "web");
        EXPECT_ROUTES("1-192.0.2.2/32 ");
}

TEST(peers_follow_the_labels_of_the_node)
{
        put_announcement();
        put_peer(2, IN_RACK);
        start();
        EXPECT_ROUTES("1+192.0.2.1/32 ");
        put("/api/v1/nodes", "{'metadata':{'name':'n1','labels':{'rack':'a'}}}");
        EXPECT_ROUTES("1+192.0.2.1/32 2+192.0.2.1/32 ");
        put("/api/v1/nodes", "{'metadata':{'name':'n1'}}");
        EXPECT_ROUTES("1+192.0.2.1/32 ");
        ck_assert_ptr_null(f.peers[2].ctx);
}

TEST(sessions_outlive_the_node_object)
{
        put("/api/v1/nodes", "{'metadata':{'name':'n1','labels':{'rack':'a'}}}");
        put_announcement();
        put_peer(1, IN_RACK);
        start();
        fake_kube_remove(f.api, "/api/v1/nodes", "", "n1");
        run_for(10000);
        ck_assert_ptr_nonnull(f.peers[1].ctx);
        EXPECT_NOT_IN(buf_str(&f.routes), "1-");
}

TEST(objects_that_are_created_again_withdraw_nothing)
{
        put_announcement();
        start();
        fake_kube_remove(f.api, PEERS, "lb", "r1");
        fake_kube_remove(f.api, ADVS, "lb", "all");
        run_for(500);
        put_announcement();
        run_for(5000);
        EXPECT_NOT_IN(buf_str(&f.routes), "1-");
        fake_kube_remove(f.api, ADVS, "lb", "all");
        run_for(BGPCONF_DELETION_DELAY_MS + 100);
        EXPECT_IN(buf_str(&f.routes), "1-192.0.2.1/32");
}

TEST(new_speaker_waits_for_the_community_of_another_advertisement)
{
        put_announcement();
        put_peer(2, "");
        put_config(ADVS, "tagged", "'communities':['local']");
        start();
        run_for(500);
        EXPECT_ROUTES("");
        EXPECT_IN(stored(SERVICE_EVENTS), "BGPAdvertisement tagged of its pool is invalid");
        put_config(ADVS, "tagged", "'communities':['local'],'peers':['r1']");
        EXPECT_ROUTES("1-192.0.2.1/32 2+192.0.2.1/32 ");
        EXPECT_IN(stored(STATUSES), "peers:[r2]");
        put_config(METALLB "communities", "c", "'communities':[{'name':'local','value':'65535:65281'}]");
        EXPECT_ROUTES("1+192.0.2.1/32 2+192.0.2.1/32 ");
}

TEST(running_speaker_follows_the_service_despite_an_invalid_advertisement)
{
        put_announcement();
        start();
        put_config(ADVS, "tagged", "'communities':['local']");
        run_for(500);
        buf_reset(&f.routes);
        put_service("192.0.2.2", "Local");
        EXPECT_ROUTES("1+192.0.2.2/32 1-192.0.2.1/32 ");
        EXPECT_IN(stored(STATES), "changes to the BGPAdvertisements of its pools wait");
}

static void put_twin(const char *name, const char *more)
{
        put(PEERS,
                "{'metadata':{'namespace':'lb','name':'%s'},'spec':{'myASN':100,'peerASN':1,'peerAddress':'10.0.0.1'%s}}",
                name, more);
}

/* The thread applies only the last change of a prefix. */
static const char *last_route(void)
{
        return buf_str(&f.routes) + f.routes.len - strlen("1+192.0.2.1/32 ");
}

/* The fake thread forgets `is_marked` when it adds a peer. In case 1, the new object also has a new password. */
TEST(session_passes_to_a_renamed_peer, .rows = 2)
{
        put_announcement();
        put_config(ADVS, "all", "'peers':['r1']");
        start();
        establish(1);
        f.peers[1].is_marked = true;
        fake_kube_remove(f.api, PEERS, "lb", "r1");
        run_for(500);
        put_twin("new", _i ? ",'password':'x'" : "");
        run_for(500);
        ck_assert_uint_eq(f.peers[1].settings.password_len, _i);
        ck_assert_str_eq(last_route(), "1+192.0.2.1/32 ");
        put_config(ADVS, "all", "'peers':['new']");
        run_for(BGPCONF_DELETION_DELAY_MS + 3000);
        ck_assert(f.peers[1].ctx && f.peers[1].is_marked);
        ck_assert_str_eq(last_route(), "1+192.0.2.1/32 ");
        EXPECT_IN(stored(STATES), "sessions:[{n:new,s:Established");
}

TEST(peers_for_one_router_share_a_session_with_the_routes_of_both, .rows = 2)
{
        put_announcement();
        put_config(ADVS, "all", "'peers':['r1']");
        put_twin(_i ? "a" : "z", "");
        start();
        EXPECT_ROUTES("1+192.0.2.1/32 ");
        establish(1);
        ck_assert(is_ready());
        f.peers[1].is_marked = true;
        fake_kube_remove(f.api, PEERS, "lb", "r1");
        run_for(BGPCONF_DELETION_DELAY_MS + 500);
        ck_assert_str_eq(last_route(), "1-192.0.2.1/32 ");
        ck_assert(f.peers[1].ctx && f.peers[1].is_marked);
}

TEST(failing_watch_recomputes_nothing)
{
        put_announcement();
        start();
        EXPECT_ROUTES("1+192.0.2.1/32 ");
        fake_kube_fail(f.api, "GET", "bgppeers", 503, 3);
        fake_kube_close_watches(f.api);
        run_for(5000);
        EXPECT_ROUTES("");
}

#define TERMINATING "{'nodeName':'n1','conditions':{'ready':false,'serving':true,'terminating':true}}"

TEST(weight_is_the_number_of_ready_local_endpoints, .rows = 2)
{
        put_announcement();
        put(ADVS,
                "{'metadata':{'namespace':'lb','name':'all','annotations':{'metallb.io/link-bandwidth':'true'}}}");
        put_endpoints("{'nodeName':'n1'},{'nodeName':'n1'},{'nodeName':'n2'}," TERMINATING);
        start();
        EXPECT_ROUTES("1+192.0.2.1/32*2 ");
        if (_i == 0)
                put_endpoints(TERMINATING);
        else
                put_service("192.0.2.1", "Cluster");
        EXPECT_ROUTES("1+192.0.2.1/32*2 ");
        run_for(BGP_PREFIXES_DAMPING_MS);
        EXPECT_ROUTES("1+192.0.2.1/32*1 ");
}

/* ---- gauges ---- */

#define ANNOUNCED "metallb_speaker_announced{"
#define AWAITING  "metallb_speaker_awaiting_session{"

static void establish_with(unsigned peer, unsigned families)
{
        report_status(peer,
                (struct bgp_session_status){
                        .state = BGP_FSM_ESTABLISHED, .times_established = 1, .families = families });
}

static void expect_gauge(bool is_announced)
{
        run_for(500);
        EXPECT_IN(scrape(), is_announced ? ANNOUNCED : AWAITING);
        EXPECT_NOT_IN(scrape(), is_announced ? AWAITING : ANNOUNCED);
}

TEST(ip_counts_as_announced_while_a_session_has_its_family, .rows = 2)
{
        const unsigned own = _i ? BGP_AFI_IPV6 : BGP_AFI_IPV4, other = _i ? BGP_AFI_IPV4 : BGP_AFI_IPV6;

        put_announcement();
        put_service(_i ? "2001:db8::1" : "192.0.2.1", "Local");
        start();
        expect_gauge(false);
        establish_with(1, other);
        expect_gauge(false);
        establish_with(1, own | other);
        expect_gauge(true);
        report_status(1, (struct bgp_session_status){ .times_established = 1, .failures = 1 });
        expect_gauge(false);
        ck_assert_uint_eq(fake_kube_count(f.api, STATUSES), 1);
        ck_assert_uint_eq(fake_kube_count(f.api, SERVICE_EVENTS), 1);
}

TEST(only_a_session_that_gets_the_route_counts)
{
        put_announcement();
        put_peer(2, "");
        put_config(ADVS, "all", "'peers':['r2']");
        start();
        establish_with(1, BGP_AFI_IPV4);
        expect_gauge(false);
        establish_with(2, BGP_AFI_IPV4);
        expect_gauge(true);
        put_peer(10, ""); /* This shifts the positions of the peers. */
        expect_gauge(true);
}

TEST(deleted_service_leaves_no_gauge, .rows = 2)
{
        put_announcement();
        start();
        establish_with(1, _i ? BGP_AFI_IPV4 : BGP_AFI_IPV6);
        fake_kube_remove(f.api, SERVICES, "default", "web");
        run_for(500);
        EXPECT_NOT_IN(scrape(), ANNOUNCED);
        EXPECT_NOT_IN(scrape(), AWAITING);
}

TEST(status_with_the_same_families_recomputes_nothing)
{
        put_announcement();
        start();
        establish_with(1, BGP_AFI_IPV4);
        buf_reset(&f.routes);
        establish_with(1, BGP_AFI_IPV4);
        EXPECT_ROUTES("");
}

/* ---- settings ---- */

TEST(fields_reach_the_session)
{
        const struct bgp_settings *s = &f.peers[1].settings, *unnumbered = &f.peers[0].settings;

        put_config(METALLB "bfdprofiles", "fast",
                "'receiveInterval':11,'transmitInterval':12,'echoInterval':13,"
                "'detectMultiplier':4,'minimumTtl':5,'echoMode':true,'passiveMode':true");
        put_peer(1,
                ",'localASN':7,'peerPort':1179,'sourceAddress':'10.0.0.8','routerID':'10.0.0.9','vrf':'red','password':'abc',"
                "'holdTime':'30s','keepaliveTime':'4s','connectTime':'6s','ebgpMultiHop':true,"
                "'dualStackAddressFamily':true,'bfdProfile':'fast'");
        put_config(PEERS, "link", "'myASN':100,'dynamicASN':'external','interface':'fifteen-letters'");
        start_with(BGP_MODE_FRR, true, nullptr);
        ck_assert(s->frr_defaults && s->my_asn == 100 && s->local_asn == 7 &&
                s->remote_as == BGP_REMOTE_AS_FIXED);
        ck_assert(s->address.b[3] == 1 && s->port == 1179 && s->source.b[3] == 8 && s->router_id.b[3] == 9);
        ck_assert(s->has_hold_time && s->hold_time_s == 30 && s->keepalive_time_s == 4 &&
                s->connect_time_s == 6);
        ck_assert(s->ebgp_multihop && s->dual_stack && s->password_len == 3 && strcmp(s->vrf, "red") == 0);
        ck_assert(s->bfd.receive_interval_ms == 11 && s->bfd.transmit_interval_ms == 12 &&
                s->bfd.echo_interval_ms == 13);
        ck_assert(s->has_bfd && s->bfd.detect_multiplier == 4 && s->bfd.minimum_ttl == 5 &&
                s->bfd.echo_mode && s->bfd.passive_mode);
        ck_assert(unnumbered->remote_as == BGP_REMOTE_AS_EXTERNAL && !unnumbered->has_bfd);
        ck_assert_str_eq(unnumbered->interface, "fifteen-letters");
}

TEST(flag_sets_only_the_default_of_graceful_restart, .rows = 2)
{
        put_peer(1, "");
        put_peer(2, ",'enableGracefulRestart':true");
        put_peer(3, ",'enableGracefulRestart':false");
        start_with(BGP_MODE_NATIVE, _i, nullptr);
        ck_assert(!f.peers[1].settings.frr_defaults);
        ck_assert_int_eq(f.peers[1].settings.restart, _i ? BGP_RESTART_DEFAULT : BGP_RESTART_OFF);
        ck_assert_int_eq(f.peers[2].settings.restart, BGP_RESTART_ALWAYS);
        ck_assert_int_eq(f.peers[3].settings.restart, BGP_RESTART_OFF);
}

TEST(restart_time_is_at_least_that_of_metallb_if_the_peer_asks)
{
        put_peer(1, "");
        put_peer(2, ",'enableGracefulRestart':true");
        start();
        ck_assert(f.peers[1].settings.restart_time_s == 15 && f.peers[2].settings.restart_time_s == 120);
}

#define TEN "0123456789"

TEST(only_the_frr_modes_drop_white_space, .rows = 2)
{
        const struct bgp_settings *s = &f.peers[1].settings;

        put_peer(1, ",'password':' a b\\n','vrf':'red '");
        put_peer(2, ",'password':' '");
        put_peer(3, ",'password':'" TEN TEN TEN TEN TEN TEN TEN TEN "\\n'");
        start_with(_i ? BGP_MODE_FRR_K8S : BGP_MODE_NATIVE, true, nullptr);
        ck_assert_str_eq((const char *)s->password, _i ? "a b" : " a b\n");
        ck_assert_str_eq(s->vrf, _i ? "red" : "red ");
        ck_assert_uint_eq(f.peers[2].settings.password_len, 1);
        ck_assert_uint_eq(f.peers[3].settings.password_len, _i ? 80 : 0);
        ck_assert_int_eq(strstr(stored(STATES), "remove the white space") != nullptr, !_i);
}

TEST(secret_is_followed_while_a_peer_of_this_node_names_it)
{
        unsigned reads;

        put_peer(1, WITH_SECRET IN_RACK);
        start();
        ck_assert_uint_eq(fake_kube_reads(f.api, "secrets"), 0);
        put("/api/v1/nodes", "{'metadata':{'name':'n1','labels':{'rack':'a'}}}");
        run_for(500);
        ck_assert_msg(!f.peers[1].ctx, "the session started without its password");
        put_secret("YWJj");
        run_for(500);
        ck_assert_mem_eq(f.peers[1].settings.password, "abc", 3);
        put_secret("eHl6");
        run_for(500);
        fake_kube_remove(f.api, SECRETS, "lb", "key");
        run_for(3000);
        ck_assert_ptr_nonnull(f.peers[1].ctx);
        ck_assert_mem_eq(f.peers[1].settings.password, "xyz", 3);
        EXPECT_IN(stored(PEER_EVENTS), "keeps the last valid version");
        EXPECT_IN(stored(STATES), "(its last valid version applies)");
        EXPECT_IN(stored(STATES), "warn:the last valid version");

        put_peer(1, "");
        run_for(500);
        reads = fake_kube_reads(f.api, "metadata.name%3Dkey");
        fake_kube_close_watches(f.api);
        run_for(5000);
        ck_assert_uint_eq(fake_kube_reads(f.api, "secrets"), reads);
}

TEST(secrets_are_limited)
{
        char more[64];

        fake_kube_fail(f.api, "GET", "secrets", 403, ~0u);
        for (unsigned i = 1; i <= BGPCONF_NODE_PEERS_MAX + 1; i++) {
                (void)snprintf(more, sizeof(more), ",'passwordSecret':{'name':'key%u'}", i);
                put_peer(i, more);
        }
        start();
        EXPECT_IN(stored(STATES), "RBAC does not let the speaker read Secret key1;");
        EXPECT_IN(stored(STATES), "Secret key65 is not read");
        EXPECT_IN(stored(STATES), "and 1 more of kind BGPPeer");
        ck_assert_uint_eq(fake_kube_reads(f.api, "key65"), 0);
}

TEST(thread_is_retried_and_watched)
{
        f.thread.fails_to_start = true;
        put_announcement();
        start();
        EXPECT_IN(stored(PEER_EVENTS), "no thread");
        ck_assert(bgp_announcer_is_alive(f.bgp, &f.text));
        f.thread.fails_to_start = false;
        run_for(5000);
        EXPECT_ROUTES("1+192.0.2.1/32 ");
        ck_assert(bgp_announcer_is_alive(f.bgp, &f.text));
        f.thread.is_stalled = true;
        ck_assert(!bgp_announcer_is_alive(f.bgp, &f.text));
}

/* ---- lists that cannot be read ---- */

TEST(refused_list_is_named_and_retried, .rows = 2)
{
        put_announcement();
        fake_kube_fail(f.api, "GET", "bgppeers", _i ? 404 : 403, ~0u);
        start();
        ck_assert(is_ready());
        EXPECT_IN(buf_str(&f.text), _i ? "CRD is not installed" : "RBAC");
        run_for(3000);
        EXPECT_IN(stored(STATES), "cannot read bgppeers");
        ck_assert_uint_eq(fake_kube_reads(f.api, "servicebgpstatuses"), 0);
        fake_kube_fail(f.api, "GET", "", 0, 0);
        run_for(10000);
        EXPECT_ROUTES("1+192.0.2.1/32 ");
        EXPECT_NOT_IN(stored(STATES), "cannot read");
}

TEST(routes_are_incomplete_while_a_denial_may_pass)
{
        put_announcement();
        fake_kube_fail(f.api, "GET", "communities", 403, ~0u);
        start();
        EXPECT_ROUTES("1+192.0.2.1/32 ");
        ck_assert(is_ready() && !f.peers[1].is_complete);
        run_for(40000);
        ck_assert(f.peers[1].is_complete);
}

/* ---- readiness ---- */

static void expect_ready_after(unsigned ms)
{
        run_for(ms - 2000);
        ck_assert(!is_ready());
        run_for(2000);
        ck_assert(is_ready());
}

TEST(list_that_fails_starts_no_session)
{
        put_announcement();
        fake_kube_fail(f.api, "GET", "bgpadvertisements", 500, ~0u);
        start();
        expect_ready_after(BGP_READINESS_WAIT_MS);
        ck_assert(!f.thread.is_running);
        EXPECT_IN(stored(STATES), "starting:true");
}

TEST(ready_after_end_of_rib_and_for_good)
{
        put_peer(1, "");
        start();
        report_status(1, (struct bgp_session_status){ .state = BGP_FSM_ESTABLISHED, .times_established = 1 });
        ck_assert(!is_ready());
        ck_assert_str_eq(buf_str(&f.text), "synced, waiting for BGP sessions");
        establish(1);
        ck_assert(is_ready());
        report_status(1, (struct bgp_session_status){ .times_established = 1, .failures = 1 });
        ck_assert(is_ready());
}

TEST(wait_for_a_down_or_ignored_peer_is_bounded, .rows = 2)
{
        put_peer(1, _i ? WITH_SECRET : "");
        start();
        expect_ready_after(BGP_READINESS_WAIT_MS);
}

TEST(wait_is_shorter_if_one_router_has_the_routes)
{
        put_peer(1, "");
        put_peer(2, "");
        start();
        establish(2);
        expect_ready_after(BGP_READINESS_SHORT_WAIT_MS);
}

TEST(missing_reference_of_another_node_is_no_problem)
{
        put_peer(1, IN_RACK ",'bfdProfile':'missing'");
        put_config(ADVS, "all", "'communities':['missing']" IN_RACK);
        start();
        ck_assert(is_ready());
        EXPECT_IN(stored(STATES), "result:Valid");
        put("/api/v1/nodes", "{'metadata':{'name':'n1','labels':{'rack':'a'}}}");
        run_for(500);
        EXPECT_IN(stored(STATES), "BFDProfile missing does not exist");
        EXPECT_IN(stored(STATES), "defines the alias missing");
}

/* ---- shutdown ---- */

static void set_flag(void *flag)
{
        *(bool *)flag = true;
}

static const struct {
        const char *node;
        bool pod_deleted, being_replaced;
} exits[] = {
        { "", true, true },
        { "", false, false },
        { ",'spec':{'unschedulable':true}", true, false },
        { ",'status':{'conditions':[{'type':'Ready','status':'False'}]}", true, false },
};

TEST(routes_stay_only_for_a_replacement, .rows = ARRAY_LEN(exits))
{
        bool has_left = false;

        put_announcement();
        put("/api/v1/nodes", "{'metadata':{'name':'n1'}%s}", exits[_i].node);
        start();
        if (exits[_i].pod_deleted)
                fake_kube_remove(f.api, "/api/v1/namespaces/lb/pods", "lb", "speaker");
        control_leave(f.control, set_flag, &has_left);
        run_for(500);
        ck_assert(f.thread.has_left && !has_left);
        ck_assert_int_eq(f.thread.being_replaced, exits[_i].being_replaced);

        fake_kube_remove(f.api, PEERS, "lb", "r1");
        report_status(1, (struct bgp_session_status){ .failures = 9 });
        ck_assert(f.thread.is_running);
        ck_assert_str_eq(stored(PEER_EVENTS), "");
        ck_assert_uint_eq(fake_kube_count(f.api, STATUSES), 1);
        f.thread.conf.on_left(f.thread.conf.ctx);
        ck_assert(has_left);
}

TEST(watch_shows_the_replacement_if_the_api_server_stalls)
{
        bool has_left = false;

        put_announcement();
        put(PODS,
                "{'metadata':{'namespace':'lb','name':'speaker','uid':'u','labels':{'" REVISIONS_LABEL
                "':'1'}}}");
        start();
        fake_kube_fail(f.api, "GET", "pods?fieldSelector", 0, 1000);
        fake_kube_remove(f.api, PODS, "lb", "speaker");
        run_for(100);
        control_leave(f.control, set_flag, &has_left);
        run_for(1500);
        ck_assert(f.thread.has_left && f.thread.being_replaced);
}

TEST(leaves_at_once_without_a_session)
{
        bool has_left = false;

        start();
        control_leave(f.control, set_flag, &has_left);
        ck_assert(has_left);
}

UNIT_MAIN(.virtual_clock = true, .timeout_s = 60, .setup = setup, .teardown = teardown);
