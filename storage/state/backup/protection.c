/* SPDX-License-Identifier: Apache-2.0
 *
 * These commands edit the chain of a target's full backups. Other threads share the current
 * catalog, so they copy whatever changes.
 */
#include "storage/state/backup/protection.h"

#include <string.h>

#include "base/alloc.h"
#include "proto/limits.h"
#include "proto/message.h"
#include "storage/state/backup/backup_command.h"
#include "storage/state/backup/backups.h"

/* The next catalog, which points into the current one. */
struct edit {
    Strongroom__BackupCatalog catalog;
    Strongroom__BackupChain *chains[SR_BACKUP_CHAINS_MAX];
    Strongroom__BackupChain chain;
};

/* Returns false if @target has no chain of full backups. */
static bool edit_chain(struct edit *edit, const Strongroom__BackupCatalog *catalog,
                       const char *target)
{
    const Strongroom__BackupChain *chain = sr_backup_chain(catalog, target, SR_ARCHIVE_FULL);
    if (chain == NULL) {
        return false;
    }
    edit->catalog = *catalog;
    edit->catalog.epoch++;
    edit->catalog.chain = edit->chains;
    edit->chain = *chain;
    for (size_t i = 0; i < catalog->n_chain; i++) {
        edit->chains[i] = catalog->chain[i] == chain ? &edit->chain : catalog->chain[i];
    }
    return true;
}

static bool was_renewed(const Strongroom__BackupLocks *locks, const Strongroom__BackupEntry *entry)
{
    bool is_listed = false;
    for (size_t i = 0; i < locks->n_sequence; i++) {
        is_listed = is_listed || locks->sequence[i] == entry->sequence;
    }
    return is_listed && strcmp(entry->target, locks->target) == 0 &&
           entry->locked_until_ms < locks->renewed_until_ms;
}

enum sr_api_error sr_backup_record_locks(const Strongroom__BackupCatalog *catalog,
                                         const Strongroom__BackupLocks *locks,
                                         struct sr_buf *ret_packed)
{
    struct edit edit;
    if (locks->n_sequence > SR_BACKUP_ENTRIES_MAX ||
        strlen(locks->failure) > SR_BACKUP_REASON_BYTES_MAX) {
        return SR_API_BACKUP_INVALID;
    }
    if (!edit_chain(&edit, catalog, locks->target)) {
        return SR_API_BACKUP_NOT_FOUND;
    }
    if (locks->withdraws_keys_lock) {
        edit.chain.keys_locked_until_ms = 0;
        edit.chain.keys_lock_withdrawals++;
        sr_message_append(ret_packed, &edit.catalog.base);
        return SR_API_NONE;
    }
    /* A renewal that began before a withdrawal does not cover the keys that were stored then. */
    if (locks->keys_lock_withdrawals == edit.chain.keys_lock_withdrawals) {
        edit.chain.keys_locked_until_ms = locks->keys_locked_until_ms;
    }
    if (locks->segment_locks != NULL) {
        edit.chain.segment_locks = locks->segment_locks;
    }
    edit.chain.backups_locked_until_ms = locks->backups_locked_until_ms;
    edit.chain.lock_failure = locks->failure;
    if (locks->keys_lock_bound_ms > edit.chain.keys_lock_bound_ms) {
        edit.chain.keys_lock_bound_ms = locks->keys_lock_bound_ms;
    }
    Strongroom__BackupEntry *pointers[SR_BACKUP_ENTRIES_MAX];
    SR_AUTO_PTR(sr_free)
    Strongroom__BackupEntry *entries = sr_calloc(catalog->n_entry + 1, sizeof(*entries));
    for (size_t i = 0; i < catalog->n_entry; i++) {
        entries[i] = *catalog->entry[i];
        if (was_renewed(locks, &entries[i])) {
            entries[i].locked_until_ms = locks->renewed_until_ms;
        }
        pointers[i] = &entries[i];
    }
    edit.catalog.entry = pointers;
    sr_message_append(ret_packed, &edit.catalog.base);
    return SR_API_NONE;
}

