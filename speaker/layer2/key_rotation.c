/* SPDX-License-Identifier: Apache-2.0 */
/* Implements key_rotation.h by polling the secret file. */
#include "speaker/layer2/key_rotation.h"

#include <errno.h>

#include <openssl/crypto.h>

#include "common/base/buf.h"
#include "common/runtime/log.h"
#include "speaker/layer2/memberlist/config_files.h"

constexpr int SECRET_POLL_MS = 5000;

static void publish_keys(struct key_rotation *kr, const char *message)
{
        dataplane_set_keys(kr->conf.dataplane, kr->conf.keys);
        log_info(
                "the memberlist secret has changed", F_STR("now", message), F_UINT("keys", kr->conf.keys->n));
}

static void on_rekey(uv_timer_t *t)
{
        struct key_rotation *kr = container_of(t, struct key_rotation, rekey_timer);

        if (keyring_use(kr->conf.keys, &kr->pending_key) < 0)
                /* keyring_use() should not fail: the key was added to the keyring when the secret changed. */
                return;
        publish_keys(kr, "sending with the new key; the previous key is still accepted");
}

static void on_abandon(uv_timer_t *t)
{
        struct key_rotation *kr = container_of(t, struct key_rotation, rekey_timer);

        assert(kr->conf.keys->has_next);
        keyring_remove(kr->conf.keys, &kr->conf.keys->keys[1]);
        publish_keys(kr, "the key of the canceled rotation is no longer accepted");
}

/* Handles a secret that holds the primary key. If that cancels a rotation, other speakers may already send with
 * the new key. They get the reverted secret within one delay, and return to the old key after a second one. */
static void cancel_rotation(struct key_rotation *kr)
{
        if (!kr->conf.keys->has_next)
                return;
        OPENSSL_cleanse(&kr->pending_key, sizeof(kr->pending_key));
        (void)uv_timer_start(&kr->rekey_timer, on_abandon, 2 * kr->conf.delay_ms, 0);
}

static void on_reread(uv_timer_t *t);

/* The poll reports each change only once, so a failed read needs a timer. Only the first failure is logged. */
static void retry_read(struct key_rotation *kr, const char *error)
{
        if (uv_is_active((uv_handle_t *)&kr->reread_timer))
                return;
        log_error("the memberlist secret cannot be read, retrying", F_STR("error", error));
        (void)uv_timer_start(&kr->reread_timer, on_reread, kr->conf.poll_ms, kr->conf.poll_ms);
}

static void apply_secret(struct key_rotation *kr)
{
        struct keyring fresh = {};
        struct err e = {};
        int r;

        r = config_files_load_key(&fresh, kr->conf.dir, &e);
        if (r < 0) {
                retry_read(kr, e.text);
                return;
        }
        (void)uv_timer_stop(&kr->reread_timer);
        if (fresh.n == 0)
                r = err_set(&e, -EINVAL, "the secret is empty");
        if (r == 0)
                r = keyring_stage(kr->conf.keys, &fresh.keys[0]);
        if (r < 0) {
                log_error("the memberlist secret has changed and cannot be used", F_STR("error", e.text));
        } else if (r == 0) {
                cancel_rotation(kr);
        } else {
                kr->pending_key = fresh.keys[0];
                publish_keys(kr, "the new key is accepted");
                (void)uv_timer_start(&kr->rekey_timer, on_rekey, kr->conf.delay_ms, 0);
        }
        keyring_wipe(&fresh);
}

static void on_reread(uv_timer_t *t)
{
        apply_secret(container_of(t, struct key_rotation, reread_timer));
}

static void on_secret_changed(uv_fs_poll_t *h, int status, const uv_stat_t *, const uv_stat_t *)
{
        if (status < 0)
                return;
        apply_secret(container_of(h, struct key_rotation, secret_poll));
}

int key_rotation_start(struct key_rotation *kr, uv_loop_t *loop, const struct key_rotation_conf *conf)
{
        CLEANUP(buf_fini) struct buf path = {};

        buf_addf(&path, "%s/secretkey", conf->dir);
        kr->conf = *conf;
        kr->conf.poll_ms = conf->poll_ms ? conf->poll_ms : SECRET_POLL_MS;
        (void)uv_timer_init(loop, &kr->reread_timer); /* Never fails. */
        (void)uv_timer_init(loop, &kr->rekey_timer); /* Never fails. */
        (void)uv_fs_poll_init(loop, &kr->secret_poll); /* Never fails. */
        kr->open = true;
        /* The first poll only records the state of the file, which may have changed since the keys were read. */
        (void)uv_timer_start(&kr->reread_timer, on_reread, kr->conf.poll_ms, 0);
        return uv_fs_poll_start(&kr->secret_poll, on_secret_changed, buf_str(&path), kr->conf.poll_ms);
}

void key_rotation_close(struct key_rotation *kr)
{
        if (!kr->open)
                return;
        kr->open = false;
        uv_close((uv_handle_t *)&kr->reread_timer, nullptr);
        uv_close((uv_handle_t *)&kr->rekey_timer, nullptr);
        uv_close((uv_handle_t *)&kr->secret_poll, nullptr);
        OPENSSL_cleanse(&kr->pending_key, sizeof(kr->pending_key));
}
