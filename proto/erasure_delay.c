/* SPDX-License-Identifier: Apache-2.0
 *
 * Combines the delays of the key holders that have not destroyed the key of an erasure yet.
 */
#include "proto/erasure_delay.h"

static bool needs_wipe(const Strongroom__V1__ErasureStatusResponse *status, uint64_t number)
{
    for (size_t i = 0; i < status->n_former_holders; i++) {
        if (status->former_holders[i]->destroyed < number) {
            return true;
        }
    }
    return false;
}

Strongroom__V1__ErasureDelay sr_erasure_delay(const Strongroom__V1__ErasureStatusResponse *status,
                                              uint64_t number)
{
    Strongroom__V1__ErasureDelay delay = SR_ERASURE_DELAY(NONE);
    for (size_t i = 0; i < status->n_holders; i++) {
        const Strongroom__V1__KeyHolder *holder = status->holders[i];
        if (holder->destroyed >= number) {
            continue;
        }
        if (holder->delay == SR_ERASURE_DELAY(NONE)) {
            return SR_ERASURE_DELAY(NONE); /* this holder is still working */
        }
        /* The lock of the policy needs no attention, so it must not hide a delay that does. */
        if (delay == SR_ERASURE_DELAY(NONE) || delay == SR_ERASURE_DELAY(LOCK)) {
            delay = holder->delay;
        }
    }
    bool is_on_schedule = status->destroyed >= number || delay == SR_ERASURE_DELAY(LOCK);
    return is_on_schedule && needs_wipe(status, number) ? SR_ERASURE_DELAY(WIPE) : delay;
}

uint64_t sr_erasure_number_of(const Strongroom__ErasureState *state, struct sr_bytes subject)
{
    for (size_t i = state->n_pending; i-- > 0;) {
        if (sr_bytes_equal(sr_bytes_from(state->pending[i]->subject), subject)) {
            return state->pending[i]->number;
        }
    }
    return state->erasures;
}
