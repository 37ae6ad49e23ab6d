/* SPDX-License-Identifier: Apache-2.0
 *
 * Plans, signs, and announces the takeover of `takeover restore` and `takeover recover` (decision
 * 0200).
 *
 * The new cluster gets its records from the source: the backups or the disks of a cluster that is
 * called the parent. That cluster, or a later one, may still exist. So the new one gets a higher
 * generation, which the operator signs with a takeover key, and announces it at every backup
 * target. An old node that reads the announcement stops for good. The steps are numbered as in
 * takeover.h:
 *
 * - 1 and 2: survey the targets, and read their control rows. Those are facts about access, such as
 *   users and legal holds, and must not roll back.
 * - 3 and 4: watch the heartbeats that a running cluster stores there, and list each loss.
 * - 5: sign the generation. The caller then builds the state.
 * - 6 to 8: announce it, read the targets again, and record what was read.
 *
 * Nothing is announced before the operator has accepted every loss. That consent is a digest of
 * their texts, so a text must be the same in the next run, and whatever varies goes into its
 * detail. Steps 1 and 2 are in takeover_survey.c.
 */
#include "cli/offline/takeover.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/rfc3339.h"
#include "cli/offline/takeover_patterns.h"
#include "cli/util/output.h"
#include "cli/util/progress.h"
#include "proto/message.h"
#include "storage/backup/takeover/takeover_key.h"
#include "storage/encryption/aead.h"
#include "storage/state/cluster/cluster.h"

#define FORGED_HEARTBEATS                                                                          \
    "If it is down, its heartbeats are forged: revoke all other write access to %s"

const struct command_option takeover_options[] = {
    OPTION("--rehearsal", "create a cluster that stops no other, never writes to a target, and "
                          "measures its RTO and RPO"),
    OPTION(
        "--takeover-key FILE",
        "a private key that cluster.takeover_keys lists, by default a recovery key; it makes the "
        "old nodes stop, and decrypts later backups. Stopping a running cluster needs two keys",
        /* One signature is reserved for the recovery key of a restore. */
        .max_count = SR_TAKEOVER_SIGNATURES_MAX - 1),
    OPTION("--distrust CLUSTER",
           "take no changes of access from the backups of this cluster, beyond the state that is "
           "restored or recovered; review them later with `strongroom takeover merge`",
           .max_count = SR_DISTRUSTED_MAX),
    ACCEPT_OPTION,
    {0}};

/* ---- Options ---- */

static bool is_same_key(const struct sr_recovery_private *a, const struct sr_recovery_private *b)
{
    return memcmp(a->public_half.signing_key, b->public_half.signing_key, SR_SIGNING_BYTES) == 0;
}

static bool has_key(const struct takeover *takeover, const struct sr_recovery_private *key)
{
    for (size_t i = 0; i < takeover->reader.trust.key_count; i++) {
        if (is_same_key(takeover->reader.trust.keys[i], key)) {
            return true;
        }
    }
    return false;
}

static int read_distrusted(struct takeover *takeover, const struct command_context *ctx,
                           struct sr_err *err)
{
    const char *text = NULL;
    for (size_t i = 0; (text = option_at(ctx, "--distrust", i)) != NULL; i++) {
        int64_t id = 0;
        if (!text_to_id(text, &id) || id == 0) {
            return sr_err_set(err, SR_INVALID, "--distrust %s: must be up to 16 hexadecimal digits",
                              text);
        }
        takeover->reader.trust.distrusted[takeover->reader.trust.distrusted_count++] = (uint64_t)id;
    }
    return SR_OK;
}

int takeover_read_options(struct takeover *takeover, const struct command_context *ctx,
                          const struct sr_recovery_private *recovery_key, struct sr_err *err)
{
    sr_check(takeover->reader.trust.key_count == 0 && takeover->reader.trust.distrusted_count == 0);
    const char *path = NULL;
    SR_TRY(read_distrusted(takeover, ctx, err));
    if (recovery_key != NULL) {
        takeover->reader.trust.keys[takeover->reader.trust.key_count++] = recovery_key;
        takeover->reader.trust.is_first_key_implied = true;
    }
    for (size_t i = 0; (path = option_at(ctx, "--takeover-key", i)) != NULL; i++) {
        struct sr_recovery_private *key = NULL;
        SR_TRY(sr_recovery_private_read(path, &key, err));
        if (recovery_key != NULL && is_same_key(recovery_key, key)) {
            takeover->reader.trust.is_first_key_implied = false;
        }
        if (has_key(takeover, key)) { /* a copy of a key is not a second one */
            sr_recovery_private_free(key);
        } else {
            takeover->owned_keys[takeover->reader.trust.key_count] = key;
            takeover->reader.trust.keys[takeover->reader.trust.key_count++] = key;
        }
    }
    return SR_OK;
}

