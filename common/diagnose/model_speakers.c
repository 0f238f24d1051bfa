/* SPDX-License-Identifier: Apache-2.0 */
/* The part of model.h that estimates which speakers are alive and which of them can reach each other, from
 * their Pods and their node reports. Pure: no I/O, clock or logging. */
#include <string.h>

#include "common/diagnose/internal.h"

const struct model_speaker *model_find_speaker(const struct model *m, const char *node)
{
        size_t lo = 0, hi = m->tables->n_nodes;

        while (lo < hi) {
                size_t mid = lo + (hi - lo) / 2;
                int c = strcmp(node, m->speakers[mid].node);

                if (c == 0)
                        return &m->speakers[mid];
                if (c < 0)
                        hi = mid;
                else
                        lo = mid + 1;
        }
        return nullptr;
}

static struct model_speaker *speaker_at(struct model *m, const char *node)
{
        const struct model_speaker *s = model_find_speaker(m, node);

        return s ? &m->speakers[s - m->speakers] : nullptr;
}

static void read_report(struct model *m, struct model_speaker *s)
{
        const char *text = kv_get(&s->state->annotations, NODEREPORT_ANNOTATION);
        struct nodereport *report;

        if (!text)
                return;
        report = arena_calloc(m->arena, 1, sizeof(*report));
        if (nodereport_decode(report, m->arena, text) == 0)
                s->report = report;
}

/* Returns true if @s reports @node as dead. If two speakers report each other as dead, the network between
 * them is partitioned and neither is down. */
static bool reports_peer_dead(const struct model_speaker *s, const char *node)
{
        const struct nodereport *r = s->report;

        for (size_t i = 0; r && i < r->n_members; i++)
                if (strcmp(r->members[i].name, node) == 0)
                        return r->members[i].state == NODEREPORT_DEAD;
        return false;
}

/* A Node whose speaker Pod is missing or pending is not in an abbreviated member list because it is no member. */
static bool may_be_unlisted_member(const struct model *m, const struct model_speaker *s)
{
        return s->pod ? !pods_is_pending(s->pod) : m->n_speaker_pods == 0;
}

/* Counts each entry in the member list of @from as a vote on whether that speaker is alive. The entry for
 * @from is skipped, because a speaker always sees itself as alive. If the cluster is too large to list in a
 * report, only the members that are not alive are listed. */
static void count_votes(struct model *m, const struct model_speaker *from)
{
        const struct nodereport *r = from->report;
        size_t total = 0;

        for (size_t i = 0; i < NODEREPORT_N_MEMBER_STATES; i++)
                total += r->state_counts[i];
        for (size_t i = 0; i < m->tables->n_nodes && total > r->n_members; i++)
                if (may_be_unlisted_member(m, &m->speakers[i]))
                        m->speakers[i].alive_votes += &m->speakers[i] != from;
        for (size_t k = 0; k < r->n_members; k++) {
                struct model_speaker *s = speaker_at(m, r->members[k].name);

                if (!s || s == from)
                        continue;
                s->is_restarting |= r->members[k].is_awaited;
                s->is_legacy |= !r->members[k].is_native && r->members[k].state == NODEREPORT_ALIVE;
                if (r->members[k].state == NODEREPORT_ALIVE || r->members[k].state == NODEREPORT_SUSPECT) {
                        s->alive_votes += total <= r->n_members;
                } else {
                        s->alive_votes -= total > r->n_members && s->alive_votes > 0;
                        s->down_votes += !reports_peer_dead(s, from->node);
                }
        }
}

bool model_is_partitioned(uint64_t *const *reachable, size_t n, size_t a, size_t b)
{
        assert(a < n && b < n);
        if (!reachable[a] && reachable[b])
                return model_is_partitioned(reachable, n, b, a);
        if (!reachable[a] || elect_bit(reachable[a], b))
                return false;
        if (reachable[b])
                return !elect_bit(reachable[b], a);
        for (size_t i = 0; i < n; i++)
                if (reachable[i] && elect_bit(reachable[i], a) && elect_bit(reachable[i], b))
                        return false;
        return true;
}

