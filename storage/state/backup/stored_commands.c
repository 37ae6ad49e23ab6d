/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies the commands about backups that exist: their pruning, their restore tests, their loss,
 * and the removal of their target.
 *
 * Any member may propose one, from a catalog that is outdated by then, and may repeat it. So each
 * command is checked against the current catalog, and a repeated one changes nothing more.
 */
#include <string.h>

#include "storage/state/backup/backups.h"
#include "storage/state/backup/catalog_builder.h"
#include "storage/state/backup/remainder.h"
#include "storage/state/backup/series.h"

/* Returns the sequence of the newest full backup of @target that has passed a restore test; 0 if
 * there is none. With @must_exist, backups that are missing at the target do not count. */
static uint64_t last_tested(const struct sr_catalog_builder *builder, const char *target,
                            bool must_exist)
{
    uint64_t sequence = 0;
    for (size_t i = 0; i < builder->catalog.n_entry; i++) {
        const Strongroom__BackupEntry *entry = builder->entries[i];
        if (entry->test_passed && (!must_exist || entry->missing_ms == 0) &&
            strcmp(entry->target, target) == 0) {
            sequence = entry->sequence; /* they are in order */
        }
    }
    return sequence;
}

static bool is_listed(const Strongroom__BackupPrune *prune, uint64_t sequence)
{
    for (size_t i = 0; i < prune->n_sequence; i++) {
        if (prune->sequence[i] == sequence) {
            return true;
        }
    }
    return false;
}

/* Moves the time at which @entry was found missing to its chain, before the entry is removed. A
 * compliance report for a long period would otherwise omit the loss. */
static void remember_loss(struct sr_catalog_builder *builder, const Strongroom__BackupEntry *entry)
{
    Strongroom__BackupChain *chain =
        sr_builder_edit_other_chain(builder, entry->target, SR_ARCHIVE_FULL);
    if (chain != NULL && entry->missing_ms > chain->lost_ms) {
        chain->lost_ms = entry->missing_ms;
    }
}

static void prune_entries(struct sr_catalog_builder *builder, const Strongroom__BackupPrune *prune)
{
    size_t kept = 0;
    for (size_t i = 0; i < builder->catalog.n_entry; i++) {
        if (strcmp(builder->entries[i]->target, prune->target) == 0 &&
            is_listed(prune, builder->entries[i]->sequence)) {
            remember_loss(builder, builder->entries[i]);
            builder->changed = true;
        } else {
            builder->entries[kept++] = builder->entries[i];
        }
    }
    builder->catalog.n_entry = kept;
}

static uint64_t saturating_sub(uint64_t from, uint64_t by)
{
    return from > by ? from - by : 0;
}

/* The chain of incremental backups has the span that can be restored, also where consolidated ones
 * have replaced them. This makes it start after @revision, because one of those is gone. */
static void shorten_replaced_span(struct sr_catalog_builder *builder, const char *target,
                                  int64_t revision)
{
    Strongroom__BackupChain *chain =
        sr_builder_edit_other_chain(builder, target, SR_ARCHIVE_INCREMENTAL);
    if (chain != NULL && chain->since_revision != 0 && revision > chain->since_revision) {
        chain->since_revision = revision;
    }
}

/* Records that the oldest incremental or consolidated backups are deleted. A repeated or outdated
 * command has no effect, because it would subtract the same objects again. */
static void prune_incrementals(struct sr_catalog_builder *builder,
                               const Strongroom__BackupPrune *prune)
{
    Strongroom__BackupChain *chain = &builder->chain;
    if (!sr_builder_edit_chain(builder, prune->target,
                               prune->is_consolidated ? SR_ARCHIVE_CONSOLIDATED
                                                      : SR_ARCHIVE_INCREMENTAL) ||
        chain->oldest_sequence == 0 || prune->incremental_before <= chain->oldest_sequence) {
        return;
    }
    if (prune->incremental_before > chain->last_sequence) {
        chain->oldest_sequence = 0; /* none is left */
        chain->objects = 0;
        chain->bytes = 0;
        chain->series = NULL;
    } else {
        chain->oldest_sequence = prune->incremental_before;
        /* The member has counted these in a listing of the target. That can include archives whose
         * completion was never recorded, and so exceed the chain's totals. */
        chain->objects = saturating_sub(chain->objects, prune->incremental_objects);
        chain->bytes = saturating_sub(chain->bytes, prune->incremental_bytes);
    }
    /* A subject key that only the deleted backups needed can now be removed (erasure/sweep.c). */
    if (!prune->is_consolidated) {
        chain->pruned_revision = prune->incremental_until;
    } else {
        chain->pruned_revision = prune->consolidated_since > chain->pruned_revision
                                     ? prune->consolidated_since
                                     : chain->pruned_revision;
        shorten_replaced_span(builder, prune->target, prune->incremental_until);
    }
    /* The span that can be restored without a gap now starts after the deleted backups. The value 0
     * means that the span is unknown, and a deletion does not make it known. */
    if (chain->since_revision != 0 && prune->incremental_until > chain->since_revision) {
        chain->since_revision = prune->incremental_until;
    }
    builder->changed = true;
}

