/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the internals of a store, and which thread may use them:
 *
 *    apply thread   apply, active, writer, system_records, requests (deduplication)
 *    flush thread   lmdb.session, compaction, index_buffer, durable_records
 *    mutex          published, durable, the pointers to the four memtables, views, failure
 *
 * The apply thread updates `apply` during a batch and then calls sr_store_publish, which copies it
 * to `published`, the state that new views see.
 *
 * The memtable pointers change only under the mutex. `active` belongs to the apply thread, and the
 * two in `index_buffer` to the flush thread; the owner may read its pointer without the mutex.
 * `frozen` is set by the apply thread and cleared by the flush thread.
 *
 * The four memtables are the stages of a version on its way into LMDB. It is added to `active`,
 * which becomes `frozen` while its records are flushed. Its header then waits in the two tables
 * of the index buffer until LMDB's index has it. A view, which is a read snapshot, searches all
 * four and then LMDB. `durable` is the state that LMDB has, and that a restart would begin with.
 */
#ifndef SR_STORAGE_MVCC_STORE_INTERNAL_H
#define SR_STORAGE_MVCC_STORE_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>

#include "proto/policy.pb-c.h"
#include "storage/erasure/subject_cipher.h"
#include "storage/mvcc/compression.h"
#include "storage/mvcc/erasure/subject_file.h"
#include "storage/mvcc/gaps.h"
#include "storage/mvcc/lmdb/index_buffer.h"
#include "storage/mvcc/lmdb/lmdb.h"
#include "storage/mvcc/memtable/memtable.h"
#include "storage/mvcc/mvcc.h"

struct sr_requests;      /* storage/mvcc/dedup/request_ids.h */
struct sr_leases;        /* storage/mvcc/lease/lease_table.h */
struct sr_count_index;   /* storage/mvcc/count/count_index.h */
struct sr_idx_key;       /* storage/mvcc/lmdb/record.h */
struct sr_apply_context; /* storage/state/apply.c */

/* The next event that a walk through the table `log` processes. */
struct sr_log_cursor {
    int64_t revision;
    uint32_t sub;
};

/* How far compaction has removed old versions from LMDB. This is local to a node, and lags
 * behind the replicated compact revision. The cursor is rewound when retained history is
 * released; `rewound_from` then still shows an incremental backup which revisions may be
 * incomplete. */
struct sr_compaction {
    int64_t target; /* remove versions that are replaced at this revision; -1: none yet */
    struct sr_log_cursor cursor; /* above target: done */
    int64_t rewound_from;        /* the last revision that it had processed before any rewind */
    uint64_t batches; /* so far; a batch can remove versions without changing the other fields */
    /* A second walk carries out purges, which must not wait for the target to reach them. */
    struct sr_log_cursor purge_cursor; /* above the state's purge_revision: done */
    int64_t purged_before;             /* purges have removed no version from this revision on */
};

/* While a pin is held, no version, request ID, or audit block is removed from LMDB (pin.c). It is
 * embedded in its owner. It lets a snapshot or backup read one state through many short views. */
struct sr_pin {
    struct sr_pin *next;
    uint64_t since_ns; /* its start, plus the time that sr_pin_extend has added */
    /* The last pruned audit entry at its start. It shows how much pruning the pin holds back, and
     * thus whether expiring it would help a full database. */
    uint64_t audit_base;
    /* The owner was too slow, or kept a full database from shrinking. The pin then protects
     * nothing, so that it cannot fill the disk, and the owner must start again. */
    bool expired;
};

struct sr_store {
    struct sr_store *self;           /* lets functions with a const store lock the mutex */
    struct sr_store_options options; /* keyring borrowed; dir owned */
    char *dir;
    /* The table of types is passed in, because their checks belong to storage/state, a higher
     * layer. */
    const struct sr_system_record_type *record_types;
    struct sr_lmdb lmdb;
    /* The secret key of the hash tables in memory, so that clients cannot force collisions. */
    uint8_t hash_key[16];

