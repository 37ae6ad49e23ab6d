/* SPDX-License-Identifier: Apache-2.0
 *
 * A takeover orders the control rows of a cluster by their log indexes, which assumes one history.
 * But if the disks of all voters are rolled back, the cluster reuses its indexes, and a target that
 * had lagged gets the new history while another keeps the old one. An erasure could then defeat a
 * legal hold.
 *
 * A manifest does not name its history. So this looks for a contradiction of two facts, which hold
 * in any single one:
 *
 * 1. The term, the revision, and the commit time never decrease as the log index grows.
 * 2. Backups that have reached a log index have every row that was stamped up to it, or a later
 *    version, because even tombstones are kept forever.
 *
 * An item that contradicts another is a loss, and is not inherited (reader_results.c).
 */
#include "storage/backup/takeover/reader_histories.h"

#include "base/alloc.h"
#include "storage/state/control/values.h"
#include "storage/state/history/time_search.h"

static bool is_complete(const struct sr_reader_item *item)
{
    return item->read.fetched.digest_count > 0 && item->read.failure.status == SR_OK;
}

/* ---- The ends of the backups ---- */

/* Whether @a is before @b by one measure, and after it by another. */
static bool is_out_of_order(const struct sr_fetched_backups *a, const struct sr_fetched_backups *b)
{
    /* A full backup of the empty store, which has revision 1, states its own time instead of a
     * commit time. */
    bool has_times = a->revision > 1 && b->commit_ms != 0;
    return (a->index < b->index && (a->term > b->term || a->revision > b->revision)) ||
           (has_times && a->revision < b->revision && a->commit_ms > b->commit_ms);
}

/* Only the committed entries count, because the old cluster may have replaced the others. */
static bool contradicts_standby(const struct sr_reader_parent *parent,
                                const struct sr_reader_item *item)
{
    const struct sr_fetched_backups *end = &item->read.fetched;
    return parent->standby != NULL && item->is_of_parent && end->index <= parent->skipped_index &&
           end->index <= parent->reached_index &&
           sr_history_lacks(parent->standby->store, end->revision, end->commit_ms);
}

void sr_reader_compare_ends(struct sr_takeover_reader *reader)
{
    for (struct sr_reader_item *a = reader->items; a != NULL; a = a->next) {
        if (!is_complete(a)) {
            continue;
        }
        a->has_diverged |= contradicts_standby(&reader->parent, a);
        for (struct sr_reader_item *b = reader->items; b != NULL; b = b->next) {
            if (is_complete(b) && a->read.source.cluster_id == b->read.source.cluster_id &&
                is_out_of_order(&a->read.fetched, &b->read.fetched)) {
                a->has_diverged = b->has_diverged = true;
            }
        }
    }
}

/* ---- The rows ---- */

/* A complete item, prepared for lookups. */
struct history {
    const struct sr_reader_item *item;
    struct sr_control_index rows;
    struct sr_control_stamp
        *last_holds; /* of each cluster that has placed one of its legal holds */
    size_t cluster_count;
};

static struct sr_control_stamp *last_hold_of(const struct history *history, uint64_t cluster_id)
{
    for (size_t i = 0; i < history->cluster_count; i++) {
        if (history->last_holds[i].cluster_id == cluster_id) {
            return &history->last_holds[i];
        }
    }
    return NULL;
}

static void note_hold(struct history *history, struct sr_control_stamp stamp)
{
    struct sr_control_stamp *last = last_hold_of(history, stamp.cluster_id);
    if (last == NULL) {
        history->last_holds =
            sr_realloc(history->last_holds, (history->cluster_count + 1) * sizeof(stamp));
        history->last_holds[history->cluster_count++] = stamp;
    } else if (stamp.index > last->index) {
        *last = stamp;
    }
}

static struct history history_of(const struct sr_reader_item *item)
{
    struct history history = {.item = item, .rows = sr_control_index_of(sr_buf_bytes(&item->rows))};
    for (size_t i = 0; i < history.rows.count; i++) {
        const struct sr_control_row *row = &history.rows.rows[i];
        if (row->id[0] == SR_CONTROL_KIND(HOLD) && row->value.size > 0) {
            note_hold(&history, row->stamp);
        }
    }
    return history;
}

static void history_close(struct history *history)
{
    sr_control_index_close(&history->rows);
    sr_free(history->last_holds);
}

/* Whether the backups of @history would have a row with @stamp if it were of their history. */
static bool has_passed(const struct history *history, struct sr_control_stamp stamp)
{
    const struct sr_cluster_read *read = &history->item->read;
    /* Until a cluster's first full backup, the target has only the rows that it has changed. */
    if (read->fetched.known.last_full == 0) {
        return false;
    }
    if (stamp.cluster_id == read->source.cluster_id) {
        /* Up to reached_index, archives may have been skipped, or have failed without an error. */
        uint64_t after = read->fetched.has_all_rows ? 0 : read->source.reached_index;
        return stamp.index > after && stamp.index <= read->fetched.index;
    }
    /* A successor does not record how much it has inherited, so its holds stand in for that. */
    const struct sr_control_stamp *hold = last_hold_of(history, stamp.cluster_id);
    return !history->item->is_of_parent && hold != NULL && hold->index > stamp.index;
}

/* @is_inherited: either side has the row from an earlier cluster. */
static bool lacks_row(const struct history *history, const struct sr_control_row *row,
                      bool is_inherited)
{
    const struct sr_control_row *own = sr_control_index_find(&history->rows, row->id);
    if (!is_inherited) {
        return own == NULL || sr_control_stamp_compare(own->stamp, row->stamp) < 0;
    }
    /* A successor derives rows from subject keys, which its predecessor never had, or had with
     * another stamp. Those have no time. So only a real erasure counts, and only if the other side
     * has none at all. */
    return own == NULL && row->id[0] == SR_CONTROL_KIND(ERASURE) && row->value.size > 0 &&
           row->time_ms != 0;
}

/* Whether @history lacks a row of @other that it should have. */
static bool lacks_row_of(const struct history *history, const struct sr_reader_item *other)
{
    uint64_t cluster_id = history->item->read.source.cluster_id;
    struct sr_reader rows = sr_reader_of(other->rows.data, other->rows.size);
    for (struct sr_control_row row; sr_control_row_read(&rows, &row);) {
        bool is_inherited =
            row.stamp.cluster_id != cluster_id || other->read.source.cluster_id != cluster_id;
        if (has_passed(history, row.stamp) && lacks_row(history, &row, is_inherited)) {
            return true;
        }
    }
    return false;
}

void sr_reader_compare_rows(struct sr_takeover_reader *reader)
{
    for (struct sr_reader_item *a = reader->items; a != NULL; a = a->next) {
        if (!is_complete(a)) {
            continue;
        }
        SR_AUTO(history_close) struct history history = history_of(a);
        for (struct sr_reader_item *b = reader->items; b != NULL; b = b->next) {
            if (b != a && lacks_row_of(&history, b)) {
                a->has_diverged = b->has_diverged = true;
            }
        }
    }
}
