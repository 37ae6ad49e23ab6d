/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists the legal holds whose evidence `takeover discard` could destroy (decision 0205).
 *
 * A takeover keeps every hold, even that of a subject whose records only a remainder has. A discard
 * then deletes the only key of those records. The cluster cannot read the remainder, so every hold
 * counts as a loss. The subjects that the cluster lacks entirely are the likely ones, and are
 * named.
 */
#ifndef SR_CLI_BACKUP_DISCARD_LOSSES_H
#define SR_CLI_BACKUP_DISCARD_LOSSES_H

#include "cli/core/command.h"
#include "cli/util/consent.h"

/* Prints the losses of discarding the remainder of @cluster_id, and gets the operator's consent if
 * there are any. Sets @ret_hold_digest for the request. Returns the exit code, and prints its own
 * errors. Blocks, and invalidates the responses in the remote's arena. */
int discard_get_consent(struct command_context *ctx, uint64_t cluster_id,
                        uint64_t *ret_hold_digest);
/* The same, but it only adds them to @losses, for which the caller must get the consent. */
int discard_list_losses(struct command_context *ctx, uint64_t cluster_id, struct losses *losses,
                        uint64_t *ret_hold_digest);

#endif
