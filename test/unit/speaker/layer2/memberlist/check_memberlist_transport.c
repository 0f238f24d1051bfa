/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the memberlist transport over real sockets on loopback. Compatibility with Go members is tested in
 * test/interop. */
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/runtime/log.h"
#include "speaker/layer2/memberlist/transport_internal.h"
#include "speaker/layer2/memberlist/wire/lzw.h"
#include "test/lib/speaker/loopback_members.h"
#include "test/lib/unit.h"

static struct keyring one_key(char c)
{
        struct keyring k = { .n = 1 };

        k.keys[0].n = 32;
        memset(k.keys[0].bytes, c, 32);
        return k;
}

/* Stays below Linux's ephemeral ports. A connection from such a port, even a closed one, blocks a bind to 0.0.0.0. */
static uint16_t port_of_this_process(void)
{
        return (uint16_t)(20000 + getpid() % 10000);
}

/* ---- Membership ---- */

static const struct {
        const char *name;
        char key; /* 0: no encryption */
        const char *label;
        bool compress;
} transport_configs[] = {
        { "plain", 0, nullptr, false },
        { "compressed", 0, "", true },
        { "encrypted", 'k', nullptr, true },
        { "encrypted, not compressed", 'k', nullptr, false },
        { "label", 0, "lab1", true },
        { "label, encrypted", 'k', "lab1", true },
};

TEST(members_join_leave_and_fail, .rows = ARRAY_LEN(transport_configs))
{
        struct loopback_members r;

        loopback_members_init(&r);
        if (transport_configs[_i].key)
                r.keys = one_key(transport_configs[_i].key);
        r.label = transport_configs[_i].label;
        r.tuning.compress = transport_configs[_i].compress;
        for (unsigned i = 0; i < 3; i++)
                loopback_members_open(&r, i);
        ck_assert(!memberlist_initial_join_done(r.m[1].g));
        ck_assert_int_eq(memberlist_set_meta(r.m[0].g, (const uint8_t *)"zero", 4), 0);
        loopback_members_peers(&r, 1, 0, 3);
        loopback_members_peers(&r, 2, 0, 1);
        for (unsigned i = 0; i < 3; i++)
                for (unsigned other = 0; other < 3; other++)
                        loopback_members_until_status(&r, i, other, SWIM_ALIVE);
        ck_assert(memberlist_initial_join_done(r.m[1].g) && memberlist_initial_join_done(r.m[2].g) &&
                !memberlist_initial_join_done(r.m[0].g));
        ck_assert_uint_eq(r.m[0].n_events[SWIM_JOIN], 2);

        memberlist_leave(r.m[2].g, 5000, nullptr, nullptr);
        loopback_members_until_status(&r, 0, 2, SWIM_LEFT);
        loopback_members_until_status(&r, 1, 2, SWIM_LEFT);
        loopback_members_close(&r, 1); /* close without leaving */
        loopback_members_until_status(&r, 0, 1, SWIM_DEAD);
        ck_assert_uint_eq(r.m[0].n_events[SWIM_LEAVE], 2);
        ck_assert_int_eq(
                loopback_members_metric(&r, 0, "metallb_memberlist_dropped_total{reason=\"message\"}") <= 0,
                1);
        loopback_members_fini(&r);
}

/* A restarted member that does not know its VIPs yet is paused. It answers neither pings nor connections and
 * dials no peer, so the others do not see it. */
TEST(paused_member_is_invisible_until_started)
{
        struct loopback_members r;

        loopback_members_init(&r);
        loopback_members_open(&r, 0);
        loopback_members_open(&r, 1);
        loopback_members_peers(&r, 1, 0, 1);
        loopback_members_until_status(&r, 0, 1, SWIM_ALIVE);
        loopback_members_close(&r, 1);
        loopback_members_until_status(&r, 0, 1, SWIM_DEAD);
        r.quiet = true;
        loopback_members_open(&r, 1);
        loopback_members_peers(&r, 1, 0, 1);
        loopback_members_peers(&r, 0, 0, 2);
        loopback_members_run(&r, 1500);
        ck_assert_int_eq(loopback_members_status(&r, 0, 1), SWIM_DEAD);
        ck_assert_int_eq(loopback_members_status(&r, 1, 0), -1);
        ck_assert(!memberlist_initial_join_done(r.m[1].g));
        memberlist_start(r.m[1].g);
        memberlist_start(r.m[1].g);
        loopback_members_until_status(&r, 0, 1, SWIM_ALIVE);
        loopback_members_until_status(&r, 1, 0, SWIM_ALIVE);
        loopback_members_fini(&r);
}

TEST(metadata_reaches_peers)
{
        struct loopback_members r;
        struct swim_member m;
        uint8_t meta[MEMBERLIST_META_MAX];

        loopback_members_init(&r);
        memset(meta, 'x', sizeof(meta));
        loopback_members_open(&r, 0);
        loopback_members_open(&r, 1);
        loopback_members_peers(&r, 1, 0, 1);
        loopback_members_until_status(&r, 0, 1, SWIM_ALIVE);
        ck_assert_int_eq(memberlist_set_meta(r.m[1].g, meta, sizeof(meta)), 0);
        ck_assert_int_eq(memberlist_set_meta(r.m[1].g, meta, sizeof(meta) + 1), -E2BIG);
        while (r.m[0].n_events[SWIM_UPDATE] == 0)
                loopback_members_run(&r, 20);
        ck_assert(swim_find_member(memberlist_swim(r.m[0].g), "m1", &m));
        ck_assert(m.n_meta == sizeof(meta) && memcmp(m.meta, meta, sizeof(meta)) == 0);
        loopback_members_fini(&r);
}

