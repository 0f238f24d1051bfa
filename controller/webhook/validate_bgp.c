/* SPDX-License-Identifier: Apache-2.0 */
/* validate_bgp - validates the BGP kinds. Creates and updates are checked on their own, without other
 * objects, and get a warning that this implementation ignores them. Pure: no I/O, clock or logging. */
#include <stdlib.h>
#include <string.h>

#include "controller/webhook/internal.h"

#define COMMUNITY_PARTS 3

static void warn_unsupported(struct webhook_review *review)
{
        if (review->op != WEBHOOK_OP_DELETE)
                webhook_warn(review,
                        "metallb-c supports only layer 2 mode, so %s objects are ignored. Use an L2Advertisement, or upstream MetalLB for BGP",
                        webhook_review_kind(review));
}

/* ---- field checks ---- */

/* True if the request is already denied, is a DELETE, or leaves the spec unchanged. An unchanged spec is not
 * checked, so that the labels of an object accepted under older rules remain editable. */
static bool skip_spec_checks(const struct webhook_review *review)
{
        return review->code != 0 || review->op == WEBHOOK_OP_DELETE || review->spec_unchanged;
}

static void check_selectors(struct webhook_review *review, const cJSON *spec, const char *field)
{
        CLEANUP(arena_freep) struct arena *arena = arena_new(1024);
        const cJSON *list = cJSON_GetObjectItemCaseSensitive(spec, field);
        struct selector_list parsed;
        struct err e = { "" };

        if (selector_list_parse(&parsed, arena, list, field, false, &e) < 0)
                webhook_deny(review, "%s", e.text);
}

/* Denies the request unless @field is a list of strings without duplicates. */
static void check_names(struct webhook_review *review, const cJSON *spec, const char *field)
{
        CLEANUP(arena_freep) struct arena *arena = arena_new(1024);
        const char *error = NULL, *duplicate;
        struct str_list names;

        names = str_list_field(arena, spec, field, &error);
        duplicate = str_list_find_duplicate(&names, arena);
        if (error)
                webhook_deny(review, "%s", error);
        if (duplicate)
                webhook_deny(review, "duplicate definition of %s \"%.80s\"", field, duplicate);
}

static void check_ip(struct webhook_review *review, const cJSON *spec, const char *field)
{
        const char *text = json_str_at(spec, field, "");
        struct ip ip;

        if (*text != '\0' && ip_parse(&ip, text) < 0)
                webhook_deny(
                        review, "invalid BGPPeer address: %s \"%.60s\" is not an IP address", field, text);
}

/* Parses a duration in the syntax of Go's time.ParseDuration(), such as "90s", "1m30s", "1.5h" or "0". */
static bool parse_duration(double *ret_s, const char *p)
{
        static const struct {
                const char *name;
                double s;
        } units[] = { { "ns", 1e-9 }, { "us", 1e-6 }, { "\xc2\xb5s", 1e-6 }, { "\xce\xbcs", 1e-6 },
                { "ms", 1e-3 }, { "s", 1 }, { "m", 60 }, { "h", 3600 } };
        double sign = *p == '-' ? -1 : 1, sum = 0;

        p += *p == '-' || *p == '+';
        *ret_s = 0;
        if (strcmp(p, "0") == 0)
                return true;
        do {
                size_t int_digits = strspn(p, "0123456789"), frac_digits = 0, unit_len = 0;
                double n = 0, unit_s = 0, scale = 1;

                for (size_t i = 0; i < int_digits; i++)
                        n = n * 10 + (*p++ - '0');
                if (*p == '.') {
                        frac_digits = strspn(++p, "0123456789");
                        for (size_t i = 0; i < frac_digits; i++)
                                n += (*p++ - '0') * (scale /= 10);
                }
                for (size_t i = 0; i < ARRAY_LEN(units); i++)
                        if (strncmp(p, units[i].name, strlen(units[i].name)) == 0 &&
                                strlen(units[i].name) > unit_len) {
                                unit_len = strlen(units[i].name);
                                unit_s = units[i].s;
                        }
                if (int_digits + frac_digits == 0 || unit_len == 0)
                        return false;
                p += unit_len;
                sum += n * unit_s;
        } while (*p != '\0');
        *ret_s = sign * sum;
        return true;
}

/* Reads a duration field and denies the request if the value is invalid. Returns false if the field is
 * absent. */
