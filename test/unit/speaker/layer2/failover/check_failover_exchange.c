/* SPDX-License-Identifier: Apache-2.0 */
/* Tests when a speaker sends ownership messages, on which carrier, and which messages it accepts. */
#include "test/lib/speaker/failover_script.h"

#define OWNED  "n1,n0,n2"
#define FIRST  "n0,n1,n2"
#define SECOND "n0,n2,n1"
constexpr int HEARTBEAT_MS = T_MS / 7;

static void send_owner_record(int from, int named, uint32_t epoch, uint8_t flags, uint32_t entries)
{
        struct ownership_message m = request_from(from);

        m.entries[0].role = OWNERSHIP_PROXY;
        m.entries[0].epoch = epoch;
        m.n_owners = 1;
        m.owners[0] = (struct ownership_owner){
                .entries = entries, .flags = flags, .ip = address_of(named).ip, .port = 1
        };
        memcpy(m.owners[0].mac, t.hosts[named].mac, 6);
        memcpy(m.owners[0].node, t.hosts[named].name, sizeof(t.hosts[0].name));
        deliver(from, &m, true);
}

static uint16_t ask_about(uint64_t id)
{
        struct ownership_message m = request_from(2);

        m.about = id;
        deliver(2, &m, true);
        return t.seen.message[2].about_age;
}

/* ---- When requests are sent ---- */

TEST(heartbeat_rate_follows_the_rank, .rows = 4)
{
        static const struct {
                const char *list;
                int owner;
                unsigned requests;
        } rows[] = { { FIRST, 0, 0 }, { "n2,n1,n0", 2, 0 }, { SECOND, 0, 25 }, { "n0,n2,n3,n1", 0, 25 } };
        const int i = rows[_i].owner;
        unsigned fast;

        t.hosts[i].says.role = OWNERSHIP_OWNER;
        start(rows[_i].list);
        run(1000);
        forget();
        run(10000);
        fast = 10000 / (peer(i)->id > t.fo->self->id ? HEARTBEAT_MS - HEARTBEAT_MS / 14 : HEARTBEAT_MS);
        EXPECT_NEAR(t.seen.requests[i], rows[_i].requests ? rows[_i].requests : fast, 1);
        EXPECT_EQ(t.seen.requests[2 - i] + t.seen.requests[3] + t.seen.frames[i], 0);
        EXPECT_EQ(t.seen.syns[i] > 0, _i < 2);
        EXPECT_EQ(t.seen.message[i].flags, OWNERSHIP_REQUEST);
        EXPECT_EQ(t.seen.message[i].about, 0);
}

TEST(of_two_nodes_that_watch_each_other_one_asks_earlier)
{
        start(FIRST);
        run(10);
        for (int first = 0; first < 2; first++) {
                peer(0)->id = t.fo->self->id + (first ? 1 : -1);
                failover_watch(t.fo, peer(0), WATCH_FAST);
                tell(0);
                forget();
                run(HEARTBEAT_MS - 1);
                EXPECT_EQ(t.seen.requests[0], first);
        }
}

TEST(distant_owners_share_a_fixed_rate, .rows = 2)
{
        start_as_standby(_i ? "n0,n2,n3,n1" : SECOND);
        run(M_MS);
        t.fo->n_slow = 25;
        forget();
        run(3000);
        EXPECT_NEAR(t.seen.requests[0], _i ? 3 : 7, 1);
}

TEST(node_that_cannot_take_over_does_not_watch_the_owner)
{
        t.links[0].fitness = FITNESS_NO_LINK;
        start_as_standby(FIRST);
        run(M_MS);
        EXPECT_EQ(t.seen.requests[0] + t.seen.ticks, 0);
}

TEST(silent_owner_is_asked_more_often_only_while_its_node_is_silent_too, .rows = 2)
{
        start_as_standby(FIRST);
        if (_i)
                power_off(0);
        else
                fall_silent(0);
        run(250);
        forget();
        run(500);
        EXPECT_NEAR(t.seen.requests[0], _i ? 10 : 4, 1);
}

