/* SPDX-License-Identifier: Apache-2.0 */
/* Computes the status, events and log entries for one Service from its object and the allocator. Pure: no
 * I/O, clock or logging.
 *
 * The allocator's state takes precedence over the Service's status, because the cached status may predate the
 * controller's last write, or another client may have cleared it. The status is used only where the allocator
 * knows nothing, as after a restart.
 *
 * Events are not repeated. A rejection is reported only if the condition does not already state it, and all
 * events of a plan are dropped if they equal those of the previous plan. ipam_set_user_data() stores a hash
 * of the events for this purpose. */
#include "common/ipam/plan.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/fnv.h"

#define OLD_PREFIX "metallb.universe.tf/"
#define TEXT_MAX   1024
#define NO_POOLS \
        "there is no address pool in the controller's namespace (kubectl get ipaddresspools -A shows all)"

struct build {
        struct plan *p;
        struct arena *a;
        struct ipam *m;
        const struct service *s;
        struct request q;
        struct ipam_held held; /* The addresses of the Service after planning. */
        struct ipam_why lost, why;
        bool is_refused; /* The events added so far describe a rejection. */
};

/* ---- messages, events and log entries ---- */

/* Formats a length-limited message in the arena and replaces everything except printable ASCII. User input
 * can contain any bytes, and the message must compare equal when it is read back from the API server. */
static const char *PRINTF_LIKE(2, 3) text(struct arena *a, const char *fmt, ...)
{
        char out[TEXT_MAX];
        va_list ap;

        va_start(ap, fmt);
        (void)vsnprintf(out, sizeof(out), fmt, ap); /* Longer messages are truncated. */
        va_end(ap);
        for (char *c = out; *c; c++)
                if (*c < ' ' || *c > '~')
                        *c = '?';
        return arena_dup(a, out);
}

struct ip_list_text {
        char v[2 * IP_TEXT_MAX + 8];
};

/* Formats addresses as ["10.0.0.1" "fd00::1"], like MetalLB's events. */
static const char *quoted(const struct ipam_held *h, struct ip_list_text *out)
{
        char ip[2][IP_TEXT_MAX] = { "", "" };

        for (size_t i = 0; i < h->n; i++)
                ip_format(&h->ips[i], ip[i]);
        if (h->n == 2)
                (void)snprintf(out->v, sizeof(out->v), "[\"%s\" \"%s\"]", ip[0], ip[1]);
        else
                (void)snprintf(out->v, sizeof(out->v), h->n ? "[\"%s\"]" : "[]%s", ip[0]);
        return out->v;
}

static const char *from_pools(struct build *b)
{
        const struct ipam_held *h = &b->held;

        if (h->n == 2 && strcmp(h->pools[0], h->pools[1]) != 0)
                return text(b->a, "pools \"%s\" and \"%s\"", h->pools[0], h->pools[1]);
        return text(b->a, "pool \"%s\"", h->n ? h->pools[0] : "");
}

static void say(struct build *b, bool is_warning, const char *reason, const char *message)
{
        struct plan *p = b->p;

        if (p->n_events < PLAN_EVENTS_MAX)
                p->events[p->n_events++] = (struct plan_event){ is_warning, reason, message };
}

static void note(struct build *b, enum plan_level level, const char *event, const char *reason,
        const char *error, const char *msg)
{
        struct plan *p = b->p;
        const struct ipam_held *h = &b->held;
        char ip[2][IP_TEXT_MAX] = { "", "" };

        for (size_t i = 0; i < h->n; i++)
                ip_format(&h->ips[i], ip[i]);
        if (p->n_logs < PLAN_LOGS_MAX)
                p->logs[p->n_logs++] = (struct plan_log){
                        .level = level,
                        .event = event,
                        .op = strcmp(event, "allocationFailed") == 0 ? "allocateIPs" : NULL,
                        .reason = reason,
                        .ips = arena_printf(b->a, "%s%s%s", ip[0], h->n == 2 ? "," : "", ip[1]),
                        .pool = h->n ? arena_dup(b->a, h->pools[0]) : "",
                        .error = error,
                        .msg = msg,
                };
}

const char *plan_slip(struct arena *a, const struct service *s)
{
        const struct kv_list *l = &s->meta.annotations;

        for (size_t i = 0; i < l->n; i++) {
                const char *slash = strchr(l->v[i].key, '/'),
                           *meant = slash ? request_meant(slash + 1) : NULL;

                if (meant && !service_annotation(&s->meta, meant))
                        return text(a, "annotation %s is not read: did you mean metallb.io/%s?", slash + 1,
                                meant);
        }
        return NULL;
}

