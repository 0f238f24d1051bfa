/* SPDX-License-Identifier: Apache-2.0 */
/* Implements cert_objects.h. Pure: no I/O, clock or logging. */
#include "controller/webhook/cert_objects.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/base64.h"

constexpr size_t PEM_MAX = 64 * 1024; /* Size limit of one key or certificate chain. */

/* ---- base64 ---- */

static const char *decode_base64_field(struct arena *a, const cJSON *data, const char *key)
{
        CLEANUP(freep) char *text = nullptr;
        const char *encoded = "";
        const bool is_valid = json_str(data, key, &encoded) == 0 && base64_decode_text(&text, encoded) == 0 &&
                text[0] != '\0' && strlen(text) <= PEM_MAX;

        return is_valid ? arena_dup(a, text) : nullptr;
}

static void add_base64(struct buf *b, const char *text)
{
        size_t len = text ? strlen(text) : 0;
        CLEANUP(freep) unsigned char *out = xmalloc(len / 3 * 4 + 8);

        buf_addc(b, '"');
        buf_add(b, out, (size_t)EVP_EncodeBlock(out, (const unsigned char *)(text ? text : ""), (int)len));
        buf_addc(b, '"');
}

/* ---- Secret ---- */

static void fill_secret(struct object *o, const cJSON *json)
{
        struct cert_objects_secret *s = (struct cert_objects_secret *)o;
        const cJSON *data = json_at(json, "data");

        s->ca_crt = decode_base64_field(o->arena, data, "ca.crt");
        s->ca_key = decode_base64_field(o->arena, data, "ca.key");
        s->tls_crt = decode_base64_field(o->arena, data, "tls.crt");
        s->tls_key = decode_base64_field(o->arena, data, "tls.key");
}

int cert_objects_secret_decode(struct object **ret, const cJSON *json)
{
        static const struct object_kind kind = { .size = sizeof(struct cert_objects_secret),
                .fill = fill_secret };

        return object_build(ret, &kind, json);
}

struct cert_set cert_objects_secret_certs(const struct object *o)
{
        const struct cert_objects_secret *s = (const struct cert_objects_secret *)o;
        struct cert_set set = {};

        if (!s)
                return set;
        /* memcpy() drops the const qualifier. That is safe, because the strings are only borrowed and callers
         * only read them. */
        memcpy(&set.ca_crt, &s->ca_crt, sizeof(set.ca_crt));
        memcpy(&set.ca_key, &s->ca_key, sizeof(set.ca_key));
        memcpy(&set.tls_crt, &s->tls_crt, sizeof(set.tls_crt));
        memcpy(&set.tls_key, &s->tls_key, sizeof(set.tls_key));
        return set;
}

void cert_objects_secret_body(
        struct buf *out, const char *ns, const char *name, const char *rv, const struct cert_set *s)
{
        if (rv) {
                buf_adds(out, "{\"metadata\":{\"resourceVersion\":");
                buf_add_json(out, rv);
        } else {
                buf_adds(out, "{\"apiVersion\":\"v1\",\"kind\":\"Secret\",\"metadata\":{\"name\":");
                buf_add_json(out, name);
                buf_adds(out, ",\"namespace\":");
                buf_add_json(out, ns);
        }
        buf_adds(out, "},\"data\":{\"ca.crt\":");
        add_base64(out, s->ca_crt);
        buf_adds(out, ",\"ca.key\":");
        add_base64(out, s->ca_key);
        buf_adds(out, ",\"tls.crt\":");
        add_base64(out, s->tls_crt);
        buf_adds(out, ",\"tls.key\":");
        add_base64(out, s->tls_key);
        buf_adds(out, "}}");
}

/* ---- CA bundles ---- */

static void fill_webhook_config(struct object *o, const cJSON *json)
{
        struct cert_objects_bundles *b = (struct cert_objects_bundles *)o;
        const cJSON *list = nullptr, *item;

        if (json_arr(json, "webhooks", &list) < 0)
                return;
        b->v = arena_calloc(o->arena, (size_t)cJSON_GetArraySize(list), sizeof(*b->v));
        cJSON_ArrayForEach (item, list) {
                b->v[b->n++] = (struct cert_objects_bundle){ .name = object_text(o->arena, item, "name"),
                        .ca = object_text(o->arena, json_at(item, "clientConfig"), "caBundle"),
                        .ns = object_text(o->arena, json_at(item, "clientConfig.service"), "namespace"),
                        .service = object_text(o->arena, json_at(item, "clientConfig.service"), "name") };
        }
}