static void on_left(void *ctx)
{
        ((struct loopback_members_node *)ctx)->n_left++;
}

static bool has_left(struct loopback_members *r, const void *arg)
{
        return r->m[*(const unsigned *)arg].n_left == 1;
}

TEST(leave_calls_done_once)
{
        struct loopback_members r;
        unsigned one = 1, two = 2;

        loopback_members_init(&r);
        loopback_members_open(&r, 0);
        loopback_members_open(&r, 1);
        loopback_members_open(&r, 2); /* has no peers, so its leave completes at once */
        loopback_members_peers(&r, 1, 0, 1);
        loopback_members_until_status(&r, 0, 1, SWIM_ALIVE);
        memberlist_leave(r.m[1].g, 10000, on_left, &r.m[1]);
        memberlist_leave(r.m[1].g, 10000, on_left, &r.m[1]);
        memberlist_leave(r.m[2].g, 10000, on_left, &r.m[2]);
        ck_assert_uint_eq(r.m[1].n_left + r.m[2].n_left, 0); /* the callback never runs inside the call */
        loopback_members_until(&r, has_left, &one, "m1 to have left");
        loopback_members_until(&r, has_left, &two, "m2 to have left");
        loopback_members_until_status(&r, 0, 1, SWIM_LEFT);
        loopback_members_fini(&r);
}

/* A peer that starts late is joined when it appears. A restarted peer rejoins at once, although its
 * incarnation starts at 1 again. */
TEST(late_and_restarted_peers_join)
{
        struct loopback_members r;

        loopback_members_init(&r);
        loopback_members_open(&r, 0);
        loopback_members_peers(&r, 0, 0, 3);
        loopback_members_run(&r, 100);
        ck_assert(memberlist_initial_join_done(r.m[0].g)); /* all peers were tried */
        loopback_members_open(&r, 1);
        loopback_members_until_status(&r, 0, 1, SWIM_ALIVE);
        loopback_members_close(&r, 1);
        loopback_members_until_status(&r, 0, 1, SWIM_DEAD);
        loopback_members_open(&r, 1);
        loopback_members_peers(&r, 1, 0, 1);
        loopback_members_until_status(&r, 0, 1, SWIM_ALIVE);
        loopback_members_until_status(&r, 1, 0, SWIM_ALIVE);
        ck_assert_int_ge(
                (int)loopback_members_metric(&r, 0, "metallb_memberlist_joins_total{result=\"failed\"}"), 2);
        loopback_members_fini(&r);
}

/* ---- User messages ---- */

static unsigned n_user_messages;
static uint8_t user_message[200]; /* all zero, so compression would shrink it */

/* Member 1 returns each message to its sender, after using the other commands. */
static void on_user(void *ctx, const struct swim_addr *from, const uint8_t *bytes, size_t n)
{
        struct loopback_members_node *m = ctx;
        CLEANUP(buf_fini) struct buf sealed = {};
        struct memberlist_bytes plain;

        n_user_messages++;
        if (memberlist_seal(m->g, (const uint8_t *)"other", 5, &sealed) == 0)
                ck_assert_int_eq(memberlist_unseal(m->g, (uint8_t *)sealed.p, sealed.len, &plain), 0);
        ck_assert(n == sizeof(user_message) && memcmp(bytes, user_message, n) == 0);
        if (m == &m->cluster->m[1])
                memberlist_send_user(m->g, from, bytes, n);
}

static bool user_message_returned(struct loopback_members *, const void *)
{
        return n_user_messages == 2;
}

TEST(user_message_is_delivered_and_counted, .rows = ARRAY_LEN(transport_configs))
{
        struct loopback_members r;

        n_user_messages = 0;
        loopback_members_init(&r);
        if (transport_configs[_i].key)
                r.keys = one_key(transport_configs[_i].key);
        r.label = transport_configs[_i].label;
        r.tuning.compress = transport_configs[_i].compress;
        r.quiet = true;
        for (unsigned i = 0; i < 2; i++) {
                loopback_members_open(&r, i);
                r.m[i].g->conf.user = on_user;
        }
        memberlist_start(r.m[1].g);
        memberlist_send_user(r.m[0].g, &r.m[1].at, user_message, sizeof(user_message)); /* paused */
        loopback_members_run(&r, 50);
        ck_assert_uint_eq(n_user_messages, 0);
        memberlist_start(r.m[0].g);
        memberlist_leave(r.m[0].g, 1000, nullptr, nullptr);
        memberlist_send_user(r.m[0].g, &r.m[1].at, user_message, sizeof(user_message));
        loopback_members_until(&r, user_message_returned, nullptr, "the user message to return");
        ck_assert_uint_eq(
                r.m[0].g->udp_out.len, packet_overhead(&r.m[0].g->packet_conf) + 1 + sizeof(user_message));
        loopback_members_run(&r, 1100); /* The SWIM counters reach the registry. */
        ck_assert_int_eq((int)loopback_members_metric(
                                 &r, 1, "metallb_memberlist_messages_total{direction=\"in\",type=\"user\"}"),
                1);
        ck_assert_int_eq((int)loopback_members_metric(
                                 &r, 1, "metallb_memberlist_messages_total{direction=\"out\",type=\"user\"}"),
                1);
        ck_assert(
                loopback_members_metric(&r, 1, "metallb_memberlist_dropped_total{reason=\"message\"}") <= 0);
        ck_assert_uint_eq(r.m[1].g->metrics.last_synced.ignored, 0);
        loopback_members_fini(&r);
}