static void set_condition(struct build *b, bool is_true, const char *reason, const char *message)
{
        struct plan_condition *c = arena_calloc(b->a, 1, sizeof(*c));
        const char *slip = plan_slip(b->a, b->s);

        if (!c)
                return;
        if (slip)
                message = text(b->a, "%s; %s", message, slip);
        *c = (struct plan_condition){ is_true ? "True" : "False", reason, message };
        b->p->condition = c;
}

/* ---- addresses to claim ---- */

static bool wants(const struct request *q, const struct ip *ip)
{
        if (q->fault == REQUEST_BAD_CLUSTER_IPS)
                return true; /* The Service's families are unknown, so keep every address. */
        return ip->family == IP_V4 ? q->want4 : q->want6;
}

static bool is_said(const struct service *s, const char *what)
{
        const struct condition *c = condition_get(&s->conditions, PLAN_CONDITION);

        return c && strstr(c->message, what);
}

/* True if the Service's condition mentions @ip, which shows that this controller assigned it. */
static bool is_named(const struct service *s, const struct ip *ip)
{
        char quote[IP_TEXT_MAX + 2], text[IP_TEXT_MAX];

        (void)snprintf(quote, sizeof(quote), "\"%s\"", ip_format(ip, text));
        return is_said(s, quote);
}

/* True if @ip is a node address although the condition says that a different address was assigned. ServiceLB
 * of k3s repeatedly overwrites the status in this way. */
static bool is_overwritten(const struct ipam *m, const struct service *s, const struct ip *ip)
{
        return ipam_is_node(m, ip) && is_said(s, "IP [\"") && !is_named(s, ip);
}

/* Stores in @ips the addresses to claim and returns their number. For each family, the allocator's address is
 * used if there is one, and otherwise the address in the status. Families that the Service does not have are
 * skipped. */
static size_t claimed(
        const struct ipam *m, const struct service *s, struct request *q, struct ip ips[static 2])
{
        struct ipam_held held;
        bool has[2] = { false, false };
        size_t n = 0;

        ipam_get(m, q->key, &held);
        for (size_t i = 0; i < held.n; i++) {
                has[held.ips[i].family == IP_V6] = true;
                if (wants(q, &held.ips[i]))
                        ips[n++] = held.ips[i];
        }
        for (size_t i = 0; i < q->n_current; i++)
                if (!has[q->current[i].family == IP_V6] && wants(q, &q->current[i]) &&
                        !is_overwritten(m, s, &q->current[i])) {
                        q->current_is_ours |= is_named(s, &q->current[i]);
                        ips[n++] = q->current[i];
                }
        return n;
}

static bool keeps_nothing(const struct request *q)
{
        return q->fault == REQUEST_NO_CLUSTER_IPS || q->fault == REQUEST_NOT_ENOUGH_CLUSTER_IPS;
}

static bool is_ours(const struct plan_conf *conf, const struct service *s)
{
        return s->is_load_balancer && service_class_matches(s, conf->lb_class);
}

static bool in_status(const struct request *q, const struct ip *ip)
{
        for (size_t i = 0; i < q->n_current; i++)
                if (ip_equal(&q->current[i], ip))
                        return true;
        return false;
}

/* ---- reporting the outcome ---- */

/* Reports that the Service has lost an address, or that its status is malformed. */
static void say_lost(struct build *b)
{
        char why[IPAM_WHY_TEXT_MAX];

        if (b->q.current_is_odd) {
                say(b, true, "nolbIPsIPFamily",
                        text(b->a,
                                "Failed to retrieve LBIPs IPFamily for \"%s\": the addresses in status are not one of each family",
                                b->q.key));
                note(b, PLAN_ERROR, "clearAssignment", "nolbIPsIPFamily", "",
                        "status holds no valid set of addresses");
        }
        if (b->lost.n == 0)
                return;
        if (ipam_n_pools(b->m) == 0) {
                /* As in MetalLB, record no event: the Service is treated like any other that waits for a
                 * pool. */
                note(b, PLAN_INFO, "clearAssignment", "noConfig", "", "pools are empty");
                return;
        }
        ipam_why_text(&b->lost, why);
        say(b, false, "ClearAssignment",
                text(b->a,
                        "current IP for \"%s\" not allowed by config, will attempt for new IP assignment: %s",
                        b->q.key, why));
        note(b, PLAN_INFO, "clearAssignment", "notAllowed", text(b->a, "%s", why),
                "current IP not allowed by config, clearing");
}

