/* SPDX-License-Identifier: Apache-2.0 */
/* Implements bug_report_write() of bug_report.h. It sends one GET request at a time, because each list selects the
 * objects of the later ones. */
#include "cli/bug_report/bug_report.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "cli/bug_report/redact.h"
#include "cli/bug_report/tar.h"
#include "cli/commands/encode.h"
#include "common/api/event.h"
#include "common/api/field_mask.h"
#include "common/diagnose/condition.h"
#include "common/diagnose/namespace.h"
#include "common/kube/kube.h"
#include "common/kube/stream.h"

constexpr unsigned OBJECT_MAX = 2 << 20; /* Maximum size of one object's JSON, in bytes. */
#define LOG_QUERY "tailLines=10000&timestamps=true"
constexpr size_t LOG_READ_MAX = 16 << 20; /* Bytes that are read from one log. */
constexpr int TIMEOUTS_MAX = 3; /* After this many timeouts, no further request is sent. */
constexpr int STEM_MAX = 70; /* Longest Pod or node name in a file name. */

struct bug_report_note { /* A file of the archive, or a missing part. */
        const char *part, *reason;
        bool denied;
        struct bug_report_note *next;
};

struct bug_report_notes {
        struct bug_report_note *first, *last;
        size_t n;
};

struct bug_report_pod {
        const struct object *object;
        const char *container;
        bool has_restarted;
        struct bug_report_pod *next;
};

struct bug_report_list { /* One list request. */
        enum snapshot_kind kind;
        const char *type, *plural; /* nullptr for those of the kind. */
        const char *ns; /* nullptr for all namespaces. */
        const char *selector; /* A fieldSelector, or nullptr. */
        const char *file; /* nullptr to name the file after the resource. */
};

struct bug_report {
        const struct bug_report_conf *conf;
        struct arena *arena;
        uv_loop_t loop;
        uv_timer_t timer;
        struct kube *kube;
        struct snapshot kept; /* The objects in the archive so far. */
        struct bug_report_pod *pods;
        struct bug_report_notes files, missing;
        const char *server_version; /* nullptr if unknown. */
        struct buf archive;
        unsigned n_timeouts;
        /* The current request. */
        struct kube_request *request; /* nullptr once it has completed. */
        const struct bug_report_list *list;
        struct stream *stream; /* nullptr unless the response is a list. */
        struct buf body;
        size_t n_items, n_skipped;
        bool timed_out;
        int code, status;
        struct err error;
};

static void add_note(
        struct bug_report *b, struct bug_report_notes *l, const char *part, const char *reason, bool denied)
{
        struct bug_report_note *n = arena_calloc(b->arena, 1, sizeof(*n));

        *n = (struct bug_report_note){ part, arena_dup(b->arena, reason), denied, nullptr };
        *(l->last ? &l->last->next : &l->first) = n;
        l->last = n;
        l->n++;
}

/* Adds the file @dir/@stem@suffix. The stem comes from the API server, so it is made safe to extract. */
static void add_file(struct bug_report *b, const char *dir, const char *stem, const char *suffix,
        const char *data, size_t len)
{
        char name[TAR_NAME_MAX + 1];
        const char *part;

        if (strlen(stem) > STEM_MAX) /* The number keeps shortened names distinct. */
                (void)snprintf(name, sizeof(name), "%.*s-%zu%s", STEM_MAX, stem, b->files.n, suffix);
        else
                (void)snprintf(name, sizeof(name), "%.*s%s", STEM_MAX, stem, suffix);
        for (char *c = name; *c; c++)
                if (!strchr("abcdefghijklmnopqrstuvwxyz0123456789-.", *c))
                        *c = '_';
        part = arena_printf(b->arena, "%s/%s", dir, name);
        if (b->archive.len + len > BUG_REPORT_MAX || b->files.n + 1 >= TAR_ENTRIES_MAX) {
                add_note(b, &b->missing, part, "the archive has reached its size limit", false);
                return;
        }
        tar_add(&b->archive, arena_printf(b->arena, BUG_REPORT_DIR "/%s", dir), name, data, len,
                b->conf->now_s);
        add_note(b, &b->files, part, nullptr, false);
}

