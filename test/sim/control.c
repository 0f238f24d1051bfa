/* SPDX-License-Identifier: Apache-2.0 */
/* The control loop of a simulated speaker (speaker/control/loop.c and warm_start.c): keeps its own view of the
 * API, and publishes desired sets from that view and from the members that it knows. */
#include "speaker/layer2/control/warm_start.h"
#include "test/sim/failover.h"
#include "test/sim/internal.h"

constexpr int JOIN_TIMEOUT_MS = 5000; /* As in speaker/layer2/dataplane/membership.c. */
constexpr int WATCH_RETRY_MS = 500;
constexpr int AWAITED_MAX = 64;

static const char *const lan_name[] = { "eth0" };

bool sim_api_reaches(const struct sim_failover *cluster, unsigned k)
{
        return !cluster->api_down && !cluster->nodes[k].host.no_api &&
                sim_ip_reaches(cluster, k, cluster->n) && sim_ip_reaches(cluster, cluster->n, k);
}

void sim_api_changed(struct sim_failover *cluster)
{
        for (unsigned k = 0; k < cluster->n; k++) {
                uint64_t at = cluster->s->now_ms + 1 + rng_below(&cluster->rng, SIM_API_SKEW_MS) +
                        cluster->nodes[k].host.api_lag_ms;

                if (!cluster->members[k])
                        continue;
                cluster->members[k]->view_ms = MIN(cluster->members[k]->view_ms, at);
                sim_wake(cluster->s, k);
        }
}

bool sim_api_is_eligible(
        const struct sim_failover *cluster, const struct sim_api *api, unsigned vip, unsigned k)
{
        const unsigned service = vip % SIM_FAILOVER_VIPS;
        const uint64_t endpoints = api->endpoints[service];
        const bool has_endpoint = cluster->services[service].local
                ? sim_bit(endpoints, k)
                : endpoints | api->endpoints[service + SIM_FAILOVER_VIPS];

        return has_endpoint && !sim_bit(api->excluded, k) && !sim_bit(api->deleted, vip);
}

unsigned sim_api_ranked(
        const struct sim_failover *cluster, const struct sim_api *api, unsigned vip, unsigned i)
{
        unsigned k = sim_failover_ranking(cluster, vip)[i < cluster->n ? i : i - cluster->n];

        return sim_bit(api->preferred, k) == (i < cluster->n) && sim_api_is_eligible(cluster, api, vip, k)
                ? k
                : SIM_NOBODY;
}

static bool is_draining(const struct sim_api *api, unsigned k)
{
        return sim_bit(api->cordoned | api->not_ready, k);
}

/* Returns for each node whether its speaker is alive or awaited. The caller frees the array. */
static bool *get_members(const struct sim_failover_member *m)
{
        const struct sim *s = m->cluster->s;
        bool *present = xcalloc(s->conf.n, sizeof(*present));
        const char *awaited[AWAITED_MAX];
        struct swim_member about;

        for (size_t i = failover_get_peers(m->failover, FAILOVER_LIST_AWAITED, awaited, AWAITED_MAX);
                i-- > 0;)
                present[sim_member_index(awaited[i])] = true;
        for (size_t i = 0; swim_member_at(s->nodes[m->k].swim, i, &about); i++)
                present[sim_member_index(about.name)] |=
                        about.status == SWIM_ALIVE || about.status == SWIM_SUSPECT;
        return present;
}

static void describe_service(const struct sim_failover_member *m, struct desired_vip *v, unsigned service)
{
        if (service == SIM_NOBODY)
                return;
        for (size_t i = 0; i < v->candidates->n; i++)
                v->local_pods.percent[i] = sim_local_percent(&m->cluster->services[service],
                        m->view.endpoints[service], sim_member_index(v->candidates->entries[i].node));
        v->tcp_port = 80;
        v->comparable = sim_service_is_comparable(&m->cluster->services[service]);
        v->endpoints_digest = v->comparable ? (uint16_t)(m->view.endpoints[service] % 65521) : 0;
}

/* Adds the VIP to @set if this node is in its candidate list, or has been since the VIP last had no list. */
static void elect(struct sim_failover_member *m, struct desired *set, unsigned vip, const bool *present)
{
        struct sim_failover *cluster = m->cluster;
        struct candidate_list_entry entries[CANDIDATE_LIST_MAX] = {};
        const struct ip ip = sim_vip_ip(vip);
        struct candidate_list *list;
        size_t n = 0;

        for (unsigned i = m->view.preferred ? 0 : cluster->n; i < 2 * cluster->n && n < CANDIDATE_LIST_MAX;
                i++) {
                unsigned k = sim_api_ranked(cluster, &m->view, vip, i);

                if (k == SIM_NOBODY || !present[k])
                        continue;
                entries[n++] = (struct candidate_list_entry){ .node = cluster->s->nodes[k].name,
                        .interfaces = lan_name,
                        .n_interfaces = cluster->named_interface,
                        .score = i < cluster->n,
                        .draining = is_draining(&m->view, k) };
                m->published[vip] |= k == m->k;
        }
        m->published[vip] &= n > 0;
        if (!m->published[vip])
                return;
        desired_add(set, &ip, lan_name, cluster->named_interface);
        list = candidate_list_get(&cluster->lists, entries, n);
        desired_set_candidates(set, &ip, list);
        set->vips[set->n - 1].was_used = sim_bit(m->view.used, vip);
        describe_service(m, &set->vips[set->n - 1], sim_tested_service(cluster, vip));
}

