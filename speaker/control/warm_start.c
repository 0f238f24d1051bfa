/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the warm start; see warm_start.h. A single timer first limits the wait for the API server and
 * later schedules writes. While `busy` is set, the thread pool owns the writer, and a change that arrives
 * meanwhile is written afterwards. */
#include "speaker/control/warm_start.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/mac.h"
#include "common/runtime/log.h"
#include "common/runtime/timer.h"

#define AGAIN_MS 60000 /* Delay before a failed write is retried. */
/* Large files are written less often: each time this many bytes adds 1 ms to the interval. */
#define BYTES_MS 100
#define PROTOCOL "layer2"

enum state { WAITING, ON, SETTLED };
enum { ASKED, MINE, ELSEWHERE, N_FATES };

struct boot {
        struct boot_conf conf;
        char *path, *next_path, *node;
        struct metrics_family *fates; /* The metric metallb_speaker_saved_addresses. */
        struct series *is_on;
        enum state state;
        /* The parsed state file, kept until the CONVERGED phase; NULL if there is none. */
        struct saved *saved;
        uint8_t *fate; /* The probe outcome of each saved VIP, during the ACTIVE phase. */
        size_t n_fates[N_FATES];
        struct voices voices;
        uv_timer_t timer;
        uv_work_t work;
        struct saved_writer writer; /* Owned by the thread pool while busy is set. */
        int code; /* Result of the last write. Owned by the thread pool while busy is set. */
        uint64_t rest_ms; /* Earliest time for the next write. */
        bool busy, changed, failed, closing;
        unsigned n_open; /* Counts the timer and any write in progress. */
        void (*closed)(void *ctx);
        void *closed_ctx;
};

/* ---- announcing the saved VIPs ---- */

static void show_fates(struct boot *b)
{
        static const char *const names[N_FATES] = { "asking", "announced", "elsewhere" };

        for (int i = 0; i < N_FATES; i++)
                series_set(metrics_with(b->fates, names[i]), (double)b->n_fates[i]);
}

static void gauge(const struct boot *b, const struct saved_vip *v, const char *service, bool on)
{
        char ip[IP_TEXT_MAX];

        (void)ip_format(&v->ip, ip);
        if (on)
                series_set(metrics_with(b->conf.announced, ip, b->node, PROTOCOL, service), 1);
        else
                metrics_drop(b->conf.announced, ip, b->node, PROTOCOL, service);
}

static int make_set(const struct saved *s, struct desired **ret)
{
        CLEANUP(desired_freep) struct desired *d = NULL;
        int r = desired_new(&d, s->n);

        for (size_t i = 0; i < s->n && r == 0; i++)
                r = desired_add(d, &s->vips[i].ip, s->vips[i].interfaces, s->vips[i].n_interfaces);
        if (r < 0)
                return r;
        for (size_t i = 0; i < d->n; i++)
                d->vips[i].ask = true;
        desired_seal(d);
        *ret = TAKE(d);
        return 0;
}

static void forget_saved(struct boot *b)
{
        b->saved = saved_free(b->saved);
        voices_fini(&b->voices);
        free(b->fate);
        b->fate = NULL;
}

static void go_on_from_saved(struct boot *b)
{
        struct desired *d = NULL;

        b->fate = calloc(b->saved->n, sizeof(*b->fate)); /* Zero means PROBING. */
        if (!b->fate || make_set(b->saved, &d) < 0) {
                log_error("out of memory: nothing is announced before the API server can be used");
                forget_saved(b);
                return;
        }
        b->state = ON;
        b->n_fates[ASKED] = b->saved->n;
        series_set(b->is_on, 1);
        show_fates(b);
        log_warn(
                "no complete picture from the API server yet: going on with what this node announced before, where "
                "nobody else answers",
                F_STR("event", "savedAnnouncements"), F_STR("file", b->path),
                F_UINT("addresses", b->saved->n));
        b->conf.post(b->conf.ctx, d);
}

static int by_ip(const void *ip, const void *vip)
{
        return ip_cmp(ip, &((const struct saved_vip *)vip)->ip);
}