TEST(rounds_of_an_earlier_check_do_not_raise_the_rate)
{
        start_as_standby(SECOND);
        peer(0)->node.rounds = 5;
        tell(0);
        peer(0)->node.rounds = 5;
        run(T_MS / 2 - 10);
        EXPECT_EQ(t.seen.requests[0], 0);
}

TEST(silent_peer_is_sought_if_it_is_a_candidate_or_died_within_the_hour, .rows = 4)
{
        const int i = _i == 0 ? 2 : 3;

        start_as_owner(OWNED);
        fall_silent(i);
        if (_i >= 2)
                set_status(i, FAILOVER_PEER_DEAD);
        if (_i == 3)
                peer(i)->status_ms -= FAILOVER_FORGET_MS;
        run(10000);
        forget();
        run(5000);
        EXPECT_EQ(t.seen.requests[i], _i % 2 ? 0 : 5);
}

TEST(change_in_memberlist_is_checked_at_once_if_it_may_matter, .rows = 7)
{
        static const struct {
                const char *list;
                bool incomplete;
                enum failover_peer_status from, to;
                bool asks;
        } rows[] = {
                { "n1,n3", false, FAILOVER_PEER_ALIVE, FAILOVER_PEER_LEFT, true },
                { "n1", false, FAILOVER_PEER_ALIVE, FAILOVER_PEER_LEFT, false },
                { "n1", false, FAILOVER_PEER_ALIVE, FAILOVER_PEER_DEAD, true },
                { "n1", true, FAILOVER_PEER_LEFT, FAILOVER_PEER_ALIVE, true },
                { "", true, FAILOVER_PEER_LEFT, FAILOVER_PEER_ALIVE, false },
                { "n1", false, FAILOVER_PEER_LEFT, FAILOVER_PEER_ALIVE, false },
                { "n1,n3", false, FAILOVER_PEER_ALIVE, FAILOVER_PEER_ALIVE, false },
        };

        t.incomplete = rows[_i].incomplete;
        start(rows[_i].list);
        set_status(3, rows[_i].from);
        run(1000);
        forget();
        set_status(3, rows[_i].to);
        run(1);
        EXPECT_EQ(t.seen.requests[3], rows[_i].asks);
        if (rows[_i].asks)
                EXPECT_EQ(t.seen.message[3].flags & OWNERSHIP_STARTING,
                        rows[_i].incomplete ? OWNERSHIP_STARTING : 0);
}

/* ---- What a request carries ---- */

TEST(request_carries_the_unconfirmed_statements_and_few_to_a_lost_peer, .rows = 3)
{
        t.n_vips = 10;
        start_as_owner(OWNED);
        if (_i == 2)
                lose(2);
        for (size_t v = 0; v < 10; v++)
                failover_slot_mark(
                        t.fo, vip() + v, failover_slot_find(vip() + v, peer(_i == 0 && v != 7 ? 0 : 2)));
        forget();
        while (t.seen.requests[2] == 0)
                run(1);
        EXPECT_EQ(t.seen.message[2].n_entries, _i == 0 ? 1 : _i == 1 ? 10 : 4);
        if (_i == 0)
                ck_assert(ip_equal(&t.seen.message[2].entries[0].ip, &t.vips[7].ip));
}

TEST(heartbeat_repeats_only_statements_that_concern_the_peer)
{
        start_as_standby(FIRST " n1,n2");
        run(200);
        EXPECT_EQ(t.seen.message[0].n_entries, 1);
}

TEST(statement_is_confirmed_only_by_a_reply_to_a_later_request, .rows = 3)
{
        struct ownership_message m;
        uint64_t earlier;

        start_as_owner(OWNED);
        t.hosts[2].silent = true;
        m = request_from(2);
        earlier = m.echo;
        failover_slot_mark(t.fo, vip(), slot(2));
        run(1);
        m.echo = _i == 1 ? earlier : t.stamp;
        m.flags = _i == 2 ? OWNERSHIP_REQUEST : 0;
        deliver(2, &m, true);
        EXPECT_EQ(slot(2)->dirty, _i > 0);
        forget();
        run(1);
        EXPECT_EQ(t.seen.requests[2], _i > 0);
}

