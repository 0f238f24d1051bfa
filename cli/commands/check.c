/* SPDX-License-Identifier: Apache-2.0 */
/* The `check` command, which looks for anything in the cluster that would prevent MetalLB from working
 * and prints one row per result. This file checks the announcements, and the files check_*.c the other subjects. Pure: no I/O, clock or
 * logging.
 *
 * Anything that the API cannot show is reported as unknown and is never guessed. */
#include <string.h>

#include "cli/commands/check_metallb.h"
#include "cli/commands/check_migration.h"
#include "cli/commands/internal.h"
#include "cli/commands/workloads.h"
#include "common/diagnose/layer2/l2adv.h"

constexpr int CONFLICTS_MAX = 5; /* Maximum number of IP conflicts that are listed. */

/* ---- Other sources of ARP replies and IPs ---- */

/* Returns true if @o is in the install namespace. That namespace may be kube-system, so @o may still be
 * unrelated to MetalLB. */
static bool is_in_install_namespace(const struct check_report *c, const struct object *o)
{
        return !c->not_installed && strcmp(o->ns, c->model->snap->ns) == 0;
}

static const struct {
        const char *image, *name;
} balancers[] = { { "kube-vip", "kube-vip" }, { "klipper-lb", "k3s ServiceLB" }, { "purelb", "PureLB" },
        { "openelb", "OpenELB" }, { "porter-manager", "OpenELB" }, { "loxilb", "LoxiLB" },
        { "metallb/controller", "MetalLB" }, { "metallb/speaker", "MetalLB" } };

bool cli_check_reports_workload(const struct snapshot *s, const struct object *o)
{
        for (size_t i = 0; i < ARRAY_LEN(balancers); i++)
                if (strstr(snapshot_summary_of(o)->text, balancers[i].image))
                        return true;
        return workloads_uses_host_port(o, workloads_memberlist_port(s));
}

static void check_other_load_balancers(struct check_report *c)
{
        const char *last = "";
        size_t n = 0;

        if (!snapshot_knows(c->model->snap, SNAP_WORKLOAD)) {
                check_add_row(c, CHECK_UNKNOWN, "other controllers",
                        "Deployments and DaemonSets could not be read");
                return;
        }
        SNAPSHOT_FOREACH (o, c->model->snap, SNAP_WORKLOAD) {
                for (size_t i = 0; i < ARRAY_LEN(balancers); i++) {
                        if (!strstr(snapshot_summary_of(o)->text, balancers[i].image) ||
                                (is_in_install_namespace(c, o) && strcmp(balancers[i].name, "MetalLB") == 0))
                                continue;
                        if (strcmp(last, balancers[i].name) != 0)
                                check_add_row(c, CHECK_FAIL, "other controllers",
                                        "%s in %s/%s also assigns external IPs. %s", balancers[i].name, o->ns,
                                        o->name,
                                        strcmp(balancers[i].image, "klipper-lb") == 0
                                                ? "Disable it with `k3s server --disable servicelb`"
                                                : "Disable it, or give each load balancer its own loadBalancerClass");
                        last = balancers[i].name;
                        n++;
                        break;
                }
        }
        if (n == 0)
                check_add_row(c, CHECK_OK, "other controllers", "no other known load balancer was found");
}

/* Returns the report entry that shows another host using the IP, or nullptr. Stores its speaker in @ret_by.
 * As in `why`, only entries about the node that announces the IP now are considered. */
static const struct nodereport_address *find_conflict(
        const struct model *m, const struct model_address *a, const struct model_speaker **ret_by)
{
        const char *announcer = model_announcer(m, a->claims->service, ANNOUNCEMENT_LAYER2, "");

        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                const struct model_speaker *s = &m->speakers[i];
                const struct nodereport *r = s->alive ? s->report : nullptr;

                for (size_t k = 0; r && k < r->n_blocked + r->n_anomalies; k++) {
                        const struct nodereport_address *x =
                                k < r->n_blocked ? &r->blocked[k] : &r->anomalies[k - r->n_blocked];
                        const char *owner = k < r->n_blocked ? s->node : x->node;

                        *ret_by = s;
                        if (ip_equal(&x->ip, &a->ip) && diagnose_is_ip_conflict(m, x) &&
                                (announcer[0] == '\0' || owner[0] == '\0' || strcmp(owner, announcer) == 0))
                                return x;
                }
        }
        return nullptr;
}

