/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the disks of a file in sysfs.
 *
 * Different device numbers do not prove different disks: two partitions or logical volumes can
 * share one. So a partition is followed to its disk, and a mapped or RAID device to the devices
 * that it consists of. The result is "other disk" only if every branch ends at a real device.
 * Network, overlay, memory, and loop file systems do not, and their placement is unknown.
 */
#include "node/api/encryption/placement.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "base/cleanup.h"
#include "base/dir.h"
#include "base/file.h"

#define DISKS_MAX 64
#define DEPTH_MAX 8

struct disks {
    ino_t inodes[DISKS_MAX]; /* of their directories in sysfs */
    size_t count;
    bool is_incomplete;
};

/* Adds the disks of the block device whose directory is @device. */
/* NOLINTNEXTLINE(misc-no-recursion): DEPTH_MAX bounds it */
static void add_disks(struct disks *disks, const char *device, unsigned depth)
{
    struct stat status;
    if (depth == DEPTH_MAX || disks->count == DISKS_MAX || stat(device, &status) != 0) {
        disks->is_incomplete = true;
        return;
    }
    if (sr_file_exists(device, "partition")) {
        add_disks(disks, SR_PATH(device, ".."), depth + 1);
        return;
    }
    if (sr_file_exists(device, "device")) {
        disks->inodes[disks->count++] = status.st_ino;
        return;
    }
    const char *parts = SR_PATH(device, "slaves");
    SR_AUTO(sr_dir_close) struct sr_dir dir = {0};
    size_t count_before = disks->count;
    disks->is_incomplete |= !sr_dir_read(&dir, AT_FDCWD, parts);
    for (const char *name = sr_dir_next(&dir); name != NULL; name = sr_dir_next(&dir)) {
        add_disks(disks, SR_PATH(parts, name), depth + 1);
    }
    disks->is_incomplete |= disks->count == count_before;
}

static struct disks disks_of(const char *devices, dev_t number)
{
    char name[32];
    struct disks disks = {0};
    (void)snprintf(name, sizeof(name), "%u:%u", major(number), minor(number));
    add_disks(&disks, SR_PATH(devices, name), 0);
    return disks;
}

enum sr_placement sr_placement_of_devices(const char *devices, dev_t first, dev_t second)
{
    if (first == second) {
        return SR_PLACEMENT_SAME_DISK;
    }
    struct disks of_first = disks_of(devices, first);
    struct disks of_second = disks_of(devices, second);
    for (size_t i = 0; i < of_first.count; i++) {
        for (size_t k = 0; k < of_second.count; k++) {
            if (of_first.inodes[i] == of_second.inodes[k]) {
                return SR_PLACEMENT_SAME_DISK;
            }
        }
    }
    return of_first.is_incomplete || of_second.is_incomplete ? SR_PLACEMENT_UNKNOWN
                                                             : SR_PLACEMENT_OTHER_DISK;
}

enum sr_placement sr_placement_of_paths(const char *first, const char *second)
{
    struct stat of_first;
    struct stat of_second;
    if (stat(first, &of_first) != 0 || stat(second, &of_second) != 0) {
        return SR_PLACEMENT_UNKNOWN;
    }
    return sr_placement_of_devices("/sys/dev/block", of_first.st_dev, of_second.st_dev);
}

bool sr_placement_is_below(const char *path, const char *directory)
{
    char real_path[PATH_MAX];
    char real_directory[PATH_MAX];
    if (realpath(path, real_path) == NULL || realpath(directory, real_directory) == NULL) {
        return false;
    }
    size_t size = strlen(real_directory);
    return strncmp(real_path, real_directory, size) == 0 && real_path[size] == '/';
}
