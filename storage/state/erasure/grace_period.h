/* SPDX-License-Identifier: Apache-2.0
 *
 * Counts the grace periods of hidden subjects (decision 0133). Each is a deadline on one replicated
 * clock, which only committed commands advance.
 */
#ifndef SR_STORAGE_STATE_ERASURE_GRACE_PERIOD_H
#define SR_STORAGE_STATE_ERASURE_GRACE_PERIOD_H

#include "proto/subjects.pb-c.h"
#include "storage/erasure/subject_cipher.h"
#include "storage/policy/policy.h"

/* ---- Any thread ---- */

/* Returns the rest of the grace period of @hidden; 0: it has expired. */
uint64_t sr_grace_period_left_ms(const Strongroom__ErasureState *state,
                                 const struct sr_hidden_subject *hidden);
/* Returns after how long the clock should advance, to start or end a grace period in @set.
 * UINT64_MAX: it is empty. */
uint64_t sr_grace_periods_next_ms(const Strongroom__ErasureState *state,
                                  const struct sr_hidden_set *set);
/* Describes @hidden for clients. The result borrows from it. */
Strongroom__HiddenSubject sr_grace_period_describe(const Strongroom__ErasureState *state,
                                                   const struct sr_policy *policy,
                                                   const struct sr_hidden_subject *hidden);

/* ---- Apply thread ---- */

/* Advances the clock by @elapsed_ms at @wall_ms, and then starts up to SR_SUBJECT_BATCH_ROWS_MAX
 * grace periods in @table. */
void sr_grace_periods_advance(Strongroom__ErasureState *state, struct sr_subjects *table,
                              struct sr_subject_cipher *cipher, uint64_t elapsed_ms,
                              uint64_t wall_ms);
/* Restarts all periods, because a new cluster may lack its predecessor's last cancellations. */
void sr_grace_periods_restart(Strongroom__ErasureState *state);

#endif
