/* SPDX-License-Identifier: Apache-2.0
 *
 * Provides the backup catalog (proto/backup.proto, decision 0018), which records which member backs
 * up to which target, what has been backed up, and restore test results. It also holds the backup
 * secret.
 *
 * Only Raft commands change the catalog. The state hash covers it, each flush stores it with the
 * applied index, and snapshots contain it. Backups do not.
 *
 * A change is proposed as a Command with a BackupChange. Its outcome is SR_API_NONE, or:
 *    BACKUP_NO_CATALOG    there is no catalog yet; an Init creates it
 *    BACKUP_CLAIMED       another member holds the claim, or has renewed it
 *    BACKUP_CLAIM_LOST    the claim is gone: stop; backups made under it do not count
 *    BACKUP_CATALOG_FULL  too many entries or targets: prune, or remove a target
 *    BACKUP_NOT_FOUND     no such entry
 *    BACKUP_INVALID       a field is missing or invalid
 */
#ifndef SR_STORAGE_STATE_BACKUP_BACKUPS_H
#define SR_STORAGE_STATE_BACKUP_BACKUPS_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/backup.pb-c.h"
#include "proto/shared.h"
#include "storage/encryption/archive_key.h"
#include "storage/mvcc/store.h"

/* Any thread: returns the catalog's epoch; 0 if there is none yet. Costs one atomic read. */
uint64_t sr_store_catalog_epoch(const struct sr_store *store);

/* Any thread: returns a reference to the catalog (proto/shared.h), which has no secrets. If there
 * is none yet, it is empty and has epoch 0. */
const Strongroom__BackupCatalog *sr_store_catalog(struct sr_store *store);

/* For a store without threads that has no catalog: creates one with a copy of @secret. The caller
 * flushes. SR_CRYPTO. */
int sr_backup_create_catalog(struct sr_store *store, const struct sr_backup_secret *secret,
                             struct sr_err *err);

/* Apply thread, or a store without threads: as sr_backup_execute_inherit (remainder.h). Does
 * nothing without a catalog. Fails only if the store fails. */
struct sr_inherited;
int sr_backup_inherit(struct sr_store *store, const struct sr_inherited *added,
                      bool has_missed_sources, struct sr_err *err);

/* For a store without threads that has a catalog: as sr_used_targets_inherit (used_targets.h).
 * Fails only if the store fails. */
struct sr_config_backup;
int sr_backup_inherit_targets(struct sr_store *store, const struct sr_config_backup *backup,
                              struct sr_err *err);
/* Apply thread: records which targets the policy @to, of @version, drops or adds again. Likewise.
 */
struct sr_policy;
int sr_backup_follow_policy(struct sr_store *store, const struct sr_policy *from,
                            const struct sr_policy *to, uint64_t version, struct sr_err *err);

/* Apply thread: sr_backup_may_lack_holds (remainder.h) for the state and the policy of @store. */
bool sr_apply_may_lack_holds(struct sr_store *store);

/* Any thread: copies the backup secret; free it with sr_backup_secret_free. SR_NOT_FOUND, with a
 * text, if there is no catalog yet. */
int sr_store_backup_secret(struct sr_store *store, struct sr_backup_secret **ret,
                           struct sr_err *err);

/* Find a claim, a chain or an entry. The result points into @catalog; NULL: there is none. @kind is
 * an enum sr_archive_kind. */
const Strongroom__BackupClaim *sr_backup_claim(const Strongroom__BackupCatalog *catalog,
                                               const char *target, uint32_t kind);
const Strongroom__BackupChain *sr_backup_chain(const Strongroom__BackupCatalog *catalog,
                                               const char *target, uint32_t kind);
const Strongroom__BackupEntry *sr_backup_entry(const Strongroom__BackupCatalog *catalog,
                                               const char *target, uint64_t sequence);
/* Returns the ID that prefixes the objects at @target: the cluster's own @cluster_id, unless
 * objects signed by another key were there first. */
uint64_t sr_backup_prefix_id(const Strongroom__BackupCatalog *catalog, const char *target,
                             uint64_t cluster_id);
/* What a target can restore without a gap, up to its newest backup. */
struct sr_backup_window {
    const Strongroom__BackupEntry *first; /* the full backup that starts the window */
    int64_t until_revision;
    uint64_t from_ms; /* 0: no time is reliable, because clocks disagreed */
    uint64_t until_ms;
};
/* Find the window of @target. False: nothing can be restored. */
bool sr_backup_window(const Strongroom__BackupCatalog *catalog, const char *target,
                      struct sr_backup_window *ret);
/* Whether @public_key is the cluster's signing key, or was before a member was removed. */
bool sr_backup_is_own_signer(const Strongroom__BackupCatalog *catalog,
                             const uint8_t public_key[SR_SIGNING_BYTES]);
/* Whether the archive that starts with @head was encrypted with the cluster's current or a retired
 * wrapping key. See sr_archive_is_wrapped_by. */
bool sr_backup_is_own_archive(const Strongroom__BackupCatalog *catalog, struct sr_bytes head);
/* Whether @entry was made after the last rotation of the backup secret, so that the cluster can
 * decrypt it and trust its signature alone. Older entries need an operator with a recovery key. */
bool sr_backup_can_decrypt(const Strongroom__BackupCatalog *catalog,
                           const Strongroom__BackupEntry *entry);
/* Returns the revision up to which every target is complete; later changes must still be backed up.
 * Targets that lag the others by more than a day are ignored. INT64_MAX: nothing has been backed up
 * yet. */
int64_t sr_backup_uploaded_revision(const Strongroom__BackupCatalog *catalog);
/* Returns the newest entry of @target; with @tested, the newest that passed a restore test. */
const Strongroom__BackupEntry *sr_backup_newest(const Strongroom__BackupCatalog *catalog,
                                                const char *target, bool tested);

/* Detects an abandoned claim. A node has one per watched target and kind. Zero-initialize it. */
struct sr_backup_watch {
    uint64_t number; /* number and renewals of the claim at the last check */
    uint64_t renewals;
    uint64_t since_ns; /* by the monotonic clock of this node */
};
/* Returns whether @claim (may be NULL) has not been renewed for @ttl_ns at @now_ns. It may then be
 * taken over, and (watch->number, watch->renewals) is the claim to replace. A claim whose member
 * has left the cluster may be taken over immediately; the caller checks that. */
bool sr_backup_watch_check(struct sr_backup_watch *watch, const Strongroom__BackupClaim *claim,
                           uint64_t now_ns, uint64_t ttl_ns);

/* The entry of the audit log after which an incremental backup to @target begins, if it begins
 * after revision @since. */
uint64_t sr_backup_audit_since(const Strongroom__BackupCatalog *catalog, const char *target,
                               int64_t since);
/* The last entry of the audit log in the backups at @target. Later ones must stay in the database,
 * or its backups would have a gap. @with_incrementals: incremental backups are made. */
uint64_t sr_backup_audit_until(const Strongroom__BackupCatalog *catalog, const char *target,
                               bool with_incrementals);
/* Returns the log index up to which @target has witnessed the control rows; 0: it has no backup, or
 * its newest full one is missing. */
uint64_t sr_backup_witnessed_index(const Strongroom__BackupCatalog *catalog, const char *target);
/* Returns how many backups the current secret has encrypted, at the targets in @catalog. */
uint64_t sr_backup_secret_uses(const Strongroom__BackupCatalog *catalog);

#endif
