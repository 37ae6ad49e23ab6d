/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines a range of keys, with etcd's conventions for its end.
 *
 * The key and range_end of a request can thus be used without conversion. An interval borrows
 * its bytes. Because two values of the end have a special meaning, use these functions instead
 * of comparing a key with it.
 */
#ifndef SR_STORAGE_MVCC_INTERVAL_H
#define SR_STORAGE_MVCC_INTERVAL_H

#include <stdbool.h>

#include "base/buf.h"

/* A range of keys, as in etcd. @end empty: only the key @begin. @end = "\0": all keys from @begin
 * on. Otherwise begin <= key < end, compared as bytes. Both bounds may be longer than
 * SR_KEY_BYTES_MAX, because they come from requests and need not be stored keys. */
struct sr_interval {
    struct sr_bytes begin;
    struct sr_bytes end;
};
/* Whether @key is in @interval. An interval whose end is not after its beginning contains no
 * key, apart from the two special ends. */
bool sr_interval_contains(const struct sr_interval *interval, struct sr_bytes key);
/* Narrows @interval to the keys that @other has too, and borrows from that. Returns false if they
 * have none in common, and @interval must then not be used. */
bool sr_interval_narrow(struct sr_interval *interval, const struct sr_interval *other);

/* Whether @interval is written as one key, as in a request that omits range_end. This tests only
 * the form, so it is false for a range with an end, even if only one key fits into it. */
static inline bool sr_interval_is_single(const struct sr_interval *interval)
{
    return interval->end.size == 0;
}

/* Whether @interval has no upper bound. Keys are never empty, so none sorts before "\0", and that
 * end is free to have this meaning. */
static inline bool sr_interval_is_open_ended(const struct sr_interval *interval)
{
    return interval->end.size == 1 && interval->end.data[0] == 0;
}

#endif
