/* SPDX-License-Identifier: Apache-2.0
 *
 * Advances and restarts the grace periods of hidden subjects.
 */
#include "storage/state/erasure/grace_period.h"

#include <stdbool.h>

/* A due date is kept while it is this accurate, so that clients see a stable value. */
#define DUE_TOLERANCE_MS 60000

uint64_t sr_grace_period_left_ms(const Strongroom__HiddenSubject *hidden)
{
    return hidden->grace_period_ms - hidden->elapsed_ms;
}

void sr_grace_periods_advance(Strongroom__ErasureState *state, uint64_t elapsed_ms,
                              uint64_t wall_ms)
{
    for (size_t i = 0; i < state->n_hidden; i++) {
        Strongroom__HiddenSubject *hidden = state->hidden[i];
        uint64_t left_ms = sr_grace_period_left_ms(hidden);
        if (hidden->is_counting) {
            hidden->elapsed_ms += elapsed_ms < left_ms ? elapsed_ms : left_ms;
        }
        hidden->is_counting = true;
        uint64_t due_ms = wall_ms + sr_grace_period_left_ms(hidden);
        if (due_ms > hidden->due_ms + DUE_TOLERANCE_MS ||
            hidden->due_ms > due_ms + DUE_TOLERANCE_MS) {
            hidden->due_ms = due_ms;
        }
    }
}

void sr_grace_periods_restart(Strongroom__ErasureState *state)
{
    for (size_t i = 0; i < state->n_hidden; i++) {
        state->hidden[i]->elapsed_ms = state->hidden[i]->due_ms = 0;
        state->hidden[i]->is_counting = false;
    }
}
