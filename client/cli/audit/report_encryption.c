/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds the report sections on encryption, key rotation, and erasure.
 */
#include <inttypes.h>
#include <string.h>

#include "base/rfc3339.h"
#include "client/cli/audit/report.h"
#include "client/cli/erasure/erase_print.h"
#include "client/cli/erasure/hold.h"
#include "proto/backup_service.pb-c.h"
#include "proto/encryption.pb-c.h"
#include "proto/erasure.pb-c.h"
#include "storage/encryption/archive_key.h"

typedef void key_row(struct report *report, json_t *rows, const char *member,
                     const Strongroom__V1__Key *key);

static void list_keys(struct report *report, const char *title, key_row *add)
{
    json_t *rows = report_add_table(report, title, "strongroom key list");
    for (size_t i = 0; i < report->members->n_members; i++) {
        const Strongroom__V1__KeyListResponse *list =
            report_call_member(report, i, "/strongroom.v1.Encryption/List",
                               &strongroom__v1__key_list_response__descriptor);
        for (size_t k = 0; list != NULL && k < list->n_keys; k++) {
            add(report, rows, list->node, list->keys[k]);
        }
    }
}

static void add_decryption_key(struct report *report, json_t *rows, const char *member,
                               const Strongroom__V1__Key *key)
{
    bool is_master = strcmp(key->kind, "master") == 0;
    if (is_master || strcmp(key->kind, "recovery") == 0) {
        report_add_row(rows, "{so ss so so so so}", "member", report_json_text(member), "decrypts",
                       is_master ? "its disk" : "its backups", "key", report_json_text(key->kind),
                       "fingerprint", report_json_text(key->fingerprint), "source",
                       report_json_text(key->source), "algorithm",
                       report_json_text(is_master ? "AES-256" : key->algorithm));
    }
    if (strcmp(key->algorithm, SR_RECOVERY_X25519) == 0) {
        report_add_finding(report, REPORT_NOTE,
                           "The backups of %s are encrypted for a recovery key that is not hybrid "
                           "(%s). A future quantum computer could decrypt a copy of them.",
                           member, key->fingerprint);
    }
    bool is_command = is_master && strcmp(key->source, "encryption.master_key.command") == 0;
    if (is_command && report->key_service != NULL) {
        report_add_finding(report, REPORT_NOTE,
                           "The master key of %s comes from a command. The operator states that it "
                           "uses the following service, which this report has not verified: %s",
                           member, report->key_service);
    } else if (is_command) {
        report_add_finding(
            report, REPORT_UNKNOWN,
            "The master key of %s comes from a command, whose source this report cannot determine. "
            "If it is a key service, specify it with --key-service.",
            member);
    } else if (key->stored_with_data) {
        report_add_finding(report, REPORT_ATTENTION,
                           "The master key of %s is in its data directory or a backup target, so a "
                           "copy includes it.",
                           member);
    } else if (is_master) {
        report_add_finding(
            report, REPORT_NOTE,
            "The master key of %s is on its machine. A thief who also takes the disk "
            "with that key can read the data.",
            member);
    }
}

/* The finding outlasts the backups, as their copies and moved audit entries do. */
static void check_earlier_keys(struct report *report)
{
    const Strongroom__V1__BackupStatusResponse *status =
        report_call(report, "/strongroom.v1.Backup/Status", NULL,
                    &strongroom__v1__backup_status_response__descriptor);
    const Strongroom__BackupCatalog *catalog = status != NULL ? status->catalog : NULL;
    for (size_t i = 0; catalog != NULL && i < catalog->n_chain; i++) {
        const Strongroom__BackupChain *chain = catalog->chain[i];
        if (chain->kind == SR_ARCHIVE_FULL && chain->keys_since > 0) {
            report_add_finding(
                report, REPORT_NOTE,
                "The recovery keys have changed. The earlier keys still decrypt what was stored at "
                "%s before, as could a future quantum computer unless they were hybrid.",
                chain->target);
        }
    }
}

void report_encryption(struct report *report)
{
    report_add_finding(
        report, REPORT_OK,
        "Without the keys below, yes. Values, key names, and logs are encrypted with AES-256, on "
        "disk and in backups, and no setting disables this. The number and sizes of records are "
        "visible. A disk together with its master key also decrypts the backups, as do the "
        "recovery keys that were in use when each was made.");
    list_keys(report, "Decryption keys", add_decryption_key);
    check_earlier_keys(report);
}

static void add_age(struct report *report, json_t *rows, const char *member,
                    const Strongroom__V1__Key *key)
{
    report_add_row(rows, "{so so so so so so}", "member", report_json_text(member), "key",
                   report_json_text(key->kind), "fingerprint", report_json_text(key->fingerprint),
                   "state", report_json_text(key->state), "since",
                   report_json_time(key->created_ms), "due", report_json_time(key->due_ms));
    if (*key->blocked_reason != 0) {
        report_add_finding(report, REPORT_ATTENTION,
                           "The rotation of the %s key of %s is blocked: %s", key->kind, member,
                           key->blocked_reason);
    } else if (key->due_ms != 0 && key->due_ms < report->now_ms) {
        report_add_finding(report, REPORT_ATTENTION, "The %s key of %s is overdue for rotation.",
                           key->kind, member);
    }
}

void report_key_rotation(struct report *report)
{
    list_keys(report, "Keys", add_age);
    report_check_audit_coverage(report);
    report_add_audit_entries(report, REPORT_TOPIC_NODE_KEYS);
    report_add_audit_entries(report, REPORT_TOPIC_BACKUP_SECRET);
}

