/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the targets and the clusters that a takeover must read (reader.h). Neither is known in
 * advance: a target can announce a later cluster, whose backups can have a later policy, which can
 * name further targets. So the reader works in rounds:
 *
 * 1. Create an item for each pair of a target and a cluster that has none.
 * 2. Visit the targets that have new items, all at once (reader_visit.c).
 * 3. Merge their rows, and add the clusters that they announce. The rows of a cluster that only a
 *    retired takeover key has signed are dropped first (reader_retired.c).
 * 4. If that leaves nothing to read, add the targets of the latest policy in the rows.
 *
 * The items are then compared, in case they have different histories (reader_histories.c).
 *
 * The reader changes only between the visits, so it needs no lock. Results are taken in the order
 * of the items, so the operator's consent does not depend on which target has responded first.
 */
#include "storage/backup/takeover/reader.h"

#include "base/alloc.h"
#include "base/check.h"
#include "storage/backup/takeover/reader_histories.h"
#include "storage/backup/takeover/reader_retired.h"
#include "storage/backup/takeover/reader_visit.h"
#include "storage/state/control/values.h"

struct sr_reader_target *sr_takeover_reader_add_target(struct sr_takeover_reader *reader,
                                                       const struct sr_target_config *settings)
{
    for (size_t i = 0; i < reader->target_count; i++) {
        if (sr_target_same_location(&reader->targets[i]->settings, settings)) {
            return reader->targets[i];
        }
    }
    sr_check(reader->target_count < SR_READER_TARGETS_MAX);
    struct sr_reader_target *target = sr_zalloc(sizeof(*target));
    target->settings = *settings;
    target->reader = reader;
    target->index = reader->target_count;
    reader->targets[reader->target_count++] = target;
    return target;
}

/* ---- Items ---- */

static struct sr_reader_item *add_item(struct sr_takeover_reader *reader,
                                       struct sr_reader_target *target,
                                       const struct sr_control_source *source)
{
    struct sr_reader_item *item = sr_alloc(sizeof(*item));
    *item = (struct sr_reader_item){.next = reader->items, .target = target, .is_pending = true};
    sr_cluster_read_init(&item->read, source);
    item->read.is_distrusted = sr_trust_excludes(&reader->trust, source->cluster_id);
    item->read.stops_at_failure = reader->parent.standby != NULL;
    reader->items = item;
    return item;
}

/* Adds an item with the parent's keys, and with the further @signer unless that is NULL. */
static struct sr_reader_item *add_item_of(struct sr_takeover_reader *reader,
                                          struct sr_reader_target *target, uint64_t cluster_id,
                                          const uint8_t *signer)
{
    const struct sr_reader_parent *parent = &reader->parent;
    struct sr_archive_keyring keyrings[SR_READ_KEYRINGS_MAX];
    struct sr_control_source source = {.targets = sr_visit_connections(target),
                                       .cluster_id = cluster_id,
                                       .signers = {parent->signing_key, signer},
                                       .keyrings = keyrings};
    /* With its key, a compromised member could store its rows as those of a promoted cluster. */
    if (sr_trust_excludes(&reader->trust, parent->generation.cluster_id)) {
        source.signers[0] = NULL;
    }
    /* All keys are tried, because later backups may be encrypted for other recovery keys. */
    for (size_t i = 0; i < parent->keyring_count; i++) {
        keyrings[source.keyring_count++] = parent->keyrings[i];
    }
    for (size_t i = 0; i < reader->trust.key_count; i++) {
        keyrings[source.keyring_count++] =
            (struct sr_archive_keyring){.recovery_private = reader->trust.keys[i]};
    }
    return add_item(reader, target, &source);
}

/* The parent's log indexes mean nothing in another cluster, so only its own backups are skipped. */
static void add_first_items(struct sr_takeover_reader *reader, struct sr_reader_target *target)
{
    const struct sr_reader_parent *parent = &reader->parent;
    for (size_t i = 0; parent->standby != NULL && i < parent->standby->later_count; i++) {
        (void)add_item_of(reader, target, parent->standby->later_clusters[i], NULL);
    }
    if (!target->is_source) {
        struct sr_reader_item *item =
            add_item_of(reader, target, parent->generation.cluster_id, NULL);
        item->is_of_parent = true;
        item->read.source.skipped_index = parent->skipped_index;
        item->read.source.reached_index = parent->reached_index;
    }
}

