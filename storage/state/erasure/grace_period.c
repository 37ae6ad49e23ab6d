/* SPDX-License-Identifier: Apache-2.0
 *
 * Starts, advances, and restarts the grace periods of hidden subjects. A period starts after the
 * first advance that follows its request, because that advance includes time before the request.
 */
#include "storage/state/erasure/grace_period.h"

#include "base/alloc.h"
#include "proto/limits.h"
#include "proto/message.h"
#include "storage/state/erasure/due.h"

/* A due date is kept while it is this accurate, so that clients see a stable value. */
#define DUE_TOLERANCE_MS 60000

static bool has_started(const Strongroom__ErasureState *state,
                        const struct sr_hidden_subject *hidden)
{
    return hidden->clock_id == state->clock_id;
}

uint64_t sr_grace_period_left_ms(const Strongroom__ErasureState *state,
                                 const struct sr_hidden_subject *hidden)
{
    if (!has_started(state, hidden)) {
        return hidden->grace_period_ms;
    }
    return hidden->deadline_ms > state->clock_ms ? hidden->deadline_ms - state->clock_ms : 0;
}

uint64_t sr_grace_periods_next_ms(const Strongroom__ErasureState *state,
                                  const struct sr_hidden_set *set)
{
    const struct sr_hidden_subject *first = sr_hidden_set_summary(set).first_to_start;
    if (first == NULL) {
        return UINT64_MAX;
    }
    return has_started(state, first) ? sr_grace_period_left_ms(state, first) : 0;
}

static uint64_t due_ms_of(const Strongroom__ErasureState *state,
                          const struct sr_hidden_subject *hidden)
{
    if (!has_started(state, hidden)) {
        return hidden->clock_id == 0 ? hidden->due_ms : 0;
    }
    uint64_t due_ms = state->clock_wall_ms + sr_grace_period_left_ms(state, hidden);
    bool is_close =
        due_ms <= hidden->due_ms + DUE_TOLERANCE_MS && hidden->due_ms <= due_ms + DUE_TOLERANCE_MS;
    return is_close ? hidden->due_ms : due_ms;
}

Strongroom__HiddenSubject sr_grace_period_describe(const Strongroom__ErasureState *state,
                                                   const struct sr_policy *policy,
                                                   const struct sr_hidden_subject *hidden)
{
    Strongroom__HiddenSubject message = STRONGROOM__HIDDEN_SUBJECT__INIT;
    message.subject = sr_binary_from(hidden->prefix);
    message.time_ms = hidden->time_ms;
    message.revision = hidden->revision;
    message.records = hidden->records;
    message.requester = sr_unconst(hidden->requester);
    message.reason = sr_unconst(hidden->reason);
    message.retained_until_ms =
        sr_subject_retained_until(policy, hidden->prefix, hidden->last_write_ms);
    message.grace_period_ms = hidden->grace_period_ms;
    message.due_ms = due_ms_of(state, hidden);
    message.elapsed_ms = hidden->grace_period_ms - sr_grace_period_left_ms(state, hidden);
    return message;
}

static uint64_t saturating_add(uint64_t a, uint64_t b)
{
    return b < UINT64_MAX - a ? a + b : UINT64_MAX;
}

void sr_grace_periods_advance(Strongroom__ErasureState *state, struct sr_subjects *table,
                              struct sr_subject_cipher *cipher, uint64_t elapsed_ms,
                              uint64_t wall_ms)
{
    state->clock_ms += elapsed_ms;
    state->clock_wall_ms = wall_ms;
    for (size_t i = 0; i < SR_SUBJECT_BATCH_ROWS_MAX; i++) {
        const struct sr_hidden_subject *first =
            sr_hidden_set_summary(sr_subjects_hidden(table)).first_to_start;
        if (first == NULL || has_started(state, first)) {
            return;
        }
        struct sr_subject subject = sr_subject_named(cipher, first->prefix);
        struct sr_hidden_subject started = *first;
        started.clock_id = state->clock_id;
        started.deadline_ms = saturating_add(state->clock_ms, first->grace_period_ms);
        started.due_ms = first->clock_id == 0 ? first->due_ms : wall_ms + first->grace_period_ms;
        sr_subjects_hide(table, subject.id, &started, INT64_MAX);
    }
}

void sr_grace_periods_restart(Strongroom__ErasureState *state)
{
    state->clock_id++;
    state->clock_ms = 0;
}
