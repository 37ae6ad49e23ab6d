/* SPDX-License-Identifier: Apache-2.0
 *
 * Declares the audit steps of apply. Apply thread only. Any error must fail the store.
 */
#ifndef SR_STORAGE_STATE_AUDIT_AUDIT_APPLY_H
#define SR_STORAGE_STATE_AUDIT_AUDIT_APPLY_H

#include "proto/command.h"
#include "storage/audit/block.h"
#include "storage/audit/describe.h"
#include "storage/mvcc/store.h"
#include "storage/mvcc/system_record.h"

/* Cached fields of the audit state. */
enum { SR_AUDIT_ENABLED, SR_AUDIT_RESTORED };

/* What an erasure or a purge destroys. */
struct sr_audit_destruction {
    uint64_t records;
    uint64_t retained_until_ms; /* the end of their retention period; 0: they have none */
};

/* Adds the detail `records`, and `retained_until` if that is after @now_ms. */
void sr_audit_describe_destruction(struct sr_audit_description *description,
                                   struct sr_audit_destruction destruction, uint64_t now_ms);

/* Zero-initialize before use. */
struct sr_audit_context {
    bool has_erasure; /* the command has requested or carried out this erasure */
    struct sr_audit_destruction erasure;
    bool is_enabled;       /* before the command */
    bool is_authenticated; /* authentication was enabled before the command */
    bool skip_entry;       /* the command gets no entry: it has one already, or changes nothing */
    struct sr_audit_description description; /* of the command; executing it may add to this */
    struct sr_audit_builder builder;
    size_t index_bytes;  /* at most this much indexes the entries so far; for shares */
    uint64_t salt_epoch; /* of the audit state from which @salt_key was copied */
    uint8_t salt_key[SR_AUDIT_SALT_KEY_BYTES];
};

/* ---- audit_apply.c ---- */

/* Call these before and after applying each command. sr_audit_after adds its audit entry. */
void sr_audit_before(struct sr_store *store);
int sr_audit_after(struct sr_store *store, const Strongroom__Command *command,
                   enum sr_api_error error, struct sr_err *err);

/* Audits a duplicate command that gets its @first result again. That is not a write, but the result
 * may contain records, so the entry lists the keys that @command reads in any branch. */
void sr_audit_duplicate(struct sr_store *store, const Strongroom__Command *command,
                        const struct sr_outcome *first);

/* Add @entry at the current revision. Keys that one entry cannot hold go into further ones. */
int sr_audit_add_entry(struct sr_store *store, struct sr_audit_entry *entry, struct sr_err *err);

/* Finishes the current block, if any. A block never spans Raft log entries. */
int sr_audit_end_block(struct sr_store *store, struct sr_err *err);

/* ---- audit_state.c ---- */

/* See struct sr_system_record_type. */
int sr_audit_state_check(const struct sr_store *store, struct sr_system_record *system_record,
                         struct sr_err *err);

/* Returns the salt key, valid until the audit state changes. */
const uint8_t *sr_audit_salt_key(struct sr_store *store);

/* Records further entries under @requested, which comes from a valid policy. Call it between
 * sr_audit_before and sr_audit_after: it describes the entry audit.replace, or skips the entry if
 * nothing changes. @random becomes the salt key if there is none yet. @max_staleness_ms is how long
 * a node may still use the previous settings. */
int sr_audit_set_policy(struct sr_store *store, const Strongroom__V1__AuditPolicy *requested,
                        const uint8_t random[SR_AUDIT_SALT_KEY_BYTES], uint64_t max_staleness_ms,
                        struct sr_err *err);

/* Executes @command. One that is invalid or outdated changes nothing. */
int sr_audit_execute(struct sr_store *store, const Strongroom__V1__AuditChange *command,
                     struct sr_err *err);

/* Reassigns the audit state to this cluster, and returns the previous one in @ret_cluster_id. If
 * there was no state (0), creates one with a random salt key. Not for apply, which must be
 * deterministic. */
int sr_audit_inherit(struct sr_store *store, uint64_t *ret_cluster_id, struct sr_err *err);

#endif
