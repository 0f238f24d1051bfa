/* SPDX-License-Identifier: Apache-2.0 */
/* The announced_check_*() functions of common/diagnose/condition.h. They find the layer 2 problems that show
 * without a model of the cluster. Pure: no I/O, clock or logging. */
#include "common/diagnose/condition.h"

#include <string.h>

#include "common/api/l2adv.h"
#include "common/api/pool.h"
#include "common/diagnose/describe.h"
#include "common/diagnose/layer2/layer2.h"
#include "common/diagnose/layer2/spare_pool.h"

/* ---- Missing L2Advertisements ---- */

static bool selects_any_node(const struct l2adv *l, const struct announced_list *nodes)
{
        bool any = !nodes->known || l->node_selectors.n == 0;

        for (size_t i = 0; i < nodes->n && !any; i++)
                any = selector_list_matches(&l->node_selectors, &nodes->v[i]->labels);
        return any;
}

/* Returns true if a valid L2Advertisement selects @pool, the Service and at least one of @nodes. If @nodes is
 * nullptr, the node selectors are ignored. */
static bool is_advertised(const struct service *s, const struct object *pool,
        const struct announced_list *l2advs, const struct announced_list *nodes)
{
        for (size_t i = 0; i < l2advs->n; i++) {
                const struct l2adv *l = l2adv_of(l2advs->v[i]);

                if (!l->error && l2adv_selects_pool(l, pool) &&
                        selector_list_matches(&l->service_selectors, &s->meta.labels) &&
                        (!nodes || selects_any_node(l, nodes)))
                        return true;
        }
        return false;
}

/* Returns the pool of @ip if no L2Advertisement announces the IP. Returns nullptr if the IP is advertised, or
 * if it is no longer in any pool, which the controller must fix. */
static const struct object *find_unadvertised_pool(
        const struct service *s, const struct ip *ip, const struct announced_lists *l)
{
        const struct object *found = nullptr;

        for (size_t i = 0; i < l->pools.n; i++) {
                if (!announced_pool_has(pool_of(l->pools.v[i]), ip))
                        continue;
                found = l->pools.v[i];
                if (is_advertised(s, found, &l->l2advs, &l->nodes))
                        return nullptr;
        }
        return found;
}

static const char *advise_about_spare_pool(
        const struct service *s, const struct object *pool, const struct announced_lists *l)
{
        const struct spare_pool_config config = { l->pools.v, l->pools.n, l->l2advs.v, l->l2advs.n };

        return spare_pool_advice(s, pool_of(pool), &config);
}

static const char *advertisement_kinds(const struct announced_lists *l)
{
        return diagnose_advertisement_kinds(l->bgp[BGPCONF_PEERS].n + l->bgp[BGPCONF_ADVS].n > 0);
}

bool announced_check_partial(
        struct announced_result *ret, const struct service *s, const struct announced_lists *l)
{
        for (size_t i = 0; i < s->n_ingress && l->pools.known && l->l2advs.known; i++) {
                const struct object *pool;
                bool has_l2adv;
                struct ip ip;

                if (ip_parse(&ip, s->ingress[i].ip) < 0)
                        continue;
                pool = find_unadvertised_pool(s, &ip, l);
                if (!pool)
                        continue;
                if (announced_bgp_may_cover(l, pool)) {
                        if (l->bgp_families & ANNOUNCED_FAMILY(ip.family))
                                continue;
                        ret->reason = "NoSession";
                        announced_append_message(ret,
                                ", but not %s: no BGP session is known to carry its route. `kubectl metallb why` shows the cause",
                                s->ingress[i].ip);
                        return true;
                }
                has_l2adv = is_advertised(s, pool, &l->l2advs, nullptr);
                ret->reason = has_l2adv ? "NoNode" : "NoAdvertisement";
                announced_append_message(ret,
                        ", but not %s: no L2Advertisement of pool \"%s\" %sselects this Service%s",
                        s->ingress[i].ip, pool->name, has_l2adv ? "that " : "",
                        has_l2adv ? " selects a node" : "");
                if (has_l2adv)
                        announced_append_message(ret, ". Correct its nodeSelectors");
                else
                        announced_append_message(ret, ". " DIAGNOSE_CREATE_L2ADV_FORMAT,
                                advertisement_kinds(l), pool->ns, advise_about_spare_pool(s, pool, l));
                return true;
        }
        return false;
}

/* Returns the pool of @address if no advertisement may cover that pool, otherwise nullptr. An invalid
 * L2Advertisement may cover any pool, because running speakers keep its last valid version. */
static const struct object *find_uncovered_pool(const char *address, const struct announced_lists *l)
{
        const struct object *found = nullptr;
        struct ip ip;

        if (ip_parse(&ip, address) < 0)
                return nullptr;
        for (size_t i = 0; i < l->pools.n; i++) {
                if (!announced_pool_has(pool_of(l->pools.v[i]), &ip))
                        continue;
                if (found || pool_of(l->pools.v[i])->error)
                        return nullptr; /* Overlapping and invalid pools need the full diagnosis. */
                found = l->pools.v[i];
        }
        for (size_t i = 0; found && i < l->l2advs.n; i++)
                if (l2adv_config_error(l2adv_of(l->l2advs.v[i])) ||
                        l2adv_selects_pool(l2adv_of(l->l2advs.v[i]), found))
                        return nullptr;
        return found && announced_bgp_may_cover(l, found) ? nullptr : found;
}

