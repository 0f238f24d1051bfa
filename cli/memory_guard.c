/* SPDX-License-Identifier: Apache-2.0 */
/* Implements memory_guard.h. It reads the resident size instead of setting RLIMIT_DATA, which counts untouched memory
 * too, and makes libraries fail with misleading errors. */
#include "cli/memory_guard.h"

#include <limits.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/commands/commands.h"
#include "common/base/alloc.h"
#include "common/runtime/read_file.h"

#define CGROUP_ROOT "/sys/fs/cgroup"
/* The resident size is read whenever this much has been allocated. */
constexpr size_t CHECK_BYTES = 512 << 10;

static size_t budget;
static atomic_size_t unchecked;

/* Returns the number after @label in a file, or SIZE_MAX if there is none. */
static size_t read_number(const char *dir, const char *file, const char *label)
{
        char path[PATH_MAX], text[4096] = "\n", *end;
        unsigned long long value;
        const char *at;

        (void)snprintf(path, sizeof(path), "%.2000s/%s", dir, file);
        if (read_file_head(text + 1, sizeof(text) - 1, path) < 0)
                return SIZE_MAX;
        at = strstr(text, label);
        if (!at)
                return SIZE_MAX;
        at += strlen(label);
        value = strtoull(at, &end, 10);
        return end > at ? (size_t)MIN(value, (unsigned long long)SIZE_MAX) : SIZE_MAX;
}

size_t memory_guard_free_bytes(const char *dir)
{
        const size_t limit =
                MIN(read_number(dir, "memory.max", "\n"), read_number(dir, "memory.limit_in_bytes", "\n"));
        const size_t used =
                MIN(read_number(dir, "memory.stat", "\nanon "), read_number(dir, "memory.stat", "\nrss "));

        if (limit == SIZE_MAX)
                return SIZE_MAX;
        return used == SIZE_MAX ? limit : limit - MIN(used, limit);
}

/* A container sees its cgroup at the root of the mount. Outside one, /proc/self/cgroup has the path. */
static size_t free_bytes_below(const char *mount, const char *cgroups, const char *controller)
{
        const char *entry = strstr(cgroups, controller), *path = entry ? entry + strlen(controller) : "";
        char dir[PATH_MAX];

        (void)snprintf(dir, sizeof(dir), "%s%.*s", mount, (int)strcspn(path, "\n"), path);
        return MIN(memory_guard_free_bytes(mount), memory_guard_free_bytes(dir));
}

static void check(size_t size)
{
        size_t resident_kib;

        if (atomic_fetch_add(&unchecked, size) + size < CHECK_BYTES)
                return;
        unchecked = 0;
        resident_kib = read_number("/proc/self", "status", "\nRssAnon:");
        if (resident_kib == SIZE_MAX)
                return;
        if (resident_kib * 1024 + size <= budget)
                return;
        (void)fprintf(stderr,
                "error: this command needs more than the %zu MiB that the controller's container can spare. "
                "Run it with the plugin on another machine (kubectl metallb), or raise controller.resources.limits.memory\n",
                budget >> 20);
        _exit(CLI_EXIT_ERROR);
}

void memory_guard_start(void)
{
        char cgroups[4096];
        size_t free_bytes;

        if (read_file_head(cgroups, sizeof(cgroups), "/proc/self/cgroup") < 0)
                cgroups[0] = '\0';
        free_bytes = MIN(free_bytes_below(CGROUP_ROOT, cgroups, "0::"),
                free_bytes_below(CGROUP_ROOT "/memory", cgroups, ":memory:"));
        if (free_bytes == SIZE_MAX)
                return;
        budget = free_bytes / 2;
        alloc_set_guard(check);
}
