/* SPDX-License-Identifier: Apache-2.0 */
/* The texts of reason.h. Pure: no I/O, clock or logging. */
#include "common/eligibility/reason.h"

static const struct {
        const char *name, *metallb, *message;
} reasons[N_REASONS] = {
        [REASON_ANNOUNCED] = { "announced", "", "it is announced" },
        [REASON_NOT_OWNER] = { "notOwner", "notOwner", "another node announces it" },
        [REASON_SERVICE_DELETED] = { "serviceDeleted", "serviceDeleted", "the Service was deleted" },
        [REASON_NOT_LOAD_BALANCER] = { "notLoadBalancer", "notLoadBalancer",
                "the Service is not of type LoadBalancer" },
        [REASON_OTHER_CLASS] = { "otherClass", "notLoadBalancer",
                "the Service's loadBalancerClass is not handled by this installation" },
        [REASON_NO_IP] = { "noIPAllocated", "noIPAllocated", "no IP is allocated yet" },
        [REASON_IP_CHANGED] = { "loadBalancerIPChanged", "loadBalancerIPChanged",
                "the Service now has a different IP" },
        [REASON_INVALID_IP] = { "invalidIP", "invalidIP", "the Service's status contains an invalid IP" },
        [REASON_IP_NOT_ALLOWED] = { "ipNotAllowed", "ipNotAllowed", "the IP is not in any pool" },
        [REASON_NO_ENDPOINTS] = { "noEndpoints", "notOwner", "the Service has no ready endpoint" },
        [REASON_NO_ADVERTISEMENT] = { "noAdvertisement", "noMatchingAdvertisement",
                "no L2Advertisement selects both the pool and the Service" },
        [REASON_NO_CANDIDATE] = { "noCandidate", "notOwner", "no node is eligible to announce it" },
        [REASON_NOT_COVERED_HERE] = { "noMatchingAdvertisement", "noMatchingAdvertisement",
                "no matching L2Advertisement selects this node" },
        [REASON_NO_INTERFACE] = { "noInterface", "notOwner", "this node has none of the allowed interfaces" },
        [REASON_NO_CARRIER] = { "noCarrier", "notOwner",
                "the allowed interfaces of this node have no carrier" },
        [REASON_NO_SOCKET] = { "noSocket", "notOwner",
                "this node cannot open a packet socket on the allowed interfaces" },
        [REASON_CONFLICT] = { "conflict", "notOwner", "IP address conflict: another host uses the IP" },
};

static const char *const node_status_messages[N_NODE_STATUSES] = {
        [NODE_CHOSEN] = "announces it",
        [NODE_ELIGIBLE] = "eligible, on standby",
        [NODE_OTHER_NODES_IP] = "the IP is the address of another node, and only that node may announce it",
        [NODE_NO_SPEAKER] = "it has no running speaker",
        [NODE_NETWORK_UNAVAILABLE] = "its condition NetworkUnavailable is True",
        [NODE_EXCLUDED] = "it has the label node.kubernetes.io/exclude-from-external-load-balancers",
        [NODE_NOT_COVERED] = "no matching L2Advertisement selects it",
        [NODE_NO_LOCAL_ENDPOINT] = "externalTrafficPolicy is Local and it has no ready endpoint",
        [NODE_NOT_READY] = "it is not Ready, and memberlist is disabled",
        [NODE_IP_NOT_ANNOUNCED] = "eligible, but the IP is not announced",
};

const char *announce_reason_name(enum announce_reason r)
{
        assert(r < N_REASONS);
        return reasons[r].name;
}

const char *announce_reason_metallb(enum announce_reason r)
{
        assert(r < N_REASONS);
        return reasons[r].metallb;
}

const char *announce_reason_message(enum announce_reason r)
{
        assert(r < N_REASONS);
        return reasons[r].message;
}

const char *eligibility_status_message(enum eligibility_status status)
{
        assert(status < N_NODE_STATUSES);
        return node_status_messages[status];
}
