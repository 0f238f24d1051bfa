/* SPDX-License-Identifier: Apache-2.0 */
/* Collects the rejections of a request in order, and formats them as a message or a metric label. Pure: no
 * I/O, clock or logging. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/ipam/internal.h"

#define ITEM_MAX 900 /* Fits the longest item, because Kubernetes object names have at most 253 bytes. */

struct line { /* A fixed-size buffer for one item, so that formatting cannot run out of memory. */
        char text[ITEM_MAX];
        size_t len;
        bool cut;
};

static void PRINTF_LIKE(2, 3) add(struct line *l, const char *fmt, ...)
{
        va_list ap;
        int n;

        va_start(ap, fmt);
        n = vsnprintf(l->text + l->len, sizeof(l->text) - l->len, fmt, ap);
        va_end(ap);
        if (n < 0 || (size_t)n >= sizeof(l->text) - l->len)
                l->cut = true;
        else
                l->len += (size_t)n;
}

static bool is_for_others(const struct ipam_refusal *r)
{
        return r->ip.family == IP_NONE && (r->reason == IPAM_NOT_NAMESPACE || r->reason == IPAM_NOT_SERVICE);
}

/* Sort key of a rejection: 0 for an address or a pool without free addresses, 2 for a pool restricted to
 * other namespaces or Services, otherwise 1. */
static int distance(const struct ipam_refusal *r)
{
        if (r->ip.family != IP_NONE || r->reason == IPAM_FULL || r->reason == IPAM_WITHHELD)
                return 0;
        return is_for_others(r) ? 2 : 1;
}

