/* SPDX-License-Identifier: Apache-2.0 */
/* Implements successor_lookup.h. */
#include "speaker/control/successor_lookup.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/runtime/closer.h"
#include "speaker/control/pod_proof.h"
#include "speaker/control/pod_reader.h"

struct successor_lookup {
        struct successor_lookup_conf conf;
        struct pod_reader *reader;
        char *own_uid; /* nullptr if unknown. */

        struct object *pod; /* These three are as in struct successor_evidence. */
        enum successor_pod_state pod_state;
        bool is_daemon_set_deleted;
        cJSON *daemon_set; /* nullptr unless it has been read. */

        bool is_running, is_reading_pod, has_asked_for_daemon_set;
        uint64_t deadline_ms;
        struct kube_request *daemon_set_request;
        struct closer closer;
};

static void advance(struct successor_lookup *l);

/* ---- the Pod ---- */

static bool is_own(const struct successor_lookup *l, const struct object *pod)
{
        return pod && l->own_uid && strcmp(pod->uid, l->own_uid) == 0;
}

static void remember(struct successor_lookup *l, const struct object *pod)
{
        struct object *previous = l->pod;

        l->pod = object_ref(pod);
        (void)object_free(previous);
}

void successor_lookup_on_pod(struct successor_lookup *l, const struct object *old, const struct object *now)
{
        const bool is_gone = is_own(l, old) && !is_own(l, now);
        const struct object *pod = is_gone ? old : now;

        if (!is_own(l, pod))
                return;
        remember(l, pod);
        /* A watch may lag, so it never shows that the Pod stays. */
        if (is_gone || pod->deleting)
                l->pod_state = SUCCESSOR_POD_DELETED;
        advance(l);
}

static void note_pods(struct successor_lookup *l, const struct pod *const *pods, size_t n)
{
        for (size_t i = 0; i < n; i++) {
                const bool may_be_own = !l->own_uid || is_own(l, &pods[i]->meta);

                if (may_be_own)
                        remember(l, &pods[i]->meta);
        }
        l->pod_state =
                pod_proof_is_deleted(pods, n, l->own_uid) ? SUCCESSOR_POD_DELETED : SUCCESSOR_POD_STAYS;
}

static void on_pods(void *ctx, int code, const struct pod *const *pods, size_t n)
{
        struct successor_lookup *l = ctx;
        const bool is_denied = code == ERR_DENIED || code == ERR_UNAUTHENTICATED;

        l->is_reading_pod = false;
        if (code == 0)
                note_pods(l, pods, n);
        else if (is_denied)
                l->pod_state = SUCCESSOR_POD_DENIED;
        advance(l);
}

/* ---- the DaemonSet ---- */

static void note_daemon_set(struct successor_lookup *l, const struct kube_response *res)
{
        const int code = kube_response_code(res);

        l->is_daemon_set_deleted = code == ERR_MISSING;
        if (code < 0)
                return;
        if (json_parse(&l->daemon_set, res->body, res->len) == 0)
                l->is_daemon_set_deleted =
                        json_str_at(l->daemon_set, "metadata.deletionTimestamp", nullptr) != nullptr;
}

static void on_daemon_set(void *ctx, const struct kube_response *res)
{
        struct successor_lookup *l = ctx;

        l->daemon_set_request = nullptr;
        if (!closer_finish_job(&l->closer))
                return;
        note_daemon_set(l, res);
        advance(l);
}

static void read_daemon_set(struct successor_lookup *l)
{
        CLEANUP(buf_fini) struct buf path = {};
        const char *name = l->pod ? pod_of(l->pod)->daemon_set : "";
        const uint64_t now_ms = uv_now(kube_loop(l->conf.kube));
        const bool is_due = name[0] != '\0' && !l->has_asked_for_daemon_set && now_ms < l->deadline_ms;
        struct kube_call call = { .method = "GET",
                .urgent = true,
                .on_done = on_daemon_set,
                .ctx = l,
                .verb = "get",
                .resource = resource_daemon_sets.plural };

        if (!is_due)
                return;
        l->has_asked_for_daemon_set = true;
        kube_resource_path(&path, &resource_daemon_sets, l->conf.ns, name, nullptr);
        call.path = buf_str(&path);
        call.timeout_ms = (unsigned)(l->deadline_ms - now_ms);
        if (kube_send(l->conf.kube, &l->daemon_set_request, &call) == 0)
                (void)closer_ref(&l->closer);
}

/* ---- the verdict ---- */

static enum successor_verdict judge(const struct successor_lookup *l)
{
        return successor_judge(&(struct successor_evidence){
                .node = node_of(informer_get(*l->conf.nodes, "", l->conf.node)),
                .pod_state = l->pod_state,
                .pod = pod_of(l->pod),
                .is_daemon_set_deleted = l->is_daemon_set_deleted,
                .template_spec = json_at(l->daemon_set, "spec.template.spec"),
        });
}

static void advance(struct successor_lookup *l)
{
        enum successor_verdict verdict;
        bool is_open, is_reading;

        if (!l->is_running)
                return;
        verdict = judge(l);
        is_open = verdict <= SUCCESSOR_UNPROVEN;
        if (is_open)
                read_daemon_set(l);
        is_reading = l->is_reading_pod || l->daemon_set_request;
        if (is_open && is_reading)
                return;
        l->is_running = false;
        l->conf.on_verdict(l->conf.ctx, verdict);
}

void successor_lookup_start(struct successor_lookup *l)
{
        assert(l->deadline_ms == 0);
        l->deadline_ms = uv_now(kube_loop(l->conf.kube)) + POD_READER_OWN_MS;
        l->is_running = true;
        l->is_reading_pod = true;
        advance(l);
        if (l->is_running)
                pod_reader_read_own(l->reader);
}

/* ---- setup ---- */

void successor_lookup_set_own_uid(struct successor_lookup *l, const char *uid)
{
        if (!l->own_uid)
                l->own_uid = xstrdup(uid);
}

static void destroy(void *object)
{
        struct successor_lookup *l = object;

        (void)object_free(l->pod);
        cJSON_Delete(l->daemon_set);
        free(l->own_uid);
        free(l);
}

struct successor_lookup *successor_lookup_new(const struct successor_lookup_conf *conf)
{
        struct successor_lookup *l = xcalloc(1, sizeof(*l));

        l->conf = *conf;
        l->reader = pod_reader_new(&(struct pod_reader_conf){ .kube = conf->kube,
                .ns = conf->ns,
                .node = conf->node,
                .pod = conf->pod,
                .labels = conf->pod_labels,
                .on_own = on_pods,
                .ctx = l });
        closer_init(&l->closer, destroy, l);
        return l;
}

void successor_lookup_close(struct successor_lookup *l, void (*closed)(void *ctx), void *ctx)
{
        if (!closer_begin(&l->closer, closed, ctx))
                return;
        l->is_running = false;
        if (l->daemon_set_request)
                kube_cancel(l->daemon_set_request);
        pod_reader_close(l->reader, closer_unref, &l->closer); /* Passes on the owner's reference. */
}
