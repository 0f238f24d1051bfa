/* SPDX-License-Identifier: Apache-2.0 */
/* Implements bgppeer.h. The fields of v1beta1 are a subset of those of v1beta2, so one decoder reads both. No message
 * quotes a password. */
#include "common/api/bgppeer.h"

#include <errno.h>
#include <string.h>

#include "common/api/annotation.h"
#include "common/api/spec.h"
#include "common/base/base64.h"
#include "common/base/duration.h"

constexpr int DEFAULT_PORT = 179;
constexpr int PORT_MAX = 16384; /* The limit of MetalLB's CRD. */
#define SECRET_TYPE "kubernetes.io/basic-auth"

struct bgppeer_word bgppeer_word_of(const char *text)
{
        static const char white_space[] = " \t\n\v\f\r";
        const char *start = text + strspn(text, white_space);
        size_t len = strlen(start);

        if (len == 0)
                return (struct bgppeer_word){ text, strlen(text) };
        while (strchr(white_space, start[len - 1]))
                len--;
        return (struct bgppeer_word){ start, len };
}

static void require_one_of(const struct spec_reader *r, const char *a, bool has_a, const char *b, bool has_b)
{
        if (has_a != has_b)
                return;
        if (has_a)
                SPEC_FAIL(r, "%s and %s are mutually exclusive", a, b);
        else
                SPEC_FAIL(r, "the peer has neither %s nor %s", a, b);
}

/* ---- settings that come from the node ---- */

/* Returns the key that follows @prefix in @text, or nullptr. */
static const char *key_after(const char *text, const char *prefix)
{
        if (strncmp(text, prefix, strlen(prefix)) != 0)
                return nullptr;
        text += strlen(prefix);
        return selector_is_label_key(text) ? text : nullptr;
}

static struct bgppeer_source parse_source(const char *text)
{
        const char *label = key_after(text, "label:"), *annotation = key_after(text, "annotation:");

        if (label)
                return (struct bgppeer_source){ BGPPEER_FROM_LABEL, label };
        if (annotation)
                return (struct bgppeer_source){ BGPPEER_FROM_ANNOTATION, annotation };
        if (strcmp(text, "default-gateway") == 0)
                return (struct bgppeer_source){ BGPPEER_FROM_GATEWAY4, "" };
        if (strcmp(text, "default-gateway-ipv6") == 0)
                return (struct bgppeer_source){ BGPPEER_FROM_GATEWAY6, "" };
        return (struct bgppeer_source){ BGPPEER_FROM_SPEC, "" };
}

static struct bgppeer_source read_source(
        const struct bgppeer *p, const struct spec_reader *r, const char *name)
{
        const bool allows_gateway = strcmp(name, BGPPEER_ADDRESS_ANNOTATION) == 0;
        const char *text = annotation_get(&p->meta, name);
        const struct bgppeer_source source = parse_source(text ? text : "");
        const bool is_valid = *source.key != '\0' || (allows_gateway && source.origin != BGPPEER_FROM_SPEC);

        if (!text)
                return source;
        if (!is_valid)
                SPEC_FAIL(r, "annotation %s cannot be \"%.60s\"; use %slabel:KEY or annotation:KEY", name,
                        text, allows_gateway ? "default-gateway, default-gateway-ipv6, " : "");
        return source;
}

static void fill_sources(struct bgppeer *p, const struct spec_reader *r)
{
        p->address_from = read_source(p, r, BGPPEER_ADDRESS_ANNOTATION);
        p->my_asn_from = read_source(p, r, BGPPEER_MY_ASN_ANNOTATION);
        p->peer_asn_from = read_source(p, r, BGPPEER_PEER_ASN_ANNOTATION);
        annotation_warn_about_typo(&p->warning, ANNOTATION_OF_BGPPEER, &p->meta);
}

/* spec.peerAddress may stay in the object, because MetalLB's webhook requires it. */
static void override_address(struct bgppeer *p, const struct spec_reader *r)
{
        const bool is_gateway_in_vrf = bgppeer_gateway_family(p) != IP_NONE && *p->vrf != '\0';

        p->address = (struct ip){ .family = IP_NONE };
        if (*p->interface != '\0')
                SPEC_FAIL(r,
                        "the annotation " BGPPEER_ADDRESS_ANNOTATION " and interface are mutually exclusive");
        if (is_gateway_in_vrf)
                SPEC_FAIL(r,
                        "the default gateway of a vrf is not supported; take the address from a label or an annotation");
}

