/* SPDX-License-Identifier: Apache-2.0 */
/* Implements peer_metrics.h. Pure: no I/O, clock or logging. */
#include "speaker/bgp/status/peer_metrics.h"

#include <string.h>

struct bgp_peer_sample {
        enum metric_type type;
        const char *name, *frrk8s_name, *help;
        uint64_t value;
};

struct bgp_peer_series { /* The labels that a group of samples shares. */
        const char *peer;
        const char *vrf; /* nullptr if there is no such label. */
        bool exists;
};

static void write_sample(struct metrics *reg, const char *name, const struct bgp_peer_sample *sample,
        const struct bgp_peer_series *series)
{
        static const char *const with_vrf[] = { "peer", "vrf", nullptr },
                                 *const without_vrf[] = { "peer", nullptr };
        struct metrics_family *f = metrics_family(
                reg, sample->type, name, sample->help, series->vrf ? with_vrf : without_vrf, nullptr, 0);

        if (series->exists)
                series_set(metrics_with(f, series->peer, series->vrf), (double)sample->value);
        else
                metrics_drop(f, series->peer, series->vrf);
}

/* Users of FRR-K8s query its names, or MetalLB's if they relabeled them, so that mode has both. */
static void write_samples(const struct bgp_peer_metrics *m, const struct bgp_peer_sample *samples, size_t n,
        const struct bgp_peer_series *series)
{
        for (size_t i = 0; i < n; i++) {
                write_sample(m->reg, samples[i].name, &samples[i], series);
                if (m->mode == BGP_MODE_FRR_K8S)
                        write_sample(m->reg, samples[i].frrk8s_name, &samples[i], series);
        }
}

static void write_bgp(const struct bgp_peer_metrics *m, const struct bgp_session_status *s, bool exists)
{
        const bool is_up = s->state == BGP_FSM_ESTABLISHED;
        const struct bgp_peer_sample samples[] = {
                { METRIC_GAUGE, "metallb_bgp_session_up", "frrk8s_bgp_session_up",
                        "1 if the BGP session is established.", is_up },
                { METRIC_GAUGE, "metallb_bgp_announced_prefixes_total", "frrk8s_bgp_announced_prefixes_total",
                        "Prefixes that the BGP session carries.", s->prefixes_sent },
                { METRIC_GAUGE, "metallb_bgp_pending_prefixes_total", "frrk8s_bgp_pending_prefixes_total",
                        "Prefixes that the BGP session should carry.", s->prefixes_wanted },
                { METRIC_COUNTER, "metallb_bgp_session_down_events", "frrk8s_bgp_session_down_events",
                        "Times that the established BGP session ended.", s->times_established - is_up },
                { METRIC_COUNTER, "metallb_bgp_updates_total", "frrk8s_bgp_updates_total",
                        "UPDATE messages sent.", s->sent.updates },
                { METRIC_COUNTER, "metallb_bgp_updates_total_received", "frrk8s_bgp_updates_total_received",
                        "UPDATE messages received.", s->received.updates },
                { METRIC_COUNTER, "metallb_bgp_opens_sent", "frrk8s_bgp_opens_sent", "OPEN messages sent.",
                        s->sent.opens },
                { METRIC_COUNTER, "metallb_bgp_opens_received", "frrk8s_bgp_opens_received",
                        "OPEN messages received.", s->received.opens },
                { METRIC_COUNTER, "metallb_bgp_notifications_sent", "frrk8s_bgp_notifications_sent",
                        "NOTIFICATION messages sent.", s->sent.notifications },
                { METRIC_COUNTER, "metallb_bgp_keepalives_sent", "frrk8s_bgp_keepalives_sent",
                        "KEEPALIVE messages sent.", s->sent.keepalives },
                { METRIC_COUNTER, "metallb_bgp_keepalives_received", "frrk8s_bgp_keepalives_received",
                        "KEEPALIVE messages received.", s->received.keepalives },
                { METRIC_COUNTER, "metallb_bgp_route_refresh_sent", "frrk8s_bgp_route_refresh_sent",
                        "ROUTE-REFRESH messages sent.", s->sent.route_refreshes },
                { METRIC_COUNTER, "metallb_bgp_total_sent", "frrk8s_bgp_total_sent", "BGP messages sent.",
                        s->sent.total },
                { METRIC_COUNTER, "metallb_bgp_total_received", "frrk8s_bgp_total_received",
                        "BGP messages received.", s->received.total },
        };
        const char *vrf = m->mode == BGP_MODE_NATIVE ? nullptr : buf_str(&m->vrf);

        write_samples(m, samples, ARRAY_LEN(samples),
                &(struct bgp_peer_series){ buf_str(&m->bgp_label), vrf, exists });
}

