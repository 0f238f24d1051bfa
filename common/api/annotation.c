/* SPDX-License-Identifier: Apache-2.0 */
/* Implements annotation.h. Pure: no I/O, clock or logging. */
#include "common/api/annotation.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "common/api/service.h"
#include "common/base/typo.h"

static const struct {
        enum annotation_kind kind;
        const char *name;
} known[] = {
        { ANNOTATION_OF_SERVICE, REQUEST_POOL_SUFFIX },
        { ANNOTATION_OF_SERVICE, REQUEST_IPS_SUFFIX },
        { ANNOTATION_OF_SERVICE, REQUEST_SHARE_SUFFIX },
        { ANNOTATION_OF_SERVICE, SPREAD_ANNOTATION },
        { ANNOTATION_OF_POOL, POOL_RESERVED_ANNOTATION },
        { ANNOTATION_OF_POOL, POOL_ROUTED_ANNOTATION },
        { ANNOTATION_OF_BGPADV, BGPADV_BANDWIDTH_ANNOTATION },
};

/* Converts @name to lower case and removes its separators. The result is cut to TYPO_LEN_MAX characters. */
static void normalize(char out[static TYPO_LEN_MAX + 1], const char *name)
{
        size_t n = 0;

        for (; *name && n < TYPO_LEN_MAX; name++)
                if (!strchr("-_.", *name))
                        out[n++] = (char)tolower((unsigned char)*name);
        out[n] = '\0';
}

const char *annotation_suggest(enum annotation_kind kind, const char *name)
{
        char have[TYPO_LEN_MAX + 1], want[TYPO_LEN_MAX + 1];

        normalize(have, name);
        for (size_t i = 0; i < ARRAY_LEN(known); i++) {
                if (known[i].kind != kind)
                        continue;
                if (strcmp(name, known[i].name) == 0)
                        return NULL;
                normalize(want, known[i].name);
                if (typo_distance(have, want) <= TYPO_DISTANCE_MAX)
                        return known[i].name;
        }
        return NULL;
}

bool annotation_find_typo(
        char out[static ANNOTATION_TYPO_MAX], enum annotation_kind kind, const struct object *o)
{
        for (size_t i = 0; i < o->annotations.n; i++) {
                const char *slash = strchr(o->annotations.v[i].key, '/');
                const char *meant = slash ? annotation_suggest(kind, slash + 1) : NULL;

                if (!meant)
                        continue;
                if (service_annotation(o, meant))
                        continue;
                (void)snprintf(out, ANNOTATION_TYPO_MAX,
                        "annotation %.63s is ignored: did you mean metallb.io/%s?", slash + 1, meant);
                return true;
        }
        return false;
}
