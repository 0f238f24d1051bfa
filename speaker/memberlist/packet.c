/* SPDX-License-Identifier: Apache-2.0 */
/* Adds and removes memberlist's label, encryption, CRC and compression layers, for datagrams and for
 * streams. */
#include "speaker/memberlist/packet.h"

#include <errno.h>
#include <string.h>

#include "speaker/memberlist/crypto.h"
#include "speaker/memberlist/lzw.h"

#define CRC_LEN        5 /* type byte and CRC-32 */
#define STREAM_HEAD    5 /* type byte and length */
#define COMPOUND_FIELD 2 /* size of each part's length field in a compound message */
#define STREAM_NEVER   "Remote node state is larger than limit (20971520)"
#define STREAM_PLAIN   "Encryption is configured but remote state is not encrypted"
#define STREAM_CRYPT   "Remote state is encrypted and encryption is not configured"
#define STREAM_KEYS    "No installed keys could decrypt the message"

const char *packet_drop_name(enum packet_drop d)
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

        return (unsigned)(n > 0 ? 2 + n : 0) + (encrypts(c) ? ENVELOPE_OVERHEAD : 0);
}

static void put_u32(struct buf *out, uint32_t v)
{
        buf_add(out, (const uint8_t[]){ v >> 24 & 0xff, v >> 16 & 0xff, v >> 8 & 0xff, v & 0xff }, 4);
}

static uint32_t get_u32(const uint8_t *p)
{
        return (uint32_t)p[0] << 24 | (uint32_t)p[1] << 16 | (uint32_t)p[2] << 8 | p[3];
}

/* Computes the IEEE 802.3 CRC-32, four bits at a time. */
static uint32_t crc32_of(const uint8_t *p, size_t n)
{
        static const uint32_t table[16] = { 0x00000000, 0x1db71064, 0x3b6e20c8, 0x26d930ac, 0x76dc4190,
                0x6b6b51f4, 0x4db26158, 0x5005713c, 0xedb88320, 0xf00f9344, 0xd6d6a3e8, 0xcb61b38c,
                0x9b64c2b0, 0x86d3d2d4, 0xa00ae278, 0xbdbdf21c };
        uint32_t crc = 0xffffffff;

        for (size_t i = 0; i < n; i++) {
                crc = crc >> 4 ^ table[(crc ^ p[i]) & 15];
                crc = crc >> 4 ^ table[(crc ^ p[i] >> 4) & 15];
        }
        return ~crc;
}

static const struct keyring_key *key_for(const struct packet_conf *c)
{
        return &c->keys->keys[c->keys->has_next && c->form & KEYRING_NEXT ? 1 : 0];
}

static void put_label(struct buf *out, const struct packet_conf *c)
{
        size_t n = label_len(c);

        if (n == 0)
                return;
        buf_addc(out, (char)GOSSIP_HAS_LABEL);
        buf_addc(out, (char)n);
        buf_add(out, c->label, n);
}

/* Checks the label header and stores its length in *ret_used. Returns 0, -EAGAIN if the header is incomplete,
 * or -EBADMSG if the label differs from the configured one. */
