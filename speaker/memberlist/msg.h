/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* msg - the messages of memberlist (protocol 2) as values, and their bytes. Pure.
 *
 * Source: hashicorp/memberlist 0.5. A message is one type byte and a body, most often a msgpack map in the old spec (raw
 * types only). Written is exactly what a Go member writes; read is whatever it would read (any integer form, str8 and
 * bin, unknown keys, structs as arrays), except that a version vector must have six bytes, byte strings as arrays of
 * numbers are refused, and so are structs of more than a thousand values: nobody sends either.
 *
 * Decoding copies and allocates nothing: pointers in a message lie in the given bytes. Every length is checked before
 * use. What a message says of meta, names and addresses has any length: the state machine judges that. */
#include "common/base/base.h"
#include "common/base/buf.h"
#include "common/base/err.h"

#define GOSSIP_META_MAX   512
#define GOSSIP_VSN_LEN    6
#define GOSSIP_STATE_MAX  20971520 /* bytes of a push/pull or user message */
#define GOSSIP_NODES_MAX  1048576 /* entries of a push/pull */
#define GOSSIP_PACKET_MAX 65507 /* bytes of a datagram */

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
        GOSSIP_ENCRYPT = 10, /* streams only */
        GOSSIP_NACK = 11,
        GOSSIP_HAS_CRC = 12,
        GOSSIP_ERR = 13,
        GOSSIP_HAS_LABEL = 244, /* outermost only */
};

struct gossip_bytes { /* borrowed */
        const uint8_t *p; /* NULL and n 0: nil */
        size_t n;
};

/* Who is meant by Addr and Port: kept as the bytes that came (4, or 16 also for IPv4-mapped), since Go compares them so. */
struct gossip_msg {
        enum gossip_type type;
        uint32_t seq; /* ping, indirect ping, ack, nack */
        uint32_t incarnation; /* alive, suspect, dead */
        struct gossip_bytes node; /* ping, indirect ping, alive, suspect, dead */
        struct gossip_bytes from; /* suspect, dead; equal to node in a dead: it left */
        struct gossip_bytes addr; /* alive; indirect ping: Target */
        uint16_t port; /* alive, indirect ping */
        struct gossip_bytes meta, vsn; /* alive */
        struct gossip_bytes source_addr, source_node; /* ping, indirect ping; n 0: left out */
        uint16_t source_port;
        bool nack; /* indirect ping: the asker wants to hear of a failure */
        struct gossip_bytes payload; /* ack; user: the raw bytes */
        struct gossip_bytes error; /* err */
};

/* Appends type byte and body of everything but push/pull, compound and compress. 0 or -ENOMEM. */
int gossip_msg_put(struct buf *out, const struct gossip_msg *m) MUST_CHECK;
/* One whole message of a datagram; bytes after it are ignored. 0, -EBADMSG (malformed, out of range), -ENOTSUP (a type
 * that has no place here). Compound and compress are not taken: see packet.h. */
int gossip_msg_get(struct gossip_msg *ret, const uint8_t *bytes, size_t n) MUST_CHECK;
/* The same from the front of a stream, with its length; -EAGAIN: more bytes are needed. Not user messages, which have a
 * length there. */
int gossip_msg_take(struct gossip_msg *ret, const uint8_t *bytes, size_t n, size_t *ret_used) MUST_CHECK;

enum gossip_state { GOSSIP_STATE_ALIVE, GOSSIP_STATE_SUSPECT, GOSSIP_STATE_DEAD, GOSSIP_STATE_LEFT };

struct gossip_entry { /* one node of a push/pull */
        struct gossip_bytes name, addr, meta;
        struct gossip_bytes
                vsn; /* read: 6 bytes or none. Without them the entry must be dropped: it would end Go members */
        uint16_t port;
        uint32_t incarnation;
        int state; /* enum gossip_state; -1: any other number, which means nothing */
};

/* Begins a push/pull message of @n entries without user state; gossip_entry_put() n times completes it. 0 or -ENOMEM. */
int gossip_push_pull_put(struct buf *out, bool join, size_t n) MUST_CHECK;
int gossip_entry_put(struct buf *out, const struct gossip_entry *e) MUST_CHECK;

struct gossip_reader { /* over the bytes of one stream message */
        const uint8_t *p;
        size_t n, at;
};
struct gossip_push_pull {
        size_t n_entries;
        size_t user_len;
        bool join;
};
/* @r stands behind the type byte. 0; -EAGAIN: more bytes are needed; -EBADMSG, also beyond the limits above. On failure the
 * reader stays where it is. */
int gossip_push_pull_get(struct gossip_push_pull *ret, struct gossip_reader *r) MUST_CHECK;
int gossip_entry_get(struct gossip_entry *ret, struct gossip_reader *r) MUST_CHECK;
/* The head of a user message on a stream: as many raw bytes follow. */
int gossip_user_get(size_t *ret_len, struct gossip_reader *r) MUST_CHECK;

/* A compress message around LZW bytes (lzw.h). _get: @bytes stand behind the type byte; same codes, and the length of the map. */
int gossip_compress_put(struct buf *out, struct gossip_bytes lzw) MUST_CHECK;
int gossip_compress_get(
        struct gossip_bytes *ret, const uint8_t *bytes, size_t n, size_t *ret_used) MUST_CHECK;
