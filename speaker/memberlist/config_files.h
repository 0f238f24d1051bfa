/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* ringfiles - the two files a ring is set up from. Read whole and at once: for the start of the program, and for the secret
 * again when it changes. */
#include "speaker/memberlist/keyring.h"
#include "speaker/memberlist/tuning.h"

#define RINGFILES_TUNING "/etc/metallb/memberlist/config.json"

/* The key from the file "secretkey" in @dir becomes the one that sends (keyring_use: those that were there stay accepted).
 * @dir "": no encryption is asked for, nothing is done. An empty file likewise, as in MetalLB. 0; with words: -errno of the
 * file, -E2BIG, -ENOSPC. */
int ringfiles_key(struct keyring *k, const char *dir, struct err *e) MUST_CHECK;
/* The profile, or what the file at @path makes of the LAN profile: 1 if it was there, 0 if not; -errno, -EINVAL with words. */
int ringfiles_tuning(struct tuning *ret, bool wan, const char *path, struct err *e) MUST_CHECK;
