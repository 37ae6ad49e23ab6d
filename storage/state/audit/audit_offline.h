/* SPDX-License-Identifier: Apache-2.0
 *
 * Audits the operations that create a cluster's first state: restore, recover, and import. They
 * bypass the Raft log, so apply writes no audit entries for them. They write their own before any
 * node runs, and other members receive those in a snapshot.
 *
 * Call these functions on the only thread that uses the store. They block. The last two only append
 * entries, and are deterministic, so a promotion of standbys also calls them in apply.
 */
#ifndef SR_STORAGE_STATE_AUDIT_AUDIT_OFFLINE_H
#define SR_STORAGE_STATE_AUDIT_AUDIT_OFFLINE_H

#include "storage/mvcc/store.h"

/* The command that creates the state, and the account that runs it. */
struct sr_audit_origin {
    /* Such as "restore" or "import". With NULL, nothing is recorded, which a promotion uses while
     * auditing is disabled. */
    const char *operation;
    /* An offline command has no client certificate or address, so the entry has the local account
     * and host instead. */
    char actor[256];
    char host[256];
    char detail[256]; /* name=value, separated by spaces */
    /* The time of the entries, since 1970. The caller supplies it, because apply must not read a
     * clock. */
    uint64_t time_ms;
    /* The cluster whose backups or disk are the source; 0: take it from the audit state. */
    uint64_t from_cluster_id;
    /* Starts an audit log if the state has none. Set it if the new cluster's policy enables
     * auditing. Its log would otherwise begin only when a node runs, and not show where the records
     * came from. */
    bool starts_log;
};

/* Flushes changes that were made without advancing the applied index, which an ordinary flush would
 * take for no change. Fails as sr_store_flush. */
int sr_store_flush_offline(struct sr_store *store, struct sr_err *err);
/* Flushes if a flush of the memtable, which holds the changes in memory, is due. No flush thread
 * runs, so call it regularly to bound the memory of a long load. It does not replace the final
 * sr_store_flush_offline, which also records the position of the table of subject keys.
 * SR_NO_SPACE: the disk has reached its reserve. */
int sr_store_flush_if_full(struct sr_store *store, struct sr_err *err);
/* Skips to the first revision of a cluster that is created at @time_ms, and flushes. The skipped
 * revisions count as compacted (decision 0089). This avoids reusing revisions that the previous
 * cluster has shown to clients. The result is also above @shown_revision, which another source
 * shows, and which must be below INT64_MAX / 2. */
int sr_store_skip_offline(struct sr_store *store, uint64_t time_ms, int64_t shown_revision,
                          struct sr_err *err);

/* Records that @origin wrote all keys, so that a search for any record finds the entry, and flushes
 * the store. Does nothing if that is recorded already, or if the state has no audit log and
 * origin->starts_log is false. Fails as sr_store_flush does. */
int sr_audit_record_origin(struct sr_store *store, const struct sr_audit_origin *origin,
                           struct sr_err *err);

/* Records that @origin has deleted @keys (storage/audit/key_list.h) because of @cause. Does nothing
 * without keys or without an audit log. The caller flushes, because apply must not do so in the
 * middle of a log entry. SR_CRYPTO: hashing failed. A restore repeats the erasures and purges that
 * followed its backup. Without this entry, those records would vanish unexplained. Offline, call
 * sr_audit_record_origin first: it may start the log, and its write of all keys must not appear to
 * follow the deletion. */
int sr_audit_record_deletion(struct sr_store *store, const struct sr_audit_origin *origin,
                             const char *cause, struct sr_bytes keys, struct sr_err *err);

/* Likewise records that @origin has made the change @detail (name=value) about @keys, because
 * another source than the restored one has it. Does nothing without an audit log. The caller
 * flushes. SR_CRYPTO: hashing failed. An example is a grant that was revoked after the backup, for
 * which the restored audit log has no entry. */
int sr_audit_record_merge(struct sr_store *store, const struct sr_audit_origin *origin,
                          const struct sr_buf *detail, struct sr_bytes keys, struct sr_err *err);

#endif
