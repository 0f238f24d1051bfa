/* SPDX-License-Identifier: Apache-2.0 */
/* Adds and removes memberlist's label, encryption, CRC and compression layers, for datagrams and for
 * streams. */
#include "speaker/layer2/memberlist/wire/packet.h"

#include <errno.h>
#include <string.h>

#include "common/base/crc32.h"
#include "speaker/layer2/memberlist/wire/crypto.h"
#include "speaker/layer2/memberlist/wire/lzw.h"

constexpr int CRC_LEN = 5; /* type byte and CRC-32 */
constexpr int STREAM_HEADER_LEN = 5; /* type byte and length */
constexpr int COMPOUND_LEN_SIZE = 2; /* size of each part's length field in a compound message */
/* Shorter datagrams, such as pings and acks, are not compressed. LZW's wider codes and the 13 to 15 bytes of
 * a compress message outweigh nearly all that can be saved in them. */
constexpr int COMPRESS_MIN_LEN = 128;
#define STREAM_ERR_TOO_LARGE     "Remote node state is larger than limit (20971520)"
#define STREAM_ERR_NOT_ENCRYPTED "Encryption is configured but remote state is not encrypted"
#define STREAM_ERR_ENCRYPTED     "Remote state is encrypted and encryption is not configured"
#define STREAM_ERR_NO_KEY        "No installed keys could decrypt the message"

const char *packet_drop_reason_name(enum packet_drop_reason d)
{
        static const char *const names[PACKET_N_DROPS] = { "none", "label", "decryption", "crc",
                "malformed" };

        return names[d];
}

static size_t label_len(const struct packet_conf *c)
{
        return c->label ? strlen(c->label) : 0;
}

static bool has_keys(const struct packet_conf *c)
{
        return c->keys && c->keys->n > 0;
}

static bool encrypts(const struct packet_conf *c)
{
        return has_keys(c) && c->verify_outgoing;
}

unsigned packet_overhead(const struct packet_conf *c)
{
        size_t n = label_len(c);

        return (unsigned)(n > 0 ? 2 + n : 0) + (encrypts(c) ? MEMBERLIST_CRYPTO_OVERHEAD : 0);
}

static void put_u32(struct buf *out, uint32_t v)
{
        buf_add(out, (const uint8_t[]){ v >> 24 & 0xff, v >> 16 & 0xff, v >> 8 & 0xff, v & 0xff }, 4);
}

static uint32_t get_u32(const uint8_t *p)
{
        return (uint32_t)p[0] << 24 | (uint32_t)p[1] << 16 | (uint32_t)p[2] << 8 | p[3];
}

static int encrypt_message(struct buf *out, const struct packet_conf *c, const struct memberlist_aad *aad,
        const uint8_t nonce[static PACKET_NONCE_LEN], const uint8_t *plain, size_t n)
{
        struct memberlist_cipher temporary = { .keys = c->keys };
        int r = memberlist_encrypt(
                out, c->cipher ? c->cipher : &temporary, c->key_variant, aad, nonce, plain, n);

        if (!c->cipher)
                memberlist_cipher_reset(&temporary);
        return r;
}

static int decrypt_message(struct buf *out, const struct packet_conf *c, const struct memberlist_aad *aad,
        const uint8_t *bytes, size_t n)
{
        struct memberlist_cipher temporary = { .keys = c->keys };
        int r = memberlist_decrypt(out, c->cipher ? c->cipher : &temporary, aad, bytes, n);

        if (!c->cipher)
                memberlist_cipher_reset(&temporary);
        return r;
}

static void put_label(struct buf *out, const struct packet_conf *c)
{
        size_t n = label_len(c);

        if (n == 0)
                return;
        buf_addc(out, (char)MEMBERLIST_MSG_HAS_LABEL);
        buf_addc(out, (char)n);
        buf_add(out, c->label, n);
}

/* Checks the label header and stores its length in *ret_used. Returns 0, -EAGAIN if the header is incomplete,
 * or -EBADMSG if the label differs from the configured one. */
static int parse_label(const struct packet_conf *c, const uint8_t *bytes, size_t n, size_t *ret_used)
{
        size_t want = label_len(c), len;

        *ret_used = 0;
        if (n == 0)
                return -EAGAIN;
        if (bytes[0] != MEMBERLIST_MSG_HAS_LABEL)
                return want == 0 ? 0 : -EBADMSG;
        if (n < 2)
                return -EAGAIN;
        len = bytes[1];
        if (len == 0 || len != want)
                return -EBADMSG;
        if (n < 2 + len)
                return -EAGAIN;
        if (memcmp(bytes + 2, c->label, len) != 0)
                return -EBADMSG;
        *ret_used = 2 + len;
        return 0;
}