TEST(unseal_accepts_only_encrypted_user_messages)
{
        static const uint8_t nonce[PACKET_NONCE_LEN], ping[] = { MEMBERLIST_MSG_PING, 0x80 },
                                                      plaintext[] = { MEMBERLIST_MSG_USER, 'h', 'i' };
        CLEANUP(buf_fini) struct buf sealed = {}, other = {};
        struct keyring a = one_key('a'), b = one_key('b');
        struct memberlist_bytes plain;
        struct loopback_members r;
        struct memberlist *g;

        loopback_members_init(&r);
        r.tuning.verify_incoming = r.tuning.verify_outgoing = false;
        r.keys = a;
        r.quiet = true;
        loopback_members_open(&r, 0);
        g = r.m[0].g;
        ck_assert_int_eq(memberlist_seal(g, plaintext + 1, 2, &sealed), -ENOKEY);
        memberlist_start(g);
        ck_assert_int_eq(memberlist_seal(g, plaintext + 1, 2, &sealed), 0);
        ck_assert_int_eq(memberlist_unseal(g, plaintext, sizeof(plaintext), &plain), -EBADMSG);
        ck_assert_int_eq(packet_encode(&other, &(struct packet_conf){ .keys = &a, .verify_outgoing = true },
                                 ping, sizeof(ping), false, nonce),
                0);
        ck_assert_int_eq(memberlist_unseal(g, (uint8_t *)other.p, other.len, &plain), -EBADMSG);
        memberlist_set_keys(g, &b);
        ck_assert_int_eq(memberlist_unseal(g, (uint8_t *)sealed.p, sealed.len, &plain), -EBADMSG);
        ck_assert_int_eq(keyring_add(&b, &a.keys[0]), 0);
        memberlist_set_keys(g, &b);
        ck_assert_int_eq(memberlist_unseal(g, (uint8_t *)sealed.p, sealed.len, &plain), 0);
        ck_assert(plain.n == 2 && memcmp(plain.p, "hi", 2) == 0);
        memberlist_set_keys(g, &(struct keyring){});
        ck_assert_int_eq(memberlist_seal(g, plaintext + 1, 2, &sealed), -ENOKEY);
        ck_assert_int_eq(memberlist_unseal(g, plaintext, sizeof(plaintext), &plain), -ENOKEY);
        loopback_members_fini(&r);
}

TEST(nonces_are_not_reused)
{
        CLEANUP(buf_fini) struct buf sealed = {};
        struct loopback_members r;

        loopback_members_init(&r);
        r.keys = one_key('a');
        loopback_members_open(&r, 0);
        for (unsigned i = 0; i < 200; i++) {
                size_t before = sealed.len;

                ck_assert_int_eq(memberlist_seal(r.m[0].g, user_message, 1, &sealed), 0);
                ck_assert_ptr_null(memmem(sealed.p, before, sealed.p + before, sealed.len - before));
        }
        loopback_members_fini(&r);
}

/* ---- Keys ---- */

static bool warned(struct loopback_members *r, const void *arg)
{
        return r->m[*(const unsigned *)arg].n_warnings > 0;
}

TEST(wrong_key_or_label_cannot_join, .rows = 5)
{
        static const struct {
                char a, b;
                const char *label_a, *label_b;
                bool warns; /* a warning is expected */
        } rows[] = {
                { 'a', 'b', nullptr, nullptr, true },
                { 'a', 0, nullptr, nullptr, true },
                { 0, 'b', nullptr, nullptr, true },
                { 0, 0, "one", "two", false },
                { 0, 0, "one", nullptr, false },
        };
        struct loopback_members r;
        unsigned one = 0;

        loopback_members_init(&r);
        r.label = rows[_i].label_a;
        r.keys = rows[_i].a ? one_key(rows[_i].a) : (struct keyring){};
        loopback_members_open(&r, 0);
        r.label = rows[_i].label_b;
        r.keys = rows[_i].b ? one_key(rows[_i].b) : (struct keyring){};
        loopback_members_open(&r, 1);
        loopback_members_peers(&r, 1, 0, 1);
        if (rows[_i].warns)
                loopback_members_until(&r, warned, &one, "a warning");
        loopback_members_run(&r, 300);
        ck_assert_int_eq(loopback_members_status(&r, 0, 1), -1);
        ck_assert_int_eq(loopback_members_status(&r, 1, 0), -1);
        ck_assert_int_ge(
                (int)loopback_members_metric(&r, 0, "metallb_memberlist_dropped_total{reason=\"stream\"}"),
                1);
        ck_assert(memberlist_initial_join_done(r.m[1].g)); /* the only peer was tried */
        loopback_members_fini(&r);
}