    /* Apply thread. */
    struct sr_state apply; /* the state after the last command applied */
    struct sr_requests *requests;
    struct sr_system_record *system_records[SR_SYSTEM_RECORDS]; /* after the last command applied;
                                                                   NULL: there is none yet */
    struct sr_apply_context *apply_context;                     /* NULL before the first entry */
    struct sr_leases *leases;                                   /* has a mutex of its own */
    struct sr_subjects *subjects;                               /* likewise */
    struct sr_open_requests *open_requests;                     /* likewise */
    struct sr_count_index *counts;                              /* likewise */
    struct sr_shares *shares;                                   /* likewise */
    struct sr_view *writer; /* the view that also sees unpublished changes */
    /* Key intervals that scans of the apply thread skip. Those in the first set have only
     * tombstones. The sets are separate, because a scan may skip tombstones before the compact
     * revision while it must still be charged for later ones. */
    struct sr_gaps deleted_gaps;
    struct sr_gaps compacted_gaps; /* only tombstones before the compact revision */
    /* The applied index of the last freeze. A forced freeze does nothing until that has advanced,
     * so that an idle store does not commit empty memtables. */
    uint64_t frozen_index;
    /* The leader's time in the entry that is being applied; 0: none. Versions get their commit time
     * from it, so that all members store the same one. */
    uint64_t entry_time_ms;
    int64_t notified_revision; /* at the last notification */

    /* Flush thread. */
    struct sr_compaction compaction;
    struct sr_subject_files subject_files;
    /* What LMDB has, so that a flush writes only the records that have changed. */
    struct sr_system_record *durable_records[SR_SYSTEM_RECORDS];
    /* The leaf pages of LMDB's index at the last refresh. The index buffer estimates from this how
     * many pages a batch will dirty. */
    size_t idx_leaves;
    struct sr_decryptor decryptor;
    /* The progress of a snapshot import; empty if none runs. Each flush stores it with the data, so
     * that an interrupted import can resume. */
    struct sr_buf incoming;

    pthread_mutex_t mutex; /* guards what follows; held for a few instructions only */
    struct sr_state published;
    struct sr_state durable;
    struct sr_system_record *published_records[SR_SYSTEM_RECORDS];
    /* The result of the last Check command, which members compare to detect a divergence. */
    struct sr_store_check check;
    struct sr_memtable *active;
    struct sr_memtable *frozen; /* NULL: nothing to flush */
    struct sr_index_buffer index_buffer;
    struct sr_view *idle_views; /* closed, and kept for their transactions and ciphers */
    /* At most SR_VIEWS_MAX, so that some of LMDB's reader slots remain for the store itself. */
    size_t views_open;
    struct sr_pin *pins;
    int64_t removal_target; /* the highest that sr_pin_limit has seen */
    int64_t keep_after;     /* compaction should keep later versions, ... */
    uint64_t keep_ns;       /* ... as requested at this time */
    bool removing;          /* a transaction of the flush thread is removing versions */
    pthread_cond_t removed; /* new pins wait here until `removing` is false */
    struct sr_err failure;  /* status SR_OK: none */
    /* The tasks that copy the state, as bits of enum sr_copy_task. The mutex guards them. */
    struct {
        unsigned granted;
        unsigned waiting;          /* the one that is next */
        uint64_t waiting_until_ms; /* monotonic: when it loses its place */
    } copy_tasks;

    /* Flush thread: the disk space for the database and one copy (usable_size.h), and the monotonic
     * time from which it is measured again. */
    uint64_t capacity_bytes;
    uint64_t capacity_due_ms;

