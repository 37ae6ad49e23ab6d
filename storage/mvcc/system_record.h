/* SPDX-License-Identifier: Apache-2.0
 *
 * The replicated parts: what belongs to the replicated state besides the keys, such as the list of
 * members. Each part is one record and has a row in one table (storage/state/system_records.c). The
 * store, the memtables, flushes, snapshots and the state hash only use that table. So a new part
 * needs one file and one row (docs/decisions/0042-a-table-of-replicated-parts.md).
 *
 *   a command ──► sr_system_record_install ──► making ──publish──► published, which readers see
 *                                        └───freeze──► memtable ──flush──► durable, in LMDB
 *
 *   meta: name of the part -> the packed record, sealed; absent: there is none yet
 *         name of its secret, if it has one -> the secret, sealed
 *
 * A version of a part never changes, and whoever needs it takes a reference. The packed record is
 * hashed and shown to people. What must not appear there is the part's secret, which lives in
 * secret memory.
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

struct sr_decryptor;
struct sr_hidden;
struct sr_statehash;
struct sr_store;

enum sr_system_record_id {
    SR_SYSTEM_MEMBERSHIP,     /* storage/state/cluster/membership.c */
    SR_SYSTEM_CATALOG,        /* storage/state/backup/catalog.c */
    SR_SYSTEM_USERS,          /* storage/state/auth/users_state.c */
    SR_SYSTEM_SESSIONS,       /* storage/state/sessions.c */
    SR_SYSTEM_AUDIT,          /* storage/state/audit/audit_state.c */
    SR_SYSTEM_ERASURE,        /* storage/state/erasure/erasure_state.c */
    SR_SYSTEM_REVISION_TIMES, /* storage/state/kv/revision_times.c */
    SR_SYSTEM_RECORDS
};

/* The secret of a part. Versions with the same secret share it. */
struct sr_system_record_secret {
    atomic_uint references;
    size_t size;
    uint8_t bytes[];
};

#define SR_SYSTEM_CACHED_FIELDS 2

/* One version of a part. */
struct sr_system_record {
    atomic_uint references;
    uint64_t epoch; /* the number of changes so far */
    /* Facts that the row's check has computed once, for those who ask with every command. */
    unsigned cached[SR_SYSTEM_CACHED_FIELDS];
    struct sr_system_record_secret *secret; /* a reference; NULL: there is none */
    struct sr_hidden *hidden; /* of the erasure record (hidden.h); owned; may be NULL */
    size_t size;
    uint8_t packed[];
};

struct sr_system_record_type {
    const char *name;        /* of its value in `meta` */
    const char *secret_name; /* likewise; NULL: it has no secret */
    size_t secret_bytes;
    uint32_t
        snapshot_flag; /* the incompatible feature of snapshots with this part; 0: all have it */
    bool is_cluster_local; /* stays in this cluster: archives do not contain it */
    uint8_t event;         /* the kind byte of its events in the state hash */
    /* Check @record, which comes from a disk, a snapshot or a command, and set its epoch and facts.
     * SR_CORRUPT when it is no valid record, or when the secret is not the record's own. */
    int (*check)(const struct sr_store *store, struct sr_system_record *record, struct sr_err *err);
    /* Called at the end of opening a store that has the part. NULL: nothing to do. */
    void (*loaded)(struct sr_store *store, const struct sr_system_record *record);
    /* Called when readers begin to see @record, under the store's mutex. NULL: nothing to do. */
    void (*published)(struct sr_store *store, const struct sr_system_record *record);
};

/* ---- One version, any thread ---- */

/* Make a version from a copy of @packed. It takes over the reference @secret (NULL: none). Epoch
 * and facts are 0. */
struct sr_system_record *sr_system_record_new(struct sr_bytes packed,
                                              struct sr_system_record_secret *secret);
struct sr_system_record *
sr_system_record_ref(struct sr_system_record *record);        /* one more reference; NULL is fine */
void sr_system_record_unref(struct sr_system_record *record); /* NULL is fine */

struct sr_system_record_secret *sr_system_record_secret_new(struct sr_bytes secret); /* copied */
struct sr_system_record_secret *sr_system_record_secret_ref(struct sr_system_record_secret *secret);
void sr_system_record_secret_unref(
    struct sr_system_record_secret *secret); /* the last one wipes it; NULL is fine */

/* ---- In a store ---- */

/* Any thread: a reference to the version that readers see. NULL: there is none. */
struct sr_system_record *sr_system_record_published(struct sr_store *store,
                                                    enum sr_system_record_id id);

/* Apply thread: make @next the current version and add it to the state hash. Takes over the
 * reference. SR_CRYPTO. */
int sr_system_record_install(struct sr_store *store, struct sr_statehash *hash,
                             enum sr_system_record_id id, struct sr_system_record *next,
                             struct sr_err *err);

/* Store the record and secret from a snapshot. @packed empty: the part does not exist yet.
 * SR_CORRUPT. */
int sr_system_record_import(struct sr_store *store, enum sr_system_record_id id,
                            struct sr_bytes packed, struct sr_bytes secret, struct sr_err *err);
/* For snapshots: append the record that @txn sees to @ret_packed, and its secret to @ret_secret,
 * which the caller wipes. If there is no record, both stay unchanged. */
int sr_system_record_read(const struct sr_system_record_type *type, struct sr_decryptor *decryptor,
                          MDB_txn *txn, struct sr_buf *ret_packed, struct sr_buf *ret_secret,
                          struct sr_err *err);

/* ---- All of them, for the store ---- */

/* When the store opens: load the parts from LMDB. */
int sr_system_records_load(struct sr_store *store, MDB_txn *txn, struct sr_err *err);
/* Let readers see the current versions. The caller holds the mutex. */
void sr_system_records_publish(struct sr_store *store);
/* Flush thread: write the versions in @records that LMDB does not have yet. */
int sr_system_records_write(struct sr_store *store, MDB_txn *txn,
                            struct sr_system_record *const records[SR_SYSTEM_RECORDS],
                            struct sr_err *err);
/* Take a reference to each of @from. */
void sr_system_records_ref(struct sr_system_record *const from[SR_SYSTEM_RECORDS],
                           struct sr_system_record *ret[SR_SYSTEM_RECORDS]);
/* Release the references and set them to NULL. */
void sr_system_records_unref(struct sr_system_record *records[SR_SYSTEM_RECORDS]);

#endif
