/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the output of `reclaim`, how it reads the controller's answers, and that `status` and `why` name it. */
#include "cli/reclaim/command.h"
#include "test/unit/cli/output.h"

#define TAKEN(ip) ip " (taken away by the configuration at 2027-01-15T07:55:00Z)" /* Five minutes ago. */
#define REMEMBERING(name, ip, former) \
        SERVICE(name, \
                "status: {loadBalancer: {ingress: [{ip: " ip \
                "}]}, conditions: [{type: metallb.io/FormerIPs, message: '" former "'}]}\n", \
                "")
#define MOVED       REMEMBERING("web", "192.168.1.240", TAKEN("192.168.1.241"))
#define HOLDER      SERVICE("x", INGRESS_IP("192.168.1.241"), "")
#define PARTNER     REMEMBERING("x", "192.168.1.241", TAKEN("192.168.1.240"))
#define COMMAND     "kubectl metallb reclaim -A --at 2027-01-15T07:55:00Z"
#define ADVICE      "a change took 192.168.1.241 from it. If that change was a mistake, run `" COMMAND "`"
#define EARLIER(ip) ip " (taken away by the configuration at 2027-01-15T07:00:00Z)"
#define MEANT \
        POOL("lan", "addresses: [192.168.1.240/30]") \
        REMEMBERING("db", "192.168.1.242", EARLIER("192.168.1.243"))
#define UNREVERTED \
        POOL("lan", "addresses: [192.168.1.240/30]") REMEMBERING("db", "192.168.1.242", EARLIER("10.0.0.1"))
constexpr int64_t TAKEN_AGO_S = 300;

static void see_one_service(struct snapshot *s)
{
        s->lists[SNAP_SERVICE].partial = true;
}

static void wait_a_day(struct snapshot *s)
{
        s->now_s += FORMER_IPS_RECENT_S;
}

static const struct output_case advice_cases[] = {
        { OUTPUT_STATUS, MOVED UNREVERTED,
                .has = "  TIME                   FORMER POOLS   PRESENT POOLS   SERVICES   UNDO\n"
                       "  2027-01-15T07:55:00Z   lan            lan             1          " COMMAND "\n"
                       "  2027-01-15T07:00:00Z   <none>         lan             1  " },
        { OUTPUT_STATUS, MOVED, .has = "no problems\n\nCHANGES" },
        { OUTPUT_STATUS, MOVED, .argument = "shop", .has = "reclaim -n shop --at" },
        { OUTPUT_STATUS, MOVED, .argument = "other", .lacks = "CHANGES" },
        { OUTPUT_STATUS, MOVED HOLDER, .has = "  shop/web lost 192.168.1.241, which shop/x now has\n" },
        { OUTPUT_STATUS, MOVED HOLDER, .format = CLI_FORMAT_YAML, .has = "heldBy: \"shop/x\"" },
        { OUTPUT_STATUS, MOVED, .adjust = wait_a_day, .lacks = "CHANGES" },
        { OUTPUT_WHY, UNREVERTED, .argument = "db", .has = "a mistake, revert it and run `kubectl" },
        { OUTPUT_WHY, MOVED HOLDER, .argument = "web",
                .has = "from it, and Service shop/x now has that IP. If" },
        { OUTPUT_WHY, MOVED, .argument = "web", .has = ADVICE },
        { OUTPUT_WHY, MOVED, .argument = "web", .adjust = see_one_service, .lacks = "reclaim" },
        { OUTPUT_WHY, MOVED SERVICE("x", "", ""), .argument = "x", .lacks = "reclaim" },
};

TEST(status_and_why_name_the_command_for_each_change, .rows = ARRAY_LEN(advice_cases))
{
        output_expect(&advice_cases[_i]);
}

#define SHARER(name, port, former) \
        "---\n{apiVersion: v1, kind: Service, metadata: {name: " name \
        ", namespace: shop, annotations: {metallb.io/allow-shared-ip: k}},\n" \
        " spec: {type: LoadBalancer, clusterIPs: [10.96.0.1], ports: [{port: " port "}]},\n" \
        " status: {loadBalancer: {ingress: [{ip: 192.168.1.240}]}, conditions: [{type: metallb.io/FormerIPs, " former \
        "}]}}\n"
#define FROM_OTHER_POOL \
        POOL("other", "addresses: [10.0.0.0/30]") REMEMBERING("web", "192.168.1.240", TAKEN("10.0.0.1"))
#define ONLY_LAN L2ADV("ad", "ipAddressPools: [lan]")
#define BGPADV_FOR(more) \
        "---\n{apiVersion: metallb.io/v1beta1, kind: BGPAdvertisement, metadata: {name: b, namespace: metallb-system}, spec: {" more \
        "}}\n"

static void hide_class(struct snapshot *s)
{
        s->class_unknown = true;
}

