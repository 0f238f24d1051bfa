/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* resource - the API names of the resource types that the programs list or watch. Pure: no I/O, clock or
 * logging. */

struct resource_type {
        const char *kind;
        const char *plural; /* The name in paths, logs and metric labels. */
        const char *group, *version; /* The core group is "". */
};

extern const struct resource_type resource_config_maps, resource_crds, resource_daemon_sets,
        resource_endpoint_slices, resource_events, resource_leases, resource_namespaces, resource_nodes,
        resource_pods, resource_secrets, resource_service_cidrs, resource_services, resource_webhook_configs;
/* The group metallb.io. */
extern const struct resource_type resource_bfd_profiles, resource_bgp_advs, resource_bgp_peers,
        resource_bgp_statuses, resource_communities, resource_confstates, resource_l2advs,
        resource_l2statuses, resource_pools;
/* The group frrk8s.metallb.io. */
extern const struct resource_type resource_frr_configs;
