/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* keyring - the encryption keys of a memberlist cluster. Pure: no I/O, clock or logging.
 *
 * The primary key encrypts outgoing messages, and all keys are tried on incoming messages. Keys never appear
 * in error messages or logs. */
#include "common/base/base.h"

constexpr int KEYRING_MAX = 8;

struct keyring_key {
        uint8_t bytes[32];
        size_t n; /* key length in bytes: 16, 24 or 32 */
        /* sha256 holds a second, 32-byte key derived from the same secret, which MetalLB uses after
         * 0.16.1. */
        bool has_sha256;
        uint8_t sha256[32];
};

struct keyring {
        struct keyring_key keys[KEYRING_MAX]; /* keys[0] is the primary key */
        size_t n;
        /* keys[1] is staged to become the primary key. A speaker that starts during the key rotation knows
         * only that key. */
        bool has_next;
};

/* Flags that describe the key a peer encrypts with, and that messages to that peer should use. 0 means the
 * default variant of the primary key. */
enum {
        KEYRING_VARIANT_SHA256 = 1, /* the key's SHA-256 variant */
        KEYRING_VARIANT_NEXT = 2, /* the staged key */
};

/* Derives a key from a secret as MetalLB does. The default variant is the first 32 bytes of secret ||
 * SHA-256(""), which all MetalLB releases up to 0.16.1 use, as do metallb-c speakers among themselves. The
 * other variant is SHA-256(secret), used after 0.16.1. Returns 0, -EINVAL if @n is 0, or -EIO if OpenSSL
 * fails. */
int keyring_derive(struct keyring_key *ret, const uint8_t *secret, size_t n) MUST_CHECK;
/* These functions return -EINVAL for an invalid key length, and the first two return -ENOSPC if the keyring
 * is full. On failure the keyring is unchanged.
 * - keyring_use() makes @key the primary key, adding it if it is new. The other keys are kept to decrypt
 *   incoming messages.
 * - keyring_add() adds @key for decryption. A key that is already present keeps its position.
 * - keyring_stage() is the first step of a key rotation in a running cluster. It keeps the primary key, adds
 *   @key and removes all other keys. It returns 1, or 0 without any change if @key is already the primary
 *   key. */
int keyring_use(struct keyring *k, const struct keyring_key *key) MUST_CHECK;
int keyring_add(struct keyring *k, const struct keyring_key *key) MUST_CHECK;
int keyring_stage(struct keyring *k, const struct keyring_key *key) MUST_CHECK;
/* Removes @key, unless it is the primary key. */
void keyring_remove(struct keyring *k, const struct keyring_key *key);
void keyring_wipe(struct keyring *k); /* overwrites all keys with zeros */