static size_t count_listed_keys(const struct takeover *takeover,
                                const struct sr_takeover_keys *listed)
{
    size_t count = 0;
    for (size_t i = 0; i < takeover->reader.trust.key_count; i++) {
        count += sr_takeover_keys_include(listed,
                                          takeover->reader.trust.keys[i]->public_half.signing_key);
    }
    return count;
}

/* ---- The plan ---- */

static void list_later_backups(struct takeover *takeover, const struct takeover_target *target,
                               const struct takeover_parent *parent)
{
    const char *url = target->read->settings.url;
    char detail[96];
    if (takeover->running_cluster_id == 0) {
        losses_list(&takeover->losses,
                    SR_LOSS(LATER_BACKUPS, NULL, url, target->read->newest_revision));
    } else if (takeover->running_cluster_id != parent->generation.cluster_id ||
               !takeover->targets[0].read->is_source || !takeover->targets[0].is_live) {
        /* While a cluster runs, the revision advances, so it is only in the detail. If the running
         * parent also uses the source, either target can be ahead at any moment, and even the loss
         * would come and go. It is then omitted, because that of the running cluster covers it. */
        (void)snprintf(detail, sizeof(detail),
                       "to keep them, up to revision %" PRId64 ", restore from that target",
                       target->read->newest_revision);
        losses_list(&takeover->losses, SR_LOSS(ADVANCING_BACKUPS, detail, url));
    }
}

static void list_target_losses(struct takeover *takeover, const struct takeover_target *target,
                               const struct takeover_parent *parent)
{
    struct losses *losses = &takeover->losses;
    const char *url = target->read->settings.url;
    /* A cluster pauses its heartbeats if it cannot delete old ones, and a malformed heartbeat has
     * no timeout either. Silence then shows nothing. */
    if (target->heartbeat.cluster_id != 0 && target->heartbeat.timeout_ms == 0) {
        losses_list(losses, SR_LOSS(PAUSED_HEARTBEATS, target->heartbeat.text, url));
    }
    if (target->read->newest_revision > parent->revision) {
        list_later_backups(takeover, target, parent);
    }
}

/* Returns the keys that the cluster @cluster_id accepts. Each node verifies a takeover with its own
 * policy, which the last heartbeat shows, unless the source is later still. @policy is the
 * parent's, or stands in for it. */
static struct sr_takeover_keys accepted_keys(const struct takeover *takeover, uint64_t cluster_id,
                                             const struct takeover_parent *parent,
                                             const struct sr_policy *policy)
{
    const struct takeover_cluster *cluster =
        takeover_clusters_find(&takeover->clusters, cluster_id);
    bool has_source = cluster_id == parent->generation.cluster_id && parent->policy != NULL;
    if (cluster == NULL || cluster->heartbeat.takeover_keys.count == 0 ||
        (has_source && parent->policy_ms > cluster->heartbeat.time_ms)) {
        return sr_takeover_keys_of(policy);
    }
    return cluster->heartbeat.takeover_keys;
}

static void list_missing_key(struct takeover *takeover, const Strongroom__Generation *generation,
                             const struct takeover_parent *parent, const struct sr_policy *policy)
{
    struct sr_takeover_keys listed =
        accepted_keys(takeover, generation->cluster_id, parent, policy);
    char text[SR_GENERATION_TEXT_BYTES];
    /* No key could stop that cluster, so the operator could not remove this loss. It is only a
     * warning. */
    if (listed.count == 0) {
        output_warning("the old cluster has no takeover key, so its nodes serve again if they "
                       "return: wipe them");
    } else if (count_listed_keys(takeover, &listed) == 0) {
        losses_list(&takeover->losses,
                    SR_LOSS(NO_TAKEOVER_KEY, NULL, sr_generation_text(generation, text)));
    }
}