/* ---- addresses ---- */

static struct ip read_ip(const struct spec_reader *r, const char *field)
{
        const char *text = spec_text(r, field);
        struct ip ip;

        if (ip_parse(&ip, text) == 0)
                return ip;
        if (*text != '\0')
                SPEC_FAIL(r, "invalid BGPPeer address: %s \"%.60s\" is not an IP address", field, text);
        return (struct ip){ .family = IP_NONE };
}

static void fill_router_id(struct bgppeer *p, const struct spec_reader *r)
{
        const struct ip id = read_ip(r, "routerID");
        const bool is_usable = id.family == IP_V4 && ip_to_u128(&id).lo != 0;

        if (is_usable)
                p->router_id = id;
        else if (id.family != IP_NONE)
                object_set_error(
                        &p->warning, r->arena, "routerID is ignored: use an IPv4 address other than 0.0.0.0");
}

static void fill_connection(struct bgppeer *p, const struct spec_reader *r)
{
        const char *vrf = spec_text(r, "vrf");
        bool mixes_families;

        p->address = read_ip(r, "peerAddress");
        p->source = read_ip(r, "sourceAddress");
        p->interface = arena_dup(r->arena, spec_text(r, "interface"));
        p->vrf = strcmp(vrf, "default") == 0 ? "" : arena_dup(r->arena, vrf);
        p->port = (uint16_t)spec_uint(r, "peerPort", 0, PORT_MAX, 0);
        if (p->port == 0)
                p->port = DEFAULT_PORT;
        if (p->address_from.origin == BGPPEER_FROM_SPEC)
                require_one_of(
                        r, "peerAddress", p->address.family != IP_NONE, "interface", *p->interface != '\0');
        else
                override_address(p, r);
        mixes_families = p->source.family != IP_NONE && p->address.family != IP_NONE &&
                p->source.family != p->address.family;
        if (mixes_families)
                object_set_error(&p->warning, r->arena,
                        "sourceAddress and peerAddress have different IP families, so no connection is possible; change or remove sourceAddress");
}

/* ---- AS numbers ---- */

static void fill_asns(struct bgppeer *p, const struct spec_reader *r)
{
        const char *dynamic = spec_text(r, "dynamicASN");
        const bool node_has_peer_asn = p->peer_asn_from.origin != BGPPEER_FROM_SPEC;
        const bool are_in_spec = !node_has_peer_asn && p->my_asn_from.origin == BGPPEER_FROM_SPEC;
        bool is_internal_multihop;

        p->my_asn = spec_uint(r, "myASN", 0, UINT32_MAX, 0);
        p->peer_asn = spec_uint(r, "peerASN", 0, UINT32_MAX, 0);
        p->local_asn = spec_uint(r, "localASN", 1, UINT32_MAX, 0);
        p->multihop = spec_bool(r, "ebgpMultiHop");
        if (p->my_asn == 0)
                SPEC_FAIL(r, "the peer has no myASN");
        if (strcmp(dynamic, "internal") == 0)
                p->dynamic_asn = BGPPEER_ASN_INTERNAL;
        else if (strcmp(dynamic, "external") == 0)
                p->dynamic_asn = BGPPEER_ASN_EXTERNAL;
        else if (*dynamic != '\0')
                SPEC_FAIL(r, "dynamicASN must be internal or external");
        require_one_of(r, "peerASN", p->peer_asn != 0 || node_has_peer_asn, "dynamicASN", *dynamic != '\0');
        is_internal_multihop = are_in_spec && p->multihop && p->peer_asn == p->my_asn;
        if (is_internal_multihop)
                SPEC_FAIL(r, "ebgpMultiHop cannot be set if peerASN equals myASN");
}

/* ---- timers ---- */

/* Returns false, with 0 in *@ret_s, if the field is absent or invalid. */
static bool read_duration(const struct spec_reader *r, const char *field, double *ret_s)
{
        const char *text = spec_text(r, field);

        if (duration_parse(ret_s, text))
                return true;
        if (json_at(r->json, field))
                SPEC_FAIL(r, "%s \"%.60s\" is not a duration; use a value such as 90s", field, text);
        return false;
}

