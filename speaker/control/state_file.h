/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* saved - the file in which a speaker keeps what its node announces, to go on from when it is restarted while the API
 * cannot be reached. Pure: bytes in and out, no file is opened.
 *
 * Lines of words with one blank between them, so that an operator can read it:
 *
 *     metallb-speaker-announces 1             version of the format
 *     node worker-1
 *     10.4.11.1 eth0 eth1 default/web         address, interfaces (none: every one), Services
 *     fd00::1 default/web default/other
 *     end 2 7b3e01c4                          addresses, CRC-32 (IEEE 802.3) of everything before this word
 *
 * Whoever reads it takes it for foreign bytes: it is used whole or not at all. */
#include "common/base/arena.h"
#include "common/base/buf.h"
#include "common/base/ip.h"

#define SAVED_BYTES_MAX (4u << 20) /* about 60,000 addresses; a larger file is neither written nor read */

struct saved_vip {
        struct ip ip;
        const char **interfaces; /* n_interfaces 0: every interface */
        size_t n_interfaces;
        const char **services; /* "<namespace>/<name>", one or more */
        size_t n_services;
};

struct saved {
        struct arena *arena; /* owns all */
        const char *node;
        struct saved_vip *vips; /* sorted by ip, unique */
        size_t n;
};

/* 0; -ENOMEM; or, with words, ERR_MALFORMED, ERR_TOO_BIG or ERR_REJECTED (of another version of this program). */
int saved_parse(struct saved **ret, const char *text, size_t len, struct err *e) MUST_CHECK;
struct saved *saved_free(struct saved *s);
DEFINE_CLEANUP(struct saved, saved_free);

struct saved_writer {
        struct buf out; /* its error is sticky; beyond SAVED_BYTES_MAX is one */
        struct ip last;
        size_t n;
};

void saved_begin(struct saved_writer *w, const char *node); /* @w is zero-initialised, or was taken from */
/* One Service of one address. All Services of an address follow each other, or the file will not be read. Interface names that no interface can have
 * (too long, with blanks, slashes or colons) are left out, and so is an address with only such names. */
void saved_add(struct saved_writer *w, const struct ip *ip, const char *const *interfaces, size_t n,
        const char *ns, const char *name);
void saved_end(struct saved_writer *w);