/* Lists a cluster that has served since the parent was created. The time of its last heartbeat
 * makes an old consent invalid if the cluster has run again. While a cluster is running, the time
 * is omitted, because the digest would never match. */
static void list_rival(struct takeover *takeover, const struct takeover_cluster *rival)
{
    char text[SR_GENERATION_TEXT_BYTES];
    char when[SR_RFC3339_CHARS];
    char detail[96];
    bool has_time = rival->heartbeat.time_ms != 0 && takeover->running_cluster_id == 0;
    (void)snprintf(detail, sizeof(detail),
                   "to keep them, use its disks, or its backups with --cluster %016" PRIx64,
                   rival->generation.cluster_id);
    losses_list(&takeover->losses,
                SR_LOSS(LATER_CLUSTER, detail, sr_generation_text(&rival->generation, text),
                        has_time ? ", until " : "",
                        has_time ? sr_rfc3339_text(rival->heartbeat.time_ms, when) : ""));
}

/* Any writer of a target can forge heartbeats that list keys of its own choice. So two keys of
 * @policy, or of a later one, are always enough. */
static bool has_two_policy_keys(const struct takeover *takeover, const struct sr_policy *policy)
{
    struct sr_takeover_keys listed = sr_takeover_keys_of(policy);
    bool has_two = count_listed_keys(takeover, &listed) >= 2;
    for (size_t i = 0; i < takeover->reader.later_policy_count && !has_two; i++) {
        listed = sr_takeover_keys_of(&takeover->reader.later_policies[i]);
        has_two = count_listed_keys(takeover, &listed) >= 2;
    }
    return has_two;
}

/* A running cluster is probably production, and the command may be an exercise that lacks
 * --rehearsal. So stopping it takes two keys, as well as consent. SR_REJECTED: there are fewer. */
static int list_running_cluster(struct takeover *takeover, const struct takeover_target *live,
                                const struct takeover_parent *parent,
                                const struct sr_policy *policy, struct sr_err *err)
{
    const struct sr_heartbeat *heartbeat = &live->heartbeat;
    struct sr_takeover_keys listed = accepted_keys(takeover, heartbeat->cluster_id, parent, policy);
    char detail[2 * SR_HEARTBEAT_TEXT_BYTES];
    if (count_listed_keys(takeover, &listed) < 2 && !has_two_policy_keys(takeover, policy)) {
        return sr_err_set(
            err, SR_REJECTED,
            "%s is running. For an exercise, use --rehearsal. To replace it, stop "
            "its nodes, or sign with two takeover keys (--takeover-key). " FORGED_HEARTBEATS,
            heartbeat->text, takeover_target_heartbeats_url(live));
    }
    takeover->running_cluster_id = heartbeat->cluster_id;
    (void)snprintf(detail, sizeof(detail),
                   "%s has backed up revision %" PRId64 "; the source ends at %" PRId64,
                   heartbeat->text, heartbeat->backed_up_revision, parent->revision);
    losses_list(&takeover->losses, SR_LOSS(RUNNING, detail, heartbeat->cluster_id));
    return SR_OK;
}

static int list_losses(struct takeover *takeover, const struct takeover_parent *parent,
                       const struct sr_policy *policy, struct sr_err *err)
{
    const struct takeover_target *live = takeover_watch_finish(&takeover->watch);
    if (live != NULL) {
        SR_TRY(list_running_cluster(takeover, live, parent, policy, err));
    }
    /* The survey has listed these already, but a target may have failed during the watch. */
    sr_takeover_reader_list_losses(&takeover->reader, losses_receive, &takeover->losses);
    for (size_t i = 0; i < takeover->reader.target_count; i++) {
        list_target_losses(takeover, &takeover->targets[i], parent);
    }
    takeover_list_other_histories(takeover, parent);
    takeover_list_pattern_conflicts(&takeover->losses, policy,
                                    sr_buf_bytes(&takeover->reader.rows));
    list_missing_key(takeover, &parent->generation, parent, policy);
    for (size_t i = 0; i < takeover->clusters.count; i++) {
        const struct takeover_cluster *cluster = &takeover->clusters.list[i];
        if (takeover_cluster_is_rival(cluster, &parent->generation)) {
            list_rival(takeover, cluster);
            list_missing_key(takeover, &cluster->generation, parent, policy);
        }
    }
    return SR_OK;
}

