/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* bfdprofile - decodes a metallb.io/v1beta1 BFDProfile. Pure: no I/O, clock or logging. */
#include "common/api/object.h"

struct bfdprofile { /* An absent field has FRR's default, as in MetalLB. */
        struct object meta;
        uint32_t receive_ms, transmit_ms, echo_ms;
        uint8_t detect_multiplier;
        uint8_t minimum_ttl; /* Applies only to multihop sessions. */
        bool echo_mode, passive_mode;
        const char *error; /* Why the BFDProfile is invalid; NULL if it is valid. */
};

int bfdprofile_decode(struct object **ret, const cJSON *json) MUST_CHECK;
static inline const struct bfdprofile *bfdprofile_of(const struct object *o)
{
        return (const struct bfdprofile *)o;
}
