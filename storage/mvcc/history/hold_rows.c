/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the control rows of legal holds, and indexes them by their subjects.
 *
 * A legal hold blocks the erasure of a subject (a person's key prefix) and the removal of its
 * history. On disk, it is only a row of the table `control`, found by a hash. Compaction needs
 * the holds that cover a key, so an ordered set is built when a store is opened or imported,
 * before it has threads. A row with an empty value, a tombstone, is a released hold.
 */
#include "storage/mvcc/history/hold_rows.h"

#include <stdlib.h>
#include <string.h>

#include "proto/control.pb-c.h"
#include "proto/message.h"

/* control/rows.h repeats this number, because it does not depend on the messages. */
_Static_assert(SR_CONTROL_HOLD_KIND == STRONGROOM__CONTROL_VALUE__KIND_HOLD, "the kind of a hold");

/* This keeps tombstones, unlike select_current, because @out may have earlier rows that they must
 * cancel. */
void sr_hold_rows_select(struct sr_bytes list, struct sr_buf *out)
{
    struct sr_reader reader = sr_reader_of(list.data, list.size);
    struct sr_control_row row;
    while (sr_control_row_read(&reader, &row)) {
        if (row.id[0] == SR_CONTROL_HOLD_KIND) {
            sr_control_row_pack(&row, out);
        }
    }
}

/* Sorts pointers into one array of rows by ID, with the last row of each ID first. The addresses
 * break ties, because qsort is not stable. */
static int compare_rows(const void *a, const void *b)
{
    const struct sr_control_row *first = *(const struct sr_control_row *const *)a;
    const struct sr_control_row *second = *(const struct sr_control_row *const *)b;
    int order = memcmp(first->id, second->id, SR_CONTROL_ID_BYTES);
    return order != 0 ? order : (first < second) - (first > second);
}

/* Appends the last row of each hold in @list to @out, unless that is a tombstone. The position
 * decides, and not the stamp that dates a row for a merge of two clusters' rows, because that is
 * what a flush of these rows leaves in the table. */
static void select_current(struct sr_bytes list, struct sr_buf *out)
{
    SR_AUTO(sr_control_index_close) struct sr_control_index all = sr_control_index_of(list);
    SR_AUTO_PTR(sr_free)
    const struct sr_control_row **sorted = sr_calloc(all.count + 1, sizeof(void *));
    size_t count = 0;
    for (size_t i = 0; i < all.count; i++) {
        sorted[count] = &all.rows[i];
        /* A list can have rows of other kinds. Even sr_control_read_holds returns a few, because it
         * selects by one byte of a hash. */
        count += all.rows[i].id[0] == SR_CONTROL_HOLD_KIND;
    }
    qsort(sorted, count, sizeof(void *), compare_rows);
    for (size_t i = 0; i < count; i++) {
        bool is_last = i == 0 || memcmp(sorted[i - 1]->id, sorted[i]->id, SR_CONTROL_ID_BYTES) != 0;
        if (is_last && sorted[i]->value.size > 0) {
            sr_control_row_pack(sorted[i], out);
        }
    }
}

/* The current rows are selected first, because a tombstone has only a hash, and so cannot name the
 * hold to remove from a set. After an error, @ret has some of the holds, and the caller must still
 * release it. */
int sr_hold_set_of_rows(struct sr_bytes list, struct sr_hold_set **ret, struct sr_err *err)
{
    /* A hold names a person and a case, so the buffers with its plaintext are wiped. */
    SR_AUTO(sr_buf_wipe) struct sr_buf current = {0};
    select_current(list, &current);
    struct sr_reader reader = sr_reader_of(current.data, current.size);
    struct sr_control_row row;
    while (sr_control_row_read(&reader, &row)) {
        SR_SHARED const Strongroom__ControlValue *value =
            sr_shared_unpack(&strongroom__control_value__descriptor, row.value);
        if (value == NULL || value->kind_case != STRONGROOM__CONTROL_VALUE__KIND_HOLD) {
            return sr_err_set(err, SR_CORRUPT, "control: malformed legal hold");
        }
        /* The revision from which a hold retains differs between stores. It is kept outside the
         * value, so that it does not affect a merge of their rows. */
        Strongroom__V1__LegalHold hold = *value->hold;
        hold.revision = row.retained_from;
        sr_hold_set_put(ret, &hold);
    }
    return SR_OK;
}

/* The store must have no frozen memtable, whose rows this would miss. It must have no threads
 * either, because this uses apply's memtable and the flush thread's decryptor without a lock. */
int sr_hold_rows_read(struct sr_store *store, struct sr_buf *out, struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf rows = {0};
    SR_AUTO_PTR(mdb_txn_abort) MDB_txn *txn = NULL;
    sr_lmdb_enter(&store->lmdb);
    int code = mdb_txn_begin(store->lmdb.env, NULL, MDB_RDONLY, &txn);
    if (code != 0) {
        return sr_lmdb_failed(code, "read the legal holds", err);
    }
    SR_TRY(sr_control_read_holds(&store->decryptor, txn, &rows, err));
    /* An import or a restore may have rows that are not flushed yet. They are newer, and so come
     * last. */
    sr_hold_rows_select(sr_buf_bytes(&store->active->control_rows), &rows);
    select_current(sr_buf_bytes(&rows), out);
    return SR_OK;
}

int sr_holds_load(struct sr_store *store, struct sr_err *err)
{
    struct sr_system_record *record = store->system_records[SR_SYSTEM_POLICY];
    /* Placing a hold writes the policy record, so a store without that record has no holds. */
    if (record == NULL) {
        return SR_OK;
    }
    const Strongroom__V1__PolicyState *policy = record->message;
    SR_AUTO(sr_buf_wipe) struct sr_buf rows = {0};
    SR_TRY(sr_hold_rows_read(store, &rows, err));
    /* A system record is otherwise immutable. It can be completed here because no other thread has
     * it yet. */
    SR_TRY(sr_hold_set_of_rows(sr_buf_bytes(&rows), &record->holds, err));
    struct sr_hold_summary found = sr_hold_set_summary(record->holds);
    /* The policy record is flushed together with the rows. A store that has lost one must not
     * open, or it would compact or erase what the hold protects. */
    if (found.count != policy->hold_count || found.digest != policy->hold_digest) {
        return sr_err_set(err, SR_CORRUPT,
                          "control: its %zu legal holds are not the %llu of the policy record",
                          found.count, (unsigned long long)policy->hold_count);
    }
    return SR_OK;
}
