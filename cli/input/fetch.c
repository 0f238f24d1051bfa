/* SPDX-License-Identifier: Apache-2.0 */
/* Reads one snapshot from the API server. The requests are sent in rounds, and the requests of one round run
 * concurrently over one connection. The target Service is the one given to `why`. The rounds fetch:
 * - the target Service in fetch_conf.service_preferred_ns, if that is set;
 * - the lists of all requested kinds except LATE_KINDS;
 * - all other Services, if the target allows sharing, lacks an IP that it requested, or has lately lost one;
 * - Pods, once the install namespace is known, and all EndpointSlices if the target shares an IP;
 * - ServiceBGPStatuses and the ConfigMap bgpextras;
 * - the field manager (metadata.managedFields) that wrote the status of the target, or of the Services with
 *   the IP given to `who`, if they have an IP but are not announced;
 * - for `check`, the probes: SubjectAccessReviews, and a dry run that tests the admission webhook.
 *
 * If the install namespace is not yet known and the user may not list a MetalLB kind in all namespaces, the
 * list is retried in namespace_fallback(). */
#include "cli/input/fetch.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/api/annotation.h"
#include "common/api/field_mask.h"
#include "common/api/misc.h"
#include "common/api/service.h"
#include "common/base/alloc.h"
#include "common/diagnose/announcement.h"
#include "common/diagnose/foreign_lb.h"
#include "common/diagnose/namespace.h"
#include "common/diagnose/pods.h"
#include "common/election/spread_group.h"
#include "common/ipam/plan.h"
#include "common/ipam/reclaim/target.h"
#include "common/kube/kube.h"
#include "common/kube/stream.h"

/* Maximum number of Services on one shared IP whose field manager is fetched. */
constexpr int STATUS_MANAGERS_MAX = 8;
constexpr unsigned OBJECT_MAX = 2 << 20; /* Maximum size of one object's JSON, in bytes. */
/* The kinds whose requests depend on the other lists. */
constexpr unsigned LATE_KINDS = 1u << SNAP_POD | 1u << SNAP_BGPSTATUS | 1u << SNAP_BGP_EXTRAS;
/* There is a ServiceBGPStatus for each Service and node. If there may be more than this, listing them would take
 * longer than everything else, and the diagnosis relies on the configuration and the sessions alone. */
constexpr int BGP_STATUSES_MAX = 20000;
constexpr int RESETS_MAX = 5; /* A list is repeated this many times if its connection is reset. */

struct fetch_state;

struct fetch_list { /* One list request. */
        struct fetch_state *fetch;
        enum snapshot_kind kind;
        struct stream *stream;
        char *path; /* While the request is in flight, and until the first byte of a list has arrived. */
        unsigned n_resets;
        bool narrowed; /* The cluster-wide list was forbidden, and this is the retry in one namespace. */
};

struct fetch_access_review { /* One SubjectAccessReview, for one verb of one RBAC rule. */
        struct fetch_state *fetch;
        size_t rule;
        unsigned verb;
};

constexpr int VERBS_MAX = 5; /* Maximum number of verbs in one of check_rbac_rules[]. */

struct fetch_state {
        const struct fetch_conf *conf;
        struct snapshot *snap;
        struct err *e;
        uv_loop_t loop;
        uv_timer_t timer;
        struct kube *kube;
        struct fetch_list lists[SNAP_KINDS + 1]; /* One per kind. The last entry is for Deployments. */
        const char *service_ns; /* Namespace of the target Service. */
        struct fetch_access_review reviews[CHECK_RBAC_N_PROBES][VERBS_MAX];
        size_t n_in_flight; /* Requests that were sent and have not completed. */
        size_t next_round; /* Index of the next round to start. */
        int result; /* The first error that ended the fetch, or 0. */
        bool closing;
};

static void advance(struct fetch_state *f);

static void on_kube_closed(void *)
{
        /* Nothing to do: the event loop exits once the client is closed. */
}

