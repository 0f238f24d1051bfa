/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* batch - sends many requests to the API server, a few at a time, and blocks until each has its response. */
#include "common/base/buf.h"
#include "common/kube/kube.h"

struct batch {
        const struct kube_conf *kube;
        unsigned timeout_s; /* For each request. */
        const char *method, *content_type;
        size_t n;
        void (*build)(void *ctx, size_t i, struct buf *path, struct buf *body);
        void (*on_response)(void *ctx, size_t i, const struct kube_response *res);
        void *ctx;
};

/* Fails if the server does not respond to a request, and then sends no more. Every HTTP status goes to on_response. */
int batch_run(const struct batch *b, struct err *e) MUST_CHECK;
