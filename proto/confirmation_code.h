/* SPDX-License-Identifier: Apache-2.0
 *
 * Names a pending action in a node's cluster.confirmed_actions (decision 0317).
 *
 * The ID alone would not do. IDs are consecutive, and a new cluster starts with 1 again, so a
 * mistyped or forgotten entry would confirm a later action that no person has reviewed. A code is
 * no secret: the authority comes from writing the node's file. Any thread.
 */
#ifndef SR_PROTO_CONFIRMATION_CODE_H
#define SR_PROTO_CONFIRMATION_CODE_H

#include <stdbool.h>

#include "proto/policy.pb-c.h"
#include "proto/subjects.pb-c.h"

/* An ID of up to 20 digits, a hyphen, 16 hexadecimal digits, and the terminator. */
#define SR_CONFIRMATION_CODE_CHARS 38

/* Writes the code of @action, which is pending in @state, and returns @out. The code stays the same
 * while the action waits, except that a takeover changes it. */
const char *sr_confirmation_code(const Strongroom__V1__PolicyState *state,
                                 const Strongroom__V1__PendingAction *action,
                                 char out[SR_CONFIRMATION_CODE_CHARS]);
/* Whether @text has the form of a code. */
bool sr_is_confirmation_code(const char *text);

/* A request for an erasure has no ID, and no action has this one. */
#define SR_ERASURE_CODE_PREFIX "0-"
/* Writes the code that approves the open request @record in the cluster @cluster_id. Returns @out.
 */
const char *sr_erasure_confirmation_code(uint64_t cluster_id,
                                         const Strongroom__ErasureRecord *record,
                                         char out[SR_CONFIRMATION_CODE_CHARS]);

#endif
