/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates and queries backup catalogs. These functions only read the catalog passed to them.
 *
 * For each target and each kind of backup, full or incremental, the catalog has a chain with the
 * progress so far, and at most one claim, which names the member that is uploading. Each full
 * backup has an entry. Commands copy these lists into arrays of a fixed size, rely on their order,
 * and compare keys without checking their sizes. So a catalog from a disk or a snapshot must be
 * validated first.
 */
#include <string.h>

#include "base/duration.h"
#include "proto/limits.h"
#include "storage/encryption/curves.h"
#include "storage/state/backup/backup_command.h"
#include "storage/state/backup/backups.h"
#include "storage/state/backup/predecessor.h"
#include "storage/state/backup/protection.h"
#include "storage/state/backup/series.h"
#include "storage/state/backup/used_targets.h"

/* ---- Validation ---- */

int sr_backup_compare(const char *target, uint32_t kind, const char *other, uint32_t other_kind)
{
    int order = strcmp(target, other);
    return order != 0 ? order : (kind > other_kind) - (kind < other_kind);
}

static bool chains_are_valid(const Strongroom__BackupCatalog *catalog)
{
    for (size_t i = 1; i < catalog->n_chain; i++) {
        if (sr_backup_compare(catalog->chain[i - 1]->target, catalog->chain[i - 1]->kind,
                              catalog->chain[i]->target, catalog->chain[i]->kind) >= 0) {
            return false;
        }
    }
    for (size_t i = 0; i < catalog->n_chain; i++) {
        const Strongroom__KeptBackups *kept = catalog->chain[i]->kept;
        if (!sr_series_is_valid(catalog->chain[i]->series) ||
            (kept != NULL &&
             (kept->n_full > SR_KEPT_FULL_MAX || kept->n_ranges > SR_KEPT_RANGES_MAX))) {
            return false;
        }
    }
    return catalog->n_chain <= SR_BACKUP_CHAINS_MAX;
}

/* Whether the claims are in order and each has a chain. So there are never more claims than
 * chains. */
static bool claims_are_valid(const Strongroom__BackupCatalog *catalog)
{
    size_t at = 0;
    /* Each claim uses up its chain, so a second claim for the same chain finds none. */
    for (size_t i = 0; i < catalog->n_claim; i++, at++) {
        const Strongroom__BackupClaim *claim = catalog->claim[i];
        while (at < catalog->n_chain &&
               sr_backup_compare(catalog->chain[at]->target, catalog->chain[at]->kind,
                                 claim->target, claim->kind) < 0) {
            at++;
        }
        if (at == catalog->n_chain ||
            sr_backup_compare(catalog->chain[at]->target, catalog->chain[at]->kind, claim->target,
                              claim->kind) != 0) {
            return false;
        }
    }
    return true;
}

static bool entries_are_valid(const Strongroom__BackupCatalog *catalog)
{
    for (size_t i = 1; i < catalog->n_entry; i++) {
        const Strongroom__BackupEntry *before = catalog->entry[i - 1];
        const Strongroom__BackupEntry *entry = catalog->entry[i];
        int order = strcmp(before->target, entry->target);
        if (order > 0 || (order == 0 && before->sequence >= entry->sequence)) {
            return false;
        }
    }
    return catalog->n_entry <= SR_BACKUP_ENTRIES_MAX;
}

static bool previous_keys_are_valid(const Strongroom__BackupCatalog *catalog)
{
    /* unconfirmed_keys counts the newest of the retired keys, and is used to index them. */
    bool is_valid = catalog->n_retired_keys <= SR_BACKUP_RETIRED_KEYS_MAX &&
                    catalog->unconfirmed_keys <= catalog->n_retired_keys;
    for (size_t i = 0; is_valid && i < catalog->n_retired_keys; i++) {
        const Strongroom__BackupRetiredKey *previous = catalog->retired_keys[i];
        is_valid = previous->public_key.len == SR_SIGNING_BYTES &&
                   previous->wrapping_key_id.len == SR_KEY_ID_BYTES &&
                   previous->signature.len == SR_SIGNATURE_BYTES;
    }
    return is_valid;
}

