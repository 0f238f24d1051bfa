/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the dataplane test fixture; see dataplane_fixture.h. */
#include "test/lib/speaker/dataplane_fixture.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "speaker/layer2/net/arp.h"
#include "speaker/layer2/net/ndp.h"
#include "test/lib/literal.h"
#include "test/lib/unit.h"

const uint8_t dataplane_fixture_client_mac[6] = { 2, 0xff, 0, 0, 0, 1 };

static void on_event(void *ctx, const struct dataplane_event *ev)
{
        struct dataplane_fixture *b = ctx;

        switch (ev->type) {
        case DATAPLANE_FAILOVER:
                b->n_taken += ev->failover->type == FAILOVER_EVENT_ACQUIRED;
                b->n_resumed += ev->failover->cause == FAILOVER_CAUSE_RESUMED;
                if (ev->failover->type != FAILOVER_EVENT_CONFLICT ||
                        !failover_state_answers(ev->failover->state))
                        break;
                b->n_conflicts++;
                b->conflict = *ev->failover;
                break;
        case DATAPLANE_MEMBERS: b->n_members = ev->n_members; break;
        case DATAPLANE_READ_POD: (void)snprintf(b->read_pod, sizeof(b->read_pod), "%s", ev->node); break;
        case DATAPLANE_NODE_STATUS:
        case DATAPLANE_CHECK_API:
        case DATAPLANE_LEFT: break;
        case DATAPLANE_LINKS:
                b->n_links = MIN(ev->n_links, ARRAY_LEN(b->links));
                if (b->n_links > 0)
                        memcpy(b->links, ev->links, b->n_links * sizeof(*ev->links));
                b->n_link_events++;
                break;
        case DATAPLANE_PROBE_RESULTS:
                for (size_t i = 0; i < ev->n_probe_results; i++) {
                        b->n_answered += ev->probe_results[i].answered;
                        b->n_unanswered += !ev->probe_results[i].answered;
                        memcpy(b->probe_mac, ev->probe_results[i].mac, sizeof(b->probe_mac));
                }
                break;
        case DATAPLANE_WARNING:
                b->n_warnings++;
                (void)snprintf(b->last_warning, sizeof(b->last_warning), "%s", ev->message);
                break;
        }
}

void dataplane_fixture_start(struct dataplane_fixture *b, const struct dataplane_conf *conf)
{
        struct dataplane_conf c = { .node = "n1" };
        struct err e = {};

        memset(b, 0, sizeof(*b));
        if (conf)
                c = *conf;
        ck_assert_int_eq(uv_loop_init(&b->loop), 0);
        b->reg = metrics_new();
        c.reg = b->reg;
        c.on_event = on_event;
        c.ctx = b;
        ck_assert_msg(dataplane_new(&b->dataplane, &b->loop, &c, &e) == 0, "%s", e.text);
}

void dataplane_fixture_start_with_memberlist(struct dataplane_fixture *b)
{
        const struct memberlist_conf gossip = {
                .name = "n1", .bind = { IP_V4, { 127, 0, 0, 1 } }, .tuning = tuning_lan
        };
        const struct dataplane_conf conf = { .node = "n1", .gossip = &gossip };

        lan_ip("link set lo up");
        dataplane_fixture_start(b, &conf);
}

void dataplane_fixture_start_inline(struct dataplane_fixture *b)
{
        const struct dataplane_conf conf = { .node = "n1",
                .refresh_ms = UINT32_MAX,
                .max_frames_s = 500,
                .max_sender_s = 100,
                .on_event = on_event,
                .ctx = b };

        memset(b, 0, sizeof(*b));
        ck_assert_int_eq(uv_loop_init(&b->loop), 0);
        ck_assert_int_eq(dataplane_loop_new(&b->inline_loop, &b->loop, &conf, nullptr, nullptr), 0);
        while (b->n_link_events == 0)
                (void)uv_run(&b->loop, UV_RUN_ONCE);
}

static void on_closed(void *ctx)
{
        struct dataplane_fixture *b = ctx;

        b->n_closed++;
}

int dataplane_fixture_start_answering(struct dataplane_fixture *b, const char *vip)
{
        int b0 = lan_new_with_link();

        dataplane_fixture_start(b, nullptr);
        DATAPLANE_FIXTURE_PUBLISH(b, nullptr, vip);
        (void)dataplane_fixture_until_answered(b, b0, vip);
        return b0;
}

bool dataplane_fixture_has_conflict(struct dataplane_fixture *b, const void *)
{
        return b->n_conflicts > 0;
}

void dataplane_fixture_stop(struct dataplane_fixture *b)
{
        if (b->inline_loop)
                dataplane_loop_close(b->inline_loop, on_closed, b);
        else
                dataplane_close(b->dataplane, on_closed, b);
        ck_assert_uint_eq(b->n_closed, 0); /* The close callback must not run synchronously. */
        ck_assert_int_eq(uv_run(&b->loop, UV_RUN_DEFAULT), 0);
        ck_assert_uint_eq(b->n_closed, 1);
        ck_assert_int_eq(uv_loop_close(&b->loop), 0);
        b->reg = metrics_free(b->reg);
}

