/* SPDX-License-Identifier: Apache-2.0
 *
 * Resolves the settings of a backup target. Options override those of the matching configured
 * target.
 */
#include "cli/backup/source.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/check.h"
#include "node/config/backup.h"
#include "proto/message.h"
#include "storage/encryption/archive_key.h"

const struct command_option source_options[] = {
    OPTION("--from URL",
           "location of the backups: " SR_TARGET_URL_FORMS
           ". Repeat it to name further locations of subject keys",
           .max_count = 1 + SOURCE_PEERS_MAX),
    OPTION("--target NAME", "instead of --from, a target in backup.targets of the configuration"),
    OPTION("--cluster ID", "the cluster, if the target has backups of several"),
    OPTION("--signed-by FINGERPRINT",
           "ignore backups that another key signed; without it, compare the printed fingerprint"),
    OPTION("--profile NAME", "profile in the S3 credentials file"),
    {0}};

const struct command_option bucket_options[] = {
    OPTION("--endpoint URL", "the bucket's server (default: that of AWS, Azure, or Google)"),
    OPTION("--region NAME", "the bucket's region"),
    OPTION("--ca-file FILE", "CA of the endpoint"),
    OPTION("--credentials-file FILE",
           "credentials for the bucket (default: the cloud's usual environment variables, or the "
           "identity of the pod or machine)"),
    OPTION("--proxy URL", "proxy for requests to the bucket"),
    OPTION("--virtual-host", "use virtual-hosted S3 URLs"),
    {0}};

/* ---- Options ---- */

int source_parse(const struct command_context *ctx, struct source *source)
{
    source->flags =
        (struct sr_target_config){.url = option_text(ctx, "--from", NULL),
                                  .endpoint = option_text(ctx, "--endpoint", NULL),
                                  .region = option_text(ctx, "--region", NULL),
                                  .ca_file = option_text(ctx, "--ca-file", NULL),
                                  .credentials_file = option_text(ctx, "--credentials-file", NULL),
                                  .profile = option_text(ctx, "--profile", NULL),
                                  .proxy = option_text(ctx, "--proxy", NULL),
                                  .virtual_host = option_is_set(ctx, "--virtual-host")};
    source->target = option_text(ctx, "--target", NULL);
    source->signed_by = option_text(ctx, "--signed-by", NULL);
    /* Leading zeros are optional, because `backup status --json` omits them. */
    const char *cluster = option_text(ctx, "--cluster", NULL);
    int64_t id = 0;
    if (cluster != NULL && (!text_to_id(cluster, &id) || id == 0)) {
        return command_usage(ctx, "--cluster %s: must be up to 16 hexadecimal digits", cluster);
    }
    source->cluster_id = (uint64_t)id;
    if (source->signed_by != NULL && !sr_is_fingerprint(source->signed_by)) {
        return command_usage(ctx, "--signed-by %s: must be SHA256: and 64 hexadecimal digits",
                             source->signed_by);
    }
    return EXIT_DONE;
}

/* ---- The target ---- */

static const struct sr_config_backup *configured_backup(const struct source *source)
{
    return source->config != NULL ? source->config->backup : NULL;
}

/* Returns the configured target that the options select, or NULL. */
static const struct sr_config_target *find_target(const struct source *source,
                                                  const struct sr_config_backup *backup)
{
    for (unsigned i = 0; backup != NULL && i < backup->targets_count; i++) {
        const struct sr_config_target *target = &backup->targets[i];
        if (source->target != NULL ? strcmp(target->name, source->target) == 0
                                   : sr_target_same_url(target->settings.url, source->flags.url)) {
            return target;
        }
    }
    return NULL;
}

/* Overrides the settings in @config with those in @flags. */
static void apply_overrides(const struct sr_target_config *flags, struct sr_target_config *config)
{
    config->url = flags->url != NULL ? flags->url : config->url;
    config->endpoint = flags->endpoint != NULL ? flags->endpoint : config->endpoint;
    config->region = flags->region != NULL ? flags->region : config->region;
    config->ca_file = flags->ca_file != NULL ? flags->ca_file : config->ca_file;
    config->proxy = flags->proxy != NULL ? flags->proxy : config->proxy;
    config->virtual_host = flags->virtual_host || config->virtual_host;
    if (flags->credentials_file != NULL) {
        config->credentials_file = flags->credentials_file;
        config->credentials_command = NULL;
        config->profile = NULL;
    }
    config->profile = flags->profile != NULL ? flags->profile : config->profile;
}

