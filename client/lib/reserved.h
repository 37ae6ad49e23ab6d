/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks the field `reserved` of the structs that an application fills in. If garbage were accepted
 * there, a later version could not give the field a meaning without breaking that application.
 */
#ifndef SR_CLIENT_LIB_RESERVED_H
#define SR_CLIENT_LIB_RESERVED_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define RESERVED_ERROR "a field `reserved` is not zero"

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

#endif
