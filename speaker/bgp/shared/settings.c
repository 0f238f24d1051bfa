/* SPDX-License-Identifier: Apache-2.0 */
/* Compares the settings of two peers. Pure: no I/O, clock or logging. */
#include "speaker/bgp/shared/settings.h"

#include <string.h>

bool bgp_settings_same_ends(const struct bgp_settings *a, const struct bgp_settings *b)
{
        const bool same_router = ip_equal(&a->address, &b->address) && a->port == b->port;
        const bool same_devices = strcmp(a->interface, b->interface) == 0 && strcmp(a->vrf, b->vrf) == 0;

        return same_router && same_devices && ip_equal(&a->source, &b->source);
}

bool bgp_settings_same_password(const struct bgp_settings *a, const struct bgp_settings *b)
{
        return a->password_len == b->password_len && memcmp(a->password, b->password, a->password_len) == 0;
}

bool bgp_settings_can_share(const struct bgp_settings *a, const struct bgp_settings *b)
{
        const bool same_local_as = a->my_asn == b->my_asn && a->local_asn == b->local_asn;
        const bool same_remote_as = a->remote_as == b->remote_as && a->peer_asn == b->peer_asn;
        const bool same_features = a->ebgp_multihop == b->ebgp_multihop && a->dual_stack == b->dual_stack &&
                a->has_bfd == b->has_bfd;

        return bgp_settings_same_ends(a, b) && bgp_settings_same_password(a, b) && same_local_as &&
                same_remote_as && same_features;
}
