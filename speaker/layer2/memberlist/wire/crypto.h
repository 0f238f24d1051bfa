/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* crypto - AES-GCM encryption in memberlist's format: version byte, nonce, ciphertext, tag. Pure: no I/O,
 * clock or logging. OpenSSL is used for computation only.
 *
 * Encryption version 1 is written. Version 0, whose plaintext is padded to a multiple of 16 bytes, is also
 * read. */
#include <openssl/types.h>

#include "common/base/buf.h"
#include "speaker/layer2/memberlist/wire/keyring.h"

constexpr int MEMBERLIST_NONCE_LEN = 12;
constexpr int MEMBERLIST_TAG_LEN = 16;
constexpr int MEMBERLIST_CRYPTO_OVERHEAD = 1 + MEMBERLIST_NONCE_LEN + MEMBERLIST_TAG_LEN;

/* Additional authenticated data, which the tag covers but the ciphertext does not contain: the stream header,
 * then the cluster's label (see packet.h). */
struct memberlist_aad {
        const void *head;
        size_t n_head;
        const void *label;
        size_t n_label;
};

/* A keyring together with one OpenSSL context for each of its keys. Setting up a context costs several times
 * as much as encrypting a small message, so a context is created on first use and then kept. Initialize to
 * zero, except for @keys, and use from one thread only. */
struct memberlist_cipher {
        const struct keyring *keys; /* borrowed */
        /* Indexed by position in the keyring, then 0 for the default and 1 for the SHA-256 variant. */
        EVP_CIPHER_CTX *contexts[KEYRING_MAX][2];
};

/* Wipes and frees the contexts. Call this whenever the keyring changes, and at the end. */
void memberlist_cipher_reset(struct memberlist_cipher *c);

/* Encrypts @plain and appends the result to @out. The KEYRING_VARIANT_* flags in @key_variant select the key;
 * a flag is ignored if the keyring has no such key. Returns 0, -EIO if OpenSSL fails, or -EINVAL if @plain is
 * empty or too long. */
int memberlist_encrypt(struct buf *out, struct memberlist_cipher *c, unsigned key_variant,
        const struct memberlist_aad *aad, const uint8_t nonce[static MEMBERLIST_NONCE_LEN],
        const uint8_t *plain, size_t n) MUST_CHECK;
/* Decrypts @bytes with the first matching key of the keyring and appends the plaintext to @out. Returns the
 * KEYRING_VARIANT_SHA256 and KEYRING_VARIANT_NEXT flags that describe that key (0 if neither applies).
 * Returns -EBADMSG if no key matches or the format is invalid, or -EIO if OpenSSL fails. On failure @out is
 * unchanged. */
int memberlist_decrypt(struct buf *out, struct memberlist_cipher *c, const struct memberlist_aad *aad,
        const uint8_t *bytes, size_t n) MUST_CHECK;
