/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* state_file - the format of the file in which a speaker saves the VIPs that its node announces. A speaker
 * that restarts while the API server is unreachable resumes from this file. Pure: converts bytes only and
 * opens no file.
 *
 * The file consists of lines of tokens separated by single spaces, so that an operator can read it:
 *
 *   metallb-speaker-announces 1        format version
 *   node worker-1
 *   10.4.11.1 eth0 eth1 default/web    VIP, interfaces (none means all), Services
 *   fd00::1 default/web default/other
 *   end 2 7b3e01c4                     number of VIPs, CRC-32 (IEEE 802.3) of all preceding bytes
 *
 * The parser treats the file as untrusted input, and either accepts or rejects the file as a whole. */
#include "common/base/arena.h"
#include "common/base/buf.h"
#include "common/base/ip.h"

/* Enough for about 60,000 VIPs. A larger file is neither written nor read. */
constexpr unsigned STATE_FILE_BYTES_MAX = 4 << 20;

struct state_file_vip {
        struct ip ip;
        const char **interfaces; /* Interface names; n_interfaces == 0 means all interfaces. */
        size_t n_interfaces;
        const char **services; /* One or more Services, each as "<namespace>/<name>". */
        size_t n_services;
};

struct state_file {
        struct arena *arena; /* Owns all strings and arrays of this struct. */
        const char *node;
        struct state_file_vip *vips; /* Sorted by IP address, without duplicates. */
        size_t n;
};

/* Parses a state file. Returns 0, or an error with a message in @e: ERR_MALFORMED, ERR_TOO_BIG, or
 * ERR_REJECTED if the file has a different format version. */
int state_file_parse(struct state_file **ret, const char *text, size_t len, struct err *e) MUST_CHECK;
struct state_file *state_file_free(struct state_file *s);
DEFINE_CLEANUP(struct state_file, state_file_free);

struct state_file_writer {
        struct buf out; /* The output. Errors are sticky, and exceeding STATE_FILE_BYTES_MAX is an error. */
        struct ip last;
        size_t n;
};

/* Starts a new file. @w must be zero-initialized, or have been used to write an earlier file. */
void state_file_begin(struct state_file_writer *w, const char *node);
/* Adds one Service of one VIP. All Services of a VIP must be added consecutively, or the parser will reject
 * the file. Names that no interface can have (too long, or containing spaces, slashes or colons) are omitted.
 * A VIP that has only such interface names is omitted too. */
void state_file_add(struct state_file_writer *w, const struct ip *ip, const char *const *interfaces, size_t n,
        const char *ns, const char *name);
void state_file_end(struct state_file_writer *w);
