/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* error - the content of a NOTIFICATION (RFC 4271 section 4.5), and its text. Pure: no I/O, clock or logging. */
#include "common/base/buf.h"

enum bgp_error_code { /* The Error Code in the high octet, and the Error Subcode in the low one. */
        BGP_ERROR_NOT_SYNCHRONIZED = 0x0101,
        BGP_ERROR_BAD_MESSAGE_LENGTH = 0x0102,
        BGP_ERROR_BAD_MESSAGE_TYPE = 0x0103,
        BGP_ERROR_MALFORMED_OPEN = 0x0200,
        BGP_ERROR_UNSUPPORTED_VERSION = 0x0201,
        BGP_ERROR_BAD_PEER_AS = 0x0202,
        BGP_ERROR_BAD_IDENTIFIER = 0x0203,
        BGP_ERROR_UNSUPPORTED_PARAMETER = 0x0204,
        BGP_ERROR_UNACCEPTABLE_HOLD_TIME = 0x0206,
        BGP_ERROR_UNSUPPORTED_CAPABILITY = 0x0207,
        BGP_ERROR_MALFORMED_ATTRIBUTE_LIST = 0x0301,
        BGP_ERROR_HOLD_TIMER_EXPIRED = 0x0400,
        BGP_ERROR_UNEXPECTED_IN_OPEN_SENT = 0x0501, /* RFC 6608 */
        BGP_ERROR_UNEXPECTED_IN_OPEN_CONFIRM = 0x0502,
        BGP_ERROR_UNEXPECTED_IN_ESTABLISHED = 0x0503,
        BGP_CEASE_MAXIMUM_PREFIXES = 0x0601, /* RFC 4486 */
        BGP_CEASE_SHUTDOWN = 0x0602,
        BGP_CEASE_PEER_DECONFIGURED = 0x0603,
        BGP_CEASE_RESET = 0x0604,
        BGP_CEASE_CONNECTION_REJECTED = 0x0605,
        BGP_CEASE_CONFIGURATION_CHANGE = 0x0606,
        BGP_CEASE_COLLISION = 0x0607,
        BGP_CEASE_HARD_RESET = 0x0609, /* RFC 8538 */
        BGP_CEASE_BFD_DOWN = 0x060a, /* RFC 9384 */
        BGP_ERROR_SEND_HOLD_TIMER_EXPIRED = 0x0800, /* RFC 9687 */
};

struct bgp_error {
        uint16_t code; /* An enum bgp_error_code, or any other number from a router. */
        uint16_t data_len;
        uint8_t data[256]; /* Holds the longest Shutdown Communication. Further data is dropped. */
};

/* Fills @e and returns ERR_MALFORMED. */
int bgp_error_set(struct bgp_error *e, uint16_t code, const void *data, size_t len);
/* Returns an Administrative Shutdown with a Shutdown Communication (RFC 9003) of at most 128 bytes. */
struct bgp_error bgp_error_shutdown(const char *reason);
/* Appends text such as: 6/2 (Cease, Administrative Shutdown): "maintenance". Control characters and invalid UTF-8
 * in the router's words become '?'. */
void bgp_error_describe(struct buf *out, const struct bgp_error *e);