/* Models a cluster in which half of the nodes have another secret, and each of them causes several
 * warnings. */
TEST(warnings_are_rate_limited_per_kind)
{
        struct loopback_members r;
        struct memberlist *g;

        loopback_members_init(&r);
        loopback_members_open(&r, 0);
        g = r.m[0].g;
        for (unsigned i = 0; i < 20; i++) {
                memberlist_warn(g, MEMBERLIST_WARN_PEER, "10.0.0.%u sends nonsense", i);
                memberlist_warn(g, MEMBERLIST_WARN_PEER, "10.0.0.%u refuses", i);
                /* Dropped in the first iteration, but that must not suppress it for a minute. */
                memberlist_warn(g, MEMBERLIST_WARN_VERSION, "another version");
                memberlist_flush_warning(g);
                ck_assert_str_eq(r.m[0].last_warning, i == 0 ? "10.0.0.0 sends nonsense" : "another version");
        }
        ck_assert_uint_eq(r.m[0].n_warnings, 2);
        loopback_members_fini(&r);
}

TEST(key_rotation_drops_no_packets)
{
        struct keyring old = one_key('o'), new = one_key('n'), both = old;
        struct loopback_members r;

        loopback_members_init(&r);
        r.keys = old;
        for (unsigned i = 0; i < 3; i++)
                loopback_members_open(&r, i);
        loopback_members_peers(&r, 1, 0, 1);
        loopback_members_peers(&r, 2, 0, 1);
        loopback_members_until_status(&r, 1, 2, SWIM_ALIVE);
        ck_assert_int_eq(keyring_add(&both, &new.keys[0]), 0);
        for (int step = 0; step < 3; step++) {
                if (step == 1)
                        ck_assert_int_eq(keyring_use(&both, &new.keys[0]), 0);
                for (unsigned i = 0; i < 3; i++) {
                        memberlist_set_keys(r.m[i].g, step < 2 ? &both : &new);
                        loopback_members_run(&r, 300); /* three probe intervals and many gossip rounds */
                }
        }
        for (unsigned i = 0; i < 3; i++) {
                ck_assert_int_eq(loopback_members_status(&r, i, (i + 1) % 3), SWIM_ALIVE);
                ck_assert(loopback_members_metric(
                                  &r, i, "metallb_memberlist_dropped_total{reason=\"decryption\"}") == 0);
                ck_assert(loopback_members_metric(&r, i,
                                  "metallb_memberlist_bytes_total{direction=\"in\",transport=\"udp\"}") > 0);
        }
        r.keys = new;
        loopback_members_open(&r, 3);
        loopback_members_peers(&r, 3, 0, 1);
        loopback_members_until_status(&r, 2, 3, SWIM_ALIVE);
        loopback_members_fini(&r);
}

/* A new member has only the new secret, which the others have only staged. They must answer it with the new
 * key, whichever side dials. */
TEST(member_joins_during_key_rotation, .rows = 2)
{
        struct keyring both = one_key('o'), new = one_key('n');
        struct loopback_members r;
        double lost;

        loopback_members_init(&r);
        r.keys = both;
        ck_assert_int_eq(keyring_stage(&both, &new.keys[0]), 1);
        for (unsigned i = 0; i < 3; i++) {
                loopback_members_open(&r, i);
                loopback_members_peers(&r, i, 0, i);
                memberlist_set_keys(r.m[i].g, &both);
        }
        loopback_members_until_status(&r, 1, 2, SWIM_ALIVE);
        r.keys = new;
        loopback_members_open(&r, 3);
        loopback_members_peers(&r, _i ? 3 : 0, 0, 4);
        for (unsigned i = 0; i < 3; i++) {
                loopback_members_until_status(&r, 3, i, SWIM_ALIVE);
                loopback_members_until_status(&r, i, 3, SWIM_ALIVE);
        }
        ck_assert(memberlist_initial_join_done(r.m[_i ? 3 : 0].g));
        loopback_members_run(&r, 300);
        lost = loopback_members_metric(&r, 3, "metallb_memberlist_dropped_total{reason=\"decryption\"}");
        loopback_members_run(&r, 1000);
        ck_assert_uint_eq(r.m[3].n_events[SWIM_LEAVE], 0);
        ck_assert(loopback_members_metric(&r, 3, "metallb_memberlist_dropped_total{reason=\"decryption\"}") ==
                lost);
        ck_assert_int_eq(keyring_use(&both, &new.keys[0]), 0);
        for (unsigned i = 0; i < 3; i++)
                memberlist_set_keys(r.m[i].g, &both);
        loopback_members_run(&r, 300);
        /* Drop the old key on one member, to check that no peer still encrypts with it. */
        memberlist_set_keys(r.m[0].g, &new);
        loopback_members_run(&r, 1000);
        ck_assert(loopback_members_metric(&r, 0, "metallb_memberlist_dropped_total{reason=\"decryption\"}") ==
                0);
        loopback_members_fini(&r);
}

