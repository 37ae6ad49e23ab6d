/* SPDX-License-Identifier: Apache-2.0
 *
 * Log indexes order the positions, because changes of access and audit entries do not advance the
 * revision.
 */
#include "storage/state/backup/series.h"

#include "base/check.h"
#include "storage/encryption/curves.h"
#include "storage/state/backup/backups.h"

const Strongroom__ConsolidatedSeries *sr_backup_series(const Strongroom__BackupCatalog *catalog,
                                                       const char *target)
{
    const Strongroom__BackupChain *chain =
        sr_backup_chain(catalog, target, SR_ARCHIVE_CONSOLIDATED);
    return chain != NULL ? chain->series : NULL;
}

bool sr_series_continues(const Strongroom__BackupCatalog *catalog, const char *target,
                         const Strongroom__BackupEntry *full)
{
    const Strongroom__ConsolidatedSeries *series = sr_backup_series(catalog, target);
    return series != NULL && full != NULL && series->first->index <= full->index;
}

uint64_t sr_backup_last_complete_ms(const Strongroom__BackupCatalog *catalog, const char *target)
{
    const Strongroom__BackupChain *full = sr_backup_chain(catalog, target, SR_ARCHIVE_FULL);
    uint64_t full_ms = full != NULL ? full->finished_ms : 0;
    if (!sr_series_continues(catalog, target, sr_backup_newest(catalog, target, false))) {
        return full_ms;
    }
    uint64_t consolidated_ms =
        sr_backup_chain(catalog, target, SR_ARCHIVE_CONSOLIDATED)->finished_ms;
    return consolidated_ms > full_ms ? consolidated_ms : full_ms;
}

Strongroom__BackupPosition sr_backup_last_position(const Strongroom__BackupCatalog *catalog,
                                                   const char *target)
{
    Strongroom__BackupPosition position = STRONGROOM__BACKUP_POSITION__INIT;
    const Strongroom__BackupChain *chain = sr_backup_chain(catalog, target, SR_ARCHIVE_INCREMENTAL);
    if (chain != NULL && chain->last_sequence > 0) {
        position.sequence = chain->last_sequence;
        position.manifest_sha256 = chain->last_manifest_sha256;
    } else {
        chain = sr_backup_chain(catalog, target, SR_ARCHIVE_FULL);
    }
    sr_check(chain != NULL);
    position.revision = chain->until_revision;
    position.index = chain->last_index;
    position.audit_until = chain->audit_until;
    return position;
}

int64_t sr_backup_pruned_revision(const Strongroom__BackupCatalog *catalog, const char *target)
{
    const Strongroom__BackupChain *incremental =
        sr_backup_chain(catalog, target, SR_ARCHIVE_INCREMENTAL);
    const Strongroom__BackupChain *consolidated =
        sr_backup_chain(catalog, target, SR_ARCHIVE_CONSOLIDATED);
    int64_t revision = incremental != NULL ? incremental->pruned_revision : INT64_MAX;
    if (consolidated == NULL || consolidated->oldest_sequence == 0) {
        return revision;
    }
    /* The incremental backups of a series are replaced before they expire, so their own bound stops
     * advancing. It matters only while some precede the series. */
    bool has_earlier = incremental != NULL &&
                       (consolidated->series == NULL ||
                        incremental->oldest_sequence <= consolidated->series->first->sequence);
    return has_earlier && revision < consolidated->pruned_revision ? revision
                                                                   : consolidated->pruned_revision;
}

static bool is_valid_position(const Strongroom__BackupPosition *position)
{
    return position != NULL &&
           position->manifest_sha256.len == (position->sequence > 0 ? SR_SHA256_BYTES : 0);
}

bool sr_series_is_valid(const Strongroom__ConsolidatedSeries *series)
{
    return series == NULL || (is_valid_position(series->first) && is_valid_position(series->next) &&
                              is_valid_position(series->last));
}

Strongroom__ConsolidatedSeries sr_series_advance(const Strongroom__ConsolidatedSeries *series,
                                                 const Strongroom__BackupComplete *completion)
{
    Strongroom__ConsolidatedSeries result = STRONGROOM__CONSOLIDATED_SERIES__INIT;
    bool continues = series != NULL && series->next->index == completion->start->index;
    result.first = continues ? series->first : completion->start;
    /* The first backup of a series has no predecessor to overlap, so the second repeats it. */
    result.next = continues ? series->last : completion->start;
    result.last = completion->contained;
    return result;
}

/* ---- Replaced incremental backups ---- */

const Strongroom__ReplacedRange *sr_backup_replaced_range(const Strongroom__BackupChain *chain,
                                                          uint64_t sequence)
{
    for (size_t i = 0; i < chain->n_replaced; i++) {
        if (sequence > chain->replaced[i]->after_sequence &&
            sequence <= chain->replaced[i]->last_sequence) {
            return chain->replaced[i];
        }
    }
    return NULL;
}

uint64_t sr_backup_last_replaced(const Strongroom__BackupChain *chain)
{
    return chain->n_replaced > 0 ? chain->replaced[chain->n_replaced - 1]->last_sequence : 0;
}

void sr_backup_add_replaced(Strongroom__BackupChain *chain,
                            const Strongroom__ConsolidatedSeries *series, uint64_t sequence,
                            struct sr_replaced_ranges *memory)
{
    sr_check(sequence > sr_backup_last_replaced(chain));
    size_t first = 0;
    size_t end = chain->n_replaced;
    /* Expired ranges are dropped, and an earlier range of this series is superseded. */
    while (first < end && chain->replaced[first]->last_sequence < chain->oldest_sequence) {
        first++;
    }
    while (first < end && chain->replaced[end - 1]->after_sequence >= series->first->sequence) {
        end--;
    }
    size_t count = 0;
    if (end - first >= SR_REPLACED_RANGES_MAX) {
        memory->joined = *chain->replaced[first];
        first = end - (SR_REPLACED_RANGES_MAX - 2);
        memory->joined.last_sequence = chain->replaced[first - 1]->last_sequence;
        memory->list[count++] = &memory->joined;
    }
    while (first < end) {
        memory->list[count++] = chain->replaced[first++];
    }
    strongroom__replaced_range__init(&memory->last);
    memory->last.after_sequence = series->first->sequence;
    memory->last.after_revision = series->first->revision;
    memory->last.last_sequence = sequence;
    memory->list[count++] = &memory->last;
    chain->replaced = memory->list;
    chain->n_replaced = count;
}
