/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* dialect - which peers may know another key than the one we send under, or only its newer form (keyring.h): those that last sent
 * like that. Pure. A small table of fixed size: whom it has lost is spoken to in the usual way until it sends again. */
#include "common/base/ip.h"

#define DIALECT_SLOTS 2048

struct dialect {
        struct {
                struct ip ip; /* IP_NONE: free */
                unsigned form;
        } peers[DIALECT_SLOTS]; /* by hash, within a few slots */
};

/* @form: KEYRING_NEWER, KEYRING_NEXT; 0: the usual way. */
void dialect_heard(struct dialect *d, const struct ip *from, unsigned form);
unsigned dialect_of(const struct dialect *d, const struct ip *to);
