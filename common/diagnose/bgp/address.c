/* SPDX-License-Identifier: Apache-2.0 */
/* Puts the result of routes.c into words. The node on which the route gets furthest gives the cause. Pure: no I/O,
 * clock or logging. */

#include "common/diagnose/bgp/internal.h"

#define SEE_SESSIONS "`kubectl metallb bgp` lists all sessions"
#define CHANGES_WAIT "until then, changes to the BGPAdvertisements of this pool do not take effect"

static const char *describe_sent(struct model *m, const struct diagnose_bgp_node *n)
{
        const char *more = n->n_sent == 1 ? "" : bounded_printf(m->arena, " and %u more", n->n_sent - 1);
        const char *taint = n->taint
                ? bounded_printf(m->arena, " as a last resort, because the node has the taint %s", n->taint)
                : "";

        return bounded_printf(m->arena, "announces it to %s%s%s", n->peer, more, taint);
}

static const char *describe_missing_status(
        struct model *m, const struct diagnose_address_result *a, size_t node)
{
        const struct nodereport_bgp *bgp = &m->speakers[node].report->bgp;

        if (a->bgp.invalid_adv)
                return bounded_printf(m->arena,
                        "the speaker has not reported the route, and BGPAdvertisement %s is invalid. Correct or delete it; " CHANGES_WAIT,
                        a->bgp.invalid_adv->latest->name);
        if (bgp->n_problems == 0)
                return "the speaker has not reported the route in a ServiceBGPStatus yet";
        return bounded_printf(m->arena, "the speaker has not reported the route: %s", bgp->problems[0]);
}

static const char *describe_ineligible(struct model *m, const struct diagnose_address_result *a, size_t node)
{
        const struct diagnose_bgp_node *n = &a->bgp.nodes[node];
        const bool owns_ip = inventory_owner_of(m->inventory, &a->claim->ip) == node;

        if (owns_ip)
                return bounded_printf(m->arena, "%s, and no other node may announce this node's own address",
                        bgpconf_reason_message(n->reason));
        return bgpconf_reason_message(n->reason);
}

static const char *describe_missing_peer(struct model *m, const struct bgpconf_node *node)
{
        if (node->n_lacking_peers > 0)
                return bounded_printf(m->arena, "BGPPeer %s: %s", node->lacking_peers[0]->latest->name,
                        node->lacking_peers[0]->error);
        if (node->n_peers == 0)
                return "no valid BGPPeer selects the node";
        return "the BGPAdvertisements name none of the node's BGPPeers";
}

const char *diagnose_bgp_describe_node(struct model *m, const struct diagnose_address_result *a, size_t node)
{
        const struct diagnose_bgp_node *n = &a->bgp.nodes[node];
        enum ip_family family = a->claim->ip.family;

        switch (n->state) {
        case DIAGNOSE_BGP_NOT_ELIGIBLE: return describe_ineligible(m, a, node);
        case DIAGNOSE_BGP_NO_PEER: return describe_missing_peer(m, &m->bgp.nodes[node]);
        case DIAGNOSE_BGP_FAMILY_NOT_CONFIGURED:
                return bounded_printf(
                        m->arena, "BGPPeer %s is not configured for IPv%d routes", n->peer, family);
        case DIAGNOSE_BGP_CONNECTING:
        case DIAGNOSE_BGP_SESSION_DOWN:
                return bounded_printf(m->arena, "the BGP session with %s is not established: %s", n->peer,
                        diagnose_bgp_describe_session(m, node, n->peer));
        case DIAGNOSE_BGP_FAMILY_NOT_CARRIED:
                return bounded_printf(
                        m->arena, "the BGP session with %s does not carry IPv%d routes", n->peer, family);
        case DIAGNOSE_BGP_NO_STATUS: return describe_missing_status(m, a, node);
        case DIAGNOSE_BGP_SENT: return describe_sent(m, n);
        default: return diagnose_bgp_describe_session(m, node, n->peer);
        }
}

static const char *condition_reason(const struct diagnose_bgp_node *n)
{
        switch (n->state) {
        case DIAGNOSE_BGP_NOT_ELIGIBLE:
                return n->reason == BGPCONF_SERVICE_NOT_SELECTED ? "NoAdvertisement" : "NoNode";
        case DIAGNOSE_BGP_NO_PEER:
        case DIAGNOSE_BGP_FAMILY_NOT_CONFIGURED: return "NoPeer";
        case DIAGNOSE_BGP_NO_SPEAKER:
        case DIAGNOSE_BGP_OFF:
        case DIAGNOSE_BGP_RESTARTING: return "NoSpeaker";
        case DIAGNOSE_BGP_NO_STATUS: return "NotTaken";
        default: return "NoSession";
        }
}

