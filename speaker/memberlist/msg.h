/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* msg - encodes and decodes the messages of memberlist protocol version 2. Pure: no I/O, clock or logging.
 *
 * Source: hashicorp/memberlist 0.5. A message is a type byte followed by a body, which is usually a msgpack
 * map in the old spec (raw types only). The encoder writes exactly the bytes that a Go member writes. The
 * decoder accepts what a Go member accepts (any integer encoding, str8 and bin, unknown keys, structs as
 * arrays), with three exceptions. A version vector must have six bytes. Byte strings encoded as arrays of
 * numbers are rejected, and so are structs with more than about 1,000 values; no implementation sends either.
 *
 * Decoding neither copies nor allocates: the pointers in a decoded message point into the input. Every length
 * is checked before use. Metadata, names and addresses may have any length here; the SWIM state machine
 * validates them. */
#include "common/base/base.h"
#include "common/base/buf.h"
#include "common/base/err.h"

#define GOSSIP_META_MAX   512
#define GOSSIP_VSN_LEN    6
#define GOSSIP_STATE_MAX  20971520 /* maximum bytes in a push/pull or user message */
#define GOSSIP_NODES_MAX  1048576 /* maximum entries in a push/pull message */
#define GOSSIP_PACKET_MAX 65507 /* maximum bytes in a datagram */

enum gossip_type {
        GOSSIP_PING = 0,
        GOSSIP_INDIRECT_PING = 1,
        GOSSIP_ACK = 2,
        GOSSIP_SUSPECT = 3,
        GOSSIP_ALIVE = 4,
        GOSSIP_DEAD = 5,
        GOSSIP_PUSH_PULL = 6,
        GOSSIP_COMPOUND = 7,
        GOSSIP_USER = 8,
        GOSSIP_COMPRESS = 9,
        GOSSIP_ENCRYPT = 10, /* only on TCP streams */
        GOSSIP_NACK = 11,
        GOSSIP_HAS_CRC = 12,
        GOSSIP_ERR = 13,
        GOSSIP_HAS_LABEL = 244, /* only as the outermost layer */
};

struct gossip_bytes { /* A borrowed byte string. */
        const uint8_t *p; /* NULL with n == 0 represents msgpack nil */
        size_t n;
};

/* A decoded message. Each field comment lists the message types that use the field. Addresses are kept as
 * received (4 bytes, or 16 even for an IPv4-mapped address), because Go compares them byte by byte. */
struct gossip_msg {
        enum gossip_type type;
        uint32_t seq; /* ping, indirect ping, ack, nack */
        uint32_t incarnation; /* alive, suspect, dead */
        struct gossip_bytes node; /* ping, indirect ping, alive, suspect, dead */
        /* suspect, dead. A dead message with from equal to node means that the node left. */
        struct gossip_bytes from;
        struct gossip_bytes addr; /* alive; indirect ping (its Target field) */
        uint16_t port; /* alive, indirect ping */
        struct gossip_bytes meta, vsn; /* alive */
        struct gossip_bytes source_addr, source_node; /* ping, indirect ping; omitted if n is 0 */
        uint16_t source_port;
        bool nack; /* indirect ping: the requester wants a nack on failure */
        struct gossip_bytes payload; /* ack; user (the raw message bytes) */
        struct gossip_bytes error; /* err: the error message */
};

/* Appends the type byte and body of @m. Does not handle push/pull, compound or compress messages. Returns 0
 * or -ENOMEM. */
int gossip_msg_put(struct buf *out, const struct gossip_msg *m) MUST_CHECK;
/* Decodes one complete message from a datagram, ignoring trailing bytes. Returns 0, -EBADMSG if the message
 * is malformed or a value is out of range, or -ENOTSUP for a type that this function does not handle. For
 * compound and compress messages, see packet.h. */
int gossip_msg_get(struct gossip_msg *ret, const uint8_t *bytes, size_t n) MUST_CHECK;
/* Like memberlist_msg_decode(), but reads from the start of a stream and stores the message length in
 * *ret_used. Returns -EAGAIN if more bytes are needed. Does not handle user messages, which have a length
 * header on streams. */
int gossip_msg_take(struct gossip_msg *ret, const uint8_t *bytes, size_t n, size_t *ret_used) MUST_CHECK;

enum gossip_state { GOSSIP_STATE_ALIVE, GOSSIP_STATE_SUSPECT, GOSSIP_STATE_DEAD, GOSSIP_STATE_LEFT };

struct gossip_entry { /* The state of one node in a push/pull message. */
        struct gossip_bytes name, addr, meta;
        /* Version vector; 6 bytes or empty after decoding. An entry without one must be dropped, because
         * forwarding it would crash Go members. */
        struct gossip_bytes vsn;
        uint16_t port;
        uint32_t incarnation;
        int state; /* An enum memberlist_node_state, or -1 for any other received value. */
};

/* Appends the header of a push/pull message with @n entries and no user state. Call memberlist_entry_encode()
 * @n times to complete the message. Returns 0 or -ENOMEM. */
int gossip_push_pull_put(struct buf *out, bool join, size_t n) MUST_CHECK;
int gossip_entry_put(struct buf *out, const struct gossip_entry *e) MUST_CHECK;

struct gossip_reader { /* A read cursor over the bytes of one stream message. */
        const uint8_t *p;
        size_t n, at;
};
struct gossip_push_pull {
        size_t n_entries;
        size_t user_len;
        bool join;
};
/* Decode the push/pull header and one entry, respectively. For the header, @r must be positioned after the
 * type byte. Both return 0, -EAGAIN if more bytes are needed, or -EBADMSG if the input is malformed or
 * exceeds the limits above. On failure the reader does not advance. */
int gossip_push_pull_get(struct gossip_push_pull *ret, struct gossip_reader *r) MUST_CHECK;
int gossip_entry_get(struct gossip_entry *ret, struct gossip_reader *r) MUST_CHECK;
/* Decodes the header of a user message on a stream. *ret_len raw bytes follow the header. */
int gossip_user_get(size_t *ret_len, struct gossip_reader *r) MUST_CHECK;

/* Encode and decode a compress message, which wraps LZW data (see lzw.h). For decoding, @bytes starts after
 * the type byte, *ret_used receives the length of the msgpack map, and the return codes are those of
 * memberlist_push_pull_decode(). */
int gossip_compress_put(struct buf *out, struct gossip_bytes lzw) MUST_CHECK;
int gossip_compress_get(
        struct gossip_bytes *ret, const uint8_t *bytes, size_t n, size_t *ret_used) MUST_CHECK;