/* Records that incremental backups are deleted before they expire. The member's catalog may be
 * outdated, so this checks that two consolidated backups still have their contents. The last one
 * stays, because a takeover and the next backup refer to it. */
static enum sr_api_error prune_replaced(struct sr_catalog_builder *builder,
                                        const Strongroom__BackupPrune *prune)
{
    const Strongroom__ConsolidatedSeries *series =
        sr_backup_series(&builder->catalog, prune->target);
    Strongroom__BackupChain *chain = &builder->chain;
    if (series == NULL || prune->replaced_sequence <= series->first->sequence ||
        prune->replaced_sequence > series->next->sequence ||
        !sr_builder_edit_chain(builder, prune->target, SR_ARCHIVE_INCREMENTAL) ||
        prune->replaced_sequence >= chain->last_sequence) {
        return SR_API_BACKUP_INVALID;
    }
    if (prune->replaced_sequence > sr_backup_last_replaced(chain)) {
        sr_backup_add_replaced(chain, series, prune->replaced_sequence, &builder->replaced);
        /* None of a series is left to expire, so nothing else would ever advance this, and each
         * search from the oldest backup would grow with the age of the series. */
        if (chain->oldest_sequence > series->first->sequence &&
            chain->oldest_sequence <= prune->replaced_sequence) {
            chain->oldest_sequence = prune->replaced_sequence + 1;
        }
        chain->objects = saturating_sub(chain->objects, prune->incremental_objects);
        chain->bytes = saturating_sub(chain->bytes, prune->incremental_bytes);
        builder->changed = true;
    }
    return SR_API_NONE;
}

/* Removes expired backups from the catalog. The member deletes their objects only after this has
 * succeeded, so the rejection here protects the last backup that is known to be restorable. */
enum sr_api_error sr_builder_prune(struct sr_catalog_builder *builder,
                                   const Strongroom__BackupPrune *prune)
{
    if (prune->replaced_sequence != 0) {
        return prune_replaced(builder, prune);
    }
    if (prune->is_consolidated && prune->n_sequence > 0) {
        return SR_API_BACKUP_INVALID; /* that would change three chains */
    }
    /* A newer one that is missing stays too, because it may reappear. */
    uint64_t existing = last_tested(builder, prune->target, true);
    uint64_t newest = last_tested(builder, prune->target, false);
    if ((existing != 0 && is_listed(prune, existing)) ||
        (newest != 0 && is_listed(prune, newest))) {
        return SR_API_BACKUP_INVALID;
    }
    prune_entries(builder, prune);
    if (prune->incremental_before > 0) {
        prune_incrementals(builder, prune);
    }
    return SR_API_NONE;
}

/* Records the result of a trial restore, which counts only for the archive that was tested. */
enum sr_api_error sr_builder_record_test(struct sr_catalog_builder *builder,
                                         const Strongroom__BackupRestoreTest *tested)
{
    size_t at = sr_builder_entry_position(builder, tested->target, tested->sequence);
    if (at == builder->catalog.n_entry ||
        strcmp(builder->entries[at]->target, tested->target) != 0 ||
        builder->entries[at]->sequence != tested->sequence ||
        builder->entries[at]->archive_id.len != tested->archive_id.len ||
        memcmp(builder->entries[at]->archive_id.data, tested->archive_id.data,
               tested->archive_id.len) != 0) {
        return SR_API_BACKUP_NOT_FOUND;
    }
    /* In an entry, the time 0 means "never tested". A failure needs a reason, and a success must
     * have none. */
    if (tested->now_ms == 0 || tested->success != (tested->reason[0] == 0)) {
        return SR_API_BACKUP_INVALID;
    }
    builder->entry = *builder->entries[at];
    builder->entries[at] = &builder->entry;
    builder->entry.tested_ms = tested->now_ms;
    builder->entry.test_duration_ms = tested->duration_ms;
    builder->entry.test_passed = tested->success;
    builder->entry.test_failure = sr_builder_copy_reason(builder, tested->reason);
    builder->changed = true;
    return SR_API_NONE;
}

/* Incremental backups have no entries to mark, so the chain's span without a gap is shortened to
 * start after the missing one. The reporter's catalog may be outdated. The rejection shows it that
 * the backup was pruned, or that its loss is known, so that it raises no alert. */
