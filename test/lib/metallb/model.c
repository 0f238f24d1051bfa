/* SPDX-License-Identifier: Apache-2.0 */
/* Implements model.h. */
#include "test/lib/metallb/model.h"

#include <check.h>
#include <openssl/sha.h>
#include <stdio.h>
#include <string.h>

#include "test/lib/literal.h"

#define EXCLUDE_LABEL "node.kubernetes.io/exclude-from-external-load-balancers"

/* In the order of the recordings. */
static const char *const communities[] = { "65000:1", "65000:10", "65000:2", "65000:3", "65535:65281" };

unsigned reference_community_bit(const char *text)
{
        for (size_t i = 0; i < ARRAY_LEN(communities); i++)
                if (strcmp(text, communities[i]) == 0)
                        return 1u << i;
        return 0;
}

const char *reference_community_text(unsigned set)
{
        return communities[__builtin_ctz(set)];
}

/* ---- fields and selectors ---- */

static const cJSON *member(const cJSON *object, const char *key)
{
        return cJSON_GetObjectItemCaseSensitive(object, key);
}

static const cJSON *field(const cJSON *object, const char *key)
{
        return member(member(object, "spec"), key);
}

static uint32_t number(const cJSON *object, const char *key, uint32_t fallback)
{
        return (uint32_t)json_int_clamped(member(object, "spec"), key, fallback);
}

static bool is_empty(const cJSON *list)
{
        return !list || !list->child;
}

static bool has_text(const cJSON *object, const char *path, const char *text)
{
        return strcmp(json_str_at(object, path, ""), text) == 0;
}

static bool contains(const cJSON *list, const char *text)
{
        const cJSON *item;

        cJSON_ArrayForEach (item, list)
                if (text && strcmp(item->valuestring, text) == 0)
                        return true;
        return false;
}

static const char *label(const cJSON *object, const char *key)
{
        return cJSON_GetStringValue(member(json_at(object, "metadata.labels"), key));
}

/* The operators are In and NotIn. */
static bool selector_matches(const cJSON *selector, const cJSON *object)
{
        const cJSON *term;
        bool matches = true;

        cJSON_ArrayForEach (term, member(selector, "matchLabels")) {
                const char *value = label(object, term->string);

                matches &= value && strcmp(value, term->valuestring) == 0;
        }
        cJSON_ArrayForEach (term, member(selector, "matchExpressions"))
                matches &= contains(member(term, "values"), label(object, json_str_at(term, "key", ""))) ==
                        has_text(term, "operator", "In");
        return matches;
}

static bool any_matches(const cJSON *selectors, const cJSON *object)
{
        const cJSON *selector;

        cJSON_ArrayForEach (selector, selectors)
                if (selector_matches(selector, object))
                        return true;
        return false;
}

static bool has_valid_selectors(const cJSON *object, const char *key)
{
        const cJSON *selector, *term;

        cJSON_ArrayForEach (selector, field(object, key))
                cJSON_ArrayForEach (term, member(selector, "matchExpressions"))
                        if (is_empty(member(term, "values")))
                                return false;
        return true;
}

static bool selects(const cJSON *object, const char *key, const cJSON *other)
{
        return is_empty(field(object, key)) || any_matches(field(object, key), other);
}

bool reference_selects_node(const cJSON *object, const cJSON *node)
{
        return !node || !has_valid_selectors(object, "nodeSelectors") ||
                selects(object, "nodeSelectors", node);
}

static bool selects_pool(const cJSON *adv, const cJSON *pool)
{
        const cJSON *names = field(adv, "ipAddressPools"), *selectors = field(adv, "ipAddressPoolSelectors");
        const bool selects_all = is_empty(names) && is_empty(selectors);

        return selects_all || contains(names, reference_name(pool)) || any_matches(selectors, pool);
}

static bool applies(const cJSON *adv, const cJSON *node, const cJSON *pool)
{
        return reference_selects_node(adv, node) && selects_pool(adv, pool);
}

