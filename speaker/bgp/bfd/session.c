/* SPDX-License-Identifier: Apache-2.0 */
/* Implements session.h. */
#include "speaker/bgp/bfd/session.h"

constexpr unsigned US_PER_MS = 1000;
constexpr unsigned SLOW_INTERVAL_MS = 1000; /* The minimum in every state but Up (section 6.8.3). */
constexpr unsigned HANDOVER_INTERVAL_MS = 300;
constexpr int HANDOVER_DETECT_MULT = 255;
/* A new session listens this much longer than its receive interval, because the router may be slower. */
constexpr int LISTEN_MS = 3000;

static const struct bfd_packet no_remote = { .state = BFD_DOWN, .required_min_rx_us = 1 }; /* section 6.8.1 */

static bool hears_remote(const struct bfd_session *s)
{
        return s->remote.my_discr != 0;
}

static uint32_t shortest_tx_ms(const struct bfd_session *s)
{
        if (s->state != BFD_UP)
                return SLOW_INTERVAL_MS;
        return s->is_handed_over ? HANDOVER_INTERVAL_MS : 0;
}

/* Section 6.8.3: until the router has confirmed new intervals, the timers use the safer of old and new. */
static void start_poll_sequence(struct bfd_session *s)
{
        s->in_effect.desired_min_tx_us = MIN(s->in_effect.desired_min_tx_us, s->advertised.desired_min_tx_us);
        s->in_effect.required_min_rx_us =
                MAX(s->in_effect.required_min_rx_us, s->advertised.required_min_rx_us);
        /* If a sequence is running, the next Final may confirm only the older intervals. */
        s->finals_awaited = s->finals_awaited ? 2 : 1;
        s->has_news = true;
}

static void end_poll_sequence(struct bfd_session *s)
{
        s->finals_awaited = 0;
        s->in_effect = s->advertised;
}

static void update_intervals(struct bfd_session *s)
{
        const uint32_t shortest_ms = shortest_tx_ms(s);
        const struct bfd_intervals wanted = {
                .desired_min_tx_us = MAX(s->settings.transmit_interval_ms, shortest_ms) * US_PER_MS,
                .required_min_rx_us = s->settings.receive_interval_ms * US_PER_MS,
        };
        const bool have_changed = wanted.desired_min_tx_us != s->advertised.desired_min_tx_us ||
                wanted.required_min_rx_us != s->advertised.required_min_rx_us;

        s->advertised = wanted;
        if (s->state != BFD_UP)
                end_poll_sequence(s);
        else if (have_changed)
                start_poll_sequence(s);
}

static void enter(struct bfd_session *s, enum bfd_state state, enum bfd_diag diag)
{
        const bool is_requested = state == BFD_ADMIN_DOWN || s->remote.state == BFD_ADMIN_DOWN;

        if (state == s->state)
                return;
        if (state == BFD_UP)
                s->up_events++;
        if (s->state == BFD_UP) {
                s->down_events++;
                s->path_failures += !is_requested;
                s->failed_up_ms = s->confirmed_up_ms;
        }
        s->state = state;
        s->local_diag = diag;
        s->has_news = true;
        s->echo = (struct bfd_echo_state){};
        update_intervals(s);
}

void bfd_session_init(struct bfd_session *s, const struct bfd_settings *settings, uint64_t seed)
{
        *s = (struct bfd_session){
                .state = BFD_DOWN,
                .remote = no_remote,
                .may_resume = true,
                .silent_until_ms = BFD_NEVER,
                .rng = { seed },
        };
        s->local_discr = 1 + (uint32_t)rng_below(&s->rng, UINT32_MAX);
        bfd_session_configure(s, settings);
}

void bfd_session_start(struct bfd_session *s, uint64_t now_ms)
{
        if (s->may_resume)
                s->silent_until_ms = now_ms + s->settings.receive_interval_ms + LISTEN_MS;
}

void bfd_session_configure(struct bfd_session *s, const struct bfd_settings *settings)
{
        s->settings = *settings;
        update_intervals(s);
}

void bfd_session_hand_over(struct bfd_session *s)
{
        s->is_handed_over = true;
        s->has_news = true;
        update_intervals(s);
}

void bfd_session_admin_down(struct bfd_session *s)
{
        enter(s, BFD_ADMIN_DOWN, BFD_DIAG_ADMIN_DOWN);
}

