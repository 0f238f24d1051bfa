/* SPDX-License-Identifier: Apache-2.0 */
/* Implements annotation.h. Pure: no I/O, clock or logging. */
#include "common/api/annotation.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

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
        { ANNOTATION_OF_SERVICE, FORWARDING_CHECK_ANNOTATION },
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
                        return nullptr;
                normalize(want, known[i].name);
                /* The lengths rule out most names, and every Service is checked whenever it changes. */
                if (labs((long)strlen(have) - (long)strlen(want)) > TYPO_DISTANCE_MAX)
                        continue;
                if (typo_distance(have, want) <= TYPO_DISTANCE_MAX)
                        return known[i].name;
        }
        return nullptr;
}

bool annotation_find_typo(
        char out[static ANNOTATION_TYPO_MAX], enum annotation_kind kind, const struct object *o)
{
        for (size_t i = 0; i < o->annotations.n; i++) {
                const char *slash = strchr(o->annotations.v[i].key, '/');
                const char *meant = slash ? annotation_suggest(kind, slash + 1) : nullptr;

                if (!meant)
                        continue;
                if (annotation_get(o, meant))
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

static bool is_one_of(const char *word, const char *const *words)
{
        for (; *words; words++)
                if (strcasecmp(word, *words) == 0)
                        return true;
        return false;
}

static bool is_effect(const char *word)
{
        return is_one_of(
                word, (const char *const[]){ "NoSchedule", "PreferNoSchedule", "NoExecute", nullptr });
}

/* True if @word is a valid key, but reads like a switch, a wildcard or an effect. */
static bool is_unlikely_key(const char *word)
{
        return is_effect(word) ||
                is_one_of(word,
                        (const char *const[]){
                                "true", "false", "yes", "no", "on", "off", "all", "any", "none", nullptr });
}

/* Returns "key" or "key=value" for an @entry of the form key[=value][:effect], and otherwise nullptr. */
static const char *parse_taint(struct arena *a, const char *entry)
{
        CLEANUP(freep) char *key = xstrdup(entry);
        char *effect = key, *value = strsep(&effect, ":");
        const char *name = strsep(&value, "=");
        const bool is_valid = selector_is_label_key(name) && (!effect || is_effect(effect));

        if (!is_valid)
                return nullptr;
        return value && *value ? arena_printf(a, "%s=%s", name, value) : arena_dup(a, name);
}

#define TAINTS_PROBLEM "annotation " ADV_TAINTS_ANNOTATION ": "
#define TAINTS_FIX     "; list taints such as node.kubernetes.io/unschedulable"

struct str_list annotation_taints(const struct object *adv, const char **warning)
{
        static const char separators[] = ", \t\r\n";
        const char *text = annotation_get(adv, ADV_TAINTS_ANNOTATION);
        struct str_list taints = {};
        CLEANUP(freep) char *copy = nullptr;
        char *rest, *entry;

        if (!text)
                return taints;
        taints.v = arena_calloc(adv->arena, ADV_TAINTS_MAX, sizeof(*taints.v));
        copy = xstrdup(text);
        for (entry = strtok_r(copy, separators, &rest); entry; entry = strtok_r(nullptr, separators, &rest)) {
                if (taints.n == ADV_TAINTS_MAX) {
                        object_set_error(warning, adv->arena,
                                TAINTS_PROBLEM "only the first %d taints apply; remove the others",
                                ADV_TAINTS_MAX);
                        break;
                }
                taints.v[taints.n] = parse_taint(adv->arena, entry);
                if (!taints.v[taints.n]) {
                        object_set_error(warning, adv->arena,
                                TAINTS_PROBLEM "\"%.60s\" is ignored, because it is no taint" TAINTS_FIX,
                                entry);
                        continue;
                }
                taints.n++;
                if (is_unlikely_key(entry))
                        object_set_error(warning, adv->arena,
                                TAINTS_PROBLEM "\"%s\" matches only a taint with that key" TAINTS_FIX, entry);
        }
        return taints;
}

const char *annotation_get(const struct object *o, const char *suffix)
{
        for (size_t i = 0; object_annotation_prefixes[i]; i++) {
                size_t len = strlen(object_annotation_prefixes[i]);

                for (size_t j = 0; j < o->annotations.n; j++) {
                        const struct kv *kv = &o->annotations.v[j];

                        if (strncmp(kv->key, object_annotation_prefixes[i], len) == 0 &&
                                strcmp(kv->key + len, suffix) == 0)
                                return kv->value;
                }
        }
        return nullptr;
}
