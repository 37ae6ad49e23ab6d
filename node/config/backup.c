/* SPDX-License-Identifier: Apache-2.0
 *
 * Completes the backup targets of the policy with this node's settings, such as its credentials,
 * and checks that the node can use the result.
 */
#include "node/config/backup.h"

#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "storage/encryption/algorithms.h"
#include "storage/encryption/archive_key.h"

static void add_access(struct sr_target_config *target, const struct sr_target_config *access)
{
    target->credentials_file = access->credentials_file;
    target->credentials_command = access->credentials_command;
    target->profile = access->profile;
    target->proxy = access->proxy;
    target->ca_file = access->ca_file;
    target->upload_concurrency = access->upload_concurrency;
    target->part_bytes = access->part_bytes;
    target->bytes_per_second = access->bytes_per_second;
    target->connect_timeout_ms = access->connect_timeout_ms;
    target->stall_timeout_ms = access->stall_timeout_ms;
    target->max_attempts = access->max_attempts;
}

struct sr_config_backup *sr_config_backup_with_access(const struct sr_config_backup *backup,
                                                      const struct sr_config_target *access,
                                                      unsigned count)
{
    if (backup == NULL) {
        return NULL;
    }
    struct {
        struct sr_config_backup backup;
        struct sr_config_target targets[SR_BACKUP_TARGETS_MAX];
    } *copy = sr_zalloc(sizeof(*copy));
    copy->backup = *backup;
    copy->backup.targets = copy->targets;
    for (unsigned i = 0; i < backup->targets_count; i++) {
        copy->targets[i] = backup->targets[i];
        for (unsigned k = 0; k < count; k++) {
            if (strcmp(access[k].name, backup->targets[i].name) == 0) {
                add_access(&copy->targets[i].settings, &access[k].settings);
            }
        }
    }
    return &copy->backup;
}

static int open_both(const struct sr_config_backup *backup, unsigned i, struct sr_err *reason)
{
    struct sr_target *target = NULL;
    SR_TRY(sr_target_open(&backup->targets[i].settings, &target, reason));
    sr_target_close(target);
    target = NULL;
    int status = sr_config_open_subject_keys(&backup->targets[i], &target, reason);
    sr_target_close(target);
    return status;
}

/* Other errors than invalid settings are ignored here: a directory may be missing
 * only because it is not mounted yet. */
static int check_opens(const struct sr_config_source *source, const struct sr_config_backup *backup,
                       unsigned i, struct sr_err *err)
{
    struct sr_err reason = {0};
    int status = open_both(backup, i, &reason);
    if (status != SR_INVALID && status != SR_REJECTED) {
        return SR_OK;
    }
    char path[SR_CONFIG_PATH_MAX];
    (void)snprintf(path, sizeof(path), "backup.targets[%u]", i);
    return sr_config_reject(source, err, path, "%s", reason.text);
}

int sr_config_check_targets(const struct sr_config_source *source,
                            const struct sr_config_backup *backup, struct sr_err *err)
{
    for (unsigned i = 0; backup != NULL && i < backup->targets_count; i++) {
        SR_TRY(check_opens(source, backup, i, err));
    }
    return SR_OK;
}

int sr_config_open_subject_keys(const struct sr_config_target *from, struct sr_target **ret,
                                struct sr_err *err)
{
    if (from->subject_keys_url == NULL) {
        return SR_OK;
    }
    enum sr_cloud cloud = sr_target_cloud(from->settings.url);
    enum sr_cloud keys_cloud = sr_target_cloud(from->subject_keys_url);
    if (cloud != SR_CLOUD_NONE && keys_cloud != SR_CLOUD_NONE && cloud != keys_cloud) {
        return sr_err_set(err, SR_INVALID,
                          "subject_keys_url: must be a directory, or have the same scheme as url, "
                          "because both use the same endpoint and credentials");
    }
    struct sr_target_config config =
        sr_target_config_for_url(from->settings, from->subject_keys_url);
    /* A bucket for the keys may be without locks, and that must not stop the backups. */
    if (!sr_config_keys_are_in_directory(from)) {
        config.object_lock_mode = from->settings.object_lock_mode;
        config.is_lock_optional = true;
    }
    return sr_target_open(&config, ret, err) == SR_OK ? SR_OK
                                                      : sr_err_prefix(err, "subject_keys_url");
}

int sr_config_check_algorithms(const struct sr_config_backup *backup, struct sr_err *err)
{
    if (backup == NULL) {
        return SR_OK;
    }
    SR_TRY(sr_algorithms_check(SR_ALGORITHMS_BACKUP, err));
    for (unsigned i = 0; i < backup->recovery_keys_count; i++) {
        struct sr_recovery_public key;
        const char *text = backup->recovery_keys[i];
        SR_TRY(sr_recovery_public_parse(text, strlen(text), &key, err));
        if (key.is_hybrid) {
            SR_TRY(sr_mlkem_check(err));
        }
    }
    for (unsigned i = 0; i < backup->targets_count; i++) {
        const char *keys_url = backup->targets[i].subject_keys_url;
        if (sr_target_needs_md5(backup->targets[i].settings.url) ||
            (keys_url != NULL && sr_target_needs_md5(keys_url))) {
            SR_TRY(sr_algorithms_check(SR_ALGORITHMS_MD5, err));
        }
    }
    return SR_OK;
}
