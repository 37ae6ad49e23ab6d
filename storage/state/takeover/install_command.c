/* SPDX-License-Identifier: Apache-2.0
 *
 * A promotion makes standbys a new cluster. They may lack changes of access, such as a legal hold,
 * that the backups have as control rows. The members continue one log, so none may install those
 * rows alone. Instead the source, the standby whose log is continued, puts them into the entry of
 * the promotion (decision 0203).
 *
 * This file prepares that command, ControlInstall, on the source, and applies it on every member:
 *
 *    check ──► audit ──► users and the policy ──► its effects ──► subjects and indexes ──► result
 *
 * The source does the slow work: it reads the stored rows, and scans the keys for the hashes in
 * erasures, purges, and dates. In apply, only the check can reject the command. A later error would
 * stop all members, so a change that the state cannot accept is omitted and reported. A loss is
 * something that the operator has agreed to give up, such as an unreachable target.
 */
#include "storage/state/takeover/install_command.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/secret.h"
#include "proto/level.h"
#include "proto/lineage.h"
#include "proto/rejection.h"
#include "storage/mvcc/control/control_table.h"
#include "storage/state/audit/audit_apply.h"
#include "storage/state/backup/remainder.h"
#include "storage/state/cluster/membership.h"
#include "storage/state/core/context.h"
#include "storage/state/policy/policy_state.h"
#include "storage/state/policy_change/policy_effects.h"
#include "storage/state/takeover/install_internal.h"
#include "storage/state/users/users_state.h"

#define OPERATION "restore.merge"

/* Unpacks every value in advance, because a malformed one that the steps found halfway through
 * could no longer reject the command. An unknown kind cannot be skipped, because it may restrict
 * access. */
int sr_control_rows_check(struct sr_bytes rows, struct sr_err *err)
{
    struct sr_reader reader = sr_reader_of(rows.data, rows.size);
    struct sr_control_row row;
    SR_AUTO(sr_arena_close) struct sr_arena arena;
    sr_arena_init(&arena, SR_UNPACK_BYTES_MAX);
    while (sr_control_row_read(&reader, &row)) {
        Strongroom__ControlValue *value = NULL;
        if (protobuf_c_message_descriptor_get_field(&strongroom__control_value__descriptor,
                                                    row.id[0]) == NULL) {
            return sr_err_set(err, SR_FORMAT, "this version does not know control rows of kind %u",
                              row.id[0]);
        }
        sr_arena_reset(&arena);
        SR_TRY(row.value.size > 0 ? sr_control_value_unpack(&row, &arena, &value, err) : SR_OK);
    }
    return reader.failed ? sr_err_set(err, SR_CORRUPT, "truncated control row") : SR_OK;
}

/* ---- The source ---- */

int sr_control_changes_select(struct sr_store *store, struct sr_bytes rows,
                              struct sr_control_changes *ret, struct sr_err *err)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    SR_AUTO(sr_buf_wipe) struct sr_buf own = {0};
    if (rows.size == 0) {
        return SR_OK;
    }
    SR_TRY(sr_view_open(store, &view, err));
    SR_TRY(sr_control_read(view, 0, &own, err));
    sr_control_newer(sr_buf_bytes(&own), rows, &ret->rows);
    /* Only the newer rows get an index, because the store can have a row for each subject. */
    SR_AUTO(sr_control_index_close)
    struct sr_control_index newer = sr_control_index_of(sr_buf_bytes(&ret->rows));
    struct sr_reader reader = sr_reader_of(own.data, own.size);
    for (struct sr_control_row row; sr_control_row_read(&reader, &row);) {
        /* Apply does not scan the table, so the command also carries the rows that are replaced. */
        if (sr_control_index_find(&newer, row.id) != NULL) {
            sr_control_row_pack(&row, &ret->replaced);
        }
    }
    ret->count = newer.count;
    return SR_OK;
}

size_t sr_control_change_count(struct sr_bytes rows)
{
    struct sr_reader reader = sr_reader_of(rows.data, rows.size);
    size_t count = 0;
    for (struct sr_control_row row; sr_control_row_read(&reader, &row);) {
        count += !sr_control_is_register_kind(row.id[0]);
    }
    return count;
}

/* Removes the retain-until dates from @list, and returns the number of the other rows. */
static size_t drop_dates(struct sr_buf *list)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf all = SR_TAKE(*list);
    struct sr_reader reader = sr_reader_of(all.data, all.size);
    size_t count = 0;
    for (struct sr_control_row row; sr_control_row_read(&reader, &row);) {
        if (row.id[0] != SR_CONTROL_KIND(RETAIN_UNTIL)) {
            sr_control_row_pack(&row, list);
            count++;
        }
    }
    return count;
}

