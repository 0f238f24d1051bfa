/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for fetch_from_cluster() and bug_report.h: which requests they send and what the result contains. The fake API server
 * runs in a child process, because the fetch blocks. */
#include "cli/input/fetch.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/bug_report/bug_report.h"
#include "cli/bug_report/tar.h"
#include "test/lib/kube/fake_http.h"
#include "test/unit/cli/fixture.h"

constexpr int URL_MAX = 64;

struct fake_cluster {
        const cJSON *objects;
        const char *denied; /* Requests whose URL contains this text get a 403 response; "" denies nothing. */
        bool not_installed; /* The server does not serve the metallb.io kinds. */
};

/* ---- Fake API server: serves namespaced and cluster-wide lists, and single Services ---- */

/* Returns the URL segment that follows @key in @target, or "" if @key does not occur. */
static const char *value_after(const char *target, const char *key, char out[static 64])
{
        const char *at = strstr(target, key);

        at = at ? at + strlen(key) : "";
        (void)snprintf(out, 64, "%.*s", (int)strcspn(at, "/?&"), at);
        return out;
}

static const char *plural_of(const cJSON *o)
{
        for (size_t k = 0; k < SNAP_KINDS; k++)
                if (strcmp(snapshot_types[k].api->kind, json_str_at(o, "kind", "")) == 0)
                        return snapshot_types[k].api->plural;
        return "";
}

static bool matches_request(const cJSON *o, const char *target)
{
        const char *of_ns = json_str_at(o, "metadata.namespace", ""),
                   *called = json_str_at(o, "metadata.name", "");
        char word[64], list[64];

        (void)snprintf(list, sizeof(list), "/%s", plural_of(o));
        if (strcmp(list, "/namespaces") != 0 && value_after(target, "/namespaces/", word)[0] != '\0' &&
                strcmp(word, of_ns) != 0)
                return false;
        if (!strstr(target, list))
                return false;
        if (value_after(target, "metadata.name%3D", word)[0] != '\0')
                return strcmp(word, called) == 0;
        (void)snprintf(list, sizeof(list), "/%s/", plural_of(o));
        return value_after(target, list, word)[0] == '\0' || strcmp(word, called) == 0;
}

/* Handles the probes. Only the chart's ServiceAccounts have permissions, and the speaker's "delete" verb is
 * denied. A dry run that creates a pool is rejected as a webhook would reject it. */
static void handle_post(struct fake_conn *c, const struct fake_request *req)
{
        bool denied =
                !strstr(req->body, ":metallb-system:metallb-") || strstr(req->body, "\"verb\":\"delete\"");

        if (strstr(req->target, "/subjectaccessreviews"))
                fake_reply(c, 201, "",
                        denied ? "{\"status\":{\"allowed\":false}}" : "{\"status\":{\"allowed\":true}}");
        else if (strcmp(req->target,
                         "/apis/metallb.io/v1beta1/namespaces/metallb-system/ipaddresspools?dryRun=All") == 0)
                fake_reply(c, 403, "", "{\"kind\":\"Status\",\"message\":\"denied the request\"}");
        else
                fake_reply(c, 500, "", "");
}

/* With "reset", every connection is reset. With "reset once", a request that is repeated gets the status 401. */
static void reset_or_reject(const struct fake_cluster *t, struct fake_conn *c, const struct fake_request *req)
{
        static struct buf seen = {};
        const bool rejects = strcmp(t->denied, "reset once") == 0 && strstr(buf_str(&seen), req->target);

        buf_adds(&seen, req->target);
        if (rejects)
                fake_reply(c, 401, "", "{\"kind\":\"Status\",\"message\":\"Unauthorized\"}");
        else
                fake_reset(c);
}

