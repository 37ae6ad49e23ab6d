/* SPDX-License-Identifier: Apache-2.0
 *
 * Places and releases legal holds, and purges records, as parts of a policy command (decision
 * 0178). Apply thread. The functions that return a status fail only if the store fails.
 */
#ifndef SR_STORAGE_STATE_POLICY_HOLD_COMMAND_H
#define SR_STORAGE_STATE_POLICY_HOLD_COMMAND_H

#include "proto/command.pb-c.h"
#include "storage/state/kv/revision.h"
#include "storage/state/policy/retention_edit.h"

struct sr_hold_step {
    struct sr_change *change;
    Strongroom__V1__PolicyState *next; /* which the caller installs, unless there is an error */
    enum sr_api_error *error;
    struct sr_retention_edit edit; /* the caller opens, installs, and closes it */
    struct sr_version newest;      /* of the record, after a purge is checked */
};

/* Places the hold that @command has, and cancels the subject's erasure. */
int sr_hold_place(struct sr_hold_step *step, const Strongroom__Command *command, char *requester,
                  struct sr_err *err);

/* Adds the name and the reason of a release or purge to the command's audit entry. */
void sr_hold_action_describe(struct sr_store *store, const Strongroom__V1__PendingAction *action);
/* Sets the error if the release or purge @action is not possible now. */
int sr_hold_action_check(struct sr_hold_step *step, const Strongroom__V1__PendingAction *action,
                         struct sr_err *err);
/* Checks the release @action, and carries it out. */
int sr_hold_release(struct sr_hold_step *step, const Strongroom__V1__PendingAction *action,
                    struct sr_err *err);

/* Checks the purge @action, and marks it as decided. Sets @ret_waits if the cluster has witnesses.
 * The caller then keeps it pending until they have it. Otherwise this carries it out. */
int sr_hold_decide_purge(struct sr_hold_step *step, Strongroom__V1__PendingAction *action,
                         bool *ret_waits, struct sr_err *err);
/* Carries out the decided purge @action, and stamps its control row. Sets the error if its subject
 * has a legal hold, or may have one in a remainder. */
int sr_hold_finish_purge(struct sr_hold_step *step, const Strongroom__V1__PendingAction *action,
                         struct sr_err *err);

#endif
