/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* snapshot - a cluster at one moment, as far as it could be read: lists of decoded objects, and for each list whether it is
 * known at all. Pure. Filled from the API or from files; everything that explains works on it alone. */
#include "common/api/object.h"

enum snapshot_kind {
        SNAP_SERVICE,
        SNAP_SLICE,
        SNAP_NODE,
        SNAP_NAMESPACE,
        SNAP_POOL,
        SNAP_AD,
        SNAP_L2STATUS,
        SNAP_CONFSTATE,
        SNAP_POD, /* of the installation */
        SNAP_EVENT,
        SNAP_WEBHOOK, /* ValidatingWebhookConfigurations, as struct fact */
        SNAP_CONFIGMAP, /* of kube-system, as struct fact */
        SNAP_WORKLOAD, /* Deployments and DaemonSets, as struct fact */
        SNAP_CIDR, /* ServiceCIDRs, which newer API servers have, as struct fact */
        SNAP_WRITER, /* who wrote the status of a Service, as struct fact */
        SNAP_KINDS
};

struct snapshot_type { /* what the API calls it */
        const char *kind, *plural, *group, *version;
        object_decode_fn decode;
        bool is_ours; /* a kind of metallb.io */
};
extern const struct snapshot_type snapshot_types[SNAP_KINDS];

enum snapshot_have {
        SNAP_UNKNOWN, /* not asked for */
        SNAP_KNOWN,
        SNAP_DENIED, /* the user may not read it */
        SNAP_UNSERVED, /* the API server has no such kind */
        SNAP_FAILED, /* the list ended in an error */
};

struct snapshot_list {
        const struct object **v; /* after snapshot_seal(): by namespace and name, each once */
        size_t n, cap;
        enum snapshot_have have;
        bool partial; /* only some objects were asked for */
        bool lone; /* of Services one alone, which has all that it asked for */
        char words[256]; /* why it is not known */
};

struct snapshot {
        struct snapshot_list lists[SNAP_KINDS];
        struct snapshot_list
                strays[2]; /* pools, advertisements: in other namespaces, where nothing reads them */
        char ns[256]; /* of the installation */
        const char *lb_class; /* the flag --lb-class of the programs; "" */
        bool class_unknown; /* nothing here tells it, and there are Services of some class */
        bool ignore_exclude; /* the flag --ignore-exclude-lb of the speakers, as the user tells it; else they do */
        int64_t now_s; /* wall clock, for ages; 0: unknown */
        bool from_files; /* somebody saved it: what is missing here may well be in the cluster */
        bool is_hearsay; /* only the Service asked about may be read, not what decides about it */
        size_t n_odd; /* objects that could not be decoded, and were left out */
        size_t n_other; /* of kinds that are not for us */
};

#define SNAPSHOT_INIT \
        { \
                .lb_class = "" \
        }

void snapshot_fini(struct snapshot *s); /* idempotent; keeps ns, flags and time */

/* Takes @o, also when it fails. 0 or -ENOMEM. */
int snapshot_add(struct snapshot *s, enum snapshot_kind kind, struct object *o) MUST_CHECK;
/* The same for one that does not count; SNAP_POOL or SNAP_AD. */
int snapshot_add_stray(struct snapshot *s, enum snapshot_kind kind, struct object *o) MUST_CHECK;
/* What a file holds: one object, or a List of them however deep; the kind it says it has decides. An object that
 * cannot be used is left out and counted. Lists of kinds that occur become SNAP_KNOWN. 0 or -ENOMEM. */
int snapshot_add_json(struct snapshot *s, const cJSON *json) MUST_CHECK;
/* Sorts; of an object that was added twice the later counts. 0 or -ENOMEM. */
int snapshot_seal(struct snapshot *s) MUST_CHECK;

const struct object *snapshot_find(
        const struct snapshot *s, enum snapshot_kind kind, const char *ns, const char *name);
static inline bool snapshot_knows(const struct snapshot *s, enum snapshot_kind kind)
{
        return s->lists[kind].have == SNAP_KNOWN;
}

#define SNAPSHOT_FOREACH(pos, s, kind) \
        for (const struct object *const *pos##_at = (s)->lists[kind].v, *pos; \
                pos##_at && pos##_at < (s)->lists[kind].v + (s)->lists[kind].n && ((pos = *pos##_at), true); \
                pos##_at++)

/* Everything else that `check` looks at: a few texts of an object, by kind of list. */
struct fact {
        struct object meta;
        /* webhook: namespace/name of its Service; ConfigMap: what "config.conf" says; workload: images that may serve
         * Services; ServiceCIDR: its prefixes, a comma between; writer: who wrote the addresses */
        const char *text;
        /* webhook: failurePolicy is Ignore, or a CA bundle is there; workload: it leaves the node's port 7946 alone */
        bool is_fine;
        int64_t wanted, ready; /* workload: pods */
        const char *account; /* workload: of its pods */
};
static inline const struct fact *fact_of(const struct object *o)
{
        return (const struct fact *)o;
}
