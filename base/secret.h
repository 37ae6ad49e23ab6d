/* SPDX-License-Identifier: Apache-2.0
 *
 * Provides memory for keys that is locked against swapping, excluded from core dumps, and wiped
 * when freed.
 */
#ifndef SR_BASE_SECRET_H
#define SR_BASE_SECRET_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/stat.h>

#include "base/cleanup.h"

/* Allocates @size zeroed, protected bytes on dedicated pages. Aborts instead of returning NULL. */
void *sr_secret_alloc(size_t size) __attribute__((returns_nonnull));
/* Wipes and frees @memory (may be NULL). @size must match the allocation. */
void sr_secret_free(void *memory, size_t size);
/* Wipes @size bytes in a way that the compiler cannot optimize away. */
void sr_secret_wipe(void *memory, size_t size);

struct sr_wipe_guard {
    void *memory;
    size_t size;
};

static inline void sr_wipe_guard_close(const struct sr_wipe_guard *guard)
{
    sr_secret_wipe(guard->memory, guard->size);
}

/* Wipes the local array or struct @variable at the end of the scope. */
#define SR_AUTO_WIPE(variable)                                                                     \
    __attribute__((cleanup(sr_wipe_guard_close), unused))                                          \
    const struct sr_wipe_guard variable##_guard = {&(variable), sizeof(variable)}

static inline void sr_wipe_guard_free(const struct sr_wipe_guard *guard)
{
    sr_secret_free(guard->memory, guard->size);
}

/* Calls sr_secret_free(@pointer, @size) at the end of the scope. */
#define SR_AUTO_SECRET_FREE(pointer, size)                                                         \
    __attribute__((cleanup(sr_wipe_guard_free), unused))                                           \
    const struct sr_wipe_guard pointer##_guard = {(pointer), (size)}

/* Disables core dumps and ptrace by the same user. Call it first in main. */
void sr_secret_protect_process(void);

/* Returns whether a file's permissions are too open for a secret. Only the owner may have access,
 * except that the group may read a file owned by root: Kubernetes mounts secrets that way (mode
 * 0440), and distributions give keys to services that way. */
bool sr_secret_file_is_exposed(const struct stat *status);

#endif