static void build_reachable(struct model *m, size_t from)
{
        size_t total = 0, bitmap_len = ELECT_BITMAP_WORDS(m->tables->n_nodes);
        const struct nodereport *r = m->speakers[from].report;
        uint64_t *reachable = m->reachable[from] = arena_calloc(m->arena, bitmap_len, sizeof(*reachable));

        for (size_t i = 0; i < NODEREPORT_N_MEMBER_STATES; i++)
                total += r->state_counts[i];
        if (total > r->n_members) /* The member list is abbreviated, so unlisted members are alive. */
                memset(reachable, 0xff, bitmap_len * sizeof(*reachable));
        for (size_t i = 0; i < r->n_members; i++) {
                const struct model_speaker *x = model_find_speaker(m, r->members[i].name);
                size_t at = x ? (size_t)(x - m->speakers) : 0;

                if (x && r->members[i].state <= NODEREPORT_SUSPECT)
                        elect_set_bit(reachable, at);
                else if (x)
                        reachable[at / 64] &= ~((uint64_t)1 << at % 64);
        }
}

static void process_reports(struct model *m)
{
        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                const struct nodereport *r = m->speakers[i].report;

                if (r)
                        m->ignore_exclude |= r->ignore_exclude_lb;
                if (r && r->has_memberlist && m->speakers[i].is_running)
                        count_votes(m, &m->speakers[i]);
        }
}

/* A speaker that pauses a rollout is unready on purpose. */
static bool has_working_pod(const struct model_speaker *s)
{
        const bool pauses_rollout = s->report && s->report->bgp.pauses_rollout;

        if (!s->pod)
                return false;
        return s->pod->ready || (pauses_rollout && s->pod->state == POD_CONTAINER_RUNNING);
}

/* Sets is_running for every speaker. @pods_known is true if speaker Pods were found. When a kubelet stops,
 * its Node becomes unready and the API server marks all its Pods unready, even if they still run. If every
 * Node is unready, readiness is ignored, because the caller itself runs on one of those Nodes. */
static void mark_running_speakers(struct model *m, bool pods_known)
{
        size_t n_unready = 0;

        SNAPSHOT_FOREACH (o, m->snap, SNAP_NODE)
                n_unready += node_of(o)->unready;
        m->all_nodes_unready = n_unready == m->tables->n_nodes;
        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                struct model_speaker *s = &m->speakers[i];
                const struct object *o = snapshot_find(m->snap, SNAP_NODE, "", s->node);

                if (m->all_nodes_unready)
                        s->is_running = s->pod || s->state;
                else
                        s->is_running = (pods_known ? has_working_pod(s) : s->state != nullptr) &&
                                !(o && node_of(o)->unready);
        }
}

/* A firewall that blocks both directions partitions the cluster. One that blocks only incoming packets makes
 * the other speakers declare a speaker failed although its Pod is ready. */
static bool is_isolated(const struct model *m, size_t i)
{
        const struct model_speaker *s = &m->speakers[i];
        size_t n_partitioned = 0;

        if (!s->alive)
                return s->is_running && s->pod && !s->is_restarting && !(s->report && s->report->leaving);
        for (size_t k = 0; m->reachable[i] && k < m->tables->n_nodes; k++)
                n_partitioned += k != i && m->reachable[k] &&
                        model_is_partitioned(m->reachable, m->tables->n_nodes, i, k);
        return 2 * n_partitioned >= m->n_alive_speakers;
}

static const struct model_speaker *find_same_node_ip(const struct model *m, const struct model_speaker *s)
{
        if (s->node_ip.family == IP_NONE)
                return nullptr;
        for (const struct model_speaker *x = m->speakers; x < m->speakers + m->tables->n_nodes; x++) {
                const bool is_match = x != s && x->is_running && ip_equal(&x->node_ip, &s->node_ip);

                if (is_match)
                        return x;
        }
        return nullptr;
}

