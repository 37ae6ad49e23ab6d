/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides whether a superseded cluster's backups have anything that this cluster lacks. Such
 * backups are a remainder, and their subject keys must not be deleted (decision 0205). A remainder
 * is unread if it may even have unknown changes of access, such as a legal hold. That blocks all
 * erasures.
 *
 * The catalog has two lists of manifest digests. A survey, in which a member lists a target,
 * reports the newest backups there in `superseded`. Takeovers, merges, and discards add what they
 * have dealt with to `inherited`. A digest that is only in the first list is unread. So an entry
 * that drops out of a full `inherited` can only cause more to be kept. Digests are compared, and
 * not revisions, because a cluster whose disks were rolled back reuses its revisions.
 */
#include "storage/state/backup/remainder.h"

#include <string.h>

#include "proto/level.h"
#include "proto/message.h"
#include "storage/state/backup/backup_command.h"

/* ---- Remainders ---- */

const Strongroom__SupersededBackups *sr_backup_superseded(const Strongroom__BackupCatalog *catalog,
                                                          const char *target, uint64_t cluster_id)
{
    for (size_t i = 0; i < catalog->n_superseded; i++) {
        if (catalog->superseded[i]->cluster_id == cluster_id &&
            strcmp(catalog->superseded[i]->target, target) == 0) {
            return catalog->superseded[i];
        }
    }
    return NULL;
}

static Strongroom__InheritedBackup *find_digest(Strongroom__InheritedBackup *const *list,
                                                size_t count, struct sr_bytes sha256)
{
    for (size_t i = 0; i < count; i++) {
        if (sr_bytes_equal(sr_bytes_from(list[i]->manifest_sha256), sha256)) {
            return list[i];
        }
    }
    return NULL;
}

enum sr_remainder sr_backup_remainder_of_digest(const Strongroom__BackupCatalog *catalog,
                                                struct sr_bytes sha256)
{
    const Strongroom__InheritedBackup *inherited =
        find_digest(catalog->inherited, catalog->n_inherited, sha256);
    if (inherited == NULL) {
        return SR_REMAINDER_UNREAD;
    }
    /* A merge, or a restore to an earlier point, takes a backup's changes of access without all of
     * its records. That backup no longer blocks erasures, but its subject keys are still needed. */
    return inherited->has_records ? SR_REMAINDER_NONE : SR_REMAINDER_RECORDS;
}

/* Returns the worst result of the newest backups. A manifest is chained to the earlier ones, so
 * those need no check. Without any manifest, there is nothing to restore, and so nothing to
 * lose. */
enum sr_remainder sr_backup_remainder(const Strongroom__BackupCatalog *catalog,
                                      const Strongroom__SupersededBackups *backups)
{
    enum sr_remainder remainder = SR_REMAINDER_NONE;
    for (size_t i = 0; i < backups->n_newest; i++) {
        enum sr_remainder own =
            sr_backup_remainder_of_digest(catalog, sr_bytes_from(backups->newest[i]->sha256));
        remainder = own > remainder ? own : remainder;
    }
    return remainder;
}

static bool includes(const uint64_t *ids, size_t count, uint64_t id)
{
    bool is_found = false;
    for (size_t i = 0; !is_found && i < count; i++) {
        is_found = ids[i] == id;
    }
    return is_found;
}

bool sr_backup_has_missing(const Strongroom__BackupCatalog *catalog, uint64_t cluster_id)
{
    return includes(catalog->missing_backups_of, catalog->n_missing_backups_of, cluster_id);
}

/* A takeover that has read every source after announcing itself has every change of access that the
 * old cluster has reported as safe. So only one that has missed a source must assume the worst of a
 * target until it is surveyed. */
bool sr_backup_blocks_erasures(const Strongroom__BackupCatalog *catalog, const char *target)
{
    const Strongroom__BackupChain *chain = sr_backup_chain(catalog, target, SR_ARCHIVE_FULL);
    bool has_unread = catalog->has_missed_sources && (chain == NULL || !chain->is_surveyed);
    for (size_t i = 0; !has_unread && i < catalog->n_superseded; i++) {
        has_unread = strcmp(catalog->superseded[i]->target, target) == 0 &&
                     sr_backup_remainder(catalog, catalog->superseded[i]) == SR_REMAINDER_UNREAD;
    }
    return has_unread || catalog->n_missing_backups_of > 0;
}

/* Computes has_missed_sources for a cluster that takes over from the one with @catalog. That
 * takeover does not read the backups of still earlier clusters, so what is unread here counts as
 * missed there. */