bool announced_check_uncovered(
        struct announced_result *ret, const struct service *s, const struct announced_lists *l)
{
        const struct object *pool = nullptr;

        if (s->n_ingress == 0 || !l->pools.known || !l->l2advs.known)
                return false;
        for (size_t i = s->n_ingress; i-- > 0;) { /* Ends with the first IP, which the message names. */
                pool = find_uncovered_pool(s->ingress[i].ip, l);
                if (!pool)
                        return false;
        }
        *ret = (struct announced_result){ .reason = "NoAdvertisement" };
        announced_append_message(ret,
                "%s is not announced: no %s covers pool \"%s\". " DIAGNOSE_CREATE_L2ADV_FORMAT,
                s->ingress[0].ip, advertisement_kinds(l), pool->name, advertisement_kinds(l), pool->ns,
                advise_about_spare_pool(s, pool, l));
        return true;
}

/* ---- Problems on the network ---- */

/* Returns the index of the first self-test failure whose IP is not less than @ip. */
static size_t find_first_failure(const struct announced_speakers *s, const struct ip *ip)
{
        size_t lo = 0, hi = s->n_failures;

        while (lo < hi) {
                size_t mid = lo + (hi - lo) / 2;

                if (ip_cmp(&s->failures[mid].ip, ip) < 0)
                        lo = mid + 1;
                else
                        hi = mid;
        }
        return lo;
}

/* Returns the node in @nodes that the self-test failure applies to, or nullptr if the IP has moved since the
 * failure was reported. @nodes are the announcing nodes. */
static const char *affected_node(
        const struct announced_selftest_failure *failure, const char *const *nodes, size_t n)
{
        for (size_t i = 0; i < n; i++)
                if (failure->node[0] == '\0' ||
                        (strcmp(failure->node, nodes[i]) == 0) == (failure->kind != NODEREPORT_KERNEL))
                        return nodes[i];
        return nullptr;
}

static bool is_on_subnet(const struct announced_node *n, const struct ip *ip)
{
        size_t i = 0;

        while (i < n->n_subnets && !ip_prefix_has(&n->subnets[i], ip))
                i++;
        return i < n->n_subnets;
}

/* Returns true if the announcing nodes @a and @b cannot reach each other. Returns false if both have reported
 * all their interfaces and only one of them is on the subnet of @ip, because then no network segment sees
 * both announcements. */
static bool is_split_brain(
        const struct announced_speakers *speakers, const struct ip *ip, const char *a, const char *b)
{
        const struct announced_node *x = announced_find_node(speakers, a),
                                    *y = announced_find_node(speakers, b);

        if (!x || !y || x->is_restarting || y->is_restarting ||
                !model_is_partitioned(speakers->reachable, speakers->n_nodes, (size_t)(x - speakers->nodes),
                        (size_t)(y - speakers->nodes)))
                return false;
        return x->ifaces_incomplete || y->ifaces_incomplete || is_on_subnet(x, ip) == is_on_subnet(y, ip);
}

static bool check_split_brain(struct announced_result *ret, const struct announced_speakers *speakers,
        const char *address, const struct ip *ip, const char *const *nodes, size_t n)
{
        for (size_t i = 0; i < n; i++)
                for (size_t k = i + 1; k < n; k++) {
                        if (!is_split_brain(speakers, ip, nodes[i], nodes[k]))
                                continue;
                        *ret = (struct announced_result){ .reason = ANNOUNCED_REASON_OTHER_REPLY };
                        announced_append_message(ret, DIAGNOSE_SPLIT_BRAIN_FORMAT, address, nodes[i],
                                nodes[k],
                                speakers->gossip_advice ? speakers->gossip_advice : DIAGNOSE_OPEN_PORT);
                        return true;
                }
        return false;
}

bool announced_check_network(struct announced_result *ret, const struct service *s,
        const struct announced_speakers *speakers, const char *const *nodes, size_t n)
{
        for (size_t i = 0; i < s->n_ingress; i++) {
                struct ip ip;

                if (ip_parse(&ip, s->ingress[i].ip) < 0)
                        continue;
                if (check_split_brain(ret, speakers, s->ingress[i].ip, &ip, nodes, n))
                        return true;
                for (size_t k = find_first_failure(speakers, &ip); k < speakers->n_failures; k++) {
                        const struct announced_selftest_failure *failure = &speakers->failures[k];
                        const char *node = affected_node(failure, nodes, n);

                        if (!ip_equal(&failure->ip, &ip))
                                break;
                        if (!node)
                                continue;
                        *ret = (struct announced_result){ .reason = failure->kind == NODEREPORT_NO_REPLY
                                        ? ANNOUNCED_REASON_NO_REPLY
                                        : ANNOUNCED_REASON_OTHER_REPLY };
                        announced_append_message(ret,
                                failure->kind == NODEREPORT_CONFLICT ? "%s is not announced by %s, because %s"
                                                                     : "%s is announced by %s, but %s",
                                s->ingress[i].ip, node, failure->message);
                        return true;
                }
        }
        return false;
}
