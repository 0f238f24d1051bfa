/* SPDX-License-Identifier: Apache-2.0 */
/* Implements creds.h with libuv's thread pool. The worker thread owns struct creds_check while a check runs.
 * The loop thread accesses that struct only before uv_queue_work() and after the work has completed. */
#include "common/kube/creds.h"

#include <openssl/crypto.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/kube/config/file.h"
#include "common/runtime/closer.h"
#include "common/runtime/timer.h"

/* Minimum time between non-urgent checks of the files for changes. No checks run while the client sends no
 * requests. */
constexpr int CHECK_INTERVAL_MS = 1000;

struct creds_source {
        char *path; /* nullptr if the credential does not come from a file. */
        char *text; /* nullptr if the credential is not configured. */
        struct file_stamp stamp;
};

struct creds_check {
        uv_work_t work;
        const char *path[CREDS_PARTS]; /* Borrowed from creds.parts, where the paths never change. */
        struct file_stamp stamp[CREDS_PARTS];
        /* New file contents; nullptr if the file is unchanged or currently unreadable. */
        char *text[CREDS_PARTS];
};

struct creds {
        uv_loop_t *loop;
        struct creds_source parts[CREDS_PARTS];
        struct creds_check check;
        bool checking, check_again, has_files;
        uint64_t next_check_ms;
        void (*on_checked)(void *ctx, bool changed);
        void *ctx;
        struct closer closer;
        /* Defers callbacks to the event loop; in particular, `closed` must not run inside creds_close(). */
        uv_timer_t defer;
};

static void check_start(struct creds *c);

static char *wipe_and_free(char *text)
{
        if (text)
                OPENSSL_cleanse(text, strlen(text));
        free(text);
        return nullptr;
}

struct creds *creds_free(struct creds *c)
{
        if (!c)
                return nullptr;
        assert(!c->checking); /* The worker thread would still be using c->check. */
        for (int i = 0; i < CREDS_PARTS; i++) {
                free(c->parts[i].path);
                c->parts[i].text = wipe_and_free(c->parts[i].text);
                c->check.text[i] = wipe_and_free(c->check.text[i]);
        }
        free(c);
        return nullptr;
}
DEFINE_CLEANUP(struct creds, creds_free);

static int part_init(struct creds_source *p, const char *path, const char *text, struct err *e)
{
        if (path) {
                p->path = xstrdup(path);
                return file_read(&p->text, path, &p->stamp, e);
        }
        if (text)
                p->text = xstrdup(text);
        return 0;
}

static void destroy(void *object)
{
        (void)creds_free(object);
}

int creds_new(struct creds **ret, uv_loop_t *loop, const struct kube_conf *conf,
        void (*on_checked)(void *ctx, bool changed), void *ctx, struct err *e)
{
        CLEANUP(creds_freep) struct creds *c = xcalloc(1, sizeof(*c));
        int r;

        closer_init(&c->closer, destroy, c);
        c->loop = loop;
        c->on_checked = on_checked;
        c->ctx = ctx;
        c->check.work.data = c;
        r = part_init(&c->parts[CREDS_TOKEN], conf->token_file, conf->token, e);
        if (r == 0)
                r = part_init(&c->parts[CREDS_CA], conf->ca_data ? nullptr : conf->ca_file, conf->ca_data, e);
        if (r == 0)
                r = part_init(&c->parts[CREDS_CERT], conf->cert_data ? nullptr : conf->cert_file,
                        conf->cert_data, e);
        if (r == 0)
                r = part_init(
                        &c->parts[CREDS_KEY], conf->key_data ? nullptr : conf->key_file, conf->key_data, e);
        if (r < 0)
                return r;
        for (int i = 0; i < CREDS_PARTS; i++)
                c->has_files |= c->parts[i].path != nullptr;
        *ret = TAKE(c);
        return 0;
}

void creds_start(struct creds *c)
{
        (void)uv_timer_init(c->loop, &c->defer); /* Cannot fail. */
        c->defer.data = c;
}

const char *creds_text(const struct creds *c, enum creds_part part)
{
        return c->parts[part].text;
}

bool creds_has_files(const struct creds *c)
{
        return c->has_files;
}

/* Runs on the worker thread. Reads every file whose stamp (the metadata in struct file_stamp) has changed. */
static void check_files(uv_work_t *work)
{
        struct creds_check *check = container_of(work, struct creds_check, work);

        for (int i = 0; i < CREDS_PARTS; i++) {
                struct file_stamp now;

                if (!check->path[i] || file_stat(&now, check->path[i]) < 0 ||
                        file_stamp_equal(&now, &check->stamp[i]))
                        continue;
                if (file_read(&check->text[i], check->path[i], &check->stamp[i], nullptr) < 0)
                        /* The file is being replaced; the next check tries again. */
                        check->text[i] = nullptr;
        }
}

static void on_check_done(uv_work_t *work, int)
{
        struct creds *c = container_of(work, struct creds, check.work);
        bool changed = false;

        c->checking = false;
        if (c->closer.closing) {
                closer_close_last(&c->closer, &c->defer);
                return;
        }
        for (int i = 0; i < CREDS_PARTS; i++) {
                struct creds_source *p = &c->parts[i];

                if (!c->check.text[i])
                        continue;
                changed |= strcmp(p->text ? p->text : "", c->check.text[i]) != 0;
                (void)wipe_and_free(p->text);
                p->text = TAKE(c->check.text[i]);
                p->stamp = c->check.stamp[i];
        }
        if (c->check_again) {
                c->check_again = false;
                check_start(c);
                if (c->checking && !changed)
                        return; /* Let the check that has just started report the result. */
        }
        c->on_checked(c->ctx, changed);
}

static void check_start(struct creds *c)
{
        struct creds_check *check = &c->check;

        assert(!c->checking && !c->closer.closing);
        for (int i = 0; i < CREDS_PARTS; i++) {
                check->path[i] = c->parts[i].path;
                check->stamp[i] = c->parts[i].stamp;
                check->text[i] = nullptr;
        }
        c->checking = uv_queue_work(c->loop, &check->work, check_files, on_check_done) == 0;
}

static void on_defer(uv_timer_t *t)
{
        struct creds *c = t->data;

        if (!c->closer.closing && !c->checking)
                c->on_checked(c->ctx, false);
}

void creds_refresh(struct creds *c, uint64_t now_ms, bool urgent)
{
        if (c->closer.closing || (!urgent && (!c->has_files || now_ms < c->next_check_ms)))
                return;
        c->next_check_ms = now_ms + CHECK_INTERVAL_MS;
        if (c->checking) {
                c->check_again |= urgent;
                return;
        }
        if (c->has_files)
                check_start(c);
        if (urgent && !c->checking)
                timer_soon(&c->defer, on_defer);
}

void creds_close(struct creds *c, void (*closed)(void *ctx), void *ctx)
{
        if (!closer_begin(&c->closer, closed, ctx))
                return;
        if (!c->checking)
                closer_close_last(&c->closer, &c->defer);
}
