/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the interpreter for allocator test scripts. */
#include "test/lib/ipam/script.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/ipam/ipam.h"
#include "test/lib/ipam/audit.h"
#include "test/lib/ipam/fixture.h"
#include "test/lib/kube/objects.h"
#include "test/lib/unit.h"

static void read_request(struct request *q, struct arena *a, struct ipam_fixture *w, const char *key)
{
        struct ipam_fixture_svc *s = ipam_fixture_find_svc(w, key);
        const struct service *o;

        ck_assert_msg(s != nullptr, "no Service %s", key);
        o = ipam_fixture_service(s);
        request_init(q, a, o, ipam_fixture_ns_labels(w, o->meta.ns));
        ck_assert_msg(q->error == REQUEST_OK, "%s", q->error_message);
}

static void show_rejections(
        struct ipam_fixture *w, const char *before, const struct ipam_rejection_list *rejections)
{
        char text[IPAM_MESSAGE_MAX];

        if (rejections->n == 0)
                return;
        ck_assert_str_ne(ipam_rejection_label(rejections), "");
        buf_addf(&w->out, " %s %s", before, ipam_format_rejections(rejections, text));
}

static int claim(struct ipam_fixture *w, const char *key, const struct ip *ips, size_t n,
        struct ipam_rejection_list *rejections)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(512);
        struct request q;

        read_request(&q, a, w, key);
        return (int)ipam_claim(w->m, &q, ips, n, w->now_ms, rejections);
}

/* Claims the Service's current addresses and then allocates, like plan_service(). */
static int allocate(struct ipam_fixture *w, const char *key, struct ipam_rejection_list *lost,
        struct ipam_rejection_list *rejections)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(512);
        struct ipam_assignment assigned;
        struct request q;

        ipam_get_assignment(w->m, key, &assigned);
        read_request(&q, a, w, key);
        ipam_claim(w->m, &q, assigned.ips, assigned.n, w->now_ms, lost);
        return ipam_allocate(w->m, &q, w->now_ms, rejections);
}

static void do_alloc(struct ipam_fixture *w, const char *key)
{
        struct ipam_rejection_list lost = {}, rejections = {};
        int r = allocate(w, key, &lost, &rejections);
        static const struct {
                int code;
                const char *word;
        } codes[] = { { 0, "without:" }, { ERR_FULL, "full:" }, { ERR_CONFLICT, "conflict:" },
                { ERR_MISSING, "missing:" }, { ERR_REJECTED, "rejected:" } };

        ipam_fixture_show_assigned(w, key);
        show_rejections(w, "lost:", &lost);
        for (size_t i = 0; i < ARRAY_LEN(codes); i++)
                if (codes[i].code == r)
                        show_rejections(w, codes[i].word, &rejections);
        ck_assert_msg(r == 0 || rejections.n > 0, "%s: refused (%d) without a reason", key, r);
        ck_assert_msg(r != ERR_FULL || strcmp(ipam_rejection_label(&rejections), "notAllowed") != 0,
                "%s: a wrong word", key);
}

static void do_claim(struct ipam_fixture *w, const char *key, char *args)
{
        struct ipam_rejection_list rejections = {};
        struct ip ips[2];
        const char *word;
        size_t n = 0;
        int r;

        while ((word = strsep(&args, " ")))
                ck_assert_int_eq(ip_parse(&ips[n++], word), 0);
        r = claim(w, key, ips, n, &rejections);
        ck_assert_uint_eq((size_t)r + rejections.n, n);
        ipam_fixture_show_assigned(w, key);
        show_rejections(w, "lost:", &rejections);
}

static void do_drain(struct ipam_fixture *w, int max)
{
        const char *sep = "", *key;
        char copy[64];

        for (int i = 0; i < max && (key = ipam_next_runnable(w->m)); i++) {
                ck_assert_int_lt(i, 100);
                (void)snprintf(copy, sizeof(copy), "%s", key);
                buf_adds(&w->out, sep);
                do_alloc(w, copy);
                sep = "\n";
        }
}

static void do_list_runnable(struct ipam_fixture *w)
{
        const char *key;

        buf_adds(&w->out, "runnable");
        for (int i = 0; (key = ipam_next_runnable(w->m)); i++) {
                ck_assert_int_lt(i, 100);
                buf_addf(&w->out, " %s", key);
        }
}

