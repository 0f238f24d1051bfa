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
#define MOVED   REMEMBERING("web", "192.168.1.240", TAKEN("192.168.1.241"))
#define HOLDER  SERVICE("x", INGRESS_IP("192.168.1.241"), "")
#define PARTNER REMEMBERING("x", "192.168.1.241", TAKEN("192.168.1.240"))
#define ADVICE \
        "it can have 192.168.1.241, which a change of the configuration took from it. If that change was a mistake, run `kubectl metallb reclaim -A`"

static void see_one_service(struct snapshot *s)
{
        s->lists[SNAP_SERVICE].partial = true;
}

static void wait_a_day(struct snapshot *s)
{
        s->now_s += FORMER_IPS_RECENT_S;
}

static const struct output_case advice_cases[] = {
        { OUTPUT_STATUS, MOVED, .has = "Service   shop/web   " ADVICE },
        { OUTPUT_STATUS, MOVED, .argument = "other", .lacks = "reclaim" },
        { OUTPUT_STATUS, MOVED HOLDER, .lacks = "reclaim" },
        { OUTPUT_STATUS, MOVED, .adjust = wait_a_day, .has = "no problems" },
        { OUTPUT_WHY, MOVED, .argument = "web", .has = ADVICE },
        { OUTPUT_WHY, MOVED, .argument = "web", .adjust = see_one_service, .lacks = "reclaim" },
        { OUTPUT_WHY, MOVED SERVICE("x", "", ""), .argument = "x", .lacks = "reclaim" },
};

TEST(status_and_why_name_reclaim_while_it_would_move_a_service, .rows = ARRAY_LEN(advice_cases))
{
        output_expect(&advice_cases[_i]);
}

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
} runs[] = {
        { MOVED,
                .text = "SERVICE    NOW             GETS            LOST\n"
                        "shop/web   192.168.1.240   192.168.1.241   5m0s ago\n"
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
        { MOVED, NULL, "wbe", ERR_MISSING, .text = "there is no Service wbe in any namespace" },
        { MOVED, .code = ERR_MISSING, .text = "--lb-class", .adjust = hide_class },
        { MOVED, .format = CLI_FORMAT_YAML, .text = "state: \"planned\"" },
        { MOVED HOLDER, .code = 2, .format = CLI_FORMAT_YAML, .text = "state: \"blocked\"" },
};

TEST(a_dry_run_prints_the_moves, .rows = ARRAY_LEN(runs))
{
        CLEANUP(buf_fini) struct buf text = BUF_INIT;
        const struct reclaim_name name = { runs[_i].ns, runs[_i].name };
        struct reclaim_command c = { .selection = { runs[_i].ns, &name, name.name != NULL, 0 },
                .is_dry_run = true };
        struct cli_output out = { .buf = &text, .format = runs[_i].format };
        struct err e = { 0 };
        struct snapshot s;
        struct model m;

        fixture_build(&s, runs[_i].objects);
        if (runs[_i].adjust)
                runs[_i].adjust(&s);
        c.selection.since_s = s.now_s - FORMER_IPS_RECENT_S;
        ck_assert_int_eq(model_init(&m, &s), 0);
        out.arena = m.arena;
        ck_assert_int_eq(reclaim_run(&out, &m, &c, &e), runs[_i].code);
        buf_adds(&text, e.text);
        ck_assert_msg(strstr(buf_str(&text), runs[_i].text), "%s", buf_str(&text));
        model_fini(&m);
        snapshot_fini(&s);
}

static const struct {
        const char *objects;
        bool is_open;
        const char *error;
} answers[] = {
        { SERVICE("web", INGRESS_IP("192.168.1.241"), ""), false, NULL },
        { SERVICE("web", "status: {conditions: [{type: metallb.io/Reclaim}]}\n", ""), true, NULL },
        { MOVED, false, "the controller has refused it" },
        { HOLDER, false, "the Service was deleted" },
};

TEST(only_the_ips_in_the_status_confirm_a_move, .rows = ARRAY_LEN(answers))
{
        CLEANUP(snapshot_fini) struct snapshot s, now = SNAPSHOT_INIT;
        const struct reclaim_selection all = { .since_s = 0 };
        struct reclaim_job job;
        struct model m;

        fixture_build(&s, MOVED);
        fixture_add_yaml(&now, answers[_i].objects);
        snapshot_seal(&now);
        ck_assert_int_eq(model_init(&m, &s), 0);
        ck_assert_int_eq(reclaim_job_init(&job, &m, &all, NULL), 0);
        job.tasks[0].is_open = true;
        ck_assert_int_eq(reclaim_job_update(&job, &now) != 0, answers[_i].is_open);
        ck_assert_int_eq(job.tasks[0].is_done, !answers[_i].is_open && !answers[_i].error);
        ck_assert_int_eq(reclaim_job_exit_code(&job), answers[_i].error ? CLI_EXIT_ERROR : CLI_EXIT_OK);
        ck_assert(!answers[_i].error || strstr(job.tasks[0].error, answers[_i].error));
        model_fini(&m);
}

UNIT_MAIN();
