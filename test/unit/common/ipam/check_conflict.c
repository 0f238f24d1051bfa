/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the rules for a new IP that another host uses, through the planner. Commands in addition to those of
 * test/lib/ipam/fixture.h:
 *   host IP N [AGE]   a speaker has reported for AGE seconds that the host with MAC number N uses IP
 *   announced         a node announces the Services
 *   withdrawn         that announcement has ended
 *   silent            no node has announced the present IPs
 *   unknown, known    whether the speakers' reports are available
 *   keep              set --on-conflict=keep
 *   wait S            advance both clocks by S seconds
 *   tick MS           advance only the monotonic clock
 *   step S            move only the wall clock
 *   boot N            the controller runs on the node with this boot ID, or 0 for an unknown one
 *   once KEY          plan a Service
 *   lost KEY          plan a Service, but the write fails
 *   plan KEY          plan a Service until it needs no write
 *   status KEY JSON   another client writes the ingress list
 *   reclaim IP        the plugin requests this IP for d/a
 *   restart           create a new allocator and claim all IPs */
#include "common/ipam/conflict.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/buf.h"
#include "test/lib/ipam/audit.h"
#include "test/lib/ipam/fixture.h"
#include "test/lib/unit.h"

constexpr int START_S = 1767323045; /* 2026-01-02T03:04:05Z */

static struct ipam_fixture w;
static struct conflict_report reports[16];
static struct conflict_evidence evidence;

static void add_host(char *args)
{
        struct conflict_report *r = &reports[evidence.n_reports++];

        ck_assert_int_eq(ip_parse(&r->ip, strsep(&args, " ")), 0);
        (void)snprintf(r->mac, sizeof(r->mac), "02:00:00:00:00:0%c", args[0]);
        r->since_s = w.conf.wall_s - strtol(args + 1, nullptr, 10);
}

static void plan_until_quiet(const char *key)
{
        size_t before;

        do {
                before = w.n_writes;
                ck_assert_uint_lt(before, 30);
                ipam_fixture_plan(&w, key);
        } while (w.n_writes > before);
}

static void request_reclaim(const char *ip)
{
        struct ipam_fixture_svc *s = ipam_fixture_find_svc(&w, "d/a");
        struct buf request = {};

        buf_addf(&request, "[\"%s\"]", ip);
        s->reclaim = buf_take(&request);
        s->reclaim_s = w.conf.wall_s;
        s->o = object_free(s->o);
}

static void run_clock_command(const char *word, const char *args)
{
        if (strcmp(word, "wait") == 0) {
                w.conf.wall_s += strtol(args, nullptr, 10);
                w.now_ms += 1000 * (uint64_t)MAX(strtol(args, nullptr, 10), 0L);
                if (ipam_deadline(w.m) <= w.now_ms)
                        ipam_tick(w.m, w.now_ms);
        } else if (strcmp(word, "step") == 0) {
                w.conf.wall_s += strtol(args, nullptr, 10);
        } else if (strcmp(word, "boot") == 0) {
                w.conf.boot_id = (uint32_t)strtol(args, nullptr, 10);
        } else {
                ck_assert_str_eq(word, "");
        }
}

static void run_command(char *args)
{
        const char *word = ipam_fixture_exec(&w, args) ? "" : strsep(&args, " ");

        if (strcmp(word, "host") == 0) {
                add_host(args);
        } else if (strcmp(word, "announced") == 0 || strcmp(word, "withdrawn") == 0) {
                evidence.is_announced = word[0] == 'a';
                evidence.announced_s = w.conf.wall_s;
                evidence.was_announced = word[0] == 'w';
        } else if (strcmp(word, "silent") == 0) {
                evidence.is_announced = evidence.was_announced = false;
        } else if (strcmp(word, "unknown") == 0 || strcmp(word, "known") == 0) {
                w.conf.evidence = word[0] == 'k' ? &evidence : nullptr;
        } else if (strcmp(word, "keep") == 0) {
                w.conf.skip_conflicts = false;
        } else if (strcmp(word, "once") == 0 || strcmp(word, "lost") == 0) {
                w.stale = word[0] == 'l';
                ipam_fixture_plan(&w, args);
                w.stale = false;
        } else if (strcmp(word, "plan") == 0) {
                plan_until_quiet(args);
        } else if (strcmp(word, "status") == 0) {
                const char *key = strsep(&args, " ");

                ipam_fixture_set_status(&w, key, args);
        } else if (strcmp(word, "reclaim") == 0) {
                request_reclaim(args);
        } else if (strcmp(word, "restart") == 0) {
                ipam_fixture_restart(&w);
                ipam_fixture_claim_all(&w, 0);
        } else {
                run_clock_command(word, args);
        }
        ipam_audit(w.m);
}