/* After 0.16.1, MetalLB derives a different key from the same secret. Whichever variant a peer uses and
 * whichever side dials, both stay members. Once the peer has sent a message, it can decrypt everything that
 * it receives. */
TEST(interoperates_with_both_key_variants, .rows = 4)
{
        struct keyring local = {}, legacy = { .n = 1 };
        bool use_sha256 = _i & 1, we_dial = _i & 2;
        struct keyring_key key;
        struct loopback_members r;
        double lost;

        ck_assert_int_eq(keyring_derive(&key, (const uint8_t *)"secret", 6), 0);
        ck_assert_int_eq(keyring_use(&local, &key), 0);
        legacy.keys[0].n = 32;
        memcpy(legacy.keys[0].bytes, use_sha256 ? key.sha256 : key.bytes, 32);
        loopback_members_init(&r);
        r.keys = local;
        loopback_members_open(&r, 0);
        loopback_members_open(&r, 1);
        r.keys = legacy;
        loopback_members_open(&r, 2);
        loopback_members_open(&r, 3);
        loopback_members_peers(&r, 1, 0, 1);
        loopback_members_peers(&r, 3, 2, 1);
        loopback_members_until_status(&r, 0, 1, SWIM_ALIVE);
        loopback_members_until_status(&r, 2, 3, SWIM_ALIVE);
        loopback_members_peers(&r, we_dial ? 1 : 3, 0, 4); /* only one member dials, from either group */
        for (unsigned i = 0; i < 4; i++)
                for (unsigned other = 0; other < 4; other++)
                        loopback_members_until_status(&r, i, other, SWIM_ALIVE);
        ck_assert(memberlist_initial_join_done(r.m[we_dial ? 1 : 3].g));
        loopback_members_run(&r, 300);
        lost = loopback_members_metric(&r, 2, "metallb_memberlist_dropped_total{reason=\"decryption\"}");
        loopback_members_run(&r, 1000); /* ten probe intervals and fifty gossip rounds */
        for (unsigned i = 0; i < 4; i++) {
                for (unsigned other = 0; other < 4; other++)
                        ck_assert_int_eq(loopback_members_status(&r, i, other), SWIM_ALIVE);
                ck_assert_uint_eq(r.m[i].n_events[SWIM_LEAVE], 0);
        }
        ck_assert(loopback_members_metric(&r, 2, "metallb_memberlist_dropped_total{reason=\"decryption\"}") ==
                lost);
        loopback_members_fini(&r);
}

/* ---- Misbehaving peers ---- */

/* Connects from the address 127.0.0.@source. */
static int dial_member_from(struct loopback_members *r, unsigned i, unsigned source)
{
        struct sockaddr_in sa = { .sin_family = AF_INET, .sin_port = htons(LOOPBACK_MEMBERS_PORT) };
        const struct sockaddr_in from = { .sin_family = AF_INET, .sin_addr = { htonl(0x7f000000 + source) } };
        int fd = socket(AF_INET, SOCK_STREAM, 0);

        memcpy(&sa.sin_addr, r->m[i].at.ip.b, 4);
        ck_assert_int_ge(fd, 0);
        ck_assert_int_eq(bind(fd, (const struct sockaddr *)&from, sizeof(from)), 0);
        ck_assert_int_eq(connect(fd, (struct sockaddr *)&sa, sizeof(sa)), 0);
        return fd;
}

static int dial_member(struct loopback_members *r, unsigned i)
{
        return dial_member_from(r, i, 1);
}

static bool is_closed_by_peer(struct loopback_members *, const void *arg)
{
        char c[1000];
        ssize_t n;

        do
                n = recv(*(const int *)arg, c, sizeof(c), MSG_DONTWAIT);
        while (n > 0);
        return n == 0 || (errno != EAGAIN && errno != EINTR);
}

/* One peer opens 1,000 connections and sends nothing. Only a few stay open, and other members can still
 * join. */
TEST(connections_per_ip_are_limited)
{
        struct loopback_members r;
        int *fds = calloc(1000, sizeof(*fds)), n_open = 0;
        char c;

        ck_assert_ptr_nonnull(fds);
        loopback_members_init(&r);
        loopback_members_open(&r, 0);
        for (int i = 0; i < 1000; i++) {
                fds[i] = dial_member(&r, 0);
                if (i % 50 == 0)
                        loopback_members_run(&r, 10);
        }
        loopback_members_run(&r, 200);
        ck_assert_uint_eq(r.m[0].g->n_inbound, MEMBERLIST_CONNS_PER_IP);
        loopback_members_open(&r, 1); /* dials from a different address */
        loopback_members_peers(&r, 1, 0, 1);
        loopback_members_until_status(&r, 0, 1, SWIM_ALIVE);
        for (int i = 0; i < 1000; i++) {
                n_open += recv(fds[i], &c, 1, MSG_DONTWAIT) < 0 && errno == EAGAIN;
                (void)close(fds[i]);
        }
        ck_assert_int_eq(n_open, MEMBERLIST_CONNS_PER_IP);
        ck_assert(loopback_members_metric(&r, 0, "metallb_memberlist_dropped_total{reason=\"stream\"}") >=
                1000 - MEMBERLIST_CONNS_PER_IP);
        free(fds);
        loopback_members_fini(&r);
}

