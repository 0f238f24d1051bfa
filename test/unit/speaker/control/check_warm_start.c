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
#include "speaker/control/warm_start.h"
#include "test/lib/alloc_fault.h"
#include "test/lib/kube/fake_http.h"
#include "test/lib/unit.h"

struct rig {
        uv_loop_t loop;
        struct warm_start *boot;
        struct metrics *reg;
        struct metrics_family *announced;
        struct view *view;
        struct members members;
        char folder[32], path[64];
        /* The last published set, such as "192.0.2.1?eth0 ...", where "?" marks probe_first. */
        char posted[256];
        unsigned n_posts, n_closed;
        const char *services[4]; /* The VIPs that this node announces, each as "ip ns name". */
        unsigned n_more; /* Number of additional generated VIPs. */
        unsigned n_writes;
        int log_fd;
};

static void on_post(void *ctx, struct desired *d)
{
        struct rig *r = ctx;
        char text[IP_TEXT_MAX];

        r->n_posts++;
        r->posted[0] = '\0';
        for (size_t i = 0; i < d->n; i++) {
                size_t len = strlen(r->posted);

                (void)snprintf(r->posted + len, sizeof(r->posted) - len, "%s%s%s%s", i > 0 ? " " : "",
                        ip_format(&d->vips[i].ip, text), d->vips[i].probe_first ? "?" : "",
                        d->vips[i].n_interfaces ? d->vips[i].interfaces[0] : "");
        }
        desired_free(d);
}

static void on_write(void *ctx, struct state_file_writer *w)
{
        struct rig *r = ctx;

        r->n_writes++;
        for (unsigned i = 0; i < r->n_more; i++)
                state_file_add(w, &(struct ip){ IP_V4, { 10, 0, (uint8_t)(i >> 8), (uint8_t)i } }, NULL, 0,
                        "default", "web");
        for (size_t i = 0; i < ARRAY_LEN(r->services) && r->services[i]; i++) {
                char ip_text[64], ns[64], name[64];
                struct ip ip;

                ck_assert_int_eq(sscanf(r->services[i], "%63s %63s %63s", ip_text, ns, name), 3);
                ck_assert_int_eq(ip_parse(&ip, ip_text), 0);
                state_file_add(w, &ip, NULL, 0, ns, name);
        }
}

static void on_closed(void *ctx)
{
        ((struct rig *)ctx)->n_closed++;
}

static void rig_init(struct rig *r)
{
        static const char *const labels[] = { "ip", "node", "protocol", "service", NULL };

        *r = (struct rig){ .folder = "/tmp/check_boot.XXXXXX" };
        ck_assert_ptr_nonnull(mkdtemp(r->folder));
        (void)snprintf(r->path, sizeof(r->path), "%s/announced", r->folder);
        r->log_fd = open(r->folder, O_TMPFILE | O_RDWR, 0600);
        ck_assert_int_ge(r->log_fd, 0);
        log_set_fd(r->log_fd);
        ck_assert_int_eq(uv_loop_init(&r->loop), 0);
        ck_assert_int_eq(metrics_new(&r->reg), 0);
        r->announced =
                metrics_family(r->reg, METRIC_GAUGE, "metallb_speaker_announced", "help", labels, NULL, 0);
        ck_assert_int_eq(view_new(&r->view,
                                 &(struct view_conf){ .node = "n1", .lb_class = "", .members = &r->members }),
                0);
}

static int start_conf(struct rig *r, const char *path, uint32_t wait_ms)
{
        return warm_start_new(&r->boot,
                &(struct warm_start_conf){ .loop = &r->loop,
                        .path = path,
                        .wait_ms = wait_ms,
                        .save_ms = 1,
                        .node = "n1",
                        .reg = r->reg,
                        .announced = r->announced,
                        .publish = on_post,
                        .write = on_write,
                        .ctx = r });
}

static void start(struct rig *r)
{
        ck_assert_int_eq(start_conf(r, r->path, 1), 0);
}

