/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps one backup target informed of this cluster, and this node of other clusters (decision
 * 0200).
 *
 * A target is often all that an old cluster shares with the one that has replaced it. So each
 * cluster stores a signed announcement of its generation there, and stops if it finds a higher one.
 * It also keeps storing small heartbeats, which warn a takeover that it would stop a running
 * cluster. Six times in each heartbeat timeout, a step
 *
 *   1. checks whether a higher generation is announced (fence.h), also without a leader;
 *   2. reads the heartbeats, which show whether another cluster runs;
 *   3. on a voter with a leader, stores the next heartbeat, and the announcement if it is missing
 * or corrupt.
 *
 * It has a thread of its own, because a backup or a deletion that delayed the heartbeats would make
 * the cluster appear stopped. They need a leader, so that they end when the quorum is lost. A step
 * blocks.
 */
#ifndef SR_NODE_BACKUP_TAKEOVER_ANNOUNCER_H
#define SR_NODE_BACKUP_TAKEOVER_ANNOUNCER_H

#include "node/backup/context.h"
#include "storage/backup/takeover/heartbeat.h"
#include "storage/state/policy/policy_state.h"

/* What the last step has found. The subject keys of other clusters are deleted only once those are
 * silent. The failure is all that shows an outage of the target while no backup is due. */
struct sr_announcer_summary {
    /* Of any cluster of this store. It lets a promotion notice that the old cluster is still
     * running. */
    struct sr_heartbeat newest;
    bool are_others_silent;        /* no other has stored a heartbeat for a timeout */
    char failure[SR_ERR_TEXT_MAX]; /* set once a writer has failed or hung for a timeout */
};

/* Measures for how long some heartbeats have not changed, which needs no other machine's clock. */
struct sr_silence {
    uint64_t seen; /* changes with each new heartbeat; 0: there is none */
    uint64_t elapsed_ms;
};

struct sr_announcer {
    const struct sr_backup_context *context;
    const struct sr_config_target *config;
    struct sr_target *backups; /* has the announcements */
    /* Has the heartbeats. Old ones must be deleted, so they are stored with the subject keys, where
     * nothing is locked. It can be the same location. */
    struct sr_target *keys;
    /* By sr_clock_boot_ms: when the last complete check for higher generations began, and the
     * earliest such time that the node is waiting for. That clock also counts pauses of the
     * process, so a check that began before a pause does not count after it. */
    _Atomic(uint64_t) checked_ms;
    _Atomic(uint64_t) wanted_ms;
    struct sr_announcer_summary summary; /* other threads use sr_announcer_summary */
    /* Any voter stores the next heartbeat when its own cluster has been silent for a while. */
    struct sr_silence own, others;
    /* When the heartbeats were last read; monotonic, like due_ms. A long time between two reads
     * counts only in part as silence, because it was not observed. */
    uint64_t read_ms;
    uint64_t due_ms;
    /* Each heartbeat lists the policy's takeover keys, for a takeover that cannot reach this
     * cluster. */
    struct sr_policy_cache policy;
    /* The node could write at the last call. A step is due as soon as it can, because a takeover
     * does not notice this cluster before its first heartbeat. */
    bool was_ready;
    /* A listing has shown every copy of the announcement, so a missing one was deleted. */
    bool was_announced;
    uint64_t verification_due_ms; /* monotonic: when those copies are downloaded again */
    /* Both locations are known to be in an allowed region. Nothing is written before that. */
    bool is_probed;
    /* The target rejects the deletion of old heartbeats, so no more are stored, or they would
     * accumulate (sr_heartbeat_write). */
    bool is_paused;
    /* Consecutive failed steps. They are counted so that a brief outage is not reported in the
     * summary. */
    unsigned failures;
    /* The last problem, which is not logged again until a different one has occurred. Otherwise
     * each step of an outage would add a line. */
    char logged[SR_ERR_TEXT_MAX];
};

/* Opens the target without connecting. Fails as sr_target_open. Always close @announcer. */
int sr_announcer_open(struct sr_announcer *announcer, const struct sr_backup_context *context,
                      const struct sr_config_target *config, struct sr_err *err);
/* Makes a blocked step, and all later requests, fail soon, so that the thread can be joined. Any
 * thread. */
void sr_announcer_cancel(struct sr_announcer *announcer);
/* Closes the target. The functions for other threads keep working. Accepts a zeroed announcer. */
void sr_announcer_close(struct sr_announcer *announcer);

/* Returns how often to call sr_announcer_step, in milliseconds. That is more often than a step is
 * due, so that a check for a waiting leader begins soon. */
uint64_t sr_announcer_tick_ms(const struct sr_announcer *announcer);
/* Does what is due, and logs its own errors. */
void sr_announcer_step(struct sr_announcer *announcer);

/* Stores the announcement of this cluster at @target, the connection of any thread to @config,
 * unless it is there. A takeover finds later clusters only by their announcements, so it would not
 * read a backup that has preceded the announcer's next step. Blocks. */
int sr_announce_if_missing(const struct sr_backup_context *context,
                           const struct sr_config_target *config, struct sr_target *target,
                           struct sr_err *err);

/* Any thread; these do not block. */
struct sr_announcer_summary sr_announcer_summary(const struct sr_announcer *announcer);
/* Whether a check that began at or after @since_ms, by sr_clock_boot_ms, has found no valid higher
 * generation. If not, such a check becomes due. A leader waits for this after a start or a pause,
 * because its cluster may have been replaced meanwhile, and the new one would lack its writes
 * (gate.h). */
bool sr_announcer_has_checked(struct sr_announcer *announcer, uint64_t since_ms);

#endif