static void handle_request(void *ctx, struct fake_conn *c, const struct fake_request *req)
{
        const struct fake_cluster *t = ctx;
        bool single = strstr(req->target, "/services/") != nullptr;
        CLEANUP(buf_fini) struct buf b = {};
        const cJSON *o;
        size_t n = 0;

        if (strcmp(req->method, "POST") == 0) {
                handle_post(c, req);
                return;
        }
        if (strcmp(t->denied, "html") == 0) {
                fake_reply(c, 200, "", "<html>log in</html>");
                return;
        }
        if (strncmp(t->denied, "reset", 5) == 0) {
                reset_or_reject(t, c, req);
                return;
        }
        if (t->not_installed && strstr(req->target, "metallb.io")) {
                fake_reply(c, 404, "", "404 page not found");
                return;
        }
        if (t->denied[0] != '\0' && strstr(req->target, t->denied)) {
                fake_reply(c, 403, "", "{\"kind\":\"Status\",\"message\":\"forbidden\"}");
                return;
        }
        if (strcmp(req->target, "/version") == 0) {
                fake_reply(c, 200, "", "{\"gitVersion\":\"v1.99.0\"}");
                return;
        }
        if (strstr(req->target, "/log?")) { /* A log that exceeds the limit and ends with the request. */
                buf_addf(&b, "%*s%s", (int)BUG_REPORT_LOG_MAX, "", req->target);
                fake_reply(c, 200, "", buf_str(&b));
                return;
        }
        buf_adds(&b, single ? "" : "{\"items\":[");
        cJSON_ArrayForEach (o, t->objects) {
                char *text;

                if (!matches_request(o, req->target))
                        continue;
                text = cJSON_PrintUnformatted(o);
                buf_addf(&b, "%s%s", n++ > 0 ? "," : "", text);
                cJSON_free(text);
        }
        buf_adds(&b, single ? "" : "],\"metadata\":{}}");
        fake_reply(c, single && n == 0 ? 404 : 200, "", buf_str(&b));
}