static bool predecessors_are_valid(const Strongroom__BackupCatalog *catalog)
{
    bool is_valid = catalog->n_predecessor <= SR_BACKUP_TARGETS_MAX;
    for (size_t i = 0; is_valid && i < catalog->n_predecessor; i++) {
        is_valid = sr_predecessor_is_valid(catalog->predecessor[i]);
    }
    return is_valid;
}

bool sr_backup_catalog_is_valid(const Strongroom__BackupCatalog *catalog)
{
    /* Epoch 0 stands for "no catalog yet", and is never stored. */
    return catalog->epoch > 0 && catalog->public_key.len == SR_SIGNING_BYTES &&
           catalog->wrapping_key_id.len == SR_KEY_ID_BYTES &&
           catalog->secret_sha256.len == SR_SHA256_BYTES && previous_keys_are_valid(catalog) &&
           chains_are_valid(catalog) && claims_are_valid(catalog) && entries_are_valid(catalog) &&
           catalog->n_superseded <= SR_SUPERSEDED_MAX && catalog->n_inherited <= SR_INHERITED_MAX &&
           catalog->n_missing_backups_of <= SR_MISSING_BACKUPS_MAX &&
           catalog->n_unchecked_ends <= SR_UNCHECKED_ENDS_MAX &&
           catalog->n_used <= SR_USED_TARGETS_MAX && predecessors_are_valid(catalog);
}

/* ---- Queries ---- */

const Strongroom__BackupClaim *sr_backup_claim(const Strongroom__BackupCatalog *catalog,
                                               const char *target, uint32_t kind)
{
    for (size_t i = 0; i < catalog->n_claim; i++) {
        if (sr_backup_compare(catalog->claim[i]->target, catalog->claim[i]->kind, target, kind) ==
            0) {
            return catalog->claim[i];
        }
    }
    return NULL;
}

const Strongroom__BackupChain *sr_backup_chain(const Strongroom__BackupCatalog *catalog,
                                               const char *target, uint32_t kind)
{
    for (size_t i = 0; i < catalog->n_chain; i++) {
        if (sr_backup_compare(catalog->chain[i]->target, catalog->chain[i]->kind, target, kind) ==
            0) {
            return catalog->chain[i];
        }
    }
    return NULL;
}

const Strongroom__BackupEntry *sr_backup_entry(const Strongroom__BackupCatalog *catalog,
                                               const char *target, uint64_t sequence)
{
    for (size_t i = 0; i < catalog->n_entry; i++) {
        if (catalog->entry[i]->sequence == sequence &&
            strcmp(catalog->entry[i]->target, target) == 0) {
            return catalog->entry[i];
        }
    }
    return NULL;
}

/* The chain of full backups determines the prefix for both kinds. Its prefix_id is 0 until a member
 * has listed the target. The prefix begins the names of this cluster's objects. It differs from the
 * cluster's ID if objects that another key has signed were there first, so that the two sets of
 * backups do not mix. */
uint64_t sr_backup_prefix_id(const Strongroom__BackupCatalog *catalog, const char *target,
                             uint64_t cluster_id)
{
    const Strongroom__BackupChain *chain = sr_backup_chain(catalog, target, SR_ARCHIVE_FULL);
    return chain != NULL && chain->prefix_id != 0 ? chain->prefix_id : cluster_id;
}

/* Whether the absence of this incremental backup would be a new loss. Those before oldest_sequence
 * were pruned, and 0 there means that none is left. Those up to lost_sequence are at or before a
 * known gap, and must not raise another alert. Replaced ones may have been deleted
 * early. Those after last_sequence are not complete. */
bool sr_backup_is_expected(const Strongroom__BackupChain *chain, uint64_t sequence)
{
    return chain->oldest_sequence != 0 && sequence >= chain->oldest_sequence &&
           sequence > chain->lost_sequence && sr_backup_replaced_range(chain, sequence) == NULL &&
           sequence <= chain->last_sequence;
}