/* Compresses @plain and appends it to @out as a compress message. */
static void compress(struct buf *out, const uint8_t *plain, size_t n)
{
        CLEANUP(buf_fini) struct buf lzw = {};

        lzw_encode(&lzw, plain, n);
        memberlist_compress_encode(out, (struct memberlist_bytes){ (uint8_t *)lzw.p, lzw.len });
}

/* ---- Datagrams ---- */

int packet_encode(struct buf *out, const struct packet_conf *c, const uint8_t *plain, size_t n, bool crc,
        const uint8_t nonce[static PACKET_NONCE_LEN])
{
        CLEANUP(buf_fini) struct buf compressed = {}, with_crc = {};
        struct memberlist_aad aad = { .label = c->label, .n_label = label_len(c) };

        if (n == 0)
                return -EINVAL;
        if (c->compress && n >= COMPRESS_MIN_LEN) {
                compress(&compressed, plain, n);
                if (compressed.len < n) {
                        plain = (uint8_t *)compressed.p;
                        n = compressed.len;
                }
        }
        if (crc) {
                buf_addc(&with_crc, (char)MEMBERLIST_MSG_HAS_CRC);
                put_u32(&with_crc, crc32_of(plain, n));
                buf_add(&with_crc, plain, n);
                plain = (uint8_t *)with_crc.p;
                n = with_crc.len;
        }
        put_label(out, c);
        if (encrypts(c))
                return encrypt_message(out, c, &aad, nonce, plain, n);
        buf_add(out, plain, n);
        return 0;
}

static int drop(enum packet_drop_reason *ret_reason, enum packet_drop_reason reason)
{
        *ret_reason = reason;
        return -EBADMSG;
}

int packet_decode(struct memberlist_bytes *ret_plain, const struct packet_conf *c, const uint8_t *bytes,
        size_t n, struct buf *scratch, enum packet_drop_reason *ret_reason)
{
        struct memberlist_aad aad = { .label = c->label, .n_label = label_len(c) };
        struct memberlist_bytes plain;
        size_t used;
        int r = 0;

        if (parse_label(c, bytes, n, &used) < 0)
                return drop(ret_reason, n == 0 ? PACKET_MALFORMED : PACKET_BAD_LABEL);
        plain = (struct memberlist_bytes){ bytes + used, n - used };
        if (has_keys(c)) {
                buf_reset(scratch);
                r = decrypt_message(scratch, c, &aad, plain.p, plain.n);
                if (r >= 0)
                        plain = (struct memberlist_bytes){ (uint8_t *)scratch->p, scratch->len };
                else if (r != -EBADMSG)
                        return r;
                else if (c->verify_incoming)
                        return drop(ret_reason, PACKET_UNDECRYPTABLE);
        }
        if (plain.n >= CRC_LEN && plain.p[0] == MEMBERLIST_MSG_HAS_CRC) {
                if (crc32_of(plain.p + CRC_LEN, plain.n - CRC_LEN) != get_u32(plain.p + 1))
                        return drop(ret_reason, PACKET_BAD_CRC);
                plain = (struct memberlist_bytes){ plain.p + CRC_LEN, plain.n - CRC_LEN };
        }
        if (plain.n == 0)
                return drop(ret_reason, PACKET_MALFORMED);

        *ret_reason = PACKET_OK;
        *ret_plain = plain;
        return MAX(r, 0);
}

struct message_walker {
        void (*on_message)(void *ctx, const uint8_t *bytes, size_t n);
        void *ctx;
        unsigned *n_malformed;
        size_t budget; /* bytes that decompression may still produce */
};

static void walk(struct message_walker *w, const uint8_t *bytes, size_t n, unsigned depth);

static void walk_compound(struct message_walker *w, const uint8_t *bytes, size_t n, unsigned depth)
{
        size_t n_parts = n > 0 ? bytes[0] : 0, at = 1 + n_parts * COMPOUND_LEN_SIZE;

        if (n < at) {
                ++*w->n_malformed;
                return;
        }
        for (size_t i = 0; i < n_parts; i++) {
                const uint8_t *field = bytes + 1 + i * COMPOUND_LEN_SIZE;
                size_t len = (size_t)field[0] << 8 | field[1];

                /* The part of the compound message is truncated, so it and all later parts are dropped. */
                if (len > n - at) {
                        ++*w->n_malformed;
                        return;
                }
                walk(w, bytes + at, len, depth);
                at += len;
        }
}

