/* SPDX-License-Identifier: Apache-2.0 */
/* Tests pool changes while addresses are allocated, orphaned addresses, and reserved addresses. */
#include "test/lib/ipam/script.h"

TRANSCRIPTS(ipam, pool_changes, script_run_step)
TRANSCRIPTS(ipam, orphans, script_run_step)
TRANSCRIPTS(ipam, former_ips, script_run_step)
TRANSCRIPTS(ipam, reserved, script_run_step)
TRANSCRIPTS(ipam, cool_down, script_run_step)

UNIT_MAIN(.setup = script_begin);