static void list_hidden(struct report *report, const Strongroom__V1__ErasureStatusResponse *status)
{
    if (status->n_hidden == 0) {
        return;
    }
    json_t *rows =
        report_add_table(report, "Erasures in their grace period", "strongroom erase status");
    for (size_t i = 0; i < status->n_hidden; i++) {
        const Strongroom__HiddenSubject *hidden = status->hidden[i];
        report_add_row(rows, "{so so so so}", "subject",
                       report_json_bytes(hidden->subject.data, hidden->subject.len), "requester",
                       report_json_text(hidden->requester), "requested",
                       report_json_time(hidden->time_ms), "due", report_json_time(hidden->due_ms));
    }
    report_add_finding(
        report, REPORT_ATTENTION,
        "Erasures in their grace period: %" PRIu64 ". These subjects are hidden, but their keys "
        "still exist.%s",
        status->state->hidden_count, status->more_hidden ? " Only the first are listed here." : "");
}

static void list_readable(struct report *report,
                          const Strongroom__V1__ErasureStatusResponse *status)
{
    if (status->state->legacy != NULL && status->state->n_previous_clusters > 0) {
        report_add_finding(report, REPORT_UNKNOWN,
                           "Backups of the cluster that this one was restored from may hold "
                           "readable values of erased subjects. This report cannot inspect them.");
    }
    if (status->n_readable_backups == 0) {
        return;
    }
    json_t *rows =
        report_add_table(report, "Backups with readable copies", "strongroom erase status");
    for (size_t i = 0; i < status->n_readable_backups; i++) {
        const Strongroom__V1__ReadableBackup *backup = status->readable_backups[i];
        report_add_row(rows, "{so ss so sI so}", "target", report_json_text(backup->target), "type",
                       backup->cluster_id != 0 ? "of a superseded cluster"
                       : backup->sequence != 0 ? "full"
                                               : "incremental",
                       "sequence",
                       backup->sequence != 0 ? json_integer((json_int_t)backup->sequence)
                                             : json_null(),
                       "revision", (json_int_t)backup->revision, "expires",
                       report_json_time(backup->expires_ms));
    }
    char date[SR_RFC3339_CHARS];
    report_add_finding(
        report, REPORT_ATTENTION,
        "A recovery key may still read values of erased subjects that were written before their "
        "pattern. The last backup with such values expires by %s.",
        sr_rfc3339_text(erase_last_expiry_ms(status), date));
}

static void add_residue(struct report *report, json_t *rows, const char *member,
                        const Strongroom__V1__Key *key)
{
    if (!key->has_erased_values) {
        return;
    }
    bool is_on_time = *key->blocked_reason == 0 &&
                      (strcmp(key->state, "active") != 0 || key->due_ms > report->now_ms);
    report_add_row(rows, "{so so so}", "member", report_json_text(member), "state",
                   report_json_text(key->state), "due", report_json_time(key->due_ms));
    report_add_finding(report, is_on_time ? REPORT_NOTE : REPORT_ATTENTION,
                       "The disk and the master key of %s may reveal indexed values of erased "
                       "subjects until its data key is rotated.",
                       member);
}

static void add_hold(void *rows, const Strongroom__V1__LegalHold *hold)
{
    report_add_row(rows, "{so so so so}", "subject",
                   report_json_bytes(hold->subject.data, hold->subject.len), "since",
                   report_json_time(hold->time_ms), "requester", report_json_text(hold->requester),
                   "reason", report_json_text(hold->reason));
}

static void list_holds(struct report *report)
{
    struct sr_err err = {0};
    if (!hold_each(report->remote, add_hold,
                   report_add_table(report, "Legal holds", "strongroom hold list"), &err)) {
        report_add_finding(report, REPORT_UNKNOWN, "The request to the cluster failed: %s",
                           err.text);
    }
}

void report_erasure(struct report *report)
{
    const Strongroom__V1__ErasureStatusResponse *status =
        report_call(report, "/strongroom.v1.Erasure/Status", NULL,
                    &strongroom__v1__erasure_status_response__descriptor);
    if (status == NULL) {
        return;
    }
    const Strongroom__ErasureState *state = status->state;
    if (state == NULL || state->n_patterns == 0) {
        report_add_finding(
            report, REPORT_NOTE,
            "No subjects are configured. A deleted record stays in backups until they expire.");
        return;
    }
    report_add_row(report_add_table(report, "Subjects", "strongroom erase status"), "{sI sI sI}",
                   "with_a_key", (json_int_t)status->subjects, "erasures",
                   (json_int_t)state->erasures, "complete", (json_int_t)state->completed);
    if (state->completed < state->erasures) {
        report_add_finding(
            report, REPORT_ATTENTION,
            "Erasures that are not complete: %" PRIu64
            ". The command lists the members and targets that may still have their keys.",
            state->erasures - state->completed);
    }
    for (size_t i = 0; i < status->n_former_holders; i++) {
        const Strongroom__KeyCopy *copy = status->former_holders[i];
        report_add_finding(
            report, REPORT_ATTENTION,
            "The former key holder %016" PRIx64 " (%s%s%s) is not recorded as wiped.", copy->id,
            erase_copy_kind(copy), copy->name[0] != 0 ? " " : "", copy->name);
    }
    list_hidden(report, status);
    list_readable(report, status);
    if (state->erasures > 0) {
        list_keys(report, "Data keys of erased values", add_residue);
    }
    list_holds(report);
    report_check_audit_coverage(report);
    report_add_audit_entries(report, REPORT_TOPIC_ERASURES);
}
