/* SPDX-License-Identifier: Apache-2.0
 *
 * Collects the changes of access that a standby has missed, before it is promoted (decision 0203).
 * Without them, the new cluster could revive a deleted user, or erase a person under a legal hold.
 *
 * Each such fact is a control row, with a stamp that orders its changes. Backups carry the rows.
 *
 * The reader (storage/backup/takeover/reader.h) collects them from all targets. This file describes
 * the standby to it, and keeps the rows that are newer than the standby's own, if the new cluster
 * can apply them in its first log entry.
 *
 * A target may have been lost with the primary region, so no target can fail the search. Each
 * reason why rows may be missing becomes a loss, to which the operator must consent before the
 * promotion is decided. The source then searches again, and only records the losses.
 */
#include "node/failover/later_rows.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/log.h"
#include "node/config/backup.h"
#include "node/failover/later_access.h"
#include "proto/generation.h"
#include "proto/level.h"
#include "proto/lineage.h"
#include "storage/backup/takeover/reader.h"
#include "storage/state/backup/backups.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/control/row_level.h"
#include "storage/state/control/values.h"
#include "storage/state/policy/policy_state.h"

struct search {
    const struct sr_later_rows_options *options;
    struct sr_policy policy; /* the standby's own */
    struct sr_reader_standby standby;
    struct sr_takeover_reader reader;
    struct sr_later_rows *result;
};

static void search_free(struct search *search)
{
    sr_takeover_reader_close(&search->reader);
    sr_policy_close(&search->policy);
    sr_free(search);
}
SR_DEFINE_AUTO_PTR(search_free, struct search *);

/* ---- Losses ---- */

/* The list has space for one loss of each target, and for the general ones. */
static void add_loss(void *arg, const struct sr_loss *loss)
{
    struct sr_later_rows *later = arg;
    sr_check(later->loss_count < SR_PROMOTION_LOSSES_MAX);
    /* The log entry has only the texts, so apply blocks erasures after any of them. */
    sr_check(sr_loss_info(loss->kind)->blocks_erasures);
    struct sr_later_loss *added = &later->losses[later->loss_count++];
    (void)snprintf(added->text, sizeof(added->text), "%.*s", SR_ERR_TEXT_MAX - 1, loss->text);
    (void)snprintf(added->detail, sizeof(added->detail), "%.*s", SR_ERR_TEXT_MAX - 1, loss->detail);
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
    if (fits_in_entry(&later->changes)) {
        add_loss(later, SR_LOSS(TOO_MANY_DATES, NULL));
    } else {
        sr_control_changes_close(&later->changes);
        add_loss(later, SR_LOSS(TOO_MANY_CHANGES, NULL));
    }
}

/* ---- Targets ---- */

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
                          "from them, or run `strongroom takeover merge` after the promotion",
                          needed);
    }
    return SR_OK;
}

/* A row that apply would reject must not reach the log entry, where it would cost all others. The
 * revision counts even then. */
static int review_rows(void *arg, const struct sr_cluster_read *read, struct sr_err *err)
{
    struct search *search = arg;
    if (read->fetched.revision > search->result->shown_revision) {
        search->result->shown_revision = read->fetched.revision;
    }
    return check_rows(search, sr_buf_bytes(&read->rows), err);
}

static void add_targets(void *arg, const struct sr_policy *policy)
{
    struct search *search = arg;
    /* The policy names the targets, but this node's access to them is in its own configuration. */
    const struct sr_config *config = search->options->config;
    SR_AUTO_PTR(sr_free)
    struct sr_config_backup *backup = sr_config_backup_with_access(
        policy->backup, config->target_access, config->target_access_count);
    for (unsigned i = 0; backup != NULL && i < backup->targets_count; i++) {
        struct sr_reader_target *target =
            sr_takeover_reader_add_target(&search->reader, &backup->targets[i].settings);
        target->is_in_policy = true;
        if (target->keys_url == NULL) {
            target->keys_url = policy->backup->targets[i].subject_keys_url;
        }
        /* In a later policy, the same name can stand for another location. */
        if (policy == &search->policy && target->catalog_name == NULL) {
            target->catalog_name = policy->backup->targets[i].name;
        }
    }
}

