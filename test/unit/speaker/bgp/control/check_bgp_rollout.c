/* SPDX-License-Identifier: Apache-2.0 */
/* Tests when a speaker pauses a rolling update. Its Pod has the revision "new", and was created at minute 30. */
#include <time.h>

#include "speaker/bgp/control/readiness.h"
#include "test/lib/clock.h"
#include "test/lib/speaker/bgp_announcer_fixture.h"

#define WITH_SESSION \
        "{\\'v\\':4,\\'bgp\\':{\\'mode\\':\\'frr\\',\\'sessions\\':[{\\'n\\':\\'r1\\',\\'s\\':\\'Established\\'}]}}"
#define WITHOUT_SESSION \
        "{\\'v\\':4,\\'bgp\\':{\\'mode\\':\\'frr\\',\\'sessions\\':[{\\'n\\':\\'r1\\',\\'s\\':\\'Down\\'}]}}"
#define SESSIONS(list) "{\\'v\\':5,\\'bgp\\':{\\'mode\\':\\'frr\\',\\'sessions\\':[" list "]}}"
#define UP(peer)       "{\\'n\\':\\'" peer "\\',\\'s\\':\\'Established\\',\\'sent\\':1}"
#define DOWN(peer)     "{\\'n\\':\\'" peer "\\',\\'s\\':\\'Down\\',\\'since\\':1}"
#define STILL_WAITING  "{\\'v\\':5,\\'bgp\\':{\\'mode\\':\\'frr\\',\\'expects\\':true}}"

struct other_pod {
        const char *revision, *owner, *state;
        unsigned minute;
};

static const struct other_pod older = { "old", "speaker", "running", 10 };

static void put_pod(const char *name, const char *node, const struct other_pod *p)
{
        put(PODS,
                "{'metadata':{'namespace':'lb','name':'%s','uid':'%s','creationTimestamp':'2026-01-01T00:%u:00Z',"
                "'labels':{'controller-revision-hash':'%s'},'ownerReferences':[{'kind':'DaemonSet','name':'%s'}]},"
                "'spec':{'nodeName':'%s','containers':[{'name':'speaker'}]},"
                "'status':{'containerStatuses':[{'name':'speaker','state':{'%s':{}}}]}}",
                name, name, p->minute, p->revision, p->owner, node, p->state);
}

static void put_report(const char *node, const char *report)
{
        put(STATES,
                "{'metadata':{'namespace':'lb','name':'speaker-%s','annotations':{'metallb.io/node-report':'%s'}}}",
                node, report);
}

static void begin_update(void)
{
        put("/api/v1/nodes",
                "{'metadata':{'name':'n1','uid':'node-uid','creationTimestamp':'2026-01-01T00:20:00Z'}}");
        put_pod("speaker", "n1", &(struct other_pod){ "new", "speaker", "running", 30 });
        put_pod("other", "n2", &older);
        put_announcement();
}

static bool pauses(void)
{
        run_for(BGP_READINESS_WAIT_MS + 5000);
        return !is_ready();
}

static void fail_with(unsigned peer, enum bgp_failure_kind kind)
{
        report_status(peer,
                (struct bgp_session_status){
                        .failures = 1, .last_failure = { kind, "refused" }, .prefixes_wanted = 1 });
}

static void start_and_fail(void)
{
        start();
        fail_with(1, BGP_FAILURE_REFUSED);
}

TEST(speaker_without_a_session_pauses_until_it_has_one)
{
        begin_update();
        start_and_fail();
        ck_assert(pauses());
        EXPECT_IN(buf_str(&f.text), "no router has this node's routes (BGPPeer r1: refused)");
        EXPECT_IN(stored(PEER_EVENTS), "RolloutPaused");
        EXPECT_IN(stored(STATES), "expects:true,paused:true,problems:[the speaker stays unready");
        EXPECT_IN(stored(STATES), "speaker.bgp.protectRollout=false");
        EXPECT_IN(stored(STATES), "nodeSelectors");
        establish(1);
        ck_assert(!pauses());
        EXPECT_NOT_IN(stored(STATES), "expects");
        EXPECT_NOT_IN(stored(STATES), "paused");
}