    /* Any thread may read the atomic fields below without the mutex. */
    _Atomic(struct sr_store_notifier *) notifiers;
    /* Whether `failure` is set. It saves taking the mutex while the store is healthy. */
    atomic_bool failed;
    /* The epochs of the published records. Readers check by these whether their copy is current. */
    _Atomic uint64_t record_epochs[SR_SYSTEM_RECORDS];
    atomic_uint alarms; /* SR_ALARM_*, of the published membership */
    atomic_bool has_space;
    atomic_bool has_space_for_reads;
    /* Unlike has_space, this ignores a lack of space for the Raft log alone. It expires the pins
     * that delay compaction, which would not help the Raft log. */
    atomic_bool is_database_full;
    atomic_bool compaction_pending;
    /* The revision up to which versions may have been removed. It is set before the removing
     * transaction commits. A view with an older compact revision may have lost versions, and is
     * reopened. */
    _Atomic int64_t compacting_to;
    /* Likewise, for the markers of purges and a view's purge_revision. */
    _Atomic int64_t purging_to;
    _Atomic int64_t purge_bound;  /* the highest of the purges that were applied since the open */
    _Atomic int64_t compacted_to; /* LMDB has no version that a compaction up to here removes */
    _Atomic uint64_t compaction_batches; /* as of the last flush */
    _Atomic uint64_t quota_bytes;        /* see sr_store_set_quota */
    _Atomic uint64_t audit_budget_bytes; /* see sr_store_set_audit_budget */
    _Atomic int64_t audit_share_bytes;   /* the largest share of one identity in the audit log */
    /* The number of request IDs after the last command. Other threads need it for the shares of
     * clients, and must not read `requests`. */
    _Atomic int64_t request_count;
    /* Index entries find records by a field of their values (entries.h). Each change of one has a
     * sequence number, from 1 at the open, by which a view ignores unpublished changes. */
    struct {
        int64_t applied;          /* apply thread */
        int64_t published;        /* mutex */
        _Atomic int64_t flushing; /* like compacting_to: LMDB may have the changes up to here */
        /* The last flush left entries to delete, to bound its dirty pages, so another one is
         * needed. */
        atomic_bool has_deferred;
        /* The database had entries at some time before the open. Its pages may still hold their
         * remains, so an erasure must set erased_ms even if no index exists now. */
        bool was_used;
        /* The indexed and the skipped records of each index, for the listing of indexes. */
        _Atomic uint64_t counts[SR_ENTRY_COUNTS];
        /* The time of the first erasure whose entries may remain in pages; 0: none. It schedules
         * the rotation of the data key, which removes them. */
        _Atomic uint64_t erased_ms;
    } entries;
    struct sr_store_metrics metrics;
};

/* Apply thread: makes everything applied so far visible to new views, and closes the writer view.
 * @index becomes the applied index. */
void sr_store_publish(struct sr_store *store, uint64_t index);

/* Any thread: fails the store with @err, unless it has already failed. Returns the status of @err.
 * SR_NO_SPACE, SR_LIMIT, and SR_NOT_FOUND are returned without failing the store. They leave memory
 * and disk consistent. */
int sr_store_fail(struct sr_store *store, const struct sr_err *err);

/* ---- implemented in request_ids.c ---- */

/* When the store opens: create store->requests and load it from the table `request`, through the
 * read transaction @txn. */
int sr_requests_load(struct sr_store *store, MDB_txn *txn, struct sr_decryptor *decryptor,
                     struct sr_err *err);
/* Flush thread: writes @list (oldest first, may be NULL) to the `request` table, and @clock to
 * `meta`. With @may_remove, also deletes expired entries. On failure the transaction is aborted,
 * and the call is repeated with the same list. @may_remove is false while a pin is held, because a
 * snapshot may still need those entries. */
int sr_requests_write(struct sr_store *store, MDB_txn *txn, struct sr_dedup_entry *list,
                      const struct sr_request_clock *clock, bool may_remove, struct sr_err *err);
/* Releases @list (may be NULL) once it is on disk or no longer needed. Called once per list, by the
 * flush thread or when the store closes. */
void sr_requests_release(struct sr_dedup_entry *list);
/* Stores a copy of @from, from a snapshot that is being imported. SR_CORRUPT if entries are not
 * numbered consecutively. */
int sr_requests_import(struct sr_store *store, const struct sr_dedup_entry *from,
                       struct sr_err *err);
void sr_requests_free(struct sr_requests *requests); /* at close; accepts NULL */
SR_DEFINE_AUTO_PTR(sr_requests_free, struct sr_requests *);

/* ---- implemented in shares/share_store.c ---- */

/* Load the accounts when the store opens, and write them on the flush thread. */
int sr_shares_load(struct sr_store *store, MDB_txn *txn, struct sr_err *err);
int sr_shares_write(struct sr_store *store, MDB_txn *txn, struct sr_err *err);

/* ---- inside the core ---- */

/* meta.c: sr_state and sr_compaction as value "state" of `meta`. 146 is the size of the integers
 * and the hash. @indexed is the revision up to which LMDB's index is complete; startup rebuilds the
 * index buffer from there. */
