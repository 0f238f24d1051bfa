/* SPDX-License-Identifier: Apache-2.0 */
/* Implements memberlist's AES-GCM message encryption with OpenSSL's EVP interface. */
#include "speaker/layer2/memberlist/wire/crypto.h"

#include <errno.h>
#include <limits.h>
#include <string.h>

#include <openssl/crypto.h>
#include <openssl/evp.h>

#include "common/base/alloc.h"

#define PAD_BLOCK_LEN 16 /* Encryption version 0 pads to whole blocks, always adding 1 to 16 bytes. */

static void ctx_freep(EVP_CIPHER_CTX **ctx)
{
        EVP_CIPHER_CTX_free(*ctx);
}

/* The bytes of one of a keyring key's two variants (see keyring_derive()); borrowed from the keyring. */
struct aes_key {
        const uint8_t *bytes;
        size_t n;
};

static struct aes_key select_variant(const struct keyring_key *key, bool use_sha256)
{
        return use_sha256 && key->has_sha256 ? (struct aes_key){ key->sha256, sizeof(key->sha256) }
                                             : (struct aes_key){ key->bytes, key->n };
}

/* For keys of 16, 24 and 32 bytes. OpenSSL would otherwise look the cipher up by name for every message. */
static EVP_CIPHER *ciphers[3];

static void fetch_ciphers(void)
{
        ciphers[0] = EVP_CIPHER_fetch(NULL, "AES-128-GCM", NULL);
        ciphers[1] = EVP_CIPHER_fetch(NULL, "AES-192-GCM", NULL);
        ciphers[2] = EVP_CIPHER_fetch(NULL, "AES-256-GCM", NULL);
}

static const EVP_CIPHER *cipher_of(struct aes_key aes)
{
        static const EVP_CIPHER *(*const by_name[])(
                void) = { EVP_aes_128_gcm, EVP_aes_192_gcm, EVP_aes_256_gcm };
        static CRYPTO_ONCE once = CRYPTO_ONCE_STATIC_INIT;
        const size_t i = (aes.n - 16) / 8;

        if (CRYPTO_THREAD_run_once(&once, fetch_ciphers) == 1 && ciphers[i])
                return ciphers[i];
        return by_name[i]();
}

/* Initialises the cipher and passes it the additional authenticated data. */
static bool init_cipher(EVP_CIPHER_CTX *ctx, struct aes_key aes, const uint8_t *nonce,
        const struct memberlist_aad *aad, int encrypt)
{
        int n;

        return EVP_CipherInit_ex(ctx, cipher_of(aes), NULL, aes.bytes, nonce, encrypt) == 1 &&
                (aad->n_head == 0 || EVP_CipherUpdate(ctx, NULL, &n, aad->head, (int)aad->n_head) == 1) &&
                (aad->n_label == 0 || EVP_CipherUpdate(ctx, NULL, &n, aad->label, (int)aad->n_label) == 1);
}

/* Extends @out by @n zero bytes and returns a pointer to them. @out must not have a size limit. */
static uint8_t *grow(struct buf *out, size_t n)
{
        static const uint8_t zeros[4096];

        /* Allocate the buffer even if @n is 0, so that the returned pointer is valid. */
        buf_add(out, zeros, 0);
        for (size_t left = n; left > 0; left -= MIN(left, sizeof(zeros)))
                buf_add(out, zeros, MIN(left, sizeof(zeros)));
        assert(buf_ok(out));
        return (uint8_t *)out->p + out->len - n;
}

static void shrink(struct buf *out, size_t len)
{
        out->len = len;
        if (out->p)
                out->p[len] = '\0';
}

