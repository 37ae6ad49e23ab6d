/* SPDX-License-Identifier: Apache-2.0
 *
 * Stores and reads the heartbeats at a target (docs/formats/manifest.md, decision 0135).
 *
 * A takeover stops the old cluster, so it must first find out whether that is still running, often
 * without reaching its nodes. A cluster with a quorum therefore keeps storing a small object:
 *
 *   heartbeats/STORE-CLUSTER-COUNT
 *
 * Each heartbeat has a new name, so a listing that changes shows a running cluster, and no two
 * clocks are compared. Heartbeats are stored with the subject keys, where nothing is locked. They
 * only inform: no node stops or starts writing because of one.
 *
 * Functions that take a target block.
 */
#ifndef SR_STORAGE_BACKUP_TAKEOVER_HEARTBEAT_H
#define SR_STORAGE_BACKUP_TAKEOVER_HEARTBEAT_H

#include "proto/archive.pb-c.h"
#include "proto/generation.h"
#include "storage/backup/takeover/takeover_key.h"
#include "storage/target/target.h"

#define SR_HEARTBEAT_PREFIX "heartbeats/"
/* A restore waits for one timeout, so this limits what a long claim timeout adds to an outage. */
#define SR_HEARTBEAT_TIMEOUT_MS_MAX 30000
#define SR_HEARTBEATS_MAX           64
#define SR_HEARTBEAT_TEXT_BYTES     160

/* The heartbeats that a listing shows. Of more than fit, it has the most recently modified. */
struct sr_heartbeats {
    struct sr_heartbeat_name {
        uint64_t store_id;
        uint64_t cluster_id;
        uint64_t count;
        uint64_t modified_ms; /* by the target's clock */
    } list[SR_HEARTBEATS_MAX];
    size_t count;
};

/* The content of one heartbeat. All zero: there is none. */
struct sr_heartbeat {
    uint64_t cluster_id;
    uint64_t time_ms; /* this and the next four are as in the message Heartbeat */
    uint32_t timeout_ms;
    int64_t backed_up_revision;
    Strongroom__Generation ignored; /* zero: none */
    struct sr_takeover_keys takeover_keys;
    /* "cluster ID (NAME, heartbeat by MEMBER at TIME)", safe to log. */
    char text[SR_HEARTBEAT_TEXT_BYTES];
};

/* Lists the heartbeats of the store @store_id, or with 0 of all stores, and downloads the newest
 * into @ret_newest, unless that is NULL. Fails with the target's error. */
int sr_heartbeats_read(struct sr_target *target, uint64_t store_id, struct sr_heartbeats *ret,
                       struct sr_heartbeat *ret_newest, struct sr_err *err);
/* Downloads the last heartbeat of the cluster of @generation. @ret is zero if there is none. Fails
 * with the target's error. */
int sr_heartbeat_read_last(struct sr_target *target, const Strongroom__Generation *generation,
                           struct sr_heartbeat *ret, struct sr_err *err);
/* Return a value that changes with each heartbeat of @cluster_id, or of any other cluster than
 * that. It is 0 if there is none. */
uint64_t sr_heartbeats_of(const struct sr_heartbeats *heartbeats, uint64_t cluster_id);
uint64_t sr_heartbeats_except(const struct sr_heartbeats *heartbeats, uint64_t cluster_id);

/* Stores @body as the next heartbeat of @generation after those in @heartbeats, and deletes all but
 * the last of those. If the target rejects the deletion, heartbeats pause, or they would
 * accumulate: one with the timeout 0 announces that. @is_paused is true after that call, and the
 * caller passes it to the next. Fails with the target's error. */
int sr_heartbeat_write(struct sr_target *target, const Strongroom__Generation *generation,
                       const struct sr_heartbeats *heartbeats, Strongroom__Heartbeat body,
                       bool *is_paused, struct sr_err *err);

/* For a promotion, which cannot wait for the next heartbeat: whether @heartbeat has not timed out
 * at @now_ms, and is clearly newer than @contact_ms, the standbys' last contact with a leader. Both
 * are wall times. */
bool sr_heartbeat_is_recent(const struct sr_heartbeat *heartbeat, uint64_t contact_ms,
                            uint64_t now_ms);

#endif
