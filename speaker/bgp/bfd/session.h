/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* session - the state machine of one BFD session in asynchronous mode, with the Echo function. Section
 * numbers and the names of variables are those of RFC 5880. Pure: no I/O, clock or logging.
 *
 * After each input and at bfd_session_deadline(), call bfd_session_expire(), and send what
 * bfd_session_next_echo() and bfd_session_next_packet() ask for.
 *
 * The handover is an addition to the RFC. A speaker that exits announces a long Detection Time. The next one
 * listens before it sends, because a packet in the state Down would end the session. The router's next packet
 * has both discriminators, with which the session resumes in the state Up. */
#include "common/base/rng.h"
#include "speaker/bgp/bfd/packet.h"

constexpr uint64_t BFD_NEVER = UINT64_MAX;

struct bfd_intervals {
        uint32_t desired_min_tx_us, required_min_rx_us;
};

struct bfd_echo_state {
        uint64_t next_ms;
        unsigned unanswered;
        /* Lost Echo packets prove a failure only after one has returned, because a router may filter all. */
        bool has_returned;
};

struct bfd_session {
        struct bfd_settings settings;
        bool can_send_echo, loops_echo_back; /* The caller sets these two, and only reads the others. */

        enum bfd_state state;
        enum bfd_diag local_diag;
        uint32_t local_discr;
        /* The router's last packet, which holds the RFC's bfd.Remote* variables. my_discr is 0 if no packet
         * has arrived within the Detection Time. */
        struct bfd_packet remote;
        /* The intervals in the packets, and those of the timers. They differ during a Poll Sequence. */
        struct bfd_intervals advertised, in_effect;
        unsigned finals_awaited;
        bool owes_final, has_news;
        bool may_resume, is_handed_over;
        uint64_t silent_until_ms, received_ms, sent_ms;
        unsigned interval_percent; /* The jitter of the next periodic packet. */
        struct bfd_echo_state echo;
        struct rng rng;

        uint64_t up_events, down_events;
        uint64_t path_failures; /* Down events that neither end has asked for (RFC 5882 section 3.2). */
        /* When the last packet arrived that left the session Up; and that time as of the last Down event. */
        uint64_t confirmed_up_ms, failed_up_ms;
};

/* The session is silent until bfd_session_start(). */
void bfd_session_init(struct bfd_session *s, const struct bfd_settings *settings, uint64_t seed);
/* Call this once packets can be received. */
void bfd_session_start(struct bfd_session *s, uint64_t now_ms);
void bfd_session_configure(struct bfd_session *s, const struct bfd_settings *settings);
void bfd_session_hand_over(struct bfd_session *s);
void bfd_session_admin_down(struct bfd_session *s);

/* Processes a packet from the router's address. Returns false if it belongs to another session. */
bool bfd_session_receive(struct bfd_session *s, const struct bfd_packet *p, uint64_t now_ms);
void bfd_session_receive_echo(struct bfd_session *s);

/* Returns the router's Detection Time for this session, or 0 unless the session is Up. */
uint32_t bfd_session_remote_detection_ms(const struct bfd_session *s);
uint64_t bfd_session_deadline(const struct bfd_session *s);
/* Takes the session down if the Detection Time has passed. Deliver all waiting packets first. */
void bfd_session_expire(struct bfd_session *s, uint64_t now_ms);
/* Each returns true if a packet must be sent now. */
bool bfd_session_next_packet(struct bfd_session *s, uint64_t now_ms, struct bfd_packet *ret);
bool bfd_session_next_echo(struct bfd_session *s, uint64_t now_ms);

/* Changes @s to detect a failure at least as soon as @other, and to accept every packet that @other does. */
void bfd_settings_merge(struct bfd_settings *s, const struct bfd_settings *other);