/* Starts with the pool "p" and the Service d/a, which has not been planned. Commands end at ";". */
static void run_script(const char *script)
{
        CLEANUP(freep) char *copy = strdup(script);

        ipam_fixture_init(&w, 0);
        evidence = (struct conflict_evidence){ .reports = reports };
        w.conf.skip_conflicts = true;
        w.conf.wall_s = START_S;
        w.conf.boot_id = 1;
        w.now_ms = 1000;
        w.conf.evidence = &evidence;
        ck_assert(ipam_fixture_exec(&w, "pool p 10.0.0.1-10.0.0.10 fd00::1-fd00::9"));
        ck_assert(ipam_fixture_exec(&w, "svc a"));
        for (char *rest = copy, *line; (line = strsep(&rest, ";"));)
                run_command(line + strspn(line, " "));
}

/* Describes d/a as "IPS | HISTORY | N", where N counts the addresses that pool "p" withholds. */
static void describe(struct buf *out)
{
        const struct service *s = ipam_fixture_service(ipam_fixture_find_svc(&w, "d/a"));
        struct conflict_history h;
        struct ipam_pool_info info;
        char ip[IP_TEXT_MAX];

        for (size_t i = 0; i < s->n_ingress; i++)
                buf_addf(out, "%s ", s->ingress[i].ip);
        buf_adds(out, "| ");
        plan_conflict_history(&h, s);
        for (size_t i = 0; i < h.n; i++) /* "+" is assigned, "-" is skipped and "=" is kept. */
                buf_addf(out, "%c%s ", "+-="[h.v[i].step],
                        strrchr(ip_format(&h.v[i].ip, ip), h.v[i].ip.family == IP_V6 ? ':' : '.'));
        ck_assert(ipam_pool_get(w.m, "p", &info));
        buf_addf(out, "| %d", (int)(info.counts.reserved[0] + info.counts.reserved[1]));
}

#define HOST1  "host 10.0.0.1 1; "
#define HOSTS3 HOST1 "host 10.0.0.2 2; host 10.0.0.3 3; "
#define SAME3  HOST1 "host 10.0.0.2 1; host 10.0.0.3 1; "
#define DUAL   "svc a 46 require; "
#define PLAN   "plan d/a"
#define WORKS  PLAN "; announced; " PLAN "; wait 60; "
#define MOVES  "once d/a; silent; "

