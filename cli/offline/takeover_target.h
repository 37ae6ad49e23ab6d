/* SPDX-License-Identifier: Apache-2.0
 *
 * What the command of a takeover (a restore or a recovery) reads and writes at one backup target.
 * Private to takeover.h.
 *
 * The new cluster gets the records of an old one, its parent. A store is a first cluster and all
 * that have replaced it, ordered by their generations. At a target, an announcement shows each
 * generation, and stops the lower ones. Heartbeats show that a cluster is running.
 *
 * The order of calls is: survey, watch, check_unchanged, announce, close. Every function blocks.
 * None returns an error, because a lost target must not prevent a takeover. One that fails leaves
 * the reason in target->err, and the later ones then do nothing, so such a target costs one
 * timeout. Only the watch continues at a target that is readable but rejects writes.
 */
#ifndef SR_CLI_OFFLINE_TAKEOVER_TARGET_H
#define SR_CLI_OFFLINE_TAKEOVER_TARGET_H

#include "cli/offline/takeover_clusters.h"
#include "storage/backup/takeover/announcement.h"
#include "storage/backup/takeover/heartbeat.h"

struct takeover_target {
    /* Set by the caller, whose strings are borrowed. The rest is zero at first. */
    struct sr_target_config settings;
    /* Its subject_keys_url, where the heartbeats are too, because they must be deletable. NULL:
     * they are with the backups. */
    const char *keys_url;
    bool is_source; /* the new cluster gets its records from here */
    /* For a rehearsal, which is an exercise, and does not even probe whether it can write. */
    bool is_read_only;
    /* The parent's policy, or a later one, names it, so it should have backups. A target that only
     * the new configuration names may rightly be empty. */
    bool is_in_policy;
    /* The object lock that protects the announcement from deletion, from the latest policy that
     * names the target. The settings may lack it, because they can come from the command line. */
    enum sr_target_lock lock_mode;
    unsigned lock_days;

    struct sr_err err; /* status SR_OK: the target is usable */
    /* Its backups can be read. That can be true in spite of @err, if it only rejects writes. */
    bool is_readable;
    /* The connections to settings.url and to the location of the heartbeats. Either can be NULL
     * after a failed survey. */
    struct sr_target *backups;
    struct sr_target *keys;
    /* The store's announcements as of the survey, by which takeover_target_check_unchanged
     * recognizes a new one. */
    struct sr_announced announced;
    /* The end of the parent's backups here; 0 at the source, or without any. Writes beyond the
     * source's are a loss. */
    int64_t newest_revision;
    /* The newest heartbeat of the store. Its timeout determines how long the takeover must watch
     * for another. */
    struct sr_heartbeat heartbeat;
    /* A value that changes with each heartbeat, as of the survey. Comparing it needs no clock. */
    uint64_t heartbeats;
    bool is_live; /* they have changed since the survey */
    /* The parent's users, holds, and other control rows have been read here. Reading is repeated
     * when a later policy adds targets, and skips what is done. */
    bool has_parent_rows;
    size_t clusters_read; /* likewise, those of this many of the takeover's clusters */
};

static inline bool takeover_target_is_usable(const struct takeover_target *target)
{
    return target->err.status == SR_OK;
}

/* Errors name this location, so that the operator knows where to revoke write access if the
 * heartbeats are forged. */
static inline const char *takeover_target_heartbeats_url(const struct takeover_target *target)
{
    return target->keys_url != NULL ? target->keys_url : target->settings.url;
}

/* Whether the survey has found nothing of this store at a target that the old cluster used. It may
 * be a mount point without its disk, which has later changes. The source is excluded, because it
 * has supplied the records, and its newest_revision is always 0. */
static inline bool takeover_target_is_empty(const struct takeover_target *target)
{
    return target->is_in_policy && !target->is_source && target->announced.count == 0 &&
           target->newest_revision == 0;
}

/* Opens @target, checks that it accepts writes unless is_read_only is set, and reads what it has of
 * the store of @parent. Raises @number to the highest generation number there, and adds its
 * clusters to @clusters. Writes are tested now, so that a target where the announcement would fail
 * is listed as a loss before the operator consents. */
void takeover_target_survey(struct takeover_target *target, const Strongroom__Generation *parent,
                            uint64_t *number, struct takeover_clusters *clusters);
/* Reads the heartbeats of @store_id again, and sets is_live if they have changed. A failure clears
 * is_readable, so that it does not pass for the silence of a cluster that is down. */
void takeover_target_watch(struct takeover_target *target, uint64_t store_id);
/* Fails if the target has an announcement that it lacked at the survey. Building the state can take
 * hours, and the operator has not accepted the loss of a cluster that was created meanwhile. */
void takeover_target_check_unchanged(struct takeover_target *target, uint64_t store_id);
/* Stores the announcement of @generation, signed with @seed, and then reads the target again. Of
 * two concurrent takeovers, at least one therefore sees the other. Fails if that one is higher. A
 * failure does not withdraw the announcement, which may already be stopping the old cluster. So
 * check all targets before announcing at the first. */
void takeover_target_announce(struct takeover_target *target,
                              Strongroom__SignedGeneration *generation,
                              const uint8_t seed[SR_SIGNING_BYTES]);
/* Closes the connections. Call it after a failure too, which leaves them open. */
void takeover_target_close(struct takeover_target *target);

#endif