int memberlist_encrypt(struct buf *out, const struct keyring_key *key, bool use_sha256,
        const struct memberlist_aad *aad, const uint8_t nonce[static MEMBERLIST_NONCE_LEN],
        const uint8_t *plain, size_t n)
{
        CLEANUP(ctx_freep) EVP_CIPHER_CTX *ctx = EVP_CIPHER_CTX_new();
        /* A copy of the header, because @aad may point into @out, which moves when it grows. */
        uint8_t head[MEMBERLIST_NONCE_LEN + 64];
        struct memberlist_aad aad_copy = *aad;
        uint8_t *dst;
        int done, final_len;

        if (!ctx)
                alloc_failed();
        if (n == 0 || n > INT_MAX - MEMBERLIST_CRYPTO_OVERHEAD || aad->n_head > sizeof(head))
                return -EINVAL;
        if (aad->n_head > 0)
                memcpy(head, aad->head, aad->n_head);
        aad_copy.head = head;
        buf_addc(out, 1);
        buf_add(out, nonce, MEMBERLIST_NONCE_LEN);
        dst = grow(out, n + MEMBERLIST_TAG_LEN);
        if (!init_cipher(ctx, select_variant(key, use_sha256), nonce, &aad_copy, 1) ||
                EVP_CipherUpdate(ctx, dst, &done, plain, (int)n) != 1 ||
                EVP_CipherFinal_ex(ctx, dst + done, &final_len) != 1 ||
                EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_GCM_GET_TAG, MEMBERLIST_TAG_LEN, dst + n) != 1)
                return -EIO;
        return 0;
}

/* Decrypts @n bytes of ciphertext into @dst, which has room for all of them. Returns 0, -EBADMSG if the key
 * does not match, or -EIO. */
static int decrypt_with_aes_key(EVP_CIPHER_CTX *ctx, uint8_t *dst, struct aes_key aes,
        const struct memberlist_aad *aad, const uint8_t *bytes, size_t n)
{
        const uint8_t *text = bytes + 1 + MEMBERLIST_NONCE_LEN;
        uint8_t tag[MEMBERLIST_TAG_LEN];
        int done, final_len;

        memcpy(tag, text + n, sizeof(tag));
        if (!init_cipher(ctx, aes, bytes + 1, aad, 0) ||
                EVP_CipherUpdate(ctx, dst, &done, text, (int)n) != 1 ||
                EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_GCM_SET_TAG, sizeof(tag), tag) != 1)
                return -EIO;
        return EVP_CipherFinal_ex(ctx, dst + done, &final_len) == 1 ? 0 : -EBADMSG;
}

/* Tries both variants of @key. Returns KEYRING_VARIANT_SHA256 if that variant matched, otherwise the same as
 * decrypt_with_aes_key(). */
static int decrypt_with_either_variant(EVP_CIPHER_CTX *ctx, uint8_t *dst, const struct keyring_key *key,
        const struct memberlist_aad *aad, const uint8_t *bytes, size_t n)
{
        int r = decrypt_with_aes_key(ctx, dst, select_variant(key, false), aad, bytes, n);

        if (r != -EBADMSG || !key->has_sha256)
                return r;
        r = decrypt_with_aes_key(ctx, dst, select_variant(key, true), aad, bytes, n);
        return r == 0 ? KEYRING_VARIANT_SHA256 : r;
}

static bool has_valid_format(const uint8_t *bytes, size_t n)
{
        if (n < MEMBERLIST_CRYPTO_OVERHEAD || n > INT_MAX)
                return false;
        if (bytes[0] == 0)
                return n >= MEMBERLIST_CRYPTO_OVERHEAD + PAD_BLOCK_LEN;
        return bytes[0] == 1;
}

/* Removes the padding of encryption version 0 from @out, which ends in at least one block of plaintext. */
static bool remove_padding(struct buf *out)
{
        uint8_t pad = (uint8_t)out->p[out->len - 1];

        if (pad < 1 || pad > PAD_BLOCK_LEN)
                return false;
        shrink(out, out->len - pad);
        return true;
}

int memberlist_decrypt(struct buf *out, const struct keyring *keys, const struct memberlist_aad *aad,
        const uint8_t *bytes, size_t n)
{
        CLEANUP(ctx_freep) EVP_CIPHER_CTX *ctx = NULL;
        size_t before = out->len, len;
        uint8_t *dst;
        int r = -EBADMSG;

        if (!has_valid_format(bytes, n))
                return -EBADMSG;
        len = n - MEMBERLIST_CRYPTO_OVERHEAD;
        ctx = EVP_CIPHER_CTX_new();
        dst = grow(out, len);
        if (!ctx)
                alloc_failed();
        for (size_t i = 0; i < keys->n && r == -EBADMSG; i++) {
                r = decrypt_with_either_variant(ctx, dst, &keys->keys[i], aad, bytes, len);
                if (r >= 0 && i == 1 && keys->has_next)
                        r |= KEYRING_VARIANT_NEXT;
        }
        if (r >= 0 && bytes[0] == 0 && !remove_padding(out))
                r = -EBADMSG;
        if (r < 0)
                shrink(out, before);
        return r;
}