void sr_control_changes_drop_dates(struct sr_control_changes *changes)
{
    changes->count = drop_dates(&changes->rows);
    (void)drop_dates(&changes->replaced);
    sr_buf_wipe(&changes->dated_subjects);
}

/* Returns an install of @rows, which needs no rows from the disk. The state has all that the steps
 * need of its own rows, except the stamps. Those only matter in comparison with @rows, which are
 * newer, so the lowest stamp will do. */
static struct sr_control_install *install_of(struct sr_store *store, struct sr_bytes rows,
                                             struct sr_bytes replaced)
{
    static const Strongroom__V1__PolicyState no_policy = STRONGROOM__V1__POLICY_STATE__INIT;
    static const Strongroom__AuthState no_users = STRONGROOM__AUTH_STATE__INIT;
    struct sr_control_install *install = sr_zalloc(sizeof(*install));
    struct sr_buf *own = &install->own_list;
    SR_SHARED const Strongroom__V1__PolicyState *policy =
        sr_system_record_current(store, SR_SYSTEM_POLICY);
    install->store = store;
    sr_arena_init(&install->arena, SR_APPLY_UNPACK_BYTES_MAX);
    /* The difference from an empty state is the list of all rows. */
    sr_control_list_users(&no_users, sr_users_state_copy(store, &install->arena), own, own);
    sr_control_list_policy(&no_policy, policy, own, own);
    sr_control_list_holds(sr_control_current_holds(install), own);
    /* The lists above lack the rows of subjects, and have no real stamps. The replaced rows supply
     * the name for auditing a removed request, and the cluster that has placed a replaced hold. */
    sr_buf_append(own, replaced.data, replaced.size);
    sr_buf_append(&install->newer_list, rows.data, rows.size);
    sr_control_merge(own);
    sr_control_merge(&install->newer_list);
    sr_control_install_index(install);
    return install;
}

/* The point of the subject keys is zero because a standby's keys come from the same log as its
 * records. Only a restore can have keys that already include some of the changes. */
static int scan_records(struct sr_control_install *install, struct sr_control_changes *changes,
                        struct sr_err *err)
{
    SR_TRY(
        sr_control_find_erased(install, (struct sr_keys_point){0}, &changes->erased_subjects, err));
    SR_TRY(sr_control_find_dated(install, &changes->dated_subjects, err));
    return sr_control_find_purged(install, &changes->purged_keys, err);
}

int sr_control_changes_find_erased(struct sr_store *store, struct sr_control_changes *changes,
                                   struct sr_err *err)
{
    SR_AUTO_PTR(sr_control_install_close)
    struct sr_control_install *install =
        install_of(store, sr_buf_bytes(&changes->rows), sr_buf_bytes(&changes->replaced));
    int status = scan_records(install, changes, err);
    sr_view_end(sr_writer_view(store)); /* no entry is published, which would end it */
    return status;
}

void sr_control_changes_close(struct sr_control_changes *changes)
{
    sr_buf_wipe(&changes->rows);
    sr_buf_wipe(&changes->replaced);
    sr_buf_wipe(&changes->erased_subjects);
    sr_buf_wipe(&changes->purged_keys);
    sr_buf_wipe(&changes->dated_subjects);
    *changes = (struct sr_control_changes){0};
}

/* ---- Apply ---- */

/* Whether the current entry is that of the last promotion, and has not recorded a merge yet. Any
 * voter can propose a command. In another entry, this one would bypass every permission and every
 * grace period. */
static bool follows_promotion(struct sr_store *store)
{
    SR_SHARED const Strongroom__Membership *membership =
        sr_system_record_current(store, SR_SYSTEM_MEMBERSHIP);
    const Strongroom__Promotion *promotion = sr_lineage_last(membership->lineage);
    /* last_index is the last entry of the previous cluster. The applied index advances only at the
     * end of an entry, so the two are equal during the one that follows it. */
    return promotion != NULL && promotion->last_index == store->apply.applied_index &&
           promotion->term == store->apply.term && membership->merge == NULL;
}

static int check_lists(const Strongroom__ControlInstall *request, struct sr_err *err)
{
    SR_TRY(sr_control_rows_check(sr_bytes_from(request->rows), err));
    return sr_control_rows_check(sr_bytes_from(request->replaced), err);
}

/* Rejects a command that is malformed or in the wrong entry, as every member does. SR_FORMAT must
 * stop this node instead, because a member of a later version applies those rows, and the two would
 * diverge. */