/* A restore of the newest state needs the newest full backup and the incremental ones after it, so
 * a later full backup repairs any loss. Log indexes are compared, because changes of access and
 * audit entries do not advance the revision. */
bool sr_backup_has_unrepaired_loss(const Strongroom__BackupCatalog *catalog, const char *target)
{
    const Strongroom__BackupEntry *newest = sr_backup_newest(catalog, target, false);
    const Strongroom__BackupChain *chain = sr_backup_chain(catalog, target, SR_ARCHIVE_INCREMENTAL);
    const Strongroom__BackupChain *consolidated =
        sr_backup_chain(catalog, target, SR_ARCHIVE_CONSOLIDATED);
    if (sr_backup_predecessor(catalog, target) != NULL) {
        return chain != NULL && chain->lost_index > 0;
    }
    return newest != NULL &&
           (newest->missing_ms != 0 || (chain != NULL && chain->lost_index > newest->index) ||
            (consolidated != NULL && consolidated->lost_index > newest->index));
}

/* Both kinds of backups carry the changes of access, so the later chain counts. But an incremental
 * backup has only the rows that changed, so nothing counts while one that it builds on is missing.
 * The result is the log index up to which a restore from @target would find those changes, such as
 * revoked grants and legal holds. */
uint64_t sr_backup_witnessed_index(const Strongroom__BackupCatalog *catalog, const char *target)
{
    if (sr_backup_has_unrepaired_loss(catalog, target)) {
        return 0;
    }
    uint64_t index = 0;
    for (size_t i = 0; i < catalog->n_chain; i++) {
        const Strongroom__BackupChain *chain = catalog->chain[i];
        if (strcmp(chain->target, target) == 0 && chain->witnessed_index > index) {
            index = chain->witnessed_index;
        }
    }
    return index;
}

/* As below, for the targets whose first incremental backup will continue a predecessor's. */
static int64_t predecessor_revision(const Strongroom__BackupCatalog *catalog, uint64_t newest_ms)
{
    int64_t lowest = INT64_MAX;
    for (size_t i = 0; i < catalog->n_predecessor; i++) {
        const Strongroom__PredecessorBackups *predecessor = catalog->predecessor[i];
        const Strongroom__BackupChain *chain =
            sr_backup_chain(catalog, predecessor->target, SR_ARCHIVE_INCREMENTAL);
        /* A restored cluster may have no targets, and so no job that would release the versions. */
        bool is_used = sr_backup_chain(catalog, predecessor->target, SR_ARCHIVE_FULL) != NULL;
        if (sr_backup_predecessor(catalog, predecessor->target) != NULL && is_used &&
            (chain == NULL || chain->last_sequence == 0) &&
            predecessor->finished_ms + SR_DAY_MS >= newest_ms && predecessor->revision < lowest) {
            lowest = predecessor->revision;
        }
    }
    return lowest;
}

/* Returns the revision after which compaction must keep all versions, because some target still
 * needs them. A target that is more than a day behind the newest backup does not hold compaction
 * back. If it then misses versions, it gets a full backup instead. The day is measured from the
 * newest backup, and not from now, so that a cluster that was stopped for longer still keeps its
 * versions. INT64_MAX means that no target needs any. */
int64_t sr_backup_uploaded_revision(const Strongroom__BackupCatalog *catalog)
{
    int64_t lowest = INT64_MAX;
    uint64_t newest_ms = 0;
    for (size_t i = 0; i < catalog->n_chain; i++) {
        newest_ms =
            catalog->chain[i]->finished_ms > newest_ms ? catalog->chain[i]->finished_ms : newest_ms;
    }
    for (size_t i = 0; i < catalog->n_chain; i++) {
        const Strongroom__BackupChain *full = catalog->chain[i];
        const Strongroom__BackupChain *incremental =
            sr_backup_chain(catalog, full->target, SR_ARCHIVE_INCREMENTAL);
        const Strongroom__BackupChain *last =
            incremental != NULL && incremental->last_sequence > 0 ? incremental : full;
        /* Each target is counted once, at its chain of full backups. Its next incremental backup
         * continues the last one or, if there is none, the full backup. */
        if (full->kind == SR_ARCHIVE_FULL && last->last_sequence > 0 &&
            last->finished_ms + SR_DAY_MS >= newest_ms && last->until_revision < lowest) {
            lowest = last->until_revision;
        }
        /* The next consolidated backup starts earlier than any incremental one. */
        if (full->series != NULL && full->finished_ms + SR_DAY_MS >= newest_ms &&
            full->series->next->revision < lowest) {
            lowest = full->series->next->revision;
        }
    }
    int64_t continued = predecessor_revision(catalog, newest_ms);
    return continued < lowest ? continued : lowest;
}

