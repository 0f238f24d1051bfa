/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* bgp_trace - describes the messages of a BGP speaker as text, and has the values that its tests start from. */
#include "speaker/bgp/shared/settings.h"
#include "speaker/bgp/wire/open.h"

#define BGP_MARKER "ffffffffffffffffffffffffffffffff "

struct bgp_trace { /* Starts zeroed. */
        struct bgp_framer framer;
        /* Such as "OPEN KEEPALIVE +10.0.0.1/32+10.0.0.2/32 -10.0.0.3/32 EOR4 NOTIFICATION(6/2)". */
        struct buf text;
        struct bgp_open open; /* The latest one. */
        struct bgp_error notification;
        unsigned updates, announced, withdrawn;
};

/* An invalid message fails the test. */
void bgp_trace_add(struct bgp_trace *t, const void *data, size_t len);

struct ip_prefix bgp_test_prefix(const char *text);
struct ip_prefix bgp_test_host_route(unsigned number); /* 10.0.0.0/32 plus @number */
/* eBGP from AS 64500 to AS 64501 at 192.0.2.1, in native mode. */
struct bgp_settings bgp_test_settings(void);
struct bgp_open bgp_test_router_open(void); /* That router's OPEN, with every capability. */