static bool is_abandoned(const struct takeover *takeover, uint64_t cluster_id)
{
    for (size_t i = 0; i < takeover->abandoned_count; i++) {
        if (takeover->abandoned_clusters[i] == cluster_id) {
            return true;
        }
    }
    return false;
}

/* An erasure must wait for the wipe of each cluster that was created after the parent. One that has
 * never served counts too, because its data directory has the subject keys. */
static void list_abandoned_clusters(struct takeover *takeover, const struct takeover_parent *parent)
{
    if (parent->superseded_by.number != 0) {
        takeover_clusters_add(&takeover->clusters,
                              &(struct takeover_cluster){.generation = parent->superseded_by});
    }
    for (size_t i = 0; i < takeover->clusters.count; i++) {
        const struct takeover_cluster *cluster = &takeover->clusters.list[i];
        uint64_t cluster_id = cluster->generation.cluster_id;
        if (!takeover_cluster_is_later(cluster, &parent->generation) ||
            is_abandoned(takeover, cluster_id)) {
            continue;
        }
        if (takeover->abandoned_count == SR_ABANDONED_CLUSTERS_MAX) {
            losses_list(&takeover->losses, SR_LOSS(TOO_MANY_CLUSTERS, NULL));
            return;
        }
        takeover->abandoned_clusters[takeover->abandoned_count++] = cluster_id;
    }
}

static void add_if_space(struct takeover *takeover, uint64_t cluster_id)
{
    if (takeover->abandoned_count < SR_ABANDONED_CLUSTERS_MAX &&
        !is_abandoned(takeover, cluster_id)) {
        takeover->abandoned_clusters[takeover->abandoned_count++] = cluster_id;
    }
}

static void list_predecessors(struct takeover *takeover, struct sr_store *store)
{
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(store);
    for (size_t i = 0; i < membership->n_abandoned_clusters; i++) {
        add_if_space(takeover, membership->abandoned_clusters[i]);
    }
    for (size_t i = 0; membership->lineage != NULL && i < membership->lineage->n_promotions; i++) {
        add_if_space(takeover, membership->lineage->promotions[i]->from_cluster_id);
    }
}

/* Lists the superseded clusters that the parent's erasure state does not name (decision 0506). */
static void list_earlier_clusters(struct takeover *takeover, const struct takeover_parent *parent)
{
    /* The state of a promoted cluster still has the ID of the one that it was promoted from. */
    add_if_space(takeover, parent->generation.cluster_id);
    /* Without a subject pattern, there is no such state. The disks of all earlier clusters have the
     * records, so a later pattern must find them. */
    if (parent->policy != NULL && parent->policy->erasure.subjects_count > 0) {
        return;
    }
    add_if_space(takeover, parent->generation.store_id);
    if (parent->store != NULL) {
        list_predecessors(takeover, parent->store);
    }
    /* A backup does not name a cluster that was abandoned before it had made one. The announced
     * clusters come last, so that forged names displace no others. */
    for (size_t i = 0; i < takeover->clusters.count; i++) {
        add_if_space(takeover, takeover->clusters.list[i].generation.cluster_id);
    }
}

void takeover_start_watch(struct takeover *takeover, const struct takeover_parent *parent)
{
    takeover->watch.targets = takeover->targets;
    takeover->watch.target_count = takeover->reader.target_count;
    takeover->watch.store_id = parent->generation.store_id;
    takeover_watch_start(&takeover->watch);
}

static int get_consent(struct takeover *takeover, const char *accepted, struct sr_err *err)
{
    if (!takeover->defers_consent) {
        return losses_get_consent(&takeover->losses, accepted, err);
    }
    /* A restore can find further losses while it builds the state, and --accept may cover those. So
     * its digest is checked later. */
    if (!takeover->expects_losses) {
        return losses_get_early_consent(&takeover->losses, accepted, err);
    }
    if (takeover->losses.count > 0 && accepted == NULL) {
        output_result(
            NULL, "some records may have no key, so the database is built before the consent\n");
    }
    return SR_OK;
}

