/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads one target for a takeover. Each target has its own thread, so that the timeouts of lost
 * targets overlap, and so that a promotion can cancel one that misses its deadline.
 *
 * The first visit reads the announcements, which show the later clusters, and the parent's backups.
 * A further one reads the backups of the clusters that any target has announced meanwhile.
 *
 * A visit only records facts, in its own target and items. reader_results.c derives the losses.
 */
#include "storage/backup/takeover/reader_visit.h"

#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/thread.h"
#include "storage/backup/takeover/heartbeat.h"
#include "storage/state/backup/backups.h"

/* A promoted cluster serves only after the targets are read, and one that was lost with its region
 * never responds. So the first listings have a short deadline. A target that has responded to them
 * gets more time, for its downloads. */
#define LIST_TIMEOUT_MS  5000
#define TOTAL_TIMEOUT_MS 30000
/* The heartbeats can be at another location, whose outage must not delay a failover for long. */
#define HEARTBEAT_TIMEOUT_MS 3000
#define POLL_MS              5

/* One finding is enough, because the loss and its remedy concern the whole target. But a search
 * that is merely unsupported must not mask it. */
void sr_visit_note_markers(struct sr_reader_target *target, const struct sr_err *markers)
{
    int known = target->markers.status;
    if (markers->status != SR_OK && (known == SR_OK || sr_delete_markers_are_unsupported(known))) {
        target->markers = *markers;
    }
}

/* ---- Announcements ---- */

/* The name has only the generation. The content shows whether a restore or a recovery led to it. */
static int read_announcement(struct sr_reader_target *target, struct sr_later_cluster *cluster,
                             struct sr_err *err)
{
    const struct sr_takeover_reader *reader = target->reader;
    SR_AUTO(sr_announcement_close) struct sr_announcement announcement = {0};
    SR_TRY(sr_announcement_read(target->connections[0], &cluster->generation, &announcement, err));
    const Strongroom__SignedGeneration *restored = announcement.body->lineage->restored;
    /* The key of a restore before the parent may have been retired. */
    if (restored == NULL ||
        !sr_generation_is_higher(restored->generation, &reader->parent.generation)) {
        return SR_OK;
    }
    /* This needs no signature, because a lagging standby may not know the key that has signed. */
    target->announces_restore = true;
    const uint8_t *signer =
        sr_trust_announced_signer(&reader->trust, reader->parent.policy, &announcement);
    if (signer != NULL) {
        cluster->has_signer = true;
        memcpy(cluster->signer, signer, SR_SIGNING_BYTES);
        cluster->signatures = sr_trust_signatures_of(&reader->trust, restored);
    }
    return SR_OK;
}

/* The number comes from all names, because the list keeps only the highest, which can be forged. */
static int list_announcements(struct sr_reader_target *target, struct sr_err *err)
{
    const Strongroom__Generation *parent = &target->reader->parent.generation;
    return sr_announcements_list_and_raise(target->connections[0], parent->store_id,
                                           &target->announced, &target->highest_number, err);
}

static int read_announcements(struct sr_reader_target *target, struct sr_err *err)
{
    const struct sr_reader_parent *parent = &target->reader->parent;
    SR_TRY(list_announcements(target, err));
    for (size_t i = 0; i < target->announced.count; i++) {
        if (!sr_generation_is_higher(&target->announced.list[i], &parent->generation)) {
            continue;
        }
        struct sr_later_cluster *cluster = &target->later[target->later_count++];
        cluster->generation = target->announced.list[i];
        int status = read_announcement(target, cluster, err);
        /* A command goes on to that cluster's backups, which are a loss if no target has shown
         * their signer. A promotion has only this evidence. But a corrupt announcement stops no
         * cluster, so it is no loss either. */
        if (parent->standby != NULL && status != SR_CORRUPT && !target->announces_restore) {
            SR_TRY(status);
        }
    }
    if (sr_delete_markers_find_announcement(target->connections[0], &parent->generation,
                                            &target->highest_number, err) != SR_OK) {
        sr_visit_note_markers(target, err);
    }
    return SR_OK;
}

/* ---- Backups ---- */

static struct sr_reader_item *parent_item_of(const struct sr_reader_target *target)
{
    struct sr_reader_item *item = target->reader->items;
    while (item != NULL && (item->target != target || !item->is_of_parent)) {
        item = item->next;
    }
    sr_check(item != NULL);
    return item;
}