static void do_stats(struct ipam_fixture *w)
{
        struct ipam_stats s;

        ipam_get_stats(w->m, &s);
        buf_addf(&w->out, "services %zu waiting %zu held %zu reuse-delayed %zu", s.n_services, s.n_waiting,
                s.n_allocated, s.n_reuse_delayed);
}

static void show_pool_name(void *out, const char *name)
{
        buf_addf(out, " %s", name);
}

static void do_awaited(struct ipam_fixture *w)
{
        buf_adds(&w->out, "awaited");
        ipam_each_awaited_pool(w->m, show_pool_name, &w->out);
}

static void do_delay(struct ipam_fixture *w, uint64_t ms)
{
        w->m = ipam_free(w->m);
        w->m = ipam_new(&(struct ipam_conf){ .reuse_delay_ms = ms });
}

static struct {
        char name[32];
        struct ipam_counts counts;
        size_t n_services;
        uint64_t version;
} seen[IPAM_FIXTURE_POOLS_MAX];

/* Checks that no pool counter changes without a new version, because the pool status writer compares only the
 * version. */
static void check_versions(const struct ipam *m)
{
        struct ipam_pool_info now;

        for (size_t i = 0; ipam_pool_at(m, i, &now); i++) {
                if (strcmp(seen[i].name, now.name) == 0 && seen[i].version == now.version)
                        ck_assert_msg(memcmp(&seen[i].counts, &now.counts, sizeof(now.counts)) == 0 &&
                                        seen[i].n_services == now.n_services,
                                "the counts of %s changed, not its stamp", now.name);
                (void)snprintf(seen[i].name, sizeof(seen[i].name), "%s", now.name);
                seen[i].counts = now.counts;
                seen[i].n_services = now.n_services;
                seen[i].version = now.version;
        }
}

void script_run_step(struct ipam_fixture *w, const char *line)
{
        CLEANUP(freep) char *copy = strdup(line);
        char *args = copy, *verb = strsep(&args, " "), *name = strsep(&args, " ");
        char key[128];

        (void)snprintf(key, sizeof(key), "%s%s", name && strchr(name, '/') ? "" : "d/", name ? name : "");
        if (strcmp(verb, "claim") == 0)
                do_claim(w, key, args);
        else if (strcmp(verb, "alloc") == 0)
                do_alloc(w, key);
        else if (strcmp(verb, "show") == 0)
                ipam_fixture_show_assigned(w, key);
        else if (strcmp(verb, "hold") == 0)
                ck_assert_int_eq(allocate(w, key, nullptr, nullptr), 0);
        else if (strcmp(verb, "free") == 0)
                ck_assert(ipam_release(w->m, key, w->now_ms));
        else if (strcmp(verb, "runnable") == 0)
                do_list_runnable(w);
        else if (strcmp(verb, "drain") == 0)
                do_drain(w, INT_MAX);
        else if (strcmp(verb, "step") == 0)
                do_drain(w, 1);
        else if (strcmp(verb, "pools") == 0)
                ipam_fixture_show_pools(w);
        else if (strcmp(verb, "stats") == 0)
                do_stats(w);
        else if (strcmp(verb, "awaited") == 0)
                do_awaited(w);
        else if (strcmp(verb, "forget") == 0)
                ipam_reset(w->m);
        else if (strcmp(verb, "restart") == 0) {
                ipam_fixture_restart(w);
                memset(seen, 0, sizeof(seen)); /* The new allocator has its own version numbers. */
        } else if (strcmp(verb, "hold-not") == 0)
                ck_assert_int_eq(allocate(w, key, nullptr, nullptr), ERR_FULL);
        else if (strcmp(verb, "quit") == 0)
                ipam_stop_waiting(w->m, key);
        else if (strcmp(verb, "set") == 0)
                buf_addf(&w->out, "set %d", ipam_fixture_set_pools(w));
        else if (strcmp(verb, "rename") == 0)
                ipam_fixture_rename_pool(w, name, args);
        else if (strcmp(verb, "delay") == 0)
                do_delay(w, strtoull(name, nullptr, 10));
        else
                ck_assert_msg(ipam_fixture_exec(w, line), "unknown line: %s", line);
        ipam_audit(w->m);
        check_versions(w->m);
}

void script_begin(void)
{
        memset(seen, 0, sizeof(seen));
}
