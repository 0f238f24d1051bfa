/* SPDX-License-Identifier: Apache-2.0 */
/* Implements services.h. The log messages are MetalLB's. */
#include "speaker/bgp/status/services.h"

#include <stdlib.h>

#include "common/api/label.h"
#include "common/base/alloc.h"
#include "common/runtime/log.h"

#define PROTOCOL "bgp"
constexpr int LEFTOVERS_TIMEOUT_MS = 60000;

/* ---- ServiceBGPStatus ---- */

static const char *peer_name(const cJSON *item)
{
        return cJSON_IsString(item) ? item->valuestring : "";
}

static int decode(struct object **ret, const cJSON *json);

static const struct status_object_kind status_kind = { .type = &resource_bgp_statuses,
        .name_prefix = "bgp-",
        .list = "peers",
        .add_item = buf_add_json,
        .item_name = peer_name,
        .decode = decode };

static int decode(struct object **ret, const cJSON *json)
{
        return status_object_decode(ret, json, &status_kind);
}

static void warn(const char *reason, int code)
{
        log_warn("cannot update ServiceBGPStatus objects; announcements are not affected",
                F_STR("reason", reason), F_STR("mend", kube_error_hint(code)), F_ERR(code));
}

static void on_result(void *ctx, int code)
{
        struct bgp_services *s = ctx;

        if (code == s->write_error)
                return;
        s->write_error = code;
        s->conf.on_write_error(s->conf.ctx);
}

static void record_assigned(void *ctx, const char *ns, const char *name)
{
        const struct bgp_services *s = ctx;
        const struct object *service = informer_get(s->conf.services, ns, name);

        if (service)
                announcements_record_assigned(s->conf.announcements, PROTOCOL, service);
}

static void update_writer(struct bgp_services *s)
{
        const bool may_write = s->is_pod_known && s->is_complete;

        if (!s->writer)
                return;
        if (s->pod_uid)
                service_status_set_owner(s->writer, s->conf.pod, s->pod_uid);
        if (may_write)
                service_status_start(s->writer);
}

static void open_writer(struct bgp_services *s)
{
        if (s->writer)
                return;
        on_result(s,
                service_status_new(&s->writer,
                        &(struct service_status_conf){ .kube = s->conf.kube,
                                .kind = &status_kind,
                                .warn = warn,
                                .ns = s->conf.ns,
                                .node = s->conf.announcements->node,
                                .on_new_announcement = record_assigned,
                                .on_result = on_result,
                                .ctx = s }));
        update_writer(s);
}

static void on_leftovers(void *ctx, bool ok)
{
        struct bgp_services *s = ctx;
        const bool has_leftovers = ok && informer_count(list_once_informer(s->leftovers, 0)) > 0;

        list_once_close(TAKE(s->leftovers), nullptr, nullptr);
        if (has_leftovers)
                open_writer(s);
}

/* A node that announces nothing needs no permanent watch. */
static void find_leftovers(struct bgp_services *s)
{
        char label[LABEL_VALUE_MAX];
        const struct list_once_spec spec = { .type = status_kind.type,
                .ns = s->conf.ns,
                .decode = decode,
                .query = SERVICE_STATUS_BY_NODE,
                .query_value = label_value(label, s->conf.announcements->node) };

        on_result(s,
                list_once_new(&s->leftovers, s->conf.kube, &spec, 1, LEFTOVERS_TIMEOUT_MS, on_leftovers, s));
}

void bgp_services_set_complete(struct bgp_services *s)
{
        if (s->is_complete)
                return;
        s->is_complete = true;
        if (s->writer)
                update_writer(s);
        else
                find_leftovers(s);
}

void bgp_services_set_pod_uid(struct bgp_services *s, const char *uid)
{
        assert(!s->pod_uid);
        s->pod_uid = uid ? xstrdup(uid) : nullptr;
        s->is_pod_known = true;
        update_writer(s);
}

