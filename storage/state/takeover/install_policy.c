/* SPDX-License-Identifier: Apache-2.0
 *
 * Installs the newer control rows of the policy record, one kind at a time. A takeover can start
 * from an old state, and these rows carry what other sources have changed since: the settings,
 * legal holds, revocations, pending actions, and indexes (decision 0202). A row without a value is
 * a tombstone.
 *
 * The merged rows can be a combination that no cluster had. A conflict is resolved in favor of
 * protection: holds and revoked identities are kept even beyond their limits, whereas a pending
 * action, a weakening that waits for a second administrator or a grace period, is dropped.
 *
 * The settings are only stored here. After a restore or a recovery, the first leader applies their
 * effects, as it does for any inherited policy, and restarts the grace periods. In a promotion,
 * install_command.c applies them. A promotion, for which install->command is set, runs in apply,
 * where an error would stop every member. So it omits and reports settings, actions, or indexes
 * that would make a restore fail.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/level.h"
#include "proto/pending_action.h"
#include "proto/subject.h"
#include "storage/policy/diff.h"
#include "storage/policy/index_definition.h"
#include "storage/state/control/stamp.h"
#include "storage/state/index/build.h"
#include "storage/state/pending/pending_list.h"
#include "storage/state/policy/policy_state.h"
#include "storage/state/policy/retention_edit.h"
#include "storage/state/policy_change/revocations.h"
#include "storage/state/subject/erasure_state.h"
#include "storage/state/takeover/install_internal.h"

static struct sr_control_rows newer_of(const struct sr_control_install *install,
                                       Strongroom__ControlValue__KindCase kind)
{
    return sr_control_rows_of(&install->newer, kind, kind);
}

/* Returns the newer row of @kind with @name, or NULL. */
static const struct sr_control_row *find_newer(const struct sr_control_install *install,
                                               Strongroom__ControlValue__KindCase kind,
                                               struct sr_bytes name)
{
    uint8_t id[SR_CONTROL_ID_BYTES];
    sr_control_id(kind, name, id);
    return sr_control_index_find(&install->newer, id);
}

/* ---- Settings ---- */

/* Lists in @ret the patterns of @state, and those of @policy that fit beside them. Returns their
 * number, or 0 if all of @policy's fit. Nodes would reject every write below one that does not. The
 * state's patterns win, because its values are already encrypted by them. */
static unsigned replace_conflicting_patterns(const Strongroom__ErasureState *state,
                                             const struct sr_policy *policy,
                                             char *ret[SR_SUBJECT_PATTERNS_MAX])
{
    unsigned count = 0;
    bool has_conflict = false;
    for (; count < state->n_patterns; count++) {
        ret[count] = state->patterns[count]->text;
    }
    for (unsigned i = 0; i < policy->erasure.subjects_count; i++) {
        char *pattern = policy->erasure.subjects[i];
        if (sr_erasure_has_pattern(state, pattern)) {
            continue;
        }
        bool fits = count < SR_SUBJECT_PATTERNS_MAX;
        for (size_t k = 0; fits && k < state->n_patterns; k++) {
            fits = !sr_subject_patterns_overlap(state->patterns[k]->text, pattern);
        }
        if (fits) {
            ret[count++] = pattern;
        }
        has_conflict = has_conflict || !fits;
    }
    return has_conflict ? count : 0;
}

/* A tombstone only shows that a cluster was restored with --new-policy, and never had a leader. It
 * supplies no settings, so the store keeps its own. */
