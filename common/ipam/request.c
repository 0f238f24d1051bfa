/* SPDX-License-Identifier: Apache-2.0 */
/* Parses and validates the address request of a Service. */
#include "common/ipam/request.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/buf.h"
#include "common/ipam/conditions/condition_ips.h"

constexpr int QUOTED_MAX = 64; /* Maximum bytes of user input that an error message quotes. */

uint32_t request_port(const char *protocol, uint16_t port)
{
        static const char *const known[] = { "TCP", "UDP", "SCTP" };
        uint32_t code = 0xff;

        for (uint32_t i = 0; i < ARRAY_LEN(known); i++)
                if (strcmp(protocol, known[i]) == 0)
                        code = i + 1;
        return code << 16 | port;
}

bool request_has_ip(const struct request *q, const struct ip *ip)
{
        for (size_t i = 0; i < q->n_ips; i++)
                if (ip_equal(&q->ips[i], ip))
                        return true;
        return false;
}

const struct ip *request_find_family(const struct ip *v, size_t n, enum ip_family family)
{
        for (size_t i = 0; i < n; i++)
                if (v[i].family == family)
                        return &v[i];
        return nullptr;
}

const struct ip *request_recorded_ip(const struct request *q, enum ip_family family)
{
        return request_find_family(q->recorded, q->n_recorded, family);
}

/* Records an error, unless an earlier error is already recorded. */
static void set_error(struct request *q, enum request_error error, const char *message)
{
        if (q->error != REQUEST_OK)
                return;
        q->error = error;
        q->error_message = message;
}

static void read_families(struct request *q, struct arena *a, const struct service *s)
{
        struct ip ip[2] = {};

        if (s->cluster_ips.n == 0) {
                set_error(q, REQUEST_NO_CLUSTER_IPS, "the Service has no cluster IP");
                return;
        }
        for (size_t i = 0; i < MIN(s->cluster_ips.n, ARRAY_LEN(ip)); i++) {
                if (ip_parse(&ip[i], s->cluster_ips.v[i]) < 0) {
                        set_error(q, REQUEST_BAD_CLUSTER_IPS,
                                arena_printf(a, "cluster IP \"%.*s\" is not an IP address", QUOTED_MAX,
                                        s->cluster_ips.v[i]));
                        return;
                }
                q->want4 |= ip[i].family == IP_V4;
                q->want6 |= ip[i].family == IP_V6;
        }
        q->primary = ip[0].family;
        if (s->cluster_ips.n > 2 || (s->cluster_ips.n == 2 && ip[0].family == ip[1].family)) {
                q->want4 = q->want6 = false;
                set_error(q, REQUEST_BAD_CLUSTER_IPS, "the cluster IPs are not one of each family");
        } else if (s->ip_policy == SERVICE_REQUIRE_DUAL_STACK && s->cluster_ips.n < 2) {
                set_error(q, REQUEST_NOT_ENOUGH_CLUSTER_IPS,
                        "ipFamilyPolicy RequireDualStack needs two cluster IPs, the Service has one");
        }
}

static bool is_space(char c)
{
        return c == ' ' || (c >= '\t' && c <= '\r');
}

/* Splits @text at commas and trims white space. At most two addresses are parsed. */
static void read_ip_list(struct request *q, struct arena *a, const char *text)
{
        const char *end;

        for (const char *p = text;; p = end + 1) {
                size_t len;

                end = strchrnul(p, ',');
                while (p < end && is_space(*p))
                        p++;
                for (len = (size_t)(end - p); len > 0 && is_space(p[len - 1]);)
                        len--;
                if (len == 0) {
                        set_error(q, REQUEST_BAD_IPS,
                                arena_printf(a, "the list of requested addresses \"%.*s\" has an empty entry",
                                        QUOTED_MAX, text));
                        return;
                }
                if (q->n_ips == ARRAY_LEN(q->ips)) {
                        set_error(q, REQUEST_BAD_IPS, "more than two addresses are requested");
                        return;
                }
                if (ip_parse_n(&q->ips[q->n_ips], p, len) < 0) {
                        set_error(q, REQUEST_BAD_IPS,
                                arena_printf(a, "requested address \"%.*s\" is not an IP address",
                                        (int)MIN(len, (size_t)QUOTED_MAX), p));
                        return;
                }
                q->n_ips++;
                if (!*end)
                        return;
        }
}

static const char *describe_requested(bool has4, bool has6)
{
        if (has4 && has6)
                return "one address of each family";
        return has4 ? "an IPv4 address" : "an IPv6 address";
}

static const char *describe_families(const struct request *q)
{
        if (q->want4 && q->want6)
                return "dual-stack";
        return q->want4 ? "IPv4" : "IPv6";
}

/* Checks that the Service requests exactly one address for each of its families. */
static void check_requested_families(struct request *q, struct arena *a)
{
        bool has4 = false, has6 = false;

        if (q->n_ips == 2 && q->ips[0].family == q->ips[1].family)
                set_error(q, REQUEST_BAD_IPS, "the two requested addresses are of the same family");
        for (size_t i = 0; i < q->n_ips; i++) {
                has4 |= q->ips[i].family == IP_V4;
                has6 |= q->ips[i].family == IP_V6;
        }
        const bool families_match = has4 == q->want4 && has6 == q->want6;
        const bool needs_dual_stack = q->n_ips == 2 && q->policy == SERVICE_SINGLE_STACK;

        if (!families_match)
                set_error(q, needs_dual_stack ? REQUEST_NEEDS_DUAL_STACK : REQUEST_BAD_FAMILY,
                        arena_printf(a, "the request is for %s, but the Service is %s%s",
                                describe_requested(has4, has6), describe_families(q),
                                needs_dual_stack ? ", because spec.ipFamilyPolicy is SingleStack" : ""));
}

