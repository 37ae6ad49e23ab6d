/* SPDX-License-Identifier: Apache-2.0
 *
 * Adds conflicts to a failed index, and removes those of an erased subject.
 *
 * A conflict can state that two records have the same value. After one person's erasure, the other
 * record would still reveal that value, so the entire conflict is removed if either key is theirs.
 * The count stays, because it names no one.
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

/* Whether the key @reported, which may be truncated, can have the prefix @subject. A false match
 * only loses the details of a failure, whereas a missed one would keep an erased person's key. */
static bool is_below(ProtobufCBinaryData reported, struct sr_bytes subject)
{
    size_t size = truncated_size(subject);
    return reported.len > 0 && reported.len >= size &&
           memcmp(reported.data, subject.data, size) == 0;
}

/* Whether the key @reported can be of a subject that was erased at any time. A subject without a
 * key counts, because its erasure in another cluster leaves no trace here. So does a key that may
 * have been truncated within its subject. */
static bool may_be_erased(struct sr_store *store, ProtobufCBinaryData reported)
{
    if (reported.len == 0 || store->system_records[SR_SYSTEM_ERASURE] == NULL) {
        return false;
    }
    struct sr_bytes subject = sr_view_subject(sr_writer_view(store), sr_bytes_from(reported));
    if (subject.size == 0) {
        return reported.len == SR_INDEX_CONFLICT_KEY_BYTES_MAX;
    }
    struct sr_subject_info info = sr_subject_info_of(store->subjects, subject);
    return info.erased != 0 || !info.has_key;
}

static bool names_subject(const Strongroom__V1__IndexConflict *conflict, struct sr_store *store,
                          struct sr_bytes subject)
{
    if (subject.size == 0) {
        return may_be_erased(store, conflict->key) || may_be_erased(store, conflict->duplicate_key);
    }
    return is_below(conflict->key, subject) || is_below(conflict->duplicate_key, subject);
}

bool sr_conflicts_name(const Strongroom__V1__IndexStatus *index, struct sr_store *store,
                       struct sr_bytes subject)
{
    for (size_t i = 0; i < index->n_conflicts; i++) {
        if (names_subject(index->conflicts[i], store, subject)) {
            return true;
        }
    }
    return false;
}

void sr_conflicts_forget(Strongroom__V1__IndexStatus *index, struct sr_store *store,
                         struct sr_bytes subject)
{
    size_t kept = 0;
    for (size_t i = 0; i < index->n_conflicts; i++) {
        if (names_subject(index->conflicts[i], store, subject)) {
            sr_message_free(index->conflicts[i]);
        } else {
            index->conflicts[kept++] = index->conflicts[i];
        }
    }
    index->n_conflicts = kept;
}
