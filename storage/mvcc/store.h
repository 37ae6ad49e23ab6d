/* SPDX-License-Identifier: Apache-2.0
 *
 * Stores the replicated state: a map from keys to their versions. New versions go to a memtable and
 * are later flushed to LMDB, where all values are encrypted.
 *
 * A memtable is an ordered table in memory. It exists because an LMDB commit for each Raft log
 * entry would be too slow. Until the flush, only the Raft log makes a change durable. A view is
 * a read snapshot of all three layers:
 *
 *    apply(index, batch) ──► active memtable ──freeze──► frozen memtable ──flush──► LMDB
 *                                   ▲                          ▲                      ▲
 *                                   └──────────── view: newest version wins ──────────┘
 *
 * Threads: one *apply thread* calls sr_store_apply and sr_store_freeze. One *flush thread* calls
 * sr_store_flush. Any thread may open views and read counters. A single thread may also take all
 * roles, as the simulator does. The store does not depend on libuv or Raft.
 * storage/state/state.h opens a store and applies entries to it.
 *
 * Invariants:
 *    1. The same entries in the same order give the same state hash on every node.
 *    2. An entry is applied once: at or below the applied index it is skipped.
 *    3. A view sees only complete revisions, and all revisions up to its own.
 *    4. LMDB always holds the complete state at one applied index, together with that index.
 *    5. After SR_IO, SR_CORRUPT, or SR_CRYPTO the store has failed. It rejects entries, flushes,
 *       and new views, because memory and disk may no longer agree.
 */
#ifndef SR_STORAGE_MVCC_STORE_H
#define SR_STORAGE_MVCC_STORE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/mailbox.h"
#include "base/metrics.h"
#include "proto/api_error.h"
#include "storage/encryption/keyring.h"

struct sr_store;

struct sr_store_options {
    const char *dir; /* must exist; data.mdb and lock.mdb go there */
    const struct sr_keyring *keyring;
    /* The file records both IDs, so that the database of another member is rejected. */
    uint64_t cluster_id;
    uint64_t member_id;
    /* The epochs of the membership and the policy with which this node has joined; 0: unknown. See
     * sr_store_has_applied_join. */
    uint64_t joined_membership_epoch;
    uint64_t joined_policy_epoch;
    /* Rejects an empty database. For a member that has run before, it means lost data, and must not
     * pass for a new store. */
    bool must_exist;
    bool is_read_only; /* the open changes nothing; only reads may follow. Needs must_exist */
    /* The address space that LMDB reserves, which limits the size of the database. 0: 8 TiB (16 GiB
     * under AddressSanitizer), or less if the kernel rejects that. */
    size_t map_bytes;
    /* A memtable is full at either of these limits. Large values, or audited reads, which add no
     * version, would exhaust the memory under a limit on entries alone. */
    size_t memtable_entries_max; /* 0: SR_MEMTABLE_ENTRIES_MAX */
    size_t memtable_bytes_max;   /* 0: SR_MEMTABLE_BYTES_MAX */
    /* Limits the flushed versions that wait for LMDB's index by key, and thus their memory and the
     * time to find them again at startup. 0: SR_INDEX_BUFFER_ENTRIES_MAX. */
    size_t index_buffer_entries_max;
    /* How many request IDs are kept to recognize retries; 0: SR_DEDUP_TIMED_ENTRIES_MAX. It must be
     * the same on all nodes, because it decides whether a command with a new ID is rejected. */
    size_t timed_requests_max;
    /* The newest version of the commands that this node knows; 0: SR_FEATURE_LEVEL. Apply fails if
     * the cluster's level is higher, because this node could otherwise diverge. */
    unsigned feature_level;
    /* sr_store_has_space is false with less free space than this, including free pages of the file.
     * Puts thus stop while deletes and compactions can still be written. */
    uint64_t disk_reserve_bytes;
    /* The node's data directory, which must outlive the store, and raft.log_retention_bytes. The
     * usable size depends on both (usable_size.h). NULL: no running node serves this store. */
    const char *data_dir;
    uint64_t log_retention_bytes;
    /* Checking every page takes about a second per gigabyte. For a file above this size, opening
     * checks only what it needs, and the caller must check the rest later (scrub.h). 0: always
     * check every page. */
    uint64_t check_bytes_max;
};

/* Check that the directory still holds the open database. Errors as for sr_file_verify_open. Any
 * thread that may block. Writes to a deleted or replaced file still succeed, but would be lost
 * at the next start. */
int sr_store_verify_file(const struct sr_store *store, struct sr_err *err);

/* ---- apply thread ---- */

/* The result of one command. */
struct sr_outcome {
    /* These two are copied from the command, so that its proposer can find the waiting call. */
    uint64_t origin;
    uint64_t sequence;
    enum sr_api_error error;
    /* The result is stored under the request ID, so no other attempt can have another. */
    bool is_stored;
    /* It is a transaction that changed no record, usually because a compare failed. If its response
     * is lost, the client must not conclude that its writes took effect. */
    bool wrote_nothing;
    int64_t revision; /* for the response header */
    /* The Raft term of the batch, also for the response header. */
    uint64_t term;
    struct sr_buf body; /* packed response without header; the receiver takes ownership by zeroing
                           it, otherwise it is freed after the call */
};

