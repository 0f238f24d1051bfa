/* SPDX-License-Identifier: Apache-2.0 */
/* Implements share.h. Pure: no I/O, clock or logging. */
#include "common/bgp/share.h"

#include <string.h>

bool bgp_share_keys_equal(const struct bgp_share_key *a, const struct bgp_share_key *b)
{
        const bool same_local_as = a->my_asn == b->my_asn && a->local_asn == b->local_asn;
        const bool same_remote_as = a->dynamic_asn == b->dynamic_asn && a->peer_asn == b->peer_asn;
        const bool same_features =
                a->multihop == b->multihop && a->dual_stack == b->dual_stack && a->has_bfd == b->has_bfd;
        const bool same_password =
                a->password_len == b->password_len && memcmp(a->password, b->password, a->password_len) == 0;

        return same_local_as && same_remote_as && same_features && same_password;
}