/* Reports a rejection in the condition, an event and the log. If @message is NULL, no event is recorded, as
 * in MetalLB. */
static void say_refused(struct build *b, const char *reason, const char *message, const char *what)
{
        struct ip_list_text ips;

        if (b->held.n > 0)
                set_condition(
                        b, false, reason, text(b->a, "keeps IP %s, but %s", quoted(&b->held, &ips), what));
        else
                set_condition(b, false, reason, text(b->a, "%s", what));
        if (message)
                say(b, true, reason, message);
        else
                b->p->n_events = 0;
        b->is_refused = true;
        b->p->state = b->held.n > 0 ? PLAN_DEGRADED : PLAN_PENDING;
        note(b, PLAN_ERROR, "allocationFailed", reason, what, "IP allocation failed");
}

/* Reports an invalid request, in MetalLB's wording where users may search for it. Missing cluster IPs cause
 * no event, because the API server is about to set them. */
static void say_fault(struct build *b)
{
        const char *what = text(b->a, "%s", b->q.fault_text), *key = b->q.key;
        bool keeps = b->held.n > 0;

        if (b->q.fault == REQUEST_NO_CLUSTER_IPS)
                say_refused(b, "NoClusterIPs", NULL, what);
        else if (b->q.fault == REQUEST_NOT_ENOUGH_CLUSTER_IPS)
                say_refused(b, "NotEnoughClusterIPs",
                        text(b->a, "Service requires dual stack but not enough clusterips: %s", what), what);
        else if (b->q.fault == REQUEST_BAD_CLUSTER_IPS && keeps)
                say_refused(b, "noclusterIPsIPFamily",
                        text(b->a, "Failed to retrieve ClusterIPs IPFamily for \"%s\": %s", key, what), what);
        else if (b->q.fault == REQUEST_BAD_IPS && keeps)
                say_refused(b, "LoadBalancerFailed",
                        text(b->a, "invalid requested loadbalancer IPs: %s", what), what);
        else
                say_refused(b, "AllocationFailed",
                        text(b->a, "Failed to allocate IP for \"%s\": %s", key, what), what);
        b->p->pending = "invalid";
}

/* Reports that ipam_allocate() failed with @code. */
static void say_failed(struct build *b, int code)
{
        bool has_pools = ipam_n_pools(b->m) > 0;
        /* The Service would have accepted any address. */
        bool any = b->q.n_ips == 0 && (code == ERR_FULL || (has_pools && !*b->q.pool));
        char why[IPAM_WHY_TEXT_MAX];
        const char *what = text(b->a, "%s%s", any ? "no available IPs: " : "", ipam_why_text(&b->why, why));

        say_refused(b, "AllocationFailed",
                text(b->a, "Failed to allocate IP for \"%s\": %s", b->q.key, has_pools ? what : NO_POOLS),
                what);
        b->p->pending = ipam_why_word(&b->why);
}

static void say_assigned(struct build *b)
{
        char why[IPAM_WHY_TEXT_MAX], ip[IP_TEXT_MAX];
        struct ip_list_text ips;
        const struct ip *new_ip = NULL;
        size_t n_new = 0;

        b->p->state = PLAN_ASSIGNED;
        for (size_t i = 0; i < b->held.n; i++)
                if (!in_status(&b->q, &b->held.ips[i])) {
                        new_ip = &b->held.ips[i];
                        n_new++;
                }
        if (n_new == 1 && b->held.n == 2 && b->q.n_current == 1) {
                say(b, false, "IPAllocated",
                        text(b->a, "Assigned additional IP \"%s\"", ip_format(new_ip, ip)));
                note(b, PLAN_INFO, "ipAllocated", "", "", "Additional IP address assigned by controller");
        } else if (n_new > 0) {
                say(b, false, "IPAllocated", text(b->a, "Assigned IP %s", quoted(&b->held, &ips)));
                note(b, PLAN_INFO, "ipAllocated", "", "", "IP address assigned by controller");
        }
        if (b->why.n == 0) {
                set_condition(b, true, "IPAllocated",
                        text(b->a, "Assigned IP %s from %s", quoted(&b->held, &ips), from_pools(b)));
                return;
        }
        ipam_why_text(&b->why, why);
        set_condition(b, true, "IPAllocated",
                text(b->a, "Assigned IP %s from %s, without the second family: %s", quoted(&b->held, &ips),
                        from_pools(b), why));
        say(b, false, "AdditionalAssignFailed",
                text(b->a, "cannot assign additional IP in PreferDualStack: %s", why));
        b->is_refused = true;
}