static void finish(struct fetch_state *f, int code)
{
        if (f->result == 0)
                f->result = code;
        if (f->closing)
                return;
        f->closing = true;
        uv_close((uv_handle_t *)&f->timer, nullptr);
        kube_close(f->kube, on_kube_closed, nullptr);
}

/* ---- List requests ---- */

static int on_object(void *ctx, const char *bytes, size_t len, bool truncated)
{
        CLEANUP(json_deletep) cJSON *json = nullptr;
        struct fetch_list *list = ctx;
        struct object *o;
        int r = truncated ? ERR_TOO_BIG : json_parse(&json, bytes, len);

        if (r == 0)
                r = snapshot_types[list->kind].decode(&o, json);
        if (r == 0)
                snapshot_add(list->fetch->snap, list->kind, o);
        else
                list->fetch->snap->n_undecodable++;
        return 0;
}

static int on_data(void *ctx, const char *bytes, size_t len)
{
        struct fetch_list *list = ctx;

        if (len == 0)
                return 0;
        free(TAKE(list->path)); /* A repeated request would add the objects again. */
        return stream_write(list->stream, bytes, len);
}

static void set_list_error(struct snapshot_list *l, enum snapshot_list_state state, const char *message)
{
        size_t n = MIN(strlen(message), sizeof(l->error) - 1);

        l->state = state;
        memcpy(l->error, message, n);
        l->error[n] = '\0';
}

static int request_list(struct fetch_state *f, enum snapshot_kind kind, const char *ns, bool narrowed);

/* Retries a forbidden cluster-wide list of a MetalLB kind in the default install namespace. Returns true if
 * the retry was sent. */
static bool retry_in_default_namespace(struct fetch_list *list)
{
        struct fetch_state *f = list->fetch;

        if (!snapshot_types[list->kind].is_metallb || f->snap->ns[0] != '\0' || list->narrowed)
                return false;
        return request_list(f, list->kind, namespace_fallback(f->snap), true) == 0;
}

static int send_list_request(struct fetch_state *f, struct fetch_list *list, const char *path);

/* The API server closes the connection when it rejects the credentials, and the reset can overtake that
 * response. Returns true if the request for @path, which may be nullptr, was sent again. */
static bool retry_after_reset(struct fetch_list *list, const char *path, int code)
{
        const bool may_repeat = code == -ECONNRESET && path && list->n_resets++ < RESETS_MAX;

        return may_repeat && send_list_request(list->fetch, list, path) == 0;
}

static void handle_denial(struct fetch_list *list, const char *error)
{
        struct snapshot_list *l = &list->fetch->snap->lists[list->kind];
        /* The user may read the target Service but may not list all Services, so continue without the others. */
        const bool has_target = list->kind == SNAP_SERVICE && l->n > 0;

        if (has_target)
                l->partial = true;
        else if (!retry_in_default_namespace(list))
                set_list_error(l, SNAP_DENIED, error);
}

static void on_list(void *ctx, const struct kube_response *res)
{
        struct fetch_list *list = ctx;
        struct fetch_state *f = list->fetch;
        struct snapshot_list *l = &f->snap->lists[list->kind];
        CLEANUP(freep) char *path = TAKE(list->path);
        int r = kube_response_code(res);

        assert(f->n_in_flight > 0);
        f->n_in_flight--;
        if (r == 0)
                r = stream_end(list->stream);
        list->stream = stream_free(list->stream);
        if (f->closing)
                return;
        if (retry_after_reset(list, path, r))
                return;
        if (r == 0)
                l->state = SNAP_KNOWN;
        else if (r == ERR_UNAUTHENTICATED)
                return finish(f,
                        err_set(f->e, ERR_DENIED, "the API server at %s rejected the credentials: %s",
                                kube_server(f->kube), res->error));
        else if (r == ERR_DENIED)
                handle_denial(list, res->error);
        else if (r == ERR_MISSING)
                set_list_error(l, SNAP_NOT_SERVED, res->error);
        else if (r == ERR_MALFORMED) /* The response is probably a proxy's error page or a login page. */
                return finish(f,
                        err_set(f->e, r,
                                "%s is not a Kubernetes API server. Check the server in the kubeconfig%s",
                                kube_server(f->kube), kube_proxy_note(f->kube)));
        else if (res->status == 0)
                return finish(f,
                        err_set(f->e, r, "cannot reach the API server at %s: %s", kube_server(f->kube),
                                res->error[0] ? res->error : err_name(r)));
        else
                set_list_error(l, SNAP_FAILED, res->error[0] ? res->error : err_name(r));
        advance(f);
}

