/* SPDX-License-Identifier: Apache-2.0
 *
 * Determines whether two files would be stolen or lost together, such as a master key and the data
 * that it decrypts. These functions can block on a file system, so no event loop may call them.
 */
#ifndef SR_NODE_API_ENCRYPTION_PLACEMENT_H
#define SR_NODE_API_ENCRYPTION_PLACEMENT_H

#include <stdbool.h>
#include <sys/types.h>

enum sr_placement {
    SR_PLACEMENT_UNKNOWN, /* a path is missing, or the kernel does not show its disks */
    SR_PLACEMENT_SAME_DISK,
    SR_PLACEMENT_OTHER_DISK,
};

/* Compares the disks of two paths, and follows symbolic links. */
enum sr_placement sr_placement_of_paths(const char *first, const char *second);
/* The same for two device numbers. @devices is "/sys/dev/block", or a directory like it. */
enum sr_placement sr_placement_of_devices(const char *devices, dev_t first, dev_t second);
/* Whether @path exists below @directory, after the symbolic links in both are resolved. */
bool sr_placement_is_below(const char *path, const char *directory);

#endif
