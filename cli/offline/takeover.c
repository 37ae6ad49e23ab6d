/* SPDX-License-Identifier: Apache-2.0
 *
 * Plans, signs, and announces the takeover of `backup restore` and `cluster recover` (decision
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
 * detail. A target that is not read completely also sets has_missed_sources, which makes the new
 * cluster survey its targets before it erases anything.
 */
#include "cli/offline/takeover.h"

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/rfc3339.h"
#include "cli/offline/takeover_patterns.h"
#include "cli/util/output.h"
#include "cli/util/progress.h"
#include "node/config/backup.h"
#include "proto/message.h"
#include "storage/backup/takeover/takeover_key.h"
#include "storage/encryption/aead.h"
#include "storage/state/control/values.h"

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
           "restored or recovered; review them later with `strongroom access merge`",
           .max_count = TAKEOVER_DISTRUSTED_MAX),
    ACCEPT_OPTION,
    {0}};

/* ---- Options ---- */

static bool has_key(const struct takeover *takeover, const struct sr_recovery_private *key)
{
    for (size_t i = 0; i < takeover->key_count; i++) {
        if (memcmp(takeover->keys[i]->public_half.signing_key, key->public_half.signing_key,
                   SR_SIGNING_BYTES) == 0) {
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
        takeover->distrusted[takeover->distrusted_count++] = (uint64_t)id;
    }
    return SR_OK;
}

int takeover_read_options(struct takeover *takeover, const struct command_context *ctx,
                          const struct sr_recovery_private *recovery_key, struct sr_err *err)
{
    sr_check(takeover->key_count == 0 && takeover->distrusted_count == 0);
    const char *path = NULL;
    SR_TRY(read_distrusted(takeover, ctx, err));
    if (recovery_key != NULL) {
        takeover->keys[takeover->key_count++] = recovery_key;
    }
    for (size_t i = 0; (path = option_at(ctx, "--takeover-key", i)) != NULL; i++) {
        struct sr_recovery_private *key = NULL;
        SR_TRY(sr_recovery_private_read(path, &key, err));
        if (has_key(takeover, key)) { /* a copy of a key is not a second one */
            sr_recovery_private_free(key);
        } else {
            takeover->owned_keys[takeover->key_count] = key;
            takeover->keys[takeover->key_count++] = key;
        }
    }
    return SR_OK;
}

static size_t count_listed_keys(const struct takeover *takeover,
                                const struct sr_takeover_keys *listed)
{
    size_t count = 0;
    for (size_t i = 0; i < takeover->key_count; i++) {
        count += sr_takeover_keys_include(listed, takeover->keys[i]->public_half.signing_key);
    }
    return count;
}

/* ---- Targets ---- */

void takeover_add_source(struct takeover *takeover, struct sr_target_config settings,
                         const char *keys_url)
{
    sr_check(takeover->target_count == 0); /* the plan looks for the source in targets[0] */
    takeover->targets[takeover->target_count++] =
        (struct takeover_target){.settings = settings, .keys_url = keys_url, .is_source = true};
}

/* Adds the targets of @policy. @is_of_cluster: a cluster has really had that policy, so its targets
 * should not be empty. A target that is known already keeps its settings, which may have
 * credentials from the command line. But only a policy knows for certain where the heartbeats are:
 * at keys_url, with the subject keys. */
static void add_targets(struct takeover *takeover, const struct sr_config *config,
                        const struct sr_policy *policy, bool is_of_cluster)
{
    SR_AUTO_PTR(sr_free)
    struct sr_config_backup *backup = sr_config_backup_with_access(
        policy->backup, config->target_access, config->target_access_count);
    for (unsigned i = 0; backup != NULL && i < backup->targets_count; i++) {
        struct sr_target_config settings = backup->targets[i].settings;
        size_t at = 0;
        while (at < takeover->target_count &&
               !sr_target_same_location(&takeover->targets[at].settings, &settings)) {
            at++;
        }
        if (at == takeover->target_count) {
            takeover->targets[takeover->target_count++].settings = settings;
        }
        /* The announcement gets the object lock of the last policy, so that an attacker cannot
         * delete it. It is written over a new connection, so this can still change after the
         * survey, which has already opened keys_url. */
        takeover->targets[at].lock_mode = backup->targets[i].settings.object_lock_mode;
        takeover->targets[at].lock_days = backup->targets[i].object_lock_days;
        if (takeover->targets[at].keys == NULL) { /* it has not been surveyed yet */
            takeover->targets[at].keys_url = backup->targets[i].subject_keys_url;
        }
        takeover->targets[at].is_in_policy |= is_of_cluster;
    }
    if (is_of_cluster) {
        /* The new cluster records these targets as used, so that an unmounted one does not pass for
         * a new one. */
        takeover->backup = policy->backup;
    }
}

static bool has_endpoint(const struct sr_target_config *settings, enum sr_cloud cloud,
                         const char *endpoint)
{
    return sr_target_cloud(settings->url) == cloud && settings->endpoint != NULL &&
           sr_target_same_url(settings->endpoint, endpoint);
}

/* Any writer of the source can forge a backup whose policy names its own server. A request for
 * Azure or Cloud Storage would give that server a reusable token, before the operator has compared
 * the fingerprint. S3 requests carry only a signature. @url may be NULL. */
static bool may_contact(const struct takeover *takeover, const struct sr_config *config,
                        const char *url, const char *endpoint)
{
    enum sr_cloud cloud = url != NULL ? sr_target_cloud(url) : SR_CLOUD_NONE;
    if (!takeover->has_unverified_policy || endpoint == NULL || cloud == SR_CLOUD_NONE ||
        cloud == SR_CLOUD_AWS) {
        return true;
    }
    const struct sr_config_backup *backup = config->policy.backup;
    bool is_named = has_endpoint(&takeover->targets[0].settings, cloud, endpoint); /* the source */
    for (unsigned i = 0; backup != NULL && i < backup->targets_count; i++) {
        is_named |= has_endpoint(&backup->targets[i].settings, cloud, endpoint);
    }
    return is_named;
}

/* A restore falls back on these locations if its own archives or subject keys are corrupt. The
 * source's backups are the ones that have failed then. Its key location is included, because the
 * policy may name another than the command line did. */
void takeover_list_locations(const struct takeover *takeover, struct takeover_locations *ret)
{
    *ret = (struct takeover_locations){0};
    for (size_t i = 0; i < takeover->target_count; i++) {
        const struct takeover_target *target = &takeover->targets[i];
        if (target->is_readable) {
            ret->keys[ret->keys_count++] = target->keys;
        }
        if (target->is_readable && !target->is_source) {
            ret->backups[ret->backups_count++] = target->backups;
        }
    }
}

/* ---- The plan ---- */

static void list_later_backups(struct takeover *takeover, const struct takeover_target *target,
                               const struct takeover_parent *parent)
{
    const char *url = target->settings.url;
    char detail[96];
    if (takeover->running_cluster_id == 0) {
        losses_add(&takeover->losses, "to keep them, restore from that target",
                   "%s has later backups, up to revision %" PRId64
                   ": their writes are not included",
                   url, target->newest_revision);
    } else if (takeover->running_cluster_id != parent->generation.cluster_id ||
               !takeover->targets[0].is_source || !takeover->targets[0].is_live) {
        /* While a cluster runs, the revision advances, so it is only in the detail. If the running
         * parent also uses the source, either target can be ahead at any moment, and even the loss
         * would come and go. It is then omitted, because that of the running cluster covers it. */
        (void)snprintf(detail, sizeof(detail),
                       "to keep them, up to revision %" PRId64 ", restore from that target",
                       target->newest_revision);
        losses_add(&takeover->losses, detail, "%s has later backups: their writes are not included",
                   url);
    }
}

static void list_target_losses(struct takeover *takeover, const struct takeover_target *target,
                               const struct takeover_parent *parent)
{
    struct losses *losses = &takeover->losses;
    const char *url = target->settings.url;
    /* A listing keeps only the highest names, so forged ones can displace a genuine cluster. */
    if (sr_announced_may_omit_higher(&target->announced, &parent->generation)) {
        takeover->has_missed_sources = true;
        losses_add(losses, "delete the invalid objects in " SR_ANNOUNCEMENT_PREFIX,
                   "%s has too many announcements to find every later cluster: the changes of "
                   "such a cluster are not included",
                   url);
    }
    if (!takeover_target_is_usable(target)) {
        takeover->has_missed_sources = true;
        losses_add(losses, target->err.text,
                   "%s cannot be %s. A cluster that uses it may be running, and stops once the new "
                   "one can write there",
                   url,
                   target->is_readable ? "written"
                                       : "read: any later changes there are not included");
    } else if (takeover_target_is_empty(target)) {
        takeover->has_missed_sources = true;
        losses_add(losses, "check its mount, or its endpoint",
                   "%s has nothing of this store, although the old cluster's policy names it", url);
    }
    /* A cluster pauses its heartbeats if it cannot delete old ones, and a malformed heartbeat has
     * no timeout either. Silence then shows nothing. */
    if (target->heartbeat.cluster_id != 0 && target->heartbeat.timeout_ms == 0) {
        losses_add(losses, target->heartbeat.text,
                   "%s cannot show whether a cluster is running: its heartbeats are paused", url);
    }
    if (target->newest_revision > parent->revision) {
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
        losses_add(&takeover->losses, "pass one as --takeover-key",
                   "no takeover key of %s signs this, so its nodes serve again if they return",
                   sr_generation_text(generation, text));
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
    losses_add(&takeover->losses, detail,
               "%s has served since%s%s: its writes, and any changes that it has not backed up, "
               "are not included",
               sr_generation_text(&rival->generation, text), has_time ? ", until " : "",
               has_time ? sr_rfc3339_text(rival->heartbeat.time_ms, when) : "");
}

/* Any writer of a target can forge heartbeats that list keys of its own choice. So two keys of
 * @policy, or of a later one, are always enough. */
static bool has_two_policy_keys(const struct takeover *takeover, const struct sr_policy *policy)
{
    struct sr_takeover_keys listed = sr_takeover_keys_of(policy);
    bool has_two = count_listed_keys(takeover, &listed) >= 2;
    for (size_t i = 0; i < takeover->later_policy_count && !has_two; i++) {
        listed = sr_takeover_keys_of(&takeover->later_policies[i]);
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
    losses_add(&takeover->losses, detail,
               "cluster %016" PRIx64
               " is running: it will stop. The writes that the source lacks are lost, and so are "
               "the changes that it has not backed up yet",
               heartbeat->cluster_id);
    return SR_OK;
}

static int list_losses(struct takeover *takeover, const struct takeover_parent *parent,
                       const struct sr_policy *policy, struct sr_err *err)
{
    const struct takeover_target *live = takeover_watch_finish(&takeover->watch);
    if (live != NULL) {
        SR_TRY(list_running_cluster(takeover, live, parent, policy, err));
    }
    for (size_t i = 0; i < takeover->target_count; i++) {
        list_target_losses(takeover, &takeover->targets[i], parent);
    }
    takeover_list_other_histories(takeover, parent);
    takeover_list_pattern_conflicts(&takeover->losses, policy,
                                    sr_buf_bytes(&takeover->control_rows));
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
            losses_add(&takeover->losses, "delete the invalid objects in " SR_ANNOUNCEMENT_PREFIX,
                       "the targets announce too many later clusters to record: erasures do not "
                       "wait until all of them are wiped");
            return;
        }
        takeover->abandoned_clusters[takeover->abandoned_count++] = cluster_id;
    }
}

/* Steps 1 and 2. Each target gets the file owner and is_read_only of @like. Raises @number to the
 * highest generation. */
static void read_sources(struct takeover *takeover, const struct sr_config *config,
                         const struct takeover_parent *parent, const struct takeover_target *like,
                         uint64_t *number)
{
    const struct sr_policy *policy = parent->policy != NULL ? parent->policy : &config->policy;
    const Strongroom__Generation *generation = &parent->generation;
    size_t surveyed = 0;
    takeover->policy_stamp = parent->policy_stamp;
    /* A target that closes its connection must give an error, and not kill the command. */
    sigaction(SIGPIPE, &(struct sigaction){.sa_handler = SIG_IGN}, NULL);
    /* The configuration can be later than the source, and name a target that it does not know. */
    add_targets(takeover, config, &config->policy, false);
    add_targets(takeover, config, policy, parent->policy != NULL);
    /* The rows can have a later policy, which has moved the backups to further targets. Those can
     * have a later policy again, so this repeats until no new target appears. */
    for (size_t round = 0; surveyed < takeover->target_count; round++) {
        for (; surveyed < takeover->target_count; surveyed++) {
            struct takeover_target *target = &takeover->targets[surveyed];
            progress_show("reading %s", target->settings.url);
            /* The command may run as root, but the node must be able to read what it writes to a
             * directory. */
            target->settings.file_owner = like->settings.file_owner;
            target->is_read_only = like->is_read_only;
            const char *endpoint = target->settings.endpoint;
            if (may_contact(takeover, config, target->settings.url, endpoint) &&
                may_contact(takeover, config, target->keys_url, endpoint)) {
                takeover_target_survey(target, generation, number, &takeover->clusters);
            } else {
                (void)sr_err_set(&target->err, SR_REJECTED,
                                 "only an unverified backup names its endpoint: pass --signed-by, "
                                 "or add the target to cluster.initial_policy");
            }
        }
        takeover_read_targets(takeover, parent, policy);
        SR_AUTO(sr_policy_close) struct sr_policy excess = {0};
        bool has_space = round < SR_LATER_POLICIES_MAX;
        struct sr_policy *later = has_space ? &takeover->later_policies[round] : &excess;
        if (!sr_control_later_policy(sr_buf_bytes(&takeover->control_rows), &takeover->policy_stamp,
                                     later)) {
            break;
        }
        if (has_space) {
            takeover->later_policy_count++;
            add_targets(takeover, config, later, true);
        } else {
            takeover->has_missed_sources = true;
            losses_add(&takeover->losses, "restore from the last target that was read",
                       "the backups have moved too often: there may be later targets");
        }
    }
    takeover_list_hidden(takeover, generation, number);
}

void takeover_rehearse(struct takeover *takeover, const struct sr_config *config,
                       const struct takeover_parent *parent)
{
    uint64_t number = parent->generation.number;
    read_sources(takeover, config, parent, &(struct takeover_target){.is_read_only = true},
                 &number);
    for (size_t i = 0; i < takeover->target_count; i++) {
        if (!takeover->targets[i].is_readable) {
            output_warning("this rehearsal lacks any later users, holds, and erasures at %s: %s",
                           takeover->targets[i].settings.url, takeover->targets[i].err.text);
        }
    }
}

int takeover_survey(struct takeover *takeover, const struct sr_config *config,
                    const struct sr_destination *dest, const struct takeover_parent *parent,
                    struct sr_err *err)
{
    /* The disks can know of a takeover that no reachable target shows. The new one must be above
     * it. */
    takeover->highest_number = parent->superseded_by.number > parent->generation.number
                                   ? parent->superseded_by.number
                                   : parent->generation.number;
    read_sources(takeover, config, parent,
                 &(struct takeover_target){.settings.file_owner = dest->owner},
                 &takeover->highest_number);
    return takeover_check_distrusted(takeover, err);
}

void takeover_start_watch(struct takeover *takeover, const struct takeover_parent *parent)
{
    takeover->watch.targets = takeover->targets;
    takeover->watch.target_count = takeover->target_count;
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
    SR_TRY(list_losses(takeover, parent, policy, err));
    list_abandoned_clusters(takeover, parent);
    SR_TRY(get_consent(takeover, option_text(ctx, "--accept", NULL), err));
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
    return sr_generation_sign(&generation, takeover->backup_secret->public_key, takeover->keys,
                              takeover->key_count, &takeover->generation, err);
}

/* ---- The announcement ---- */

static int error_of(const struct takeover_target *target, struct sr_err *err)
{
    if (takeover_target_is_usable(target)) {
        return SR_OK;
    }
    *err = target->err;
    return sr_err_prefix(err, "announce the new cluster");
}

/* Building the directory can take hours, so the plan may be out of date. The command fails if a
 * target has become unusable or has a new announcement, or if a cluster is running although the
 * plan found none. Its next run makes a new plan. Backups that have arrived meanwhile are read
 * after the announcement. */
static int announce(struct takeover *takeover, struct sr_err *err)
{
    uint64_t store_id = takeover->generation->generation->store_id;
    struct takeover_target *usable[TAKEOVER_TARGETS_MAX];
    size_t count = 0;
    /* The operator has accepted the loss of the targets that are unusable by now. The list is made
     * before they are read again, so that a new failure is an error, and is not skipped. */
    for (size_t i = 0; i < takeover->target_count; i++) {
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
    for (size_t i = 0; i < count && takeover->key_count > 0; i++) {
        /* An empty target may be a mount point without its disk. An announcement there would make
         * the new cluster use that directory as if it were the target (decision 0210). */
        if (takeover_target_is_empty(usable[i])) {
            continue;
        }
        takeover_target_announce(usable[i], takeover->generation, takeover->keys[0]->signing_seed);
        SR_TRY(error_of(usable[i], err));
    }
    return SR_OK;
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
    SR_TRY_PREFIX(takeover_read_again(takeover, err), err, "after the announcement");
    takeover_list_inherited(takeover, history);
    *ret = (struct sr_create_inheritance){.later_rows = sr_buf_bytes(&takeover->later_rows),
                                          .inherited = &takeover->inherited,
                                          .has_missed_sources = takeover->has_missed_sources,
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
    for (size_t i = 0; i < takeover->target_count; i++) {
        takeover_target_close(&takeover->targets[i]);
    }
    for (size_t i = 0; i < takeover->key_count; i++) {
        sr_recovery_private_free(takeover->owned_keys[i]);
    }
    for (size_t i = 0; i < SR_LATER_POLICIES_MAX; i++) {
        sr_policy_close(&takeover->later_policies[i]);
    }
    sr_message_free(takeover->generation);
    sr_backup_secret_free(takeover->backup_secret);
    takeover_close_reads(takeover);
    takeover_clusters_close(&takeover->clusters);
    sr_buf_wipe(&takeover->control_rows);
    sr_buf_wipe(&takeover->later_rows);
    sr_buf_wipe(&takeover->disk_rows);
    losses_close(&takeover->losses);
}
