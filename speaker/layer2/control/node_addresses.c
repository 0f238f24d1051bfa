/* SPDX-License-Identifier: Apache-2.0 */
/* Implements node_addresses.h. */
#include "speaker/layer2/control/node_addresses.h"

#include <stdlib.h>
#include <string.h>

#include "common/api/node.h"
#include "common/base/alloc.h"
#include "common/base/array.h"
#include "common/base/fnv.h"
#include "speaker/control/pod_proof.h"

struct node_addresses_builder {
        struct l2members *members;
        const char **running; /* The nodes of the speaker Pods that run, sorted. */
        size_t n_running;
        struct node_macs_address *v;
        size_t n, cap;
        size_t n_with_speaker, n_without_speaker; /* The numbers of Nodes in the list. */
        uint64_t digest;
};

static void builder_fini(struct node_addresses_builder *b)
{
        free(b->running);
        free(b->v);
}

static int by_name(const void *a, const void *b)
{
        return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static int add_pod(void *ctx, const struct object *o)
{
        struct node_addresses_builder *b = ctx;

        if (pod_proof_is_running(pod_of(o)))
                b->running[b->n_running++] = pod_of(o)->node;
        return 0;
}

static uint64_t hash_addresses(uint64_t basis, const struct node *node)
{
        uint64_t h = fnv_text(basis, node->meta.name);

        for (size_t i = 0; i < node->n_addresses; i++)
                h = fnv_bytes(h, node->addresses[i].b, node->addresses[i].family == IP_V4 ? 4 : 16);
        return h;
}

static int add_node(void *ctx, const struct object *o)
{
        struct node_addresses_builder *b = ctx;
        const struct node *node = node_of(o);
        const bool has_speaker = l2members_has(b->members, o->name) ||
                bsearch(&o->name, b->running, b->n_running, sizeof(*b->running), by_name);
        const bool is_needed = !has_speaker || b->n_with_speaker < NODE_ADDRESSES_SPEAKERS;

        if (node->n_addresses == 0)
                return 0;
        if (!is_needed)
                return 0;
        ARRAY_RESERVE(b->v, b->cap, b->n + node->n_addresses);
        for (size_t i = 0; i < node->n_addresses; i++)
                b->v[b->n++] = (struct node_macs_address){ node->addresses[i], o->name, has_speaker };
        b->n_with_speaker += has_speaker;
        b->n_without_speaker += !has_speaker;
        b->digest += hash_addresses(fnv_byte(FNV_BASIS, has_speaker), node);
        return 0;
}

void node_addresses_update(struct node_addresses *a, const struct informer *nodes, const struct peers *peers,
        struct l2members *members)
{
        CLEANUP(builder_fini) struct node_addresses_builder b = { .members = members };
        const struct informer *pods = peers ? peers_informer(peers) : nullptr;

        if (pods && !informer_is_synced(pods))
                return;
        b.running = xcalloc(pods ? informer_count(pods) + 1 : 1, sizeof(*b.running));
        if (pods)
                (void)informer_each(pods, add_pod, &b); /* add_pod() never fails. */
        qsort(b.running, b.n_running, sizeof(*b.running), by_name);
        (void)informer_each(nodes, add_node, &b); /* add_node() never fails. */
        if (b.n_without_speaker == 0)
                b.digest = b.n = 0;
        if (b.digest == a->digest)
                return;
        a->on_change(a->ctx, b.v, b.n);
        a->digest = b.digest;
}

bool node_addresses_differ(const struct object *old, const struct object *now)
{
        return !old || !now ||
                hash_addresses(FNV_BASIS, node_of(old)) != hash_addresses(FNV_BASIS, node_of(now));
}
