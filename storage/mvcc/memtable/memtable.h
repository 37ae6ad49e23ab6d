/* SPDX-License-Identifier: Apache-2.0
 *
 * A memtable: the newest versions, in memory. The apply thread fills it. Then it is frozen and
 * written to LMDB in one transaction.
 *
 * A hash table finds a key, and a tree has the keys in order. Each key has its versions in a list,
 * newest first. There is one writer. An entry's key, header, and value never change, and it is
 * never removed, so readers see it completely or not at all. Only the tree has a lock, because an
 * insertion moves keys within its nodes. Keys and values are plaintext, so their memory is kept out
 * of core dumps, and is wiped when the last reference is released.
 *
 * Applying to memory avoids an LMDB commit for each Raft log entry. A memtable also carries all
 * other changes of the same entries, such as leases and audit blocks, so that one transaction
 * brings LMDB to one applied index. Views hold references, because they may still read a table
 * after its flush.
 *
 * The same structure serves as an ordered map in two other places: for headers that wait for
 * LMDB's index (lmdb/index_buffer.h), and for index entries (index/entries.h).
 */
#ifndef SR_STORAGE_MVCC_MEMTABLE_MEMTABLE_H
#define SR_STORAGE_MVCC_MEMTABLE_MEMTABLE_H

#include <stdatomic.h>

#include "proto/limits.h"
#include "storage/audit/block.h"
#include "storage/erasure/subject_table.h"
#include "storage/mvcc/dedup/request_clock.h"
#include "storage/mvcc/memtable/memtable_leases.h"
#include "storage/mvcc/mvcc.h"
#include "storage/mvcc/system_record.h"
#include "storage/mvcc/timeline.h"

/* Summarizes the control rows (storage/mvcc/control/control_table.h). These are facts, such as
 * users and legal holds, that must survive a takeover by a new cluster. The index shows whether
 * backups have the latest change, and the revision lets an incremental backup skip the table if no
 * row has changed. */
struct sr_control_head {
    uint64_t index;   /* of the last log entry that has changed one; 0: there is no row */
    int64_t revision; /* no row has a later one */
};

/* The state at one applied index, except the keys. It includes the Raft term and configuration,
 * because the log entries that had them may have been released before a restart. */
struct sr_state {
    uint64_t applied_index;
    uint64_t term; /* of the entry at the applied index; 0: none yet */
    int64_t revision;
    int64_t compact_revision; /* -1: never compacted */
    /* The revision of the last marker of a purge; 0: none. It only saves lookups of markers, and is
     * derived from the stored ones. So it can be lower on a member whose snapshot no longer had a
     * compacted marker, and must not affect the result of a command. */
    int64_t purge_revision;
    /* The latest commit time, and the revisions that restores have skipped. */
    struct sr_timeline timeline;
    /* A hash chain over the applied changes, which members compare to detect a divergence. */
    uint8_t hash[32];
    uint64_t configuration_index; /* of the last configuration entry; 0: none yet */
    uint16_t configuration_size;
    uint8_t configuration[SR_CONFIGURATION_BYTES_MAX];
    struct sr_audit_span audit; /* zeros: there is no entry */
    /* How far the table of the subjects' encryption keys has advanced. */
    struct sr_subjects_point subjects;
    /* A replicated clock, so that all members expire a request ID at the same log entry. */
    struct sr_request_clock requests;
    uint64_t leases_granted; /* number of the last lease granted; 0: none */
    struct sr_control_head control;
};

struct sr_dedup_entry;  /* storage/mvcc/dedup/request_ids.h */
struct sr_lease_change; /* storage/mvcc/lease/lease_table.h */
struct sr_memtable_index;
struct sr_memtable_slot;

/* Each index counts its indexed and its skipped records. */
#define SR_ENTRY_COUNTS ((size_t)2 * SR_INDEXES_MAX)

struct sr_memtable {
    atomic_uint references;
    struct sr_memtable_index *index;
    /* The table holds all events after this revision, up to the next table's. A reader of events
     * uses it to choose between the memtables and LMDB. It is set before the table is published. */
    int64_t after;
    atomic_size_t entries;
    atomic_size_t
        bytes; /* of the versions, the tree, and by_lease; keys and authors count per version */

