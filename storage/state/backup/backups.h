/* SPDX-License-Identifier: Apache-2.0
 *
 * Provides the backup catalog (proto/backup.proto, decision 0018). Any voter may upload a backup to
 * a target, which is a bucket or a directory, so the members need a shared record of what is done.
 * For each target and each kind of backup, full or incremental, a chain records the progress, and a
 * claim names the one member that may upload now. Each full backup has an entry, with the result of
 * its restore test. The backup secret, which signs and encrypts backups, is stored with the
 * catalog.
 *
 * In a running cluster, only Raft commands change the catalog. The state hash covers it, each flush
 * stores it with the applied index, and snapshots contain it. Backups do not.
 *
 * A change is proposed as a Command with a BackupChange. Its outcome is SR_API_NONE, or:
 *    BACKUP_NO_CATALOG    there is no catalog yet; an Init creates it
 *    BACKUP_CLAIMED       another member holds the claim, or has renewed it
 *    BACKUP_CLAIM_LOST    the claim is gone: stop; backups made under it do not count
 *    BACKUP_CATALOG_FULL  too many entries or targets: prune, or remove a target
 *    BACKUP_NOT_FOUND     no such entry or chain
 *    BACKUP_KEY_CHANGED   the key to confirm has been rotated again
 *    BACKUP_INVALID       a field is missing or invalid, or a prune lists the last tested backup
 *    REMAINDER_UNREAD     the target to remove may have a legal hold that this cluster lacks
 *
 * The functions that take a catalog only read it, and may run on any thread. A "store without
 * threads" is one that a restore or a recovery is building, before a node runs on it.
 */
#ifndef SR_STORAGE_STATE_BACKUP_BACKUPS_H
#define SR_STORAGE_STATE_BACKUP_BACKUPS_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/backup.pb-c.h"
#include "proto/shared.h"
#include "storage/encryption/archive_key.h"
#include "storage/mvcc/store.h"

/* Any thread: returns the catalog's epoch, which counts its changes; 0 if there is none yet. It
 * costs one atomic read, so callers use it to test whether a catalog exists. */
uint64_t sr_store_catalog_epoch(const struct sr_store *store);

/* Any thread: returns a reference to the catalog (proto/shared.h), which has no secrets. If there
 * is none yet, it is empty and has epoch 0. */
const Strongroom__BackupCatalog *sr_store_catalog(struct sr_store *store);

/* For a store without threads that has no catalog: creates one with a copy of @secret. A restore or
 * a recovery cannot wait for a leader's Init, because its signed announcement must already name the
 * signing key. The caller flushes. SR_CRYPTO. */
int sr_backup_create_catalog(struct sr_store *store, const struct sr_backup_secret *secret,
                             struct sr_err *err);

struct sr_inherited;
/* Apply thread, or a store without threads: records that this cluster has read or discarded the
 * backups in @added, which a superseded cluster has made. They then no longer block erasures. Their
 * subject keys may be deleted only if the entry also states has_records. @has_missed_sources
 * records that the takeover could not read all of its sources, so the targets must be surveyed for
 * legal holds before anything is erased. Does nothing without a catalog. Fails only if the store
 * fails. */
int sr_backup_inherit(struct sr_store *store, const struct sr_inherited *added,
                      bool has_missed_sources, struct sr_err *err);
/* Apply thread: records that the missing backups of @cluster_id, if any, are given up, and so no
 * longer block erasures. Fails only if the store fails. */
int sr_backup_discard_missing(struct sr_store *store, uint64_t cluster_id, struct sr_err *err);

/* For a store without threads that has a catalog: records that the old cluster has used the targets
 * of @backup, so that an unmounted disk is not mistaken for a new target. The subject keys on it
 * would otherwise count as destroyed. Fails only if the store fails. */
struct sr_config_backup;
int sr_backup_inherit_targets(struct sr_store *store, const struct sr_config_backup *backup,
                              struct sr_err *err);
struct sr_predecessors;
/* For a store without threads that has a catalog, and has skipped ahead: records the backups that
 * the new cluster can continue, if its feature level allows that. Fails only if the store fails. */
int sr_backup_set_predecessors(struct sr_store *store, struct sr_predecessors *predecessors,
                               struct sr_err *err);
struct sr_policy;
/* Apply thread: records which targets are dropped or added again when the policy @to, of @version,
 * replaces @from. A dropped target then gets a last backup. That backup has the new policy, and so
 * leads a restore that knows only the old target to its successors. Fails only if the store
 * fails. */
int sr_backup_follow_policy(struct sr_store *store, const struct sr_policy *from,
                            const struct sr_policy *to, uint64_t version, struct sr_err *err);

