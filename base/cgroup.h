/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the memory limit of this process's cgroup, of version 1 or 2.
 */
#ifndef SR_BASE_CGROUP_H
#define SR_BASE_CGROUP_H

#include <stdint.h>

/* The lowest limit of the cgroup and its visible ancestors, in bytes; UINT64_MAX if none can be
 * read. @root is the directory that holds proc/ and sys/: "" except in tests. Any thread. */
uint64_t sr_cgroup_memory_limit(const char *root);

#endif
