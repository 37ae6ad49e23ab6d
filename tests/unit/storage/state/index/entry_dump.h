/* SPDX-License-Identifier: Apache-2.0
 *
 * Compares the index entries of a rebuild with those that apply has made.
 */
#ifndef SR_TESTS_UNIT_STORAGE_STATE_INDEX_ENTRY_DUMP_H
#define SR_TESTS_UNIT_STORAGE_STATE_INDEX_ENTRY_DUMP_H

#include "tests/unit/storage/state/index/index_commands.h"

/* What the indexes have for the keys that they cover. Apply also leaves entries of other keys,
 * which a rebuild must omit. */
struct entry_dump {
    struct sr_buf names; /* of each record: its key, and the names in its list */
    size_t items;
    uint64_t counts[SR_INDEXES_MAX + 1][2];
};

static inline void entry_dump_close(struct entry_dump *dump)
{
    sr_buf_close(&dump->names);
}

static inline bool index_covers(struct sr_store *store, unsigned id, struct sr_bytes key)
{
    SR_SHARED const Strongroom__V1__PolicyState *policy = sr_store_policy(store);
    for (size_t i = 0; i < policy->n_indexes; i++) {
        const Strongroom__V1__IndexStatus *index = policy->indexes[i];
        if (index->id == id) {
            return index->state == STATE(READY) ||
                   (index->state == STATE(BUILDING) &&
                    sr_bytes_compare(key, sr_bytes_from(index->position)) <= 0);
        }
    }
    return false;
}

/* Also asserts that each name in the list of @key leads back to it. */
static inline void dump_record(struct sr_view *view, struct sr_bytes key, struct entry_dump *dump)
{
    SR_AUTO(sr_buf_close) struct sr_buf list = {0};
    SR_AUTO(sr_entry_close) struct sr_entry entry = {0};
    assert_int_equal(sr_entries_list(view, key, &list, NULL), SR_OK);
    sr_buf_append(&dump->names, key.data, key.size);
    struct sr_reader reader = sr_reader_of(list.data, list.size);
    bool has_list = false;
    for (struct sr_bytes name; sr_entry_list_next(&reader, &name);) {
        if (!index_covers(view->store, name.data[0], key)) {
            continue;
        }
        has_list = true;
        sr_buf_append(&dump->names, name.data, name.size);
        if (name.data[1] <= SR_ENTRY_SKIPPED) {
            dump->counts[name.data[0]][name.data[1]]++;
            continue;
        }
        assert_int_equal(sr_entries_seek(view, name, false, &entry, NULL), SR_OK);
        assert_true(!entry.is_stale && sr_bytes_equal(sr_buf_bytes(&entry.name), name) &&
                    sr_bytes_equal(sr_buf_bytes(&entry.key), key));
        dump->items++;
    }
    dump->items += has_list;
}

static inline struct entry_dump dump_entries(struct sr_store *store)
{
    const struct sr_interval all = {SR_SMALLEST_KEY, SR_NO_END};
    struct entry_dump dump = {0};
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    SR_AUTO_PTR(sr_scan_close) struct sr_scan *scan = NULL;
    assert_int_equal(sr_view_open(store, &view, NULL), SR_OK);
    assert_int_equal(sr_scan_open(view, &all, INT64_MAX, NULL, &scan, NULL), SR_OK);
    sr_scan_include_hidden(scan);
    struct sr_bytes key;
    for (struct sr_version version; sr_scan_next(scan, &key, &version, NULL) == SR_OK;) {
        dump_record(view, key, &dump);
    }
    return dump;
}

/* Asserts that LMDB has the items and counts of @expected, and no others. */
static inline void assert_entries(struct sr_store *store, const struct entry_dump *expected)
{
    SR_AUTO(entry_dump_close) struct entry_dump dump = dump_entries(store);
    assert_true(sr_bytes_equal(sr_buf_bytes(&dump.names), sr_buf_bytes(&expected->names)));
    assert_int_equal(verify_blocks(store).items, expected->items);
    for (unsigned id = 1; id <= SR_INDEXES_MAX; id++) {
        for (enum sr_entry_kind kind = SR_ENTRY_INDEXED; kind <= SR_ENTRY_SKIPPED; kind++) {
            assert_int_equal(sr_entries_count(store, id, kind), expected->counts[id][kind]);
        }
    }
}

#endif
