/* SPDX-License-Identifier: Apache-2.0 */
/* Implements json_prune.h. Commas and colons are not copied, but written before each value that is kept. Pure: no I/O,
 * clock or logging. */
#include "common/base/json_prune.h"

#include <string.h>

constexpr int DEFAULT_MEMBERS = 32;
constexpr int DEFAULT_ITEMS = 4;
constexpr int DEFAULT_TEXT = 256;
constexpr int LITERAL_MAX = 32; /* A longer number is cut. */

static unsigned or_default(unsigned limit, unsigned fallback)
{
        return limit > 0 ? limit : fallback;
}

static bool key_matches(const struct json_pruner *p, const char *pattern)
{
        const size_t len = strcspn(pattern, "*");
        const bool has_fitting_length = pattern[len] == '*' ? p->key_len >= len : p->key_len == len;

        return has_fitting_length && memcmp(p->key, pattern, len) == 0;
}

/* Counts a member that matches @mask. Returns false if it is one too many. */
static bool count_member(struct json_prune_level *parent, const struct json_mask *mask)
{
        if (!strchr(mask->key, '*'))
                return true;
        if (parent->n_wildcards == or_default(parent->mask->max_members, DEFAULT_MEMBERS))
                return false;
        parent->n_wildcards++;
        return true;
}

/* Returns the mask of the next value in @parent, or nullptr if that value is dropped. */
static const struct json_mask *next_mask(const struct json_pruner *p, struct json_prune_level *parent)
{
        const struct json_mask *mask = parent->mask;

        if (parent->is_array)
                return parent->n_kept < or_default(mask->max_items, DEFAULT_ITEMS) ? mask : nullptr;
        if (p->key_len > sizeof(p->key))
                return nullptr;
        for (const struct json_mask *m = mask->members; m && m->key; m++)
                if (key_matches(p, m->key))
                        return count_member(parent, m) ? m : nullptr;
        return nullptr;
}

/* Returns the mask of the value that starts, after writing what precedes it. Returns nullptr if it is
 * dropped. */
static const struct json_mask *begin_value(struct json_pruner *p)
{
        struct json_prune_level *parent;
        const struct json_mask *mask;

        if (p->dropped_depth > 0)
                return nullptr;
        if (p->depth == 0)
                return p->root;
        parent = &p->open[p->depth - 1];
        mask = next_mask(p, parent);
        if (!mask)
                return nullptr;
        if (parent->n_kept++ > 0)
                buf_addc(p->out, ',');
        if (parent->is_array)
                return mask;
        buf_addc(p->out, '"');
        buf_add(p->out, p->key, p->key_len);
        buf_adds(p->out, "\":");
        return mask;
}

static void open_level(struct json_pruner *p, char bracket)
{
        const struct json_mask *mask = p->depth < JSON_PRUNE_DEPTH_MAX ? begin_value(p) : nullptr;

        if (!mask) {
                p->dropped_depth++;
                return;
        }
        p->open[p->depth++] = (struct json_prune_level){ .mask = mask, .is_array = bracket == '[' };
        p->expects_key = bracket == '{';
        buf_addc(p->out, bracket);
}

static void close_level(struct json_pruner *p)
{
        if (p->dropped_depth > 0)
                p->dropped_depth--;
        else if (p->depth > 0)
                buf_addc(p->out, p->open[--p->depth].is_array ? ']' : '}');
}

static void begin_string(struct json_pruner *p)
{
        if (p->expects_key) {
                p->token = JSON_PRUNE_KEY;
                p->expects_key = false;
                p->key_len = 0;
                return;
        }
        p->token = JSON_PRUNE_STRING;
        p->token_len = 0;
        p->kept = begin_value(p);
        if (p->kept)
                buf_addc(p->out, '"');
}

static void add_key_byte(struct json_pruner *p, char c)
{
        if (p->key_len < sizeof(p->key))
                p->key[p->key_len] = c;
        p->key_len++;
}

static void add_string_byte(struct json_pruner *p, char c)
{
        const size_t max = or_default(p->kept->max_text, DEFAULT_TEXT);

        if (p->token_len > max)
                return;
        buf_addc(p->out, c);
        if (++p->token_len <= max)
                return;
        if (buf_ok(p->out))
                memset(p->out->p + p->out->len - p->token_len, '?', p->token_len);
}

static void read_in_string(struct json_pruner *p, char c)
{
        const bool is_end = c == '"' && !p->is_escaped, is_kept = p->token == JSON_PRUNE_STRING && p->kept;

        p->is_escaped = c == '\\' && !p->is_escaped;
        if (is_end) {
                p->token = JSON_PRUNE_NONE;
                buf_adds(p->out, is_kept ? "\"" : "");
        } else if (is_kept) {
                add_string_byte(p, c);
        } else if (p->token == JSON_PRUNE_KEY) {
                add_key_byte(p, c);
        }
}

static void read_in_literal(struct json_pruner *p, char c, bool is_first)
{
        p->token = JSON_PRUNE_LITERAL;
        if (is_first) {
                p->kept = begin_value(p);
                p->token_len = 0;
        }
        if (!p->kept)
                return;
        if (p->token_len++ < LITERAL_MAX)
                buf_addc(p->out, c);
}

static bool is_in_kept_object(const struct json_pruner *p)
{
        return p->dropped_depth == 0 && p->depth > 0 && !p->open[p->depth - 1].is_array;
}

static void read_outside_string(struct json_pruner *p, char c)
{
        const bool was_in_literal = p->token == JSON_PRUNE_LITERAL;

        p->token = JSON_PRUNE_NONE;
        if (c == '"')
                begin_string(p);
        else if (c == ',')
                p->expects_key = is_in_kept_object(p);
        else if (strchr("{[", c))
                open_level(p, c);
        else if (strchr("}]", c))
                close_level(p);
        else if (!strchr(": \t\r\n", c))
                read_in_literal(p, c, !was_in_literal);
}

void json_prune(struct json_pruner *p, const char *bytes, size_t len)
{
        for (size_t i = 0; i < len; i++) {
                const bool is_in_string = p->token == JSON_PRUNE_KEY || p->token == JSON_PRUNE_STRING;

                if (is_in_string)
                        read_in_string(p, bytes[i]);
                else
                        read_outside_string(p, bytes[i]);
        }
}
