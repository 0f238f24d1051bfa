/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* bgpstatus - decodes a metallb.io/v1beta1 ServiceBGPStatus, which names the peers to which one node intends to
 * announce one Service. It says nothing about the state of the sessions. Pure: no I/O, clock or logging. */
#include "common/api/object.h"
#include "common/base/ip_pair.h"

struct bgpstatus {
        struct object meta;
        const char *node, *service_name, *service_ns; /* "" until the speaker has written the status. */
        uint32_t service_uid_hash; /* See status_read_uid_hash(). */
        struct ip_pair ips; /* See status_read_ips(). */
        struct str_list peers; /* The names of BGPPeers. */
};

int bgpstatus_decode(struct object **ret, const cJSON *json) MUST_CHECK;
/* Like bgpstatus_decode(), but without the uid, labels and annotations, which are half of the object. */
int bgpstatus_decode_brief(struct object **ret, const cJSON *json) MUST_CHECK;
static inline const struct bgpstatus *bgpstatus_of(const struct object *o)
{
        return (const struct bgpstatus *)o;
}
