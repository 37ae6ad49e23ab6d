/* SPDX-License-Identifier: Apache-2.0
 *
 * Collects the changes of access that a standby has missed, before it is promoted (decision 0203).
 * Without them, the new cluster could revive a deleted user, or erase a person under a legal hold.
 *
 * Each such fact is a control row, with a stamp that orders its changes. Backups carry the rows.
 *
 *   1. Read all backup targets of the standby's policy in parallel, and keep the highest stamp of
 *      each row.
 *   2. The policy is a row too. A later one may have moved the backups, so read its targets also.
 *   3. Keep the rows that are newer than the standby's own.
 *
 * A target may have been lost with the primary region, so no target can fail the search. Each
 * reason why rows may be missing becomes a loss, to which the operator must consent before the
 * promotion is decided. The source then searches again, and only records the losses.
 */
#include "node/failover/later_rows.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "node/config/backup.h"
#include "node/failover/target_reader.h"
#include "proto/generation.h"
#include "proto/level.h"
#include "proto/lineage.h"
#include "storage/state/backup/backups.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/control/row_level.h"
#include "storage/state/control/values.h"
#include "storage/state/history/time_search.h"
#include "storage/state/policy/policy_state.h"

/* The standby's own policy, and the later ones that are followed. Any further one is a loss. */
#define POLICIES_MAX (1 + SR_LATER_POLICIES_MAX)
#define MISSING      "users, the policy, holds, and erasures"

struct search {
    const struct sr_later_rows_options *options;
    struct sr_standby_state standby;
    /* The readers borrow from these. The extra one receives a policy beyond the limit, whose
     * targets are not read. */
    struct sr_policy policies[POLICIES_MAX + 1];
    struct sr_target_reader readers[POLICIES_MAX * SR_BACKUP_TARGETS_MAX];
    size_t reader_count;
    struct sr_buf rows; /* a merged list */
    struct sr_later_rows *result;
};

static void search_free(struct search *search)
{
    for (size_t i = 0; i < POLICIES_MAX + 1; i++) {
        sr_policy_close(&search->policies[i]);
    }
    /* Rows are decrypted data about users and their access, so they are wiped. */
    sr_buf_wipe(&search->rows);
    sr_free(search);
}
SR_DEFINE_AUTO_PTR(search_free, struct search *);

/* ---- Losses ---- */

/* Adds a loss whose text is @url, which may be empty, followed by @text. The list has space for one
 * loss of each target, and for the two general ones. */
static void add_loss(struct sr_later_rows *later, const char *url, const char *text,
                     const char *detail)
{
    sr_check(later->loss_count < SR_PROMOTION_LOSSES_MAX);
    struct sr_later_loss *loss = &later->losses[later->loss_count++];
    /* The URL is shortened to leave space for the text. The operator consents to that text, so an
     * error message, which can vary between attempts, goes into the detail. */
    (void)snprintf(loss->text, sizeof(loss->text), "%.300s%s", url, text);
    (void)snprintf(loss->detail, sizeof(loss->detail), "%s", detail);
}

static void add_reader_loss(struct sr_later_rows *later, const struct sr_target_reader *reader)
{
    const char *url = reader->settings.url;
    switch (reader->result) {
    case SR_READER_COMPLETE:
        break;
    case SR_READER_UNREACHABLE:
        add_loss(later, url,
                 " cannot be read: any later changes of " MISSING " there are not included, and a "
                 "takeover that is announced there stops the new cluster later",
                 reader->err.text);
        break;
    case SR_READER_EMPTY:
        add_loss(later, url,
                 " has none of the backups of this cluster, although its policy names it",
                 "check its mount, or its endpoint");
        break;
    case SR_READER_SUPERSEDED:
        add_loss(later, url,
                 " announces a later restore or recovery: its changes of " MISSING
                 " are not included, and it stops the promoted cluster",
                 "keep that cluster, or restore from its backups");
        break;
    case SR_READER_FLOODED:
        add_loss(later, url,
                 " has too many announcements to find a later restore or recovery: its changes "
                 "of " MISSING " are not included",
                 "delete the invalid objects in " SR_ANNOUNCEMENT_PREFIX);
        break;
    case SR_READER_INCOMPLETE:
        add_loss(later, url,
                 " has later backups that cannot be read: their changes of " MISSING
                 " are not included",
                 reader->err.text);
        break;
    }
}

