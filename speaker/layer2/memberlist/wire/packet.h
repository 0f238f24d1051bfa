/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* packet - the layers around memberlist messages: label, AES-GCM encryption, CRC and LZW compression. Pure:
 * no I/O, clock or logging. OpenSSL is used for computation only, and nonces are passed in.
 *
 * A datagram has these layers, outermost first: label header, encryption, CRC header, compress message, and
 * then a single or compound message. The label is a configured string that must match between sender and
 * receiver. A stream starts with the label header (sent only by the side that connects), followed by either a
 * plain message or the byte 0x0A, a length and the encrypted message. Source: hashicorp/memberlist 0.5. */
#include "speaker/layer2/memberlist/wire/keyring.h"
#include "speaker/layer2/memberlist/wire/msg.h"

constexpr int PACKET_NONCE_LEN = 12;
constexpr int PACKET_LABEL_MAX = 255;
constexpr int PACKET_PLAIN_MAX = 1 << 20; /* maximum decompressed size of a datagram, in bytes */
constexpr int PACKET_NESTING_MAX = 4; /* maximum nesting depth of compound and compress messages */

struct memberlist_cipher;

struct packet_conf {
        const char *label; /* At most PACKET_LABEL_MAX bytes. nullptr or "": no label. */
        const struct keyring *keys; /* borrowed; nullptr or empty: no encryption */
        /* Require encryption of incoming and of outgoing messages, respectively. */
        bool verify_incoming, verify_outgoing;
        bool compress;
        /* KEYRING_VARIANT_* flags that select the key to encrypt with, matching what the peer sends. */
        unsigned key_variant;
        /* The OpenSSL contexts for @keys (see crypto.h); borrowed. nullptr: they are set up for each
         * message. */
        struct memberlist_cipher *cipher;
};

enum packet_drop_reason { /* Why a datagram was dropped. Each reason is a metric label value. */
        PACKET_OK,
        PACKET_BAD_LABEL,
        PACKET_UNDECRYPTABLE,
        PACKET_BAD_CRC,
        PACKET_MALFORMED,
        PACKET_N_DROPS,
};
const char *packet_drop_reason_name(enum packet_drop_reason d); /* returns a static string */

/* Returns the bytes that the label header and encryption add to a datagram. memberlist reserves this
 * much space in a datagram. */
unsigned packet_overhead(const struct packet_conf *c);

/* Wraps a plaintext datagram in the configured layers and appends it to @out. Returns 0, -EINVAL if @n is 0,
 * or -EIO if OpenSSL fails. */
int packet_encode(struct buf *out, const struct packet_conf *c, const uint8_t *plain, size_t n, bool crc,
        const uint8_t nonce[static PACKET_NONCE_LEN]) MUST_CHECK;
/* Removes the label, encryption and CRC layers from a datagram. *ret_plain is never empty and points into
 * @scratch or @bytes. Compress and compound messages are left to packet_for_each_message(). Returns the key
 * variant (0 or more) as memberlist_decrypt() does, -EBADMSG with the reason in *ret_reason, or -EIO if
 * OpenSSL fails. */
int packet_decode(struct memberlist_bytes *ret_plain, const struct packet_conf *c, const uint8_t *bytes,
        size_t n, struct buf *scratch, enum packet_drop_reason *ret_reason) MUST_CHECK;
/* Calls @on_message for each message in a plaintext datagram, in order, unpacking compound and compress
 * messages. The message bytes are valid only during the call. A malformed part is counted in *n_malformed and
 * skipped. */
void packet_for_each_message(const uint8_t *plain, size_t n,
        void (*on_message)(void *ctx, const uint8_t *bytes, size_t n), void *ctx, unsigned *n_malformed);

/* Like packet_encode(), for a stream message. The label is included only if @outbound, meaning that this side
 * opened the connection. */
int packet_encode_stream(struct buf *out, const struct packet_conf *c, bool outbound, const uint8_t *plain,
        size_t n, const uint8_t nonce[static PACKET_NONCE_LEN]) MUST_CHECK;

struct packet_stream { /* Parser state of one stream. Initialise it to zero, except for outbound. */
        bool outbound; /* This side opened the connection, so incoming data is a response and has no label. */
        bool header_parsed; /* The header of an unencrypted push/pull has been parsed. */
        /* Push/pull progress: bytes parsed, entries remaining, and length of the user state after the
         * entries. */
        size_t offset, n_left, user_len;
};
/* Decodes a stream message. @bytes must hold everything received so far, from the start of the stream.
 *
 * On success, returns the key variant (0 or more) as memberlist_decrypt() does. *ret_plain is then the whole
 * decompressed message, starting with its type byte. It is never empty and points into @scratch or @bytes.
 * The content of an encrypted or compressed message is not validated.
 *
 * Returns -EAGAIN if more bytes are needed (never beyond PACKET_STREAM_MAX), -EIO if OpenSSL fails, or
 * -EBADMSG if the stream is rejected. In that case *ret_error is the text for an error reply, or nullptr to
 * close without a reply. */
int packet_decode_stream(struct memberlist_bytes *ret_plain, const struct packet_conf *c,
        struct packet_stream *s, const uint8_t *bytes, size_t n, struct buf *scratch,
        const char **ret_error) MUST_CHECK;
constexpr int PACKET_STREAM_MAX = MEMBERLIST_PUSH_PULL_MAX + 1024;