/* Step 1. Returns whether @target needs a visit. The announced clusters wait for its second one,
 * because its own announcements may be the only ones that show their signers. */
static bool add_items(struct sr_takeover_reader *reader, struct sr_reader_target *target)
{
    if (!target->is_visited && target->err.status == SR_OK) {
        target->highest_number = reader->parent.generation.number;
        add_first_items(reader, target);
        return true;
    }
    if (!target->is_readable || target->clusters_read == reader->cluster_count) {
        return false;
    }
    while (target->clusters_read < reader->cluster_count) {
        const struct sr_later_cluster *cluster = &reader->clusters[target->clusters_read++];
        struct sr_reader_item *item = add_item_of(reader, target, cluster->generation.cluster_id,
                                                  cluster->has_signer ? cluster->signer : NULL);
        item->generation = cluster->generation;
        if (cluster->has_signer) {
            item->signatures = cluster->signatures;
        }
    }
    return true;
}

/* ---- Results of a visit ---- */

/* Copies the erasures, because a merged list no longer shows which cluster had them. */
static void note_erasures(struct sr_reader_item *item)
{
    struct sr_reader rows = sr_reader_of(item->read.rows.data, item->read.rows.size);
    for (struct sr_control_row row; sr_control_row_read(&rows, &row);) {
        if (row.id[0] == SR_CONTROL_KIND(ERASURE)) {
            sr_control_row_pack(&row, &item->erasures);
        }
    }
}

/* Merges the rows of @item into @rows. Each item is reviewed separately, because an invalid row
 * must not cost those of the others. The highest stamp wins, so the order does not matter. */
static void take_rows(const struct sr_takeover_reader *reader, struct sr_reader_item *item,
                      struct sr_buf *rows)
{
    struct sr_cluster_read *read = &item->read;
    struct sr_err err = {0};
    item->is_pending = false;
    sr_buf_wipe(&item->rows);
    sr_visit_note_markers(item->target, &read->markers);
    if (reader->review != NULL && reader->review(reader->review_arg, read, &err) != SR_OK) {
        read->failure = err;
        read->fetched.digest_count = 0; /* so these backups are not inherited */
    } else if (read->rows.size > 0) {
        note_erasures(item);
        sr_buf_reserve_wiping(rows, read->rows.size); /* they have password hashes */
        sr_buf_append(rows, read->rows.data, read->rows.size);
        sr_control_merge(rows);
        item->rows = SR_TAKE(read->rows);
        sr_control_merge(&item->rows);
    }
    sr_buf_wipe(&read->rows);
}

/* The same cluster ID is not enough for a match, or a forged name could displace a genuine one. A
 * target adds at most SR_ANNOUNCED_MAX, which bounds the list. */
static void add_cluster(struct sr_takeover_reader *reader, const struct sr_later_cluster *found)
{
    /* The parent's generation is known from its own state, so any other with its ID is forged. */
    if (found->generation.cluster_id == reader->parent.generation.cluster_id) {
        return;
    }
    for (size_t i = 0; i < reader->cluster_count; i++) {
        struct sr_later_cluster *known = &reader->clusters[i];
        if (sr_generation_equals(&known->generation, &found->generation)) {
            if (!known->has_signer) {
                *known = *found;
            }
            return;
        }
    }
    reader->clusters = sr_realloc(reader->clusters, (reader->cluster_count + 1) * sizeof(*found));
    reader->clusters[reader->cluster_count++] = *found;
}

/* Step 3. */
static void take_results(struct sr_takeover_reader *reader)
{
    for (struct sr_reader_item **link = &reader->items; *link != NULL;) {
        struct sr_reader_item *item = *link;
        /* The visit has failed before its first read, which is a loss of the whole target. */
        if (!item->read.has_run) {
            *link = item->next;
            sr_free(item);
            continue;
        }
        link = &item->next;
    }
    sr_reader_reject_retired(reader);
    for (struct sr_reader_item *item = reader->items; item != NULL; item = item->next) {
        if (item->is_pending) {
            take_rows(reader, item, &reader->rows);
        }
    }
    for (size_t i = 0; reader->parent.standby == NULL && i < reader->target_count; i++) {
        for (size_t k = 0; k < reader->targets[i]->later_count; k++) {
            add_cluster(reader, &reader->targets[i]->later[k]);
        }
    }
}