TEST(idle_connection_times_out)
{
        struct loopback_members r;
        int fd;

        loopback_members_init(&r);
        r.tuning.tcp_timeout = 200;
        loopback_members_open(&r, 0);
        fd = dial_member(&r, 0);
        ck_assert_int_eq(send(fd, "\x06\x83", 2, 0), 2);
        loopback_members_until(&r, is_closed_by_peer, &fd, "the deadline");
        ck_assert_uint_eq(r.m[0].g->n_inbound, 0);
        ck_assert_uint_eq(r.m[0].g->buffered, 0);
        (void)close(fd);
        loopback_members_fini(&r);
}

/* The streams together send more than the buffer limit. Streams that exceed it are closed, and all memory is
 * released. */
TEST(total_buffered_bytes_are_limited)
{
        struct loopback_members r;
        int fds[4];
        size_t chunk = 1 << 20, sent[4] = {};
        char *zeros = calloc(1, chunk);
        bool cut = false;

        ck_assert_ptr_nonnull(zeros);
        memcpy(zeros, "\x0a\x01\x3f\xff\xff", 5); /* header of a 20 MiB encrypted message */
        loopback_members_init(&r);
        r.keys = one_key('k');
        loopback_members_open(&r, 0);
        for (int i = 0; i < 4; i++)
                fds[i] = dial_member(&r, 0);
        for (int round = 0; round < 4000 && !cut; round++) {
                for (int i = 0; i < 4; i++) {
                        ssize_t n = send(fds[i], zeros + (sent[i] < 5 ? sent[i] : 5),
                                sent[i] ? chunk - 5 : chunk, MSG_DONTWAIT | MSG_NOSIGNAL);

                        cut |= n < 0 && errno != EAGAIN;
                        sent[i] += n > 0 ? (size_t)n : 0;
                }
                loopback_members_run(&r, 1);
                ck_assert_uint_le(r.m[0].g->buffered, MEMBERLIST_BUFFERED_MAX);
        }
        ck_assert(cut);
        for (int i = 0; i < 4; i++)
                (void)close(fds[i]);
        while (r.m[0].g->n_inbound > 0)
                loopback_members_run(&r, 10);
        ck_assert_uint_eq(r.m[0].g->buffered, 0);
        free(zeros);
        loopback_members_fini(&r);
}

/* Sends the first @size bytes of a message of 20 MiB, or fewer if the connection is closed. */
static void send_incomplete_message(struct loopback_members *r, int fd, size_t size)
{
        static const char header[] = "\x0a\x01\x3f\xff\xff", zeros[1 << 18];

        ck_assert_int_eq(send(fd, header, 5, 0), 5);
        for (size_t sent = 5; sent < size;) {
                const ssize_t n =
                        send(fd, zeros, MIN(size - sent, sizeof(zeros)), MSG_DONTWAIT | MSG_NOSIGNAL);

                if (n < 0 && errno != EAGAIN)
                        return;
                sent += n > 0 ? (size_t)n : 0;
                loopback_members_run(r, 1);
        }
        loopback_members_run(r, 20);
}

static const struct {
        unsigned n_sources, n_conns;
        size_t size, buffered;
} floods[] = {
        { 1, 4, MEMBERLIST_BUFFERED_MAX / 4, MEMBERLIST_BUFFERED_PER_IP },
        { 4, 4, MEMBERLIST_BUFFERED_MAX / 4, MEMBERLIST_BUFFERED_MAX },
        { 4, MEMBERLIST_CONNS_MAX, 5, MEMBERLIST_CONNS_MAX * 5UL },
};

TEST(hosts_without_the_key_cannot_keep_a_member_out, .rows = ARRAY_LEN(floods))
{
        struct loopback_members r;
        int fds[MEMBERLIST_CONNS_MAX];

        loopback_members_init(&r);
        r.keys = one_key('k');
        r.tuning.tcp_timeout = 600000;
        loopback_members_open(&r, 0);
        for (unsigned i = 0; i < floods[_i].n_conns; i++) {
                fds[i] = dial_member_from(&r, 0, 200 + i % floods[_i].n_sources);
                send_incomplete_message(&r, fds[i], floods[_i].size);
        }
        ck_assert_uint_eq(r.m[0].g->buffered, floods[_i].buffered);
        loopback_members_open(&r, 1);
        loopback_members_peers(&r, 1, 0, 1);
        loopback_members_until_status(&r, 0, 1, SWIM_ALIVE);
        for (unsigned i = 0; i < floods[_i].n_conns; i++)
                (void)close(fds[i]);
        loopback_members_fini(&r);
}

/* Garbage, truncated and oversized messages and decompression bombs are counted, and the cluster keeps
 * working. */