static bool is_closed(void *ctx)
{
        return ((struct rig *)ctx)->n_closed > 0;
}

static void stop(struct rig *r)
{
        r->n_closed = 0;
        warm_start_close(r->boot, on_closed, r);
        warm_start_close(r->boot, on_closed, r);
        ck_assert_uint_eq(r->n_closed, 0);
        ck_assert(fake_run_until(&r->loop, is_closed, r));
        ck_assert_uint_eq(r->n_closed, 1);
        r->boot = NULL;
}

static void rig_fini(struct rig *r)
{
        char next[80];

        if (r->boot)
                stop(r);
        fake_finish_loop(&r->loop);
        metrics_free(r->reg);
        view_free(r->view);
        log_set_fd(1);
        (void)close(r->log_fd);
        (void)snprintf(next, sizeof(next), "%s.new", r->path);
        ck_assert_msg(access(next, F_OK) < 0, "the second file is left behind");
        (void)unlink(r->path);
        ck_assert_int_eq(rmdir(r->folder), 0);
}

static void put_file(struct rig *r, const char *text, size_t len)
{
        int fd = open(r->path, O_WRONLY | O_CREAT | O_TRUNC, 0600);

        ck_assert_int_ge(fd, 0);
        ck_assert_int_eq(write(fd, text, len), (ssize_t)len);
        ck_assert_int_eq(close(fd), 0);
}

/* Writes a state file as a speaker on @node would. */
static void put_saved(struct rig *r, const char *node)
{
        struct state_file_writer w = { .n = 0 };
        struct ip a, b;
        const char *const eth0 = "eth0";

        ck_assert_int_eq(ip_parse(&a, "192.0.2.1"), 0);
        ck_assert_int_eq(ip_parse(&b, "2001:db8::1"), 0);
        state_file_begin(&w, node);
        state_file_add(&w, &a, NULL, 0, "default", "web");
        state_file_add(&w, &a, NULL, 0, "default", "shares");
        state_file_add(&w, &b, &eth0, 1, "default", "web");
        state_file_end(&w);
        put_file(r, w.out.p, w.out.len);
        buf_fini(&w.out);
}

static bool has_metric(struct rig *r, const char *line)
{
        CLEANUP(buf_fini) struct buf b = BUF_INIT;

        metrics_print(r->reg, &b);
        return strstr(buf_str(&b), line) != NULL;
}

static bool has_announced(struct rig *r, const char *ip, const char *service)
{
        char line[256];

        (void)snprintf(line, sizeof(line),
                "metallb_speaker_announced{ip=\"%s\",node=\"n1\",protocol=\"layer2\",service=\"%s\"} 1\n", ip,
                service);
        return has_metric(r, line);
}

static unsigned logged(struct rig *r, const char *words)
{
        static char text[1 << 16];
        ssize_t len = pread(r->log_fd, text, sizeof(text) - 1, 0);
        unsigned n = 0;

        ck_assert_int_ge(len, 0);
        text[len] = '\0';
        for (const char *p = text; (p = strstr(p, words)) != NULL; p++)
                n++;
        return n;
}

static void asked(struct rig *r, const char *ip, bool answered)
{
        struct dataplane_probe_result v = { .answered = answered, .mac = { 2, 0, 0, 0, 0, 9 } };

        ck_assert_int_eq(ip_parse(&v.ip, ip), 0);
        warm_start_on_probe_results(r->boot, &v, 1);
}

static bool has_posted(void *ctx)
{
        return ((struct rig *)ctx)->n_posts > 0;
}

/* ---- starting from the file ---- */