static void walk_compressed(struct message_walker *w, const uint8_t *bytes, size_t n, unsigned depth)
{
        CLEANUP(buf_fini) struct buf plain = {};
        struct memberlist_bytes lzw;
        size_t used;
        int r = memberlist_compress_decode(&lzw, bytes, n, &used);

        if (r == 0)
                r = lzw_decode(&plain, lzw.p, lzw.n, w->budget);
        w->budget -= MIN(plain.len, w->budget);
        if (r < 0)
                ++*w->n_malformed;
        else
                walk(w, (uint8_t *)plain.p, plain.len, depth);
}

static void walk(struct message_walker *w, const uint8_t *bytes, size_t n, unsigned depth)
{
        bool nests = n > 0 && (bytes[0] == MEMBERLIST_MSG_COMPOUND || bytes[0] == MEMBERLIST_MSG_COMPRESS);

        if (n == 0 || (nests && depth == PACKET_NESTING_MAX))
                ++*w->n_malformed;
        else if (!nests)
                w->on_message(w->ctx, bytes, n);
        else if (bytes[0] == MEMBERLIST_MSG_COMPOUND)
                walk_compound(w, bytes + 1, n - 1, depth + 1);
        else
                walk_compressed(w, bytes + 1, n - 1, depth + 1);
}

void packet_for_each_message(const uint8_t *plain, size_t n,
        void (*on_message)(void *ctx, const uint8_t *bytes, size_t n), void *ctx, unsigned *n_malformed)
{
        struct message_walker w = { on_message, ctx, n_malformed, PACKET_PLAIN_MAX };

        walk(&w, plain, n, 0);
}

/* ---- Streams ---- */

int packet_encode_stream(struct buf *out, const struct packet_conf *c, bool outbound, const uint8_t *plain,
        size_t n, const uint8_t nonce[static PACKET_NONCE_LEN])
{
        CLEANUP(buf_fini) struct buf compressed = {};
        size_t head;

        if (n == 0)
                return -EINVAL;
        if (c->compress) { /* Like Go's memberlist, compress a stream message even if that makes it larger. */
                compress(&compressed, plain, n);
                plain = (uint8_t *)compressed.p;
                n = compressed.len;
        }
        if (outbound)
                put_label(out, c);
        if (!encrypts(c)) {
                buf_add(out, plain, n);
                return 0;
        }
        head = out->len;
        buf_addc(out, (char)MEMBERLIST_MSG_ENCRYPT);
        put_u32(out, (uint32_t)(n + MEMBERLIST_CRYPTO_OVERHEAD));
        return encrypt_message(out, c,
                &(struct memberlist_aad){ .head = out->p + head,
                        .n_head = STREAM_HEADER_LEN,
                        .label = c->label,
                        .n_label = label_len(c) },
                nonce, plain, n);
}

/* Determines the length, including the type byte, of the unencrypted message at the start of @bytes. */
static int plain_length(struct packet_stream *s, const uint8_t *bytes, size_t n, size_t *ret)
{
        struct memberlist_reader r = { bytes, n, 1 };
        struct memberlist_push_pull head;
        struct memberlist_entry entry;
        struct memberlist_msg m;
        size_t len;
        int rc = 0;

        switch (bytes[0]) {
        case MEMBERLIST_MSG_PING:
        case MEMBERLIST_MSG_ACK:
        case MEMBERLIST_MSG_ERR: return memberlist_msg_decode_stream(&m, bytes, n, ret);
        case MEMBERLIST_MSG_USER:
                rc = memberlist_user_header_decode(&len, &r);
                if (rc < 0)
                        return rc;
                *ret = r.offset + len;
                return *ret <= n ? 0 : -EAGAIN;
        case MEMBERLIST_MSG_PUSH_PULL: break;
        default: return -EBADMSG;
        }
        if (!s->header_parsed) {
                rc = memberlist_push_pull_decode(&head, &r);
                if (rc < 0)
                        return rc;
                *s = (struct packet_stream){ s->outbound, true, r.offset, head.n_entries, head.user_len };
        }
        for (r.offset = s->offset; s->n_left > 0; s->n_left--, s->offset = r.offset) {
                rc = memberlist_entry_decode(&entry, &r);
                if (rc < 0)
                        return rc;
        }
        *ret = s->offset + s->user_len;
        return *ret <= n ? 0 : -EAGAIN;
}

