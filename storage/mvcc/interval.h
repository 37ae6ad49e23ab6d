/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines a range of keys, with etcd's conventions for its end.
 */
#ifndef SR_STORAGE_MVCC_INTERVAL_H
#define SR_STORAGE_MVCC_INTERVAL_H

#include <stdbool.h>

#include "base/buf.h"

/* A range of keys, as in etcd. @end empty: only the key @begin. @end = "\0": all keys from @begin
 * on. Otherwise begin <= key < end, compared as bytes. Both bounds may be longer than
 * SR_KEY_BYTES_MAX. */
struct sr_interval {
    struct sr_bytes begin;
    struct sr_bytes end;
};
bool sr_interval_contains(const struct sr_interval *interval, struct sr_bytes key);

/* Whether @interval is one key. */
static inline bool sr_interval_is_single(const struct sr_interval *interval)
{
    return interval->end.size == 0;
}

/* Whether @interval has no upper bound. */
static inline bool sr_interval_is_open_ended(const struct sr_interval *interval)
{
    return interval->end.size == 1 && interval->end.data[0] == 0;
}

#endif
