/* SPDX-License-Identifier: Apache-2.0
 *
 * Manages the state that a store's threads share: publishing, freezing the active memtable, and the
 * sticky failure.
 */
#include "storage/mvcc/store.h"

#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/file.h"
#include "proto/file_names.h"
#include "storage/mvcc/count/count_index.h"
#include "storage/mvcc/store_internal.h"

static size_t entries_of(const struct sr_memtable *memtable)
{
    return atomic_load_explicit(&memtable->entries, memory_order_relaxed);
}

/* During a compaction, flushes are slower and wait for its batches. A memtable is then frozen from
 * this size on, which leaves the next one time before it is full. */
#define EARLY_FLUSH_BYTES ((size_t)4 << 20)

static size_t bytes_of(const struct sr_memtable *memtable)
{
    return atomic_load_explicit(&memtable->bytes, memory_order_relaxed);
}

void sr_store_publish(struct sr_store *store, uint64_t index)
{
    sr_check(index >= store->published.applied_index); /* set by this thread alone */
    sr_view_end(store->writer);
    store->apply.applied_index = index;
    if (store->apply.subjects.epoch != store->published.subjects.epoch) {
        sr_count_index_advance(store->counts, store->apply.revision);
    }
    pthread_mutex_lock(&store->mutex);
    store->published = store->apply;
    store->entries.published = store->entries.applied;
    sr_system_records_publish(store);
    pthread_mutex_unlock(&store->mutex);
}

void sr_store_add_notifier(struct sr_store *store, struct sr_store_notifier *notifier)
{
    notifier->next = atomic_load(&store->notifiers);
    while (!atomic_compare_exchange_weak(&store->notifiers, &notifier->next, notifier)) {
    }
}

void sr_store_notify(struct sr_store *store)
{
    if (store->apply.revision == store->notified_revision) {
        return;
    }
    store->notified_revision = store->apply.revision;
    for (struct sr_store_notifier *notifier = atomic_load(&store->notifiers); notifier != NULL;
         notifier = notifier->next) {
        if (atomic_load(&notifier->is_armed) && atomic_exchange(&notifier->is_armed, false)) {
            sr_mailbox_post(notifier->mailbox, &notifier->msg);
        }
    }
}

static bool at_limit(const struct sr_store *store)
{
    const struct sr_memtable *active = store->active;

    return entries_of(active) >= store->options.memtable_entries_max ||
           bytes_of(active) + active->dedup_bytes + active->leases_bytes + active->audit_bytes +
                   active->entry_bytes + active->control_rows.size >=
               store->options.memtable_bytes_max;
}

/* Two threads change the pointer `frozen`, hence the mutex. What it points to is not read here. */
static bool has_frozen(const struct sr_store *store)
{
    bool frozen;

    pthread_mutex_lock(&store->self->mutex);
    frozen = store->frozen != NULL;
    pthread_mutex_unlock(&store->self->mutex);
    return frozen;
}

bool sr_store_is_full(const struct sr_store *store)
{
    return at_limit(store) && has_frozen(store);
}

bool sr_store_freeze(struct sr_store *store, bool force)
{
    struct sr_memtable *active = store->active;
    struct sr_memtable *fresh;

    if (has_frozen(store)) {
        return true;
    }
    force = force || (bytes_of(active) >= EARLY_FLUSH_BYTES && sr_store_compaction_pending(store));
    /* Entries without changes are worth a small transaction too: a later applied index lets the
     * Raft log be released. */
    if (!at_limit(store) && (!force || store->apply.applied_index == store->frozen_index)) {
        return false;
    }
    /* A batch that failed halfway has left changes that must never reach the disk. */
    if (sr_view_is_open(store->writer) || atomic_load(&store->failed)) {
        return false;
    }
    active->state = store->apply;
    for (size_t i = 0; i < SR_ENTRY_COUNTS; i++) {
        active->entry_counts[i] = store->entries.counts[i];
    }
    sr_system_records_ref(store->system_records, active->system_records);
    store->frozen_index = store->apply.applied_index;
    fresh = sr_memtable_new(store->hash_key);
    fresh->after = store->apply.revision;
    pthread_mutex_lock(&store->mutex);
    store->frozen = active;
    store->active = fresh;
    pthread_mutex_unlock(&store->mutex);
    return true;
}

