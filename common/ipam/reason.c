/* SPDX-License-Identifier: Apache-2.0 */
/* Collects the rejections of a request in order, and formats them as a message or a metric label. Pure: no
 * I/O, clock or logging. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/ipam/internal.h"

#define ITEM_MAX 900 /* Fits the longest item, because Kubernetes object names have at most 253 bytes. */

struct message_item { /* A fixed-size buffer for one item, so that formatting cannot run out of memory. */
        char text[ITEM_MAX];
        size_t len;
        bool truncated;
};

static void PRINTF_LIKE(2, 3) append(struct message_item *l, const char *fmt, ...)
{
        va_list ap;
        int n;

        va_start(ap, fmt);
        n = vsnprintf(l->text + l->len, sizeof(l->text) - l->len, fmt, ap);
        va_end(ap);
        if (n < 0 || (size_t)n >= sizeof(l->text) - l->len)
                l->truncated = true;
        else
                l->len += (size_t)n;
}

static bool is_restricted_pool(const struct ipam_rejection *r)
{
        return r->ip.family == IP_NONE &&
                (r->reason == IPAM_NAMESPACE_NOT_ALLOWED || r->reason == IPAM_SERVICE_NOT_SELECTED);
}

/* Sort key of a rejection: 0 for an address or a pool without free addresses, 2 for a pool restricted to
 * other namespaces or Services, otherwise 1. */
static int distance_from_success(const struct ipam_rejection *r)
{
        if (r->ip.family != IP_NONE || r->reason == IPAM_FULL || r->reason == IPAM_REMAINDER_RESERVED)
                return 0;
        return is_restricted_pool(r) ? 2 : 1;
}

static void insert(struct ipam_rejection_list *w, size_t at, const struct ipam_rejection *r)
{
        if (w->n == ARRAY_LEN(w->v)) {
                w->n_omitted++;
                if (at == w->n)
                        return;
                w->n--; /* Drop the entry that is farthest from success. */
        }
        memmove(&w->v[at + 1], &w->v[at], (w->n - at) * sizeof(w->v[0]));
        w->v[at] = *r;
        if (!r->pool)
                w->v[at].pool = "";
        if (!r->other)
                w->v[at].other = "";
        w->n++;
}

void ipam_rejections_add(struct ipam_rejection_list *w, const struct ipam_rejection *r)
{
        size_t at = w ? w->n : 0;

        if (!w)
                return;
        for (size_t i = 0; is_restricted_pool(r) && i < w->n; i++)
                if (is_restricted_pool(&w->v[i]) && w->v[i].reason == r->reason) {
                        w->v[i].n_pools = MAX(w->v[i].n_pools, (size_t)1) + 1;
                        return;
                }
        while (at > 0 && distance_from_success(&w->v[at - 1]) > distance_from_success(r))
                at--;
        insert(w, at, r);
}

void ipam_rejections_add_hint(struct ipam_rejection_list *w, const struct ipam_rejection *r)
{
        insert(w, MIN(w->n, (size_t)1), r);
}

static const char *family_text(enum ip_family family)
{
        return family == IP_V4 ? " IPv4" : family == IP_V6 ? " IPv6" : "";
}

static void add_port(struct message_item *l, uint32_t port)
{
        static const char *const known[] = { "protocol", "TCP", "UDP", "SCTP" };
        uint32_t code = port >> 16;

        append(l, "%s %u", known[code < ARRAY_LEN(known) ? code : 0], port & 0xffff);
}

/* Appends the reason for rejecting a pool. The text follows the pool's name or the word "which". */
static void add_pool_reason(struct message_item *l, const struct ipam_rejection *r)
{
        const char *family = family_text(r->family);

        switch (r->reason) {
        case IPAM_FULL: append(l, "has no free%s address", family); break;
        case IPAM_NO_FAMILY: append(l, "has no%s range", family); break;
        case IPAM_NO_AUTO_ASSIGN: append(l, "gives addresses only on request (autoAssign is false)"); break;
        case IPAM_NAMESPACE_NOT_ALLOWED: append(l, "does not allow the namespace"); break;
        case IPAM_SERVICE_NOT_SELECTED: append(l, "has serviceSelectors that do not match"); break;
        case IPAM_INVALID_POOL: append(l, "has an invalid configuration"); break;
        case IPAM_NO_SUCH_POOL: append(l, "does not exist"); break;
        case IPAM_BUGGY_IP: append(l, "has only%s addresses that avoidBuggyIPs leaves out", family); break;
        case IPAM_REMAINDER_RESERVED: append(l, "has no free%s address, the rest is withheld", family); break;
        default: append(l, "refuses"); break;
        }
}

