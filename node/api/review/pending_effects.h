/* SPDX-License-Identifier: Apache-2.0
 *
 * Describes pending actions and erasures in sentences. The functions use only their arguments, so
 * any thread may call them.
 */
#ifndef SR_NODE_API_REVIEW_PENDING_EFFECTS_H
#define SR_NODE_API_REVIEW_PENDING_EFFECTS_H

#include "base/alloc.h"
#include "base/err.h"
#include "proto/review.pb-c.h"
#include "storage/mvcc/history/hold_set.h"

/* The state of the cluster that the effects depend on. */
struct api_effects_basis {
    const Strongroom__V1__PolicyState *state; /* after api_retention_review_actions */
    const Strongroom__AuthState *users;       /* may be NULL, unless api_effects_are_costly */
    const Strongroom__ErasureState *erasure;
    struct sr_hold_set *holds;
    bool may_lack_holds;  /* sr_backup_may_lack_holds */
    bool needs_approvals; /* the feature level is SR_LEVEL_APPROVALS or higher */
    uint64_t now_ms;
};

/* The description of one action. */
struct api_effects {
    const struct api_effects_basis *basis;
    struct sr_arena arena;
    struct sr_buf list; /* of pointers to PendingEffect, which are in the arena */
    bool only_waits;    /* an effect explains why no caller can confirm the action */
};

void api_effects_open(struct api_effects *ret, const struct api_effects_basis *basis);
void api_effects_close(struct api_effects *effects);
/* Returns @text as printable UTF-8, which @effects owns. */
char *api_effects_escape(struct api_effects *effects, const char *text);
/* The same for the name of an identity, as sr_name_append shows it. */
char *api_effects_name(struct api_effects *effects, const char *name);

/* Whether describing @action can take too long for an event loop. */
bool api_effects_are_costly(const Strongroom__V1__PendingAction *action);
/* @is_revoked is the result of sr_pending_has_revoked_requester. Fails only if a policy cannot be
 * read. */
int api_effects_of_action(struct api_effects *effects, const Strongroom__V1__PendingAction *action,
                          bool is_revoked, struct sr_err *err);
/* @request has passed through api_retention_review_erasures. */
void api_effects_of_erasure(struct api_effects *effects, const Strongroom__HiddenSubject *request,
                            bool is_approved);
/* Likewise for an erasure that awaits an approval, or is suspended. */
void api_effects_of_request(struct api_effects *effects, const Strongroom__ErasureRecord *record);

#endif
