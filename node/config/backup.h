/* SPDX-License-Identifier: Apache-2.0
 *
 * The section "offsite" of a node's configuration: where backups go, when they are made, and how
 * long they stay. deploy/strongroom.yaml documents every field.
 */
#ifndef SR_NODE_CONFIG_BACKUP_H
#define SR_NODE_CONFIG_BACKUP_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/limits.h"
#include "storage/target/target.h"

#define SR_BACKUP_TIMES_MAX   24
#define SR_BACKUP_REGIONS_MAX 32

struct sr_config_target {
    char *name; /* [a-z0-9-], at most 63: its name in the cluster's record, logs and metrics */
    char *url;
    char *region;   /* for this and the following see struct sr_target_config */
    char *endpoint; /* texts that were not given are NULL */
    bool virtual_host;
    char *credentials_file;
    char *credentials_command;
    char *profile;
    char *storage_class;
    char *acl;
    enum sr_target_sse sse;
    char *sse_kms_key;
    enum sr_target_lock object_lock_mode;
    unsigned object_lock_days;
    char *subject_keys_url; /* where the subjects' keys go; NULL: to url */
    bool checksum_sha256;
    char *proxy;
    char *ca_file;
    unsigned upload_concurrency;
    uint64_t part_bytes;
    uint64_t bytes_per_second; /* 0: no limit */
    unsigned connect_timeout_ms;
    unsigned stall_timeout_ms;
    unsigned max_attempts;
};

struct sr_config_backup {
    struct sr_config_target *targets;
    unsigned targets_count;
    char **recovery_keys; /* files with public keys */
    unsigned recovery_keys_count;
    char **allowed_regions;
    unsigned allowed_regions_count;
    char **full_times; /* "HH:MM", UTC, ascending; none: full_interval_ms says when */
    unsigned full_times_count;
    uint64_t full_interval_ms; /* 0: times say when; default: five a day */
    uint64_t jitter_ms; /* a cluster adds a fixed part of this, its own, to all of its times */
    uint64_t incremental_interval_ms;
    uint64_t claim_timeout_ms;
    bool restore_test_enabled; /* test that backups can be restored */
    uint64_t
        restore_test_min_interval_ms; /* the shortest time between two such tests of a target */
    struct {
        unsigned last;
        unsigned daily;
        unsigned monthly;
        unsigned yearly;
        unsigned incremental_days;
    } retention;
};

/* The settings to open target @from with. Texts are borrowed from the configuration. */
struct sr_target_config sr_config_target_of(const struct sr_config_backup *backup,
                                            const struct sr_config_target *from);

/* Open its subject_keys_url, as sr_target_open. Without one, @ret stays unchanged. */
int sr_config_open_subject_keys(const struct sr_config_backup *backup,
                                const struct sr_config_target *from, struct sr_target **ret,
                                struct sr_err *err);

/* Seconds after midnight for a text like "18:30"; -1 when it is malformed. */
int sr_config_time_of_day(const char *text);

/* How many backups each of @targets_count targets may keep. The cluster's catalogue is bounded, and
 * some places stay free for backups that are made before old ones are removed. */
static inline size_t sr_config_backup_capacity(unsigned targets_count)
{
    return SR_BACKUP_ENTRIES_MAX / (targets_count > 0 ? targets_count : 1) - 8;
}

#endif
