/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps the register of erasures: one control row for each request (decision 0401). It is used from
 * feature level 2 on. Status, the console, the report, and the certificate read these rows, so the
 * evidence survives a takeover, and does not depend on the audit log.
 *
 *    open_request ──complete──► certificate          written once, and never changed
 *          └──canceled, expired──► dropped_request   one for each such request
 *
 * An open request stores who has decided what, but not its state. That follows from the subject
 * table and the legal holds. A takeover can take those from other points in time than the row, and
 * a stored state could then contradict them.
 *
 * Functions with a @view run on its thread, and the others in apply, whose view is @writer. An
 * error means that the store has failed. A row cannot be taken back, so change one only after the
 * last check of a command.
 */
#ifndef SR_STORAGE_STATE_ERASURE_REGISTER_H
#define SR_STORAGE_STATE_ERASURE_REGISTER_H

#include "proto/control.pb-c.h"
#include "storage/mvcc/view.h"
#include "storage/policy/policy.h"
#include "storage/state/subject/erasure.h"

#define SR_REQUEST_STATE(NAME) STRONGROOM__ERASURE_RECORD__STATE__##NAME
/* The open request of one subject, while it is read or edited. Zero it at first. It points into
 * itself, so it must not be copied. Texts that are assigned to it are borrowed. The stored steps
 * free their own texts, so an edit must replace a step by one of the fields below. */
struct sr_erasure_request {
    bool exists;
    Strongroom__ErasureRecord record;
    uint8_t subject_id[SR_SUBJECT_ID_BYTES];
    /* The memory of the record. */
    const void *stored;
    Strongroom__ErasureStep request, approval, suspension, destruction, end;
    struct sr_holder_list *holders;
};

/* Returns a step that borrows @author and @reason. */
Strongroom__ErasureStep sr_erasure_step_of(uint64_t time_ms, const char *author,
                                           const char *reason);

/* Reads the open request of the subject @id, if it has one. Close @ret in any case. */
int sr_register_load(struct sr_view *view, const uint8_t id[SR_SUBJECT_ID_BYTES],
                     struct sr_erasure_request *ret, struct sr_err *err);
void sr_erasure_request_close(struct sr_erasure_request *request);
/* Returns the state of the open @request in the erasure state @state and the holds of @view. */
Strongroom__ErasureRecord__State sr_register_state(struct sr_view *view,
                                                   const Strongroom__ErasureState *state,
                                                   const struct sr_erasure_request *request);
/* Sets the fields of the open @request that clients see, but that are not stored: its state, and
 * the date of its expiry after any outage. The result must not be stored. */
void sr_register_describe(struct sr_view *view, const Strongroom__ErasureState *state,
                          struct sr_erasure_request *request);
/* Returns for how many more milliseconds the cluster must serve before the undecided @record may
 * expire, or UINT64_MAX if it never does. Any thread. */
uint64_t sr_register_expiry_left_ms(const Strongroom__ErasureState *state,
                                    const Strongroom__ErasureRecord *record);
/* Whether the undecided @record may expire at @wall_ms. Any thread. */
bool sr_register_has_expired(const Strongroom__ErasureState *state,
                             const Strongroom__ErasureRecord *record, uint64_t wall_ms);
/* The reason for the suspension of a request that the next function finds. */
#define SR_REASON_RETAINED "a retention was added or extended after its approval"
/* Sets @ret to whether its date or a period of @policy retains the hidden subject of @record at
 * @now_ms, and for longer than its last review has shown. Any thread. Fails only if the store
 * fails. */
int sr_register_is_newly_retained(struct sr_view *view, const struct sr_policy *policy,
                                  const Strongroom__ErasureRecord *record, uint64_t now_ms,
                                  bool *ret, struct sr_err *err);
/* Whether a request in @state leaves its subject unchanged until a person decides it. */
static inline bool sr_request_is_undecided(Strongroom__ErasureRecord__State state)
{
    return state == SR_REQUEST_STATE(AWAITING_APPROVAL) || state == SR_REQUEST_STATE(SUSPENDED);
}

/* Advances @position, which is empty at first, to the next subject ID with an open request. Returns
 * false at the end. Any thread. */
bool sr_register_next(struct sr_store *store, struct sr_buf *position);
/* Returns how many requests are open. Any thread. */
size_t sr_register_open_count(struct sr_store *store);

/* These set @ret to a reference (proto/shared.h) for the subject @id, or to NULL if it has no such
 * row. */
int sr_register_certificate(struct sr_view *view, const uint8_t id[SR_SUBJECT_ID_BYTES],
                            Strongroom__ErasureCertificate **ret, struct sr_err *err);
int sr_register_last_dropped(struct sr_view *view, const uint8_t id[SR_SUBJECT_ID_BYTES],
                             Strongroom__ErasureRecord **ret, struct sr_err *err);

/* Makes @request, which sr_register_load has not found, one for @subject that @step has made. */
void sr_register_begin(struct sr_store *store, struct sr_erasure_request *request,
                       struct sr_bytes subject, Strongroom__ErasureStep step);
/* Stores the edited @request. */
void sr_register_store(struct sr_store *store, struct sr_erasure_request *request);
/* Withdraws any approval of @request, and stores it. It then waits for a decision, and never
 * expires. */
void sr_register_suspend(struct sr_store *store, struct sr_erasure_request *request,
                         Strongroom__ErasureStep step);
/* Adds the key holders of @state to @request. */
void sr_register_note_holders(struct sr_erasure_request *request,
                              const Strongroom__ErasureState *state);
/* Closes @request in the cluster @cluster_id, in the @state CANCELED or EXPIRED. */
void sr_register_drop(struct sr_store *store, uint64_t cluster_id,
                      struct sr_erasure_request *request, Strongroom__ErasureRecord__State state,
                      Strongroom__ErasureStep step);
/* Keeps the @certificate of the subject @id among the closed requests, because another replaces it.
 */
void sr_register_archive_certificate(struct sr_store *store, const uint8_t id[SR_SUBJECT_ID_BYTES],
                                     Strongroom__ErasureCertificate *certificate);
/* Replaces the open request of the subject @id by its certificate, if the erasure is complete in
 * @state, as of @wall_ms. Does nothing otherwise. */
int sr_register_certify(struct sr_view *writer, const Strongroom__ErasureState *state,
                        const uint8_t id[SR_SUBJECT_ID_BYTES], uint64_t wall_ms,
                        struct sr_err *err);

#endif
