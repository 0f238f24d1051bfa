/* SPDX-License-Identifier: Apache-2.0 */
/* resolve_peer - the rules for BFDProfiles and BGPPeers that involve other objects. Peers never make each other
 * invalid, because MetalLB's native mode accepts any set of them. Pure: no I/O, clock or logging. */
#include <errno.h>
#include <string.h>

#include "common/bgp/internal.h"
#include "common/bgp/share.h"

void bgpconf_resolve_profile(const struct bgpconf_resolver *r)
{
        const struct bfdprofile *profile = bfdprofile_of(r->entry->latest);

        if (profile->error)
                bgpconf_fail(r, BGPCONF_INVALID, "%s", profile->error);
}

/* ---- references ---- */

static void resolve_secret(const struct bgpconf_resolver *r, const struct bgppeer *p)
{
        const struct bgppeer_secret *secret = nullptr;
        const int code = r->in->find_secret ? r->in->find_secret(r->in->ctx, p, &secret) : 0;

        if (code == -EAGAIN)
                r->entry->state = BGPCONF_PENDING;
        else if (code == ERR_DENIED)
                bgpconf_fail(r, BGPCONF_UNRESOLVED,
                        "RBAC does not let the speaker read Secret %.60s; update its Role (Helm: speaker.bgp.passwordSecrets)",
                        p->secret);
        else if (code < 0)
                bgpconf_fail(r, BGPCONF_UNRESOLVED,
                        "Secret %.60s does not exist; create it in the namespace %.63s", p->secret,
                        p->meta.ns);
        r->entry->peer.is_secret_unread = !secret;
        if (!secret)
                return;
        if (secret->error)
                bgpconf_fail(r, BGPCONF_UNRESOLVED, "Secret %.60s %s", p->secret, secret->error);
        r->entry->peer.password = secret->password;
}

static void resolve_bfd(const struct bgpconf_resolver *r, const struct bgppeer *p)
{
        const struct bgpconf_entry *profile = bgpconf_find(r->conf, BGPCONF_PROFILES, p->bfd_profile);

        if (r->in->lists[BGPCONF_PROFILES].is_unknown)
                return;
        if (!profile)
                bgpconf_fail(r, BGPCONF_UNRESOLVED,
                        "BFDProfile %.60s does not exist; create it, or remove spec.bfdProfile",
                        p->bfd_profile);
        else if (!profile->active)
                bgpconf_fail(r, BGPCONF_UNRESOLVED, "BFDProfile %.60s is invalid: %s", p->bfd_profile,
                        profile->error);
        else
                r->entry->peer.bfd = bfdprofile_of(profile->active);
}

/* ---- warnings ---- */

static bool has_same_addresses(const struct bgppeer *a, const struct bgppeer *b)
{
        const bool has_same_origin = a->address_from.origin == b->address_from.origin &&
                strcmp(a->address_from.key, b->address_from.key) == 0;

        return has_same_origin && bgpconf_is_same_router(a, b) && ip_equal(&a->source, &b->source);
}

/* Searches the peers that are in effect, or those that are not. */
static const struct bgpconf_entry *find_twin(
        const struct bgpconf_resolver *r, const struct bgppeer *p, bool is_active)
{
        const struct bgpconf_entries *list = &r->conf->lists[BGPCONF_PEERS];
        /* Few peers have the same addresses, so this is rarely needed. */
        struct bgpconf_selection nodes = {};

        for (size_t i = 0; i < list->n; i++) {
                const struct bgpconf_entry *entry = &list->v[i];
                const struct bgppeer *other = bgppeer_of(entry->active ? entry->active : entry->latest);
                const bool may_be_twin =
                        is_active == (entry->active != nullptr) && has_same_addresses(p, other);

                if (!may_be_twin)
                        continue;
                if (!nodes.v)
                        nodes = bgpconf_select_nodes(r, &p->node_selectors);
                if (bgpconf_shares_node(&nodes, &other->node_selectors))
                        return entry;
        }
        return nullptr;
}

