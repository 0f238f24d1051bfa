/* SPDX-License-Identifier: Apache-2.0 */
/* Implements validate.h: parses a review, applies the rules common to all kinds, and writes the response.
 * Pure: no I/O, clock or logging. */
#include "controller/webhook/validate.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "controller/webhook/internal.h"

#define REVIEW_VERSION "admission.k8s.io/v1"
#define GROUP          "metallb.io"
#define UID_MAX        128
#define UNNAMED        "(unnamed)" /* Placeholder name that no real object can have. */

static const struct admit_rule rules[] = {
        { "/validate-metallb-io-v1beta1-ipaddresspool", "IPAddressPool", pool_decode, admit_pool_needs,
                admit_pool },
        { "/validate-metallb-io-v1beta1-l2advertisement", "L2Advertisement", l2adv_decode, admit_ad_needs,
                admit_ad },
        { "/validate-metallb-io-v1beta1-bgpadvertisement", "BGPAdvertisement", NULL, NULL, admit_bgp_ad },
        { "/validate-metallb-io-v1beta1-community", "Community", NULL, NULL, admit_community },
        { "/validate-metallb-io-v1beta1-bfdprofile", "BFDProfile", NULL, admit_bfd_needs, admit_bfd },
        { "/validate-metallb-io-v1beta2-bgppeer", "BGPPeer", NULL, NULL, admit_peer },
};

/* ---- denials and warnings ---- */

static int PRINTF_LIKE(3, 0) deny(struct admit *a, int code, const char *fmt, va_list ap)
{
        if (a->code)
                return 0;
        a->code = code;
        (void)vsnprintf(a->why.text, sizeof(a->why.text), fmt, ap); /* Truncates a long message. */
        return 0;
}

int admit_deny(struct admit *a, const char *fmt, ...)
{
        va_list ap;

        va_start(ap, fmt);
        (void)deny(a, 403, fmt, ap);
        va_end(ap);
        return 0;
}

static int PRINTF_LIKE(2, 3) bad_request(struct admit *a, const char *fmt, ...)
{
        va_list ap;

        va_start(ap, fmt);
        (void)deny(a, 400, fmt, ap);
        va_end(ap);
        return 0;
}

void admit_warn(struct admit *a, const char *fmt, ...)
{
        struct err *to = &a->warnings[a->n_warnings];
        va_list ap;

        if (a->n_warnings == ADMIT_WARNINGS_MAX)
                return;
        va_start(ap, fmt);
        (void)vsnprintf(to->text, MIN(sizeof(to->text), (size_t)ADMIT_WARNING_TEXT), fmt, ap);
        va_end(ap);
        a->n_warnings++;
}

/* ---- parsing ---- */

/* Estimates the number of JSON values before parsing. A malicious body of 7 MiB could hold millions of
 * values, and each one takes 64 bytes in the parsed tree. The estimate counts separators, including those
 * inside strings; a slight overestimate is harmless. */
static bool is_too_rich(const char *body, size_t len)
{
        size_t n = 0;

        for (size_t i = 0; i < len; i++)
                n += body[i] == ',' || body[i] == '[' || body[i] == '{';
        return n > ADMIT_NODES_MAX;
}

static enum admit_verb op_of(const char *text)
{
        static const char *const names[] = { "CREATE", "UPDATE", "DELETE" };

        for (size_t i = 0; i < ARRAY_LEN(names); i++)
                if (strcmp(text, names[i]) == 0)
                        return (enum admit_verb)i;
        return ADMIT_OTHER;
}

static int read_review(struct admit *a, struct err *e)
{
        const cJSON *request = NULL, *object = NULL;

        if (strcmp(json_str_at(a->review, "kind", ""), "AdmissionReview") != 0 ||
                strcmp(json_str_at(a->review, "apiVersion", ""), REVIEW_VERSION) != 0)
                return err_set(e, ERR_MALFORMED, "no AdmissionReview of " REVIEW_VERSION);
        if (json_obj(a->review, "request", &request) < 0)
                return err_set(e, ERR_MALFORMED, "the review holds no request");
        a->uid = json_str_at(request, "uid", "");
        if (*a->uid == '\0' || strlen(a->uid) > UID_MAX)
                return err_set(e, ERR_MALFORMED, "the request has no uid");
        a->op_text = json_str_at(request, "operation", "");
        a->op = op_of(a->op_text);
        a->name = json_str_at(request, "name", "");
        a->ns = json_str_at(request, "namespace", "");
        a->subresource = *json_str_at(request, "subResource", "") != '\0';
        (void)json_bool(request, "dryRun", &a->dry_run);
        if (json_obj(request, "object", &object) == 0)
                a->json = object;
        object = NULL;
        if (json_obj(request, "oldObject", &object) == 0)
                a->old_json = object;
        if (*a->name == '\0')
                a->name = json_str_at(a->json ? a->json : a->old_json, "metadata.name", "");
        if (strcmp(json_str_at(request, "kind.kind", ""), a->rule->kind) != 0 ||
                strcmp(json_str_at(request, "kind.group", ""), GROUP) != 0)
                (void)bad_request(a, "%s judges objects of kind %s." GROUP ", not %.60s.%.60s", a->rule->path,
                        a->rule->kind, json_str_at(request, "kind.kind", ""),
                        json_str_at(request, "kind.group", ""));
        return 0;
}

/* Decodes an object. An object that uses generateName may have no name yet. It gets a placeholder, because
 * the decoders require a name. */
