/* SPDX-License-Identifier: Apache-2.0
 *
 * One command about the erasure of a subject, while it is applied. Private to these files:
 *
 *   step.c          decides what the command may do
 *   step_effects.c  examines, hides, shows, and destroys the subject
 *
 * A function that returns a status can reject the command, or report that the store has failed.
 */
#ifndef SR_STORAGE_STATE_ERASURE_STEP_INTERNAL_H
#define SR_STORAGE_STATE_ERASURE_STEP_INTERNAL_H

#include "storage/state/core/change.h"
#include "storage/state/erasure/builder.h"
#include "storage/state/erasure/due.h"
#include "storage/state/erasure/register.h"
#include "storage/state/erasure/retain_until.h"

struct step {
    struct sr_erasure_builder *builder;
    struct sr_change change;
    const Strongroom__ErasureErase *command;
    uint64_t wall_ms;
    struct sr_reply *reply;
    struct sr_subjects *table;
    struct sr_subject subject;
    struct sr_retain_until own_date;
    /* A reference to what hid the subject before this step; NULL: it was visible. */
    const struct sr_hidden_subject *hidden;
    /* False below feature level 2, and in a takeover. `request` is then unused. */
    bool uses_register;
    struct sr_erasure_request request;
    bool stores_request; /* if the step succeeds */
    bool is_confirmed;   /* so a large subject is hidden without a grace period */
    /* Set by sr_erase_charge: the live records, or if is_large, as many as one command can examine.
     */
    uint64_t records;
    bool is_large;
    /* Set by sr_erase_scan_writes. */
    bool is_scanned;
    struct sr_last_write last_write;
    struct sr_interval keys;
    uint8_t end[SR_KEY_BYTES_MAX];
};

/* Responds with the erasure @entry. */
void sr_erase_reply_erased(const struct step *step, Strongroom__ErasureEntry *entry);
/* Responds with the description of @hidden. */
void sr_erase_reply_hidden(const struct step *step, const struct sr_hidden_subject *hidden);
/* Counts the subject's records, and charges for them. A step that only exceeds what is left for its
 * log entry is rejected, and then proposed again. */
int sr_erase_charge(struct step *step, struct sr_err *err);
/* Sets step->last_write. All writes wait for this scan, so a step runs it at most once. A large
 * subject has used up the budget of its log entry, which therefore has no second long scan. */
int sr_erase_scan_writes(struct step *step, struct sr_err *err);
/* Finds the start of the subject's retention period, before the step deletes its records. Without
 * a period, the scan is skipped, so the end of one that is added later is unknown. */
int sr_erase_find_last_write(struct step *step, uint64_t *ret_ms, struct sr_err *err);
/* Returns the time with which retentions are compared. A wall clock that has jumped ahead must not
 * end them (decision 0078). */
uint64_t sr_erase_checked_now_ms(const struct step *step);
/* Returns the end of the retention period that counts from @last_write_ms. */
struct sr_period_end sr_erase_period_end(const struct step *step, uint64_t last_write_ms);
/* Adds the number of @records and the retention to the audit entry of the step. */
void sr_erase_audit_erasure(const struct step *step, uint64_t records, uint64_t last_write_ms);
/* Hides the visible subject as @hidden describes, or shows the hidden one. Watchers and change
 * feeds learn that from the marker, without which the person would stay in the caches of clients.
 */
int sr_erase_toggle(struct step *step, struct sr_hidden_subject hidden, struct sr_err *err);
/* Returns the longer of the request's period and the policy's. The node that received the request
 * may have had an older policy. */
uint64_t sr_erase_grace_period(const struct step *step);
/* Starts the grace period, in which the records are unreadable, but the erasure can be canceled.
 * Without it, one stolen certificate could make all backups unreadable in seconds. */
int sr_erase_hide(struct step *step, struct sr_err *err);
/* Copies what an approver must know to the register. */
void sr_erase_note_review(struct step *step, uint64_t records, uint64_t last_write_ms);
/* Deletes the records, and starts the destruction of the key. A large subject takes several steps.
 * The caller has charged for a visible subject. */
int sr_erase_destroy(struct step *step, struct sr_err *err);

#endif
