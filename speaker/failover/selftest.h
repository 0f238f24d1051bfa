/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* selftest - does the LAN say the same as we do? For each announced address one node that does not announce it asks now and
 * then, as a client would: exactly the owner must answer. Pure: when to ask, and what follows from what is heard.
 *
 * Addresses are visited one after the other, all of them in about every_ms, at most SELFTEST_PER_S a second. A question is
 * repeated twice when nobody answers. What is wrong counts when a second test, a few seconds later, says the same of
 * the same owner; such an address is asked for more often until all is well. All times are monotonic milliseconds. */
#include "common/base/rng.h"
#include "speaker/failover/desired.h"

#define SELFTEST_PER_S  50
#define SELFTEST_WRONG  64 /* addresses that are wrong and remembered; more are only counted */
#define SELFTEST_ACTIVE 64 /* questions that wait for an answer */

struct selftest;

enum selftest_result {
        SELFTEST_OK,
        SELFTEST_SILENT, /* nobody answered */
        SELFTEST_OTHER, /* only somebody else did */
        SELFTEST_MORE, /* somebody else did, too */
        SELFTEST_RESULTS
};
const char *selftest_result_name(enum selftest_result r); /* static, one word */

struct selftest_conf { /* copied */
        uint32_t every_ms; /* at least 1000 */
        struct rng *rng; /* borrowed */
        /* It is this node's to ask for the address now; whose it is (valid until the next call). @vip is a position in the set. */
        bool (*mine)(void *ctx, size_t vip, const char **ret_node);
        unsigned (*ask)(void *ctx, size_t vip); /* the number of frames sent */
        void (*result)(void *ctx, enum selftest_result r); /* of one test, for counting */
        void *ctx;
};

struct selftest_wrong {
        struct ip ip;
        enum selftest_result what; /* not SELFTEST_OK */
        uint8_t mac[6]; /* who answered; zero for SELFTEST_SILENT */
        char link[16]; /* ... and where it was heard */
        char node[254]; /* whose the address is */
        uint64_t since_ms;
};

int selftest_new(
        struct selftest **ret, const struct selftest_conf *conf) MUST_CHECK; /* 0, -EINVAL, -ENOMEM */
struct selftest *selftest_free(struct selftest *t);
DEFINE_CLEANUP(struct selftest, selftest_free);

void selftest_set(struct selftest *t, const struct desired *set, uint64_t now_ms); /* borrowed */
/* Somebody says that it has the address; @owner: it may be whose it is. */
void selftest_heard(
        struct selftest *t, const struct ip *ip, const uint8_t mac[static 6], const char *link, bool owner);
void selftest_tick(struct selftest *t, uint64_t now_ms);
uint64_t selftest_deadline(const struct selftest *t); /* UINT64_MAX: never */

bool selftest_changed(struct selftest *t); /* selftest_wrong() gives something else than at the last call */
/* What is wrong now: SELFTEST_WRONG at most. Returns how many. */
size_t selftest_wrong(const struct selftest *t, struct selftest_wrong *v);
