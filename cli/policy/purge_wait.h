/* SPDX-License-Identifier: Apache-2.0
 *
 * Waits for a decided purge, which the leader carries out once the decision is witnessed (decision
 * 0209). Until then the versions are still there, so no command may report them as purged.
 */
#ifndef SR_CLI_POLICY_PURGE_WAIT_H
#define SR_CLI_POLICY_PURGE_WAIT_H

#include "cli/core/command.h"

/* Blocks until the pending purge @id is carried out, and returns EXIT_DONE. Otherwise prints why it
 * is not, and returns another exit code. Invalidates the responses in the remote's arena. */
int purge_await(struct sr_remote *remote, uint64_t id);

#endif
