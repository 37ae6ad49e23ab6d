/* SPDX-License-Identifier: Apache-2.0
 *
 * Derives the index entries of a record. An index has a key pattern, in which a star is one
 * segment, and fields, whose values in the record form tuples (tuples.h). Each tuple gets an entry,
 * whose name is the index's ID, a kind, and the encoded tuple (docs/formats/index-entries.md).
 *
 * A scope is the prefix of a key up to a starred segment, such as one person's records. A tuple
 * gets one more entry for each scope, so that a lookup within it need not pass the entries of all
 * others.
 *
 * A name ends with the hash of the record's key, unless the index allows only one record with that
 * tuple in that scope. The widest such name is the tuple's *claim*, on which two records collide.
 *
 * Each member derives the entries itself, and an index can reject a put. So the result must depend
 * only on the arguments. Names contain parts of values, which is why their buffers are wiped.
 */
#include "storage/state/index/extract.h"

#include "base/json/record.h"
#include "base/secret.h"
#include "proto/subject.h"

/* ---- Definitions ---- */

bool sr_index_matches(const Strongroom__V1__IndexStatus *index, struct sr_bytes key)
{
    /* This is the length of the prefix that matches. Only a pattern that ends with a slash also
     * matches the keys below it. */
    size_t size = sr_subject_size(index->keys, key);
    return size > 0 && (size == key.size || index->keys[strlen(index->keys) - 1] == '/');
}

/* The longest prefix of @key that ends with the slash after a star of @pattern. May be empty. */
static struct sr_bytes scope_of(const char *pattern, struct sr_bytes key)
{
    struct sr_bytes scope = {key.data, 0};
    for (size_t at = 0; at < key.size; at++) {
        if (key.data[at] != '/') {
            continue;
        }
        const char *slash = strchr(pattern, '/');
        if (slash == NULL) {
            break;
        }
        scope.size = *pattern == '*' ? at + 1 : scope.size;
        pattern = slash + 1;
    }
    return scope;
}

/* Bounds the keys that can match, so that a build need not scan the entire store. */
struct sr_interval sr_index_interval(const Strongroom__V1__IndexStatus *index,
                                     struct sr_bytes prefix, struct sr_buf *bounds)
{
    struct sr_bytes scope = scope_of(index->keys, prefix);
    /* All keys begin with the scope, followed by the pattern's text up to its next star. If @prefix
     * extends that, it is the narrower bound. */
    const char *rest = index->keys;
    for (size_t at = 0; at < scope.size; at++) {
        rest += scope.data[at] == '/' ? strcspn(rest, "/") + 1 : 0;
    }
    size_t fixed = strcspn(rest, "*");
    if (prefix.size > scope.size + fixed && memcmp(prefix.data + scope.size, rest, fixed) == 0) {
        scope = prefix;
        fixed = 0;
    }
    size_t size = scope.size + fixed;
    /* The second copy becomes the end: its last byte is incremented, and bytes that overflow are
     * dropped. If none is left, the interval has no end. */
    for (int i = 0; i < 2; i++) {
        sr_buf_append(bounds, scope.data, scope.size);
        sr_buf_append(bounds, rest, fixed);
    }
    while (bounds->size > size && ++bounds->data[bounds->size - 1] == 0) {
        bounds->size--;
    }
    return (struct sr_interval){size > 0 ? (struct sr_bytes){bounds->data, size} : SR_SMALLEST_KEY,
                                bounds->size > size
                                    ? (struct sr_bytes){bounds->data + size, bounds->size - size}
                                    : SR_NO_END};
}

/* @scope_hash is empty for the entire index. A scope itself can be as long as a key, which would
 * not fit into a name. */
static void append_head(struct sr_buf *out, const Strongroom__V1__IndexStatus *index,
                        struct sr_bytes scope_hash)
{
    sr_buf_append_u8(out, (uint8_t)index->id);
    if (scope_hash.size > 0) {
        sr_buf_append_u8(out, SR_ENTRY_SCOPED);
        sr_buf_append(out, scope_hash.data, scope_hash.size);
    } else {
        bool is_unique = index->unique && index->unique_within[0] == 0;
        sr_buf_append_u8(out, is_unique ? SR_ENTRY_UNIQUE : SR_ENTRY_SHARED);
    }
}

