/* SPDX-License-Identifier: Apache-2.0 */
/* The checks of `kubectl metallb check` for the permissions, Pods and webhooks of the installation. Pure: no I/O, clock or
 * logging. */
#include <string.h>

#include "cli/commands/check_metallb.h"
#include "cli/commands/check_migration_source.h"
#include "cli/commands/internal.h"
#include "common/base/flags.h"

constexpr int MISSING_IMAGES_MAX = 5; /* Maximum number of Pods without their image that are listed. */

bool check_marks_dead_pods(const struct check_report *c)
{
        SNAPSHOT_FOREACH (o, c->model->snap, SNAP_POD) {
                const char *flag = pods_flag_value(pod_of(o), "mark-dead-pods");
                bool is_on = false;

                if (flag && pods_is_controller(pod_of(o)) && flags_parse_bool(&is_on, flag) && is_on)
                        return true;
        }
        return false;
}

/* Returns the denied verbs of an RBAC rule, such as "list, watch", or "" if none is denied. */
static const char *missing_verbs(struct check_report *c, const struct cli_check_probes *probes, size_t rule)
{
        const char *verb, *text = "";
        size_t len;

        for (unsigned i = 0; (verb = check_rbac_verb(&check_rbac_rules[rule], i, &len)); i++)
                if ((probes->permissions[rule].known & ~probes->permissions[rule].allowed) >> i & 1)
                        text = bounded_printf(
                                c->model->arena, "%s%s%.*s", text, text[0] ? ", " : "", (int)len, verb);
        return text;
}

static bool is_needed(const struct check_report *c, const struct check_rbac_rule *rule)
{
        bool needs_bgp = c->model->bgp.is_used && !pods_bgp_disabled(c->model->snap);

        return needs_bgp || !check_rbac_is_bgp(rule);
}

struct check_rbac_counts {
        size_t n_known, n_denied; /* Numbers of rules. */
        size_t n_pending; /* The denied rules that MetalLB does not need, while it has not been replaced. */
};

/* Adds a row for each rule of @component that is denied and not pending. */
static struct check_rbac_counts check_component_permissions(
        struct check_report *c, const struct cli_check_probes *probes, const char *component)
{
        size_t n_rules = check_marks_dead_pods(c) ? CHECK_RBAC_N_RULES : CHECK_RBAC_N_DEFAULT_RULES;
        const struct migration_source from = migration_source_of(c->model);
        struct check_rbac_counts counts = {};

        for (size_t i = 0; i < n_rules; i++) {
                const char *verbs = missing_verbs(c, probes, i), *impact = check_rbac_rules[i].impact;
                const bool is_pending = impact && migration_source_is_untouched(&from);

                if (strcmp(check_rbac_rules[i].component, component) != 0)
                        continue;
                if (!is_needed(c, &check_rbac_rules[i]))
                        continue;
                counts.n_known += probes->permissions[i].known != 0;
                if (verbs[0] == '\0')
                        continue;
                counts.n_denied++;
                counts.n_pending += is_pending;
                if (is_pending)
                        continue;
                check_add_row(c, impact ? CHECK_WARN : CHECK_FAIL, "RBAC",
                        "the %s lacks permission to %s %s: %s. Apply the RBAC rules of the chart or manifests",
                        component, verbs, check_rbac_rules[i].resource, impact ? impact : "it cannot run");
        }
        return counts;
}

