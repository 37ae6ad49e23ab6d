/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies the commands that add and remove compression dictionaries. Neither waits, because only
 * the policy puts a dictionary to use. The functions follow the rules of step_internal.h.
 */
#ifndef SR_STORAGE_STATE_POLICY_DICTIONARY_COMMAND_H
#define SR_STORAGE_STATE_POLICY_DICTIONARY_COMMAND_H

#include "base/err.h"
#include "proto/policy.pb-c.h"

struct sr_policy_step;

int sr_dictionary_request_add(struct sr_policy_step *step,
                              const Strongroom__V1__AddDictionaryRequest *request);
int sr_dictionary_request_remove(struct sr_policy_step *step,
                                 const Strongroom__V1__RemoveDictionaryRequest *request);

#endif