void sr_index_append_head(struct sr_buf *out, const Strongroom__V1__IndexStatus *index,
                          struct sr_bytes prefix)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf hash = {0};
    struct sr_bytes scope = scope_of(index->keys, prefix);
    if (scope.size > 0) {
        sr_entry_append_hash(&hash, scope);
    }
    append_head(out, index, sr_buf_bytes(&hash));
}

/* ---- Records ---- */

struct extraction {
    const Strongroom__V1__IndexStatus *index;
    struct sr_bytes key;
    struct sr_bytes unique_scope; /* empty: the entire index */
    struct sr_index_names *names;
    struct sr_index_tuples *tuples;
    struct sr_index_document document;
    bool is_malformed;
    size_t entries;         /* in all indexes so far */
    struct sr_buf name;     /* the one that is being built */
    struct sr_buf key_hash; /* empty until a name needs it */
    /* The hash of this many bytes of the key. Most tuples and indexes have the same scope. */
    size_t hashed_scope_size;
    struct sr_buf scope_hash;
};

static void add_to_list(struct sr_buf *list, struct sr_bytes name)
{
    sr_buf_reserve_wiping(list, 1 + name.size);
    sr_buf_append_u8(list, (uint8_t)name.size);
    sr_buf_append(list, name.data, name.size);
}

/* Claims the current name, continued by each spelling of @rest. One lookup finds both 1 and "1", so
 * a record with either claims both, in each field. */
static void add_claims(struct extraction *extraction, struct sr_bytes rest)
{
    struct sr_buf *name = &extraction->name;
    if (rest.size == 0) {
        add_to_list(&extraction->names->claims, sr_buf_bytes(name));
        return;
    }
    size_t size = name->size;
    struct sr_bytes value = sr_index_take_value(&rest, sr_index_ordered_bytes(extraction->index));
    sr_buf_append(name, value.data, value.size);
    add_claims(extraction, rest);
    name->size = size;
    if (sr_index_append_equivalent(name, value)) {
        add_claims(extraction, rest);
    }
    name->size = size;
}

/* Completes the current name, which is a head, and adds it to the record's list. */
static void add_name(struct extraction *extraction, struct sr_bytes tuple, bool is_unique)
{
    sr_buf_append(&extraction->name, tuple.data, tuple.size);
    /* Records with the same tuple need different names, unless the index must detect them. */
    if (!is_unique) {
        if (extraction->key_hash.size == 0) {
            sr_entry_append_hash(&extraction->key_hash, extraction->key);
        }
        sr_buf_append(&extraction->name, extraction->key_hash.data, extraction->key_hash.size);
    }
    add_to_list(&extraction->names->list, sr_buf_bytes(&extraction->name));
}

/* Returns the hash of @scope, which is a prefix of the key, or nothing if that is empty. */
static struct sr_bytes hash_scope(struct extraction *extraction, struct sr_bytes scope)
{
    if (scope.size == 0) {
        return (struct sr_bytes){0};
    }
    if (scope.size != extraction->hashed_scope_size) {
        extraction->hashed_scope_size = scope.size;
        sr_buf_clear(&extraction->scope_hash);
        sr_entry_append_hash(&extraction->scope_hash, scope);
    }
    return sr_buf_bytes(&extraction->scope_hash);
}

/* Adds an entry for each scope of the key, and one for the entire index. */
static void add_entries(struct extraction *extraction, struct sr_bytes tuple, bool must_be_unique)
{
    /* Dropping the final slash of a scope yields the next wider one. */
    for (struct sr_bytes scope = extraction->key;; scope.size--) {
        scope = scope_of(extraction->index->keys, scope);
        sr_buf_clear(&extraction->name);
        append_head(&extraction->name, extraction->index, hash_scope(extraction, scope));
        /* Narrower scopes need no claim, because each of their tuples also has this entry. */
        if (must_be_unique && scope.size == extraction->unique_scope.size) {
            add_claims(extraction, tuple);
        }
        add_name(extraction, tuple, must_be_unique && scope.size >= extraction->unique_scope.size);
        if (scope.size == 0) {
            return;
        }
    }
}

