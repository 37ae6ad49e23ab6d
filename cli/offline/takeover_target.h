/* SPDX-License-Identifier: Apache-2.0
 *
 * What the command of a takeover (a restore or a recovery) reads and writes at one backup target.
 * The reader (storage/backup/takeover/reader.h) handles the backups there. Private to takeover.h.
 *
 * The new cluster gets the records of an old one, its parent. A store is a first cluster and all
 * that have replaced it, ordered by their generations. At a target, an announcement shows each
 * generation, and stops the lower ones. Heartbeats show that a cluster is running.
 *
 * The order of calls is: inspect, watch, check_unchanged, announce, close. Every function blocks.
 * A lost target must not prevent a takeover. So the reason for a failure is kept in read->err, and
 * the later calls then do nothing, so that such a target costs one timeout. Only the watch
 * continues at a target that is readable but rejects writes.
 */
#ifndef SR_CLI_OFFLINE_TAKEOVER_TARGET_H
#define SR_CLI_OFFLINE_TAKEOVER_TARGET_H

#include "cli/offline/takeover_clusters.h"
#include "storage/backup/takeover/announcement.h"
#include "storage/backup/takeover/heartbeat.h"
#include "storage/backup/takeover/reader.h"

struct takeover_target {
    /* Set by the caller, whose strings are borrowed. The rest is zero at first. */
    struct sr_reader_target *read; /* its settings, and what the reader has found */
    /* For a rehearsal, which is an exercise, and does not even probe whether it can write. */
    bool is_read_only;
    /* The object lock that protects the announcement from deletion, from the latest policy that
     * names the target. The settings may lack it, because they can come from the command line. */
    enum sr_target_lock lock_mode;
    unsigned lock_days;

    struct takeover_clusters clusters; /* those that it announces */
    /* The newest heartbeat of the store. Its timeout determines how long the takeover must watch
     * for another. */
    struct sr_heartbeat heartbeat;
    /* A value that changes with each heartbeat, as of the survey. Comparing it needs no clock. */
    uint64_t heartbeats;
    bool is_live; /* they have changed since the survey */
};

static inline bool takeover_target_is_usable(const struct takeover_target *target)
{
    return target->read->err.status == SR_OK;
}

/* Errors name this location, so that the operator knows where to revoke write access if the
 * heartbeats are forged. */
static inline const char *takeover_target_heartbeats_url(const struct takeover_target *target)
{
    return target->read->keys_url != NULL ? target->read->keys_url : target->read->settings.url;
}

/* Reads the heartbeats of the store of @parent, once the reader has listed the announcements. Fails
 * with the target's error. Unless is_read_only is set, it also tests a write, whose failure only
 * sets read->err. A target where the announcement would fail is thus listed as a loss before the
 * operator consents. Several targets may be inspected concurrently. */
int takeover_target_inspect(struct takeover_target *target, const Strongroom__Generation *parent,
                            struct sr_err *err);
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
/* Call it after a failure too. The reader closes its own connections. */
void takeover_target_close(struct takeover_target *target);

#endif
