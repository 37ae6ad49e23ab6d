/* SPDX-License-Identifier: Apache-2.0
 *
 * Manages the state that a store's threads share. The apply thread executes commands against its
 * private state `apply`, and adds their versions to the active memtable. Its work reaches the
 * other threads in two ways:
 *
 *    1. Publishing copies that state to `published` after a batch. Readers see only that copy,
 *       and so never a part of a revision.
 *    2. Freezing hands the active memtable to the flush thread, which writes it to LMDB and
 *       updates `durable`. At most one memtable is frozen, which bounds the memory.
 *
 * A failure of the store is permanent, because memory and disk may no longer agree. Functions
 * with a const store lock the mutex through its pointer `self`.
 */
#include "storage/mvcc/store.h"

#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/file.h"
#include "proto/file_names.h"
#include "storage/mvcc/control/open_requests.h"
#include "storage/mvcc/count/count_index.h"
#include "storage/mvcc/store_internal.h"

/* Only the apply thread adds to the active memtable, so it reads these counters without
 * ordering. */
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
    /* An open view would keep LMDB from reusing pages while the store is idle. */
    sr_view_end(store->writer);
    store->apply.applied_index = index;
    /* The epoch changes with an erasure, which removes keys from earlier revisions too, as does a
     * purge. Cached key counts must stop serving those revisions before a reader can see either. */
    if (store->apply.subjects.epoch != store->published.subjects.epoch ||
        store->apply.purge_revision != store->published.purge_revision) {
        sr_count_index_advance(store->counts, store->apply.revision);
    }
    pthread_mutex_lock(&store->mutex);
    store->published = store->apply;
    /* Index entries and system records, such as the policy, are published under the same lock, so
     * that a view gets them and the keys as of one log entry. */
    store->entries.published = store->entries.applied;
    sr_system_records_publish(store);
    pthread_mutex_unlock(&store->mutex);
}

void sr_store_add_notifier(struct sr_store *store, struct sr_store_notifier *notifier)
{
    /* Notifiers are only ever added, so the list needs no lock. A failed exchange updates
     * `next`. */
    notifier->next = atomic_load(&store->notifiers);
    while (!atomic_compare_exchange_weak(&store->notifiers, &notifier->next, notifier)) {
    }
}

/* This is separate from publishing, so that the apply thread can dispatch the results of commands
 * before it wakes the watchers. */
void sr_store_notify(struct sr_store *store)
{
    /* An entry that creates no revision has no events for a watcher. */
    if (store->apply.revision == store->notified_revision) {
        return;
    }
    store->notified_revision = store->apply.revision;
    for (struct sr_store_notifier *notifier = atomic_load(&store->notifiers); notifier != NULL;
         notifier = notifier->next) {
        /* The message is embedded in the notifier and must not be queued twice, so posting
         * disarms it. The load avoids an atomic write for a notifier that is not armed. */
        if (atomic_load(&notifier->is_armed) && atomic_exchange(&notifier->is_armed, false)) {
            sr_mailbox_post(notifier->mailbox, &notifier->msg);
        }
    }
}

/* Everything that waits for the flush counts. Audited reads, for example, add no version, and
 * would otherwise take memory without a bound. */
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

/* Apply waits while this is true. A full memtable alone is no reason to wait, because it can be
 * frozen and replaced. */
bool sr_store_is_full(const struct sr_store *store)
{
    return at_limit(store) && has_frozen(store);
}

