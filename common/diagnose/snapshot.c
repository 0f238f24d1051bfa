/* SPDX-License-Identifier: Apache-2.0 */
/* Implements snapshot.h: the table of kinds and the object lists. */
#include "common/diagnose/snapshot.h"

#include <stdlib.h>
#include <string.h>

#include "common/api/bgpadv.h"
#include "common/api/bgppeer.h"
#include "common/api/bgpstatus.h"
#include "common/api/community.h"
#include "common/api/endpointslice.h"
#include "common/api/event.h"
#include "common/api/l2adv.h"
#include "common/api/misc.h"
#include "common/api/node.h"
#include "common/api/pool.h"
#include "common/api/service.h"
#include "common/base/alloc.h"
#include "common/base/array.h"
#include "common/diagnose/internal.h"

constexpr int NAME_LEN_MAX = 253; /* Longest name of a Kubernetes object. */

static bool is_possible_name(const char *name)
{
        return strlen(name) <= NAME_LEN_MAX && !strchr(name, '/');
}

/* Rejects names that the API server never accepts but a file may contain. The model relies on each Service
 * having a unique "namespace/name" key of limited length. */
static int decode_service(struct object **ret, const cJSON *json)
{
        if (!is_possible_name(json_str_at(json, "metadata.namespace", "")) ||
                !is_possible_name(json_str_at(json, "metadata.name", "")))
                return ERR_MALFORMED;
        return service_decode(ret, json);
}

const struct snapshot_type snapshot_types[SNAP_KINDS] = {
        [SNAP_SERVICE] = { &resource_services, decode_service, false },
        [SNAP_ENDPOINTSLICE] = { &resource_endpoint_slices, endpointslice_decode_with_ports, false },
        [SNAP_NODE] = { &resource_nodes, node_decode, false },
        [SNAP_NAMESPACE] = { &resource_namespaces, metadata_decode, false },
        [SNAP_POOL] = { &resource_pools, pool_decode, true },
        [SNAP_L2ADV] = { &resource_l2advs, l2adv_decode, true },
        [SNAP_L2STATUS] = { &resource_l2statuses, l2status_decode, true },
        [SNAP_CONFSTATE] = { &resource_confstates, confstate_decode, true },
        [SNAP_POD] = { &resource_pods, pod_decode, false },
        [SNAP_EVENT] = { &resource_events, event_decode, false },
        [SNAP_WEBHOOK] = { &resource_webhook_configs, snapshot_decode_webhook, false },
        [SNAP_CONFIGMAP] = { &resource_config_maps, snapshot_decode_configmap, false },
        [SNAP_WORKLOAD] = { &resource_daemon_sets, snapshot_decode_workload, false },
        [SNAP_CIDR] = { &resource_service_cidrs, snapshot_decode_cidr, false },
        [SNAP_COMMUNITY] = { &resource_communities, community_decode, true },
        [SNAP_BFDPROFILE] = { &resource_bfd_profiles, bfdprofile_decode, true },
        [SNAP_BGPADV] = { &resource_bgp_advs, bgpadv_decode, true },
        [SNAP_BGPPEER] = { &resource_bgp_peers, bgppeer_decode_with_password, true },
        [SNAP_BGPSTATUS] = { &resource_bgp_statuses, bgpstatus_decode_brief, true },
        [SNAP_FRRCONFIG] = { &resource_frr_configs, metadata_decode, false },
        [SNAP_BGP_EXTRAS] = { &resource_config_maps, snapshot_decode_bgp_extras, false },
        /* Decoded from the same objects as SNAP_SERVICE. */
        [SNAP_STATUS_MANAGER] = { &resource_services, snapshot_decode_status_manager, false },
};

/* ---- Object lists ---- */

static void list_fini(struct snapshot_list *l)
{
        for (size_t i = 0; i < l->n; i++)
                (void)arena_free(l->v[i]->arena);
        free(l->v);
        *l = (struct snapshot_list){};
}

void snapshot_fini(struct snapshot *s)
{
        for (size_t k = 0; k < SNAP_KINDS; k++)
                list_fini(&s->lists[k]);
        for (size_t i = 0; i < ARRAY_LEN(s->misplaced); i++)
                list_fini(&s->misplaced[i]);
        s->n_undecodable = s->n_other_kinds = 0;
}

static void list_add(struct snapshot_list *l, struct object *o)
{
        ARRAY_RESERVE(l->v, l->cap, l->n + 1);
        l->v[l->n++] = o;
}

void snapshot_add(struct snapshot *s, enum snapshot_kind kind, struct object *o)
{
        list_add(&s->lists[kind], o);
}

void snapshot_add_misplaced(struct snapshot *s, enum snapshot_kind kind, struct object *o)
{
        assert(kind == SNAP_POOL || kind == SNAP_L2ADV);
        list_add(&s->misplaced[kind == SNAP_L2ADV], o);
}

static void add_one(struct snapshot *s, enum snapshot_kind kind, const cJSON *json)
{
        struct object *o;

        s->lists[kind].state = SNAP_KNOWN;
        if (snapshot_types[kind].decode(&o, json) < 0)
                s->n_undecodable++;
        else
                snapshot_add(s, kind, o);
}

