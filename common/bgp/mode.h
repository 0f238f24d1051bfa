/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* mode - MetalLB's three BGP modes, and the defaults in which they differ. A speaker follows the mode that the
 * installation had, so that it shares the traffic with MetalLB's speakers. Pure: no I/O, clock or logging. */
#include "common/base/base.h"

enum bgp_mode { BGP_MODE_NATIVE, BGP_MODE_FRR, BGP_MODE_FRR_K8S };

/* Parses a value of METALLB_BGP_TYPE. NULL and "" mean native. Returns 0 or ERR_MALFORMED. */
int bgp_mode_parse(enum bgp_mode *ret, const char *text) MUST_CHECK;
const char *bgp_mode_name(enum bgp_mode mode); /* "native", "frr" or "frr-k8s". */

/* Returns the LOCAL_PREF to send over iBGP for an advertisement whose localPref is @configured. */
uint32_t bgp_mode_local_pref(enum bgp_mode mode, uint32_t configured);
/* Returns the TTL of a session's packets, or 0 for the system's default. */
uint8_t bgp_mode_ttl(enum bgp_mode mode, bool is_internal, bool multihop);
