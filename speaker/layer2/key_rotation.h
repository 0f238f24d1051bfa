/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* key_rotation - applies a changed memberlist secret without a restart. Runs on the control loop.
 *
 * The kubelets of different nodes deliver a new secret up to a minute or two apart, and a node that lacks the
 * new key drops messages encrypted with that key. The new key is therefore accepted for decryption at once,
 * but used for encryption only after a delay (--ml-key-delay). If the secret is reverted before that, the
 * new key is dropped after twice the delay. A read that fails is repeated at the poll interval. */
#include <uv.h>

#include "speaker/layer2/dataplane/thread.h"
#include "speaker/layer2/memberlist/wire/keyring.h"

struct key_rotation_conf { /* The struct is copied. All pointers are borrowed. */
        const char *dir; /* The directory that contains the file "secretkey". */
        struct keyring *keys; /* The keys in use. The rotation modifies them. */
        struct dataplane *dataplane; /* Receives a copy of the keys after each change. */
        uint64_t delay_ms; /* Time from accepting a new key to encrypting with that key. */
        unsigned poll_ms; /* Interval at which the file is checked for changes; 0 means 5 s. */
};

struct key_rotation { /* Zero-initialize before use. */
        struct key_rotation_conf conf;
        uv_fs_poll_t secret_poll;
        uv_timer_t rekey_timer;
        uv_timer_t reread_timer; /* Runs once after the start, and while the file cannot be read. */
        /* The key that becomes the primary (encrypting) key when rekey_timer fires. */
        struct keyring_key pending_key;
        bool open; /* The timers and secret_poll are open, and must be closed. */
};

/* Starts watching the secret file. Returns 0 or a negative error code; call key_rotation_close() in either
 * case. */
int key_rotation_start(
        struct key_rotation *kr, uv_loop_t *loop, const struct key_rotation_conf *conf) MUST_CHECK;
/* Stops the rotation, if it was started. Call this before dataplane_close(). @kr must stay valid until the
 * loop has ended. */
void key_rotation_close(struct key_rotation *kr);
