/* SPDX-License-Identifier: Apache-2.0
 *
 * Prints the list of full backups, as text and as JSON, and the status of the targets as text.
 */
#include "cli/backup/print.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/hex.h"
#include "base/rfc3339.h"
#include "cli/util/output.h"
#include "storage/encryption/archive_key.h"
#include "storage/state/backup/backups.h"
#include "storage/state/backup/protection.h"
#include "storage/state/backup/remainder.h"
#include "storage/state/backup/summary.h"

/* Formats @time_ms in UTC, or as "never" if it is 0. */
static const char *time_text(char out[SR_RFC3339_CHARS], uint64_t time_ms)
{
    return time_ms == 0 ? "never" : sr_rfc3339_text(time_ms - time_ms % 1000, out);
}

/* ---- Full backups ---- */

static const char *test_status_text(const Strongroom__BackupEntry *entry)
{
    return entry->missing_ms > 0  ? "MISSING"
           : entry->test_passed   ? "passed"
           : entry->tested_ms > 0 ? "FAILED"
                                  : "untested";
}

void backup_print_list(const BackupStatus *status, const char *target)
{
    static const char *const titles[] = {"TARGET", "SEQUENCE",     "REVISION",    "STARTED",
                                         "SIZE",   "RESTORE TEST", "LOCKED UNTIL"};
    struct output_table table;
    output_table_open(&table, titles, sizeof(titles) / sizeof(titles[0]));
    for (size_t i = 0; i < status->catalog->n_entry; i++) {
        const Strongroom__BackupEntry *entry = status->catalog->entry[i];
        if (target != NULL && strcmp(entry->target, target) != 0) {
            continue;
        }
        char text[SR_RFC3339_CHARS];
        output_table_row(&table);
        output_table_set(&table, 0, "%s", entry->target);
        output_table_set(&table, 1, "%" PRIu64, entry->sequence);
        output_table_set(&table, 2, "%" PRId64, entry->revision);
        output_table_set(&table, 3, "%s", time_text(text, entry->started_ms));
        output_table_set(&table, 4, "%s", text_size(entry->size, (char[TEXT_SIZE_CHARS]){0}));
        output_table_set(&table, 5, "%s", test_status_text(entry));
        output_table_set(&table, 6, "%s",
                         entry->locked_until_ms == 0 ? "-"
                                                     : time_text(text, entry->locked_until_ms));
    }
    output_table_close(&table);
}

static void put_hex(json_t *json, const char *name, const ProtobufCBinaryData *data)
{
    char text[2 * 32 + 1];
    sr_json_set_text(json, name, sr_hex(data->data, data->len < 32 ? data->len : 32, text));
}

static json_t *entry_json(const Strongroom__BackupEntry *entry)
{
    json_t *json = json_object();
    sr_json_set_text(json, "target", entry->target);
    sr_json_set_number(json, "sequence", entry->sequence);
    sr_json_set_id(json, "member", entry->member_id);
    sr_json_set_integer(json, "revision", entry->revision);
    sr_json_set_number(json, "index", entry->index);
    sr_json_set_number(json, "bytes", entry->size);
    sr_json_set_number(json, "started_ms", entry->started_ms);
    sr_json_set_number(json, "finished_ms", entry->finished_ms);
    sr_json_set_number(json, "locked_until_ms", entry->locked_until_ms);
    sr_json_set_number(json, "missing_ms", entry->missing_ms);
    sr_json_set_bool(json, "test_passed", entry->test_passed);
    sr_json_set_number(json, "tested_ms", entry->tested_ms);
    sr_json_set_number(json, "test_duration_ms", entry->test_duration_ms);
    sr_json_set_text(json, "test_failure", entry->test_failure);
    put_hex(json, "archive_id", &entry->archive_id);
    put_hex(json, "manifest_sha256", &entry->manifest_sha256);
    put_hex(json, "state_hash", &entry->state_hash);
    return json;
}

void backup_print_list_json(const BackupStatus *status, const char *target)
{
    json_t *list = json_array();
    for (size_t i = 0; i < status->catalog->n_entry; i++) {
        if (target == NULL || strcmp(status->catalog->entry[i]->target, target) == 0) {
            json_array_append_new(list, entry_json(status->catalog->entry[i]));
        }
    }
    output_object(list);
}

