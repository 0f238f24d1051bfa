/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* envelope - AES-GCM as memberlist wraps it: version, nonce, ciphertext, tag. Pure (OpenSSL only computes). Version 1 is
 * written; version 0, whose plaintext is padded to 16 bytes, is read too. */
#include "common/base/buf.h"
#include "speaker/memberlist/keyring.h"

#define ENVELOPE_NONCE    12
#define ENVELOPE_TAG      16
#define ENVELOPE_OVERHEAD (1 + ENVELOPE_NONCE + ENVELOPE_TAG)

struct envelope_aad { /* bound to the bytes, but not in them: the frame's head, then the label */
        const void *head;
        size_t n_head;
        const void *label;
        size_t n_label;
};

/* Appends. @newer: under the key's newer form, if it has one. 0, -ENOMEM, -EIO. */
int envelope_seal(struct buf *out, const struct keyring_key *key, bool newer, const struct envelope_aad *aad,
        const uint8_t nonce[static ENVELOPE_NONCE], const uint8_t *plain, size_t n) MUST_CHECK;
/* Appends the plaintext of @bytes under the first key of @keys that fits. 0, or KEYRING_NEWER and KEYRING_NEXT as they apply;
 * -EBADMSG: none does, or it is no envelope; -ENOMEM, -EIO. On failure @out is as it was. */
int envelope_open(struct buf *out, const struct keyring *keys, const struct envelope_aad *aad,
        const uint8_t *bytes, size_t n) MUST_CHECK;