static uint64_t larger(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

static int read_heartbeat(struct sr_reader_target *target, const Strongroom__Generation *generation,
                          struct sr_heartbeat *ret, struct sr_err *err)
{
    target->heartbeat_deadline_ms = sr_clock_monotonic_ms() + HEARTBEAT_TIMEOUT_MS;
    int status = sr_heartbeat_read_last(target->keys, generation, ret, err);
    target->heartbeat_deadline_ms = 0;
    return status;
}

/* Deleting the last backups leaves no gap, so only the cluster's last heartbeat shows that there
 * were more. */
static int check_end(struct sr_reader_target *target, struct sr_reader_item *item,
                     struct sr_err *err)
{
    const struct sr_fetched_backups *fetched = &item->read.fetched;
    Strongroom__Generation generation = target->reader->parent.generation;
    struct sr_heartbeat heartbeat;
    struct sr_newest_names names;
    if (!item->is_of_parent) {
        generation.cluster_id = item->read.source.cluster_id;
    }
    SR_TRY(read_heartbeat(target, &generation, &heartbeat, err));
    struct sr_backups_end end = {heartbeat.backed_up_revision, heartbeat.backed_up_index};
    if (sr_visit_has_reached(item, end)) {
        item->is_compared = end.revision != 0;
        return SR_OK;
    }
    /* A running cluster may have stored both a backup and a heartbeat since the read. */
    SR_TRY(sr_list_all_names(target->connections[0], item->read.source.cluster_id,
                             larger(fetched->last_full, fetched->known.last_full),
                             larger(fetched->last_incremental, fetched->known.last_incremental),
                             &names, err));
    if (!names.has_later) {
        item->missing = end;
    }
    item->is_compared = true;
    return SR_OK;
}

bool sr_visit_has_reached(const struct sr_reader_item *item, struct sr_backups_end end)
{
    const struct sr_reader_parent *parent = &item->target->reader->parent;
    const struct sr_fetched_backups *fetched = &item->read.fetched;
    return (fetched->revision >= end.revision && fetched->index >= end.index) ||
           (item->is_of_parent && parent->revision >= end.revision &&
            parent->reached_index >= end.index);
}

/* Returns whether every read has succeeded. */
static bool read_pending(struct sr_reader_target *target)
{
    bool is_complete = true;
    for (struct sr_reader_item *item = target->reader->items; item != NULL; item = item->next) {
        if (item->target == target && item->is_pending) {
            sr_cluster_read_run(&item->read);
            is_complete &= item->read.failure.status == SR_OK;
        }
        /* This includes the source of a restore, which was read before the visit. Backups that were
         * not read are a loss already. */
        if (item->target == target && !item->has_checked_end && !item->read.is_distrusted &&
            item->read.failure.status == SR_OK) {
            struct sr_err err = {0};
            item->has_checked_end = true;
            if (check_end(target, item, &err) != SR_OK) {
                target->end_err = err;
            }
        }
    }
    return is_complete;
}

/* ---- The first visit of a restore or a recovery ---- */

/* Sets the end of the parent's backups, which @read usually has. If it has verified none, this
 * makes a plan of its own, because the operator must still learn which writes are left behind.
 * Fails if they cannot even be listed. The takeover then continues without the target, whose second
 * read would fail it after the announcement. */
static int find_newest_revision(struct sr_reader_target *target, const struct sr_cluster_read *read,
                                struct sr_err *err)
{
    if (read->fetched.digest_count > 0) {
        target->newest_revision = read->fetched.revision;
        return SR_OK;
    }
    /* With salvage, a corrupt manifest does not hide the others. Even a failed plan reports what it
     * has found. */
    struct sr_restore_options options = {.cluster_id = read->source.cluster_id, .salvage = true};
    SR_AUTO_PTR(sr_plan_free) struct sr_plan *plan = NULL;
    int status = sr_plan_create_parallel(read->source.targets, &options, &plan, err);
    target->newest_revision = plan->newest_revision;
    /* Only its name shows the writes of a manifest that is corrupt, unreadable, or of a later
     * version. */
    for (size_t i = 0; plan->rejected + plan->unreadable > 0 && i < plan->cluster_count; i++) {
        if (plan->clusters[i].id == options.cluster_id) {
            target->newest_revision = plan->clusters[i].newest_revision;
        }
    }
    /* These statuses describe the backups, and not the access to the target. Missing or unusable
     * backups are no reason to skip the announcement, because an old cluster may still be running
     * and must see it. */
    bool is_of_content = status == SR_NOT_FOUND || status == SR_CORRUPT || status == SR_FORMAT ||
                         status == SR_REJECTED || status == SR_INVALID;
    return is_of_content ? SR_OK : status;
}

static int visit_for_command(struct sr_reader_target *target, struct sr_err *err)
{
    const struct sr_reader_hooks *hooks = target->reader->hooks;
    /* These come first, so that the command notices one that arrives while the rest is read. */
    SR_TRY(read_announcements(target, err));
    SR_TRY(hooks->inspect != NULL ? hooks->inspect(hooks->arg, target, err) : SR_OK);
    (void)read_pending(target);
    /* A restore has made a plan of its own source. */
    if (!target->is_source) {
        struct sr_reader_item *item = parent_item_of(target);
        int status = find_newest_revision(target, &item->read, err);
        item->is_abandoned = status != SR_OK;
        SR_TRY(status);
        target->has_nothing = target->announced.count == 0 && target->newest_revision == 0;
    }
    return SR_OK;
}

/* ---- The visit of a promotion ---- */

/* Returns what the catalog knows of this target's backups of @kind. For an unknown target, that is
 * an empty chain, so every backup there counts as later. */
static const Strongroom__BackupChain *chain_of(const struct sr_reader_target *target,
                                               enum sr_archive_kind kind)
{
    static const Strongroom__BackupChain none = STRONGROOM__BACKUP_CHAIN__INIT;
    const Strongroom__BackupCatalog *catalog = target->reader->parent.standby->catalog;
    const Strongroom__BackupChain *chain =
        target->catalog_name != NULL ? sr_backup_chain(catalog, target->catalog_name, kind) : NULL;
    return chain != NULL ? chain : &none;
}

/* A standby is usually ahead of all backups, and then nothing needs to be downloaded. */
static int compare_with_catalog(struct sr_reader_target *target, struct sr_err *err)
{
    const Strongroom__BackupChain *full = chain_of(target, SR_ARCHIVE_FULL);
    struct sr_cluster_read *read = &parent_item_of(target)->read;
    struct sr_newest_names names;
    /* A cluster stores its backups under another ID if those of another signer were there first. */
    if (full->prefix_id != 0) {
        read->source.cluster_id = full->prefix_id;
    }
    struct sr_known_backups known = {.cluster_id = read->source.cluster_id,
                                     .last_full = full->last_sequence,
                                     .last_incremental =
                                         chain_of(target, SR_ARCHIVE_INCREMENTAL)->last_sequence};
    SR_TRY(sr_list_newest_names(target->connections[0], known.cluster_id, known.last_full,
                                known.last_incremental, &names, err));
    read->is_known = !names.has_later;
    read->fetched.known = known;
    /* A standby that is seconds behind would otherwise read the manifests of five hours. */
    const Strongroom__BackupChain *last = chain_of(target, SR_ARCHIVE_INCREMENTAL);
    if (last->last_index <= read->source.skipped_index) {
        read->source.known = (struct sr_plan_known){.sequence = last->last_sequence,
                                                    .revision = last->until_revision,
                                                    .index = last->last_index};
    }
    /* A backup that the catalog lacks can be of the history that followed a rollback, whatever its
     * log index (decision 0522). There are few of those, so all are read. */
    uint64_t recorded_index = larger(full->last_index, last->last_index);
    if (recorded_index < read->source.skipped_index) {
        read->source.skipped_index = recorded_index;
    }
    target->has_nothing = names.full_count == 0;
    /* If the catalog has no full backup either, the target may just be new, and then has an
     * announcement. Otherwise it is another place than the one that the voters used. */
    if (target->has_nothing && known.last_full == 0) {
        SR_TRY(list_announcements(target, err));
        target->has_nothing = target->announced.count == 0;
    }
    return SR_OK;
}

/* The announcements come last, so that forged ones cannot use up the time for the rows. A running
 * standby stops when it reads that of a restore. But it may just have returned, or have crashed
 * after the decision, and the restore would then stop the promoted cluster. */
static int visit_for_promotion(struct sr_reader_target *target, struct sr_err *err)
{
    SR_TRY(compare_with_catalog(target, err));
    target->has_responded = true;
    bool has_loss = !read_pending(target) || target->has_nothing;
    return has_loss ? SR_OK : read_announcements(target, err);
}

/* ---- The thread ---- */

static void *visit_first(void *arg)
{
    struct sr_reader_target *target = arg;
    struct sr_err err = {0}; /* a call can leave a message here and still succeed */
    int status = target->reader->parent.standby != NULL ? visit_for_promotion(target, &err)
                                                        : visit_for_command(target, &err);
    target->is_readable = status == SR_OK;
    if (status != SR_OK) {
        target->err = err;
    }
    target->is_done = true;
    return NULL;
}

static void *visit_again(void *target)
{
    (void)read_pending(target);
    return NULL;
}

struct sr_targets sr_visit_connections(struct sr_reader_target *target)
{
    bool is_promotion = target->reader->parent.standby != NULL;
    return (struct sr_targets){target->connections,
                               is_promotion ? SR_PROMOTION_CONNECTIONS : SR_COMMAND_CONNECTIONS};
}

static int connect_all(struct sr_reader_target *target, struct sr_err *err)
{
    for (size_t i = 0; i < sr_visit_connections(target).count; i++) {
        SR_TRY(sr_takeover_open_target(target->settings, &target->connections[i], err));
    }
    return sr_takeover_open_target(
        target->keys_url != NULL ? sr_target_config_for_url(target->settings, target->keys_url)
                                 : target->settings,
        &target->keys, err);
}

void sr_visit_start(struct sr_reader_target *target)
{
    bool is_first = !target->is_visited;
    /* A promotion knows all of its clusters in advance. */
    sr_check(!target->has_thread && (is_first || target->reader->parent.standby == NULL));
    target->is_visited = true;
    target->started_ms = sr_clock_monotonic_ms();
    /* They are opened before the thread starts, so that they can be canceled without a lock. */
    struct sr_err err = {0};
    if (is_first && connect_all(target, &err) != SR_OK) {
        target->err = err;
        sr_visit_disconnect(target);
        return;
    }
    sr_check(sr_thread_start(&target->thread, "sr-takeover", is_first ? visit_first : visit_again,
                             target) == 0);
    target->has_thread = true;
}

static uint64_t timeout_ms(const struct sr_reader_target *target)
{
    return target->has_responded ? TOTAL_TIMEOUT_MS : LIST_TIMEOUT_MS;
}

/* A canceled request fails with SR_CLOSED. The operator is shown the real cause instead. */
static void name_timeout(const struct sr_reader_target *target, struct sr_err *err)
{
    if (err->status == SR_CLOSED) {
        (void)sr_err_set(err, SR_TIMEOUT, "timed out after %u s",
                         (unsigned)(timeout_ms(target) / 1000));
    }
}

/* Waits by polling, because the deadline moves when the first listing succeeds, and another thread
 * can set @stopping at any time. */
static void join_by_deadline(struct sr_reader_target *target, const atomic_bool *stopping)
{
    while (!target->is_done && sr_clock_monotonic_ms() < target->started_ms + timeout_ms(target) &&
           sr_clock_sleep(POLL_MS, stopping)) {
        uint64_t deadline_ms = target->heartbeat_deadline_ms;
        if (deadline_ms != 0 && sr_clock_monotonic_ms() > deadline_ms) {
            sr_target_cancel(target->keys);
        }
    }
    for (size_t i = 0; i < sr_visit_connections(target).count; i++) {
        sr_target_cancel(target->connections[i]);
    }
    sr_target_cancel(target->keys);
    pthread_join(target->thread, NULL);
    sr_visit_disconnect(target);
    name_timeout(target, &target->err);
    name_timeout(target, &target->markers);
    if (target->end_err.status == SR_CLOSED) {
        (void)sr_err_set(&target->end_err, SR_TIMEOUT, "the read of the heartbeats has timed out");
    }
    for (struct sr_reader_item *item = target->reader->items; item != NULL; item = item->next) {
        if (item->target == target) {
            name_timeout(target, &item->read.failure);
            name_timeout(target, &item->read.markers);
        }
    }
}

void sr_visit_finish(struct sr_reader_target *target)
{
    const struct sr_reader_standby *standby = target->reader->parent.standby;
    if (target->has_thread && standby != NULL) {
        join_by_deadline(target, standby->stopping);
    } else if (target->has_thread) {
        pthread_join(target->thread, NULL);
    }
    target->has_thread = false;
}

void sr_visit_disconnect(struct sr_reader_target *target)
{
    for (size_t i = 0; i < SR_PROMOTION_CONNECTIONS; i++) {
        sr_target_close(target->connections[i]);
        target->connections[i] = NULL;
    }
    sr_target_close(SR_TAKE(target->keys));
}