TEST(only_changes_that_peers_can_see_are_stated)
{
        start_as_standby(FIRST);
        fall_silent(0);
        run(150);
        EXPECT_EQ(state(), FAILOVER_CHECKING_OWNER);
        ck_assert(!slot(0)->dirty);
        run(200);
        EXPECT_EQ(t.seen.message[2].entries[0].role, OWNERSHIP_PROXY);
}

/* A VIP is evaluated anew if its deadline, which the test moves, is reset. */
TEST(only_a_new_statement_is_acted_on, .rows = 8)
{
        start_as_owner(OWNED);
        vip()->due_ms = NEVER - 1;
        slot(2)->known = _i != 1;
        t.hosts[2].says.role = _i == 2 ? OWNERSHIP_CLAIMING : OWNERSHIP_STANDBY;
        t.hosts[2].says.fitness = _i == 3 ? FITNESS_OFF_SUBNET : FITNESS_FIT;
        t.hosts[2].says.flags = _i == 4 ? OWNERSHIP_HELD : 0;
        t.hosts[2].says.epoch = _i == 5;
        t.hosts[2].says.mac[0] = _i == 6 ? 6 : 2;
        if (_i == 7)
                memset(t.hosts[2].says.mac, 0, 6);
        tell(2);
        EXPECT_EQ(vip()->due_ms == NEVER, _i % 7 != 0);
        EXPECT_EQ(slot(2)->mac[0], _i == 6 ? 6 : 2);
}

TEST(heartbeat_that_changes_nothing_evaluates_nothing)
{
        start_as_standby(FIRST);
        run(M_MS);
        vip()->due_ms = NEVER - 1;
        run(2 * HEARTBEAT_MS);
        ck_assert(vip()->due_ms == NEVER - 1);
        tell(0);
        ck_assert(failover_deadline(t.fo) > t.now_ms);
}

TEST(unlisted_peer_is_kept_only_while_it_has_a_part_in_the_vip, .rows = 4)
{
        start_as_owner(OWNED);
        t.hosts[3].silent = true;
        say(3, _i == 1 ? OWNERSHIP_CLAIMING : OWNERSHIP_STANDBY, 0, _i == 2 ? OWNERSHIP_YOURS : 0);
        if (_i == 3)
                claim(3);
        EXPECT_EQ(slot(3) != nullptr, _i > 0);
        t.hosts[3].silent = false;
        run(500);
        failover_evaluate(t.fo, vip(), t.now_ms);
        EXPECT_EQ(slot(3) != nullptr, _i == 1 || _i == 2);
}

TEST(lost_unlisted_peer_is_kept_for_an_hour_if_it_may_still_answer, .rows = 4)
{
        start_as_owner(OWNED);
        say(3, _i == 1 ? OWNERSHIP_CLAIMING : OWNERSHIP_OWNER, 1, 0);
        lose(3);
        if (_i == 2)
                peer(3)->silent_ms -= FAILOVER_FORGET_MS;
        t.hosts[3].speaker = _i == 3 ? SPEAKER_LEGACY : SPEAKER_CURRENT;
        set_status(3, FAILOVER_PEER_ALIVE);
        run(1);
        EXPECT_EQ(slot(3) != nullptr, _i == 0);
}

TEST(peer_that_was_lost_is_told_of_the_owned_vips, .rows = 2)
{
        start_as_owner("n1 n2,n1");
        if (_i)
                lose(3);
        t.hosts[3].silent = false;
        {
                struct ownership_message m = request_from(3);

                m.n_entries = 0;
                deliver(3, &m, true);
        }

        EXPECT_EQ(peer(3)->n_slots, _i);
}

TEST(statement_is_judged_by_the_current_candidate_list)
{
        start_as_owner("n1");
        set_lists("n1,n3");
        tell(3);
        ck_assert(slot(3) && slot(3)->known);
}