static uint16_t whole_seconds(double s)
{
        if (s >= UINT16_MAX)
                return UINT16_MAX;
        return s >= 1 ? (uint16_t)s : 0;
}

/* The hold time is sent in whole seconds, and must be 0 or at least 3 (RFC 4271, section 4.2). */
static bool is_hold_time(double s)
{
        return s >= 3 || (s > -1 && s < 1);
}

static void fill_timers(struct bgppeer *p, const struct spec_reader *r)
{
        double hold_s, keepalive_s, connect_s;
        const bool has_hold_time = read_duration(r, "holdTime", &hold_s);
        const bool has_keepalive = read_duration(r, "keepaliveTime", &keepalive_s);
        const bool has_connect_time = read_duration(r, "connectTime", &connect_s);
        const bool is_connect_time_valid = !has_connect_time || (connect_s >= 1 && connect_s <= UINT16_MAX);

        if (!has_hold_time)
                hold_s = 3 * keepalive_s;
        if (!is_hold_time(hold_s))
                SPEC_FAIL(r, "invalid BGPPeer timers: holdTime%s must be 0 or at least 3s",
                        has_hold_time ? "" : ", three times keepaliveTime,");
        if (keepalive_s > hold_s)
                SPEC_FAIL(r, "invalid BGPPeer timers: keepaliveTime must not be longer than holdTime");
        if (!is_connect_time_valid)
                SPEC_FAIL(r, "invalid BGPPeer timers: connectTime must be from 1s to 65535s");
        p->has_hold_time = has_hold_time || has_keepalive;
        p->hold_time_s = whole_seconds(hold_s);
        p->keepalive_s = whole_seconds(keepalive_s);
        p->connect_time_s = whole_seconds(connect_s);
}

static void warn_about_timers(struct bgppeer *p)
{
        const bool has_no_timers = p->has_hold_time && p->hold_time_s == 0;

        if (has_no_timers)
                object_set_error(&p->warning, p->meta.arena,
                        "holdTime is 0, so only BFD could make the router drop the routes of a dead node; set holdTime "
                        "to 9s or more");
}

/* ---- the BGPPeer ---- */

static void fill_authentication(struct bgppeer *p, const struct spec_reader *r)
{
        const size_t password_len = bgppeer_word_of(spec_text(r, "password")).len;
        const char *secret = json_str_at(r->json, "passwordSecret.name", "");
        const cJSON *reference;

        p->password = p->secret = "";
        p->has_password = password_len > 0 || *secret != '\0';
        if (password_len > BGPPEER_PASSWORD_MAX)
                SPEC_FAIL(r, "password is longer than %d bytes, the limit of TCP MD5", BGPPEER_PASSWORD_MAX);
        if (json_obj(r->json, "passwordSecret", &reference) == -EPROTOTYPE)
                SPEC_FAIL(r, "passwordSecret must be an object with a name");
        if (*secret == '\0')
                return;
        if (password_len > 0)
                SPEC_FAIL(r, "password and passwordSecret are mutually exclusive");
        if (selector_is_object_name(secret))
                p->secret = arena_dup(r->arena, secret);
        else
                SPEC_FAIL(r, "passwordSecret.name is not a valid name of a Secret");
}

static void fill_peer(struct object *o, const cJSON *json)
{
        struct bgppeer *p = (struct bgppeer *)o;
        const struct spec_reader r = { json_at(json, "spec"), o->arena, &p->error };

        fill_sources(p, &r);
        fill_connection(p, &r);
        fill_router_id(p, &r);
        fill_timers(p, &r);
        warn_about_timers(p);
        fill_asns(p, &r);
        fill_authentication(p, &r);
        p->node_selectors = spec_selectors(&r, "nodeSelectors");
        p->bfd_profile = arena_dup(o->arena, spec_text(&r, "bfdProfile"));
        p->dual_stack = spec_bool(&r, "dualStackAddressFamily");
        p->disable_mp = spec_bool(&r, "disableMP");
        if (json_at(r.json, "enableGracefulRestart"))
                p->graceful_restart =
                        spec_bool(&r, "enableGracefulRestart") ? BGPPEER_RESTART_ON : BGPPEER_RESTART_OFF;
}

static void fill_peer_with_password(struct object *o, const cJSON *json)
{
        fill_peer(o, json);
        ((struct bgppeer *)o)->password = object_text(o->arena, json_at(json, "spec"), "password");
}

