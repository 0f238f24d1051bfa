/* SPDX-License-Identifier: Apache-2.0 */
/* Implements peer_settings.h. Pure: no I/O, clock or logging. */
#include "speaker/bgp/control/peer_settings.h"

#include <string.h>

static enum bgp_restart restart_of(const struct bgppeer *p, const struct bgp_peer_defaults *defaults)
{
        if (p->graceful_restart == BGPPEER_RESTART_ON)
                return BGP_RESTART_ALWAYS;
        if (p->graceful_restart == BGPPEER_RESTART_OFF)
                return BGP_RESTART_OFF;
        return defaults->graceful_restart ? BGP_RESTART_DEFAULT : BGP_RESTART_OFF;
}

static struct bfd_settings bfd_settings_of(const struct bfdprofile *p)
{
        return (struct bfd_settings){ .receive_interval_ms = p->receive_ms,
                .transmit_interval_ms = p->transmit_ms,
                .echo_interval_ms = p->echo_ms,
                .detect_multiplier = p->detect_multiplier,
                .minimum_ttl = p->minimum_ttl,
                .echo_mode = p->echo_mode,
                .passive_mode = p->passive_mode };
}

static int copy_device(
        char to[static BGP_SETTINGS_DEVICE_SIZE], const char *name, const char *field, struct err *e)
{
        const size_t size = strlen(name) + 1;

        if (size > BGP_SETTINGS_DEVICE_SIZE)
                return err_set(e, ERR_TOO_BIG,
                        "spec.%s is longer than %d bytes; use the name that \"ip link\" shows on the node",
                        field, BGP_SETTINGS_DEVICE_SIZE - 1);
        memcpy(to, name, size);
        return 0;
}

int bgp_peer_settings(struct bgp_settings *ret, const struct bgpconf_entry *peer,
        const struct bgp_peer_defaults *defaults, struct err *e)
{
        static const enum bgp_remote_as remote_as[] = { [BGPPEER_ASN_FIXED] = BGP_REMOTE_AS_FIXED,
                [BGPPEER_ASN_INTERNAL] = BGP_REMOTE_AS_INTERNAL,
                [BGPPEER_ASN_EXTERNAL] = BGP_REMOTE_AS_EXTERNAL };
        const struct bgppeer *p = bgppeer_of(peer->active);
        const size_t password_len = strlen(peer->peer.password);
        int r;

        assert(password_len <= BGP_SETTINGS_PASSWORD_MAX); /* The decoders reject a longer one. */
        *ret = (struct bgp_settings){ .frr_defaults = defaults->mode != BGP_MODE_NATIVE,
                .address = p->address,
                .port = p->port,
                .source = p->source,
                .ebgp_multihop = p->multihop,
                .password_len = (uint8_t)password_len,
                .my_asn = p->my_asn,
                .local_asn = p->local_asn,
                .remote_as = remote_as[p->dynamic_asn],
                .peer_asn = p->peer_asn,
                .router_id = p->router_id,
                .dual_stack = p->dual_stack,
                .has_hold_time = p->has_hold_time,
                .hold_time_s = p->hold_time_s,
                .keepalive_time_s = p->keepalive_s,
                .connect_time_s = p->connect_time_s,
                .restart = restart_of(p, defaults),
                .has_bfd = peer->peer.bfd != NULL };
        memcpy(ret->password, peer->peer.password, ret->password_len);
        if (peer->peer.bfd)
                ret->bfd = bfd_settings_of(peer->peer.bfd);
        r = copy_device(ret->interface, p->interface, "interface", e);
        return r < 0 ? r : copy_device(ret->vrf, p->vrf, "vrf", e);
}
