/* SPDX-License-Identifier: Apache-2.0 */
/* Implements schema.h with a hand-written copy of the CRD schemas. For a misspelled field or kind it suggests
 * the closest known name. */
#include "cli/schema.h"

#include <errno.h>
#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define GROUP    "metallb.io/"
#define PATH_MAX 160
#define WORD_MAX 40 /* Longest name for which a correction is suggested. */
#define NEAR     2 /* Largest edit distance at which a correction is suggested. */

/* ---- The schemas ---- */

/* NAME is a Kubernetes object name. STRING_MAP is an object whose values are strings. */
enum type { TEXT, NAME, BOOL, INT, TEXTS, OBJECT, ANY };

struct field {
        const char *name; /* NULL terminates a list of fields. */
        enum type type;
        bool is_list, required;
        bool open; /* For an OBJECT: fields that are not in children are allowed. */
        const struct field *of; /* For an OBJECT: its fields. */
        int max; /* For an INT: the valid range is 1 to max; 0 allows any value. */
};

#define END \
        { \
                .name = NULL \
        }
#define TOP(...) \
        { .name = "apiVersion" }, { .name = "kind" }, { .name = "status", .type = ANY }, \
                { .name = "metadata", .type = OBJECT, .required = true, .open = true, .of = metadata }, \
                { .name = "spec", .type = OBJECT, __VA_ARGS__ }, END

static const struct field metadata[] = {
        { .name = "name", .type = NAME, .required = true },
        { .name = "namespace" },
        { .name = "labels", .type = TEXTS },
        { .name = "annotations", .type = TEXTS },
        END,
};
static const struct field expression[] = {
        { .name = "key", .required = true },
        { .name = "operator", .required = true },
        { .name = "values", .is_list = true },
        END,
};
static const struct field selector[] = {
        { .name = "matchLabels", .type = TEXTS },
        { .name = "matchExpressions", .type = OBJECT, .is_list = true, .of = expression },
        END,
};
static const struct field preference[] = {
        { .name = "weight", .type = INT, .required = true, .max = 100 },
        { .name = "preference", .type = OBJECT, .required = true, .of = selector },
        END,
};
static const struct field allocation[] = {
        { .name = "priority", .type = INT },
        { .name = "namespaces", .is_list = true },
        { .name = "namespaceSelectors", .type = OBJECT, .is_list = true, .of = selector },
        { .name = "serviceSelectors", .type = OBJECT, .is_list = true, .of = selector },
        END,
};
static const struct field pool_spec[] = {
        { .name = "addresses", .is_list = true, .required = true },
        { .name = "autoAssign", .type = BOOL },
        { .name = "avoidBuggyIPs", .type = BOOL },
        { .name = "serviceAllocation", .type = OBJECT, .of = allocation },
        END,
};
static const struct field ad_spec[] = {
        { .name = "ipAddressPools", .is_list = true },
        { .name = "ipAddressPoolSelectors", .type = OBJECT, .is_list = true, .of = selector },
        { .name = "nodeSelectors", .type = OBJECT, .is_list = true, .of = selector },
        { .name = "interfaces", .is_list = true },
        { .name = "serviceSelectors", .type = OBJECT, .is_list = true, .of = selector },
        { .name = "preferredNodeSelectors", .type = OBJECT, .is_list = true, .of = preference },
        END,
};
static const struct field pool[] = { TOP(.required = true, .of = pool_spec) };
static const struct field ad[] = { TOP(.of = ad_spec) };

static const struct {
        const char *name, *versions; /* versions is space-separated, newest first. */
        const struct field *fields; /* NULL if the fields of this kind are not validated. */
} kinds[] = {
        { "IPAddressPool", "v1beta1", pool },
        { "L2Advertisement", "v1beta1", ad },
        { "BFDProfile", "v1beta1", NULL },
        { "BGPAdvertisement", "v1beta1", NULL },
        { "BGPPeer", "v1beta2 v1beta1", NULL },
        { "Community", "v1beta1", NULL },
        { "ConfigurationState", "v1beta1", NULL },
        { "ServiceBGPStatus", "v1beta1", NULL },
        { "ServiceL2Status", "v1beta1", NULL },
};