static int install_settings(struct sr_control_install *install, struct sr_err *err)
{
    struct sr_store *store = install->store;
    struct sr_control_rows rows = newer_of(install, SR_CONTROL_KIND(POLICY));
    Strongroom__ControlValue *value = NULL;
    if (rows.count == 0 || rows.list[0].value.size == 0) {
        return SR_OK;
    }
    SR_TRY(sr_control_value_unpack(&rows.list[0], &install->arena, &value, err));
    SR_AUTO(sr_policy_close) struct sr_policy policy = {0};
    SR_TRY_PREFIX(
        sr_policy_unpack(value->policy->settings, value->policy->n_settings, &policy, err), err,
        "the later policy");
    /* Here and for holds, the record is copied in full, because a retention edit changes its
     * patterns in place, while other threads may read the installed ones. */
    SR_SHARED Strongroom__V1__PolicyState *old = sr_system_record_copy(store, SR_SYSTEM_POLICY);
    Strongroom__V1__PolicyState next = *old;
    next.settings = value->policy->settings;
    next.n_settings = value->policy->n_settings;
    SR_SHARED const Strongroom__ErasureState *erasure =
        sr_system_record_current(store, SR_SYSTEM_ERASURE);
    SR_AUTO(sr_policy_settings_close) struct sr_policy_settings settings = {0};
    char *patterns[SR_SUBJECT_PATTERNS_MAX];
    struct sr_policy fitting = policy; /* borrows from it */
    fitting.erasure.subjects = patterns;
    fitting.erasure.subjects_count = replace_conflicting_patterns(erasure, &policy, patterns);
    if (fitting.erasure.subjects_count > 0) {
        sr_policy_settings_open(&settings, &fitting);
        next.settings = settings.request.settings;
        next.n_settings = settings.request.n_settings;
    }
    /* Two clusters can reach the same version, and readers detect a change only by a new one. */
    next.version =
        value->policy->version > old->version ? value->policy->version : old->version + 1;
    /* The policy is compared with the defaults, and not with the old one, so that no retention
     * pattern is dropped. A restore to an earlier point may be meant to get back the history that
     * an attacker's policy has released, and the first compaction would remove it again. The row's
     * time is recorded as that at which its new patterns were added. */
    struct sr_policy none = sr_policy_defaults();
    SR_AUTO(sr_retention_edit_close) struct sr_retention_edit edit = sr_retention_edit_of(store);
    sr_retention_follow(&edit, &next, &none, &policy, store->apply.compact_revision,
                        rows.list[0].time_ms);
    return sr_policy_state_install(store, next, err);
}

/* ---- Holds ---- */

struct hold_editor {
    const struct sr_control_install *install;
    Strongroom__V1__PolicyState *next;
    struct sr_retention_edit *edit;
};

static void release_if_removed(void *arg, const Strongroom__V1__LegalHold *hold)
{
    const struct hold_editor *editor = arg;
    struct sr_bytes subject = sr_bytes_from(hold->subject);
    uint8_t id[SR_CONTROL_ID_BYTES];
    sr_control_hold_id(hold->subject, hold->case_name, id);
    const struct sr_control_row *row = sr_control_index_find(&editor->install->newer, id);
    if (row != NULL && row->value.size == 0) {
        sr_retention_release(editor->edit, editor->next, subject, hold->case_name);
    }
}

/* A tombstone has no name, so the state's holds are looked up among the rows. A hold covers the
 * history that this state has, whatever it covered at its source. SR_HOLDS_BYTES_MAX does not
 * apply, because a takeover must neither fail nor drop a hold. */
static int install_holds(struct sr_control_install *install, struct sr_err *err)
{
    struct sr_store *store = install->store;
    struct sr_control_rows rows = newer_of(install, SR_CONTROL_KIND(HOLD));
    if (rows.count == 0) {
        return SR_OK;
    }
    SR_SHARED Strongroom__V1__PolicyState *old = sr_system_record_copy(store, SR_SYSTEM_POLICY);
    Strongroom__V1__PolicyState next = *old;
    SR_AUTO(sr_retention_edit_close) struct sr_retention_edit edit = sr_retention_edit_of(store);
    for (size_t i = 0; i < rows.count; i++) {
        Strongroom__ControlValue *value = NULL;
        if (rows.list[i].value.size > 0) {
            sr_arena_reset(&install->arena);
            SR_TRY(sr_control_value_unpack(&rows.list[i], &install->arena, &value, err));
            sr_retention_hold(&edit, &next, *value->hold, store->apply.compact_revision);
        }
    }
    /* Releases come last, so that a new case gets the history that a closed one has retained.
     * Subtracting the empty set visits every hold that the state had before this edit. */
    sr_hold_set_subtract(sr_control_current_holds(install), NULL, release_if_removed,
                         &(struct hold_editor){install, &next, &edit});
    return sr_policy_state_install_holds(store, next, edit.holds, err);
}