static void check_permissions(struct check_report *c, const struct cli_check_probes *probes)
{
        static const char *const unchecked[2][2] = { { nullptr, "speakers" },
                { "the controller", "controller and speakers" } };
        const bool has_speakers = !c->model->speakers_disabled;
        struct check_rbac_counts controller, speaker = {};
        const char *whom;

        if (!probes) {
                check_add_row(c, CHECK_UNKNOWN, "RBAC", "not checked: this requires a live cluster");
                return;
        }
        controller = check_component_permissions(c, probes, "controller");
        if (has_speakers)
                speaker = check_component_permissions(c, probes, "speaker");
        if (controller.n_pending + speaker.n_pending > 0)
                check_add_row(c, CHECK_NOTE, "RBAC",
                        "MetalLB's roles lack %zu of metallb-c's permissions. The migration adds them",
                        controller.n_pending + speaker.n_pending);
        whom = unchecked[controller.n_known == 0][has_speakers && speaker.n_known == 0];
        if (whom)
                check_add_row(c, CHECK_UNKNOWN, "RBAC",
                        "not checked for %s: you lack permission to create SubjectAccessReviews, or the ServiceAccount was not found",
                        whom);
        else if (controller.n_denied + speaker.n_denied == 0)
                check_add_row(c, CHECK_OK, "RBAC", "the controller %s all required permissions",
                        has_speakers ? "and the speakers have" : "has");
}

static void check_images(struct check_report *c)
{
        const char *nodes = "";
        size_t n = 0;

        SNAPSHOT_FOREACH (o, c->model->snap, SNAP_POD) {
                const struct pod *p = pod_of(o);
                const bool is_stuck = p->lacks_image && (pods_is_speaker(p) || pods_is_controller(p));

                if (!is_stuck)
                        continue;
                if (++n <= MISSING_IMAGES_MAX)
                        nodes = check_append_name(
                                c, nodes, bounded_printf(c->model->arena, "%s on node %s", o->name, p->node));
        }
        if (n > 0)
                check_add_row(c, CHECK_FAIL, "images",
                        "the kubelet cannot use the image for %s%s. " CLI_PROVIDE_IMAGE, nodes,
                        n > MISSING_IMAGES_MAX ? " and others" : "");
}

static size_t count_ready_controllers(const struct check_report *c)
{
        size_t n = 0;

        SNAPSHOT_FOREACH (o, c->model->snap, SNAP_POD)
                n += pods_is_controller(pod_of(o)) && pod_of(o)->ready;
        return n;
}

static void check_pods(struct check_report *c)
{
        size_t controllers = count_ready_controllers(c), speakers = 0, n_ready = 0;
        const char *pod_security = diagnose_pod_security(c->model);

        if (c->model->speakers_disabled)
                check_add_row(
                        c, CHECK_OK, "speakers", PODS_SPEAKERS_DISABLED ", so announcements are not checked");
        else if (pod_security)
                check_add_row(c, CHECK_FAIL, "Pod Security", "%s", pod_security);
        if (!snapshot_knows(c->model->snap, SNAP_POD)) {
                check_add_row(c, CHECK_UNKNOWN, "pods", "Pods in %s could not be read", c->model->snap->ns);
                return;
        }
        SNAPSHOT_FOREACH (o, c->model->snap, SNAP_POD) {
                speakers += pods_is_speaker(pod_of(o));
                n_ready += pods_is_speaker(pod_of(o)) && pod_of(o)->ready;
        }
        check_images(c);
        if (controllers > 0)
                check_add_row(c, CHECK_OK, "controller", "%zu ready in namespace %s", controllers,
                        c->model->snap->ns);
        else
                check_add_row(c, CHECK_FAIL, "controller",
                        "no controller Pod is ready. See `kubectl get pods -n %s`", c->model->snap->ns);
        if (c->model->speakers_disabled)
                return;
        if (n_ready == 0)
                check_add_row(c, CHECK_FAIL, "speakers", "%s", diagnose_no_speaker(c->model));
        else
                check_add_row(c, n_ready < speakers ? CHECK_WARN : CHECK_OK, "speakers",
                        "%zu of %zu ready, on %zu nodes%s", n_ready, speakers, c->model->tables->n_nodes,
                        n_ready < speakers ? ". `kubectl metallb speakers` shows which are not" : "");
}

/* Returns the fix if @message says that the network keeps the API server from MetalLB's webhook, or else "".
 * A controller must be ready, because the calls also fail while none is. "proxy error from" is what k3s reports. */