    /* The deduplication entries to flush with this table. Owned by the apply thread until the
     * freeze, then by the flush thread, which passes them to sr_requests_write and
     * sr_requests_release. */
    struct sr_dedup_entry *dedup; /* oldest first */
    struct sr_dedup_entry *dedup_last;
    /* This counts toward memtable_bytes_max, the size that triggers a flush. Commands that add no
     * version could otherwise take memory without a bound. */
    size_t dedup_bytes;

    /* Lease changes, oldest first. Owned in the same way. */
    struct sr_lease_change *leases;
    struct sr_lease_change *leases_last;
    size_t leases_bytes; /* counted likewise */
    /* This lets a revocation find the unflushed keys of its lease without scanning the table. */
    struct sr_memtable_leases by_lease;

    /* A list of changed control rows, oldest first. Owned and counted in the same way. */
    struct sr_buf control_rows;
    /* Those of the rows that views can look up, by their IDs (sr_control_get). Their ends in
     * that list serve as their revisions. Owned and atomic like entry_rows; NULL: there are none.
     */
    _Atomic(struct sr_memtable *) recent_rows;

    /* Blocks of the audit log, oldest first (audit_table.c). Unlike the lists above, this one is
     * read by views while it grows, so its head is atomic, and its memory lasts as long as the
     * table. */
    _Atomic(struct sr_audit_row *) audit;
    struct sr_audit_row *audit_last;
    struct sr_plain_arena audit_arena;
    size_t audit_bytes; /* counted likewise */

    /* Index entries, which find records by a field of their values (entries.h). Sequence numbers
     * serve as their revisions, because building an index changes them without a new revision. The
     * pointer is atomic, because this table is created while views may be reading. */
    _Atomic(struct sr_memtable *) entry_rows; /* owned; NULL: there are none */
    int64_t entry_sequence;                   /* of the last one */
    size_t entry_bytes;                       /* counted likewise */
    uint64_t entry_counts[SR_ENTRY_COUNTS];   /* set by the freeze */
    /* sr_entries_erased_ms at the freeze. It is stored, so that a restart does not forget the
     * rotation of the data key that removes the remains of erased index entries. */
    uint64_t entries_erased_ms;

    /* Estimates of what a flush will add to the database (storage/state/usage.h). Apply charges a
     * client's share by the growth of the first. The other two are added to the measured size of
     * the database, or bytes that are charged but not flushed would look like freed space. */
    size_t version_bytes; /* apply thread */
    _Atomic int64_t charged_bytes;
    _Atomic int64_t charged_audit_bytes; /* a part of those */

    /* The freeze sets these two, because apply continues during the flush, which must store the
     * state as of this table's last log entry. */
    struct sr_state state;
    struct sr_system_record *system_records[SR_SYSTEM_RECORDS]; /* references */
};

/* One version. The last three fields are set after a lookup by key can reach it. So read log_next
 * atomically, lease_next only within the list of a lease, and lease_before only after the
 * freeze. */
struct sr_memtable_entry {
    struct sr_version version;
    const uint8_t *key;
    uint32_t key_size;
    uint32_t jump_length;                  /* distance to @jump, in versions */
    const struct sr_memtable_entry *older; /* of its key; NULL: none */
    /* An older version, or NULL. Jumps let a read of the past find its version in logarithmic time,
     * even if the key has thousands. */
    const struct sr_memtable_entry *jump;
    /* Entries from sr_memtable_add_header(s) are allocated only up to here, to save memory. The
     * fields below must not be accessed in them. */
    const uint8_t *value;
    const uint8_t *author; /* consecutive versions with the same author share these bytes */
    _Atomic(struct sr_memtable_entry *) log_next; /* see sr_memtable_log_next */
    struct sr_memtable_entry *lease_next; /* an older one of the same lease: memtable_leases.h */
    int64_t lease_before; /* lease this version detached the key from; 0: none; flush thread only */
};

/* This is also the capacity of a node of the tree, so that a cursor can hold an entire leaf. */
#define SR_MEMTABLE_CURSOR_KEYS 32

/* A position in key order. It may miss keys added after the seek. A zeroed cursor is exhausted. It
 * copies the keys of one leaf, so that a scan holds the tree's lock only briefly. A view that was
 * open at the seek does not need the missed keys: their versions are too new for it, or are also in
 * another of its tables. */
struct sr_memtable_cursor {
    const struct sr_memtable *memtable;
    size_t at;
    size_t count; /* 0: at the end */
    const struct sr_memtable_slot *keys[SR_MEMTABLE_CURSOR_KEYS];
};