/* ---- Rounds ---- */

/* Steps 1 to 3. Returns false if there was nothing to read. */
static bool run_round(struct sr_takeover_reader *reader)
{
    struct sr_reader_target *due[SR_READER_TARGETS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < reader->target_count; i++) {
        if (add_items(reader, reader->targets[i])) {
            due[count++] = reader->targets[i];
        }
    }
    for (size_t i = 0; i < count; i++) {
        sr_visit_start(due[i]);
    }
    for (size_t i = 0; i < count; i++) {
        sr_visit_finish(due[i]);
    }
    take_results(reader);
    return count > 0;
}

/* Step 4. Returns false if there is no policy to follow. Each one raises the stamp, so none is
 * followed twice. */
static bool follow_policy(struct sr_takeover_reader *reader)
{
    SR_AUTO(sr_policy_close) struct sr_policy excess = {0};
    bool has_space = reader->later_policy_count < SR_LATER_POLICIES_MAX;
    struct sr_policy *later =
        has_space ? &reader->later_policies[reader->later_policy_count] : &excess;
    if (!sr_control_later_policy(sr_buf_bytes(&reader->rows), &reader->policy_stamp, later)) {
        return false;
    }
    if (!has_space) {
        reader->has_moved_too_often = true;
        return false;
    }
    reader->later_policy_count++;
    reader->hooks->add_targets(reader->hooks->arg, later);
    return true;
}

void sr_takeover_reader_read_source(struct sr_takeover_reader *reader,
                                    struct sr_reader_target *target,
                                    const struct sr_control_source *source,
                                    const struct sr_plan *plan)
{
    sr_check(target->is_source && reader->items == NULL);
    struct sr_reader_item *item = add_item(reader, target, source);
    struct sr_cluster_read *read = &item->read;
    item->is_of_parent = true;
    if (plan != NULL) {
        /* The operator has chosen to restore this state, so only later rows can be distrusted. */
        read->is_distrusted = false;
        read->is_known = true;
        sr_fetched_backups_of(plan, &read->fetched);
    }
    sr_cluster_read_run(read);
    sr_reader_note_policy(item);
    take_rows(reader, item, &reader->rows);
}

/* The source's rows up to the restored point were left to the restore itself, which gets them only
 * after the operator's consent. If another target has backups of the parent too, they are needed
 * now, for the comparison. */
static void complete_source_rows(struct sr_takeover_reader *reader)
{
    struct sr_reader_item *source = NULL;
    bool has_other = false;
    for (struct sr_reader_item *item = reader->items; item != NULL; item = item->next) {
        if (item->is_of_parent && item->target->is_source) {
            source = item;
        } else {
            has_other |= item->is_of_parent && item->rows.size > 0;
        }
    }
    if (source == NULL || !has_other || source->read.is_distrusted) {
        return;
    }
    struct sr_control_source all = source->read.source;
    struct sr_fetched_backups fetched = {0};
    all.skipped_index = 0;
    /* A failure only leaves less to compare. The restore reports what it cannot read. */
    (void)sr_control_fetch(&all, &source->rows, &fetched, &(struct sr_err){0});
    sr_control_merge(&source->rows);
    source->read.fetched.has_all_rows =
        fetched.has_all_rows && fetched.index >= source->read.fetched.index;
}

/* Building the state can take hours, and needs only the merged rows. */
static void drop_item_rows(struct sr_takeover_reader *reader)
{
    for (struct sr_reader_item *item = reader->items; item != NULL; item = item->next) {
        sr_buf_wipe(&item->rows);
    }
}

