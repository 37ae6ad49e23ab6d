/* SPDX-License-Identifier: Apache-2.0
 *
 * Memory for keys: locked out of swap, kept out of core dumps, wiped before it is given back.
 */
#ifndef SR_BASE_SECRET_H
#define SR_BASE_SECRET_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/stat.h>

/* @size bytes of zeroed, locked, undumped memory on pages of its own. Never NULL: a node that
 * cannot protect its keys stops. */
void *sr_secret_alloc(size_t size) __attribute__((returns_nonnull));
/* Wipe and release; @size as allocated. NULL is fine. */
void sr_secret_free(void *memory, size_t size);
/* Wipe @size bytes on the stack or heap. The compiler cannot leave this out. */
void sr_secret_wipe(void *memory, size_t size);
/* No core dumps of this process from now on, and its own user cannot trace it. Call it first in
 * main. */
void sr_secret_protect_process(void);

/* Whether a file with @status is too open for a secret. Its owner may read it. If that is root, its
 * group may read it, too: Kubernetes mounts secrets like that (mode 0440), and distributions hand
 * keys to services like that. Anything else that others may do with it is a mistake. */
bool sr_secret_file_is_exposed(const struct stat *status);

#endif