TEST(malformed_input_is_counted_and_ignored)
{
        static const char *const streams[] = { "\xf4", "\xff", "\x07", "\x0a\xff\xff\xff\xff", "\x06\xc1",
                "\x09\x80", "GET /" };
        CLEANUP(buf_fini) struct buf lzw = {}, bomb = {};
        uint8_t *zeros = calloc(1, 1 << 24);
        struct loopback_members r;
        int udp = socket(AF_INET, SOCK_DGRAM, 0);
        struct sockaddr_in sa = { .sin_family = AF_INET, .sin_port = htons(LOOPBACK_MEMBERS_PORT) };

        loopback_members_init(&r);
        loopback_members_open(&r, 0);
        loopback_members_open(&r, 1);
        loopback_members_peers(&r, 1, 0, 1);
        loopback_members_until_status(&r, 0, 1, SWIM_ALIVE);
        ck_assert_ptr_nonnull(zeros);
        lzw_encode(&lzw, zeros, 1 << 24);
        ck_assert_uint_lt(lzw.len, 65000);
        memberlist_compress_encode(&bomb, (struct memberlist_bytes){ (uint8_t *)lzw.p, lzw.len });
        memcpy(&sa.sin_addr, r.m[0].at.ip.b, 4);
        for (int i = 0; i < 20; i++) {
                (void)sendto(udp, bomb.p, bomb.len, 0, (struct sockaddr *)&sa, sizeof(sa));
                (void)sendto(udp, zeros, 65507, 0, (struct sockaddr *)&sa, sizeof(sa));
                (void)sendto(udp, zeros, 0, 0, (struct sockaddr *)&sa, sizeof(sa));
                (void)sendto(udp, "\x0c\1\2\3\4\5", 6, 0, (struct sockaddr *)&sa, sizeof(sa));
                loopback_members_run(&r, 5);
        }
        for (size_t i = 0; i < ARRAY_LEN(streams); i++) {
                int fd = dial_member(&r, 0);

                (void)send(fd, streams[i], strlen(streams[i]) + 1, MSG_NOSIGNAL);
                (void)shutdown(fd, SHUT_WR);
                loopback_members_until(&r, is_closed_by_peer, &fd, "the end of a connection");
                (void)close(fd);
        }
        ck_assert(loopback_members_metric(&r, 0, "metallb_memberlist_dropped_total{reason=\"crc\"}") >= 1);
        ck_assert(
                loopback_members_metric(&r, 0, "metallb_memberlist_dropped_total{reason=\"message\"}") >= 1);
        ck_assert_int_eq(loopback_members_status(&r, 0, 1), SWIM_ALIVE);
        ck_assert_int_eq(loopback_members_status(&r, 1, 0), SWIM_ALIVE);
        (void)close(udp);
        free(zeros);
        loopback_members_fini(&r);
}

static bool has_member_count(struct loopback_members *r, const void *arg)
{
        return swim_member_count(memberlist_swim(r->m[0].g)) >= *(const size_t *)arg;
}

/* A peer reports 30,000 fake members. The table fills up to its limit, the caller is told that events were
 * lost, and the real member stays. */
TEST(member_table_is_limited)
{
        CLEANUP(buf_fini) struct buf list = {};
        struct packet_conf plain = { .compress = true };
        CLEANUP(buf_fini) struct buf encoded = {};
        const uint8_t nonce[PACKET_NONCE_LEN] = {};
        size_t full = 20000, sent = 0;
        struct loopback_members r;
        int fd;

        loopback_members_init(&r);
        loopback_members_open(&r, 0);
        loopback_members_open(&r, 1);
        loopback_members_peers(&r, 1, 0, 1);
        loopback_members_until_status(&r, 0, 1, SWIM_ALIVE);
        memberlist_push_pull_encode(&list, false, 30000);
        for (unsigned i = 0; i < 30000; i++) {
                const uint8_t addr[4] = { 127, 255, (uint8_t)(i >> 8), (uint8_t)i };
                char name[16];
                int n = snprintf(name, sizeof(name), "fake%u", i);
                struct memberlist_entry e = { .name = { (uint8_t *)name, (size_t)n },
                        .addr = { addr, 4 },
                        .port = 9,
                        .vsn = { (const uint8_t *)"\1\5\2\0\0", 6 },
                        .incarnation = 1 };

                memberlist_entry_encode(&list, &e);
        }
        ck_assert_int_eq(packet_encode_stream(&encoded, &plain, true, (uint8_t *)list.p, list.len, nonce), 0);
        fd = dial_member(&r, 0);
        while (sent < encoded.len) {
                ssize_t n = send(fd, encoded.p + sent, encoded.len - sent, MSG_DONTWAIT | MSG_NOSIGNAL);

                sent += n > 0 ? (size_t)n : 0;
                loopback_members_run(&r, 1);
        }
        loopback_members_until(&r, has_member_count, &full, "a crowd");
        loopback_members_run(&r, 1000);
        ck_assert_uint_eq(swim_member_count(memberlist_swim(r.m[0].g)), full);
        ck_assert_uint_ge(r.m[0].n_resyncs, 1);
        ck_assert_int_eq(loopback_members_status(&r, 0, 1), SWIM_ALIVE);
        (void)close(fd);
        loopback_members_fini(&r);
}

/* ---- Lifecycle ---- */

