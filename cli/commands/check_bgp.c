/* SPDX-License-Identifier: Apache-2.0 */
/* The part of `check` that is about the BGP objects and sessions. Pure: no I/O, clock or logging. */

#include "cli/commands/internal.h"

constexpr int ROWS_MAX = 10; /* For each topic and level. */

static void add_rows_of_level(struct check_report *c, const char *topic,
        const struct diagnose_bgp_problems *problems, enum diagnose_level level)
{
        enum check_level row_level = level == DIAGNOSE_ERROR ? CHECK_FAIL : CHECK_WARN;
        size_t n = 0;

        for (const struct diagnose_bgp_problem *p = problems->first; p; p = p->next) {
                if (p->level != level)
                        continue;
                if (n++ < ROWS_MAX)
                        check_add_row(c, row_level, topic, "%s %s: %s", p->kind, p->name, p->text);
        }
        if (n > ROWS_MAX)
                check_add_row(c, row_level, topic, "... and %zu more: `kubectl metallb bgp` lists all",
                        n - ROWS_MAX);
}

/* Returns the number of problems that @find finds. */
static size_t add_rows(
        struct check_report *c, const char *topic, void (*find)(struct diagnose_bgp_problems *l))
{
        struct diagnose_bgp_problems problems = { .model = c->model };

        find(&problems);
        add_rows_of_level(c, topic, &problems, DIAGNOSE_ERROR);
        add_rows_of_level(c, topic, &problems, DIAGNOSE_WARNING);
        return problems.n;
}

static void check_objects(struct check_report *c)
{
        bool is_known = c->model->bgp.advs_known && c->model->bgp.peers_known;
        size_t n_problems = add_rows(c, "BGP objects", diagnose_bgp_config_problems);

        if (!is_known)
                check_add_row(
                        c, CHECK_UNKNOWN, "BGP objects", "the BGPPeers or BGPAdvertisements were not read");
        else if (n_problems == 0)
                check_add_row(c, CHECK_OK, "BGP objects", "all are valid and have an effect");
}

static void check_sessions(struct check_report *c)
{
        size_t n = 0, n_established = 0, n_unreported = 0;
        bool is_unreachable;

        (void)add_rows(c, "BGP sessions", diagnose_bgp_session_problems);
        (void)add_rows(c, "BGP sessions", diagnose_bgp_speaker_problems);
        for (const struct diagnose_bgp_session *s = diagnose_bgp_sessions(c->model); s; s = s->next) {
                n++;
                n_established += s->level == DIAGNOSE_OK;
                n_unreported += s->level == DIAGNOSE_NOTE;
        }
        is_unreachable = n_established + n_unreported == 0 && c->model->bgp.peers_known &&
                snapshot_uses_only_bgp(c->model->snap);
        if (is_unreachable)
                check_add_row(c, CHECK_FAIL, "BGP sessions",
                        "no IP is announced, because no session is established. See `kubectl metallb bgp`");
        if (n_unreported > 0)
                check_add_row(c, CHECK_UNKNOWN, "BGP sessions",
                        "the speakers do not report the state of %zu of %zu sessions", n_unreported, n);
        if (n_established == 0)
                return;
        if (n_established == n)
                check_add_row(c, CHECK_OK, "BGP sessions", "%zu of %zu established", n_established, n);
        check_add_row(c, CHECK_NOTE, "BGP routes", DIAGNOSE_BGP_IMPORT_HINT);
}

void check_bgp(struct check_report *c)
{
        if (!c->model->bgp.is_used)
                return;
        check_objects(c);
        check_sessions(c);
}
