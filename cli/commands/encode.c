/* SPDX-License-Identifier: Apache-2.0 */
/* Implements encode.h. The printers are recursive, which is safe because they see only the CLI's own
 * documents, and those are a few levels deep. */
#include "cli/commands/encode.h"

#include <inttypes.h>
#include <string.h>

void encode_fini(struct encode_doc *d)
{
        buf_fini(&d->text);
}

static void begin_member(struct encode_doc *d, const char *key)
{
        if (!d->first && d->text.len > 0)
                buf_addc(&d->text, ',');
        d->first = false;
        if (key) {
                buf_add_json(&d->text, key);
                buf_addc(&d->text, ':');
        }
}

void encode_open(struct encode_doc *d, const char *key, char bracket)
{
        begin_member(d, key);
        buf_addc(&d->text, bracket);
        d->first = true;
}

void encode_close(struct encode_doc *d, char bracket)
{
        buf_addc(&d->text, bracket);
        d->first = false;
}

void encode_string(struct encode_doc *d, const char *key, const char *text)
{
        if (!text)
                return;
        begin_member(d, key);
        buf_add_json(&d->text, text);
}

void encode_int(struct encode_doc *d, const char *key, int64_t n)
{
        begin_member(d, key);
        buf_addf(&d->text, "%" PRId64, n);
}

void encode_problem(
        struct encode_doc *d, enum diagnose_level level, const char *kind, const char *name, const char *text)
{
        encode_open(d, nullptr, '{');
        encode_string(d, "level", level == DIAGNOSE_ERROR ? "bad" : "warning");
        encode_string(d, "kind", kind);
        encode_string(d, "name", name);
        encode_string(d, "text", text);
        encode_close(d, '}');
}

void encode_bool(struct encode_doc *d, const char *key, bool b)
{
        begin_member(d, key);
        buf_adds(&d->text, b ? "true" : "false");
}

/* ---- Pretty-printing ---- */

static void add_scalar(struct buf *out, const cJSON *v)
{
        if (cJSON_IsString(v))
                buf_add_json(out, v->valuestring);
        else if (cJSON_IsBool(v))
                buf_adds(out, cJSON_IsTrue(v) ? "true" : "false");
        else
                buf_addf(out, "%.0f", v->valuedouble);
}

static void add_json(struct buf *out, const cJSON *v, int indent)
{
        bool is_object = cJSON_IsObject(v);
        const cJSON *item;

        if (!is_object && !cJSON_IsArray(v)) {
                add_scalar(out, v);
                return;
        }
        if (!v->child) {
                buf_adds(out, is_object ? "{}" : "[]");
                return;
        }
        buf_adds(out, is_object ? "{" : "[");
        cJSON_ArrayForEach (item, v) {
                buf_addf(out, "%s\n%*s", item == v->child ? "" : ",", indent + 4, "");
                if (is_object) {
                        buf_add_json(out, item->string);
                        buf_adds(out, ": ");
                }
                add_json(out, item, indent + 4);
        }
        buf_addf(out, "\n%*s%s", indent, "", is_object ? "}" : "]");
}

/* Prints the members of @v as YAML. @at_dash means that "- " was just written, so the first member continues
 * on that line. */
static void add_yaml(struct buf *out, const cJSON *v, int indent, bool at_dash)
{
        const cJSON *item;

        cJSON_ArrayForEach (item, v) {
                bool nests = cJSON_IsObject(item) || cJSON_IsArray(item);

                buf_addf(out, "%*s", at_dash ? 0 : indent, "");
                at_dash = false;
                if (cJSON_IsObject(v))
                        buf_addf(out, "%s:%s", item->string, nests && item->child ? "\n" : " ");
                else
                        buf_adds(out, "- ");
                if (nests && !item->child)
                        buf_adds(out, cJSON_IsObject(item) ? "{}\n" : "[]\n");
                else if (nests && cJSON_IsObject(v))
                        add_yaml(out, item, cJSON_IsObject(item) ? indent + 2 : indent, false);
                else if (nests)
                        add_yaml(out, item, indent + 2, true);
                else {
                        add_scalar(out, item);
                        buf_addc(out, '\n');
                }
        }
}

void encode_finish(struct encode_doc *d, struct buf *out, enum cli_format f)
{
        CLEANUP(json_deletep) cJSON *tree = nullptr;
        int r = json_parse(&tree, buf_str(&d->text), d->text.len);

        assert(r == 0); /* The caller has closed every bracket, and all strings are escaped. */
        buf_fini(&d->text);
        d->first = false;
        if (f == CLI_FORMAT_YAML) {
                add_yaml(out, tree, 0, false);
        } else {
                add_json(out, tree, 0);
                buf_addc(out, '\n');
        }
}
