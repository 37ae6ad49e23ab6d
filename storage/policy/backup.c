/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates the backup section of the policy.
 */
#include "storage/policy/backup.h"

#include <stdio.h>
#include <string.h>

#include "storage/target/target.h"

static const char *target_path(char out[SR_CONFIG_PATH_MAX], unsigned i, const char *field)
{
    (void)snprintf(out, SR_CONFIG_PATH_MAX, "backup.targets[%u]%s%s", i, field[0] == 0 ? "" : ".",
                   field);
    return out;
}

int sr_config_time_of_day(const char *text)
{
    static const char shape[] = "dd:dd";
    for (size_t i = 0; i < sizeof(shape); i++) {
        bool fits = shape[i] == 'd' ? text[i] >= '0' && text[i] <= '9' : text[i] == shape[i];
        if (!fits) {
            return -1;
        }
    }
    int hours = (text[0] - '0') * 10 + text[1] - '0';
    int minutes = (text[3] - '0') * 10 + text[4] - '0';
    return hours < 24 && minutes < 60 ? hours * 3600 + minutes * 60 : -1;
}

static int check_times(const struct sr_config_source *source, const struct sr_config_backup *backup,
                       struct sr_err *err)
{
    char path[SR_CONFIG_PATH_MAX];
    int before = -1;
    for (unsigned i = 0; i < backup->full_times_count; i++) {
        int at = sr_config_time_of_day(backup->full_times[i]);
        (void)snprintf(path, sizeof(path), "backup.full_times[%u]", i);
        if (at <= before) {
            return sr_config_reject(source, err, path, "must be later than the previous entry");
        }
        before = at;
    }
    if (backup->full_times_count > 0 && backup->full_interval_ms > 0) {
        return sr_config_reject(source, err, "backup.full_interval",
                                "cannot be combined with backup.full_times");
    }
    return SR_OK;
}

/* Checks the configured region against allowed_regions. The target later verifies the bucket's
 * actual region. */
static int check_region(const struct sr_config_source *source,
                        const struct sr_config_backup *backup, unsigned i, struct sr_err *err)
{
    if (backup->allowed_regions_count == 0) {
        return SR_OK;
    }
    const char *region = backup->targets[i].settings.region;
    char path[SR_CONFIG_PATH_MAX];
    if (region == NULL) {
        return sr_config_reject(source, err, target_path(path, i, "region"),
                                "required when backup.allowed_regions is set");
    }
    for (unsigned k = 0; k < backup->allowed_regions_count; k++) {
        if (strcmp(region, backup->allowed_regions[k]) == 0) {
            return SR_OK;
        }
    }
    return sr_config_reject(source, err, target_path(path, i, "region"),
                            "\"%s\" is not in backup.allowed_regions", region);
}

/* Both may be NULL. */
static bool is_same_text(const char *text, const char *other)
{
    return text == NULL || other == NULL ? text == other : strcmp(text, other) == 0;
}

static int check_target(const struct sr_config_source *source,
                        const struct sr_config_backup *backup, unsigned i, struct sr_err *err)
{
    const struct sr_config_target *target = &backup->targets[i];
    char path[SR_CONFIG_PATH_MAX];
    for (unsigned k = 0; k < i; k++) {
        if (strcmp(target->name, backup->targets[k].name) == 0) {
            return sr_config_reject(source, err, target_path(path, i, "name"),
                                    "\"%s\" is already used by backup.targets[%u]", target->name,
                                    k);
        }
        if (sr_target_same_url(target->settings.url, backup->targets[k].settings.url) &&
            is_same_text(target->settings.endpoint, backup->targets[k].settings.endpoint)) {
            return sr_config_reject(source, err, target_path(path, i, "url"),
                                    "same location as backup.targets[%u]; their backups would "
                                    "get the same sequence numbers",
                                    k);
        }
    }
    if (!sr_target_url_is_valid(target->settings.url)) {
        return sr_config_reject(source, err, target_path(path, i, "url"),
                                "must be " SR_TARGET_URL_FORMS);
    }
    if ((target->settings.object_lock_mode == SR_TARGET_LOCK_NONE) !=
        (target->object_lock_days == 0)) {
        return sr_config_reject(source, err, target_path(path, i, "object_lock_days"),
                                "must be set together with object_lock_mode");
    }
    return check_region(source, backup, i, err);
}

/* The retained backups of all targets must fit into the backup catalog. */
static int check_retention(const struct sr_config_source *source,
                           const struct sr_config_backup *backup, struct sr_err *err)
{
    /* Plus one, because the newest tested backup is always kept. */
    uint64_t kept = (uint64_t)backup->retention.last + backup->retention.daily +
                    backup->retention.monthly + backup->retention.yearly + 1;
    size_t capacity = sr_config_backup_capacity(backup->targets_count);
    if (kept > capacity) {
        return sr_config_reject(source, err, "backup.retention.last",
                                "last, daily, monthly, and yearly add up to more than the "
                                "limit of %zu backups for each target",
                                capacity - 1);
    }
    return SR_OK;
}

uint64_t sr_config_key_lock_ms(const struct sr_config_backup *backup,
                               const struct sr_config_target *target)
{
    uint64_t wanted_ms = backup != NULL && backup->subject_keys != NULL
                             ? backup->subject_keys->lock_ms
                             : SR_KEY_LOCK_MS_DEFAULT;
    /* Keys that outlast the lock of the backups would only delay erasures. */
    uint64_t max_ms =
        sr_config_keys_are_in_directory(target) ? 0 : sr_config_backup_lock_ms(target);
    return wanted_ms < max_ms ? wanted_ms : max_ms;
}

int sr_config_validate_backup(const struct sr_config_source *source,
                              const struct sr_config_backup *backup, struct sr_err *err)
{
    for (unsigned i = 0; i < backup->targets_count; i++) {
        if (check_target(source, backup, i, err) != SR_OK) {
            return SR_INVALID;
        }
    }
    return check_retention(source, backup, err) == SR_OK ? check_times(source, backup, err)
                                                         : SR_INVALID;
}
