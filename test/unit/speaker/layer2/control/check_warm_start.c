/* SPDX-License-Identifier: Apache-2.0 */
/* Tests starting from the state file, and writing that file. The view is real but empty. A stub that records
 * each desired set as text replaces the dataplane thread. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/runtime/log.h"
#include "speaker/layer2/control/warm_start.h"
#include "test/lib/kube/fake_http.h"
#include "test/lib/unit.h"

struct fixture {
        uv_loop_t loop;
        struct warm_start *warm_start;
        struct metrics *reg;
        struct announcements announcements;
        struct view *shared;
        struct l2view *view;
        struct members members;
        char dir[32], path[64];
        /* The last published set, such as "192.0.2.1?eth0 ...", where "?" marks probe_first. */
        char published[256];
        unsigned n_published, n_closed;
        const char *services[4]; /* The VIPs that this node announces, each as "ip ns name". */
        unsigned n_more; /* Number of additional generated VIPs. */
        unsigned n_writes;
        int log_fd;
};

static void on_publish(void *ctx, struct desired *d)
{
        struct fixture *r = ctx;
        char text[IP_TEXT_MAX];

        r->n_published++;
        r->published[0] = '\0';
        for (size_t i = 0; i < d->n; i++) {
                size_t len = strlen(r->published);

                (void)snprintf(r->published + len, sizeof(r->published) - len, "%s%s%s%s", i > 0 ? " " : "",
                        ip_format(&d->vips[i].ip, text), d->vips[i].probe_first ? "?" : "",
                        d->vips[i].n_interfaces ? d->vips[i].interfaces[0] : "");
        }
        desired_free(d);
}

static void on_write(void *ctx, struct state_file_writer *w)
{
        struct fixture *r = ctx;

        r->n_writes++;
        for (unsigned i = 0; i < r->n_more; i++)
                state_file_add(w, &(struct ip){ IP_V4, { 10, 0, (uint8_t)(i >> 8), (uint8_t)i } }, nullptr, 0,
                        "default", "web");
        for (size_t i = 0; i < ARRAY_LEN(r->services) && r->services[i]; i++) {
                char ip_text[64], ns[64], name[64];
                struct ip ip;

                ck_assert_int_eq(sscanf(r->services[i], "%63s %63s %63s", ip_text, ns, name), 3);
                ck_assert_int_eq(ip_parse(&ip, ip_text), 0);
                state_file_add(w, &ip, nullptr, 0, ns, name);
        }
}

static void on_closed(void *ctx)
{
        ((struct fixture *)ctx)->n_closed++;
}

static void fixture_init(struct fixture *r)
{
        *r = (struct fixture){ .dir = "/tmp/check_boot.XXXXXX" };
        ck_assert_ptr_nonnull(mkdtemp(r->dir));
        (void)snprintf(r->path, sizeof(r->path), "%s/announced", r->dir);
        r->log_fd = open(r->dir, O_TMPFILE | O_RDWR, 0600);
        ck_assert_int_ge(r->log_fd, 0);
        log_set_fd(r->log_fd);
        ck_assert_int_eq(uv_loop_init(&r->loop), 0);
        r->reg = metrics_new();
        announcements_init(&r->announcements, "n1", nullptr, r->reg);
        r->shared = view_new(&(struct view_conf){ .node = "n1", .lb_class = "" });
        r->view = l2view_new(&(struct l2view_conf){
                .view = r->shared, .node = "n1", .lb_class = "", .members = &r->members });
}

static void start_conf(struct fixture *r, const char *path, uint32_t wait_ms)
{
        r->warm_start = warm_start_new(&(struct warm_start_conf){ .loop = &r->loop,
                .path = path,
                .wait_ms = wait_ms,
                .save_ms = 1,
                .node = "n1",
                .reg = r->reg,
                .announcements = &r->announcements,
                .publish = on_publish,
                .write = on_write,
                .ctx = r });
}

static void start(struct fixture *r)
{
        start_conf(r, r->path, 1);
}

static bool is_closed(void *ctx)
{
        return ((struct fixture *)ctx)->n_closed > 0;
}

static void stop(struct fixture *r)
{
        r->n_closed = 0;
        warm_start_close(r->warm_start, on_closed, r);
        warm_start_close(r->warm_start, on_closed, r);
        ck_assert_uint_eq(r->n_closed, 0);
        ck_assert(fake_run_until(&r->loop, is_closed, r));
        ck_assert_uint_eq(r->n_closed, 1);
        r->warm_start = nullptr;
}