static int send_list_request(struct fetch_state *f, struct fetch_list *list, const char *path)
{
        struct kube_call call = { .method = "GET",
                .path = path,
                .stream = true,
                .on_data = on_data,
                .on_done = on_list,
                .ctx = list };
        int r;

        list->stream = stream_new(STREAM_LIST, OBJECT_MAX, on_object, list);
        stream_set_mask(list->stream, field_mask_of(snapshot_types[list->kind].api));
        r = kube_send(f->kube, nullptr, &call);
        if (r < 0) {
                list->stream = stream_free(list->stream);
                return r;
        }
        list->path = xstrdup(path);
        f->n_in_flight++;
        return 0;
}

static void add_query(struct buf *b, const char *text, const char *value)
{
        buf_addc(b, strchr(buf_str(b), '?') ? '&' : '?');
        buf_adds(b, text);
        buf_add_url(b, value);
}

/* Starts listing @kind in @ns, or in all namespaces if @ns is nullptr. The configuration and Services are
 * read consistently. The large derived lists (EndpointSlices, status objects, Events) come from the API
 * server's cache (resourceVersion=0) and may be slightly stale, because a consistent read of ten thousand
 * custom resources takes the server seconds. */
static int request_list(struct fetch_state *f, enum snapshot_kind kind, const char *ns, bool narrowed)
{
        const struct resource_type *t = snapshot_types[kind].api;
        CLEANUP(buf_fini) struct buf b = {};
        struct fetch_list *list = &f->lists[kind];
        bool is_status = kind == SNAP_L2STATUS || kind == SNAP_BGPSTATUS;

        assert(!list->stream); /* At most one request per kind is in flight. */
        *list = (struct fetch_list){ .fetch = f, .kind = kind, .narrowed = narrowed };
        kube_resource_path(&b, t, ns, nullptr, nullptr);
        if (kind == SNAP_SERVICE && ns && f->conf->service_name)
                add_query(&b, "fieldSelector=metadata.name%3D", f->conf->service_name);
        if (kind == SNAP_ENDPOINTSLICE || is_status || kind == SNAP_EVENT)
                add_query(&b, "resourceVersion=0", "");
        if (kind == SNAP_EVENT && !f->conf->service_name)
                add_query(&b, "fieldSelector=involvedObject.kind%3DService", "");
        else if (kind == SNAP_EVENT)
                add_query(&b, "fieldSelector=involvedObject.kind%3DService,involvedObject.name%3D",
                        f->conf->service_name);
        if (kind == SNAP_ENDPOINTSLICE && ns)
                add_query(&b, "labelSelector=kubernetes.io%2Fservice-name%3D", f->conf->service_name);
        if (is_status && f->conf->service_name) {
                add_query(&b, "labelSelector=metallb.io%2Fservice-name%3D", f->conf->service_name);
                buf_adds(&b, ",metallb.io%2Fservice-namespace%3D");
                buf_add_url(&b, f->service_ns);
        }
        return send_list_request(f, list, buf_str(&b));
}

/* Lists Deployments. They are stored in SNAP_WORKLOAD together with the DaemonSets. */
static int request_deployments(struct fetch_state *f)
{
        struct fetch_list *list = &f->lists[SNAP_KINDS];
        CLEANUP(buf_fini) struct buf b = {};

        *list = (struct fetch_list){ .fetch = f, .kind = SNAP_WORKLOAD };
        kube_path(&b, "apps", "v1", nullptr, "deployments", nullptr, nullptr);
        return send_list_request(f, list, buf_str(&b));
}

