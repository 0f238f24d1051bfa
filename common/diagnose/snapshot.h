/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* snapshot - the state of a cluster at one moment, as far as it could be read. It has one list of decoded
 * objects per kind and records whether each list is known. Pure: no I/O, clock or logging.
 *
 * A snapshot is filled from the API server or from files, and is the only input of all diagnostics. */
#include "common/api/object.h"
#include "common/api/resource.h"

/* The lists of a snapshot. SNAP_L2STATUS is ServiceL2Status and SNAP_CONFSTATE is ConfigurationState. */
enum snapshot_kind {
        SNAP_SERVICE,
        SNAP_ENDPOINTSLICE,
        SNAP_NODE,
        SNAP_NAMESPACE,
        SNAP_POOL,
        SNAP_L2ADV,
        SNAP_L2STATUS,
        SNAP_CONFSTATE,
        SNAP_POD, /* Pods in the install namespace. */
        SNAP_EVENT,
        SNAP_WEBHOOK, /* ValidatingWebhookConfigurations, as struct snapshot_summary. */
        SNAP_CONFIGMAP, /* ConfigMaps in kube-system, as struct snapshot_summary. */
        SNAP_WORKLOAD, /* Deployments and DaemonSets, as struct snapshot_summary. */
        SNAP_CIDR, /* ServiceCIDRs (newer API servers only), as struct snapshot_summary. */
        SNAP_COMMUNITY,
        SNAP_BFDPROFILE,
        SNAP_BGPADV,
        SNAP_BGPPEER, /* With spec.password, which only `plan` compares. */
        SNAP_BGPSTATUS,
        SNAP_FRRCONFIG, /* The metadata of the FRRConfigurations in all namespaces. */
        /* The ConfigMap SNAPSHOT_BGP_EXTRAS in the install namespace, as struct snapshot_summary. */
        SNAP_BGP_EXTRAS,
        SNAP_STATUS_MANAGER, /* The field manager of each Service's status, as struct snapshot_summary. */
        SNAP_KINDS
};

#define SNAPSHOT_BGP_EXTRAS "bgpextras" /* Holds raw FRR configuration for MetalLB's mode "frr". */

static inline bool snapshot_kind_is_bgp(enum snapshot_kind kind)
{
        return kind >= SNAP_COMMUNITY && kind <= SNAP_BGP_EXTRAS;
}

struct snapshot_type { /* The API names and the decoder of one kind. */
        const struct resource_type *api;
        object_decode_fn decode;
        bool is_metallb; /* The kind is in the metallb.io API group. */
};
extern const struct snapshot_type snapshot_types[SNAP_KINDS];

enum snapshot_list_state {
        SNAP_UNKNOWN, /* The list was not requested. */
        SNAP_KNOWN,
        SNAP_DENIED, /* The user is not permitted to read the list. */
        SNAP_NOT_SERVED, /* The API server does not serve this kind. */
        SNAP_FAILED, /* The list request failed. */
};

struct snapshot_list {
        /* After snapshot_seal(): sorted by namespace and name, without duplicates. */
        const struct object **v;
        size_t n, cap;
        enum snapshot_list_state state;
        bool partial; /* The list contains only some of the objects of its kind. */
        /* Services only: just one Service was fetched, because it already has all the IPs that it
         * requested. */
        bool single_service;
        char error[256]; /* Message that explains why the list is not known. */
};

struct snapshot {
        struct snapshot_list lists[SNAP_KINDS];
        /* Pools (index 0) and L2Advertisements (index 1) outside the install namespace, where they have no
         * effect. */
        struct snapshot_list misplaced[2];
        char ns[256]; /* The install namespace. */
        /* The namespace that namespace_detect() prefers if it contains part of an installation; may be
         * nullptr. */
        const char *ns_hint;
        const char *lb_class; /* The --lb-class of the controller and the speakers; "" if not set. */
        /* The class could not be determined, and some Services have a loadBalancerClass. */
        bool class_unknown;
        /* The user specified --ignore-exclude-lb. If false, the speakers' own setting is used. */
        bool ignore_exclude;
        int64_t now_s; /* Wall-clock time in seconds, used to compute ages; 0 if unknown. */
        /* The snapshot was loaded from files, so a missing object may still exist in the cluster. */
        bool from_files;
        /* The user may read the requested Service but not all of pools, L2Advertisements and Nodes. */
        bool conditions_only;
        size_t n_undecodable; /* Number of objects that were skipped because they could not be decoded. */
        size_t n_other_kinds; /* Number of objects that were skipped because their kind is not used. */
};

#define SNAPSHOT_INIT { .lb_class = "" }

/* Frees all lists and resets the counters, but keeps the namespace, flags and time. Idempotent. */
void snapshot_fini(struct snapshot *s);

