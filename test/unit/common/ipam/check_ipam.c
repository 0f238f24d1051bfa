/* SPDX-License-Identifier: Apache-2.0 */
/* Tests address selection, explicit requests, dual stack, sharing, claims, wait queues, rejection messages
 * and swaps in the allocator. */
#include "test/lib/ipam/script.h"

TRANSCRIPTS(ipam, selection, script_run_step)
TRANSCRIPTS(ipam, requests, script_run_step)
TRANSCRIPTS(ipam, dual_stack, script_run_step)
TRANSCRIPTS(ipam, sharing, script_run_step)
TRANSCRIPTS(ipam, claims, script_run_step)
TRANSCRIPTS(ipam, waiting, script_run_step)
TRANSCRIPTS(ipam, rejections, script_run_step)
TRANSCRIPTS(ipam, swaps, script_run_step)

UNIT_MAIN(.setup = script_begin);