/* ---- RBAC probes ---- */

static void on_review(void *ctx, const struct kube_response *res)
{
        CLEANUP(json_deletep) cJSON *json = nullptr;
        struct fetch_access_review *v = ctx;
        struct fetch_state *f = v->fetch;

        assert(f->n_in_flight > 0);
        f->n_in_flight--;
        if (f->closing)
                return;
        if (kube_response_code(res) == 0 && json_parse(&json, res->body, res->len) == 0) {
                bool allowed = false;

                /* A review without the "allowed" field counts as denied. */
                (void)json_bool(json_at(json, "status"), "allowed", &allowed);
                f->conf->probes->permissions[v->rule].known |= 1u << v->verb;
                f->conf->probes->permissions[v->rule].allowed |= (unsigned)allowed << v->verb;
        }
        advance(f);
}

static bool is_component(const struct pod *p, const char *component)
{
        return p->service_account[0] != '\0' &&
                (component[0] == 's' ? pods_is_speaker(p) : pods_is_controller(p));
}

/* Returns the ServiceAccount of @component from its Pods or, if there are none, from its Deployment or
 * DaemonSet. Returns nullptr if it is unknown. The name cannot be assumed, because it depends on the chart
 * and the release. */
static const char *find_service_account(const struct snapshot *s, const char *component)
{
        SNAPSHOT_FOREACH (o, s, SNAP_POD)
                if (is_component(pod_of(o), component))
                        return pod_of(o)->service_account;
        SNAPSHOT_FOREACH (o, s, SNAP_WORKLOAD) {
                const struct pod p = { .meta = *o,
                        .service_account = snapshot_summary_of(o)->service_account,
                        .image = snapshot_summary_of(o)->text };

                if (strcmp(o->ns, s->ns) == 0 && is_component(&p, component))
                        return p.service_account;
        }
        return nullptr;
}

static int request_access_review(struct fetch_state *f, struct fetch_access_review *v, const char *account)
{
        CLEANUP(buf_fini) struct buf b = {};
        const struct check_rbac_rule *rule = &check_rbac_rules[v->rule];
        const char *sub = strchr(rule->resource, '/'), *verb;
        struct kube_call call = { .method = "POST",
                .path = "/apis/authorization.k8s.io/v1/subjectaccessreviews",
                .on_done = on_review,
                .ctx = v };
        size_t len;
        int r;

        verb = check_rbac_verb(rule, v->verb, &len);

        buf_adds(&b,
                "{\"apiVersion\":\"authorization.k8s.io/v1\",\"kind\":\"SubjectAccessReview\",\"spec\":{"
                "\"user\":\"system:serviceaccount:");
        buf_addf(&b, "%s:%s\",\"resourceAttributes\":{\"verb\":", f->snap->ns, account);
        buf_add_json_n(&b, verb, len);
        buf_adds(&b, ",\"group\":");
        buf_add_json(&b, rule->group);
        buf_adds(&b, ",\"resource\":");
        buf_add_json_n(&b, rule->resource, sub ? (size_t)(sub - rule->resource) : strlen(rule->resource));
        if (sub) {
                buf_adds(&b, ",\"subresource\":");
                buf_add_json(&b, sub + 1);
        }
        if (rule->name) {
                buf_adds(&b, ",\"name\":");
                buf_add_json(&b, rule->name);
        }
        if (rule->namespaced) {
                buf_adds(&b, ",\"namespace\":");
                buf_add_json(&b, f->snap->ns);
        }
        buf_adds(&b, "}}}");
        call.body = b.p;
        call.body_len = b.len;
        r = kube_send(f->kube, nullptr, &call);
        f->n_in_flight += r == 0;
        return r;
}

/* ---- Admission probe ---- */