struct desired *dataplane_fixture_desired(const char *interface, const char *const *texts)
{
        struct desired *d = desired_new(4);

        for (; *texts; texts++) {
                const char *at = strchr(*texts, '@'), *on = at ? at + 1 : interface;
                char text[IP_TEXT_MAX];
                struct ip ip;

                (void)snprintf(
                        text, sizeof(text), "%.*s", at ? (int)(at - *texts) : (int)strlen(*texts), *texts);
                ip = literal_ip(text);
                desired_add(d, &ip, &on, on ? 1 : 0);
        }
        desired_seal(d);
        return d;
}

static void publish(
        struct dataplane_fixture *b, bool probe_first, const char *interface, const char *const *texts)
{
        struct desired *d = dataplane_fixture_desired(interface, texts);

        for (size_t i = 0; i < d->n; i++)
                d->vips[i].probe_first = probe_first;
        if (b->inline_loop)
                dataplane_loop_set_desired(b->inline_loop, d);
        else
                dataplane_publish(b->dataplane, d);
}

void dataplane_fixture_publish(struct dataplane_fixture *b, const char *interface, const char *const *texts)
{
        publish(b, false, interface, texts);
}

void dataplane_fixture_publish_probe_first(
        struct dataplane_fixture *b, const char *interface, const char *const *texts)
{
        publish(b, true, interface, texts);
}

void dataplane_fixture_step(struct dataplane_fixture *b)
{
        (void)uv_run(&b->loop, UV_RUN_NOWAIT);
        (void)usleep(300);
}

static uint64_t now_ms(void)
{
        return uv_hrtime() / 1000000;
}

void dataplane_fixture_until(struct dataplane_fixture *b,
        bool (*done)(struct dataplane_fixture *b, const void *arg), const void *arg, const char *what)
{
        for (uint64_t end = now_ms() + DATAPLANE_FIXTURE_TIMEOUT_MS; now_ms() < end;) {
                if (done(b, arg))
                        return;
                dataplane_fixture_step(b);
        }
        ck_abort_msg("this did not happen: %s", what);
}

static size_t build_solicitation(uint8_t *out, const struct ip *vip, const char *sender)
{
        struct ndp_msg m = { .type = NDP_SOLICIT, .has_lladdr = sender != nullptr };
        struct ip group = ndp_solicited_node_group(vip);

        memcpy(m.eth_dst, (const uint8_t[]){ 0x33, 0x33, 0xff, vip->b[13], vip->b[14], vip->b[15] }, 6);
        memcpy(m.eth_src, dataplane_fixture_client_mac, 6);
        if (sender)
                memcpy(m.src, literal_ip(sender).b, 16);
        memcpy(m.dst, group.b, 16);
        memcpy(m.target, vip->b, 16);
        memcpy(m.lladdr, dataplane_fixture_client_mac, 6);
        return ndp_build(out, &m);
}

size_t dataplane_fixture_build_request(uint8_t out[static 128], const char *vip_text, const char *sender)
{
        struct ip vip = literal_ip(vip_text);
        struct arp_msg m = { .op = ARP_REQUEST };

        if (vip.family == IP_V6)
                return build_solicitation(out, &vip, sender);
        memset(m.eth_dst, 0xff, 6);
        memcpy(m.eth_src, dataplane_fixture_client_mac, 6);
        memcpy(m.sha, dataplane_fixture_client_mac, 6);
        if (sender)
                memcpy(m.spa, literal_ip(sender).b, 4);
        memcpy(m.tpa, vip.b, 4);
        arp_build(out, &m);
        return ARP_FRAME_LEN;
}

void dataplane_fixture_request(int fd, const char *vip, const char *sender)
{
        uint8_t frame[128];

        lan_send(fd, frame, dataplane_fixture_build_request(frame, vip, sender));
}

void dataplane_fixture_request_unicast(
        int fd, const char *vip, const char *sender, const uint8_t mac[static 6])
{
        uint8_t frame[128];
        size_t len = dataplane_fixture_build_request(frame, vip, sender);

        memcpy(frame, mac, 6);
        lan_send(fd, frame, len);
}

/* Classifies a received frame: 1 for a reply to the client about @vip, 2 for an announcement of @vip, and 0
 * otherwise. If @requester is not nullptr, only replies to that IP address count. */
