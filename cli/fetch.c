/* SPDX-License-Identifier: Apache-2.0 */
/* Reads one snapshot from the API server. The requests are sent in rounds, and the requests of one round run
 * concurrently over one connection:
 * - the Service in the preferred namespace, if there is one;
 * - the lists of all requested kinds except Pods;
 * - all other Services, if the target Service lacks an IP that they may be using;
 * - Pods, once the install namespace is known, and all EndpointSlices if the target shares an IP;
 * - the field managers of Services that are not announced;
 * - for `check`, the RBAC and admission probes.
 *
 * If the user may not list a MetalLB kind in all namespaces, the list is retried in the default install
 * namespace. */
#include "cli/fetch.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/api/misc.h"
#include "common/api/service.h"
#include "common/diagnose/foreign_lb.h"
#include "common/diagnose/namespace.h"
#include "common/diagnose/pods.h"
#include "common/ipam/plan.h"
#include "common/kube/kube.h"
#include "common/kube/stream.h"

#define WRITERS_MAX 8 /* Maximum number of Services on one shared IP whose field manager is fetched. */
#define OBJECT_MAX  (2u << 20) /* Maximum size of one object's JSON, in bytes. */

struct gather;

struct item { /* One list request. */
        struct gather *g;
        enum snapshot_kind kind;
        struct stream *stream;
        bool narrowed; /* This request is the retry in a single namespace. */
        char path[1024];
};

struct review { /* One SubjectAccessReview, for one verb of one RBAC rule. */
        struct gather *g;
        size_t right;
        unsigned verb;
};

#define VERBS_MAX 5

struct gather {
        const struct gather_conf *conf;
        struct snapshot *s;
        struct err *e;
        uv_loop_t loop;
        uv_timer_t timer;
        struct kube *kube;
        struct item items[SNAP_KINDS + 1];
        const char *service_ns; /* Namespace of the target Service. */
        struct review reviews[RIGHTS][VERBS_MAX];
        size_t n_open;
        size_t round; /* Index of the next round to start. */
        int code; /* The first error that ended the fetch, or 0. */
        bool ending;
};

static void step(struct gather *g);

static void on_kube_closed(void *ctx)
{
        (void)ctx; /* Nothing to do: the event loop exits once the client is closed. */
}

static void end(struct gather *g, int code)
{
        if (g->code == 0)
                g->code = code;
        if (g->ending)
                return;
        g->ending = true;
        uv_close((uv_handle_t *)&g->timer, NULL);
        kube_close(g->kube, on_kube_closed, NULL);
}

/* ---- List requests ---- */

static int on_object(void *ctx, const char *bytes, size_t len, bool cut)
{
        CLEANUP(json_deletep) cJSON *json = NULL;
        struct item *it = ctx;
        struct object *o;
        int r = cut ? ERR_TOO_BIG : json_parse(&json, bytes, len);

        if (r == 0)
                r = snapshot_types[it->kind].decode(&o, json);
        if (r == 0)
                return snapshot_add(it->g->s, it->kind, o);
        it->g->s->n_odd += r != -ENOMEM;
        return r == -ENOMEM ? r : 0;
}

static int on_data(void *ctx, const char *bytes, size_t len)
{
        struct item *it = ctx;

        return len > 0 ? stream_feed(it->stream, bytes, len) : 0;
}

static void keep_words(struct snapshot_list *l, enum snapshot_have have, const char *words)
{
        size_t n = MIN(strlen(words), sizeof(l->words) - 1);

        l->have = have;
        memcpy(l->words, words, n);
        l->words[n] = '\0';
}

static int ask(struct gather *g, enum snapshot_kind kind, const char *ns, bool narrowed);

/* Retries a forbidden cluster-wide list of a MetalLB kind in the default install namespace. Returns true if
 * the retry was sent. */
static bool try_narrower(struct item *it)
{
        struct gather *g = it->g;

        if (!snapshot_types[it->kind].is_ours || g->s->ns[0] != '\0' || it->narrowed)
                return false;
        return ask(g, it->kind, HOME_NAMESPACE, true) == 0;
}