/* Returns at most the length of @json as text, and at least two bytes for each value in it. The recursion is
 * bounded, because the parser limits the nesting depth. */
static size_t min_text_len(const cJSON *json)
{
        size_t len = 2;
        const cJSON *item;

        if (json->string)
                len += strlen(json->string);
        if (cJSON_IsString(json))
                len += strlen(json->valuestring);
        cJSON_ArrayForEach (item, json)
                len += min_text_len(item);
        return len;
}

static enum snapshot_kind kind_of(const cJSON *json, const char *suffix)
{
        const char *kind = json_str_at(json, "kind", ""), *version = json_str_at(json, "apiVersion", "");
        size_t n;

        for (size_t k = 0; k < SNAP_KINDS; k++) {
                const struct resource_type *t = snapshot_types[k].api;

                n = strlen(t->kind);
                if (strncmp(kind, t->kind, n) != 0 || strcmp(kind + n, suffix) != 0)
                        continue;
                n = strlen(t->group);
                if (n == 0 ? strcmp(version, "v1") == 0
                           : strncmp(version, t->group, n) == 0 && version[n] == '/')
                        return k;
        }
        if (strcmp(kind, "Deployment") == 0 && suffix[0] == '\0')
                return SNAP_WORKLOAD;
        return SNAP_KINDS;
}

static enum snapshot_kind kind_of_object(const cJSON *json)
{
        enum snapshot_kind kind = kind_of(json, "");
        bool is_bgp_extras = kind == SNAP_CONFIGMAP &&
                strcmp(json_str_at(json, "metadata.name", ""), SNAPSHOT_BGP_EXTRAS) == 0;

        return is_bgp_extras ? SNAP_BGP_EXTRAS : kind;
}

/* Marks the kind of a typed List as known. An empty "ServiceList", for example, means that there are no
 * Services. */
static void mark_list_known(struct snapshot *s, const cJSON *json)
{
        enum snapshot_kind kind = kind_of(json, "List");

        if (kind != SNAP_KINDS)
                s->lists[kind].state = SNAP_KNOWN;
}

int snapshot_add_json(struct snapshot *s, const cJSON *json, struct err *e)
{
        const cJSON *items = nullptr, *item;
        enum snapshot_kind kind;

        if (cJSON_IsArray(json))
                items = json;
        else if (json_arr(json, "items", &items) == 0)
                mark_list_known(s, json);
        if (items) { /* The recursion is bounded, because the parser limits the nesting depth. */
                cJSON_ArrayForEach (item, items) {
                        int r = snapshot_add_json(s, item, e);

                        if (r < 0)
                                return r;
                }
                return 0;
        }
        kind = kind_of_object(json);
        if (kind == SNAP_KINDS) {
                s->n_other_kinds++;
                return 0;
        }
        if (min_text_len(json) > SNAPSHOT_OBJECT_MAX)
                return err_set(e, ERR_TOO_BIG,
                        "%s %.60s is larger than %zu MiB, which no API server stores. Shorten or remove it",
                        json_str_at(json, "kind", ""), json_str_at(json, "metadata.name", ""),
                        SNAPSHOT_OBJECT_MAX >> 20);
        if (kind == SNAP_SERVICE && json_at(json, "metadata.managedFields"))
                add_one(s, SNAP_STATUS_MANAGER, json);
        add_one(s, kind, json);
        return 0;
}

static int by_key(const void *a, const void *b)
{
        const struct object *x = *(const struct object *const *)a, *y = *(const struct object *const *)b;
        int c = strcmp(x->ns, y->ns);

        return c != 0 ? c : strcmp(x->name, y->name);
}

struct snapshot_sort_entry {
        const struct object *o;
        size_t index;
};

static int by_key_and_index(const void *a, const void *b)
{
        const struct snapshot_sort_entry *x = a, *y = b;
        int c = by_key(&x->o, &y->o);

        return c != 0 ? c : (x->index > y->index) - (x->index < y->index);
}

void snapshot_seal(struct snapshot *s)
{
        for (size_t k = 0; k < SNAP_KINDS; k++) {
                struct snapshot_list *l = &s->lists[k];
                CLEANUP(freep) struct snapshot_sort_entry *sorted = xcalloc(l->n + 1, sizeof(*sorted));
                size_t n = 0;

                for (size_t i = 0; i < l->n; i++)
                        sorted[i] = (struct snapshot_sort_entry){ l->v[i], i };
                qsort(sorted, l->n, sizeof(*sorted), by_key_and_index);
                for (size_t i = 0; i < l->n; i++) {
                        if (n > 0 && by_key(&l->v[n - 1], &sorted[i].o) == 0)
                                (void)arena_free(l->v[--n]->arena);
                        l->v[n++] = sorted[i].o;
                }
                l->n = n;
        }
}

const struct object *snapshot_find(
        const struct snapshot *s, enum snapshot_kind kind, const char *ns, const char *name)
{
        const struct object key = { .ns = ns, .name = name }, *at = &key;
        const struct snapshot_list *l = &s->lists[kind];
        const struct object **found = l->n > 0 ? bsearch(&at, l->v, l->n, sizeof(*l->v), by_key) : nullptr;

        return found ? *found : nullptr;
}
