/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* share - the rule for when two BGPPeers for one router share a session. The speaker applies it, and the configuration
 * warns about peers that fail it. Pure: no I/O, clock or logging. */
#include "common/base/base.h"

struct bgp_share_key { /* All that decides whether a session comes up, and what it can carry. */
        uint32_t my_asn, local_asn, peer_asn;
        unsigned dynamic_asn;
        bool multihop, dual_stack, has_bfd;
        const void *password; /* Not nullptr. */
        size_t password_len;
};

bool bgp_share_keys_equal(const struct bgp_share_key *a, const struct bgp_share_key *b);