static int check(struct sr_store *store, const Strongroom__ControlInstall *request,
                 struct sr_err *err)
{
    /* The random bytes are copied into a seed of this size. The losses and the inherited backups
     * are stored in the membership and the catalog, which must stay bounded. */
    bool is_valid = follows_promotion(store) && request->random.len == SR_KEY_BYTES &&
                    request->n_losses <= SR_PROMOTION_LOSSES_MAX &&
                    request->n_inherited <= SR_INHERITED_MAX;
    for (size_t i = 0; is_valid && i < request->n_losses; i++) {
        is_valid = strlen(request->losses[i]) < SR_ERR_TEXT_MAX;
    }
    int status = is_valid ? check_lists(request, err) : SR_CORRUPT;
    if (status == SR_OK || status == SR_FORMAT) {
        return status;
    }
    /* Without a name, the audit entry would describe the command, which has password hashes. */
    sr_buf_append_text(&store->apply_context->audit->description.operation, OPERATION);
    return sr_reject(err, SR_API_CONTROL_ROWS_INVALID);
}

static bool is_audited(const struct sr_store *store)
{
    const struct sr_system_record *audit = store->system_records[SR_SYSTEM_AUDIT];
    return audit != NULL && audit->cached.is_audit_enabled;
}

/* This entry comes first, because the rows can enable authentication. It states the previous
 * setting, from which a search of the audit log computes the periods that it does not cover
 * (decision 0132). */
static int audit_start(struct sr_control_install *install, struct sr_err *err)
{
    SR_AUTO(sr_audit_description_close) struct sr_audit_description description = {0};
    sr_audit_detail(&description, "rows", "%zu", install->newer.count);
    sr_audit_detail(&description, "was_authenticated", "%d", sr_users_auth_enabled(install->store));
    return sr_audit_record_merge(install->store, install->origin, &description.detail,
                                 (struct sr_bytes){0}, err);
}

static int audit_losses(struct sr_control_install *install, struct sr_err *err)
{
    SR_AUTO(sr_audit_description_close) struct sr_audit_description description = {0};
    for (size_t i = 0; i < install->command->n_losses; i++) {
        sr_audit_description_clear(&description);
        sr_audit_detail_text(&description, "loss", install->command->losses[i]);
        SR_TRY(sr_audit_record_merge(install->store, install->origin, &description.detail,
                                     (struct sr_bytes){0}, err));
    }
    return SR_OK;
}

/* A promoted cluster keeps its state, so its leader does not apply the policy again, as the first
 * leader of a restored one does. @before is the state that the install has replaced. */
static int apply_policy_effects(struct sr_control_install *install, struct sr_change *change,
                                const Strongroom__Command *command,
                                const Strongroom__V1__PolicyState *before, struct sr_err *err)
{
    SR_SHARED const Strongroom__V1__PolicyState *after =
        sr_system_record_current(install->store, SR_SYSTEM_POLICY);
    if (after->version == before->version) {
        return SR_OK;
    }
    SR_AUTO(sr_policy_close) struct sr_policy from = {0};
    SR_TRY(sr_policy_unpack(before->settings, before->n_settings, &from, err));
    /* The effects can create keys. Their bytes derive from the command, so all members get the
     * same. */
    uint8_t random[3][SR_KEY_BYTES];
    _Static_assert(sizeof(random) >= SR_POLICY_RANDOM_BYTES, "enough for a PolicyChange");
    SR_AUTO_WIPE(random);
    for (size_t i = 0; i < sizeof(random) / sizeof(random[0]); i++) {
        sr_control_install_random(install, random[i]);
    }
    Strongroom__V1__PolicyChange policy = STRONGROOM__V1__POLICY_CHANGE__INIT;
    policy.random = (ProtobufCBinaryData){SR_POLICY_RANDOM_BYTES, (uint8_t *)random};
    Strongroom__Command as_policy = SR_COMMAND(POLICY, policy, &policy);
    as_policy.actor = command->actor;
    as_policy.client = command->client;
    as_policy.wall_ms = command->wall_ms;
    return sr_policy_apply_effects(change, &as_policy, &from, sr_policy_current(install->store),
                                   err);
}

/* Stores the result in the membership, because the command that promotes gets it from the status of
 * the leader. It also makes follows_promotion reject a second install in this entry. */
