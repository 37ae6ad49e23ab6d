/* SPDX-License-Identifier: Apache-2.0
 *
 * What apply does for the audit log. Only for the apply thread. An error must fail the store.
 */
#ifndef SR_STORAGE_STATE_AUDIT_AUDIT_APPLY_H
#define SR_STORAGE_STATE_AUDIT_AUDIT_APPLY_H

#include "proto/command.h"
#include "storage/audit/block.h"
#include "storage/audit/describe.h"
#include "storage/mvcc/store.h"
#include "storage/mvcc/system_record.h"

/* The facts of the part. */
enum { SR_AUDIT_ENABLED, SR_AUDIT_RESTORED };

/* All zeros at first. */
struct sr_audit_context {
    bool is_enabled; /* before the command */
    bool skip_entry; /* the command gets no entry: it has one already, or changes nothing */
    struct sr_audit_description description; /* of the command; executing it may add to this */
    struct sr_audit_builder builder;
    uint64_t salt_epoch; /* of the record from which @salt_key was copied */
    uint8_t salt_key[SR_AUDIT_SALT_KEY_BYTES];
};

/* ---- audit_apply.c ---- */

/* Call these around each command. The second makes its entry. */
void sr_audit_before(struct sr_store *store);
int sr_audit_after(struct sr_store *store, const Strongroom__Command *command,
                   enum sr_api_error error, struct sr_err *err);

/* The command gets its @first answer again. That is no write, but the answer may have records. */
void sr_audit_duplicate(struct sr_store *store, const struct sr_outcome *first);

/* Add @entry at the current revision. Keys that one entry cannot hold go into further ones. */
int sr_audit_add_entry(struct sr_store *store, struct sr_audit_entry *entry, struct sr_err *err);

/* End the block, if one is begun. No block goes beyond an entry of the Raft log. */
int sr_audit_end_block(struct sr_store *store, struct sr_err *err);

/* ---- audit_state.c ---- */

/* For the part's row. */
int sr_audit_state_check(const struct sr_store *store, struct sr_system_record *system_record,
                         struct sr_err *err);

/* The record's salt key. It is valid until the record changes. */
const uint8_t *sr_audit_salt_key(struct sr_store *store);

/* Execute @command. */
int sr_audit_execute(struct sr_store *store, const Strongroom__V1__AuditChange *command,
                     enum sr_api_error *ret_error, struct sr_err *err);

/* Make the record this cluster's own. It was that of @ret_cluster_id; 0: there was none, and it is
 * created with a random salt key. Not for apply, which must be deterministic. */
int sr_audit_inherit(struct sr_store *store, uint64_t *ret_cluster_id, struct sr_err *err);

#endif
