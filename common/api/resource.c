/* SPDX-License-Identifier: Apache-2.0 */
/* Implements resource.h. */
#include "common/api/resource.h"

#define METALLB "metallb.io"

const struct resource_type resource_config_maps = { "ConfigMap", "configmaps", "", "v1" };
const struct resource_type resource_crds = { "CustomResourceDefinition", "customresourcedefinitions",
        "apiextensions.k8s.io", "v1" };
const struct resource_type resource_daemon_sets = { "DaemonSet", "daemonsets", "apps", "v1" };
const struct resource_type resource_endpoint_slices = { "EndpointSlice", "endpointslices", "discovery.k8s.io",
        "v1" };
const struct resource_type resource_events = { "Event", "events", "", "v1" };
const struct resource_type resource_leases = { "Lease", "leases", "coordination.k8s.io", "v1" };
const struct resource_type resource_namespaces = { "Namespace", "namespaces", "", "v1" };
const struct resource_type resource_nodes = { "Node", "nodes", "", "v1" };
const struct resource_type resource_pods = { "Pod", "pods", "", "v1" };
const struct resource_type resource_secrets = { "Secret", "secrets", "", "v1" };
const struct resource_type resource_service_cidrs = { "ServiceCIDR", "servicecidrs", "networking.k8s.io",
        "v1" };
const struct resource_type resource_services = { "Service", "services", "", "v1" };
const struct resource_type resource_webhook_configs = { "ValidatingWebhookConfiguration",
        "validatingwebhookconfigurations", "admissionregistration.k8s.io", "v1" };

const struct resource_type resource_bfd_profiles = { "BFDProfile", "bfdprofiles", METALLB, "v1beta1" };
const struct resource_type resource_bgp_advs = { "BGPAdvertisement", "bgpadvertisements", METALLB,
        "v1beta1" };
const struct resource_type resource_bgp_peers = { "BGPPeer", "bgppeers", METALLB, "v1beta2" };
const struct resource_type resource_bgp_statuses = { "ServiceBGPStatus", "servicebgpstatuses", METALLB,
        "v1beta1" };
const struct resource_type resource_communities = { "Community", "communities", METALLB, "v1beta1" };
const struct resource_type resource_confstates = { "ConfigurationState", "configurationstates", METALLB,
        "v1beta1" };
const struct resource_type resource_l2advs = { "L2Advertisement", "l2advertisements", METALLB, "v1beta1" };
const struct resource_type resource_l2statuses = { "ServiceL2Status", "servicel2statuses", METALLB,
        "v1beta1" };
const struct resource_type resource_pools = { "IPAddressPool", "ipaddresspools", METALLB, "v1beta1" };

const struct resource_type resource_frr_configs = { "FRRConfiguration", "frrconfigurations",
        "frrk8s." METALLB, "v1beta1" };