bool bgpconf_awaits_successor(const struct bgpconf_resolver *r, const struct bgppeer *deleted)
{
        return find_twin(r, deleted, false) && !find_twin(r, deleted, true);
}

static struct bgp_share_key share_key_of(const struct bgppeer *p, const char *password)
{
        return (struct bgp_share_key){ p->my_asn, p->local_asn, p->peer_asn, p->dynamic_asn, p->multihop,
                p->dual_stack, p->bfd_profile[0] != '\0', password, strlen(password) };
}

/* Returns the condition and the fix for the warning about @p and its twin @other, or nullptr if they share a
 * session. Only the speakers of a peer read its Secret. Elsewhere, two passwords are known to be equal only
 * in one Secret. */
static const char *describe_mismatch(
        const struct bgpconf_entry *entry, const struct bgppeer *p, const struct bgpconf_entry *other)
{
        const struct bgppeer *twin = bgppeer_of(other->active);
        const bool lacks_password = entry->peer.is_secret_unread || other->peer.is_secret_unread;
        const bool passwords_may_differ = lacks_password && strcmp(p->secret, twin->secret) != 0;
        const struct bgp_share_key own = share_key_of(p, lacks_password ? "" : entry->peer.password);
        const struct bgp_share_key others = share_key_of(twin, lacks_password ? "" : other->peer.password);

        if (!bgp_share_keys_equal(&own, &others))
                return "; remove one, use the same settings and password or Secret";
        return passwords_may_differ ? " if the passwords differ; use one Secret for both" : nullptr;
}

static void warn_about_duplicate(const struct bgpconf_resolver *r, const struct bgppeer *p)
{
        const struct bgpconf_entry *other = find_twin(r, p, true);
        const char *mismatch = other ? describe_mismatch(r->entry, p, other) : nullptr;

        if (mismatch)
                object_set_error(&r->entry->warning, r->conf->arena,
                        "BGPPeer %.60s connects the same node to the same router, which keeps only one of the sessions%s, "
                        "or change nodeSelectors or sourceAddress",
                        other->active->name, mismatch);
}

static bool selects_ipv6(const struct bgpadv *adv, const struct inventory_tables *t)
{
        for (size_t i = 0; i < t->n_pools; i++) {
                const struct object *pool = *t->pools[i].object;

                if (!bgpadv_selects_pool(adv, pool))
                        continue;
                if (bgpconf_pool_has_family(pool_of(pool), IP_V6))
                        return true;
        }
        return false;
}

/* MetalLB treats this as an error. Here it is a warning, so that a new pool cannot end a working session. */
static void warn_about_echo(const struct bgpconf_resolver *r, const struct bgppeer *p)
{
        const struct bgpconf_entries *list = &r->conf->lists[BGPCONF_ADVS];
        const bool has_echo = r->entry->peer.bfd && r->entry->peer.bfd->echo_mode;

        if (!has_echo)
                return;
        for (size_t i = 0; i < list->n; i++) {
                const struct bgpadv *adv = bgpadv_of(list->v[i].active);
                const bool offers_ipv6 =
                        adv && bgpadv_selects_peer(adv, p->meta.name) && selects_ipv6(adv, r->in->inventory);

                if (offers_ipv6)
                        object_set_error(&r->entry->warning, r->conf->arena,
                                "BFDProfile %.60s has echoMode and BGPAdvertisement %.60s offers this peer IPv6, which upstream "
                                "MetalLB rejects; turn echoMode off",
                                p->bfd_profile, adv->meta.name);
        }
}

void bgpconf_resolve_peer(const struct bgpconf_resolver *r)
{
        const struct bgppeer *p = bgppeer_of(r->entry->latest);

        if (p->error) {
                bgpconf_fail(r, BGPCONF_INVALID, "%s", p->error);
                return;
        }
        r->entry->warning = p->warning;
        r->entry->peer.password = p->password;
        if (*p->secret != '\0')
                resolve_secret(r, p);
        if (*p->bfd_profile != '\0')
                resolve_bfd(r, p);
        warn_about_duplicate(r, p);
        warn_about_echo(r, p);
}
