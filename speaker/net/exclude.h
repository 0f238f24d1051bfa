/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* exclude - interfaces by name that are left alone entirely: the patterns of /etc/metallb/excludel2.yaml. Pure.
 *
 * Patterns are Go regular expressions (RE2), searched anywhere in the name. PCRE2 reads them, to the same effect but for this:
 *   - more is taken, above all look-arounds and repetitions above 1000. Back-references and \C are refused, as in Go;
 *   - refused with words are names of groups that begin with a digit or have more than 32 characters, and what takes more
 *     than 64 KiB when compiled.
 * No pattern makes PCRE2 try one thing twice, so none takes long. One that needs more memory for a name than there is
 * (groups repeated hundreds of times, look-arounds within each other) counts as matching: the interface is left alone. */
#include "common/base/err.h"

#define EXCLUDE_PATTERN_MAX 512 /* bytes */
#define EXCLUDE_COUNT_MAX   256 /* patterns */

struct exclude;

/* The text of the file: a YAML mapping; the list announcedInterfacesToExclude may be missing or empty. 0; ERR_MALFORMED
 * or ERR_TOO_BIG with words; -ENOMEM. */
int exclude_parse(struct exclude **ret, const char *yaml, size_t len, struct err *e) MUST_CHECK;
struct exclude *exclude_free(struct exclude *x);
DEFINE_CLEANUP(struct exclude, exclude_free);

/* One thread at a time. NULL: nothing is excluded. */
bool exclude_matches(const struct exclude *x, const char *name);
