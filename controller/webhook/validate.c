/* SPDX-License-Identifier: Apache-2.0 */
/* Implements validate.h: parses a review, applies the rules common to all kinds, calls the kind's validator
 * and writes the response. Pure: no I/O, clock or logging. */
#include "controller/webhook/validate.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "controller/webhook/internal.h"

#define REVIEW_VERSION "admission.k8s.io/v1"
#define GROUP          "metallb.io"
constexpr int UID_MAX = 128;
#define UNNAMED "(unnamed)" /* Name for an object that has none yet; no real object can have it. */

static const struct webhook_validator validators[] = {
        { "/validate-metallb-io-v1beta1-ipaddresspool", "IPAddressPool", pool_decode,
                webhook_pool_required_kinds, webhook_validate_pool },
        { "/validate-metallb-io-v1beta1-l2advertisement", "L2Advertisement", l2adv_decode,
                webhook_l2adv_required_kinds, webhook_validate_l2adv },
        { "/validate-metallb-io-v1beta1-bgpadvertisement", "BGPAdvertisement", bgpadv_decode,
                webhook_bgp_adv_required_kinds, webhook_validate_bgp_adv },
        { "/validate-metallb-io-v1beta1-community", "Community", community_decode,
                webhook_community_required_kinds, webhook_validate_community },
        { "/validate-metallb-io-v1beta1-bfdprofile", "BFDProfile", bfdprofile_decode,
                webhook_bfd_required_kinds, webhook_validate_bfd },
        { "/validate-metallb-io-v1beta2-bgppeer", "BGPPeer", bgppeer_decode_with_password,
                webhook_bgp_peer_required_kinds, webhook_validate_bgp_peer },
};

/* ---- parsing ---- */

int webhook_check_size(const char *body, size_t len, struct err *e)
{
        const bool is_within_limits =
                len <= WEBHOOK_BODY_MAX && json_count_values(body, len) <= WEBHOOK_JSON_VALUES_MAX;

        if (is_within_limits)
                return 0;
        return err_set(e, ERR_TOO_BIG, "the review is too large: the limits are %zu MiB and %u JSON values",
                WEBHOOK_BODY_MAX >> 20, WEBHOOK_JSON_VALUES_MAX);
}

static enum webhook_operation parse_operation(const char *text)
{
        /* In the order of enum webhook_operation. */
        static const char *const names[] = { "CREATE", "UPDATE", "DELETE" };

        for (size_t i = 0; i < ARRAY_LEN(names); i++)
                if (strcmp(text, names[i]) == 0)
                        return (enum webhook_operation)i;
        return WEBHOOK_OP_OTHER;
}

static int parse_review(struct webhook_review *review, struct err *e)
{
        const cJSON *request = nullptr, *object = nullptr;

        if (strcmp(json_str_at(review->root, "kind", ""), "AdmissionReview") != 0 ||
                strcmp(json_str_at(review->root, "apiVersion", ""), REVIEW_VERSION) != 0)
                return err_set(e, ERR_MALFORMED, "the body is not an AdmissionReview of " REVIEW_VERSION);
        if (json_obj(review->root, "request", &request) < 0)
                return err_set(e, ERR_MALFORMED, "the review has no request");
        review->uid = json_str_at(request, "uid", "");
        if (*review->uid == '\0' || strlen(review->uid) > UID_MAX)
                return err_set(e, ERR_MALFORMED, "the request has no uid");
        review->op_text = json_str_at(request, "operation", "");
        review->op = parse_operation(review->op_text);
        review->name = json_str_at(request, "name", "");
        review->ns = json_str_at(request, "namespace", "");
        review->subresource = *json_str_at(request, "subResource", "") != '\0';
        (void)json_bool(request, "dryRun", &review->dry_run);
        if (json_obj(request, "object", &object) == 0)
                review->json = object;
        object = nullptr;
        if (json_obj(request, "oldObject", &object) == 0)
                review->old_json = object;
        if (*review->name == '\0')
                review->name =
                        json_str_at(review->json ? review->json : review->old_json, "metadata.name", "");
        if (strcmp(json_str_at(request, "kind.kind", ""), review->validator->kind) != 0 ||
                strcmp(json_str_at(request, "kind.group", ""), GROUP) != 0)
                webhook_bad_request(review, "%s validates objects of kind %s." GROUP ", not %.60s.%.60s",
                        review->validator->path, review->validator->kind,
                        json_str_at(request, "kind.kind", ""), json_str_at(request, "kind.group", ""));
        return 0;
}

/* Decodes an object. An object that uses generateName may have no name yet. It gets the name UNNAMED, because
 * the decoders require a name. */
static int decode(struct object **ret, const struct webhook_review *review, const cJSON *json)
{
        cJSON *meta = cJSON_GetObjectItemCaseSensitive(json, "metadata");

        if (cJSON_IsObject(meta) && !cJSON_GetObjectItemCaseSensitive(meta, "name"))
                cJSON_AddStringToObject(meta, "name", UNNAMED);
        return review->validator->decode(ret, json);
}