/* Maximum size of one object in a file, in bytes of JSON. The API server accepts at most 3 MiB. */
constexpr size_t SNAPSHOT_OBJECT_MAX = 4 << 20;

/* Adds @o to the list of @kind, and takes ownership of it. */
void snapshot_add(struct snapshot *s, enum snapshot_kind kind, struct object *o);
/* Like snapshot_add(), for an object outside the install namespace. @kind must be SNAP_POOL or SNAP_L2ADV. */
void snapshot_add_misplaced(struct snapshot *s, enum snapshot_kind kind, struct object *o);
/* Adds the content of a file: one object, or Lists nested to any depth. Each object goes into the list for
 * its "kind" field, and that list becomes SNAP_KNOWN. Unusable objects are skipped and counted. Returns 0, or
 * ERR_TOO_BIG with a message if an object exceeds SNAPSHOT_OBJECT_MAX. */
int snapshot_add_json(struct snapshot *s, const cJSON *json, struct err *e) MUST_CHECK;
/* Seals the snapshot, which means sorting all lists by namespace and name. If an object was added twice, the
 * later version is kept. */
void snapshot_seal(struct snapshot *s);

/* Returns the object, or nullptr. snapshot_seal() must have been called on @s. @ns is "" for a cluster-scoped
 * kind. */
const struct object *snapshot_find(
        const struct snapshot *s, enum snapshot_kind kind, const char *ns, const char *name);
static inline bool snapshot_knows(const struct snapshot *s, enum snapshot_kind kind)
{
        return s->lists[kind].state == SNAP_KNOWN;
}

/* Returns true if there is a BGPPeer or a BGPAdvertisement. */
static inline bool snapshot_uses_bgp(const struct snapshot *s)
{
        return s->lists[SNAP_BGPPEER].n + s->lists[SNAP_BGPADV].n > 0;
}

/* Returns true if there are BGPAdvertisements and no L2Advertisement, so that the needs of layer 2 do not matter. */
static inline bool snapshot_uses_only_bgp(const struct snapshot *s)
{
        return s->lists[SNAP_BGPADV].n > 0 && s->lists[SNAP_L2ADV].n == 0;
}

#define SNAPSHOT_FOREACH(pos, s, kind) \
        for (const struct object *const *pos##_at = (s)->lists[kind].v, *pos; \
                pos##_at && pos##_at < (s)->lists[kind].v + (s)->lists[kind].n && ((pos = *pos##_at), true); \
                pos##_at++)

/* The few fields that the diagnostics need from kinds that have no full decoder. Their meaning depends on the
 * list. */
struct snapshot_summary {
        struct object meta;
        /* The text depends on the list:
         * - SNAP_WEBHOOK: "namespace/name" of the webhook's Service.
         * - SNAP_CONFIGMAP: "config.conf" of kube-proxy, or "ClusterConfiguration" of kubeadm-config.
         * - SNAP_WORKLOAD: the container images that may handle Services.
         * - SNAP_CIDR: the prefixes, separated by commas.
         * - SNAP_STATUS_MANAGER: the field manager that wrote the IPs. */
        const char *text;
        /* SNAP_WEBHOOK: every webhook has a CA bundle or failurePolicy Ignore.
         * SNAP_BGP_EXTRAS: it has no FRR configuration. */
        bool is_ok;
        /* SNAP_WORKLOAD: it is from metallb-c's chart or manifest, which pass a flag that MetalLB lacks. */
        bool is_metallb_c;
        int64_t desired, ready; /* SNAP_WORKLOAD: number of desired and of ready Pods. */
        const char *service_account; /* SNAP_WORKLOAD: the ServiceAccount of the Pods. */
        /* SNAP_WORKLOAD: the variables METALLB_BGP_TYPE and FRRK8S_NAMESPACE, and the type and maxUnavailable of
         * spec.updateStrategy. Each is "" if it is not set. */
        const char *bgp_type, *frrk8s_ns, *update_strategy, *max_unavailable;
        /* SNAP_WORKLOAD: the memberlist port as a speaker reads it from its flags and variables, and whether the Pods
         * have the variable METALLB_ML_LABELS. The port is "" if it is not set. */
        const char *memberlist_port;
        bool has_memberlist_labels;
        const uint16_t *host_ports; /* SNAP_WORKLOAD: the host ports that the Pods declare. */
        size_t n_host_ports;
};
static inline const struct snapshot_summary *snapshot_summary_of(const struct object *o)
{
        return (const struct snapshot_summary *)o;
}

/* Decodes a Service into a struct snapshot_summary whose text is the field manager that wrote its IPs, or ""
 * if that is this controller, MetalLB or not recorded. */
int snapshot_decode_status_manager(struct object **ret, const cJSON *json) MUST_CHECK;
