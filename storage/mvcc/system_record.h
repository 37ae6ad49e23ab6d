/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines system records: replicated state other than keys, such as the membership. Each has a row
 * in the type table (storage/state/system_records.c), through which it is loaded, flushed, hashed,
 * and copied to snapshots. A new system record thus needs an ID, one file, and one row (decision
 * 0042).
 *
 *    a command ──► sr_system_record_install ──► current ──publish──► published, which readers see
 *                                         └───freeze──► memtable ──flush──► durable, in LMDB
 *
 *    meta: name of the record -> the packed record, encrypted; absent: there is none yet
 *          name of its secret, if it has one -> the secret, encrypted
 *
 * Versions are immutable and reference-counted. The packed record is hashed and shown to operators;
 * confidential data belongs in the record's secret, which is kept in secret memory.
 *
 * The apply thread, readers, and the flush thread are each at a different log entry, so each
 * holds its own version. Records are not stored under reserved keys, because ranges and
 * compaction would have to skip those, and a backup could not exclude one.
 */
#ifndef SR_STORAGE_MVCC_SYSTEM_RECORD_H
#define SR_STORAGE_MVCC_SYSTEM_RECORD_H

#include <lmdb.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "proto/shared.h"

struct sr_decryptor;
struct sr_dictionaries;
struct sr_hidden_set;
struct sr_hold_set;
struct sr_statehash;
struct sr_store;

/* Snapshots store the records in this order, and the consistency check hashes them in it, so
 * existing IDs must not be reordered. */
enum sr_system_record_id {
    SR_SYSTEM_MEMBERSHIP,   /* storage/state/cluster/membership.c */
    SR_SYSTEM_CATALOG,      /* storage/state/backup/catalog.c */
    SR_SYSTEM_USERS,        /* storage/state/users/users_state.c */
    SR_SYSTEM_SESSIONS,     /* storage/state/users/sessions_command.c */
    SR_SYSTEM_AUDIT,        /* storage/state/audit/audit_state.c */
    SR_SYSTEM_ERASURE,      /* storage/state/subject/erasure_state.c */
    SR_SYSTEM_POLICY,       /* storage/state/policy/policy_state.c */
    SR_SYSTEM_DICTIONARIES, /* storage/state/values/dictionaries.c */
    SR_SYSTEM_RECORDS
};

/* The secret of a system record, shared by all versions that have the same one. A flush thus sees
 * from the pointer that LMDB already has it. */
struct sr_system_record_secret {
    atomic_uint references;
    size_t size;
    uint8_t bytes[];
};

/* What the check of a record's type computes once, for commands and metrics that need it often. A
 * record sets only the fields of its own type. */
struct sr_system_record_cache {
    unsigned alarms;        /* membership: SR_ALARM_*, for this member */
    unsigned feature_level; /* membership: see sr_cluster_feature_level */
    bool is_auth_enabled;   /* users */
    bool is_audit_enabled;  /* audit */
    /* audit: another cluster wrote this version, so the restore has yet to be recorded in the audit
     * log. */
    bool is_audit_restored;
    unsigned erasures_pending; /* erasure: those that are not complete */
    unsigned erasures_locked;  /* erasure: the pending ones that wait for a lock */
    unsigned erasure_problems; /* erasure: the targets that report an error */
    uint64_t policy_version;   /* policy */
};

/* One version of a system record. The packed bytes are hashed and stored. The message and the
 * derived fields spare each reader from unpacking its own copy. */
struct sr_system_record {
    atomic_uint references;
    uint64_t epoch; /* the number of changes so far */
    struct sr_system_record_cache cached;
    struct sr_system_record_secret *secret; /* a reference; NULL: there is none */
    /* Of the dictionary state, in the order of its message (compression.h); owned. */
    struct sr_dictionaries *dictionaries;
    struct sr_hidden_set *hidden; /* of the erasure state (hidden.h); a reference */
    struct sr_hold_set *holds;    /* of the policy state (hold_set.h); a reference */
    const void *message;          /* shared (proto/shared.h); NULL if the type has no descriptor */
    size_t size;
    uint8_t packed[];
};

struct sr_system_record_type {
    const char *name;        /* of its value in `meta` */
    const char *secret_name; /* likewise; NULL: it has no secret */
    /* The exact size of the secret, or 0. Snapshots do not store it. */
    size_t secret_bytes;
    /* The type of its message. NULL: each reader unpacks its own copy, as for users and
     * sessions. */
    const ProtobufCMessageDescriptor *descriptor;
    /* The message that stands in until the first version, for a type whose readers expect a nested
     * message to be present. NULL: an empty one. */
    const ProtobufCMessage *initial;
    /* Marks the snapshots that have this record, so that a version which does not know it rejects
     * them instead of losing it. 0: all snapshots have it. */
    uint32_t snapshot_flag;
    /* Backups exclude the record, because a restored cluster must not inherit it. For example, a
     * restore brings back the users, but not their sessions. */
    bool is_cluster_local;
    /* The byte that distinguishes its changes from those of other records in the state hash. It
     * must never change, or members of different versions would compute different hashes. */
    uint8_t event;
    /* Validates @record, which comes from disk, a snapshot, or a command, and sets its message,
     * epoch, and cached fields. SR_CORRUPT if it is invalid or does not match its secret. */
    int (*check)(const struct sr_store *store, struct sr_system_record *record, struct sr_err *err);
    /* Optional. Called while a store opens, directly after this record is loaded. Records with
     * higher IDs are not loaded yet. The backup catalog uses it to hold back compaction until the
     * backup jobs have started. */
    void (*loaded)(struct sr_store *store, const struct sr_system_record *record);
    /* Optional. Called under the store's mutex when @record becomes visible to readers. It updates
     * what other threads read without the mutex, such as the alarms and gauges. */
    void (*published)(struct sr_store *store, const struct sr_system_record *record);
};