/* ---- Status ---- */

static void print_chain(const BackupStatus *status, const char *target, enum sr_archive_kind kind)
{
    const Strongroom__BackupChain *chain = sr_backup_chain(status->catalog, target, kind);
    const Strongroom__BackupClaim *claim = sr_backup_claim(status->catalog, target, kind);
    char text[SR_RFC3339_CHARS];
    printf("  %s: ", sr_archive_kind_text(kind));
    if (chain == NULL || chain->completed == 0) {
        printf("none yet");
    } else {
        printf("last %s, at revision %" PRId64 "; %" PRIu64 " completed, %" PRIu64 " failed",
               time_text(text, chain->finished_ms), chain->until_revision, chain->completed,
               chain->failed);
    }
    if (claim != NULL && kind != SR_ARCHIVE_INCREMENTAL) {
        printf("; member %016" PRIx64 " is uploading number %" PRIu64 " now", claim->member_id,
               claim->sequence);
    }
    puts("");
    if (chain != NULL && *chain->failure != 0) {
        printf("    failed %s: %s\n", time_text(text, chain->failed_ms), chain->failure);
    }
}

static void print_restore_test(const Strongroom__BackupEntry *last)
{
    char text[SR_RFC3339_CHARS];
    if (last == NULL) {
        puts("  restore test: none yet");
    } else if (last->test_passed) {
        printf("  restore test: full backup %" PRIu64 " was restored %s, in %.1f s\n",
               last->sequence, time_text(text, last->tested_ms),
               (double)last->test_duration_ms / 1000);
    } else {
        printf("  restore test: full backup %" PRIu64 " COULD NOT BE RESTORED %s: %s\n",
               last->sequence, time_text(text, last->tested_ms), last->test_failure);
    }
}

static void print_superseded(const Strongroom__BackupCatalog *catalog,
                             const Strongroom__SupersededBackups *backups)
{
    static const char *const states[] = {
        [SR_REMAINDER_NONE] = "inherited; they expire like this cluster's own",
        [SR_REMAINDER_RECORDS] = "REMAINDER with records that this cluster may lack",
        [SR_REMAINDER_UNREAD] = "REMAINDER, unread"};
    printf("  superseded cluster %016" PRIx64 ": %" PRIu64 " backups, up to revision %" PRId64
           ": %s\n",
           backups->cluster_id, backups->backups, backups->revision,
           states[sr_backup_remainder(catalog, backups)]);
    if (backups->error[0] != 0) {
        printf("    %s: %s\n",
               backups->has_keys ? "its subject keys are not deleted yet" : "they did not expire",
               backups->error);
    }
}

static void print_protection(const Strongroom__BackupChain *chain)
{
    char text[SR_RFC3339_CHARS];
    if (sr_backup_protected_until(chain) != 0) {
        printf("  locked: with the subject keys, until at least %s\n",
               time_text(text, sr_backup_protected_until(chain)));
    } else if (chain->backups_locked_until_ms != 0) {
        printf("  locked: until at least %s, but NOT the subject keys\n",
               time_text(text, chain->backups_locked_until_ms));
        puts("    without them, no subject's records can be restored: see Exceptions in "
             "docs/operations/object-lock.md");
    }
    if (chain->unshared_member[0] != 0) {
        printf("  NOT SHARED: %s does not see backups that other members see, so a restore may "
               "fail\n    %s\n",
               chain->unshared_member, SR_UNSHARED_REMEDY);
    }
    if (chain->lock_failure[0] != 0) {
        printf("  WARNING: the locks are not renewed: %s\n", chain->lock_failure);
    }
    if (chain->repaired_ms != 0) {
        printf("  last found missing or corrupt: %s, %s\n", chain->repaired_object,
               time_text(text, chain->repaired_ms));
    }
}