bool sr_backup_has_missed_sources(const Strongroom__BackupCatalog *catalog)
{
    bool has_missed = catalog->has_missed_sources;
    for (size_t i = 0; !has_missed && i < catalog->n_superseded; i++) {
        has_missed = sr_backup_remainder(catalog, catalog->superseded[i]) == SR_REMAINDER_UNREAD;
    }
    return has_missed;
}

bool sr_backup_may_lack_holds(const Strongroom__Membership *membership,
                              const Strongroom__BackupCatalog *catalog,
                              const struct sr_config_backup *backup)
{
    /* A rehearsal, a cluster that was created as an exercise, never surveys its targets, so it
     * would wait forever. Its erasures destroy only its own copy. */
    if (membership->rehearsal != NULL) {
        return false;
    }
    if (catalog->n_missing_backups_of > 0) {
        return true;
    }
    /* A known remainder counts even at a target that the policy has dropped. Only a discard gives
     * it up, because only that gets the operator's consent to the loss of its holds. */
    for (size_t i = 0; i < catalog->n_superseded; i++) {
        if (sr_backup_remainder(catalog, catalog->superseded[i]) == SR_REMAINDER_UNREAD) {
            return true;
        }
    }
    /* This adds the targets that are not surveyed yet. Only the policy lists all of those, because
     * a target has no chain before its first claim. */
    for (unsigned i = 0; backup != NULL && i < backup->targets_count; i++) {
        if (sr_backup_blocks_erasures(catalog, backup->targets[i].name)) {
            return true;
        }
    }
    return false;
}

/* ---- Lists of inherited backups ---- */

/* Returns an unused slot, which is not in the list. A full list gives up its oldest entry. Only the
 * pointers move, because each entry points to the digest in its own slot. */
static struct sr_inherited_slot *take_slot(struct sr_inherited *inherited)
{
    if (inherited->count < SR_INHERITED_MAX) {
        return &inherited->slots[inherited->count];
    }
    /* Once a slot has been reused, the order of the slots is no longer that of the list. */
    struct sr_inherited_slot *oldest = inherited->slots;
    while (&oldest->entry != inherited->list[0]) {
        oldest++;
    }
    inherited->count--;
    for (size_t i = 0; i < inherited->count; i++) {
        inherited->list[i] = inherited->list[i + 1];
    }
    return oldest;
}

void sr_inherited_add(struct sr_inherited *inherited, uint64_t cluster_id, struct sr_bytes sha256,
                      unsigned flags)
{
    /* A chain without a backup has an empty digest. */
    if (sha256.size != SR_SHA256_BYTES) {
        return;
    }
    Strongroom__InheritedBackup *entry = find_digest(inherited->list, inherited->count, sha256);
    if (entry == NULL) {
        struct sr_inherited_slot *slot = take_slot(inherited);
        entry = &slot->entry;
        memcpy(slot->sha256, sha256.data, SR_SHA256_BYTES);
        strongroom__inherited_backup__init(entry);
        entry->cluster_id = cluster_id;
        entry->manifest_sha256 = (ProtobufCBinaryData){SR_SHA256_BYTES, slot->sha256};
        inherited->list[inherited->count++] = entry;
    }
    /* A later merge of only the changes of access does not undo that the records were taken or
     * discarded. Nor does a discard of the records undo that a takeover has trusted the rows. */
    entry->has_records = entry->has_records || (flags & SR_INHERITED_RECORDS) != 0;
    entry->is_trusted = entry->is_trusted || (flags & SR_INHERITED_TRUSTED) != 0;
}

void sr_inherited_add_all(struct sr_inherited *inherited, Strongroom__InheritedBackup *const *list,
                          size_t count)
{
    for (size_t i = 0; i < count; i++) {
        sr_inherited_add(inherited, list[i]->cluster_id, sr_bytes_from(list[i]->manifest_sha256),
                         (list[i]->has_records ? SR_INHERITED_RECORDS : 0) |
                             (list[i]->is_trusted ? SR_INHERITED_TRUSTED : 0));
    }
}

void sr_inherited_limit_to_level(struct sr_inherited *inherited, unsigned level)
{
    for (size_t i = 0; level < SR_LEVEL_TRUSTED_BACKUPS && i < inherited->count; i++) {
        inherited->list[i]->is_trusted = false;
    }
}

void sr_inherited_add_missing(struct sr_inherited *inherited, const uint64_t *cluster_ids,
                              size_t count)
{
    for (size_t i = 0; i < count && inherited->missing_count < SR_MISSING_BACKUPS_MAX; i++) {
        if (!includes(inherited->missing_backups_of, inherited->missing_count, cluster_ids[i])) {
            inherited->missing_backups_of[inherited->missing_count++] = cluster_ids[i];
        }
    }
}

