/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the process's cgroup in /proc/self/cgroup, and walks up to the root of its hierarchy. The
 * limit may be on an ancestor, and a container may see its own cgroup as the root.
 * uv_get_constrained_memory does not do this: libuv 1.44 reads only the root of version 1.
 */
#include "base/cgroup.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/file.h"

/* Lower *@limit to the number in a file. A missing file, or "max", changes nothing. */
static void read_limit(const char *mount, const char *group, const char *name, uint64_t *limit)
{
    char path[PATH_MAX];
    char text[32];
    int size = snprintf(path, sizeof(path), "%s%s/%s", mount, group, name);
    FILE *file = size > 0 && (size_t)size < sizeof(path) ? fopen(path, "re") : NULL;
    if (file == NULL) {
        return;
    }
    uint64_t value = fgets(text, sizeof(text), file) != NULL ? strtoull(text, NULL, 10) : 0;
    (void)fclose(file);
    *limit = value > 0 && value < *limit ? value : *limit;
}

/* Parses @line, "ID:CONTROLLERS:PATH", in place. CONTROLLERS is empty in cgroup v2. */
static void read_hierarchy(const char *root, char *line, uint64_t *limit)
{
    char *rest = line;
    (void)strsep(&rest, ":");
    const char *controllers = strsep(&rest, ":");
    char *group = strsep(&rest, "\n");
    if (group == NULL || (controllers[0] != 0 && strcmp(controllers, "memory") != 0)) {
        return;
    }
    char mount[PATH_MAX];
    snprintf(mount, sizeof(mount), "%s/sys/fs/cgroup/%s", root, controllers);
    for (char *end = group + strlen(group); end != NULL; end = strrchr(group, '/')) {
        *end = 0;
        read_limit(mount, group, "memory.limit_in_bytes", limit);
        read_limit(mount, group, "memory.max", limit);
        read_limit(mount, group, "memory.high", limit);
    }
}

uint64_t sr_cgroup_memory_limit(const char *root)
{
    char line[PATH_MAX];
    uint64_t limit = UINT64_MAX;
    sr_path_join(line, root, "proc/self/cgroup");
    FILE *file = fopen(line, "re");
    if (file == NULL) {
        return limit;
    }
    while (fgets(line, sizeof(line), file) != NULL) {
        read_hierarchy(root, line, &limit);
    }
    (void)fclose(file);
    return limit;
}
