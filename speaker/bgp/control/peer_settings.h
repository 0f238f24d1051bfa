/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* peer_settings - translates a resolved BGPPeer into the settings of its session. Pure: no I/O, clock or logging. */
#include "common/bgp/config.h"
#include "speaker/bgp/control/options.h"
#include "speaker/bgp/shared/settings.h"

/* Translates the version of @peer that is in effect. Returns 0, or ERR_TOO_BIG with a message. */
int bgp_peer_settings(struct bgp_settings *ret, const struct bgpconf_entry *peer,
        const struct bgp_options *options, struct err *e) MUST_CHECK;