/* Applies the differences as speaker/layer2/dataplane/vips.c applies a partial set. */
static void apply_changes(struct sim_failover_member *m, const struct desired *set, uint64_t now_ms)
{
        m->set->node_ineligible = set->node_ineligible;
        m->set->incomplete = set->incomplete;
        failover_begin_partial(m->failover, set);
        for (size_t i = m->set->n; i-- > 0;)
                if (!desired_find(set, &m->set->vips[i].ip)) {
                        failover_drop_vip(m->failover, i, now_ms);
                        desired_drop(m->set, i);
                }
        for (const struct desired_vip *v = set->vips; v < set->vips + set->n; v++) {
                const struct desired_vip *old = desired_find(m->set, &v->ip);
                const bool is_unchanged = old && old->candidates == v->candidates &&
                        old->endpoints_digest == v->endpoints_digest && old->was_used == v->was_used &&
                        desired_local_pods_cmp(&old->local_pods, &v->local_pods) == 0;
                size_t at;

                if (is_unchanged)
                        continue;
                at = desired_put(m->set, v);
                failover_put_vip(m->failover, at, !old, now_ms);
        }
        failover_finish_partial(m->failover);
}

static void publish(struct sim_failover_member *m, struct desired *set, bool partial)
{
        struct desired *unused = partial ? set : m->set;

        desired_seal(set);
        if (partial) {
                apply_changes(m, set, sim_member_ms(m));
        } else {
                failover_set_desired(m->failover, set, sim_member_ms(m));
                m->set = set;
        }
        (void)desired_free(unused);
        m->tick_pending = m->cluster->s->interrupted = true;
}

/* The first set may hold only the VIPs of the first batch of elections. */
static void publish_view(struct sim_failover_member *m, uint64_t now_ms)
{
        struct sim_failover *cluster = m->cluster;
        bool *present = get_members(m), incomplete = !m->set && rng_below(&cluster->rng, 3) == 0;
        struct desired *set = desired_new(cluster->n_vips);

        for (unsigned vip = 0; vip < (incomplete ? cluster->n_vips / 2 : cluster->n_vips); vip++)
                elect(m, set, vip, present);
        free(present);
        set->incomplete = incomplete;
        set->node_ineligible = sim_bit(m->view.excluded, m->k);
        publish(m, set, m->set && (m->converged || m->set->n == 0) && rng_below(&cluster->rng, 4) > 0);
        m->converged = !incomplete;
        m->publish_ms = incomplete ? now_ms + SIM_CONTROL_MS : UINT64_MAX;
}

static void publish_saved(struct sim_failover_member *m)
{
        struct sim_failover *cluster = m->cluster;
        struct desired *set = desired_new(cluster->n_vips);

        for (unsigned vip = 0; vip < cluster->n_vips; vip++) {
                const struct ip ip = sim_vip_ip(vip);

                if (!sim_bit(cluster->nodes[m->k].saved, vip))
                        continue;
                desired_add(set, &ip, lan_name, cluster->named_interface);
                set->vips[set->n - 1].probe_first = true;
        }
        set->incomplete = true;
        publish(m, set, false);
}

bool sim_control_can_start(const struct sim_failover *cluster, unsigned k)
{
        return sim_api_reaches(cluster, k) ||
                (cluster->nodes[k].saved &&
                        cluster->s->now_ms >= cluster->nodes[k].start_ms + WARM_START_WAIT_MS);
}

void sim_control_start(struct sim_failover_member *m)
{
        struct sim_failover *cluster = m->cluster;

        m->published = xcalloc(cluster->n_vips, sizeof(*m->published));
        m->view_ms = cluster->s->now_ms;
        m->join_ms = cluster->s->now_ms + JOIN_TIMEOUT_MS;
        m->publish_ms = m->api_result_ms = m->next_pod_read_ms = UINT64_MAX;
        m->pod_read_ms = xcalloc(cluster->n, sizeof(*m->pod_read_ms));
        if (!sim_api_reaches(cluster, m->k))
                publish_saved(m);
}

/* The state file is taken to be current when the speaker stops. */
void sim_control_stop(struct sim_failover_member *m)
{
        uint64_t *saved = &m->cluster->nodes[m->k].saved;

        *saved = m->converged ? 0 : *saved;
        for (size_t i = 0; m->converged && m->failover && i < m->set->n; i++)
                if (failover_state_answers(failover_get_state(m->failover, i)))
                        *saved |= UINT64_C(1) << sim_vip_of(&m->set->vips[i].ip) % 64;
        free(m->published);
        free(m->pod_read_ms);
}

