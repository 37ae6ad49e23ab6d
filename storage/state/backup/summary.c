/* SPDX-License-Identifier: Apache-2.0
 *
 * Turns the backup catalog into the status that operators see, grouped by target. The admin port
 * and the command both use this code, so their JSON cannot drift apart (decision 0161).
 *
 * The audience selects the fields. Only a client of the API (SR_AUDIENCE_CLIENT) gets all of them.
 * Monitoring uses the admin port, which has another CA than the client port, or none. So it does
 * not get the fields for the targets' URLs, the signing keys, or the superseded clusters. The
 * fields are listed by hand, because a generic conversion would publish each new one there.
 */
#include "storage/state/backup/summary.h"

#include <string.h>

#include "storage/state/backup/backups.h"
#include "storage/state/backup/remainder.h"

struct sr_backup_summary sr_backup_summarize(const Strongroom__BackupCatalog *catalog,
                                             const char *target)
{
    struct sr_backup_summary summary = {0};
    for (size_t i = 0; i < catalog->n_entry; i++) {
        const Strongroom__BackupEntry *entry = catalog->entry[i];
        if (strcmp(entry->target, target) != 0) {
            continue;
        }
        summary.stored++;
        /* A backup whose restore test has failed is not known to be restorable either. */
        summary.untested += !entry->test_passed;
        /* A member has not found this backup at the target, so `stored` alone would overstate what
         * can be restored. */
        summary.missing += entry->missing_ms != 0;
        /* This is the latest test, even if it has failed. Entries are in the order of their
         * creation, which need not be that of their tests. The time 0 means "never tested", and the
         * newer backup wins a tie. */
        if (entry->tested_ms > 0 &&
            (summary.last_tested == NULL || entry->tested_ms >= summary.last_tested->tested_ms)) {
            summary.last_tested = entry;
        }
    }
    return summary;
}

/* The catalog lists the retired keys oldest first, and @index counts from the newest. The size is
 * checked because the command gets its catalog from a response, and has not validated it. */
void sr_backup_retired_fingerprint(const Strongroom__BackupCatalog *catalog, size_t index,
                                   char out[SR_FINGERPRINT_CHARS + 1])
{
    *out = 0;
    if (index < catalog->n_retired_keys &&
        catalog->retired_keys[catalog->n_retired_keys - 1 - index]->public_key.len ==
            SR_SIGNING_BYTES) {
        sr_fingerprint(catalog->retired_keys[catalog->n_retired_keys - 1 - index]->public_key.data,
                       out);
    }
}

/* ---- JSON ---- */

/* A chain is the progress of the full or the incremental backups at one target. Its claim names the
 * member that may upload now, and exists only while a member has that right. */
static json_t *chain_json(const Strongroom__BackupCatalog *catalog, const char *target,
                          enum sr_archive_kind kind, enum sr_audience audience)
{
    static const Strongroom__BackupChain empty = STRONGROOM__BACKUP_CHAIN__INIT;
    const Strongroom__BackupClaim *claim = sr_backup_claim(catalog, target, kind);
    const Strongroom__BackupChain *chain = sr_backup_chain(catalog, target, kind);
    /* A target has no chain before its first upload starts. It still gets all fields, with
     * zeros. */
    chain = chain != NULL ? chain : &empty;
    json_t *json = json_object();
    sr_json_set_number(json, "last_sequence", chain->last_sequence);
    sr_json_set_integer(json, "revision", chain->until_revision);
    sr_json_set_number(json, "finished_ms", chain->finished_ms);
    sr_json_set_number(json, "completed", chain->completed);
    sr_json_set_number(json, "failed", chain->failed);
    sr_json_set_text(json, "failure", chain->failure);
    sr_json_set_id(json, "claimed_by", claim == NULL ? 0 : claim->member_id);
    if (audience == SR_AUDIENCE_CLIENT) {
        sr_json_set_number(json, "claimed_sequence", claim == NULL ? 0 : claim->sequence);
        sr_json_set_number(json, "failed_ms", chain->failed_ms);
    }
    return json;
}

static json_t *restore_test_json(const Strongroom__BackupEntry *last, bool in_progress)
{
    json_t *json = json_object();
    sr_json_set_bool(json, "in_progress", in_progress);
    /* Before the first test, the result is omitted, because "success": false would read as a failed
     * test. */
    if (last != NULL) {
        sr_json_set_number(json, "sequence", last->sequence);
        sr_json_set_bool(json, "success", last->test_passed);
        sr_json_set_number(json, "finished_ms", last->tested_ms);
        sr_json_set_number(json, "duration_ms", last->test_duration_ms);
        sr_json_set_text(json, "failure", last->test_failure);
    }
    return json;
}

/* Describes the backups of a cluster that this one has replaced. "remainder" is what this cluster
 * may lack of them: nothing, records, or even changes of access ("unread"). */
