/* SPDX-License-Identifier: Apache-2.0 */
/* Implements memberlist's AES-GCM message encryption with OpenSSL's EVP interface. */
#include "speaker/layer2/memberlist/wire/crypto.h"

#include <errno.h>
#include <limits.h>
#include <string.h>

#include <openssl/evp.h>

#include "common/base/alloc.h"

/* Encryption version 0 pads to whole blocks, always adding 1 to 16 bytes. */
constexpr int PAD_BLOCK_LEN = 16;

void memberlist_cipher_reset(struct memberlist_cipher *c)
{
        for (size_t i = 0; i < KEYRING_MAX; i++) {
                EVP_CIPHER_CTX_free(TAKE(c->contexts[i][0]));
                EVP_CIPHER_CTX_free(TAKE(c->contexts[i][1]));
        }
}

static const EVP_CIPHER *algorithm_for(size_t key_len)
{
        switch (key_len) {
        case 16: return EVP_aes_128_gcm();
        case 24: return EVP_aes_192_gcm();
        default: return EVP_aes_256_gcm();
        }
}

/* Returns the context for one variant of the key at @index, or nullptr if OpenSSL fails. */
static EVP_CIPHER_CTX *context_for(struct memberlist_cipher *c, size_t index, bool use_sha256)
{
        const struct keyring_key *key = &c->keys->keys[index];
        const uint8_t *bytes = use_sha256 ? key->sha256 : key->bytes;
        size_t len = use_sha256 ? sizeof(key->sha256) : key->n;
        EVP_CIPHER_CTX **ctx = &c->contexts[index][use_sha256];

        if (*ctx)
                return *ctx;
        *ctx = EVP_CIPHER_CTX_new();
        if (!*ctx)
                alloc_failed();
        if (EVP_CipherInit_ex(*ctx, algorithm_for(len), nullptr, bytes, nullptr, 1) != 1)
                EVP_CIPHER_CTX_free(TAKE(*ctx));
        return *ctx;
}

/* Starts a message: sets the nonce and the direction, and passes the additional authenticated data. */
static bool begin_message(
        EVP_CIPHER_CTX *ctx, const uint8_t *nonce, const struct memberlist_aad *aad, int encrypt)
{
        int n;

        return ctx && EVP_CipherInit_ex(ctx, nullptr, nullptr, nullptr, nonce, encrypt) == 1 &&
                (aad->n_head == 0 || EVP_CipherUpdate(ctx, nullptr, &n, aad->head, (int)aad->n_head) == 1) &&
                (aad->n_label == 0 || EVP_CipherUpdate(ctx, nullptr, &n, aad->label, (int)aad->n_label) == 1);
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

int memberlist_encrypt(struct buf *out, struct memberlist_cipher *c, unsigned key_variant,
        const struct memberlist_aad *aad, const uint8_t nonce[static MEMBERLIST_NONCE_LEN],
        const uint8_t *plain, size_t n)
{
        size_t index = c->keys->has_next && key_variant & KEYRING_VARIANT_NEXT ? 1 : 0;
        bool use_sha256 = c->keys->keys[index].has_sha256 && key_variant & KEYRING_VARIANT_SHA256;
        EVP_CIPHER_CTX *ctx = context_for(c, index, use_sha256);
        /* A copy of the header, because @aad may point into @out, which moves when it grows. */
        uint8_t head[MEMBERLIST_NONCE_LEN + 64];
        struct memberlist_aad aad_copy = *aad;
        uint8_t *dst;
        int done, final_len;

        if (n == 0 || n > INT_MAX - MEMBERLIST_CRYPTO_OVERHEAD || aad->n_head > sizeof(head))
                return -EINVAL;
        if (aad->n_head > 0)
                memcpy(head, aad->head, aad->n_head);
        aad_copy.head = head;
        buf_addc(out, 1);
        buf_add(out, nonce, MEMBERLIST_NONCE_LEN);
        dst = grow(out, n + MEMBERLIST_TAG_LEN);
        if (!begin_message(ctx, nonce, &aad_copy, 1) ||
                EVP_CipherUpdate(ctx, dst, &done, plain, (int)n) != 1 ||
                EVP_CipherFinal_ex(ctx, dst + done, &final_len) != 1 ||
                EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_GCM_GET_TAG, MEMBERLIST_TAG_LEN, dst + n) != 1)
                return -EIO;
        return 0;
}

/* Decrypts @n bytes of ciphertext into @dst, which has room for all of them. Returns 0, -EBADMSG if the key
 * does not match, or -EIO. */
static int decrypt_with_aes_key(
        EVP_CIPHER_CTX *ctx, uint8_t *dst, const struct memberlist_aad *aad, const uint8_t *bytes, size_t n)
{
        const uint8_t *text = bytes + 1 + MEMBERLIST_NONCE_LEN;
        uint8_t tag[MEMBERLIST_TAG_LEN];
        int done, final_len;

        memcpy(tag, text + n, sizeof(tag));
        if (!begin_message(ctx, bytes + 1, aad, 0) || EVP_CipherUpdate(ctx, dst, &done, text, (int)n) != 1 ||
                EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_GCM_SET_TAG, sizeof(tag), tag) != 1)
                return -EIO;
        return EVP_CipherFinal_ex(ctx, dst + done, &final_len) == 1 ? 0 : -EBADMSG;
}

/* Tries both variants of the key at @index. Returns KEYRING_VARIANT_SHA256 if that variant matched, otherwise
 * the same as decrypt_with_aes_key(). */
static int decrypt_with_either_variant(struct memberlist_cipher *c, size_t index, uint8_t *dst,
        const struct memberlist_aad *aad, const uint8_t *bytes, size_t n)
{
        int r = decrypt_with_aes_key(context_for(c, index, false), dst, aad, bytes, n);

        if (r != -EBADMSG || !c->keys->keys[index].has_sha256)
                return r;
        r = decrypt_with_aes_key(context_for(c, index, true), dst, aad, bytes, n);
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

int memberlist_decrypt(struct buf *out, struct memberlist_cipher *c, const struct memberlist_aad *aad,
        const uint8_t *bytes, size_t n)
{
        const struct keyring *keys = c->keys;
        size_t before = out->len, len;
        uint8_t *dst;
        int r = -EBADMSG;

        if (!has_valid_format(bytes, n))
                return -EBADMSG;
        len = n - MEMBERLIST_CRYPTO_OVERHEAD;
        dst = grow(out, len);
        for (size_t i = 0; i < keys->n && r == -EBADMSG; i++) {
                r = decrypt_with_either_variant(c, i, dst, aad, bytes, len);
                if (r >= 0 && i == 1 && keys->has_next)
                        r |= KEYRING_VARIANT_NEXT;
        }
        if (r >= 0 && bytes[0] == 0 && !remove_padding(out))
                r = -EBADMSG;
        if (r < 0)
                shrink(out, before);
        return r;
}
