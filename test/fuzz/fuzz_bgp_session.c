/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the state machine of a BGP session with a sequence of events, each an octet and its argument. The speaker must
 * send only valid messages, end up with all routes sent, and never stop retrying. */
#include <errno.h>

#include "speaker/bgp/session/session.h"
#include "test/fuzz/require.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum {
        ADVANCE,
        OCTETS,
        MESSAGE,
        TICK,
        ROUTE,
        OUTPUT,
        CONFIGURE,
        LINK,
        DISCONNECT,
        BFD_FAILS,
        COMPLETE,
        N_EVENTS
};

struct run {
        struct bgp_session *s;
        struct bgp_reader input;
        uint64_t now;
};

static struct ip address(bool is_ipv6, uint8_t number)
{
        return (struct ip){ is_ipv6 ? IP_V6 : IP_V4, { 32, number } };
}

static struct bgp_settings settings_of(uint8_t bits)
{
        return (struct bgp_settings){ .address = address(bits & 1, 1),
                .dual_stack = bits & 2,
                .my_asn = bits & 4 ? 1 : 70000,
                .peer_asn = 1,
                .has_hold_time = bits & 8,
                .hold_time_s = bits & 16,
                .keepalive_time_s = bits & 32,
                .restart = (bits >> 6) % 3 };
}

static struct bgp_link link_of(const struct run *r, uint8_t bits)
{
        bool is_ipv6 = bgp_session_settings(r->s)->address.family == IP_V6;
        struct bgp_link link = { .local = address(is_ipv6, 2), .default_router_id = 2 };

        if (bits & 1)
                link.other_family = address(!is_ipv6, bits);
        if (bits & 2)
                link.link_local = address(true, 3);
        return link;
}

static size_t check_output(struct run *r)
{
        CLEANUP(buf_fini) struct buf out = {};
        enum bgp_fsm_state state = bgp_session_state(r->s);
        struct bgp_framer framer = {};
        struct bgp_reader sent;
        struct bgp_message m;
        struct bgp_error e;

        bgp_session_output(r->s, &out, r->now);
        sent = (struct bgp_reader){ .p = (const uint8_t *)out.p, .len = out.len };
        while (sent.len > 0) {
                require(bgp_framer_next(&framer, &sent, &m, &e) == 1);
                require((m.type == BGP_NOTIFICATION) == (state == BGP_FSM_IDLE));
                if (m.type == BGP_UPDATE)
                        require(state == BGP_FSM_ESTABLISHED && bgp_update_check(m.body, &e) == 0);
        }
        return out.len;
}

static void receive(struct run *r, const void *data, size_t len)
{
        if (bgp_session_state(r->s) >= BGP_FSM_OPEN_SENT)
                bgp_session_receive(r->s, data, len, r->now);
}

/* Adds a valid header, unless @type is 0. */
static void receive_input(struct run *r, uint8_t type)
{
        CLEANUP(buf_fini) struct buf data = {};
        struct bgp_reader body = bgp_read_sized(&r->input, 1);

        if (type == 0) {
                receive(r, body.p, body.len);
                return;
        }
        (void)bgp_message_begin(&data, type);
        buf_add(&data, body.p, body.len);
        bgp_message_end(&data, 0);
        receive(r, data.p, data.len);
}

static void tick(struct run *r)
{
        uint64_t deadline = bgp_session_deadline(r->s);

        if (deadline != BGP_SESSION_NEVER)
                r->now = MAX(r->now, deadline);
        bgp_session_tick(r->s, r->now);
}

/* Does what a healthy router would do next. */
static void advance(struct run *r, uint8_t bits)
{
        CLEANUP(buf_fini) struct buf data = {};
        const struct bgp_link link = link_of(r, bits);
        const struct bgp_open open = { 1, bits & 32, 1,
                { .families = bits & 3,
                        .extended_next_hop = bits & 4,
                        .four_octet_as = bits & 8,
                        .graceful_restart = bits & 16 } };

        switch (bgp_session_state(r->s)) {
        case BGP_FSM_IDLE: tick(r); return;
        case BGP_FSM_CONNECT: bgp_session_connected(r->s, &link, r->now); return;
        case BGP_FSM_OPEN_SENT: bgp_open_encode(&data, &open); break;
        default: bgp_keepalive_encode(&data); break;
        }
        receive(r, data.p, data.len);
}

static void set_route(struct run *r, uint8_t bits)
{
        static const uint32_t numbers[BGP_ATTRIBUTES_COMMUNITIES_MAX];
        const struct ip_prefix prefix = { address(bits & 1, bits & 14), 16 };
        const struct bgp_attributes attributes = { bits & 16, bits & 16, bits & 64 ? 10 : 0, bits & 64,
                numbers, bits & 64, numbers, bits & 32 };

        bgp_session_set_route(r->s, &prefix, bits & 128 ? nullptr : &attributes);
}

static void step(struct run *r)
{
        uint32_t event = bgp_read(&r->input, 1) % N_EVENTS;
        uint8_t bits = (uint8_t)bgp_read(&r->input, 1);
        const struct bgp_settings settings = settings_of(bits);
        const struct bgp_link link = link_of(r, bits);

        switch (event) {
        case ADVANCE: advance(r, bits); break;
        case OCTETS: receive_input(r, 0); break;
        case MESSAGE: receive_input(r, bits); break;
        case TICK: tick(r); break;
        case ROUTE: set_route(r, bits); break;
        case OUTPUT: (void)check_output(r); break;
        case CONFIGURE: bgp_session_configure(r->s, &settings, r->now); break;
        case LINK:
                if (bgp_session_state(r->s) == BGP_FSM_ESTABLISHED)
                        bgp_session_set_link(r->s, &link);
                break;
        case DISCONNECT:
                if (bgp_session_state(r->s) != BGP_FSM_IDLE)
                        bgp_session_disconnected(r->s, -ECONNRESET, r->now);
                break;
        case BFD_FAILS: bgp_session_bfd_down(r->s, r->now + bits, r->now); break;
        default: bgp_session_set_complete(r->s); break;
        }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
        const struct bgp_settings settings = settings_of(0);
        struct run r = { bgp_session_new(&settings, 1), { .p = data, .len = size }, 1 };
        struct bgp_session_status status;

        while (r.input.len > 0) {
                step(&r);
                if (bgp_session_state(r.s) != BGP_FSM_IDLE)
                        continue;
                (void)check_output(&r);
                require(bgp_session_deadline(r.s) <= r.now + 30000);
        }
        while (check_output(&r) > 0)
                continue;
        bgp_session_get_status(r.s, &status);
        if (status.state == BGP_FSM_ESTABLISHED)
                require((status.prefixes_sent == status.prefixes_wanted) ==
                        (status.unsent.kind == BGP_FAILURE_NONE));
        else
                require(bgp_session_deadline(r.s) != BGP_SESSION_NEVER);
        bgp_session_stop(r.s, size % 4);
        (void)check_output(&r);
        (void)bgp_session_free(r.s);
        return 0;
}