static bool shows_old(const struct build *b)
{
        for (size_t i = 0; i < b->q.n_current; i++)
                if (!ipam_holds(b->m, b->q.key, &b->q.current[i]))
                        return true;
        return false;
}

/* Clears the status of a member of a swap. The other members can publish this Service's old addresses only
 * after they are gone from its status. */
static void say_pause(struct build *b)
{
        struct ipam_held old = { .n = b->q.n_current };
        struct ip_list_text was, next;
        const char *what;

        memcpy(old.ips, b->q.current, sizeof(old.ips));
        what = text(b->a, "Exchanging addresses with other Services: %s is given up first, %s comes next",
                quoted(&old, &was), quoted(&b->held, &next));
        b->held.n = 0;
        b->p->state = PLAN_PENDING;
        b->p->pending = "conflict"; /* Keep the label that the Service had before the swap. */
        set_condition(b, false, "ExchangingAddresses", what);
        say(b, false, "ExchangingAddresses", what);
        note(b, PLAN_INFO, "clearAssignment", "exchangingIPs", "",
                "the address goes to a service that asked for it, another one comes next");
}

/* ---- the desired status and annotation ---- */

static bool same_ips(const struct request *q, const struct ipam_held *h)
{
        bool same = !q->current_is_odd && q->n_current == h->n;

        for (size_t i = 0; same && i < h->n; i++)
                same = ip_equal(&q->current[i], &h->ips[i]);
        return same;
}

/* Returns the value for plan.blocked_by. If the status must be written anyway, returns NULL, so that the
 * condition states the rejection. */
static const char *leaving_from(const struct build *b)
{
        for (size_t i = 0; same_ips(&b->q, &b->held) && i < b->why.n; i++)
                if (b->why.v[i].reason == IPAM_IS_LEAVING)
                        return arena_dup(b->a, b->why.v[i].other);
        return NULL;
}

/* Keeps the existing condition, because it is too early to report a failure. */
static void say_nothing(struct build *b)
{
        const struct condition *there = condition_get(&b->s->conditions, PLAN_CONDITION);
        struct plan_condition *c = there ? arena_calloc(b->a, 1, sizeof(*c)) : NULL;

        if (c)
                *c = (struct plan_condition){ there->status, there->reason, there->message };
        b->p->condition = c;
        b->p->state = b->held.n > 0 ? PLAN_DEGRADED : PLAN_PENDING;
        b->p->pending = ipam_why_word(&b->why);
}

/* Returns the ingress entry for @ip. An existing entry is reused as it is, because another controller may own
 * its other fields. */
static struct service_ingress entry_for(struct build *b, const struct ip *ip)
{
        const struct service_ingress *there = service_find_ingress(b->s->ingress, b->s->n_ingress, ip);
        char out[IP_TEXT_MAX];

        if (there)
                return *there;
        return (struct service_ingress){
                .ip = arena_dup(b->a, ip_format(ip, out)), .hostname = "", .ip_mode = ""
        };
}

/* When the addresses change, hostname entries that other controllers added are removed, too. Hostnames that
 * are added later are left alone, to avoid a write conflict. */
static void want_ingress(struct build *b)
{
        struct plan *p = b->p;
        struct service_ingress *v;
        size_t n = 0;

        if (same_ips(&b->q, &b->held)) {
                p->ingress = b->s->ingress;
                p->n_ingress = b->s->n_ingress;
                return;
        }
        v = arena_calloc(b->a, b->held.n, sizeof(*v));
        for (size_t i = 0; v && i < b->held.n; i++)
                v[n++] = entry_for(b, &b->held.ips[i]);
        p->ingress = v;
        p->n_ingress = n;
        p->ingress_differs = true;
}

static void compare_pool(struct build *b)
{
        const struct kv_list *l = &b->s->meta.annotations;
        const char *there = kv_get(l, PLAN_POOL_ANNOTATION);

        b->p->pool_differs = !there != !b->p->pool || (there && strcmp(there, b->p->pool) != 0) ||
                kv_get(l, PLAN_OLD_POOL_ANNOTATION);
}

static void want_pool(struct build *b)
{
        b->p->pool = b->held.n ? arena_dup(b->a, b->held.pools[0]) : NULL;
        compare_pool(b);
}