START_TEST(goes_on_and_ends)
{
        struct rig r;

        rig_init(&r);
        put_saved(&r, "n1");
        start(&r);
        ck_assert(!warm_start_is_active(r.boot));
        ck_assert(fake_run_until(&r.loop, has_posted, &r));
        ck_assert_str_eq(r.posted, "192.0.2.1? 2001:db8::1?eth0");
        ck_assert(warm_start_is_active(r.boot));
        ck_assert(has_metric(&r, "metallb_speaker_saved_announcements_bool 1\n"));
        ck_assert(has_metric(&r, "metallb_speaker_saved_addresses{state=\"asking\"} 2\n"));
        ck_assert(!has_metric(&r, "metallb_speaker_announced{"));

        asked(&r, "192.0.2.1", false);
        ck_assert(has_announced(&r, "192.0.2.1", "default/web"));
        ck_assert(has_announced(&r, "192.0.2.1", "default/shares"));
        asked(&r, "2001:db8::1", true);
        asked(&r, "192.0.2.99", false); /* A result for a VIP from an earlier set is ignored. */
        ck_assert(!has_metric(&r, "2001:db8::1"));
        ck_assert(has_metric(&r, "metallb_speaker_saved_addresses{state=\"announced\"} 1\n"));
        ck_assert(has_metric(&r, "metallb_speaker_saved_addresses{state=\"elsewhere\"} 1\n"));
        ck_assert_uint_eq(logged(&r, "\"event\":\"savedElsewhere\""), 1);
        ck_assert_uint_eq(logged(&r, "02:00:00:00:00:09"), 1);
        asked(&r, "2001:db8::1", false); /* The other host has gone away. */
        ck_assert(has_announced(&r, "2001:db8::1", "default/web"));
        asked(&r, "2001:db8::1", true); /* The other host is back. */
        ck_assert(!has_announced(&r, "2001:db8::1", "default/web"));
        asked(&r, "2001:db8::1", false);

        warm_start_on_converged(r.boot, r.view); /* The view has no Services, so all VIPs are withdrawn. */
        ck_assert(!warm_start_is_active(r.boot));
        ck_assert(!has_metric(&r, "metallb_speaker_announced{"));
        ck_assert(has_metric(&r, "metallb_speaker_saved_announcements_bool 0\n"));
        ck_assert(has_metric(&r, "metallb_speaker_saved_addresses{state=\"announced\"} 0\n"));
        ck_assert_uint_eq(logged(&r, "\"withdrawn\":2"), 1);
        asked(&r, "192.0.2.1", false); /* A late result is ignored. */
        ck_assert(!has_metric(&r, "metallb_speaker_announced{"));
        ck_assert_uint_eq(r.n_posts, 1);
        rig_fini(&r);
}
END_TEST

START_TEST(what_nobody_hears_is_not_shown_as_announced)
{
        static const enum link_state voices[] = { LINK_STATE_USABLE, LINK_STATE_NO_CARRIER, LINK_STATE_USABLE, LINK_STATE_NO_SOCKET };
        struct rig r;

        rig_init(&r);
        put_saved(&r, "n1");
        start(&r);
        ck_assert(fake_run_until(&r.loop, has_posted, &r));
        asked(&r, "192.0.2.1", false);
        for (size_t i = 0; i < ARRAY_LEN(voices); i++) {
                warm_start_on_links(r.boot, &(struct link_state_iface){ .name = "eth0", .arp = voices[i] }, 1);
                ck_assert(has_announced(&r, "192.0.2.1", "default/web") == (voices[i] == LINK_STATE_USABLE));
        }
        rig_fini(&r);
}
END_TEST

START_TEST(not_when_the_picture_comes_first)
{
        struct rig r;

        rig_init(&r);
        put_saved(&r, "n1");
        start(&r);
        warm_start_on_synced(r.boot);
        fake_run_for(&r.loop, 50);
        ck_assert_uint_eq(r.n_posts, 0);
        warm_start_on_converged(r.boot, r.view);
        fake_run_for(&r.loop, 50);
        ck_assert_uint_eq(r.n_posts, 0);
        rig_fini(&r);
}
END_TEST

static const struct {
        const char *text; /* NULL means that there is no file. */
        unsigned warnings;
} unused_cases[] = {
        { NULL, 0 },
        { "", 1 },
        { "metallb-speaker-announces 1\nnode n1\nend 0 00000000\n", 1 },
        { "garbage\n", 1 },
};