/* ---- Which messages count ---- */

TEST(message_that_is_invalid_replayed_or_stale_changes_nothing, .rows = 9)
{
        struct ownership_message m;

        start_as_owner(OWNED);
        m = request_from(2);
        m.entries[0].role = OWNERSHIP_OWNER;
        m.entries[0].epoch = 9;
        switch (_i) {
        case 1: m.stamp = peer(2)->stamp; break;
        case 2: run(2 * T_MS + FAILOVER_API_TIMEOUT_MS); break;
        case 3: m.echo = t.stamp + 1; break;
        case 4: m.echo = 1; break;
        case 5: memcpy(m.node, "n1", 3); break;
        case 6:
                m.entries[1] = m.entries[0];
                m.entries[m.n_entries++].role = OWNERSHIP_N_ROLES;
                break;
        case 7: t.fo->conf.use_memberlist = false; break;
        case 8: /* It is from the speaker's previous life. */
                t.hosts[2].session++;
                tell(2);
                m.stamp += 100;
                break;
        default: break;
        }

        deliver(2, &m, true);
        EXPECT_EQ(owner(), _i == 0 ? 2 : SELF);
}

TEST(stale_request_gets_a_reply_and_a_stale_reply_does_not, .rows = 4)
{
        struct ownership_message m = header_from(2, 0);

        start("");
        m.flags = _i % 2 ? OWNERSHIP_REQUEST : 0;
        deliver(2, &m, _i / 2);
        EXPECT_EQ(t.seen.datagrams[2], _i == 3);
        EXPECT_EQ(t.seen.frames[2], _i == 1);
}

TEST(only_a_new_echo_shows_that_a_peer_is_alive)
{
        struct ownership_message m;

        start_as_owner(OWNED);
        lose(2);
        m = header_from(2, peer(2)->echo);
        deliver(2, &m, true);
        EXPECT_EQ(peer(2)->contact, CONTACT_LOST);
}

TEST(round_trip_time_is_measured_by_replies_only, .rows = 2)
{
        struct ownership_message m;

        start_as_owner(OWNED);
        m = request_from(2);
        m.flags = _i ? OWNERSHIP_REQUEST : 0;
        run(100);
        deliver(2, &m, true);
        EXPECT_EQ(peer(2)->rtt_ms, _i ? 1 : 100);
}

TEST(new_speaker_of_a_peer_gets_all_statements_that_concern_it, .rows = 2)
{
        struct ownership_message m;

        t.hosts[2].silent = _i;
        start_as_owner("n1 n1,n2 n1,n2");
        for (size_t v = 1; v < 3; v++)
                failover_slot_confirm(vip() + v, failover_slot_find(vip() + v, peer(2)));
        t.hosts[2].session++;
        m = request_from(2);
        deliver(2, &m, true);
        EXPECT_EQ(peer(2)->n_dirty >= 2, !_i);
}

TEST(peer_whose_metadata_was_mute_is_reconsidered_when_it_sends_a_message)
{
        start_as_owner(OWNED);
        t.hosts[2].speaker = SPEAKER_LEGACY;
        set_status(2, FAILOVER_PEER_ALIVE);
        run(10);
        tell(2);
        ck_assert(t.fo->dirty);
        ck_assert(!failover_peer_is_legacy(peer(2)));
}

TEST(repeated_metadata_does_not_end_a_silence)
{
        start_as_standby(FIRST);
        lose(0);
        set_status(0, FAILOVER_PEER_ALIVE);
        failover_on_fast_ping(t.fo, "n0", true, t.now_ms);
        EXPECT_EQ(peer(0)->contact, CONTACT_LOST);
}

/* ---- Carriers ---- */