void sim_control_on_members(struct sim_failover_member *m)
{
        struct sim_failover *cluster = m->cluster;

        m->joined = true;
        m->join_ms = UINT64_MAX;
        if (m->synced && m->publish_ms == UINT64_MAX)
                m->publish_ms = cluster->s->now_ms + 1 + rng_below(&cluster->rng, SIM_CONTROL_MS);
}

/* A server that is down refuses the connection at once, and a cut makes the check time out. */
void sim_control_check_api(void *member)
{
        struct sim_failover_member *m = member;
        struct sim_failover *cluster = m->cluster;

        if (m->api_result_ms != UINT64_MAX)
                return;
        m->api_result = sim_api_reaches(cluster, m->k);
        m->api_result_ms = cluster->s->now_ms +
                (m->api_result || (cluster->api_down && rng_below(&cluster->rng, 2))
                                ? 2 + 2 * cluster->s->delay_max
                                : SIM_API_CHECK_MS);
}

void sim_control_read_pod(void *member, const char *node)
{
        struct sim_failover_member *m = member;
        const struct sim *s = m->cluster->s;
        uint64_t *at_ms = &m->pod_read_ms[sim_member_index(node)];

        if (*at_ms)
                return;
        *at_ms = s->now_ms + 2 + 2 * s->delay_max;
        m->next_pod_read_ms = MIN(m->next_pod_read_ms, *at_ms);
}

/* As in speaker/layer2/control/node_addresses.c, a Node has a speaker if it is a member or its speaker's Pod runs. */
static bool has_speaker(const struct sim_failover_member *m, unsigned k)
{
        const struct sim_failover *cluster = m->cluster;
        const struct sim_node_state *node = &cluster->nodes[k];
        const bool pod_runs = node->reported.speaker.uid == node->pod.uid && !node->reported.speaker.ended;
        struct swim_member about;

        if (pod_runs)
                return true;
        if (!swim_find_member(cluster->s->nodes[m->k].swim, cluster->s->nodes[k].name, &about))
                return false;
        return about.status == SWIM_ALIVE || about.status == SWIM_SUSPECT;
}

const char *sim_control_find_node(void *member, size_t, const uint8_t mac[static 6])
{
        const struct sim_failover_member *m = member;
        const struct sim_failover *cluster = m->cluster;
        const unsigned k = sim_link_host(SIM_LAN, mac);
        const bool is_resolved = m->synced && k < cluster->n && sim_lan_has_address(cluster, k) &&
                sim_lan_connects(cluster, m->k, k);

        return is_resolved && !has_speaker(m, k) ? cluster->s->nodes[k].name : nullptr;
}

static void finish_pod_reads(struct sim_failover_member *m, uint64_t now_ms)
{
        const struct sim_failover *cluster = m->cluster;

        m->next_pod_read_ms = UINT64_MAX;
        for (unsigned k = 0; k < cluster->n; k++) {
                if (m->pod_read_ms[k] == 0)
                        continue;
                if (m->pod_read_ms[k] > now_ms) {
                        m->next_pod_read_ms = MIN(m->next_pod_read_ms, m->pod_read_ms[k]);
                        continue;
                }
                m->pod_read_ms[k] = 0;
                if (sim_api_reaches(cluster, m->k))
                        failover_on_pod(m->failover, cluster->s->nodes[k].name,
                                &cluster->nodes[k].reported.speaker, sim_member_ms(m));
        }
}

void sim_control_tick(struct sim_failover_member *m, uint64_t now_ms)
{
        struct sim_failover *cluster = m->cluster;

        if (now_ms >= m->api_result_ms) {
                m->api_result_ms = UINT64_MAX;
                failover_on_api_result(m->failover, m->api_result, sim_member_ms(m));
        }
        if (now_ms >= m->next_pod_read_ms)
                finish_pod_reads(m, now_ms);
        if (now_ms >= m->view_ms && !sim_api_reaches(cluster, m->k)) {
                m->view_ms = now_ms + WATCH_RETRY_MS;
        } else if (now_ms >= m->view_ms) {
                m->view_ms = UINT64_MAX;
                m->view = cluster->api;
                cluster->n_changes += !m->synced;
                cluster->s->interrupted = m->synced = true;
                m->publish_ms = m->joined ? now_ms : UINT64_MAX;
        }
        if (now_ms >= m->join_ms)
                sim_control_on_members(m);
        if (now_ms >= m->publish_ms)
                publish_view(m, now_ms);
}

uint64_t sim_control_deadline(const struct sim_failover_member *m)
{
        uint64_t result_ms = MIN(m->api_result_ms, m->next_pod_read_ms);

        return MIN(MIN(m->view_ms, m->publish_ms), MIN(m->join_ms, result_ms));
}
