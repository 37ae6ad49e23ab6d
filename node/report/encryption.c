/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds the report sections on encryption and on key rotation.
 *
 * Encryption is always on, so a stolen disk is readable exactly if it also has the master key. Only
 * the node can compare their disks. For a key from elsewhere, the best result is an attestation.
 */
#include <string.h>

#include "node/report/report.h"
#include "proto/backup_service.pb-c.h"
#include "storage/encryption/archive_key.h"

#define REMEDY_MOVE_KEY                                                                            \
    "Move the master key to a key service or another disk, and rotate it "                         \
    "(docs/operations/keys.md)."
#define REMEDY_ATTEST_KEY                                                                          \
    "Check where the key is stored, and set attestations.master_keys in the policy."

const Strongroom__V1__KeyListResponse *report_list_keys(struct report *report, size_t index,
                                                        bool locates)
{
    Strongroom__V1__KeyListRequest request = STRONGROOM__V1__KEY_LIST_REQUEST__INIT;
    request.locate = locates;
    return report_call_member(report, index, SR_METHOD_ENCRYPTION_LIST, &request.base);
}

/* Adds the finding on the location of a master key, and returns its result. */
static enum report_result check_master_key(struct report *report, const char *member,
                                           const Strongroom__V1__Key *key)
{
    if (strcmp(key->location, "other disk") == 0) {
        report_prove(report,
                     "The master key of %s is on another disk than its data. A thief who takes "
                     "both can read the data.",
                     member);
        return REPORT_PROVED;
    }
    if (*key->location != 0) {
        report_not_met(report, REMEDY_MOVE_KEY,
                       "The master key of %s is part of its %s, so a copy includes it.", member,
                       key->location);
        return REPORT_NOT_MET;
    }
    const char *origin = "comes from a command, whose source this report cannot determine.";
    const char *service = "";
    if (strcmp(key->source, "encryption.master_key.command") != 0) {
        origin = "is provided by its machine, from storage that the node cannot identify.";
    } else if (report->key_service != NULL) {
        origin = "comes from a command. The operator states that it uses the following service, "
                 "which this report has not verified: ";
        service = report->key_service;
    }
    return report_outside_control(report, SR_ATTESTED_MASTER_KEYS, REPORT_NOT_VERIFIABLE,
                                  REMEDY_ATTEST_KEY, "The master key of %s %s%s", member, origin,
                                  service);
}

/* Lists the keys that decrypt a member's disk and backups. Returns the result of its master key. */
static enum report_result add_decryption_keys(struct report *report, json_t *rows,
                                              json_t *classic_keys,
                                              const Strongroom__V1__KeyListResponse *list)
{
    /* This stays if the member has not responded. */
    enum report_result result = REPORT_NOT_VERIFIABLE;
    for (size_t i = 0; list != NULL && i < list->n_keys; i++) {
        const Strongroom__V1__Key *key = list->keys[i];
        bool is_master = strcmp(key->kind, "master") == 0;
        if (is_master || strcmp(key->kind, "recovery") == 0) {
            report_add_row(rows, "{so ss so so so so}", "member", report_json_text(list->node),
                           "decrypts", is_master ? "its disk" : "its backups", "key",
                           report_json_text(key->kind), "fingerprint",
                           report_json_text(key->fingerprint), "source",
                           report_json_text(key->source), "algorithm",
                           report_json_text(is_master ? "AES-256" : key->algorithm));
        }
        if (strcmp(key->algorithm, SR_RECOVERY_X25519) == 0) {
            report_add_name(classic_keys, sr_bytes_of(key->fingerprint));
        }
        if (is_master) {
            result = check_master_key(report, list->node, key);
        }
    }
    return result;
}

/* The finding outlasts the backups, as their copies and moved audit entries do. */
static void check_earlier_keys(struct report *report)
{
    const Strongroom__V1__BackupStatusResponse *status =
        report_call(report, SR_METHOD_BACKUP_STATUS, NULL);
    const Strongroom__BackupCatalog *catalog = status != NULL ? status->catalog : NULL;
    for (size_t i = 0; catalog != NULL && i < catalog->n_chain; i++) {
        const Strongroom__BackupChain *chain = catalog->chain[i];
        if (chain->kind == SR_ARCHIVE_FULL && chain->keys_since > 0) {
            report_note(
                report,
                "The recovery keys have changed. The earlier keys still decrypt what was stored at "
                "%s before, as could a future quantum computer unless they were hybrid.",
                chain->target);
        }
    }
}

