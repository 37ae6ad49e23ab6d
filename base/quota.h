/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines an amount that is in use, and its limit. Any thread may read and change both.
 */
#ifndef SR_BASE_QUOTA_H
#define SR_BASE_QUOTA_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct sr_quota {
    _Atomic int64_t used;
    _Atomic int64_t limit; /* INT64_MAX: none */
};

static inline bool sr_quota_is_exceeded(const struct sr_quota *quota)
{
    return quota->used > quota->limit;
}

#endif
