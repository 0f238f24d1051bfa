/* SPDX-License-Identifier: Apache-2.0 */
/* Implements interface exclusion with PCRE2's DFA matcher, which like RE2 never backtracks. Pure: no I/O,
 * clock or logging. */
#include "speaker/layer2/net/exclude.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#include "common/base/alloc.h"
#include "common/base/buf.h"
#include "common/base/yaml.h"

#define KEY "announcedInterfacesToExclude"
constexpr int TEXT_MAX = EXCLUDE_PATTERN_MAX * 3; /* maximum length of a pattern after rewrite_for_pcre2() */
constexpr uint32_t OPTIONS = PCRE2_UTF | PCRE2_DOLLAR_ENDONLY | PCRE2_DUPNAMES | PCRE2_NEVER_BACKSLASH_C;

/* Matcher limits. Only lookarounds and similar constructs make the DFA matcher recurse, and only recursion
 * uses heap memory. */
constexpr int MATCH_LIMIT = 10000;
constexpr int DEPTH_MAX = 100;
constexpr int HEAP_KIB = 256;

struct exclude {
        pcre2_match_data *data; /* receives the match position, which is not used */
        pcre2_match_context *limits;
        size_t n;
        pcre2_code *v[];
};

struct exclude *exclude_free(struct exclude *x)
{
        if (!x)
                return nullptr;
        for (size_t i = 0; i < x->n; i++)
                pcre2_code_free(x->v[i]);
        pcre2_match_context_free(x->limits);
        pcre2_match_data_free(x->data);
        free(x);
        return nullptr;
}

static void insert(char *text, size_t *len, size_t at, const char *what, size_t n)
{
        memmove(text + at + n, text + at, *len + 1 - at);
        memcpy(text + at, what, n);
        *len += n;
}

/* Searches backwards from @at for one of @chars. Some PCRE2 versions report an error offset after the
 * offending character. */
static size_t rewind_to(const char *chars, const char *text, size_t at)
{
        while (at > 0 && (text[at] == '\0' || !strchr(chars, text[at])))
                at--;
        return at;
}

/* Returns the length of the anchor that ends before @at, or 0 if there is none. */
static size_t anchor_len_before(const char *text, size_t at)
{
        const bool follows_escape = at > 1 && text[at - 2] == '\\';

        if (at > 0 && strchr("^$", text[at - 1]))
                return 1;
        return follows_escape && strchr("AzbB", text[at - 1]) ? 2 : 0;
}

/* Puts the anchor before the quantifier at @at into a group. Returns false if there is no anchor. */
static bool group_anchor(char *text, size_t *len, size_t at)
{
        const size_t anchor_len = anchor_len_before(text, at);

        if (anchor_len == 0)
                return false;
        insert(text, len, at, ")", 1);
        insert(text, len, at - anchor_len, "(?:", 3);
        return true;
}

/* Escapes the character at @at. Returns false if it is escaped already, or is not special in brackets. */
static bool escape_in_brackets(char *text, size_t *len, size_t at)
{
        const bool is_special = text[at] != '\0' && strchr("-:.=", text[at]);

        if (at == 0 || !is_special)
                return false;
        if (text[at - 1] == '\\')
                return false;
        insert(text, len, at, "\\", 1);
        return true;
}

/* Rewrites a construct that Go accepts but PCRE2 rejects: a repeated anchor (^*), or a bracket expression
 * such as [\w-.] or [:ab:]. Adding a group or a backslash makes PCRE2 read it as Go does. Returns false for
 * any other error. */
static bool rewrite_for_pcre2(char *text, size_t *len, size_t at, int error)
{
        if (*len > TEXT_MAX - 4)
                return false;
        switch (error) {
        case PCRE2_ERROR_QUANTIFIER_INVALID: return group_anchor(text, len, rewind_to("*+?{", text, at));
        case PCRE2_ERROR_CLASS_INVALID_RANGE: return escape_in_brackets(text, len, rewind_to("-", text, at));
        case PCRE2_ERROR_POSIX_CLASS_NOT_IN_CLASS:
        case PCRE2_ERROR_POSIX_NO_SUPPORT_COLLATING:
                return escape_in_brackets(text, len, rewind_to("[", text, at) + 1);
        default: return false;
        }
}

