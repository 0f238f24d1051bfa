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

#define WRITE_RETRY_MS 60000 /* Delay before a failed write is retried. */
/* Large files are written less often: each time this many bytes adds 1 ms to the interval. */
#define BYTES_PER_DELAY_MS 100
#define PROTOCOL           "layer2"

enum warm_start_phase { WAITING, ACTIVE, CONVERGED };
enum { PROBING, ANNOUNCED, ELSEWHERE, N_OUTCOMES };

struct warm_start {
        struct warm_start_conf conf;
        char *path, *tmp_path, *node;
        struct metrics_family *outcome_metric; /* The metric metallb_speaker_saved_addresses. */
        struct series *active_gauge;
        enum warm_start_phase state;
        /* The parsed state file, kept until the CONVERGED phase; NULL if there is none. */
        struct state_file *saved;
        uint8_t *outcome; /* The probe outcome of each saved VIP, during the ACTIVE phase. */
        size_t n_outcomes[N_OUTCOMES];
        struct link_health link_health;
        uv_timer_t timer;
        uv_work_t work;
        struct state_file_writer writer; /* Owned by the thread pool while busy is set. */
        int write_result; /* Result of the last write. Owned by the thread pool while busy is set. */
        uint64_t next_write_ms; /* Earliest time for the next write. */
        bool busy, changed, failed, closing;
        unsigned n_open; /* Counts the timer and any write in progress. */
        void (*closed)(void *ctx);
        void *closed_ctx;
};

/* ---- announcing the saved VIPs ---- */

static void update_outcome_metric(struct warm_start *b)
{
        static const char *const names[N_OUTCOMES] = { "asking", "announced", "elsewhere" };

        for (int i = 0; i < N_OUTCOMES; i++)
                series_set(metrics_with(b->outcome_metric, names[i]), (double)b->n_outcomes[i]);
}

static void set_announced_gauge(
        const struct warm_start *b, const struct state_file_vip *v, const char *service, bool on)
{
        char ip[IP_TEXT_MAX];

        (void)ip_format(&v->ip, ip);
        if (on)
                series_set(metrics_with(b->conf.announced, ip, b->node, PROTOCOL, service), 1);
        else
                metrics_drop(b->conf.announced, ip, b->node, PROTOCOL, service);
}

static int build_desired(const struct state_file *s, struct desired **ret)
{
        CLEANUP(desired_freep) struct desired *d = NULL;
        int r = desired_new(&d, s->n);

        for (size_t i = 0; i < s->n && r == 0; i++)
                r = desired_add(d, &s->vips[i].ip, s->vips[i].interfaces, s->vips[i].n_interfaces);
        if (r < 0)
                return r;
        for (size_t i = 0; i < d->n; i++)
                d->vips[i].probe_first = true;
        desired_seal(d);
        *ret = TAKE(d);
        return 0;
}

static void forget_saved(struct warm_start *b)
{
        b->saved = state_file_free(b->saved);
        link_health_fini(&b->link_health);
        free(b->outcome);
        b->outcome = NULL;
}

static void activate_saved_vips(struct warm_start *b)
{
        struct desired *d = NULL;

        b->outcome = calloc(b->saved->n, sizeof(*b->outcome)); /* Zero means PROBING. */
        if (!b->outcome || build_desired(b->saved, &d) < 0) {
                log_error("out of memory: nothing is announced before the API server can be used");
                forget_saved(b);
                return;
        }
        b->state = ACTIVE;
        b->n_outcomes[PROBING] = b->saved->n;
        series_set(b->active_gauge, 1);
        update_outcome_metric(b);
        log_warn(
                "no complete picture from the API server yet: going on with what this node announced before, where "
                "nobody else answers",
                F_STR("event", "savedAnnouncements"), F_STR("file", b->path),
                F_UINT("addresses", b->saved->n));
        b->conf.publish(b->conf.ctx, d);
}

static int by_ip(const void *ip, const void *vip)
{
        return ip_cmp(ip, &((const struct state_file_vip *)vip)->ip);
}

static void log_probe_result(
        const struct warm_start *b, const struct state_file_vip *v, const struct dataplane_probe_result *a)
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

static void update_announced_gauges(const struct warm_start *b, const struct state_file_vip *v)
{
        bool on = b->outcome[v - b->saved->vips] == ANNOUNCED &&
                link_health_state(&b->link_health, &v->ip, v->interfaces, v->n_interfaces) >=
                        LINK_STATE_UNKNOWN;

        for (size_t k = 0; k < v->n_services; k++)
                set_announced_gauge(b, v, v->services[k], on);
}

