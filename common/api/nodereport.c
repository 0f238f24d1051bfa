/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes and decodes node reports. The encoder appends each list entry and then removes it again if too
 * little space remains for the end of the report. Pure: no I/O, clock or logging. */
#include "common/api/nodereport.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/json.h"
#include "common/base/mac.h"

#define TAIL 64 /* Bytes reserved for closing brackets, the keys of empty lists and "cut". */

static const char *const lives[NODEREPORT_LIVES] = { "alive", "suspect", "dead", "left" };
static const char *const whys[NODEREPORT_WHYS] = { "hold", "conflict", "silent", "other", "more", "kernel" };
static const uint8_t no_mac[6];

const char *nodereport_life_name(enum nodereport_life l)
{
        return lives[l];
}

/* ---- Encoding ---- */

static int by_member(const void *a, const void *b)
{
        return strcmp(
                ((const struct nodereport_member *)a)->name, ((const struct nodereport_member *)b)->name);
}

static int by_link(const void *a, const void *b)
{
        return strcmp(((const struct nodereport_link *)a)->name, ((const struct nodereport_link *)b)->name);
}

static int by_address(const void *a, const void *b)
{
        const struct nodereport_address *x = a, *y = b;
        int cmp = ip_cmp(&x->ip, &y->ip);

        return cmp != 0 ? cmp : memcmp(x->mac, y->mac, sizeof(x->mac));
}

static int by_prefix(const void *a, const void *b)
{
        const struct ip_prefix *x = a, *y = b;
        int cmp = ip_cmp(&x->ip, &y->ip);

        return cmp != 0 ? cmp : (int)x->len - (int)y->len;
}

static void in_order(void *v, size_t n, size_t size, int (*cmp)(const void *a, const void *b))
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
        buf_addf(b, ",\"s\":\"%s\"", lives[m->life]);
        if (m->ip.family != IP_NONE) {
                buf_adds(b, ",\"ip\":");
                put_ip(b, &m->ip);
        }
        buf_adds(b, m->ours ? ",\"ours\":true}" : "}");
}

static void put_address(struct buf *b, const struct nodereport_address *a)
{
        buf_adds(b, "{\"ip\":");
        put_ip(b, &a->ip);
        buf_addf(b, ",\"s\":\"%s\"", whys[a->why]);
        if (memcmp(a->mac, no_mac, sizeof(no_mac)) != 0)
                put_mac(b, a->mac);
        put_text(b, "if", a->link);
        put_text(b, "node", a->node);
        if (a->since_s > 0)
                buf_addf(b, ",\"since\":%lld", (long long)a->since_s);
        buf_adds(b, "}");
}

static void put_held(struct buf *b, const struct nodereport *r, size_t i)
{
        put_address(b, &r->held[i]);
}