static bool selects_peer(const cJSON *adv, const char *name)
{
        return is_empty(field(adv, "peers")) || contains(field(adv, "peers"), name);
}

/* A pool has one CIDR. A second entry stands for an invalid one. */
static struct ip_prefix cidr_of(const cJSON *pool)
{
        struct ip_prefix cidr = {};
        struct err e = {};

        if (ip_prefix_parse(&cidr, field(pool, "addresses")->child->valuestring, &e) < 0)
                ck_abort_msg("%s", e.text);
        return cidr;
}

bool reference_pool_has(const cJSON *pool, const struct ip *ip)
{
        const struct ip_prefix cidr = cidr_of(pool);

        return ip_prefix_has(&cidr, ip);
}

/* Returns the value of the alias @text, or else @text. */
static const char *resolve_alias(const struct reference_objects *objects, const char *text)
{
        const cJSON *alias;

        REFERENCE_FOREACH (o, objects, REFERENCE_COMMUNITIES) {
                cJSON_ArrayForEach (alias, field(o, "communities"))
                        if (has_text(alias, "name", text))
                                return json_str_at(alias, "value", "");
        }
        return text;
}

/* ---- validation ---- */

static bool has_duplicate(const cJSON *list)
{
        const cJSON *item;

        cJSON_ArrayForEach (item, list)
                for (const cJSON *other = item->next; other; other = other->next)
                        if (cJSON_Compare(item, other, true))
                                return true;
        return false;
}

bool reference_is_valid_adv(const struct reference_objects *objects, const cJSON *adv)
{
        const uint32_t length = number(adv, "aggregationLength", 32);
        bool is_valid =
                has_valid_selectors(adv, "nodeSelectors") && has_valid_selectors(adv, "serviceSelectors");
        const cJSON *item;

        is_valid &= length == 32 || is_empty(field(adv, "serviceSelectors"));
        cJSON_ArrayForEach (item, member(adv, "spec"))
                is_valid &= !has_duplicate(item);
        cJSON_ArrayForEach (item, field(adv, "communities"))
                is_valid &= reference_community_bit(item->valuestring) != 0 ||
                        resolve_alias(objects, item->valuestring) != item->valuestring;
        REFERENCE_FOREACH (pool, objects, REFERENCE_POOLS) {
                is_valid &= length == 32 || !selects_pool(adv, pool) || length >= cidr_of(pool).len;
        }
        return is_valid;
}

static bool conflict(const cJSON *a, const cJSON *b)
{
        bool share_peer = is_empty(field(a, "peers"));
        const cJSON *name;

        cJSON_ArrayForEach (name, field(a, "peers"))
                share_peer |= selects_peer(b, name->valuestring);
        return share_peer && number(a, "localPref", 0) != number(b, "localPref", 0) &&
                number(a, "aggregationLength", 32) == number(b, "aggregationLength", 32);
}

static bool has_conflict(
        const struct reference_objects *objects, const cJSON *adv, const cJSON *node, const cJSON *pool)
{
        REFERENCE_FOREACH (other, objects, REFERENCE_ADVS) {
                const bool are_for_all_services = is_empty(field(adv, "serviceSelectors")) &&
                        is_empty(field(other, "serviceSelectors"));

                if (are_for_all_services && conflict(adv, other) && applies(other, node, pool))
                        return true;
        }
        return false;
}

bool reference_has_invalid_adv(const struct reference_objects *objects, const cJSON *node, const cJSON *pool)
{
        REFERENCE_FOREACH (adv, objects, REFERENCE_ADVS) {
                if (!applies(adv, node, pool))
                        continue;
                if (!reference_is_valid_adv(objects, adv) || has_conflict(objects, adv, node, pool))
                        return true;
        }
        return false;
}

/* No BFDProfile exists, and a holdTime stands for one that is too short. */
bool reference_is_valid_peer(const struct reference_objects *objects, const cJSON *peer)
{
        const char *secret = json_str_at(peer, "spec.passwordSecret.name", nullptr);
        const bool has_password = !secret || reference_find(objects, REFERENCE_SECRETS, secret);

        return has_password && !field(peer, "bfdProfile") && !field(peer, "holdTime") &&
                has_valid_selectors(peer, "nodeSelectors");
}

