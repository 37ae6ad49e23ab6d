/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps one target informed of this cluster, and this node of other clusters (decision 0200). Six
 * times in each heartbeat timeout, a step
 *
 *   1. checks whether a higher generation is announced (fence.h), also without a leader;
 *   2. reads the heartbeats, which show whether another cluster runs;
 *   3. on a voter with a leader, stores the next heartbeat, and the announcement if it is missing.
 *
 * It has a thread of its own, so that no backup or deletion delays it. A step blocks.
 */
#ifndef SR_NODE_BACKUP_TAKEOVER_ANNOUNCER_H
#define SR_NODE_BACKUP_TAKEOVER_ANNOUNCER_H

#include "node/backup/context.h"
#include "storage/backup/takeover/heartbeat.h"
#include "storage/state/policy/policy_state.h"

/* What the last step has found. */
struct sr_announcer_summary {
    struct sr_heartbeat newest;    /* of any cluster of this store */
    bool are_others_silent;        /* no other has stored a heartbeat for a timeout */
    char failure[SR_ERR_TEXT_MAX]; /* set once every step has failed for a timeout */
};

/* Measures for how long some heartbeats have not changed. */
struct sr_silence {
    uint64_t seen; /* as from sr_heartbeats_of */
    uint64_t elapsed_ms;
};

struct sr_announcer {
    const struct sr_backup_context *context;
    const struct sr_config_target *config;
    struct sr_target *backups; /* has the announcements */
    struct sr_target *keys;    /* has the heartbeats; it can be the same location */
    /* By sr_clock_boot_ms: when the last complete check for higher generations began, and the
     * earliest such time that the node is waiting for. */
    _Atomic(uint64_t) checked_ms;
    _Atomic(uint64_t) wanted_ms;
    struct sr_announcer_summary summary; /* other threads use sr_announcer_summary */
    struct sr_silence own, others;
    uint64_t read_ms; /* of the heartbeats; monotonic, like due_ms */
    uint64_t due_ms;
    struct sr_policy_cache policy;
    bool was_ready; /* to write, at the last call */
    bool is_probed;
    bool is_paused;               /* see sr_heartbeat_write */
    unsigned failures;            /* consecutive failed steps */
    char logged[SR_ERR_TEXT_MAX]; /* the last problem */
};

/* Opens the target without connecting. Fails as sr_target_open. Always close @announcer. */
int sr_announcer_open(struct sr_announcer *announcer, const struct sr_backup_context *context,
                      const struct sr_config_target *config, struct sr_err *err);
void sr_announcer_cancel(struct sr_announcer *announcer); /* any thread */
/* Closes the target. The functions for other threads keep working. Accepts a zeroed announcer. */
void sr_announcer_close(struct sr_announcer *announcer);

/* Returns how often to call sr_announcer_step, in milliseconds. */
uint64_t sr_announcer_tick_ms(const struct sr_announcer *announcer);
/* Does what is due, and logs its own errors. */
void sr_announcer_step(struct sr_announcer *announcer);

/* Any thread; these do not block. */
struct sr_announcer_summary sr_announcer_summary(const struct sr_announcer *announcer);
/* Whether a check that began at or after @since_ms, by sr_clock_boot_ms, has found no higher
 * generation. If not, such a check becomes due. */
bool sr_announcer_has_checked(struct sr_announcer *announcer, uint64_t since_ms);

#endif
