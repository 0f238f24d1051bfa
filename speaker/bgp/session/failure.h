/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* failure - names the likely cause of a session's failure, and its fix. Pure: no I/O, clock or logging. */
#include "speaker/bgp/session/policy.h"

enum bgp_connect_step {
        BGP_STEP_SOCKET,
        BGP_STEP_DEVICE,
        BGP_STEP_PASSWORD,
        BGP_STEP_SOURCE,
        BGP_STEP_CONNECT
};

struct bgp_failure bgp_failure_of(enum bgp_failure_kind kind, const char *fmt, ...) PRINTF_LIKE(2, 3);

/* @error is -errno, or 0 for the end of the stream. */
struct bgp_failure bgp_failure_connecting(
        const struct bgp_settings *s, enum bgp_connect_step step, int error);
struct bgp_failure bgp_failure_lost(int error);
struct bgp_failure bgp_failure_closed_at_once(const struct bgp_settings *s, const struct ip *local);
struct bgp_failure bgp_failure_other_daemon(const struct ip *local);

struct bgp_failure bgp_failure_received(const struct bgp_error *e, const struct bgp_open *sent);
struct bgp_failure bgp_failure_invalid_message(const struct bgp_error *e);
struct bgp_failure bgp_failure_wrong_as(const struct bgp_settings *s, uint32_t remote_asn);
struct bgp_failure bgp_failure_no_common_family(unsigned families);
struct bgp_failure bgp_failure_unsent(unsigned families, bool is_negotiated);

/* Returns whether @later is a usual consequence of @earlier, which happened @age_ms before. The status then keeps the
 * failure that explains more, and does not alternate between the two. */
bool bgp_failure_follows_from(enum bgp_failure_kind later, enum bgp_failure_kind earlier, uint64_t age_ms);