/* ---- Revocations ---- */

/* Adds the revoked certificates. Unlike holds and identities, they keep their limit: beyond
 * SR_REVOKED_MAX, the oldest of the CA that has the most are forgotten, as in a running cluster. A
 * tombstone only shows that the list of its source was full, so it lifts no revocation here. */
static int install_revocations(struct sr_control_install *install, struct sr_err *err)
{
    struct sr_control_rows rows = newer_of(install, SR_CONTROL_KIND(REVOCATION));
    SR_AUTO_PTR(sr_free) uint64_t *ids = sr_calloc(rows.count + 1, sizeof(*ids));
    size_t count = 0;
    for (size_t i = 0; i < rows.count; i++) {
        Strongroom__ControlValue *value = NULL;
        if (rows.list[i].value.size > 0) {
            SR_TRY(sr_control_value_unpack(&rows.list[i], &install->arena, &value, err));
            ids[count++] = value->revocation;
        }
    }
    if (count == 0) {
        return SR_OK;
    }
    SR_SHARED const Strongroom__V1__PolicyState *old =
        sr_system_record_current(install->store, SR_SYSTEM_POLICY);
    Strongroom__V1__PolicyState next = *old;
    (void)sr_revocations_add(&next, ids, count);
    int status = sr_policy_state_install(install->store, next, err);
    sr_free(next.revoked);
    return status;
}

/* Here a tombstone is a reinstatement. It does not name the identity to remove, so the list is
 * rebuilt from all rows. SR_REVOKED_IDENTITIES_MAX does not apply, because a takeover must not drop
 * a revocation. */
static int install_revoked_identities(struct sr_control_install *install, struct sr_err *err)
{
    const Strongroom__ControlValue__KindCase kind = SR_CONTROL_KIND(REVOKED_IDENTITY);
    if (newer_of(install, kind).count == 0) {
        return SR_OK;
    }
    struct sr_control_rows rows = sr_control_rows_of(&install->merged, kind, kind);
    SR_AUTO_PTR(sr_free)
    Strongroom__V1__RevokedIdentity **list =
        sr_calloc(rows.count, sizeof(Strongroom__V1__RevokedIdentity *));
    SR_SHARED const Strongroom__V1__PolicyState *old =
        sr_system_record_current(install->store, SR_SYSTEM_POLICY);
    Strongroom__V1__PolicyState next = *old;
    next.revoked_identities = list;
    next.n_revoked_identities = 0;
    for (size_t i = 0; i < rows.count; i++) {
        Strongroom__ControlValue *value = NULL;
        if (rows.list[i].value.size > 0) {
            SR_TRY(sr_control_value_unpack(&rows.list[i], &install->arena, &value, err));
            list[next.n_revoked_identities++] = value->revoked_identity;
        }
    }
    return sr_policy_state_install(install->store, next, err);
}

/* ---- Pending actions ---- */

/* Whether the retain-until date of @subject was changed after @row. Unlike with a parent, the date
 * need not exist. */
static bool has_later_date(const struct sr_control_index *rows, const struct sr_control_row *row,
                           struct sr_bytes subject)
{
    uint8_t id[SR_CONTROL_ID_BYTES];
    sr_control_id(SR_CONTROL_KIND(RETAIN_UNTIL), subject, id);
    const struct sr_control_row *date = sr_control_index_find(rows, id);
    return date != NULL && sr_control_stamp_compare(date->stamp, row->stamp) > 0;
}

/* Whether what @action would change is still as it was when the action was requested. Otherwise, an
 * old request could release a later hold, for example. */