/* ---- Requests ---- */

static int on_data(void *ctx, const char *bytes, size_t len)
{
        struct bug_report *b = ctx;

        if (len == 0)
                return 0;
        if (b->stream)
                return stream_write(b->stream, bytes, len);
        if (b->body.len + len > LOG_READ_MAX)
                return ERR_TOO_BIG;
        buf_add(&b->body, bytes, len);
        return 0;
}

static void on_done(void *ctx, const struct kube_response *res)
{
        struct bug_report *b = ctx;

        uv_stop(&b->loop);
        b->request = nullptr;
        b->status = res->status;
        b->code = b->timed_out ? -ETIMEDOUT : kube_response_code(res);
        if (b->timed_out)
                (void)err_set(&b->error, 0, "no response within %u s. Raise --timeout", b->conf->timeout_s);
        else
                (void)err_set(&b->error, 0, "%s", res->error);
}

static void on_timeout(uv_timer_t *t)
{
        struct bug_report *b = container_of(t, struct bug_report, timer);

        b->timed_out = true;
        if (b->request)
                kube_cancel(b->request);
}

/* Sends a GET request and waits for its end. Returns kube_response_code(), with a message in b->error. */
static int get(struct bug_report *b, const struct buf *path)
{
        const struct kube_call call = { .method = "GET",
                .path = buf_str(path),
                .stream = true,
                .on_data = on_data,
                .on_done = on_done,
                .ctx = b };
        int r;

        if (b->n_timeouts >= TIMEOUTS_MAX)
                return err_set(&b->error, -ETIMEDOUT, "skipped after %d timeouts", TIMEOUTS_MAX);
        b->timed_out = false;
        uv_update_time(&b->loop);
        r = kube_send(b->kube, &b->request, &call);
        if (r < 0)
                return err_set(&b->error, r, "%s", err_name(r));
        uv_timer_start(&b->timer, on_timeout, (uint64_t)b->conf->timeout_s * 1000, 0);
        while (b->request)
                (void)uv_run(&b->loop, UV_RUN_DEFAULT);
        uv_timer_stop(&b->timer);
        b->n_timeouts += b->code == -ETIMEDOUT;
        return b->code;
}

/* The first request. It fails the command if no later request could succeed. */
static int collect_version(struct bug_report *b, struct err *e)
{
        CLEANUP(buf_fini) struct buf path = {};
        CLEANUP(json_deletep) cJSON *json = nullptr;
        int r;

        buf_adds(&path, "/version");
        r = get(b, &path);
        if (r == ERR_UNAUTHENTICATED)
                return err_set(e, ERR_DENIED, "the API server at %s rejected the credentials: %s",
                        kube_server(b->kube), b->error.text);
        if (r < 0 && b->status == 0)
                return err_set(
                        e, r, "cannot reach the API server at %s: %s", kube_server(b->kube), b->error.text);
        if (r == 0 && json_parse(&json, buf_str(&b->body), b->body.len) == 0)
                b->server_version = arena_dup(b->arena, json_str_at(json, "gitVersion", nullptr));
        if (!b->server_version)
                add_note(b, &b->missing, "Kubernetes version",
                        r < 0 ? b->error.text : "the response has no version", r == ERR_DENIED);
        return 0;
}

/* ---- Objects ---- */

static bool is_component(const struct pod *p)
{
        return pods_is_speaker(p) || pods_is_controller(p);
}

static bool is_wanted_event(const struct snapshot *s, const struct event *e)
{
        static const enum snapshot_kind kinds[] = { SNAP_SERVICE, SNAP_POD, SNAP_WORKLOAD, SNAP_POOL,
                SNAP_L2ADV, SNAP_BGPPEER, SNAP_BGPADV, SNAP_COMMUNITY, SNAP_BFDPROFILE };

        for (size_t i = 0; i < ARRAY_LEN(kinds); i++)
                if (strcmp(e->involved_kind, snapshot_types[kinds[i]].api->kind) == 0)
                        return snapshot_find(s, kinds[i], e->involved_ns, e->involved_name) != nullptr;
        return false;
}