TEST(frames_are_added_while_datagrams_are_missed, .rows = 4)
{
        start_as_standby(FIRST);
        t.hosts[0].no_udp = _i == 1;
        t.hosts[0].flags = _i == 2 ? OWNERSHIP_USE_LAN : 0;
        t.hosts[0].silent = _i == 3;
        run(T_MS);
        ck_assert(!peer(0)->gossip_cut);
        run(2 * T_MS);
        EXPECT_EQ(t.seen.events[FAILOVER_EVENT_BLOCKED], _i == 1 || _i == 2);
        EXPECT_EQ(failover_status_changed(t.fo), _i == 1 || _i == 2);
        forget();
        run(T_MS);
        EXPECT_NEAR(t.seen.frames[0], _i ? t.seen.requests[0] : 0, 0);
        EXPECT_EQ(t.seen.datagrams[0], t.seen.requests[0]);
        EXPECT_EQ(t.seen.message[0].flags & OWNERSHIP_USE_LAN, _i % 2 ? OWNERSHIP_USE_LAN : 0);
}

TEST(owner_that_answers_only_probes_is_reported_until_it_stops, .rows = 2)
{
        struct failover_blocked_vip b;

        start_as_standby(_i ? SECOND : FIRST);
        t.hosts[0].claims = true;
        fall_silent(0);
        run(2 * T_MS);
        EXPECT_EQ(failover_get_blocked(t.fo, &b, 1), !_i);
        t.hosts[0].claims = false;
        run(T_MS);
        ck_assert(!peer(0)->gossip_cut);
}

TEST(claim_from_before_the_silence_does_not_show_a_gossip_cut)
{
        start_as_standby(FIRST);
        claim(0);
        fall_silent(0);
        run(200);
        EXPECT_EQ(peer(0)->lan_only_ms, 0);
}

TEST(report_of_a_gossip_cut_ends_with_the_owner, .rows = 2)
{
        start_as_standby(FIRST);
        t.hosts[0].no_udp = _i;
        run(3 * T_MS);
        forget();
        say(2, OWNERSHIP_OWNER, 5, 0);
        EXPECT_EQ(failover_status_changed(t.fo), _i);
}

TEST(delayed_message_does_not_show_that_its_carrier_works, .rows = 4)
{
        const bool by_udp = _i % 2, delayed = _i / 2;
        struct ownership_message m;

        start_as_owner(OWNED);
        m = request_from(2);
        if (delayed)
                tell(2);
        run(100);
        deliver(2, &m, by_udp);
        EXPECT_EQ((by_udp ? peer(2)->udp_ms : peer(2)->lan_ms) == t.now_ms, !delayed);
}

TEST(address_from_memberlist_is_kept_and_otherwise_learned, .rows = 2)
{
        const int i = _i ? 4 : 2;
        struct ownership_message m;

        start_as_owner(OWNED);
        m = request_from(i);
        deliver(5, &m, true);
        EXPECT_EQ(t.seen.datagrams[_i ? 5 : 2], 1);
}

TEST(peer_without_an_address_is_reached_by_frames)
{
        start_as_owner(OWNED);
        t.hosts[4].no_udp = true;
        tell(4);
        EXPECT_EQ(t.seen.frames[4], 1);
        EXPECT_EQ(t.seen.datagrams[4], 0);
}

/* n1 shares LAN 1 and LAN 2 with n0. */
TEST(frames_go_to_the_lan_that_is_known_to_work, .rows = 7)
{
        static const struct {
                bool owns, by_frame, earlier_frame, no_socket, no_mac;
                unsigned lan;
        } rows[] = {
                { false, false, false, false, false, 2 },
                { false, true, false, false, false, LAN },
                { false, false, false, true, false, 3 },
                { false, false, false, false, true, 3 },
                { true, false, false, false, false, 3 },
                { true, true, false, false, false, 3 },
                { false, false, true, false, false, 2 },
        };

        t.links[0].lan = 2;
        if (rows[_i].owns)
                start_as_standby(FIRST);
        else
                start_as_owner(OWNED);
        if (rows[_i].no_socket)
                set_link(0, FITNESS_FIT);
        t.hosts[0].no_udp = rows[_i].earlier_frame;
        tell(0);
        run(5);
        peer(0)->route.lan = 3;
        t.hosts[0].no_udp = rows[_i].by_frame;
        if (rows[_i].no_mac)
                memset(t.hosts[0].says.mac, 0, 6);
        tell(0);
        EXPECT_EQ(peer(0)->route.lan, rows[_i].lan);
}