START_TEST(files_that_are_not_used)
{
        struct rig r;

        rig_init(&r);
        if (unused_cases[_i].text)
                put_file(&r, unused_cases[_i].text, strlen(unused_cases[_i].text));
        start(&r);
        fake_run_for(&r.loop, 30);
        ck_assert_uint_eq(r.n_posts, 0);
        ck_assert_uint_eq(logged(&r, "is not used"), unused_cases[_i].warnings);
        rig_fini(&r);
}
END_TEST

START_TEST(neither_of_another_node_nor_a_folder_nor_a_giant)
{
        struct rig r;

        rig_init(&r);
        put_saved(&r, "n2");
        start(&r);
        fake_run_for(&r.loop, 30);
        ck_assert_uint_eq(logged(&r, "it is from another node"), 1);
        stop(&r);
        ck_assert_int_eq(truncate(r.path, STATE_FILE_BYTES_MAX + 1), 0);
        start(&r);
        fake_run_for(&r.loop, 30);
        stop(&r);
        ck_assert_int_eq(start_conf(&r, r.folder, 1), 0);
        fake_run_for(&r.loop, 30);
        ck_assert_uint_eq(r.n_posts, 0);
        ck_assert_uint_eq(logged(&r, "is not used"), 3);
        rig_fini(&r);
}
END_TEST

/* ---- writing the file ---- */

static char *file_text(struct rig *r)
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
        return strstr(file_text(ctx), "192.0.2.1 default/a\nend 1 ") != NULL;
}

static bool file_has_b(void *ctx)
{
        return strstr(file_text(ctx), "192.0.2.2 default/b\nend 1 ") != NULL;
}

static bool file_is_empty_set(void *ctx)
{
        return strstr(file_text(ctx), "node n1\nend 0 ") != NULL;
}

START_TEST(writes_what_is_ours)
{
        struct stat st;
        struct rig r;

        rig_init(&r);
        start(&r);
        r.services[0] = "192.0.2.1 default a";
        warm_start_mark_dirty(r.boot);
        fake_run_for(&r.loop, 20);
        /* The file is not written before all elections have run. */
        ck_assert_int_lt(access(r.path, F_OK), 0);
        warm_start_on_converged(r.boot, r.view);
        ck_assert(fake_run_until(&r.loop, file_has_a, &r));
        ck_assert_int_eq(stat(r.path, &st), 0);
        ck_assert_uint_eq(st.st_mode & 0777, 0600);
        fake_run_for(&r.loop, 20);
        ck_assert_int_eq(unlink(r.path), 0);
        fake_run_for(&r.loop, 20);
        ck_assert_int_lt(access(r.path, F_OK), 0); /* Without changes, nothing is written. */
        for (int i = 0; i < 50; i++) { /* Changes that arrive during a write must reach the file too. */
                r.services[0] = i % 2 ? "192.0.2.2 default b" : "192.0.2.1 default a";
                warm_start_mark_dirty(r.boot);
                fake_run_for(&r.loop, (unsigned)i % 3);
        }
        ck_assert(fake_run_until(&r.loop, file_has_b, &r));
        r.services[0] = NULL;
        warm_start_mark_dirty(r.boot);
        ck_assert(fake_run_until(&r.loop, file_is_empty_set, &r));
        stop(&r);
        start(&r);
        fake_run_for(&r.loop, 30);
        ck_assert_uint_eq(r.n_posts, 0); /* The file lists no VIP to resume. */
        rig_fini(&r);
}
END_TEST

START_TEST(a_long_file_is_written_less_often)
{
        struct rig r;

        rig_init(&r);
        r.n_more = 10000; /* About 250,000 bytes. */
        start(&r);
        warm_start_on_converged(r.boot, r.view);
        for (int i = 0; i < 100; i++) { /* Writes are short, so few of these changes arrive during a write. */
                fake_run_for(&r.loop, 100);
                warm_start_mark_dirty(r.boot);
        }
        ck_assert_uint_ge(r.n_writes, 3);
        ck_assert_uint_le(r.n_writes, 5);
        rig_fini(&r);
}
END_TEST

