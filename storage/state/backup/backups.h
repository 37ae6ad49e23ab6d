/* SPDX-License-Identifier: Apache-2.0
 *
 * The backup catalogue: what the cluster knows about its backups (proto/backup.proto, decision
 * 0018). It says which member backs up to which target, what has been backed up, and what a restore
 * test has proven. The archive secret belongs to it.
 *
 * Only commands of the log change the record. The state hash covers it,
 * each flush stores it together with the applied index, and snapshots contain it. Archives do not.
 *
 * A change is proposed as a Command with an BackupChange. Its outcome is SR_API_NONE, or:
 *   BACKUP_NO_CATALOG    there is no record yet; an Init creates it
 *   BACKUP_CLAIMED    another member has the claim, or has renewed it
 *   BACKUP_CLAIM_LOST       the claim is gone: stop, what was backed up under it does not count
 *   BACKUP_CATALOG_FULL       too many entries or targets: prune, or forget a target
 *   BACKUP_NOT_FOUND  no such entry
 *   BACKUP_INVALID    a field is missing or impossible
 */
#ifndef SR_STORAGE_STATE_BACKUP_BACKUPS_H
#define SR_STORAGE_STATE_BACKUP_BACKUPS_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/backup.pb-c.h"
#include "storage/encryption/archive_key.h"
#include "storage/mvcc/store.h"

/* Any thread: the epoch of the current record; 0: there is none yet. Costs one atomic read. */
uint64_t sr_store_catalog_epoch(const struct sr_store *store);

/* Any thread: a copy of the current record; free it with
 * strongroom__backup_catalog__free_unpacked(*ret, NULL). While there is no record, the copy is
 * empty and has epoch 0. It contains no secrets. SR_CORRUPT only if memory is defective. */
int sr_store_catalog(struct sr_store *store, Strongroom__BackupCatalog **ret, struct sr_err *err);

/* Any thread: a copy of the archive secret; release it with sr_backup_secret_free. SR_NOT_FOUND,
 * with a text, while there is no record. */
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
/* The id under which the objects for @target are stored there. That is @cluster_id, the cluster's
 * own, unless objects signed by another key were there first. */
uint64_t sr_backup_prefix_id(const Strongroom__BackupCatalog *catalog, const char *target,
                             uint64_t cluster_id);
/* What a target can restore without a gap, up to its newest backup. */
struct sr_backup_window {
    const Strongroom__BackupEntry *first; /* the snapshot that the window starts with */
    int64_t until_revision;
    uint64_t from_ms; /* 0: no time can be promised, as clocks disagreed */
    uint64_t until_ms;
};
/* Find the window of @target. False: nothing can be restored. */
bool sr_backup_window(const Strongroom__BackupCatalog *catalog, const char *target,
                      struct sr_backup_window *ret);
/* Whether @public_key is the cluster's signing key, or was before a member was removed. */
bool sr_backup_is_own_signer(const Strongroom__BackupCatalog *catalog,
                             const uint8_t public_key[SR_SIGNING_BYTES]);
/* Whether the cluster sealed the archive that begins with @head, with its current archive KEK or
 * with one from before a member was removed. See sr_archive_is_wrapped_by. */
bool sr_backup_is_own_archive(const Strongroom__BackupCatalog *catalog, struct sr_bytes head);
/* Whether @entry was made after the last removal of a member. Then the cluster can decrypt it,
 * and its signature alone can be trusted. Older entries are opened by people, with a recovery
 * key. */
bool sr_backup_can_decrypt(const Strongroom__BackupCatalog *catalog,
                           const Strongroom__BackupEntry *entry);
/* The revision up to which every target has everything. Later changes must still be backed up.
 * Targets that are more than a day behind the others do not count. INT64_MAX: nothing was backed up
 * yet. */
int64_t sr_backup_uploaded_revision(const Strongroom__BackupCatalog *catalog);
/* The newest entry of @target; with @tested, the newest that a restore test has proven. */
const Strongroom__BackupEntry *sr_backup_newest(const Strongroom__BackupCatalog *catalog,
                                                const char *target, bool tested);

/* Lets one node notice that a claim was abandoned. A node has one for each target and kind that it
 * watches. All zeros at first. */
struct sr_backup_watch {
    uint64_t number; /* number and renewals of the claim when last looked at */
    uint64_t renewals;
    uint64_t since_ns; /* by the monotonic clock of this node */
};
/* Look at @claim (NULL: there is none) at @now_ns. Returns whether it was not renewed for @ttl_ns.
 * Then it may be taken over, and (watch->number, watch->renewals) is the claim to replace. If the
 * claim's member has left the cluster, it may be taken over at once; the caller checks that. */
bool sr_backup_watch_check(struct sr_backup_watch *watch, const Strongroom__BackupClaim *claim,
                           uint64_t now_ns, uint64_t ttl_ns);

/* The entry of the audit log after which an incremental backup to @target begins, if it begins
 * after revision @since. */
uint64_t sr_backup_audit_since(const Strongroom__BackupCatalog *catalog, const char *target,
                               int64_t since);
/* The last entry of the audit log in the backups at @target. Later ones must stay in the database,
 * or its backups would have a gap. @with_changes: incremental backups are made. */
uint64_t sr_backup_audit_until(const Strongroom__BackupCatalog *catalog, const char *target,
                               bool with_changes);
/* How many backups the present archive secret has sealed, at the targets that @catalog knows. */
uint64_t sr_backup_secret_uses(const Strongroom__BackupCatalog *catalog);

#endif
