/* SPDX-License-Identifier: Apache-2.0 */
/* Implements memberlist's AES-GCM message encryption with OpenSSL's EVP interface. */
#include "speaker/memberlist/crypto.h"

#include <errno.h>
#include <limits.h>
#include <string.h>

#include <openssl/evp.h>

#define PAD 16 /* Encryption version 0 pads to whole blocks, always adding 1 to 16 bytes. */

static void ctx_freep(EVP_CIPHER_CTX **ctx)
{
        EVP_CIPHER_CTX_free(*ctx);
}

struct form { /* The bytes of one of a keyring key's two variants; borrowed from the keyring. */
        const uint8_t *bytes;
        size_t n;
};

static struct form form_of(const struct keyring_key *key, bool newer)
{
        return newer && key->has_newer ? (struct form){ key->newer, sizeof(key->newer) }
                                       : (struct form){ key->bytes, key->n };
}

static const EVP_CIPHER *cipher_of(struct form f)
{
        return f.n == 16 ? EVP_aes_128_gcm() : f.n == 24 ? EVP_aes_192_gcm() : EVP_aes_256_gcm();
}

/* Initialises the cipher and passes it the additional authenticated data. */
static bool begin(
        EVP_CIPHER_CTX *ctx, struct form f, const uint8_t *nonce, const struct envelope_aad *aad, int encrypt)
{
        int n;

        return EVP_CipherInit_ex(ctx, cipher_of(f), NULL, f.bytes, nonce, encrypt) == 1 &&
                (aad->n_head == 0 || EVP_CipherUpdate(ctx, NULL, &n, aad->head, (int)aad->n_head) == 1) &&
                (aad->n_label == 0 || EVP_CipherUpdate(ctx, NULL, &n, aad->label, (int)aad->n_label) == 1);
}

/* Extends @out by @n zero bytes and returns a pointer to them, or NULL if out of memory. */
static uint8_t *grow(struct buf *out, size_t n)
{
        static const uint8_t zeros[4096];

        /* Allocate the buffer even if @n is 0, so that the returned pointer is valid. */
        buf_add(out, zeros, 0);
        for (size_t left = n; left > 0 && buf_ok(out); left -= MIN(left, sizeof(zeros)))
                buf_add(out, zeros, MIN(left, sizeof(zeros)));
        return buf_ok(out) ? (uint8_t *)out->p + out->len - n : NULL;
}

static void shrink(struct buf *out, size_t len)
{
        out->len = len;
        if (out->p)
                out->p[len] = '\0';
}

int envelope_seal(struct buf *out, const struct keyring_key *key, bool newer, const struct envelope_aad *aad,
        const uint8_t nonce[static ENVELOPE_NONCE], const uint8_t *plain, size_t n)
{
        CLEANUP(ctx_freep) EVP_CIPHER_CTX *ctx = EVP_CIPHER_CTX_new();
        /* A copy of the header, because @aad may point into @out, which moves when it grows. */
        uint8_t head[ENVELOPE_NONCE + 64];
        struct envelope_aad bound = *aad;
        uint8_t *at;
        int done, rest;

        if (!ctx)
                return -ENOMEM;
        if (n == 0 || n > INT_MAX - ENVELOPE_OVERHEAD || aad->n_head > sizeof(head))
                return -EINVAL;
        if (aad->n_head > 0)
                memcpy(head, aad->head, aad->n_head);
        bound.head = head;
        buf_addc(out, 1);
        buf_add(out, nonce, ENVELOPE_NONCE);
        at = grow(out, n + ENVELOPE_TAG);
        if (!at)
                return -ENOMEM;
        if (!begin(ctx, form_of(key, newer), nonce, &bound, 1) ||
                EVP_CipherUpdate(ctx, at, &done, plain, (int)n) != 1 ||
                EVP_CipherFinal_ex(ctx, at + done, &rest) != 1 ||
                EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_GCM_GET_TAG, ENVELOPE_TAG, at + n) != 1)
                return -EIO;
        return 0;
}

/* Decrypts @n bytes of ciphertext into @dst, which has room for all of them. Returns 0, -EBADMSG if the key
 * does not match, or -EIO. */
static int open_with(EVP_CIPHER_CTX *ctx, uint8_t *at, struct form f, const struct envelope_aad *aad,
        const uint8_t *bytes, size_t n)
{
        const uint8_t *text = bytes + 1 + ENVELOPE_NONCE;
        uint8_t tag[ENVELOPE_TAG];
        int done, rest;

        memcpy(tag, text + n, sizeof(tag));
        if (!begin(ctx, f, bytes + 1, aad, 0) || EVP_CipherUpdate(ctx, at, &done, text, (int)n) != 1 ||
                EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_GCM_SET_TAG, sizeof(tag), tag) != 1)
                return -EIO;
        return EVP_CipherFinal_ex(ctx, at + done, &rest) == 1 ? 0 : -EBADMSG;
}

/* Tries both variants of @key. Returns KEYRING_VARIANT_SHA256 if that variant matched, otherwise the same as
 * decrypt_with_aes_key(). */
static int open_with_key(EVP_CIPHER_CTX *ctx, uint8_t *at, const struct keyring_key *key,
        const struct envelope_aad *aad, const uint8_t *bytes, size_t n)
{
        int r = open_with(ctx, at, form_of(key, false), aad, bytes, n);

        if (r != -EBADMSG || !key->has_newer)
                return r;
        r = open_with(ctx, at, form_of(key, true), aad, bytes, n);
        return r == 0 ? KEYRING_NEWER : r;
}

int envelope_open(struct buf *out, const struct keyring *keys, const struct envelope_aad *aad,
        const uint8_t *bytes, size_t n)
{
        CLEANUP(ctx_freep) EVP_CIPHER_CTX *ctx = NULL;
        size_t before = out->len, len;
        uint8_t *at;
        int r = -EBADMSG;

        if (n < ENVELOPE_OVERHEAD || n > INT_MAX || bytes[0] > 1 ||
                (bytes[0] == 0 && n < ENVELOPE_OVERHEAD + PAD))
                return -EBADMSG;
        len = n - ENVELOPE_OVERHEAD;
        ctx = EVP_CIPHER_CTX_new();
        at = grow(out, len);
        if (!ctx || !at) {
                shrink(out, before);
                return -ENOMEM;
        }
        for (size_t i = 0; i < keys->n && r == -EBADMSG; i++) {
                r = open_with_key(ctx, at, &keys->keys[i], aad, bytes, len);
                if (r >= 0 && i == 1 && keys->has_next)
                        r |= KEYRING_NEXT;
        }
        if (r >= 0 && bytes[0] == 0) {
                uint8_t pad = at[len - 1];

                if (pad < 1 || pad > PAD || pad > len)
                        r = -EBADMSG;
                else
                        shrink(out, before + len - pad);
        }
        if (r < 0)
                shrink(out, before);
        return r;
}
