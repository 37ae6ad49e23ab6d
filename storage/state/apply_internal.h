/* SPDX-License-Identifier: Apache-2.0
 *
 * Declares what the top-level files of storage/state share. open.c creates the apply context, which
 * is the apply thread's working memory. apply.c splits each Raft log entry into commands, and
 * execute.c passes each command to its feature. These files depend on all features, so a feature
 * must not include this header. It uses core/context.h instead.
 */
#ifndef SR_STORAGE_STATE_APPLY_INTERNAL_H
#define SR_STORAGE_STATE_APPLY_INTERNAL_H

#include "storage/state/core/context.h"

/* ---- apply.c ---- */

/* Returns the context of a store that is being opened, with the parts of all features. The store
 * owns it until it is closed. A lack of memory aborts, so the result is never NULL.
 *
 * The context outlives each command, so that caches such as the parsed policy and the permissions
 * are not rebuilt for each one. It also collects the results and audit entries of a log entry's
 * commands. */
struct sr_apply_context *sr_apply_context_new(void);
/* Frees @context and its parts, and wipes the buffer of audit entries, whose keys can identify
 * people. Accepts NULL. */
void sr_apply_context_free(struct sr_apply_context *context);

/* ---- execute.c ---- */

/* Executes @command, and fills @outcome. If its request ID already has a result, this reports that
 * instead, so a client's retry takes effect only once. Authorization comes first, because a result
 * can contain records: a retry whose permission was revoked is rejected although its result is
 * stored. Apply thread.
 *
 * The caller sets outcome->term, and closes outcome->body even after an error. It also begins the
 * context's cost, the budget that keeps one command from occupying the apply thread, because that
 * depends on the entry's earlier commands. @wanted means that a client on this node is waiting.
 * Without it, the response may be omitted to save work, but the state changes in the same way.
 *
 * A rejection, such as a missing permission, is the same on all nodes, and is reported in @outcome
 * with SR_OK. One that precedes the execution is not stored under the request ID, so that a retry
 * can succeed, for example once an alarm is cleared. Any status other than SR_OK must fail the
 * store, because the command may be half applied. @err must not be NULL, since it carries a
 * rejection until that becomes the outcome. */
int sr_execute_once(struct sr_store *store, const Strongroom__Command *command, bool wanted,
                    struct sr_outcome *outcome, struct sr_err *err);

#endif
