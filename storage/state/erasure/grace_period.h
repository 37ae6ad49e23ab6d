/* SPDX-License-Identifier: Apache-2.0
 *
 * Counts the grace periods of hidden subjects (decision 0133). Only committed commands advance
 * them, never a clock. These functions use nothing but their arguments.
 */
#ifndef SR_STORAGE_STATE_ERASURE_GRACE_PERIOD_H
#define SR_STORAGE_STATE_ERASURE_GRACE_PERIOD_H

#include "proto/subjects.pb-c.h"

/* Returns the rest of the grace period of @hidden; 0: it has expired. */
uint64_t sr_grace_period_left_ms(const Strongroom__HiddenSubject *hidden);
/* Adds @elapsed_ms to the periods that had begun by the previous call, and estimates the due dates
 * from @wall_ms. */
void sr_grace_periods_advance(Strongroom__ErasureState *state, uint64_t elapsed_ms,
                              uint64_t wall_ms);
/* Restarts all periods, because a new cluster may lack its predecessor's last cancellations. */
void sr_grace_periods_restart(Strongroom__ErasureState *state);

#endif
