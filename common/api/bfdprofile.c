/* SPDX-License-Identifier: Apache-2.0 */
/* Implements bfdprofile.h. */
#include "common/api/bfdprofile.h"

#include "common/api/spec.h"

#define INTERVAL_MIN_MS 10
#define INTERVAL_MAX_MS 60000

static void fill_profile(struct object *o, const cJSON *json)
{
        struct bfdprofile *p = (struct bfdprofile *)o;
        const struct spec_reader r = { json_at(json, "spec"), o->arena, &p->error };

        p->receive_ms = spec_uint(&r, "receiveInterval", INTERVAL_MIN_MS, INTERVAL_MAX_MS, 300);
        p->transmit_ms = spec_uint(&r, "transmitInterval", INTERVAL_MIN_MS, INTERVAL_MAX_MS, 300);
        p->echo_ms = spec_uint(&r, "echoInterval", INTERVAL_MIN_MS, INTERVAL_MAX_MS, 50);
        p->detect_multiplier = (uint8_t)spec_uint(&r, "detectMultiplier", 2, 255, 3);
        p->minimum_ttl = (uint8_t)spec_uint(&r, "minimumTtl", 1, 254, 254);
        p->echo_mode = spec_bool(&r, "echoMode");
        p->passive_mode = spec_bool(&r, "passiveMode");
}

int bfdprofile_decode(struct object **ret, const cJSON *json)
{
        static const struct object_kind kind = { .size = sizeof(struct bfdprofile), .fill = fill_profile };

        return object_build(ret, &kind, json);
}