static bool still_applies(const struct sr_control_install *install,
                          const struct sr_control_row *row,
                          const Strongroom__V1__PendingAction *action)
{
    const struct sr_control_index *rows = &install->merged;
    SR_AUTO(sr_buf_close) struct sr_buf name = {0};
    switch (action->kind_case) {
    case SR_ACTION_KIND(POLICY):
        return sr_control_has_parent(rows, row, SR_CONTROL_KIND(POLICY), (struct sr_bytes){0});
    case SR_ACTION_KIND(RELEASE_HOLD):
        sr_hold_append_name(action->release_hold->subject, action->release_hold->case_name, &name);
        return sr_control_has_parent(rows, row, SR_CONTROL_KIND(HOLD), sr_buf_bytes(&name));
    case SR_ACTION_KIND(SHORTEN_RETENTION):
        return !has_later_date(rows, row, sr_bytes_from(action->shorten_retention->subject));
    case SR_ACTION_KIND(REINSTATE):
        return sr_control_has_parent(rows, row, SR_CONTROL_KIND(REVOKED_IDENTITY),
                                     sr_bytes_of(action->reinstate->name));
    case SR_ACTION_KIND(DROP_INDEX):
        return sr_control_has_parent(rows, row, SR_CONTROL_KIND(INDEX),
                                     sr_bytes_of(action->drop_index));
    case SR_ACTION_KIND(ACCESS): /* a merge can give its user a password, or its role more users */
        return sr_control_rows_of(&install->newer, SR_CONTROL_KIND(USER), SR_CONTROL_KIND(RULE))
                   .count == 0;
    case SR_ACTION_KIND(CREATE_INDEX): /* it changes nothing that exists */
    case SR_ACTION_KIND(PURGE):        /* records have no rows */
    case SR_ACTION_KIND(MERGE):        /* the changes that it has carried over are earlier rows */
        return true;
    /* A discard gives up the remaining backups of a superseded cluster. This cluster may lack data
     * that the requester's cluster had, and so may still need them. */
    case SR_ACTION_KIND(DISCARD):
    default:
        break;
    }
    return false;
}

static int compare_actions(const void *a, const void *b)
{
    uint64_t first = (*(Strongroom__V1__PendingAction *const *)a)->id;
    uint64_t second = (*(Strongroom__V1__PendingAction *const *)b)->id;
    return (first > second) - (first < second);
}

/* Actions of two clusters can have one ID. Neither keeps it, or a confirmation could carry out the
 * one that was not reviewed. */
static void assign_ids(Strongroom__V1__PolicyState *state, uint64_t now_ms)
{
    bool is_shared[SR_PENDING_TOTAL_MAX] = {0};
    /* A source may have assigned IDs whose requests are lost. The time in milliseconds is far above
     * those, so the confirmation of a lost request cannot match a new one. */
    state->last_id = state->last_id > now_ms ? state->last_id : now_ms;
    for (size_t i = 0; i < state->n_pending; i++) {
        uint64_t id = state->pending[i]->id;
        state->last_id = id > state->last_id ? id : state->last_id;
        for (size_t k = 0; k < state->n_pending; k++) {
            is_shared[i] |= k != i && state->pending[k]->id == id;
        }
    }
    for (size_t i = 0; i < state->n_pending; i++) {
        state->pending[i]->id = is_shared[i] ? ++state->last_id : state->pending[i]->id;
    }
    /* Rows are ordered by a hash, whereas a running cluster lists its actions in the order of their
     * IDs. */
    qsort(state->pending, state->n_pending, sizeof(void *), compare_actions);
}

/* Adds @action to @state, or drops one action if the list is full. A request has had no effect yet,
 * and can be made again. A decided purge, which is already confirmed or due, displaces one, because
 * its source may already have removed the versions, which would otherwise come back. */
static void add_action(struct sr_control_install *install, Strongroom__V1__PolicyState *state,
                       Strongroom__V1__PendingAction *action)
{
    unsigned level = sr_apply_feature_level(install->store);
    if (sr_pending_has_space(state, action, level)) {
        state->pending[state->n_pending++] = action;
        return;
    }
    install->dropped_actions++;
    for (size_t i = 0; sr_action_is_decided(action) && i < state->n_pending; i++) {
        if (!sr_action_is_decided(state->pending[i]) &&
            sr_pending_share_limit(state->pending[i], action, level)) {
            state->pending[i] = action;
            return;
        }
    }
}

/* Rebuilds the pending actions from all rows, and not only the newer ones, because the merge can
 * also invalidate one of the store's own. */
