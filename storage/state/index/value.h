/* SPDX-License-Identifier: Apache-2.0
 *
 * Encodes the value of one field of an index (docs/formats/index-entries.md). Puts and lookups both
 * encode here, so that they agree. Thread-safe.
 *
 * Encoded values sort as bytes, but strings only by their first bytes. None is a prefix of another.
 * So a *tuple*, which is one value of each field in a row, sorts by its first field, then by its
 * second, and the entries with the same leading values are adjacent.
 */
#ifndef SR_STORAGE_STATE_INDEX_VALUE_H
#define SR_STORAGE_STATE_INDEX_VALUE_H

#include "base/buf.h"
#include "base/json/record.h"
#include "proto/index.pb-c.h"

/* The first byte of an encoded value. It is stored, and orders the types. A missing value consists
 * of this byte alone. */
enum sr_index_type { SR_INDEX_MISSING, SR_INDEX_NUMBER, SR_INDEX_STRING, SR_INDEX_TIME };

/* What a name of at most 254 bytes leaves for its tuple, beside the ID, the kind, and the hashes of
 * a scope and a key. */
#define SR_INDEX_TUPLE_BYTES_MAX 220

/* How many bytes of a string @index orders: SR_INDEX_ORDERED_BYTES, or fewer if its tuples would
 * otherwise exceed SR_INDEX_TUPLE_BYTES_MAX. It is at least 37. */
size_t sr_index_ordered_bytes(const Strongroom__V1__IndexStatus *index);

/* Appends the string or number @value of a record to @out. With @is_time, returns false unless it
 * is a string with a time. @ordered is the result of sr_index_ordered_bytes. */
bool sr_index_append_json(struct sr_buf *out, const struct sr_json_value *value, bool is_time,
                          size_t ordered);
/* Appends @text as a value of @type. False: @text is no such value, and @out must not be used. A
 * lookup has only text, so it calls this once for each type of a field. */
bool sr_index_append_text(struct sr_buf *out, enum sr_index_type type, const char *text,
                          size_t ordered);
/* If the encoded @value is a 64-bit integer, appends the string of its digits, and vice versa.
 * Otherwise returns false, as it does for other spellings such as "01". A lookup of 1 also finds
 * "1", so a unique index must check both. */
bool sr_index_append_equivalent(struct sr_buf *out, struct sr_bytes value);
/* Removes the first value from @tuple, which these functions have encoded, and returns it. */
struct sr_bytes sr_index_take_value(struct sr_bytes *tuple, size_t ordered);

#endif
