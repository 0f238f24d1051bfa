/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* fetch - fills a snapshot of the cluster (common/diagnose/snapshot.h) from the API server (fetch.c) or from
 * files (load.c). Both functions block until they are done. */
#include "cli/commands/commands.h"
#include "common/kube/config/conf.h"

/* Maximum size of a JSON file in bytes. The limit for YAML is one tenth of this. */
constexpr size_t FETCH_FILE_MAX = 512 << 20;

/* Adds the objects in a YAML or JSON file, a bug report, or in the files of a directory, to @s. The path "-" means stdin.
 * The caller must call snapshot_seal() on @s. If @to_apply is set, anything that the API server would reject
 * is an error. Returns 0, or a negative error code with a message that starts with the path; -ENODATA
 * means that the file is truncated. */
int fetch_from_file(struct snapshot *s, const char *path, bool to_apply, struct err *e) MUST_CHECK;

struct fetch_conf {
        const struct kube_conf *kube;
        const char *install_ns; /* The install namespace; nullptr to detect it. */
        const char *lb_class; /* The loadBalancerClass given by the user; nullptr to detect it. */
        unsigned kinds; /* The kinds to fetch, as a bitmask of 1u << enum snapshot_kind. */
        /* The Service to diagnose, or nullptr. If it is set, only the Events and ServiceL2Statuses of that
         * Service are fetched. Other EndpointSlices are fetched only if the Service shares an IP. Other
         * Services are fetched only if it may share an IP or lacks an IP that it requested. If only
 * Services are fetched, service_ns may be set alone to list that namespace. */
        const char *service_ns, *service_name;
        /* A namespace to try before service_ns: if it has a Service called service_name, that Service is
         * used. May be nullptr. */
        const char *service_preferred_ns;
        const char *address; /* The IP given to `who` or `why`, or nullptr. */
        unsigned timeout_s;
        /* Receives the results of the RBAC and admission webhook tests of `check`; nullptr for other
         * commands. If it is set, missing MetalLB CRDs are not an error. */
        struct cli_check_probes *probes;
};

/* Fetches the cluster into @ret and calls snapshot_seal() on it. A list that is forbidden or not served is
 * marked as such in @ret. Returns 0, or a negative error code with a message if the API server is
 * unreachable, does not respond in time, or does not have the MetalLB CRDs. */
int fetch_from_cluster(struct snapshot *ret, const struct fetch_conf *conf, struct err *e) MUST_CHECK;
