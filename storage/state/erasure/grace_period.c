/* SPDX-License-Identifier: Apache-2.0
 *
 * Starts, advances, and restarts the grace periods of hidden subjects. A subject, one person's
 * records, is hidden from the request for its erasure until its key is destroyed. The period lets
 * an administrator cancel a false request. That is impossible during an outage, so the period runs
 * on a replicated clock, which only the leader's commands advance (decision 0133).
 *
 * Each subject has a deadline on that clock, so an advance need not change the subjects that are
 * already counting. A period starts after the first advance that follows its request, because that
 * advance includes time before the request. Due dates are estimates for clients, and decide
 * nothing.
 *
 * In docs/erasure-path.md, which follows an erasure through all folders, this is part of step 3.
 */
#include "storage/state/erasure/grace_period.h"

#include "base/alloc.h"
#include "proto/limits.h"
#include "proto/message.h"
#include "storage/state/erasure/due.h"

/* A deadline is valid only on the clock that has set it. A new request has the clock ID 0, which no
 * stored state has. */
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
    /* This is the earliest deadline on the oldest clock. So if it has started, all have, and it
     * expires first. Otherwise an advance is needed at once, to start it. */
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
        /* A new request has its own estimate. That of an earlier clock is void, so the date is
         * unknown. */
        return hidden->clock_id == 0 ? hidden->due_ms : 0;
    }
    /* The replicated clock stands still during an outage, so the date is estimated again from the
     * calendar time of its last advance. */
    uint64_t due_ms = state->clock_wall_ms + sr_grace_period_left_ms(state, hidden);
    bool is_close = due_ms <= hidden->due_ms + SR_DUE_TOLERANCE_MS &&
                    hidden->due_ms <= due_ms + SR_DUE_TOLERANCE_MS;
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
    message.has_more_records = hidden->has_more_records;
    message.deleted_records = hidden->deleted;
    message.requester = sr_unconst(hidden->requester);
    message.reason = sr_unconst(hidden->reason);
    /* The person who confirms the erasure must see which retention it cuts short. That is computed
     * here, because the policy may have changed since the request. */
    struct sr_period_end end = sr_period_end_of(sr_subject_period(policy, hidden->prefix),
                                                hidden->last_write_ms, hidden->time_ms);
    message.retained_until_ms = end.time_ms;
    message.retention_unknown = end.is_unknown;
    message.grace_period_ms = hidden->grace_period_ms;
    message.due_ms = due_ms_of(state, hidden);
    message.elapsed_ms = hidden->grace_period_ms - sr_grace_period_left_ms(state, hidden);
    return message;
}

/* An overflow would turn a very long period into one that has already expired. Due dates need no
 * such care, because they decide nothing. */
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
    /* The limit bounds the work of one command. The next advance starts further periods. A late
     * start is safe, because it only leaves more time to cancel. */
    for (size_t i = 0; i < SR_SUBJECT_BATCH_ROWS_MAX; i++) {
        const struct sr_hidden_subject *first =
            sr_hidden_set_summary(sr_subjects_hidden(table)).first_to_start;
        if (first == NULL || has_started(state, first)) {
            return;
        }
        struct sr_subject subject = sr_subject_named(cipher, first->prefix);
        /* Readers on other threads share the set's entries, so a copy replaces this one. The next
         * round then finds the next subject that has not started. */
        struct sr_hidden_subject started = *first;
        started.clock_id = state->clock_id;
        started.deadline_ms = saturating_add(state->clock_ms, first->grace_period_ms);
        /* A new request keeps the due date that its client was given. A restarted one needs a new
         * date. */
        started.due_ms = first->clock_id == 0 ? first->due_ms : wall_ms + first->grace_period_ms;
        /* The row records the lowest revision at which its subject was used, so INT64_MAX keeps
         * that. */
        sr_subjects_hide(table, subject.id, &started, INT64_MAX);
    }
}

/* After a restore, a recovery, or a promotion, the new cluster may lack its predecessor's last
 * cancellations, so administrators get the full period to repeat them. A new clock ID voids all
 * deadlines at once, however many subjects are hidden. No deadline refers to the new clock yet, so
 * it can start at 0. */
void sr_grace_periods_restart(Strongroom__ErasureState *state)
{
    state->clock_id++;
    state->clock_ms = 0;
}
