/* SPDX-License-Identifier: Apache-2.0 */
/* Compares the settings of two peers. Pure: no I/O, clock or logging. */
#include "speaker/bgp/shared/settings.h"

#include <string.h>

#include "common/bgp/share.h"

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

static struct bgp_share_key share_key_of(const struct bgp_settings *s)
{
        return (struct bgp_share_key){ s->my_asn, s->local_asn, s->peer_asn, s->remote_as, s->ebgp_multihop,
                s->dual_stack, s->has_bfd, s->password, s->password_len };
}

bool bgp_settings_can_share(const struct bgp_settings *a, const struct bgp_settings *b)
{
        const struct bgp_share_key x = share_key_of(a), y = share_key_of(b);

        return bgp_settings_same_ends(a, b) && bgp_share_keys_equal(&x, &y);
}