/* Fires the armed notifiers if the revision has changed since the last call. Call it after
 * dispatching results, which take priority. */
void sr_store_notify(struct sr_store *store);

/* Whether the active memtable is full while the frozen one is still being flushed. The apply
 * thread must then wait for the flush thread. This bounds the memory if writes arrive faster
 * than the disk can take them. */
bool sr_store_is_full(const struct sr_store *store);
/* Freeze the active memtable if it is full, if it is large during a compaction, or if @force is set
 * and an entry was applied since the last freeze. Nothing is frozen while the previous memtable is
 * still being flushed, or after a failure. Returns whether there is something to flush now. A
 * compaction slows flushes down, so freezing early keeps apply from waiting for them. @force
 * advances the durable index of a quiet store, so that its Raft log can be shortened. */
bool sr_store_freeze(struct sr_store *store, bool force);

/* ---- flush thread ---- */

/* Writes one synced LMDB transaction: the frozen memtable, the applied index, a batch of the index
 * buffer, and a batch of any pending compaction. The index buffer has the versions that LMDB's
 * index by key still lacks. If it is full, additional transactions drain it first. Does nothing if
 * there is nothing to write. After SR_NO_SPACE, an unwritten memtable stays frozen, and the caller
 * may retry. Other errors, except SR_LIMIT and SR_NOT_FOUND, fail the store. */
int sr_store_flush(struct sr_store *store, struct sr_err *err);
/* The same, with a compaction batch of @events_max events, which may be 0. Without @with_memtable,
 * it leaves the frozen memtable alone, and writes only if a compaction is pending. The caller can
 * thus time and pace compaction apart from flushes. */
int sr_store_flush_part(struct sr_store *store, bool with_memtable, size_t events_max,
                        struct sr_err *err);
/* Whether compaction, the index buffer, or the deletion of index entries has more work. Each flush
 * does only a bounded batch of these, so call sr_store_flush again even if nothing is frozen. */
bool sr_store_has_work(const struct sr_store *store);
/* Whether compaction has work that it may do now. This is false while a snapshot or backup holds it
 * back, so that the flush thread does not spin. */
bool sr_store_compaction_pending(const struct sr_store *store);

/* ---- any thread ---- */

uint64_t sr_store_applied_index(const struct sr_store *store); /* visible to new views */
/* The applied index in LMDB. The Raft log must keep all later entries, because a restart applies
 * them again. */
uint64_t sr_store_durable_index(const struct sr_store *store);
int64_t sr_store_revision(const struct sr_store *store);
int64_t sr_store_compact_revision(const struct sr_store *store); /* -1: never compacted */
/* The revision up to which compaction has removed old versions from this node's database. It lags
 * behind the compact revision, which makes them unreadable at once but frees no space. */
int64_t sr_store_compacted_to(const struct sr_store *store);
/* Changes whenever compaction may have removed versions, also below that revision. The collection
 * of unused blobs waits for such a change. */
uint64_t sr_store_compaction_batches(const struct sr_store *store);
/* Whether there is space for puts, on the disk or in free pages of the file, and within the quota.
 * The flush thread keeps this up to date. */
bool sr_store_has_space(const struct sr_store *store);
/* The fraction of the available space that puts leave to audited reads. An entry takes about 300
 * bytes, so a disk of 100 GB has space for ten million. */
#define SR_READS_SPACE_DIVISOR 32
/* Like sr_store_has_space, but for the audit entries of reads, which have more space than puts, and
 * no quota. */
bool sr_store_has_space_for_reads(const struct sr_store *store);
/* The oldest data key that the store needs: the one that was active when it was created. It
 * encrypts all key names, which must have one key to be comparable. */
uint32_t sr_store_oldest_key(const struct sr_store *store);
/* Returns the number of values encrypted since the store was opened. It counts toward the uses
 * after which the data key is rotated. */
uint64_t sr_store_encrypted_count(const struct sr_store *store);
/* Set the size budget of the audit log, from the next flush on. 0: half of the usable size. As the
 * log approaches it, old blocks are moved to the backup targets. */
void sr_store_set_audit_budget(struct sr_store *store, uint64_t bytes);
/* Reject puts while more than @bytes are in use, from the next refresh on. 0: no quota. */
void sr_store_set_quota(struct sr_store *store, uint64_t bytes);
/* Measures the database and the disk, as every flush does. Call it if sr_store_has_space must be
 * current before the next flush, as after setting the quota at startup. Flush thread, or before
 * that starts. */
void sr_store_refresh(struct sr_store *store);
/* SR_OK, or the error that the store has failed with. Its text goes to @err. */
int sr_store_failure(const struct sr_store *store, struct sr_err *err);
/* Any thread: fails @store with @err if @status is SR_CORRUPT or SR_IO. Returns @status. It is for
 * readers whose other errors concern only their request, such as one for audit entries that were
 * pruned. */