/* If the complete message in *plain is compressed, decompresses it into @scratch and updates *plain. */
static int decompress(struct memberlist_bytes *plain, struct buf *scratch)
{
        CLEANUP(buf_fini) struct buf out = {};
        struct memberlist_bytes lzw;
        size_t used;
        int r;

        if (plain->n == 0)
                return -EBADMSG;
        if (plain->p[0] != MEMBERLIST_MSG_COMPRESS)
                return 0;
        r = memberlist_compress_decode(&lzw, plain->p + 1, plain->n - 1, &used);
        if (r == 0)
                r = lzw_decode(&out, lzw.p, lzw.n, MEMBERLIST_PUSH_PULL_MAX);
        if (r == 0 && out.len == 0)
                r = -EBADMSG;
        if (r < 0)
                return -EBADMSG;
        buf_fini(scratch); /* plain and lzw may point into scratch, so they are invalid from here on. */
        *scratch = out;
        out = (struct buf){};
        *plain = (struct memberlist_bytes){ (uint8_t *)scratch->p, scratch->len };
        return 0;
}

static int reject(const char **ret_error, const char *message)
{
        *ret_error = message;
        return -EBADMSG;
}

static int decode_encrypted(struct memberlist_bytes *ret, const struct packet_conf *c, const uint8_t *bytes,
        size_t n, struct buf *scratch, const char **ret_error)
{
        struct memberlist_aad aad = {
                .head = bytes, .n_head = STREAM_HEADER_LEN, .label = c->label, .n_label = label_len(c)
        };
        size_t len;
        int r;

        if (!has_keys(c))
                return reject(ret_error, STREAM_ERR_ENCRYPTED);
        if (n < STREAM_HEADER_LEN)
                return -EAGAIN;
        len = get_u32(bytes + 1);
        if (len > MEMBERLIST_PUSH_PULL_MAX)
                return reject(ret_error, STREAM_ERR_TOO_LARGE);
        if (n - STREAM_HEADER_LEN < len)
                return -EAGAIN;
        buf_reset(scratch);
        r = decrypt_message(scratch, c, &aad, bytes + STREAM_HEADER_LEN, len);
        if (r == -EBADMSG)
                return reject(ret_error, STREAM_ERR_NO_KEY);
        if (r >= 0)
                *ret = (struct memberlist_bytes){ (uint8_t *)scratch->p, scratch->len };
        return r;
}

/* Handles an unencrypted stream message. It has no length header, so it must be parsed to find its end. */
static int decode_unencrypted(struct memberlist_bytes *ret, const struct packet_conf *c,
        struct packet_stream *s, const uint8_t *bytes, size_t n, const char **ret_error)
{
        struct memberlist_bytes lzw;
        size_t len = 0;
        int r;

        if (has_keys(c) && c->verify_incoming)
                return reject(ret_error, STREAM_ERR_NOT_ENCRYPTED);
        if (bytes[0] == MEMBERLIST_MSG_COMPRESS) {
                r = memberlist_compress_decode(&lzw, bytes + 1, n - 1, &len);
                len++;
        } else {
                r = plain_length(s, bytes, n, &len);
        }
        if (r == -EAGAIN && n >= PACKET_STREAM_MAX - PACKET_LABEL_MAX - 2)
                return reject(ret_error, STREAM_ERR_TOO_LARGE);
        if (r == 0)
                *ret = (struct memberlist_bytes){ bytes, len };
        return r;
}

int packet_decode_stream(struct memberlist_bytes *ret_plain, const struct packet_conf *c,
        struct packet_stream *s, const uint8_t *bytes, size_t n, struct buf *scratch, const char **ret_error)
{
        struct memberlist_bytes plain = { nullptr, 0 };
        size_t used = 0;
        int r, key_variant;

        *ret_error = nullptr;
        if (n == 0)
                return -EAGAIN;
        r = s->outbound ? 0 : parse_label(c, bytes, n, &used);
        if (r < 0)
                return r;
        bytes += used;
        n -= used;
        if (n == 0)
                return -EAGAIN;
        if (bytes[0] == MEMBERLIST_MSG_ENCRYPT)
                r = decode_encrypted(&plain, c, bytes, n, scratch, ret_error);
        else
                r = decode_unencrypted(&plain, c, s, bytes, n, ret_error);
        key_variant = r;
        if (r >= 0)
                r = decompress(&plain, scratch);
        if (r < 0)
                return r;
        *ret_plain = plain;
        return key_variant;
}
