/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* exclude - matches interface names against the patterns in /etc/metallb/excludel2.yaml. The speaker ignores
 * a matching interface entirely. Pure: no I/O, clock or logging.
 *
 * The patterns are unanchored Go regular expressions (RE2). They are compiled with PCRE2, which differs as
 * follows:
 * - It accepts more, notably lookarounds and repeat counts above 1000. Backreferences and \C are rejected, as
 *   in Go.
 * - It rejects, with an error message, group names that start with a digit or exceed 32 characters, and
 *   patterns that compile to more than 64 KiB.
 *
 * Matching never backtracks, so no pattern takes long. If a pattern exceeds the memory limit on a name
 * (groups repeated hundreds of times, or nested lookarounds), it counts as a match and the interface is
 * excluded. */
#include "common/base/err.h"

constexpr int EXCLUDE_PATTERN_MAX = 512; /* maximum length of a pattern, in bytes */
constexpr int EXCLUDE_COUNT_MAX = 256; /* maximum number of patterns */

struct exclude;

/* Parses the file's content, a YAML mapping. The list announcedInterfacesToExclude may be missing or empty.
 * Returns 0, or ERR_MALFORMED or ERR_TOO_BIG with a message in @e. */
int exclude_parse(struct exclude **ret, const char *yaml, size_t len, struct err *e) MUST_CHECK;
struct exclude *exclude_free(struct exclude *x);
DEFINE_CLEANUP(struct exclude, exclude_free);

/* Returns whether any pattern matches @name. A nullptr @x excludes nothing. Only one thread at a time may use
 * @x. */
bool exclude_matches(const struct exclude *x, const char *name);