/* Lists the certificates and identities that the rows revoke, so that the node can deny them the
 * promotion. A row without a value records a deletion, and revokes nothing. The first byte of a
 * row's ID is its kind. take_rows has validated the values, so no revocation is skipped as
 * malformed. */
static void list_revoked(struct sr_later_rows *later)
{
    struct sr_reader reader = sr_reader_of(later->changes.rows.data, later->changes.rows.size);
    struct sr_control_row row;
    SR_AUTO(sr_arena_close) struct sr_arena arena;
    sr_arena_init(&arena, SR_UNPACK_BYTES_MAX);
    while (sr_control_row_read(&reader, &row)) {
        Strongroom__ControlValue *value = NULL;
        sr_arena_reset(&arena);
        bool is_name = row.id[0] == SR_CONTROL_KIND(REVOKED_IDENTITY);
        if ((!is_name && row.id[0] != SR_CONTROL_KIND(REVOCATION)) || row.value.size == 0 ||
            sr_control_value_unpack(&row, &arena, &value, &(struct sr_err){0}) != SR_OK) {
            continue;
        }
        if (is_name) {
            size_t size = strnlen(value->revoked_identity->name, SR_ACTOR_BYTES_MAX);
            sr_buf_append_u8(&later->revoked_names, (uint8_t)size);
            sr_buf_append(&later->revoked_names, value->revoked_identity->name, size);
        } else {
            sr_buf_append_u64(&later->revoked, value->revocation);
        }
    }
}

static bool fits_in_entry(const struct sr_control_changes *changes)
{
    return changes->rows.size + changes->replaced.size + changes->erased_subjects.size +
               changes->purged_keys.size + changes->dated_subjects.size <=
           SR_PROMOTION_ROWS_BYTES_MAX;
}

/* Drops rows if they do not fit in the first log entry of the new cluster. The retain-until dates
 * go first, because applications can set any number. Keeping a part of the rest is not safe,
 * because it could have a grant without the revocation that followed it. */
static void limit_size(struct sr_later_rows *later)
{
    if (fits_in_entry(&later->changes)) {
        return;
    }
    /* The backups no longer count as read, so the new cluster keeps them for a later merge. */
    later->inherited.count = 0;
    sr_control_changes_drop_dates(&later->changes);
    const char *loss =
        "the backups have too many later retain-until dates for a promotion: none is included";
    if (!fits_in_entry(&later->changes)) {
        sr_control_changes_close(&later->changes);
        loss = "the backups have too many later changes of " MISSING
               " for a promotion: none is included";
    }
    add_loss(later, "", loss, "restore from the backups, which also have later records");
}

/* ---- Targets ---- */

/* Compares locations and not names, because a later policy can rename a target, or move it under
 * the same name. */
static bool has_reader(const struct search *search, const struct sr_target_config *settings)
{
    for (size_t i = 0; i < search->reader_count; i++) {
        if (sr_target_same_location(&search->readers[i].settings, settings)) {
            return true;
        }
    }
    return false;
}

/* Returns a level that the promoted cluster has at least. That cluster keeps only regions with
 * standbys, so it does not matter whether this standby has seen the upgrade of the lost voters. */
static unsigned level_after_promotion(const struct sr_later_rows_options *options)
{
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(options->store);
    unsigned lowest = SR_FEATURE_LEVEL;
    for (size_t i = 0; i < membership->n_members; i++) {
        const Strongroom__MemberInfo *member = membership->members[i];
        bool may_stay = false;
        for (size_t k = 0; k < membership->n_members; k++) {
            const Strongroom__MemberInfo *other = membership->members[k];
            /* This node is listed as a voter if it has missed a switchover. */
            may_stay |= (other->standby || other->id == options->dir->member_id) &&
                        strcmp(other->region, member->region) == 0;
        }
        if (may_stay && member->feature_level > 0 && member->feature_level < lowest) {
            lowest = member->feature_level;
        }
    }
    return lowest;
}

