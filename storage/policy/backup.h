/* SPDX-License-Identifier: Apache-2.0
 *
 * The backup section of the policy: targets, schedule, and retention.
 */
#ifndef SR_STORAGE_POLICY_BACKUP_H
#define SR_STORAGE_POLICY_BACKUP_H

#include <stdbool.h>
#include <stdint.h>

#include "base/duration.h"
#include "proto/limits.h"
#include "storage/policy/fields.h"
#include "storage/target/target.h"

#define SR_BACKUP_TIMES_MAX   24
#define SR_BACKUP_REGIONS_MAX 32

struct sr_config_target {
    char *name; /* identifies the target in the backup catalog, logs, and metrics */
    /* What sr_target_open takes. The policy states where and how objects are stored (keys.c), and
     * each node's file states how that node reaches them (node/config/schema.c). The list
     * allowed_regions is borrowed from the enclosing struct sr_config_backup. */
    struct sr_target_config settings;
    unsigned object_lock_days;
    char *subject_keys_url; /* the location of the subject keys; NULL: settings.url */
};

/* The default of backup.subject_keys.lock. */
#define SR_KEY_LOCK_MS_DEFAULT (14 * SR_DAY_MS)

struct sr_config_subject_keys {
    uint64_t lock_ms;
};

/* The defaults of backup.consolidation. */
#define SR_CONSOLIDATION_BYTES_DEFAULT (UINT64_C(1) << 30)
#define SR_CONSOLIDATION_MS_DEFAULT    (7 * SR_DAY_MS)

/* When consolidated backups take the place of scheduled full ones. */
struct sr_config_consolidation {
    uint64_t min_bytes;        /* the size of a full backup from which on they do */
    uint64_t full_interval_ms; /* the time between full backups then; 0: they never do */
};

struct sr_config_backup {
    struct sr_config_target *targets;
    unsigned targets_count;
    char **recovery_keys; /* public keys, in their text form */
    unsigned recovery_keys_count;
    char **allowed_regions;
    unsigned allowed_regions_count;
    char **full_times; /* "HH:MM" in UTC, ascending; empty: use full_interval_ms */
    unsigned full_times_count;
    uint64_t full_interval_ms; /* 0: use full_times */
    uint64_t jitter_ms;        /* the maximum offset that a cluster adds to its schedule */
    uint64_t incremental_interval_ms;
    uint64_t claim_timeout_ms;
    bool restore_test_enabled;
    uint64_t restore_test_min_interval_ms;
    struct {
        unsigned last;
        unsigned daily;
        unsigned monthly;
        unsigned yearly;
        unsigned incremental_days;
    } retention;
    struct sr_config_subject_keys *subject_keys;   /* NULL: the defaults */
    struct sr_config_consolidation *consolidation; /* likewise */
};

static inline struct sr_config_consolidation
sr_config_consolidation_of(const struct sr_config_backup *backup)
{
    return backup->consolidation != NULL
               ? *backup->consolidation
               : (struct sr_config_consolidation){SR_CONSOLIDATION_BYTES_DEFAULT,
                                                  SR_CONSOLIDATION_MS_DEFAULT};
}

/* Returns for how many milliseconds a backup at @target is locked; 0: it is not. */
static inline uint64_t sr_config_backup_lock_ms(const struct sr_config_target *target)
{
    return target->object_lock_days * SR_DAY_MS;
}

/* Returns whether the subject keys of @target have a separate directory, which has no locks. */
static inline bool sr_config_keys_are_in_directory(const struct sr_config_target *target)
{
    return target->subject_keys_url != NULL && sr_target_is_local(target->subject_keys_url);
}

/* As sr_config_backup_lock_ms for the subject keys, at a feature level that locks them, and if
 * their bucket supports locks. @backup may be NULL. */
uint64_t sr_config_key_lock_ms(const struct sr_config_backup *backup,
                               const struct sr_config_target *target);

/* Checks the rules that involve several keys of @backup. SR_INVALID, as from sr_config_reject. */
int sr_config_validate_backup(const struct sr_config_source *source,
                              const struct sr_config_backup *backup, struct sr_err *err);

/* Returns the seconds after midnight for a time such as "18:30", or -1 if it is malformed. */
int sr_config_time_of_day(const char *text);

/* Returns how many backups each of @targets_count targets may keep. The catalog is bounded, and
 * some entries stay free for backups that are made before old ones are pruned. */
static inline size_t sr_config_backup_capacity(unsigned targets_count)
{
    return SR_BACKUP_ENTRIES_MAX / (targets_count > 0 ? targets_count : 1) - 8;
}

#endif
