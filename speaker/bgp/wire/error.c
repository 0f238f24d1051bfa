/* SPDX-License-Identifier: Apache-2.0 */
/* The content of a NOTIFICATION, and IANA's names for its codes. Pure: no I/O, clock or logging. */
#include "speaker/bgp/wire/error.h"

#include <string.h>

#include "common/base/err.h"

constexpr int COMMUNICATION_MAX = 128; /* The limit of routers that follow the older RFC 8203. */

/* Indexed by code and subcode. Subcode 0 has the name of the code. */
static const char *const names[][12] = {
        [1] = { "Message Header Error", "Connection Not Synchronized", "Bad Message Length",
                "Bad Message Type" },
        [2] = { "OPEN Message Error", "Unsupported Version Number", "Bad Peer AS", "Bad BGP Identifier",
                "Unsupported Optional Parameter", "Authentication Failure", "Unacceptable Hold Time",
                "Unsupported Capability", [11] = "Role Mismatch" },
        [3] = { "UPDATE Message Error", "Malformed Attribute List", "Unrecognized Well-known Attribute",
                "Missing Well-known Attribute", "Attribute Flags Error", "Attribute Length Error",
                "Invalid ORIGIN Attribute", "AS Routing Loop", "Invalid NEXT_HOP Attribute",
                "Optional Attribute Error", "Invalid Network Field", "Malformed AS_PATH" },
        [4] = { "Hold Timer Expired" },
        [5] = { "Finite State Machine Error", "Unexpected Message in OpenSent",
                "Unexpected Message in OpenConfirm", "Unexpected Message in Established" },
        [6] = { "Cease", "Maximum Number of Prefixes Reached", "Administrative Shutdown",
                "Peer De-configured", "Administrative Reset", "Connection Rejected",
                "Other Configuration Change", "Connection Collision Resolution", "Out of Resources",
                "Hard Reset", "BFD Down" },
        [7] = { "ROUTE-REFRESH Message Error", "Invalid Message Length" },
        [8] = { "Send Hold Timer Expired" },
};

int bgp_error_set(struct bgp_error *e, uint16_t code, const void *data, size_t len)
{
        *e = (struct bgp_error){ .code = code, .data_len = (uint16_t)MIN(len, sizeof(e->data)) };
        if (len > 0)
                memcpy(e->data, data, e->data_len);
        return ERR_MALFORMED;
}

struct bgp_error bgp_error_shutdown(const char *reason)
{
        size_t len = strlen(reason);
        struct bgp_error e = { BGP_CEASE_SHUTDOWN, (uint16_t)(1 + len), { (uint8_t)len } };

        assert(len <= COMMUNICATION_MAX);
        memcpy(e.data + 1, reason, len + 1);
        return e;
}

static const char *name_of(unsigned code, unsigned subcode)
{
        bool is_listed = code < ARRAY_LEN(names) && subcode < ARRAY_LEN(names[0]);

        return is_listed ? names[code][subcode] : nullptr;
}

static void add_names(struct buf *out, unsigned code, unsigned subcode)
{
        const char *name = name_of(code, 0);
        const char *detail = subcode > 0 ? name_of(code, subcode) : nullptr;

        buf_addf(out, "%u/%u (%s", code, subcode, name ? name : "unknown");
        if (detail)
                buf_addf(out, ", %s", detail);
        buf_addc(out, ')');
}

/* @p is a UTF-8 sequence of @len bytes, or invalid if @len is 0. */
static bool is_printable(const uint8_t *p, size_t len)
{
        if (len == 0)
                return false;
        if (p[0] == 0xc2) /* U+0080 to U+009F are control characters too. */
                return p[1] >= 0xa0;
        return p[0] >= ' ' && p[0] != 0x7f;
}

static void add_printable(struct buf *out, const uint8_t *text, size_t len)
{
        for (size_t i = 0; i < len;) {
                size_t n = buf_utf8_len(text + i, len - i);

                if (is_printable(text + i, n))
                        buf_add(out, text + i, n);
                else
                        buf_addc(out, '?');
                i += MAX(n, 1);
        }
}

static bool has_communication(const struct bgp_error *e)
{
        bool is_administrative = e->code == BGP_CEASE_SHUTDOWN || e->code == BGP_CEASE_RESET;

        return is_administrative && e->data[0] > 0 && e->data[0] < e->data_len;
}

void bgp_error_describe(struct buf *out, const struct bgp_error *e)
{
        add_names(out, e->code >> 8, e->code & 0xff);
        if (!has_communication(e))
                return;
        buf_adds(out, ": \"");
        add_printable(out, e->data + 1, e->data[0]);
        buf_addc(out, '"');
}