static int install_actions(struct sr_control_install *install, struct sr_err *err)
{
    struct sr_control_rows rows =
        sr_control_rows_of(&install->merged, SR_CONTROL_KIND(PENDING), SR_CONTROL_KIND(PENDING));
    if (rows.count == 0) {
        return SR_OK;
    }
    SR_SHARED const Strongroom__V1__PolicyState *old =
        sr_system_record_current(install->store, SR_SYSTEM_POLICY);
    Strongroom__V1__PendingAction *actions[SR_PENDING_TOTAL_MAX];
    Strongroom__V1__PolicyState next = *old;
    next.pending = actions;
    next.n_pending = 0;
    for (size_t i = 0; i < rows.count; i++) {
        Strongroom__ControlValue *value = NULL;
        if (rows.list[i].value.size > 0) {
            SR_TRY(sr_control_value_unpack(&rows.list[i], &install->arena, &value, err));
            if (still_applies(install, &rows.list[i], value->pending)) {
                add_action(install, &next, value->pending);
            }
        }
    }
    assign_ids(&next, install->origin->time_ms);
    return sr_policy_state_install(install->store, next, err);
}

/* Whether @state has the action of the newer @row. Its ID may have changed, but not its object. */
static bool has_action(const struct sr_control_install *install,
                       const Strongroom__V1__PolicyState *state, const struct sr_control_row *row)
{
    for (size_t i = 0; i < state->n_pending; i++) {
        SR_AUTO(sr_buf_wipe) struct sr_buf name = {0};
        sr_action_append_object(state->pending[i], &name);
        if (find_newer(install, SR_CONTROL_KIND(PENDING), sr_buf_bytes(&name)) == row) {
            return true;
        }
    }
    return false;
}

int sr_control_remove_omitted_actions(struct sr_control_install *install, struct sr_err *err)
{
    SR_SHARED const Strongroom__V1__PolicyState *state =
        sr_system_record_current(install->store, SR_SYSTEM_POLICY);
    struct sr_control_rows rows = newer_of(install, SR_CONTROL_KIND(PENDING));
    for (size_t i = 0; i < rows.count; i++) {
        Strongroom__ControlValue *value = NULL;
        if (rows.list[i].value.size == 0) {
            continue;
        }
        sr_arena_reset(&install->arena);
        SR_TRY(sr_control_value_unpack(&rows.list[i], &install->arena, &value, err));
        /* A decided purge is no longer a request, so a later takeover should still finish it. */
        if (!sr_action_is_decided(value->pending) && !has_action(install, state, &rows.list[i])) {
            sr_control_stamp_removal(install->store, rows.list[i].id);
        }
    }
    return SR_OK;
}

int sr_control_install_policy(struct sr_control_install *install, struct sr_err *err)
{
    const struct sr_bytes no_subject = {0};
    sr_arena_reset(&install->arena);
    SR_TRY(sr_control_install_omit(install, install_settings(install, err), "policy", no_subject,
                                   err));
    /* A promotion may omit settings or actions that it cannot install, but never these three.
     * Without them, the new cluster could erase held records, or accept a revoked client. */
    SR_TRY(install_holds(install, err));
    SR_TRY(install_revocations(install, err));
    SR_TRY(install_revoked_identities(install, err));
    return sr_control_install_omit(install, install_actions(install, err), "pending actions",
                                   no_subject, err);
}

/* ---- Indexes ---- */

/* Runs the steps of builds and drops that a leader would propose, until none is left. In apply,
 * they would be unbounded, and are left to the leader. */
static int finish_indexes(struct sr_control_install *install, struct sr_err *err)
{
    struct sr_store *store = install->store;
    while (install->command == NULL) {
        SR_SHARED const Strongroom__V1__PolicyState *old =
            sr_system_record_current(store, SR_SYSTEM_POLICY);
        /* With `true`, builds are included. A leader postpones those while the database lacks
         * space. */
        if (sr_index_unfinished(old, true) == NULL) {
            return SR_OK;
        }
        Strongroom__V1__PolicyState next = *old;
        SR_AUTO_PTR(sr_index_editor_free)
        struct sr_index_editor *editor = sr_index_editor_new(store, &next);
        SR_TRY(sr_index_advance(editor, SR_INDEX_STEP_COST, err));
        SR_TRY(sr_policy_state_install(store, next, err));
        SR_TRY(sr_store_flush_if_full(store, err));
    }
    return SR_OK;
}

