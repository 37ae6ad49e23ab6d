/* SPDX-License-Identifier: Apache-2.0
 *
 * Drops the pending shortenings of retain-until dates (retain_until.h) whose subjects are erased.
 * Such an action can never be carried out. But it has the person's prefix and a reason in plain
 * text, and would be listed for a later subject with the same prefix.
 */
#ifndef SR_STORAGE_STATE_ERASURE_SHORTENINGS_H
#define SR_STORAGE_STATE_ERASURE_SHORTENINGS_H

#include "storage/mvcc/view.h"

/* In apply, or on a store without threads: drops those actions, and sets @ret_count to their
 * number. This installs a policy record, so the caller must not be editing one. Fails only if the
 * store fails. */
int sr_shortenings_drop_erased(struct sr_store *store, uint64_t *ret_count, struct sr_err *err);

#endif
