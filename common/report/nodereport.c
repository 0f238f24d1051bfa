/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes and decodes node reports. The encoder appends each list entry and then removes it again if too
 * little space remains for the end of the report. Pure: no I/O, clock or logging. */
#include "common/report/nodereport.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/json.h"
#include "common/base/mac.h"

/* Bytes reserved for closing brackets, the keys of empty lists and the truncation flag "cut". */
constexpr int TAIL_RESERVE = 64;

static const char *const state_names[NODEREPORT_N_MEMBER_STATES] = { "alive", "suspect", "dead", "left" };
static const char *const reason_names[NODEREPORT_N_REASONS] = { "hold", "conflict", "silent", "other", "more",
        "kernel" };
static const char *const forwarding_names[NODEREPORT_N_FORWARDING_MODES] = { "act", "warn", "off" };
static const uint8_t no_mac[6];

const char *nodereport_member_state_name(enum nodereport_member_state state)
{
        return state_names[state];
}

const struct nodereport_watched *nodereport_find_watched(const struct nodereport *r, const char *node)
{
        for (size_t i = 0; i < r->n_watched; i++)
                if (strcmp(r->watched[i].name, node) == 0)
                        return &r->watched[i];
        return nullptr;
}

/* ---- Encoding ---- */

static int compare_names(const void *a, const void *b)
{
        return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static int compare_watched(const void *a, const void *b)
{
        const struct nodereport_watched *x = a, *y = b;

        return strcmp(x->name, y->name);
}

static int compare_members(const void *a, const void *b)
{
        return strcmp(
                ((const struct nodereport_member *)a)->name, ((const struct nodereport_member *)b)->name);
}

static int compare_links(const void *a, const void *b)
{
        return strcmp(((const struct nodereport_link *)a)->name, ((const struct nodereport_link *)b)->name);
}

static int compare_addresses(const void *a, const void *b)
{
        const struct nodereport_address *x = a, *y = b;
        int cmp = ip_cmp(&x->ip, &y->ip);

        return cmp != 0 ? cmp : memcmp(x->mac, y->mac, sizeof(x->mac));
}

static int compare_ips(const void *a, const void *b)
{
        return ip_cmp(a, b);
}

static int compare_unfit(const void *a, const void *b)
{
        const struct nodereport_unfit *x = a, *y = b;

        return ip_cmp(&x->ip, &y->ip);
}

static int compare_prefixes(const void *a, const void *b)
{
        const struct ip_prefix *x = a, *y = b;
        int cmp = ip_cmp(&x->ip, &y->ip);

        return cmp != 0 ? cmp : (int)x->len - (int)y->len;
}

static void sort_array(void *v, size_t n, size_t size, int (*cmp)(const void *a, const void *b))
{
        if (n > 1)
                qsort(v, n, size, cmp);
}

static void put_ip(struct buf *b, const struct ip *ip)
{
        char text[IP_TEXT_MAX];

        buf_addf(b, "\"%s\"", ip_format(ip, text));
}

static void put_mac(struct buf *b, const uint8_t m[static 6])
{
        char text[MAC_TEXT_MAX];

        buf_addf(b, ",\"mac\":\"%s\"", mac_format(m, text));
}

static void put_text(struct buf *b, const char *key, const char *text)
{
        if (text[0] == '\0')
                return;
        buf_addf(b, ",\"%s\":", key);
        buf_add_json(b, text);
}

static void put_member(struct buf *b, const struct nodereport *r, size_t i)
{
        const struct nodereport_member *m = &r->members[i];

        buf_adds(b, "{\"n\":");
        buf_add_json(b, m->name);
        buf_addf(b, ",\"s\":\"%s\"", state_names[m->state]);
        if (m->ip.family != IP_NONE) {
                buf_adds(b, ",\"ip\":");
                put_ip(b, &m->ip);
        }
        buf_adds(b, m->is_native ? ",\"ours\":true" : "");
        buf_adds(b, m->is_awaited ? ",\"awaited\":true}" : "}");
}

static void put_address(struct buf *b, const struct nodereport_address *a)
{
        buf_adds(b, "{\"ip\":");
        put_ip(b, &a->ip);
        buf_addf(b, ",\"s\":\"%s\"", reason_names[a->reason]);
        if (memcmp(a->mac, no_mac, sizeof(no_mac)) != 0)
                put_mac(b, a->mac);
        put_text(b, "if", a->iface);
        put_text(b, "node", a->node);
        if (a->since_s > 0)
                buf_addf(b, ",\"since\":%lld", (long long)a->since_s);
        buf_adds(b, a->is_first_use ? ",\"first\":true}" : "}");
}

static void put_blocked(struct buf *b, const struct nodereport *r, size_t i)
{
        put_address(b, &r->blocked[i]);
}

static void put_anomaly(struct buf *b, const struct nodereport *r, size_t i)
{
        put_address(b, &r->anomalies[i]);
}

static void put_link(struct buf *b, const struct nodereport *r, size_t i)
{
        const struct nodereport_link *l = &r->links[i];
        char text[IP_TEXT_MAX];

        buf_adds(b, "{\"n\":");
        buf_add_json(b, l->name);
        put_mac(b, l->mac);
        buf_adds(b, l->up ? ",\"up\":true" : "");
        for (size_t k = 0; k < l->n_subnets; k++)
                buf_addf(b, "%s\"%s/%u\"", k == 0 ? ",\"nets\":[" : ",", ip_format(&l->subnets[k].ip, text),
                        l->subnets[k].len);
        buf_adds(b, l->n_subnets > 0 ? "]}" : "}");
}

static void put_unfit(struct buf *b, const struct nodereport *r, size_t i)
{
        buf_adds(b, "{\"ip\":");
        put_ip(b, &r->unfit[i].ip);
        put_text(b, "s", r->unfit[i].fitness);
        buf_adds(b, "}");
}

static void put_unchecked(struct buf *b, const struct nodereport *r, size_t i)
{
        put_ip(b, &r->unchecked[i]);
}

static void put_unproven(struct buf *b, const struct nodereport *r, size_t i)
{
        put_ip(b, &r->unproven[i]);
}

static void put_move(struct buf *b, const struct nodereport *r, size_t i)
{
        const struct nodereport_move *m = &r->moves[i];

        buf_adds(b, "{\"ip\":");
        put_ip(b, &m->ip);
        put_text(b, "from", m->from);
        put_text(b, "cause", m->cause);
        if (m->at_s > 0)
                buf_addf(b, ",\"at\":%lld", (long long)m->at_s);
        buf_adds(b, "}");
}

static void put_watched(struct buf *b, const struct nodereport *r, size_t i)
{
        buf_adds(b, "{\"n\":");
        buf_add_json(b, r->watched[i].name);
        buf_adds(b, r->watched[i].is_silent ? ",\"silent\":true}" : "}");
}

static void put_absent(struct buf *b, const struct nodereport *r, size_t i)
{
        buf_add_json(b, r->absent[i]);
}

/* Appends the list @key with as many entries as keep the report within NODEREPORT_MAX - TAIL_RESERVE bytes.
 * Appends nothing for an empty list. */
static void put_list(struct buf *b, const char *key, struct nodereport *r, size_t n,
        void (*put)(struct buf *b, const struct nodereport *r, size_t i))
{
        bool first = true;

        for (size_t i = 0; i < n; i++) {
                size_t rollback_len = b->len;

                if (put == put_member && n > NODEREPORT_MEMBERS_MAX &&
                        r->members[i].state == NODEREPORT_ALIVE)
                        continue;
                if (first)
                        buf_addf(b, ",\"%s\":[", key);
                else
                        buf_adds(b, ",");
                put(b, r, i);
                if (b->len > NODEREPORT_MAX - TAIL_RESERVE) {
                        b->len = rollback_len;
                        b->p[rollback_len] = '\0';
                        r->truncated = true;
                        break;
                }
                first = false;
        }
        if (!first)
                buf_adds(b, "]");
}

static void put_memberlist(struct buf *b, struct nodereport *r)
{
        if (!r->has_memberlist)
                return;
        buf_addf(b, ",\"ring\":{\"joined\":%s", r->joined ? "true" : "false");
        buf_adds(b, r->leaving ? ",\"leaving\":true" : "");
        if (r->failback_until_s > 0)
                buf_addf(b, ",\"withhold\":%lld", (long long)r->failback_until_s);
        buf_adds(b, r->no_failback ? ",\"nofailback\":true" : "");
        if (r->lost_address.family != IP_NONE) {
                buf_adds(b, ",\"unbound\":");
                put_ip(b, &r->lost_address);
        }
        if (r->slow_since_s > 0)
                buf_addf(b, ",\"slowsince\":%lld", (long long)r->slow_since_s);
        if (r->slow_until_s > 0)
                buf_addf(b, ",\"slowuntil\":%lld", (long long)r->slow_until_s);
        memset(r->state_counts, 0, sizeof(r->state_counts));
        for (size_t i = 0; i < r->n_members; i++)
                r->state_counts[r->members[i].state]++;
        for (size_t i = 0; i < NODEREPORT_N_MEMBER_STATES; i++)
                if (r->state_counts[i] > 0)
                        buf_addf(b, ",\"%s\":%zu", state_names[i], r->state_counts[i]);
        put_list(b, "members", r, r->n_members, put_member);
        buf_adds(b, "}");
}

void nodereport_encode(struct buf *out, struct nodereport *r)
{
        assert(out->len == 0 && out->max == 0); /* NODEREPORT_MAX applies to the whole buffer. */
        sort_array(r->members, r->n_members, sizeof(*r->members), compare_members);
        sort_array(r->blocked, r->n_blocked, sizeof(*r->blocked), compare_addresses);
        sort_array(r->anomalies, r->n_anomalies, sizeof(*r->anomalies), compare_addresses);
        sort_array(r->links, r->n_links, sizeof(*r->links), compare_links);
        for (size_t i = 0; i < r->n_links; i++)
                sort_array(r->links[i].subnets, r->links[i].n_subnets, sizeof(struct ip_prefix),
                        compare_prefixes);
        sort_array(r->unfit, r->n_unfit, sizeof(*r->unfit), compare_unfit);
        sort_array(r->unchecked, r->n_unchecked, sizeof(*r->unchecked), compare_ips);
        sort_array(r->unproven, r->n_unproven, sizeof(*r->unproven), compare_ips);
        sort_array(r->watched, r->n_watched, sizeof(*r->watched), compare_watched);
        sort_array(r->absent, r->n_absent, sizeof(*r->absent), compare_names);
        r->truncated = false;
        buf_addf(out, "{\"v\":%d", NODEREPORT_FORMAT);
        put_text(out, "ver", r->version);
        buf_adds(out, r->ignore_exclude_lb ? ",\"allnodes\":true" : "");
        buf_adds(out, r->any_subnet ? ",\"anysubnet\":true" : "");
        if (r->forwarding != NODEREPORT_FORWARDING_ACT)
                put_text(out, "fwdcheck", forwarding_names[r->forwarding]);
        if (r->spread != NODEREPORT_SPREAD_OFF)
                put_text(out, "spread", r->spread == NODEREPORT_SPREAD_ON ? "on" : "waiting");
        buf_adds(out, r->spreads_over_speakers ? ",\"speakernodes\":true" : "");
        nodereport_bgp_encode(out, &r->bgp);
        put_memberlist(out, r);
        put_list(out, "watched", r, r->n_watched, put_watched);
        put_list(out, "held", r, r->n_blocked, put_blocked);
        put_list(out, "wrong", r, r->n_anomalies, put_anomaly);
        put_list(out, "links", r, r->n_links, put_link);
        put_list(out, "unfit", r, r->n_unfit, put_unfit);
        put_list(out, "unchecked", r, r->n_unchecked, put_unchecked);
        put_list(out, "unproven", r, r->n_unproven, put_unproven);
        put_list(out, "moves", r, r->n_moves, put_move);
        put_list(out, "absent", r, r->n_absent, put_absent);
        buf_adds(out, r->truncated ? ",\"cut\":true}" : "}");
}

/* ---- Decoding ---- */

static size_t index_of(const char *text, const char *const *names, size_t n)
{
        size_t i = 0;

        while (i < n && strcmp(text, names[i]) != 0)
                i++;
        return i;
}

static bool mac_parse(uint8_t out[static 6], const char *text)
{
        unsigned m[6];
        int end = 0;

        if (strlen(text) != 17 || strspn(text, "0123456789abcdefABCDEF:") != 17 ||
                sscanf(text, "%2x:%2x:%2x:%2x:%2x:%2x%n", &m[0], &m[1], &m[2], &m[3], &m[4], &m[5], &end) !=
                        6 ||
                end != 17)
                return false;
        for (int i = 0; i < 6; i++)
                out[i] = (uint8_t)m[i];
        return true;
}

/* Stores the JSON array @key in *@ret and allocates one element of @size bytes per array item. Returns the
 * elements, or nullptr if the array is absent or empty. */
static void *alloc_for_list(
        struct arena *a, const cJSON *obj, const char *key, size_t size, const cJSON **ret)
{
        *ret = nullptr;
        if (json_arr(obj, key, ret) < 0)
                return nullptr;
        return arena_calloc(a, (size_t)cJSON_GetArraySize(*ret), size);
}

static int64_t get_nonnegative(const cJSON *obj, const char *key)
{
        return MAX(json_int_clamped(obj, key, 0), (int64_t)0);
}

static bool get_flag(const cJSON *obj, const char *key)
{
        bool value = false;

        (void)json_bool(obj, key, &value); /* An absent key means false. */
        return value;
}

static void get_members(struct nodereport *r, struct arena *a, const cJSON *memberlist)
{
        const cJSON *list, *item;

        r->members = alloc_for_list(a, memberlist, "members", sizeof(*r->members), &list);
        cJSON_ArrayForEach (item, list) {
                struct nodereport_member *m = &r->members[r->n_members];
                size_t state = index_of(json_str_at(item, "s", ""), state_names, NODEREPORT_N_MEMBER_STATES);

                *m = (struct nodereport_member){ .name = arena_dup(a, json_str_at(item, "n", "")),
                        .is_native = get_flag(item, "ours"),
                        .is_awaited = get_flag(item, "awaited") };
                if (m->name[0] == '\0' || state == NODEREPORT_N_MEMBER_STATES)
                        continue;
                m->state = (enum nodereport_member_state)state;
                if (ip_parse(&m->ip, json_str_at(item, "ip", "")) < 0)
                        m->ip = (struct ip){ .family = IP_NONE };
                r->n_members++;
        }
}

static void get_memberlist(struct nodereport *r, struct arena *a, const cJSON *memberlist)
{
        r->has_memberlist = true;
        r->joined = get_flag(memberlist, "joined");
        r->leaving = get_flag(memberlist, "leaving");
        r->failback_until_s = get_nonnegative(memberlist, "withhold");
        r->slow_since_s = get_nonnegative(memberlist, "slowsince");
        r->slow_until_s = get_nonnegative(memberlist, "slowuntil");
        r->no_failback = get_flag(memberlist, "nofailback");
        if (ip_parse(&r->lost_address, json_str_at(memberlist, "unbound", "")) < 0)
                r->lost_address = (struct ip){ .family = IP_NONE };
        for (size_t i = 0; i < NODEREPORT_N_MEMBER_STATES; i++)
                r->state_counts[i] =
                        (size_t)MIN(get_nonnegative(memberlist, state_names[i]), (int64_t)UINT32_MAX);
        get_members(r, a, memberlist);
}

static struct nodereport_address *get_addresses(
        struct arena *a, const cJSON *tree, const char *key, unsigned first, unsigned end, size_t *ret_n)
{
        const cJSON *list, *item;
        struct nodereport_address *v = alloc_for_list(a, tree, key, sizeof(*v), &list);
        size_t n = 0;

        cJSON_ArrayForEach (item, list) {
                size_t reason = index_of(json_str_at(item, "s", ""), reason_names, NODEREPORT_N_REASONS);
                struct nodereport_address *entry = &v[n];

                *entry = (struct nodereport_address){ .reason = (enum nodereport_reason)reason };
                if (reason < first || reason >= end || ip_parse(&entry->ip, json_str_at(item, "ip", "")) < 0)
                        continue;
                /* On failure the MAC address stays zero (unknown). */
                (void)mac_parse(entry->mac, json_str_at(item, "mac", ""));
                entry->iface = arena_dup(a, json_str_at(item, "if", ""));
                entry->node = arena_dup(a, json_str_at(item, "node", ""));
                entry->since_s = get_nonnegative(item, "since");
                entry->is_first_use = get_flag(item, "first");
                n++;
        }
        *ret_n = n;
        return v;
}

static void get_subnets(struct nodereport_link *l, struct arena *a, const cJSON *item)
{
        const cJSON *list, *net;

        l->subnets = alloc_for_list(a, item, "nets", sizeof(*l->subnets), &list);
        cJSON_ArrayForEach (net, list) {
                if (cJSON_IsString(net) &&
                        ip_prefix_parse(&l->subnets[l->n_subnets], net->valuestring, nullptr) == 0)
                        l->n_subnets++;
        }
}

static void get_links(struct nodereport *r, struct arena *a, const cJSON *tree)
{
        const cJSON *list, *item;

        r->links = alloc_for_list(a, tree, "links", sizeof(*r->links), &list);
        cJSON_ArrayForEach (item, list) {
                struct nodereport_link *l = &r->links[r->n_links];

                *l = (struct nodereport_link){ .name = arena_dup(a, json_str_at(item, "n", "")),
                        .up = get_flag(item, "up") };
                if (l->name[0] == '\0' || !mac_parse(l->mac, json_str_at(item, "mac", "")))
                        continue;
                get_subnets(l, a, item);
                r->n_links++;
        }
}

static void get_unfit(struct nodereport *r, struct arena *a, const cJSON *tree)
{
        const cJSON *list, *item;

        r->unfit = alloc_for_list(a, tree, "unfit", sizeof(*r->unfit), &list);
        cJSON_ArrayForEach (item, list) {
                if (ip_parse(&r->unfit[r->n_unfit].ip, json_str_at(item, "ip", "")) == 0)
                        r->unfit[r->n_unfit++].fitness = arena_dup(a, json_str_at(item, "s", ""));
        }
}

static struct ip *get_ips(struct arena *a, const cJSON *tree, const char *key, size_t *ret_n)
{
        const cJSON *list, *item;
        struct ip *ips = alloc_for_list(a, tree, key, sizeof(*ips), &list);

        *ret_n = 0;
        cJSON_ArrayForEach (item, list) {
                const bool is_ip = cJSON_IsString(item) && ip_parse(&ips[*ret_n], item->valuestring) == 0;

                *ret_n += is_ip;
        }
        return ips;
}

static void get_forwarding(struct nodereport *r, struct arena *a, const cJSON *tree)
{
        size_t mode =
                index_of(json_str_at(tree, "fwdcheck", ""), forwarding_names, NODEREPORT_N_FORWARDING_MODES);

        if (mode < NODEREPORT_N_FORWARDING_MODES)
                r->forwarding = (enum nodereport_forwarding)mode;
        r->unchecked = get_ips(a, tree, "unchecked", &r->n_unchecked);
        r->unproven = get_ips(a, tree, "unproven", &r->n_unproven);
}

static void get_moves(struct nodereport *r, struct arena *a, const cJSON *tree)
{
        const cJSON *list, *item;

        r->moves = alloc_for_list(a, tree, "moves", sizeof(*r->moves), &list);
        cJSON_ArrayForEach (item, list) {
                struct nodereport_move *m = &r->moves[r->n_moves];

                if (ip_parse(&m->ip, json_str_at(item, "ip", "")) < 0)
                        continue;
                m->from = arena_dup(a, json_str_at(item, "from", ""));
                m->cause = arena_dup(a, json_str_at(item, "cause", ""));
                m->at_s = get_nonnegative(item, "at");
                r->n_moves++;
        }
}

static void get_watched(struct nodereport *r, struct arena *a, const cJSON *tree)
{
        const cJSON *list, *item;

        r->watched = alloc_for_list(a, tree, "watched", sizeof(*r->watched), &list);
        cJSON_ArrayForEach (item, list) {
                const char *name = json_str_at(item, "n", "");

                if (name[0] != '\0' && r->n_watched < NODEREPORT_WATCHED_MAX)
                        r->watched[r->n_watched++] =
                                (struct nodereport_watched){ arena_dup(a, name), get_flag(item, "silent") };
        }
}

static void get_speaker_nodes(struct nodereport *r, struct arena *a, const cJSON *tree)
{
        const cJSON *list, *item;

        r->spreads_over_speakers = get_flag(tree, "speakernodes");
        r->absent = alloc_for_list(a, tree, "absent", sizeof(*r->absent), &list);
        cJSON_ArrayForEach (item, list) {
                if (cJSON_IsString(item))
                        r->absent[r->n_absent++] = arena_dup(a, item->valuestring);
        }
}

int nodereport_decode(struct nodereport *ret, struct arena *a, const char *text)
{
        CLEANUP(json_deletep) cJSON *tree = nullptr;
        size_t len = strnlen(text, NODEREPORT_MAX + 1);
        struct nodereport r = { .version = "" };
        const cJSON *memberlist = nullptr;
        int code;

        if (len > NODEREPORT_MAX)
                return ERR_TOO_BIG;
        code = json_parse(&tree, text, len);
        if (code < 0)
                return code;
        r.format = json_int_clamped(tree, "v", 0);
        if (r.format < 1)
                return ERR_MALFORMED;
        r.version = arena_dup(a, json_str_at(tree, "ver", ""));
        r.truncated = get_flag(tree, "cut");
        r.ignore_exclude_lb = get_flag(tree, "allnodes");
        r.any_subnet = get_flag(tree, "anysubnet");
        if (json_at(tree, "spread"))
                r.spread = strcmp(json_str_at(tree, "spread", ""), "on") == 0 ? NODEREPORT_SPREAD_ON
                                                                              : NODEREPORT_SPREAD_WAITING;
        if (json_obj(tree, "ring", &memberlist) == 0)
                get_memberlist(&r, a, memberlist);
        r.blocked = get_addresses(
                a, tree, "held", NODEREPORT_BLOCKED_BY_PEER, NODEREPORT_CONFLICT + 1, &r.n_blocked);
        r.anomalies =
                get_addresses(a, tree, "wrong", NODEREPORT_NO_REPLY, NODEREPORT_N_REASONS, &r.n_anomalies);
        get_links(&r, a, tree);
        get_unfit(&r, a, tree);
        get_forwarding(&r, a, tree);
        get_moves(&r, a, tree);
        get_watched(&r, a, tree);
        get_speaker_nodes(&r, a, tree);
        nodereport_bgp_decode(&r.bgp, a, json_at(tree, "bgp"));
        *ret = r;
        return 0;
}