static void on_list(void *ctx, const struct kube_response *res)
{
        struct item *it = ctx;
        struct gather *g = it->g;
        struct snapshot_list *l = &g->s->lists[it->kind];
        int r = kube_response_code(res);

        g->n_open--;
        if (r == 0)
                r = stream_end(it->stream);
        it->stream = stream_free(it->stream);
        if (g->ending)
                return;
        if (r == 0)
                l->have = SNAP_KNOWN;
        else if (r == ERR_STRANGER)
                return end(g,
                        err_set(g->e, ERR_DENIED, "the API server at %s does not know who is asking: %s",
                                kube_server(g->kube), res->error));
        /* The user may read only the target Service, so continue without the others. */
        else if (r == ERR_DENIED && it->kind == SNAP_SERVICE && l->n > 0)
                l->partial = true;
        else if (r == ERR_DENIED) {
                if (!try_narrower(it))
                        keep_words(l, SNAP_DENIED, res->error);
        } else if (r == ERR_MISSING)
                keep_words(l, SNAP_UNSERVED, res->error);
        else if (r == ERR_MALFORMED) /* The response is probably a proxy's error page or a login page. */
                return end(g,
                        err_set(g->e, r, "what answers at %s is no API server of Kubernetes",
                                kube_server(g->kube)));
        else if (res->status == 0)
                return end(g,
                        err_set(g->e, r, "cannot reach the API server at %s: %s", kube_server(g->kube),
                                res->error[0] ? res->error : err_name(r)));
        else
                keep_words(l, SNAP_FAILED, res->error[0] ? res->error : err_name(r));
        step(g);
}

static int ask_path(struct gather *g, struct item *it)
{
        struct kube_call call = { .method = "GET",
                .path = it->path,
                .stream = true,
                .on_data = on_data,
                .on_done = on_list,
                .ctx = it };
        int r = stream_new(&it->stream, STREAM_LIST, OBJECT_MAX, on_object, it);

        if (r == 0)
                r = kube_send(g->kube, NULL, &call);
        if (r < 0)
                it->stream = stream_free(it->stream);
        else
                g->n_open++;
        return r;
}

static int set_path(struct item *it, const struct buf *b)
{
        if (!buf_ok(b) || b->len >= sizeof(it->path))
                return -ENOMEM;
        memcpy(it->path, buf_str(b), b->len + 1);
        return 0;
}

static void add_query(struct buf *b, const char *text, const char *word)
{
        buf_addc(b, strchr(buf_str(b), '?') ? '&' : '?');
        buf_adds(b, text);
        buf_add_url(b, word);
}

/* Starts listing @kind in @ns, or in all namespaces if @ns is NULL. The configuration and Services are read
 * consistently. The large derived lists (EndpointSlices, ServiceL2Statuses, Events) come from the API
 * server's cache (resourceVersion=0) and may be slightly stale, because a consistent read of ten thousand
 * custom resources takes the server seconds. */
static int ask(struct gather *g, enum snapshot_kind kind, const char *ns, bool narrowed)
{
        const struct snapshot_type *t = &snapshot_types[kind];
        CLEANUP(buf_fini) struct buf b = BUF_INIT;
        struct item *it = &g->items[kind];

        *it = (struct item){ .g = g, .kind = kind, .narrowed = narrowed };
        kube_path(&b, t->group, t->version, ns, t->plural, NULL, NULL);
        if (kind == SNAP_SERVICE && ns)
                add_query(&b, "fieldSelector=metadata.name%3D", g->conf->service_name);
        if (kind == SNAP_SLICE || kind == SNAP_L2STATUS || kind == SNAP_EVENT)
                add_query(&b, "resourceVersion=0", "");
        if (kind == SNAP_EVENT)
                add_query(&b, "fieldSelector=involvedObject.kind%3DService,involvedObject.name%3D",
                        g->conf->service_name);
        if (kind == SNAP_SLICE && ns)
                add_query(&b, "labelSelector=kubernetes.io%2Fservice-name%3D", g->conf->service_name);
        if (kind == SNAP_L2STATUS && g->conf->service_name) {
                add_query(&b, "labelSelector=metallb.io%2Fservice-name%3D", g->conf->service_name);
                buf_adds(&b, ",metallb.io%2Fservice-namespace%3D");
                buf_add_url(&b, g->service_ns);
        }
        return set_path(it, &b) < 0 ? -ENOMEM : ask_path(g, it);
}

