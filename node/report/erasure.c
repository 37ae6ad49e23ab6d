/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds the report section on erasure: which subjects were erased, and where their keys or values
 * may still exist.
 *
 * The path of an erasure is in docs/erasure-path.md. The counts in the erasure state show only that
 * the current and the known former key holders have destroyed their keys. So this section also
 * looks for what can outlast a complete erasure: values from before their pattern in backups,
 * indexed values under an old data key, and the subject keys of a superseded cluster.
 */
#include <inttypes.h>
#include <string.h>

#include "base/rfc3339.h"
#include "node/report/report.h"
#include "proto/backup_service.pb-c.h"
#include "proto/erasure.pb-c.h"
#include "storage/state/backup/backups.h"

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
    report_event(
        report,
        "Erasures in their grace period: %" PRIu64 ". These subjects are hidden, but their keys "
        "still exist.%s",
        status->state->hidden_count, status->more_hidden ? " Only the first are listed here." : "");
}

/* Returns the number of removed targets. Their backups may have been deleted, so they do not show
 * that the section is not met. */
static size_t check_removed_targets(struct report *report,
                                    const Strongroom__V1__ErasureStatusResponse *status)
{
    size_t count = 0;
    for (size_t i = 0; i < status->n_readable_backups; i++) {
        if (status->readable_backups[i]->is_removed) {
            report_not_verifiable(
                report, "Delete the backups there, and keep your own record of that.",
                "Backups at the former target %s may hold readable values of erased subjects. "
                "The cluster cannot know whether they still exist.",
                status->readable_backups[i]->target);
            count++;
        }
    }
    return count;
}

static void list_readable(struct report *report,
                          const Strongroom__V1__ErasureStatusResponse *status)
{
    if (status->state->legacy != NULL && status->state->n_previous_clusters > 0) {
        report_not_verifiable(
            report, "Delete that cluster's backups when you no longer need them.",
            "Backups of the cluster that this one was restored from may hold "
            "readable values of erased subjects. This report cannot inspect them.");
    }
    if (check_removed_targets(report, status) == status->n_readable_backups) {
        return;
    }
    json_t *rows =
        report_add_table(report, "Backups with readable copies", "strongroom erase status");
    for (size_t i = 0; i < status->n_readable_backups; i++) {
        const Strongroom__V1__ReadableBackup *backup = status->readable_backups[i];
        report_add_row(rows, "{so ss so sI so}", "target", report_json_text(backup->target), "type",
                       backup->is_removed        ? "of a removed target"
                       : backup->cluster_id != 0 ? "of a superseded cluster"
                       : backup->sequence != 0   ? "full"
                                                 : "incremental",
                       "sequence",
                       backup->sequence != 0 ? json_integer((json_int_t)backup->sequence)
                                             : json_null(),
                       "revision", (json_int_t)backup->revision, "expires",
                       report_json_time(backup->expires_ms));
    }
    char date[SR_RFC3339_CHARS];
    uint64_t last_ms = erase_last_expiry_ms(status);
    report_not_met(
        report, "Wait until those backups expire, or delete them.",
        "A recovery key may still read values of erased subjects that were written before their "
        "pattern. %s%s.",
        last_ms != 0 ? "The last backup with such values expires by "
                     : "Not all backups with such values expire",
        last_ms != 0 ? sr_rfc3339_text(last_ms, date) : "");
}

static void add_residue(struct report *report, json_t *rows, const char *member,
                        const Strongroom__V1__Key *key)
{
    if (!key->has_erased_values) {
        return;
    }
    /* A key that is no longer active is already being replaced. */
    bool is_on_time = *key->blocked_reason == 0 &&
                      (strcmp(key->state, "active") != 0 || key->due_ms > report->now_ms);
    report_add_row(rows, "{so so so}", "member", report_json_text(member), "state",
                   report_json_text(key->state), "due", report_json_time(key->due_ms));
    report_add_finding(report, is_on_time ? REPORT_NOTE : REPORT_NOT_MET,
                       is_on_time ? NULL : "Run `strongroom key rotate data`.",
                       "The disk and the master key of %s may reveal indexed values of erased "
                       "subjects until its data key is rotated.",
                       member);
}

static void list_residues(struct report *report)
{
    json_t *rows = report_add_table(report, "Data keys of erased values", "strongroom key list");
    for (size_t i = 0; i < report->members->n_members; i++) {
        const Strongroom__V1__KeyListResponse *list = report_list_keys(report, i, false);
        for (size_t k = 0; list != NULL && k < list->n_keys; k++) {
            add_residue(report, rows, list->node, list->keys[k]);
        }
    }
}

struct hold_listing {
    json_t *rows;
    size_t count;            /* including the holds without a row */
    size_t bytes, bytes_max; /* of the rows; see report.table_bytes_max */
    json_t *unheld;          /* of history.canceled_by_holds, those that no hold so far covers */
    json_t *held;            /* a set of names: the others */
};