/* Longer than the API server's default wait for a webhook, 10 s, and shorter than the default of --timeout. */
constexpr int DRY_RUN_TIMEOUT_MS = 12000;

static void on_dry_run(void *ctx, const struct kube_response *res)
{
        struct fetch_state *f = ctx;
        CLEANUP(json_deletep) cJSON *status = nullptr;
        const char *message = res->error;

        assert(f->n_in_flight > 0);
        f->n_in_flight--;
        if (f->closing)
                return;
        f->conf->probes->dry_run_status = res->status;
        /* res->error has only the start of a long message, and the cause is at its end. */
        if (json_parse(&status, res->body, res->len) == 0)
                message = json_str_at(status, "message", message);
        /* A message that is too long is truncated. */
        (void)snprintf(
                f->conf->probes->dry_run_message, sizeof(f->conf->probes->dry_run_message), "%s", message);
        advance(f);
}

/* Creates a pool with a reversed range as a dry run. The CRD schema accepts such a pool, but a working
 * webhook must reject it. */
static int dry_run_invalid_pool(struct fetch_state *f)
{
        CLEANUP(buf_fini) struct buf path = {}, body = {};
        struct kube_call call = {
                .method = "POST", .timeout_ms = DRY_RUN_TIMEOUT_MS, .on_done = on_dry_run, .ctx = f
        };
        int r;

        kube_path(&path, "metallb.io", "v1beta1", f->snap->ns, "ipaddresspools", nullptr, nullptr);
        buf_adds(&path, "?dryRun=All");
        buf_adds(&body,
                "{\"apiVersion\":\"metallb.io/v1beta1\",\"kind\":\"IPAddressPool\",\"metadata\":{\"name\":"
                "\"invalid-on-purpose\",\"namespace\":");
        buf_add_json(&body, f->snap->ns);
        buf_adds(&body, "},\"spec\":{\"addresses\":[\"198.51.100.9-198.51.100.1\"]}}");
        call.path = buf_str(&path);
        call.body = buf_str(&body);
        call.body_len = body.len;
        r = kube_send(f->kube, nullptr, &call);
        f->n_in_flight += r == 0;
        return r;
}

/* ---- The target Service ---- */

static const struct service *target_service(const struct fetch_state *f)
{
        const struct snapshot_list *l = &f->snap->lists[SNAP_SERVICE];

        for (size_t i = 0; f->conf->service_name && i < l->n; i++)
                if (strcmp(l->v[i]->name, f->conf->service_name) == 0 &&
                        strcmp(l->v[i]->ns, f->service_ns) == 0)
                        return service_of(l->v[i]);
        return nullptr;
}

/* Returns true if the controller reports that the Service has the IPs it requested, and the Service neither
 * allows sharing nor is in a spread group. Such a Service can be diagnosed from itself and the pools, without fetching other
 * Services. */
static bool is_fully_allocated(const struct service *v)
{
        const struct condition *c = condition_get(&v->conditions, PLAN_CONDITION);

        return !v->is_load_balancer ||
                (v->n_ingress > 0 && c && strcmp(c->status, "True") == 0 &&
                        !annotation_get(&v->meta, REQUEST_SHARE_SUFFIX) && !spread_group_name(v));
}

/* Returns true if another Service has one of the target's IPs. The endpoints of that Service then affect the
 * election too. */
static bool target_shares_ip(const struct fetch_state *f)
{
        const struct snapshot_list *l = &f->snap->lists[SNAP_SERVICE];
        const struct service *target = target_service(f);

        for (size_t i = 0; target && i < l->n; i++)
                for (size_t k = 0; k < service_of(l->v[i])->n_ingress; k++)
                        for (size_t m = 0; m < target->n_ingress; m++)
                                if ((strcmp(l->v[i]->name, target->meta.name) != 0 ||
                                            strcmp(l->v[i]->ns, target->meta.ns) != 0) &&
                                        strcmp(service_of(l->v[i])->ingress[k].ip, target->ingress[m].ip) ==
                                                0)
                                        return true;
        return false;
}

