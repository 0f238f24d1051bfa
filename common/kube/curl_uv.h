/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* curl_uv - drives libcurl's multi interface from a libuv loop: polls the sockets, runs curl's timer and
 * reports finished transfers. Contains no HTTP logic.
 *
 * Transfers must not be added or removed from inside a curl callback, because curl rejects that. Callers
 * queue such changes and apply them from an event loop callback. */
#include <curl/curl.h>
#include <uv.h>

#include "common/base/base.h"

struct curl_uv;

/* @on_done is called from the event loop when a transfer has ended. The handle has then been removed from
 * curl and belongs to the caller again. @on_done must not call curl_uv_reset() or curl_uv_close(). Returns 0,
 * or -EIO if libcurl cannot be initialized. */
int curl_uv_new(struct curl_uv **ret, uv_loop_t *loop, void (*on_done)(void *ctx, CURL *easy, CURLcode code),
        void *ctx) MUST_CHECK;
/* Adds the timers to the event loop. Release @cu with curl_uv_close() after this call, and with
 * curl_uv_free() before. */
void curl_uv_start(struct curl_uv *cu);
struct curl_uv *curl_uv_free(struct curl_uv *cu); /* Accepts nullptr; returns nullptr. */
/* Closes asynchronously. All transfers must have been removed first. */
void curl_uv_close(struct curl_uv *cu, void (*closed)(void *ctx), void *ctx);

/* Lets data that arrives in quick succession wait for up to @ms, so that it is read in one batch. With 0, the
 * default, all data is read immediately. */
void curl_uv_set_read_batching(struct curl_uv *cu, uint32_t ms);

/* Installs this module's socket callbacks on @easy. Call this for each handle before curl_uv_add(). Returns
 * false if libcurl rejects an option. */
bool curl_uv_prepare(struct curl_uv *cu, CURL *easy) MUST_CHECK;
/* Starts a transfer. Returns 0 or -EIO. */
int curl_uv_add(struct curl_uv *cu, CURL *easy) MUST_CHECK;
/* Aborts a running transfer without calling on_done. */
void curl_uv_remove(struct curl_uv *cu, CURL *easy);
/* Closes all connections, so that the next transfer opens a new connection. All transfers must have been
 * removed first. */
void curl_uv_reset(struct curl_uv *cu);
/* True if the multi handle has failed as a whole, for example because a socket could not be polled. The
 * caller must then remove all transfers and call curl_uv_reset(). */
bool curl_uv_is_broken(const struct curl_uv *cu);
/* Returns the number of connection attempts so far, for metrics and tests. */
uint64_t curl_uv_connections(const struct curl_uv *cu);
