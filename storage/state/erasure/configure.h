/* SPDX-License-Identifier: Apache-2.0
 *
 * Adds subject patterns to the erasure state, for erasure_command.c.
 *
 * In apply, or on a store without threads.
 */
#ifndef SR_STORAGE_STATE_ERASURE_CONFIGURE_H
#define SR_STORAGE_STATE_ERASURE_CONFIGURE_H

#include "storage/state/erasure/builder.h"

/* Executes @command, which also creates the first state, or adopts an inherited one. @change is
 * only read. Any error but SR_COMMAND_REJECTED means that the store has failed. */
int sr_erasure_configure(struct sr_erasure_builder *builder, const struct sr_change *change,
                         const Strongroom__ErasureConfigure *command, struct sr_err *err);

#endif
