/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* peer_settings - translates a resolved BGPPeer into the settings of its session. Pure: no I/O, clock or logging. */
#include "common/bgp/config.h"
#include "common/bgp/mode.h"
#include "speaker/bgp/shared/settings.h"

struct bgp_peer_defaults {
        enum bgp_mode mode;
        bool graceful_restart; /* --bgp-graceful-restart */
};

/* Translates the version of @peer that is in effect. Returns 0, or ERR_TOO_BIG with a message. */
int bgp_peer_settings(struct bgp_settings *ret, const struct bgpconf_entry *peer,
        const struct bgp_peer_defaults *defaults, struct err *e) MUST_CHECK;
