/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* keys - a few RSA keys for all tests of a program, since making one takes up to a second. From keys_make() on our own
 * objects get them in turn (the linker's --wrap); where the time it takes is what matters, keys_slow(true) gives new ones. */
#include "common/base/base.h"

void keys_make(void);
void keys_slow(bool yes);
void keys_free(void);
