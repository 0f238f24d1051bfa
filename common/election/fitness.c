/* SPDX-License-Identifier: Apache-2.0 */
/* Implements fitness.h. Pure: no I/O, clock or logging. */
#include "common/election/fitness.h"

#include <string.h>

static const struct {
        const char *name, *message;
} texts[FITNESS_N] = {
        [FITNESS_FIT] = { "fit", "is fit" },
        [FITNESS_OFF_SUBNET] = { "offSubnet", "has no usable interface on the IP's subnet" },
        [FITNESS_CUT_OFF] = { "cutOff", "is cut off from the API server" },
        [FITNESS_NOT_FORWARDING] = { "notForwarding", "does not forward traffic" },
        [FITNESS_NO_LINK] = { "noLink", "has no usable interface" },
        [FITNESS_LEAVING] = { "leaving", "is shutting down" },
        [FITNESS_INELIGIBLE] = { "ineligible", "is not eligible" },
        [FITNESS_UNKNOWN_VIP] = { "unknownIP", "does not know the IP" },
};

const char *fitness_name(enum fitness f)
{
        return texts[f].name;
}

const char *fitness_message(enum fitness f)
{
        return texts[f].message;
}

/* Names that administrators also choose, such as br-int, are left out, and so is br-ex, which is OVN's uplink. */
bool fitness_is_pod_device(const char *name)
{
        static const char *const prefixes[] = {
                "vxlan.calico", "vxlan-v6.calico", "bpfin.cali", "bpfout.cali", /* Calico */
                "flannel.", "flannel-v6.", "cni0", /* flannel */
                "cilium_", /* Cilium */
                "kube-bridge", /* kube-router */
                "antrea-gw", /* Antrea */
                "ovn-k8s-mp", "ovn0", /* OVN-Kubernetes and Kube-OVN */
                "genev_sys_", "vxlan_sys_", "ovs-system" /* Open vSwitch, for Antrea and OVN */
        };

        for (size_t i = 0; i < ARRAY_LEN(prefixes); i++)
                if (strncmp(name, prefixes[i], strlen(prefixes[i])) == 0)
                        return true;
        return false;
}

enum fitness fitness_of_links(bool any_up, bool on_subnet, bool require_subnet)
{
        if (!any_up)
                return FITNESS_NO_LINK;
        return on_subnet || !require_subnet ? FITNESS_FIT : FITNESS_OFF_SUBNET;
}

/* The failback delay does not apply to the owner itself. Nor does it apply if the owner is a legacy speaker,
 * which stops answering as soon as it sees a better node join. */
static unsigned penalty(const struct fitness_candidate *c, size_t i, size_t owner)
{
        return 2 * (unsigned)c[i].fitness +
                (c[i].held && i != owner && (owner == SIZE_MAX || !c[owner].legacy));
}

/* A legacy speaker knows only the election order and memberlist: it announces the VIP exactly if no member
 * precedes it. So it comes first in that case, and is left out otherwise. A member that is about to leave the
 * election does not count. */
size_t fitness_order(const struct fitness_candidate *candidates, size_t n, size_t owner, size_t *ret_order)
{
        size_t count = 0, first = 0;
        bool preceded = false;

        assert(owner < n || owner == SIZE_MAX);
        for (size_t i = 0; i < n; i++) {
                const struct fitness_candidate *c = &candidates[i];
                size_t at = count;

                if (c->legacy && c->member && c->reachable && !preceded) {
                        for (; at > 0; at--)
                                ret_order[at] = ret_order[at - 1];
                        ret_order[0] = i;
                        first = 1;
                        count++;
                } else if (!c->legacy && c->reachable && fitness_can_announce(c->fitness)) {
                        for (; at > first &&
                                penalty(candidates, ret_order[at - 1], owner) > penalty(candidates, i, owner);
                                at--)
                                ret_order[at] = ret_order[at - 1];
                        ret_order[at] = i;
                        count++;
                }
                preceded |= c->member && c->fitness != FITNESS_LEAVING && c->fitness != FITNESS_INELIGIBLE;
        }
        return count;
}