static void put_wrong(struct buf *b, const struct nodereport *r, size_t i)
{
        put_address(b, &r->wrong[i]);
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

/* Appends the list @key with as many entries as fit. Appends nothing for an empty list. */
static void put_list(struct buf *b, const char *key, struct nodereport *r, size_t n,
        void (*put)(struct buf *b, const struct nodereport *r, size_t i))
{
        bool first = true;

        for (size_t i = 0; i < n && buf_ok(b); i++) {
                size_t mark = b->len;

                if (put == put_member && n > NODEREPORT_MEMBERS && r->members[i].life == NODEREPORT_ALIVE)
                        continue;
                if (first)
                        buf_addf(b, ",\"%s\":[", key);
                else
                        buf_adds(b, ",");
                put(b, r, i);
                if (!buf_ok(b))
                        return;
                if (b->len > NODEREPORT_MAX - TAIL) {
                        b->len = mark;
                        b->p[mark] = '\0';
                        r->cut = true;
                        break;
                }
                first = false;
        }
        if (!first)
                buf_adds(b, "]");
}

static void put_ring(struct buf *b, struct nodereport *r)
{
        if (!r->has_ring)
                return;
        buf_addf(b, ",\"ring\":{\"joined\":%s", r->joined ? "true" : "false");
        buf_adds(b, r->leaving ? ",\"leaving\":true" : "");
        if (r->withhold_until_s > 0)
                buf_addf(b, ",\"withhold\":%lld", (long long)r->withhold_until_s);
        memset(r->lives, 0, sizeof(r->lives));
        for (size_t i = 0; i < r->n_members; i++)
                r->lives[r->members[i].life]++;
        for (size_t i = 0; i < NODEREPORT_LIVES; i++)
                if (r->lives[i] > 0)
                        buf_addf(b, ",\"%s\":%zu", lives[i], r->lives[i]);
        put_list(b, "members", r, r->n_members, put_member);
        buf_adds(b, "}");
}

void nodereport_encode(struct buf *out, struct nodereport *r)
{
        in_order(r->members, r->n_members, sizeof(*r->members), by_member);
        in_order(r->held, r->n_held, sizeof(*r->held), by_address);
        in_order(r->wrong, r->n_wrong, sizeof(*r->wrong), by_address);
        in_order(r->links, r->n_links, sizeof(*r->links), by_link);
        for (size_t i = 0; i < r->n_links; i++)
                in_order(r->links[i].subnets, r->links[i].n_subnets, sizeof(struct ip_prefix), by_prefix);
        r->cut = false;
        buf_adds(out, "{\"v\":1");
        put_text(out, "ver", r->version);
        buf_adds(out, r->all_nodes ? ",\"allnodes\":true" : "");
        put_ring(out, r);
        put_list(out, "held", r, r->n_held, put_held);
        put_list(out, "wrong", r, r->n_wrong, put_wrong);
        put_list(out, "links", r, r->n_links, put_link);
        buf_adds(out, r->cut ? ",\"cut\":true}" : "}");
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
 * elements, or NULL if the array is absent or empty. */
static void *list_of(struct arena *a, const cJSON *obj, const char *key, size_t size, const cJSON **ret)
{
        *ret = NULL;
        if (json_arr(obj, key, ret) < 0)
                return NULL;
        return arena_calloc(a, (size_t)cJSON_GetArraySize(*ret), size);
}

static int64_t seconds(const cJSON *obj, const char *key)
{
        return MAX(json_int_clamped(obj, key, 0), (int64_t)0);
}

static bool flag(const cJSON *obj, const char *key)
{
        bool yes = false;

        (void)json_bool(obj, key, &yes); /* An absent key means false. */
        return yes;
}

static void get_members(struct nodereport *r, struct arena *a, const cJSON *ring)
{
        const cJSON *list, *item;

        r->members = list_of(a, ring, "members", sizeof(*r->members), &list);
        if (!r->members)
                return;
        cJSON_ArrayForEach (item, list) {
                struct nodereport_member *m = &r->members[r->n_members];
                size_t life = index_of(json_str_at(item, "s", ""), lives, NODEREPORT_LIVES);

                *m = (struct nodereport_member){ .name = arena_dup(a, json_str_at(item, "n", "")),
                        .ours = flag(item, "ours") };
                if (m->name[0] == '\0' || life == NODEREPORT_LIVES)
                        continue;
                m->life = (enum nodereport_life)life;
                if (ip_parse(&m->ip, json_str_at(item, "ip", "")) < 0)
                        m->ip = (struct ip){ .family = IP_NONE };
                r->n_members++;
        }
}

static void get_ring(struct nodereport *r, struct arena *a, const cJSON *ring)
{
        r->has_ring = true;
        r->joined = flag(ring, "joined");
        r->leaving = flag(ring, "leaving");
        r->withhold_until_s = seconds(ring, "withhold");
        for (size_t i = 0; i < NODEREPORT_LIVES; i++)
                r->lives[i] = (size_t)MIN(seconds(ring, lives[i]), (int64_t)UINT32_MAX);
        get_members(r, a, ring);
}

static struct nodereport_address *get_addresses(
        struct arena *a, const cJSON *tree, const char *key, unsigned first, unsigned end, size_t *ret_n)
{
        const cJSON *list, *item;
        struct nodereport_address *v = list_of(a, tree, key, sizeof(*v), &list);
        size_t n = 0;

        if (!v)
                return NULL;
        cJSON_ArrayForEach (item, list) {
                size_t why = index_of(json_str_at(item, "s", ""), whys, NODEREPORT_WHYS);
                struct nodereport_address *at = &v[n];

                *at = (struct nodereport_address){ .why = (enum nodereport_why)why };
                if (why < first || why >= end || ip_parse(&at->ip, json_str_at(item, "ip", "")) < 0)
                        continue;
                /* On failure the MAC address stays zero (unknown). */
                (void)mac_parse(at->mac, json_str_at(item, "mac", ""));
                at->link = arena_dup(a, json_str_at(item, "if", ""));
                at->node = arena_dup(a, json_str_at(item, "node", ""));
                at->since_s = seconds(item, "since");
                n++;
        }
        *ret_n = n;
        return v;
}

static void get_subnets(struct nodereport_link *l, struct arena *a, const cJSON *item)
{
        const cJSON *list, *net;

        l->subnets = list_of(a, item, "nets", sizeof(*l->subnets), &list);
        if (!l->subnets)
                return;
        cJSON_ArrayForEach (net, list) {
                if (cJSON_IsString(net) &&
                        ip_prefix_parse(&l->subnets[l->n_subnets], net->valuestring, NULL) == 0)
                        l->n_subnets++;
        }
}

static void get_links(struct nodereport *r, struct arena *a, const cJSON *tree)
{
        const cJSON *list, *item;

        r->links = list_of(a, tree, "links", sizeof(*r->links), &list);
        if (!r->links)
                return;
        cJSON_ArrayForEach (item, list) {
                struct nodereport_link *l = &r->links[r->n_links];

                *l = (struct nodereport_link){ .name = arena_dup(a, json_str_at(item, "n", "")),
                        .up = flag(item, "up") };
                if (l->name[0] == '\0' || !mac_parse(l->mac, json_str_at(item, "mac", "")))
                        continue;
                get_subnets(l, a, item);
                r->n_links++;
        }
}

int nodereport_decode(struct nodereport *ret, struct arena *a, const char *text)
{
        CLEANUP(json_deletep) cJSON *tree = NULL;
        size_t len = strnlen(text, NODEREPORT_MAX + 1);
        struct nodereport r = { .version = "" };
        const cJSON *ring = NULL;
        int code;

        if (len > NODEREPORT_MAX)
                return ERR_TOO_BIG;
        code = json_parse(&tree, text, len);
        if (code < 0)
                return code;
        if (json_int_clamped(tree, "v", 0) < 1)
                return ERR_MALFORMED;
        r.version = arena_dup(a, json_str_at(tree, "ver", ""));
        r.cut = flag(tree, "cut");
        r.all_nodes = flag(tree, "allnodes");
        if (json_obj(tree, "ring", &ring) == 0)
                get_ring(&r, a, ring);
        r.held = get_addresses(a, tree, "held", NODEREPORT_HOLD, NODEREPORT_CONFLICT + 1, &r.n_held);
        r.wrong = get_addresses(a, tree, "wrong", NODEREPORT_SILENT, NODEREPORT_WHYS, &r.n_wrong);
        get_links(&r, a, tree);
        if (!arena_ok(a))
                return -ENOMEM;
        *ret = r;
        return 0;
}
