/* SPDX-License-Identifier: Apache-2.0
 *
 * What the command of a takeover reads and writes at one backup target (takeover.h). Private to it.
 * Every function blocks. One that fails leaves the reason in target->err, and the later ones then
 * do nothing, so a target that cannot be used costs one timeout.
 */
#ifndef SR_CLIENT_CLI_OFFLINE_TAKEOVER_TARGET_H
#define SR_CLIENT_CLI_OFFLINE_TAKEOVER_TARGET_H

#include "client/cli/offline/takeover_clusters.h"
#include "storage/backup/takeover/announcement.h"
#include "storage/backup/takeover/heartbeat.h"

struct takeover_target {
    /* Set by the caller, whose strings are borrowed. The rest is zero at first. */
    struct sr_target_config settings;
    const char *keys_url; /* its subject_keys_url; NULL: it has none */
    bool is_source;       /* the new cluster gets its records from here */
    bool is_read_only;    /* for a rehearsal */
    bool is_in_policy;    /* the parent's, or a later one */
    /* For the announcement, from the latest policy that names the target. The settings may lack
     * them, because they can come from the command line. */
    enum sr_target_lock lock_mode;
    unsigned lock_days;

    struct sr_err err; /* status SR_OK: the target is usable */
    bool is_readable;  /* it can be, even if it accepts no writes */
    struct sr_target *backups;
    struct sr_target *keys;
    struct sr_announced announced; /* of the store */
    int64_t newest_revision;       /* of the parent's backups; 0 at the source, or without any */
    struct sr_heartbeat heartbeat; /* the newest of the store */
    uint64_t heartbeats;           /* as from sr_heartbeats_except */
    bool is_live;                  /* they have changed since the survey */
    bool has_parent_rows;          /* the control rows of the parent have been read here */
    size_t clusters_read;          /* likewise, those of this many of the takeover's clusters */
};

static inline bool takeover_target_is_usable(const struct takeover_target *target)
{
    return target->err.status == SR_OK;
}

static inline const char *takeover_target_heartbeats_url(const struct takeover_target *target)
{
    return target->keys_url != NULL ? target->keys_url : target->settings.url;
}

/* Whether the survey has found nothing of this store at a target that the old cluster used. */
static inline bool takeover_target_is_empty(const struct takeover_target *target)
{
    return target->is_in_policy && !target->is_source && target->announced.count == 0 &&
           target->newest_revision == 0;
}

/* Opens @target, checks that it accepts writes, and reads what it has of the store of @parent.
 * Raises @number to the highest generation number there, and adds its clusters to @clusters. */
void takeover_target_survey(struct takeover_target *target, const Strongroom__Generation *parent,
                            uint64_t *number, struct takeover_clusters *clusters);
/* Reads the heartbeats of @store_id again, and sets is_live if they have changed. */
void takeover_target_watch(struct takeover_target *target, uint64_t store_id);
/* Fails if the target has an announcement that it lacked at the survey. */
void takeover_target_check_unchanged(struct takeover_target *target, uint64_t store_id);
/* Stores the announcement of @generation, signed with @seed, and then reads the target again. Of
 * two concurrent takeovers, at least one therefore sees the other. Fails if that one is higher. */
void takeover_target_announce(struct takeover_target *target,
                              Strongroom__SignedGeneration *generation,
                              const uint8_t seed[SR_SIGNING_BYTES]);
void takeover_target_close(struct takeover_target *target);

#endif
