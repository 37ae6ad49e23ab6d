/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps the rows of the subject table as they were before each change, until no flush or transfer
 * needs them. Wiping them is what destroys an erased key in memory.
 *
 * A flush writes the table as of the entry that it flushes, and a transfer sends it as of one
 * point, while apply goes on. Copying millions of keys for each would be slow, and would leave more
 * copies to destroy. So each change saves only the row that it replaces:
 *
 *   1. sr_subjects_save starts a version, and stores the old row in a ring, at that version.
 *   2. sr_subjects_destroy reports that a point is durable, and its older files are gone.
 *   3. trim wipes the records up to that point, or up to the oldest pin.
 *
 * The ring has exactly the versions after oldest.version, up to point.version. A member must not
 * report an erasure before sr_subjects_are_destroyed is true (docs/erasure-path.md).
 */
#include <string.h>

#include "base/check.h"
#include "base/secret.h"
#include "storage/erasure/subject_impl.h"

#define CAPACITY_MIN 128
/* Beyond this, pins no longer keep undo records, and their transfers start again. */
#define PINNED_BYTES_MAX ((size_t)32 << 20)

static size_t bytes_of(const struct sr_subject_undo *undo)
{
    const struct sr_hidden_subject *hidden = undo->row.hidden;
    return sizeof(*undo) + (hidden != NULL ? sr_hidden_subject_cost(hidden) : 0);
}

static size_t undo_count(const struct sr_subjects *table)
{
    return (size_t)(table->point.version - table->oldest.version);
}

static void resize(struct sr_subjects *table, size_t capacity)
{
    /* Otherwise two versions would share a slot. */
    sr_check(capacity >= undo_count(table));
    struct sr_subject_undo *ring = sr_secret_alloc(capacity * sizeof(*ring));
    for (uint64_t version = table->oldest.version + 1; version <= table->point.version; version++) {
        ring[version % capacity] = *sr_subjects_undo(table, version);
    }
    sr_secret_free(table->undo, table->undo_capacity * sizeof(*ring));
    table->undo = ring;
    table->undo_capacity = capacity;
}

void sr_subjects_save(struct sr_subjects *table, uint32_t part, uint32_t number,
                      const struct sr_subject_row *row)
{
    if (undo_count(table) == table->undo_capacity) {
        resize(table, table->undo_capacity == 0 ? CAPACITY_MIN : 2 * table->undo_capacity);
    }
    struct sr_subject_undo *undo = sr_subjects_undo(table, ++table->point.version);
    undo->row = *row;
    /* The row only borrows this from the set, which the change may replace. */
    undo->row.hidden = sr_hidden_subject_ref(row->hidden);
    undo->number = number;
    undo->part_version = table->part_versions[part];
    table->part_versions[part] = table->point.version;
    table->undo_bytes += bytes_of(undo);
}

/* Pins are listed oldest first. */
static struct sr_subjects_point oldest_needed(const struct sr_subjects *table)
{
    return sr_list_is_empty(&table->pins) ? table->durable
                                          : ((struct sr_subjects_pin *)table->pins.next)->point;
}

static void trim(struct sr_subjects *table)
{
    static const uint8_t none[SR_KEY_BYTES];
    /* A transfer that stalls must not make the ring grow without bound. It fails when it next packs
     * a part, and starts again. */
    struct sr_subjects_point point =
        table->undo_bytes > PINNED_BYTES_MAX ? table->durable : oldest_needed(table);
    /* This is measured before the records are wiped. The ring is nearly empty after each flush, and
     * would otherwise shrink each time, only to grow again. */
    bool is_oversized = table->undo_capacity > 4 * undo_count(table) + CAPACITY_MIN;
    while (table->oldest.version < point.version) {
        struct sr_subject_undo *undo = sr_subjects_undo(table, ++table->oldest.version);
        table->undo_bytes -= bytes_of(undo);
        sr_hidden_subject_unref(undo->row.hidden);
        sr_secret_wipe(undo, sizeof(*undo));
    }
    if (is_oversized) {
        resize(table, 2 * undo_count(table) + CAPACITY_MIN);
    }
    /* Each erasure starts an epoch. An idle cipher could otherwise keep the erased key for as long
     * as the process runs. No cipher is in use, because the lock is held for writing. */
    if (table->oldest.epoch < point.epoch) {
        table->oldest.epoch = point.epoch;
        for (struct sr_list *at = table->ciphers.next; at != &table->ciphers; at = at->next) {
            sr_gcm_set_key(((struct sr_subject_cipher *)at)->gcm, none); /* it has its last key */
        }
    }
}

void sr_subjects_destroy(struct sr_subjects *table, struct sr_subjects_point point)
{
    pthread_rwlock_wrlock(&table->lock);
    sr_check(point.version <= table->point.version);
    table->durable = point;
    trim(table);
    pthread_rwlock_unlock(&table->lock);
}

void sr_subjects_pin(struct sr_subjects *table, struct sr_subjects_pin *pin)
{
    sr_list_init(&pin->link);
    pthread_rwlock_wrlock(&table->lock);
    pin->table = table;
    /* The durable point only advances, so appending keeps the list in order. */
    pin->point = table->durable;
    sr_list_append(&table->pins, &pin->link);
    pthread_rwlock_unlock(&table->lock);
}

void sr_subjects_unpin(struct sr_subjects_pin *pin)
{
    struct sr_subjects *table = SR_TAKE(pin->table);
    if (table != NULL) {
        pthread_rwlock_wrlock(&table->lock);
        sr_list_remove(&pin->link);
        trim(table);
        pthread_rwlock_unlock(&table->lock);
    }
}

void sr_subjects_copy_begin(struct sr_subjects *table)
{
    atomic_fetch_add(&table->copies, 1);
}

void sr_subjects_copy_end(struct sr_subjects *table)
{
    atomic_fetch_sub(&table->copies, 1);
}

bool sr_subjects_are_destroyed(struct sr_subjects *table, uint32_t epoch)
{
    pthread_rwlock_rdlock(&table->lock);
    /* A pin counts even if trim has passed it, because its transfer may have packed the key
     * already. */
    bool destroyed = oldest_needed(table).epoch >= epoch && atomic_load(&table->copies) == 0;
    pthread_rwlock_unlock(&table->lock);
    return destroyed;
}