bool sr_store_compaction_pending(const struct sr_store *store)
{
    return atomic_load(&store->compaction_pending);
}

bool sr_store_has_work(const struct sr_store *store)
{
    return sr_store_compaction_pending(store) || sr_index_buffer_is_lagging(store) ||
           store->entries.has_deferred;
}

bool sr_store_has_space(const struct sr_store *store)
{
    return atomic_load(&store->has_space);
}

int sr_store_verify_file(const struct sr_store *store, struct sr_err *err)
{
    mdb_filehandle_t fd = -1;

    sr_check(mdb_env_get_fd(store->lmdb.env, &fd) == MDB_SUCCESS);
    const char *path = SR_PATH(store->dir, SR_FILE_DATABASE);
    return sr_file_verify_open(path, fd, err);
}

const struct sr_store_metrics *sr_store_metrics(const struct sr_store *store)
{
    return &store->metrics;
}

static struct sr_state state_of(const struct sr_store *store, const struct sr_state *which)
{
    struct sr_state state;

    pthread_mutex_lock(&store->self->mutex);
    state = *which;
    pthread_mutex_unlock(&store->self->mutex);
    return state;
}

uint64_t sr_store_applied_index(const struct sr_store *store)
{
    return state_of(store, &store->published).applied_index;
}

uint64_t sr_store_durable_index(const struct sr_store *store)
{
    return state_of(store, &store->durable).applied_index;
}

int64_t sr_store_revision(const struct sr_store *store)
{
    return state_of(store, &store->published).revision;
}

uint64_t sr_store_compaction_batches(const struct sr_store *store)
{
    return atomic_load(&store->compaction_batches);
}

int64_t sr_store_compacted_to(const struct sr_store *store)
{
    return atomic_load(&store->compacted_to);
}

int64_t sr_store_compact_revision(const struct sr_store *store)
{
    return state_of(store, &store->published).compact_revision;
}

void sr_store_state_hash(struct sr_store *store, uint8_t ret_hash[32], int64_t *ret_revision,
                         uint64_t *ret_index)
{
    struct sr_state state = state_of(store, &store->published);

    memcpy(ret_hash, state.hash, sizeof(state.hash));
    *ret_revision = state.revision;
    *ret_index = state.applied_index;
}

void sr_store_point(const struct sr_store *store, struct sr_store_point *ret)
{
    struct sr_state state = state_of(store, &store->published);

    *ret = (struct sr_store_point){
        .index = state.applied_index,
        .term = state.term,
        .configuration_index = state.configuration_index,
        .revision = state.revision,
        .commit_ms = state.timeline.commit_ms,
        .compact_revision = state.compact_revision,
    };
    memcpy(ret->state_hash, state.hash, sizeof(state.hash));
    sr_buf_append(&ret->configuration, state.configuration, state.configuration_size);
}

int sr_store_fail(struct sr_store *store, const struct sr_err *err)
{
    if (err->status == SR_NO_SPACE || err->status == SR_LIMIT || err->status == SR_NOT_FOUND) {
        return err->status;
    }
    pthread_mutex_lock(&store->mutex);
    if (store->failure.status == SR_OK) {
        store->failure = *err;
        atomic_store(&store->failed, true);
    }
    pthread_mutex_unlock(&store->mutex);
    return err->status;
}

int sr_store_fail_if_corrupt(struct sr_store *store, int status, const struct sr_err *err)
{
    return status == SR_CORRUPT || status == SR_IO ? sr_store_fail(store, err) : status;
}

int sr_store_failure(const struct sr_store *store, struct sr_err *err)
{
    int status;

    if (!atomic_load(&store->failed)) {
        return SR_OK;
    }
    pthread_mutex_lock(&store->self->mutex);
    status = store->failure.status;
    if (err != NULL) {
        *err = store->failure;
    }
    pthread_mutex_unlock(&store->self->mutex);
    return status;
}

uint32_t sr_store_oldest_key(const struct sr_store *store)
{
    return store->lmdb.names_data_key_id;
}

uint64_t sr_store_encrypted_count(const struct sr_store *store)
{
    return sr_counter_read(&store->lmdb.encrypted);
}