static bool is_valid_pool(const struct reference_objects *objects, const cJSON *pool)
{
        const struct ip_prefix cidr = cidr_of(pool);
        bool is_valid = cJSON_GetArraySize(field(pool, "addresses")) == 1;

        REFERENCE_FOREACH (other, objects, REFERENCE_POOLS) {
                is_valid &= other == pool || !reference_pool_has(other, &cidr.ip);
        }
        return is_valid;
}

/* A Community has one alias. */
static bool is_valid_community(const struct reference_objects *objects, const cJSON *community)
{
        const cJSON *alias = field(community, "communities")->child;
        bool is_valid = reference_community_bit(json_str_at(alias, "value", "")) != 0;

        REFERENCE_FOREACH (other, objects, REFERENCE_COMMUNITIES) {
                is_valid &= other == community ||
                        !has_text(field(other, "communities")->child, "name", json_str_at(alias, "name", ""));
        }
        return is_valid;
}

bool reference_is_valid(const struct reference_objects *objects, const cJSON *node)
{
        bool is_valid = true;

        REFERENCE_FOREACH (community, objects, REFERENCE_COMMUNITIES) {
                is_valid &= is_valid_community(objects, community);
        }
        REFERENCE_FOREACH (peer, objects, REFERENCE_PEERS) {
                is_valid &= !reference_selects_node(peer, node) || reference_is_valid_peer(objects, peer);
        }
        REFERENCE_FOREACH (adv, objects, REFERENCE_ADVS) {
                is_valid &= !reference_selects_node(adv, node) || reference_is_valid_adv(objects, adv);
        }
        REFERENCE_FOREACH (pool, objects, REFERENCE_POOLS) {
                is_valid = is_valid && is_valid_pool(objects, pool) &&
                        !reference_has_invalid_adv(objects, node, pool);
        }
        return is_valid;
}

void reference_reload(struct reference_speaker *s, const struct reference_objects *now)
{
        s->is_stale = !reference_is_valid(now, reference_find(now, REFERENCE_NODES, s->node));
        if (!s->is_stale)
                s->config = *now;
}

/* ---- announcing ---- */

struct ip reference_service_ip(const cJSON *service)
{
        return literal_ip(json_str_at(json_at(service, "status.loadBalancer.ingress")->child, "ip", ""));
}

static const cJSON *pool_of_ip(const struct reference_objects *objects, const struct ip *ip)
{
        REFERENCE_FOREACH (pool, objects, REFERENCE_POOLS) {
                if (reference_pool_has(pool, ip))
                        return pool;
        }
        return nullptr;
}

/* An EndpointSlice has the name of its Service. */
static bool has_endpoint(const struct reference_objects *now, const cJSON *service, const cJSON *node)
{
        const bool is_local = has_text(service, "spec.externalTrafficPolicy", "Local");
        const cJSON *endpoint;

        cJSON_ArrayForEach (endpoint,
                member(reference_find(now, REFERENCE_SLICES, reference_name(service)), "endpoints")) {
                const bool is_usable = !cJSON_IsFalse(json_at(endpoint, "conditions.ready")) ||
                        cJSON_IsTrue(json_at(endpoint, "conditions.serving"));
                const bool is_reachable = !is_local || has_text(endpoint, "nodeName", reference_name(node));

                if (is_usable && is_reachable)
                        return true;
        }
        return false;
}

static bool is_eligible(const struct reference_objects *now, const cJSON *service, const cJSON *node)
{
        const cJSON *condition;

        cJSON_ArrayForEach (condition, json_at(node, "status.conditions"))
                if (has_text(condition, "type", "NetworkUnavailable") &&
                        has_text(condition, "status", "True"))
                        return false;
        return !label(node, EXCLUDE_LABEL) && has_endpoint(now, service, node);
}

