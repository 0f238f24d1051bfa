/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* datagram_reader - delivers the datagrams of a socket on a libuv loop. */
#include <uv.h>

#include "speaker/bgp/net/datagram.h"

struct datagram_reader;

/* The callback must not free the reader. */
typedef void datagram_fn(void *ctx, const struct datagram *d);

/* Takes ownership of @fd. */
struct datagram_reader *datagram_reader_new(
        uv_loop_t *loop, int fd, datagram_fn *on_datagram, void *ctx) MUST_CHECK;
/* Closes the socket at once; the loop releases the memory. Accepts and returns nullptr. */
struct datagram_reader *datagram_reader_free(struct datagram_reader *r);
/* Delivers the waiting datagrams now. */
void datagram_reader_drain(struct datagram_reader *r);