int takeover_plan(struct takeover *takeover, const struct command_context *ctx,
                  const struct sr_config *config, const struct takeover_parent *parent,
                  struct sr_err *err)
{
    sr_check(takeover->generation == NULL);
    sr_check(takeover->watch.targets != NULL); /* without a watch, every cluster would seem down */
    const struct sr_policy *policy = parent->policy != NULL ? parent->policy : &config->policy;
    Strongroom__Generation generation = parent->generation;
    char text[SR_GENERATION_TEXT_BYTES];
    const char *accepted = option_text(ctx, "--accept", NULL);
    /* A run that has a loss, and cannot get consent, leaves the wait to the one with --accept. */
    bool is_paused = !consent_is_possible(accepted) && takeover_watch_pause(&takeover->watch);
    SR_TRY(list_losses(takeover, parent, policy, err));
    if (is_paused && takeover->losses.count == 0) {
        takeover_watch_resume(&takeover->watch);
        SR_TRY(list_losses(takeover, parent, policy, err));
    } else if (is_paused) {
        fprintf(stderr,
                "stopped watching; the run with --accept makes sure that no cluster is running\n");
    }
    list_abandoned_clusters(takeover, parent);
    list_earlier_clusters(takeover, parent);
    SR_TRY(get_consent(takeover, accepted, err));
    takeover->shown_revision = takeover_shown_revision(takeover, parent);

    /* The number is rounded up to the next multiple of 100, whereas a promotion adds only 1. So
     * this cluster also supersedes a later promotion of the old standbys, which it may have no CA
     * to verify (decision 0212). */
    generation.number = sr_generation_restored_number(takeover->highest_number);
    generation.start_ms = sr_clock_wall_ms();
    generation.cluster_id = sr_random_id();
    output_result(json_pack("{ss so sI}", "type", "generation", "cluster",
                            sr_json_id(generation.cluster_id), "number",
                            (json_int_t)generation.number),
                  "  takes over   as %s\n", sr_generation_text(&generation, text));
    /* The new cluster's first signing key is made here, so that the operator's signature covers it.
     * A later takeover could otherwise not distinguish that cluster's backups from forged ones. */
    SR_TRY(sr_backup_secret_generate(&takeover->backup_secret, err));
    return sr_generation_sign(&generation, takeover->backup_secret->public_key,
                              takeover->reader.trust.keys, takeover->reader.trust.key_count,
                              &takeover->generation, err);
}

/* ---- The announcement ---- */

static int error_of(const struct takeover_target *target, struct sr_err *err)
{
    if (takeover_target_is_usable(target)) {
        return SR_OK;
    }
    *err = target->read->err;
    return sr_err_prefix(err, "announce the new cluster");
}

/* Building the directory can take hours, so the plan may be out of date. The command fails if a
 * target has become unusable or has a new announcement, or if a cluster is running although the
 * plan found none. Its next run makes a new plan. Backups that have arrived meanwhile are read
 * after the announcement. */
static int announce(struct takeover *takeover, struct sr_err *err)
{
    uint64_t store_id = takeover->generation->generation->store_id;
    struct takeover_target *usable[SR_READER_TARGETS_MAX];
    size_t count = 0;
    /* The operator has accepted the loss of the targets that are unusable by now. The list is made
     * before they are read again, so that a new failure is an error, and is not skipped. */
    for (size_t i = 0; i < takeover->reader.target_count; i++) {
        usable[count] = &takeover->targets[i];
        count += takeover_target_is_usable(usable[count]);
    }
    const struct takeover_target *live = takeover_watch_again(&takeover->watch);
    /* A cluster has come back during the build, and the operator has not consented to stopping
     * it. */
    if (live != NULL && takeover->running_cluster_id == 0) {
        return sr_err_set(err, SR_REJECTED, "%s has meanwhile started. " FORGED_HEARTBEATS,
                          live->heartbeat.text, takeover_target_heartbeats_url(live));
    }
    /* An announcement cannot be withdrawn, so all targets are checked before the first is
     * written. */
    for (size_t i = 0; i < count; i++) {
        takeover_target_check_unchanged(usable[i], store_id);
        SR_TRY(error_of(usable[i], err));
    }
    /* Without a key, the announcement would stop nothing. */
    for (size_t i = 0; i < count && takeover->reader.trust.key_count > 0; i++) {
        /* An empty target may be a mount point without its disk. An announcement there would make
         * the new cluster use that directory as if it were the target (decision 0210). */
        if (sr_reader_target_is_empty(usable[i]->read)) {
            continue;
        }
        takeover_target_announce(usable[i], takeover->generation,
                                 takeover->reader.trust.keys[0]->signing_seed);
        SR_TRY(error_of(usable[i], err));
    }
    return SR_OK;
}