/* Takes the place of the process that the router's first packet is meant for. */
static void resume(struct bfd_session *s)
{
        s->local_discr = s->remote.your_discr;
        if (s->remote.state != BFD_UP)
                return;
        /* That process may have asked the router for a longer interval. */
        s->in_effect.required_min_rx_us = LISTEN_MS * US_PER_MS;
        s->advertised = (struct bfd_intervals){};
        enter(s, BFD_UP, BFD_DIAG_NONE);
}

/* Section 6.2. */
static void follow_remote_state(struct bfd_session *s)
{
        static const enum bfd_state next[4][4] = {
                /* The columns are the remote states AdminDown, Down, Init and Up. */
                [BFD_DOWN] = { BFD_DOWN, BFD_INIT, BFD_UP, BFD_DOWN },
                [BFD_INIT] = { BFD_DOWN, BFD_INIT, BFD_UP, BFD_UP },
                [BFD_UP] = { BFD_DOWN, BFD_DOWN, BFD_UP, BFD_UP },
        };
        const enum bfd_state state = next[s->state][s->remote.state];

        if (state == BFD_DOWN)
                enter(s, state, BFD_DIAG_NEIGHBOR_SIGNALED_DOWN);
        else
                enter(s, state, state == BFD_UP ? BFD_DIAG_NONE : s->local_diag);
}

static void receive_final(struct bfd_session *s)
{
        if (s->finals_awaited > 1)
                s->finals_awaited--;
        else
                end_poll_sequence(s);
}

/* Section 6.8.6. */
bool bfd_session_receive(struct bfd_session *s, const struct bfd_packet *p, uint64_t now_ms)
{
        const bool has_other_discr = p->your_discr != 0 && p->your_discr != s->local_discr;
        const bool is_discarded = s->state == BFD_ADMIN_DOWN || (has_other_discr && !s->may_resume);

        if (is_discarded)
                return false;
        s->remote = *p;
        s->received_ms = now_ms;
        s->may_resume = false;
        s->silent_until_ms = 0;
        s->owes_final |= p->poll;
        if (p->final)
                receive_final(s);
        if (has_other_discr)
                resume(s);
        follow_remote_state(s);
        if (s->state == BFD_UP)
                s->confirmed_up_ms = now_ms;
        return true;
}

void bfd_session_receive_echo(struct bfd_session *s)
{
        s->echo.has_returned = s->state == BFD_UP;
        s->echo.unanswered = 0;
}

/* Section 6.8.4. */
static uint64_t detection_deadline(const struct bfd_session *s)
{
        const uint64_t interval_us = MAX(s->in_effect.required_min_rx_us, s->remote.desired_min_tx_us);

        return hears_remote(s) ? s->received_ms + s->remote.detect_mult * interval_us / US_PER_MS : BFD_NEVER;
}

uint32_t bfd_session_remote_detection_ms(const struct bfd_session *s)
{
        const uint32_t interval_us = MAX(s->advertised.desired_min_tx_us, s->remote.required_min_rx_us);

        return s->state == BFD_UP ? s->settings.detect_multiplier * (interval_us / US_PER_MS) : 0;
}

/* Section 6.8.7 allows 75 to 100 %. The upper tenth is left for the delay of the timer. */
static unsigned draw_interval_percent(struct bfd_session *s)
{
        return 75 + (unsigned)rng_below(&s->rng, 16);
}

static uint64_t jittered_ms(uint64_t interval_us, unsigned percent)
{
        return (interval_us * percent / 100 + US_PER_MS - 1) / US_PER_MS;
}

static bool sends_periodically(const struct bfd_session *s)
{
        const bool remote_demands = s->remote.demand && s->state == BFD_UP && s->remote.state == BFD_UP;

        if (s->remote.required_min_rx_us == 0)
                return false;
        return !remote_demands || s->finals_awaited > 0;
}

/* Section 6.8.7. */
static uint64_t packet_deadline(const struct bfd_session *s)
{
        const bool waits_for_remote = s->settings.passive_mode && !hears_remote(s);
        const bool is_urgent = s->owes_final || s->has_news;
        const uint32_t interval_us = MAX(s->in_effect.desired_min_tx_us, s->remote.required_min_rx_us);
        const uint64_t periodic_ms = s->sent_ms + jittered_ms(interval_us, s->interval_percent);

        if (waits_for_remote)
                return BFD_NEVER;
        if (is_urgent)
                return s->silent_until_ms;
        return sends_periodically(s) ? MAX(periodic_ms, s->silent_until_ms) : BFD_NEVER;
}

