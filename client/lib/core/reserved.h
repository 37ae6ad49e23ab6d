/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks the field `reserved` of the structs that an application fills in. If garbage were accepted
 * there, a later version could not give the field a meaning without breaking that application.
 */
#ifndef SR_CLIENT_LIB_CORE_RESERVED_H
#define SR_CLIENT_LIB_CORE_RESERVED_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "client/lib/strongroom_types.h"

#define RESERVED_ERROR "a field `reserved` is not zero, or a flag is unknown"

/* The bits above the last of enum strongroom_flag. */
#define RESERVED_FLAGS (~(2 * (uint32_t)STRONGROOM_OLDEST_FIRST - 1))

/* Whether the struct at @pointer, which may be NULL, has a field that this version does not know.
 */
#define USES_RESERVED(pointer)                                                                     \
    ((pointer) != NULL && reserved_is_used((pointer)->reserved, sizeof((pointer)->reserved)))

static inline bool reserved_is_used(const uint64_t *reserved, size_t size_bytes)
{
    for (size_t i = 0; i < size_bytes / sizeof(*reserved); i++) {
        if (reserved[i] != 0) {
            return true;
        }
    }
    return false;
}

/* Like USES_RESERVED, and includes the flags. */
static inline bool reserved_is_used_by_options(const struct strongroom_options *options)
{
    return USES_RESERVED(options) || (options != NULL && (options->flags & RESERVED_FLAGS) != 0);
}

#endif