static void mark_isolated_speakers(struct model *m)
{
        SNAPSHOT_FOREACH (o, m->snap, SNAP_NODE) {
                struct model_speaker *s = node_of(o)->n_internal > 0 ? speaker_at(m, o->name) : nullptr;

                if (s)
                        s->node_ip = node_of(o)->addresses[0];
        }
        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                struct model_speaker *s = &m->speakers[i];

                s->is_isolated = is_isolated(m, i);
                if (s->is_isolated)
                        s->same_node_ip = find_same_node_ip(m, s);
        }
}

static void collect_subnets(struct model *m)
{
        for (size_t i = 0; i < m->tables->n_nodes && !m->subnets.is_incomplete; i++)
                if (m->speakers[i].report || m->speakers[i].alive)
                        pool_lint_subnets_add(&m->subnets, m->speakers[i].report);
}

static int build_all_reachable(struct model *m)
{
        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                const struct model_speaker *s = &m->speakers[i];

                if (bounded_is_full(m->arena))
                        return ERR_TOO_BIG;
                if (s->alive && s->report && s->report->has_memberlist)
                        build_reachable(m, i);
        }
        return 0;
}

/* Returns true if a speaker Pod is on one of the Nodes. */
static bool read_pods(struct model *m)
{
        bool any = false;

        SNAPSHOT_FOREACH (o, m->snap, SNAP_POD) {
                struct model_speaker *s;

                if (!pods_is_speaker(pod_of(o)))
                        continue;
                m->n_speaker_pods++;
                m->ignore_exclude |= pods_ignores_exclude_label(pod_of(o));
                s = speaker_at(m, pod_of(o)->node);
                if (s && (!s->pod || pod_of(o)->ready))
                        s->pod = pod_of(o);
                any |= s != nullptr;
        }
        return any;
}

static int read_states(struct model *m)
{
        if (m->speakers_disabled) /* The ConfigurationStates are those of former speakers. */
                return 0;
        SNAPSHOT_FOREACH (o, m->snap, SNAP_CONFSTATE) {
                struct model_speaker *s =
                        strncmp(o->name, "speaker-", 8) == 0 ? speaker_at(m, o->name + 8) : nullptr;

                if (!s)
                        continue;
                s->state = o;
                m->speakers_known = true;
                read_report(m, s);
                if (bounded_is_full(m->arena))
                        return ERR_TOO_BIG;
        }
        return 0;
}

int model_read_speakers(struct model *m)
{
        bool pods_known;

        m->ignore_exclude = m->snap->ignore_exclude;
        m->speakers_disabled = pods_speakers_disabled(m->snap);
        for (size_t i = 0; i < m->tables->n_nodes; i++)
                m->speakers[i].node = m->tables->nodes[i].name;
        pods_known = read_pods(m);
        m->speakers_known = pods_known || m->speakers_disabled || snapshot_knows(m->snap, SNAP_POD);
        if (read_states(m) < 0)
                return ERR_TOO_BIG;
        mark_running_speakers(m, pods_known);
        process_reports(m);
        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                struct model_speaker *s = &m->speakers[i];

                s->alive = s->is_running ? s->down_votes <= s->alive_votes : s->down_votes < s->alive_votes;
                s->is_restarting &= !s->alive;
                m->n_alive_speakers += s->alive;
                m->tables->nodes[i].has_speaker = s->alive || s->is_restarting || !m->speakers_known;
                m->tables->nodes[i].excluded &= !m->ignore_exclude;
                /* An unready Node is not demoted to a last resort here, because has_speaker already reflects
                 * the readiness of the Node and of its speaker Pod. */
                m->tables->nodes[i].last_resort = false;
                /* The speakers have memberlist, although this election has none. */
                m->tables->nodes[i].network_unavailable =
                        inventory_tables(m->inventory)->nodes[i]->network_unavailable;
        }
        if (build_all_reachable(m) < 0)
                return ERR_TOO_BIG;
        mark_isolated_speakers(m);
        collect_subnets(m);
        return 0;
}