TEST(no_frame_is_sent_without_a_lan_or_a_mac_address, .rows = 2)
{
        start_as_owner(OWNED);
        if (_i)
                peer(2)->route.lan = 0;
        else
                memset(peer(2)->route.mac, 0, 6);
        lose(2);
        EXPECT_EQ(t.seen.frames[2], 0);
}

TEST(unknown_hosts_are_asked_at_a_limited_rate)
{
        start_as_owner(OWNED);
        for (int ms = 0; ms < FAILOVER_VERIFY_GAP_MS + 2; ms++, t.now_ms++) {
                memcpy(vip()->rival.mac, t.hosts[ms <= FAILOVER_VERIFY_GAP_MS ? FOREIGN : NEIGHBOR].mac, 6);
                failover_send_hello(t.fo, vip(), t.now_ms);
                failover_send_hello(t.fo, vip(), t.now_ms);
        }

        EXPECT_EQ(t.seen.frames[FOREIGN], 2);
        EXPECT_EQ(t.seen.frames[NEIGHBOR], 1);
}

/* ---- Questions about a silent owner ---- */

TEST(other_candidates_are_asked_about_a_silent_owner_that_makes_statements, .rows = 2)
{
        start_as_standby(FIRST);
        power_off(0);
        run(400);
        EXPECT_EQ(t.seen.message[0].about, 0);
        peer(0)->uses_messages = _i;
        failover_peer_ask_now(t.fo, peer(2));
        failover_send_due(t.fo, peer(2), t.now_ms);
        ck_assert(t.seen.message[2].about == (_i ? peer(0)->id : 0));
}

TEST(answer_tells_when_the_owner_was_last_heard_and_refreshes_that, .rows = 3)
{
        start_as_owner(OWNED);
        tell(0);
        if (_i == 2)
                fall_silent(0);
        run(_i == 0 ? 50 : 200);
        EXPECT_NEAR(ask_about(peer(0)->id), _i == 0 ? 50 : 200, 3);
        EXPECT_EQ(peer(0)->urgent, _i == 1);
}

TEST(answer_about_an_unknown_unheard_or_mute_node_has_no_age, .rows = 4)
{
        start_as_owner(OWNED);
        t.hosts[0].speaker = _i == 2 ? SPEAKER_LEGACY : SPEAKER_CURRENT;
        set_status(0, FAILOVER_PEER_ALIVE);
        t.now_ms = _i == 1 ? 1000 : t.now_ms; /* The clock starts at boot. */
        if (_i == 1) {
                t.fo->stamp = t.fo->stamp_base;
                peer(2)->echo = 0;
        }

        if (_i == 3)
                peer(0)->id = 0;
        EXPECT_EQ(ask_about(_i == 0 ? 12345 : peer(_i == 1 ? 3 : 0)->id), OWNERSHIP_AGE_NONE);
}

TEST(owner_that_a_peer_hears_is_not_replaced, .rows = 2)
{
        start_as_standby(FIRST);
        t.hosts[2].about_age = _i ? 20 : OWNERSHIP_AGE_NONE;
        power_off(0);
        EXPECT_NEAR(run_until(FAILOVER_ACTIVE, 2 * M_MS), _i ? 2 * M_MS : T_MS, 5);
        EXPECT_EQ(peer(0)->node.peer_heard_ms != 0, _i);
}

TEST(only_recent_word_of_the_owner_restarts_the_count_of_checks, .rows = 4)
{
        static const struct {
                uint64_t silent_ms;
                uint16_t age;
                uint64_t known_age;
                bool restarts;
        } rows[] = { { 600, 100, 1000, true }, { 600, 500, 1000, false }, { 200, 300, 1000, false },
                { 600, 100, 50, false } };
        struct ownership_message m;

        start_as_standby(FIRST);
        power_off(0);
        run(rows[_i].silent_ms);
        peer(0)->node.peer_heard_ms = t.now_ms - rows[_i].known_age;
        m = request_from(2);
        m.flags = 0;
        m.about = peer(0)->id;
        m.about_age = rows[_i].age;
        deliver(2, &m, true);
        EXPECT_EQ(peer(0)->node.rounds == 0, rows[_i].restarts);
}

