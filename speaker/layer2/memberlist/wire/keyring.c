/* SPDX-License-Identifier: Apache-2.0 */
/* Implements key derivation and the ordered list of memberlist encryption keys. */
#include "speaker/layer2/memberlist/wire/keyring.h"

#include <errno.h>
#include <string.h>

#include <openssl/crypto.h>
#include <openssl/evp.h>

int keyring_derive(struct keyring_key *ret, const uint8_t *secret, size_t n)
{
        /* MetalLB intended to hash the secret, but appended the hash of the empty string instead. */
        static const uint8_t sha256_of_empty[32] = { 0xe3, 0xb0, 0xc4, 0x42, 0x98, 0xfc, 0x1c, 0x14, 0x9a,
                0xfb, 0xf4, 0xc8, 0x99, 0x6f, 0xb9, 0x24, 0x27, 0xae, 0x41, 0xe4, 0x64, 0x9b, 0x93, 0x4c,
                0xa4, 0x95, 0x99, 0x1b, 0x78, 0x52, 0xb8, 0x55 };

        if (n == 0)
                return -EINVAL;
        if (EVP_Digest(secret, n, ret->sha256, nullptr, EVP_sha256(), nullptr) != 1)
                return -EIO;
        ret->has_sha256 = true;
        ret->n = sizeof(ret->bytes);
        n = MIN(n, sizeof(ret->bytes));
        memcpy(ret->bytes, secret, n);
        memcpy(ret->bytes + n, sha256_of_empty, sizeof(ret->bytes) - n);
        return 0;
}

static size_t find(const struct keyring *k, const struct keyring_key *key)
{
        size_t i = 0;

        while (i < k->n &&
                (k->keys[i].n != key->n || CRYPTO_memcmp(k->keys[i].bytes, key->bytes, key->n) != 0))
                i++;
        return i;
}

static bool has_valid_length(const struct keyring_key *key)
{
        return key->n == 16 || key->n == 24 || key->n == 32;
}

int keyring_use(struct keyring *k, const struct keyring_key *key)
{
        struct keyring_key copy = *key; /* @key may point into the keyring */
        size_t at = find(k, key);

        if (!has_valid_length(key))
                return -EINVAL;
        if (at == k->n && k->n == KEYRING_MAX)
                return -ENOSPC;
        if (at == k->n)
                k->n++;
        memmove(k->keys + 1, k->keys, at * sizeof(k->keys[0]));
        k->keys[0] = copy;
        k->has_next = false;
        OPENSSL_cleanse(&copy, sizeof(copy));
        return 0;
}

int keyring_add(struct keyring *k, const struct keyring_key *key)
{
        if (!has_valid_length(key))
                return -EINVAL;
        if (find(k, key) < k->n)
                return 0;
        if (k->n == KEYRING_MAX)
                return -ENOSPC;
        k->keys[k->n++] = *key;
        return 0;
}

int keyring_stage(struct keyring *k, const struct keyring_key *key)
{
        struct keyring_key copy = *key;

        if (!has_valid_length(key))
                return -EINVAL;
        if (k->n > 0 && find(k, key) == 0)
                return 0;
        while (k->n > 1)
                keyring_remove(k, &k->keys[k->n - 1]);
        k->has_next = k->n > 0;
        k->keys[k->n++] = copy;
        OPENSSL_cleanse(&copy, sizeof(copy));
        return 1;
}

void keyring_remove(struct keyring *k, const struct keyring_key *key)
{
        size_t at = find(k, key);

        if (at == 0 || at == k->n)
                return;
        memmove(k->keys + at, k->keys + at + 1, (k->n - at - 1) * sizeof(k->keys[0]));
        k->n--;
        k->has_next &= at > 1;
        OPENSSL_cleanse(&k->keys[k->n], sizeof(k->keys[0]));
}

void keyring_wipe(struct keyring *k)
{
        OPENSSL_cleanse(k, sizeof(*k));
}
