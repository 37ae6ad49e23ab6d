/* SPDX-License-Identifier: Apache-2.0
 *
 * Audit entries of the commands that create a cluster's first state: restore, recover, and import.
 * They write the entries before any node runs, so other members receive them in a snapshot. Call
 * these on the only thread that uses the store. They block.
 *
 * The last two only append entries, so a promotion also calls them in apply.
 */
#ifndef SR_STORAGE_STATE_AUDIT_AUDIT_OFFLINE_H
#define SR_STORAGE_STATE_AUDIT_AUDIT_OFFLINE_H

#include "storage/mvcc/store.h"

/* The command that creates the state, and the account that runs it. */
struct sr_audit_origin {
    const char *operation; /* "restore" or "import"; NULL: nothing is recorded */
    char actor[256];
    char host[256];
    char detail[256]; /* name=value, separated by spaces */
    uint64_t time_ms;
    bool starts_log; /* start an audit log if the state has none */
};

/* Flushes changes that were made without advancing the applied index. Fails as sr_store_flush. */
int sr_store_flush_offline(struct sr_store *store, struct sr_err *err);
/* The same, but only if the memtable is full. SR_NO_SPACE: the disk has reached its reserve. */
int sr_store_flush_if_full(struct sr_store *store, struct sr_err *err);
/* Skips to the first revision of a cluster that is created at @time_ms, and flushes. The skipped
 * revisions count as compacted (decision 0089). */
int sr_store_skip_offline(struct sr_store *store, uint64_t time_ms, struct sr_err *err);

/* Record that @origin wrote all keys, and flush the store. Does nothing if that is recorded
 * already. Fails as sr_store_flush does. */
int sr_audit_record_origin(struct sr_store *store, const struct sr_audit_origin *origin,
                           struct sr_err *err);

/* Then record that it deleted @keys (storage/audit/key_list.h) because of @cause. Does nothing
 * without keys or without an audit log. The caller flushes. SR_CRYPTO. */
int sr_audit_record_deletion(struct sr_store *store, const struct sr_audit_origin *origin,
                             const char *cause, struct sr_bytes keys, struct sr_err *err);

/* Then record that it has made the change @detail (name=value) about @keys, because another source
 * has it. Does nothing without an audit log. The caller flushes. SR_CRYPTO. */
int sr_audit_record_merge(struct sr_store *store, const struct sr_audit_origin *origin,
                          const struct sr_buf *detail, struct sr_bytes keys, struct sr_err *err);

#endif