/* Creates @index, or with NULL drops the index @name. */
static int edit_index(struct sr_store *store, const char *name,
                      const Strongroom__V1__IndexStatus *index, struct sr_err *err)
{
    SR_SHARED const Strongroom__V1__PolicyState *old =
        sr_system_record_current(store, SR_SYSTEM_POLICY);
    Strongroom__V1__PolicyState next = *old;
    SR_AUTO_PTR(sr_index_editor_free)
    struct sr_index_editor *editor = sr_index_editor_new(store, &next);
    Strongroom__V1__IndexCreateRequest request = STRONGROOM__V1__INDEX_CREATE_REQUEST__INIT;
    if (index != NULL) {
        request = sr_index_definition_of(index);
        /* An index that was ready has proved its paths, although these records may be older than
         * the first one with its fields. */
        request.allow_empty =
            index->allow_empty || index->state == STRONGROOM__V1__INDEX_STATUS__STATE__READY;
    }
    enum sr_api_error error =
        index != NULL ? sr_index_create(editor, &request) : sr_index_drop(editor, name);
    if (error != SR_API_NONE) {
        /* Valid sources can together have too many indexes. SR_LIMIT makes a restore show the
         * operator how to exclude one source. */
        return sr_err_set(err, error == SR_API_TOO_MANY_INDEXES ? SR_LIMIT : SR_CORRUPT,
                          "index %s: %s", name, sr_api_error_text(error));
    }
    if (index != NULL) {
        sr_index_inherit(editor, index);
    }
    return sr_policy_state_install(store, next, err);
}

/* Like edit_index, but a promotion reports a failure and continues. In apply, an index whose
 * definition has changed is only dropped, because its name is not free yet. */
static int install_index(struct sr_control_install *install, const char *name,
                         const Strongroom__V1__IndexStatus *index, struct sr_err *err)
{
    char what[128];
    (void)snprintf(what, sizeof(what), "index %.100s", name);
    return sr_control_install_omit(install, edit_index(install->store, name, index, err), what,
                                   (struct sr_bytes){0}, err);
}

/* Sets @ret to the index that @row defines, or to NULL if it is dropped. */
static int unpack_index(struct sr_control_install *install, const struct sr_control_row *row,
                        const Strongroom__V1__IndexStatus **ret, struct sr_err *err)
{
    Strongroom__ControlValue *value = NULL;
    *ret = NULL;
    if (row->value.size > 0) {
        SR_TRY(sr_control_value_unpack(row, &install->arena, &value, err));
        *ret = value->index->state != STRONGROOM__V1__INDEX_STATUS__STATE__DROPPING ? value->index
                                                                                    : NULL;
    }
    return SR_OK;
}

static bool has_same_definition(const Strongroom__V1__IndexStatus *a,
                                const Strongroom__V1__IndexStatus *b)
{
    const Strongroom__V1__IndexCreateRequest first = sr_index_definition_of(a);
    const Strongroom__V1__IndexCreateRequest second = sr_index_definition_of(b);
    return sr_index_definitions_equal(&first, &second);
}

/* A failed index may have been created again, so it gets another build too. It stays if that needs
 * no drop, because a promotion cannot wait for the drop, and would lose the index. */
static bool can_stay(const struct sr_store *store, const Strongroom__V1__IndexStatus *own,
                     const Strongroom__V1__IndexStatus *newer)
{
    if (newer == NULL || (own->failure != STRONGROOM__V1__INDEX_STATUS__FAILURE__NONE &&
                          !sr_index_can_restart(store, own))) {
        return false;
    }
    return has_same_definition(own, newer);
}

/* Drops @own, unless it can stay. Its build then ends before the second pass, and so must get the
 * allow_empty of @newer now. */