static void fixture_fini(struct fixture *r)
{
        char next[80];

        if (r->warm_start)
                stop(r);
        fake_finish_loop(&r->loop);
        metrics_free(r->reg);
        l2view_free(r->view);
        view_free(r->shared);
        log_set_fd(1);
        (void)close(r->log_fd);
        (void)snprintf(next, sizeof(next), "%s.new", r->path);
        ck_assert_msg(access(next, F_OK) < 0, "the second file is left behind");
        (void)unlink(r->path);
        ck_assert_int_eq(rmdir(r->dir), 0);
}

static void put_file(struct fixture *r, const char *text, size_t len)
{
        int fd = open(r->path, O_WRONLY | O_CREAT | O_TRUNC, 0600);

        ck_assert_int_ge(fd, 0);
        ck_assert_int_eq(write(fd, text, len), (ssize_t)len);
        ck_assert_int_eq(close(fd), 0);
}

/* Writes a state file as a speaker on @node would. */
static void put_saved(struct fixture *r, const char *node)
{
        struct state_file_writer w = {};
        struct ip a, b;
        const char *const eth0 = "eth0";

        ck_assert_int_eq(ip_parse(&a, "192.0.2.1"), 0);
        ck_assert_int_eq(ip_parse(&b, "2001:db8::1"), 0);
        state_file_begin(&w, node);
        state_file_add(&w, &a, nullptr, 0, "default", "web");
        state_file_add(&w, &a, nullptr, 0, "default", "shares");
        state_file_add(&w, &b, &eth0, 1, "default", "web");
        state_file_end(&w);
        put_file(r, w.out.p, w.out.len);
        buf_fini(&w.out);
}

static bool has_metric(struct fixture *r, const char *line)
{
        CLEANUP(buf_fini) struct buf b = {};

        metrics_print(r->reg, &b);
        return strstr(buf_str(&b), line) != nullptr;
}

static bool has_announced(struct fixture *r, const char *ip, const char *service)
{
        char line[256];

        (void)snprintf(line, sizeof(line),
                "metallb_speaker_announced{ip=\"%s\",node=\"n1\",protocol=\"layer2\",service=\"%s\"} 1\n", ip,
                service);
        return has_metric(r, line);
}

static unsigned logged(struct fixture *r, const char *needle)
{
        static char text[1 << 16];
        ssize_t len = pread(r->log_fd, text, sizeof(text) - 1, 0);
        unsigned n = 0;

        ck_assert_int_ge(len, 0);
        text[len] = '\0';
        for (const char *p = text; (p = strstr(p, needle)) != nullptr; p++)
                n++;
        return n;
}

static void send_probe_result(struct fixture *r, const char *ip, bool answered)
{
        struct dataplane_probe_result v = { .answered = answered, .mac = { 2, 0, 0, 0, 0, 9 } };

        ck_assert_int_eq(ip_parse(&v.ip, ip), 0);
        warm_start_on_probe_results(r->warm_start, &v, 1);
}

static bool has_published(void *ctx)
{
        return ((struct fixture *)ctx)->n_published > 0;
}

/* ---- starting from the file ---- */

TEST(announces_saved_vips_until_converged)
{
        struct fixture r;

        fixture_init(&r);
        put_saved(&r, "n1");
        start(&r);
        ck_assert(!warm_start_is_active(r.warm_start));
        ck_assert(fake_run_until(&r.loop, has_published, &r));
        ck_assert_str_eq(r.published, "192.0.2.1? 2001:db8::1?eth0");
        ck_assert(warm_start_is_active(r.warm_start));
        ck_assert(has_metric(&r, "metallb_speaker_saved_announcements_bool 1\n"));
        ck_assert(has_metric(&r, "metallb_speaker_saved_addresses{state=\"asking\"} 2\n"));
        ck_assert(!has_metric(&r, "metallb_speaker_announced{"));

        send_probe_result(&r, "192.0.2.1", false);
        ck_assert(has_announced(&r, "192.0.2.1", "default/web"));
        ck_assert(has_announced(&r, "192.0.2.1", "default/shares"));
        send_probe_result(&r, "2001:db8::1", true);
        send_probe_result(&r, "192.0.2.99", false); /* A result for a VIP from an earlier set is ignored. */
        ck_assert(!has_metric(&r, "2001:db8::1"));
        ck_assert(has_metric(&r, "metallb_speaker_saved_addresses{state=\"announced\"} 1\n"));
        ck_assert(has_metric(&r, "metallb_speaker_saved_addresses{state=\"elsewhere\"} 1\n"));
        ck_assert_uint_eq(logged(&r, "\"event\":\"savedElsewhere\""), 1);
        ck_assert_uint_eq(logged(&r, "02:00:00:00:00:09"), 1);
        send_probe_result(&r, "2001:db8::1", false); /* The other host has gone away. */
        ck_assert(has_announced(&r, "2001:db8::1", "default/web"));
        send_probe_result(&r, "2001:db8::1", true); /* The other host is back. */
        ck_assert(!has_announced(&r, "2001:db8::1", "default/web"));
        send_probe_result(&r, "2001:db8::1", false);

        /* The view has no Services, so all VIPs are withdrawn. */
        warm_start_on_converged(r.warm_start, r.view);
        ck_assert(!warm_start_is_active(r.warm_start));
        ck_assert(!has_metric(&r, "metallb_speaker_announced{"));
        ck_assert(has_metric(&r, "metallb_speaker_saved_announcements_bool 0\n"));
        ck_assert(has_metric(&r, "metallb_speaker_saved_addresses{state=\"announced\"} 0\n"));
        ck_assert_uint_eq(logged(&r, "\"withdrawn\":2"), 1);
        send_probe_result(&r, "192.0.2.1", false); /* A late result is ignored. */
        ck_assert(!has_metric(&r, "metallb_speaker_announced{"));
        ck_assert_uint_eq(r.n_published, 1);
        fixture_fini(&r);
}

