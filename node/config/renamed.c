/* SPDX-License-Identifier: Apache-2.0
 *
 * Maps the former names of configuration keys to the current ones, for error messages only.
 */
#include <fnmatch.h>

#include "node/config/schema.h"

static const char *const names[][2] = {
    {"kek_file", "encryption.master_key.file"},
    {"kek_command", "encryption.master_key.command"},
    {"kek_credential", "encryption.master_key.credential"},
    {"keys", "encryption, with the sections master_key, data_key, and backup_secret"},
    {"offsite", "backup"},
    {"login", "auth"},
    {"image", "raft.snapshot_bytes_per_second"},
    {"encryption.master_age_ms", "encryption.master_key.max_age"},
    {"encryption.master_check_ms", "encryption.master_key.check_interval"},
    {"encryption.data_age_ms", "encryption.data_key.max_age"},
    {"encryption.data_uses", "encryption.data_key.max_uses"},
    {"encryption.archive_age_ms", "encryption.backup_secret.max_age"},
    {"encryption.archive_uses", "encryption.backup_secret.max_uses"},
    {"encryption.reseal_bytes_per_second", "encryption.reencrypt_bytes_per_second"},
    {"cluster.zones_min", "cluster.zone_failure_tolerance"},
    {"cluster.bootstrap_delay_ms", "cluster.bootstrap_delay"},
    {"cluster.replica_check_ms", "cluster.consistency_check_interval"},
    {"cluster.clock_confirmed_ms", "cluster.clock_confirmed_at"},
    {"cluster.feature_level", "cluster.max_feature_level"},
    {"client.loops", "client.threads"},
    {"client.connections_max", "client.max_connections"},
    {"client.request_bytes_max", "client.max_request_bytes"},
    {"client.request_timeout_ms", "client.request_timeout"},
    {"client.drain_timeout_ms", "client.drain_timeout"},
    {"client.watch_progress_ms", "client.watch_progress_interval"},
    {"peer.election_timeout_ms", "raft.election_timeout"},
    {"peer.rollback_timeout_ms", "raft.rollback_timeout"},
    {"peer.commit_delay_ms", "raft.commit_delay"},
    {"peer.tick_ms", "raft.tick_interval"},
    {"peer.places", "peer.address_overrides"},
    {"admin.open_probes", "admin.unauthenticated_probes"},
    {"storage.map_bytes", "storage.max_db_bytes"},
    {"storage.unindexed_entries", "storage.index_buffer_entries"},
    {"storage.keep_history_ms", "storage.history_retention"},
    {"storage.keep_history_revisions", "storage.history_retention_revisions"},
    {"storage.log_segment_bytes", "raft.log_segment_bytes"},
    {"storage.log_keep_bytes", "raft.log_retention_bytes"},
    {"storage.log_keep_entries", "raft.log_retention_entries"},
    {"storage.log_buffered", "raft.log_buffered_io"},
    {"storage.scrub_interval_ms", "storage.scrub_interval"},
    {"audit.reads", "audit.read_prefixes"},
    {"audit.retention_ms", "audit.retention"},
    {"auth.password_length", "auth.password_min_length"},
    {"auth.password_classes", "auth.password_min_classes"},
    {"auth.attempts_max", "auth.max_login_attempts"},
    {"auth.lockout_ms", "auth.lockout_duration"},
    {"auth.token_idle_ms", "auth.token_idle_timeout"},
    {"auth.token_age_ms", "auth.token_max_age"},
    {"erasure.grace_period_ms", "erasure.grace_period"},
    {"backup.every_ms", "backup.full_interval"},
    {"backup.times", "backup.full_times"},
    {"backup.changes_every_ms", "backup.incremental_interval"},
    {"backup.spread_ms", "backup.jitter"},
    {"backup.claim_timeout_ms", "backup.claim_timeout"},
    {"backup.drill", "backup.restore_test.enabled"},
    {"backup.drill_every_ms", "backup.restore_test.min_interval"},
    {"backup.regions_allowed", "backup.allowed_regions"},
    {"backup.retention.changes_days", "backup.retention.incremental_days"},
    {"backup.targets*.lock", "object_lock_mode"},
    {"backup.targets*.lock_days", "object_lock_days"},
    {"backup.targets*.attempts", "max_attempts"},
    {"backup.targets*.parts_parallel", "upload_concurrency"},
    {"backup.targets*.connect_timeout_ms", "connect_timeout"},
    {"backup.targets*.stall_timeout_ms", "stall_timeout"},
};

const char *sr_config_renamed(const char *path)
{
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (fnmatch(names[i][0], path, 0) == 0) {
            return names[i][1];
        }
    }
    return NULL;
}