/* A target's entries are sorted by sequence, so the last match is the newest. With @tested, only a
 * backup that has passed a trial restore counts, because the others are not known to be
 * restorable. */
const Strongroom__BackupEntry *sr_backup_newest(const Strongroom__BackupCatalog *catalog,
                                                const char *target, bool tested)
{
    for (size_t i = catalog->n_entry; i > 0; i--) {
        const Strongroom__BackupEntry *entry = catalog->entry[i - 1];
        if (strcmp(entry->target, target) == 0 && (entry->test_passed || !tested)) {
            return entry;
        }
    }
    return NULL;
}

/* A claim has no deadline, because the members' clocks differ. Each member instead measures on its
 * own clock how long the claim has been unchanged. A renewal or another claim restarts that time.
 * Claims are numbered from 1, so a zeroed watch matches none. Taking over from a holder that is
 * only slow is safe, because the new claim gets another sequence, and the old holder's completion
 * is rejected. */
bool sr_backup_watch_check(struct sr_backup_watch *watch, const Strongroom__BackupClaim *claim,
                           uint64_t now_ns, uint64_t ttl_ns)
{
    if (claim == NULL) {
        *watch = (struct sr_backup_watch){0};
        return false;
    }
    if (watch->number != claim->number || watch->renewals != claim->renewals) {
        *watch = (struct sr_backup_watch){
            .number = claim->number, .renewals = claim->renewals, .since_ns = now_ns};
        return false;
    }
    return now_ns - watch->since_ns >= ttl_ns;
}

/* The audit entries of a backup must continue those of the backup that it follows, or a restored
 * audit log would have a gap. That is the last incremental backup if it ends at @since, and
 * otherwise the last full one. */
uint64_t sr_backup_audit_since(const Strongroom__BackupCatalog *catalog, const char *target,
                               int64_t since)
{
    const Strongroom__BackupChain *chain = sr_backup_chain(catalog, target, SR_ARCHIVE_INCREMENTAL);
    if (chain == NULL || chain->last_sequence == 0 || chain->until_revision != since) {
        const Strongroom__PredecessorBackups *predecessor = sr_backup_predecessor(catalog, target);
        if (predecessor != NULL && predecessor->revision == since) {
            return predecessor->audit_until;
        }
        chain = sr_backup_chain(catalog, target, SR_ARCHIVE_FULL);
    }
    return chain == NULL ? 0 : chain->audit_until;
}

/* Returns the audit entry after which the next backup at @target continues. Later entries must stay
 * in the database. If incremental backups are no longer made, their chain is not followed, because
 * it never advances, and would keep those entries there forever. */
uint64_t sr_backup_audit_until(const Strongroom__BackupCatalog *catalog, const char *target,
                               bool with_incrementals)
{
    const Strongroom__BackupChain *incremental =
        with_incrementals ? sr_backup_chain(catalog, target, SR_ARCHIVE_INCREMENTAL) : NULL;
    return sr_backup_audit_since(catalog, target,
                                 incremental == NULL ? 0 : incremental->until_revision);
}

const char *sr_backup_deletion_warning(const Strongroom__BackupCatalog *catalog, const char *target)
{
    const Strongroom__BackupChain *chain = sr_backup_chain(catalog, target, SR_ARCHIVE_FULL);
    return chain != NULL ? chain->deletion_warning : "";
}
