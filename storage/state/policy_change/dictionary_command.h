/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies the commands that add and remove compression dictionaries, which hold the text that small
 * records have in common. Neither waits for a second administrator, because only the policy puts a
 * dictionary to use.
 *
 * Apply thread. A status is SR_OK, SR_COMMAND_REJECTED, or a failure of the store
 * (step_internal.h).
 */
#ifndef SR_STORAGE_STATE_POLICY_CHANGE_DICTIONARY_COMMAND_H
#define SR_STORAGE_STATE_POLICY_CHANGE_DICTIONARY_COMMAND_H

#include "base/err.h"
#include "proto/policy.pb-c.h"

struct sr_policy_step;

/* Stores the dictionary as a new version of its name, because stored values may need the old one.
 * Sets step->dictionary_version, which the client needs to name it in a policy. Repeating a request
 * changes nothing, and reports the same version.
 *
 * The request is rejected if the name or the content is invalid, if the space for dictionaries is
 * full, or if another one has its zstd ID, by which compressed values refer to it. It is also
 * rejected if an initial or restored policy already names the missing dictionary for protected keys
 * that the caller may not read. It would be used at once, and a caller who chooses its content and
 * sees compressed sizes could test those records for a text. */
int sr_dictionary_request_add(struct sr_policy_step *step,
                              const Strongroom__V1__AddDictionaryRequest *request);
/* Removes a dictionary, to free the limited space that it takes. That is rejected if it does not
 * exist, or if a policy in effect has ever named it. Stored values may then be unreadable without
 * it, and proving that none uses it would require decrypting the entire history. A pending policy
 * does not prevent the removal, but fails when it is carried out. */
int sr_dictionary_request_remove(struct sr_policy_step *step,
                                 const Strongroom__V1__RemoveDictionaryRequest *request);

#endif
