/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the webhook with AdmissionReviews and ConversionReviews, which any client that reaches the webhook
 * port can send. The first input byte selects the URL path, and the rest is the request body. A request must
 * either be rejected with a message, or get a JSON response with a uid and a result. Repeating an
 * AdmissionReview must give the same response. */
#include <stdlib.h>
#include <string.h>

#include "common/api/bgppeer.h"
#include "common/api/l2adv.h"
#include "common/api/misc.h"
#include "common/api/node.h"
#include "common/api/pool.h"
#include "common/api/service.h"
#include "controller/webhook/convert.h"
#include "controller/webhook/validate.h"
#include "test/fuzz/require.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const char *const paths[] = { "/validate-metallb-io-v1beta1-ipaddresspool",
        "/validate-metallb-io-v1beta1-l2advertisement", "/validate-metallb-io-v1beta1-bgpadvertisement",
        "/validate-metallb-io-v1beta1-community", "/validate-metallb-io-v1beta1-bfdprofile",
        "/validate-metallb-io-v1beta2-bgppeer", CONVERT_PATH };

/* ---- A small cluster state ---- */

static const struct {
        enum webhook_kind kind;
        object_decode_fn decode;
        const char *json;
} stored[] = {
        { WEBHOOK_POOLS, pool_decode,
                "{\"metadata\":{\"name\":\"gold\"},\"spec\":{\"addresses\":[\"10.0.0.0/28\"]}}" },
        { WEBHOOK_POOLS, pool_decode,
                "{\"metadata\":{\"name\":\"six\",\"labels\":{\"a\":\"b\"}},\"spec\":{\"addresses\":[\"fc00::/120\"]}}" },
        { WEBHOOK_L2ADVS, l2adv_decode,
                "{\"metadata\":{\"name\":\"ad\"},\"spec\":{\"ipAddressPools\":[\"gold\"]}}" },
        { WEBHOOK_NODES, node_decode, "{\"metadata\":{\"name\":\"n\",\"labels\":{\"rack\":\"a\"}}}" },
        { WEBHOOK_SERVICES, service_decode,
                "{\"metadata\":{\"name\":\"s\",\"namespace\":\"d\"},\"spec\":{\"type\":\"LoadBalancer\",\"clusterIPs\":[\"10.96."
                "0.1\"]},\"status\":{\"loadBalancer\":{\"ingress\":[{\"ip\":\"10.0.0.1\"}]}}}" },
        { WEBHOOK_NAMESPACES, metadata_decode,
                "{\"metadata\":{\"name\":\"d\",\"labels\":{\"team\":\"x\"}}}" },
        { WEBHOOK_BGP_PEERS, bgppeer_decode,
                "{\"metadata\":{\"name\":\"p\"},\"spec\":{\"bfdProfile\":\"used\"}}" },
};

struct fixture {
        const struct object *v[WEBHOOK_N_KINDS][ARRAY_LEN(stored)];
        struct object *all[ARRAY_LEN(stored)];
        struct webhook_snapshot state;
};

static void fixture_init(struct fixture *f)
{
        memset(f, 0, sizeof(*f));
        f->state.ns = "lb";
        f->state.lb_class = "";
        for (size_t k = 0; k < WEBHOOK_N_KINDS; k++)
                f->state.lists[k] = (struct webhook_object_list){ f->v[k], 0, true };
        for (size_t i = 0; i < ARRAY_LEN(stored); i++) {
                struct webhook_object_list *list = &f->state.lists[stored[i].kind];
                cJSON *json = nullptr;

                require(json_parse(&json, stored[i].json, strlen(stored[i].json)) == 0 &&
                        stored[i].decode(&f->all[i], json) == 0);
                cJSON_Delete(json);
                f->v[stored[i].kind][list->n++] = f->all[i];
        }
}

static void fixture_fini(struct fixture *f)
{
        for (size_t i = 0; i < ARRAY_LEN(stored); i++)
                object_free(f->all[i]);
}

/* ---- Response checks ---- */

static char *run_admission(
        const struct webhook_snapshot *state, const char *path, const char *body, size_t len)
{
        CLEANUP(webhook_review_freep) struct webhook_review *review = nullptr;
        struct buf out = {};
        struct err e = {};
        int r = webhook_review_new(&review, path, body, len, &e);

        if (r < 0) {
                require(e.text[0] != '\0' && !review);
                return nullptr;
        }
        require(webhook_review_required_kinds(review) < 1u << WEBHOOK_N_KINDS);
        webhook_review_respond(review, state, &out);
        require(out.len > 0);
        return buf_take(&out);
}

static void check_response(const char *text)
{
        cJSON *tree = nullptr;
        const cJSON *response = nullptr, *allowed;

        require(json_parse(&tree, text, strlen(text)) == 0 && json_obj(tree, "response", &response) == 0);
        allowed = cJSON_GetObjectItemCaseSensitive(response, "allowed");
        require(cJSON_IsBool(allowed) && *json_str_at(response, "uid", "") != '\0');
        require(cJSON_IsTrue(allowed) || *json_str_at(response, "status.message", "") != '\0');
        cJSON_Delete(tree);
}

static void check_review(const char *path, const char *body, size_t len)
{
        const struct webhook_snapshot empty_state = { .ns = "lb", .lb_class = "" };
        struct fixture f;
        char *once, *twice;

        fixture_init(&f);
        once = run_admission(&f.state, path, body, len);
        twice = run_admission(&f.state, path, body, len);
        require(!once == !twice && (!once || strcmp(once, twice) == 0));
        if (once)
                check_response(once);
        free(once);
        free(twice);
        once = run_admission(&empty_state, path, body, len);
        if (once)
                check_response(once);
        free(once);
        fixture_fini(&f);
}

static void check_conversion(const char *body, size_t len)
{
        struct buf out = {};
        struct err e = {};
        int r = convert_review(&out, body, len, &e);
        cJSON *tree = nullptr;

        require(r == 0 || e.text[0] != '\0');
        if (r == 0)
                require(json_parse(&tree, out.p, out.len) == 0 &&
                        *json_str_at(tree, "response.uid", "") != '\0' &&
                        *json_str_at(tree, "response.result.status", "") != '\0');
        cJSON_Delete(tree);
        buf_fini(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
        const char *path;
        char *exact;

        if (size == 0 || size > 65536)
                return 0;
        path = paths[data[0] % ARRAY_LEN(paths)];
        exact = malloc(size > 1 ? size - 1 : 1);
        if (!exact)
                return 0;
        memcpy(exact, data + 1, size - 1); /* An exact-size heap copy lets ASan detect a read past the end. */
        if (strcmp(path, CONVERT_PATH) == 0)
                check_conversion(exact, size - 1);
        else
                check_review(path, exact, size - 1);
        free(exact);
        return 0;
}