static const struct {
        const char *objects, *ns, *name;
        int code;
        const char *text;
        enum cli_format format;
        void (*adjust)(struct snapshot *s);
        enum reclaim_scope scope; /* With RECLAIM_AT, the time is that of TAKEN(). */
} runs[] = {
        { MOVED,
                .text = "SERVICE    NOW                   GETS                  LOST\n"
                        "shop/web   192.168.1.240 (lan)   192.168.1.241 (lan)   5m0s ago\n"
                        "This moves 1 Service. Open connections to the present IPs are reset.\n" },
        { MOVED PARTNER, "shop", .text = "This moves 2 Services." },
        { "", .text = "Nothing to do: no Service can have an IP that the configuration took from it in the last 24h.\n" },
        { MOVED, "other",
                .text = "no Service in namespace other can have an IP that the configuration took from it in the last 24h.\n"
                        "-A also selects 1 other Service with a lost IP.\n" },
        { MOVED HOLDER, .code = 2,
                .text = "shop/web cannot get 192.168.1.241: Service shop/x has it. Give that" },
        { MOVED PARTNER, "shop", "web", 2,
                .text = "Service shop/x has it, and could move too. Name both, or use -A" },
        { MOVED, "other", "web", ERR_MISSING, .text = "there is no Service web in namespace other" },
        { MOVED, nullptr, "wbe", ERR_MISSING, .text = "there is no Service wbe in any namespace" },
        { MOVED, .code = ERR_MISSING, .text = "--lb-class", .adjust = hide_class },
        { MOVED, .format = CLI_FORMAT_YAML, .text = "state: \"planned\"" },
        { MOVED HOLDER, .code = 2, .format = CLI_FORMAT_YAML, .text = "state: \"blocked\"" },
        /* Several changes. */
        { MOVED MEANT, .scope = RECLAIM_NEW, .code = 2,
                .text = "lan             1          " COMMAND "\n"
                        "2027-01-15T07:00:00Z   lan            lan             1          kubectl metallb reclaim -A --at 2027-01-15T07:00:00Z\n"
                        "Nothing was changed, because 2 changes could be undone" },
        { MOVED MEANT, .scope = RECLAIM_NEW, .code = 2, .format = CLI_FORMAT_JSON, .text = "\"moves\": []" },
        { MOVED MEANT, .text = "This moves 2 Services." },
        { MOVED MEANT, .scope = RECLAIM_AT, .text = "5m0s ago\nThis moves 1 Service." },
        { MOVED MEANT, "shop", "db", .scope = RECLAIM_NEW, .text = "This moves 1 Service." },
        { MOVED UNREVERTED, .scope = RECLAIM_NEW, .text = "This moves 1 Service." },
        { MEANT, .scope = RECLAIM_AT, .text = "no Service lacks an IP that it lost at 2027-01-15T07:55:00Z" },
        { MEANT REMEMBERING("web", "192.168.1.240", TAKEN("192.168.1.241") ", 192.168.1.243"), "shop", "web",
                2, .scope = RECLAIM_NEW, .text = "kubectl metallb reclaim shop/web --since 1s" },
        { MEANT SHARER("web", "80",
                  "message: '" TAKEN("192.168.1.241") ", " EARLIER("192.168.1.243") "'") SHARER("x", "81",
                  "message: '192.168.1.243 (given up by a change of the type at 2027-01-15T07:00:00Z)'"),
                "shop", "x", 2, .scope = RECLAIM_NEW, .text = "2 changes could be undone" },
        /* Advertisements. */
        { FROM_OTHER_POOL ONLY_LAN, .code = 2, .text = "no advertisement of pool other selects the Service" },
        { FROM_OTHER_POOL, .text = "This moves 1 Service." },
        { FROM_OTHER_POOL ONLY_LAN BGPADV_FOR(""), .text = "This moves 1 Service." },
        { FROM_OTHER_POOL ONLY_LAN BGPADV_FOR("serviceSelectors: [{matchLabels: {a: b}}]"), .code = 2,
                .text = "no advertisement" },
};

TEST(a_dry_run_prints_the_moves, .rows = ARRAY_LEN(runs))
{
        CLEANUP(buf_fini) struct buf text = {};
        const struct reclaim_name name = { runs[_i].ns, runs[_i].name };
        struct reclaim_command c = { .selection = { runs[_i].ns, &name, name.name != nullptr,
                                             { .scope = runs[_i].scope } },
                .is_dry_run = true };
        struct cli_output out = { .buf = &text, .format = runs[_i].format };
        struct err e = {};
        struct snapshot s;
        struct model m;

        fixture_build(&s, runs[_i].objects);
        if (runs[_i].adjust)
                runs[_i].adjust(&s);
        c.selection.period.time_s =
                s.now_s - (runs[_i].scope == RECLAIM_AT ? TAKEN_AGO_S : FORMER_IPS_RECENT_S);
        ck_assert_int_eq(model_init(&m, &s), 0);
        out.arena = m.arena;
        ck_assert_int_eq(reclaim_run(&out, &m, &c, &e), runs[_i].code);
        buf_adds(&text, e.text);
        ck_assert_msg(strstr(buf_str(&text), runs[_i].text), "%s", buf_str(&text));
        model_fini(&m);
        snapshot_fini(&s);
}