/* ---- Suggestions for typos ---- */

/* Returns the Levenshtein distance: the number of characters to insert, delete or replace. */
static size_t distance(const char *a, const char *b)
{
        size_t row[WORD_MAX + 1], n = strlen(b);

        if (n > WORD_MAX || strlen(a) > WORD_MAX)
                return SIZE_MAX;
        for (size_t j = 0; j <= n; j++)
                row[j] = j;
        for (size_t i = 0; a[i]; i++) {
                size_t before = row[0];

                row[0] = i + 1;
                for (size_t j = 0; j < n; j++) {
                        size_t changed = before + (a[i] != b[j]);

                        before = row[j + 1];
                        row[j + 1] = MIN(changed, MIN(row[j + 1], row[j]) + 1);
                }
        }
        return row[n];
}

struct guess {
        const char *word;
        size_t distance;
};

static void consider(struct guess *g, const char *word, const char *candidate)
{
        size_t d = distance(word, candidate);

        if (d <= NEAR && (!g->word || d < g->distance))
                *g = (struct guess){ candidate, d };
}

/* ---- Validating fields ---- */

struct check {
        struct err *e;
        const char *kind, *name;
        char path[PATH_MAX]; /* Path of the field that is being validated. */
};

static int PRINTF_LIKE(2, 3) refuse(const struct check *c, const char *fmt, ...)
{
        struct err words;
        va_list ap;

        va_start(ap, fmt);
        (void)vsnprintf(words.text, sizeof(words.text), fmt, ap); /* Truncation is acceptable. */
        va_end(ap);
        return err_set(c->e, -EINVAL, "%.40s %.60s would be refused: %s", c->kind, c->name, words.text);
}

/* Appends @name to the path and returns the previous length, to which the caller truncates the path
 * afterwards. */
static size_t enter(struct check *c, const char *name)
{
        size_t len = strlen(c->path);

        /* Truncation is acceptable. */
        (void)snprintf(c->path + len, sizeof(c->path) - len, "%s%.60s", len ? "." : "", name);
        return len;
}

static int check_object(struct check *c, const cJSON *json, const struct field *f);

static int check_text(const struct check *c, const cJSON *json)
{
        if (cJSON_IsString(json))
                return 0;
        return refuse(c, "%s must be a text%s", c->path,
                cJSON_IsObject(json) || cJSON_IsArray(json) ? "" : ": put it in quotes");
}

/* Checks for an RFC 1123 subdomain: labels joined by dots. */
static int check_name(const struct check *c, const cJSON *json)
{
        const char *t = json->valuestring;
        int r = check_text(c, json);
        size_t len;

        if (r < 0)
                return r;
        len = strlen(t);
        if (len > 0 && len <= 253 && strspn(t, "abcdefghijklmnopqrstuvwxyz0123456789-.") == len &&
                !strchr("-.", t[0]) && !strchr("-.", t[len - 1]) && !strstr(t, "..") && !strstr(t, "-.") &&
                !strstr(t, ".-"))
                return 0;
        return refuse(
                c, "%s must be of a-z, 0-9, \"-\" and \".\", with a letter or digit at both ends", c->path);
}

static int check_texts(struct check *c, const cJSON *json)
{
        const cJSON *item;
        int r = 0;

        if (!cJSON_IsObject(json))
                return refuse(c, "%s must be an object", c->path);
        cJSON_ArrayForEach (item, json) {
                size_t len = enter(c, item->string);

                if (r == 0)
                        r = check_text(c, item);
                c->path[len] = '\0';
        }
        return r;
}

static int check_int(const struct check *c, const cJSON *json, const struct field *f)
{
        if (!cJSON_IsNumber(json) || json->valuedouble != floor(json->valuedouble))
                return refuse(c, "%s must be a whole number, without quotes", c->path);
        if (f->max > 0 && (json->valuedouble < 1 || json->valuedouble > f->max))
                return refuse(c, "%s must be from 1 to %d", c->path, f->max);
        return 0;
}