static void compare_condition(struct build *b)
{
        const struct condition *there = condition_get(&b->s->conditions, PLAN_CONDITION);
        const struct plan_condition *c = b->p->condition;

        b->p->condition_differs = !there != !c ||
                (c &&
                        (strcmp(there->status, c->status) != 0 || strcmp(there->reason, c->reason) != 0 ||
                                strcmp(there->message, c->message) != 0));
}

static void say_annotations(struct build *b)
{
        const struct kv_list *l = &b->s->meta.annotations;
        const char *slip = plan_slip(b->a, b->s);

        /* The condition also contains the message, which prevents repeating the event. */
        if (b->p->condition_differs && slip)
                say(b, true, "unknownAnnotation", slip);
        if (!b->p->ingress_differs && !b->p->pool_differs)
                return;
        for (size_t i = 0; i < l->n; i++)
                /* The controller wrote that annotation, not the user. */
                if (strncmp(l->v[i].key, OLD_PREFIX, strlen(OLD_PREFIX)) == 0 &&
                        !request_meant(l->v[i].key + strlen(OLD_PREFIX)) &&
                        strcmp(l->v[i].key, PLAN_OLD_POOL_ANNOTATION) != 0)
                        say(b, true, "deprecatedAnnotation",
                                text(b->a,
                                        "Service uses deprecated annotation %s, use the prefix metallb.io/ instead",
                                        l->v[i].key));
}

/* Drops the events and log entries that were already reported. */
static void settle_events(struct build *b)
{
        struct plan *p = b->p;
        uint64_t h = FNV_BASIS;

        if (b->is_refused && !p->condition_differs) { /* The condition already states the rejection. */
                size_t n = 0;

                for (size_t i = 0; i < p->n_events; i++)
                        if (strcmp(p->events[i].reason, "IPAllocated") == 0 ||
                                strcmp(p->events[i].reason, "ClearAssignment") == 0)
                                p->events[n++] = p->events[i];
                p->n_logs = n ? p->n_logs : 0;
                p->n_events = n;
        }
        if (p->n_events == 0) {
                if (p->write) /* The state has changed, so the previous events may be recorded again. */
                        ipam_set_mark(b->m, b->q.key, 0);
                return;
        }
        h = fnv_text(h, b->s->meta.uid);
        for (size_t i = 0; i < p->n_events; i++)
                h = fnv_text(fnv_text(h, p->events[i].reason), p->events[i].message);
        if (h == ipam_mark(b->m, b->q.key)) {
                p->n_events = 0;
                p->n_logs = 0;
        }
        ipam_set_mark(b->m, b->q.key, h);
}

static int finish(struct build *b)
{
        want_ingress(b);
        want_pool(b);
        compare_condition(b);
        say_annotations(b);
        if (!arena_ok(b->a))
                return -ENOMEM;
        b->p->write = b->p->ingress_differs || b->p->pool_differs || b->p->condition_differs;
        return 0;
}

/* ---- Services that another load balancer serves ---- */

static bool asks_us(const struct object *o)
{
        for (size_t i = 0; i < o->annotations.n; i++)
                for (size_t j = 0; object_annotation_prefixes[j]; j++)
                        if (strncmp(o->annotations.v[i].key, object_annotation_prefixes[j],
                                    strlen(object_annotation_prefixes[j])) == 0)
                                return true;
        return false;
}

/* True if the Service has a status, but nothing on it comes from this controller or is addressed to it. A
 * False condition is ignored, because it may have been set before the other load balancer wrote its
 * address. */
static bool is_foreign(const struct ipam *m, const struct service *s)
{
        const struct condition *c = condition_get(&s->conditions, PLAN_CONDITION);
        struct ip ip;

        if (s->lb_class || s->n_ingress == 0 || asks_us(&s->meta) || (c && strcmp(c->status, "True") == 0))
                return false;
        for (size_t i = 0; i < s->n_ingress; i++)
                if (ip_parse(&ip, s->ingress[i].ip) == 0 && ipam_covers(m, &ip) &&
                        (!ipam_is_node(m, &ip) || is_named(s, &ip)))
                        return false;
        return true;
}

static bool holds_nothing(const struct ipam *m, const char *key)
{
        struct ipam_held held;

        (void)ipam_get(m, key, &held); /* An unknown Service has no addresses. */
        return held.n == 0;
}