/* ---- Field managers of unannounced Services (decoded lists do not include them) ---- */

static void on_service(void *ctx, const struct kube_response *res)
{
        CLEANUP(json_deletep) cJSON *json = nullptr;
        struct fetch_state *f = ctx;
        struct object *o;
        int r = kube_response_code(res);

        assert(f->n_in_flight > 0);
        f->n_in_flight--;
        if (f->closing)
                return;
        if (r == 0)
                r = json_parse(&json, res->body, res->len);
        if (r == 0)
                r = snapshot_decode_status_manager(&o, json);
        if (r == 0) /* After an error the field manager just stays unknown. */
                snapshot_add(f->snap, SNAP_STATUS_MANAGER, o);
        advance(f);
}

static int request_service(struct fetch_state *f, const struct object *o)
{
        CLEANUP(buf_fini) struct buf b = {};
        struct kube_call call = { .method = "GET", .on_done = on_service, .ctx = f };
        int r;

        kube_path(&b, "", "v1", o->ns, "services", o->name, nullptr);
        call.path = buf_str(&b);
        r = kube_send(f->kube, nullptr, &call);
        f->n_in_flight += r == 0;
        return r;
}

static int round_status_managers(struct fetch_state *f)
{
        const struct snapshot_list *l = &f->snap->lists[SNAP_SERVICE];
        const struct service *target = target_service(f);
        struct ip ip;
        bool by_ip = f->conf->address && ip_parse(&ip, f->conf->address) == 0;
        int r = 0;

        for (size_t i = 0, n = 0; i < l->n && r == 0 && n < STATUS_MANAGERS_MAX; i++) {
                const struct service *s = service_of(l->v[i]);

                if (s != target && !(by_ip && service_find_ingress(s->ingress, s->n_ingress, &ip)))
                        continue;
                /* announcement_is_reported() scans all status objects, so it is called last. */
                if (s->n_ingress == 0 || announcement_is_reported(f->snap, l->v[i]))
                        continue;
                r = request_service(f, l->v[i]);
                n++;
        }
        return r;
}

/* ---- Rounds ---- */

/* In "svc/web", "svc" is normally kubectl's resource type but may also be a namespace. This round looks for
 * the Service in that namespace. */
static int round_preferred_namespace(struct fetch_state *f)
{
        const char *ns = f->conf->service_preferred_ns;

        return ns ? request_list(f, SNAP_SERVICE, ns, false) : 0;
}

/* Returns the namespace in which to list @kind, or nullptr for all. */
static const char *list_namespace(const struct fetch_state *f, enum snapshot_kind kind)
{
        if (snapshot_types[kind].is_metallb && f->snap->ns[0] != '\0')
                return f->snap->ns;
        switch (kind) {
        case SNAP_EVENT:
        case SNAP_ENDPOINTSLICE:
        case SNAP_SERVICE: return f->service_ns;
        case SNAP_CONFIGMAP: return "kube-system";
        default: return nullptr;
        }
}

static int round_lists(struct fetch_state *f)
{
        int r = 0;

        if (f->conf->service_preferred_ns && f->snap->lists[SNAP_SERVICE].n > 0)
                f->service_ns = f->conf->service_preferred_ns;
        for (size_t k = 0; k < SNAP_KINDS && r == 0; k++)
                if (f->conf->kinds & ~LATE_KINDS & (1u << k))
                        r = request_list(f, k, list_namespace(f, k), false);
        if (r == 0 && (f->conf->kinds & (1u << SNAP_WORKLOAD)))
                r = request_deployments(f);
        return r;
}

static int round_other_services(struct fetch_state *f)
{
        const struct service *target = target_service(f);
        const bool needs_others = target &&
                (!is_fully_allocated(target) ||
                        reclaim_has_loss(target, reclaim_recent_period(f->snap->now_s)));

        f->snap->lists[SNAP_SERVICE].single_service = target && !needs_others;
        return needs_others ? request_list(f, SNAP_SERVICE, nullptr, false) : 0;
}