void sr_takeover_reader_run(struct sr_takeover_reader *reader,
                            const struct sr_reader_parent *parent,
                            const struct sr_reader_hooks *hooks)
{
    sr_check(reader->parent.policy == NULL && parent->keyring_count <= SR_RECOVERY_KEYS_MAX);
    reader->parent = *parent;
    reader->policy_stamp = parent->policy_stamp;
    reader->hooks = hooks;
    while (run_round(reader) || follow_policy(reader)) {
    }
    reader->hooks = NULL;
    complete_source_rows(reader);
    sr_reader_compare_ends(reader);
    sr_reader_compare_rows(reader);
    drop_item_rows(reader);
}

/* ---- After the announcement ---- */

static int read_item_again(struct sr_takeover_reader *reader, struct sr_reader_item *item,
                           uint64_t running_cluster_id, struct sr_err *err)
{
    struct sr_cluster_read *read = &item->read;
    const struct sr_fetched_backups before = read->fetched;
    struct sr_newest_names names;
    SR_TRY(sr_list_all_names(read->source.targets.list[0], read->source.cluster_id,
                             before.last_full, before.last_incremental, &names, err));
    /* The loss of a rejected cluster covers its later backups too. */
    if (!names.has_later || item->has_retired_key) {
        return SR_OK;
    }
    if (sr_trust_excludes(&reader->trust, read->source.cluster_id)) {
        read->is_distrusted = true;
        return SR_OK;
    }
    /* The first read has the rows up to this index, so only later archives are downloaded. */
    if (before.index > read->source.skipped_index) {
        read->source.skipped_index = before.index;
    }
    read->is_known = false;
    read->stops_at_failure = true;
    sr_cluster_read_run(read);
    item->is_pending = true;
    sr_reader_reject_retired(reader); /* these may be the first backups of its cluster */
    take_rows(reader, item, &reader->later_rows);
    /* The operator has accepted the loss of a running cluster's later writes. Any other cluster was
     * thought to be down, so its new writes fail the command, whose next run lists them. The
     * revisions are comparable only if the first read has succeeded, or has found no full backup.
     * Otherwise these backups are an accepted loss already. */
    bool was_known = before.digest_count > 0 || before.last_full == 0;
    if (read->fetched.revision > before.revision && was_known &&
        read->source.cluster_id != running_cluster_id) {
        return sr_err_set(err, SR_REJECTED, "%s has meanwhile received later writes",
                          item->target->settings.url);
    }
    return SR_OK;
}

int sr_takeover_reader_read_again(struct sr_takeover_reader *reader, uint64_t running_cluster_id,
                                  struct sr_err *err)
{
    sr_check(reader->parent.standby == NULL); /* a promotion has closed its connections */
    for (struct sr_reader_item *item = reader->items; item != NULL; item = item->next) {
        if (!item->is_abandoned) {
            SR_TRY(read_item_again(reader, item, running_cluster_id, err));
        }
    }
    sr_reader_compare_ends(reader);
    if (reader->dispute.status != SR_OK) {
        *err = reader->dispute;
        return err->status;
    }
    /* A target that only this policy names has been neither read nor announced at. */
    struct sr_control_stamp policy = sr_control_policy_stamp(sr_buf_bytes(&reader->later_rows));
    if (sr_control_stamp_compare(policy, reader->policy_stamp) > 0) {
        return sr_err_set(err, SR_REJECTED,
                          "the old cluster has meanwhile changed its policy, which may name "
                          "further targets");
    }
    return SR_OK;
}

void sr_takeover_reader_close(struct sr_takeover_reader *reader)
{
    while (reader->items != NULL) {
        struct sr_reader_item *item = reader->items;
        reader->items = item->next;
        sr_cluster_read_close(&item->read);
        sr_buf_wipe(&item->rows);
        sr_buf_wipe(&item->erasures);
        sr_free(item);
    }
    for (size_t i = 0; i < reader->target_count; i++) {
        sr_visit_disconnect(reader->targets[i]);
        sr_free(reader->targets[i]);
    }
    for (size_t i = 0; i < SR_LATER_POLICIES_MAX; i++) {
        sr_policy_close(&reader->later_policies[i]);
    }
    sr_free(reader->clusters);
    sr_buf_wipe(&reader->rows);
    sr_buf_wipe(&reader->later_rows);
    *reader = (struct sr_takeover_reader){0};
}
