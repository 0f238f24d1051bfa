/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* keyring - the keys of a ring: one sends, all are tried on what arrives. Pure. Keys never appear in words or logs. */
#include "common/base/base.h"

#define KEYRING_MAX 8

struct keyring_key {
        uint8_t bytes[32];
        size_t n; /* 16, 24 or 32 */
        bool has_newer; /* the same secret has another form, of 32 bytes, which MetalLB's speakers since 0.16.2 know */
        uint8_t newer[32];
};

struct keyring {
        struct keyring_key keys[KEYRING_MAX]; /* keys[0] sends */
        size_t n;
        bool has_next; /* keys[1] was offered and will send: who starts now knows no other */
};

/* How a peer seals, and can be answered. 0: under the key that sends. */
enum { KEYRING_NEWER = 1 /* ... but the newer form */, KEYRING_NEXT = 2 /* the key that was offered */ };

/* MetalLB's way from a secret's bytes to a key: the first 32 bytes of secret || SHA-256(""), which all releases up to 0.16.1 know,
 * and we among ourselves; the newer form is SHA-256(secret), since 0.16.2. @n 0: -EINVAL; -EIO: OpenSSL cannot. */
int keyring_derive(struct keyring_key *ret, const uint8_t *secret, size_t n) MUST_CHECK;
/* Both: -EINVAL for a key of another length, -ENOSPC when the ring is full; on failure it stays as it is.
 * _use makes @key the one that sends, known or new, and keeps the others behind it for what still arrives under them.
 * _offer is the first step of changing keys in a ring that lives: @key is accepted beside the one that sends, and all others
 * are forgotten. 1; 0: it is the one that sends, nothing is done.
 * _add accepts it too; a known one stays where it is. */
int keyring_use(struct keyring *k, const struct keyring_key *key) MUST_CHECK;
int keyring_add(struct keyring *k, const struct keyring_key *key) MUST_CHECK;
int keyring_offer(struct keyring *k, const struct keyring_key *key) MUST_CHECK;
void keyring_remove(struct keyring *k, const struct keyring_key *key); /* never the one that sends */
void keyring_wipe(struct keyring *k); /* zeroes */