static enum sr_api_error apply_missing_incremental(struct sr_catalog_builder *builder,
                                                   const Strongroom__BackupMissing *missing)
{
    Strongroom__BackupChain *chain = &builder->chain;
    if (!sr_builder_edit_chain(builder, missing->target,
                               missing->is_consolidated ? SR_ARCHIVE_CONSOLIDATED
                                                        : SR_ARCHIVE_INCREMENTAL) ||
        !sr_backup_is_expected(chain, missing->incremental_sequence)) {
        return SR_API_BACKUP_NOT_FOUND;
    }
    /* One loss leaves no gap, but only the newest is reported, so there may be more. */
    if (missing->is_consolidated) {
        chain->series = NULL;
        shorten_replaced_span(builder, missing->target, missing->incremental_until);
    }
    /* The sequence identifies the loss, because a backup with only changes of access or audit
     * entries does not advance the revision. A full backup at lost_index or later repairs it. That
     * index never falls, or a harmless loss, which reports 0, would hide an earlier one. */
    chain->lost_sequence = missing->incremental_sequence;
    chain->lost_ms = missing->now_ms;
    if (missing->incremental_index > chain->lost_index) {
        chain->lost_index = missing->incremental_index;
    }
    if (missing->incremental_until > chain->since_revision) {
        chain->since_revision = missing->incremental_until;
    }
    builder->changed = true;
    return SR_API_NONE;
}

/* Records that a member did not find a backup at its target or, with now_ms 0, has found it
 * again. */
enum sr_api_error sr_builder_record_missing(struct sr_catalog_builder *builder,
                                            const Strongroom__BackupMissing *missing)
{
    /* No full backup has the sequence 0, so it marks a report about an incremental one. */
    if (missing->sequence == 0) {
        return apply_missing_incremental(builder, missing);
    }
    size_t at = sr_builder_entry_position(builder, missing->target, missing->sequence);
    if (at == builder->catalog.n_entry ||
        strcmp(builder->entries[at]->target, missing->target) != 0 ||
        builder->entries[at]->sequence != missing->sequence) {
        return SR_API_BACKUP_NOT_FOUND;
    }
    /* Only a transition is stored, so repeated reports keep the time of the first. */
    if ((builder->entries[at]->missing_ms != 0) != (missing->now_ms != 0)) {
        builder->entry = *builder->entries[at];
        builder->entry.missing_ms = missing->now_ms;
        builder->entries[at] = &builder->entry;
        builder->changed = true;
    }
    return SR_API_NONE;
}

/* Forgets a target that is no longer configured. The sequence numbers of a removed target are never
 * reused, since its objects may still exist. */
enum sr_api_error sr_builder_remove_target(struct sr_catalog_builder *builder,
                                           const Strongroom__BackupRemoveTarget *removal)
{
    Strongroom__BackupCatalog *catalog = &builder->catalog;
    size_t claims = 0;
    size_t chains = 0;
    size_t entries = 0;
    for (size_t i = 0; i < catalog->n_claim; i++) {
        if (strcmp(builder->claims[i]->target, removal->target) != 0) {
            builder->claims[claims++] = builder->claims[i];
        }
    }
    for (size_t i = 0; i < catalog->n_chain; i++) {
        const Strongroom__BackupChain *chain = builder->chains[i];
        if (strcmp(chain->target, removal->target) != 0) {
            builder->chains[chains++] = builder->chains[i];
        } else if (chain->claimed_sequence > catalog->removed_sequence) {
            catalog->removed_sequence = chain->claimed_sequence;
        }
    }
    for (size_t i = 0; i < catalog->n_entry; i++) {
        if (strcmp(builder->entries[i]->target, removal->target) != 0) {
            builder->entries[entries++] = builder->entries[i];
        }
    }
    size_t superseded = 0;
    for (size_t i = 0; i < catalog->n_superseded; i++) {
        if (strcmp(catalog->superseded[i]->target, removal->target) != 0) {
            builder->superseded[superseded++] = catalog->superseded[i];
        } else if (sr_backup_remainder(catalog, catalog->superseded[i]) == SR_REMAINDER_UNREAD) {
            /* The target has backups of a superseded cluster, which may contain a legal hold that
             * this cluster lacks. Forgetting them would let erasures continue. */
            return SR_API_REMAINDER_UNREAD;
        }
    }
    if (chains == catalog->n_chain) { /* every claim and entry has a chain */
        return SR_API_BACKUP_NOT_FOUND;
    }
    catalog->n_claim = claims;
    catalog->n_chain = chains;
    catalog->n_entry = entries;
    catalog->superseded = builder->superseded;
    catalog->n_superseded = superseded;
    builder->changed = true;
    return SR_API_NONE;
}