int sr_store_fail_if_corrupt(struct sr_store *store, int status, const struct sr_err *err);
/* The state hash: a SHA-256 chain over all events since the cluster began. At the same revision and
 * applied index it is the same on all nodes. */
void sr_store_state_hash(struct sr_store *store, uint8_t ret_hash[32], int64_t *ret_revision,
                         uint64_t *ret_index);

/* The store's position in the Raft log. A log that starts after this point needs these values. */
struct sr_store_point {
    uint64_t index;
    uint64_t term; /* of that entry */
    uint64_t configuration_index;
    int64_t revision;
    uint64_t commit_ms; /* of that revision, since 1970 */
    int64_t compact_revision;
    struct sr_buf configuration; /* the caller closes it */
    uint8_t state_hash[32];
};
/* The point that new views see. Index 0: nothing was applied yet. */
void sr_store_point(const struct sr_store *store, struct sr_store_point *ret);

/* The result of a Check command: a hash of the state hash and of all system records, after
 * everything before it in the log. Members compare it to detect a divergence. The state hash alone
 * covers how the system records have changed, but not the versions that are in use now. */
struct sr_store_check {
    uint64_t index; /* of the log entry with the Check; 0: none since the start */
    int64_t revision;
    uint8_t hash[32];
};

/* Makes compaction retain everything after @revision in LMDB. Clients can no longer read these
 * versions, but a backup still has to copy them. Retention stops when disk space runs low, when
 * more than SR_KEEP_REVISIONS_MAX revisions are kept, or when this call is not repeated within
 * SR_KEEP_MS_MAX. A stalled backup thus cannot fill the disk, but each backup must check that its
 * versions still exist. INT64_MAX: keep nothing. Any thread. */
void sr_store_keep_after(struct sr_store *store, int64_t revision);
/* Returns the highest revision up to which a compaction or a purge has tried to remove versions
 * since the store was opened. If sr_store_keep_after names a lower one, that work waits. Any
 * thread. */
int64_t sr_store_removal_target(struct sr_store *store);

/* A one-shot notification of a new revision, posted as @msg to @mailbox. To avoid missing a
 * revision, arm the notifier first and then read the store. It fires only once because the embedded
 * message must not be queued twice. */
struct sr_store_notifier {
    struct sr_store_notifier *next;
    struct sr_mailbox *mailbox;
    struct sr_msg msg;
    atomic_bool is_armed;
};
/* @notifier must stay valid for as long as entries are applied. It cannot be removed, because
 * the apply thread walks the list without a lock. */
void sr_store_add_notifier(struct sr_store *store, struct sr_store_notifier *notifier);
static inline void sr_store_notifier_arm(struct sr_store_notifier *notifier)
{
    atomic_store(&notifier->is_armed, true);
}

struct sr_store_metrics {
    struct sr_histogram apply_duration;  /* per batch */
    struct sr_histogram commit_duration; /* per LMDB transaction */
    struct sr_counter puts;
    struct sr_counter deletes;
    struct sr_counter txns;
    struct sr_counter leases_expired;
    struct sr_counter apply_skipped; /* not a valid command in any version */
    struct sr_counter
        subject_decrypt_failures; /* values that fail to decrypt but were not erased */
    struct sr_counter scrub_bytes;
    struct sr_gauge scrub_percent;     /* of the current pass; 100 if none is running */
    struct sr_gauge scrub_completed_s; /* Unix time of the last completed pass; 0: never */
    struct sr_gauge audit_bytes;       /* of the audit log in LMDB */
    struct sr_gauge audit_enabled;     /* set by sr_audit_update_metrics */
    struct sr_counter erasure_requests;
    struct sr_gauge hidden_subjects;
    struct sr_gauge erasures_awaiting; /* an approval; only the leader counts them */
    struct sr_gauge erasures_pending;
    struct sr_gauge erasures_locked;  /* pending ones that wait for the lock of their keys */
    struct sr_gauge erasure_problems; /* backup targets with a problem */
    struct sr_gauge disk_free_bytes, disk_size_bytes; /* of the file system */
    struct sr_gauge database_bytes;                   /* size of the file */
    struct sr_gauge in_use_bytes;                     /* of these, what is not free */
    struct sr_gauge copy_bytes;                       /* of temporary copies of the state */
    struct sr_gauge usable_bytes;                     /* with more in use, a copy may not fit */
    struct sr_gauge hard_limit_bytes;                 /* with more in use, puts are rejected */
    struct sr_gauge read_limit_bytes;                 /* likewise for audited reads */
    struct sr_gauge audit_budget_bytes;
    struct sr_gauge keys; /* versions outside the memtables; after a crash during an index write,
                             some count twice until rewritten */
};
const struct sr_store_metrics *sr_store_metrics(const struct sr_store *store);
/* Any thread: sets the metric erasures_awaiting to @count. */
void sr_store_report_awaiting_erasures(struct sr_store *store, int64_t count);

#endif