static void say_taken(struct build *b)
{
        const char *theirs = plan_theirs(b->a, b->m, b->q.key, b->s);

        say(b, true, "ClearAssignment",
                text(b->a,
                        "current IP for \"%s\" not allowed by config, will attempt for new IP assignment: %s. If another load balancer serves this Service, let one of the two serve a loadBalancerClass of its own; ServiceLB of k3s heeds none, so turn it off (k3s server --disable servicelb)",
                        b->q.key, theirs));
        note(b, PLAN_WARN, "clearAssignment", "foreignIP", theirs, "another program's address is replaced");
}

/* ---- planning ---- */

/* Writes a log entry if one of the addresses in @before was replaced because the user requested a different
 * address or pool. */
static void say_moved(struct build *b, const struct ip *before, size_t n)
{
        for (size_t i = 0; i < n; i++) {
                bool is_kept = false;

                for (size_t j = 0; j < b->held.n; j++)
                        is_kept |= ip_equal(&before[i], &b->held.ips[j]);
                if (is_kept)
                        continue;
                if (b->q.n_ips > 0)
                        note(b, PLAN_INFO, "clearAssignment", "differentIPRequested", "",
                                "user requested a different IP than the one currently assigned");
                else
                        note(b, PLAN_INFO, "clearAssignment", "differentPoolRequested", "",
                                "user requested a different pool than the one currently assigned");
                return;
        }
}

static int plan_faulty(struct build *b)
{
        bool had = b->q.n_current > 0 || b->q.current_is_odd;

        ipam_stop_waiting(b->m, b->q.key);
        if (had && b->q.fault == REQUEST_NO_CLUSTER_IPS)
                note(b, PLAN_INFO, "clearAssignment", "noClusterIPs", "", "the Service has no cluster IP");
        if (had && b->q.fault == REQUEST_NOT_ENOUGH_CLUSTER_IPS)
                note(b, PLAN_INFO, "clearAssignment", "notEnoughClusterIPs", "",
                        "the Service has one cluster IP only");
        ipam_get(b->m, b->q.key, &b->held);
        if (ipam_pauses(b->m, b->q.key, shows_old(b)))
                say_pause(b);
        else
                say_fault(b);
        return finish(b);
}

static int plan_ours(struct build *b, uint64_t now_ms)
{
        struct ip before[2];
        size_t n = keeps_nothing(&b->q) ? 0 : claimed(b->m, b->s, &b->q, before);
        int r = ipam_claim(b->m, &b->q, before, n, now_ms, &b->lost);

        if (r < 0)
                return r;
        if (b->lost.n > 0 || b->q.current_is_odd)
                say_lost(b);
        if (b->q.fault != REQUEST_OK)
                return plan_faulty(b);
        ipam_get(b->m, b->q.key, &b->held);
        for (size_t i = 0; i < b->held.n; i++)
                before[i] = b->held.ips[i];
        n = b->held.n;
        r = ipam_allocate(b->m, &b->q, now_ms, &b->why);
        if (r == -ENOMEM)
                return r;
        ipam_get(b->m, b->q.key, &b->held);
        if (ipam_pauses(b->m, b->q.key, shows_old(b))) {
                /* Other Services wait for this status to be cleared, whatever this Service requests now. */
                say_pause(b);
        } else if (r < 0 && (b->p->awaits = leaving_from(b))) {
                say_nothing(b);
        } else if (r < 0) {
                say_failed(b, r);
        } else {
                say_moved(b, before, n);
                say_assigned(b);
        }
        return finish(b);
}

/* Plans a Service that has an address from another load balancer. The Service is left unchanged until a pool
 * can serve it. Its current address works, so it waits behind all other Services regardless of its age. */
static int plan_foreign(struct build *b, uint64_t now_ms)
{
        struct plan *p = b->p;
        int r;

        b->q.created_s = INT64_MAX;
        r = ipam_claim(b->m, &b->q, NULL, 0, now_ms, NULL);
        if (r == 0 && b->q.fault == REQUEST_OK)
                r = ipam_allocate(b->m, &b->q, now_ms, &b->why);
        else
                ipam_stop_waiting(b->m, b->q.key);
        if (r == -ENOMEM)
                return r;
        if (r == 0 && b->q.fault == REQUEST_OK) {
                say_taken(b);
                ipam_get(b->m, b->q.key, &b->held);
                say_assigned(b);
                return finish(b);
        }
        p->state = PLAN_LEFT;
        p->ingress = b->s->ingress;
        p->n_ingress = b->s->n_ingress;
        compare_condition(b);
        p->write = p->condition_differs;
        return 0;
}