/* The old file must be removed, because its content would be stale. */
START_TEST(what_cannot_be_written_is_removed)
{
        char block[80];
        struct rig r;

        rig_init(&r);
        put_saved(&r, "n1");
        (void)snprintf(block, sizeof(block), "%s.new", r.path);
        ck_assert_int_eq(mkdir(block, 0700), 0); /* Prevents the temporary file from being created. */
        start(&r);
        warm_start_on_synced(r.boot);
        warm_start_on_converged(r.boot, r.view);
        for (int i = 0; i < 400 && access(r.path, F_OK) == 0; i++)
                fake_run_for(&r.loop, 5);
        ck_assert_int_lt(access(r.path, F_OK), 0);
        fake_run_for(&r.loop, 50);
        ck_assert_uint_eq(logged(&r, "cannot be kept"), 1);
        ck_assert_int_eq(rmdir(block), 0);
        rig_fini(&r);
}
END_TEST

START_TEST(off)
{
        struct rig r;

        rig_init(&r);
        ck_assert_int_eq(start_conf(&r, "", 1), 0);
        warm_start_on_converged(r.boot, r.view);
        warm_start_mark_dirty(r.boot);
        fake_run_for(&r.loop, 30);
        ck_assert_uint_eq(logged(&r, "\n"), 0);
        rig_fini(&r);
}
END_TEST

/* Closes in each phase: right after the start, while waiting, while active, after convergence, and during a
 * write. */
START_TEST(closes_at_any_step)
{
        struct rig r;

        rig_init(&r);
        put_saved(&r, "n1");
        start(&r);
        if (_i >= 1)
                fake_run_for(&r.loop, (unsigned)_i * 2);
        if (_i >= 4) {
                warm_start_on_converged(r.boot, r.view);
                warm_start_mark_dirty(r.boot);
        }
        for (int i = 4; i < _i; i++)
                (void)uv_run(&r.loop, UV_RUN_NOWAIT);
        stop(&r);
        rig_fini(&r);
}
END_TEST

START_TEST(without_memory)
{
        for (unsigned n = 0;; n++) {
                struct rig r;
                int e;

                rig_init(&r);
                put_saved(&r, "n1");
                alloc_fault_arm(n);
                e = start_conf(&r, r.path, 1);
                if (e == 0)
                        (void)uv_run(&r.loop, UV_RUN_ONCE); /* Runs the timer that builds the desired set. */
                bool hit = alloc_fault_disarm();
                ck_assert(e == 0 || (e == -ENOMEM && hit));
                if (!hit)
                        ck_assert_str_eq(r.posted, "192.0.2.1? 2001:db8::1?eth0");
                if (e == 0 && !warm_start_is_active(r.boot))
                        ck_assert_uint_eq(r.n_posts, 0);
                rig_fini(&r);
                if (!hit)
                        break;
        }
}
END_TEST

static Suite *suite(void)
{
        Suite *s = suite_create("boot");
        TCase *tc = tcase_create("boot");

        tcase_set_timeout(tc, 60);
        tcase_add_test(tc, goes_on_and_ends);
        tcase_add_test(tc, not_when_the_picture_comes_first);
        tcase_add_loop_test(tc, files_that_are_not_used, 0, (int)ARRAY_LEN(unused_cases));
        tcase_add_test(tc, neither_of_another_node_nor_a_folder_nor_a_giant);
        tcase_add_test(tc, writes_what_is_ours);
        tcase_add_test(tc, a_long_file_is_written_less_often);
        tcase_add_test(tc, what_cannot_be_written_is_removed);
        tcase_add_test(tc, off);
        tcase_add_loop_test(tc, closes_at_any_step, 0, 12);
        tcase_add_test(tc, without_memory);
        tcase_add_test(tc, what_nobody_hears_is_not_shown_as_announced);
        suite_add_tcase(s, tc);
        return s;
}

int main(void)
{
        return unit_main_virtual(suite());
}
