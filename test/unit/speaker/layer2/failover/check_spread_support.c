/* SPDX-License-Identifier: Apache-2.0 */
/* Tests when a speaker states that it uses spread groups, and the encoding of that statement. */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "speaker/layer2/failover/spread_support.h"
#include "test/lib/unit.h"

/* Each step lists the live peers, 20 minutes after the previous step. A peer in upper case has the feature. In
 * `stated`, y means on and w means waiting. */
static const struct {
        const char *name, *steps[8], *stated;
} histories[] = {
        { "all have the feature", { "", "AB", "A", "", "AB" }, "yyyyy" },
        { "a rolling upgrade", { "ab", "b", "Ab", "A", "AB" }, "wwwwy" },
        { "the other order", { "ab", "a", "aB", "B", "AB" }, "wwwwy" },
        { "an old speaker restarts", { "Ab", "A", "Ab", "A", "A", "A", "Ab" }, "wwwwwww" },
        { "an old speaker is gone for an hour", { "Ab", "A", "A", "A", "A" }, "wwwwy" },
        { "another old speaker remains", { "ab", "a", "a", "a", "a", "" }, "wwwwww" },
        { "a downgrade", { "AB", "A", "Ab" }, "yyw" },
};

static const char *next_peer(void *ctx, enum node_meta_spread *ret)
{
        static char name[2];
        const char **at = ctx;

        if (**at == '\0')
                return nullptr;
        /* A peer that only waits must not make this speaker wait, or two could keep each other waiting. */
        *ret = isupper((unsigned char)**at) ? NODE_META_SPREAD_WAITING : NODE_META_SPREAD_OFF;
        name[0] = (char)tolower((unsigned char)*(*at)++);
        return name;
}

TEST(waits_for_old_speakers, .rows = ARRAY_LEN(histories))
{
        struct spread_support s = {};
        char got[8] = "";

        for (size_t i = 0; histories[_i].steps[i]; i++) {
                const char *peers = histories[_i].steps[i];

                got[i] = "-wy"[spread_support_update(&s, next_peer, &peers, i * FAILOVER_FORGET_MS / 3)];
        }
        ck_assert_msg(strcmp(got, histories[_i].stated) == 0, "%s: %s", histories[_i].name, got);
}

TEST(statement_is_two_optional_flags, .rows = 3)
{
        static const uint8_t flags[] = { 0, 32 | 64, 32 };
        uint8_t bytes[NODE_META_MAX];
        size_t n = node_meta_encode(bytes, &(struct node_meta){ .spread = (enum node_meta_spread)_i });
        CLEANUP(freep) struct node_meta *m = node_meta_decode(bytes, n);

        ck_assert_uint_eq(n, 7);
        ck_assert_uint_eq(bytes[5], flags[_i]);
        ck_assert_int_eq(m->spread, _i);
        ck_assert_int_eq(node_meta_get_spread(bytes, 0), NODE_META_SPREAD_OFF);
}

UNIT_MAIN();