static void say(const struct boot *b, const struct saved_vip *v, const struct wire_asked *a)
{
        char ip[IP_TEXT_MAX], mac[MAC_TEXT_MAX];

        (void)ip_format(&v->ip, ip);
        (void)mac_format(a->mac, mac);
        if (a->answered)
                log_info("another host answers for an address that was announced from here before: silent",
                        F_STR("event", "savedElsewhere"), F_STR("ip", ip), F_STR("mac", mac),
                        F_STR("service", v->services[0]), F_STR("node", b->node));
        else
                log_info("announcing as before, without the API server", F_STR("event", "serviceAnnounced"),
                        F_STR("ip", ip), F_STR("service", v->services[0]), F_STR("protocol", PROTOCOL),
                        F_STR("node", b->node), F_BOOL("saved", true));
}

static void show(const struct boot *b, const struct saved_vip *v)
{
        bool on = b->fate[v - b->saved->vips] == MINE &&
                voices_of(&b->voices, &v->ip, v->interfaces, v->n_interfaces) >= VOICE_UNKNOWN;

        for (size_t k = 0; k < v->n_services; k++)
                gauge(b, v, v->services[k], on);
}

void boot_on_links(struct boot *b, const struct wire_link *links, size_t n)
{
        uint64_t now = uv_now(b->conf.loop);

        if (!b->saved || b->closing || voices_set(&b->voices, links, n, now) < 0)
                return;
        /* Skip the debounce period: a brief flap may show in the gauge. */
        (void)voices_tick(&b->voices, now + VOICE_HOLD_MS);
        for (size_t i = 0; b->state == ON && i < b->saved->n; i++)
                if (b->fate[i] == MINE)
                        show(b, &b->saved->vips[i]);
}

void boot_on_asked(struct boot *b, const struct wire_asked *v, size_t n)
{
        if (b->state != ON || b->closing)
                return;
        for (size_t i = 0; i < n; i++) {
                const struct saved_vip *vip =
                        bsearch(&v[i].ip, b->saved->vips, b->saved->n, sizeof(*vip), by_ip);
                uint8_t *fate = vip ? &b->fate[vip - b->saved->vips] : NULL;

                if (!fate)
                        continue;
                b->n_fates[*fate]--;
                *fate = v[i].answered ? ELSEWHERE : MINE;
                b->n_fates[*fate]++;
                say(b, vip, &v[i]);
                show(b, vip);
        }
        show_fates(b);
}

/* True if the view announces @ip for @service, which is given as "<namespace>/<name>". */
static bool still_announced(struct view *view, const struct ip *ip, const char *service)
{
        const char *slash = strchr(service, '/');
        char ns[256];

        /* A namespace has at most 63 characters. */
        (void)snprintf(ns, sizeof(ns), "%.*s", (int)(slash - service), service);
        return view_is_announced(view, ns, slash + 1, ip);
}

static void end_saved(struct boot *b, struct view *view)
{
        size_t kept = 0, gone = 0;

        for (size_t i = 0; i < b->saved->n; i++) {
                const struct saved_vip *v = &b->saved->vips[i];
                bool stays = false;

                for (size_t k = 0; k < v->n_services && b->fate[i] == MINE; k++) {
                        bool is = still_announced(view, &v->ip, v->services[k]);

                        stays |= is;
                        if (!is)
                                gauge(b, v, v->services[k], false);
                }
                kept += stays;
                gone += b->fate[i] == MINE && !stays;
        }
        memset(b->n_fates, 0, sizeof(b->n_fates));
        series_set(b->is_on, 0);
        show_fates(b);
        log_info("the picture from the API server is complete: it decides again", F_UINT("kept", kept),
                F_UINT("withdrawn", gone));
}

/* ---- writing the state file ---- */

static int write_all(int fd, const char *p, size_t len)
{
        while (len > 0) {
                ssize_t n = write(fd, p, len);

                if (n < 0 && errno != EINTR)
                        return -errno;
                p += n > 0 ? n : 0;
                len -= n > 0 ? (size_t)n : 0;
        }
        return 0;
}