/* Returns false for objects that have nothing to do with load balancing. */
static bool is_wanted(const struct snapshot *s, enum snapshot_kind kind, const struct object *o)
{
        bool in_install_ns = strcmp(o->ns, s->ns) == 0;
        size_t ns_len = strlen(s->ns);

        switch (kind) {
        /* --from requires at least one Service, and every cluster has default/kubernetes. */
        case SNAP_SERVICE:
                return service_of(o)->is_load_balancer || in_install_ns ||
                        strcmp(o->name, "kubernetes") == 0 ||
                        (service_of(o)->external_ips && service_of(o)->external_ips[0].family != IP_NONE);
        case SNAP_ENDPOINTSLICE:
                return snapshot_find(s, SNAP_SERVICE, o->ns, endpointslice_of(o)->service) != nullptr;
        case SNAP_POD: return is_component(pod_of(o));
        case SNAP_WORKLOAD:
                return cli_check_reports_workload(s, o) ||
                        (in_install_ns &&
                                is_component(
                                        &(struct pod){ .meta = *o, .image = snapshot_summary_of(o)->text }));
        case SNAP_WEBHOOK:
                return strncmp(snapshot_summary_of(o)->text, s->ns, ns_len) == 0 &&
                        snapshot_summary_of(o)->text[ns_len] == '/';
        case SNAP_EVENT: return is_wanted_event(s, event_of(o));
        default: return true;
        }
}

static void remember_pod(struct bug_report *b, const struct object *o, const cJSON *json)
{
        struct bug_report_pod *p = arena_calloc(b->arena, 1, sizeof(*p));
        const cJSON *status;

        *p = (struct bug_report_pod){ .object = o,
                .next = b->pods,
                .container = arena_dup(b->arena,
                        json_str_at(cJSON_GetArrayItem(json_at(json, "spec.containers"), 0), "name", "")) };
        /* An injected sidecar can come first. */
        cJSON_ArrayForEach (status, json_at(json, "spec.containers")) {
                const char *name = json_str_at(status, "name", "");

                if (strcmp(name, "speaker") == 0 || strcmp(name, "controller") == 0)
                        p->container = arena_dup(b->arena, name);
        }
        cJSON_ArrayForEach (status, json_at(json, "status.containerStatuses"))
                if (strcmp(json_str_at(status, "name", ""), p->container) == 0)
                        p->has_restarted = json_int_clamped(status, "restartCount", 0) > 0;
        b->pods = p;
}

static const char *list_type(const struct bug_report_list *l)
{
        return l->type ? l->type : snapshot_types[l->kind].api->kind;
}

static void add_type(struct buf *out, const struct bug_report_list *l, const char *suffix)
{
        const struct resource_type *t = snapshot_types[l->kind].api;

        buf_addf(out, "{\"apiVersion\":\"%s%s%s\",\"kind\":\"%s%s\",", t->group, t->group[0] ? "/" : "",
                t->version, list_type(l), suffix);
}

