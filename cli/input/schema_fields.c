/* SPDX-License-Identifier: Apache-2.0 */
/* Implements schema_fields.h. */
#include "cli/input/schema_fields.h"

#define END \
        { \
        }
#define TOP_LEVEL_FIELDS(...) \
        { .name = "apiVersion" }, { .name = "kind" }, { .name = "status", .type = ANY }, \
                { .name = "metadata", .type = OBJECT, .required = true, .children = schema_metadata }, \
                { .name = "spec", .type = OBJECT, __VA_ARGS__ }, END

static const struct schema_field owner_reference[] = {
        { .name = "apiVersion", .required = true },
        { .name = "kind", .required = true },
        { .name = "name", .required = true },
        { .name = "uid", .required = true },
        { .name = "controller", .type = BOOL },
        { .name = "blockOwnerDeletion", .type = BOOL },
        END,
};
/* The fields of ObjectMeta. */
const struct schema_field schema_metadata[] = {
        { .name = "name", .type = NAME, .required = true },
        { .name = "namespace" },
        { .name = "labels", .type = LABELS },
        { .name = "annotations", .type = ANNOTATIONS },
        { .name = "finalizers", .is_list = true },
        { .name = "ownerReferences", .type = OBJECT, .is_list = true, .children = owner_reference },
        { .name = "generateName" },
        { .name = "selfLink" },
        { .name = "uid" },
        { .name = "resourceVersion" },
        { .name = "generation", .type = INT },
        { .name = "creationTimestamp" },
        { .name = "deletionTimestamp" },
        { .name = "deletionGracePeriodSeconds", .type = INT },
        { .name = "managedFields", .type = ANY, .is_list = true },
        END,
};
static const struct schema_field expression[] = {
        { .name = "key", .required = true },
        { .name = "operator", .example = "In", .required = true },
        { .name = "values", .is_list = true },
        END,
};
static const struct schema_field selector[] = {
        { .name = "matchLabels", .type = MATCH_LABELS },
        { .name = "matchExpressions", .type = OBJECT, .is_list = true, .children = expression },
        END,
};
static const struct schema_field preference[] = {
        { .name = "weight", .type = INT, .required = true, .max = 100 },
        { .name = "preference", .type = OBJECT, .required = true, .children = selector },
        END,
};
static const struct schema_field allocation[] = {
        { .name = "priority", .type = INT },
        { .name = "namespaces", .is_list = true },
        { .name = "namespaceSelectors", .type = OBJECT, .is_list = true, .children = selector },
        { .name = "serviceSelectors", .type = OBJECT, .is_list = true, .children = selector },
        END,
};
static const struct schema_field pool_spec[] = {
        { .name = "addresses", .example = "192.0.2.0/28", .is_list = true, .required = true },
        { .name = "autoAssign", .type = BOOL },
        { .name = "avoidBuggyIPs", .type = BOOL },
        { .name = "serviceAllocation", .type = OBJECT, .children = allocation },
        END,
};
static const struct schema_field l2adv_spec[] = {
        { .name = "ipAddressPools", .is_list = true },
        { .name = "ipAddressPoolSelectors", .type = OBJECT, .is_list = true, .children = selector },
        { .name = "nodeSelectors", .type = OBJECT, .is_list = true, .children = selector },
        { .name = "interfaces", .is_list = true },
        { .name = "serviceSelectors", .type = OBJECT, .is_list = true, .children = selector },
        { .name = "preferredNodeSelectors", .type = OBJECT, .is_list = true, .children = preference },
        END,
};
/* The decoders check the ranges of the numbers in the BGP kinds. */
static const struct schema_field secret_reference[] = {
        { .name = "name" },
        { .name = "namespace" },
        END,
};
/* The fields of v1beta2, which include those of v1beta1. */
static const struct schema_field bgppeer_spec[] = {
        { .name = "myASN", .type = INT, .required = true },
        { .name = "peerASN", .type = INT },
        { .name = "dynamicASN", .needs_v1beta2 = true, .example = "external" },
        { .name = "localASN", .needs_v1beta2 = true, .type = INT },
        { .name = "peerAddress", .example = "192.0.2.1" },
        { .name = "interface", .needs_v1beta2 = true },
        { .name = "sourceAddress", .example = "192.0.2.10" },
        { .name = "peerPort", .type = INT },
        { .name = "holdTime", .example = "90s" },
        { .name = "keepaliveTime", .example = "30s" },
        { .name = "connectTime", .needs_v1beta2 = true, .example = "10s" },
        { .name = "routerID", .example = "192.0.2.10" },
        { .name = "nodeSelectors", .type = OBJECT, .is_list = true, .children = selector },
        { .name = "password" },
        { .name = "passwordSecret", .needs_v1beta2 = true, .type = OBJECT, .children = secret_reference },
        { .name = "bfdProfile" },
        { .name = "enableGracefulRestart", .needs_v1beta2 = true, .type = BOOL },
        { .name = "ebgpMultiHop", .type = BOOL },
        { .name = "vrf", .needs_v1beta2 = true },
        { .name = "dualStackAddressFamily", .needs_v1beta2 = true, .type = BOOL },
        { .name = "disableMP", .needs_v1beta2 = true, .type = BOOL },
        END,
};
static const struct schema_field bgpadv_spec[] = {
        { .name = "ipAddressPools", .is_list = true },
        { .name = "ipAddressPoolSelectors", .type = OBJECT, .is_list = true, .children = selector },
        { .name = "nodeSelectors", .type = OBJECT, .is_list = true, .children = selector },
        { .name = "serviceSelectors", .type = OBJECT, .is_list = true, .children = selector },
        { .name = "peers", .is_list = true },
        { .name = "aggregationLength", .type = INT },
        { .name = "aggregationLengthV6", .type = INT },
        { .name = "localPref", .type = INT },
        { .name = "communities", .is_list = true, .example = "64512:10" },
        { .name = "asPathPrepend", .type = INT },
        END,
};
static const struct schema_field bfdprofile_spec[] = {
        { .name = "receiveInterval", .example = "300 for 300 ms", .type = INT },
        { .name = "transmitInterval", .example = "300 for 300 ms", .type = INT },
        { .name = "detectMultiplier", .type = INT },
        { .name = "echoMode", .type = BOOL },
        { .name = "echoInterval", .example = "50 for 50 ms", .type = INT },
        { .name = "passiveMode", .type = BOOL },
        { .name = "minimumTtl", .type = INT },
        END,
};
static const struct schema_field alias[] = {
        { .name = "name" },
        { .name = "value", .example = "64512:10" },
        END,
};
static const struct schema_field community_spec[] = {
        { .name = "communities", .type = OBJECT, .is_list = true, .children = alias },
        END,
};
static const struct schema_field pool[] = { TOP_LEVEL_FIELDS(.required = true, .children = pool_spec) };
static const struct schema_field l2adv[] = { TOP_LEVEL_FIELDS(.children = l2adv_spec) };
static const struct schema_field bgppeer[] = { TOP_LEVEL_FIELDS(.children = bgppeer_spec) };
static const struct schema_field bgpadv[] = { TOP_LEVEL_FIELDS(.children = bgpadv_spec) };
static const struct schema_field bfdprofile[] = { TOP_LEVEL_FIELDS(.children = bfdprofile_spec) };
static const struct schema_field community[] = { TOP_LEVEL_FIELDS(.children = community_spec) };
static const struct schema_field namespace_spec[] = { { .name = "finalizers", .is_list = true }, END };
const struct schema_field schema_namespace[] = { TOP_LEVEL_FIELDS(.children = namespace_spec) };

const struct schema_kind schema_kinds[] = {
        { "IPAddressPool", "v1beta1", pool },
        { "L2Advertisement", "v1beta1", l2adv },
        { "BFDProfile", "v1beta1", bfdprofile },
        { "BGPAdvertisement", "v1beta1", bgpadv },
        { "BGPPeer", "v1beta2 v1beta1", bgppeer },
        { "Community", "v1beta1", community },
        { "ConfigurationState", "v1beta1", nullptr },
        { "ServiceBGPStatus", "v1beta1", nullptr },
        { "ServiceL2Status", "v1beta1", nullptr },
        END,
};