/* ---- One version, any thread ---- */

/* Creates a version from a copy of @packed, and takes ownership of the reference @secret (may be
 * NULL). The epoch and cached fields are 0. */
struct sr_system_record *sr_system_record_new(struct sr_bytes packed,
                                              struct sr_system_record_secret *secret);
/* Sets and returns the message of the new version @record. NULL: it is malformed. */
const void *sr_system_record_unpack(struct sr_system_record *record,
                                    const ProtobufCMessageDescriptor *descriptor);
struct sr_system_record *sr_system_record_ref(struct sr_system_record *record); /* accepts NULL */
void sr_system_record_unref(struct sr_system_record *record);                   /* accepts NULL */
SR_DEFINE_AUTO_PTR(sr_system_record_unref, struct sr_system_record *);

/* Secrets are reference-counted like versions. A new one has one reference. */
struct sr_system_record_secret *sr_system_record_secret_new(struct sr_bytes secret); /* copied */
struct sr_system_record_secret *sr_system_record_secret_ref(struct sr_system_record_secret *secret);
void sr_system_record_secret_unref(
    struct sr_system_record_secret *secret); /* the last one wipes it; accepts NULL */

/* ---- In a store ---- */

/* Any thread: a number that grows whenever readers get a new version of any record. It takes no
 * lock. */
uint64_t sr_system_records_epoch(const struct sr_store *store);

/* Any thread: a reference to the version that readers see. NULL: there is none. Unlike the
 * functions below, it gives access to the packed bytes, the secret, and the derived fields. */
struct sr_system_record *sr_system_record_published(struct sr_store *store,
                                                    enum sr_system_record_id id);

/* These return a reference to a shared message (proto/shared.h), never NULL. Before the first
 * version, that is the type's initial message, which has epoch 0. The type must have a
 * descriptor. */

/* Any thread: the message that readers see. */
const void *sr_system_record_message(struct sr_store *store, enum sr_system_record_id id);
/* The same, for a caller that holds the store's mutex. It can then read other published state of
 * the same log entry. */
const void *sr_system_record_message_locked(const struct sr_store *store,
                                            enum sr_system_record_id id);
/* Apply thread: the message after the last command. Commands must use this one, because the
 * published message lacks the earlier commands of their batch. */
const void *sr_system_record_current(const struct sr_store *store, enum sr_system_record_id id);
/* Apply thread: a copy of that message, which the caller may edit. */
void *sr_system_record_copy(const struct sr_store *store, enum sr_system_record_id id);

/* Apply thread: make @next the current version and add it to the state hash. Takes over the
 * reference, even on failure. After SR_CRYPTO, @next is installed but not hashed, so the batch must
 * not be published. @next must have passed its type's check, and have a higher epoch than the
 * current version, because readers detect a change by the epoch. */
int sr_system_record_install(struct sr_store *store, struct sr_statehash *hash,
                             enum sr_system_record_id id, struct sr_system_record *next,
                             struct sr_err *err);

/* Stores the record and secret from a snapshot. An empty @packed means that the record does not
 * exist yet. SR_CORRUPT. The state hash stays unchanged, because that of the snapshot already
 * covers the record. */
int sr_system_record_import(struct sr_store *store, enum sr_system_record_id id,
                            struct sr_bytes packed, struct sr_bytes secret, struct sr_err *err);
/* For snapshots: append the record that @txn sees to @ret_packed, and its secret to @ret_secret,
 * which the caller wipes. If there is no record, both stay unchanged. The published version would
 * not do, because it can be newer than the keys that the snapshot reads from LMDB. */
int sr_system_record_read(const struct sr_system_record_type *type, struct sr_decryptor *decryptor,
                          MDB_txn *txn, struct sr_buf *ret_packed, struct sr_buf *ret_secret,
                          struct sr_err *err);

/* ---- All system records, for the store ---- */

/* Loads the system records from LMDB when the store opens. */
int sr_system_records_load(struct sr_store *store, MDB_txn *txn, struct sr_err *err);
/* Let readers see the current versions. The caller holds the mutex. */
void sr_system_records_publish(struct sr_store *store);
/* Flush thread: write the versions in @records that LMDB does not have yet. */
int sr_system_records_write(struct sr_store *store, MDB_txn *txn,
                            struct sr_system_record *const records[SR_SYSTEM_RECORDS],
                            struct sr_err *err);
/* Take a reference to each of @from. A frozen memtable thus keeps the versions of its last log
 * entry for the flush, while apply installs newer ones. */
void sr_system_records_ref(struct sr_system_record *const from[SR_SYSTEM_RECORDS],
                           struct sr_system_record *ret[SR_SYSTEM_RECORDS]);
/* Release the references and set them to NULL. */
void sr_system_records_unref(struct sr_system_record *records[SR_SYSTEM_RECORDS]);

#endif
