/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for the log output of service_events on node n1, driven by view scripts. A script line "> TEXT"
 * asserts that TEXT was logged since the previous assertion, and "! TEXT" asserts that it was not. */
#include <check.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "common/runtime/log.h"
#include "speaker/layer2/status/service_events.h"
#include "test/lib/speaker/view_script.h"
#include "test/lib/unit.h"

static const struct {
        const char *name;
        const char *const lines[20];
} scripts[] = {
        { "the only node may not announce: its own reason counts",
                { "node n1 l:" NODE_EXCLUDE_LABEL "=", "pool p 192.168.1.0/24", "ad a",
                        "svc web 192.168.1.200", "slice s web n1=ready",
                        "> \"reason\":\"no available nodes\",\"service\":\"default/web\",",
                        "node n1 unavailable", "> speaker's node has NodeNetworkUnavailable condition",
                        "node n1", "take 192.168.1.200", "> service has IP, announcing",
                        "node n1 l:" NODE_EXCLUDE_LABEL "=",
                        "> speaker's node has labeled '" NODE_EXCLUDE_LABEL "'" } },
        { "it may, and its socket is on its way",
                { "node n1 l:" NODE_EXCLUDE_LABEL "=", "links eth0=opening", "pool p 192.168.1.0/24", "ad a",
                        "svc web 192.168.1.200", "slice s web n1=ready", "> speaker's node has labeled",
                        "node n1", "take 192.168.1.200", "! no available nodes", "links eth0",
                        "> service has IP, announcing" } },
        { "nobody hears it, first for one reason, then for another",
                { "node n1", "links eth0", "pool p 192.168.1.0/24", "ad a", "svc web 192.168.1.200",
                        "slice s web n1=ready", "take 192.168.1.200", "> service has IP, announcing",
                        "links eth0=carrier", "! announceFailed", "wait 3000",
                        "> of this node have no carrier", "links eth0=socket", "! announceFailed",
                        "wait 3000", "> cannot open a packet socket" } },
        { "no node can, and nothing is wrong with this one",
                { "node n1", "pool p 192.168.1.0/24", "ad a", "svc web 192.168.1.200 local",
                        "slice s web n9=ready", "> \"why\":\"no node is eligible to announce it\"" } },
        { "this node is to announce it, and asks the LAN first",
                { "basic", "svc web 192.168.1.200", "slice s web n2=ready",
                        "> this node is elected for the IP" } },
        { "who had it after this node is gone",
                { "basic", "svc web 192.168.1.200", "slice s web n2=ready", "take 192.168.1.200",
                        "> service has IP, announcing", "lose 192.168.1.200 n2", "> \"announcer\":\"n2\"",
                        "node- n2", "slice s web", "> no ready endpoint", "slice s web n3=ready",
                        "> this node is elected for the IP" } },
        { "two addresses, each with its pool and interfaces",
                { "node n1", "pool p 192.168.1.0/24", "pool six 2001:db8::/64",
                        "ad a {\"ipAddressPools\":[\"p\"],\"interfaces\":[\"eth0\"]}",
                        "ad b {\"ipAddressPools\":[\"six\"],\"interfaces\":[\"eth1\"]}",
                        "svc web 192.168.1.200,2001:db8::1", "slice s web n1=ready", "take 192.168.1.200",
                        "take 2001:db8::1",
                        "> \"interfaces\":[\"eth1\"],\"ip\":\"2001:db8::1\",\"ips\":[\"2001:db8::1\"]" } },
        { "two addresses of one kind are one line",
                { "basic", "svc web 192.168.1.200,2001:db8::1", "slice s web n2=ready", "take 192.168.1.200",
                        "take 2001:db8::1", "> \"ips\":[\"192.168.1.200\",\"2001:db8::1\"]" } },
        { "another node announces it, whatever is wrong with this one",
                { "basic", "node n1 unavailable", "svc web 192.168.1.200", "slice s web n2=ready",
                        "> \"announcer\":\"n2\"" } },
};

static void on_change(void *ctx, const struct l2view_change *c)
{
        service_events_report_reasons(ctx, c);
        service_events_report_change(ctx, c, false);
}

TEST(logs_expected_messages, .rows = ARRAY_LEN(scripts))
{
        static const struct members all_members;
        static struct view_script w;
        static char text[65536];
        struct metrics *reg;
        struct announcements shared;
        struct service_events r;
        int pipe[2];

        w = (struct view_script){ .now_ms = 1000000 };
        reg = metrics_new();
        ck_assert_int_eq(pipe2(pipe, O_NONBLOCK | O_CLOEXEC), 0);
        ck_assert_int_eq(log_set_level("debug"), 0);
        log_set_fd(pipe[1]);
        announcements_init(&shared, "n1", nullptr, reg);
        service_events_init(&r, &shared, reg);
        view_script_init(&w,
                &(struct view_script_conf){
                        .node = "n1", .lb_class = "", .members = &all_members, .use_candidate_lists = true });
        for (size_t i = 0; i < ARRAY_LEN(scripts[0].lines) && scripts[_i].lines[i]; i++) {
                const char *line = scripts[_i].lines[i];
                ssize_t n;

                if (line[0] != '>' && line[0] != '!') {
                        view_script_exec(&w, line, scripts[_i].name);
                        continue;
                }
                ck_assert(view_script_batch(&w, SIZE_MAX, on_change, &r));
                n = read(pipe[0], text, sizeof(text) - 1);
                text[n > 0 ? n : 0] = '\0';
                ck_assert_msg((strstr(text, line + 2) != nullptr) == (line[0] == '>'),
                        "%s: not \"%s\" but %s", scripts[_i].name, line, text);
        }
        view_script_fini(&w);
        metrics_free(reg);
        log_set_fd(STDOUT_FILENO);
        ck_assert_int_eq(log_set_level("info"), 0);
        (void)close(pipe[0]);
        (void)close(pipe[1]);
}

UNIT_MAIN();