static void write_bfd(const struct bgp_peer_metrics *m, const struct bfd_status *s, bool exists)
{
        const struct bfd_counters *c = &s->counters;
        const struct bgp_peer_sample samples[] = {
                { METRIC_GAUGE, "metallb_bfd_session_up", "frrk8s_bfd_session_up",
                        "1 if the BFD session is up.", s->state == BFD_UP },
                { METRIC_COUNTER, "metallb_bfd_control_packet_input", "frrk8s_bfd_control_packet_input",
                        "BFD control packets received.", c->control_packet_input },
                { METRIC_COUNTER, "metallb_bfd_control_packet_output", "frrk8s_bfd_control_packet_output",
                        "BFD control packets sent.", c->control_packet_output },
                { METRIC_COUNTER, "metallb_bfd_echo_packet_input", "frrk8s_bfd_echo_packet_input",
                        "BFD echo packets received.", c->echo_packet_input },
                { METRIC_COUNTER, "metallb_bfd_echo_packet_output", "frrk8s_bfd_echo_packet_output",
                        "BFD echo packets sent.", c->echo_packet_output },
                { METRIC_COUNTER, "metallb_bfd_session_up_events", "frrk8s_bfd_session_up_events",
                        "Times that the BFD session came up.", c->session_up_events },
                { METRIC_COUNTER, "metallb_bfd_session_down_events", "frrk8s_bfd_session_down_events",
                        "Times that the BFD session went down.", c->session_down_events },
                { METRIC_COUNTER, "metallb_bfd_zebra_notifications", "frrk8s_bfd_zebra_notifications",
                        "Changes of state that BFD has reported to BGP.", c->zebra_notifications },
        };

        write_samples(m, samples, ARRAY_LEN(samples),
                &(struct bgp_peer_series){ buf_str(&m->bfd_label), buf_str(&m->vrf), exists });
}

void bgp_peer_metrics_update(const struct bgp_peer_metrics *m, const struct bgp_session_status *session)
{
        write_bgp(m, session, true);
        if (m->has_bfd)
                write_bfd(m, &session->bfd, true);
}

void bgp_peer_metrics_init(struct bgp_peer_metrics *m, struct metrics *reg, enum bgp_mode mode,
        const struct bgp_peer_state *peer)
{
        const struct bgppeer *spec = bgp_peer_state_spec(peer);
        const bool has_port = mode != BGP_MODE_FRR_K8S && bgp_peer_state_has_address(peer);
        const bool has_brackets = mode == BGP_MODE_NATIVE && has_port && spec->address.family == IP_V6;
        char text[IP_TEXT_MAX];
        const char *address = bgp_peer_state_address(peer, text);

        *m = (struct bgp_peer_metrics){
                .reg = reg, .mode = mode, .has_bfd = peer->entry->peer.bfd != nullptr
        };
        if (has_brackets)
                buf_addf(&m->bgp_label, "[%s]", address);
        else
                buf_adds(&m->bgp_label, address[0] != '\0' ? address : spec->meta.name);
        if (has_port)
                buf_addf(&m->bgp_label, ":%u", spec->port);
        buf_adds(&m->bfd_label, address);
        buf_adds(&m->vrf, spec->vrf);
}

static bool is_equal(const struct buf *a, const struct buf *b)
{
        return strcmp(buf_str(a), buf_str(b)) == 0;
}

void bgp_peer_metrics_distinguish(
        struct bgp_peer_metrics *m, const struct bgp_peer_metrics *other, const char *name)
{
        const bool same_vrf = is_equal(&m->vrf, &other->vrf);
        const bool shares_bgp =
                is_equal(&m->bgp_label, &other->bgp_label) && (same_vrf || m->mode == BGP_MODE_NATIVE);
        const bool shares_bfd = is_equal(&m->bfd_label, &other->bfd_label) && same_vrf && other->has_bfd;

        if (shares_bgp)
                buf_addf(&m->bgp_label, "/%s", name);
        if (shares_bfd)
                buf_addf(&m->bfd_label, "/%s", name);
}

void bgp_peer_metrics_fini(struct bgp_peer_metrics *m)
{
        static const struct bgp_session_status none;

        if (m->reg)
                write_bgp(m, &none, false);
        if (m->has_bfd)
                write_bfd(m, &none.bfd, false);
        buf_fini(&m->bgp_label);
        buf_fini(&m->bfd_label);
        buf_fini(&m->vrf);
        *m = (struct bgp_peer_metrics){};
}
