/* SPDX-License-Identifier: Apache-2.0 */
/* Implements check_migration.h. The chart has the checks of the order too (templates/rollout-checks.yaml), but
 * cannot run them under Argo CD. Pure: no I/O, clock or logging. */
#include "cli/commands/check_migration.h"

#include <stdlib.h>
#include <string.h>

#include "cli/commands/check_migration_source.h"
#include "common/api/bgpadv.h"
#include "common/api/bgppeer.h"
#include "common/diagnose/pods.h"

#define TOPIC  "migration"
#define PREFIX "metallb-" /* MetalLB's speaker writes the FRRConfiguration metallb-NODE. */

/* Returns true if a list that a check depends on could be read. Otherwise adds a row. */
static bool require_list(struct check_report *c, enum snapshot_kind kind, const char *what)
{
        enum snapshot_list_state state = c->model->snap->lists[kind].state;
        bool is_complete = state == SNAP_KNOWN || state == SNAP_NOT_SERVED;

        if (!is_complete)
                check_add_row(c, CHECK_UNKNOWN, TOPIC, "%s could not be read", what);
        return is_complete;
}

/* ---- Configuration that only FRR understands ---- */

static void check_raw_text(struct check_report *c)
{
        const struct snapshot *s = c->model->snap;
        const struct object *o = snapshot_find(s, SNAP_BGP_EXTRAS, s->ns, SNAPSHOT_BGP_EXTRAS);
        bool has_text = o && !snapshot_summary_of(o)->is_ok;

        if (has_text)
                check_add_row(c, CHECK_FAIL, TOPIC,
                        "ConfigMap " SNAPSHOT_BGP_EXTRAS
                        " has raw FRR configuration, which metallb-c ignores. Move those settings to the router or to BGPPeers and BGPAdvertisements, and delete the ConfigMap");
}

static bool is_written_by_speaker(const struct snapshot *s, const struct object *o)
{
        return strncmp(o->name, PREFIX, strlen(PREFIX)) == 0 &&
                snapshot_find(s, SNAP_NODE, "", o->name + strlen(PREFIX));
}

static void check_own_frr_configurations(struct check_report *c)
{
        SNAPSHOT_FOREACH (o, c->model->snap, SNAP_FRRCONFIG) {
                if (!is_written_by_speaker(c->model->snap, o))
                        check_add_row(c, CHECK_FAIL, TOPIC,
                                "FRRConfiguration %s/%s needs FRR-K8s, which metallb-c does not use. Replace it with BGPPeers and BGPAdvertisements, and delete it. metallb-c cannot import routes",
                                o->ns, o->name);
        }
}

static bool has_frr_configuration(const struct snapshot *s, const char *node)
{
        SNAPSHOT_FOREACH (o, s, SNAP_FRRCONFIG) {
                const bool is_for_node =
                        is_written_by_speaker(s, o) && strcmp(o->name + strlen(PREFIX), node) == 0;

                if (is_for_node)
                        return true;
        }
        return false;
}

static void check_missing_frr_configurations(struct check_report *c)
{
        struct diagnose_name_list nodes = { .model = c->model };

        SNAPSHOT_FOREACH (o, c->model->snap, SNAP_POD) {
                const char *node = pod_of(o)->node;
                const bool needs_one = node[0] != '\0' && migration_source_uses_frrk8s(c->model, pod_of(o));

                if (!needs_one)
                        continue;
                if (!has_frr_configuration(c->model->snap, node))
                        diagnose_add_name(&nodes, node);
        }
        if (nodes.n > 0)
                check_add_row(c, CHECK_FAIL, TOPIC,
                        "MetalLB's speaker on %s has no FRRConfiguration, so the routers get no route from there. Restore FRR-K8s and restart that speaker, or replace it with `make migrate`",
                        diagnose_names_text(&nodes));
}

/* ---- BGPPeers ---- */

