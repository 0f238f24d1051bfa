/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* check_rbac - the RBAC permissions that the controller and the speaker need, and the impact of each missing
 * permission. Secrets, the Deployment and the DaemonSet are omitted, because their names depend on the
 * installation. Pure: no I/O, clock or logging. */
#include "common/base/base.h"

struct check_rbac_rule {
        const char *component; /* "controller" or "speaker". */
        const char *verbs; /* Space-separated verbs, such as "list watch". */
        const char *group, *resource; /* API group and resource, such as "" and "services/status". */
        const char *name; /* The resource name that the rule is limited to; nullptr for all objects. */
        bool namespaced; /* The permission is needed only in the install namespace, not cluster-wide. */
        /* Describes the effect if the permission is missing; nullptr if the component cannot work without
         * it. */
        const char *impact;
};

constexpr int CHECK_RBAC_N_RULES = 48;
/* Number of rules that always apply. The rules after them apply only with --mark-dead-pods. */
constexpr int CHECK_RBAC_N_DEFAULT_RULES = 46;
/* One more entry follows the rules: a permission that only MetalLB's speakers need. */
constexpr int CHECK_RBAC_METALLB_PROBE = CHECK_RBAC_N_RULES;
constexpr int CHECK_RBAC_N_PROBES = CHECK_RBAC_N_RULES + 1;
extern const struct check_rbac_rule check_rbac_rules[CHECK_RBAC_N_PROBES];

/* Returns true if the permission is not needed with --bgp=false. */
bool check_rbac_is_bgp(const struct check_rbac_rule *r);

/* Returns verb number @i of the rule and stores its length in @ret_len. Returns nullptr if the rule has fewer
 * verbs. */
const char *check_rbac_verb(const struct check_rbac_rule *r, unsigned i, size_t *ret_len);