static int on_object(void *ctx, const char *bytes, size_t len, bool truncated)
{
        struct bug_report *b = ctx;
        enum snapshot_kind kind = b->list->kind;
        CLEANUP(json_deletep) cJSON *json = nullptr;
        CLEANUP(object_freep) struct object *o = nullptr;
        CLEANUP(freep) char *text = nullptr;
        const struct object *kept;
        int r = truncated ? ERR_TOO_BIG : json_parse(&json, bytes, len);

        if (r == 0)
                r = snapshot_types[kind].decode(&o, json);
        b->n_skipped += r < 0;
        if (r < 0 || !is_wanted(&b->kept, kind, o))
                return 0;
        /* Only the items of custom resources have these two, so add_type() writes them for all. */
        cJSON_DeleteItemFromObjectCaseSensitive(json, "apiVersion");
        cJSON_DeleteItemFromObjectCaseSensitive(json, "kind");
        redact_object(json, kind);
        text = cJSON_PrintUnformatted(json);
        if (b->body.len + strlen(text) + TAR_BLOCK > BUG_REPORT_LIST_MAX)
                return ERR_TOO_BIG;
        buf_adds(&b->body, b->n_items++ > 0 ? ",\n" : "\n");
        add_type(&b->body, b->list, "");
        buf_adds(&b->body, text + 1); /* Without its opening brace. The object has at least its metadata. */
        kept = o;
        snapshot_add(&b->kept, kind, TAKE(o));
        if (kind == SNAP_POD)
                remember_pod(b, kept, json);
        return 0;
}

static int request_list(
        struct bug_report *b, const struct bug_report_list *l, const char *plural, const char *ns)
{
        const struct resource_type *t = snapshot_types[l->kind].api;
        CLEANUP(buf_fini) struct buf path = {};
        int r;

        b->stream = stream_new(STREAM_LIST, OBJECT_MAX, on_object, b);
        stream_set_mask(b->stream, field_mask_of(t));
        b->list = l;
        b->n_items = b->n_skipped = 0;
        buf_reset(&b->body);
        add_type(&b->body, l, "List");
        buf_adds(&b->body, "\"items\":[");
        kube_path(&path, t->group, t->version, ns, plural, nullptr, nullptr);
        if (l->selector) {
                buf_adds(&path, "?fieldSelector=");
                buf_add_url(&path, l->selector);
        }
        r = get(b, &path);
        if (r == 0 && stream_end(b->stream) < 0)
                r = err_set(&b->error, ERR_MALFORMED, "the response is not a complete list");
        b->stream = stream_free(b->stream);
        buf_adds(&b->body, "\n]}\n");
        return r;
}

static void note_failed_list(struct bug_report *b, enum snapshot_kind kind, const char *part, int code)
{
        /* Older API servers have no ServiceCIDRs, and layer 2 needs none of the BGP kinds. */
        bool is_optional = kind == SNAP_CIDR || snapshot_kind_is_bgp(kind);

        if (code == ERR_TOO_BIG)
                add_note(b, &b->missing, part, "the list was cut at its size limit", false);
        else if (code != ERR_MISSING)
                add_note(b, &b->missing, part, b->error.text, code == ERR_DENIED);
        else if (!is_optional)
                add_note(b, &b->missing, part, "the API server does not serve this resource", false);
}

static void collect_list(struct bug_report *b, const struct bug_report_list *l)
{
        const char *plural = l->plural ? l->plural : snapshot_types[l->kind].api->plural,
                   *part = l->file ? l->file : plural;
        int r = request_list(b, l, plural, l->ns);

        if (r == ERR_DENIED && !l->ns && snapshot_types[l->kind].is_metallb)
                r = request_list(b, l, plural, namespace_fallback(&b->kept));
        if (r == 0 || b->n_items > 0)
                add_file(b, "objects", part, ".json", buf_str(&b->body), b->body.len);
        if (r < 0)
                note_failed_list(b, l->kind, part, r);
        if (b->n_skipped > 0)
                add_note(b, &b->missing, arena_printf(b->arena, "%zu %s", b->n_skipped, plural),
                        "too large, or not decodable", false);
        /* Sealing frees duplicates, so the Pods, which b->pods points to, are sealed only after the logs. */
        if (l->kind != SNAP_POD)
                snapshot_seal(&b->kept);
}