enum sr_api_error sr_backup_record_repair(const Strongroom__BackupCatalog *catalog,
                                          const Strongroom__BackupRepair *repair,
                                          struct sr_buf *ret_packed)
{
    struct edit edit;
    /* The time 0 would erase an earlier report. */
    if (repair->now_ms == 0 || strlen(repair->object) > SR_BACKUP_REASON_BYTES_MAX) {
        return SR_API_BACKUP_INVALID;
    }
    if (!edit_chain(&edit, catalog, repair->target)) {
        return SR_API_BACKUP_NOT_FOUND;
    }
    edit.chain.repaired_ms = repair->now_ms;
    edit.chain.repaired_object = repair->object;
    sr_message_append(ret_packed, &edit.catalog.base);
    return SR_API_NONE;
}

enum sr_api_error sr_backup_record_unshared(const Strongroom__BackupCatalog *catalog,
                                            const Strongroom__BackupUnshared *report,
                                            struct sr_buf *ret_packed)
{
    struct edit edit;
    if (strlen(report->member) > SR_BACKUP_REASON_BYTES_MAX) {
        return SR_API_BACKUP_INVALID;
    }
    if (!edit_chain(&edit, catalog, report->target)) {
        return SR_API_BACKUP_NOT_FOUND;
    }
    edit.chain.unshared_member = report->member;
    edit.chain.unshared_ms = report->now_ms;
    sr_message_append(ret_packed, &edit.catalog.base);
    return SR_API_NONE;
}

enum sr_api_error sr_backup_record_kept(const Strongroom__BackupCatalog *catalog,
                                        const Strongroom__BackupKeep *keep,
                                        struct sr_buf *ret_packed)
{
    struct edit edit;
    if (keep->kept == NULL || keep->kept->n_full > SR_KEPT_FULL_MAX ||
        keep->kept->n_ranges > SR_KEPT_RANGES_MAX || keep->now_ms == 0 ||
        strlen(keep->lost_object) > SR_BACKUP_REASON_BYTES_MAX) {
        return SR_API_BACKUP_INVALID;
    }
    /* After a later version, another member may have deleted what this one has found missing. */
    if (!edit_chain(&edit, catalog, keep->target) ||
        keep->kept->version != sr_backup_kept(catalog, keep->target)->version + 1) {
        return SR_API_BACKUP_NOT_FOUND;
    }
    edit.chain.kept = keep->kept;
    /* The same entry drops a lost backup and raises the alert, so no crash can separate them. */
    if (keep->lost_object[0] != 0) {
        edit.chain.repaired_ms = keep->now_ms;
        edit.chain.repaired_object = keep->lost_object;
    }
    sr_message_append(ret_packed, &edit.catalog.base);
    return SR_API_NONE;
}

void sr_backup_forget_kept(const Strongroom__BackupCatalog *catalog, const char *target,
                           struct sr_buf *ret_packed)
{
    struct edit edit;
    if (edit_chain(&edit, catalog, target) && edit.chain.kept != NULL) {
        edit.chain.kept = NULL;
        sr_message_append(ret_packed, &edit.catalog.base);
    }
}

const Strongroom__KeptBackups *sr_backup_kept(const Strongroom__BackupCatalog *catalog,
                                              const char *target)
{
    static const Strongroom__KeptBackups none = STRONGROOM__KEPT_BACKUPS__INIT;
    const Strongroom__BackupChain *chain = sr_backup_chain(catalog, target, SR_ARCHIVE_FULL);
    return chain != NULL && chain->kept != NULL ? chain->kept : &none;
}

bool sr_kept_includes(const Strongroom__KeptBackups *kept, uint64_t cluster_id, uint32_t kind,
                      uint64_t sequence, int64_t revision)
{
    bool is_found = false;
    for (size_t i = 0; kind == SR_ARCHIVE_FULL && i < kept->n_full; i++) {
        const Strongroom__KeptFullBackup *full = kept->full[i];
        is_found |= full->cluster_id == cluster_id && full->sequence == sequence &&
                    full->revision == revision;
    }
    for (size_t i = 0; i < kept->n_ranges; i++) {
        const Strongroom__KeptRange *range = kept->ranges[i];
        is_found |= range->cluster_id == cluster_id && range->kind == kind &&
                    sequence >= range->first_sequence && sequence <= range->last_sequence;
    }
    return is_found;
}

uint64_t sr_backup_protected_until(const Strongroom__BackupChain *chain)
{
    if (chain == NULL) {
        return 0;
    }
    return chain->keys_locked_until_ms < chain->backups_locked_until_ms
               ? chain->keys_locked_until_ms
               : chain->backups_locked_until_ms;
}
