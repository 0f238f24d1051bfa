/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* check_migration_source - recognizes the MetalLB installation from which a migration starts. Pure: no I/O, clock or
 * logging. */
#include "common/bgp/mode.h"
#include "common/diagnose/model.h"

struct migration_source {
        /* The DaemonSets of the speakers and of FRR-K8s in the install namespace. NULL if not found. */
        const struct snapshot_summary *speakers, *frrk8s;
        bool is_metallb; /* At least one speaker is MetalLB's. The fields below describe it. */
        enum bgp_mode mode;
        bool is_0_14;
        const char *external_ns; /* The namespace of an FRR-K8s that was installed separately, or NULL. */
        bool passes_secrets; /* With --frrk8s-secret-passthrough, the Secrets are in the namespace of FRR-K8s. */
};

/* The result borrows from @m. */
struct migration_source migration_source_of(const struct model *m);
