/* SPDX-License-Identifier: Apache-2.0 */
/* Collects the rejections of a request in order, and formats them as a message or a metric label. Pure: no
 * I/O, clock or logging. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/ipam/conditions/condition_ips.h"
#include "common/ipam/internal.h"

/* Size of the buffer for one item of a message, which is the text of one rejection. The longest item fits,
 * because Kubernetes object names have at most 253 bytes. */
constexpr int ITEM_MAX = 900;

struct message_item {
        char text[ITEM_MAX];
        size_t len;
        bool truncated;
};

static void PRINTF_LIKE(2, 3) append(struct message_item *item, const char *fmt, ...)
{
        va_list ap;
        int n;

        va_start(ap, fmt);
        n = vsnprintf(item->text + item->len, sizeof(item->text) - item->len, fmt, ap);
        va_end(ap);
        if (n < 0 || (size_t)n >= sizeof(item->text) - item->len)
                item->truncated = true;
        else
                item->len += (size_t)n;
}

static bool is_restricted_pool(const struct ipam_rejection *r)
{
        return r->ip.family == IP_NONE &&
                (r->reason == IPAM_NAMESPACE_NOT_ALLOWED || r->reason == IPAM_SERVICE_NOT_SELECTED);
}

/* Sort key of a rejection: 0 if it concerns a specific address or a pool without free addresses, 2 for a pool
 * restricted to other namespaces or Services, otherwise 1. */
static int distance_from_success(const struct ipam_rejection *r)
{
        if (r->ip.family != IP_NONE || r->reason == IPAM_FULL || r->reason == IPAM_REMAINDER_RESERVED)
                return 0;
        return is_restricted_pool(r) ? 2 : 1;
}

static void insert(struct ipam_rejection_list *list, size_t at, const struct ipam_rejection *r)
{
        if (list->n == ARRAY_LEN(list->v)) {
                list->n_omitted++;
                if (at == list->n)
                        return;
                list->n--; /* Drop the entry that is farthest from success. */
        }
        memmove(&list->v[at + 1], &list->v[at], (list->n - at) * sizeof(list->v[0]));
        list->v[at] = *r;
        if (!r->pool)
                list->v[at].pool = "";
        if (!r->other)
                list->v[at].other = "";
        list->n++;
}

void ipam_rejections_add(struct ipam_rejection_list *list, const struct ipam_rejection *r)
{
        size_t at = list ? list->n : 0;

        if (!list)
                return;
        for (size_t i = 0; is_restricted_pool(r) && i < list->n; i++)
                if (is_restricted_pool(&list->v[i]) && list->v[i].reason == r->reason) {
                        list->v[i].n_pools = MAX(list->v[i].n_pools, (size_t)1) + 1;
                        return;
                }
        while (at > 0 && distance_from_success(&list->v[at - 1]) > distance_from_success(r))
                at--;
        insert(list, at, r);
}

void ipam_rejections_add_hint(struct ipam_rejection_list *list, const struct ipam_rejection *r)
{
        insert(list, MIN(list->n, (size_t)1), r);
}

static const char *family_text(enum ip_family family)
{
        if (family == IP_NONE)
                return "";
        return family == IP_V4 ? " IPv4" : " IPv6";
}

static void add_port_conflict(struct message_item *item, const struct ipam_rejection *r)
{
        static const char *const known[] = { "protocol", "TCP", "UDP", "SCTP" };
        uint32_t code = r->port >> 16;

        if (r->port == REQUEST_PORT_UNREAD)
                append(item,
                        "is used by Service %s, and one of the two Services is too large to compare them",
                        r->other);
        else
                append(item, "has port %s %u in use by Service %s", known[code < ARRAY_LEN(known) ? code : 0],
                        r->port & 0xffff, r->other);
}

