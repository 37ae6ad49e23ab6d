/* SPDX-License-Identifier: Apache-2.0
 *
 * Derives the names of a record's index entries from its key and its JSON value
 * (docs/formats/index-entries.md). The result depends on nothing else. Thread-safe.
 *
 * An index finds records by a field of their values. The name of an entry is a head, which
 * identifies the index, followed by the encoded value. Puts and lookups both build names here, so
 * that they agree. Each member derives the entries itself, and an index can reject a put, so any
 * other input would make the members diverge.
 */
#ifndef SR_STORAGE_STATE_INDEX_EXTRACT_H
#define SR_STORAGE_STATE_INDEX_EXTRACT_H

#include "proto/index.pb-c.h"
#include "storage/mvcc/index/entries.h"

/* The first byte of an encoded value. It is stored, and makes numbers sort before strings. */
enum sr_index_type { SR_INDEX_NUMBER = 1, SR_INDEX_STRING };

/* Whether @key matches the pattern of @index, whatever the state of the index, because even a
 * failed one may have entries to remove. A star is one segment, and a final slash matches all keys
 * below. */
bool sr_index_matches(const Strongroom__V1__IndexStatus *index, struct sr_bytes key);
/* Returns an interval with all keys that match @index and begin with @prefix. It points into
 * @bounds, an empty buffer. A pattern is not contiguous, so a scan must still test each key with
 * sr_index_matches.
 *
 * The interval saves a build from scanning the entire store, and shows which rules for access can
 * apply to a lookup. */
struct sr_interval sr_index_interval(const Strongroom__V1__IndexStatus *index,
                                     struct sr_bytes prefix, struct sr_buf *bounds);

/* Appends the start of the names in the smallest scope that has all keys with @prefix. A scope is a
 * key prefix up to a starred segment, such as one person's records. It has entries of its own, so
 * that a lookup within it need not pass all others. Without one, the head is that of the entire
 * index. */
void sr_index_append_head(struct sr_buf *out, const Strongroom__V1__IndexStatus *index,
                          struct sr_bytes prefix);
/* Appends @text as a value of @type. Encoded values sort as bytes, but strings only by their first
 * SR_INDEX_ORDERED_BYTES. None is a prefix of another, so the entries of one value are adjacent,
 * whatever follows the value in their names. False: @text is no such value, and @out must not be
 * used.
 *
 * A lookup has only text, so it calls this once for each type. Longer strings end in a hash, which
 * keeps a name within 255 bytes. */
bool sr_index_append_value(struct sr_buf *out, enum sr_index_type type, const char *text);
/* If the encoded @value is a 64-bit integer, appends the string of its digits, and vice versa.
 * Otherwise returns false, as it does for other spellings such as "01". A lookup of 1 also finds
 * "1", so a unique index must check both. */
bool sr_index_append_equivalent(struct sr_buf *out, struct sr_bytes value);

/* Appends the record's names in the @count @indexes, which match @key, to the empty @list. Returns
 * 0, or the ID of an index that cannot take @value: it begins like a JSON object but is malformed,
 * exceeds a limit, or is ambiguous (a duplicate member or a rounded number). The caller must not
 * just skip such a record, which would escape a unique index. @list is then incomplete, and must
 * not be stored. A value that does not begin like a JSON object, or that has no string or number at
 * the field, is accepted without entries.
 *
 * @value is decrypted and decompressed, and is parsed once for all indexes. They share the limit
 * SR_INDEX_ENTRIES_MAX, so their order decides which one exceeds it. Each name in @list follows its
 * size, a u8. Each index also adds a mark, by which the store counts the record as indexed or
 * skipped. The names contain values, so the caller wipes @list. */
unsigned sr_index_extract(const Strongroom__V1__IndexStatus *const *indexes, size_t count,
                          struct sr_bytes key, struct sr_bytes value, struct sr_buf *list);

#endif
