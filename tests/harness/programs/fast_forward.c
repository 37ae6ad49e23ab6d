/* SPDX-License-Identifier: Apache-2.0
 *
 * Makes grace periods end at once while the file that the environment variable FAST_FORWARD names
 * exists. A test can then act within a long period, and still see its end. A short real period
 * could end before a busy machine has acted.
 *
 * Only the leader's reports of the elapsed time change, so all members still apply the same
 * commands. The wall clock is not affected.
 */
#include <stdlib.h>
#include <unistd.h>

#include "node/consensus/proposer.h"
#include "proto/command.h"
#include "storage/state/erasure/grace_period.h"
#include "tests/wrap.h"

#define STEP_MS (UINT64_C(365) * 24 * 3600 * 1000)

static bool is_fast(void)
{
    const char *path = getenv("FAST_FORWARD");
    return path != NULL && access(path, F_OK) == 0;
}

/* The leader then reports the time in each round, instead of every few seconds. */
WRAP(uint64_t, sr_grace_periods_next_ms,
     (const Strongroom__ErasureState *state, const struct sr_hidden_set *set))
{
    return is_fast() ? 0 : __real_sr_grace_periods_next_ms(state, set);
}

WRAP(enum sr_api_error, sr_proposer_propose,
     (struct sr_proposer * proposer, Strongroom__Command command, const char *actor,
      unsigned timeout_ms))
{
    if (command.operation_case == STRONGROOM__COMMAND__OPERATION_POLICY &&
        command.policy->change_case == STRONGROOM__V1__POLICY_CHANGE__CHANGE_ELAPSE && is_fast()) {
        command.policy->elapse = STEP_MS;
    }
    return __real_sr_proposer_propose(proposer, command, actor, timeout_ms);
}