static bool is_theirs(const struct plan_conf *conf, const struct service *s)
{
        return s->is_load_balancer && !is_ours(conf, s);
}

/* Reserves the addresses that a Service uses independently of this allocator: its external IPs, which every
 * node intercepts, and the addresses that the load balancer of another class assigned. */
static int tell_others(struct ipam *m, const struct plan_conf *conf, struct arena *a, const struct request *q,
        const struct service *s)
{
        struct ip *theirs = arena_calloc(a, s->n_ingress + 1, sizeof(*theirs));
        size_t n = 0, n_theirs = 0;
        int r;

        if (!theirs)
                return -ENOMEM;
        while (s->external_ips && s->external_ips[n].family != IP_NONE)
                n++;
        for (size_t i = 0; is_theirs(conf, s) && i < s->n_ingress; i++)
                n_theirs += ip_parse(&theirs[n_theirs], s->ingress[i].ip) == 0;
        r = ipam_set_external(m, q, s->external_ips, n);
        if (r >= 0)
                r = ipam_set_theirs(m, q->key, theirs, n_theirs);
        return MIN(r, 0);
}

static void say_external(struct build *b)
{
        const struct ip *at = b->s->external_ips;
        char ip[IP_TEXT_MAX];

        if (!at || !ipam_external_is_new(b->m, b->q.key))
                return;
        for (; at->family != IP_NONE; at++) {
                const char *holder = ipam_holder(b->m, at, b->q.key);

                if (holder)
                        say(b, true, "ExternalIPInUse",
                                text(b->a,
                                        "%s in spec.externalIPs is the address of Service %s: on every node, what is sent there to a port of both may reach the wrong one",
                                        ip_format(at, ip), holder));
        }
}

/* Plans a Service that is not, or no longer, of type LoadBalancer. Its ingress list, pool annotation and
 * condition are removed, whatever its class was. */
static int plan_not_lb(struct build *b, uint64_t now_ms)
{
        struct plan *p = b->p;

        p->state = PLAN_NOT_OURS;
        p->ingress_differs = b->s->n_ingress > 0;
        compare_pool(b);
        compare_condition(b);
        p->write = p->ingress_differs || p->pool_differs || p->condition_differs;
        if (ipam_release(b->m, b->q.key, now_ms) || p->write)
                note(b, PLAN_INFO, "clearAssignment", "notLoadBalancer", "", "not a LoadBalancer");
        return arena_ok(b->a) ? 0 : -ENOMEM;
}

int plan_service(struct plan *ret, struct arena *a, struct ipam *m, const struct plan_conf *conf,
        const struct plan_in *in, uint64_t now_ms)
{
        struct plan p = { .pending = "" };
        struct build b = { .p = &p, .a = a, .m = m, .s = in->service };
        int r = request_init(&b.q, a, in->service, in->ns_labels);

        if (r == 0)
                r = tell_others(m, conf, a, &b.q, b.s);
        if (r < 0)
                return r;
        if (!b.s->is_load_balancer) {
                r = plan_not_lb(&b, now_ms);
        } else if (!is_ours(conf, b.s)) {
                /* Another controller manages this Service, so do not write to it. */
                p.ingress = b.s->ingress;
                p.n_ingress = b.s->n_ingress;
                p.pool = kv_get(&b.s->meta.annotations, PLAN_POOL_ANNOTATION);
                if (ipam_release(m, b.q.key, now_ms))
                        note(&b, PLAN_INFO, "clearAssignment", "otherClass", "",
                                "the Service is of another class");
        } else {
                r = is_foreign(m, b.s) && holds_nothing(m, b.q.key) ? plan_foreign(&b, now_ms)
                                                                    : plan_ours(&b, now_ms);
        }
        if (r == 0 && !arena_ok(a))
                r = -ENOMEM;
        if (r < 0)
                return r;
        settle_events(&b);
        say_external(&b);
        *ret = p;
        return 0;
}

int plan_reserve(struct ipam *m, const struct plan_conf *conf, const struct plan_in *in, uint64_t now_ms)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(256);
        struct request q;
        struct ip ips[2];
        int r = a ? request_init(&q, a, in->service, in->ns_labels) : -ENOMEM;

        if (r < 0 || !is_ours(conf, in->service) || q.fault != REQUEST_OK)
                return r;
        /* Such a Service is served last, and only plan_service() reports the takeover. */
        if (is_foreign(m, in->service) && holds_nothing(m, q.key))
                return 0;
        r = ipam_claim(m, &q, ips, claimed(m, in->service, &q, ips), now_ms, NULL);
        if (r >= 0)
                r = ipam_allocate(m, &q, now_ms, NULL);
        return r == -ENOMEM ? r : 0;
}