TEST(pause_ends_with_the_last_older_speaker)
{
        begin_update();
        start_and_fail();
        ck_assert(pauses());
        fake_kube_remove(f.api, PODS, "lb", "other");
        run_for(500);
        ck_assert(is_ready());
}

static const struct other_pod harmless[] = {
        { "new", "speaker", "running", 25 },
        { "newer", "speaker", "running", 40 },
        { "old", "unrelated", "running", 10 },
        { "old", "speaker", "terminated", 10 },
};

TEST(only_a_running_older_speaker_counts, .rows = ARRAY_LEN(harmless))
{
        begin_update();
        put_pod("other", "n2", &harmless[_i]);
        start_and_fail();
        ck_assert(!pauses());
}

TEST(node_that_joined_during_the_update_does_not_pause, .rows = 2)
{
        begin_update();
        put_pod("updated", "n3", &(struct other_pod){ "new", "speaker", "running", _i ? 15 : 25 });
        start_and_fail();
        ck_assert_int_eq(pauses(), !_i);
}

static const struct {
        const char *node, *report;
        bool pauses;
} reports[] = {
        { "n1", WITH_SESSION, true },
        { "n1", WITHOUT_SESSION, false },
        { "n1", STILL_WAITING, true },
        { "n1", SESSIONS("{\\'n\\':\\'r1\\',\\'s\\':\\'Connecting\\'}"), true },
        { "n1", "garbage", true },
        { "n2", WITH_SESSION, true },
        { "n2", WITHOUT_SESSION, false },
        { "n2", "garbage", true },
};

TEST(nothing_is_lost_where_no_session_was_reported, .rows = ARRAY_LEN(reports))
{
        begin_update();
        put_report(reports[_i].node, reports[_i].report);
        start_and_fail();
        ck_assert_int_eq(pauses(), reports[_i].pauses);
}

/* The other node's session ended 10 s after this speaker's start in case 0, and 10 s before it in case 1. */
TEST(start_of_the_wait_follows_a_step_of_the_clock, .rows = 2)
{
        const int64_t step_s = _i ? 60 : -60, ended_s = time(nullptr) + step_s + (_i ? -10 : 10);
        char report[200];

        (void)snprintf(report, sizeof(report),
                SESSIONS("{\\'n\\':\\'r1\\',\\'s\\':\\'Down\\',\\'since\\':%lld}"), (long long)ended_s);
        begin_update();
        put_report("n2", report);
        start_and_fail();
        clock_simulate_step(step_s * 1000);
        ck_assert_int_eq(pauses(), !_i);
}

TEST(reported_time_of_a_session_follows_a_step_of_the_clock)
{
        const struct bgp_session_status down = { .failures = 1, .since_ms = uv_hrtime() / 1000000 };
        const int64_t expected_s = time(nullptr) - 60;

        begin_update();
        start();
        clock_simulate_step(-60000);
        report_status(1, down);
        run_for(5000);
        EXPECT_IN(stored(STATES), "since:");
        ck_assert_int_le(llabs(strtoll(strstr(stored(STATES), "since:") + 6, nullptr, 10) - expected_s), 1);
}

/* In case 1 the speaker cannot use the peer, and so has no session that counts routes. */
TEST(peer_without_routes_pauses_nothing, .rows = 2)
{
        begin_update();
        fake_kube_remove(f.api, ADVS, "lb", "all");
        put_peer(1, _i ? ",'passwordSecret':{'name':'key'}" : "");
        start();
        ck_assert(!pauses());
}

TEST(pause_lasts_while_a_corrected_peer_connects)
{
        begin_update();
        put_peer(1, ",'passwordSecret':{'name':'key'}");
        start();
        ck_assert(pauses());
        put_peer(1, "");
        ck_assert(pauses());
        establish(1);
        ck_assert(is_ready());
}