static int compile(pcre2_code **ret, const char *pattern, struct err *e)
{
        char text[TEXT_MAX + 1], message[128];
        size_t len = strlen(pattern), at;
        uint32_t max_backref = 0;
        int r;

        if (len > EXCLUDE_PATTERN_MAX)
                return err_set(e, ERR_TOO_BIG, "a pattern is longer than %d bytes", EXCLUDE_PATTERN_MAX);
        memcpy(text, pattern, len + 1);
        do
                *ret = pcre2_compile((PCRE2_SPTR)text, len, OPTIONS, &r, &at, nullptr);
        while (!*ret && rewrite_for_pcre2(text, &len, at, r));
        if (!*ret && r == PCRE2_ERROR_HEAP_FAILED)
                alloc_failed();
        if (!*ret) {
                (void)pcre2_get_error_message(r, (PCRE2_UCHAR *)message, sizeof(message));
                return err_set(e, ERR_MALFORMED, "pattern \"%.100s\": %s", pattern, message);
        }
        (void)pcre2_pattern_info(*ret, PCRE2_INFO_BACKREFMAX, &max_backref);
        if (max_backref == 0)
                return 0;
        pcre2_code_free(*ret);
        return err_set(e, ERR_MALFORMED, "pattern \"%.100s\": back-references are not supported", pattern);
}

/* Creates an empty list with room for @n patterns. */
static struct exclude *exclude_new(size_t n)
{
        struct exclude *x = xcalloc(1, sizeof(*x) + n * sizeof(x->v[0]));

        x->data = pcre2_match_data_create(1, nullptr);
        x->limits = pcre2_match_context_create(nullptr);
        if (!x->data || !x->limits)
                alloc_failed();
        (void)pcre2_set_match_limit(x->limits, MATCH_LIMIT);
        (void)pcre2_set_depth_limit(x->limits, DEPTH_MAX);
        (void)pcre2_set_heap_limit(x->limits, HEAP_KIB);
        return x;
}

static int from_tree(struct exclude **ret, const cJSON *tree, struct err *e)
{
        CLEANUP(exclude_freep) struct exclude *x = nullptr;
        const cJSON *list = nullptr, *item;
        int n, r;

        if (!cJSON_IsNull(tree) && !cJSON_IsObject(tree))
                return err_set(e, ERR_MALFORMED, "expected a mapping with the list " KEY);
        list = cJSON_GetObjectItem(tree, KEY); /* The lookup is case-insensitive, as in MetalLB. */
        if (cJSON_IsNull(list))
                list = nullptr;
        if (list && !cJSON_IsArray(list))
                return err_set(e, ERR_MALFORMED, KEY " must be a list");
        n = list ? cJSON_GetArraySize(list) : 0;
        if (n > EXCLUDE_COUNT_MAX)
                return err_set(e, ERR_TOO_BIG, KEY " has more than %d patterns", EXCLUDE_COUNT_MAX);
        x = exclude_new((size_t)n);
        cJSON_ArrayForEach (item, list) {
                CLEANUP(freep) char *plain = nullptr;
                /* An unquoted number or boolean is treated as a string too. */
                bool unquoted = cJSON_IsNumber(item) || cJSON_IsBool(item);

                if (!unquoted && !cJSON_IsString(item))
                        return err_set(e, ERR_MALFORMED, KEY "[%zu] must be a string", x->n);
                if (unquoted)
                        plain = cJSON_PrintUnformatted(item);
                r = compile(&x->v[x->n], unquoted ? plain : item->valuestring, e);
                if (r < 0)
                        return err_wrap(e, r, KEY "[%zu]", x->n);
                x->n++;
        }
        *ret = TAKE(x);
        return 0;
}

int exclude_parse(struct exclude **ret, const char *yaml, size_t len, struct err *e)
{
        CLEANUP(json_deletep) cJSON *tree = nullptr;
        int r = yaml_parse(&tree, yaml, len, e);

        return r < 0 ? r : from_tree(ret, tree, e);
}

bool exclude_matches(const struct exclude *x, const char *name)
{
        char text[64]; /* Linux interface names have at most 15 bytes */
        int workspace[4096]; /* Large enough for the states of any pattern without repeated groups. */
        size_t len, n;

        if (!x)
                return false;
        (void)snprintf(text, sizeof(text), "%s", name);
        len = strlen(text);
        for (size_t i = 0; i < len; i += n) {
                n = buf_utf8_len((const unsigned char *)text + i, len - i);
                if (n == 0) {
                        /* Replace an invalid UTF-8 byte with a character that patterns do not use, as Go
                         * does. */
                        text[i] = '\x1a';
                        n = 1;
                }
        }
        for (size_t i = 0; i < x->n; i++)
                if (pcre2_dfa_match(x->v[i], (PCRE2_SPTR)text, len, 0, PCRE2_DFA_SHORTEST, x->data, x->limits,
                            workspace, ARRAY_LEN(workspace)) != PCRE2_ERROR_NOMATCH)
                        return true;
        return false;
}