void bgp_services_close(struct bgp_services *s)
{
        if (s->leftovers)
                list_once_close(TAKE(s->leftovers), nullptr, nullptr);
        if (s->writer)
                service_status_close(TAKE(s->writer), nullptr, nullptr);
        free(TAKE(s->pod_uid));
}

void bgp_services_report_peers(struct bgp_services *s, const struct view_service *service,
        const struct bgpconf_node *node, uint64_t peers, bool has_new_ip)
{
        const char *ns = service->ns, *name = view_service_name(service), *names[BGPCONF_NODE_PEERS_MAX];
        struct ip_pair ips = {};
        bool needs_event;
        size_t n = 0;

        for (const struct view_claim *claim = service->claims; claim; claim = claim->next)
                if (claim->routing == VIEW_ROUTED_HERE)
                        ip_pair_add(&ips, &claim->ip);
        for (size_t i = 0; i < node->n_peers; i++)
                if (peers & UINT64_C(1) << i)
                        names[n++] = node->peers[i]->active->name;
        if (n > 0)
                open_writer(s);
        if (!s->writer)
                return;
        /* An existing status shows that the event has been recorded. Until that is known, the writer defers it. */
        needs_event = has_new_ip && service_status_is_synced(s->writer) &&
                !service_status_exists(s->writer, &service->o->meta);
        if (needs_event)
                record_assigned(s, ns, name);
        if (n > 0)
                service_status_announce(s->writer, &service->o->meta, &ips, names, n);
        else
                service_status_withdraw(s->writer, ns, name);
}

/* ---- single IPs ---- */

static void report_failure(const struct announcements *to, const struct object *service, const char *key,
        const char *ip, const struct bgp_outcome *outcome)
{
        log_warn("this node cannot announce the IP", F_STR("event", "announceFailed"), F_STR("service", key),
                F_STR("ip", ip), F_STR("protocol", PROTOCOL), F_STR("reason", outcome->reason),
                F_STR("why", outcome->message));
        events_record(to->events,
                &(struct event_object){ "v1", "Service", service->ns, service->name, service->uid },
                EVENT_WARNING, "announceFailed",
                "LB IP \"%s\" is not announced from node \"%s\" with protocol \"" PROTOCOL "\": %s", ip,
                to->node, outcome->message);
}

bool bgp_services_report_claim(const struct bgp_services *s, const struct view_service *service,
        const struct view_claim *claim, const struct bgp_outcome *outcome)
{
        CLEANUP(buf_fini) struct buf key = {}, ips = {};
        const struct announcements *to = s->conf.announcements;
        const bool is_announced = outcome->routing == VIEW_ROUTED_HERE;
        const bool is_same = outcome->routing == claim->routing && outcome->is_carried == claim->is_carried;
        char ip[IP_TEXT_MAX];

        if (is_same)
                return false;
        buf_addf(&key, "%s/%s", service->ns, view_service_name(service));
        announcements_set_gauge(to, PROTOCOL, buf_str(&key), &claim->ip, outcome->is_carried);
        announcements_set_awaiting_session(
                to, PROTOCOL, buf_str(&key), &claim->ip, is_announced && !outcome->is_carried);
        if (outcome->routing == claim->routing)
                return false;
        buf_add_json_list(&ips, ip_format(&claim->ip, ip));
        if (is_announced)
                log_info("service has IP, announcing", F_STR("event", "serviceAnnounced"),
                        F_STR("service", buf_str(&key)), F_JSON("ips", buf_str(&ips)), F_STR("ip", ip),
                        F_STR("pool", outcome->pool), F_STR("protocol", PROTOCOL), F_STR("node", to->node));
        if (claim->routing == VIEW_ROUTED_HERE)
                log_info("withdrawing service announcement", F_STR("event", "serviceWithdrawn"),
                        F_STR("service", buf_str(&key)), F_JSON("ip", buf_str(&ips)),
                        F_STR("protocol", PROTOCOL), F_STR("reason", outcome->reason),
                        F_STR("why", outcome->message));
        if (outcome->routing == VIEW_ROUTING_FAILED)
                report_failure(to, &service->o->meta, buf_str(&key), ip, outcome);
        return is_announced;
}
