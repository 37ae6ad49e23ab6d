/* SPDX-License-Identifier: Apache-2.0
 *
 * State shared by all backup jobs of a node: its identity, settings, and environment. The
 * environment is a table of functions, so that tests can control the Raft log.
 * Private to node/backup.
 */
#ifndef SR_NODE_BACKUP_CONTEXT_H
#define SR_NODE_BACKUP_CONTEXT_H

#include <stdatomic.h>

#include "node/backup/schedule.h"
#include "node/config/backup.h"
#include "node/consensus/core/progress.h"
#include "proto/audit.pb-c.h"
#include "proto/cluster.pb-c.h"
#include "proto/subjects.pb-c.h"
#include "storage/encryption/archive_key.h"
#include "storage/state/backup/backups.h"
#include "storage/target/target.h"

enum sr_backup_rank {
    SR_RANK_NONE,     /* a learner, leaderless, in a promotion, or a rehearsal: no backups */
    SR_RANK_FOLLOWER, /* makes backups */
    SR_RANK_LEADER    /* makes backups only if no follower does, to limit its load */
};

/* All functions may be called on any thread. */
struct sr_backup_env {
    enum sr_backup_rank (*rank)(void *arg);
    bool (*is_member)(void *arg, uint64_t member);
    /* Propose @change, and wait until this node has applied it. */
    enum sr_api_error (*change)(void *arg, const Strongroom__BackupChange *change);
    enum sr_api_error (*erasure)(void *arg, const Strongroom__ErasureChange *change); /* likewise */
    enum sr_api_error (*audit)(void *arg, const Strongroom__V1__AuditChange *change); /* likewise */
    /* Gets the leader's last report on the members, and returns their number. Optional. */
    size_t (*progress)(void *arg, struct sr_member_progress out[SR_MEMBERS_MAX]);
    /* Called when a full backup is recorded in the catalog; may block. Optional. */
    void (*on_full_backup)(void *arg);
    /* Starts flushing the state up to the applied entry @index. Optional. */
    void (*flush)(void *arg, uint64_t index);
    /* Verifies the operator's signatures in @lineage, which is valid. If they show a higher
     * generation, stops the node or makes it follow that cluster, and returns true. */
    bool (*supersede)(void *arg, const Strongroom__Lineage *lineage);
    /* Reports that the announcement of the higher @generation is ignored for @reason. */
    void (*ignore_successor)(void *arg, const Strongroom__Generation *generation,
                             const char *reason);
    void *arg;
};

struct sr_backup_context {
    const struct sr_config_backup *config;
    const char *cluster_name;
    const char *member_name;
    uint64_t cluster_id; /* the current one */
    uint64_t member_id;
    struct sr_store *store;
    struct sr_backup_env env;
    struct sr_schedule schedule;
    struct sr_recovery_public recovery[SR_RECOVERY_KEYS_MAX];
    size_t recovery_count;
    uint8_t recovery_keys_id[SR_KEY_ID_BYTES]; /* one id for all recovery keys together */
    atomic_bool stopping;
};

/* Returns the keys for which new objects are encrypted. The result borrows from both arguments. */
static inline struct sr_archive_keyring sr_backup_keyring(const struct sr_backup_context *context,
                                                          const struct sr_backup_secret *secret)
{
    return (struct sr_archive_keyring){
        .secret = secret, .recovery = context->recovery, .recovery_count = context->recovery_count};
}

#endif