static int take_label(const struct packet_conf *c, const uint8_t *bytes, size_t n, size_t *ret_used)
{
        size_t want = label_len(c), len;

        *ret_used = 0;
        if (n == 0)
                return -EAGAIN;
        if (bytes[0] != GOSSIP_HAS_LABEL)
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
static int compress(struct buf *out, const uint8_t *plain, size_t n)
{
        CLEANUP(buf_fini) struct buf lzw = BUF_INIT;
        int r = lzw_encode(&lzw, plain, n);

        return r < 0 ? r : gossip_compress_put(out, (struct gossip_bytes){ (uint8_t *)lzw.p, lzw.len });
}

/* ---- Datagrams ---- */

int packet_seal(struct buf *out, const struct packet_conf *c, const uint8_t *plain, size_t n, bool crc,
        const uint8_t nonce[static PACKET_NONCE_LEN])
{
        CLEANUP(buf_fini) struct buf folded = BUF_INIT, checked = BUF_INIT;
        struct envelope_aad aad = { .label = c->label, .n_label = label_len(c) };
        int r;

        if (n == 0)
                return -EINVAL;
        if (c->compress) {
                r = compress(&folded, plain, n);
                if (r < 0)
                        return r;
                if (folded.len < n) {
                        plain = (uint8_t *)folded.p;
                        n = folded.len;
                }
        }
        if (crc) {
                buf_addc(&checked, (char)GOSSIP_HAS_CRC);
                put_u32(&checked, crc32_of(plain, n));
                buf_add(&checked, plain, n);
                if (!buf_ok(&checked))
                        return -ENOMEM;
                plain = (uint8_t *)checked.p;
                n = checked.len;
        }
        put_label(out, c);
        if (encrypts(c))
                return envelope_seal(out, key_for(c), c->form & KEYRING_NEWER, &aad, nonce, plain, n);
        buf_add(out, plain, n);
        return buf_ok(out) ? 0 : -ENOMEM;
}

static int drop(enum packet_drop *why, enum packet_drop reason)
{
        *why = reason;
        return -EBADMSG;
}

int packet_open(struct gossip_bytes *ret_plain, const struct packet_conf *c, const uint8_t *bytes, size_t n,
        struct buf *scratch, enum packet_drop *why)
{
        struct envelope_aad aad = { .label = c->label, .n_label = label_len(c) };
        struct gossip_bytes plain;
        size_t used;
        int r = 0;

        if (take_label(c, bytes, n, &used) < 0)
                return drop(why, n == 0 ? PACKET_MALFORMED : PACKET_BAD_LABEL);
        plain = (struct gossip_bytes){ bytes + used, n - used };
        if (has_keys(c)) {
                buf_reset(scratch);
                r = envelope_open(scratch, c->keys, &aad, plain.p, plain.n);
                if (r >= 0)
                        plain = (struct gossip_bytes){ (uint8_t *)scratch->p, scratch->len };
                else if (r != -EBADMSG)
                        return r;
                else if (c->verify_incoming)
                        return drop(why, PACKET_UNDECRYPTABLE);
        }
        if (plain.n >= CRC_LEN && plain.p[0] == GOSSIP_HAS_CRC) {
                if (crc32_of(plain.p + CRC_LEN, plain.n - CRC_LEN) != get_u32(plain.p + 1))
                        return drop(why, PACKET_BAD_CRC);
                plain = (struct gossip_bytes){ plain.p + CRC_LEN, plain.n - CRC_LEN };
        }
        if (plain.n == 0)
                return drop(why, PACKET_MALFORMED);

        *why = PACKET_OK;
        *ret_plain = plain;
        return MAX(r, 0);
}

struct walk {
        void (*on_message)(void *ctx, const uint8_t *bytes, size_t n);
        void *ctx;
        unsigned *bad;
        size_t budget; /* bytes that decompression may still produce */
};

static int walk(struct walk *w, const uint8_t *bytes, size_t n, unsigned depth);

static int walk_compound(struct walk *w, const uint8_t *bytes, size_t n, unsigned depth)
{
        size_t n_parts = n > 0 ? bytes[0] : 0, at = 1 + n_parts * COMPOUND_FIELD;
        int r = 0;

        if (n < at) {
                ++*w->bad;
                return 0;
        }
        for (size_t i = 0; i < n_parts && r == 0; i++) {
                const uint8_t *field = bytes + 1 + i * COMPOUND_FIELD;
                size_t len = (size_t)field[0] << 8 | field[1];

                if (len > n - at) { /* The part is truncated, so it and all later parts are dropped. */
                        ++*w->bad;
                        return 0;
                }
                r = walk(w, bytes + at, len, depth);
                at += len;
        }
        return r;
}

static int walk_compressed(struct walk *w, const uint8_t *bytes, size_t n, unsigned depth)
{
        CLEANUP(buf_fini) struct buf plain = BUF_INIT;
        struct gossip_bytes lzw;
        size_t used;
        int r = gossip_compress_get(&lzw, bytes, n, &used);

        if (r == 0)
                r = lzw_decode(&plain, lzw.p, lzw.n, w->budget);
        if (r == -ENOMEM)
                return r;
        w->budget -= MIN(plain.len, w->budget);
        if (r < 0) {
                ++*w->bad;
                return 0;
        }
        return walk(w, (uint8_t *)plain.p, plain.len, depth);
}

static int walk(struct walk *w, const uint8_t *bytes, size_t n, unsigned depth)
{
        bool nests = n > 0 && (bytes[0] == GOSSIP_COMPOUND || bytes[0] == GOSSIP_COMPRESS);

        if (n == 0 || (nests && depth == PACKET_NESTING)) {
                ++*w->bad;
                return 0;
        }
        if (!nests) {
                w->on_message(w->ctx, bytes, n);
                return 0;
        }
        return (bytes[0] == GOSSIP_COMPOUND ? walk_compound : walk_compressed)(
                w, bytes + 1, n - 1, depth + 1);
}

int packet_each(const uint8_t *plain, size_t n, void (*on_message)(void *ctx, const uint8_t *bytes, size_t n),
        void *ctx, unsigned *bad)
{
        struct walk w = { on_message, ctx, bad, PACKET_PLAIN_MAX };

        return walk(&w, plain, n, 0);
}

/* ---- Streams ---- */

int packet_seal_stream(struct buf *out, const struct packet_conf *c, bool dialer, const uint8_t *plain,
        size_t n, const uint8_t nonce[static PACKET_NONCE_LEN])
{
        CLEANUP(buf_fini) struct buf folded = BUF_INIT;
        size_t head;
        int r;

        if (n == 0)
                return -EINVAL;
        if (c->compress) { /* Like Go's memberlist, compress a stream message even if that makes it larger. */
                r = compress(&folded, plain, n);
                if (r < 0)
                        return r;
                plain = (uint8_t *)folded.p;
                n = folded.len;
        }
        if (dialer)
                put_label(out, c);
        if (!encrypts(c)) {
                buf_add(out, plain, n);
                return buf_ok(out) ? 0 : -ENOMEM;
        }
        head = out->len;
        buf_addc(out, (char)GOSSIP_ENCRYPT);
        put_u32(out, (uint32_t)(n + ENVELOPE_OVERHEAD));
        if (!buf_ok(out))
                return -ENOMEM;
        return envelope_seal(out, key_for(c), c->form & KEYRING_NEWER,
                &(struct envelope_aad){ .head = out->p + head,
                        .n_head = STREAM_HEAD,
                        .label = c->label,
                        .n_label = label_len(c) },
                nonce, plain, n);
}

/* Determines the length, including the type byte, of the unencrypted message at the start of @bytes. */
static int plain_length(struct packet_stream *s, const uint8_t *bytes, size_t n, size_t *ret)
{
        struct gossip_reader r = { bytes, n, 1 };
        struct gossip_push_pull head;
        struct gossip_entry entry;
        struct gossip_msg m;
        size_t len;
        int rc = 0;

        switch (bytes[0]) {
        case GOSSIP_PING:
        case GOSSIP_ACK:
        case GOSSIP_ERR: return gossip_msg_take(&m, bytes, n, ret);
        case GOSSIP_USER:
                rc = gossip_user_get(&len, &r);
                if (rc == 0)
                        *ret = r.at + len;
                return rc < 0 ? rc : *ret <= n ? 0 : -EAGAIN;
        case GOSSIP_PUSH_PULL: break;
        default: return -EBADMSG;
        }
        if (!s->in_list) {
                rc = gossip_push_pull_get(&head, &r);
                if (rc < 0)
                        return rc;
                *s = (struct packet_stream){ s->dialer, true, r.at, head.n_entries, head.user_len };
        }
        for (r.at = s->at; s->n_left > 0; s->n_left--, s->at = r.at) {
                rc = gossip_entry_get(&entry, &r);
                if (rc < 0)
                        return rc;
        }
        *ret = s->at + s->user_len;
        return *ret <= n ? 0 : -EAGAIN;
}

/* If the complete message in *plain is compressed, decompresses it into @scratch and updates *plain. */
static int unfold(struct gossip_bytes *plain, struct buf *scratch)
{
        CLEANUP(buf_fini) struct buf out = BUF_INIT;
        struct gossip_bytes lzw;
        size_t used;
        int r;

        if (plain->n == 0)
                return -EBADMSG;
        if (plain->p[0] != GOSSIP_COMPRESS)
                return 0;
        r = gossip_compress_get(&lzw, plain->p + 1, plain->n - 1, &used);
        if (r == 0)
                r = lzw_decode(&out, lzw.p, lzw.n, GOSSIP_STATE_MAX);
        if (r == 0 && out.len == 0)
                r = -EBADMSG;
        if (r < 0)
                return r == -ENOMEM ? r : -EBADMSG;
        buf_fini(scratch); /* plain and lzw may point into scratch, so they are invalid from here on. */
        *scratch = out;
        out = (struct buf)BUF_INIT;
        *plain = (struct gossip_bytes){ (uint8_t *)scratch->p, scratch->len };
        return 0;
}

static int refuse(const char **words, const char *why)
{
        *words = why;
        return -EBADMSG;
}

static int open_encrypted(struct gossip_bytes *ret, const struct packet_conf *c, const uint8_t *bytes,
        size_t n, struct buf *scratch, const char **words)
{
        struct envelope_aad aad = {
                .head = bytes, .n_head = STREAM_HEAD, .label = c->label, .n_label = label_len(c)
        };
        size_t len;
        int r;

        if (!has_keys(c))
                return refuse(words, STREAM_CRYPT);
        if (n < STREAM_HEAD)
                return -EAGAIN;
        len = get_u32(bytes + 1);
        if (len > GOSSIP_STATE_MAX)
                return refuse(words, STREAM_NEVER);
        if (n - STREAM_HEAD < len)
                return -EAGAIN;
        buf_reset(scratch);
        r = envelope_open(scratch, c->keys, &aad, bytes + STREAM_HEAD, len);
        if (r == -EBADMSG)
                return refuse(words, STREAM_KEYS);
        if (r >= 0)
                *ret = (struct gossip_bytes){ (uint8_t *)scratch->p, scratch->len };
        return r;
}

/* Handles an unencrypted stream message. It has no length header, so it must be parsed to find its end. */
static int open_plain(struct gossip_bytes *ret, const struct packet_conf *c, struct packet_stream *s,
        const uint8_t *bytes, size_t n, const char **words)
{
        struct gossip_bytes lzw;
        size_t len = 0;
        int r;

        if (has_keys(c) && c->verify_incoming)
                return refuse(words, STREAM_PLAIN);
        if (bytes[0] == GOSSIP_COMPRESS) {
                r = gossip_compress_get(&lzw, bytes + 1, n - 1, &len);
                len++;
        } else {
                r = plain_length(s, bytes, n, &len);
        }
        if (r == -EAGAIN && n >= PACKET_STREAM_MAX - PACKET_LABEL_MAX - 2)
                return refuse(words, STREAM_NEVER);
        if (r == 0)
                *ret = (struct gossip_bytes){ bytes, len };
        return r;
}

int packet_open_stream(struct gossip_bytes *ret_plain, const struct packet_conf *c, struct packet_stream *s,
        const uint8_t *bytes, size_t n, struct buf *scratch, const char **words)
{
        struct gossip_bytes plain = { NULL, 0 };
        size_t used = 0;
        int r, form;

        *words = NULL;
        if (n == 0)
                return -EAGAIN;
        r = s->dialer ? 0 : take_label(c, bytes, n, &used);
        if (r < 0)
                return r;
        bytes += used;
        n -= used;
        if (n == 0)
                return -EAGAIN;
        if (bytes[0] == GOSSIP_ENCRYPT)
                r = open_encrypted(&plain, c, bytes, n, scratch, words);
        else
                r = open_plain(&plain, c, s, bytes, n, words);
        form = r;
        if (r >= 0)
                r = unfold(&plain, scratch);
        if (r < 0)
                return r;
        *ret_plain = plain;
        return form;
}
