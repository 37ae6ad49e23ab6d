/* SPDX-License-Identifier: Apache-2.0
 *
 * Waits for the witnesses, and then polls the pending actions until the purge has left them.
 */
#include "cli/policy/purge_wait.h"

#include <inttypes.h>

#include "base/clock.h"
#include "cli/access/witness.h"
#include "cli/policy/policy.h"

#define POLL_MS 50

/* SR_OK: it is carried out. SR_NOT_FOUND: it never will be. SR_AGAIN: poll again. */
static int poll_once(struct sr_remote *remote, uint64_t id, struct sr_err *err)
{
    sr_arena_reset(&remote->arena);
    const Strongroom__V1__PolicyGetResponse *response = policy_fetch(remote, false, err);
    if (response == NULL) {
        (void)sr_err_prefix(err, "the purge is decided, but not known to be carried out");
        return SR_AGAIN;
    }
    const Strongroom__V1__PolicyState *state = response->state;
    for (size_t i = 0; i < state->n_finished_purges; i++) {
        if (state->finished_purges[i] == id) {
            return SR_OK;
        }
    }
    for (size_t i = 0; i < state->n_pending; i++) {
        if (state->pending[i]->id == id) {
            return sr_err_set(err, SR_AGAIN, "the purge is decided, but not yet carried out");
        }
    }
    return sr_err_set(err, SR_NOT_FOUND,
                      "the purge was not carried out: it was canceled, replaced by another "
                      "request, or stopped by a legal hold");
}

int purge_await(struct sr_remote *remote, uint64_t id)
{
    struct sr_err err = {0};
    uint64_t timeout_ms = witness_timeout_ms(remote);
    uint64_t started_ms = sr_clock_monotonic_ms();
    int status = SR_AGAIN;
    if (witness_wait_decision(remote, "the purge is decided", &err)) {
        while ((status = poll_once(remote, id, &err)) == SR_AGAIN &&
               sr_clock_monotonic_ms() - started_ms < timeout_ms) {
            (void)sr_clock_sleep(POLL_MS, NULL);
        }
    }
    if (status == SR_NOT_FOUND) {
        return output_failure(remote->command, EXIT_FAILED,
                              "see `strongroom pending list` and `strongroom hold list`",
                              "action %" PRIu64 ": %s", id, err.text);
    }
    if (status != SR_OK) {
        return output_failure(remote->command, EXIT_UNKNOWN,
                              "`strongroom status` shows the cause, and `strongroom pending list` "
                              "shows the purge until the cluster has carried it out",
                              "action %" PRIu64 ": %s", id, err.text);
    }
    return EXIT_DONE;
}