static void report_ignored_field(struct check_report *c, const struct bgppeer *peer, const char *field)
{
        check_add_row(c, CHECK_FAIL, TOPIC,
                "BGPPeer %s: FRR-K8s ignores %s, but metallb-c applies it, so the router may refuse the session. Remove the field",
                peer->meta.name, field);
}

static void check_frrk8s_peer(
        struct check_report *c, const struct migration_source *from, const struct bgppeer *peer)
{
        bool has_foreign_secret = from->passes_secrets && peer->secret[0] != '\0';

        if (peer->source.family != IP_NONE)
                report_ignored_field(c, peer, "sourceAddress");
        if (peer->local_asn != 0)
                report_ignored_field(c, peer, "localASN");
        if (has_foreign_secret)
                check_add_row(c, CHECK_FAIL, TOPIC,
                        "BGPPeer %s: Secret %s is read in the namespace of FRR-K8s. Copy it to %s, and turn off frrk8s.secretPassthrough",
                        peer->meta.name, peer->secret, peer->meta.ns);
}

static bool advertises_family(const struct snapshot *s, const struct bgpadv *adv, enum ip_family family)
{
        SNAPSHOT_FOREACH (o, s, SNAP_POOL) {
                if (!bgpadv_selects_pool(adv, o))
                        continue;
                for (size_t i = 0; i < pool_of(o)->n_ranges; i++)
                        if (pool_of(o)->ranges[i].first.family == family)
                                return true;
        }
        return false;
}

static bool is_offered_family(const struct snapshot *s, const struct bgppeer *peer, enum ip_family family)
{
        SNAPSHOT_FOREACH (o, s, SNAP_BGPADV) {
                if (!bgpadv_selects_peer(bgpadv_of(o), peer->meta.name))
                        continue;
                if (advertises_family(s, bgpadv_of(o), family))
                        return true;
        }
        return false;
}

/* The CRD of 0.14 lacks dualStackAddressFamily, so that field cannot be set before the upgrade. */
static void check_0_14_families(struct check_report *c, const struct bgppeer *peer)
{
        enum ip_family other = peer->address.family == IP_V4 ? IP_V6 : IP_V4;
        bool loses_family = !peer->disable_mp && !bgppeer_has_family(peer, other);

        if (!loses_family)
                return;
        if (is_offered_family(c->model->snap, peer, other))
                check_add_row(c, CHECK_WARN, TOPIC,
                        "BGPPeer %s: MetalLB 0.14 also sends IPv%d routes over this session, and metallb-c only with dualStackAddressFamily: true. Run `make migrate`, which sets that field in time",
                        peer->meta.name, (int)other);
}

static void check_0_14_peer(
        struct check_report *c, const struct migration_source *from, const struct bgppeer *peer)
{
        bool has_zero_hold_time = peer->has_hold_time && peer->hold_time_s == 0;

        if (has_zero_hold_time)
                check_add_row(c, CHECK_FAIL, TOPIC,
                        "BGPPeer %s: holdTime: 0s means 90 s in MetalLB 0.14, but turns the timers off in metallb-c, so the router would keep the routes of a dead node. Set holdTime: 90s, or remove holdTime and keepaliveTime",
                        peer->meta.name);
        if (from->mode != BGP_MODE_NATIVE)
                check_0_14_families(c, peer);
}

static void check_peers(struct check_report *c, const struct migration_source *from)
{
        SNAPSHOT_FOREACH (o, c->model->snap, SNAP_BGPPEER) {
                if (from->mode == BGP_MODE_FRR_K8S)
                        check_frrk8s_peer(c, from, bgppeer_of(o));
                if (from->is_0_14)
                        check_0_14_peer(c, from, bgppeer_of(o));
        }
}

/* ---- The order ---- */

/* No order helps a single node. Kubernetes rounds a percentage up. */
static bool replaces_all_at_once(const struct snapshot_summary *speakers)
{
        char *unit;
        double limit = strtod(speakers->max_unavailable, &unit), n_nodes = (double)speakers->desired;

        if (strcmp(speakers->update_strategy, "OnDelete") == 0)
                return false;
        if (speakers->desired < 2)
                return false;
        if (*unit == '%')
                limit = limit * n_nodes / 100;
        return limit > n_nodes - 1;
}