/* Step 7. An error here leaves the announcement in place, so the old cluster still stops. The
 * operator runs the command again, whose new plan includes what has arrived. */
static int read_again(struct takeover *takeover, struct sr_err *err)
{
    progress_show("reading the targets again");
    int status =
        sr_takeover_reader_read_again(&takeover->reader, takeover->running_cluster_id, err);
    progress_clear();
    SR_TRY(status);
    sr_takeover_reader_list_losses(&takeover->reader, losses_receive, &takeover->losses);
    if (takeover->losses.count > takeover->losses.accepted_count) {
        return sr_err_set(err, SR_REJECTED, "there is a further loss, which is listed above");
    }
    return SR_OK;
}

/* Step 8. */
static void list_inherited(struct takeover *takeover, const struct sr_create_history *created)
{
    struct sr_inherited *inherited = &takeover->inherited;
    struct sr_reader_history history = {
        .store = created->store, .revision = created->revision, .commit_ms = created->commit_ms};
    sr_takeover_reader_list_inherited(&takeover->reader, &history, inherited);
    /* Another target may have the only keys of the subjects that this cluster has lost. */
    for (size_t i = 0; takeover->may_lack_keys && i < inherited->count; i++) {
        inherited->list[i]->has_records = false;
    }
}

static int announce_and_read(void *arg, const struct sr_create_history *history,
                             struct sr_create_inheritance *ret, struct sr_err *err)
{
    struct takeover *takeover = arg;
    sr_check(takeover->losses.accepted_count == takeover->losses.count);
    /* The order matters. The old cluster stores a change of access, then looks for an announcement,
     * and reports success only if it finds none. So either it sees this one, or the second read
     * sees its change (decision 0204). */
    SR_TRY(announce(takeover, err));
    SR_TRY_PREFIX(read_again(takeover, err), err, "after the announcement");
    list_inherited(takeover, history);
    *ret = (struct sr_create_inheritance){.later_rows = sr_buf_bytes(&takeover->reader.later_rows),
                                          .inherited = &takeover->inherited,
                                          .has_missed_sources = takeover->has_missed_sources ||
                                                                takeover->losses.blocks_erasures,
                                          .backup = takeover->backup};
    return SR_OK;
}

struct sr_create_takeover takeover_for_create(struct takeover *takeover)
{
    /* A rehearsal has signed nothing, and announces nothing. */
    if (takeover->generation == NULL) {
        return (struct sr_create_takeover){0};
    }
    return (struct sr_create_takeover){.generation = takeover->generation,
                                       .backup_secret = takeover->backup_secret,
                                       .abandoned_clusters = takeover->abandoned_clusters,
                                       .abandoned_count = takeover->abandoned_count,
                                       .shown_revision = takeover->shown_revision,
                                       .announce = announce_and_read,
                                       .arg = takeover};
}

void takeover_close(struct takeover *takeover)
{
    takeover_watch_close(&takeover->watch);
    for (size_t i = 0; i < takeover->reader.target_count; i++) {
        takeover_target_close(&takeover->targets[i]);
    }
    for (size_t i = 0; i < takeover->reader.trust.key_count; i++) {
        sr_recovery_private_free(takeover->owned_keys[i]);
    }
    sr_message_free(takeover->generation);
    sr_backup_secret_free(takeover->backup_secret);
    sr_takeover_reader_close(&takeover->reader);
    takeover_clusters_close(&takeover->clusters);
    sr_buf_wipe(&takeover->disk_rows);
    losses_close(&takeover->losses);
}
