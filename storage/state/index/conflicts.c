/* SPDX-License-Identifier: Apache-2.0
 *
 * Adds conflicts to a failed index, and removes those of an erased subject or a purged record.
 *
 * A conflict can state that two records have the same value. After one person's erasure, the other
 * record would still reveal that value, so the entire conflict is removed if either key is theirs.
 * A purge removes values too, and is treated alike. The count stays, because it names no one.
 */
#include "storage/state/index/conflicts.h"

#include "base/alloc.h"
#include "base/secret.h"
#include "proto/limits.h"
#include "proto/message.h"
#include "storage/mvcc/history/retention.h"
#include "storage/mvcc/store_internal.h"

struct stored_conflict {
    Strongroom__V1__IndexConflict message;
    uint8_t key[SR_INDEX_CONFLICT_KEY_BYTES_MAX];
    uint8_t duplicate[SR_INDEX_CONFLICT_KEY_BYTES_MAX];
};

struct sr_conflict_list {
    Strongroom__V1__IndexConflict *all[SR_INDEX_CONFLICTS_MAX]; /* including the earlier ones */
    struct stored_conflict added[SR_INDEX_CONFLICTS_MAX];       /* at their places in `all` */
};

static size_t truncated_size(struct sr_bytes key)
{
    return key.size < SR_INDEX_CONFLICT_KEY_BYTES_MAX ? key.size : SR_INDEX_CONFLICT_KEY_BYTES_MAX;
}

static ProtobufCBinaryData copy_key(uint8_t *out, struct sr_bytes key)
{
    size_t size = truncated_size(key);
    return (ProtobufCBinaryData){size, size > 0 ? memcpy(out, key.data, size) : NULL};
}

/* Each index lists at least one conflict, so that other failed ones cannot hide its cause. */
static bool has_capacity(const Strongroom__V1__PolicyState *state,
                         const Strongroom__V1__IndexStatus *index)
{
    size_t total = 0;
    for (size_t i = 0; i < state->n_indexes; i++) {
        total += state->indexes[i]->n_conflicts;
    }
    return index->n_conflicts == 0 ||
           (index->n_conflicts < SR_INDEX_CONFLICTS_MAX && total < SR_INDEX_ALL_CONFLICTS_MAX);
}

void sr_conflicts_add(struct sr_conflict_list **list, const Strongroom__V1__PolicyState *state,
                      Strongroom__V1__IndexStatus *index, struct sr_bytes key,
                      Strongroom__V1__IndexConflict__Cause cause, struct sr_bytes duplicate)
{
    index->conflict_count++;
    if (!has_capacity(state, index)) {
        return;
    }
    /* The index's array belongs to the current policy record, which other threads read. */
    if (*list == NULL) {
        *list = sr_zalloc(sizeof(**list));
        for (size_t i = 0; i < index->n_conflicts; i++) {
            (*list)->all[i] = index->conflicts[i];
        }
        index->conflicts = (*list)->all;
    }
    struct stored_conflict *added = &(*list)->added[index->n_conflicts];
    strongroom__v1__index_conflict__init(&added->message);
    added->message.key = copy_key(added->key, key);
    added->message.cause = cause;
    added->message.duplicate_key = copy_key(added->duplicate, duplicate);
    (*list)->all[index->n_conflicts++] = &added->message;
}

void sr_conflict_list_free(struct sr_conflict_list *list)
{
    if (list != NULL) {
        sr_secret_wipe(list, sizeof(*list));
        sr_free(list);
    }
}

/* ---- Removing ---- */

static bool is_below(void *arg, struct sr_bytes listed)
{
    const struct sr_bytes *subject = arg;
    size_t size = truncated_size(*subject);
    return listed.size >= size && memcmp(listed.data, subject->data, size) == 0;
}

static bool is_key(void *arg, struct sr_bytes listed)
{
    const struct sr_bytes *key = arg;
    return sr_bytes_equal(listed, (struct sr_bytes){key->data, truncated_size(*key)});
}

/* Whether the key @listed can be of a subject that was erased at any time. A subject without a
 * key counts, because its erasure in another cluster leaves no trace here. So does a key that may
 * have been truncated within its subject. */
static bool may_be_erased(void *arg, struct sr_bytes listed)
{
    struct sr_store *store = arg;
    if (store->system_records[SR_SYSTEM_ERASURE] == NULL) {
        return false;
    }
    struct sr_bytes subject = sr_view_subject(sr_writer_view(store), listed);
    if (subject.size == 0) {
        return listed.size == SR_INDEX_CONFLICT_KEY_BYTES_MAX;
    }
    struct sr_subject_info info = sr_subject_info_of(store->subjects, subject);
    return info.erased != 0 || !info.has_key;
}

struct sr_conflict_filter sr_conflicts_of_subject(struct sr_bytes *subject)
{
    return (struct sr_conflict_filter){is_below, subject};
}

struct sr_conflict_filter sr_conflicts_of_key(struct sr_bytes *key)
{
    return (struct sr_conflict_filter){is_key, key};
}

struct sr_conflict_filter sr_conflicts_of_erased(struct sr_store *store)
{
    return (struct sr_conflict_filter){may_be_erased, store};
}

static bool is_selected(const Strongroom__V1__IndexConflict *conflict,
                        struct sr_conflict_filter filter)
{
    return (conflict->key.len > 0 && filter.selects(filter.arg, sr_bytes_from(conflict->key))) ||
           (conflict->duplicate_key.len > 0 &&
            filter.selects(filter.arg, sr_bytes_from(conflict->duplicate_key)));
}

bool sr_conflicts_name(const Strongroom__V1__IndexStatus *index, struct sr_conflict_filter filter)
{
    for (size_t i = 0; i < index->n_conflicts; i++) {
        if (is_selected(index->conflicts[i], filter)) {
            return true;
        }
    }
    return false;
}

void sr_conflicts_forget(Strongroom__V1__IndexStatus *index, struct sr_conflict_filter filter)
{
    size_t kept = 0;
    for (size_t i = 0; i < index->n_conflicts; i++) {
        Strongroom__V1__IndexConflict *conflict = index->conflicts[i];
        if (!is_selected(conflict, filter)) {
            index->conflicts[i] = index->conflicts[kept];
            index->conflicts[kept++] = conflict;
        }
    }
    index->n_conflicts = kept;
}
