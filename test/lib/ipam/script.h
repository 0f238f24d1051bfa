/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* script - the allocator driven by short lines, and the transcript that it must give; after every line all structures are
 * audited against each other.
 * Beyond test/lib/ipam/fixture.h:
 *   claim KEY IP...   alloc KEY   free KEY   show KEY   hold KEY, hold-not KEY (alloc, show nothing)   quit KEY (waits no more)
 *   set (the same pools again)   rename POOL NAME
 *   woken             lists who is reported      drain   plans them as a shell does, oldest first      step   plans one
 *   pools             counters                   stats   forget   restart   delay MS (first)
 *   shown KEY [IP...] still in its status        stuck KEY   that cannot be changed */
#include "common/base/base.h"

struct script {
        const char *name, *lines, *want;
};

void script_check(const struct script *s);

#define SCRIPTS(table) \
        START_TEST(table##_scripts) \
        { \
                script_check(&table[_i]); \
        } \
        END_TEST
#define ADD_SCRIPTS(tc, table) tcase_add_loop_test(tc, table##_scripts, 0, (int)ARRAY_LEN(table))
