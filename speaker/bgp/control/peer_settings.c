/* SPDX-License-Identifier: Apache-2.0 */
/* Implements peer_settings.h. Pure: no I/O, clock or logging. */
#include "speaker/bgp/control/peer_settings.h"

#include <string.h>

constexpr int METALLB_RESTART_TIME_S = 120;

static enum bgp_restart restart_of(const struct bgppeer *p, const struct bgp_options *options)
{
        if (p->graceful_restart == BGPPEER_RESTART_ON)
                return BGP_RESTART_ALWAYS;
        if (p->graceful_restart == BGPPEER_RESTART_OFF)
                return BGP_RESTART_OFF;
        return options->graceful_restart ? BGP_RESTART_DEFAULT : BGP_RESTART_OFF;
}

static uint16_t restart_time_of(const struct bgppeer *p, const struct bgp_options *options)
{
        if (p->graceful_restart == BGPPEER_RESTART_ON)
                return MAX(options->restart_time_s, (uint16_t)METALLB_RESTART_TIME_S);
        return options->restart_time_s;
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

/* Returns what the mode makes of a text. The FRR modes write it into a line of FRR's configuration. */
static struct bgppeer_word read_as(const struct bgp_settings *s, const char *text)
{
        return s->frr_defaults ? bgppeer_word_of(text) : (struct bgppeer_word){ text, strlen(text) };
}

static int copy_device(
        char to[static BGP_SETTINGS_DEVICE_SIZE], struct bgppeer_word name, const char *field, struct err *e)
{
        if (name.len >= BGP_SETTINGS_DEVICE_SIZE)
                return err_set(e, ERR_TOO_BIG,
                        "spec.%s is longer than %d bytes; use the name that \"ip link\" shows on the node",
                        field, BGP_SETTINGS_DEVICE_SIZE - 1);
        memcpy(to, name.p, name.len);
        return 0;
}

static int copy_password(struct bgp_settings *s, struct bgppeer_word password, struct err *e)
{
        if (password.len > BGP_SETTINGS_PASSWORD_MAX)
                return err_set(e, ERR_TOO_BIG,
                        "the password is longer than %d bytes, the limit of TCP MD5; remove the white space around it",
                        BGP_SETTINGS_PASSWORD_MAX);
        memcpy(s->password, password.p, password.len);
        s->password_len = (uint8_t)password.len;
        return 0;
}

int bgp_peer_settings(struct bgp_settings *ret, const struct bgpconf_entry *peer,
        const struct bgp_options *options, struct err *e)
{
        static const enum bgp_remote_as remote_as[] = { [BGPPEER_ASN_FIXED] = BGP_REMOTE_AS_FIXED,
                [BGPPEER_ASN_INTERNAL] = BGP_REMOTE_AS_INTERNAL,
                [BGPPEER_ASN_EXTERNAL] = BGP_REMOTE_AS_EXTERNAL };
        const struct bgppeer *p = bgppeer_of(peer->active);
        int r;

        *ret = (struct bgp_settings){ .frr_defaults = options->mode != BGP_MODE_NATIVE,
                .address = p->address,
                .port = p->port,
                .source = p->source,
                .ebgp_multihop = p->multihop,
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
                .restart = restart_of(p, options),
                .restart_time_s = restart_time_of(p, options),
                .has_bfd = peer->peer.bfd != nullptr };
        if (peer->peer.bfd)
                ret->bfd = bfd_settings_of(peer->peer.bfd);
        r = copy_password(ret, read_as(ret, peer->peer.password), e);
        if (r == 0)
                r = copy_device(ret->interface, read_as(ret, p->interface), "interface", e);
        if (r == 0)
                r = copy_device(ret->vrf, read_as(ret, p->vrf), "vrf", e);
        return r;
}