static const struct {
        const char *script, *want;
        const char *says; /* Text that the events or conditions must contain, or nullptr. */
} rows[] = {
        /* An ordinary Service. */
        { PLAN, "10.0.0.1 | +.1 | 0",
                "from pool \"p\"; 10.0.0.1 assigned at 2026-01-02T03:04:05Z (boot 00000001, 1000 ms)." },
        { PLAN "; announced; " PLAN, "10.0.0.1 | | 0", nullptr },
        { "host 10.0.0.2 1; " PLAN, "10.0.0.1 | +.1 | 0", nullptr },
        /* Skipping. */
        { PLAN "; " HOST1 PLAN, "10.0.0.2 | -.1 +.2 | 1", nullptr },
        { HOST1 PLAN, "10.0.0.2 | -.1 +.2 | 1",
                "W:AddressInUse: 10.0.0.1 was skipped and set aside for an hour, because another host (MAC 02:00:00:00:00:01)" },
        { HOSTS3 PLAN "; announced; " PLAN, "10.0.0.4 | -.1 -.2 -.3 | 3", nullptr },
        { PLAN "; wait 4; tick 499; " HOST1 PLAN, "10.0.0.2 | -.1 +.2 | 1", nullptr },
        { "svc a pool=q; pool q 10.0.1.1-10.0.1.2 noauto; host 10.0.1.1 1; " PLAN, "10.0.1.2 | -.1 +.2 | 0",
                nullptr },
        { "pool p 10.0.0.1/32; pool q 10.0.1.5/32; " HOST1 PLAN, "10.0.1.5 | -.1 +.5 | 1", "pool=q" },
        { "pool p 10.0.0.1/32 noauto; " PLAN "; wait 600; pool p 10.0.0.1-10.0.0.2; " HOST1 PLAN,
                "10.0.0.2 | -.1 +.2 | 1", nullptr },
        /* A Service that was announced gets another IP, or its former one. */
        { WORKS "pool p 10.0.0.5-10.0.0.9; " MOVES "host 10.0.0.5 5; " PLAN, "10.0.0.6 | -.5 +.6 | 1",
                nullptr },
        { WORKS "pool p 10.0.0.5-10.0.0.9; " MOVES "announced; host 10.0.0.5 5; " PLAN, "10.0.0.5 | | 0",
                nullptr },
        { WORKS "nopool p; " MOVES "pool p 10.0.0.1-10.0.0.2; " HOST1 PLAN, "10.0.0.2 | -.1 +.2 | 1",
                nullptr },
        /* After a reclaim, it gets its previous IP, unless that is gone. */
        { WORKS "pool p 10.0.0.1/32 noauto; pool q 10.0.1.5-10.0.1.6; reclaim 10.0.1.5; " MOVES
                "host 10.0.1.5 5; " PLAN,
                "10.0.0.1 | -.5 +.1 | 0", nullptr },
        { WORKS "reclaim 10.0.0.5; " MOVES "svc b ip=10.0.0.1; plan d/b; host 10.0.0.5 5; " PLAN,
                "10.0.0.2 | -.5 +.2 | 1", nullptr },
        { WORKS "pool p 10.0.0.1/32 noauto; pool q 10.0.1.5-10.0.1.6; svc a pool=q; " MOVES
                "svc a; host 10.0.1.5 5; " PLAN,
                "10.0.1.6 | -.5 +.6 | 0", nullptr },
        /* Failed writes and restarts. */
        { "lost d/a; " HOST1 PLAN, "10.0.0.2 | -.1 +.2 | 1", nullptr },
        { PLAN "; " HOST1 "lost d/a; " PLAN, "10.0.0.2 | -.1 +.2 | 1", nullptr },
        { PLAN "; " HOST1 "lost d/a; restart; " PLAN, "10.0.0.2 | -.1 +.2 | 1", nullptr },
        { HOSTS3 "once d/a; restart; once d/a; restart; once d/a; restart; " PLAN,
                "10.0.0.4 | -.1 -.2 -.3 +.4 | 3", nullptr },
        { PLAN "; restart; unknown; " HOST1 PLAN, "10.0.0.1 | +.1 | 0", nullptr },
        { PLAN "; restart; unknown; " HOST1 PLAN "; known; " PLAN, "10.0.0.2 | -.1 +.2 | 1", nullptr },
        /* The hour. */
        { HOST1 PLAN "; wait 3599", "10.0.0.2 | -.1 +.2 | 1", nullptr },
        { HOST1 PLAN "; wait 3600", "10.0.0.2 | -.1 +.2 | 0", nullptr },
        { HOST1 PLAN "; wait 3000; restart; wait 599", "10.0.0.2 | -.1 +.2 | 1", nullptr },
        { HOST1 PLAN "; wait 3000; restart; wait 600", "10.0.0.2 | -.1 +.2 | 0", nullptr },
        { HOST1 PLAN "; wait 3600; restart", "10.0.0.2 | -.1 +.2 | 0", nullptr },
        { HOST1 PLAN "; nosvc a; " PLAN "; svc a; " PLAN, "10.0.0.2 | +.2 | 1", nullptr },
        { HOST1 PLAN "; svc a ip=10.0.0.1; " PLAN, "10.0.0.1 | -.1 | 0", nullptr },
        { "pool p 10.0.0.1-10.0.0.2; svc b; " HOST1 "plan d/b; " PLAN, "| | 1",
                "10.0.0.1 is set aside, because another host (MAC 02:00:00:00:00:01) uses it" },
        /* The search ends. */
        { SAME3 PLAN, "10.0.0.3 | -.1 -.2 =.3 | 2", "three addresses in a row" },
        { SAME3 "once d/a; once d/a; restart; " PLAN "; restart; " PLAN, "10.0.0.3 | -.1 -.2 =.3 | 2",
                "proxy ARP" },
        { HOST1 "host 10.0.0.2 2; host 10.0.0.3 1; host 10.0.0.4 1; " PLAN,
                "10.0.0.5 | -.1 -.2 -.3 -.4 +.5 | 4", nullptr },
        { HOSTS3 "host 10.0.0.4 4; host 10.0.0.5 5; host 10.0.0.6 6; host 10.0.0.7 7; host 10.0.0.8 8; " PLAN,
                "10.0.0.8 | -.1 -.2 -.3 -.4 -.5 -.6 -.7 =.8 | 7", "all 8 addresses" },
        { "pool p 10.0.0.1/32; " HOST1 PLAN, "10.0.0.1 | =.1 | 0", "no other address was free" },
        { "svc a pool=p; pool p 10.0.0.1/32; pool q 10.0.1.0/24; " HOST1 PLAN, "10.0.0.1 | =.1 | 0",
                nullptr },
        /* IPs that never change. */
        { "keep; " HOST1 PLAN, "10.0.0.1 | | 0", nullptr },
        { PLAN "; keep; " HOST1 PLAN, "10.0.0.1 | | 0", nullptr },
        { "svc a ip=10.0.0.1; " HOST1 PLAN, "10.0.0.1 | | 0", nullptr },
        { PLAN "; svc a lbip=10.0.0.1; " HOST1 PLAN, "10.0.0.1 | +.1 | 0", nullptr },
        { "svc a ip=10.0.0.1; " PLAN "; svc a; " HOST1 PLAN, "10.0.0.1 | | 0", nullptr },
        { "svc a ext=10.0.0.1; " HOST1 PLAN, "10.0.0.1 | | 0", nullptr },
        { "svc a key=k; " HOST1 PLAN, "10.0.0.1 | | 0", nullptr },
        { PLAN "; svc a key=k; " HOST1 PLAN, "10.0.0.1 | +.1 | 0", nullptr },
        { "status d/a [{'ip':'10.0.0.1'}]; restart; " HOST1 PLAN, "10.0.0.1 | | 0", nullptr },
        { "host 10.0.0.1 1 11; " PLAN, "10.0.0.1 | +.1 | 0", nullptr },
        { PLAN "; announced; " HOST1 PLAN, "10.0.0.1 | | 0", nullptr },
        { PLAN "; withdrawn; restart; " HOST1 PLAN, "10.0.0.1 | | 0", nullptr },
        { "record a 10.0.0.2; host 10.0.0.2 2; " PLAN, "10.0.0.2 | | 0", nullptr },
        { WORKS "nopool p; " MOVES "record a 10.0.0.2; pool p 10.0.0.1-10.0.0.3; host 10.0.0.2 2; " PLAN,
                "10.0.0.2 | | 0", nullptr },
        { "orphans 3000; svc a note=metallb.io/ip-allocated-from-pool:p; nopool p; status d/a [{'ip':'10.0.0.1'}]; once d/a; wait 4; "
          "once d/a; pool p 10.0.0.1-10.0.0.2; " HOST1 "once d/a; once d/a",
                "10.0.0.1 | | 0", "ClearAssignment" },
        { PLAN "; announced; " PLAN "; unknown; status d/a []; " PLAN, "10.0.0.1 | | 0", nullptr },
        /* Without proof that the IP is new, a conflict is only reported. */
        { PLAN "; wait 4; tick 500; " HOST1 PLAN, "10.0.0.1 | =.1 | 0",
                "W:AddressInUse: 10.0.0.1 was not replaced, although another host (MAC 02:00:00:00:00:01) uses it: it may have been in the status for 5 s" },
        { PLAN "; wait 20; " HOST1 PLAN "; restart; " PLAN, "10.0.0.1 | =.1 | 0", ":01, too late)" },
        { PLAN "; wait 5; restart; " HOST1 PLAN, "10.0.0.1 | =.1 | 0", nullptr },
        { PLAN "; wait 20; step -20; restart; " HOST1 PLAN, "10.0.0.1 | =.1 | 0", nullptr },
        { PLAN "; step 6; " HOST1 PLAN, "10.0.0.1 | =.1 | 0", nullptr },
        { PLAN "; wait -11; host 10.0.0.1 1 -11; " PLAN, "10.0.0.1 | =.1 | 0", nullptr },
        { PLAN "; boot 2; restart; " HOST1 PLAN, "10.0.0.1 | =.1 | 0", nullptr },
        { "boot 0; " PLAN "; " HOST1 PLAN, "10.0.0.1 | =.1 | 0", nullptr },
        { "once d/a; wait 20; status d/a []; " HOST1 PLAN, "10.0.0.1 | =.1 | 0", nullptr },
        { PLAN "; wait 4; " HOST1 PLAN "; wait 4; host 10.0.0.2 2; " PLAN, "10.0.0.3 | -.1 -.2 +.3 | 2",
                nullptr },
        /* A replacement that is not written in time is given up. */
        { PLAN "; " HOST1 "lost d/a; wait 5; " PLAN, "10.0.0.1 | =.1 | 0", nullptr },
        { PLAN "; " HOST1 "lost d/a; wait 5; unknown; " PLAN, "10.0.0.1 | +.1 | 0", nullptr },
        { PLAN "; " HOST1 "lost d/a; wait 5; svc a ip=10.0.0.5; " PLAN, "10.0.0.5 | | 1", nullptr },
        { DUAL PLAN "; " HOST1 "lost d/a; wait 5; " PLAN, "10.0.0.1 fd00::1 | =.1 +:1 | 0", nullptr },
        /* Dual stack: the other IP may already be announced, and stays. */
        { DUAL PLAN "; announced; " PLAN "; " HOST1 PLAN, "10.0.0.2 fd00::1 | -.1 +:1 +.2 | 1", nullptr },
        { DUAL "host fd00::1 1; " PLAN, "10.0.0.1 fd00::2 | +.1 -:1 +:2 | 1", nullptr },
        { DUAL HOST1 "host fd00::1 1; host 10.0.0.2 1; " PLAN, "10.0.0.3 fd00::2 | -.1 -:1 -.2 +:2 +.3 | 3",
                nullptr },
        { DUAL PLAN "; wait 1; announced; wait 3; " HOST1 PLAN, "10.0.0.2 fd00::1 | -.1 +:1 +.2 | 1",
                nullptr },
        { DUAL PLAN "; announced; wait 4; " HOST1 PLAN, "10.0.0.1 fd00::1 | +.1 +:1 | 0", nullptr },
        { DUAL PLAN "; announced; " HOST1 "wait 4; " PLAN "; host 10.0.0.2 2; " PLAN,
                "10.0.0.3 fd00::1 | -.1 +:1 -.2 +.3 | 2", nullptr },
        { DUAL PLAN "; withdrawn; " HOST1 PLAN, "10.0.0.1 fd00::1 | | 0", nullptr },
        { DUAL PLAN "; wait 60; withdrawn; " PLAN, "10.0.0.1 fd00::1 | +.1 +:1 | 0", nullptr },
        { PLAN "; announced; " PLAN "; " DUAL HOST1 "host fd00::1 2; " PLAN, "10.0.0.1 fd00::2 | -:1 +:2 | 1",
                nullptr },
        { "svc a 46 prefer; pool p 10.0.0.1-10.0.0.2; " HOST1 PLAN, "10.0.0.2 | -.1 +.2 | 1",
                "without the second family" },
};

