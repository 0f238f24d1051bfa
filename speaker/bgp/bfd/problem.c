/* SPDX-License-Identifier: Apache-2.0 */
/* Implements problem.h. */
#include "speaker/bgp/bfd/problem.h"

#include <errno.h>
#include <stdio.h>

#include "common/base/err.h"

/* The time that a session may take to come up, besides its receive interval. */
constexpr int STARTUP_MS = 10000;
constexpr int ECHO_ATTEMPTS = 20;

#define SAY(out, ...) ((void)snprintf(out, BFD_PROBLEM_MAX, __VA_ARGS__))

static void describe_socket(char *out, const struct bfd_observations *o)
{
        if (o->socket_error == -EADDRINUSE)
                SAY(out,
                        "UDP port %d is in use, so BFD cannot start; stop the other BFD daemon on the node, such as "
                        "FRR's bfdd. The speaker keeps trying",
                        bfd_control_port(o->multihop));
        else
                SAY(out,
                        "cannot open a BFD socket: %s; check the node's route to the router, and spec.sourceAddress "
                        "and spec.vrf of the BGPPeer",
                        err_name(o->socket_error));
}

static void describe_echo(char *out, const struct bfd_session *s, const struct bfd_observations *o)
{
        const bool never_returns = !s->echo.has_returned && s->echo.unanswered >= ECHO_ATTEMPTS;

        if (o->echo_error)
                SAY(out,
                        "cannot open a socket for BFD echo packets: %s; give the speaker the capability NET_RAW, or "
                        "turn off spec.echoMode of the BFDProfile",
                        err_name(o->echo_error));
        else if (never_returns)
                SAY(out,
                        "the router does not return BFD echo packets, so only control packets detect a failure; let "
                        "the router forward UDP port 3785, or turn off spec.echoMode of the BFDProfile");
}

static void describe_ttl(char *out, const struct bfd_observations *o)
{
        SAY(out, "the router's BFD packets arrive with the TTL %d, which is too low; %s", o->refused_ttl,
                o->multihop ? "lower spec.minimumTtl of the BFDProfile"
                            : "single-hop BFD requires 255, so use multihop on both ends");
}

static void describe_failure(char *out, const struct bfd_session *s)
{
        static const char *const causes[] = {
                [BFD_DIAG_DETECTION_TIME_EXPIRED] = "the router's BFD packets have stopped",
                [BFD_DIAG_ECHO_FAILED] = "BFD echo packets have stopped returning",
                [BFD_DIAG_NEIGHBOR_SIGNALED_DOWN] = "the router has declared the BFD session down",
        };

        assert(s->local_diag < ARRAY_LEN(causes) && causes[s->local_diag]);
        SAY(out, "%s; check the link and the router, or raise the intervals of the BFDProfile",
                causes[s->local_diag]);
}

static void describe_no_start(char *out, const struct bfd_session *s, const struct bfd_observations *o)
{
        if (s->state == BFD_INIT)
                SAY(out,
                        "the router sends BFD packets but does not accept the node's; allow UDP port %d from the node "
                        "to the router",
                        bfd_control_port(o->multihop));
        else
                SAY(out,
                        "the router sends no BFD packets; enable %s%s BFD without authentication for this node on the "
                        "router, and allow UDP port %d",
                        s->settings.passive_mode ? "active " : "", o->multihop ? "multihop" : "single-hop",
                        bfd_control_port(o->multihop));
}

void bfd_problem_describe(char out[static BFD_PROBLEM_MAX], const struct bfd_session *s,
        const struct bfd_observations *o, uint64_t now_ms)
{
        out[0] = '\0';
        if (o->socket_error)
                describe_socket(out, o);
        else if (s->state == BFD_UP)
                describe_echo(out, s, o);
        else if (o->refused_ttl)
                describe_ttl(out, o);
        else if (s->remote.state == BFD_ADMIN_DOWN)
                SAY(out,
                        "the router has shut down the BFD session; enable it there, or remove spec.bfdProfile from the BGPPeer");
        else if (s->down_events > 0)
                describe_failure(out, s);
        else if (now_ms >= o->opened_ms + s->settings.receive_interval_ms + STARTUP_MS)
                describe_no_start(out, s, o);
}