bool sr_store_freeze(struct sr_store *store, bool force)
{
    struct sr_memtable *active = store->active;
    struct sr_memtable *fresh;

    /* The previous memtable is not written yet, so there is still something to flush. @force is not
     * remembered, so a caller that needs everything on disk must freeze again after that flush. */
    if (has_frozen(store)) {
        return true;
    }
    force = force || (bytes_of(active) >= EARLY_FLUSH_BYTES && sr_store_compaction_pending(store));
    /* Entries without changes are worth a small transaction too: a later applied index lets the
     * Raft log be released. */
    if (!at_limit(store) && (!force || store->apply.applied_index == store->frozen_index)) {
        return false;
    }
    /* A batch that failed halfway has left changes that must never reach the disk. A complete batch
     * is published, which closes the writer's view, so an open view shows an incomplete one. */
    if (sr_view_is_open(store->writer) || atomic_load(&store->failed)) {
        return false;
    }
    /* Apply continues during the flush. The memtable therefore gets its own copy of the state,
     * so that LMDB holds everything as of one log entry. */
    active->state = store->apply;
    for (size_t i = 0; i < SR_ENTRY_COUNTS; i++) {
        active->entry_counts[i] = store->entries.counts[i];
    }
    active->entries_erased_ms = store->entries.erased_ms;
    sr_system_records_ref(store->system_records, active->system_records);
    store->frozen_index = store->apply.applied_index;
    fresh = sr_memtable_new(store->hash_key);
    /* Readers of events use this bound to find the table that has a revision. */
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

/* These tasks are done in bounded batches, and must continue even if no further memtable is frozen.
 * The last one deletes the index entries that a large delete has left behind. */
bool sr_store_has_work(const struct sr_store *store)
{
    return sr_store_compaction_pending(store) || sr_index_buffer_is_lagging(store) ||
           store->entries.has_deferred;
}

bool sr_store_has_space(const struct sr_store *store)
{
    return atomic_load(&store->has_space);
}

bool sr_store_has_space_for_reads(const struct sr_store *store)
{
    return atomic_load(&store->has_space_for_reads);
}

/* Writes to a deleted or replaced file still succeed, but would be lost at the next start. */
int sr_store_verify_file(const struct sr_store *store, struct sr_err *err)
{
    mdb_filehandle_t fd = -1;

    sr_check(mdb_env_get_fd(store->lmdb.env, &fd) == MDB_SUCCESS);
    const char *path = SR_PATH(store->dir, SR_FILE_DATABASE);
    return sr_file_verify_open(path, fd, err);
}

struct sr_open_requests *sr_store_open_requests(const struct sr_store *store)
{
    return store->open_requests;
}

void sr_store_report_awaiting_erasures(struct sr_store *store, int64_t count)
{
    sr_gauge_set(&store->metrics.erasures_awaiting, count);
}

const struct sr_store_metrics *sr_store_metrics(const struct sr_store *store)
{
    return &store->metrics;
}

/* Copies @which under the mutex, so that all its fields are of the same log entry. */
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

/* A restart applies the entries after this index again, so the Raft log must keep them. */
uint64_t sr_store_durable_index(const struct sr_store *store)
{
    return state_of(store, &store->durable).applied_index;
}

int64_t sr_store_revision(const struct sr_store *store)
{
    return state_of(store, &store->published).revision;
}

/* When retained history is released, compaction goes back and removes versions below a revision
 * that it had already reached. This count reveals such removals too. */
uint64_t sr_store_compaction_batches(const struct sr_store *store)
{
    return atomic_load(&store->compaction_batches);
}

/* The compact revision makes old versions unreadable at once. This one shows how far the flush
 * thread has removed them, which an erasure must wait for. */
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
    /* A full disk, an exhausted limit such as the reader slots, and a missing item leave the store
     * consistent. A flush that ran out of space, for example, keeps its memtable for a retry. */
    if (err->status == SR_NO_SPACE || err->status == SR_LIMIT || err->status == SR_NOT_FOUND) {
        return err->status;
    }
    pthread_mutex_lock(&store->mutex);
    /* Keep the first error, because later ones may only be its consequences. */
    if (store->failure.status == SR_OK) {
        store->failure = *err;
        atomic_store(&store->failed, true);
    }
    pthread_mutex_unlock(&store->mutex);
    return err->status;
}

/* This is for readers whose other errors concern only their request, such as one for audit entries
 * that were pruned. With sr_store_fail, such a request would fail the store. */
int sr_store_fail_if_corrupt(struct sr_store *store, int status, const struct sr_err *err)
{
    return status == SR_CORRUPT || status == SR_IO ? sr_store_fail(store, err) : status;
}

int sr_store_failure(const struct sr_store *store, struct sr_err *err)
{
    int status;

    /* Every new view passes through here. The flag spares it the mutex while the store is
     * healthy. */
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

/* All key names are encrypted with the data key that was active when the store was created, because
 * they must be comparable. */
uint32_t sr_store_oldest_key(const struct sr_store *store)
{
    return store->lmdb.names_data_key_id;
}

uint64_t sr_store_encrypted_count(const struct sr_store *store)
{
    return sr_counter_read(&store->lmdb.encrypted);
}
