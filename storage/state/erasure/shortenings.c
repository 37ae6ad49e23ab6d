/* SPDX-License-Identifier: Apache-2.0
 *
 * Recognizes the shortening of an erased subject by its date, which can no longer be decrypted. The
 * prefix would not suffice: a takeover can learn of an erasure from the subject keys alone, and a
 * person can have returned since, and have a new action.
 */
#include "storage/state/erasure/shortenings.h"

#include "proto/limits.h"
#include "proto/message.h"
#include "proto/pending_action.h"
#include "proto/shared.h"
#include "storage/state/core/context.h"
#include "storage/state/erasure/retain_until.h"
#include "storage/state/policy/policy_state.h"

static bool is_of_erased(struct sr_store *store, const Strongroom__V1__PendingAction *action)
{
    uint64_t date_ms = 0;
    return action->kind_case == SR_ACTION_KIND(SHORTEN_RETENTION) &&
           !sr_retain_until_decrypt(
               sr_writer_view(store), sr_bytes_from(action->shorten_retention->subject),
               sr_bytes_from(action->shorten_retention->encrypted_date), &date_ms);
}

int sr_shortenings_drop_erased(struct sr_store *store, uint64_t *ret_count, struct sr_err *err)
{
    SR_SHARED const Strongroom__V1__PolicyState *old =
        sr_system_record_current(store, SR_SYSTEM_POLICY);
    Strongroom__V1__PendingAction *kept[SR_PENDING_TOTAL_MAX];
    Strongroom__V1__PolicyState next = *old;
    next.pending = kept;
    next.n_pending = 0;
    for (size_t i = 0; i < old->n_pending; i++) {
        if (!is_of_erased(store, old->pending[i])) {
            kept[next.n_pending++] = old->pending[i];
        }
    }
    *ret_count = old->n_pending - next.n_pending;
    /* Installing also replaces the control rows of the dropped actions with tombstones. */
    return *ret_count > 0 ? sr_policy_state_install(store, next, err) : SR_OK;
}