void report_encryption(struct report *report)
{
    static const struct {
        const char *conclusion, *reason;
    } conclusions[REPORT_RESULT_COUNT] = {
        [REPORT_NOT_MET] = {"No", "the master key is stored with the data"},
        [REPORT_NOT_VERIFIABLE] = {"Unknown",
                                   "the data is encrypted, but the master key was not located"},
        [REPORT_ATTESTED] = {"Yes, as attested,",
                             "the data is encrypted, and the master key is elsewhere"},
        [REPORT_PROVED] = {"Yes", "the data is encrypted, and the master key is on another disk"}};
    json_t *members[REPORT_RESULT_COUNT];
    for (size_t i = 0; i < REPORT_RESULT_COUNT; i++) {
        members[i] = report_new_names(report);
    }
    json_t *classic_keys = report_new_names(report);
    json_t *rows = report_add_table(report, "Decryption keys", "strongroom key list");
    for (size_t i = 0; i < report->members->n_members; i++) {
        enum report_result result =
            add_decryption_keys(report, rows, classic_keys, report_list_keys(report, i, true));
        report_add_name(members[result], sr_bytes_of(member_name(report->members->members[i])));
    }
    /* The conclusion starts with the worst result. */
    for (size_t i = REPORT_NOT_MET; i >= REPORT_PROVED; i--) {
        if (json_object_size(members[i]) > 0) {
            report_conclude(report, "%s for %s: %s.", conclusions[i].conclusion,
                            report_names(report, members[i]), conclusions[i].reason);
        }
    }
    report_note(report, "Values, key names, and logs are encrypted with AES-256, on disk and in "
                        "backups, and no setting disables this. The number and sizes of records "
                        "are visible. A disk together with its master key also decrypts the "
                        "backups, as do the recovery keys that were in use when each was made.");
    if (json_object_size(classic_keys) > 0) {
        report_note(report,
                    "The backups are encrypted for a recovery key that is not hybrid (%s). A "
                    "future quantum computer could decrypt a copy of them.",
                    report_names(report, classic_keys));
    }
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
        report_not_met(report, "Remove that cause; the rotation then continues.",
                       "The rotation of the %s key of %s is blocked: %s", key->kind, member,
                       key->blocked_reason);
    } else if (key->due_ms != 0 && key->due_ms < report->now_ms) {
        report_not_met(report, "Rotate it (docs/operations/keys.md).",
                       "The %s key of %s is overdue for rotation.", key->kind, member);
    }
}

/* The oldest active key of one kind, on any member. */
struct oldest_key {
    const char *kind; /* as in Key.kind */
    const char *name;
    uint64_t since_ms; /* 0: none is known */
};

static void note_age(struct oldest_key *oldest, size_t count, const Strongroom__V1__Key *key)
{
    if (key->created_ms == 0 || strcmp(key->state, "active") != 0) {
        return;
    }
    for (size_t i = 0; i < count; i++) {
        if (strcmp(key->kind, oldest[i].kind) == 0 &&
            (oldest[i].since_ms == 0 || key->created_ms < oldest[i].since_ms)) {
            oldest[i].since_ms = key->created_ms;
        }
    }
}

void report_key_rotation(struct report *report)
{
    struct oldest_key oldest[] = {{"master", "Oldest master key", 0},
                                  {"data", "Oldest data key", 0},
                                  {"backup", "Backup secret", 0}};
    const size_t kind_count = sizeof(oldest) / sizeof(oldest[0]);
    uint64_t due_ms = UINT64_MAX;
    json_t *rows = report_add_table(report, "Keys", "strongroom key list");
    for (size_t i = 0; i < report->members->n_members; i++) {
        const Strongroom__V1__KeyListResponse *list = report_list_keys(report, i, false);
        for (size_t k = 0; list != NULL && k < list->n_keys; k++) {
            const Strongroom__V1__Key *key = list->keys[k];
            add_age(report, rows, list->node, key);
            due_ms = key->due_ms != 0 && key->due_ms < due_ms ? key->due_ms : due_ms;
            note_age(oldest, kind_count, key);
        }
    }
    for (size_t n = 0; n < kind_count; n++) {
        if (oldest[n].since_ms != 0) {
            report_conclude(report, "%s: since %s.", oldest[n].name,
                            report_date(report, oldest[n].since_ms));
        }
    }
    if (due_ms != UINT64_MAX) {
        report_conclude(report, "The next rotation is due on %s.", report_date(report, due_ms));
        report_prove(report,
                     "The members have listed the age of each key, and its limit in the policy.");
    } else if (json_array_size(rows) > 0) {
        report_not_met(report, "Set the max_age of the keys in the policy.",
                       "No key is ever due for rotation.");
    }
    (void)report_check_audit_coverage(report);
    report_add_audit_entries(report, REPORT_TOPIC_NODE_KEYS);
    report_add_audit_entries(report, REPORT_TOPIC_BACKUP_SECRET);
}
