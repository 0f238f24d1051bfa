/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* announcer - announces Services to routers by BGP. This is all that the speaker's main() knows of that protocol.
 *
 * sources.h resolves the BGP objects, routes.h puts each Service's routes into the table (prefixes.h), and peers.h passes
 * the changes to the BGP thread. Until a BGPPeer exists, the announcer costs one watch. */
#include "speaker/bgp/control/options.h"
#include "speaker/control/announcer.h"

struct bgp_announcer;

struct bgp_announcer *bgp_announcer_new(const struct bgp_options *options);
struct bgp_announcer *bgp_announcer_free(struct bgp_announcer *b); /* Call this after the loop has ended. */

struct control_announcer bgp_announcer_interface(struct bgp_announcer *b);
bool bgp_announcer_is_alive(const struct bgp_announcer *b, struct buf *why);