static void read_targets(struct search *search, const struct sr_reader_parent *parent)
{
    struct sr_takeover_reader *reader = &search->reader;
    struct sr_reader_history history = {.store = search->options->store};
    struct sr_reader_hooks hooks = {.add_targets = add_targets, .arg = search};
    reader->review = review_rows;
    reader->review_arg = search;
    add_targets(search, &search->policy);
    sr_takeover_reader_run(reader, parent, &hooks);
    sr_takeover_reader_list_losses(reader, add_loss, search->result);
    sr_takeover_reader_list_inherited(reader, &history, &search->result->inherited);
    /* The log entry must not have a field that another standby may not know. */
    unsigned level = sr_store_feature_level(search->options->store);
    sr_inherited_limit_to_level(&search->result->inherited, level);
    if (level < SR_LEVEL_MISSING_BACKUPS) {
        search->result->inherited.missing_count = 0;
        search->result->inherited.unchecked_count = 0;
    }
    for (const struct sr_reader_item *item = reader->items; item != NULL; item = item->next) {
        if (item->is_of_parent && item->read.fetched.revision > search->result->parent_revision) {
            search->result->parent_revision = item->read.fetched.revision;
            search->result->parent_index = item->read.fetched.index;
            search->result->parent_term = item->read.fetched.term;
        }
    }
    for (size_t i = 0; i < reader->target_count; i++) {
        if (sr_delete_markers_are_unsupported(reader->targets[i]->markers.status)) {
            sr_log(SR_LOG_WARN, "failover",
                   "cannot check whether delete markers hide later backups", "reason=\"%s\"",
                   reader->targets[i]->markers.text);
        }
    }
}

/* ---- The standby ---- */

/* Sets the clusters of search->standby, and returns the parent without its keys. */
static struct sr_reader_parent find_position(struct search *search)
{
    const struct sr_later_rows_options *options = search->options;
    const Strongroom__Lineage *lineage = options->dir->lineage->lineage;
    struct sr_reader_standby *standby = &search->standby;
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(options->store);
    Strongroom__Generation generation =
        sr_generation_of(membership, membership->lineage, options->dir->cluster_id);
    /* The data directory can have entered a promoted cluster whose first entry never reached this
     * standby. That cluster may have served, and stores its backups under its own ID. */
    for (size_t i = 0; lineage != NULL && i < lineage->n_promotions; i++) {
        if (lineage->promotions[i]->term > sr_lineage_term(membership->lineage)) {
            standby->later_clusters[standby->later_count++] = lineage->promotions[i]->cluster_id;
        }
    }
    /* The standby has the rows up to its committed index. The old cluster may have replaced what it
     * has applied beyond that, even by a change of the policy. So those backups are read too,
     * although an unreadable archive among them is no loss. */
    return (struct sr_reader_parent){.generation = generation,
                                     .skipped_index = options->committed_index,
                                     .reached_index = sr_store_applied_index(options->store),
                                     .revision = sr_store_revision(options->store),
                                     .policy = &search->policy,
                                     .policy_stamp = {generation.number, generation.start_ms,
                                                      generation.cluster_id,
                                                      options->committed_index},
                                     .standby = standby};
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
    SR_TRY(sr_policy_unpack(policy->settings, policy->n_settings, &search->policy, err));
    /* A cluster without a catalog has not generated its backup secret yet. The reader needs that
     * secret to decrypt the rows without a recovery key. */
    SR_TRY(catalog->epoch > 0 ? sr_store_backup_secret(store, &secret, err) : SR_OK);
    search->standby.store = options->store;
    search->standby.catalog = catalog;
    search->standby.stopping = options->stopping;
    struct sr_archive_keyring keyring = {.secret = secret};
    struct sr_reader_parent parent = find_position(search);
    /* Without the secret, the targets are still read, so that later backups are a loss. */
    if (secret != NULL) {
        parent.signing_key = secret->public_key;
        parent.keyrings = &keyring;
        parent.keyring_count = 1;
    }
    read_targets(search, &parent);
    SR_TRY(sr_control_changes_select(store, sr_buf_bytes(&search->reader.rows), &(*ret)->changes,
                                     err));
    /* This precedes the limit, so that a revoked certificate is denied even if the rows are
     * dropped. */
    sr_later_access_filter(sr_buf_bytes(&(*ret)->changes.rows), &(*ret)->access_rows);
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
        sr_buf_wipe(&later->access_rows);
        sr_free(later);
    }
}
