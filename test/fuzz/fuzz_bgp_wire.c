/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the BGP decoders with one message body. An OPEN must survive encoding, and the text about a NOTIFICATION must
 * be UTF-8 without control characters. */
#include <string.h>

#include "speaker/bgp/session/failure.h"
#include "test/fuzz/require.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_open(struct bgp_reader body)
{
        CLEANUP(buf_fini) struct buf out = {};
        struct bgp_open open, again;
        struct bgp_error e;

        if (bgp_open_decode(&open, body, &e) < 0) {
                require(e.code >> 8 == 2);
                return;
        }
        bgp_open_encode(&out, &open);
        body = (struct bgp_reader){ .p = (const uint8_t *)out.p + BGP_HEADER_LEN,
                .len = out.len - BGP_HEADER_LEN };
        require(bgp_open_decode(&again, body, &e) == 0);
        require(again.asn == open.asn && again.identifier == open.identifier &&
                again.hold_time_s == open.hold_time_s);
        require(again.capabilities.families == open.capabilities.families);
        require(again.capabilities.extended_next_hop == open.capabilities.extended_next_hop);
        require(again.capabilities.restart_time_s == open.capabilities.restart_time_s);
}

static void check_notification(struct bgp_reader body)
{
        struct bgp_error e = bgp_notification_decode(body);
        struct bgp_failure failure = bgp_failure_received(&e, &(struct bgp_open){});
        const uint8_t *text = (const uint8_t *)failure.text;
        size_t len = strlen(failure.text);

        require(len < sizeof(failure.text) - 1);
        for (size_t i = 0, n; i < len; i += n) {
                n = buf_utf8_len(text + i, len - i);
                require(n > 0 && text[i] >= ' ');
        }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
        const struct bgp_reader body = { .p = data, .len = size };
        struct bgp_error e;

        check_open(body);
        check_notification(body);
        require(bgp_route_refresh_decode(body) <= BGP_AFI_IPV6);
        require(bgp_update_check(body, &e) == 0 || e.code == BGP_ERROR_MALFORMED_ATTRIBUTE_LIST);
        return 0;
}