static void move_held(struct hold_listing *listing, const Strongroom__V1__LegalHold *hold)
{
    struct sr_bytes prefix = sr_bytes_from(hold->subject);
    void *at = json_object_iter(listing->unheld);
    while (at != NULL) {
        const char *subject = json_object_iter_key(at);
        /* The iterator advances before the test, because that may delete the current entry. */
        size_t size = json_object_iter_key_len(at);
        at = json_object_iter_next(listing->unheld, at);
        if (size >= prefix.size &&
            sr_bytes_equal(prefix, (struct sr_bytes){(const uint8_t *)subject, prefix.size})) {
            report_add_name(listing->held, (struct sr_bytes){(const uint8_t *)subject, size});
            json_object_deln(listing->unheld, subject, size);
        }
    }
}

static void add_hold(void *arg, const Strongroom__V1__LegalHold *hold)
{
    struct hold_listing *listing = arg;
    /* This also applies to the holds without a row. Otherwise a full table would make a request
     * look as if its hold had been released. */
    move_held(listing, hold);
    listing->count++;
    if (listing->bytes_max > 0 && listing->bytes > listing->bytes_max) {
        return;
    }
    report_add_row(listing->rows, "{so sb so so so so}", "subject",
                   report_json_bytes(hold->subject.data, hold->subject.len), "is_prefix",
                   hold->is_prefix, "case", report_json_text(hold->case_name), "since",
                   report_json_time(hold->time_ms), "requester", report_json_text(hold->requester),
                   "reason", report_json_text(hold->reason));
    listing->bytes += report_row_bytes(listing->rows, listing->count - 1);
}

/* Below feature level 2, the cluster forgets a request that a hold has canceled, but the person has
 * not withdrawn it. */
static void check_held_requests(struct report *report, const struct hold_listing *listing)
{
    json_t *released = report_new_names(report);
    for (void *at = json_object_iter(listing->unheld); at != NULL;
         at = json_object_iter_next(listing->unheld, at)) {
        report_add_name(released, sr_bytes_of(json_object_iter_key(at)));
    }
    if (json_object_size(listing->held) > 0) {
        report_conclude(report, "To be requested again after a legal hold: %s.",
                        report_names(report, listing->held));
    }
    if (json_object_size(released) > 0) {
        report_not_met(
            report,
            "Request each erasure again. If it is no longer wanted, then cancel it with a reason.",
            "Not erased, although the legal hold that canceled the request is released: %s.",
            report_names(report, released));
    }
}

static void list_holds(struct report *report)
{
    struct sr_err err = {0};
    struct hold_listing listing = {
        .rows = report_add_table(report, "Legal holds", "strongroom hold list"),
        .bytes_max = report->table_bytes_max,
        .unheld = report->history.canceled_by_holds,
        .held = report_new_names(report)};
    if (!report_each_hold(report->source, add_hold, &listing, &err)) {
        (void)report_check_request(report, &err);
    } else if (report->log_err.status == SR_OK) {
        check_held_requests(report, &listing);
    }
    if (listing.count > json_array_size(listing.rows)) {
        report_note(report, "Legal holds: these are the first %zu of %zu.",
                    json_array_size(listing.rows), listing.count);
    }
}

static void list_ineffective_requests(struct report *report)
{
    const struct report_history *history = &report->history;
    if (json_object_size(history->canceled) > 0) {
        report_conclude(report, "Canceled requests: %s.", report_names(report, history->canceled));
    }
    if (json_object_size(history->empty_erasures) > 0) {
        report_event(
            report,
            "These subjects had no current record when they were erased, so they may be mistyped: "
            "%s.",
            report_names(report, history->empty_erasures));
    }
}

static void list_wipes(struct report *report)
{
    const struct report_entries *wipes = &report->found[REPORT_TOPIC_WIPES];
    if (report->log_err.status == SR_OK && wipes->effective_count > 0) {
        report_event(report,
                     "%s of former key holders, stated by %s. The cluster cannot verify a wipe.",
                     report_count(report, wipes->effective_count, "wipe"),
                     report_names(report, wipes->actors));
        report_add_audit_entries(report, REPORT_TOPIC_WIPES);
    }
}

/* A cluster that has diverged before an erasure still has the key, and may have stored it after the
 * erasure was complete. Returns whether a target has such subject keys. */
static bool check_remainders(struct report *report,
                             const Strongroom__V1__ErasureStatusResponse *status)
{
    bool has_any = false;
    for (size_t i = 0; i < status->n_holders; i++) {
        if (status->holders[i]->delay == STRONGROOM__V1__ERASURE_DELAY__ERASURE_DELAY_REMAINDER) {
            has_any = true;
            report_not_verifiable(report,
                                  "Discard the remainder; see `strongroom takeover status`.",
                                  "The target %s has the subject keys of a superseded cluster, "
                                  "which may not have carried out every erasure.",
                                  status->holders[i]->name);
        }
    }
    return has_any;
}