static void print_target(const BackupStatus *status, const Strongroom__V1__BackupTarget *target)
{
    struct sr_backup_summary summary = sr_backup_summarize(status->catalog, target->name);
    printf("\n%s: %s%s%s\n", target->name, target->url, *target->region == 0 ? "" : ", in ",
           target->region);
    printf("  stored: %u full backups, %u of them tested\n", summary.stored,
           summary.stored - summary.untested);
    if (summary.missing > 0) {
        printf("  MISSING: %u of them are no longer at the target\n", summary.missing);
    }
    const char *warning = sr_backup_deletion_warning(status->catalog, target->name);
    if (*warning != 0) {
        printf("  WARNING: %s\n", warning);
    }
    print_chain(status, target->name, SR_ARCHIVE_FULL);
    if (sr_backup_chain(status->catalog, target->name, SR_ARCHIVE_CONSOLIDATED) != NULL) {
        print_chain(status, target->name, SR_ARCHIVE_CONSOLIDATED);
    }
    print_chain(status, target->name, SR_ARCHIVE_INCREMENTAL);
    if (target->lag_ms < 0) {
        puts("  lag: no backup yet");
    } else {
        printf("  lag: %" PRId64 " revisions, %.1f s\n", target->lag_revisions,
               (double)target->lag_ms / 1000);
    }
    if (target->restorable_from_ms > 0) {
        char text[SR_RFC3339_CHARS];
        char until[SR_RFC3339_CHARS];
        printf("  restorable: any time from %s to %s\n",
               time_text(text, target->restorable_from_ms),
               time_text(until, target->restorable_until_ms));
    }
    if (target->prefix_conflict) {
        printf("  prefix conflict, using %016" PRIx64
               ": backups signed by another key are stored under this cluster's ID, "
               "and are left untouched\n",
               target->prefix_id);
    }
    const Strongroom__BackupChain *full =
        sr_backup_chain(status->catalog, target->name, SR_ARCHIVE_FULL);
    if (full != NULL) {
        print_protection(full);
    }
    print_restore_test(summary.last_tested);
    for (size_t i = 0; i < status->catalog->n_superseded; i++) {
        const Strongroom__SupersededBackups *backups = status->catalog->superseded[i];
        if (strcmp(backups->target, target->name) == 0 &&
            (backups->backups > 0 || backups->has_keys)) {
            print_superseded(status->catalog, backups);
        }
    }
    if (status->rehearsal == NULL && sr_backup_blocks_erasures(status->catalog, target->name)) {
        puts("  erasures and purges WAIT, because the cluster may lack legal holds of a superseded "
             "one: see Remainders in docs/operations/takeovers.md");
    }
}

static void print_signer(const BackupStatus *status)
{
    char previous[SR_FINGERPRINT_CHARS + 1];
    if (status->generation != NULL) {
        printf("generation: %" PRIu64 " of store %016" PRIx64 "\n", status->generation->number,
               status->generation->store_id);
    }
    printf("signed by: %s\n", status->fingerprint);
    sr_backup_retired_fingerprint(status->catalog, 0, previous);
    if (*previous != 0) {
        printf("  before the last key rotation: %s\n", previous);
    }
}

static void print_missing_backups(const Strongroom__BackupCatalog *catalog)
{
    for (size_t i = 0; catalog != NULL && i < catalog->n_missing_backups_of; i++) {
        printf("the last backups of cluster %016" PRIx64
               " are MISSING, so erasures and purges wait: see `strongroom takeover status`\n",
               catalog->missing_backups_of[i]);
    }
}

void backup_print_status(const BackupStatus *status)
{
    print_missing_backups(status->catalog);
    if (status->rehearsal != NULL) {
        puts("rehearsal: this cluster makes no backups");
    }
    if (status->n_targets == 0) {
        puts("this node makes no backups: the policy has no backup section, or the node cannot use "
             "it; see its log");
        return;
    }
    if (status->catalog->epoch == 0) {
        puts("the cluster has no backup catalog yet");
        return;
    }
    char text[SR_RFC3339_CHARS];
    print_signer(status);
    printf("next scheduled backup: %s\n", time_text(text, status->next_ms));
    for (size_t i = 0; i < status->n_targets; i++) {
        print_target(status, status->targets[i]);
    }
}