TEST(script_gives_the_expected_ips, .rows = ARRAY_LEN(rows))
{
        CLEANUP(buf_fini) struct buf got = {};

        run_script(rows[_i].script);
        describe(&got);
        ck_assert_str_eq(buf_str(&got), rows[_i].want);
        ck_assert_msg(!rows[_i].says || strstr(buf_str(&w.out), rows[_i].says), "%s", buf_str(&w.out));
        ipam_fixture_fini(&w);
}

TEST(skipped_ip_is_not_remembered)
{
        run_script(PLAN "; " HOST1 PLAN);
        ck_assert_ptr_nonnull(strstr(buf_str(&w.out), "10.0.0.1 skipped"));
        ck_assert_pstr_eq(ipam_fixture_find_svc(&w, "d/a")->former_ips, nullptr);
        ipam_fixture_fini(&w);
}

TEST(replacement_is_a_former_ip_only_if_no_other_is_free, .rows = 2)
{
#define MOVE_AND_SKIP "svc b ip=10.0.0.2; plan d/b; svc b ip=10.0.0.3; plan d/b; " PLAN "; " HOST1 PLAN
        run_script(_i ? "pool p 10.0.0.1-10.0.0.3; " MOVE_AND_SKIP : MOVE_AND_SKIP);
        ck_assert_str_eq(ipam_fixture_service(ipam_fixture_find_svc(&w, "d/a"))->ingress[0].ip,
                _i ? "10.0.0.2" : "10.0.0.4");
        ipam_fixture_fini(&w);
}

