/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* script - the one-line commands with which the scripts in test/unit/golden/ipam call the allocator; see
 * transcript.h. All data structures are audited after every command.
 *
 * Commands in addition to those of test/lib/ipam/fixture.h:
 *   claim KEY IP...     claim addresses
 *   alloc KEY           allocate, and print the result
 *   hold KEY            allocate without output; must succeed
 *   hold-not KEY        allocate without output; must fail with ERR_FULL
 *   free KEY            release the Service
 *   show KEY            print the Service's addresses
 *   quit KEY            remove the Service from its wait queue
 *   set                 set the same pools again
 *   rename POOL NAME    rename a pool
 *   runnable            print the runnable Services
 *   drain, step         allocate for all runnable Services (oldest first), or for the next one
 *   pools, stats        print the pool counters, or the allocator's statistics
 *   awaited             print the pools that Services wait for
 *   forget, restart     call ipam_reset(), or create a new allocator
 *   delay MS            set the reuse delay; must be the first command */
#include "test/lib/ipam/transcript.h"

void script_begin(void); /* Call before each script. */
void script_run_step(struct ipam_fixture *w, const char *line);