TEST(vip_on_unusable_link_is_not_shown_as_announced)
{
        static const enum link_state states[] = { LINK_STATE_USABLE, LINK_STATE_NO_CARRIER, LINK_STATE_USABLE,
                LINK_STATE_NO_SOCKET };
        struct fixture r;

        fixture_init(&r);
        put_saved(&r, "n1");
        start(&r);
        ck_assert(fake_run_until(&r.loop, has_published, &r));
        send_probe_result(&r, "192.0.2.1", false);
        for (size_t i = 0; i < ARRAY_LEN(states); i++) {
                warm_start_on_links(
                        r.warm_start, &(struct link_state_iface){ .name = "eth0", .arp = states[i] }, 1);
                ck_assert(has_announced(&r, "192.0.2.1", "default/web") == (states[i] == LINK_STATE_USABLE));
        }
        fixture_fini(&r);
}

TEST(file_is_unused_when_sync_comes_first)
{
        struct fixture r;

        fixture_init(&r);
        put_saved(&r, "n1");
        start(&r);
        warm_start_on_synced(r.warm_start);
        fake_run_for(&r.loop, 50);
        ck_assert_uint_eq(r.n_published, 0);
        warm_start_on_converged(r.warm_start, r.view);
        fake_run_for(&r.loop, 50);
        ck_assert_uint_eq(r.n_published, 0);
        fixture_fini(&r);
}

static const struct {
        const char *text; /* nullptr means that there is no file. */
        unsigned warnings;
} unused_cases[] = {
        { nullptr, 0 },
        { "", 1 },
        { "metallb-speaker-announces 1\nnode n1\nend 0 00000000\n", 1 },
        { "garbage\n", 1 },
};

TEST(missing_or_invalid_file_is_ignored, .rows = ARRAY_LEN(unused_cases))
{
        struct fixture r;

        fixture_init(&r);
        if (unused_cases[_i].text)
                put_file(&r, unused_cases[_i].text, strlen(unused_cases[_i].text));
        start(&r);
        fake_run_for(&r.loop, 30);
        ck_assert_uint_eq(r.n_published, 0);
        ck_assert_uint_eq(logged(&r, "ignoring the state file"), unused_cases[_i].warnings);
        fixture_fini(&r);
}

TEST(other_node_directory_and_oversized_file_are_ignored)
{
        struct fixture r;

        fixture_init(&r);
        put_saved(&r, "n2");
        start(&r);
        fake_run_for(&r.loop, 30);
        ck_assert_uint_eq(logged(&r, "another node wrote the file"), 1);
        stop(&r);
        ck_assert_int_eq(truncate(r.path, STATE_FILE_BYTES_MAX + 1), 0);
        start(&r);
        fake_run_for(&r.loop, 30);
        stop(&r);
        start_conf(&r, r.dir, 1);
        fake_run_for(&r.loop, 30);
        ck_assert_uint_eq(r.n_published, 0);
        ck_assert_uint_eq(logged(&r, "ignoring the state file"), 3);
        fixture_fini(&r);
}

/* ---- writing the file ---- */

static char *file_text(struct fixture *r)
{
        static char text[4096];
        int fd = open(r->path, O_RDONLY);
        ssize_t n = fd < 0 ? 0 : read(fd, text, sizeof(text) - 1);

        if (fd >= 0)
                (void)close(fd);
        text[MAX(n, 0)] = '\0';
        return text;
}

static bool file_has_a(void *ctx)
{
        return strstr(file_text(ctx), "192.0.2.1 default/a\nend 1 ") != nullptr;
}