static void put_updated_speaker(const char *report)
{
        put(PODS,
                "{'metadata':{'namespace':'lb','name':'updated','creationTimestamp':'2026-01-01T00:25:00Z','labels':"
                "{'controller-revision-hash':'new'},'ownerReferences':[{'kind':'DaemonSet','name':'speaker'}]},"
                "'spec':{'nodeName':'n3'},'status':{'conditions':[{'type':'Ready','status':'True'}]}}");
        put_report("n3", report);
}

/* The speaker has delivered its routes to r2, but not to r1. */
static const struct {
        const char *previous, *older, *updated;
        enum bgp_failure_kind failure;
        bool pauses;
} routers[] = {
        { SESSIONS(UP("r1") "," UP("r2")), nullptr, SESSIONS(UP("r1")), BGP_FAILURE_REFUSED, true },
        { SESSIONS(UP("r1")), SESSIONS(DOWN("r1")), nullptr, BGP_FAILURE_REFUSED, true },
        { SESSIONS(DOWN("r1") "," UP("r2")), SESSIONS(UP("r1")), nullptr, BGP_FAILURE_WRONG_AS, false },
        { nullptr, SESSIONS(UP("r1") "," UP("r2")), nullptr, BGP_FAILURE_REFUSED, true },
        { nullptr, SESSIONS(UP("r1")), SESSIONS(UP("r2")), BGP_FAILURE_REFUSED, true },
        { nullptr, SESSIONS(UP("r1")), SESSIONS(UP("r1")), BGP_FAILURE_WRONG_AS, false },
        { nullptr, SESSIONS(DOWN("r1") "," UP("r2")), nullptr, BGP_FAILURE_WRONG_AS, false },
        { nullptr, SESSIONS(UP("r2")), nullptr, BGP_FAILURE_WRONG_AS, true },
        { nullptr, SESSIONS(""), nullptr, BGP_FAILURE_WRONG_AS, false },
        { nullptr, nullptr, nullptr, BGP_FAILURE_WRONG_AS, true },
        { nullptr, nullptr, nullptr, BGP_FAILURE_TIMEOUT, false },
        { nullptr, nullptr, SESSIONS(UP("r1")), BGP_FAILURE_WRONG_AS, false },
};

TEST(each_router_is_judged_by_itself, .rows = ARRAY_LEN(routers))
{
        begin_update();
        put_peer(2, "");
        if (routers[_i].previous)
                put_report("n1", routers[_i].previous);
        if (routers[_i].older)
                put_report("n2", routers[_i].older);
        if (routers[_i].updated)
                put_updated_speaker(routers[_i].updated);
        start();
        fail_with(1, routers[_i].failure);
        report_status(2,
                (struct bgp_session_status){
                        .state = BGP_FSM_ESTABLISHED, .prefixes_sent = 1, .end_of_rib_sent = true });
        ck_assert_int_eq(pauses(), routers[_i].pauses);
        if (routers[_i].pauses)
                EXPECT_IN(buf_str(&f.text), "a router lacks this node's routes (BGPPeer r1");
}

TEST(silent_router_is_excused_once_a_new_speaker_has_served_another)
{
        begin_update();
        start_and_fail();
        ck_assert(pauses());
        put_updated_speaker(SESSIONS(UP("r2")));
        ck_assert(!pauses());
}

static void put_lost_session(const char *node, bool expects, long long since_s)
{
        CLEANUP(buf_fini) struct buf report = {};

        buf_addf(&report,
                "{\\'v\\':5,\\'bgp\\':{\\'mode\\':\\'frr\\',\\'expects\\':%s,"
                "\\'sessions\\':[{\\'n\\':\\'r1\\',\\'s\\':\\'Down\\',\\'since\\':%lld}]}}",
                expects ? "true" : "false", since_s);
        put_report(node, buf_str(&report));
}