static const char *unreachable_webhook_fix(const struct check_report *c, const char *message)
{
        static const char *const causes[] = { "deadline exceeded", "i/o timeout", "Client.Timeout",
                "no route to host", "connection refused", "proxy error from" };
        const char *call = strstr(message, "metallb.io\": failed to call webhook");

        if (count_ready_controllers(c) == 0)
                return "";
        for (size_t i = 0; call && i < ARRAY_LEN(causes); i++)
                if (strstr(call, causes[i]))
                        return ". Let the API server reach the controller's port 9443";
        return "";
}

/* Tests the admission webhook by evaluating the response to a dry run that creates an invalid pool. The API
 * server's message is searched for "denied the request" to tell MetalLB's webhook apart from other webhooks
 * and from other errors. */
static void check_admission(struct check_report *c, const struct cli_check_probes *probes, bool has_hook)
{
        const char *message = probes ? probes->dry_run_message : "";

        if (!probes || probes->dry_run_status < 0)
                check_add_row(c, CHECK_UNKNOWN, "admission", "not checked: this requires a live cluster");
        else if (strstr(message, "metallb.io\" denied the request"))
                check_add_row(c, CHECK_OK, "admission",
                        "the webhook rejects an invalid pool (tested with a dry run)");
        else if (probes->dry_run_status == 403 || strstr(message, "denied the request"))
                check_add_row(
                        c, CHECK_UNKNOWN, "admission", "the dry run did not reach the webhook: %s", message);
        else if (probes->dry_run_status / 100 != 2)
                check_add_row(c, CHECK_FAIL, "admission", "pools cannot be changed: %s%s",
                        message[0] ? message : "the API server does not respond",
                        unreachable_webhook_fix(c, message));
        else if (has_hook)
                check_add_row(c, CHECK_FAIL, "admission",
                        "an invalid pool would be accepted, because the webhook does not respond. Check the controller's log, and let the API server reach its port 9443");
}

/* Checks the ValidatingWebhookConfigurations. Returns true if this installation has one, or if they cannot be
 * read. */
static bool check_webhooks(struct check_report *c)
{
        const struct snapshot *s = c->model->snap;
        size_t n = 0;

        if (!snapshot_knows(s, SNAP_WEBHOOK)) {
                check_add_row(c, CHECK_UNKNOWN, "webhook", "webhook configurations could not be read");
                return true;
        }
        SNAPSHOT_FOREACH (o, s, SNAP_WEBHOOK) {
                const char *to = snapshot_summary_of(o)->text, *slash = strchr(to, '/');
                bool usable = false;

                if (!slash || (size_t)(slash - to) != strlen(s->ns) || strncmp(to, s->ns, strlen(s->ns)) != 0)
                        continue;
                n++;
                SNAPSHOT_FOREACH (e, s, SNAP_ENDPOINTSLICE)
                        usable |= strcmp(e->ns, s->ns) == 0 &&
                                strcmp(endpointslice_of(e)->service, slash + 1) == 0 &&
                                eligibility_count_endpoints(endpointslice_of(e), nullptr) > 0;
                if (!snapshot_summary_of(o)->is_ok)
                        check_add_row(c, CHECK_FAIL, "webhook",
                                "%s has no caBundle, so pools cannot be changed. Check the controller's log",
                                o->name);
                else if (!usable && snapshot_knows(s, SNAP_ENDPOINTSLICE))
                        check_add_row(c, CHECK_FAIL, "webhook",
                                "%s: Service %s has no ready endpoint. Check the controller's Pod", o->name,
                                to);
                else
                        check_add_row(c, CHECK_OK, "webhook", "%s is served by Service %s", o->name, to);
        }
        if (n == 0)
                check_add_row(c, CHECK_WARN, "webhook",
                        "not installed, so invalid pools and L2Advertisements are accepted");
        return n > 0;
}

void check_installation(struct check_report *c, const struct cli_check_probes *probes)
{
        check_permissions(c, probes);
        check_metallb_permissions(c, probes);
        check_pods(c);
        check_admission(c, probes, check_webhooks(c));
}