#define ANSWER(ip, conditions) \
        SERVICE("web", "status: {loadBalancer: {ingress: [{ip: " ip "}]}, conditions: [" conditions "]}\n", \
                "")
#define HISTORY(entry) "{type: metallb.io/IPAllocated, status: 'True', message: '; 192.168.1.241 " entry "'}"
#define ASSIGNED       HISTORY("assigned at 2027-01-15T08:00:00Z")
#define SKIPPED        HISTORY("skipped at 2027-01-15T08:00:00Z (MAC 02:00:00:00:00:99)")
#define HELD(node, mac) \
        SPEAKER(node, \
                "{\"v\":7,\"held\":[{\"ip\":\"192.168.1.241\",\"s\":\"conflict\",\"mac\":\"" mac "\"}]}")
#define DEVICE HELD("n1", "02:00:00:00:00:99")
#define NAMED  "another host (MAC 02:00:00:00:00:99) uses 192.168.1.241, so "
#define UNDO   "To undo this run: kubectl metallb reclaim -A --at 2027-01-15T07:55:01Z\n"

static const struct {
        const char *objects, *text;
        enum cli_exit_code code;
        bool is_open, is_probing;
        const char *before; /* The Service at the start, if it is not MOVED. */
} answers[] = {
        { ANSWER("192.168.1.241", "{type: metallb.io/UsedIPs, message: 'layer2=192.168.1.241 uid='}"),
                .text = "moved 1 of 1 Service.\n" UNDO },
        { ANSWER("192.168.1.241", ""), "No speaker announces 1 of them yet", .is_probing = true },
        { ANSWER("192.168.1.240", "{type: metallb.io/Reclaim}"), "", .is_open = true },
        { MOVED, "shop/web has not moved: the controller has refused it", .code = CLI_EXIT_ERROR },
        { HOLDER, "the Service was deleted", .code = CLI_EXIT_ERROR },
        /* Another host uses the IP. */
        { ANSWER("192.168.1.240", SKIPPED), "has not moved: " NAMED "the controller has skipped it",
                .code = CLI_EXIT_FINDINGS },
        { ANSWER("192.168.1.241", "") DEVICE,
                "does not work: " NAMED
                "it is not announced. Renumber that host, or undo this run.\nThe controller has moved 0 of 1 Service.\n" UNDO,
                .code = CLI_EXIT_FINDINGS },
        { ANSWER("192.168.1.241", ASSIGNED) DEVICE, NAMED, .code = CLI_EXIT_FINDINGS, .is_probing = true },
        /* That is not known. */
        { ANSWER("192.168.1.241", "") HELD("n1", "02:00:00:00:00:02"), "moved 1 of 1", .is_probing = true },
        { ANSWER("192.168.1.241", "") HELD("gone", "02:00:00:00:00:99"), "moved 1 of 1", .is_probing = true },
        { ANSWER("192.168.1.240", SKIPPED), "the controller has refused it", .code = CLI_EXIT_ERROR,
                .before = ANSWER("192.168.1.240",
                        "{type: metallb.io/FormerIPs, message: '" TAKEN("192.168.1.241") "'}," SKIPPED) },
};

TEST(only_an_ip_that_the_service_has_and_no_other_host_uses_is_a_success, .rows = ARRAY_LEN(answers))
{
        CLEANUP(snapshot_fini) struct snapshot s, now = SNAPSHOT_INIT;
        CLEANUP(buf_fini) struct buf text = {};
        const struct reclaim_selection all = {};
        struct reclaim_job job;
        struct model m;

        fixture_build(&s, answers[_i].before ? answers[_i].before : MOVED);
        const int64_t taken_s = s.now_s - TAKEN_AGO_S;

        s.now_s += CONFLICT_SET_ASIDE_S;
        fixture_add_yaml(&now, answers[_i].objects);
        snapshot_seal(&now);
        ck_assert_int_eq(model_init(&m, &s), 0);
        ck_assert_int_eq(reclaim_job_init(&job, &m, &all, nullptr), 0);
        reclaim_job_set_time(&job, taken_s);
        job.tasks[0].is_open = true;
        ck_assert_int_eq(reclaim_job_read_services(&job, &now) != 0, answers[_i].is_open);
        reclaim_job_read_reports(&job, &now);
        ck_assert_uint_eq(reclaim_job_count_probing(&job), answers[_i].is_probing);
        ck_assert_int_eq(reclaim_job_exit_code(&job), answers[_i].code);
        reclaim_print_result(&(struct cli_output){ .buf = &text, .arena = m.arena }, &job);
        ck_assert_msg(strstr(buf_str(&text), answers[_i].text), "%s", buf_str(&text));
        model_fini(&m);
}

UNIT_MAIN();
