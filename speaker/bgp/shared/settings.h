/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* settings - one BGPPeer as the BGP thread needs it: validated, and with its Secret and BFDProfile resolved. The
 * struct has no pointers, so it is copied by assignment. speaker/bgp/session/policy.h applies the defaults. */
#include "common/base/ip.h"
#include "speaker/bgp/shared/bfd.h"

constexpr int BGP_SETTINGS_DEVICE_SIZE = 16; /* IFNAMSIZ */
constexpr int BGP_SETTINGS_PASSWORD_MAX = 80; /* The longest TCP MD5 key that Linux accepts, in bytes. */

enum bgp_remote_as {
        BGP_REMOTE_AS_FIXED, /* The router must have peer_asn. */
        BGP_REMOTE_AS_INTERNAL, /* dynamicASN: the router must have my_asn. */
        BGP_REMOTE_AS_EXTERNAL, /* dynamicASN: the router must have any other AS number. */
};

enum bgp_restart { /* When the router keeps the routes of a speaker that has exited (RFC 4724). */
        BGP_RESTART_OFF,
        BGP_RESTART_DEFAULT, /* After a crash, or while the Pod is being replaced. */
        BGP_RESTART_ALWAYS, /* enableGracefulRestart: after any exit. */
};

struct bgp_settings {
        /* LOCAL_PREF, MED, TTL, timers and router ID are those of MetalLB's FRR modes, and not of its native mode. */
        bool frr_defaults;

        struct ip address; /* IP_NONE for an unnumbered peer whose router must be discovered. */
        char interface[BGP_SETTINGS_DEVICE_SIZE]; /* "" unless the peer is unnumbered. */
        uint16_t port; /* Not 0. */
        struct ip source; /* IP_NONE lets the kernel choose. */
        char vrf[BGP_SETTINGS_DEVICE_SIZE]; /* Or "". */
        bool ebgp_multihop;
        uint8_t password[BGP_SETTINGS_PASSWORD_MAX];
        uint8_t password_len; /* 0 turns TCP MD5 off. */

        uint32_t my_asn;
        uint32_t local_asn; /* 0 if unset. */
        enum bgp_remote_as remote_as;
        uint32_t peer_asn; /* Only with BGP_REMOTE_AS_FIXED. */
        struct ip router_id; /* Anything but an IPv4 address other than 0.0.0.0 selects the mode's default. */
        bool dual_stack; /* dualStackAddressFamily. An unnumbered peer has both families anyway. */

        bool has_hold_time; /* The user set holdTime, or a keepaliveTime from which it follows. */
        uint16_t hold_time_s; /* 0, or at least 3. */
        uint16_t keepalive_time_s; /* 0 if unset. */
        uint16_t connect_time_s; /* 0 if unset. */
        enum bgp_restart restart;
        uint16_t restart_time_s; /* For how long; at most 4,095. */

        bool has_bfd;
        struct bfd_settings bfd;
};

/* True if both connect the same address of the node to the same router, which keeps only one such session. */
bool bgp_settings_same_ends(const struct bgp_settings *a, const struct bgp_settings *b);
bool bgp_settings_same_password(const struct bgp_settings *a, const struct bgp_settings *b);
/* True if one session can serve both, because they differ in nothing that decides whether it comes up or what it can
 * carry. */
bool bgp_settings_can_share(const struct bgp_settings *a, const struct bgp_settings *b);