static int record_result(const struct sr_control_install *install,
                         const struct sr_unenforced_indexes *unenforced, struct sr_err *err)
{
    struct sr_store *store = install->store;
    SR_SHARED const Strongroom__Membership *before =
        sr_system_record_current(store, SR_SYSTEM_MEMBERSHIP);
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    Strongroom__PromotionMerge merge = STRONGROOM__PROMOTION_MERGE__INIT;
    merge.rows = sr_control_change_count(sr_buf_bytes(&install->newer_list));
    merge.omitted = install->omitted + install->held_erasures + install->conflicting_erasures +
                    install->held_purges + install->dropped_actions + install->unreadable_dates;
    char *losses[SR_PROMOTION_LOSSES_MAX + 1];
    merge.losses = losses;
    for (; merge.n_losses < install->command->n_losses; merge.n_losses++) {
        losses[merge.n_losses] = install->command->losses[merge.n_losses];
    }
    /* The text is replicated state, so a change of its wording needs a feature level. */
    char text[SR_UNENFORCED_TEXT_BYTES];
    if (unenforced->count > 0 && sr_apply_feature_level(store) >= SR_LEVEL_INDEX_REPAIRS) {
        (void)sr_unenforced_indexes_text(unenforced, text);
        losses[merge.n_losses++] = text;
    }
    Strongroom__Membership next = *before;
    next.epoch++;
    next.merge = &merge;
    return sr_membership_install(store, store->apply_context->hash,
                                 sr_message_append(&packed, &next.base), err);
}

/* Records that this cluster has the rows of the backups that the source has read. After an omitted
 * change it does not, so they stay an unread remainder, which blocks erasures. After that or a
 * loss, each target also counts as unread until a member has listed it, because it may have a hold
 * that this cluster lacks. */
static int record_inherited(const struct sr_control_install *install, struct sr_err *err)
{
    SR_AUTO_PTR(sr_free) struct sr_inherited *added = sr_zalloc(sizeof(*added));
    bool is_complete = install->omitted == 0;
    if (is_complete) {
        sr_inherited_add_all(added, install->command->inherited, install->command->n_inherited);
    }
    sr_inherited_add_missing(added, install->command->missing_backups_of,
                             install->command->n_missing_backups_of);
    sr_inherited_add_unchecked(added, install->command->unchecked_ends,
                               install->command->n_unchecked_ends);
    return sr_backup_inherit(install->store, added, !is_complete || install->command->n_losses > 0,
                             err);
}

static int run_steps(struct sr_change *change, const Strongroom__Command *command,
                     struct sr_err *err)
{
    struct sr_store *store = change->store;
    const Strongroom__ControlInstall *request = command->control_install;
    /* Without an operation, the steps write no audit entries. */
    struct sr_audit_origin origin = {.operation = is_audited(store) ? OPERATION : NULL,
                                     .time_ms = command->wall_ms};
    (void)snprintf(origin.actor, sizeof(origin.actor), "%s", command->actor);
    SR_SHARED const Strongroom__V1__PolicyState *before =
        sr_system_record_current(store, SR_SYSTEM_POLICY);
    SR_AUTO_PTR(sr_control_install_close)
    struct sr_control_install *install =
        install_of(store, sr_bytes_from(request->rows), sr_bytes_from(request->replaced));
    install->origin = &origin;
    install->command = request;
    memcpy(install->seed, request->random.data, sizeof(install->seed));
    if (install->newer.count + request->n_losses == 0) { /* the backups had nothing new */
        return record_inherited(install, err);
    }
    SR_TRY(audit_start(install, err));
    SR_TRY(sr_control_install_rules(install, store, err));
    SR_TRY(apply_policy_effects(install, change, command, before, err));
    /* The installed policy may have enabled the audit log. If it has disabled the log instead, the
     * operation stays set, so that the merge is still recorded in full. */
    if (is_audited(store)) {
        origin.operation = OPERATION;
    }
    SR_TRY(audit_losses(install, err));
    struct sr_control_installed installed;
    SR_TRY(sr_control_install_finish(install, store, (struct sr_keys_point){0}, &installed, err));
    SR_TRY(record_inherited(install, err));
    return record_result(install, &installed.unenforced, err);
}

int sr_control_install_apply(struct sr_change *change, const Strongroom__Command *command,
                             struct sr_err *err)
{
    struct sr_apply_context *context = change->store->apply_context;
    SR_TRY(check(change->store, command->control_install, err));
    /* The rows can include retain-until dates, which keep audit entries. */
    SR_TRY(sr_audit_withdraw_expiry(change->store, err));
    const char *author = context->author;
    int status = run_steps(change, command, err);
    /* The steps handle the rejection of each change that they repeat. One that ended the install
     * would leave the later rows out, without any record of that. */
    sr_check(status != SR_COMMAND_REJECTED);
    context->author = author; /* the steps have pointed it into their own stack */
    /* The steps have written their own audit entries. The default one would describe the
     * command. */
    context->audit->skip_entry = true;
    return status;
}