/* Lists Deployments. They are stored in SNAP_WORKLOAD together with the DaemonSets. */
static int ask_deployments(struct gather *g)
{
        struct item *it = &g->items[SNAP_KINDS];
        CLEANUP(buf_fini) struct buf b = BUF_INIT;

        *it = (struct item){ .g = g, .kind = SNAP_WORKLOAD };
        kube_path(&b, "apps", "v1", NULL, "deployments", NULL, NULL);
        return set_path(it, &b) < 0 ? -ENOMEM : ask_path(g, it);
}

/* ---- RBAC probes ---- */

static void on_review(void *ctx, const struct kube_response *res)
{
        CLEANUP(json_deletep) cJSON *json = NULL;
        struct review *v = ctx;
        struct gather *g = v->g;

        g->n_open--;
        if (g->ending)
                return;
        if (kube_response_code(res) == 0 && json_parse(&json, res->body, res->len) == 0) {
                bool allowed = false;

                /* An absent field means denied. */
                (void)json_bool(json_at(json, "status"), "allowed", &allowed);
                g->conf->asked->rights[v->right].known |= 1u << v->verb;
                g->conf->asked->rights[v->right].allowed |= (unsigned)allowed << v->verb;
        }
        step(g);
}

static bool is_of(const struct pod *p, const char *role)
{
        return p->account[0] != '\0' && (role[0] == 's' ? pod_is_speaker(p) : pod_is_controller(p));
}

/* Returns the ServiceAccount of @component from its Pods or, if there are none, from its Deployment or
 * DaemonSet. Returns NULL if it is unknown. The name cannot be assumed, because it depends on the chart and
 * the release. */
static const char *account_of(const struct snapshot *s, const char *role)
{
        SNAPSHOT_FOREACH(o, s, SNAP_POD)
        if (is_of(pod_of(o), role))
                return pod_of(o)->account;
        SNAPSHOT_FOREACH(o, s, SNAP_WORKLOAD)
        {
                const struct pod p = {
                        .meta = *o, .account = fact_of(o)->account, .image = fact_of(o)->text
                };

                if (strcmp(o->ns, s->ns) == 0 && is_of(&p, role))
                        return p.account;
        }
        return NULL;
}

static int ask_review(struct gather *g, struct review *v, const char *account)
{
        CLEANUP(buf_fini) struct buf b = BUF_INIT;
        const struct right *right = &rights[v->right];
        const char *sub = strchr(right->resource, '/'), *verb;
        struct kube_call call = { .method = "POST",
                .path = "/apis/authorization.k8s.io/v1/subjectaccessreviews",
                .on_done = on_review,
                .ctx = v };
        size_t len;
        int r;

        verb = right_verb(right, v->verb, &len);

        buf_adds(&b,
                "{\"apiVersion\":\"authorization.k8s.io/v1\",\"kind\":\"SubjectAccessReview\",\"spec\":{"
                "\"user\":\"system:serviceaccount:");
        buf_addf(&b, "%s:%s\",\"resourceAttributes\":{\"verb\":", g->s->ns, account);
        buf_add_json_n(&b, verb, len);
        buf_adds(&b, ",\"group\":");
        buf_add_json(&b, right->group);
        buf_adds(&b, ",\"resource\":");
        buf_add_json_n(&b, right->resource, sub ? (size_t)(sub - right->resource) : strlen(right->resource));
        if (sub) {
                buf_adds(&b, ",\"subresource\":");
                buf_add_json(&b, sub + 1);
        }
        if (right->name) {
                buf_adds(&b, ",\"name\":");
                buf_add_json(&b, right->name);
        }
        if (right->at_home) {
                buf_adds(&b, ",\"namespace\":");
                buf_add_json(&b, g->s->ns);
        }
        buf_adds(&b, "}}}");
        if (!buf_ok(&b))
                return -ENOMEM;
        call.body = b.p;
        call.body_len = b.len;
        r = kube_send(g->kube, NULL, &call);
        g->n_open += r == 0;
        return r;
}

/* ---- Admission probe ---- */

static void on_offered(void *ctx, const struct kube_response *res)
{
        struct gather *g = ctx;

        g->n_open--;
        if (g->ending)
                return;
        g->conf->asked->offered = res->status;
        /* Truncation is acceptable. */
        (void)snprintf(g->conf->asked->refusal, sizeof(g->conf->asked->refusal), "%s", res->error);
        step(g);
}