/* Appends the reason for rejecting a pool. The text follows the pool's name or the word "which". */
static void add_pool_reason(struct message_item *item, const struct ipam_rejection *r)
{
        const char *family = family_text(r->family);

        switch (r->reason) {
        case IPAM_FULL: append(item, "has no free%s address", family); break;
        case IPAM_NO_FAMILY: append(item, "has no%s range", family); break;
        case IPAM_NO_AUTO_ASSIGN:
                append(item, "assigns addresses only on request (autoAssign is false)");
                break;
        case IPAM_NAMESPACE_NOT_ALLOWED: append(item, "does not allow the namespace"); break;
        case IPAM_SERVICE_NOT_SELECTED: append(item, "has serviceSelectors that do not match"); break;
        case IPAM_INVALID_POOL: append(item, "has an invalid configuration"); break;
        case IPAM_NO_SUCH_POOL: append(item, "does not exist"); break;
        case IPAM_BUGGY_IP: append(item, "has only%s addresses that avoidBuggyIPs excludes", family); break;
        case IPAM_REMAINDER_RESERVED:
                append(item, "has no free%s address, the rest is reserved", family);
                break;
        case IPAM_NOT_FIRST_POOL:
                append(item, "adds an IP to one from another pool only with ipFamilyPolicy RequireDualStack");
                break;
        default: append(item, "cannot be used"); break;
        }
}

static void add_address_reason(struct message_item *item, const struct ipam_rejection *r)
{
        switch (r->reason) {
        case IPAM_OTHER_POOL:
                append(item, "belongs to pool \"%.253s\", not to the requested pool \"%.253s\"", r->pool,
                        r->other);
                break;
        case IPAM_NOT_COVERED:
                append(item, "is in no pool");
                if (*r->pool)
                        append(item, ", the nearest is pool \"%.253s\"", r->pool);
                break;
        case IPAM_BUGGY_IP: append(item, "is excluded by avoidBuggyIPs of pool \"%.253s\"", r->pool); break;
        case IPAM_NODE_IP: append(item, CONDITION_IPS_OF_NODE); break;
        case IPAM_ANYCAST:
                append(item, "is the Subnet-Router anycast address, which is assigned only on request");
                break;
        case IPAM_RESERVED_BY_POOL: append(item, "is reserved in pool \"%.253s\"", r->pool); break;
        case IPAM_IN_REUSE_DELAY: append(item, CONDITION_IPS_IN_COOL_DOWN); break;
        case IPAM_SET_ASIDE:
                append(item, "is set aside, because another host (MAC %s) uses it", r->other);
                break;
        case IPAM_EXTERNAL_IP: append(item, "is in spec.externalIPs of Service %s", r->other); break;
        case IPAM_PENDING_RELEASE:
        case IPAM_IN_OTHER_STATUS: append(item, "is still in the status of Service %s", r->other); break;
        case IPAM_IN_USE: append(item, "is used by Service %s without a common sharing key", r->other); break;
        case IPAM_KEY_DIFFERS:
                append(item, "is used by Service %s with another sharing key", r->other);
                break;
        case IPAM_BACKEND_DIFFERS:
                append(item, "is used by Service %s with another traffic policy or selector", r->other);
                break;
        case IPAM_PORT_TAKEN: add_port_conflict(item, r); break;
        default:
                append(item, "is in pool \"%.253s\", which ", r->pool);
                add_pool_reason(item, r);
                break;
        }
}

static void add_item(struct message_item *item, const struct ipam_rejection *r)
{
        char ip[IP_TEXT_MAX];

        if (r->reason == IPAM_NO_POOLS) {
                append(item, "there is no address pool");
        } else if (r->reason == IPAM_SINGLE_STACK_POLICY) {
                append(item,
                        "the Service has cluster IPs of both families, but ipFamilyPolicy is SingleStack");
        } else if (r->n_pools > 1) {
                append(item, "%zu pools are for other %s", r->n_pools,
                        r->reason == IPAM_NAMESPACE_NOT_ALLOWED ? "namespaces" : "Services");
        } else if (r->ip.family != IP_NONE) {
                append(item, "%s ", ip_format(&r->ip, ip));
                add_address_reason(item, r);
        } else {
                append(item, "pool \"%.253s\" ", r->pool);
                add_pool_reason(item, r);
        }
}