/* Apply cannot check the level, because a member of 0.9.0 would not do the same. */
static int check_rows(const struct search *search, struct sr_bytes rows, struct sr_err *err)
{
    SR_TRY(sr_control_rows_check(rows, err));
    unsigned needed = sr_control_rows_feature_level(rows);
    if (needed > level_after_promotion(search->options)) {
        return sr_err_set(err, SR_FORMAT,
                          "they need feature level %u, which the standbys had not reached: restore "
                          "from them, or run `strongroom access merge` after the promotion",
                          needed);
    }
    return SR_OK;
}

/* Merges the rows of a finished @reader. They are validated for each target separately, because a
 * row that apply would reject must not cost the rows of the other targets. A reader that failed
 * halfway still contributes what it has read. The highest stamp wins, so the order of the targets
 * does not matter. */
static void take_rows(struct search *search, struct sr_target_reader *reader)
{
    struct sr_err err = {0};
    for (size_t i = 0; i < reader->fetched_count; i++) {
        if (reader->fetched[i].revision > search->result->shown_revision) {
            search->result->shown_revision = reader->fetched[i].revision;
        }
    }
    if (check_rows(search, sr_buf_bytes(&reader->rows), &err) == SR_OK) {
        sr_buf_reserve_wiping(&search->rows, reader->rows.size); /* they have password hashes */
        sr_buf_append(&search->rows, reader->rows.data, reader->rows.size);
        sr_control_merge(&search->rows);
        for (size_t i = 0; i < reader->fetched_count; i++) {
            const struct sr_fetched_backups *fetched = &reader->fetched[i];
            /* The new cluster inherits the rows of these backups. It has their records only if its
             * history has their last revision. Otherwise it must keep them, and their subject
             * keys. */
            sr_inherited_add_fetched(
                &search->result->inherited, fetched,
                sr_history_has(search->options->store, fetched->revision, fetched->commit_ms));
        }
    } else {
        reader->result = SR_READER_INCOMPLETE;
        reader->err = err;
    }
    sr_buf_wipe(&reader->rows);
    add_reader_loss(search->result, reader);
}

/* Reads the targets of @policy that have not been read. @is_own: it is the standby's. */
static void read_targets(struct search *search, const struct sr_policy *policy, bool is_own)
{
    /* The policy names the targets, but this node's access to them is in its own configuration. */
    const struct sr_config *config = search->options->config;
    SR_AUTO_PTR(sr_free)
    struct sr_config_backup *backup = sr_config_backup_with_access(
        policy->backup, config->target_access, config->target_access_count);
    size_t first = search->reader_count;
    for (unsigned i = 0; backup != NULL && i < backup->targets_count; i++) {
        struct sr_target_config settings = backup->targets[i].settings;
        if (!has_reader(search, &settings)) {
            struct sr_target_reader *reader = &search->readers[search->reader_count++];
            reader->standby = &search->standby;
            reader->settings = settings;
            /* The name selects the backups that the standby's catalog knows, and that need not be
             * read. In a later policy, the same name can stand for another location. */
            reader->name = is_own ? backup->targets[i].name : NULL;
            sr_target_reader_start(reader);
        }
    }
    /* All readers are started before the first is awaited, so that their timeouts overlap. */
    for (size_t i = first; i < search->reader_count; i++) {
        sr_target_reader_finish(&search->readers[i], search->options->stopping);
        take_rows(search, &search->readers[i]);
    }
}

/* Reads the targets of the standby's policy, and then those of each later policy in the rows. A
 * policy counts as later if its stamp is higher than @known. Each one raises @known, so none is
 * followed twice. */
