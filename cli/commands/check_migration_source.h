/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* check_migration_source - recognizes the MetalLB installation from which a migration starts. Pure: no I/O, clock or
 * logging. */
#include "common/bgp/mode.h"
#include "common/diagnose/model.h"

struct migration_source {
        /* The DaemonSet of the speakers in the install namespace. nullptr if not found. */
        const struct snapshot_summary *speakers;
        bool is_metallb; /* At least one speaker is MetalLB's. The fields below describe it. */
        enum bgp_mode mode;
        bool is_0_14;
        const char *external_ns; /* The namespace of an FRR-K8s that was installed separately, or nullptr. */
        /* With --frrk8s-secret-passthrough, the Secrets are in the namespace of FRR-K8s. */
        bool passes_secrets;
};

/* The result borrows from @m. */
struct migration_source migration_source_of(const struct model *m);
/* Returns true if @p is a speaker of MetalLB that leaves BGP to FRR-K8s. */
bool migration_source_uses_frrk8s(const struct model *m, const struct pod *p);
/* Returns true if MetalLB runs, and neither metallb-c's chart nor its manifest has been applied. */
bool migration_source_is_untouched(const struct migration_source *from);