static bool read_duration(struct webhook_review *review, const cJSON *spec, const char *field, double *ret_s)
{
        const char *text = json_str_at(spec, field, NULL);

        *ret_s = 0;
        if (text && !parse_duration(ret_s, text))
                webhook_deny(review, "%s \"%.60s\" is not a duration; use a value such as 90s", field, text);
        return text;
}

/* Checks the BGP timers. The hold time must be zero or at least three seconds, and it is transmitted in whole
 * seconds (RFC 4271, section 4.2). */
static void check_timers(struct webhook_review *review, const cJSON *spec)
{
        double hold_time, keepalive, connect;
        bool has_hold_time = read_duration(review, spec, "holdTime", &hold_time),
             has_keepalive = read_duration(review, spec, "keepaliveTime", &keepalive);

        (void)read_duration(review, spec, "connectTime", &connect);
        if (!has_hold_time && has_keepalive)
                hold_time = 3 * keepalive;
        if (hold_time <= -1 || (hold_time >= 1 && hold_time < 3))
                webhook_deny(review, "invalid BGPPeer timers: holdTime%s must be 0 or at least 3s",
                        has_hold_time ? "" : ", three times keepaliveTime,");
        if (has_hold_time && has_keepalive && keepalive > hold_time)
                webhook_deny(
                        review, "invalid BGPPeer timers: keepaliveTime must not be longer than holdTime");
}

/* ---- Community (RFC 1997: two 16-bit parts; RFC 8092: "large:" and three 32-bit parts) ---- */

static bool is_community(const char *text)
{
        static const char large[] = "large:";
        bool is_large = strncmp(text, large, sizeof(large) - 1) == 0;
        uint64_t max = is_large ? UINT32_MAX : UINT16_MAX;
        int parts = 0, expected_parts = is_large ? COMMUNITY_PARTS : COMMUNITY_PARTS - 1;

        text += is_large ? sizeof(large) - 1 : 0;
        for (;;) {
                size_t n = strspn(text, "0123456789");

                if (n == 0 || n > 10 || strtoull(text, NULL, 10) > max)
                        return false;
                parts++;
                text += n;
                if (*text == '\0')
                        return parts == expected_parts;
                if (*text++ != ':')
                        return false;
        }
}

void webhook_validate_community(struct webhook_review *review, const struct webhook_snapshot *snapshot UNUSED)
{
        const cJSON *list = NULL, *item;

        warn_unsupported(review);
        if (skip_spec_checks(review))
                return;
        (void)json_arr(json_at(review->json, "spec"), "communities", &list);
        cJSON_ArrayForEach (item, list) {
                const char *name = json_str_at(item, "name", ""), *value = json_str_at(item, "value", "");

                if (!is_community(value))
                        webhook_deny(review,
                                "parsing community \"%.60s\": invalid community value: \"%.60s\" is neither 1234:5678 nor large:1:2:3",
                                name, value);
        }
        cJSON_ArrayForEach (item, list) {
                const cJSON *other = item->next;
                const char *name = json_str_at(item, "name", "");

                /* Compare with the next 1000 entries only, so that a huge list cannot take quadratic time. */
                for (size_t i = 0; other && i < 1000; i++, other = other->next)
                        if (strcmp(json_str_at(other, "name", ""), name) == 0)
                                webhook_deny(review, "duplicate definition of community \"%.60s\"", name);
        }
}

/* ---- BGPAdvertisement ---- */

static void check_prefix_length(
        struct webhook_review *review, const cJSON *spec, const char *field, int64_t max)
{
        int64_t length = json_int_clamped(spec, field, 1);

        if (length < 0 || length > max)
                webhook_deny(review, "%s must be from 0 to %d", field, (int)max);
}

static void check_communities(struct webhook_review *review, const cJSON *spec)
{
        const cJSON *list = NULL, *item;

        (void)json_arr(spec, "communities", &list);
        cJSON_ArrayForEach (item, list) {
                /* A value without a colon is the name of an alias in a Community object, which may be defined
                 * later. */
                if (cJSON_IsString(item) && strchr(item->valuestring, ':') &&
                        !is_community(item->valuestring))
                        webhook_deny(review,
                                "invalid community value: \"%.60s\" is neither 1234:5678 nor large:1:2:3",
                                item->valuestring);
        }
}