static const char *advise(struct model *m, const struct diagnose_bgp_node *n, const struct ip *ip)
{
        static const char *const for_reason[BGPCONF_N_REASONS] = {
                [BGPCONF_NODE_NOT_SELECTED] = "Label a node to match, or correct the nodeSelectors",
                [BGPCONF_SERVICE_NOT_SELECTED] = "Label the Service to match, or change the serviceSelectors",
                [BGPCONF_CONFLICTING_ADVS] =
                        "Give them the same localPref, or different Services, nodes or peers",
                [BGPCONF_NETWORK_UNAVAILABLE] = "Check the CNI",
                [BGPCONF_NODE_EXCLUDED] =
                        "Remove the label, or set the chart value speaker.ignoreExcludeLB=true",
                [BGPCONF_NO_LOCAL_ENDPOINTS] =
                        "Run a Pod on a node that may announce, or use externalTrafficPolicy: Cluster",
        };

        switch (n->state) {
        case DIAGNOSE_BGP_NOT_ELIGIBLE: return for_reason[n->reason];
        case DIAGNOSE_BGP_NO_PEER:
                return bounded_printf(m->arena,
                        "Create a BGPPeer in namespace %s, or correct its nodeSelectors or the peers of the BGPAdvertisement",
                        m->snap->ns);
        case DIAGNOSE_BGP_FAMILY_NOT_CONFIGURED:
                return "Set dualStackAddressFamily: true, or add a BGPPeer with an address of that family";
        case DIAGNOSE_BGP_NO_SPEAKER:
        case DIAGNOSE_BGP_RESTARTING: return diagnose_advise_missing_speaker(m, ip);
        case DIAGNOSE_BGP_SESSION_DOWN: return SEE_SESSIONS;
        case DIAGNOSE_BGP_FAMILY_NOT_CARRIED:
                return "Activate that family for the neighbor on the router, and give the node's interface an address of it";
        default: return nullptr;
        }
}

/* Returns nullptr if @entry is nullptr. */
static const char *describe_invalid(
        struct model *m, enum bgpconf_kind kind, const struct bgpconf_entry *entry)
{
        if (!entry)
                return nullptr;
        return bounded_printf(m->arena, "%s %s is invalid: %s", bgpconf_resource(kind)->kind,
                entry->latest->name, entry->error);
}

/* Names an invalid object that would probably have yielded the route, or returns nullptr. */
static const char *blame_invalid_object(struct diagnose_context *ctx, const struct diagnose_address_result *a)
{
        const struct diagnose_bgp_node *best = &a->bgp.nodes[a->bgp.best];
        const bool is_unselected = best->reason == BGPCONF_NODE_NOT_SELECTED ||
                best->reason == BGPCONF_SERVICE_NOT_SELECTED || best->reason == BGPCONF_INVALID_ADV;
        const bool is_due_to_adv = is_unselected && a->bgp.invalid_adv;
        struct model *m = ctx->model;

        if (best->state == DIAGNOSE_BGP_NO_PEER)
                return describe_invalid(m, BGPCONF_PEERS, m->bgp.first_invalid[BGPCONF_PEERS]);
        if (!is_due_to_adv)
                return nullptr;
        ctx->reason = "NoAdvertisement";
        ctx->fix = "Correct or delete it; " CHANGES_WAIT;
        return describe_invalid(m, BGPCONF_ADVS, a->bgp.invalid_adv);
}

static void diagnose_unannounced(struct diagnose_context *ctx, const struct diagnose_address_result *a)
{
        const struct diagnose_bgp_node *best = &a->bgp.nodes[a->bgp.best];
        struct model *m = ctx->model;
        bool no_speaker_runs = best->state == DIAGNOSE_BGP_NO_SPEAKER && m->n_alive_speakers == 0;
        const char *cause;

        ctx->reason = condition_reason(best);
        cause = no_speaker_runs ? diagnose_no_speaker(m) : blame_invalid_object(ctx, a);
        if (!cause) {
                ctx->fix = advise(m, best, &a->claim->ip);
                cause = bounded_printf(m->arena, "on %s, %s", m->speakers[a->bgp.best].node,
                        diagnose_bgp_describe_node(m, a, a->bgp.best));
        }
        ctx->protocol = "BGP";
        diagnose_add_not_announced(ctx, a, cause);
}