void warm_start_on_links(struct warm_start *b, const struct link_state_iface *links, size_t n)
{
        uint64_t now = uv_now(b->conf.loop);

        if (!b->saved || b->closing || link_health_set(&b->link_health, links, n, now) < 0)
                return;
        /* Skip the debounce period: a brief flap may show in the gauge. */
        (void)link_health_tick(&b->link_health, now + LINK_HEALTH_DEBOUNCE_MS);
        for (size_t i = 0; b->state == ACTIVE && i < b->saved->n; i++)
                if (b->outcome[i] == ANNOUNCED)
                        update_announced_gauges(b, &b->saved->vips[i]);
}

void warm_start_on_probe_results(struct warm_start *b, const struct dataplane_probe_result *v, size_t n)
{
        if (b->state != ACTIVE || b->closing)
                return;
        for (size_t i = 0; i < n; i++) {
                const struct state_file_vip *vip =
                        bsearch(&v[i].ip, b->saved->vips, b->saved->n, sizeof(*vip), by_ip);
                uint8_t *outcome = vip ? &b->outcome[vip - b->saved->vips] : NULL;

                if (!outcome)
                        continue;
                b->n_outcomes[*outcome]--;
                *outcome = v[i].answered ? ELSEWHERE : ANNOUNCED;
                b->n_outcomes[*outcome]++;
                log_probe_result(b, vip, &v[i]);
                update_announced_gauges(b, vip);
        }
        update_outcome_metric(b);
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

static void deactivate_saved_vips(struct warm_start *b, struct view *view)
{
        size_t kept = 0, withdrawn = 0;

        for (size_t i = 0; i < b->saved->n; i++) {
                const struct state_file_vip *v = &b->saved->vips[i];
                bool stays = false;

                for (size_t k = 0; k < v->n_services && b->outcome[i] == ANNOUNCED; k++) {
                        bool announced = still_announced(view, &v->ip, v->services[k]);

                        stays |= announced;
                        if (!announced)
                                set_announced_gauge(b, v, v->services[k], false);
                }
                kept += stays;
                withdrawn += b->outcome[i] == ANNOUNCED && !stays;
        }
        memset(b->n_outcomes, 0, sizeof(b->n_outcomes));
        series_set(b->active_gauge, 0);
        update_outcome_metric(b);
        log_info("the picture from the API server is complete: it decides again", F_UINT("kept", kept),
                F_UINT("withdrawn", withdrawn));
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
        struct warm_start *b = container_of(w, struct warm_start, work);
        int fd;

        if (!buf_ok(&b->writer.out)) {
                b->write_result = ERR_TOO_BIG;
        } else {
                fd = open(b->tmp_path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
                b->write_result = fd < 0 ? -errno : write_all(fd, b->writer.out.p, b->writer.out.len);
                if (fd >= 0 && close(fd) < 0 && b->write_result == 0)
                        b->write_result = -errno;
                if (b->write_result == 0 && rename(b->tmp_path, b->path) < 0)
                        b->write_result = -errno;
        }
        if (b->write_result == 0)
                return;
        (void)unlink(b->tmp_path); /* The file may not exist. */
        (void)unlink(b->path);
}

static void on_timer(uv_timer_t *t);
static void release_ref(struct warm_start *b);

static void arm_timer(struct warm_start *b, uint64_t ms)
{
        if (!uv_is_active((uv_handle_t *)&b->timer))
                timer_at(&b->timer, on_timer, MAX(uv_now(b->conf.loop), b->next_write_ms) + ms);
}

static void after_write(uv_work_t *w, int status)
{
        struct warm_start *b = container_of(w, struct warm_start, work);

        (void)status; /* The work is never cancelled. */
        b->busy = false;
        b->next_write_ms = uv_now(b->conf.loop) + b->writer.out.len / BYTES_PER_DELAY_MS;
        /* Free the buffer, which may be large, rather than keep it for the next write. */
        buf_fini(&b->writer.out);
        if (b->closing) {
                release_ref(b);
                return;
        }
        b->n_open--;
        if (b->write_result < 0 && !b->failed)
                log_warn(
                        "what this node announces cannot be kept; a start without the API server would announce "
                        "nothing",
                        F_STR("file", b->path), F_ERR(b->write_result));
        b->failed = b->write_result < 0;
        b->changed |= b->failed;
        if (b->changed)
                arm_timer(b, b->failed ? WRITE_RETRY_MS : b->conf.save_ms);
}

static void save(struct warm_start *b)
{
        b->changed = false;
        state_file_begin(&b->writer, b->node);
        b->conf.write(b->conf.ctx, &b->writer);
        state_file_end(&b->writer);
        b->busy = true;
        b->n_open++;
        /* Fails only if the work callback is NULL. */
        (void)uv_queue_work(b->conf.loop, &b->work, write_work, after_write);
}

static void on_timer(uv_timer_t *t)
{
        struct warm_start *b = container_of(t, struct warm_start, timer);

        if (b->closing)
                return;
        if (b->state == WAITING && b->saved)
                activate_saved_vips(b);
        else if (b->state == CONVERGED && b->changed && !b->busy)
                save(b);
}

void warm_start_mark_dirty(struct warm_start *b)
{
        if (b->path[0] == '\0' || b->closing)
                return;
        b->changed = true;
        if (b->state == CONVERGED && !b->busy)
                arm_timer(b, b->conf.save_ms);
}

/* ---- lifecycle ---- */

bool warm_start_is_active(const struct warm_start *b)
{
        return b->state == ACTIVE;
}

void warm_start_on_synced(struct warm_start *b)
{
        if (b->state == WAITING && !b->closing)
                (void)uv_timer_stop(&b->timer);
}

void warm_start_on_converged(struct warm_start *b, struct view *view)
{
        if (b->closing || b->state == CONVERGED)
                return;
        if (b->state == ACTIVE)
                deactivate_saved_vips(b, view);
        b->state = CONVERGED;
        forget_saved(b);
        (void)uv_timer_stop(&b->timer);
        warm_start_mark_dirty(b); /* The existing file may be out of date. */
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
        else if (size > STATE_FILE_BYTES_MAX)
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

static void read_saved(struct warm_start *b)
{
        CLEANUP(freep) char *text = NULL;
        CLEANUP(state_file_freep) struct state_file *s = NULL;
        struct err e = { "" };
        size_t len = 0;
        int r = read_file(&text, &len, b->path);

        if (r == 0 && !text)
                return;
        if (r < 0)
                (void)err_set(&e, r, "%s", err_name(r));
        else
                r = state_file_parse(&s, text, len, &e);
        if (r == 0 && strcmp(s->node, b->node) != 0)
                r = err_set(&e, ERR_REJECTED, "it is from another node");
        if (r < 0)
                log_warn("the file of what this node announced before is not used", F_STR("file", b->path),
                        F_STR("error", e.text));
        else if (s->n > 0)
                b->saved = TAKE(s);
}

static void warm_start_free(struct warm_start *b)
{
        buf_fini(&b->writer.out);
        forget_saved(b);
        free(b->path);
        free(b->tmp_path);
        free(b->node);
        free(b);
}

int warm_start_new(struct warm_start **ret, const struct warm_start_conf *conf)
{
        static const char *const state[] = { "state", NULL };
        struct warm_start *b = calloc(1, sizeof(*b));
        size_t size = strlen(conf->path) + sizeof(".new");

        if (!b)
                return -ENOMEM;
        b->conf = *conf;
        b->conf.wait_ms = conf->wait_ms ? conf->wait_ms : WARM_START_WAIT_MS;
        b->conf.save_ms = conf->save_ms ? conf->save_ms : WARM_START_SAVE_MS;
        b->path = strdup(conf->path);
        b->tmp_path = malloc(size);
        b->node = strdup(conf->node);
        if (!b->path || !b->tmp_path || !b->node) {
                warm_start_free(b);
                return -ENOMEM;
        }
        (void)snprintf(b->tmp_path, size, "%s.new", conf->path);
        b->active_gauge = metrics_series(
                metrics_family(conf->reg, METRIC_GAUGE, "metallb_speaker_saved_announcements_bool",
                        "1 while the node announces what it did before its start, for want of the API server.",
                        NULL, NULL, 0),
                NULL);
        b->outcome_metric = metrics_family(conf->reg, METRIC_GAUGE, "metallb_speaker_saved_addresses",
                "Addresses announced before the start, while the API server is missing: by what became of them.",
                state, NULL, 0);
        (void)uv_timer_init(conf->loop, &b->timer); /* Never fails. */
        b->timer.data = b;
        b->n_open = 1;
        if (b->path[0] != '\0')
                read_saved(b);
        if (b->saved)
                arm_timer(b, b->conf.wait_ms);
        *ret = b;
        return 0;
}

static void release_ref(struct warm_start *b)
{
        void (*closed)(void *ctx) = b->closed;
        void *ctx = b->closed_ctx;

        if (--b->n_open > 0)
                return;
        warm_start_free(b);
        closed(ctx);
}

static void on_timer_closed(uv_handle_t *h)
{
        release_ref(h->data);
}

void warm_start_close(struct warm_start *b, void (*closed)(void *ctx), void *ctx)
{
        if (b->closing)
                return;
        b->closing = true;
        b->closed = closed;
        b->closed_ctx = ctx;
        uv_close((uv_handle_t *)&b->timer, on_timer_closed);
}