static void summarize_erasures(struct report *report,
                               const Strongroom__V1__ErasureStatusResponse *status)
{
    const Strongroom__ErasureState *state = status->state;
    const struct report_entries *found = &report->found[REPORT_TOPIC_ERASURES];
    /* The entries of an erasure can have moved or expired, unlike its request. */
    if (report_closed_requests(report) == 0 || found->effective_count > 0) {
        report_summarize_entries(report, REPORT_TOPIC_ERASURES, "erasure");
    }
    if (report->log_err.status == SR_OK && found->effective_count > 0) {
        report_conclude(report, "Subjects: %s.", report_names(report, found->subjects));
    }
    if (state->erasures == 0) {
        /* A takeover from an old disk does not count the erasures of people whom that never had. */
        report_prove(report, "The cluster's state shows no erasure that is incomplete.");
        return;
    }
    report_conclude(report, "Complete: %" PRIu64 " of the %" PRIu64 " so far.", state->completed,
                    state->erasures);
    if (state->completed == state->erasures && !check_remainders(report, status)) {
        report_prove(report, "Every member and target has confirmed that it no longer has the keys "
                             "of the erased subjects. For storage that is no longer in use, there "
                             "is only an administrator's statement that it was wiped.");
    }
}

/* With object lock, each erasure is incomplete for days. So only a missed deadline is a fault.
 * @in_time is the number of incomplete erasures that the register shows to be within theirs. */
static void check_incomplete(struct report *report,
                             const Strongroom__V1__ErasureStatusResponse *status, uint64_t in_time)
{
    const Strongroom__ErasureState *state = status->state;
    if (state->completed >= state->erasures) {
        return;
    }
    uint64_t count = state->erasures - state->completed;
    bool is_fault = count > in_time;
    enum report_result result = is_fault ? REPORT_NOT_MET : REPORT_EVENT;
    const char *remedy = is_fault ? "See what `strongroom erase status` waits for." : NULL;
    if (!is_fault) {
        report_prove(report, "The register shows that each incomplete erasure is within its "
                             "deadline.");
    }
    report_add_finding(report, result, remedy,
                       "Erasures that are not complete: %" PRIu64
                       ". Some members or targets may still have their keys.",
                       count);
    for (size_t i = 0; i < status->n_holders; i++) {
        const Strongroom__V1__KeyHolder *holder = status->holders[i];
        if (holder->is_target && holder->destroyed < state->erasures && *holder->error != 0) {
            report_add_finding(report, result, remedy, "An erasure waits for the target %s: %s",
                               holder->name, holder->error);
        }
    }
}

/* Even if all erasures so far are complete, a bucket's settings can block the next one. */
static void check_deletion_warnings(struct report *report)
{
    const Strongroom__V1__BackupStatusResponse *status =
        report_call(report, SR_METHOD_BACKUP_STATUS, NULL);
    if (status == NULL || status->catalog == NULL) {
        return;
    }
    for (size_t i = 0; i < status->n_targets; i++) {
        const char *name = status->targets[i]->name;
        const char *warning = sr_backup_deletion_warning(status->catalog, name);
        if (*warning != 0) {
            report_not_met(report, "Remove that cause, and run `strongroom backup create`.",
                           "At the target %s, %s.", name, warning);
        }
    }
}

void report_erasure(struct report *report)
{
    const Strongroom__V1__ErasureStatusResponse *status =
        report_call(report, SR_METHOD_ERASURE_STATUS, NULL);
    if (status == NULL) {
        return;
    }
    check_deletion_warnings(report);
    if (report->policy_err.status == SR_OK) {
        report_note(report, "A request must be complete within %s.",
                    report_period(report, sr_policy_erasure_deadline_ms(&report->policy)));
    }
    const Strongroom__ErasureState *state = status->state;
    if (state == NULL || state->n_patterns == 0) {
        report_conclude(report, "No person can be erased from the backups.");
        report_not_met(
            report, "Set erasure.subjects in the policy.",
            "No subjects are configured. A deleted record stays in backups until they expire.");
        return;
    }
    report_add_row(report_add_table(report, "Subjects", "strongroom erase status"), "{sI sI sI}",
                   "with_a_key", (json_int_t)status->subjects, "erasures",
                   (json_int_t)state->erasures, "complete", (json_int_t)state->completed);
    summarize_erasures(report, status);
    check_incomplete(report, status, report_open_requests(report, status));
    for (size_t i = 0; i < status->n_former_holders; i++) {
        const Strongroom__KeyCopy *copy = status->former_holders[i];
        report_not_met(report, "Wipe it, and record that (docs/operations/erasure.md).",
                       "The former key holder %016" PRIx64 " (%s%s%s) is not recorded as wiped.",
                       copy->id, erase_copy_kind(copy), copy->name[0] != 0 ? " " : "", copy->name);
    }
    list_hidden(report, status);
    list_readable(report, status);
    if (state->erasures > 0) {
        list_residues(report);
    }
    list_holds(report);
    (void)report_check_audit_coverage(report);
    list_ineffective_requests(report);
    list_wipes(report);
    report_add_audit_entries(report, REPORT_TOPIC_ERASURES);
}