void webhook_validate_bgp_adv(struct webhook_review *review, const struct webhook_snapshot *snapshot UNUSED)
{
        static const char *const selectors[] = { "ipAddressPoolSelectors", "nodeSelectors",
                "serviceSelectors" };
        static const char *const names[] = { "ipAddressPools", "peers", "communities" };
        const cJSON *spec = json_at(review->json, "spec");

        warn_unsupported(review);
        if (skip_spec_checks(review))
                return;
        for (size_t i = 0; i < ARRAY_LEN(names); i++)
                check_names(review, spec, names[i]);
        for (size_t i = 0; i < ARRAY_LEN(selectors); i++)
                check_selectors(review, spec, selectors[i]);
        check_prefix_length(review, spec, "aggregationLength", 32);
        check_prefix_length(review, spec, "aggregationLengthV6", 128);
        if (cJSON_GetArraySize(json_at(spec, "serviceSelectors")) > 0 &&
                (json_int_clamped(spec, "aggregationLength", 32) != 32 ||
                        json_int_clamped(spec, "aggregationLengthV6", 128) != 128))
                webhook_deny(
                        review, "serviceSelectors and a shorter aggregationLength are mutually exclusive");
        check_communities(review, spec);
}

/* ---- BGPPeer ---- */

static bool has_text(const cJSON *spec, const char *field)
{
        return *json_str_at(spec, field, "") != '\0';
}

/* Checks the fields that say who the two sides of the session are. */
static void check_identity(struct webhook_review *review, const cJSON *spec)
{
        int64_t my_asn = json_int_clamped(spec, "myASN", 0);
        bool has_address = has_text(spec, "peerAddress"), has_interface = has_text(spec, "interface");
        bool multi_hop = false;

        if (my_asn == 0)
                webhook_deny(review, "the peer has no myASN");
        if (has_address && has_interface)
                webhook_deny(review, "peerAddress and interface are mutually exclusive");
        if (!has_address && !has_interface)
                webhook_deny(review, "the peer has neither peerAddress nor interface");
        if (json_int_clamped(spec, "peerASN", 0) != 0 && has_text(spec, "dynamicASN"))
                webhook_deny(review, "peerASN and dynamicASN are mutually exclusive");
        if (json_int_clamped(spec, "peerASN", 0) == 0 && !has_text(spec, "dynamicASN"))
                webhook_deny(review, "the peer has neither peerASN nor dynamicASN");
        (void)json_bool(spec, "ebgpMultiHop", &multi_hop);
        if (multi_hop && json_int_clamped(spec, "peerASN", 0) == my_asn)
                webhook_deny(review, "ebgpMultiHop cannot be set if peerASN equals myASN");
}

void webhook_validate_bgp_peer(struct webhook_review *review, const struct webhook_snapshot *snapshot UNUSED)
{
        const cJSON *spec = json_at(review->json, "spec");
        bool disable_mp = false;

        warn_unsupported(review);
        if (skip_spec_checks(review))
                return;
        (void)json_bool(spec, "disableMP", &disable_mp);
        if (disable_mp)
                webhook_warn(review, "disableMP is deprecated");
        check_ip(review, spec, "sourceAddress");
        check_ip(review, spec, "routerID");
        check_ip(review, spec, "peerAddress");
        check_timers(review, spec);
        check_identity(review, spec);
        if (has_text(spec, "password") && *json_str_at(spec, "passwordSecret.name", "") != '\0')
                webhook_deny(review, "password and passwordSecret are mutually exclusive");
        check_selectors(review, spec, "nodeSelectors");
}

/* ---- BFDProfile ---- */

unsigned webhook_bfd_required_kinds(const struct webhook_review *review)
{
        return review->op == WEBHOOK_OP_DELETE ? 1u << WEBHOOK_BGP_PEERS : 0;
}

void webhook_validate_bfd(struct webhook_review *review, const struct webhook_snapshot *snapshot)
{
        const struct webhook_object_list *peers = &snapshot->lists[WEBHOOK_BGP_PEERS];

        warn_unsupported(review);
        for (size_t i = 0; review->op == WEBHOOK_OP_DELETE && i < peers->n; i++)
                if (strcmp(bgppeer_of(peers->v[i])->bfd_profile, review->name) == 0)
                        webhook_deny(review,
                                "BGPPeer \"%.80s\" uses this BFDProfile; remove its spec.bfdProfile first",
                                peers->v[i]->name);
}