/* Compares two JSON trees by their printed text, because cJSON_Compare() takes quadratic time. The API server
 * writes members in a fixed order, so equal trees give equal text. */
static bool json_text_equal(const cJSON *a, const cJSON *b)
{
        char *x = a ? cJSON_PrintUnformatted(a) : nullptr, *y = b ? cJSON_PrintUnformatted(b) : nullptr;
        bool same = x && y ? strcmp(x, y) == 0 : !a && !b;

        cJSON_free(x);
        cJSON_free(y);
        return same;
}

static void decode_objects(struct webhook_review *review)
{
        int r = 0;

        review->spec_unchanged = review->json && review->old_json &&
                json_text_equal(json_at(review->json, "spec"), json_at(review->old_json, "spec"));
        if (review->code)
                return;
        if (review->json)
                r = decode(&review->object, review, review->json);
        if (r == 0 && review->old_json)
                r = decode(&review->old, review, review->old_json);
        if (r < 0)
                webhook_bad_request(review, "the object has no metadata.name");
}

int webhook_review_new(
        struct webhook_review **ret, const char *path, const char *body, size_t len, struct err *e)
{
        CLEANUP(webhook_review_freep) struct webhook_review *review = xcalloc(1, sizeof(*review));
        int r;

        for (size_t i = 0; i < ARRAY_LEN(validators); i++)
                if (strcmp(validators[i].path, path) == 0)
                        review->validator = &validators[i];
        if (!review->validator)
                return err_set(e, ERR_MISSING, "there is no webhook at this path");
        r = webhook_check_size(body, len, e);
        if (r < 0)
                return r;
        r = json_parse(&review->root, body, len);
        if (r < 0)
                return err_set(e, r, "the body is not valid JSON");
        r = parse_review(review, e);
        if (r < 0)
                return r;
        decode_objects(review);
        *ret = TAKE(review);
        return 0;
}

struct webhook_review *webhook_review_free(struct webhook_review *review)
{
        if (!review)
                return nullptr;
        object_free(review->object);
        object_free(review->old);
        cJSON_Delete(review->root);
        free(review);
        return nullptr;
}

/* ---- responding ---- */

static bool needs_validation(const struct webhook_review *review)
{
        return !review->code && !review->subresource && review->op != WEBHOOK_OP_OTHER;
}

unsigned webhook_review_required_kinds(const struct webhook_review *review)
{
        return needs_validation(review) ? review->validator->required_kinds(review) : 0;
}

/* Nothing may keep a finalizer from being removed. A pool serves its Services until then, so its protection lasts. */
static bool is_exempt_while_deleted(const struct webhook_review *review)
{
        return review->op != WEBHOOK_OP_DELETE && json_at(review->json, "metadata.deletionTimestamp") &&
                !webhook_changes_protected_pool(review);
}

static void validate_review(struct webhook_review *review, const struct webhook_snapshot *snapshot)
{
        if (!needs_validation(review))
                return;
        if (review->op != WEBHOOK_OP_DELETE && !review->json) {
                webhook_bad_request(review, "the request has no object");
                return;
        }
        if (is_exempt_while_deleted(review))
                return;
        if (review->op == WEBHOOK_OP_CREATE && strcmp(review->ns, snapshot->ns) != 0)
                webhook_deny(review,
                        "resource must be created in %s namespace: %s objects in other namespaces are ignored. Set "
                        "metadata.namespace or add -n %s",
                        snapshot->ns, review->validator->kind, snapshot->ns);
        else
                review->validator->validate(review, snapshot);
}

static void write_status(const struct webhook_review *review, struct buf *out)
{
        if (!review->code) {
                buf_adds(out, ",\"status\":{\"code\":200}");
                return;
        }
        buf_addf(out, ",\"status\":{\"status\":\"Failure\",\"code\":%d,\"reason\":\"%s\",\"message\":",
                review->code, review->code == 400 ? "BadRequest" : "Forbidden");
        buf_add_json(out, review->denial);
        buf_addc(out, '}');
}

void webhook_review_respond(
        struct webhook_review *review, const struct webhook_snapshot *snapshot, struct buf *out)
{
        validate_review(review, snapshot);
        review->responded = true;
        buf_adds(out,
                "{\"apiVersion\":\"" REVIEW_VERSION "\",\"kind\":\"AdmissionReview\",\"response\":{\"uid\":");
        buf_add_json(out, review->uid);
        buf_addf(out, ",\"allowed\":%s", review->code ? "false" : "true");
        write_status(review, out);
        for (size_t i = 0; i < review->n_warnings; i++) {
                buf_adds(out, i == 0 ? ",\"warnings\":[" : ",");
                buf_add_json(out, review->warnings[i].text);
        }
        buf_adds(out, review->n_warnings > 0 ? "]}}" : "}}");
}

bool webhook_review_changes_pools(const struct webhook_review *review)
{
        return review->responded && !review->code && !review->dry_run && !review->subresource &&
                webhook_is_about_pool(review) && review->op != WEBHOOK_OP_OTHER && !review->spec_unchanged;
}