/* Creates a memtable. @hash_key seeds the key hash, so that clients cannot force collisions. The
 * caller gets the only reference. */
struct sr_memtable *sr_memtable_new(const uint8_t hash_key[16]);
void sr_memtable_ref(struct sr_memtable *memtable);
/* Any thread; accepts NULL. This does not release dedup, leases, control_rows, or system_records.
 * The store does that before it drops its own reference, because views do not read them. */
void sr_memtable_unref(struct sr_memtable *memtable);

/* Add a version. Only one thread may write, and versions come in ascending order of
 * (mod_revision, sub). Key, value, and author are copied. Readers can find the version at once, so
 * they must ignore revisions that are not published. */
void sr_memtable_add(struct sr_memtable *memtable, struct sr_bytes key, struct sr_bytes value,
                     struct sr_bytes author, const struct sr_version *version);
/* Records that the last added version detached its key from @lease. The flush needs that to delete
 * the key from LMDB's list for that lease. */
void sr_memtable_detach(struct sr_memtable *memtable, int64_t lease);
/* As sr_memtable_add, but without the value. It is for a version whose value is already in LMDB.
 * Such entries are read only by key, and sr_memtable_log does not find them. */
void sr_memtable_add_header(struct sr_memtable *memtable, struct sr_bytes key,
                            const struct sr_version *version);
/* The same for all entries of @from, which must have the same hash key, because its hashes are
 * reused. It must be frozen, and newer than everything in @memtable. */
void sr_memtable_add_headers(struct sr_memtable *memtable, const struct sr_memtable *from);

/* The newest entry of @key at or below @revision, or NULL. Tombstones are included, or the caller
 * would go on to an older table and find the deleted value. */
const struct sr_memtable_entry *sr_memtable_get(const struct sr_memtable *memtable,
                                                struct sr_bytes key, int64_t revision);
/* The same for the first of @count tables that has one. They share a hash key, and may be NULL.
 * Pass the newest first. With one hash key, @key is hashed only once. */
const struct sr_memtable_entry *sr_memtables_get(struct sr_memtable *const *tables, size_t count,
                                                 struct sr_bytes key, int64_t revision);
/* Put @cursor before the first key at or after @key. With @above, the key must be greater. */
void sr_memtable_seek(struct sr_memtable_cursor *cursor, const struct sr_memtable *memtable,
                      struct sr_bytes key, bool above);
/* Go to the next key that has an entry at or below @revision, and return the newest of those.
 * NULL: there is none. */
const struct sr_memtable_entry *sr_memtable_next(struct sr_memtable_cursor *cursor,
                                                 int64_t revision);
/* The same for the last such key before @key, which is not empty. */
const struct sr_memtable_entry *sr_memtable_before(const struct sr_memtable *memtable,
                                                   struct sr_bytes key, int64_t revision);
/* The first entry at or after (@revision, @sub), in that order. NULL: there is none yet. Watches
 * and the flush read in this order. The search starts at the end, where most watchers are. */
const struct sr_memtable_entry *sr_memtable_log(const struct sr_memtable *memtable,
                                                int64_t revision, uint32_t sub);

/* Returns the next entry in (revision, sub) order. NULL: there is none yet. */
static inline const struct sr_memtable_entry *
sr_memtable_log_next(const struct sr_memtable_entry *entry)
{
    return atomic_load_explicit(&entry->log_next, memory_order_acquire);
}

/* Prefetches the header of @entry, which may be NULL. */
static inline void sr_memtable_prefetch(const struct sr_memtable_entry *entry)
{
    if (entry != NULL) {
        __builtin_prefetch(entry);
        /* The header spans more than one cache line. */
        __builtin_prefetch(&entry->jump);
    }
}

static inline struct sr_bytes sr_memtable_key(const struct sr_memtable_entry *entry)
{
    return (struct sr_bytes){entry->key, entry->key_size};
}

static inline struct sr_bytes sr_memtable_value(const struct sr_memtable_entry *entry)
{
    return (struct sr_bytes){entry->value, entry->version.value_size};
}

static inline struct sr_bytes sr_memtable_author(const struct sr_memtable_entry *entry)
{
    return (struct sr_bytes){entry->author, entry->version.author_size};
}

#endif
