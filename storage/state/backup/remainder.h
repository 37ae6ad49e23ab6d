/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides which backups of superseded clusters are remainders (decision 0205). A cluster is
 * superseded by a takeover: a restore, a recovery, or a promotion of its standbys. Control rows are
 * the facts that a takeover must not roll back, such as users and legal holds.
 *
 * After a takeover, the targets still have the old cluster's backups and subject keys. The keys
 * must go, or no erasure could complete. But they can be the only keys of records that the new
 * cluster lacks, and the backups can have a legal hold that it has never seen.
 *
 * So the catalog has two lists. `inherited` has the digests of the backups that a takeover has
 * read. `superseded` has the digests of the newest backups that the targets have now. Whatever is
 * in the second and not in the first is a remainder, and is kept:
 *
 *    unread ──takeover merge──► records ──takeover discard──► inherited: its keys are deleted
 *       └───────────────────takeover discard────────────────────────▲
 *
 * A takeover can also find that the last backups of a cluster are missing. No survey will find
 * those, so the catalog lists that cluster in `missing_backups_of`, until a discard (decision
 * 0398).
 *
 * Revisions and times decide nothing here, because a cluster whose disks were rolled back reuses
 * them. The functions are pure.
 */
#ifndef SR_STORAGE_STATE_BACKUP_REMAINDER_H
#define SR_STORAGE_STATE_BACKUP_REMAINDER_H

#include "proto/api_error.h"
#include "proto/cluster.pb-c.h"
#include "proto/limits.h"
#include "storage/encryption/curves.h"
#include "storage/policy/policy.h"
#include "storage/state/backup/backups.h"

/* What this cluster lacks of a superseded cluster's backups. A later value includes the earlier.
 * The two kinds of remainders both keep their subject keys, but only an unread one blocks erasures
 * and purges, because it may have a legal hold. */
enum sr_remainder {
    SR_REMAINDER_NONE,    /* nothing: they are inherited */
    SR_REMAINDER_RECORDS, /* perhaps records, or their subject keys */
    SR_REMAINDER_UNREAD   /* perhaps control rows too */
};

/* Returns the entry for the objects of @cluster_id at @target; NULL: there is none. */
const Strongroom__SupersededBackups *sr_backup_superseded(const Strongroom__BackupCatalog *catalog,
                                                          const char *target, uint64_t cluster_id);
/* Returns what this cluster lacks of the one backup whose manifest has the digest @sha256. A member
 * that lists a target uses this to choose which manifest to report. */
enum sr_remainder sr_backup_remainder_of_digest(const Strongroom__BackupCatalog *catalog,
                                                struct sr_bytes sha256);
/* Returns the most that this cluster lacks of any of the newest @backups. @backups need not be in
 * @catalog. Older backups need no check, because a manifest is chained to the earlier ones. */
enum sr_remainder sr_backup_remainder(const Strongroom__BackupCatalog *catalog,
                                      const Strongroom__SupersededBackups *backups);
/* Whether a takeover has found the last backups of @cluster_id missing, and no discard has
 * followed. */
bool sr_backup_has_missing(const Strongroom__BackupCatalog *catalog, uint64_t cluster_id);
/* Whether @target has an unread remainder, or may have one that no member has found yet. The latter
 * holds from a takeover that could not read all of its sources until a member has surveyed the
 * target, which means listing the other clusters' backups there. Missing backups count for every
 * target, because none has them. The status and the alerts show this. */
bool sr_backup_blocks_erasures(const Strongroom__BackupCatalog *catalog, const char *target);
/* Whether a cluster that continues the one with @catalog may lack control rows that a target has.
 * Its takeover does not read the backups of still earlier clusters, so it must survey its targets
 * before it erases anything. */
bool sr_backup_has_missed_sources(const Strongroom__BackupCatalog *catalog);
/* Whether a target of @backup, which may be NULL, may have an unread remainder, or a former target
 * is known to have one, or backups are missing. Nothing irreversible may happen then, because it
 * could violate a legal hold. False in a rehearsal, which never surveys its targets, and whose
 * erasures destroy only its own copy. */
bool sr_backup_may_lack_holds(const Strongroom__Membership *membership,
                              const Strongroom__BackupCatalog *catalog,
                              const struct sr_config_backup *backup);

/* ---- Lists of inherited backups ---- */

/* Owns its entries, and points into itself, so it must not be copied. Zero it first. `list` is the
 * array of pointers that protobuf-c needs, and `slots` is the memory behind it, so that an entry
 * can outlive the manifest or catalog from which it came. */