/* Creates a pool with a reversed range as a dry run. The CRD schema accepts such a pool, but a working
 * webhook must reject it. */
static int offer_pool(struct gather *g)
{
        CLEANUP(buf_fini) struct buf path = BUF_INIT, body = BUF_INIT;
        struct kube_call call = { .method = "POST", .on_done = on_offered, .ctx = g };
        int r;

        kube_path(&path, "metallb.io", "v1beta1", g->s->ns, "ipaddresspools", NULL, NULL);
        buf_adds(&path, "?dryRun=All");
        buf_adds(&body,
                "{\"apiVersion\":\"metallb.io/v1beta1\",\"kind\":\"IPAddressPool\",\"metadata\":{\"name\":"
                "\"wrong-on-purpose\",\"namespace\":");
        buf_add_json(&body, g->s->ns);
        buf_adds(&body, "},\"spec\":{\"addresses\":[\"198.51.100.9-198.51.100.1\"]}}");
        if (!buf_ok(&path) || !buf_ok(&body))
                return -ENOMEM;
        call.path = buf_str(&path);
        call.body = buf_str(&body);
        call.body_len = body.len;
        r = kube_send(g->kube, NULL, &call);
        g->n_open += r == 0;
        return r;
}

/* ---- The target Service ---- */

static const struct service *asked_about(const struct gather *g)
{
        const struct snapshot_list *l = &g->s->lists[SNAP_SERVICE];

        for (size_t i = 0; g->conf->service_name && i < l->n; i++)
                if (strcmp(l->v[i]->name, g->conf->service_name) == 0 &&
                        strcmp(l->v[i]->ns, g->service_ns) == 0)
                        return service_of(l->v[i]);
        return NULL;
}

/* Returns true if the controller reports that the Service has the IPs it requested, and the Service does not
 * allow sharing. Such a Service can be diagnosed from itself and the pools, without fetching other
 * Services. */
static bool is_settled(const struct service *v)
{
        const struct condition *c = condition_get(&v->conditions, PLAN_CONDITION);

        return !v->is_load_balancer ||
                (v->n_ingress > 0 && c && strcmp(c->status, "True") == 0 &&
                        !service_annotation(&v->meta, REQUEST_SHARE_SUFFIX));
}

/* Returns true if another Service has one of the target's IPs. The endpoints of that Service then affect the
 * election too. */
static bool is_shared(const struct gather *g)
{
        const struct snapshot_list *l = &g->s->lists[SNAP_SERVICE];
        const struct service *mine = asked_about(g);

        for (size_t i = 0; mine && i < l->n; i++)
                for (size_t k = 0; k < service_of(l->v[i])->n_ingress; k++)
                        for (size_t m = 0; m < mine->n_ingress; m++)
                                if ((strcmp(l->v[i]->name, mine->meta.name) != 0 ||
                                            strcmp(l->v[i]->ns, mine->meta.ns) != 0) &&
                                        strcmp(service_of(l->v[i])->ingress[k].ip, mine->ingress[m].ip) == 0)
                                        return true;
        return false;
}

/* ---- Field managers of unannounced Services (decoded lists do not include them) ---- */

static void on_service(void *ctx, const struct kube_response *res)
{
        CLEANUP(json_deletep) cJSON *json = NULL;
        struct gather *g = ctx;
        struct object *o;
        int r = kube_response_code(res);

        g->n_open--;
        if (g->ending)
                return;
        if (r == 0)
                r = json_parse(&json, res->body, res->len);
        if (r == 0)
                r = writer_decode(&o, json);
        if (r == 0)
                r = snapshot_add(g->s, SNAP_WRITER, o);
        if (r == -ENOMEM) /* After any other error the field manager just stays unknown. */
                return end(g, r);
        step(g);
}

static bool is_announced(const struct snapshot *s, const struct object *o)
{
        SNAPSHOT_FOREACH(l, s, SNAP_L2STATUS)
        if (l2status_of(l)->node[0] != '\0' && strcmp(l2status_of(l)->service_name, o->name) == 0 &&
                strcmp(l2status_of(l)->service_ns, o->ns) == 0)
                return true;
        return false;
}

