/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* bgppeer - decodes a metallb.io BGPPeer, v1beta1 or v1beta2, and the objects that it names: the Secret with its
 * password, and its BFDProfile. As in pool.h, an invalid object still decodes and carries an error message for the
 * user. Pure: no I/O, clock or logging. */
#include "common/api/object.h"

/* The longest TCP MD5 key that Linux accepts, in bytes; see bgppeer_word_of(). */
constexpr int BGPPEER_PASSWORD_MAX = 80;

struct bgppeer_word {
        const char *p;
        size_t len;
};

/* Returns @text without the white space around it, as FRR reads it. A text of only white space stays whole, so that a
 * password never turns into none. */
struct bgppeer_word bgppeer_word_of(const char *text);

enum bgppeer_dynamic_asn { BGPPEER_ASN_FIXED, BGPPEER_ASN_INTERNAL, BGPPEER_ASN_EXTERNAL };
enum bgppeer_restart { BGPPEER_RESTART_UNSET, BGPPEER_RESTART_ON, BGPPEER_RESTART_OFF };

enum bgppeer_origin {
        BGPPEER_FROM_SPEC,
        BGPPEER_FROM_LABEL, /* "label:KEY" */
        BGPPEER_FROM_ANNOTATION, /* "annotation:KEY" */
        BGPPEER_FROM_GATEWAY4, /* "default-gateway" */
        BGPPEER_FROM_GATEWAY6, /* "default-gateway-ipv6" */
};

struct bgppeer_source { /* Where a node finds one setting of the peer; see common/bgp/node_peer.h. */
        enum bgppeer_origin origin;
        const char *key; /* Of the Node's label or annotation; otherwise "". */
};

/* An absent string is "", an absent address has the family IP_NONE, and an absent number is 0. */
struct bgppeer {
        struct object meta;
        uint32_t my_asn, peer_asn, local_asn;
        enum bgppeer_dynamic_asn dynamic_asn;
        struct ip address, source; /* spec.peerAddress and spec.sourceAddress. */
        /* With an address_from, `address` is absent except in the copy that is made for one node. */
        struct bgppeer_source address_from, my_asn_from, peer_asn_from;
        struct ip router_id; /* Absent, or an IPv4 address other than 0.0.0.0. */
        uint16_t port; /* 179 if absent. */
        /* Names of devices, of any length. The VRF "default" is read as "". */
        const char *interface, *vrf;
        bool has_hold_time; /* spec.holdTime is set, or follows from spec.keepaliveTime. */
        uint16_t hold_time_s; /* 0, which turns the timers off, or at least 3. */
        uint16_t keepalive_s; /* 0 means a third of the negotiated hold time. */
        uint16_t connect_time_s;
        struct selector_list node_selectors; /* An empty list selects every node. */
        bool has_password; /* spec.password or spec.passwordSecret is set. */
        const char *password; /* Only bgppeer_decode_with_password() keeps it. */
        const char *secret; /* spec.passwordSecret.name. It is "" or a valid name of an object. */
        const char *bfd_profile;
        enum bgppeer_restart graceful_restart; /* spec.enableGracefulRestart. */
        bool multihop; /* spec.ebgpMultiHop. */
        bool dual_stack; /* spec.dualStackAddressFamily. */
        bool disable_mp; /* spec.disableMP, which has no effect. */
        const char *error; /* Why the BGPPeer is invalid; nullptr if it is valid. */
        /* A setting that MetalLB accepts but that is harmful or cannot work, or nullptr. */
        const char *warning;
};

int bgppeer_decode(struct object **ret, const cJSON *json) MUST_CHECK;
int bgppeer_decode_with_password(struct object **ret, const cJSON *json) MUST_CHECK;
static inline const struct bgppeer *bgppeer_of(const struct object *o)
{
        return (const struct bgppeer *)o;
}
/* True if spec.peerASN or spec.dynamicASN puts the router into the AS spec.myASN. */
bool bgppeer_is_internal(const struct bgppeer *p);
/* True if an annotation makes the peer take a setting from the node. */
bool bgppeer_depends_on_node(const struct bgppeer *p);
/* Returns the family of the default gateway that is the router, or IP_NONE. */
enum ip_family bgppeer_gateway_family(const struct bgppeer *p);
/* True if the session is configured to carry routes of @family, or may be on some node. */
bool bgppeer_has_family(const struct bgppeer *p, enum ip_family family);

struct bgppeer_secret { /* A Secret of the type kubernetes.io/basic-auth. */
        struct object meta;
        const char *password; /* May be "", which turns TCP MD5 off. */
        const char *error; /* Completes the sentence "Secret NAME ...". nullptr if the Secret is usable. */
};

int bgppeer_secret_decode(struct object **ret, const cJSON *json) MUST_CHECK;
static inline const struct bgppeer_secret *bgppeer_secret_of(const struct object *o)
{
        return (const struct bgppeer_secret *)o;
}

struct bfdprofile { /* An absent field has FRR's default, as in MetalLB. */
        struct object meta;
        uint32_t receive_ms, transmit_ms, echo_ms;
        uint8_t detect_multiplier;
        uint8_t minimum_ttl; /* Applies only to multihop sessions. */
        bool echo_mode, passive_mode;
        const char *error; /* Why the BFDProfile is invalid; nullptr if it is valid. */
};

int bfdprofile_decode(struct object **ret, const cJSON *json) MUST_CHECK;
static inline const struct bfdprofile *bfdprofile_of(const struct object *o)
{
        return (const struct bfdprofile *)o;
}
