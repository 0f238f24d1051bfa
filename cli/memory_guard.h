/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* memory_guard - keeps `controller explain` from using up the memory of the controller's container, for which the
 * kernel would kill the controller too. */
#include "common/base/base.h"

/* Returns the bytes that are free below the memory limit of a cgroup, or SIZE_MAX if there is no limit. @dir is the
 * cgroup's directory, of version 1 or 2. */
size_t memory_guard_free_bytes(const char *dir);

/* From now on, the process ends with a message before it takes more than half of what is free in its cgroup. The rest
 * is left for the controller and for the program's own pages. */
void memory_guard_start(void);
