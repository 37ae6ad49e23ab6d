/* SPDX-License-Identifier: Apache-2.0
 *
 * Records in the backup catalog how well each target is protected: until when its objects are
 * locked (decision 0373), when an object there was last repaired (decision 0374), whether the
 * members see different objects there (decision 0384), and which inherited backups it must have
 * (decision 0499). Pure functions.
 */
#ifndef SR_STORAGE_STATE_BACKUP_PROTECTION_H
#define SR_STORAGE_STATE_BACKUP_PROTECTION_H

#include "base/buf.h"
#include "proto/api_error.h"
#include "proto/backup.pb-c.h"
#include "proto/limits.h"

/* The most entries of one KeptBackups. A range is for one of two kinds of one cluster. */
#define SR_KEPT_FULL_MAX   ((size_t)SR_BACKUP_ENTRIES_MAX / 4)
#define SR_KEPT_RANGES_MAX ((size_t)SR_SUPERSEDED_MAX)

/* Locks are renewed when this part of their period has passed, so the rest is always left. */
#define SR_LOCK_RENEWALS_PER_PERIOD 8

/* How far the clocks of the members, which set the locks, and of the target may differ. */
#define SR_LOCK_SKEW_MS UINT64_C(3600000)

/* What an operator does if the members see different objects at a target. */
#define SR_UNSHARED_REMEDY                                                                         \
    "mount the same storage at the target's path on every member, or make its endpoint lead to "   \
    "one server; see \"A target that is not shared\" in docs/operations/targets.md"

/* Returns the time that is left of a lock of @period_ms when its renewal is due. */
static inline uint64_t sr_lock_guaranteed_ms(uint64_t period_ms)
{
    return period_ms - period_ms / SR_LOCK_RENEWALS_PER_PERIOD;
}

/* Returns BackupChain.keys_lock_bound_ms for a renewal at @now_ms. Uploads until the next renewal
 * get later locks, and that renewal may be late. */
static inline uint64_t sr_key_lock_bound_ms(uint64_t now_ms, uint64_t period_ms)
{
    return now_ms + period_ms + 2 * period_ms / SR_LOCK_RENEWALS_PER_PERIOD;
}

/* Each appends the packed next catalog to @ret_packed. SR_API_BACKUP_NOT_FOUND: the target has no
 * chain of full backups. SR_API_BACKUP_INVALID. */
enum sr_api_error sr_backup_record_locks(const Strongroom__BackupCatalog *catalog,
                                         const Strongroom__BackupLocks *locks,
                                         struct sr_buf *ret_packed);
enum sr_api_error sr_backup_record_repair(const Strongroom__BackupCatalog *catalog,
                                          const Strongroom__BackupRepair *repair,
                                          struct sr_buf *ret_packed);
enum sr_api_error sr_backup_record_unshared(const Strongroom__BackupCatalog *catalog,
                                            const Strongroom__BackupUnshared *report,
                                            struct sr_buf *ret_packed);
/* Likewise. SR_API_BACKUP_NOT_FOUND also if the version that it replaces is not the current one. */
enum sr_api_error sr_backup_record_kept(const Strongroom__BackupCatalog *catalog,
                                        const Strongroom__BackupKeep *keep,
                                        struct sr_buf *ret_packed);
/* Appends the packed next catalog, in which @target has no list of inherited backups. Appends
 * nothing if it has none already. */
void sr_backup_forget_kept(const Strongroom__BackupCatalog *catalog, const char *target,
                           struct sr_buf *ret_packed);

/* Returns the inherited backups that @target must have, which may be none. Points into @catalog. */
const Strongroom__KeptBackups *sr_backup_kept(const Strongroom__BackupCatalog *catalog,
                                              const char *target);
/* Whether @kept has that backup. */
bool sr_kept_includes(const Strongroom__KeptBackups *kept, uint64_t cluster_id, uint32_t kind,
                      uint64_t sequence, int64_t revision);

/* Returns until when no holder of the nodes' credentials can destroy the newest state in the full
 * @chain, subject keys included, in milliseconds since 1970. 0: that is not known. Accepts NULL. */
uint64_t sr_backup_protected_until(const Strongroom__BackupChain *chain);

#endif