static pid_t start_server(const char *objects, const char *denied, char url[static URL_MAX])
{
        int ends[2];
        pid_t pid;
        ssize_t n;

        ck_assert_int_eq(pipe(ends), 0);
        pid = fork();
        ck_assert_int_ge(pid, 0);
        if (pid == 0) {
                struct fake_cluster t = { .denied = denied, .not_installed = strcmp(denied, "early") == 0 };
                cJSON *tree = nullptr;
                uv_loop_t loop;

                (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
                if (yaml_parse_all(&tree, objects, strlen(objects), nullptr) < 0 || uv_loop_init(&loop) < 0)
                        _exit(1);
                t.objects = tree;
                (void)snprintf(url, URL_MAX, "%s", fake_http_url(fake_http_new(&loop, handle_request, &t)));
                if (write(ends[1], url, URL_MAX) == URL_MAX)
                        (void)uv_run(&loop, UV_RUN_DEFAULT);
                _exit(1);
        }
        (void)close(ends[1]);
        n = read(ends[0], url, URL_MAX);
        ck_assert_int_eq(n, URL_MAX);
        (void)close(ends[0]);
        return pid;
}

/* ---- Fetching ---- */

constexpr unsigned KINDS = 1u << SNAP_SERVICE | 1u << SNAP_NODE | 1u << SNAP_POOL | 1u << SNAP_L2ADV |
        1u << SNAP_L2STATUS | 1u << SNAP_NAMESPACE | 1u << SNAP_POD | 1u << SNAP_WORKLOAD;

static void fetch_snapshot(
        struct snapshot *s, const char *objects, const char *denied, struct fetch_conf *conf)
{
        char url[URL_MAX];
        pid_t pid = start_server(objects, denied, url);
        const struct kube_conf kube = { .server = url };
        struct err e = {};

        *s = (struct snapshot)SNAPSHOT_INIT;
        conf->kube = &kube;
        conf->kinds = KINDS;
        conf->timeout_s = 20;
        ck_assert_msg(fetch_from_cluster(s, conf, &e) == 0, "%s", e.text);
        ck_assert_int_eq(kill(pid, SIGKILL), 0);
        ck_assert_int_eq(waitpid(pid, nullptr, 0), pid);
}

TEST(login_page_is_not_an_api_server)
{
        struct snapshot s = SNAPSHOT_INIT;
        char url[URL_MAX], want[URL_MAX + 128];
        pid_t pid = start_server("", "html", url);
        const struct kube_conf kube = { .server = url };
        const struct fetch_conf conf = { .kube = &kube, .kinds = KINDS, .timeout_s = 20 };
        struct err e = {};

        ck_assert_int_eq(fetch_from_cluster(&s, &conf, &e), ERR_MALFORMED);
        (void)snprintf(want, sizeof(want),
                "%s is not a Kubernetes API server. Check the server in the kubeconfig", url);
        ck_assert_str_eq(e.text, want);
        ck_assert_int_eq(kill(pid, SIGKILL), 0);
        ck_assert_int_eq(waitpid(pid, nullptr, 0), pid);
        snapshot_fini(&s);
}

/* The API server closes an HTTP/2 connection after it has rejected the credentials of one request. */
TEST(list_is_repeated_after_a_reset, .rows = 2)
{
        struct snapshot s = SNAPSHOT_INIT;
        char url[URL_MAX];
        pid_t pid = start_server("", _i ? "reset once" : "reset", url);
        const struct kube_conf kube = { .server = url };
        const struct fetch_conf conf = { .kube = &kube, .kinds = KINDS, .timeout_s = 20 };
        struct err e = {};

        ck_assert_int_eq(fetch_from_cluster(&s, &conf, &e), _i ? ERR_DENIED : -ECONNRESET);
        ck_assert_msg(strstr(e.text, _i ? "rejected the credentials" : "cannot reach"), "%s", e.text);
        ck_assert_int_eq(kill(pid, SIGKILL), 0);
        ck_assert_int_eq(waitpid(pid, nullptr, 0), pid);
        snapshot_fini(&s);
}

#define SERVICES_WEB \
        "---\napiVersion: v1\nkind: Service\nmetadata: {name: web, namespace: svc}\nspec: {type: ClusterIP}\n"
#define MISPLACED_POOL \
        "---\napiVersion: metallb.io/v1beta1\nkind: IPAddressPool\nmetadata: {name: a, namespace: default}\n" \
        "spec: {addresses: [10.0.0.0/24]}\n"

TEST(pools_in_other_namespaces_are_ignored)
{
        struct fetch_conf conf = {};
        struct snapshot s;

        fetch_snapshot(&s,
                MISPLACED_POOL POOL("lan", "addresses: [192.168.1.0/24]") NODE(META("n1"))
                        SERVICE("web", "", ""),
                "", &conf);
        ck_assert_str_eq(s.ns, "metallb-system");
        ck_assert_uint_eq(s.lists[SNAP_POOL].n, 1);
        ck_assert_uint_eq(s.misplaced[0].n, 1);
        snapshot_fini(&s);
}

/* "why svc/web" selects the Service in the namespace "svc" if that Service exists. */
TEST(namespace_named_svc_is_preferred, .rows = 2)
{
        struct fetch_conf conf = {
                .service_ns = "shop", .service_name = "web", .service_preferred_ns = "svc"
        };
        struct snapshot s;

        fetch_snapshot(&s, _i ? SERVICE("web", "", "") SERVICES_WEB : SERVICE("web", "", ""), "", &conf);
        ck_assert_int_eq(snapshot_find(&s, SNAP_SERVICE, "svc", "web") != nullptr, _i);
        ck_assert_int_eq(snapshot_find(&s, SNAP_SERVICE, "shop", "web") != nullptr, !_i);
        snapshot_fini(&s);
}

#define RUNS_AS(account) "serviceAccountName: " account ", containers: [{image: x/metallb}]"
#define LABELLED(name, component) \
        "metadata: {name: " name \
        ", namespace: metallb-system, labels: {app.kubernetes.io/component: " component "}}\n"
#define COMPONENTS \
        "---\napiVersion: v1\nkind: Pod\n" LABELLED("c", "controller") "spec: {" RUNS_AS( \
                "metallb-controller") "}\n---\napiVersion: apps/v1\nkind: DaemonSet\n" LABELLED("s", \
                "speaker") "spec: {template: {spec: {" RUNS_AS("metallb-speaker") "}}}\n"

enum { INSTALLED, NOT_INSTALLED, NO_COMPONENTS, N_CASES };

/* `check` sends its probes only if MetalLB is installed. The speaker has a DaemonSet but no Pod yet, so its
 * ServiceAccount must come from the DaemonSet. */
TEST(check_sends_rbac_and_admission_probes, .rows = N_CASES)
{
        struct cli_check_probes probes;
        struct fetch_conf conf = { .probes = &probes };
        struct snapshot s;

        fetch_snapshot(&s, _i == NO_COMPONENTS ? NODE(META("n1")) : NODE(META("n1")) COMPONENTS,
                _i == NOT_INSTALLED ? "early" : "", &conf);
        ck_assert_int_eq(s.lists[SNAP_POOL].state, _i == NOT_INSTALLED ? SNAP_NOT_SERVED : SNAP_KNOWN);
        ck_assert_int_eq(probes.dry_run_status, _i == NOT_INSTALLED ? -1 : 403);
        ck_assert_str_eq(probes.dry_run_message, _i == NOT_INSTALLED ? "" : "denied the request");
        for (size_t i = 0; i < CHECK_RBAC_N_RULES; i++) {
                bool deletes = strcmp(check_rbac_rules[i].verbs, "list watch create patch delete") == 0;
                unsigned verbs = 1;

                for (const char *v = check_rbac_rules[i].verbs; *v; v++)
                        verbs += *v == ' ';
                ck_assert_uint_eq(probes.permissions[i].known, _i ? 0 : (1u << verbs) - 1);
                ck_assert_uint_eq(probes.permissions[i].allowed, _i ? 0 : (1u << (verbs - deletes)) - 1);
        }
        snapshot_fini(&s);
}

static const struct {
        /* manager is nullptr if the field manager is not fetched or cannot be read. */
        const char *objects, *denied, *address, *manager;
} manager_cases[] = {
        { SERVICE_WRITTEN_BY("kube-vip", "ip: 192.168.1.240"), "", nullptr, "kube-vip" },
        { SERVICE_WRITTEN_BY("kube-vip", "ip: 192.168.1.240"), "", "192.168.1.240", "kube-vip" },
        { SERVICE_WRITTEN_BY("kube-vip", "ip: 192.168.1.240"), "", "192.168.1.241", nullptr },
        { SERVICE_WRITTEN_BY("kube-vip", "ip: 192.168.1.240") L2STATUS("n1"), "", nullptr, nullptr },
        { SERVICE_WRITTEN_BY("kube-vip", "ip: 192.168.1.240"), "/services/web", nullptr, nullptr },
};

TEST(status_manager_is_fetched_only_when_needed, .rows = ARRAY_LEN(manager_cases))
{
        const char *ip = manager_cases[_i].address;
        struct fetch_conf conf = {
                .address = ip, .service_ns = ip ? nullptr : "shop", .service_name = ip ? nullptr : "web"
        };
        const struct object *o;
        struct snapshot s;

        fetch_snapshot(&s, manager_cases[_i].objects, manager_cases[_i].denied, &conf);
        o = snapshot_find(&s, SNAP_STATUS_MANAGER, "shop", "web");
        ck_assert_int_eq(o != nullptr, manager_cases[_i].manager != nullptr);
        if (o)
                ck_assert_str_eq(snapshot_summary_of(o)->text, manager_cases[_i].manager);
        snapshot_fini(&s);
}

#define CONDITION(type, status, message) \
        "{type: metallb.io/" type ", status: '" status "', reason: R, message: '" message "'}"
#define STATUS_WITH(ip, conditions) \
        "status: {loadBalancer: {ingress: [" ip "]}, conditions: [" conditions "]}\n"
#define IP "{ip: 192.168.1.240}"

static const struct {
        const char *denied, *status, *lines;
} tenant_cases[] = {
        { "/nodes", STATUS_WITH("", CONDITION("IPAllocated", "False", "pool lan is full")),
                "pool lan is full\n" },
        { "/ipaddresspools",
                STATUS_WITH(IP,
                        CONDITION("IPAllocated", "True", "Assigned IP") ", " CONDITION(
                                "Announced", "True", "announced by node n1")),
                "192.168.1.240: announced by node n1\n  Assigned IP\n" },
        { "/nodes", STATUS_WITH(IP, CONDITION("Announced", "False", "no speaker")),
                "192.168.1.240: no speaker\n" },
        { "/nodes", STATUS_WITH(IP, ""),
                "192.168.1.240: the Service has no Announced condition. Ask a cluster administrator to run this command\n" },
        { "/nodes", STATUS_WITH(IP, CONDITION("IPAllocated", "True", "Assigned IP")),
                "192.168.1.240 is assigned; the controller does not report whether it is announced\n  Assigned IP\n" },
        { "/nodes", STATUS_WITH("{hostname: lb.example}", ""),
                "lb.example: the status contains a host name and no IP\n" },
        { "/nodes", "",
                "no external IP, and no condition on the Service gives the cause. Ask a cluster administrator to run this command\n" },
        { "/l2advertisements", "status: {}\nspec: {type: ClusterIP}\n",
                "not of type LoadBalancer, so it gets no external IP. Set spec.type to LoadBalancer\n" },
};

TEST(restricted_user_sees_service_conditions, .rows = ARRAY_LEN(tenant_cases))
{
        struct fetch_conf conf = { .service_ns = "shop", .service_name = "web" };
        CLEANUP(buf_fini) struct buf out = {}, all = {};
        struct cli_output p = { .buf = &out };
        struct snapshot s;
        struct model m;

        buf_adds(&all, "---\napiVersion: v1\nkind: Service\n" SHOP_META("web"));
        if (!strstr(tenant_cases[_i].status, "spec:"))
                buf_adds(&all, "spec: {type: LoadBalancer, clusterIP: 10.96.0.5, ports: [{port: 80}]}\n");
        buf_adds(&all, tenant_cases[_i].status);
        fetch_snapshot(&s, buf_str(&all), tenant_cases[_i].denied, &conf);
        ck_assert(s.conditions_only);
        ck_assert_int_eq(model_init(&m, &s), 0);
        p.arena = m.arena;
        ck_assert_int_eq(cli_cmd_why(&p, &m, "shop", "web", nullptr), 0);
        ck_assert_str_eq(buf_str(&out) + strlen("shop/web: "), tenant_cases[_i].lines);
        ck_assert_int_eq(cli_cmd_why(&p, &m, "shop", "other", nullptr), ERR_MISSING);
        model_fini(&m);
        snapshot_fini(&s);
}

/* A pending Service is normally compared with all other Services. If those may not be listed, the fetch
 * continues with a partial list. */
TEST(forbidden_service_list_gives_partial_snapshot)
{
        struct fetch_conf conf = { .service_ns = "shop", .service_name = "web" };
        struct snapshot s;

        fetch_snapshot(&s, SERVICE("web", "", "") SERVICES_WEB, "/v1/services", &conf);
        ck_assert(!s.conditions_only && s.lists[SNAP_SERVICE].partial && snapshot_knows(&s, SNAP_SERVICE));
        ck_assert_uint_eq(s.lists[SNAP_SERVICE].n, 1);
        snapshot_fini(&s);
}

#define SERVICE_OF_CLASS(annotations) \
        "---\napiVersion: v1\nkind: Service\nmetadata: {name: web, namespace: shop, annotations: {" annotations \
        "}}\nspec: {type: LoadBalancer, loadBalancerClass: x/y}\n"

/* `why` may receive its Service twice, and the Service may lose its IP in between. The earlier version is
 * freed, so the loadBalancerClass must not be taken from it. */
TEST(class_is_not_taken_from_a_replaced_service)
{
        struct fetch_conf conf = { .service_ns = "shop", .service_name = "web" };
        struct snapshot s;

        fetch_snapshot(&s, SERVICE_OF_CLASS("metallb.io/ip-allocated-from-pool: lan") SERVICE_OF_CLASS(""),
                "", &conf);
        ck_assert_str_eq(s.lb_class, "");
        ck_assert(s.class_unknown);
        snapshot_fini(&s);
}

/* ---- Bug reports ---- */

#define SECRET "hunter2"
#define LEAKY_META(name, ns) \
        "metadata: {name: " name ", namespace: " ns \
        ", labels: {component: speaker}, annotations: {kubectl.kubernetes.io/last-applied-configuration: " SECRET \
        "}}"
#define LEAKY_POD_SPEC \
        "{nodeName: n1, volumes: [{csi: {volumeAttributes: {a: " SECRET \
        "}}}], initContainers: [{args: [" SECRET "]}], containers: [" \
        "{name: sidecar, image: x, command: [sh, " SECRET "], args: [" SECRET ", -p" SECRET \
        ", --token, --" SECRET ", --key=" SECRET ", --key, " SECRET \
        "], livenessProbe: {httpGet: {httpHeaders: [{value: " SECRET "}]}}}, " \
        "{name: speaker, image: x, args: [--lb-class, a/b, --log-level=debug], env: [{name: METALLB_ML_SECRET_KEY, value: " SECRET \
        "}, {name: HTTPS_PROXY, value: 'http://u:" SECRET \
        "@p'}, {name: METALLB_ML_BIND_PORT, value: '7000'}]}]}"

/* These come before the DaemonSet of the speakers. Only the first one uses their port. */
#define HOST_PORT_USER(name, port) \
        "---\napiVersion: apps/v1\nkind: DaemonSet\nmetadata: {name: " name ", namespace: a}\n" \
        "spec: {template: {spec: {containers: [{ports: [{hostPort: " port "}]}]}}}\n"
static const char host_port_users[] = HOST_PORT_USER("clash", "7000") HOST_PORT_USER(SECRET, "7946");

static const char leaky_objects[] = "---\napiVersion: v1\nkind: Pod\n" LEAKY_META("s1",
        "metallb-system") "\nspec: " LEAKY_POD_SPEC
                          "\nstatus: {containerStatuses: [{name: speaker, restartCount: 1, lastState: {terminated: {message: " SECRET
                          "}}}]}\n"
                          "---\napiVersion: apps/v1\nkind: DaemonSet\n" LEAKY_META(
                                  "s", "metallb-system") "\nspec: {template: {" LEAKY_META("s",
                                  "x") ", spec: " LEAKY_POD_SPEC "}}\n"
                                       "---\napiVersion: apps/v1\nkind: DaemonSet\nmetadata: {name: " SECRET
                                       ", namespace: shop}\n"
                                       "---\napiVersion: v1\nkind: Pod\nmetadata: {name: " SECRET
                                       ", namespace: metallb-system}\n"
                                       "---\napiVersion: v1\nkind: Service\nmetadata: {name: " SECRET
                                       ", namespace: shop}\n"
                                       "---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: kube-proxy, namespace: kube-system}\ndata: {kubeconfig.conf: " SECRET
                                       ", config.conf: '{mode: ipvs, token: " SECRET "}'}\n"
                                       "---\napiVersion: admissionregistration.k8s.io/v1\nkind: ValidatingWebhookConfiguration\nmetadata: {name: hook}\n"
                                       "webhooks: [{clientConfig: {url: " SECRET
                                       "}}, {clientConfig: {service: {namespace: metallb-system, name: w}}}]\n";

/* Writes a bug report of the fixture cluster and leaky_objects, and reads the file into @archive. */
static void make_bug_report(struct buf *archive, struct buf *summary, const char *denied)
{
        CLEANUP(buf_fini) struct buf objects = {};
        char dir[] = "/tmp/check_cli_fetch.XXXXXX", path[64], url[URL_MAX], chunk[65536];
        const struct kube_conf kube = { .server = url };
        const struct bug_report_conf conf = {
                .kube = &kube, .path = path, .now_s = 1800000000, .timeout_s = 20
        };
        struct err e = {};
        pid_t pid;
        FILE *f;

        buf_addf(&objects, "%s%s%s%s", base_cluster, base_speakers, host_port_users, leaky_objects);
        pid = start_server(buf_str(&objects), denied, url);
        ck_assert_ptr_nonnull(mkdtemp(dir));
        (void)snprintf(path, sizeof(path), "%s/report.tar", dir);
        ck_assert_msg(bug_report_write(summary, &conf, &e) == 0, "%s", e.text);
        ck_assert_int_eq(bug_report_write(summary, &conf, &e), -EEXIST);
        ck_assert(kill(pid, SIGKILL) == 0 && waitpid(pid, nullptr, 0) == pid);
        f = fopen(path, "r");
        ck_assert_ptr_nonnull(f);
        for (size_t n; (n = fread(chunk, 1, sizeof(chunk), f)) > 0;)
                buf_add(archive, chunk, n);
        ck_assert(fclose(f) == 0 && unlink(path) == 0 && rmdir(dir) == 0);
}

static bool contains(const struct buf *archive, const char *text)
{
        return memmem(buf_str(archive), archive->len, text, strlen(text)) != nullptr;
}

TEST(bug_report_has_everything_but_secrets)
{
        static const char *const wanted[] = { "v1.99.0", "\"--lb-class\",\"a/b\",\"--log-level=debug\"",
                "--key=REDACTED", "\"value\":\"7000\"", "\"name\":\"clash\"", "HTTPS_PROXY",
                "{\\\"mode\\\":\\\"ipvs\\\"}", "node-reports/n2.json", "true&container=speaker",
                "previous=true&container=speaker", "\"hook\"" };
        CLEANUP(buf_fini) struct buf archive = {}, summary = {};
        struct snapshot s = SNAPSHOT_INIT;

        make_bug_report(&archive, &summary, "");
        ck_assert(!contains(&archive, SECRET) && !contains(&archive, "container=sidecar"));
        for (size_t i = 0; i < ARRAY_LEN(wanted); i++)
                ck_assert_msg(contains(&archive, wanted[i]), "%s", wanted[i]);
        ck_assert_msg(
                strstr(buf_str(&summary), "missing: log of s1: only the end fits"), "%s", buf_str(&summary));
        ck_assert_uint_lt(archive.len, 2 * BUG_REPORT_LOG_MAX + 65536);
        ck_assert_int_eq(bug_report_read(&s, archive.p, archive.len, nullptr), 0);
        ck_assert_str_eq(s.ns, "metallb-system");
        ck_assert(s.now_s == 1800000000 && s.lists[SNAP_NODE].n == 2 && s.lists[SNAP_POD].n == 1 &&
                s.lists[SNAP_WORKLOAD].n == 2 && s.lists[SNAP_ENDPOINTSLICE].n == 1);
        snapshot_fini(&s);
}

TEST(bug_report_names_denied_parts, .rows = 2)
{
        CLEANUP(buf_fini) struct buf archive = {}, summary = {};
        struct snapshot s = SNAPSHOT_INIT;

        make_bug_report(&archive, &summary, _i ? "/log" : "/pods");
        ck_assert_msg(strstr(buf_str(&summary),
                              _i ? "\nmissing: logs: forbidden\n" : "\nmissing: pods: forbidden\n"),
                "%s", buf_str(&summary));
        ck_assert_int_eq(bug_report_read(&s, archive.p, archive.len, nullptr), 0);
        ck_assert_int_eq(s.lists[SNAP_POD].state, _i ? SNAP_KNOWN : SNAP_DENIED);
        ck_assert_uint_eq(s.lists[SNAP_POOL].n, 1);
        snapshot_fini(&s);
}

static const struct {
        const char *name, *content;
        size_t copies, cut, corrupt_at;
        const char *message;
} bad_archives[] = {
        { "report.json", "{\"format\":1}", 1, 2 * TAR_BLOCK, 0, "is truncated" },
        { "report.json", "{\"format\":1}", 1, 3 * TAR_BLOCK - 5, 0, "is truncated" },
        { "report.json", "{\"format\":1}", 1, 0, 3, "is corrupt at byte 0" },
        { "report.json", "{\"format\":2}", 1, 0, 0, "unknown format" },
        { "objects/nodes.json", "{", 1, 0, 0, "objects/nodes.json is not valid JSON" },
        { "other", "", 1, 0, 0, "has no metallb-bug-report/report.json" },
        { "other", "", TAR_ENTRIES_MAX + 1, 0, 0, "more than 20000 entries" },
};

TEST(bad_archives_are_rejected, .rows = ARRAY_LEN(bad_archives))
{
        CLEANUP(buf_fini) struct buf archive = {};
        struct snapshot s = SNAPSHOT_INIT;
        struct err e = {};

        for (size_t i = 0; i < bad_archives[_i].copies; i++)
                tar_add(&archive, BUG_REPORT_DIR, bad_archives[_i].name, bad_archives[_i].content,
                        strlen(bad_archives[_i].content), 0);
        tar_end(&archive);
        if (bad_archives[_i].corrupt_at > 0)
                archive.p[bad_archives[_i].corrupt_at]++;
        ck_assert_int_lt(bug_report_read(&s, archive.p, archive.len - bad_archives[_i].cut, &e), 0);
        ck_assert_msg(strstr(e.text, bad_archives[_i].message), "%s", e.text);
        snapshot_fini(&s);
}

TEST(bad_entry_is_named_in_full, .rows = 2)
{
        CLEANUP(buf_fini)
        struct buf archive = {}, dir = {}, content = {}, message = {}, want = {};
        struct snapshot s = SNAPSHOT_INIT;
        struct err e = { .whole = &message };

        buf_addf(&dir, "%0120d/" BUG_REPORT_DIR, 0);
        for (int depth = 0; depth <= 5000 * _i; depth++)
                buf_addc(&content, '[');
        tar_add(&archive, dir.p, "objects/nodes.json", content.p, content.len, 0);
        tar_end(&archive);
        ck_assert_int_lt(bug_report_read(&s, archive.p, archive.len, &e), 0);
        buf_addf(&want, "%s/objects/nodes.json is %s", dir.p, _i ? "larger than" : "not valid JSON");
        ck_assert_msg(strstr(err_message(&e), want.p), "%s", err_message(&e));
        snapshot_fini(&s);
}

UNIT_MAIN();