static void insert(struct ipam_why *w, size_t at, const struct ipam_refusal *r)
{
        if (w->n == ARRAY_LEN(w->v)) {
                w->n_more++;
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

void why_add(struct ipam_why *w, const struct ipam_refusal *r)
{
        size_t at = w ? w->n : 0;

        if (!w)
                return;
        for (size_t i = 0; is_for_others(r) && i < w->n; i++)
                if (is_for_others(&w->v[i]) && w->v[i].reason == r->reason) {
                        w->v[i].n_pools = MAX(w->v[i].n_pools, (size_t)1) + 1;
                        return;
                }
        while (at > 0 && distance(&w->v[at - 1]) > distance(r))
                at--;
        insert(w, at, r);
}

void why_add_second(struct ipam_why *w, const struct ipam_refusal *r)
{
        insert(w, MIN(w->n, (size_t)1), r);
}

static const char *family_text(enum ip_family family)
{
        return family == IP_V4 ? " IPv4" : family == IP_V6 ? " IPv6" : "";
}

static void add_port(struct line *l, uint32_t port)
{
        static const char *const known[] = { "protocol", "TCP", "UDP", "SCTP" };
        uint32_t code = port >> 16;

        add(l, "%s %u", known[code < ARRAY_LEN(known) ? code : 0], port & 0xffff);
}

/* Appends the reason for rejecting a pool. The text follows the pool's name or the word "which". */
static void add_pool_reason(struct line *l, const struct ipam_refusal *r)
{
        const char *family = family_text(r->family);

        switch (r->reason) {
        case IPAM_FULL: add(l, "has no free%s address", family); break;
        case IPAM_NO_FAMILY: add(l, "has no%s range", family); break;
        case IPAM_NOT_AUTO: add(l, "gives addresses only on request (autoAssign is false)"); break;
        case IPAM_NOT_NAMESPACE: add(l, "does not allow the namespace"); break;
        case IPAM_NOT_SERVICE: add(l, "has serviceSelectors that do not match"); break;
        case IPAM_BAD_POOL: add(l, "has an invalid configuration"); break;
        case IPAM_NO_SUCH_POOL: add(l, "does not exist"); break;
        case IPAM_BUGGY: add(l, "has only%s addresses that avoidBuggyIPs leaves out", family); break;
        case IPAM_WITHHELD: add(l, "has no free%s address, the rest is withheld", family); break;
        default: add(l, "refuses"); break;
        }
}

static void add_address_reason(struct line *l, const struct ipam_refusal *r)
{
        switch (r->reason) {
        case IPAM_OTHER_POOL:
                add(l, "belongs to pool \"%.253s\", not to the requested pool \"%.253s\"", r->pool, r->other);
                break;
        case IPAM_NOT_COVERED:
                add(l, "is in no pool");
                if (*r->pool)
                        add(l, ", the nearest is pool \"%.253s\"", r->pool);
                break;
        case IPAM_BUGGY: add(l, "is left out by avoidBuggyIPs of pool \"%.253s\"", r->pool); break;
        case IPAM_IS_NODE: add(l, "belongs to a node"); break;
        case IPAM_IS_RESERVED: add(l, "is reserved in pool \"%.253s\"", r->pool); break;
        case IPAM_IS_COOLING: add(l, "was freed a moment ago and is still kept back"); break;
        case IPAM_IS_EXTERNAL: add(l, "is in spec.externalIPs of Service %s", r->other); break;
        case IPAM_IS_LEAVING:
        case IPAM_IS_SHOWN: add(l, "still stands in the status of Service %s", r->other); break;
        case IPAM_HELD: add(l, "is used by Service %s without a common sharing key", r->other); break;
        case IPAM_KEY_DIFFERS: add(l, "is used by Service %s with another sharing key", r->other); break;
        case IPAM_BACKEND_DIFFERS:
                add(l, "is used by Service %s with another traffic policy or selector", r->other);
                break;
        case IPAM_PORT_TAKEN:
                add(l, "has port ");
                add_port(l, r->port);
                add(l, " in use by Service %s", r->other);
                break;
        default:
                add(l, "is in pool \"%.253s\", which ", r->pool);
                add_pool_reason(l, r);
                break;
        }
}

static void add_item(struct line *l, const struct ipam_refusal *r)
{
        char ip[IP_TEXT_MAX];

        if (r->reason == IPAM_NO_POOLS) {
                add(l, "there is no address pool");
        } else if (r->reason == IPAM_SINGLE_POLICY) {
                add(l, "the Service has cluster IPs of both families, but ipFamilyPolicy is SingleStack");
        } else if (r->n_pools > 1) {
                add(l, "%zu pools are for other %s", r->n_pools,
                        r->reason == IPAM_NOT_NAMESPACE ? "namespaces" : "Services");
        } else if (r->ip.family != IP_NONE) {
                add(l, "%s ", ip_format(&r->ip, ip));
                add_address_reason(l, r);
        } else {
                add(l, "pool \"%.253s\" ", r->pool);
                add_pool_reason(l, r);
        }
}

const char *ipam_why_text(const struct ipam_why *w, char out[static IPAM_WHY_TEXT_MAX])
{
        struct line item;
        size_t len = 0, left = w->n + w->n_more;
        char more[48];

        out[0] = '\0';
        for (size_t i = 0; i < w->n; i++) {
                item.len = 0;
                item.cut = false;
                if (i > 0)
                        add(&item, "; ");
                add_item(&item, &w->v[i]);
                if (item.cut || len + item.len + sizeof(more) > IPAM_WHY_TEXT_MAX)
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

const char *ipam_why_word(const struct ipam_why *w)
{
        static const struct {
                enum ipam_reason reason;
                const char *word;
        } words[] = {
                /* The first matching row wins. */
                { IPAM_FULL, "full" }, /* Wins even if the list also has a hint about a shared address. */
                { IPAM_WITHHELD, "withheld" },
                { IPAM_HELD, "conflict" },
                { IPAM_KEY_DIFFERS, "conflict" },
                { IPAM_BACKEND_DIFFERS, "conflict" },
                { IPAM_PORT_TAKEN, "conflict" },
                { IPAM_NOT_COVERED, "notCovered" },
                { IPAM_BUGGY, "notCovered" },
                { IPAM_OTHER_POOL, "notCovered" },
                { IPAM_IS_NODE, "withheld" },
                { IPAM_IS_RESERVED, "withheld" },
                { IPAM_IS_COOLING, "withheld" },
                { IPAM_IS_EXTERNAL, "withheld" },
                { IPAM_IS_LEAVING, "withheld" },
                { IPAM_IS_SHOWN, "withheld" },
                { IPAM_BAD_POOL, "badPool" },
                { IPAM_NO_SUCH_POOL, "noPool" },
                { IPAM_NO_POOLS, "noPool" },
                { IPAM_NOT_AUTO, "notAuto" },
                { IPAM_NO_FAMILY, "noFamily" },
                { IPAM_NOT_NAMESPACE, "notAllowed" },
                { IPAM_NOT_SERVICE, "notAllowed" },
                { IPAM_SINGLE_POLICY, "invalid" },
        };

        for (size_t i = 0; i < ARRAY_LEN(words); i++)
                for (size_t j = 0; j < w->n; j++)
                        if (w->v[j].reason == words[i].reason)
                                return words[i].word;
        return "other";
}