static void add_unchecked(struct sr_inherited *inherited, const Strongroom__UncheckedEnd *end)
{
    Strongroom__UncheckedEnd *slots = inherited->end_slots;
    size_t at = 0;
    while (at < inherited->unchecked_count && slots[at].cluster_id != end->cluster_id) {
        at++;
    }
    if (at == SR_UNCHECKED_ENDS_MAX) {
        at--;
        memmove(slots, slots + 1, at * sizeof(*slots));
    } else if (at == inherited->unchecked_count) {
        inherited->unchecked_ends[inherited->unchecked_count++] = &slots[at];
    }
    /* The fields are copied one by one, because @end can point to unknown ones. */
    strongroom__unchecked_end__init(&slots[at]);
    slots[at].cluster_id = end->cluster_id;
    slots[at].revision = end->revision;
    slots[at].index = end->index;
}

void sr_inherited_add_unchecked(struct sr_inherited *inherited,
                                Strongroom__UncheckedEnd *const *ends, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        add_unchecked(inherited, ends[i]);
    }
}

/* The catalog records a backup only after the state that the backup contains. So a cluster that
 * continues a log with that record has all of the backup's contents, without reading it. */
void sr_inherited_add_catalog(struct sr_inherited *inherited,
                              const Strongroom__BackupCatalog *catalog, uint64_t cluster_id)
{
    sr_inherited_add_all(inherited, catalog->inherited, catalog->n_inherited);
    sr_inherited_add_missing(inherited, catalog->missing_backups_of, catalog->n_missing_backups_of);
    sr_inherited_add_unchecked(inherited, catalog->unchecked_ends, catalog->n_unchecked_ends);
    for (size_t i = 0; i < catalog->n_chain; i++) {
        const Strongroom__BackupChain *chain = catalog->chain[i];
        /* A survey ignores these, because incremental backups have the same changes first. */
        if (chain->kind == SR_ARCHIVE_CONSOLIDATED) {
            continue;
        }
        /* The ID is used to find the objects, so it is the one in their names. That differs from
         * @cluster_id if another signer's backups were at the target first. */
        sr_inherited_add(inherited, sr_backup_prefix_id(catalog, chain->target, cluster_id),
                         sr_bytes_from(chain->last_manifest_sha256),
                         SR_INHERITED_RECORDS | SR_INHERITED_TRUSTED);
    }
}

/* ---- Apply ---- */

/* An entry for another target would escape its replacement by the next survey of @target. The
 * limits bound the size of the catalog, which each change stores again. */
static bool is_valid_entry(const Strongroom__SupersededBackups *backups, const char *target)
{
    bool is_valid = backups->cluster_id != 0 && strcmp(backups->target, target) == 0 &&
                    backups->n_newest <= SR_NEWEST_BACKUPS_MAX &&
                    strlen(backups->error) <= SR_BACKUP_REASON_BYTES_MAX;
    for (size_t i = 0; is_valid && i < backups->n_newest; i++) {
        is_valid = backups->newest[i]->sha256.len == SR_SHA256_BYTES;
    }
    return is_valid;
}

/* Lists the entries of the other targets, and then those of @survey. */
static enum sr_api_error replace_entries(const Strongroom__BackupCatalog *catalog,
                                         const Strongroom__BackupSurvey *survey,
                                         Strongroom__SupersededBackups *ret[SR_SUPERSEDED_MAX],
                                         size_t *ret_count)
{
    size_t count = 0;
    for (size_t i = 0; i < catalog->n_superseded; i++) {
        ret[count] = catalog->superseded[i];
        count += strcmp(catalog->superseded[i]->target, survey->target) != 0;
    }
    /* Unlike `inherited`, this list cannot drop entries, because a forgotten one may be an unread
     * remainder that must block erasures. */
    if (survey->n_superseded > SR_SUPERSEDED_MAX - count) {
        return SR_API_BACKUP_CATALOG_FULL;
    }
    for (size_t i = 0; i < survey->n_superseded; i++) {
        if (!is_valid_entry(survey->superseded[i], survey->target)) {
            return SR_API_BACKUP_INVALID;
        }
        ret[count++] = survey->superseded[i];
    }
    *ret_count = count;
    return SR_API_NONE;
}

static bool are_others_surveyed(const Strongroom__BackupCatalog *catalog,
                                const Strongroom__BackupChain *own)
{
    bool are_surveyed = true;
    for (size_t i = 0; i < catalog->n_chain; i++) {
        const Strongroom__BackupChain *chain = catalog->chain[i];
        are_surveyed &= chain == own || chain->kind != SR_ARCHIVE_FULL || chain->is_surveyed;
    }
    return are_surveyed;
}