static void collect_bgp_objects(struct bug_report *b)
{
        const struct bug_report_list details[] = {
                { SNAP_COMMUNITY, .ns = b->kept.ns },
                { SNAP_BFDPROFILE, .ns = b->kept.ns },
                { SNAP_BGPSTATUS, .ns = b->kept.ns },
                { .kind = SNAP_FRRCONFIG },
                { SNAP_BGP_EXTRAS, .ns = b->kept.ns, .selector = "metadata.name=" SNAPSHOT_BGP_EXTRAS,
                        .file = "configmap-" SNAPSHOT_BGP_EXTRAS },
        };

        collect_list(b, &(struct bug_report_list){ SNAP_BGPPEER, .ns = b->kept.ns });
        collect_list(b, &(struct bug_report_list){ SNAP_BGPADV, .ns = b->kept.ns });
        if (!snapshot_uses_bgp(&b->kept))
                return;
        for (size_t i = 0; i < ARRAY_LEN(details); i++)
                collect_list(b, &details[i]);
}

static void collect_objects(struct bug_report *b)
{
        const struct bug_report_list own[] = {
                { SNAP_CONFSTATE, .ns = b->conf->install_ns },
                { SNAP_L2STATUS, .ns = b->conf->install_ns },
                { SNAP_POOL, .ns = b->conf->install_ns },
                { SNAP_L2ADV, .ns = b->conf->install_ns },
        }, others[] = {
                { .kind = SNAP_NODE },
                { .kind = SNAP_NAMESPACE },
                { .kind = SNAP_SERVICE },
                { .kind = SNAP_ENDPOINTSLICE },
                { .kind = SNAP_WEBHOOK },
                { .kind = SNAP_CIDR },
                { .kind = SNAP_WORKLOAD },
                { SNAP_WORKLOAD, .type = "Deployment", .plural = "deployments" },
                { SNAP_CONFIGMAP, .ns = "kube-system", .selector = "metadata.name=kube-proxy", .file = "configmap-kube-proxy" },
                { SNAP_CONFIGMAP, .ns = "kube-system", .selector = "metadata.name=kubeadm-config", .file = "configmap-kubeadm-config" },
                { SNAP_POD, .ns = b->kept.ns },
        };

        for (size_t i = 0; i < ARRAY_LEN(own); i++)
                collect_list(b, &own[i]);
        namespace_set(&b->kept, b->conf->install_ns ? b->conf->install_ns : namespace_detect(&b->kept));
        collect_bgp_objects(b);
        /* The speakers' memberlist port decides which other workloads are wanted, so their DaemonSet is read first.
         * The list of all DaemonSets then archives it, or reports the error. */
        (void)request_list(b, &(struct bug_report_list){ .kind = SNAP_WORKLOAD }, "daemonsets", b->kept.ns);
        for (size_t i = 0; i < ARRAY_LEN(others); i++)
                collect_list(b, &others[i]);
}

static void collect_events(struct bug_report *b)
{
        const struct bug_report_list of_services = { SNAP_EVENT, .selector = "involvedObject.kind=Service" },
                                     of_installation = { SNAP_EVENT, .ns = b->kept.ns,
                                             .selector = "involvedObject.kind!=Service",
                                             .file = "events-installation" };

        snapshot_seal(&b->kept);
        collect_list(b, &of_services);
        collect_list(b, &of_installation);
}

static void collect_node_reports(struct bug_report *b)
{
        SNAPSHOT_FOREACH (o, &b->kept, SNAP_CONFSTATE) {
                const char *report = kv_get(&o->annotations, NODEREPORT_ANNOTATION),
                           *node = announced_state_node_name(o);

                if (report && node && strcmp(o->ns, b->kept.ns) == 0)
                        add_file(b, "node-reports", node, ".json", report, strlen(report));
        }
}

/* ---- Logs ---- */

