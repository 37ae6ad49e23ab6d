/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs the reader (storage/backup/takeover/reader.h) for a restore or a recovery: steps 1 and 2 of
 * takeover.h. This file adds what only a command has: the targets and credentials of its
 * configuration, a check of their endpoints, and the heartbeats that show a running cluster.
 */
#include <inttypes.h>
#include <signal.h>

#include "base/check.h"
#include "cli/offline/takeover.h"
#include "cli/util/output.h"
#include "cli/util/progress.h"
#include "node/config/backup.h"

struct survey {
    struct takeover *takeover;
    const struct sr_config *config;
    const struct takeover_parent *parent;
    const struct sr_destination *dest; /* NULL: it is a rehearsal */
    size_t prepared_count;             /* of the targets */
};

/* ---- Targets ---- */

struct sr_reader_target *takeover_add_source(struct takeover *takeover,
                                             struct sr_target_config settings, const char *keys_url)
{
    sr_check(takeover->reader.target_count == 0); /* the plan looks for the source in targets[0] */
    struct sr_reader_target *read = sr_takeover_reader_add_target(&takeover->reader, &settings);
    read->is_source = true;
    read->keys_url = keys_url;
    takeover->targets[0] = (struct takeover_target){.read = read};
    return read;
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
        struct sr_reader_target *read =
            sr_takeover_reader_add_target(&takeover->reader, &backup->targets[i].settings);
        struct takeover_target *target = &takeover->targets[read->index];
        target->read = read;
        /* The announcement gets the object lock of the last policy, so that an attacker cannot
         * delete it. It is written over a new connection, so this can still change after the
         * survey, which has already opened keys_url. */
        target->lock_mode = backup->targets[i].settings.object_lock_mode;
        target->lock_days = backup->targets[i].object_lock_days;
        if (read->keys == NULL) { /* it has not been surveyed yet */
            read->keys_url = backup->targets[i].subject_keys_url;
        }
        target->read->is_in_policy |= is_of_cluster;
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
    bool is_named =
        has_endpoint(&takeover->targets[0].read->settings, cloud, endpoint); /* the source */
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
    for (size_t i = 0; i < takeover->reader.target_count; i++) {
        const struct takeover_target *target = &takeover->targets[i];
        if (target->read->is_readable) {
            ret->keys[ret->keys_count++] = target->read->keys;
        }
        if (target->read->is_readable && !target->read->is_source) {
            ret->backups[ret->backups_count++] = target->read->connections[0];
        }
    }
}

/* Completes the targets that were added since the last call, before the reader contacts them. */
static void prepare_targets(struct survey *survey)
{
    struct takeover *takeover = survey->takeover;
    while (survey->prepared_count < takeover->reader.target_count) {
        struct takeover_target *target = &takeover->targets[survey->prepared_count++];
        struct sr_target_config *settings = &target->read->settings;
        target->is_read_only = survey->dest == NULL;
        /* The command may run as root, but the node must be able to read what it writes to a
         * directory. */
        if (survey->dest != NULL) {
            settings->file_owner = survey->dest->owner;
        }
        if (!may_contact(takeover, survey->config, settings->url, settings->endpoint) ||
            !may_contact(takeover, survey->config, target->read->keys_url, settings->endpoint)) {
            (void)sr_err_set(&target->read->err, SR_REJECTED,
                             "only an unverified backup names its endpoint: pass --signed-by, "
                             "or add the target to cluster.initial_policy");
        }
    }
}

/* ---- Reading ---- */

static void add_later_targets(void *arg, const struct sr_policy *policy)
{
    struct survey *survey = arg;
    add_targets(survey->takeover, survey->config, policy, true);
    prepare_targets(survey);
}

static int inspect(void *arg, struct sr_reader_target *read, struct sr_err *err)
{
    const struct survey *survey = arg;
    return takeover_target_inspect(&survey->takeover->targets[read->index],
                                   &survey->parent->generation, err);
}

static int review(void *takeover, const struct sr_cluster_read *read, struct sr_err *err)
{
    (void)err;
    takeover_compare_with_disk(takeover, read);
    return SR_OK;
}

