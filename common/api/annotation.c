/* SPDX-License-Identifier: Apache-2.0 */
/* Implements annotation.h. Pure: no I/O, clock or logging. */
#include "common/api/annotation.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "common/api/service.h"
#include "common/base/alloc.h"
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
        { ANNOTATION_OF_BGPADV, ADV_TAINTS_ANNOTATION },
        { ANNOTATION_OF_L2ADV, ADV_TAINTS_ANNOTATION },
        { ANNOTATION_OF_BGPPEER, BGPPEER_ADDRESS_ANNOTATION },
        { ANNOTATION_OF_BGPPEER, BGPPEER_MY_ASN_ANNOTATION },
        { ANNOTATION_OF_BGPPEER, BGPPEER_PEER_ASN_ANNOTATION },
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

void annotation_warn_about_typo(const char **warning, enum annotation_kind kind, const struct object *o)
{
        char typo[ANNOTATION_TYPO_MAX];

        if (annotation_find_typo(typo, kind, o))
                object_set_error(warning, o->arena, "%s", typo);
}

struct str_list annotation_taints(const struct object *adv, const char **warning)
{
        static const char separators[] = ", \t\r\n";
        const char *text = service_annotation(adv, ADV_TAINTS_ANNOTATION);
        struct str_list keys = { .n = 0 };
        CLEANUP(freep) char *copy = NULL;
        char *rest, *key;

        if (!text)
                return keys;
        keys.v = arena_calloc(adv->arena, ADV_TAINTS_MAX, sizeof(*keys.v));
        copy = xstrdup(text);
        for (key = strtok_r(copy, separators, &rest); key; key = strtok_r(NULL, separators, &rest)) {
                if (!selector_is_label_key(key))
                        object_set_error(warning, adv->arena,
                                "annotation " ADV_TAINTS_ANNOTATION
                                ": \"%.60s\" is ignored, because it is no taint key; leave out the value and the effect",
                                key);
                else if (keys.n == ADV_TAINTS_MAX)
                        object_set_error(warning, adv->arena,
                                "annotation " ADV_TAINTS_ANNOTATION
                                ": only the first %d keys apply; remove the others",
                                ADV_TAINTS_MAX);
                else
                        keys.v[keys.n++] = arena_dup(adv->arena, key);
        }
        return keys;
}
