/* SPDX-License-Identifier: Apache-2.0 */
/* Tests how a change of the secret file affects the memberlist keys. The dataplane thread runs without
 * memberlist, in a private network namespace. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "common/runtime/log.h"
#include "speaker/layer2/key_rotation.h"
#include "speaker/layer2/memberlist/config_files.h"
#include "test/lib/files.h"
#include "test/lib/speaker/lan.h"
#include "test/lib/unit.h"

struct fixture {
        uv_loop_t loop;
        char dir[64], path[80];
        struct keyring keys;
        struct dataplane *dataplane;
        struct key_rotation rotation;
};

/* Replaces the file atomically, as the kubelet does. */
static void write_secret(const struct fixture *f, const char *secret)
{
        char tmp[96];
        FILE *file;

        (void)snprintf(tmp, sizeof(tmp), "%s.new", f->path);
        file = fopen(tmp, "w");
        ck_assert(file && fputs(secret, file) >= 0 && fclose(file) == 0);
        ck_assert_int_eq(rename(tmp, f->path), 0);
}

static bool has_key(const struct fixture *f, size_t at, const char *secret)
{
        return at < f->keys.n && memcmp(f->keys.keys[at].bytes, secret, strlen(secret)) == 0;
}

/* Writes the secret until the rotation reacts, because the first poll only records the state of the file. */
static void change_secret(struct fixture *f, const char *secret, bool starts_rotation)
{
        while ((f->rotation.pending_key.n > 0) != starts_rotation) {
                write_secret(f, secret);
                (void)uv_run(&f->loop, UV_RUN_ONCE);
        }
}

static void on_event(void *, const struct dataplane_event *)
{
}

static void on_closed(void *ctx)
{
        ((struct fixture *)ctx)->dataplane = nullptr;
}

/* Reads the secret "first", as a speaker does at startup. */
static void fixture_load(struct fixture *f)
{
        const struct dataplane_conf conf = { .exclude_file = "", .node = "n1", .on_event = on_event };
        struct err e = {};

        *f = (struct fixture){ .dir = "/tmp/check_key_rotation.XXXXXX" };
        ck_assert(lan_new());
        ck_assert_ptr_nonnull(mkdtemp(f->dir));
        (void)snprintf(f->path, sizeof(f->path), "%s/secretkey", f->dir);
        write_secret(f, "first");
        ck_assert_int_eq(config_files_load_key(&f->keys, f->dir, &e), 0);
        ck_assert_int_eq(uv_loop_init(&f->loop), 0);
        ck_assert_msg(dataplane_new(&f->dataplane, &f->loop, &conf, &e) == 0, "%s", e.text);
}

/* Returns after the rotation's first read, so that only the poll sees later changes. */
static void fixture_start(struct fixture *f, uint64_t delay_ms)
{
        ck_assert_int_eq(key_rotation_start(&f->rotation, &f->loop,
                                 &(struct key_rotation_conf){ .dir = f->dir,
                                         .keys = &f->keys,
                                         .dataplane = f->dataplane,
                                         .delay_ms = delay_ms,
                                         .poll_ms = 5 }),
                0);
        while (uv_is_active((uv_handle_t *)&f->rotation.reread_timer))
                (void)uv_run(&f->loop, UV_RUN_ONCE);
}

static void fixture_init(struct fixture *f, uint64_t delay_ms)
{
        fixture_load(f);
        fixture_start(f, delay_ms);
}

static void fixture_fini(struct fixture *f)
{
        key_rotation_close(&f->rotation);
        dataplane_close(f->dataplane, on_closed, f);
        (void)uv_run(&f->loop, UV_RUN_DEFAULT);
        ck_assert_ptr_null(f->dataplane);
        ck_assert_int_eq(uv_loop_close(&f->loop), 0);
        ck_assert(unlink(f->path) == 0 && rmdir(f->dir) == 0);
}