int cert_objects_webhook_config_decode(struct object **ret, const cJSON *json)
{
        static const struct object_kind kind = { .size = sizeof(struct cert_objects_bundles),
                .fill = fill_webhook_config };

        return object_build(ret, &kind, json);
}

static void fill_crd(struct object *o, const cJSON *json)
{
        struct cert_objects_bundles *b = (struct cert_objects_bundles *)o;
        const cJSON *config = json_at(json, "spec.conversion.webhook.clientConfig");

        if (strcmp(json_str_at(json, "spec.conversion.strategy", ""), "Webhook") != 0 ||
                !cJSON_IsObject(config))
                return;
        b->v = arena_calloc(o->arena, 1, sizeof(*b->v));
        b->v[b->n++] = (struct cert_objects_bundle){ .name = "",
                .ca = object_text(o->arena, config, "caBundle"),
                .ns = object_text(o->arena, json_at(config, "service"), "namespace"),
                .service = object_text(o->arena, json_at(config, "service"), "name") };
}

int cert_objects_crd_decode(struct object **ret, const cJSON *json)
{
        static const struct object_kind kind = { .size = sizeof(struct cert_objects_bundles),
                .fill = fill_crd };

        return object_build(ret, &kind, json);
}

bool cert_objects_bundles_match(const struct object *o, const char *ca_crt)
{
        const struct cert_objects_bundles *b = (const struct cert_objects_bundles *)o;
        CLEANUP(buf_fini) struct buf expected = {};

        add_base64(&expected, ca_crt);
        for (size_t i = 0; i < b->n; i++)
                if (strncmp(b->v[i].ca, expected.p + 1, expected.len - 2) != 0 ||
                        b->v[i].ca[expected.len - 2] != '\0')
                        return false;
        return true;
}

const char *cert_objects_foreign_namespace(const struct object *o, const char *ns)
{
        const struct cert_objects_bundles *b = (const struct cert_objects_bundles *)o;

        for (size_t i = 0; i < b->n; i++)
                if (b->v[i].ns[0] != '\0' && strcmp(b->v[i].ns, ns) != 0)
                        return b->v[i].ns;
        return nullptr;
}

const char *cert_objects_service_name(const struct object *o, const char *ns)
{
        const struct cert_objects_bundles *b = (const struct cert_objects_bundles *)o;

        for (size_t i = 0; b && i < b->n; i++)
                if (b->v[i].service[0] != '\0' && strcmp(b->v[i].ns, ns) == 0)
                        return b->v[i].service;
        return nullptr;
}

static void add_resource_version(struct buf *out, const struct object *o)
{
        buf_adds(out, "{\"metadata\":{\"resourceVersion\":");
        buf_add_json(out, o->resource_version);
        buf_adds(out, "},");
}

/* The patch lists all webhooks in their current order, because a strategic merge reorders the listed entries
 * to match the patch. */
void cert_objects_webhook_config_patch(struct buf *out, const struct object *o, const char *ca_crt)
{
        const struct cert_objects_bundles *b = (const struct cert_objects_bundles *)o;

        add_resource_version(out, o);
        buf_adds(out, "\"webhooks\":[");
        for (size_t i = 0; i < b->n; i++) {
                buf_adds(out, i > 0 ? ",{\"name\":" : "{\"name\":");
                buf_add_json(out, b->v[i].name);
                buf_adds(out, ",\"clientConfig\":{\"caBundle\":");
                add_base64(out, ca_crt);
                buf_adds(out, "}}");
        }
        buf_adds(out, "]}");
}

void cert_objects_crd_patch(struct buf *out, const struct object *o, const char *ca_crt)
{
        add_resource_version(out, o);
        buf_adds(out, "\"spec\":{\"conversion\":{\"webhook\":{\"clientConfig\":{\"caBundle\":");
        add_base64(out, ca_crt);
        buf_adds(out, "}}}}}");
}
