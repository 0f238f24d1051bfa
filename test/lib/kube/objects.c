/* SPDX-License-Identifier: Apache-2.0 */
/* Implements objects.h. */
#include "test/lib/kube/objects.h"

#include <check.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/api/field_mask.h"
#include "common/base/json.h"
#include "common/kube/stream.h"

struct object *object_from(object_decode_fn decode, const char *fmt, ...)
{
        CLEANUP(freep) char *text = nullptr;
        CLEANUP(json_deletep) cJSON *json = nullptr;
        struct object *o = nullptr;
        va_list ap;
        int n;

        va_start(ap, fmt);
        n = vsnprintf(nullptr, 0, fmt, ap);
        va_end(ap);
        ck_assert_int_ge(n, 0);
        text = malloc((size_t)n + 1);
        ck_assert_ptr_nonnull(text);
        va_start(ap, fmt);
        (void)vsnprintf(text, (size_t)n + 1, fmt, ap);
        va_end(ap);
        for (char *p = text; *p; p++)
                if (*p == '\'')
                        *p = '"';
        ck_assert_msg(json_parse(&json, text, strlen(text)) == 0, "no JSON: %s", text);
        ck_assert_msg(decode(&o, json) == 0, "does not decode: %s", text);
        return o;
}

static void add_object(struct buf *out, const struct object_text *t)
{
        char created[32] = "1970-01-01T00:00:00Z";

        if (t->created_s)
                json_time_format(t->created_s, created);
        buf_addf(out,
                "{'metadata':{'namespace':'%s','name':'%s','creationTimestamp':'%s'%s%s},'spec':{%s},'status':{%s}}",
                t->ns ? t->ns : "", t->name, created, t->meta && *t->meta ? "," : "", t->meta ? t->meta : "",
                t->spec ? t->spec : "", t->status ? t->status : "");
}

struct object *object_make(object_decode_fn decode, const struct object_text *t)
{
        CLEANUP(buf_fini) struct buf text = {};

        add_object(&text, t);
        return object_from(decode, "%s", text.p);
}

static int on_service(void *ctx, const char *bytes, size_t, bool truncated)
{
        ck_assert(!truncated);
        *(struct object **)ctx = object_from(service_decode_used, "%s", bytes);
        return 0;
}

struct object *object_make_listed_service(const struct object_text *t)
{
        struct object *o = nullptr;
        CLEANUP(stream_freep) struct stream *s = stream_new(STREAM_LIST, 2 << 20, on_service, &o);
        CLEANUP(buf_fini) struct buf text = {};

        buf_adds(&text, "{'items':[");
        add_object(&text, t);
        for (char *p = text.p; (p = strchr(p, '\''));)
                *p = '"';
        stream_set_mask(s, field_mask_of(&resource_services));
        ck_assert_int_eq(stream_write(s, text.p, text.len), 0);
        return o;
}
