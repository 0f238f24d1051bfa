/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* mode - MetalLB's three BGP modes. A speaker takes its default LOCAL_PREF and TTL from the mode that the
 * installation had, so that it shares the traffic with MetalLB's speakers. Pure: no I/O, clock or logging. */
#include "common/base/base.h"

enum bgp_mode { BGP_MODE_NATIVE, BGP_MODE_FRR, BGP_MODE_FRR_K8S };

/* Parses a value of METALLB_BGP_TYPE. nullptr and "" mean native. Returns 0 or ERR_MALFORMED. */
int bgp_mode_parse(enum bgp_mode *ret, const char *text) MUST_CHECK;
const char *bgp_mode_name(enum bgp_mode mode); /* "native", "frr" or "frr-k8s". */
