/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the step: the context in which one command edits a copy of the policy record. It is a
 * copy because other threads read the current record, and because the command may be rejected. That
 * record also has the pending actions, which are requests that weaken protection, and so wait for a
 * second administrator.
 *
 * Features such as settings, indexes, legal holds, purges, and revocations use one kind of command,
 * because they share that record and its list of pending actions.
 *
 *    policy_command.c ──► pending_command.c ──► the file of a feature ──► step.c
 *           └───────────────────────────────────────────▲
 *
 * policy_command.c opens the step, and passes it to a feature, which edits step->next. To reject
 * the command, a feature returns sr_reject(step->err, ...). The next state is then dropped, but the
 * audit entry is written, so a feature describes its request even if it rejects it. Any other error
 * means that the store has failed.
 *
 * Apply thread.
 */
#ifndef SR_STORAGE_STATE_POLICY_CHANGE_STEP_INTERNAL_H
#define SR_STORAGE_STATE_POLICY_CHANGE_STEP_INTERNAL_H

#include "proto/author.h"
#include "proto/command.h"
#include "proto/subject.h"
#include "storage/policy/diff.h"
#include "storage/policy/policy.h"
#include "storage/state/audit/audit_apply.h"
#include "storage/state/auth/users.h"
#include "storage/state/core/context.h"
#include "storage/state/history/purge.h"
#include "storage/state/index/build.h"
#include "storage/state/kv/revision.h"
#include "storage/state/pending/pending_list.h"
#include "storage/state/policy/retention_edit.h"
#include "storage/state/policy_change/discard.h"

/* The next state borrows from the current one, from the command, and from the other fields. So the
 * step must not be copied, and a feature keeps here whatever it adds to that state. Only the next
 * state is dropped after a rejection. Changes to other records or to keys stay, so a feature makes
 * those after its last check. */
struct sr_policy_step {
    /* Some features also read or change keys, as a purge does, or charge their work to the
     * command. */
    struct sr_change *change;
    struct sr_store *store;
    const Strongroom__Command *command;
    const struct sr_policy *current; /* the defaults if there is none */
    const char *operation;           /* of the audit entry, once that is named */
    struct sr_err *err;              /* why the command is rejected, or the store has failed */

    /* The next state, and its editors. The lists of an unpacked message cannot grow, so the editors
     * have the memory for longer ones. */
    Strongroom__V1__PolicyState next;
    struct sr_pending_list pending;
    struct sr_index_editor *indexes;
    struct sr_retention_edit retention; /* the legal holds and the retained patterns */
    /* The command has edited none of these, so the record is not installed again. Frequent commands
     * set this, because each new record makes all threads update what they derive from it. */
    bool keeps_record;

    /* The memory of the next state. */
    struct sr_policy policy;            /* the one that is requested or carried out */
    struct sr_policy_settings settings; /* of that policy */
    /* A pending action needs the users, roles, and indexes that the policy file declares. The
     * stored policy omits them, because they would be a second list that could diverge from the
     * real one. */
    struct sr_policy_settings stored_settings; /* the same, without its declarations */
    /* An emergency access that the command opens, and the longer list that includes it. */
    Strongroom__V1__EmergencyAccess emergency;
    Strongroom__V1__EmergencyAccess *emergencies[SR_EMERGENCIES_MAX];
    /* The contents of a new action that gives up unread backups, or purges a key's history. The
     * pending list makes only a shallow copy of an action, so these cannot be on a feature's
     * stack. */
    struct sr_discard discard;
    Strongroom__V1__PendingPurge purge;
    struct sr_purge_scope purge_scope;
    /* The IDs of the last purges that were carried out. A waiting client needs them to distinguish
     * a finished purge from a canceled one, since both leave the list of pending actions. */
    uint64_t finished_purges[SR_PENDING_ACTIONS_MAX];
    uint64_t *revoked; /* owned; NULL unless the command adds revocations */
    Strongroom__V1__RevokedIdentity revoked_identity;
    Strongroom__V1__RevokedIdentity **revoked_identities; /* owned; NULL unless they change */
    Strongroom__V1__IssuerKeys *issuer_keys[SR_ISSUERS_MAX];
    char author[SR_AUTHOR_CHARS];

    /* The response. pending_id is the action that now waits, or 0. awaits_witnesses means that this
     * is a decided purge, which waits only for the backup targets and the standbys. The next state
     * is installed whether or not is_changed is set. That field shows the client whether its
     * request had an effect. dictionary_version is the version by which a policy can name an added
     * dictionary. */
    uint64_t pending_id;
    bool awaits_witnesses;
    uint32_t dictionary_version;
    bool is_changed;
};

/* Returns the description of the command's audit entry. */
struct sr_audit_description *sr_step_entry(const struct sr_policy_step *step);
/* Sets the operation of that entry to the literal @operation, and returns its description. The step
 * keeps the name, so that a feature can restore it after writing additional entries. */
struct sr_audit_description *sr_step_name_entry(struct sr_policy_step *step, const char *operation);
/* Names the entry, and adds what every kind of @action has: its ID and its requester. */
void sr_step_name_action(struct sr_policy_step *step, const char *operation,
                         const Strongroom__V1__PendingAction *action);

/* Returns the permissions before the command. They are valid until the next command. Features need
 * them to find out whether a request, such as a new index, concerns protected keys that the caller
 * may not read, and to look up the existing users. */
struct sr_access *sr_step_access(const struct sr_policy_step *step);

/* Returns the author of the command (proto/author.h), valid as long as @step. A pending action
 * stores it, so that its requester cannot also confirm it. */
char *sr_step_requester(struct sr_policy_step *step);

/* Makes @wanted wait, as step->pending.added. Rejects the command if the list is full. Call it at
 * most once for each step, which has memory for one new action. Features that have their own rule
 * for when to wait, such as the settings, call this instead of sr_step_request_action. */
int sr_step_add_action(struct sr_policy_step *step, Strongroom__V1__PendingAction wanted);

/* Whether two actions for the same object have the same effect. A retry then keeps its elapsed
 * time, while a different request needs a new review and a whole grace period. */
typedef bool sr_action_equals_fn(const Strongroom__V1__PendingAction *a,
                                 const Strongroom__V1__PendingAction *b);
/* Carries out @action, which the caller removes from the list. The state may have changed since the
 * request, so this can reject the action. It must do so before it edits step->next, which is
 * installed even if a due action is rejected. If it sets step->awaits_witnesses, the action is only
 * decided, and the caller keeps it pending until the backup targets and the standbys have that
 * decision. */
typedef int sr_action_carry_out_fn(struct sr_policy_step *step,
                                   Strongroom__V1__PendingAction *action);

/* Requests the action @wanted, which the caller has checked and described. An earlier action for
 * the same object stays if @equals is true, and is canceled otherwise. Unless it stays, @wanted
 * becomes pending, or is carried out at once if there is no grace period. */
int sr_step_request_action(struct sr_policy_step *step, Strongroom__V1__PendingAction wanted,
                           sr_action_equals_fn *equals, sr_action_carry_out_fn *carry_out);

#endif