const char *ipam_format_rejections(const struct ipam_rejection_list *list, char out[static IPAM_MESSAGE_MAX])
{
        struct message_item item;
        size_t len = 0, left = list->n + list->n_omitted;
        char more[48];

        out[0] = '\0';
        for (size_t i = 0; i < list->n; i++) {
                item.len = 0;
                item.truncated = false;
                if (i > 0)
                        append(&item, "; ");
                add_item(&item, &list->v[i]);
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

static bool has_reason(const struct ipam_rejection_list *list, enum ipam_reason reason)
{
        for (size_t i = 0; i < list->n; i++)
                if (list->v[i].reason == reason)
                        return true;
        return false;
}

const char *ipam_full_pool_fix(const struct ipam_rejection_list *list)
{
        if (has_reason(list, IPAM_IN_REUSE_DELAY))
                return IPAM_REUSE_DELAY_FIX;
        if (has_reason(list, IPAM_NODE_IP))
                return "Add a range to spec.addresses of the pool, or request the node's IP with the annotation metallb.io/loadBalancerIPs. That IP cannot fail over";
        return "Add a range to spec.addresses of the pool, or delete an unused Service. Services with different ports can share an IP if they have the same annotation metallb.io/allow-shared-ip";
}

const char *ipam_rejection_fix(const struct ipam_rejection_list *list)
{
        if (list->n == 0)
                return nullptr;
        switch (list->v[0].reason) {
        case IPAM_FULL:
        case IPAM_IN_REUSE_DELAY:
        case IPAM_REMAINDER_RESERVED: return ipam_full_pool_fix(list);
        case IPAM_NO_FAMILY:
                return "Add a range of that family to a pool, or change spec.ipFamilies of the Service";
        case IPAM_NO_AUTO_ASSIGN: return "Request the pool with the annotation metallb.io/address-pool";
        case IPAM_NAMESPACE_NOT_ALLOWED:
        case IPAM_SERVICE_NOT_SELECTED:
                return "Change spec.serviceAllocation of the pool, or use another pool";
        case IPAM_INVALID_POOL: return "Correct the error that kubectl describe ipaddresspools -A shows";
        case IPAM_NO_SUCH_POOL: return "Create the pool, or correct the annotation metallb.io/address-pool";
        case IPAM_NO_POOLS: return "Create an IPAddressPool in that namespace";
        case IPAM_OTHER_POOL:
                return "Remove the annotation metallb.io/address-pool, or request an IP of that pool";
        case IPAM_NOT_COVERED: return "Request an IP from a pool, or add this IP to a pool";
        case IPAM_BUGGY_IP: return "Use an IP that does not end in .0 or .255, or set avoidBuggyIPs to false";
        case IPAM_NODE_IP:
                return "Request another IP. To use the node's IP, remove the request and then add it again";
        case IPAM_EXTERNAL_IP: return "Request another IP";
        case IPAM_RESERVED_BY_POOL:
                return "Request another IP, or remove this one from the pool's annotation metallb.io/reserved-addresses";
        case IPAM_IN_USE:
        case IPAM_KEY_DIFFERS:
                return "Request another IP, or give both Services the same annotation metallb.io/allow-shared-ip";
        case IPAM_BACKEND_DIFFERS:
                return "Use externalTrafficPolicy Cluster in both Services, or Local with the same selector";
        case IPAM_PORT_TAKEN: return "Use another port or another IP";
        case IPAM_SINGLE_STACK_POLICY:
                return "Set spec.ipFamilyPolicy to PreferDualStack or RequireDualStack";
        default: return nullptr;
        }
}

const char *ipam_rejection_label(const struct ipam_rejection_list *list)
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
                { IPAM_SET_ASIDE, "withheld" },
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
                for (size_t j = 0; j < list->n; j++)
                        if (list->v[j].reason == labels[i].reason)
                                return labels[i].label;
        return "other";
}