static int round_pods_and_endpoints(struct fetch_state *f)
{
        int r = target_shares_ip(f) ? request_list(f, SNAP_ENDPOINTSLICE, nullptr, false) : 0;

        if (f->snap->ns[0] == '\0')
                namespace_set(f->snap, namespace_detect(f->snap));
        if (r == 0 && (f->conf->kinds & (1u << SNAP_POD)))
                r = request_list(f, SNAP_POD, f->snap->ns, false);
        return r;
}

static bool needs_bgp_statuses(const struct fetch_state *f)
{
        uint64_t n_services = 0;

        if (!(f->conf->kinds & (1u << SNAP_BGPSTATUS)))
                return false;
        if (!snapshot_uses_bgp(f->snap))
                return false;
        if (f->conf->service_name)
                return true;
        SNAPSHOT_FOREACH (o, f->snap, SNAP_SERVICE)
                n_services += service_of(o)->n_ingress > 0;
        return n_services * f->snap->lists[SNAP_NODE].n <= BGP_STATUSES_MAX;
}

static int round_bgp_statuses(struct fetch_state *f)
{
        return needs_bgp_statuses(f) ? request_list(f, SNAP_BGPSTATUS, f->snap->ns, false) : 0;
}

static int round_bgp_extras(struct fetch_state *f)
{
        struct fetch_list *list = &f->lists[SNAP_BGP_EXTRAS];
        CLEANUP(buf_fini) struct buf b = {};

        if (!(f->conf->kinds & (1u << SNAP_BGP_EXTRAS)))
                return 0;
        *list = (struct fetch_list){ .fetch = f, .kind = SNAP_BGP_EXTRAS };
        kube_resource_path(&b, &resource_config_maps, f->snap->ns, nullptr, nullptr);
        add_query(&b, "fieldSelector=metadata.name%3D", SNAPSHOT_BGP_EXTRAS);
        return send_list_request(f, list, buf_str(&b));
}

/* Sends the probes of `check`. This round is last because it needs the ServiceAccounts from the Pod and
 * workload lists. */
static int round_probes(struct fetch_state *f)
{
        size_t len;
        int r;

        if (!f->conf->probes || f->snap->lists[SNAP_POOL].state != SNAP_KNOWN)
                return 0;
        r = dry_run_invalid_pool(f);
        for (size_t i = 0; i < CHECK_RBAC_N_PROBES; i++) {
                const char *account = find_service_account(f->snap, check_rbac_rules[i].component);

                for (unsigned k = 0; r == 0 && account && check_rbac_verb(&check_rbac_rules[i], k, &len);
                        k++) {
                        assert(k < VERBS_MAX);
                        f->reviews[i][k] = (struct fetch_access_review){ f, i, k };
                        r = request_access_review(f, &f->reviews[i][k], account);
                }
        }
        return r;
}

/* Starts the next round once all requests of the current round have completed. Ends the fetch after the last
 * round or after an error. */
static void advance(struct fetch_state *f)
{
        static int (*const rounds[])(struct fetch_state *f) = { round_preferred_namespace, round_lists,
                round_other_services, round_pods_and_endpoints, round_bgp_statuses, round_bgp_extras,
                round_status_managers, round_probes };
        int r = 0;

        while (r == 0 && f->n_in_flight == 0 && f->next_round < ARRAY_LEN(rounds) && !f->closing)
                r = rounds[f->next_round++](f);
        if (!f->closing && (r < 0 || f->n_in_flight == 0))
                finish(f, r);
}

static void on_timeout(uv_timer_t *t)
{
        struct fetch_state *f = container_of(t, struct fetch_state, timer);

        finish(f,
                err_set(f->e, -ETIMEDOUT,
                        "the API server at %s did not respond within %u s (see --timeout)%s",
                        kube_server(f->kube), f->conf->timeout_s, kube_proxy_note(f->kube)));
}

