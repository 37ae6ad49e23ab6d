/* SPDX-License-Identifier: Apache-2.0
 *
 * Derives the names of a record's index entries from its key and its JSON value
 * (docs/formats/index-entries.md). The result depends on nothing else. Thread-safe.
 */
#ifndef SR_STORAGE_STATE_INDEX_EXTRACT_H
#define SR_STORAGE_STATE_INDEX_EXTRACT_H

#include "proto/index.pb-c.h"
#include "storage/mvcc/index/entries.h"

/* The first byte of an encoded value. */
enum sr_index_type { SR_INDEX_NUMBER = 1, SR_INDEX_STRING };

/* Whether @index has a valid ID, name, pattern, field, and state. The other functions need that. */
bool sr_index_is_valid(const Strongroom__V1__IndexStatus *index);
bool sr_index_matches(const Strongroom__V1__IndexStatus *index, struct sr_bytes key);
/* Returns an interval with all keys that match @index and begin with @prefix. It points into
 * @bounds, an empty buffer. */
struct sr_interval sr_index_interval(const Strongroom__V1__IndexStatus *index,
                                     struct sr_bytes prefix, struct sr_buf *bounds);

/* Appends the start of the names in the smallest scope that has all keys with @prefix. */
void sr_index_append_head(struct sr_buf *out, const Strongroom__V1__IndexStatus *index,
                          struct sr_bytes prefix);
/* Appends @text as a value of @type. Encoded values sort as bytes, and none is a prefix of another.
 * False: @text is no such value. */
bool sr_index_append_value(struct sr_buf *out, enum sr_index_type type, const char *text);
/* If the encoded @value is a 64-bit integer, appends the string of its digits, and vice versa.
 * Otherwise returns false. */
bool sr_index_append_equivalent(struct sr_buf *out, struct sr_bytes value);

/* Appends the record's names in the @count @indexes, which match @key, to the empty @list. Returns
 * 0, or the ID of an index that cannot take @value: it exceeds a limit, or is ambiguous. */
unsigned sr_index_extract(const Strongroom__V1__IndexStatus *const *indexes, size_t count,
                          struct sr_bytes key, struct sr_bytes value, struct sr_buf *list);

#endif