/* The controller gives up a replacement whose write has timed out, but the API server stores it afterwards. */
TEST(late_write_of_a_replacement_stays)
{
        CLEANUP(buf_fini) struct buf got = {};
        struct ipam_fixture_svc *s, before;

        run_script(PLAN "; host 10.0.0.1 1");
        s = ipam_fixture_find_svc(&w, "d/a");
        before =
                (struct ipam_fixture_svc){ .ingress = strdup(s->ingress), .condition = strdup(s->condition) };
        ipam_fixture_plan(&w, "d/a");
        w.now_ms += 5000;
        for (int i = 0; i < 2; i++) { /* Plan from the old status, and then from the new one. */
                char *ingress = s->ingress, *condition = s->condition;

                s->ingress = before.ingress;
                s->condition = before.condition;
                before = (struct ipam_fixture_svc){ .ingress = ingress, .condition = condition };
                s->o = object_free(s->o);
                w.stale = i == 0;
                ipam_fixture_plan(&w, "d/a");
                ipam_audit(w.m);
        }
        describe(&got);
        ck_assert_str_eq(buf_str(&got), "10.0.0.2 | -.1 +.2 | 1");
        free(before.ingress);
        free(before.condition);
        ipam_fixture_fini(&w);
}

#define AT " at 2026-01-02T03:04:05Z"