static void check_ip_conflicts(struct check_report *c)
{
        bool any_report = false;
        size_t n = 0;

        for (size_t i = 0; i < c->model->tables->n_nodes; i++)
                any_report |= c->model->speakers[i].alive && c->model->speakers[i].report;
        for (const struct model_address *a = c->model->addresses; a; a = a->hh.next) {
                const struct model_speaker *by = nullptr;
                const struct nodereport_address *x = find_conflict(c->model, a, &by);
                char ip[IP_TEXT_MAX];

                if (x && n++ < CONFLICTS_MAX)
                        check_add_row(c, CHECK_FAIL, "IP conflicts", "%s of Service %s: %s",
                                ip_format(&a->ip, ip), a->claims->service->key,
                                diagnose_describe_selftest(c->model, by, x));
        }
        if (n > CONFLICTS_MAX)
                check_add_row(c, CHECK_FAIL, "IP conflicts", "... and %zu more", n - CONFLICTS_MAX);
        if (n == 0)
                check_add_row(c, any_report ? CHECK_OK : CHECK_UNKNOWN, "IP conflicts", "%s",
                        any_report ? "no speaker reports another host with an assigned IP"
                                   : "no speaker has published a report");
}

/* ---- Advertisements ---- */

/* A pool without a valid advertisement is a failure if a Service has one of its IPs or if no pool is
 * advertised. Otherwise it may be a spare pool, and is a warning. Returns 0 or ERR_TOO_BIG. */
static int check_advertisements(struct check_report *c)
{
        struct model *m = c->model;
        const struct snapshot_list *l = m->snap->lists;
        CLEANUP(announced_speakers_fini) struct announced_speakers speakers = {};
        const struct diagnose_l2adv_input input = diagnose_l2adv_input_of(m->snap, &speakers);
        struct diagnose_l2adv_result result;
        const char *kinds = diagnose_advertisement_kinds(m->bgp.is_used);
        size_t n_advertised = 0;

        if (l[SNAP_POOL].n == 0)
                return 0;
        if (l[SNAP_L2ADV].n + l[SNAP_BGPADV].n == 0) {
                check_add_row(c, CHECK_FAIL, "advertisements",
                        "no IP is announced, because namespace %s has no %s%s. Create one there", m->snap->ns,
                        kinds, diagnose_describe_misplaced(m, SNAP_L2ADV));
                return 0;
        }
        if (announced_collect_speakers_from_model(&speakers, m) < 0)
                return ERR_TOO_BIG;
        model_load_ipam(m);
        SNAPSHOT_FOREACH (o, m->snap, SNAP_POOL) {
                diagnose_l2adv_pool(&result, &input, pool_of(o));
                n_advertised += result.ok;
        }
        SNAPSHOT_FOREACH (o, m->snap, SNAP_POOL) {
                struct ipam_pool_info info;
                bool is_used = ipam_pool_get(m->ipam, o->name, &info) && info.n_services > 0;

                diagnose_l2adv_pool(&result, &input, pool_of(o));
                if (!result.ok)
                        check_add_row(c, is_used || n_advertised == 0 ? CHECK_FAIL : CHECK_WARN,
                                "advertisements", "pool %s: %s", o->name, result.message);
        }
        if (n_advertised == l[SNAP_POOL].n)
                check_add_row(c, CHECK_OK, "advertisements", "every pool has a valid %s", kinds);
        return 0;
}

/* Returns 0 or ERR_TOO_BIG. */
static int check_announcements(struct check_report *c)
{
        bool runs_l2 = !c->not_installed && !snapshot_uses_only_bgp(c->model->snap);

        if (c->model->speakers_disabled)
                return 0;
        if (runs_l2)
                check_ip_conflicts(c);
        check_bgp(c);
        check_migration(c);
        check_metallb_return(c);
        return model_lacks_bgp_advertisements(c->model) ? 0 : check_advertisements(c);
}

int cli_cmd_check(
        struct cli_output *out, struct model *m, const struct cli_check_probes *probes, struct err *)
{
        struct check_report c = { .model = m,

                .not_installed = m->snap->lists[SNAP_POOL].state == SNAP_NOT_SERVED };

        if (c.not_installed)
                check_add_row(&c, CHECK_OK, "installation", "not installed yet; checking the prerequisites");
        else
                check_installation(&c, probes);
        if (!m->speakers_disabled)
                check_nodes(&c);
        check_other_load_balancers(&c);
        check_ranges(&c);
        if (check_announcements(&c) < 0)
                return ERR_TOO_BIG;
        check_print(out, &c);
        return c.worst == CHECK_FAIL ? CLI_EXIT_FINDINGS : CLI_EXIT_OK;
}
