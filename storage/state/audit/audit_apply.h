/* SPDX-License-Identifier: Apache-2.0
 *
 * Declares the steps with which apply writes the audit log, the replicated hash chain that records
 * which caller did what. Entries are collected in blocks, and each block is one link of the chain.
 *
 * A command runs between sr_audit_before and sr_audit_after, and may describe itself in between. To
 * write an additional entry, it calls sr_audit_after and then sr_audit_next_entry itself.
 *
 * Call these on the apply thread, or offline on the only thread that uses the store.
 * sr_audit_state_check does not use the apply context, and is exempt. Any error must fail the
 * store, because this node's chain would otherwise differ from those of the other members.
 */
#ifndef SR_STORAGE_STATE_AUDIT_AUDIT_APPLY_H
#define SR_STORAGE_STATE_AUDIT_AUDIT_APPLY_H

#include "proto/command.h"
#include "proto/limits.h"
#include "storage/audit/block.h"
#include "storage/audit/describe.h"
#include "storage/mvcc/store.h"
#include "storage/mvcc/system_record.h"

/* What an erasure or a purge destroys. */
struct sr_audit_destruction {
    uint64_t number;      /* of the erasure, from feature level 2 on; 0: no key was destroyed */
    bool awaits_approval; /* the request is only recorded */
    uint64_t records;
    uint64_t retained_until_ms; /* the end of their retention period; 0: they have none */
    bool is_retention_unknown;  /* that is only the latest possible end */
    /* The end of their subject's retain-until date, which replaces the period; 0: it has none. The
     * log outlives an erasure, so it gets only whether that date has passed. */
    uint64_t own_date_ms;
    bool is_continued;        /* an earlier step of this erasure has deleted records */
    uint64_t dropped_actions; /* pending ones that were removed with the subject */
};

/* Adds the detail `records`, and `retained_until` if that is after @now_ms. The compliance report
 * finds early removals by the latter. */
void sr_audit_describe_destruction(struct sr_audit_description *description,
                                   struct sr_audit_destruction destruction, uint64_t now_ms);

/* What apply knows about the current command's entry, and the open block. The settings before the
 * command are kept, because a command that disables auditing still needs its entry, and one that
 * switches authentication must state the previous setting. Zero-initialize before use. */
struct sr_audit_context {
    /* The erasure leaves its counts here, and sr_audit_after adds them to the description. If they
     * were added first, the fields of the command would be omitted. */
    bool has_erasure; /* the command has requested or carried out this erasure */
    struct sr_audit_destruction erasure;
    /* Of the pending action that the command carries out after its grace period; empty: none. */
    char approver[SR_ACTOR_BYTES_MAX + 1];
    bool is_enabled;       /* before the command, or before any of its entries */
    bool is_authenticated; /* authentication was enabled before the current entry */
    bool skip_entry;       /* no entry is written, as for a retry or a step of background work */
    struct sr_audit_description description; /* of the command; executing it may add to this */
    /* The open block. It outlives a command, so that entries share one hash, and omit the fields
     * that repeat those of the previous entry. */
    struct sr_audit_builder builder;
    /* A running upper bound of the entries' space in the audit index. It is never reset, because a
     * caller is charged only the increase during its command. */
    size_t index_bytes;
};

/* ---- audit_apply.c ---- */

/* Call these before and after applying each command. sr_audit_after adds its audit entry, with
 * @error as the outcome. It adds none for routine background work, with skip_entry, or if auditing
 * is disabled at both calls. */
void sr_audit_before(struct sr_store *store);
int sr_audit_after(struct sr_store *store, const Strongroom__Command *command,
                   enum sr_api_error error, struct sr_err *err);

/* Starts another entry of the current command. Unlike sr_audit_before, it remembers that auditing
 * was enabled, so a command that disables it still gets all of its entries. */
void sr_audit_next_entry(struct sr_store *store);

/* Audits a duplicate command that gets its @first result again. That is not a write, but the result
 * may contain records, so the entry lists the keys that @command reads. It covers all branches,
 * because the command does not run again to choose one. An empty result discloses nothing, and gets
 * no entry. */
void sr_audit_duplicate(struct sr_store *store, const Strongroom__Command *command,
                        const struct sr_outcome *first);

/* Adds @entry to the open block at the current revision, even if auditing is disabled. Keys that
 * one entry cannot hold go into further ones, so that a search by key misses none. Overwrites the
 * revision and the keys of @entry. A restore calls this directly, because it has no command from
 * which to derive an entry. */
int sr_audit_add_entry(struct sr_store *store, struct sr_audit_entry *entry, struct sr_err *err);

/* Appends the open block, if any, to the chain. Call it at the end of each Raft log entry. An open
 * block is not part of the state, so a flush would store the changes without their audit
 * entries. */
int sr_audit_end_block(struct sr_store *store, struct sr_err *err);

/* ---- audit_state.c ---- */

/* Validates a version of the audit state, and sets its epoch and cached fields (struct
 * sr_system_record_type). SR_CORRUPT: it is malformed. */
int sr_audit_state_check(const struct sr_store *store, struct sr_system_record *system_record,
                         struct sr_err *err);

/* Sets @ret to the secret from which the next block's salt is derived. The caller wipes it. Without
 * a salt, the published hash of a block could confirm a guess of its entries. SR_CRYPTO. */
int sr_audit_salt_key(struct sr_store *store, uint8_t ret[SR_AUDIT_SALT_KEY_BYTES],
                      struct sr_err *err);

/* Records further entries under @requested, which comes from a valid policy. Call it between
 * sr_audit_before and sr_audit_after: it describes the entry audit.replace, or skips the entry if
 * nothing changes. @random becomes the salt key if there is none yet. @max_staleness_ms is how long
 * a node may still use the previous settings. The entry states it, because reads in that period may
 * be missing from the log. @random must come from the command, so that all members get the same
 * key. */
int sr_audit_set_policy(struct sr_store *store, const Strongroom__V1__AuditPolicy *requested,
                        const uint8_t random[SR_AUDIT_SALT_KEY_BYTES], uint64_t max_staleness_ms,
                        struct sr_err *err);

/* Executes @command, which prunes expired entries, removes those that were moved to the backup
 * targets, adds a key for those, or only carries an event. An invalid or outdated one changes
 * nothing, and is not rejected: members propose removals on their own and can race, so an outdated
 * one is normal. */
int sr_audit_execute(struct sr_store *store, const Strongroom__V1__AuditChange *command,
                     struct sr_err *err);

/* Returns a revision that no entry exceeds which a member has reported as expired, or 0 if no
 * report is pending. */
int64_t sr_audit_expiring_revision(struct sr_store *store);
/* Withdraws that report, if any, so that its entries are examined again (decision 0406). */
int sr_audit_withdraw_expiry(struct sr_store *store, struct sr_err *err);

/* Reassigns the audit state to this cluster, and returns the previous cluster's ID in
 * @ret_cluster_id. If there was no state (0), creates one with a random salt key. Not for apply,
 * which must be deterministic. A restore calls it when it writes its own entry. The new ID shows
 * that this was done, so that the entry is not written twice. */
int sr_audit_inherit(struct sr_store *store, uint64_t *ret_cluster_id, struct sr_err *err);

#endif