static const struct {
        const char *message, *entries;
} messages[] = {
        /* The stored format. Never reword these. */
        { "Assigned IP [\"10.0.0.2\"] from pool \"a\"; 10.0.0.1 skipped" AT
          " (MAC 02:00:00:00:00:0a); 10.0.0.2 assigned" AT,
                "; 10.0.0.1 skipped" AT " (MAC 02:00:00:00:00:0a); 10.0.0.2 assigned" AT },
        { "x; y; fd00::1 kept" AT " (MAC 02:00:00:00:00:0a)",
                "; fd00::1 kept" AT " (MAC 02:00:00:00:00:0a)" },
        { "; 10.0.0.1 kept" AT " (MAC 02:00:00:00:00:0a, too late); fd00::1 assigned" AT
          " (boot 5d41402b, 86400123 ms)",
                "; 10.0.0.1 kept" AT " (MAC 02:00:00:00:00:0a, too late); fd00::1 assigned" AT
                " (boot 5d41402b, 86400123 ms)" },
        { "; 10.0.0.1 assigned" AT " (boot 5d41402b)", "; 10.0.0.1 assigned" AT },
        /* Text that only resembles an entry. */
        { "Assigned IP [\"10.0.0.2\"] from pool \"a\"", "" },
        { "; 10.0.0.1 skipped" AT "; 10.0.0.1 assigned" AT " (MAC 02:00:00:00:00:0a)", "" },
        { "; 10.0.0.1 moved" AT " (MAC 02:00:00:00:00:0a); x assigned" AT "; 10.0.0.1 assigned at noon;",
                "" },
};

TEST(parses_stored_messages, .rows = ARRAY_LEN(messages))
{
        CLEANUP(buf_fini) struct buf b = {};
        struct conflict_history h;

        conflict_history_parse(&h, messages[_i].message);
        conflict_history_format(&b, &h);
        ck_assert_str_eq(buf_str(&b), messages[_i].entries);
}

UNIT_MAIN();