/* Section 6.8.9. */
static uint64_t echo_deadline(const struct bfd_session *s)
{
        const bool is_agreed = s->settings.echo_mode && s->remote.required_min_echo_rx_us != 0;
        const bool is_active = is_agreed && s->can_send_echo && s->state == BFD_UP;

        return is_active ? s->echo.next_ms : BFD_NEVER;
}

uint64_t bfd_session_deadline(const struct bfd_session *s)
{
        const uint64_t detection_ms = detection_deadline(s);
        const uint64_t packet_ms = packet_deadline(s);
        const uint64_t echo_ms = echo_deadline(s);
        const uint64_t send_ms = MIN(packet_ms, echo_ms);

        return MIN(detection_ms, send_ms);
}

void bfd_session_expire(struct bfd_session *s, uint64_t now_ms)
{
        /* Section 6.8.5. Counting packets instead of time keeps a stall of this process from failing. */
        const bool echoes_are_lost =
                s->echo.has_returned && s->echo.unanswered >= s->settings.detect_multiplier;
        const bool echo_has_failed = echoes_are_lost && now_ms >= echo_deadline(s);

        if (echo_has_failed)
                enter(s, BFD_DOWN, BFD_DIAG_ECHO_FAILED);
        if (now_ms < detection_deadline(s))
                return;
        s->remote = no_remote;
        if (s->state != BFD_ADMIN_DOWN)
                enter(s, BFD_DOWN, BFD_DIAG_DETECTION_TIME_EXPIRED);
}

bool bfd_session_next_packet(struct bfd_session *s, uint64_t now_ms, struct bfd_packet *ret)
{
        const bool asks_to_wait = s->is_handed_over && s->state == BFD_UP;

        if (now_ms < packet_deadline(s))
                return false;
        *ret = (struct bfd_packet){
                .state = s->state,
                .diag = (uint8_t)s->local_diag,
                .poll = s->finals_awaited > 0 && !s->owes_final,
                .final = s->owes_final,
                .control_plane_independent = s->settings.control_plane_independent,
                .detect_mult = asks_to_wait ? HANDOVER_DETECT_MULT : s->settings.detect_multiplier,
                .my_discr = s->local_discr,
                .your_discr = s->remote.my_discr,
                .desired_min_tx_us = s->advertised.desired_min_tx_us,
                .required_min_rx_us = s->advertised.required_min_rx_us,
                .required_min_echo_rx_us = s->loops_echo_back ? s->settings.echo_interval_ms * US_PER_MS : 0,
        };
        if (s->owes_final) {
                s->owes_final = false;
                return true;
        }
        s->has_news = false;
        s->sent_ms = now_ms;
        s->interval_percent = draw_interval_percent(s);
        return true;
}

bool bfd_session_next_echo(struct bfd_session *s, uint64_t now_ms)
{
        const uint32_t interval_us =
                MAX(s->settings.echo_interval_ms * US_PER_MS, s->remote.required_min_echo_rx_us);
        const uint64_t due_ms = echo_deadline(s);

        if (due_ms == BFD_NEVER)
                s->echo = (struct bfd_echo_state){};
        if (now_ms < due_ms)
                return false;
        s->echo.unanswered++;
        s->echo.next_ms = now_ms + jittered_ms(interval_us, draw_interval_percent(s));
        return true;
}

void bfd_settings_merge(struct bfd_settings *s, const struct bfd_settings *other)
{
        s->receive_interval_ms = MIN(s->receive_interval_ms, other->receive_interval_ms);
        s->transmit_interval_ms = MIN(s->transmit_interval_ms, other->transmit_interval_ms);
        s->echo_interval_ms = MIN(s->echo_interval_ms, other->echo_interval_ms);
        s->detect_multiplier = MIN(s->detect_multiplier, other->detect_multiplier);
        s->minimum_ttl = MIN(s->minimum_ttl, other->minimum_ttl);
        s->echo_mode |= other->echo_mode;
        s->passive_mode &= other->passive_mode;
        s->control_plane_independent |= other->control_plane_independent;
}
