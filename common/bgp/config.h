/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* config - resolves the BGP objects of one namespace into the configuration that is in effect: it follows references
 * to aliases, BFDProfiles and Secrets, and applies the rules that involve several objects. The speaker, the webhook
 * and the diagnosis share it. Pure: no I/O, clock or logging.
 *
 * An invalid object affects only itself. If the previous configuration had a version of it in effect, that version
 * stays, with the password, profile and communities that it had. Otherwise the object is ignored. An object that is
 * deleted and created again under its name counts as changed. An invalid advertisement also holds up the changes to
 * its pools; see offers.h.
 *
 * Of two objects that conflict, one that was valid and has not changed wins, and otherwise the older one. The order of
 * the input plays no part.
 *
 * A configuration never changes. Build a new one when an object, a Secret or inventory_version() has changed,
 * and at its deadline. It holds references to its objects, so it outlives the input and the previous configuration. */
#include "common/api/bgpadv.h"
#include "common/api/bgppeer.h"
#include "common/api/community.h"
#include "common/api/resource.h"
#include "common/eligibility/inventory.h"
#include "common/eligibility/pool_index.h"

constexpr int BGPCONF_COMMUNITIES_MAX = 63; /* In one BGPAdvertisement, as in MetalLB. */
/* A deleted BGPPeer or BGPAdvertisement may be about to be created again, as tools that replace objects do it. */
constexpr int BGPCONF_DELETION_DELAY_MS = 3000;

/* Each kind depends only on those before it. */
enum bgpconf_kind { BGPCONF_COMMUNITIES, BGPCONF_PROFILES, BGPCONF_ADVS, BGPCONF_PEERS, BGPCONF_N_KINDS };

const struct resource_type *bgpconf_resource(enum bgpconf_kind kind);

struct bgpconf_objects { /* The decoded objects of one kind, in any order. */
        const struct object *const *v;
        size_t n;
        /* The list could not be read, and references to it count as valid. A speaker never sets this, because its
         * routes would lack their communities. */
        bool is_unknown;
};

struct bgpconf_input {
        struct bgpconf_objects lists[BGPCONF_N_KINDS];
        /* The Nodes and pools. If there is a local node, advertisements that conflict only elsewhere are valid. */
        const struct inventory_tables *inventory;
        /* Finds the Secret peer->secret. Returns 0, ERR_MISSING, ERR_DENIED, or -EAGAIN if it has not been
         * read yet. It may return 0 and leave *@ret nullptr if the password is not needed, as for a peer of
         * another node. Without this function, every Secret counts as valid. */
        int (*find_secret)(void *ctx, const struct bgppeer *peer, const struct bgppeer_secret **ret);
        void *ctx;
        /* Keeps the deleted peers and advertisements of the previous configuration for BGPCONF_DELETION_DELAY_MS. */
        bool delays_deletions;
        uint64_t now_ms;
};

enum bgpconf_state { /* From the least to the most serious. */
        BGPCONF_VALID,
        BGPCONF_PENDING, /* The Secret has not been read yet. This is not an error. */
        /* An alias, a BFDProfile or a Secret that the object names is missing or unusable. */
        BGPCONF_UNRESOLVED,
        BGPCONF_INVALID, /* The object is invalid by itself, or conflicts with another. */
};

struct bgpconf_entry { /* One object of the input. */
        const struct object *latest; /* The version in the input, which state and error describe. */
        enum bgpconf_state state;
        /* nullptr if valid or pending. Printable ASCII that does not name the object itself. */
        const char *error;
        const char *warning; /* A problem that leaves the object in effect, or nullptr. */
        /* 0, or the time until which a deleted object stays as it was. It loses every conflict meanwhile. */
        uint64_t deleted_until_ms;

        /* The version in effect: `latest`, or the last good version, or nullptr. The fields below belong to
         * it. */
        const struct object *active;
        struct {
                /* From the BGPPeer or its Secret; "" if there is none or it was not read. */
                const char *password;
                /* nullptr without BFD, or if the profiles are unknown. Of the metadata, it has only the
                 * name. */
                const struct bfdprofile *bfd;
                bool is_secret_unread; /* Such a version is never kept as the last good one. */
        } peer;
        struct {
                struct community_value *communities; /* Sorted, without duplicates. */
                size_t n_communities;
                struct ip_range *ranges; /* The ranges that it aggregated when it was last valid. */
                size_t n_ranges;
        } adv;
};

struct bgpconf_entries {
        struct bgpconf_entry *v; /* Sorted by name. */
        size_t n;
};

struct bgpconf_pool_advs { /* The BGPAdvertisements in effect that select some version of one pool. */
        const char *pool;
        const struct bgpconf_entry **v; /* Sorted by name. */
        size_t n;
};

struct bgpconf {
        struct arena *arena;
        struct bgpconf_entries lists[BGPCONF_N_KINDS];
        const struct object **pools; /* Parallel to inventory->pools. */
        size_t n_pools;
        struct pool_index pool_index; /* Of pools. */
        /* For eligibility_pool_of(): whether a BGPAdvertisement in effect selects each entry of inventory->pools. */
        bool *advertised;
        struct bgpconf_pool_advs *pool_advs; /* Sorted by the name of the pool. */
        size_t n_pool_advs;
        bool reads_node_state; /* An object in effect depends on what inventory_state_version() counts. */
        uint64_t deadline_ms; /* When the next deletion takes effect, or UINT64_MAX. */
        size_t *n_refs; /* Outside the struct, so that a reader can hold a reference. */
};

/* @previous may be nullptr. */
struct bgpconf *bgpconf_new(const struct bgpconf_input *in, const struct bgpconf *previous);
void bgpconf_ref(const struct bgpconf *conf);
/* Frees @conf with its last reference; bgpconf_new() returns the first. Accepts nullptr. Always returns
 * nullptr. */
struct bgpconf *bgpconf_unref(const struct bgpconf *conf);
DEFINE_CLEANUP(struct bgpconf, bgpconf_unref);

/* Returns nullptr if there is no such object, or if @conf is nullptr. */
const struct bgpconf_entry *bgpconf_find(
        const struct bgpconf *conf, enum bgpconf_kind kind, const char *name);
/* @pool must be the name of one of conf->pools. */
const struct bgpconf_pool_advs *bgpconf_advs_of(const struct bgpconf *conf, const char *pool);
/* True if the version in effect has the latest spec. An object that it names may still be missing. */
bool bgpconf_is_in_effect(const struct bgpconf_entry *entry);