/* Returns true if RBAC lets the user read the Service but not the pools, L2Advertisements or Nodes. `why`
 * then prints the conditions that the controller wrote on the Service. */
static bool use_conditions_only(const struct snapshot *s, const struct fetch_conf *conf)
{
        static const enum snapshot_kind needed[] = { SNAP_POOL, SNAP_L2ADV, SNAP_NODE };
        bool any = false;

        for (size_t i = 0; i < ARRAY_LEN(needed); i++)
                any |= s->lists[needed[i]].state == SNAP_DENIED;
        return any && conf->service_name && snapshot_knows(s, SNAP_SERVICE);
}

/* Fails if a list that the command cannot work without is unavailable. @allow_not_installed accepts missing
 * CRDs, so that `check` can run before the installation. */
static int check_required_lists(
        const struct snapshot *s, unsigned kinds, bool allow_not_installed, struct err *e)
{
        static const enum snapshot_kind required[] = { SNAP_POOL, SNAP_L2ADV, SNAP_SERVICE, SNAP_NODE };

        for (size_t i = 0; i < ARRAY_LEN(required); i++) {
                const struct snapshot_list *l = &s->lists[required[i]];

                if (!(kinds & (1u << required[i])) || l->state == SNAP_KNOWN ||
                        (allow_not_installed && l->state == SNAP_NOT_SERVED) ||
                        (s->conditions_only && l->state == SNAP_DENIED))
                        continue;
                if (l->state == SNAP_DENIED)
                        return err_set(e, ERR_DENIED, "permission denied: %s", l->error);
                if (l->state == SNAP_NOT_SERVED)
                        return err_set(e, ERR_MISSING,
                                "MetalLB is not installed: the CRD %s.metallb.io is missing. Install it, or select another --context",
                                snapshot_types[required[i]].api->plural);
                return err_set(
                        e, ERR_BUSY, "cannot list %s: %s", snapshot_types[required[i]].api->plural, l->error);
        }
        return 0;
}

static int run(struct fetch_state *f)
{
        int r = uv_timer_init(&f->loop, &f->timer), closed;

        if (r < 0)
                return r;
        r = kube_new(&f->kube, &f->loop, f->conf->kube, &(struct kube_limits){}, nullptr, f->e);
        if (r < 0) {
                uv_close((uv_handle_t *)&f->timer, nullptr);
                (void)uv_run(&f->loop, UV_RUN_DEFAULT);
                closed = uv_loop_close(&f->loop);
                assert(closed == 0);
                return r;
        }
        uv_timer_start(&f->timer, on_timeout, (uint64_t)f->conf->timeout_s * 1000, 0);
        advance(f);
        (void)uv_run(&f->loop, UV_RUN_DEFAULT);
        closed = uv_loop_close(&f->loop);
        assert(closed == 0);
        assert(f->n_in_flight == 0); /* Closing the client completes every request. */
        return f->result;
}

int fetch_from_cluster(struct snapshot *ret, const struct fetch_conf *conf, struct err *e)
{
        struct fetch_state f = { .conf = conf, .snap = ret, .e = e, .service_ns = conf->service_ns };
        int r;

        assert(!conf->service_ns == !conf->service_name || conf->kinds == 1u << SNAP_SERVICE);
        if (conf->probes)
                *conf->probes = (struct cli_check_probes){ .dry_run_status = -1 };
        if (conf->install_ns)
                namespace_set(ret, conf->install_ns);
        r = uv_loop_init(&f.loop);
        if (r == 0)
                r = run(&f);
        for (size_t i = 0; i < ARRAY_LEN(f.lists); i++) {
                stream_free(f.lists[i].stream);
                free(f.lists[i].path);
        }
        ret->conditions_only = use_conditions_only(ret, conf);
        if (r == 0)
                r = check_required_lists(ret, conf->kinds, conf->probes != nullptr, e);
        if (r < 0)
                return r;
        namespace_filter(ret);
        snapshot_seal(ret);
        pods_detect_lb_class(ret, conf->lb_class);
        return 0;
}
