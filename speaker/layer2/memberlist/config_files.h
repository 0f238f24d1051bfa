/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* config_files - loads the two files that configure memberlist: the secret key and the tuning file.
 *
 * Each file is read whole, with blocking I/O. Both are loaded at startup, and the secret is loaded again when
 * it changes. */
#include "speaker/layer2/memberlist/swim/tuning.h"
#include "speaker/layer2/memberlist/wire/keyring.h"

#define CONFIG_FILES_TUNING_PATH "/etc/metallb/memberlist/config.json"

/* Derives a key from the file "secretkey" in @dir and makes it the primary key of @k. The previous keys are
 * still accepted (see keyring_use()). If @dir is "", encryption is off and nothing is done. Nothing is done
 * for an empty file either, as in MetalLB. Returns 0, or with a message in @e: the -errno of reading the
 * file, -E2BIG or -ENOSPC. */
int config_files_load_key(struct keyring *k, const char *dir, struct err *e) MUST_CHECK;
/* Fills *ret with memberlist's default tuning for a LAN (the LAN profile) overridden by the file at @path,
 * and returns 1. If the file does not exist, fills *ret with the LAN or (if @wan) WAN profile and returns 0.
 * On failure returns -errno or -EINVAL, with a message in @e. */
int config_files_load_tuning(struct tuning *ret, bool wan, const char *path, struct err *e) MUST_CHECK;