/* Returns ERR_DENIED if no log may be read, otherwise 0. */
static int collect_log(struct bug_report *b, const struct bug_report_pod *p, bool previous)
{
        CLEANUP(buf_fini) struct buf path = {};
        size_t start;
        int r;

        kube_path(&path, "", "v1", p->object->ns, "pods", p->object->name, "log");
        buf_addf(&path, "?" LOG_QUERY "%s&container=", previous ? "&previous=true" : "");
        buf_add_url(&path, p->container);
        buf_reset(&b->body);
        r = get(b, &path);
        if (r == ERR_DENIED) {
                add_note(b, &b->missing, "logs", b->error.text, true);
                return r;
        }
        start = b->body.len - MIN(b->body.len, BUG_REPORT_LOG_MAX);
        if (r == 0 || b->body.len > 0)
                add_file(b, "logs", p->object->name, previous ? ".previous.log" : ".log",
                        buf_str(&b->body) + start, b->body.len - start);
        if (r < 0 || start > 0)
                add_note(b, &b->missing,
                        arena_printf(b->arena, "%slog of %s", previous ? "previous " : "", p->object->name),
                        r < 0 ? b->error.text : "only the end fits the size limit", false);
        return 0;
}

/* Returns 0 for a controller, 1 for a speaker with a sign of trouble, and 2 for other speakers. */
static unsigned log_priority(const struct bug_report_pod *p)
{
        if (pods_is_controller(pod_of(p->object)))
                return 0;
        return p->has_restarted || !pod_of(p->object)->ready ? 1 : 2;
}

static void collect_logs(struct bug_report *b)
{
        size_t n = 0;

        for (unsigned priority = 0; priority <= 2; priority++)
                for (const struct bug_report_pod *p = b->pods; p; p = p->next) {
                        if (log_priority(p) != priority || n++ >= BUG_REPORT_PODS_MAX)
                                continue;
                        if (collect_log(b, p, false) < 0 || (p->has_restarted && collect_log(b, p, true) < 0))
                                return;
                }
        if (n > BUG_REPORT_PODS_MAX)
                add_note(b, &b->missing, arena_printf(b->arena, "logs of %zu Pods", n - BUG_REPORT_PODS_MAX),
                        arena_printf(b->arena, "the limit is %d Pods", BUG_REPORT_PODS_MAX), false);
}

/* ---- The archive ---- */

/* Writes report.json, or with @file the summary for -o json and -o yaml. */
static void write_manifest(struct buf *out, const struct bug_report *b, enum cli_format f, const char *file)
{
        struct encode_doc d = { .first = true };

        encode_open(&d, nullptr, '{');
        encode_string(&d, "file", file);
        encode_int(&d, "format", BUG_REPORT_FORMAT);
        encode_int(&d, "unixTime", b->conf->now_s);
        encode_string(&d, "namespace", b->kept.ns);
        encode_open(&d, "versions", '{');
        encode_string(&d, "plugin", VERSION);
        encode_string(&d, "kubernetes", b->server_version);
        encode_open(&d, "pods", '[');
        SNAPSHOT_FOREACH (o, &b->kept, SNAP_POD) {
                encode_open(&d, nullptr, '{');
                encode_string(&d, "name", o->name);
                encode_string(&d, "node", pod_of(o)->node);
                encode_string(&d, "image", pod_of(o)->image);
                encode_close(&d, '}');
        }
        encode_close(&d, ']');
        encode_close(&d, '}');
        encode_open(&d, "missing", '[');
        for (const struct bug_report_note *n = b->missing.first; n; n = n->next) {
                encode_open(&d, nullptr, '{');
                encode_string(&d, "part", n->part);
                encode_string(&d, "reason", n->reason);
                encode_bool(&d, "denied", n->denied);
                encode_close(&d, '}');
        }
        encode_close(&d, ']');
        encode_open(&d, "files", '[');
        for (const struct bug_report_note *n = b->files.first; n; n = n->next)
                encode_string(&d, nullptr, n->part);
        encode_close(&d, ']');
        encode_close(&d, '}');
        encode_finish(&d, out, f);
}

static void write_summary(struct buf *out, const struct bug_report *b, const char *path)
{
        struct cli_output output = { .buf = out, .arena = b->arena };

        if (b->conf->format > CLI_FORMAT_WIDE) {
                write_manifest(out, b, b->conf->format, path);
                return;
        }
        cli_print_line(&output, CLI_COLOR_NONE, "wrote %s (%zu files, %zu KiB)",
                strcmp(path, "-") == 0 ? "the archive" : path, b->files.n + 1, b->archive.len >> 10);
        for (const struct bug_report_note *n = b->missing.first; n; n = n->next)
                cli_print_line(&output, CLI_COLOR_NONE, "missing: %s: %s", n->part, n->reason);
        cli_print_line(&output, CLI_COLOR_NONE,
                "The archive has no Secrets, but it has names, IPs, MAC addresses and logs. Review it before you share it.");
}

