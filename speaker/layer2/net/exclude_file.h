/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* exclude_file - reads the file that lists the interfaces to exclude (see exclude.h). */
#include "speaker/layer2/net/exclude.h"

/* The exclusion list that is used if permission to read the file is denied. MetalLB's manifests up to 0.16.1
 * mount the file readable by root only, and this is the file's default content. */
#define EXCLUDE_FILE_DEFAULT_YAML \
        "announcedInterfacesToExclude: ['^docker.*', '^cbr.*', '^dummy.*', '^virbr.*', '^lxcbr.*', '^veth.*', '^lo$'," \
        " '^cali.*', '^tunl.*', '^flannel.*', '^kube-ipvs.*', '^cni.*', '^nodelocaldns.*', '^lxc.*']"

/* Reads and parses the file at @path. A missing file excludes nothing. Returns 0, or a negative error code
 * with a message in @e. */
int exclude_file_load(struct exclude **ret, const char *path, struct err *e) MUST_CHECK;