static const char *describe_announced(struct model *m, struct diagnose_address_result *a)
{
        struct diagnose_name_list nodes = { .model = m };

        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                if (a->bgp.nodes[i].state != a->bgp.state)
                        continue;
                diagnose_add_name(&nodes, m->speakers[i].node);
                if (a->bgp.state == DIAGNOSE_BGP_SENT)
                        (void)announcement_add_node(
                                &a->announcers, m->arena, ANNOUNCEMENT_BGP, m->speakers[i].node);
        }
        if (a->bgp.state == DIAGNOSE_BGP_SENT)
                return bounded_printf(
                        m->arena, "%s is announced by BGP from %s", a->text, diagnose_names_text(&nodes));
        return bounded_printf(m->arena,
                "%s is configured for BGP on %s, but the state of the sessions is not reported", a->text,
                diagnose_names_text(&nodes));
}

/* Hosts on that subnet ask for the IP with ARP or NDP, and never use the router. */
static void warn_about_node_subnet(struct diagnose_context *ctx, const struct diagnose_address_result *a)
{
        struct model *m = ctx->model;
        const struct ip_prefix *subnet;
        char text[IP_TEXT_MAX];

        if (a->uses_l2 || inventory_is_node_ip(m->inventory, &a->claim->ip))
                return;
        subnet = pool_lint_find_subnet(&m->subnets, &a->claim->ip);
        if (subnet)
                diagnose_add_finding(ctx, DIAGNOSE_WARNING,
                        bounded_printf(m->arena,
                                "%s lies in the nodes' subnet %s/%u, whose hosts cannot reach it, because only BGP announces it. Add an L2Advertisement, or use a range outside that subnet",
                                a->text, ip_format(&subnet->ip, text), subnet->len));
}

static void diagnose_announced(struct diagnose_context *ctx, struct diagnose_address_result *a)
{
        struct model *m = ctx->model;
        enum bgpconf_kind kind = m->bgp.first_invalid[BGPCONF_ADVS] ? BGPCONF_ADVS : BGPCONF_PEERS;
        const struct bgpconf_entry *invalid =
                a->bgp.invalid_adv ? a->bgp.invalid_adv : m->bgp.first_invalid[kind];

        diagnose_add_finding(ctx, a->bgp.state == DIAGNOSE_BGP_SENT ? DIAGNOSE_OK : DIAGNOSE_NOTE,
                describe_announced(m, a));
        ctx->is_announced = true;
        if (a->bgp.is_last_valid)
                diagnose_add_finding(ctx, DIAGNOSE_WARNING,
                        bounded_printf(m->arena, "%s keeps its BGP route only until the speakers restart: %s",
                                a->text, describe_invalid(m, kind, invalid)));
        else if (a->bgp.invalid_adv)
                diagnose_add_finding(ctx, DIAGNOSE_NOTE,
                        bounded_printf(m->arena,
                                "BGPAdvertisement %s is invalid. Correct or delete it; " CHANGES_WAIT,
                                invalid->latest->name));
        warn_about_node_subnet(ctx, a);
        if (a->bgp.n_sessions_down > 0)
                diagnose_add_finding(ctx, DIAGNOSE_NOTE,
                        bounded_printf(m->arena, "%zu of the sessions for %s %s down, and " SEE_SESSIONS,
                                a->bgp.n_sessions_down, a->text, a->bgp.n_sessions_down == 1 ? "is" : "are"));
}

void diagnose_bgp_address(struct diagnose_context *ctx, struct diagnose_address_result *a)
{
        ctx->reason = "Announced";
        if (!a->bgp.nodes)
                diagnose_add_finding(ctx, DIAGNOSE_NOTE,
                        bounded_printf(ctx->model->arena,
                                "whether BGP announces %s is unknown, because the BGPPeers, BGPAdvertisements or Nodes were not read",
                                a->text));
        else if (a->bgp.state >= DIAGNOSE_BGP_UNREPORTED)
                diagnose_announced(ctx, a);
        else
                diagnose_unannounced(ctx, a);
}