static unsigned classify_frame(const uint8_t *frame, size_t len, const struct ip *vip,
        const struct ip *requester, uint8_t mac[static 6])
{
        struct arp_msg a;
        struct ndp_msg n;

        if (vip->family == IP_V4) {
                if (arp_parse(&a, frame, len) < 0 || memcmp(a.spa, vip->b, 4) != 0)
                        return 0;
                memcpy(mac, a.sha, 6);
                if (eth_mac_is_broadcast(a.eth_dst) && memcmp(a.tpa, vip->b, 4) == 0)
                        return 2;
                if (requester && memcmp(a.tpa, requester->b, 4) != 0)
                        return 0;
                return a.op == ARP_REPLY && eth_mac_equal(a.eth_dst, dataplane_fixture_client_mac) ? 1 : 0;
        }
        if (ndp_parse(&n, frame, len) < 0 || n.type != NDP_ADVERT || memcmp(n.target, vip->b, 16) != 0)
                return 0;
        memcpy(mac, n.lladdr, 6);
        if (n.dst[0] == 0xff)
                return 2;
        if (requester && memcmp(n.dst, requester->b, 16) != 0)
                return 0;
        return eth_mac_equal(n.eth_dst, dataplane_fixture_client_mac) && (n.flags & NDP_SOLICITED) ? 1 : 0;
}

bool dataplane_fixture_answered(int fd, const char *vip, uint8_t mac[static 6])
{
        struct ip ip = literal_ip(vip);
        uint8_t frame[2048];
        size_t len;

        while ((len = lan_receive(fd, frame)) > 0)
                if (classify_frame(frame, len, &ip, nullptr, mac) == 1)
                        return true;
        return false;
}

unsigned dataplane_fixture_until_answered(struct dataplane_fixture *b, int fd, const char *vip)
{
        const char *sender = strchr(vip, ':') ? "fd00::77" : "192.0.2.77";
        uint8_t mac[6];

        for (uint64_t end = now_ms() + DATAPLANE_FIXTURE_TIMEOUT_MS; now_ms() < end;) {
                dataplane_fixture_request(fd, vip, sender);
                for (unsigned i = 0; i < 30; i++) {
                        dataplane_fixture_step(b);
                        if (dataplane_fixture_answered(fd, vip, mac))
                                return (unsigned)mac[4] << 8 | mac[5];
                }
        }
        ck_abort_msg("%s is not answered", vip);
        return 0;
}

unsigned dataplane_fixture_answers_before(
        struct dataplane_fixture *b, int fd, const char *vip, const char *sentinel)
{
        /* A separate sender address distinguishes these replies from late replies to earlier requests. */
        const char *sender = strchr(vip, ':') ? "fd00::78" : "192.0.2.78";
        struct ip ip = literal_ip(vip), end_ip = literal_ip(sentinel), requester = literal_ip(sender);
        uint8_t frame[2048], mac[6];
        unsigned n = 0;
        size_t len;

        (void)dataplane_fixture_until_answered(b, fd, sentinel);
        dataplane_fixture_request(fd, vip, sender);
        dataplane_fixture_request(fd, sentinel, sender);
        for (uint64_t end = now_ms() + DATAPLANE_FIXTURE_TIMEOUT_MS; now_ms() < end;
                dataplane_fixture_step(b)) {
                while ((len = lan_receive(fd, frame)) > 0) {
                        if (classify_frame(frame, len, &end_ip, &requester, mac) == 1)
                                return n;
                        n += classify_frame(frame, len, &ip, &requester, mac) == 1;
                }
        }
        ck_abort_msg("%s is not answered any more", sentinel);
        return n;
}

void dataplane_fixture_until_announced(
        struct dataplane_fixture *b, int fd, const char *vip, unsigned mac_suffix)
{
        struct ip ip = literal_ip(vip);
        uint8_t frame[2048], mac[6];
        size_t len;

        for (uint64_t end = now_ms() + DATAPLANE_FIXTURE_TIMEOUT_MS; now_ms() < end;
                dataplane_fixture_step(b))
                while ((len = lan_receive(fd, frame)) > 0)
                        if (classify_frame(frame, len, &ip, nullptr, mac) == 2 &&
                                ((unsigned)mac[4] << 8 | mac[5]) == mac_suffix)
                                return;
        ck_abort_msg("%s is not announced from %04x", vip, mac_suffix);
}

double dataplane_fixture_metric(struct dataplane_fixture *b, const char *series)
{
        CLEANUP(buf_fini) struct buf page = {};
        const char *at;

        metrics_print(b->reg, &page);
        for (at = buf_str(&page); (at = strstr(at, series)); at++)
                if (at[-1] == '\n' && at[strlen(series)] == ' ')
                        return strtod(at + strlen(series), nullptr);
        return -1;
}

struct wanted_count {
        const char *series;
        double at_least;
};

static bool is_counted(struct dataplane_fixture *b, const void *arg)
{
        const struct wanted_count *wanted = arg;

        return dataplane_fixture_metric(b, wanted->series) >= wanted->at_least;
}

void dataplane_fixture_until_counted(struct dataplane_fixture *b, const char *series, double at_least)
{
        dataplane_fixture_until(b, is_counted, &(struct wanted_count){ series, at_least }, series);
}