int plan_gone(struct plan *ret, struct arena *a, struct ipam *m, const char *key, uint64_t now_ms)
{
        struct plan p = { .pending = "" };
        struct build b = { .p = &p, .a = a, .m = m };

        ipam_get(m, key, &b.held);
        if (b.held.n > 0)
                note(&b, PLAN_INFO, "serviceDeleted", "", "", "service deleted");
        if (!arena_ok(a) || ipam_set_external(m, &(struct request){ .key = key }, NULL, 0) < 0 ||
                ipam_set_theirs(m, key, NULL, 0) < 0)
                return -ENOMEM;
        (void)ipam_release(m, key, now_ms);
        *ret = p;
        return 0;
}

/* ---- startup ---- */

/* Compares two objects like strcmp() on their "namespace/name" keys. */
static int key_cmp(const struct object *a, const struct object *b)
{
        size_t la = strlen(a->ns), lb = strlen(b->ns);
        int c = memcmp(a->ns, b->ns, MIN(la, lb));

        if (c != 0 || la == lb)
                return c ? c : strcmp(a->name, b->name);
        return la < lb ? '/' - (unsigned char)b->ns[la] : (unsigned char)a->ns[lb] - '/';
}

static int age_cmp(const void *a, const void *b)
{
        const struct object *x = &((const struct plan_in *)a)->service->meta;
        const struct object *y = &((const struct plan_in *)b)->service->meta;

        if (x->created_s != y->created_s)
                return x->created_s < y->created_s ? -1 : 1;
        return key_cmp(x, y);
}

/* True if the Service has an address that does not match its request. If the move was decided but not written
 * before a crash, that address may already belong to another Service. */
static bool is_leaving(const struct request *q)
{
        bool leaves = *q->pool && *q->current_pool && strcmp(q->pool, q->current_pool) != 0;

        for (size_t i = 0; q->n_ips > 0 && i < q->n_current; i++) {
                bool asked = false;

                for (size_t j = 0; j < q->n_ips; j++)
                        asked |= ip_equal(&q->current[i], &q->ips[j]);
                leaves |= !asked;
        }
        return leaves;
}

static int claim_one(struct ipam *m, const struct plan_in *in, bool leaving, uint64_t now_ms)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(256);
        struct request q;
        struct ip ips[2];
        int r = a ? request_init(&q, a, in->service, in->ns_labels) : -ENOMEM;

        if (r == 0 && !keeps_nothing(&q) && is_leaving(&q) == leaving)
                r = ipam_claim(m, &q, ips, claimed(m, in->service, &q, ips), now_ms, NULL);
        return MIN(r, 0);
}

static int take_others(struct ipam *m, const struct plan_conf *conf, const struct plan_in *in)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(256);
        struct request q;
        int r = a ? request_init(&q, a, in->service, in->ns_labels) : -ENOMEM;

        return r < 0 ? r : tell_others(m, conf, a, &q, in->service);
}

/* Moves the Services with another load balancer's address to the end, which matches their order in the wait
 * queues; see plan_foreign(). */
static int put_foreign_last(const struct ipam *m, struct plan_in *v, size_t n)
{
        CLEANUP(freep) struct plan_in *last = calloc(n + 1, sizeof(*last));
        size_t n_first = 0, n_last = 0;

        if (!last)
                return -ENOMEM;
        for (size_t i = 0; i < n; i++)
                if (is_foreign(m, v[i].service))
                        last[n_last++] = v[i];
                else
                        v[n_first++] = v[i];
        memcpy(v + n_first, last, n_last * sizeof(*last));
        return 0;
}

int plan_claim_all(struct ipam *m, const struct plan_conf *conf, struct plan_in *v, size_t n, uint64_t now_ms)
{
        int r = 0;

        if (n > 1)
                qsort(v, n, sizeof(*v), age_cmp);
        for (size_t i = 0; r == 0 && i < n; i++)
                if (v[i].service->external_ips || is_theirs(conf, v[i].service))
                        r = take_others(m, conf, &v[i]);
        for (size_t i = 0; r == 0 && i < 2 * n; i++) {
                const struct plan_in *in = &v[i % n];

                if (is_ours(conf, in->service))
                        r = claim_one(m, in, i >= n, now_ms);
        }
        return r < 0 ? r : put_foreign_last(m, v, n);
}
