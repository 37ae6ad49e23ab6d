/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies the commands that create, drop, and build indexes.
 * The functions follow the rules of step_internal.h.
 */
#ifndef SR_STORAGE_STATE_POLICY_INDEX_COMMAND_H
#define SR_STORAGE_STATE_POLICY_INDEX_COMMAND_H

#include "base/err.h"
#include "proto/policy.pb-c.h"

struct sr_policy_step;

/* Starts to build the index of @request. */
int sr_index_request_create(struct sr_policy_step *step,
                            Strongroom__V1__IndexCreateRequest *request);
/* Starts to drop the index of @request. For a unique index that is ready, that is pending first. */
int sr_index_request_drop(struct sr_policy_step *step,
                          const Strongroom__V1__IndexDropRequest *request);
/* Continues a build or a drop by @cost units, at most SR_INDEX_STEP_COST. */
int sr_index_continue(struct sr_policy_step *step, size_t cost);

/* For the pending @action that creates or drops an index. */
void sr_index_describe_create(const struct sr_policy_step *step,
                              const Strongroom__V1__PendingAction *action);
int sr_index_carry_out_create(struct sr_policy_step *step, Strongroom__V1__PendingAction *action);
void sr_index_describe_drop(const struct sr_policy_step *step,
                            const Strongroom__V1__PendingAction *action);
int sr_index_carry_out_drop(struct sr_policy_step *step, Strongroom__V1__PendingAction *action);

#endif