static bool file_has_b(void *ctx)
{
        return strstr(file_text(ctx), "192.0.2.2 default/b\nend 1 ") != nullptr;
}

static bool file_is_empty_set(void *ctx)
{
        return strstr(file_text(ctx), "node n1\nend 0 ") != nullptr;
}

TEST(writes_announced_vips)
{
        struct stat st;
        struct fixture r;

        fixture_init(&r);
        start(&r);
        r.services[0] = "192.0.2.1 default a";
        warm_start_mark_dirty(r.warm_start);
        fake_run_for(&r.loop, 20);
        /* The file is not written before all elections have run. */
        ck_assert_int_lt(access(r.path, F_OK), 0);
        warm_start_on_converged(r.warm_start, r.view);
        ck_assert(fake_run_until(&r.loop, file_has_a, &r));
        ck_assert_int_eq(stat(r.path, &st), 0);
        ck_assert_uint_eq(st.st_mode & 0777, 0600);
        fake_run_for(&r.loop, 20);
        ck_assert_int_eq(unlink(r.path), 0);
        fake_run_for(&r.loop, 20);
        ck_assert_int_lt(access(r.path, F_OK), 0); /* Without changes, nothing is written. */
        for (int i = 0; i < 50; i++) { /* Changes that arrive during a write must reach the file too. */
                r.services[0] = i % 2 ? "192.0.2.2 default b" : "192.0.2.1 default a";
                warm_start_mark_dirty(r.warm_start);
                fake_run_for(&r.loop, (unsigned)i % 3);
        }
        ck_assert(fake_run_until(&r.loop, file_has_b, &r));
        r.services[0] = nullptr;
        warm_start_mark_dirty(r.warm_start);
        ck_assert(fake_run_until(&r.loop, file_is_empty_set, &r));
        stop(&r);
        start(&r);
        fake_run_for(&r.loop, 30);
        ck_assert_uint_eq(r.n_published, 0); /* The file lists no VIP to resume. */
        fixture_fini(&r);
}

TEST(a_long_file_is_written_less_often)
{
        struct fixture r;

        fixture_init(&r);
        r.n_more = 10000; /* About 250,000 bytes. */
        start(&r);
        warm_start_on_converged(r.warm_start, r.view);
        for (int i = 0; i < 100; i++) { /* Writes are short, so few of these changes arrive during a write. */
                fake_run_for(&r.loop, 100);
                warm_start_mark_dirty(r.warm_start);
        }
        ck_assert_uint_ge(r.n_writes, 3);
        ck_assert_uint_le(r.n_writes, 5);
        fixture_fini(&r);
}

/* The old file must be removed, because its content would be stale. */
TEST(stale_file_is_removed_when_write_fails)
{
        char block[80];
        struct fixture r;

        fixture_init(&r);
        put_saved(&r, "n1");
        (void)snprintf(block, sizeof(block), "%s.new", r.path);
        ck_assert_int_eq(mkdir(block, 0700), 0); /* Prevents the temporary file from being created. */
        start(&r);
        warm_start_on_synced(r.warm_start);
        warm_start_on_converged(r.warm_start, r.view);
        for (int i = 0; i < 400 && access(r.path, F_OK) == 0; i++)
                fake_run_for(&r.loop, 5);
        ck_assert_int_lt(access(r.path, F_OK), 0);
        fake_run_for(&r.loop, 50);
        ck_assert_uint_eq(logged(&r, "cannot write the state file"), 1);
        ck_assert_int_eq(rmdir(block), 0);
        fixture_fini(&r);
}

TEST(empty_path_disables_warm_start)
{
        struct fixture r;

        fixture_init(&r);
        start_conf(&r, "", 1);
        warm_start_on_converged(r.warm_start, r.view);
        warm_start_mark_dirty(r.warm_start);
        fake_run_for(&r.loop, 30);
        ck_assert_uint_eq(logged(&r, "\n"), 0);
        fixture_fini(&r);
}

/* Closes in each phase: right after the start, while waiting, while active, after convergence, and during a
 * write. */
TEST(closes_at_any_step, .rows = 12)
{
        struct fixture r;

        fixture_init(&r);
        put_saved(&r, "n1");
        start(&r);
        if (_i >= 1)
                fake_run_for(&r.loop, (unsigned)_i * 2);
        if (_i >= 4) {
                warm_start_on_converged(r.warm_start, r.view);
                warm_start_mark_dirty(r.warm_start);
        }
        for (int i = 4; i < _i; i++)
                (void)uv_run(&r.loop, UV_RUN_NOWAIT);
        stop(&r);
        fixture_fini(&r);
}

UNIT_MAIN(.virtual_clock = true, .timeout_s = 60);
