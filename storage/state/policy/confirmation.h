/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides whether the caller of the current command is the second person that a pending action or
 * an erasure needs. Apply thread.
 */
#ifndef SR_STORAGE_STATE_POLICY_CONFIRMATION_H
#define SR_STORAGE_STATE_POLICY_CONFIRMATION_H

#include "proto/api_error.h"

struct sr_store;

/* Returns why the caller may not confirm what the author @requester (proto/author.h) has requested,
 * or SR_API_NONE. @approver is the name in the caller's certificate, which does not count if the
 * caller has an identity token. With @is_for_privacy_officers, that role is sufficient. */
enum sr_api_error sr_confirmation_check(struct sr_store *store, const char *requester,
                                        const char *approver, bool is_for_privacy_officers);

#endif
