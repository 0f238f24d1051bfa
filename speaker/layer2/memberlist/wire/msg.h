/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* msg - encodes and decodes the messages of memberlist protocol version 2. Pure: no I/O, clock or logging.
 *
 * Source: hashicorp/memberlist 0.5. A message is a type byte followed by a body, which is usually a msgpack
 * map in the old spec (raw types only). The encoder writes exactly the bytes that a Go member writes. The
 * decoder accepts what a Go member accepts (any integer encoding, str8 and bin, unknown keys, structs as
 * arrays), with three exceptions. A version vector (a member's protocol and delegate versions) must have six
 * bytes. Byte strings encoded as arrays of numbers are rejected, and so are structs with more than about
 * 1,000 values; no implementation sends either.
 *
 * Decoding neither copies nor allocates: the pointers in a decoded message point into the input. Every length
 * is checked before use. Metadata, names and addresses may have any length here; the SWIM state machine
 * validates them. */
#include "common/base/base.h"
#include "common/base/buf.h"
#include "common/base/err.h"

constexpr int MEMBERLIST_META_MAX = 512;
constexpr int MEMBERLIST_VSN_LEN = 6;
constexpr int MEMBERLIST_PUSH_PULL_MAX = 20971520; /* maximum bytes in a push/pull or user message */
constexpr int MEMBERLIST_NODES_MAX = 1048576; /* maximum entries in a push/pull message */
constexpr int MEMBERLIST_PACKET_MAX = 65507; /* maximum bytes in a datagram */

enum memberlist_msg_type {
        MEMBERLIST_MSG_PING = 0,
        MEMBERLIST_MSG_INDIRECT_PING = 1,
        MEMBERLIST_MSG_ACK = 2,
        MEMBERLIST_MSG_SUSPECT = 3,
        MEMBERLIST_MSG_ALIVE = 4,
        MEMBERLIST_MSG_DEAD = 5,
        MEMBERLIST_MSG_PUSH_PULL = 6,
        MEMBERLIST_MSG_COMPOUND = 7,
        MEMBERLIST_MSG_USER = 8,
        MEMBERLIST_MSG_COMPRESS = 9,
        MEMBERLIST_MSG_ENCRYPT = 10, /* only on TCP streams */
        MEMBERLIST_MSG_NACK = 11,
        MEMBERLIST_MSG_HAS_CRC = 12,
        MEMBERLIST_MSG_ERR = 13,
        MEMBERLIST_MSG_HAS_LABEL = 244, /* only as the outermost layer */
};

struct memberlist_bytes { /* A borrowed byte string. */
        const uint8_t *p; /* nullptr with n == 0 represents msgpack nil */
        size_t n;
};

/* A decoded message. Each field comment lists the message types that use the field. Addresses are kept as
 * received (4 bytes, or 16 even for an IPv4-mapped address), because Go compares them byte by byte. */
struct memberlist_msg {
        enum memberlist_msg_type type;
        uint32_t seq; /* ping, indirect ping, ack, nack */
        uint32_t incarnation; /* alive, suspect, dead */
        struct memberlist_bytes node; /* ping, indirect ping, alive, suspect, dead */
        /* suspect, dead. A dead message with from equal to node means that the node left. */
        struct memberlist_bytes from;
        struct memberlist_bytes addr; /* alive; indirect ping (its Target field) */
        uint16_t port; /* alive, indirect ping */
        struct memberlist_bytes meta, vsn; /* alive */
        struct memberlist_bytes source_addr, source_node; /* ping, indirect ping; omitted if n is 0 */
        uint16_t source_port;
        bool nack; /* indirect ping: the requester wants a nack on failure */
        struct memberlist_bytes payload; /* ack; user (the raw message bytes) */
        struct memberlist_bytes error; /* err: the error message */
};

/* Appends the type byte and body of @m. Does not handle push/pull, compound or compress messages. */
void memberlist_msg_encode(struct buf *out, const struct memberlist_msg *m);
/* Decodes one complete message from a datagram, ignoring trailing bytes. Returns 0, -EBADMSG if the message
 * is malformed or a value is out of range, or -ENOTSUP for a type that this function does not handle. For
 * compound and compress messages, see packet.h. */
int memberlist_msg_decode(struct memberlist_msg *ret, const uint8_t *bytes, size_t n) MUST_CHECK;
/* Like memberlist_msg_decode(), but reads from the start of a stream and stores the message length in
 * *ret_used. Returns -EAGAIN if more bytes are needed. Does not handle user messages, which have a length
 * header on streams. */
int memberlist_msg_decode_stream(
        struct memberlist_msg *ret, const uint8_t *bytes, size_t n, size_t *ret_used) MUST_CHECK;

enum memberlist_node_state {
        MEMBERLIST_STATE_ALIVE,
        MEMBERLIST_STATE_SUSPECT,
        MEMBERLIST_STATE_DEAD,
        MEMBERLIST_STATE_LEFT
};

struct memberlist_entry { /* The state of one node in a push/pull message. */
        struct memberlist_bytes name, addr, meta;
        /* Version vector; 6 bytes or empty after decoding. An entry without one must be dropped, because
         * forwarding it would crash Go members. */
        struct memberlist_bytes vsn;
        uint16_t port;
        uint32_t incarnation;
        int state; /* An enum memberlist_node_state, or -1 for any other received value. */
};

/* Appends the header of a push/pull message with @n entries and no user state. Call memberlist_entry_encode()
 * @n times to complete the message. */
void memberlist_push_pull_encode(struct buf *out, bool join, size_t n);
void memberlist_entry_encode(struct buf *out, const struct memberlist_entry *e);

struct memberlist_reader { /* A read cursor over the bytes of one stream message. */
        const uint8_t *p;
        size_t n, offset;
};
struct memberlist_push_pull {
        size_t n_entries;
        size_t user_len;
        bool join;
};
/* Decode the push/pull header and one entry, respectively. For the header, @r must be positioned after the
 * type byte. Both return 0, -EAGAIN if more bytes are needed, or -EBADMSG if the input is malformed or
 * exceeds the limits above. On failure the reader does not advance. */
int memberlist_push_pull_decode(struct memberlist_push_pull *ret, struct memberlist_reader *r) MUST_CHECK;
int memberlist_entry_decode(struct memberlist_entry *ret, struct memberlist_reader *r) MUST_CHECK;
/* Decodes the header of a user message on a stream. *ret_len raw bytes follow the header. */
int memberlist_user_header_decode(size_t *ret_len, struct memberlist_reader *r) MUST_CHECK;

/* Encode and decode a compress message, which wraps LZW data (see lzw.h). For decoding, @bytes starts after
 * the type byte, *ret_used receives the length of the msgpack map, and the return codes are those of
 * memberlist_push_pull_decode(). */
void memberlist_compress_encode(struct buf *out, struct memberlist_bytes lzw);
int memberlist_compress_decode(
        struct memberlist_bytes *ret, const uint8_t *bytes, size_t n, size_t *ret_used) MUST_CHECK;