TEST(new_key_is_accepted_first_and_encrypts_later)
{
        struct fixture f;

        fixture_init(&f, 200);
        change_secret(&f, "second", true);
        ck_assert(has_key(&f, 0, "first") && has_key(&f, 1, "second"));
        while (!has_key(&f, 0, "second"))
                (void)uv_run(&f.loop, UV_RUN_ONCE);
        ck_assert(has_key(&f, 1, "first"));
        for (int i = 0; i < 10; i++) { /* A file that is rewritten with the same secret changes nothing. */
                write_secret(&f, "second");
                (void)uv_run(&f.loop, UV_RUN_ONCE);
        }
        ck_assert(!uv_is_active((uv_handle_t *)&f.rotation.rekey_timer));
        fixture_fini(&f);
}

TEST(reverted_secret_cancels_the_rotation)
{
        struct fixture f;

        fixture_init(&f, 3600000);
        change_secret(&f, "second", true);
        f.rotation.conf.delay_ms = 100;
        change_secret(&f, "first", false);
        /* Other speakers may already send with the abandoned key. */
        ck_assert(has_key(&f, 0, "first") && has_key(&f, 1, "second"));
        while (uv_is_active((uv_handle_t *)&f.rotation.rekey_timer))
                (void)uv_run(&f.loop, UV_RUN_ONCE);
        ck_assert(has_key(&f, 0, "first"));
        ck_assert_uint_eq(f.keys.n, 1);
        fixture_fini(&f);
}

TEST(closes_during_a_rotation)
{
        struct fixture f;

        fixture_init(&f, 3600000);
        change_secret(&f, "second", true);
        fixture_fini(&f);
        ck_assert(has_key(&f, 0, "first"));
        ck_assert_uint_eq(f.rotation.pending_key.n, 0);
}

static void run_for(struct fixture *f, uint64_t ms)
{
        for (uint64_t end_ms = uv_now(&f->loop) + ms; uv_now(&f->loop) < end_ms;)
                (void)uv_run(&f->loop, UV_RUN_ONCE);
}

TEST(secret_that_changed_during_startup_is_accepted)
{
        struct fixture f;

        fixture_load(&f);
        write_secret(&f, "second");
        fixture_start(&f, 3600000);
        ck_assert(has_key(&f, 0, "first") && has_key(&f, 1, "second"));
        fixture_fini(&f);
}

/* Changes the secret to "third" while the process has no free file descriptor, and returns once it has some again. */
static void fail_to_read(struct fixture *f)
{
        FILE *log = tmpfile();
        struct rlimit limit;
        char staged[96];

        (void)snprintf(staged, sizeof(staged), "%s.new", f->path);
        change_secret(f, "second", true);
        files_write(staged, "third");
        log_set_fd(fileno(log));
        ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &limit), 0);
        ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &(struct rlimit){ 0, limit.rlim_max }), 0);
        ck_assert_int_eq(rename(staged, f->path), 0);
        while (unit_count_log_lines(log, strerror(EMFILE)) == 0)
                run_for(f, 5);
        for (int i = 0; i < 10; i++)
                run_for(f, 5);
        ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &limit), 0);
        /* Retries are not logged. The poll may also have seen the last write of "second". */
        ck_assert_uint_le(unit_count_log_lines(log, strerror(EMFILE)), 2);
        /* The first read after the start fails in the same way, without a change. */
        ck_assert_uint_eq(unit_count_log_lines(log, "has changed"), 0);
        log_set_fd(STDOUT_FILENO);
        ck_assert_int_eq(fclose(log), 0);
}

TEST(failed_read_is_repeated)
{
        struct fixture f;

        fixture_init(&f, 3600000);
        fail_to_read(&f);
        ck_assert(has_key(&f, 1, "second"));
        while (!has_key(&f, 1, "third"))
                (void)uv_run(&f.loop, UV_RUN_ONCE);
        /* Each further read would postpone the switch to the new key. */
        ck_assert(!uv_is_active((uv_handle_t *)&f.rotation.reread_timer));
        fixture_fini(&f);
}

TEST(closes_before_a_read_is_repeated)
{
        struct fixture f;

        fixture_init(&f, 3600000);
        fail_to_read(&f);
        fixture_fini(&f);
        ck_assert(has_key(&f, 1, "second"));
}

UNIT_MAIN();