static int decode(struct object **ret, const struct admit *a, const cJSON *json)
{
        cJSON *meta = cJSON_GetObjectItemCaseSensitive(json, "metadata");

        if (cJSON_IsObject(meta) && !cJSON_GetObjectItemCaseSensitive(meta, "name") &&
                !cJSON_AddStringToObject(meta, "name", UNNAMED))
                return -ENOMEM;
        return a->rule->decode(ret, json);
}

/* Compares two JSON trees by their printed text, because cJSON_Compare() takes quadratic time. The API server
 * writes members in a fixed order, so equal trees give equal text. */
static bool same_text(const cJSON *a, const cJSON *b)
{
        char *x = a ? cJSON_PrintUnformatted(a) : NULL, *y = b ? cJSON_PrintUnformatted(b) : NULL;
        bool same = x && y ? strcmp(x, y) == 0 : !a && !b;

        cJSON_free(x);
        cJSON_free(y);
        return same;
}

static int decode_both(struct admit *a)
{
        int r = 0;

        a->spec_same =
                a->json && a->old_json && same_text(json_at(a->json, "spec"), json_at(a->old_json, "spec"));
        if (!a->rule->decode || a->code)
                return 0;
        if (a->json)
                r = decode(&a->object, a, a->json);
        if (r == 0 && a->old_json)
                r = decode(&a->old, a, a->old_json);
        if (r == ERR_MALFORMED)
                return bad_request(a, "the object has no metadata.name");
        return r;
}

int admit_new(struct admit **ret, const char *path, const char *body, size_t len, struct err *e)
{
        CLEANUP(admit_freep) struct admit *a = calloc(1, sizeof(*a));
        int r;

        if (!a)
                return err_set(e, -ENOMEM, "no memory");
        for (size_t i = 0; i < ARRAY_LEN(rules); i++)
                if (strcmp(rules[i].path, path) == 0)
                        a->rule = &rules[i];
        if (!a->rule)
                return err_set(e, ERR_MISSING, "nothing is judged at this path");
        if (len > ADMIT_BODY_MAX || is_too_rich(body, len))
                return err_set(e, ERR_TOO_BIG, "the review is too big");
        r = json_parse(&a->review, body, len);
        if (r < 0)
                return err_set(e, r, r == -ENOMEM ? "no memory" : "the body is no JSON that can be read");
        r = read_review(a, e);
        if (r < 0)
                return r;
        r = decode_both(a);
        if (r < 0)
                return err_set(e, r, "no memory");
        *ret = TAKE(a);
        return 0;
}

struct admit *admit_free(struct admit *a)
{
        if (!a)
                return NULL;
        object_free(a->object);
        object_free(a->old);
        cJSON_Delete(a->review);
        free(a);
        return NULL;
}

/* ---- responding ---- */

static bool is_judged(const struct admit *a)
{
        return !a->code && !a->subresource && a->op != ADMIT_OTHER;
}

unsigned admit_needs(const struct admit *a)
{
        return is_judged(a) && a->rule->needs ? a->rule->needs(a) : 0;
}

static int judge(struct admit *a, const struct admit_world *w)
{
        if (!is_judged(a))
                return 0;
        if (a->op != ADMIT_DELETE && !a->json)
                return bad_request(a, "the request holds no object");
        if (a->op != ADMIT_DELETE && json_at(a->json, "metadata.deletionTimestamp"))
                return 0;
        if (a->op == ADMIT_CREATE && strcmp(a->ns, w->ns) != 0)
                return admit_deny(a,
                        "resource must be created in %s namespace: in %.80s a %s counts for nothing", w->ns,
                        a->ns, a->rule->kind);
        return a->rule->judge(a, w);
}

static void write_status(const struct admit *a, struct buf *out)
{
        if (!a->code) {
                buf_adds(out, ",\"status\":{\"code\":200}");
                return;
        }
        buf_addf(out,
                ",\"status\":{\"status\":\"Failure\",\"code\":%d,\"reason\":\"%s\",\"message\":", a->code,
                a->code == 400 ? "BadRequest" : "Forbidden");
        buf_add_json(out, a->why.text);
        buf_addc(out, '}');
}

int admit_answer(struct admit *a, const struct admit_world *w, struct buf *out)
{
        int r = judge(a, w);

        if (r < 0)
                return r;
        a->answered = true;
        buf_adds(out,
                "{\"apiVersion\":\"" REVIEW_VERSION "\",\"kind\":\"AdmissionReview\",\"response\":{\"uid\":");
        buf_add_json(out, a->uid);
        buf_addf(out, ",\"allowed\":%s", a->code ? "false" : "true");
        write_status(a, out);
        for (size_t i = 0; i < a->n_warnings; i++) {
                buf_adds(out, i == 0 ? ",\"warnings\":[" : ",");
                buf_add_json(out, a->warnings[i].text);
        }
        buf_adds(out, a->n_warnings > 0 ? "]}}" : "}}");
        return buf_ok(out) ? 0 : -ENOMEM;
}

const char *admit_path(const struct admit *a)
{
        return a->rule->path;
}

const char *admit_what(const struct admit *a)
{
        return a->rule->kind;
}

const char *admit_operation(const struct admit *a)
{
        return a->op_text;
}

const char *admit_name(const struct admit *a)
{
        return a->name;
}

const char *admit_denial(const struct admit *a)
{
        return a->code ? a->why.text : NULL;
}

bool admit_changes_pools(const struct admit *a)
{
        return a->answered && !a->code && !a->dry_run && !a->subresource && a->rule->judge == admit_pool &&
                (a->op == ADMIT_CREATE || (a->op == ADMIT_UPDATE && !a->spec_same));
}