static int read_targets(struct survey *survey, struct sr_err *err)
{
    struct takeover *takeover = survey->takeover;
    const struct takeover_parent *parent = survey->parent;
    struct sr_reader_parent known = {
        .generation = parent->generation,
        .signing_key =
            parent->signing_key.size == SR_SIGNING_BYTES ? parent->signing_key.data : NULL,
        .keyrings = parent->keyrings,
        .keyring_count = parent->keyring_count,
        /* No backup is skipped, because even an earlier one may be of another history. */
        .reached_index = parent->index,
        .revision = parent->revision,
        .policy = parent->policy != NULL ? parent->policy : &survey->config->policy,
        .policy_stamp = parent->policy_stamp};
    /* A target that closes its connection must give an error, and not kill the command. */
    sigaction(SIGPIPE, &(struct sigaction){.sa_handler = SIG_IGN}, NULL);
    /* The configuration can be later than the source, and name a target that it does not know. */
    add_targets(takeover, survey->config, &survey->config->policy, false);
    add_targets(takeover, survey->config, known.policy, parent->policy != NULL);
    prepare_targets(survey);
    takeover->reader.review = review;
    takeover->reader.review_arg = takeover;
    progress_show("reading the users, holds, and erasures at the targets");
    sr_takeover_reader_run(&takeover->reader, &known,
                           &(struct sr_reader_hooks){.add_targets = add_later_targets,
                                                     .inspect = inspect,
                                                     .arg = survey});
    progress_clear();
    for (size_t i = 0; i < takeover->reader.target_count; i++) {
        const struct sr_err *markers = &takeover->reader.targets[i]->markers;
        if (sr_delete_markers_are_unsupported(markers->status)) {
            output_warning("cannot check whether delete markers hide later backups: %s",
                           markers->text);
        }
    }
    const struct sr_err *dispute = &takeover->reader.dispute;
    return dispute->status == SR_OK ? SR_OK : sr_err_set(err, dispute->status, "%s", dispute->text);
}

/* ---- Results ---- */

/* Combines what the targets show of each cluster. */
static void list_clusters(struct takeover *takeover)
{
    for (size_t i = 0; i < takeover->reader.target_count; i++) {
        const struct takeover_target *target = &takeover->targets[i];
        for (size_t k = 0; k < target->clusters.count; k++) {
            takeover_clusters_add(&takeover->clusters, &target->clusters.list[k]);
        }
        if (target->read->highest_number > takeover->highest_number) {
            takeover->highest_number = target->read->highest_number;
        }
    }
    /* Forged names can displace a cluster's heartbeats from their listing. Its verified backups
     * still show that it has writes to lose. */
    for (const struct sr_reader_item *item = takeover->reader.items; item != NULL;
         item = item->next) {
        if (!item->is_of_parent) {
            struct takeover_cluster found = {.generation = item->generation,
                                             .has_served = item->read.fetched.digest_count > 0};
            takeover_clusters_add(&takeover->clusters, &found);
        }
    }
}

/* A mistyped ID would leave the forged rows in the new cluster. */
static int check_distrusted(const struct sr_takeover_reader *reader, struct sr_err *err)
{
    for (size_t i = 0; i < reader->trust.distrusted_count; i++) {
        const struct sr_reader_item *item = reader->items;
        while (item != NULL && item->read.source.cluster_id != reader->trust.distrusted[i]) {
            item = item->next;
        }
        if (item == NULL) {
            return sr_err_set(err, SR_INVALID,
                              "--distrust %016" PRIx64 ": this takeover reads no such cluster",
                              reader->trust.distrusted[i]);
        }
    }
    return SR_OK;
}

int takeover_survey(struct takeover *takeover, const struct sr_config *config,
                    const struct sr_destination *dest, const struct takeover_parent *parent,
                    struct sr_err *err)
{
    SR_TRY(read_targets(
        &(struct survey){.takeover = takeover, .config = config, .parent = parent, .dest = dest},
        err));
    /* The disks can know of a takeover that no reachable target shows. The new one must be above
     * it. */
    takeover->highest_number = parent->superseded_by.number > parent->generation.number
                                   ? parent->superseded_by.number
                                   : parent->generation.number;
    list_clusters(takeover);
    sr_takeover_reader_list_losses(&takeover->reader, losses_receive, &takeover->losses);
    return check_distrusted(&takeover->reader, err);
}

/* An exercise often runs where only one target is reachable or mounted, and it stops no cluster at
 * the others. */
static void list_rehearsal_loss(void *losses, const struct sr_loss *loss)
{
    if (loss->kind != SR_LOSS_UNREACHABLE && loss->kind != SR_LOSS_EMPTY) {
        losses_list(losses, loss);
    }
}

int takeover_rehearse(struct takeover *takeover, const struct sr_config *config,
                      const struct takeover_parent *parent, struct sr_err *err)
{
    SR_TRY(read_targets(&(struct survey){.takeover = takeover, .config = config, .parent = parent},
                        err));
    sr_takeover_reader_list_losses(&takeover->reader, list_rehearsal_loss, &takeover->losses);
    for (size_t i = 0; i < takeover->reader.target_count; i++) {
        if (!takeover->targets[i].read->is_readable) {
            output_warning("this rehearsal lacks any later users, holds, and erasures at %s: %s",
                           takeover->targets[i].read->settings.url,
                           takeover->targets[i].read->err.text);
        }
    }
    return SR_OK;
}