#define SR_STATE_BYTES (146 + SR_CONFIGURATION_BYTES_MAX + SR_TIMELINE_BYTES)
void sr_state_init(struct sr_state *state, struct sr_compaction *compaction);
void sr_state_pack(uint8_t out[SR_STATE_BYTES], const struct sr_state *state,
                   const struct sr_compaction *compaction, int64_t indexed);
/* The name of state.requests in `meta`. */
#define SR_REQUEST_CLOCK_NAME "requests"
/* The name of state.leases_granted. It is there only once that is above 0. */
#define SR_LEASES_GRANTED_NAME "leases"
/* Read all of this through @txn, and verify the digest of `meta`. @ret_digests may be NULL. */
int sr_state_read(struct sr_decryptor *decryptor, MDB_txn *txn, struct sr_state *ret_state,
                  struct sr_compaction *ret_compaction, int64_t *ret_indexed,
                  struct sr_table_digests *ret_digests, struct sr_err *err);

/* view.c: the memtables of a view. The newest comes first, because a lookup takes the first
 * match. The last two are those of the index buffer, which have headers but no values. */
enum {
    SR_ACTIVE,
    SR_FROZEN,
    SR_TABLES_WITH_VALUES,
    SR_FILLING = SR_TABLES_WITH_VALUES,
    SR_FLUSHING,
    SR_TABLES
};

struct sr_view {
    struct sr_store *store;
    struct sr_view *next_idle;
    struct sr_memtable *tables[SR_TABLES]; /* the newest first; NULL: there is none */
    struct sr_state state;
    /* The view ignores versions after this revision. It shares the active memtable with apply, and
     * could otherwise see a part of an unfinished revision. */
    int64_t visible;
    int64_t entry_sequence; /* likewise, for index entries */
    MDB_txn *txn;           /* reset while the view is closed */
    MDB_cursor *idx;
    MDB_cursor *log;
    /* The last page of idx whose structure was checked, as its address divided by the page size.
     * Pages do not change within txn, so consecutive rows of one page need only one check. */
    uintptr_t checked_page;
    /* Whether the table `entries` has tombstones in txn, once index/entries.c has searched. */
    enum { SR_TOMBSTONES_UNKNOWN, SR_TOMBSTONES_NONE, SR_TOMBSTONES_SOME } tombstones;
    /* The kernel's read-ahead is off for the database, so scans request their next pages
     * themselves. */
    struct sr_read_ahead idx_ahead;
    /* Whether txn may use the lease tables. They are created on first use, and their handles are
     * invalid in a transaction that began earlier. */
    bool has_leases;
    bool has_audit; /* likewise */
    /* sr_writer_view cannot return an error. If it fails, the status is kept here and the text in
     * `err`, and reads return them. */
    int open_status;
    struct sr_decryptor decryptor;
    struct sr_buf scratch;
    struct sr_subject_cipher *cipher;      /* NULL: none was needed yet */
    struct sr_system_record *dictionaries; /* a reference; NULL: there are none */
    struct sr_system_record *policy;       /* likewise; it defines the indexes */
    struct sr_decompressor decompressor;
    struct sr_system_record *erasure; /* a reference, for hidden.h; NULL: no subject is hidden */
    /* Optional (hidden.h). It detects an erasure between the views of one long read, which could
     * otherwise return half of a person's records. */
    struct sr_read_guard *guard;
    bool shows_hidden; /* set briefly by code that must read hidden records */
    /* Optional. Collects the struct sr_subject of each value in a response, because a response that
     * is stored for retries must not outlive their erasure. */
    struct sr_buf *response_subjects;
    struct sr_err err;
};

/* Make a closed view with its own LMDB transaction. It does not count toward SR_VIEWS_MAX, so
 * clients cannot keep the store from creating one. SR_LIMIT: LMDB has no free reader slot. */
