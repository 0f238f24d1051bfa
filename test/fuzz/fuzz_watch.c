/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes common/kube/stream.h, which splits the API server's list and watch responses into JSON objects. The
 * first input byte selects list or watch mode and how the data is split into chunks. The second byte sets the
 * size limit of an object. The objects, the list's metadata and the result codes must not depend on the
 * chunking. Each object is also passed to peek_names() (common/kube/peek.h) and, unless it was truncated at
 * the size limit, to the JSON parser. Reducing a valid object to a mask (common/api/field_mask.h) must give valid JSON. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "common/api/field_mask.h"
#include "common/base/json.h"
#include "common/base/rng.h"
#include "common/kube/peek.h"
#include "common/kube/stream.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct run_result {
        uint64_t hash;
        size_t n, max;
        int feed_result, end_result;
};

static uint64_t hash_bytes(uint64_t h, const void *bytes, size_t len)
{
        const uint8_t *p = bytes;

        for (size_t i = 0; i < len; i++)
                h = (h ^ p[i]) * 1099511628211u;
        return h;
}

static void check_pruned(const char *bytes, size_t len, bool is_valid)
{
        CLEANUP(buf_fini) struct buf once = {}, twice = {};
        CLEANUP(json_deletep) cJSON *tree = nullptr;
        const struct json_mask *mask =
                field_mask_of(len % 2 ? &resource_services : &resource_endpoint_slices);

        json_prune(&(struct json_pruner){ .root = mask, .out = &once }, bytes, len);
        if (!is_valid)
                return;
        if (json_parse(&tree, once.p, once.len) < 0)
                abort();
        json_prune(&(struct json_pruner){ .root = mask, .out = &twice }, once.p, once.len);
        if (strcmp(buf_str(&once), buf_str(&twice)) != 0)
                abort();
}

static int on_object(void *ctx, const char *bytes, size_t len, bool truncated)
{
        struct run_result *result = ctx;
        cJSON *tree = nullptr;
        struct peek p;
        char *printed;

        if (len > result->max || (truncated && len != result->max))
                /* No object may exceed the limit, and a truncated object has exactly the limit's size. */
                abort();
        result->n++;
        result->hash = hash_bytes(
                hash_bytes(hash_bytes(result->hash, &len, sizeof(len)), &truncated, sizeof(truncated)), bytes,
                len);
        peek_names(&p, bytes, len);
        if (!truncated && json_parse(&tree, bytes, len) == 0) {
                if (!cJSON_IsObject(tree))
                        abort(); /* The text starts with a brace, so any valid JSON must be an object. */
                /* cJSON accepts more than JSON, but prints only that. */
                printed = cJSON_PrintUnformatted(tree);
                check_pruned(printed, strlen(printed), true);
                free(printed);
                cJSON_Delete(tree);
        }
        check_pruned(bytes, len, false);
        return 0;
}

static void run(
        struct run_result *result, enum stream_mode mode, const uint8_t *data, size_t size, struct rng *rng)
{
        struct stream *st = stream_new(mode, result->max, on_object, result);
        const char *metadata;
        size_t len = 0;

        for (size_t at = 0; at < size && result->feed_result == 0;) {
                size_t n = rng ? 1 + rng_below(rng, 9) : size;
                char *exact;

                if (n > size - at)
                        n = size - at;
                exact = malloc(n); /* An exact-size heap copy lets ASan detect a read past the end. */
                if (!exact)
                        abort();
                memcpy(exact, data + at, n);
                result->feed_result = stream_write(st, exact, n);
                free(exact);
                at += n;
        }
        result->end_result = stream_end(st);
        metadata = stream_metadata(st, &len);
        if (metadata)
                result->hash = hash_bytes(result->hash, metadata, len);
        (void)stream_free(st);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
        struct run_result at_once = { .hash = 1 }, chunked = { .hash = 1 };
        struct rng rng;
        enum stream_mode mode;

        if (size < 2)
                return 0;
        mode = data[0] & 1 ? STREAM_WATCH : STREAM_LIST;
        rng.state = data[0] >> 1;
        at_once.max = chunked.max = 1 + (size_t)data[1] * 16;
        run(&at_once, mode, data + 2, size - 2, nullptr);
        run(&chunked, mode, data + 2, size - 2, &rng);
        if (at_once.n != chunked.n || at_once.hash != chunked.hash ||
                at_once.feed_result != chunked.feed_result || at_once.end_result != chunked.end_result)
                abort();
        return 0;
}