/* Adds the one entry by which a failed build finds the other records with @tuple. */
static void add_candidate(struct extraction *extraction, struct sr_bytes tuple)
{
    sr_buf_clear(&extraction->name);
    sr_buf_append_u8(&extraction->name, (uint8_t)extraction->index->id);
    sr_buf_append_u8(&extraction->name, SR_ENTRY_CANDIDATE);
    sr_entry_append_hash(&extraction->name, extraction->unique_scope);
    add_claims(extraction, tuple);
    add_name(extraction, tuple, false);
}

static size_t entries_per_tuple(const Strongroom__V1__IndexStatus *index)
{
    size_t count = 1;
    for (const char *at = index->keys; (at = strstr(at, "*/")) != NULL; at++) {
        count++;
    }
    return count;
}

/* Adds the record's names in the current index. After an error, it has added none. */
static Strongroom__V1__IndexConflict__Cause add_index(struct extraction *extraction)
{
    const Strongroom__V1__IndexStatus *index = extraction->index;
    const struct sr_index_tuples *tuples = extraction->tuples;
    /* Skipping malformed JSON would let a record escape a unique index. */
    if (extraction->is_malformed) {
        return SR_INDEX_CAUSE(INVALID_JSON);
    }
    size_t each = entries_per_tuple(index);
    Strongroom__V1__IndexConflict__Cause cause = sr_index_find_tuples(
        index, &extraction->document, (SR_INDEX_ENTRIES_MAX - extraction->entries) / each,
        extraction->tuples);
    if (cause != SR_INDEX_CAUSE(NONE)) {
        return cause;
    }
    extraction->entries += tuples->count * each;
    extraction->unique_scope = scope_of(index->unique_within, extraction->key);
    bool has_all_fields = false;
    for (size_t i = 0; i < tuples->count; i++) {
        /* As with NULL in SQL, a missing value equals no other. */
        bool must_be_unique = index->unique && tuples->list[i].is_complete;
        has_all_fields = has_all_fields || tuples->list[i].is_complete;
        if (!sr_index_lists_conflicts(index)) {
            add_entries(extraction, sr_index_tuple_at(tuples, i), must_be_unique);
        } else if (must_be_unique) {
            add_candidate(extraction, sr_index_tuple_at(tuples, i));
        }
    }
    /* This name of two bytes is no entry. It lets the store count indexed and skipped records,
     * which shows an operator how many lack a field. */
    const uint8_t mark[] = {(uint8_t)index->id,
                            has_all_fields ? SR_ENTRY_INDEXED : SR_ENTRY_SKIPPED};
    add_to_list(&extraction->names->list, (struct sr_bytes){mark, sizeof(mark)});
    return SR_INDEX_CAUSE(NONE);
}

void sr_index_extract(const Strongroom__V1__IndexStatus *const *indexes, size_t count,
                      struct sr_bytes key, struct sr_bytes value, struct sr_index_names *ret)
{
    if (count == 0) {
        return;
    }
    struct sr_index_tuples tuples; /* its list needs no initial value */
    tuples.bytes = (struct sr_buf){0};
    struct extraction extraction = {.key = key, .names = ret, .tuples = &tuples};
    SR_AUTO(sr_json_record_close) struct sr_json_record record = {0};
    extraction.is_malformed = !sr_json_record_parse(value, &record);
    extraction.document.root = record.root;
    extraction.document.is_rounded = record.is_rounded;
    /* The buffer must not grow later, which could leave a copy of a value in freed memory. */
    sr_buf_reserve(&extraction.name, UINT8_MAX);
    for (size_t i = 0; i < count && ret->cause == SR_INDEX_CAUSE(NONE); i++) {
        extraction.index = indexes[i];
        ret->cause = add_index(&extraction);
        ret->failed = ret->cause != SR_INDEX_CAUSE(NONE) ? indexes[i] : NULL;
    }
    ret->steps = extraction.document.steps;
    sr_buf_wipe(&extraction.name);
    sr_buf_wipe(&extraction.key_hash);
    sr_buf_wipe(&extraction.scope_hash);
    sr_buf_wipe(&tuples.bytes);
}

void sr_index_names_close(struct sr_index_names *names)
{
    sr_buf_wipe(&names->list);
    sr_buf_wipe(&names->claims);
}