static int update_own_index(struct sr_control_install *install,
                            const Strongroom__V1__IndexStatus *own,
                            const Strongroom__V1__IndexStatus *newer, struct sr_err *err)
{
    /* A promotion cannot replace an index, and both definitions are meant to keep duplicates out.
     * The second pass then reports the newer one as omitted. */
    bool keeps_rule = install->command != NULL && newer != NULL && newer->unique &&
                      sr_index_guarantees_uniqueness(own) &&
                      sr_apply_feature_level(install->store) >= SR_LEVEL_INDEX_REPAIRS;
    if (!can_stay(install->store, own, newer)) {
        return keeps_rule ? SR_OK : install_index(install, own->name, NULL, err);
    }
    return own->state == STRONGROOM__V1__INDEX_STATUS__STATE__BUILDING
               ? install_index(install, own->name, newer, err)
               : SR_OK;
}

/* A row has only the definition of an index, whose entries must be built from this store's records.
 * The first pass drops the indexes that were removed or redefined, and the second creates the new
 * ones. */
int sr_control_install_indexes(struct sr_control_install *install, struct sr_err *err)
{
    struct sr_control_rows rows = newer_of(install, SR_CONTROL_KIND(INDEX));
    const Strongroom__V1__IndexStatus *newer = NULL;
    if (rows.count == 0) {
        return SR_OK;
    }
    sr_arena_reset(&install->arena);
    SR_SHARED const Strongroom__V1__PolicyState *old =
        sr_system_record_current(install->store, SR_SYSTEM_POLICY);
    for (size_t i = 0; i < old->n_indexes; i++) {
        const char *name = old->indexes[i]->name;
        const struct sr_control_row *row =
            find_newer(install, SR_CONTROL_KIND(INDEX), sr_bytes_of(name));
        if (row != NULL) {
            SR_TRY(unpack_index(install, row, &newer, err));
            SR_TRY(update_own_index(install, old->indexes[i], newer, err));
        }
    }
    SR_TRY(finish_indexes(install, err)); /* a name is free only after its drop */
    for (size_t i = 0; i < rows.count; i++) {
        SR_TRY(unpack_index(install, &rows.list[i], &newer, err));
        /* An index that has stayed needs no exception, because creating the same one again at most
         * restarts a failed build. */
        SR_TRY(newer != NULL ? install_index(install, newer->name, newer, err) : SR_OK);
    }
    return finish_indexes(install, err);
}

/* This compares the result with the rows, and so covers every cause: feature level 1 cannot suspend
 * an index, and a promotion can neither replace one nor exceed their limit. */
int sr_control_find_unenforced(struct sr_control_install *install,
                               struct sr_unenforced_indexes *ret, struct sr_err *err)
{
    struct sr_control_rows rows =
        sr_control_rows_of(&install->merged, SR_CONTROL_KIND(INDEX), SR_CONTROL_KIND(INDEX));
    SR_SHARED const Strongroom__V1__PolicyState *state =
        sr_system_record_current(install->store, SR_SYSTEM_POLICY);
    for (size_t i = 0; i < rows.count; i++) {
        const Strongroom__V1__IndexStatus *wanted = NULL;
        sr_arena_reset(&install->arena);
        SR_TRY(unpack_index(install, &rows.list[i], &wanted, err));
        if (wanted == NULL || !sr_index_guarantees_uniqueness(wanted)) {
            continue;
        }
        const Strongroom__V1__IndexStatus *own = sr_index_named(state, wanted->name);
        bool is_enforced =
            own != NULL && sr_index_guarantees_uniqueness(own) && has_same_definition(own, wanted);
        if (!is_enforced && ret->count++ == 0) {
            (void)snprintf(ret->first, sizeof(ret->first), "%s", wanted->name);
        }
    }
    return SR_OK;
}

const char *sr_unenforced_indexes_text(const struct sr_unenforced_indexes *indexes,
                                       char out[SR_UNENFORCED_TEXT_BYTES])
{
    char others[64] = "";
    if (indexes->count > 1) {
        (void)snprintf(others, sizeof(others), " (the first of %zu)", indexes->count);
    }
    (void)snprintf(out, SR_UNENFORCED_TEXT_BYTES,
                   "the unique index %s%s is not enforced as it was before the takeover, so "
                   "duplicates are accepted: see `strongroom index list`",
                   indexes->first, others);
    return out;
}