/* Apply thread: whether the backups of a superseded cluster may have a legal hold that @store
 * lacks. No erasure or purge may be carried out then. See sr_backup_may_lack_holds in
 * remainder.h. */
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
 * objects signed by another key were there first. The two writers could otherwise overwrite each
 * other's backups. */
uint64_t sr_backup_prefix_id(const Strongroom__BackupCatalog *catalog, const char *target,
                             uint64_t cluster_id);
/* What a target can restore without a gap, for the backup status. It ends at the last incremental
 * backup if those continue a usable full backup, and is otherwise the newest usable full backup
 * alone. */
struct sr_backup_window {
    const Strongroom__BackupEntry *first; /* the full backup that starts the window */
    int64_t until_revision;
    uint64_t from_ms; /* the time of the last change in `first` */
    uint64_t until_ms;
};
/* Finds the window of @target. False: it has no full backup, or each is missing or has failed its
 * restore test. */
bool sr_backup_window(const Strongroom__BackupCatalog *catalog, const char *target,
                      struct sr_backup_window *ret);
/* Whether @public_key is the cluster's current signing key, or a retired one. Other writers can
 * share a target, so the signer, and not the location, shows which backups the cluster may
 * delete. */
bool sr_backup_is_own_signer(const Strongroom__BackupCatalog *catalog,
                             const uint8_t public_key[SR_SIGNING_BYTES]);
/* Whether the archive that starts with @head was encrypted with the cluster's current or a retired
 * wrapping key. See sr_archive_is_wrapped_by. This identifies the archive of an interrupted upload,
 * which has no signed manifest. */
bool sr_backup_is_own_archive(const Strongroom__BackupCatalog *catalog, struct sr_bytes head);
/* Whether @entry was made after the last rotation of the backup secret, so that the cluster can
 * decrypt it and trust its signature alone. Older entries need an operator with a recovery key. */
bool sr_backup_can_decrypt(const Strongroom__BackupCatalog *catalog,
                           const Strongroom__BackupEntry *entry);
/* Returns the revision up to which every target is complete; later changes must still be backed up.
 * Targets that lag the others by more than a day are ignored, so that a failing one does not hold
 * back compaction forever. INT64_MAX: nothing has been backed up yet. */
int64_t sr_backup_uploaded_revision(const Strongroom__BackupCatalog *catalog);
/* Returns the newest entry of @target; with @tested, the newest that passed a restore test. It may
 * be marked as missing at the target. NULL: there is none. */
const Strongroom__BackupEntry *sr_backup_newest(const Strongroom__BackupCatalog *catalog,
                                                const char *target, bool tested);

/* Detects an abandoned claim. A claim has no deadline, because the members' clocks differ. A node
 * has one per watched target and kind. Zero-initialize it. */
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
 * after revision @since. It must continue the backup that it follows, or a restored audit log would
 * have a gap. That is the last incremental backup if it ends at @since, and otherwise the last full
 * one. */
uint64_t sr_backup_audit_since(const Strongroom__BackupCatalog *catalog, const char *target,
                               int64_t since);
/* The last entry of the audit log in the backups at @target. Later ones must stay in the database,
 * or its backups would have a gap. Pass false for @with_incrementals if incremental backups are no
 * longer made. Their chain then never advances, and would keep those entries forever. */
uint64_t sr_backup_audit_until(const Strongroom__BackupCatalog *catalog, const char *target,
                               bool with_incrementals);
/* Whether @sequence is in the part of the incremental @chain that its target should still have:
 * after the pruned backups and the last known loss, and not replaced. Only there is an absent
 * backup a new loss. Not every such number has a backup, because a failed claim uses up its number.
 */
bool sr_backup_is_expected(const Strongroom__BackupChain *chain, uint64_t sequence);
/* Whether @target is known to lack its newest full backup, or an incremental one after that. The
 * newest state then cannot be restored until there is another full backup. */
bool sr_backup_has_unrepaired_loss(const Strongroom__BackupCatalog *catalog, const char *target);
/* Returns the log index up to which a takeover would find all changes of access (control rows) at
 * @target; 0: it has no backup, or it has an unrepaired loss, since incremental backups have
 * only the rows that changed. */
uint64_t sr_backup_witnessed_index(const Strongroom__BackupCatalog *catalog, const char *target);
/* Returns how many backups the current secret has encrypted, at the targets in @catalog. The list
 * of keys shows this to operators. */
uint64_t sr_backup_secret_uses(const Strongroom__BackupCatalog *catalog);

/* Returns what defeats erasure or pruning at @target, with the remedy, as of its last full backup;
 * "" if nothing is known to. The text belongs to @catalog. */
const char *sr_backup_deletion_warning(const Strongroom__BackupCatalog *catalog,
                                       const char *target);

#endif
