/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* restart_count - counts the speaker's recent restarts. A speaker in a crash loop gets a longer failback
 * delay on each start, as does a node that fails repeatedly. The count
 * must outlive the process, so it is stored in a small file next to the state file (state_file.h), which
 * lasts as long as the Pod:
 *
 *   metallb-speaker-starts 1 3 1735689600
 *
 * The three numbers are the format version, the number of consecutive starts, and the Unix time of the last
 * start. If the file is missing, invalid or not writable, the configured failback delay applies unchanged. */
#include "common/base/base.h"

/* After this many seconds without a restart, the next start counts as the first restart. */
constexpr int RESTART_COUNT_RESET_S = 600;
constexpr unsigned RESTART_COUNT_MAX_DELAY_MS = 300000;

/* Returns the number of consecutive starts, including a start at @now_s (Unix time). @text is the content of
 * the file, or nullptr for the very first start. */
unsigned restart_count_next(const char *text, uint64_t now_s);
/* Returns the failback delay for the given number of consecutive starts. The first start is not a restart and
 * a single restart is tolerated, so the delay doubles from the third start on. */
uint32_t restart_count_delay(unsigned starts, uint32_t failback_ms);
/* Records a start in the file "<state_file_path>.starts" and returns the number of consecutive starts. If the
 * path is "", nothing is stored. */
unsigned restart_count_record(const char *state_file_path, uint64_t now_s);