static void follow_policies(struct search *search, struct sr_control_stamp known)
{
    for (size_t i = 0; i < POLICIES_MAX; i++) {
        read_targets(search, &search->policies[i], i == 0);
        if (!sr_control_later_policy(sr_buf_bytes(&search->rows), &known,
                                     &search->policies[i + 1])) {
            return;
        }
    }
    add_loss(search->result, "", "the backups have moved too often: there may be later targets",
             "restore from the last target");
}

/* ---- The standby ---- */

/* Sets the clusters and the indexes of search->standby. Returns the stamp of the last entry that is
 * known to be committed. The applied index would not do, because the old cluster may have replaced
 * the entries in between by a change of the policy. */
static struct sr_control_stamp find_position(struct search *search)
{
    const struct sr_later_rows_options *options = search->options;
    const Strongroom__Lineage *lineage = options->dir->lineage->lineage;
    struct sr_standby_state *standby = &search->standby;
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(options->store);
    Strongroom__Generation generation =
        sr_generation_of(membership, membership->lineage, options->dir->cluster_id);
    standby->generation = generation;
    standby->committed_index = options->committed_index;
    standby->applied_index = sr_store_applied_index(options->store);
    /* The data directory can have entered a promoted cluster whose first entry never reached this
     * standby. That cluster may have served, and stores its backups under its own ID. */
    for (size_t i = 0; lineage != NULL && i < lineage->n_promotions; i++) {
        if (lineage->promotions[i]->term > sr_lineage_term(membership->lineage)) {
            standby->later_clusters[standby->later_count++] = lineage->promotions[i]->cluster_id;
        }
    }
    return (struct sr_control_stamp){generation.number, generation.start_ms, generation.cluster_id,
                                     options->committed_index};
}

int sr_later_rows_read(const struct sr_later_rows_options *options, struct sr_later_rows **ret,
                       struct sr_err *err)
{
    struct sr_store *store = options->store;
    SR_SHARED const Strongroom__V1__PolicyState *policy = sr_store_policy(store);
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(store);
    SR_AUTO_PTR(sr_backup_secret_free) struct sr_backup_secret *secret = NULL;
    SR_AUTO_PTR(search_free) struct search *search = sr_zalloc(sizeof(*search));
    *ret = search->result = sr_zalloc(sizeof(**ret));
    search->options = options;
    SR_TRY(sr_policy_unpack(policy->settings, policy->n_settings, &search->policies[0], err));
    /* A cluster without a catalog has not generated its backup secret yet. The readers need that
     * secret to decrypt the rows without a recovery key. */
    SR_TRY(catalog->epoch > 0 ? sr_store_backup_secret(store, &secret, err) : SR_OK);
    search->standby.catalog = catalog;
    search->standby.secret = secret;
    follow_policies(search, find_position(search));
    SR_TRY(sr_control_changes_select(store, sr_buf_bytes(&search->rows), &(*ret)->changes, err));
    /* This precedes the limit, so that a revoked certificate is denied even if the rows are
     * dropped. */
    list_revoked(*ret);
    limit_size(*ret);
    return SR_OK;
}

/* The rows of erasures and purges have only hashes, so the matching names must be found in the
 * store. That can scan all keys, and needs a store without threads, so it is a separate step. */
int sr_later_rows_find_erased(struct sr_later_rows *later, struct sr_store *store,
                              struct sr_err *err)
{
    if (later->changes.count > 0) {
        SR_TRY(sr_control_changes_find_erased(store, &later->changes, err));
        /* The subjects and keys that were found go into the same log entry. If the rows were
         * already dropped, this is not reached, so that loss is added only once. */
        limit_size(later);
    }
    return SR_OK;
}

void sr_later_rows_free(struct sr_later_rows *later)
{
    if (later != NULL) {
        sr_control_changes_close(&later->changes);
        sr_buf_close(&later->revoked);
        sr_buf_close(&later->revoked_names);
        sr_free(later);
    }
}