static int save(const struct buf *archive, const char *path, struct err *e)
{
        bool is_stdout = strcmp(path, "-") == 0;
        int fd = is_stdout ? STDOUT_FILENO : open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600), r = 0;

        if (fd < 0)
                return err_set(e, -errno, "cannot create %s: %s. Give another file name, or - for stdout",
                        path, strerror(errno));
        for (size_t done = 0; done < archive->len && r == 0;) {
                ssize_t n = write(fd, archive->p + done, archive->len - done);

                if (n >= 0)
                        done += (size_t)n;
                else if (errno != EINTR)
                        r = -errno;
        }
        if (!is_stdout && close(fd) < 0 && r == 0)
                r = -errno;
        if (!is_stdout && r < 0)
                (void)unlink(path);
        return r < 0 ? err_set(e, r, "cannot write %s: %s", path, strerror(-r)) : 0;
}

static int collect(struct bug_report *b, struct err *e)
{
        int r = collect_version(b, e);

        if (r < 0)
                return r;
        collect_objects(b);
        collect_node_reports(b);
        collect_logs(b);
        /* Unreachable kubelets must not cost the events. */
        b->n_timeouts = MIN(b->n_timeouts, TIMEOUTS_MAX - 1u);
        collect_events(b);
        buf_reset(&b->body);
        write_manifest(&b->body, b, CLI_FORMAT_JSON, nullptr);
        tar_add(&b->archive, BUG_REPORT_DIR, "report.json", buf_str(&b->body), b->body.len, b->conf->now_s);
        tar_end(&b->archive);
        return 0;
}

static void on_closed(void *)
{
        /* The event loop exits once the client is closed. */
}

static int connect_and_collect(struct bug_report *b, struct err *e)
{
        int r = uv_loop_init(&b->loop), closed;

        if (r < 0)
                return r;
        (void)uv_timer_init(&b->loop, &b->timer); /* Cannot fail. */
        r = kube_new(&b->kube, &b->loop, b->conf->kube, nullptr, nullptr, e);
        if (r == 0) {
                r = collect(b, e);
                kube_close(b->kube, on_closed, nullptr);
        }
        uv_close((uv_handle_t *)&b->timer, nullptr);
        (void)uv_run(&b->loop, UV_RUN_DEFAULT);
        closed = uv_loop_close(&b->loop);
        assert(closed == 0);
        return r;
}

int bug_report_write(struct buf *out, const struct bug_report_conf *conf, struct err *e)
{
        struct bug_report b = { .conf = conf, .kept = { .lb_class = "", .ns_hint = conf->ns_hint } };
        CLEANUP(arena_freep) struct arena *arena = arena_new(4096);
        char default_path[64] = BUG_REPORT_DIR ".tar";
        const char *path = conf->path ? conf->path : default_path;
        time_t now = (time_t)conf->now_s;
        struct tm tm;
        int r;

        if (strcmp(path, "-") == 0 && isatty(STDOUT_FILENO))
                return err_set(e, -EINVAL,
                        "stdout is a terminal. Redirect it to a file, and do not pass -t to `kubectl exec`");
        if (gmtime_r(&now, &tm))
                (void)strftime(default_path, sizeof(default_path), BUG_REPORT_DIR "-%Y%m%d-%H%M%S.tar", &tm);
        b.arena = arena;
        r = connect_and_collect(&b, e);
        if (r == 0)
                r = save(&b.archive, path, e);
        if (r == 0)
                write_summary(out, &b, path);
        snapshot_fini(&b.kept);
        buf_fini(&b.archive);
        buf_fini(&b.body);
        return r;
}