static json_t *superseded_json(const Strongroom__BackupCatalog *catalog,
                               const Strongroom__SupersededBackups *backups)
{
    static const char *const remainders[] = {[SR_REMAINDER_NONE] = "none",
                                             [SR_REMAINDER_RECORDS] = "records",
                                             [SR_REMAINDER_UNREAD] = "unread"};
    json_t *json = json_object();
    sr_json_set_id(json, "cluster", backups->cluster_id);
    sr_json_set_number(json, "backups", backups->backups);
    sr_json_set_integer(json, "revision", backups->revision);
    sr_json_set_text(json, "remainder", remainders[sr_backup_remainder(catalog, backups)]);
    sr_json_set_bool(json, "has_keys", backups->has_keys);
    sr_json_set_text(json, "error", backups->error);
    return json;
}

static json_t *target_json(const Strongroom__BackupCatalog *catalog,
                           const Strongroom__V1__BackupTarget *target, enum sr_audience audience)
{
    const char *name = target->name;
    struct sr_backup_summary summary = sr_backup_summarize(catalog, name);
    /* summary.last_tested may have failed its test. The time of the last success must still be
     * reported then, so it comes from this entry. */
    const Strongroom__BackupEntry *passed = sr_backup_newest(catalog, name, true);
    json_t *json = json_object();
    sr_json_set_text(json, "name", name);
    sr_json_set_text(json, "region", target->region);
    sr_json_set_integer(json, "lag_ms", target->lag_ms);
    sr_json_set_integer(json, "lag_revisions", target->lag_revisions);
    sr_json_set_number(json, "count", summary.stored);
    sr_json_set_number(json, "untested", summary.untested);
    sr_json_set_text(json, "deletion_warning", sr_backup_deletion_warning(catalog, name));
    sr_json_set_number(json, "last_test_success_ms", passed == NULL ? 0 : passed->tested_ms);
    json_object_set_new(json, "restore_test",
                        restore_test_json(summary.last_tested, target->testing));
    json_object_set_new(json, "full", chain_json(catalog, name, SR_ARCHIVE_FULL, audience));
    json_object_set_new(json, "incremental",
                        chain_json(catalog, name, SR_ARCHIVE_INCREMENTAL, audience));
    json_object_set_new(json, "consolidated",
                        chain_json(catalog, name, SR_ARCHIVE_CONSOLIDATED, audience));
    if (audience != SR_AUDIENCE_CLIENT) {
        return json;
    }
    sr_json_set_text(json, "url", target->url);
    sr_json_set_number(json, "restorable_from_ms", target->restorable_from_ms);
    sr_json_set_number(json, "restorable_until_ms", target->restorable_until_ms);
    /* An operator needs this ID to find the objects. It is not the cluster's own if another
     * cluster's backups were already stored under that, which is a conflict. */
    sr_json_set_id(json, "prefix_id", target->prefix_id);
    sr_json_set_bool(json, "prefix_conflict", target->prefix_conflict);
    /* Unread backups of a replaced cluster may have a legal hold, so no erasure is carried out. */
    sr_json_set_bool(json, "blocks_erasures", sr_backup_blocks_erasures(catalog, name));
    json_t *superseded = sr_json_set_array(json, "superseded");
    for (size_t i = 0; i < catalog->n_superseded; i++) {
        if (strcmp(catalog->superseded[i]->target, name) == 0) {
            json_array_append_new(superseded, superseded_json(catalog, catalog->superseded[i]));
        }
    }
    return json;
}

json_t *sr_backup_status_json(const Strongroom__V1__BackupStatusResponse *status,
                              enum sr_audience audience)
{
    json_t *json = json_object();
    sr_json_set_number(json, "epoch", status->catalog->epoch);
    sr_json_set_number(json, "next_ms", status->next_ms);
    if (audience == SR_AUDIENCE_CLIENT) {
        sr_json_set_text(json, "fingerprint", status->fingerprint);
        /* Older backups are signed with the retired keys, so an operator needs these to identify
         * their signer. */
        json_t *retired = sr_json_set_array(json, "retired_fingerprints");
        for (size_t i = 0; i < status->catalog->n_retired_keys; i++) {
            char fingerprint[SR_FINGERPRINT_CHARS + 1];
            sr_backup_retired_fingerprint(status->catalog, i, fingerprint);
            json_array_append_new(retired, sr_json_string(fingerprint));
        }
    }
    /* A store is a first cluster and all that have taken over from it. The generation shows this
     * one's rank among them, of which the highest is current. Only the API's response has it, and
     * the status that the admin port builds does not. */
    if (status->generation != NULL) {
        sr_json_set_id(json, "store", status->generation->store_id);
        sr_json_set_number(json, "generation", status->generation->number);
    }
    /* The targets come from @status, because the catalog lacks a target until its first upload
     * starts, and has neither its region nor its lag. */
    json_t *targets = sr_json_set_array(json, "targets");
    for (size_t i = 0; i < status->n_targets; i++) {
        json_array_append_new(targets, target_json(status->catalog, status->targets[i], audience));
    }
    return json;
}