TEST(pause_outlasts_the_sessions_of_the_older_speakers)
{
        begin_update();
        put_report("n2", WITH_SESSION);
        start_and_fail();
        ck_assert(pauses());
        put_lost_session("n2", false, (long long)time(nullptr) + 1);
        ck_assert(pauses());
}

TEST(restarted_speaker_counts_sessions_that_ended_after_the_pause_began, .rows = 2)
{
        begin_update();
        put_lost_session("n1", true, 100);
        put_lost_session("n2", false, _i ? 101 : 99);
        start_and_fail();
        ck_assert_int_eq(pauses(), _i);
}

TEST(report_outlives_the_pod_during_an_update)
{
        begin_update();
        start();
        establish(1);
        run_for(3000);
        EXPECT_NOT_IN(stored(STATES), "node-uid");
        put_pod("next", "n3", &(struct other_pod){ "newer", "speaker", "running", 40 });
        run_for(500);
        EXPECT_IN(stored(STATES), "node-uid");
        fake_kube_remove(f.api, PODS, "lb", "next");
        run_for(500);
        EXPECT_NOT_IN(stored(STATES), "node-uid");
}

TEST(report_without_a_session_outlives_the_pod)
{
        begin_update();
        fake_kube_remove(f.api, PODS, "lb", "other");
        start_and_fail();
        ck_assert(!pauses());
        EXPECT_IN(
                stored(STATES), "name:speaker,uid:speaker},{apiVersion:v1,kind:Node,name:n1,uid:node-uid}]");
        establish(1);
        run_for(3000);
        EXPECT_IN(stored(STATES), "name:speaker,uid:speaker}]");
}

static const struct {
        const char *collection, *spec, *cause;
} objects[] = {
        { PEERS, "'myASN':1,'peerASN':2,'peerAddress':'10.0.0.2','passwordSecret':{'name':'key'}",
                "cannot use BGPPeer x: Secret key does not exist" },
        { ADVS, "'communities':['missing']", "withholds routes of the invalid BGPAdvertisement x" },
        { ADVS, "'aggregationLength':8", "withholds routes of the invalid BGPAdvertisement x" },
        { ADVS, "'localPref':-1", nullptr }, /* Another advertisement sends the same route. */
        { ADVS, "'communities':['missing'],'ipAddressPools':['other']", nullptr },
        { ADVS, "'communities':['missing'],'peers':['other']", nullptr },
};

TEST(object_that_costs_routes_pauses_until_it_is_gone, .rows = ARRAY_LEN(objects))
{
        begin_update();
        put_config(objects[_i].collection, "x", objects[_i].spec);
        start();
        establish(1);
        ck_assert_int_eq(pauses(), objects[_i].cause != nullptr);
        if (objects[_i].cause)
                EXPECT_IN(buf_str(&f.text), objects[_i].cause);
        fake_kube_remove(f.api, objects[_i].collection, "lb", "x");
        ck_assert(!pauses());
}

TEST(unreadable_peers_pause_only_for_reported_sessions, .rows = 2)
{
        begin_update();
        if (_i)
                put_report("n2", WITH_SESSION);
        fake_kube_fail(f.api, "GET", "bgppeers", 404, ~0u);
        start();
        ck_assert_int_eq(pauses(), _i);
}

TEST(unreadable_advertisements_pause)
{
        begin_update();
        fake_kube_fail(f.api, "GET", "bgpadvertisements", 404, ~0u);
        start();
        establish(1);
        ck_assert(pauses());
        EXPECT_IN(buf_str(&f.text), "because the speaker cannot read bgpadvertisements");
}

TEST(wait_is_bounded_with_the_flag_or_without_the_pods, .rows = 2)
{
        begin_update();
        f.leaves_rollout_alone = _i;
        if (!_i)
                fake_kube_fail(f.api, "GET", "pods?", 404, ~0u);
        start_and_fail();
        ck_assert(!pauses());
}

UNIT_MAIN(.virtual_clock = true, .timeout_s = 60, .setup = setup, .teardown = teardown);