static int ask_service(struct gather *g, const struct object *o)
{
        CLEANUP(buf_fini) struct buf b = BUF_INIT;
        struct kube_call call = { .method = "GET", .on_done = on_service, .ctx = g };
        int r;

        kube_path(&b, "", "v1", o->ns, "services", o->name, NULL);
        if (!buf_ok(&b))
                return -ENOMEM;
        call.path = buf_str(&b);
        r = kube_send(g->kube, NULL, &call);
        g->n_open += r == 0;
        return r;
}

static int ask_writers(struct gather *g)
{
        const struct snapshot_list *l = &g->s->lists[SNAP_SERVICE];
        const struct service *mine = asked_about(g);
        struct ip ip;
        bool by_ip = g->conf->address && ip_parse(&ip, g->conf->address) == 0;
        int r = 0;

        for (size_t i = 0, n = 0; i < l->n && r == 0 && n < WRITERS_MAX; i++) {
                const struct service *s = service_of(l->v[i]);

                if (s != mine && !(by_ip && service_ingress_of(s->ingress, s->n_ingress, &ip)))
                        continue;
                /* is_announced() scans all ServiceL2Statuses, so it is called last. */
                if (s->n_ingress == 0 || is_announced(g->s, l->v[i]))
                        continue;
                r = ask_service(g, l->v[i]);
                n++;
        }
        return r;
}

/* ---- Rounds ---- */

/* In "svc/web", "svc" is normally kubectl's resource type but may also be a namespace. This round looks for
 * the Service in that namespace. */
static int ask_meant(struct gather *g)
{
        const char *ns = g->conf->service_first_ns;

        return ns ? ask(g, SNAP_SERVICE, ns, false) : 0;
}

static int ask_first(struct gather *g)
{
        int r = 0;

        if (g->conf->service_first_ns && g->s->lists[SNAP_SERVICE].n > 0)
                g->service_ns = g->conf->service_first_ns;
        for (size_t k = 0; k < SNAP_KINDS && r == 0; k++) {
                bool of_one = k == SNAP_EVENT || k == SNAP_SLICE || k == SNAP_SERVICE;
                const char *ns = snapshot_types[k].is_ours && g->s->ns[0] ? g->s->ns
                        : of_one                                          ? g->service_ns
                        : k == SNAP_CONFIGMAP                             ? "kube-system"
                                                                          : NULL;

                if ((g->conf->kinds & (1u << k)) && k != SNAP_POD &&
                        (k != SNAP_EVENT || g->conf->service_name))
                        r = ask(g, k, ns, false);
        }
        if (r == 0 && (g->conf->kinds & (1u << SNAP_WORKLOAD)))
                r = ask_deployments(g);
        return r;
}

static int ask_others(struct gather *g)
{
        const struct service *mine = asked_about(g);

        g->s->lists[SNAP_SERVICE].lone = mine && is_settled(mine);
        return mine && !is_settled(mine) ? ask(g, SNAP_SERVICE, NULL, false) : 0;
}

static int ask_where(struct gather *g)
{
        int r = is_shared(g) ? ask(g, SNAP_SLICE, NULL, false) : 0;

        if (g->s->ns[0] == '\0')
                home_set(g->s, home_find(g->s));
        if (r == 0 && (g->conf->kinds & (1u << SNAP_POD)))
                r = ask(g, SNAP_POD, g->s->ns, false);
        return r;
}

/* Sends the probes of `check`. This round is last because it needs the ServiceAccounts from the Pod and
 * workload lists. */
static int ask_beside(struct gather *g)
{
        size_t len;
        int r;

        if (!g->conf->asked || g->s->lists[SNAP_POOL].have != SNAP_KNOWN)
                return 0;
        r = offer_pool(g);
        for (size_t i = 0; i < RIGHTS; i++) {
                const char *account = account_of(g->s, rights[i].who);

                for (unsigned k = 0; r == 0 && account && right_verb(&rights[i], k, &len); k++) {
                        g->reviews[i][k] = (struct review){ g, i, k };
                        r = ask_review(g, &g->reviews[i][k], account);
                }
        }
        return r;
}

