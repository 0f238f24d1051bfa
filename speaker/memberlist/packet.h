/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* packet - the layers around the messages of a ring: label, AES-GCM envelope, CRC, LZW. Pure (OpenSSL only computes; nonces
 * are an argument).
 *
 * Datagram, outermost first: label header, envelope, CRC header, compress message, message or compound. Stream: label header
 * (from the dialer only), then either a message or 0x0A, length and envelope. Source: hashicorp/memberlist 0.5. */
#include "speaker/memberlist/keyring.h"
#include "speaker/memberlist/msg.h"

#define PACKET_NONCE_LEN 12
#define PACKET_LABEL_MAX 255
#define PACKET_PLAIN_MAX (1 << 20) /* bytes a datagram may unfold to */
#define PACKET_NESTING   4 /* compounds and compressions inside each other */

struct packet_conf {
        const char *label; /* NULL or "": none; at most PACKET_LABEL_MAX */
        const struct keyring *keys; /* borrowed; NULL or empty: plain */
        bool verify_incoming, verify_outgoing; /* accept, send nothing that is not encrypted */
        bool compress;
        unsigned form; /* to seal for a peer that seals like this: KEYRING_NEWER, KEYRING_NEXT */
};

enum packet_drop { /* why a datagram is not for us: a metric label each */
        PACKET_OK,
        PACKET_BAD_LABEL,
        PACKET_UNDECRYPTABLE,
        PACKET_BAD_CRC,
        PACKET_MALFORMED,
        PACKET_N_DROPS,
};
const char *packet_drop_name(enum packet_drop d); /* static */

/* Bytes that label, envelope and length fields add to a message: what memberlist keeps free in a datagram. */
unsigned packet_overhead(const struct packet_conf *c);

/* Wraps a plain datagram of at least one byte. 0, -EINVAL (none), -ENOMEM, -EIO (OpenSSL). */
int packet_seal(struct buf *out, const struct packet_conf *c, const uint8_t *plain, size_t n, bool crc,
        const uint8_t nonce[static PACKET_NONCE_LEN]) MUST_CHECK;
/* Label, envelope, CRC off again: *ret_plain, never empty, points into @scratch or @bytes. Compression and compounds are
 * left to packet_each(). 0 or more as envelope_open(); -EBADMSG with the reason; -ENOMEM. */
int packet_open(struct gossip_bytes *ret_plain, const struct packet_conf *c, const uint8_t *bytes, size_t n,
        struct buf *scratch, enum packet_drop *why) MUST_CHECK;
/* Every single message in a plain datagram, compounds and compressions opened, in order; their bytes are borrowed for the
 * call. What is broken is counted in *bad and the rest goes on. 0 or -ENOMEM. */
int packet_each(const uint8_t *plain, size_t n, void (*on_message)(void *ctx, const uint8_t *bytes, size_t n),
        void *ctx, unsigned *bad) MUST_CHECK;

/* A stream's message of at least one byte; the dialer's begins with the label. Codes as packet_seal(). */
int packet_seal_stream(struct buf *out, const struct packet_conf *c, bool dialer, const uint8_t *plain,
        size_t n, const uint8_t nonce[static PACKET_NONCE_LEN]) MUST_CHECK;

struct packet_stream { /* what was seen of one stream; begins as zero, but for dialer */
        bool dialer; /* we dialled: what comes is an answer, and has no label */
        bool in_list; /* a plain push/pull: its head was read, */
        size_t at, n_left, user_len; /* entries up to byte at too, and so many are to come */
};
/* What has arrived on a stream so far, always from its beginning. 0 or more as envelope_open(): *ret_plain is the whole message,
 * type byte first, uncompressed, never empty, in @scratch or @bytes; -EAGAIN: more is needed (never beyond PACKET_STREAM_MAX);
 * -EBADMSG: it is not for us, *words is what an error reply says, NULL: close without one; -ENOMEM. A message that was wrapped is
 * not looked into: it may be anything. */
int packet_open_stream(struct gossip_bytes *ret_plain, const struct packet_conf *c, struct packet_stream *s,
        const uint8_t *bytes, size_t n, struct buf *scratch, const char **words) MUST_CHECK;
#define PACKET_STREAM_MAX (GOSSIP_STATE_MAX + 1024)