TEST(question_about_a_speaker_that_is_known_to_be_silent_causes_no_request)
{
        start_as_owner(OWNED);
        lose_for_long(0);
        run(2 * HEARTBEAT_MS);
        ask_about(peer(0)->id);
        run(5);
        EXPECT_EQ(t.seen.requests[0], 0);
}

/* ---- Statements name the owner ---- */

TEST(proxy_names_the_owner_with_its_proof, .rows = 3)
{
        t.n_vips = 2;
        start_as_standby(FIRST);
        if (_i == 1)
                restart_speaker(0);
        else
                fall_silent(0);
        if (_i == 2)
                failover_on_pod(t.fo, "n0", &(struct failover_pod){ .ended = true }, t.now_ms);
        run(400);
        EXPECT_EQ(t.seen.message[2].n_owners, 1);
        EXPECT_EQ(t.seen.message[2].owners[0].entries, 3);
        EXPECT_EQ(t.seen.message[2].owners[0].flags,
                _i == 0 ? 0
                        : _i == 1 ? OWNERSHIP_OWNER_ANNOUNCED
                                  : OWNERSHIP_OWNER_RESTARTED);
}

TEST(each_owner_and_mac_address_has_its_own_record_while_there_is_room)
{
        struct ownership_message m = {};

        t.n_vips = OWNERSHIP_OWNERS_MAX + 1;
        start_as_standby(FIRST);
        restart_speaker(0);
        run(10);
        vip()[1].owner = peer(2);
        memcpy(failover_slot_find(vip() + 1, peer(2))->mac, t.hosts[0].mac, 6);
        for (size_t v = 0; v < t.n_vips; v++) {
                failover_slot_find(vip() + v, peer(0))->mac[1] = v;
                failover_add_entry(t.fo, &m, vip() + v, peer(3));
        }

        EXPECT_EQ(m.n_owners, OWNERSHIP_OWNERS_MAX);
        for (size_t i = 0; i < OWNERSHIP_OWNERS_MAX; i++)
                EXPECT_EQ(m.owners[i].entries, 1 << i);
}

TEST(new_speaker_learns_the_absent_owner_and_its_proof, .rows = 4)
{
        const int named = _i == 3 ? 3 : 4;

        t.hosts[3].silent = true;
        start("n4,n2,n1");
        send_owner_record(2, named, 3, _i % 3, 1);
        EXPECT_EQ(owner(), named);
        EXPECT_EQ(peer(named)->status, _i == 3 ? FAILOVER_PEER_ALIVE : FAILOVER_PEER_DEAD);
        EXPECT_EQ(peer(named)->flags, _i == 1 ? OWNERSHIP_RESTARTING : 0);
        EXPECT_EQ(peer(named)->restarted_ms != 0, _i == 2);
}

TEST(own_knowledge_of_the_named_owner_outranks_the_record)
{
        start("n0,n2,n1");
        run(5);
        send_owner_record(2, 0, 3, OWNERSHIP_OWNER_ANNOUNCED, 1);
        EXPECT_EQ(peer(0)->flags, 0);
}

TEST(named_owner_is_ignored_if_it_cannot_be_right, .rows = 5)
{
        t.hosts[3].speaker = SPEAKER_LEGACY;
        if (_i == 0)
                start_as_standby(FIRST);
        else
                start("n2,n1");
        send_owner_record(2, _i == 1 ? SELF : _i == 2 ? 3 : 4, _i == 3 ? 0 : 5, 0, _i == 4 ? 2 : 1);
        EXPECT_EQ(owner(), _i == 0 ? 0 : -1);
        ck_assert(!peer(4));
}

UNIT_MAIN(.setup = setup, .teardown = teardown);