int bgppeer_decode(struct object **ret, const cJSON *json)
{
        static const struct object_kind kind = { .size = sizeof(struct bgppeer), .fill = fill_peer };

        return object_build(ret, &kind, json);
}

int bgppeer_decode_with_password(struct object **ret, const cJSON *json)
{
        static const struct object_kind kind = { .size = sizeof(struct bgppeer),
                .fill = fill_peer_with_password };

        return object_build(ret, &kind, json);
}

bool bgppeer_is_internal(const struct bgppeer *p)
{
        return p->dynamic_asn == BGPPEER_ASN_INTERNAL || p->peer_asn == p->my_asn;
}

bool bgppeer_depends_on_node(const struct bgppeer *p)
{
        return p->address_from.origin != BGPPEER_FROM_SPEC || p->my_asn_from.origin != BGPPEER_FROM_SPEC ||
                p->peer_asn_from.origin != BGPPEER_FROM_SPEC;
}

enum ip_family bgppeer_gateway_family(const struct bgppeer *p)
{
        if (p->address_from.origin == BGPPEER_FROM_GATEWAY4)
                return IP_V4;
        return p->address_from.origin == BGPPEER_FROM_GATEWAY6 ? IP_V6 : IP_NONE;
}

bool bgppeer_has_family(const struct bgppeer *p, enum ip_family family)
{
        const bool is_unknown = p->address.family == IP_NONE && *p->address_from.key != '\0';
        const bool has_both = p->dual_stack || *p->interface != '\0';

        return is_unknown || has_both || p->address.family == family || bgppeer_gateway_family(p) == family;
}

/* ---- the Secret ---- */

static void fill_secret(struct object *o, const cJSON *json)
{
        struct bgppeer_secret *s = (struct bgppeer_secret *)o;
        const char *encoded = json_str_at(json, "data.password", nullptr);
        CLEANUP(freep) char *password = nullptr;

        s->password = "";
        if (strcmp(json_str_at(json, "type", ""), SECRET_TYPE) != 0)
                s->error = "must have the type " SECRET_TYPE;
        else if (!encoded)
                s->error = "has no key \"password\"";
        else if (base64_decode_text(&password, encoded) < 0)
                s->error = "has a password that is not text";
        else if (bgppeer_word_of(password).len > BGPPEER_PASSWORD_MAX)
                object_set_error(&s->error, o->arena,
                        "has a password of more than %d bytes, the limit of TCP MD5", BGPPEER_PASSWORD_MAX);
        else
                s->password = arena_dup(o->arena, password);
}

int bgppeer_secret_decode(struct object **ret, const cJSON *json)
{
        static const struct object_kind kind = {
                .size = sizeof(struct bgppeer_secret), .minimal_metadata = true, .fill = fill_secret
        };

        return object_build(ret, &kind, json);
}

/* ---- the BFDProfile ---- */

constexpr int INTERVAL_MIN_MS = 10;
constexpr int INTERVAL_MAX_MS = 60000;

static void fill_profile(struct object *o, const cJSON *json)
{
        struct bfdprofile *p = (struct bfdprofile *)o;
        const struct spec_reader r = { json_at(json, "spec"), o->arena, &p->error };

        p->receive_ms = spec_uint(&r, "receiveInterval", INTERVAL_MIN_MS, INTERVAL_MAX_MS, 300);
        p->transmit_ms = spec_uint(&r, "transmitInterval", INTERVAL_MIN_MS, INTERVAL_MAX_MS, 300);
        p->echo_ms = spec_uint(&r, "echoInterval", INTERVAL_MIN_MS, INTERVAL_MAX_MS, 50);
        p->detect_multiplier = (uint8_t)spec_uint(&r, "detectMultiplier", 2, 255, 3);
        p->minimum_ttl = (uint8_t)spec_uint(&r, "minimumTtl", 1, 254, 254);
        p->echo_mode = spec_bool(&r, "echoMode");
        p->passive_mode = spec_bool(&r, "passiveMode");
}

int bfdprofile_decode(struct object **ret, const cJSON *json)
{
        static const struct object_kind kind = { .size = sizeof(struct bfdprofile), .fill = fill_profile };

        return object_build(ret, &kind, json);
}