static void check_update_strategy(struct check_report *c, const struct snapshot_summary *speakers)
{
        if (replaces_all_at_once(speakers))
                check_add_row(c, CHECK_FAIL, "rollout",
                        "DaemonSet %s has maxUnavailable %s, which replaces all speakers at once, so the BGP routers could lose every route. Set it to 1, which replaces one node at a time",
                        speakers->meta.name, speakers->max_unavailable);
}

static void check_frrk8s_removal(struct check_report *c, const struct migration_source *from)
{
        if (from->external_ns)
                check_add_row(c, CHECK_WARN, TOPIC,
                        "MetalLB shares the sessions of the external FRR-K8s in namespace %s, but metallb-c opens its own, and a router accepts one from each address. Run `make migrate`, which stops if anything else needs those sessions",
                        from->external_ns);
        else
                check_add_row(c, CHECK_NOTE, TOPIC,
                        "FRR-K8s and a new speaker on one node would displace each other's sessions. Run `make migrate`, which replaces one node at a time and then removes FRR-K8s");
}

/* ---- Before and after ---- */

static void check_before(struct check_report *c, const struct migration_source *from)
{
        static const char *const values[] = {
                [BGP_MODE_NATIVE] = "frrk8s.enabled=false",
                [BGP_MODE_FRR] = "speaker.frr.enabled=true",
                [BGP_MODE_FRR_K8S] = "frrk8s.enabled=true",
        };

        check_add_row(c, CHECK_NOTE, TOPIC,
                "MetalLB runs BGP in mode %s. `make migrate` keeps its defaults. By hand, use the chart value %s, or METALLB_BGP_TYPE=%s in the manifest",
                bgp_mode_name(from->mode), values[from->mode], bgp_mode_name(from->mode));
        require_list(c, SNAP_WORKLOAD, "DaemonSets");
        if (from->mode == BGP_MODE_FRR) {
                require_list(c, SNAP_BGP_EXTRAS, "ConfigMap " SNAPSHOT_BGP_EXTRAS);
        } else if (from->mode == BGP_MODE_FRR_K8S) {
                if (require_list(c, SNAP_FRRCONFIG, "FRRConfigurations"))
                        check_missing_frr_configurations(c);
                check_frrk8s_removal(c, from);
        }
        check_peers(c, from);
}

static void check_after(struct check_report *c)
{
        SNAPSHOT_FOREACH (o, c->model->snap, SNAP_FRRCONFIG) {
                if (!is_written_by_speaker(c->model->snap, o))
                        continue;
                check_add_row(c, CHECK_WARN, TOPIC,
                        "MetalLB's FRRConfiguration %s/%s still exists, so FRR-K8s may hold the node's sessions with outdated routes. Delete it if that node runs a speaker of metallb-c",
                        o->ns, o->name);
                return;
        }
}

/* FRR's own configuration needs no BGPPeer. Without one, the migration does not affect an external FRR-K8s. */
static void check_frr_features(struct check_report *c, const struct migration_source *from, bool has_peers)
{
        bool affects_frrk8s = from->mode == BGP_MODE_FRR_K8S && (has_peers || !from->external_ns);

        if (from->mode == BGP_MODE_FRR)
                check_raw_text(c);
        if (affects_frrk8s)
                check_own_frr_configurations(c);
}

void check_migration(struct check_report *c)
{
        const struct migration_source from = migration_source_of(c->model);
        bool has_peers = c->model->snap->lists[SNAP_BGPPEER].n > 0 && !pods_bgp_disabled(c->model->snap);

        if (from.is_metallb)
                check_frr_features(c, &from, has_peers);
        if (!has_peers)
                return;
        if (from.speakers)
                check_update_strategy(c, from.speakers);
        if (from.is_metallb)
                check_before(c, &from);
        else
                check_after(c);
}
