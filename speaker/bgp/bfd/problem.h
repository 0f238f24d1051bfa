/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* problem - explains to the user why a BFD session is not healthy. Pure: no I/O, clock or logging. */
#include "speaker/bgp/bfd/session.h"

/* What the sockets have observed. Each error is 0 or -errno. */
struct bfd_observations {
        bool multihop;
        int socket_error, echo_error;
        int refused_ttl; /* The TTL of the router's last packet if that was too low, or else 0. */
        uint64_t opened_ms;
};

/* Writes the text of bfd_status.problem. */
void bfd_problem_describe(char out[static BFD_PROBLEM_MAX], const struct bfd_session *s,
        const struct bfd_observations *o, uint64_t now_ms);