struct sr_inherited {
    Strongroom__InheritedBackup *list[SR_INHERITED_MAX]; /* oldest first */
    size_t count;
    struct sr_inherited_slot {
        Strongroom__InheritedBackup entry;
        uint8_t sha256[SR_SHA256_BYTES];
    } slots[SR_INHERITED_MAX];
    /* A cluster also inherits its predecessors' gaps: as in BackupCatalog. */
    uint64_t missing_backups_of[SR_MISSING_BACKUPS_MAX];
    size_t missing_count;
    Strongroom__UncheckedEnd *unchecked_ends[SR_UNCHECKED_ENDS_MAX]; /* points to end_slots */
    Strongroom__UncheckedEnd end_slots[SR_UNCHECKED_ENDS_MAX];
    size_t unchecked_count;
};

/* What a cluster has of a backup, beyond that it no longer counts as unread. */
enum sr_inherited_flags {
    /* It has the records and subject keys too, or has discarded them. Otherwise the old keys stay.
     */
    SR_INHERITED_RECORDS = 1 << 0,
    /* A takeover has trusted its signer, so this cluster vouches for it (decision 0498). */
    SR_INHERITED_TRUSTED = 1 << 1,
};

/* Adds an entry, or adds @flags to the one with @sha256. A full list loses its oldest entry,
 * which can only cause more backups to be kept. A digest of the wrong size is ignored, because a
 * chain without a backup has an empty one. The digest
 * alone identifies the entry. @cluster_id is the ID in the names of the backup's objects, by which
 * a member finds them at a target. */
void sr_inherited_add(struct sr_inherited *inherited, uint64_t cluster_id, struct sr_bytes sha256,
                      unsigned flags);
/* Calls sr_inherited_add for each of the @count entries of @list. */
void sr_inherited_add_all(struct sr_inherited *inherited, Strongroom__InheritedBackup *const *list,
                          size_t count);
/* Clears is_trusted in all entries unless the feature @level has it. A member of 0.9.0 drops that
 * field when it applies the same entry. */
void sr_inherited_limit_to_level(struct sr_inherited *inherited, unsigned level);
/* Adds those of the @count @cluster_ids that missing_backups_of lacks, as far as they fit. */
void sr_inherited_add_missing(struct sr_inherited *inherited, const uint64_t *cluster_ids,
                              size_t count);
/* Copies the @count entries of @ends. Each replaces an earlier one of its cluster, and a full list
 * loses its oldest. */
void sr_inherited_add_unchecked(struct sr_inherited *inherited,
                                Strongroom__UncheckedEnd *const *ends, size_t count);
/* Adds all that a cluster inherits by continuing the state that has @catalog: what @cluster_id had
 * inherited, and the last backups that it has recorded. Those need not be read, because a state
 * that has recorded a backup has all of its contents. */
void sr_inherited_add_catalog(struct sr_inherited *inherited,
                              const Strongroom__BackupCatalog *catalog, uint64_t cluster_id);

/* ---- Apply: these append the packed next catalog to @ret_packed, as sr_backup_execute does ----
 */

/* Replaces the `superseded` entries of one target by those that a member has just found there.
 * Returns SR_API_BACKUP_NOT_FOUND if the target has no chain of full backups,
 * SR_API_BACKUP_CATALOG_FULL, or SR_API_BACKUP_INVALID. The chain is needed because it stores
 * whether the target is surveyed. A full list rejects the survey instead of dropping an entry,
 * which might be an unread remainder. */
enum sr_api_error sr_backup_execute_survey(const Strongroom__BackupCatalog *catalog,
                                           const Strongroom__BackupSurvey *survey,
                                           struct sr_buf *ret_packed);
/* Adds @added to the inherited backups. @has_missed_sources records that a takeover could not read
 * all of its sources. False does not clear an earlier such record. Merges and discards pass false,
 * and must not end the wait for targets that are not surveyed yet. The missing backups of @added
 * are recorded only if the feature @level allows that. */
void sr_backup_execute_inherit(const Strongroom__BackupCatalog *catalog,
                               const struct sr_inherited *added, bool has_missed_sources,
                               unsigned level, struct sr_buf *ret_packed);
/* Removes @cluster_id from missing_backups_of. */
void sr_backup_execute_discard_missing(const Strongroom__BackupCatalog *catalog,
                                       uint64_t cluster_id, struct sr_buf *ret_packed);

#endif