static void read_ips(struct request *q, struct arena *a, const struct service *s)
{
        const char *list = annotation_get(&s->meta, REQUEST_IPS_SUFFIX);

        if (list && *list && *s->lb_ip) {
                set_error(q, REQUEST_BAD_IPS,
                        "addresses are requested by both spec.loadBalancerIP and annotation loadBalancerIPs");
                return;
        }
        if (list && *list) {
                read_ip_list(q, a, list);
        } else if (*s->lb_ip) {
                if (ip_parse(&q->ips[0], s->lb_ip) == 0)
                        q->n_ips = 1;
                else
                        set_error(q, REQUEST_BAD_IPS,
                                arena_printf(a, "spec.loadBalancerIP \"%.*s\" is not an IP address",
                                        QUOTED_MAX, s->lb_ip));
        }
        if (q->n_ips > 0)
                check_requested_families(q, a);
        if (q->error != REQUEST_OK)
                q->n_ips = 0;
}

static void read_current(struct request *q, const struct service *s)
{
        bool seen[2] = { false, false };

        for (size_t i = 0; i < s->n_ingress; i++) {
                struct ip ip;

                if (!*s->ingress[i].ip)
                        continue;
                if (ip_parse(&ip, s->ingress[i].ip) < 0 || seen[ip.family == IP_V6]) {
                        q->current_is_malformed = true;
                        continue;
                }
                seen[ip.family == IP_V6] = true;
                q->current[q->n_current++] = ip;
        }
}

static void read_record(struct request *q, struct arena *a, const struct service *s)
{
        const char *text = kv_get(&s->meta.annotations, REQUEST_RECORD_ANNOTATION);
        struct request list = {}; /* The record has the syntax of a request. */

        if (!text)
                return;
        read_ip_list(&list, a, text);
        q->record_is_malformed = list.error != REQUEST_OK || list.ips[0].family == list.ips[1].family;
        for (size_t i = 0; i < list.n_ips && !q->record_is_malformed; i++)
                if (list.ips[i].family == IP_V4 ? q->want4 : q->want6)
                        q->recorded[q->n_recorded++] = list.ips[i];
}

static void read_conditions(struct request *q, const struct service *s)
{
        const struct condition *c = condition_get(&s->conditions, CONDITION_IPS_TYPE);

        q->former_message = former_ips_message(s);
        q->allocated_message = c ? c->message : "";
        q->lacks_conditions = !c;
        for (size_t i = 0; c && i < q->n_ips; i++)
                q->node_ip_is_refused |= condition_ips_refused_node_ip(c->message, &q->ips[i]);
}

static int port_cmp(const void *a, const void *b)
{
        uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;

        return (x > y) - (x < y);
}

static void read_ports(struct request *q, struct arena *a, const struct service *s)
{
        const bool is_partial = s->lacks_ports || (s->local_policy && s->selector.rest != KV_COMPLETE);
        uint32_t *v = arena_calloc(a, (size_t)s->n_ports + 1, sizeof(*v));
        size_t n = 0;

        if (s->n_ports == 0)
                return;
        for (size_t i = 0; i < s->n_ports; i++)
                v[i] = request_port(s->ports[i].protocol, s->ports[i].port);
        qsort(v, s->n_ports, sizeof(*v), port_cmp);
        for (size_t i = 0; i < s->n_ports; i++)
                if (i == 0 || v[i] != v[n - 1])
                        v[n++] = v[i];
        if (is_partial)
                v[n++] = REQUEST_PORT_UNREAD;
        q->ports = v;
        q->n_ports = n;
}

/* Two Services may share an address only if every node would forward its traffic to the same Pods. That
 * always holds with externalTrafficPolicy Cluster; with Local it requires equal selectors. */
static const char *backend_key(struct arena *a, const struct service *s)
{
        CLEANUP(buf_fini) struct buf b = {};

        if (!s->local_policy)
                return "";
        for (size_t i = 0; i < s->selector.n; i++)
                buf_addf(&b, "%s%s=%s", i ? "," : "", s->selector.v[i].key, s->selector.v[i].value);
        return arena_dup(a, buf_str(&b));
}

void request_init(
        struct request *ret, struct arena *a, const struct service *s, const struct kv_list *ns_labels)
{
        const char *pool = annotation_get(&s->meta, REQUEST_POOL_SUFFIX);
        const char *share = annotation_get(&s->meta, REQUEST_SHARE_SUFFIX);
        const char *from = annotation_get(&s->meta, FROM_POOL_SUFFIX);
        struct request q = {
                .key = arena_printf(a, "%s/%s", s->meta.ns, s->meta.name),
                .ns = s->meta.ns,
                .name = s->meta.name,
                .created_s = s->meta.created_s,
                .labels = &s->meta.labels,
                .ns_labels = ns_labels,
                .policy = s->ip_policy,
                .pool = pool ? pool : "",
                .share_key = share ? share : "",
                .backend_key = backend_key(a, s),
                .current_pool = from ? from : "",
                .loss_causes = { FORMER_REQUEST, FORMER_REQUEST },
                .error_message = "",
        };

        read_families(&q, a, s);
        if (q.error == REQUEST_OK)
                read_ips(&q, a, s);
        read_current(&q, s);
        read_record(&q, a, s);
        read_conditions(&q, s);
        read_ports(&q, a, s);
        *ret = q;
}
