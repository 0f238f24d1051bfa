/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* keys - a small pool of RSA keys shared by all tests of a program, because generating one key takes up to a
 * second.
 *
 * After keys_pregenerate(), key generation in the project's object files returns the pooled keys in rotation
 * (through the linker's --wrap). A test that depends on the real generation time calls
 * keys_set_real_keygen(true) to get fresh keys. */
#include "common/base/base.h"

void keys_pregenerate(void);
void keys_set_real_keygen(bool enable);
void keys_free(void);