TEST(rejects_invalid_arguments)
{
        struct loopback_members r;
        struct memberlist *g = nullptr;
        struct err e = {};
        char label[300];
        struct memberlist_conf c = { .name = "", .bind = loopback_members_addr(0).ip, .tuning = tuning_lan };

        loopback_members_init(&r);
        ck_assert_int_eq(memberlist_new(&g, &r.loop, &c, &e), -EINVAL);
        c.name = "n";
        c.bind = (struct ip){ IP_V4, {} };
        ck_assert_int_eq(memberlist_new(&g, &r.loop, &c, &e), -EINVAL);
        c.bind = loopback_members_addr(0).ip;
        memset(label, 'l', sizeof(label));
        label[256] = '\0';
        c.label = label;
        ck_assert_int_eq(memberlist_new(&g, &r.loop, &c, &e), -EINVAL);
        c.label = nullptr;
        ck_assert_ptr_null(g);
        loopback_members_open(&r, 0);
        ck_assert_int_eq(loopback_members_try_open(&r, 0), -EADDRINUSE);
        ck_assert_int_eq(memberlist_set_peers(r.m[0].g, &r.m[0].at, MEMBERLIST_PEERS_MAX + 1), -E2BIG);
        loopback_members_fini(&r);
}

/* Closes the member after each possible number of loop iterations. The next test closes it inside each
 * event. */
TEST(close_is_safe_at_any_loop_iteration, .rows = 24)
{
        struct loopback_members r;

        loopback_members_init(&r);
        r.keys = one_key('k');
        loopback_members_open(&r, 0);
        loopback_members_open(&r, 1);
        loopback_members_peers(&r, 1, 0, 2);
        loopback_members_peers(&r, 0, 0, 2);
        for (int step = 0; step < _i; step++)
                (void)uv_run(&r.loop, UV_RUN_ONCE);
        if (_i % 3 == 1)
                memberlist_leave(r.m[0].g, 1000, on_left, &r.m[0]);
        loopback_members_close(&r, 0);
        loopback_members_run(&r, 20);
        ck_assert_uint_eq(r.m[0].n_closed, 1);
        loopback_members_fini(&r);
        ck_assert_uint_eq(r.m[1].n_closed, 1);
}

TEST(close_is_safe_inside_event_callback, .first_row = 1, .rows = 4)
{
        struct loopback_members r;

        loopback_members_init(&r);
        for (unsigned i = 0; i < 4; i++) {
                loopback_members_open(&r, i);
                r.m[i].close_at_event = i == 0 ? (unsigned)_i : 0;
        }
        for (unsigned i = 1; i < 4; i++)
                loopback_members_peers(&r, i, 0, 1);
        while (r.m[0].n_closed == 0)
                loopback_members_run(&r, 5);
        loopback_members_fini(&r);
        ck_assert_uint_eq(r.m[0].n_closed, 1);
}

static void silence_log(void)
{
        log_set_fd(open("/dev/null", O_WRONLY | O_CLOEXEC));
}

static void save_warning(void *ctx, const char *message)
{
        (void)snprintf(ctx, 256, "%s", message);
}

/* The address may belong to an interface that comes up later, or to another node by misconfiguration. */
TEST(binds_to_unassigned_address)
{
        struct loopback_members r;
        char warning[256] = "";
        struct memberlist_conf c = { .name = "n", .bind = { IP_V4, { 192, 0, 2, 1 } }, .tuning = tuning_lan };
        struct memberlist *g = nullptr;
        struct err e = {};

        c.port = port_of_this_process();
        c.ctx = warning;
        c.warning = save_warning;
        loopback_members_init(&r);
        ck_assert_int_eq(memberlist_new(&g, &r.loop, &c, &e), 0);
        (void)uv_run(&r.loop, UV_RUN_ONCE);
        ck_assert_str_eq(warning,
                "the memberlist address 192.0.2.1 is not on this node, so other speakers cannot reach this one; check --ml-bindaddr");
        memberlist_close(g, nullptr, nullptr);
        (void)uv_run(&r.loop, UV_RUN_DEFAULT);
        loopback_members_fini(&r);
}

/* 0.0.0.0 cannot be advertised, so peers reach the member at its separate advertise address. */
TEST(wildcard_bind_uses_advertise_address)
{
        struct loopback_members r;
        struct memberlist_conf c = {
                .name = "m0", .bind = { IP_V4, {} }, .advertise = loopback_members_addr(0).ip
        };
        struct swim_addr at = loopback_members_addr(0);
        struct swim_member m;

        at.port = c.port = port_of_this_process();
        loopback_members_init(&r);
        c.tuning = r.tuning;
        ck_assert_int_eq(memberlist_new(&r.m[0].g, &r.loop, &c, nullptr), 0);
        loopback_members_open(&r, 1);
        ck_assert_int_eq(memberlist_set_peers(r.m[1].g, &at, 1), 0);
        loopback_members_until_status(&r, 1, 0, SWIM_ALIVE);
        loopback_members_until_status(&r, 0, 1, SWIM_ALIVE);
        ck_assert(swim_find_member(memberlist_swim(r.m[1].g), "m0", &m) && ip_equal(&m.addr.ip, &at.ip));
        loopback_members_fini(&r);
}

int main(void)
{
        silence_log();
        return unit_main((struct unit_options){ .virtual_clock = true, .timeout_s = 60 });
}
