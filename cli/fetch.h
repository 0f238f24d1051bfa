/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* gather - fills a snapshot: from the API server, or from files. Blocks until it is done. */
#include "cli/commands.h"
#include "common/kube/conf.h"

#define GATHER_FILE_MAX ((size_t)512 << 20) /* bytes of one file; as YAML a tenth of it */

/* What a file, or those of a folder, hold (YAML or JSON, "-" is stdin), added to @s, which the caller seals. @to_apply: an API server is to take it,
 * so what it would refuse is an error. 0 or a negative code with words; -ENODATA: it ends in the middle. */
int gather_file(struct snapshot *s, const char *path, bool to_apply, struct err *e) MUST_CHECK;

struct gather_conf {
        const struct kube_conf *kube;
        const char *installation; /* namespace of pools and speakers; NULL: to be found */
        const char *lb_class; /* as the user tells it; NULL: to be found */
        unsigned kinds; /* bits: 1u << enum snapshot_kind */
        /* The Service that is asked about; NULL: none. Its Events are listed; of ServiceL2Statuses its own alone, of
         * EndpointSlices too, unless it shares an address, and of Services, unless it may share one or lacks something. */
        const char *service_ns, *service_name;
        const char *service_first_ns; /* it is the one in this namespace, if there is one; NULL: it is not */
        const char *address; /* that is asked about; NULL: none */
        unsigned timeout_s;
        struct check_asked
                *asked; /* filled, and kinds of MetalLB need not be served; NULL: it is not `check` */
};

/* Lists that the user may not read, or that are not served, say so in @ret; it is sealed. 0, or a negative code with words:
 * the server cannot be reached or does not answer in time, or knows nothing of MetalLB. */
int gather_cluster(struct snapshot *ret, const struct gather_conf *conf, struct err *e) MUST_CHECK;
