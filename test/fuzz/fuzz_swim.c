/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes a memberlist (SWIM) node with datagrams and push/pull messages from untrusted hosts, advancing time
 * between messages. Each message starts with a control byte. If bit 0x80 is set, the rest of the input is a
 * push/pull message. Otherwise the byte is the length of a datagram.
 *
 * The node must stay within its member limit, send no datagram that is too large for UDP, and report no
 * member without a name. */
#include <stdlib.h>
#include <string.h>

#include "speaker/layer2/memberlist/swim/swim.h"

static void on_send(void *, const struct swim_addr *, const uint8_t *, size_t n, bool)
{
        if (n > 65507)
                abort();
}

static void on_push_pull(void *, const struct swim_addr *, bool)
{
}

static void on_stream_ping(void *, const struct swim_addr *, const char *, uint32_t, uint32_t)
{
}

static void on_event(void *, const struct swim_event *ev)
{
        if (ev->member->name[0] == 0)
                abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
        CLEANUP(swim_freep) struct swim *s = nullptr;
        static const char *const watched[] = { "node-b" };
        const struct swim_addr at = { .ip = { IP_V4, { 10, 0, 0, 1 } }, .port = 7946 };
        const struct swim_addr from = { .ip = { IP_V4, { 10, 0, 0, 2 } }, .port = 7946 };
        uint64_t now_ms = 1000;

        if (swim_new(&s,
                    &(struct swim_conf){ .name = "node-a",
                            .advertise = at,
                            .tuning = &tuning_lan,
                            .seed = 1,
                            .max_members = 16,
                            .send = on_send,
                            .push_pull = on_push_pull,
                            .stream_ping = on_stream_ping,
                            .event = on_event },
                    now_ms) < 0 ||
                swim_fast_ping_set(s, &(struct swim_fast_ping_conf){ watched, 1, 100, 100, 200 }, now_ms) < 0)
                return 0;
        while (size > 0) {
                size_t n = data[0] & 0x80 ? size - 1 : MIN((size_t)data[0], size - 1);
                int r = 0;

                if (data[0] & 0x80)
                        r = swim_merge(s, data + 1, n, now_ms);
                else
                        swim_handle_packet(s, &from, data + 1, n, now_ms);
                if (r > 0 || swim_member_count(s) > 16)
                        abort();
                data += n + 1;
                size -= n + 1;
                for (int i = 0; i < 20; i++) { /* Run the node's next 20 timer deadlines. */
                        now_ms = MAX(now_ms, swim_deadline(s));
                        swim_tick(s, now_ms);
                }
        }
        return 0;
}