/* Returns the number of advertisements that give the Service a route, which is 0 if two of them conflict. */
static size_t match_advs(
        const struct reference_speaker *s, const cJSON *service, const cJSON *pool, const cJSON **ret)
{
        const cJSON *node = reference_find(&s->config, REFERENCE_NODES, s->node);
        size_t n = 0;

        REFERENCE_FOREACH (adv, &s->config, REFERENCE_ADVS) {
                if (!applies(adv, node, pool) || !selects(adv, "serviceSelectors", service))
                        continue;
                for (size_t i = 0; i < n; i++)
                        if (conflict(adv, ret[i]))
                                return 0;
                ret[n++] = adv;
        }
        return n;
}

static void add_routes(const struct reference_speaker *s, const cJSON *adv, struct reference_route route,
        struct reference_routes *ret)
{
        const cJSON *node = reference_find(&s->config, REFERENCE_NODES, s->node), *item;

        route.prefix = ip_prefix_of(&route.ip, number(adv, "aggregationLength", 32));
        route.local_pref = number(adv, "localPref", 0);
        cJSON_ArrayForEach (item, field(adv, "communities"))
                route.communities |= reference_community_bit(resolve_alias(&s->config, item->valuestring));
        REFERENCE_FOREACH (peer, &s->config, REFERENCE_PEERS) {
                if (!reference_selects_node(peer, node) || !selects_peer(adv, reference_name(peer)))
                        continue;
                route.peer = peer;
                route.router = literal_ip(json_str_at(peer, "spec.peerAddress", ""));
                assert(ret->n < REFERENCE_ROUTES_MAX);
                ret->v[ret->n++] = route;
        }
}

void reference_list_routes(
        const struct reference_speaker *s, const struct reference_objects *now, struct reference_routes *ret)
{
        const cJSON *node = reference_find(now, REFERENCE_NODES, s->node), *advs[REFERENCE_OBJECTS_MAX];

        ret->n = 0;
        REFERENCE_FOREACH (service, now, REFERENCE_SERVICES) {
                const struct ip ip = reference_service_ip(service);
                const cJSON *pool = pool_of_ip(&s->config, &ip);
                const size_t n =
                        pool && is_eligible(now, service, node) ? match_advs(s, service, pool, advs) : 0;

                for (size_t i = 0; i < n; i++)
                        add_routes(s, advs[i], (struct reference_route){ .ip = ip, .pool = pool }, ret);
        }
}

static bool has_l2adv(
        const struct reference_objects *config, const char *node, const cJSON *pool, const cJSON *service)
{
        REFERENCE_FOREACH (adv, config, REFERENCE_L2ADVS) {
                if (applies(adv, reference_find(config, REFERENCE_NODES, node), pool) &&
                        selects(adv, "serviceSelectors", service))
                        return true;
        }
        return false;
}

/* The eligible node with the lowest hash wins. */
bool reference_replies_to_arp(
        const struct reference_speaker *s, const struct reference_objects *now, const cJSON *service)
{
        const struct ip ip = reference_service_ip(service);
        const cJSON *pool = pool_of_ip(&s->config, &ip);
        unsigned char lowest[SHA256_DIGEST_LENGTH], hash[SHA256_DIGEST_LENGTH];
        char text[IP_TEXT_MAX], key[128];
        const char *winner = "";

        memset(lowest, 0xff, sizeof(lowest));
        REFERENCE_FOREACH (node, now, REFERENCE_NODES) {
                if (!pool || !has_l2adv(&s->config, reference_name(node), pool, service) ||
                        !is_eligible(now, service, node))
                        continue;
                (void)snprintf(key, sizeof(key), "%s#%s", reference_name(node), ip_format(&ip, text));
                SHA256((const unsigned char *)key, strlen(key), hash);
                if (memcmp(hash, lowest, sizeof(hash)) > 0)
                        continue;
                memcpy(lowest, hash, sizeof(hash));
                winner = reference_name(node);
        }
        return strcmp(winner, s->node) == 0;
}
