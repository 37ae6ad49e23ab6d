/* SPDX-License-Identifier: Apache-2.0
 *
 * A memtable: the newest versions, in memory. The apply thread fills it. Then it is frozen and
 * written to LMDB in one transaction.
 *
 * A hash table finds a key, and a tree has the keys in order. Each key has its versions in a list,
 * newest first. There is one writer. An entry never changes and is never removed, so readers see it
 * completely or not at all. Only the tree has a lock. The memory is kept out of core dumps, and is
 * wiped when the last reference is released.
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

/* Summarizes the control rows (storage/mvcc/control/control_table.h). */
struct sr_control_head {
    uint64_t index;   /* of the last log entry that has changed one; 0: there is no row */
    int64_t revision; /* no row has a later one */
};

/* The state at one applied index, except the keys. */
struct sr_state {
    uint64_t applied_index;
    uint64_t term; /* of the entry at the applied index; 0: none yet */
    int64_t revision;
    int64_t compact_revision; /* -1: never compacted */
    struct sr_timeline timeline;
    uint8_t hash[32];
    uint64_t configuration_index; /* of the last configuration entry; 0: none yet */
    uint16_t configuration_size;
    uint8_t configuration[SR_CONFIGURATION_BYTES_MAX];
    struct sr_audit_span audit; /* zeros: there is no entry */
    struct sr_subjects_point subjects;
    struct sr_request_clock requests;
    uint64_t leases_granted; /* number of the last lease granted; 0: none */
    struct sr_control_head control;
};

struct sr_dedup_entry;  /* storage/mvcc/dedup/request_ids.h */
struct sr_lease_change; /* storage/mvcc/lease/lease_table.h */
struct sr_memtable_index;
struct sr_memtable_slot;

#define SR_ENTRY_COUNTS ((size_t)2 * SR_INDEXES_MAX + 1) /* the last is sr_entries_erased_ms */

struct sr_memtable {
    atomic_uint references;
    struct sr_memtable_index *index;
    int64_t after; /* holds all events after this revision, up to the next table's; set before the
                      table is published */
    atomic_size_t entries;
    atomic_size_t bytes; /* of the arenas */

    /* The deduplication entries to flush with this table. Owned by the apply thread until the
     * freeze, then by the flush thread, which passes them to sr_requests_write and
     * sr_requests_release. */
    struct sr_dedup_entry *dedup; /* oldest first */
    struct sr_dedup_entry *dedup_last;
    size_t dedup_bytes; /* counted towards memtable_bytes_max */

    /* Lease changes, oldest first. Owned in the same way. */
    struct sr_lease_change *leases;
    struct sr_lease_change *leases_last;
    size_t leases_bytes; /* counted likewise */
    struct sr_memtable_leases by_lease;

    /* A list of changed control rows, oldest first. Owned and counted in the same way. */
    struct sr_buf control_rows;

    /* Blocks of the audit log, oldest first (audit_table.c). Readers follow the links. */
    _Atomic(struct sr_audit_row *) audit;
    struct sr_audit_row *audit_last;
    struct sr_plain_arena audit_arena;
    size_t audit_bytes; /* counted likewise */

    /* Index entries and their lists (entries.h), with sequence numbers as their revisions. */
    _Atomic(struct sr_memtable *) entry_rows; /* owned; NULL: there are none */
    int64_t entry_sequence;                   /* of the last one */
    size_t entry_bytes;                       /* counted likewise */
    uint64_t entry_counts[SR_ENTRY_COUNTS];   /* set by the freeze */

    /* Estimates of what a flush will add to the database (storage/state/usage.h). */
    size_t version_bytes; /* apply thread */
    _Atomic int64_t charged_bytes;
    _Atomic int64_t charged_audit_bytes; /* a part of those */

    struct sr_state state;                                      /* set by the freeze */
    struct sr_system_record *system_records[SR_SYSTEM_RECORDS]; /* likewise: references */
};

/* One version. Once readers can reach it, only log_next changes, and only once. */
struct sr_memtable_entry {
    struct sr_version version;
    const uint8_t *key;
    uint32_t key_size;
    uint32_t jump_length;                  /* distance to @jump, in versions */
    const struct sr_memtable_entry *older; /* of its key; NULL: none */
    const struct sr_memtable_entry *jump;  /* to a still older one, for searches; NULL: none */
    /* Header-only entries omit the fields below. */
    const uint8_t *value;
    _Atomic(struct sr_memtable_entry *) log_next; /* see sr_memtable_log_next */
    struct sr_memtable_entry *lease_next; /* an older one of the same lease: memtable_leases.h */
    int64_t lease_before; /* lease this version detached the key from; 0: none; flush thread only */
};

#define SR_MEMTABLE_CURSOR_KEYS 32

/* A position in key order. It may miss keys added after the seek. A zeroed cursor is exhausted. */
struct sr_memtable_cursor {
    const struct sr_memtable *memtable;
    size_t at;
    size_t count; /* 0: at the end */
    const struct sr_memtable_slot *keys[SR_MEMTABLE_CURSOR_KEYS];
};

/* Creates a memtable. @hash_key seeds the key hash, so that clients cannot force collisions. */
struct sr_memtable *sr_memtable_new(const uint8_t hash_key[16]);
void sr_memtable_ref(struct sr_memtable *memtable);
void sr_memtable_unref(struct sr_memtable *memtable); /* any thread; accepts NULL */

/* Add a version. Only one thread may write, and versions come in ascending order of (mod_revision,
 * sub). */
void sr_memtable_add(struct sr_memtable *memtable, struct sr_bytes key, struct sr_bytes value,
                     const struct sr_version *version);
/* Records that the last added version detached its key from @lease. */
void sr_memtable_detach(struct sr_memtable *memtable, int64_t lease);
/* As sr_memtable_add, but without the value. A table of such headers has no log. */
void sr_memtable_add_header(struct sr_memtable *memtable, struct sr_bytes key,
                            const struct sr_version *version);
/* The same for all entries of @from, which has the same hash key. It must be frozen, and newer than
 * everything in @memtable. */
void sr_memtable_add_headers(struct sr_memtable *memtable, const struct sr_memtable *from);

/* The newest entry of @key at or below @revision, tombstones included; NULL if none. */
const struct sr_memtable_entry *sr_memtable_get(const struct sr_memtable *memtable,
                                                struct sr_bytes key, int64_t revision);
/* The same for the first of @count tables that has one. They share a hash key, and may be NULL. */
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
/* The first entry at or after (@revision, @sub), in that order. NULL: there is none yet. It is
 * found quickly if it is one of the last. */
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

#endif
