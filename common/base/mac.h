/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* mac - formats a MAC address as text: "02:00:00:00:00:01". Pure: no I/O, clock or logging. */
#include <stdio.h>

#include "common/base/base.h"

constexpr int MAC_TEXT_MAX = 18;

static inline const char *mac_format(const uint8_t m[static 6], char out[static MAC_TEXT_MAX])
{
        (void)snprintf(
                out, MAC_TEXT_MAX, "%02x:%02x:%02x:%02x:%02x:%02x", m[0], m[1], m[2], m[3], m[4], m[5]);
        return out;
}
