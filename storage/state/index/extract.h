/* SPDX-License-Identifier: Apache-2.0
 *
 * Derives the names of a record's index entries from its key and its JSON value
 * (docs/formats/index-entries.md). The result depends on nothing else. Thread-safe.
 *
 * An index finds records by fields of their values. The name of an entry is a head, which
 * identifies the index, followed by the encoded values. Puts and lookups both build heads here, so
 * that they agree. Each member derives the entries itself, and an index can reject a put, so any
 * other input would make the members diverge.
 */
#ifndef SR_STORAGE_STATE_INDEX_EXTRACT_H
#define SR_STORAGE_STATE_INDEX_EXTRACT_H

#include "proto/index.pb-c.h"
#include "storage/mvcc/index/entries.h"
#include "storage/state/index/tuples.h"

/* Whether the build of @index has failed, and is scanning the records again to list all conflicts
 * (build.h). Such an index rejects nothing, and has only entries of the kind CANDIDATE. */
static inline bool sr_index_lists_conflicts(const Strongroom__V1__IndexStatus *index)
{
    return index->state == STRONGROOM__V1__INDEX_STATUS__STATE__BUILDING &&
           index->failure == STRONGROOM__V1__INDEX_STATUS__FAILURE__CONFLICTS;
}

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

/* What a record contributes to its indexes. In both lists, each name follows its size, a u8. */
struct sr_index_names {
    /* Its entries, and for each index a mark, by which the store counts the record as indexed or
     * skipped. */
    struct sr_buf list;
    /* The names that no other record may have. A claim of the kind CANDIDATE is only the start of
     * such names, without the hash of a key. */
    struct sr_buf claims;
    /* The first index that cannot take the record, or NULL. The lists then have only the names in
     * the indexes before it. */
    const Strongroom__V1__IndexStatus *failed;
    Strongroom__V1__IndexConflict__Cause cause; /* never DUPLICATE */
    size_t steps;                               /* the work of following the paths */
};
void sr_index_names_close(struct sr_index_names *names); /* wipes it, since names contain values */

/* Fills the zeroed @ret with the record's names in the @count @indexes, which match @key. An index
 * cannot take a @value that begins like a JSON object but is malformed or ambiguous (a duplicate
 * member or a rounded number), exceeds a limit, or has an invalid time. The caller must not just
 * skip such a record, which would escape a unique index. A value that does not begin like a JSON
 * object, or that has no string or number in the first field, is accepted without entries.
 *
 * @value is decrypted and decompressed, and is parsed once for all indexes. They share the limits
 * SR_INDEX_ENTRIES_MAX and SR_INDEX_STEPS_MAX, so their order decides which one exceeds them. */
void sr_index_extract(const Strongroom__V1__IndexStatus *const *indexes, size_t count,
                      struct sr_bytes key, struct sr_bytes value, struct sr_index_names *ret);

#endif