static void step(struct gather *g)
{
        static int (*const rounds[])(
                struct gather * g) = { ask_meant, ask_first, ask_others, ask_where, ask_writers, ask_beside };
        int r = 0;

        while (r == 0 && g->n_open == 0 && g->round < ARRAY_LEN(rounds) && !g->ending)
                r = rounds[g->round++](g);
        if (!g->ending && (r < 0 || g->n_open == 0))
                end(g, r);
}

static void on_timeout(uv_timer_t *t)
{
        struct gather *g = container_of(t, struct gather, timer);

        end(g,
                err_set(g->e, -ETIMEDOUT, "the API server at %s did not answer within %u s",
                        kube_server(g->kube), g->conf->timeout_s));
}

/* Returns true if RBAC lets the user read the Service but not the pools, L2Advertisements or Nodes. `why`
 * then prints the conditions that the controller wrote on the Service. */
static bool is_hearsay(const struct snapshot *s, const struct gather_conf *conf)
{
        static const enum snapshot_kind deciding[] = { SNAP_POOL, SNAP_AD, SNAP_NODE };
        bool any = false;

        for (size_t i = 0; i < ARRAY_LEN(deciding); i++)
                any |= s->lists[deciding[i]].have == SNAP_DENIED;
        return any && conf->service_name && snapshot_knows(s, SNAP_SERVICE);
}

/* Fails if a list that the command cannot work without is unavailable. @allow_not_installed accepts missing
 * CRDs, so that `check` can run before the installation. */
static int check_whole(const struct snapshot *s, unsigned kinds, bool early, struct err *e)
{
        static const enum snapshot_kind vital[] = { SNAP_POOL, SNAP_AD, SNAP_SERVICE, SNAP_NODE };

        for (size_t i = 0; i < ARRAY_LEN(vital); i++) {
                const struct snapshot_list *l = &s->lists[vital[i]];

                if (!(kinds & (1u << vital[i])) || l->have == SNAP_KNOWN ||
                        (early && l->have == SNAP_UNSERVED) || (s->is_hearsay && l->have == SNAP_DENIED))
                        continue;
                if (l->have == SNAP_DENIED)
                        return err_set(e, ERR_DENIED, "not allowed: %s", l->words);
                if (l->have == SNAP_UNSERVED)
                        return err_set(e, ERR_MISSING, "MetalLB is not installed: the API server knows no %s",
                                snapshot_types[vital[i]].plural);
                return err_set(e, ERR_BUSY, "cannot list %s: %s", snapshot_types[vital[i]].plural, l->words);
        }
        return 0;
}

static int run(struct gather *g)
{
        int r = uv_timer_init(&g->loop, &g->timer), closed;

        if (r < 0)
                return r;
        r = kube_new(&g->kube, &g->loop, g->conf->kube, &(struct kube_limits){ 0 }, NULL, g->e);
        if (r < 0) {
                uv_close((uv_handle_t *)&g->timer, NULL);
                (void)uv_run(&g->loop, UV_RUN_DEFAULT);
                closed = uv_loop_close(&g->loop);
                assert(closed == 0);
                return r;
        }
        uv_timer_start(&g->timer, on_timeout, (uint64_t)g->conf->timeout_s * 1000, 0);
        step(g);
        (void)uv_run(&g->loop, UV_RUN_DEFAULT);
        closed = uv_loop_close(&g->loop);
        assert(closed == 0);
        return g->code;
}

int gather_cluster(struct snapshot *ret, const struct gather_conf *conf, struct err *e)
{
        struct gather g = { .conf = conf, .s = ret, .e = e, .service_ns = conf->service_ns };
        int r;

        if (conf->asked)
                *conf->asked = (struct check_asked){ .offered = -1 };
        if (conf->installation)
                home_set(ret, conf->installation);
        r = uv_loop_init(&g.loop);
        if (r == 0)
                r = run(&g);
        for (size_t i = 0; i < ARRAY_LEN(g.items); i++)
                stream_free(g.items[i].stream);
        ret->is_hearsay = is_hearsay(ret, conf);
        if (r == 0)
                r = check_whole(ret, conf->kinds, conf->asked != NULL, e);
        if (r < 0)
                return r;
        r = home_clear(ret);
        programs_read_class(ret, conf->lb_class);
        return r < 0 ? r : snapshot_seal(ret);
}