/* Whether a further --from names a bucket in another cloud than the first. With the endpoint of the
 * first, one provider would receive the token for another. */
static bool is_in_other_cloud(const struct source *source)
{
    const char *first = source->first_url, *url = source->flags.url;
    return first != NULL && !sr_target_is_local(first) && !sr_target_is_local(url) &&
           sr_target_cloud(first) != sr_target_cloud(url);
}

/* There is no default target, because cluster.initial_policy may name one that the cluster has
 * left. */
int source_select(const struct source *source, const struct sr_config_backup *backup,
                  struct sr_config_target *ret, struct sr_err *err)
{
    if ((source->target == NULL) == (source->flags.url == NULL)) {
        return sr_err_set(err, SR_INVALID, "specify either --from URL or --target NAME");
    }
    const struct sr_config_target *found = find_target(source, backup);
    if (found == NULL && source->target != NULL) {
        return sr_err_set(err, SR_INVALID, "the configuration has no backup target %s",
                          source->target);
    }
    const struct sr_target_config common = {.url = source->flags.url, .proxy = source->flags.proxy};
    *ret = found != NULL ? *found : (struct sr_config_target){0};
    apply_overrides(is_in_other_cloud(source) ? &common : &source->flags, &ret->settings);
    return SR_OK;
}

/* Returns the settings with which the selected target is read. */
static int resolve_target(const struct source *source, struct sr_target_config *ret,
                          struct sr_err *err)
{
    struct sr_config_target target = {0};
    SR_TRY(source_select(source, configured_backup(source), &target, err));
    *ret = target.settings;
    /* This setting limits where archives are written, not where they are read. */
    ret->allowed_regions = NULL;
    ret->allowed_regions_count = 0;
    ret->bytes_per_second = source->ignore_rate_limit ? 0 : ret->bytes_per_second;
    return SR_OK;
}

uid_t source_directory_owner(const char *url)
{
    struct stat info;
    const char *path = sr_target_directory(url);
    return path != NULL && stat(path, &info) == 0 ? info.st_uid : 0;
}

int source_open_target(struct source *source, struct sr_target **ret, struct sr_err *err)
{
    sigaction(SIGPIPE, &(struct sigaction){.sa_handler = SIG_IGN}, NULL);
    SR_TRY(resolve_target(source, &source->settings, err));
    /* `backup test` may run as root, but the nodes must be able to read its result, and to store
     * theirs in a directory that it creates. */
    source->settings.file_owner = source_directory_owner(source->settings.url);
    return sr_target_open(&source->settings, ret, err);
}

/* Opens the location of the subject keys that a further --from names. Unless the configuration has
 * that target, or it is in another cloud, it is accessed like the first. */
static int open_peer(const struct source *source, const char *url, struct sr_target **ret,
                     struct sr_err *err)
{
    struct source peer = {.flags = source->flags,
                          .first_url = source->settings.url,
                          .config = source->config,
                          .ignore_rate_limit = source->ignore_rate_limit};
    struct sr_target_config settings = source->settings;
    peer.flags.url = url;
    const struct sr_config_target *found = find_target(&peer, configured_backup(source));
    if (found != NULL || is_in_other_cloud(&peer)) {
        SR_TRY(resolve_target(&peer, &settings, err));
    }
    url = found != NULL && found->subject_keys_url != NULL ? found->subject_keys_url : url;
    settings = sr_target_config_for_url(settings, url);
    return sr_target_open(&settings, ret, err);
}

static int open_subjects(const struct command_context *ctx, struct source *source,
                         struct sr_err *err)
{
    struct sr_subject_source *subjects = &source->subjects;
    const struct sr_config_target *found = find_target(source, configured_backup(source));
    const char *url = NULL;
    source->keys_url = found != NULL ? found->subject_keys_url : NULL;
    if (source->keys_url != NULL) {
        struct sr_target_config settings =
            sr_target_config_for_url(source->settings, source->keys_url);
        SR_TRY(sr_target_open(&settings, &subjects->target, err));
    }
    subjects->keys = (struct sr_recovery_keys){source->keys, source->key_count};
    subjects->peers.list = source->peers;
    while ((url = option_at(ctx, "--from", 1 + subjects->peers.count)) != NULL) {
        SR_TRY(open_peer(source, url, &source->peers[subjects->peers.count], err));
        subjects->peers.count++;
    }
    return SR_OK;
}