/* Writes the file from the thread pool. Does not call fsync(), because other work needs the pool. After a
 * power failure the file is either complete or fails its checksum. */
static void write_work(uv_work_t *w)
{
        struct boot *b = container_of(w, struct boot, work);
        int fd;

        if (!buf_ok(&b->writer.out)) {
                b->code = ERR_TOO_BIG;
        } else {
                fd = open(b->next_path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
                b->code = fd < 0 ? -errno : write_all(fd, b->writer.out.p, b->writer.out.len);
                if (fd >= 0 && close(fd) < 0 && b->code == 0)
                        b->code = -errno;
                if (b->code == 0 && rename(b->next_path, b->path) < 0)
                        b->code = -errno;
        }
        if (b->code == 0)
                return;
        (void)unlink(b->next_path); /* The file may not exist. */
        (void)unlink(b->path);
}

static void on_timer(uv_timer_t *t);
static void one_less(struct boot *b);

static void arm(struct boot *b, uint64_t ms)
{
        if (!uv_is_active((uv_handle_t *)&b->timer))
                timer_at(&b->timer, on_timer, MAX(uv_now(b->conf.loop), b->rest_ms) + ms);
}

static void after_write(uv_work_t *w, int status)
{
        struct boot *b = container_of(w, struct boot, work);

        (void)status; /* The work is never cancelled. */
        b->busy = false;
        b->rest_ms = uv_now(b->conf.loop) + b->writer.out.len / BYTES_MS;
        /* Free the buffer, which may be large, rather than keep it for the next write. */
        buf_fini(&b->writer.out);
        if (b->closing) {
                one_less(b);
                return;
        }
        b->n_open--;
        if (b->code < 0 && !b->failed)
                log_warn(
                        "what this node announces cannot be kept; a start without the API server would announce "
                        "nothing",
                        F_STR("file", b->path), F_ERR(b->code));
        b->failed = b->code < 0;
        b->changed |= b->failed;
        if (b->changed)
                arm(b, b->failed ? AGAIN_MS : b->conf.save_ms);
}

static void save(struct boot *b)
{
        b->changed = false;
        saved_begin(&b->writer, b->node);
        b->conf.write(b->conf.ctx, &b->writer);
        saved_end(&b->writer);
        b->busy = true;
        b->n_open++;
        /* Fails only if the work callback is NULL. */
        (void)uv_queue_work(b->conf.loop, &b->work, write_work, after_write);
}

static void on_timer(uv_timer_t *t)
{
        struct boot *b = container_of(t, struct boot, timer);

        if (b->closing)
                return;
        if (b->state == WAITING && b->saved)
                go_on_from_saved(b);
        else if (b->state == SETTLED && b->changed && !b->busy)
                save(b);
}

void boot_changed(struct boot *b)
{
        if (b->path[0] == '\0' || b->closing)
                return;
        b->changed = true;
        if (b->state == SETTLED && !b->busy)
                arm(b, b->conf.save_ms);
}

/* ---- lifecycle ---- */

bool boot_is_on(const struct boot *b)
{
        return b->state == ON;
}

void boot_synced(struct boot *b)
{
        if (b->state == WAITING && !b->closing)
                (void)uv_timer_stop(&b->timer);
}

void boot_settled(struct boot *b, struct view *view)
{
        if (b->closing || b->state == SETTLED)
                return;
        if (b->state == ON)
                end_saved(b, view);
        b->state = SETTLED;
        forget_saved(b);
        (void)uv_timer_stop(&b->timer);
        boot_changed(b); /* The existing file may be out of date. */
}

/* Reads the whole file. If the file does not exist, returns 0 and leaves *ret unchanged. */
static int read_file(char **ret, size_t *ret_len, const char *path)
{
        CLEANUP(freep) char *text = NULL;
        int fd = open(path, O_RDONLY | O_CLOEXEC), r = 0;
        size_t len = 0;
        ssize_t n = 1;
        off_t size;

        if (fd < 0)
                return errno == ENOENT || errno == ENOTDIR ? 0 : -errno;
        size = lseek(fd, 0, SEEK_END);
        if (size < 0 || lseek(fd, 0, SEEK_SET) < 0)
                r = -errno;
        else if (size > SAVED_BYTES_MAX)
                r = ERR_TOO_BIG;
        else if (!(text = malloc((size_t)size + 1)))
                r = -ENOMEM;
        while (r == 0 && n > 0 && len < (size_t)size) {
                n = read(fd, text + len, (size_t)size - len);
                if (n < 0)
                        r = -errno;
                else
                        len += (size_t)n;
        }
        (void)close(fd); /* The file was only read, so errors do not matter. */
        if (r < 0)
                return r;
        *ret = TAKE(text);
        *ret_len = len;
        return 0;
}

static void read_saved(struct boot *b)
{
        CLEANUP(freep) char *text = NULL;
        CLEANUP(saved_freep) struct saved *s = NULL;
        struct err e = { "" };
        size_t len = 0;
        int r = read_file(&text, &len, b->path);

        if (r == 0 && !text)
                return;
        if (r < 0)
                (void)err_set(&e, r, "%s", err_name(r));
        else
                r = saved_parse(&s, text, len, &e);
        if (r == 0 && strcmp(s->node, b->node) != 0)
                r = err_set(&e, ERR_REJECTED, "it is from another node");
        if (r < 0)
                log_warn("the file of what this node announced before is not used", F_STR("file", b->path),
                        F_STR("error", e.text));
        else if (s->n > 0)
                b->saved = TAKE(s);
}

static void boot_free(struct boot *b)
{
        buf_fini(&b->writer.out);
        forget_saved(b);
        free(b->path);
        free(b->next_path);
        free(b->node);
        free(b);
}

int boot_new(struct boot **ret, const struct boot_conf *conf)
{
        static const char *const state[] = { "state", NULL };
        struct boot *b = calloc(1, sizeof(*b));
        size_t room = strlen(conf->path) + sizeof(".new");

        if (!b)
                return -ENOMEM;
        b->conf = *conf;
        b->conf.wait_ms = conf->wait_ms ? conf->wait_ms : BOOT_WAIT_MS;
        b->conf.save_ms = conf->save_ms ? conf->save_ms : BOOT_SAVE_MS;
        b->path = strdup(conf->path);
        b->next_path = malloc(room);
        b->node = strdup(conf->node);
        if (!b->path || !b->next_path || !b->node) {
                boot_free(b);
                return -ENOMEM;
        }
        (void)snprintf(b->next_path, room, "%s.new", conf->path);
        b->is_on = metrics_series(
                metrics_family(conf->reg, METRIC_GAUGE, "metallb_speaker_saved_announcements_bool",
                        "1 while the node announces what it did before its start, for want of the API server.",
                        NULL, NULL, 0),
                NULL);
        b->fates = metrics_family(conf->reg, METRIC_GAUGE, "metallb_speaker_saved_addresses",
                "Addresses announced before the start, while the API server is missing: by what became of them.",
                state, NULL, 0);
        (void)uv_timer_init(conf->loop, &b->timer); /* Never fails. */
        b->timer.data = b;
        b->n_open = 1;
        if (b->path[0] != '\0')
                read_saved(b);
        if (b->saved)
                arm(b, b->conf.wait_ms);
        *ret = b;
        return 0;
}

static void one_less(struct boot *b)
{
        void (*closed)(void *ctx) = b->closed;
        void *ctx = b->closed_ctx;

        if (--b->n_open > 0)
                return;
        boot_free(b);
        closed(ctx);
}

static void on_timer_closed(uv_handle_t *h)
{
        one_less(h->data);
}

void boot_close(struct boot *b, void (*closed)(void *ctx), void *ctx)
{
        if (b->closing)
                return;
        b->closing = true;
        b->closed = closed;
        b->closed_ctx = ctx;
        uv_close((uv_handle_t *)&b->timer, on_timer_closed);
}
