/* SPDX-License-Identifier: Apache-2.0
 *
 * The step in which one PolicyChange is applied, which the features of the policy record share.
 *
 * Settings, indexes, dictionaries, legal holds, purges, revocations, discards, and merges use one
 * kind of command, because they share one record and its list of pending actions.
 *
 *    policy_command.c ──► pending_command.c ──► the file of a feature ──► step.c
 *           └───────────────────────────────────────────▲
 *
 * policy_command.c opens the step, and passes it to a feature, which edits step->next. To reject
 * the command, a feature sets step->error and returns SR_OK. The next state is then dropped, but
 * the audit entry is written. A function that returns a status fails only if the store fails.
 *
 * Apply thread.
 */
#ifndef SR_STORAGE_STATE_POLICY_STEP_INTERNAL_H
#define SR_STORAGE_STATE_POLICY_STEP_INTERNAL_H

#include "proto/author.h"
#include "proto/command.h"
#include "proto/subject.h"
#include "storage/policy/diff.h"
#include "storage/policy/policy.h"
#include "storage/state/apply_internal.h"
#include "storage/state/auth/users.h"
#include "storage/state/index/build.h"
#include "storage/state/kv/revision.h"
#include "storage/state/pending/pending_list.h"
#include "storage/state/policy/discard.h"
#include "storage/state/policy/purge.h"
#include "storage/state/policy/retention_edit.h"

/* The next state borrows from the current one, from the command, and from the other fields. So the
 * step must not be copied, and a feature keeps here whatever it adds to that state. */
struct sr_policy_step {
    struct sr_change *change;
    struct sr_store *store;
    const Strongroom__Command *command;
    const struct sr_policy *current; /* the defaults if there is none */
    const char *operation;           /* of the audit entry, once that is named */
    enum sr_api_error error;         /* why the command is rejected */
    struct sr_err *err;              /* why the store has failed */

    /* The next state, and its editors. */
    Strongroom__V1__PolicyState next;
    struct sr_pending_list pending;
    struct sr_index_editor *indexes;
    struct sr_retention_edit retention; /* the legal holds and the retained patterns */

    /* The memory of the next state. */
    struct sr_policy policy;                   /* the one that is requested or carried out */
    struct sr_policy_settings settings;        /* of that policy */
    struct sr_policy_settings stored_settings; /* the same, without its declarations */
    Strongroom__V1__EmergencyAccess emergency;
    Strongroom__V1__EmergencyAccess *emergencies[SR_EMERGENCIES_MAX];
    struct sr_discard discard;
    Strongroom__V1__PendingPurge purge;
    struct sr_purge_scope purge_scope;
    uint64_t finished_purges[SR_PENDING_ACTIONS_MAX];
    uint64_t *revoked; /* owned; NULL unless the command adds revocations */
    Strongroom__V1__RevokedIdentity revoked_identity;
    Strongroom__V1__RevokedIdentity **revoked_identities; /* owned; NULL unless they change */
    char author[SR_AUTHOR_CHARS];

    /* The response. */
    uint64_t pending_id;
    bool awaits_witnesses;
    uint32_t dictionary_version;
    bool is_changed;
};

/* Returns the description of the command's audit entry. */
struct sr_audit_description *sr_step_entry(const struct sr_policy_step *step);
/* Sets the operation of that entry to the literal @operation, and returns its description. */
struct sr_audit_description *sr_step_name_entry(struct sr_policy_step *step, const char *operation);
/* Names the entry, and adds what every kind of @action has: its ID and its requester. */
void sr_step_name_action(struct sr_policy_step *step, const char *operation,
                         const Strongroom__V1__PendingAction *action);

/* Returns the permissions before the command. They are valid until the next command. */
struct sr_access *sr_step_access(const struct sr_policy_step *step);

/* Returns the author of the command (proto/author.h), valid as long as @step. */
char *sr_step_requester(struct sr_policy_step *step);

/* Makes @wanted wait. Returns the new action, or NULL with step->error if the list is full. */
Strongroom__V1__PendingAction *sr_step_add_action(struct sr_policy_step *step,
                                                  Strongroom__V1__PendingAction wanted);

/* Whether two actions for the same object have the same effect. */
typedef bool sr_action_equals_fn(const Strongroom__V1__PendingAction *a,
                                 const Strongroom__V1__PendingAction *b);
/* Carries out @action, which the caller removes from the list. The state may have changed since the
 * request, so this can set step->error. If it sets step->awaits_witnesses instead, the action is
 * only decided, and the caller keeps it pending. */
typedef int sr_action_carry_out_fn(struct sr_policy_step *step,
                                   Strongroom__V1__PendingAction *action);

/* Requests the action @wanted, which the caller has checked and described. An earlier action for
 * the same object stays if @equals is true, and is canceled otherwise. Unless it stays, @wanted
 * becomes pending, or is carried out at once if there is no grace period. */
int sr_step_request_action(struct sr_policy_step *step, Strongroom__V1__PendingAction wanted,
                           sr_action_equals_fn *equals, sr_action_carry_out_fn *carry_out);

#endif
