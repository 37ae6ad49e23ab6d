/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies one step in the erasure of a subject, for erasure_command.c.
 *
 * In apply, or on a store without threads.
 */
#ifndef SR_STORAGE_STATE_ERASURE_STEP_H
#define SR_STORAGE_STATE_ERASURE_STEP_H

#include "storage/state/erasure/builder.h"
#include "storage/state/kv/revision.h"

/* Executes @command, which has an ErasureErase, and ends the revision of
 * @change. Any error but SR_COMMAND_REJECTED means that the store has failed. @change is a copy, so
 * the caller's has no events, and does not end the revision a second time. */
int sr_erasure_step_apply(struct sr_erasure_builder *builder, struct sr_change change,
                          const Strongroom__ErasureChange *command, uint64_t wall_ms,
                          struct sr_reply *reply, struct sr_err *err);

#endif
