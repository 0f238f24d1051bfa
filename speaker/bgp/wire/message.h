/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* message - the message header (RFC 4271 section 4.1), KEEPALIVE, NOTIFICATION and ROUTE-REFRESH (RFC 2918).
 * Pure: no I/O, clock or logging.
 *
 * In this folder, an encoder appends one whole message, and a decoder takes the body that follows the header. A decoder
 * that fails returns ERR_MALFORMED and the error to send to the router. */
#include "speaker/bgp/shared/status.h"
#include "speaker/bgp/wire/error.h"
#include "speaker/bgp/wire/octets.h"

constexpr int BGP_HEADER_LEN = 19;
constexpr int BGP_MESSAGE_MAX = 4096;
constexpr int BGP_SAFI_UNICAST = 1;
constexpr int BGP_AS_TRANS = 23456;

enum bgp_message_type { BGP_OPEN = 1, BGP_UPDATE, BGP_NOTIFICATION, BGP_KEEPALIVE, BGP_ROUTE_REFRESH };

struct bgp_message {
        enum bgp_message_type type;
        struct bgp_reader body; /* At least as long as the fixed fields of the type. */
};

struct bgp_framer { /* Cuts the TCP stream into messages. Starts zeroed. */
        size_t len;
        uint8_t octets[BGP_MESSAGE_MAX];
};

/* Consumes @input up to the end of a message. Returns 1 with a message that is valid until the next call, 0 if
 * @input is used up first, or ERR_MALFORMED. */
int bgp_framer_next(struct bgp_framer *f, struct bgp_reader *input, struct bgp_message *ret,
        struct bgp_error *e) MUST_CHECK;

size_t bgp_message_begin(struct buf *out, enum bgp_message_type type); /* Returns the message's offset. */
void bgp_message_end(struct buf *out, size_t start);

void bgp_keepalive_encode(struct buf *out);
void bgp_notification_encode(struct buf *out, const struct bgp_error *e);
struct bgp_error bgp_notification_decode(struct bgp_reader body); /* Unwraps a Hard Reset. */
/* Returns the requested bgp_afi, or 0 to ignore. */
unsigned bgp_route_refresh_decode(struct bgp_reader body);

unsigned bgp_unicast_afi(uint32_t afi, uint32_t safi); /* Returns a bgp_afi, or 0 for any other family. */
enum bgp_afi bgp_afi_of(const struct ip *ip);
uint16_t bgp_two_octet_as(uint32_t asn); /* Returns AS_TRANS if @asn needs four octets (RFC 6793). */
