/* SPDX-License-Identifier: Apache-2.0 */
/* Implements mode.h. Pure: no I/O, clock or logging. */
#include "common/bgp/mode.h"

#include <string.h>

#include "common/base/err.h"

static const char *const names[] = {
        [BGP_MODE_NATIVE] = "native", [BGP_MODE_FRR] = "frr", [BGP_MODE_FRR_K8S] = "frr-k8s"
};

int bgp_mode_parse(enum bgp_mode *ret, const char *text)
{
        const char *name = text && *text ? text : names[BGP_MODE_NATIVE];

        for (size_t i = 0; i < ARRAY_LEN(names); i++)
                if (strcmp(name, names[i]) == 0) {
                        *ret = (enum bgp_mode)i;
                        return 0;
                }
        return ERR_MALFORMED;
}

const char *bgp_mode_name(enum bgp_mode mode)
{
        assert(mode < ARRAY_LEN(names));
        return names[mode];
}
