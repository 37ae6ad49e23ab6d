/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies the commands that change the erasure state (subject/erasure_state.h).
 *
 * A subject is a person whose records share a key prefix and one encryption key. Once its
 * erasure is approved, that first hides it for the grace period, if there is one, so that a false
 * request can be canceled. Then its records are deleted, and its key is marked for destruction. The
 * erasure is complete when every key holder, such as a member or a backup target, has reported that
 * it has destroyed its copy. Times and random bytes come from the caller, because all members must
 * compute the same state.
 */
#ifndef SR_STORAGE_STATE_ERASURE_ERASURE_COMMAND_H
#define SR_STORAGE_STATE_ERASURE_ERASURE_COMMAND_H

#include "storage/state/subject/erasure_state.h"

/* Apply thread: executes @command, which was proposed at @wall_ms, and appends its response to
 * @reply if that is open. Returns SR_COMMAND_REJECTED with the API error in @err if the command is
 * not allowed, and the state is then unchanged. Any other error means that the store has failed.
 *
 * For a step in the erasure of a subject, @change must have a budget and the subject patterns, and
 * no events. The records are written in a copy of it, whose revision is ended here, because the new
 * erasure state follows that revision in the state hash. @change itself therefore still has no
 * events afterward. */
int sr_erasure_apply(struct sr_change *change, const Strongroom__ErasureChange *command,
                     uint64_t wall_ms, struct sr_reply *reply, struct sr_err *err);
/* For a takeover: like sr_erasure_apply for a request or a cancellation that another cluster has
 * accepted. It needs no approval, and leaves the register unchanged. The erasure state must exist.
 */
int sr_erasure_repeat_step(struct sr_change *change, const Strongroom__ErasureChange *command,
                           uint64_t wall_ms, struct sr_err *err);
/* For a takeover, in apply or on a store without threads: erases the subject @id without a grace
 * period, because another cluster has done so. A takeover starts from an older state, in which the
 * person would otherwise be readable again. The caller checks the legal holds, because not every
 * hold prevents an earlier erasure.
 *
 * request->subject is the subject's prefix. It is empty if the store has no record of the subject,
 * for which the subject table must then have space; only its key is destroyed, since it still
 * decrypts older backups. Errors are as for sr_erasure_apply. @id is separate because the permanent
 * record of an erasure has only that hash, and the prefix must be found from the keys of records.
 */
int sr_erasure_repeat(struct sr_change *change, const uint8_t id[SR_SUBJECT_ID_BYTES],
                      Strongroom__ErasureErase *request, uint64_t wall_ms, struct sr_err *err);
/* Apply thread: after a change of the membership, records removed members as former key holders.
 * Their disks still have the keys, so later erasures stay incomplete until those are wiped. Unless
 * it is 0, the cluster @abandoned_id may have key holders and cancellations that this one lacks: it
 * becomes a former key holder, and the grace periods restart. Fails only if the store fails.
 * @abandoned_id is the predecessor in a promotion, whose last log entries may not have reached the
 * standbys. Before the first subject pattern, there are no subject keys, and this does nothing. */
int sr_erasure_apply_membership(struct sr_store *store, struct sr_statehash *hash,
                                uint64_t abandoned_id, struct sr_err *err);

#endif
