/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the kuberc parser. A file must either be rejected with a message, or give a policy whose allowlist
 * has no empty command. */
#include <stdint.h>
#include <stdlib.h>

#include "cli/input/kuberc.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(64);
        struct kuberc_policy p = {};
        struct err e = {};
        int r = kuberc_parse(&p, a, (const char *)data, size, &e);

        if (r < 0 && e.text[0] == '\0')
                abort();
        if (p.allow_all && (r < 0 || p.n_allowlist > 0))
                abort();
        for (size_t i = 0; i < p.n_allowlist; i++)
                if (p.allowlist[i][0] == '\0')
                        abort();
        return 0;
}