enum sr_api_error sr_backup_execute_survey(const Strongroom__BackupCatalog *catalog,
                                           const Strongroom__BackupSurvey *survey,
                                           struct sr_buf *ret_packed)
{
    /* The chain of full backups is needed because it stores whether the target is surveyed. */
    const Strongroom__BackupChain *old = sr_backup_chain(catalog, survey->target, SR_ARCHIVE_FULL);
    if (old == NULL) {
        return SR_API_BACKUP_NOT_FOUND;
    }
    Strongroom__BackupCatalog next = *catalog;
    Strongroom__SupersededBackups *superseded[SR_SUPERSEDED_MAX];
    enum sr_api_error error = replace_entries(catalog, survey, superseded, &next.n_superseded);
    if (error != SR_API_NONE) {
        return error;
    }
    /* A survey is final if none of the other clusters was still running, and so could add a backup.
     * A member that has just started needs a timeout to see that. Its survey must not stop the
     * erasures again. */
    Strongroom__BackupChain chain = *old;
    chain.is_surveyed = old->is_surveyed || survey->is_final;
    Strongroom__BackupChain *chains[SR_BACKUP_CHAINS_MAX];
    for (size_t i = 0; i < catalog->n_chain; i++) {
        chains[i] = catalog->chain[i] == old ? &chain : catalog->chain[i];
    }
    SR_AUTO_PTR(sr_free) struct sr_inherited *gaps = sr_zalloc(sizeof(*gaps));
    sr_inherited_add_missing(gaps, catalog->missing_backups_of, catalog->n_missing_backups_of);
    /* Only the first final report counts, so that a late one cannot undo a discard. */
    if (!old->is_surveyed) {
        sr_inherited_add_missing(gaps, survey->missing_backups_of, survey->n_missing_backups_of);
    }
    next.epoch++;
    next.chain = chains;
    next.missing_backups_of = gaps->missing_backups_of;
    next.n_missing_backups_of = gaps->missing_count;
    /* A later takeover would otherwise repeat the checks, after those backups have expired. */
    if (chain.is_surveyed && are_others_surveyed(catalog, old)) {
        next.n_unchecked_ends = 0;
    }
    next.superseded = superseded;
    sr_message_append(ret_packed, &next.base);
    return SR_API_NONE;
}

void sr_backup_execute_inherit(const Strongroom__BackupCatalog *catalog,
                               const struct sr_inherited *added, bool has_missed_sources,
                               unsigned level, struct sr_buf *ret_packed)
{
    Strongroom__BackupCatalog next = *catalog;
    SR_AUTO_PTR(sr_free) struct sr_inherited *all = sr_zalloc(sizeof(*all));
    sr_inherited_add_all(all, catalog->inherited, catalog->n_inherited);
    sr_inherited_add_all(all, added->list, added->count);
    sr_inherited_limit_to_level(all, level);
    sr_inherited_add_missing(all, catalog->missing_backups_of, catalog->n_missing_backups_of);
    sr_inherited_add_unchecked(all, catalog->unchecked_ends, catalog->n_unchecked_ends);
    /* A member of 0.9.0 would not know the list, and would apply an erasure that the others reject.
     */
    if (level >= SR_LEVEL_MISSING_BACKUPS) {
        sr_inherited_add_missing(all, added->missing_backups_of, added->missing_count);
        sr_inherited_add_unchecked(all, added->unchecked_ends, added->unchecked_count);
    }
    next.epoch++;
    next.missing_backups_of = all->missing_backups_of;
    next.n_missing_backups_of = all->missing_count;
    next.unchecked_ends = all->unchecked_ends;
    next.n_unchecked_ends = all->unchecked_count;
    next.inherited = all->list;
    next.n_inherited = all->count;
    /* Merges and discards pass false. They deal only with known backups, so they must not end the
     * wait for a target that is not surveyed yet. */
    next.has_missed_sources = catalog->has_missed_sources || has_missed_sources;
    sr_message_append(ret_packed, &next.base);
}

void sr_backup_execute_discard_missing(const Strongroom__BackupCatalog *catalog,
                                       uint64_t cluster_id, struct sr_buf *ret_packed)
{
    Strongroom__BackupCatalog next = *catalog;
    uint64_t kept[SR_MISSING_BACKUPS_MAX];
    next.epoch++;
    next.missing_backups_of = kept;
    next.n_missing_backups_of = 0;
    for (size_t i = 0; i < catalog->n_missing_backups_of; i++) {
        if (catalog->missing_backups_of[i] != cluster_id) {
            kept[next.n_missing_backups_of++] = catalog->missing_backups_of[i];
        }
    }
    sr_message_append(ret_packed, &next.base);
}
