/* SPDX-License-Identifier: Apache-2.0 */
/* The texts of reason.h. Pure: no I/O, clock or logging. */
#include "common/eligibility/reason.h"

static const struct {
        const char *name, *metallb, *message;
} reasons[ELECT_N_REASONS] = {
        [ELECT_ANNOUNCED] = { "announced", "", "it is announced" },
        [ELECT_NOT_OWNER] = { "notOwner", "notOwner", "another node announces it" },
        [ELECT_SERVICE_DELETED] = { "serviceDeleted", "serviceDeleted", "the Service was deleted" },
        [ELECT_NOT_LOAD_BALANCER] = { "notLoadBalancer", "notLoadBalancer",
                "the Service is not of type LoadBalancer" },
        [ELECT_OTHER_CLASS] = { "otherClass", "notLoadBalancer",
                "the Service's loadBalancerClass is not handled by this installation" },
        [ELECT_NO_IP] = { "noIPAllocated", "noIPAllocated", "no IP is allocated yet" },
        [ELECT_IP_CHANGED] = { "loadBalancerIPChanged", "loadBalancerIPChanged",
                "the Service now has a different IP" },
        [ELECT_INVALID_IP] = { "invalidIP", "invalidIP", "the Service's status contains an invalid IP" },
        [ELECT_IP_NOT_ALLOWED] = { "ipNotAllowed", "ipNotAllowed", "the IP is not in any pool" },
        [ELECT_NO_ENDPOINTS] = { "noEndpoints", "notOwner", "the Service has no ready endpoint" },
        [ELECT_NO_ADVERTISEMENT] = { "noAdvertisement", "noMatchingAdvertisement",
                "no L2Advertisement selects both the pool and the Service" },
        [ELECT_NO_CANDIDATE] = { "noCandidate", "notOwner", "no node is eligible to announce it" },
        [ELECT_NOT_COVERED_HERE] = { "noMatchingAdvertisement", "noMatchingAdvertisement",
                "no matching L2Advertisement selects this node" },
        [ELECT_NO_INTERFACE] = { "noInterface", "notOwner", "this node has none of the allowed interfaces" },
        [ELECT_NO_CARRIER] = { "noCarrier", "notOwner",
                "the allowed interfaces of this node have no carrier" },
        [ELECT_NO_SOCKET] = { "noSocket", "notOwner",
                "this node cannot open a packet socket on the allowed interfaces" },
        [ELECT_CONFLICT] = { "conflict", "notOwner", "IP address conflict: another host uses the IP" },
};

static const char *const node_status_messages[ELECT_N_NODE_STATUSES] = {
        [ELECT_CHOSEN] = "announces it",
        [ELECT_ELIGIBLE] = "eligible, on standby",
        [ELECT_OTHER_NODES_IP] = "the IP is the address of another node, and only that node may announce it",
        [ELECT_NO_SPEAKER] = "it has no running speaker",
        [ELECT_NETWORK_UNAVAILABLE] = "its condition NetworkUnavailable is True",
        [ELECT_EXCLUDED] = "it has the label node.kubernetes.io/exclude-from-external-load-balancers",
        [ELECT_NOT_COVERED] = "no matching L2Advertisement selects it",
        [ELECT_NO_LOCAL_ENDPOINT] = "externalTrafficPolicy is Local and it has no ready endpoint",
        [ELECT_NOT_READY] = "it is not Ready, and memberlist is disabled",
        [ELECT_IP_NOT_ANNOUNCED] = "eligible, but the IP is not announced",
};

const char *elect_reason_name(enum elect_reason r)
{
        assert(r < ELECT_N_REASONS);
        return reasons[r].name;
}

const char *elect_reason_metallb(enum elect_reason r)
{
        assert(r < ELECT_N_REASONS);
        return reasons[r].metallb;
}

const char *elect_reason_message(enum elect_reason r)
{
        assert(r < ELECT_N_REASONS);
        return reasons[r].message;
}

const char *elect_node_status_message(enum elect_node_status status)
{
        assert(status < ELECT_N_NODE_STATUSES);
        return node_status_messages[status];
}