int sr_view_new(struct sr_store *store, struct sr_view **ret, struct sr_err *err);
void sr_view_free(struct sr_view *view); /* closes it; accepts NULL */
/* Open the view on the current state. The writer's view also sees what is not published yet. */
int sr_view_begin(struct sr_view *view, bool writer, struct sr_err *err);
void sr_view_end(struct sr_view *view);
/* An open view always has an active table. */
static inline bool sr_view_is_open(const struct sr_view *view)
{
    return view->tables[SR_ACTIVE] != NULL;
}
/* The newest version of @name at or below @revision in LMDB alone. SR_NOT_FOUND: there is none.
 * Other failures are in view->err. */
int sr_view_search(struct sr_view *view, struct sr_idx_key *name, int64_t revision,
                   struct sr_version *ret_version);
/* Report the failure in view->err to the caller and to the store. */
int sr_view_failed(struct sr_view *view, struct sr_err *err);

/* pin.c: any thread. Waits until no transaction is removing versions. Such a transaction has not
 * seen the pin, so it must end before the owner's first view. SR_LIMIT: SR_SNAPSHOT_READERS_MAX
 * pins exist already. */
int sr_pin_begin(struct sr_store *store, struct sr_pin *pin, struct sr_err *err);
void sr_pin_end(struct sr_store *store, struct sr_pin *pin);
/* Gives the owner of @pin the time to pass on @bytes that it has read. A fixed timeout would limit
 * the size of a database that can be copied. */
void sr_pin_extend(struct sr_store *store, struct sr_pin *pin, size_t bytes);
/* Whether versions may have been removed despite @pin. Call it while a view is open. If the
 * check came first, the pin could expire before the view opens. */
bool sr_pin_is_expired(struct sr_store *store, const struct sr_pin *pin);
/* Flush thread: whether a valid pin exists. Pins that are over a bound expire here. */
bool sr_pin_any_held(struct sr_store *store);
/* Flush thread, around each transaction: whether it may remove versions. New pins then wait for
 * sr_pin_remove_end, which must also follow a failed transaction. */
bool sr_pin_remove_begin(struct sr_store *store);
void sr_pin_remove_end(struct sr_store *store);
/* Flush thread: returns how far a compaction to @target may proceed now, which is less than @target
 * if sr_store_keep_after holds it back. */
int64_t sr_pin_limit(struct sr_store *store, int64_t target);

/* flush.c: writes the entire index buffer to the index. It changes the buffer without the mutex, so
 * it is only for a store that no other thread uses yet: at the open. */
int sr_store_drain_index_buffer(struct sr_store *store, struct sr_err *err);
/* space.c: refreshes the gauges of the disk. A failed flush uses them to distinguish a full disk
 * from a broken one. False: the file system did not report them. */
bool sr_store_measure_disk(struct sr_store *store);

/* compaction.c */
bool sr_compaction_is_pending(const struct sr_compaction *compaction);
/* Whether there is work up to @limit, which is the target or less. */
bool sr_compaction_has_work(const struct sr_compaction *compaction, int64_t limit);
/* Set the target to @target, if that is later than the current one. */
void sr_compaction_set_target(struct sr_compaction *compaction, int64_t target);
/* Returns the last revision of which it has processed an event, also before a rewind. */
int64_t sr_compaction_reached(const struct sr_compaction *compaction);
/* Makes the compaction process the events from @revision on again, if it has passed them. */
void sr_compaction_rewind(struct sr_compaction *compaction, int64_t revision);
/* Process at most @events_max events up to @limit, which is the target or less. @compaction is
 * advanced. Flush thread: sr_pin_remove_begin must have returned true, compacting_to must be the
 * target, and the index must be complete up to @limit. The first two protect pins and opening
 * views. The last is needed because compaction finds older versions through the index. */
int sr_compaction_step(struct sr_store *store, MDB_txn *txn, struct sr_compaction *compaction,
                       const struct sr_system_record *policy, int64_t limit, size_t events_max,
                       struct sr_err *err);
/* Whether a marker of a purge up to @limit may not have been carried out yet. */
bool sr_compaction_has_purges(const struct sr_compaction *compaction, int64_t limit);
/* Like sr_compaction_step, but only removes the values that were purged up to @limit, whatever the
 * target is. purging_to must be at least @limit. */
int sr_compaction_purge_step(struct sr_store *store, MDB_txn *txn, struct sr_compaction *compaction,
                             int64_t limit, size_t events_max, struct sr_err *err);

#endif