/* Keeps the announcement at @location in source->current_at_keys, if it is the highest so far. */
static void read_current_at(struct source *source, struct sr_target *location)
{
    SR_AUTO(sr_announcement_close) struct sr_announcement found = {0};
    const Strongroom__Generation *current = source_current(source);
    const Strongroom__Announcement *known = source->current_at_keys.body;
    (void)sr_announcement_read_current(location, current->cluster_id, &found, &(struct sr_err){0});
    if (found.body != NULL && found.body->generation->store_id == current->store_id &&
        sr_generation_is_higher(found.body->generation,
                                known != NULL ? known->generation : current)) {
        sr_announcement_close(&source->current_at_keys);
        source->current_at_keys = SR_TAKE(found);
    }
}

void source_use_keys_of(struct source *source, const Strongroom__Announcement *announcement)
{
    source->keys_announcement = announcement;
    source->subjects.current_id = announcement->generation->cluster_id;
    source->subjects.lineage = announcement->lineage;
    source->subjects.current_signer = NULL;
    if (announcement->lineage->restored != NULL) {
        sr_fingerprint(announcement->lineage->restored->signing_key.data, source->current_signer);
        source->subjects.current_signer = source->current_signer;
    }
}

/* After a move to another target, the keys are there, and so may be the only announcement of the
 * cluster that has stored them. */
static void find_current_keys(struct source *source)
{
    const Strongroom__Announcement *current = source->current.body;
    if (current == NULL) {
        return;
    }
    if (source->subjects.target != NULL) {
        read_current_at(source, source->subjects.target);
    }
    for (size_t i = 0; i < source->subjects.peers.count; i++) {
        read_current_at(source, source->peers[i]);
    }
    source_use_keys_of(source, source->current_at_keys.body != NULL ? source->current_at_keys.body
                                                                    : current);
}

int source_open(struct command_context *ctx, struct source *source, size_t count,
                struct sr_err *err)
{
    const char *path = NULL;
    source->flags.url = option_at(ctx, "--from", 0);
    source->config = option_is_set(ctx, "--config") ? command_config(ctx) : NULL;
    while ((path = option_at(ctx, "--recovery-key", source->key_count)) != NULL) {
        struct sr_recovery_private *key = NULL;
        sr_check(source->key_count < SR_RECOVERY_KEYS_MAX); /* the option's max_count */
        SR_TRY(sr_recovery_private_read(path, &key, err));
        source->keys[source->key_count++] = key;
    }
    source->key = source->keys[0];
    SR_TRY(resolve_target(source, &source->settings, err));
    while (source->count < count) {
        SR_TRY(source_open_target(source, &source->targets[source->count], err));
        source->count++;
    }
    SR_TRY(open_subjects(ctx, source, err));
    if (source->count > 0) {
        struct sr_err ignored = {0}; /* the caller's own reads report an unusable target */
        (void)sr_announcement_read_current(source->targets[0], source->cluster_id, &source->current,
                                           &ignored);
    }
    find_current_keys(source);
    return SR_OK;
}

void source_close(struct source *source)
{
    while (source->count > 0) {
        sr_target_close(source->targets[--source->count]);
    }
    sr_announcement_close(&source->current);
    sr_announcement_close(&source->trusted);
    sr_announcement_close(&source->current_at_keys);
    sr_target_close(source->subjects.target);
    for (size_t i = 0; i < source->subjects.peers.count; i++) {
        sr_target_close(source->peers[i]);
    }
    for (size_t i = 0; i < source->key_count; i++) {
        sr_recovery_private_free(sr_unconst(source->keys[i]));
    }
}

const Strongroom__Generation *source_current(const struct source *source)
{
    return source->current.body != NULL ? source->current.body->generation : NULL;
}

void source_set_plan_options(const struct source *source, struct sr_restore_options *options)
{
    options->cluster_id = source->cluster_id;
    options->current = source_current(source);
    options->signed_by = source->signed_by;
}