static void add_address_reason(struct message_item *l, const struct ipam_rejection *r)
{
        switch (r->reason) {
        case IPAM_OTHER_POOL:
                append(l, "belongs to pool \"%.253s\", not to the requested pool \"%.253s\"", r->pool,
                        r->other);
                break;
        case IPAM_NOT_COVERED:
                append(l, "is in no pool");
                if (*r->pool)
                        append(l, ", the nearest is pool \"%.253s\"", r->pool);
                break;
        case IPAM_BUGGY_IP: append(l, "is left out by avoidBuggyIPs of pool \"%.253s\"", r->pool); break;
        case IPAM_NODE_IP: append(l, "belongs to a node"); break;
        case IPAM_RESERVED_BY_POOL: append(l, "is reserved in pool \"%.253s\"", r->pool); break;
        case IPAM_IN_REUSE_DELAY: append(l, "was freed a moment ago and is still kept back"); break;
        case IPAM_EXTERNAL_IP: append(l, "is in spec.externalIPs of Service %s", r->other); break;
        case IPAM_PENDING_RELEASE:
        case IPAM_IN_OTHER_STATUS: append(l, "still stands in the status of Service %s", r->other); break;
        case IPAM_IN_USE: append(l, "is used by Service %s without a common sharing key", r->other); break;
        case IPAM_KEY_DIFFERS: append(l, "is used by Service %s with another sharing key", r->other); break;
        case IPAM_BACKEND_DIFFERS:
                append(l, "is used by Service %s with another traffic policy or selector", r->other);
                break;
        case IPAM_PORT_TAKEN:
                append(l, "has port ");
                add_port(l, r->port);
                append(l, " in use by Service %s", r->other);
                break;
        default:
                append(l, "is in pool \"%.253s\", which ", r->pool);
                add_pool_reason(l, r);
                break;
        }
}

static void add_item(struct message_item *l, const struct ipam_rejection *r)
{
        char ip[IP_TEXT_MAX];

        if (r->reason == IPAM_NO_POOLS) {
                append(l, "there is no address pool");
        } else if (r->reason == IPAM_SINGLE_STACK_POLICY) {
                append(l, "the Service has cluster IPs of both families, but ipFamilyPolicy is SingleStack");
        } else if (r->n_pools > 1) {
                append(l, "%zu pools are for other %s", r->n_pools,
                        r->reason == IPAM_NAMESPACE_NOT_ALLOWED ? "namespaces" : "Services");
        } else if (r->ip.family != IP_NONE) {
                append(l, "%s ", ip_format(&r->ip, ip));
                add_address_reason(l, r);
        } else {
                append(l, "pool \"%.253s\" ", r->pool);
                add_pool_reason(l, r);
        }
}

const char *ipam_format_rejections(const struct ipam_rejection_list *w, char out[static IPAM_MESSAGE_MAX])
{
        struct message_item item;
        size_t len = 0, left = w->n + w->n_omitted;
        char more[48];

        out[0] = '\0';
        for (size_t i = 0; i < w->n; i++) {
                item.len = 0;
                item.truncated = false;
                if (i > 0)
                        append(&item, "; ");
                add_item(&item, &w->v[i]);
                if (item.truncated || len + item.len + sizeof(more) > IPAM_MESSAGE_MAX)
                        break;
                memcpy(out + len, item.text, item.len + 1);
                len += item.len;
                left--;
        }
        if (left > 0) {
                int n = snprintf(more, sizeof(more), "%s%zu more", len ? "; and " : "", left);

                if (n > 0 && (size_t)n < sizeof(more))
                        memcpy(out + len, more, (size_t)n + 1);
        }
        return out;
}

const char *ipam_rejection_label(const struct ipam_rejection_list *w)
{
        static const struct {
                enum ipam_reason reason;
                const char *label;
        } labels[] = {
                /* The first matching row wins. */
                { IPAM_FULL, "full" }, /* Wins even if the list also has a hint about a shared address. */
                { IPAM_REMAINDER_RESERVED, "withheld" },
                { IPAM_IN_USE, "conflict" },
                { IPAM_KEY_DIFFERS, "conflict" },
                { IPAM_BACKEND_DIFFERS, "conflict" },
                { IPAM_PORT_TAKEN, "conflict" },
                { IPAM_NOT_COVERED, "notCovered" },
                { IPAM_BUGGY_IP, "notCovered" },
                { IPAM_OTHER_POOL, "notCovered" },
                { IPAM_NODE_IP, "withheld" },
                { IPAM_RESERVED_BY_POOL, "withheld" },
                { IPAM_IN_REUSE_DELAY, "withheld" },
                { IPAM_EXTERNAL_IP, "withheld" },
                { IPAM_PENDING_RELEASE, "withheld" },
                { IPAM_IN_OTHER_STATUS, "withheld" },
                { IPAM_INVALID_POOL, "badPool" },
                { IPAM_NO_SUCH_POOL, "noPool" },
                { IPAM_NO_POOLS, "noPool" },
                { IPAM_NO_AUTO_ASSIGN, "notAuto" },
                { IPAM_NO_FAMILY, "noFamily" },
                { IPAM_NAMESPACE_NOT_ALLOWED, "notAllowed" },
                { IPAM_SERVICE_NOT_SELECTED, "notAllowed" },
                { IPAM_SINGLE_STACK_POLICY, "invalid" },
        };

        for (size_t i = 0; i < ARRAY_LEN(labels); i++)
                for (size_t j = 0; j < w->n; j++)
                        if (w->v[j].reason == labels[i].reason)
                                return labels[i].label;
        return "other";
}