static int check_value(struct check *c, const cJSON *json, const struct field *f)
{
        switch (f->type) {
        case TEXT: return check_text(c, json);
        case NAME: return check_name(c, json);
        case BOOL:
                return cJSON_IsBool(json) ? 0
                                          : refuse(c, "%s must be true or false, without quotes", c->path);
        case INT: return check_int(c, json, f);
        case TEXTS: return check_texts(c, json);
        case OBJECT: return check_object(c, json, f);
        default: return 0;
        }
}

static int check_field(struct check *c, const cJSON *json, const struct field *f)
{
        size_t len = enter(c, f->name);
        const cJSON *item;
        int r = 0;

        if (!json || cJSON_IsNull(json))
                r = f->required ? refuse(c, "%s is missing", c->path) : 0;
        else if (!f->is_list)
                r = check_value(c, json, f);
        else if (!cJSON_IsArray(json))
                r = refuse(c, "%s must be a list", c->path);
        else
                cJSON_ArrayForEach (item, json)
                        r = r == 0 ? check_value(c, item, f) : r;
        c->path[len] = '\0';
        return r;
}

static int check_known(struct check *c, const cJSON *member, const struct field *fields)
{
        struct guess g = { NULL, 0 };

        for (; fields->name; fields++) {
                if (strcmp(fields->name, member->string) == 0)
                        return 0;
                consider(&g, member->string, fields->name);
        }
        (void)enter(c, member->string); /* Validation ends here, so the path does not need to be restored. */
        return refuse(c, "unknown field %s%s%s%s", c->path, g.word ? " (" : "", g.word ? g.word : "",
                g.word ? "?)" : "");
}

static int check_object(struct check *c, const cJSON *json, const struct field *f)
{
        const cJSON *item;
        int r = 0;

        if (!cJSON_IsObject(json))
                return refuse(c, "%s must be an object", c->path);
        /* Check for unknown fields first, because a misspelled required field would otherwise be reported as
         * missing. */
        if (!f->open)
                cJSON_ArrayForEach (item, json)
                        r = r == 0 ? check_known(c, item, f->of) : r;
        for (const struct field *x = f->of; x->name && r == 0; x++)
                r = check_field(c, cJSON_GetObjectItemCaseSensitive(json, x->name), x);
        return r;
}

/* ---- Validating objects ---- */

static bool is_of(const char *version, const char *known)
{
        size_t n = strlen(GROUP);
        const char *at;

        if (strncmp(version, GROUP, n) != 0)
                return false;
        at = strstr(known, version + n);
        n = strlen(version + n);
        return at && n > 0 && (at == known || at[-1] == ' ') && (at[n] == ' ' || at[n] == '\0');
}

static int check_one(const cJSON *json, struct err *e)
{
        const char *version = json_str_at(json, "apiVersion", ""), *kind = json_str_at(json, "kind", "");
        struct check c = { .e = e, .kind = kind, .name = json_str_at(json, "metadata.name", "") };
        struct guess g = { NULL, 0 };

        if (kind[0] == '\0')
                return err_set(e, -EINVAL, "an object in the files would be refused: it has no kind");
        for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
                const struct field top = { .type = OBJECT, .of = kinds[i].fields };

                consider(&g, kind, kinds[i].name);
                if (strcmp(kinds[i].name, kind) != 0)
                        continue;
                if (!is_of(version, kinds[i].versions))
                        return refuse(&c, "its apiVersion must be " GROUP "%.*s",
                                (int)strcspn(kinds[i].versions, " "), kinds[i].versions);
                return top.of ? check_object(&c, json, &top) : 0;
        }
        if (strncmp(version, GROUP, strlen(GROUP)) != 0)
                return 0; /* The object belongs to another API group. */
        return refuse(&c, "there is no such kind%s%s%s", g.word ? " (" : "", g.word ? g.word : "",
                g.word ? "?)" : "");
}

int schema_check(const cJSON *tree, struct err *e)
{
        const cJSON *items = NULL, *item;
        int r = 0;

        if (cJSON_IsArray(tree))
                items = tree;
        else if (json_arr(tree, "items", &items) < 0)
                return check_one(tree, e);
        /* The recursion is bounded, because the parser limits the nesting depth. */
        cJSON_ArrayForEach (item, items)
                r = r == 0 ? schema_check(item, e) : r;
        return r;
}
