/* SPDX-License-Identifier: Apache-2.0
 *
 * Counts the grace periods of hidden subjects (decision 0133). Each is a deadline on one replicated
 * clock, which only committed commands advance.
 *
 * A subject, one person's records, is hidden from the request for its erasure until its key is
 * destroyed. The period lets an administrator cancel a false request. A deadline in calendar time
 * would keep running during an outage, when no cancellation is possible. The clock is part of the
 * erasure state. With one clock for all subjects, an advance need not rewrite those whose periods
 * are running.
 */
#ifndef SR_STORAGE_STATE_ERASURE_GRACE_PERIOD_H
#define SR_STORAGE_STATE_ERASURE_GRACE_PERIOD_H

#include "proto/subjects.pb-c.h"
#include "storage/erasure/subject_cipher.h"
#include "storage/policy/policy.h"

/* A due date is kept while it is this accurate, so that clients see a stable value. Each advance
 * would otherwise shift it a little. The exact tolerance affects only the date that is shown. */
#define SR_DUE_TOLERANCE_MS 60000

/* ---- Any thread ---- */

/* Returns the rest of the grace period of @hidden; 0: it has expired. A period that has not started
 * yet has its full length. That is the case from a request or a restart until the advance that
 * gives it a deadline. */
uint64_t sr_grace_period_left_ms(const Strongroom__ErasureState *state,
                                 const struct sr_hidden_subject *hidden);
/* Returns after how long the clock should advance, to start or end a grace period in @set. 0: a
 * period has expired, or waits to be started. UINT64_MAX: the set is empty. Each advance is a Raft
 * command, so the leader uses this to decide when one is needed. */
uint64_t sr_grace_periods_next_ms(const Strongroom__ErasureState *state,
                                  const struct sr_hidden_set *set);
/* Describes @hidden for clients. The result borrows from it. Its due date is only an estimate,
 * because an outage postpones it, and is 0 while a restarted period waits for its new deadline.
 * @policy, which may be NULL, determines the end of the subject's retention. The person who
 * confirms the erasure needs that to see which retention it cuts short. */
Strongroom__HiddenSubject sr_grace_period_describe(const Strongroom__ErasureState *state,
                                                   const struct sr_policy *policy,
                                                   const struct sr_hidden_subject *hidden);

/* ---- Apply thread ---- */

/* Advances the clock by @elapsed_ms at @wall_ms, and then starts up to SR_SUBJECT_BATCH_ROWS_MAX
 * grace periods in @table. The order matters, because @elapsed_ms includes time before their
 * requests. The limit bounds the work of one command, and later advances start the rest.
 *
 * @wall_ms serves only for due dates, so a wrong calendar time cannot shorten a period. @cipher
 * computes the IDs by which @table finds subjects. The table changes at once, so the caller must
 * install @state. This destroys no key, even if a period expires. */
void sr_grace_periods_advance(Strongroom__ErasureState *state, struct sr_subjects *table,
                              struct sr_subject_cipher *cipher, uint64_t elapsed_ms,
                              uint64_t wall_ms);
/* Restarts all periods, because a new cluster may lack its predecessor's last cancellations.
 * Administrators thus get the full time to repeat those. It needs no table, because it replaces the
 * clock, which voids every deadline on the old one. */
void sr_grace_periods_restart(Strongroom__ErasureState *state);

#endif
